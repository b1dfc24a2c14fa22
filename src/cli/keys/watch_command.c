/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_command.c: holdfastctl watch. Prints each event in one of the output formats, or runs COMMAND for
 * each, one after the other. While COMMAND runs, holdfastctl reads nothing, so flow control stops the server and the
 * queue holds at most the events of one read.
 */
#include "base/go_quote.h"
#include "watch_loop.h"
#include "cli/commands.h"
#include "cli/keys/key_range.h"
#include "cli/options.h"
#include "cli/output/kv_output.h"
#include "cli/output/listing.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define ENVIRONMENT_VALUE_MAX (100 * 1024) /* the kernel's limit is 128 KiB for each string */
#define ENVIRONMENT_COUNT_MAX 16

struct watch_command_options {
    bool from_now, progress_notify, no_put, no_delete, exec;
};

static const struct usage_option option_rows[] = {
    OPTION_FLAG(watch_command_options, from_now, "from-now", "Report only new changes (the default without --rev)"),
    OPTION_FLAG(watch_command_options, progress_notify, "progress-notify",
                "Also print the revision that an idle watch has reached"),
    OPTION_FLAG(watch_command_options, no_put, "no-put", "Omit put events"),
    OPTION_FLAG(watch_command_options, no_delete, "no-delete", "Omit delete events"),
    OPTION_FLAG(watch_command_options, exec, "exec", "Run COMMAND for every event (implied by -- COMMAND)"),
};
const struct usage_set watch_command_options = OPTION_SET(watch_command_options, option_rows);

struct queued_event {
    struct queued_event *next;
    Mvccpb__Event *event;
    int64_t header_revision;
};

struct watch {
    const struct cli_arguments *arguments;
    struct cli_loop loop;
    struct watch_client client;
    bool printed_created, title_printed;
    struct queued_event *first, **last; /* --exec: events that wait for COMMAND */
    int64_t running_revision;           /* revision of the event whose COMMAND runs */
    int stop_signal;                    /* a signal that arrived while COMMAND ran */
};

static const char *type_of(const Mvccpb__Event *event)
{
    return event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE ? "DELETE" : "PUT";
}

/* ---- printing -------------------------------------------------------------------------------------- */

static void print_event_json(const struct watch *watch, const Mvccpb__Event *event)
{
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_text(&l, "type", NULL, type_of(event));
    listing_value(&l, "revision", NULL, "%" PRId64, event->kv->mod_revision);
    listing_kv(&l, "kv", event->kv);
    if (watch->arguments->previous && event->prev_kv != NULL) {
        listing_kv(&l, "previous", event->prev_kv);
    } else if (watch->arguments->previous) {
        listing_value(&l, "previous", NULL, "null");
    }
    listing_end(&l);
}

static void print_notice_json(const char *type, int64_t revision)
{
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_text(&l, "type", NULL, type);
    listing_value(&l, "revision", NULL, "%" PRId64, revision);
    listing_end(&l);
}

static void print_cell(struct view v)
{
    if (!go_quote_is_needed(v)) {
        print_bytes(v);
    } else {
        printf("(%zu octets)", v.size); /* lint-allow */
    }
}

/* Print one line for each event. Tabs separate the columns, because the width of later values is unknown. */
static void print_event_row(struct watch *watch, const Mvccpb__Event *event)
{
    bool previous = watch->arguments->previous;
    if (!watch->title_printed) {
        watch->title_printed = true;
        printf("REVISION\tTYPE\tVERSION\tKEY\tVALUE%s\n", previous ? "\tPREVIOUS" : "");
    }
    printf("%" PRId64 "\t%s\t%" PRId64 "\t", event->kv->mod_revision, type_of(event), event->kv->version);
    print_cell(cli_view(&event->kv->key));
    putchar('\t');
    print_cell(cli_view(&event->kv->value));
    if (previous) {
        putchar('\t');
        if (event->prev_kv != NULL) {
            print_cell(cli_view(&event->prev_kv->value));
        }
    }
    putchar('\n');
}

static void print_event(struct watch *watch, Mvccpb__Event *event)
{
    switch (watch->arguments->output) {
    case OUTPUT_JSON:
        print_event_json(watch, event);
        break;
    case OUTPUT_TABLE:
        print_event_row(watch, event);
        break;
    case OUTPUT_SIMPLE:
        printf("%s\n", type_of(event));
        if (watch->arguments->previous && event->prev_kv != NULL) {
            print_kvs_lines(&event->prev_kv, 1, true, true);
        }
        print_kvs_lines(&event->kv, 1, !watch->arguments->value_only, true);
        break;
    }
}

/* End the watch when standard output is closed. */
static void flush(struct watch *watch)
{
    if (fflush(stdout) != 0) {
        fprintf(stderr, "holdfastctl: standard output: %s\n", strerror(errno));
        cli_loop_stop(&watch->loop, CLI_FAILED);
    }
}

/* ---- COMMAND --------------------------------------------------------------------------------------- */

struct environment {
    char *lines[ENVIRONMENT_COUNT_MAX + 1];
    size_t count;
};

static void add_text(struct environment *e, const char *name, struct view value)
{
    if (value.size > ENVIRONMENT_VALUE_MAX || (value.size > 0 && memchr(value.data, '\0', value.size) != NULL)) {
        return; /* it does not fit into the environment; COMMAND gets the value on standard input */
    }
    ASSERT(e->count < ENVIRONMENT_COUNT_MAX);
    struct buffer line = {0};
    buffer_append(&line, name, strlen(name));
    buffer_append(&line, "=", 1);
    buffer_append(&line, value.data, value.size);
    buffer_u8(&line, '\0');
    e->lines[e->count++] = (char *)line.data;
}

static void add_quoted(struct environment *e, const char *name, struct view value)
{
    struct buffer quoted = {0};
    if (value.size <= ENVIRONMENT_VALUE_MAX) {
        go_quote(value, &quoted);
        add_text(e, name, view_of(quoted.data, quoted.size));
    }
    buffer_free(&quoted);
}

static void add_number(struct environment *e, const char *name, int64_t value)
{
    char text[32];
    (void)snprintf(text, sizeof(text), "%" PRId64, value);
    add_text(e, name, view_of_text(text));
}

/* The four variables of etcdctl, in its format, and holdfast's, without quoting. */
static void fill_environment(struct environment *e, const struct queued_event *of)
{
    const Mvccpb__KeyValue *kv = of->event->kv;
    struct view type = view_of_text(type_of(of->event));
    add_number(e, "ETCD_WATCH_REVISION", of->header_revision);
    add_quoted(e, "ETCD_WATCH_EVENT_TYPE", type);
    add_quoted(e, "ETCD_WATCH_KEY", cli_view(&kv->key));
    add_quoted(e, "ETCD_WATCH_VALUE", cli_view(&kv->value));
    add_number(e, "HOLDFAST_WATCH_REVISION", kv->mod_revision);
    add_number(e, "HOLDFAST_WATCH_CREATE_REVISION", kv->create_revision);
    add_number(e, "HOLDFAST_WATCH_VERSION", kv->version);
    add_text(e, "HOLDFAST_WATCH_EVENT_TYPE", type);
    add_text(e, "HOLDFAST_WATCH_KEY", cli_view(&kv->key));
    add_text(e, "HOLDFAST_WATCH_VALUE", cli_view(&kv->value));
    if (of->event->prev_kv != NULL) {
        add_text(e, "HOLDFAST_WATCH_PREVIOUS", cli_view(&of->event->prev_kv->value));
    }
}

/* A file in memory with the value, at its start. -1 on error. */
static int value_file(struct view value)
{
    int fd = memfd_create("holdfastctl-watch-value", MFD_CLOEXEC);
    while (fd >= 0 && value.size > 0) {
        ssize_t count = write(fd, value.data, value.size);
        if (count <= 0) {
            (void)close(fd);
            return -1;
        }
        value = view_of(value.data + count, value.size - (size_t)count);
    }
    if (fd >= 0) {
        (void)lseek(fd, 0, SEEK_SET);
    }
    return fd;
}

static void free_queued(struct queued_event *queued)
{
    cli_free(queued->event);
    mem_free(queued);
}

/* Start COMMAND for the first waiting event. If there is none, read more. */
static void run_next(struct watch *watch)
{
    struct queued_event *queued = watch->first;
    cli_loop_pause(&watch->loop, queued != NULL);
    if (queued == NULL || watch->loop.stopped) {
        return; /* no event waits, or the watch has stopped while the last read still delivers events */
    }
    watch->first = queued->next;
    if (watch->first == NULL) {
        watch->last = &watch->first;
    }
    struct environment environment = {0};
    fill_environment(&environment, queued);
    watch->running_revision = queued->event->kv->mod_revision;
    int input_fd = value_file(cli_view(&queued->event->kv->value));
    if (input_fd < 0) {
        fprintf(stderr, "holdfastctl: a value does not fit into memory: %s\n", strerror(errno));
        cli_loop_stop(&watch->loop, CLI_FAILED);
    } else if (!cli_child_start(&watch->loop, watch->arguments->command, environment.lines, input_fd)) {
        cli_loop_stop(&watch->loop, CLI_FAILED);
    }
    if (input_fd >= 0) {
        (void)close(input_fd);
    }
    for (size_t i = 0; i < environment.count; i++) {
        mem_free(environment.lines[i]);
    }
    free_queued(queued);
}

static void on_child(void *context, int wait_status)
{
    struct watch *watch = context;
    int code = cli_child_code(wait_status);
    if (watch->stop_signal != 0) {
        cli_loop_stop(&watch->loop, CLI_OK);
    } else if (code != 0) {
        fprintf(stderr,
                "holdfastctl: %s ended with exit code %d at revision %" PRId64 "; resume with --rev %" PRId64 "\n",
                watch->arguments->command[0], code, watch->running_revision, watch->running_revision);
        cli_loop_stop(&watch->loop, CLI_FAILED);
    } else {
        run_next(watch);
    }
}

/* ---- the watch ------------------------------------------------------------------------------------- */

static void on_created(void *context, int64_t revision)
{
    struct watch *watch = context;
    cli_loop_good(&watch->loop);
    if (!watch->printed_created && watch->arguments->output == OUTPUT_JSON && watch->arguments->command == NULL) {
        print_notice_json("CREATED", revision);
        flush(watch);
    }
    watch->printed_created = true;
}

static void on_events(void *context, Mvccpb__Event *const *events, size_t count, int64_t header_revision)
{
    struct watch *watch = context;
    for (size_t i = 0; i < count; i++) {
        if (watch->arguments->command == NULL) {
            print_event(watch, events[i]);
            continue;
        }
        struct queued_event *queued = mem_zalloc(sizeof(*queued));
        size_t size = mvccpb__event__get_packed_size(events[i]);
        uint8_t *packed = mem_alloc(size); /* copy the event by packing and unpacking it */
        (void)mvccpb__event__pack(events[i], packed);
        queued->event = mvccpb__event__unpack(NULL, size, packed);
        mem_free(packed);
        ASSERT(queued->event != NULL);
        queued->header_revision = header_revision;
        *watch->last = queued;
        watch->last = &queued->next;
    }
    if (watch->arguments->command == NULL) {
        flush(watch);
    } else if (watch->loop.child == 0) {
        run_next(watch);
    }
}

static void on_progress(void *context, int64_t revision)
{
    struct watch *watch = context;
    const struct cli_arguments *arguments = watch->arguments;
    if (!CLI_OPTIONS(arguments, watch_command_options)->progress_notify || arguments->command != NULL) {
        return;
    }
    if (arguments->output == OUTPUT_JSON) {
        print_notice_json("PROGRESS", revision);
    } else {
        printf("progress notify: %" PRId64 "\n", revision);
    }
    flush(watch);
}

static void on_ended(void *context, const struct watch_end *end)
{
    struct watch *watch = context;
    if (!watch_loop_continues(&watch->loop, &watch->client, end)) {
        cli_loop_stop(&watch->loop, CLI_FAILED);
    }
}

static void on_up(void *context)
{
    struct watch *watch = context;
    watch_client_start(&watch->client, watch->loop.channel);
}

static void on_signal(void *context, int number, bool from_terminal)
{
    struct watch *watch = context;
    if (watch->loop.child == 0) {
        cli_loop_stop(&watch->loop, CLI_OK);
        return;
    }
    watch->stop_signal = number; /* the watch ends after COMMAND */
    if (!from_terminal) {
        (void)kill(watch->loop.child, number);
    }
}

static int check(const struct cli_arguments *a)
{
    const struct watch_command_options *options = CLI_OPTIONS(a, watch_command_options);
    const char *problem = NULL;
    if (options->from_now && a->revision > 0) {
        problem = "--from-now and --rev are mutually exclusive";
    } else if (options->exec && a->command == NULL) {
        problem = "--exec requires a COMMAND: watch KEY --exec -- COMMAND...";
    } else if (options->no_put && options->no_delete) {
        problem = "--no-put and --no-delete leave nothing to watch";
    }
    return problem != NULL ? cli_misuse(a, problem) : CLI_OK;
}

int command_watch(const struct cli_arguments *arguments)
{
    const struct watch_command_options *options = CLI_OPTIONS(arguments, watch_command_options);
    static const struct cli_loop_user loop_user = {.up = on_up, .signal = on_signal, .child = on_child};
    static const struct watch_client_user client_user = {
        .created = on_created, .events = on_events, .progress = on_progress, .ended = on_ended};
    int code = check(arguments);
    struct view key = {0};
    struct bytes end = {0};
    struct watch watch = {.arguments = arguments};
    if (code == CLI_OK) {
        code = cli_key_range(arguments, &key, &end);
    }
    if (code != CLI_OK) {
        return code;
    }
    watch.last = &watch.first;
    watch.client = (struct watch_client){.user = &client_user,
                                         .context = &watch,
                                         .credentials = arguments->credentials,
                                         .key = key,
                                         .range_end = bytes_view(&end),
                                         .next_revision = arguments->revision,
                                         .previous = arguments->previous,
                                         .progress_notify = options->progress_notify,
                                         .no_put = options->no_put,
                                         .no_delete = options->no_delete,
                                         .needs_leader = true};

    cli_loop_start(&watch.loop, arguments, &loop_user, &watch);
    code = cli_loop_run(&watch.loop);
    cli_loop_end(&watch.loop);
    while (watch.first != NULL) {
        struct queued_event *queued = watch.first;
        watch.first = queued->next;
        free_queued(queued);
    }
    bytes_free(&end);
    return code;
}
