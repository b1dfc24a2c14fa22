/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_sizes.h: the messages of GetSizes. */
#ifndef HOLDFAST_API_RPC_SIZES_H
#define HOLDFAST_API_RPC_SIZES_H

#include "rpc_answer.h"

/* Free *out with mem_free. ERR_MALFORMED; ERR_INVALID: `resume` cannot be from an answer. */
MUST_USE enum err rpc_get_sizes_decode(struct view in, struct query **out);
/* result: of QUERY_SIZES. Free the message with mem_free. */
uint8_t *rpc_get_sizes_encode(const struct response_header *header, const struct result *result, size_t *size);

#endif
