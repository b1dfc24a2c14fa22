/* SPDX-License-Identifier: Apache-2.0 */
/*
 * json.h: converts protobuf messages to JSON and back, guided by protobuf-c's descriptors, so that no message needs
 * code of its own. json_to_proto reads a JSON object and writes the protobuf bytes that a gRPC client would have sent.
 * json_from_proto reads the bytes of an answer and writes JSON.
 *
 * The rules are those of etcd's JSON gateways:
 *   names          written: as in the .proto (`range_end`, `ID`); read: those and lowerCamel (`rangeEnd`)
 *   bytes          base64 (base64.h)
 *   int64, uint64  written: strings; read: strings or numbers, exact over the whole range
 *   int32, uint32  written: numbers; read: numbers or strings
 *   enums          written: names, or the number if it has no name; read: names or numbers
 *   oneof          its members are ordinary fields of the object; at most one of them may be present
 *   zeros          not written, except members of a oneof, whose presence has a meaning
 *   unknown        unknown fields are ignored; null means that the field is absent
 *
 * Invariants
 *  1. Neither direction recurses deeper than JSON_DEPTH_MAX.
 *  2. On failure the output buffer is unchanged.
 */
#ifndef HOLDFAST_API_JSON_H
#define HOLDFAST_API_JSON_H

#include "base.h"
#include "json_text.h"

#include <protobuf-c/protobuf-c.h>

#define JSON_PROBLEM_MAX 160
#define JSON_FIELDS_MAX  40 /* of one message; json_knows checks it */

/*
 * Append the protobuf encoding of a message that is given as a JSON object.
 *
 *   text     one object, nested at most JSON_DEPTH_MAX deep
 *   out      gets the fields in the order of the text; they take less than four times its size
 *   problem  out on failure: what is wrong, one line
 *
 * ERR_MALFORMED.
 */
MUST_USE enum err json_to_proto(const ProtobufCMessageDescriptor *type, struct view text, struct buffer *out,
                                char problem[JSON_PROBLEM_MAX]);

/*
 * Append a protobuf message as a JSON object without blanks. Fields are written in the order of their numbers. If a
 * singular field comes twice, the last one counts.
 *
 * ERR_MALFORMED: `message` is not of this type, or nested too deep.
 */
MUST_USE enum err json_from_proto(const ProtobufCMessageDescriptor *type, struct view message, struct buffer *out);

/*
 * As json_from_proto, for a message that comes in pieces, each of which has whole fields. Fields must come in the order
 * of their numbers, and a singular field only once, as in all answers of a node.
 */
struct json_pieces {
    const ProtobufCMessageDescriptor *type;
    const ProtobufCFieldDescriptor *open; /* the repeated field whose array is not closed yet; NULL: none */
    bool begun;                           /* a field was written */
};
void json_pieces_begin(struct json_pieces *p, const ProtobufCMessageDescriptor *type, struct buffer *out);
MUST_USE enum err json_pieces_add(struct json_pieces *p, struct view piece, struct buffer *out);
void json_pieces_end(struct json_pieces *p, struct buffer *out);

/* For tests: is every field of the message, and of the messages in it, of a type that this file can convert, and are
 * there at most JSON_FIELDS_MAX of them? */
bool json_knows(const ProtobufCMessageDescriptor *type);

static inline bool json_is_oneof(const ProtobufCFieldDescriptor *field)
{
    return (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

#endif
