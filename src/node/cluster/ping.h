/* SPDX-License-Identifier: Apache-2.0 */
/* ping.h: the chunk of a RAFT_PING. It asks for an answer or gives one, and carries the sender's vitals. */
#ifndef HOLDFAST_PING_H
#define HOLDFAST_PING_H

#include "sickness.h"

struct ping {
    bool is_answer;
    uint64_t asked_us;   /* by the clock of the node that asks */
    uint32_t excused_us; /* link_meter_own_excuse_us of the sender */
};

/* The id of the vitals is left out, because the message names its sender. */
void ping_encode(const struct ping *ping, const struct vitals *vitals, struct buffer *out);
/* False: the chunk is malformed. Further bytes are ignored, so that later versions may append fields. */
MUST_USE bool ping_decode(struct view chunk, struct ping *ping, struct vitals *vitals);

#endif
