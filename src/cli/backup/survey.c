/* SPDX-License-Identifier: Apache-2.0 */
/* survey.c: see survey.h. */
#include "survey.h"

#include <stdio.h>
#include <string.h>

static struct point find_true_end(const struct catalog *c, struct point resumed)
{
    if (resumed.stamp == 0 || catalog_ending_at(c, resumed) != NULL) {
        return (struct point){0};
    }
    /* Of two files with that stamp, the one with the lesser revision may lack changes. */
    for (size_t i = c->count; i > 0; i--) {
        const struct listed *e = &c->entries[i - 1];
        if (e->file.until.stamp == resumed.stamp) {
            return e->restorable && e->file.until.revision < resumed.revision ? e->file.until : (struct point){0};
        }
    }
    return (struct point){0};
}

static void look_at_chain(const struct catalog *c, const struct survey_order *order, struct survey *out)
{
    const struct listed *end = catalog_ending_at(c, order->end);
    if (end != NULL) {
        out->copy = listed_base(end)->file.until;
    } else {
        out->true_end = find_true_end(c, order->resumed);
    }
    out->floor_stamp = catalog_end(c).stamp;
}

/*
 * If a restore has replaced this cluster, the archive must show that it still runs. So a raised floor_stamp makes the
 * service write one more file, even if no client writes.
 */
static void look_at_successors(const struct family *f, uint64_t cluster_id, struct survey *out)
{
    for (const struct relative *r = f->clusters; r < f->clusters + f->count; r++) {
        if (r->origin.cluster_id == cluster_id && r->origin.end_stamp >= out->floor_stamp) {
            out->floor_stamp = MIN(r->origin.end_stamp + 1, STAMP_MAX);
        }
    }
}

static const char *advice_on(const struct family *f, const struct relative *own, const struct relative *rival)
{
    if (family_descends(f, own, rival)) {
        return "This cluster has replaced that one, which has run again. Stop that one. Remove its folder only "
               "when you no longer need "
               "the times before the restore";
    }
    if (family_descends(f, rival, own)) {
        return "That cluster was restored from this one, and both have run. Stop the one that is not in use. If "
               "that cluster was only a "
               "trial, move its folder away";
    }
    return "If that cluster runs, give it another backup.to. Then move its folder away";
}

static void look_for_rivals(const struct family *f, const struct relative *own, struct survey *out)
{
    for (const struct relative *r = f->clusters; r < f->clusters + f->count; r++) {
        if (r != own && family_is_head(f, r)) {
            (void)snprintf(out->warning, sizeof(out->warning),
                           "%.82s is there too, so a restore of this cluster needs --cluster-id %016" PRIx64 ". %s",
                           archive_folder_name(&r->folder).text, own->folder.cluster_id, advice_on(f, own, r));
            return;
        }
    }
}

/* Write the file that names the cluster's origin, if it is missing. *written: this call wrote it, so `f` lacks it. */
static enum err record_origin(struct bucket *bucket, const struct family *f, const struct survey_order *order,
                              bool *written, struct problem *problem)
{
    const struct relative *own = family_member(f, order->folder.cluster_id);
    const struct relative *old = family_member(f, order->origin.cluster_id);
    /* A guessed origin is recorded, too: retention removes the files that it was guessed from. */
    struct archive_origin origin = order->origin.cluster_id == 0 && own != NULL ? own->origin : order->origin;
    *written = origin.cluster_id != 0 && (own == NULL || !own->origin_is_recorded);
    if (!*written) {
        return OK;
    }
    if (origin.end_stamp == 0 && old != NULL) { /* a recovery and the restore of a snapshot have not read the archive */
        origin.end_stamp = catalog_end(&old->catalog).stamp;
    }
    return bucket_put(bucket, archive_origin_name(&order->folder, &origin).text, view_of("", 0), problem);
}

enum err survey_archive(struct bucket *bucket, const struct survey_order *order, struct survey *out,
                        struct problem *problem)
{
    struct family f;
    bool written = false;
    *out = (struct survey){0};
    enum err error = family_read(bucket, order->folder.label, &f, problem);
    if (error == OK) {
        error = record_origin(bucket, &f, order, &written, problem);
    }
    const struct relative *own = family_member(&f, order->folder.cluster_id);
    if (error == OK && own != NULL) {
        look_at_chain(&own->catalog, order, out);
        look_at_successors(&f, order->folder.cluster_id, out);
    }
    if (error == OK && own != NULL && !written) {
        look_for_rivals(&f, own, out);
    }
    ASSERT(out->copy.stamp <= order->end.stamp && (out->copy.stamp == 0 || out->true_end.stamp == 0));
    family_free(&f);
    return error;
}

static void count_file(void *count, const char *name, uint64_t bytes)
{
    UNUSED(name);
    UNUSED(bytes);
    (*(size_t *)count)++;
}

enum err survey_access(struct bucket *bucket, const struct archive_folder *folder, bool has_copy,
                       struct problem *problem)
{
    char copies[sizeof(struct archive_name) + sizeof("full/")];
    size_t count = 0;
    (void)snprintf(copies, sizeof(copies), "%sfull/", archive_folder_name(folder).text);
    enum err error = bucket_list(bucket, copies, count_file, &count, problem);
    if (error != OK) {
        return error;
    }
    if (has_copy && count == 0) {
        problem_set(problem, "this machine sees no file in %s; check that all nodes have the same archive", copies);
        return ERR_NOT_FOUND;
    }
    /* The folder of the copies belongs to the user of another service, who may not let this one write. */
    return bucket_check(bucket, has_copy ? copies : "", problem);
}
