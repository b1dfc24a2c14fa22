/* SPDX-License-Identifier: Apache-2.0 */
/*
 * credentials.h: how holdfastctl shows one cluster who it is, and which servers it trusts: the TLS options, the user,
 * and the current token. All channels to that cluster share them (grpc_channel.h), also those to members that no
 * endpoint names. So a command logs in only once. `compare` calls two clusters, and has credentials for each.
 */
#ifndef HOLDFAST_CLI_CREDENTIALS_H
#define HOLDFAST_CLI_CREDENTIALS_H

#include "cli/arguments.h"

#include "cli/connection/grpc_channel.h"
#include "net/tls_context.h"

/*
 * Read the files and the password, and set arguments->credentials. The caller frees them, also after an error. An error
 * has been printed.
 *
 * arguments  borrowed until then. It gets what --config and --node-config add
 */
enum cli_exit credentials_load(struct cli_arguments *arguments);
/* Sets *pointer to NULL. It may be NULL already. */
void credentials_free(struct credentials **pointer);

/* Before a new connection: use the TLS files as they are now. While they are invalid, the old ones stay in use. */
void credentials_refresh(struct credentials *c);
/* The context for "host:port"; NULL: plain text. */
const struct tls_context *credentials_tls(const struct credentials *c, const char *address);

/* A configuration file that the user has named, but whose endpoints a variable has replaced by others; or NULL. */
const char *credentials_overruled_file(const struct credentials *c);
/* The name of this machine's node, if its configuration was read; else NULL. */
const char *credentials_node_name(const struct credentials *c);
/* The name that the certificates of all nodes are valid for; NULL: each must be valid for the host of its address. */
const char *credentials_server_name(const struct credentials *c);

/* The token for calls. "": they need none. NULL: log in first. */
const char *credentials_token(const struct credentials *c);
bool credentials_have_user(const struct credentials *c);
/* Borrowed until a log-in reads the password file again. NULL without a user. */
char *credentials_password(const struct credentials *c);
/* Append an AuthenticateRequest. */
void credentials_request(struct credentials *c, struct buffer *out);
/* Take its answer. False: the log-in has failed. */
bool credentials_take_answer(struct credentials *c, const struct grpc_answer *answer);
/* Whether this error of a server asks for a new log-in. If so, the token is forgotten. */
bool credentials_expire(struct credentials *c, const char *error);

#endif
