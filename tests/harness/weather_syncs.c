/* SPDX-License-Identifier: Apache-2.0 */
/*
 * weather_syncs.c: runs a program whose syncs take a given time.
 *
 *     weather_syncs [--real] FILE PROGRAM [ARGUMENT...]
 *
 * FILE has the milliseconds as an int64_t. weather.py changes them while the program runs, and that also applies to
 * syncs that are waiting. This process becomes PROGRAM. A seccomp filter hands each fsync and fdatasync to a child, so
 * it also works for Go, which calls no C library. Nothing is synced, so other work on the real disk has no effect.
 * With --real, each sync is carried out after its wait.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define WAITING_MAX      256   /* each thread of the program has at most one sync under way */
#define LOOK_US          20000 /* FILE is read at least so often */
#define HIGHEST_PRIORITY (-20)

struct sync {
    uint64_t id;
    int64_t began_us;
};

static int64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* Returns the descriptor at which the syncs of this process arrive. A signal that is handled does not interrupt one. */
static int divert_syncs(void)
{
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog program = {.len = sizeof(filter) / sizeof(filter[0]), .filter = filter};
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    long listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                            SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, &program);
    if (listener < 0) {
        err(1, "seccomp (it needs Linux 5.19)");
    }
    return (int)listener;
}

/* All syncs take the same time, so they end in the order of their arrival. */
static _Noreturn void answer_syncs(int listener, const volatile int64_t *sync_ms, uint32_t flags)
{
    static struct sync waiting[WAITING_MAX];
    for (size_t arrived = 0, answered = 0;;) {
        const struct sync *oldest = &waiting[answered % WAITING_MAX];
        int64_t wait_us = answered < arrived ? oldest->began_us + *sync_ms * 1000 - now_us() : LOOK_US;
        if (wait_us <= 0) {
            ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){.id = oldest->id, .flags = flags});
            answered++;
            continue;
        }
        struct pollfd ready = {.fd = listener, .events = arrived - answered < WAITING_MAX ? POLLIN : 0};
        struct timespec wait = {.tv_nsec = (wait_us < LOOK_US ? wait_us : LOOK_US) * 1000};
        struct seccomp_notif call = {0};
        if (ppoll(&ready, 1, &wait, NULL) > 0 && ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) == 0) {
            waiting[arrived++ % WAITING_MAX] = (struct sync){.id = call.id, .began_us = now_us()};
        }
    }
}

int main(int argc, char **argv)
{
    bool real = argc > 1 && strcmp(argv[1], "--real") == 0;
    if (real) {
        argc--;
        argv++;
    }
    if (argc < 3) {
        errx(1, "usage: weather_syncs [--real] FILE PROGRAM [ARGUMENT...]");
    }
    const int64_t *sync_ms =
        mmap(NULL, sizeof(*sync_ms), PROT_READ, MAP_SHARED, open(argv[1], O_RDONLY | O_CLOEXEC), 0);
    if (sync_ms == MAP_FAILED) {
        err(1, "%s", argv[1]);
    }
    int listener = divert_syncs();
    pid_t parent = getpid(), child = fork();
    if (child < 0) {
        err(1, "fork");
    }
    if (child > 0) {
        execvp(argv[2], argv + 2);
        err(1, "%s", argv[2]);
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) {
        return 0;
    }
    setpriority(PRIO_PROCESS, 0, HIGHEST_PRIORITY); /* a real disk does not wait for a processor */
    answer_syncs(listener, sync_ms, real ? SECCOMP_USER_NOTIF_FLAG_CONTINUE : 0);
}
