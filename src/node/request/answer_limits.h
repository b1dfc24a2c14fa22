/* SPDX-License-Identifier: Apache-2.0 */
/*
 * answer_limits.h: how much memory the answer to one request may take (result_memory), unless it comes in parts.
 *
 * An answer is copied up to four times on its way to a socket: the result, the protobuf message, its JSON text and the
 * output of the connection. So one answer gets a quarter of client.bytes_in_flight_max.
 */
#ifndef HOLDFAST_NODE_ANSWER_LIMITS_H
#define HOLDFAST_NODE_ANSWER_LIMITS_H

#include "config.h"
#include "node/spare_memory.h"

#define ANSWER_SHARE_MAX 4
/* The answer to a write may be this many times as large, because the keys may have grown since its dry run. */
#define WRITE_ANSWER_FACTOR 2
/* An answer is charged in steps of at least this size. A write always gets this much. */
#define ANSWER_CHARGE_BYTES UINT64_C(65536)

#define ANSWER_LIGHT_PAIRS_MAX UINT64_C(8)

/* Two pairs always fit. */
static inline uint64_t answer_bytes_max(const struct config *config)
{
    return MAX((uint64_t)config->client_bytes_in_flight_max / ANSWER_SHARE_MAX,
               UINT64_C(2) * config->request_bytes_max);
}

/* An answer with so many pairs is small enough, whatever their size. */
static inline uint64_t answer_light_pairs_max(const struct config *config)
{
    return MIN(answer_bytes_max(config) / config->request_bytes_max, ANSWER_LIGHT_PAIRS_MAX);
}

/* The error for an answer of this size for which there is no memory now. A retry cannot help if the answer is above its
 * share, or if it is large and other requests hold less than it needs. in_flight: counts the bytes of all requests. */
static inline enum err answer_no_room(uint64_t bytes, const struct credits *in_flight, uint64_t in_flight_max)
{
    bool is_alone = bytes >= SPARE_BYTES_ALWAYS_ALLOWED / 2 && credits_taken(in_flight) < 2 * bytes;
    return bytes > in_flight_max / ANSWER_SHARE_MAX || is_alone ? ERR_ANSWER_TOO_LARGE : ERR_OVERLOAD;
}

#endif
