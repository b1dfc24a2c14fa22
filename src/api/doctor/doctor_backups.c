/* SPDX-License-Identifier: Apache-2.0 */
/* doctor_backups.c: checks the active backup service, its full copies and verifications, and the idle services. */
#include "doctor_internal.h"

#include "backup_report.h"
#include "certificate_facts.h"

#include <string.h>

#define BACKUP_LATE_S 300
/* If no node has backup.to, a service that has been silent for this long counts as retired. Until then it is expected,
 * because it may run on a machine that is no node. */
#define RETIRED_S (2 * DAY_S)

static const char start[] = "Run `systemctl enable --now holdfast-backup` on the nodes and check its log.";
static const char read_log[] = "Check the holdfast-backup log on that node.";

/* The facts of the active service's node, or else of another member with backup.to. NULL: no member has that key. */
static const Holdfast__V1__ExamineResponse *settings_of(const struct doctor *d, const Holdfast__V1__Backup *b)
{
    const Holdfast__V1__ExamineResponse *found = NULL;
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        bool is_active = b != NULL && b->report != NULL && strcmp(b->report->node, m->name) == 0;
        if (m->facts != NULL && m->facts->backup_configured && (found == NULL || is_active)) {
            found = m->facts;
        }
    }
    return found;
}

/* Reports a service that has stopped, lags or has a problem. True: that finding also explains late copies and
 * verifications, so they need no check. */
static bool check_changes(struct doctor *d, const Holdfast__V1__Backup *b)
{
    const char *problem = b->report->problem;
    bool only_shares = strncmp(problem, BACKUP_PROBLEM_SHARED, strlen(BACKUP_PROBLEM_SHARED)) == 0;
    if (b->silent_ms / 1000 > BACKUP_LATE_S) {
        doctor_report(d, "backup_stopped", WARNING, NULL, start,
                      "No backup service has run for %s. The last one ran on %s.",
                      phrase_of_seconds(b->silent_ms / 1000).text, b->report->node);
        return true;
    }
    if (b->unarchived_ms / 1000 > BACKUP_LATE_S && (problem[0] == '\0' || only_shares)) {
        doctor_report(d, "backup_failing", WARNING, NULL, read_log,
                      "The backup service on %s has not archived the changes of the last %s.", b->report->node,
                      phrase_of_seconds(b->unarchived_ms / 1000).text);
        return true;
    }
    if (problem[0] != '\0') {
        doctor_report(d, "backup_failing", WARNING, NULL, read_log, "The backup service on %s has a problem: %s.",
                      b->report->node, problem);
    }
    return problem[0] != '\0' && !only_shares;
}

static void check_copies(struct doctor *d, const Holdfast__V1__Backup *b, const Holdfast__V1__ExamineResponse *settings)
{
    if (settings == NULL || settings->backup_full_every_s == 0 ||
        b->uncopied_ms / 1000 <= backup_uncopied_limit_s(settings->backup_full_every_s)) {
        return;
    }
    doctor_report(d, "backup_overdue", WARNING, NULL,
                  "Check the holdfast-backup log on that node. If full backups really take that long, raise "
                  "backup.bytes_per_second or backup.full_every_s.",
                  "The changes of the last %s are not in any full backup, although backup.full_every_s is "
                  "%" PRIu32 ". The service on %s is active.",
                  phrase_of_seconds(b->uncopied_ms / 1000).text, settings->backup_full_every_s, b->report->node);
}

static void check_verifications(struct doctor *d, const Holdfast__V1__Backup *b,
                                const Holdfast__V1__ExamineResponse *settings)
{
    static const char verify[] = "Run `holdfastctl backup verify` and check the holdfast-backup log.";
    static const char elsewhere[] =
        "The nodes have no private key. Run `holdfastctl backup verify --identity-file FILE` "
        "regularly on another machine, for example daily from cron.";
    bool lacks_key = settings != NULL && settings->backup_lacks_key;
    uint64_t limit_s = backup_unverified_limit_s(settings != NULL ? settings->backup_verify_every_s : 0, lacks_key);
    uint64_t unverified_s = MAX(b->unverified_ms, b->verified_ago_ms) / 1000;
    const char *advice = lacks_key ? elsewhere : verify;
    if (b->verification_failed) {
        doctor_report(d, "backup_unverified", WARNING, NULL, advice, "The last test restore of the archive failed.");
    } else if (unverified_s > limit_s) {
        doctor_report(d, "backup_unverified", WARNING, NULL, advice,
                      "No restore of the archive is known to have worked in the last %s.",
                      phrase_of_seconds(unverified_s).text);
    }
}

static void check_idle(struct doctor *d, const struct doctor_member *m, const Holdfast__V1__Backup *b)
{
    bool has_report = b != NULL && b->report != NULL;
    if (has_report && strcmp(b->report->node, m->name) == 0 && doctor_has(d, "backup_failing")) {
        return; /* that finding already names the problem */
    }
    if (m->facts->backup_service_problem[0] != '\0') {
        doctor_report(d, "backup_idle_failing", WARNING, m, read_log, "The backup service on %s cannot take over: %s.",
                      m->name, m->facts->backup_service_problem);
    } else if (has_report && !b->vacant && m->facts->backup_configured &&
               m->facts->backup_service_silent_s > BACKUP_LATE_S) {
        doctor_report(d, "backup_idle_missing", NOTE, m,
                      "If one should run there, run `systemctl enable --now holdfast-backup` and check its log.",
                      "%s has backup.to, but has not heard from a backup service for %s.", m->name,
                      phrase_of_seconds(m->facts->backup_service_silent_s).text);
    }
}

void doctor_check_backups(struct doctor *d)
{
    const Holdfast__V1__Backup *b = d->cluster->backup;
    const Holdfast__V1__ExamineResponse *settings = settings_of(d, b);
    bool can_work = !doctor_has(d, "no_leader") && !doctor_has(d, "partition_down");
    bool has_run = b != NULL && b->report != NULL && (settings != NULL || b->silent_ms / 1000 <= RETIRED_S);
    if (!has_run && settings != NULL) {
        doctor_report(d, "backup_stopped", WARNING, NULL, start,
                      "backup.to is set, but no backup service has ever run.");
    } else if (!has_run) {
        doctor_report(d, "no_backups", NOTE, NULL,
                      "Set backup.to and start holdfast-backup, unless you save snapshots yourself.",
                      "The cluster has no backup service.");
    } else if (can_work && !check_changes(d, b)) {
        check_copies(d, b, settings);
        check_verifications(d, b, settings);
    }
    for (const struct doctor_member *m = d->members; can_work && m < d->members + d->count; m++) {
        if (m->facts != NULL) {
            check_idle(d, m, b);
        }
    }
}
