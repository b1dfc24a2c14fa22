/* SPDX-License-Identifier: Apache-2.0 */
/* import.c: see import.h. */
#include "import.h"

#include "api/rpc/rpc_lease.h"
#include "cli/backup/scratch.h"
#include "config/config_table.h"
#include "files/foreign/fields.h"
#include "kv/lease/lease_table.h"
#include "kv_table.h"

#include <stdio.h>

#define IMPORTED_REVISION_MAX INT64_C(8000000000000)
_Static_assert(IMPORTED_REVISION_MAX < INT64_MAX >> CHANGE_SUB_BITS, "the new cluster has revisions left");
#define COMPACT_ADVICE "compact the old store, and save it again"

static enum err written(struct import *im, enum err error)
{
    if (error == OK) {
        return OK;
    }
    problem_set(im->problem, "the temporary file in %s cannot be made: %s; set TMPDIR to another directory", im->folder,
                err_text(error));
    return ERR_DISK_FULL;
}

static enum err check_revision(struct import *im, int64_t revision)
{
    if (revision <= IMPORTED_REVISION_MAX) {
        return OK;
    }
    problem_set(im->problem, "holdfast cannot hold the revision %" PRId64 "; expected at most %" PRId64, revision,
                IMPORTED_REVISION_MAX);
    return ERR_TOO_LARGE;
}

static enum err check_limits(struct import *im, const struct backup_change *c)
{
    const struct key_value *p = &c->pair;
    if ((uint64_t)c->sub > CHANGE_SUB_MAX) {
        problem_set(im->problem,
                    "holdfast cannot hold the revision %" PRId64 ": it changes more than %" PRIu64
                    " keys; write a key, " COMPACT_ADVICE,
                    p->mod_revision, CHANGE_SUB_MAX + 1);
        return ERR_TOO_LARGE;
    }
    if (p->key.size + p->value.size > CONFIG_REQUEST_BYTES_MAX) {
        problem_set(im->problem,
                    "holdfast cannot hold the key %s of revision %" PRId64
                    ": it has %zu bytes with its value, and the limit is %" PRIu64
                    "; change or delete it, " COMPACT_ADVICE,
                    fields_show(p->key).text, p->mod_revision, p->key.size + p->value.size, CONFIG_REQUEST_BYTES_MAX);
        return ERR_TOO_LARGE;
    }
    return check_revision(im, p->mod_revision);
}

static enum err take_change(struct backup_sink *sink, const struct backup_change *c)
{
    struct import *im = CONTAINER_OF(sink, struct import, sink);
    const struct key_value *p = &c->pair;
    enum err error = check_limits(im, c);
    if (error != OK) {
        return error;
    }
    uint64_t change = change_id(p->mod_revision, (uint32_t)c->sub);
    bool sound_put = p->create_revision >= 1 && p->create_revision <= p->mod_revision && p->version >= 0 &&
                     p->version <= IMPORTED_REVISION_MAX;
    bool in_order = p->mod_revision >= 1 && p->mod_revision <= sink->revision && change > im->last_change;
    error =
        p->key.size > 0 && in_order && (c->deleted || sound_put) ? backup_writer_change(im->writer, c) : ERR_INVALID;
    if (error == ERR_INVALID) {
        problem_set(im->problem, "it is damaged: the change of the key %s at revision %" PRId64 " is impossible",
                    fields_show(p->key).text, p->mod_revision);
        return ERR_CORRUPT;
    }
    im->last_change = change;
    progress_add(&im->progress, p->key.size + p->value.size);
    return written(im, error);
}

static enum err count_leases(struct import *im, uint64_t more)
{
    im->leases += more;
    if (im->leases <= LEASES_MAX) {
        return OK;
    }
    problem_set(im->problem, "holdfast cannot hold more than %zu leases", LEASES_MAX);
    return ERR_TOO_LARGE;
}

static enum err take_lease(struct backup_sink *sink, int64_t id, int64_t ttl_s)
{
    struct import *im = CONTAINER_OF(sink, struct import, sink);
    if (ttl_s > RPC_LEASE_TTL_MAX_S) {
        problem_set(im->problem,
                    "holdfast cannot hold the lease %016" PRIx64 ": it lasts %" PRId64
                    " seconds, and the limit is %" PRId64,
                    (uint64_t)id, ttl_s, RPC_LEASE_TTL_MAX_S);
        return ERR_TOO_LARGE;
    }
    enum err error = count_leases(im, 1);
    return error == OK ? written(im, backup_writer_lease(im->writer, id, ttl_s)) : error;
}

static enum err take_row(struct backup_sink *sink, struct view name, struct view value)
{
    struct import *im = CONTAINER_OF(sink, struct import, sink);
    return written(im, backup_writer_row(im->writer, name, &value));
}

static void warn(struct backup_sink *sink, const char *text)
{
    UNUSED(sink);
    fprintf(stderr, "holdfastctl: warning: %s\n", text);
}

enum err import_begin(struct import *im, struct problem *problem)
{
    *im = (struct import){.sink = {.change = take_change, .lease = take_lease, .row = take_row, .warn = warn},
                          .problem = problem,
                          .progress.what = "reading the keys"};
    if (scratch_make(&im->folder, problem) != OK) {
        return ERR_DISK_FULL;
    }
    return written(im, backup_writer_open(im->folder, 0, &im->writer, problem));
}

/*
 * If a key's lease is gone, etcd keeps the key for ever. In holdfast the lease must exist, so it is created with the
 * longest TTL.
 */
static enum err add_missing_leases(struct import *im)
{
    uint64_t count = 0;
    enum err error = written(im, backup_writer_missing_leases(im->writer, RPC_LEASE_TTL_MAX_S, &count));
    if (error == OK && count > 0) {
        struct problem warning;
        problem_set(&warning,
                    "keys have leases that no longer exist (%" PRIu64 "); these leases get a TTL of %" PRId64
                    " seconds, so the keys stay",
                    count, RPC_LEASE_TTL_MAX_S);
        warn(&im->sink, warning.text);
    }
    return error == OK ? count_leases(im, count) : error;
}

static enum err finish(struct import *im)
{
    int64_t compacted = MAX(im->sink.compact_revision, INT64_C(0));
    int64_t revision = MAX(MAX(im->sink.revision, compacted), INT64_C(1));
    enum err error = check_revision(im, revision);
    if (error != OK) {
        return error;
    }
    error = add_missing_leases(im);
    if (error != OK) {
        return error;
    }
    return written(im, backup_writer_finish_history(im->writer, revision, compacted));
}

enum err import_end(struct import *im, enum err error, struct backup **out)
{
    if (error == OK) {
        error = finish(im);
    }
    backup_writer_close(&im->writer);
    return error == OK ? backup_open_own(scratch_file(), out, im->problem) : error;
}
