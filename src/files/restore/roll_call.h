/* SPDX-License-Identifier: Apache-2.0 */
/*
 * roll_call.h: finds out whether a member is gone, before a recovery gives it up. It dials the member's peer port with
 * this node's certificate and sends a HELLO that names no cluster ID, so the other node changes nothing.
 */
#ifndef HOLDFAST_FILES_ROLL_CALL_H
#define HOLDFAST_FILES_ROLL_CALL_H

#include "recover.h"

#include "net/tls_context.h"

struct roll_call {
    enum tls_mode mode;
    struct tls_context context;
    struct buffer hello; /* a whole frame */
};

/* boot_id: random. ERR_IO, ERR_CONFIG: the files of peer_tls are unusable. Call roll_call_end in any case. */
MUST_USE enum err roll_call_begin(const struct config *config, const struct node_identity *own, uint64_t boot_id,
                                  struct roll_call *out, struct problem *problem);
/* Fills in the answer of the node at asked->address. It blocks for some seconds at most. */
void roll_call_ask(const struct roll_call *call, struct recover_asked *asked);
void roll_call_end(struct roll_call *call);

#endif
