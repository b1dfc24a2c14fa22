/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_plan.h: lists the steps from the present cluster to the one that a file declares. The order keeps each step
 * safe: missing nodes are added before others are removed, and the leader moves a vote from one node to another in one
 * joint step. The functions are pure: they take a configuration and the leader's answer, and return steps.
 *
 * The file declares the nodes (`members`) and the number of voters (`membership.voters`), but not which nodes vote. So
 * a cluster that has replaced a failed voter still matches the file. Each step is followed by a new plan, so an apply
 * that was stopped continues at the same place.
 */
#ifndef HOLDFAST_API_CLUSTER_PLAN_H
#define HOLDFAST_API_CLUSTER_PLAN_H

#include "api/method.h"
#include "config.h"
#include "holdfast.pb-c.h"

#define PLAN_STEPS_MAX     (4 * MEMBERS_MAX + 3)
#define PLAN_STEP_TEXT_MAX 1023

enum cluster_step_kind {
    STEP_DECLARE, /* MemberAdd as a learner, by its peer address */
    STEP_JOIN,    /* wait until its node has joined and has the log */
    STEP_UPDATE,  /* MemberUpdate: another peer address */
    STEP_REPLACE, /* remove a voter; a standby gets its vote */
    STEP_REMOVE,  /* remove a standby */
    STEP_POLICY,  /* SetWish: voters and heal_after_s */
    STEP_REMOVAL, /* SetWish: remove_after_s */
    STEP_RESUME,  /* resume the autopilot */
};

struct cluster_step {
    enum cluster_step_kind kind;
    uint64_t id; /* of the member; 0 if it has no id yet */
    char name[MEMBER_NAME_MAX + 1];
    char peer[MEMBER_ADDRESS_MAX + 1];
    char text[PLAN_STEP_TEXT_MAX + 1]; /* for display */
};

struct cluster_plan {
    size_t count; /* 0 if the cluster matches the file */
    struct cluster_step steps[PLAN_STEPS_MAX];
};

/* The call that carries out a step. Its request points into the struct, so do not copy that. */
struct cluster_step_call {
    enum method_kind method;
    union {
        ProtobufCMessage base;
        Etcdserverpb__MemberAddRequest add;
        Etcdserverpb__MemberUpdateRequest update;
        Etcdserverpb__MemberRemoveRequest remove;
        Holdfast__V1__ReplaceRequest replace;
        Holdfast__V1__SetWishRequest wish;
    } request;
    char url[sizeof("http://") + MEMBER_ADDRESS_MAX], *urls[1];
};

void cluster_plan_make(const struct config *declared, const Holdfast__V1__GetClusterResponse *actual,
                       struct cluster_plan *out);
/* A partition may move from an old member to a new one. So the partitions change after the new members have joined, and
 * before the old ones go. Their steps come before the first step for which this function is true. */
bool cluster_plan_follows_partitions(const struct cluster_step *step);
/* Not for STEP_JOIN, which only waits. */
void cluster_plan_call(const struct config *declared, const struct cluster_step *step, struct cluster_step_call *out);
/* The number of voters, including those of a change that is in progress. */
size_t cluster_plan_voters(const Holdfast__V1__GetClusterResponse *actual);
/* The member with this name. NULL if there is none or its node has not joined yet. */
const Holdfast__V1__Member *cluster_plan_member(const Holdfast__V1__GetClusterResponse *actual, const char *name);
/* "voter", ... */
const char *cluster_role_text(Holdfast__V1__Role role);
/* The role as a value in JSON, which scripts may compare. */
const char *cluster_role_name(Holdfast__V1__Role role);
/* The number of voters in the form of the RPC: 0 for "auto". */
uint32_t cluster_plan_voters_declared(const struct config *declared);

#endif
