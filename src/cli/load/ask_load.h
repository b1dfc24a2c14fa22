/* SPDX-License-Identifier: Apache-2.0 */
/* ask_load.h: what `top` and `clients` share. Both show the answers of all members, and go on without those that give
 * none. */
#ifndef HOLDFAST_CLI_ASK_LOAD_H
#define HOLDFAST_CLI_ASK_LOAD_H

#include "cli/connection/each_member.h"
#include "cli/output/listing.h"

/* Says on stderr why this member gave no response. Returns the exit code for that. */
enum cli_exit ask_load_failure(const struct asked_member *m);
/* Asks all members. CLI_OK: at least one has responded; else the reason has been printed. */
enum cli_exit ask_load(struct each_member *all, enum method_kind method, const ProtobufCMessage *request);
/* Names the members without a response on stderr, and in JSON as "missing". Then ends the listing. */
void ask_load_end(struct listing *l, const struct each_member *all);
/* Adds a field with a name that a client chose. The table quotes it if necessary, and appends `after`. */
void ask_load_name(struct listing *l, const char *name, const char *column, struct view text, const char *after);

#endif
