/* SPDX-License-Identifier: Apache-2.0 */
/* archive_config.c: see archive_config.h. */
#include "archive_config.h"

#include "cli/backup/storage/secret_file.h"
#include "cli/commands.h"
#include "cli/options.h"
#include "text.h"

#include <stdlib.h>
#include <string.h>

static const struct usage_option option_rows[] = {
    OPTION_TEXT(archive_options, archive, "archive", USAGE_TEXT, "LOCATION", NULL,
                "Archive to read instead of backup.to; its cluster may have another name"),
    OPTION_TEXT(archive_options, cluster_id, "cluster-id", USAGE_TEXT, "ID", NULL,
                "Cluster whose backups to use, if the archive holds several or the cluster name differs"),
    OPTION_TEXT(archive_options, identity_file, "identity-file", USAGE_FILE, "FILE", NULL,
                "Private key of an encrypted archive; overrides backup.identity_file (- for standard input)"),
    OPTION_TEXT(archive_options, s3_credentials_file, "s3-credentials-file", USAGE_FILE, "FILE", NULL,
                "S3 credentials; overrides backup.s3_credentials_file (- for standard input)"),
    OPTION_TEXT(archive_options, s3_ca_file, "s3-ca-file", USAGE_FILE, "FILE", NULL,
                "CA bundle for the S3 server; overrides backup.s3_ca_file"),
};
const struct usage_set archive_options = OPTION_SET(archive_options, option_rows);

/*
 * Replaces a path of the configuration (`key`) by the option's `path`, unless that is NULL. A secret file is read at
 * once, so that a mistake shows early. Child processes then also inherit a secret that came through a pipe.
 */
static enum err replace_key(const char *option, const char *path, bool is_secret, char key[PATH_TEXT_MAX + 1],
                            struct problem *problem)
{
    if (path == NULL) {
        return OK;
    }
    if (path[0] == '\0' || strlen(path) > PATH_TEXT_MAX) {
        problem_set(problem, "%s: expected a path of 1 to %d bytes", option, PATH_TEXT_MAX);
        return ERR_CONFIG;
    }
    text_copy(key, PATH_TEXT_MAX + 1, path);
    if (!is_secret) {
        return OK;
    }
    struct secret_file file;
    struct problem why;
    if (secret_file_open(path, &file, &why) != OK) {
        problem_set(problem, "%s: %s", option, why.text);
        return ERR_CONFIG;
    }
    secret_file_close(&file);
    return OK;
}

static int reads_input(const char *path)
{
    return path != NULL && strcmp(path, "-") == 0;
}

static enum err apply_options(const struct cli_arguments *a, struct config_backup *backup, struct problem *problem)
{
    const struct archive_options *options = CLI_OPTIONS(a, archive_options);
    if (reads_input(options->identity_file) + reads_input(options->s3_credentials_file) +
            reads_input(a->password_file) >
        1) {
        problem_set(problem, "only one of --identity-file, --s3-credentials-file and --password-file can be -");
        return ERR_CONFIG;
    }
    enum err error = replace_key("--identity-file", options->identity_file, true, backup->identity_file, problem);
    if (error != OK) {
        return error;
    }
    error =
        replace_key("--s3-credentials-file", options->s3_credentials_file, true, backup->s3_credentials_file, problem);
    if (error != OK) {
        return error;
    }
    return replace_key("--s3-ca-file", options->s3_ca_file, false, backup->s3_ca_file, problem);
}

enum err archive_config_load(const struct cli_arguments *arguments, enum archive_machine *machine, struct config *out,
                             struct problem *problem)
{
    const char *path = arguments->file != NULL ? arguments->file : CLI_CONFIG_DEFAULT;
    enum err error = config_load(path, out, problem);
    if (error == OK) {
        *machine = ON_NODE;
    } else if (*machine == ANYWHERE) {
        error = config_load_declared(path, out, problem);
    }
    if (error != OK) {
        return error;
    }
    const char *location = CLI_OPTIONS(arguments, archive_options)->archive;
    if (location != NULL && config_archive_mistake(location) != NULL) {
        problem_set(problem, "--archive %s", config_archive_mistake(location));
        return ERR_CONFIG;
    }
    error = replace_key("--archive", location, false, out->backup.to, problem);
    if (error != OK) {
        return error;
    }
    if (out->backup.to[0] == '\0') {
        problem_set(problem, "%s names no archive; add: backup = { to = \"/srv/backup\"; };", path);
        return ERR_CONFIG;
    }
    return apply_options(arguments, &out->backup, problem);
}

enum err archive_config_cluster_id(const struct cli_arguments *arguments, uint64_t *out, struct problem *problem)
{
    const char *id = CLI_OPTIONS(arguments, archive_options)->cluster_id;
    *out = id != NULL ? strtoull(id, NULL, 16) : 0;
    if (id != NULL && (*out == 0 || strlen(id) > 16 || id[strspn(id, "0123456789abcdefABCDEF")] != '\0')) {
        problem_set(problem, "--cluster-id is not a cluster ID; expected 16 hexadecimal digits");
        return ERR_INVALID;
    }
    return OK;
}
