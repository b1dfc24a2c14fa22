/* SPDX-License-Identifier: Apache-2.0 */
/* tree_walk.c: see tree_walk.h. */
#include "tree_walk.h"

#include "cli/output/escape.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEPTH_MAX  256 /* of folders; each is open during the walk */
#define READ_BYTES ((size_t)64 << 10)

enum err tree_problem(struct problem *problem, const char *shown)
{
    const char *cause = strerror(errno);
    problem_set(problem, "%s: %s", escape_line(shown).text, cause);
    return ERR_IO;
}

bool tree_read_on(int file, size_t bytes_max, struct buffer *out)
{
    ssize_t count = 0;
    do {
        count = read(file, buffer_extend(out, READ_BYTES), READ_BYTES);
        out->size -= READ_BYTES - (count > 0 ? (size_t)count : 0);
        if (out->size > bytes_max) {
            errno = EFBIG;
            return false;
        }
    } while (count > 0);
    return count == 0;
}

bool tree_read_all(int file, size_t bytes_max, struct buffer *out)
{
    out->size = 0;
    return tree_read_on(file, bytes_max, out);
}

bool tree_read_file(int folder, const char *name, size_t bytes_max, struct buffer *out)
{
    int file = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0) {
        return false;
    }
    bool is_read = tree_read_all(file, bytes_max, out);
    int cause = errno;
    (void)close(file);
    errno = cause;
    return is_read;
}

struct walk {
    tree_visit_fn *visit;
    void *context;
    struct problem *problem;
    struct buffer shown; /* the directory and the path of the present item; a zero byte follows its end */
    size_t path_at;      /* where the path begins in it */
    size_t depth;
};

/* Keep `size` bytes of the shown path, and append the text. */
static const char *set_shown(struct walk *w, size_t size, const char *text)
{
    w->shown.size = size;
    buffer_append(&w->shown, text, strlen(text) + 1);
    w->shown.size--;
    return (const char *)w->shown.data;
}

static enum tree_kind kind_of(const char *name, mode_t mode)
{
    if (name[0] == '.') {
        return TREE_HIDDEN;
    }
    if (S_ISDIR(mode)) {
        return TREE_FOLDER;
    }
    return S_ISREG(mode) ? TREE_FILE : TREE_OTHER;
}

static enum err walk_folder(struct walk *w, int folder);

static enum err enter(struct walk *w, int folder, const char *name)
{
    if (w->depth == DEPTH_MAX) {
        errno = ENAMETOOLONG;
        return tree_problem(w->problem, (const char *)w->shown.data);
    }
    int inner = openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (inner < 0) {
        return tree_problem(w->problem, (const char *)w->shown.data);
    }
    (void)set_shown(w, w->shown.size, "/");
    w->depth++;
    enum err error = walk_folder(w, inner);
    w->depth--;
    (void)close(inner);
    return error;
}

/* folder_size: of the folder's shown path, with its last slash. */
static enum err walk_item(struct walk *w, int folder, size_t folder_size, const char *name)
{
    struct stat facts;
    const char *shown = set_shown(w, folder_size, name);
    if (fstatat(folder, name, &facts, AT_SYMLINK_NOFOLLOW) != 0) {
        return tree_problem(w->problem, shown);
    }
    struct tree_item item = {.kind = kind_of(name, facts.st_mode), .folder = folder, .name = name};
    enum err error = item.kind == TREE_FOLDER ? enter(w, folder, name) : OK;
    if (error != OK) {
        return error;
    }
    item.shown = set_shown(w, folder_size, name);
    item.path = item.shown + w->path_at;
    return w->visit(w->context, &item, w->problem);
}

static int is_content(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static enum err walk_folder(struct walk *w, int folder)
{
    struct dirent **entries = NULL;
    size_t folder_size = w->shown.size;
    int count = scandirat(folder, ".", &entries, is_content, alphasort);
    if (count < 0) {
        return tree_problem(w->problem, (const char *)w->shown.data);
    }
    enum err error = OK;
    for (int i = 0; i < count; i++) {
        if (error == OK) {
            error = walk_item(w, folder, folder_size, entries[i]->d_name);
        }
        free(entries[i]);
    }
    free(entries);
    return error;
}

enum err tree_walk(int root, const char *directory, tree_visit_fn *visit, void *context, struct problem *problem)
{
    struct walk w = {.visit = visit, .context = context, .problem = problem};
    size_t size = strlen(directory);
    ASSERT(size > 0);
    (void)set_shown(&w, 0, directory);
    (void)set_shown(&w, size, directory[size - 1] == '/' ? "" : "/");
    w.path_at = w.shown.size;
    enum err error = walk_folder(&w, root);
    buffer_free(&w.shown);
    return error;
}
