/* SPDX-License-Identifier: Apache-2.0 */
/* bucket.c: see bucket.h. It checks names and words the problems. bucket_directory.c and bucket_s3.c do the work. */
#include "bucket_kind.h"
#include "s3_http.h"
#include "s3_process.h"

#include <string.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./"

bool bucket_is_name(const char *name)
{
    size_t size = strspn(name, NAME_CHARACTERS);
    return size > 0 && size <= BUCKET_NAME_MAX && name[size] == '\0' && name[0] != '.' && name[0] != '/' &&
           name[size - 1] != '/' && strstr(name, "/.") == NULL && strstr(name, "//") == NULL;
}

enum err bucket_open(const struct config_backup *settings, struct bucket **out, struct problem *problem)
{
    if (settings->to[0] == '\0') {
        problem_set(problem, "the configuration names no archive; expected backup = { to = \"/srv/backup\"; };");
        return ERR_CONFIG;
    }
    s3_process_prepare();
    *out = mem_alloc(sizeof(**out));
    **out = (struct bucket){.kind = settings->to[0] == '/' ? &bucket_directory : &bucket_s3, .settings = settings};
    return OK;
}

void bucket_close(struct bucket **b)
{
    if (*b != NULL) {
        s3_http_close((*b)->connection);
    }
    mem_free(*b);
    *b = NULL;
}

/* Puts the action and the file before the reason that `problem` has. */
static enum err explain(const struct bucket *b, enum err error, const char *action, const char *name,
                        struct problem *problem)
{
    if (error != OK) {
        const char *place = b->settings->to;
        const struct problem why = *problem;
        problem_set(problem, "cannot %s %s%s%s: %s", action, place,
                    name[0] == '\0' || place[strlen(place) - 1] == '/' ? "" : "/", name, why.text);
    }
    return error;
}

static enum err refuse_name(struct problem *why)
{
    problem_set(why, "no file of an archive has such a name");
    return ERR_IO;
}

enum err bucket_put(struct bucket *b, const char *name, struct view content, struct problem *problem)
{
    enum err error = ERR_IO;
    if (content.size > BUCKET_FILE_BYTES_MAX) {
        problem_set(problem, "it has more than %zu bytes, and could not be read again", BUCKET_FILE_BYTES_MAX);
    } else {
        error = bucket_is_name(name) ? b->kind->put(b, name, content, problem) : refuse_name(problem);
    }
    return explain(b, error, "write", name, problem);
}

enum err bucket_get(struct bucket *b, const char *name, struct buffer *out, struct problem *problem)
{
    out->size = 0;
    enum err error = bucket_is_name(name) ? b->kind->get(b, name, out, problem) : refuse_name(problem);
    if (error == ERR_TOO_LARGE) {
        problem_set(problem, "it has more than %zu bytes, so holdfast did not write it", BUCKET_FILE_BYTES_MAX);
    }
    return explain(b, error, "read", name, problem);
}

enum err bucket_remove(struct bucket *b, const char *name, struct problem *problem)
{
    enum err error = bucket_is_name(name) ? b->kind->remove(b, name, problem) : refuse_name(problem);
    return explain(b, error, "remove", name, problem);
}

static bool is_folder(const char *folder)
{
    size_t size = strlen(folder);
    return size == 0 || (size <= BUCKET_NAME_MAX && folder[size - 1] == '/');
}

enum err bucket_check(struct bucket *b, const char *folder, struct problem *problem)
{
    ASSERT(is_folder(folder));
    return explain(b, b->kind->check(b, folder, problem), "write to", folder, problem);
}

enum err bucket_list(struct bucket *b, const char *folder, bucket_file_fn *each, void *context, struct problem *problem)
{
    ASSERT(is_folder(folder));
    return explain(b, b->kind->list(b, folder, each, context, problem), "list", folder, problem);
}
