/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sequencer.c: how many questions the sequencer answers in a second when nothing else needs the processors.
 *
 * usage: sequencer CONFIG      (of a new cluster with one member and some partitions; partitions.py writes it)
 *
 * Group 0 runs with its real actors, threads and files. One more thread stands for the leaders of all other groups. Each of
 * them asks for one revision, and asks again when it has the answer. No network takes part.
 */
#include "node/node.h"

#include <stdio.h>

#define WARM_UP_US UINT64_C(300000)
#define COUNTED_US UINT64_C(1000000)

struct leaders {
    struct actor *sequencer;
    uint64_t member_id;
    uint32_t groups; /* with group 0 */
    uint64_t count_from_us;
    uint64_t answers;
    uint64_t revision;
};

static void ask(const struct leaders *a, uint32_t group, uint64_t number)
{
    struct raft_received *m = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
    m->message = (struct raft_message){.type = RAFT_SEQUENCE,
                                       .from = a->member_id,
                                       .to = a->member_id,
                                       .read_id = number,
                                       .group = group,
                                       .group_term = 1,
                                       .writes = 1};
    ACTOR_SEND(a->sequencer, m);
}

static void begin(struct leaders *a, const struct partition_map *map, uint64_t now_us)
{
    for (uint32_t group = 1; group < map->next_group; group++) {
        struct group_told *m = MSG_NEW(struct group_told, RAFT_GROUP, NULL);
        m->actors = (struct group_actors){.group = group, .raft = actor_self()};
        ACTOR_SEND(a->sequencer, m);
    }
    a->groups = map->next_group;
    actor_set_deadline(actor_self(), now_us + WARM_UP_US);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct leaders *a = self;
    if (m->kind == GROUPS_MAP) {
        begin(a, &((const struct groups_map *)m)->map, now_us);
    } else if (m->kind == RAFT_RECEIVED) {
        const struct raft_message *answer = &((const struct raft_received *)m)->message;
        ASSERT(answer->revision > a->revision);
        a->revision = answer->revision;
        a->answers += now_us >= a->count_from_us;
        ask(a, (uint32_t)answer->group, answer->read_id + 1);
    }
    msg_free_base(&m);
}

static void stop(void *self, uint64_t now_us)
{
    const struct leaders *a = self;
    printf("%.0f\n", (double)a->answers * 1e6 / (double)(now_us - a->count_from_us));
    actor_stopped(actor_self());
}

/* The load begins at the first deadline, and ends at the second one. */
static void expired(void *self, uint64_t now_us)
{
    struct leaders *a = self;
    if (a->count_from_us != 0) {
        stop(a, now_us);
        return;
    }
    for (uint32_t group = 1; group < a->groups; group++) {
        ask(a, group, 1);
    }
    a->count_from_us = now_us + WARM_UP_US;
    actor_set_deadline(actor_self(), a->count_from_us + COUNTED_US);
}

int main(int argc, char **argv)
{
    static const struct actor_ops ops = {.handle = handle, .expired = expired, .stop = stop};
    static struct config config;
    static struct node_stores stores;
    static struct node_actors actors;
    static struct leaders leaders;
    struct problem problem = {"expected the configuration file of a new cluster with one member and partitions"};
    if (argc != 2 || config_load(argv[1], &config, &problem) != OK || config.partitions == NULL ||
        node_stores_open(&config, random_id(), false, &stores, &problem) != EXIT_CODE_OK) {
        fprintf(stderr, "sequencer: %s\n", problem.text);
        return 1;
    }
    leaders.member_id = stores.identity.member_id;
    node_create_core(&config, &stores, random_id(), random_id(), &actors);
    leaders.sequencer = actors.raft;
    actors.groups = actors.clients[actors.client_count++] = actor_create(&ops, &leaders, "leaders");
    struct actor *const all[] = {actors.groups, actors.timer, actors.flush, actors.snapshot,
                                 actors.watch,  actors.apply, actors.log,   actors.raft};
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) {
        actor_start(all[i]);
    }
    actor_join(actors.groups);
    return 0;
}
