/* SPDX-License-Identifier: Apache-2.0 */
/* method.c: see method.h. */
#include "method.h"

#include "election.pb-c.h"
#include "health.pb-c.h"
#include "holdfast.pb-c.h"
#include "lock.pb-c.h"
#include "rpc.pb-c.h"

#include <string.h>

enum streaming { UNARY, SERVER_STREAM, BOTH_STREAM };

#define DESCRIBE(name, grpc_path, streaming, access, gateway_path, ops, request_type, response_type) \
    {.kind = METHOD_##name,                                                                          \
     .rule = (access),                                                                               \
     .client_streams = (streaming) == BOTH_STREAM,                                                   \
     .server_streams = (streaming) != UNARY,                                                         \
     .path_size = sizeof(grpc_path) - 1,                                                             \
     .path = (grpc_path),                                                                            \
     .json_path = (gateway_path),                                                                    \
     .request = &request_type##__descriptor,                                                         \
     .response = &response_type##__descriptor},

static const struct method methods[METHOD_COUNT] = {METHOD_TABLE(DESCRIBE)};

const struct method *method_of_kind(enum method_kind kind)
{
    ASSERT((size_t)kind < METHOD_COUNT);
    return &methods[kind];
}

const char *method_name(const struct method *method)
{
    return strrchr(method->path, '/') + 1;
}

const struct method *method_find(struct view path, bool *known_service)
{
    for (size_t i = 0; i < ARRAY_COUNT(methods); i++) {
        const struct method *m = &methods[i];
        if (m->path_size == path.size && memcmp(m->path, path.data, path.size) == 0) {
            *known_service = true;
            return m;
        }
    }
    *known_service = false;
    const uint8_t *slash = path.size > 0 ? memrchr(path.data, '/', path.size) : NULL;
    if (slash == NULL) {
        return NULL;
    }
    size_t service_size = (size_t)(slash - path.data) + 1; /* with both slashes */
    for (size_t i = 0; i < ARRAY_COUNT(methods) && !*known_service; i++) {
        *known_service = methods[i].path_size > service_size && methods[i].path[service_size - 1] == '/' &&
                         service_size > 1 && memcmp(methods[i].path, path.data, service_size) == 0;
    }
    return NULL;
}
