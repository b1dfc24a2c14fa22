/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inbox.h: the queue of an actor, with many producers and one consumer, and the protocol by which the consumer goes to
 * sleep without missing a message. The list is Dmitry Vyukov's intrusive MPSC queue, written in standard atomics.
 * docs/decisions/0002-inbox.md compares the alternatives.
 *
 * Any thread adds messages; the consumer's thread takes them. actor.c handles descriptors, clocks, threads and the
 * sleep itself.
 *
 * The list runs from `tail` (oldest, the consumer's end) over msg.next to `head` (newest, where producers add). A stub
 * message inside the inbox takes the place of a message when the list would be empty. So producers never see an empty
 * list and never touch `tail`.
 *
 * Promises, and one that is not made
 *  1. A push is wait-free: one exchange, one store, and one more exchange for the wake-up. No allocation.
 *  2. Messages of one producer come out in the order in which it pushed them.
 *  3. Every pushed message comes out exactly once.
 *  4. NOT promised: that the consumer sees a push as soon as it begins. Between a producer's exchange of `head` and its
 *     store of the link, the list is cut at that point. inbox_take may then return "empty" although that message, and
 *     complete pushes after it, are on their way. A producer that is preempted there delays them until it runs again.
 *     So the consumer is not lock-free. It never spins in this case: it goes to sleep, and the next step of the same
 *     producer is the exchange of `asleep`, which wakes it.
 *  5. No wake-up is lost. Producer: link, then exchange(asleep, false), and wake the consumer if it was true. Consumer:
 *     exchange(asleep, true), check once more, then sleep. All writes of `asleep` are exchanges, so they have one order
 *     in which each reads its predecessor. Take any producer's exchange P and the consumer's last exchange C before it
 *     sleeps.
 *     P after C: P, or another producer's exchange between them, read `true` and wakes the consumer.
 *     P before C: C synchronises with P (release sequences run through read-modify-writes). So the link is visible to
 *     the check that follows C, and the consumer does not sleep.
 *  6. No producer touches a message after it was taken. A producer's last access to a message other than its own is the
 *     link store, and the consumer takes a message only after it has seen that store.
 */
#ifndef HOLDFAST_INBOX_H
#define HOLDFAST_INBOX_H

#include "actor.h"

#define INBOX_CACHE_LINE_BYTES 64

struct inbox {
    /* Producers write these two on every push; the consumer's own fields are on another cache line. */
    _Atomic(struct msg *) head;
    _Atomic(bool) asleep;
    char padding[INBOX_CACHE_LINE_BYTES];
    struct msg *tail; /* consumer only */
    struct msg stub;
};

/* Makes the inbox empty and the consumer awake. The inbox must not move afterwards, because it holds a pointer into
 * itself. */
void inbox_init(struct inbox *inbox);

/*
 * Adds a message. Any thread may call it.
 *
 * m  moved in; completely filled
 *
 * Returns true if the consumer is asleep or about to be. This caller must then wake it.
 */
MUST_USE bool inbox_push(struct inbox *inbox, struct msg *m);
/* The two halves of inbox_push. One alert may follow several messages. Other producers wake the consumer meanwhile. */
void inbox_add(struct inbox *inbox, struct msg *m);
MUST_USE bool inbox_alert(struct inbox *inbox);

/* Removes and returns the oldest message, or NULL (promise 4). Consumer only. */
struct msg *inbox_take(struct inbox *inbox);

/*
 * Announces sleep and checks once more. Consumer only.
 *
 * Returns NULL: the consumer may sleep, and the next producer wakes it. Otherwise returns a message, moved out, and the
 * consumer must not sleep. In both cases it calls inbox_unpark afterwards.
 */
struct msg *inbox_park(struct inbox *inbox);

/*
 * Ends the sleep, or the attempt to sleep. Consumer only.
 *
 * Returns false if a producer has found the consumer asleep. Its wake-up is under way, or has arrived. Returns true if
 * none has, and then none will.
 */
bool inbox_unpark(struct inbox *inbox);

/* The number of waiting messages that the consumer can see; counts up to `most`. Consumer only. */
size_t inbox_count(const struct inbox *inbox, size_t most);

#endif
