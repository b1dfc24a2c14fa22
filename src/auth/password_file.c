/* SPDX-License-Identifier: Apache-2.0 */
/* password_file.c: see password_file.h. */
#include "password_file.h"

#include "password.h"
#include "text.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BYTES 128
_Static_assert(READ_BYTES > 3 + PASSWORD_MAX + 2, "holds a byte-order mark, the longest password and CRLF");
_Static_assert(PASSWORD_MAX == 72, "a message names the limit");

/* Returns NULL, or what is wrong with the first line. */
static const char *parse(struct view text, char out[PASSWORD_MAX + 1])
{
    const uint8_t *end = memchr(text.data, '\n', text.size);
    if (end != NULL) {
        text.size = (size_t)(end - text.data);
    }
    if (text.size > 0 && text.data[text.size - 1] == '\r') {
        text.size--;
    }
    const char *why = text_begin(&text);
    if (why != NULL) {
        return why;
    }
    if (text.size == 0) {
        return "the first line is empty; expected a password";
    }
    if (text.size > PASSWORD_MAX) {
        return "the first line is too long; expected a password of at most 72 bytes";
    }
    return password_copy(text, out) ? NULL : "the first line has a zero byte; expected a password";
}

/* Takes the time and the contents from one descriptor, so that they belong together even if a link is swapped. */
static const char *read_open_file(int fd, struct password_file *out)
{
    struct stat facts;
    uint8_t start[READ_BYTES];
    if (fstat(fd, &facts) != 0) {
        return strerror(errno);
    }
    if (!S_ISREG(facts.st_mode)) {
        return "not a regular file";
    }
    ssize_t size = read(fd, start, sizeof(start));
    if (size < 0) {
        return strerror(errno);
    }
    const char *why = parse(view_of(start, (size_t)size), out->password);
    explicit_bzero(start, sizeof(start));
    if (why == NULL) {
        out->modified_ms = (uint64_t)MAX(facts.st_mtim.tv_sec, 0) * 1000 + (uint64_t)facts.st_mtim.tv_nsec / 1000000;
    }
    return why;
}

enum err password_file_read(const char *path, struct password_file *out, struct problem *problem)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a pipe must not block */
    const char *why = fd < 0 ? strerror(errno) : read_open_file(fd, out);
    if (fd >= 0) {
        (void)close(fd);
    }
    if (why != NULL) {
        problem_set(problem, "auth.root_password_file %s: %s", path, why);
        return ERR_CONFIG;
    }
    ASSERT(out->password[0] != '\0');
    return OK;
}
