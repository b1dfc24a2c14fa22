/* SPDX-License-Identifier: Apache-2.0 */
/* secret_file.c: see secret_file.h. */
#include "secret_file.h"

#include "text.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIPES_MAX 2 /* the private key, and the credentials for S3 */

/*
 * The contents of the pipes that have been read, because a pipe cannot be read twice. They stay until the process ends,
 * and a child of fork() inherits them.
 */
static struct {
    char *path;
    struct bytes content;
} pipes[PIPES_MAX];

/* Returns 0 or a value of errno. */
static int read_all(int fd, struct bytes *out)
{
    uint8_t *data = mem_alloc(SECRET_FILE_BYTES_MAX + 1);
    size_t size = 0;
    int number = 0;
    for (ssize_t got = 1; got != 0 && number == 0;) {
        got = read(fd, data + size, SECRET_FILE_BYTES_MAX + 1 - size);
        if (got < 0 && errno != EINTR) {
            number = errno;
        }
        size += got > 0 ? (size_t)got : 0;
        if (size > SECRET_FILE_BYTES_MAX) {
            number = EFBIG;
        }
    }
    if (number == 0) {
        *out = bytes_copy(view_of(data, size));
    }
    explicit_bzero(data, size);
    mem_free(data);
    return number;
}

/* Returns 0 or a value of errno. */
static int read_or_recall(const char *path, struct bytes *out)
{
    size_t place = 0;
    for (; place < PIPES_MAX && pipes[place].path != NULL; place++) {
        if (strcmp(pipes[place].path, path) == 0) {
            *out = bytes_copy(bytes_view(&pipes[place].content));
            return 0;
        }
    }
    bool is_input = strcmp(path, "-") == 0;
    int fd = is_input ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    struct stat facts;
    bool is_pipe = is_input || (fstat(fd, &facts) == 0 && !S_ISREG(facts.st_mode));
    int number = read_all(fd, out);
    if (!is_input) {
        (void)close(fd);
    }
    if (number == 0 && is_pipe && place < PIPES_MAX) {
        pipes[place].path = mem_strdup(path);
        pipes[place].content = bytes_copy(bytes_view(out));
    }
    return number;
}

enum err secret_file_open(const char *path, struct secret_file *out, struct problem *problem)
{
    *out = (struct secret_file){.name = strcmp(path, "-") == 0 ? "standard input" : path};
    int number = read_or_recall(path, &out->content);
    if (number != 0) {
        problem_set(problem, "%s cannot be read: %s", out->name, strerror(number));
        return ERR_CONFIG;
    }
    out->rest = bytes_view(&out->content);
    const char *encoding = text_begin(&out->rest);
    if (encoding != NULL) {
        problem_set(problem, "%s is %s", out->name, encoding);
        secret_file_close(out);
        return ERR_CONFIG;
    }
    return OK;
}

struct view secret_file_trim(struct view text)
{
    while (text.size > 0 && isspace(text.data[0])) {
        text = view_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && isspace(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

bool secret_file_next(struct secret_file *file, struct view *line)
{
    while (file->rest.size > 0) {
        const uint8_t *end = memchr(file->rest.data, '\n', file->rest.size);
        size_t size = end != NULL ? (size_t)(end + 1 - file->rest.data) : file->rest.size;
        *line = view_of(file->rest.data, size);
        file->rest = view_of(file->rest.data + size, file->rest.size - size);
        file->line++;
        (void)text_begin(line); /* files that were joined have a byte-order mark in the middle */
        *line = secret_file_trim(*line);
        if (line->size > 0 && line->data[0] != '#' && line->data[0] != ';') {
            return true;
        }
    }
    return false;
}

void secret_file_close(struct secret_file *file)
{
    if (file->content.size > 0) {
        explicit_bzero(file->content.data, file->content.size);
    }
    bytes_free(&file->content);
    file->rest = view_of("", 0);
}
