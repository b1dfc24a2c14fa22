/* SPDX-License-Identifier: Apache-2.0 */
/* member_change.c: see member_change.h. */
#include "member_change.h"

#include "feature.h"
#include "text.h"
#include "margin.h"

#include <string.h>

#define MEMBER_REQUEST_FORMAT 1

/* ---- looking --------------------------------------------------------------------------------------------- */

int member_change_find(const struct configuration *c, uint64_t id)
{
    int found = configuration_find(c, id);
    for (size_t i = 0; found < 0 && id != 0 && i < c->count; i++) {
        if (c->members[i].added_as == id) {
            found = (int)i;
        }
    }
    return found;
}

static bool is_alive(const struct pilot_view *view, uint64_t id)
{
    const struct pilot_member *seen = pilot_seen(view, id);
    return seen != NULL && seen->alive;
}

/* Whether the member could vote at once. */
static bool is_sound(const struct pilot_view *view, uint64_t id)
{
    return pilot_is_sound(pilot_seen(view, id));
}

static bool peer_in_use(const struct configuration *c, const char *peer, uint64_t but_id)
{
    for (size_t i = 0; i < c->count; i++) {
        if (c->members[i].id != but_id && strcmp(c->members[i].peer, peer) == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < c->declared_count; i++) {
        if (c->declared[i].id != but_id && strcmp(c->declared[i].peer, peer) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- rule 2 ------------------------------------------------------------------------------------------------ */

static enum err may_vote_so(const struct pilot_view *view, const struct configuration *target)
{
    struct margin now = {0};
    for (size_t i = 0; i < view->configuration->count; i++) {
        const struct member *m = &view->configuration->members[i];
        if (m->voter_incoming) {
            margin_add_voter(&now, is_alive(view, m->id));
        }
    }
    if (!margin_has_majority(now)) {
        return ERR_UNHEALTHY;
    }
    struct margin afterwards = {0};
    for (size_t i = 0; i < target->count; i++) {
        const struct member *m = &target->members[i];
        if (m->voter_incoming) {
            margin_add_voter(&afterwards, is_sound(view, m->id));
        }
    }
    return margin_has_majority(afterwards) ? OK : ERR_NOT_ENOUGH_STARTED;
}

/* ---- steps -------------------------------------------------------------------------------------------------- */

static void drop_declared(struct configuration *c, size_t at)
{
    memmove(&c->declared[at], &c->declared[at + 1], (c->declared_count - at - 1) * sizeof(c->declared[0]));
    c->declared_count--;
    memset(&c->declared[c->declared_count], 0, sizeof(c->declared[0]));
}

/* Rule 4: raise the number of voters that the operator set. */
static void raise_voters(struct configuration *c, size_t voters)
{
    if (c->policy.voters != POLICY_VOTERS_AUTO && c->policy.voters < voters && voters <= POLICY_VOTERS_MAX) {
        c->policy.voters = (uint32_t)voters;
    }
}

/* If there are fewer voters than the operator set, a standby takes the place of a removed voter: the first by name in
 * the zones with the fewest voters. */
static void fill_place(const struct pilot_view *view, struct configuration *c)
{
    struct pilot_policy policy = {.voters = c->policy.voters};
    struct member *best = NULL;
    size_t long_lived = configuration_voter_count(c), fewest = 0;
    for (size_t i = 0; i < c->count; i++) {
        struct member *m = &c->members[i];
        if (!m->voter_incoming && !m->draining && is_sound(view, m->id)) {
            long_lived++;
            size_t others = configuration_zone_voters(c, m);
            if (best == NULL || others < fewest || (others == fewest && strcmp(m->name, best->name) < 0)) {
                best = m;
                fewest = others;
            }
        }
    }
    if (best != NULL && configuration_voter_count(c) < pilot_voters_wanted(&policy, long_lived)) {
        best->voter_incoming = true;
    }
}

/* Rule 5. A node has a voter's name and another id: the disk with the voter's promises is gone, or was restored from an
 * older copy. Only the voter's successor can call from the voter's own address, so a short silence is enough. From
 * another address the voter must have been silent as long as for any replacement. */
static enum err succeed(const struct pilot_view *view, const struct member_request *request, struct configuration *c,
                        size_t at)
{
    const struct member *old = &c->members[at];
    const struct pilot_member *seen = pilot_seen(view, old->id);
    bool same_place = strcmp(old->peer, request->peer) == 0;
    bool heals = same_place || c->policy.heal_after_s != POLICY_HEAL_NEVER;
    uint64_t silence_us = same_place ? view->settle_us : (uint64_t)c->policy.heal_after_s * 1000000;
    if (c->policy.paused || !heals || seen == NULL) {
        return ERR_IDENTITY;
    }
    if (seen->alive || seen->silent_us < silence_us) {
        return same_place ? ERR_CHANGE_PENDING : ERR_IDENTITY;
    }
    configuration_drop(c, at);
    fill_place(view, c);
    return may_vote_so(view, c);
}

/* ---- requests ------------------------------------------------------------------------------------------------ */

static enum err admit(const struct pilot_view *view, const struct member_request *request, struct configuration *c)
{
    if (configuration_find(c, request->id) >= 0 || configuration_find_joined(c, request->id) >= 0) {
        return OK;
    }
    /* Nodes draw their ids at random, so a node with an id that is in use is not what it says. */
    if (configuration_was_removed(c, request->id) || member_change_find(c, request->id) >= 0 ||
        configuration_find_declared(c, request->id) >= 0) {
        return ERR_ID_REUSED;
    }
    if (request->id == 0 || request->name[0] == '\0' || request->peer[0] == '\0') {
        return ERR_MEMBER_URLS;
    }
    int namesake = configuration_find_name(c, request->name);
    if (namesake >= 0) {
        const struct member *old = &c->members[namesake];
        if (old->voter_incoming || old->voter_outgoing) {
            enum err error = succeed(view, request, c, (size_t)namesake);
            if (error != OK) {
                return error;
            }
        } else {
            configuration_drop(c, (size_t)namesake);
        }
    }
    if (c->count >= configuration_members_max(c)) {
        return ERR_TOO_MANY_MEMBERS;
    }
    struct member *m = &c->members[c->count++];
    *m = (struct member){.id = request->id};
    text_copy(m->name, sizeof(m->name), request->name);
    text_copy(m->peer, sizeof(m->peer), request->peer);
    text_copy(m->client, sizeof(m->client), request->client);
    for (size_t i = 0; i < c->declared_count; i++) {
        if (strcmp(c->declared[i].peer, request->peer) == 0) {
            m->added_as = c->declared[i].id;
            m->joined_as = request->id; /* rule 6 */
            m->id = m->added_as;
            drop_declared(c, i);
            break;
        }
    }
    return OK;
}

static enum err add(const struct member_request *request, struct configuration *c)
{
    if (request->again &&
        (configuration_find_declared(c, request->id) >= 0 || member_change_find(c, request->id) >= 0)) {
        return OK;
    }
    if (request->id == 0 || request->peer[0] == '\0') {
        return ERR_MEMBER_URLS;
    }
    if (peer_in_use(c, request->peer, 0)) {
        return ERR_PEER_URL_EXISTS;
    }
    if (member_change_find(c, request->id) >= 0 || configuration_find_declared(c, request->id) >= 0 ||
        configuration_was_removed(c, request->id)) {
        return ERR_ID_REUSED;
    }
    if (c->declared_count == DECLARED_MAX || c->count + c->declared_count >= configuration_members_max(c)) {
        return ERR_TOO_MANY_MEMBERS;
    }
    struct declared_member *d = &c->declared[c->declared_count++];
    *d = (struct declared_member){.id = request->id, .learner = request->learner};
    text_copy(d->peer, sizeof(d->peer), request->peer);
    size_t declared = 0;
    for (size_t i = 0; i < c->declared_count; i++) {
        declared += c->declared[i].learner ? 0 : 1;
    }
    if (!request->learner) {
        /* A member that was added just before may still wait for its vote. */
        size_t with_waiting = MIN((size_t)c->policy.voters + 1, c->count + declared);
        raise_voters(c, MAX(configuration_voter_count(c) + declared, with_waiting));
    }
    return OK;
}

static enum err drop(const struct pilot_view *view, const struct member_request *request, struct configuration *c)
{
    int declared = configuration_find_declared(c, request->id);
    if (declared >= 0) {
        drop_declared(c, (size_t)declared);
        return OK;
    }
    int at = request->id != 0 ? member_change_find(c, request->id) : configuration_find_name(c, request->name);
    if (at < 0) {
        return request->again && configuration_was_removed(c, request->id) ? OK : ERR_MEMBER_NOT_FOUND;
    }
    bool voted = c->members[at].voter_incoming;
    configuration_drop(c, (size_t)at);
    if (!voted) {
        return OK;
    }
    fill_place(view, c);
    return configuration_voter_count(c) == 0 ? ERR_NOT_ENOUGH_STARTED : may_vote_so(view, c);
}

static enum err update(const struct member_request *request, struct configuration *c)
{
    int declared = configuration_find_declared(c, request->id);
    int at = member_change_find(c, request->id);
    if (at < 0 && declared < 0) {
        return ERR_MEMBER_NOT_FOUND;
    }
    if (request->peer[0] == '\0') {
        return ERR_MEMBER_URLS;
    }
    char *peer = at >= 0 ? c->members[at].peer : c->declared[declared].peer;
    if (peer_in_use(c, request->peer, at >= 0 ? c->members[at].id : request->id)) {
        return ERR_PEER_URL_EXISTS;
    }
    text_copy(peer, MEMBER_ADDRESS_MAX + 1, request->peer);
    return OK;
}

static enum err promote(const struct pilot_view *view, const struct member_request *request, struct configuration *c)
{
    int at = member_change_find(c, request->id);
    if (at < 0) { /* a declared member that has not connected yet is not in sync */
        return configuration_find_declared(c, request->id) >= 0 ? ERR_LEARNER_NOT_READY : ERR_MEMBER_NOT_FOUND;
    }
    struct member *m = &c->members[at];
    if (m->voter_incoming) { /* the autopilot may have been faster than the installer that added the member */
        return request->again || m->added_as != 0 ? OK : ERR_NOT_A_LEARNER;
    }
    if (!is_sound(view, m->id)) {
        return ERR_LEARNER_NOT_READY;
    }
    m->voter_incoming = true;
    raise_voters(c, configuration_voter_count(c));
    return may_vote_so(view, c);
}

static enum err set_policy(const struct member_request *request, struct configuration *c)
{
    uint32_t voters = request->policy.voters;
    if (request->set_voters && voters != POLICY_VOTERS_AUTO && (voters > POLICY_VOTERS_MAX || voters % 2 == 0)) {
        return ERR_INVALID;
    }
    if (request->set_voters) {
        c->policy.voters = voters;
    }
    if (request->set_heal_after_s) {
        c->policy.heal_after_s = request->policy.heal_after_s;
    }
    if (request->set_remove_after_s) {
        c->policy.remove_after_s = request->policy.remove_after_s;
    }
    if (request->set_paused) {
        c->policy.paused = request->policy.paused;
    }
    return OK;
}

static enum err drain(const struct member_request *request, struct configuration *c)
{
    int at = request->id != 0 ? member_change_find(c, request->id) : configuration_find_name(c, request->name);
    if (at < 0) {
        return ERR_MEMBER_NOT_FOUND;
    }
    c->members[at].draining = !request->undo;
    return OK;
}

static enum err change(const struct pilot_view *view, const struct member_request *request, struct configuration *c)
{
    switch (request->action) {
    case MEMBER_ADMIT:
        return admit(view, request, c);
    case MEMBER_ADD:
        return add(request, c);
    case MEMBER_REMOVE:
    case MEMBER_REPLACE:
        return drop(view, request, c);
    case MEMBER_UPDATE:
        return update(request, c);
    case MEMBER_PROMOTE:
        return promote(view, request, c);
    case MEMBER_POLICY:
        return set_policy(request, c);
    case MEMBER_DRAIN:
        return drain(request, c);
    case MEMBER_TRANSFER:
        break;
    }
    return ERR_INVALID;
}

enum err member_change(const struct pilot_view *view, const struct member_request *request, struct configuration *out)
{
    struct configuration *c = mem_dup(view->configuration, sizeof(*c));
    c->feature_level = MAX(c->feature_level, (unsigned)FEATURE_LEVEL_OLDEST); /* a lower one has fewer fields */
    enum err error = change(view, request, c);
    if (error == OK) {
        *out = *c;
    }
    mem_free(c);
    return error;
}

/* ---- wire ----------------------------------------------------------------------------------------------------- */

enum {
    REQUEST_LEARNER = 1,
    REQUEST_AGAIN = 2,
    REQUEST_SET_VOTERS = 4,
    REQUEST_SET_HEAL = 8,
    REQUEST_SET_PAUSED = 16,
    REQUEST_PAUSED = 32,
    REQUEST_UNDO = 64,
    REQUEST_SET_REMOVE = 128, /* the request ends with remove_after_s */
};

void member_request_encode(const struct member_request *request, struct buffer *out)
{
    unsigned flags = (request->learner ? REQUEST_LEARNER : 0U) | (request->again ? REQUEST_AGAIN : 0U) |
                     (request->set_voters ? REQUEST_SET_VOTERS : 0U) |
                     (request->set_heal_after_s ? REQUEST_SET_HEAL : 0U) |
                     (request->set_paused ? REQUEST_SET_PAUSED : 0U) | (request->policy.paused ? REQUEST_PAUSED : 0U) |
                     (request->undo ? REQUEST_UNDO : 0U) | (request->set_remove_after_s ? REQUEST_SET_REMOVE : 0U);
    buffer_u8(out, MEMBER_REQUEST_FORMAT);
    buffer_u8(out, (uint8_t)request->action);
    buffer_u8(out, (uint8_t)flags);
    buffer_u64(out, request->id);
    buffer_u32(out, request->policy.voters);
    buffer_u32(out, request->policy.heal_after_s);
    buffer_view(out, view_of_text(request->name));
    buffer_view(out, view_of_text(request->peer));
    buffer_view(out, view_of_text(request->client));
    if (request->set_remove_after_s) {
        buffer_u32(out, request->policy.remove_after_s);
    }
}

/* Reads a text without a zero byte into a zeroed array of size bytes. */
static bool read_text(struct reader *in, char *out, size_t size)
{
    struct view text = reader_view(in);
    if (in->failed || text.size >= size || (text.size > 0 && memchr(text.data, 0, text.size) != NULL)) {
        return false;
    }
    if (text.size > 0) {
        memcpy(out, text.data, text.size);
    }
    return true;
}

enum err member_request_decode(struct view in, struct member_request *out)
{
    struct reader reader = {.data = in.data, .size = in.size};
    struct member_request request = {0};
    uint8_t format = reader_u8(&reader);
    uint8_t action = reader_u8(&reader);
    uint8_t flags = reader_u8(&reader);
    if (!reader.failed && format > MEMBER_REQUEST_FORMAT) {
        return ERR_NEWER_FORMAT;
    }
    request.id = reader_u64(&reader);
    request.policy.voters = reader_u32(&reader);
    request.policy.heal_after_s = reader_u32(&reader);
    bool texts = read_text(&reader, request.name, sizeof(request.name)) &&
                 read_text(&reader, request.peer, sizeof(request.peer)) &&
                 read_text(&reader, request.client, sizeof(request.client));
    request.set_remove_after_s = (flags & REQUEST_SET_REMOVE) != 0;
    request.policy.remove_after_s = texts && request.set_remove_after_s ? reader_u32(&reader) : 0;
    if (reader.failed) {
        return ERR_TRUNCATED;
    }
    if (!texts || format == 0 || action < MEMBER_ADMIT || action > MEMBER_DRAIN || action == MEMBER_TRANSFER ||
        reader.size != 0) {
        return ERR_MALFORMED;
    }
    request.action = (enum member_action)action;
    request.learner = (flags & REQUEST_LEARNER) != 0;
    request.again = (flags & REQUEST_AGAIN) != 0;
    request.set_voters = (flags & REQUEST_SET_VOTERS) != 0;
    request.set_heal_after_s = (flags & REQUEST_SET_HEAL) != 0;
    request.set_paused = (flags & REQUEST_SET_PAUSED) != 0;
    request.policy.paused = (flags & REQUEST_PAUSED) != 0;
    request.undo = (flags & REQUEST_UNDO) != 0;
    *out = request;
    return OK;
}

/* The number of an error in the protocol is its place here. Append only; never reorder. */
static const enum err reply_errors[] = {
    OK,
    ERR_NOT_LEADER,
    ERR_OVERLOAD,
    ERR_TIMEOUT,
    ERR_MEMBER_NOT_FOUND,
    ERR_PEER_URL_EXISTS,
    ERR_MEMBER_URLS,
    ERR_TOO_MANY_MEMBERS,
    ERR_NOT_A_LEARNER,
    ERR_LEARNER_NOT_READY,
    ERR_UNHEALTHY,
    ERR_NOT_ENOUGH_STARTED,
    ERR_ID_REUSED,
    ERR_IDENTITY,
    ERR_INVALID,
    ERR_TOO_LARGE,
    ERR_NOT_AGREED,
    ERR_MEMBER_NEEDED,
};

void member_reply_encode(const struct member_reply *reply, struct buffer *out)
{
    uint8_t code = UINT8_MAX; /* an error without a number; the receiver reads it as ERR_INVALID */
    for (size_t i = 0; i < ARRAY_COUNT(reply_errors); i++) {
        if (reply_errors[i] == reply->error) {
            code = (uint8_t)i;
            break;
        }
    }
    buffer_u8(out, MEMBER_REQUEST_FORMAT);
    buffer_u8(out, code);
    buffer_u64(out, reply->index);
    buffer_u64(out, reply->term);
}

enum err member_reply_decode(struct view in, struct member_reply *out)
{
    struct reader reader = {.data = in.data, .size = in.size};
    uint8_t format = reader_u8(&reader);
    uint8_t code = reader_u8(&reader);
    struct member_reply reply = {.index = reader_u64(&reader)};
    reply.term = reader_u64(&reader);
    if (reader.failed) {
        return ERR_TRUNCATED;
    }
    if (format > MEMBER_REQUEST_FORMAT) {
        return ERR_NEWER_FORMAT;
    }
    if (format == 0 || reader.size != 0) {
        return ERR_MALFORMED;
    }
    reply.error = code < ARRAY_COUNT(reply_errors) ? reply_errors[code] : ERR_INVALID;
    *out = reply;
    return OK;
}
