/* SPDX-License-Identifier: Apache-2.0 */
/* watch_client.c: see watch_client.h. */
#include "watch_client.h"

#include "cli/connection/credentials.h"

static void end(struct watch_client *w, struct watch_end why)
{
    watch_client_cancel(w);
    w->user->ended(w->context, &why);
}

/* Deliver the events that were not delivered before. */
static void take_events(struct watch_client *w, const Etcdserverpb__WatchResponse *response)
{
    size_t repeated = 0; /* how many events at the beginning were delivered before */
    int64_t last_revision = 0;
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__KeyValue *kv = response->events[i]->kv;
        if (kv == NULL) {
            end(w, (struct watch_end){.kind = WATCH_END_BAD_EVENT, .text = "an event without its key"});
            return;
        }
        bool is_old = kv->mod_revision < w->next_revision;
        if (is_old && w->refuses_repeats) {
            end(w, (struct watch_end){.kind = WATCH_END_BAD_EVENT, .text = "an event is out of order"});
            return;
        }
        repeated += is_old && repeated == i;
        last_revision = MAX(last_revision, kv->mod_revision);
    }
    if (repeated == response->n_events) {
        return;
    }
    ASSERT(last_revision >= w->next_revision);
    w->in_fragments = w->fragments && response->fragment;
    if (!w->in_fragments) {
        w->next_revision = last_revision + 1;
    }
    w->user->events(w->context, response->events + repeated, response->n_events - repeated,
                    cli_revision_of(response->header));
}

static void take_creation(struct watch_client *w, int64_t revision)
{
    w->created = true;
    if (w->next_revision == 0) {
        w->next_revision = revision + 1;
    }
    if (w->user->created != NULL) {
        w->user->created(w->context, revision);
    }
}

static void take_progress(struct watch_client *w, int64_t revision)
{
    if (revision <= 0 || w->in_fragments) {
        return;
    }
    w->next_revision = MAX(w->next_revision, revision + 1);
    if (w->user->progress != NULL) {
        w->user->progress(w->context, revision);
    }
}

/* A server refuses the token of a watch in a response, and not with a status. So the channel cannot repeat the call. */
static void take_cancellation(struct watch_client *w, const char *reason)
{
    bool expired = credentials_expire(w->credentials, reason);
    if (!expired || w->has_new_token || w->in_fragments) {
        end(w, (struct watch_end){.kind = WATCH_END_CANCELED, .text = reason});
        return;
    }
    watch_client_cancel(w);
    watch_client_start(w, w->channel);
    w->has_new_token = true;
}

static void take_response(struct watch_client *w, const Etcdserverpb__WatchResponse *response)
{
    w->has_new_token = w->has_new_token && response->canceled;
    if (w->cluster_id != 0 && response->header != NULL && response->header->cluster_id != w->cluster_id) {
        end(w, (struct watch_end){.kind = WATCH_END_OTHER_CLUSTER});
    } else if (response->compact_revision > 0) {
        end(w, (struct watch_end){.kind = WATCH_END_COMPACTED, .compact_revision = response->compact_revision});
    } else if (response->canceled) {
        take_cancellation(w, response->cancel_reason);
    } else if (response->created) {
        take_creation(w, cli_revision_of(response->header));
    } else if (response->n_events > 0) {
        take_events(w, response);
    } else {
        take_progress(w, cli_revision_of(response->header));
    }
}

static void on_message(void *context, struct view message)
{
    struct watch_client *w = context;
    Etcdserverpb__WatchResponse *response = cli_unpack(METHOD_WATCH, message);
    if (response == NULL) {
        end(w, (struct watch_end){.kind = WATCH_END_UNREADABLE});
        return;
    }
    take_response(w, response);
    cli_free(response);
}

static void on_done(void *context, const struct grpc_answer *answer)
{
    struct watch_client *w = context;
    w->call = NULL;
    end(w, (struct watch_end){.kind = answer->transport ? WATCH_END_BROKEN : WATCH_END_STATUS,
                              .status = answer->status,
                              .text = answer->message});
}

void watch_client_start(struct watch_client *w, struct grpc_channel *channel)
{
    ASSERT(w->call == NULL && !w->created && !w->in_fragments);
    Etcdserverpb__WatchCreateRequest__FilterType filters[2];
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = cli_binary(w->key);
    create.range_end = cli_binary(w->range_end);
    create.start_revision = w->next_revision;
    create.prev_kv = w->previous;
    create.progress_notify = w->progress_notify;
    create.fragment = w->fragments;
    create.filters = filters;
    if (w->no_put) {
        filters[create.n_filters++] = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    }
    if (w->no_delete) {
        filters[create.n_filters++] = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    const struct grpc_stream_settings settings = {.method = METHOD_WATCH,
                                                  .has_leader = w->needs_leader,
                                                  .request = &request.base,
                                                  .message = on_message,
                                                  .done = on_done,
                                                  .context = w};
    w->channel = channel;
    w->call = grpc_channel_stream(channel, &settings);
}

void watch_client_ask_for_progress(struct watch_client *w)
{
    ASSERT(w->call != NULL);
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    grpc_call_send(w->call, &request.base);
}

void watch_client_cancel(struct watch_client *w)
{
    grpc_call_cancel(&w->call);
    w->created = false;
    w->in_fragments = false;
    w->has_new_token = false;
}
