/* SPDX-License-Identifier: Apache-2.0 */
/*
 * whole.h: whole nodes, judged as one store from the side of their clients. Clients write, read, watch, use leases,
 * compact and log in through the real client actors (ports.h). Meanwhile operators split and merge the partitions, and
 * change the rights. Each group still has the checks of Raft, and equal replicas.
 *
 *   whole.c           the setting, the rows that nodes write to kv.db, and the end of a run
 *   whole_clients.c   the calls of clients, one at a time at each port
 *   whole_watchers.c  streams of watchers, which resume as those of etcd's Go client do
 *   whole_users.c     log-ins, and changes of users and roles; rights_history.h has their rules
 *   whole_counters.c  additions with an idempotency key, also with a TTL
 *   whole_health.c    asks /health
 *   whole_steady.c    how long calls and events take while a node is sick
 *   whole_recovery.c  an operator who recovers from a quorum loss, and the rows that this loses
 *   whole_judge.c     compares all answers with the rows
 *
 * Rules
 *  1. A change number has one content in all groups. The rows of a key are one chain, whose versions count up.
 *  2. An answer has at least the revision of every answer before its question. A change has a greater one.
 *  3. A write is there once and as a whole, or not at all, as its answer says. Its compare held. That also holds if its
 *     client has sent it again after a refusal, or after the node had disowned it.
 *  4. A read equals the rows up to its revision. Only a revision that was asked for and compacted is refused.
 *  5. A watcher gets every row of its keys once, by whole revisions, in order. Progress never passes a missing row.
 *  6. No key outlives its lease, or gets one that was revoked. A lease that was renewed keeps its keys for its time.
 *  7. In the end each group serves the keys that the map says, and no transfer or two-phase commit is unfinished.
 *  8. The map of a running node never goes back.
 *  9. Progress never goes below an event or a progress note that the watcher has had.
 * 10. A watcher that has missed nothing is not cancelled.
 * 11. /health fails while a partition has no leader, and succeeds after all faults.
 * 12. A call for the keys of partitions that have a majority gets its answer within a bound. Scenarios set the bound.
 * 13. A stream that requires a leader gets "no leader" only after its node has known none for an election timeout. In
 *     scenarios whose majority lives, no stream gets that, or another error after which etcd's Go client gives its
 *     watchers up.
 * 14. While a scenario measures, no call fails, and watchers whose clients read lack no acknowledged put for long.
 * 15. An addition that is repeated is carried out once, and gets its first answer. A counter lives for its TTL.
 * 16. A recovery loses or undoes only the writes that its plan names. Each transaction stays whole, or goes as a whole.
 * 17. A watcher that has had an event which a recovery loses or undoes does not go on.
 *
 * Rules 1 and 2 hold across a recovery, so no revision is reused, and no lost node serves as a second store.
 */
#ifndef HOLDFAST_SIM_WHOLE_H
#define HOLDFAST_SIM_WHOLE_H

#include "cluster.h"
#include "rights_history.h"

#include "auth/token.h"

#define WHOLE_KEYS   12 /* named as in model.h. Clients delete only the first half */
#define WHOLE_GROUPS 40 /* that may begin in a run */
#define WHOLE_TTL_S  1
#define WHOLE_IDLE_S 1 /* after which a node ends a connection without calls */

enum whole_kind {
    WHOLE_PUT,
    WHOLE_TXN,
    WHOLE_DELETE,
    WHOLE_READ,
    WHOLE_PAST,
    WHOLE_GRANT,
    WHOLE_RENEW,
    WHOLE_REVOKE,
    WHOLE_COMPACT,
    WHOLE_RESHAPE,
    WHOLE_LOCAL_READ, /* serializable */
    WHOLE_LOG_IN,
    WHOLE_RIGHTS,
    WHOLE_ADD, /* only after whole_use_counters */
    WHOLE_KINDS
};

struct whole_row {
    uint64_t change, previous_change, value; /* value 0: a deletion */
    int64_t version, lease;
    uint32_t key;
    uint64_t seen_us;
    /* The rest is for recoveries. 0 means that it does not apply. */
    int64_t lost_after;  /* only lost replicas had it, so reads at later revisions do not see it */
    uint32_t lost_in;    /* the group that would write it again if it were to survive after all */
    int64_t found_after; /* only the survivor had it, uncommitted, so only reads at later revisions see it */
    int64_t undone_by;   /* its group has gone back to an earlier revision, and was closed for that at this one */
    bool is_undoing;     /* it gives the key its earlier value again */
};

static inline bool whole_row_is_kept(const struct whole_row *row)
{
    return row->lost_after == 0 && row->undone_by == 0;
}

/* Its value, and the id of the lease that it grants, is its place in the list plus 1. */
struct whole_op {
    enum whole_kind kind;
    uint32_t first, last; /* keys. A transaction puts both and the one in the middle */
    int64_t lease;
    int64_t named; /* txn: the revision that key `last` must have; past, compact: the revision; add: the place of
                      the first request with this idempotency key */
    int64_t floor; /* of rule 2 */
    uint64_t asked_us, ended_us;
    enum err error; /* ERR_TIMEOUT: there was no answer */
    bool succeeded, spans;
    int64_t revision, count;
    uint64_t values[WHOLE_KEYS];
    struct rights_call rights;
    uint64_t rights_since, rights_logged; /* the revision of the rights when it was asked, and that in its node's log */
    bool by_own_rights;                   /* its node may allow it without asking the leader */
};

/* The place of one call. */
struct whole_slot {
    struct port_call call;
    struct cluster *cluster;
    struct port *port;
    size_t op;
    uint32_t repeats;          /* how often the operation was sent again */
    bool sends_again;          /* ... and the client is about to do that */
    uint64_t since_us;         /* whole.insists: the first question without an answer; 0: none */
    int64_t known[WHOLE_KEYS]; /* revisions of the keys, as last seen */
    int64_t read_revision;     /* of the last read of all keys */
    struct whole_op told;      /* whole_ask */
};

struct whole_event {
    int64_t revision;
    uint32_t key;
    uint64_t value, previous;
};

struct whole_watch {
    uint32_t first, last;
    int64_t from, through; /* 0: not known yet */
    uint64_t created_us;   /* on its present stream */
    struct whole_event *events;
    size_t count, capacity;
    int64_t compacted; /* it was cancelled for this compaction, although its stream had served it from its start on */
};

struct whole_stream;
struct whole_recovery;

struct whole_figures {
    uint64_t splits, merges;
    uint64_t moves;          /* a group other than 0 got other voters */
    uint64_t stale;          /* requests that a group refused, because their node's map did not fit its keys */
    uint64_t spanning;       /* transactions that succeeded in several partitions */
    uint64_t notes, resumed; /* of watchers */
    uint64_t relayed;        /* calls */
    uint64_t disowned;       /* calls */
    uint64_t unhealthy;      /* answers of /health */
};

/* Durations in microseconds. */
struct whole_times {
    uint64_t *items;
    size_t count, capacity;
};

enum whole_measure { MEASURE_WRITES, MEASURE_READS, MEASURE_EVENTS, MEASURES };

struct whole_steady {
    bool knows_all_nodes; /* clients and watchers leave a node that sends them away */
    bool only_root;       /* they use no user whose calls may be refused */
    uint64_t from_us;     /* calls count that begin from then on; 0: none count */
    struct whole_times times[MEASURES];
};

struct whole_percentiles {
    uint64_t p90_us[MEASURES], p99_us[MEASURES];
};

struct whole {
    uint32_t weights[WHOLE_KINDS]; /* how often clients do each */
    uint64_t think_us_max, timeout_us;
    uint64_t watch_us_max;   /* between two requests about a watcher */
    size_t partitions_most;  /* clients split no further */
    uint64_t cancels_one_in; /* of the operator's turns during a transfer */
    uint32_t written_keys;   /* clients write only the first so many keys */
    uint32_t first_key;      /* clients and watchers use no key before this one */
    bool has_other_keys;     /* a scenario writes keys that these clients do not use, and checks them itself */
    bool pauses;             /* clients and watchers ask for nothing, except by whole_ask */
    bool reads_back;         /* as soon as a put is acknowledged, clients at other nodes read a key */
    bool asks_progress;      /* watchers do */
    bool spares_watchers;    /* rule 10 holds, because no node is cut off for long. Otherwise it cannot know */
    bool like_grpc;          /* whole_use_grpc */
    bool majority_lives;     /* ... and all nodes reach it; for rule 13 */
    uint64_t anonymous_one_in, disables_of_100;
    uint64_t random;
    struct whole_row *rows;
    size_t row_count, row_capacity;
    struct map places; /* change -> place in rows */
    struct whole_op *ops;
    size_t op_count, op_capacity;
    struct whole_watch *watches;
    size_t watch_count, watch_capacity;
    int64_t floor;            /* the newest revision in an answer */
    int64_t compacted;        /* the newest one that a client has asked to compact */
    int64_t leases[3];        /* granted last */
    int64_t last_revision;    /* of all rows */
    struct partition_map map; /* the newest one */
    uint64_t answered, spanning_answers, events, switched;
    bool insists;                 /* clients ask again after an error ... */
    uint32_t dead_keys;           /* ... unless their call has one of these keys; bit i is key i */
    uint64_t longest_us;          /* from the first question of such a client to its answer */
    struct whole_figures figures; /* without moves */
    struct whole_steady steady;
    struct whole_slot slots[CLUSTER_NODES_MAX][CLUSTER_CLIENTS + 1]; /* the last one is for whole_ask */
    struct whole_stream *streams;
    struct whole_recovery *recovery; /* NULL: no quorum is lost in this run */
    struct rights_history rights;
    uint64_t rights_at_start[CLUSTER_NODES_MAX];
    struct {
        char token[TOKEN_MAX];
        uint64_t revision; /* 0: there is no token */
        bool is_local;
    } logins[RIGHTS_USERS];
    uint64_t looked_term[WHOLE_GROUPS + 1];
    uint64_t led_us[WHOLE_GROUPS + 1]; /* when the group last had a leader; 0: it has not been in the map */
    struct {
        uint64_t asked_us;
        bool healthy;        /* the last answer */
        uint64_t latency_us; /* of that answer */
    } health[CLUSTER_NODES_MAX];
};

/* Call one of them before a node runs. partitions 0: the cluster begins without. */
void whole_use(struct cluster *c, size_t partitions);
void whole_draw(struct cluster *c, bool users_in_one_group);
/* The workload for deposal.h: clients race puts and reads in one or two partitions, and do little else. Any request in
 * another group, and any request at a new leader, passes the sequencer and can hide a stale read. */
void whole_draw_races(struct cluster *c);
/* Call it before a node runs. Clients behave like gRPC and etcd's Go client: they send a write again if the node says
 * that it was not done, and their watchers require a leader. One client of each node writes over HTTP/2, and its
 * connection times out. */
void whole_use_grpc(struct cluster *c);
/* From now on an operator creates users, turns authentication on, and changes the rights. */
void whole_use_users(struct cluster *c);
/* The node starts, and has its ports. */
void whole_node_starts(struct cluster *c, size_t node);
void whole_free(struct cluster *c);
void whole_sent(struct cluster *c, const struct msg *m);
/* After all faults: wait until the cluster rests, and judge the run. */
void whole_end(struct cluster *c);
void whole_judge(struct cluster *c);
struct whole_figures whole_figures(const struct cluster *c);

/* A number below the bound. */
uint32_t whole_draw_below(struct whole *w, uint64_t bound);
/* A revision that an answer has had, or one a little before it. */
int64_t whole_draw_revision(struct whole *w);

/* ---- whole_clients.c --------------------------------------------------------------------------------- */

void whole_clients_start(struct cluster *c, size_t node);
/* For scenarios: a further client of the node makes this call, as root. Only kind, keys, lease and `named` count. */
void whole_ask(struct cluster *c, size_t node, const struct whole_op *op);
/* Sends the request of the slot's operation. */
void whole_call(struct whole_slot *slot, enum method_kind method, const ProtobufCMessage *request);

/* ---- whole_watchers.c -------------------------------------------------------------------------------- */

void whole_watchers_start(struct cluster *c, size_t node);
/* Each open watcher has all rows of its keys, and none is open without its right. */
bool whole_watchers_reached(const struct cluster *c);
/* Whether an open watcher of the key has not reached this revision, although it was created before before_us and its
 * client has been reading since reading_since_us. A client that has stalled since then is not checked at all. */
bool whole_watchers_lack(const struct cluster *c, uint32_t key, int64_t revision, uint64_t before_us,
                         uint64_t reading_since_us);

/* ---- whole_users.c ----------------------------------------------------------------------------------- */

/* The token of call->user, or now and then none. Sets call->login_revision. */
const char *whole_token(struct whole *w, struct rights_call *call);
/* Whether the error says that the user lacks a right. The clients drop a token that is refused. */
bool whole_is_refusal(struct whole *w, const struct rights_call *call, enum err error);
bool whole_lacks_token(const struct whole *w, uint32_t user);
void whole_log_in(struct whole_slot *slot, uint32_t user);
void whole_logged_in(struct whole *w, uint32_t user, const struct port_call *call, struct view answer);
void whole_change_rights(struct whole *w, struct whole_slot *slot);

/* ---- whole_counters.c -------------------------------------------------------------------------------- */

/* Call it before a node runs. The last two keys become counters. */
void whole_use_counters(struct cluster *c);
/* Makes the next operation a new addition, or the repetition of a recent one. */
void whole_draw_addition(struct whole *w, struct whole_op *op);
void whole_add(struct whole_slot *slot, const struct whole_op *op);
void whole_added(struct whole_op *op, struct view answer);
/* The rows must be sorted. */
void whole_judge_counters(struct cluster *c);

/* ---- whole_recovery.c -------------------------------------------------------------------------------- */

struct whole_plan {
    bool is_refused, is_needed, needs_backup;
    int64_t cut;
};

/*
 * The operator asks any running member for a plan, until it gives up only lost nodes.
 *
 * lost             bit i is machine i
 * backup_revision  up to which the operator has an archive of all rows; 0: there is none
 */
struct whole_plan whole_recovery_plan(struct cluster *c, unsigned lost, int64_t backup_revision);
/* Carries the last plan out, and loads the partitions that need it. `meanwhile` is called about every 100 ms. */
void whole_recovery_force(struct cluster *c, void (*meanwhile)(struct cluster *c));
void whole_recovery_sent(struct cluster *c, size_t node, const struct msg *m);
/* A replica of the group has written the row, for the first time if is_new. */
void whole_recovery_row(struct whole *w, uint32_t group, struct whole_row *row, bool is_new);
/* Finds the undone rows, and checks rule 17. The rows must be sorted. */
void whole_judge_recoveries(struct cluster *c);
void whole_recovery_free(struct whole *w);

/* ---- whole_steady.c ---------------------------------------------------------------------------------- */

/* Whether clients and watchers may use the port now. */
bool whole_may_use(const struct port_facts *at);
/* A call has ended, or a watcher has got the event of a write. */
void whole_steady_ended(struct cluster *c, const struct whole_op *op);
void whole_steady_event(struct cluster *c, const struct whole_watch *watch, uint64_t value);
/* Lets so much time pass, and returns how long calls and events took meanwhile. Checks rule 14. */
struct whole_percentiles whole_steady_measure(struct cluster *c, uint64_t ms);

/* ---- whole_health.c ---------------------------------------------------------------------------------- */

void whole_health_begin(struct cluster *c);
void whole_health_start(struct cluster *c, size_t node);

#endif
