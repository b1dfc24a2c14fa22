/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_rights.c: what the log of group 0 says about users and roles that the client actors may not know yet.
 *
 * The *rights index* is the index of the last entry that may change users or roles, or a later one. It has two uses:
 *  - The sequencer tells it with each revision. A group refuses a request whose node has checked it with older rights
 *    (raft_revisions.c).
 *  - The rights of this node are *in doubt* until it has applied that entry. Then the client actors allow nothing
 *    without a leader (client/access/access.h).
 *
 * The rights are also in doubt while the log may have lost entries, and just after the start while a leader is likely
 * to call.
 */
#include "duties_state.h"

#include "auth.h"

#define LEADER_DUE_TIMEOUTS 3 /* election timeouts after the start. An election takes up to two */

static bool changes_rights(const struct entry *e)
{
    struct view data = e->type == ENTRY_COMMAND ? command_innermost(e->data) : view_of(NULL, 0);
    struct command command;
    struct auth_change change;
    return data.size >= COMMAND_HEADER_BYTES && data.data[1] == COMMAND_AUTH && command_decode(data, &command) == OK &&
           auth_change_decode(command.second, &change) == OK && change.kind != AUTH_SIGNER;
}

static void note_entries(struct duty_rights *r, const struct entries *entries)
{
    for (size_t i = 0; entries != NULL && i < entries->count; i++) {
        if (changes_rights(&entries->items[i])) {
            r->index = entries->items[i].index;
        }
    }
}

void duty_rights_init(struct duty_rights *r, const struct config *config, const struct raft_boot *boot, uint64_t now_us)
{
    const struct entries *tail = boot->tail;
    uint64_t read_index = tail != NULL && tail->count > 0 ? tail->items[tail->count - 1].index : boot->applied_index;
    *r = (struct duty_rights){.index = boot->applied_index,
                              .applied_index = boot->applied_index,
                              .leader_due_us =
                                  now_us + LEADER_DUE_TIMEOUTS * UINT64_C(1000) * config->raft.election_timeout_ms};
    note_entries(r, tail);
    if (read_index < boot->last_log_index) { /* an entry that was not read may change rights */
        r->index = boot->last_log_index;
    }
}

bool duty_rights_flush(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us)
{
    struct duty_rights *r = &d->rights;
    const struct raft_persist *persist = &d->replica.effects->persist;
    bool before = r->in_doubt;
    if (d->replica.effects->has_persist) {
        if (persist->truncate_from != 0 && persist->truncate_from <= r->index) {
            r->index = persist->truncate_from - 1;
        }
        r->index = MAX(persist->reset_index, r->index); /* a snapshot may have any users */
        note_entries(r, persist->entries);
    }
    if (status->leader != 0 || now_us >= r->leader_due_us) {
        r->leader_due_us = UINT64_MAX;
    }
    r->in_doubt = r->applied_index < r->index || status->voting_suspended ||
                  condition_lacks_table(d->replica.report->condition) ||
                  (r->leader_due_us != UINT64_MAX && raft_peers_any(d->replica.peers));
    return r->in_doubt != before;
}

uint64_t duty_rights_told(const struct cluster_duties *d)
{
    return d->rights.index > 0 ? d->rights.index : 1;
}
