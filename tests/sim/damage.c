/* SPDX-License-Identifier: Apache-2.0 */
/* damage.c: see damage.h. */
#include "damage.h"

#include "ending.h"
#include "whole.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LOOK_US_MAX 2000000

static uint64_t bit_of(uint32_t group)
{
    return UINT64_C(1) << group;
}

static struct checks *checks_of(struct cluster *c, uint32_t group)
{
    return group == GROUP_DEFAULT ? &c->checks : &c->groups->items[group - 1].checks;
}

/* This has its own random state, like the damage itself. */
void damage_config(const struct cluster *c, struct config *shared)
{
    uint64_t random = c->seed ^ UINT64_C(0x7363616e73);
    shared->store.scan_interval_s = 2 + random_below(&random, 12);
    shared->store.scan_bytes_per_second = random_below(&random, 2) == 0 ? 1 << 18 : 1 << 22;
    shared->store.repairs_per_day = 1000;
}

bool damage_is_in(const struct cluster *c, size_t node, uint32_t group)
{
    return (c->damage.unsafe[node] & bit_of(group)) != 0;
}

bool damage_is_over(const struct cluster *c, size_t unused)
{
    const struct damage *d = &c->damage;
    UNUSED(unused);
    return !d->open || ending_is_out(c, d->node);
}

/* ---- damaging ---------------------------------------------------------------------------------------- */

void damage_open(struct cluster *c, size_t node, uint32_t group)
{
    struct damage *d = &c->damage;
    const struct checks_node *n = &checks_of(c, group)->nodes[node];
    d->open = true;
    d->node = node;
    d->group = group;
    d->scans = 0;
    d->drifts = d->found = false;
    d->ever[node] |= bit_of(group);
    d->unsafe[node] |= bit_of(group);
    d->marked[node] |= bit_of(group);
    d->figures.made++;
    d->figures.at_leaders += n->running && n->seen.role == RAFT_LEADER;
    d->figures.in_transfers += c->whole != NULL && c->whole->map.transfer.phase != TRANSFER_NONE;
}

bool damage_table(struct cluster *c, size_t node, uint32_t group, enum harm harm, const char *tree)
{
    struct damage *d = &c->damage;
    struct disk_damage damage = {.harm = harm};
    char path[DISK_NAME_MAX + 1];
    (void)snprintf(damage.tree, sizeof(damage.tree), "%s", tree);
    (void)snprintf(path, sizeof(path), "/n%zu/group-%" PRIu32 "/kv-%" PRIu64 ".db", node + 1, group,
                   d->generations[node][group]);
    if (!disk_damage(c->disk, node + 1, path, &d->random, &damage)) {
        return false;
    }
    damage_open(c, node, group);
    if (damage.in_wal) { /* at the next start the table may end before the log begins */
        d->figures.in_wal++;
        checks_excuse(checks_of(c, group), node);
    }
    log_event(LOG_INFO, "table is damaged by the simulator", "path=%s harm=%d tree=%s page=%" PRIu32 " in_wal=%d", path,
              (int)harm, damage.tree, damage.page, damage.in_wal);
    return true;
}

void damage_next_put(struct cluster *c, size_t node, uint32_t group)
{
    damage_open(c, node, group);
    c->damage.drifts = c->damage.drift_waits = c->damage.ever_drifted = true;
}

static void change_put(struct cluster *c, const struct entries *entries)
{
    for (size_t i = 0; i < entries->count && c->damage.drift_waits; i++) {
        struct command command;
        bool decoded =
            entries->items[i].type == ENTRY_COMMAND && command_decode(entries->items[i].data, &command) == OK;
        if (decoded && command.op == COMMAND_AT) {
            decoded = command_decode(command.inner, &command) == OK;
        }
        if (decoded && command.op == COMMAND_PUT && command.value.size > 0 && command.lease == 0) {
            *(uint8_t *)(uintptr_t)command.value.data ^= 1;
            c->damage.drift_waits = false;
            log_event(LOG_INFO, "entry is applied wrongly", "index=%" PRIu64, entries->items[i].index);
        }
    }
}

/* The check of a copy also refuses flaws that change no row, and that a slow scan has passed. */
static bool other_voter_is_flawless(const struct cluster *c, const struct checks *k, size_t node, uint32_t group)
{
    for (size_t i = 0; i < c->node_count; i++) {
        if (i != node && configuration_is_voter(&k->settled, k->nodes[i].member_id) &&
            (c->damage.marked[i] & bit_of(group)) == 0) {
            return true;
        }
    }
    return false;
}

/* Two other voters must have the table, and the members must not be about to change. */
static bool strike(struct cluster *c, size_t node, uint32_t group)
{
    struct damage *d = &c->damage;
    const struct checks *k = checks_of(c, group);
    if (!d->draws || !damage_is_over(c, 0) || ending_is_out(c, node) || configuration_voter_count(&k->settled) < 3 ||
        configuration_find(&k->settled, k->nodes[node].member_id) < 0 || !other_voter_is_flawless(c, k, node, group) ||
        !cluster_may_damage(c, node)) {
        return false;
    }
    return damage_table(c, node, group, (enum harm)random_below(&d->random, HARM_HIDE), "");
}

static void strike_any(struct cluster *c)
{
    size_t node = (size_t)random_below(&c->damage.random, c->node_count);
    const struct group_links *running = &c->machines[node].running;
    (void)strike(c, node,
                 running->count > 0 ? running->items[random_below(&c->damage.random, running->count)].group : 0);
}

static void call_strike(void *context, uint64_t unused)
{
    struct cluster *c = context;
    if (c->damage.draws) {
        strike_any(c);
        runner_at(c->runner, runner_now_us(c->runner) + random_below(&c->damage.random, LOOK_US_MAX), call_strike, c,
                  unused);
    }
}

void damage_begin(struct cluster *c)
{
    c->damage.draws = true;
    call_strike(c, 0);
}

/* ---- looking ----------------------------------------------------------------------------------------- */

static void close_damage(struct cluster *c, size_t node, uint32_t group)
{
    struct damage *d = &c->damage;
    d->open = d->open && (d->node != node || d->group != group);
    d->unsafe[node] &= ~bit_of(group);
}

static void forget_table(struct cluster *c, size_t node, uint32_t group)
{
    close_damage(c, node, group);
    c->damage.marked[node] &= ~bit_of(group);
}

static void check_alarm(struct cluster *c, size_t node, uint32_t group, const char *what)
{
    struct damage *d = &c->damage;
    if ((d->ever[node] & bit_of(group)) == 0) {
        cluster_fail(c, "rule 1 of damage.h: n%zu calls a sound table damaged: %s", node + 1, what);
    }
    d->unsafe[node] |= bit_of(group);
    d->found = d->found || (d->node == node && d->group == group);
}

void damage_disk_copied(struct cluster *c, size_t node)
{
    struct damage *d = &c->damage;
    d->copied_partly[node] = 0;
    for (uint32_t group = 0; group < ARRAY_COUNT(d->generations[node]); group++) {
        char next[DISK_NAME_MAX + 1];
        (void)snprintf(next, sizeof(next), "/group-%" PRIu32 "/kv-%" PRIu64 ".db", group,
                       d->generations[node][group] + 1);
        d->copied_partly[node] |= disk_file_bytes(c->disk, node + 1, next) > 0 ? bit_of(group) : 0;
    }
}

void damage_tables_put_back(struct cluster *c, size_t node)
{
    c->damage.ever[node] |= c->damage.copied_partly[node];
}

void damage_opened(struct cluster *c, size_t node, uint32_t group, const struct kv_meta *meta)
{
    c->damage.generations[node][group] = meta->generation;
    if (meta->damaged) {
        check_alarm(c, node, group, "at its start");
    } else if (meta->applied_index == 0 || (c->damage.found && c->damage.node == node && c->damage.group == group)) {
        forget_table(c, node, group); /* the table was lost, or replaced just before a crash */
    }
}

void damage_found(struct cluster *c, size_t node, const char *detail)
{
    check_alarm(c, node, (uint32_t)strtoul(detail + strlen("group "), NULL, 10), detail);
}

static uint32_t group_of_raft(const struct machine *m, const struct actor *raft)
{
    for (size_t i = 1; i < m->running.count; i++) {
        if (m->running.items[i].raft == raft) {
            return m->running.items[i].group;
        }
    }
    return raft == m->actors->raft ? GROUP_DEFAULT : UINT32_MAX;
}

static void take_scan(struct cluster *c, size_t node, uint32_t group)
{
    struct damage *d = &c->damage;
    d->figures.scans++;
    /* The first scan may have passed the place before it was damaged. */
    if (d->open && !d->drifts && d->node == node && d->group == group && ++d->scans == 2) {
        close_damage(c, node, group);
    }
}

static void take_installed(struct cluster *c, size_t node, uint32_t group, uint64_t generation)
{
    struct damage *d = &c->damage;
    d->generations[node][group] = generation;
    d->figures.repaired += d->open && d->found && d->node == node && d->group == group;
    forget_table(c, node, group);
}

static void check_disputes(struct cluster *c, const struct alarms *alarms)
{
    for (size_t i = 0; i < alarms->count; i++) {
        if (alarms->items[i].condition == CONDITION_DISPUTED && !c->damage.ever_drifted) {
            cluster_fail(c, "rule 1 of damage.h: sound members of group %" PRIu32 " differ", alarms->items[i].group);
        }
    }
}

void damage_sent(struct cluster *c, struct actor *to, const struct msg *m)
{
    struct damage *d = &c->damage;
    size_t node = runner_node_of(to) - 1;
    const struct machine *machine = &c->machines[node];
    bool to_raft = m->kind == RAFT_SCANNED || m->kind == RAFT_INSTALLED;
    uint32_t group = to_raft && machine->actors != NULL ? group_of_raft(machine, to) : UINT32_MAX;
    if (m->kind == RAFT_SCANNED && group != UINT32_MAX) {
        const struct raft_scanned *scanned = (const struct raft_scanned *)m;
        if (scanned->permille == 1000 && scanned->error == OK) {
            take_scan(c, node, group);
        }
    } else if (m->kind == RAFT_INSTALLED && group != UINT32_MAX) {
        take_installed(c, node, group, ((const struct raft_index *)m)->index);
    } else if (m->kind == LOG_DROP_GROUP) {
        forget_table(c, node, ((const struct group_find *)m)->group);
    } else if (m->kind == SNAPSHOT_BEGIN && ((const struct snapshot_request *)m)->snapshot) {
        d->figures.in_snapshots += strike(c, node, ((const struct snapshot_request *)m)->group);
    } else if (m->kind == GROUPS_MAP && ((const struct groups_map *)m)->map.transfer.phase != TRANSFER_NONE) {
        strike_any(c);
    } else if (m->kind == APPLY_ENTRIES && node == d->node && ((const struct apply_entries *)m)->group == d->group) {
        change_put(c, ((const struct apply_entries *)m)->entries);
    } else if (m->kind == CLIENT_STATE) {
        check_disputes(c, &((const struct client_state *)m)->alarms);
    }
}
