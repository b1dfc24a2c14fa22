/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_harness.h: a real raft actor with a real core, which a test moves step by step (harness_runner.h). The test plays the
 * rest of the node and of the cluster. The disk completes a write at once, or when the test lets it. Up to four other
 * nodes vote for this one and take what it sends, unless they are silent. Time passes in steps of 10 ms.
 *
 * Answers to clients and requests about members between nodes are kept, so that the test can read them. Entries are not
 * applied. For messages of other leaders there is raft_harness_receive.
 */
#ifndef HOLDFAST_TESTS_RAFT_HARNESS_H
#define HOLDFAST_TESTS_RAFT_HARNESS_H

#include "../harness_actor.h"
#include "node/cluster/bootstrap.h"
#include "node/cluster/member_change.h"
#include "node/cluster/duties_state.h"
#include "node/consensus/raft_state.h"

#define HARNESS_MS         UINT64_C(1000)
#define HARNESS_SECOND     UINT64_C(1000000)
#define HARNESS_ELECTION   HARNESS_SECOND
#define HARNESS_STEP       (10 * HARNESS_MS)
#define HARNESS_CLUSTER    9
#define HARNESS_BOOT       7 /* of this node */
#define HARNESS_OTHERS     4
#define HARNESS_SLOTS      8
#define HARNESS_LISTED     2 /* the config file lists as many other nodes; the rest are found by `join` */
#define HARNESS_TOLD_MAX   256
#define HARNESS_TRAVEL_MAX 64

/* Node nk's identity: n1 is this one. */
#define HARNESS_ID(k) (UINT64_C(100) + (k))

struct harness_other {
    bool silent;          /* the node neither receives nor sends */
    bool refuses_votes;   /* ... but it acknowledges appends */
    bool damaged;         /* the node says that its voting is suspended */
    uint64_t disk_age_us; /* as the node says */
    uint64_t last_index;  /* the end of its log, all of which it got from this node */
};

/* An answer to a client: the status (error OK), or an error. */
struct harness_told {
    uint64_t number;
    enum err error;
};

/* A request about members, or its reply, as sent to another node. */
struct harness_travel {
    enum raft_message_type type;
    uint64_t to, from, origin, request_id;
    struct member_request request; /* RAFT_MEMBERS */
    struct member_reply reply;     /* RAFT_MEMBERS_REPLY */
};

/* Commands that were forwarded to another node, or given back. */
struct harness_forward {
    enum raft_message_type type; /* RAFT_FORWARD, RAFT_FORWARD_REFUSED */
    uint64_t to, term;
    enum err refusal;
    size_t count;
    uint64_t first_id, last_id; /* ids of the requests */
};

/* A chunk of a snapshot, or its answer, as sent to another node. */
struct harness_chunk {
    enum raft_message_type type;
    uint64_t to, index, term, offset;
    bool granted, done, whole; /* the bytes match the checksum */
};

/* A command that was given to the disk. */
struct harness_command {
    uint64_t index, origin, request_id;
    struct command content; /* what it points to is gone; all 0 if it cannot be decoded */
};

struct raft_harness {
    struct node_actors actors;
    struct actor *actor;
    struct raft_actor *raft; /* the actor's state */
    struct config config;
    uint64_t now_us;
    uint64_t armed_at_us, armed_generation;
    bool disk_waits;       /* no write becomes durable */
    uint64_t persisted;    /* the last sequence number given to the disk */
    size_t config_entries; /* CONFIG entries given to the disk */
    uint64_t last_config_index;
    struct harness_other others[HARNESS_OTHERS]; /* n2, n3, n4, n5 */
    struct harness_told told[HARNESS_TOLD_MAX];
    size_t told_count;
    uint64_t unknown_through; /* as in the last CLIENT_UNKNOWN */
    struct harness_travel travels[HARNESS_TRAVEL_MAX];
    size_t travel_count;
    struct harness_forward forwards[HARNESS_TRAVEL_MAX];
    size_t forward_count;
    struct harness_chunk chunks[HARNESS_TRAVEL_MAX];
    size_t chunk_count;
    size_t snapshots_asked, installs; /* applied by the apply actor */
    struct harness_command commands[HARNESS_TOLD_MAX];
    size_t command_count;
    /* Questions about revisions and their answers, as sent to other nodes or groups. */
    struct raft_message revisions[HARNESS_TRAVEL_MAX];
    size_t revision_count;
    /* Group 0 of a partitioned cluster: as the apply actor has told them. */
    int64_t bound;
    struct kv_leader leaders[HARNESS_OTHERS];
    size_t leader_count;
    int64_t revision;          /* of the store */
    struct bytes last_command; /* appended by this node, encoded */
};

struct harness_other *harness_other(struct raft_harness *h, uint64_t node);
/* Members from n1 on, of which `voters` vote. With 0 members the node belongs to no cluster. Not started.
 * log_begins_late: the first entry has been trimmed, so a member that lacks it needs a snapshot. */
void raft_harness_create_log(struct raft_harness *h, size_t members, size_t voters, bool log_begins_late);
/* The same with the whole log. */
void raft_harness_create(struct raft_harness *h, size_t members, size_t voters);
void raft_harness_destroy(struct raft_harness *h);

/* ---- messages from the other nodes -------------------------------------------------------------------- */

void raft_harness_receive(struct raft_harness *h, struct raft_message message);
/* One entry of data from another node, which is how requests about members are sent. Frees the data. */
void raft_harness_receive_data(struct raft_harness *h, enum raft_message_type type, uint64_t from, uint64_t origin,
                               uint64_t request_id, struct buffer *data);
struct peer_hello raft_harness_hello(uint64_t node);
void raft_harness_up_as(struct raft_harness *h, uint64_t node, const struct peer_hello *hello);
/* The node (n2 or a later one) has connected. */
void raft_harness_up(struct raft_harness *h, uint64_t node);
void raft_harness_down(struct raft_harness *h, uint64_t node);

/* ---- one part of the world at a time, or all of them ---------------------------------------------------- */

void harness_play_disk(struct raft_harness *h);
void harness_play_apply(struct raft_harness *h);
void harness_play_clients(struct raft_harness *h);
void harness_play_others(struct raft_harness *h);
void harness_play_timer(struct raft_harness *h);
/* One round of the actor. Its messages are on their way afterwards. */
void raft_harness_round(struct raft_harness *h);
/* For this long only time and ticks of the timer move the actor. */
void raft_harness_run(struct raft_harness *h, uint64_t us);

/* ---- common beginnings ------------------------------------------------------------------------------------ */

bool raft_harness_leads(const struct raft_harness *h);
/* The node has started, and all members are connected. */
void raft_harness_start(struct raft_harness *h, size_t members, size_t voters);
/* The same for a group of a partitioned cluster. */
void raft_harness_start_group(struct raft_harness *h, uint32_t group, size_t members, size_t voters);
/* Wait until this node leads, and an entry of its term is committed. */
void raft_harness_await_lead(struct raft_harness *h);
/* This node leads, and an entry of its term is committed. Only the members are connected. */
void raft_harness_lead(struct raft_harness *h, size_t members, size_t voters);
/* n2 leads `term` and says so. Its log is the same up to prev (of prev_term), and committed up to `commit`. */
void raft_harness_led_by(struct raft_harness *h, uint64_t node, uint64_t term, uint64_t commit, struct entries *entries,
                         uint64_t prev, uint64_t prev_term);
/* This node follows n2 in term 3. */
void raft_harness_follow(struct raft_harness *h, size_t members, size_t voters);

/* ---- requests of the test --------------------------------------------------------------------------------- */

/* Request a change of the members. */
void raft_harness_ask(struct raft_harness *h, uint64_t number, uint64_t within_us,
                      const struct member_request *request);
/* The answer to the client of this request; ERR_COUNT: none yet. */
enum err raft_harness_told(const struct raft_harness *h, uint64_t number);
const struct configuration *raft_harness_members(const struct raft_harness *h);

#endif
