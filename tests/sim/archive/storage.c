/* SPDX-License-Identifier: Apache-2.0 */
/* storage.c: the bucket of the simulation, in memory. It takes the place of bucket_directory.c. */
#include "world.h"

#include "cli/backup/archive_file.h"
#include "cli/backup/storage/bucket_kind.h"

#include <string.h>

#define CALL_MS_MAX 60
#define LIST_MS     1200
#define PAGES       3 /* of a list. Files come and go between them */

struct stored {
    char name[BUCKET_NAME_MAX + 1];
    struct archive_file file; /* all 0 for other names */
    struct bytes content;
    int64_t stored_ms;
};

static struct stored **files; /* sorted by name */
static size_t file_count, file_capacity;

static size_t place_of(const char *name)
{
    size_t low = 0, high = file_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(files[middle]->name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool has_name(size_t at, const char *name)
{
    return at < file_count && strcmp(files[at]->name, name) == 0;
}

static void remove_at(size_t at)
{
    bytes_free(&files[at]->content);
    mem_free(files[at]);
    memmove(&files[at], &files[at + 1], (--file_count - at) * sizeof(struct stored *));
}

/* ---- faults ---------------------------------------------------------------------------------------- */

/* Half of the time of a call. A slow call ends when the fault does. */
static enum err travel(bool list, struct problem *why)
{
    const struct machine *m = process_machine();
    if (m == NULL) {
        return OK;
    }
    process_sleep(list ? LIST_MS / PAGES / 2 : pick(1, CALL_MS_MAX / 2));
    for (int64_t waited_ms = 0;; waited_ms += SECOND_MS) {
        int64_t slow_ms =
            list ? (m->storage.list_ms + world.storage.list_ms) / PAGES : m->storage.call_ms + world.storage.call_ms;
        if (!m->storage.hangs && !world.storage.hangs && waited_ms >= slow_ms / 2) {
            break;
        }
        process_sleep(SECOND_MS);
    }
    problem_set(why, "the storage does not answer");
    return m->storage.fails || world.storage.fails ? ERR_IO : OK;
}

static enum err answer(struct problem *why)
{
    const struct machine *m = process_machine();
    enum err error = travel(false, why);
    bool lost = m != NULL && (m->storage.loses_answers || world.storage.loses_answers) && one_in(2);
    return lost ? ERR_IO : error;
}

/* ---- the kind of bucket ---------------------------------------------------------------------------- */

static void note_file(const struct archive_file *f)
{
    struct model *c = process_machine()->cluster;
    c->stored_first_ms = c->stored_first_ms > world.rival_since_ms ? c->stored_first_ms : world.now_ms;
    c->stored_ms = world.now_ms;
    c->changes_stored_ms = f->begun_ms == 0 ? world.now_ms : c->changes_stored_ms;
    if (f->last) {
        c->copy_stored_ms = world.now_ms;
        c->copied_revision = f->until.revision;
        if (c == world.production) {
            promises_note_copy();
        }
    }
}

static enum err put(struct bucket *b, const char *name, struct view content, struct problem *why)
{
    UNUSED(b);
    if (process_machine() == NULL) {
        fail("a command of the operator writes %s", name);
    }
    if (travel(false, why) != OK) {
        return ERR_IO;
    }
    size_t at = place_of(name);
    if (!has_name(at, name)) {
        struct stored *s = mem_zalloc(sizeof(*s));
        (void)snprintf(s->name, sizeof(s->name), "%s", name);
        s->content = bytes_copy(content);
        s->stored_ms = world.now_ms;
        ARRAY_RESERVE(files, file_capacity, file_count + 1);
        memmove(&files[at + 1], &files[at], (file_count++ - at) * sizeof(struct stored *));
        files[at] = s;
        say("stored %.*s", (int)MIN(strlen(name), (size_t)96), name);
        if (archive_file_parse(name, &s->file)) {
            note_file(&s->file);
        }
    }
    return answer(why);
}

static enum err get(struct bucket *b, const char *name, struct buffer *out, struct problem *why)
{
    UNUSED(b);
    if (travel(false, why) != OK) {
        return ERR_IO;
    }
    size_t at = place_of(name);
    if (!has_name(at, name)) {
        return ERR_NOT_FOUND;
    }
    buffer_append(out, files[at]->content.data, files[at]->content.size);
    return answer(why);
}

static enum err remove_file(struct bucket *b, const char *name, struct problem *why)
{
    UNUSED(b);
    if (travel(false, why) != OK) {
        return ERR_IO;
    }
    size_t at = place_of(name);
    if (has_name(at, name) && world.now_ms - files[at]->stored_ms < world.lock_ms) {
        problem_set(why, "the file is locked");
        return ERR_IO;
    }
    if (has_name(at, name)) {
        say("removed %.*s", (int)MIN(strlen(name), (size_t)96), name);
        remove_at(at);
    }
    return answer(why);
}

static enum err check(struct bucket *b, const char *folder, struct problem *why)
{
    UNUSED(b);
    UNUSED(folder);
    return travel(false, why) == OK ? answer(why) : ERR_IO;
}

static enum err list(struct bucket *b, const char *folder, bucket_file_fn *each, void *context, struct problem *why)
{
    UNUSED(b);
    char last[BUCKET_NAME_MAX + 1];
    (void)snprintf(last, sizeof(last), "%s", folder);
    for (size_t page = 1; page <= PAGES; page++) {
        if (travel(true, why) != OK) {
            return ERR_IO;
        }
        size_t at = place_of(last);
        at += has_name(at, last);
        size_t end = page == PAGES ? file_count : MIN(at + file_count / PAGES, file_count);
        for (; at < end && strncmp(files[at]->name, folder, strlen(folder)) == 0; at++) {
            each(context, files[at]->name, files[at]->content.size);
            memcpy(last, files[at]->name, sizeof(last));
        }
        if (travel(true, why) != OK) {
            return ERR_IO;
        }
    }
    return OK;
}

const struct bucket_kind bucket_directory = {
    .put = put, .get = get, .remove = remove_file, .check = check, .list = list};

/* ---- for the scenario and the checks ------------------------------------------------------------------ */

void storage_remove_cluster(const struct model *c)
{
    const struct archive_folder folder = archive_folder_of(c->machines[0].config.cluster, c->id);
    const struct archive_name start = archive_folder_name(&folder);
    size_t at = place_of(start.text);
    while (at < file_count && strncmp(files[at]->name, start.text, strlen(start.text)) == 0) {
        remove_at(at);
    }
}

void storage_lose_file(struct model *c, bool only_damage)
{
    size_t chosen = file_count;
    int64_t young = 0;
    for (size_t at = 0; at < file_count; at++) {
        if (files[at]->file.folder.cluster_id == c->id && files[at]->stored_ms >= c->copy_stored_ms &&
            one_in(++young)) {
            chosen = at;
        }
    }
    if (chosen == file_count) {
        return;
    }
    say("lost %s", files[chosen]->name);
    c->lost_files = true;
    if (only_damage) {
        files[chosen]->content.data[pick(0, (int64_t)files[chosen]->content.size - 1)] ^= 1;
    } else {
        remove_at(chosen);
    }
}

int64_t storage_oldest_changes_ms(const struct model *c)
{
    int64_t oldest_ms = INT64_MAX;
    for (size_t at = 0; at < file_count; at++) {
        if (files[at]->file.folder.cluster_id == c->id && files[at]->file.begun_ms == 0) {
            oldest_ms = MIN(oldest_ms, files[at]->stored_ms);
        }
    }
    return oldest_ms;
}

size_t storage_copy_count(const struct model *c)
{
    size_t count = 0;
    for (size_t at = 0; at < file_count; at++) {
        const struct stored *s = files[at];
        bool locked = world.now_ms - s->stored_ms < world.lock_ms + 2 * DAY_MS && world.lock_ms > 0;
        count += s->file.folder.cluster_id == c->id && s->file.begun_ms != 0 && s->file.part == 0 && !locked;
    }
    return count;
}
