/* SPDX-License-Identifier: Apache-2.0 */
/* doctor_data.c: checks that the search for damage runs, and finds keys whose history grows fast. */
#include "doctor_internal.h"

#include "certificate_facts.h"

#define UNSCANNED_S      (7 * DAY_S)
#define UNCOMPARED_S     1200
#define GROWTH_BYTES_MAX (1 << 30) /* more history of one key in an hour is reported */
#define ROW_BYTES        40        /* about what a row of history needs beside key and value */
#define KEY_SHOWN_BYTES  128

static void check_damage(struct doctor *d, const struct doctor_member *m)
{
    static const char *const obstacles[] = {"no_leader",  "partition_down",     "member_down",     "member_behind",
                                            "disk_hangs", "upgrade_unfinished", "catch_up_failing"};
    static const char advice[] = "Run `holdfastctl check`. If scrubs take too long, raise "
                                 "store.scan_bytes_per_second.";
    bool can_compare = true;
    for (size_t i = 0; i < ARRAY_COUNT(obstacles); i++) {
        can_compare = can_compare && !doctor_has(d, obstacles[i]);
    }
    if (m->facts->recent_repairs > 0) {
        doctor_report(d, "replica_repaired", WARNING, m,
                      "Check the machine's disk and memory. The node's log describes the corruption.",
                      "%s replaced a corrupt replica within the last day.", m->name);
    }
    if (doctor_has(d, "replica_damaged")) {
        return;
    }
    if (m->facts->unscanned_s > UNSCANNED_S) {
        doctor_report(d, "damage_not_checked", WARNING, m, advice, "A replica at %s has not been scrubbed for %s.",
                      m->name, phrase_of_seconds(m->facts->unscanned_s).text);
    } else if (m->facts->uncompared_s > UNCOMPARED_S && can_compare) {
        doctor_report(d, "damage_not_checked", WARNING, m, advice,
                      "A replica at %s has not been compared with the others for %s.", m->name,
                      phrase_of_seconds(m->facts->uncompared_s).text);
    }
}

/* ---- history --------------------------------------------------------------------------------------- */

struct growth {
    struct view key;
    double puts_per_hour, bytes_per_hour;
};

/* Adds the keys of one member to those of the others. Returns the new count. */
static size_t add_growth(struct growth *all, size_t count, const Holdfast__V1__GetLoadResponse *load)
{
    double per_hour =
        3600e3 / MAX((double)load->span_ms, DOCTOR_LOAD_S * 1e3); /* a node that has just started has a short span */
    for (size_t i = 0; i < load->n_keys && i < DOCTOR_LOAD_ROWS; i++) {
        const Holdfast__V1__Load *row = load->keys[i];
        struct view key = view_of(row->name.data, row->name.len);
        size_t at = 0;
        while (at < count && !view_equal(all[at].key, key)) {
            at++;
        }
        count = MAX(at + 1, count);
        all[at].key = key;
        all[at].puts_per_hour += per_hour * (double)row->calls;
        all[at].bytes_per_hour += per_hour * ((double)row->bytes_in + (double)row->calls * ROW_BYTES);
    }
    return count;
}

static void check_history(struct doctor *d)
{
    struct growth *all = mem_zalloc(sizeof(*all) * DOCTOR_MEMBERS_MAX * DOCTOR_LOAD_ROWS);
    /* in these states even root is refused */
    bool can_check_rights = !doctor_has(d, "no_leader") && !doctor_has(d, "member_behind") &&
                            !doctor_has(d, "catch_up_failing") && !doctor_has(d, "member_not_serving");
    size_t count = 0;
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->facts != NULL && m->asked->load != NULL) {
            count = add_growth(all, count, m->asked->load);
        } else if (m->facts != NULL && can_check_rights) {
            doctor_report(d, "not_checked", NOTE, m, "Run the check as a user with the root role.",
                          "The check for fast-growing key history was skipped on %s.", m->name);
        }
    }
    const struct growth *worst = all;
    for (size_t i = 1; i < count; i++) {
        if (all[i].bytes_per_hour > worst->bytes_per_hour) {
            worst = &all[i];
        }
    }
    if (worst->bytes_per_hour > GROWTH_BYTES_MAX) {
        char *key = phrase_escape(view_of(worst->key.data, MIN(worst->key.size, (size_t)KEY_SHOWN_BYTES)));
        doctor_report(
            d, "history_grows_fast", WARNING, NULL,
            "Find the client with `holdfastctl top` and reduce its write rate, or lower compaction.keep_s to retain "
            "less history.",
            "The history of the key \"%s\" grows by %s an hour, with %.0f puts a minute.", key,
            phrase_of_bytes(worst->bytes_per_hour).text, worst->puts_per_hour / 60);
        mem_free(key);
    }
    mem_free(all);
}

void doctor_check_data(struct doctor *d)
{
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->facts != NULL) {
            check_damage(d, m);
        }
    }
    check_history(d);
}
