/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_internal.h: the state behind include/raft.h, and the functions that the files of src/raft call in each other.
 * Only src/raft and its unit tests include it.
 *
 * Every event except FLUSH only changes the state. FLUSH turns the state into effects, in the order of flush() in
 * raft.c. So all events of one batch share one disk write, one append for each follower, and one round of reads.
 *
 * A node's term and vote must be on disk before a message promises anything by them. Therefore such a message waits in
 * the outbox, unless it is an append of an established leader. Its gate is the sequence number of the persist that
 * carries the hard state (term, vote, voting_suspended) as it was when the message was written. The message leaves when
 * DURABLE has reached the gate. Acknowledgements of appends are not queued. They are computed when they leave:
 * min(durable, matched).
 */
#ifndef HOLDFAST_RAFT_INTERNAL_H
#define HOLDFAST_RAFT_INTERNAL_H

#include "raft.h"

#include <string.h>

/* ---- bounds ------------------------------------------------------------------------------------ */

#ifndef HOLDFAST_SMALL_BOUNDS
/* So many messages may wait for the disk. Beyond that the oldest are dropped, as a network may drop them. */
#define OUTBOX_MAX               256
#define PERSISTS_OUTSTANDING_MAX 64    /* beyond it only committed entries get a further persist */
#define INFLIGHT_MAX             256   /* appends under way to one follower that are counted one by one */
#define READ_ROUNDS_MAX          4     /* rounds (leader) or asked batches (follower) outstanding */
#define READ_REQUESTS_MAX        256   /* own batches and followers' requests held by a leader */
#define LOG_CHUNK_ITEMS          256   /* entries in one chunk of the in-memory log */
#define LOG_CHUNK_DATA_BYTES     65536 /* payload bytes in one chunk; a larger entry gets its own */
#define LOG_TRIM_SLACK_ENTRIES   1024  /* kept on disk beyond what is needed */
#define LOG_TRIM_STEP_ENTRIES    256   /* a trim is worth an effect only from here on */
#else /* the simulator: every bound is reached within a minute of a small cluster's life */
#define OUTBOX_MAX               16
#define PERSISTS_OUTSTANDING_MAX 3
#define INFLIGHT_MAX             4
#define READ_ROUNDS_MAX          2
#define READ_REQUESTS_MAX        8
#define LOG_CHUNK_ITEMS          8
#define LOG_CHUNK_DATA_BYTES     2048
#define LOG_TRIM_SLACK_ENTRIES   20
#define LOG_TRIM_STEP_ENTRIES    5
#endif

/* A question without an answer is asked again after this time, at the earliest. */
#define READ_RETRY_US                  UINT64_C(20000)
#define LEASE_PARTS                    3         /* a lease is this many quarters of what was promised */
#define LOG_TRIM_SLACK_BYTES           (1 << 20) /* of large entries, fewer are kept and fewer are worth a trim */
#define LOG_MEAN_ENTRIES               16        /* about so many count for raft_log.mean_bytes */
#define LOG_KEEP_MARKS                 16        /* log_keep_bytes is kept to a sixteenth */
#define PROGRESS_MAX                   (2 * MEMBERS_MAX) /* members, and former ones that do not know it yet */
#define TELL_REMOVED_ELECTION_TIMEOUTS 10                /* how long a former member is told of its removal */
#define CLUSTER_TIME_MAX_US            (UINT64_MAX / 2)  /* no cluster lives that long; a greater time could overflow */

#define READ_BATCHES_MAX (READ_ROUNDS_MAX + 1) /* own batches that are closed; one may wait for its commit */
_Static_assert(READ_REQUESTS_MAX > READ_BATCHES_MAX, "own batches always find a place");

/* ---- raft_log.c: terms of the whole log, entries of its end, what of it is on disk -------------- */

struct log_item {
    struct entry entry; /* data points into the chunk */
    uint64_t end_bytes; /* running sum of data + ENTRY_OVERHEAD up to and including this entry */
};

struct log_chunk {
    uint64_t first_index;
    size_t count;
    size_t data_used, data_size;
    uint8_t *data;
    struct entries *block; /* has the data instead (raft_log_adopt); otherwise NULL */
    struct log_item items[LOG_CHUNK_ITEMS];
};

struct log_mark {
    uint64_t index;
    uint64_t appended_bytes; /* up to and including this entry */
};

struct log_pending {
    uint64_t sequence;
    uint64_t last_index; /* entries up to here are on disk once persist `sequence` is */
};

/*
 * Invariants
 *  1. trimmed_index <= durable_index <= handed_index <= last_index.
 *  2. Entries memory_first..last_index are in memory; memory_first - 1 <= last_index.
 *  3. Term runs ascend in index and term, the first starts at trimmed_index + 1, and there is none
 *     exactly if the log is empty.
 *  4. A pending persist's last_index never exceeds handed_index: truncation clamps it (trap 14).
 */
struct raft_log {
    uint64_t trimmed_index, trimmed_term; /* the log starts after this entry */

    /* The log starts again after a snapshot. The next persist tells the disk; reset_sequence is the number of that
     * persist once it has been handed out. */
    bool reset_waiting;
    uint64_t reset_sequence;

    /* One mark for each keep_bytes / LOG_KEEP_MARKS bytes appended. From them follows how many entries at the end of
     * the log are how many bytes. */
    uint64_t keep_bytes;                     /* 0: no marks are made */
    uint64_t mean_bytes;                     /* of the newest entries */
    uint64_t appended_bytes, appended_count; /* since the start */
    uint64_t marked_bytes;                   /* appended_bytes at the last mark */
    struct log_mark *marks;                  /* marks[mark_start .. mark_start + mark_count), ascending */
    size_t mark_start, mark_count, mark_capacity;
    uint64_t last_index;

    struct raft_term_run *runs;
    size_t run_count, run_capacity;

    struct log_chunk **chunks; /* chunks[chunk_start .. chunk_start + chunk_count) */
    size_t chunk_start, chunk_count, chunk_capacity;
    uint64_t memory_first;
    uint64_t memory_base_bytes; /* end_bytes of the entry before memory_first */

    uint64_t persist_sequence; /* of the last persist handed out */
    uint64_t durable_sequence; /* of the last persist that is durable */
    uint64_t handed_index;     /* entries up to here were given to the disk */
    uint64_t durable_index;    /* entries up to here are on disk */
    uint64_t truncate_from;    /* the next persist tells the disk to delete from here on; 0: nothing */
    struct log_pending pending[PERSISTS_OUTSTANDING_MAX]; /* a ring */
    size_t pending_start, pending_count;
};

void raft_log_init(struct raft_log *log, const struct raft_boot *boot);
void raft_log_release(struct raft_log *log);
/* Call it before appending all entries of the block, in order. If the block is large, the log takes it instead of
 * copying their data, and sets *block to NULL. The block stays readable until its entries leave the log's memory. */
void raft_log_adopt(struct raft_log *log, struct entries **block);
/* Copies *e to the end; its index must be last_index + 1, its term not below the last one. */
void raft_log_append(struct raft_log *log, const struct entry *e);
/* Drops entries >= from. */
void raft_log_truncate(struct raft_log *log, uint64_t from);
/* Term of an entry; trimmed_index <= index <= last_index. */
uint64_t raft_log_term_at(const struct raft_log *log, uint64_t index);
uint64_t raft_log_last_term(const struct raft_log *log);
/* First index of the run of equal terms that index lies in; trimmed_index < index <= last_index. */
uint64_t raft_log_run_first(const struct raft_log *log, uint64_t index);
/* Greatest index <= limit whose entry has exactly this term; 0 if there is none. */
uint64_t raft_log_last_of_term(const struct raft_log *log, uint64_t term, uint64_t limit);
/* An entry in memory; borrowed until the log changes. */
const struct entry *raft_log_entry(const struct raft_log *log, uint64_t index);
/* Bytes (data and overhead) of entries after `after` up to and including `through`; entries no
 * longer in memory count 0. */
uint64_t raft_log_bytes_between(const struct raft_log *log, uint64_t after, uint64_t through);
/* Greatest index <= through such that the entries after `after` fit bytes_max, but at least one;
 * after >= memory_first - 1, through > after. */
uint64_t raft_log_fit(const struct raft_log *log, uint64_t after, uint64_t through, uint64_t bytes_max);
/* A copy of entries in memory first..last, owned by the caller. */
struct entries *raft_log_slice(const struct raft_log *log, uint64_t first, uint64_t last);
/* Frees whole chunks of entries <= applied while the applied ones in memory exceed bytes_max. */
void raft_log_evict(struct raft_log *log, uint64_t applied, uint64_t bytes_max);
/* Forget the entries up to and including index, which no follower and no disk read needs any more. */
void raft_log_trim(struct raft_log *log, uint64_t index);
/* Fill in truncate_from, entries and sequence of a persist. If PERSISTS_OUTSTANDING_MAX are pending, the newest of them
 * counts as durable only together with this one. */
void raft_log_hand_out(struct raft_log *log, struct raft_persist *out);
void raft_log_durable(struct raft_log *log, uint64_t sequence);
/* Start the log again after index, which a snapshot covers and whose entry has this term. If the log holds that entry,
 * the entries after it stay; otherwise all are dropped. index > trimmed_index. */
void raft_log_reset(struct raft_log *log, uint64_t index, uint64_t term);
/* A reset is not on disk yet: nothing that depends on it may be sent or done. */
bool raft_log_reset_pending(const struct raft_log *log);
/* The entries after the returned index are at most about keep_bytes. trimmed_index if all entries fit or there is no
 * bound. */
uint64_t raft_log_keep_after(const struct raft_log *log);
/* As raft_bytes_after. */
uint64_t raft_log_bytes_after(const struct raft_log *log, uint64_t index);
void raft_log_check(const struct raft_log *log);

/* ---- membership.c: configurations in the log ----------------------------------------------------- */

struct configuration_at {
    uint64_t index; /* of the entry in the log; 0: older than any entry */
    struct configuration *configuration;
};

/* ---- replication.c: a leader's view of one other member ------------------------------------------ */

enum progress_state {
    PROGRESS_PROBE,     /* not known where its log matches: one append at a time */
    PROGRESS_REPLICATE, /* appends are pipelined up to the window */
    PROGRESS_SNAPSHOT   /* it needs entries that the log no longer has: heartbeats only */
};

struct inflight {
    uint64_t last_index;
    uint64_t bytes;
};

/*
 * Invariants
 *  1. match_index < next_index <= last_index + 1.
 *  2. inflight_bytes is the sum over the ring.
 *  3. leaving_index is 0 exactly for members of the configuration in force.
 */
struct progress {
    uint64_t id;
    enum progress_state state;
    uint64_t match_index; /* durable on the member, and equal to our log */
    uint64_t next_index;
    bool probe_sent;     /* a probe is unanswered; the next heartbeat probes again */
    uint64_t probe_last; /* last index that this probe carries */
    struct inflight ring[INFLIGHT_MAX];
    size_t ring_start, ring_count;
    uint64_t inflight_bytes;
    uint64_t last_heard_us;
    uint64_t heartbeat_due_us;
    uint64_t sent_commit; /* the commit index that it can know from what was sent */
    uint64_t sent_offer;  /* the greatest index that was offered to it */
    uint64_t sent_round;
    uint64_t acked_round;
    uint64_t sent_us; /* our clock when we sent the last append, and when we sent the last one that it has answered */
    uint64_t acked_sent_us;
    uint64_t vote_promise_us; /* from that answer: for so long it votes for no other node */
    uint64_t promised_index;  /* the greatest index that it has acknowledged to this leader ... */
    uint64_t promised_us;     /* ... and our clock when that answer came */
    uint64_t kv_durable_index;
    struct entries *disk_entries; /* read from disk for it, to be sent at the next flush */
    uint64_t disk_retry_us;
    uint64_t disk_age_us;        /* by its last answer, as is low_space */
    uint64_t disk_busy_until_us; /* when its past long writes are forgotten (disk_health.c) */
    bool voting_suspended;       /* its log has lost entries, by its last answer (trap 22) */
    bool lacks_table;            /* by RAFT_EVENT_PEER_TABLE */
    /* its log is shorter than promised_index: its files are older copies, and it does not know */
    bool older_files;
    bool low_space;
    bool wants_disk; /* its next entries must be read from disk */

    /* early_commit.c */
    uint64_t writes_until_us;    /* until then it counts as having clients that write */
    uint64_t link_round_trip_us; /* as of their last write */

    /* pace.c */
    bool spare_for_entries;   /* the last commit did not need it */
    bool spare_for_rounds;    /* nor the last read round; a slow disk delays only entries */
    uint64_t serves_until_us; /* until then it counts as having clients */
    uint64_t idle_from_us;    /* from then on it gets fewer heartbeats */
    uint64_t round_due_us;    /* when a spare member gets the round of the sequencer; 0: none waits */
    uint64_t tokens_full_at;  /* number of the interval in which it has all tokens again */

    bool snapshot_requested; /* the node has been asked to send a snapshot */
    bool snapshot_ready;     /* the snapshot has been made, and snapshot_index is its index */
    uint64_t snapshot_index;
    uint64_t snapshot_retry_us; /* no other snapshot before this time */

    /* Thesis §4.2.1: a round ends when the member has what we had when the round began. */
    uint64_t round_target, round_began_us, round_count, last_round_us;

    /* A former member (trap 7) gets appends until it knows of its removal, for up to TELL_REMOVED_ELECTION_TIMEOUTS. */
    uint64_t leaving_index; /* of the configuration without it; 0: it is a member */
    uint64_t leaving_since_us;
    uint64_t told_us; /* our clock when the commit of leaving_index was first sent to it; 0: not yet */
};

/* ---- read_index.c -------------------------------------------------------------------------------- */

/* A closed batch of this node's reads, or a READ_INDEX that a follower sent to this leader. */
struct read_index_request {
    uint64_t batch; /* number of the batch; 0: a follower's question */
    uint64_t from;  /* the follower that asked; 0: own batch */
    /* the follower's id for it; own batch: the id under which we asked the leader, 0: not asked yet */
    uint64_t read_id;
    uint64_t asked_us;       /* own batch, on a follower: when we last asked the leader */
    uint64_t first_asked_us; /* ... and first under this id */
    uint64_t closed_us;      /* own batch: when it was closed, which is before any answer to it */
    /* follower's question: its log is not damaged, so the question also confirms that we lead */
    bool vouched;
    uint64_t round;        /* leader: acknowledgements of this round or a later one confirm it; 0: no round yet */
    uint64_t read_index;   /* early_commit_read_index when the round began */
    bool waits_for_commit; /* own batch: it has its read_index, which is only offered so far */
};

/* ---- the state ------------------------------------------------------------------------------------ */

struct held_message {
    uint64_t gate; /* the message leaves when durable_sequence has reached this */
    struct raft_message message;
};

/* ---- disk_health.c ------------------------------------------------------------------------------- */

struct disk_handed {
    uint64_t sequence, handed_us;
};

struct disk_health {
    uint64_t stall_us;                                   /* raft_boot.disk_stall_ms; 0: never */
    struct disk_handed handed[PERSISTS_OUTSTANDING_MAX]; /* a ring, like raft_log.pending */
    size_t start, count;
    uint64_t expected_us;          /* the latest time at which the next event was due */
    uint64_t slept_until_us;       /* when an event came much later than that: the process or the machine stood still */
    uint64_t leader_age_us;        /* as the leader said last */
    uint64_t write_us, written_us; /* how long the last write took, and when it ended */
    bool probe_wanted;
    bool leader_low_space;
    bool low_space;      /* of this node */
    bool transfer_tried; /* leader: a transfer was tried since the disk began to hang */
};

/* The state at the last raft_check, which compares with it. */
struct raft_checked {
    bool valid;
    enum raft_role role;
    uint64_t current_term, voted_for, leader;
    uint64_t commit_index, last_applied, last_index;
    uint64_t persist_sequence, durable_sequence, trimmed_index;
    uint64_t cluster_time_us, time_applied_us, transfer_target;
};

struct raft {
    /* Settings, which never change. */
    uint64_t id;
    uint64_t election_timeout_us, heartbeat_us;
    uint64_t window_bytes, append_bytes_max, cache_bytes_max, uncommitted_bytes_max;
    uint64_t apply_bytes_max;
    uint64_t trim_slack_entries, trim_step_entries; /* the constants, unless a test sets smaller ones */

    uint64_t random; /* state of random_next */
    uint64_t now_us;
    uint64_t stall_end_us; /* when the last pause of an election timeout or more without any event ended */

    /* Raft Fig. 2, persistent state. If hard_state_dirty, the next persist writes it. */
    uint64_t current_term, voted_for;
    bool voting_suspended;
    bool hard_state_dirty;
    bool lacks_table;              /* struct raft_boot */
    bool leader_lease, vote_guard; /* settings */
    bool data_group;               /* setting; struct raft_boot */
    bool leader_heard;             /* election.c: a leader was heard since the last flush */
    bool lease_given_up;           /* leader_lease.c: this leader has no lease for the rest of its term */
    uint64_t hard_state_sequence;  /* the persist that carries the hard state as it is now */
    struct raft_log log;

    /* Raft Fig. 2, volatile state. */
    enum raft_role role;
    bool dormant;    /* struct raft_boot */
    uint64_t leader; /* 0: unknown */
    uint64_t commit_index, last_applied;
    uint64_t leader_commit_index; /* the greatest that a leader has named */
    uint64_t apply_handed_index;  /* entries up to here were handed out for apply */
    uint64_t boot_applied_index;  /* applied before this start */
    uint64_t kv_durable_index;
    uint64_t hold_index;        /* RAFT_EVENT_HOLD_LOG */
    uint64_t leader_trim_index; /* every member has applied the log durably up to here */

    /* configurations[count-1] is in force; [0] is the newest that cannot be rolled back. */
    struct configuration_at *configurations;
    size_t configuration_count, configuration_capacity;

    /* election.c */
    uint64_t election_deadline_us;
    uint64_t election_spread_us; /* random part of the timeout, drawn again for each attempt */
    uint64_t last_leader_contact_us;
    uint64_t vote_from_us;          /* with vote_guard: no vote before this time */
    uint64_t lost_peer, lost_at_us; /* with partitions: the connection that broke last; 0: none */
    uint64_t candidate_since_us;
    uint64_t late_vote_us; /* a vote came this long after this node began to stand, and too late; 0: none did */
    uint64_t votes[MEMBERS_MAX];
    size_t vote_count;
    bool partitioned; /* RAFT_EVENT_PARTITIONED has come */
    bool has_leases;  /* as of the last RAFT_EVENT_APPLIED */
    bool lost_peer_is_back;
    bool vote_is_unwritten; /* this node has voted, and its disk does not have that yet */
    bool own_vote_counted;  /* a candidate's vote for itself is on disk */
    bool wanted_by_leader;  /* candidate: the leader asked this node to take over (Thesis §3.10) */
    bool older_files;       /* the leader has acknowledgements from us for entries that we do not have */
    bool diverged;          /* a leader has contradicted a committed entry */
    bool told_removed;      /* a member answered that this node has been removed */

    /* follower.c: what this node owes to the leader of the current term */
    uint64_t matched_index; /* our log equals the leader's up to here */
    bool reply_due;
    bool early_reply_due;                   /* an append has come since the last answer that promised nothing */
    uint64_t conflict_index, conflict_term; /* why the last append was refused; index 0: it was not */
    uint64_t reply_round;                   /* greatest read round received */
    uint64_t reply_sent_us;                 /* greatest stamp of the leader's clock received */
    uint64_t acked_match_index, acked_round, last_reply_us;

    /* replication.c */
    struct progress *progress;
    size_t progress_count;
    uint64_t leader_since_us;
    uint64_t term_first_index; /* leader: index of the empty entry that began its term */
    uint64_t log_read_peer;    /* the member that a disk read is under way for; 0: none */
    uint64_t log_read_from;
    size_t log_read_turn;
    bool commit_stale; /* commit_index must be computed again */

    /* early_commit.c: the greatest index that this leader has offered, or that this follower's leader has offered it */
    uint64_t offered_index;

    /* pace.c */
    uint64_t pace_us;           /* setting */
    uint64_t idle_heartbeat_us; /* setting */
    uint64_t hurried_index;     /* entries up to here are not paced */
    uint64_t pace_deadline_us;  /* UINT64_MAX: the last flush held nothing back */

    /* transfer.c */
    bool timeout_now_sent;
    uint64_t transfer_target; /* 0: no transfer under way */
    uint64_t transfer_deadline_us;

    struct disk_health disk;

    /* cluster_time.c */
    uint64_t cluster_time_us;
    uint64_t time_applied_us;   /* greatest stamp among the applied entries */
    uint64_t time_term;         /* the term of the leader that said cluster_time_us */
    uint64_t time_confirmed_us; /* leader: time_own_us has counted up to this moment; 0: it has not begun */
    uint64_t time_since_us;     /* leader: since when it has led, by its own clock */
    uint64_t time_own_us;       /* leader: cluster time from its own confirmations and inherited stamps */

    /* read_index.c */
    uint64_t open_batch; /* number of the batch that new reads join */
    uint64_t open_read_count;
    struct read_index_request reads[READ_REQUESTS_MAX];
    size_t read_count;
    uint64_t read_round, confirmed_round;
    uint64_t round_trip_us; /* how long answers take: the longest time seen, slowly forgotten */
    uint64_t read_id_next;
    uint64_t heal_read_id, heal_asked_us; /* a damaged node's question to the leader (trap 22) */
    uint64_t heal_index;                  /* the answer to it; UINT64_MAX: none yet */

    struct held_message outbox[OUTBOX_MAX]; /* a ring */
    size_t outbox_start, outbox_count;

    struct raft_checked checked;
    struct raft_status status; /* as of the last step; raft_status adds what changes all the time */
};

/* ---- raft.c ---------------------------------------------------------------------------------------- */

/* Queue a message without entries. Fills in `from`. The message leaves at a FLUSH, once the present hard state is on
 * disk. */
void raft_outbox_push(struct raft *r, const struct raft_message *m);
/* Add a message to the effects; takes its entries. */
void raft_effects_send(struct raft *r, struct raft_effects *out, const struct raft_message *m);
bool raft_hard_state_durable(const struct raft *r);
/* The greatest index that this node knows to be committed. Its own log may not have that entry yet. */
uint64_t raft_known_commit_index(const struct raft *r);
uint64_t raft_max(uint64_t a, uint64_t b);
uint64_t raft_min(uint64_t a, uint64_t b);

/* ---- election.c ------------------------------------------------------------------------------------- */

/* restarted: this node has run before, so it may have acknowledged a leader. */
void election_init(struct raft *r, bool restarted);
void election_tick(struct raft *r);
/* The leader asks this node to take over: stand for election at once, without a pre-vote. */
void election_campaign_for_transfer(struct raft *r);
/* FLUSH: a node that is the only voter stands for election at once. A candidate counts its own vote once it is durable.
 */
void election_flush(struct raft *r);
void election_peer_up(struct raft *r, uint64_t peer);
void election_peer_down(struct raft *r, uint64_t peer);
/* For how long after an append this node votes for no other one, even if a connection breaks. */
uint64_t election_promise_us(const struct raft *r);
/* Whether this node would campaign when its timeout passes. */
bool election_may_campaign(const struct raft *r);
/* A leader of the current term was heard: start the election timeout again. */
void election_leader_heard(struct raft *r, uint64_t leader);
/* FLUSH, before any answer is sent: what this node promises the leader that it heard counts from now. */
void election_promise_flush(struct raft *r);
/* Take a term >= the current one as a follower; leader 0: not known. */
void election_become_follower(struct raft *r, uint64_t term, uint64_t leader);
void election_on_request(struct raft *r, const struct raft_message *m);
void election_on_reply(struct raft *r, const struct raft_message *m);
/* A former member asks for a vote: answer that it has been removed. */
void election_refuse_removed(struct raft *r, const struct raft_message *m);
void election_told_removed(struct raft *r);
void election_turned_away(struct raft *r);
/* True if a vote request must be ignored because a leader is alive (Raft §6, Thesis §4.2.3). */
bool election_is_sticky(struct raft *r, const struct raft_message *m);

/* ---- follower.c -------------------------------------------------------------------------------------- */

/* An append of the current term. The log may take the entries, and then m->entries is NULL. */
void follower_on_append(struct raft *r, struct raft_message *m);
void follower_refuse_old_term(struct raft *r, const struct raft_message *m);
void follower_forget_leader(struct raft *r);
/* FLUSH: acknowledge what is durable and matches the leader's log. */
void follower_flush(struct raft *r, struct raft_effects *out);

/* ---- replication.c ------------------------------------------------------------------------------------ */

void replication_start(struct raft *r); /* this node became leader */
void replication_stop(struct raft *r);  /* this node no longer leads */
void replication_propose(struct raft *r, struct raft_event *event);
void replication_on_reply(struct raft *r, const struct raft_message *m);
void replication_on_log_entries(struct raft *r, uint64_t from_index, struct entries **entries);
/* The member reports that its disk lost entries: forget what it acknowledged. */
void replication_member_damaged(struct raft *r, uint64_t member);
void replication_peer_up(struct raft *r, uint64_t peer);
void replication_peer_down(struct raft *r, uint64_t peer);
void replication_peer_table(struct raft *r, uint64_t peer, bool lacks);
/* Another configuration is in force: keep the progress of the members that stay. */
void replication_configuration_changed(struct raft *r);
/* Whether a quorum was heard within the election timeout (Thesis §6.2). */
bool replication_has_quorum_contact(struct raft *r);
void replication_advance_commit(struct raft *r);
void replication_flush(struct raft *r, struct raft_effects *out);
/* The member has not been sent the newest read round, or the newest commit index. */
bool replication_owes_round(const struct raft *r, const struct progress *p);
/* The member lacks news of the commit index, or an offer. */
bool replication_owes_commit(const struct raft *r, const struct progress *p);
uint64_t replication_deadline_us(const struct raft *r);
struct progress *replication_find(const struct raft *r, uint64_t id);

/* Send the next probe at this index. */
void replication_probe_at(struct progress *p, uint64_t next_index);

/* ---- snapshot.c ------------------------------------------------------------------------------------------- */

/* The member needs entries that have been trimmed. */
void snapshot_begin(struct progress *p);
void snapshot_wanted_flush(struct raft *r, struct raft_effects *out);
void snapshot_on_ready(struct raft *r, struct raft_event *event);
void snapshot_on_sent(struct raft *r, uint64_t member, bool installed);
/* FLUSH: which part of the log may be deleted. */
void snapshot_trim_flush(struct raft *r, struct raft_effects *out);
void snapshot_on_install(struct raft *r, const struct raft_message *m);
void snapshot_refuse_old_term(struct raft *r, const struct raft_message *m);
void snapshot_on_install_reply(struct raft *r, const struct raft_message *m);
void snapshot_on_installed(struct raft *r, struct raft_event *event);

/* ---- transfer.c ------------------------------------------------------------------------------------------- */

void transfer_request(struct raft *r, struct raft_event *event);
void transfer_stop(struct raft *r); /* the transfer is over, or this node no longer leads */
/* FLUSH of a leader: tell the target to take over if its log is complete; give up when the time has passed. */
void transfer_flush(struct raft *r, struct raft_effects *out);
/* This leader is about to step down: ask the best prepared member to take over at once. */
void transfer_leave(struct raft *r, struct raft_effects *out);
void transfer_on_timeout_now(struct raft *r, const struct raft_message *m);
uint64_t transfer_deadline_us(const struct raft *r);

/* ---- disk_health.c ------------------------------------------------------------------------------------- */

/* Before and after each step: when the event came, and when the next one is due. */
void disk_health_step(struct raft *r, uint64_t now_us);
void disk_health_stepped(struct raft *r, uint64_t deadline_us);
void disk_health_handed(struct raft *r, uint64_t sequence);
void disk_health_durable(struct raft *r, uint64_t sequence, uint64_t write_us);
/* Age of the oldest write that is not durable; 0: all are durable. */
uint64_t disk_health_age_us(const struct raft *r);
/* That age has reached disk_stall_ms. */
bool disk_health_hangs(const struct raft *r);
/* Fill in what an append or a reply says about disks. */
void disk_health_fill(struct raft *r, struct raft_message *m);
void disk_health_note_leader(struct raft *r, const struct raft_message *m);
void disk_health_note_member(const struct raft *r, struct progress *p, const struct raft_message *m);
/* Whether another member's disk works, or is at least not much slower than the leader's. */
bool disk_health_works(const struct raft *r, const struct progress *p);
/* See raft_status.cluster_low_space. */
bool disk_health_cluster_is_low(struct raft *r);
/* FLUSH of a leader: begin a transfer if its disk hangs. True: it must step down. */
MUST_USE bool disk_health_flush(struct raft *r);

/* ---- cluster_time.c ------------------------------------------------------------------------------------ */

/* The greatest time stamp among the applied entries, or that of an installed snapshot. */
void cluster_time_applied(struct raft *r, uint64_t stamp_us);
/* The leader of the current term sent this cluster time. Call it after taking the entries of the same message. */
void cluster_time_heard(struct raft *r, uint64_t cluster_time_us);
void cluster_time_start(struct raft *r); /* this node becomes leader; call it before it appends */
/* FLUSH of a leader: advance cluster time by what a quorum has confirmed. */
void cluster_time_flush(struct raft *r);
uint64_t cluster_time_deadline_us(const struct raft *r);

/* ---- pace.c ---------------------------------------------------------------------------------------------- */

/* Asked during FLUSH. False: ask again at the next one, which comes at pace_deadline_us at the latest. */
bool pace_lets_send(struct raft *r, struct progress *p);
/* A quorum has just moved commit_index, or confirmed_round. */
void pace_committed(struct raft *r);
void pace_confirmed(struct raft *r);
/* Clients of this member wait until it has applied something. */
void pace_member_serves(struct raft *r, uint64_t member);
/* Call it for each append, before p->sent_round and p->sent_us change. Sets p->heartbeat_due_us. */
void pace_plan_heartbeat(const struct raft *r, struct progress *p);

/* ---- early_commit.c ------------------------------------------------------------------------------------ */

/* Clients of this member write. round_trip_us: of the link to it; 0: not known. */
void early_commit_member_writes(struct raft *r, uint64_t member, uint64_t round_trip_us);
/* Leader, FLUSH: raises offered_index to what is durable, if a member gains by that. */
void early_commit_offer(struct raft *r);
/* Leader: no member has committed more than this in the present term. */
uint64_t early_commit_read_index(const struct raft *r);
/* The offer for an append to this member that ends before p->next_index; 0: none. */
uint64_t early_commit_offer_for(const struct raft *r, const struct progress *p);
/* Follower: commits what was offered, as far as its disk has the leader's log. */
void early_commit_follow(struct raft *r, uint64_t durable_match_index);

/* ---- leader_lease.c ------------------------------------------------------------------------------------ */

void leader_lease_start(struct raft *r); /* this node became leader */
/* Another member is about to be asked to take over, so reads need a quorum again (trap 34). */
void leader_lease_give_up(struct raft *r);
/* No other node leads, as of now_us of this FLUSH. */
bool leader_lease_holds(struct raft *r);

/* ---- read_index.c -------------------------------------------------------------------------------------- */

/* A question that was sent at asked_us has been answered. */
void read_index_round_trip(struct raft *r, uint64_t asked_us);
/* Leader: the member has not acknowledged a round that still matters for so long that the message may be lost. */
bool read_index_round_lost(const struct raft *r, const struct progress *p);
void read_index_init(struct raft *r);
uint64_t read_index_join(struct raft *r);
/* The role, leader or term changed: unanswered questions must be asked again. */
void read_index_leader_changed(struct raft *r);
void read_index_on_request(struct raft *r, const struct raft_message *m);
void read_index_on_reply(struct raft *r, const struct raft_message *m, struct raft_effects *out);
void read_index_peer_up(struct raft *r, uint64_t peer);
/* FLUSH, before the appends: close batches, begin a round, answer what is confirmed. */
void read_index_flush(struct raft *r, struct raft_effects *out);
/* Answers the own batches whose index was only offered, and is committed now. */
void read_index_answer_committed(struct raft *r, struct raft_effects *out);
uint64_t read_index_deadline_us(const struct raft *r);

/* ---- membership.c ---------------------------------------------------------------------------------------- */

void membership_init(struct raft *r, const struct raft_boot *boot);
void membership_release(struct raft *r);
const struct configuration *membership_current(const struct raft *r);
uint64_t membership_current_index(const struct raft *r);
/* A CONFIG entry was appended at index. The configuration is copied and in force at once (Raft §6). */
void membership_append(struct raft *r, uint64_t index, const struct configuration *c);
/* The entries from here on are gone: go back to the configuration before them (trap 38). */
void membership_truncate(struct raft *r, uint64_t from);
/* Entries up to commit_index cannot be rolled back: forget the configurations that they replaced. */
void membership_commit(struct raft *r);
/* The newest committed configuration. */
const struct configuration *membership_settled(const struct raft *r);
/* This node votes in the committed configuration or in a newer one that may be rolled back. */
bool membership_ever_votes(const struct raft *r);
/* This node was a member and has been removed, as its log or another member says. */
bool membership_is_removed(const struct raft *r);
/* The log starts again after index, where this configuration was in force. Newer configurations stay if their entries
 * do. */
void membership_reset(struct raft *r, uint64_t index, const struct configuration *c);
/* Append this configuration in the present term. It is copied and in force at once. */
void membership_propose(struct raft *r, const struct configuration *c);
void membership_bootstrap(struct raft *r, const struct configuration *c);

/* ---- change.c ---------------------------------------------------------------------------------------------- */

/* The first configuration to append on the way from current, which must not be joint, to target. For the errors see
 * RAFT_EVENT_CHANGE_CONFIGURATION in raft.h; after one, out is unchanged. */
MUST_USE enum err change_first(const struct configuration *current, const struct configuration *target,
                               struct configuration *out);
/* The configuration that ends a joint one. */
void change_second(const struct configuration *joint, struct configuration *out);
void change_request(struct raft *r, struct raft_event *event);
/* FLUSH of a leader: once C_old,new is committed, append C_new (Raft §6). */
void change_flush(struct raft *r);
/* Handles RAFT_EVENT_FORCE. */
void change_force(struct raft *r, struct raft_event *event);
/* The committed configuration gives this leader no vote, so it must step down (Raft §6). */
bool change_leader_is_out(const struct raft *r);

#endif
