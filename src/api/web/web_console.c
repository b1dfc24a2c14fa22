/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_console.c: see web_console.h.
 */
#include "web_console.h"

#include "membership.h"
#include "web_routes.h"

#include <string.h>

#define PAGE "index.html"
/* The page has this word where the node writes its mode and the members' addresses. */
#define SETTINGS_MARK "@SETTINGS@"

/* The Content-Security-Policy of the console; write_policy appends the members' addresses. Trusted Types make the
 * browser refuse every text that a script offers as HTML. */
#define POLICY                                                                                               \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; base-uri 'none'; "       \
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'; " \
    "connect-src 'self'"

#define DIGITS       "0123456789"
#define HOST_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-" DIGITS

static void append(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

/* Returns the colon before the port. NULL: the address is not safe in a header and in HTML. It must be checked, because
 * another node has sent it. */
static const char *port_of(const char *address)
{
    const char *colon = strrchr(address, ':');
    bool safe = colon != NULL && colon != address && colon[1] != 0 && colon[1 + strspn(colon + 1, DIGITS)] == 0 &&
                address[strspn(address, HOST_LETTERS "_:[]")] == 0;
    return safe ? colon : NULL;
}

/* A policy cannot name an IPv6 address or a host with an underscore. For such a member it names only the port. */
static void write_policy(const struct web_console_request *request, struct buffer *out)
{
    const struct configuration *members = request->members;
    append(out, POLICY);
    for (size_t i = 0; i < members->count; i++) {
        const char *address = members->members[i].client;
        const char *port = port_of(address);
        if (port != NULL) {
            bool named = !request->hides_members && address + strspn(address, HOST_LETTERS) == port;
            append(out, named ? " " : " *");
            append(out, named ? address : port);
        }
    }
}

static void write_page(const struct web_console_request *request, struct view page, struct buffer *out)
{
    const uint8_t *mark = memmem(page.data, page.size, SETTINGS_MARK, strlen(SETTINGS_MARK));
    ASSERT(mark != NULL);
    size_t before = (size_t)(mark - page.data);
    buffer_append(out, page.data, before);
    append(out, request->read_only ? "read-only" : "read-write");
    append(out, request->http_only ? " http-only" : "");
    for (size_t i = 0; i < request->members->count; i++) {
        const char *address = request->members->members[i].client;
        const char *port = port_of(address);
        if (port != NULL) {
            append(out, request->hides_members ? " *" : " ");
            append(out, request->hides_members ? port : address);
        }
    }
    buffer_append(out, mark + strlen(SETTINGS_MARK), page.size - before - strlen(SETTINGS_MARK));
}

static const char *type_of(const char *name)
{
    static const struct {
        const char *extension, *type;
    } types[] = {
        {".html", "text/html; charset=utf-8"},
        {".css", "text/css; charset=utf-8"},
        {".js", "text/javascript; charset=utf-8"},
        {".json", WEB_JSON},
        {".svg", "image/svg+xml"},
    };
    const char *extension = strrchr(name, '.');
    for (size_t i = 0; extension != NULL && i < ARRAY_COUNT(types); i++) {
        if (strcmp(extension, types[i].extension) == 0) {
            return types[i].type;
        }
    }
    return WEB_BINARY;
}

static bool contains(struct view field, const char *text)
{
    return field.size > 0 && memmem(field.data, field.size, text, strlen(text)) != NULL;
}

static const struct web_file *find_file(struct view name)
{
    for (size_t i = 0; i < web_file_count; i++) {
        if (view_equal(name, view_of_text(web_files[i].name))) {
            return &web_files[i];
        }
    }
    return NULL;
}

struct web_answer web_console_answer(const struct web_console_request *request, struct buffer *policy,
                                     struct buffer *body)
{
    const struct web_file *file = find_file(request->name.size > 0 ? request->name : view_of_text(PAGE));
    if (file == NULL) {
        return web_not_found();
    }
    struct web_answer answer = {.status = 200, .content_type = type_of(file->name)};
    /* The policy names the members. A node whose console is off serves the OpenAPI file, and must not show them. */
    if (strcmp(file->name, WEB_OPENAPI_FILE) != 0) {
        write_policy(request, policy);
        web_add_header(&answer, "content-security-policy", view_of(policy->data, policy->size));
    }
    web_add_header(&answer, "cache-control", view_of_text("no-cache"));
    if (strcmp(file->name, PAGE) == 0) {
        write_page(request, file->plain, body);
        answer.body = view_of(body->data, body->size);
        return answer;
    }
    web_add_header(&answer, "etag", view_of_text(file->etag));
    web_add_header(&answer, "vary", view_of_text("accept-encoding"));
    if (contains(request->if_none_match, file->etag)) {
        answer.status = 304;
    } else if (contains(request->accept_encoding, "gzip") && !contains(request->accept_encoding, "q=0")) {
        web_add_header(&answer, "content-encoding", view_of_text("gzip"));
        answer.body = file->gzip;
    } else {
        answer.body = file->plain;
    }
    return answer;
}

bool web_console_only_reads(const char *method, struct view path)
{
    static const char *const reads[] = {
        "kv/range",
        "watch",
        "lease/leases",
        "lease/timetolive",
        "cluster",
        "cluster/status",
        "cluster/history",
        "cluster/keys",
        "cluster/partitions",
        "cluster/times",
        "auth/status",
        "auth/authenticate",
        "auth/logout",
        "auth/user/get",
        "auth/role/get",
        "auth/user/list",
        "auth/role/list",
        "cluster/config",
        "cluster/load",
        "cluster/clients",
        "cluster/events",
        "cluster/sizes",
        "cluster/examine",
        "cluster/diagnose",
        "cluster/plan",
        "cluster/member/ask",
        "cluster/member/watch",
        "cluster/check", /* it can start a scan, but that changes no data, and nodes scan by themselves too */
    };
    if (strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0 || strcmp(method, "OPTIONS") == 0) {
        return true;
    }
    if (!web_route_take_version(&path)) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_COUNT(reads); i++) {
        if (view_equal(path, view_of_text(reads[i]))) {
            return true;
        }
    }
    return false;
}
