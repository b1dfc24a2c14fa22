/* SPDX-License-Identifier: Apache-2.0 */
/*
 * promises.c: watches the services of production.
 *
 *  5. Without faults, a change is archived within 10 seconds, and full copies and verifications happen when they are due.
 *  6. While one service has storage that is at worst slow, all that only takes longer.
 *  7. The archive stays bounded.
 *  8. The ages in the metrics are true. `doctor` warns while changes wait, while a rival shares the archive, and of a service that
 *     could not take over. Without faults it is quiet.
 */
#include "world.h"

#define ARCHIVED_MS  (10 * SECOND_MS)
#define SETTLE_MS    (100 * SECOND_MS)    /* after a fault; a full copy is tried again within a minute */
#define CHORE_MS     MINUTE_MS            /* for the chores that are due */
#define RETRY_MS     (HOUR_MS + CHORE_MS) /* the longest pause after a chore has failed, or between surveys */
#define SLOW_MS      (40 * MINUTE_MS)
#define WARNING_MS   (310 * SECOND_MS)
#define AGE_ERROR_MS (3 * SECOND_MS)
#define COPIES_MAX   8192

/* The times of the full copies of production. */
static int64_t copies_ms[COPIES_MAX];
static size_t copy_count;
static const struct model *watched;

/* Since when each thing is due, in time that the processes had: a leap does not count. 0: it is not due. */
static int64_t copy_due_ms, verification_due_ms, warning_due_ms, quiet_due_ms, removal_due_ms;
static int64_t awake_ms, checked_ms;

static void follow_production(void)
{
    if (watched != world.production) {
        watched = world.production;
        copy_count = 0;
    }
}

void promises_note_copy(void)
{
    follow_production();
    ASSERT(copy_count < COPIES_MAX);
    copies_ms[copy_count++] = world.now_ms;
}

/* The first copy of the oldest of the last periods that have one. INT64_MAX: there is none, or the count is 0. */
static int64_t start_of_periods(int64_t period_ms, int64_t count)
{
    int64_t start_ms = INT64_MAX;
    for (size_t i = copy_count; i > 0; i--) {
        if (copies_ms[i - 1] / period_ms != start_ms / period_ms && count-- <= 0) {
            break;
        }
        start_ms = copies_ms[i - 1];
    }
    return start_ms;
}

/* A copy that was stored just after midnight may have a point of the day before. One with a wrong time takes the place of two days. */
int64_t promises_kept_since_ms(void)
{
    follow_production();
    return watched->clock_was_wrong ? INT64_MAX : start_of_periods(DAY_MS, (int64_t)world.settings.keep_daily - 1);
}

/* Whether a condition has held for longer than a limit. */
static bool lasts(bool condition, int64_t *since_ms, int64_t limit_ms)
{
    if (!condition) {
        *since_ms = 0;
        return false;
    }
    if (*since_ms == 0) {
        *since_ms = awake_ms;
    }
    return awake_ms - *since_ms > limit_ms;
}

static bool has_lasted(int64_t since_ms, int64_t limit_ms)
{
    return since_ms < world.now_ms - limit_ms;
}

/* The age of the oldest change that is not archived. */
static int64_t waiting_ms(const struct model *c)
{
    const struct revision *r = model_at(c, MAX(model_report(c)->archived_revision + 1, c->first_revision));
    return r != NULL ? world.now_ms - r->made_ms : 0;
}

static void check_changes(const struct model *c)
{
    if (has_lasted(world.calm_since_ms, SETTLE_MS) && waiting_ms(c) > ARCHIVED_MS) {
        fail("rule 5: a change has waited %" PRId64 " ms for the archive", waiting_ms(c));
    }
    if (has_lasted(world.working_since_ms, SLOW_MS) && waiting_ms(c) > SLOW_MS) {
        fail("rule 6: a change has waited %" PRId64 " ms, though a service could work", waiting_ms(c));
    }
}

static void check_chores(const struct model *c)
{
    bool calm = has_lasted(world.calm_since_ms, SETTLE_MS), slow = world.calm_since_ms == INT64_MAX;
    bool copy_is_due = c->copied_revision < model_revision(c) &&
                       has_lasted(c->copy_stored_ms, world.settings.full_every_s * SECOND_MS);
    int64_t outages_ms = c->clock_was_wrong ? HOUR_MS : 0; /* after a jump, an age lacks them */
    bool verification_is_due = has_lasted(c->verified_ms, world.settings.verify_every_s * SECOND_MS + outages_ms);
    bool has_retried = has_lasted(world.calm_since_ms, RETRY_MS) || model_report(c)->problem[0] == '\0';
    /* After a takeover, the age of a copy is known only by the cluster's clock. */
    bool in_time = calm && has_retried &&
                   has_lasted(c->right_since_ms, c->clock_was_wrong ? 2 * world.settings.full_every_s * SECOND_MS : 0);
    if (lasts(copy_is_due && (in_time || (slow && world.working_since_ms != INT64_MAX)), &copy_due_ms,
              slow ? RETRY_MS + SLOW_MS : CHORE_MS)) {
        fail("rule %d: a full copy is overdue", slow ? 6 : 5);
    }
    if (lasts(verification_is_due && in_time, &verification_due_ms, CHORE_MS)) {
        fail("rule 5: a verification is overdue");
    }
}

static void check_size(const struct model *c)
{
    const struct config_backup *s = &world.settings;
    int64_t horizon_ms =
        MIN(start_of_periods(DAY_MS, s->keep_daily + 2), start_of_periods(HOUR_MS, s->keep_hourly + 2));
    bool has_old =
        storage_oldest_changes_ms(c) < MIN(horizon_ms, c->copy_stored_ms - world.lock_ms - 2 * DAY_MS) - HOUR_MS;
    size_t holes = 0;
    for (size_t i = 0; i < copy_count; i++) { /* any copy since the horizon may follow a hole */
        holes += copies_ms[i] >= horizon_ms;
    }
    bool has_many = storage_copy_count(c) > s->keep_weekly + 2 + holes;
    bool has_pruned = c->copy_stored_ms > world.calm_since_ms && !c->lost_files;
    if (lasts(has_pruned && (has_old || has_many), &removal_due_ms, 5 * CHORE_MS)) {
        fail("rule 7: old %s are not removed", has_old ? "changes" : "full copies");
    }
}

/* Cluster time stands still while the cluster is down. After a jump of the clock, nothing else tells an age. */
static int64_t known_waiting_ms(const struct model *c)
{
    return MIN(waiting_ms(c), world.now_ms - c->up_since_ms);
}

/* A report during a jump of the clock may take a backlog for young. The age must still grow from then on. */
static void check_ages(const struct model *c)
{
    const struct backup_ages ages = model_ages(c);
    int64_t age_ms = (int64_t)ages.unarchived_ms;
    int64_t least_ms = c->wrong_since_ms != 0 ? MIN(known_waiting_ms(c), (int64_t)ages.silent_ms) : known_waiting_ms(c);
    if (model_report(c)->archived_ms != 0 && age_ms < least_ms - AGE_ERROR_MS) {
        fail("rule 8: a change has waited %" PRId64 " ms, and the metric says %" PRId64, waiting_ms(c), age_ms);
    }
}

static void check_doctor(const struct model *c)
{
    bool warns = model_warns(c, false);
    if (!warns && known_waiting_ms(c) > WARNING_MS) {
        fail("rule 8: a change has waited %" PRId64 " ms, and doctor does not warn", waiting_ms(c));
    }
    const struct revision *uncopied = model_at(c, c->copied_revision + 1);
    int64_t overdue_ms = (int64_t)backup_uncopied_limit_s(world.settings.full_every_s) * SECOND_MS + 2 * WARNING_MS;
    if (!warns && model_is_upgraded(c) && uncopied != NULL &&
        has_lasted(MAX(MAX(uncopied->made_ms, c->copy_stored_ms), MAX(c->up_since_ms, world.leapt_ms)), overdue_ms)) {
        fail("rule 8: a full copy is overdue, and doctor does not warn");
    }
    int64_t calm_ms = MAX(world.calm_since_ms, world.rival_since_ms);
    bool has_rival = world.rival != NULL && world.rival->stored_ms > world.rival_since_ms;
    bool knows_rival = has_rival && has_lasted(MAX(calm_ms, world.rival->stored_first_ms), RETRY_MS);
    if (lasts(!warns && knows_rival, &warning_due_ms, 3 * CHORE_MS)) {
        fail("rule 8: a rival shares the archive, and doctor does not warn");
    }
    bool is_sound = world.rival == NULL && world.lock_ms == 0 && !c->lost_files && c->copy_stored_ms > calm_ms;
    if (lasts(warns && is_sound && has_lasted(calm_ms, RETRY_MS) && model_warns(c, true), &quiet_due_ms,
              3 * CHORE_MS)) {
        fail("rule 8: doctor warns without a fault: %s", model_report(c)->problem);
    }
}

void promises_check(void)
{
    struct model *c = world.production;
    follow_production();
    awake_ms += MIN(world.now_ms - checked_ms, 2 * SECOND_MS);
    checked_ms = world.now_ms;
    if (c->wrong_since_ms != 0 && c->right_revision != 0 && model_report(c)->archived_revision >= c->right_revision) {
        c->wrong_since_ms = 0;
        c->right_since_ms = world.now_ms;
    }
    if (!c->up) {
        return;
    }
    check_changes(c);
    check_chores(c);
    check_ages(c);
    if (one_in(10)) {
        check_doctor(c);
    }
    if (removal_due_ms != 0 || one_in(30)) { /* it reads all names */
        check_size(c);
    }
}
