/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_keys.c: snapshot restore FILE --prefix PREFIX: writes keys of a backup into a running cluster, in two
 * passes.
 *
 *   1. look    The keys below the prefix, as they are at one revision of the cluster, are compared with those of the
 *              backup. Both come in key order. Differences go to a temporary file, with the mod revision seen.
 *   2. write   The differences are written in batches (restore_batch.h).
 *
 * The command promises:
 *   - A key that a client creates, changes or deletes after that revision stays as the client left it.
 *   - A key whose value is the backup's is not written.
 *   - A key that the backup does not have stays, unless --exact is given.
 *   - A lease that has ended is granted again under its id, with its whole time to live. So a key
 *     that should end with its owner does not stay forever.
 *   - Clients may see some batches and not yet the others. A restore that is interrupted can be started again.
 */
#include "restore_batch.h"
#include "restore_command.h"
#include "cli/output/listing.h"

#include <string.h>

enum change_kind { CHANGE_CREATE, CHANGE_REPLACE, CHANGE_DELETE, CHANGE_KINDS };

/* The keys of the cluster below the prefix, read page by page at one revision. */
struct pages {
    struct cli_session *session;
    Etcdserverpb__RangeRequest request; /* for the next page */
    struct buffer key;                  /* first key of the next page */
    Etcdserverpb__RangeResponse *page;
    size_t at;
    int64_t revision;
    const struct backup_facts *backup;
    bool complete;
};

struct restoring {
    const struct cli_arguments *arguments;
    struct cli_session session;
    struct backup *backup;
    const char *path;
    struct view prefix;
    struct pages pages;
    struct listing json;
    FILE *differences;
    uint64_t counts[CHANGE_KINDS];
    uint64_t same, only_here;
    struct restore_batch *batch;
};

static bool is_json(const struct restoring *r)
{
    return r->arguments->output == OUTPUT_JSON;
}

static enum cli_exit backup_problem(const struct restoring *r, enum err error)
{
    fprintf(stderr, "holdfastctl: %s cannot be read: %s\n", r->path, err_text(error));
    return CLI_FAILED;
}

/* ---- 1. look: the cluster -------------------------------------------------------------------------- */

static enum cli_exit fetch_page(struct pages *p)
{
    Etcdserverpb__RangeResponse *page = NULL;
    enum cli_exit code = restore_call(p->session, METHOD_RANGE, &p->request.base, &page);
    if (code != CLI_OK) {
        return code;
    }
    cli_free(p->page);
    p->page = page;
    if (page->header == NULL) {
        return cli_unreadable();
    }
    /* --plan prints a revision that is not older than the backup. An operator who gives an older --rev probably expects
     * a restore to that point in time, which this command cannot do. */
    int64_t asked = p->request.revision;
    if (p->revision == 0 && asked != 0 && asked < p->backup->revision && asked < p->page->header->revision &&
        p->page->header->cluster_id == p->backup->cluster_id) {
        fprintf(stderr,
                "holdfastctl: --rev %" PRId64
                " is older than the backup, and a restore always writes the keys as of the backup's "
                "revision %" PRId64 "; expected the revision that --plan prints. Nothing was written\n",
                asked, p->backup->revision);
        return CLI_USAGE;
    }
    p->at = 0;
    p->complete = !cli_range_go_on(&p->request, &p->key, p->page, p->session->received_bytes);
    p->revision = p->request.revision != 0 ? p->request.revision : p->page->header->revision;
    return CLI_OK;
}

/* The next key, valid until the next call. *out is NULL after the last. */
static enum cli_exit next_here(struct pages *p, const Mvccpb__KeyValue **out)
{
    *out = NULL;
    while (p->page == NULL || (p->at == p->page->n_kvs && !p->complete)) {
        enum cli_exit code = fetch_page(p);
        if (code != CLI_OK) {
            return code;
        }
    }
    if (p->at < p->page->n_kvs) {
        *out = p->page->kvs[p->at++];
    }
    return CLI_OK;
}

/* ---- 1. look: differences -------------------------------------------------------------------------- */

/* A difference in the temporary file, followed by the key. */
struct difference {
    uint32_t kind, key_size;
    int64_t seen_revision;
};

static enum cli_exit file_problem(void)
{
    fprintf(stderr, "holdfastctl: the temporary file with the differences cannot be written or read; is there room "
                    "in /tmp?\n");
    return CLI_FAILED;
}

static void print_difference(struct restoring *r, enum change_kind kind, struct view key)
{
    static const char *const words[CHANGE_KINDS] = {"create", "change", "delete"};
    if (!r->arguments->plan) {
        return;
    }
    if (is_json(r)) {
        listing_object(&r->json, NULL);
        listing_text(&r->json, "action", NULL, words[kind]);
        listing_bytes(&r->json, "key", key);
        listing_close(&r->json);
    } else {
        restore_print_key(words[kind], key, "");
    }
}

static enum cli_exit note(struct restoring *r, enum change_kind kind, struct view key, int64_t seen_revision)
{
    const struct difference d = {.kind = kind, .key_size = (uint32_t)key.size, .seen_revision = seen_revision};
    print_difference(r, kind, key);
    r->counts[kind]++;
    bool written =
        fwrite(&d, sizeof(d), 1, r->differences) == 1 && fwrite(key.data, 1, key.size, r->differences) == key.size;
    return written ? CLI_OK : file_problem();
}

/* Compare one key, which the backup, the cluster or both have. */
static enum cli_exit compare(struct restoring *r, const struct backup_key *there, const Mvccpb__KeyValue *here)
{
    if (here == NULL) {
        return note(r, CHANGE_CREATE, there->key, 0);
    }
    if (there == NULL && !r->arguments->exact) {
        r->only_here++;
        return CLI_OK;
    }
    if (there == NULL) {
        return note(r, CHANGE_DELETE, cli_view(&here->key), here->mod_revision);
    }
    if (view_equal(there->value, cli_view(&here->value))) {
        r->same++;
        return CLI_OK;
    }
    return note(r, CHANGE_REPLACE, there->key, here->mod_revision);
}

/* Compare the next keys: < 0 if the backup's is first, > 0 if the cluster's is first, 0 if they are equal. */
static int order_of(const struct backup_key *there, const Mvccpb__KeyValue *here)
{
    if (there == NULL || here == NULL) {
        return there != NULL ? -1 : 1;
    }
    return view_compare(there->key, cli_view(&here->key));
}

static enum cli_exit look(struct restoring *r)
{
    struct backup_key there = {0};
    const Mvccpb__KeyValue *here = NULL;
    enum err error = backup_scan_start(r->backup, r->prefix);
    error = error == OK ? backup_scan_next(r->backup, &there) : error;
    enum cli_exit code = next_here(&r->pages, &here);
    while (code == CLI_OK && (error == OK || (error == ERR_NOT_FOUND && here != NULL))) {
        int order = order_of(error == OK ? &there : NULL, here);
        code = compare(r, order <= 0 ? &there : NULL, order >= 0 ? here : NULL);
        if (code == CLI_OK && order >= 0) {
            code = next_here(&r->pages, &here);
        }
        if (order <= 0) {
            error = backup_scan_next(r->backup, &there);
        }
    }
    return code == CLI_OK && error != ERR_NOT_FOUND ? backup_problem(r, error) : code;
}

/* ---- 2. write --------------------------------------------------------------------------------------- */

static enum cli_exit grant(struct restoring *r, int64_t lease, int64_t ttl_s)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.id = lease;
    request.ttl = ttl_s;
    return restore_call(&r->session, METHOD_LEASE_GRANT, &request.base, NULL);
}

/* The key's lease must exist before the key. */
static enum cli_exit ensure_lease(struct restoring *r, int64_t lease)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *found = NULL;
    int64_t ttl_s = 0;
    request.id = lease;
    enum cli_exit code = restore_call(&r->session, METHOD_LEASE_TIME_TO_LIVE, &request.base, &found);
    if (code != CLI_OK) {
        return code;
    }
    bool ended = found->ttl < 0;
    cli_free(found);
    if (!ended) {
        return CLI_OK;
    }
    enum err error = backup_lease_ttl(r->backup, lease, &ttl_s);
    return error == OK ? grant(r, lease, ttl_s) : backup_problem(r, error);
}

/* Read the backup again in step with the differences: both are in key order. */
static enum cli_exit find_value(struct restoring *r, struct restore_change *change)
{
    struct backup_key there = {0};
    enum err error = OK;
    do {
        error = backup_scan_next(r->backup, &there);
    } while (error == OK && !view_equal(there.key, bytes_view(&change->key)));
    if (error != OK) {
        return backup_problem(r, error);
    }
    change->value = bytes_copy(there.value);
    change->lease = there.lease;
    return CLI_OK;
}

static enum cli_exit write_one(struct restoring *r, const struct difference *d)
{
    struct restore_change change = {.deletes = d->kind == CHANGE_DELETE, .seen_revision = d->seen_revision};
    enum cli_exit code = CLI_OK;
    change.key = (struct bytes){.data = mem_alloc(d->key_size), .size = d->key_size};
    if (fread(change.key.data, 1, d->key_size, r->differences) != d->key_size) {
        code = file_problem();
    }
    if (code == CLI_OK && !change.deletes) {
        code = find_value(r, &change);
    }
    if (code == CLI_OK && restore_batch_is_full(r->batch, change.key.size + change.value.size)) {
        code = restore_batch_write(&r->session, r->batch, is_json(r));
    }
    if (code == CLI_OK && change.lease != 0) {
        code = ensure_lease(r, change.lease);
    }
    if (code == CLI_OK) {
        restore_batch_add(r->batch, &change);
    }
    bytes_free(&change.key);
    bytes_free(&change.value);
    return code;
}

static enum cli_exit write_all(struct restoring *r)
{
    struct difference d;
    enum err error = backup_scan_start(r->backup, r->prefix);
    enum cli_exit code = error == OK ? CLI_OK : backup_problem(r, error);
    rewind(r->differences);
    while (code == CLI_OK && fread(&d, sizeof(d), 1, r->differences) == 1) {
        code = write_one(r, &d);
    }
    if (code == CLI_OK && ferror(r->differences)) {
        code = file_problem();
    }
    return code == CLI_OK ? restore_batch_write(&r->session, r->batch, is_json(r)) : code;
}

/* ---- what was done ---------------------------------------------------------------------------------- */

static void print_counts(struct restoring *r)
{
    bool plan = r->arguments->plan;
    if (is_json(r)) {
        if (plan) {
            listing_close(&r->json); /* the changes */
        } else {
            listing_object(&r->json, NULL);
        }
        listing_value(&r->json, "revision", NULL, "%" PRId64, r->pages.revision);
        listing_value(&r->json, "create", NULL, "%" PRIu64, r->counts[CHANGE_CREATE]);
        listing_value(&r->json, "change", NULL, "%" PRIu64, r->counts[CHANGE_REPLACE]);
        listing_value(&r->json, "delete", NULL, "%" PRIu64, r->counts[CHANGE_DELETE]);
        listing_value(&r->json, "same", NULL, "%" PRIu64, r->same);
        listing_value(&r->json, "only_in_cluster", NULL, "%" PRIu64, r->only_here);
        listing_value(&r->json, "written", NULL, "%" PRIu64, r->batch->written);
        listing_value(&r->json, "kept", NULL, "%" PRIu64, r->batch->kept);
        listing_flag(&r->json, "done", NULL, !plan);
        listing_end(&r->json);
        return;
    }
    printf("compared       with revision %" PRId64 " of the cluster: %" PRIu64 " keys to create, %" PRIu64
           " to change, %" PRIu64 " to delete, %" PRIu64 " are the same\n",
           r->pages.revision, r->counts[CHANGE_CREATE], r->counts[CHANGE_REPLACE], r->counts[CHANGE_DELETE], r->same);
    if (r->only_here > 0) {
        printf("stay           %" PRIu64 " keys that the backup does not have (--exact deletes them)\n", r->only_here);
    }
    if (plan) {
        printf("next           nothing was changed; the same with --rev %" PRId64
               " instead of --plan does this, and leaves alone what clients change from now on\n",
               r->pages.revision);
    } else {
        printf("done           %" PRIu64 " keys are as in the backup, %" PRIu64 " were changed by clients meanwhile\n",
               r->batch->written, r->batch->kept);
    }
}

static enum cli_exit run(struct restoring *r)
{
    r->json.json = is_json(r);
    if (!is_json(r)) {
        restore_print_backup(r->path, backup_facts(r->backup));
    } else if (r->arguments->plan) {
        listing_object(&r->json, NULL);
        listing_array(&r->json, "changes");
    }
    enum cli_exit code = look(r);
    if (code == CLI_OK && !r->arguments->plan) {
        code = write_all(r);
    }
    if (code == CLI_OK) {
        print_counts(r);
    } else if (r->batch->written > 0) {
        fprintf(stderr,
                "holdfastctl: %" PRIu64 " keys were restored before that; run the command again with --rev %" PRId64
                " for the others\n",
                r->batch->written, r->pages.revision);
    }
    return code;
}

enum cli_exit restore_keys(const struct cli_arguments *arguments, const char *path, struct view prefix)
{
    struct problem problem = {""};
    struct restoring r = {.arguments = arguments, .path = path, .prefix = prefix};
    struct view first = prefix;
    struct bytes end = {0};
    enum cli_exit code = CLI_FAILED;
    r.session.arguments = arguments;
    r.differences = tmpfile();
    r.batch = mem_zalloc(sizeof(*r.batch));
    if (r.differences == NULL) {
        code = file_problem();
    } else if (backup_open(path, &r.backup, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    } else {
        (void)cli_key_end(&first, NULL, true, false, &end);
        r.pages.session = &r.session;
        r.pages.backup = backup_facts(r.backup);
        etcdserverpb__range_request__init(&r.pages.request);
        r.pages.request.key = cli_binary(first);
        r.pages.request.range_end = cli_binary(bytes_view(&end));
        r.pages.request.limit = RANGE_PAGE_KEYS;
        r.pages.request.revision = arguments->revision;
        code = run(&r);
    }
    cli_free(r.pages.page);
    buffer_free(&r.pages.key);
    bytes_free(&end);
    restore_batch_free(r.batch);
    mem_free(r.batch);
    cli_session_close(&r.session);
    backup_close(&r.backup);
    if (r.differences != NULL) {
        (void)fclose(r.differences);
    }
    return code;
}
