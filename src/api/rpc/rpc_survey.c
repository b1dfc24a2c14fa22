/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_survey.c: see rpc_survey.h. */
#include "rpc_survey.h"

#include "rpc_answer.h"
#include "text.h"

#include <stdlib.h>
#include <string.h>

#define SURVEY_SECONDS_DEFAULT 10
#define LEVEL_TEXT_MAX         8

static uint32_t at_most(uint32_t wanted, uint32_t most)
{
    return wanted == 0 ? most : MIN(wanted, most);
}

enum err rpc_survey_decode(enum method_kind method, struct view in, struct survey *out)
{
    enum err error = OK;
    void *request = rpc_unpack(method_of_kind(method)->request, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    out->method = method;
    if (method == METHOD_GET_LOAD) {
        const Holdfast__V1__GetLoadRequest *load = request;
        out->seconds = load->seconds == 0 ? SURVEY_SECONDS_DEFAULT : at_most(load->seconds, SURVEY_SECONDS_MAX);
        out->limit = at_most(load->limit, LOAD_ROWS_MAX);
    } else if (method == METHOD_GET_CLIENTS) {
        out->limit = at_most(((const Holdfast__V1__GetClientsRequest *)request)->limit, SURVEY_CLIENTS_MAX);
    } else if (method == METHOD_GET_HISTORY) {
        out->seconds = at_most(((const Holdfast__V1__GetHistoryRequest *)request)->seconds, HISTORY_SPAN_S);
    } else if (method == METHOD_CLOSE_CLIENT) {
        out->close_id = ((const Holdfast__V1__CloseClientRequest *)request)->id;
    }
    rpc_unpacked_free(request);
    return method == METHOD_CLOSE_CLIENT && out->close_id == 0 ? ERR_NOT_FOUND : OK;
}

/* ---- GetLoad -------------------------------------------------------------------------------------- */

static Holdfast__V1__Load load_of(const struct load *l)
{
    Holdfast__V1__Load out = HOLDFAST__V1__LOAD__INIT;
    out.calls = l->calls;
    out.bytes_in = l->bytes_in;
    out.bytes_out = l->bytes_out;
    out.rows = l->rows;
    out.events = l->events;
    out.refused = l->refused;
    out.weight = load_weight(l);
    return out;
}

struct list_room {
    Holdfast__V1__Load items[LOAD_ROWS_MAX], *list[LOAD_ROWS_MAX];
};

static Holdfast__V1__Load **list_of(struct survey *s, enum load_list which, struct list_room *rooms, size_t *count)
{
    struct load_table *table = &s->lists[which];
    struct list_room *room = &rooms[which];
    load_table_sort(table);
    *count = MIN(table->count, s->limit);
    for (size_t i = 0; i < *count; i++) {
        struct load_row *row = &table->rows[i];
        room->items[i] = load_of(&row->load);
        room->items[i].name = (ProtobufCBinaryData){.data = row->name, .len = row->name_size};
        room->items[i].name_is_cut = row->is_cut;
        room->list[i] = &room->items[i];
    }
    return room->list;
}

static uint8_t *encode_load(Holdfast__V1__Header *header, struct survey *s, size_t *size)
{
    struct list_room rooms[LOAD_LISTS];
    Holdfast__V1__Load total = load_of(&s->total);
    Holdfast__V1__GetLoadResponse response = HOLDFAST__V1__GET_LOAD_RESPONSE__INIT;
    response.header = header;
    response.span_ms = MAX(s->span_us / 1000, 1);
    response.total = &total;
    response.users = list_of(s, LOAD_USERS, rooms, &response.n_users);
    response.addresses = list_of(s, LOAD_ADDRESSES, rooms, &response.n_addresses);
    response.prefixes = list_of(s, LOAD_PREFIXES, rooms, &response.n_prefixes);
    response.keys = list_of(s, LOAD_KEYS, rooms, &response.n_keys);
    return rpc_pack(&response.base, 0, size);
}

/* ---- GetClients ----------------------------------------------------------------------------------- */

static int compare_clients(const void *left, const void *right)
{
    const struct surveyed_client *a = left, *b = right;
    uint64_t of_a = a->bytes_in + a->bytes_out + a->unsent_bytes, of_b = b->bytes_in + b->bytes_out + b->unsent_bytes;
    return (of_a < of_b) - (of_a > of_b);
}

static Holdfast__V1__Client client_of(struct surveyed_client *c)
{
    Holdfast__V1__Client out;
    holdfast__v1__client__init(&out);
    out.id = c->id;
    out.address = c->address;
    out.user = (ProtobufCBinaryData){.data = c->user.data, .len = c->user.size};
    out.protocol = c->protocol;
    out.tls = c->tls;
    out.age_ms = c->age_us / 1000;
    out.idle_ms = c->idle_us / 1000;
    out.calls = c->calls;
    out.open_calls = c->open_calls;
    out.watchers = c->watchers;
    out.bytes_in = c->bytes_in;
    out.bytes_out = c->bytes_out;
    out.unsent_bytes = c->unsent_bytes;
    return out;
}

static uint8_t *encode_clients(Holdfast__V1__Header *header, struct survey *s, size_t *size)
{
    Holdfast__V1__GetClientsResponse response = HOLDFAST__V1__GET_CLIENTS_RESPONSE__INIT;
    if (s->client_count > 1) {
        qsort(s->clients, s->client_count, sizeof(s->clients[0]), compare_clients);
    }
    response.header = header;
    response.count = s->client_count;
    response.n_clients = MIN(s->client_count, s->limit);
    Holdfast__V1__Client *items = mem_alloc(response.n_clients * sizeof(*items));
    response.clients = mem_alloc(response.n_clients * sizeof(Holdfast__V1__Client *));
    for (size_t i = 0; i < response.n_clients; i++) {
        items[i] = client_of(&s->clients[i]);
        response.clients[i] = &items[i];
    }
    uint8_t *message = rpc_pack(&response.base, 0, size);
    mem_free(response.clients);
    mem_free(items);
    return message;
}

/* ---- GetEvents ------------------------------------------------------------------------------------ */

/* A line is "thread: the event key=value ...". The thread and the pairs may be missing. */
static void split_line(char *line, Holdfast__V1__Event *out)
{
    size_t first = strcspn(line, " ");
    out->event = first > 0 && line[first] == ' ' && line[first - 1] == ':' ? line + first + 1 : line;
    const char *equals = strchr(out->event, '=');
    char *blank = equals != NULL ? memrchr(out->event, ' ', (size_t)(equals - out->event)) : NULL;
    if (blank != NULL) {
        *blank = '\0';
        out->details = (ProtobufCBinaryData){.data = (uint8_t *)blank + 1, .len = strlen(blank + 1)};
    }
}

static uint8_t *encode_events(Holdfast__V1__Header *header, struct survey *s, uint64_t wall_offset_us, size_t *size)
{
    struct event_room {
        Holdfast__V1__Event event;
        char level[LEVEL_TEXT_MAX];
    } *rooms = mem_alloc(s->event_count * sizeof(*rooms));
    Holdfast__V1__GetEventsResponse response = HOLDFAST__V1__GET_EVENTS_RESPONSE__INIT;
    response.header = header;
    response.n_events = s->event_count;
    response.events = mem_alloc(s->event_count * sizeof(Holdfast__V1__Event *));
    for (size_t i = 0; i < s->event_count; i++) {
        Holdfast__V1__Event *out = response.events[i] = &rooms[i].event;
        holdfast__v1__event__init(out);
        text_copy(rooms[i].level, sizeof(rooms[i].level), log_level_text(s->events[i].level));
        out->level = rooms[i].level;
        out->time_ms = (int64_t)((s->events[i].at_us + wall_offset_us) / 1000);
        split_line(s->events[i].line, out);
    }
    uint8_t *message = rpc_pack(&response.base, 0, size);
    mem_free(response.events);
    mem_free(rooms);
    return message;
}

/* ---- GetHistory ----------------------------------------------------------------------------------- */

static Holdfast__V1__HistoryPoint point_of(const struct history_point *point)
{
    const uint64_t *figures = point->figures;
    Holdfast__V1__HistoryPoint out = HOLDFAST__V1__HISTORY_POINT__INIT;
    out.age_steps = point->age_steps;
    out.measured_ms = figures[HISTORY_MEASURED_MS];
    out.reads = figures[HISTORY_READS];
    out.writes = figures[HISTORY_WRITES];
    out.errors = figures[HISTORY_ERRORS];
    out.cpu_us = figures[HISTORY_CPU_US];
    out.elections = figures[HISTORY_ELECTIONS];
    out.read_p50_us = figures[HISTORY_READ_P50_US];
    out.read_p99_us = figures[HISTORY_READ_P99_US];
    out.write_p50_us = figures[HISTORY_WRITE_P50_US];
    out.write_p99_us = figures[HISTORY_WRITE_P99_US];
    out.fsync_p99_us = figures[HISTORY_FSYNC_P99_US];
    out.stage_disk_us = figures[HISTORY_STAGE_DISK_US];
    out.stage_commit_us = figures[HISTORY_STAGE_COMMIT_US];
    out.stage_apply_us = figures[HISTORY_STAGE_APPLY_US];
    out.memory_bytes = figures[HISTORY_MEMORY_KIB] * 1024;
    out.store_bytes = figures[HISTORY_STORE_KIB] * 1024;
    out.compaction_backlog = figures[HISTORY_BACKLOG_REVISIONS];
    out.leader_id = point->leader_id;
    out.degraded_id = point->degraded_id;
    out.degraded_reason = (Holdfast__V1__Aside__Reason)point->degraded_kind; /* rpc_cluster.c asserts that they match */
    return out;
}

static uint8_t *encode_history(Holdfast__V1__Header *header, const struct history_report *report, size_t *size)
{
    struct {
        Holdfast__V1__HistoryPoint items[HISTORY_POINTS_MAX], *list[HISTORY_POINTS_MAX];
    } *room = mem_alloc(sizeof(*room));
    for (size_t i = 0; i < report->count; i++) {
        room->items[i] = point_of(&report->points[i]);
        room->list[i] = &room->items[i];
    }
    Holdfast__V1__GetHistoryResponse response = HOLDFAST__V1__GET_HISTORY_RESPONSE__INIT;
    response.header = header;
    response.step_s = report->step_s;
    response.step_count = report->step_count;
    response.n_points = report->count;
    response.points = room->list;
    uint8_t *message = rpc_pack(&response.base, 0, size);
    mem_free(room);
    return message;
}

/* ---- all ------------------------------------------------------------------------------------------ */

uint8_t *rpc_survey_encode(const struct response_header *header, struct survey *survey, uint64_t wall_offset_us,
                           size_t *size)
{
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    if (survey->method == METHOD_GET_LOAD) {
        return encode_load(&head, survey, size);
    }
    if (survey->method == METHOD_GET_CLIENTS) {
        return encode_clients(&head, survey, size);
    }
    if (survey->method == METHOD_GET_EVENTS) {
        return encode_events(&head, survey, wall_offset_us, size);
    }
    if (survey->method == METHOD_GET_HISTORY) {
        return encode_history(&head, survey->history, size);
    }
    Holdfast__V1__CloseClientResponse response = HOLDFAST__V1__CLOSE_CLIENT_RESPONSE__INIT;
    response.header = &head;
    return rpc_pack(&response.base, 0, size);
}

void rpc_survey_free(struct survey *survey)
{
    for (size_t i = 0; i < LOAD_LISTS; i++) {
        load_table_free(&survey->lists[i]);
    }
    for (size_t i = 0; i < survey->client_count; i++) {
        bytes_free(&survey->clients[i].user);
    }
    for (size_t i = 0; i < survey->event_count; i++) {
        mem_free(survey->events[i].line);
    }
    mem_free(survey->clients);
    mem_free(survey->events);
    mem_free(survey->history);
}
