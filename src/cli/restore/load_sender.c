/* SPDX-License-Identifier: Apache-2.0 */
/* load_sender.c: see load_sender.h. */
#include "load_sender.h"

#include "api/rpc/rpc_partitions.h"
#include "cli/connection/session.h"
#include "cli/output/progress.h"
#include "net/grpc.h"

#define IN_FLIGHT_MAX    16
#define PAUSE_MS         250    /* between two looks at the cluster, and before a retry */
#define PATIENCE_MS      300000 /* how long a request is retried */
#define TIMEOUT_MS_LEAST 30000  /* a node gives up earlier, so that its answer says why */
/* A load that had to wait begins once the map has been unchanged for so long, because the autopilot looks every
 * second. */
#define SETTLE_MS 2000

static const struct cli_policy quietly = {.repeat = REPEAT_IF_UNAVAILABLE, .quiet = true};

struct lane {
    Holdfast__V1__LoadPartitionRequest request; /* `through` is the position once it has succeeded */
    struct buffer rows;
    enum { LANE_IDLE, LANE_IN_FLIGHT, LANE_FAILED } state;
    bool is_awaiting;
    bool is_complete; /* the partition has all its rows */
};

struct load_sender {
    struct cli_arguments arguments;
    struct cli_session session;
    struct problem *problem;
    int64_t revision;
    struct progress progress;
    size_t count;
    struct lane lanes[PARTITIONS_MAX];
    struct lane *open; /* gets rows; NULL: none */
    uint64_t open_round;
};

struct load_sender *load_sender_create(const struct cli_arguments *arguments, int64_t revision, struct problem *problem)
{
    struct load_sender *s = mem_zalloc(sizeof(*s));
    s->arguments = *arguments;
    s->arguments.timeout_ms = MAX(arguments->timeout_ms, TIMEOUT_MS_LEAST);
    s->session.arguments = &s->arguments;
    s->problem = problem;
    s->revision = revision;
    s->progress.what = "loading the partitions";
    return s;
}

void load_sender_free(struct load_sender **s)
{
    cli_session_close(&(*s)->session);
    for (size_t i = 0; i < (*s)->count; i++) {
        buffer_free(&(*s)->lanes[i].rows);
    }
    mem_free(*s);
    *s = NULL;
}

/* ---- requests ------------------------------------------------------------------------------------ */

/* Retries while the cluster is unavailable, overloaded or full. */
static enum err call(struct load_sender *s, enum method_kind method, const ProtobufCMessage *request, void *response)
{
    uint64_t told_ms = grpc_channel_clock_ms(), until_ms = told_ms + PATIENCE_MS;
    enum cli_exit code = CLI_OK;
    while ((code = cli_call(&s->session, method, request, quietly, response)) != CLI_OK) {
        int status = s->session.answer.status;
        bool may_pass = code != CLI_FAILED || status == GRPC_UNAVAILABLE || status == GRPC_DEADLINE_EXCEEDED ||
                        status == GRPC_RESOURCE_EXHAUSTED || cli_session_lacks_room(&s->session);
        if (!may_pass || grpc_channel_clock_ms() > until_ms) {
            problem_set(s->problem, "%s. Rerun the command to resume the load", s->session.problem);
            return ERR_CLOSED;
        }
        if (progress_is_due(&told_ms)) {
            fprintf(stderr, "holdfastctl: retrying: %s\n", s->session.problem);
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
    return OK;
}

/* False: the request has had no effect, because the partition is at another position. */
static bool take_response(struct lane *lane, const Holdfast__V1__LoadPartitionResponse *response)
{
    if (response == NULL || response->position != lane->request.through) {
        return false;
    }
    lane->is_complete = response->complete;
    lane->request.after = lane->request.through;
    buffer_free(&lane->rows);
    return true;
}

static void on_answer(void *context, const struct grpc_answer *answer)
{
    struct lane *lane = context;
    Holdfast__V1__LoadPartitionResponse *response =
        !answer->transport && answer->status == 0 ? cli_unpack(METHOD_LOAD_PARTITION, answer->body) : NULL;
    lane->state = take_response(lane, response) ? LANE_IDLE : LANE_FAILED;
    cli_free(response);
}

static enum err retry(struct load_sender *s, struct lane *lane)
{
    Holdfast__V1__LoadPartitionResponse *response = NULL;
    enum err error = call(s, METHOD_LOAD_PARTITION, &lane->request.base, &response);
    if (error == OK && !take_response(lane, response)) {
        problem_set(s->problem, "another command is loading group %" PRIu32 "; if it has exited, rerun this one",
                    lane->request.group);
        error = ERR_CLOSED;
    }
    lane->state = LANE_IDLE;
    cli_free(response);
    return error;
}

static size_t count_in_flight(const struct load_sender *s)
{
    size_t count = 0;
    for (size_t i = 0; i < s->count; i++) {
        count += s->lanes[i].state == LANE_IN_FLIGHT;
    }
    return count;
}

/* Waits until at most `most` requests are in flight, and none of them for the lane `needed`, which may be NULL. */
static enum err wait_for(struct load_sender *s, size_t most, const struct lane *needed)
{
    for (;;) {
        for (struct lane *lane = s->lanes; lane < s->lanes + s->count; lane++) {
            if (lane->state == LANE_FAILED && retry(s, lane) != OK) {
                return ERR_CLOSED;
            }
        }
        size_t unfinished = 0;
        for (const struct lane *lane = s->lanes; lane < s->lanes + s->count; lane++) {
            unfinished += lane->state != LANE_IDLE;
        }
        if (unfinished <= most && (needed == NULL || needed->state == LANE_IDLE)) {
            return OK;
        }
        uint64_t due_ms = 0;
        struct grpc_channel *channel = s->session.channel;
        if (count_in_flight(s) > 0 && (grpc_channel_tick(channel, grpc_channel_clock_ms(), &due_ms) != OK ||
                                       grpc_channel_wait(channel, due_ms) != OK)) {
            cli_session_close(&s->session); /* its requests have failed */
        }
    }
}

static void send_lane(struct load_sender *s, struct lane *lane)
{
    ASSERT(lane->state == LANE_IDLE);
    lane->request.rows = cli_binary(view_of(lane->rows.data, lane->rows.size));
    lane->state = s->session.channel != NULL ? LANE_IN_FLIGHT : LANE_FAILED; /* a retry connects */
    if (lane->state == LANE_IN_FLIGHT) {
        grpc_channel_call(s->session.channel, METHOD_LOAD_PARTITION, &lane->request.base, on_answer, lane);
    }
}

/* ---- the beginning ------------------------------------------------------------------------------- */

/* Sets the position of the lane. If the load should not begin, `reason` says why. */
static enum err ask_position(struct load_sender *s, struct lane *lane, struct problem *reason)
{
    Holdfast__V1__LoadPartitionResponse *response = NULL;
    lane->request.after = lane->request.through = 0;
    enum err error = call(s, METHOD_LOAD_PARTITION, &lane->request.base, &response);
    if (error == OK) {
        lane->request.after = lane->request.through = response->position;
        lane->is_complete = response->complete;
        if (response->waits_for[0] != '\0') {
            problem_set(reason, "%s", response->waits_for);
        }
    }
    cli_free(response);
    return error;
}

/* Takes the map and all positions. `reason` stays empty if the load may begin, or has begun earlier. */
static enum err look(struct load_sender *s, struct partition_map *map, struct problem *reason)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    bool has_begun = false;
    enum err error = call(s, METHOD_GET_PARTITIONS, NULL, &response);
    partition_map_free(map);
    if (error == OK && rpc_partitions_map(response, map) != OK) {
        problem_set(s->problem, "the partitions cannot be listed; a restore needs the root role");
        error = ERR_CLOSED;
    }
    s->count = map->count;
    for (size_t i = 0; error == OK && i < s->count; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        struct lane *lane = &s->lanes[i];
        *lane = (struct lane){.request = HOLDFAST__V1__LOAD_PARTITION_REQUEST__INIT,
                              .is_awaiting = p->awaited_revision == s->revision};
        lane->request.group = p->group;
        lane->request.revision = s->revision;
        if (!lane->is_awaiting) {
            continue;
        }
        if (p->progress[0] != '\0' && reason->text[0] == '\0') {
            problem_set(reason, "partition %s: %s", p->name, p->progress);
        }
        error = ask_position(s, lane, reason);
        has_begun = has_begun || lane->request.through != 0 || lane->is_complete;
    }
    if (has_begun) {
        reason->text[0] = '\0';
    }
    cli_free(response);
    return error;
}

enum err load_sender_begin(struct load_sender *s, struct partition_map *map)
{
    uint64_t told_ms = 0, ready_ms = 0, version = 0;
    for (;;) {
        struct problem reason = {""};
        enum err error = look(s, map, &reason);
        uint64_t now_ms = grpc_channel_clock_ms();
        if (reason.text[0] != '\0' || (version != 0 && version != map->version)) {
            ready_ms = now_ms + SETTLE_MS;
        }
        if (error != OK || now_ms >= ready_ms) {
            return error;
        }
        if (reason.text[0] != '\0' && progress_is_due(&told_ms)) {
            fprintf(stderr, "holdfastctl: waiting for the partitions to be placed: %s\n", reason.text);
        }
        version = map->version;
        (void)poll(NULL, 0, PAUSE_MS);
    }
}

/* ---- rows ---------------------------------------------------------------------------------------- */

bool load_sender_needs(const struct load_sender *s, size_t partition, uint64_t change)
{
    const struct lane *lane = &s->lanes[partition];
    return lane->is_awaiting && !lane->is_complete && change > lane->request.through;
}

void load_sender_expect(struct load_sender *s, uint64_t bytes)
{
    s->progress.all_bytes = bytes;
}

static void send_open_lane(struct load_sender *s)
{
    if (s->open != NULL) {
        progress_add(&s->progress, s->open->rows.size);
        send_lane(s, s->open);
    }
    s->open = NULL;
}

enum err load_sender_add(struct load_sender *s, size_t partition, uint64_t round, uint64_t change, struct view row)
{
    ASSERT(partition < s->count);
    struct lane *lane = &s->lanes[partition];
    if (lane != s->open || round != s->open_round) {
        send_open_lane(s);
        enum err error = wait_for(s, IN_FLIGHT_MAX - 1, lane);
        if (error != OK) {
            return error;
        }
        s->open = lane;
        s->open_round = round;
    }
    ASSERT(load_sender_needs(s, partition, change));
    buffer_append(&lane->rows, row.data, row.size);
    lane->request.through = change;
    return OK;
}

/* ---- the end ------------------------------------------------------------------------------------- */

/* Counts the partitions that do not serve yet. Each gets an empty request, because the node that was concluding its
 * load may have failed. That request is rejected if the partition has just begun to serve. */
static enum err remind(struct load_sender *s, size_t *count)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    enum err error = call(s, METHOD_GET_PARTITIONS, NULL, &response);
    *count = 0;
    for (size_t i = 0; error == OK && i < response->n_partitions; i++) {
        Holdfast__V1__LoadPartitionRequest request = HOLDFAST__V1__LOAD_PARTITION_REQUEST__INIT;
        request.group = response->partitions[i]->group;
        request.revision = response->partitions[i]->awaited_revision;
        if (request.revision != s->revision) {
            continue;
        }
        Holdfast__V1__LoadPartitionResponse *state = NULL;
        if (cli_call(&s->session, METHOD_LOAD_PARTITION, &request.base, quietly, &state) == CLI_OK &&
            !state->complete) {
            problem_set(s->problem, "partition %s was replaced during the load; rerun the command",
                        response->partitions[i]->name);
            error = ERR_CLOSED;
        }
        cli_free(state);
        ++*count;
    }
    cli_free(response);
    return error;
}

enum err load_sender_end(struct load_sender *s)
{
    uint64_t told_ms = grpc_channel_clock_ms();
    size_t count = 0;
    send_open_lane(s);
    for (struct lane *lane = s->lanes; lane < s->lanes + s->count; lane++) {
        if (wait_for(s, IN_FLIGHT_MAX - 1, lane) != OK) {
            return ERR_CLOSED;
        }
        if (lane->is_awaiting && !lane->is_complete) {
            lane->request.last = true;
            send_lane(s, lane);
        }
    }
    enum err error = wait_for(s, 0, NULL);
    while (error == OK && (error = remind(s, &count)) == OK && count > 0) {
        if (progress_is_due(&told_ms)) {
            fprintf(stderr, "holdfastctl: waiting for %zu partitions to register their leases and serve\n", count);
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
    return error;
}
