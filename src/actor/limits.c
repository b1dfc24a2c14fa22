/* SPDX-License-Identifier: Apache-2.0 */
/*
 * limits.c: adds up the limits, in the order in which a put passes through the node.
 *
 * Payloads are copied for each receiver, so several lines may count one entry: for its request, the log, each peer and
 * apply. Each copy is counted where it is held.
 */
#include "limits.h"

#include "entry.h"
#include "kv.h"

#define BATCHES_OF_KV          2  /* one open, one being written to kv.db */
#define DESCRIPTORS_OF_THREAD  3  /* epoll, eventfd, timerfd; actors that share a thread share them */
#define DESCRIPTORS_OF_PEER    8  /* connected, accepted, one half open, and its resolver's */
#define DESCRIPTORS_OF_PROCESS 64 /* listeners, connections in their handshake, stderr, lock, watchdog, and a reserve */
#define THREADS_BESIDE         10 /* timer, raft, log, apply, watch, flush, snapshot, listener, logger, supervisor */

static void add(struct limits *l, const char *holder, const char *what, const char *through, uint64_t messages,
                uint64_t bytes)
{
    ASSERT(l->count < LIMITS_LINES_MAX);
    ASSERT(bytes <= UINT64_MAX - l->bytes);
    ASSERT(messages <= UINT64_MAX - l->messages);
    l->lines[l->count++] = (struct limit_line){
        .holder = holder,
        .what = what,
        .through = through,
        .messages = messages,
        .bytes = bytes,
    };
    l->messages += messages;
    l->bytes += bytes;
}

/* A limit that holds for each Raft group by itself. */
static void add_for_replica(struct limits *l, const char *holder, const char *what, const char *through,
                            uint64_t messages, uint64_t bytes)
{
    add(l, holder, what, through, messages, bytes);
    l->replica_messages += messages;
    l->replica_bytes += bytes;
}

void limits_compute(const struct config *c, const struct limits_fixed *fixed, struct limits *out)
{
    uint64_t peers = c->member_count > 0 ? (uint64_t)c->member_count - 1 : 0;
    uint64_t connections = c->client_connections_max;
    *out = (struct limits){.fixed = *fixed, .memory_bytes = c->memory.bytes};

    /* A request is one message at a time: it moves from client to raft to apply and back. A large answer to a read
     * holds two parts of itself. */
    add(out, "client", "requests and answers in progress",
        "credits: client.requests_in_flight_max, client.bytes_in_flight_max", c->client_requests_in_flight_max,
        c->client_bytes_in_flight_max);
    add(out, "client", "long-lived calls; their bytes are counted above", "credits: client.streams_max",
        c->client_streams_max, 0);
    add(out, "client", "connections: their state, and some output for each that does not read",
        "credits: client.connections_max; nothing is read from a blocked one", connections,
        connections * fixed->connection_bytes);
    add(out, "client", "more output for connections that do not read", "then each has the least", 0,
        c->client_threads * fixed->waiting_output_bytes);

    add(out, "client", "keepalives that wait for their turn", "a bound per client thread, then refusal", 0,
        c->client_threads * fixed->keepalive_bytes);
    add(out, "raft", "keepalives that are not committed", "further ones wait for the log", 0, fixed->renewal_bytes);
    add(out, "client", "TLS sessions", "new ones replace the oldest", 0, fixed->tls_session_bytes);

    add(out, "client", "load by user, address, prefix and key", "new names replace the lightest", 0,
        c->client_threads * fixed->tally_bytes);
    add(out, "client", "the history of metrics", "new samples replace the oldest", 0, fixed->history_bytes);
    add(out, "client", "sessions, passwords that wait, lines for the audit log",
        "a bound for each, then some are dropped", 0, fixed->access_bytes);

    add_for_replica(out, "raft", "entries not yet committed", "raft.uncommitted_bytes_max, then refusal", 0,
                    c->raft.uncommitted_bytes_max);
    add_for_replica(out, "raft", "applied entries kept for followers", "raft.cache_bytes_max", 0,
                    c->raft.cache_bytes_max);

    /* The log actor holds copies of uncommitted entries that are not on the disk yet, and one answer to a read for
     * each lagging follower. */
    add_for_replica(out, "log", "entries to be written", "raft.uncommitted_bytes_max", 0,
                    c->raft.uncommitted_bytes_max);
    add_for_replica(out, "log", "entries read for lagging followers", "one read for each of the others", peers,
                    peers * (MAX(c->raft.window_bytes, c->raft.append_bytes_max) + c->request_bytes_max));

    add_for_replica(out, "peers", "appends in flight", "raft.window_bytes for each of the others", 0,
                    peers * (c->raft.window_bytes + c->raft.append_bytes_max));
    add(out, "peers", "encoded and not yet taken by the socket", "beyond the bound messages are dropped", 0,
        peers * (fixed->peer_unsent_bytes + fixed->peer_frame_bytes));
    add(out, "peers", "a frame being read, and its message", "largest frame", peers,
        peers * 2 * fixed->peer_frame_bytes);

    add_for_replica(out, "apply", "committed entries to be applied", "raft.apply_bytes_max", 0,
                    c->raft.apply_bytes_max);
    add_for_replica(out, "apply", "changes that kv.db does not have yet", "kv.overlay_bytes_max, then waiting", 0,
                    c->kv.overlay_bytes_max);
    add_for_replica(out, "apply", "newest rows kept for reads", "kv.cache_bytes_max", 0, c->kv.cache_bytes_max);
    add_for_replica(out, "apply", "keys kept without values", "kv.key_cache_bytes_max", 0, c->kv.key_cache_bytes_max);
    add_for_replica(out, "apply", "key counts and lock queues", "then reads scan more keys", 0,
                    KV_COUNTS_BYTES_MAX + KV_WAIT_QUEUES_BYTES_MAX);
    /* The entry that fills a batch is part of it, so a batch may be larger by one request. */
    add_for_replica(out, "flush", "batches, open and being written", "kv.flush_bytes_max each", BATCHES_OF_KV,
                    BATCHES_OF_KV * (c->kv.flush_bytes_max + c->request_bytes_max));
    add(out, "flush", "pages kept for the next batch of group 0", "a larger batch keeps none", 0,
        mem_cut(KV_WRITER_KEPT_BYTES_MAX, c->memory.cut_permille));

    /* The ring keeps at least the changes that kv.db lacks, which the lines for apply count. This is the rest. */
    add_for_replica(out, "watch", "newest changes", "watch.ring_bytes_max, and what kv.db lacks", 0,
                    c->watch.ring_bytes_max + c->kv.overlay_bytes_max);
    add_for_replica(out, "watch", "changes on their way from apply", "then apply stops recording", 0,
                    mem_cut(fixed->watch_changes_bytes, c->memory.cut_permille) + c->raft.apply_bytes_max);
    add_for_replica(out, "watch", "responses on their way to sockets",
                    "watch.bytes_max; a stream without credit lags and is served from history", 0,
                    c->watch.bytes_max + c->watch.response_bytes_max);

    add(out, "logger", "lines to be written, and the newest events", "credits; further lines are dropped and counted",
        fixed->logger_lines, fixed->logger_lines * fixed->logger_line_bytes);

    out->connections = connections;
    out->descriptors =
        connections + peers * DESCRIPTORS_OF_PEER +
        (THREADS_BESIDE + c->client_threads + fixed->peer_slots + fixed->shared_threads) * DESCRIPTORS_OF_THREAD +
        fixed->databases_descriptors + DESCRIPTORS_OF_PROCESS;
}

void limits_resize_replicas(struct limits *limits, const struct config *config)
{
    struct limits resized;
    limits_compute(config, &limits->fixed, &resized);
    limits->bytes = limits->bytes - limits->replica_bytes + resized.replica_bytes;
    limits->replica_bytes = resized.replica_bytes;
}

uint64_t limits_connections(const struct limits *limits, uint64_t allowed)
{
    uint64_t others = limits->descriptors - limits->connections;
    if (allowed >= limits->descriptors) {
        return limits->connections;
    }
    uint64_t left = allowed > 2 * others ? allowed - others : allowed / 2;
    return MIN(left, limits->connections);
}

void limits_log_sum(const struct limits *limits, uint64_t replicas)
{
    uint64_t data_groups = replicas - 1;
    log_event(LOG_NOTICE, "sum of all limits",
              "bytes=%" PRIu64 " messages=%" PRIu64 " descriptors=%" PRIu64 " groups=%" PRIu64 " memory_bytes=%" PRIu64,
              limits->bytes + data_groups * limits->replica_bytes,
              limits->messages + data_groups * limits->replica_messages,
              limits->descriptors + data_groups * limits->fixed.replica_descriptors, replicas, limits->memory_bytes);
}

void limits_log(const struct limits *limits, uint64_t allowed)
{
    for (size_t i = 0; i < limits->count; i++) {
        const struct limit_line *line = &limits->lines[i];
        log_event(LOG_DEBUG, "limit", "holder=%s bytes=%" PRIu64 " messages=%" PRIu64 " what=\"%s\" through=\"%s\"",
                  line->holder, line->bytes, line->messages, line->what, line->through);
    }
    limits_log_sum(limits, 1);
    uint64_t connections = limits_connections(limits, allowed);
    if (connections < limits->connections) {
        log_event(LOG_NOTICE, "fewer clients can connect than client.connections_max",
                  "connections=%" PRIu64 " reason=\"the process may open %" PRIu64 " files\" next=\"raise "
                  "LimitNOFILE= or ulimit -n if you expect more clients\"",
                  connections, allowed);
    }
}
