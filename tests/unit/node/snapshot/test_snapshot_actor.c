/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_snapshot_actor.c: hashes and copies of a real kv.db. The chunks make up the file and end with its digest. A
 * receiver that does not acknowledge costs one window and does not delay others. Receivers share a copy that was begun
 * after their requests. When the last one leaves, the slot is free. Requests beyond the limits are refused.
 * (src/node/snapshot/snapshot_actor.c)
 */
#include "../harness_runner.h"
#include "../harness_snapshot.h"
#include "node/node.h"
#include "node/snapshot/snapshot_incoming.h"

#include "../../kv/fixture.h"
#include "../../store/store_test.h"

#include "base/sha256.h"
#include "partition.h"
#include "stream_digest.h"

#define WINDOW_BYTES ((uint64_t)512 * 1024)

struct copies {
    struct fixture kv;
    struct node_actors actors;
    struct actor *snapshot;
    uint64_t now_us;
};

static void set_up(struct copies *c, int keys)
{
    memset(c, 0, sizeof(*c));
    fixture_start(&c->kv);
    for (int i = 0; i < keys; i++) {
        char key[24];
        char value[1000];
        (void)snprintf(key, sizeof(key), "key-%06d", i);
        memset(value, 'x', sizeof(value) - 1);
        value[sizeof(value) - 1] = '\0';
        fixture_put(&c->kv, key, value);
    }
    fixture_flush(&c->kv);
    c->actors.client_count = 1;
    c->actors.clients[0] = harness_receiver();
    c->actors.raft = harness_receiver();
    c->actors.flush = harness_receiver();
    c->snapshot = harness_snapshot_actor(c->kv.directory, &c->actors);
    harness_started(c->snapshot, 1);
}

static void tear_down(struct copies *c)
{
    actor_destroy(c->snapshot);
    actor_destroy(c->actors.clients[0]);
    actor_destroy(c->actors.raft);
    actor_destroy(c->actors.flush);
    fixture_end(&c->kv);
}

static void ask(struct copies *c, uint64_t number, bool snapshot, int64_t revision)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, SNAPSHOT_BEGIN, NULL);
    m->number = REQUEST_ID(0, number);
    m->snapshot = snapshot;
    m->hash_revision = revision;
    m->revision = 1000 + (int64_t)number;
    ACTOR_SEND(c->snapshot, m);
}

static void tell(struct copies *c, uint64_t number, uint32_t kind, uint64_t bytes)
{
    struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, kind, NULL);
    m->number = REQUEST_ID(0, number);
    m->bytes = bytes;
    ACTOR_SEND(c->snapshot, m);
}

/* Plays the flush actor with the fixture's writer. True: it has answered. */
static bool play_flush(struct copies *c)
{
    bool answered = false;
    struct snapshot_frozen *m = NULL;
    while ((m = (struct snapshot_frozen *)harness_take(c->actors.flush)) != NULL) {
        if (m->base.kind == FLUSH_THAW) {
            kv_writer_thaw(c->kv.writer, m->frozen.slot);
            MSG_FREE(m);
            continue;
        }
        m->error = kv_writer_freeze(c->kv.writer, c->kv.directory, m->frozen.slot, &m->frozen);
        m->base.kind = SNAPSHOT_FROZEN;
        ACTOR_SEND(c->snapshot, m);
        answered = true;
    }
    return answered;
}

/* Rounds until it has nothing to do but wait. */
static void work(struct copies *c)
{
    harness_round(c->snapshot, ++c->now_us);
    while (play_flush(c) || c->snapshot->deadline_us <= c->now_us) {
        harness_round(c->snapshot, c->now_us);
    }
}

static struct client_snapshot *take(struct copies *c)
{
    return (struct client_snapshot *)harness_find(c->actors.clients[0], CLIENT_SNAPSHOT);
}

/* What receivers 1 to 7 got. */
struct received {
    struct buffer content;
    uint64_t outstanding;
    bool ended;
    enum err error;
    uint8_t digest[SHA256_BYTES];
};

static void receive(struct copies *c, struct received all[8])
{
    struct client_snapshot *m = NULL;
    while ((m = take(c)) != NULL) {
        struct received *r = &all[m->number & 7];
        CU_ASSERT_FALSE(r->ended);
        if (m->error != OK) {
            r->error = m->error;
            r->ended = true;
        } else if (m->last) {
            CU_ASSERT_EQUAL_FATAL(m->content.size, SHA256_BYTES);
            memcpy(r->digest, m->content.data, SHA256_BYTES);
            r->ended = true;
        } else {
            buffer_append(&r->content, m->content.data, m->content.size);
            r->outstanding += m->content.size;
        }
        MSG_FREE(m);
    }
}

/* To the end, acknowledging everything. */
static void receive_all(struct copies *c, uint64_t number, struct received all[8])
{
    work(c);
    receive(c, all);
    while (!all[number].ended) {
        CU_ASSERT_FATAL(all[number].outstanding > 0);
        tell(c, number, SNAPSHOT_ACK, all[number].outstanding);
        all[number].outstanding = 0;
        work(c);
        receive(c, all);
    }
}

static void check_file(struct received *r, const char *rows)
{
    struct sha256 s;
    uint8_t digest[SHA256_BYTES];
    char folder[TEST_PATH_MAX];
    char path[2 * TEST_PATH_MAX];
    char text[64];
    sha256_start(&s);
    sha256_add(&s, view_of(r->content.data, r->content.size));
    sha256_finish(&s, digest);
    CU_ASSERT_EQUAL(r->error, OK);
    CU_ASSERT_EQUAL(memcmp(digest, r->digest, sizeof(digest)), 0);
    CU_ASSERT_EQUAL(r->content.size % 512, 0);
    test_folder_make(folder);
    test_file_write(folder, "copy.db", view_of(r->content.data, r->content.size));
    (void)snprintf(path, sizeof(path), "%s/copy.db", folder);
    CU_ASSERT_TRUE(test_sqlite3("-readonly", path, "SELECT count(*) FROM kv_readable", text, sizeof(text)));
    CU_ASSERT_STRING_EQUAL(text, rows);
    test_folder_remove(folder);
    buffer_free(&r->content);
}

static bool slot_exists(const struct copies *c, int slot)
{
    char path[2 * TEST_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/group-0/snapshot-%d.pages", c->kv.directory, slot);
    return access(path, F_OK) == 0;
}

static void a_copy_in_chunks(void)
{
    struct copies c;
    struct received all[8] = {0};
    set_up(&c, 3000);
    ask(&c, 1, true, 0);
    receive_all(&c, 1, all);
    CU_ASSERT(all[1].content.size > 3000 * 1000);
    check_file(&all[1], "3000");
    CU_ASSERT_FALSE(slot_exists(&c, 0));
    tear_down(&c);
}

static void who_does_not_read_costs_a_window(void)
{
    struct copies c;
    struct received all[8] = {0};
    set_up(&c, 3000);
    ask(&c, 1, true, 0);
    ask(&c, 2, true, 0);
    receive_all(&c, 2, all);
    check_file(&all[2], "3000");
    CU_ASSERT_FALSE(all[1].ended);
    CU_ASSERT_EQUAL(all[1].content.size, WINDOW_BYTES);
    CU_ASSERT_TRUE(slot_exists(&c, 0));
    CU_ASSERT_FALSE(slot_exists(&c, 1)); /* both read the same copy */

    /* a later request gets a later copy */
    fixture_put(&c.kv, "later", "value");
    fixture_flush(&c.kv);
    ask(&c, 3, true, 0);
    receive_all(&c, 3, all);
    check_file(&all[3], "3001");

    tell(&c, 1, SNAPSHOT_CANCEL, 0);
    tell(&c, 1, SNAPSHOT_ACK, all[1].outstanding); /* on its way when it went */
    work(&c);
    CU_ASSERT_FALSE(slot_exists(&c, 0));
    CU_ASSERT_FALSE(slot_exists(&c, 1));
    buffer_free(&all[1].content);
    tear_down(&c);
}

/* A client may ignore the digest, so it must not get the whole file. */
static void the_end_of_a_corrupt_table_is_not_sent(void)
{
    struct copies c;
    struct received all[8] = {0};
    char path[2 * TEST_PATH_MAX];
    set_up(&c, 100);
    struct bytes whole = fixture_snapshot(&c.kv);
    (void)snprintf(path, sizeof(path), "%s/group-0/kv-0.db", c.kv.directory);
    CU_ASSERT_TRUE(test_sqlite3("-bail", path, "DELETE FROM current WHERE change >> 20 = 50", NULL, 0));
    /* The scan that follows would end the process. So another replica has its turn. */
    c.actors.scan_turns[true] = credits_create(1);
    CU_ASSERT_TRUE(credits_take(c.actors.scan_turns[true], 1));
    ask(&c, 1, true, 0);
    receive_all(&c, 1, all);
    CU_ASSERT_EQUAL(all[1].error, ERR_CORRUPT);
    CU_ASSERT(all[1].content.size > 0 && all[1].content.size < whole.size);
    credits_give(c.actors.scan_turns[true], 1);
    credits_destroy(c.actors.scan_turns[true]);
    buffer_free(&all[1].content);
    bytes_free(&whole);
    tear_down(&c);
}

static void ask_export(struct copies *c, uint64_t bytes_per_second, bool at_watermark)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, SNAPSHOT_BEGIN, NULL);
    m->number = REQUEST_ID(0, 1);
    m->snapshot = true;
    m->hash_revision = kv_revision(c->kv.kv);
    m->at_watermark = at_watermark;
    m->bytes_per_second = bytes_per_second;
    ACTOR_SEND(c->snapshot, m);
}

static void set_up_export(struct copies *c, int keys)
{
    char value[1000] = {0};
    memset(value, 'x', sizeof(value) - 1);
    set_up(c, 0);
    fixture_agree_on(&c->kv, FEATURE_LEVEL_NEWEST);
    for (int i = 0; i < keys; i++) {
        char key[24];
        (void)snprintf(key, sizeof(key), "key-%06d", i);
        fixture_put(&c->kv, key, value);
    }
    fixture_flush(&c->kv);
}

/* Takes the chunks that come without more time or acknowledgements, and returns their size. */
static uint64_t take_export(struct copies *c, struct received *r)
{
    uint64_t bytes = 0;
    work(c);
    for (struct client_snapshot *m; (m = take(c)) != NULL;) {
        CU_ASSERT_FALSE(r->ended);
        bytes += m->content.size;
        r->error = m->error;
        r->ended = m->last || m->error != OK;
        MSG_FREE(m);
    }
    return bytes;
}

static void the_export_of_a_group_waits_for_its_turn_and_for_its_client(void)
{
    struct copies c;
    struct received r = {0};
    set_up_export(&c, 2500);
    ask_export(&c, 0, true);
    CU_ASSERT_EQUAL(take_export(&c, &r), 2); /* a response without keys */
    c.now_us += UINT64_C(3600000000);
    CU_ASSERT_EQUAL(take_export(&c, &r), 0);
    uint64_t bytes = 0, all_bytes = 0;
    for (int i = 0; i < 10 && !r.ended; i++) {
        tell(&c, 1, SNAPSHOT_ACK, bytes);
        bytes = take_export(&c, &r);
        CU_ASSERT(bytes < WINDOW_BYTES + WINDOW_BYTES / 2);
        all_bytes += bytes;
    }
    CU_ASSERT(r.ended && r.error == OK && all_bytes > 2500 * 1000 && all_bytes < 2500 * 1100);
    tear_down(&c);
}

/* The file has about 3 MB, and is read twice. */
static void an_export_reads_at_its_rate(void)
{
    struct copies c;
    struct received r = {0};
    set_up_export(&c, 2500);
    ask_export(&c, 1000000, false);
    while (!r.ended && c.now_us < 10000000) {
        tell(&c, 1, SNAPSHOT_ACK, take_export(&c, &r));
        c.now_us += 10000;
    }
    CU_ASSERT(r.ended && r.error == OK && c.now_us > 5000000);
    tear_down(&c);
}

static void an_export_that_lacks_a_row_does_not_end_well(void)
{
    struct copies c;
    struct received r = {0};
    char path[2 * TEST_PATH_MAX];
    set_up_export(&c, 100);
    (void)snprintf(path, sizeof(path), "%s/group-0/kv-0.db", c.kv.directory);
    CU_ASSERT_TRUE(test_sqlite3("-bail", path, "DELETE FROM history_rows WHERE change >> 20 = 50", NULL, 0));
    c.actors.scan_turns[true] = credits_create(1); /* as above */
    CU_ASSERT_TRUE(credits_take(c.actors.scan_turns[true], 1));
    ask_export(&c, 0, false);
    (void)take_export(&c, &r);
    CU_ASSERT_EQUAL(r.error, ERR_CORRUPT);
    credits_give(c.actors.scan_turns[true], 1);
    credits_destroy(c.actors.scan_turns[true]);
    tear_down(&c);
}

static void hashes_of_two_members(void)
{
    struct copies c;
    struct copies d;
    struct client_snapshot *m = NULL;
    struct client_snapshot *n = NULL;
    set_up(&c, 2500);
    set_up(&d, 2500);
    ask(&c, 1, false, 0);
    ask(&d, 9, false, 2501);
    work(&c);
    work(&d);
    m = take(&c);
    n = take(&d);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_PTR_NOT_NULL_FATAL(n);
    CU_ASSERT_EQUAL(m->error, OK);
    CU_ASSERT_EQUAL(m->hash.hash, n->hash.hash);
    CU_ASSERT_EQUAL(m->hash.revision, 2501);
    CU_ASSERT_EQUAL(m->revision, 1001);
    MSG_FREE(m);
    MSG_FREE(n);
    ask(&c, 2, false, 2502);
    ask(&c, 3, false, 2500);
    work(&c);
    m = take(&c);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->error, ERR_FUTURE_REVISION);
    MSG_FREE(m);
    m = take(&c);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->error, OK);
    MSG_FREE(m);
    tear_down(&c);
    tear_down(&d);
}

/* Group 0 keeps the keys before "h". */
static void apply_first_map(struct fixture *f)
{
    struct partition_map map = {.version = 1, .next_group = 2};
    struct bytes bound = bytes_copy(view_of_text("h"));
    struct buffer bytes = {0};
    partition_map_add(&map, &(struct partition){.name = "low", .group = 0, .to = bound});
    partition_map_add(&map, &(struct partition){.name = "high", .group = 1, .from = bound});
    partition_map_encode(&map, &bytes);
    const struct command command = {.op = COMMAND_MAP, .map = view_of(bytes.data, bytes.size)};
    fixture_agree_on_partitions(f);
    CU_ASSERT_EQUAL(fixture_error(f, &command), OK);
    fixture_flush(f);
    partition_map_free(&map);
    bytes_free(&bound);
    buffer_free(&bytes);
}

/* The client actor asked before it knew of partitions. The client would take the keys of group 0 for the whole store.
 * A member that waits for the same copy still gets it. */
static void one_group_does_not_answer_for_the_store(void)
{
    struct copies c;
    set_up(&c, 0);
    ask(&c, 1, false, 0);
    ask(&c, 2, true, 0);
    struct snapshot_request *for_member = MSG_NEW(struct snapshot_request, SNAPSHOT_BEGIN, NULL);
    for_member->snapshot = true;
    for_member->member = 7;
    ACTOR_SEND(c.snapshot, for_member);
    apply_first_map(&c.kv);
    work(&c);
    for (int i = 0; i < 2; i++) {
        struct client_snapshot *m = take(&c);
        CU_ASSERT_PTR_NOT_NULL_FATAL(m);
        CU_ASSERT_EQUAL(m->error, ERR_MOVED);
        MSG_FREE(m);
    }
    CU_ASSERT_EQUAL(c.actors.clients[0]->count, 0);
    struct snapshot_ready *ready = (struct snapshot_ready *)harness_find(c.actors.raft, RAFT_SNAPSHOT_READY);
    CU_ASSERT_PTR_NOT_NULL_FATAL(ready);
    CU_ASSERT_EQUAL(ready->error, OK);
    MSG_FREE(ready);
    ask(&c, 3, true, 0); /* without another receiver, no copy is made */
    work(&c);
    CU_ASSERT_EQUAL(c.actors.clients[0]->count, 1);
    CU_ASSERT_FALSE(slot_exists(&c, 1));
    tear_down(&c);
}

static void too_many_are_refused(void)
{
    struct copies c;
    size_t refused = 0;
    size_t answered = 0;
    struct client_snapshot *m = NULL;
    set_up(&c, 10);
    for (uint64_t i = 1; i <= 70; i++) {
        ask(&c, i, false, 0);
    }
    tell(&c, 5, SNAPSHOT_CANCEL, 0);
    work(&c);
    while ((m = take(&c)) != NULL) {
        CU_ASSERT_NOT_EQUAL(m->number, REQUEST_ID(0, 5));
        refused += m->error == ERR_OVERLOAD;
        answered += m->error == OK;
        MSG_FREE(m);
    }
    CU_ASSERT_EQUAL(refused, 6);
    CU_ASSERT_EQUAL(answered, 63);
    for (uint64_t i = 1; i <= 17; i++) {
        ask(&c, i, true, 0);
    }
    harness_round(c.snapshot, 1000);
    m = take(&c);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->error, ERR_OVERLOAD);
    CU_ASSERT_EQUAL(m->number, REQUEST_ID(0, 17));
    MSG_FREE(m);
    tear_down(&c);
}

/* Files that a killed process has left are removed at the start. */
static void leftovers_are_removed(void)
{
    struct copies c;
    set_up(&c, 10);
    test_file_write(c.kv.directory, "group-0/snapshot-1.pages", view_of_text("half a copy"));
    CU_ASSERT_TRUE(slot_exists(&c, 1));
    struct actor *again = harness_snapshot_actor(c.kv.directory, &c.actors);
    harness_started(again, 2);
    CU_ASSERT_FALSE(slot_exists(&c, 1));
    actor_destroy(again);
    tear_down(&c);
}

/* Clients that do not read hold all slots; another one would wait for ever. */
static void who_does_not_read_is_given_up(void)
{
    struct copies c;
    struct received all[8] = {0};
    set_up(&c, 3000);
    ask(&c, 1, true, 0);
    work(&c);
    ask(&c, 2, true, 0);
    work(&c);
    for (uint64_t slot = 2; slot < KV_SNAPSHOT_SLOTS; slot++) {
        ask(&c, slot + 2, true, 0);
        work(&c);
    }
    receive(&c, all);
    CU_ASSERT_TRUE(slot_exists(&c, 0));
    CU_ASSERT_TRUE(slot_exists(&c, 1));
    c.now_us += 30 * UINT64_C(1000000);
    tell(&c, 2, SNAPSHOT_ACK, 32768); /* slow, and it reads */
    ask(&c, 3, true, 0);
    work(&c);
    receive(&c, all);
    CU_ASSERT_FALSE(all[1].ended);
    CU_ASSERT_EQUAL(all[3].content.size, 0);
    CU_ASSERT_TRUE_FATAL(c.snapshot->deadline_us < UINT64_MAX);
    c.now_us = c.snapshot->deadline_us;
    receive_all(&c, 3, all);
    CU_ASSERT_TRUE(all[1].ended);
    CU_ASSERT_EQUAL(all[1].error, ERR_TIMEOUT);
    CU_ASSERT_FALSE(all[2].ended);
    check_file(&all[3], "3000");
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) {
        buffer_free(&all[i].content);
    }
    tear_down(&c);
}

/* ---- for members ---------------------------------------------------------------------------------- */

#define MEMBER 77

/* Request a copy for the member and wait until it is complete. Returns its size in bytes. */
static uint64_t member_ready(struct copies *c)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, SNAPSHOT_BEGIN, NULL);
    m->snapshot = true;
    m->member = MEMBER;
    ACTOR_SEND(c->snapshot, m);
    work(c);
    struct snapshot_ready *ready = (struct snapshot_ready *)harness_find(c->actors.raft, RAFT_SNAPSHOT_READY);
    CU_ASSERT_PTR_NOT_NULL_FATAL(ready);
    CU_ASSERT_EQUAL_FATAL(ready->error, OK);
    uint64_t bytes = ready->total_bytes;
    MSG_FREE(ready);
    return bytes;
}

static void member_go(struct copies *c, uint64_t offset, bool again)
{
    struct snapshot_go *m = MSG_NEW(struct snapshot_go, SNAPSHOT_GO, NULL);
    m->member = MEMBER;
    m->offset = offset;
    m->again = again;
    m->window_bytes = WINDOW_BYTES;
    ACTOR_SEND(c->snapshot, m);
    work(c);
}

static void chunks_lose(struct copies *c)
{
    struct msg *m = NULL;
    while ((m = harness_take(c->actors.raft)) != NULL) {
        msg_free_base(&m);
    }
}

/* Receive chunks until the member has `until` bytes, or the whole copy and its digest: then true. */
static bool member_take(struct copies *c, struct buffer *content, uint64_t until, uint8_t *digest)
{
    struct snapshot_chunk *m = NULL;
    while (content->size < until && (m = (struct snapshot_chunk *)harness_take(c->actors.raft)) != NULL) {
        CU_ASSERT_EQUAL_FATAL(m->base.kind, RAFT_SNAPSHOT_CHUNK);
        CU_ASSERT_EQUAL_FATAL(m->offset, content->size);
        bool done = m->done;
        if (done) {
            CU_ASSERT_EQUAL_FATAL(m->content.size, SHA256_BYTES);
            memcpy(digest, m->content.data, SHA256_BYTES);
        } else {
            buffer_append(content, m->content.data, m->content.size);
        }
        MSG_FREE(m);
        if (done) {
            return true;
        }
        member_go(c, content->size, false);
    }
    return false;
}

/* A member continues a transfer after a part of an earlier copy, which this sender has not read, or in the middle of
 * what it has got (it was killed while it wrote). It gets the rest, and the digest of the whole file. (trap 48) */
static void a_member_goes_on_where_it_is(void)
{
    struct copies c;
    uint8_t digests[3][SHA256_BYTES];
    uint8_t expected[SHA256_BYTES];
    struct buffer content = {0};
    set_up(&c, 3000);
    uint64_t bytes = member_ready(&c);
    member_go(&c, 0, false);
    CU_ASSERT_TRUE(member_take(&c, &content, UINT64_MAX, digests[0]));
    CU_ASSERT_EQUAL_FATAL(content.size, bytes);
    struct stream_digest sum = {.is_page_sum = true};
    stream_digest_add(&sum, view_of(content.data, content.size));
    stream_digest_finish(&sum, expected);
    CU_ASSERT_EQUAL(memcmp(digests[0], expected, SHA256_BYTES), 0);

    CU_ASSERT_EQUAL(member_ready(&c), bytes); /* again, from the beginning */
    content.size = 500 * 4096;
    member_go(&c, 0, false); /* its first chunk; the answer to it says where the member is */
    chunks_lose(&c);
    member_go(&c, content.size, false);
    CU_ASSERT_FALSE(member_take(&c, &content, 2300000, digests[1]));
    content.size -= 4096; /* the last of it was not written */
    chunks_lose(&c);
    member_go(&c, content.size, true);
    CU_ASSERT_TRUE(member_take(&c, &content, UINT64_MAX, digests[1]));
    CU_ASSERT_EQUAL(content.size, bytes);
    CU_ASSERT_EQUAL(memcmp(digests[1], expected, SHA256_BYTES), 0);

    content.size = bytes - 4096; /* the end is said twice */
    member_go(&c, content.size, true);
    CU_ASSERT_TRUE(member_take(&c, &content, UINT64_MAX, digests[2]));
    CU_ASSERT_EQUAL(memcmp(digests[2], expected, SHA256_BYTES), 0);
    buffer_free(&content);
    tear_down(&c);
}

static void expect_taken(struct copies *c, uint64_t total_bytes, size_t size, uint64_t offset)
{
    struct snapshot_chunk *m = MSG_NEW(struct snapshot_chunk, SNAPSHOT_CHUNK, release_snapshot_chunk);
    m->member = MEMBER;
    m->index = 9;
    m->term = 1;
    m->total_bytes = total_bytes;
    m->content = (struct bytes){.data = mem_zalloc(size), .size = size};
    ACTOR_SEND(c->snapshot, m);
    work(c);
    struct snapshot_taken *taken = (struct snapshot_taken *)harness_find(c->actors.raft, RAFT_CHUNK_TAKEN);
    CU_ASSERT_PTR_NOT_NULL_FATAL(taken);
    CU_ASSERT_EQUAL(taken->error, OK);
    CU_ASSERT_EQUAL(taken->offset, offset);
    MSG_FREE(taken);
}

/* Raft passed this chunk on before it heard that the file is complete. Found by seed 457 of --groups. */
static void another_snapshot_does_not_replace_a_complete_one(void)
{
    struct copies c;
    set_up(&c, 10);
    struct snapshot_incoming in = {.from = MEMBER, .index = 8, .term = 1, .generation = 1, .complete = true};
    struct snapshot_chunk *m = MSG_NEW(struct snapshot_chunk, SNAPSHOT_CHUNK, release_snapshot_chunk);
    m->member = MEMBER;
    m->index = 9;
    m->term = 1;
    m->total_bytes = 4096;
    m->content = (struct bytes){.data = mem_zalloc(100), .size = 100};
    snapshot_incoming_chunk(&in, c.kv.directory, 0, c.actors.raft, &m);
    CU_ASSERT(in.complete && in.index == 8 && in.file == NULL);
    CU_ASSERT_PTR_NULL(harness_find(c.actors.raft, RAFT_CHUNK_TAKEN));
    tear_down(&c);
}

/* As of the same entry and yet another file: what came of the first one is no beginning of it. */
static void a_copy_of_another_size_begins_anew(void)
{
    struct copies c;
    set_up(&c, 10);
    expect_taken(&c, 8192, 4096, 4096);
    expect_taken(&c, 8192, 4096, 4096); /* said again: this is how far we are */
    expect_taken(&c, 16384, 8192, 8192);
    tear_down(&c);
}

/* Trap 47: raft takes no other table before it hears that this one has taken over here; the next one lies beside it. */
static void raft_hears_that_the_next_table_may_come(void)
{
    struct copies c;
    set_up(&c, 10);
    expect_taken(&c, 8192, 4096, 4096);
    struct raft_index *m = MSG_NEW(struct raft_index, SNAPSHOT_INSTALL, NULL);
    m->index = 1;
    ACTOR_SEND(c.snapshot, m);
    work(&c);
    m = (struct raft_index *)harness_find(c.actors.raft, RAFT_INSTALLED);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->index, 1);
    MSG_FREE(m);
    expect_taken(&c, 16384, 8192, 8192);
    tear_down(&c);
}

/* More than there is: it cannot be a beginning of this copy. */
static void a_member_of_another_copy_is_refused(void)
{
    struct copies c;
    set_up(&c, 10);
    uint64_t bytes = member_ready(&c);
    member_go(&c, bytes + 1, false);
    struct snapshot_ready *m = (struct snapshot_ready *)harness_find(c.actors.raft, RAFT_SNAPSHOT_READY);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->error, ERR_INVALID);
    MSG_FREE(m);
    work(&c);
    CU_ASSERT_FALSE(slot_exists(&c, 0));
    tear_down(&c);
}

static uint64_t first_slot_bytes(const struct copies *c)
{
    struct bytes whole = {0};
    uint64_t size = test_file_read(c->kv.directory, "group-0/snapshot-0.pages", &whole) ? whole.size : 0;
    bytes_free(&whole);
    return size;
}

/* The client leaves when many pages are saved. One round later, only a slice of them is gone. */
static void abandon_copy(struct copies *c)
{
    char path[2 * TEST_PATH_MAX];
    ask(c, 1, true, 0);
    work(c);
    (void)snprintf(path, sizeof(path), "%s/group-0/snapshot-0.pages", c->kv.directory);
    CU_ASSERT_EQUAL(truncate(path, 3 * KV_SNAPSHOT_SHRINK_BYTES), 0);
    uint64_t before = first_slot_bytes(c);
    CU_ASSERT_FATAL(before > KV_SNAPSHOT_SHRINK_BYTES);
    tell(c, 1, SNAPSHOT_CANCEL, 0);
    harness_round(c->snapshot, ++c->now_us);
    CU_ASSERT_EQUAL(first_slot_bytes(c), before - KV_SNAPSHOT_SHRINK_BYTES);
}

static void a_copy_is_removed_in_slices_unless_something_waits(void)
{
    struct copies c;
    struct received all[8] = {0};
    set_up(&c, 3000);
    abandon_copy(&c);
    work(&c);
    CU_ASSERT_FALSE(slot_exists(&c, 0));

    abandon_copy(&c);
    ask(&c, 2, true, 0);
    work(&c);
    CU_ASSERT_FALSE(slot_exists(&c, 1)); /* the new copy has the room of the old one */
    receive_all(&c, 2, all);
    check_file(&all[2], "3000");
    buffer_free(&all[1].content);

    abandon_copy(&c);
    harness_running = c.snapshot;
    c.snapshot->ops->stop(c.snapshot->self, c.now_us);
    harness_running = NULL;
    CU_ASSERT_FALSE(slot_exists(&c, 0));
    tear_down(&c);
}

SUITE("node: copy actor", TEST(the_export_of_a_group_waits_for_its_turn_and_for_its_client),
      TEST(an_export_reads_at_its_rate), TEST(an_export_that_lacks_a_row_does_not_end_well),
      TEST(a_member_goes_on_where_it_is), TEST(a_member_of_another_copy_is_refused),
      TEST(another_snapshot_does_not_replace_a_complete_one), TEST(a_copy_of_another_size_begins_anew),
      TEST(raft_hears_that_the_next_table_may_come), TEST(a_copy_in_chunks), TEST(who_does_not_read_costs_a_window),
      TEST(who_does_not_read_is_given_up), TEST(hashes_of_two_members), TEST(one_group_does_not_answer_for_the_store),
      TEST(the_end_of_a_corrupt_table_is_not_sent), TEST(too_many_are_refused), TEST(leftovers_are_removed),
      TEST(a_copy_is_removed_in_slices_unless_something_waits))
