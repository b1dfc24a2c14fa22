/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_wire.h: the messages between a client actor and the actors of a group (message.h), as bytes for another node. A
 * field that is added to one of them, to struct query or to struct result needs a line in relay_wire.c.
 */
#ifndef HOLDFAST_RELAY_WIRE_H
#define HOLDFAST_RELAY_WIRE_H

#include "node/node_actors.h"

/* Deadlines travel as the time that is left at now_us. Leaves the message as it was. */
void relay_wire_encode(struct msg *m, uint64_t now_us, struct buffer *out);
/* Decodes an answer if `answer` is set, else a request. NULL: the bytes are malformed, or of the other sort. A function
 * cannot travel, so a read whose sender had set kv_parts.pair_bytes gets the one given here. */
struct msg *relay_wire_decode(struct view in, bool answer, uint64_t now_us,
                              size_t (*pair_bytes)(const struct key_value *pair));

/* Pointers to the fields that most of these messages have, under one name or another. A pointer is NULL if the
 * message lacks that field. */
struct relay_fields {
    uint32_t *group;
    uint64_t *id; /* of the request, the stream or the snapshot */
    uint64_t *deadline_us;
};
struct relay_fields relay_fields_of(struct msg *m);
/* The actor of the group that takes this message of a client. */
enum group_role relay_role_of(const struct msg *m);
/* Whether the group keeps nothing for the request after this answer. */
bool relay_is_last_answer(const struct msg *m);

#endif
