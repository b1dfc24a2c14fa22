/* SPDX-License-Identifier: Apache-2.0 */
/* rights_history.c: see rights_history.h. */
#include "rights_history.h"

#include "auth.h"

#include <stdio.h>
#include <string.h>

const char *const rights_names[RIGHTS_USERS] = {"root", "u1", "u2"};

static void expect(const struct rights_history *h, const struct rights_call *call, bool holds, const char *otherwise)
{
    char text[MODEL_TEXT_MAX];
    if (!holds) {
        (void)snprintf(text, sizeof(text),
                       "rights_history.h, %s: kind=%d user=%s key=%" PRIu32 " login=%" PRIu64 " rights=%" PRIu64
                       "..%zu",
                       otherwise, (int)call->kind, rights_names[call->user], call->key, call->login_revision,
                       call->first_revision, h->revision);
        h->checks->fail(h->checks->context, text);
    }
}

static bool allows(const struct rights_history *h, uint64_t revision, const struct rights_call *call)
{
    const struct rights *r = &h->states[revision - 1];
    const struct rights_user *user = &r->users[call->user];
    if (!r->enabled) {
        return true;
    }
    if (call->login_revision < user->login_revision_min || call->login_revision > revision) {
        return false;
    }
    unsigned needed = call->kind == RIGHTS_PUT ? AUTH_WRITE : AUTH_READ;
    return user->has_root || (call->kind != RIGHTS_CHANGE && (user->access[call->key] & needed) != 0);
}

/* ---- the log -------------------------------------------------------------------------------------- */

/* False: it had this value. */
static bool set(bool *flag, bool value)
{
    bool changes = *flag != value;
    *flag = value;
    return changes;
}

/* The clients create all users and roles before they send other changes. False: nothing changes. */
static bool change_rights(struct rights *r, uint64_t revision, const struct auth_change *c)
{
    const char *name = c->user[0] != '\0' ? c->user : c->role;
    struct rights_user *user = &r->users[name[0] == 'u' ? name[1] - '0' : 0];
    uint32_t key = 0;
    unsigned before = model_key_of(c->key, &key) ? user->access[key] : 0;
    switch (c->kind) {
    case AUTH_ENABLE:
    case AUTH_DISABLE:
        for (size_t i = 0; i < RIGHTS_USERS; i++) {
            r->users[i].login_revision_min = r->restricted_revision = revision;
        }
        return set(&r->enabled, c->kind == AUTH_ENABLE);
    case AUTH_SIGNER:
        return false;
    case AUTH_USER_ADD:
        return set(&user->exists, true);
    case AUTH_ROLE_ADD:
        return set(&user->role_exists, true);
    case AUTH_USER_GRANT:
        return set(strcmp(c->role, AUTH_ROOT) == 0 ? &user->has_root : &user->has_role, true);
    case AUTH_USER_REVOKE:
        r->restricted_revision = revision;
        return set(&user->has_root, false);
    case AUTH_USER_PASSWORD:
        user->login_revision_min = r->restricted_revision = revision;
        return true;
    case AUTH_ROLE_GRANT:
    case AUTH_ROLE_REVOKE:
        user->access[key] = c->access;
        r->restricted_revision = (before & c->access) != before ? revision : r->restricted_revision;
        return before != 0 || c->kind == AUTH_ROLE_GRANT;
    case AUTH_USER_DELETE:
    case AUTH_ROLE_DELETE: /* the clients do not send these */
        break;
    }
    return false;
}

static void take_change(struct rights_history *h, struct view encoded)
{
    struct auth_change change;
    struct rights next = h->states[h->revision - 1];
    enum err error = auth_change_decode(encoded, &change);
    ASSERT(error == OK);
    if (change_rights(&next, h->revision + 1, &change)) {
        next.store_revision = h->checks->model.revision;
        ARRAY_RESERVE(h->states, h->state_capacity, h->revision + 1);
        h->states[h->revision++] = next;
        h->figures.changes++;
    }
}

static bool reaches_store(void *context, const struct entry *e, struct command *c)
{
    struct rights_history *h = context;
    const struct rights *now = &h->states[h->revision - 1];
    const uint64_t *at = map_get(&h->by_request, e->origin, e->request_id);
    uint64_t checked_revision = 0;
    struct command inner;
    struct auth_change change;
    if (command_decode(command_innermost(e->data), &inner) == OK && inner.op == COMMAND_AUTH &&
        auth_change_decode(inner.second, &change) == OK && change.kind == AUTH_SIGNER) {
        return false; /* a node announces the key of its tokens, which changes no right */
    }
    if (at == NULL) {
        ASSERT(e->request_id == 0); /* the leader has written it */
        return true;
    }
    if (c->op == COMMAND_CHECKED) {
        checked_revision = (uint64_t)c->revision;
        enum err error = command_decode(c->inner, c);
        ASSERT(error == OK);
    }
    if (now->enabled && checked_revision < now->restricted_revision) {
        h->figures.refused_in_log++;
        return false;
    }
    struct rights_call *call = &h->calls[*at];
    expect(h, call, allows(h, h->revision, call), "rule 1: a write takes effect without the right");
    expect(h, call, !call->refused && !call->took_effect, "rule 2: a write takes effect after its refusal, or twice");
    call->took_effect = true;
    if (c->op == COMMAND_AUTH) {
        take_change(h, c->second);
    }
    return c->op != COMMAND_AUTH;
}

void rights_history_start(struct rights_history *h, struct checks *checks)
{
    *h = (struct rights_history){
        .checks = checks, .states = mem_zalloc(sizeof(struct rights)), .revision = 1, .state_capacity = 1};
    checks->model.reaches_store = reaches_store;
    checks->model.context = h;
}

void rights_history_free(struct rights_history *h)
{
    mem_free(h->states);
    mem_free(h->calls);
    map_free(&h->by_request);
}

/* ---- what clients see ----------------------------------------------------------------------------- */

size_t rights_history_ask(struct rights_history *h, const struct rights_call *call)
{
    ARRAY_RESERVE(h->calls, h->capacity, h->count + 1);
    h->calls[h->count] = *call;
    h->calls[h->count].first_revision = h->revision;
    return h->count++;
}

void rights_history_answer(struct rights_history *h, size_t call, bool allowed)
{
    struct rights_call *c = &h->calls[call];
    bool writes = c->kind == RIGHTS_PUT || c->kind == RIGHTS_CHANGE;
    bool fits = !writes && c->kind != RIGHTS_READ;
    for (uint64_t r = c->first_revision; r <= h->revision; r++) {
        fits = fits || allows(h, r, c) == allowed;
    }
    expect(h, c, !writes || c->took_effect == allowed, "rule 2: the answer to a write contradicts the log");
    expect(h, c, fits, allowed ? "rule 3: old rights allow a call" : "rule 3: old rights refuse a call");
    c->refused = !allowed;
    h->figures.allowed += allowed;
    h->figures.refused += !allowed;
}

void rights_history_shown(struct rights_history *h, size_t call, int64_t store_revision)
{
    const struct rights_call *c = &h->calls[call];
    uint64_t r = h->revision;
    while (r > 1 && !allows(h, r, c) && h->states[r - 1].store_revision >= store_revision) {
        r--;
    }
    expect(h, c, allows(h, r, c), "rule 4: a user sees a revision without the right");
    expect(h, c, !c->must_end, "rule 5: a watcher gets an event after the revocation");
}

void rights_history_watching(struct rights_history *h, size_t call, uint64_t revision)
{
    struct rights_call *c = &h->calls[call];
    expect(h, c, revision <= h->revision, "rule 2: a node has carried out a refused change");
    c->must_end = c->must_end || revision > h->revision || !allows(h, revision, c);
}

void rights_history_cancelled(struct rights_history *h, size_t call)
{
    expect(h, &h->calls[call], h->calls[call].must_end, "rule 5: a watcher is cancelled although it has the right");
    h->figures.watchers_ended++;
}
