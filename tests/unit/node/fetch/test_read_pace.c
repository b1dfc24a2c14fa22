/* SPDX-License-Identifier: Apache-2.0 */
/* A reader that always has work, on models of disks. Only a disk with an IOPS limit gets a pace. */
#include "node/fetch/read_pace.h"
#include "suite.h"

#define SECOND_US UINT64_C(1000000)
#define PERIOD_US 100000
#define READ_US   40

struct disk {
    uint64_t iops;        /* as Linux throttles: a budget for each period; 0: no limit */
    uint64_t read_us;     /* of each read */
    uint64_t pause_every; /* so many reads; 0: never */
    uint64_t pause_us;
    uint64_t period, period_reads, reads;
    uint64_t now_us;
    struct read_pace pace;
};

struct outcome {
    uint64_t reads, stalled_us, limits_found;
};

static uint64_t read_once(struct disk *d)
{
    uint64_t done_us = d->now_us + d->read_us;
    if (d->pause_every > 0 && ++d->reads % d->pause_every == 0) {
        done_us += d->pause_us;
    }
    if (d->iops > 0 && d->period == done_us / PERIOD_US && d->period_reads >= d->iops * PERIOD_US / SECOND_US) {
        done_us = (d->period + 1) * PERIOD_US;
    }
    d->period_reads = d->period == done_us / PERIOD_US ? d->period_reads + 1 : 1;
    d->period = done_us / PERIOD_US;
    return done_us;
}

static struct outcome read_for(struct disk *d, uint64_t seconds)
{
    struct outcome o = {0};
    for (uint64_t end_us = d->now_us + seconds * SECOND_US; d->now_us < end_us; o.reads++) {
        uint64_t began_us = d->now_us = read_pace_due_us(&d->pace, d->now_us);
        read_pace_started(&d->pace, began_us);
        d->now_us = read_once(d);
        o.stalled_us += d->now_us - began_us - d->read_us;
        o.limits_found += read_pace_waited(&d->pace, began_us, d->now_us);
    }
    return o;
}

static void a_throttled_disk_stops_stalling_and_keeps_its_throughput(void)
{
    static const uint64_t limits[] = {500, 3000, 12000};
    for (size_t i = 0; i < ARRAY_COUNT(limits); i++) {
        struct disk d = {.iops = limits[i], .read_us = READ_US};
        CU_ASSERT_EQUAL(read_for(&d, 1).limits_found, 1);
        struct outcome o = read_for(&d, 600);
        CU_ASSERT(o.stalled_us < 600 * SECOND_US / 100);
        CU_ASSERT(o.reads >= 600 * limits[i] * (READ_PACE_PERCENT - 1) / 100);
    }
}

static void the_pace_follows_a_changed_limit(void)
{
    struct disk d = {.iops = 3000, .read_us = READ_US};
    (void)read_for(&d, 1);
    d.iops = 1000;
    (void)read_for(&d, READ_PACE_LIFE_US / SECOND_US + 1);
    CU_ASSERT_EQUAL(read_for(&d, 10).stalled_us, 0);
    d.iops = 0;
    (void)read_for(&d, READ_PACE_LIFE_US / SECOND_US);
    CU_ASSERT_EQUAL(read_for(&d, 1).reads, SECOND_US / READ_US);
}

static void a_disk_without_a_limit_is_not_paced(void)
{
    struct disk disks[] = {
        {.read_us = READ_US},
        {.read_us = 15000},                                            /* each read is slow */
        {.read_us = READ_US, .pause_every = 8, .pause_us = 20000},     /* it completes a whole queue at once */
        {.read_us = READ_US, .pause_every = 5000, .pause_us = 100000}, /* it pauses for another writer's fsync */
    };
    for (size_t i = 0; i < ARRAY_COUNT(disks); i++) {
        CU_ASSERT_EQUAL(read_for(&disks[i], 60).limits_found, 0);
    }
}

static void random_stalls_cost_little_throughput(void)
{
    uint64_t seed = 1;
    uint64_t paced_us = 0;
    struct disk d = {.read_us = READ_US};
    while (d.now_us < 3600 * SECOND_US) {
        uint64_t due_us = read_pace_due_us(&d.pace, d.now_us);
        paced_us += due_us - d.now_us;
        read_pace_started(&d.pace, due_us);
        seed = seed * UINT64_C(6364136223846793005) + 1;
        bool stalls = (seed >> 32) % 1000 == 0;
        d.now_us = due_us + READ_US + (stalls ? 10000 + (seed >> 16) % 90000 : 0);
        (void)read_pace_waited(&d.pace, due_us, d.now_us);
    }
    CU_ASSERT(paced_us < d.now_us / 100);
}

static void an_ended_pace_is_measured_again(void)
{
    struct disk d = {.iops = 1000, .read_us = READ_US};
    (void)read_for(&d, 1);
    d.iops = 3000;
    read_pace_end(&d.pace);
    CU_ASSERT_EQUAL(read_for(&d, 1).limits_found, 1);
    CU_ASSERT(read_for(&d, 1).reads > 2600);
}

static void idle_time_allows_only_a_short_burst(void)
{
    struct disk d = {.iops = 3000, .read_us = READ_US};
    (void)read_for(&d, 1);
    d.now_us += 10 * SECOND_US;
    CU_ASSERT_EQUAL(read_for(&d, 1).stalled_us, 0);
}

static void urgent_reads_delay_the_others_by_at_most_a_period(void)
{
    struct disk d = {.iops = 3000, .read_us = READ_US};
    (void)read_for(&d, 1);
    for (int i = 0; i < 10000; i++) {
        read_pace_started(&d.pace, d.now_us);
    }
    CU_ASSERT_EQUAL(read_pace_due_us(&d.pace, d.now_us), d.now_us + PERIOD_US);
}

SUITE("read pace", TEST(a_throttled_disk_stops_stalling_and_keeps_its_throughput),
      TEST(the_pace_follows_a_changed_limit), TEST(a_disk_without_a_limit_is_not_paced),
      TEST(random_stalls_cost_little_throughput), TEST(an_ended_pace_is_measured_again),
      TEST(idle_time_allows_only_a_short_burst), TEST(urgent_reads_delay_the_others_by_at_most_a_period))
