/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inbox.c: the list and the sleep protocol of inbox.h. A comment gives the reason for each memory order. There is no
 * standalone fence, because ThreadSanitizer cannot see one.
 */
#include "inbox.h"

#include <stdatomic.h>

void inbox_init(struct inbox *inbox)
{
    /*
     * Plain initialisation is enough: other threads learn of the inbox through the operation that publishes the actor.
     */
    atomic_init(&inbox->stub.next, NULL);
    inbox->stub.from = NULL;
    inbox->stub.release = NULL;
    inbox->stub.kind = 0;
    inbox->tail = &inbox->stub;
    atomic_init(&inbox->head, &inbox->stub);
    atomic_init(&inbox->asleep, false);
}

void inbox_add(struct inbox *inbox, struct msg *m)
{
    /* relaxed: published by the release of the exchange below, to the producer that exchanges next. */
    atomic_store_explicit(&m->next, NULL, memory_order_relaxed);

    /*
     * acq_rel. Release: the NULL above must be visible before the next producer stores into the same m->next, which it
     * may do as soon as it got m from here. Acquire: the counterpart, for this thread's own store into previous->next.
     * Without the pair, NULL could overwrite a link, and the list would be lost.
     */
    struct msg *previous = atomic_exchange_explicit(&inbox->head, m, memory_order_acq_rel);

    /* release: publishes all fields of m to the consumer, which learns of m by an acquire load of this link. From here
     * on this thread owns neither m nor previous. */
    atomic_store_explicit(&previous->next, m, memory_order_release);
}

bool inbox_push(struct inbox *inbox, struct msg *m)
{
    inbox_add(inbox, m);
    return inbox_alert(inbox);
}

bool inbox_alert(struct inbox *inbox)
{
    /*
     * acq_rel. Release: the link of inbox_add is visible to the consumer if its exchange comes later (promise 5).
     * Acquire: keeps the readers of the release sequence ordered as well; it costs nothing on a locked instruction. It
     * is an exchange even when `asleep` is probably false. A plain load could be satisfied before the link store left
     * this processor, and the wake-up would be lost.
     */
    return atomic_exchange_explicit(&inbox->asleep, false, memory_order_acq_rel);
}

struct msg *inbox_take(struct inbox *inbox)
{
    struct msg *tail = inbox->tail;
    /* acquire, here and below: pairs with the release store of the link. A thread that sees the link sees the complete
     * message. */
    struct msg *next = atomic_load_explicit(&tail->next, memory_order_acquire);
    if (tail == &inbox->stub) {
        if (next == NULL) {
            return NULL;
        }
        inbox->tail = next;
        tail = next;
        next = atomic_load_explicit(&tail->next, memory_order_acquire);
    }
    if (next != NULL) {
        inbox->tail = next;
        return tail;
    }

    /*
     * relaxed: only the address is compared, nothing is read through it. It cannot be older than tail, because the
     * exchange that stored tail there happened before the link that led here. If it is already newer, a push is half
     * done, and tail must wait for its link.
     */
    if (atomic_load_explicit(&inbox->head, memory_order_relaxed) != tail) {
        return NULL;
    }

    /* tail is the only message: put the stub after it, so that it can be removed. */
    inbox_add(inbox, &inbox->stub);
    next = atomic_load_explicit(&tail->next, memory_order_acquire);
    if (next != NULL) {
        inbox->tail = next;
        return tail;
    }
    return NULL; /* another producer came between tail and the stub and has not linked its message yet */
}

struct msg *inbox_park(struct inbox *inbox)
{
    /* acq_rel. Acquire: sees the links of all producers whose exchange came before (promise 5). Release:
     * continues the sequence for our own later exchanges. */
    atomic_exchange_explicit(&inbox->asleep, true, memory_order_acq_rel);
    return inbox_take(inbox);
}

bool inbox_unpark(struct inbox *inbox)
{
    /* It must be an exchange, even for a caller that does not need its value. A plain store would break the release
     * sequence. No later exchange of the consumer would then see a producer that read `false` just before it. */
    return atomic_exchange_explicit(&inbox->asleep, false, memory_order_acq_rel);
}

size_t inbox_count(const struct inbox *inbox, size_t most)
{
    size_t count = 0;
    const struct msg *m = inbox->tail;
    while (m != NULL && count < most) {
        count += m != &inbox->stub ? 1 : 0;
        /* acquire: as in inbox_take, the linked message is complete. It stays linked until this thread takes it. */
        m = atomic_load_explicit(&m->next, memory_order_acquire);
    }
    return count;
}
