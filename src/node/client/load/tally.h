/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tally.h: counts the work of one client actor's calls, in windows of a few seconds. So a request is counted once, at
 * the node that its client asked.
 *
 * Work is first added to its parties (party.h), which needs no search. It goes into the tables when the window or the
 * party ends. Prefixes and keys need a search for each request. So only the first light requests of a window are all
 * counted there, and the later ones are sampled.
 */
#ifndef HOLDFAST_CLIENT_TALLY_H
#define HOLDFAST_CLIENT_TALLY_H

#include "api/rpc/rpc_survey.h"

#define TALLY_WINDOW_S 5
#define TALLY_WINDOWS  (SURVEY_SECONDS_MAX / TALLY_WINDOW_S + 1)
#define TALLY_BYTES    (sizeof(struct load_row) * LOAD_ROWS_MAX * LOAD_LISTS * TALLY_WINDOWS)

struct parties;
struct party;

struct tally_window {
    uint64_t until_us; /* 0: never used */
    struct load total;
    struct load_table lists[LOAD_LISTS];
};

/* The counts of one client actor. To initialise it, fill it with zeros and set started_us. */
struct tally {
    struct tally_window windows[TALLY_WINDOWS];
    size_t current;
    uint64_t until_us; /* of the current window */
    uint64_t started_us;
    struct load without_user; /* work of calls without a user that is not in the current window yet */
    uint64_t seen;            /* light requests in the current window */
    uint64_t next_sample;     /* the value of `seen` from which the next one is counted */
    uint64_t random;
};

/* Closes the current window, and begins the next one. Call it when until_us has come. */
void tally_next_window(struct parties *all, uint64_t now_us);
/* Decides whether the request is sampled. Returns how many requests it stands for, which the next two functions take as
 * `times`. 0: it is left out. */
unsigned tally_sample(struct tally *t, const struct load *load);
/* /a/b/c counts for /a/ and for /a/b/. A key that is in no folder counts for itself. */
void tally_count_prefixes(struct tally *t, struct view key, struct load one, unsigned times);
void tally_count_put(struct tally *t, struct view key, struct view value, unsigned times);
/* Moves party->load into the current window. */
void tally_take_party(struct tally *t, struct party *party);
/* Adds the windows of the last survey->seconds. */
void tally_report(struct parties *all, uint64_t now_us, struct survey *survey);
void tally_free(struct tally *t);

#endif
