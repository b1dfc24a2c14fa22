/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_transfer.c: the leader of group 0 carries out the split or merge that the map names. transfer.h has the steps.
 *
 * The job remembers only what the two groups have answered. `work` chooses the next step from that and from the map.
 * After a failure it forgets the answers, and so begins as a new leader would. An old leader that still works does no
 * harm: the groups ignore its late steps, and group 0 refuses its maps.
 */
#include "multi_job.h"
#include "transfer.h"

#include <inttypes.h>

#define TRANSFER_STEP_US     UINT64_C(2000000) /* a step without an answer is repeated */
#define TRANSFER_PROGRESS_US UINT64_C(2000000) /* how often the progress is written into the map */
/* The room that must stay free on a node is the bytes copied so far, divided by this. */
#define TRANSFER_MARGIN_PART 16
/* So many timeouts cause a warning; fewer are usual while a new group elects a leader. */
#define TRANSFER_WARN_TIMEOUTS 4
/* The source keeps its rows for this long after the switch, for reads and watchers that have begun there. Slower ones
 * begin again. */
#define TRANSFER_LINGER_US UINT64_C(1000000)

struct multi_transfer {
    struct multi_job job;
    uint64_t id;
    enum transfer_phase phase;
    uint64_t since_us;                    /* when the phase began, or the progress was last written into the map */
    uint64_t proposed_version;            /* the map is about to have this version */
    struct transfer_state source, target; /* what the two groups have answered, without the views; id 0: not known */
    bool scanned;                         /* the replica from which this node reads the source was scanned for damage */
    bool caught_up;                       /* the last rows that were read were the newest in the source's kv.db */
    bool has_inherited;                   /* the target has the source's ledger as of GIVE */
    uint64_t timeouts;                    /* in this phase */
    /*
     * Numbers of the source's receipts (receipt.h). They are copied up to the newest one of which the source has told
     * with its state or its rows. So a source that keeps making receipts for its other keys does not delay the switch.
     * A new leader copies them again from the first one, which does no harm.
     */
    uint64_t receipts_newest, receipts_copied, receipts_proposed;
    /* The room (free bytes, placement.h) of each node as if nothing had been copied: its first report, plus what the
     * rows copied until then had taken. */
    struct rooms rooms;
};

static multi_job_fn work;

static void failed(struct multi_actor *a, struct multi_transfer *t, enum err error)
{
    if (error == ERR_OVERLOAD) {
        multi_job_wait(a, &t->job, MULTI_JOB_POLL_US, work);
        return;
    }
    if (error == ERR_TIMEOUT && ++t->timeouts == TRANSFER_WARN_TIMEOUTS) {
        log_event(LOG_WARNING, "split or merge waits", "group=%" PRIu32 " next=\"restore the group's quorum\"",
                  t->job.kept.request.group);
    }
    t->source.id = t->target.id = t->proposed_version = 0;
    t->caught_up = false;
    multi_job_wait(a, &t->job, MULTI_JOB_PAUSE_US, work);
}

/* ---- steps ------------------------------------------------------------------------------------------- */

static void take_state(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    struct transfer_state *state =
        t->job.kept.request.group == a->routes.map->transfer.source ? &t->source : &t->target;
    if (error == OK) {
        error = transfer_state_decode(result_message(t->job.result), state);
    }
    if (error == OK && state == &t->source) {
        t->receipts_newest = t->job.result->newest_receipt;
    }
    state->from = state->to = view_of(NULL, 0);
    if (error != OK) {
        failed(a, t, error);
    } else {
        work(a, t, OK);
    }
}

static void propose_encoded(struct multi_actor *a, struct multi_transfer *t, uint32_t group, struct view step)
{
    const struct command command = {.op = COMMAND_TRANSFER, .number = (int64_t)t->id, .second = step};
    multi_job_propose(&t->job, group, &command, a->now_us + TRANSFER_STEP_US, take_state);
}

static void propose(struct multi_actor *a, struct multi_transfer *t, uint32_t group, enum transfer_kind kind,
                    int64_t compact_revision)
{
    const struct partition_map *map = a->routes.map;
    struct buffer encoded = {0};
    const struct transfer_step step = {.kind = kind,
                                       .id = t->id,
                                       .map_version = map->version,
                                       .compact_revision = compact_revision,
                                       .from = bytes_view(&map->transfer.from),
                                       .to = bytes_view(&map->transfer.to)};
    transfer_step_encode(&step, &encoded);
    propose_encoded(a, t, group, view_of(encoded.data, encoded.size));
    buffer_free(&encoded);
}

/* A group has answered a read with the next IMPORT or DROP step. Proposes that step. */
static void take_step(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    const struct partition_transfer *plan = &a->routes.map->transfer;
    if (error != OK || plan->id != t->id) {
        failed(a, t, error);
        return;
    }
    bool imports = t->phase == TRANSFER_COPYING || t->phase == TRANSFER_SWITCHING;
    t->caught_up = !t->job.result->more;
    t->receipts_newest = MAX(t->job.result->newest_receipt, t->receipts_newest);
    propose_encoded(a, t, imports ? plan->target : t->job.kept.request.group, result_message(t->job.result));
}

static multi_job_fn take_receipts;

static void read_step(struct multi_actor *a, struct multi_transfer *t, uint32_t group, enum transfer_kind kind,
                      uint64_t after)
{
    struct buffer body = {0};
    transfer_step_encode(&(struct transfer_step){.kind = kind, .id = t->id, .after = after}, &body);
    const struct query q = {.kind = QUERY_TRANSFER, .body = view_of(body.data, body.size)};
    multi_job_read(&t->job, group, &q, a->now_us + TRANSFER_STEP_US,
                   kind == TRANSFER_READ_RECEIPTS ? take_receipts : take_step);
    buffer_free(&body);
}

static void receipts_imported(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    if (error == OK) {
        t->receipts_copied = t->receipts_proposed;
    }
    take_state(a, t, error);
}

static void take_receipts(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    const struct partition_transfer *plan = &a->routes.map->transfer;
    struct transfer_step step = {.id = 0};
    const struct command import = {.op = COMMAND_TRANSFER,
                                   .flags = COMMAND_FORM_0_4,
                                   .number = (int64_t)t->id,
                                   .second = result_message(t->job.result)};
    if (error == OK) {
        error = transfer_step_decode(import.second, &step);
    }
    if (error != OK || plan->id != t->id) {
        failed(a, t, error);
        return;
    }
    t->receipts_proposed = step.through;
    multi_job_propose(&t->job, plan->target, &import, a->now_us + TRANSFER_STEP_US, receipts_imported);
}

static void take_scanned(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    t->scanned = error == OK;
    if (error != OK) {
        failed(a, t, error);
    } else {
        work(a, t, OK);
    }
}

static void propose_ledger_step(struct multi_actor *a, struct multi_transfer *t, uint32_t group,
                                struct recovery_step step, multi_job_fn *then)
{
    struct buffer encoded = {0};
    step.group = group;
    recovery_step_encode(&step, &encoded);
    const struct command command = {.op = COMMAND_RECOVERY, .second = view_of(encoded.data, encoded.size)};
    multi_job_propose(&t->job, group, &command, a->now_us + TRANSFER_STEP_US, then);
    buffer_free(&encoded);
}

static void take_inherited(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    t->has_inherited = error == OK;
    if (error != OK) {
        failed(a, t, error);
    } else {
        work(a, t, OK);
    }
}

/* The moved rows may be halves of transactions, which a later recovery must be able to find (ledger.h). */
static void take_ledger(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    const struct partition_transfer *plan = &a->routes.map->transfer;
    if (error != OK || plan->id != t->id) {
        failed(a, t, error);
        return;
    }
    const struct recovery_step step = {.kind = RECOVERY_INHERIT, .data = result_message(t->job.result)};
    propose_ledger_step(a, t, plan->target, step, take_inherited);
}

static void map_changed(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    if (error != OK) {
        t->proposed_version = 0;
        failed(a, t, error);
    } else {
        work(a, t, OK);
    }
}

/* Write the progress into the map. advances: the phase is complete. */
static void report(struct multi_actor *a, struct multi_transfer *t, bool advances)
{
    struct partition_map map;
    partition_map_copy(a->routes.map, &map);
    map.transfer.copied_rows = t->target.rows;
    map.transfer.copied_bytes = t->target.bytes;
    if (advances) {
        partition_map_advance(&map);
    } else {
        map.version++;
        t->since_us = a->now_us;
    }
    t->proposed_version = map.version;
    multi_job_propose_map(a, &t->job, &map, map_changed);
}

/* ---- phases ------------------------------------------------------------------------------------------ */

/* Finds a node with a replica of the target that is about to be short of space; NULL: none. Reports of free space lag
 * behind the copy, so the copied rows count against the room that the node had before. Its present room counts too,
 * because clients also write. */
static const struct member *lacks_room(const struct multi_actor *a, struct multi_transfer *t,
                                       const struct partition_transfer *plan)
{
    const struct rooms *now = &a->state->rooms;
    const struct configuration *cluster = &a->state->configuration;
    const struct partition *target = partition_map_running(a->routes.map, plan->target);
    uint64_t taken =
        placement_transfer_bytes(t->target.bytes + t->target.rows * TRANSFER_ROW_BYTES, a->config.raft.log_keep_bytes);
    for (size_t i = 0; i < now->count; i++) {
        if (rooms_find(&t->rooms, now->items[i].id) == NULL) {
            (void)rooms_note(&t->rooms, now->items[i].id, now->items[i].bytes + taken);
        }
    }
    const struct member *m = placement_lacks_room(target, cluster, NULL, &t->rooms, taken);
    return m != NULL ? m : placement_lacks_room(target, cluster, NULL, now, taken / TRANSFER_MARGIN_PART);
}

static void give_up(struct multi_actor *a, struct multi_transfer *t, const char *member)
{
    char problem[PARTITION_PROBLEM_MAX];
    struct partition_map map;
    partition_map_copy(a->routes.map, &map);
    enum err error = partition_map_cancel(&map, problem);
    ASSERT(error == OK); /* it is copying */
    log_event(LOG_WARNING, "split or merge is given up",
              "reason=\"a disk is about to be short of space\" member=%s next=\"free disk space and retry\"", member);
    t->proposed_version = map.version;
    multi_job_propose_map(a, &t->job, &map, map_changed);
}

static void copy(struct multi_actor *a, struct multi_transfer *t, const struct partition_transfer *plan)
{
    const struct member *full = lacks_room(a, t, plan);
    if (full != NULL) {
        give_up(a, t, full->name);
    } else if (t->receipts_copied < t->receipts_newest) {
        read_step(a, t, plan->source, TRANSFER_READ_RECEIPTS, t->receipts_copied);
    } else if (t->caught_up || a->now_us - t->since_us >= TRANSFER_PROGRESS_US) {
        report(a, t, t->caught_up);
    } else if (!t->scanned) {
        multi_job_scan(a, &t->job, plan->source, take_scanned);
    } else {
        read_step(a, t, plan->source, TRANSFER_READ_ROWS, t->target.imported);
    }
}

static void switch_over(struct multi_actor *a, struct multi_transfer *t, const struct partition_transfer *plan)
{
    if (t->source.role == TRANSFER_OFFERS) {
        propose(a, t, plan->source, TRANSFER_GIVE, 0);
    } else if (t->target.role == TRANSFER_EXPECTS) {
        read_step(a, t, plan->source, TRANSFER_READ_ROWS, t->target.imported);
    } else if (t->target.role == TRANSFER_HAS_ALL && t->receipts_copied < t->receipts_newest) {
        read_step(a, t, plan->source, TRANSFER_READ_RECEIPTS, t->receipts_copied);
    } else if (t->target.role == TRANSFER_HAS_ALL && !t->has_inherited &&
               a->state->feature_level >= FEATURE_LEVEL_0_6) {
        propose_ledger_step(a, t, plan->source, (struct recovery_step){.kind = RECOVERY_LOOK}, take_ledger);
    } else if (t->target.role == TRANSFER_HAS_ALL) {
        propose(a, t, plan->target, TRANSFER_ADOPT, t->source.compact_revision);
    } else {
        report(a, t, true);
    }
}

static bool is_over(const struct transfer_state *state)
{
    return state->id != 0 && state->role == TRANSFER_OVER;
}

/* Takes the next step in the group that does not keep the keys. A group that ends need not remove rows, because its
 * files are deleted. */
static void remove_rows(struct multi_actor *a, struct multi_transfer *t, uint32_t group,
                        const struct transfer_state *state)
{
    const struct partition_transfer *plan = &a->routes.map->transfer;
    if (plan->has_spare) {
        propose(a, t, group, TRANSFER_END, 0);
    } else if (state->id == 0) {
        propose(a, t, group, group == plan->source ? TRANSFER_OFFER : TRANSFER_EXPECT, 0);
    } else {
        read_step(a, t, group, TRANSFER_READ_WINDOW, state->dropped);
    }
}

/* Works on the phases "cleaning" and "cancelling". A group does not compact until its steps are over, so a group
 * without a leader comes last. The new group of a cancelled split is left out, because it may never have had a
 * leader. */
static void conclude(struct multi_actor *a, struct multi_transfer *t, const struct partition_transfer *plan)
{
    bool switched = plan->phase == TRANSFER_CLEANING;
    uint32_t keeper = switched ? plan->target : plan->source;
    const struct transfer_state *other = switched ? &t->source : &t->target;
    bool keeper_is_done = is_over(switched ? &t->target : &t->source);
    bool other_is_done = is_over(other) || (!switched && plan->has_spare);
    if (switched && a->now_us < t->since_us + TRANSFER_LINGER_US) {
        multi_job_wait(a, &t->job, t->since_us + TRANSFER_LINGER_US - a->now_us, work);
    } else if (keeper_is_done && other_is_done) {
        report(a, t, true);
    } else if (!keeper_is_done && (other_is_done || outages_find(&a->state->outages, keeper) == NULL)) {
        propose(a, t, keeper, TRANSFER_END, 0);
    } else {
        remove_rows(a, t, switched ? plan->source : plan->target, other);
    }
}

static void enter_phase(struct multi_actor *a, struct multi_transfer *t, const struct partition_transfer *plan)
{
    if (plan->id != t->id) {
        t->id = plan->id;
        t->source = t->target = (struct transfer_state){.id = 0};
        t->caught_up = t->scanned = t->has_inherited = false;
        t->receipts_newest = t->receipts_copied = 0;
        t->rooms.count = 0;
    }
    t->phase = plan->phase;
    t->since_us = a->now_us;
    t->timeouts = 0;
    log_event(LOG_NOTICE, "keys go to another group", "phase=%s source=%" PRIu32 " target=%" PRIu32 " rows=%" PRIu64,
              transfer_phase_text(plan->phase), plan->source, plan->target, plan->copied_rows);
}

/* A recovery ends the transfer in its own way. */
static bool is_due(const struct multi_actor *a)
{
    return a->routes.map->transfer.phase != TRANSFER_NONE && a->routes.map->recovery_id == 0 && multi_leads(a);
}

static void work(struct multi_actor *a, void *job, enum err error)
{
    struct multi_transfer *t = job;
    const struct partition_transfer *plan = &a->routes.map->transfer;
    UNUSED(error);
    if (!is_due(a)) {
        a->transfer = NULL;
        multi_job_end(a, &t->job);
        return;
    }
    if (plan->id != t->id || plan->phase != t->phase) {
        enter_phase(a, t, plan);
    }
    if (a->routes.map->version < t->proposed_version) {
        multi_job_wait(a, &t->job, MULTI_JOB_PAUSE_US, work);
    } else if (plan->phase == TRANSFER_COPYING && a->state->low_space) {
        give_up(a, t, "unknown");
    } else if (plan->phase == TRANSFER_CLEANING || plan->phase == TRANSFER_CANCELLING) {
        conclude(a, t, plan);
    } else if (t->target.id == 0) {
        propose(a, t, plan->target, TRANSFER_EXPECT, 0);
    } else if (t->source.id == 0) {
        propose(a, t, plan->source, TRANSFER_OFFER, t->target.compact_revision);
    } else if (plan->phase == TRANSFER_COPYING) {
        copy(a, t, plan);
    } else {
        switch_over(a, t, plan);
    }
}

void multi_transfer_start(struct multi_actor *a)
{
    if (a->transfer == NULL && is_due(a)) {
        a->transfer = multi_job_create(a, sizeof(struct multi_transfer), NULL);
        work(a, a->transfer, OK);
    }
}
