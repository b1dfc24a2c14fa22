/* SPDX-License-Identifier: Apache-2.0 */
/*
 * views.h: only operators read the views of kv.db other than `history`, but SQLite parses them for each connection. A run with
 * partitions opens hundreds of connections. So most runs create their files without the views.
 */
#ifndef HOLDFAST_SIM_VIEWS_H
#define HOLDFAST_SIM_VIEWS_H

#include <stdint.h>

/* Decides for the connections that are opened from now on. */
void views_draw(uint64_t seed);

#endif
