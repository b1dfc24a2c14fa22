/* SPDX-License-Identifier: Apache-2.0 */
/* times.c: see times.h. */
#include "times.h"

#include "feature.h"
#include "stamp.h"
#include "state.h"

#include <string.h>

#define TIME_MS_MAX       (INT64_C(1) << 62)
#define TIME_NAME_MAX     32
#define TIMES_TRIMMED_MAX 4096 /* marks that one entry removes at most; that takes a few milliseconds */
#define GAP_PARTS         4    /* see kv_revision_ago */
#define JUMP_KEPT_MS      INT64_C(86400000)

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

/* The number of marks whose revision, or whose stamp, is at most `number`. */
static size_t count_through(const struct times *t, bool by_stamp, int64_t number)
{
    size_t low = 0;
    size_t high = t->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if ((by_stamp ? mark_at(t, middle)->stamp : mark_at(t, middle)->revision) <= number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Whether the marks around a jump of the clock must stay. The marks on both sides of a jump show that the clock has
 * shown some times twice or never. If only the earlier ones were removed, a question for such a time would get a wrong
 * answer. So no marks are removed until compaction has passed the newest jump by JUMP_KEPT_MS. */
static bool shows_recent_jump(const struct kv *kv, int64_t needed_revision)
{
    const struct times *t = &kv->times;
    if (kv->feature_level < FEATURE_LEVEL_0_4 || t->count == 0) {
        return false;
    }
    int64_t era = stamp_era(mark_at(t, t->count - 1)->stamp);
    size_t before_era = count_through(t, true, stamp_join(era, 0) - 1);
    size_t compacted = count_through(t, false, needed_revision - 1);
    if (before_era == 0) {
        return false;
    }
    return compacted <= before_era || mark_at(t, compacted - 1)->stamp - mark_at(t, before_era)->stamp < JUMP_KEPT_MS;
}

/*
 * The oldest revision whose mark must stay. A backup service asks for the marks of changes only when it writes them to
 * the archive. So it may need marks below the compact revision.
 */
static int64_t first_needed_revision(const struct kv *kv)
{
    const struct backup_status *backup = kv_backup_status(kv);
    if (kv->feature_level < FEATURE_LEVEL_0_4 || backup_is_vacant(backup, kv->cluster_time_us)) {
        return kv->compact_revision;
    }
    return MIN(kv->compact_revision, backup->last.report.archived_revision + 1);
}

void times_trim(struct kv *kv)
{
    struct times *t = &kv->times;
    char name[TIME_NAME_MAX];
    int64_t needed = first_needed_revision(kv);
    bool keeps_all = shows_recent_jump(kv, needed);
    for (size_t i = 0; i < TIMES_TRIMMED_MAX && t->count > 1; i++) {
        /* One mark below the compact revision stays. It shows that the next one has the time of that revision. */
        if (t->count <= TIME_MARKS_MAX && (keeps_all || mark_at(t, 1)->revision >= needed)) {
            return;
        }
        system_remove(kv, name_of(mark_at(t, 0)->revision, name));
        t->first++;
        t->count--;
    }
}

static int64_t stamp_of(const struct kv *kv, const struct command *c, int64_t previous)
{
    if (kv->feature_level < FEATURE_LEVEL_0_4) {
        return MAX(c->time_ms, previous + 1);
    }
    if ((c->flags & COMMAND_JUMPED_BACK) != 0) {
        return stamp_next(previous, c->time_ms, JUMP_BACK);
    }
    return stamp_next(previous, c->time_ms, (c->flags & COMMAND_JUMPED_FORWARD) != 0 ? JUMP_FORWARD : JUMP_NONE);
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
        const struct time_mark mark = {.revision = c->revision, .stamp = stamp_of(kv, c, newest.stamp)};
        ASSERT(mark.stamp > newest.stamp);
        system_put_number(kv, name_of(mark.revision, name), (uint64_t)mark.stamp);
        push(t, mark);
        times_trim(kv);
        if (kv->feature_level >= FEATURE_LEVEL_0_4) {
            backups_note_clock(kv, c->cluster_time_us, stamp_jump(newest.stamp, mark.stamp) != JUMP_NONE);
        }
    }
    return OK;
}

int64_t times_after(const struct kv *kv, int64_t revision)
{
    size_t at = count_through(&kv->times, false, revision);
    return at < kv->times.count ? mark_at(&kv->times, at)->stamp : 0;
}

bool times_may_lack(const struct kv *kv, int64_t revision)
{
    return count_through(&kv->times, false, revision) == 0;
}

int64_t kv_marked_revision(const struct kv *kv)
{
    return kv->times.count > 0 ? mark_at(&kv->times, kv->times.count - 1)->revision : 0;
}

int64_t kv_marked_ms(const struct kv *kv)
{
    return kv->times.count > 0 ? stamp_time_ms(mark_at(&kv->times, kv->times.count - 1)->stamp) : 0;
}

/* ---- questions ------------------------------------------------------------------------------------ */

static enum clock_jump jump_before(const struct times *t, size_t at)
{
    return at == 0 ? JUMP_NONE : stamp_jump(mark_at(t, at - 1)->stamp, mark_at(t, at)->stamp);
}

int64_t kv_revision_ago(const struct kv *kv, int64_t span_ms)
{
    const struct times *t = &kv->times;
    int64_t left_ms = span_ms;
    for (size_t at = t->count; span_ms > 0 && at-- > 1;) {
        if (jump_before(t, at) == JUMP_NONE) {
            left_ms -= MIN(mark_at(t, at)->stamp - mark_at(t, at - 1)->stamp, span_ms / GAP_PARTS);
        }
        if (left_ms <= 0) {
            return mark_at(t, at - 1)->revision;
        }
    }
    return 0;
}

static void encode(const struct times *t, size_t at, struct buffer *out)
{
    buffer_u64(out, (uint64_t)mark_at(t, at)->revision);
    buffer_u64(out, (uint64_t)stamp_time_ms(mark_at(t, at)->stamp));
    buffer_u8(out, (uint8_t)jump_before(t, at));
}

/* Whether the mark was *pushed*: the clock was not past the mark before, so the mark got that one's stamp plus 1 ms.
 * Nothing else gives such a small distance, because a leader makes at most one mark a second. */
static bool was_pushed(const struct times *t, size_t at)
{
    return at > 0 && at < t->count && mark_at(t, at)->stamp == mark_at(t, at - 1)->stamp + 1;
}

static struct stamp_place find(const struct times *t, int64_t time_ms, int64_t now_ms)
{
    int64_t *stamps = mem_alloc(t->count * sizeof(*stamps));
    for (size_t at = 0; at < t->count; at++) {
        stamps[at] = mark_at(t, at)->stamp;
    }
    struct stamp_place place = stamp_find(stamps, t->count, time_ms, now_ms);
    mem_free(stamps);
    /*
     * If pushed marks follow, the mark before them has a stamp from a clock that was ahead. Their revisions may then
     * have been made before time_ms, so the answer is doubtful.
     */
    if (place.answer == STAMP_FOUND && (was_pushed(t, place.before + 1) || was_pushed(t, place.before + 2))) {
        place.answer = STAMP_DOUBTFUL;
        place.after = place.before + 1;
        while (was_pushed(t, place.after + 1)) {
            place.after++;
        }
    }
    return place;
}

static void read_at(const struct times *t, const struct query *q, struct buffer *message, struct result *result)
{
    struct stamp_place place = find(t, q->at_ms, q->now_ms);
    ASSERT(place.before < t->count && place.after < t->count);
    if (place.answer != STAMP_TOO_EARLY) {
        encode(t, place.before, message);
    }
    if (place.answer == STAMP_DOUBTFUL) {
        encode(t, place.after, message);
        result->succeeded = false;
    }
}

static void read_after(const struct times *t, const struct query *q, struct buffer *message, struct result *result)
{
    size_t from = count_through(t, false, q->revision);
    size_t to = from + MIN((size_t)q->limit, t->count - from);
    for (size_t at = from; at < to; at++) {
        encode(t, at, message);
    }
    result->more = to < t->count;
}

void times_read(const struct kv *kv, const struct query *q, struct result *result)
{
    const struct times *t = &kv->times;
    struct buffer message = {0};
    result->succeeded = true;
    if (t->count == 0) {
        return;
    }
    encode(t, 0, &message);
    (q->at_ms != 0 ? read_at : read_after)(t, q, &message, result);
    result_set_message(result, view_of(message.data, message.size));
    buffer_free(&message);
}

/* ---- the whole ------------------------------------------------------------------------------------ */

enum err times_load(struct kv *kv)
{
    struct view prefix = view_of_text(KV_TIME_ROW_PREFIX);
    struct view name = {0};
    struct view value;
    while (kv_system_next(kv, prefix, &name, &value)) {
        uint64_t revision = 0;
        uint64_t stamp = 0;
        if (!system_number(view_of(name.data + prefix.size, name.size - prefix.size), &revision) ||
            revision > (uint64_t)REVISION_MAX || !system_number(value, &stamp) || stamp >= INT64_MAX) {
            return ERR_CORRUPT;
        }
        push(&kv->times, (struct time_mark){.revision = (int64_t)revision, .stamp = (int64_t)stamp});
    }
    return OK;
}

void times_free(struct kv *kv)
{
    mem_free(kv->times.marks);
    kv->times = (struct times){0};
}
