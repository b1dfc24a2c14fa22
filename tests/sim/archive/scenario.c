/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenario.c: the weeks of an archive. They are a row of episodes: clients write, one or two faults come and go, the cluster calms down, and
 * some hours pass in a leap. The operator tries restores all the time.
 */
#include "world.h"

#include "feature.h"
#include "kv.h"

#include <string.h>

#define VALUE_BYTES 16
#define CALM_MS     (3 * MINUTE_MS)

static struct machine *any_machine(void)
{
    return &world.production->machines[pick(0, (int64_t)world.production->machine_count - 1)];
}

/* The one that has reported last. */
static struct machine *active_machine(void)
{
    struct model *c = world.production;
    for (size_t i = 0; i < c->machine_count; i++) {
        if (strcmp(c->machines[i].config.node, model_report(c)->node) == 0) {
            return &c->machines[i];
        }
    }
    return &c->machines[0];
}

static void start_services(struct model *c)
{
    for (size_t i = 0; i < c->machine_count; i++) {
        service_start(&c->machines[i]);
    }
}

static void kill_services(struct model *c)
{
    for (size_t i = 0; i < c->machine_count; i++) {
        service_kill(&c->machines[i]);
    }
}

static void stop_cluster(struct model *c)
{
    if (c->up) { /* the writes of the last second get their mark. Otherwise they would have the time of the restart */
        processes_run(SECOND_MS);
    }
    c->up = false;
}

static void start_cluster(struct model *c)
{
    c->up = true;
    c->up_since_ms = world.now_ms;
}

/* ---- time ------------------------------------------------------------------------------------------ */

static void write_something(struct model *c)
{
    if (one_in(30)) {
        model_change_users(c);
    } else {
        (void)model_write(c, (size_t)pick(one_in(10) ? 0 : 1, 2), one_in(20) ? 400 : VALUE_BYTES);
    }
}

/* pause_ms: the mean time between two writes of a cluster; 0: clients write nothing. */
static void live(int64_t duration_ms, int64_t pause_ms)
{
    for (int64_t until_ms = world.now_ms + duration_ms; world.now_ms < until_ms;) {
        int64_t step_ms = pause_ms == 0 ? SECOND_MS : pick(1, MIN(2 * pause_ms, 2 * SECOND_MS));
        processes_run(step_ms);
        for (size_t i = 0; pause_ms != 0 && i < world.cluster_count; i++) {
            if (world.clusters[i]->up && one_in(MAX(pause_ms / SECOND_MS, INT64_C(1)))) {
                write_something(world.clusters[i]);
            }
        }
        promises_check();
        if (one_in(1000)) {
            operator_try();
        }
    }
}

/* A long time has few writes, so that the archive stays small. */
static void live_on(int64_t duration_ms)
{
    live(duration_ms, one_in(5) ? 0 : MAX(duration_ms / pick(3, 60), INT64_C(200)));
}

static bool is_at_rest(void)
{
    for (size_t i = 0; i < world.cluster_count; i++) {
        const struct model *c = world.clusters[i];
        const struct backup_report *r = model_report(c);
        if (c->up && kv_marked_revision(c->kv) != model_revision(c)) {
            return false;
        }
        if (c->up && (r->archived_revision != model_revision(c) || r->archived_digest != 2 * c->users_count + 1)) {
            return false;
        }
    }
    return processes_job_count() == 0;
}

/* The services would do nothing in this time, except for the chores that they do right after it. */
static void leap(int64_t duration_ms)
{
    for (int tries = 0; !is_at_rest(); tries++) {
        if (tries == 2 * HOUR_MS / SECOND_MS) {
            fail("rule 5: the services do not come to rest");
        }
        live(SECOND_MS, 0);
    }
    say("a leap of %" PRId64 " minutes", duration_ms / MINUTE_MS);
    processes_leap(duration_ms);
    live(3 * SECOND_MS, 0);
}

/* ---- faults of services and storage ---------------------------------------------------------------- */

static void kills(void)
{
    for (int64_t count = pick(1, 4); count > 0; count--) {
        struct machine *m = one_in(3) ? any_machine() : active_machine();
        if (one_in(3)) {
            m->stopping = 1;
        } else {
            service_kill(m);
        }
        live_on(pick(0, one_in(4) ? 90 : 15) * SECOND_MS);
        start_services(world.production);
    }
}

static void outage(void)
{
    stop_cluster(world.production);
    live_on(pick(1, 100) * SECOND_MS);
    start_cluster(world.production);
}

static void slow_node(void)
{
    struct machine *m = active_machine();
    m->answer_ms = pick(200, 2500);
    live(pick(10, 40) * SECOND_MS, 200);
    m->answer_ms = 0;
}

static void failing_storage(void)
{
    struct storage_faults *faults = one_in(2) ? &world.storage : &active_machine()->storage;
    int64_t kind = pick(0, 2);
    *faults = (struct storage_faults){.fails = kind == 0, .hangs = kind == 1, .loses_answers = kind == 2};
    start_services(world.production);
    bool others_work = faults != &world.storage && world.production->machine_count > 1;
    world.working_since_ms = others_work ? world.now_ms : INT64_MAX;
    live_on(others_work && one_in(10) ? 45 * MINUTE_MS : pick(1, 120) * SECOND_MS);
    *faults = (struct storage_faults){0};
}

static void slow_storage(void)
{
    world.storage.list_ms = pick(5, 60) * SECOND_MS;
    world.storage.call_ms = one_in(2) ? 0 : pick(1, 30) * SECOND_MS;
    kill_services(world.production);
    start_services(world.production);
    world.working_since_ms = world.now_ms;
    live_on(one_in(8) ? 3 * HOUR_MS : pick(30, 200) * SECOND_MS);
    world.storage = (struct storage_faults){0};
}

static void broken_standby(void)
{
    struct machine *m = any_machine();
    live(20 * SECOND_MS, 0);
    if (m == active_machine() || m->service == NULL) {
        return;
    }
    m->storage = (struct storage_faults){.fails = one_in(2), .hangs = true};
    m->storage.hangs = !m->storage.fails;
    live_on(130 * SECOND_MS);
    if (!m->says_broken && m != active_machine()) {
        fail("rule 8: a service could not take over, and has not said so");
    }
    m->storage = (struct storage_faults){0};
}

/* The next full copy makes the newest point whole again. */
static void lost_file(void)
{
    struct model *c = world.production;
    storage_lose_file(c, one_in(2));
    operator_try();
}

/* ---- faults of the cluster ------------------------------------------------------------------------- */

static void risk_a_hole(struct model *c)
{
    if (c->wrong_since_ms != 0) {
        c->lost_a_jump = c->stays_doubtful = true;
    }
}

static void compaction(void)
{
    struct model *c = world.production;
    risk_a_hole(c);
    if (one_in(2)) {
        kill_services(c);
    }
    live(pick(1, 20) * SECOND_MS, 300);
    model_compact(c, model_revision(c) - pick(0, 10));
    live_on(pick(1, 10) * SECOND_MS);
}

static void lost_marks(void)
{
    struct model *c = world.production;
    if (!model_is_upgraded(c) || c->clock_was_wrong) {
        return;
    }
    kill_services(c);
    live(30 * SECOND_MS, 500);
    model_forget_marks(c);
    c->clock_was_wrong = c->stays_doubtful = true;
    c->right_since_ms = world.now_ms;
}

static void huge_revision(void)
{
    int64_t kind = pick(0, 2);
    risk_a_hole(world.production);
    struct revision *r = model_write(world.production, KEYS, kind == 0 ? 1500 : VALUE_BYTES);
    r->too_large = kind == 1;
    r->gather_ms = kind == 2 ? pick(2, 40) * SECOND_MS : 0;
    world.working_since_ms = world.now_ms;
    live_on(kind == 2 ? 4 * MINUTE_MS : 10 * SECOND_MS);
}

static int64_t any_clock_error_ms(int64_t least_ms)
{
    static const int64_t most_ms[] = {2 * MINUTE_MS, 2 * HOUR_MS, 400 * DAY_MS};
    return pick(least_ms, most_ms[pick(0, 2)]) * (one_in(2) ? 1 : -1);
}

static void set_clocks(struct model *c, int64_t error_ms, bool by_restart)
{
    if (by_restart) {
        (void)model_write(c, 1, VALUE_BYTES);
        stop_cluster(c);
        processes_run(pick(1, 3) * SECOND_MS);
        start_cluster(c);
        c->marked_error_ms = error_ms;
    } else {
        processes_run(SECOND_MS); /* so that the mark of a write has the clock of that write */
    }
    for (size_t i = 0; i < c->machine_count; i++) {
        c->machines[i].clock_error_ms = error_ms;
    }
    c->jumped_us = c->cluster_time_us;
    say("all clocks are off by %" PRId64 " ms%s", error_ms, by_restart ? ", after a restart" : "");
}

/*
 * All machines have the wrong time. A jump during a restart can only be found if it is large, if the archive has writes around it, and if
 * no other error explains it.
 */
static void wrong_clocks(void)
{
    struct model *c = world.production;
    bool follows_error = c->clock_was_wrong && c->right_since_ms > world.now_ms - DAY_MS;
    bool by_restart = one_in(2) && !follows_error;
    int64_t error_ms = any_clock_error_ms(by_restart ? 90 * SECOND_MS : 5 * SECOND_MS);
    if (!model_is_upgraded(c) || c->error_count == ERRORS_MAX) {
        return;
    }
    if (by_restart) {
        (void)model_write(c, 1, VALUE_BYTES);
        live(10 * SECOND_MS, 0);
        by_restart = model_report(c)->archived_revision == model_revision(c);
    }
    c->clock_was_wrong = true;
    c->stays_doubtful = c->stays_doubtful || by_restart || follows_error;
    c->wrong_since_ms = c->wrong_since_ms != 0 ? c->wrong_since_ms : world.now_ms;
    if (model_report(c)->archived_ms == 0) { /* the archive may have no reading of the right clock */
        c->wrong_since_ms = c->born_ms - MINUTE_MS;
        c->stays_doubtful = true;
    }
    c->right_revision = 0;
    int64_t begun_ms = world.now_ms;
    set_clocks(c, error_ms, by_restart);
    if (by_restart) {
        (void)model_write(c, 1, VALUE_BYTES);
    }
    live_on(pick(1, by_restart ? 30 : 200) * SECOND_MS);
    set_clocks(c, 0, by_restart);
    c->shown[c->error_count].from_ms = begun_ms + (error_ms > DAY_MS ? error_ms : MIN(error_ms, INT64_C(0)));
    c->shown[c->error_count++].until_ms = world.now_ms + error_ms;
    (void)model_write(c, 1, VALUE_BYTES);
    c->right_since_ms = world.now_ms;
    c->right_revision = model_revision(c);
}

static void one_wrong_clock(void)
{
    if (world.production->machine_count > 1) {
        struct machine *m = one_in(2) ? any_machine() : active_machine();
        m->clock_error_ms = any_clock_error_ms(SECOND_MS);
        live_on(pick(1, 100) * SECOND_MS);
        m->clock_error_ms = 0;
    }
}

/* ---- other clusters -------------------------------------------------------------------------------- */

/* The archive must know production, or nothing can tell it from other clusters. */
static bool may_add_cluster(void)
{
    return world.rival == NULL && world.cluster_count < CLUSTERS_MAX &&
           model_report(world.production)->archived_ms != 0;
}

static struct model *lose_production(void)
{
    struct model *old = world.production;
    stop_cluster(old);
    kill_services(old);
    live(pick(1, 60) * SECOND_MS, 0);
    return old;
}

static void disaster(void)
{
    if (!may_add_cluster()) {
        return;
    }
    live_on(pick(0, 10) * SECOND_MS);
    struct model *old = lose_production(), *c = operator_restore(one_in(2));
    if (c == NULL) {
        start_cluster(old);
        return;
    }
    world.production = c;
    start_services(c);
}

/* `holdfastctl recover`, or the restore of a snapshot. The revisions go on from an earlier one. */
static void recovery(void)
{
    if (!may_add_cluster() || !model_is_upgraded(world.production)) {
        return;
    }
    struct model *old = lose_production();
    int64_t revision = MAX(model_revision(old) - pick(0, 30), old->first_revision);
    struct model *c = world.production =
        model_create(old->machine_count, FEATURE_LEVEL_0_4, revision, &model_at(old, revision)->contents);
    c->replaced = old;
    c->origin = (struct backup_origin){.cluster_id = old->id, .revision = revision};
    live(pick(0, 10) * SECOND_MS, 300);
    start_services(c);
}

static void start_rival(struct model *c)
{
    world.rival = c;
    world.rival_since_ms = world.now_ms;
    start_cluster(c);
    start_services(c);
    live_on(pick(10, 60) * SECOND_MS);
    operator_try();
}

static void namesake(void)
{
    if (may_add_cluster()) {
        start_rival(model_create(1, FEATURE_LEVEL_0_4, 1, &(struct contents){0}));
    }
}

/* A restore beside production that keeps its name and its archive. */
static void careless_drill(void)
{
    struct model *c = may_add_cluster() && model_is_upgraded(world.production) ? operator_restore(one_in(2)) : NULL;
    if (c != NULL) {
        start_rival(c);
    }
}

static void old_cluster_returns(void)
{
    struct model *old = world.production->replaced;
    if (old != NULL && old->stored_ms != 0 && world.production->origin.cluster_id == old->id && may_add_cluster()) {
        start_rival(old);
    }
}

/* As the warning says. */
static void remove_rival(void)
{
    struct model *c = world.rival;
    stop_cluster(c);
    kill_services(c);
    storage_remove_cluster(c);
    c->stored_ms = 0;
    if (world.production->replaced == c) { /* its ancestors would be rivals now */
        for (; c != NULL; c = c->replaced) {
            storage_remove_cluster(c);
            c->stored_ms = 0;
        }
    }
    world.rival = NULL;
    world.rival_since_ms = world.now_ms;
}

/* ---- the whole ------------------------------------------------------------------------------------- */

static const struct fault {
    const char *name;
    void (*happen)(void);
    int64_t weight;
} faults[] = {
    {"kills", kills, 8},
    {"outage", outage, 3},
    {"slow-node", slow_node, 3},
    {"failing-storage", failing_storage, 6},
    {"slow-storage", slow_storage, 3},
    {"broken-standby", broken_standby, 1},
    {"lost-file", lost_file, 1},
    {"compaction", compaction, 4},
    {"lost-marks", lost_marks, 1},
    {"huge-revision", huge_revision, 3},
    {"wrong-clocks", wrong_clocks, 4},
    {"one-wrong-clock", one_wrong_clock, 2},
    {"disaster", disaster, 2},
    {"recovery", recovery, 1},
    {"namesake", namesake, 1},
    {"careless-drill", careless_drill, 1},
    {"old-cluster-returns", old_cluster_returns, 2},
};

static bool is_named(const char *names, const char *name)
{
    for (const char *at = strstr(names, name); at != NULL; at = strstr(at + 1, name)) {
        char after = at[strlen(name)];
        if ((at == names || at[-1] == ',') && (after == ',' || after == '\0')) {
            return true;
        }
    }
    return false;
}

bool scenario_knows(const char *names)
{
    size_t size = 0;
    for (size_t i = 0; i < ARRAY_COUNT(faults); i++) {
        size += is_named(names, faults[i].name) ? strlen(faults[i].name) + 1 : 0;
    }
    return size == strlen(names) + 1;
}

static void one_fault(const bool *allowed)
{
    const struct fault *chosen = NULL;
    int64_t sum = 0;
    for (size_t i = 0; i < ARRAY_COUNT(faults); i++) {
        sum += allowed[i] ? faults[i].weight : 0;
        chosen = allowed[i] && pick(1, sum) <= faults[i].weight ? &faults[i] : chosen;
    }
    if (chosen != NULL) {
        say("fault: %s", chosen->name);
        world.faults++;
        world.calm_since_ms = world.working_since_ms = INT64_MAX;
        chosen->happen();
    }
}

static void episode(const bool *allowed)
{
    live(pick(2, 20) * SECOND_MS, pick(200, 3000));
    for (int64_t count = pick(0, 2); count > 0; count--) {
        one_fault(allowed);
    }
    if (world.calm_since_ms == INT64_MAX) {
        live_on(pick(0, 5) * SECOND_MS);
        operator_try();
        say("calm");
        for (int64_t tries = 30; tries > 0 && any_machine()->stopping; tries--) {
            live(SECOND_MS, 0);
        }
        start_services(world.production);
        world.calm_since_ms = world.working_since_ms = world.now_ms;
    }
    live(20 * SECOND_MS, 2000);
    live(one_in(4) ? CALM_MS : 10 * SECOND_MS, 20 * SECOND_MS);
    operator_try();
    if (one_in(3)) { /* as automatic compaction, which waits for the service */
        model_compact(world.production, model_report(world.production)->hold_revision);
    }
    leap(pick(MINUTE_MS, 12 * HOUR_MS));
    if (world.rival != NULL) {
        live(4 * MINUTE_MS, 0);
        operator_try();
        if (one_in(2)) {
            remove_rival();
        }
    }
}

void scenario_run(int64_t days, const char *names)
{
    bool allowed[ARRAY_COUNT(faults)], keeps_little = one_in(2);
    for (size_t i = 0; i < ARRAY_COUNT(faults); i++) { /* faults hide each other, so each seed has only some */
        allowed[i] = names != NULL ? is_named(names, faults[i].name) : one_in(2);
    }
    world.settings = (struct config_backup){.to = "/archive",
                                            .full_every_s = one_in(4) ? 600 : 3600,
                                            .verify_every_s = 86400,
                                            .keep_hourly = keeps_little ? 2 : 24,
                                            .keep_daily = keeps_little ? 2 : 7,
                                            .keep_weekly = keeps_little ? 1 : 4};
    world.lock_ms = one_in(4) ? pick(1, 10) * DAY_MS : 0;
    world.production =
        model_create(one_in(3) ? 1 : 3, one_in(4) ? FEATURE_LEVEL_0_3 : FEATURE_LEVEL_0_4, 1, &(struct contents){0});
    world.calm_since_ms = world.working_since_ms = world.now_ms;
    start_services(world.production);
    for (int64_t until_ms = world.now_ms + days * DAY_MS; world.now_ms < until_ms;) {
        episode(allowed);
        if (one_in(30)) {
            model_upgrade(world.production);
        }
    }
}
