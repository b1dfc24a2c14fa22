/* SPDX-License-Identifier: Apache-2.0 */
/* tally.c: see tally.h. */
#include "party.h"

#define WINDOW_US       (TALLY_WINDOW_S * UINT64_C(1000000))
#define EXACT_REQUESTS  128                  /* this many light requests at the start of a window are all counted */
#define SAMPLE_EVERY    32                   /* after those, one in this many is counted, on average */
#define LIGHT_WEIGHT    (UINT64_C(32) << 10) /* a request that is heavier than this is always counted */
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

void tally_report(struct parties *all, uint64_t now_us, struct survey *survey)
{
    const struct tally *t = &all->tally;
    uint64_t since_us = (now_us - MIN(now_us, survey->seconds * UINT64_C(1000000))) / WINDOW_US * WINDOW_US;
    take_parties(all);
    survey->span_us = MAX(survey->span_us, now_us - MAX(since_us, t->started_us));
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

/* The distances between samples are random, because clients repeat patterns. */
unsigned tally_sample(struct tally *t, const struct load *load)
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

void tally_count_prefixes(struct tally *t, struct view key, struct load one, unsigned times)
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

void tally_count_put(struct tally *t, struct view key, struct view value, unsigned times)
{
    count(t, LOAD_KEYS, key,
          &(struct load){.calls = times, .rows = times, .bytes_in = times * (key.size + value.size)});
}
