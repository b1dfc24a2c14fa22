/* SPDX-License-Identifier: Apache-2.0 */
/* revision_jump.c: see revision_jump.h. */
#include "revision_jump.h"

#include "kv_table.h"
#include "stamp.h"
#include "system_rows.h"

#include <stdio.h>
#include <stdlib.h>

#define CLOCK_BEGINS_MS INT64_C(1767225600000) /* 2026-01-01 UTC */
/* A jump leaves at least an eighth of all revisions. The clock revision gets there in 2050. */
#define JUMP_TARGET_MAX (REVISION_MAX - REVISION_MAX / 8)
/* A clock that is further behind the data than this is wrong. */
#define SKEW_MAX_MS INT64_C(60000)

/* A cluster that has overtaken the clock revision skips FAST_SKIP_MIN, and for each millisecond of the data's age more
 * revisions than it can have used. */
#define FAST_SKIP_MIN    INT64_C(1000000000)
#define FAST_SKIP_PER_MS INT64_C(1000)
#define FAST_SKIP_MAX    INT64_C(100000000000)

/* 0: the text is no positive decimal number. */
static int64_t number_of(struct view text)
{
    char digits[sizeof("9223372036854775807")];
    (void)snprintf(digits, sizeof(digits), "%.*s", (int)MIN(text.size, sizeof(digits)), (const char *)text.data);
    return MAX(strtoll(digits, NULL, 10), 0);
}

void revision_jump_note_row(struct revision_past *past, struct view name, struct view value)
{
    const struct view marks = view_of_text(KV_TIME_ROW_PREFIX);
    if (view_equal(name, view_of_text(KV_BOUND_ROW))) {
        past->revision = MAX(number_of(value), past->revision);
    } else if (view_shared(name, marks) == marks.size) {
        int64_t revision = number_of(view_of(name.data + marks.size, name.size - marks.size));
        if (revision > past->marked_revision) {
            past->marked_revision = revision;
            past->marked_ms = stamp_time_ms(number_of(value));
        }
    }
}

static int64_t clock_revision(int64_t time_ms)
{
    return MAX(time_ms - CLOCK_BEGINS_MS, 0) * REVISION_JUMP_PER_MS;
}

enum err revision_jump_check(int64_t revision, int64_t skip, struct problem *problem)
{
    if (skip >= 0 && skip <= JUMP_TARGET_MAX - revision) {
        return OK;
    }
    problem_set(problem,
                "revision %" PRId64 " cannot be raised by %" PRId64 ": the limit is %" PRId64
                ", so that the cluster has revisions left",
                revision, skip, JUMP_TARGET_MAX);
    return ERR_INVALID;
}

enum err revision_jump(struct revision_past past, int64_t skip, int64_t now_ms, uint64_t seed, int64_t *out,
                       struct problem *problem)
{
    ASSERT(past.revision >= 1);
    enum err error = revision_jump_check(past.revision, skip, problem);
    if (error != OK) {
        return error;
    }
    int64_t by_clock = clock_revision(now_ms) <= JUMP_TARGET_MAX ? clock_revision(now_ms) : 0;
    int64_t age_ms = past.marked_ms >= CLOCK_BEGINS_MS ? MAX(now_ms - past.marked_ms, 0) : 0;
    if (by_clock == 0 || now_ms < past.marked_ms - SKEW_MAX_MS) {
        age_ms = 0;
        skip = MAX(skip, FAST_SKIP_MAX) + (int64_t)random_below(&seed, (uint64_t)FAST_SKIP_MAX);
    } else if (past.marked_revision > clock_revision(past.marked_ms) || past.revision >= by_clock) {
        skip = MAX(skip, FAST_SKIP_MIN + MIN(age_ms * FAST_SKIP_PER_MS, FAST_SKIP_MAX));
    }
    if (skip > 0) {
        skip += age_ms * REVISION_JUMP_PER_MS; /* a later restore of the same data begins higher */
    }
    error = revision_jump_check(past.revision, skip + 1, problem);
    if (error == OK) {
        *out = MAX(by_clock, past.revision + skip + 1);
    }
    return error;
}

int64_t revision_jump_again(int64_t revision, int64_t now_ms)
{
    int64_t by_clock = clock_revision(now_ms);
    return revision >= REVISION_JUMP_MIN && by_clock > revision && by_clock <= JUMP_TARGET_MAX ? by_clock : 0;
}
