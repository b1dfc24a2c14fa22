/* SPDX-License-Identifier: Apache-2.0 */
/* live_history.c: see live_history.h. */
#include "live_history.h"

#include "cli/backup/change_feed.h"
#include "cli/compare/key_scan.h"
#include "cli/output/progress.h"
#include "holdfast.pb-c.h"
#include "net/grpc.h"

/* The least time to wait for a silent watch. A node collects all events of a revision before it sends the first. */
#define SILENCE_MS UINT32_C(30000)

struct fetch {
    struct backup *backup;
    struct side side;
    struct change_feed feed;
    struct progress progress;
    int64_t revision, compact_revision; /* of the export */
    struct problem *problem;
};

static enum err add(struct fetch *f, const Mvccpb__KeyValue *kv, bool deleted, struct problem *problem)
{
    const struct key_value pair = {.key = cli_view(&kv->key),
                                   .value = cli_view(&kv->value),
                                   .create_revision = kv->create_revision,
                                   .mod_revision = kv->mod_revision,
                                   .version = kv->version,
                                   .lease = kv->lease};
    progress_add(&f->progress, pair.key.size + pair.value.size);
    return backup_history_add(f->backup, &pair, deleted, problem);
}

static enum err take_event(struct change_feed *feed, const Mvccpb__Event *event, struct problem *problem)
{
    struct fetch *f = CONTAINER_OF(feed, struct fetch, feed);
    bool is_later = event->kv->mod_revision > f->revision;
    return is_later ? OK : add(f, event->kv, event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE, problem);
}

static enum err drop_event(struct change_feed *feed, const Mvccpb__Event *event, struct problem *problem)
{
    struct fetch *f = CONTAINER_OF(feed, struct fetch, feed);
    UNUSED(problem);
    progress_add(&f->progress, event->kv->key.len + event->kv->value.len);
    return OK;
}

/* Gives the events of the revisions `first` to `last` to the feed's `take`, and perhaps later ones. f->feed.through
 * tells how far it came. */
static enum err watch(struct fetch *f, int64_t first, int64_t last)
{
    uint32_t silence_ms = MAX(f->side.arguments.timeout_ms, SILENCE_MS);
    enum err error = OK;
    f->feed.through = MAX(first - 1, INT64_C(0));
    while (error == OK && f->feed.through < last) {
        uint64_t bytes = f->progress.bytes;
        error = change_feed_run(&f->feed, last, grpc_channel_clock_ms() + silence_ms, f->problem);
        if (error == OK && f->feed.through < last && f->progress.bytes == bytes) {
            problem_set(f->problem, "the watch does not get beyond revision %" PRId64, f->feed.through);
            error = ERR_CLOSED;
        }
    }
    change_feed_reset(&f->feed, f->feed.through);
    return error == ERR_TOO_LARGE && f->feed.through >= last ? OK : error;
}

/*
 * A watch was cancelled, because a revision is too large. Move f->compact_revision past the last such revision. The
 * node does not name it, and other partitions may have been far behind when the watch ended. So this is a binary
 * search.
 */
static enum err skip_large_revisions(struct fetch *f)
{
    int64_t fails = f->feed.through + 1; /* a watch from here is cancelled */
    int64_t works = f->revision + 1;     /* a watch from here reaches f->revision */
    enum err error = OK;
    ASSERT(fails < works);
    f->feed.take = drop_event;
    for (int64_t tried = fails + 1; error == OK && tried < works; tried = fails + (works - fails + 1) / 2) {
        error = watch(f, tried, works - 1);
        if (error == OK) {
            works = tried;
        } else if (error == ERR_TOO_LARGE) {
            fails = f->feed.through + 1;
            error = OK;
        }
    }
    f->feed.take = take_event;
    f->compact_revision = works;
    return error;
}

static enum err read_older_keys(struct fetch *f)
{
    struct key_scan scan;
    const Mvccpb__KeyValue *kv = NULL;
    enum err error = OK;
    f->side.revision = f->compact_revision;
    key_scan_begin(&scan, &f->side, false);
    while (error == OK && (kv = key_scan_next(&scan)) != NULL) {
        error = kv->mod_revision < f->compact_revision ? add(f, kv, false, f->problem) : OK;
    }
    if (scan.failed) {
        problem_set(f->problem, "the keys of revision %" PRId64 " cannot be read", f->compact_revision);
        error = f->side.session.answer.status == GRPC_OUT_OF_RANGE ? ERR_COMPACTED : ERR_CLOSED;
    }
    key_scan_end(&scan);
    return error;
}

/* Finds an endpoint that answers, and the cluster's revision. */
static enum err greet(struct fetch *f)
{
    if (!side_greet(&f->side)) {
        problem_set(f->problem, "the history cannot be read");
        return ERR_CLOSED;
    }
    f->feed.endpoint = f->side.session.at;
    cli_session_close(&f->side.session); /* it would be idle during the watch */
    return OK;
}

/* Reads the history from f->compact_revision on, in place of what was read before. */
static enum err read_history(struct fetch *f)
{
    enum err error = backup_history_begin(f->backup, f->problem);
    if (error == OK) {
        error = watch(f, f->compact_revision, f->revision);
    }
    if (error == OK && f->compact_revision > 0) {
        error = read_older_keys(f);
    }
    if (error != OK) {
        return error;
    }
    return backup_history_end(f->backup, f->revision, f->compact_revision, f->problem);
}

static enum err read_after_large_revisions(struct fetch *f)
{
    enum err error = skip_large_revisions(f);
    if (error != OK) {
        return error;
    }
    fprintf(stderr,
            "holdfastctl: note: the export has all keys, but no history up to revision %" PRId64
            ", whose events exceed watch.response_bytes_max\n",
            f->compact_revision - 1);
    return f->compact_revision <= f->revision ? read_history(f) : OK;
}

static enum err read_all(struct fetch *f)
{
    enum err error = greet(f);
    if (error != OK) {
        return error;
    }
    error = read_history(f);
    if (error == ERR_COMPACTED && f->progress.bytes == 0) {
        f->compact_revision = f->feed.compact_revision;
        if (f->compact_revision > f->revision) {
            /*
             * Either the cluster was compacted after the backup, or it was restored without history and has none yet.
             * Only in the second case is the compacted revision greater than the cluster's own.
             */
            error = greet(f);
            return error == OK && f->compact_revision <= f->side.revision ? ERR_COMPACTED : error;
        }
        error = read_history(f);
    }
    return error == ERR_TOO_LARGE ? read_after_large_revisions(f) : error;
}

enum err live_history_add(const struct cli_arguments *arguments, struct backup *backup, struct problem *problem)
{
    const struct backup_facts *facts = backup_facts(backup);
    bool lacks_history = facts->partitions.count > 0 && facts->compact_revision >= facts->revision;
    struct fetch f = {.backup = backup,
                      .revision = facts->revision,
                      .side = {.arguments = *arguments, .session.arguments = arguments},
                      .feed = {.arguments = arguments, .cluster_id = facts->cluster_id, .take = take_event},
                      .progress.what = "reading the history",
                      .problem = problem};
    enum err error = lacks_history ? read_all(&f) : OK;
    cli_session_close(&f.side.session);
    if (error == ERR_COMPACTED) {
        problem_set(problem, "the cluster was compacted while its history was read");
    } else if (error == ERR_TOO_LARGE) { /* a client has made another such revision meanwhile */
        error = ERR_CLOSED;
    } else if (error == OK) {
        problem->text[0] = '\0';
    }
    return error;
}
