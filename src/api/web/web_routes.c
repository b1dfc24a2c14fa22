/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_routes.c: see web_routes.h.
 */
#include "web_routes.h"

#include "net/http1.h"
#include "web_target.h"

#include <string.h>

bool web_route_take_version(struct view *path)
{
    return web_path_take(path, "/v3/") || web_path_take(path, "/v3beta/") || web_path_take(path, "/v3alpha/") ||
           web_path_take(path, "/holdfast/v1/");
}

const struct method *web_route_find(struct view path)
{
    /* etcd also serves three methods of leases at their older paths. */
    static const char *const older[] = {"kv/lease/revoke", "kv/lease/timetolive", "kv/lease/leases"};
    for (size_t i = 0; i < ARRAY_COUNT(older); i++) {
        if (view_equal(path, view_of_text(older[i]))) {
            path = view_of_text(older[i] + strlen("kv/"));
        }
    }
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        const struct method *method = method_of_kind((enum method_kind)i);
        if (method->json_path != NULL && view_equal(path, view_of_text(method->json_path))) {
            return method;
        }
    }
    return NULL;
}

int web_status_of_error(struct rpc_error error)
{
    static const enum err unknown_user[] = {ERR_USER_EMPTY, ERR_LOGIN_FAILED, ERR_TOKEN_OLD};
    for (size_t i = 0; i < ARRAY_COUNT(unknown_user); i++) {
        if (strcmp(error.text, rpc_error_of(unknown_user[i]).text) == 0) {
            return 401;
        }
    }
    return web_status_of_gateway_error(error);
}

int web_status_of_gateway_error(struct rpc_error error)
{
    bool is_too_large = strcmp(error.text, rpc_error_of(ERR_ANSWER_TOO_LARGE).text) == 0 ||
                        strcmp(error.text, rpc_error_large_answer.text) == 0;
    return is_too_large ? 413 : web_status_of_code(error.code);
}

int web_status_of_code(uint8_t code)
{
    static const int statuses[] = {200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401};
    return code < ARRAY_COUNT(statuses) ? statuses[code] : 500;
}

static void write_message(const char *message, struct buffer *out)
{
    json_write_raw(out, "\"message\":");
    json_write_string(out, view_of_text(message));
}

void web_error_body(uint8_t code, const char *message, struct buffer *out)
{
    json_write_raw(out, "{\"error\":");
    json_write_string(out, view_of_text(message));
    json_write_raw(out, ",");
    write_message(message, out);
    json_write_raw(out, ",\"code\":");
    json_write_u64(out, code);
    json_write_raw(out, "}");
}

void web_stream_error(uint8_t code, const char *message, struct buffer *out)
{
    int status = web_status_of_code(code);
    json_write_raw(out, "{\"error\":{\"grpc_code\":");
    json_write_u64(out, code);
    json_write_raw(out, ",\"http_code\":");
    json_write_i64(out, status);
    json_write_raw(out, ",");
    write_message(message, out);
    json_write_raw(out, ",\"http_status\":\"");
    json_write_raw(out, http1_reason(status));
    json_write_raw(out, "\",\"code\":");
    json_write_u64(out, code);
    json_write_raw(out, "}}\n");
}
