/* SPDX-License-Identifier: Apache-2.0 */
/* certs_commands.h: the parts of `holdfastctl certs create` that `config new` uses too. Functions that fail have
 * printed why. */
#ifndef HOLDFAST_CLI_CERTS_COMMANDS_H
#define HOLDFAST_CLI_CERTS_COMMANDS_H

#include "cli/arguments.h"
#include "cli/output/file_set.h"

/* The folder in nodes/ and the common name of the certificate with peer_tls.shared_name. */
#define CERTS_SHARED "shared"

struct certs_options {
    const char *directory, *install_dir;
    const char *hosts; /* NULL: not given */
    uint32_t days;
    int mode; /* index into "require|accept" */
};

/* Is it a list of names and IP addresses, with commas between them? NULL is an empty list. */
MUST_USE bool certs_check_hosts(const char *list);
/* Add the files of a new directory, options->directory, to the set: a CA, an empty list of revoked certificates, all
 * members, and one user. */
MUST_USE bool certs_create_all(struct file_set *set, const struct certs_options *options, const struct config *config,
                               const char *user);
/* Print client_tls and peer_tls, for files in options->install_dir. with_list: they also name ca.crl. shared_name may
 * be empty. */
void certs_print_groups(const struct certs_options *options, bool with_list, const char *shared_name, FILE *out);

#endif
