/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_clocks.c: clocks that are wrong for a while, and the times that revisions get (trap 69).
 *
 * A scenario says by how much the cluster's clock should be wrong. The rules:
 *  1. Each mark has that time.
 *  2. After a pause, the cluster's clock of each running node has that time.
 *  3. A mark begins an era exactly if that error has changed since the mark before. The era has the direction of the change.
 */
#include "scenarios.h"

#include "kv/system.h"
#include "kv/times.h"
#include "node/apply/apply_actor.h"
#include "node/cluster/duties.h"
#include "node/consensus/raft_state.h"
#include "stamp.h"

#include <string.h>

#define MARK_LATE_MS 15000 /* a mark of a crashed leader may be committed after a restart; errors are larger */

static struct {
    int64_t error_ms, marked_error_ms; /* of the cluster's clock: now, and at the newest mark */
    struct time_mark newest;
    size_t mark_count;
} expected;

static void check_mark(struct cluster *c, struct time_mark mark)
{
    int64_t late_ms = cluster_true_ms(c) + expected.error_ms - stamp_time_ms(mark.stamp);
    int64_t change_ms = expected.error_ms - expected.marked_error_ms;
    enum clock_jump jump = change_ms > 0 ? JUMP_FORWARD : change_ms < 0 ? JUMP_BACK : JUMP_NONE;
    stage_expect(c, late_ms >= -100 && late_ms <= MARK_LATE_MS, "rule 1: a mark has the time of the cluster's clock");
    stage_expect(c, stamp_jump(expected.newest.stamp, mark.stamp) == jump, "rule 3: only a jump begins an era");
    expected.newest = mark;
    expected.marked_error_ms = expected.error_ms;
    expected.mark_count++;
}

static void check_new_marks(struct cluster *c, struct actor *to, const struct msg *m)
{
    UNUSED(to);
    if (m->kind != RAFT_TIMES) {
        return;
    }
    const struct kv *kv = apply_actor_kv(runner_private_of(m->from));
    struct view prefix = view_of_text(KV_TIME_ROW_PREFIX), name = {0}, value;
    while (kv_system_next(kv, prefix, &name, &value)) {
        uint64_t revision = 0, stamp = 0;
        bool read = system_number(view_of(name.data + prefix.size, name.size - prefix.size), &revision) &&
                    system_number(value, &stamp);
        ASSERT(read);
        if ((int64_t)revision > expected.newest.revision) {
            check_mark(c, (struct time_mark){.revision = (int64_t)revision, .stamp = (int64_t)stamp});
        }
    }
}

static void check_clocks(struct cluster *c)
{
    for (size_t i = 0; i < c->node_count && !c->failed; i++) {
        if (c->machines[i].state == MACHINE_RUNNING) {
            const struct raft_actor *raft = runner_private_of(c->machines[i].actors->raft);
            int64_t shown_ms = duties_clock_ms(raft->duties);
            int64_t late_ms = cluster_true_ms(c) + expected.error_ms - shown_ms;
            stage_expect(c, late_ms >= -100 && late_ms <= 2000, "rule 2: each node has the cluster's clock");
        }
    }
}

static void set_all_clocks(struct cluster *c, int64_t error_ms)
{
    for (size_t i = 0; i < c->node_count; i++) {
        cluster_set_wall_clock(c, i, error_ms);
    }
    expected.error_ms = error_ms;
}

static void prepare(struct cluster *c)
{
    memset(&expected, 0, sizeof(expected));
    set_all_clocks(c, 0);
    c->load.think_us_max = 500000;
    c->scenario_state.sent = check_new_marks;
}

static bool has_marks(const struct cluster *c, size_t count)
{
    UNUSED(c);
    return expected.mark_count >= count;
}

static void write_for_a_while(struct cluster *c)
{
    c->load.resting = 0;
    stage_wait(c, has_marks, expected.mark_count + 4, 30000, "revisions get marks");
    check_clocks(c);
}

/* Afterwards each revision has its mark. */
static void rest(struct cluster *c)
{
    c->load.resting = UINT32_MAX;
    stage_pass(c, 4000);
}

static int64_t draw_error_ms(struct cluster *c)
{
    static const int64_t sizes_ms[] = {30000, 3600000, INT64_C(30) * 86400000};
    return sizes_ms[random_below(&c->random, ARRAY_COUNT(sizes_ms))] * (random_below(&c->random, 2) == 0 ? 1 : -1);
}

static void lead(struct cluster *c, size_t node)
{
    stage_wait(c, stage_leads_another, SIZE_MAX, 5000, "there is a leader");
    if (!c->failed && !stage_leads(c, node)) {
        cluster_move_leader(c, cluster_leader(c), node);
        stage_wait(c, stage_leads, node, 5000, "the chosen node leads");
    }
}

/* ---- one wrong clock ------------------------------------------------------------------------------------- */

static void crash_all(struct cluster *c)
{
    for (size_t i = 0; i < c->node_count; i++) {
        stage_crash(c, i);
    }
}

static void disturb(struct cluster *c, size_t wrong, size_t way)
{
    size_t second = (wrong + 1) % 3, third = (wrong + 2) % 3;
    if (way == 0) {
        lead(c, wrong);
    } else if (way == 1) { /* it starts with its wrong clock, and only one other member runs */
        stage_crash(c, wrong);
        stage_crash(c, third);
        stage_pass(c, 100);
        stage_start(c, wrong, 1);
    } else if (way == 2) { /* it is alone for a while */
        stage_crash(c, second);
        stage_crash(c, third);
        stage_pass(c, 3000);
        stage_start(c, second, 1);
    } else if (way == 3) { /* two clocks disagree, and only the newest mark speaks for one of them */
        crash_all(c);
        stage_start(c, wrong, 1);
        stage_start(c, second, 1);
    } else { /* after an outage the newest mark speaks for the wrong clock, and the third member comes a moment later */
        rest(c);
        crash_all(c);
        cluster_set_wall_clock(c, wrong, -30000);
        stage_pass(c, 35000);
        stage_start(c, wrong, 1);
        stage_start(c, second, 1);
        c->load.resting = 0;
        stage_pass(c, 1500);
        stage_start(c, third, 1);
    }
}

static void one_wrong_clock_changes_nothing(struct cluster *c)
{
    stage_start(c, 0, 3);
    for (size_t way = 0; way < 5 && !c->failed; way++) {
        size_t wrong = random_below(&c->random, 3);
        stage_settle(c, 3);
        cluster_set_wall_clock(c, wrong, draw_error_ms(c));
        write_for_a_while(c);
        disturb(c, wrong, way);
        write_for_a_while(c);
        cluster_set_wall_clock(c, wrong, 0);
        stage_start(c, 0, 3);
    }
}

/* A follower hears only the leader and two wrong clocks. */
static void followers_take_the_leaders_clock(struct cluster *c)
{
    stage_start(c, 0, 5);
    size_t leader = stage_settle(c, 5);
    size_t follower = (leader + 1) % 5, beside = (leader + 2) % 5;
    int64_t error_ms = draw_error_ms(c);
    stage_crash(c, follower);
    stage_cut(c, follower, (leader + 3) % 5);
    stage_cut(c, follower, (leader + 4) % 5);
    cluster_set_wall_clock(c, follower, error_ms);
    cluster_set_wall_clock(c, beside, error_ms);
    stage_start(c, follower, 1);
    write_for_a_while(c);
}

/* ---- jumps of all clocks --------------------------------------------------------------------------------- */

static void each_jump_begins_one_era(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_settle(c, 3);
    for (size_t round = 0; round < 6 && !c->failed; round++) {
        int64_t before_ms = expected.error_ms;
        rest(c);
        set_all_clocks(c, round % 2 == 0 ? draw_error_ms(c) : 0);
        stage_pass(c, 500);
        if (round % 3 == 0) {
            set_all_clocks(c, before_ms);
        }
        /* After a long pause, a step back no longer shows in the time of the next mark. */
        stage_pass(c, round % 4 == 1 ? 35000 : 500);
        lead(c, random_below(&c->random, 3));
        write_for_a_while(c);
    }
}

const struct scenario scenarios_clocks[] = {
    {"one_wrong_clock_changes_nothing", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, prepare,
     one_wrong_clock_changes_nothing},
    {"followers_take_the_leaders_clock", 5, 5, 5, POLICY_HEAL_NEVER, 500, 30000, false, prepare,
     followers_take_the_leaders_clock},
    {"each_jump_begins_one_era", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, prepare, each_jump_begins_one_era},
};
const size_t scenarios_clocks_count = ARRAY_COUNT(scenarios_clocks);
