/* SPDX-License-Identifier: Apache-2.0 */
/* raft_snapshots.c: see raft_snapshots.h. */
#include "raft_state.h"

#include "node/install.h"

#include <string.h>

#define REPEAT_ELECTION_TIMEOUTS 2

#define WINDOW_BYTES_MIN (4 * PEER_SNAPSHOT_CHUNK_BYTES)
#define WINDOW_BYTES_MAX (128 * PEER_SNAPSHOT_CHUNK_BYTES)
#define WINDOW_QUEUE_US  UINT64_C(50000) /* a period is this much longer than two round trips */

void raft_snapshots_init(struct raft_snapshots *s, struct raft_actor *a)
{
    memset(s, 0, sizeof(*s));
    s->actor = a;
    s->core = a->core;
    s->effects = &a->effects;
    s->peers = &a->peers;
    s->to = &a->to;
    s->own_id = a->own.member_id;
    s->repeat_us = REPEAT_ELECTION_TIMEOUTS * UINT64_C(1000) * a->config.raft.election_timeout_ms;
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

static void tell_snapshot_actor(struct raft_snapshots *s, uint32_t kind, uint64_t member)
{
    struct snapshot_go *m = MSG_NEW(struct snapshot_go, kind, NULL);
    m->member = member;
    ACTOR_SEND(s->to->snapshot, m);
}

static uint64_t current_term(const struct raft_snapshots *s)
{
    struct raft_status status;
    raft_status(s->core, &status);
    return status.current_term;
}

/* ---- sending ---------------------------------------------------------------------------------------- */

static bool needs_leadership(const struct snapshot_send *send)
{
    return !send->repairs && !send->ready;
}

static void request_snapshot(struct raft_snapshots *s, struct snapshot_send *send)
{
    send->requested = true;
    raft_catch_up_on_request(s->actor, send->member);
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->group = s->to->group;
    m->snapshot = true;
    m->member = send->member;
    ACTOR_SEND(s->to->apply, m);
}

static void send_on(struct raft_snapshots *s, struct snapshot_send *send, bool again)
{
    if (again) {
        send->repeated_us = s->actor->now_us;
        send->window_bytes = WINDOW_BYTES_MIN;
    }
    struct snapshot_go *m = MSG_NEW(struct snapshot_go, SNAPSHOT_GO, NULL);
    m->member = send->member;
    m->offset = send->acknowledged;
    m->window_bytes = send->window_bytes;
    m->again = again;
    ACTOR_SEND(s->to->snapshot, m);
}

/* The window must cover a round trip to fill the link. But all messages to the member share one socket, so heartbeats
 * wait behind the rest of it. While the window limits the rate, it more than doubles in each period. */
static void adapt_window(struct snapshot_send *send, uint64_t acknowledged_bytes, uint64_t now_us)
{
    uint64_t period_us = WINDOW_QUEUE_US + 2 * send->round_trip_us;
    uint64_t passed_us = now_us - send->period_began_us;
    send->period_bytes += MIN(acknowledged_bytes, send->window_bytes); /* more is of a resumed transfer */
    if (passed_us < period_us) {
        return;
    }
    uint64_t bytes = MAX(send->period_bytes * period_us / passed_us, send->window_bytes * 3 / 4);
    send->window_bytes = MIN(MAX(bytes, WINDOW_BYTES_MIN), WINDOW_BYTES_MAX);
    send->period_began_us = now_us;
    send->period_bytes = 0;
}

static enum err core_ready(struct raft_snapshots *s, uint64_t member, uint64_t index)
{
    struct raft_event event = {.type = RAFT_EVENT_SNAPSHOT_READY, .now_us = s->actor->now_us};
    event.snapshot_ready.member = member;
    event.snapshot_ready.index = index;
    raft_step(s->core, &event, s->effects);
    return event.snapshot_ready.error;
}

static void core_sent(struct raft_snapshots *s, const struct snapshot_send *send, bool installed)
{
    if (send->repairs) {
        return;
    }
    struct raft_event event = {.type = RAFT_EVENT_SNAPSHOT_SENT, .now_us = s->actor->now_us};
    event.snapshot_sent.member = send->member;
    event.snapshot_sent.installed = installed;
    raft_step(s->core, &event, s->effects);
}

static void send_end(struct raft_snapshots *s, struct snapshot_send *send, enum catch_up_cause cause)
{
    if (send->requested) {
        tell_snapshot_actor(s, SNAPSHOT_STOP, send->member);
        raft_catch_up_on_end(s->actor, send, cause);
    }
    *send = (struct snapshot_send){.member = 0};
}

void raft_snapshots_give_up(struct raft_snapshots *s, uint64_t member, enum catch_up_cause cause)
{
    struct snapshot_send *send = send_find(s, member);
    ASSERT(send != NULL && cause != CATCH_UP_NO_CAUSE);
    log_event(LOG_WARNING, "snapshot cannot be sent", "member=%016" PRIx64 " error=\"%s\"", member,
              catch_up_cause_text(cause));
    core_sent(s, send, false);
    send_end(s, send, cause);
}

static void begin_send(struct raft_snapshots *s, uint64_t member)
{
    struct snapshot_send *send = send_find(s, member);
    if (send == NULL) {
        send = send_find(s, 0);
        ASSERT(send != NULL); /* one for each member */
    }
    /* A repair, or a transfer from an earlier term, may serve the core too. */
    if (send->ready && core_ready(s, member, send->index) != OK) {
        send_end(s, send, CATCH_UP_LOG_TRIMMED);
    }
    send->member = member;
    send->repairs = false;
    if (!send->requested && raft_catch_up_may_send(s->actor, member)) {
        request_snapshot(s, send);
    }
}

void raft_snapshots_wanted(struct raft_snapshots *s)
{
    for (size_t i = 0; i < s->effects->snapshot_wanted_count; i++) {
        begin_send(s, s->effects->snapshots_wanted[i]);
    }
    s->effects->snapshot_wanted_count = 0;
}

void raft_snapshots_begin_repair(struct raft_snapshots *s, uint64_t member)
{
    struct snapshot_send *send = send_find(s, member) == NULL ? send_find(s, 0) : NULL;
    if (send != NULL) {
        *send = (struct snapshot_send){.member = member, .repairs = true};
        request_snapshot(s, send);
    }
}

void raft_snapshots_end_repair(struct raft_snapshots *s, uint64_t member)
{
    struct snapshot_send *send = send_find(s, member);
    if (send != NULL && send->repairs) {
        send_end(s, send,
                 send->ready && send->acknowledged == send->total_bytes ? CATCH_UP_NO_CAUSE : CATCH_UP_REJECTED);
    }
}

bool raft_snapshots_sends_to(struct raft_snapshots *s, uint64_t member)
{
    return send_find(s, member) != NULL;
}

const struct snapshot_send *raft_snapshots_in_flight(struct raft_snapshots *s, uint64_t member)
{
    const struct snapshot_send *send = send_find(s, member);
    return send != NULL && send->requested ? send : NULL;
}

static enum catch_up_cause cause_at_sender(enum err error)
{
    if (error == ERR_DISK_FULL) {
        return CATCH_UP_SENDER_FULL;
    }
    return error == ERR_CORRUPT ? CATCH_UP_SENDER_CORRUPT : CATCH_UP_SENDER_IO;
}

void raft_snapshots_ready(struct raft_snapshots *s, const struct snapshot_ready *m, uint64_t now_us)
{
    struct snapshot_send *send = send_find(s, m->member);
    if (send == NULL || !send->requested) {
        tell_snapshot_actor(s, SNAPSHOT_STOP, m->member);
        return;
    }
    if (m->error != OK) {
        raft_snapshots_give_up(s, m->member, cause_at_sender(m->error));
        return;
    }
    enum err error = send->repairs ? OK : core_ready(s, m->member, m->index);
    if (error == ERR_INVALID) {
        raft_snapshots_give_up(s, m->member, CATCH_UP_LOG_TRIMMED);
        return;
    }
    if (error != OK) {
        send_end(s, send, CATCH_UP_NO_CAUSE);
        return;
    }
    log_event(LOG_NOTICE, "sending a snapshot", "member=%016" PRIx64 " index=%" PRIu64 " bytes=%" PRIu64, m->member,
              m->index, m->total_bytes);
    send->ready = true;
    send->index = m->index;
    send->term = m->term;
    send->total_bytes = m->total_bytes;
    send->acknowledged = 0;
    send->moved_us = send->period_began_us = now_us;
    send->window_bytes = WINDOW_BYTES_MIN;
    send_on(s, send, false);
}

void raft_snapshots_send_chunk(struct raft_snapshots *s, struct snapshot_chunk *m)
{
    struct snapshot_send *send = send_find(s, m->member);
    struct raft_status status;
    raft_status(s->core, &status);
    /* A node that no longer leads must not pass for the leader of its successor's term. */
    if (m->member == 0 || send == NULL || !send->ready || send->index != m->index || s->withholds ||
        (status.role != RAFT_LEADER && needs_leadership(send))) {
        return;
    }
    send->saved_bytes = m->saved_bytes;
    send->is_idle = m->content.size == 0;
    if (send->is_idle) {
        send->verified_bytes = m->verified_bytes;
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
                                   .any_sender = !needs_leadership(send),
                                   .is_page_sum = true,
                                   .done = m->done};
    m->content = (struct bytes){0};
    raft_peers_send(s->peers, &message);
}

static void on_acknowledged(struct raft_snapshots *s, struct snapshot_send *send, uint64_t offset, uint64_t now_us)
{
    if (offset > send->acknowledged) {
        /* The window itself delays the pings, so only their shortest round trip counts. */
        uint64_t round_trip_us = raft_peers_view_of(s->peers, send->member).round_trip_us;
        if (round_trip_us != 0 && (send->round_trip_us == 0 || round_trip_us < send->round_trip_us)) {
            send->round_trip_us = round_trip_us;
        }
        adapt_window(send, offset - send->acknowledged, now_us);
    }
    if (offset > send->acknowledged || send->is_idle) {
        send->moved_us = now_us;
    }
    send->acknowledged = offset;
    send_on(s, send, false);
}

void raft_snapshots_take_reply(struct raft_snapshots *s, const struct raft_message *message, uint64_t now_us)
{
    struct snapshot_send *send = send_find(s, message->from);
    if (message->from == 0 || send == NULL || !send->ready || send->index != message->last_included_index ||
        send->term != message->last_included_term || (message->term != current_term(s) && needs_leadership(send))) {
        return;
    }
    if (message->granted && !message->done) {
        if (message->is_retry) {
            raft_catch_up_on_retry(s->actor, send->member);
        }
        on_acknowledged(s, send, message->offset, now_us);
        return;
    }
    enum catch_up_cause cause = CATCH_UP_NO_CAUSE;
    if (message->done) {
        log_event(LOG_NOTICE, "snapshot installed by member", "member=%016" PRIx64 " index=%" PRIu64, send->member,
                  send->index);
        raft_actor_suspect_coordinator(s->actor, now_us);
    } else {
        bool is_given = message->offset > CATCH_UP_REJECTED && message->offset <= CATCH_UP_CHECKSUM;
        cause = is_given ? (enum catch_up_cause)message->offset : CATCH_UP_REJECTED;
        log_event(LOG_WARNING, "snapshot refused by member", "member=%016" PRIx64 " index=%" PRIu64 " reason=\"%s\"",
                  send->member, send->index, catch_up_cause_text(cause));
    }
    core_sent(s, send, message->done);
    send_end(s, send, cause);
}

void raft_snapshots_peer_up(struct raft_snapshots *s, uint64_t member)
{
    struct snapshot_send *send = member != 0 ? send_find(s, member) : NULL;
    if (send != NULL && send->ready) {
        send_on(s, send, true);
    }
}

static void send_tick(struct raft_snapshots *s, struct snapshot_send *send, const struct raft_status *status,
                      uint64_t now_us)
{
    struct raft_progress progress = {0};
    bool leads = raft_progress_of(s->core, send->member, &progress);
    if ((!leads && needs_leadership(send)) || (!send->requested && !progress.needs_snapshot) ||
        configuration_find(raft_configuration(s->core), send->member) < 0) {
        send_end(s, send, CATCH_UP_SENDER_LOST);
    } else if (!send->requested && raft_catch_up_may_send(s->actor, send->member)) {
        request_snapshot(s, send);
    } else if (send->ready && progress.needs_snapshot && send->index + 1 < status->first_log_index) {
        raft_snapshots_give_up(s, send->member, CATCH_UP_LOG_TRIMMED);
    } else if (send->ready && now_us - MAX(send->moved_us, send->repeated_us) >= s->repeat_us) {
        send_on(s, send, true);
    }
}

void raft_snapshots_tick(struct raft_snapshots *s, uint64_t now_us)
{
    struct raft_status status;
    raft_status(s->core, &status);
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (s->sends[i].member != 0) {
            send_tick(s, &s->sends[i], &status, now_us);
        }
    }
    if (s->source != 0 && !status.lacks_table && s->source_index <= status.commit_index) {
        tell_snapshot_actor(s, SNAPSHOT_ABANDON, 0); /* a leader with a longer log has made it needless */
        s->source = 0;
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
                                   .is_retry = s->is_retry,
                                   .done = done};
    raft_peers_send(s->peers, &message);
}

void raft_snapshots_take_chunk(struct raft_snapshots *s, const struct raft_message *message, struct bytes *chunk)
{
    struct raft_status status;
    raft_status(s->core, &status);
    bool of_leader = message->term == status.current_term && message->from == status.leader;
    bool has_other_source = s->source != 0 && s->source != message->from && !status.lacks_table;
    /* Holdfast 0.5 chooses another digest if it begins while it is not connected. It starts over after a rejection. */
    if (!message->is_page_sum || (!of_leader && (!message->any_sender || has_other_source))) {
        reply(s, message->from, message->last_included_index, message->last_included_term, 0, false, false);
        return;
    }
    bool needed = status.lacks_table ? message->last_included_index + 1 >= status.first_log_index
                                     : message->last_included_index > status.commit_index;
    if (!needed) { /* trap 47: answer that it is done */
        reply(s, message->from, message->last_included_index, message->last_included_term, message->offset, true, true);
        return;
    }
    if (s->whole.member != 0 || s->installing != 0 || checksum64(bytes_view(chunk)) != message->chunk_checksum) {
        return; /* the leader will send it again */
    }
    if (s->source != message->from || s->source_index != message->last_included_index) {
        s->is_retry = s->source != 0;
    }
    struct snapshot_chunk *m = MSG_NEW(struct snapshot_chunk, SNAPSHOT_CHUNK, release_snapshot_chunk);
    m->member = s->source = message->from;
    m->index = s->source_index = message->last_included_index;
    m->term = message->last_included_term;
    m->offset = message->offset;
    m->total_bytes = message->total_bytes;
    /* A new replica of a partition must not make its node short of space, because then the cluster refuses writes. */
    m->keep_free_bytes = status.commit_index == 0 && !status.lacks_table ? s->low_space_bytes : 0;
    m->repairs_per_day = raft_repair_may_empty(s->actor, message->from) ? s->actor->config.store.repairs_per_day : 0;
    m->done = message->done;
    m->content = *chunk;
    *chunk = (struct bytes){0};
    ACTOR_SEND(s->to->snapshot, m);
}

static enum catch_up_cause cause_at_receiver(enum err error)
{
    if (error == ERR_DISK_FULL) {
        return CATCH_UP_RECEIVER_FULL;
    }
    if (error == ERR_CHECKSUM) {
        return CATCH_UP_CHECKSUM;
    }
    return error == ERR_IO ? CATCH_UP_RECEIVER_IO : CATCH_UP_REJECTED;
}

void raft_snapshots_taken(struct raft_snapshots *s, const struct snapshot_taken *m, uint64_t now_us)
{
    if (!m->complete) {
        reply(s, m->member, m->index, m->term, m->error == OK ? m->offset : cause_at_receiver(m->error), m->error == OK,
              false);
        return;
    }
    s->source = 0;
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
    tell_snapshot_actor(s, SNAPSHOT_DISCARD, 0);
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
