/* SPDX-License-Identifier: Apache-2.0 */
/* ctl_child.h: runs holdfastctl for the daemon, which has no HTTP client and so cannot read an archive itself. */
#ifndef HOLDFAST_NODE_CTL_CHILD_H
#define HOLDFAST_NODE_CTL_CHILD_H

#include "base.h"

#include <sys/types.h>

#define CTL_CHILD_PROGRAM       "holdfastctl"
#define CTL_CHILD_ARGUMENTS_MAX 8

/*
 * Starts the holdfastctl beside this program, or else the one in PATH. It inherits no other descriptors, and no blocked
 * signals.
 *
 * arguments  borrowed; NULL ends them
 * output_fd  its standard output; -1: discard that
 * errors_fd  its standard error
 *
 * Returns 0 or a value of errno.
 */
MUST_USE int ctl_child_start(const char *const *arguments, int output_fd, int errors_fd, pid_t *pid);

#endif
