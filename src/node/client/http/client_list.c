/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_list.c: GET /kv/PREFIX?prefix, with pages and folders (api/web/web_list.h).
 *
 * A plain list is one read. A long one is sent in parts, as its client reads it. But the header of a page names the
 * page's last key, and comes first. So a long page takes two more reads at the same revision: one without values that
 * finds this key, and then the list again.
 *
 * A level is gathered in memory, from the first parts of as many reads as it needs. Such a part does not count the rest
 * of the prefix.
 */
#include "client_web.h"
#include "rest_answer.h"

#include "api/rpc/rpc_kv.h"
#include "api/web/web_list.h"
#include "api/web/web_routes.h"

/* Pairs in one read of a level. After a read that found few entries, most pairs would be those of one folder again. */
#define LEVEL_PAIRS_MIN 16
#define LEVEL_PAIRS_MAX 4096

enum list_step { LIST_READS, LIST_FINDS_LAST, LIST_READS_AGAIN, LIST_READS_LEVEL };

struct list_carrier {
    struct web_carrier base;
    struct rest_request request;
    bool head;    /* a HEAD request: the answer has no body */
    bool proxied; /* the client may have used another path than the node sees */
    enum list_step step;
    struct rest_page page;
    struct buffer from;     /* the first key of the next read */
    int64_t store_revision; /* in the first answer; 0: none has come yet */
};

/* The revision of the list, once the first answer has come. */
static int64_t revision_of(const struct list_carrier *c)
{
    return c->request.revision != 0 ? c->request.revision : c->store_revision;
}

static void read_from(struct client_actor *a, struct client_call *call, enum list_step step, uint64_t first_pairs_max)
{
    struct list_carrier *c = call->carrier;
    const struct rest_request *r = &c->request;
    const struct query query = {.key = view_of(c->from.data, c->from.size),
                                .range_end = view_of(r->range_end.data, r->range_end.size),
                                .limit = step == LIST_READS_LEVEL ? 0 : r->limit,
                                .revision = revision_of(c),
                                .keys_only = r->keys_only || step == LIST_FINDS_LAST,
                                .serializable = r->serializable};
    bool counts = step == LIST_READS || step == LIST_READS_AGAIN;
    const struct kv_parts parts = {.bytes_max = CALL_PART_BYTES,
                                   .first_pairs_max = first_pairs_max,
                                   .pair_bytes = counts ? rpc_range_pair_size : NULL};
    c->step = step;
    call_drop_read(call);
    call_query_in_parts(a, call, &query, &parts);
}

/* `link` must stay until the header is sent. */
static void add_next_page(const struct list_carrier *c, struct web_answer *answer, struct buffer *link)
{
    web_add_header(answer, "x-holdfast-more", view_of_text("true"));
    rest_page_link(&c->request, &c->page, revision_of(c), c->proxied, link);
    if (link->size > 0) {
        web_add_header(answer, "link", view_of(link->data, link->size));
    }
}

/* ---- levels --------------------------------------------------------------------------------------- */

static void answer_level(struct client_actor *a, struct client_call *call)
{
    struct list_carrier *c = call->carrier;
    struct rest_numbers numbers = {0};
    struct buffer link = {0};
    rest_level_end(&c->page);
    struct buffer text = c->page.text; /* the answer may free the carrier */
    c->page.text = (struct buffer){0};
    struct web_answer answer = {.status = 200, .content_type = WEB_JSON, .body = view_of(text.data, text.size)};
    rest_add_number(&answer, &numbers, "x-holdfast-revision", c->store_revision);
    if (c->page.more) {
        add_next_page(c, &answer, &link);
    }
    call_end(a, call);
    web_answer_call(a, call, &answer);
    buffer_free(&link);
    buffer_free(&text);
}

static void take_level(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct list_carrier *c = call->carrier;
    const size_t size_before = c->page.text.size;
    const int64_t entries_before = c->page.entries;
    rest_level_take(&c->request, result, &c->page);
    if (!call_charge(a, call, c->page.text.size - size_before)) {
        call_fail_with(a, call, ERR_OVERLOAD);
        return;
    }
    bool goes_on = result->partial && !c->page.more && rest_page_next_key(&c->request, &c->page, &c->from);
    if (goes_on && c->page.entries > 0 && a->now_us - call->started_us > a->request_timeout_us / 2) {
        c->page.more = true; /* many folders behind a slow link: the client would time out */
    }
    if (!goes_on || c->page.more) {
        answer_level(a, call);
        return;
    }
    uint64_t pairs = 4 * (uint64_t)(c->page.entries - entries_before);
    read_from(a, call, LIST_READS_LEVEL, MIN(MAX(pairs, LEVEL_PAIRS_MIN), LEVEL_PAIRS_MAX));
}

/* ---- plain lists ---------------------------------------------------------------------------------- */

static void send_part(struct client_actor *a, struct client_call *call, const struct result *result, struct view text)
{
    web_write(call, text);
    if (result->partial) {
        call_want_next_part(a, call);
        return;
    }
    call_end(a, call);
    web_finish(a, call);
}

static void send_first_part(struct client_actor *a, struct client_call *call, const struct result *result,
                            struct view text)
{
    const struct list_carrier *c = call->carrier;
    struct rest_numbers numbers = {0};
    struct buffer link = {0};
    if (!call_is_in_parts(call) && !call_charge_answer(a, call, text.size)) {
        call_fail_with(a, call, ERR_OVERLOAD);
        return;
    }
    struct web_answer answer = {.status = 200, .content_type = WEB_JSON};
    rest_add_number(&answer, &numbers, "x-holdfast-revision", c->store_revision);
    rest_add_number(&answer, &numbers, "x-holdfast-count", result->count);
    if (result->more) {
        add_next_page(c, &answer, &link);
    }
    if (!result->partial) {
        answer.body = text;
        call_end(a, call);
        web_answer_call(a, call, &answer);
    } else {
        call->output = OUTPUT_BEGUN;
        web_begin(call, &answer);
        if (c->head) {
            call_end(a, call);
            web_finish(a, call);
        } else {
            send_part(a, call, result, text);
        }
    }
    buffer_free(&link);
}

static void send_pairs(struct client_actor *a, struct client_call *call, const struct result *result)
{
    const struct list_carrier *c = call->carrier;
    struct buffer text = {0};
    bool first = call->output == OUTPUT_NOTHING;
    rest_write_list_part(result, c->request.keys_only, first, &text);
    if (first) {
        send_first_part(a, call, result, view_of(text.data, text.size));
    } else {
        send_part(a, call, result, view_of(text.data, text.size));
    }
    buffer_free(&text);
}

static void note_last(struct list_carrier *c, const struct result *result)
{
    if (result->kv_count > 0) {
        rest_page_set_last(&c->page, result->kvs[result->kv_count - 1].key);
    }
}

static void list_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct list_carrier *c = call->carrier;
    if (c->store_revision == 0) {
        c->store_revision = result->revision;
    }
    switch (c->step) {
    case LIST_READS:
        if (call->output == OUTPUT_NOTHING && result->more && result->partial) {
            read_from(a, call, LIST_FINDS_LAST, UINT64_MAX);
            break;
        }
        note_last(c, result);
        send_pairs(a, call, result);
        break;
    case LIST_FINDS_LAST:
        note_last(c, result);
        if (result->partial) {
            call_next_part(a, call);
        } else {
            read_from(a, call, LIST_READS_AGAIN, UINT64_MAX);
        }
        break;
    case LIST_READS_AGAIN:
        send_pairs(a, call, result);
        break;
    case LIST_READS_LEVEL:
        take_level(a, call, result);
        break;
    }
}

/* ---- requests ------------------------------------------------------------------------------------- */

static void carrier_free(struct list_carrier *c)
{
    rest_request_free(&c->request);
    rest_page_free(&c->page);
    buffer_free(&c->from);
    mem_free(c);
}

static void list_release(struct client_call *call)
{
    carrier_free(call->carrier);
    call->carrier = NULL;
}

static const struct call_ops list_ops = {.reply = list_reply, .refused = rest_refused, .drained = call_next_part};
static const struct call_transport list_transport = {
    .fail = rest_fail, .want_drained = web_want_drained, .release = list_release};

void list_start(struct client_actor *a, const struct web_request *request, struct rest_request *parsed)
{
    const struct call_request what = {.transport = &list_transport,
                                      .ops = &list_ops,
                                      .timeout_us = UINT64_MAX,
                                      .counted_as = method_of_kind(METHOD_RANGE)};
    struct list_carrier *c = mem_zalloc(sizeof *c);
    struct rpc_error error;
    c->request = *parsed;
    c->head = web_method_is(request, "HEAD");
    c->proxied = web_is_proxied(request);
    struct client_call *call = web_admit(a, request, &what, &c->base, &error);
    if (call == NULL) {
        rest_refuse(request, web_status_of_error(error), error.text);
        carrier_free(c);
        return;
    }
    const struct rest_request *r = &c->request;
    call->max_staleness_us = (uint64_t)r->max_staleness_ms * 1000;
    rest_page_set_last(&c->page, view_of(r->after.data, r->after.size));
    if (!rest_page_next_key(r, &c->page, &c->from)) {
        /* `after` is the last possible folder. A read of it checks the rights and the revision, and adds no entry. */
        c->from.size = 0;
        buffer_append(&c->from, r->after.data, r->after.size);
    }
    if (r->separator.size > 0) {
        read_from(a, call, LIST_READS_LEVEL, LEVEL_PAIRS_MIN);
    } else {
        read_from(a, call, LIST_READS, UINT64_MAX);
    }
}
