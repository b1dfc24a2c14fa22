/* SPDX-License-Identifier: Apache-2.0 */
/* lease_keeper.c: see lease_keeper.h. */
#include "lease_keeper.h"

#include "cli/connection/failure.h"
#include "cli/connection/message.h"
#include "net/grpc.h"

#define RENEWAL_TTL_MS_UNKNOWN 15000 /* assumed until the first answer tells the lease's TTL */

/* The time limit of a renewal, and the pause after a confirmed one. */
static uint64_t third_ms(const struct lease_keeper *k)
{
    return (k->ttl_ms == 0 ? RENEWAL_TTL_MS_UNKNOWN : k->ttl_ms) / 3;
}

static void lost(struct lease_keeper *k, bool known)
{
    lease_keeper_stop(k);
    k->user->lost(k->context, known);
}

static void on_message(void *context, struct view message)
{
    struct lease_keeper *k = context;
    Etcdserverpb__LeaseKeepAliveResponse *response = cli_unpack(METHOD_LEASE_KEEPALIVE, message);
    if (response == NULL) {
        cli_loop_break(k->loop, "its answer cannot be read; is it an etcd v3 server?");
        return;
    }
    int64_t ttl_s = response->ttl;
    cli_free(response);
    cli_loop_good(k->loop);
    if (ttl_s <= 0) {
        lost(k, true);
        return;
    }
    k->ttl_ms = (uint64_t)ttl_s * 1000;
    k->confirmed_ms = k->sent_ms != 0 ? k->sent_ms : k->confirmed_ms;
    k->sent_ms = 0;
    if (k->user->renewed != NULL) {
        k->user->renewed(k->context, ttl_s);
    }
}

static void on_done(void *context, const struct grpc_answer *answer)
{
    struct lease_keeper *k = context;
    k->call = NULL;
    k->sent_ms = 0;
    if (!answer->transport && (answer->status == GRPC_UNIMPLEMENTED || answer->status == GRPC_PERMISSION_DENIED)) {
        lease_keeper_stop(k);
        cli_loop_stop(k->loop, cli_refused(cli_loop_endpoint(k->loop), answer->status, answer->message));
        return;
    }
    /* The node has no leader, was deposed or shuts down. Another endpoint may renew the lease before it expires. */
    if (answer->transport) {
        cli_loop_break(k->loop, "reset the keep-alive");
    } else {
        cli_loop_break(k->loop, answer->message[0] != '\0' ? answer->message : "ended the keep-alive");
    }
}

static void send_renewal(struct lease_keeper *k, uint64_t now_ms)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = k->lease;
    k->sent_ms = now_ms;
    if (k->call != NULL) {
        grpc_call_send(k->call, &request.base);
    } else {
        struct grpc_stream_settings settings = {.method = METHOD_LEASE_KEEPALIVE,
                                                .has_leader = true,
                                                .request = &request.base,
                                                .message = on_message,
                                                .done = on_done,
                                                .context = k};
        k->call = grpc_channel_stream(k->loop->channel, &settings);
    }
}

void lease_keeper_start(struct lease_keeper *k, int64_t lease, int64_t ttl_s, uint64_t sent_ms)
{
    k->lease = lease;
    k->ttl_ms = ttl_s > 0 ? (uint64_t)ttl_s * 1000 : 0;
    k->confirmed_ms = sent_ms;
    k->active = true;
    if (ttl_s <= 0 && k->loop->channel != NULL) {
        send_renewal(k, k->loop->now_ms);
    }
}

void lease_keeper_stop(struct lease_keeper *k)
{
    k->active = false;
    k->sent_ms = 0;
    grpc_call_cancel(&k->call);
}

void lease_keeper_up(struct lease_keeper *k)
{
    if (k->active) {
        send_renewal(k, k->loop->now_ms);
    }
}

void lease_keeper_down(struct lease_keeper *k)
{
    k->call = NULL;
    k->sent_ms = 0;
}

uint64_t lease_keeper_due_ms(const struct lease_keeper *k)
{
    if (!k->active) {
        return UINT64_MAX;
    }
    uint64_t end_ms = k->ttl_ms != 0 ? k->confirmed_ms + k->ttl_ms : UINT64_MAX;
    uint64_t next_ms = UINT64_MAX;
    if (k->sent_ms != 0) {
        next_ms = k->sent_ms + third_ms(k);
    } else if (k->loop->channel != NULL) {
        next_ms = k->confirmed_ms + third_ms(k);
    }
    return MIN(next_ms, end_ms);
}

void lease_keeper_tick(struct lease_keeper *k, uint64_t now_ms)
{
    if (!k->active) {
        return;
    }
    if (k->ttl_ms != 0 && now_ms >= k->confirmed_ms + k->ttl_ms) {
        lost(k, false);
    } else if (k->sent_ms != 0) {
        if (now_ms >= k->sent_ms + third_ms(k)) {
            k->sent_ms = 0;
            cli_loop_break(k->loop, "does not answer a keep-alive");
        }
    } else if (k->loop->channel != NULL && now_ms >= k->confirmed_ms + third_ms(k)) {
        send_renewal(k, now_ms);
    }
}
