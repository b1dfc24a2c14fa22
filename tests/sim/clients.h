/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clients.h: simulated client actors (actors->clients[]). They send requests to raft and apply as the real client actor
 * does, wait, give up, and record everything in the history.
 */
#ifndef HOLDFAST_SIM_CLIENTS_H
#define HOLDFAST_SIM_CLIENTS_H

#include "history.h"
#include "runner.h"
#include "watch_history.h"

#define CLIENT_SLOTS_MAX 8

/* The behavior of clients. All clients share it, and the simulator changes it between handlers. */
struct client_load {
    uint32_t key_count;
    size_t slots;          /* requests of one client at a time */
    uint64_t think_us_max; /* pause between two requests of a slot */
    uint64_t timeout_us_min, timeout_us_max;
    uint32_t put_of_100, delete_of_100;                               /* of plain keys */
    uint32_t txn_of_100, shared_of_100, lease_of_100, compact_of_100; /* the other requests read */
    bool has_cold_reads;                                              /* they may miss the page cache */
    bool keepers;                                                     /* each client keeps a lease */
    uint32_t serializable_of_100, past_of_100, all_of_100;            /* of reads */
    size_t value_bytes_max;
    bool brief_leases;    /* the TTL is one second, except for keepers */
    bool single_groups;   /* no two-phase commits */
    size_t only_reads_on; /* the clients of this node, from 1, do not write; 0: none */
    uint32_t resting;     /* a bit for each node whose clients send nothing */
    bool finishing;       /* read all keys, linearizably, until one read succeeds; then stop */
};

struct client_settings {
    size_t node, client_index;
    uint32_t group;         /* that it sends its requests to */
    struct group_actors to; /* set by the client: in a cluster with partitions, once the node runs the group */
    uint64_t seed, origin;
    bool waits_for_port; /* the node lacks its table, so the client begins when the port opens, as real ones do */
    const struct client_load *load; /* borrowed for the actor's life */
    struct history *history;
    struct watch_history *watches;
    struct runner *runner;
    const struct node_actors *actors;
};

struct actor *client_create(const struct client_settings *settings);
/* True if load->finishing is set and that read has succeeded. */
bool client_finished(const struct actor *client);

#endif
