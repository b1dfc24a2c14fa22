/* SPDX-License-Identifier: Apache-2.0 */
/*
 * member_command.c: the `member` commands and `cluster move-leader`. They send the same requests as etcdctl, so they
 * also work with etcd. Changes are reported in etcdctl's words, because installers parse them.
 */
#include "cli/cluster/cluster_manage.h"
#include "cli/commands.h"
#include "cli/connection/each_member.h"
#include "cli/connection/failure.h"
#include "cli/connection/members.h"
#include "cli/connection/session.h"
#include "cli/options.h"
#include "cli/output/escape.h"
#include "cli/output/listing.h"
#include "net/grpc.h"
#include "text.h"

#include <string.h>

struct member_options {
    const char *peer_url;
    bool learner;
};

static const struct usage_option option_rows[] = {
    OPTION_TEXT(member_options, peer_url, "peer-urls", USAGE_TEXT, "URL", NULL,
                "The member's peer address, such as http://host4:2380"),
    OPTION_FLAG(member_options, learner, "learner", "Add a standby and leave the target number of voters unchanged"),
};
const struct usage_set member_options = OPTION_SET(member_options, option_rows);

/* ---- list -------------------------------------------------------------------------------------------------- */

static void print_member(const struct cli_arguments *arguments, struct listing *l, const Etcdserverpb__Member *m)
{
    char peer[MEMBER_ADDRESS_MAX + 1];
    char client[MEMBER_ADDRESS_MAX + 1];
    cli_member_address(m, client, sizeof(client));
    cli_member_peer_address(m, peer, sizeof(peer));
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
    enum cli_exit code = cli_fetch_members(arguments, &members, NULL);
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

/* ---- arguments --------------------------------------------------------------------------------------------- */

/*
 * The ID that `word` stands for: a member's name, or an ID in hexadecimal. The server checks IDs, because `list` may
 * not have the latest member yet. A word that fits two members is rejected.
 */
static enum cli_exit find_member(const Etcdserverpb__MemberListResponse *list, const char *word, uint64_t *id)
{
    int64_t number = 0;
    bool is_id = cli_parse_lease(word, &number) && number != 0;
    size_t matches = 0;
    *id = (uint64_t)number;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *m = list->members[i];
        bool has_name = m->name[0] != '\0'; /* an added member has none until it starts */
        if ((has_name && strcmp(m->name, word) == 0) || (is_id && m->id == (uint64_t)number)) {
            *id = m->id;
            matches++;
        }
    }
    if (matches == 1 || (matches == 0 && is_id)) {
        return CLI_OK;
    }
    fprintf(stderr, "holdfastctl: \"%s\" %s; expected a name or ID from 'holdfastctl member list'\n",
            escape_line(word).text, matches == 0 ? "is not a member" : "matches several members");
    return CLI_FAILED;
}

/* The ID of the member that the command's argument names. */
static enum cli_exit fetch_id(const struct cli_arguments *arguments, uint64_t *id)
{
    ASSERT(arguments->word_count == 3);
    Etcdserverpb__MemberListResponse *list = NULL;
    enum cli_exit code = cli_fetch_members(arguments, &list, NULL);
    if (code == CLI_OK) {
        code = find_member(list, arguments->words[2], id);
    }
    cli_free(list);
    return code;
}

#define URL_BYTES_MAX (MEMBER_ADDRESS_MAX + sizeof("https:///"))

/* Copy the value of --peer-urls. The server checks its host and port. */
static enum cli_exit take_peer_url(const struct cli_arguments *arguments, char out[URL_BYTES_MAX])
{
    const char *url = CLI_OPTIONS(arguments, member_options)->peer_url;
    bool has_scheme = url != NULL && (text_after(url, "http://") != NULL || text_after(url, "https://") != NULL);
    if (!has_scheme || strchr(url, ',') != NULL || strlen(url) >= URL_BYTES_MAX) {
        return cli_misuse(arguments, "expected --peer-urls with one URL, such as --peer-urls=http://host4:2380");
    }
    text_copy(out, URL_BYTES_MAX, url);
    return CLI_OK;
}

/* ---- add, update, promote, remove -------------------------------------------------------------------------- */

/* done: the words between the member and the cluster, such as "added to". */
static void print_change(const struct cli_arguments *arguments, uint64_t id, const char *done,
                         const Etcdserverpb__ResponseHeader *header)
{
    uint64_t cluster_id = header != NULL ? header->cluster_id : 0;
    if (arguments->output != OUTPUT_JSON) {
        printf("Member %016" PRIx64 " %s cluster %016" PRIx64 "\n", id, done, cluster_id);
        return;
    }
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_id(&l, "id", NULL, id);
    listing_id(&l, "cluster_id", NULL, cluster_id);
    listing_end(&l);
}

static enum cli_exit change(const struct cli_arguments *arguments, enum method_kind method,
                            const ProtobufCMessage *request, void *response)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, method, request, CLI_WRITE, response);
    cli_session_close(&session);
    return code;
}

/* The variables with which etcd or holdfast-etcd starts as the added member. */
static void print_variables(const Etcdserverpb__MemberAddResponse *added, const char *name, const char *url)
{
    ASSERT(added->member != NULL);
    const char *between = "";
    printf("\nETCD_NAME=\"%s\"\nETCD_INITIAL_CLUSTER=\"", escape_line(name).text);
    for (size_t i = 0; i < added->n_members; i++) {
        const Etcdserverpb__Member *m = added->members[i];
        for (size_t k = 0; k < m->n_peerurls; k++) {
            printf("%s%s=%s", between, escape_line(m->id == added->member->id ? name : m->name).text,
                   escape_line(m->peerurls[k]).text);
            between = ",";
        }
    }
    printf("\"\nETCD_INITIAL_ADVERTISE_PEER_URLS=\"%s\"\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
           escape_line(url).text);
}

int command_member_add(const struct cli_arguments *arguments)
{
    char url[URL_BYTES_MAX];
    char *urls[] = {url};
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    Etcdserverpb__MemberAddResponse *response = NULL;
    request.n_peerurls = ARRAY_COUNT(urls);
    request.peerurls = urls;
    request.islearner = CLI_OPTIONS(arguments, member_options)->learner;
    enum cli_exit code = take_peer_url(arguments, url);
    if (code == CLI_OK) {
        code = change(arguments, METHOD_MEMBER_ADD, &request.base, &response);
    }
    if (code != CLI_OK) {
        return code;
    }
    if (response->member == NULL) {
        cli_free(response);
        return cli_unreadable();
    }
    print_change(arguments, response->member->id, "added to", response->header);
    if (arguments->output != OUTPUT_JSON) {
        print_variables(response, arguments->words[2], url);
    }
    cli_free(response);
    return CLI_OK;
}

int command_member_update(const struct cli_arguments *arguments)
{
    char url[URL_BYTES_MAX];
    char *urls[] = {url};
    Etcdserverpb__MemberUpdateRequest request = ETCDSERVERPB__MEMBER_UPDATE_REQUEST__INIT;
    Etcdserverpb__MemberUpdateResponse *response = NULL;
    request.n_peerurls = ARRAY_COUNT(urls);
    request.peerurls = urls;
    enum cli_exit code = take_peer_url(arguments, url);
    if (code == CLI_OK) {
        code = fetch_id(arguments, &request.id);
    }
    if (code == CLI_OK) {
        code = cluster_check_no_clone(arguments, request.id);
    }
    if (code == CLI_OK) {
        code = change(arguments, METHOD_MEMBER_UPDATE, &request.base, &response);
    }
    if (code == CLI_OK) {
        print_change(arguments, request.id, "updated in", response->header);
    }
    cli_free(response);
    return code;
}

int command_member_promote(const struct cli_arguments *arguments)
{
    Etcdserverpb__MemberPromoteRequest request = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    Etcdserverpb__MemberPromoteResponse *response = NULL;
    enum cli_exit code = fetch_id(arguments, &request.id);
    if (code == CLI_OK) {
        code = change(arguments, METHOD_MEMBER_PROMOTE, &request.base, &response);
    }
    if (code == CLI_OK) {
        print_change(arguments, request.id, "promoted in", response->header);
    }
    cli_free(response);
    return code;
}

int command_member_remove(const struct cli_arguments *arguments)
{
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    Etcdserverpb__MemberRemoveResponse *response = NULL;
    enum cli_exit code = fetch_id(arguments, &request.id);
    if (code == CLI_OK) {
        code = change(arguments, METHOD_MEMBER_REMOVE, &request.base, &response);
    }
    if (code == CLI_OK) {
        print_change(arguments, request.id, "removed from", response->header);
    }
    cli_free(response);
    return code;
}

/* ---- move-leader ------------------------------------------------------------------------------------------- */

/* The leader's ID according to the first endpoint that responds; 0 if it knows none. */
static enum cli_exit fetch_leader(const struct cli_arguments *arguments, uint64_t *leader_id)
{
    struct cli_session session = {.arguments = arguments};
    Etcdserverpb__StatusResponse *status = NULL;
    enum cli_exit code = cli_call(&session, METHOD_STATUS, NULL, CLI_READ, &status);
    if (code == CLI_OK) {
        *leader_id = status->leader;
    }
    cli_free(status);
    cli_session_close(&session);
    return code;
}

/* Only the leader accepts MoveLeader. each_member.h reaches it through the endpoint, or else at its own address. */
static enum cli_exit tell_leader(struct each_member *all, uint64_t leader_id, uint64_t target_id)
{
    Etcdserverpb__MoveLeaderRequest request = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    const struct asked_member *leader = NULL;
    request.targetid = target_id;
    for (struct asked_member *m = all->members; m < all->members + all->count; m++) {
        m->skipped = m->id != leader_id;
        leader = m->skipped ? leader : m;
    }
    if (leader == NULL) {
        fprintf(stderr,
                "holdfastctl: the endpoint knows no leader, so nothing was changed; see 'holdfastctl status'\n");
        return CLI_FAILED;
    }
    if (each_member_ask(all, METHOD_MOVE_LEADER, &request.base) > 0) {
        return CLI_OK;
    }
    if (leader->status != GRPC_UNAVAILABLE && leader->status != GRPC_DEADLINE_EXCEEDED) {
        return cli_refused(escape_line(leader->name).text, leader->status, leader->problem);
    }
    fprintf(stderr, "holdfastctl: %s: %s\n  leadership may have moved; see 'holdfastctl status'\n",
            escape_line(leader->name).text, leader->problem);
    return CLI_UNKNOWN;
}

static void print_move(const struct cli_arguments *arguments, uint64_t from_id, uint64_t to_id)
{
    if (arguments->output != OUTPUT_JSON) {
        printf("Leadership transferred from %016" PRIx64 " to %016" PRIx64 "\n", from_id, to_id);
        return;
    }
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_id(&l, "from", NULL, from_id);
    listing_id(&l, "to", NULL, to_id);
    listing_end(&l);
}

int command_cluster_move_leader(const struct cli_arguments *arguments)
{
    ASSERT(arguments->word_count == 3);
    struct each_member all;
    uint64_t leader_id = 0, target_id = 0;
    enum cli_exit code = each_member_open(arguments, &all);
    if (code != CLI_OK) {
        return code;
    }
    code = find_member(all.list, arguments->words[2], &target_id);
    if (code == CLI_OK) {
        code = fetch_leader(arguments, &leader_id);
    }
    if (code == CLI_OK) {
        code = tell_leader(&all, leader_id, target_id);
    }
    if (code == CLI_OK) {
        print_move(arguments, leader_id, target_id);
    }
    each_member_close(&all);
    return code;
}
