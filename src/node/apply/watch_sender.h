/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_sender.h: the part of the apply actor that sends the changes of keys to the watch actor (WATCH_CHANGES).
 *
 * Invariants
 *  1. While there are watchers, the changes of a block go to the watch actor before the answers to its writes go to
 *     clients.
 *  2. Apply never waits for the watch actor. When too many changes are on their way there, it stops to record them and
 *     begins again later. Watchers read the changes in between from kv.db.
 */
#ifndef HOLDFAST_WATCH_SENDER_H
#define HOLDFAST_WATCH_SENDER_H

#include "compaction_grace.h"
#include "node/message.h"
#include "node/node_actors.h"

/* The answer to a write. It waits until the changes were sent to the watch actor. */
struct held_reply {
    uint64_t request_id;
    struct result *result;
};

struct watch_sender {
    const struct node_actors *links;
    uint64_t epoch;                         /* 0: there are no watchers */
    uint64_t bytes;                         /* of changes that the watch actor has not processed */
    bool paused;                            /* `bytes` is too large: changes are not recorded */
    int64_t revision, compacted, committed; /* as in the last WATCH_CHANGES */
    uint64_t map_version;                   /* of the served keys that the watch actor knows */
    int64_t seal_through;                   /* the watch actor waits until kv.db holds this revision */
    struct compaction_grace grace;
    struct held_reply *held;
    size_t held_count, held_capacity;
};

/* links is borrowed. grace_us: how long a partition keeps compacted history. */
void watch_sender_init(struct watch_sender *s, const struct kv *kv, const struct node_actors *links, uint64_t grace_us);
/* Call it only when no answer is held. */
void watch_sender_free(struct watch_sender *s);

/* Handles APPLY_WATCH. The message is borrowed. */
void watch_sender_take(struct watch_sender *s, struct kv *kv, const struct apply_watch *m);
/* Call it after each entry, with the revision from before that entry. */
void watch_sender_applied(struct watch_sender *s, struct kv *kv, int64_t revision_before);
/* A received snapshot has replaced the table. Call it after the watch actor was sent WATCH_INSTALL. */
void watch_sender_installed(struct watch_sender *s, struct kv *kv);
/* Sends the watch actor what is new, if anything is. */
void watch_sender_update(struct watch_sender *s, struct kv *kv);

/* Answers a write. While there are watchers, the answer is held until watch_sender_flush. The result moves. */
void watch_sender_reply(struct watch_sender *s, uint64_t request_id, struct result **result);
/* Sends the changes to the watch actor, then the held answers to the clients. */
void watch_sender_flush(struct watch_sender *s, struct kv *kv);

#endif
