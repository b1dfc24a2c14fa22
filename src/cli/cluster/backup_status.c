/* SPDX-License-Identifier: Apache-2.0 */
/* backup_status.c: see backup_status.h. */
#include "backup_status.h"

#include "cli/output/escape.h"

static void print_age(const char *before, uint64_t ms, const char *after)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"days", 86400000}, {"h", 3600000}, {"min", 60000}, {"s", 1000}};
    size_t i = 0;
    while (i + 1 < ARRAY_COUNT(units) && ms < 2 * units[i].ms) {
        i++;
    }
    printf("%s%" PRIu64 " %s%s", before, ms / units[i].ms, units[i].name, after);
}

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
        printf("; there is no archive yet");
    } else if (backup->unarchived_ms == 0) {
        printf("; all changes are archived");
    } else {
        print_age("; the oldest change that is not archived is ", backup->unarchived_ms, " old");
    }
    if (report->verified_ms == 0) {
        printf("; no restore is known to work\n");
    } else {
        print_age("; a restore was verified ", backup->verified_ago_ms, " ago\n");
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
