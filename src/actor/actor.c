/* SPDX-License-Identifier: Apache-2.0 */
/*
 * actor.c: makes, stops and frees actors, sends messages, calls handlers, and runs an actor on a thread of its own.
 * actor_thread.c runs several actors on one thread. tests/sim replaces both by a scheduler with a single thread.
 *
 * One round of an actor
 *   1. Read the clock. All handlers before the flush get this time as `now_us`.
 *   2. Handle up to ACTOR_BATCH_MAX messages.
 *   3. Handle ready descriptors: those that the last sleep reported, or a check without waiting.
 *   4. Handle the deadline, if it has passed.
 *   5. Flush, if a handler was called. The clock is read again for it. So a condition that depends on time (a leader's
 *      lease) held after all requests of the batch had arrived, however long the thread was stopped before.
 *   6. Sleep, unless the batch was full. The inbox's protocol (inbox.h, promise 5) makes sure that no message is
 *      missed.
 */
#include "actor.h"

#include "actor_internal.h"
#include "actor_replace.h"
#include "block_pool.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <unistd.h>

#define LAST_WORDS_MAX     1024
#define LAST_WORDS_WAIT_MS 100

#define OWN_PROGRAM "/proc/self/exe" /* also after an upgrade has replaced the file */

#define KIND_STOP UINT32_MAX /* used by the runner; no handler gets it */

static _Thread_local struct actor *current_actor = NULL;
static _Thread_local struct thread_trim thread_trim;
static _Thread_local struct throughput throughput;

/* Actors that have got a message from this thread, but no alert yet (wakes_late). None while the thread sleeps. */
static _Thread_local struct {
    struct actor *actors[ACTOR_LATE_WAKES_MAX];
    size_t count;
    uint64_t due_us;
    bool sent_within; /* in this round of a shared thread, one of its actors has sent to another */
    uint64_t handled; /* messages of this thread's actors with wakes_late */
} late;

/* ---- clock -------------------------------------------------------------------------------------- */

uint64_t actor_stopwatch_us(void)
{
    uint64_t now_us = stopwatch_us();
    if (current_actor != NULL) {
        current_actor->known_us = now_us; /* so that messages sent after a long fsync do not carry a time before it */
    }
    return now_us;
}

void actor_figures(struct actor *a, struct actor_figures *out)
{
    ASSERT(a == current_actor);
    *out = a->figures;
    out->queued = inbox_count(&a->inbox, ACTOR_QUEUED_COUNT_MAX) + (a->parked != NULL ? 1 : 0);
}

/* ---- fatal -------------------------------------------------------------------------------------- */

static char *const *program; /* written before any thread is started */
/* Held to start a thread, and to start the program again: Linux refuses a new thread while another one is in exec. */
static pthread_mutex_t launch_lock = PTHREAD_MUTEX_INITIALIZER;

static void say_last_words(enum log_level level, const char *consequence, const char *event, const char *detail)
{
    actor_wake_receivers(); /* the logger may have lines to write */
    /* Write directly to stderr, because a line for the logger actor would be lost with it. The reader of stderr may be
     * stuck, and ending the process matters more than the message. So wait only a moment. */
    struct pollfd stderr_room = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&stderr_room, 1, LAST_WORDS_WAIT_MS) == 1 && (stderr_room.revents & POLLOUT) != 0) {
        char line[LAST_WORDS_MAX];
        int length = snprintf(line, sizeof(line), "%s: %s %s detail=\"%s\"",
                              current_actor != NULL ? current_actor->figures.name : "main", event, consequence,
                              detail != NULL ? detail : "");
        size_t size = length < 0 ? 0 : (size_t)length;
        log_write_stderr(level, line, size < sizeof(line) ? size : sizeof(line) - 1);
    }
}

void actor_fatal(enum exit_code code, const char *event, const char *detail)
{
    char consequence[32];
    (void)snprintf(consequence, sizeof(consequence), "exit_code=%d", (int)code);
    say_last_words(LOG_ERROR, consequence, event, detail);
    _exit((int)code);
}

bool actor_set_program(char *const *arguments)
{
    program = arguments;
    const char *path = (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr): it is an address */
    bool again = arguments != NULL && path != NULL && strcmp(path, OWN_PROGRAM) == 0;
    if (arguments != NULL && arguments[0] != NULL) { /* Linux names a process after its file: "exe" for that path */
        (void)prctl(PR_SET_NAME, basename(arguments[0]));
    }
    return again;
}

void actor_start_again(enum log_level level, const char *event, const char *detail)
{
    say_last_words(level, "starts_again=true", event, detail);
    if (program != NULL) {
        pthread_mutex_lock(&launch_lock);
        (void)execv(OWN_PROGRAM, program); /* all descriptors are close-on-exec */
    }
    _exit(EXIT_CODE_FAILURE);
}

void actor_fatal_errno(const char *event)
{
    char text[128];
    actor_fatal(EXIT_CODE_FAILURE, event, strerror_r(errno, text, sizeof(text)));
}

/* ---- life --------------------------------------------------------------------------------------- */

static struct actor *create(const struct actor_ops *ops, void *self, const char *name)
{
    ASSERT(ops->handle != NULL);
    ASSERT(ops->stop != NULL);
    ASSERT(strlen(name) <= ACTOR_NAME_MAX);
    struct actor *a = mem_zalloc(sizeof(*a));
    inbox_init(&a->inbox);
    atomic_init(&a->stop_asked, false);
    a->ops = ops;
    a->self = self;
    a->stop_request.kind = KIND_STOP;
    a->deadline_us = UINT64_MAX;
    snprintf(a->figures.name, sizeof(a->figures.name), "%s", name);
    return a;
}

struct actor *actor_create(const struct actor_ops *ops, void *self, const char *name)
{
    return create(ops, self, name);
}

struct actor *actor_create_on(struct actor_thread *thread, const struct actor_ops *ops, void *self, const char *name)
{
    struct actor *a = create(ops, self, name);
    actor_thread_add(a, thread);
    return a;
}

static void start_thread(pthread_t *thread, void *(*run)(void *argument), void *argument)
{
    throughput_end(&throughput); /* the new thread would keep that policy for good */
    /* The new thread inherits the signal mask, so it can never take a signal that main waits for. Signals that the
     * thread's own errors raise must stay unblocked. */
    sigset_t blocked, before;
    sigfillset(&blocked);
    static const int own_mistakes[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS};
    for (size_t i = 0; i < ARRAY_COUNT(own_mistakes); i++) {
        sigdelset(&blocked, own_mistakes[i]);
    }
    pthread_sigmask(SIG_SETMASK, &blocked, &before);
    int failed = pthread_create(thread, NULL, run, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (failed != 0) {
        errno = failed;
        actor_fatal_errno("cannot start a thread");
    }
}

void actor_launch_thread(bool *launched, pthread_t *thread, void *(*run)(void *argument), void *argument)
{
    pthread_mutex_lock(&launch_lock);
    if (!*launched) {
        *launched = true;
        start_thread(thread, run, argument);
    }
    pthread_mutex_unlock(&launch_lock);
}

#if defined(__SANITIZE_THREAD__) /* gcc */
#define THREAD_SANITIZER
#elif defined(__has_feature) /* clang */
#if __has_feature(thread_sanitizer)
#define THREAD_SANITIZER
#endif
#endif

void actor_begin_thread(const char *name)
{
    char short_name[ACTOR_THREAD_NAME_MAX + 1];
    snprintf(short_name, sizeof(short_name), "%.*s", ACTOR_THREAD_NAME_MAX, name);
    pthread_setname_np(pthread_self(), short_name);            /* shown by `top -H`; may fail */
#if !defined(HOLDFAST_CHECK_SLOW) || defined(THREAD_SANITIZER) /* the pool hides a use after free from other tools */
    mem_use_pool(&block_pool);
#endif
}

void actor_end_thread(void)
{
    mem_use_pool(NULL);
    block_pool_empty();
}

static void *actor_run(void *argument);

static void launch(struct actor *a)
{
    if (a->thread == NULL) {
        actor_launch_thread(&a->launched, &a->own_thread, actor_run, a);
    } else {
        actor_thread_launch(a->thread);
    }
}

/* An actor that never starts needs no descriptors. No other thread uses the poller before the inbox is parked. */
static void prepare(struct actor *a)
{
    ASSERT(!a->started);
    a->started = true;
    if (a->thread == NULL) {
        a->poller = poller_create();
    }
}

/* The actor counts as asleep, so the first sender wakes it. */
void actor_start_on_demand(struct actor *a)
{
    prepare(a);
    a->on_demand = true;
    const struct msg *early = inbox_park(&a->inbox);
    ASSERT(early == NULL);
}

void actor_start(struct actor *a)
{
    prepare(a);
    launch(a);
    if (a->thread != NULL) {
        struct actor_thread *thread = a->thread;
        actor_thread_add_wake_up(a); /* until here it counted as awake, so no message has woken it */
        actor_thread_alert(thread);
    }
}

/* True if it was asked before. Relaxed: this flag only selects the first caller. The request itself travels through the
 * inbox. */
static bool stop_was_asked(struct actor *a)
{
    return atomic_exchange_explicit(&a->stop_asked, true, memory_order_relaxed);
}

/* Ends the sleep of the actor's inbox. True: its shared thread has got a wake-up, and needs actor_thread_alert. */
static bool alert(struct actor *a)
{
    if (!inbox_alert(&a->inbox)) {
        return false;
    }
    if (a->on_demand) {
        launch(a);
    }
    if (a->thread == NULL) {
        poller_wake(a->poller);
        return false;
    }
    actor_thread_add_wake_up(a);
    return true;
}

/* Wakes the actors thread by thread, and overwrites the array. A shared thread first gets all of its wake-ups, so that
 * it runs these actors in one round. */
static void wake(struct actor **actors, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (actors[i] == NULL) {
            continue;
        }
        struct actor_thread *thread = actors[i]->thread;
        bool has_wake_ups = alert(actors[i]);
        for (size_t k = i + 1; k < count && thread != NULL; k++) {
            if (actors[k] != NULL && actors[k]->thread == thread) {
                has_wake_ups = alert(actors[k]) || has_wake_ups;
                actors[k] = NULL;
            }
        }
        if (has_wake_ups) {
            actor_thread_alert(thread);
        }
    }
}

/* The kernel often runs a woken thread in place of its waker. It would handle one message, sleep, and be woken again.
 * So a sender with wakes_late only notes its receivers on other threads. */
static void post(struct actor *to, struct msg *m)
{
    const struct actor *a = current_actor;
    inbox_add(&to->inbox, m);
    bool within = a != NULL && a->thread != NULL && to->thread == a->thread;
    if (a == NULL || !a->ops->wakes_late || within) {
        late.sent_within = late.sent_within || within;
        wake(&to, 1);
        return;
    }
    for (size_t i = 0; i < late.count; i++) {
        if (late.actors[i] == to) {
            return;
        }
    }
    if (late.count == 0) {
        late.due_us = stopwatch_us() + (a->thread == NULL ? ACTOR_LATE_WAKE_US : ACTOR_LATE_WAKE_SHARED_US);
    }
    late.actors[late.count++] = to;
    if (late.count == ACTOR_LATE_WAKES_MAX) {
        actor_wake_receivers();
    }
}

void actor_wake_receivers(void)
{
    size_t count = late.count;
    late.count = 0; /* first: a thread that cannot start leads here again, by actor_fatal */
    wake(late.actors, count);
}

static void wake_receivers_if_due(void)
{
    if (late.count > 0 && stopwatch_us() >= late.due_us) {
        actor_wake_receivers();
    }
}

/* The other actors of a shared thread may have messages for the same receivers. */
static void wake_receivers_unless_shared(const struct actor *a)
{
    if (a->thread == NULL) {
        actor_wake_receivers();
    } else {
        wake_receivers_if_due();
    }
}

void actor_end_shared_round(void)
{
    if (!late.sent_within) {
        actor_wake_receivers();
    }
    late.sent_within = false;
}

void actor_prepare_sleep(struct poller *poller, uint64_t now_us)
{
    actor_wake_receivers();
    poller_arm(poller, throughput_adapt(&throughput, late.handled, now_us));
}

void actor_replace(struct actor *a, const struct actor_ops *ops, void *self)
{
    replacement_send(a, ops, self);
}

void actor_stop(struct actor *a)
{
    if (!stop_was_asked(a)) {
        post(a, &a->stop_request);
    }
}

void actor_join(struct actor *a)
{
    if (!a->started || a->joined) {
        return;
    }
    if (a->thread == NULL) {
        launch(a); /* the first sender may not have got that far */
        int failed = pthread_join(a->own_thread, NULL);
        ASSERT(failed == 0);
    } else {
        actor_thread_join(a);
    }
    a->joined = true;
}

static void message_discard(struct actor *a, struct msg *m)
{
    if (m != &a->stop_request) {
        msg_free_base(&m);
    }
}

void actor_destroy(struct actor *a)
{
    if (a == NULL) {
        return;
    }
    ASSERT(!a->started || a->joined);
    if (a->parked != NULL) {
        message_discard(a, a->parked);
    }
    struct msg *m = NULL;
    while ((m = inbox_take(&a->inbox)) != NULL) {
        message_discard(a, m);
    }
    if (a->ops->destroy != NULL) {
        a->ops->destroy(a->self);
    }
    if (a->thread == NULL) {
        if (a->started) {
            poller_destroy(a->poller);
        }
        mem_free(a);
    } else {
        actor_thread_free(a);
    }
}

/* ---- sending ------------------------------------------------------------------------------------ */

void actor_send_base(struct actor *to, struct msg **m)
{
    struct msg *sent = *m;
    *m = NULL;
    sent->from = current_actor;
    sent->sent_us = current_actor != NULL ? current_actor->known_us : 0;
    post(to, sent);
}

struct actor *actor_self(void)
{
    return current_actor;
}

/* ---- descriptors and deadline ------------------------------------------------------------------- */

void actor_watch(struct actor *a, int fd, uint32_t events, void *tag)
{
    ASSERT(a == current_actor);
    ASSERT(a->ops->ready != NULL);
    poller_watch(a->poller, a, fd, events, tag);
}

void actor_rewatch(struct actor *a, int fd, uint32_t events, void *tag)
{
    ASSERT(a == current_actor);
    poller_rewatch(a->poller, a, fd, events, tag);
}

void actor_unwatch(struct actor *a, int fd)
{
    ASSERT(a == current_actor);
    poller_unwatch(a->poller, a, fd);
}

void actor_set_deadline(struct actor *a, uint64_t at_us)
{
    ASSERT(a == current_actor);
    ASSERT(a->ops->expired != NULL);
    a->deadline_us = at_us;
}

void actor_stopped(struct actor *a)
{
    ASSERT(a == current_actor);
    a->stopped = true;
}

/* ---- calls of handlers -------------------------------------------------------------------------- */

static void handle_one(struct actor *a, struct msg *m, uint64_t now_us)
{
    a->called = true;
    if (m == &a->stop_request) {
        a->ops->stop(a->self, now_us);
    } else if (m->kind == KIND_REPLACE) {
        a->deadline_us = UINT64_MAX;
        replacement_carry_out(m, &a->ops, &a->self, now_us);
    } else {
        a->figures.messages++;
        late.handled += a->ops->wakes_late ? 1 : 0;
        if (m->sent_us != 0) { /* a message may have arrived after this round's time was read */
            histogram_add(&a->figures.wait_us, now_us > m->sent_us ? now_us - m->sent_us : 0, HISTOGRAM_TIMES);
        }
        a->ops->handle(a->self, m, now_us);
    }
}

void actor_enter(struct actor *a)
{
    current_actor = a;
    log_set_speaker(a != NULL ? a->figures.name : NULL);
}

void actor_call_started(struct actor *a, uint64_t now_us)
{
    if (a->ops->started != NULL) {
        a->called = true;
        a->ops->started(a->self, now_us);
    }
}

bool actor_call_messages(struct actor *a, uint64_t now_us)
{
    for (int handled = 0; handled < ACTOR_BATCH_MAX; handled++) {
        if (a->stopped) {
            return false;
        }
        struct msg *m = a->parked;
        if (m != NULL) {
            a->parked = NULL;
        } else {
            m = inbox_take(&a->inbox);
        }
        if (m == NULL) {
            return false;
        }
        handle_one(a, m, now_us);
        wake_receivers_if_due();
    }
    return true;
}

void actor_call_ready(struct actor *a, int event, uint64_t now_us)
{
    int fd = -1;
    const struct watch *watch = poller_reported(a->poller, event, &fd);
    if (watch != NULL && !a->stopped) {
        a->called = true;
        a->ops->ready(a->self, fd, watch->tag, a->poller->events[event].events, now_us);
        wake_receivers_if_due();
    }
}

uint64_t actor_due_us(const struct actor *a)
{
    uint64_t release_us = idle_release_look_at_us(&a->idle);
    return MIN(release_us, a->deadline_us);
}

void actor_call_expired(struct actor *a, uint64_t now_us)
{
    if (idle_release_is_due(&a->idle, a->figures.busy_us, now_us) && !a->stopped) {
        if (a->ops->release_idle != NULL) {
            a->ops->release_idle(a->self);
        }
        block_pool_empty();
        if (idle_release_may_trim(&a->idle, &thread_trim, now_us)) {
            mem_give_back();
        }
    }
    if (a->deadline_us <= now_us && !a->stopped) {
        a->deadline_us = UINT64_MAX;
        a->called = true;
        a->ops->expired(a->self, now_us);
    }
}

void actor_call_flush(struct actor *a, uint64_t now_us)
{
    if (!a->called) {
        return;
    }
    wake_receivers_unless_shared(a);
    if (a->ops->flush != NULL) {
        a->ops->flush(a->self, stopwatch_us());
        wake_receivers_unless_shared(a);
    }
    a->figures.rounds++;
    a->figures.busy_us += stopwatch_us() - now_us;
    idle_release_note_work(&a->idle, a->figures.busy_us, now_us);
    a->called = false;
}

/* ---- a thread of its own ------------------------------------------------------------------------ */

static void sleep_until_something(struct actor *a)
{
    actor_prepare_sleep(a->poller, a->known_us);
    a->parked = inbox_park(&a->inbox);
    if (a->parked == NULL) {
        poller_arm(a->poller, actor_due_us(a));
        poller_collect(a->poller, -1);
    }
    (void)inbox_unpark(&a->inbox);
}

static void actor_loop(struct actor *a)
{
    struct poller *poller = a->poller;
    uint64_t now_us = stopwatch_us();
    a->known_us = now_us;
    actor_call_started(a, now_us);
    /* Terminates after actor_stopped. */
    for (;;) {
        bool more = actor_call_messages(a, now_us);
        if (poller->event_count == 0 && poller->watched_count > 0 && !a->stopped) {
            poller_collect(poller, 0);
        }
        for (int i = 0; i < poller->event_count; i++) {
            actor_call_ready(a, i, now_us);
        }
        poller->event_count = 0;
        actor_call_expired(a, now_us);
        actor_call_flush(a, now_us);
        if (a->stopped) {
            return;
        }
        if (!more) {
            sleep_until_something(a);
        }
        now_us = stopwatch_us();
        a->known_us = now_us;
    }
}

static void *actor_run(void *argument)
{
    struct actor *a = argument;
    actor_begin_thread(a->figures.name);
    actor_enter(a);
    actor_loop(a);
    actor_enter(NULL);
    actor_end_thread();
    return NULL;
}
