/* SPDX-License-Identifier: Apache-2.0 */
/* etcd_users.h: turns the users and roles of etcd's database into rows of holdfast. Errors are those of etcd_read. */
#ifndef HOLDFAST_FILES_ETCD_USERS_H
#define HOLDFAST_FILES_ETCD_USERS_H

#include "auth.h"
#include "backup_sink.h"

struct etcd_users {
    struct backup_sink *sink;
    struct problem *problem;
    struct auth *auth; /* the caller creates and frees it */
    bool enabled;      /* the caller sets this and `revision` before the first role */
    uint64_t revision;
    enum err sink_error;
};

/* All roles come before the users. ERR_MALFORMED: the message cannot be read, and `problem` is not set. */
MUST_USE enum err etcd_users_add_role(struct etcd_users *u, struct view name, struct view message);
MUST_USE enum err etcd_users_add_user(struct etcd_users *u, struct view name, struct view message);
MUST_USE enum err etcd_users_finish(struct etcd_users *u);

#endif
