/* SPDX-License-Identifier: Apache-2.0 */
/*
 * install.h: how a received snapshot replaces kv.db while the node runs.
 *
 * raft.db refers to the new file already, and the log begins after the snapshot. Then these messages follow. All but
 * SNAPSHOT_INSTALL and RAFT_INSTALLED carry struct install.
 *
 *   1. raft -> apply       APPLY_INSTALL: apply drops the entries that it has, because the snapshot contains them.
 *                          Further entries and reads wait. It sends CLIENT_UNKNOWN; from raft, that message could be
 *                          overtaken by apply's next CLIENT_BARRIER.
 *   2. apply -> flush      FLUSH_INSTALL, after the last batch: flush closes the old table and opens the new one.
 *   3. flush -> apply      APPLY_INSTALLED: connections for apply and watch, and the new table's revision and index
 *   4. apply -> watch      WATCH_INSTALL: watchers continue with the history of the new table.
 *   5. apply -> snapshot   SNAPSHOT_INSTALL
 *   6. snapshot -> raft    RAFT_INSTALLED: this node can receive another snapshot.
 *
 * The snapshot actor removes the old files, because it opens them for scans, hashes and copies until step 5.
 * Connections that are still open to them do no harm.
 */
#ifndef HOLDFAST_NODE_INSTALL_H
#define HOLDFAST_NODE_INSTALL_H

#include "node/message.h"

struct install {
    struct msg base;
    uint32_t group;
    uint64_t generation;
    uint64_t proposed[CLIENTS_MAX]; /* the last write of each client actor that the snapshot may contain; 0: none */
    struct kv_meta meta;            /* set by flush, as are the following */
    int64_t compacted_revision;     /* rows that compaction up to this revision removes are deleted */
    struct kv_reader *reader;       /* for apply; NULL after apply has taken it */
    struct kv_reader *watch_reader; /* for watch */
};

void release_install(struct msg *m);

#endif
