/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bench_command.c: `holdfastctl bench KIND`: reads the command line, opens connections to the endpoints one after
 * another, and prints the result. bench.h explains the measurement.
 */
#include "bench.h"
#include "cli/commands.h"
#include "cli/options.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define BENCH_TIMER_SLACK_NS 1000 /* the kernel may fire a timer this late, which delays calls of an open loop */
#define BENCH_HOLD_ROUND_US  UINT64_C(100000)

static const struct usage_option option_rows[] = {
    OPTION_COUNT(bench_options, connections, "connections", "N", 1, 1000, "10", "Connections"),
    OPTION_COUNT(bench_options, streams, "streams", "N", 1, 0, "10", "Requests in flight per connection"),
    {.name = "requests",
     .kind = USAGE_NUMBER,
     .offset = OPTION_FIELD(bench_options, requests, uint64_t),
     .value = "N",
     .least = 1,
     .most = 1000000000,
     .fallback = "100000",
     .text = "Total number of requests"},
    OPTION_COUNT(bench_options, keys, "key-count", "N", 1, 0, "100000", "Number of distinct keys, chosen at random"),
    OPTION_COUNT(bench_options, first_key, "first-key", "N", 0, 0, "0",
                 "put, get, txn: start at key bench/N, with N padded to ten digits"),
    OPTION_COUNT(bench_options, value_bytes, "value-size", "BYTES", 0, 0, "256", "Value size"),
    {.name = "seed",
     .kind = USAGE_NUMBER,
     .offset = OPTION_FIELD(bench_options, seed, uint64_t),
     .value = "N",
     .fallback = "1",
     .text = "Random seed for key selection"},
    OPTION_COUNT(
        bench_options, rate, "rate", "N", 0, 0, NULL,
        "Requests per second (open loop: latency counts from the scheduled time); the default is a closed loop"),
    OPTION_TIME(bench_options, duration_ms, "duration", "Run for this long instead of a fixed number of --requests"),
    OPTION_TIME(bench_options, warm_up_ms, "warm-up", "Warm-up period, excluded from the results"),
    OPTION_COUNT(bench_options, operations, "operations", "N", 0, 0, "10", "txn: puts per transaction"),
    OPTION_COUNT(bench_options, watchers, "watchers", "N", 0, 0, "10000",
                 "watch: number of watchers, each on one of the --key-count keys, or on all with --prefix"),
    OPTION_FLAG(bench_options, hold, "hold", "watch: wait for a line on standard input before the first put"),
};
const struct usage_set bench_options = OPTION_SET(bench_options, option_rows);

static const struct bench_kind *const kinds[] = {
    &bench_put, &bench_get, &bench_txn, &bench_swap, &bench_grant, &bench_keep_alive, &bench_watched_put,
};

static const struct bench_kind *find_kind(const struct cli_arguments *arguments)
{
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        if (strcmp(arguments->words[1], kinds[i]->name) == 0) {
            return kinds[i];
        }
    }
    return NULL;
}

static enum cli_exit refuse(const char *why)
{
    fprintf(stderr, "holdfastctl: %s\n", why);
    return CLI_USAGE;
}

static enum cli_exit check(const struct bench_options *options, const struct bench_kind *kind)
{
    if (options->rate > 0 && !kind->open_loop) {
        return refuse("this workload does not support --rate");
    }
    if (kind == &bench_txn && (options->operations == 0 || options->operations > BENCH_OPERATIONS_MAX ||
                               options->operations > options->keys)) {
        return refuse("--operations must be 1 to 100, and at most --key-count");
    }
    if (kind == &bench_watched_put && (options->watchers == 0 || options->value_bytes < sizeof(uint64_t))) {
        return refuse("at least one watcher, and values of 8 bytes or more");
    }
    return CLI_OK;
}

static bool connect_all(struct bench *bench)
{
    const struct cli_arguments *arguments = bench->arguments;
    for (size_t i = 0; i < bench->channel_count; i++) {
        const char *address = arguments->endpoints[i % arguments->endpoint_count];
        if (grpc_channel_open(address, arguments->credentials, arguments->timeout_ms, &bench->channels[i]) != OK) {
            fprintf(stderr, "holdfastctl: %s\n", grpc_channel_problem(bench->channels[i]));
            return false;
        }
    }
    return true;
}

/* From now on these signals end the load, and the result so far is printed. */
static void catch_signals(struct bench *bench)
{
    sigset_t wanted;
    (void)sigemptyset(&wanted);
    (void)sigaddset(&wanted, SIGINT);
    (void)sigaddset(&wanted, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &wanted, NULL);
    bench->signal_fd = signalfd(-1, &wanted, SFD_CLOEXEC);
}

/* Wait for a line, or the end, of standard input. */
static void hold(struct bench *bench)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    while (poll(&input, 1, 0) == 0 && !bench->interrupted) {
        bench_poll(bench, BENCH_HOLD_ROUND_US);
    }
}

static void print_result(struct bench *bench, double processor_s)
{
    bool timed = bench->end_us != UINT64_MAX;
    uint64_t until_us = timed ? bench->end_us : bench->last_counted_us;
    double seconds = until_us > bench->count_from_us ? (double)(until_us - bench->count_from_us) / 1e6 : 0;
    double rate = seconds > 0 ? (double)bench->counted / seconds : 0;
    double swap_rate = seconds > 0 ? (double)bench->swaps_counted / seconds : 0;
    struct bench_quantiles took = bench_quantiles_of(&bench->samples);
    bool swaps = bench->kind == &bench_swap;
    struct listing l = {.json = bench->arguments->output == OUTPUT_JSON};
    if (l.json) {
        listing_object(&l, NULL);
        listing_value(&l, "requests", NULL, "%" PRIu64, bench->counted);
        listing_value(&l, "all", NULL, "%" PRIu64, bench->ended);
        listing_value(&l, "failed", NULL, "%" PRIu64, bench->failed);
        listing_value(&l, "seconds", NULL, "%.3f", seconds);
        listing_value(&l, "per_second", NULL, "%.1f", rate);
        listing_value(&l, "p50_us", NULL, "%" PRIu32, took.p50);
        listing_value(&l, "p99_us", NULL, "%" PRIu32, took.p99);
        listing_value(&l, "p999_us", NULL, "%" PRIu32, took.p999);
        listing_value(&l, "max_us", NULL, "%" PRIu32, took.most);
        listing_value(&l, "processor_s", NULL, "%.3f", processor_s);
        if (swaps) {
            listing_value(&l, "swaps", NULL, "%" PRIu64, bench->swaps);
            listing_value(&l, "swaps_per_second", NULL, "%.1f", swap_rate);
        }
    } else {
        printf("%s: %" PRIu64 " requests in %.2f s: %.0f/s, latency p50 %u us, p99 %u us, "
               "p99.9 %u us, max %u us, failed %" PRIu64 "\n",
               bench->kind->name, bench->counted, seconds, rate, took.p50, took.p99, took.p999, took.most,
               bench->failed);
        if (swaps) {
            printf("swap: %.0f/s of them succeeded, because the key had not changed\n", swap_rate);
        }
    }
    if (bench->watchers != NULL) {
        bench_watchers_print(bench, &l);
    }
    listing_end(&l);
    if (bench->failed > 0) {
        fprintf(stderr, "holdfastctl: first failure: %s\n", bench->first_failure);
    }
}

/* Run the load over the open connections and print the result. */
static enum cli_exit run(struct bench *bench)
{
    const struct bench_options *options = bench->options;
    if (bench->kind == &bench_watched_put) {
        size_t own = options->connections;
        if (!bench_watchers_open(bench, bench->channels + own, bench->channel_count - own)) {
            return CLI_FAILED;
        }
        bench_watchers_print_created(bench);
        (void)fflush(stdout);
        if (options->hold) {
            hold(bench);
        }
    }
    double before_s = bench_processor_s();
    bool ended = bench_run(bench);
    if (bench->watchers != NULL) {
        ended = bench_watchers_drain(bench) && ended;
    }
    print_result(bench, bench_processor_s() - before_s);
    return ended && bench->failed == 0 ? CLI_OK : CLI_FAILED;
}

int command_bench(const struct cli_arguments *arguments)
{
    const struct bench_kind *kind = find_kind(arguments);
    const struct bench_options *options = CLI_OPTIONS(arguments, bench_options);
    enum cli_exit code = check(options, kind);
    if (code != CLI_OK) {
        return code;
    }
    size_t own = options->connections;
    struct bench bench = {.arguments = arguments,
                          .options = options,
                          .kind = kind,
                          .random_state = options->seed,
                          .channel_count = kind == &bench_watched_put ? 2 * own : own,
                          .call_count = own * options->streams};
    bench.channels = mem_zalloc(bench.channel_count * sizeof(struct grpc_channel *));
    bench.ready = mem_zalloc((bench.channel_count + 1) * sizeof(*bench.ready));
    bench.calls = mem_zalloc(bench.call_count * sizeof(*bench.calls));
    bench.value = mem_alloc(options->value_bytes);
    for (size_t i = 0; i < options->value_bytes; i++) {
        bench.value[i] = (uint8_t)('a' + random_below(&bench.random_state, 26));
    }
    catch_signals(&bench);
    (void)prctl(PR_SET_TIMERSLACK, BENCH_TIMER_SLACK_NS, 0, 0, 0);
    if (arguments->file != NULL && (bench.log = fopen(arguments->file, "we")) == NULL) {
        fprintf(stderr, "holdfastctl: %s: %s\n", arguments->file, strerror(errno));
        code = CLI_FAILED;
    } else if (!connect_all(&bench)) {
        code = CLI_UNREACHABLE;
    } else {
        for (size_t i = 0; i < bench.call_count; i++) {
            bench.calls[i] = (struct bench_call){.bench = &bench, .channel = bench.channels[i % own]};
        }
        code = run(&bench);
    }
    bench_watchers_close(&bench);
    for (size_t i = 0; i < bench.call_count; i++) {
        grpc_call_cancel(&bench.calls[i].stream);
    }
    for (size_t i = 0; i < bench.channel_count; i++) {
        grpc_channel_close(&bench.channels[i]);
    }
    if (bench.log != NULL && fclose(bench.log) != 0) {
        fprintf(stderr, "holdfastctl: %s could not be written\n", arguments->file);
        code = CLI_FAILED;
    }
    (void)close(bench.signal_fd);
    mem_free(bench.channels);
    mem_free(bench.ready);
    mem_free(bench.calls);
    mem_free(bench.value);
    mem_free(bench.samples.us);
    return code;
}
