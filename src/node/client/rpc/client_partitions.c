/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_partitions.c: GetPartitions of holdfast.v1.Cluster. The node asks a replica of one group after another
 * for its state, and answers with the map of partitions. ChangePartitions proposes the next version of the map.
 *
 * A split or merge blocks all others until both of its groups have done their part, and its rows need disk space. So
 * these checks come before the proposal:
 *
 *  1. A read shows that the groups work. A move of replicas blocks nothing, so it needs no read.
 *  2. The status of the source has its size and its members.
 *  3. If a disk has no room for the whole source, a split measures the keys that it takes.
 */
#include "client_methods.h"

#include "api/rpc/rpc_partitions.h"
#include "node/client/access/access.h"
#include "node/groups/group_links.h"
#include "node/multi/key_sizes.h"
#include "node/request/unavailable.h"

#include <stdio.h>
#include <string.h>

/* ---- outages ------------------------------------------------------------------------------------- */

#define ADVICE_MAX 160

static const struct outage *outage_of(const struct client_actor *a, uint32_t group)
{
    return unavailable_outage(&a->state, group);
}

/* Returns what follows "has no leader": that the quorum is lost for good, or the members to start. It may be empty. */
static const char *advice_of(const struct client_actor *a, const struct outage *outage, bool with_names,
                             char out[ADVICE_MAX])
{
    const struct configuration *c = &a->state.configuration;
    out[0] = '\0';
    if (outage == NULL || outage->cause != outage->group || a->routes.map->recovery_id != 0) {
        return out;
    }
    if (outage->is_lost) {
        return " and " OUTAGE_IS_LOST ": " OUTAGE_RECOVER_STEPS;
    }
    size_t used = 0;
    for (size_t i = 0; with_names && i < c->count && used + sizeof(": start ") + MEMBER_NAME_MAX < ADVICE_MAX; i++) {
        if ((outage->missing >> i & 1) != 0) {
            used += (size_t)snprintf(out + used, ADVICE_MAX - used, "%s%s", used > 0 ? ", " : ": start ",
                                     c->members[i].name);
        }
    }
    return out;
}

/* A list of outages that is being written. */
struct outage_list {
    char *text;
    size_t used, unnamed;
};

static void list_add(struct outage_list *list, const char *first, const char *second)
{
    if (list->used + strlen(first) + strlen(second) + sizeof("; ; and 512 more") >= PARTITION_OUTAGES_TEXT_MAX) {
        list->unnamed++;
        return;
    }
    /* doctor splits this list at "; partition ", also across versions. */
    list->used += (size_t)snprintf(list->text + list->used, PARTITION_OUTAGES_TEXT_MAX - list->used, "%s%s%s",
                                   list->used > 0 ? "; " : "", first, second);
}

static void list_outages(const struct client_actor *a, bool with_bounds, bool lost, struct outage_list *list)
{
    const struct partition_map *map = a->routes.map;
    for (size_t i = 0; routes_have_map(&a->routes) && i < partition_map_group_count(map); i++) {
        const struct partition *p = partition_map_group_at(map, i);
        const struct outage *outage = outage_of(a, p->group);
        char text[PARTITION_OUTAGE_TEXT_MAX], advice[ADVICE_MAX];
        if (lost != (outage != NULL && outage->is_lost && outage->cause == p->group) ||
            (i == map->count && map->transfer.has_spare && map->transfer.phase != TRANSFER_SWITCHING)) {
            continue; /* requests wait for the spare group only while the keys switch to it */
        }
        if (outage != NULL) {
            list_add(list, partition_outage_text(map, p->group, outage->cause, with_bounds, text),
                     advice_of(a, outage, with_bounds, advice));
        } else if (p->awaited_revision != 0) {
            (void)snprintf(text, sizeof(text), "partition %s ", p->name);
            list_add(list, text, OUTAGE_AWAITS_BACKUP);
        }
    }
}

void client_outages_text(const struct client_actor *a, bool with_bounds, char out[PARTITION_OUTAGES_TEXT_MAX])
{
    struct outage_list list = {.text = out};
    out[0] = '\0';
    if (a->routes.map->recovery_id != 0) {
        list_add(&list, OUTAGE_IN_RECOVERY, "");
    }
    const struct outage *first = outage_of(a, GROUP_DEFAULT);
    if (first != NULL && first->is_lost) {
        list_add(&list, OUTAGE_CLUSTER_IS_LOST, ": " OUTAGE_RECOVER_STEPS);
        return;
    }
    list_outages(a, with_bounds, true, &list); /* doctor shows only the first one, so the worst come first */
    list_outages(a, with_bounds, false, &list);
    if (list.unnamed > 0) {
        (void)snprintf(out + list.used, PARTITION_OUTAGES_TEXT_MAX - list.used, "; and %zu more", list.unnamed);
    }
}

bool client_refuse_outages(struct client_actor *a, struct client_call *call, const char *why)
{
    char outages[PARTITION_OUTAGES_TEXT_MAX], text[PARTITION_OUTAGES_TEXT_MAX + 128];
    client_outages_text(a, access_may_see_all(a, call), outages);
    if (outages[0] == '\0') {
        return false;
    }
    (void)snprintf(text, sizeof(text), "holdfast: %s %s; restore its quorum first", why, outages);
    call_fail(a, call, (struct rpc_error){.code = GRPC_FAILED_PRECONDITION, .text = text});
    return true;
}

/* Whether the group itself has no leader. A group with a leader can have an outage too, if it waits for another one. */
static bool lacks_leader(const struct client_actor *a, uint32_t group)
{
    const struct outage *outage = outage_of(a, group);
    return group == GROUP_DEFAULT ? a->state.leader_id == 0 : outage != NULL && outage->cause == group;
}

void client_count_partitions(const struct client_actor *a, struct metrics_keys *keys)
{
    keys->partitions = a->routes.map->count;
    for (size_t i = 0; i < keys->partitions; i++) {
        uint32_t group = a->routes.map->items[i].group;
        if (lacks_leader(a, group)) {
            keys->partitions_without_leader++;
        } else if (outage_of(a, group) != NULL) {
            keys->partitions_held++;
        }
    }
}

void client_probe_partitions(struct client_actor *a, struct client_call *call, size_t first, size_t last)
{
    struct txn_body body = {.success = mem_zalloc((last - first + 1) * sizeof(struct txn_op))};
    struct buffer encoded = {0};
    for (size_t i = first; i <= last; i++) {
        struct view key = i == 0 ? view_of("", 1) : bytes_view(&a->routes.map->items[i].from);
        body.success[body.success_count++] =
            (struct txn_op){.kind = TXN_RANGE, .range = {.key = key, .count_only = true}};
    }
    txn_body_encode(&body, &encoded);
    call->uncounted = true;
    call_query(a, call, &(struct query){.kind = QUERY_TXN, .body = view_of(encoded.data, encoded.size)});
    buffer_free(&encoded);
    mem_free(body.success);
}

/* ---- GetPartitions ------------------------------------------------------------------------------- */

struct look {
    struct partition_map map; /* as it was when the call came */
    size_t at;                /* the partition whose group is asked */
    struct partition_facts facts[];
};

static void describe_transfer(const struct partition_map *map, bool with_bounds, char out[PARTITION_PROBLEM_MAX])
{
    const struct partition_transfer *t = &map->transfer;
    const struct partition *target = partition_map_running(map, t->target);
    char range[PARTITION_RANGE_TEXT_MAX];
    (void)snprintf(out, PARTITION_PROBLEM_MAX, "%s go to %s: %s, %" PRIu64 " rows and %.1f MiB so far",
                   with_bounds ? partition_range_text(bytes_view(&t->from), bytes_view(&t->to), range) : "some keys",
                   target != NULL ? target->name : "?", transfer_phase_text(t->phase), t->copied_rows,
                   (double)t->copied_bytes / (1 << 20));
}

static void describe_outage(const struct client_actor *a, const struct partition_map *map, const struct partition *p,
                            bool with_names, struct partition_facts *facts)
{
    uint32_t group = p->group;
    char advice[ADVICE_MAX];
    const char *recovery = map->recovery_id != 0 ? "; " OUTAGE_IN_RECOVERY : "";
    const struct outage *outage = outage_of(a, group);
    const struct partition *cause = outage != NULL ? partition_map_running(map, outage->cause) : NULL;
    if (lacks_leader(a, group)) {
        (void)snprintf(facts->outage, sizeof(facts->outage), "has no leader%s%s",
                       advice_of(a, outage, with_names, advice), recovery);
        facts->leader_id = 0; /* a replica without a vote would still name the previous leader */
        facts->leader[0] = '\0';
    } else if (cause != NULL) {
        (void)snprintf(facts->outage, sizeof(facts->outage), "held, waits for %s%s", cause->name, recovery);
    } else if (p->awaited_revision != 0) {
        (void)snprintf(facts->outage, sizeof(facts->outage), OUTAGE_AWAITS_BACKUP "%s", recovery);
    } else if (map->recovery_id != 0) {
        (void)snprintf(facts->outage, sizeof(facts->outage), OUTAGE_IN_RECOVERY);
    }
}

/* A bound may be a key or the beginning of one. An empty bound is the beginning or the end of all keys. */
static bool is_hidden(const struct client_actor *a, const struct client_call *call, const struct bytes *bound)
{
    return bound->size > 0 && !access_may_see(a, call, bytes_view(bound));
}

static void answer(struct client_actor *a, struct client_call *call)
{
    struct look *look = call->state;
    const struct partition_transfer *t = &look->map.transfer;
    for (size_t i = 0; i < look->map.count; i++) {
        struct partition_facts *facts = &look->facts[i];
        uint32_t group = look->map.items[i].group;
        facts->from_hidden = is_hidden(a, call, &look->map.items[i].from);
        facts->to_hidden = is_hidden(a, call, &look->map.items[i].to);
        describe_outage(a, &look->map, &look->map.items[i], access_may_see_all(a, call), facts);
        facts->transferring = t->phase != TRANSFER_NONE && (group == t->source || group == t->target);
        if (facts->transferring) {
            describe_transfer(&look->map, access_may_see_all(a, call), facts->progress);
        } else if (facts->leader_id == 0) {
            (void)snprintf(facts->progress, sizeof(facts->progress), "the asked node knows no leader");
        }
    }
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    uint8_t *message = rpc_get_partitions_encode(&header, &look->map, look->facts, 0, &size);
    call_answer_encoded(a, call, &message, size);
}

/* Ask the next group. After the last one, answer. */
static void go_on(struct client_actor *a, struct client_call *call)
{
    struct look *look = call->state;
    while (look->at < look->map.count) {
        if (call_group_status(a, call, look->map.items[look->at].group)) {
            return;
        }
        look->at++;
    }
    answer(a, call);
}

static void begin_look(struct client_actor *a, struct client_call *call)
{
    if (routes_await_map(&a->routes)) {
        call_wait_for_map(a, call);
        return;
    }
    size_t count = routes_have_map(&a->routes) ? a->routes.map->count : 1;
    struct look *look = mem_zalloc(sizeof(*look) + count * sizeof(look->facts[0]));
    if (routes_have_map(&a->routes)) {
        partition_map_copy(a->routes.map, &look->map);
    } else {
        const struct partition all_keys = {.group = GROUP_DEFAULT};
        partition_map_add(&look->map, &all_keys);
    }
    call->state = look;
    go_on(a, call);
}

static void get_partitions_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_get_partitions_decode(message);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    begin_look(a, call);
}

static void get_partitions_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    struct look *look = call->state;
    const struct partition *p = &look->map.items[look->at];
    const struct group_actors *used = client_groups_find(a->routes.groups, p->group);
    struct partition_facts *facts = &look->facts[look->at++];
    facts->here = p->group == GROUP_DEFAULT || (used != NULL && used->link == 0);
    facts->size_bytes = status->db_used_bytes;
    facts->writes_per_second = status->entries_per_second;
    facts->leader_id = status->raft.leader;
    facts->term = status->raft.current_term;
    facts->applied_index = status->applied_index;
    facts->last_log_index = status->raft.last_log_index;
    const struct configuration *members = &a->state.configuration; /* a new group has no names yet, so use group 0's */
    int leader = configuration_find(members, status->raft.leader);
    if (leader >= 0) {
        memcpy(facts->leader, members->members[leader].name, sizeof(facts->leader));
    }
    for (size_t i = 0; i < members->count; i++) {
        const struct member *m = &members->members[i];
        if (configuration_find(&status->configuration, m->id) >= 0) {
            memcpy(facts->replicas[facts->replica_count].name, m->name, sizeof(m->name));
            facts->replicas[facts->replica_count++].votes = configuration_is_voter(&status->configuration, m->id);
        }
    }
    if (p->group != GROUP_DEFAULT) {
        (void)placement_is_reached(p, members, &status->configuration, facts->progress);
    }
    go_on(a, call);
}

static void get_partitions_closed(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    struct look *look = call->state;
    if (look != NULL) {
        partition_map_free(&look->map);
        mem_free(look);
        call->state = NULL;
    }
}

const struct call_ops client_get_partitions_ops = {.message = get_partitions_message,
                                                   .status = get_partitions_status,
                                                   .new_map = begin_look,
                                                   .closed = get_partitions_closed};

/* ---- ChangePartitions ---------------------------------------------------------------------------- */

enum change_stage { CHANGE_NEW, CHANGE_PROBING, CHANGE_MEASURING, CHANGE_CHECKED };

struct change {
    struct partition_request request;
    uint64_t version; /* of the map that was proposed last */
    enum change_stage stage;
    struct partition_map next; /* for the checks */
    struct key_sizes sizes;
};

static void refuse_as(struct client_actor *a, struct client_call *call, uint8_t code, const char *problem)
{
    char text[PARTITION_PROBLEM_MAX + 16];
    (void)snprintf(text, sizeof(text), "holdfast: %s", problem);
    call_fail(a, call, (struct rpc_error){.code = code, .text = text});
}

static void refuse(struct client_actor *a, struct client_call *call, const char *problem)
{
    refuse_as(a, call, GRPC_INVALID_ARGUMENT, problem);
}

static void propose_change(struct client_actor *a, struct client_call *call);

/* ---- checks before a split, merge or move --------------------------------------------------------- */

/* Whether the change only moves the replicas of a group. Otherwise keys go to another group, which is also so when a
 * partition moves out of group 0. */
static bool only_moves(const struct change *c)
{
    return c->next.transfer.id != c->next.version;
}

static const struct partition *source_of(const struct change *c)
{
    return only_moves(c) ? partition_map_named(&c->next, c->request.partition.name)
                         : partition_map_of_group(&c->next, c->next.transfer.source);
}

static const struct partition *target_of(const struct change *c)
{
    return only_moves(c) ? source_of(c) : partition_map_running(&c->next, c->next.transfer.target);
}

static void checks_end(struct client_actor *a, struct client_call *call)
{
    struct change *c = call->state;
    c->stage = CHANGE_CHECKED;
    call_set_timer(a, call, UINT64_MAX);
    propose_change(a, call);
}

/* Fails the call if the source or the target has an outage. True: it has failed. */
static bool refuse_outage(struct client_actor *a, struct client_call *call)
{
    const struct change *c = call->state;
    const struct outage *outage = outage_of(a, source_of(c)->group);
    char text[PARTITION_OUTAGE_TEXT_MAX], problem[PARTITION_PROBLEM_MAX];
    if (outage == NULL) {
        outage = outage_of(a, target_of(c)->group);
    }
    if (outage == NULL) {
        return false;
    }
    (void)snprintf(problem, sizeof(problem), "%s; nothing was changed",
                   partition_outage_text(&c->next, outage->group, outage->cause, access_may_see_all(a, call), text));
    refuse_as(a, call, GRPC_FAILED_PRECONDITION, problem);
    return true;
}

static void refuse_silence(struct client_actor *a, struct client_call *call)
{
    const struct change *c = call->state;
    bool two = c->request.action == PARTITION_MERGE;
    char problem[PARTITION_PROBLEM_MAX];
    if (!refuse_outage(a, call)) {
        (void)snprintf(problem, sizeof(problem),
                       "partition %s%s%s does not answer and may have no leader; nothing was changed",
                       source_of(c)->name, two ? " or " : "", two ? target_of(c)->name : "");
        refuse_as(a, call, GRPC_FAILED_PRECONDITION, problem);
    }
}

static void refuse_size(struct client_actor *a, struct client_call *call, const struct member *m, uint64_t bytes)
{
    char problem[PARTITION_PROBLEM_MAX];
    (void)snprintf(
        problem, sizeof(problem),
        "this needs about %.1f MiB on %s, which has %.1f MiB until it is short of space; free disk space, compact, "
        "or choose fewer keys or other nodes",
        (double)bytes / (1 << 20), m->name, (double)rooms_find(&a->state.rooms, m->id)->bytes / (1 << 20));
    refuse_as(a, call, GRPC_FAILED_PRECONDITION, problem);
}

static void ask_sizes(struct client_actor *a, struct client_call *call)
{
    const struct change *c = call->state;
    struct buffer body = {0};
    const struct query q = key_sizes_question(&c->sizes, view_of(c->request.at, c->request.at_size), 0, &body);
    call->uncounted = true;
    call_query(a, call, &q);
    buffer_free(&body);
}

static void take_sizes(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct change *c = call->state;
    const struct partition_transfer *t = &c->next.transfer;
    if (key_sizes_take(&c->sizes, result)) {
        ask_sizes(a, call);
        return;
    }
    uint64_t bytes = placement_transfer_bytes(key_sizes_between(&c->sizes, bytes_view(&t->from), bytes_view(&t->to)),
                                              a->config.raft.log_keep_bytes);
    const struct member *full =
        placement_lacks_room(target_of(c), &a->state.configuration, NULL, &a->state.rooms, bytes);
    if (full != NULL) {
        refuse_size(a, call, full, bytes);
    } else {
        checks_end(a, call);
    }
}

/* Finds a member whose disk has no room for the move; NULL: none. Each new replica receives a copy of kv.db, which the
 * leader first makes on its own disk. */
static const struct member *move_lacks_room(const struct client_actor *a, const struct partition *p,
                                            const struct node_status *group)
{
    const struct configuration *cluster = &a->state.configuration;
    const struct room *room = rooms_find(&a->state.rooms, group->raft.leader);
    int leader = configuration_find(cluster, group->raft.leader);
    bool copies = false;
    for (size_t i = 0; i < cluster->count; i++) {
        copies = copies || (placement_is_host(p, cluster->members[i].name) &&
                            configuration_find(&group->configuration, cluster->members[i].id) < 0);
    }
    if (copies && leader >= 0 && room != NULL && room->bytes < group->db_used_bytes) {
        return &cluster->members[leader];
    }
    return placement_lacks_room(p, cluster, &group->configuration, &a->state.rooms, group->db_used_bytes);
}

static void change_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    const struct change *c = call->state;
    bool moves = only_moves(c);
    uint64_t bytes =
        moves ? status->db_used_bytes : placement_transfer_bytes(status->db_used_bytes, a->config.raft.log_keep_bytes);
    const struct member *full =
        moves ? move_lacks_room(a, target_of(c), status)
              : placement_lacks_room(target_of(c), &a->state.configuration, NULL, &a->state.rooms, bytes);
    if (full == NULL) {
        checks_end(a, call);
    } else if (c->request.action == PARTITION_SPLIT) {
        ask_sizes(a, call);
    } else {
        refuse_size(a, call, full, bytes);
    }
}

static void measure(struct client_actor *a, struct client_call *call)
{
    struct change *c = call->state;
    c->stage = CHANGE_MEASURING;
    if (!call_group_status(a, call, source_of(c)->group)) {
        checks_end(a, call);
    }
}

/* The checks get two thirds of the call's time. */
static void checks_begin(struct client_actor *a, struct client_call *call)
{
    struct change *c = call->state;
    uint64_t until_us = MAX(call->deadline.at_us, a->now_us);
    if (refuse_outage(a, call)) {
        return;
    }
    call_set_timer(a, call, a->now_us + (until_us - a->now_us) / 3 * 2);
    if (only_moves(c) || !a->routes.partitioned) {
        measure(a, call);
        return;
    }
    size_t source = (size_t)(source_of(c) - c->next.items);
    size_t other = c->request.action == PARTITION_MERGE ? (size_t)(target_of(c) - c->next.items) : source;
    c->stage = CHANGE_PROBING;
    client_probe_partitions(a, call, MIN(source, other), MAX(source, other));
}

/* A check has failed or taken too long. If the groups did not answer the read (check 1), the change is refused. If only
 * the size is unknown, the change begins without that check, because a split or merge gives up by itself if a disk
 * fills (multi_transfer.c). */
static void check_failed(struct client_actor *a, struct client_call *call)
{
    const struct change *c = call->state;
    call_forget_step(a, call);
    if (c->stage == CHANGE_PROBING) {
        refuse_silence(a, call);
    } else {
        checks_end(a, call);
    }
}

/* ---- the proposal --------------------------------------------------------------------------------- */

static enum err next_map(const struct configuration *cluster, const struct partition_request *r,
                         struct partition_map *map, char *problem)
{
    for (size_t i = 0; i < r->partition.node_count; i++) {
        if (configuration_find_name(cluster, r->partition.nodes[i]) < 0) {
            (void)snprintf(problem, PARTITION_PROBLEM_MAX, "node \"%s\" is unknown; expected the name of a member",
                           r->partition.nodes[i]);
            return ERR_INVALID;
        }
    }
    enum err error = partition_request_apply(r, map, problem);
    if (error != OK || map->transfer.id != map->version || !map->transfer.has_spare) {
        return error;
    }
    if (map->transfer.spare.group >= GROUP_NUMBERS) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX,
                       "the cluster has used all %d group numbers; restoring from a backup makes them available again",
                       GROUP_NUMBERS);
        return ERR_INVALID;
    }
    placement_found(&map->transfer.spare, cluster, NULL);
    return OK;
}

/* Proposes the next version of the map. A cluster without partitions first gets a map with one partition, but only if
 * the request would be valid for that map. */
static void propose_change(struct client_actor *a, struct client_call *call)
{
    struct change *change = call->state;
    struct partition_map present = {0}, next;
    struct buffer encoded = {0};
    char problem[PARTITION_PROBLEM_MAX];
    uint64_t version = a->routes.map->version;
    if (version < change->version || routes_await_map(&a->routes)) {
        call_wait_for_map(a, call);
        return;
    }
    if (version == 0) {
        partition_map_begin(&present, PARTITION_FIRST_NAME);
    }
    partition_map_copy(version == 0 ? &present : a->routes.map, &next);
    if (next_map(&a->state.configuration, &change->request, &next, problem) != OK) {
        refuse(a, call, problem);
    } else if (change->stage == CHANGE_NEW && change->request.action <= PARTITION_MOVE) {
        partition_map_copy(&next, &change->next);
        checks_begin(a, call);
    } else {
        change->stage = CHANGE_CHECKED;
        partition_map_encode(version == 0 ? &present : &next, &encoded);
        const struct command command = {
            .op = COMMAND_MAP, .version = (int64_t)version, .map = view_of(encoded.data, encoded.size)};
        change->version = version + 1;
        call_propose(a, call, &command);
    }
    buffer_free(&encoded);
    partition_map_free(&present);
    partition_map_free(&next);
}

static void change_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct change *change = call->state = mem_zalloc(sizeof(*change));
    const char *problem = NULL;
    enum err error = rpc_change_partitions_decode(message, &change->request, &problem);
    if (error == OK) {
        propose_change(a, call);
    } else if (error == ERR_INVALID) {
        refuse(a, call, problem);
    } else {
        call_fail_with(a, call, error);
    }
}

static void change_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    const struct change *change = call->state;
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    if (change->stage == CHANGE_PROBING) {
        measure(a, call);
    } else if (change->stage == CHANGE_MEASURING) {
        take_sizes(a, call, result);
    } else if (change->version == 1) {
        propose_change(a, call);
    } else {
        uint8_t *message = rpc_change_partitions_encode(&header, change->version, &size);
        call_answer_encoded(a, call, &message, size);
    }
}

static void change_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    const struct change *change = call->state;
    if (change->stage != CHANGE_CHECKED) {
        check_failed(a, call);
    } else if (error == ERR_NOT_FOUND) { /* another change was faster */
        propose_change(a, call);
    } else {
        call_fail_with(a, call, error);
    }
}

static void change_closed(struct client_actor *a, struct client_call *call)
{
    struct change *change = call->state;
    UNUSED(a);
    if (change != NULL) {
        partition_map_free(&change->next);
        key_sizes_free(&change->sizes);
    }
    mem_free(change);
    call->state = NULL;
}

const struct call_ops client_change_partitions_ops = {.message = change_message,
                                                      .reply = change_reply,
                                                      .refused = change_refused,
                                                      .status = change_status,
                                                      .timer = check_failed,
                                                      .new_map = propose_change,
                                                      .closed = change_closed};
