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
     .text = "Run a single development node, normally on loopback, in a temporary directory that is removed on exit"},
    {.name = "check-config",
     .kind = USAGE_FILE,
     .offset = offsetof(struct daemon_arguments, check_path),
     .value = "FILE",
     .text = "Validate FILE, print any errors, and exit"},
    {.name = "check-health",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, check_health),
     .text = "Probe the configured node and exit with 0 if it is alive"},
    {.name = "reload",
     .kind = USAGE_COUNT,
     .offset = offsetof(struct daemon_arguments, reload_pid),
     .value = "PID",
     .least = 1,
     .most = INT32_MAX,
     .text = "Send SIGHUP to the node with this process ID and wait until it has reloaded its configuration"},
    {.name = "print-config",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, print_config),
     .text = "Print a configuration file with all defaults and exit"},
    {.name = "accept-damaged-log",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, accept_damaged_log),
     .text = "On the only voter of a cluster or partition: start with what remains of a corrupt log. Acknowledged "
             "writes in the corrupt part are lost"},
    {.name = "as-etcd",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, as_etcd),
     .text = "Exit when this member is removed, and log the lines that scripts written for etcd wait for. Set by "
             "holdfast-etcd"},
    {.name = "strict-reconfig-check",
     .kind = USAGE_FLAG,
     .offset = offsetof(struct daemon_arguments, strict_reconfig),
     .text = "Reject the membership changes that etcd rejects with this flag. Passed through by holdfast-etcd"},
};

static const struct usage_exit exits[] = {
    {EXIT_CODE_OK, "clean shutdown"},
    {EXIT_CODE_FAILURE, "failure that a restart may fix, such as a port in use"},
    {EXIT_CODE_USAGE, "invalid command line"},
    {EXIT_CODE_DATA_FORMAT,
     "the data directory is in etcd's or a newer format, is corrupt beyond repair, or is empty although a backup "
     "archive exists"},
    {EXIT_CODE_IDENTITY, "the data directory belongs to another member or cluster"},
    {EXIT_CODE_BUG, "a bug: an assertion failed"},
    {EXIT_CODE_IN_USE, "the data directory is in use by another process"},
    {EXIT_CODE_DISK, "disk failure"},
    {EXIT_CODE_CONFIG, "invalid configuration"},
    {0},
};

static const struct usage_term files[] = {
    {"/etc/holdfast/holdfast.conf", "The configuration file; see holdfast.conf(5)"},
    {"DATA_DIR/raft.db", "The replicated log (an SQLite database)"},
    {"DATA_DIR/group-0/kv.db", "The keys and their history (an SQLite database)"},
    {0},
};

static const struct usage_term environment[] = {
    {"HOLDFAST_CONTAINER", "If 1, as in the container images, --dev accepts clients on all interfaces"},
    {"HOLDFAST_NODE", "This node's name, if the configuration does not set node"},
    {"HOLDFAST_HOST", "The hostname that this node advertises, if the configuration does not set members"},
    {"HOLDFAST_INSECURE", "If 1, other machines may connect without credentials, as with insecure = true"},
    {"TMPDIR", "Where --dev creates its directory (default /tmp)"},
    {0},
};

const struct usage_program daemon_program = {
    .name = "holdfastd",
    .section = "8",
    .title = "node of a replicated key-value store",
    .text = "Run a node of a holdfast cluster: a strongly consistent key-value store with etcd's v3 API.",
    .description =
        "A node stores the replicated log and the keys in SQLite databases under data_dir. etcd v3 and HTTP clients "
        "can connect to any node.\n\n"
        "SIGHUP reloads the configuration. The node applies all settings that can change at runtime, or none if the "
        "file is invalid. It logs each change and any settings that require a restart.\n\n"
        "SIGTERM and SIGINT shut the node down gracefully: it transfers leadership and completes the requests in "
        "flight. A second signal makes it exit immediately; acknowledged writes are already on disk. SIGUSR1 and "
        "SIGUSR2 are logged and ignored.\n\n"
        "--dev needs no configuration and accepts no other options. The node listens on 127.0.0.1:2379, or on a free "
        "port if that one is in use. Once ready, it prints its address and some commands to try. It logs only "
        "warnings and errors. On SIGINT, SIGTERM or SIGHUP it exits immediately and deletes its data. If the "
        "default configuration file does not exist, --check-health and holdfastctl sql use this node, given the same "
        "user and TMPDIR.",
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
