/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_forward.c: see rpc_forward.h. */
#include "rpc_forward.h"

#include "proto.h"

enum { FIELD_MEMBER_ID = 1, FIELD_STATUS = 2, FIELD_ERROR = 3 };

static const struct carried {
    uint32_t field; /* in MemberRequest and MemberResponse */
    enum method_kind method, carrier;
} all_carried[] = {
    {2, METHOD_EXAMINE, METHOD_ASK_MEMBER},       {3, METHOD_GET_LOAD, METHOD_ASK_MEMBER},
    {4, METHOD_GET_CLIENTS, METHOD_ASK_MEMBER},   {5, METHOD_GET_EVENTS, METHOD_ASK_MEMBER},
    {6, METHOD_GET_CONFIG, METHOD_ASK_MEMBER},    {7, METHOD_CHECK, METHOD_ASK_MEMBER},
    {8, METHOD_GET_CLUSTER, METHOD_ASK_MEMBER},   {9, METHOD_GET_PARTITIONS, METHOD_ASK_MEMBER},
    {10, METHOD_STATUS, METHOD_ASK_MEMBER},       {11, METHOD_CLOSE_CLIENT, METHOD_TELL_MEMBER},
    {12, METHOD_MOVE_LEADER, METHOD_TELL_MEMBER}, {13, METHOD_GET_HISTORY, METHOD_ASK_MEMBER},
};

static const struct carried *row_of_method(enum method_kind method)
{
    for (size_t i = 0; i < ARRAY_COUNT(all_carried); i++) {
        if (all_carried[i].method == method) {
            return &all_carried[i];
        }
    }
    return NULL;
}

static const struct carried *row_of_field(uint32_t field)
{
    for (size_t i = 0; i < ARRAY_COUNT(all_carried); i++) {
        if (all_carried[i].field == field) {
            return &all_carried[i];
        }
    }
    return NULL;
}

enum method_kind rpc_forward_carrier(enum method_kind method)
{
    const struct carried *row = row_of_method(method);
    return row != NULL ? row->carrier : METHOD_COUNT;
}

static void append_member_id(uint64_t member_id, struct buffer *out)
{
    ASSERT(member_id != 0);
    (void)proto_uint_put(buffer_extend(out, proto_uint_size(member_id)), FIELD_MEMBER_ID, member_id);
}

void rpc_forward_request_encode(const struct member_question *question, struct buffer *out)
{
    const struct carried *row = row_of_method(question->method);
    ASSERT(row != NULL);
    append_member_id(question->member_id, out);
    proto_append(out, row->field, question->request);
}

enum err rpc_forward_request_decode(enum method_kind carrier, struct view in, struct member_question *out)
{
    const struct carried *chosen = NULL;
    struct proto_reader r = proto_reader_of(in);
    *out = (struct member_question){0};
    while (proto_next(&r)) {
        if (r.field == FIELD_MEMBER_ID) {
            out->member_id = proto_number(&r);
        } else if (row_of_field(r.field) != NULL) {
            chosen = row_of_field(r.field);
            out->request = proto_bytes(&r);
        }
    }
    if (r.failed) {
        return ERR_MALFORMED;
    }
    if (out->member_id == 0 || chosen == NULL || chosen->carrier != carrier) {
        return ERR_INVALID;
    }
    out->method = chosen->method;
    return out->request.size > FORWARD_REQUEST_BYTES_MAX ? ERR_TOO_LARGE : OK;
}

void rpc_forward_response_encode(enum method_kind method, struct view response, struct buffer *out)
{
    const struct carried *row = row_of_method(method);
    ASSERT(row != NULL);
    proto_append(out, row->field, response);
}

enum err rpc_forward_response_decode(enum method_kind method, struct view in, struct view *response)
{
    const struct carried *row = row_of_method(method);
    struct proto_reader r = proto_reader_of(in);
    bool found = false;
    ASSERT(row != NULL);
    while (proto_next(&r)) {
        if (r.field == row->field) {
            *response = proto_bytes(&r);
            found = true;
        }
    }
    return found && !r.failed ? OK : ERR_MALFORMED;
}

void rpc_forward_status_encode(uint64_t member_id, struct view status, const char *error, struct buffer *out)
{
    append_member_id(member_id, out);
    if (error[0] != '\0') {
        proto_append(out, FIELD_ERROR, view_of_text(error));
    } else {
        proto_append(out, FIELD_STATUS, status);
    }
}
