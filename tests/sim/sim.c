/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim.c: runs seeds. One seed is one run of a cluster: nodes start empty, clients work, and faults happen for a fixed
 * virtual time. Then the faults end, and all nodes must recover, serve linearizable reads, and have the same state. All
 * checks run from the beginning to the end.
 *
 * Each seed runs in its own process, so that a failed assert ends only that seed. A failure prints the seed, the
 * commit, and the command that repeats it.
 */
#include "deposal.h"
#include "ending.h"
#include "nemesis.h"
#include "scenarios.h"
#include "whole.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#ifndef SIM_COMMIT
#define SIM_COMMIT "unknown"
#endif

#define SEED_SECONDS_MAX 1200 /* real time after which a seed is taken to hang */
#define SETTLE_US        3000000
#define PROGRESS_SEEDS   100
#define FAILURE_LINES    60
#define JOBS_MAX         16 /* processes at a time */
#define WINDOW_MAX       64 /* seeds that run, or have ended before an earlier one */

struct options {
    uint64_t first_seed, last_seed;
    uint64_t every; /* only the multiples of this number run */
    uint64_t length_s;
    size_t node_count; /* 0: drawn */
    size_t jobs;
    bool verbose, twice, no_fork, keep_going, fixed, users, whole, groups, damage;
    size_t first_scenario, scenarios; /* each of them runs with each seed. 0: faults are drawn */
    size_t scenario_step;
};

struct outcome {
    uint64_t run, runs;
    bool failed;
    uint64_t digest, events, virtual_us;
    uint64_t operations, done, not_done, unknown, undecided, committed, terms;
    uint64_t txns, leases, expired, guarded, guarded_refused;
    uint64_t watch_events, watches, watch_compacted;
    struct cluster_figures machines;
    bool members_change;
    uint64_t members_seeds;
    bool versions_mixed;
    uint64_t versions_seeds;
    struct versions_figures versions;
    struct members_figures members;
    uint64_t rights_changes, allowed, refused, watchers_ended;
    struct net_figures net;
    uint64_t injected, snapshots_installed;
    struct whole_figures whole;
    struct damage_figures damage;
    uint64_t complete_seeds; /* none of those figures is 0 */
    uint64_t replicas_dropped, relayed;
};

static struct cluster *running; /* only for the handler of fatal signals */
static uint64_t present_run;
static struct options opt = {.every = 1, .length_s = 60, .jobs = 1};

/* ---- one seed ------------------------------------------------------------------------------------------ */

/* Runs are numbered from 0. */
static uint64_t run_count(void)
{
    uint64_t seeds = opt.first_seed > opt.last_seed ? 0 : (opt.last_seed - opt.first_seed) / opt.every + 1;
    return seeds * (opt.scenarios > 0 ? opt.scenarios : 1);
}

static uint64_t seed_of(uint64_t run)
{
    return opt.first_seed + opt.every * (opt.scenarios > 0 ? run / opt.scenarios : run);
}

static size_t scenario_of(uint64_t run)
{
    return opt.first_scenario + (size_t)(run % opt.scenarios) * opt.scenario_step;
}

/* One in five seeds with deposed leaders keeps the usual workload, with its splits, merges and users. */
static bool has_races(uint64_t seed)
{
    return opt.whole && !opt.users && deposal_is_drawn(seed) && seed % 5 != 0;
}

static size_t nodes_of(uint64_t seed)
{
    if (opt.node_count != 0) {
        return opt.node_count;
    }
    /* Even seeds give each partition three replicas (placements_begin). Races need more nodes than that. */
    return seed % 4 == 3 || (seed % 2 == 0 && has_races(seed)) ? 5 : 3;
}

static void print_failure(const struct cluster *c, const char *what)
{
    size_t kept = c->line_count < FAILURE_LINES ? c->line_count : FAILURE_LINES;
    for (size_t i = 0; i < kept; i++) {
        printf("    %s\n", c->lines[(c->line_count - kept + i) % CLUSTER_LINES]);
    }
    double at_s = (double)runner_exact_us(c->runner) / 1e6;
    if (opt.scenarios > 0) {
        const char *name = scenario_name(scenario_of(present_run));
        printf("FAILED seed=%" PRIu64 " scenario=%s commit=%s at=%.6f s: %s\n"
               "  replay: make sim SCENARIO=%s SEED=%" PRIu64 "\n",
               seed_of(present_run), name, SIM_COMMIT, at_s, what, name, seed_of(present_run));
    } else {
        printf("FAILED seed=%" PRIu64 " commit=%s at=%.6f s nodes=%zu: %s\n"
               "  replay: make sim SEED=%" PRIu64 " LENGTH=%" PRIu64 "%s%s%s%s\n",
               c->seed, SIM_COMMIT, at_s, c->node_count, what, c->seed, opt.length_s, opt.groups ? " GROUPS=1" : "",
               opt.damage ? " DAMAGE=1" : "",
               opt.users   ? " USERS=1"
               : opt.whole ? " WHOLE=1"
                           : "",
               opt.node_count != 0 ? " NODES=... as given" : "");
    }
    fflush(stdout);
}

static void on_fatal_signal(int number)
{
    (void)signal(number, SIG_DFL);
    if (running != NULL) {
        char what[64];
        (void)snprintf(what, sizeof(what), "signal %d (%s)", number,
                       number == SIGABRT   ? "an assert"
                       : number == SIGALRM ? "hangs"
                                           : "crash");
        print_failure(running, what);
    }
    (void)raise(number);
}

static void call_start(void *context, uint64_t argument)
{
    cluster_start_node(context, (size_t)argument);
}

static void note_outcome(const struct cluster *c, struct outcome *out)
{
    *out = (struct outcome){
        .run = present_run,
        .failed = c->failed,
        .digest = runner_digest(c->runner) ^ c->checks.model.count,
        .events = runner_event_count(c->runner),
        .virtual_us = runner_now_us(c->runner),
        .operations = c->history.count,
        .done = c->history.done,
        .not_done = c->history.not_done,
        .unknown = c->history.unknown,
        .undecided = c->history.undecided,
        .txns = c->history.txns,
        .leases = c->history.leases_granted,
        .expired = c->history.leases_expired,
        .guarded = c->history.guarded,
        .guarded_refused = c->history.guarded_refused,
        .watch_events = c->watches.events,
        .watches = c->watches.taken_up,
        .watch_compacted = c->watches.compacted,
        .committed = c->checks.model.count,
        .terms = c->checks.greatest_term,
        .snapshots_installed = c->checks.snapshots_installed,
        .machines = c->figures,
        .damage = c->damage.figures,
        .members_change = c->plan.on,
        .members = c->members,
        .versions_mixed = c->versions.on,
        .versions = c->version_figures,
        .replicas_dropped = c->groups != NULL ? c->groups->placements.dropped : 0,
        .relayed = c->groups != NULL ? c->groups->placements.answered : 0,
    };
    if (c->whole != NULL) {
        out->operations = c->whole->op_count;
        out->done = c->whole->answered;
        out->watch_events = c->whole->events;
        out->whole = whole_figures(c);
        out->rights_changes = c->whole->rights.revision - 1;
        out->allowed = c->whole->rights.allowed;
        out->refused = c->whole->rights.refused;
        out->watchers_ended = c->whole->rights.watchers_ended;
        out->complete_seeds = out->whole.splits > 0 && out->whole.merges > 0 && out->whole.moves > 0 &&
                              out->whole.stale > 0 && out->whole.spanning > 0;
    }
    net_figures(c->net, &out->net);
    struct disk_figures disk;
    disk_figures(c->disk, &disk);
    out->injected = disk.injected;
    if (c->failed) {
        print_failure(c, c->failure);
    }
}

/* Run a written scenario instead of drawn faults. */
static void run_scenario(uint64_t seed, struct outcome *out)
{
    struct cluster *c = scenario_create(scenario_of(present_run), seed, opt.verbose);
    running = c;
    scenario_play(c, scenario_of(present_run));
    if (!c->failed) {
        members_heal(c);
        ending_run(c);
    }
    note_outcome(c, out);
    running = NULL;
    cluster_destroy(&c);
}

static void run_seed(uint64_t seed, struct outcome *out)
{
    struct members_plan plan = {0};
    size_t node_count = nodes_of(seed);
    if (opt.node_count == 0 && !opt.fixed) {
        members_draw(&plan, seed, &node_count);
    }
    struct cluster *c = cluster_create(seed, node_count, &plan, opt.verbose);
    running = c;
    struct nemesis *nemesis = nemesis_create(c, opt.length_s * 1000000);
    for (size_t i = 0; i < c->node_count; i++) {
        uint64_t at_us = random_below(&c->random, 1000000);
        if (c->plan.on) {
            at_us = members_first_start_us(&c->plan, i, at_us);
        }
        runner_at(c->runner, at_us, call_start, c, i);
    }
    if (has_races(seed)) {
        whole_draw_races(c);
    } else if (opt.whole) {
        whole_draw(c, opt.users);
        scenarios_tls_draw(c);
        versions_draw(c);
    } else if (opt.groups) {
        groups_use(c, 2);
    } else {
        scenarios_tls_draw(c);
        versions_draw(c);
    }
    if (opt.groups) {
        placements_begin(c);
    }
    if (opt.damage) {
        damage_begin(c);
    }
    liveness_draw(c);
    scenarios_cold_draw(c);
    versions_begin(c);
    members_begin(c);
    runner_run(c->runner, opt.length_s * 1000000);
    if (!c->failed) {
        nemesis_heal(nemesis);
        versions_heal(c);
        members_heal(c);
        runner_run(c->runner, opt.length_s * 1000000 + SETTLE_US);
        liveness_finish(c);
    }
    ending_run(c);
    note_outcome(c, out);
    running = NULL;
    nemesis_destroy(&nemesis);
    cluster_destroy(&c);
}

/* ---- many seeds ------------------------------------------------------------------------------------------ */

static void run_checked(uint64_t number, struct outcome *out)
{
    uint64_t seed = seed_of(number);
    present_run = number;
    void (*run)(uint64_t seed, struct outcome * out) = opt.scenarios > 0 ? run_scenario : run_seed;
    run(seed, out);
    if (opt.twice && !out->failed) {
        struct outcome again;
        run(seed, &again);
        if (again.digest != out->digest || again.events != out->events) {
            printf("FAILED seed=%" PRIu64 " commit=%s: two runs differ (%016" PRIx64 " after %" PRIu64
                   " events, %016" PRIx64 " after %" PRIu64 ")\n",
                   seed, SIM_COMMIT, out->digest, out->events, again.digest, again.events);
            out->failed = true;
        }
    }
}

static void catch_fatal_signals(void)
{
    static const int numbers[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGALRM};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        (void)signal(numbers[i], on_fatal_signal);
    }
}

/* The process of one seed. Its outcome comes through a pipe. */
struct job {
    pid_t pid;
    int fd;
    uint64_t run;
    bool ended;
    struct outcome outcome; /* once it has ended */
};

/* The seeds under way, and those that ended before an earlier one: a ring in the order of the seeds. */
struct window {
    struct job jobs[WINDOW_MAX];
    size_t first, count, running;
};

static struct job *job_at(struct window *w, size_t place)
{
    return &w->jobs[(w->first + place) % WINDOW_MAX];
}

static void job_start(struct job *job, uint64_t run)
{
    int ends[2];
    if (pipe(ends) != 0) {
        perror("pipe");
        exit(2);
    }
    fflush(stdout);
    job->run = run;
    job->ended = false;
    job->fd = ends[0];
    job->pid = fork();
    if (job->pid < 0) {
        perror("fork");
        exit(2);
    }
    if (job->pid == 0) {
        close(ends[0]);
        catch_fatal_signals();
        (void)alarm(SEED_SECONDS_MAX);
        struct outcome out;
        run_checked(run, &out);
        ssize_t written = write(ends[1], &out, sizeof(out));
        fflush(stdout);
        _exit(written == (ssize_t)sizeof(out) ? 0 : 2);
    }
    close(ends[1]);
}

/* The outcome of a process that has written it or is gone. A process that did not write one has failed. */
static void job_finish(struct job *job)
{
    ssize_t size = 0;
    do {
        size = read(job->fd, &job->outcome, sizeof(job->outcome));
    } while (size < 0 && errno == EINTR);
    close(job->fd);
    int status = 0;
    while (waitpid(job->pid, &status, 0) < 0 && errno == EINTR) {}
    if (size != (ssize_t)sizeof(job->outcome)) {
        job->outcome = (struct outcome){.run = job->run, .failed = true};
    }
    job->ended = true;
}

/* Wait until at least one process has ended. */
static void window_wait(struct window *w)
{
    struct pollfd fds[WINDOW_MAX];
    for (size_t i = 0; i < w->count; i++) {
        const struct job *job = job_at(w, i);
        fds[i] = (struct pollfd){.fd = job->ended ? -1 : job->fd, .events = POLLIN};
    }
    while (poll(fds, w->count, -1) < 0 && errno == EINTR) {}
    for (size_t i = 0; i < w->count; i++) {
        if (fds[i].revents != 0) {
            job_finish(job_at(w, i));
            w->running--;
        }
    }
}

/* The outcome of the next seed in order, which must have been started. */
static void window_take(struct window *w, struct outcome *out)
{
    while (!job_at(w, 0)->ended) {
        window_wait(w);
    }
    *out = job_at(w, 0)->outcome;
    w->first = (w->first + 1) % WINDOW_MAX;
    w->count--;
}

static void add(struct outcome *sum, const struct outcome *o)
{
    sum->runs++;
    sum->events += o->events;
    sum->virtual_us += o->virtual_us;
    sum->operations += o->operations;
    sum->done += o->done;
    sum->not_done += o->not_done;
    sum->unknown += o->unknown;
    sum->undecided += o->undecided;
    sum->committed += o->committed;
    sum->terms += o->terms;
    sum->replicas_dropped += o->replicas_dropped;
    sum->relayed += o->relayed;
    sum->injected += o->injected;
    sum->whole.splits += o->whole.splits;
    sum->whole.merges += o->whole.merges;
    sum->whole.moves += o->whole.moves;
    sum->whole.stale += o->whole.stale;
    sum->whole.spanning += o->whole.spanning;
    sum->complete_seeds += o->complete_seeds;
    sum->machines.crashes += o->machines.crashes;
    sum->txns += o->txns;
    sum->leases += o->leases;
    sum->expired += o->expired;
    sum->guarded += o->guarded;
    sum->guarded_refused += o->guarded_refused;
    sum->watch_events += o->watch_events;
    sum->watches += o->watches;
    sum->watch_compacted += o->watch_compacted;
    sum->machines.power_cuts += o->machines.power_cuts;
    sum->machines.stops += o->machines.stops;
    sum->machines.fatals += o->machines.fatals;
    sum->machines.refused_starts += o->machines.refused_starts;
    sum->machines.flips += o->machines.flips;
    sum->machines.damaged_starts += o->machines.damaged_starts;
    sum->machines.stranded += o->machines.stranded;
    sum->machines.lost += o->machines.lost;
    sum->machines.losses += o->machines.losses;
    sum->machines.renewed += o->machines.renewed;
    sum->machines.snapshots_sent += o->machines.snapshots_sent;
    sum->snapshots_installed += o->snapshots_installed;
    sum->machines.transfers += o->machines.transfers;
    sum->machines.timeouts_now += o->machines.timeouts_now;
    sum->members_seeds += o->members_change;
    sum->members.configurations += o->members.configurations;
    sum->members.joint += o->members.joint;
    sum->members.requests += o->members.requests;
    sum->members.removals_done += o->members.removals_done;
    sum->members.wiped += o->members.wiped;
    sum->members.gone += o->members.gone;
    sum->members.returned += o->members.returned;
    sum->versions_seeds += o->versions_mixed;
    sum->versions.exchanged += o->versions.exchanged;
    sum->versions.refused_starts += o->versions.refused_starts;
    sum->versions.agreed += o->versions.agreed;
    sum->versions.drains += o->versions.drains;
    sum->rights_changes += o->rights_changes;
    sum->allowed += o->allowed;
    sum->refused += o->refused;
    sum->watchers_ended += o->watchers_ended;
    sum->whole.notes += o->whole.notes;
    sum->whole.resumed += o->whole.resumed;
    sum->whole.relayed += o->whole.relayed;
    sum->whole.unhealthy += o->whole.unhealthy;
    sum->damage.made += o->damage.made;
    sum->damage.in_wal += o->damage.in_wal;
    sum->damage.at_leaders += o->damage.at_leaders;
    sum->damage.in_snapshots += o->damage.in_snapshots;
    sum->damage.in_transfers += o->damage.in_transfers;
    sum->damage.repaired += o->damage.repaired;
    sum->damage.scans += o->damage.scans;
    sum->net.sent += o->net.sent;
    sum->net.lost += o->net.lost;
    sum->net.connections += o->net.connections;
}

static void report(const struct outcome *sum, uint64_t seeds, uint64_t failures, double elapsed_s)
{
    double hours = (double)sum->virtual_us / 3.6e9;
    printf("%" PRIu64 " seeds, %" PRIu64 " failed; %.2f simulated cluster-hours in %.1f s: %.1f "
           "cluster-hours a minute\n",
           seeds, failures, hours, elapsed_s, elapsed_s > 0 ? hours * 60 / elapsed_s : 0);
    printf("  operations %" PRIu64 ": done %" PRIu64 ", not carried out %" PRIu64 ", outcome unknown %" PRIu64
           "; entries committed %" PRIu64 "; terms %" PRIu64 "; keys undecided %" PRIu64 "\n",
           sum->operations, sum->done, sum->not_done, sum->unknown, sum->committed, sum->terms, sum->undecided);
    printf("  transactions %" PRIu64 "; leases %" PRIu64 ", expired %" PRIu64 "; guarded writes %" PRIu64
           ", refused %" PRIu64 "; watches continued %" PRIu64 ", compacted %" PRIu64 ", events %" PRIu64 "\n",
           sum->txns, sum->leases, sum->expired, sum->guarded, sum->guarded_refused, sum->watches, sum->watch_compacted,
           sum->watch_events);
    printf("  crashes %" PRIu64 " (power %" PRIu64 "), fatal errors %" PRIu64 ", stops %" PRIu64
           ", refused starts %" PRIu64 ", disk faults %" PRIu64 ", bits flipped %" PRIu64 ", damaged starts %" PRIu64
           ", data directories lost %" PRIu64 ", stranded %" PRIu64 "\n",
           sum->machines.crashes, sum->machines.power_cuts, sum->machines.fatals, sum->machines.stops,
           sum->machines.refused_starts, sum->injected, sum->machines.flips, sum->machines.damaged_starts,
           sum->machines.lost, sum->machines.stranded);
    printf("  disks that lost files or went back to a copy %" PRIu64 ", nodes that learned it from others %" PRIu64
           "\n",
           sum->machines.losses, sum->machines.renewed);
    printf("  scans %" PRIu64 "; tables damaged %" PRIu64 " (in the WAL %" PRIu64 ", at leaders %" PRIu64
           ", during snapshots %" PRIu64 ", during splits and merges %" PRIu64 "), found and repaired %" PRIu64 "\n",
           sum->damage.scans, sum->damage.made, sum->damage.in_wal, sum->damage.at_leaders, sum->damage.in_snapshots,
           sum->damage.in_transfers, sum->damage.repaired);
    printf("  snapshots begun %" PRIu64 ", installed %" PRIu64 "\n", sum->machines.snapshots_sent,
           sum->snapshots_installed);
    printf("  transfers requested %" PRIu64 ", targets told to take over %" PRIu64 "\n", sum->machines.transfers,
           sum->machines.timeouts_now);
    printf("  seeds that change members %" PRIu64 ": configurations appended %" PRIu64 ", of them joint %" PRIu64
           "; requests of operators %" PRIu64 ", removals done %" PRIu64 "; disks emptied %" PRIu64
           ", machines gone %" PRIu64 ", back %" PRIu64 "\n",
           sum->members_seeds, sum->members.configurations, sum->members.joint, sum->members.requests,
           sum->members.removals_done, sum->members.wiped, sum->members.gone, sum->members.returned);
    printf("  seeds that mix versions %" PRIu64 ": programs exchanged %" PRIu64 ", old ones refused %" PRIu64
           ", levels raised %" PRIu64 ", drains requested %" PRIu64 "\n",
           sum->versions_seeds, sum->versions.exchanged, sum->versions.refused_starts, sum->versions.agreed,
           sum->versions.drains);
    printf("  replicas given up %" PRIu64 ", probes answered by other nodes %" PRIu64 "\n", sum->replicas_dropped,
           sum->relayed);
    printf("  messages %" PRIu64 ", lost %" PRIu64 ", connections %" PRIu64 ", events %" PRIu64 "\n", sum->net.sent,
           sum->net.lost, sum->net.connections, sum->events);
    if (opt.whole || opt.scenarios > 0) {
        printf("  splits %" PRIu64 ", merges %" PRIu64 ", moves %" PRIu64 ", requests by stale maps %" PRIu64
               ", transactions across partitions %" PRIu64 "; seeds with all five %" PRIu64 "\n",
               sum->whole.splits, sum->whole.merges, sum->whole.moves, sum->whole.stale, sum->whole.spanning,
               sum->complete_seeds);
        printf("  relayed calls %" PRIu64 "; progress notes %" PRIu64 ", watchers resumed %" PRIu64
               "; /health failed %" PRIu64 "\n",
               sum->whole.relayed, sum->whole.notes, sum->whole.resumed, sum->whole.unhealthy);
        printf("  changes of rights %" PRIu64 "; with authentication: calls allowed %" PRIu64 ", refused %" PRIu64
               ", watchers ended %" PRIu64 "\n",
               sum->rights_changes, sum->allowed, sum->refused, sum->watchers_ended);
    }
    /* `make soak` adds up this line. */
    printf("figures: simulated_ms=%" PRIu64 " operations=%" PRIu64 " crashes=%" PRIu64 " disk_faults=%" PRIu64
           " damaged_tables=%" PRIu64 " lost_messages=%" PRIu64 "\n",
           sum->virtual_us / 1000, sum->operations, sum->machines.crashes, sum->injected, sum->damage.made,
           sum->net.lost);
}

static void print_outcome(const struct outcome *out)
{
    if (opt.scenarios > 0 && out->failed) {
        printf("scenario %s failed\n", scenario_name(scenario_of(out->run)));
    } else if (opt.scenarios > 0) {
        printf("scenario %-28s passed, digest %016" PRIx64 "\n", scenario_name(scenario_of(out->run)), out->digest);
    } else if (out->failed) {
        printf("seed %" PRIu64 " failed\n", seed_of(out->run));
    } else if (opt.first_seed == opt.last_seed) {
        printf("seed %" PRIu64 " passed, digest %016" PRIx64 "\n", seed_of(out->run), out->digest);
    } else if ((out->run + 1) % PROGRESS_SEEDS == 0) {
        printf("%" PRIu64 " of %" PRIu64 " seeds have run\n", out->run + 1, run_count());
    }
}

/* Results are printed in the order of the seeds. After a failure no more seeds start, unless --keep-going. */
static uint64_t run_all(struct outcome *sum)
{
    uint64_t failures = 0;
    struct window *w = mem_zalloc(sizeof(*w));
    uint64_t next = 0;
    while (next < run_count() || w->count > 0) {
        struct outcome out;
        bool more = next < run_count() && (failures == 0 || opt.keep_going);
        more = more && !(w->count > 0 && job_at(w, 0)->ended); /* its failure may end the series */
        if (more && opt.no_fork) {
            run_checked(next++, &out);
        } else if (more && w->running < opt.jobs && w->count < WINDOW_MAX) {
            job_start(job_at(w, w->count++), next++);
            w->running++;
            continue;
        } else if (more && w->count < WINDOW_MAX) {
            window_wait(w);
            continue;
        } else if (w->count > 0) {
            window_take(w, &out);
        } else {
            break;
        }
        failures += out.failed;
        print_outcome(&out);
        add(sum, &out);
    }
    mem_free(w);
    return failures;
}

/* ---- command line ---------------------------------------------------------------------------------------- */

static uint64_t number_of(const char *text, char **end)
{
    errno = 0;
    uint64_t n = strtoull(text, end, 10);
    if (errno != 0 || *end == text) {
        fprintf(stderr, "sim: not a number: %s\n", text);
        exit(64);
    }
    return n;
}

static void parse_seeds(const char *text)
{
    char *end = NULL;
    opt.first_seed = number_of(text, &end);
    opt.last_seed = opt.first_seed;
    if (*end == '-') {
        opt.last_seed = number_of(end + 1, &end);
    }
    if (*end != '\0' || opt.last_seed < opt.first_seed) {
        fprintf(stderr, "sim: seeds are N or FROM-TO: %s\n", text);
        exit(64);
    }
}

static void parse_scenario(const char *name)
{
    size_t number = 0;
    while (number < scenario_count() && strcmp(scenario_name(number), name) != 0) {
        number++;
    }
    opt.first_scenario = number;
    opt.scenarios = opt.scenario_step = 1;
    name = strcmp(name, "all") == 0 ? "1/1" : name;
    char *end = NULL;
    size_t first = strtoul(name, &end, 10);
    size_t step = *end == '/' ? strtoul(end + 1, &end, 10) : 0;
    if (*end == '\0' && first >= 1 && first <= step && step <= scenario_count()) {
        opt.first_scenario = first - 1;
        opt.scenario_step = step;
        opt.scenarios = (scenario_count() - opt.first_scenario - 1) / opt.scenario_step + 1;
    }
    if (opt.last_seed == 0) {
        opt.first_seed = opt.last_seed = 1;
    }
    if (opt.first_scenario == scenario_count()) {
        fprintf(stderr, "sim: no scenario is called %s\n", name);
        exit(64);
    }
}

static void usage(void)
{
    fprintf(stderr,
            "sim [--seeds N|FROM-TO] [--scenario NAME|all|K/N] [--length VIRTUAL_SECONDS] "
            "[--nodes 3|5] [--jobs N]\n"
            "    [--twice] [--keep-going] [--no-fork] [--fixed] [--whole] [--groups] [--users] [--damage] [-v]\n"
            "--scenario K/N: every Nth scenario, from the Kth\n"
            "--every N: only the seeds that are multiples of N; those of 3 depose leaders\n"
            "--whole: whole nodes, with users and with groups that are split and merged\n"
            "--users: whole nodes with users and one group\n"
            "--groups: several Raft groups, which move between the nodes\n"
            "--damage: pages of kv.db are damaged\n"
            "--fixed: members never change\n");
    exit(64);
}

static void parse(int argc, char **argv)
{
    char *end = NULL;
    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : NULL;
        if (strcmp(argv[i], "-v") == 0) {
            opt.verbose = true;
        } else if (strcmp(argv[i], "--twice") == 0) {
            opt.twice = true;
        } else if (strcmp(argv[i], "--no-fork") == 0) {
            opt.no_fork = true;
        } else if (strcmp(argv[i], "--users") == 0) {
            opt.users = opt.whole = true;
        } else if (strcmp(argv[i], "--whole") == 0) {
            opt.whole = true;
        } else if (strcmp(argv[i], "--damage") == 0) {
            opt.damage = true;
        } else if (strcmp(argv[i], "--fixed") == 0) {
            opt.fixed = true;
        } else if (strcmp(argv[i], "--groups") == 0) {
            opt.groups = true;
        } else if (strcmp(argv[i], "--keep-going") == 0) {
            opt.keep_going = true;
        } else if (value == NULL) {
            usage();
        } else if (strcmp(argv[i], "--seed") == 0 || strcmp(argv[i], "--seeds") == 0) {
            parse_seeds(value);
            i++;
        } else if (strcmp(argv[i], "--scenario") == 0) {
            parse_scenario(value);
            i++;
        } else if (strcmp(argv[i], "--fresh") == 0) { /* so many seeds, from the time of day */
            opt.first_seed = (uint64_t)time(NULL) * 1000;
            opt.last_seed = opt.first_seed + number_of(value, &end) - 1;
            i++;
        } else if (strcmp(argv[i], "--every") == 0) {
            opt.every = number_of(value, &end);
            i++;
        } else if (strcmp(argv[i], "--length") == 0) {
            opt.length_s = number_of(value, &end);
            i++;
        } else if (strcmp(argv[i], "--nodes") == 0) {
            opt.node_count = (size_t)number_of(value, &end);
            i++;
        } else if (strcmp(argv[i], "--jobs") == 0) {
            opt.jobs = (size_t)number_of(value, &end);
            i++;
        } else {
            usage();
        }
    }
    if (opt.jobs == 0 || opt.jobs > JOBS_MAX || opt.node_count > CLUSTER_NODES_MAX || opt.last_seed == 0 ||
        opt.length_s == 0 || opt.every == 0) {
        usage();
    }
    opt.first_seed = (opt.first_seed + opt.every - 1) / opt.every * opt.every;
}

int main(int argc, char **argv)
{
    parse(argc, argv);
    struct timespec start, end;
    (void)clock_gettime(CLOCK_MONOTONIC, &start);
    if (opt.no_fork) {
        catch_fatal_signals();
    }
    printf("seeds %" PRIu64 "-%" PRIu64 ", %" PRIu64 " virtual seconds each, commit %s\n", opt.first_seed,
           opt.last_seed, opt.length_s, SIM_COMMIT);
    struct outcome sum = {0};
    uint64_t failures = run_all(&sum);
    (void)clock_gettime(CLOCK_MONOTONIC, &end);
    double elapsed_s = (double)(end.tv_sec - start.tv_sec) + (double)(end.tv_nsec - start.tv_nsec) / 1e9;
    report(&sum, sum.runs, failures, elapsed_s);
    return failures == 0 ? 0 : 1;
}
