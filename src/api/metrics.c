/* SPDX-License-Identifier: Apache-2.0 */
/*
 * metrics.c: see metrics.h.
 */
#include "metrics.h"

#include "method.h"
#include "version.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* The head of a metric. Prometheus wants all samples of a name together, with the type before them. */
static void head(struct buffer *out, const char *name, const char *type, const char *help)
{
    buffer_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void one_u64(struct buffer *out, const char *name, const char *type, const char *help, uint64_t value)
{
    head(out, name, type, help);
    buffer_printf(out, "%s %" PRIu64 "\n", name, value);
}

static void gauge(struct buffer *out, const char *name, const char *help, uint64_t value)
{
    one_u64(out, name, "gauge", help, value);
}

static void counter(struct buffer *out, const char *name, const char *help, uint64_t value)
{
    one_u64(out, name, "counter", help, value);
}

/* Write the value of a label. Its text may come from outside, so it is escaped. */
static void quoted(struct buffer *out, const char *text)
{
    buffer_u8(out, '"');
    for (; *text != 0; text++) {
        if (*text == '\n') {
            buffer_append(out, "\\n", 2);
            continue;
        }
        if (*text == '\\' || *text == '"') {
            buffer_u8(out, '\\');
        }
        buffer_u8(out, (uint8_t)*text);
    }
    buffer_u8(out, '"');
}

/* One label; NULL: nothing is written. */
static void put_label(struct buffer *out, const char *label, const char *value, const char *before, const char *after)
{
    if (label != NULL) {
        buffer_printf(out, "%s%s=", before, label);
        quoted(out, value);
        buffer_printf(out, "%s", after);
    }
}

/* Write a sample: name, the labels that all samples have, and one more label. */
static void sample(struct buffer *out, const char *name, const char *suffix, struct view labels, const char *more)
{
    bool any = labels.size > 0 || more[0] != 0;
    buffer_printf(out, "%s%s%s", name, suffix, any ? "{" : "");
    if (labels.size > 0) {
        buffer_append(out, labels.data, labels.size);
    }
    buffer_printf(out, "%s%s%s", labels.size > 0 && more[0] != 0 ? "," : "", more, any ? "}" : "");
}

/* labels: the text between the braces; empty: none. */
static void buckets_with(struct buffer *out, const char *name, struct view labels, const struct histogram *h,
                         unsigned scale)
{
    uint64_t sum = 0;
    double unit = scale == HISTOGRAM_TIMES ? 1e-6 : 1;
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        char bound[32];
        sum += h->buckets[i];
        (void)snprintf(bound, sizeof bound, "le=\"%.9g\"", (double)histogram_bound(i, scale) * unit);
        sample(out, name, "_bucket", labels, bound);
        buffer_printf(out, " %" PRIu64 "\n", sum);
    }
    sample(out, name, "_bucket", labels, "le=\"+Inf\"");
    buffer_printf(out, " %" PRIu64 "\n", h->count);
    sample(out, name, "_sum", labels, "");
    buffer_printf(out, " %.9g\n", (double)h->sum * unit);
    sample(out, name, "_count", labels, "");
    buffer_printf(out, " %" PRIu64 "\n", h->count);
}

/* label: the one that all samples have, with its value; NULL: none. */
static void buckets(struct buffer *out, const char *name, const char *label, const char *value,
                    const struct histogram *h, unsigned scale)
{
    struct buffer labels = {0};
    put_label(&labels, label, value, "", "");
    buckets_with(out, name, view_of(labels.data, labels.size), h, scale);
    buffer_free(&labels);
}

static void times(struct buffer *out, const char *name, const char *help, const struct histogram *h)
{
    head(out, name, "histogram", help);
    buckets(out, name, NULL, NULL, h, HISTOGRAM_TIMES);
}

static void counts(struct buffer *out, const char *name, const char *help, const struct histogram *h)
{
    head(out, name, "histogram", help);
    buckets(out, name, NULL, NULL, h, HISTOGRAM_COUNTS);
}

/* ---- etcd's names ----------------------------------------------------------------------------------- */

static void write_server(const struct node_metrics *f, uint64_t member_id, struct buffer *out)
{
    const struct raft_status *raft = &f->raft;
    bool leads = raft->leader != 0 && raft->leader == raft->id;
    bool learner = f->configuration.count > 0 && !configuration_is_voter(&f->configuration, member_id);
    gauge(out, "etcd_server_has_leader", "Whether this member knows of a leader.", raft->leader != 0);
    gauge(out, "etcd_server_is_leader", "Whether this member is the leader.", leads);
    gauge(out, "etcd_server_is_learner", "Whether this member is a learner (non-voting).", learner);
    counter(out, "etcd_server_leader_changes_seen_total", "Leader changes seen by this member.", f->leader_changes);
    gauge(out, "etcd_server_proposals_committed_total", "Highest committed log index.", raft->commit_index);
    gauge(out, "etcd_server_proposals_applied_total", "Highest applied log index.", f->applied_index);
    gauge(out, "etcd_server_proposals_pending", "Log entries not yet committed.",
          raft->last_log_index - raft->commit_index);
    counter(out, "etcd_server_proposals_failed_total", "Proposals from this member that were rejected.",
            f->proposals_failed);
    counter(out, "etcd_server_heartbeat_send_failures_total",
            "Heartbeat rounds that this leader sent more than one interval late.", f->late_heartbeats);
    counter(out, "etcd_server_slow_read_indexes_total", "Linearizable reads that timed out waiting for a read index.",
            f->reads_slow);
    counter(out, "etcd_server_read_indexes_failed_total", "Linearizable reads that failed to get a read index.",
            f->reads_failed);
    counter(out, "etcd_server_slow_apply_total", "Log entries that took over 100 ms to apply.", f->slow_applies);
    gauge(out, "etcd_server_snapshot_apply_in_progress_total", "Whether this member is installing a received snapshot.",
          f->installing);
    counter(out, "etcd_server_health_success", "Successful /health checks.", f->clients.healthy);
    counter(out, "etcd_server_health_failures", "Failed /health checks.", f->clients.unhealthy);
    head(out, "etcd_server_id", "gauge", "This member's ID, as a label.");
    buffer_printf(out, "etcd_server_id{server_id=\"%" PRIx64 "\"} 1\n", member_id);
    head(out, "etcd_server_version", "gauge", "The etcd API version that this member serves.");
    buffer_printf(out, "etcd_server_version{server_version=\"" API_VERSION_SERVER "\"} 1\n");
    head(out, "etcd_cluster_version", "gauge", "The etcd API version that the cluster serves.");
    buffer_printf(out, "etcd_cluster_version{cluster_version=\"%s\"} 1\n", API_VERSION_CLUSTER_SHORT);
}

static void write_store(const struct node_metrics *f, const struct metrics_keys *keys, struct buffer *out)
{
    if (keys->known) {
        gauge(out, "etcd_debugging_mvcc_keys_total", "Keys.", keys->count);
    }
    gauge(out, "holdfast_compaction_backlog_revisions", "Compacted revisions whose rows are not deleted yet.",
          (uint64_t)f->compaction_backlog);
    gauge(out, "holdfast_compaction_backlog_seconds", "How long an unfinished compaction has been pending.",
          f->compaction_backlog_us / 1000000);
    gauge(out, "etcd_mvcc_db_open_read_transactions", "Open read transactions on kv.db.", f->open_reads);
    gauge(out, "etcd_debugging_mvcc_pending_events_total", "Watch events not yet delivered to clients.",
          f->clients.pending_events);
    counter(out, "etcd_mvcc_put_total", "Puts applied on this member, excluding transactions.", f->puts);
    counter(out, "etcd_mvcc_delete_total", "Deletes applied on this member, excluding transactions.", f->delete_ranges);
    counter(out, "etcd_mvcc_txn_total", "Write transactions applied on this member.", f->txns);
    counter(out, "etcd_mvcc_range_total", "Range requests served by this member.", f->ranges);
    counter(out, "etcd_debugging_lease_granted_total", "Leases granted.", f->leases_granted);
    counter(out, "etcd_debugging_lease_revoked_total", "Leases revoked, by clients or because they expired.",
            f->leases_revoked + f->leases_expired);
    counter(out, "etcd_debugging_server_lease_expired_total", "Leases expired.", f->leases_expired);
    counter(out, "etcd_debugging_lease_renewed_total", "Lease renewals applied.", f->leases_renewed);
    gauge(out, "etcd_debugging_mvcc_current_revision", "Current revision of the store.", (uint64_t)f->revision);
    gauge(out, "etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.",
          f->compact_revision > 0 ? (uint64_t)f->compact_revision : 0);
    if (f->has_watch) {
        gauge(out, "etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", f->watch_streams);
        gauge(out, "etcd_debugging_mvcc_watcher_total", "Watchers.", f->watchers);
        gauge(out, "etcd_debugging_mvcc_slow_watcher_total", "Slow watchers, which are catching up from history.",
              f->watchers_behind);
        counter(out, "etcd_debugging_mvcc_events_total", "Events sent to watchers.", f->watch_events);
    }
}

/* Write one sample per peer. label: the name of the label for the peer's id. at: offset of the number (uint64_t) in
 * struct metrics_peer. */
static void per_peer(const struct node_metrics *f, struct buffer *out, const char *name, const char *type,
                     const char *help, const char *label, size_t at)
{
    head(out, name, type, help);
    for (size_t i = 0; i < f->peer_count; i++) {
        uint64_t value = 0;
        memcpy(&value, (const uint8_t *)&f->peers[i] + at, sizeof value);
        buffer_printf(out, "%s{%s=\"%" PRIx64 "\"} %" PRIu64 "\n", name, label, f->peers[i].member_id, value);
    }
}
#define PEER_NUMBER(field) offsetof(struct metrics_peer, field)

/* Write 0 or 1 for each peer. all: also for this member. */
static void per_pair(const struct node_metrics *f, uint64_t member_id, struct buffer *out, const char *name,
                     const char *help, bool all)
{
    head(out, name, "gauge", help);
    if (all) {
        buffer_printf(out, "%s{Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"} 1\n", name, member_id, member_id);
    }
    for (size_t i = 0; i < f->peer_count; i++) {
        buffer_printf(out, "%s{Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"} %d\n", name, member_id,
                      f->peers[i].member_id, all || f->peers[i].connected ? 1 : 0);
    }
}

static void write_peers(const struct node_metrics *f, uint64_t member_id, struct buffer *out)
{
    if (f->peer_count == 0) {
        return; /* a name without samples is not written */
    }
    per_peer(f, out, "etcd_network_peer_sent_bytes_total", "counter", "Bytes sent to peers.", "To",
             PEER_NUMBER(sent_bytes));
    per_peer(f, out, "etcd_network_peer_received_bytes_total", "counter", "Bytes received from peers.", "From",
             PEER_NUMBER(received_bytes));
    per_peer(f, out, "etcd_network_peer_sent_failures_total", "counter",
             "Messages dropped because the connection to the peer did not accept them.", "To",
             PEER_NUMBER(dropped_messages));
    per_peer(f, out, "etcd_network_disconnected_peers_total", "counter",
             "Established connections to the peer that were lost.", "Remote", PEER_NUMBER(lost_connections));
    head(out, "etcd_network_peer_round_trip_time_seconds", "histogram",
         "TCP round-trip time to the peer, sampled from the kernel every 5 s.");
    for (size_t i = 0; i < f->peer_count; i++) {
        char id[17];
        (void)snprintf(id, sizeof id, "%" PRIx64, f->peers[i].member_id);
        buckets(out, "etcd_network_peer_round_trip_time_seconds", "To", id, &f->peers[i].round_trip_us,
                HISTOGRAM_TIMES);
    }
    per_pair(f, member_id, out, "etcd_network_known_peers", "This member and the peers that it knows.", true);
    per_pair(f, member_id, out, "etcd_network_active_peers", "Whether there is a connection to the peer.", false);
}

/* ---- gRPC ------------------------------------------------------------------------------------------- */

static const char *const code_names[METRICS_CODES] = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

static const char *grpc_type_of(const struct method *m)
{
    if (m->client_streams) {
        return "bidi_stream";
    }
    return m->server_streams ? "server_stream" : "unary";
}

/* The labels grpc_service, grpc_method and grpc_type of a method. */
static void method_labels(const struct method *m, char out[160])
{
    const char *slash = strrchr(m->path, '/');
    const char *type = grpc_type_of(m);
    (void)snprintf(out, 160, "grpc_service=\"%.*s\",grpc_method=\"%s\",grpc_type=\"%s\"", (int)(slash - m->path) - 1,
                   m->path + 1, slash + 1, type);
}

/* Write one sample per method. */
static void per_method(struct buffer *out, const char *name, const char *help, const uint64_t values[METRICS_METHODS])
{
    char labels[160];
    head(out, name, "counter", help);
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        method_labels(method_of_kind((enum method_kind)i), labels);
        buffer_printf(out, "%s{%s} %" PRIu64 "\n", name, labels, values[i]);
    }
}

/* Only for methods that were called, because a histogram has many lines. */
static void write_handling(const struct metrics_clients *c, struct buffer *out)
{
    char labels[160];
    bool any = false;
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        const struct method *m = method_of_kind((enum method_kind)i);
        if (c->handling_us[i].count > 0) {
            if (!any) {
                head(out, "grpc_server_handling_seconds", "histogram",
                     "RPC latency, from the request headers to the end of the response.");
            }
            any = true;
            method_labels(m, labels);
            buckets_with(out, "grpc_server_handling_seconds", view_of_text(labels), &c->handling_us[i],
                         HISTOGRAM_TIMES);
        }
    }
}

static void write_versions(const struct metrics_clients *c, struct buffer *out)
{
    static const char name[] = "etcd_server_client_requests_total";
    if (c->versions[0].name[0] != 0) { /* a name without samples is not written */
        head(out, name, "counter", "gRPC requests by client library version.");
    }
    for (size_t i = 0; i < METRICS_VERSIONS; i++) {
        const struct metrics_version *v = &c->versions[i];
        if (v->unary > 0) {
            buffer_printf(out, "%s{client_api_version=\"%s\",type=\"unary\"} %" PRIu64 "\n", name, v->name, v->unary);
        }
        if (v->streams > 0) {
            buffer_printf(out, "%s{client_api_version=\"%s\",type=\"stream\"} %" PRIu64 "\n", name, v->name,
                          v->streams);
        }
    }
}

static void write_grpc(const struct metrics_clients *c, struct buffer *out)
{
    char labels[160];
    _Static_assert(METHOD_COUNT <= METRICS_METHODS, "every kind of method has its place");
    per_method(out, "grpc_server_started_total", "RPCs started.", c->started);
    per_method(out, "grpc_server_msg_received_total", "Messages received.", c->messages_received);
    per_method(out, "grpc_server_msg_sent_total", "Messages sent.", c->messages_sent);
    write_handling(c, out);
    write_versions(c, out);
    head(out, "grpc_server_handled_total", "counter", "RPCs completed, by status code.");
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        const struct method *m = method_of_kind((enum method_kind)i);
        for (size_t k = 0; k < METRICS_CODES; k++) {
            if (k == 0 || c->handled[i][k] > 0) {
                method_labels(m, labels);
                buffer_printf(out, "grpc_server_handled_total{%s,grpc_code=\"%s\"} %" PRIu64 "\n", labels,
                              code_names[k], c->handled[i][k]);
            }
        }
    }
    counter(out, "etcd_network_client_grpc_received_bytes_total", "Bytes of request messages.", c->received_bytes);
    counter(out, "etcd_network_client_grpc_sent_bytes_total", "Bytes of response messages.", c->sent_bytes);
}

/* ---- our own ---------------------------------------------------------------------------------------- */

static void write_actors(const struct node_metrics *f, struct buffer *out)
{
    static const struct {
        const char *name, *type, *help;
    } heads[] = {
        {"holdfast_actor_messages_total", "counter", "Messages handled by each thread of the node."},
        {"holdfast_actor_rounds_total", "counter", "Event loop iterations per thread, each with one flush."},
        {"holdfast_actor_busy_seconds_total", "counter", "Time each thread spent in its handlers."},
        {"holdfast_actor_queue_length", "gauge", "Messages queued for each thread."},
    };
    for (size_t h = 0; h < ARRAY_COUNT(heads); h++) {
        head(out, heads[h].name, heads[h].type, heads[h].help);
        for (size_t i = 0; i < f->actor_count; i++) {
            const struct actor_figures *a = &f->actors[i];
            const uint64_t values[] = {a->messages, a->rounds, a->busy_us, a->queued};
            buffer_printf(out, "%s", heads[h].name);
            put_label(out, "actor", a->name, "{", "}");
            if (h == 2) {
                buffer_printf(out, " %.9g\n", (double)values[h] * 1e-6);
            } else {
                buffer_printf(out, " %" PRIu64 "\n", values[h]);
            }
        }
    }
    head(out, "holdfast_actor_queue_wait_seconds", "histogram", "Time messages spent in each thread's queue.");
    for (size_t i = 0; i < f->actor_count; i++) {
        buckets(out, "holdfast_actor_queue_wait_seconds", "actor", f->actors[i].name, &f->actors[i].wait_us,
                HISTOGRAM_TIMES);
    }
}

static uint64_t timestamp_s(const struct node_metrics *f, uint64_t at_us)
{
    return at_us == 0 ? 0 : (at_us + f->wall_offset_us) / 1000000;
}

/* The figures are those of all replicas together, or of the worst one. */
static void write_checks(const struct node_metrics *f, struct buffer *out)
{
    static const char progress[] = "holdfast_scan_progress_ratio";
    uint64_t damaged = 0, disputed = 0, unchecked = 0, repairs = 0, repaired_us = 0, permille = 0;
    uint64_t scanned_us = f->check_count > 0 ? UINT64_MAX : 0, compared_us = UINT64_MAX;
    for (size_t i = 0; i < f->check_count; i++) {
        const struct replica_check *c = &f->checks[i];
        damaged += condition_lacks_table(c->condition);
        disputed += c->condition == CONDITION_DISPUTED;
        unchecked += !condition_lacks_table(c->condition) && !c->has_checksums;
        repairs += c->repairs;
        repaired_us = MAX(c->repaired_us, repaired_us);
        permille += c->scanned_us == 0 && c->scan_permille == 1000 ? 0 : c->scan_permille;
        scanned_us = MIN(c->scanned_us, scanned_us);
        if (c->members > 1) {
            compared_us = MIN(c->compared_us, compared_us);
        }
    }
    gauge(out, "holdfast_replicas_damaged", "Replicas with a corrupt kv.db that has not been replaced yet.", damaged);
    gauge(out, "holdfast_replicas_disputed",
          "Replicas that diverge from another member's, with no majority to decide which is correct.", disputed);
    gauge(out, "holdfast_replicas_without_checksums", "Replicas with rows that have no checksum yet.", unchecked);
    counter(out, "holdfast_repairs_total", "Corrupt kv.db files replaced, including before the last restart.", repairs);
    gauge(out, "holdfast_repair_completed_timestamp_seconds",
          "Unix time of the last completed repair, or 0 if none since startup.", timestamp_s(f, repaired_us));
    head(out, progress, "gauge", "Progress of the current scrub, from 0 to 1; 1 between scrubs.");
    buffer_printf(out, "%s %.3f\n", progress, (double)permille / 1000 / (double)MAX(f->check_count, (size_t)1));
    gauge(out, "holdfast_scan_completed_timestamp_seconds",
          "Unix time since which every replica has completed a scrub, or 0 if not since startup.",
          timestamp_s(f, scanned_us));
    if (compared_us != UINT64_MAX) {
        gauge(out, "holdfast_comparison_completed_timestamp_seconds",
              "Unix time since which a majority has confirmed every replica, or 0 if not since startup.",
              timestamp_s(f, compared_us));
    }
}

/* Only if a backup service has reported. */
static void write_backup(const struct node_metrics *f, struct buffer *out)
{
    static const char verified[] = "holdfast_backup_verified_age_seconds";
    const struct backup_ages ages = f->backup.ages;
    const struct backup_service *service = &f->backup_service;
    if (!f->backup.last.has_report) {
        return;
    }
    gauge(out, "holdfast_backup_unarchived_seconds",
          "Age of the oldest unarchived change (the current RPO), or 0 if there is none.", ages.unarchived_ms / 1000);
    head(out, verified, "gauge", "Time since a test restore last matched the cluster's hash, or +Inf if never.");
    if (ages.verified_ago_ms == 0) {
        buffer_printf(out, "%s +Inf\n", verified);
    } else {
        buffer_printf(out, "%s %" PRIu64 "\n", verified, ages.verified_ago_ms / 1000);
    }
    gauge(out, "holdfast_backup_silent_seconds", "Time since the active backup service last reported.",
          ages.silent_ms / 1000);
    gauge(out, "holdfast_backup_has_problem", "Whether the backup service's last report contained a problem.",
          f->backup.last.report.problem[0] != '\0');
    gauge(out, "holdfast_backup_uncopied_seconds",
          "Age of the oldest archived change not yet in a full backup, or 0 if there is none.",
          ages.uncopied_ms / 1000);
    gauge(out, "holdfast_backup_copy_overdue",
          "Whether a full backup is long overdue, given this member's backup.full_every_s.",
          service->configured && ages.uncopied_ms / 1000 > backup_uncopied_limit_s(service->full_every_s));
    uint64_t limit_s = backup_unverified_limit_s(service->configured ? service->verify_every_s : 0, service->lacks_key);
    gauge(out, "holdfast_backup_verification_overdue",
          "Whether the last backup verification failed or the next one is long overdue.",
          ages.verification_failed || ages.unverified_ms / 1000 > limit_s);
}

/* Only if the node runs several groups. */
static void write_groups(const struct node_metrics *f, struct buffer *out)
{
    static const struct {
        const char *name, *type, *help;
    } heads[] = {
        {"holdfast_group_has_leader", "gauge", "Whether a leader of the Raft group is known."},
        {"holdfast_group_is_leader", "gauge", "Whether this member leads the Raft group."},
        {"holdfast_group_term", "gauge", "Current Raft term of the group."},
        {"holdfast_group_leader_changes_total", "counter", "Leader changes in the group seen by this member."},
        {"holdfast_group_commit_index", "gauge", "Highest committed index of the group's log."},
        {"holdfast_group_applied_index", "gauge", "Highest applied index of the group's log."},
        {"holdfast_group_revision", "gauge", "The newest revision of the group's keys."},
        {"holdfast_group_writes_total", "counter",
         "Puts, deletes and transactions applied to the group on this member."},
        {"holdfast_group_db_bytes", "gauge", "Size of the group's kv.db."},
    };
    for (size_t h = 0; f->group_count > 1 && h < ARRAY_COUNT(heads); h++) {
        head(out, heads[h].name, heads[h].type, heads[h].help);
        for (size_t i = 0; i < f->group_count; i++) {
            const struct metrics_group *g = &f->groups[i];
            const uint64_t values[ARRAY_COUNT(heads)] = {g->has_leader,         g->leads,        g->term,
                                                         g->leader_changes,     g->commit_index, g->applied_index,
                                                         (uint64_t)g->revision, g->writes,       g->file_bytes};
            buffer_printf(out, "%s{group=\"%" PRIu32 "\"} %" PRIu64 "\n", heads[h].name, g->group, values[h]);
        }
    }
}

uint64_t metrics_wanted_bytes(const struct node_metrics *metrics)
{
    uint64_t largest_bytes = 0;
    for (size_t i = 0; i < metrics->group_count; i++) {
        largest_bytes = MAX(metrics->groups[i].used_bytes, largest_bytes);
    }
    return largest_bytes / 4 + 4 * metrics->low_space_bytes;
}

static void write_own(const struct node_metrics *f, struct buffer *out)
{
    head(out, "holdfast_build_info", "gauge", "The version of holdfast that this member runs, as a label.");
    buffer_printf(out, "holdfast_build_info{version=\"" HOLDFAST_VERSION "\"} 1\n");
    head(out, "holdfast_member_info", "gauge", "Cluster and member name, as labels.");
    put_label(out, "cluster_name", f->cluster, "holdfast_member_info{", ",");
    put_label(out, "member", f->node, "", "} 1\n");
    gauge(out, "holdfast_members", "Number of cluster members.", f->configuration.count);
    gauge(out, "holdfast_groups_at_risk", "Raft groups that can lose quorum if one more member fails.",
          f->outlook.at_risk_count);
    gauge(out, "holdfast_backup_configured", "Whether backup.to is set.", f->backup_service.configured);
    gauge(out, "holdfast_backup_idle_failing",
          "Whether this member's idle backup service would be unable to take over.",
          f->backup_service.problem[0] != '\0');
    head(out, "holdfast_clock_seconds", "gauge", "Unix time on this member's clock.");
    buffer_printf(out, "holdfast_clock_seconds %.3f\n", (double)(f->now_us + f->wall_offset_us) * 1e-6);
    gauge(out, "holdfast_feature_level", "Feature level in use by the cluster, which all members support.",
          f->raft.feature_level);
    gauge(out, "holdfast_feature_level_understood", "Highest feature level that this member supports.",
          FEATURE_LEVEL_NEWEST);
    times(out, "holdfast_write_seconds",
          "Write latency from request to response, including Raft, disk, quorum and apply.", &f->clients.write_us);
    head(out, "holdfast_write_stage_seconds", "histogram",
         "Write latency on this member by stage. disk: until durable locally; commit: until known to be committed "
         "(overlaps with disk); apply: from commit until applied.");
    buckets(out, "holdfast_write_stage_seconds", "stage", "disk", &f->write_disk_us, HISTOGRAM_TIMES);
    buckets(out, "holdfast_write_stage_seconds", "stage", "commit", &f->write_commit_us, HISTOGRAM_TIMES);
    buckets(out, "holdfast_write_stage_seconds", "stage", "apply", &f->write_apply_us, HISTOGRAM_TIMES);
    if (f->space.free_bytes != 0 || f->space.low) {
        gauge(out, "holdfast_disk_free_bytes", "Free space on the data directory's file system.", f->space.free_bytes);
        gauge(out, "holdfast_disk_wanted_bytes", "Free space needed for snapshots and repairs.",
              metrics_wanted_bytes(f));
        gauge(out, "holdfast_disk_reserve_bytes", "Additional space held by the reserve file.", f->space.reserve_bytes);
        gauge(out, "holdfast_disk_low_space", "Whether this member is low on disk space.", f->space.low);
    }
    if (f->space.limits_inodes) {
        gauge(out, "holdfast_disk_free_inodes", "Free inodes on the data directory's file system.",
              f->space.free_inodes);
    }
    gauge(out, "holdfast_cluster_low_space", "Whether writes that need disk space are rejected.",
          f->raft.cluster_low_space);
    gauge(out, "holdfast_disk_hangs", "Whether a disk write has been pending for longer than raft.disk_stall_ms.",
          f->disk_hangs);
    head(out, "holdfast_disk_oldest_write_seconds", "gauge", "Age of the oldest log write that is not yet durable.");
    buffer_printf(out, "holdfast_disk_oldest_write_seconds %" PRIu64 ".%06" PRIu64 "\n", f->raft.disk_age_us / 1000000,
                  f->raft.disk_age_us % 1000000);
    gauge(out, "holdfast_apply_step_rows_max",
          "Most rows that one entry or one slice of a read has read since startup.", f->step_rows_max);
    gauge(out, "holdfast_overlay_bytes", "Size of cached values and of changes not yet flushed to kv.db.",
          f->overlay_bytes);
    gauge(out, "holdfast_key_cache_bytes", "Size of the key cache, limited per group by kv.key_cache_bytes_max.",
          f->key_cache_bytes);
    gauge(out, "holdfast_leases", "Leases.", f->lease_count);
    gauge(out, "holdfast_client_connections", "Open client connections.", f->clients.connections);
    gauge(out, "holdfast_client_calls", "Client requests in flight.", f->clients.calls);
}

/* The figures of the actors that write the files. */
static void write_files(const struct node_metrics *f, struct buffer *out)
{
    uint64_t file_bytes = f->kv_db.file_bytes;
    uint64_t used_bytes = f->kv_db.used_bytes;
    for (size_t i = 0; i < f->group_count; i++) {
        file_bytes += f->groups[i].group != 0 ? f->groups[i].file_bytes : 0; /* kv_db is of group 0 */
        used_bytes += f->groups[i].group != 0 ? f->groups[i].used_bytes : 0;
    }
    gauge(out, "etcd_mvcc_db_total_size_in_bytes", "Size of kv.db.", file_bytes);
    gauge(out, "etcd_mvcc_db_total_size_in_use_in_bytes", "Size of kv.db without free pages.", used_bytes);
    if (f->space.free_bytes != 0) { /* there is no quota, but the free space limits growth just the same */
        gauge(out, "etcd_server_quota_backend_bytes", "Size of kv.db plus the free space on its file system.",
              file_bytes + f->space.free_bytes);
    }
    times(out, "etcd_disk_wal_fsync_duration_seconds", "Latency of raft.db transactions, including the fsync.",
          &f->log_commit_us);
    counter(out, "etcd_disk_wal_write_bytes_total", "Bytes of entries written to raft.db.", f->log_bytes);
    times(out, "etcd_disk_backend_commit_duration_seconds", "Latency of kv.db transactions, including the commit.",
          &f->flush_commit_us);
    counts(out, "holdfast_group_commit_appends", "Appends batched per raft.db transaction.", &f->log_batch);
    counts(out, "holdfast_flush_changes", "Changes batched per kv.db transaction.", &f->flush_changes);
    const struct {
        const char *name;
        const struct db_figures *db;
    } files[] = {{"raft.db", &f->log_db}, {"kv.db", &f->kv_db}};
    head(out, "holdfast_wal_bytes", "gauge", "Bytes in use in each database's WAL.");
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        buffer_printf(out, "holdfast_wal_bytes{file=\"%s\"} %" PRIu64 "\n", files[i].name, files[i].db->wal_bytes);
    }
    head(out, "holdfast_wal_pinned_seconds", "gauge",
         "How long the oldest reader has pinned the WAL, or 0 if it is not pinned.");
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        buffer_printf(out, "holdfast_wal_pinned_seconds{file=\"%s\"} %.9g\n", files[i].name,
                      (double)files[i].db->pinned_us * 1e-6);
    }
    head(out, "holdfast_checkpoints_total", "counter", "WAL checkpoints per database.");
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        buffer_printf(out, "holdfast_checkpoints_total{file=\"%s\"} %" PRIu64 "\n", files[i].name,
                      files[i].db->checkpoints);
    }
    head(out, "holdfast_db_bytes", "gauge", "Size of each file.");
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        buffer_printf(out, "holdfast_db_bytes{file=\"%s\"} %" PRIu64 "\n", files[i].name, files[i].db->file_bytes);
    }
}

/* Only the leader knows this. */
static void write_silence(const struct node_metrics *f, struct buffer *out)
{
    static const char name[] = "holdfast_member_silent_seconds";
    head(out, name, "gauge", "Time since this leader last heard from the member, or 0 if within the election timeout.");
    for (size_t i = 0; i < f->report.member_count; i++) {
        const struct pilot_member *seen = &f->report.members[i].seen;
        int at = configuration_find(&f->configuration, seen->id);
        if (at >= 0) {
            buffer_printf(out, "%s", name);
            put_label(out, "member", f->configuration.members[at].name, "{", "}");
            buffer_printf(out, " %.3f\n", (double)seen->silent_us * 1e-6);
        }
    }
}

static const char *member_name(const struct node_metrics *f, uint64_t id)
{
    int at = configuration_find(&f->configuration, id);
    return at >= 0 ? f->configuration.members[at].name : "";
}

static void write_sickness(const struct node_metrics *f, uint64_t member_id, struct buffer *out)
{
    static const char aside[] = "holdfast_member_aside", write[] = "holdfast_disk_write_seconds";
    const struct member_aside *own = sickness_report_find(&f->sickness, member_id);
    struct sickness sickness = own != NULL ? own->sickness : (struct sickness){.kind = SICK_NOT};
    head(out, aside, "gauge",
         "Whether this member is degraded (aside). The labels give the reason and, for a bad link, the peer.");
    buffer_printf(out, "%s{reason=\"%s\"", aside, sickness_name(sickness.kind));
    put_label(out, "peer", member_name(f, sickness.other), ",", "}");
    buffer_printf(out, " %d\n", own != NULL);
    gauge(out, "holdfast_sends_clients_away", "Whether this member is shedding clients to other members.",
          own != NULL && own->sends_away);
    if (f->sickness.disk_write_us != 0) {
        head(out, write, "gauge", "Recent disk write latency, which this member compares with its peers'.");
        buffer_printf(out, "%s %.6f\n", write, (double)f->sickness.disk_write_us * 1e-6);
    }
}

/* Only for the links that have figures. */
static void write_links(const struct node_metrics *f, struct buffer *out)
{
    static const struct {
        const char *name, *help;
    } heads[] = {
        {"holdfast_link_round_trip_seconds", "Minimum recent round-trip time to the peer."},
        {"holdfast_link_delayed_ratio", "Fraction of recent round trips slow enough to indicate packet loss."},
    };
    for (size_t h = 0; h < ARRAY_COUNT(heads); h++) {
        size_t written = 0;
        for (size_t i = 0; i < f->sickness.link_count; i++) {
            const struct link_figures *link = &f->sickness.links[i];
            const double values[] = {link->round_trip_us * 1e-6, link->delayed_permille * 1e-3};
            const char *peer = member_name(f, link->id);
            if (link->silent || link->round_trip_us == 0 || peer[0] == '\0') {
                continue;
            }
            if (written++ == 0) {
                head(out, heads[h].name, "gauge", heads[h].help);
            }
            buffer_printf(out, "%s", heads[h].name);
            put_label(out, "peer", peer, "{", "}");
            buffer_printf(out, " %.9g\n", values[h]);
        }
    }
}

/* ---- process ---------------------------------------------------------------------------------------- */

static void write_process(const struct process_metrics *p, struct buffer *out)
{
    const struct {
        const char *name, *help;
        int64_t value;
    } numbers[] = {
        {"process_resident_memory_bytes", "Resident memory.", p->resident_bytes},
        {"process_virtual_memory_bytes", "Virtual memory.", p->virtual_bytes},
        {"process_open_fds", "Open file descriptors.", p->open_fds},
        {"process_max_fds", "Maximum number of open file descriptors.", p->max_fds},
        {"os_fd_used", "Open file descriptors.", p->open_fds},
        {"os_fd_limit", "Maximum number of open file descriptors.", p->max_fds},
    };
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        if (numbers[i].value >= 0) {
            gauge(out, numbers[i].name, numbers[i].help, (uint64_t)numbers[i].value);
        }
    }
    if (p->cpu_s >= 0) {
        head(out, "process_cpu_seconds_total", "counter", "Total user and system CPU time.");
        buffer_printf(out, "process_cpu_seconds_total %.9g\n", p->cpu_s);
    }
    if (p->start_s >= 0) {
        head(out, "process_start_time_seconds", "gauge", "Process start time, in seconds since the Unix epoch.");
        buffer_printf(out, "process_start_time_seconds %.3f\n", p->start_s);
    }
}

/* If the names are hidden, one sample stands for the certificate that expires first. */
static void write_expiring_clients(const struct expiring_clients *clients, bool hidden, struct buffer *out)
{
    static const char name[] = "holdfast_tls_client_certificate_remaining_seconds";
    head(out, name, "gauge", "Time until the certificate of a connected client expires, if it is less than 14 days.");
    int64_t least_s = INT64_MAX;
    for (size_t i = 0; i < clients->count; i++) {
        least_s = MIN(clients->items[i].remaining_s, least_s);
    }
    for (size_t i = 0; i < (hidden ? MIN(clients->count, (size_t)1) : clients->count); i++) {
        buffer_printf(out, "%s", name);
        put_label(out, "client", hidden ? EXPIRING_CLIENT_HIDDEN : clients->items[i].name, "{", "}");
        buffer_printf(out, " %" PRId64 "\n", hidden ? least_s : clients->items[i].remaining_s);
    }
}

static void write_tls(const struct metrics_tls *tls, bool hides_clients, struct buffer *out)
{
    static const char remaining[] = "holdfast_tls_certificate_remaining_seconds";
    static const char handshakes[] = "holdfast_tls_handshakes_total";
    head(out, remaining, "gauge", "Time until a certificate in use expires.");
    for (size_t i = 0; i < tls->certificates.count; i++) {
        const struct certificate_fact *fact = &tls->certificates.items[i];
        buffer_printf(out, "%s{certificate=\"%s\"} %" PRId64 "\n", remaining, fact->name, fact->remaining_s);
    }
    write_expiring_clients(&tls->expiring_clients, hides_clients, out);
    gauge(out, "holdfast_tls_files_invalid", "1 if changed certificate files cannot be used.",
          tls->certificates.files_invalid);
    head(out, handshakes, "counter", "TLS handshakes on the client port.");
    buffer_printf(out, "%s{result=\"full\"} %" PRIu64 "\n", handshakes, tls->full_handshakes);
    buffer_printf(out, "%s{result=\"resumed\"} %" PRIu64 "\n", handshakes, tls->resumed_handshakes);
    buffer_printf(out, "%s{result=\"failed\"} %" PRIu64 "\n", handshakes, tls->failed_handshakes);
    gauge(out, "holdfast_tls_plain_connections", "Open plaintext client connections.", tls->plain_connections);
}

static void write_zones(const struct outlook *outlook, struct buffer *out)
{
    static const char name[] = "holdfast_zone_loss_survived";
    if (outlook->zone_count > 0) {
        head(out, name, "gauge", "1 if every Raft group would keep quorum after losing this zone.");
    }
    for (size_t i = 0; i < outlook->zone_count; i++) {
        buffer_printf(out, "%s", name);
        put_label(out, "zone", outlook->zones[i].name, "{", "}");
        buffer_printf(out, " %d\n", outlook->zones[i].needed_by[0] == '\0');
    }
}

static void write_catch_ups(const struct node_metrics *f, uint64_t member_id, struct buffer *out)
{
    enum { PHASE, DONE, SIZE, RATE, LEFT, ATTEMPT, STALLED, THROTTLES, GAUGES };
    static const struct {
        const char *name, *help;
    } gauges[GAUGES] = {
        [PHASE] = {"holdfast_catch_up_info", "Catch-up phase of a replica and its last failure, as labels."},
        [DONE] = {"holdfast_catch_up_done_bytes", "Bytes completed in the current catch-up phase."},
        [SIZE] = {"holdfast_catch_up_size_bytes", "Total bytes in the current catch-up phase."},
        [RATE] = {"holdfast_catch_up_bytes_per_second", "Catch-up throughput over the last few seconds."},
        [LEFT] = {"holdfast_catch_up_remaining_seconds", "Estimated time remaining in the current catch-up phase."},
        [ATTEMPT] = {"holdfast_catch_up_attempt",
                     "Snapshot attempt number, or 0 if the replica has not needed a snapshot."},
        [STALLED] = {"holdfast_catch_up_stalled", "Whether the replica has stopped making progress."},
        [THROTTLES] = {"holdfast_catch_up_throttles",
                       "Whether the leader is throttling writes so that the replica can catch up."},
    };
    for (size_t g = 0; g < GAUGES && f->catch_up_count > 0; g++) {
        head(out, gauges[g].name, "gauge", gauges[g].help);
        for (const struct catch_up *c = f->catch_ups; c < f->catch_ups + f->catch_up_count; c++) {
            const uint64_t values[GAUGES] = {
                [PHASE] = 1,        [DONE] = c->done_bytes, [SIZE] = c->total_bytes, [RATE] = c->bytes_per_second,
                [LEFT] = c->left_s, [ATTEMPT] = c->attempt, [STALLED] = c->stalled,  [THROTTLES] = c->throttles};
            /* A node that joins has no member list until its snapshot is installed. */
            const char *name = c->member == member_id ? f->node : member_name(f, c->member);
            if (name[0] == '\0' || (g == LEFT && c->left_s == CATCH_UP_UNKNOWN_S)) {
                continue;
            }
            buffer_printf(out, "%s{group=\"%" PRIu32 "\"", gauges[g].name, c->group);
            put_label(out, "member", name, ",", "");
            if (g == PHASE) {
                put_label(out, "phase", catch_up_phase_text(c->phase), ",", "");
                put_label(out, "cause", catch_up_cause_text(c->cause), ",", "");
            }
            buffer_printf(out, "} %" PRIu64 "\n", values[g]);
        }
    }
}

void metrics_write(const struct node_metrics *metrics, const struct metrics_keys *keys,
                   const struct process_metrics *process, uint64_t member_id, struct buffer *out)
{
    write_server(metrics, member_id, out);
    write_store(metrics, keys, out);
    write_peers(metrics, member_id, out);
    write_grpc(&metrics->clients, out);
    write_actors(metrics, out);
    write_own(metrics, out);
    write_sickness(metrics, member_id, out);
    write_links(metrics, out);
    if (!metrics->disk_hangs && !metrics->avoids_disk) {
        write_files(metrics, out);
    }
    if (metrics->report.leads) {
        write_silence(metrics, out);
    }
    write_checks(metrics, out);
    write_catch_ups(metrics, member_id, out);
    write_backup(metrics, out);
    write_groups(metrics, out);
    write_zones(&metrics->outlook, out);
    if (keys->partitions > 0) {
        gauge(out, "holdfast_partitions", "Number of partitions.", keys->partitions);
        gauge(out, "holdfast_partitions_without_leader", "Partitions with no leader that this member can reach.",
              keys->partitions_without_leader);
        gauge(out, "holdfast_partitions_held",
              "Partitions blocked on a transaction that a leaderless partition must decide.", keys->partitions_held);
    }
    if (metrics->tls.certificates.count > 0) {
        write_tls(&metrics->tls, keys->hides_clients, out);
    }
    write_process(process, out);
}
