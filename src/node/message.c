/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message.c: release functions: each frees what one type of message owns. msg_free calls them when a receiver is done
 * with a message, and for messages that were dropped or still queued when the process ends.
 */
#include "message.h"

#include "node/install.h"
#include "node/node_actors.h"

#include <unistd.h>

void release_propose(struct msg *m)
{
    struct raft_propose *propose = (struct raft_propose *)m;
    bytes_free(&propose->command);
}

void release_read_request(struct msg *m)
{
    struct read_request *read = (struct read_request *)m;
    mem_free(read->query);
}

void release_received(struct msg *m)
{
    struct raft_received *received = (struct raft_received *)m;
    raft_message_free(&received->message);
}

void release_sequencer_state(struct msg *m)
{
    mem_free(((struct raft_sequencer_state *)m)->leaders);
}

void release_log_entries(struct msg *m)
{
    struct raft_log_entries *answer = (struct raft_log_entries *)m;
    entries_free(&answer->entries);
}

void release_persist(struct msg *m)
{
    struct log_persist *persist = (struct log_persist *)m;
    entries_free(&persist->persist.entries);
}

void release_peer_send(struct msg *m)
{
    struct peer_send *send = (struct peer_send *)m;
    raft_message_free(&send->message);
}

void release_peer_socket(struct msg *m)
{
    struct peer_socket *socket = (struct peer_socket *)m;
    if (socket->fd >= 0) {
        (void)close(socket->fd);
    }
    buffer_free(&socket->early);
}

void release_apply_entries(struct msg *m)
{
    struct apply_entries *apply = (struct apply_entries *)m;
    entries_free(&apply->entries);
}

void release_fetch_job(struct msg *m)
{
    struct fetch_job *job = (struct fetch_job *)m;
    mem_free(job->path);
    mem_free(job->extents.items);
}

void release_flush_batch(struct msg *m)
{
    struct flush_batch *flush = (struct flush_batch *)m;
    kv_batch_free(&flush->batch);
}

void release_watch_changes(struct msg *m)
{
    bytes_free(&((struct watch_changes *)m)->from);
    bytes_free(&((struct watch_changes *)m)->to);
    struct watch_changes *changes = (struct watch_changes *)m;
    bytes_free(&changes->key);
    bytes_free(&changes->range_end);
    event_block_free(&changes->events);
}

void release_watch_create(struct msg *m)
{
    struct watch_create *create = (struct watch_create *)m;
    bytes_free(&create->key);
    bytes_free(&create->range_end);
}

void release_client_watch(struct msg *m)
{
    struct client_watch *watch = (struct client_watch *)m;
    watch_batch_free(&watch->batch);
}

void client_auth_take(struct client_auth *m, struct auth **copy)
{
    struct auth_change change;
    if (m->all != NULL) {
        auth_free(copy);
        *copy = m->all;
        m->all = NULL;
        return;
    }
    bool applied =
        auth_change_decode(bytes_view(&m->change), &change) == OK && auth_change_apply(*copy, &change, NULL) == OK;
    ASSERT(applied); /* as in the state machine */
}

void release_client_auth(struct msg *m)
{
    auth_free(&((struct client_auth *)m)->all);
    bytes_free(&((struct client_auth *)m)->change);
}

void release_password_job(struct msg *m)
{
    mem_free(((struct password_job *)m)->token);
}

void release_client_socket(struct msg *m)
{
    struct client_socket *socket = (struct client_socket *)m;
    if (socket->fd >= 0) {
        (void)close(socket->fd);
    }
}

void release_client_reply(struct msg *m)
{
    struct client_reply *reply = (struct client_reply *)m;
    result_free(&reply->result);
    if (reply->credits != NULL) {
        credits_give(reply->credits, reply->charged);
    }
}

struct raft_propose *leader_proposal(uint32_t group, const struct command *command)
{
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->group = group;
    m->deadline_us = UINT64_MAX; /* raft proposes it at once or drops it */
    m->only_if_leader = true;
    m->command.size = command_size(command);
    m->command.data = mem_alloc(m->command.size);
    command_encode(command, m->command.data);
    return m;
}

void propose_as_leader(struct actor *raft, uint32_t group, const struct command *command)
{
    struct raft_propose *m = leader_proposal(group, command);
    ACTOR_SEND(raft, m);
}

void release_client_snapshot(struct msg *m)
{
    struct client_snapshot *copy = (struct client_snapshot *)m;
    bytes_free(&copy->content);
}

struct client_groups *client_groups_new(size_t capacity)
{
    return msg_new(sizeof(struct client_groups) + capacity * sizeof(struct group_actors), CLIENT_GROUPS,
                   release_client_groups);
}

void release_client_groups(struct msg *m)
{
    struct client_groups *groups = (struct client_groups *)m;
    partition_map_free(&groups->map);
}

void release_install(struct msg *m)
{
    struct install *install = (struct install *)m;
    kv_reader_close(&install->reader);
    kv_reader_close(&install->watch_reader);
}

void release_snapshot_fill(struct msg *m)
{
    bytes_free(&((struct snapshot_fill *)m)->content);
}

void release_snapshot_chunk(struct msg *m)
{
    struct snapshot_chunk *chunk = (struct snapshot_chunk *)m;
    bytes_free(&chunk->content);
}

void release_group_open(struct msg *m)
{
    struct group_open *open = (struct group_open *)m;
    log_recovered_free(&open->recovered);
    entries_free(&open->tail);
}

void release_forwarded_call(struct msg *m)
{
    bytes_free(&((struct forwarded_call *)m)->content);
}

static void release_recovery_call(struct msg *m)
{
    struct recovery_call *call = (struct recovery_call *)m;
    replica_report_free(&call->report);
    entries_free(&call->tail);
}

struct recovery_call *recovery_call_new(uint64_t member, uint64_t request_id)
{
    struct recovery_call *m = MSG_NEW(struct recovery_call, RAFT_RECOVERY_CALL, release_recovery_call);
    m->member = member;
    m->request_id = request_id;
    return m;
}

void recovery_call_answer(const struct node_actors *links, struct recovery_call *m, enum report_finding finding)
{
    m->base.kind = RAFT_RECOVERY_CALL;
    m->is_answer = true;
    m->report.finding = finding;
    ACTOR_SEND(links->first_raft != NULL ? links->first_raft : links->raft, m);
}

void release_groups_map(struct msg *m)
{
    struct groups_map *map = (struct groups_map *)m;
    partition_map_free(&map->map);
}

void reload_tell(struct actor *to, uint32_t kind, const struct config *config)
{
    struct reloaded *m = MSG_NEW(struct reloaded, kind, NULL);
    m->config = *config;
    ACTOR_SEND(to, m);
}

void reload_tell_group(const struct group_actors *group, const struct config *config)
{
    reload_tell(group->raft, RAFT_RELOAD, config);
    reload_tell(group->apply, APPLY_RELOAD, config);
    reload_tell(group->watch, WATCH_RELOAD, config);
    reload_tell(group->snapshot, SNAPSHOT_RELOAD, config);
}

bool stuck_writes_is_full(const struct stuck_writes *stuck, uint32_t group)
{
    for (size_t i = 0; i < stuck->full_count; i++) {
        if (stuck->full_groups[i] == group) {
            return true;
        }
    }
    return false;
}

static void release_node_status(struct msg *m)
{
    mem_free(((struct node_status *)m)->catch_ups);
}

void node_status_add_catch_up(struct node_status *m, const struct catch_up *progress)
{
    m->base.release = release_node_status;
    ARRAY_RESERVE(m->catch_ups, m->catch_up_capacity, m->catch_up_count + 1);
    m->catch_ups[m->catch_up_count++] = *progress;
}
