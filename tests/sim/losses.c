/* SPDX-License-Identifier: Apache-2.0 */
/* losses.c: see losses.h. */
#include "losses.h"

#include "cluster.h"

#define PATH_NODE(node) ((node) + 1)

void loss_copy(struct cluster *c, size_t node)
{
    disk_copy(c->disk, PATH_NODE(node));
    damage_disk_copied(c, node);
    c->machines[node].copied_id = c->checks.nodes[node].member_id;
}

static const char *text_of(enum loss loss)
{
    static const char *const texts[LOSS_KINDS] = {
        [LOSS_LOG] = "raft.db is gone",         [LOSS_LOG_AND_MARK] = "raft.db and raft.mark are gone",
        [LOSS_TABLE] = "kv.db is gone",         [LOSS_MARK] = "raft.mark is gone",
        [LOSS_LOG_OLDER] = "raft.db is older",  [LOSS_TABLE_OLDER] = "kv.db is older",
        [LOSS_ALL_OLDER] = "the disk is older",
    };
    return texts[loss];
}

/* If the node became another member after the copy, the copy belongs to its former identity. */
static bool has_copy(const struct cluster *c, size_t node)
{
    const struct machine *m = &c->machines[node];
    return m->copied_id != 0 && m->copied_id == c->checks.nodes[node].member_id;
}

/* The node must be admitted again, so members must be able to change in this run. */
static bool becomes_another(enum loss loss)
{
    return loss == LOSS_LOG_AND_MARK || loss == LOSS_ALL_OLDER;
}

bool loss_happens(struct cluster *c, size_t node, enum loss loss)
{
    struct machine *m = &c->machines[node];
    ASSERT(m->state == MACHINE_OFF);
    bool older = loss == LOSS_LOG_OLDER || loss == LOSS_TABLE_OLDER || loss == LOSS_ALL_OLDER;
    if (older && !has_copy(c, node)) {
        return false;
    }
    size_t disk = PATH_NODE(node);
    checks_excuse(&c->checks, node);
    groups_excuse(c, node);
    switch (loss) {
    case LOSS_LOG:
        disk_remove(c->disk, disk, "raft.db");
        break;
    case LOSS_LOG_AND_MARK:
        disk_remove(c->disk, disk, "raft.");
        checks_forgets(&c->checks, node, runner_now_us(c->runner));
        groups_forget(c, node);
        break;
    case LOSS_TABLE:
        disk_remove(c->disk, disk, "kv-");
        break;
    case LOSS_MARK:
        disk_remove(c->disk, disk, "raft.mark");
        break;
    case LOSS_LOG_OLDER:
        (void)disk_put_back(c->disk, disk, "raft.db");
        break;
    case LOSS_TABLE_OLDER:
        (void)disk_put_back(c->disk, disk, "kv-");
        damage_tables_put_back(c, node);
        break;
    case LOSS_ALL_OLDER:
        (void)disk_put_back(c->disk, disk, "");
        checks_goes_back(&c->checks, node);
        groups_go_back(c, node);
        break;
    case LOSS_KINDS:
        break;
    }
    if (becomes_another(loss)) {
        members_lost_disk(c, node);
    } else {
        members_name_others(c, node);
    }
    c->figures.losses++;
    log_event(LOG_INFO, "files are lost", "node=n%zu what=\"%s\"", node + 1, text_of(loss));
    return true;
}

/* With an older disk such a node would lead again before any other node can tell it. */
static bool votes_alone(const struct checks_node *n)
{
    bool alone = n->force.count > 0;
    for (size_t i = 0; i < n->force.count; i++) {
        alone = alone && (n->force.items[i].id == n->member_id || (!n->force.items[i].in && !n->force.items[i].out));
    }
    return alone;
}

/* A separate random state, so that the other seeds draw the same as without losses. */
void loss_perhaps(struct cluster *c, size_t node)
{
    struct machine *m = &c->machines[node];
    if (!c->loses_files || m->boot == 0 || m->gone) {
        return;
    }
    uint64_t drawn = random_below(&c->loss_random, 100);
    enum loss loss = (enum loss)random_below(&c->loss_random, LOSS_KINDS);
    /* Without raft.db a node finds its id among the members in kv.db. If it is not there, it becomes a new member. */
    const struct checks_node *n = &c->checks.nodes[node];
    bool listed = n->in_table && configuration_find(&c->checks.settled, n->member_id) >= 0;
    if (loss == LOSS_LOG && !listed && n->durable_sequence > 0) {
        loss = LOSS_LOG_AND_MARK;
    }
    /* After a power cut raft.mark may be as old as the copy of raft.db. The node could not notice the loss. */
    bool unnoticed = loss == LOSS_LOG_OLDER && m->last_cut != DISK_CUT_PROCESS;
    if (!has_copy(c, node)) {
        if (!votes_alone(n)) {
            loss_copy(c, node);
        }
    } else if (drawn < 60 && !unnoticed && (c->plan.on || !becomes_another(loss)) && cluster_may_damage(c, node)) {
        (void)loss_happens(c, node, loss);
    }
}
