/* SPDX-License-Identifier: Apache-2.0 */
/* loop.c: see loop.h. */
#include "loop.h"

#include "cli/connection/failure.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define RETRY_MS_MIN 100
#define RETRY_MS_MAX 2000

const char *cli_loop_endpoint(const struct cli_loop *loop)
{
    return loop->arguments->endpoints[loop->at];
}

/* ---- signals --------------------------------------------------------------------------------------- */

static void catch_signals(struct cli_loop *loop)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
    (void)sigemptyset(&loop->masked);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        struct sigaction before;
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN) {
            (void)sigaddset(&loop->masked, numbers[i]);
        }
    }
    (void)sigaddset(&loop->masked, SIGCHLD);
    (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, waitpid could not report the child's exit code */
    (void)sigprocmask(SIG_BLOCK, &loop->masked, &loop->mask_before);
    loop->signal_fd = signalfd(-1, &loop->masked, SFD_NONBLOCK | SFD_CLOEXEC);
    ASSERT(loop->signal_fd >= 0);
}

static void look_after_child(struct cli_loop *loop)
{
    int status = 0;
    if (loop->child > 0 && waitpid(loop->child, &status, WNOHANG) == loop->child) {
        loop->child = 0;
        loop->user->child(loop->context, status);
    }
}

static void read_signals(struct cli_loop *loop)
{
    struct signalfd_siginfo got;
    while (!loop->stopped && read(loop->signal_fd, &got, sizeof(got)) == (ssize_t)sizeof(got)) {
        if (got.ssi_signo == SIGCHLD) {
            look_after_child(loop);
        } else {
            loop->user->signal(loop->context, (int)got.ssi_signo, got.ssi_code == SI_KERNEL);
        }
    }
}

/* ---- the connection -------------------------------------------------------------------------------- */

static uint64_t pause_ms(const struct cli_loop *loop)
{
    size_t rounds = loop->failures / loop->arguments->endpoint_count;
    uint64_t ms = RETRY_MS_MIN;
    while (rounds > 1 && ms < RETRY_MS_MAX) {
        ms *= 2;
        rounds--;
    }
    return rounds == 0 ? 0 : MIN(ms, RETRY_MS_MAX);
}

static bool is_news(struct cli_loop *loop, const char *problem)
{
    uint64_t checksum = checksum64(view_of_text(problem));
    for (size_t i = 0; i < loop->reason_count; i++) {
        if (loop->reasons[i] == checksum) {
            return false;
        }
    }
    if (loop->reason_count == LOOP_REASONS_MAX) {
        return false;
    }
    loop->reasons[loop->reason_count++] = checksum;
    return true;
}

static void endpoint_failed(struct cli_loop *loop, size_t at, const char *problem)
{
    loop->failures++;
    if (!loop->has_been_good) {
        loop->untried &= ~endpoints_one(at);
    }
    if (loop->untried == 0) {
        cli_loop_stop(loop, cli_unreachable(problem));
        return;
    }
    if (!loop->has_been_good) {
        fprintf(stderr, "holdfastctl: %s; trying the next endpoint\n", problem);
    } else if (is_news(loop, problem)) {
        fprintf(stderr, "holdfastctl: %s; continuing as soon as an endpoint answers\n", problem);
    }
    loop->at = (at + 1) % loop->arguments->endpoint_count;
    loop->dial_at_ms = loop->now_ms + pause_ms(loop);
}

static void drop(struct cli_loop *loop, const char *why)
{
    char problem[LOOP_PROBLEM_MAX + 1]; /* a copy, because the channel may own `why` */
    (void)snprintf(problem, sizeof(problem), "%s", why);
    grpc_channel_close(&loop->channel);
    loop->break_asked = false; /* callbacks of the ended calls may have set it again */
    if (loop->user->down != NULL) {
        loop->user->down(loop->context);
    }
    if (!loop->stopped) {
        endpoint_failed(loop, loop->at, problem);
    }
}

/* Work towards a connection. Returns when more work is due. */
static uint64_t dial(struct cli_loop *loop)
{
    struct dial_news news;
    if (!dialler_is_active(&loop->dialler)) {
        if (loop->now_ms < loop->dial_at_ms) {
            return loop->dial_at_ms;
        }
        dialler_start(&loop->dialler, loop->arguments, loop->untried, loop->at);
    }
    dialler_work(&loop->dialler, loop->now_ms, &news);
    switch (news.kind) {
    case DIAL_WAITS:
        return news.due_ms;
    case DIAL_FAILED:
        endpoint_failed(loop, news.at, news.problem);
        break;
    case DIAL_PASSES_OVER:
        if (!loop->has_been_good) {
            fprintf(stderr, "holdfastctl: %s; trying the next endpoint\n", news.problem);
        }
        break;
    case DIAL_CONNECTED:
        loop->at = news.at;
        loop->channel = news.channel;
        loop->is_last_resort = grpc_channel_is_sent_away(news.channel);
        loop->user->up(loop->context);
        break;
    }
    return loop->now_ms;
}

/* Whether the node has stepped aside since the loop chose it, and the command can go on at another one. */
static bool should_move(const struct cli_loop *loop)
{
    return grpc_channel_is_sent_away(loop->channel) && !loop->is_last_resort && loop->has_been_good &&
           loop->arguments->endpoint_count > 1;
}

static void after_work(struct cli_loop *loop, enum err error)
{
    if (should_move(loop)) {
        cli_loop_break(loop, "has stepped aside");
    }
    if (error != OK) {
        drop(loop, grpc_channel_problem(loop->channel));
    } else if (loop->break_asked) {
        drop(loop, loop->problem);
    }
}

/* Check the time limits of the connection. Returns when more work is due. */
static uint64_t tick_channel(struct cli_loop *loop)
{
    uint64_t due_ms = UINT64_MAX;
    after_work(loop, loop->paused ? OK : grpc_channel_tick(loop->channel, loop->now_ms, &due_ms));
    return loop->channel != NULL ? due_ms : loop->now_ms;
}

void cli_loop_good(struct cli_loop *loop)
{
    if (loop->has_been_good && loop->failures > 0) {
        fprintf(stderr, "holdfastctl: continuing at %s\n", cli_loop_endpoint(loop));
    }
    loop->has_been_good = true;
    loop->untried = endpoints_all(loop->arguments);
    loop->failures = 0;
    loop->reason_count = 0;
}

void cli_loop_break(struct cli_loop *loop, const char *why)
{
    (void)snprintf(loop->problem, sizeof(loop->problem), "%s: %s", cli_loop_endpoint(loop), why);
    loop->break_asked = true;
}

void cli_loop_stop(struct cli_loop *loop, enum cli_exit code)
{
    loop->stopped = true;
    loop->code = code;
}

void cli_loop_pause(struct cli_loop *loop, bool paused)
{
    loop->paused = paused;
}

/* ---- run ------------------------------------------------------------------------------------------- */

void cli_loop_start(struct cli_loop *loop, const struct cli_arguments *arguments, const struct cli_loop_user *user,
                    void *context)
{
    memset(loop, 0, sizeof(*loop));
    loop->arguments = arguments;
    loop->untried = endpoints_all(arguments);
    loop->user = user;
    loop->context = context;
    loop->now_ms = grpc_channel_clock_ms();
    catch_signals(loop);
}

static uint64_t user_due_ms(const struct cli_loop *loop)
{
    return loop->user->due_ms != NULL ? loop->user->due_ms(loop->context) : UINT64_MAX;
}

/* Does the work that is due. Returns the milliseconds until more work is due, or -1 if no time is set. */
static int on_time(struct cli_loop *loop)
{
    loop->now_ms = grpc_channel_clock_ms();
    uint64_t due_ms = user_due_ms(loop);
    if (due_ms <= loop->now_ms) {
        loop->user->tick(loop->context, loop->now_ms);
        due_ms = user_due_ms(loop);
    }
    if (loop->stopped) {
        return 0;
    }
    uint64_t channel_due_ms = loop->channel != NULL ? tick_channel(loop) : dial(loop);
    return grpc_channel_poll_ms(MIN(due_ms, channel_due_ms), loop->now_ms);
}

enum cli_exit cli_loop_run(struct cli_loop *loop)
{
    while (!loop->stopped) {
        int wait_ms = on_time(loop);
        if (loop->stopped) {
            break;
        }
        bool reads = loop->channel != NULL && !loop->paused;
        enum { SIGNALS, CHANNEL, DIALLED };
        struct pollfd ready[DIALLED + ENDPOINTS_MAX] = {
            [SIGNALS] = {.fd = loop->signal_fd, .events = POLLIN},
            [CHANNEL] = grpc_channel_to_poll(reads ? loop->channel : NULL),
        };
        dialler_to_poll(&loop->dialler, &ready[DIALLED]);
        if (poll(ready, DIALLED + loop->arguments->endpoint_count, wait_ms) < 0 && errno != EINTR) {
            fprintf(stderr, "holdfastctl: poll: %s\n", strerror(errno));
            cli_loop_stop(loop, CLI_FAILED);
        }
        loop->now_ms = grpc_channel_clock_ms();
        read_signals(loop);
        if (!loop->stopped && reads && ready[CHANNEL].revents != 0) {
            after_work(loop, grpc_channel_work(loop->channel));
        }
    }
    return loop->code;
}

void cli_loop_end(struct cli_loop *loop)
{
    grpc_channel_close(&loop->channel);
    dialler_end(&loop->dialler);
    (void)close(loop->signal_fd);
    (void)sigprocmask(SIG_SETMASK, &loop->mask_before, NULL);
}
