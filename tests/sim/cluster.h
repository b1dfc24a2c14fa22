/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster.h: the simulated machines: starting, stopping and crashing whole nodes, and the struct that holds everything
 * of a run.
 *
 * A node is built as src/main.c does it, from the same handlers: node_stores_open, node_create_core, then peers and
 * clients. The simulator replaces the runner, the peer actors and the VFS. Runs without `whole` also replace the client
 * actors, so that a model can follow each entry.
 */
#ifndef HOLDFAST_SIM_CLUSTER_H
#define HOLDFAST_SIM_CLUSTER_H

#include "clients.h"
#include "clones.h"
#include "damage.h"
#include "groups.h"
#include "liveness.h"
#include "losses.h"
#include "members.h"
#include "net.h"
#include "ports.h"
#include "versions.h"

#define CLUSTER_NODES_MAX 7
#define CLUSTER_CLIENTS   2 /* client actors of a node */
/* In a whole node, scenarios send their own requests under the number of this client, which does nothing itself. */
#define CLUSTER_RESTING_CLIENT CLUSTER_CLIENTS
#define CLUSTER_TEXT_MAX       2048
#define CLUSTER_LINES          400 /* log lines that are kept for a failure */
#define CLUSTER_LINE_BYTES     320

#define CLUSTER_HASH_INTERVAL 40 /* entries between two checks of kv_hash, about */

enum machine_state {
    MACHINE_OFF, /* no process runs */
    MACHINE_RUNNING,
    MACHINE_STOPPING, /* stopping in order */
    MACHINE_LOST,     /* the simulator damaged its data directory beyond repair */
};

struct machine {
    enum machine_state state;
    struct config config;
    struct node_actors *actors;
    struct group_links running; /* the groups of the node, with group 0; only with cluster.groups */
    struct retired retired;
    uint64_t boot; /* power-ons */
    uint64_t boot_id;
    enum disk_cut last_cut;
    size_t stop_step;       /* STOPPING: how many actors have been asked */
    uint64_t map_version;   /* of the partitions, as applied last */
    uint64_t hash_after;    /* kv_hash is taken when the applied index has passed it */
    uint64_t dies_in_start; /* the next start loses power at this write or sync; 0: it does not */
    bool faulty_disk;       /* its disk returns errors, so the node may exit because of them */
    bool flipped;           /* the simulator flipped a bit of its raft.db or raft.db-wal in this run */
    uint64_t copied_id;     /* the member whose disk was copied; 0: there is no copy */
    bool has_old;           /* the old version is installed, and runs from the next start on (versions.h) */
    bool runs_old;          /* the process runs the old version */
    uint64_t started_us;    /* the last time */
    bool gone;              /* it is never started again */
    uint64_t destroyed_us;  /* when it left for good or lost its disk; 0: never */
    bool has_wall_clock;    /* cluster_set_wall_clock was called ... */
    int64_t wall_error_ms;  /* ... with this error */
    bool spoiling_disk;     /* errors after which the log is rightly called damaged */
};

struct cluster_figures {
    uint64_t crashes, power_cuts, stops, fatals, refused_starts, flips, damaged_starts;
    uint64_t lost, stranded; /* nodes that need an operator */
    uint64_t losses;         /* disks that lost files or went back to a copy */
    uint64_t renewed;        /* nodes that learned this from the others */
    uint64_t snapshots_sent; /* snapshots of which a first chunk was sent */
    uint64_t transfers;      /* requested */
    uint64_t timeouts_now;   /* targets that were told to take over, also when a leader stops in order */
};

struct cluster {
    uint64_t seed, random;
    size_t node_count;
    struct runner *runner;
    struct disk *disk;
    struct net *net;
    struct checks checks;
    struct history history;
    struct watch_history watches;
    struct sim_groups *groups; /* NULL: the nodes run only group 0 */
    struct sim_ports *ports;   /* only with `whole` */
    struct whole *whole;       /* NULL: each group has clients and a model of its own */
    struct client_load load;
    struct machine machines[CLUSTER_NODES_MAX]; /* machine i is node i+1 in names and paths */
    struct cluster_figures figures;
    struct damage damage;
    struct liveness liveness;
    struct clones clones;
    struct members_plan plan;
    struct members_figures members;
    struct versions_plan versions;
    struct versions_figures version_figures;
    bool is_large; /* replicas are compared only at the end, because each hash reads the whole store */
    bool restarts; /* crashed nodes start again by themselves */
    uint64_t restart_us_max;
    bool dies_at_installs; /* nodes may crash while they install a snapshot */
    uint64_t install_random;
    bool loses_files; /* files may be lost while a node is off (losses.h) */
    uint64_t loss_random;
    uint32_t flip_of_100; /* chance that a bit of raft.db-wal flips while a node is off */
    struct {
        /* Lets a scenario act when an actor sends a certain message. NULL: it does not. */
        void (*sent)(struct cluster *c, struct actor *to, const struct msg *m);
        bool lasts;            /* until the run ends, and not only the scenario */
        const char *forbidden; /* a text that no log line may have; NULL: none */
        /* For that function: */
        void *state;
        size_t count;
        uint32_t kind;
        uint64_t pause_us;
        struct raft_message kept;
    } scenario_state;

    bool failed;
    char failure[CLUSTER_TEXT_MAX];
    uint64_t failed_at_us;
    bool verbose;
    char (*lines)[CLUSTER_LINE_BYTES];
    size_t line_count;
};

/* Draw a cluster from the seed. No node runs yet. plan: copied. */
struct cluster *cluster_create(uint64_t seed, size_t node_count, const struct members_plan *plan, bool verbose);
void cluster_destroy(struct cluster **cluster);

void cluster_start_node(struct cluster *c, size_t node);
/* The process ends now (kill -9), or the machine loses power. The node starts again by itself if c->restarts. */
void cluster_crash_node(struct cluster *c, size_t node, enum disk_cut cut);
/* Empty the disk of a node that is off. It will start as a new member. */
void cluster_wipe_node(struct cluster *c, size_t node);
/* Ask the node to stop in order. It is off once all its actors have stopped. */
void cluster_stop_node(struct cluster *c, size_t node);
/* Ask a node to transfer leadership to another node, or to itself. Does nothing if either never started. No client
 * waits for the answer. */
void cluster_move_leader(struct cluster *c, size_t asked, size_t target);
/* The true time of day. */
int64_t cluster_true_ms(const struct cluster *c);
/* The machine's time of day is ahead of the true time by so much from now on, also after a restart. */
void cluster_set_wall_clock(struct cluster *c, size_t node, int64_t error_ms);
void cluster_restart_later(struct cluster *c, size_t node, uint64_t delay_us);
void cluster_fail(struct cluster *c, const char *format, ...) PRINTF_LIKE(2, 3);
/* Compare a replica with its group's model and with the other replicas. False: it cannot be read, and the node or the run has ended. */
bool cluster_check_state(struct cluster *c, size_t node, uint32_t group, struct kv *kv);

/* Number of nodes that run, and number of nodes with a whole log, running or not. */
size_t cluster_running(const struct cluster *c);
size_t cluster_whole(const struct cluster *c);
/* May the simulator damage this node's log? At most a minority may be damaged at a time. */
bool cluster_may_damage(const struct cluster *c, size_t node);
/* True if the node needs entries that its leader no longer has, and no snapshot can come. Trimming waits for all
 * members, so this happens only after a log was damaged. With log_keep_bytes it is never true, because then a
 * snapshot must come. */
bool cluster_is_stranded(const struct cluster *c, size_t node);
/* The leader with the highest term; SIZE_MAX: none. */
size_t cluster_leader(const struct cluster *c);
/* NULL if the node does not run. */
const struct raft *cluster_core(const struct cluster *c, size_t node);

#endif
