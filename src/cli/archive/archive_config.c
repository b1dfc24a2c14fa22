/* SPDX-License-Identifier: Apache-2.0 */
/* archive_config.c: see archive_config.h. */
#include "archive_config.h"

#include "text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* path: the value of the option, or NULL. */
static enum err replace_key(const char *option, const char *path, char key[PATH_TEXT_MAX + 1], struct problem *problem)
{
    if (path == NULL) {
        return OK;
    }
    if (strlen(path) > PATH_TEXT_MAX) {
        problem_set(problem, "%s has more than %d bytes; expected a shorter path", option, PATH_TEXT_MAX);
        return ERR_CONFIG;
    }
    if (access(path, R_OK) != 0) {
        problem_set(problem, "%s %s cannot be read: %s", option, path, strerror(errno));
        return ERR_CONFIG;
    }
    text_copy(key, PATH_TEXT_MAX + 1, path);
    return OK;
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
    struct config_backup *backup = &out->backup;
    if (backup->to[0] == '\0') {
        problem_set(problem, "%s names no archive; add: backup = { to = \"/srv/backup\"; };", path);
        return ERR_CONFIG;
    }
    error = replace_key("--identity-file", arguments->identity_file, backup->identity_file, problem);
    if (error != OK) {
        return error;
    }
    return replace_key("--s3-credentials-file", arguments->s3_credentials_file, backup->s3_credentials_file, problem);
}

enum err archive_config_cluster_id(const struct cli_arguments *arguments, uint64_t *out, struct problem *problem)
{
    const char *id = arguments->cluster_id;
    *out = id != NULL ? strtoull(id, NULL, 16) : 0;
    if (id != NULL && (*out == 0 || strlen(id) > 16 || id[strspn(id, "0123456789abcdefABCDEF")] != '\0')) {
        problem_set(problem, "--cluster-id is no id of a cluster; expected 16 hexadecimal digits");
        return ERR_INVALID;
    }
    return OK;
}
