/* SPDX-License-Identifier: Apache-2.0 */
/* holdfastd.h: the options of holdfastd. Its command line has no commands. */
#ifndef HOLDFAST_USAGE_HOLDFASTD_H
#define HOLDFAST_USAGE_HOLDFASTD_H

#include "usage/usage.h"

struct daemon_arguments {
    const char *config_path;
    const char *check_path; /* NULL: run the daemon */
    uint32_t reload_pid;    /* 0: not given */
    bool dev, print_config, check_health, accept_damaged_log, as_etcd, strict_reconfig;
};

/* config_path points to this very text if the command line names no file. */
extern const char daemon_default_config[];
extern const struct usage_program daemon_program;

#endif
