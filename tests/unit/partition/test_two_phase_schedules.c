/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_two_phase_schedules.c: thousands of random schedules of two-phase commits. Coordinators stop at any moment,
 * commands arrive late, twice or never, leaders change, and decisions are forgotten early.
 *
 * A group is its log: it draws numbers from one counter for the commands that wait, and applies them in this order. An
 * election drops those that wait. Every group has one number as its data. A commit reads the numbers of all of its groups,
 * and adds 1 to each if their sum is even, else 100. So a run in another order, or on other values, gives another result.
 *
 * After each run, with no more faults:
 *   - no group is prepared, and no decision is left
 *   - each commit has happened in all of its groups at one revision, or in none, and never twice
 *   - its client was not told otherwise
 *   - the same commits and writes, one after another in the order of their revisions, give the same values
 *   - every read as of C has seen exactly the writes at or below C
 */
#include "suite.h"

#include "row_store.h"

#include "partition/coordinator.h"
#include "long_run.h"

#include <stdlib.h>

enum { GROUPS = 4, COMMITS = 12, MESSAGES_MAX = 4096, EFFECTS_MAX = 1024, COORDINATORS_MAX = 4096 };
enum { RECORDS_MAX = 6, ENDED_MAX = 3 };

/* The request of a commit: which one it is. The effects of single writes have the id 0. */
struct effect {
    int64_t revision;
    uint32_t group, commit_id;
    uint64_t value; /* of the group afterwards */
};

struct message {
    bool is_answer;
    enum command_op op; /* 0: a single write */
    int64_t number;
    struct bytes second;
    uint32_t group;
    /* where the answer goes; 0: nowhere */
    size_t coordinator;
    uint32_t place;
    /* answer */
    enum err error;
    struct result *result;
    /* command of a leader: the number that it has drawn; 0: none yet */
    uint64_t drawn;
    uint64_t late; /* how often other messages overtake it */
};

struct read {
    uint32_t group;
    uint64_t at; /* C */
    uint64_t value;
    bool done;
};

struct group {
    struct two_phase *two_phase;
    struct row_store rows;
    uint64_t value;
    uint64_t last; /* number of the last entry */
    struct message queue[64];
    size_t queued;
};

struct client_commit {
    bool used[GROUPS];
    bool answered;
    enum err answer;
};

struct world {
    uint64_t random;
    uint64_t counter;
    bool faults;
    struct group groups[GROUPS];
    struct message messages[MESSAGES_MAX];
    size_t message_count;
    struct coordinator *coordinators[COORDINATORS_MAX];
    uint32_t commit_of[COORDINATORS_MAX]; /* 0: it recovers another one */
    size_t coordinator_count;
    struct client_commit commits[COMMITS + 1];
    struct effect effects[EFFECTS_MAX];
    size_t effect_count;
    struct read reads[256];
    size_t read_count;
};

static bool chance(struct world *w, uint64_t percent)
{
    return w->faults && random_below(&w->random, 100) < percent;
}

/* ---- the network ----------------------------------------------------------------------------------------------- */

static void message_free(struct message *m)
{
    bytes_free(&m->second);
    result_free(&m->result);
}

static void send(struct world *w, const struct message *m)
{
    CU_ASSERT_FATAL(w->message_count < MESSAGES_MAX);
    w->messages[w->message_count++] = *m;
}

static void answer(struct world *w, struct message *to, enum err error, struct result *result)
{
    if (to->coordinator == 0) {
        result_free(&result);
        return;
    }
    send(w,
         &(struct message){
             .is_answer = true, .coordinator = to->coordinator, .place = to->place, .error = error, .result = result});
    to->coordinator = 0; /* one answer */
}

/* ---- a group ------------------------------------------------------------------------------------------------------ */

static struct result *result_with(struct buffer *message)
{
    struct result *r = result_create();
    result_add(r, &(struct key_value){.value = view_of(message->data, message->size)}, false);
    buffer_free(message);
    return r;
}

static void happen(struct world *w, uint32_t group, int64_t revision, uint32_t commit_id, uint64_t added)
{
    struct group *g = &w->groups[group];
    CU_ASSERT_FATAL(w->effect_count < EFFECTS_MAX);
    g->value += added;
    w->effects[w->effect_count++] =
        (struct effect){.revision = revision, .group = group, .commit_id = commit_id, .value = g->value};
}

static uint32_t commit_in(const struct two_phase_part *part)
{
    uint32_t commit_id = 0;
    CU_ASSERT_EQUAL_FATAL(part->body.size, sizeof(commit_id));
    memcpy(&commit_id, part->body.data, sizeof(commit_id));
    return commit_id;
}

/* What PREPARE answers: whether the value of this group is odd. */
static struct result *checks_of(const struct world *w, uint32_t group, uint64_t number)
{
    uint8_t compares[GROUPS] = {0};
    struct buffer message = {0};
    compares[group] = w->groups[group].value % 2 == 1 ? TWO_PHASE_HOLDS : TWO_PHASE_ABSENT_FAILS;
    struct two_phase_checks checks = {.changes = 1, .compares = view_of(compares, sizeof(compares))};
    two_phase_prepared_encode(number, &checks, &message);
    return result_with(&message);
}

static enum err apply_decide(struct world *w, uint32_t group, const struct message *m, struct result **result)
{
    struct group *g = &w->groups[group];
    struct two_phase_decide d;
    struct buffer message = {0};
    CU_ASSERT_EQUAL_FATAL(two_phase_decide_decode(bytes_view(&m->second), &d), OK);
    enum err error = two_phase_may_decide(g->two_phase, two_phase_id(&d));
    if (error != OK) {
        return error;
    }
    if (commit_in(&d.part) % 4 == 0 && g->value % 3 == 0) { /* a refused operation */
        two_phase_abort(g->two_phase, two_phase_id(&d));
        return ERR_KEY_NOT_FOUND;
    }
    uint64_t odd = g->value % 2;
    for (size_t i = 0; i < d.checks.compares.size; i++) {
        odd += d.checks.compares.data[i] == TWO_PHASE_HOLDS ? 1 : 0;
    }
    uint8_t even = odd % 2 == 0 ? 1 : 0;
    struct two_phase_decision decision = {.commit_id = two_phase_id(&d),
                                          .state = TWO_PHASE_COMMITTED,
                                          .revision = (int64_t)m->drawn,
                                          .path = view_of(&even, 1),
                                          .participant_count = d.participant_count};
    memcpy(decision.participants, d.participants, sizeof(d.participants[0]) * d.participant_count);
    two_phase_commit(g->two_phase, &decision);
    happen(w, group, decision.revision, commit_in(&d.part), even == 1 ? 1 : 100);
    two_phase_decision_encode(&decision, &message);
    *result = result_with(&message);
    return OK;
}

static enum err apply_finish(struct world *w, uint32_t group, const struct message *m, struct result **result)
{
    struct two_phase *c = w->groups[group].two_phase;
    struct two_phase_finish o;
    CU_ASSERT_EQUAL_FATAL(two_phase_finish_decode(bytes_view(&m->second), &o), OK);
    if (!two_phase_is_finished_by(c, &o)) {
        return ERR_DECIDED;
    }
    if (o.committed) {
        happen(w, group, o.revision, commit_in(&two_phase_prepare_of(c)->part), o.path.data[0] == 1 ? 1 : 100);
    }
    two_phase_release(c);
    *result = result_create();
    return OK;
}

/* The state machine. */
static enum err apply(struct world *w, uint32_t group, const struct message *m, struct result **result)
{
    struct two_phase *c = w->groups[group].two_phase;
    struct buffer message = {0};
    if (m->op == COMMAND_PREPARE) {
        struct two_phase_prepare prepare;
        CU_ASSERT_EQUAL_FATAL(two_phase_prepare_decode(bytes_view(&m->second), &prepare), OK);
        enum err error = two_phase_prepare_group(c, m->drawn, &prepare);
        *result = error == OK ? checks_of(w, group, m->drawn) : NULL;
        return error;
    }
    if (m->op == COMMAND_DECIDE) {
        return apply_decide(w, group, m, result);
    }
    if (m->op == COMMAND_FINISH) {
        return apply_finish(w, group, m, result);
    }
    if (m->op == COMMAND_RESOLVE) {
        struct two_phase_decision decision;
        two_phase_resolve(c, (uint64_t)m->number, &decision);
        two_phase_decision_encode(&decision, &message);
        *result = result_with(&message);
        return OK;
    }
    if (m->op == COMMAND_DONE) {
        two_phase_done(c, (uint64_t)m->number);
        return OK;
    }
    if (two_phase_prepared(c) != 0) {
        return ERR_PREPARED;
    }
    happen(w, group, (int64_t)m->drawn, 0, 1);
    return OK;
}

/* The node restarts with what kv.db has. */
static void restart(struct group *g)
{
    two_phase_free(&g->two_phase);
    g->two_phase = row_store_two_phase(&g->rows);
    two_phase_set_bounds(g->two_phase, RECORDS_MAX, ENDED_MAX);
}

/* The leader appends its first command, which has a number. */
static void append(struct world *w, uint32_t group)
{
    struct group *g = &w->groups[group];
    struct result *result = NULL;
    if (g->queued == 0 || g->queue[0].drawn == 0) {
        return;
    }
    struct message m = g->queue[0];
    memmove(g->queue, g->queue + 1, --g->queued * sizeof(g->queue[0]));
    CU_ASSERT_TRUE_FATAL(m.drawn > g->last);
    g->last = m.drawn;
    enum err error = apply(w, group, &m, &result);
    answer(w, &m, error, result);
    message_free(&m);
}

/* The leader asks the sequencer for its first command without a number. */
static void draw(struct world *w, uint32_t group)
{
    struct group *g = &w->groups[group];
    for (size_t i = 0; i < g->queued; i++) {
        if (g->queue[i].drawn == 0) {
            g->queue[i].drawn = ++w->counter;
            return;
        }
    }
}

/* A command that waited at the old leader is lost, or comes to the new one later while its proposer does not know it. */
static void elect(struct world *w, uint32_t group)
{
    struct group *g = &w->groups[group];
    while (g->queued > 0) {
        struct message m = g->queue[--g->queued];
        if (chance(w, 50)) {
            answer(w, &m, ERR_TIMEOUT, NULL);
            m.drawn = 0;
            send(w, &m);
        } else {
            answer(w, &m, ERR_LEADER_CHANGED, NULL);
            message_free(&m);
        }
    }
}

/* A reader gets C from the leader, which has appended everything that it has a number for, and has applied that. */
static void ask_to_read(struct world *w, uint32_t group)
{
    const struct group *g = &w->groups[group];
    if ((g->queued == 0 || g->queue[0].drawn == 0) && w->read_count < ARRAY_COUNT(w->reads)) {
        w->reads[w->read_count++] = (struct read){.group = group, .at = w->counter};
    }
}

/* The value of the group as of C. */
static uint64_t value_at(const struct world *w, uint32_t group, uint64_t at)
{
    uint64_t value = 0;
    int64_t newest = 0;
    for (size_t i = 0; i < w->effect_count; i++) {
        const struct effect *e = &w->effects[i];
        if (e->group == group && e->revision <= (int64_t)at && e->revision > newest) {
            newest = e->revision;
            value = e->value;
        }
    }
    return value;
}

static void read_those_that_may(struct world *w)
{
    for (size_t i = 0; i < w->read_count; i++) {
        struct read *r = &w->reads[i];
        uint64_t prepared = two_phase_prepared(w->groups[r->group].two_phase);
        if (!r->done && (prepared == 0 || r->at <= prepared)) {
            r->done = true;
            r->value = value_at(w, r->group, r->at);
        }
    }
}

/* ---- coordinators ---------------------------------------------------------------------------------------------------- */

static void note_answer(struct world *w, size_t at)
{
    struct client_commit *commit = &w->commits[w->commit_of[at]];
    if (w->commit_of[at] != 0 && !commit->answered && coordinator_has_answer(w->coordinators[at])) {
        commit->answered = true;
        commit->answer = coordinator_error(w->coordinators[at]);
    }
}

static void propose(struct world *w, size_t at)
{
    struct coordinator_command command;
    if (w->coordinators[at] == NULL) {
        return;
    }
    note_answer(w, at);
    while (coordinator_next(w->coordinators[at], &command)) {
        struct message m = {.op = command.op, .number = command.number, .group = command.group};
        m.second = bytes_copy(view_of(command.second.data, command.second.size));
        if (chance(w, 10)) { /* it arrives twice */
            struct message copy = m;
            copy.second = bytes_copy(bytes_view(&m.second));
            copy.late = random_below(&w->random, 30);
            send(w, &copy);
        }
        buffer_free(&command.second);
        m.coordinator = at;
        m.place = command.place;
        send(w, &m);
    }
    if (coordinator_is_over(w->coordinators[at])) {
        coordinator_free(&w->coordinators[at]);
    }
}

static void add_coordinator(struct world *w, struct coordinator *c, uint32_t commit_id)
{
    CU_ASSERT_FATAL(w->coordinator_count < COORDINATORS_MAX - 1);
    w->coordinators[++w->coordinator_count] = c;
    w->commit_of[w->coordinator_count] = commit_id;
    propose(w, w->coordinator_count);
}

static void begin(struct world *w, uint32_t commit_id)
{
    struct coordinator_part parts[GROUPS];
    size_t count = 0;
    size_t wanted = 2 + random_below(&w->random, GROUPS - 1);
    for (uint32_t g = 0; g < GROUPS; g++) {
        if (GROUPS - g <= wanted - count || random_below(&w->random, 2) == 0) {
            parts[count++] =
                (struct coordinator_part){.group = g, .part = {.body = view_of(&commit_id, sizeof(commit_id))}};
            w->commits[commit_id].used[g] = true;
            if (count == wanted) {
                break;
            }
        }
    }
    add_coordinator(w, coordinator_create(parts, count, random_below(&w->random, 2) == 0, false), commit_id);
}

/* A group has waited for long, or a decision is old. */
static void recover(struct world *w, uint32_t group)
{
    struct two_phase *c = w->groups[group].two_phase;
    if (two_phase_prepared(c) != 0) {
        const struct two_phase_prepare *prepare = two_phase_prepare_of(c);
        add_coordinator(w, coordinator_recover(prepare->decider, prepare->commit_id, group, two_phase_prepared(c)), 0);
    } else if (two_phase_open_count(c) > 0) {
        add_coordinator(w, coordinator_recover(group, two_phase_open_at(c, 0), 0, 0), 0);
    }
}

/* ---- a run --------------------------------------------------------------------------------------------------------------- */

static void deliver(struct world *w)
{
    size_t at = random_below(&w->random, w->message_count);
    if (w->messages[at].late > 0) {
        w->messages[at].late--;
        return;
    }
    struct message m = w->messages[at];
    w->messages[at] = w->messages[--w->message_count];
    if (m.is_answer) {
        if (w->coordinators[m.coordinator] != NULL) {
            bool lost = m.error == OK && chance(w, 5);
            if (lost) {
                result_free(&m.result);
            }
            coordinator_answer(w->coordinators[m.coordinator], m.place, lost ? ERR_TIMEOUT : m.error, &m.result);
            propose(w, m.coordinator);
        }
        message_free(&m);
        return;
    }
    struct group *g = &w->groups[m.group];
    if (g->queued == ARRAY_COUNT(g->queue)) {
        answer(w, &m, ERR_OVERLOAD, NULL);
        message_free(&m);
        return;
    }
    g->queue[g->queued++] = m;
}

static void step(struct world *w)
{
    uint32_t group = (uint32_t)random_below(&w->random, GROUPS);
    if (w->message_count > 0 && random_below(&w->random, 3) > 0) {
        deliver(w);
    }
    draw(w, group);
    read_those_that_may(w);
    if (random_below(&w->random, 2) == 0) {
        append(w, (uint32_t)random_below(&w->random, GROUPS));
    }
    read_those_that_may(w);
    if (chance(w, 1)) {
        elect(w, group);
    }
    if (chance(w, 2)) {
        restart(&w->groups[group]);
    }
    if (chance(w, 5)) {
        ask_to_read(w, group);
    }
    if (chance(w, 5)) {
        send(w, &(struct message){.group = group});
    }
    if (chance(w, 1)) {
        recover(w, group);
    }
    if (chance(w, 1) && w->coordinator_count > 0) {
        size_t at = 1 + random_below(&w->random, w->coordinator_count);
        if (w->coordinators[at] != NULL && chance(w, 50)) {
            coordinator_stop(w->coordinators[at]);
            propose(w, at);
        } else {
            coordinator_free(&w->coordinators[at]); /* its node dies */
        }
    }
}

/* Whether a command or an answer is under way. */
static bool is_busy(const struct world *w)
{
    size_t queued = 0;
    for (size_t i = 0; i < GROUPS; i++) {
        queued += w->groups[i].queued;
    }
    return w->message_count + queued > 0;
}

static void recover_all(struct world *w)
{
    for (uint32_t group = 0; group < GROUPS; group++) {
        recover(w, group);
    }
}

static void run(struct world *w)
{
    w->faults = true;
    for (uint32_t commit_id = 1; commit_id <= COMMITS; commit_id++) {
        begin(w, commit_id);
        for (uint64_t i = random_below(&w->random, 60); i > 0; i--) {
            step(w);
        }
    }
    for (size_t i = 0; i < 500; i++) {
        step(w);
    }
    w->faults = false;
    for (size_t i = 1; i < 100000; i++) {
        if (i % 500 == 0 || !is_busy(w)) { /* live coordinators may wait for a group that a dead one has prepared */
            recover_all(w);
        }
        if (!is_busy(w)) {
            break;
        }
        step(w);
    }
    CU_ASSERT_FALSE(is_busy(w));
    read_those_that_may(w);
}

/* ---- checks ------------------------------------------------------------------------------------------------------------------ */

static int by_revision(const void *left, const void *right)
{
    const struct effect *a = left;
    const struct effect *b = right;
    int order = (a->revision > b->revision) - (a->revision < b->revision);
    return order != 0 ? order : (a->group > b->group) - (a->group < b->group);
}

/* Carries out what has happened, one revision after another, as a store with one group would. */
static void check_effects(const struct world *w, bool *happened)
{
    struct effect sorted[EFFECTS_MAX];
    uint64_t values[GROUPS] = {0};
    memcpy(sorted, w->effects, w->effect_count * sizeof(sorted[0]));
    qsort(sorted, w->effect_count, sizeof(sorted[0]), by_revision);
    for (size_t i = 0, next = 0; i < w->effect_count; i = next) {
        uint32_t commit_id = sorted[i].commit_id;
        bool touched[GROUPS] = {false};
        uint64_t sum = 0;
        for (next = i; next < w->effect_count && sorted[next].revision == sorted[i].revision; next++) {
            CU_ASSERT_FALSE(touched[sorted[next].group]);
            CU_ASSERT_EQUAL(sorted[next].commit_id, commit_id);
            touched[sorted[next].group] = true;
            sum += values[sorted[next].group];
        }
        for (size_t k = i; k < next; k++) {
            values[sorted[k].group] += commit_id == 0 || sum % 2 == 0 ? 1 : 100;
            CU_ASSERT_EQUAL(values[sorted[k].group], sorted[k].value);
        }
        if (commit_id != 0) {
            CU_ASSERT_FALSE(happened[commit_id]); /* twice */
            happened[commit_id] = true;
            CU_ASSERT_EQUAL(memcmp(touched, w->commits[commit_id].used, sizeof(touched)), 0);
        }
    }
}

static void check(const struct world *w)
{
    bool happened[COMMITS + 1] = {false};
    check_effects(w, happened);
    for (size_t i = 0; i < GROUPS; i++) {
        CU_ASSERT_EQUAL(two_phase_prepared(w->groups[i].two_phase), 0);
        CU_ASSERT_EQUAL(two_phase_open_count(w->groups[i].two_phase), 0);
    }
    for (size_t i = 1; i <= COMMITS; i++) {
        const struct client_commit *c = &w->commits[i];
        CU_ASSERT_TRUE(!c->answered || c->answer != OK || happened[i]);
        CU_ASSERT_TRUE(!c->answered || c->answer == OK || c->answer == ERR_TIMEOUT || !happened[i]);
    }
    for (size_t i = 0; i < w->read_count; i++) {
        const struct read *r = &w->reads[i];
        CU_ASSERT_TRUE(r->done);
        CU_ASSERT_EQUAL(r->value, value_at(w, r->group, r->at));
    }
}

static void a_commit_happens_in_all_groups_or_in_none(void)
{
    struct world *w = mem_alloc(sizeof(*w));
    const uint64_t schedules = short_or_long(500, 5000);
    size_t answers[3] = {0}; /* OK, aborted or refused, unknown */
    for (uint64_t seed = 1; seed <= schedules && CU_get_number_of_failures() == 0; seed++) {
        memset(w, 0, sizeof(*w));
        w->random = seed;
        for (size_t i = 0; i < GROUPS; i++) {
            restart(&w->groups[i]);
        }
        run(w);
        check(w);
        if (CU_get_number_of_failures() > 0) {
            printf("seed %" PRIu64 "\n", seed);
        }
        for (size_t i = 1; i <= COMMITS; i++) {
            enum err error = w->commits[i].answer;
            answers[error == OK ? 0 : error == ERR_TIMEOUT ? 2 : 1] += w->commits[i].answered ? 1 : 0;
        }
        for (size_t i = 0; i < GROUPS; i++) {
            two_phase_free(&w->groups[i].two_phase);
            row_store_free(&w->groups[i].rows);
        }
        for (size_t i = 1; i <= w->coordinator_count; i++) {
            coordinator_free(&w->coordinators[i]);
        }
    }
    /* The schedules are of all kinds. */
    CU_ASSERT_TRUE(answers[0] > schedules);
    CU_ASSERT_TRUE(answers[1] > schedules);
    CU_ASSERT_TRUE(answers[2] > schedules / 10);
    mem_free(w);
}

SUITE("partition: schedules of two-phase commits", TEST(a_commit_happens_in_all_groups_or_in_none))
