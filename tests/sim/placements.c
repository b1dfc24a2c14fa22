/* SPDX-License-Identifier: Apache-2.0 */
/* placements.c: see placements.h. A probe that writes deletes a key that does not exist, and whose name has its number. */
#include "placements.h"

#include "ending.h"
#include "whole.h"

#include "node/cluster/duties_state.h"
#include "node/consensus/raft_state.h"

#include <stdio.h>
#include <string.h>

#define PROBE_FIRST_ID  (UINT64_C(1) << 50) /* no client counts so far */
#define PROBE_KEY_BYTES (1 + sizeof(uint64_t))
#define PROBE_WAIT_US   3000000
#define MOVE_US_MAX     8000000

static uint64_t draw(struct cluster *c, uint64_t bound)
{
    return random_below(&c->groups->placements.random, bound);
}

/* ---- probes ------------------------------------------------------------------------------------------ */

/* A compaction raises the revision of an idle group, but a replica has all changes without it. */
static int64_t changed_revision(const struct model *m)
{
    for (size_t i = m->count; i > 1; i--) {
        const struct model_entry *e = &m->entries[i - 1];
        if (e->revision > e->compact_revision) {
            return e->revision;
        }
    }
    return 1;
}

static void send_probe(struct cluster *c, size_t node, const struct sim_group *g)
{
    struct placements *p = &c->groups->placements;
    const struct node_actors *a = c->machines[node].actors;
    uint64_t number = p->probe_count, id = REQUEST_ID(0, PROBE_FIRST_ID + number);
    uint64_t deadline_us = runner_node_clock_us(c->runner, node + 1) + PROBE_WAIT_US;
    ARRAY_RESERVE(p->probes, p->probe_capacity, p->probe_count + 1);
    p->probes[p->probe_count++] =
        (struct relay_probe){.revision = draw(c, 2) == 0 ? changed_revision(&g->checks.model) : 0};
    if (p->probes[number].revision != 0) {
        const struct query query = {.kind = QUERY_REVISION, .at_revision = p->probes[number].revision};
        struct read_request *m = MSG_NEW(struct read_request, APPLY_READ, release_read_request);
        m->group = g->number;
        m->request_id = id;
        m->deadline_us = deadline_us;
        m->query = query_create(&query);
        ACTOR_SEND(a->relay, m);
        return;
    }
    uint8_t key[PROBE_KEY_BYTES] = {'x'};
    memcpy(key + 1, &number, sizeof(number));
    const struct command command = {.op = COMMAND_DELETE_RANGE, .key = view_of(key, sizeof(key))};
    struct raft_propose *m = leader_proposal(g->number, &command);
    m->only_if_leader = false;
    m->request_id = id;
    m->deadline_us = deadline_us;
    ACTOR_SEND(a->relay, m);
}

static void call_probe(void *context, uint64_t argument)
{
    struct cluster *c = context;
    const struct sim_group *g = &c->groups->items[draw(c, c->groups->count)];
    if (c->load.finishing) {
        return;
    }
    for (size_t node = 0; node < c->node_count; node++) {
        if (c->machines[node].state == MACHINE_RUNNING) {
            send_probe(c, node, g);
        }
    }
    runner_at(c->runner, runner_now_us(c->runner) + draw(c, 2 * c->groups->placements.probe_every_us), call_probe, c,
              argument);
}

void placements_probe(struct cluster *c, uint64_t every_us)
{
    c->groups->placements.probe_every_us = every_us;
    call_probe(c, 0);
}

static void judge_reply(struct cluster *c, struct relay_probe *probe, const struct client_reply *reply)
{
    struct placements *p = &c->groups->placements;
    p->answered += reply->error == OK;
    p->unknown += reply->error == ERR_TIMEOUT;
    if (probe->revision != 0) {
        if (reply->error == OK && reply->result->error == OK && reply->result->count < probe->revision) {
            cluster_fail(c,
                         "rule 2 of placements.h: a read as of revision %" PRId64 " comes from a replica at %" PRId64,
                         probe->revision, reply->result->count);
        }
    } else if (reply->error != ERR_TIMEOUT) {
        probe->refused = reply->error != OK;
        if (probe->refused == probe->committed) {
            cluster_fail(c, "rule 1 of placements.h: a write is answered with \"%s\", and the log says otherwise",
                         err_text(reply->error));
        }
    }
}

void placements_sent(struct cluster *c, size_t node, const struct msg *m)
{
    if (m->kind != CLIENT_REPLY || c->groups == NULL || m->from != c->machines[node].actors->relay) {
        return;
    }
    const struct client_reply *reply = (const struct client_reply *)m;
    if (reply->request_id >= PROBE_FIRST_ID && reply->request_id - PROBE_FIRST_ID < c->groups->placements.probe_count) {
        judge_reply(c, &c->groups->placements.probes[reply->request_id - PROBE_FIRST_ID], reply);
    }
}

bool placements_committed(struct cluster *c, const struct entry *e)
{
    struct command command;
    uint64_t number = 0;
    if (e->type != ENTRY_COMMAND || command_decode(command_innermost(e->data), &command) != OK ||
        command.op != COMMAND_DELETE_RANGE || command.key.size != PROBE_KEY_BYTES || command.key.data[0] != 'x') {
        return false;
    }
    memcpy(&number, command.key.data + 1, sizeof(number));
    struct relay_probe *probe = &c->groups->placements.probes[number];
    if (probe->committed || probe->refused) {
        cluster_fail(c, "rule 1 of placements.h: entry %" PRIu64 " is a write that was %s before", e->index,
                     probe->committed ? "committed" : "refused");
    }
    probe->committed = true;
    return true;
}

/* ---- moves ------------------------------------------------------------------------------------------- */

/* The map of the leader of group 0. False: there is none. */
static bool read_map(const struct cluster *c, struct partition_map *out)
{
    size_t leader = cluster_leader(c);
    return leader != SIZE_MAX && c->machines[leader].state == MACHINE_RUNNING &&
           partition_map_decode(kv_map(apply_actor_kv(runner_private_of(c->machines[leader].actors->apply))), out) ==
               OK;
}

void placements_propose(struct cluster *c, const struct partition_map *map)
{
    struct buffer encoded = {0};
    size_t leader = cluster_leader(c);
    if (leader == SIZE_MAX) {
        return;
    }
    partition_map_encode(map, &encoded);
    const struct command command = {
        .op = COMMAND_MAP, .version = (int64_t)map->version - 1, .map = view_of(encoded.data, encoded.size)};
    propose_as_leader(c->machines[leader].actors->raft, GROUP_DEFAULT, &command);
    buffer_free(&encoded);
}

void placements_move(struct cluster *c, uint32_t group, uint32_t voters, unsigned nodes)
{
    struct partition_map map;
    if (!read_map(c, &map)) {
        return;
    }
    log_event(LOG_INFO, "a partition is to move", "group=%" PRIu32 " voters=%" PRIu32 " nodes=%x", group, voters,
              nodes);
    struct partition *p = &map.items[partition_map_of_group(&map, group) - map.items];
    p->automatic = c->groups->placements.automatic && voters != 0 && nodes == 0;
    p->node_count = p->automatic ? p->node_count : 0;
    for (size_t i = 0; i < c->node_count; i++) {
        if ((nodes >> i & 1) != 0) {
            (void)snprintf(p->nodes[p->node_count++], sizeof(p->nodes[0]), "n%zu", i + 1);
        }
    }
    p->voters = !p->automatic && p->node_count > 0 && voters > p->node_count ? 0 : voters;
    c->groups->placements.moved_version = ++map.version;
    placements_propose(c, &map);
    partition_map_free(&map);
}

static bool is_doubtful(const struct machine *m)
{
    return m->spoiling_disk || m->flipped || m->state == MACHINE_LOST;
}

/* While members change, operators name no nodes, because those may be gone for good. They also avoid disks that fail. */
static void call_move(void *context, uint64_t argument)
{
    struct cluster *c = context;
    bool unnamed = c->plan.on || (c->groups->placements.automatic && draw(c, 2) == 0);
    unsigned nodes = unnamed ? 0 : (unsigned)draw(c, 1U << c->node_count);
    if (c->load.finishing) {
        return;
    }
    for (size_t i = 0; i < c->node_count; i++) {
        /* A corrupt table must not become the only replica of its partition. */
        bool has_corrupt_table = c->damage.open && c->damage.node == i;
        nodes &= is_doubtful(&c->machines[i]) || has_corrupt_table ? ~(1U << i) : ~0U;
    }
    struct partition_map map;
    if (read_map(c, &map)) {
        uint32_t group = map.items[draw(c, map.count)].group;
        partition_map_free(&map);
        if (group != GROUP_DEFAULT) {
            placements_move(c, group, 3 * (uint32_t)draw(c, 2), nodes);
        }
    }
    runner_at(c->runner, runner_now_us(c->runner) + draw(c, MOVE_US_MAX), call_move, c, argument);
}

void placements_use_automatic(struct cluster *c, bool keyless)
{
    struct partition_map *map = &c->groups->map;
    c->groups->placements.automatic = true;
    for (struct partition *p = map->items; p < map->items + map->count; p++) {
        p->group = p->group == GROUP_DEFAULT && keyless ? map->next_group++ : p->group;
        p->automatic = p->group != GROUP_DEFAULT;
        p->voters = p->automatic ? 3 : 0;
    }
}

void placements_begin(struct cluster *c)
{
    if (!c->versions.on && c->seed % 2 == 0) {
        placements_use_automatic(c, c->whole != NULL);
    }
    c->groups->placements.random = c->seed ^ UINT64_C(0x706c616365);
    if (c->whole == NULL) { /* whose clients use the relays themselves */
        placements_probe(c, 200000);
    }
    call_move(c, 0);
}

/* ---- looking ----------------------------------------------------------------------------------------- */

bool placements_has(const struct cluster *c, uint32_t group, size_t node)
{
    return configuration_find(&c->groups->items[group - 1].checks.settled, c->checks.nodes[node].member_id) >= 0;
}

static bool survives(const struct cluster *c, const struct checks *group, size_t node)
{
    size_t whole = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        const struct checks_node *n = &group->nodes[i];
        if (n->force.index > group->settled_index) {
            return false; /* the voters may be changing */
        }
        whole += i != node && configuration_is_voter(&group->settled, n->member_id) && checks_log_is_whole(n) &&
                 !is_doubtful(&c->machines[i]) && !ending_is_out(c, i);
    }
    return !configuration_is_joint(&group->settled) && 2 * whole > configuration_voter_count(&group->settled);
}

bool placements_may_damage(const struct cluster *c, size_t node)
{
    struct partition_map map;
    if (c->groups == NULL || !read_map(c, &map)) {
        return c->groups == NULL || (c->whole != NULL && c->whole->map.version == 0 && c->groups->map.count == 0);
    }
    /* A move that waits in the log may leave a group with fewer voters. */
    bool may = map.version >= c->groups->placements.moved_version && placements_reached(c);
    for (size_t i = 0; may && i < partition_map_group_count(&map); i++) {
        uint32_t group = partition_map_group_at(&map, i)->group;
        may = group == GROUP_DEFAULT || survives(c, &c->groups->items[group - 1].checks, node);
    }
    partition_map_free(&map);
    return may;
}

static bool is_reached(const struct cluster *c, const struct partition *p)
{
    char reason[PILOT_REASON_MAX];
    bool all_work = true;
    for (size_t node = 0; node < c->node_count; node++) {
        const struct machine *m = &c->machines[node];
        if (ending_is_out(c, node)) {
            all_work = all_work && !members_has(c, node);
        } else if (!placements_has(c, p->group, node) && group_links_find(&m->running, p->group) != SIZE_MAX) {
            return false;
        }
    }
    return placement_is_reached(p, &c->checks.settled, &c->groups->items[p->group - 1].checks.settled, reason) ||
           (!all_work && c->load.finishing);
}

size_t placements_planned(const struct cluster *c)
{
    size_t leader = cluster_leader(c);
    if (leader == SIZE_MAX || c->machines[leader].state != MACHINE_RUNNING) {
        return SIZE_MAX;
    }
    const struct raft_actor *a = runner_private_of(c->machines[leader].actors->raft);
    uint64_t watched_us = a->now_us - a->pilot.led_since_us; /* no member is a target before it has been steady */
    return a->pilot.leads && watched_us > (uint64_t)a->config.raft.election_timeout_ms * 8000 ? a->duties->plan.count
                                                                                              : SIZE_MAX;
}

bool placements_reached(const struct cluster *c)
{
    struct partition_map map;
    if (c->groups == NULL || !read_map(c, &map)) {
        return c->groups == NULL || c->machines[0].config.partitions == NULL;
    }
    bool reached = !c->groups->placements.automatic || !c->load.finishing || placements_planned(c) == 0;
    for (size_t i = 0; i < map.count && reached; i++) {
        reached = map.items[i].group == GROUP_DEFAULT || is_reached(c, &map.items[i]);
    }
    partition_map_free(&map);
    return reached;
}
