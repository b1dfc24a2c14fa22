/* SPDX-License-Identifier: Apache-2.0 */
/* table_scan.c: see table_scan.h. */
#include "table_scan.h"

#include "damaged_table.h"

#define SCAN_PAUSE_SHARE 19 /* the pause after a slice of a slow scan is at least so many times the slice */
#define SCAN_TELL_US     UINT64_C(250000)   /* between two messages about the progress */
#define SCAN_RETRY_US    UINT64_C(60000000) /* after the file could not be read */
/* A replica that waits for its turn tries again after one to two such times. */
#define SLOW_TURN_LOOK_US UINT64_C(1000000)
#define FAST_TURN_LOOK_US UINT64_C(20000)

static struct credits *turn_of(const struct table_scan *s)
{
    return s->links->scan_turns[s->fast];
}

void table_scan_drop(struct table_scan *s)
{
    if (s->scan != NULL && turn_of(s) != NULL) {
        credits_give(turn_of(s), 1);
    }
    kv_scan_close(&s->scan);
    s->next_us = 0;
}

void table_scan_set_pace(struct table_scan *s, const struct config *config, uint64_t now_us)
{
    bool faster = config->store.scan_bytes_per_second > s->bytes_per_second;
    s->bytes_per_second = config->store.scan_bytes_per_second;
    s->interval_us = config->store.scan_interval_s * 1000000;
    if (s->bytes_per_second == 0 && !s->fast) {
        table_scan_drop(s); /* otherwise it would keep the node's other replicas from scanning */
    } else if (s->scan == NULL) {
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
    m->permille = over ? 1000 : kv_scan_permille(s->scan);
    s->told_us = now_us;
    if (over && s->fast) {
        struct raft_scanned *copy = MSG_NEW(struct raft_scanned, APPLY_SCANNED, NULL);
        copy->error = error;
        ACTOR_SEND(s->links->apply, copy);
    }
    ACTOR_SEND(s->links->raft, m);
}

/* Begins a scan. False: another replica has the turn. Each group then waits for a different time, so that the replicas
 * do not all try again at once. */
static bool begin(struct table_scan *s, const char *data_dir, uint64_t generation, uint64_t now_us)
{
    if (turn_of(s) != NULL && !credits_take(turn_of(s), 1)) {
        uint64_t look_us = s->fast ? FAST_TURN_LOOK_US : SLOW_TURN_LOOK_US;
        s->next_us = now_us + look_us + s->links->group * (look_us / 1000 * 618) % look_us;
        return false;
    }
    s->scan = kv_scan_create(data_dir, s->links->group, generation,
                             s->fast ? KV_STRUCTURE_FAST_BYTES : KV_STRUCTURE_SLOW_BYTES);
    return true;
}

/* At a fixed pace, the scan would never overtake a client that appends keys faster. So it accelerates with each lap. */
static uint64_t pause_us(const struct table_scan *s, uint64_t bytes, uint64_t took_us)
{
    uint64_t paced_us = MAX(bytes * 1000000 / s->bytes_per_second, took_us * (1 + SCAN_PAUSE_SHARE));
    uint64_t laps = kv_scan_laps(s->scan);
    return paced_us / MAX(laps, UINT64_C(1));
}

uint64_t table_scan_work(struct table_scan *s, const char *data_dir, uint64_t generation, uint64_t now_us)
{
    if (!s->fast && s->bytes_per_second == 0) {
        return UINT64_MAX;
    }
    if (now_us < s->next_us || (s->scan == NULL && !begin(s, data_dir, generation, now_us))) {
        return s->next_us;
    }
    uint64_t bytes = 0, begun_us = actor_stopwatch_us();
    bool done = false;
    enum err error = kv_scan_step(s->scan, &bytes, &done);
    if (error == ERR_CORRUPT) {
        const char *reason = kv_scan_damage(s->scan);
        table_is_damaged(s->links->group, kv_damage_mark(data_dir, s->links->group, generation, reason), reason);
    }
    if (error != OK) {
        log_event(LOG_WARNING, "kv.db cannot be scanned", "group=%" PRIu32 " error=\"%s\"", s->links->group,
                  err_text(error));
    }
    if (error != OK || done) {
        tell(s, error, true, now_us);
        table_scan_drop(s);
        s->fast = false;
        s->next_us = now_us + (done ? s->interval_us : MIN(s->interval_us, SCAN_RETRY_US));
        return s->bytes_per_second != 0 ? s->next_us : UINT64_MAX;
    }
    if (now_us >= s->told_us + SCAN_TELL_US) {
        tell(s, OK, false, now_us);
    }
    s->next_us = now_us + (s->fast ? 0 : pause_us(s, bytes, actor_stopwatch_us() - begun_us));
    return s->next_us;
}
