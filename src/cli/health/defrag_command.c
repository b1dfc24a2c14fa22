/* SPDX-License-Identifier: Apache-2.0 */
/* defrag_command.c: asks every member to purge its kv.db files, and prints which of them have done so. */
#include "cli/commands.h"
#include "cli/connection/each_member.h"
#include "cli/output/listing.h"

static void print_members(const struct cli_arguments *arguments, const struct each_member *all)
{
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    if (l.json) {
        listing_object(&l, NULL);
    }
    listing_array(&l, "members");
    for (const struct asked_member *m = all->members; m < all->members + all->count; m++) {
        listing_row(&l);
        listing_text(&l, "name", "MEMBER", m->name);
        listing_text(&l, "client", "CLIENT ADDRESS", m->address);
        listing_text(&l, "result", "RESULT", m->response != NULL ? "done" : m->problem);
        listing_close(&l);
    }
    listing_end(&l);
}

int command_defrag(const struct cli_arguments *arguments)
{
    struct each_member all;
    enum cli_exit code = each_member_open(arguments, &all);
    if (code != CLI_OK) {
        return code;
    }
    all.waits_for = "the defragmentation";
    bool is_complete = each_member_ask(&all, METHOD_DEFRAGMENT, NULL) == all.count;
    print_members(arguments, &all);
    each_member_close(&all);
    return is_complete ? CLI_OK : CLI_FAILED;
}
