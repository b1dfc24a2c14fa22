/* SPDX-License-Identifier: Apache-2.0 */
/* raft_harness.c: see raft_harness.h. It is linked into the tests of the raft actor's parts. */
#include "raft_harness.h"

#include "../harness_runner.h"

struct harness_other *harness_other(struct raft_harness *h, uint64_t node)
{
    return &h->others[node - 2];
}

static void harness_name(char *out, size_t size, size_t node)
{
    (void)snprintf(out, size, "n%zu", node);
}

static void harness_address(char *out, size_t size, size_t node, unsigned port)
{
    (void)snprintf(out, size, "h%zu:%u", node, port);
}

void raft_harness_create_log(struct raft_harness *h, size_t members, size_t voters, bool log_begins_late)
{
    memset(h, 0, sizeof(*h));
    h->armed_at_us = UINT64_MAX;
    h->now_us = HARNESS_SECOND;
    struct config *c = &h->config;
    c->raft.uncommitted_bytes_max = 1 << 20;
    c->raft.heartbeat_ms = 100;
    c->raft.election_timeout_ms = HARNESS_ELECTION / 1000;
    c->request_timeout_ms = 5000;
    c->member_count = 1 + HARNESS_LISTED;
    for (size_t i = 0; i < c->member_count; i++) {
        harness_name(c->members[i].name, sizeof(c->members[i].name), i + 1);
        harness_address(c->members[i].peer, sizeof(c->members[i].peer), i + 1, 2380);
        harness_address(c->members[i].client, sizeof(c->members[i].client), i + 1, 2379);
    }
    memcpy(c->node, c->members[0].name, sizeof(c->node));
    c->join_count = HARNESS_OTHERS - HARNESS_LISTED;
    for (size_t i = 0; i < c->join_count; i++) {
        harness_address(c->join[i], sizeof(c->join[i]), c->member_count + i + 1, 2380);
    }

    struct node_actors *a = &h->actors;
    a->timer = harness_receiver();
    a->log = harness_receiver();
    a->apply = harness_receiver();
    a->flush = harness_receiver();
    a->snapshot = harness_receiver();
    a->groups = NULL;
    a->first_raft = harness_receiver();
    a->client_count = 1;
    a->clients[0] = harness_receiver();
    a->peer_count = HARNESS_LISTED;
    a->peer_slot_count = HARNESS_SLOTS;
    for (size_t i = 0; i < HARNESS_SLOTS; i++) {
        a->peers[i] = harness_receiver();
    }
    for (size_t i = 0; i < HARNESS_OTHERS; i++) {
        h->others[i].last_index = 1;
    }

    struct raft_actor_settings settings = {.config = *c, .actors = a};
    bool cluster = members > 0;
    settings.hello = (struct peer_hello){.member_id = HARNESS_ID(1),
                                         .boot_id = HARNESS_BOOT,
                                         .boot_number = 1,
                                         .cluster_id = cluster ? HARNESS_CLUSTER : 0,
                                         .empty = !cluster,
                                         .feature_level = FEATURE_LEVEL_OLDEST,
                                         .list_digest = config_members_digest(c)};
    memcpy(settings.hello.name, c->node, sizeof(settings.hello.name));
    settings.boot = (struct raft_boot){.id = HARNESS_ID(1),
                                       .seed = 1,
                                       .election_timeout_ms = c->raft.election_timeout_ms,
                                       .heartbeat_ms = c->raft.heartbeat_ms,
                                       .disk_stall_ms = 3000,
                                       .window_bytes = 1 << 20,
                                       .append_bytes_max = 1 << 20,
                                       .cache_bytes_max = 1 << 20,
                                       .uncommitted_bytes_max = 1 << 20,
                                       .apply_bytes_max = 1 << 20};
    if (cluster) {
        struct configuration *configuration = &settings.configuration;
        configuration->cluster_id = HARNESS_CLUSTER;
        configuration->policy.heal_after_s = POLICY_HEAL_AFTER_S;
        configuration->feature_level = FEATURE_LEVEL_OLDEST;
        configuration->count = members;
        for (size_t i = 0; i < members; i++) {
            struct member *m = &configuration->members[i];
            m->id = HARNESS_ID(i + 1);
            m->voter_incoming = m->voter_outgoing = i < voters;
            harness_name(m->name, sizeof(m->name), i + 1);
            harness_address(m->peer, sizeof(m->peer), i + 1, 2380);
            harness_address(m->client, sizeof(m->client), i + 1, 2379);
        }
        settings.boot.current_term = 1;
        settings.boot.last_log_index = 1;
        settings.boot.applied_index = 1;
        settings.boot.configuration_index = 1;
        if (log_begins_late) {
            settings.boot.trimmed_index = settings.boot.trimmed_term = 1;
        } else {
            settings.term_runs = mem_zalloc(sizeof(struct raft_term_run));
            settings.term_runs[0] = (struct raft_term_run){.first_index = 1, .term = 1};
            settings.boot.term_run_count = 1;
        }
    }
    h->actor = raft_actor_create(&settings);
    h->raft = h->actor->self;
}

void raft_harness_create(struct raft_harness *h, size_t members, size_t voters)
{
    raft_harness_create_log(h, members, voters, false);
}

void raft_harness_destroy(struct raft_harness *h)
{
    bytes_free(&h->last_command);
    actor_destroy(h->actor);
    actor_destroy(h->actors.timer);
    actor_destroy(h->actors.log);
    actor_destroy(h->actors.apply);
    actor_destroy(h->actors.flush);
    actor_destroy(h->actors.snapshot);
    actor_destroy(h->actors.first_raft);
    actor_destroy(h->actors.clients[0]);
    for (size_t i = 0; i < HARNESS_SLOTS; i++) {
        actor_destroy(h->actors.peers[i]);
    }
}

/* ---- words of the others ------------------------------------------------------------------------------- */

void raft_harness_receive(struct raft_harness *h, struct raft_message message)
{
    struct raft_received *m = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
    m->message = message;
    m->message.to = HARNESS_ID(1);
    ACTOR_SEND(h->actor, m);
}

void raft_harness_receive_data(struct raft_harness *h, enum raft_message_type type, uint64_t from, uint64_t origin,
                               uint64_t request_id, struct buffer *data)
{
    const struct entry e = {.index = 1,
                            .type = ENTRY_COMMAND,
                            .origin = origin,
                            .request_id = request_id,
                            .data = view_of(data->data, data->size)};
    struct entries *block = entries_create(1, data->size);
    entries_add(block, &e);
    buffer_free(data);
    raft_harness_receive(h, (struct raft_message){.type = type, .from = from, .entries = block});
}

struct peer_hello raft_harness_hello(uint64_t node)
{
    struct peer_hello hello = {.member_id = HARNESS_ID(node),
                               .boot_id = 20 + node,
                               .boot_number = 1,
                               .cluster_id = HARNESS_CLUSTER,
                               .feature_level = FEATURE_LEVEL_OLDEST};
    harness_name(hello.name, sizeof(hello.name), node);
    harness_address(hello.peer, sizeof(hello.peer), node, 2380);
    harness_address(hello.client, sizeof(hello.client), node, 2379);
    return hello;
}

/* The peer actor that talks to this node: the one with its name, else the one with its address from the config file. */
static size_t harness_slot(const struct raft_harness *h, uint64_t node, const char *name)
{
    size_t at = h->raft->duties != NULL ? peer_slots_find(&h->raft->duties->peers.slots, name) : SIZE_MAX;
    return at != SIZE_MAX ? at : (size_t)node - 2;
}

void raft_harness_up_as(struct raft_harness *h, uint64_t node, const struct peer_hello *hello)
{
    struct raft_peer_up *m = MSG_NEW(struct raft_peer_up, RAFT_PEER_UP, NULL);
    m->peer_index = harness_slot(h, node, hello->name);
    m->hello = *hello;
    ACTOR_SEND(h->actor, m);
}

void raft_harness_up(struct raft_harness *h, uint64_t node)
{
    const struct peer_hello hello = raft_harness_hello(node);
    raft_harness_up_as(h, node, &hello);
}

void raft_harness_down(struct raft_harness *h, uint64_t node)
{
    struct raft_peer_down *m = MSG_NEW(struct raft_peer_down, RAFT_PEER_DOWN, NULL);
    m->peer_index = harness_slot(h, node, raft_harness_hello(node).name);
    m->member_id = HARNESS_ID(node);
    ACTOR_SEND(h->actor, m);
}

/* ---- the world plays ------------------------------------------------------------------------------------- */

void harness_play_disk(struct raft_harness *h)
{
    struct msg *m = NULL;
    while ((m = harness_find(h->actors.log, LOG_PERSIST)) != NULL) {
        const struct raft_persist *persist = &((struct log_persist *)m)->persist;
        h->persisted = persist->sequence;
        for (size_t i = 0; persist->entries != NULL && i < persist->entries->count; i++) {
            const struct entry *e = &persist->entries->items[i];
            if (e->type == ENTRY_CONFIG) {
                h->config_entries++;
                h->last_config_index = e->index;
            } else if (e->type == ENTRY_COMMAND) {
                ASSERT(h->command_count < HARNESS_TOLD_MAX);
                struct harness_command *kept = &h->commands[h->command_count++];
                *kept = (struct harness_command){.index = e->index, .origin = e->origin, .request_id = e->request_id};
                if (command_decode(e->data, &kept->content) != OK) {
                    memset(&kept->content, 0, sizeof(kept->content));
                }
                bytes_free(&h->last_command);
                h->last_command = bytes_copy(e->data);
            }
        }
        msg_free_base(&m);
    }
    if (!h->disk_waits && h->persisted != 0) {
        struct raft_durable *durable = MSG_NEW(struct raft_durable, RAFT_DURABLE, NULL);
        durable->sequence = h->persisted;
        ACTOR_SEND(h->actor, durable);
        h->persisted = 0;
    }
}

/* Group 0 of a partitioned cluster remembers what the sequencer must know. */
static void harness_apply_sequencer_state(struct raft_harness *h, const struct entries *block)
{
    bool changed = false;
    for (size_t i = 0; i < block->count; i++) {
        struct command c;
        if (block->items[i].type != ENTRY_COMMAND || command_decode(block->items[i].data, &c) != OK) {
            continue;
        }
        changed = changed || c.op == COMMAND_BOUND || c.op == COMMAND_LEADER;
        if (c.op == COMMAND_AT) {
            h->revision = c.revision;
        } else if (c.op == COMMAND_BOUND) {
            h->bound = c.revision;
        } else if (c.op == COMMAND_LEADER) {
            ASSERT(h->leader_count < HARNESS_OTHERS);
            h->leaders[h->leader_count++] = (struct kv_leader){.group = (uint32_t)c.group, .term = c.term};
        }
    }
    if (changed) {
        struct raft_sequencer_state *facts =
            MSG_NEW(struct raft_sequencer_state, RAFT_SEQUENCER_STATE, release_sequencer_state);
        facts->bound = h->bound;
        facts->leader_count = h->leader_count;
        facts->leaders = mem_dup(h->leaders, sizeof(h->leaders));
        ACTOR_SEND(h->actor, facts);
    }
}

void harness_play_apply(struct raft_harness *h)
{
    struct msg *m = NULL;
    while ((m = harness_take(h->actors.apply)) != NULL) {
        if (m->kind == APPLY_ENTRIES) {
            harness_apply_sequencer_state(h, ((struct apply_entries *)m)->entries);
            struct raft_applied *applied = MSG_NEW(struct raft_applied, RAFT_APPLIED, NULL);
            applied->revision = h->revision;
            applied->index = entries_last_index(((struct apply_entries *)m)->entries);
            ACTOR_SEND(h->actor, applied);
        }
        h->snapshots_asked += m->kind == APPLY_SNAPSHOT;
        h->installs += m->kind == APPLY_INSTALL;
        msg_free_base(&m);
    }
}

void harness_play_clients(struct raft_harness *h)
{
    struct msg *m = NULL;
    while ((m = harness_take(h->actors.clients[0])) != NULL) {
        if (m->kind == CLIENT_UNKNOWN) {
            h->unknown_through = ((struct client_barrier *)m)->request_id;
        }
        if (m->kind == CLIENT_REPLY || m->kind == CLIENT_STATUS) {
            bool refused = m->kind == CLIENT_REPLY;
            ASSERT(h->told_count < HARNESS_TOLD_MAX);
            h->told[h->told_count++] = (struct harness_told){.number = refused ? ((struct client_reply *)m)->request_id
                                                                               : ((struct node_status *)m)->request_id,
                                                             .error = refused ? ((struct client_reply *)m)->error : OK};
        }
        msg_free_base(&m);
    }
}

static void harness_keep_travel(struct raft_harness *h, const struct raft_message *m)
{
    ASSERT(h->travel_count < HARNESS_TRAVEL_MAX);
    ASSERT(m->entries->count == 1);
    struct harness_travel *t = &h->travels[h->travel_count++];
    const struct entry *e = &m->entries->items[0];
    *t = (struct harness_travel){
        .type = m->type, .to = m->to, .from = m->from, .origin = e->origin, .request_id = e->request_id};
    enum err error =
        m->type == RAFT_MEMBERS ? member_request_decode(e->data, &t->request) : member_reply_decode(e->data, &t->reply);
    CU_ASSERT_EQUAL(error, OK);
}

static void harness_keep_forward(struct raft_harness *h, const struct raft_message *m)
{
    ASSERT(h->forward_count < HARNESS_TRAVEL_MAX);
    h->forwards[h->forward_count++] =
        (struct harness_forward){.type = m->type,
                                 .to = m->to,
                                 .term = m->term,
                                 .refusal = m->refusal,
                                 .count = m->entries->count,
                                 .first_id = m->entries->items[0].request_id,
                                 .last_id = m->entries->items[m->entries->count - 1].request_id};
}

static void harness_keep_revision(struct raft_harness *h, const struct raft_message *m)
{
    ASSERT(h->revision_count < HARNESS_TRAVEL_MAX);
    h->revisions[h->revision_count++] = *m;
}

/* The raft actor of group 0 on this node. */
static void harness_play_first(struct raft_harness *h)
{
    struct msg *m = NULL;
    while ((m = harness_find(h->actors.first_raft, RAFT_RECEIVED)) != NULL) {
        harness_keep_revision(h, &((struct raft_received *)m)->message);
        msg_free_base(&m);
    }
}

static void harness_keep_chunk(struct raft_harness *h, const struct raft_message *m)
{
    ASSERT(h->chunk_count < HARNESS_TRAVEL_MAX);
    h->chunks[h->chunk_count++] =
        (struct harness_chunk){.type = m->type,
                               .to = m->to,
                               .index = m->last_included_index,
                               .term = m->last_included_term,
                               .offset = m->offset,
                               .granted = m->granted,
                               .done = m->done,
                               .whole = checksum64(bytes_view(&m->chunk)) == m->chunk_checksum};
}

static void harness_answer_append(struct raft_harness *h, struct harness_other *o, const struct raft_message *m)
{
    struct raft_message reply = {.type = RAFT_APPEND_REPLY,
                                 .from = m->to,
                                 .term = m->term,
                                 .read_round = m->read_round,
                                 .sent_us = m->sent_us,
                                 .disk_age_us = o->disk_age_us,
                                 .voting_suspended = o->damaged};
    if (m->prev_log_index > o->last_index) {
        reply.conflict_index = o->last_index + 1;
    } else {
        uint64_t reached = m->prev_log_index + (m->entries == NULL ? 0 : m->entries->count);
        o->last_index = reached > o->last_index ? reached : o->last_index;
        reply.granted = true;
        reply.match_index = o->last_index;
    }
    raft_harness_receive(h, reply);
}

static void harness_answer(struct raft_harness *h, struct harness_other *o, const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_REQUEST_PRE_VOTE:
    case RAFT_REQUEST_VOTE:
        raft_harness_receive(
            h, (struct raft_message){.type = m->type == RAFT_REQUEST_VOTE ? RAFT_VOTE_REPLY : RAFT_PRE_VOTE_REPLY,
                                     .from = m->to,
                                     .term = m->term,
                                     .granted = !o->refuses_votes});
        break;
    case RAFT_APPEND_ENTRIES:
        harness_answer_append(h, o, m);
        break;
    case RAFT_MEMBERS:
    case RAFT_MEMBERS_REPLY:
        harness_keep_travel(h, m);
        break;
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_VOTE_REPLY:
    case RAFT_APPEND_REPLY:
    case RAFT_READ_INDEX:
    case RAFT_READ_INDEX_REPLY:
    case RAFT_TIMEOUT_NOW:
        break;
    case RAFT_INSTALL_SNAPSHOT:
    case RAFT_INSTALL_SNAPSHOT_REPLY:
        harness_keep_chunk(h, m);
        break;
    case RAFT_FORWARD:
    case RAFT_FORWARD_REFUSED:
        harness_keep_forward(h, m);
        break;
    case RAFT_SEQUENCE:
    case RAFT_SEQUENCE_REPLY:
    case RAFT_READ_REVISION:
    case RAFT_READ_REVISION_REPLY:
    case RAFT_BATCH:
    case RAFT_RELAY:
    case RAFT_LEASES:
    case RAFT_LEASES_REPLY:
    case RAFT_CLOCK:
        harness_keep_revision(h, m);
        break;
    case RAFT_CHECK:
    case RAFT_PING:
        break;
    }
}

void harness_play_others(struct raft_harness *h)
{
    for (size_t i = 0; i < HARNESS_SLOTS; i++) {
        struct msg *m = NULL;
        while ((m = harness_find(h->actors.peers[i], PEER_SEND)) != NULL) {
            const struct raft_message *sent = &((struct peer_send *)m)->message;
            bool played = sent->to > HARNESS_ID(1) && sent->to <= HARNESS_ID(1) + HARNESS_OTHERS;
            struct harness_other *o = played ? harness_other(h, sent->to - HARNESS_ID(0)) : NULL;
            if (o != NULL && !o->silent) {
                harness_answer(h, o, sent);
            }
            msg_free_base(&m);
        }
    }
}

void harness_play_timer(struct raft_harness *h)
{
    struct msg *m = NULL;
    while ((m = harness_find(h->actors.timer, TIMER_ARM)) != NULL) {
        h->armed_at_us = ((struct timer_arm *)m)->at_us;
        h->armed_generation = ((struct timer_arm *)m)->generation;
        msg_free_base(&m);
    }
    if (h->armed_at_us <= h->now_us) {
        struct tick *tick = MSG_NEW(struct tick, RAFT_TICK, NULL);
        tick->generation = h->armed_generation;
        h->armed_at_us = UINT64_MAX;
        ACTOR_SEND(h->actor, tick);
    }
}

void raft_harness_round(struct raft_harness *h)
{
    harness_round(h->actor, h->now_us);
    harness_play_disk(h);
    harness_play_apply(h);
    harness_play_others(h);
    harness_play_first(h);
    harness_play_clients(h);
    harness_play_timer(h);
}

void raft_harness_run(struct raft_harness *h, uint64_t us)
{
    for (uint64_t end_us = h->now_us + us; h->now_us < end_us; h->now_us += HARNESS_STEP) {
        harness_play_timer(h);
        for (size_t rounds = 0; rounds < 64 && (h->actor->count > 0 || h->actor->deadline_us <= h->now_us); rounds++) {
            raft_harness_round(h);
        }
    }
}

/* ---- the usual beginnings --------------------------------------------------------------------------------- */

bool raft_harness_leads(const struct raft_harness *h)
{
    struct raft_status status;
    raft_status(h->raft->core, &status);
    return status.role == RAFT_LEADER && status.term_committed;
}

static void harness_start(struct raft_harness *h, size_t members)
{
    harness_started(h->actor, h->now_us);
    for (uint64_t node = 2; node <= members; node++) {
        raft_harness_up(h, node);
    }
    raft_harness_round(h);
}

void raft_harness_start(struct raft_harness *h, size_t members, size_t voters)
{
    raft_harness_create(h, members, voters);
    harness_start(h, members);
}

void raft_harness_start_group(struct raft_harness *h, uint32_t group, size_t members, size_t voters)
{
    raft_harness_create(h, members, voters);
    h->actors.group = group;
    h->raft->revisions.on = true;
    h->actors.groups = h->actors.first_raft; /* gets nothing from the raft actor */
    harness_start(h, members);
}

void raft_harness_lead(struct raft_harness *h, size_t members, size_t voters)
{
    raft_harness_start(h, members, voters);
    raft_harness_await_lead(h);
}

void raft_harness_await_lead(struct raft_harness *h)
{
    for (size_t i = 0; i < 500 && !raft_harness_leads(h); i++) {
        raft_harness_run(h, HARNESS_STEP);
    }
    CU_ASSERT_TRUE_FATAL(raft_harness_leads(h));
}

void raft_harness_led_by(struct raft_harness *h, uint64_t node, uint64_t term, uint64_t commit, struct entries *entries,
                         uint64_t prev, uint64_t prev_term)
{
    raft_harness_receive(h, (struct raft_message){.type = RAFT_APPEND_ENTRIES,
                                                  .from = HARNESS_ID(node),
                                                  .term = term,
                                                  .prev_log_index = prev,
                                                  .prev_log_term = prev_term,
                                                  .leader_commit = commit,
                                                  .entries = entries});
}

void raft_harness_follow(struct raft_harness *h, size_t members, size_t voters)
{
    raft_harness_start(h, members, voters);
    raft_harness_led_by(h, 2, 3, 1, NULL, 1, 1);
    raft_harness_run(h, 2 * HARNESS_STEP);
}

/* ---- the test's requests ------------------------------------------------------------------------------------ */

void raft_harness_ask(struct raft_harness *h, uint64_t number, uint64_t within_us, const struct member_request *request)
{
    struct raft_change_members *m = MSG_NEW(struct raft_change_members, RAFT_CHANGE_MEMBERS, NULL);
    m->request_id = REQUEST_ID(0, number);
    m->deadline_us = h->now_us + within_us;
    m->request = *request;
    ACTOR_SEND(h->actor, m);
}

enum err raft_harness_told(const struct raft_harness *h, uint64_t number)
{
    enum err found = ERR_COUNT;
    for (size_t i = 0; i < h->told_count; i++) {
        if (h->told[i].number == REQUEST_ID(0, number)) {
            CU_ASSERT_EQUAL(found, ERR_COUNT); /* once */
            found = h->told[i].error;
        }
    }
    return found;
}

const struct configuration *raft_harness_members(const struct raft_harness *h)
{
    return raft_configuration(h->raft->core);
}
