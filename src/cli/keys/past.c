/* SPDX-License-Identifier: Apache-2.0 */
/* past.c: see past.h. */
#include "past.h"

#include "cli/output/wall_time.h"
#include "holdfast.pb-c.h"
#include "net/grpc.h"

#include <string.h>

#define CLOCKS_APART_MS 2000 /* more is worth a warning */

/* "10 minutes ago" counts from the clock of this machine, and the times of revisions come from the clocks of nodes. */
static void warn_of_clocks(int64_t asked_ms, int64_t node_ms)
{
    int64_t apart_ms = MAX(asked_ms - node_ms, node_ms - wall_time_now_ms());
    if (apart_ms > CLOCKS_APART_MS) {
        fprintf(stderr, "holdfastctl: warning: the clock of this machine is %" PRId64 " s %s the node's\n",
                apart_ms / 1000, node_ms < asked_ms ? "ahead of" : "behind");
    }
}

static enum cli_exit find_revision(struct cli_session *session, struct past *past)
{
    Holdfast__V1__GetTimesRequest request = HOLDFAST__V1__GET_TIMES_REQUEST__INIT;
    Holdfast__V1__GetTimesResponse *times = NULL;
    struct problem problem = {""};
    int64_t now_ms = wall_time_now_ms();
    if (!wall_time_parse(session->arguments->at, now_ms, &past->time_ms, &problem)) {
        return cli_misuse(session->arguments, problem.text);
    }
    request.at_ms = past->time_ms;
    enum cli_exit code = cli_call(session, METHOD_GET_TIMES, &request.base, CLI_READ, &times);
    if (code == CLI_OK) {
        warn_of_clocks(now_ms, times->now_ms);
        past->revision = times->n_marks > 0 ? times->marks[0]->revision : 0;
        past->oldest_ms = times->oldest != NULL ? times->oldest->time_ms : 0;
        cli_free(times);
    } else if (session->answer.status == GRPC_UNIMPLEMENTED || session->answer.status == GRPC_FAILED_PRECONDITION) {
        fprintf(stderr, "  revisions have a time from cluster version 0.3 on; --rev works with every version\n");
    }
    return code;
}

enum cli_exit past_find(struct cli_session *session, struct view key, struct view end, struct past *out)
{
    const struct cli_arguments *arguments = session->arguments;
    *out = (struct past){.revision = arguments->revision};
    if (arguments->at != NULL && arguments->revision != 0) {
        return cli_misuse(arguments, "--at and --rev exclude each other");
    }
    enum cli_exit code = arguments->at != NULL ? find_revision(session, out) : CLI_OK;
    if (code != CLI_OK || out->revision == 0) {
        return code;
    }
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = cli_binary(key);
    request.range_end = cli_binary(end);
    request.revision = out->revision;
    request.count_only = true;
    session->expected_refusal = err_text(ERR_COMPACTED);
    code = cli_call(session, METHOD_RANGE, &request.base, CLI_READ, NULL);
    session->expected_refusal = NULL;
    out->kept = code == CLI_OK;
    return strstr(session->answer.message, err_text(ERR_COMPACTED)) != NULL ? CLI_OK : code;
}

void past_print_missing(const struct past *past)
{
    if (past->time_ms == 0) {
        fprintf(stderr, "holdfastctl: revision %" PRId64 " is compacted\n", past->revision);
    } else if (past->revision != 0) {
        fprintf(stderr, "holdfastctl: %s is revision %" PRId64 ", which is compacted\n",
                wall_time_text(past->time_ms).text, past->revision);
    } else if (past->oldest_ms != 0) {
        int64_t next_second_ms = past->oldest_ms + 999; /* so that --at accepts the printed time */
        fprintf(stderr, "holdfastctl: %s is before the kept history; the oldest time is %s\n",
                wall_time_text(past->time_ms).text, wall_time_text(next_second_ms).text);
    } else {
        fprintf(stderr, "holdfastctl: no revision of this cluster has a time yet; times begin with its next write\n");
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
