/* SPDX-License-Identifier: Apache-2.0 */
/* table_scan.c: see table_scan.h. */
#include "table_scan.h"

#include "base/pacer.h"
#include "node/damaged_table.h"

#define SCAN_SLOW_PERCENT  5                  /* a slow scan takes at most this share of the time */
#define SCAN_HURRY_PERCENT 50                 /* the same while the saved pages grow too fast */
#define SCAN_TELL_US       UINT64_C(250000)   /* between two messages about the progress */
#define SCAN_RETRY_US      UINT64_C(60000000) /* after the file could not be read */
/* A replica that waits for its turn tries again after one to two such times. */
#define SLOW_TURN_LOOK_US UINT64_C(1000000)
#define FAST_TURN_LOOK_US UINT64_C(20000)
#ifndef HOLDFAST_SMALL_BOUNDS
#define LIVE_BYTES_MAX (UINT64_C(16) << 20) /* a larger table is frozen */
#else                                       /* the simulator: both kinds of scans */
#define LIVE_BYTES_MAX (UINT64_C(72) << 10)
#endif
#define SAVED_SHARE 8 /* a slow scan tries to read so many times as much as the writer saves */

static struct credits *turn_of(const struct table_scan *s)
{
    return s->links->scan_turns[s->fast];
}

static void end_turn(struct table_scan *s)
{
    if (s->stage != SCAN_IDLE && turn_of(s) != NULL) {
        credits_give(turn_of(s), 1);
    }
    kv_scrub_close(&s->live);
    s->stage = SCAN_IDLE;
}

void table_scan_drop(struct table_scan *s)
{
    if (s->slot.state == SLOT_READY) { /* table_scan_on_frozen ends one that is freezing */
        snapshot_slot_end(&s->slot);
    }
    end_turn(s);
    s->next_us = 0;
}

void table_scan_stop(struct table_scan *s)
{
    table_scan_drop(s);
    s->fast = false;
    s->bytes_per_second = 0;
    snapshot_slot_remove_unused(&s->slot);
}

void table_scan_free(struct table_scan *s)
{
    snapshot_slot_close(&s->slot);
    end_turn(s);
}

void table_scan_set_pace(struct table_scan *s, const struct config *config, uint64_t now_us)
{
    bool faster = config->store.scan_bytes_per_second > s->bytes_per_second;
    s->bytes_per_second = config->store.scan_bytes_per_second;
    s->interval_us = config->store.scan_interval_s * 1000000;
    if (s->bytes_per_second == 0 && !s->fast) {
        table_scan_drop(s); /* otherwise it would keep the node's other replicas from scanning */
    } else if (s->stage == SCAN_IDLE) {
        s->next_us = MIN(s->next_us, now_us + s->interval_us);
    } else if (faster) {
        s->next_us = 0;
    }
}

void table_scan_hurry(struct table_scan *s)
{
    if (!s->fast) {
        table_scan_drop(s);
        s->fast = true;
    }
}

static void tell(struct table_scan *s, enum err error, bool over, uint64_t now_us)
{
    struct raft_scanned *m = MSG_NEW(struct raft_scanned, RAFT_SCANNED, NULL);
    m->error = error;
    m->fast = s->fast;
    m->permille = s->live != NULL ? kv_scrub_permille(s->live) : s->progress.permille;
    m->permille = over ? 1000 : m->permille;
    s->told_us = now_us;
    if (over && s->fast) {
        struct raft_scanned *copy = MSG_NEW(struct raft_scanned, APPLY_SCANNED, NULL);
        copy->error = error;
        ACTOR_SEND(s->links->apply, copy);
    }
    ACTOR_SEND(s->links->raft, m);
}

static uint64_t structure_bytes_max(const struct table_scan *s)
{
    return s->fast ? KV_STRUCTURE_FAST_BYTES : KV_STRUCTURE_SLOW_BYTES;
}

/* False: another replica has the turn. Each group then waits for a different time, so that the replicas do not all try
 * again at once. */
static bool take_turn(struct table_scan *s, uint64_t now_us)
{
    if (turn_of(s) == NULL || credits_take(turn_of(s), 1)) {
        return true;
    }
    uint64_t look_us = s->fast ? FAST_TURN_LOOK_US : SLOW_TURN_LOOK_US;
    s->next_us = now_us + look_us + s->links->group * (look_us / 1000 * 618) % look_us;
    return false;
}

static void begin_live(struct table_scan *s, uint64_t generation, bool is_suspect)
{
    ASSERT(s->live == NULL);
    s->stage = SCAN_LIVE;
    s->is_suspect = is_suspect;
    s->live = kv_scrub_create(s->slot.data_dir, s->links->group, generation, structure_bytes_max(s));
}

/* Errors are those of kv_scrub_step. */
static enum err begin(struct table_scan *s, uint64_t generation, uint64_t now_us)
{
    uint64_t file_bytes = 0;
    s->progress = (struct kv_scrub_progress){0};
    begin_live(s, generation, false);
    enum err error = kv_scrub_file_bytes(s->live, &file_bytes);
    if (error == OK && file_bytes > LIVE_BYTES_MAX) {
        kv_scrub_close(&s->live);
        s->stage = SCAN_OF_IMAGE;
        snapshot_slot_begin(&s->slot, 0, now_us);
    }
    return error;
}

static void give_up_image(struct table_scan *s, uint64_t generation, enum err error)
{
    log_event(LOG_INFO, "kv.db is scrubbed row by row", "group=%" PRIu32 " reason=\"%s\"", s->links->group,
              err_text(error));
    snapshot_slot_end(&s->slot);
    begin_live(s, generation, error == ERR_CORRUPT);
}

void table_scan_on_frozen(struct table_scan *s, const struct snapshot_frozen *m, uint64_t generation)
{
    enum err error = snapshot_slot_frozen(&s->slot, m);
    if (s->stage != SCAN_OF_IMAGE) { /* the scan was dropped meanwhile */
        snapshot_slot_end(&s->slot);
    } else if (error != OK) {
        give_up_image(s, generation, error);
    } else {
        kv_snapshot_begin_scrub(s->slot.snapshot, structure_bytes_max(s));
    }
}

static void image_slice(struct table_scan *s, uint64_t generation, uint64_t *bytes, bool *done)
{
    uint64_t before = s->progress.read_bytes;
    enum err error = kv_snapshot_scrub(s->slot.snapshot, &s->progress);
    *bytes = s->progress.read_bytes - before;
    *done = s->progress.done;
    if (error != OK) {
        give_up_image(s, generation, error);
    }
}

/* From the start of a slice to that of the next. */
static uint64_t pause_us(const struct table_scan *s, uint64_t bytes, uint64_t took_us)
{
    if (s->fast || (s->stage == SCAN_LIVE && s->is_suspect)) {
        return 0;
    }
    uint64_t paced_us = MAX(bytes * 1000000 / s->bytes_per_second, pacer_cycle_us(took_us, SCAN_SLOW_PERCENT));
    if (s->stage == SCAN_OF_IMAGE) {
        uint64_t saved_bytes = s->slot.state == SLOT_READY ? kv_snapshot_saved_bytes(s->slot.snapshot) : 0;
        bool hurries = saved_bytes * SAVED_SHARE > s->progress.read_bytes;
        return hurries ? pacer_cycle_us(took_us, SCAN_HURRY_PERCENT) : paced_us;
    }
    /* At a fixed pace, it would never overtake a client that appends keys faster. So it accelerates with each lap. */
    return paced_us / MAX(kv_scrub_laps(s->live), UINT64_C(1));
}

static void finish(struct table_scan *s, uint64_t generation, enum err error, uint64_t now_us)
{
    if (error == ERR_CORRUPT) {
        const char *reason = kv_scrub_damage(s->live);
        uint32_t group = s->links->group;
        table_is_damaged(group, kv_damage_mark(s->slot.data_dir, group, generation, reason), reason);
    }
    if (error != OK) {
        log_event(LOG_WARNING, "kv.db cannot be scanned", "group=%" PRIu32 " error=\"%s\"", s->links->group,
                  err_text(error));
    }
    tell(s, error, true, now_us);
    table_scan_drop(s);
    s->fast = false;
    s->next_us = now_us + (error == OK ? s->interval_us : MIN(s->interval_us, SCAN_RETRY_US));
}

static void slice(struct table_scan *s, uint64_t generation, uint64_t now_us)
{
    uint64_t bytes = 0, begun_us = actor_stopwatch_us();
    bool done = false;
    enum err error = s->stage == SCAN_IDLE ? begin(s, generation, now_us) : OK;
    ASSERT((s->live != NULL) == (s->stage == SCAN_LIVE));
    if (error == OK && s->stage == SCAN_LIVE) {
        error = kv_scrub_step(s->live, &bytes, &done);
    } else if (s->slot.state == SLOT_READY) {
        image_slice(s, generation, &bytes, &done);
    }
    if (error != OK || done) {
        finish(s, generation, error, now_us);
        return;
    }
    if (now_us >= s->told_us + SCAN_TELL_US) {
        tell(s, OK, false, now_us);
    }
    s->next_us = now_us + pause_us(s, bytes, actor_stopwatch_us() - begun_us);
}

static bool is_off(const struct table_scan *s)
{
    return !s->fast && s->bytes_per_second == 0;
}

uint64_t table_scan_work(struct table_scan *s, uint64_t generation, uint64_t now_us)
{
    if (s->slot.state == SLOT_REMOVING) {
        snapshot_slot_shrink(&s->slot);
        return now_us;
    }
    if (is_off(s) || s->slot.state == SLOT_FREEZING) {
        return UINT64_MAX;
    }
    if (now_us >= s->next_us && (s->stage != SCAN_IDLE || take_turn(s, now_us))) {
        slice(s, generation, now_us);
    }
    if (s->slot.state == SLOT_REMOVING) {
        return now_us;
    }
    return is_off(s) ? UINT64_MAX : s->next_us;
}
