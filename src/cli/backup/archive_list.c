/* SPDX-License-Identifier: Apache-2.0 */
/* archive_list.c: see archive_list.h. */
#include "archive_list.h"

#include "cli/output/listing.h"
#include "cli/output/wall_time.h"
#include "retention.h"

struct lister {
    struct bucket *bucket;
    const struct family *family;
    uint64_t cluster_id;
    const struct config_backup *settings;
    struct listing listing;
    size_t spans, files;
    uint64_t bytes, copies;
};

typedef void cluster_fn(struct lister *l, const struct relative *r);

static void each_cluster(struct lister *l, cluster_fn *each)
{
    for (const struct relative *r = l->family->clusters; r < l->family->clusters + l->family->count; r++) {
        if (r->catalog.count > 0 && (l->cluster_id == 0 || r->folder.cluster_id == l->cluster_id)) {
            each(l, r);
        }
    }
}

static void count_files(struct lister *l, const struct relative *r)
{
    for (const struct listed *e = r->catalog.entries; e < r->catalog.entries + r->catalog.count; e++) {
        l->files++;
        l->bytes += e->bytes;
        l->copies += e->restorable && listed_is_copy(e);
    }
}

/* shown_ms: the time for the text, which has only whole seconds. */
static void list_point(struct listing *l, const char *name, const char *column, struct point p, int64_t shown_ms)
{
    listing_object(l, name);
    listing_text(l, "time", column, wall_time_text(shown_ms).text);
    listing_value(l, "time_ms", NULL, "%" PRId64, stamp_time_ms(p.stamp));
    listing_value(l, "revision", column != NULL ? "REVISION" : NULL, "%" PRId64, p.revision);
    listing_close(l);
}

/* The text shows whole seconds, and --at must accept both ends of a span as printed. So the start is rounded up. */
static void list_spans(struct lister *l, const struct relative *r)
{
    struct span *spans = NULL;
    size_t count = catalog_spans(&r->catalog, &spans);
    for (const struct span *span = spans; span < spans + count; span++) {
        int64_t first_second = (span->from.stamp + 999) / 1000 * 1000;
        listing_row(&l->listing);
        listing_id(&l->listing, "cluster_id", "CLUSTER ID", r->folder.cluster_id);
        list_point(&l->listing, "from", "FROM", span->from, stamp_time_ms(first_second));
        list_point(&l->listing, "until", "UNTIL", span->until, stamp_time_ms(MAX(span->until.stamp, first_second)));
        listing_close(&l->listing);
    }
    l->spans += count;
    mem_free(spans);
}

/*
 * Reports the hole that follows the point `after`: the end of a span, or all 0 for the time before the first span. A
 * gap before an old full copy is not reported, because retention (retention.h) leaves such gaps on purpose.
 */
static void list_hole(struct lister *l, const struct catalog *c, struct point after)
{
    struct problem why = {""};
    const struct listed *next = catalog_first_after(c, after);
    if (next == NULL || (listed_is_copy(next) && after.stamp < retention_horizon(c, l->settings))) {
        return;
    }
    /* A listing is not atomic. It may have seen old changes just before retention removed them and their full copy. */
    if (archive_file_is_gone(l->bucket, &next->file)) {
        return;
    }
    (void)catalog_explain_end(c, after, &why);
    if (l->listing.json) {
        listing_object(&l->listing, NULL);
        list_point(&l->listing, "after", NULL, after, stamp_time_ms(after.stamp));
        listing_text(&l->listing, "reason", NULL, why.text);
        listing_close(&l->listing);
    } else if (after.stamp == 0) {
        printf("hole at the beginning: %s\n", why.text);
    } else {
        printf("hole after %s: %s\n", point_text(after).text, why.text);
    }
}

static void list_holes(struct lister *l, const struct relative *r)
{
    struct span *spans = NULL;
    size_t count = catalog_spans(&r->catalog, &spans);
    if (count > 0) {
        list_hole(l, &r->catalog, (struct point){0});
    }
    for (size_t i = 0; i < count; i++) {
        list_hole(l, &r->catalog, spans[i].until);
    }
    mem_free(spans);
}

static void list_jumps(struct lister *l, const struct relative *r)
{
    ASSERT(!l->listing.json);
    for (const struct listed *e = r->catalog.entries + 1; e < r->catalog.entries + r->catalog.count; e++) {
        if (stamp_jump(e[-1].file.until.stamp, e->file.until.stamp) != JUMP_NONE) {
            printf("the clock has jumped between %s and %s; near these times, use --rev\n",
                   point_text(e[-1].file.until).text, point_text(e->file.until).text);
        }
    }
}

static void list_origin(struct lister *l, const struct relative *r)
{
    if (family_has_origin(r) && l->listing.json) {
        listing_object(&l->listing, NULL);
        listing_id(&l->listing, "cluster_id", NULL, r->folder.cluster_id);
        listing_id(&l->listing, "origin_id", NULL, r->origin.cluster_id);
        listing_close(&l->listing);
    } else if (family_has_origin(r)) {
        printf("%016" PRIx64 " was restored from %016" PRIx64 "\n", r->folder.cluster_id, r->origin.cluster_id);
    }
}

size_t archive_list_print(struct bucket *bucket, const struct family *f, uint64_t cluster_id,
                          const struct config_backup *settings, bool json)
{
    struct lister l = {
        .bucket = bucket, .family = f, .cluster_id = cluster_id, .settings = settings, .listing.json = json};
    each_cluster(&l, count_files);
    listing_object(&l.listing, NULL);
    listing_value(&l.listing, "full_copies", NULL, "%" PRIu64, l.copies);
    listing_value(&l.listing, "files", NULL, "%zu", l.files);
    listing_value(&l.listing, "bytes", NULL, "%" PRIu64, l.bytes);
    listing_array(&l.listing, "restorable");
    each_cluster(&l, list_spans);
    listing_close(&l.listing);
    if (json) {
        listing_array(&l.listing, "holes");
        each_cluster(&l, list_holes);
        listing_close(&l.listing);
        listing_array(&l.listing, "origins");
        each_cluster(&l, list_origin);
    }
    listing_end(&l.listing);
    if (!json) {
        each_cluster(&l, list_holes);
        each_cluster(&l, list_jumps);
        each_cluster(&l, list_origin);
        printf("%s: full backups %" PRIu64 ", files %zu, %" PRIu64 " KiB\n", settings->to, l.copies, l.files,
               (l.bytes + 1023) >> 10);
    }
    if (f->stranger_count > 0) {
        fprintf(stderr, "holdfastctl: files that holdfast has not written are ignored (%zu), such as %s\n",
                f->stranger_count, f->stranger.text);
    }
    return l.spans;
}
