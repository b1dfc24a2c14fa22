/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_forward.h: the messages of AskMember, TellMember and WatchMembers (holdfast.proto). They wrap those of other
 * methods, which stay encoded. Pure functions. */
#ifndef HOLDFAST_API_RPC_FORWARD_H
#define HOLDFAST_API_RPC_FORWARD_H

#include "api/method.h"

#define FORWARD_REQUEST_BYTES_MAX 1024

/* A MemberRequest. */
struct member_question {
    uint64_t member_id;
    enum method_kind method;
    struct view request; /* borrowed */
};

/* METHOD_ASK_MEMBER or METHOD_TELL_MEMBER, if one of them carries this method; else METHOD_COUNT. */
enum method_kind rpc_forward_carrier(enum method_kind method);

/* The method must have a carrier. */
void rpc_forward_request_encode(const struct member_question *question, struct buffer *out);
/* ERR_MALFORMED. ERR_INVALID: it names no member, or no method that `carrier` carries. ERR_TOO_LARGE. */
MUST_USE enum err rpc_forward_request_decode(enum method_kind carrier, struct view in, struct member_question *out);

/* Appends the MemberResponse with this response of the method. */
void rpc_forward_response_encode(enum method_kind method, struct view response, struct buffer *out);
/* Takes the method's response out of a MemberResponse; *response is borrowed from `in`. ERR_MALFORMED. */
MUST_USE enum err rpc_forward_response_decode(enum method_kind method, struct view in, struct view *response);

/* Appends a WatchMembersResponse. status: an encoded WatchStatusResponse; it is empty if `error` is not. */
void rpc_forward_status_encode(uint64_t member_id, struct view status, const char *error, struct buffer *out);

#endif
