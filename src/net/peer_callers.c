/* SPDX-License-Identifier: Apache-2.0 */
/* peer_callers.c: see peer_callers.h. */
#include "peer_callers.h"

#include "text.h"

#include <string.h>

void peer_callers_init(struct peer_callers *c, uint64_t patience_us)
{
    ASSERT(patience_us > CALLER_OVERLAP_US);
    *c = (struct peer_callers){.patience_us = patience_us};
}

/* A free entry, or else the oldest. */
static size_t place_in(const struct peer_caller *items, size_t count)
{
    size_t oldest = 0;
    for (size_t i = 0; i < count; i++) {
        if (!items[i].used) {
            return i;
        }
        if (items[i].at_us < items[oldest].at_us) {
            oldest = i;
        }
    }
    return oldest;
}

/* ---- the member --------------------------------------------------------------------------------- */

static bool is_members_start(const struct peer_callers *c, uint64_t boot_id)
{
    return c->member.known && c->member.boot_id == boot_id;
}

void peer_callers_answered(struct peer_callers *c, const struct peer_hello *hello, uint64_t now_us)
{
    bool is_new = !is_members_start(c, hello->boot_id);
    if (is_new) {
        c->member = (struct peer_answerer){.known = true, .boot_id = hello->boot_id, .since_us = now_us};
    }
    /* An operator may have given the member's address to a former clone. */
    for (struct peer_caller *clone = c->clones; clone < c->clones + CLONES_MAX; clone++) {
        clone->used = clone->used && !clone->may_have_moved && (!is_new || clone->boot_id != hello->boot_id);
    }
    c->member.connected = true;
    c->member.heard_us = now_us;
}

void peer_callers_disconnected(struct peer_callers *c)
{
    c->member.connected = false;
}

void peer_callers_vouched(struct peer_callers *c, uint64_t call_id, uint64_t now_us)
{
    ASSERT(c->member.connected);
    c->member.vouched_call_id = call_id;
    c->member.vouched_us = now_us;
    c->member.heard_us = now_us;
}

void peer_callers_heard(struct peer_callers *c, uint64_t now_us)
{
    c->member.heard_us = now_us;
}

void peer_callers_accepted(struct peer_callers *c, const struct peer_hello *hello, uint64_t now_us)
{
    c->member.accepted_call_id = hello->call_id;
    c->member.accepted_us = now_us;
}

/* ---- clones ------------------------------------------------------------------------------------- */

static bool is_remembered(const struct peer_caller *clone, uint64_t now_us)
{
    return clone->used && now_us < clone->at_us + CLONE_MEMORY_US;
}

bool peer_callers_note_clone(struct peer_callers *c, size_t at, uint64_t now_us)
{
    const struct peer_caller *caller = &c->waiting[at];
    ASSERT(caller->used);
    for (struct peer_caller *clone = c->clones; clone < c->clones + CLONES_MAX; clone++) {
        if (is_remembered(clone, now_us) && clone->boot_id == caller->boot_id &&
            strcmp(clone->host, caller->host) == 0) {
            clone->at_us = now_us;
            clone->may_have_moved = !c->member.connected;
            return false;
        }
    }
    struct peer_caller *clone = &c->clones[place_in(c->clones, CLONES_MAX)];
    *clone = *caller;
    clone->may_have_moved = !c->member.connected;
    clone->at_us = now_us;
    return true;
}

bool peer_callers_is_clone(const struct peer_callers *c, uint64_t boot_id, uint64_t now_us)
{
    for (const struct peer_caller *clone = c->clones; clone < c->clones + CLONES_MAX; clone++) {
        if (is_remembered(clone, now_us) && clone->boot_id == boot_id) {
            return !is_members_start(c, boot_id);
        }
    }
    return false;
}

const struct peer_caller *peer_callers_last_clone(const struct peer_callers *c, uint64_t now_us)
{
    const struct peer_caller *last = NULL;
    for (const struct peer_caller *clone = c->clones; clone < c->clones + CLONES_MAX; clone++) {
        if (is_remembered(clone, now_us) && (last == NULL || clone->at_us > last->at_us)) {
            last = clone;
        }
    }
    return last;
}

/* ---- callers ------------------------------------------------------------------------------------ */

bool peer_callers_apply(const struct peer_hello *own, const struct peer_hello *other)
{
    return own->cluster_id != 0 || other->cluster_id != 0;
}

size_t peer_callers_place(const struct peer_callers *c)
{
    return place_in(c->waiting, CALLERS_MAX);
}

void peer_callers_add(struct peer_callers *c, size_t at, const struct peer_hello *hello, const char *host,
                      uint64_t now_us)
{
    ASSERT(at < CALLERS_MAX);
    struct peer_caller *caller = &c->waiting[at];
    ASSERT(!caller->used);
    *caller = (struct peer_caller){
        .used = true, .to_seed = hello->to_seed, .boot_id = hello->boot_id, .call_id = hello->call_id, .at_us = now_us};
    text_copy(caller->host, sizeof(caller->host), host);
}

void peer_callers_remove(struct peer_callers *c, size_t at)
{
    ASSERT(c->waiting[at].used);
    c->waiting[at].used = false;
}

/* The member has dialled again, or this is a resumed snapshot of it. */
static enum caller_verdict judge_same_start(const struct peer_callers *c, const struct peer_caller *caller,
                                            uint64_t now_us)
{
    const struct peer_answerer *member = &c->member;
    bool has_new_call = member->vouched_call_id != 0 && member->vouched_call_id != member->accepted_call_id;
    if (has_new_call && caller->call_id == member->vouched_call_id) {
        return CALLER_IS_MEMBER;
    }
    if (!member->connected || member->vouched_us <= caller->at_us || now_us < caller->at_us + c->patience_us) {
        return CALLER_WAITS;
    }
    bool uses_older_call = !has_new_call && member->accepted_us < caller->at_us;
    return uses_older_call && !caller->to_seed ? CALLER_IS_CLONE : CALLER_IS_STALE;
}

/* The member has restarted, or a copy of its disk has booted. */
static enum caller_verdict judge_other_start(const struct peer_callers *c, const struct peer_caller *caller,
                                             uint64_t now_us)
{
    const struct peer_answerer *member = &c->member;
    if (!member->connected) {
        return CALLER_WAITS;
    }
    if (peer_callers_is_clone(c, caller->boot_id, now_us)) {
        return CALLER_IS_CLONE;
    }
    if (member->since_us >= caller->at_us) {
        return CALLER_IS_STALE;
    }
    if (member->heard_us >= caller->at_us + CALLER_OVERLAP_US) {
        return CALLER_IS_CLONE;
    }
    return now_us >= member->heard_us + c->patience_us ? CALLER_NEEDS_REDIAL : CALLER_WAITS;
}

enum caller_verdict peer_callers_verdict(const struct peer_callers *c, size_t at, uint64_t now_us)
{
    const struct peer_caller *caller = &c->waiting[at];
    ASSERT(caller->used);
    enum caller_verdict verdict = is_members_start(c, caller->boot_id) ? judge_same_start(c, caller, now_us)
                                                                       : judge_other_start(c, caller, now_us);
    return verdict == CALLER_WAITS && now_us >= caller->at_us + CALLER_WAIT_MAX_US ? CALLER_TIMED_OUT : verdict;
}
