/* SPDX-License-Identifier: Apache-2.0 */
/* defrag_command.c: asks every member to purge its kv.db files, and prints which of them have done so. */
#include "cli/commands.h"
#include "cli/connection/each_member.h"
#include "cli/output/listing.h"
#include "feature.h"
#include "holdfast.pb-c.h"
#include "net/grpc.h"

#include <string.h>

/* holdfast 0.5 acknowledges Defragment and erases nothing, so only members that are known to be newer are asked. etcd
 * does not have GetCluster, and is asked too. */
static void skip_old_members(struct each_member *all)
{
    const char *needed = feature_level_release(FEATURE_LEVEL_0_6);
    (void)each_member_ask(all, METHOD_GET_CLUSTER, NULL);
    for (struct asked_member *m = all->members; m < all->members + all->count; m++) {
        Holdfast__V1__GetClusterResponse *cluster = m->response;
        m->response = NULL;
        m->skipped = cluster == NULL && m->status != GRPC_UNIMPLEMENTED;
        if (cluster != NULL && strverscmp(cluster->version, needed) < 0) {
            m->skipped = true;
            (void)snprintf(m->problem, sizeof(m->problem), "holdfast %s cannot erase deleted data; upgrade it to %s",
                           cluster->version, needed);
        }
        cli_free(cluster);
    }
}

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
    skip_old_members(&all);
    all.waits_for = "the defragmentation";
    bool is_complete = each_member_ask(&all, METHOD_DEFRAGMENT, NULL) == all.count;
    print_members(arguments, &all);
    each_member_close(&all);
    return is_complete ? CLI_OK : CLI_FAILED;
}
