/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_compact.c: a client's compaction in a cluster with partitions. Group 0 accepts or refuses it, and then the other
 * groups follow. If this node fails in between, the leader of group 0 completes it (span_upkeep.c).
 *
 * Each group gets it as an entry with a later revision. So the group has all of its changes up to the compacted one
 * (trap 38 of partitions). The entry does not use that revision up (command_revision_count).
 */
#include "span_job.h"

/* job->kept is the answer of group 0. */
static void compacted(struct span_actor *a, void *job, enum err error)
{
    struct span_job *j = job;
    const struct raft_propose *request = (const struct raft_propose *)j->request;
    bool needless = j->kept != NULL && (error == ERR_COMPACTED || error == ERR_MOVED);
    if (error != OK && !needless) {
        span_job_answer(a, j, request->request_id, error);
        return;
    }
    if (j->kept == NULL) {
        j->kept = j->result;
        j->result = NULL;
    }
    uint32_t next = span_group_after(a, j->group);
    if (next == GROUP_DEFAULT) {
        span_answer(a, request->request_id, &j->kept, 0);
        span_job_end(a, j);
        return;
    }
    const struct command command = span_command_of(request);
    span_job_propose(a, j, next, &command, request->deadline_us, compacted);
}

void span_compact_take(struct span_actor *a, struct raft_propose *request)
{
    const struct command command = span_command_of(request);
    struct span_job *job = span_job_create(a, sizeof(*job), request);
    span_job_propose(a, job, GROUP_DEFAULT, &command, request->deadline_us, compacted);
}
