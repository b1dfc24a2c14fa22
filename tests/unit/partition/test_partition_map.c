/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The map of partitions finds the partition of each key and range, refuses gaps and overlaps with a sentence that names
 * them, and survives encoding. partition.h.
 */
#include "suite.h"
#include "map_equal.h"

#include "partition.h"

#define TEXT(literal) view_of((literal), sizeof(literal) - 1)

/* A map whose partitions end at these bounds; the last one goes to the end of the keys. Names: p0, p1 ... */
static struct partition_map map_of(const struct view *ends, size_t count)
{
    struct partition_map m = {.version = 7, .next_group = (uint32_t)count + 1};
    struct view from = view_of(NULL, 0);
    for (size_t i = 0; i <= count; i++) {
        struct partition p = {.group = (uint32_t)i};
        (void)snprintf(p.name, sizeof(p.name), "p%zu", i);
        p.from = bytes_copy(from);
        from = i < count ? ends[i] : view_of(NULL, 0);
        p.to = bytes_copy(from);
        partition_map_add(&m, &p);
        bytes_free(&p.from);
        bytes_free(&p.to);
    }
    return m;
}

static struct partition_map sample(void)
{
    const struct view ends[] = {TEXT("m/"), TEXT("m0"), TEXT("x\0\xff")};
    return map_of(ends, ARRAY_COUNT(ends));
}

static void finds_the_partition_of_a_key(void)
{
    static const struct {
        const char *key;
        size_t size, at;
    } cases[] = {
        {"", 0, 0},          {"\0", 1, 0},           {"m", 1, 0},           {"m.", 2, 0},
        {"m/", 2, 1},        {"m/\0", 3, 1},         {"m/zz", 4, 1},        {"m0", 2, 2},
        {"x", 1, 2},         {"x\0", 2, 2},          {"x\0\xfe\xff", 4, 2}, {"x\0\xff", 3, 3},
        {"x\0\xff\0", 4, 3}, {"\xff\xff\xff", 3, 3},
    };
    struct partition_map m = sample();
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct view key = view_of(cases[i].key, cases[i].size);
        CU_ASSERT_EQUAL(partition_map_find(&m, key), cases[i].at);
        for (size_t k = 0; k < m.count; k++) {
            CU_ASSERT_EQUAL(partition_has(&m.items[k], key), k == cases[i].at);
        }
    }
    partition_map_free(&m);
}

static void one_partition_has_all_keys(void)
{
    struct partition_map m = map_of(NULL, 0);
    size_t first = 9, last = 9;
    CU_ASSERT_EQUAL(partition_map_find(&m, TEXT("")), 0);
    CU_ASSERT_EQUAL(partition_map_find(&m, TEXT("\xff")), 0);
    partition_map_span(&m, TEXT("a"), TEXT("\0"), &first, &last);
    CU_ASSERT_EQUAL(first, 0);
    CU_ASSERT_EQUAL(last, 0);
    partition_map_free(&m);
}

/* range_end as in etcd: empty, one 0x00 byte, and the first key that is not in the range. */
static void ranges_span_partitions(void)
{
    static const struct {
        struct view key, range_end;
        size_t first, last;
    } cases[] = {
        {{(const uint8_t *)"m/", 2}, {NULL, 0}, 1, 1},
        {{(const uint8_t *)"a", 1}, {(const uint8_t *)"\0", 1}, 0, 3},
        {{(const uint8_t *)"\0", 1}, {(const uint8_t *)"\0", 1}, 0, 3},
        {{(const uint8_t *)"m5", 2}, {(const uint8_t *)"\0", 1}, 2, 3},
        {{(const uint8_t *)"m/", 2}, {(const uint8_t *)"m0", 2}, 1, 1},   /* the prefix m/ is one partition */
        {{(const uint8_t *)"m/", 2}, {(const uint8_t *)"m0\0", 3}, 1, 2}, /* and the key m0 */
        {{(const uint8_t *)"a", 1}, {(const uint8_t *)"m/", 2}, 0, 0},
        {{(const uint8_t *)"a", 1}, {(const uint8_t *)"m/\0", 3}, 0, 1},
        {{(const uint8_t *)"a", 1}, {(const uint8_t *)"\xff", 1}, 0, 3},
        {{(const uint8_t *)"x", 1}, {(const uint8_t *)"b", 1}, 2, 2},   /* ends before it begins */
        {{(const uint8_t *)"m/", 2}, {(const uint8_t *)"m/", 2}, 1, 1}, /* empty */
    };
    struct partition_map m = sample();
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        size_t first = 9, last = 9;
        partition_map_span(&m, cases[i].key, cases[i].range_end, &first, &last);
        CU_ASSERT_EQUAL(first, cases[i].first);
        CU_ASSERT_EQUAL(last, cases[i].last);
    }
    partition_map_free(&m);
}

static void set_bytes(struct bytes *b, const char *text)
{
    bytes_free(b);
    *b = bytes_copy(view_of_text(text));
}

/* Each mistake is made in a fresh map, and its sentence is compared. */
static void mistakes_are_named(void)
{
    static const struct {
        size_t from_of, to_of; /* partitions whose bounds change; 9: none */
        const char *from, *to;
        size_t at;
        const char *problem;
    } cases[] = {
        {1, 9, "m5", "", 1,
         "partition \"p1\" begins at \"m5\" and ends at \"m0\"; expected an end after the beginning"},
        {1, 9, "m/a", "", 1,
         "no partition has the keys from \"m/\" to \"m/a\", between \"p0\" and \"p1\"; expected no gap"},
        {1, 9, "k", "", 1,
         "partitions \"p0\" and \"p1\" both have the keys from \"k\" to \"m/\"; expected each key in one"},
        {1, 9, "", "", 1,
         "partitions \"p0\" and \"p1\" both have the keys from the beginning to \"m/\"; expected each key in one"},
        {9, 2, "", "", 3, "partitions \"p2\" and \"p3\" both have the keys from 0x7800ff on; expected each key in one"},
        {9, 0, "", "z", 1,
         "partitions \"p0\" and \"p1\" both have the keys from \"m/\" to \"m0\"; expected each key in one"},
        {0, 9, "b", "", 0, "no partition has the keys before \"b\"; expected \"p0\" to begin with the first key"},
        {9, 3, "", "z", 3, "no partition has the keys from \"z\" on; expected \"p3\" to end with the last key"},
    };
    char problem[PARTITION_PROBLEM_MAX] = "";
    size_t at = 9;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct partition_map m = sample();
        CU_ASSERT_EQUAL(partition_map_check(&m, &at, problem), OK);
        if (cases[i].from_of < m.count) {
            set_bytes(&m.items[cases[i].from_of].from, cases[i].from);
        }
        if (cases[i].to_of < m.count) {
            set_bytes(&m.items[cases[i].to_of].to, cases[i].to);
        }
        CU_ASSERT_EQUAL(partition_map_check(&m, &at, problem), ERR_INVALID);
        CU_ASSERT_EQUAL(at, cases[i].at);
        CU_ASSERT_STRING_EQUAL(problem, cases[i].problem);
        partition_map_free(&m);
    }
}

static void expect_problem(struct partition_map *m, const char *expected)
{
    char problem[PARTITION_PROBLEM_MAX] = "";
    size_t at;
    CU_ASSERT_EQUAL(partition_map_check(m, &at, problem), ERR_INVALID);
    CU_ASSERT_STRING_EQUAL(problem, expected);
    partition_map_free(m);
    *m = sample();
}

static void names_groups_and_voters_are_checked(void)
{
    struct partition_map m = {.count = 0}, empty = {.count = 0};
    expect_problem(&m, "the map has 0 partitions; expected 1 to 512");
    (void)strcpy(m.items[2].name, "p 1");
    expect_problem(&m, "partition name \"p 1\" is malformed; expected letters, digits, '.', '_' and '-' only");
    (void)strcpy(m.items[2].name, "p1");
    expect_problem(&m, "partition name \"p1\" is there twice; expected each name once");
    m.items[2].group = 1;
    expect_problem(&m, "partitions \"p1\" and \"p2\" have group 1; expected each group once");
    m.items[3].group = 4;
    expect_problem(&m, "partition \"p3\" has group 4; expected one below 4");
    m.items[0].voters = 4;
    expect_problem(&m, "partition \"p0\" has 4 voters; expected 1, 3, 5 or 7");
    m.items[0].voters = 3;
    m.items[0].node_count = 2;
    (void)strcpy(m.items[0].nodes[0], "n1");
    (void)strcpy(m.items[0].nodes[1], "n2");
    expect_problem(&m, "partition \"p0\" has 3 voters on 2 nodes; expected at least as many nodes");
    m.items[0].node_count = 2;
    (void)strcpy(m.items[0].nodes[0], "n1");
    (void)strcpy(m.items[0].nodes[1], "n1");
    expect_problem(&m, "partition \"p0\" has node \"n1\" twice; expected each node once");
    bytes_free(&m.items[3].from);
    m.items[3].from = (struct bytes){.data = mem_zalloc(PARTITION_BOUND_MAX + 1), .size = PARTITION_BOUND_MAX + 1};
    expect_problem(&m, "partition \"p3\" has a bound of 1025 bytes; expected 1024 at most");
    partition_map_free(&m);
    CU_ASSERT_TRUE(partition_map_equal(&m, &empty));
}

static void long_bounds_are_cut(void)
{
    char out[PARTITION_BOUND_TEXT_MAX];
    CU_ASSERT_STRING_EQUAL(partition_bound_text(TEXT("abcdefghijklmnopqrstuvwxyz"), out),
                           "\"abcdefghijklmnopqrstuvwx\"...");
    CU_ASSERT_STRING_EQUAL(partition_bound_text(TEXT("\nbcdefghijklmnopqrstuvwxyz"), out),
                           "0x0a62636465666768696a6b6c6d6e6f707172737475767778...");
    CU_ASSERT_STRING_EQUAL(partition_bound_text(TEXT("a\"b"), out), "0x612262");
}

static void copies_and_encodings_are_equal(void)
{
    struct partition_map m = sample(), copy, decoded = {.count = 0};
    struct buffer encoded = {0};
    m.items[1].voters = 3;
    m.items[1].node_count = 3;
    (void)strcpy(m.items[1].nodes[0], "n1");
    (void)strcpy(m.items[1].nodes[1], "n2");
    (void)strcpy(m.items[1].nodes[2], "n4");
    m.items[2].founder_count = 2;
    m.items[2].founders[0] = UINT64_MAX;
    m.items[2].founders[1] = 5;
    m.items[2].first_level = 5;
    partition_map_copy(&m, &copy);
    CU_ASSERT_TRUE(partition_map_equal(&m, &copy));
    partition_map_encode(&m, &encoded);
    CU_ASSERT_EQUAL(partition_map_decode(view_of(encoded.data, encoded.size), &decoded), OK);
    CU_ASSERT_TRUE(partition_map_equal(&m, &decoded));
    CU_ASSERT(encoded.data[0] == 3 && decoded.items[2].first_level == 5 && decoded.items[1].first_level == 0);
    CU_ASSERT_PTR_EQUAL(partition_map_of_group(&decoded, 2), &decoded.items[2]);
    CU_ASSERT_PTR_NULL(partition_map_of_group(&decoded, 4));
    copy.items[2].founders[1]++;
    CU_ASSERT_FALSE(partition_map_equal(&m, &copy));
    partition_map_free(&m);
    partition_map_free(&copy);
    partition_map_free(&decoded);
    buffer_free(&encoded);
}

/* A cut encoding, one with more bytes, and one with any single byte changed: an error, or a map that passes its check. */
static void damaged_encodings_are_refused(void)
{
    struct partition_map m = sample(), decoded = {.count = 0};
    struct buffer encoded = {0};
    partition_map_encode(&m, &encoded);
    for (size_t size = 0; size < encoded.size; size++) {
        uint8_t *cut = mem_dup(encoded.data, size); /* so that AddressSanitizer sees a read beyond the end */
        CU_ASSERT_NOT_EQUAL(partition_map_decode(view_of(cut, size), &decoded), OK);
        mem_free(cut);
    }
    for (size_t at = 0; at < encoded.size * 8; at++) {
        char problem[PARTITION_PROBLEM_MAX];
        size_t where;
        encoded.data[at / 8] ^= (uint8_t)(1 << at % 8);
        if (partition_map_decode(view_of(encoded.data, encoded.size), &decoded) == OK) {
            CU_ASSERT_EQUAL(partition_map_check(&decoded, &where, problem), OK);
            partition_map_free(&decoded);
        }
        encoded.data[at / 8] ^= (uint8_t)(1 << at % 8);
    }
    encoded.data[0] = PARTITION_MAP_FORMAT + 1;
    CU_ASSERT_EQUAL(partition_map_decode(view_of(encoded.data, encoded.size), &decoded), ERR_NEWER_FORMAT);
    encoded.data[0] = 1;
    buffer_u8(&encoded, 0);
    CU_ASSERT_EQUAL(partition_map_decode(view_of(encoded.data, encoded.size), &decoded), ERR_MALFORMED);
    CU_ASSERT_EQUAL(decoded.count, 0);
    partition_map_free(&m);
    buffer_free(&encoded);
}

static void differ(struct partition_map *listed, const char *expected)
{
    struct partition_map used = sample();
    char text[PARTITION_DIFFERENCE_MAX];
    CU_ASSERT_TRUE(partition_map_difference(listed, &used, text));
    CU_ASSERT_STRING_EQUAL(text, expected);
    partition_map_free(&used);
    partition_map_free(listed);
}

/* An operator changes the list in the file and expects the cluster to change. A log line says what the cluster has. */
static void a_file_that_differs_from_the_cluster_is_explained(void)
{
    struct partition_map listed = sample(), used = sample();
    char text[PARTITION_DIFFERENCE_MAX];
    used.version = 7;
    used.items[1].founder_count = 3;
    CU_ASSERT_FALSE(partition_map_difference(&listed, &used, text));
    partition_map_free(&used);
    bytes_free(&listed.items[0].to);
    listed.items[0].to = bytes_copy(view_of_text("c"));
    differ(&listed, "the file gives the keys before 'c' to p0, and the cluster gives the keys before 'm/' to p0");
    listed = sample();
    listed.items[1].voters = 3;
    differ(&listed, "partition p1 has 3 voters in the file, and no number of voters in the cluster");
    listed = sample();
    listed.items[1].node_count = 1;
    differ(&listed, "partition p1 has other nodes in the file than in the cluster");
}

static void a_full_map_refuses_a_split(void)
{
    struct partition_map m = {.version = 1, .next_group = PARTITIONS_MAX};
    char problem[PARTITION_PROBLEM_MAX];
    for (uint32_t i = 0; i < PARTITIONS_MAX; i++) {
        uint8_t from[] = {(uint8_t)(i >> 8), (uint8_t)i}, to[] = {(uint8_t)((i + 1) >> 8), (uint8_t)(i + 1)};
        const struct partition p = {.group = i,
                                    .from = {.data = from, .size = i > 0 ? 2 : 0},
                                    .to = {.data = to, .size = i + 1 < PARTITIONS_MAX ? 2 : 0}};
        partition_map_add(&m, &p);
    }
    CU_ASSERT_EQUAL(partition_map_split(&m, view_of_text("z"), false, &(struct partition){0}, problem), ERR_INVALID);
    CU_ASSERT_STRING_EQUAL(problem, "the cluster has 512 partitions, which is the limit; merge two of them first");
    partition_map_free(&m);
}

SUITE("partition map", TEST(a_full_map_refuses_a_split), TEST(finds_the_partition_of_a_key),
      TEST(one_partition_has_all_keys), TEST(ranges_span_partitions), TEST(mistakes_are_named),
      TEST(names_groups_and_voters_are_checked), TEST(long_bounds_are_cut), TEST(copies_and_encodings_are_equal),
      TEST(damaged_encodings_are_refused), TEST(a_file_that_differs_from_the_cluster_is_explained))
