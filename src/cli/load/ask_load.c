/* SPDX-License-Identifier: Apache-2.0 */
/* ask_load.c: see ask_load.h. */
#include "ask_load.h"

#include "base/go_quote.h"
#include "cli/connection/failure.h"
#include "net/grpc.h"

#include <string.h>

#define TIMEOUT_SHARE 2 /* a member that hangs delays the answer by --timeout divided by this */

enum cli_exit ask_load_failure(const struct asked_member *m)
{
    return m->status == GRPC_UNAVAILABLE ? cli_unreachable(m->problem) : cli_refused(m->name, m->status, m->problem);
}

enum cli_exit ask_load(struct each_member *all, enum method_kind method, const ProtobufCMessage *request)
{
    if (all->count == 0) {
        return cli_unreachable("no member has a client address");
    }
    all->timeout_ms = MAX(all->timeout_ms / TIMEOUT_SHARE, 1u);
    if (each_member_ask(all, method, request) > 0) {
        return CLI_OK;
    }
    size_t at = 0; /* a refusal says more than a member that is down */
    while (at + 1 < all->count && all->members[at].status == GRPC_UNAVAILABLE) {
        at++;
    }
    return ask_load_failure(&all->members[at]);
}

void ask_load_end(struct listing *l, const struct each_member *all)
{
    listing_array(l, "missing");
    for (size_t i = 0; i < all->count; i++) {
        if (all->members[i].response == NULL) {
            listing_element(l, all->members[i].name);
        }
    }
    listing_end(l);
    (void)fflush(stdout);
    for (const struct asked_member *m = all->members; m < all->members + all->count; m++) {
        if (m->response == NULL) {
            fprintf(stderr, "holdfastctl: the clients of %s are missing: %s\n", m->name, m->problem);
        }
    }
}

void ask_load_name(struct listing *l, const char *name, const char *column, struct view text, const char *after)
{
    struct buffer shown = {0};
    go_quote_if_needed(text, &shown);
    buffer_append(&shown, after, strlen(after) + 1);
    listing_bytes(l, name, text);
    listing_text(l, NULL, column, (const char *)shown.data);
    buffer_free(&shown);
}
