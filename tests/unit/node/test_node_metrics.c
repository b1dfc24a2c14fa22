/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_node_metrics.c: the way of a question for metrics: through every actor once and back to who asked, and through
 * the peer actors of nodes that joined at run time as well. (src/node/node_metrics.c, src/node/cluster/duty_peers.c)
 */
#include "harness_runner.h"
#include "node/node.h"
#include "node/cluster/duty_peers.h"

#define SLOTS 4

static struct actor *taken_by(struct actor *const *all, size_t count, uint32_t kind, struct node_metrics **out)
{
    for (size_t i = 0; i < count; i++) {
        struct msg *m = harness_find(all[i], kind);
        if (m != NULL) {
            *out = (struct node_metrics *)m;
            return all[i];
        }
    }
    return NULL;
}

/* n1 of a list of two; n3 was added while it runs. */
static void peers_that_joined_are_asked(void)
{
    struct config *config = mem_zalloc(sizeof(*config));
    struct configuration *configuration = mem_zalloc(sizeof(*configuration));
    struct duty_peers *peers = mem_zalloc(sizeof(*peers));
    struct node_actors actors = {.peer_count = 1, .peer_slot_count = SLOTS, .client_count = 2};
    struct peer_hello own = {.name = "n1", .cluster_id = 9, .member_id = 1};
    actors.raft = harness_receiver();
    actors.log = harness_receiver();
    actors.apply = harness_receiver();
    actors.flush = harness_receiver();
    actors.watch = harness_receiver();
    for (size_t i = 0; i < SLOTS; i++) {
        actors.peers[i] = harness_receiver();
    }
    for (size_t i = 0; i < actors.client_count; i++) {
        actors.clients[i] = harness_receiver();
    }
    config->member_count = 2;
    configuration->count = 3;
    for (size_t i = 0; i < 3; i++) {
        struct member *m = &configuration->members[i];
        m->id = i + 1;
        (void)snprintf(m->name, sizeof(m->name), "n%zu", i + 1);
        (void)snprintf(m->peer, sizeof(m->peer), "h%zu:1", i + 1);
        if (i < 2) {
            memcpy(config->members[i].name, m->name, sizeof(m->name));
            memcpy(config->members[i].peer, m->peer, sizeof(m->peer));
        }
    }
    memcpy(config->node, "n1", 3);
    static struct raft_peers heard;
    raft_peers_init(&heard, &actors);
    static const struct group_links no_groups;
    duty_peers_init(peers, &heard, &no_groups, config, &own, configuration);
    duty_peers_identity(peers, &own, configuration);
    CU_ASSERT_TRUE_FATAL(peers->running[1]);

    struct node_metrics *m = node_metrics_create(&actors, actors.clients[0], CLIENT_METRICS, 5);
    node_metrics_pass_on(&m);
    m = (struct node_metrics *)harness_find(actors.raft, RAFT_METRICS);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    duty_peers_metrics(peers, m); /* as the raft actor does */
    node_metrics_pass_on(&m);
    size_t asked[SLOTS] = {0};
    struct actor *by = NULL;
    while ((by = taken_by(actors.peers, SLOTS, PEER_METRICS, &m)) != NULL) {
        for (size_t i = 0; i < SLOTS; i++) {
            asked[i] += by == actors.peers[i];
        }
        node_metrics_pass_on(&m);
    }
    CU_ASSERT_EQUAL(asked[0], 1);
    CU_ASSERT_EQUAL(asked[1], 1);
    CU_ASSERT_EQUAL(asked[2], 0); /* no node joined there, so its actor does not run */
    struct actor *const others[] = {actors.log, actors.apply, actors.flush, actors.watch, actors.clients[1]};
    const uint32_t kinds[] = {LOG_METRICS, APPLY_METRICS, FLUSH_METRICS, WATCH_METRICS, CLIENT_METRICS};
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        CU_ASSERT_PTR_EQUAL(taken_by(&others[i], 1, kinds[i], &m), others[i]);
        node_metrics_pass_on(&m);
    }
    CU_ASSERT_PTR_EQUAL(taken_by(actors.clients, 1, CLIENT_METRICS, &m), actors.clients[0]);
    CU_ASSERT_EQUAL(m->request_id, 5);
    CU_ASSERT_EQUAL(m->stop_at, m->stop_count);
    MSG_FREE(m);

    actor_destroy(actors.raft);
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        actor_destroy(others[i]);
    }
    actor_destroy(actors.clients[0]);
    for (size_t i = 0; i < SLOTS; i++) {
        actor_destroy(actors.peers[i]);
    }
    mem_free(peers);
    mem_free(configuration);
    mem_free(config);
}

SUITE("node: metrics", TEST(peers_that_joined_are_asked))
