/* SPDX-License-Identifier: Apache-2.0 */
/* health_check.h: holdfastd --check-health, for container engines. It runs in a process of its own, beside the node. */
#ifndef HOLDFAST_NODE_HEALTH_CHECK_H
#define HOLDFAST_NODE_HEALTH_CHECK_H

#include "config.h"

/*
 * Ask the node of this configuration, at the first address of listen_metrics, or else of listen_client. It waits for
 * the answer.
 *
 * path  "/livez" or "/readyz"
 * said  gets a sentence about the result
 */
bool health_check(const struct config *config, const char *path, struct problem *said);

#endif
