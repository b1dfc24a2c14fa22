/* SPDX-License-Identifier: Apache-2.0 */
/* rest_answer.h: what the answers to requests for /kv/ have in common: numbers in header fields, and errors. */
#ifndef HOLDFAST_CLIENT_REST_ANSWER_H
#define HOLDFAST_CLIENT_REST_ANSWER_H

#include "web_answer.h"

#include "api/web/web_write.h"

/* Memory for the numbers in an answer's header until that is sent. Zero-initialised is empty. */
struct rest_numbers {
    char text[6][REST_NUMBER_MAX + 2];
    size_t count;
};

void rest_add_number(struct web_answer *answer, struct rest_numbers *numbers, const char *name, int64_t number);
void rest_add_etag(struct web_answer *answer, struct rest_numbers *numbers, int64_t revision);

/* Answers a request that has no call with one line of text. */
void rest_refuse(const struct web_request *request, int status, const char *text);
/* `fail` of a transport, and `refused` of ops. */
void rest_fail(struct client_actor *a, struct client_call *call, struct rpc_error error);
void rest_refused(struct client_actor *a, struct client_call *call, enum err error);

#endif
