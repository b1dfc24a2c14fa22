/* SPDX-License-Identifier: Apache-2.0 */
/* archive_config.c: see archive_config.h. */
#include "archive_config.h"

enum err archive_config_load(const char *path, enum archive_machine *machine, struct config *out,
                             struct problem *problem)
{
    enum err error = config_load(path, out, problem);
    if (error == OK) {
        *machine = ON_NODE;
    } else if (*machine == ANYWHERE) {
        error = config_load_declared(path, out, problem);
    }
    if (error == OK && out->backup.to[0] == '\0') {
        problem_set(problem, "%s names no archive; add: backup = { to = \"/srv/backup\"; };", path);
        error = ERR_CONFIG;
    }
    return error;
}
