/* SPDX-License-Identifier: Apache-2.0 */
/*
 * audit_actor.c: see audit_actor.h. A regular file is opened again for each batch, so an operator can rotate it by
 * renaming it. A pipe stays open, because its reader would take a close for the end. While a pipe is full, the lines
 * wait.
 */
#include "audit_actor.h"

#include "node/message.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define STOP_WAIT_US UINT64_C(5000000) /* for the reader of a full pipe */

/* The folders that the systemd units may write */
#define SERVICE_LOGS  "/var/log/holdfast/"
#define SERVICE_STATE "/var/lib/holdfast/"

struct audit_actor {
    struct audit shared;
    char *path;
    int fd;      /* -1: closed */
    mode_t kind; /* of the open file: S_IFREG, ... */
    struct buffer lines;
    size_t written;   /* the first bytes of `lines` */
    uint64_t charged; /* credits of shared.bytes that `lines` holds */
    /* Dropped lines that the log has reported, and that it will have reported when all of `lines` is written. */
    uint64_t drops_reported, drops_noted;
    size_t note_end; /* where the line that reports the difference ends in `lines`; 0: there is none */
    bool failing;    /* the last write has failed */
    bool torn;       /* the file ends inside a line */
    bool waits;      /* fd is watched */
    bool stopping;
};

/* AUDIT_FILE, main -> audit: the file for all further lines. */
struct audit_file {
    struct msg base;
    char *path;
    int fd;
    mode_t kind;
};

void audit_write(const struct audit *audit, struct view line)
{
    if (!credits_take(audit->bytes, line.size)) {
        (void)credits_take(audit->drops, 1);
        return;
    }
    struct logger_line *m = msg_new(sizeof(*m) + line.size, AUDIT_LINE, NULL);
    m->size = line.size;
    memcpy(m->text, line.data, line.size);
    ACTOR_SEND(audit->actor, m);
}

/* The descriptor of standard output or standard error, if the path names one of them; -1 otherwise. */
static int standard_fd_of(const char *path)
{
    if (strcmp(path, "/dev/stdout") == 0) {
        return STDOUT_FILENO;
    }
    return strcmp(path, "/dev/stderr") == 0 ? STDERR_FILENO : -1;
}

/* Returns 0 or errno. */
static int open_file(const char *path, int *fd, mode_t *kind)
{
    struct stat facts;
    /* O_NONBLOCK: a pipe without a reader must not keep the node from starting or stopping. */
    *fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0640);
    int error = *fd < 0 ? errno : 0;
    int standard = standard_fd_of(path);
    /* Under journald, standard output is a socket, which cannot be opened by its path. */
    if (error != 0 && fstat(standard, &facts) == 0 && S_ISSOCK(facts.st_mode)) {
        *fd = fcntl(standard, F_DUPFD_CLOEXEC, 0);
    }
    if (*fd < 0) {
        return error;
    }
    *kind = fstat(*fd, &facts) == 0 ? facts.st_mode & S_IFMT : S_IFREG;
    return 0;
}

static void release_file(struct msg *m)
{
    struct audit_file *file = (struct audit_file *)m;
    if (file->fd >= 0) {
        (void)close(file->fd);
    }
    mem_free(file->path);
}

enum err audit_open(const struct audit *audit, const char *path, const char *config_path, struct problem *problem)
{
    struct audit_file *m = MSG_NEW(struct audit_file, AUDIT_FILE, release_file);
    int error = open_file(path, &m->fd, &m->kind);
    if (error != 0) {
        problem_set(problem, "%s: auth.audit_log \"%s\" cannot be written: %s", config_path, path, errno_text(error));
        MSG_FREE(m);
        return ERR_CONFIG;
    }
    m->path = mem_strdup(path);
    ACTOR_SEND(audit->actor, m);
    return OK;
}

static void close_log(struct audit_actor *a)
{
    if (a->fd >= 0) {
        (void)close(a->fd);
        a->fd = -1;
    }
}

/* Write some of the lines. Returns 0 or errno. */
static int write_some(struct audit_actor *a)
{
    const uint8_t *data = a->lines.data + a->written;
    size_t size = a->lines.size - a->written;
    if (a->kind != S_IFREG && size > PIPE_BUF) { /* only so much stays together if the node's log shares the pipe */
        const uint8_t *last = memrchr(data, '\n', PIPE_BUF);
        size = last != NULL ? (size_t)(last - data) + 1 : PIPE_BUF;
    }
    ssize_t count = a->kind == S_IFSOCK ? send(a->fd, data, size, MSG_DONTWAIT) : write(a->fd, data, size);
    if (count <= 0) {
        return count < 0 ? errno : EIO;
    }
    a->written += (size_t)count;
    a->torn = data[count - 1] != '\n';
    if (a->written >= a->note_end) {
        a->drops_reported = a->drops_noted;
        a->note_end = 0;
    }
    return 0;
}

/* Add a line that counts the dropped lines, unless one is waiting. */
static void note_drops(struct audit_actor *a)
{
    uint64_t drops = UINT64_MAX - credits_left(a->shared.drops);
    if (drops > a->drops_reported && a->note_end == 0) {
        char text[48];
        (void)snprintf(text, sizeof(text), "{\"dropped_lines\":%" PRIu64 "}\n", drops - a->drops_reported);
        buffer_append(&a->lines, text, strlen(text));
        a->drops_noted = drops;
        a->note_end = a->lines.size;
    }
}

static void drop_rest(struct audit_actor *a, int error)
{
    uint64_t count = 0;
    for (; a->written < a->lines.size; a->written++) {
        count += a->lines.data[a->written] == '\n' && a->written + 1 != a->note_end;
    }
    (void)credits_take(a->shared.drops, count);
    a->drops_noted = a->drops_reported;
    a->note_end = 0;
    if (!a->failing) {
        log_event(LOG_WARNING, "audit log cannot be written",
                  "path=\"%s\" reason=\"%s\" next=\"check the file and its disk; lines are dropped until then\"",
                  a->path, errno_text(error));
    }
}

/* Return the memory and the credits of what is written. */
static void let_go(struct audit_actor *a)
{
    size_t left = a->lines.size - a->written;
    if (a->written >= left) {
        buffer_consume(&a->lines, a->written);
        a->note_end -= a->note_end != 0 ? a->written : 0;
        a->written = 0;
    }
    if (a->charged > left) {
        credits_give(a->shared.bytes, a->charged - left);
        a->charged = left;
    }
}

/* Write until all is written, the pipe is full, or an error drops the rest. */
static void write_lines(struct audit_actor *a)
{
    bool opens = a->fd < 0;
    int error = opens ? open_file(a->path, &a->fd, &a->kind) : 0;
    if (error == 0 && opens && a->torn && a->kind != S_IFSOCK) {
        error = write(a->fd, "\n", 1) != 1 ? errno : 0;
        a->torn = error != 0;
    }
    while (error == 0 && a->written < a->lines.size) {
        error = write_some(a);
        if (error == 0 && a->written == a->lines.size && a->kind != S_IFREG) {
            /* Report the lines that were dropped while the pipe was full. */
            note_drops(a);
        }
    }
    a->waits = error == EAGAIN && a->fd >= 0 && a->kind != S_IFREG;
    if (a->waits) {
        actor_watch(actor_self(), a->fd, EPOLLOUT, NULL);
    } else {
        if (error != 0) {
            drop_rest(a, error);
        }
        if (error != 0 || a->kind == S_IFREG) {
            close_log(a);
        }
        a->failing = error != 0;
    }
    let_go(a);
}

static void flush(void *self, uint64_t now_us)
{
    struct audit_actor *a = self;
    UNUSED(now_us);
    if (!a->waits) {
        note_drops(a);
    }
    if (!a->waits && a->lines.size > 0) {
        write_lines(a);
    }
    if (a->stopping && !a->waits) {
        a->stopping = false;
        actor_stopped(actor_self());
    }
}

/* The pipe has room. The flush that follows writes. */
static void ready(void *self, int fd, void *tag, uint32_t events, uint64_t now_us)
{
    struct audit_actor *a = self;
    UNUSED(tag);
    UNUSED(events);
    UNUSED(now_us);
    actor_unwatch(actor_self(), fd);
    a->waits = false;
}

/* The node stops, and the reader has not come back. */
static void expired(void *self, uint64_t now_us)
{
    struct audit_actor *a = self;
    UNUSED(now_us);
    if (a->waits) {
        log_event(LOG_WARNING, "the last lines of the audit log are lost",
                  "path=\"%s\" reason=\"its reader has paused\"", a->path);
        actor_unwatch(actor_self(), a->fd);
        actor_stopped(actor_self());
    }
}

/* Changes to another file. The earlier lines go to the old file. If that is a full pipe, the new file gets the lines of
 * which no byte was written yet. */
static void take_file(struct audit_actor *a, struct audit_file *file)
{
    if (!a->waits && a->lines.size > 0) {
        write_lines(a);
    }
    if (a->waits) {
        actor_unwatch(actor_self(), a->fd);
    }
    for (bool inside = a->torn; inside && a->written < a->lines.size; a->written++) {
        inside = a->lines.data[a->written] != '\n';
    }
    close_log(a);
    a->waits = a->torn = a->failing = false;
    mem_free(a->path);
    a->path = mem_strdup(file->path);
    a->kind = file->kind;
    if (file->kind != S_IFREG) {
        a->fd = file->fd;
        file->fd = -1;
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct audit_actor *a = self;
    const struct logger_line *line = (const struct logger_line *)m;
    UNUSED(now_us);
    switch ((enum audit_kind)m->kind) {
    case AUDIT_FILE:
        take_file(a, (struct audit_file *)m);
        break;
    case AUDIT_LINE:
        buffer_append(&a->lines, line->text, line->size);
        a->charged += line->size;
        break;
    }
    msg_free_base(&m);
}

static void stop(void *self, uint64_t now_us)
{
    struct audit_actor *a = self;
    a->stopping = true;
    actor_set_deadline(actor_self(), now_us + STOP_WAIT_US);
    flush(a, now_us);
}

static void destroy(void *self)
{
    struct audit_actor *a = self;
    credits_destroy(a->shared.bytes);
    credits_destroy(a->shared.drops);
    close_log(a);
    buffer_free(&a->lines);
    mem_free(a->path);
    mem_free(a);
}

const struct audit *audit_actor_create(void)
{
    static const struct actor_ops ops = {
        .handle = handle, .flush = flush, .ready = ready, .expired = expired, .stop = stop, .destroy = destroy};
    struct audit_actor *a = mem_zalloc(sizeof(*a));
    a->fd = -1;
    a->shared = (struct audit){.actor = actor_create(&ops, a, "audit"),
                               .bytes = credits_create(AUDIT_BYTES_MAX),
                               .drops = credits_create(UINT64_MAX)};
    return &a->shared;
}

static bool is_below(const char *path, const char *folder)
{
    size_t size = strlen(folder);
    return strncmp(path, folder, size) == 0 && (folder[size - 1] == '/' || path[size] == '/');
}

enum err audit_check_path(const struct config *config, struct problem *problem)
{
    const char *path = config->auth.audit_log;
    char copy[sizeof(config->auth.audit_log) + 1];
    struct stat facts;
    if (path[0] == '\0' || is_below(path, "/dev")) {
        return OK;
    }
    (void)snprintf(copy, sizeof(copy), "%s/", path);
    if (path[strlen(path) - 1] == '/' || strcmp(copy, SERVICE_LOGS) == 0 ||
        (stat(path, &facts) == 0 && S_ISDIR(facts.st_mode))) {
        problem_set(problem, "auth.audit_log \"%s\" is a directory; expected a file", path);
        return ERR_CONFIG;
    }
    const char *advice = NULL;
    if (is_below(path, config->data_dir) || is_below(path, SERVICE_STATE)) {
        advice = "it is lost when the data directory is emptied";
    } else if (is_below(path, SERVICE_LOGS) && strchr(path + strlen(SERVICE_LOGS), '/') == NULL) {
        advice = NULL; /* systemd creates that folder */
    } else if (access(path, W_OK) != 0 && (errno != ENOENT || access(dirname(copy), W_OK) != 0)) {
        advice = "this user cannot write it";
    } else if (strncmp(config->data_dir, SERVICE_STATE, strlen(SERVICE_STATE) - 1) == 0 &&
               !is_below(path, SERVICE_LOGS)) {
        advice = "under systemd its directory needs ReadWritePaths=";
    }
    if (advice != NULL) {
        log_event(LOG_WARNING, "the audit log is in a bad place",
                  "path=\"%s\" reason=\"%s\" next=\"move it to " SERVICE_LOGS "\"", path, advice);
    }
    return OK;
}
