/* SPDX-License-Identifier: Apache-2.0 */
/* tally.c: see tally.h. */
#include "node/client/call/call.h"

#define WINDOW_US       (TALLY_WINDOW_S * UINT64_C(1000000))
#define EXACT_REQUESTS  128                  /* so many of each window are all counted ... */
#define SAMPLE_EVERY    32                   /* ... and then one in so many, on average */
#define LIGHT_WEIGHT    (UINT64_C(32) << 10) /* heavier ones are always counted */
#define PREFIX_LEVELS   3
#define MERGED_ROWS_MAX ((size_t)4 * LOAD_ROWS_MAX)

/* ---- windows -------------------------------------------------------------------------------------- */

static void count(struct tally *t, enum load_list list, struct view name, const struct load *load)
{
    if (load_weight(load) > 0 || load->refused > 0) {
        (void)load_table_add(&t->windows[t->current].lists[list], LOAD_ROWS_MAX, name, load);
    }
}

void tally_take_party(struct tally *t, struct party *party)
{
    count(t, party->list, view_of_text(party->name), &party->load);
    if (party->list == LOAD_ADDRESSES) {
        load_add(&t->windows[t->current].total, &party->load);
    }
    party->load = (struct load){0};
}

static void take_parties(struct parties *all)
{
    struct hash_cursor cursor = {0};
    for (struct party *party; (party = hash_table_next(&all->table, &cursor)) != NULL;) {
        tally_take_party(&all->tally, party);
    }
    count(&all->tally, LOAD_USERS, view_of_text(""), &all->tally.without_user);
    all->tally.without_user = (struct load){0};
}

static void clear_window(struct tally_window *window)
{
    for (size_t i = 0; i < LOAD_LISTS; i++) {
        load_table_free(&window->lists[i]);
    }
    window->total = (struct load){0};
}

/* The windows of all client actors begin at the same times, so their figures can be added. */
void tally_next_window(struct parties *all, uint64_t now_us)
{
    struct tally *t = &all->tally;
    take_parties(all);
    t->current = (t->current + 1) % TALLY_WINDOWS;
    clear_window(&t->windows[t->current]);
    t->until_us = t->windows[t->current].until_us = (now_us / WINDOW_US + 1) * WINDOW_US;
    t->seen = t->next_sample = 0;
}

void tally_report(struct client_actor *a, struct survey *survey)
{
    const struct tally *t = &a->shared.parties.tally;
    uint64_t since_us = (a->now_us - MIN(a->now_us, survey->seconds * UINT64_C(1000000))) / WINDOW_US * WINDOW_US;
    take_parties(&a->shared.parties);
    survey->span_us = MAX(survey->span_us, a->now_us - MAX(since_us, t->started_us));
    for (size_t i = 0; i < TALLY_WINDOWS; i++) {
        if (t->windows[i].until_us <= since_us) {
            continue;
        }
        load_add(&survey->total, &t->windows[i].total);
        for (size_t k = 0; k < LOAD_LISTS; k++) {
            load_table_merge(&survey->lists[k], MERGED_ROWS_MAX, &t->windows[i].lists[k]);
        }
    }
}

void tally_free(struct tally *t)
{
    for (size_t i = 0; i < TALLY_WINDOWS; i++) {
        clear_window(&t->windows[i]);
    }
}

/* ---- prefixes and keys ---------------------------------------------------------------------------- */

/* For how many requests this one is counted; 0: it is left out. The distances are random, because clients repeat patterns. */
static inline unsigned sample(struct tally *t, const struct load *load)
{
    if (load_weight(load) > LIGHT_WEIGHT || ++t->seen <= EXACT_REQUESTS) {
        return 1;
    }
    if (t->seen < t->next_sample) {
        return 0;
    }
    bool is_first = t->next_sample == 0;
    t->next_sample = t->seen + 1 + random_below(&t->random, 2 * SAMPLE_EVERY - 1);
    return is_first ? 1 : SAMPLE_EVERY;
}

/* /a/b/c counts for /a/ and for /a/b/. A key that is in no folder counts for itself. */
static void count_prefixes(struct tally *t, struct view key, struct load one, unsigned times)
{
    const struct load load = load_scaled(&one, times);
    size_t levels = 0;
    for (size_t i = 1; i < MIN(key.size, LOAD_NAME_MAX) && levels < PREFIX_LEVELS; i++) {
        if (key.data[i] == '/') {
            count(t, LOAD_PREFIXES, view_of(key.data, i + 1), &load);
            levels++;
        }
    }
    if (levels == 0 && key.size > 0) {
        count(t, LOAD_PREFIXES, key, &load);
    }
}

static void count_put(struct tally *t, struct view key, struct view value, unsigned times)
{
    count(t, LOAD_KEYS, key,
          &(struct load){.calls = times, .rows = times, .bytes_in = times * (key.size + value.size)});
}

/* Leaves out the puts of nested transactions. */
static void count_puts(struct tally *t, const struct command *command, bool succeeded, unsigned times)
{
    struct txn_body *body = NULL;
    if (command->op == COMMAND_PUT) {
        count_put(t, command->key, command->value, times);
    } else if (command->op == COMMAND_TXN && txn_body_decode(command->body, &body) == OK) {
        const struct txn_op *ops = succeeded ? body->success : body->failure;
        for (size_t i = 0; i < (succeeded ? body->success_count : body->failure_count); i++) {
            if (ops[i].kind == TXN_PUT) {
                count_put(t, ops[i].key, ops[i].value, times);
            }
        }
        mem_free(body);
    }
}

static RARE void count_keys(struct tally *t, const struct client_call *call, const struct result *result,
                            struct load load, unsigned times)
{
    struct command command;
    count_prefixes(t, call_step_key(call), load, times);
    if (call->step_is_write && result != NULL && command_decode(bytes_view(&call->command), &command) == OK) {
        count_puts(t, &command, result->succeeded, times);
    }
}

/* The keys that the step has read, counted, written or deleted. */
static uint64_t rows_of(const struct client_call *call, const struct result *result)
{
    const struct query *q = call->kept != NULL ? call->kept->query : NULL;
    unsigned op = call->step_is_write ? call->command.data[1] : 0;
    bool visits_all = q != NULL && q->kind == QUERY_RANGE && q->range_end.size > 0 && !result->partial &&
                      (q->count_only || q->sort_target != SORT_KEY || query_has_filter(q));
    if (visits_all || op == COMMAND_DELETE_RANGE) {
        return (uint64_t)result->count;
    }
    uint64_t rows = op == COMMAND_PUT ? 1 : result->kv_count + result->lease_count;
    for (size_t i = 0; i < result->response_count; i++) {
        const struct result_response *r = &result->responses[i];
        rows += (uint64_t)MAX(r->result->count, 1);
    }
    return rows;
}

uint64_t tally_step(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct tally *t = &a->shared.parties.tally;
    struct load load = {.bytes_in = call_step_bytes(call)};
    if (result != NULL && !call->uncounted) {
        load.rows = rows_of(call, result);
        load.bytes_out = result->bytes;
    }
    tally_call(a, call, &load);
    call->costs.rows += load.rows;
    call->costs.bytes_in += load.bytes_in;
    call->costs.bytes_out += load.bytes_out;
    load.calls = call->in_parts ? 0 : 1;
    unsigned times = call->vital || call->uncounted ? 0 : sample(t, &load);
    if (times > 0) {
        count_keys(t, call, result, load, times);
    }
    /* The answer to GetSizes does not show how many rows it has read. */
    return call->uncounted ? CALL_PART_BYTES : load.rows * LOAD_ROW_WEIGHT + load.bytes_out;
}

void tally_events(struct client_actor *a, const struct client_call *call, const struct watch_batch *batch,
                  const struct watch_response *response)
{
    struct tally *t = &a->shared.parties.tally;
    const struct load load = {.events = response->ref_count, .bytes_out = response->cost};
    tally_call(a, call, &load);
    unsigned times = sample(t, &load);
    if (times > 0) { /* one event stands for all of the response */
        uint32_t index = batch->refs[response->ref_first + random_below(&t->random, response->ref_count)];
        count_prefixes(t, event_pair(&batch->events, index).key, load, times);
    }
}
