/* SPDX-License-Identifier: Apache-2.0 */
/*
 * drill.h: the folder and the configuration for a *drill*, a trial restore (`backup restore --drill`). Its node has
 * another cluster's name and no archive, so it can neither join the real cluster nor write to its backups. Clients
 * reach it only through a socket in a private folder.
 */
#ifndef HOLDFAST_CLI_DRILL_H
#define HOLDFAST_CLI_DRILL_H

#include "config.h"

#include <limits.h>

struct drill {
    char folder[PATH_MAX]; /* absolute */
    struct config config;  /* of its node */
    bool made_folder;
};

/*
 * Makes the folder and the configuration in it. Call drill_end in any case.
 *
 * folder  must not exist, or be empty
 * out     zeroed
 *
 * ERR_INVALID: the folder has files. ERR_IO, and the errors of config_load.
 */
MUST_USE enum err drill_begin(const char *folder, struct drill *out, struct problem *problem);
/* Prints how to start the node, and how to ask it. */
void drill_print_next(const struct drill *d);
/* restored: if false, it removes what drill_begin has made. */
void drill_end(struct drill *d, bool restored);

#endif
