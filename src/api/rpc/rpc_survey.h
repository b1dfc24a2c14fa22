/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_survey.h: GetLoad, GetClients, CloseClient, GetEvents and GetHistory of holdfast.v1.Cluster. A *survey* is one of
 * these questions, with the answers that the actors of a node have added. */
#ifndef HOLDFAST_API_RPC_SURVEY_H
#define HOLDFAST_API_RPC_SURVEY_H

#include "rpc_kv.h"

#include "api/metrics_history.h"
#include "api/load_table.h"
#include "api/method.h"
#include "net/socket.h"

#define SURVEY_SECONDS_MAX 300
#define SURVEY_CLIENTS_MAX 10000

/* As Client in holdfast.proto. */
struct surveyed_client {
    uint64_t id, age_us, idle_us, calls, open_calls, watchers, bytes_in, bytes_out, unsent_bytes;
    char address[SOCKET_ADDRESS_TEXT_MAX + 1];
    char protocol[8];
    bool tls;
    struct bytes user;
};

struct surveyed_event {
    uint64_t at_us; /* on the clock of the actors */
    enum log_level level;
    char *line; /* owned; as log_event has made it */
};

struct survey {
    enum method_kind method;
    uint32_t seconds, limit;
    uint64_t close_id; /* becomes 0 when the connection is closed */

    uint64_t span_us;
    struct load total;
    struct load_table lists[LOAD_LISTS];
    struct surveyed_client *clients;
    size_t client_count, client_capacity;
    struct surveyed_event *events;
    size_t event_count;
    struct history_report *history;
};

/* Fills in the question of a zeroed survey. ERR_MALFORMED; ERR_NOT_FOUND: CloseClient has no id. */
MUST_USE enum err rpc_survey_decode(enum method_kind method, struct view in, struct survey *out);
/* The response to the survey's method; free it with mem_free. It sorts the answers, and cuts up the lines of events.
 * wall_offset_us: added to a time of the actors, it gives the time since 1970. */
uint8_t *rpc_survey_encode(const struct response_header *header, struct survey *survey, uint64_t wall_offset_us,
                           size_t *size);
void rpc_survey_free(struct survey *survey);

#endif
