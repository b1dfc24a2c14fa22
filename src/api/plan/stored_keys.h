/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stored_keys.h: compares a node's file with the cluster, in the keys whose values the cluster stores (CLUSTER in
 * config_table.h). `holdfastctl cluster apply` with that file ends each difference. Pure functions.
 */
#ifndef HOLDFAST_API_STORED_KEYS_H
#define HOLDFAST_API_STORED_KEYS_H

#include "config.h"
#include "partition.h"

#define STORED_KEYS_MAX 5

/* The values of the cluster, as a node knows them; borrowed. */
struct stored_values {
    const struct configuration *members; /* count 0: they are not known yet */
    const struct partition_map *map;     /* version 0: there are no partitions. NULL: they are not known yet */
};

struct stored_difference {
    char key[CONFIG_SETTING_SIZE];
    char text[PARTITION_DIFFERENCE_MAX]; /* both values in words; for a list the first difference */
};

/* running: the configuration of the node. Returns the number of differences. */
size_t stored_keys_compare(const struct config *running, const struct stored_values *stored,
                           struct stored_difference out[STORED_KEYS_MAX]);

/* *out becomes `running` with the values of the cluster, for config_print. It borrows the map. */
void stored_keys_in_use(const struct config *running, const struct stored_values *stored, struct config *out);

#endif
