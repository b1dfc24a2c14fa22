/* SPDX-License-Identifier: Apache-2.0 */
/* backup_status.c: see backup_status.h. */
#include "backup_status.h"

#include "base/amount.h"
#include "cli/output/escape.h"

void backup_status_print(const Holdfast__V1__Backup *backup)
{
    if (backup == NULL || backup->report == NULL) {
        return;
    }
    const Holdfast__V1__BackupReport *report = backup->report;
    if (backup->vacant) {
        printf("backups: NO service is active (the last one ran on %s)", escape_line(report->node).text);
    } else {
        printf("backups: active on %s", escape_line(report->node).text);
    }
    if (report->archived_ms == 0) {
        printf("; the first full backup is not complete yet");
    } else if (backup->unarchived_ms == 0) {
        printf("; all changes are archived");
    } else {
        printf("; the changes of the last %s are not archived yet", amount_of_ms(backup->unarchived_ms).text);
    }
    if (backup->verification_failed) {
        printf("; the last test restore FAILED\n");
    } else if (report->verified_ms == 0) {
        printf("; no restore has been verified yet\n");
    } else {
        printf("; a restore was verified %s ago\n", amount_of_ms(backup->verified_ago_ms).text);
    }
    if (report->problem[0] != '\0') {
        printf("backups have a problem: %s\n", escape_line(report->problem).text);
    }
}

void backup_status_list(struct listing *l, const Holdfast__V1__Backup *backup)
{
    if (backup == NULL || backup->report == NULL) {
        return;
    }
    listing_object(l, "backup");
    listing_flag(l, "active", NULL, !backup->vacant);
    listing_text(l, "node", NULL, backup->report->node);
    listing_value(l, "archived_revision", NULL, "%" PRId64, backup->report->archived_revision);
    listing_value(l, "unarchived_ms", NULL, "%" PRIu64, backup->unarchived_ms);
    listing_text(l, "problem", NULL, backup->report->problem);
    if (backup->report->verified_ms != 0) {
        listing_value(l, "verified_ago_ms", NULL, "%" PRIu64, backup->verified_ago_ms);
    }
    listing_close(l);
}
