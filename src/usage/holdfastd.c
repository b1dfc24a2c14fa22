/* SPDX-License-Identifier: Apache-2.0 */
/* holdfastd.c: the table of holdfastd's options, one row each. usage.h explains the columns. */
#include "usage/holdfastd.h"

const char daemon_default_config[] = "/etc/holdfast/holdfast.conf";

static const struct usage_option options[] = {
    {.name = "config",
     .letter = 'c',
     .kind = USAGE_FILE,
     .offset = offsetof(struct daemon_arguments, config_path),
     .value = "FILE",
     .fallback = daemon_default_config,
     .text = "Configuration file"},
    {.name = "dev",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, dev),
     .text = "Try holdfast: run one node on loopback, in a temporary directory that is removed at the end"},
    {.name = "check-config",
     .kind = USAGE_FILE,
     .offset = offsetof(struct daemon_arguments, check_path),
     .value = "FILE",
     .text = "Check FILE, print what is wrong with it, and exit"},
    {.name = "check-health",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, check_health),
     .text = "Ask the running node of the configuration whether it is alive, and exit with 0 if it is"},
    {.name = "reload",
     .kind = USAGE_COUNT,
     .offset = offsetof(struct daemon_arguments, reload_pid),
     .value = "PID",
     .least = 1,
     .most = INT32_MAX,
     .text = "Send SIGHUP to the node with this process id, wait until it has reloaded its configuration, and exit"},
    {.name = "print-config",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, print_config),
     .text = "Print the configuration file with every default, and exit"},
    {.name = "accept-damaged-log",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, accept_damaged_log),
     .text = "For the only voter of a cluster or partition: go on with what is left of a damaged log. Acknowledged "
             "writes in "
             "the damaged part are lost"},
    {.name = "as-etcd",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, as_etcd),
     .text = "Stop when this member is removed, and log the lines for which scripts around etcd wait. "
             "holdfast-etcd passes this option"},
    {.name = "strict-reconfig-check",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, strict_reconfig),
     .text = "Refuse to add and remove members where etcd does with this flag. holdfast-etcd passes it on"},
};

static const struct usage_exit exits[] = {
    {EXIT_CODE_OK, "stopped in order"},
    {EXIT_CODE_FAILURE, "failure that a restart may heal, such as a port in use"},
    {EXIT_CODE_USAGE, "the command line makes no sense"},
    {EXIT_CODE_DATA_FORMAT,
     "the data directory has a newer format or that of etcd, is damaged beyond repair, or is empty beside an archive"},
    {EXIT_CODE_IDENTITY, "the data directory belongs to another member or cluster"},
    {EXIT_CODE_BUG, "a bug: an assertion failed"},
    {EXIT_CODE_IN_USE, "another process uses the data directory"},
    {EXIT_CODE_DISK, "the disk failed"},
    {EXIT_CODE_CONFIG, "the configuration is wrong"},
    {0},
};

static const struct usage_term files[] = {
    {"/etc/holdfast/holdfast.conf", "The configuration: holdfast.conf(5)"},
    {"DATA_DIR/raft.db", "The replicated log, as an SQLite file"},
    {"DATA_DIR/kv.db", "The keys and their history, as an SQLite file"},
    {0},
};

static const struct usage_term environment[] = {
    {"HOLDFAST_NODE", "The name of this node, if the configuration has no key node"},
    {"TMPDIR", "Where --dev makes its directory, instead of /tmp"},
    {0},
};

const struct usage_program daemon_program = {
    .name = "holdfastd",
    .section = "8",
    .title = "node of a replicated key-value store",
    .text = "Run a node of a holdfast cluster: a strongly consistent key-value store with etcd's v3 API.",
    .description =
        "A node keeps the cluster's replicated log and its keys in SQLite files under data_dir. Clients of "
        "etcd's v3 API "
        "and of HTTP talk to any node.\n\n"
        "SIGHUP makes the node read its configuration again. It takes all keys that can change while it runs, "
        "or none if the file has a mistake. It logs each change, and the keys that need a restart.\n\n"
        "SIGTERM and SIGINT stop the node in order: a leader hands over first, and requests under way are answered. A "
        "second signal ends it at once; acknowledged writes are on the disk by then. SIGUSR1 and SIGUSR2 "
        "are logged and ignored.\n\n"
        "--dev needs no configuration, and takes no other option. The node serves clients at 127.0.0.1:2379, or at a "
        "free port if that one is taken. When it is ready, it prints its address and some commands to try. It logs "
        "only warnings and errors. SIGINT, SIGTERM and SIGHUP end it at once, and remove all its data.",
    .options = options,
    .option_count = ARRAY_COUNT(options),
    .exits = exits,
    .environment = environment,
    .files = files,
    .example = "holdfastd --dev\n"
               "holdfastd --check-config /etc/holdfast/holdfast.conf\n"
               "holdfastd -c /etc/holdfast/holdfast.conf",
    .also = "holdfastctl(1), holdfast.conf(5), sqlite3(1)",
};
