/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bench.h: puts load on any etcd v3 server: one thread, many connections, many calls at the same time. A *kind* makes
 * the requests (bench_kinds.c, bench_keep_alive.c, bench_watch.c). The loop (bench_load.c) decides when they are sent
 * and measures them. bench_command.c reads the command line and prints the result.
 *
 * There are two kinds of loop. Closed: a call starts when the one before has ended, so a slow server gets fewer
 * requests. Open (--rate): call n is due at n / rate, even if earlier calls have not ended. If all calls are in use it
 * waits, and its latency still counts from the time it was due. So a pause of the server shows in every call that it
 * delays.
 *
 * A closed loop counts the calls that ended between warm-up and end. An open loop counts those that were due then,
 * however late they ended.
 *
 * Invariants
 *  1. A call is in use or in the list of free calls; `ended` <= `begun`.
 *  2. A run ends after --requests or --duration, after BENCH_IDLE_MS_MAX without an answer, or by a signal.
 */
#ifndef HOLDFAST_CLI_BENCH_H
#define HOLDFAST_CLI_BENCH_H

#include "cli/arguments.h"
#include "cli/connection/grpc_channel.h"
#include "cli/output/listing.h"

#include <poll.h>

#define BENCH_OPERATIONS_MAX 100
#define BENCH_IDLE_MS_MAX    30000    /* the run ends after this time without any answer */
#define BENCH_SAMPLES_MAX    80000000 /* the most latencies that are kept; later calls are only counted */
#define BENCH_PREFIX         "bench/"
#define BENCH_WATCHED_PREFIX "watched/"
#define BENCH_WATCHED_END    "watched0" /* range end of the watched prefix */
#define BENCH_KEY_SIZE_MAX   32
#define BENCH_FIRST_LEASE    INT64_C(0x62656e6300000000) /* id of the first lease */

struct bench_options {
    uint32_t connections, streams, keys, first_key, value_bytes;
    uint32_t rate;                    /* calls a second of an open loop; 0: a closed loop */
    uint32_t duration_ms, warm_up_ms; /* duration 0: the run ends after `requests` */
    uint32_t operations, watchers;
    bool hold;
    uint64_t requests, seed;
};

/* Latencies, in microseconds. Zero-initialised is empty. */
struct bench_samples {
    uint32_t *us;
    size_t count, capacity;
};

struct bench_quantiles {
    uint32_t p50, p99, p999, most; /* 0 without samples */
};

struct bench;

struct bench_call {
    struct bench *bench;
    struct grpc_channel *channel;
    struct bench_call *next_free;
    struct grpc_call *stream; /* keep-alive: stays open; NULL after its end */
    bool under_way;
    uint64_t due_us;        /* when it began, or was due to begin */
    uint64_t number;        /* index of the request in this run */
    uint64_t key;           /* index of its key */
    int64_t known_revision; /* swap: mod revision of the key in the last answer */
};

struct bench_kind {
    const char *name;
    bool open_loop; /* takes --rate */
    /* Send the request of a call. bench_call_ended is called at its end. */
    void (*begin)(struct bench *bench, struct bench_call *call);
    /* Check a unary call's answer, whose status is OK. Return what is wrong with it, or NULL. The function may be
     * NULL: then answers are not read. */
    const char *(*answered)(struct bench *bench, struct bench_call *call, struct view body);
};

struct bench {
    const struct cli_arguments *arguments;
    const struct bench_options *options;
    const struct bench_kind *kind;
    /* The first options->connections carry the calls, the others the watchers, if any. */
    struct grpc_channel **channels;
    struct pollfd *ready; /* one for each channel, then one for signals */
    size_t channel_count;
    int signal_fd;
    bool interrupted; /* SIGINT or SIGTERM arrived: start no more calls */
    struct bench_call *calls, *free;
    size_t call_count;
    struct bench_watchers *watchers; /* watch */
    uint64_t random_state;
    uint8_t *value; /* options->value_bytes */
    FILE *log;

    uint64_t began_us, count_from_us, end_us; /* end_us UINT64_MAX: ends after a number of calls */
    uint64_t begun, ended, failed;
    uint64_t counted, last_counted_us; /* successful calls in the measured time */
    uint64_t swaps, swaps_counted;     /* transactions whose comparison held */
    struct bench_samples samples;
    char first_failure[GRPC_ANSWER_TEXT_MAX + 1];
};

uint64_t bench_now_us(void);

void bench_sample(struct bench_samples *samples, uint64_t took_us);
/* Sorts the samples, and returns their quantiles. */
struct bench_quantiles bench_quantiles_of(struct bench_samples *samples);
/* Wait for channels with work, at most this long (UINT64_MAX: without limit), and do the work. */
void bench_poll(struct bench *bench, uint64_t wait_us);
/* Run the kind's calls to the end, or until a signal. False if some calls never ended. */
bool bench_run(struct bench *bench);
/* A call has ended. failure: the reason, or NULL after success. again: the call can be used for another request. */
void bench_call_ended(struct bench_call *call, const char *failure, bool again);
/* Whether a call counts for the result. An open loop goes by when the call was due, a closed loop by when it ended. */
bool bench_counts(const struct bench *bench, uint64_t due_us, uint64_t now_us);
/* Start a unary call with this message. */
void bench_unary(struct bench_call *call, enum method_kind method, const ProtobufCMessage *message);
/* Write the key with this number, for watchers or other loads. Return its size in bytes. */
size_t bench_key(bool watched, uint64_t number, char out[BENCH_KEY_SIZE_MAX]);
/* Processor time of this process, in seconds. */
double bench_processor_s(void);

extern const struct bench_kind bench_put, bench_get, bench_txn, bench_swap, bench_grant, bench_keep_alive,
    bench_watched_put;

/* Streams with watchers on them (bench_watch.c): on one prefix (--prefix) or one key each. */
struct bench_watchers;
/* Create options->watchers, spread over `streams` streams on each of these channels, and wait until all exist.
 * Sets bench->watchers. False after an error, which has been printed. */
bool bench_watchers_open(struct bench *bench, struct grpc_channel **channels, size_t channel_count);
/* Note a put on that key: its events are now expected. */
void bench_watchers_expect(struct bench_watchers *watchers, uint64_t key);
/* After the puts: wait for every event. False if events are missing or came twice, which has been printed. */
bool bench_watchers_drain(struct bench *bench);
/* Print how fast the watchers were created. */
void bench_watchers_print_created(const struct bench *bench);
/* Print the events' figures as a line of text, or as fields of the open object if the listing is JSON. */
void bench_watchers_print(const struct bench *bench, struct listing *l);
void bench_watchers_close(struct bench *bench);

#endif
