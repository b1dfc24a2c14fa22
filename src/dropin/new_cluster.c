/* SPDX-License-Identifier: Apache-2.0 */
/* new_cluster.c: --force-new-cluster. It does what `holdfastctl recover --force` does (recover.h), and the node then
 * starts. As in etcd, the flag changes nothing for a member that is alone already, or that has no cluster yet. */
#include "dropin/dropin_internal.h"

#include "config.h"
#include "partition.h"
#include "recover.h"

static void force(struct dropin *d, const char *source, const struct config *config, struct recover *r)
{
    const struct recover_found *found = recover_found(r);
    struct configuration alone;
    struct problem problem = {""};
    if (recover_ask(r, config, &problem) != OK ||
        recover_force(r, &config->members[config->node_index], random_id(), &alone, &problem) != OK) {
        dropin_refuse(d, source, "%s", problem.text);
        return;
    }
    dropin_say(
        d, source,
        dropin_format(d,
                      "%s is now the only member of a new cluster, with the log up to entry %" PRIu64
                      ". Later writes that only other members had are lost, and the revision continues at %" PRId64 ". "
                      "Each of the others needs an empty data directory to join",
                      found->identity.name, found->last_index, found->new_revision));
}

void new_cluster_force(struct dropin *d, const char *config_path)
{
    const char *source = settings_get(d, "force-new-cluster")->source;
    struct config *config = mem_zalloc(sizeof(*config));
    struct recover *r = NULL;
    struct problem problem = {""};
    enum err error = config_load(config_path, config, &problem);
    if (error == OK) {
        error = recover_look(config->data_dir, config->cluster, config->node, GROUP_DEFAULT, wall_clock_us() / 1000,
                             random_id(), &r, &problem);
    }
    if (error == OK && !recover_is_alone(r)) {
        force(d, source, config, r);
    } else if (error != OK && error != ERR_NO_CLUSTER) {
        dropin_refuse(d, source, "%s", problem.text);
    }
    recover_close(&r);
    config_free(config);
    mem_free(config);
}
