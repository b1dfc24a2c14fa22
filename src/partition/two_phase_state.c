/* SPDX-License-Identifier: Apache-2.0 */
/*
 * two_phase_state.c: what a group remembers about two-phase commits (two_phase.h), as a participant and as a decider.
 *
 * How long a decider must remember a decision:
 *  1. A participant may need it for recovery until it has finished. So a commit has a record until DONE comes.
 *  2. Afterwards the id must still be known. Otherwise a DECIDE that was sent twice would commit again, and a late
 *     DECIDE would commit what the participants have aborted.
 *  3. Ids are forgotten in their order, so one number stands for all of them: `forgotten`. No id up to it is decided
 *     again.
 *
 * The rows are in kv.db, so their names must stay. ID is the commit id as decimal text of a fixed length.
 *
 *   taken       the group is prepared: u64 number of the PREPARE, then the PREPARE
 *   record/ID   a decision that waits for DONE
 *   over/ID     u8 1: it was committed, 0: aborted
 *   forgotten   u64
 */
#include "two_phase.h"

#include "system_rows.h"

#include <string.h>

struct record {
    uint64_t commit_id;
    struct bytes encoded; /* the decision */
};

struct ended {
    uint64_t commit_id;
    bool committed;
};

struct two_phase {
    uint64_t prepared; /* number of the PREPARE; 0: free */
    struct two_phase_prepare prepare;
    struct bytes prepare_encoded; /* the views of `prepare` point into it */

    struct record *records; /* in the order of their ids */
    size_t record_count, record_capacity;
    struct ended *ended; /* in the order of their ids */
    size_t ended_count, ended_capacity;
    uint64_t forgotten;
    size_t records_max, ended_max;
    struct two_phase_rows rows;
};

/* ---- rows ------------------------------------------------------------------------------------------------ */

#define NAME_DIGITS 20
#define NAME_MAX    32

static const char prepared_row[] = KV_TWO_PHASE_PREPARED;
static const char forgotten_row[] = "forgotten";
static const char record_rows[] = "record/";
static const char over_rows[] = "over/";

/* Writes the name of a row into `room`, which has NAME_MAX bytes. */
static struct view name_of(const char *prefix, uint64_t commit_id, char *room)
{
    size_t size = strlen(prefix);
    memcpy(room, prefix, size + 1);
    for (size_t i = NAME_DIGITS; i > 0; i--) {
        room[size + i - 1] = (char)('0' + commit_id % 10);
        commit_id /= 10;
    }
    return view_of(room, size + NAME_DIGITS);
}

/* False: the name has another prefix, or no number. */
static bool number_in(struct view name, const char *prefix, uint64_t *out)
{
    size_t size = strlen(prefix);
    *out = 0;
    if (name.size != size + NAME_DIGITS || memcmp(name.data, prefix, size) != 0) {
        return false;
    }
    for (size_t i = size; i < name.size; i++) {
        if (name.data[i] < '0' || name.data[i] > '9') {
            return false;
        }
        *out = *out * 10 + (uint64_t)(name.data[i] - '0');
    }
    return true;
}

static void put_number(const struct two_phase *c, struct view name, uint64_t number)
{
    struct buffer value = {0};
    buffer_u64(&value, number);
    c->rows.put(c->rows.context, name, view_of(value.data, value.size));
    buffer_free(&value);
}

struct two_phase *two_phase_create(const struct two_phase_rows *rows)
{
    struct two_phase *c = mem_zalloc(sizeof(*c));
    c->rows = *rows;
    two_phase_set_bounds(c, TWO_PHASE_RECORDS_MAX, TWO_PHASE_ENDED_MAX);
    return c;
}

void two_phase_set_bounds(struct two_phase *c, size_t records_max, size_t ended_max)
{
    c->records_max = records_max;
    c->ended_max = ended_max;
}

void two_phase_free(struct two_phase **c)
{
    struct two_phase *freed = *c;
    *c = NULL;
    if (freed == NULL) {
        return;
    }
    for (size_t i = 0; i < freed->record_count; i++) {
        bytes_free(&freed->records[i].encoded);
    }
    bytes_free(&freed->prepare_encoded);
    mem_free(freed->records);
    mem_free(freed->ended);
    mem_free(freed);
}

/* ---- participant --------------------------------------------------------------------------------------- */

uint64_t two_phase_prepared(const struct two_phase *c)
{
    return c->prepared;
}

const struct two_phase_prepare *two_phase_prepare_of(const struct two_phase *c)
{
    ASSERT(c->prepared != 0);
    return &c->prepare;
}

/* Makes the group prepared. row: the number of the PREPARE, then the PREPARE. ERR_TRUNCATED, ERR_MALFORMED. */
static enum err hold(struct two_phase *c, struct view row)
{
    struct bytes copy = bytes_copy(row);
    struct reader r = {.data = copy.data, .size = copy.size};
    uint64_t number = reader_u64(&r);
    enum err error = two_phase_prepare_decode(view_of(r.data, r.size), &c->prepare);
    if (error == OK && number == 0) {
        error = ERR_MALFORMED;
    }
    if (error != OK) {
        bytes_free(&copy);
        return error;
    }
    if (c->prepare.commit_id == 0) {
        c->prepare.commit_id = number;
    }
    bytes_free(&c->prepare_encoded);
    c->prepare_encoded = copy;
    c->prepared = number;
    return OK;
}

enum err two_phase_prepare_group(struct two_phase *c, uint64_t number, const struct two_phase_prepare *prepare)
{
    struct buffer row = {0};
    ASSERT(number > 0);
    if (c->prepared != 0) {
        return ERR_PREPARED;
    }
    if (prepare->commit_id >= number) {
        return ERR_INVALID;
    }
    buffer_u64(&row, number);
    two_phase_prepare_encode(prepare, &row);
    enum err error = hold(c, view_of(row.data, row.size));
    ASSERT(error == OK); /* it was just encoded */
    c->rows.put(c->rows.context, view_of_text(prepared_row), view_of(row.data, row.size));
    buffer_free(&row);
    return OK;
}

bool two_phase_is_finished_by(const struct two_phase *c, const struct two_phase_finish *o)
{
    return c->prepared != 0 && c->prepared == o->number;
}

void two_phase_release(struct two_phase *c)
{
    ASSERT(c->prepared != 0);
    bytes_free(&c->prepare_encoded);
    c->prepare = (struct two_phase_prepare){0};
    c->prepared = 0;
    c->rows.remove(c->rows.context, view_of_text(prepared_row));
}

/* ---- decider --------------------------------------------------------------------------------------------- */

/* The first record whose id is not less. */
static size_t record_place(const struct two_phase *c, uint64_t commit_id)
{
    size_t at = c->record_count; /* a new id is usually the greatest */
    while (at > 0 && c->records[at - 1].commit_id >= commit_id) {
        at--;
    }
    return at;
}

static const struct record *record_find(const struct two_phase *c, uint64_t commit_id)
{
    size_t at = record_place(c, commit_id);
    return at < c->record_count && c->records[at].commit_id == commit_id ? &c->records[at] : NULL;
}

static size_t ended_place(const struct two_phase *c, uint64_t commit_id)
{
    size_t low = 0;
    size_t high = c->ended_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (c->ended[middle].commit_id < commit_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static const struct ended *ended_find(const struct two_phase *c, uint64_t commit_id)
{
    size_t at = ended_place(c, commit_id);
    return at < c->ended_count && c->ended[at].commit_id == commit_id ? &c->ended[at] : NULL;
}

static void ended_add(struct two_phase *c, uint64_t commit_id, bool committed)
{
    size_t at = ended_place(c, commit_id);
    ARRAY_RESERVE(c->ended, c->ended_capacity, c->ended_count + 1);
    memmove(c->ended + at + 1, c->ended + at, (c->ended_count - at) * sizeof(*c->ended));
    c->ended[at] = (struct ended){.commit_id = commit_id, .committed = committed};
    c->ended_count++;
}

/* Remembers that the commit is over, and forgets the oldest one if there are too many. */
static void end(struct two_phase *c, uint64_t commit_id, bool committed)
{
    char room[NAME_MAX];
    uint8_t value = committed ? 1 : 0;
    if (commit_id <= c->forgotten || ended_find(c, commit_id) != NULL) {
        return;
    }
    ended_add(c, commit_id, committed);
    c->rows.put(c->rows.context, name_of(over_rows, commit_id, room), view_of(&value, sizeof(value)));
    if (c->ended_count > c->ended_max) {
        c->forgotten = c->ended[0].commit_id;
        c->ended_count--;
        memmove(c->ended, c->ended + 1, c->ended_count * sizeof(*c->ended));
        c->rows.remove(c->rows.context, name_of(over_rows, c->forgotten, room));
        put_number(c, view_of_text(forgotten_row), c->forgotten);
    }
}

enum err two_phase_may_decide(const struct two_phase *c, uint64_t commit_id)
{
    const struct ended *ended = ended_find(c, commit_id);
    if (record_find(c, commit_id) != NULL || (ended != NULL && ended->committed)) {
        return ERR_DECIDED;
    }
    if (ended != NULL || commit_id <= c->forgotten) {
        return ERR_ABORTED;
    }
    if (c->prepared != 0) {
        return ERR_PREPARED;
    }
    return c->record_count >= c->records_max ? ERR_OVERLOAD : OK;
}

static void record_add(struct two_phase *c, uint64_t commit_id, struct view encoded)
{
    size_t at = record_place(c, commit_id);
    ARRAY_RESERVE(c->records, c->record_capacity, c->record_count + 1);
    memmove(c->records + at + 1, c->records + at, (c->record_count - at) * sizeof(*c->records));
    c->records[at] = (struct record){.commit_id = commit_id, .encoded = bytes_copy(encoded)};
    c->record_count++;
}

void two_phase_commit(struct two_phase *c, const struct two_phase_decision *decision)
{
    struct buffer encoded = {0};
    char room[NAME_MAX];
    ASSERT(decision->state == TWO_PHASE_COMMITTED);
    ASSERT(two_phase_may_decide(c, decision->commit_id) == OK);
    two_phase_decision_encode(decision, &encoded);
    record_add(c, decision->commit_id, view_of(encoded.data, encoded.size));
    c->rows.put(c->rows.context, name_of(record_rows, decision->commit_id, room), view_of(encoded.data, encoded.size));
    buffer_free(&encoded);
}

void two_phase_abort(struct two_phase *c, uint64_t commit_id)
{
    ASSERT(record_find(c, commit_id) == NULL);
    end(c, commit_id, false);
}

void two_phase_resolve(struct two_phase *c, uint64_t commit_id, struct two_phase_decision *out)
{
    const struct record *record = record_find(c, commit_id);
    if (record != NULL) {
        enum err error = two_phase_decision_decode(bytes_view(&record->encoded), out);
        ASSERT(error == OK); /* two_phase_commit encoded it, or two_phase_load has checked it */
        return;
    }
    const struct ended *ended = ended_find(c, commit_id);
    bool over = commit_id <= c->forgotten || (ended != NULL && ended->committed);
    out->commit_id = commit_id;
    out->state = over ? TWO_PHASE_OVER : TWO_PHASE_ABORTED;
    out->revision = 0;
    out->path = view_of(NULL, 0);
    out->participant_count = 0;
    if (!over) {
        end(c, commit_id, false);
    }
}

void two_phase_done(struct two_phase *c, uint64_t commit_id)
{
    char room[NAME_MAX];
    size_t at = record_place(c, commit_id);
    if (at == c->record_count || c->records[at].commit_id != commit_id) {
        return; /* the command arrived twice */
    }
    c->rows.remove(c->rows.context, name_of(record_rows, commit_id, room));
    bytes_free(&c->records[at].encoded);
    c->record_count--;
    memmove(c->records + at, c->records + at + 1, (c->record_count - at) * sizeof(*c->records));
    end(c, commit_id, true);
}

size_t two_phase_open_count(const struct two_phase *c)
{
    return c->record_count;
}

uint64_t two_phase_open_at(const struct two_phase *c, size_t at)
{
    ASSERT(at < c->record_count);
    return c->records[at].commit_id;
}

/* ---- load --------------------------------------------------------------------------------------------------- */

static enum err load_record(struct two_phase *c, uint64_t commit_id, struct view value)
{
    struct two_phase_decision decision;
    if (two_phase_decision_decode(value, &decision) != OK || decision.state != TWO_PHASE_COMMITTED ||
        decision.commit_id != commit_id || record_find(c, commit_id) != NULL) {
        return ERR_CORRUPT;
    }
    record_add(c, commit_id, value);
    return OK;
}

enum err two_phase_load(struct two_phase *c, struct view name, struct view value)
{
    uint64_t commit_id = 0;
    if (number_in(name, record_rows, &commit_id)) {
        return load_record(c, commit_id, value);
    }
    if (number_in(name, over_rows, &commit_id)) {
        if (value.size != 1 || value.data[0] > 1 || ended_find(c, commit_id) != NULL) {
            return ERR_CORRUPT;
        }
        ended_add(c, commit_id, value.data[0] == 1);
        return OK;
    }
    if (view_equal(name, view_of_text(prepared_row))) {
        return hold(c, value) == OK ? OK : ERR_CORRUPT;
    }
    if (!view_equal(name, view_of_text(forgotten_row)) || value.size != sizeof(uint64_t)) {
        return ERR_CORRUPT;
    }
    struct reader r = {.data = value.data, .size = value.size};
    c->forgotten = reader_u64(&r);
    return OK;
}
