/* SPDX-License-Identifier: Apache-2.0 */
/* archive_config.h: reads the configuration that names an archive. */
#ifndef HOLDFAST_CLI_ARCHIVE_CONFIG_H
#define HOLDFAST_CLI_ARCHIVE_CONFIG_H

#include "cli/arguments.h"

struct archive_options {
    const char *archive, *cluster_id, *identity_file, *s3_credentials_file, *s3_ca_file; /* NULL: not given */
};

enum archive_machine { ON_NODE, ANYWHERE };

/*
 * arguments  -f names the file, else it is CLI_CONFIG_DEFAULT. Options such as --identity-file replace their keys
 * machine    where the command may run. It becomes ON_NODE if this machine is one of the file's nodes
 * out        zeroed; free it with config_free, also after an error
 *
 * Errors are those of config_load. ERR_CONFIG also if the file names no archive, or if an option names no readable
 * file.
 */
MUST_USE enum err archive_config_load(const struct cli_arguments *arguments, enum archive_machine *machine,
                                      struct config *out, struct problem *problem);
/* The value of --cluster-id; 0: it is not given. ERR_INVALID. */
MUST_USE enum err archive_config_cluster_id(const struct cli_arguments *arguments, uint64_t *out,
                                            struct problem *problem);

#endif
