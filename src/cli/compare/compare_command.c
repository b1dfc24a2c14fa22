/* SPDX-License-Identifier: Apache-2.0 */
/* compare_command.c: `compare A B` prints the differences between two running stores. It prints no values: they may be
 * secrets. */
#include "inventory.h"
#include "key_scan.h"

#include "base/go_quote.h"
#include "cli/commands.h"
#include "cli/output/listing.h"
#include "cli/output/progress.h"

#include <string.h>

#define PRINTED_DEFAULT 100
#define OMISSIONS_MAX   8

enum compare_exit { COMPARE_SAME, COMPARE_DIFFERENT, COMPARE_TROUBLE }; /* as diff(1) has them */

enum part { PART_KEYS, PART_LEASES, PART_USERS, PART_ROLES, PART_AUTHENTICATION, PARTS };

static const struct {
    const char *kind, *title;
    bool (*read)(struct side *side, struct inventory *out);
} parts[PARTS] = {
    [PART_KEYS] = {"key", "keys", NULL},
    [PART_LEASES] = {"lease", "leases", inventory_of_leases},
    [PART_USERS] = {"user", "users", inventory_of_users},
    [PART_ROLES] = {"role", "roles", inventory_of_roles},
    [PART_AUTHENTICATION] = {"authentication", "authentication", inventory_of_authentication},
};

struct comparison {
    struct side sides[SIDES];
    bool with_kine;
    struct listing listing; /* prints only with -o json */
    int64_t differences, printed_max;
    bool compared[PARTS];
    int64_t counts[PARTS][SIDES];
    struct {
        const char *what, *why;
    } omissions[OMISSIONS_MAX];
    size_t omission_count;
    bool trouble;
};

/* ---- differences ---------------------------------------------------------------------------------------- */

/* Count a difference, and begin its line or object. False: it is not printed. */
static bool begin_difference(struct comparison *c, const char *kind, struct view name)
{
    if (++c->differences > c->printed_max) {
        return false;
    }
    listing_row(&c->listing);
    listing_text(&c->listing, "kind", NULL, kind);
    listing_bytes(&c->listing, "name", name);
    if (!c->listing.json) {
        struct buffer quoted = {0};
        if (name.size > 0) {
            buffer_u8(&quoted, ' ');
            go_quote_if_needed(name, &quoted);
        }
        buffer_u8(&quoted, 0);
        printf("%s%s: ", kind, (const char *)quoted.data);
        buffer_free(&quoted);
    }
    return true;
}

static void report_only_in(struct comparison *c, size_t side, const char *kind, struct view name, const char *detail)
{
    if (!begin_difference(c, kind, name)) {
        return;
    }
    const char *letter = side == 0 ? "A" : "B";
    listing_text(&c->listing, "detail", NULL, detail);
    listing_text(&c->listing, "only_in", NULL, letter);
    listing_close(&c->listing);
    if (!c->listing.json) {
        printf("%s%sonly in %s\n", detail, detail[0] != '\0' ? " " : "", letter);
    }
}

/* For the field "value", a and b are the sizes. */
static void report_field(struct comparison *c, const char *kind, struct view name, const char *field, int64_t a,
                         int64_t b)
{
    if (!begin_difference(c, kind, name)) {
        return;
    }
    if (c->listing.json) {
        listing_text(&c->listing, "field", NULL, field);
        listing_value(&c->listing, "a", NULL, "%" PRId64, a);
        listing_value(&c->listing, "b", NULL, "%" PRId64, b);
        listing_close(&c->listing);
    } else if (strcmp(field, "value") == 0) {
        printf("value differs, %" PRId64 " bytes in A, %" PRId64 " in B\n", a, b);
    } else if (strcmp(field, "lease") == 0) {
        printf("lease %016" PRIx64 " in A, %016" PRIx64 " in B\n", (uint64_t)a, (uint64_t)b);
    } else {
        printf("%s %" PRId64 " in A, %" PRId64 " in B\n", field, a, b);
    }
}

static void omit(struct comparison *c, const char *what, const char *why)
{
    ASSERT(c->omission_count < OMISSIONS_MAX);
    c->omissions[c->omission_count].what = what;
    c->omissions[c->omission_count++].why = why;
}

static void omit_unread(struct comparison *c, const char *what, size_t side)
{
    omit(c, what, side == 0 ? "A could not be read" : "B could not be read");
    c->trouble = true;
}

/* ---- comparing ------------------------------------------------------------------------------------------ */

static void compare_key(struct comparison *c, const Mvccpb__KeyValue *a, const Mvccpb__KeyValue *b)
{
    struct view key = cli_view(&a->key);
    if (!view_equal(cli_view(&a->value), cli_view(&b->value))) {
        report_field(c, "key", key, "value", (int64_t)a->value.len, (int64_t)b->value.len);
    }
    if (a->create_revision != b->create_revision) {
        report_field(c, "key", key, "create_revision", a->create_revision, b->create_revision);
    }
    if (a->mod_revision != b->mod_revision) {
        report_field(c, "key", key, "mod_revision", a->mod_revision, b->mod_revision);
    }
    if (a->version != b->version && !c->with_kine) {
        report_field(c, "key", key, "version", a->version, b->version);
    }
    /* kine has a time to live in place of the id. */
    if (c->with_kine ? (a->lease == 0) != (b->lease == 0) : a->lease != b->lease) {
        report_field(c, "key", key, "lease", a->lease, b->lease);
    }
}

/* Which of two keys comes first. NULL: that side has no further key, so the other one does. */
static int order_of_keys(const Mvccpb__KeyValue *a, const Mvccpb__KeyValue *b)
{
    if (a == NULL || b == NULL) {
        return a != NULL ? -1 : 1;
    }
    return view_compare(cli_view(&a->key), cli_view(&b->key));
}

static void compare_keys(struct comparison *c)
{
    struct key_scan scans[SIDES];
    uint64_t told_ms = grpc_channel_clock_ms();
    for (size_t i = 0; i < SIDES; i++) {
        key_scan_begin(&scans[i], &c->sides[i], c->with_kine);
    }
    const Mvccpb__KeyValue *a = key_scan_next(&scans[0]), *b = key_scan_next(&scans[1]);
    while ((a != NULL || b != NULL) && !scans[0].failed && !scans[1].failed) {
        int order = order_of_keys(a, b);
        if (order == 0) {
            compare_key(c, a, b);
        } else {
            report_only_in(c, order < 0 ? 0 : 1, "key", cli_view(order < 0 ? &a->key : &b->key), "");
        }
        a = order <= 0 ? key_scan_next(&scans[0]) : a;
        b = order >= 0 ? key_scan_next(&scans[1]) : b;
        if (progress_is_due(&told_ms)) {
            fprintf(stderr, "holdfastctl: comparing, %" PRId64 " keys so far\n", MAX(scans[0].count, scans[1].count));
        }
    }
    c->compared[PART_KEYS] = !scans[0].failed && !scans[1].failed;
    if (!c->compared[PART_KEYS]) {
        omit_unread(c, parts[PART_KEYS].title, scans[0].failed ? 0 : 1);
    }
    for (size_t i = 0; i < SIDES; i++) {
        c->counts[PART_KEYS][i] = scans[i].count;
        key_scan_end(&scans[i]);
    }
}

static void compare_items(struct comparison *c, const char *kind, const struct inventory *a, const struct inventory *b)
{
    for (size_t i = 0, k = 0; i < a->count || k < b->count;) {
        int order = i < a->count ? -1 : 1; /* for the case that only one side has items left */
        if (i < a->count && k < b->count) {
            order = inventory_order(&a->items[i], &b->items[k]);
        }
        if (order != 0) {
            const struct inventory_item *item = order < 0 ? &a->items[i] : &b->items[k];
            report_only_in(c, order < 0 ? 0 : 1, kind, view_of_text(item->name), item->detail);
        }
        i += order <= 0;
        k += order >= 0;
    }
}

static void compare_inventories(struct comparison *c, enum part part)
{
    struct inventory found[SIDES] = {0};
    size_t side = 0;
    for (; side < SIDES && parts[part].read(&c->sides[side], &found[side]); side++) {
        inventory_sort(&found[side]);
        c->counts[part][side] = found[side].name_count;
    }
    c->compared[part] = side == SIDES;
    if (c->compared[part]) {
        compare_items(c, parts[part].kind, &found[0], &found[1]);
    } else {
        omit_unread(c, parts[part].title, side);
    }
    inventory_free(&found[0]);
    inventory_free(&found[1]);
}

static void compare_stores(struct comparison *c)
{
    for (size_t i = 0; i < SIDES; i++) {
        if (!side_greet(&c->sides[i])) {
            omit_unread(c, "everything", i);
            return;
        }
        c->with_kine = c->with_kine || c->sides[i].is_kine;
    }
    if (side_is_one_cluster(c->sides)) {
        omit(c, "everything", "A and B are one cluster; holdfastctl hash compares its members");
        c->trouble = true;
        return;
    }
    if (c->sides[0].revision != c->sides[1].revision) {
        report_field(c, "store", view_of_text(""), "revision", c->sides[0].revision, c->sides[1].revision);
    }
    compare_keys(c);
    if (c->with_kine) {
        omit(c, "keys that do not begin with /", "kine does not list them");
        omit(c, "versions, leases, users, roles, authentication", "kine has none");
        return;
    }
    for (enum part part = PART_LEASES; part < PARTS; part++) {
        compare_inventories(c, part);
    }
    if (c->counts[PART_USERS][0] > 0) {
        omit(c, "passwords", "no store shows them");
    }
}

/* ---- the summary ---------------------------------------------------------------------------------------- */

static void list_summary(struct comparison *c, enum compare_exit code)
{
    static const char *const results[] = {"same", "different", "trouble"};
    struct listing *l = &c->listing;
    listing_value(l, "difference_count", NULL, "%" PRId64, c->differences);
    for (size_t i = 0; i < SIDES && c->sides[i].revision > 0; i++) {
        listing_object(l, i == 0 ? "a" : "b");
        listing_value(l, "revision", NULL, "%" PRId64, c->sides[i].revision);
        for (enum part part = PART_KEYS; part <= PART_ROLES; part++) {
            listing_known(l, c->compared[part], false);
            listing_value(l, parts[part].title, NULL, "%" PRId64, c->counts[part][i]);
        }
        listing_close(l);
    }
    listing_array(l, "not_compared");
    for (size_t i = 0; i < c->omission_count; i++) {
        listing_row(l);
        listing_text(l, "what", NULL, c->omissions[i].what);
        listing_text(l, "why", NULL, c->omissions[i].why);
        listing_close(l);
    }
    listing_close(l);
    listing_text(l, "result", NULL, results[code]);
    listing_end(l);
}

static void print_summary(const struct comparison *c)
{
    if (c->differences > c->printed_max) {
        printf("and %" PRId64 " more; raise --limit to see them\n", c->differences - c->printed_max);
    }
    for (size_t i = 0; i < SIDES && c->sides[i].revision > 0; i++) {
        printf("%c: revision %" PRId64, i == 0 ? 'A' : 'B', c->sides[i].revision);
        for (enum part part = PART_KEYS; part <= PART_ROLES; part++) {
            if (c->compared[part]) {
                printf(", %" PRId64 " %s", c->counts[part][i],
                       c->counts[part][i] == 1 ? parts[part].kind : parts[part].title);
            }
        }
        putchar('\n');
    }
    for (size_t i = 0; i < c->omission_count; i++) {
        printf("not compared: %s (%s)\n", c->omissions[i].what, c->omissions[i].why);
    }
    if (c->trouble) {
        puts("the comparison is incomplete");
    } else if (c->differences > 0) {
        printf("%" PRId64 " difference%s\n", c->differences, c->differences == 1 ? "" : "s");
    } else {
        puts(c->omission_count > 0 ? "no differences in what was compared" : "no differences");
    }
}

static enum compare_exit result_of(const struct comparison *c)
{
    if (c->trouble) {
        return COMPARE_TROUBLE;
    }
    return c->differences > 0 ? COMPARE_DIFFERENT : COMPARE_SAME;
}

static enum compare_exit compare_and_print(struct comparison *c)
{
    listing_object(&c->listing, NULL);
    listing_array(&c->listing, "differences");
    compare_stores(c);
    listing_close(&c->listing);
    enum compare_exit code = result_of(c);
    if (c->listing.json) {
        list_summary(c, code);
    } else {
        print_summary(c);
    }
    return fflush(stdout) == 0 ? code : COMPARE_TROUBLE;
}

int command_compare(const struct cli_arguments *arguments)
{
    struct comparison *c = mem_zalloc(sizeof(*c));
    c->listing.json = arguments->output == OUTPUT_JSON;
    c->printed_max = arguments->limit > 0 ? arguments->limit : PRINTED_DEFAULT;
    int code = side_begin_both(c->sides, arguments);
    if (code == CLI_OK) {
        code = (int)compare_and_print(c);
    }
    for (size_t i = 0; i < SIDES; i++) {
        side_end(&c->sides[i]);
    }
    mem_free(c);
    return code;
}
