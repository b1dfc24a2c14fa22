/* SPDX-License-Identifier: Apache-2.0 */
/*
 * member_request.h: a request to change the cluster's members, from an operator or from a node. The node that receives
 * it sends it on to the leader. member_change.h describes the results.
 */
#ifndef HOLDFAST_MEMBER_REQUEST_H
#define HOLDFAST_MEMBER_REQUEST_H

#include "base.h"
#include "membership.h"

/* The numbers are sent between nodes. */
enum member_action {
    MEMBER_ADMIT = 1, /* a node wants to join; id, name, peer, client: as the node reports them */
    MEMBER_ADD,       /* a node at the address `peer` will join later; `id` was given to the operator; learner */
    MEMBER_REMOVE,    /* id */
    MEMBER_UPDATE,    /* id, peer */
    MEMBER_PROMOTE,   /* id */
    MEMBER_REPLACE,   /* like REMOVE, by id or by name */
    MEMBER_POLICY,    /* the fields of `policy` that the set_ flags select */
    MEMBER_TRANSFER,  /* transfer the leadership to id; never forwarded */
    /* id, or name: the member shall neither vote nor lead, or may do so again (undo) */
    MEMBER_DRAIN,
};

struct member_request {
    enum member_action action;
    uint64_t id;
    char name[MEMBER_NAME_MAX + 1];
    char peer[MEMBER_ADDRESS_MAX + 1];
    char client[MEMBER_ADDRESS_MAX + 1];
    bool learner;
    bool undo;  /* MEMBER_DRAIN: the member may vote and lead again */
    bool again; /* a repetition: it is no error if the change was made already */
    bool set_voters, set_heal_after_s, set_paused;
    bool set_remove_after_s;
    struct membership_policy policy;
};

#endif
