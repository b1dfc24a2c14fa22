/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer.h: the state of a peer actor, shared by its files.
 *
 *   peer_actor.c      messages, and what is known of the peer
 *   peer_outbound.c   the connection that this node dials and sends on
 *   peer_lookup.c     which addresses to dial
 *   peer_waiting.c    connections under the peer's name that may come from a clone
 *   peer_inbound.c    the connection that the peer dials and this node receives on
 *
 *   outbound   WAITING -> RESOLVING -> CONNECTING -> GREETING -> UP, and from each state back to WAITING
 *   inbound    a new socket from the listener waits until it is known to be the peer's, and then replaces the last one
 *
 * A message that cannot be sent now is dropped and counted, as a network would do. The Raft core knows next_index and
 * match_index and sends again what is needed.
 *
 * Invariants
 *  1. PEER_TARGET may name another peer. Then nothing of the last one is kept. Without an address nothing is dialled.
 *  2. The name is resolved at every dial, and its addresses are tried in order. If the name servers do not answer, the
 *     actor tries the address that worked last. A process with a member's id is dialled only at that member's
 *     address (peer_lookup.c).
 *  3. While the peer is silent, its name is resolved again every PEER_LOOK_US, and also when a clone of it is rejected.
 *     If the connected address no longer belongs to the name, the connection is closed.
 *  4. Unsent bytes never exceed the core's window + PEER_UNSENT_BYTES_MAX + one frame. A peer that takes nothing for
 *     stall_us is disconnected. So a dead or blocked peer costs bounded memory.
 *  5. One event of a socket causes at most PEER_READS_PER_READY reads.
 *  6. Only messages of the newest known start of the peer are passed on. In a cluster, a start becomes known only by
 *     answering this node's dial (net/peer_callers.h). The connections of the start before are then closed. An older
 *     start is refused. A message's `from` is the member id in the hello of its connection.
 *  7. Between two dials there are at least PEER_BACKOFF_MIN_US / 2. Apart from name servers and timeouts, there is at
 *     most one election timeout.
 *  8. The reason why there is no connection is logged when it changes, not at each dial.
 *  9. RAFT_PEER_UP is sent only while the outbound connection is UP: when it came up, and when a handshake on either
 *     connection has brought news. Each loss of the connection after it sends RAFT_PEER_DOWN. Once the peer has
 *     rejected this process as a clone, it does not count as up until it has dialled this node.
 * 10. With TLS, GREETING begins with the TLS handshake. HELLO is sent only to a node whose certificate names the
 *     target.
 * 11. The time for a step of the handshake doubles when it has run out, up to PEER_HANDSHAKE_STEP_MAX_US. It is
 *     dial_timeout_us again when the connection is up, and when a new start of the peer has dialled.
 */
#ifndef HOLDFAST_NODE_PEER_H
#define HOLDFAST_NODE_PEER_H

#include "peer_actor.h"
#include "peer_certificate.h"

#include "node/groups/group_links.h"

#include "config.h"
#include "histogram.h"

#include "net/peer_callers.h"
#include "net/peer_handshake.h"
#include "net/peer_wire.h"
#include "net/resolve.h"
#include "net/socket.h"

#define PEER_US_PER_MS UINT64_C(1000)

#define PEER_BACKOFF_MIN_US      (50 * PEER_US_PER_MS)
#define PEER_DIAL_TIMEOUT_MIN_MS 1000 /* for one address, and at first for each step of the handshake */
#define PEER_LOOK_US             (5000 * PEER_US_PER_MS)

_Static_assert(PEER_READ_BYTES >= TLS_READ_BYTES, "tls_read has room");
_Static_assert(PEER_UNSENT_BYTES_MAX >= 4 * PEER_FRAME_BYTES_MAX, "there is room for a few frames");

enum outbound_state {
    OUT_WAITING,
    OUT_RESOLVING,
    OUT_CONNECTING,
    OUT_GREETING,
    OUT_UP,
    OUT_STOPPED,
};
#define OUT_STATES (OUT_STOPPED + 1)

/* The connection that this node dials. fd is -1 except in CONNECTING, GREETING and UP. */
struct outbound {
    enum outbound_state state;
    int fd;
    struct tls *tls;      /* NULL: plain text */
    uint64_t deadline_us; /* WAITING: dial then; UP: not used; else: give the attempt up then */
    uint64_t backoff_us;
    uint64_t handshake_us;   /* the time for each step of GREETING */
    uint64_t called_boot_id; /* of the start of the peer that dialled last; 0: none has */
    uint64_t up_since_us;
    bool was_at_address; /* UP: `dialled` is the address of the member that answered, or was until it was changed */
    struct resolver *resolver;
    bool tls_unanswered;       /* the last connection began with TLS, and the peer did not answer with TLS */
    unsigned unanswered_count; /* such connections in a row */
    size_t turn;               /* dials since the connection was last UP; they take the peer's addresses in turn */
    struct resolve_answer found;
    size_t found_next;                             /* the first address not yet tried */
    char dialled[MEMBER_ADDRESS_MAX + 1];          /* host:port that was resolved to `found` */
    struct socket_address last_good;               /* of the last connection that came up */
    char last_good_target[MEMBER_ADDRESS_MAX + 1]; /* host:port that was dialled then; "": none yet */
    uint64_t call_id;                              /* of the last HELLO; 0: none was sent */
    uint64_t failed_count;                         /* dials that never came UP */
    uint64_t address_tried_us;                     /* when a dial last began with the peer's own address */
    uint64_t names_logged;                    /* hash of the last logged failure to resolve the name; 0: it works */
    uint64_t look_at_us, look_received_bytes; /* UP: when to resolve the name again; received_bytes at the last time */
    struct peer_decoder decoder;
    struct buffer unsent; /* the unsent bytes begin at unsent_start */
    size_t unsent_start;
    bool blocked;                /* the socket takes no more; the actor waits until it does */
    uint64_t stall_deadline_us;  /* while blocked */
    struct peer_hello announced; /* this node's hello as last sent on this connection */
    struct peer_hello hello;     /* the peer's; member_id 0 before WELCOME */
    /* The last connection broke soon after it came up. So log that this one works only after a while. Otherwise a peer
     * that accepts the handshake and then refuses this node would cause log lines at each dial. */
    bool flapping;
    uint64_t logged; /* hash of the last logged reason; 0: none since the connection last worked */
};

/* The connection that the peer dials. */
struct inbound {
    int fd;          /* -1: none */
    struct tls *tls; /* NULL: plain text */
    struct peer_decoder decoder;
    struct peer_hello hello;
    bool proven;     /* a valid message has come */
    uint64_t logged; /* as in struct outbound */
};

struct peer {
    struct peer_actor_settings settings;
    struct actor *raft; /* of group 0, which hears of the connections */
    struct group_links groups;
    struct peer_hello own;
    struct configuration *configuration; /* NULL until the actor has started */
    struct tls_context tls;              /* for new outbound connections */
    uint64_t random;
    uint64_t backoff_max_us, dial_timeout_us, stall_us;
    struct outbound out;
    struct inbound in;
    struct peer_callers callers;
    struct peer_socket *waiting[CALLERS_MAX]; /* the connections of callers.waiting; owned */
    uint64_t waiting_since[CALLERS_MAX]; /* out.failed_count when each arrived, plus a dial that was in flight then */
    bool rejected_as_clone;              /* by the peer, which has not reached this process since */
    struct peer_hello known;             /* from the hellos of both connections; member_id 0: none yet */
    uint64_t dropped_count;
    uint64_t sent_bytes, received_bytes;
    uint64_t lost_count;            /* outbound connections that were UP and broke */
    struct histogram round_trip_us; /* as measured by the kernel */
};

/* ---- peer_actor.c ------------------------------------------------------------------------------- */

/* This node's greeting. */
struct peer_greeting peer_own_greeting(const struct peer *p);
/* Is this the expected node, and may it connect? If not, `why` says the reason. */
MUST_USE bool peer_judge(const struct peer *p, const struct peer_greeting *greeting, struct peer_refusal *why);
enum peer_finding { PEER_OLDER, PEER_KNOWN, PEER_NEWS };
/* Add a checked hello to what is known of the peer. PEER_OLDER: it is of an older start of the peer than a known one,
 * and `why` says so. PEER_KNOWN: it holds nothing new. */
MUST_USE enum peer_finding peer_note(struct peer *p, const struct peer_hello *hello, struct peer_refusal *why);
void peer_report_up(struct peer *p);
/* The peer has refused this node. Tell raft if the reason is that this node was removed, or that its files are an old
 * copy. */
void peer_report_refused(struct peer *p, const struct peer_refusal *why);
/* Sends RAFT_RIVAL with the fields of `dial` that describe the outcome, if raft needs to know them. */
void peer_report_dial(struct peer *p, struct raft_rival dial);
/* Send the other node the reason why its connection is closed, if the socket takes it at once. `unsent`: bytes to send
 * before that; consumed. */
void peer_say_refused(struct tls *tls, int fd, struct buffer *unsent, size_t unsent_start,
                      const struct peer_refusal *why);
/* Is this reason another one than the last logged? Remember it. */
bool peer_is_news(uint64_t *logged, const char *reason);
/* Like peer_is_news, for a refusal. A refusal is logged once even if it comes on both connections. */
bool peer_refusal_is_news(struct peer *p, uint64_t *logged, const struct peer_refusal *why);
/* Why tls_read failed, from the connection or from errno. */
const char *peer_closed_reason(const struct tls *tls);

/* ---- peer_outbound.c ---------------------------------------------------------------------------- */

void peer_outbound_init(struct peer *p);
void peer_outbound_ready(struct peer *p, int fd, const void *tag, uint32_t events, uint64_t now_us);
void peer_outbound_expired(struct peer *p, uint64_t now_us);
/* When to call peer_outbound_expired; UINT64_MAX: never. */
uint64_t peer_outbound_deadline_us(struct peer *p, uint64_t now_us);
/* Add a message to the unsent bytes. Without a connection it is dropped and counted. */
void peer_outbound_send(struct peer *p, const struct peer_send *m, uint64_t now_us);
/* Write the unsent bytes, at the end of a batch of messages. */
void peer_outbound_flush(struct peer *p, uint64_t now_us);
/* This node's hello or the configuration has changed. */
void peer_outbound_identity(struct peer *p, uint64_t now_us);
/* This start of the peer has dialled, so it can probably be reached: dial soon. */
void peer_outbound_hurry(struct peer *p, uint64_t boot_id, uint64_t now_us);
/* Send a HELLO_UPDATE if the connection is UP. A live peer answers with VOUCH, and a rebooted machine with a reset. */
void peer_outbound_probe(struct peer *p);
/* The connection is UP, but may lead to a process that has exited: close it, and dial soon. */
void peer_outbound_redial(struct peer *p, const char *reason, uint64_t now_us);
/* Close both connections if they turn out to lead to a member, but not to its address. After `member update` they stay
 * open until the member stops or another process with its name calls, because operators update first and move later. */
void peer_outbound_check_address(struct peer *p, uint64_t now_us);
/* The connection is UP: resolve its name again now, and close it if the name has another address. */
void peer_outbound_check_name(struct peer *p, uint64_t now_us);
/* The peer has reached this process, so an earlier rejection as a clone is over. */
void peer_outbound_confirmed(struct peer *p);
/* The target has changed: close the connection, and dial the new target at once if it has an address. */
void peer_outbound_retarget(struct peer *p, uint64_t now_us);
/* A hello has come on the inbound connection. If it is of another start of the peer, the outbound connection is closed.
 * Else raft gets the news. */
void peer_outbound_heard(struct peer *p, const struct peer_hello *hello, enum peer_finding finding, uint64_t now_us);
/* p->tls has changed: end the connection if the peer's certificate is revoked. */
void peer_outbound_certificates(struct peer *p, uint64_t now_us);
void peer_outbound_stop(struct peer *p, uint64_t now_us);

/* ---- peer_lookup.c ------------------------------------------------------------------------------ */

#define PEER_ADDRESSES_MAX 3

/* The addresses to dial in turn, beginning with the peer's own; borrowed. Returns how many there are. */
size_t peer_lookup_addresses(const struct peer *p, const char *out[PEER_ADDRESSES_MAX]);
/* Whether the process that sent this WELCOME may be connected at out.dialled. */
bool peer_lookup_allows(const struct peer *p, const struct peer_hello *hello);
/* Whether out.dialled is an address that the member with this id has now. */
bool peer_lookup_is_members_address(const struct peer *p, uint64_t member_id);
/* Begin to resolve an address of the target, and set out.dialled to it. False: it is not a host:port address. */
MUST_USE bool peer_lookup_start(struct peer *p, const char *address);
/* out.found is the result of the lookup, which may be an error. In that case add the address that worked last. Log
 * when the lookup stops working and when it works again. */
void peer_lookup_done(struct peer *p);
/* The outbound connection is UP, and out.found is a new result. Is its address still one of the name's? True if
 * unknown. */
MUST_USE bool peer_lookup_confirms(const struct peer *p);
/* Whether the outbound connection, which must be established, goes to the peer's own address and not to a fallback. */
bool peer_lookup_is_at_address(const struct peer *p);

/* ---- peer_waiting.c ----------------------------------------------------------------------------- */

/* A connection from the listener, after its handshake. m: moved. */
void peer_waiting_add(struct peer *p, struct peer_socket *m, uint64_t now_us);
/* Carry out the verdicts. Returns when to call it again; UINT64_MAX: no connection waits. */
uint64_t peer_waiting_review(struct peer *p, uint64_t now_us);
/* Send out.call_id on all connections that have arrived under the peer's name. */
void peer_waiting_vouch(const struct peer *p);
/* The peer has refused a dial. So it does answer at its address, and the dials so far say nothing against a caller. */
void peer_waiting_reached(struct peer *p);
/* The other end has closed a waiting connection. */
void peer_waiting_closed(struct peer *p, int fd);
/* p->tls has changed: close the connections whose certificate is revoked. */
void peer_waiting_certificates(struct peer *p);
void peer_waiting_drop_all(struct peer *p);

/* ---- peer_inbound.c ----------------------------------------------------------------------------- */

/* The greeting that the listener has read on this connection. */
struct peer_greeting peer_inbound_greeting(const struct peer *p, const struct peer_socket *m);
/* Send and log the reason. The socket stays in the message. */
void peer_inbound_refuse_socket(struct peer *p, const struct peer_socket *m, const struct peer_refusal *why);
/* Take a connection that comes from the peer. If it is accepted, m->fd moves. */
void peer_inbound_take(struct peer *p, struct peer_socket *m, uint64_t now_us);
void peer_inbound_ready(struct peer *p, uint64_t now_us);
void peer_inbound_identity(struct peer *p);
/* A hello has come on a connection. Close the inbound connection if it is of another start of the peer. */
void peer_inbound_heard(struct peer *p, const struct peer_hello *hello);
/* Close the connection if there is one, and log a new reason. */
void peer_inbound_close(struct peer *p, const char *reason);
void peer_inbound_stop(struct peer *p);

#endif
