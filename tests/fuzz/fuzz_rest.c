/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fuzz_rest.c: targets and conditions of plain HTTP requests: paths, queries, percent-encoding, entity tags, hosts and
 * origins. libFuzzer: the first byte, times two, is the length of the target, and the second chooses the method. After
 * the target come If-Match, a zero byte and If-None-Match.
 */
#include "base.h"

#include "text.h"
#include "api/web/web.h"
#include "api/web/web_policy.h"
#include "api/web/web_list.h"
#include "api/web/web_write.h"
#include "api/web/web_target.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The link to the page after `after` is a request for the same list. */
static void look_at_link(const struct rest_request *r)
{
    struct rest_page page = {0};
    struct buffer link = {0};
    struct buffer from = {0};
    struct rest_request next;
    char problem[REST_PROBLEM_MAX];
    rest_page_set_last(&page, view_of(r->after.data, r->after.size));
    ASSERT(!rest_page_next_key(r, &page, &from) ||
           view_compare(view_of(from.data, from.size), view_of(r->after.data, r->after.size)) > 0);
    rest_page_link(r, &page, 7, false, &link);
    const uint8_t *end = memchr(link.data, '>', link.size);
    struct web_target parts = web_target_split(view_of(link.data + 1, (size_t)(end - link.data) - 1));
    ASSERT(web_path_take(&parts.path, "/kv/"));
    int status = rest_parse("GET", parts.path, parts.query, view_of(NULL, 0), view_of(NULL, 0), &next, problem);
    ASSERT(status == 0);
    ASSERT(view_equal(view_of(next.after.data, next.after.size), view_of(r->after.data, r->after.size)));
    ASSERT(view_equal(view_of(next.key.data, next.prefix_size), view_of(r->key.data, r->prefix_size)));
    ASSERT(next.limit == r->limit && next.separator.size == r->separator.size);
    rest_request_free(&next);
    rest_page_free(&page);
    buffer_free(&link);
    buffer_free(&from);
}

static void look_at(const struct rest_request *r, struct view value)
{
    ASSERT(r->key.size > 0);
    ASSERT(r->prefix == (r->range_end.size > 0));
    ASSERT(r->revision >= 0);
    ASSERT(r->limit >= 0);
    struct key_value kv = {.key = view_of(r->key.data, r->key.size),
                           .value = value,
                           .mod_revision = r->if_match.count > 0 ? r->if_match.revisions[0] : 1};
    int status = rest_conditions(r, &kv);
    ASSERT(status == 0 || status == 304 || status == 412);
    struct buffer out = {0};
    rest_write_kv(&kv, false, &out);
    ASSERT(utf8_valid(view_of(out.data, out.size)));
    out.size = 0;
    if (r->after.size > 0) {
        look_at_link(r);
    }
    if (r->verb != REST_GET && rest_write_command(r, value, &out).op == COMMAND_TXN) {
        struct txn_body *tree = NULL;
        enum err error = txn_body_decode(view_of(out.data, out.size), &tree);
        ASSERT(error == OK);
        error = txn_body_check(tree, 128);
        ASSERT(error == OK);
        mem_free(tree);
    }
    buffer_free(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const methods[] = {"GET", "HEAD", "PUT", "DELETE", "POST"};
    static const struct config config = {.listen_client = "a:1", .web_hosts = "b *.c", .web_origins = "http://b, null"};
    if (size < 2) {
        return 0;
    }
    const char *method = methods[data[1] % ARRAY_COUNT(methods)];
    struct view target = view_of(data + 2, (size_t)data[0] * 2);
    if (target.size > size - 2) {
        target.size = size - 2;
    }
    struct view match = view_of(target.data + target.size, size - 2 - target.size);
    struct view none_match = {0};
    const uint8_t *zero = match.size > 0 ? memchr(match.data, 0, match.size) : NULL;
    if (zero != NULL) {
        size_t first = (size_t)(zero - match.data);
        none_match = view_of(zero + 1, match.size - first - 1);
        match.size = first;
    }
    struct web_target parts = web_target_split(target);
    struct rest_request r;
    char problem[REST_PROBLEM_MAX] = "";
    int status = rest_parse(method, parts.path, parts.query, match, none_match, &r, problem);
    if (status == 0) {
        look_at(&r, none_match);
        rest_request_free(&r);
    } else {
        ASSERT(problem[0] != 0 && strchr(problem, '\n') == NULL);
        ASSERT(status == 400 || status == 405);
    }
    status = rest_parse_watch(method, parts.path, parts.query, match, &r, problem);
    if (status == 0) {
        rest_request_free(&r);
    }
    struct web_checks checks;
    if (web_checks_parse(parts.path, parts.query, &checks)) {
        struct buffer room = {0};
        (void)web_checks_answer(&checks, &room);
        buffer_free(&room);
    }
    struct buffer encoded = {0};
    struct buffer decoded = {0};
    web_percent_encode(target, true, &encoded);
    enum err error = web_percent_decode(view_of(encoded.data, encoded.size), &decoded);
    ASSERT(error == OK);
    ASSERT(view_equal(view_of(decoded.data, decoded.size), target));
    buffer_free(&encoded);
    buffer_free(&decoded);
    (void)web_host_allowed(&config, target);
    (void)web_origin_allowed(&config, target);
    return 0;
}
