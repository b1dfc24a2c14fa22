/* SPDX-License-Identifier: Apache-2.0 */
/* members.c: see members.h. */
#include "members.h"

#include "cli/connection/ask.h"
#include "cli/connection/failure.h"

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

enum cli_exit cli_fetch_members(const struct cli_arguments *arguments, Etcdserverpb__MemberListResponse **out,
                                const char **entry)
{
    struct cli_question questions[ENDPOINTS_MAX] = {0};
    struct cli_asking asking;
    cli_ask_member_lists(&asking, questions, arguments, arguments->timeout_ms);
    if (!cli_ask_wait(&asking, FIRST_PATIENCE_MS, ASK_FIRST)) {
        (void)cli_ask_wait(&asking, UINT32_MAX, ASK_ANY);
    }
    const struct cli_question *found = cli_ask_found(&asking);
    enum cli_exit code = CLI_OK;
    *out = cli_ask_response(found);
    if (entry != NULL) {
        *entry = found != NULL ? found->address : NULL;
    }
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

void cli_member_peer_address(const Etcdserverpb__Member *member, char *out, size_t out_size)
{
    address_of_url(member->n_peerurls > 0 ? member->peerurls[0] : "", out, out_size);
}
