/* SPDX-License-Identifier: Apache-2.0 */
/*
 * users.c: see users.h. The client actor keeps its own handlers, but two of them are wrapped. So a tick begins a call inside
 * the actor, as bytes from a socket do, and a crash closes the calls first.
 */
#include "users.h"

#include "cluster.h"

#include "node/client/client_actor.h"
#include "node/service/password_actor.h"
#include "rpc.pb-c.h"
#include "text.h"

#include <stdlib.h>
#include <string.h>

#define USERS_TICK  9999 /* the kind of a message; no actor uses it */
#define SLOTS_MAX   24   /* open calls at a node */
#define TICK_US_MAX 100000
#define CREDITS     (UINT64_C(1) << 30)

struct slot {
    struct client_call *call; /* NULL: free */
    size_t number;            /* in the history */
    bool created, cancelled;  /* its watcher */
};

struct users_node {
    struct client_connection connection;
    struct slot slots[SLOTS_MAX];
};

struct sim_users {
    struct cluster *cluster;
    uint64_t random;
    struct rights_history history;
    struct credits *credits; /* for everything that client actors limit */
    const struct actor_ops *real_ops;
    struct actor_ops ops;
    struct users_node nodes[CLUSTER_NODES_MAX];
    char tokens[RIGHTS_USERS][TOKEN_MAX];
    struct buffer answer;
};

static struct sim_users *users; /* the wrapped handlers get only the client actor */

/* ---- the transport -------------------------------------------------------------------------------- */

static void take_watch_response(const struct client_actor *a, struct slot *slot)
{
    Etcdserverpb__WatchResponse *r = etcdserverpb__watch_response__unpack(NULL, users->answer.size, users->answer.data);
    ASSERT(r != NULL && !slot->cancelled);
    for (size_t i = 0; i < r->n_events; i++) {
        rights_history_shown(&users->history, slot->number, r->events[i]->kv->mod_revision);
    }
    if (r->created) {
        slot->created = true;
        rights_history_watching(&users->history, slot->number, a->auth->revision);
    } else if (r->canceled && strstr(r->cancel_reason, "rpc error") != NULL) {
        rights_history_cancelled(&users->history, slot->number);
    }
    slot->cancelled = r->canceled;
    etcdserverpb__watch_response__free_unpacked(r, NULL);
}

static uint8_t *answer_reserve(struct client_actor *a, struct client_call *call, size_t size)
{
    UNUSED(a);
    UNUSED(call);
    users->answer.size = 0;
    return buffer_extend(&users->answer, size);
}

static void answer_commit(struct client_actor *a, struct client_call *call)
{
    struct slot *slot = call->carrier;
    const struct buffer *in = &users->answer;
    if (call->method->kind == METHOD_AUTHENTICATE) {
        Etcdserverpb__AuthenticateResponse *r = etcdserverpb__authenticate_response__unpack(NULL, in->size, in->data);
        text_copy(users->tokens[users->history.calls[slot->number].user], TOKEN_MAX, r->token);
        etcdserverpb__authenticate_response__free_unpacked(r, NULL);
    } else if (call->method->kind == METHOD_RANGE) {
        Etcdserverpb__RangeResponse *r = etcdserverpb__range_response__unpack(NULL, in->size, in->data);
        rights_history_shown(&users->history, slot->number, r->header->revision);
        etcdserverpb__range_response__free_unpacked(r, NULL);
    } else if (call->method->kind == METHOD_WATCH) {
        take_watch_response(a, slot);
    }
}

static void answer_finish(struct client_actor *a, struct client_call *call)
{
    rights_history_answer(&users->history, ((const struct slot *)call->carrier)->number, true);
    call_close(a, call);
}

static void answer_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    static const enum err refusals[] = {ERR_PERMISSION_DENIED, ERR_USER_EMPTY, ERR_TOKEN_INVALID};
    for (size_t i = 0; i < ARRAY_COUNT(refusals); i++) {
        if (strcmp(error.text, rpc_error_of(refusals[i]).text) == 0) {
            rights_history_answer(&users->history, ((const struct slot *)call->carrier)->number, false);
        }
    }
    call_close(a, call);
}

/* The next tick finds call->drain_wanted. */
static void want_drained(struct client_actor *a, struct client_call *call, uint64_t mark)
{
    UNUSED(a);
    UNUSED(call);
    UNUSED(mark);
}

static void release(struct client_call *call)
{
    *(struct slot *)call->carrier = (struct slot){0};
}

static const struct call_transport transport = {.begin = call_goes_on,
                                                .reserve = answer_reserve,
                                                .commit = answer_commit,
                                                .finish = answer_finish,
                                                .fail = answer_fail,
                                                .want_drained = want_drained,
                                                .release = release};

/* ---- inside the client actor ---------------------------------------------------------------------- */

static void ask(struct client_actor *a, struct users_node *n, struct slot *slot)
{
    struct rights_history *h = &users->history;
    struct rights_call drawn = {0};
    struct buffer message = {0};
    struct http_fields fields = {0};
    struct rpc_error error;
    enum method_kind method =
        users_draw_request(&users->random, &h->states[h->revision - 1], h->count + 1, &drawn, &message);
    const char *token = users->tokens[drawn.user];
    if (token[0] != '\0' && random_below(&users->random, 10) != 0 &&
        http_fields_add(&fields, view_of_text("token"), view_of_text(token))) {
        drawn.login_revision = strtoull(strchr(strchr(token, '.') + 1, '.') + 1, NULL, 10);
    }
    const struct call_request request = {.transport = &transport,
                                         .ops = ops_of_method(method),
                                         .method = method_of_kind(method),
                                         .timeout_us = UINT64_MAX,
                                         .fields = &fields};
    slot->call = call_admit(a, &n->connection, &request, &error);
    if (slot->call != NULL) {
        slot->call->carrier = slot;
        slot->number = rights_history_ask(h, &drawn);
        call_dispatch(a, slot->call, view_of(message.data, message.size));
    }
    http_fields_free(&fields);
    buffer_free(&message);
}

/* Clients leave at any point of a call. A watcher that must end stays, so that users_finished sees it. */
static void tick(struct client_actor *a, struct users_node *n)
{
    bool finishing = users->cluster->load.finishing;
    struct slot *chosen = &n->slots[random_below(&users->random, SLOTS_MAX)];
    for (struct slot *slot = n->slots; slot < n->slots + SLOTS_MAX; slot++) {
        if (slot->call == NULL) {
            continue;
        }
        if (slot->cancelled || ((finishing || slot == chosen) && !users->history.calls[slot->number].must_end)) {
            call_close(a, slot->call);
        } else if (slot->call->drain_wanted) {
            call_drained(a, slot->call);
        }
    }
    if (!finishing && chosen->call == NULL && a->auth != NULL && a->state.port == PORT_SERVES) {
        ask(a, n, chosen);
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct client_actor *a = self;
    size_t node = runner_node_of(a->actor) - 1;
    struct users_node *n = &users->nodes[node];
    struct map *requests = &users->history.by_request;
    uint64_t origin = users->cluster->machines[node].boot_id;
    if (m->kind == USERS_TICK) {
        a->now_us = now_us;
        tick(a, n);
        msg_free_base(&m);
    } else {
        users->real_ops->handle(a, m, now_us);
    }
    for (const struct slot *slot = n->slots; slot < n->slots + SLOTS_MAX; slot++) {
        if (slot->created) {
            rights_history_watching(&users->history, slot->number, a->auth->revision);
        } else if (slot->call != NULL && slot->call->step_is_write &&
                   map_get(requests, origin, slot->call->request_id) == NULL) {
            map_put(requests, origin, slot->call->request_id, slot->number);
        }
    }
}

static void destroy(void *self)
{
    struct client_actor *a = self;
    for (size_t i = 0; a->actor != NULL && i < SLOTS_MAX; i++) {
        struct client_call *call = users->nodes[runner_node_of(a->actor) - 1].slots[i].call;
        if (call != NULL) {
            call_close(a, call);
        }
    }
    users->real_ops->destroy(a);
}

/* ---- the run -------------------------------------------------------------------------------------- */

/* Ticks come in bursts, so that calls meet changes of their rights. */
static void send_tick(void *context, uint64_t unused)
{
    struct cluster *c = context;
    const struct machine *m = &c->machines[random_below(&users->random, c->node_count)];
    if (m->state == MACHINE_RUNNING) {
        struct msg *sent = msg_new(sizeof(*sent), USERS_TICK, NULL);
        runner_send_as(c->runner, NULL, m->actors->clients[0], &sent, 0);
    }
    uint64_t most_us = random_below(&users->random, 4) == 0 ? TICK_US_MAX : TICK_US_MAX / 200;
    runner_at(c->runner, runner_now_us(c->runner) + random_below(&users->random, most_us), send_tick, c, unused);
}

void users_begin(struct cluster *c)
{
    users = c->users = mem_zalloc(sizeof(*users));
    users->cluster = c;
    users->random = c->seed ^ UINT64_C(0x7573657273);
    users->credits = credits_create(CREDITS);
    rights_history_start(&users->history, &c->checks);
    c->checks.committed = NULL; /* history.h does not know these calls */
    c->load.slots = 0;
    c->load.keepers = false;
    send_tick(c, 0);
}

void users_free(struct cluster *c)
{
    if (c->users != NULL) {
        ASSERT(credits_left(users->credits) == CREDITS);
        credits_destroy(users->credits);
        rights_history_free(&users->history);
        buffer_free(&users->answer);
        mem_free(users);
        users = c->users = NULL;
    }
}

void users_create(struct cluster *c, size_t node)
{
    if (c->users == NULL) {
        return;
    }
    struct node_actors *actors = c->machines[node].actors;
    struct client_actor_settings settings = {
        .config = c->machines[node].config, .state.port = PORT_PROBES, .actors = actors};
    settings.connections = settings.requests = settings.streams = settings.bytes = users->credits;
    settings.config.auth.token_ttl_s = UINT32_MAX; /* the simulated clocks do not agree */
    struct actor *client = actors->clients[0] = client_actor_create(&settings);
    actors->client_count = actors->checking_count = 1;
    actors->password = password_actor_create(&settings.token_keys, CONFIG_BCRYPT_COST_MIN);
    actor_start(actors->password);
    runner_keep_order(client);
    users->real_ops = runner_replace_ops(client, &users->ops);
    users->ops = *users->real_ops;
    users->ops.handle = handle;
    users->ops.destroy = destroy;
    struct client_actor *a = runner_private_of(client);
    users->nodes[node].connection = (struct client_connection){.fd = -1, .shared = &a->shared};
}

bool users_finished(const struct cluster *c)
{
    return c->users == NULL || credits_left(users->credits) == CREDITS;
}

struct rights_figures users_figures(const struct cluster *c)
{
    return c->users != NULL ? users->history.figures : (struct rights_figures){0};
}
