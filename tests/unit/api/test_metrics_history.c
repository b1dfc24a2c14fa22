/* SPDX-License-Identifier: Apache-2.0 */
/* test_metrics_history.c: the history keeps one day, and a short incident stays visible in all of it. */
#include "api/metrics_history.h"
#include "api/method.h"
#include "net/grpc.h"
#include "suite.h"

#define STARTED_US UINT64_C(777000000)
#define OWN_ID     11
#define OTHER_ID   22
#define DAY        (HISTORY_SPAN_S / 5) /* in intervals */

struct node {
    struct metrics_history *history;
    struct node_metrics *metrics;
    struct process_metrics process;
    uint64_t now_us;
    struct history_report report;
};

static struct node *node_start(void)
{
    struct node *n = mem_zalloc(sizeof(*n));
    n->history = metrics_history_create(STARTED_US);
    n->now_us = STARTED_US;
    n->metrics = mem_zalloc(sizeof(*n->metrics));
    n->metrics->raft.id = OWN_ID;
    n->metrics->log_db.file_bytes = 4096;
    n->metrics->group_count = 1;
    return n;
}

static void node_free(struct node *n)
{
    metrics_history_free(&n->history);
    mem_free(n->metrics);
    mem_free(n);
}

static void sample(struct node *n, unsigned times)
{
    for (unsigned i = 0; i < times; i++) {
        n->now_us = metrics_history_next_interval_us(n->history, n->now_us);
        metrics_history_add(n->history, n->metrics, &n->process, n->now_us);
    }
}

static void serve(struct node *n, enum method_kind method, uint8_t code, uint64_t latency_us, unsigned times)
{
    for (unsigned i = 0; i < times; i++) {
        n->metrics->clients.handled[method][code]++;
        histogram_add(&n->metrics->clients.handling_us[method], latency_us, HISTOGRAM_TIMES);
    }
}

static const struct history_report *report(struct node *n, uint32_t span_s)
{
    metrics_history_report(n->history, span_s, n->now_us, &n->report);
    return &n->report;
}

/* Takes a sample, and returns it as a point. */
static const struct history_point *next_point(struct node *n)
{
    sample(n, 1);
    CU_ASSERT_EQUAL(report(n, 1)->count, 1);
    return &n->report.points[0];
}

static void a_sample_has_the_changes_of_its_interval(void)
{
    struct node *n = node_start();
    CU_ASSERT_EQUAL(report(n, HISTORY_SPAN_S)->count, 0);
    serve(n, METHOD_PUT, GRPC_OK, 5000000, 1000);
    n->process.cpu_s = 1;
    sample(n, 1);

    serve(n, METHOD_PUT, GRPC_OK, 1000, 97);
    serve(n, METHOD_TXN, GRPC_UNAVAILABLE, 100000, 3);
    serve(n, METHOD_RANGE, GRPC_CANCELED, 300, 1);
    serve(n, METHOD_WATCH, GRPC_CANCELED, 8000000, 50);
    n->process = (struct process_metrics){.cpu_s = 3.5, .resident_bytes = 20 << 20};
    n->metrics->group_count = 2;
    n->metrics->groups[0].used_bytes = 1 << 20;
    n->metrics->groups[1] = (struct metrics_group){.group = 4, .used_bytes = UINT64_C(1) << 40};
    n->metrics->compaction_backlog = INT64_MAX;
    const uint64_t *figures = next_point(n)->figures;
    CU_ASSERT_EQUAL(figures[HISTORY_MEASURED_MS], 5000);
    CU_ASSERT_EQUAL(figures[HISTORY_WRITES], 100);
    CU_ASSERT_EQUAL(figures[HISTORY_READS], 1);
    CU_ASSERT_EQUAL(figures[HISTORY_ERRORS], 4);
    CU_ASSERT_TRUE(figures[HISTORY_WRITE_P50_US] > 512 && figures[HISTORY_WRITE_P50_US] <= 1024);
    CU_ASSERT_TRUE(figures[HISTORY_WRITE_P99_US] > 65536 && figures[HISTORY_WRITE_P99_US] <= 131072);
    CU_ASSERT_EQUAL(figures[HISTORY_READ_P99_US], 300);
    CU_ASSERT_EQUAL(figures[HISTORY_FSYNC_P99_US], 0);
    CU_ASSERT_EQUAL(figures[HISTORY_CPU_US], 2500000);
    CU_ASSERT_EQUAL(figures[HISTORY_MEMORY_KIB], 20 << 10);
    CU_ASSERT_EQUAL(figures[HISTORY_STORE_KIB], (1 << 30) + (1 << 10));
    CU_ASSERT_EQUAL(figures[HISTORY_BACKLOG_REVISIONS], UINT32_MAX);

    serve(n, METHOD_RANGE, GRPC_OK, 30000000, 2); /* beyond the last bucket */
    CU_ASSERT_EQUAL(next_point(n)->figures[HISTORY_READ_P50_US], 30000000);
    node_free(n);
}

static void an_incident_stays_visible_for_a_day(void)
{
    struct node *n = node_start();
    sample(n, DAY + 100); /* the ring has wrapped around */
    serve(n, METHOD_PUT, GRPC_UNAVAILABLE, 2000000, 1);
    sample(n, 1);
    for (unsigned i = 1; i < DAY; i++) {
        serve(n, METHOD_PUT, GRPC_OK, 1000, 10);
        sample(n, 1);
    }
    const struct history_report *r = report(n, HISTORY_SPAN_S);
    CU_ASSERT_EQUAL(r->step_s, 240);
    CU_ASSERT_EQUAL_FATAL(r->count, HISTORY_POINTS_MAX);
    CU_ASSERT_EQUAL(r->points[0].age_steps, HISTORY_POINTS_MAX - 1);
    CU_ASSERT_EQUAL(r->points[0].figures[HISTORY_MEASURED_MS], 240000);
    CU_ASSERT_EQUAL(r->points[0].figures[HISTORY_WRITES], 471);
    CU_ASSERT_EQUAL(r->points[0].figures[HISTORY_ERRORS], 1);
    CU_ASSERT_EQUAL(r->points[0].figures[HISTORY_WRITE_P99_US], 2000000);
    CU_ASSERT_TRUE(r->points[1].figures[HISTORY_WRITE_P99_US] <= 1024);
    sample(n, 1);
    CU_ASSERT_EQUAL(report(n, HISTORY_SPAN_S)->points[0].figures[HISTORY_ERRORS], 0);

    for (uint32_t span_s = 1; span_s <= HISTORY_SPAN_S; span_s += span_s / 16 + 1) {
        r = report(n, span_s);
        CU_ASSERT_EQUAL(r->count, r->step_count);
        CU_ASSERT_TRUE(r->step_count * r->step_s >= span_s && (r->step_count - 1) * r->step_s < span_s);
    }
    node_free(n);
}

static void intervals_without_a_sample_have_no_point(void)
{
    struct node *n = node_start();
    sample(n, DAY + 5);
    n->now_us += 4 * HISTORY_INTERVAL_US; /* three intervals have ended without a sample, and the fourth has begun */
    CU_ASSERT_EQUAL_FATAL(report(n, 25)->count, 2);
    CU_ASSERT_EQUAL(n->report.points[1].age_steps, 3);
    sample(n, 1);
    CU_ASSERT_EQUAL_FATAL(report(n, 30)->count, 2);
    CU_ASSERT_EQUAL(n->report.points[0].age_steps, 5);
    CU_ASSERT_EQUAL(n->report.points[1].figures[HISTORY_MEASURED_MS], 25000);

    n->now_us += 3 * DAY * HISTORY_INTERVAL_US;
    CU_ASSERT_EQUAL(report(n, HISTORY_SPAN_S)->count, 0);
    sample(n, 1);
    CU_ASSERT_EQUAL(report(n, HISTORY_SPAN_S)->count, 1);
    node_free(n);
}

static void a_hung_disk_shows_before_its_fsync_returns(void)
{
    struct node *n = node_start();
    struct histogram fsyncs = {0};
    for (unsigned i = 0; i < 1000; i++) {
        histogram_add(&fsyncs, 900, HISTOGRAM_TIMES);
    }
    n->metrics->log_commit_us = fsyncs;
    sample(n, 1);

    n->metrics->log_db = (struct db_figures){0};
    n->metrics->log_commit_us = (struct histogram){0};
    n->metrics->sickness.disk_write_us = 4000000;
    CU_ASSERT_EQUAL(next_point(n)->figures[HISTORY_FSYNC_P99_US], 4000000);

    n->metrics->log_db.file_bytes = 4096;
    histogram_add(&fsyncs, 7000000, HISTOGRAM_TIMES);
    n->metrics->log_commit_us = fsyncs;
    CU_ASSERT_EQUAL(next_point(n)->figures[HISTORY_FSYNC_P99_US], 7000000);
    node_free(n);
}

static void only_a_leader_of_a_later_term_is_an_election(void)
{
    struct node *n = node_start();
    struct metrics_group *groups = n->metrics->groups;
    groups[0] = (struct metrics_group){.term = 3};
    sample(n, 1);
    groups[0] = (struct metrics_group){.term = 9, .has_leader = true}; /* elected before this node's start */
    CU_ASSERT_EQUAL(next_point(n)->figures[HISTORY_ELECTIONS], 0);
    groups[0].has_leader = false;
    sample(n, 1);
    groups[0].has_leader = true; /* the same leader is reachable again */
    CU_ASSERT_EQUAL(next_point(n)->figures[HISTORY_ELECTIONS], 0);

    groups[0] = (struct metrics_group){.term = 10};
    CU_ASSERT_EQUAL(next_point(n)->figures[HISTORY_ELECTIONS], 0);
    groups[0].has_leader = true;
    n->metrics->raft.leader = OTHER_ID;
    n->metrics->group_count = 2;
    groups[1] = (struct metrics_group){.group = 5, .term = 40, .has_leader = true}; /* a replica has moved here */
    CU_ASSERT_EQUAL(next_point(n)->figures[HISTORY_ELECTIONS], 1);
    CU_ASSERT_EQUAL(n->report.points[0].leader_id, OTHER_ID);

    groups[1].term++;
    CU_ASSERT_EQUAL(next_point(n)->figures[HISTORY_ELECTIONS], 1);
    CU_ASSERT_EQUAL(n->report.points[0].leader_id, 0);
    sample(n, 3);
    CU_ASSERT_EQUAL_FATAL(report(n, HISTORY_SPAN_S)->count, 1);
    CU_ASSERT_EQUAL(n->report.points[0].figures[HISTORY_ELECTIONS], 2);
    CU_ASSERT_EQUAL(n->report.points[0].leader_id, OTHER_ID);
    node_free(n);
}

static void a_node_records_itself_before_other_degraded_members(void)
{
    struct node *n = node_start();
    struct sickness_report *sickness = &n->metrics->sickness;
    sickness->aside[sickness->aside_count++] = (struct member_aside){.id = OTHER_ID, .sickness.kind = SICK_LINK};
    CU_ASSERT_EQUAL(next_point(n)->degraded_id, OTHER_ID);
    sickness->aside[sickness->aside_count++] = (struct member_aside){.id = OWN_ID, .sickness.kind = SICK_DISK_SLOW};
    CU_ASSERT_EQUAL(next_point(n)->degraded_id, OWN_ID);
    CU_ASSERT_EQUAL(n->report.points[0].degraded_kind, SICK_DISK_SLOW);
    sickness->aside_count = 0;
    CU_ASSERT_EQUAL(next_point(n)->degraded_id, 0);
    CU_ASSERT_EQUAL(report(n, HISTORY_SPAN_S)->points[0].degraded_id, OWN_ID);
    node_free(n);
}

SUITE("api metrics history", TEST(a_sample_has_the_changes_of_its_interval), TEST(an_incident_stays_visible_for_a_day),
      TEST(intervals_without_a_sample_have_no_point), TEST(a_hung_disk_shows_before_its_fsync_returns),
      TEST(only_a_leader_of_a_later_term_is_an_election), TEST(a_node_records_itself_before_other_degraded_members))
