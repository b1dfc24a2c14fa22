/* SPDX-License-Identifier: Apache-2.0 */
/* times.c: see times.h. */
#include "times.h"

#include "state.h"

#include <string.h>

#define TIME_MS_MAX       (INT64_C(1) << 62)
#define TIME_NAME_MAX     32
#define TIMES_TRIMMED_MAX 4096 /* by one entry: a few milliseconds */

static const struct time_mark *mark_at(const struct times *t, size_t at)
{
    return &t->marks[t->first + at];
}

/* The digits have a fixed width, so that the rows are in the order of their revisions. */
static struct view name_of(int64_t revision, char name[TIME_NAME_MAX])
{
    static const char zero[] = KV_TIME_ROW_PREFIX "0000000000000";
    _Static_assert(sizeof(zero) <= TIME_NAME_MAX, "the name fits");
    memcpy(name, zero, sizeof(zero));
    for (size_t at = sizeof(zero) - 1; at >= sizeof(KV_TIME_ROW_PREFIX); at--, revision /= 10) {
        name[at - 1] = (char)('0' + revision % 10);
    }
    return view_of_text(name);
}

static void push(struct times *t, struct time_mark mark)
{
    QUEUE_RESERVE(t->marks, t->first, t->count, t->capacity);
    t->marks[t->first + t->count++] = mark;
}

void times_trim(struct kv *kv)
{
    struct times *t = &kv->times;
    char name[TIME_NAME_MAX];
    for (size_t i = 0; i < TIMES_TRIMMED_MAX && t->count > 1; i++) {
        /* One mark below the compact revision stays. It shows that the next one has the time of that revision. */
        if (t->count <= TIME_MARKS_MAX && mark_at(t, 1)->revision >= kv->compact_revision) {
            return;
        }
        system_remove(kv, name_of(mark_at(t, 0)->revision, name));
        t->first++;
        t->count--;
    }
}

enum err times_apply(struct kv *kv, const struct command *c)
{
    struct times *t = &kv->times;
    char name[TIME_NAME_MAX];
    if (c->revision < 1 || c->revision > REVISION_MAX || c->time_ms < 1 || c->time_ms > TIME_MS_MAX) {
        return ERR_INVALID;
    }
    struct time_mark newest = t->count > 0 ? *mark_at(t, t->count - 1) : (struct time_mark){0};
    if (c->revision > newest.revision) {
        /* The clock may have gone back, or be that of another leader. */
        const struct time_mark mark = {.revision = c->revision, .time_ms = MAX(c->time_ms, newest.time_ms + 1)};
        system_put_number(kv, name_of(mark.revision, name), (uint64_t)mark.time_ms);
        push(t, mark);
        times_trim(kv);
    }
    return OK;
}

/* The number of marks whose revision, or whose time, is at most `number`. */
static size_t count_through(const struct times *t, bool by_time, int64_t number)
{
    size_t low = 0;
    size_t high = t->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if ((by_time ? mark_at(t, middle)->time_ms : mark_at(t, middle)->revision) <= number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

int64_t times_after(const struct kv *kv, int64_t revision)
{
    size_t at = count_through(&kv->times, false, revision);
    return at < kv->times.count ? mark_at(&kv->times, at)->time_ms : 0;
}

bool times_may_lack(const struct kv *kv, int64_t revision)
{
    return count_through(&kv->times, false, revision) == 0;
}

int64_t kv_marked_revision(const struct kv *kv)
{
    return kv->times.count > 0 ? mark_at(&kv->times, kv->times.count - 1)->revision : 0;
}

static void encode(const struct time_mark *mark, struct buffer *out)
{
    buffer_u64(out, (uint64_t)mark->revision);
    buffer_u64(out, (uint64_t)mark->time_ms);
}

void times_read(const struct kv *kv, const struct query *q, struct result *result)
{
    const struct times *t = &kv->times;
    struct buffer message = {0};
    size_t from = 0;
    size_t to = 0;
    if (t->count == 0) {
        return;
    }
    if (q->at_ms != 0) {
        to = count_through(t, true, q->at_ms);
        from = to > 0 ? to - 1 : 0;
    } else {
        from = count_through(t, false, q->revision);
        to = from + MIN((size_t)q->limit, t->count - from);
        result->more = to < t->count;
    }
    encode(mark_at(t, 0), &message);
    for (size_t at = from; at < to; at++) {
        encode(mark_at(t, at), &message);
    }
    result_set_message(result, view_of(message.data, message.size));
    buffer_free(&message);
}

enum err times_load(struct kv *kv)
{
    struct view prefix = view_of_text(KV_TIME_ROW_PREFIX);
    struct view name = {0};
    struct view value;
    while (kv_system_next(kv, prefix, &name, &value)) {
        uint64_t revision = 0;
        uint64_t time_ms = 0;
        if (!system_number(view_of(name.data + prefix.size, name.size - prefix.size), &revision) ||
            revision > (uint64_t)REVISION_MAX || !system_number(value, &time_ms) || time_ms >= INT64_MAX) {
            return ERR_CORRUPT;
        }
        push(&kv->times, (struct time_mark){.revision = (int64_t)revision, .time_ms = (int64_t)time_ms});
    }
    return OK;
}

void times_free(struct kv *kv)
{
    mem_free(kv->times.marks);
    kv->times = (struct times){0};
}
