/* SPDX-License-Identifier: Apache-2.0 */
/* members.c: gets the list of members from any endpoint. */
#include "cli/connection/ask.h"
#include "cli/output/listing.h"

#include <stdlib.h>
#include <string.h>

#define FIRST_PATIENCE_MS 1000 /* how long to prefer the first endpoint's answer */

/* Compare names so that n2 comes before n10. */
static int by_name(const void *a, const void *b)
{
    const Etcdserverpb__Member *const *left = a;
    const Etcdserverpb__Member *const *right = b;
    return strverscmp((*left)->name, (*right)->name);
}

/* Print why there is no list. True if an endpoint answered with an error. */
static bool explain(const struct cli_asking *asking)
{
    for (size_t i = 0; i < asking->count; i++) {
        const struct cli_question *q = &asking->questions[i];
        if (q->answered) {
            (void)cli_refused(q->address, q->answer.status, q->answer.message);
            return true;
        }
    }
    (void)cli_unreachable(asking->questions[asking->count - 1].problem);
    return false;
}

enum cli_exit cli_ask_members(const struct cli_arguments *arguments, Etcdserverpb__MemberListResponse **out,
                              const char **entry)
{
    struct cli_question questions[ENDPOINTS_MAX] = {0};
    struct cli_asking asking;
    for (size_t i = 0; i < arguments->endpoint_count; i++) {
        /* An empty request, so that it is not linearizable: operators need the list most when there is no leader. */
        questions[i] = (struct cli_question){.address = arguments->endpoints[i], .method = METHOD_MEMBER_LIST};
    }
    cli_ask_start(&asking, questions, arguments->endpoint_count, arguments->timeout_ms);
    if (!cli_ask_wait(&asking, FIRST_PATIENCE_MS, ASK_FIRST)) {
        (void)cli_ask_wait(&asking, UINT32_MAX, ASK_ANY);
    }
    const struct cli_question *found = cli_ask_found(&asking);
    enum cli_exit code = CLI_OK;
    *out = cli_ask_response(found);
    *entry = found != NULL ? found->address : NULL;
    if (found == NULL) {
        code = explain(&asking) ? CLI_FAILED : CLI_UNREACHABLE;
    } else if (*out == NULL) {
        (void)cli_unreadable();
        code = CLI_FAILED;
    } else if ((*out)->n_members > 0) {
        qsort((*out)->members, (*out)->n_members, sizeof(Etcdserverpb__Member *), by_name);
    }
    cli_ask_end(&asking);
    return code;
}

enum cli_exit cli_fetch_members(const struct cli_arguments *arguments, Etcdserverpb__MemberListResponse **out)
{
    const char *entry = NULL;
    return cli_ask_members(arguments, out, &entry);
}

/* "http://host:port" without the scheme. */
static void address_of_url(const char *url, char *out, size_t out_size)
{
    const char *host = strstr(url, "://");
    (void)snprintf(out, out_size, "%s", host == NULL ? url : host + 3);
}

void cli_member_address(const Etcdserverpb__Member *member, char *out, size_t out_size)
{
    address_of_url(member->n_clienturls > 0 ? member->clienturls[0] : "", out, out_size);
}

void cli_warn_of_plain_peers(const struct cli_arguments *arguments)
{
    Etcdserverpb__MemberListResponse *members = NULL;
    if (cli_fetch_members(arguments, &members) != CLI_OK) {
        return;
    }
    for (size_t i = 0; i < members->n_members; i++) {
        const Etcdserverpb__Member *m = members->members[i];
        if (m->n_peerurls > 0 && strncmp(m->peerurls[0], "http://", strlen("http://")) == 0) {
            fprintf(stderr,
                    "holdfastctl: warning: the peer port is plain: every program that reaches it can join and read all "
                    "data, without a user\n  set up peer_tls, or let only members reach the port\n");
            break;
        }
    }
    cli_free(members);
}

static void print_member(const struct cli_arguments *arguments, struct listing *l, const Etcdserverpb__Member *m)
{
    char peer[MEMBER_ADDRESS_MAX + 1] = "";
    char client[MEMBER_ADDRESS_MAX + 1];
    cli_member_address(m, client, sizeof(client));
    if (m->n_peerurls > 0) {
        address_of_url(m->peerurls[0], peer, sizeof(peer));
    }
    if (arguments->output == OUTPUT_SIMPLE) {
        printf("%016" PRIx64 " %s peer=%s client=%s%s\n", m->id, escape_line(m->name).text, peer, client,
               m->islearner ? " learner" : "");
        return;
    }
    listing_row(l);
    listing_id(l, "id", "ID", m->id);
    listing_text(l, "name", "NAME", m->name);
    listing_text(l, "peer", "PEER ADDRESS", peer);
    listing_text(l, "client", "CLIENT ADDRESS", client);
    listing_flag(l, "learner", "LEARNER", m->islearner);
    listing_close(l);
}

int command_member_list(const struct cli_arguments *arguments)
{
    Etcdserverpb__MemberListResponse *members = NULL;
    enum cli_exit code = cli_fetch_members(arguments, &members);
    if (code != CLI_OK) {
        return code;
    }
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    listing_array(&l, NULL);
    for (size_t i = 0; i < members->n_members; i++) {
        print_member(arguments, &l, members->members[i]);
    }
    listing_end(&l); /* without rows this prints no table */
    cli_free(members);
    return CLI_OK;
}
