/* SPDX-License-Identifier: Apache-2.0 */
/* watch_loop.h: what a command in a cli_loop does when its watch ends. `watch`, `lock` and `elect` use it. */
#ifndef HOLDFAST_CLI_WATCH_LOOP_H
#define HOLDFAST_CLI_WATCH_LOOP_H

#include "cli/connection/loop.h"
#include "cli/connection/watch_client.h"

/*
 * If another endpoint can continue the watch, let the loop go there and return true. The command then starts the watch
 * again in `up`. Otherwise print why the watch is over, and return false.
 */
MUST_USE bool watch_loop_continues(struct cli_loop *loop, const struct watch_client *w, const struct watch_end *end);

#endif
