/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft.h: the consensus core as a pure function: raft_step(state, event, effects).
 *
 * The core uses no I/O, clock, thread or SQLite. Time arrives in the event, and the seed for random numbers is part of
 * the state. Names are those of the paper. "Raft §" is the extended Raft paper, "Thesis §" is Ongaro's dissertation,
 * and "trap" is a row of tests/traps.md.
 *
 * Duties of the caller (the raft actor, or a test)
 *  1. Carry out the effects of a step in the order of the fields of struct raft_effects: give the log what to persist,
 *     then send the messages, apply entries, and answer reads. Do not wait between them.
 *  2. Give a FLUSH event after each batch of events. PROPOSE, READ, RECEIVED and DURABLE only change the state. FLUSH
 *     turns all that was queued into one write to disk, one append for each follower, and one round of ReadIndex.
 *
 * Guarantees of the core
 *  3. A message leaves only when the disk holds what it promises: votes, acknowledgements of appends, a new term. The
 *     core holds it back until DURABLE reports the sequence number (traps 1, 2, 12, 13). A leader sends entries while
 *     it writes them itself, and counts itself only when they are durable (Thesis §10.2.1).
 *  4. An entry is handed out for apply when it is committed and has been handed out for persist. It need not be durable
 *     here, because the disks of a majority have it. So a slow disk does not delay this node's clients. The caller
 *     must not write such an entry to kv.db before raft.db has it: see effects.apply_sequence.
 *  5. Each persist has a higher `sequence` than the one before. DURABLE(s) means that all persists up to s are on disk.
 *     An entry is durable when s reaches the persist that wrote it last, so the end of a write of a truncated entry
 *     never counts (trap 14).
 */
#ifndef HOLDFAST_RAFT_H
#define HOLDFAST_RAFT_H

#include "base.h"
#include "entry.h"
#include "membership.h"

#define SNAPSHOT_CHUNK_BYTES_MAX (1024 * 1024)

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };
const char *raft_role_text(enum raft_role role);

/* ---- messages between members ------------------------------------------------------------------ */

enum raft_message_type {
    RAFT_REQUEST_PRE_VOTE = 1, /* Thesis §9.6 */
    RAFT_PRE_VOTE_REPLY = 2,
    RAFT_REQUEST_VOTE = 3, /* Raft §5.2 */
    RAFT_VOTE_REPLY = 4,
    RAFT_APPEND_ENTRIES = 5, /* Raft §5.3; without entries: a heartbeat */
    RAFT_APPEND_REPLY = 6,
    RAFT_READ_INDEX = 7, /* Thesis §6.4, from a follower */
    RAFT_READ_INDEX_REPLY = 8,
    RAFT_INSTALL_SNAPSHOT = 9, /* Raft §7: one chunk; the node makes and takes the contents, not the core */
    RAFT_INSTALL_SNAPSHOT_REPLY = 10,
    RAFT_TIMEOUT_NOW = 11,     /* Thesis §3.10 */
    RAFT_FORWARD = 12,         /* a client's command, from another node's raft actor to the leader's */
    RAFT_FORWARD_REFUSED = 13, /* ... given back: the leader did not append it */
    RAFT_MEMBERS = 14,         /* a request about members, from another node's raft actor to the leader's */
    RAFT_MEMBERS_REPLY = 15,   /* ... refused, or begun */
    /* For several groups (partition/sequencer.h), from feature level 2 on. The raft actors handle them. */
    RAFT_SEQUENCE = 16,            /* the leader of a group needs revisions */
    RAFT_SEQUENCE_REPLY = 17,      /* ... from the leader of group 0 */
    RAFT_READ_REVISION = 18,       /* reads of a node need an index and a revision */
    RAFT_READ_REVISION_REPLY = 19, /* ... from the leader of the group */
    RAFT_BATCH = 20,               /* small messages of several groups (node/groups/batcher_actor.h) */
    RAFT_RELAY = 21,               /* between a node without a replica and one with it (node/relay/relay_stream.h) */
    RAFT_CHECK =
        22, /* a report about the sender's table (node/consensus/comparison.h), to nodes that understand level 3 */
    RAFT_LEASES = 23, /* about renewals (node/consensus/raft_renewals.h), to a leader that understands level 3 */
    RAFT_LEASES_REPLY = 24,
    RAFT_CLOCK = 25, /* the sender's time of day (node/cluster/duty_clocks.c), to nodes that understand level 4 */
    RAFT_PING = 26,  /* measures a link (node/cluster/duty_sickness.c), to nodes that understand level 4 */
};

/*
 * One message. Fields that are not named for a type are 0. Owns `entries` and `chunk`.
 *
 *   every type            term: the sender's current term; in pre-votes the term that it would take
 *   request_(pre_)vote    last_log_index, last_log_term, flag_transfer
 *   (pre_)vote_reply      granted, flag_removed
 *   append_entries        prev_log_index, prev_log_term, leader_commit, entries (may be NULL),
 *                         read_round (0: none), trim_index, sent_us, cluster_time_us, disk_age_us,
 *                         flag_low_space; voting_suspended: the receiver must not vote, because its log is
 *                         shorter than what it has acknowledged; offered_index
 *   append_reply          granted: the log matched at prev_log_index; match_index (durable and matching);
 *                         if refused: conflict_index, conflict_term (to go back faster, end of Raft §5.3);
 *                         read_round and sent_us as received; voting_suspended; disk_age_us,
 *                         flag_low_space; vote_promise_us
 *   read_index            read_id; the leader answers with the same id
 *   read_index_reply      read_id, read_index, granted; not granted: ask again, the leader is new or gone;
 *                         offered_index: equals read_index if the leader has not committed that yet
 *   install_snapshot      last_included_index and _term (with `from` they identify the snapshot), offset, chunk,
 *                         chunk_checksum, total_bytes; done: the last chunk. The core of the receiver gets
 *                         the message for its term only; the node takes the chunk. any_sender: the sender need not
 *                         lead. is_page_sum: the final digest is a page sum (stream_digest.h), as it must be
 *   install_snapshot_     the same identity; offset: bytes that are written, so the next one to send (an
 *     reply               interrupted transfer continues there); granted: accepted; done: installed and durable,
 *                         or not needed; neither: rejected, and offset is an enum catch_up_cause or 0
 *   timeout_now           last_log_index: the leader's, when it sent this
 *   forward               entries: commands to append; their indexes and terms mean nothing; sequencer_term
 *   members(_reply)       entries: one, whose data is the request (the reply) in the form of the raft actor
 *   forward_refused       entries: the commands, given back; refusal; term: that of the forward
 *   sequence              term: of group 0; group, group_term, read_id (the number of the question), writes;
 *                         voting_suspended as in read_index; granted, within a node: its requests are confirmed
 *   sequence_reply        group, group_term and read_id as received; revision, others_revision
 *   read_revision         read_id, sequencer_term; granted: the sender may vote, so its term confirms the leader
 *   read_revision_reply   read_id as received; read_index and revision to read at
 *   batch, check, clock   chunk
 *   ping                  chunk; total_bytes: all that the sender has sent to the receiver, set by its peer actor
 *   leases                read_id; chunk: lease ids; renews: the leader shall note them
 *   leases_reply          read_id as received; read_index; cluster_time_us: when the leader noted them, 0: it has not
 *   relay                 session_id; chunk and its offset; total_bytes: received so far; from_server; server_leaves:
 *                         the relay server is about to stop; done: the session is over
 */
struct raft_message {
    enum raft_message_type type;
    uint64_t from; /* member ids */
    uint64_t to;
    uint64_t term;
    uint64_t last_log_index, last_log_term;
    uint64_t prev_log_index, prev_log_term;
    uint64_t leader_commit;
    uint64_t match_index;
    uint64_t conflict_index, conflict_term;
    uint64_t read_round;
    union {
        uint64_t read_id;
        uint64_t session_id; /* relay */
    };
    uint64_t read_index;
    uint64_t trim_index;       /* every member has applied the log durably up to here */
    uint64_t kv_durable_index; /* append_reply: up to here the sender's kv.db is durable */
    uint64_t sent_us;          /* the leader's clock; only the leader can compare it */
    uint64_t cluster_time_us;  /* cluster time as the leader knows it (cluster_time.c) */
    /* append_reply: for so long after it heard this leader the sender votes for no other node; 0: not stated */
    uint64_t vote_promise_us;
    /* The age of the sender's oldest write that is not durable yet, or the duration of its last write if that is longer
     * and recent. */
    uint64_t disk_age_us;
    union {
        bool granted;
        bool from_server; /* relay: the sender has the replica */
        bool renews;      /* leases */
        bool is_page_sum; /* install_snapshot */
    };
    union {
        /* the leader asked this candidate to take over: the vote is not refused because a leader is alive (trap 6) */
        bool flag_transfer;
        bool server_leaves; /* relay: the server is about to stop */
        bool any_sender;    /* install_snapshot */
        bool is_retry;      /* install_snapshot_reply: it displaced an unfinished snapshot. Ignored before 0.5 */
    };
    /* forward_refused: ERR_NOT_LEADER, ERR_OVERLOAD, ERR_NOT_AGREED, or ERR_LEADER_CHANGED while the leader hands
     * over */
    enum err refusal;
    bool flag_removed; /* the receiver was a member and has been removed (trap 7) */
    /* append_reply, read_index: the sender's log is damaged, so its answer does not count for reads (trap 22) */
    bool voting_suspended;
    bool flag_low_space; /* append_reply: the sender's disk is nearly full; append_entries: see cluster_low_space */
    uint64_t last_included_index, last_included_term;
    uint64_t offset, total_bytes, chunk_checksum;
    uint64_t group, group_term; /* of the leader that asks for revisions */
    uint64_t writes;            /* so many revisions are wanted */
    uint64_t revision;
    /* With `revision`: users and roles have not changed after this entry of group 0; 0: not said. */
    uint64_t rights_index;
    /* 0: not said. A type has at most one of these. */
    union {
        uint64_t offered_index;   /* the leader's log is durable up to here (early_commit.c) */
        uint64_t sequencer_term;  /* the sender was in no later term of group 0 (node/consensus/raft_confirm.c) */
        uint64_t others_revision; /* as in struct sequence_answer (partition/sequencer.h) */
        uint64_t backlog_us;      /* RAFT_CHECK without a chunk (node/consensus/raft_apply_lag.h) */
    };
    struct bytes chunk; /* owned; at most SNAPSHOT_CHUNK_BYTES_MAX */
    bool done;
    struct entries *entries;
};

void raft_message_free(struct raft_message *m); /* frees what it owns, not the struct */

/* ---- start ------------------------------------------------------------------------------------- */

struct raft_term_run {
    uint64_t first_index, term;
};

/* State that was found on disk at start. Borrowed for the call, except `tail`, which moves in. */
struct raft_boot {
    uint64_t id;   /* this node's member id */
    uint64_t seed; /* for election timeouts and read ids */
    uint64_t now_us;
    uint64_t current_term, voted_for;
    uint64_t trimmed_index, trimmed_term;  /* the log starts after this entry; 0,0: complete */
    const struct raft_term_run *term_runs; /* of the whole log on disk, in ascending order */
    size_t term_run_count;
    struct entries *tail; /* the log after applied_index; NULL if none */
    uint64_t last_log_index;
    uint64_t applied_index;   /* kv.db is durable up to here, so these entries were committed */
    uint64_t cluster_time_us; /* the greatest time stamp among the applied entries; 0: none has one */
    /* The members as of applied_index, from kv.db. NULL or count 0: no configuration was applied. Newer ones are taken
     * from the tail. */
    const struct configuration *configuration;
    uint64_t configuration_index; /* the index of its entry, or any index from there to applied_index */
    bool voting_suspended;        /* the log has lost entries (trap 22) */
    /* kv.db is damaged, and applied_index is trimmed_index. Until a snapshot is installed, the node votes and
     * acknowledges, but neither applies nor stands for election. */
    bool lacks_table;
    bool dormant;                   /* it does not stand for election before RAFT_EVENT_WAKE */
    uint64_t last_persist_sequence; /* sequence numbers continue after this one */
    uint32_t election_timeout_ms, heartbeat_ms;
    uint32_t idle_heartbeat_ms; /* of an idle leader (pace.c); 0: heartbeat_ms */
    /* When a write has not been durable for this long, the disk counts as hanging: a leader hands over to a member
     * whose disk works, and a follower does not stand for election (trap 49). 0: never. */
    uint32_t disk_stall_ms;
    /* A leader answers reads by its lease (leader_lease.c). Safe only if clocks run at most one seventh too fast or
     * slow. */
    bool leader_lease;
    /* After its start, and after it last heard a leader, this node votes for no other candidate for one election
     * timeout, unless that leader asks it to. The leader may be reading by a lease, even if this node's own setting is
     * off (trap 10). Nodes always set it. */
    bool vote_guard;
    /* This is not group 0. A member that has left may return under its id, because it keeps its term and vote.
     * Heartbeats are due at multiples of their interval, so that those of all groups of a node travel together. */
    bool data_group;
    uint64_t pace_us; /* a busy leader may hold back messages for this long, to send them together (pace.c); 0: never */
    uint64_t window_bytes;          /* appends in flight per follower */
    uint64_t append_bytes_max;      /* data bytes in one append_entries */
    uint64_t cache_bytes_max;       /* applied entries that are kept in memory for followers */
    uint64_t uncommitted_bytes_max; /* beyond this PROPOSE is refused with ERR_OVERLOAD (trap 26) */
    /* Limits the entries that are handed out for apply and not yet reported as applied, and those that are handed out
     * and not yet durable. */
    uint64_t apply_bytes_max;
    /* The log keeps about this many bytes for members that lag. A member that lags further gets a snapshot. 0: the log
     * keeps everything, as it must without snapshots. */
    uint64_t log_keep_bytes;
};

struct raft;

/* Make the state. Never fails: without memory the process ends. Asserts that the boot record is consistent. */
struct raft *raft_create(const struct raft_boot *boot);
void raft_destroy(struct raft **r);
/* Frees the applied entries that are kept in memory. A member that lacks them gets them from the disk. */
void raft_release_idle(struct raft *r);

/* ---- events ------------------------------------------------------------------------------------ */

enum raft_event_type {
    RAFT_EVENT_TICK,                 /* time has passed */
    RAFT_EVENT_RECEIVED,             /* a message from another member */
    RAFT_EVENT_PROPOSE,              /* append commands, if this node leads */
    RAFT_EVENT_READ,                 /* a linearizable read needs an index */
    RAFT_EVENT_DURABLE,              /* persists up to `sequence` are on disk */
    RAFT_EVENT_APPLIED,              /* entries up to `index` are applied here, in memory */
    RAFT_EVENT_KV_DURABLE,           /* kv.db is durable up to `index` here, so the log may be trimmed */
    RAFT_EVENT_LOG_ENTRIES,          /* the log's answer to effects.log_read */
    RAFT_EVENT_PEER_UP,              /* there is a new connection to the member */
    RAFT_EVENT_PEER_DOWN,            /* the connection broke, and messages on their way are lost */
    RAFT_EVENT_PEER_SERVES,          /* the member has passed on requests of its clients */
    RAFT_EVENT_PEER_TABLE,           /* the member has said whether it lacks its table; then it cannot take over */
    RAFT_EVENT_PARTITIONED,          /* the cluster has partitions: from now on PEER_DOWN may start an election */
    RAFT_EVENT_REMOVED,              /* a member refused to connect: this node was removed from the cluster */
    RAFT_EVENT_WAKE,                 /* the node is no longer dormant (struct raft_boot) */
    RAFT_EVENT_BOOTSTRAP,            /* write the first configuration as entry 1; only on an empty log */
    RAFT_EVENT_CHANGE_CONFIGURATION, /* change the members, if this node leads */
    RAFT_EVENT_FORCE,                /* go on as the only voter, because the quorum is lost for good */
    RAFT_EVENT_HURRY,                /* send all entries so far to every member at once, without pacing */
    RAFT_EVENT_SNAPSHOT_READY,       /* leader: the snapshot for a member has been made */
    RAFT_EVENT_SNAPSHOT_SENT,        /* leader: the snapshot has been sent, or cannot be sent */
    RAFT_EVENT_SNAPSHOT_INSTALLED,   /* a whole snapshot was received and is durable in a file of its own */
    RAFT_EVENT_HOLD_LOG,             /* keep the entries after `index` beyond log_keep_bytes; UINT64_MAX: none */
    RAFT_EVENT_TRANSFER,             /* hand leadership to another member */
    RAFT_EVENT_SPACE,                /* this node's disk has become nearly full, or no longer is */
    RAFT_EVENT_PROBE_DISK,           /* make a persist even if nothing has changed, to measure the disk */
    RAFT_EVENT_FLUSH,                /* the batch of events is over */
};

struct raft_event {
    enum raft_event_type type;
    uint64_t now_us;
    union {
        struct raft_message *received; /* what it owns is taken; the struct stays the caller's */
        struct {
            /* Borrowed. Only type, origin, request_id and data are used; the core assigns index and term. On return
             * `error` is OK if all commands were appended. Otherwise none was: ERR_NOT_LEADER, ERR_NO_LEADER,
             * ERR_OVERLOAD, or ERR_LEADER_CHANGED while leadership is being handed over (propose again when
             * status.transfer_target is 0 or there is a new leader). */
            const struct entries *commands;
            /* The owner's pointer to `commands`, or NULL. The core may take the block instead of copying it, and then
             * sets that pointer to NULL. */
            struct entries **offered;
            enum err error;
        } propose;
        struct {
            /* Out: the batch of this read. effects.reads answers it under the same number. */
            uint64_t batch;
        } read;
        struct {
            uint64_t sequence; /* DURABLE */
            uint64_t write_us; /* DURABLE: how long the disk took for this write; 0: not known */
        };
        bool low_space; /* SPACE */
        struct {
            uint64_t index; /* APPLIED, KV_DURABLE, HOLD_LOG */
            /* APPLIED: the greatest time stamp among all entries applied here; 0: none has one */
            uint64_t cluster_time_us;
            bool has_leases; /* APPLIED: leases exist */
        };
        struct {
            uint64_t from_index;
            struct entries *entries; /* moved in; NULL: no longer on disk */
        } log_entries;
        struct {
            uint64_t peer; /* PEER_UP, PEER_DOWN, PEER_SERVES: member id */
            /* PEER_SERVES: if the requests were writes, the round trip of the link to the member; otherwise 0 */
            uint64_t writer_round_trip_us;
        };
        const struct configuration *configuration; /* BOOTSTRAP */
        struct {
            uint64_t member;
            bool lacks;
        } peer_table;
        struct {
            /* SNAPSHOT_READY answers effects.snapshots_wanted: the snapshot has been made, or an earlier one is still
             * good. error: OK; ERR_NOT_FOUND: the member no longer needs one; ERR_INVALID: the log starts after
             * `index`, so a newer one is needed. */
            uint64_t member, index;
            enum err error;
        } snapshot_ready;
        struct {
            /* SNAPSHOT_SENT. installed: the member answered that it is done. Otherwise sending failed for good or the
             * snapshot cannot be made; the core tries the member again after an election timeout. Do not report a
             * broken connection. */
            uint64_t member;
            bool installed;
        } snapshot_sent;
        struct {
            /*
             * SNAPSHOT_INSTALLED: what the received file says about itself. The file is durable under a name of its own
             * (trap 58). Borrowed.
             *
             * accepted: the next persist has reset_index, and with it the received file becomes kv.db. Once that
             * persist is DURABLE, entries after `index` are handed out for apply, and KV_DURABLE refers to the new
             * file. Forget what was handed out for apply before.
             *
             * Not accepted: this node has committed as much already, or does not follow. Delete the file and answer
             * `done`. A node that lacks its table accepts any snapshot that reaches the start of its log.
             */
            uint64_t index, term, cluster_time_us;
            const struct configuration *configuration; /* as of index */
            bool accepted;
        } snapshot_installed;
        struct {
            /*
             * TRANSFER. target: member id; 0: the member that is best prepared.
             *
             * On return `error`:
             *   OK                  begun. It has worked when this node no longer leads. It has failed when this node
             *                       leads and status.transfer_target is 0 again, at the latest after an election
             *                       timeout. If the target is this node there is nothing to do
             *   ERR_NOT_LEADER, ERR_NO_LEADER
             *   ERR_BAD_TRANSFEREE  the target is no voter, is damaged or silent, or lags too far
             *   ERR_LEADER_CHANGED  another member is taking over already
             */
            uint64_t target;
            enum err error;
        } transfer;
        struct {
            /*
             * CHANGE_CONFIGURATION. The complete list of members as it shall be: ids, names, addresses, voter_incoming
             * for those that shall vote, and feature_level, which never falls. Other fields are ignored. Borrowed.
             * expected_index: the configuration_index that the target was derived from; 0: any.
             *
             * On return `error`:
             *   OK                  begun. It is done when configuration_settled_index >= index and the settled
             *                       configuration is not joint. If the target differs in nothing, index is that of the
             *                       present configuration
             *   ERR_NOT_LEADER, ERR_NO_LEADER
             *   ERR_CHANGE_PENDING  another change is under way, or the leader is too new to know: ask again
             *   ERR_CHANGED_SINCE   the configuration is not that of expected_index any more
             *   ERR_ID_REUSED       an id that was removed before (trap 42)
             *   ERR_IDENTITY        two members of one name
             *   ERR_TOO_LARGE       old and new members together are more than configuration_members_max
             *   ERR_INVALID         no voter; an id that is 0 or occurs twice, among members or declared ones; no name
             * After an error nothing was appended.
             */
            const struct configuration *target;
            uint64_t expected_index;
            bool may_return; /* the learners that the target lacks do not count as removed, and may be added again */
            enum err error;
            uint64_t index;
        } change;
        struct {
            /*
             * FORCE appends the configuration and the commands in a new term, after which this node elects itself.
             * This breaks Raft's guarantees: committed entries that this log lacks are lost. The caller must ensure
             * that no other member can become or stay a leader, and that none has a later term or a better log.
             *
             * On return `error`: OK, or ERR_CHANGED_SINCE if the log does not end at last_index and last_term, or the
             * replica has no usable table.
             */
            const struct configuration *configuration; /* this node is its only voter; borrowed */
            const struct entries *commands;            /* borrowed; only their data is used */
            uint64_t term, last_index, last_term;
            enum err error;
        } force;
    };
};

/* ---- effects ----------------------------------------------------------------------------------- */

struct raft_persist {
    uint64_t sequence;
    uint64_t current_term, voted_for; /* always both, in one row (trap 1) */
    /* If not 0, the log starts again after a snapshot. One transaction deletes the entries up to here, makes this index
     * and term the start of the log, and names the received file as kv.db (traps 46, 58). */
    uint64_t reset_index, reset_term;
    uint64_t truncate_from;  /* first delete the entries from here on; 0: none */
    struct entries *entries; /* to append; NULL: none. Owned by the effects. */
    bool voting_suspended;
    unsigned feature_level; /* the cluster uses at least this level; the caller of the core sets it */
};

struct raft_read_answer {
    uint64_t batch;
    uint64_t index; /* apply at least up to here before reading */
    /* OK: everything that any node had committed at this moment of our clock is at or below `index`. */
    uint64_t as_of_us;
    enum err error; /* OK, or ERR_LEADER_CHANGED: ask again for the batch, or let it fail */
};

/* Work for the caller after a step. Zero-initialise once, and reuse it with raft_effects_clear. All that pointers refer
 * to belongs to the effects until the caller takes it and sets the pointer to NULL. */
struct raft_effects {
    bool has_persist; /* at most one per step, only from FLUSH */
    struct raft_persist persist;

    struct raft_message *sends; /* in order */
    size_t send_count, send_capacity;

    /* Committed entries to apply next, in order, each exactly once. NULL: none. */
    struct entries *apply;
    uint64_t apply_sequence; /* with `apply`: raft.db has them once this persist is durable; 0: it has them now */

    struct raft_read_answer *reads;
    size_t read_count, read_capacity;

    /* Entries to read from disk for a follower that lags. from 0: none. At most one such read is outstanding. */
    uint64_t log_read_from;
    uint64_t log_read_to;
    uint64_t log_read_bytes_max;

    uint64_t trim_index; /* entries up to here may be deleted from disk; 0: no change */

    /* Members that need a snapshot. Each is named once until SNAPSHOT_SENT. Answer with SNAPSHOT_READY, send the
     * chunks, then report SNAPSHOT_SENT; or report SNAPSHOT_SENT with installed false. */
    uint64_t *snapshots_wanted;
    size_t snapshot_wanted_count, snapshot_wanted_capacity;

    /* Something that raft_status reports has changed: role, term, leader, right to vote, transfer, disk, space, or the
     * configuration and whether it is committed. */
    bool state_changed;
    uint64_t deadline_us; /* give a TICK no later than this */
};

void raft_effects_clear(struct raft_effects *out);   /* frees what is still owned, keeps capacity */
void raft_effects_release(struct raft_effects *out); /* ... and the capacity too */

/*
 * Take one event. Raft Fig. 2, Thesis Fig. 3.1.
 *
 * r      borrowed, changed
 * event  borrowed; the union says what is moved; fields for answers are filled in
 * out    new effects are added to those that are there
 *
 * Debug builds and the simulator check the invariants of Raft Fig. 3 at the end.
 */
void raft_step(struct raft *r, struct raft_event *event, struct raft_effects *out);

/* ---- looking in -------------------------------------------------------------------------------- */

struct raft_status {
    uint64_t id, current_term, voted_for, leader; /* leader 0: unknown */
    enum raft_role role;
    uint64_t commit_index, last_applied, last_log_index, durable_index, first_log_index;
    uint64_t known_commit_index;          /* the greatest that a leader has named; this log may end before it */
    uint64_t read_index;                  /* leader: no member has committed more in this term (early_commit.c) */
    uint64_t configuration_index;         /* of the configuration in force */
    uint64_t configuration_settled_index; /* of the newest configuration that is committed, as known here */
    bool removed;                         /* this node was a member and has been removed */
    /* the leader has acknowledgements from this node for entries that are not in its log: its files are older copies */
    bool older_files;
    bool diverged; /* the leader's log contradicts an entry that is committed here; this replica cannot follow it */
    unsigned feature_level;   /* in use, by the newest committed configuration known here (feature.h) */
    uint64_t transfer_target; /* leader: the member that is to take over; 0: none */
    /* Cluster time as this node knows it. It never goes back while this node leads. Leases expire by it. */
    uint64_t cluster_time_us;
    bool voting_suspended;
    bool lacks_table;    /* as in struct raft_boot */
    bool term_committed; /* leader: an entry of its term is committed */
    /* age of the oldest write that is not durable, on this node and on the leader */
    uint64_t disk_age_us, leader_disk_age_us;
    bool disk_hangs; /* disk_age_us has reached disk_stall_ms */
    bool low_space;  /* this node's disk is nearly full */
    /* Disks are nearly full, and the voters with room are no majority: writes that need space must wait. */
    bool cluster_low_space;
    size_t read_batches_waiting;
    uint64_t uncommitted_bytes, cache_bytes;
};

void raft_status(const struct raft *r, struct raft_status *out);
/* The time stamp that a leader gives to what it appends now: the upper bound of cluster time. Never below
 * raft_status.cluster_time_us, and never faster than the clock behind now_us. */
uint64_t raft_stamp_us(const struct raft *r, uint64_t now_us);
/* The newest configuration in the log, which is in force from the moment it is appended (Raft §6). Borrowed until the
 * next step. */
const struct configuration *raft_configuration(const struct raft *r);
/* The newest committed configuration; count 0: none is known. Borrowed until the next step. */
const struct configuration *raft_settled_configuration(const struct raft *r);
/* A leader's view of a follower. raft_progress_of returns false if the member is unknown or this node does not lead. */
struct raft_progress {
    uint64_t match_index, next_index, inflight_bytes, last_heard_us, kv_durable_index;
    uint64_t disk_age_us;
    bool low_space;
    bool probing;
    bool needs_snapshot;
    uint64_t snapshot_index; /* of the snapshot that is being sent to it; 0: none, or not made yet */
    /* How a new member catches up (Thesis §4.2.1). A round ends when the member has what the leader had when the round
     * began. caught_up: the last round took less than an election timeout, and so has the present one so far. */
    uint64_t round_count, last_round_us;
    bool caught_up;
    bool voting_suspended; /* by the member's last answer: its log has lost entries */
    bool lacks_table;
};
bool raft_progress_of(const struct raft *r, uint64_t member, struct raft_progress *out);

/* An estimate of the bytes of the entries after index. It never grows with the index. */
uint64_t raft_bytes_after(const struct raft *r, uint64_t index);
/* The term of the entry at index; 0: this node's log does not have the entry (any more). */
uint64_t raft_term_at(const struct raft *r, uint64_t index);

/* A copy of the entries that were not handed out for apply yet, owned by the caller; NULL: there are none. */
struct entries *raft_unapplied(const struct raft *r);

/* Assert the invariants of Raft Fig. 3 and some of LogCabin's, on this state and in comparison with the last check. */
void raft_check(struct raft *r);

/* The encoding of a message without its frame, entries included. */
void raft_message_encode(const struct raft_message *m, struct buffer *out);
MUST_USE enum err raft_message_decode(struct view in, struct raft_message *out);

#endif
