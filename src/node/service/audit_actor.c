/* SPDX-License-Identifier: Apache-2.0 */
/* audit_actor.c: see audit_actor.h. Each batch opens the file again, so an operator can rotate it by renaming it. */
#include "audit_actor.h"

#include "message.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct audit_actor {
    struct audit shared;
    char *path;
    struct buffer lines;
    uint64_t line_count;
    uint64_t drops_reported;
    bool failing; /* the last write has failed */
    bool torn;    /* the file ends inside a line */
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

static int open_log(const char *path)
{
    /* O_NONBLOCK: a pipe without a reader must not keep the node from starting or stopping. */
    return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0640);
}

/* Returns 0 or errno. a->line_count is then the number of lines that were not written. */
static int append_lines(struct audit_actor *a)
{
    int fd = open_log(a->path);
    if (fd < 0) {
        return errno;
    }
    int error = a->torn && write(fd, "\n", 1) != 1 ? errno : 0;
    a->torn = error != 0;
    for (size_t at = 0; error == 0 && at < a->lines.size;) {
        ssize_t written = write(fd, a->lines.data + at, a->lines.size - at);
        error = written < 0 ? errno : 0;
        for (; written > 0; written--) {
            a->torn = a->lines.data[at++] != '\n';
            a->line_count -= !a->torn && a->line_count > 0 ? 1 : 0;
        }
    }
    (void)close(fd);
    return error;
}

static void flush(void *self, uint64_t now_us)
{
    struct audit_actor *a = self;
    uint64_t drops = UINT64_MAX - credits_left(a->shared.drops);
    size_t charged = a->lines.size;
    UNUSED(now_us);
    if (drops > a->drops_reported) {
        char text[48];
        (void)snprintf(text, sizeof(text), "{\"dropped_lines\":%" PRIu64 "}\n", drops - a->drops_reported);
        buffer_append(&a->lines, text, strlen(text));
    }
    if (a->lines.size == 0) {
        return;
    }
    int error = append_lines(a);
    if (error == 0) {
        a->drops_reported = drops;
    } else if (!a->failing) {
        log_event(LOG_WARNING, "audit log cannot be written",
                  "path=\"%s\" reason=\"%s\" next=\"check the file and its disk; lines are dropped until then\"",
                  a->path, strerrordesc_np(error));
    }
    a->failing = error != 0;
    (void)credits_take(a->shared.drops, a->line_count);
    credits_give(a->shared.bytes, charged);
    a->lines.size = a->line_count = 0;
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct audit_actor *a = self;
    const struct logger_line *line = (const struct logger_line *)m;
    UNUSED(now_us);
    switch ((enum audit_kind)m->kind) {
    case AUDIT_LINE:
        buffer_append(&a->lines, line->text, line->size);
        a->line_count++;
        break;
    }
    msg_free_base(&m);
}

static void stop(void *self, uint64_t now_us)
{
    flush(self, now_us);
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct audit_actor *a = self;
    credits_destroy(a->shared.bytes);
    credits_destroy(a->shared.drops);
    buffer_free(&a->lines);
    mem_free(a->path);
    mem_free(a);
}

const struct audit *audit_actor_create(const char *path)
{
    static const struct actor_ops ops = {.handle = handle, .flush = flush, .stop = stop, .destroy = destroy};
    int fd = open_log(path);
    if (fd < 0) {
        return NULL;
    }
    (void)close(fd);
    struct audit_actor *a = mem_zalloc(sizeof(*a));
    a->path = mem_strdup(path);
    a->shared = (struct audit){.actor = actor_create(&ops, a, "audit"),
                               .bytes = credits_create(AUDIT_BYTES_MAX),
                               .drops = credits_create(UINT64_MAX)};
    return &a->shared;
}
