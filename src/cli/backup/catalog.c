/* SPDX-License-Identifier: Apache-2.0 */
/* catalog.c: see catalog.h. */
#include "catalog.h"

#include "cli/output/wall_time.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

/* ---- reading ------------------------------------------------------------------------------------- */

void catalog_add(struct catalog *c, const struct archive_file *file, uint64_t bytes)
{
    ARRAY_RESERVE(c->entries, c->capacity, c->count + 1);
    c->entries[c->count++] = (struct listed){.file = *file, .bytes = bytes};
}

static void take_name(void *catalog, const char *name, uint64_t bytes)
{
    struct archive_file f;
    if (archive_file_parse(name, &f)) {
        catalog_add(catalog, &f, bytes);
    }
}

enum err catalog_read(struct bucket *bucket, const struct archive_folder *folder, struct catalog *out,
                      struct problem *problem)
{
    *out = (struct catalog){0};
    enum err error = bucket_list(bucket, archive_folder_name(folder).text, take_name, out, problem);
    catalog_link(out);
    return error;
}

void catalog_free(struct catalog *c)
{
    mem_free(c->entries);
    *c = (struct catalog){0};
}

/* ---- linking ------------------------------------------------------------------------------------- */

static int compare_points(struct point a, struct point b)
{
    return a.stamp != b.stamp ? ORDER(a.stamp, b.stamp) : ORDER(a.revision, b.revision);
}

static int compare_entries(const void *left, const void *right)
{
    const struct archive_file *a = &((const struct listed *)left)->file, *b = &((const struct listed *)right)->file;
    if (!point_equal(a->until, b->until)) {
        return compare_points(a->until, b->until);
    }
    if (a->begun_ms != b->begun_ms) {
        return ORDER(a->begun_ms, b->begun_ms);
    }
    return a->part != b->part ? ORDER(a->part, b->part) : memcmp(a->sha256, b->sha256, SHA256_BYTES);
}

bool listed_share_copy(const struct listed *a, const struct listed *b)
{
    return point_equal(a->file.until, b->file.until) && a->file.begun_ms == b->file.begun_ms;
}

/* Returns how many parts of the copy that begins at `first` are there without a gap, and not bad. */
static uint32_t good_parts(const struct catalog *c, const struct listed *first)
{
    uint32_t count = 0;
    for (const struct listed *e = first;
         e < c->entries + c->count && listed_share_copy(e, first) && e->file.part == count && !e->bad; e++) {
        count++;
    }
    return count;
}

/* This reads `restorable` only of entries that end at `end`. So catalog_link can call it before later entries are
 * linked. */
const struct listed *catalog_ending_at(const struct catalog *c, struct point end)
{
    size_t low = 0, high = c->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_points(c->entries[middle].file.until, end) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    for (; low > 0 && point_equal(c->entries[low - 1].file.until, end); low--) {
        if (c->entries[low - 1].restorable) {
            return &c->entries[low - 1];
        }
    }
    return NULL;
}

static void catalog_check(const struct catalog *c)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        ASSERT(e->file.folder.cluster_id == c->entries[0].file.folder.cluster_id);
        ASSERT(i == 0 || compare_points(e[-1].file.until, e->file.until) <= 0);
        ASSERT(!(e->restorable && e->bad));
        if (e->before != NULL) {
            ASSERT(e->before < e && e->before->restorable && point_equal(e->before->file.until, e->file.from));
        } else if (e->restorable) {
            ASSERT(listed_is_copy(e) && e->file.last && (e - e->file.part)->file.part == 0);
        }
    }
}

void catalog_link(struct catalog *c)
{
    if (c->count > 0) {
        qsort(c->entries, c->count, sizeof(*c->entries), compare_entries);
    }
    for (size_t i = 0; i < c->count; i++) {
        struct listed *e = &c->entries[i];
        uint32_t part = e->file.part;
        e->before = listed_is_copy(e) || e->bad ? NULL : catalog_ending_at(c, e->file.from);
        bool completes_copy =
            e->file.last && part <= i && listed_share_copy(e - part, e) && good_parts(c, e - part) > part;
        e->restorable = e->before != NULL || completes_copy;
    }
    catalog_check(c);
}

const struct listed *listed_base(const struct listed *e)
{
    ASSERT(e->restorable);
    while (e->before != NULL) {
        e = e->before;
    }
    ASSERT(e->restorable && listed_is_copy(e));
    return e;
}

/* ---- questions ----------------------------------------------------------------------------------- */

struct archive_name point_text(struct point p)
{
    struct archive_name out;
    (void)snprintf(out.text, sizeof(out.text), "revision %" PRId64 " of %s", p.revision,
                   wall_time_text(stamp_time_ms(p.stamp)).text);
    return out;
}

struct point catalog_end(const struct catalog *c)
{
    return c->count > 0 ? c->entries[c->count - 1].file.until : (struct point){0};
}

const struct listed *catalog_newest(const struct catalog *c)
{
    for (size_t i = c->count; i > 0; i--) {
        if (c->entries[i - 1].restorable) {
            return &c->entries[i - 1];
        }
    }
    return NULL;
}

bool catalog_target_at(const struct catalog *c, int64_t time_ms, int64_t now_ms, struct target *out,
                       struct problem *problem)
{
    ASSERT(c->count > 0 && time_ms > 0);
    struct point *points = mem_alloc(2 * c->count * sizeof(*points));
    int64_t *stamps = mem_alloc(2 * c->count * sizeof(*stamps));
    size_t count = 0;
    for (const struct listed *e = c->entries; e < c->entries + c->count; e++) {
        if (count == 0 ||
            e->file.from.stamp > points[count - 1].stamp) { /* no earlier file ends where this one begins */
            points[count++] = e->file.from;
        }
        points[count++] = e->file.until;
    }
    for (size_t i = 0; i < count; i++) {
        stamps[i] = points[i].stamp;
    }
    const struct stamp_place place = stamp_find(stamps, count, time_ms, now_ms);
    if (place.answer == STAMP_DOUBTFUL) {
        problem_set(problem,
                    "a clock was wrong or has jumped, so it is not known which revision the cluster had at %s. "
                    "The nearest points are %s and %s; choose a revision with --rev",
                    wall_time_text(time_ms).text, point_text(points[place.before]).text,
                    point_text(points[place.after]).text);
    }
    *out = (struct target){.stamp = place.answer == STAMP_FOUND ? place.stamp : time_ms};
    mem_free(stamps);
    mem_free(points);
    return place.answer != STAMP_DOUBTFUL;
}

/* Says why `e`, the first entry after `end`, does not follow it. */
static void explain_gap(const struct catalog *c, const struct listed *e, struct point end, struct problem *out)
{
    struct archive_file lacking = e->file;
    uint32_t parts = listed_is_copy(e) ? good_parts(c, e) : 0;
    const struct listed *after = e + parts;
    if (after < c->entries + c->count && listed_share_copy(after, e) && after->bad) {
        problem_set(out, "%s cannot be used", archive_file_name(&after->file).text);
    } else if (listed_is_copy(e) && (parts == 0 || !after[-1].file.last)) {
        lacking.part = parts;
        problem_set(out, "%s is missing, or this full copy was not finished", archive_file_pattern(&lacking).text);
    } else if (end.stamp == 0) {
        problem_set(out, "the full copy before %s is missing%s", archive_file_name(&e->file).text,
                    catalog_newest(c) == NULL ? ", or not finished yet" : "");
    } else {
        lacking = (struct archive_file){.folder = e->file.folder, .from = end};
        problem_set(out, "%s is missing%s", archive_file_pattern(&lacking).text,
                    listed_is_copy(e) ? ", or these changes were not kept" : "");
    }
}

const struct listed *catalog_first_after(const struct catalog *c, struct point end)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        if (e->file.until.stamp > end.stamp) {
            return e;
        }
    }
    return NULL;
}

bool catalog_explain_end(const struct catalog *c, struct point end, struct problem *out)
{
    const struct listed *e = catalog_first_after(c, end);
    if (e != NULL) {
        explain_gap(c, e, end, out);
    }
    return e != NULL;
}

static bool has_target(const struct listed *e, struct target t)
{
    const struct archive_file *f = &e->file;
    if (t.revision != 0) {
        return t.revision == f->until.revision || (t.revision > f->from.revision && t.revision < f->until.revision);
    }
    /* A file across a jump has no time inside. The file of another service may have that time. */
    bool is_steady = stamp_jump(f->from.stamp, f->until.stamp) == JUMP_NONE;
    return t.stamp == f->until.stamp || (is_steady && t.stamp > f->from.stamp && t.stamp < f->until.stamp);
}

static const struct listed *search(const struct catalog *c, struct target t)
{
    for (size_t i = c->count; i > 0; i--) {
        if (c->entries[i - 1].restorable && has_target(&c->entries[i - 1], t)) {
            return &c->entries[i - 1];
        }
    }
    /* Times are printed in whole seconds. So a full copy without later changes stands for the next whole second. */
    for (size_t i = 0; t.revision == 0 && i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        if (e->restorable && listed_is_copy(e) && e->file.until.stamp <= t.stamp &&
            t.stamp - e->file.until.stamp < 1000) {
            return e;
        }
    }
    return NULL;
}

static void explain_refusal(const struct catalog *c, struct target t, struct problem *problem)
{
    const struct listed *good = NULL, *first = NULL;
    struct problem why = {"the archive of the cluster ends before that point"};
    for (const struct listed *e = c->entries; e < c->entries + c->count; e++) {
        bool earlier = t.revision != 0 ? e->file.until.revision <= t.revision : e->file.until.stamp <= t.stamp;
        good = e->restorable && earlier ? e : good;
        first = e->restorable && first == NULL ? e : first;
    }
    if (good != NULL) {
        (void)catalog_explain_end(c, good->file.until, &why);
        problem_set(problem, "%s. The last good point is %s (--rev %" PRId64 ")", why.text,
                    point_text(good->file.until).text, good->file.until.revision);
        return;
    }
    problem_set(&why, "the archive begins after it");
    if (first == NULL || !point_equal(first->file.until, c->entries[0].file.until)) {
        (void)catalog_explain_end(c, (struct point){0}, &why);
    }
    if (first != NULL) {
        problem_set(problem, "%s. The first good point is %s (--rev %" PRId64 ")", why.text,
                    point_text(first->file.until).text, first->file.until.revision);
    } else {
        problem_set(problem, "%s. There is no good point", why.text);
    }
}

const struct listed *catalog_find(const struct catalog *c, struct target target, struct problem *problem)
{
    if (c->count == 0) {
        problem_set(problem, "the archive has no backup of this cluster");
        return NULL;
    }
    if (target.revision == 0 && target.stamp == 0) {
        target.stamp = catalog_end(c).stamp;
    }
    const struct listed *found = search(c, target);
    if (found == NULL) {
        explain_refusal(c, target, problem);
    }
    ASSERT(found == NULL || found->restorable);
    ASSERT(found == NULL || target.revision == 0 || target.revision <= found->file.until.revision);
    ASSERT(found == NULL || target.revision != 0 || found->file.from.stamp <= target.stamp);
    return found;
}

size_t catalog_spans(const struct catalog *c, struct span **out)
{
    struct span *spans = mem_alloc(c->count * sizeof(*spans));
    size_t *span_of = mem_alloc(c->count * sizeof(*span_of));
    size_t count = 0;
    const struct listed *previous = NULL;
    for (size_t i = 0; i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        if (!e->restorable) {
            continue;
        }
        const struct listed *link = e->before; /* an earlier entry of the same span; NULL: a new span begins */
        if (link == NULL && previous != NULL && point_equal(previous->file.until, e->file.until)) {
            link = previous;
        }
        ASSERT(link == NULL || (link < e && link->restorable));
        if (link == NULL) {
            spans[count] = (struct span){.from = e->file.until};
        }
        span_of[i] = link == NULL ? count++ : span_of[link - c->entries];
        spans[span_of[i]].until = e->file.until;
        ASSERT(compare_points(spans[span_of[i]].from, e->file.until) <= 0);
        previous = e;
    }
    mem_free(span_of);
    *out = spans;
    return count;
}
