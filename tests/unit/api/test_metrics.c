/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_metrics.c: metrics as Prometheus text: the names that dashboards need, the sums of histograms, and that unknown
 * values are omitted. tests/e2e/http/test_web.py checks the whole format on real nodes.
 */
#include "base.h"
#include "suite.h"

#include "api/metrics.h"
#include "api/method.h"

static struct node_metrics *some_metrics(void)
{
    struct node_metrics *f = mem_zalloc(sizeof *f);
    f->raft.id = f->raft.leader = 7;
    f->raft.commit_index = 10;
    f->raft.last_log_index = 12;
    f->configuration.count = 1;
    f->configuration.members[0].id = 7;
    f->configuration.members[0].voter_incoming = true;
    static struct actor_figures actors[2];
    f->actors = memset(actors, 0, sizeof actors);
    f->actor_count = 1;
    memcpy(f->actors[0].name, "raft", 5);
    histogram_add(&f->log_commit_us, 1, HISTOGRAM_TIMES);
    histogram_add(&f->log_commit_us, 100, HISTOGRAM_TIMES);
    histogram_add(&f->log_commit_us, UINT64_C(100000000), HISTOGRAM_TIMES); /* above the last bucket */
    f->clients.started[METHOD_PUT] = 3;
    f->clients.handled[METHOD_PUT][0] = 2;
    f->clients.handled[METHOD_PUT][14] = 1;
    f->clients.messages_received[METHOD_PUT] = 3;
    f->clients.messages_sent[METHOD_PUT] = 2;
    histogram_add(&f->clients.handling_us[METHOD_PUT], 100, HISTOGRAM_TIMES);
    f->clients.pending_events = 9;
    node_metrics_count_version(f->clients.versions, "3.6", 3, 1);
    f->open_reads = 1;
    f->late_heartbeats = 4;
    f->reads_slow = 5;
    f->reads_failed = 6;
    f->peer_count = 1;
    f->peers[0].member_id = 0xabc;
    f->peers[0].sent_bytes = 99;
    histogram_add(&f->write_commit_us, 30, HISTOGRAM_TIMES);
    f->peers[0].lost_connections = 2;
    histogram_add(&f->peers[0].round_trip_us, 100, HISTOGRAM_TIMES);
    f->space.free_bytes = 1000;
    f->kv_db.file_bytes = 24;
    f->slow_applies = 5;
    f->leases_renewed = 6;
    f->clients.healthy = 8;
    f->group_count = 2;
    f->groups[0] = (struct metrics_group){.group = 0, .file_bytes = 24};
    f->groups[1] = (struct metrics_group){.group = 3, .leads = true, .revision = 17, .file_bytes = 1500};
    f->leases_revoked = 2;
    f->leases_expired = 3;
    return f;
}

static bool says(const struct buffer *text, const char *line)
{
    bool found = strstr((const char *)text->data, line) != NULL;
    if (!found) {
        (void)fprintf(stderr, "not there: %s\n", line);
    }
    return found;
}

/* A node that joins names itself although it has no member list. An unknown time is omitted. */
static void catch_ups_of_each_group(void)
{
    struct node_metrics *f = some_metrics();
    struct catch_up all[] = {{.member = 9,
                              .phase = CATCH_UP_LOG,
                              .done_bytes = 10,
                              .total_bytes = 40,
                              .bytes_per_second = 5,
                              .left_s = 6,
                              .throttles = true},
                             {.group = 3,
                              .member = 9,
                              .left_s = CATCH_UP_UNKNOWN_S,
                              .attempt = 2,
                              .cause = CATCH_UP_STALLED,
                              .stalled = true}};
    struct buffer text = {0};
    memcpy(f->node, "n9", sizeof("n9"));
    f->catch_ups = all;
    f->catch_up_count = ARRAY_COUNT(all);
    metrics_write(f, &(struct metrics_keys){0}, &(struct process_metrics){0}, 9, &text);
    buffer_u8(&text, 0);
    static const char *const lines[] = {
        "_catch_up_info{group=\"0\",member=\"n9\",phase=\"log\",cause=\"\"} 1\n",
        "_catch_up_info{group=\"3\",member=\"n9\",phase=\"waiting\",cause=\"the receiver",
        "_catch_up_done_bytes{group=\"0\",member=\"n9\"} 10\n",
        "_catch_up_size_bytes{group=\"0\",member=\"n9\"} 40\n",
        "_catch_up_bytes_per_second{group=\"0\",member=\"n9\"} 5\n",
        "_catch_up_remaining_seconds{group=\"0\",member=\"n9\"} 6\n#",
        "_catch_up_throttles{group=\"0\",member=\"n9\"} 1\n",
        "_catch_up_attempt{group=\"3\",member=\"n9\"} 2\n",
        "_catch_up_stalled{group=\"3\",member=\"n9\"} 1\n",
    };
    for (size_t i = 0; i < ARRAY_COUNT(lines); i++) {
        CU_ASSERT_TRUE(says(&text, lines[i]));
    }
    buffer_free(&text);
    mem_free(f);
}

static void names_and_numbers(void)
{
    struct node_metrics *f = some_metrics();
    struct process_metrics process = {
        .cpu_s = 1.5, .start_s = -1, .resident_bytes = 4096, .virtual_bytes = -1, .open_fds = 3, .max_fds = -1};
    struct buffer text = {0};
    struct metrics_keys keys = {.known = true, .count = 12345};
    metrics_write(f, &keys, &process, 7, &text);
    buffer_u8(&text, 0);
    static const char *const lines[] = {
        "# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 1\n",
        "\netcd_server_is_leader 1\n",
        "\netcd_server_is_learner 0\n",
        "\netcd_server_proposals_pending 2\n",
        "\netcd_disk_wal_fsync_duration_seconds_bucket{le=\"1.6e-05\"} 1\n",
        "\netcd_disk_wal_fsync_duration_seconds_bucket{le=\"6.4e-05\"} 1\n",
        "\netcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.000128\"} 2\n",
        "\netcd_disk_wal_fsync_duration_seconds_bucket{le=\"8.388608\"} 2\n",
        "\netcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 3\n",
        "\netcd_disk_wal_fsync_duration_seconds_sum 100.000101\n",
        "\netcd_disk_wal_fsync_duration_seconds_count 3\n",
        "\ngrpc_server_started_total{grpc_service=\"etcdserverpb.KV\",grpc_method=\"Put\",grpc_"
        "type=\"unary\"} 3\n",
        "grpc_method=\"Put\",grpc_type=\"unary\",grpc_code=\"OK\"} 2\n",
        "grpc_method=\"Put\",grpc_type=\"unary\",grpc_code=\"Unavailable\"} 1\n",
        "grpc_method=\"Watch\",grpc_type=\"bidi_stream\"} 0\n",
        "grpc_method=\"Snapshot\",grpc_type=\"server_stream\"} 0\n",
        "\netcd_network_peer_sent_bytes_total{To=\"abc\"} 99\n",
        "\netcd_network_peer_round_trip_time_seconds_bucket{To=\"abc\",le=\"0.000128\"} 1\n",
        "\netcd_network_peer_round_trip_time_seconds_sum{To=\"abc\"} 0.0001\n",
        "\netcd_network_disconnected_peers_total{Remote=\"abc\"} 2\n",
        "\netcd_network_known_peers{Local=\"7\",Remote=\"7\"} 1\n",
        "\netcd_network_known_peers{Local=\"7\",Remote=\"abc\"} 1\n",
        "\netcd_network_active_peers{Local=\"7\",Remote=\"abc\"} 0\n",
        "\netcd_debugging_mvcc_keys_total 12345\n",
        "\netcd_debugging_mvcc_pending_events_total 9\n",
        "\netcd_mvcc_db_open_read_transactions 1\n",
        "\netcd_server_heartbeat_send_failures_total 4\n",
        "\netcd_server_slow_read_indexes_total 5\n",
        "\netcd_server_read_indexes_failed_total 6\n",
        "\netcd_server_client_requests_total{client_api_version=\"3.6\",type=\"unary\"} 3\n",
        "\netcd_server_client_requests_total{client_api_version=\"3.6\",type=\"stream\"} 1\n",
        "\ngrpc_server_msg_received_total{grpc_service=\"etcdserverpb.KV\",grpc_method=\"Put\",grpc_type=\"unary\"} 3\n",
        "\ngrpc_server_msg_sent_total{grpc_service=\"etcdserverpb.KV\",grpc_method=\"Put\",grpc_type=\"unary\"} 2\n",
        "\ngrpc_server_handling_seconds_bucket{grpc_service=\"etcdserverpb.KV\",grpc_method=\"Put\",grpc_type=\"unary\","
        "le=\"0.000128\"} 1\n",
        "\ngrpc_server_handling_seconds_count{grpc_service=\"etcdserverpb.KV\",grpc_method=\"Put\",grpc_type=\"unary\"} 1\n",
        "\netcd_server_quota_backend_bytes 2524\n",
        "\netcd_server_slow_apply_total 5\n",
        "\netcd_server_health_success 8\n",
        "\netcd_server_health_failures 0\n",
        "\netcd_server_snapshot_apply_in_progress_total 0\n",
        "\netcd_debugging_lease_renewed_total 6\n",
        "\nholdfast_build_info{version=\"" HOLDFAST_VERSION "\"} 1\n",
        "\nholdfast_actor_queue_wait_seconds_count{actor=\"raft\"} 0\n",
        "\nholdfast_write_stage_seconds_bucket{stage=\"commit\",le=\"3.2e-05\"} 1\n",
        "\nholdfast_write_stage_seconds_count{stage=\"apply\"} 0\n",
        "\netcd_debugging_lease_revoked_total 5\n", /* etcd also counts expired leases */
        "\netcd_debugging_server_lease_expired_total 3\n",
        "\nprocess_resident_memory_bytes 4096\n",
        "\nprocess_cpu_seconds_total 1.5\n",
        "\nholdfast_group_is_leader{group=\"0\"} 0\nholdfast_group_is_leader{group=\"3\"} 1\n",
        "\nholdfast_group_revision{group=\"3\"} 17\n",
        "\netcd_mvcc_db_total_size_in_bytes 1524\n",
    };
    for (size_t i = 0; i < ARRAY_COUNT(lines); i++) {
        CU_ASSERT_TRUE(says(&text, lines[i]));
    }
    /* unknown values are not invented */
    static const char *const absent[] = {"process_max_fds", "process_virtual_memory_bytes",
                                         "process_start_time_seconds", "watcher_total", "mvcc_events_total"};
    for (size_t i = 0; i < ARRAY_COUNT(absent); i++) {
        CU_ASSERT_PTR_NULL(strstr((const char *)text.data, absent[i]));
    }
    buffer_free(&text);
    mem_free(f);
}

/* The longest thread name and characters with a meaning in the format are valid labels. */
static void labels_are_whole(void)
{
    struct node_metrics *f = some_metrics();
    struct process_metrics process = {0};
    struct buffer text = {0};
    char line[300];
    f->actor_count = 2;
    memset(f->actors[0].name, 'x', sizeof f->actors[0].name - 1);
    memcpy(f->actors[1].name, "a\"b\\c\nd", sizeof "a\"b\\c\nd");
    struct metrics_keys unknown = {0};
    metrics_write(f, &unknown, &process, 7, &text);
    buffer_u8(&text, 0);
    static const struct {
        const char *before, *after;
    } samples[] = {{"holdfast_actor_queue_wait_seconds_bucket{actor=\"", "\",le=\"+Inf\"} 0\n"},
                   {"\nholdfast_actor_queue_wait_seconds_sum{actor=\"", "\"} 0\n"},
                   {"\nholdfast_actor_queue_wait_seconds_count{actor=\"", "\"} 0\n"},
                   {"\nholdfast_actor_messages_total{actor=\"", "\"} 0\n"},
                   {"\nholdfast_actor_busy_seconds_total{actor=\"", "\"} 0\n"}};
    const char *const names[] = {f->actors[0].name, "a\\\"b\\\\c\\nd"};
    for (size_t i = 0; i < ARRAY_COUNT(samples); i++) {
        for (size_t k = 0; k < ARRAY_COUNT(names); k++) {
            (void)snprintf(line, sizeof line, "%s%s%s", samples[i].before, names[k], samples[i].after);
            CU_ASSERT_TRUE(says(&text, line));
        }
    }
    buffer_free(&text);
    mem_free(f);
}

/* Another member's sickness does not count, and a link without figures has no sample. */
static void sickness_of_this_member(void)
{
    struct node_metrics *f = some_metrics();
    const struct process_metrics process = {0};
    const struct metrics_keys keys = {0};
    f->configuration.count = 4;
    f->configuration.members[1] = (struct member){.id = 8, .name = "far"};
    f->configuration.members[2] = (struct member){.id = 9, .name = "cut"};
    f->configuration.members[3] = (struct member){.id = 10, .name = "old"};
    f->sickness = (struct sickness_report){
        .disk_write_us = 1200,
        .link_count = 3,
        .links = {{.id = 8, .round_trip_us = 200000, .delayed_permille = 190},
                  {.id = 9, .round_trip_us = 500, .silent = true},
                  {.id = 10}},
        .aside_count = 1,
        .aside[0] = {.id = 7, .sends_away = true, .sickness = {.kind = SICK_LINK, .other = 8}}};
    struct buffer sick = {0}, sound = {0};
    metrics_write(f, &keys, &process, 7, &sick);
    buffer_u8(&sick, 0);
    CU_ASSERT_TRUE(says(&sick, "\nholdfast_member_aside{reason=\"link_slow\",peer=\"far\"} 1\n"));
    CU_ASSERT_TRUE(says(&sick, "\nholdfast_sends_clients_away 1\n"));
    CU_ASSERT_TRUE(says(&sick, "\nholdfast_disk_write_seconds 0.001200\n"));
    CU_ASSERT_TRUE(says(&sick, "gauge\nholdfast_link_round_trip_seconds{peer=\"far\"} 0.2\n#"));
    CU_ASSERT_TRUE(says(&sick, "gauge\nholdfast_link_delayed_ratio{peer=\"far\"} 0.19\n#"));
    metrics_write(f, &keys, &process, 8, &sound);
    buffer_u8(&sound, 0);
    CU_ASSERT_TRUE(says(&sound, "\nholdfast_member_aside{reason=\"none\",peer=\"\"} 0\n"));
    CU_ASSERT_TRUE(says(&sound, "\nholdfast_sends_clients_away 0\n"));
    buffer_free(&sick);
    buffer_free(&sound);
    mem_free(f);
}

/* Every value is at or below the limit of its bucket, and above that of the previous one. */
static void histograms_count_right(void)
{
    const unsigned scales[] = {HISTOGRAM_TIMES, HISTOGRAM_COUNTS};
    for (size_t s = 0; s < ARRAY_COUNT(scales); s++) {
        for (uint64_t value = 0; value < 100000; value = value < 70 ? value + 1 : value * 3 / 2) {
            struct histogram h = {0};
            histogram_add(&h, value, scales[s]);
            CU_ASSERT_EQUAL(h.count, 1);
            CU_ASSERT_EQUAL(h.sum, value);
            for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
                if (h.buckets[i] > 0) {
                    CU_ASSERT_TRUE(value <= histogram_bound(i, scales[s]));
                    CU_ASSERT_TRUE(i == 0 || value > histogram_bound(i - 1, scales[s]));
                }
            }
        }
        struct histogram h = {0};
        histogram_add(&h, UINT64_MAX, scales[s]);
        CU_ASSERT_EQUAL(h.count, 1);
        for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
            CU_ASSERT_EQUAL(h.buckets[i], 0);
        }
    }
}

SUITE("api metrics", TEST(names_and_numbers), TEST(labels_are_whole), TEST(catch_ups_of_each_group),
      TEST(sickness_of_this_member), TEST(histograms_count_right))
