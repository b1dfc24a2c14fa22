/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_pauses.c: see scenarios.h. Five nodes with the default timeouts have four partitions. For each entry that a split,
 * a merge, a move or a transaction writes, and for each role, the node with this role is killed at that entry. No client of
 * another node may wait for more than a second, including its repeated calls. The rules of whole.h judge the answers.
 */
#include "two_phase.h"
#include "placement.h"
#include "scenarios.h"
#include "transfer.h"
#include "whole.h"

#include <stdio.h>
#include <string.h>

#define NODES        5
#define PAUSE_US_MAX 1000000
#define WAIT_MS      60000
#define DEAD_MS      1200
#define THINK_US     400000

/* Bit i is machine i. Each of these groups has nodes that reach it through a relay. */
#define SOURCE_NODES 0x07U
#define TARGET_NODES 0x1cU
#define SOURCE_GROUP 3 /* has the keys 3 to 5, and is the first one that a transaction takes */
#define SPLIT_KEY    4

/* The sequencer also coordinates splits and merges. In a transaction the source is prepared, and the target decides. */
enum role { SEQUENCER, SOURCE_LEADER, TARGET_LEADER, COORDINATOR, FOLLOWER, NEW_VOTER };

/* An entry. op 0: a configuration, and `detail` counts them. MAP: `detail` is the phase. TRANSFER: it is the kind. */
struct step {
    enum command_op op;
    unsigned detail;
};
#define LAST_IMPORT 100

struct scenario_state {
    struct step step;
    enum role role;
    uint32_t source, target;
    unsigned nodes;  /* of the source */
    uint32_t moment; /* LOG_PERSIST or APPLY_ENTRIES: when the entry is appended, or committed */
    bool armed;
    size_t victim;
    uint64_t seen[WHOLE_GROUPS + 1]; /* the last index of each group */
};

/* ---- the kill ---------------------------------------------------------------------------------------- */

static const struct checks *checks_of(const struct cluster *c, uint32_t group)
{
    return group == GROUP_DEFAULT ? &c->checks : &c->groups->items[group - 1].checks;
}

/* The new group of a split has no leader at first. The last node is one of its founders. */
static size_t leader_of(const struct cluster *c, uint32_t group)
{
    size_t node = 0;
    while (node + 1 < NODES && checks_of(c, group)->nodes[node].seen.role != RAFT_LEADER) {
        node++;
    }
    return node;
}

static bool has_role(const struct cluster *c, const struct scenario_state *s, const struct entry *e, size_t node)
{
    switch (s->role) {
    case SEQUENCER:
        return node == leader_of(c, GROUP_DEFAULT);
    case SOURCE_LEADER:
        return node == leader_of(c, s->source);
    case TARGET_LEADER:
        return node == leader_of(c, s->target);
    case COORDINATOR:
        return c->machines[node].boot_id == e->origin;
    case FOLLOWER:
        return node != leader_of(c, s->source) && placements_has(c, s->source, node);
    case NEW_VOTER:
        return node == (s->nodes == SOURCE_NODES ? 0 : NODES - 1);
    }
    return false;
}

static bool is_step(struct scenario_state *s, uint32_t group, const struct entry *e)
{
    struct command command;
    struct transfer_step transfer;
    struct partition_map map;
    if (s->step.op == 0) {
        return e->type == ENTRY_CONFIG && group == s->source && s->step.detail-- == 0;
    }
    if (e->type != ENTRY_COMMAND || command_decode(command_innermost(e->data), &command) != OK ||
        command.op != s->step.op) {
        return false;
    }
    if (command.op == COMMAND_TRANSFER && transfer_step_decode(command.second, &transfer) == OK) {
        return s->step.detail == (transfer.kind == TRANSFER_IMPORT && transfer.last ? LAST_IMPORT : transfer.kind);
    }
    if (command.op == COMMAND_MAP && partition_map_decode(command.map, &map) == OK) {
        bool found = map.transfer.phase == s->step.detail;
        partition_map_free(&map);
        return found;
    }
    return group == (command.op == COMMAND_PREPARE || command.op == COMMAND_FINISH ? s->source : s->target);
}

static void call_kill(void *context, uint64_t node)
{
    stage_crash(context, (size_t)node);
}

static void look_at(struct cluster *c, struct scenario_state *s, uint32_t group, const struct entries *entries)
{
    for (size_t i = 0; entries != NULL && i < entries->count && s->armed; i++) {
        const struct entry *e = &entries->items[i];
        if (e->index <= s->seen[group]) {
            continue;
        }
        s->seen[group] = e->index;
        bool found = is_step(s, group, e);
        for (size_t node = 0; found && s->armed && node < NODES; node++) {
            if (has_role(c, s, e, node)) {
                s->armed = false;
                s->victim = node;
                runner_at(c->runner, runner_now_us(c->runner) + random_below(&c->random, 500), call_kill, c, node);
            }
        }
    }
}

static void on_sent(struct cluster *c, struct actor *to, const struct msg *m)
{
    struct scenario_state *s = c->scenario_state.state;
    if (m->kind == CLIENT_GROUPS) {
        runner_keep_order(to); /* the multi actor has a map before the requests that clients route by it */
    } else if (m->kind == s->moment && m->kind == LOG_PERSIST) {
        look_at(c, s, ((const struct log_persist *)m)->group, ((const struct log_persist *)m)->persist.entries);
    } else if (m->kind == s->moment && m->kind == APPLY_ENTRIES) {
        look_at(c, s, ((const struct apply_entries *)m)->group, ((const struct apply_entries *)m)->entries);
    }
}

static void arm(struct cluster *c, struct scenario_state *s, struct step step, enum role role)
{
    log_event(LOG_NOTICE, "next kill", "op=%d detail=%u role=%d", (int)step.op, step.detail, (int)role);
    s->step = step;
    s->role = role;
    s->armed = true;
    /* The operator's own entry must not be lost, because no client repeats it. */
    bool first = step.op == COMMAND_MAP && (step.detail == TRANSFER_COPYING || s->source == s->target);
    s->moment = first || random_below(&c->random, 2) == 0 ? APPLY_ENTRIES : LOG_PERSIST;
    for (uint32_t group = 0; group <= WHOLE_GROUPS; group++) {
        s->seen[group] = checks_of(c, group)->model.count;
    }
}

static bool has_killed(const struct cluster *c, size_t unused)
{
    const struct scenario_state *s = c->scenario_state.state;
    UNUSED(unused);
    return !s->armed;
}

static bool rests(const struct cluster *c, size_t partitions)
{
    const struct partition_map *map = &c->whole->map;
    return map->count == partitions && map->transfer.phase == TRANSFER_NONE && placements_reached(c);
}

static void expect_short_pauses(struct cluster *c)
{
    if (c->whole->longest_us > PAUSE_US_MAX) {
        cluster_fail(c, "rule 12 of whole.h: a client has waited for %" PRIu64 " ms", c->whole->longest_us / 1000);
    }
}

static void survive(struct cluster *c, const struct scenario_state *s, size_t partitions)
{
    stage_wait(c, has_killed, 0, WAIT_MS, "the step is reached");
    stage_pass(c, DEAD_MS);
    stage_start(c, s->victim, c->failed ? 0 : 1);
    stage_pass(c, DEAD_MS); /* a restarted node does not vote for an election timeout */
    stage_wait(c, rests, partitions, WAIT_MS, "the change is complete");
    expect_short_pauses(c);
}

/* ---- scenarios ----------------------------------------------------------------------------------------- */

static void place(struct partition *p, unsigned nodes)
{
    p->voters = 3;
    for (size_t i = 0; i < NODES; i++) {
        if ((nodes >> i & 1) != 0) {
            (void)snprintf(p->nodes[p->node_count++], sizeof(p->nodes[0]), "n%zu", i + 1);
        }
    }
}

static void prepare(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {
        [WHOLE_PUT] = 4, [WHOLE_TXN] = 3, [WHOLE_DELETE] = 1, [WHOLE_READ] = 3};
    whole_use(c, 4);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->whole->think_us_max = THINK_US;
    place(&c->groups->map.items[1], SOURCE_NODES);
    net_set_faults(c->net, &(struct net_faults){.delay_us_min = 100, .delay_us_max = 1500, .resets = true});
    for (size_t i = 0; i < NODES; i++) {
        struct config *config = &c->machines[i].config;
        config->raft.heartbeat_ms = 100;
        config->raft.read_lag_max_entries = 20000;
        config->kv.flush_interval_ms = 500;
        config->kv.flush_changes_max = 20000;
        config->kv.overlay_bytes_max = 1 << 22;
    }
}

static void begin(struct cluster *c, struct scenario_state *s)
{
    *s = (struct scenario_state){.source = SOURCE_GROUP, .target = SOURCE_GROUP, .nodes = SOURCE_NODES};
    stage_start(c, 0, NODES);
    stage_settle(c, NODES);
    stage_wait(c, rests, 4, WAIT_MS, "all groups run");
    c->scenario_state.state = s;
    c->scenario_state.sent = on_sent;
    c->whole->insists = true;
}

static void end(struct cluster *c)
{
    stage_pass(c, 2000); /* a call without an answer counts when it times out */
    expect_short_pauses(c);
    c->whole->insists = false;
    c->scenario_state.sent = NULL;
    c->scenario_state.state = NULL;
}

/* Splits the source group, or merges the new group back into it. */
static void reshape(struct cluster *c, struct scenario_state *s, bool splits)
{
    char problem[PARTITION_PROBLEM_MAX];
    char key[8];
    struct partition_map map;
    struct partition fresh = {.group = 0};
    struct buffer encoded = {0};
    place(&fresh, TARGET_NODES);
    placement_found(&fresh, &c->checks.settled, NULL);
    partition_map_copy(&c->whole->map, &map);
    struct view at = view_of(key, model_key_text(SPLIT_KEY, key, sizeof(key)));
    enum err error = splits ? partition_map_split(&map, at, false, &fresh, problem)
                            : partition_map_merge(&map, s->target, SOURCE_GROUP, problem);
    stage_expect(c, error == OK, "the map can change");
    s->source = map.transfer.source;
    s->target = map.transfer.target;
    partition_map_encode(&map, &encoded);
    const struct command command = {
        .op = COMMAND_MAP, .version = (int64_t)map.version - 1, .map = view_of(encoded.data, encoded.size)};
    propose_as_leader(c->machines[leader_of(c, GROUP_DEFAULT)].actors->raft, GROUP_DEFAULT, &command);
    buffer_free(&encoded);
    partition_map_free(&map);
}

static void kill_in_transfers(struct cluster *c, enum role role)
{
    static const struct step steps[] = {
        {COMMAND_MAP, TRANSFER_COPYING},     {COMMAND_TRANSFER, TRANSFER_EXPECT}, {COMMAND_TRANSFER, TRANSFER_OFFER},
        {COMMAND_TRANSFER, TRANSFER_IMPORT}, {COMMAND_MAP, TRANSFER_SWITCHING},   {COMMAND_TRANSFER, TRANSFER_GIVE},
        {COMMAND_TRANSFER, LAST_IMPORT},     {COMMAND_TRANSFER, TRANSFER_ADOPT},  {COMMAND_MAP, TRANSFER_CLEANING},
        {COMMAND_TRANSFER, TRANSFER_END},    {COMMAND_MAP, TRANSFER_NONE},        {COMMAND_TRANSFER, TRANSFER_DROP},
    };
    struct scenario_state s;
    begin(c, &s);
    for (size_t i = 0; i < 2 * ARRAY_COUNT(steps) - 1 && !c->failed; i++) { /* a merge has no DROP */
        reshape(c, &s, i % 2 == 0);
        arm(c, &s, steps[i / 2], role);
        survive(c, &s, i % 2 == 0 ? 5 : 4);
    }
    end(c);
}

static void kill_sequencers(struct cluster *c)
{
    kill_in_transfers(c, SEQUENCER);
}

static void kill_sources(struct cluster *c)
{
    kill_in_transfers(c, SOURCE_LEADER);
}

static void kill_targets(struct cluster *c)
{
    kill_in_transfers(c, TARGET_LEADER);
}

/* The map changes, new replicas join, the voters change in two entries, and the old replicas leave. */
static void kill_in_moves(struct cluster *c)
{
    static const struct step steps[] = {{COMMAND_MAP, TRANSFER_NONE}, {0, 0}, {0, 1}, {0, 2}, {0, 3}};
    static const enum role roles[] = {SEQUENCER, SOURCE_LEADER, NEW_VOTER};
    struct scenario_state s;
    begin(c, &s);
    for (size_t i = 0; i < ARRAY_COUNT(steps) * ARRAY_COUNT(roles) && !c->failed; i++) {
        s.nodes = s.nodes == SOURCE_NODES ? TARGET_NODES : SOURCE_NODES;
        placements_move(c, SOURCE_GROUP, 3, s.nodes);
        arm(c, &s, steps[i / ARRAY_COUNT(roles)], roles[i % ARRAY_COUNT(roles)]);
        survive(c, &s, 4);
    }
    end(c);
}

static void kill_in_transactions(struct cluster *c)
{
    static const enum command_op ops[] = {COMMAND_PREPARE, COMMAND_DECIDE, COMMAND_FINISH, COMMAND_DONE};
    static const enum role roles[] = {SEQUENCER, SOURCE_LEADER, TARGET_LEADER, COORDINATOR, FOLLOWER};
    struct scenario_state s;
    begin(c, &s);
    s.target = SOURCE_GROUP - 1;
    for (size_t i = 0; i < ARRAY_COUNT(ops) * ARRAY_COUNT(roles) && !c->failed; i++) {
        arm(c, &s, (struct step){.op = ops[i / ARRAY_COUNT(roles)]}, roles[i % ARRAY_COUNT(roles)]);
        survive(c, &s, 4);
    }
    end(c);
}

/* No node dies, but the next transaction always waits for the groups. Other writes get their turn, and so does a split. */
static void transactions_never_end(struct cluster *c)
{
    struct scenario_state s;
    begin(c, &s);
    c->whole->think_us_max = 100;
    c->whole->weights[WHOLE_TXN] = 20;
    stage_pass(c, 3000);
    reshape(c, &s, true);
    stage_wait(c, rests, 5, WAIT_MS, "the split is complete");
    c->whole->think_us_max = THINK_US;
    end(c);
}

#define SETTING NODES, NODES, NODES, POLICY_HEAL_NEVER, 1000, 1 << 20, false, prepare

const struct scenario scenarios_pauses[] = {
    {"pauses_when_sequencers_die", SETTING, kill_sequencers},
    {"pauses_when_sources_die", SETTING, kill_sources},
    {"pauses_when_targets_die", SETTING, kill_targets},
    {"pauses_in_moves", SETTING, kill_in_moves},
    {"pauses_in_transactions", SETTING, kill_in_transactions},
    {"pauses_behind_transactions", SETTING, transactions_never_end},
};
const size_t scenarios_pauses_count = ARRAY_COUNT(scenarios_pauses);
