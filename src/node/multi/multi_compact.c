/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_compact.c: a client's compaction in a cluster with partitions. Group 0 accepts or refuses it, and then the
 * other groups follow. If this node fails in between, the leader of group 0 completes it (multi_upkeep.c).
 *
 * Each group gets it as an entry with a later revision. So the group has all of its changes up to the compacted one
 * (trap P38). The entry does not use that revision up (command_revision_count).
 *
 * If a partition has lost its quorum, a recovery may need the history of the others. A node learns of an outage only
 * after some seconds, also when it has just started. So each compaction first reads the watermark of every partition,
 * which a group gives neither without quorum nor while a recovery has closed it.
 */
#include "multi_job.h"

static void check_next(struct multi_actor *a, void *job, enum err error)
{
    struct multi_job *j = job;
    uint32_t next = multi_group_after(a, j->kept.request.group);
    result_free(&j->result);
    if (error != OK && error != ERR_MOVED) {
        j->checked(a, j, error);
    } else if (unavailable_pauses_compaction(&a->routes, a->state, &j->down_group)) {
        j->checked(a, j, ERR_PARTITION_DOWN);
    } else if (next == GROUP_DEFAULT || unavailable_lacks_space(a->state)) {
        j->checked(a, j, OK);
    } else {
        multi_job_read(j, next, &(struct query){.kind = QUERY_REVISION}, j->kept.until_us, check_next);
    }
}

void multi_compact_check(struct multi_actor *a, struct multi_job *job, uint64_t until_us, multi_job_fn *then)
{
    ASSERT(job->kept.request.group == GROUP_DEFAULT);
    job->checked = then;
    job->kept.until_us = until_us;
    check_next(a, job, OK);
}

/* Takes one group's answer, and sends the compaction to the next group. job->held keeps the answer of group 0, which
 * the client gets at the end. */
static void compacted(struct multi_actor *a, void *job, enum err error)
{
    struct multi_job *j = job;
    const struct raft_propose *request = (const struct raft_propose *)j->request;
    bool needless = j->held != NULL && (error == ERR_COMPACTED || error == ERR_MOVED);
    if (error != OK && !needless) {
        /* Once group 0 has compacted, no error may say that nothing was done (trap 51). */
        multi_job_answer(a, j, request->request_id, j->held != NULL ? ERR_TIMEOUT : error);
        return;
    }
    if (j->held == NULL) {
        j->held = j->result;
        j->result = NULL;
    }
    uint32_t next = multi_group_after(a, j->kept.request.group);
    if (next == GROUP_DEFAULT) {
        answer_result(a->links, request->request_id, &j->held, 0);
        multi_job_end(a, j);
        return;
    }
    const struct command command = multi_command_of(request);
    multi_job_propose(j, next, &command, request->deadline_us, compacted);
}

static void begin(struct multi_actor *a, void *job, enum err error)
{
    struct multi_job *j = job;
    const struct raft_propose *request = (const struct raft_propose *)j->request;
    if (error != OK) {
        multi_job_answer(a, j, request->request_id, error);
        return;
    }
    const struct command command = multi_command_of(request);
    j->checked_index = command_checked_index(bytes_view(&request->command)); /* the reads have cleared it */
    multi_job_propose(j, GROUP_DEFAULT, &command, request->deadline_us, compacted);
}

void multi_compact_take(struct multi_actor *a, struct raft_propose *request)
{
    multi_compact_check(a, multi_job_create(a, sizeof(struct multi_job), request), request->deadline_us, begin);
}
