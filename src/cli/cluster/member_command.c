/* SPDX-License-Identifier: Apache-2.0 */
/* member_command.c: `member list`. */
#include "cli/commands.h"
#include "cli/connection/members.h"
#include "cli/output/escape.h"
#include "cli/output/listing.h"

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
