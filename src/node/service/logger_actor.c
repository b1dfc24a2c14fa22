/* SPDX-License-Identifier: Apache-2.0 */
/*
 * logger_actor.c: writes log lines to stderr. Format and levels are in src/base/log.c.
 *
 * A stuck reader of stderr must not stop consensus (trap 27), so only this thread waits for it. Logging costs the other
 * threads a message. When LOGGER_LINES_MAX lines wait, further ones are dropped and counted.
 *
 * stderr may be shared with the parent process, so it cannot be made non-blocking, and epoll refuses regular files. The
 * logger therefore asks poll() for room before each line. It waits there for at most LOGGER_WAIT_MS and then looks at
 * its inbox, so that it can be stopped while stderr is stuck. A pipe with room takes a whole line, because lines are
 * shorter than PIPE_BUF. So the write after a successful poll does not block.
 *
 * Invariants
 *  1. At most LOGGER_LINES_MAX lines wait: each holds a credit from log_event until it is written.
 *  2. Every dropped line is counted, and the count is written once there is room again.
 *  3. Stopping takes at most LOGGER_STOP_PATIENCE_MS, even if stderr is stuck.
 */
#include "logger_actor.h"

#include "api/rpc/rpc_survey.h"
#include "node/message.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LOGGER_WAIT_MS          100
#define LOGGER_STOP_PATIENCE_MS 1000
#define US_PER_MS               1000

/* Used by all threads that log. logger_install creates it, and the logger owns it. */
struct logger_sink {
    struct actor *logger;
    struct credits *lines; /* one for each line that waits */
    struct credits *drops; /* a counter: one is taken for each dropped line, and none returned */
};

struct logger_sink_message {
    struct msg base;
    struct logger_sink *sink; /* moved */
};

struct kept_event {
    struct surveyed_event event;
    uint8_t kind;
};

struct logger {
    struct logger_sink *sink; /* NULL until installed */
    struct logger_line **lines;
    size_t first, count; /* lines[first .. first + count) wait to be written */
    size_t capacity;
    uint64_t drops_reported;
    struct kept_event events[LOGGER_EVENTS_MAX]; /* the oldest first */
    size_t event_count, kind_counts[UINT8_MAX + 1];
    bool stopping, stopped;
    uint64_t give_up_us; /* while stopping */
};

/* ---- the senders' side ------------------------------------------------------------------------- */

static void sink_free(struct logger_sink *sink)
{
    if (sink != NULL) {
        credits_destroy(sink->lines);
        credits_destroy(sink->drops);
        mem_free(sink);
    }
}

static void release_sink(struct msg *m)
{
    sink_free(((struct logger_sink_message *)m)->sink);
}

/* Runs on the thread that logs. */
static void sink_line(void *context, enum log_level level, const char *line, size_t size)
{
    struct logger_sink *sink = context;
    if (!credits_take(sink->lines, 1)) {
        /* Cannot fail before 2^64 lines are dropped. */
        (void)credits_take(sink->drops, 1);
        return;
    }
    struct logger_line *m = msg_new(sizeof(*m) + size, LOGGER_LINE, NULL);
    m->level = level;
    m->size = size;
    memcpy(m->text, line, size);
    ACTOR_SEND(sink->logger, m);
}

void logger_install(struct actor *logger)
{
    struct logger_sink *sink = mem_zalloc(sizeof(*sink));
    sink->logger = logger;
    sink->lines = credits_create(LOGGER_LINES_MAX);
    sink->drops = credits_create(UINT64_MAX);
    struct logger_sink_message *m = MSG_NEW(struct logger_sink_message, LOGGER_SINK, release_sink);
    m->sink = sink;
    ACTOR_SEND(logger, m);
    log_set_sink(sink_line, sink);
}

void logger_uninstall(void)
{
    log_set_sink(NULL, NULL);
}

/* ---- writing ----------------------------------------------------------------------------------- */

/* Is there room for a line? Waits for it only if *waited is false, and sets it. So a reader that takes a line now and
 * then cannot keep the logger from its inbox. */
static bool stderr_has_room(bool *waited)
{
    struct pollfd room = {.fd = STDERR_FILENO, .events = POLLOUT};
    /* An error or a hang-up counts as room: the write fails at once. */
    if (poll(&room, 1, 0) > 0) {
        return true;
    }
    if (*waited) {
        return false;
    }
    *waited = true;
    return poll(&room, 1, LOGGER_WAIT_MS) > 0;
}

/* Write the lines that wait. False if stderr has no more room. */
static bool write_lines(struct logger *l, bool *waited)
{
    while (l->count > 0) {
        if (!stderr_has_room(waited)) {
            return false;
        }
        struct logger_line *line = l->lines[l->first];
        log_write_stderr(line->level, line->text, line->size);
        MSG_FREE(line);
        l->first++;
        l->count--;
        if (l->sink != NULL) {
            credits_give(l->sink->lines, 1);
        }
    }
    l->first = 0;
    return true;
}

static bool write_drops(struct logger *l, bool *waited)
{
    uint64_t drops = l->sink != NULL ? UINT64_MAX - credits_left(l->sink->drops) : 0;
    if (drops == l->drops_reported) {
        return true;
    }
    if (!stderr_has_room(waited)) {
        return false;
    }
    char text[96];
    int length = snprintf(text, sizeof(text), "logger: log lines dropped count=%" PRIu64, drops - l->drops_reported);
    ASSERT(length > 0);
    log_write_stderr(LOG_WARNING, text, (size_t)length);
    l->drops_reported = drops;
    return true;
}

/* ---- events ------------------------------------------------------------------------------------ */

/* Lines have the same kind if they differ only in their thread and their values. Some other ones share a kind by
 * chance. */
static uint8_t kind_of(const char *line)
{
    size_t end = strcspn(line, "="), thread = strcspn(line, ":");
    size_t begin = thread < end ? thread : 0;
    return (uint8_t)checksum32(view_of(line + begin, end - begin));
}

/* Drops the oldest event of the most frequent kind. So the elections of 500 partitions do not push out a repair. */
static void drop_event(struct logger *l)
{
    size_t at = 0;
    for (size_t i = 1; i < l->event_count; i++) {
        if (l->kind_counts[l->events[i].kind] > l->kind_counts[l->events[at].kind]) {
            at = i;
        }
    }
    l->kind_counts[l->events[at].kind]--;
    mem_free(l->events[at].event.line);
    l->event_count--;
    memmove(&l->events[at], &l->events[at + 1], (l->event_count - at) * sizeof(l->events[0]));
}

static void keep_event(struct logger *l, const struct logger_line *line, uint64_t now_us)
{
    if (line->level > LOG_NOTICE) {
        return;
    }
    if (l->event_count == LOGGER_EVENTS_MAX) {
        drop_event(l);
    }
    struct kept_event *kept = &l->events[l->event_count++];
    kept->event = (struct surveyed_event){.at_us = now_us, .level = line->level, .line = mem_zalloc(line->size + 1)};
    memcpy(kept->event.line, line->text, line->size);
    kept->kind = kind_of(kept->event.line);
    l->kind_counts[kept->kind]++;
}

static void answer_survey(const struct logger *l, struct client_survey *m)
{
    struct survey *s = m->survey;
    struct actor *reply_to = m->reply_to;
    s->event_count = l->event_count;
    s->events = mem_alloc(s->event_count * sizeof(s->events[0]));
    for (size_t i = 0; i < s->event_count; i++) {
        s->events[i] = l->events[i].event;
        s->events[i].line = mem_strdup(s->events[i].line);
    }
    m->base.kind = CLIENT_SURVEY;
    ACTOR_SEND(reply_to, m);
}

/* ---- handlers ---------------------------------------------------------------------------------- */

static void logger_handle(void *self, struct msg *m, uint64_t now_us)
{
    struct logger *l = self;
    switch ((enum logger_kind)m->kind) {
    case LOGGER_SURVEY:
        answer_survey(l, (struct client_survey *)m);
        return;
    case LOGGER_LINE:
        keep_event(l, (const struct logger_line *)m, now_us);
        if (l->first > 0 && l->first + l->count == l->capacity) {
            memmove(l->lines, l->lines + l->first, l->count * sizeof(l->lines[0]));
            l->first = 0;
        }
        ARRAY_RESERVE(l->lines, l->capacity, l->first + l->count + 1);
        l->lines[l->first + l->count++] = (struct logger_line *)m;
        return;
    case LOGGER_SINK: {
        struct logger_sink_message *installed = (struct logger_sink_message *)m;
        ASSERT(l->sink == NULL);
        l->sink = installed->sink;
        installed->sink = NULL;
        MSG_FREE(installed);
        return;
    }
    }
    assert_failed("ASSERT", "a kind of message the logger knows", __FILE__, __LINE__);
}

static void logger_flush(void *self, uint64_t now_us)
{
    struct logger *l = self;
    if (l->stopped) {
        return;
    }
    bool waited = false;
    bool written = write_lines(l, &waited) && write_drops(l, &waited);
    if (l->stopping && (written || now_us >= l->give_up_us)) {
        l->stopped = true;
        actor_stopped(actor_self());
        return;
    }
    /* If stderr is stuck, run again at once: poll() does the waiting. */
    actor_set_deadline(actor_self(), written ? UINT64_MAX : now_us);
}

/* The runner calls flush next, which does the work. */
static void logger_expired(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
}

static void logger_stop(void *self, uint64_t now_us)
{
    struct logger *l = self;
    l->stopping = true;
    l->give_up_us = now_us + (uint64_t)LOGGER_STOP_PATIENCE_MS * US_PER_MS;
}

static void logger_destroy(void *self)
{
    struct logger *l = self;
    for (size_t i = 0; i < l->count; i++) {
        MSG_FREE(l->lines[l->first + i]);
    }
    for (size_t i = 0; i < l->event_count; i++) {
        mem_free(l->events[i].event.line);
    }
    mem_free(l->lines);
    sink_free(l->sink);
    mem_free(l);
}

struct actor *logger_actor_create(void)
{
    static const struct actor_ops ops = {
        .handle = logger_handle,
        .flush = logger_flush,
        .expired = logger_expired,
        .stop = logger_stop,
        .destroy = logger_destroy,
    };
    return actor_create(&ops, mem_zalloc(sizeof(struct logger)), "logger");
}
