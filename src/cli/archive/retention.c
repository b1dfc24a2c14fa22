/* SPDX-License-Identifier: Apache-2.0 */
/* retention.c: see retention.h. */
#include "retention.h"

#define HOUR_MS      INT64_C(3600000)
#define DAY_MS       (24 * HOUR_MS)
#define WEEK_MS      (7 * DAY_MS)
#define FAILURES_MAX 10 /* then the bucket is taken for locked */

static void keep_copy(const struct catalog *c, const struct listed *last_part, bool *keeps)
{
    for (const struct listed *e = last_part - last_part->file.part; keeps != NULL && e <= last_part; e++) {
        keeps[e - c->entries] = true;
    }
}

/* Keeps the first copy of the last periods. Returns the time of the oldest of them, or INT64_MAX. keeps may be NULL. */
static int64_t keep_periods(const struct catalog *c, uint64_t cluster_id, int64_t period_ms, uint32_t count,
                            bool *keeps)
{
    const struct listed *first = NULL; /* so far, of the period that is being looked at */
    for (size_t i = c->count; i > 0; i--) {
        const struct listed *e = &c->entries[i - 1];
        if (!e->restorable || !listed_is_copy(e) || e->file.folder.cluster_id != cluster_id) {
            continue;
        }
        if (first == NULL || e->file.until.time_ms / period_ms != first->file.until.time_ms / period_ms) {
            if (count-- == 0) {
                break;
            }
            if (first != NULL) {
                keep_copy(c, first, keeps);
            }
        }
        first = e;
    }
    if (first == NULL) {
        return INT64_MAX;
    }
    keep_copy(c, first, keeps);
    return first->file.until.time_ms;
}

static int64_t keep_horizon(const struct catalog *c, uint64_t cluster_id, const struct config_backup *settings,
                            bool *keeps)
{
    int64_t hourly_ms = keep_periods(c, cluster_id, HOUR_MS, settings->keep_hourly, keeps);
    int64_t daily_ms = keep_periods(c, cluster_id, DAY_MS, settings->keep_daily, keeps);
    int64_t newest_ms = keep_periods(c, cluster_id, 1, 1, NULL); /* each copy has a period of 1 ms to itself */
    return MIN(MIN(hourly_ms, daily_ms), newest_ms);
}

int64_t retention_horizon_ms(const struct catalog *c, uint64_t cluster_id, const struct config_backup *settings)
{
    return keep_horizon(c, cluster_id, settings, NULL);
}

bool *retention_keeps(const struct catalog *c, const struct config_backup *settings)
{
    bool *keeps = mem_zalloc(c->count * sizeof(*keeps));
    const struct listed *newest = catalog_newest(c, INT64_MAX);
    int64_t copy_ms = 0, horizon_ms = 0; /* without a complete copy everything stays */
    if (newest != NULL) {
        const struct listed *base = listed_base(newest);
        keep_copy(c, base, keeps);
        copy_ms = base->file.until.time_ms;
        horizon_ms = MIN(copy_ms, keep_horizon(c, base->file.folder.cluster_id, settings, keeps));
        (void)keep_periods(c, base->file.folder.cluster_id, WEEK_MS, settings->keep_weekly, keeps);
    }
    struct point reached = {0}; /* by changes, or by a copy that is kept */
    for (size_t i = 0; i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        int64_t time_ms = e->file.until.time_ms;
        if (listed_is_copy(e) && e->restorable && time_ms > horizon_ms && !point_equal(reached, e->file.until)) {
            keep_copy(c, e, keeps); /* it follows a hole */
        }
        keeps[i] = keeps[i] || time_ms > (listed_is_copy(e) ? copy_ms : horizon_ms);
        reached = e->restorable && keeps[i] ? e->file.until : reached;
    }
    return keeps;
}

enum err retention_prune(struct bucket *bucket, const struct config_backup *settings,
                         const struct archive_folder *folder, struct problem *problem)
{
    struct catalog c;
    enum err error = catalog_read(bucket, folder, &c, problem);
    bool *keeps = retention_keeps(&c, settings);
    size_t removed = 0, failures = error == OK ? 0 : FAILURES_MAX;
    /* From the newest to the oldest, so that an interruption leaves no changes without their full copy. */
    for (size_t i = c.count; i > 0 && failures < FAILURES_MAX; i--) {
        enum err result =
            keeps[i - 1] ? OK : bucket_remove(bucket, archive_file_name(&c.entries[i - 1].file).text, problem);
        removed += !keeps[i - 1] && result == OK;
        failures += result != OK;
        error = result != OK ? result : error;
    }
    if (removed > 0) {
        log_event(LOG_INFO, "old backups removed", "files=%zu", removed);
    }
    mem_free(keeps);
    catalog_free(&c);
    return error;
}
