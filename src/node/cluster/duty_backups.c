/* SPDX-License-Identifier: Apache-2.0 */
/* duty_backups.c: what this node shows about backups. That is the report which the cluster keeps (backup_report.h), and
 * the last call of the backup service that runs beside this node. Only one service writes the archive. The others are
 * idle, and each tells only its own node whether it could take over. */
#include "duties_state.h"

#include <string.h>

/* A reported problem is shown for this long. An idle service calls about once a minute. */
#define PROBLEM_LASTS_US UINT64_C(200000000)
/* Added to the time of a jump, because a follower's cluster time is behind the stamps of the leader. */
#define JUMP_MARGIN_US UINT64_C(1000000)

void duty_backups_note_jump(struct cluster_duties *d)
{
    struct raft_status status;
    raft_status(d->replica.core, &status);
    d->backups.jumped_us = status.cluster_time_us + JUMP_MARGIN_US;
}

void duty_backups_take(struct cluster_duties *d, const struct backup_status *status)
{
    struct backup_status *own = &d->backups.status;
    bool era_changes = stamp_era(own->last.report.archived_ms) != stamp_era(status->last.report.archived_ms);
    *own = *status;
    if (era_changes) {
        duty_status_tell(d);
    }
}

void duty_backups_take_word(struct cluster_duties *d, const struct raft_backup_word *word)
{
    struct duty_backups *b = &d->backups;
    if (word->is_refusal && d->replica.config->backup.to[0] == '\0') {
        /* This node has no backup service, so the refused caller was some other client. */
        return;
    }
    b->heard_us = d->now_us;
    memcpy(b->problem, word->problem, sizeof(b->problem));
}

void duty_backups_view(const struct cluster_duties *d, struct backup_view *out)
{
    struct raft_status raft;
    struct backup_status status = d->backups.status;
    raft_status(d->replica.core, &raft);
    status.jumped_us = MAX(d->backups.jumped_us, status.jumped_us);
    out->last = status.last;
    out->ages = backup_ages_of(&status, raft.cluster_time_us, duties_clock_ms(d));
}

void duty_backups_service(const struct cluster_duties *d, struct backup_service *out)
{
    const struct duty_backups *b = &d->backups;
    const struct config_backup *settings = &d->replica.config->backup;
    uint64_t silent_us = MAX(d->now_us, b->heard_us) - b->heard_us;
    *out = (struct backup_service){.configured = settings->to[0] != '\0',
                                   .lacks_key = settings->encrypt_to[0] != '\0' && settings->identity_file[0] == '\0',
                                   .full_every_s = settings->full_every_s,
                                   .verify_every_s = settings->verify_every_s,
                                   .silent_s = silent_us / 1000000};
    if (silent_us < PROBLEM_LASTS_US) {
        memcpy(out->problem, b->problem, sizeof(out->problem));
    }
}
