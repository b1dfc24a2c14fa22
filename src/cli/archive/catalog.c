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

struct reading {
    struct catalog *catalog;
    const struct archive_folder *only;
};

static void take_name(void *context, const char *name, uint64_t bytes)
{
    const struct reading *r = context;
    struct archive_file f;
    if (!archive_file_parse(name, &f)) {
        char *text = r->catalog->stranger.text;
        r->catalog->stranger_count++;
        (void)snprintf(text, sizeof(r->catalog->stranger.text), "%s", name);
        for (; *text != '\0'; text++) {
            *text = *text >= ' ' && *text <= '~' ? *text : '?';
        }
    } else if (r->only->cluster_id != 0 ? r->only->cluster_id == f.folder.cluster_id
                                        : r->only->label[0] == '\0' || strcmp(r->only->label, f.folder.label) == 0) {
        catalog_add(r->catalog, &f, bytes);
    }
}

enum err catalog_read(struct bucket *bucket, const struct archive_folder *only, struct catalog *out,
                      struct problem *problem)
{
    struct reading reading = {out, only};
    bool one_folder = only->cluster_id != 0 && only->label[0] != '\0';
    *out = (struct catalog){0};
    enum err error =
        bucket_list(bucket, one_folder ? archive_folder_name(only).text : "", take_name, &reading, problem);
    catalog_link(out);
    return error;
}

void catalog_keep_past_of(struct catalog *c, uint64_t cluster_id)
{
    size_t count = 0;
    bool begun = false;
    for (size_t i = 0; i < c->count; i++) {
        bool own = c->entries[i].file.folder.cluster_id == cluster_id;
        begun = begun || own;
        if (own || !begun) {
            c->entries[count++] = c->entries[i];
        }
    }
    c->count = begun ? count : 0;
    catalog_link(c);
}

void catalog_free(struct catalog *c)
{
    mem_free(c->entries);
    *c = (struct catalog){0};
}

/* ---- linking ------------------------------------------------------------------------------------- */

static int compare_ends(const struct archive_file *a, const struct archive_file *b)
{
    int order = ORDER(a->until.time_ms, b->until.time_ms);
    order = order != 0 ? order : ORDER(a->folder.cluster_id, b->folder.cluster_id);
    return order != 0 ? order : ORDER(a->until.revision, b->until.revision);
}

static int compare_entries(const void *left, const void *right)
{
    const struct archive_file *a = &((const struct listed *)left)->file, *b = &((const struct listed *)right)->file;
    int order = compare_ends(a, b);
    order = order != 0 ? order : ORDER(a->begun_ms, b->begun_ms);
    order = order != 0 ? order : ORDER(a->part, b->part);
    return order != 0 ? order : memcmp(a->sha256, b->sha256, SHA256_BYTES);
}

static bool same_copy(const struct listed *a, const struct listed *b)
{
    return compare_ends(&a->file, &b->file) == 0 && a->file.begun_ms == b->file.begun_ms;
}

/* Returns how many parts of the copy that begins at `first` are there without a gap, and not bad. */
static uint32_t good_parts(const struct catalog *c, const struct listed *first)
{
    uint32_t count = 0;
    for (const struct listed *e = first;
         e < c->entries + c->count && same_copy(e, first) && e->file.part == count && !e->bad; e++) {
        count++;
    }
    return count;
}

/* The last restorable entry that ends where these changes begin. Earlier entries are linked already. */
static const struct listed *find_before(const struct catalog *c, const struct listed *changes)
{
    const struct archive_file start = {.folder = changes->file.folder, .until = changes->file.from};
    const struct listed *low = c->entries, *high = changes;
    while (low < high) {
        const struct listed *middle = low + (high - low) / 2;
        if (compare_ends(&middle->file, &start) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    for (; low > c->entries && compare_ends(&low[-1].file, &start) == 0; low--) {
        if (low[-1].restorable) {
            return low - 1;
        }
    }
    return NULL;
}

void catalog_link(struct catalog *c)
{
    if (c->count > 0) {
        qsort(c->entries, c->count, sizeof(*c->entries), compare_entries);
    }
    for (size_t i = 0; i < c->count; i++) {
        struct listed *e = &c->entries[i];
        uint32_t part = e->file.part;
        e->before = listed_is_copy(e) || e->bad ? NULL : find_before(c, e);
        e->restorable = e->before != NULL ||
                        (e->file.last && part <= i && same_copy(e - part, e) && good_parts(c, e - part) > part);
    }
}

const struct listed *listed_base(const struct listed *e)
{
    while (e->before != NULL) {
        e = e->before;
    }
    return e;
}

/* ---- questions ----------------------------------------------------------------------------------- */

struct archive_name point_text(struct point p)
{
    struct archive_name out;
    (void)snprintf(out.text, sizeof(out.text), "revision %" PRId64 " of %s", p.revision,
                   wall_time_text(p.time_ms).text);
    return out;
}

const struct listed *catalog_newest(const struct catalog *c, int64_t until_ms)
{
    for (size_t i = c->count; i > 0; i--) {
        if (c->entries[i - 1].restorable && c->entries[i - 1].file.until.time_ms <= until_ms) {
            return &c->entries[i - 1];
        }
    }
    return NULL;
}

/* Says why `e`, the first entry after `end`, does not follow it. */
static void explain_gap(const struct catalog *c, const struct listed *e, struct point end, struct problem *out)
{
    struct archive_file lacking = e->file;
    uint32_t parts = listed_is_copy(e) ? good_parts(c, e) : 0;
    const struct listed *after = e + parts;
    if (after < c->entries + c->count && same_copy(after, e) && after->bad) {
        problem_set(out, "%s cannot be used", archive_file_name(&after->file).text);
    } else if (listed_is_copy(e) && (parts == 0 || !after[-1].file.last)) {
        lacking.part = parts;
        problem_set(out, "%s is missing, or this full copy was not finished", archive_file_pattern(&lacking).text);
    } else if (end.time_ms == 0) {
        problem_set(out, "the full copy before %s is missing", archive_file_name(&e->file).text);
    } else {
        lacking = (struct archive_file){.folder = e->file.folder, .from = end};
        problem_set(out, "%s is missing%s", archive_file_pattern(&lacking).text,
                    listed_is_copy(e) ? ", or these changes were not kept" : "");
    }
}

const struct listed *catalog_first_after(const struct catalog *c, uint64_t cluster_id, struct point end)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        if (e->file.folder.cluster_id == cluster_id && e->file.until.time_ms > end.time_ms) {
            return e;
        }
    }
    return NULL;
}

bool catalog_explain_end(const struct catalog *c, uint64_t cluster_id, struct point end, struct problem *out)
{
    const struct listed *e = catalog_first_after(c, cluster_id, end);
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
    return t.time_ms == f->until.time_ms || (t.time_ms > f->from.time_ms && t.time_ms < f->until.time_ms);
}

static const struct listed *search(const struct catalog *c, struct target t)
{
    for (size_t i = c->count; i > 0; i--) {
        if (c->entries[i - 1].restorable && has_target(&c->entries[i - 1], t)) {
            return &c->entries[i - 1];
        }
    }
    /* Times are printed without their milliseconds. So the printed beginning of a span lies just before it. */
    for (size_t i = 0; t.revision == 0 && i < c->count; i++) {
        const struct listed *e = &c->entries[i];
        if (e->restorable && listed_is_copy(e) && e->file.until.time_ms / 1000 == t.time_ms / 1000) {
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
        bool earlier = t.revision != 0 ? e->file.until.revision <= t.revision : e->file.until.time_ms <= t.time_ms;
        good = e->restorable && earlier ? e : good;
        first = e->restorable && first == NULL ? e : first;
    }
    if (good != NULL) {
        (void)catalog_explain_end(c, good->file.folder.cluster_id, good->file.until, &why);
        problem_set(problem, "%s. The last good point is %s (--rev %" PRId64 ")", why.text,
                    point_text(good->file.until).text, good->file.until.revision);
        return;
    }
    problem_set(&why, "the archive begins after it");
    if (!c->entries[0].file.last || !c->entries[0].restorable) {
        bool begins_well = first != NULL && same_copy(first, c->entries);
        (void)(begins_well || catalog_explain_end(c, c->entries[0].file.folder.cluster_id, (struct point){0}, &why));
    }
    if (first != NULL) {
        problem_set(problem, "%s. The first good point is %s", why.text, point_text(first->file.until).text);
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
    int64_t end_ms = c->entries[c->count - 1].file.until.time_ms;
    if (target.revision == 0 && (target.time_ms == 0 || (target.may_be_earlier && target.time_ms > end_ms))) {
        target.time_ms = end_ms;
    }
    const struct listed *found = search(c, target);
    if (found == NULL) {
        explain_refusal(c, target, problem);
    }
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
        bool same_point = previous != NULL && compare_ends(&previous->file, &e->file) == 0;
        const struct listed *link = e->before != NULL ? e->before : same_point ? previous : NULL;
        if (link == NULL) {
            spans[count] = (struct span){.folder = e->file.folder, .from = e->file.until};
        }
        span_of[i] = link == NULL ? count++ : span_of[link - c->entries];
        spans[span_of[i]].until = e->file.until;
        previous = e;
    }
    mem_free(span_of);
    *out = spans;
    return count;
}
