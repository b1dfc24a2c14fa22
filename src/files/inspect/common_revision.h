/* SPDX-License-Identifier: Apache-2.0 */
/*
 * common_revision.h: the newest revision that all tables of a node have in full.
 *
 * Each group writes its kv.db at its own time, so one file may have its part of a transaction while another does not.
 * The revision of a file does not show that, because an idle group has an old one. But raft.db has the entries that
 * each file lacks. Entries that the node has not received are not noticed.
 */
#ifndef HOLDFAST_FILES_COMMON_REVISION_H
#define HOLDFAST_FILES_COMMON_REVISION_H

#include "node_files.h"

/* If a group has compacted that revision, *out is a later one, and a note says so. ERR_IO. */
MUST_USE enum err common_revision_find(struct node_files *f, int64_t *out, struct problem *problem);

#endif
