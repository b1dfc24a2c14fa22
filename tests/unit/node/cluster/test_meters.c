/* SPDX-License-Identifier: Apache-2.0 */
/* test_meters.c: single round trips and writes become the figures of a link and a disk. */
#include "suite.h"

#include "node/cluster/meters.h"

#define MS     UINT64_C(1000)
#define SECOND UINT64_C(1000000)

static struct link_meter meter;
static uint64_t now_us, late_us;

static void begin(void)
{
    meter = (struct link_meter){0};
    now_us = 100 * SECOND;
    late_us = 0;
}

static void round_trips(size_t count, uint64_t ms)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t asked_us = now_us;
        link_meter_asked(&meter, asked_us);
        now_us += ms * MS;
        link_meter_answered(&meter, asked_us, late_us, now_us);
        now_us += 20 * MS;
    }
}

static struct link_figures figures(void)
{
    return link_meter_read(&meter, late_us, SECOND, now_us);
}

static void the_round_trip_is_the_shortest_recent_one(void)
{
    begin();
    CU_ASSERT_EQUAL(figures().round_trip_us, 0);
    round_trips(1, 2);
    round_trips(5, 200);
    CU_ASSERT_EQUAL(figures().round_trip_us, 2 * MS);
    round_trips(15, 200);
    CU_ASSERT_EQUAL(figures().round_trip_us, 200 * MS);
    CU_ASSERT_EQUAL(figures().delayed_permille, 0);
}

static void lost_packets_show_as_a_share(void)
{
    begin();
    for (size_t i = 0; i < 20; i++) {
        round_trips(4, 1);
        round_trips(1, 201);
    }
    CU_ASSERT_EQUAL(figures().round_trip_us, MS);
    CU_ASSERT_EQUAL(figures().delayed_permille, 200);
    round_trips(400, 1);
    CU_ASSERT_EQUAL(figures().delayed_permille, 0);
}

/* Heavy loss breaks connections. The gap before the new one is no delay, but the earlier delays still count. */
static void a_new_connection_keeps_the_figures(void)
{
    begin();
    for (size_t i = 0; i < 20; i++) {
        round_trips(i == 0 ? 3 : 4, 1);
        round_trips(1, 201);
    }
    link_meter_asked(&meter, now_us);
    now_us += 1200 * MS;
    link_meter_reconnected(&meter);
    CU_ASSERT_TRUE(figures().silent);
    round_trips(1, 1);
    CU_ASSERT_FALSE(figures().silent);
    CU_ASSERT_EQUAL(figures().delayed_permille, 200);
}

/* Pings are sent again during a stall, and all are answered at its end. */
static void one_stall_counts_once(void)
{
    begin();
    round_trips(1, 1);
    uint64_t first_us = now_us;
    for (size_t i = 0; i < 10; i++) {
        CU_ASSERT_TRUE(link_meter_is_due(&meter, 20 * MS, now_us));
        link_meter_asked(&meter, now_us);
        CU_ASSERT_FALSE(link_meter_is_due(&meter, 20 * MS, now_us + 100 * MS));
        now_us += 300 * MS;
    }
    CU_ASSERT_TRUE(figures().silent);
    for (uint64_t asked_us = first_us; asked_us < now_us; asked_us += 300 * MS) {
        link_meter_answered(&meter, asked_us, 0, now_us);
    }
    CU_ASSERT_FALSE(figures().silent);
    round_trips(1, 1);
    CU_ASSERT_EQUAL(figures().delayed_permille, 66);
}

/* Trap 71 */
static void load_excuses_delays(void)
{
    begin();
    round_trips(1, 1);
    late_us = 100 * MS;
    round_trips(1, 201);
    late_us = 0;
    meter.other_excused_us = 100 * MS;
    round_trips(1, 201);
    meter.other_excused_us = 0;
    link_meter_count_bytes(&meter, 1000, now_us);
    now_us += SECOND;
    link_meter_count_bytes(&meter, 1000 + 4000000, now_us);
    round_trips(1, 201);
    CU_ASSERT_EQUAL(figures().excused_us, 100 * MS);
    CU_ASSERT_EQUAL(figures().delayed_permille, 0);
    now_us += 4 * SECOND;
    CU_ASSERT_EQUAL(figures().excused_us, 0);
}

static void an_own_pause_is_no_silence(void)
{
    begin();
    link_meter_asked(&meter, now_us);
    now_us += 5 * SECOND;
    late_us = 4500 * MS;
    CU_ASSERT_FALSE(figures().silent);
    late_us = 0;
    CU_ASSERT_TRUE(figures().silent);
}

static void a_disk_is_slow_only_if_all_recent_writes_are(void)
{
    struct disk_meter disk = {0};
    CU_ASSERT_EQUAL(disk_meter_read(&disk), 0);
    disk_meter_add(&disk, 2 * MS, SECOND);
    disk_meter_add(&disk, 900 * MS, SECOND);
    for (uint64_t i = 1; i <= METER_RECENT; i++) {
        CU_ASSERT_EQUAL(disk_meter_read(&disk), 2 * MS);
        disk_meter_add(&disk, 300 * MS + i, SECOND + i * 60 * SECOND);
    }
    CU_ASSERT_EQUAL(disk_meter_read(&disk), 300 * MS + 1);
}

SUITE("node: meters", TEST(the_round_trip_is_the_shortest_recent_one), TEST(lost_packets_show_as_a_share),
      TEST(a_new_connection_keeps_the_figures), TEST(one_stall_counts_once), TEST(load_excuses_delays),
      TEST(an_own_pause_is_no_silence), TEST(a_disk_is_slow_only_if_all_recent_writes_are))
