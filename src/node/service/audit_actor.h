/* SPDX-License-Identifier: Apache-2.0 */
/*
 * audit_actor.h: appends lines to the audit log. Only its thread waits for that disk. When AUDIT_BYTES_MAX of lines
 * wait, or the file cannot be written, lines are dropped, and a later line says how many.
 *
 * In    from client: AUDIT_LINE
 *       from main: AUDIT_FILE, which audit_open sends
 */
#ifndef HOLDFAST_AUDIT_ACTOR_H
#define HOLDFAST_AUDIT_ACTOR_H

#include "actor.h"
#include "config.h"

#define AUDIT_BYTES_MAX ((uint64_t)16 << 20)

/* The handle that senders of lines use. It never changes, and the actor owns it. */
struct audit {
    struct actor *actor;
    struct credits *bytes; /* of the lines that wait */
    struct credits *drops; /* a counter: one is taken for each dropped line, and none returned */
};

/* Call audit_open before the first audit_write. */
const struct audit *audit_actor_create(void);
/* Opens or creates the file for all further lines. ERR_CONFIG: that has failed, and the file before stays in use. */
MUST_USE enum err audit_open(const struct audit *audit, const char *path, const char *config_path,
                             struct problem *problem);
/* Copies the line, which ends with a newline. Never waits. */
void audit_write(const struct audit *audit, struct view line);

/* For --check-config: warn of a place in which the log will be lost or cannot be written. ERR_CONFIG: it is a
 * directory. */
MUST_USE enum err audit_check_path(const struct config *config, struct problem *problem);

#endif
