/* SPDX-License-Identifier: Apache-2.0 */
/* undo_nearby.c: see undo_nearby.h. It reads the events with a watch that begins in the past. */
#include "undo_nearby.h"

#include "restore_keys.h"
#include "cli/connection/watch_client.h"
#include "cli/keys/key_range.h"
#include "cli/output/wall_time.h"
#include "holdfast.pb-c.h"

#define NEARBY_MS        (5 * 60 * 1000) /* before and after the time */
#define DELETES_MAX      3
#define WRITES_MAX       20 /* revisions that are named one by one */
#define PROGRESS_ASKS_MS 50

/* The events of one revision. */
struct revision_summary {
    int64_t revision;
    uint64_t puts, deletes;
    struct bytes first_key; /* owned */
};

/* Invariant: `kept` has the first revisions in their order, or with `by_size` the largest, in descending order. */
struct scan {
    struct cli_session *session;
    struct view first, end;
    bool by_size; /* only deletes are read */
    int64_t last_revision;

    struct revision_summary current; /* revision 0: none */
    struct revision_summary kept[WRITES_MAX];
    size_t kept_count;
    uint64_t revisions;       /* with events, kept or not */
    int64_t newest_revision;  /* of those */
    int64_t compact_revision; /* not 0: the watch has ended because it began before this one */
    bool has_failed;
};

_Static_assert(DELETES_MAX <= WRITES_MAX, "one array serves both");

/* ---- reading ------------------------------------------------------------------------------------------------- */

static void finish_revision(struct scan *s)
{
    size_t capacity = s->by_size ? DELETES_MAX : WRITES_MAX;
    if (s->current.revision == 0) {
        return;
    }
    s->revisions++;
    s->newest_revision = s->current.revision;
    for (size_t i = 0; i < s->kept_count; i++) {
        if (s->by_size && s->current.deletes > s->kept[i].deletes) {
            const struct revision_summary smaller = s->kept[i];
            s->kept[i] = s->current;
            s->current = smaller;
        }
    }
    if (s->kept_count < capacity) {
        s->kept[s->kept_count++] = s->current;
    } else {
        bytes_free(&s->current.first_key);
    }
    s->current = (struct revision_summary){0};
}

static void on_events(void *context, Mvccpb__Event *const *events, size_t count, int64_t header_revision)
{
    UNUSED(header_revision);
    struct scan *s = context;
    for (size_t i = 0; i < count && events[i]->kv->mod_revision <= s->last_revision; i++) {
        const Mvccpb__KeyValue *kv = events[i]->kv;
        if (kv->mod_revision != s->current.revision) {
            finish_revision(s);
            s->current.revision = kv->mod_revision;
            s->current.first_key = bytes_copy(cli_view(&kv->key));
        }
        bool deletes = events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
        s->current.deletes += deletes;
        s->current.puts += !deletes;
    }
}

static void on_end(void *context, const struct watch_end *end)
{
    struct scan *s = context;
    s->compact_revision = end->compact_revision;
    s->has_failed = end->kind != WATCH_END_COMPACTED;
}

/* Read the revisions after this one. A server ignores a request for progress while it has events, so it is repeated. */
static void scan_after(struct scan *s, int64_t revision)
{
    static const struct watch_client_user user = {.events = on_events, .ended = on_end};
    const struct cli_arguments *arguments = s->session->arguments;
    struct grpc_channel *channel = s->session->channel;
    struct watch_client watch = {.user = &user,
                                 .context = s,
                                 .credentials = arguments->credentials,
                                 .key = s->first,
                                 .range_end = s->end,
                                 .next_revision = revision + 1,
                                 .no_put = s->by_size,
                                 .fragments = true};
    uint64_t ask_ms = 0, end_ms = grpc_channel_clock_ms() + arguments->timeout_ms;
    s->has_failed = channel == NULL;
    if (!s->has_failed) {
        watch_client_start(&watch, channel);
    }
    while (!s->has_failed && watch.next_revision <= s->last_revision) {
        uint64_t now_ms = grpc_channel_clock_ms();
        if (s->compact_revision != 0) {
            watch.next_revision = MAX(s->compact_revision, watch.next_revision + 1);
            s->compact_revision = 0;
            watch_client_start(&watch, channel);
        }
        if (now_ms >= ask_ms) {
            ask_ms = now_ms + PROGRESS_ASKS_MS;
            if (watch.created) {
                watch_client_ask_for_progress(&watch);
            }
        }
        if (now_ms >= end_ms || grpc_channel_wait(channel, ask_ms) != OK) {
            s->has_failed = true;
        }
    }
    watch_client_cancel(&watch);
    finish_revision(s);
    if (s->has_failed) {
        fprintf(stderr,
                "holdfastctl: warning: the history was read only up to revision %" PRId64 ", so the list of %s may be "
                "incomplete; try a longer --timeout\n",
                watch.next_revision - 1, s->by_size ? "deletes" : "uncertain writes");
    }
}

static void scan_free(struct scan *s)
{
    for (size_t i = 0; i < s->kept_count; i++) {
        bytes_free(&s->kept[i].first_key);
    }
}

/* The revision of the newest mark up to this time, or else `fallback`. */
static int64_t revision_at(struct cli_session *session, int64_t time_ms, int64_t fallback)
{
    Holdfast__V1__GetTimesRequest request = HOLDFAST__V1__GET_TIMES_REQUEST__INIT;
    Holdfast__V1__GetTimesResponse *times = NULL;
    const struct cli_policy quietly = {.repeat = REPEAT_IF_UNAVAILABLE, .quiet = true};
    request.at_ms = MAX(time_ms, 1);
    bool is_known = cli_call(session, METHOD_GET_TIMES, &request.base, quietly, &times) == CLI_OK && times->n_marks > 0;
    int64_t revision = is_known ? times->marks[0]->revision : fallback;
    cli_free(times);
    return revision;
}

/* ---- printing ------------------------------------------------------------------------------------------------ */

static void list_summaries(struct listing *l, const char *name, const struct scan *s)
{
    listing_array(l, name);
    for (size_t i = 0; i < s->kept_count; i++) {
        listing_object(l, NULL);
        listing_value(l, "revision", NULL, "%" PRId64, s->kept[i].revision);
        listing_value(l, "puts", NULL, "%" PRIu64, s->kept[i].puts);
        listing_value(l, "deletes", NULL, "%" PRIu64, s->kept[i].deletes);
        listing_bytes(l, "key", bytes_view(&s->kept[i].first_key));
        listing_close(l);
    }
    listing_close(l);
}

static void print_summary(const char *title, const struct revision_summary *summary)
{
    uint64_t others = summary->puts + summary->deletes - 1;
    const char *verb = summary->deletes == 0 ? "wrote" : "deleted";
    printf("%-14s revision %" PRId64 " %s %s", title, summary->revision,
           summary->puts > 0 && summary->deletes > 0 ? "wrote or deleted" : verb,
           pair_quote(bytes_view(&summary->first_key)).text);
    if (others > 0) {
        printf(" and %s", listing_counted(others, "more key").text);
    }
}

static void print_uncertain(const struct scan *s)
{
    if (s->revisions == 0) {
        return;
    }
    printf("uncertain      times are recorded only once a second, so %s may have come before that time. Undo reverts "
           "such writes; to keep one and all before it, use --rev with its revision\n",
           listing_counted(s->revisions, "write").text);
    for (size_t i = 0; i < s->kept_count; i++) {
        print_summary("uncertain", &s->kept[i]);
        printf("\n");
    }
    if (s->revisions > s->kept_count) {
        printf("uncertain      %" PRIu64 " more, up to revision %" PRId64 "\n", s->revisions - s->kept_count,
               s->newest_revision);
    }
}

static void print_deletes(const struct scan *s, const struct past *past)
{
    for (size_t i = 0; i < s->kept_count; i++) {
        int64_t revision = s->kept[i].revision;
        print_summary("nearby delete", &s->kept[i]);
        printf(", which this plan %s; --rev %" PRId64 " is the state just before it\n",
               revision > past->revision ? "reverts" : "does NOT revert", revision - 1);
    }
}

void undo_nearby_print(const struct cli_arguments *arguments, struct view prefix, const struct past *past,
                       int64_t present, struct listing *l)
{
    ASSERT(past->kept && past->time_ms != 0);
    struct cli_session session = {.arguments = arguments};
    struct bytes end = {0};
    (void)cli_key_end(&prefix, NULL, true, false, &end);
    struct scan writes = {.session = &session, .first = prefix, .end = bytes_view(&end)};
    struct scan deletes = writes;
    writes.last_revision = MIN(past->uncertain_revision, present);
    deletes.by_size = true;
    deletes.last_revision = present;
    int64_t before = revision_at(&session, past->time_ms - NEARBY_MS, 0); /* this also connects the session */
    if (past->time_ms + NEARBY_MS < wall_time_now_ms()) {
        deletes.last_revision = revision_at(&session, past->time_ms + NEARBY_MS, present);
    }
    if (writes.last_revision > past->revision) {
        scan_after(&writes, past->revision);
    }
    if (arguments->plan) {
        scan_after(&deletes, before);
    }
    if (l->json) {
        list_summaries(l, "uncertain", &writes);
        list_summaries(l, "large_deletes", &deletes);
    } else {
        print_uncertain(&writes);
        print_deletes(&deletes, past);
    }
    scan_free(&writes);
    scan_free(&deletes);
    bytes_free(&end);
    cli_session_close(&session);
}
