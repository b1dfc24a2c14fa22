/* SPDX-License-Identifier: Apache-2.0 */
/* odd_machine.c: a library for LD_PRELOAD that shifts the clocks of a process and sets the duration of its syncs. See odd_machine.py. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

struct settings {
    int64_t wall_s, steady_s, sync_ms;
};

static const struct settings none;
static const volatile struct settings *settings = &none; /* the test changes the file while the process runs */

__attribute__((constructor)) static void map_settings(void)
{
    int fd = open(getenv("ODD_MACHINE"), O_RDONLY);
    settings = mmap(NULL, sizeof(*settings), PROT_READ, MAP_SHARED, fd, 0);
    if (settings == MAP_FAILED) {
        abort();
    }
    close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    now->tv_sec += clock == CLOCK_REALTIME ? settings->wall_s : clock == CLOCK_BOOTTIME ? settings->steady_s : 0;
    return result;
}

/* A node sets its timers to times of CLOCK_BOOTTIME. */
int timerfd_settime(int fd, int flags, const struct itimerspec *at, struct itimerspec *before)
{
    struct itimerspec real = *at;
    int64_t real_s = at->it_value.tv_sec - settings->steady_s;
    real.it_value.tv_sec = real_s > 0 ? real_s : 1;
    return (int)syscall(SYS_timerfd_settime, fd, flags, &real, before);
}

/* It syncs nothing, so that other work on the real disk has no effect on a test. */
int fsync(int fd)
{
    (void)fd;
    usleep((useconds_t)settings->sync_ms * 1000);
    return 0;
}

int fdatasync(int fd)
{
    return fsync(fd);
}
