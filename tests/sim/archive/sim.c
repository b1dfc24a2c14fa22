/* SPDX-License-Identifier: Apache-2.0 */
/* sim.c: the command line of the archive's simulation. Each seed runs in a process of its own. Read world.h first. */
#include "world.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define START_MS INT64_C(1798761600000) /* 2027 */

struct world world;
static FILE *report; /* the commands of the operator replace stdout for a while */

struct options {
    uint64_t first, last, jobs, days;
    const char *faults;
    bool keep_going;
};

int64_t pick(int64_t least, int64_t most)
{
    return least + (int64_t)random_below(&world.random, (uint64_t)(most - least) + 1);
}

bool one_in(int64_t count)
{
    return pick(1, count) == 1;
}

static void print_line(const char *format, va_list arguments) PRINTF_LIKE(1, 0);
static void print_line(const char *format, va_list arguments)
{
    const struct machine *m = process_machine();
    fprintf(report, "%" PRId64 " %s ", world.now_ms, m != NULL ? m->config.node : "-");
    vfprintf(report, format, arguments);
    fputc('\n', report);
}

void say(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (world.verbose) {
        print_line(format, arguments);
    }
    va_end(arguments);
}

void fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fprintf(report, "FAILED seed=%" PRIu64 " at ", world.seed);
    print_line(format, arguments);
    va_end(arguments);
    (void)fflush(report);
    _exit(1);
}

static void take_log_line(void *context, enum log_level level, const char *line, size_t size)
{
    UNUSED(context);
    if (level == LOG_ERROR) { /* an assertion */
        fail("%.*s", (int)size - 1, line);
    }
    say("%.*s", (int)size - 1, line);
}

NO_RETURN static void run_seed(const struct options *o, uint64_t seed)
{
    world.seed = world.random = seed;
    int64_t began_ms = START_MS + pick(0, 7 * DAY_MS);
    world.now_ms = began_ms;
    log_set_sink(take_log_line, NULL);
    log_set_level(world.verbose ? LOG_INFO : LOG_ERROR);
    stderr = world.verbose ? report : fopen("/dev/null", "we"); /* lines of progress */
    scenario_run((int64_t)o->days, o->faults);
    if (o->first == o->last) {
        fprintf(report, "seed %" PRIu64 ": %zu clusters, %" PRIu64 " restores, %" PRIu64 " of them refused\n", seed,
                world.cluster_count, world.restores, world.refusals);
        /* `make soak` adds up this line. */
        fprintf(report,
                "figures: simulated_ms=%" PRId64 " values=%" PRIu64 " restores=%" PRIu64 " faults=%" PRIu64 "\n",
                world.now_ms - began_ms, world.next_value, world.restores, world.faults);
    }
    (void)fflush(report);
    _exit(0);
}

/* Waits for the process of one seed. Returns whether it has passed. */
static bool reap(const pid_t *pids, uint64_t first)
{
    int status = 0;
    pid_t pid = wait(&status);
    if (WIFSIGNALED(status)) {
        uint64_t at = 0;
        while (pids[at] != pid) {
            at++;
        }
        printf("FAILED seed=%" PRIu64 " %s\n", first + at, strsignal(WTERMSIG(status)));
    }
    return status == 0;
}

static int run_seeds(const struct options *o)
{
    pid_t *pids = mem_zalloc((o->last - o->first + 1) * sizeof(*pids));
    uint64_t next = o->first, running = 0, failures = 0;
    for (;;) {
        bool starts = next <= o->last && (failures == 0 || o->keep_going);
        if (starts && running < o->jobs) {
            (void)fflush(stdout);
            pids[next - o->first] = fork();
            ASSERT(pids[next - o->first] >= 0);
            if (pids[next - o->first] == 0) {
                run_seed(o, next);
            }
            next++;
            running++;
        } else if (running > 0) {
            failures += !reap(pids, o->first);
            running--;
        } else {
            break;
        }
    }
    printf("archive: %" PRIu64 " seeds of %" PRIu64 " days, %" PRIu64 " failed\n", next - o->first, o->days, failures);
    mem_free(pids);
    return failures > 0;
}

static bool take_option(struct options *o, const char *name, const char *value)
{
    char *end = NULL;
    uint64_t number = strtoull(value, &end, 10);
    if (strcmp(name, "--faults") == 0) {
        o->faults = value;
        return scenario_knows(value);
    }
    if (strcmp(name, "--seed") == 0 || strcmp(name, "--seeds") == 0) {
        o->first = number;
        o->last = *end == '-' ? strtoull(end + 1, &end, 10) : number;
    } else if (strcmp(name, "--jobs") == 0) {
        o->jobs = number;
    } else if (strcmp(name, "--days") == 0) {
        o->days = number;
    } else {
        return false;
    }
    return end != value && *end == '\0' && o->first <= o->last && o->jobs > 0;
}

int main(int argc, char **argv)
{
    struct options o = {.first = 1, .last = 1, .jobs = 1, .days = 30};
    report = stdout;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "-v") == 0) {
            world.verbose = true;
        } else if (strcmp(argv[i], "--keep-going") == 0) {
            o.keep_going = true;
        } else if (i + 1 < argc && take_option(&o, argv[i], argv[i + 1])) {
            i++;
        } else {
            fprintf(stderr,
                    "usage: %s [--seed N | --seeds A-B] [--days N] [--faults NAME,...] [--jobs N] [--keep-going] [-v]\n"
                    "scenario.c has the names of the faults\n",
                    argv[0]);
            return 64;
        }
    }
    (void)setenv("TZ", "UTC", 1);
    return run_seeds(&o);
}
