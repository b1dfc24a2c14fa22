/* SPDX-License-Identifier: Apache-2.0 */
/* import_source.c: see import_source.h. */
#include "import_source.h"

#include "pair_json.h"
#include "tree_layout.h"
#include "tree_mark.h"
#include "tree_walk.h"
#include "cli/keys/key_range.h"
#include "cli/output/escape.h"
#include "text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define START_BYTES ((size_t)1 << 20) /* of a JSON text; they are checked before the rest is read */

/* ---- a file of JSON ------------------------------------------------------------------------------------------ */

static enum err reject_too_large(const char *name, struct problem *problem)
{
    return pair_mistake(problem, (struct pair_origin){.file = name},
                        "it is larger than %zu GiB; split it, or export and import narrower prefixes",
                        PAIR_JSON_BYTES_MAX >> 30);
}

/* Read a whole file, unless its start or its size shows that it cannot be imported. A wrong file may be huge. */
static enum err read_text(const struct pair_list *list, int file, const char *name, struct view base,
                          struct buffer *text, struct problem *problem)
{
    struct stat facts;
    if (tree_read_all(file, START_BYTES, text)) {
        return OK;
    }
    if (errno != EFBIG) {
        return tree_problem(problem, name);
    }
    enum err error = pair_json_check_start(list->prefix, name, view_of(text->data, text->size), base, problem);
    if (error != OK) {
        return error;
    }
    if (fstat(file, &facts) == 0 && S_ISREG(facts.st_mode) && (uint64_t)facts.st_size > PAIR_JSON_BYTES_MAX) {
        return reject_too_large(name, problem);
    }
    if (tree_read_on(file, PAIR_JSON_BYTES_MAX, text)) {
        return OK;
    }
    return errno == EFBIG ? reject_too_large(name, problem) : tree_problem(problem, name);
}

/* base: comes before each key of the file. */
static enum err read_json(struct pair_list *list, int file, const char *name, struct view base, struct problem *problem)
{
    struct buffer text = {0};
    enum err error = read_text(list, file, name, base, &text, problem);
    if (error == OK) {
        error = pair_json_read(list, name, view_of(text.data, text.size), base, problem);
    }
    buffer_free(&text);
    return error;
}

/* ---- a directory tree ---------------------------------------------------------------------------------------- */

struct tree_reading {
    struct pair_list *list;
    struct buffer key, content;
};

static enum err reject_incomplete(const char *marker, struct problem *problem)
{
    return pair_mistake(problem, (struct pair_origin){.file = marker},
                        "an export into this directory was interrupted or is still running; export again");
}

/* The directory may be a part of an exported tree, so this also looks at all directories above it. */
static enum err check_complete(const char *directory, struct problem *problem)
{
    char path[PATH_MAX], marker[PATH_MAX + sizeof(TREE_INCOMPLETE)];
    if (realpath(directory, path) == NULL) {
        return OK; /* a parent is not accessible; read_file still finds a marker inside */
    }
    for (char *end = path + strlen(path); end != NULL; end = strrchr(path, '/')) {
        *end = '\0';
        (void)snprintf(marker, sizeof(marker), "%s/%s", path, TREE_INCOMPLETE);
        if (access(marker, F_OK) == 0) {
            return reject_incomplete(marker, problem);
        }
    }
    return OK;
}

/* Whether the mark in the directory `path` says that its subdirectory `below`, which may be "", is this prefix. */
static bool is_marked_as(const char *path, const char *below, struct view prefix)
{
    struct buffer key = {0};
    int folder = open(path[0] != '\0' ? path : "/", O_PATH | O_DIRECTORY | O_CLOEXEC);
    bool is_same = folder >= 0 && tree_layout_key_of(below, &key);
    if (below[0] != '\0') {
        buffer_u8(&key, '/');
    }
    is_same = is_same && tree_mark_compare(folder, view_of(key.data, key.size), prefix) == TREE_MARK_SAME_PREFIX;
    if (folder >= 0) {
        (void)close(folder);
    }
    buffer_free(&key);
    return is_same;
}

/* Whether the directory was exported from this prefix, alone or as a part of a larger tree. */
static bool is_export_of(const char *directory, struct view prefix)
{
    char whole[PATH_MAX], parent[PATH_MAX];
    if (is_marked_as(directory, "", prefix)) {
        return true;
    }
    if (realpath(directory, whole) == NULL) {
        return false;
    }
    text_copy(parent, sizeof(parent), whole);
    for (char *end = strrchr(parent, '/'); end != NULL; end = strrchr(parent, '/')) {
        *end = '\0';
        if (is_marked_as(parent, whole + strlen(parent) + 1, prefix)) {
            return true;
        }
    }
    return false;
}

static enum err read_long_keys(struct pair_list *list, const struct tree_item *item, struct problem *problem)
{
    int file = openat(item->folder, item->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0) {
        return tree_problem(problem, item->shown);
    }
    enum err error = read_json(list, file, item->shown, list->prefix, problem);
    (void)close(file);
    return error;
}

static enum err read_file(struct tree_reading *r, const struct tree_item *item, struct problem *problem)
{
    if (strcmp(item->name, TREE_INCOMPLETE) == 0) {
        return reject_incomplete(item->shown, problem);
    }
    if (strcmp(item->path, TREE_LONG_KEYS) == 0) {
        return read_long_keys(r->list, item, problem);
    }
    if (!tree_read_file(item->folder, item->name, PAIR_BYTES_MAX, &r->content)) {
        return tree_problem(problem, item->shown);
    }
    struct view content = view_of(r->content.data, r->content.size);
    const struct pair_origin origin = {.file = pair_list_keep_name(r->list, item->shown)};
    r->key.size = 0;
    buffer_append(&r->key, r->list->prefix.data, r->list->prefix.size);
    if (!tree_layout_key_of(item->path, &r->key)) {
        return pair_mistake(problem, origin, "expected two hexadecimal digits after %%; a percent sign is %%25");
    }
    return pair_list_add(r->list, view_of(r->key.data, r->key.size), content, origin, problem);
}

static enum err read_item(void *context, const struct tree_item *item, struct problem *problem)
{
    switch (item->kind) {
    case TREE_FILE:
        return read_file(context, item, problem);
    case TREE_OTHER:
        return pair_mistake(problem, (struct pair_origin){.file = item->shown},
                            "it is a symbolic link or a special file; expected a regular file or a directory");
    case TREE_HIDDEN:
        if (text_after(item->name, ".git") == NULL && text_after(item->name, ".holdfast-") == NULL) {
            fprintf(stderr, "holdfastctl: %s is left out; to import it, replace the leading dot with %%2E\n",
                    escape_line(item->shown).text);
        }
        break;
    case TREE_FOLDER:
        break;
    }
    return OK;
}

static enum err read_tree(struct pair_list *list, int root, const char *directory, struct problem *problem)
{
    struct tree_reading r = {.list = list};
    cli_warn_of_open_prefix(list->prefix, "file names are appended to it directly");
    enum err error = check_complete(directory, problem);
    if (error == OK) {
        error = tree_walk(root, directory, read_item, &r, problem);
    }
    if (error == OK && is_export_of(directory, list->prefix)) {
        pair_list_cover_prefix(list, list->prefix);
    }
    list->is_tree = true;
    buffer_free(&r.key);
    buffer_free(&r.content);
    return error;
}

/* ---- either of them ------------------------------------------------------------------------------------------ */

static enum err read_path(struct pair_list *list, const char *path, struct problem *problem)
{
    struct stat facts;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return tree_problem(problem, path);
    }
    bool is_tree = fstat(file, &facts) == 0 && S_ISDIR(facts.st_mode);
    enum err error =
        is_tree ? read_tree(list, file, path, problem) : read_json(list, file, path, view_of_text(""), problem);
    (void)close(file);
    return error;
}

enum err import_source_read(struct pair_list *list, const char *path, struct problem *problem)
{
    enum err error = strcmp(path, "-") == 0 ? read_json(list, STDIN_FILENO, "standard input", view_of_text(""), problem)
                                            : read_path(list, path, problem);
    if (error != OK) {
        return error;
    }
    return pair_list_sort(list, problem);
}
