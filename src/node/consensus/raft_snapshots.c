/* SPDX-License-Identifier: Apache-2.0 */
/* raft_snapshots.c: see raft_snapshots.h. */
#include "raft_snapshots.h"

#include "node/table/install.h"

#include <string.h>

#define REPEAT_ELECTION_TIMEOUTS 2

void raft_snapshots_init(struct raft_snapshots *s, struct raft *core, struct raft_effects *effects,
                         struct raft_peers *peers, const struct node_actors *to, uint64_t own_id,
                         const struct config *config)
{
    memset(s, 0, sizeof(*s));
    s->core = core;
    s->effects = effects;
    s->peers = peers;
    s->to = to;
    s->own_id = own_id;
    s->repeat_us = REPEAT_ELECTION_TIMEOUTS * UINT64_C(1000) * config->raft.election_timeout_ms;
}

/* Member 0 finds a free place. */
static struct snapshot_send *send_find(struct raft_snapshots *s, uint64_t member)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (s->sends[i].member == member) {
            return &s->sends[i];
        }
    }
    return NULL;
}

static void tell_snapshot_actor(struct raft_snapshots *s, uint32_t kind, uint64_t member, uint64_t offset, bool again)
{
    struct snapshot_go *m = MSG_NEW(struct snapshot_go, kind, NULL);
    m->member = member;
    m->offset = offset;
    m->again = again;
    ACTOR_SEND(s->to->snapshot, m);
}

static uint64_t current_term(const struct raft_snapshots *s)
{
    struct raft_status status;
    raft_status(s->core, &status);
    return status.current_term;
}

/* ---- sending ---------------------------------------------------------------------------------------- */

static void ask_for_snapshot(struct raft_snapshots *s, uint64_t member)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->group = s->to->group;
    m->snapshot = true;
    m->member = member;
    ACTOR_SEND(s->to->apply, m);
}

static void core_sent(struct raft_snapshots *s, const struct snapshot_send *send, bool installed, uint64_t now_us)
{
    if (send->repairs) {
        return;
    }
    struct raft_event event = {.type = RAFT_EVENT_SNAPSHOT_SENT, .now_us = now_us};
    event.snapshot_sent.member = send->member;
    event.snapshot_sent.installed = installed;
    raft_step(s->core, &event, s->effects);
}

static void send_end(struct raft_snapshots *s, struct snapshot_send *send)
{
    tell_snapshot_actor(s, SNAPSHOT_STOP, send->member, 0, false);
    *send = (struct snapshot_send){.member = 0};
}

void raft_snapshots_wanted(struct raft_snapshots *s)
{
    for (size_t i = 0; i < s->effects->snapshot_wanted_count; i++) {
        uint64_t member = s->effects->snapshots_wanted[i];
        struct snapshot_send *send = send_find(s, member);
        if (send == NULL) {
            send = send_find(s, 0);
            ASSERT(send != NULL); /* one for each member */
        }
        *send = (struct snapshot_send){.member = member};
        ask_for_snapshot(s, member);
    }
    s->effects->snapshot_wanted_count = 0;
}

void raft_snapshots_begin_repair(struct raft_snapshots *s, uint64_t member)
{
    struct snapshot_send *send = send_find(s, member) == NULL ? send_find(s, 0) : NULL;
    if (send != NULL) {
        *send = (struct snapshot_send){.member = member, .repairs = true};
        ask_for_snapshot(s, member);
    }
}

void raft_snapshots_end_repair(struct raft_snapshots *s, uint64_t member)
{
    struct snapshot_send *send = send_find(s, member);
    if (send != NULL && send->repairs) {
        send_end(s, send);
    }
}

bool raft_snapshots_sends_to(struct raft_snapshots *s, uint64_t member)
{
    return send_find(s, member) != NULL;
}

void raft_snapshots_ready(struct raft_snapshots *s, const struct snapshot_ready *m, uint64_t now_us)
{
    struct snapshot_send *send = send_find(s, m->member);
    if (m->member == 0 || send == NULL) {
        tell_snapshot_actor(s, SNAPSHOT_STOP, m->member, 0, false);
        return;
    }
    if (m->error != OK) {
        log_event(LOG_WARNING, "snapshot cannot be sent", "member=%016" PRIx64 " error=\"%s\"", m->member,
                  err_text(m->error));
        core_sent(s, send, false, now_us);
        *send = (struct snapshot_send){.member = 0};
        return;
    }
    struct raft_event event = {.type = RAFT_EVENT_SNAPSHOT_READY, .now_us = now_us};
    event.snapshot_ready.member = m->member;
    event.snapshot_ready.index = m->index;
    if (!send->repairs) {
        raft_step(s->core, &event, s->effects);
    }
    if (event.snapshot_ready.error == ERR_INVALID) { /* the log has been trimmed past it: make a newer one */
        ask_for_snapshot(s, m->member);
    } else if (event.snapshot_ready.error != OK) {
        send_end(s, send);
    } else {
        log_event(LOG_NOTICE, "sending a snapshot", "member=%016" PRIx64 " index=%" PRIu64 " bytes=%" PRIu64, m->member,
                  m->index, m->total_bytes);
        send->ready = true;
        send->index = m->index;
        send->term = m->term;
        send->moved_us = now_us;
        tell_snapshot_actor(s, SNAPSHOT_GO, m->member, 0, false);
    }
}

void raft_snapshots_send_chunk(struct raft_snapshots *s, struct snapshot_chunk *m)
{
    const struct snapshot_send *send = send_find(s, m->member);
    struct raft_status status;
    raft_status(s->core, &status);
    /* A node that no longer leads must not send the chunk under the term of its successor. */
    if (m->member == 0 || send == NULL || !send->ready || send->index != m->index || s->withholds ||
        (status.role != RAFT_LEADER && !send->repairs)) {
        return;
    }
    struct raft_message message = {.type = RAFT_INSTALL_SNAPSHOT,
                                   .from = s->own_id,
                                   .to = m->member,
                                   .term = status.current_term,
                                   .last_included_index = m->index,
                                   .last_included_term = m->term,
                                   .offset = m->offset,
                                   .total_bytes = m->total_bytes,
                                   .chunk_checksum = checksum64(bytes_view(&m->content)),
                                   .chunk = m->content,
                                   .repairs = send->repairs,
                                   .done = m->done};
    m->content = (struct bytes){0};
    raft_peers_send(s->peers, &message);
}

void raft_snapshots_take_reply(struct raft_snapshots *s, const struct raft_message *message, uint64_t now_us)
{
    struct snapshot_send *send = send_find(s, message->from);
    if (message->from == 0 || send == NULL || !send->ready || send->index != message->last_included_index ||
        send->term != message->last_included_term || (message->term != current_term(s) && !send->repairs)) {
        return;
    }
    if (message->granted && !message->done) {
        if (message->offset > send->acknowledged) {
            send->moved_us = now_us;
        }
        send->acknowledged = message->offset;
        tell_snapshot_actor(s, SNAPSHOT_GO, send->member, message->offset, false);
        return;
    }
    log_event(message->done ? LOG_NOTICE : LOG_WARNING,
              message->done ? "snapshot installed by member" : "snapshot refused by member",
              "member=%016" PRIx64 " index=%" PRIu64, send->member, send->index);
    core_sent(s, send, message->done, now_us);
    send_end(s, send);
}

void raft_snapshots_peer_up(struct raft_snapshots *s, uint64_t member, uint64_t now_us)
{
    struct snapshot_send *send = member != 0 ? send_find(s, member) : NULL;
    if (send != NULL && send->ready) {
        send->moved_us = now_us;
        tell_snapshot_actor(s, SNAPSHOT_GO, member, send->acknowledged, true);
    }
}

void raft_snapshots_tick(struct raft_snapshots *s, uint64_t now_us)
{
    struct raft_status status;
    raft_status(s->core, &status);
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct snapshot_send *send = &s->sends[i];
        if (send->member == 0) {
            continue;
        }
        if ((status.role != RAFT_LEADER && !send->repairs) ||
            configuration_find(raft_configuration(s->core), send->member) < 0) {
            send_end(s, send);
        } else if (send->ready && now_us - send->moved_us >= s->repeat_us) {
            send->moved_us = now_us;
            tell_snapshot_actor(s, SNAPSHOT_GO, send->member, send->acknowledged, true);
        }
    }
}

/* ---- receiving -------------------------------------------------------------------------------------- */

static void reply(struct raft_snapshots *s, uint64_t to, uint64_t index, uint64_t term, uint64_t offset, bool granted,
                  bool done)
{
    struct raft_message message = {.type = RAFT_INSTALL_SNAPSHOT_REPLY,
                                   .from = s->own_id,
                                   .to = to,
                                   .term = current_term(s),
                                   .last_included_index = index,
                                   .last_included_term = term,
                                   .offset = offset,
                                   .granted = granted,
                                   .done = done};
    raft_peers_send(s->peers, &message);
}

void raft_snapshots_take_chunk(struct raft_snapshots *s, const struct raft_message *message, struct bytes *chunk)
{
    struct raft_status status;
    raft_status(s->core, &status);
    if (!message->repairs && (message->term != status.current_term || message->from != status.leader)) {
        reply(s, message->from, message->last_included_index, message->last_included_term, 0, false, false);
        return;
    }
    bool needed = status.lacks_table ? message->last_included_index + 1 >= status.first_log_index
                                     : message->last_included_index > status.commit_index && !message->repairs;
    if (!needed) { /* trap 47: answer that it is done */
        reply(s, message->from, message->last_included_index, message->last_included_term, message->offset, true, true);
        return;
    }
    if (s->whole.member != 0 || s->installing != 0 || checksum64(bytes_view(chunk)) != message->chunk_checksum) {
        return; /* the leader will send it again */
    }
    struct snapshot_chunk *m = MSG_NEW(struct snapshot_chunk, SNAPSHOT_CHUNK, release_snapshot_chunk);
    m->member = message->from;
    m->index = message->last_included_index;
    m->term = message->last_included_term;
    m->offset = message->offset;
    m->total_bytes = message->total_bytes;
    /* A new replica of a partition must not make its node short of space, because then the cluster refuses writes. */
    m->keep_free_bytes = status.commit_index == 0 && !status.lacks_table ? s->low_space_bytes : 0;
    m->done = message->done;
    m->content = *chunk;
    *chunk = (struct bytes){0};
    ACTOR_SEND(s->to->snapshot, m);
}

void raft_snapshots_taken(struct raft_snapshots *s, const struct snapshot_taken *m, uint64_t now_us)
{
    if (!m->complete) {
        reply(s, m->member, m->index, m->term, m->offset, m->error == OK, false);
        return;
    }
    struct raft_event event = {.type = RAFT_EVENT_SNAPSHOT_INSTALLED, .now_us = now_us};
    event.snapshot_installed.index = m->meta.applied_index;
    event.snapshot_installed.term = m->meta.applied_term;
    event.snapshot_installed.cluster_time_us = m->meta.cluster_time_us;
    event.snapshot_installed.configuration = &m->meta.configuration;
    raft_step(s->core, &event, s->effects);
    if (event.snapshot_installed.accepted) {
        s->whole = *m;
        s->whole_sequence = 0;
        return;
    }
    tell_snapshot_actor(s, SNAPSHOT_DISCARD, 0, 0, false);
    reply(s, m->member, m->index, m->term, m->offset, true, true);
}

uint64_t raft_snapshots_persist(struct raft_snapshots *s, const struct raft_persist *persist)
{
    if (persist->reset_index == 0) {
        return 0;
    }
    ASSERT(s->whole.member != 0);
    ASSERT(persist->reset_index == s->whole.meta.applied_index);
    s->whole_sequence = persist->sequence;
    return s->whole.meta.generation;
}

void raft_snapshots_durable(struct raft_snapshots *s, uint64_t sequence, const uint64_t proposed[CLIENTS_MAX])
{
    if (s->whole.member == 0 || s->whole_sequence == 0 || sequence < s->whole_sequence) {
        return;
    }
    struct install *install = MSG_NEW(struct install, APPLY_INSTALL, release_install);
    install->group = s->to->group;
    install->generation = s->installing = s->whole.meta.generation;
    memcpy(install->proposed, proposed, sizeof(install->proposed));
    ACTOR_SEND(s->to->apply, install);
    reply(s, s->whole.member, s->whole.index, s->whole.term, s->whole.offset, true, true);
    memset(&s->whole, 0, sizeof(s->whole));
    s->whole_sequence = 0;
}

void raft_snapshots_installed(struct raft_snapshots *s, uint64_t generation)
{
    if (s->installing == generation) {
        s->installing = 0;
    }
}
