/* SPDX-License-Identifier: Apache-2.0 */
/* tree_export.c: see tree_export.h. */
#include "tree_export.h"

#include "pair_json.h"
#include "tree_layout.h"
#include "tree_mark.h"
#include "tree_walk.h"
#include "cli/output/escape.h"
#include "cli/output/progress.h"
#include "cli/restore/restore_batch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PART_NAME ".holdfast-part" /* of a file while it is written */
/* Values may be secrets, so what the export creates is private, like a snapshot. */
#define FILE_MODE       0600
#define FOLDER_MODE     0700
#define INCOMPLETE_TEXT "holdfastctl export has not finished writing this directory. Run it again.\n"

struct exporting {
    struct tree_export *job;
    struct tree_layout layout;
    int root;
    bool is_marked;
    uint64_t strangers; /* files that are no keys */
    struct buffer old;  /* the content of the file that is compared */
};

/* ---- what is there ------------------------------------------------------------------------------------------- */

static bool is_wanted_file(const struct exporting *e, const char *path)
{
    if (strcmp(path, TREE_LONG_KEYS) == 0) {
        return e->layout.long_count > 0;
    }
    if (strcmp(path, TREE_INCOMPLETE) == 0) {
        return true;
    }
    const struct tree_entry *entry = tree_layout_find(&e->layout, path);
    return entry != NULL && !entry->is_folder;
}

static bool is_stranger(const struct exporting *e, const struct tree_item *item)
{
    return item->kind == TREE_OTHER || (item->kind == TREE_FILE && !is_wanted_file(e, item->path));
}

/* The first walk, which changes nothing. */
static enum err look_at(void *context, const struct tree_item *item, struct problem *problem)
{
    struct exporting *e = context;
    if (!e->is_marked && item->kind != TREE_HIDDEN) {
        return pair_mistake(problem, (struct pair_origin){.file = e->job->directory},
                            "it is not empty, and no export has made it. To let export overwrite its files, create "
                            "the file " TREE_MARK " there");
    }
    if (!e->job->prunes && is_stranger(e, item)) {
        restore_list_key(e->job->files, "no key", view_of_text(item->path), "");
        e->strangers++;
    }
    return OK;
}

/* The second walk. A folder goes only if it is empty. */
static enum err clear(void *context, const struct tree_item *item, struct problem *problem)
{
    struct exporting *e = context;
    if (item->kind == TREE_FOLDER && (e->job->prunes || is_wanted_file(e, item->path))) {
        (void)unlinkat(item->folder, item->name, AT_REMOVEDIR);
    }
    if (!e->job->prunes || !is_stranger(e, item)) {
        return OK;
    }
    if (unlinkat(item->folder, item->name, 0) != 0) {
        return tree_problem(problem, item->shown);
    }
    restore_list_key(e->job->files, "delete", view_of_text(item->path), "");
    e->job->deleted++;
    return OK;
}

/* ---- writing. A function that returns false or -1 leaves the cause in errno ---------------------------------- */

static void close_keeping_errno(int file)
{
    int cause = errno;
    (void)close(file);
    errno = cause;
}

/* Open the folder of a path, and make it if it is missing. *path becomes the name in that folder. */
static int open_folder(int root, const char **path)
{
    int folder = fcntl(root, F_DUPFD_CLOEXEC, 0);
    const char *slash = NULL;
    while (folder >= 0 && (slash = strchr(*path, '/')) != NULL) {
        const int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
        char name[TREE_PATH_MAX + 1];
        (void)snprintf(name, sizeof(name), "%.*s", (int)(slash - *path), *path);
        ASSERT(name[0] != '.');
        int inner = openat(folder, name, flags);
        if (inner < 0 && errno == ENOENT && mkdirat(folder, name, FOLDER_MODE) == 0) {
            inner = openat(folder, name, flags);
        }
        close_keeping_errno(folder);
        folder = inner;
        *path = slash + 1;
    }
    return folder;
}

static bool write_whole(int file, struct view content)
{
    while (content.size > 0) {
        ssize_t count = write(file, content.data, content.size);
        if (count < 0) {
            return false;
        }
        content = view_of(content.data + count, content.size - (size_t)count);
    }
    return true;
}

/* old: of the file that is replaced, whose rights the new one gets; NULL: there is none. */
static bool replace_file(int folder, const char *name, struct view content, const struct stat *old)
{
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    const mode_t mode = old != NULL ? old->st_mode & 0777 : FILE_MODE;
    int file = openat(folder, PART_NAME, flags, mode);
    if (file < 0 && errno == EEXIST && unlinkat(folder, PART_NAME, 0) == 0) {
        file = openat(folder, PART_NAME, flags, mode);
    }
    if (file < 0) {
        return false;
    }
    if (old != NULL) {
        (void)fchmod(file, mode); /* against the umask; some file systems have no rights */
    }
    if (!write_whole(file, content)) {
        close_keeping_errno(file);
    } else if (close(file) == 0 && renameat(folder, PART_NAME, folder, name) == 0) {
        return true;
    }
    int cause = errno;
    (void)unlinkat(folder, PART_NAME, 0);
    errno = cause;
    return false;
}

static bool update_file(struct exporting *e, int folder, const char *name, const char *path, struct view content)
{
    struct stat old;
    bool exists = fstatat(folder, name, &old, AT_SYMLINK_NOFOLLOW) == 0;
    if (exists && tree_read_file(folder, name, content.size, &e->old) &&
        view_equal(view_of(e->old.data, e->old.size), content)) {
        e->job->same++;
        return true;
    }
    if (!replace_file(folder, name, content, exists ? &old : NULL)) {
        return false;
    }
    if (exists) {
        restore_list_key(e->job->files, "change", view_of_text(path), "");
        e->job->changed++;
    } else {
        e->job->created++;
    }
    return true;
}

static enum err problem_at(const struct exporting *e, const char *path, struct problem *problem)
{
    const char *cause = strerror(errno);
    problem_set(problem, "%s/%s: %s", escape_line(e->job->directory).text, path, cause);
    return ERR_IO;
}

static enum err write_file(struct exporting *e, const char *path, struct view content, struct problem *problem)
{
    const char *name = path;
    int folder = open_folder(e->root, &name);
    if (folder < 0) {
        return problem_at(e, path, problem);
    }
    ASSERT(name[0] != '.');
    enum err error = update_file(e, folder, name, path, content) ? OK : problem_at(e, path, problem);
    (void)close(folder);
    return error;
}

static enum err write_long_keys(struct exporting *e, struct problem *problem)
{
    const struct pair_list *list = e->job->list;
    char *text = NULL;
    size_t size = 0;
    FILE *lines = open_memstream(&text, &size);
    if (lines == NULL) {
        return problem_at(e, TREE_LONG_KEYS, problem);
    }
    struct pair_json_writer writer = {.out = lines};
    for (size_t i = 0; i < list->count; i++) {
        const struct pair *pair = &list->pairs[i];
        if (e->layout.paths[i] == NULL) {
            struct view key = view_of(pair->key.data + list->prefix.size, pair->key.size - list->prefix.size);
            pair_json_write(&writer, key, pair->value);
        }
    }
    pair_json_finish(&writer);
    bool is_whole = !ferror(lines);
    is_whole = fclose(lines) == 0 && is_whole;
    enum err error =
        is_whole ? write_file(e, TREE_LONG_KEYS, view_of(text, size), problem) : problem_at(e, TREE_LONG_KEYS, problem);
    free(text);
    return error;
}

static enum err write_files(struct exporting *e, struct problem *problem)
{
    const struct pair_list *list = e->job->list;
    uint64_t reported_ms = 0;
    for (size_t i = 0; i < list->count; i++) {
        const char *path = e->layout.paths[i];
        enum err error = path != NULL ? write_file(e, path, list->pairs[i].value, problem) : OK;
        if (error != OK) {
            return error;
        }
        if (progress_is_due(&reported_ms)) {
            fprintf(stderr, "holdfastctl: %zu of %zu keys are in files so far\n", i + 1, list->count);
        }
    }
    return e->layout.long_count > 0 ? write_long_keys(e, problem) : OK;
}

static enum err change_files(struct exporting *e, struct problem *problem)
{
    if (!replace_file(e->root, TREE_INCOMPLETE, view_of_text(INCOMPLETE_TEXT), NULL)) {
        return problem_at(e, TREE_INCOMPLETE, problem);
    }
    (void)fsync(e->root); /* some file systems do not support it for a directory */
    enum err error = tree_walk(e->root, e->job->directory, clear, e, problem);
    if (error == OK) {
        error = write_files(e, problem);
    }
    /* Without syncfs, a power cut could leave empty files in a tree that looks complete. */
    if (error == OK && (syncfs(e->root) != 0 || unlinkat(e->root, TREE_INCOMPLETE, 0) != 0)) {
        error = problem_at(e, TREE_INCOMPLETE, problem);
    }
    return error;
}

static enum err write_mark(const struct exporting *e, struct problem *problem)
{
    struct buffer text = {0};
    tree_mark_text(e->job->list->prefix, &text);
    bool is_written = replace_file(e->root, TREE_MARK, view_of(text.data, text.size), NULL);
    enum err error = is_written ? OK : problem_at(e, TREE_MARK, problem);
    buffer_free(&text);
    return error;
}

static enum err update_tree(struct exporting *e, struct problem *problem)
{
    const char *directory = e->job->directory;
    enum tree_mark mark = tree_mark_compare(e->root, view_of_text(""), e->job->list->prefix);
    if (mark == TREE_MARK_OTHER_PREFIX) {
        return pair_mistake(
            problem, (struct pair_origin){.file = directory},
            "it is the export of another prefix than %s. Choose another directory, or empty its file " TREE_MARK
            " to overwrite it",
            pair_quote(e->job->list->prefix).text);
    }
    e->is_marked = mark != TREE_MARK_MISSING;
    enum err error = tree_walk(e->root, directory, look_at, e, problem);
    if (error != OK) {
        return error;
    }
    if (e->strangers > 0) {
        return pair_mistake(problem, (struct pair_origin){.file = directory},
                            "%" PRIu64 " files do not match any key under the prefix; move them away, or delete them "
                            "with --prune",
                            e->strangers);
    }
    error = mark == TREE_MARK_SAME_PREFIX ? OK : write_mark(e, problem);
    return error == OK ? change_files(e, problem) : error;
}

enum err tree_export_run(struct tree_export *job, struct problem *problem)
{
    if (mkdir(job->directory, FOLDER_MODE) != 0 && errno != EEXIST) {
        return tree_problem(problem, job->directory);
    }
    struct exporting e = {.job = job, .root = open(job->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (e.root < 0) {
        return tree_problem(problem, job->directory);
    }
    tree_layout_init(&e.layout, job->list);
    enum err error = update_tree(&e, problem);
    tree_layout_free(&e.layout);
    buffer_free(&e.old);
    (void)close(e.root);
    return error;
}
