/* SPDX-License-Identifier: Apache-2.0 */
/* test_ping.c: a ping arrives as it was sent. A cut or impossible one is refused, and a longer one is read. */
#include "suite.h"

#include "node/cluster/ping.h"

static const struct ping question = {.asked_us = 11, .excused_us = 12};
static const struct vitals sent = {
    .leader = 1,
    .led_for_us = 2,
    .disk_write_us = 3,
    .disk_wait_us = 18,
    .free_bytes = 4,
    .disk_full = true,
    .standing = STANDING_SENDS_AWAY,
    .is_sick = true,
    .sickness =
        {.kind = SICK_LINK, .other = 5, .own = 6, .usual = 7, .own_delayed_permille = 8, .usual_delayed_permille = 9},
    .link_count = 2,
    .links = {{.id = 13, .round_trip_us = 14, .delayed_permille = 15, .excused_us = 16}, {.id = 17, .silent = true}},
};

static bool is_read(const struct vitals *vitals)
{
    struct buffer wire = {0};
    struct ping ping;
    struct vitals got = {0};
    ping_encode(&question, vitals, &wire);
    bool good = ping_decode(view_of(wire.data, wire.size), &ping, &got);
    buffer_free(&wire);
    return good;
}

static void all_fields_travel(void)
{
    struct buffer wire = {0}, again = {0};
    struct ping ping;
    struct vitals got = {0};
    ping_encode(&question, &sent, &wire);
    size_t size = wire.size;
    CU_ASSERT_EQUAL(size, 130); /* nodes of this version read exactly that */
    for (size_t cut = 0; cut < size; cut++) {
        CU_ASSERT_FALSE(ping_decode(view_of(wire.data, cut), &ping, &got));
    }
    buffer_u64(&wire, 99); /* a field of a later version */
    CU_ASSERT_TRUE_FATAL(ping_decode(view_of(wire.data, wire.size), &ping, &got));
    CU_ASSERT_TRUE(ping.asked_us == 11 && got.sickness.usual_delayed_permille == 9 && got.links[1].silent);
    ping_encode(&ping, &got, &again);
    CU_ASSERT_TRUE(view_equal(view_of(wire.data, size), view_of(again.data, again.size)));
    buffer_free(&wire);
    buffer_free(&again);
}

static void impossible_values_are_refused(void)
{
    struct vitals bad = sent;
    CU_ASSERT_TRUE(is_read(&bad));
    bad.sickness.kind = (enum sickness_kind)SICKNESS_KINDS;
    CU_ASSERT_FALSE(is_read(&bad));
    bad = sent;
    bad.disk_write_us = UINT64_MAX;
    CU_ASSERT_FALSE(is_read(&bad));
}

SUITE("node: ping", TEST(all_fields_travel), TEST(impossible_values_are_refused))
