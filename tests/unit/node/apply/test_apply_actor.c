/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_apply_actor.c: shows that a read is let go once its client has been told: while it waits for an index that is
 * never applied, and while others are worked on before it; and that reads that are in time are answered, at their index
 * and not before (trap 33); what waits for kv.db, until it is there or unwanted; answers in parts; and reads at a
 * revision that this node does not have; and what a stop waits for. Real kv.db. (src/node/apply/apply_actor.c)
 */
#include "../harness_runner.h"
#include "kv/state.h"
#include "node/apply/apply_actor.h"
#include "node/install.h"
#include "node/node.h"

#include "../../store/store_test.h"

#include <signal.h>
#include <sqlite3.h>
#include <sys/wait.h>
#include <unistd.h>

#define SECOND_US UINT64_C(1000000)

struct fixture {
    char folder[TEST_PATH_MAX];
    struct kv_writer *writer;
    struct node_actors actors;
    struct actor *apply;
    struct kv *kv; /* owned by `apply` */
};

static size_t released;

static void count_read(struct msg *m)
{
    released++;
    release_read_request(m);
}

static void set_up_with(struct fixture *f, const struct config *config)
{
    struct problem problem = {""};
    struct kv_meta meta;
    struct kv_reader *reader = NULL;
    const struct kv_limits limits = {.batch_changes_max = 100000,
                                     .batch_bytes_max = 64 << 20,
                                     .batch_age_us = 3600 * SECOND_US,
                                     .overlay_bytes_max = 256 << 20,
                                     .cache_bytes_max = 1 << 20};
    memset(f, 0, sizeof(*f));
    released = 0;
    test_folder_make(f->folder);
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(f->folder, 0, 0, &f->writer, &meta, &problem), OK);
    CU_ASSERT_EQUAL_FATAL(kv_reader_open(f->folder, 0, 0, &reader, &problem), OK);
    f->actors.raft = harness_receiver();
    f->actors.flush = harness_receiver();
    f->actors.log = harness_receiver();
    f->actors.snapshot = harness_receiver();
    f->actors.client_count = 1;
    f->actors.clients[0] = harness_receiver();
    f->kv = kv_create(&reader, &meta, &limits);
    f->apply = apply_actor_create(f->kv, 7, config, &f->actors);
    harness_started(f->apply, SECOND_US);
}

static void set_up(struct fixture *f)
{
    set_up_with(f, NULL);
}

static void tear_down(struct fixture *f)
{
    actor_destroy(f->apply);
    actor_destroy(f->actors.raft);
    actor_destroy(f->actors.flush);
    actor_destroy(f->actors.log);
    actor_destroy(f->actors.snapshot);
    actor_destroy(f->actors.clients[0]);
    kv_writer_close(&f->writer);
    test_folder_remove(f->folder);
}

static void send_query(struct fixture *f, const struct query *q, uint64_t number, uint64_t read_index,
                       uint64_t deadline_us)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ, count_read);
    m->request_id = REQUEST_ID(0, number);
    m->read_index = read_index;
    m->deadline_us = deadline_us;
    m->query = query_create(q);
    ACTOR_SEND(f->apply, m);
}

static void ask(struct fixture *f, uint64_t number, uint64_t read_index, uint64_t deadline_us)
{
    /* All keys: from the least key on, without end. */
    const struct query all = {.key = view_of("\0", 1), .range_end = view_of("\0", 1)};
    send_query(f, &all, number, read_index, deadline_us);
}

/* Entries first..last, each a put of a key of its own. */
static struct apply_entries *puts_of(uint64_t first, uint64_t last)
{
    struct apply_entries *m = MSG_NEW(struct apply_entries, APPLY_ENTRIES, release_apply_entries);
    m->entries = entries_create(last - first + 1, (last - first + 1) * 64);
    for (uint64_t i = first; i <= last; i++) {
        char key[24];
        uint8_t bytes[64];
        (void)snprintf(key, sizeof(key), "k%08" PRIu64, i);
        struct command c = {.op = COMMAND_PUT, .key = view_of_text(key)};
        command_encode(&c, bytes);
        struct entry e = {.index = i, .term = 1, .type = ENTRY_COMMAND, .data = view_of(bytes, command_size(&c))};
        entries_add(m->entries, &e);
    }
    return m;
}

static void apply_puts(struct fixture *f, uint64_t first, uint64_t last)
{
    struct apply_entries *m = puts_of(first, last);
    ACTOR_SEND(f->apply, m);
}

static size_t answers(struct fixture *f)
{
    size_t count = 0;
    struct msg *m = NULL;
    while ((m = harness_find(f->actors.clients[0], CLIENT_REPLY)) != NULL) {
        CU_ASSERT_EQUAL(((struct client_reply *)m)->error, OK);
        msg_free_base(&m);
        count++;
    }
    return count;
}

static void waits_for_its_index_or_its_time(void)
{
    struct fixture f;
    set_up(&f);
    for (uint64_t i = 1; i <= 10; i++) {
        ask(&f, i, 5, 3 * SECOND_US);
    }
    ask(&f, 11, 5, 9 * SECOND_US);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_EQUAL(released, 0);
    /* Nothing is applied; the actor looks by itself when the first have been told. */
    CU_ASSERT_TRUE_FATAL(f.apply->deadline_us > 2 * SECOND_US);
    CU_ASSERT_TRUE_FATAL(f.apply->deadline_us <= 4 * SECOND_US);
    harness_round(f.apply, f.apply->deadline_us);
    CU_ASSERT_EQUAL(released, 10);
    CU_ASSERT_TRUE(f.apply->deadline_us > 9 * SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 0);

    apply_puts(&f, 1, 4);
    harness_round(f.apply, 5 * SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 0); /* one entry short */
    apply_puts(&f, 5, 5);
    harness_round(f.apply, 6 * SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 1);
    CU_ASSERT_EQUAL(released, 11);
    tear_down(&f);
}

/* With a full cache, reads of one key begin in sets. The last set is not full, and every third read must wait for its index. */
static void gathered_reads_are_answered_in_their_round(void)
{
    struct fixture f;
    const struct query one = {.key = view_of_text("k00000001")};
    set_up(&f);
    f.kv->overlay.cache_bytes_max = 0;
    apply_puts(&f, 1, 1);
    for (uint64_t i = 1; i <= 60; i++) {
        send_query(&f, &one, i, i % 3, 9 * SECOND_US);
    }
    harness_round(f.apply, SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 40);
    apply_puts(&f, 2, 2);
    harness_round(f.apply, SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 20);
    tear_down(&f);
}

/* Answers are charged to the credit for bytes until they are sent. Without credit a read is refused. */
static void large_answers_need_credit(void)
{
    struct fixture f;
    set_up(&f);
    const uint64_t limit = (108 + 12 * sizeof(struct key_value)) * 1000 + 12000; /* one answer, with its structs */
    struct credits *credits = credits_create(limit);
    f.actors.answer_bytes = credits;
    harness_started(f.apply, SECOND_US); /* copies the links again */
    apply_puts(&f, 1, 12000);            /* 108 kB of keys */
    harness_round(f.apply, SECOND_US);

    ask(&f, 1, 0, 100 * SECOND_US);
    ask(&f, 2, 0, 100 * SECOND_US);
    ask(&f, 3, 0, 100 * SECOND_US);
    for (uint64_t i = 0; i < 60; i++) {
        harness_round(f.apply, 2 * SECOND_US + i);
    }
    size_t sent = 0;
    size_t refused = 0;
    struct msg *m = NULL;
    while ((m = harness_find(f.actors.clients[0], CLIENT_REPLY)) != NULL) {
        const struct client_reply *answer = (struct client_reply *)m;
        sent += answer->error == OK;
        refused += answer->error == ERR_OVERLOAD;
        if (answer->error == OK) {
            CU_ASSERT_EQUAL(answer->result->kv_count, 12000);
            CU_ASSERT_TRUE(answer->charged >= 65536);
            CU_ASSERT_TRUE(credits_left(credits) <= limit - answer->charged);
        }
        msg_free_base(&m);
    }
    CU_ASSERT_EQUAL(sent, 1);
    CU_ASSERT_EQUAL(refused, 2);
    CU_ASSERT_EQUAL(credits_left(credits), limit);

    ask(&f, 4, 0, 100 * SECOND_US); /* begun, and dropped with the actor */
    harness_round(f.apply, 3 * SECOND_US);
    tear_down(&f);
    CU_ASSERT_EQUAL(credits_left(credits), limit);
    credits_destroy(credits);
}

/* Large reads, each of several slices: those too late are dropped, begun or not; the others finish. */
static void late_reads_are_not_worked_on(void)
{
    struct fixture f;
    set_up(&f);
    apply_puts(&f, 1, 3000);
    harness_round(f.apply, SECOND_US);
    for (uint64_t i = 1; i <= 100; i++) {
        ask(&f, i, 0, i <= 90 ? 3 * SECOND_US : 9 * SECOND_US);
    }
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 0); /* 3,000 rows are more than two slices */
    harness_round(f.apply, 4 * SECOND_US);
    CU_ASSERT_EQUAL(released, 90);
    for (int i = 0; i < 20 && f.apply->deadline_us == 4 * SECOND_US; i++) {
        harness_round(f.apply, 4 * SECOND_US);
    }
    CU_ASSERT_EQUAL(answers(&f), 10);
    CU_ASSERT_EQUAL(released, 100);
    tear_down(&f);
}

static void apply_compaction(struct fixture *f, uint64_t index, int64_t revision, bool barrier)
{
    struct apply_entries *m = MSG_NEW(struct apply_entries, APPLY_ENTRIES, release_apply_entries);
    const struct command c = {.op = COMMAND_COMPACT, .flags = COMMAND_PHYSICAL, .revision = revision};
    uint8_t bytes[64];
    command_encode(&c, bytes);
    const struct entry e = {.index = index,
                            .term = 1,
                            .type = ENTRY_COMMAND,
                            .origin = 7,
                            .request_id = REQUEST_ID(0, index),
                            .data = view_of(bytes, command_size(&c))};
    m->entries = entries_create(1, 64);
    entries_add(m->entries, &e);
    m->barrier_count = barrier ? 1 : 0;
    m->barriers[0] = barrier ? REQUEST_ID(0, index) : 0;
    ACTOR_SEND(f->apply, m);
}

static void expect_told(struct fixture *f, uint32_t kind, uint64_t number)
{
    struct msg *m = harness_take(f->actors.clients[0]);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL_FATAL(m->kind, kind);
    CU_ASSERT_EQUAL(((struct client_barrier *)m)->request_id, REQUEST_ID(0, number));
    msg_free_base(&m);
}

static void tell_compacted(struct fixture *f, int64_t revision)
{
    struct apply_compacted *told = MSG_NEW(struct apply_compacted, APPLY_COMPACTED, NULL);
    told->revision = revision;
    ACTOR_SEND(f->apply, told);
    harness_round(f->apply, 2 * SECOND_US);
}

/* A physical compaction is answered only when kv.db is that far, even if the leader changes or a snapshot arrives. */
static void physical_compactions_wait(void)
{
    struct fixture f;
    set_up(&f);
    apply_puts(&f, 1, 9);
    apply_compaction(&f, 10, 5, false);
    apply_compaction(&f, 11, 7, false);
    apply_compaction(&f, 12, 8, true);
    harness_round(f.apply, 2 * SECOND_US);
    for (uint64_t number = 10; number <= 12; number++) {
        expect_told(&f, CLIENT_APPLIED, number);
    }
    expect_told(&f, CLIENT_BARRIER, 12);
    CU_ASSERT_EQUAL(answers(&f), 0);
    tell_compacted(&f, 6);
    CU_ASSERT_EQUAL(answers(&f), 1);

    struct install *install = MSG_NEW(struct install, APPLY_INSTALL, release_install);
    ACTOR_SEND(f.apply, install);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 0);
    struct problem problem = {""};
    install = MSG_NEW(struct install, APPLY_INSTALLED, release_install);
    install->meta = (struct kv_meta){.applied_index = 20, .applied_term = 1, .revision = 10, .compact_revision = 8};
    install->compacted_revision = 7;
    CU_ASSERT_EQUAL_FATAL(kv_reader_open(f.folder, 0, 0, &install->reader, &problem), OK);
    ACTOR_SEND(f.apply, install);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 1);
    tell_compacted(&f, 8);
    CU_ASSERT_EQUAL(answers(&f), 1);
    tear_down(&f);
}

static void ask_snapshot(struct fixture *f, uint64_t number)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->number = REQUEST_ID(0, number);
    ACTOR_SEND(f->apply, m);
}

static void cancel_snapshot(struct fixture *f, uint64_t number)
{
    struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, APPLY_SNAPSHOT_CANCEL, NULL);
    m->number = REQUEST_ID(0, number);
    ACTOR_SEND(f->apply, m);
}

static void expect_copy(struct fixture *f, uint32_t kind, uint64_t number)
{
    struct msg *m = harness_take(f->actors.snapshot);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->kind, kind);
    CU_ASSERT_EQUAL(kind == SNAPSHOT_BEGIN ? ((struct snapshot_request *)m)->number
                                           : ((struct snapshot_ack *)m)->number,
                    REQUEST_ID(0, number));
    msg_free_base(&m);
}

/* Does what the flush actor does with the next batch. Returns the last index in it. */
static uint64_t write_batch(struct fixture *f)
{
    struct flush_batch *batch = (struct flush_batch *)harness_find(f->actors.flush, FLUSH_BATCH);
    CU_ASSERT_PTR_NOT_NULL_FATAL(batch);
    CU_ASSERT_EQUAL_FATAL(kv_writer_write(f->writer, batch->batch), OK);
    uint64_t index = batch->batch->applied_index;
    struct apply_flushed *m = MSG_NEW(struct apply_flushed, APPLY_FLUSHED, NULL);
    m->batch_number = batch->batch->number;
    MSG_FREE(batch);
    ACTOR_SEND(f->apply, m);
    return index;
}

/* Requests for snapshots wait for kv.db. If the client leaves while its request waits, apply drops it. Later apply
 * sends the cancel on to the snapshot actor, so it never arrives before the request. */
static void copies_are_cancelled_where_they_are(void)
{
    struct fixture f;
    set_up(&f);
    apply_puts(&f, 1, 3);
    for (uint64_t i = 1; i <= 3; i++) {
        ask_snapshot(&f, i);
    }
    cancel_snapshot(&f, 2);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_PTR_NULL(harness_take(f.actors.snapshot));
    CU_ASSERT_EQUAL(write_batch(&f), 3);
    cancel_snapshot(&f, 3);
    ask_snapshot(&f, 4);
    cancel_snapshot(&f, 4);
    harness_round(f.apply, 2 * SECOND_US);
    expect_copy(&f, SNAPSHOT_BEGIN, 1);
    expect_copy(&f, SNAPSHOT_BEGIN, 3);
    expect_copy(&f, SNAPSHOT_CANCEL, 3);
    expect_copy(&f, SNAPSHOT_BEGIN, 4);
    expect_copy(&f, SNAPSHOT_CANCEL, 4);
    CU_ASSERT_PTR_NULL(harness_take(f.actors.snapshot));
    tear_down(&f);
}

/* ---- errors of the disk ------------------------------------------------------------------------------------ */

static void read_all(struct fixture *f)
{
    ask(f, 1, 0, 9 * SECOND_US);
}

static void put_one(struct fixture *f)
{
    apply_puts(f, 1, 1);
}

/* In a child process, drop a table of kv.db and then call ask_for. said: the last words of the process, which ends by
 * SIGABRT, because the actor_fatal of harness_runner.h does that. */
static void dies_of(void (*ask_for)(struct fixture *f), char *said, size_t size)
{
    int ends[2];
    CU_ASSERT_EQUAL_FATAL(pipe(ends), 0);
    pid_t child = fork();
    CU_ASSERT_TRUE_FATAL(child >= 0);
    if (child == 0) {
        struct fixture f;
        char path[TEST_PATH_MAX + 32];
        sqlite3 *person = NULL;
        set_up(&f);
        (void)dup2(ends[1], STDERR_FILENO);
        (void)fprintf(stderr, "%s\n", f.folder);
        (void)snprintf(path, sizeof(path), "%s/group-0/kv.db", f.folder);
        if (sqlite3_open_v2(path, &person, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK &&
            sqlite3_exec(person, "DROP VIEW kv_readable; DROP TABLE current", NULL, NULL, NULL) == SQLITE_OK) {
            ask_for(&f);
            harness_round(f.apply, 2 * SECOND_US);
        }
        _exit(0);
    }
    (void)close(ends[1]);
    size_t used = 0;
    ssize_t got = 0;
    while (used + 1 < size && (got = read(ends[0], said + used, size - 1 - used)) > 0) {
        used += (size_t)got;
    }
    said[used] = '\0';
    (void)close(ends[0]);
    int status = 0;
    CU_ASSERT_EQUAL(waitpid(child, &status, 0), child);
    CU_ASSERT_TRUE(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    char *end = strchr(said, '\n');
    CU_ASSERT_PTR_NOT_NULL_FATAL(end);
    *end = '\0';
    test_folder_remove(said);
    *end = '\n';
}

/* Trap 19: an entry that cannot be applied, or a read that cannot be answered, because of a damaged table ends the process. It
 * is neither skipped nor answered with less: the other nodes could. The process starts again, to fetch a copy. */
static void an_error_of_the_disk_is_the_end(void)
{
    char said[4096];
    char code[32];
    (void)snprintf(code, sizeof(code), "(exit code %d)", (int)EXIT_CODE_OK);
    dies_of(read_all, said, sizeof(said));
    CU_ASSERT_PTR_NOT_NULL(strstr(said, "no such table: current"));
    CU_ASSERT_PTR_NOT_NULL(strstr(said, code));
    dies_of(put_one, said, sizeof(said));
    CU_ASSERT_PTR_NOT_NULL(strstr(said, "no such table: current"));
    CU_ASSERT_PTR_NOT_NULL(strstr(said, code));
}

/* A serializable read asks for a revision that this node does not have. Raft finds out how far the cluster is; what is
 * still in the future then is refused. */
static void a_later_revision_is_asked_of_the_cluster(void)
{
    struct fixture f;
    set_up(&f);
    apply_puts(&f, 1, 3); /* revision 4 */
    const struct query later = {.key = view_of_text("k00000005"), .revision = 6, .serializable = true};
    for (uint64_t number = 1; number <= 2; number++) {
        struct read_request *m = MSG_NEW(struct read_request, APPLY_READ, count_read);
        m->request_id = REQUEST_ID(0, number);
        m->deadline_us = 9 * SECOND_US;
        m->query = query_create(&later);
        ACTOR_SEND(f.apply, m);
    }
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 0);
    struct read_request *first = (struct read_request *)harness_find(f.actors.raft, RAFT_READ);
    struct read_request *second = (struct read_request *)harness_find(f.actors.raft, RAFT_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(first);
    CU_ASSERT_PTR_NOT_NULL_FATAL(second);
    CU_ASSERT_TRUE(first->behind && first->query != NULL);

    /* The cluster has applied 5 entries: this node waits for them. */
    first->base.kind = APPLY_READ;
    first->read_index = 5;
    ACTOR_SEND(f.apply, first);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 0);
    apply_puts(&f, 4, 5);
    harness_round(f.apply, 2 * SECOND_US);
    struct client_reply *reply = (struct client_reply *)harness_find(f.actors.clients[0], CLIENT_REPLY);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_EQUAL(reply->result->error, OK);
    CU_ASSERT_EQUAL(reply->result->kv_count, 1);
    MSG_FREE(reply);

    /* The other one is not true yet although the cluster was asked. */
    second->query->revision = 100;
    second->base.kind = APPLY_READ;
    second->read_index = 5;
    ACTOR_SEND(f.apply, second);
    harness_round(f.apply, 2 * SECOND_US);
    reply = (struct client_reply *)harness_find(f.actors.clients[0], CLIENT_REPLY);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_EQUAL(reply->result->error, ERR_FUTURE_REVISION);
    MSG_FREE(reply);
    CU_ASSERT_PTR_NULL(harness_find(f.actors.raft, RAFT_READ));
    tear_down(&f);
}

/* A list of all keys, one per part, as request 1. */
static void send_list_in_parts(struct fixture *f, bool background)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ, count_read);
    m->request_id = REQUEST_ID(0, 1);
    m->deadline_us = 9 * SECOND_US;
    m->query = query_create(&(struct query){.key = view_of("", 1), .range_end = view_of("", 1)});
    m->parts = (struct kv_parts){.bytes_max = 1, .first_pairs_max = 1, .background = background};
    ACTOR_SEND(f->apply, m);
}

static void send_read_on(struct fixture *f, uint64_t number, uint64_t read_id, bool over)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, count_read);
    m->request_id = REQUEST_ID(0, number);
    m->deadline_us = 9 * SECOND_US;
    m->read_id = REQUEST_ID(0, read_id);
    m->over = over;
    ACTOR_SEND(f->apply, m);
}

static struct client_reply *read_on_at(struct fixture *f, uint64_t number, uint64_t read_id, bool over, uint64_t now_us)
{
    send_read_on(f, number, read_id, over);
    harness_round(f->apply, now_us);
    return (struct client_reply *)harness_find(f->actors.clients[0], CLIENT_REPLY);
}

static struct client_reply *read_on(struct fixture *f, uint64_t number, uint64_t read_id, bool over)
{
    return read_on_at(f, number, read_id, over, 2 * SECOND_US);
}

static bool has_come(struct client_reply *reply)
{
    bool come = reply != NULL;
    MSG_FREE(reply);
    return come;
}

static bool part_comes_at(struct fixture *f, uint64_t now_us)
{
    harness_round(f->apply, now_us);
    return has_come((struct client_reply *)harness_find(f->actors.clients[0], CLIENT_REPLY));
}

/* After a part of 1 ms, a read rests for 1 ms, but only in the background and if an entry has come meanwhile. */
static void a_background_read_gives_way_to_entries(void)
{
    const uint64_t start_us = 2 * SECOND_US;
    for (int background = 0; background <= 1; background++) {
        struct fixture f;
        set_up(&f);
        apply_puts(&f, 1, 9);
        send_list_in_parts(&f, background);
        CU_ASSERT(part_comes_at(&f, start_us));
        CU_ASSERT(has_come(read_on_at(&f, 2, 1, false, start_us)));
        CU_ASSERT(has_come(read_on_at(&f, 3, 1, false, start_us + 1000)));
        apply_puts(&f, 10, 10);
        CU_ASSERT_EQUAL(has_come(read_on_at(&f, 4, 1, false, start_us + 2000)), !background);
        CU_ASSERT_FALSE(part_comes_at(&f, start_us + 2999));
        CU_ASSERT_EQUAL(part_comes_at(&f, start_us + 3000), background);
        CU_ASSERT_PTR_NULL(read_on(&f, 5, 1, true));
        tear_down(&f);
    }
}

static void a_get_overtakes_the_next_part_of_a_list(void)
{
    enum { LIST = 1, PART, GET };
    struct fixture f;
    set_up(&f);
    apply_puts(&f, 1, 9);
    send_list_in_parts(&f, false);
    CU_ASSERT(part_comes_at(&f, 2 * SECOND_US));
    send_read_on(&f, PART, LIST, false);
    send_query(&f, &(struct query){.key = view_of_text("k00000005")}, GET, 9, 9 * SECOND_US);
    harness_round(f.apply, 2 * SECOND_US);
    for (uint64_t number = GET; number >= PART; number--) {
        struct client_reply *reply = (struct client_reply *)harness_find(f.actors.clients[0], CLIENT_REPLY);
        CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
        CU_ASSERT_EQUAL(reply->request_id, REQUEST_ID(0, number));
        MSG_FREE(reply);
    }
    tear_down(&f);
}

static int64_t held(struct fixture *f)
{
    struct flush_hold *m = (struct flush_hold *)harness_find(f->actors.flush, FLUSH_HOLD);
    if (m == NULL) {
        return 0;
    }
    int64_t revision = m->revision;
    MSG_FREE(m);
    return revision;
}

/* Parts come when they are asked for. Flush hears of the revision that is read when it is compacted, and again when the
 * client has gone. */
static void an_answer_in_parts(void)
{
    struct fixture f;
    set_up(&f);
    apply_puts(&f, 1, 9); /* revision 10 */
    send_list_in_parts(&f, false);
    harness_round(f.apply, 2 * SECOND_US);
    struct client_reply *reply = (struct client_reply *)harness_find(f.actors.clients[0], CLIENT_REPLY);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_TRUE(reply->result->partial);
    MSG_FREE(reply);
    CU_ASSERT_EQUAL(held(&f), 0);

    apply_puts(&f, 10, 11);
    apply_compaction(&f, 12, 12, false);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_EQUAL(held(&f), 10);
    reply = read_on(&f, 2, 1, false);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_EQUAL(reply->result->kv_count, 1);
    CU_ASSERT_TRUE(reply->result->partial);
    CU_ASSERT_EQUAL(reply->result->revision, 10);
    MSG_FREE(reply);
    CU_ASSERT_PTR_NULL(read_on(&f, 3, 1, true));
    CU_ASSERT_EQUAL(held(&f), INT64_MAX);
    CU_ASSERT_PTR_NULL(read_on(&f, 4, 1, false)); /* of a read that is over */
    tear_down(&f);
}

/* In a partitioned cluster a status visits the groups, and each adds its part. Only its own group has the index. */
static void a_status_is_added_up(void)
{
    struct fixture f;
    set_up(&f);
    apply_puts(&f, 1, 9);
    harness_round(f.apply, 2 * SECOND_US);
    for (uint32_t group = 0; group < 2; group++) {
        struct node_status *m = MSG_NEW(struct node_status, APPLY_STATUS, NULL);
        m->group = group;
        m->request_id = 1;
        m->revision = group == 0 ? 5 : 50;
        m->applied_index = 3;
        m->db_file_bytes = 1000000;
        ACTOR_SEND(f.apply, m);
        harness_round(f.apply, 2 * SECOND_US);
        m = (struct node_status *)harness_find(f.actors.clients[0], CLIENT_STATUS);
        CU_ASSERT_PTR_NOT_NULL_FATAL(m);
        CU_ASSERT_EQUAL(m->revision, group == 0 ? 10 : 50);
        CU_ASSERT_EQUAL(m->applied_index, group == 0 ? 9 : 3);
        CU_ASSERT_TRUE(m->db_file_bytes > 1000000);
        MSG_FREE(m);
    }
    tear_down(&f);
}

static void apply_one(struct fixture *f, uint64_t index, enum entry_type type, struct view data)
{
    struct apply_entries *m = MSG_NEW(struct apply_entries, APPLY_ENTRIES, release_apply_entries);
    const struct entry e = {.index = index, .term = 1, .type = type, .data = data};
    m->entries = entries_create(1, data.size);
    entries_add(m->entries, &e);
    ACTOR_SEND(f->apply, m);
    harness_round(f->apply, 2 * SECOND_US);
}

static void apply_command(struct fixture *f, uint64_t index, const struct command *c)
{
    uint8_t encoded[64];
    command_encode(c, encoded);
    apply_one(f, index, ENTRY_COMMAND, view_of(encoded, command_size(c)));
}

/* The raft actor hears of these facts. */
static void expect_sequencer_state(struct fixture *f, int64_t bound, uint64_t term)
{
    struct raft_sequencer_state *facts =
        (struct raft_sequencer_state *)harness_find(f->actors.raft, RAFT_SEQUENCER_STATE);
    CU_ASSERT_PTR_NOT_NULL_FATAL(facts);
    CU_ASSERT_EQUAL(facts->bound, bound);
    CU_ASSERT_EQUAL_FATAL(facts->leader_count, term != 0);
    CU_ASSERT(term == 0 || (facts->leaders[0].group == 3 && facts->leaders[0].term == term));
    MSG_FREE(facts);
}

/* Group 0 of a partitioned cluster: the raft actor hears what the sequencer needs, at the start and after each change. */
static void the_sequencer_hears_what_is_applied(void)
{
    struct fixture f;
    set_up(&f);
    apply_puts(&f, 1, 1);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_PTR_NULL(harness_find(f.actors.raft, RAFT_SEQUENCER_STATE));
    f.actors.groups = harness_receiver();
    harness_started(f.apply, 2 * SECOND_US);
    expect_sequencer_state(&f, 0, 0);

    struct configuration *c = mem_zalloc(sizeof(*c));
    struct buffer encoded = {0};
    *c = (struct configuration){.cluster_id = 5, .count = 1, .feature_level = FEATURE_LEVEL_PARTITIONS};
    c->members[0] = (struct member){.id = 1, .name = "n1", .voter_incoming = true, .voter_outgoing = true};
    configuration_encode(c, &encoded);
    apply_one(&f, 2, ENTRY_CONFIG, view_of(encoded.data, encoded.size));
    buffer_free(&encoded);
    mem_free(c);
    apply_command(&f, 3, &(struct command){.op = COMMAND_BOUND, .revision = 100});
    expect_sequencer_state(&f, 100, 0);
    apply_command(&f, 4, &(struct command){.op = COMMAND_LEADER, .group = 3, .term = 8});
    expect_sequencer_state(&f, 100, 8);
    apply_puts(&f, 5, 5);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_PTR_NULL(harness_find(f.actors.raft, RAFT_SEQUENCER_STATE));
    actor_destroy(f.actors.groups);
    tear_down(&f);
}

/* The put must refer to the tombstone of its key, but it does not wait until that has a number. */
static void a_deletion_is_answered_after_a_put_of_its_last_key(void)
{
    struct fixture f;
    uint8_t bytes[64];
    const struct command all = {.op = COMMAND_DELETE_RANGE, .key = view_of_text("k"), .range_end = view_of_text("l")};
    set_up(&f);
    apply_puts(&f, 1, 9000);
    command_encode(&all, bytes);
    struct apply_entries *m = MSG_NEW(struct apply_entries, APPLY_ENTRIES, release_apply_entries);
    const struct entry own = {.index = 9001,
                              .term = 1,
                              .type = ENTRY_COMMAND,
                              .origin = 7,
                              .request_id = REQUEST_ID(0, 1),
                              .data = view_of(bytes, command_size(&all))};
    m->entries = entries_create(1, sizeof(bytes));
    entries_add(m->entries, &own);
    ACTOR_SEND(f.apply, m);
    harness_round(f.apply, SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 0);
    apply_command(&f, 9002, &(struct command){.op = COMMAND_PUT, .key = view_of_text("k00009000")});
    harness_round(f.apply, SECOND_US);
    CU_ASSERT_EQUAL(answers(&f), 0);
    for (int slice = 0; slice < 9; slice++) {
        harness_round(f.apply, SECOND_US);
    }
    CU_ASSERT_EQUAL(answers(&f), 1);
    tear_down(&f);
}

static void age_and_size_of_a_batch_follow_the_last_write(void)
{
    static const struct config automatic = {.kv = {.flush_interval_ms = 0}};
    static const uint64_t age_ms[] = {500, 2500, 1500, 2500, 800, 500}, took_ms[] = {100, 1000, 1, 100, 1, 1};
    static const uint64_t changes_max[] = {20000, 40000, 60000, 20000, 60000, 60000};
    static const uint64_t pages[] = {5000, 100, 30000, 99, 1, 1};
    struct fixture f;
    uint64_t now_us = SECOND_US;
    set_up_with(&f, &automatic);
    for (size_t i = 0; i < ARRAY_COUNT(age_ms); i++) {
        apply_puts(&f, i + 1, i + 1);
        harness_round(f.apply, now_us);
        now_us += age_ms[i] * 1000;
        CU_ASSERT_EQUAL_FATAL(f.apply->deadline_us, now_us);
        CU_ASSERT_EQUAL(kv_limits_of(f.kv)->batch_changes_max, changes_max[i]);
        harness_round(f.apply, now_us);
        struct apply_flushed *done = MSG_NEW(struct apply_flushed, APPLY_FLUSHED, NULL);
        done->batch_number = i + 1;
        done->changes = 10000;
        done->pages = pages[i];
        ACTOR_SEND(f.apply, done);
        now_us += took_ms[i] * 1000;
    }
    tear_down(&f);
}

static void ask_to_stop(struct fixture *f)
{
    harness_running = f->apply;
    f->apply->ops->stop(f->apply->self, 2 * SECOND_US);
    harness_round(f->apply, 2 * SECOND_US);
}

static void tell_stall(struct fixture *f)
{
    struct msg *m = MSG_NEW(struct msg, APPLY_FLUSH_STALLED, NULL);
    actor_send_base(f->apply, &m);
    harness_round(f->apply, 2 * SECOND_US);
}

/* The flush actor has entries 1 to 3. Entries 4 and 5 are in no batch yet. */
static void set_up_with_a_batch_under_way(struct fixture *f)
{
    set_up(f);
    apply_puts(f, 1, 3);
    ask_snapshot(f, 1);
    harness_round(f->apply, 2 * SECOND_US);
    apply_puts(f, 4, 5);
    harness_round(f->apply, 2 * SECOND_US);
}

static void a_stop_waits_until_all_is_written(void)
{
    struct fixture f;
    set_up_with_a_batch_under_way(&f);
    ask_to_stop(&f);
    CU_ASSERT_FALSE(f.apply->stopped);
    CU_ASSERT_EQUAL(write_batch(&f), 3);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_FALSE(f.apply->stopped);
    CU_ASSERT_EQUAL(write_batch(&f), 5);
    harness_round(f.apply, 2 * SECOND_US);
    CU_ASSERT_TRUE(f.apply->stopped);
    tear_down(&f);
}

static void a_stop_does_not_wait_for_a_stalled_batch(void)
{
    struct fixture f;
    set_up_with_a_batch_under_way(&f);
    tell_stall(&f);
    CU_ASSERT_FALSE(f.apply->stopped);
    ask_to_stop(&f);
    CU_ASSERT_TRUE(f.apply->stopped);
    tear_down(&f);
}

static void only_a_stall_that_lasts_ends_the_wait_of_a_stop(void)
{
    struct fixture f;
    set_up_with_a_batch_under_way(&f);
    tell_stall(&f);
    CU_ASSERT_EQUAL(write_batch(&f), 3);
    harness_round(f.apply, 2 * SECOND_US);
    ask_to_stop(&f);
    CU_ASSERT_FALSE(f.apply->stopped);
    tell_stall(&f);
    CU_ASSERT_TRUE(f.apply->stopped);
    tear_down(&f);
}

/* A batch is due, but raft.db has its entries only with persist 7. */
static void set_up_ahead_of_the_log(struct fixture *f)
{
    set_up(f);
    struct apply_entries *m = puts_of(1, 3);
    m->sequence = 7;
    ACTOR_SEND(f->apply, m);
    ask_snapshot(f, 1);
    harness_round(f->apply, 2 * SECOND_US);
    CU_ASSERT_EQUAL(kv_applied_index(f->kv), 3);
    struct msg *await = harness_find(f->actors.log, LOG_AWAIT);
    CU_ASSERT_PTR_NOT_NULL_FATAL(await);
    CU_ASSERT_EQUAL(((struct log_sequence *)await)->sequence, 7);
    msg_free_base(&await);
}

/* Returns whether a batch goes to flush when the log has written up to this persist. */
static bool flushes_when_logged(struct fixture *f, uint64_t sequence)
{
    struct log_sequence *logged = MSG_NEW(struct log_sequence, APPLY_LOGGED, NULL);
    logged->sequence = sequence;
    ACTOR_SEND(f->apply, logged);
    harness_round(f->apply, 2 * SECOND_US);
    struct msg *batch = harness_find(f->actors.flush, FLUSH_BATCH);
    bool flushes = batch != NULL;
    msg_free_base(&batch);
    return flushes;
}

/* Trap 70 */
static void a_batch_waits_for_the_log(void)
{
    struct fixture f;
    set_up_ahead_of_the_log(&f);
    CU_ASSERT_FALSE(flushes_when_logged(&f, 6));
    CU_ASSERT_TRUE(flushes_when_logged(&f, 7));
    tear_down(&f);
}

static void a_stop_does_not_wait_for_a_stalled_log(void)
{
    struct fixture f;
    set_up_ahead_of_the_log(&f);
    ask_to_stop(&f);
    CU_ASSERT_TRUE(f.apply->stopped);
    CU_ASSERT_PTR_NULL(harness_find(f.actors.flush, FLUSH_BATCH));
    tear_down(&f);
}

/* Raft shows the times and the report about backups. A client that has changed them must find them there at once. */
static void raft_hears_of_times_before_the_client(void)
{
    struct fixture f;
    static struct configuration c = {
        .cluster_id = 5,
        .count = 1,
        .feature_level = FEATURE_LEVEL_0_3,
        .members = {{.id = 1, .name = "n1", .voter_incoming = true, .voter_outgoing = true}}};
    struct buffer members = {0};
    struct bytes mark = command_bytes(&(struct command){.op = COMMAND_TIME, .revision = 1, .time_ms = 1000});
    struct apply_entries *m = MSG_NEW(struct apply_entries, APPLY_ENTRIES, release_apply_entries);
    set_up(&f);
    configuration_encode(&c, &members);
    m->entries = entries_create(2, members.size + mark.size);
    entries_add(
        m->entries,
        &(struct entry){.index = 1, .term = 1, .type = ENTRY_CONFIG, .data = view_of(members.data, members.size)});
    entries_add(m->entries, &(struct entry){.index = 2,
                                            .term = 1,
                                            .type = ENTRY_COMMAND,
                                            .origin = 7,
                                            .request_id = REQUEST_ID(0, 1),
                                            .data = bytes_view(&mark)});
    struct actor *client = f.actors.clients[0];
    f.actors.clients[0] = f.actors.raft; /* one inbox shows the order */
    ACTOR_SEND(f.apply, m);
    harness_round(f.apply, SECOND_US);
    struct msg *times = harness_find(f.actors.raft, RAFT_TIMES);
    CU_ASSERT_PTR_NOT_NULL(times);
    CU_ASSERT_EQUAL(answers(&f), 1);
    f.actors.clients[0] = client;
    msg_free_base(&times);
    bytes_free(&mark);
    buffer_free(&members);
    tear_down(&f);
}

SUITE("node: apply actor", TEST(a_deletion_is_answered_after_a_put_of_its_last_key),
      TEST(age_and_size_of_a_batch_follow_the_last_write), TEST(a_status_is_added_up),
      TEST(a_later_revision_is_asked_of_the_cluster), TEST(an_answer_in_parts),
      TEST(a_background_read_gives_way_to_entries), TEST(an_error_of_the_disk_is_the_end),
      TEST(copies_are_cancelled_where_they_are), TEST(physical_compactions_wait),
      TEST(the_sequencer_hears_what_is_applied), TEST(waits_for_its_index_or_its_time), TEST(large_answers_need_credit),
      TEST(gathered_reads_are_answered_in_their_round), TEST(late_reads_are_not_worked_on),
      TEST(raft_hears_of_times_before_the_client), TEST(a_batch_waits_for_the_log),
      TEST(a_stop_does_not_wait_for_a_stalled_log), TEST(a_stop_waits_until_all_is_written),
      TEST(a_stop_does_not_wait_for_a_stalled_batch), TEST(only_a_stall_that_lasts_ends_the_wait_of_a_stop),
      TEST(a_get_overtakes_the_next_part_of_a_list))
