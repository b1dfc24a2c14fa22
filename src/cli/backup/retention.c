/* SPDX-License-Identifier: Apache-2.0 */
/* retention.c: see retention.h. */
#include "retention.h"

#define HOUR_MS      INT64_C(3600000)
#define DAY_MS       (24 * HOUR_MS)
#define WEEK_MS      (7 * DAY_MS)
#define FAILURES_MAX 10 /* after so many in a row, the bucket probably locks all younger files too */

/* ---- what stays ---------------------------------------------------------------------------------- */

struct keeping {
    const struct catalog *catalog;
    bool *keeps; /* one for each entry */
};

/* Keeps a file of changes, or all parts of a complete copy. */
static void keep(struct keeping *k, const struct listed *e)
{
    ASSERT(e->restorable);
    for (const struct listed *part = e - e->file.part; part <= e; part++) {
        k->keeps[part - k->catalog->entries] = true;
    }
}

/* Whether this entry, or one before it with the same end, is kept and can be restored. */
static bool end_is_kept(const struct keeping *k, const struct listed *e)
{
    const struct listed *entries = k->catalog->entries;
    for (size_t i = (size_t)(e - entries) + 1; i > 0 && point_equal(entries[i - 1].file.until, e->file.until); i--) {
        if (k->keeps[i - 1] && entries[i - 1].restorable) {
            return true;
        }
    }
    return false;
}

/* Keeps an entry, and the files that lead to it from a point that is kept already. */
static void keep_with_route(struct keeping *k, const struct listed *e)
{
    keep(k, e);
    while (e->before != NULL && !end_is_kept(k, e->before)) {
        e = e->before;
        keep(k, e);
    }
}

static int64_t period_of(const struct listed *e, int64_t period_ms)
{
    return stamp_time_ms(e->file.until.stamp) / period_ms;
}

/* Keeps the first copy of the last periods. Returns the stamp of the oldest of them, or INT64_MAX. */
static int64_t keep_periods(struct keeping *k, int64_t period_ms, uint32_t count)
{
    const struct listed *first = NULL; /* so far, of the period that is being looked at */
    for (size_t i = k->catalog->count; i > 0; i--) {
        const struct listed *e = &k->catalog->entries[i - 1];
        if (!e->restorable || !listed_is_copy(e)) {
            continue;
        }
        if (first == NULL || period_of(e, period_ms) != period_of(first, period_ms)) {
            if (count-- == 0) {
                break;
            }
            if (first != NULL) {
                keep(k, first);
            }
        }
        first = e;
    }
    if (first == NULL) {
        return INT64_MAX;
    }
    keep(k, first);
    return first->file.until.stamp;
}

/* Keeps the copies that the settings ask for. Returns the stamp since which changes are kept (retention_horizon). */
static int64_t keep_copies(struct keeping *k, const struct config_backup *settings)
{
    const struct listed *newest = catalog_newest(k->catalog);
    if (newest == NULL) {
        return INT64_MAX;
    }
    const struct listed *base = listed_base(newest);
    int64_t hourly = keep_periods(k, HOUR_MS, settings->keep_hourly);
    int64_t daily = keep_periods(k, DAY_MS, settings->keep_daily);
    (void)keep_periods(k, WEEK_MS, settings->keep_weekly);
    keep(k, base);
    return MIN(MIN(hourly, daily), base->file.until.stamp);
}

/* A service may still be writing the last copy. Earlier ones that lack their last part were given up. */
static void keep_last_copy(struct keeping *k)
{
    const struct listed *last = NULL;
    for (size_t i = k->catalog->count; i > 0; i--) {
        const struct listed *e = &k->catalog->entries[i - 1];
        last = last == NULL && listed_is_copy(e) ? e : last;
        if (last != NULL && !listed_share_copy(e, last)) {
            return;
        }
        k->keeps[i - 1] = k->keeps[i - 1] || last != NULL;
    }
}

int64_t retention_horizon(const struct catalog *c, const struct config_backup *settings)
{
    struct keeping k = {c, mem_zalloc(c->count * sizeof(bool))};
    int64_t horizon = keep_copies(&k, settings);
    mem_free(k.keeps);
    return horizon;
}

static void retention_check(const struct keeping *k)
{
    const struct listed *newest = catalog_newest(k->catalog);
    ASSERT(newest == NULL || end_is_kept(k, newest));
    for (size_t i = 0; i < k->catalog->count; i++) {
        const struct listed *e = &k->catalog->entries[i];
        if (k->keeps[i] && e->restorable) {
            ASSERT(e->before != NULL ? end_is_kept(k, e->before) : k->keeps[i - e->file.part]);
        }
    }
}

bool *retention_keeps(const struct catalog *c, const struct config_backup *settings)
{
    struct keeping k = {c, mem_zalloc(c->count * sizeof(bool))};
    int64_t horizon = keep_copies(&k, settings);
    for (size_t i = 0; i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        if (horizon == INT64_MAX) { /* without a complete copy everything stays */
            k.keeps[i] = true;
        } else if (e->file.until.stamp <= horizon) {
            continue;
        } else if (!e->restorable) {
            k.keeps[i] = k.keeps[i] || !listed_is_copy(e);
        } else if (!listed_is_copy(e) || !end_is_kept(&k, e)) {
            /* A full copy comes here only if no kept changes lead to it. It follows a hole, so it must stay. */
            keep_with_route(&k, e);
        }
    }
    keep_last_copy(&k);
    retention_check(&k);
    return k.keeps;
}

/* ---- removing ------------------------------------------------------------------------------------ */

struct removal {
    struct bucket *bucket;
    const struct catalog *catalog;
    const bool *keeps;
    const struct listed *newest_copy; /* the newest point needs it; NULL: no point can be restored */
    size_t removed;
};

/* A *stretch* is a complete copy with the entries up to the next one. Returns the end of the stretch that begins at
 * `first`. */
static size_t end_of_stretch(const struct catalog *c, size_t first)
{
    for (size_t i = first; i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        if (e->restorable && listed_is_copy(e) && i - e->file.part > first) {
            return i - e->file.part;
        }
    }
    return c->count;
}

/*
 * Removes the files of one stretch that are not kept. It goes backwards and stops at a failure, so that no changes are
 * left without their full copy.
 */
static enum err remove_stretch(struct removal *r, size_t first, size_t end, struct problem *problem)
{
    for (size_t i = end; i > first; i--) {
        if (r->keeps[i - 1]) {
            continue;
        }
        ASSERT(&r->catalog->entries[i - 1] != r->newest_copy);
        enum err error = bucket_remove(r->bucket, archive_file_name(&r->catalog->entries[i - 1].file).text, problem);
        if (error != OK) {
            return error;
        }
        r->removed++;
    }
    return OK;
}

static enum err remove_others(struct removal *r, struct problem *problem)
{
    enum err first_error = OK;
    size_t failures = 0;
    for (size_t first = 0, end = 0; first < r->catalog->count && failures < FAILURES_MAX; first = end) {
        struct problem why = {""};
        size_t removed = r->removed;
        end = end_of_stretch(r->catalog, first);
        enum err error = remove_stretch(r, first, end, &why);
        failures = (r->removed > removed ? 0 : failures) + (error != OK);
        if (error != OK && first_error == OK) {
            first_error = error;
            *problem = why;
        }
    }
    if (r->removed == 0) {
        return first_error;
    }
    log_event(LOG_INFO, "old backups removed", "files=%zu others=\"%s\"", r->removed,
              first_error == OK ? "none" : problem->text);
    return OK;
}

enum err retention_prune(struct bucket *bucket, const struct config_backup *settings,
                         const struct archive_folder *folder, struct problem *problem)
{
    struct catalog c;
    enum err error = catalog_read(bucket, folder, &c, problem);
    if (error == OK) {
        bool *keeps = retention_keeps(&c, settings);
        const struct listed *newest = catalog_newest(&c);
        struct removal removal = {.bucket = bucket,
                                  .catalog = &c,
                                  .keeps = keeps,
                                  .newest_copy = newest != NULL ? listed_base(newest) : NULL};
        error = remove_others(&removal, problem);
        mem_free(keeps);
    }
    catalog_free(&c);
    return error;
}

void retention_begin_at(struct bucket *bucket, const struct archive_folder *folder, struct point first)
{
    struct catalog c;
    struct problem problem;
    enum err error = catalog_read(bucket, folder, &c, &problem);
    bool has_copy = catalog_newest(&c) != NULL;
    for (size_t i = 0; error == OK && !has_copy && i < c.count; i++) {
        const struct listed *e = &c.entries[i];
        if (!listed_is_copy(e) && e->file.until.stamp <= first.stamp) {
            error = bucket_remove(bucket, archive_file_name(&e->file).text, &problem);
        }
    }
    catalog_free(&c);
}
