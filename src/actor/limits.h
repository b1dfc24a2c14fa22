/* SPDX-License-Identifier: Apache-2.0 */
/*
 * limits.h: adds up how much memory each part of the node may use. Sending a message never waits and never fails, so no
 * queue has a limit of its own. Instead, credits, windows and budgets limit the work where it enters the node. This
 * file adds up these limits, one line per holder. The daemon logs the lines at its start, with the machine's memory. If
 * the sum is larger, node/spare_memory.h is the tighter limit.
 *
 * In: the configuration, and the constants of other folders, which this folder must not include. Out: numbers. Nothing
 * is enforced here; each line names the mechanism that enforces its limit.
 *
 * The numbers are worst cases of payload bytes that are held at the same time. They do not include code, stacks,
 * allocator overhead, SQLite's page caches and the kernel's socket buffers.
 */
#ifndef HOLDFAST_LIMITS_H
#define HOLDFAST_LIMITS_H

#include "base.h"
#include "config.h"

#define LIMITS_LINES_MAX 32

/* Constants of other folders, set by main. */
struct limits_fixed {
    uint64_t logger_lines;          /* lines not written yet; further ones are dropped and counted */
    uint64_t logger_line_bytes;     /* the longest line */
    uint64_t peer_unsent_bytes;     /* encoded bytes that the socket has not accepted yet, per peer */
    uint64_t peer_slots;            /* actors for peers, in use or spare */
    uint64_t shared_threads;        /* each runs several actors */
    uint64_t peer_frame_bytes;      /* the largest frame, which is read completely before it is decoded */
    uint64_t connection_bytes;      /* of one client connection, whether the client reads or not */
    uint64_t waiting_output_bytes;  /* in addition, for all connections of one client actor whose clients do not read */
    uint64_t watch_changes_bytes;   /* changes that apply has sent and watch has not handled */
    uint64_t keepalive_bytes;       /* keepalives that wait in one client actor */
    uint64_t renewal_bytes;         /* keepalives that the leader has noted */
    uint64_t tls_session_bytes;     /* sessions that clients may resume */
    uint64_t tally_bytes;           /* the counts of load of one client actor */
    uint64_t history_bytes;         /* the metrics of the last day */
    uint64_t access_bytes;          /* for users and the audit log */
    uint64_t databases_descriptors; /* files of all SQLite connections, with one group */
    uint64_t replica_descriptors;   /* those of each data group */
};

struct limit_line {
    const char *holder;  /* the actor, or the place between two */
    const char *what;    /* what it holds */
    const char *through; /* the mechanism that enforces the limit */
    uint64_t messages;   /* 0: limited only by bytes */
    uint64_t bytes;
};

struct limits {
    struct limits_fixed fixed;
    uint64_t memory_bytes; /* of the machine; 0: unknown */
    size_t count;
    struct limit_line lines[LIMITS_LINES_MAX];
    uint64_t messages, bytes;                 /* sums over the lines */
    uint64_t descriptors;                     /* that the process may need at once ... */
    uint64_t connections;                     /* ... including one for each of this many clients */
    uint64_t replica_messages, replica_bytes; /* to add for each replica beside that of group 0 */
};

/* Computes all lines. config and fixed are borrowed for the call. Sums stay below UINT64_MAX for every configuration
 * that config_load accepts. */
void limits_compute(const struct config *config, const struct limits_fixed *fixed, struct limits *out);

/* Updates the bytes after config_fit_replicas. */
void limits_resize_replicas(struct limits *limits, const struct config *config);

/* How many clients may connect if the process may open `allowed` descriptors. This is client.connections_max, or what
 * is left after all other needs. If that is too little, clients get half of the descriptors. */
uint64_t limits_connections(const struct limits *limits, uint64_t allowed);

/* Logs a line per holder (debug) and the sum (notice). Logs a notice if `allowed` descriptors limit the number of
 * clients. */
void limits_log(const struct limits *limits, uint64_t allowed);

/* Logs the sum for a node with so many replicas, including that of group 0. */
void limits_log_sum(const struct limits *limits, uint64_t replicas);

#endif
