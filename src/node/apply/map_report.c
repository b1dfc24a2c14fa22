/* SPDX-License-Identifier: Apache-2.0 */
/* map_report.c: see map_report.h. */
#include "map_report.h"

#define EMPTY_REVISION 1 /* of a store that was never written */

/* The list in the configuration counts only when the cluster is created. */
static void compare(const struct partition_map *listed, const struct partition_map *used)
{
    char difference[PARTITION_DIFFERENCE_MAX];
    if (partition_map_difference(listed, used, difference)) {
        log_event(LOG_WARNING, "the cluster keeps its partitions, not those of the configuration file",
                  "difference=\"%s\" next=\"copy the partitions of the cluster to the file; holdfastctl partition list "
                  "shows them\"",
                  difference);
    }
}

static void tell_map(struct map_report *m, const struct kv *kv, struct actor *groups)
{
    struct groups_map *told = MSG_NEW(struct groups_map, GROUPS_MAP, release_groups_map);
    enum err error = partition_map_decode(kv_map(kv), &told->map);
    ASSERT(error == OK); /* the state machine has decoded it before */
    if (m->version == 0 && m->listed != NULL) {
        compare(m->listed, &told->map);
    }
    m->version = told->map.version;
    if (groups != NULL) {
        ACTOR_SEND(groups, told);
    }
    MSG_FREE(told);
}

void map_report_look(struct map_report *m, const struct kv *kv, const struct node_actors *links)
{
    if (m->listed == NULL && links->groups == NULL) {
        return;
    }
    uint64_t version = kv_map_version(kv);
    if (version > m->version) {
        tell_map(m, kv, links->groups);
    } else if (version == 0 && m->listed != NULL && !m->told_keys && kv_revision(kv) > EMPTY_REVISION) {
        m->told_keys = true;
    } else {
        return;
    }
    struct raft_map *report = MSG_NEW(struct raft_map, RAFT_MAP, NULL);
    report->version = version;
    ACTOR_SEND(links->raft, report);
}
