/* SPDX-License-Identifier: Apache-2.0 */
/* harness_snapshot.h: a snapshot actor for the first table in a folder, without slow scans and without a limit of its rate. */
#ifndef HOLDFAST_TESTS_HARNESS_SNAPSHOT_H
#define HOLDFAST_TESTS_HARNESS_SNAPSHOT_H

#include "node/snapshot/snapshot_actor.h"

#include <stdio.h>

static inline struct actor *harness_snapshot_actor(const char *data_dir, const struct node_actors *actors)
{
    static struct config config;
    static const struct kv_meta meta;
    (void)snprintf(config.data_dir, sizeof(config.data_dir), "%s", data_dir);
    return snapshot_actor_create(&config, &meta, actors);
}

#endif
