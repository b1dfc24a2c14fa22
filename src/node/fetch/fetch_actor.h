/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fetch_actor.h: waits for the disk in place of the apply actors of all groups (docs/decisions/0009).
 *
 * In    from apply: FETCH_PAGES
 * Out   to that apply actor: APPLY_FETCHED, exactly once for each job
 *
 * It only loads pages into the kernel's cache, from which apply then reads them itself. So it cannot make a response
 * wrong. Jobs of the same urgency are served in order, so that few pages wait in the cache for the rest of their job.
 * There are at most three jobs for each read in progress, and one for each group's entries.
 * On a disk with an IOPS limit, the reads are paced (read_pace.h).
 */
#ifndef HOLDFAST_FETCH_ACTOR_H
#define HOLDFAST_FETCH_ACTOR_H

#include "node/message.h"

struct actor *fetch_actor_create(void);

/* A job without a deadline. `path` is copied, and the extents move. */
struct fetch_job *fetch_job_create(enum fetch_urgency urgency, const char *path, struct extents extents);

#endif
