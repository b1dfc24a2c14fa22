/* SPDX-License-Identifier: Apache-2.0 */
/*
 * groups_actor.c: see groups_actor.h.
 *
 * The groups of the map are opened one after the other:
 *
 *   1. log says whether this disk has had the group, and which file is its table (LOG_FIND_GROUP).
 *   2. This actor opens the table. If the group is new and this node is one of its founders, it writes the group's
 *      first state. The map names the founders, so all of them begin with the same voters and the same entry 1.
 *   3. log reads the group's log, or begins it (LOG_OPEN_GROUP).
 *   4. The actors of the group are created. log gets to know them first, because it must be able to answer them
 *      (LOG_GROUP). Then they start, and the others hear of them.
 *
 * A node that is no founder begins with an empty log and without members. It does not vote. The group's leader adds it
 * as a learner and sends it a snapshot.
 *
 * A node opens a group if it is one of its hosts or founders, or still has its files. The replica ends when the group
 * has removed this node, or some time after the group has left the map:
 *
 *   1. The others hear of it, and its actors close their files (retired.h).
 *   2. log deletes the group's log, and notes that the table is void (LOG_DROP_GROUP).
 *   3. This actor removes the files. It repeats that at each start, and before it opens the group again.
 *
 * A node that leaves a group keeps its member id, its term and its vote. If it returns, it counts as a member with a
 * damaged log, and does not vote until it has caught up. A new id for each stay would need a second kind of id in all
 * Raft messages.
 *
 * Invariants
 *  1. A crash between the steps does no harm: the next start does all of them again. Step 3 begins a log only if the
 *     disk has no trace of the group.
 *  2. The actors of a replica are in `running` from their creation on, and then in `retired`.
 */
#include "groups_actor.h"

#include "two_phase.h"
#include "node/node.h"

#include <stdio.h>
#include <string.h>

#define OPEN_RETRY_US (100 * UINT64_C(1000)) /* the disk is full, or another process has locked a file */

/* A group that has left the map runs for so many more election timeouts. It tells the requests under way that their
 * keys have moved, also those of nodes with an older map. */
#define LINGER_TIMEOUTS 5

/* Each CLIENT_GROUPS copies the map. So a node that opens many replicas sends one only when more than 1/UNTOLD_SHARE of
 * its replicas are new. */
#define UNTOLD_SHARE 16

_Static_assert(TWO_PHASE_GROUPS_MAX >= GROUPS_MAX, "a change can touch all groups");

/* This actor keeps these facts about a replica, beside its entry in `running`. */
struct replica {
    struct node_actors *actors; /* NULL for group 0 */
    uint64_t ends_at_us;        /* when the replica is to end; UINT64_MAX: it is still needed */
};

struct groups_actor {
    struct config config;
    struct peer_hello own; /* cluster_id 0: this node does not belong to a cluster yet */
    bool accept_damaged_log, unbounded;
    uint64_t random_state;
    const struct node_actors *links;
    struct group_links *running;
    struct replica replicas[GROUPS_MAX]; /* by the places in `running` */
    struct retired *retired;
    struct partition_map map;
    bool *absent; /* by group number: the disk is known to have no replica */
    size_t number_count;
    uint32_t swept; /* no group up to this number has left files behind */

    uint32_t opening;             /* the group that is being opened or ended; GROUP_DEFAULT: none */
    uint32_t dropping;            /* the group whose replica has ended but whose log remains; GROUP_DEFAULT: none */
    struct node_actors *retiring; /* the addresses that the ending replica's actors use; NULL: none ends */
    size_t retiring_count;        /* its actors that still have their files open */
    struct node_stores stores;
    uint64_t retry_at_us;

    struct file_budget files;
    bool files_lack; /* the last attempt to open a replica found no descriptors */
    struct limits limits;
    size_t logged_count; /* the number of replicas when the sum of the limits was logged last */
    size_t untold_count; /* replicas of which batcher and relay have not heard */
};

static void fail(struct groups_actor *a, enum err error, const char *problem)
{
    char detail[sizeof(struct problem) + 64];
    (void)snprintf(detail, sizeof(detail), "group=%" PRIu32 " error=\"%s\" problem=\"%s\"", a->opening, err_text(error),
                   problem);
    actor_fatal(node_exit_code(error), "the files of a group cannot be used", detail);
}

/* Tries the group again later if the disk is only full, or a file is locked. After any other error it ends the
 * process. */
static void open_failed(struct groups_actor *a, enum err error, const char *problem, uint64_t now_us)
{
    if (error != ERR_BUSY_FILE && error != ERR_DISK_FULL) {
        fail(a, error, problem);
    }
    node_stores_close(&a->stores);
    a->opening = GROUP_DEFAULT;
    a->retry_at_us = now_us + OPEN_RETRY_US;
}

/* ---- telling the others ------------------------------------------------------------------------------ */

static void tell(struct actor *to, uint32_t kind, const struct group_actors *group)
{
    if (to != NULL) {
        struct group_told *m = MSG_NEW(struct group_told, kind, NULL);
        m->actors = *group;
        ACTOR_SEND(to, m);
    }
}

/* Sends the map and this node's replicas to the batcher and the relay. The relay does not hear of a replica that lacks
 * its table, so it lets other nodes serve that group. */
static void tell_replicas(struct groups_actor *a)
{
    a->untold_count = 0;
    struct actor *const receivers[] = {a->links->batcher, a->links->relay};
    for (size_t i = 0; i < ARRAY_COUNT(receivers); i++) {
        struct client_groups *m = client_groups_new(a->running->count);
        partition_map_copy(&a->map, &m->map);
        for (size_t k = 0; k < a->running->count; k++) {
            if (receivers[i] == a->links->batcher || !condition_lacks_table(a->running->items[k].condition)) {
                m->items[m->count++] = a->running->items[k];
            }
        }
        ACTOR_SEND(receivers[i], m);
    }
}

/* Tells the shared actors that the replica has begun or ended. */
static void tell_all(struct groups_actor *a, const struct group_actors *group)
{
    tell(a->links->raft, RAFT_GROUP, group); /* that actor tells the peer actors */
    tell(a->links->space, SPACE_GROUP, group);
    if (group->raft == NULL || ++a->untold_count > a->running->count / UNTOLD_SHARE) {
        tell_replicas(a);
    }
}

static void tell_memory(const struct groups_actor *a, size_t at)
{
    reload_tell(a->running->items[at].apply, APPLY_RELOAD, &a->config);
    reload_tell(a->running->items[at].watch, WATCH_RELOAD, &a->config);
}

/* The replicas' caches shrink as their number grows. */
static void share_memory(struct groups_actor *a, size_t replicas)
{
    uint32_t before = a->config.memory.cut_permille;
    config_fit_replicas(&a->config, replicas);
    for (size_t i = 0; a->config.memory.cut_permille != before && i < a->running->count; i++) {
        tell_memory(a, i);
    }
}

static void follow_map(struct groups_actor *a, size_t at, uint64_t now_us)
{
    const struct partition *p = partition_map_running(&a->map, a->running->items[at].group);
    if (p != NULL) {
        struct raft_placement *m = MSG_NEW(struct raft_placement, RAFT_PLACEMENT, NULL);
        m->partition.group = p->group;
        partition_place_as(&m->partition, p);
        ACTOR_SEND(a->running->items[at].raft, m);
    } else if (a->replicas[at].ends_at_us == UINT64_MAX) {
        a->replicas[at].ends_at_us = now_us + LINGER_TIMEOUTS * 1000 * (uint64_t)a->config.raft.election_timeout_ms;
    }
}

static void ask_log(struct groups_actor *a, uint32_t kind, uint32_t group)
{
    struct group_find *m = MSG_NEW(struct group_find, kind, NULL);
    m->group = a->opening = group;
    ACTOR_SEND(a->links->log, m);
}

/* ---- ending a replica -------------------------------------------------------------------------------- */

/* Ends the replica at this place: step 1 of the second list at the head of this file. */
static void retire(struct groups_actor *a, size_t at)
{
    const struct group_actors group = a->running->items[at], none = {.group = group.group};
    a->opening = a->dropping = group.group;
    a->retiring = a->replicas[at].actors;
    a->retiring_count = GROUP_ROLES;
    (void)group_links_add(a->running, &none);
    a->replicas[at] = a->replicas[a->running->count];
    a->replicas[a->running->count].actors = NULL;
    tell_all(a, &none);
    struct msg *ends = MSG_NEW(struct msg, RAFT_ENDS, NULL);
    actor_send_base(group.raft, &ends);
    ends = MSG_NEW(struct msg, APPLY_ENDS, NULL);
    actor_send_base(group.apply, &ends);
    retired_add(a->retired, &group, a->links);
    log_event(LOG_NOTICE, "replica ends", "group=%" PRIu32 " groups=%zu", group.group, a->running->count);
}

static void take_retired(struct groups_actor *a)
{
    if (--a->retiring_count == 0) {
        mem_free(a->retiring);
        a->retiring = NULL;
        a->opening = GROUP_DEFAULT;
    }
}

static void take_left(struct groups_actor *a, const struct group_actors *group)
{
    size_t at = group_links_find(a->running, group->group);
    if (at != SIZE_MAX && a->running->items[at].raft == group->raft) {
        a->replicas[at].ends_at_us = 0;
    }
}

static void take_repaired(struct groups_actor *a, const struct group_actors *group)
{
    size_t at = group_links_find(a->running, group->group);
    if (at != SIZE_MAX && a->running->items[at].raft == group->raft) {
        a->running->items[at].condition = CONDITION_SOUND;
        tell_replicas(a);
    }
}

/* ---- opening a group --------------------------------------------------------------------------------- */

static bool is_founder(const struct groups_actor *a, const struct partition *p)
{
    for (size_t i = 0; i < p->founder_count; i++) {
        if (p->founders[i] == a->own.member_id) {
            return true;
        }
    }
    return false;
}

/* The members of a new group, the same on all founders. The map has only their ids. Names and addresses may change
 * while the founders begin, so the first leader adds them. */
static struct configuration *first_configuration(const struct groups_actor *a, const struct partition *p)
{
    struct configuration *c = mem_zalloc(sizeof(*c));
    c->cluster_id = a->own.cluster_id;
    c->feature_level = p->first_level != 0 ? p->first_level : FEATURE_LEVEL_PARTITIONS;
    for (size_t i = 0; i < p->founder_count; i++) {
        struct member *m = &c->members[c->count++];
        m->id = p->founders[i];
        m->voter_incoming = m->voter_outgoing = true;
        (void)snprintf(m->name, sizeof(m->name), "%016" PRIx64, m->id);
    }
    return c;
}

/* Write the first state of the group: as if entry 1 of term 1 had been applied, with these members. */
static enum err begin_table(struct groups_actor *a, const struct partition *p)
{
    struct kv_batch *first = mem_zalloc(sizeof(*first));
    first->applied_index = first->applied_term = 1;
    first->revision = a->stores.meta.revision;
    first->members = first_configuration(a, p);
    if (!a->unbounded) {
        kv_batch_add_partition(first, p);
    }
    enum err error = kv_writer_write(a->stores.writer, first);
    if (error == OK) {
        a->stores.meta.applied_index = a->stores.meta.applied_term = 1;
        a->stores.meta.configuration = *first->members;
    }
    kv_batch_free(&first);
    return error;
}

/* Takes the descriptors for one more replica. False: the process has none left, which is logged once. */
static bool has_files(struct groups_actor *a)
{
    bool lacked = a->files_lack;
    a->files_lack = !file_budget_grow(&a->files, a->running->count);
    if (a->files_lack && !lacked) {
        log_event(LOG_ERROR, "a replica waits because the process may open no more files",
                  "group=%" PRIu32 " groups=%zu next=\"raise LimitNOFILE= or ulimit -n by %" PRIu64
                  " for each further group, or move partitions to other nodes\"", /* lint-allow: a released text */
                  a->opening, a->running->count, a->files.per_replica);
    }
    return !a->files_lack;
}

static void open_table(struct groups_actor *a, const struct partition *p, const struct group_find *m, uint64_t now_us)
{
    struct problem problem = {""};
    enum err error = node_table_open(&a->config, m->group, m->generation, &a->stores, &problem);
    bool begins = !m->known && is_founder(a, p) && !a->stores.meta.damaged;
    if (error == OK && begins && a->stores.meta.applied_index == 0) {
        problem_set(&problem, "its first state cannot be written");
        error = begin_table(a, p);
    }
    if (error != OK) {
        open_failed(a, error, problem.text, now_us);
        return;
    }
    struct group_open *open = MSG_NEW(struct group_open, LOG_OPEN_GROUP, release_group_open);
    open->group = m->group;
    open->begin = begins;
    open->meta = a->stores.meta;
    ACTOR_SEND(a->links->log, open);
}

/* The log actor has said what raft.db knows of the group. Opens its table, removes its files, or leaves it alone. */
static void take_found(struct groups_actor *a, const struct group_find *m, uint64_t now_us)
{
    const struct partition *p = partition_map_running(&a->map, m->group);
    bool held = m->known && !m->dropped;
    ASSERT(m->group == a->opening);
    if (m->error != OK) {
        open_failed(a, m->error, "raft.db cannot be used", now_us);
        return;
    }
    enum err error = m->dropped || (p == NULL && !held) ? kv_group_remove(a->config.data_dir, m->group) : OK;
    if (error != OK) {
        open_failed(a, error, "its table cannot be removed", now_us);
        return;
    }
    bool runs = p != NULL && (held || placement_is_host(p, a->own.name) || (!m->known && is_founder(a, p)));
    a->dropping = p == NULL && held ? m->group : GROUP_DEFAULT;
    a->absent[m->group] = !runs;
    if (runs && !has_files(a)) {
        open_failed(a, ERR_BUSY_FILE, "", now_us);
    } else if (runs) {
        open_table(a, p, m, now_us);
    } else {
        a->opening = GROUP_DEFAULT;
    }
}

/* Decides whether a group's only voter may go on with a damaged log, which no leader can repair. As in a cluster of one
 * member (main.c), the replica goes on unless acknowledged writes are missing. */
static void judge_damage(const struct groups_actor *a, struct log_recovered *found)
{
    const struct configuration *c = &found->configuration;
    if (!found->may_not_vote || configuration_is_joint(c) || configuration_voter_count(c) != 1 ||
        !configuration_is_voter(c, a->own.member_id)) {
        return;
    }
    found->may_not_vote = found->lost_entries && !a->accept_damaged_log;
    if (found->may_not_vote) {
        log_event(LOG_ERROR, "the only voter of a group has lost writes",
                  "group=%" PRIu32 " next=\"recover the lost files, restore a backup, or start with "
                  "--accept-damaged-log\"",
                  a->opening);
    }
}

static void take_opened(struct groups_actor *a, struct group_open *m, uint64_t now_us)
{
    ASSERT(m->group == a->opening);
    if (m->error != OK) {
        open_failed(a, m->error, "its log cannot be read", now_us);
        return;
    }
    enum err error = kv_generations_clean(a->config.data_dir, m->group, a->stores.meta.generation);
    if (error != OK) {
        fail(a, error, "old files of its table cannot be removed");
    }
    judge_damage(a, &m->recovered);
    a->stores.recovered = m->recovered;
    a->stores.tail = m->tail;
    memset(&m->recovered, 0, sizeof(m->recovered));
    m->tail = NULL;
    struct node_actors *actors = mem_dup(a->links, sizeof(*actors));
    actors->group = m->group;
    actors->first_raft = a->links->raft;
    share_memory(a, a->running->count + 1);
    node_create_group(&a->config, &a->own, &a->stores, random_next(&a->random_state), actors);
    node_stores_close(&a->stores);
    struct group_actors created = group_actors_of(actors);
    created.condition = m->meta.damaged ? CONDITION_REPAIRING : CONDITION_SOUND;
    created.began_empty = m->meta.applied_index == 0;
    size_t at = group_links_add(a->running, &created);
    a->replicas[at] = (struct replica){.actors = actors, .ends_at_us = UINT64_MAX};
    follow_map(a, at, now_us);
    tell(a->links->log, LOG_GROUP, &created);
}

/* The log knows the group's actors, so they can start. */
static void take_log_ready(struct groups_actor *a, const struct group_actors *group)
{
    a->opening = GROUP_DEFAULT;
    actor_start(group->flush);
    actor_start(group->snapshot);
    actor_start(group->watch);
    actor_start(group->apply);
    actor_start(group->raft);
    tell_all(a, group);
    log_event(LOG_INFO, "group runs", "group=%" PRIu32 " groups=%zu", group->group, a->running->count);
}

/* ---- handlers ---------------------------------------------------------------------------------------- */

static void add_numbers(struct groups_actor *a)
{
    size_t count = MIN(a->map.next_group, GROUP_NUMBERS);
    if (count > a->number_count) {
        a->absent = mem_realloc(a->absent, count * sizeof(a->absent[0]));
        memset(a->absent + a->number_count, 0, (count - a->number_count) * sizeof(a->absent[0]));
        a->number_count = count;
    }
}

static void take_map(struct groups_actor *a, struct partition_map *map, uint64_t now_us)
{
    if (map->version <= a->map.version) {
        return; /* a map never goes back */
    }
    if (a->map.version == 0) {
        const struct group_actors batcher = {.group = GROUP_BATCHER, .raft = a->links->batcher};
        tell(a->links->raft, RAFT_GROUP, &batcher);
    }
    partition_map_move(map, &a->map);
    add_numbers(a);
    a->swept = 0;
    for (size_t i = 1; i < a->running->count; i++) {
        follow_map(a, i, now_us);
    }
    tell_replicas(a);
}

/* Passes the order to the group's replica, or answers for a node without one. The message moves. */
static void pass_order_on(const struct groups_actor *a, struct recovery_call *m)
{
    uint32_t group = m->order.group;
    size_t at = group_links_find(a->running, group);
    bool is_absent = group >= a->number_count || a->absent[group] || partition_map_has_ended(&a->map, group);
    if (a->map.version < m->order.map_version || group == a->opening || (at == SIZE_MAX && !is_absent)) {
        recovery_call_answer(a->links, m, REPORT_UNSURE);
    } else if (at == SIZE_MAX) {
        recovery_call_answer(a->links, m, REPORT_NO_REPLICA);
    } else {
        m->base.kind = RAFT_RECOVERY_ORDER;
        ACTOR_SEND(a->running->items[at].raft, m);
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct groups_actor *a = self;
    switch ((enum groups_kind)m->kind) {
    case GROUPS_MAP:
        take_map(a, &((struct groups_map *)m)->map, now_us);
        break;
    case GROUPS_IDENTITY:
        a->own = ((const struct peer_identity *)m)->own;
        break;
    case GROUPS_RELOAD:
        a->config = ((const struct reloaded *)m)->config;
        config_fit_replicas(&a->config, a->running->count);
        tell_memory(a, 0);
        for (size_t i = 1; i < a->running->count; i++) {
            reload_tell_group(&a->running->items[i], &a->config);
        }
        break;
    case GROUPS_RECOVERY_ORDER:
        pass_order_on(a, (struct recovery_call *)m);
        return;
    case GROUPS_LEFT:
        take_left(a, &((const struct group_told *)m)->actors);
        break;
    case GROUPS_REPAIRED:
        take_repaired(a, &((const struct group_told *)m)->actors);
        break;
    case GROUPS_RETIRED:
        take_retired(a);
        break;
    case GROUPS_FOUND:
        take_found(a, (const struct group_find *)m, now_us);
        break;
    case GROUPS_OPENED:
        take_opened(a, (struct group_open *)m, now_us);
        break;
    case GROUPS_LOG_READY:
        take_log_ready(a, &((const struct group_told *)m)->actors);
        break;
    }
    msg_free_base(&m);
}

/* The next group that may have to be opened or removed; GROUP_DEFAULT: none. Those of the map come first. */
static uint32_t next_to_find(struct groups_actor *a)
{
    size_t count = partition_map_group_count(&a->map);
    for (size_t i = 0; i < count && a->running->count < GROUPS_MAX; i++) {
        const struct partition *p = partition_map_group_at(&a->map, i);
        if (p->group < a->number_count && group_links_find(a->running, p->group) == SIZE_MAX &&
            (!a->absent[p->group] || placement_is_host(p, a->own.name))) {
            return p->group;
        }
    }
    for (; a->swept + 1 < a->number_count; a->swept++) {
        uint32_t group = a->swept + 1;
        if (!a->absent[group] && partition_map_has_ended(&a->map, group) &&
            group_links_find(a->running, group) == SIZE_MAX) {
            return group;
        }
    }
    return GROUP_DEFAULT;
}

/* Called when the node has all replicas that the map asks for. */
static void settle_limits(struct groups_actor *a)
{
    file_budget_shrink(&a->files, a->running->count - 1);
    a->files_lack = false;
    if (a->limits.count == 0 || a->logged_count == a->running->count) {
        return;
    }
    a->logged_count = a->running->count;
    share_memory(a, a->logged_count);
    config_warn_memory(&a->config, a->logged_count);
    limits_resize_replicas(&a->limits, &a->config);
    limits_log_sum(&a->limits, a->logged_count);
    if (a->files.taken > 0) {
        log_event(LOG_NOTICE, "fewer clients can connect than client.connections_max",
                  "connections=%" PRIu64 " reason=\"the groups need open files\" next=\"raise LimitNOFILE= or ulimit "
                  "-n if you expect more clients\"",
                  a->files.connections_max - a->files.taken);
    }
}

/* Begins the next piece of work. Returns when to look again; UINT64_MAX: after the next message. */
static uint64_t work(struct groups_actor *a, uint64_t now_us)
{
    uint64_t at_us = UINT64_MAX;
    if (a->opening != GROUP_DEFAULT || a->own.cluster_id == 0) {
        return UINT64_MAX;
    }
    if (now_us < a->retry_at_us) {
        return a->retry_at_us;
    }
    if (a->dropping != GROUP_DEFAULT) {
        ask_log(a, LOG_DROP_GROUP, a->dropping);
        return UINT64_MAX;
    }
    for (size_t i = 1; i < a->running->count; i++) {
        if (a->replicas[i].ends_at_us <= now_us) {
            retire(a, i);
            return UINT64_MAX;
        }
        at_us = MIN(a->replicas[i].ends_at_us, at_us);
    }
    uint32_t group = next_to_find(a);
    if (group != GROUP_DEFAULT) {
        ask_log(a, LOG_FIND_GROUP, group);
    } else if (a->map.version > 0) {
        settle_limits(a);
    }
    return at_us;
}

static void flush(void *self, uint64_t now_us)
{
    struct groups_actor *a = self;
    actor_set_deadline(actor_self(), work(a, now_us));
    if (a->untold_count > 0 && (a->opening == GROUP_DEFAULT || partition_map_has_ended(&a->map, a->opening))) {
        tell_replicas(a);
    }
}

/* The runner calls flush next, which tries again. */
static void expired(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
}

static void destroy(void *self)
{
    struct groups_actor *a = self;
    for (size_t i = 0; i < GROUPS_MAX; i++) {
        mem_free(a->replicas[i].actors);
    }
    mem_free(a->retiring);
    node_stores_close(&a->stores);
    partition_map_free(&a->map);
    mem_free(a->absent);
    mem_free(a);
}

static const struct actor_ops groups_actor_ops = {
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .stop = actor_stop_at_once,
    .destroy = destroy,
};

struct actor *groups_actor_create(const struct groups_actor_settings *settings)
{
    struct groups_actor *a = mem_zalloc(sizeof(*a));
    a->config = *settings->config;
    a->own = settings->hello;
    a->random_state = settings->seed;
    a->links = settings->actors;
    a->running = settings->running;
    a->retired = settings->retired;
    a->files = settings->files;
    a->limits = settings->limits;
    a->logged_count = 1;
    a->unbounded = settings->unbounded;
    a->accept_damaged_log = settings->accept_damaged_log;
    ASSERT(a->running->count == 1);
    return actor_create(&groups_actor_ops, a, "groups");
}
