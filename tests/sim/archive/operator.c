/* SPDX-License-Identifier: Apache-2.0 */
/*
 * operator.c: runs `backup list`, `backup restore` and `undo`, and checks what they give. It replaces their last step, which writes
 * a data directory or keys.
 *
 *  1. A result is exactly a state of production, or of a cluster that production has replaced.
 *  2. It has no write from after the time asked for, and lacks at most those of the last second before.
 *  3. A refusal says what can be had, and has a reason: a point that is listed, or that the service has reported, can be restored.
 *  4. Retention keeps the changes of the last days.
 */
#include "world.h"

#include "cli/backup/archive_config.h"
#include "cli/backup/family.h"
#include "cli/output/wall_time.h"
#include "cli/restore/restore_node.h"
#include "cli/restore/restore_keys.h"
#include "cli/restore/undo_nearby.h"
#include "cli/connection/credentials.h"
#include "feature.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* A mark comes at most so long after its revision. Stamps that must grow add some milliseconds. */
#define MARK_LATE_MS (SECOND_MS + 50)
#define RESTORED_MAX 4096
#define WORDS_MAX    16 /* of a command line */

/* What is asked for. Both 0: the newest point. */
struct question {
    bool undo, by_id;
    int64_t revision, time_ms;
};

struct outcome {
    int code;
    char *said; /* on both outputs */
    struct image image;
    bool has_users;
    struct revision_past past;
    struct backup_origin origin;
};

static struct outcome *outcome;

/* Revisions of production that could be restored once. */
static struct {
    const struct model *cluster;
    int64_t revision;
} restored[RESTORED_MAX];
static size_t restored_count;

/* ---- the ends of the commands ---------------------------------------------------------------------- */

enum err archive_config_load(const struct cli_arguments *arguments, enum archive_machine *machine, struct config *out,
                             struct problem *problem)
{
    UNUSED(arguments);
    UNUSED(machine);
    UNUSED(problem);
    *out = world.production->machines[0].config;
    return OK;
}

enum err restore_look(const char *data_dir, struct problem *problem)
{
    UNUSED(data_dir);
    UNUSED(problem);
    return OK;
}

enum cli_exit restore_node(const struct cli_arguments *arguments, const struct config *config,
                           const struct restore_source *source)
{
    UNUSED(arguments);
    UNUSED(config);
    outcome->image = *image_of(source->backup);
    outcome->has_users = true;
    outcome->past = source->past;
    outcome->origin = *source->origin;
    return CLI_OK;
}

enum cli_exit restore_job_run(struct restore_job *job)
{
    if (job->backup != NULL) {
        outcome->image = *image_of(job->backup);
        return CLI_OK;
    }
    outcome->image = (struct image){.cluster_id = world.production->id,
                                    .revision = job->history_revision,
                                    .contents = model_at(world.production, job->history_revision)->contents};
    return CLI_OK;
}

void undo_nearby_print(const struct cli_arguments *arguments, struct view prefix, const struct past *past,
                       int64_t present, struct listing *l)
{
    UNUSED(arguments);
    UNUSED(prefix);
    UNUSED(past);
    UNUSED(present);
    UNUSED(l);
}

/* Run a command of holdfastctl. line: its words, with one blank between them; '' is an empty word. */
static void run(struct buffer *line, struct outcome *out)
{
    static struct cli_arguments arguments;
    char *words[WORDS_MAX + 1] = {NULL};
    int count = 0;
    buffer_u8(line, '\0');
    for (char *rest = (char *)line->data; rest != NULL; count++) {
        ASSERT(count < WORDS_MAX);
        char *word = strsep(&rest, " ");
        words[count] = strcmp(word, "''") == 0 ? word + strlen(word) : word;
    }
    memset(&arguments, 0, sizeof(arguments));
    int parsed = cli_arguments_parse(count, words, &arguments);
    ASSERT(parsed == USAGE_GO_ON);

    FILE *real_out = stdout, *real_err = stderr;
    size_t size = 0;
    *out = (struct outcome){0};
    outcome = out;
    stdout = open_memstream(&out->said, &size);
    stderr = arguments.output == OUTPUT_JSON ? stderr : stdout;
    out->code = arguments.usage->run(&arguments);
    (void)fclose(stdout);
    stdout = real_out;
    stderr = real_err;
    cli_arguments_free(&arguments);
    buffer_free(line);
}

static void ask(struct question q, struct outcome *out)
{
    struct buffer line = {0};
    buffer_printf(&line, "holdfastctl %s -f holdfast.conf --rev %" PRId64, q.undo ? "undo ''" : "backup restore",
                  q.revision);
    if (q.time_ms != 0) {
        char at[64];
        struct tm utc;
        (void)gmtime_r(&(time_t){q.time_ms / 1000}, &utc);
        (void)strftime(at, sizeof(at), "%Y-%m-%dT%H:%M:%SZ", &utc);
        buffer_printf(&line, " --at %s", at);
    }
    if (q.by_id) {
        buffer_printf(&line, " --cluster-id %" PRIx64, world.production->id);
    }
    run(&line, out);
    say("%s --rev %" PRId64 " --at %" PRId64 "%s ends with %d:\n%s", q.undo ? "undo" : "restore", q.revision, q.time_ms,
        q.by_id ? " --cluster-id" : "", out->code, out->said);
    world.restores++;
    world.refusals += out->code != CLI_OK;
}

/* ---- rules 1 and 2 --------------------------------------------------------------------------------- */

static const struct model *in_line(uint64_t cluster_id)
{
    const struct model *c = world.production;
    while (c != NULL && c->id != cluster_id) {
        c = c->replaced;
    }
    return c;
}

/* The cluster that was production then. NULL: there was none. */
static const struct model *production_at(int64_t time_ms)
{
    const struct model *c = world.production;
    while (c != NULL && c->born_ms > time_ms) {
        c = c->replaced;
    }
    return c;
}

/* While the clock of a cluster is wrong, and until the archive has the correction, nothing shows that. */
static bool clock_could_be_known(int64_t time_ms)
{
    for (const struct model *c = world.production; c != NULL; c = c->replaced) {
        if (c->wrong_since_ms != 0 && time_ms >= c->wrong_since_ms - MARK_LATE_MS) {
            return false;
        }
    }
    return true;
}

static bool is_near_error(const struct model *c, int64_t time_ms)
{
    for (size_t i = 0; i < c->error_count; i++) {
        if (time_ms >= c->shown[i].from_ms - MINUTE_MS && time_ms <= c->shown[i].until_ms + MINUTE_MS) {
            return true;
        }
    }
    return false;
}

static void check_time(const struct model *c, struct question q, const struct outcome *o)
{
    const struct image *image = &o->image;
    int64_t made_ms = model_at(c, image->revision)->made_ms;
    if (made_ms > q.time_ms) {
        fail("rule 2: the result has a write from %" PRId64 " ms after the time asked for", made_ms - q.time_ms);
    }
    if (o->has_users && !c->clock_was_wrong && c->users_ms[image->users - 1] > q.time_ms) {
        fail("rule 2: the result has users from after the time asked for");
    }
    if (strstr(o->said, "the archive ends before that time") != NULL) {
        if (image->revision < model_report(c)->archived_revision && !c->lost_files) {
            fail("rule 2: the archive is said to end earlier than it does");
        }
        return;
    }
    const struct revision *next = model_at(c, image->revision + 1);
    if (production_at(q.time_ms - MARK_LATE_MS) != c && production_at(q.time_ms) != c) {
        fail("rule 2: the result lacks a whole cluster from before the time asked for");
    }
    bool is_marked = q.time_ms > c->unmarked_until_ms && !(c->lost_a_jump && is_near_error(c, q.time_ms));
    if (next != NULL && is_marked && next->made_ms < q.time_ms - MARK_LATE_MS) {
        fail("rule 2: the result lacks a write from %" PRId64 " ms before the time asked for",
             q.time_ms - next->made_ms);
    }
}

/* Nothing tells a rival from production while the archive has no later sign of production. */
static bool rival_may_win(struct question q)
{
    return !q.undo && !q.by_id && world.rival != NULL && world.production->changes_stored_ms <= world.rival_since_ms;
}

static void check_result(struct question q, const struct outcome *o)
{
    const struct image *image = &o->image;
    const struct model *c = in_line(image->cluster_id);
    if (rival_may_win(q)) {
        return;
    }
    if (c == NULL) {
        fail("rule 1: the result is from another cluster");
    }
    const struct revision *r = model_at(c, image->revision);
    if (r == NULL || contents_hash(&r->contents) != contents_hash(&image->contents)) {
        fail("rule 1: the cluster never had these keys at revision %" PRId64, image->revision);
    }
    if (o->has_users && (image->users == 0 || image->users > c->users_count)) {
        fail("rule 1: the cluster never had these users");
    }
    /* After a recovery, the old and the new cluster have different revisions with the same number. */
    const struct revision *own = world.production->stored_ms != 0 ? model_at(world.production, q.revision) : NULL;
    bool is_other = own != NULL && contents_hash(&own->contents) != contents_hash(&image->contents);
    if (q.revision != 0 && (image->revision != q.revision || is_other)) {
        fail("rule 1: the result is not the revision asked for");
    }
    if (q.time_ms != 0 && clock_could_be_known(q.time_ms)) {
        /* The first revision of a recovered cluster is also one of the old cluster. */
        const struct model *then = production_at(q.time_ms);
        bool is_shared = then != NULL && then->replaced == c && then->first_revision == image->revision;
        check_time(is_shared && !o->has_users ? then : c, q, o);
    }
    bool is_newest = q.revision == 0 && q.time_ms == 0;
    int64_t reported = model_report(world.production)->archived_revision;
    if (is_newest && reported != 0 && !world.production->lost_files &&
        (c != world.production || image->revision < reported)) {
        fail("rule 2: the newest point lacks changes that are archived");
    }
}

/* Returns whether it has given a result. */
static bool ask_and_check(struct question q, struct outcome *o)
{
    static const char *const hints[] = {"--rev",     "--cluster-id", "no good point",
                                        "no backup", "oldest time",  "has a time yet"};
    ask(q, o);
    bool hinted = false;
    for (size_t i = 0; i < ARRAY_COUNT(hints); i++) {
        hinted = hinted || strstr(o->said, hints[i]) != NULL;
    }
    bool in_future = q.undo && !q.by_id && q.revision > model_revision(world.production);
    if (o->code == CLI_OK) {
        check_result(q, o);
    } else if (!hinted && !in_future) {
        fail("rule 3: a refusal does not say what can be had: %s", o->said);
    }
    free(o->said);
    o->said = NULL;
    return o->code == CLI_OK;
}

/* ---- rules 3 and 4 --------------------------------------------------------------------------------- */

static void demand(struct question q, const char *rule)
{
    struct outcome o;
    q.undo = q.undo && world.production->up;
    q.by_id = world.rival != NULL && !q.undo;
    if (!ask_and_check(q, &o) && !world.production->lost_files) {
        fail("%s", rule);
    }
}

static int64_t number_in(const json_t *span, const char *end, const char *name)
{
    return json_integer_value(json_object_get(json_object_get(span, end), name));
}

/* A clock that is right again has no effect on the times after its last error. */
static bool time_is_clear(const struct model *c, int64_t time_ms)
{
    if (is_near_error(c, time_ms) || (c->replaced != NULL && c->replaced->wrong_since_ms != 0)) {
        return false;
    }
    return !c->clock_was_wrong ||
           (!c->stays_doubtful && c->wrong_since_ms == 0 && time_ms > c->right_since_ms + 2 * MARK_LATE_MS);
}

static void try_span(const json_t *span)
{
    const struct model *c = world.production;
    int64_t first = number_in(span, "from", "revision"), last = number_in(span, "until", "revision");
    int64_t revision = one_in(2) ? first : pick(first, last);
    demand((struct question){.revision = revision, .undo = one_in(3)}, "rule 3: a listed revision cannot be restored");
    if (revision > first && restored_count < RESTORED_MAX) {
        restored[restored_count].cluster = c;
        restored[restored_count++].revision = revision;
    }
    int64_t time_ms = (model_at(c, pick(first, last))->made_ms / 1000 + pick(0, 3)) * 1000;
    bool inside = time_ms >= model_at(c, first)->made_ms && time_ms <= model_at(c, last)->made_ms &&
                  time_ms >= number_in(span, "from", "time_ms") + MARK_LATE_MS;
    if (inside && time_is_clear(c, time_ms)) {
        demand((struct question){.time_ms = time_ms, .undo = one_in(3)}, "rule 3: a listed time cannot be restored");
    }
}

static void try_list(void)
{
    struct buffer line = {0};
    struct outcome o;
    buffer_printf(&line, "holdfastctl backup list -o json --cluster-id %" PRIx64, world.production->id);
    run(&line, &o);
    json_t *listed = json_loads(o.said, 0, NULL);
    const json_t *spans = json_object_get(listed, "restorable");
    if (json_array_size(spans) > 0) {
        try_span(json_array_get(spans, json_array_size(spans) - 1));
        try_span(json_array_get(spans, (size_t)pick(0, (int64_t)json_array_size(spans) - 1)));
    }
    int64_t listed_until = number_in(json_array_get(spans, json_array_size(spans) - 1), "until", "revision");
    if (listed_until < model_report(world.production)->archived_revision && !world.production->lost_files) {
        fail("rule 3: the service has reported a revision that cannot be restored");
    }
    json_decref(listed);
    free(o.said);
}

static void try_retention(void)
{
    size_t at = (size_t)pick(0, (int64_t)restored_count - 1);
    if (restored[at].cluster == world.production &&
        model_at(world.production, restored[at].revision)->made_ms >= promises_kept_since_ms()) {
        demand((struct question){.revision = restored[at].revision}, "rule 4: retention has removed a recent revision");
    }
}

/* ---- the whole ------------------------------------------------------------------------------------- */

/* Mostly near a recent write, since that is where mistakes show. */
static struct question any_question(void)
{
    const struct model *c = world.production;
    while (c->replaced != NULL && one_in(4)) {
        c = c->replaced;
    }
    int64_t back = one_in(3) ? (int64_t)c->revision_count - 1 : MIN((int64_t)c->revision_count - 1, INT64_C(60));
    int64_t revision = model_revision(c) - pick(0, back);
    if (one_in(4)) {
        return (struct question){.revision = revision};
    }
    int64_t time_ms = model_at(c, revision)->made_ms + (one_in(4) ? pick(0, HOUR_MS) : pick(-3000, 6000));
    return (struct question){.time_ms = MIN(time_ms, world.now_ms) / 1000 * 1000};
}

void operator_try(void)
{
    struct outcome o;
    for (int i = 0; i < 3; i++) {
        struct question q = any_question();
        q.undo = world.production->up && one_in(2);
        q.by_id = one_in(5);
        (void)ask_and_check(q, &o);
    }
    bool got = ask_and_check((struct question){0}, &o);
    if (model_report(world.production)->archived_ms == 0) {
        return;
    }
    if (!got && world.rival == NULL && !world.production->lost_files &&
        world.calm_since_ms < world.now_ms - 2 * MINUTE_MS) {
        fail("rule 3: the newest point cannot be restored");
    }
    try_list();
    if (restored_count > 0) {
        try_retention();
    }
}

struct model *operator_restore(bool at_earlier_time)
{
    struct model *old = world.production;
    struct question q = at_earlier_time ? any_question() : (struct question){0};
    struct outcome o;
    if (!ask_and_check(q, &o)) {
        return NULL;
    }
    int64_t revision = o.past.revision + family_skip(wall_time_now_ms() - o.past.marked_ms); /* as holdfast 0.3 did */
    struct problem problem = {""};
    if (model_is_upgraded(old) && revision_jump(o.past, 0, wall_time_now_ms(), old->id, &revision, &problem) != OK) {
        fail("rule 3: no revision is left for the new cluster");
    }
    if (revision <= model_revision(old)) {
        fail("rule 1: the new cluster repeats revisions of the old one");
    }
    unsigned level = model_is_upgraded(old) ? FEATURE_LEVEL_0_4 : FEATURE_LEVEL_0_3;
    struct model *c = model_create(old->machine_count, level, revision, &o.image.contents);
    c->replaced = old;
    if (model_is_upgraded(old)) { /* else holdfast 0.3 has restored it */
        c->origin = o.origin;
    }
    return c;
}
