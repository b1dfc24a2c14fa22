/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_console.c: the files of the web console under /ui/, the redirects to it, and /openapi.json. They need no
 * log-in. A request is a call without a step, so that answers which a client does not read count against the limits.
 */
#include "client_web.h"

#include "api/web/web_console.h"
#include "api/web/web_routes.h"
#include "node/client/access/access.h"

static void file_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    struct web_answer answer = web_text(web_status_of_code(error.code), error.text);
    web_answer_call(a, call, &answer);
}

static const struct call_ops file_ops = {.open = true};
static const struct call_transport file_transport = {.fail = file_fail};

static void send_file(struct client_actor *a, const struct web_request *request, struct view name)
{
    const struct call_request what = {.transport = &file_transport, .ops = &file_ops, .timeout_us = UINT64_MAX};
    struct rpc_error error;
    struct client_call *call = web_admit(a, request, &what, NULL, &error);
    if (call == NULL) {
        struct web_answer refusal = web_text(web_status_of_code(error.code), error.text);
        web_answer_request(request, &refusal);
        return;
    }
    const struct web_console_request wanted = {
        .name = name,
        .accept_encoding = http_fields_get(request->fields, "accept-encoding"),
        .if_none_match = http_fields_get(request->fields, "if-none-match"),
        .members = &a->state.configuration,
        .hides_members = a->config.auth.status && access_is_enforced(a),
        .read_only = a->config.web_console_read_only,
        .http_only = request->stream == NULL && web_is_proxied(request),
    };
    struct buffer policy = {0};
    struct buffer body = {0};
    struct web_answer answer = web_console_answer(&wanted, &policy, &body);
    if (call_charge_answer(a, call, answer.body.size)) {
        call_end(a, call);
        web_answer_call(a, call, &answer);
    } else {
        call_fail_with(a, call, ERR_OVERLOAD);
    }
    buffer_free(&policy);
    buffer_free(&body);
}

bool handle_openapi_request(struct client_actor *a, const struct web_request *request)
{
    if (!view_equal(request->target.path, view_of_text("/" WEB_OPENAPI_FILE))) {
        return false;
    }
    if (web_method_is(request, "GET") || web_method_is(request, "HEAD")) {
        send_file(a, request, view_of_text(WEB_OPENAPI_FILE));
    } else {
        struct web_answer answer = web_not_allowed("GET");
        web_answer_request(request, &answer);
    }
    return true;
}

/* Has someone opened the node's bare address in a browser? For other clients, such as probes, "/" does not exist. */
static bool is_visit_to_root(const struct web_request *request)
{
    struct view accept = http_fields_get(request->fields, "accept");
    return view_equal(request->target.path, view_of_text("/")) && web_path_take(&accept, "text/html") &&
           web_is_from_browser(request->fields);
}

bool handle_console_request(struct client_actor *a, const struct web_request *request)
{
    struct view name = request->target.path;
    bool redirects = view_equal(name, view_of_text("/ui")) || is_visit_to_root(request);
    if (!redirects && !web_path_take(&name, "/ui/")) {
        return false;
    }
    struct web_answer answer;
    if (!a->config.web_console) {
        answer = web_text(404, "404 the console is turned off: see web.console in the node's configuration\n");
    } else if (!web_method_is(request, "GET") && !web_method_is(request, "HEAD")) {
        answer = web_not_allowed("GET");
    } else if (redirects) {
        answer = web_text(302, "302 the console is at /ui/\n");
        web_add_header(&answer, "location", view_of_text("ui/")); /* relative, to keep a proxy's path prefix */
    } else {
        send_file(a, request, name);
        return true;
    }
    web_answer_request(request, &answer);
    return true;
}
