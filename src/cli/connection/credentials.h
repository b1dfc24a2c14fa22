/* SPDX-License-Identifier: Apache-2.0 */
/*
 * credentials.h: how this process shows who it is, and which servers it trusts: the TLS options, the user, and the
 * current token. They hold for every channel (grpc_channel.h), also for those to members that no endpoint names.
 */
#ifndef HOLDFAST_CLI_CREDENTIALS_H
#define HOLDFAST_CLI_CREDENTIALS_H

#include "cli/arguments.h"
#include "cli/cli.h"

#include "cli/connection/grpc_channel.h"
#include "net/tls_context.h"

#define CREDENTIALS_SETS 2

/* For a command that calls two clusters: all functions below use this set from now on. Select a channel's set before each use of it. */
void credentials_select(size_t set);

/*
 * Read the files and the password. `arguments` is borrowed until credentials_end, and gets what --config and --node-config add. An error
 * has been printed.
 */
enum cli_exit credentials_begin(struct cli_arguments *arguments);
void credentials_end(void);

/* Before a new connection: use the TLS files as they are now. While they are invalid, the old ones stay in use. */
void credentials_refresh(void);
/* The context for "host:port"; NULL: plain text. */
const struct tls_context *credentials_tls(const char *address);

/* The name of this machine's node, if its configuration was read; else NULL. */
const char *credentials_node_name(void);
/* The name that the certificates of all nodes are valid for; NULL: each must be valid for the host of its address. */
const char *credentials_server_name(void);

/* The token for calls. "": they need none. NULL: log in first. */
const char *credentials_token(void);
bool credentials_have_user(void);
/* Borrowed until a log-in reads the password file again. NULL without a user. */
char *credentials_password(void);
/* Append an AuthenticateRequest. */
void credentials_request(struct buffer *out);
/* Take its answer. False: the log-in has failed. */
bool credentials_take_answer(const struct grpc_answer *answer);
/* Does this error of a server ask for a new log-in? Then the token is forgotten. */
bool credentials_expire(const char *error);

#endif
