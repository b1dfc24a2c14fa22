/* SPDX-License-Identifier: Apache-2.0 */
/* side.c: see side.h. */
#include "side.h"

#include "cli/connection/credentials.h"
#include "cli/connection/failure.h"

#include <string.h>

static bool is_plain(const struct cli_arguments *a)
{
    for (size_t i = 0; i < a->endpoint_count; i++) {
        if (a->schemes[i] != SCHEME_HTTP) {
            return false;
        }
    }
    return true;
}

/* The word is [USER@]ENDPOINTS or [USER@]FILE. Endpoints have a colon. */
static enum cli_exit take_word(struct side *side, const char *word)
{
    struct cli_arguments *a = &side->arguments;
    const char *at = memrchr(word, '@', strcspn(word, "/"));
    if (at != NULL) {
        a->user = side->user = mem_strdup(word);
        side->user[at - word] = '\0';
        if (at == word || strchr(side->user, ':') != NULL) {
            return cli_misuse(a, "expected only a user name before @; pass the password with --password-file");
        }
        word = at + 1;
    }
    char why[USAGE_PROBLEM_MAX];
    bool is_file = word[0] != '\0' && strchr(word, ':') == NULL;
    if (!is_file && !cli_take_endpoints(word, a, why)) {
        struct problem problem;
        problem_set(&problem, "%c %s", "AB"[side->number], why);
        return cli_misuse(a, problem.text);
    }
    a->endpoints_given = !is_file;
    if (is_file || is_plain(a)) { /* the options for TLS are meant for the other side */
        a->ca_file = a->cert_file = a->key_file = a->server_name = a->node_config = NULL;
        a->user_config = is_file ? word : NULL;
    }
    return CLI_OK;
}

/* The password of the command line belongs to the sides that have a user. */
static void choose_password(struct side sides[SIDES], size_t i)
{
    struct cli_arguments *a = &sides[i].arguments;
    bool share_user = sides[0].user == NULL && sides[1].user == NULL;
    if (share_user && i > 0) { /* a terminal or a pipe gives the password only once */
        a->password = credentials_password(sides[0].arguments.credentials);
    } else if (!share_user && a->user == NULL) {
        a->password_file = a->password = NULL;
    }
}

enum cli_exit side_begin_both(struct side sides[SIDES], const struct cli_arguments *arguments)
{
    ASSERT(arguments->credentials == NULL);
    for (size_t i = 0; i < SIDES; i++) {
        sides[i].number = i;
        sides[i].arguments = *arguments;
        sides[i].session.arguments = &sides[i].arguments;
        enum cli_exit code = take_word(&sides[i], arguments->words[1 + i]);
        if (code != CLI_OK) {
            return code;
        }
    }
    for (size_t i = 0; i < SIDES; i++) {
        choose_password(sides, i);
        enum cli_exit code = credentials_load(&sides[i].arguments);
        if (code != CLI_OK) {
            return code;
        }
    }
    return CLI_OK;
}

void side_end(struct side *side)
{
    cli_session_close(&side->session);
    credentials_free(&side->arguments.credentials);
    mem_free(side->user);
}

/*
 * Whether the side's other endpoints belong to the same cluster. They may not, because a restore on several nodes makes
 * several clusters. An endpoint that does not answer only gets a warning.
 */
static bool endpoints_agree(const struct side *side, const ProtobufCMessage *range)
{
    const struct cli_arguments *a = &side->arguments;
    bool agree = true;
    for (size_t i = side->session.at + 1; agree && i < a->endpoint_count; i++) {
        struct cli_session other = {.arguments = a, .at = i};
        Etcdserverpb__RangeResponse *r = NULL;
        (void)cli_call(&other, METHOD_RANGE, range, CLI_ONCE_QUIETLY, &r);
        cli_session_close(&other);
        if (r == NULL || r->header == NULL) {
            fprintf(stderr, "holdfastctl: warning: %s does not tell to which cluster it belongs\n", a->endpoints[i]);
        } else if (r->header->cluster_id != side->cluster_id) {
            fprintf(stderr, "holdfastctl: %s belongs to another cluster than %s\n", a->endpoints[i],
                    cli_session_endpoint(&side->session));
            agree = false;
        }
        cli_free(r);
    }
    return agree;
}

bool side_greet(struct side *side)
{
    Etcdserverpb__RangeRequest request;
    Etcdserverpb__RangeResponse *response = NULL;
    etcdserverpb__range_request__init(&request);
    request.key = cli_binary(view_of_text("/")); /* every version of kine can count this range */
    request.range_end = cli_binary(view_of_text("0"));
    request.count_only = true;
    if (cli_call(&side->session, METHOD_RANGE, &request.base, CLI_READ, &response) != CLI_OK) {
        return false;
    }
    side->revision = cli_revision_of(response->header);
    side->cluster_id = response->header != NULL ? response->header->cluster_id : 0;
    cli_free(response);
    if (side->revision <= 0) {
        (void)cli_unreadable();
        return false;
    }
    side->is_kine = side->cluster_id == 0 &&
                    cli_call(&side->session, METHOD_LEASE_LEASES, NULL, CLI_READ_EXPECTING(""), NULL) != CLI_OK &&
                    strstr(side->session.answer.message, "is not supported") != NULL;
    return endpoints_agree(side, &request.base);
}

/* A checksum of the client addresses of all members, in any order. 0: unknown. */
static uint64_t addresses_checksum(struct side *side)
{
    Etcdserverpb__MemberListResponse *list = NULL;
    uint64_t sum = 0;
    if (cli_call(&side->session, METHOD_MEMBER_LIST, NULL, CLI_READ_EXPECTING(""), &list) == CLI_OK) {
        for (size_t i = 0; i < list->n_members; i++) {
            bool is_proxy = list->members[i]->id == 0 && !side->is_kine; /* etcd's grpc-proxy lists only itself */
            for (size_t k = 0; !is_proxy && k < list->members[i]->n_clienturls; k++) {
                sum += checksum64(view_of_text(list->members[i]->clienturls[k]));
            }
        }
    }
    cli_free(list);
    return sum;
}

/*
 * Equal cluster ids do not prove that it is one cluster, so the members' addresses are compared, too. etcd computes the
 * id from its flags, and all stores with the default peer address have the same id.
 */
bool side_is_one_cluster(struct side sides[SIDES])
{
    if (sides[0].cluster_id != sides[1].cluster_id) {
        return false;
    }
    uint64_t a = addresses_checksum(&sides[0]), b = addresses_checksum(&sides[1]);
    return a == b || a == 0 || b == 0;
}
