/* SPDX-License-Identifier: Apache-2.0 */
/* The answer of GetPartitions has the whole map, and a client reads the same map from it. */
#include "suite.h"
#include "map_equal.h"

#include "api/rpc/rpc_partitions.h"

static const struct response_header header = {.cluster_id = 10, .member_id = 20, .raft_term = 30};

static struct partition_map sample(void)
{
    static const char bound[] = {'m', '\0', '\xff'};
    struct partition_map m = {.version = 3, .next_group = 5};
    struct partition p = {.name = "a", .group = 0};
    p.to = bytes_copy(view_of(bound, sizeof(bound)));
    partition_map_add(&m, &p);
    p = (struct partition){.name = "b", .from = p.to, .group = 4, .voters = 1, .node_count = 2};
    (void)strcpy(p.nodes[0], "n1");
    (void)strcpy(p.nodes[1], "n2");
    partition_map_add(&m, &p);
    bytes_free(&p.from);
    return m;
}

static void the_map_arrives(void)
{
    struct partition_map m = sample(), got = {.count = 0};
    const struct partition_facts facts[] = {
        {.here = true, .leader_id = 7, .leader = "n2", .term = 8, .applied_index = 9, .last_log_index = 11},
        {.here = false, .leader_id = 7, .leader = "n2"}};
    size_t size = 0;
    uint8_t *out = rpc_get_partitions_encode(&header, &m, facts, 0, &size);
    Holdfast__V1__GetPartitionsResponse *response = holdfast__v1__get_partitions_response__unpack(NULL, size, out);
    CU_ASSERT_PTR_NOT_NULL_FATAL(response);
    CU_ASSERT_EQUAL(response->header->raft_term, 30);
    CU_ASSERT_EQUAL(rpc_partitions_map(response, &got), OK);
    CU_ASSERT_TRUE(partition_map_equal(&m, &got));
    CU_ASSERT_STRING_EQUAL(response->partitions[0]->leader, "n2");
    CU_ASSERT_EQUAL(response->partitions[0]->applied_index, 9);
    CU_ASSERT_EQUAL(response->partitions[0]->last_log_index, 11);
    CU_ASSERT_FALSE(response->partitions[1]->here);
    CU_ASSERT_STRING_EQUAL(response->partitions[1]->leader, "n2"); /* from the replica of another node */
    holdfast__v1__get_partitions_response__free_unpacked(response, NULL);
    partition_map_free(&got);
    partition_map_free(&m);
    mem_free(out);
}

/* A server of another version may send more than this one can hold. */
static void answers_without_limits_are_refused(void)
{
    char name[] = "0123456789012345678901234567890123456789012345678901234567890123"; /* 64 bytes */
    char *nodes[PARTITION_NODES_MAX + 1];
    Holdfast__V1__Partition p;
    Holdfast__V1__Partition *list[PARTITIONS_MAX + 1];
    Holdfast__V1__GetPartitionsResponse response = HOLDFAST__V1__GET_PARTITIONS_RESPONSE__INIT;
    struct partition_map got = {.count = 0};
    holdfast__v1__partition__init(&p);
    for (size_t i = 0; i < ARRAY_COUNT(list); i++) {
        list[i] = &p;
    }
    for (size_t i = 0; i < ARRAY_COUNT(nodes); i++) {
        nodes[i] = name + 1;
    }
    response.partitions = list;
    response.n_partitions = PARTITIONS_MAX + 1;
    CU_ASSERT_EQUAL(rpc_partitions_map(&response, &got), ERR_MALFORMED);
    response.n_partitions = response.version = 1;
    p.nodes = nodes;
    p.n_nodes = PARTITION_NODES_MAX + 1;
    CU_ASSERT_EQUAL(rpc_partitions_map(&response, &got), ERR_MALFORMED);
    p.n_nodes = 1;
    p.name = name;
    CU_ASSERT_EQUAL(rpc_partitions_map(&response, &got), ERR_MALFORMED);
    p.name = name + 1;
    nodes[0] = name;
    CU_ASSERT_EQUAL(rpc_partitions_map(&response, &got), ERR_MALFORMED);
    CU_ASSERT_EQUAL(got.count, 0);
    nodes[0] = name + 1;
    CU_ASSERT_EQUAL(rpc_partitions_map(&response, &got), OK);
    partition_map_free(&got);
}

static void requests_are_decoded(void)
{
    CU_ASSERT_EQUAL(rpc_get_partitions_decode(view_of(NULL, 0)), OK);
    CU_ASSERT_EQUAL(rpc_get_partitions_decode(view_of("\x0a\x7f", 2)), ERR_MALFORMED);
}

SUITE("rpc partitions", TEST(the_map_arrives), TEST(answers_without_limits_are_refused), TEST(requests_are_decoded))
