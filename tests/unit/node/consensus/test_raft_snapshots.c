/* SPDX-License-Identifier: Apache-2.0 */
/* test_raft_snapshots.c: snapshots between the core, the snapshot actor and the peers. A member that lacks the start of
 * the log gets one; an interrupted one continues, and it ends when this node no longer leads (trap 48). A receiver
 * accepts chunks of its leader, answers "done" when raft.db names the received file and not before (trap 46), and
 * rejects what it has already (trap 47). With a real core. test_snapshot_actor.c and test_install.c test the other
 * actors. */
#include "raft_harness.h"

#define INDEX 20 /* of the snapshot that is received */

/* ---- what the copy actor is told ------------------------------------------------------------------------------ */

/* The next message of this kind to the snapshot actor. Earlier ones are freed. False: none. */
static bool snapshot_actor_told(struct raft_harness *h, enum snapshot_kind kind, struct snapshot_go *out)
{
    struct msg *m = harness_find(h->actors.snapshot, kind);
    if (m == NULL) {
        return false;
    }
    *out = *(struct snapshot_go *)m;
    msg_free_base(&m);
    return true;
}

static void snapshot_made(struct raft_harness *h, uint64_t node, uint64_t index, enum err error)
{
    struct snapshot_ready *m = MSG_NEW(struct snapshot_ready, RAFT_SNAPSHOT_READY, NULL);
    m->member = HARNESS_ID(node);
    m->error = error;
    m->index = index;
    m->term = raft_term_at(h->raft->core, index);
    m->total_bytes = 100;
    ACTOR_SEND(h->actor, m);
    raft_harness_round(h);
}

static void chunk_made(struct raft_harness *h, uint64_t node, uint64_t index, uint64_t saved_bytes)
{
    struct snapshot_chunk *m = MSG_NEW(struct snapshot_chunk, RAFT_SNAPSHOT_CHUNK, release_snapshot_chunk);
    m->member = HARNESS_ID(node);
    m->index = index;
    m->term = raft_term_at(h->raft->core, index);
    m->saved_bytes = saved_bytes;
    m->total_bytes = 100;
    m->content = bytes_copy(view_of_text("content"));
    ACTOR_SEND(h->actor, m);
    raft_harness_round(h);
}

static void member_says(struct raft_harness *h, uint64_t node, uint64_t index, uint64_t offset, bool granted, bool done)
{
    struct raft_status status;
    raft_status(h->raft->core, &status);
    raft_harness_receive(h,
                         (struct raft_message){.type = RAFT_INSTALL_SNAPSHOT_REPLY,
                                               .from = HARNESS_ID(node),
                                               .term = status.current_term,
                                               .last_included_index = index,
                                               .last_included_term = raft_term_at(h->raft->core, status.commit_index),
                                               .offset = offset,
                                               .granted = granted,
                                               .done = done});
    raft_harness_round(h);
}

/* ---- sending --------------------------------------------------------------------------------------------------- */

/* n1 leads n2, and the disk of n3 is empty. A snapshot is made for n3, up to the returned entry. */
static uint64_t sending(struct raft_harness *h)
{
    struct snapshot_go go;
    raft_harness_create_log(h, 3, 3, true);
    harness_other(h, 3)->last_index = 0;
    harness_started(h->actor, h->now_us);
    raft_harness_up(h, 2);
    raft_harness_up(h, 3);
    for (size_t i = 0; i < 500 && h->snapshots_asked == 0; i++) {
        raft_harness_run(h, HARNESS_STEP);
    }
    CU_ASSERT_TRUE_FATAL(raft_harness_leads(h));
    CU_ASSERT_EQUAL(h->snapshots_asked, 1);
    struct raft_status status;
    raft_status(h->raft->core, &status);
    snapshot_made(h, 3, status.commit_index, OK);
    CU_ASSERT_TRUE(snapshot_actor_told(h, SNAPSHOT_GO, &go));
    CU_ASSERT_EQUAL(go.member, HARNESS_ID(3));
    CU_ASSERT_EQUAL(go.offset, 0);
    CU_ASSERT_FALSE(go.again);
    return status.commit_index;
}

static void who_lacks_the_start_is_sent_all(void)
{
    struct raft_harness h;
    struct snapshot_go go;
    uint64_t index = sending(&h);
    chunk_made(&h, 3, index, 0);
    CU_ASSERT_EQUAL_FATAL(h.chunk_count, 1);
    CU_ASSERT_EQUAL(h.chunks[0].type, RAFT_INSTALL_SNAPSHOT);
    CU_ASSERT_EQUAL(h.chunks[0].to, HARNESS_ID(3));
    CU_ASSERT_EQUAL(h.chunks[0].index, index);
    CU_ASSERT_TRUE(h.chunks[0].whole);
    member_says(&h, 3, index, 6, true, false);
    CU_ASSERT_TRUE(snapshot_actor_told(&h, SNAPSHOT_GO, &go));
    CU_ASSERT_EQUAL(go.offset, 6);
    CU_ASSERT_FALSE(go.again);
    /* done: the snapshot is no longer needed, and the member gets the entries after it */
    member_says(&h, 3, index, 100, true, true);
    CU_ASSERT_TRUE(snapshot_actor_told(&h, SNAPSHOT_STOP, &go));
    CU_ASSERT_EQUAL(go.member, HARNESS_ID(3));
    harness_other(&h, 3)->last_index = index;
    raft_harness_run(&h, HARNESS_SECOND);
    struct raft_progress progress;
    CU_ASSERT_TRUE(raft_progress_of(h.raft->core, HARNESS_ID(3), &progress));
    CU_ASSERT_FALSE(progress.needs_snapshot);
    CU_ASSERT_EQUAL(progress.match_index, index);
    CU_ASSERT_EQUAL(h.snapshots_asked, 1);
    raft_harness_destroy(&h);
}

/* The write rate that the leader allows, with so much room on its disk beside the saved pages; 0: any. */
static uint64_t limit_with(uint64_t saved_bytes, uint64_t room_bytes)
{
    struct raft_harness h;
    uint64_t index = sending(&h);
    struct raft_space *space = MSG_NEW(struct raft_space, RAFT_SPACE, NULL);
    space->usage = (struct disk_usage){.free_bytes = room_bytes, .room_bytes = room_bytes};
    ACTOR_SEND(h.actor, space);
    chunk_made(&h, 3, index, saved_bytes);
    raft_harness_run(&h, HARNESS_SECOND / 2);
    uint64_t limit = h.raft->catch_up.limit;
    raft_harness_destroy(&h);
    return limit;
}

/* The log is short, so it alone would throttle nothing. */
static void saved_pages_throttle_writes_on_a_small_disk(void)
{
    CU_ASSERT_EQUAL(limit_with(1 << 20, 100 << 20), 0);
    CU_ASSERT_EQUAL(limit_with(100 << 20, UINT64_C(10) << 30), 0);
    CU_ASSERT_NOT_EQUAL(limit_with(100 << 20, 100 << 20), 0);
}

/* Chunks of another snapshot, answers about another one, or for a member that needs none: they are ignored. */
static void what_belongs_to_another_is_dropped(void)
{
    struct raft_harness h;
    struct snapshot_go go;
    uint64_t index = sending(&h);
    chunk_made(&h, 3, index - 1, 0);
    chunk_made(&h, 2, index, 0);
    CU_ASSERT_EQUAL(h.chunk_count, 0);
    member_says(&h, 3, index - 1, 50, true, false);
    member_says(&h, 2, index, 50, true, false);
    CU_ASSERT_FALSE(snapshot_actor_told(&h, SNAPSHOT_GO, &go));
    snapshot_made(&h, 2, index, OK); /* no node asked for it */
    CU_ASSERT_TRUE(snapshot_actor_told(&h, SNAPSHOT_STOP, &go));
    CU_ASSERT_EQUAL(go.member, HARNESS_ID(2));
    raft_harness_destroy(&h);
}

/* Trap 48: after a broken connection, or silence, sending continues where the member acknowledged, not from the start.
 */
static void a_cut_transfer_goes_on(void)
{
    struct raft_harness h;
    struct snapshot_go go;
    uint64_t index = sending(&h);
    member_says(&h, 3, index, 60, true, false);
    CU_ASSERT_TRUE(snapshot_actor_told(&h, SNAPSHOT_GO, &go));
    raft_harness_down(&h, 3);
    raft_harness_up(&h, 3);
    raft_harness_round(&h);
    CU_ASSERT_TRUE(snapshot_actor_told(&h, SNAPSHOT_GO, &go));
    CU_ASSERT_EQUAL(go.offset, 60);
    CU_ASSERT_TRUE(go.again);
    raft_harness_run(&h, HARNESS_ELECTION);
    CU_ASSERT_FALSE(snapshot_actor_told(&h, SNAPSHOT_GO, &go));
    raft_harness_run(&h, 2 * HARNESS_ELECTION);
    CU_ASSERT_TRUE(snapshot_actor_told(&h, SNAPSHOT_GO, &go));
    CU_ASSERT_EQUAL(go.offset, 60);
    CU_ASSERT_TRUE(go.again);
    raft_harness_destroy(&h);
}

/* If the snapshot cannot be made, or the member gives it up, another one is made after a while. */
static void a_failed_one_is_made_again_later(void)
{
    struct raft_harness h;
    struct snapshot_go go;
    uint64_t index = sending(&h);
    member_says(&h, 3, index, 0, false, false);
    CU_ASSERT_TRUE(snapshot_actor_told(&h, SNAPSHOT_STOP, &go));
    raft_harness_run(&h, HARNESS_ELECTION / 2);
    CU_ASSERT_EQUAL(h.snapshots_asked, 1);
    raft_harness_run(&h, 2 * HARNESS_ELECTION);
    CU_ASSERT_EQUAL(h.snapshots_asked, 2);
    snapshot_made(&h, 3, index, ERR_DISK_FULL);
    CU_ASSERT_FALSE(snapshot_actor_told(&h, SNAPSHOT_GO, &go));
    raft_harness_run(&h, 3 * HARNESS_ELECTION);
    CU_ASSERT_EQUAL(h.snapshots_asked, 3);
    raft_harness_destroy(&h);
}

static void a_former_leader_finishes_its_transfer(void)
{
    struct raft_harness h;
    struct snapshot_go go;
    struct raft_status status;
    uint64_t index = sending(&h);
    raft_status(h.raft->core, &status);
    raft_harness_led_by(&h, 2, status.current_term + 1, status.commit_index, NULL, status.last_log_index,
                        status.current_term);
    size_t before = h.chunk_count;
    chunk_made(&h, 3, index, 0);
    CU_ASSERT_EQUAL(h.chunk_count, before + 1);
    raft_harness_run(&h, 3 * HARNESS_ELECTION);
    CU_ASSERT_FALSE(snapshot_actor_told(&h, SNAPSHOT_STOP, &go));
    raft_harness_destroy(&h);
}

/* ---- receiving --------------------------------------------------------------------------------------------------- */

static void chunk_comes(struct raft_harness *h, uint64_t from, uint64_t term, uint64_t index, uint64_t offset,
                        bool spoiled)
{
    struct bytes content = bytes_copy(view_of_text("content"));
    raft_harness_receive(h, (struct raft_message){.type = RAFT_INSTALL_SNAPSHOT,
                                                  .from = HARNESS_ID(from),
                                                  .term = term,
                                                  .last_included_index = index,
                                                  .last_included_term = 3,
                                                  .offset = offset,
                                                  .is_page_sum = true,
                                                  .total_bytes = 100,
                                                  .chunk_checksum = checksum64(bytes_view(&content)) + spoiled,
                                                  .chunk = content});
    raft_harness_round(h);
}

static void taken(struct raft_harness *h, uint64_t index, uint64_t offset, bool complete, enum err error)
{
    struct snapshot_taken *m = MSG_NEW(struct snapshot_taken, RAFT_CHUNK_TAKEN, NULL);
    m->member = HARNESS_ID(2);
    m->index = m->meta.applied_index = index;
    m->term = m->meta.applied_term = 3;
    m->offset = offset;
    m->error = error;
    m->complete = complete;
    m->meta.generation = 2;
    m->meta.configuration = *raft_harness_members(h);
    ACTOR_SEND(h->actor, m);
    raft_harness_round(h);
}

/* The last answer to a chunk has these values of granted, done and offset. */
static void answered(const struct raft_harness *h, size_t count, uint64_t offset, bool granted, bool done)
{
    CU_ASSERT_EQUAL_FATAL(h->chunk_count, count);
    const struct harness_chunk *c = &h->chunks[count - 1];
    CU_ASSERT_EQUAL(c->type, RAFT_INSTALL_SNAPSHOT_REPLY);
    CU_ASSERT_EQUAL(c->offset, offset);
    CU_ASSERT_EQUAL(c->granted, granted);
    CU_ASSERT_EQUAL(c->done, done);
}

static void chunks_of_the_leader_are_taken(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    chunk_comes(&h, 2, 3, INDEX, 0, false);
    struct msg *m = harness_find(h.actors.snapshot, SNAPSHOT_CHUNK);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    const struct snapshot_chunk *chunk = (const struct snapshot_chunk *)m;
    CU_ASSERT_EQUAL(chunk->member, HARNESS_ID(2));
    CU_ASSERT_EQUAL(chunk->index, INDEX);
    CU_ASSERT_TRUE(view_equal(bytes_view(&chunk->content), view_of_text("content")));
    msg_free_base(&m);
    CU_ASSERT_EQUAL(h.chunk_count, 0); /* not before it is on disk */
    taken(&h, INDEX, 6, false, OK);
    answered(&h, 1, 6, true, false);
    taken(&h, INDEX, 0, false, ERR_DISK_FULL);
    answered(&h, 2, CATCH_UP_RECEIVER_FULL, false, false);
    /* the sender repeats a chunk that was damaged on the way */
    chunk_comes(&h, 2, 3, INDEX, 6, true);
    CU_ASSERT_PTR_NULL(harness_find(h.actors.snapshot, SNAPSHOT_CHUNK));
    CU_ASSERT_EQUAL(h.chunk_count, 2);
    /* another node leads: chunks of the former leader are refused */
    raft_harness_led_by(&h, 3, 4, 1, NULL, 1, 1);
    raft_harness_round(&h);
    chunk_comes(&h, 2, 3, INDEX, 6, false);
    CU_ASSERT_PTR_NULL(harness_find(h.actors.snapshot, SNAPSHOT_CHUNK));
    CU_ASSERT_EQUAL(h.chunks[h.chunk_count - 1].granted, false);
    raft_harness_destroy(&h);
}

/* A node of version 0.5 sends a chunk in term 3. False: the snapshot actor does not get it. */
static bool accepts_chunk_of(struct raft_harness *h, uint64_t node, bool *may_empty_table)
{
    struct bytes content = bytes_copy(view_of_text("content"));
    raft_harness_receive(h, (struct raft_message){.type = RAFT_INSTALL_SNAPSHOT,
                                                  .from = HARNESS_ID(node),
                                                  .term = 3,
                                                  .last_included_index = INDEX,
                                                  .last_included_term = 3,
                                                  .total_bytes = 100,
                                                  .any_sender = true,
                                                  .is_page_sum = true,
                                                  .chunk_checksum = checksum64(bytes_view(&content)),
                                                  .chunk = content});
    raft_harness_round(h);
    struct msg *m = harness_find(h->actors.snapshot, SNAPSHOT_CHUNK);
    if (m == NULL) {
        return false;
    }
    *may_empty_table = ((const struct snapshot_chunk *)m)->repairs_per_day != 0;
    msg_free_base(&m);
    return true;
}

/* Otherwise two senders would discard each other's file forever. n2 leads. */
static void only_the_leader_displaces_another_sender(void)
{
    struct raft_harness h;
    bool may_empty_table = false;
    raft_harness_follow(&h, 3, 3);
    CU_ASSERT_TRUE(accepts_chunk_of(&h, 3, &may_empty_table));
    CU_ASSERT_TRUE(accepts_chunk_of(&h, 2, &may_empty_table));
    CU_ASSERT_FALSE(accepts_chunk_of(&h, 3, &may_empty_table));
    raft_harness_destroy(&h);
}

static void reports_intact_table(struct raft_harness *h, uint64_t node)
{
    struct buffer data = {0};
    check_report_encode(&(struct check_report){.condition = CONDITION_SOUND, .digests = {.index = INDEX}}, &data);
    raft_harness_receive(
        h, (struct raft_message){.type = RAFT_CHECK, .from = HARNESS_ID(node), .chunk = {data.data, data.size}});
}

/* The sender's table may turn out to be corrupt. */
static void a_table_is_emptied_only_if_two_others_are_intact(void)
{
    struct raft_harness h;
    bool may_empty_table = false;
    raft_harness_follow(&h, 3, 3);
    h.raft->config.store.repairs_per_day = 1;
    reports_intact_table(&h, 2);
    CU_ASSERT_TRUE(accepts_chunk_of(&h, 2, &may_empty_table));
    CU_ASSERT_FALSE(may_empty_table);
    reports_intact_table(&h, 3);
    CU_ASSERT_TRUE(accepts_chunk_of(&h, 2, &may_empty_table));
    CU_ASSERT_TRUE(may_empty_table);
    raft_harness_destroy(&h);
}

/* Trap 47: a snapshot of what this node has committed already is answered as done, and changes nothing. */
static void what_is_not_newer_is_not_needed(void)
{
    struct raft_harness h;
    struct snapshot_go go;
    raft_harness_follow(&h, 3, 3);
    chunk_comes(&h, 2, 3, 1, 0, false);
    CU_ASSERT_PTR_NULL(harness_find(h.actors.snapshot, SNAPSHOT_CHUNK));
    answered(&h, 1, 0, true, true);
    /* also if that became so while it arrived */
    taken(&h, 1, 100, true, OK);
    CU_ASSERT_TRUE(snapshot_actor_told(&h, SNAPSHOT_DISCARD, &go));
    answered(&h, 2, 100, true, true);
    CU_ASSERT_EQUAL(h.installs, 0);
    raft_harness_destroy(&h);
}

/* Trap 46: when the file is complete and on disk, the node does not use it yet. Only when raft.db names it, the leader
 * gets "done", and apply takes it over. No other snapshot begins until the snapshot actor uses it, too, because it
 * would be written to the same place (trap 47). */
static void done_is_said_when_raft_db_stands_for_it(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    h.disk_waits = true;
    taken(&h, INDEX, 100, true, OK);
    raft_harness_run(&h, HARNESS_SECOND / 2);
    CU_ASSERT_EQUAL(h.chunk_count, 0);
    CU_ASSERT_EQUAL(h.installs, 0);
    chunk_comes(&h, 2, 3, INDEX + 5, 0, false);
    CU_ASSERT_PTR_NULL(harness_find(h.actors.snapshot, SNAPSHOT_CHUNK));
    h.disk_waits = false;
    raft_harness_round(&h);
    raft_harness_round(&h);
    harness_play_apply(&h);
    answered(&h, 1, 100, true, true);
    CU_ASSERT_EQUAL(h.installs, 1);
    struct raft_status status;
    raft_status(h.raft->core, &status);
    CU_ASSERT_EQUAL(status.commit_index, INDEX);
    CU_ASSERT_EQUAL(status.first_log_index, INDEX + 1);
    chunk_comes(&h, 2, 3, INDEX + 5, 0, false);
    CU_ASSERT_PTR_NULL(harness_find(h.actors.snapshot, SNAPSHOT_CHUNK));
    struct raft_index *installed = MSG_NEW(struct raft_index, RAFT_INSTALLED, NULL);
    installed->index = 2;
    ACTOR_SEND(h.actor, installed);
    raft_harness_round(&h);
    chunk_comes(&h, 2, 3, INDEX + 5, 0, false);
    struct msg *m = harness_find(h.actors.snapshot, SNAPSHOT_CHUNK);
    CU_ASSERT_PTR_NOT_NULL(m);
    if (m != NULL) {
        msg_free_base(&m);
    }
    raft_harness_destroy(&h);
}

SUITE("node: snapshots", TEST(who_lacks_the_start_is_sent_all), TEST(saved_pages_throttle_writes_on_a_small_disk),
      TEST(what_belongs_to_another_is_dropped), TEST(a_cut_transfer_goes_on), TEST(a_failed_one_is_made_again_later),
      TEST(a_former_leader_finishes_its_transfer), TEST(chunks_of_the_leader_are_taken),
      TEST(only_the_leader_displaces_another_sender), TEST(a_table_is_emptied_only_if_two_others_are_intact),
      TEST(what_is_not_newer_is_not_needed), TEST(done_is_said_when_raft_db_stands_for_it))
