/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reload.h: gives a running node the keys of its configuration file that may change (config_reload in config.h).
 *
 * The main thread reads the file and opens a new audit log. These are the only steps that can fail, so either all keys
 * change or none. Then each actor that uses such a key gets a copy of the configuration, as struct reloaded
 * (message.h):
 *
 *   main    -> client actors, multi, supervisor, groups, and the actors of group 0
 *   groups  -> the actors of each data group. Replicas that begin later are created with the new copy
 *   raft of group 0 -> discovery
 *
 * The actors take the new values one after another, so for a moment two threads may use different ones.
 *
 * The systemd units reload with `holdfastd --reload`, which waits for the result. With `kill`, `systemctl reload` would
 * succeed before the node has read the file, and also if the node then refuses it.
 */
#ifndef HOLDFAST_NODE_RELOAD_H
#define HOLDFAST_NODE_RELOAD_H

#include "node/node_actors.h"

/* These numbers must not change, because `holdfastd --reload` gets one from the running node, which may be of an older
 * version. */
enum reload_result { RELOAD_DONE, RELOAD_NEEDS_RESTART, RELOAD_REFUSED, RELOAD_NEEDS_APPLY, RELOAD_NEEDS_BOTH };

/*
 * Reloads, and logs the outcome. Not for actors: it waits for the disk and for name servers.
 *
 * running          the configuration in force. It is updated, unless the result is RELOAD_REFUSED
 * connections_max  client.connections_max as the file had it at the start. `running` may have less, for lack of
 *                  descriptors
 */
enum reload_result reload_node(const char *path, struct config *running, uint32_t connections_max,
                               const struct node_actors *actors);

#endif
