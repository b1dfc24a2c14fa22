/* SPDX-License-Identifier: Apache-2.0 */
/*
 * workload.c: see workload.h. It writes the frames of HTTP/2 itself, so that all instructions of nghttp2 and protobuf-c
 * belong to the node. A failed call has no message, so the size of the answers shows that each call succeeded.
 */
#include "workload.h"

#include "base.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define KEYS        1000
#define KEY_BYTES   8
#define VALUE_BYTES 256
#define RANGE_KEYS  100
#define WATCHERS    50
#define START_STEPS 5000 /* the node listens for a cluster, creates one and elects itself */
#define FLUSH_STEPS 2600 /* after writes: they reach kv.db, and the log is trimmed */
#define STEPS_MAX   100000

#define FRAME_HEADER_BYTES 9
enum { FRAME_DATA = 0, FRAME_HEADERS = 1, FRAME_SETTINGS = 4, FRAME_WINDOW_UPDATE = 8 };
enum { END_STREAM = 1, END_HEADERS = 4 };

enum request { PUT, GET, GET_SERIALIZABLE, GET_RANGE, GET_ACROSS, DELETE, WATCH, PUT_WATCHED };

/* A phase with the name "start" prepares the next ones, and has no row. */
struct phase {
    const char *name;
    enum request request;
    unsigned count, at_once;
    size_t answer_bytes_min;
};

static const struct phase one_group[] = {
    {"start", PUT, KEYS, 50, 20},
    {"put, 50 at once", PUT, 5000, 50, 20},
    {"put, alone", PUT, 500, 1, 20},
    {"linearizable read, 50 at once", GET, 5000, 50, VALUE_BYTES},
    {"linearizable read, alone", GET, 1000, 1, VALUE_BYTES},
    {"serializable read, 50 at once", GET_SERIALIZABLE, 5000, 50, VALUE_BYTES},
    {"range of 100 keys", GET_RANGE, 100, 1, (RANGE_KEYS * VALUE_BYTES)},
    {"delete, 50 at once", DELETE, KEYS, 50, 20},
    {"start", WATCH, WATCHERS, WATCHERS, 20},
    {"watch event, 50 watchers", PUT_WATCHED, 200, 1, (WATCHERS * VALUE_BYTES)},
    {0},
};

/* The second partition begins at key KEYS / 2 (count.py). */
static const struct phase two_partitions[] = {
    {"start", PUT, KEYS, 50, 20},
    {"partitions: put, 50 at once", PUT, 2000, 50, 20},
    {"partitions: put, alone", PUT, 500, 1, 20},
    {"partitions: read, 50 at once", GET, 2000, 50, VALUE_BYTES},
    {"partitions: read, alone", GET, 500, 1, VALUE_BYTES},
    {"partitions: range over two", GET_ACROSS, 100, 1, (RANGE_KEYS * VALUE_BYTES)},
    {"start", WATCH, WATCHERS, WATCHERS, 20},
    {"partitions: watch event", PUT_WATCHED, 200, 1, (WATCHERS * VALUE_BYTES)},
    {0},
};

static const struct phase *phase;
static unsigned steps, pause_steps = START_STEPS, sent, answered;
static size_t answer_bytes;
static uint32_t next_stream = 1;
static int fd = -1;
static struct buffer in, out, payload;

static bool is_put(void)
{
    return phase->request == PUT || phase->request == PUT_WATCHED;
}

static void put_number(struct buffer *to, size_t value, unsigned bytes)
{
    uint8_t *at = buffer_extend(to, bytes);
    for (unsigned i = 0; i < bytes; i++) {
        at[i] = (uint8_t)(value >> (8 * (bytes - 1 - i)));
    }
}

/* Moves `payload` to `out`. */
static void put_frame(unsigned type, unsigned flags, uint32_t stream)
{
    put_number(&out, payload.size << 16 | type << 8 | flags, 5);
    put_number(&out, stream, 4);
    buffer_append(&out, payload.data, payload.size);
    payload.size = 0;
}

static void open_window(uint32_t stream)
{
    put_number(&payload, 1u << 30, 4);
    put_frame(FRAME_WINDOW_UPDATE, 0, stream);
}

/* A field that enters HPACK's table. name: its index in the static table of RFC 7541. */
static void put_field(unsigned name, const char *value)
{
    put_number(&payload, (0x40 | name) << 8 | strlen(value), 2);
    buffer_append(&payload, value, strlen(value));
}

static void put_header(void)
{
    put_number(&payload, 0x8386, 2); /* POST, http */
    if (sent > 0) {
        put_number(&payload, 0xc0bfbe, 3); /* the three newest fields of the table */
    } else {
        put_field(1, "localhost");
        put_field(4, is_put()                   ? "/etcdserverpb.KV/Put"
                     : phase->request == WATCH  ? "/etcdserverpb.Watch/Watch"
                     : phase->request == DELETE ? "/etcdserverpb.KV/DeleteRange"
                                                : "/etcdserverpb.KV/Range");
        put_field(31, "application/grpc");
    }
    put_frame(FRAME_HEADERS, END_HEADERS, next_stream);
}

static void put_key(unsigned field, unsigned number)
{
    put_number(&payload, (field << 3 | 2) << 8 | KEY_BYTES, 2);
    put_number(&payload, number, KEY_BYTES);
}

static void put_message(void)
{
    unsigned key = sent * 7 % (phase->request == GET_RANGE ? KEYS - RANGE_KEYS : KEYS);
    put_number(&payload, 0, 5); /* gRPC's prefix; the size follows below */
    if (phase->request == GET_ACROSS) {
        key = KEYS / 2 - 1 - key % (RANGE_KEYS - 1);
    } else if (phase->request == WATCH) {
        put_number(&payload, 0x0a00 | 2 * (2 + KEY_BYTES), 2); /* create_request, with two keys */
        key = 0;
    }
    put_key(1, key);
    if (is_put()) {
        put_number(&payload, 0x128002, 3); /* value, 256 bytes */
        memset(buffer_extend(&payload, VALUE_BYTES), 'v', VALUE_BYTES);
    } else if (phase->request == GET_SERIALIZABLE) {
        put_number(&payload, 0x3801, 2);
    } else if (phase->request == GET_RANGE || phase->request == GET_ACROSS) {
        put_key(2, key + RANGE_KEYS);
    } else if (phase->request == WATCH) {
        put_key(2, KEYS);
    }
    payload.data[3] = (uint8_t)((payload.size - 5) >> 8);
    payload.data[4] = (uint8_t)(payload.size - 5);
    put_frame(FRAME_DATA, phase->request == WATCH ? 0 : END_STREAM, next_stream);
    if (phase->request == WATCH) {
        open_window(next_stream);
    }
}

static void connect_to(int listening_fd)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    struct sockaddr_un address;
    socklen_t size = sizeof(address);
    ASSERT(getsockname(listening_fd, (struct sockaddr *)&address, &size) == 0);
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    ASSERT(connect(fd, (const struct sockaddr *)&address, size) == 0);
    buffer_append(&out, preface, sizeof(preface) - 1);
    put_frame(FRAME_SETTINGS, 0, 0);
    open_window(0);
}

static void take_answers(void)
{
    static uint8_t bytes[1 << 16];
    ssize_t got = read(fd, bytes, sizeof(bytes));
    ASSERT(got != 0);
    buffer_append(&in, bytes, got > 0 ? (size_t)got : 0);
    size_t at = 0;
    while (at + FRAME_HEADER_BYTES <= in.size) {
        const uint8_t *frame = in.data + at;
        size_t size = (size_t)frame[0] << 16 | (size_t)frame[1] << 8 | frame[2];
        if (at + FRAME_HEADER_BYTES + size > in.size) {
            break;
        }
        answer_bytes += frame[3] == FRAME_DATA ? size : 0;
        bool ends = frame[3] == FRAME_HEADERS && (frame[4] & END_STREAM) != 0;
        answered += (phase->request == WATCH ? frame[3] == FRAME_DATA : ends) ? 1 : 0;
        at += FRAME_HEADER_BYTES + size;
    }
    buffer_consume(&in, at);
}

__attribute__((noinline)) void workload_phase_ended(void)
{
    printf("%u %s\n", phase->count * (phase->request == PUT_WATCHED ? WATCHERS : 1), phase->name);
    (void)fflush(stdout);
}

void workload_step(int listening_fd)
{
    ASSERT(++steps < STEPS_MAX);
    if (pause_steps > 0) {
        pause_steps--;
        return;
    }
    if (fd < 0) {
        phase = getenv("WORKLOAD_PARTITIONS") != NULL ? two_partitions : one_group;
        connect_to(listening_fd);
    }
    if (answered == phase->count) {
        take_answers(); /* the last events */
        ASSERT(answer_bytes >= answered * phase->answer_bytes_min);
        workload_phase_ended();
        if ((++phase)->name == NULL) {
            _exit(0);
        }
        answer_bytes = sent = answered = 0;
    }
    take_answers();
    if (answered == phase->count) {
        pause_steps = is_put() || phase->request == DELETE ? FLUSH_STEPS : 0;
    } else if (answered == sent) {
        for (unsigned i = 0; i < phase->at_once; i++, sent++, next_stream += 2) {
            put_header();
            put_message();
        }
        ASSERT(write(fd, out.data, out.size) == (ssize_t)out.size);
        out.size = 0;
    }
}
