/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover_offline.c: see recover_offline.h. It reads a survivor's data directory and prints the
 * contents of a cluster of this node alone (--plan), or creates that cluster (--force). recover.h has the rules. With
 * -o json it prints one object with the same facts.
 */
#include "recover_offline.h"

#include "cli/output/listing.h"
#include "cli/restore/restore_node.h"

#include "partition.h"
#include "recover.h"

#include <string.h>
#include <unistd.h>

static const char *role_text(const struct member *m)
{
    return m->voter_incoming || m->voter_outgoing ? "voter" : "standby";
}

static void print_log(const struct recover_found *f)
{
    printf("log            ends at entry %" PRIu64 " of term %" PRIu64 "\n", f->last_index, f->last_term);
    uint64_t open = f->last_index - f->committed_index;
    if (open > 0) {
        printf("kept           all writes in this log, including %" PRIu64
               " %s that may never have been acknowledged\n",
               open, open == 1 ? "entry" : "entries");
    } else {
        printf("kept           all writes in this log\n");
    }
    printf("may be lost    later writes that only the other members had; this node cannot tell if there were any\n");
    if (f->damaged) {
        printf("               writes that this node had acknowledged, because its log is corrupt (%s)\n",
               f->damage_text[0] != '\0' ? f->damage_text : "found at an earlier start");
    }
    if (!f->configuration.members[f->own_index].voter_incoming) {
        printf("               this node was a standby, so its log may be well behind\n");
    }
    printf("revision       jumps to %" PRId64 " or more; earlier revisions are compacted, so watchers resync\n",
           f->new_revision);
}

/* What the node at this peer address has answered; NULL: it was not asked. */
static const struct recover_asked *asked_at(const struct recover_found *f, const char *address)
{
    for (const struct recover_asked *a = f->asked; a < f->asked + f->asked_count; a++) {
        if (strcmp(a->address, address) == 0) {
            return a;
        }
    }
    return NULL;
}

static void print_members(const struct recover_found *f)
{
    const struct configuration *c = &f->configuration;
    printf("stays          %s (%s) becomes the only member\n", f->identity.name, role_text(&c->members[f->own_index]));
    for (const struct recover_asked *a = f->asked; a < f->asked + f->asked_count; a++) {
        int at = configuration_find_name(c, a->name);
        if (at >= 0) {
            printf("removed        %s (%s) at %s: %s\n", a->name, role_text(&c->members[at]), a->address, a->answer);
        } else {
            printf("also checked   %s, from the configuration file: %s\n", a->address, a->answer);
        }
    }
}

static void print_found(const struct recover_found *f, const char *data_dir, bool alone)
{
    printf("data directory %s of node %s, ID %016" PRIx64 "\n", data_dir, f->identity.name, f->identity.member_id);
    printf("cluster        %s, ID %016" PRIx64 "\n", f->identity.cluster, f->identity.cluster_id);
    if (alone) {
        printf("nothing to do  this node is already the only member of its cluster; start holdfastd\n");
        return;
    }
    print_log(f);
    print_members(f);
}

/* ---- as JSON; ids are hexadecimal text, because some JSON readers round 64-bit numbers -------------- */

/* Open the JSON object with the facts that --plan and --force both print. */
static void list_facts(struct listing *l, const struct recover_found *f, const char *data_dir, bool alone)
{
    listing_object(l, NULL);
    listing_text(l, "data_dir", NULL, data_dir);
    listing_text(l, "node", NULL, f->identity.name);
    listing_id(l, "member_id", NULL, f->identity.member_id);
    listing_text(l, "cluster", NULL, f->identity.cluster);
    listing_id(l, "cluster_id", NULL, f->identity.cluster_id);
    listing_flag(l, "alone", NULL, alone);
    if (alone) {
        return;
    }
    listing_value(l, "first_index", NULL, "%" PRIu64, f->first_index);
    listing_value(l, "last_index", NULL, "%" PRIu64, f->last_index);
    listing_value(l, "last_term", NULL, "%" PRIu64, f->last_term);
    listing_value(l, "committed_index", NULL, "%" PRIu64, f->committed_index);
    listing_value(l, "applied_index", NULL, "%" PRIu64, f->kv.applied_index);
    listing_value(l, "revision", NULL, "%" PRId64, f->kv.revision);
    listing_value(l, "new_revision", NULL, "%" PRId64, f->new_revision);
    listing_value(l, "uncommitted", NULL, "%" PRIu64, f->last_index - f->committed_index);
    listing_flag(l, "voted", NULL, f->configuration.members[f->own_index].voter_incoming);
    listing_flag(l, "damaged", NULL, f->damaged);
    if (f->damaged) {
        listing_text(l, "damage", NULL, f->damage_text);
    }
    listing_array(l, "members");
    for (size_t i = 0; i < f->configuration.count; i++) {
        const struct member *m = &f->configuration.members[i];
        listing_object(l, NULL);
        listing_text(l, "name", NULL, m->name);
        listing_id(l, "id", NULL, m->id);
        listing_text(l, "role", NULL, role_text(m));
        listing_text(l, "peer", NULL, m->peer);
        listing_flag(l, "stays", NULL, i == f->own_index);
        const struct recover_asked *asked = asked_at(f, m->peer);
        listing_flag(l, "running", NULL, asked != NULL && asked->runs);
        listing_close(l);
    }
    listing_close(l);
}

static enum cli_exit force(struct recover *r, const struct config *config, bool json)
{
    const struct recover_found *f = recover_found(r);
    const struct config_member *listed = &config->members[config->node_index];
    struct configuration alone;
    struct problem problem = {""};
    if (recover_force(r, listed, random_id(), &alone, &problem) != OK) {
        (void)fflush(stdout);
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        return CLI_FAILED;
    }
    if (json) {
        struct listing l = {.json = true};
        list_facts(&l, f, config->data_dir, false);
        listing_flag(&l, "done", NULL, true);
        listing_id(&l, "new_cluster_id", NULL, alone.cluster_id);
        listing_value(&l, "new_index", NULL, "%" PRIu64, f->last_index + 1);
        listing_value(&l, "new_term", NULL, "%" PRIu64, f->current_term + 1);
        listing_end(&l);
        return CLI_OK;
    }
    printf("done           %s is the only member of a new cluster with the ID %016" PRIx64 "\n", f->identity.name,
           alone.cluster_id);
    restore_print_next(config, false);
    return CLI_OK;
}

static void print_plan_next(const struct recover *r)
{
    struct problem problem = {""};
    if (recover_check_gone(r, &problem) != OK) {
        printf("next           %s\n", problem.text);
        return;
    }
    printf("next           Nothing was changed. Make sure that the removed members never return with their data, and\n"
           "               that no other survivor's log ends at a higher term or entry. Then rerun with --force\n");
}

static const char *config_path(const struct cli_arguments *arguments)
{
    return arguments->file != NULL ? arguments->file : CLI_CONFIG_DEFAULT;
}

bool recover_is_offline(struct cli_arguments *arguments)
{
    if (arguments->cluster_typed || (arguments->file == NULL && access(CLI_CONFIG_DEFAULT, R_OK) != 0)) {
        return false;
    }
    struct config *config = mem_zalloc(sizeof(*config));
    struct problem problem = {""};
    bool is_offline = true;
    if (config_load(config_path(arguments), config, &problem) != OK) { /* a workstation may have the cluster's file */
        is_offline = config_load_declared(config_path(arguments), config, &problem) != OK;
    } else {
        enum err error = data_dir_take(config->data_dir, false, &problem);
        is_offline = error == OK || (error != ERR_BUSY_FILE && arguments->file != NULL);
        arguments->node_config = arguments->node_config != NULL ? arguments->node_config : arguments->file;
    }
    config_free(config);
    mem_free(config);
    return is_offline;
}

void recover_advise_offline(void)
{
    fprintf(stderr, "  recover needs a surviving node that is running. To recover a stopped node offline, run the\n"
                    "  command on its machine, without --endpoints\n");
}

int recover_offline(const struct cli_arguments *arguments)
{
    struct config *config = mem_zalloc(sizeof(*config));
    struct recover *r = NULL;
    struct problem problem = {""};
    int code = CLI_FAILED;
    if (arguments->plan == arguments->force) {
        code = cli_misuse(arguments, "expected either --plan or --force");
        goto out;
    }
    if (config_load(config_path(arguments), config, &problem) != OK ||
        data_dir_take(config->data_dir, false, &problem) != OK ||
        recover_look(config->data_dir, config->cluster, config->node, GROUP_DEFAULT, wall_clock_us() / 1000,
                     random_id(), &r, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        goto out;
    }
    const struct recover_found *f = recover_found(r);
    bool json = arguments->output == OUTPUT_JSON;
    bool alone = recover_is_alone(r);
    if (!alone && recover_ask(r, config, &problem) != OK) {
        fprintf(stderr, "holdfastctl: the other members cannot be checked: %s\n", problem.text);
        goto out;
    }
    if (!json) {
        print_found(f, config->data_dir, alone);
    }
    if (!alone && arguments->force) {
        code = force(r, config, json);
        goto out;
    }
    code = alone && arguments->force ? CLI_FAILED : CLI_OK;
    if (json) {
        struct listing l = {.json = true};
        list_facts(&l, f, config->data_dir, alone);
        listing_flag(&l, "done", NULL, false);
        listing_end(&l);
    } else if (!alone) {
        print_plan_next(r);
    }
out:
    recover_close(&r);
    config_free(config);
    mem_free(config);
    return code;
}
