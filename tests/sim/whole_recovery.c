/* SPDX-License-Identifier: Apache-2.0 */
/*
 * whole_recovery.c: see whole.h. The operator uses the Recover and LoadPartition calls as holdfastctl does. The judge
 * takes the plan at its word: exactly the rows that it gives up count as lost. So a plan that promises too much or too
 * little makes later reads fail their rules.
 */
#include "whole.h"

#include "scenarios.h"

#include "holdfast.pb-c.h"
#include "node/apply/apply_actor.h"
#include "transfer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CALL_US        UINT64_C(90000000)
#define PLAN_MS_MAX    60000
#define RECOVERY_US    UINT64_C(120000000)
#define PAUSE_MS       100
#define RECOVERIES_MAX 16

struct whole_recovery {
    struct port_call call;
    enum method_kind method;
    const ProtobufCMessage *request; /* of the call under way */
    struct port *port;               /* at which it is made */
    struct bytes answer;
    bool is_over;

    unsigned lost;
    Holdfast__V1__RecoverRequest asked;
    uint64_t removable[CLUSTER_NODES_MAX];
    Holdfast__V1__RecoverResponse *plan;

    int64_t marked;                        /* the newest revision when the last recovery began */
    uint32_t marked_keys;                  /* that it has taken from survivors; bit i is key i */
    uint64_t seen_index[WHOLE_GROUPS + 1]; /* of the last entry that any replica has applied */
    /* A group has gone back. */
    struct retreat {
        uint32_t group, keys;
        int64_t cut, closed, opened; /* revisions; opened 0: not yet */
    } * retreats;
    size_t retreat_count, retreat_capacity;
    size_t count;
    int64_t ended[RECOVERIES_MAX]; /* the newest revision when each recovery was over */
};

static int64_t newest_revision(const struct whole *w)
{
    return MAX(MAX(w->floor, w->last_revision), w->compacted);
}

/* ---- calls ------------------------------------------------------------------------------------------- */

static void on_message(struct port_call *call, struct view message)
{
    ((struct whole_recovery *)call)->answer = bytes_copy(message);
}

static void on_ended(struct port_call *call, enum err error)
{
    UNUSED(error);
    ((struct whole_recovery *)call)->is_over = true;
}

static void send_call(struct port *port)
{
    struct whole_recovery *r = port_facts(port).cluster->whole->recovery;
    if (r->request == NULL || r->port != port || r->call.port != NULL) {
        return;
    }
    if (!port_facts(port).serves) {
        r->is_over = true;
    } else if (port_open(port, &r->call, r->method, "", CALL_US)) {
        port_send(&r->call, r->request);
    }
}

/* Calls a random running node that is not lost. NULL: the call has failed. */
static void *call(struct cluster *c, enum method_kind method, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *response)
{
    struct whole_recovery *r = c->whole->recovery;
    size_t node = whole_draw_below(c->whole, c->node_count);
    const struct machine *m = &c->machines[node];
    if (m->state != MACHINE_RUNNING || (r->lost >> node & 1) != 0) {
        return NULL;
    }
    uint64_t boot = m->boot;
    r->method = method;
    r->request = request;
    r->port = port_of(c, node, 0);
    r->is_over = false;
    port_later(r->port, 0, send_call);
    while (!c->failed && !r->is_over && m->state == MACHINE_RUNNING && m->boot == boot) {
        stage_pass(c, 1);
    }
    r->request = NULL;
    void *out = r->answer.size > 0 ? protobuf_c_message_unpack(response, NULL, r->answer.size, r->answer.data) : NULL;
    bytes_free(&r->answer);
    return out;
}

static Holdfast__V1__RecoverResponse *ask(struct cluster *c)
{
    return call(c, METHOD_RECOVER, &c->whole->recovery->asked.base, &holdfast__v1__recover_response__descriptor);
}

static void free_response(void *response)
{
    if (response != NULL) {
        protobuf_c_message_free_unpacked(response, NULL);
    }
}

/* ---- the plan ---------------------------------------------------------------------------------------- */

static bool gives_up_only_lost(const struct whole_recovery *r, const Holdfast__V1__RecoverResponse *plan)
{
    bool is_right = plan->n_groups > 0;
    for (size_t i = 0; i < plan->n_unreachable; i++) {
        is_right = is_right && (r->lost >> (plan->unreachable[i]->name[1] - '1') & 1) != 0;
    }
    return is_right;
}

static void log_plan(const Holdfast__V1__RecoverResponse *plan)
{
    log_event(LOG_INFO, "recovery is planned", "needed=%d cut=%" PRId64 " refusal=\"%s\"", plan->needed, plan->cut,
              plan->refusal);
    for (size_t i = 0; i < plan->n_groups; i++) {
        const Holdfast__V1__RecoveredGroup *g = plan->groups[i];
        log_event(LOG_INFO, "group in the plan",
                  "group=%" PRIu32 " from=%.*s source=%d survivor=%s revision=%" PRId64 " goes_back=%d", g->group,
                  (int)g->from.len, g->from.len > 0 ? (const char *)g->from.data : "", (int)g->source, g->survivor,
                  g->revision, g->goes_back);
    }
}

struct whole_plan whole_recovery_plan(struct cluster *c, unsigned lost, int64_t backup_revision)
{
    static const struct port_handlers handlers = {.message = on_message, .ended = on_ended};
    struct whole *w = c->whole;
    if (w->recovery == NULL) {
        w->recovery = mem_zalloc(sizeof(*w->recovery));
        w->recovery->call.handlers = &handlers;
    }
    struct whole_recovery *r = w->recovery;
    r->lost = lost;
    holdfast__v1__recover_request__init(&r->asked);
    r->asked.backup_revision = backup_revision;
    uint64_t until_us = runner_now_us(c->runner) + PLAN_MS_MAX * UINT64_C(1000);
    do {
        free_response(r->plan);
        stage_expect(c, runner_now_us(c->runner) < until_us, "a node makes a plan");
        stage_pass(c, PAUSE_MS);
        r->plan = ask(c);
    } while (!c->failed && (r->plan == NULL || !gives_up_only_lost(r, r->plan)));
    if (c->failed) {
        return (struct whole_plan){.is_refused = true};
    }
    log_plan(r->plan);
    struct whole_plan plan = {
        .is_refused = r->plan->refusal[0] != '\0', .is_needed = r->plan->needed, .cut = r->plan->cut};
    for (size_t i = 0; i < r->plan->n_groups; i++) {
        plan.needs_backup |= r->plan->groups[i]->source == HOLDFAST__V1__RECOVERED_GROUP__SOURCE__BACKUP;
    }
    return plan;
}

/* ---- lost rows --------------------------------------------------------------------------------------- */

static uint32_t keys_between(struct view from, struct view to)
{
    uint32_t keys = 0;
    for (uint32_t key = 0; key < WHOLE_KEYS; key++) {
        char text[8];
        struct view name = view_of(text, model_key_text(key, text, sizeof(text)));
        keys |= partition_bounds_cover(from, to, name, view_of(NULL, 0)) ? 1U << key : 0;
    }
    return keys;
}

static uint32_t keys_in(const Holdfast__V1__RecoveredGroup *g)
{
    return keys_between(view_of(g->from.data, g->from.len), view_of(g->to.data, g->to.len));
}

static void lose_rows(struct whole *w, uint32_t keys, int64_t after, uint32_t group)
{
    for (struct whole_row *row = w->rows; row < w->rows + w->row_count; row++) {
        if ((keys >> row->key & 1) != 0 && change_revision(row->change) > after && row->lost_after == 0) {
            row->lost_after = w->recovery->marked;
            row->lost_in = group;
        }
    }
}

static void follow_plan(struct cluster *c)
{
    struct whole *w = c->whole;
    struct whole_recovery *r = w->recovery;
    r->marked = newest_revision(w);
    /* A progress note from before the recovery may have a revision that was drawn, but that no row has. */
    for (const struct whole_watch *watch = w->watches; watch < w->watches + w->watch_count; watch++) {
        r->marked = MAX(r->marked, watch->through);
    }
    r->marked_keys = 0;
    for (size_t i = 0; i < r->plan->n_groups; i++) {
        const Holdfast__V1__RecoveredGroup *g = r->plan->groups[i];
        uint32_t keys = keys_in(g);
        if (g->source != HOLDFAST__V1__RECOVERED_GROUP__SOURCE__QUORUM &&
            (g->partition[0] != '\0' || r->plan->n_groups == 1)) {
            r->marked_keys |= keys;
            lose_rows(w, keys, g->revision, g->group);
        }
    }
    for (size_t i = 0; i < r->plan->n_unreachable; i++) {
        r->removable[r->asked.n_remove++] = r->plan->unreachable[i]->id;
    }
    r->asked.remove = r->removable;
    r->asked.force = true;
}

/* Whether the group goes on from a survivor, but the plan gives the key to another group. */
static bool is_surplus(const struct whole_recovery *r, uint32_t group, uint32_t key)
{
    for (size_t i = 0; r->plan != NULL && i < r->plan->n_groups; i++) {
        const Holdfast__V1__RecoveredGroup *g = r->plan->groups[i];
        if (g->group == group && g->source == HOLDFAST__V1__RECOVERED_GROUP__SOURCE__SURVIVOR) {
            return r->plan->n_groups > 1 && (g->partition[0] == '\0' || (keys_in(g) >> key & 1) == 0);
        }
    }
    return false;
}

void whole_recovery_row(struct whole *w, uint32_t group, struct whole_row *row, bool is_new)
{
    const struct whole_recovery *r = w->recovery;
    if (r == NULL) {
        return;
    }
    if (!is_new && row->lost_in == group) { /* the survivor has finished the transaction that it was prepared for */
        row->lost_after = 0;
    } else if (is_new && change_revision(row->change) <= r->marked && is_surplus(r, group, row->key)) {
        row->found_after = row->lost_after = r->marked; /* uncommitted before a split, so no read ever sees it */
        row->lost_in = UINT32_MAX;
    } else if (is_new && (r->marked_keys >> row->key & 1) != 0 && change_revision(row->change) <= r->marked) {
        row->found_after = r->marked;
    }
}

static struct retreat *open_retreat(const struct whole_recovery *r, uint32_t group)
{
    for (struct retreat *retreat = r->retreats; retreat < r->retreats + r->retreat_count; retreat++) {
        if (retreat->group == group && retreat->opened == 0) {
            return retreat;
        }
    }
    return NULL;
}

static void go_back(struct cluster *c, uint32_t group, int64_t cut, int64_t closed)
{
    struct whole_recovery *r = c->whole->recovery;
    struct retreat *retreat = open_retreat(r, group);
    if (r->plan->cut == 0 || cut < r->plan->cut) {
        cluster_fail(c, "rule 16 of whole.h: group %" PRIu32 " goes back to %" PRId64 ", but the plan has %" PRId64,
                     group, cut, r->plan->cut);
    }
    if (retreat == NULL) {
        ARRAY_RESERVE(r->retreats, r->retreat_capacity, r->retreat_count + 1);
        retreat = &r->retreats[r->retreat_count++];
        *retreat = (struct retreat){.group = group, .cut = cut, .closed = closed};
    }
    retreat->cut = MIN(cut, retreat->cut);
}

static void on_step(struct cluster *c, uint32_t group, const struct entry *e)
{
    struct whole *w = c->whole;
    struct whole_recovery *r = w->recovery;
    struct command at, command;
    struct recovery_step step;
    if (e->type != ENTRY_COMMAND || command_decode(e->data, &at) != OK || at.op != COMMAND_AT ||
        command_decode(at.inner, &command) != OK) {
        return;
    }
    if (command.op == COMMAND_TRANSFER && command.number == TRANSFER_LOAD_ID) { /* a load compacts, too */
        w->compacted = MAX(at.revision, w->compacted);
    }
    if (command.op != COMMAND_RECOVERY || recovery_step_decode(command.second, &step) != OK) {
        return;
    }
    struct retreat *retreat = open_retreat(r, group);
    if (step.kind == RECOVERY_CLOSE && step.revision != 0) {
        go_back(c, group, step.revision, at.revision);
    } else if (step.kind == RECOVERY_OPEN) {
        w->compacted = MAX(at.revision, w->compacted);
    }
    if (step.kind == RECOVERY_OPEN && retreat != NULL) {
        /* Not the keys of the plan, because a split or merge of healthy groups may have ended since. */
        const struct partition *p = partition_map_of_group(&w->map, group);
        retreat->keys = p != NULL ? keys_between(bytes_view(&p->from), bytes_view(&p->to)) : 0;
        retreat->opened = at.revision;
    }
}

static bool is_force(const struct msg *m)
{
    const struct recovery_call *call = (const struct recovery_call *)m;
    return m->kind == RAFT_RECOVERY_CALL && call->is_answer && call->order.kind == ORDER_FORCE &&
           call->report.finding == REPORT_FOUND;
}

void whole_recovery_sent(struct cluster *c, size_t node, const struct msg *m)
{
    if (c->whole == NULL || c->whole->recovery == NULL) {
        return;
    }
    if (m->kind == APPLY_ENTRIES) {
        const struct apply_entries *block = (const struct apply_entries *)m;
        for (size_t i = 0; i < block->entries->count; i++) {
            uint64_t index = block->entries->items[i].index;
            if (index > c->whole->recovery->seen_index[block->group]) {
                c->whole->recovery->seen_index[block->group] = index;
                on_step(c, block->group, &block->entries->items[i]);
            }
        }
    } else if (is_force(m)) {
        uint32_t group = ((const struct recovery_call *)m)->order.group;
        struct checks *checks = group == GROUP_DEFAULT ? &c->checks : &c->groups->items[group - 1].checks;
        checks_forced(checks, node);
        c->whole->recovery->seen_index[group] = checks->model.count;
        if (group == GROUP_DEFAULT) { /* newer maps may be lost */
            struct partition_map *map = &c->whole->map;
            struct view encoded = kv_map(apply_actor_kv(runner_private_of(c->machines[node].actors->apply)));
            partition_map_free(map);
            stage_expect(c, encoded.size == 0 || partition_map_decode(encoded, map) == OK, "the map can be read");
        }
    }
}

/* ---- the archive ------------------------------------------------------------------------------------- */

static int by_change(const void *left, const void *right)
{
    const struct whole_row *a = left, *b = right;
    return (a->change > b->change) - (a->change < b->change);
}

/* Appends the live rows of the partition as of its awaited revision. */
static void read_archive(const struct whole *w, const struct partition *p, struct buffer *out)
{
    struct whole_row newest[WHOLE_KEYS] = {{0}};
    uint32_t keys = keys_between(bytes_view(&p->from), bytes_view(&p->to));
    for (const struct whole_row *row = w->rows; row < w->rows + w->row_count; row++) {
        if ((keys >> row->key & 1) != 0 && row->lost_after == 0 &&
            change_revision(row->change) <= p->awaited_revision && row->change > newest[row->key].change) {
            newest[row->key] = *row;
        }
    }
    qsort(newest, WHOLE_KEYS, sizeof(newest[0]), by_change);
    for (const struct whole_row *row = newest; row < newest + WHOLE_KEYS; row++) {
        char key[8];
        struct buffer value = {0};
        buffer_u64(&value, row->value);
        if (row->value != 0) {
            transfer_row_encode(&(struct kv_history){.change = row->change,
                                                     .key = view_of(key, model_key_text(row->key, key, sizeof(key))),
                                                     .value = view_of(value.data, value.size),
                                                     .create_revision = change_revision(row->change),
                                                     .version = row->version,
                                                     .lease = row->lease},
                                out);
        }
        buffer_free(&value);
    }
}

/* One try. Every request may be repeated. */
static void load(struct cluster *c, const struct partition *p)
{
    struct whole *w = c->whole;
    const Holdfast__V1__RecoverResponse *plan = w->recovery->plan;
    Holdfast__V1__LoadPartitionRequest request = HOLDFAST__V1__LOAD_PARTITION_REQUEST__INIT;
    const ProtobufCMessageDescriptor *response = &holdfast__v1__load_partition_response__descriptor;
    struct buffer rows = {0};
    stage_expect(c,
                 p->awaited_revision == w->recovery->asked.backup_revision ||
                     (plan->cut != 0 && p->awaited_revision >= plan->cut),
                 "rule 16 of whole.h: a partition is loaded as of a revision that the plan names");
    lose_rows(w, keys_between(bytes_view(&p->from), bytes_view(&p->to)), p->awaited_revision, UINT32_MAX);
    read_archive(w, p, &rows);
    request.group = p->group;
    request.revision = p->awaited_revision;
    free_response(call(c, METHOD_LOAD_PARTITION, &request.base, response)); /* `p` may be freed by now */
    request.through = change_id(request.revision, (uint32_t)CHANGE_SUB_MAX);
    request.rows = (ProtobufCBinaryData){rows.size, rows.data};
    request.last = true;
    free_response(call(c, METHOD_LOAD_PARTITION, &request.base, response));
    buffer_free(&rows);
}

static const struct partition *awaiting(const struct whole *w)
{
    for (size_t i = 0; i < w->map.count; i++) {
        if (w->map.items[i].awaited_revision != 0) {
            return &w->map.items[i];
        }
    }
    return NULL;
}

/* ---- the recovery ------------------------------------------------------------------------------------ */

static void exile(struct cluster *c, size_t node)
{
    c->checks.nodes[node].is_exiled = true;
    for (size_t i = 0; i < c->groups->count; i++) {
        c->groups->items[i].checks.nodes[node].is_exiled = true;
    }
}

void whole_recovery_force(struct cluster *c, void (*meanwhile)(struct cluster *c))
{
    struct whole *w = c->whole;
    struct whole_recovery *r = w->recovery;
    uint64_t until_us = runner_now_us(c->runner) + RECOVERY_US;
    char refusal[sizeof(struct problem)] = "";
    for (size_t node = 0; node < c->node_count; node++) {
        if ((r->lost >> node & 1) != 0 && c->machines[node].state == MACHINE_OFF) {
            exile(c, node);
        }
    }
    follow_plan(c);
    for (bool is_needed = true; !c->failed && (is_needed || awaiting(w) != NULL);) {
        if (is_needed) {
            Holdfast__V1__RecoverResponse *now = ask(c);
            is_needed = now == NULL || now->needed || now->refusal[0] != '\0';
            if (now != NULL) {
                (void)snprintf(refusal, sizeof(refusal), "%s", now->refusal);
            }
            free_response(now);
        } else {
            load(c, awaiting(w));
        }
        if (runner_now_us(c->runner) > until_us) {
            cluster_fail(c, "the recovery does not end; its last refusal: %s", refusal);
        }
        meanwhile(c);
        stage_pass(c, PAUSE_MS);
    }
    ASSERT(r->count < RECOVERIES_MAX);
    r->ended[r->count++] = newest_revision(w);
}

/* ---- the judge --------------------------------------------------------------------------------------- */

/* Marks the rows that the group has undone, and those with which it has done that. A key whose lease has ended since the
 * cut is deleted. */
static void judge_retreat(struct cluster *c, const struct retreat *retreat)
{
    struct whole *w = c->whole;
    struct whole_row at_cut[WHOLE_KEYS] = {{0}}, at_end[WHOLE_KEYS] = {{0}};
    for (struct whole_row *row = w->rows; row < w->rows + w->row_count; row++) {
        int64_t revision = change_revision(row->change);
        if ((retreat->keys >> row->key & 1) == 0 || row->lost_after != 0 || revision > retreat->opened) {
            continue;
        }
        if (revision <= retreat->cut) {
            at_cut[row->key] = *row;
        } else if (revision < retreat->closed) {
            row->undone_by = retreat->closed;
        } else {
            row->is_undoing = true;
        }
        at_end[row->key] = *row;
    }
    for (size_t key = 0; key < WHOLE_KEYS; key++) {
        if (at_end[key].value != at_cut[key].value && (at_end[key].value != 0 || at_cut[key].lease == 0)) {
            cluster_fail(c, "rule 16 of whole.h: key %zu does not get its value of revision %" PRId64, key,
                         retreat->cut);
        }
    }
}

/* The revision by which the watchers that have had the row must have ended; INT64_MAX: they may go on. */
static int64_t end_of_watchers(const struct whole_recovery *r, const struct whole_row *row)
{
    for (size_t i = 0; i < r->count && !whole_row_is_kept(row); i++) {
        if (r->ended[i] >= MAX(row->lost_after, row->undone_by)) {
            return r->ended[i];
        }
    }
    return INT64_MAX;
}

void whole_judge_recoveries(struct cluster *c)
{
    struct whole *w = c->whole;
    for (size_t i = 0; i < w->recovery->retreat_count; i++) {
        judge_retreat(c, &w->recovery->retreats[i]);
    }
    for (const struct whole_row *row = w->rows; row < w->rows + w->row_count; row++) {
        int64_t end = end_of_watchers(w->recovery, row);
        for (const struct whole_watch *watch = w->watches; watch < w->watches + w->watch_count; watch++) {
            if (watch->through > end && watch->from <= change_revision(row->change) && row->key >= watch->first &&
                row->key <= watch->last) {
                cluster_fail(c, "rule 17 of whole.h: watch %td goes on after it has had revision %" PRId64,
                             watch - w->watches, change_revision(row->change));
            }
        }
    }
}

void whole_recovery_free(struct whole *w)
{
    if (w->recovery != NULL) {
        free_response(w->recovery->plan);
        mem_free(w->recovery->retreats);
        mem_free(w->recovery);
    }
}
