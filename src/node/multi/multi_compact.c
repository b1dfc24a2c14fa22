/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_compact.c: a client's compaction in a cluster with partitions. Group 0 accepts or refuses it, and then the
 * other groups follow. If this node fails in between, the leader of group 0 completes it (multi_upkeep.c).
 *
 * Each group gets it as an entry with a later revision. So the group has all of its changes up to the compacted one
 * (trap P38). The entry does not use that revision up (command_revision_count).
 */
#include "multi_job.h"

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

void multi_compact_take(struct multi_actor *a, struct raft_propose *request)
{
    const struct command command = multi_command_of(request);
    struct multi_job *job = multi_job_create(a, sizeof(*job), request);
    multi_job_propose(job, GROUP_DEFAULT, &command, request->deadline_us, compacted);
}
