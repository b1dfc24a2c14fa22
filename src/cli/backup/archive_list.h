/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archive_list.h: the output of `backup list`. It shows the spans of time that can be restored (catalog.h), and the
 * holes between them.
 */
#ifndef HOLDFAST_CLI_ARCHIVE_LIST_H
#define HOLDFAST_CLI_ARCHIVE_LIST_H

#include "family.h"

/* Prints one cluster, or all if cluster_id is 0. Returns the number of spans. */
size_t archive_list_print(struct bucket *bucket, const struct family *f, uint64_t cluster_id,
                          const struct config_backup *settings, bool json);

#endif
