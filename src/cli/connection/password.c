/* SPDX-License-Identifier: Apache-2.0 */
/* password.c: see password.h. */
#include "password.h"

#include "text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define PASSWORD_BYTES_MAX 4096

char *password_take(const char *argument)
{
    union {
        const char *borrowed;
        char *bytes; /* the arguments of main may be changed */
    } in = {.borrowed = argument};
    char *password = mem_strdup(argument);
    explicit_bzero(in.bytes, strlen(argument));
    return password;
}

/* Byte by byte, because the command may read the rest of the input. `cancel` ends it without a line. NULL: *why says
 * why. */
static char *read_line(int fd, char cancel, const char **why)
{
    char line[PASSWORD_BYTES_MAX + 1] = "";
    size_t size = 0;
    ssize_t got = 0;
    char byte = '\n';
    while (size < PASSWORD_BYTES_MAX && (got = read(fd, &byte, 1)) == 1 && byte != '\n' && byte != cancel) {
        line[size++] = byte;
    }
    bool whole = size < PASSWORD_BYTES_MAX && byte != cancel;
    size -= size > 0 && line[size - 1] == '\r';
    line[size] = '\0';
    struct view text = view_of(line, size);
    *why = got < 0 ? strerror(errno) : text_begin(&text);
    if (*why == NULL && (!whole || text.size == 0)) {
        *why = "expected a password in its first line";
    }
    char *password = *why == NULL ? mem_strdup((const char *)text.data) : NULL;
    explicit_bzero(line, sizeof(line));
    return password;
}

char *password_from_file(const char *path)
{
    bool input = strcmp(path, "-") == 0;
    int fd = input ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    const char *why = strerror(errno);
    char *password = fd >= 0 ? read_line(fd, '\0', &why) : NULL;
    if (fd >= 0 && !input) {
        (void)close(fd);
    }
    if (password == NULL) {
        fprintf(stderr, "holdfastctl: %s: %s\n", input ? "standard input" : path, why);
    }
    return password;
}

char *password_ask(const char *question, const char *user)
{
    char *password = NULL;
    struct termios before;
    int fd = open("/dev/tty", O_RDWR | O_CLOEXEC);
    if (fd < 0) {
        return NULL;
    }
    if (tcgetattr(fd, &before) == 0) {
        /* Control-C ends the line instead of the process, so that the echo is always switched on again. */
        struct termios silent = before;
        const char *why = NULL;
        silent.c_lflag &= ~(tcflag_t)(ECHO | ISIG);
        silent.c_cc[VEOL] = before.c_cc[VINTR];
        (void)tcsetattr(fd, TCSANOW, &silent);
        (void)dprintf(fd, "%s %s: ", question, user);
        password = read_line(fd, (char)before.c_cc[VINTR], &why);
        (void)tcsetattr(fd, TCSANOW, &before);
        (void)dprintf(fd, "\n");
    }
    (void)close(fd);
    return password;
}

void password_free(char **password)
{
    if (*password != NULL) {
        explicit_bzero(*password, strlen(*password));
        mem_free(*password);
        *password = NULL;
    }
}
