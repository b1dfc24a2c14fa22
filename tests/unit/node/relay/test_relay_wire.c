/* SPDX-License-Identifier: Apache-2.0 */
/* Messages between relays arrive as they were sent, and damaged ones do no harm. Their stream has no repetitions and no gaps. */
#include "suite.h"

#include "node/relay/relay_stream.h"
#include "node/relay/relay_wire.h"

#include <string.h>

/* Takes the message. Also decodes each beginning of its bytes, and the bytes with each one changed. */
static void *travel(struct msg *m, bool answer)
{
    struct buffer bytes = {0};
    relay_wire_encode(m, 1000, &bytes);
    msg_free_base(&m);
    for (size_t i = 0; i < bytes.size; i++) {
        CU_ASSERT_PTR_NULL(relay_wire_decode(view_of(bytes.data, i), answer, 0, NULL));
        bytes.data[i] ^= 0x55;
        m = relay_wire_decode(view_of(bytes.data, bytes.size), answer, 0, NULL);
        msg_free_base(&m);
        bytes.data[i] ^= 0x55;
    }
    CU_ASSERT_PTR_NULL(relay_wire_decode(view_of(bytes.data, bytes.size), !answer, 0, NULL));
    m = relay_wire_decode(view_of(bytes.data, bytes.size), answer, 50000, NULL);
    buffer_free(&bytes);
    ASSERT(m != NULL);
    return m;
}

static void a_read_keeps_the_time_that_is_left(void)
{
    struct read_request *m = MSG_NEW(struct read_request, RAFT_READ, release_read_request);
    m->deadline_us = 1700;
    m->query = query_create(&(struct query){.key = view_of_text("k"), .revision = -1, .keys_only = true});
    m = travel(&m->base, false);
    CU_ASSERT_EQUAL(m->deadline_us, 50700);
    CU_ASSERT(view_equal(m->query->key, view_of_text("k")) && m->query->revision == -1 && m->query->keys_only);
    MSG_FREE(m);
}

static void the_result_of_a_transaction_is_a_tree(void)
{
    struct client_reply *m = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
    struct result *r = m->result = result_create();
    for (int depth = 0; depth < 2; depth++) {
        r->response_count = 2;
        r->responses = mem_zalloc(2 * sizeof(r->responses[0]));
        r = r->responses[depth].result = result_create();
    }
    r->error = ERR_COMPACTED;
    result_add(r, &(struct key_value){.value = view_of_text("v"), .lease = INT64_MIN}, false);
    m = travel(&m->base, true);
    r = m->result->responses[0].result->responses[1].result;
    CU_ASSERT(r->error == ERR_COMPACTED && r->kv_count == 1 && r->kvs[0].lease == INT64_MIN);
    CU_ASSERT_PTR_NULL(m->result->responses[1].result);
    MSG_FREE(m);
}

/* Another name would reach a node of a released version as ERR_TIMEOUT, and it would not repeat a refused write. */
static void errors_keep_their_released_names(void)
{
    static const struct {
        enum err error;
        const char *name;
    } cases[] = {{ERR_PREPARED, "ERR_TAKEN"}, {ERR_ABORTED, "ERR_GIVEN_UP"}, {ERR_DECIDED, "ERR_DECIDED"}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct client_reply *m = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
        struct buffer bytes = {0};
        m->error = cases[i].error;
        relay_wire_encode(&m->base, 0, &bytes);
        CU_ASSERT_PTR_NOT_NULL(memmem(bytes.data, bytes.size, cases[i].name, strlen(cases[i].name)));
        buffer_free(&bytes);
        m = travel(&m->base, true);
        CU_ASSERT_EQUAL(m->error, cases[i].error);
        MSG_FREE(m);
    }
}

static void an_event_needs_no_previous_value(void)
{
    struct client_watch *m = MSG_NEW(struct client_watch, CLIENT_WATCH, release_client_watch);
    const uint32_t not_read = WATCH_PREVIOUS_NONE - 1;
    m->batch = mem_zalloc(sizeof(*m->batch));
    event_block_add(&m->batch->events, &(struct kv_history){.key = view_of_text("k"), .change = 77});
    m->batch->previous_of = mem_dup(&not_read, sizeof(not_read));
    m = travel(&m->base, true);
    CU_ASSERT(m->batch->events.items[0].change == 77 && m->batch->previous_of[0] == WATCH_PREVIOUS_NONE);
    MSG_FREE(m);
}

/* Delivers each part so many times. */
static void carry(struct relay_stream *from, struct relay_stream *to, int times)
{
    struct raft_message part;
    while (relay_stream_next_part(from, &part)) {
        for (int i = 0; i < times; i++) {
            relay_stream_take_part(to, &part);
        }
        raft_message_free(&part);
    }
}

static void write_record(struct relay_stream *s, struct view record)
{
    size_t start = relay_stream_begin_record(s);
    buffer_append(&s->out, record.data, record.size);
    relay_stream_end_record(s, start);
}

static void a_stream_has_a_window_and_ends_at_a_gap(void)
{
    static const uint8_t large[RELAY_WINDOW_BYTES + 1];
    struct relay_stream client = {0}, server = {.serves = true};
    struct view record = {0};
    write_record(&client, view_of(large, sizeof(large)));
    carry(&client, &server, 2);
    CU_ASSERT_FALSE(relay_stream_read(&server, &record));
    carry(&server, &client, 2);
    carry(&client, &server, 2);
    CU_ASSERT(relay_stream_read(&server, &record) && record.size == sizeof(large));
    CU_ASSERT_FALSE(relay_stream_read(&server, &record));
    for (int times = 0; times < 2; times++) {
        write_record(&client, view_of_text("x"));
        carry(&client, &server, times);
    }
    CU_ASSERT_FALSE(relay_stream_read(&server, &record));
    carry(&server, &client, 1);
    CU_ASSERT(server.over && client.over);
}

SUITE("relay wire", TEST(a_read_keeps_the_time_that_is_left), TEST(the_result_of_a_transaction_is_a_tree),
      TEST(errors_keep_their_released_names), TEST(an_event_needs_no_previous_value),
      TEST(a_stream_has_a_window_and_ends_at_a_gap))
