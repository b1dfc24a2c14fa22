/* SPDX-License-Identifier: Apache-2.0 */
/* map_report.c: see map_report.h. */
#include "map_report.h"

#define EMPTY_REVISION 1 /* of a store that was never written */

/* The list in the configuration counts only when the cluster is created. */
static void compare(const struct partition_map *listed, const struct partition_map *used)
{
    char difference[PARTITION_DIFFERENCE_MAX];
    if (partition_map_difference(listed, used, difference)) {
        log_event(
            LOG_WARNING, "the cluster keeps its partitions, not those of the configuration file",
            "difference=\"%s\" next=\"run holdfastctl cluster apply -f FILE, or copy the cluster's partitions from "
            "holdfastctl config show into the file\"",
            difference);
    }
}

/* Takes the map. */
static void tell(struct actor *to, uint32_t kind, struct partition_map *map)
{
    struct groups_map *told = MSG_NEW(struct groups_map, kind, release_groups_map);
    partition_map_move(map, &told->map);
    ACTOR_SEND(to, told);
}

static void tell_map(struct map_report *m, const struct kv *kv, const struct node_actors *links)
{
    struct partition_map map;
    enum err error = partition_map_decode(kv_map(kv), &map);
    ASSERT(error == OK); /* the state machine has decoded it before */
    if (m->version == 0 && m->listed != NULL && !m->splits) {
        compare(m->listed, &map);
    }
    m->version = map.version;
    if (links->groups != NULL) {
        struct partition_map copy;
        partition_map_copy(&map, &copy);
        tell(links->groups, GROUPS_MAP, &copy);
    }
    tell(links->raft, RAFT_MAP, &map);
}

void map_report_look(struct map_report *m, const struct kv *kv, const struct node_actors *links)
{
    if (m->listed == NULL && links->groups == NULL) {
        return;
    }
    uint64_t version = kv_map_version(kv);
    if (version > m->version) {
        tell_map(m, kv, links);
    } else if (version == 0 && m->listed != NULL && !m->told_keys && kv_revision(kv) > EMPTY_REVISION) {
        m->told_keys = true;
        tell(links->raft, RAFT_MAP, &(struct partition_map){0});
    }
}
