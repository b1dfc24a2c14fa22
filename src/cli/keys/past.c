/* SPDX-License-Identifier: Apache-2.0 */
/* past.c: see past.h. */
#include "past.h"

#include "cli/output/wall_time.h"
#include "holdfast.pb-c.h"
#include "net/grpc.h"

#include <string.h>

#define CLOCKS_APART_MS 2000 /* more is worth a warning */
#define MARK_DELAY_MS   2000 /* a revision gets its time within a second, or a little later on a busy leader */

/*
 * Warns if the clocks differ: "10 minutes ago" counts from the clock of this machine, but the times of revisions come
 * from the clocks of the nodes.
 */
static void warn_of_clocks(int64_t asked_ms, int64_t node_ms)
{
    int64_t apart_ms = MAX(asked_ms - node_ms, node_ms - wall_time_now_ms());
    if (apart_ms > CLOCKS_APART_MS) {
        fprintf(stderr, "holdfastctl: warning: the clock of this machine is %" PRId64 " s %s the node's\n",
                apart_ms / 1000, node_ms < asked_ms ? "ahead of" : "behind");
    }
}

/* The parts of the answer to GetTimes that `struct past` does not hold. */
struct node_times {
    int64_t now_ms;
    int64_t marked_ms; /* when the revision that was found got its time */
    bool doubtful;     /* the clock has jumped near that time */
    struct {
        int64_t revision, time_ms;
    } nearest[2];
};

/* Set past->revision and past->oldest_ms for past->time_ms. */
static enum cli_exit ask_revision(struct cli_session *session, struct past *past, struct node_times *node)
{
    Holdfast__V1__GetTimesRequest request = HOLDFAST__V1__GET_TIMES_REQUEST__INIT;
    Holdfast__V1__GetTimesResponse *times = NULL;
    request.at_ms = past->time_ms;
    enum cli_exit code = cli_call(session, METHOD_GET_TIMES, &request.base, CLI_READ, &times);
    if (code == CLI_OK) {
        *node =
            (struct node_times){.now_ms = times->now_ms, .doubtful = times->n_nearest >= ARRAY_COUNT(node->nearest)};
        for (size_t i = 0; node->doubtful && i < ARRAY_COUNT(node->nearest); i++) {
            node->nearest[i].revision = times->nearest[i]->revision;
            node->nearest[i].time_ms = times->nearest[i]->time_ms;
        }
        past->revision = times->n_marks > 0 ? times->marks[0]->revision : 0;
        node->marked_ms = times->n_marks > 0 ? times->marks[0]->time_ms : 0;
        past->oldest_ms = times->oldest != NULL ? times->oldest->time_ms : 0;
        cli_free(times);
    } else if (session->answer.status == GRPC_UNIMPLEMENTED) {
        fprintf(stderr, "  only holdfast keeps revision timestamps; with etcd, use --rev\n");
    }
    return code;
}

/* Set past->uncertain_revision from the mark that follows past->revision. */
static enum cli_exit ask_uncertain(struct cli_session *session, const struct node_times *node, struct past *past)
{
    Holdfast__V1__GetTimesRequest request = HOLDFAST__V1__GET_TIMES_REQUEST__INIT;
    Holdfast__V1__GetTimesResponse *times = NULL;
    if (node->marked_ms == past->time_ms) {
        return CLI_OK;
    }
    request.after_revision = past->revision;
    request.limit = 1;
    enum cli_exit code = cli_call(session, METHOD_GET_TIMES, &request.base, CLI_READ, &times);
    if (code != CLI_OK) {
        return code;
    }
    if (times->n_marks == 0 && times->now_ms - past->time_ms <= MARK_DELAY_MS) {
        past->uncertain_revision = INT64_MAX;
    } else if (times->n_marks > 0 && times->marks[0]->time_ms - past->time_ms <= MARK_DELAY_MS) {
        past->uncertain_revision = times->marks[0]->revision;
    }
    cli_free(times);
    return CLI_OK;
}

/* Set past->kept for past->revision. */
static enum cli_exit ask_kept(struct cli_session *session, struct view key, struct view end, struct past *past)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    if (past->revision == 0) {
        return CLI_OK;
    }
    request.key = cli_binary(key);
    request.range_end = cli_binary(end);
    request.revision = past->revision;
    request.count_only = true;
    enum cli_exit code =
        cli_call(session, METHOD_RANGE, &request.base, CLI_READ_EXPECTING(err_text(ERR_COMPACTED)), NULL);
    past->kept = code == CLI_OK;
    return strstr(session->answer.message, err_text(ERR_COMPACTED)) != NULL ? CLI_OK : code;
}

/*
 * Raises *oldest_ms to the first whole second whose keys can be read. A search is needed, because the cluster also
 * keeps the times of some compacted revisions.
 */
static enum cli_exit find_oldest(struct cli_session *session, struct view key, int64_t node_ms, int64_t *oldest_ms)
{
    int64_t high_s = node_ms / 1000 + 1;
    int64_t low_s = *oldest_ms / 1000 <= high_s ? (*oldest_ms + 999) / 1000 : 1; /* the clock may have been ahead */
    while (low_s < high_s) {
        int64_t middle_s = low_s + (high_s - low_s) / 2;
        struct past tried = {.time_ms = middle_s * 1000};
        struct node_times node;
        enum cli_exit code = ask_revision(session, &tried, &node);
        if (code != CLI_OK) {
            return code;
        }
        tried.revision = node.doubtful ? node.nearest[0].revision : tried.revision;
        code = ask_kept(session, key, (struct view){0}, &tried);
        if (code != CLI_OK) {
            return code;
        }
        low_s = tried.kept ? low_s : middle_s + 1;
        high_s = tried.kept ? middle_s : high_s;
    }
    *oldest_ms = low_s * 1000;
    return CLI_OK;
}

static void print_doubt(int64_t time_ms, const struct node_times *node)
{
    fprintf(stderr, "holdfastctl: the revision of %s is not known, because the cluster's clock has jumped\n",
            wall_time_text(time_ms).text);
    for (size_t i = 0; i < ARRAY_COUNT(node->nearest); i++) {
        if (i == 0 || node->nearest[i].revision != node->nearest[0].revision) {
            fprintf(stderr, "  revision %" PRId64 " has the time %s\n", node->nearest[i].revision,
                    wall_time_text(node->nearest[i].time_ms).text);
        }
    }
    fprintf(stderr, "  these are the nearest; choose a revision with --rev\n");
}

enum cli_exit past_parse(const struct cli_arguments *arguments, int64_t now_ms, struct past *out)
{
    struct problem problem = {""};
    *out = (struct past){.revision = arguments->revision};
    if (arguments->at == NULL) {
        return CLI_OK;
    }
    if (arguments->revision != 0) {
        return cli_misuse(arguments, "--at and --rev are mutually exclusive");
    }
    if (!wall_time_parse(arguments->at, now_ms, &out->time_ms, &problem)) {
        return cli_misuse(arguments, problem.text);
    }
    return CLI_OK;
}

enum cli_exit past_find(struct cli_session *session, struct view key, struct view end, struct past *out)
{
    int64_t now_ms = wall_time_now_ms();
    struct node_times node;
    enum cli_exit code = past_parse(session->arguments, now_ms, out);
    if (code != CLI_OK) {
        return code;
    }
    if (session->arguments->at == NULL) {
        return ask_kept(session, key, end, out);
    }
    code = ask_revision(session, out, &node);
    if (code != CLI_OK) {
        return code;
    }
    warn_of_clocks(now_ms, node.now_ms);
    if (node.doubtful) {
        print_doubt(out->time_ms, &node);
        return CLI_FAILED;
    }
    /*
     * A clock that has gone back shows old times again. The revisions that first had such a time may be compacted, so
     * the time counts as not kept. The archive may still have them.
     */
    if (now_ms - node.now_ms > CLOCKS_APART_MS && out->time_ms < out->oldest_ms) {
        out->revision = 0;
    }
    code = ask_kept(session, key, end, out);
    if (code == CLI_OK && out->kept) {
        return ask_uncertain(session, &node, out);
    }
    if (code != CLI_OK || out->oldest_ms == 0) {
        return code;
    }
    return find_oldest(session, key, node.now_ms, &out->oldest_ms);
}

void past_print_missing(const struct past *past)
{
    if (past->time_ms == 0) {
        fprintf(stderr, "holdfastctl: revision %" PRId64 " is compacted\n", past->revision);
    } else if (past->oldest_ms != 0) {
        fprintf(stderr, "holdfastctl: %s is before the kept history; the oldest time is %s\n",
                wall_time_text(past->time_ms).text, wall_time_text(past->oldest_ms).text);
    } else {
        fprintf(stderr,
                "holdfastctl: no revision of this cluster has a time yet; timestamps start with the next write\n");
    }
}

void past_list(struct listing *l, const struct past *past)
{
    listing_value(l, "at_revision", NULL, "%" PRId64, past->revision);
    if (past->time_ms != 0) {
        listing_value(l, "at_ms", NULL, "%" PRId64, past->time_ms);
        listing_text(l, "at", NULL, wall_time_text(past->time_ms).text);
    }
}
