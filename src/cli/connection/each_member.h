/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_member.h: calls a method at all members at the same time. It needs no leader, and a member that hangs delays
 * only its own answer.
 *
 *     struct each_member all;
 *     if (each_member_open(arguments, &all) == CLI_OK) {
 *         each_member_ask(&all, METHOD_CHECK, NULL);
 *         ... all.members[i].response ...
 *         each_member_close(&all);
 *     }
 */
#ifndef HOLDFAST_CLI_EACH_MEMBER_H
#define HOLDFAST_CLI_EACH_MEMBER_H

#include "cli/arguments.h"
#include "cli/connection/message.h"

struct asked_member {
    uint64_t id;
    const char *name;
    char address[MEMBER_ADDRESS_MAX + 1];

    /* The caller may set these before a round. */
    const ProtobufCMessage *request; /* borrowed; in place of the request for all */
    bool skipped;                    /* it is not asked, and keeps its results */

    /* The results of the last round. */
    void *response;    /* NULL: none. The next round frees it, unless the caller has taken it and set this to NULL */
    int status;        /* of gRPC; UNAVAILABLE if no answer came */
    char problem[512]; /* why there is no response */
    uint64_t took_ms;  /* from the start of the round to the answer */
};

struct each_member {
    size_t count;
    struct asked_member *members; /* sorted by name; without those that were added and have not started yet */
    /*
     * The caller sets this to a description of long work, or leaves it NULL. A member may then take any time as long as
     * it answers pings, and the progress lines print this text.
     */
    const char *waits_for;
    const char *entry; /* the endpoint through which the members are asked (cli/connection/ask.h) */
    struct credentials *credentials;
    uint32_t timeout_ms; /* of a round */
    Etcdserverpb__MemberListResponse *list;
};

/* Gets the members from any endpoint. Any result but CLI_OK has been explained on stderr, and leaves nothing to
 * close. */
enum cli_exit each_member_open(const struct cli_arguments *arguments, struct each_member *out);
/* One round. request: borrowed; NULL for an empty one. Returns the number of responses. */
size_t each_member_ask(struct each_member *all, enum method_kind method, const ProtobufCMessage *request);
void each_member_close(struct each_member *all);

#endif
