/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_callers.h: decides whether an inbound connection comes from a member or from a clone of it. A clone has the
 * member's name, id and certificate, and a resumed memory snapshot even has its boot id. But it has another address,
 * so the member is the process that answers when this node dials (docs/decisions/0052-cloned-machines.md).
 *
 * A *caller* is an inbound connection under the member's name. It waits unread until there is a verdict. This file has
 * no I/O: the peer actor and the simulator own the connections, and report what happens on them.
 *
 * Rules
 *  1. A caller is accepted only if it has the boot id of the process that answered this node's last dial.
 *  2. That process must also vouch for the connection: it sends the random call id of its own newest HELLO back on the
 *     connection that this node dialled. A call id is accepted once.
 *  3. A caller is reported as a clone only if the member was there before it, and was heard again afterwards.
 *  4. If a caller has another boot id and the member is silent, the outbound connection may have outlived a power cut.
 *     It is dialled again.
 *  5. While nothing answers at the member's address, no caller is accepted. A member that has moved looks exactly like
 *     a clone whose original is switched off, so the host that a caller comes from is never dialled.
 *
 * Timeouts only delay a caller. None of them makes rule 1 or 2 accept one.
 */
#ifndef HOLDFAST_NET_PEER_CALLERS_H
#define HOLDFAST_NET_PEER_CALLERS_H

#include "peer_wire.h"

#define CALLERS_MAX        4
#define CALLER_WAIT_MAX_US UINT64_C(30000000)
/* For this long after a caller has arrived, bytes from the member may be the last ones of a process that has exited. */
#define CALLER_OVERLAP_US UINT64_C(250000)
#define CLONES_MAX        4
#define CLONE_MEMORY_US   UINT64_C(600000000) /* longer than a reboot of the member's machine */

struct peer_caller {
    bool used;
    bool to_seed;        /* as in its hello */
    bool may_have_moved; /* of a clone: it was rejected while nothing answered at the member's address */
    uint64_t boot_id, call_id;
    uint64_t at_us; /* when it arrived; for a clone, when it was last rejected */
    char host[PEER_HOST_MAX + 1];
};

struct peer_callers {
    uint64_t patience_us;
    struct peer_caller waiting[CALLERS_MAX];
    struct peer_caller clones[CLONES_MAX];
    /* The process that answered this node's last dial. */
    struct peer_answerer {
        bool known, connected;
        uint64_t boot_id;
        uint64_t since_us, heard_us;
        uint64_t vouched_call_id, vouched_us;
        uint64_t accepted_call_id, accepted_us;
    } member;
};

enum caller_verdict {
    CALLER_WAITS,
    CALLER_IS_MEMBER,
    CALLER_IS_CLONE,
    CALLER_IS_STALE,     /* it may be a connection that the member has given up: close it without a report */
    CALLER_NEEDS_REDIAL, /* rule 4; it keeps waiting */
    CALLER_TIMED_OUT,
};

/* Forgets everything. patience_us: how long a live member may be silent. */
void peer_callers_init(struct peer_callers *c, uint64_t patience_us);

/* The outbound connection is up, with this checked WELCOME. */
void peer_callers_answered(struct peer_callers *c, const struct peer_hello *hello, uint64_t now_us);
void peer_callers_disconnected(struct peer_callers *c);
/* A VOUCH has arrived on the outbound connection. */
void peer_callers_vouched(struct peer_callers *c, uint64_t call_id, uint64_t now_us);
/* Bytes have arrived on the accepted inbound connection. */
void peer_callers_heard(struct peer_callers *c, uint64_t now_us);

/* Whether an inbound connection needs a verdict. Two nodes without a cluster have no identity to protect yet. */
bool peer_callers_apply(const struct peer_hello *own, const struct peer_hello *other);
/* The index for the next caller. If all are in use it is that of the oldest, which the owner must remove first. */
size_t peer_callers_place(const struct peer_callers *c);
/* host: where the connection comes from; copied. */
void peer_callers_add(struct peer_callers *c, size_t at, const struct peer_hello *hello, const char *host,
                      uint64_t now_us);
void peer_callers_remove(struct peer_callers *c, size_t at);

/* Ask after each event, and periodically while the caller waits. */
enum caller_verdict peer_callers_verdict(const struct peer_callers *c, size_t at, uint64_t now_us);
/* The connection with this HELLO has become the inbound connection. */
void peer_callers_accepted(struct peer_callers *c, const struct peer_hello *hello, uint64_t now_us);
/* Remembers the caller as a clone. Returns whether it was unknown, and should be logged. If the member is not
 * connected, the caller may be the member itself, and is forgotten as soon as the member's address answers. */
bool peer_callers_note_clone(struct peer_callers *c, size_t at, uint64_t now_us);

/* Whether a start other than the member's has recently been rejected as a clone. */
bool peer_callers_is_clone(const struct peer_callers *c, uint64_t boot_id, uint64_t now_us);
/* The clone that was rejected last, within CLONE_MEMORY_US; borrowed. NULL: none. */
const struct peer_caller *peer_callers_last_clone(const struct peer_callers *c, uint64_t now_us);

#endif
