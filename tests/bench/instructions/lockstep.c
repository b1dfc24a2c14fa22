/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lockstep.c: makes holdfastd repeat exactly, so that its instructions can be counted. It is linked with src/main.c and
 * all libraries. The linker sends a few calls here (--wrap in bench.mk), which removes each source of chance:
 *
 *   threads         all actors run in turn on the main thread
 *   the clock       advances by a fixed step whenever the node has nothing to do
 *   the client      (workload.c) acts only at these moments, so batches are always the same
 *   the network     a Unix socket, on which a write is readable when it returns
 *   random numbers  come from a fixed seed
 */
#include "workload.h"

#include "actor.h"

#include <pthread.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>

#define STEP_US 1000

struct poller;
struct actor_thread *__real_actor_thread_create(const char *name);
int __real_epoll_wait(int fd, struct epoll_event *events, int most, int timeout_ms);
struct actor_thread *__wrap_actor_thread_create(const char *name);
struct actor *__wrap_actor_create(const struct actor_ops *ops, void *self, const char *name);
int __wrap_pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*run)(void *), void *argument);
int __wrap_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout);
int __wrap_epoll_wait(int fd, struct epoll_event *events, int most, int timeout_ms);
void __wrap_poller_set_timer(struct poller *poller, uint64_t at_us);
uint64_t __wrap_stopwatch_us(void);
uint64_t __wrap_random_id(void);
enum err __wrap_socket_listen(const char *address, int *out, struct problem *problem);

static struct actor_thread *thread;
static void *(*thread_run)(void *);
static uint64_t now_us = 1000000;
static uint64_t random_state = 1;
static int client_port = -1;

struct actor_thread *__wrap_actor_thread_create(const char *name)
{
    if (thread == NULL) {
        thread = __real_actor_thread_create(name);
    }
    return thread;
}

struct actor *__wrap_actor_create(const struct actor_ops *ops, void *self, const char *name)
{
    return actor_create_on(__wrap_actor_thread_create("lockstep"), ops, self, name);
}

int __wrap_pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*run)(void *), void *argument)
{
    UNUSED(attributes);
    UNUSED(argument);
    ASSERT(thread_run == NULL);
    thread_run = run;
    *id = pthread_self();
    return 0;
}

/* main has started all actors and waits for a signal. The workload ends the process. */
int __wrap_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout)
{
    UNUSED(info);
    UNUSED(timeout);
    ASSERT(thread_run != NULL);
    (void)sigprocmask(SIG_UNBLOCK, signals, NULL);
    (void)thread_run(thread);
    return SIGTERM;
}

int __wrap_epoll_wait(int fd, struct epoll_event *events, int most, int timeout_ms)
{
    int count = __real_epoll_wait(fd, events, most, 0);
    if (count == 0 && timeout_ms != 0) {
        now_us += STEP_US;
        workload_step(client_port);
    }
    return count;
}

/* The thread never sleeps, and compares its deadlines with the clock in each round. */
void __wrap_poller_set_timer(struct poller *poller, uint64_t at_us)
{
    UNUSED(poller);
    UNUSED(at_us);
}

uint64_t __wrap_stopwatch_us(void)
{
    return now_us;
}

uint64_t __wrap_random_id(void)
{
    return random_next(&random_state) | 1;
}

/* main opens the client port first. */
enum err __wrap_socket_listen(const char *address, int *out, struct problem *problem)
{
    UNUSED(address);
    UNUSED(problem);
    const struct sockaddr_un unnamed = {.sun_family = AF_UNIX}; /* the kernel chooses a name */
    *out = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    ASSERT(bind(*out, (const struct sockaddr *)&unnamed, sizeof(unnamed.sun_family)) == 0);
    ASSERT(listen(*out, 1) == 0);
    client_port = client_port < 0 ? *out : client_port;
    return OK;
}
