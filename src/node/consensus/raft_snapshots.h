/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_snapshots.h: the raft actor's part of snapshots (Raft §7). It connects the core, which knows which member needs
 * a snapshot, the snapshot actor, which makes, reads and writes the files, and the peers.
 *
 * Sending
 *  1. The core names a member in effects.snapshots_wanted. apply has the snapshot actor make a snapshot.
 *  2. The core confirms with SNAPSHOT_READY that the snapshot is new enough. The snapshot actor reads it in chunks,
 *     which go to the member.
 *  3. The member answers how many bytes it has written, and the snapshot actor reads on from there.
 *  4. The member answers `done`. The core gets SNAPSHOT_SENT.
 *
 * A snapshot holds only committed entries, so a sender that loses its leadership goes on. A member before 0.5 does not
 * accept that. If the new leader sends a snapshot too, the receiver prefers it.
 *
 * Receiving
 *  1. A chunk arrives. The snapshot actor writes it, and this node answers how many bytes it has.
 *  2. The file is complete. The core gets SNAPSHOT_INSTALLED and accepts it.
 *  3. The next persist makes the log start again after the snapshot, and names the file in raft.db.
 *  4. That persist is durable: apply takes over the file (install.h), and this node answers `done`.
 *
 * Invariants
 *  1. At most one snapshot is on its way to a member, and a node receives at most one.
 *  2. A node answers `done` only when raft.db names the received file, or the snapshot is not needed.
 *  3. No other snapshot is accepted from then until all actors of the group use the received file. It would be written
 *     to the same place.
 */
#ifndef HOLDFAST_RAFT_SNAPSHOTS_H
#define HOLDFAST_RAFT_SNAPSHOTS_H

#include "catch_up.h"
#include "raft_peers.h"

struct raft_actor;

struct snapshot_send {
    uint64_t member; /* 0: free */
    bool repairs;    /* the member has asked for it, and the core does not know of it */
    bool requested;  /* from the snapshot actor. Until then it waits for raft_catch_up_may_send */
    bool ready;      /* the snapshot exists and is still needed, so its chunks are sent */
    uint64_t index, term, total_bytes;
    uint64_t acknowledged;   /* bytes that the member has written */
    uint64_t verified_bytes; /* as of the last empty chunk; 0: the verification delays nothing */
    uint64_t saved_bytes;    /* as of the last chunk */
    bool is_idle;            /* the last chunk was empty */
    uint64_t moved_us;       /* when the transfer last made progress */
    uint64_t repeated_us;    /* when the window was last sent again */

    /* The window is what the member has recently acknowledged in one period. */
    uint64_t window_bytes, round_trip_us;
    uint64_t period_began_us, period_bytes;
};

struct raft_snapshots {
    struct raft_actor *actor; /* borrowed, as are its next four parts */
    struct raft *core;
    struct raft_effects *effects;
    struct raft_peers *peers;
    const struct node_actors *to;
    uint64_t own_id;
    uint64_t repeat_us;       /* without progress for this long the window is sent again */
    uint64_t low_space_bytes; /* a new replica must leave so much disk space free; 0 in group 0 */
    struct snapshot_send sends[MEMBERS_MAX];
    bool withholds; /* no chunk is sent, because this table may be wrong (raft_checks.c) */

    uint64_t source, source_index; /* the sender and the index of the snapshot that is being received; 0: none */
    bool is_retry;                 /* that snapshot has displaced an unfinished one */
    struct snapshot_taken whole;   /* a complete snapshot that the core has accepted; member 0: none */
    uint64_t whole_sequence;       /* of the persist that makes the log start again; 0: not handed out yet */
    uint64_t installing;           /* generation that raft.db names and that not all actors use yet; 0: none */
};

void raft_snapshots_init(struct raft_snapshots *s, struct raft_actor *a);
/* Ask for the snapshots that effects.snapshots_wanted names, and clear it. */
void raft_snapshots_wanted(struct raft_snapshots *s);
/* The member lacks its table (raft_repair.c): send it a snapshot, unless one is on its way. */
void raft_snapshots_begin_repair(struct raft_snapshots *s, uint64_t member);
void raft_snapshots_end_repair(struct raft_snapshots *s, uint64_t member);
bool raft_snapshots_sends_to(struct raft_snapshots *s, uint64_t member);
/* NULL: this node has requested no snapshot for the member. */
const struct snapshot_send *raft_snapshots_in_flight(struct raft_snapshots *s, uint64_t member);
/* Ends the snapshot in flight. If the member still needs one, another follows. */
void raft_snapshots_give_up(struct raft_snapshots *s, uint64_t member, enum catch_up_cause cause);
void raft_snapshots_ready(struct raft_snapshots *s, const struct snapshot_ready *m, uint64_t now_us);
/* A chunk that the snapshot actor has read: send it to the member. */
void raft_snapshots_send_chunk(struct raft_snapshots *s, struct snapshot_chunk *m);
/* INSTALL_SNAPSHOT and its reply. The core has had the message already, without the chunk. */
void raft_snapshots_take_chunk(struct raft_snapshots *s, const struct raft_message *message, struct bytes *chunk);
void raft_snapshots_take_reply(struct raft_snapshots *s, const struct raft_message *message, uint64_t now_us);
/* The snapshot actor has written a chunk. */
void raft_snapshots_taken(struct raft_snapshots *s, const struct snapshot_taken *m, uint64_t now_us);
/* A persist is being handed out. Returns the generation that it must name: 0, unless it makes the log start again after
 * the received snapshot. */
uint64_t raft_snapshots_persist(struct raft_snapshots *s, const struct raft_persist *persist);
/* Persists up to `sequence` are durable, so a received snapshot may take over. `proposed`: as in struct install. */
void raft_snapshots_durable(struct raft_snapshots *s, uint64_t sequence, const uint64_t proposed[CLIENTS_MAX]);
/* All actors of the node use this generation now. */
void raft_snapshots_installed(struct raft_snapshots *s, uint64_t generation);
/* There is a new connection to a member, and what was on its way is lost. */
void raft_snapshots_peer_up(struct raft_snapshots *s, uint64_t member);
/* On every tick: start the snapshots that wait, send again what was lost, and end transfers that have become
 * useless. */
void raft_snapshots_tick(struct raft_snapshots *s, uint64_t now_us);

#endif
