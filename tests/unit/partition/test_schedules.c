/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_schedules.c: thousands of random schedules of three groups on three nodes, with delayed and repeated messages,
 * elections, and leaders that do not know that they were replaced. Each schedule must keep the promises of one order of
 * revisions:
 *
 *   - If one operation ended before another one began, the later one has a greater revision if it writes, and at least
 *     the same revision if it reads.
 *   - No revision is used twice, and revisions rise in every log.
 *   - A read at a revision has seen every write of its group at or below it, also those that end later.
 *
 * A Raft group is a committed log, and the log of each node that has led. An election keeps what is committed, and any
 * part of what an earlier leader had appended after that.
 */
#include "suite.h"

#include "partition/revision_client.h"

#define NODES      3
#define GROUPS     3
#define LOG_MAX    400
#define OPS_MAX    400
#define NET_MAX    400
#define STEPS      700
#define SCHEDULES  4000
#define NO_OP      SIZE_MAX
#define NO_PARTNER SIZE_MAX

enum kind { FIRST_OF_TERM, WRITE, BOUND, LEADER };

struct entry {
    enum kind kind;
    uint64_t term;    /* of the leader that appended it */
    int64_t revision; /* of a write; or the bound */
    uint32_t group;   /* a leader is registered: its group ... */
    uint64_t leader;  /* ... and its term */
    size_t op;
};

struct log {
    struct entry items[LOG_MAX];
    size_t count;
};

struct operation {
    bool writes;
    size_t group;
    int64_t floor;    /* the greatest revision of the operations that had ended when it began */
    int64_t revision; /* of the write, or the one that the read was told */
    bool told, ended;
    size_t index;   /* read: to be applied first */
    size_t partner; /* the other half of a read over two groups */
    size_t seen;    /* read: so many writes at or below its revision */
};

struct waiting {
    size_t op;
    uint64_t ticket;
};

/* One group, as a node knows it. */
struct replica {
    uint64_t term;
    bool leads;
    size_t first; /* the size of the log with the first entry of this leader's term */
    struct log log;
    size_t applied;
    struct revision_client client;
    struct waiting waiting[OPS_MAX];
    size_t waiting_count;
};

struct message {
    bool is_answer;
    size_t to;
    bool follows; /* the sender is a voter of group 0 that follows the leader of this term: */
    uint64_t term;
    struct sequence_question question;
    struct sequence_answer answer;
};

struct world {
    uint64_t seed;
    bool restless; /* group 1 often elects another leader before the last one has committed anything */
    struct log committed[GROUPS];
    uint64_t term[GROUPS];
    struct replica replicas[GROUPS][NODES];
    struct sequencer sequencers[NODES];
    uint64_t round[NODES];
    bool round_holds[NODES]; /* this node led when its round began */
    struct operation ops[OPS_MAX];
    size_t op_count;
    int64_t greatest; /* revision of all operations that have ended */
    struct message net[NET_MAX];
    size_t net_count;
};

static size_t writes_ended, reads_ended, pairs_ended, replaced_sequencers_asked;

static size_t pick(struct world *w, size_t count)
{
    return (size_t)random_below(&w->seed, count);
}

static struct replica *leader_of(struct world *w, size_t group, size_t node)
{
    struct replica *r = &w->replicas[group][node];
    return r->leads ? r : NULL;
}

static bool is_current(const struct world *w, size_t group, const struct replica *r)
{
    return r->leads && r->term == w->term[group];
}

static void append(struct replica *r, struct entry e)
{
    CU_ASSERT_FATAL(r->log.count < LOG_MAX);
    e.term = r->term;
    r->log.items[r->log.count++] = e;
}

/* How many entries of this log are committed. */
static size_t committed_in(const struct world *w, size_t group, const struct log *log)
{
    const struct log *all = &w->committed[group];
    size_t same = 0;
    while (same < all->count && same < log->count && all->items[same].term == log->items[same].term) {
        same++;
    }
    return same;
}

/* ---- elections ------------------------------------------------------------------------------------- */

static void stop_leading(struct world *w, size_t group, size_t node)
{
    struct replica *r = &w->replicas[group][node];
    r->leads = false;
    r->waiting_count = 0;
    revision_client_stop(&r->client);
    if (group == 0) {
        sequencer_stop(&w->sequencers[node]);
    }
}

/* The node is elected with the votes of itself and one other node. The third node does not hear of it. */
static void elect(struct world *w, size_t group)
{
    size_t node = pick(w, NODES);
    size_t voter = (node + 1 + pick(w, NODES - 1)) % NODES;
    const struct log *from = &w->replicas[group][pick(w, NODES)].log;
    size_t kept = w->committed[group].count;
    struct log log = w->committed[group];
    if (committed_in(w, group, from) == kept && from->count > kept) {
        kept += pick(w, from->count - kept + 1);
        log = *from;
        log.count = kept;
    }
    w->term[group]++;
    stop_leading(w, group, node);
    stop_leading(w, group, voter);
    w->replicas[group][voter].term = w->term[group];
    struct replica *r = &w->replicas[group][node];
    r->term = w->term[group];
    r->leads = true;
    r->log = log;
    append(r, (struct entry){.kind = FIRST_OF_TERM, .op = NO_OP});
    r->first = r->log.count;
    if (group == 0) {
        sequencer_lead(&w->sequencers[node], r->term);
        w->round_holds[node] = false;
    }
}

/* A node hears of the present term. */
static void hear(struct world *w, size_t group)
{
    size_t node = pick(w, NODES);
    if (w->replicas[group][node].term < w->term[group]) {
        stop_leading(w, group, node);
        w->replicas[group][node].term = w->term[group];
    }
}

/* ---- operations ------------------------------------------------------------------------------------ */

/* How many of the first `entries` committed entries are writes at or below this revision. */
static size_t writes_up_to(const struct world *w, size_t group, size_t entries, int64_t revision)
{
    size_t count = 0;
    for (size_t i = 0; i < entries; i++) {
        const struct entry *e = &w->committed[group].items[i];
        count += e->kind == WRITE && e->revision <= revision;
    }
    return count;
}

static void end(struct world *w, struct operation *op, int64_t revision)
{
    op->ended = true;
    op->revision = revision;
    w->greatest = revision > w->greatest ? revision : w->greatest;
    if (op->writes) {
        CU_ASSERT_FATAL(revision > op->floor);
        writes_ended++;
    } else {
        CU_ASSERT_FATAL(revision >= op->floor);
        op->seen = writes_up_to(w, op->group, op->index, revision); /* its node has applied no more than it must */
        reads_ended++;
    }
}

static size_t begin(struct world *w, struct replica *r, size_t group, bool writes, int64_t floor)
{
    CU_ASSERT_FATAL(w->op_count < OPS_MAX);
    w->ops[w->op_count] = (struct operation){.writes = writes, .group = group, .floor = floor, .partner = NO_PARTNER};
    uint64_t ticket = writes ? revision_client_write(&r->client, 1) : revision_client_read(&r->client);
    r->waiting[r->waiting_count++] = (struct waiting){.op = w->op_count, .ticket = ticket};
    return w->op_count++;
}

static void begin_one(struct world *w)
{
    size_t group = pick(w, GROUPS);
    struct replica *r = leader_of(w, group, pick(w, NODES));
    if (r != NULL && r->client.term != 0) {
        (void)begin(w, r, group, pick(w, 3) > 0, w->greatest);
    }
}

/* A read over groups 1 and 2, which is answered at the lesser of their revisions. */
static void begin_pair(struct world *w)
{
    struct replica *one = leader_of(w, 1, pick(w, NODES));
    struct replica *two = leader_of(w, 2, pick(w, NODES));
    if (one != NULL && two != NULL && one->client.term != 0 && two->client.term != 0) {
        size_t first = begin(w, one, 1, false, w->greatest);
        size_t second = begin(w, two, 2, false, w->greatest);
        w->ops[first].partner = second;
        w->ops[second].partner = first;
    }
}

/* A client gives up a write that waits. */
static void give_up(struct world *w)
{
    struct replica *r = &w->replicas[pick(w, GROUPS)][pick(w, NODES)];
    if (r->waiting_count > 0) {
        size_t at = pick(w, r->waiting_count);
        memmove(&r->waiting[at], &r->waiting[at + 1], (r->waiting_count - at - 1) * sizeof(r->waiting[0]));
        r->waiting_count--;
    }
}

static bool is_ready(const struct world *w, const struct operation *op)
{
    return op->told && w->committed[op->group].count >= op->index;
}

static void end_reads(struct world *w)
{
    for (size_t i = 0; i < w->op_count; i++) {
        struct operation *op = &w->ops[i];
        if (op->writes || op->ended || !is_ready(w, op)) {
            continue;
        }
        if (op->partner == NO_PARTNER) {
            end(w, op, op->revision);
        } else if (is_ready(w, &w->ops[op->partner])) {
            struct operation *other = &w->ops[op->partner];
            int64_t least = op->revision < other->revision ? op->revision : other->revision;
            end(w, op, least);
            end(w, other, least);
            pairs_ended++;
        }
    }
}

/* ---- logs ------------------------------------------------------------------------------------------ */

static void commit(struct world *w, size_t group)
{
    struct log *all = &w->committed[group];
    if (group == 1 && w->restless && pick(w, 8) > 0) {
        return;
    }
    for (size_t node = 0; node < NODES; node++) {
        struct replica *r = &w->replicas[group][node];
        if (!is_current(w, group, r) || r->log.count == all->count) {
            continue;
        }
        size_t through = all->count + 1 + pick(w, r->log.count - all->count);
        if (through < r->first) {
            return;
        }
        size_t at = all->count;
        *all = r->log;
        all->count = through;
        for (; at < through; at++) {
            if (all->items[at].kind == WRITE) {
                end(w, &w->ops[all->items[at].op], all->items[at].revision);
            }
        }
        if (r->client.term == 0) {
            revision_client_lead(&r->client, r->term, 0);
        }
    }
}

/* A node applies committed entries of group 0. A leader that was replaced knows only those of its own log. */
static void apply(struct world *w, size_t node)
{
    struct replica *r = &w->replicas[0][node];
    struct sequencer *s = &w->sequencers[node];
    size_t known = r->leads ? committed_in(w, 0, &r->log) : w->committed[0].count;
    for (size_t left = pick(w, 6); left > 0 && r->applied < known; left--) {
        const struct entry *e = &w->committed[0].items[r->applied++];
        if (e->kind == BOUND) {
            sequencer_apply_bound(s, e->revision);
        } else if (e->kind == LEADER) {
            sequencer_apply_leader(s, e->group, e->leader);
        }
    }
    if (r->leads && !s->counts && r->applied >= r->first) {
        sequencer_start(s, 0);
    }
}

/* ---- questions and answers ------------------------------------------------------------------------- */

static void send(struct world *w, const struct message *m)
{
    if (w->net_count < NET_MAX) {
        w->net[w->net_count++] = *m;
    }
}

/* The leader of a group asks a node that leads group 0 as far as its own node knows. */
static void ask(struct world *w, size_t node)
{
    size_t group = pick(w, GROUPS);
    struct replica *r = leader_of(w, group, node);
    struct message m = {.to = group == 0 ? node : pick(w, NODES)};
    while (leader_of(w, 0, m.to) == NULL) { /* there is always one */
        m.to = (m.to + 1) % NODES;
    }
    if (r == NULL || (group == 0 && m.to != node)) {
        return;
    }
    if (revision_client_ask(&r->client, &m.question) ||
        (pick(w, 3) == 0 && revision_client_repeat(&r->client, &m.question))) {
        m.question.group = (uint32_t)group;
        m.question.member_id = node;
        m.follows = m.to != node;
        m.term = w->replicas[0][node].term;
        replaced_sequencers_asked += !is_current(w, 0, &w->replicas[0][m.to]);
        send(w, &m);
    }
}

static void take_answer(struct world *w, const struct sequence_answer *answer)
{
    struct replica *r = &w->replicas[answer->group][answer->member_id];
    struct revision_grant grant;
    if (!revision_client_answer(&r->client, answer, &grant)) {
        return;
    }
    size_t index = r->log.count;
    int64_t revision = grant.revision;
    size_t left = 0;
    for (size_t i = 0; i < r->waiting_count; i++) {
        struct waiting *waiting = &r->waiting[i];
        struct operation *op = &w->ops[waiting->op];
        if (waiting->ticket > grant.through) {
            r->waiting[left++] = *waiting;
        } else if (op->writes) {
            append(r, (struct entry){.kind = WRITE, .revision = ++revision, .op = waiting->op});
        } else {
            op->told = true;
            op->revision = grant.revision;
            op->index = index;
        }
    }
    r->waiting_count = left;
}

/* A message arrives, in any order. Some arrive again later. */
static void deliver(struct world *w)
{
    if (w->net_count == 0) {
        return;
    }
    size_t at = pick(w, w->net_count);
    struct message m = w->net[at];
    if (pick(w, 5) > 0) {
        w->net[at] = w->net[--w->net_count];
    }
    if (m.is_answer) {
        take_answer(w, &m.answer);
        return;
    }
    struct sequencer *s = &w->sequencers[m.to];
    sequencer_ask(s, &m.question, m.follows && m.term == s->term);
}

/* A sequencer does what it can: it appends, confirms that it leads, and answers. */
static void sequence(struct world *w, size_t node)
{
    struct replica *r = leader_of(w, 0, node);
    struct sequencer *s = &w->sequencers[node];
    struct sequencer_entry entry;
    if (r == NULL) {
        return;
    }
    while (sequencer_wants_entry(s, &entry)) {
        append(r, (struct entry){.kind = entry.is_bound ? BOUND : LEADER,
                                 .revision = entry.bound,
                                 .group = entry.group,
                                 .leader = entry.term,
                                 .op = NO_OP});
        sequencer_appended(s, &entry);
    }
    if (w->round_holds[node]) {
        sequencer_round_ends(s, w->round[node], true);
        w->round_holds[node] = false;
    } else if (sequencer_needs_round(s)) {
        sequencer_round_begins(s, ++w->round[node]);
        w->round_holds[node] = is_current(w, 0, r);
    }
    struct message m = {.is_answer = true};
    while (sequencer_take_answer(s, &m.answer)) {
        m.to = m.answer.member_id;
        send(w, &m);
    }
}

/* ---- the test -------------------------------------------------------------------------------------- */

static void check(const struct world *w)
{
    for (size_t group = 0; group < GROUPS; group++) {
        int64_t last = 0;
        for (size_t i = 0; i < w->committed[group].count; i++) {
            const struct entry *e = &w->committed[group].items[i];
            if (e->kind == WRITE) {
                CU_ASSERT_FATAL(e->revision > last);
                last = e->revision;
            }
        }
    }
    for (size_t i = 0; i < w->op_count; i++) {
        const struct operation *op = &w->ops[i];
        if (op->ended && !op->writes) {
            CU_ASSERT_EQUAL_FATAL(op->seen, writes_up_to(w, op->group, w->committed[op->group].count, op->revision));
        }
        for (size_t k = 0; k < i && op->ended && op->writes; k++) {
            CU_ASSERT_FATAL(!w->ops[k].ended || !w->ops[k].writes || w->ops[k].revision != op->revision);
        }
    }
}

static void step(struct world *w)
{
    switch (pick(w, 24)) {
    case 0:
        if (pick(w, w->restless ? 3 : 8) == 0) {
            elect(w, w->restless ? 1 : pick(w, GROUPS));
        }
        break;
    case 1:
        hear(w, pick(w, GROUPS));
        break;
    case 2:
        give_up(w);
        break;
    case 3:
        begin_pair(w);
        break;
    case 4:
    case 5:
    case 6:
        begin_one(w);
        break;
    case 7:
    case 8:
    case 9:
    case 10:
        for (size_t node = 0; node < NODES; node++) {
            ask(w, node);
        }
        break;
    case 11:
    case 12:
    case 13:
    case 14:
        commit(w, pick(w, GROUPS));
        break;
    case 15:
    case 16:
        for (size_t node = 0; node < NODES; node++) {
            apply(w, node);
        }
        break;
    case 17:
    case 18:
    case 19:
        for (size_t node = 0; node < NODES; node++) {
            sequence(w, node);
        }
        break;
    default:
        deliver(w);
        break;
    }
    end_reads(w);
}

static void revisions_follow_real_time(void)
{
    struct world *w = mem_alloc(sizeof(*w));
    for (uint64_t seed = 1; seed <= SCHEDULES; seed++) {
        memset(w, 0, sizeof(*w));
        w->seed = seed;
        w->restless = seed % 4 == 0;
        for (size_t group = 0; group < GROUPS; group++) {
            elect(w, group);
        }
        for (size_t i = 0; i < STEPS; i++) {
            step(w);
        }
        check(w);
        for (size_t node = 0; node < NODES; node++) {
            sequencer_free(&w->sequencers[node]);
        }
    }
    mem_free(w);
    /* The schedules reach what they are for. */
    CU_ASSERT(writes_ended > 5 * SCHEDULES);
    CU_ASSERT(reads_ended > 5 * SCHEDULES);
    CU_ASSERT(pairs_ended > SCHEDULES / 2);
    CU_ASSERT(replaced_sequencers_asked > SCHEDULES);
}

SUITE("partition: random schedules", TEST(revisions_follow_real_time))
