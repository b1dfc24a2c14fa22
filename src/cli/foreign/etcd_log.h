/* SPDX-License-Identifier: Apache-2.0 */
/*
 * etcd_log.h: finds out whether etcd's log has writes that its database lacks. etcd answers a write when the log has it, and commits
 * the database later. So the database of an etcd that was killed may lack writes that clients have seen.
 */
#ifndef HOLDFAST_CLI_ETCD_LOG_H
#define HOLDFAST_CLI_ETCD_LOG_H

#include "base.h"

struct etcd_log {
    uint64_t applied_index; /* from the database */
    uint64_t missing_index; /* result: the first later entry that may change keys, leases or users; 0: none */
};

/* Reads all files of member/wal. ERR_NOT_FOUND: there are none. ERR_IO, ERR_CORRUPT. */
MUST_USE enum err etcd_log_read(const char *folder, struct etcd_log *log);
/* Reads the next file, which may be hostile. Errors as above. */
MUST_USE enum err etcd_log_read_file(int fd, struct etcd_log *log);

#endif
