/* SPDX-License-Identifier: Apache-2.0 */
/* rights_history.c: see rights_history.h. */
#include "rights_history.h"

#include <stdio.h>
#include <string.h>

const char *const rights_names[RIGHTS_USERS] = {"root", "u1", "u2"};

/* ---- changes -------------------------------------------------------------------------------------- */

static void change_rights(struct rights *r, uint64_t revision, const struct auth_change *c)
{
    const char *name = c->user[0] != '\0' ? c->user : c->role;
    struct rights_user *user = &r->users[name[0] == 'u' ? name[1] - '0' : 0];
    uint32_t key = 0;
    if (c->kind == AUTH_ENABLE || c->kind == AUTH_DISABLE) {
        r->enabled = c->kind == AUTH_ENABLE;
        for (size_t i = 0; i < RIGHTS_USERS; i++) {
            r->users[i].login_revision_min = revision;
        }
    } else if (c->kind == AUTH_USER_GRANT || c->kind == AUTH_USER_REVOKE) {
        *(strcmp(c->role, AUTH_ROOT) == 0 ? &user->has_root : &user->has_role) = c->kind == AUTH_USER_GRANT;
    } else if (model_key_of(c->key, &key)) {
        user->access[key / AREA_KEYS] = c->kind == AUTH_ROLE_REVOKE ? 0 : c->access;
    }
    user->exists = user->exists || c->kind == AUTH_USER_ADD;
    user->role_exists = user->role_exists || c->kind == AUTH_ROLE_ADD;
    user->login_revision_min = c->kind == AUTH_USER_PASSWORD ? revision : user->login_revision_min;
}

void rights_history_applied(struct rights_history *h, const struct kv *kv, struct view change)
{
    struct auth_change decoded;
    if (kv_auth(kv)->revision <= h->revision) {
        return;
    }
    struct rights next = *rights_now(h);
    enum err error = auth_change_decode(change, &decoded);
    ASSERT(error == OK && kv_auth(kv)->revision == h->revision + 1);
    change_rights(&next, h->revision + 1, &decoded);
    next.index = kv_applied_index(kv);
    next.term = kv_applied_term(kv);
    next.store_revision = kv_revision(kv);
    ARRAY_RESERVE(h->states, h->state_capacity, h->revision + 1);
    h->states[h->revision++] = next;
    log_event(LOG_INFO, "rights change", "revision=%zu kind=%d user=%s role=%s index=%" PRIu64, h->revision,
              (int)decoded.kind, decoded.user, decoded.role, next.index);
}

const struct rights *rights_now(const struct rights_history *h)
{
    return &h->states[h->revision - 1];
}

uint64_t rights_in_log(const struct rights_history *h, const struct checks_log *log)
{
    size_t r = h->revision;
    while (r > 1 &&
           (h->states[r - 1].index > log->count || log->terms[h->states[r - 1].index - 1] != h->states[r - 1].term)) {
        r--;
    }
    return r;
}

void rights_history_start(struct rights_history *h, struct checks *checks)
{
    *h = (struct rights_history){
        .checks = checks, .states = mem_zalloc(sizeof(struct rights)), .revision = 1, .state_capacity = 1};
}

void rights_history_free(struct rights_history *h)
{
    mem_free(h->states);
}

/* ---- calls ---------------------------------------------------------------------------------------- */

void rights_need(struct rights_call *call, uint32_t first, uint32_t last, enum auth_access access)
{
    for (uint32_t area = first / AREA_KEYS; area <= last / AREA_KEYS; area++) {
        call->access[area] |= access;
    }
}

bool rights_allow(const struct rights_history *h, uint64_t revision, const struct rights_call *call)
{
    const struct rights *r = &h->states[revision - 1];
    const struct rights_user *user = &r->users[call->user];
    bool has_keys = !call->needs_root;
    for (size_t i = 0; i < RIGHTS_AREAS; i++) {
        has_keys = has_keys && (user->access[i] & call->access[i]) == call->access[i];
    }
    return !r->enabled || (call->login_revision >= user->login_revision_min && call->login_revision <= revision &&
                           (user->has_root || has_keys));
}

void rights_expect(struct rights_history *h, const struct rights_call *call, uint64_t since, bool allowed, int rule)
{
    char text[MODEL_TEXT_MAX];
    for (uint64_t r = since; r <= h->revision; r++) {
        if (rights_allow(h, r, call) == allowed) {
            return;
        }
    }
    (void)snprintf(text, sizeof(text),
                   "rule %d of rights_history.h: old rights %s a call: user=%s login=%" PRIu64
                   " root=%d access=%u,%u rights=%" PRIu64 "..%zu",
                   rule, allowed ? "allow" : "refuse", rights_names[call->user], call->login_revision, call->needs_root,
                   call->access[0], call->access[1], since, h->revision);
    h->checks->fail(h->checks->context, text);
}

void rights_shown(struct rights_history *h, const struct rights_call *call, int64_t store_revision)
{
    uint64_t since = h->revision;
    while (since > 1 && h->states[since - 1].store_revision >= store_revision) {
        since--;
    }
    rights_expect(h, call, since, true, 4);
}
