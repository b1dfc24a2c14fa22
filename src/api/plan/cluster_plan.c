/* SPDX-License-Identifier: Apache-2.0 */
/* cluster_plan.c: see cluster_plan.h. */
#include "cluster_plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *cluster_role_name(Holdfast__V1__Role role)
{
    static const struct {
        Holdfast__V1__Role role;
        const char *text;
    } texts[] = {
        {HOLDFAST__V1__ROLE__ROLE_VOTER, "voter"},
        {HOLDFAST__V1__ROLE__ROLE_STANDBY, "standby"},
        {HOLDFAST__V1__ROLE__ROLE_JOINING, "becoming a voter"},
        {HOLDFAST__V1__ROLE__ROLE_LEAVING, "giving its vote up"},
        {HOLDFAST__V1__ROLE__ROLE_DECLARED, "declared, not come yet"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        if (texts[i].role == role) {
            return texts[i].text;
        }
    }
    return "unknown";
}

const char *cluster_role_text(Holdfast__V1__Role role)
{
    if (role == HOLDFAST__V1__ROLE__ROLE_LEAVING) {
        return "becoming a standby";
    }
    return role == HOLDFAST__V1__ROLE__ROLE_DECLARED ? "added, not joined yet" : cluster_role_name(role);
}

uint32_t cluster_plan_voters_declared(const struct config *declared)
{
    _Static_assert(POLICY_VOTERS_AUTO == 0, "as the interface has it");
    return declared->voters;
}

const Holdfast__V1__Member *cluster_plan_member(const Holdfast__V1__GetClusterResponse *actual, const char *name)
{
    for (size_t i = 0; i < actual->n_members; i++) {
        const Holdfast__V1__Member *m = actual->members[i];
        if (m->role != HOLDFAST__V1__ROLE__ROLE_DECLARED && strcmp(m->name, name) == 0) {
            return m;
        }
    }
    return NULL;
}

size_t cluster_plan_voters(const Holdfast__V1__GetClusterResponse *actual)
{
    size_t count = 0;
    for (size_t i = 0; i < actual->n_members; i++) {
        count += actual->members[i]->role == HOLDFAST__V1__ROLE__ROLE_VOTER ||
                 actual->members[i]->role == HOLDFAST__V1__ROLE__ROLE_JOINING;
    }
    return count;
}

static void add(struct cluster_plan *plan, enum cluster_step_kind kind, uint64_t id, const char *name, const char *peer,
                const char *format, ...) PRINTF_LIKE(6, 7);

static void add(struct cluster_plan *plan, enum cluster_step_kind kind, uint64_t id, const char *name, const char *peer,
                const char *format, ...)
{
    if (plan->count == PLAN_STEPS_MAX) {
        return; /* the next plan has the remaining steps */
    }
    struct cluster_step *step = &plan->steps[plan->count++];
    step->kind = kind;
    step->id = id;
    (void)snprintf(step->name, sizeof(step->name), "%s", name);
    (void)snprintf(step->peer, sizeof(step->peer), "%s", peer);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(step->text, sizeof(step->text), format, arguments); /* long texts are truncated */
    va_end(arguments);
}

/* Whether the member was added by its address and its node has not joined yet. */
static const Holdfast__V1__Member *waited_for(const Holdfast__V1__GetClusterResponse *actual, const char *peer)
{
    for (size_t i = 0; i < actual->n_members; i++) {
        const Holdfast__V1__Member *m = actual->members[i];
        if (m->role == HOLDFAST__V1__ROLE__ROLE_DECLARED && strcmp(m->peer, peer) == 0) {
            return m;
        }
    }
    return NULL;
}

/* Whether to wait for standbys to catch up: a voter will be removed, and one of them can get its vote. */
static bool a_voter_goes(const struct config *c, const Holdfast__V1__GetClusterResponse *actual)
{
    bool goes = false;
    for (size_t i = 0; i < actual->n_members; i++) {
        const Holdfast__V1__Member *m = actual->members[i];
        goes = goes || ((m->role == HOLDFAST__V1__ROLE__ROLE_VOTER || m->role == HOLDFAST__V1__ROLE__ROLE_JOINING) &&
                        config_member_find(c, m->name) == SIZE_MAX);
    }
    return goes && config_lists_all_members(c);
}

/* The peer address of a member that can answer a node that joins. */
static const char *address_to_join(const Holdfast__V1__GetClusterResponse *actual)
{
    for (size_t i = 0; i < actual->n_members; i++) {
        const Holdfast__V1__Member *m = actual->members[i];
        if (m->role != HOLDFAST__V1__ROLE__ROLE_DECLARED && m->peer[0] != '\0') {
            return m->peer;
        }
    }
    return "HOST:PORT";
}

static void plan_arrivals(const struct config *c, const Holdfast__V1__GetClusterResponse *actual,
                          struct cluster_plan *out)
{
    for (size_t i = 0; i < c->member_count; i++) {
        const struct config_member *d = &c->members[i];
        if (cluster_plan_member(actual, d->name) == NULL && waited_for(actual, d->peer) == NULL) {
            add(out, STEP_DECLARE, 0, d->name, d->peer, "add %s at %s as a standby", d->name, d->peer);
        }
    }
    for (size_t i = 0; i < c->member_count; i++) {
        const struct config_member *d = &c->members[i];
        const Holdfast__V1__Member *m = cluster_plan_member(actual, d->name);
        if (m == NULL) {
            add(out, STEP_JOIN, 0, d->name, d->peer,
                "wait until %s has joined and caught up (start holdfastd there with join = \"%s\")", d->name,
                address_to_join(actual));
        } else if (actual->from_leader && m->role == HOLDFAST__V1__ROLE__ROLE_STANDBY && m->alive && !m->caught_up &&
                   a_voter_goes(c, actual)) {
            add(out, STEP_JOIN, m->id, d->name, d->peer, "wait until %s has caught up", d->name);
        } else if (strcmp(m->peer, d->peer) != 0) {
            add(out, STEP_UPDATE, m->id, d->name, d->peer, "change the peer address of %s from %s to %s", d->name,
                m->peer, d->peer);
        }
    }
}

static void plan_departures(const struct config *c, const Holdfast__V1__GetClusterResponse *actual,
                            struct cluster_plan *out)
{
    for (size_t i = 0; config_lists_all_members(c) && i < actual->n_members; i++) {
        const Holdfast__V1__Member *m = actual->members[i];
        bool come = m->role != HOLDFAST__V1__ROLE__ROLE_DECLARED;
        bool wanted = come && config_member_find(c, m->name) != SIZE_MAX;
        for (size_t k = 0; k < c->member_count && !come; k++) {
            wanted = wanted || strcmp(c->members[k].peer, m->peer) == 0;
        }
        if (wanted) {
            continue;
        }
        if (come && m->role != HOLDFAST__V1__ROLE__ROLE_STANDBY) {
            add(out, STEP_REPLACE, m->id, m->name, m->peer,
                "remove %s; a standby replaces it as a voter, if one is ready", m->name);
        } else {
            add(out, STEP_REMOVE, m->id, m->name, m->peer, "remove %s (%s)", come ? m->name : m->peer,
                cluster_role_text(m->role));
        }
    }
}

struct delay {
    char text[40];
};

/* zero: what a delay of 0 means. */
static struct delay delay_of(uint32_t seconds, const char *zero)
{
    struct delay out;
    if (seconds == 0) {
        (void)snprintf(out.text, sizeof(out.text), "%s", zero);
    } else {
        (void)snprintf(out.text, sizeof(out.text), "after %" PRIu32 " s", seconds);
    }
    return out;
}

static void plan_policy(const struct config *c, const Holdfast__V1__GetClusterResponse *actual,
                        struct cluster_plan *out)
{
    char from[16] = "auto", to[16] = "auto";
    uint32_t voters = cluster_plan_voters_declared(c);
    const Holdfast__V1__Wish *policy = actual->wish;
    bool changes_heal = policy != NULL && c->heal_after_given && policy->heal_after_s != c->heal_after_s;
    if (policy == NULL || (!changes_heal && (c->voters == CONFIG_VOTERS_LISTED || policy->voters == voters))) {
        return;
    }
    if (policy->voters != 0) {
        (void)snprintf(from, sizeof(from), "%u", policy->voters);
    }
    if (c->voters == CONFIG_VOTERS_LISTED) {
        memcpy(to, from, sizeof(to));
    } else if (voters != 0) {
        (void)snprintf(to, sizeof(to), "%u", voters);
    }
    char count[80] = "", replacement[160] = "";
    if (strcmp(from, to) != 0) {
        (void)snprintf(count, sizeof(count), "change the number of voters from %s to %s", from, to);
    }
    if (changes_heal) {
        (void)snprintf(replacement, sizeof(replacement), "replace unreachable voters %s (currently %s)",
                       delay_of(c->heal_after_s, "only on request").text,
                       delay_of(policy->heal_after_s, "only on request").text);
    }
    add(out, STEP_POLICY, 0, "", "", "%s%s%s", count, count[0] != '\0' && replacement[0] != '\0' ? ", and " : "",
        replacement);
}

void cluster_plan_make(const struct config *declared, const Holdfast__V1__GetClusterResponse *actual,
                       struct cluster_plan *out)
{
    out->count = 0;
    plan_arrivals(declared, actual, out);
    bool grows = declared->voters != CONFIG_VOTERS_LISTED && actual->wish != NULL &&
                 cluster_plan_voters_declared(declared) > actual->wish->voters;
    if (grows) {
        plan_policy(declared, actual, out);
    }
    plan_departures(declared, actual, out);
    if (!grows) {
        plan_policy(declared, actual, out);
    }
    if (actual->wish != NULL && declared->remove_after_given &&
        actual->wish->remove_after_s != declared->remove_after_s) {
        static const char if_full[] = "only if the member list is full";
        add(out, STEP_REMOVAL, 0, "", "", "remove unreachable non-voting members %s (currently %s)",
            delay_of(declared->remove_after_s, if_full).text, delay_of(actual->wish->remove_after_s, if_full).text);
    }
    if (actual->wish != NULL && actual->wish->paused) {
        add(out, STEP_RESUME, 0, "", "", "resume the autopilot");
    }
}

bool cluster_plan_follows_partitions(const struct cluster_step *step)
{
    return step->kind == STEP_REPLACE || step->kind == STEP_REMOVE || step->kind == STEP_RESUME;
}

static Holdfast__V1__SetWishRequest wish_of(const struct config *declared, enum cluster_step_kind kind)
{
    Holdfast__V1__SetWishRequest wish = HOLDFAST__V1__SET_WISH_REQUEST__INIT;
    wish.set_heal_after_s = kind == STEP_POLICY && declared->heal_after_given;
    wish.heal_after_s = wish.set_heal_after_s ? declared->heal_after_s : 0;
    wish.set_voters = kind == STEP_POLICY && declared->voters != CONFIG_VOTERS_LISTED;
    wish.voters = wish.set_voters ? cluster_plan_voters_declared(declared) : 0;
    wish.set_remove_after_s = kind == STEP_REMOVAL;
    wish.remove_after_s = wish.set_remove_after_s ? declared->remove_after_s : 0;
    wish.set_paused = kind == STEP_RESUME;
    return wish;
}

void cluster_plan_call(const struct config *declared, const struct cluster_step *step, struct cluster_step_call *out)
{
    ASSERT(step->kind != STEP_JOIN);
    (void)snprintf(out->url, sizeof(out->url), "http://%s", step->peer);
    out->urls[0] = out->url;
    switch (step->kind) {
    case STEP_DECLARE:
        out->method = METHOD_MEMBER_ADD;
        etcdserverpb__member_add_request__init(&out->request.add);
        out->request.add.n_peerurls = 1;
        out->request.add.peerurls = out->urls;
        out->request.add.islearner = true;
        break;
    case STEP_UPDATE:
        out->method = METHOD_MEMBER_UPDATE;
        etcdserverpb__member_update_request__init(&out->request.update);
        out->request.update.id = step->id;
        out->request.update.n_peerurls = 1;
        out->request.update.peerurls = out->urls;
        break;
    case STEP_REPLACE:
        out->method = METHOD_REPLACE;
        holdfast__v1__replace_request__init(&out->request.replace);
        out->request.replace.id = step->id;
        break;
    case STEP_REMOVE:
        out->method = METHOD_MEMBER_REMOVE;
        etcdserverpb__member_remove_request__init(&out->request.remove);
        out->request.remove.id = step->id;
        break;
    case STEP_POLICY:
    case STEP_REMOVAL:
    case STEP_RESUME:
        out->method = METHOD_SET_WISH;
        out->request.wish = wish_of(declared, step->kind);
        break;
    case STEP_JOIN:
        break;
    }
}
