/* SPDX-License-Identifier: Apache-2.0 */
/* family.c: see family.h. */
#include "family.h"

#include "backup_report.h"
#include "text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEADS_NAMED_MAX 10
#define SKIP_PER_MS     INT64_C(1000) /* more revisions than a cluster can use */

/* ---- reading ------------------------------------------------------------------------------------- */

struct relative *family_member(const struct family *f, uint64_t cluster_id)
{
    for (size_t i = 0; i < f->count; i++) {
        if (f->clusters[i].folder.cluster_id == cluster_id) {
            return &f->clusters[i];
        }
    }
    return NULL;
}

static struct relative *add_member(struct family *f, const struct archive_folder *folder)
{
    for (struct relative *r = f->clusters; r < f->clusters + f->count; r++) {
        if (r->folder.cluster_id == folder->cluster_id && strcmp(r->folder.label, folder->label) == 0) {
            return r;
        }
    }
    ARRAY_RESERVE(f->clusters, f->capacity, f->count + 1);
    f->clusters[f->count] = (struct relative){.folder = *folder};
    return &f->clusters[f->count++];
}

/*
 * Two services may each have recorded the origin. The record with the earlier end wins: at worst the origin then counts
 * as still running, and a restore asks the operator.
 */
static void add_origin(struct relative *r, const struct archive_origin *origin)
{
    if (!r->origin_is_recorded || origin->end_stamp < r->origin.end_stamp) {
        r->origin = *origin;
    }
    r->origin_is_recorded = true;
}

static void add_stranger(struct family *f, const char *name)
{
    f->stranger_count++;
    (void)snprintf(f->stranger.text, sizeof(f->stranger.text), "%s", name);
    text_make_printable(f->stranger.text);
}

struct reading {
    struct family *family;
    const char *label;
};

static void take_name(void *context, const char *name, uint64_t bytes)
{
    const struct reading *reading = context;
    struct archive_file file = {0};
    struct archive_origin origin = {0};
    bool is_file = archive_file_parse(name, &file);
    if ((!is_file && !archive_origin_parse(name, &file.folder, &origin)) || file.folder.cluster_id == 0) {
        add_stranger(reading->family, name);
        return;
    }
    if (reading->label[0] != '\0' && strcmp(reading->label, file.folder.label) != 0) {
        return;
    }
    struct relative *r = add_member(reading->family, &file.folder);
    if (is_file) {
        catalog_add(&r->catalog, &file, bytes);
    } else {
        add_origin(r, &origin);
    }
}

/* ---- descent ------------------------------------------------------------------------------------- */

int64_t family_skip(int64_t silent_ms)
{
    return MIN(MAX(silent_ms * SKIP_PER_MS, FAMILY_SKIP_MIN), FAMILY_SKIP_MAX);
}

bool family_has_origin(const struct relative *r)
{
    return r->origin.cluster_id != 0 && r->origin.cluster_id != BACKUP_FOREIGN_ORIGIN;
}

/*
 * Holdfast 0.3 has recorded no origin. But its restore shows in the revisions: the new cluster begins far above the end
 * of the old one, and later. Of the clusters that fit, the one with the greatest last revision becomes the origin of
 * `r`.
 */
static void guess_origin(const struct family *f, struct relative *r)
{
    ASSERT(!r->origin_is_recorded && r->catalog.count > 0);
    const struct point first = r->catalog.entries[0].file.from;
    for (const struct relative *old = f->clusters; old < f->clusters + f->count; old++) {
        const struct point end = catalog_end(&old->catalog);
        int64_t skipped = first.revision - end.revision;
        int64_t silent_ms = stamp_time_ms(first.stamp) - stamp_time_ms(end.stamp);
        bool fits = silent_ms > 0 && skipped >= FAMILY_SKIP_MIN && skipped < family_skip(silent_ms) + FAMILY_SKIP_MIN;
        if (fits && end.revision > r->origin.revision && strcmp(old->folder.label, r->folder.label) == 0) {
            r->origin = (struct archive_origin){old->folder.cluster_id, end.revision, end.stamp};
        }
    }
}

static struct relative *origin_of(const struct family *f, const struct relative *r)
{
    return r->origin.cluster_id != 0 ? family_member(f, r->origin.cluster_id) : NULL;
}

/* Moves each cluster behind its origin. Only damaged names can make a circle. Its clusters lose their origins. */
static void sort_by_descent(struct family *f)
{
    for (size_t done = 0; done < f->count; done++) {
        struct relative *place = &f->clusters[done], *next = place;
        while (next < f->clusters + f->count && origin_of(f, next) != NULL && origin_of(f, next) >= place) {
            next++;
        }
        if (next == f->clusters + f->count) {
            place->origin = (struct archive_origin){0};
            continue;
        }
        const struct relative moved = *next;
        *next = *place;
        *place = moved;
    }
}

/* By id. Of the folders with one id, that with the latest end comes first. */
static int compare_folders(const void *left, const void *right)
{
    const struct relative *a = left, *b = right;
    if (a->folder.cluster_id != b->folder.cluster_id) {
        return a->folder.cluster_id < b->folder.cluster_id ? -1 : 1;
    }
    int64_t a_end = catalog_end(&a->catalog).stamp, b_end = catalog_end(&b->catalog).stamp;
    if (a_end != b_end) {
        return a_end > b_end ? -1 : 1;
    }
    return strcmp(a->folder.label, b->folder.label);
}

/* An operator may have copied a folder under another name. Only one folder of each cluster counts. */
static void drop_copies(struct family *f)
{
    size_t count = 0;
    if (f->count > 0) {
        qsort(f->clusters, f->count, sizeof(*f->clusters), compare_folders);
    }
    for (size_t i = 0; i < f->count; i++) {
        if (count > 0 && f->clusters[count - 1].folder.cluster_id == f->clusters[i].folder.cluster_id) {
            catalog_free(&f->clusters[i].catalog);
        } else {
            f->clusters[count++] = f->clusters[i];
        }
    }
    f->count = count;
}

static void family_link(struct family *f)
{
    for (size_t i = 0; i < f->count; i++) {
        catalog_link(&f->clusters[i].catalog);
    }
    drop_copies(f);
    for (size_t i = 0; i < f->count; i++) {
        if (!f->clusters[i].origin_is_recorded) {
            guess_origin(f, &f->clusters[i]);
        }
    }
    sort_by_descent(f);
    for (size_t i = 0; i < f->count; i++) {
        const struct relative *origin = origin_of(f, &f->clusters[i]);
        ASSERT(origin == NULL || origin < &f->clusters[i]);
    }
}

enum err family_read(struct bucket *bucket, const char *label, struct family *out, struct problem *problem)
{
    struct reading reading = {out, label};
    *out = (struct family){0};
    enum err error = bucket_list(bucket, "", take_name, &reading, problem);
    family_link(out);
    return error;
}

void family_free(struct family *f)
{
    for (size_t i = 0; i < f->count; i++) {
        catalog_free(&f->clusters[i].catalog);
    }
    mem_free(f->clusters);
    *f = (struct family){0};
}

/* ---- choosing ------------------------------------------------------------------------------------ */

bool family_descends(const struct family *f, const struct relative *r, const struct relative *ancestor)
{
    while (r != NULL && r != ancestor) {
        r = origin_of(f, r);
    }
    return r != NULL;
}

bool family_is_head(const struct family *f, const struct relative *r)
{
    for (const struct relative *other = f->clusters; other < f->clusters + f->count; other++) {
        if (origin_of(f, other) == r && catalog_end(&r->catalog).stamp <= other->origin.end_stamp) {
            return false;
        }
    }
    return true;
}

static void name_head(const struct relative *r, struct problem *problem)
{
    const struct problem before = *problem;
    char origin[64] = "";
    if (family_has_origin(r)) {
        (void)snprintf(origin, sizeof(origin), "; it was restored from %016" PRIx64, r->origin.cluster_id);
    }
    problem_set(problem, "%s\n  --cluster-id %016" PRIx64 "  \"%s\" %s%s%s", before.text, r->folder.cluster_id,
                r->folder.label, r->catalog.count > 0 ? "ends with " : "has no backup yet",
                r->catalog.count > 0 ? point_text(catalog_end(&r->catalog)).text : "", origin);
}

enum err family_head(const struct family *f, struct relative **out, struct problem *problem)
{
    size_t heads = 0;
    if (f->count == 0) {
        problem_set(problem, "the archive has no backup of this cluster");
        return ERR_NOT_FOUND;
    }
    problem_set(problem,
                "the archive has several clusters, and none has replaced the others. Choose one; --plan shows its "
                "contents:");
    for (struct relative *r = f->clusters; r < f->clusters + f->count; r++) {
        if (family_is_head(f, r) && heads++ < HEADS_NAMED_MAX) {
            name_head(r, problem);
            *out = r;
        }
    }
    ASSERT(heads > 0);
    return heads == 1 ? OK : ERR_CLUSTER_MISMATCH;
}

/* Whether a target lies before all files of this cluster, so that its origin may have it. */
static bool is_before(const struct relative *r, struct target target)
{
    if (target.revision > r->origin.revision) {
        return false;
    }
    if (r->catalog.count == 0) {
        return true;
    }
    const struct point first = r->catalog.entries[0].file.from;
    return target.revision != 0 ? target.revision < first.revision : target.stamp != 0 && target.stamp < first.stamp;
}

/* Makes this cluster the choice. It has files. Errors are those of family_choose. */
static enum err choose_in(struct relative *r, struct restore_request request, struct choice *out,
                          struct problem *problem)
{
    ASSERT(r->catalog.count > 0);
    *out = (struct choice){.cluster = r, .target.revision = request.revision};
    if (request.revision != 0 || request.time_ms == 0) {
        return OK;
    }
    if (!catalog_target_at(&r->catalog, request.time_ms, request.now_ms, &out->target, problem)) {
        return ERR_NOT_FOUND;
    }
    int64_t origin_end_ms = stamp_time_ms(r->origin.end_stamp);
    int64_t shown_ms = MIN(request.time_ms, stamp_time_ms(catalog_end(&r->catalog).stamp));
    if (shown_ms < origin_end_ms && origin_end_ms <= request.now_ms && !is_before(r, out->target)) {
        problem_set(problem,
                    "a clock was wrong, so both the cluster %016" PRIx64
                    " and the one that it has replaced claim that time. "
                    "Choose a revision with --rev, or the older cluster with --cluster-id %016" PRIx64,
                    r->folder.cluster_id, r->origin.cluster_id);
        return ERR_NOT_FOUND;
    }
    out->ends_earlier = request.may_be_earlier && out->target.stamp > catalog_end(&r->catalog).stamp;
    if (out->ends_earlier) {
        out->target.stamp = 0;
    }
    return OK;
}

/*
 * Whether the chosen time lies after the chosen cluster was replaced by `successor`, while it still took writes. The
 * successor never had those writes.
 */
static bool is_after_restore(const struct choice *c, const struct relative *successor)
{
    int64_t stamp = c->target.stamp != 0 ? c->target.stamp : catalog_end(&c->cluster->catalog).stamp;
    bool went_on = catalog_end(&c->cluster->catalog).stamp > successor->origin.end_stamp;
    return c->target.revision == 0 && went_on && stamp > successor->origin.end_stamp;
}

enum err family_choose(const struct family *f, struct relative *head, struct restore_request request,
                       struct choice *out, struct problem *problem)
{
    const struct relative *successor = NULL;
    ASSERT(head != NULL);
    *out = (struct choice){.target.revision = request.revision};
    for (struct relative *r = head; r != NULL; successor = r, r = origin_of(f, r)) {
        if (r->catalog.count > 0 && choose_in(r, request, out, problem) != OK) {
            return ERR_NOT_FOUND;
        }
        if (successor != NULL && out->cluster == r && is_after_restore(out, successor)) {
            problem_set(problem,
                        "the cluster %016" PRIx64 " has no backup of that time. The cluster it was restored from "
                        "kept running; for that cluster's data, use --cluster-id %016" PRIx64,
                        successor->folder.cluster_id, r->folder.cluster_id);
            return ERR_NOT_FOUND;
        }
        if (!is_before(r, out->target)) {
            break;
        }
        request.may_be_earlier = request.may_be_earlier && r->catalog.count == 0;
    }
    if (out->cluster == NULL) {
        problem_set(problem, "the cluster %016" PRIx64 " has no backup yet", head->folder.cluster_id);
        return ERR_NOT_FOUND;
    }
    ASSERT(out->cluster <= head && out->cluster->catalog.count > 0);
    return OK;
}
