/* SPDX-License-Identifier: Apache-2.0 */
/* holder.c: see holder.h. */
#include "holder.h"

#include "cli/connection/failure.h"
#include "cli/connection/session.h"
#include "net/grpc.h"

#include "election.pb-c.h"
#include "lock.pb-c.h"

#include <string.h>

static void begin_grant(struct holder *h);
static void begin_acquire(struct holder *h);
static void begin_read(struct holder *h);

/* ---- calls ----------------------------------------------------------------------------------------- */

static void on_answer(void *context, const struct grpc_answer *answer);

static void begin(struct holder *h, enum method_kind method, const ProtobufCMessage *request)
{
    struct grpc_stream_settings settings = {.method = method, .request = request, .done = on_answer, .context = h};
    h->sent_ms = h->loop->now_ms;
    h->call = grpc_channel_stream(h->loop->channel, &settings);
}

static void fail(struct holder *h, int status, const char *text)
{
    enum cli_exit code = cli_refused(cli_loop_endpoint(h->loop), status, text);
    h->state = HOLDER_OVER;
    lease_keeper_stop(&h->keeper);
    h->user->failed(h->context, code);
}

static void lose(struct holder *h, const char *why)
{
    bool was_held = h->state == HOLDER_HELD;
    lease_keeper_stop(&h->keeper);
    watch_client_cancel(&h->watch);
    if (was_held) {
        h->state = HOLDER_OVER;
        h->user->lost(h->context, why);
    } else if (h->state != HOLDER_OVER) {
        h->lease = 0; /* the lease is gone and needs no revoke */
        cli_loop_break(h->loop, why);
    }
}

/* ---- GRANT ----------------------------------------------------------------------------------------- */

static void ignore_answer(void *context, const struct grpc_answer *answer)
{
    UNUSED(context);
    UNUSED(answer);
}

/* Revoke the lease of a broken attempt, so that its key does not block the next one. */
static void revoke_old(struct holder *h)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = h->lease;
    grpc_channel_call(h->loop->channel, METHOD_LEASE_REVOKE, &request.base, ignore_answer, NULL);
    h->lease = 0;
}

static void begin_grant(struct holder *h)
{
    h->state = HOLDER_GRANT;
    bytes_free(&h->key);
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = h->arguments->ttl_s;
    begin(h, METHOD_LEASE_GRANT, &request.base);
}

static bool take_grant(struct holder *h, struct view body)
{
    Etcdserverpb__LeaseGrantResponse *response = cli_unpack(METHOD_LEASE_GRANT, body);
    if (response == NULL || response->id == 0 || response->ttl <= 0) {
        cli_free(response);
        return false;
    }
    h->lease = response->id;
    lease_keeper_start(&h->keeper, response->id, response->ttl, h->sent_ms);
    cli_free(response);
    begin_acquire(h);
    return true;
}

/* ---- ACQUIRE --------------------------------------------------------------------------------------- */

static void begin_acquire(struct holder *h)
{
    h->state = HOLDER_ACQUIRE;
    if (h->campaign) {
        V3electionpb__CampaignRequest request = V3ELECTIONPB__CAMPAIGN_REQUEST__INIT;
        request.name = cli_binary(h->name);
        request.value = cli_binary(h->value);
        request.lease = h->lease;
        begin(h, METHOD_CAMPAIGN, &request.base);
    } else {
        V3lockpb__LockRequest request = V3LOCKPB__LOCK_REQUEST__INIT;
        request.name = cli_binary(h->name);
        request.lease = h->lease;
        begin(h, METHOD_LOCK, &request.base);
    }
}

static bool take_acquire(struct holder *h, struct view body)
{
    if (h->campaign) {
        V3electionpb__CampaignResponse *response = cli_unpack(METHOD_CAMPAIGN, body);
        if (response != NULL && response->leader != NULL) {
            h->key = bytes_copy(cli_view(&response->leader->key));
        }
        cli_free(response);
    } else {
        V3lockpb__LockResponse *response = cli_unpack(METHOD_LOCK, body);
        if (response != NULL) {
            h->key = bytes_copy(cli_view(&response->key));
            cli_free(response);
        }
    }
    if (h->key.size == 0) {
        return false;
    }
    begin_read(h);
    return true;
}

/* ---- READ ------------------------------------------------------------------------------------------ */

/* Read the key: its create revision is the fencing token, and its lease proves that it is this holder's. */
static void begin_read(struct holder *h)
{
    h->state = HOLDER_READ;
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = cli_binary(bytes_view(&h->key));
    begin(h, METHOD_RANGE, &request.base);
}

static bool take_read(struct holder *h, struct view body)
{
    Etcdserverpb__RangeResponse *response = cli_unpack(METHOD_RANGE, body);
    if (response == NULL) {
        return false;
    }
    bool ours = response->n_kvs == 1 && response->kvs[0]->lease == h->lease;
    if (ours) {
        cli_loop_good(h->loop); /* not earlier: a node that grants a lease may still fail to get the lock */
        h->state = HOLDER_HELD;
        h->revision = response->kvs[0]->create_revision;
        h->watch.key = bytes_view(&h->key);
        h->watch.next_revision = cli_revision_of(response->header) + 1;
        watch_client_start(&h->watch, h->loop->channel);
        h->user->held(h->context);
    } else {
        cli_loop_break(h->loop, "the key vanished as soon as it was got; trying again");
    }
    cli_free(response);
    return true;
}

static void on_answer(void *context, const struct grpc_answer *answer)
{
    struct holder *h = context;
    h->call = NULL;
    if (answer->transport) {
        cli_loop_break(h->loop, "connection broke");
        return;
    }
    if (answer->status == GRPC_UNAVAILABLE || answer->status == GRPC_CANCELED ||
        (answer->status != GRPC_OK && strstr(answer->message, "lease not found") != NULL) ||
        (answer->status != GRPC_OK && strstr(answer->message, "session is expired") != NULL)) {
        /* The node has no leader or shuts down, or the lease expired while waiting: try again at another endpoint. */
        cli_loop_break(h->loop, answer->message);
        return;
    }
    if (answer->status != GRPC_OK) {
        fail(h, answer->status, answer->message);
        return;
    }
    bool understood = true;
    switch (h->state) {
    case HOLDER_GRANT:
        understood = take_grant(h, answer->body);
        break;
    case HOLDER_ACQUIRE:
        understood = take_acquire(h, answer->body);
        break;
    case HOLDER_READ:
        understood = take_read(h, answer->body);
        break;
    case HOLDER_HELD:
    case HOLDER_OVER:
        break;
    }
    if (!understood) {
        fail(h, GRPC_OK, "the answer cannot be read; is it an etcd v3 server?");
    }
}

/* ---- HELD ------------------------------------------------------------------------------------------ */

static void on_lease_lost(void *context, bool known)
{
    lose(context, known ? "its lease expired or was revoked" : "no endpoint confirmed its lease within the TTL");
}

static void on_watch_created(void *context, int64_t revision)
{
    struct holder *h = context;
    UNUSED(revision);
    cli_loop_good(h->loop);
}

static void on_watch_events(void *context, Mvccpb__Event *const *events, size_t count, int64_t header_revision)
{
    UNUSED(header_revision);
    for (size_t i = 0; i < count; i++) {
        if (events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            lose(context, "its key was deleted");
            return;
        }
    }
}

/* Without a watch the holder cannot know whether its key exists, so it gives up. */
static void on_watch_ended(void *context, const struct watch_end *end)
{
    struct holder *h = context;
    if (!watch_loop_continues(h->loop, &h->watch, end)) {
        lose(h, "its key can no longer be watched");
    }
}

static const struct lease_keeper_user keeper_user = {.lost = on_lease_lost};
static const struct watch_client_user watch_user = {
    .created = on_watch_created, .events = on_watch_events, .ended = on_watch_ended};

/* ---- the loop's functions -------------------------------------------------------------------------- */

void holder_start(struct holder *h)
{
    h->state = HOLDER_GRANT;
    h->give_up_ms = h->arguments->wait_ms == 0 ? UINT64_MAX : grpc_channel_clock_ms() + h->arguments->wait_ms;
    h->keeper.loop = h->loop;
    h->keeper.user = &keeper_user;
    h->keeper.context = h;
    h->watch.credentials = h->arguments->credentials;
    h->watch.needs_leader = true;
    h->watch.user = &watch_user;
    h->watch.context = h;
}

void holder_up(struct holder *h)
{
    if (h->state == HOLDER_HELD) {
        lease_keeper_up(&h->keeper);
        watch_client_start(&h->watch, h->loop->channel);
    } else if (h->state != HOLDER_OVER) {
        lease_keeper_stop(&h->keeper);
        if (h->lease != 0) {
            revoke_old(h);
        }
        begin_grant(h);
    }
}

void holder_down(struct holder *h)
{
    h->call = NULL;
    lease_keeper_down(&h->keeper);
}

static bool waits_for_short_answer(const struct holder *h)
{
    return h->call != NULL && (h->state == HOLDER_GRANT || h->state == HOLDER_READ);
}

uint64_t holder_due_ms(const struct holder *h)
{
    uint64_t due_ms = lease_keeper_due_ms(&h->keeper);
    if (waits_for_short_answer(h)) {
        uint64_t end_ms = h->sent_ms + h->arguments->timeout_ms;
        due_ms = MIN(end_ms, due_ms);
    }
    if (h->state < HOLDER_HELD && h->give_up_ms < due_ms) {
        due_ms = h->give_up_ms;
    }
    return due_ms;
}

void holder_tick(struct holder *h, uint64_t now_ms)
{
    if (h->state < HOLDER_HELD && now_ms >= h->give_up_ms) {
        fprintf(stderr, "holdfastctl: not acquired within the time given by --wait\n");
        h->state = HOLDER_OVER;
        grpc_call_cancel(&h->call);
        lease_keeper_stop(&h->keeper);
        h->user->failed(h->context, CLI_FAILED);
        return;
    }
    if (waits_for_short_answer(h) && now_ms >= h->sent_ms + h->arguments->timeout_ms) {
        grpc_call_cancel(&h->call);
        cli_loop_break(h->loop, "no answer in time");
        return;
    }
    lease_keeper_tick(&h->keeper, now_ms);
}

/* ---- release --------------------------------------------------------------------------------------- */

static enum cli_exit give_up_key(struct holder *h, struct cli_session *session)
{
    enum cli_exit code = CLI_OK;
    if (h->campaign) {
        V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
        leader.name = cli_binary(h->name);
        leader.key = cli_binary(bytes_view(&h->key));
        leader.rev = h->revision;
        leader.lease = h->lease;
        V3electionpb__ResignRequest request = V3ELECTIONPB__RESIGN_REQUEST__INIT;
        request.leader = &leader;
        code = cli_call(session, METHOD_RESIGN, &request.base, CLI_WRITE, NULL);
    } else {
        V3lockpb__UnlockRequest request = V3LOCKPB__UNLOCK_REQUEST__INIT;
        request.key = cli_binary(bytes_view(&h->key));
        code = cli_call(session, METHOD_UNLOCK, &request.base, CLI_WRITE, NULL);
    }
    return code;
}

void holder_release(struct holder *h)
{
    struct cli_session session = {.arguments = h->arguments, .at = h->loop->at};
    enum cli_exit code = CLI_OK;
    if (h->revision != 0 && h->state == HOLDER_HELD) {
        code = give_up_key(h, &session);
    }
    if (h->lease != 0 && code != CLI_UNREACHABLE) {
        Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
        request.id = h->lease;
        code = cli_call(&session, METHOD_LEASE_REVOKE, &request.base, CLI_WRITE, NULL);
        code = session.answer.status == GRPC_NOT_FOUND ? CLI_OK : code; /* the lease had already ended */
    }
    if (code != CLI_OK) {
        fprintf(stderr, "holdfastctl: could not release it; it will be released when its lease expires, within %u s\n",
                h->arguments->ttl_s);
    }
    cli_session_close(&session);
    h->state = HOLDER_OVER;
}

void holder_free(struct holder *h)
{
    bytes_free(&h->key);
}
