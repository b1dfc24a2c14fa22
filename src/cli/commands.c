/* SPDX-License-Identifier: Apache-2.0 */
/*
 * commands.c: the table of holdfastctl's commands, and of the options that several of them share. The parser, --help,
 * the manual page and the completions use it; usage/usage.h explains the columns. To add a command, write its function
 * and its row, and show its example in docs/holdfastctl.md, which the tests compare with this table.
 */
#include "commands.h"

#include "cli/options.h"
#include "usage/usage.h"

#include <string.h>

/* ---- options --------------------------------------------------------------------------------------------- */

#define CREDENTIAL(field_, name_, kind_, value_, environment_, text_)                                                  \
    {                                                                                                                  \
        .name = (name_), .kind = (kind_), .everywhere = true,                                                          \
        .offset = OPTION_FIELD(cli_arguments, field_, const char *), .value = (value_), .environment = (environment_), \
        .text = (text_)                                                                                                \
    }

static const struct usage_option options[] = {
    /* for every command */
    {.name = "endpoints",
     .letter = 'e',
     .kind = USAGE_OTHER,
     .everywhere = true,
     .value = "HOST:PORT,...",
     .environment = "HOLDFASTCTL_ENDPOINTS",
     .fallback = "127.0.0.1:2379",
     .take = cli_take_endpoints,
     .text = "Endpoints, tried in order; an https:// prefix enables TLS"},
    {.name = "output",
     .letter = 'o',
     .kind = USAGE_CHOICE,
     .everywhere = true,
     .offset = OPTION_FIELD(cli_arguments, output, enum output_format),
     .value = "simple|json|table",
     .fallback = "simple",
     .text = "Output format"},
    {.name = "timeout",
     .kind = USAGE_TIME,
     .everywhere = true,
     .offset = OPTION_FIELD(cli_arguments, timeout_ms, uint32_t),
     .value = "TIME",
     .most = TIMEOUT_MS_MAX,
     .fallback = "10s",
     .text = "Timeout per attempt, such as 500ms, 5s or 2m"},
    CREDENTIAL(ca_file, "cacert", USAGE_FILE, "FILE", "HOLDFASTCTL_CACERT",
               "Use TLS and verify servers against this CA bundle instead of the system's"),
    CREDENTIAL(cert_file, "cert", USAGE_FILE, "FILE", "HOLDFASTCTL_CERT",
               "Use TLS and present this client certificate (mTLS)"),
    CREDENTIAL(key_file, "key", USAGE_FILE, "FILE", "HOLDFASTCTL_KEY", "Private key for --cert"),
    CREDENTIAL(server_name, "server-name", USAGE_TEXT, "NAME", "HOLDFASTCTL_SERVER_NAME",
               "Verify server certificates against this name instead of the endpoint's host"),
    CREDENTIAL(user_config, "config", USAGE_FILE, "FILE", "HOLDFASTCTL_CONFIG",
               "Read default endpoints and TLS files from this client configuration file"),
    CREDENTIAL(node_config, "node-config", USAGE_FILE, "FILE", "HOLDFASTCTL_NODE_CONFIG",
               "Read the default endpoint and TLS files from this node configuration file"),
    CREDENTIAL(user, "user", USAGE_TEXT, "NAME", "HOLDFASTCTL_USER",
               "Authenticate as this user; also accepts NAME:PASSWORD"),
    CREDENTIAL(password_file, "password-file", USAGE_FILE, "FILE", "HOLDFASTCTL_PASSWORD_FILE",
               "Read the password for --user from the first line of FILE (- for standard input)"),
    CREDENTIAL(password_option, "password", USAGE_TEXT, "TEXT", "HOLDFASTCTL_PASSWORD",
               "Password for --user; prompted for if omitted"),

    /* for several commands */
    {.name = "prefix",
     .kind = USAGE_FLAG,
     .offset = OPTION_FIELD(cli_arguments, prefix, bool),
     .place = OPTION_FIELD(cli_arguments, prefix_at, size_t),
     .text = "Select all keys with the prefix KEY"},
    OPTION_FLAG(cli_arguments, from_key, "from-key", "Select all keys greater than or equal to KEY"),
    OPTION_NUMBER(cli_arguments, revision, "rev", "REVISION", "As of this revision"),
    OPTION_NUMBER(cli_arguments, seen_revision, "seen-rev", "REVISION",
                  "Skip keys modified after this revision (printed by --plan)"),
    OPTION_TEXT(cli_arguments, at, "at", USAGE_TEXT, "TIME", NULL,
                "As of this time: 14:05, 'yesterday 14:05:30', '2026-12-28 14:05 UTC', '10 minutes ago'"),
    OPTION_NUMBER(cli_arguments, limit, "limit", "N", "Return at most N keys"),
    OPTION_FLAG(cli_arguments, keys_only, "keys-only", "Print keys without their values"),
    OPTION_FLAG(cli_arguments, value_only, "value-only", "Print values without their keys"),
    OPTION_FLAG(cli_arguments, serializable, "serializable",
                "Read from the node's local state: may be stale, but needs no leader"),
    OPTION_FLAG(cli_arguments, previous, "prev-kv", "Also print the previous key and value"),
    OPTION_FLAG(cli_arguments, once, "once", "Renew once and exit"),
    {.name = "ttl",
     .kind = USAGE_OTHER,
     .value = "TIME",
     .take = cli_take_ttl,
     .text = "Lease TTL: how long a crashed holder keeps the lock or leadership (default 10s)"},
    OPTION_TIME(cli_arguments, wait_ms, "wait", "Give up after this time"),
    {.name = "file",
     .letter = 'f',
     .kind = USAGE_FILE,
     .offset = OPTION_FIELD(cli_arguments, file, const char *),
     .value = "FILE",
     .text = "Node configuration file"},
    OPTION_FLAG(cli_arguments, plan, "plan", "Dry run: show what the new single-node cluster would contain"),
    OPTION_FLAG(cli_arguments, force, "force", "Turn this node into a new single-node cluster"),

    /* for `user add` and `user passwd`. cli_arguments_take_passwords needs them before the command runs */
    OPTION_TEXT(cli_arguments, new_password_file, "new-password-file", USAGE_FILE, "FILE", NULL,
                "Read the new password from the first line of FILE"),
    OPTION_TEXT(cli_arguments, new_password_option, "new-user-password", USAGE_TEXT, "TEXT", NULL, "The new password"),
    OPTION_FLAG(cli_arguments, no_password, "no-password",
                "Create a user who authenticates only by client certificate"),
};

/* The options that belong to one command, or to one group. options.h explains them. */
static const struct usage_set *const sets[] = {
    &get_options,           &put_options,
    &compact_options,       &du_options,
    &top_options,           &txn_options,
    &watch_command_options, &lease_options,
    &elect_options,         &partition_options,
    &archive_options,       &backup_restore_options,
    &check_options,         &snapshot_restore_options,
    &export_options,        &files_options,
    &sql_options,           &config_options,
    &certs_options,         &user_get_options,
    &bench_options,         &member_options,
};

/* ---- commands -------------------------------------------------------------------------------------------- */

#define KEYS    "Keys"
#define HOLDS   "Leases, locks, elections"
#define CLUSTER "Cluster"
#define STORE   "Snapshots and history"
#define CERTS   "Configuration and certificates"
#define USERS   "Users and roles"
#define TOOLS   "Tools"

#define MEMBER_IS "MEMBER is a name or a hexadecimal ID from member list."

static const struct usage_command commands[] = {
    {.group = KEYS,
     .name = "put",
     .arguments = "KEY [VALUE]",
     .run = command_put,
     .daily = true,
     .text = "Write a key",
     .options = {"ttl=Expire the key after this time unless it is written again", "lease", "prev-kv", "ignore-value",
                 "ignore-lease"},
     .details = "If VALUE is omitted, the value is read verbatim from standard input.",
     .example = "holdfastctl put config/a hello\n"
                "holdfastctl put config/a --prev-kv <file\n"
                "holdfastctl put sessions/7 ann --ttl 30m\n"
                "holdfastctl put config/a --ignore-value --lease 0    # keep the value, drop the lease"},
    {.group = KEYS,
     .name = "get",
     .arguments = "KEY [RANGE_END]",
     .run = command_get,
     .effect = USAGE_READS,
     .daily = true,
     .text = "Read a key or a range of keys",
     .options = {"prefix", "from-key", "rev", "at", "limit", "order", "sort-by", "keys-only", "count-only",
                 "value-only", "serializable", "max-staleness", "min-mod-rev", "max-mod-rev", "min-create-rev",
                 "max-create-rev"},
     .details = "RANGE_END is exclusive. The exit code is 2 if a single key was requested and does not exist.\n\n"
                "With --at, the resolved revision and time zone are printed to standard error, or included in JSON "
                "output.",
     .example = "holdfastctl get config/a\n"
                "holdfastctl get config/ --prefix --sort-by modify --order descend --limit 10\n"
                "holdfastctl get config/a --rev 17\n"
                "holdfastctl get config/a --at '10 minutes ago'"},
    {.group = KEYS,
     .name = "del",
     .arguments = "KEY [RANGE_END]",
     .run = command_del,
     .effect = USAGE_DESTROYS,
     .daily = true,
     .text = "Delete a key or a range of keys and print the count",
     .options = {"prefix", "from-key", "prev-kv"},
     .details =
         "--prefix rejects an empty KEY, which is often an unset variable. To delete all keys, use '' --from-key.",
     .example = "holdfastctl del config/ --prefix --prev-kv"},
    {.group = KEYS,
     .name = "add",
     .arguments = "KEY [N]",
     .run = command_add,
     .text = "Add N (default 1) to a counter and print the new value",
     .options = {"ttl=Expire the counter after this time, unless it already has an expiry"},
     .details = "Counters are stored as decimal text, and a missing key counts as 0. The request is rejected if the "
                "value is not an integer or the result would overflow 64 bits.",
     .example = "holdfastctl add visits\n"
                "holdfastctl add stock/apples -- -3\n"
                "holdfastctl add requests/ann --ttl 1m    # expires a minute after the first"},
    {.group = KEYS,
     .name = "du",
     .arguments = "[PREFIX]",
     .run = command_du,
     .effect = USAGE_READS,
     .text = "Show key count, live size and history size by prefix",
     .options = {"limit=Show the N largest prefixes and keys (default 50)", "separator"},
     .details = "Sizes count the keys and values in one replica. History consists of old versions and tombstones, "
                "which compaction removes. Requires read permission on all keys under PREFIX.",
     .example = "holdfastctl du\n"
                "holdfastctl du config/ --limit 10"},
    {.group = KEYS,
     .name = "txn",
     .arguments = "",
     .run = command_txn,
     .text = "Run a transaction from standard input",
     .options = {"json", "interactive"},
     .details = "The input has three sections, each terminated by a blank line: comparisons, operations on success, "
                "and operations on failure. A comparison is TARGET(\"KEY\") OP \"VALUE\", or TARGET(\"KEY\", "
                "\"RANGE_END\") for every key in a range. TARGET is version, create, mod, value or lease; OP is =, "
                "!=, < or >. An operation is put, get or del with its options.\n\n"
                "The exit code is 2 if a comparison failed. Nothing is sent unless the entire input is valid.",
     .example = "holdfastctl txn <<'END'\n"
                "mod(\"config/a\") = \"17\"\n"
                "\n"
                "put config/a \"two words\\n\"\n"
                "\n"
                "get config/a\n"
                "\n"
                "END"},
    {.group = KEYS,
     .name = "watch",
     .arguments = "KEY [RANGE_END] [-- COMMAND...]",
     .run = command_watch,
     .effect = USAGE_READS,
     .daily = true,
     .text = "Stream changes, or run COMMAND for each one",
     .options = {"prefix", "from-key", "rev=Replay history from this revision, then stream new changes", "from-now",
                 "prev-kv", "progress-notify", "no-put", "no-delete", "exec", "value-only"},
     .details = "Events are delivered exactly once and in order, even if the watch fails over to another "
                "endpoint.\n\n"
                "COMMAND receives the value on standard input. Its environment contains HOLDFAST_WATCH_EVENT_TYPE "
                "(PUT or DELETE), HOLDFAST_WATCH_KEY, _VALUE, _PREVIOUS, _REVISION, _CREATE_REVISION and _VERSION.",
     .example = "holdfastctl watch config/ --prefix\n"
                "holdfastctl watch config/ --prefix --rev 17 -o json\n"
                "holdfastctl watch config/ --prefix -- ./reload.sh"},
    {.group = KEYS,
     .name = "export",
     .arguments = "PREFIX [DIRECTORY]",
     .run = command_export,
     .text = "Export the keys under PREFIX as JSON Lines, or as one file per key",
     .options = {"prune=Delete files in DIRECTORY that have no matching key"},
     .details = "All keys are read at the same revision. Keys with a lease or TTL are skipped. An empty PREFIX ('') "
                "selects all keys.\n\n"
                "DIRECTORY must be new, empty, or a previous export of PREFIX. Each file's path is its key without "
                "PREFIX, with unsafe bytes encoded as %XX. Dotfiles are left untouched.",
     .example = "holdfastctl export config/ >config.jsonl\n"
                "holdfastctl export config/ config --prune"},
    {.group = KEYS,
     .name = "import",
     .arguments = "PREFIX FILE",
     .run = command_import,
     .effect = USAGE_DESTROYS,
     .text = "Import keys from a file or directory, writing only those that differ",
     .options = {"plan=Dry run: show what would change", "prune", "seen-rev"},
     .details =
         "FILE is a file or directory written by export, the output of etcdctl get -w json or consul kv "
         "export, or - for standard input. All keys must begin with PREFIX. Nothing is written if the input "
         "is invalid.\n\n"
         "An import of up to 128 changes and 512 KiB is a single transaction, which fails if a client "
         "modifies one of its keys concurrently. A larger import skips only the conflicting key. Either way, "
         "the exit code is 1.\n\n"
         "--prune requires a PREFIX that ends in a separator such as /, and proof that FILE lacks no key: it must "
         "be a whole export of PREFIX, or end with the line {\"complete\":\"PREFIX\"}. It never deletes keys "
         "with a lease or TTL.",
     .example = "holdfastctl import config/ config.jsonl --plan\n"
                "holdfastctl import config/ config --prune"},

    {.group = HOLDS,
     .name = "lease grant",
     .arguments = "TTL [ID]",
     .run = command_lease_grant,
     .text = "Create a lease that expires after TTL seconds",
     .details = "Keys attached to a lease (put --lease) are deleted when it expires or is revoked. Lease IDs are "
                "hexadecimal.",
     .example = "holdfastctl lease grant 60"},
    {.group = HOLDS,
     .name = "lease keep-alive",
     .arguments = "ID",
     .run = command_lease_keep_alive,
     .text = "Keep a lease alive until interrupted",
     .options = {"once"},
     .example = "holdfastctl lease keep-alive 694d7b0a"},
    {.group = HOLDS,
     .name = "lease timetolive",
     .arguments = "ID",
     .run = command_lease_time_to_live,
     .effect = USAGE_READS,
     .text = "Show the remaining TTL of a lease",
     .options = {"keys"},
     .example = "holdfastctl lease timetolive 694d7b0a --keys"},
    {.group = HOLDS,
     .name = "lease revoke",
     .arguments = "ID",
     .run = command_lease_revoke,
     .effect = USAGE_DESTROYS,
     .text = "Revoke a lease and delete its keys",
     .example = "holdfastctl lease revoke 694d7b0a"},
    {.group = HOLDS,
     .name = "lease list",
     .arguments = "",
     .run = command_lease_list,
     .effect = USAGE_READS,
     .text = "List all lease IDs",
     .example = "holdfastctl lease list"},
    {.group = HOLDS,
     .name = "lock",
     .arguments = "NAME [-- COMMAND...]",
     .run = command_lock,
     .text = "Acquire a lock and hold it while COMMAND runs, or until interrupted",
     .options = {"ttl", "wait"},
     .details = "The exit code is COMMAND's (128 + N if killed by signal N), or 5 if the lock was lost. COMMAND "
                "receives HOLDFAST_LOCK_KEY, HOLDFAST_LOCK_REVISION and HOLDFAST_LOCK_LEASE in its environment. The "
                "revision is a fencing token: a write that compares the key's create revision with it fails once the "
                "lock is lost.",
     .example = "holdfastctl lock jobs/nightly -- ./nightly.sh\n"
                "holdfastctl lock jobs/nightly --wait 5s"},
    {.group = HOLDS,
     .name = "elect",
     .arguments = "NAME [VALUE]",
     .run = command_elect,
     .text = "Campaign with VALUE and stay leader until interrupted",
     .options = {"listen", "ttl", "wait"},
     .details = "The exit code is 5 if leadership was lost.",
     .example = "holdfastctl elect service/leader host1:8080\n"
                "holdfastctl elect --listen service/leader"},

    {.group = CLUSTER,
     .name = "status",
     .arguments = "",
     .run = command_status,
     .effect = USAGE_READS,
     .daily = true,
     .text = "Show each member's role, term, lag, revision, size, version",
     .details = "Members are queried in parallel; those that take over a second to respond are listed last. LAG is "
                "the number of log entries a member has yet to apply. The exit code is 1 if no member reports a "
                "leader.",
     .example = "holdfastctl status"},
    {.group = CLUSTER,
     .name = "top",
     .arguments = "",
     .run = command_top,
     .effect = USAGE_READS,
     .daily = true,
     .text = "Show the busiest users, addresses, prefixes and keys",
     .options = {"last", "limit=Show the top N in each category (default 5)",
                 "once=Print once and exit, even on a terminal"},
     .details = "On a terminal, the table refreshes until you press Ctrl-C. All figures are cluster-wide rates per "
                "second. Requires the root role.",
     .example = "holdfastctl top\n"
                "holdfastctl top --once --last 5m --limit 20"},
    {.group = CLUSTER,
     .name = "clients",
     .arguments = "[close] [NODE/ID]",
     .run = command_clients,
     .effect = USAGE_READS,
     .text = "List client connections on all nodes, or close one",
     .options = {"limit=Show the N connections with the most traffic on each node"},
     .details = "Most clients reconnect immediately. Requires the root role.",
     .example = "holdfastctl clients --limit 10\n"
                "holdfastctl clients close n1/17"},
    {.group = CLUSTER,
     .name = "member list",
     .arguments = "",
     .run = command_member_list,
     .effect = USAGE_READS,
     .daily = true,
     .text = "List the members and their addresses",
     .example = "holdfastctl member list -o table"},
    {.group = CLUSTER,
     .name = "member add",
     .arguments = "NAME --peer-urls=URL",
     .run = command_member_add,
     .text = "Announce a new member, so that its node may join",
     .options = {"peer-urls", "learner"},
     .details = "The member is identified by URL, and has no name until its node starts. NAME appears only in the "
                "printed ETCD_* variables, which holdfast-etcd(8) needs and holdfastd does not. Without --learner, "
                "the target number of voters is raised if necessary.",
     .example = "holdfastctl member add n4 --learner --peer-urls=http://host4:2380"},
    {.group = CLUSTER,
     .name = "member update",
     .arguments = "MEMBER --peer-urls=URL",
     .run = command_member_update,
     .text = "Change a member's peer address",
     .options = {"peer-urls"},
     .details = MEMBER_IS,
     .example = "holdfastctl member update n2 --peer-urls=https://host5:2380"},
    {.group = CLUSTER,
     .name = "member promote",
     .arguments = "MEMBER",
     .run = command_member_promote,
     .text = "Make a standby a voter, raising the target number of voters if necessary",
     .details = MEMBER_IS,
     .example = "holdfastctl member promote n4"},
    {.group = CLUSTER,
     .name = "member remove",
     .arguments = "MEMBER",
     .run = command_member_remove,
     .effect = USAGE_DESTROYS,
     .text = "Remove a member immediately, or withdraw one that was added but never started",
     .details = MEMBER_IS " The member cannot rejoin with its old data directory. For a running member, prefer "
                          "cluster leave, which drains it first.",
     .example = "holdfastctl member remove 1bfc4dda0e43c3ed"},
    {.group = CLUSTER,
     .name = "cluster status",
     .arguments = "",
     .run = command_cluster_status,
     .effect = USAGE_READS,
     .daily = true,
     .text = "Show voters, the target voter count and autopilot activity",
     .details = "A partitioned cluster also shows one row per Raft group, as seen by the responding node.",
     .example = "holdfastctl cluster status"},
    {.group = CLUSTER,
     .name = "cluster scale",
     .arguments = "1|3|5|7|auto",
     .run = command_cluster_scale,
     .text = "Set the target number of voters",
     .example = "holdfastctl cluster scale 5"},
    {.group = CLUSTER,
     .name = "cluster replace",
     .arguments = "NAME",
     .run = command_cluster_replace,
     .effect = USAGE_DESTROYS,
     .text = "Remove a member permanently and promote a standby in its place",
     .details = "The member cannot rejoin with its old data directory.",
     .example = "holdfastctl cluster replace n2"},
    {.group = CLUSTER,
     .name = "cluster drain",
     .arguments = "NAME",
     .run = command_cluster_drain,
     .text = "Move leadership and voting off a member before maintenance",
     .details = "A standby, if available, replaces it as a voter. The member keeps serving clients.",
     .example = "holdfastctl cluster drain n2"},
    {.group = CLUSTER,
     .name = "cluster undrain",
     .arguments = "NAME",
     .run = command_cluster_undrain,
     .text = "Allow a drained member to vote and lead again",
     .example = "holdfastctl cluster undrain n2"},
    {.group = CLUSTER,
     .name = "cluster move-leader",
     .arguments = "MEMBER",
     .run = command_cluster_move_leader,
     .text = "Transfer leadership to another voter",
     .details = MEMBER_IS " The endpoint need not be the leader. In a partitioned cluster, this applies to group 0. "
                          "Leadership moves on if another voter has a higher leader_priority.",
     .example = "holdfastctl cluster move-leader n2"},
    {.group = CLUSTER,
     .name = "cluster leave",
     .arguments = "[NAME]",
     .run = command_cluster_leave,
     .effect = USAGE_DESTROYS,
     .text = "Decommission a member: drain it, wait for its votes and replicas to move, and remove it",
     .options = {"wait=Stop waiting after this time; the member stays drained"},
     .details = "NAME defaults to the local node. Run this before retiring a machine permanently, not before a "
                "restart.",
     .example = "holdfastctl cluster leave n2"},
    {.group = CLUSTER,
     .name = "cluster remove-after",
     .arguments = "TIME",
     .run = command_cluster_remove_after,
     .text = "Set how long a non-voting member may be unreachable before it is removed",
     .details = "If TIME is never, such a member is removed only when a new node needs its slot.",
     .example = "holdfastctl cluster remove-after 30m"},
    {.group = CLUSTER,
     .name = "cluster plan",
     .arguments = "",
     .run = command_cluster_plan,
     .effect = USAGE_READS,
     .text = "Show upcoming replica moves, or the steps needed to match a configuration file",
     .options = {"file=Node configuration file that declares the members and partitions"},
     .example = "holdfastctl cluster plan\n"
                "holdfastctl cluster plan -f cluster.conf"},
    {.group = CLUSTER,
     .name = "cluster apply",
     .arguments = "--file=FILE",
     .run = command_cluster_apply,
     .effect = USAGE_DESTROYS,
     .text = "Change the cluster to match FILE, printing each step",
     .options = {"file=Node configuration file that declares the members and partitions"},
     .details = "Ctrl-C stops between steps. Run the command again to resume.",
     .example = "holdfastctl cluster apply -f cluster.conf"},
    {.group = CLUSTER,
     .name = "cluster pause",
     .arguments = "",
     .run = command_cluster_pause,
     .text = "Pause the autopilot: no membership changes or replica moves until cluster resume",
     .example = "holdfastctl cluster pause"},
    {.group = CLUSTER,
     .name = "cluster resume",
     .arguments = "",
     .run = command_cluster_resume,
     .text = "Resume the autopilot",
     .example = "holdfastctl cluster resume"},
    {.group = CLUSTER,
     .name = "partition list",
     .arguments = "",
     .run = command_partition_list,
     .effect = USAGE_READS,
     .text = "List the partitions (shards) with their key ranges, Raft groups and leaders",
     .details = "The leader is shown as \"?\" if the responding node cannot reach any replica of the group. Changes "
                "in progress are listed below the table.",
     .example = "holdfastctl partition list"},
    {.group = CLUSTER,
     .name = "partition leaders",
     .arguments = "",
     .run = command_partition_leaders,
     .effect = USAGE_READS,
     .text = "Show which partitions each member leads",
     .details = "The exit code is 1 if a partition has no leader.",
     .example = "holdfastctl partition leaders"},
    {.group = CLUSTER,
     .name = "partition plan",
     .arguments = "--file=FILE",
     .run = command_partition_plan,
     .effect = USAGE_READS,
     .text = "Show the steps needed to match the partitions declared in FILE",
     .options = {"file=Node configuration file that declares the partitions", "offline"},
     .example = "holdfastctl partition plan -f plan.conf\n"
                "holdfastctl partition plan -f plan.conf --offline"},
    {.group = CLUSTER,
     .name = "partition apply",
     .arguments = "--file=FILE",
     .run = command_partition_apply,
     .effect = USAGE_DESTROYS,
     .text = "Split, merge and move partitions to match FILE",
     .options = {"file=Node configuration file that declares the partitions", "wait=Stop waiting after this time"},
     .details = "If the command is interrupted, the cluster finishes the current step. Run it again to resume.",
     .example = "holdfastctl partition apply -f plan.conf"},
    {.group = CLUSTER,
     .name = "partition split",
     .arguments = "AT",
     .run = command_partition_split,
     .text = "Split a partition, moving the keys from AT onward to a new one",
     .options = {"name", "replicas", "to", "voters", "lower", "hex", "wait=Stop waiting after this time"},
     .details = "Without --replicas, --to or --voters, the new partition inherits the original's placement.",
     .example = "holdfastctl partition split t/ --name tasks"},
    {.group = CLUSTER,
     .name = "partition move",
     .arguments = "NAME",
     .run = command_partition_move,
     .text = "Change a partition's replica placement or voter count",
     .options = {"replicas", "to", "voters", "wait=Stop waiting after this time"},
     .details = "The keys of group 0 are copied to a new group, as in a split.",
     .example = "holdfastctl partition move tasks --replicas 3\n"
                "holdfastctl partition move tasks --to n1,n2,n3"},
    {.group = CLUSTER,
     .name = "partition merge",
     .arguments = "NAME INTO",
     .run = command_partition_merge,
     .text = "Merge a partition into the adjacent partition INTO",
     .options = {"wait=Stop waiting after this time"},
     .details = "The keys of NAME are copied, so name the smaller partition first.",
     .example = "holdfastctl partition merge tasks rest"},
    {.group = CLUSTER,
     .name = "partition cancel",
     .arguments = "",
     .run = command_partition_cancel,
     .text = "Cancel a split or merge that is still copying keys",
     .options = {"wait=Stop waiting after this time"},
     .details = "To cancel a move, move the partition back.",
     .example = "holdfastctl partition cancel"},
    {.group = CLUSTER,
     .name = "recover",
     .arguments = "--plan|--force",
     .run = command_recover,
     .effect = USAGE_DESTROYS,
     .text = "Recover the cluster or its partitions from a permanent quorum loss",
     .options = {"plan=Dry run: show what would be recovered, and what may be lost", "force=Carry out the recovery",
                 ("file=Configuration file that specifies the node or the archive (default: " CLI_CONFIG_DEFAULT ")"),
                 "archive", "identity-file", "s3-credentials-file", "s3-ca-file"},
     .details = "The surviving nodes keep running. Unreachable members are removed, and each group without quorum goes "
                "on from its best replica. A partition without any replica is loaded from the backup archive. If a "
                "survivor lacks part of a transaction, the partitions concerned go back to the last revision at which "
                "they agree. Watchers of recovered keys resync. Rerun the command if it is interrupted.\n\n"
                "On a stopped node of a cluster without partitions, and without --endpoints, the command works "
                "offline: that node becomes the only member of a new cluster.",
     .example = "holdfastctl recover --plan\n"
                "holdfastctl recover --force"},

    {.group = STORE,
     .name = "snapshot save",
     .arguments = "FILE",
     .run = command_snapshot_save,
     .daily = true,
     .text = "Save a snapshot of a running member to FILE",
     .details = "FILE is an SQLite database, and is replaced only once the snapshot is complete and its SHA-256 is "
                "verified. Output to a pipe, a device or standard output (-) is streamed, so trust it only if the "
                "exit code is 0.",
     .example = "holdfastctl snapshot save backup.db"},
    {.group = STORE,
     .name = "snapshot export",
     .arguments = "",
     .run = command_snapshot_export,
     .effect = USAGE_READS,
     .text = "With --etcd FILE: write a snapshot that etcd can restore",
     .options = {"etcd", "from", "force=Accept an etcd database even if its WAL may contain newer writes"},
     .details = "The snapshot contains keys, history, leases, users and roles. FILE is written as in "
                "snapshot save.",
     .example = "holdfastctl snapshot export --etcd etcd.db\n"
                "holdfastctl snapshot export --etcd etcd.db --from backup.db"},
    {.group = STORE,
     .name = "snapshot salvage",
     .arguments = "FILE",
     .run = command_snapshot_salvage,
     .offline = true,
     .text = "Offline: build a backup from a stopped node's data directory",
     .options = {"plan=Dry run: show up to which revision each range would be saved",
                 "force=Skip keys that are corrupt or not stored on this node",
                 "file=This node's configuration file (default: " CLI_CONFIG_DEFAULT ")"},
     .details = "Use this after permanent quorum loss, or when the only replica is corrupt. It keeps all that this "
                "node has received. If a partition lacks its part of a transaction, the partitions concerned go back "
                "to the last revision at which they agree.",
     .example = "holdfastctl snapshot salvage salvaged.db --plan\n"
                "holdfastctl snapshot salvage salvaged.db -f /etc/holdfast/holdfast.conf"},
    {.group = STORE,
     .name = "snapshot status",
     .arguments = "FILE",
     .run = command_snapshot_status,
     .offline = true,
     .text = "Verify a holdfast, etcd or kine snapshot and show its revision and key count",
     .options = {"force=Accept an etcd database even if its WAL may contain newer writes"},
     .example = "holdfastctl snapshot status backup.db"},
    {.group = STORE,
     .name = "snapshot restore",
     .arguments = "FILE [PREFIX]",
     .run = command_snapshot_restore,
     .effect = USAGE_DESTROYS,
     .text = "Offline: create a cluster from a snapshot; with --prefix PREFIX: restore keys into the running cluster",
     .options = {"plan=Dry run: verify FILE and show what would change",
                 "file=Configuration file of the node to restore to", "bump-revision",
                 "prefix=Restore only the keys under PREFIX, into the running cluster",
                 "rev=With --prefix: skip keys modified after this revision", "exact",
                 "force=Accept an etcd database even if its WAL may contain newer writes"},
     .details = "FILE can also be an etcd snapshot, the data directory of a stopped etcd, or a kine SQLite "
                "database.\n\n"
                "Without --prefix, the data directory set in the configuration (" CLI_CONFIG_DEFAULT ", or --file) "
                "must be empty. The node becomes the only member of a new cluster. Start the other nodes with empty "
                "data directories; they join and replicate the data. The revision jumps ahead and earlier ones are "
                "compacted, except for a file of etcd or kine.\n\n"
                "If a partitioned store does not fit on the node, its partitions start empty. Rerun the command once "
                "all nodes are running, to load them.\n\n"
                "With --prefix, keys that clients modify during the restore are skipped.",
     .example = "holdfastctl snapshot restore backup.db -f /etc/holdfast/holdfast.conf\n"
                "holdfastctl snapshot restore backup.db --prefix config/ --plan\n"
                "holdfastctl snapshot restore backup.db --prefix config/"},
    {.group = STORE,
     .name = "undo",
     .arguments = "PREFIX",
     .run = command_undo,
     .effect = USAGE_DESTROYS,
     .text = "Roll back the keys under PREFIX to an earlier time or revision",
     .options = {"at", "rev", "plan=Dry run: show what would change", "seen-rev",
                 ("ttl=TTL for expired or revoked leases that are recreated (default 10s), unless the keys come from "
                  "the archive"),
                 ("file=Configuration file that specifies the archive (default: " CLI_CONFIG_DEFAULT ")"), "cluster-id",
                 "identity-file", "s3-credentials-file", "s3-ca-file"},
     .details = "The rollback uses ordinary puts and deletes. Old values come from the cluster's history, or from "
                "the backup archive if the history has been compacted. An empty PREFIX ('') selects all keys.\n\n"
                "Times are recorded once a second, so with --at, undo lists the writes that may have come before that "
                "time. The plan also lists the largest deletes nearby. Use their revisions with --rev to be exact.\n\n"
                "Keys of live leases and of locks are left alone. Keys that clients modify during the rollback are "
                "skipped and listed, and the exit code is 1.",
     .example = "holdfastctl undo config/ --at 14:05 --plan\n"
                "holdfastctl undo config/ --at '10 minutes ago'\n"
                "holdfastctl undo config/ --rev 17"},
    {.group = STORE,
     .name = "backup run",
     .arguments = "",
     .run = command_backup_run,
     .offline = true,
     .text = "Run the backup service, which archives full backups and every change to backup.to",
     .options = {"file"},
     .details = "Run it alongside every node, as the holdfast-backup unit does. Only one instance is active at a "
                "time.",
     .example = "holdfastctl backup run -f /etc/holdfast/holdfast.conf"},
    {.group = STORE,
     .name = "backup list",
     .arguments = "",
     .run = command_backup_list,
     .offline = true,
     .text = "Offline: list the archive's restorable time ranges and any gaps",
     .options = {"file", "archive", "cluster-id", "identity-file", "s3-credentials-file", "s3-ca-file"},
     .details = "The exit code is 2 if the archive has no backup of the cluster.",
     .example = "holdfastctl backup list"},
    {.group = STORE,
     .name = "backup verify",
     .arguments = "",
     .run = command_backup_verify,
     .offline = true,
     .text = "Restore the latest recovery point into a temporary file and compare its hash with the cluster's",
     .options = {"file", "identity-file", "s3-credentials-file", "s3-ca-file"},
     .details = "Requires free space in TMPDIR or /var/tmp of twice the total size of all keys and values.",
     .example = "holdfastctl backup verify"},
    {.group = STORE,
     .name = "backup restore",
     .arguments = "",
     .run = command_backup_restore,
     .offline = true,
     .text = "Offline: create a cluster from the archive's latest state or any earlier second (point-in-time "
             "recovery)",
     .options = {"file=Configuration file of the node to restore to", "archive", "at", "rev", "cluster-id",
                 "plan=Dry run: restore into a temporary file and summarize its contents", "drill", "identity-file",
                 "s3-credentials-file", "s3-ca-file"},
     .details = "The data directory must be empty. The node becomes the only member of a new cluster with the old "
                "cluster's partitions, users and leases, and with revisions higher than any the old cluster used. "
                "Start the other nodes with empty data directories to join them.\n\n"
                "If a partitioned store does not fit on the node, its partitions start empty. Rerun the command once "
                "all nodes are running, to load them.\n\n"
                "--drill rehearses disaster recovery on any machine that can read the archive. It restores into "
                "DIR/data, writes DIR/holdfast.conf, and prints how to start and query that node. The node has a "
                "different cluster name and no archive. Clients connect through a Unix socket in DIR, without "
                "authentication.",
     .example = "holdfastctl backup restore -f /etc/holdfast/holdfast.conf --at '14:05'"},
    {.group = STORE,
     .name = "compact",
     .arguments = "REVISION",
     .run = command_compact,
     .effect = USAGE_DESTROYS,
     .text = "Discard the history before REVISION",
     .options = {"physical"},
     .example = "holdfastctl compact 100 --physical"},
    {.group = STORE,
     .name = "defrag",
     .arguments = "",
     .run = command_defrag,
     .effect = USAGE_CHANGES,
     .text = "Erase compacted data from all members' kv.db files",
     .details = "Members keep serving meanwhile. Run it after compact, when deleted or overwritten values must not "
                "remain readable in kv.db. The Raft log is not affected. Routine use is unnecessary, because free "
                "space is reused. The exit code is 1 unless all members have finished.",
     .example = "holdfastctl defrag"},
    {.group = STORE,
     .name = "hash",
     .arguments = "",
     .run = command_hash,
     .effect = USAGE_READS,
     .text = "Compare all members' data at one revision",
     .options = {"rev=Compare at this revision instead of the latest one common to all members"},
     .details = "The exit code is 1 if the members differ.",
     .example = "holdfastctl hash"},
    {.group = STORE,
     .name = "compare",
     .arguments = "A B",
     .run = command_compare,
     .offline = true,
     .text = "Show the differences between two holdfast, etcd or kine stores",
     .options = {"limit=Show the first N differences (default 100)"},
     .details = "Compares revisions, keys, leases, users and roles, but never prints values. The exit code is 0 if "
                "the stores match, 1 if they differ, and 2 on a read error.\n\n"
                "A and B are endpoints, or files in the --config format with their own TLS settings. Prefix either "
                "with USER@ to set its user. With --password-file -, each side then reads one line.",
     .example = "holdfastctl compare etcd1:2379 host1:2379"},
    {.group = STORE,
     .name = "doctor",
     .arguments = "",
     .run = command_doctor,
     .effect = USAGE_READS,
     .daily = true,
     .text = "Diagnose cluster problems and risks, and suggest fixes",
     .details = "Exit codes follow the monitoring plugin convention: 0 healthy, 1 warning, 2 critical, 3 unknown.",
     .example = "holdfastctl doctor"},
    {.group = STORE,
     .name = "check",
     .arguments = "",
     .run = command_check,
     .effect = USAGE_READS,
     .text = "Scrub all members' files for corruption now, and compare their keys",
     .options = {"file=Offline: check the data directory of the stopped node that uses this configuration file",
                 "replace"},
     .details = "Members repair the corruption they find. The exit code is 1 if any remains or a member could not be "
                "checked.",
     .example = "holdfastctl check\n"
                "holdfastctl check -f /etc/holdfast/holdfast.conf"},

    {.group = CERTS,
     .name = "config new",
     .arguments = "[DIR]",
     .run = command_config_new,
     .offline = true,
     .text = "Generate a new cluster's configuration, with an install bundle for each machine and the operator",
     .options = {"cluster", "nodes", "dns", "expect", "tls", "insecure", "partitions", "release", "days", "hosts",
                 "backup-to", "s3-credentials-file", "s3-endpoint", "s3-region", "encrypt-to"},
     .details = "The cluster gets a private CA, mutual TLS and authentication, unless you pass --insecure. The root "
                "user authenticates with the certificate in operator.sh.\n\n"
                "DIR defaults to the cluster name and must not exist. A bundle is a self-contained shell script: "
                "node-NAME.sh installs its files in /etc/holdfast and starts holdfastd, and operator.sh installs its "
                "files in ~/.config/holdfast.\n\n"
                "With --dns, all machines share one node.sh, which also works as cloud-init user data. With "
                "--release, the bundles install holdfast itself, but are too large for user data. Without "
                "--partitions, the cluster is a single Raft group and every machine stores all keys.",
     .example = "holdfastctl config new --cluster prod --nodes host1,host2,host3"},
    {.group = CERTS,
     .name = "config bundle",
     .arguments = "DIR",
     .run = command_config_bundle,
     .offline = true,
     .text = "Regenerate the install bundles from DIR/holdfast.conf and the current certificates",
     .options = {"release"},
     .details = "DIR keeps one amd64 and one arm64 release, and the bundles include both. --release adds a release "
                "or replaces the one for the same architecture.",
     .example = "holdfastctl config bundle prod"},
    {.group = CERTS,
     .name = "config from-etcd",
     .arguments = "[FILE] [-- FLAG...]",
     .run = command_config_from_etcd,
     .offline = true,
     .text = "Convert etcd's flags, ETCD_* variables or YAML file to a holdfast configuration",
     .details = "FILE is an environment file such as /etc/default/etcd, and overrides the process environment. The "
                "configuration is printed to standard output, and a report on each setting to standard error. "
                "holdfast-etcd(8) starts a node directly from the same settings.",
     .example = "holdfastctl config from-etcd /etc/default/etcd\n"
                "holdfastctl config from-etcd -- --name n1 --data-dir /var/lib/holdfast\n"
                "holdfastctl config from-etcd -- --config-file etcd.yml"},
    {.group = CERTS,
     .name = "config show",
     .arguments = "",
     .run = command_config_show,
     .effect = USAGE_READS,
     .text = "Show a running node's effective configuration",
     .details = "Queries the first endpoint that responds. A comment at the top lists reloaded settings that still "
                "require a restart.",
     .example = "holdfastctl config show -e host1:2379"},
    {.group = CERTS,
     .name = "certs create",
     .arguments = "",
     .run = command_certs_create,
     .offline = true,
     .text = "Create a private CA and certificates for all members, and print the TLS settings",
     .options = {("file=Configuration file that lists the members (default: " CLI_CONFIG_DEFAULT ")"), "dir", "days",
                 "hosts", "install-dir", "mode"},
     .details = "An existing CA in the directory is reused. A valid certificate is replaced only if it is missing a "
                "host.",
     .example = "holdfastctl certs create -f holdfast.conf --hosts kv.example.org"},
    {.group = CERTS,
     .name = "certs client",
     .arguments = "NAME",
     .run = command_certs_client,
     .offline = true,
     .text = "Issue a client certificate for user NAME and print the environment variables to use it",
     .options = {"dir", "days"},
     .example = "holdfastctl certs client alice --days 90"},
    {.group = CERTS,
     .name = "certs renew",
     .arguments = "[NAME]",
     .run = command_certs_renew,
     .offline = true,
     .text = "Rotate the keys and certificates of all nodes and clients, or only of NAME",
     .options = {"dir", "days"},
     .details = "Names and hosts are preserved. Once you copy the files, nodes load them without a restart. The old "
                "certificates remain valid until they expire.",
     .example = "holdfastctl certs renew"},
    {.group = CERTS,
     .name = "certs revoke",
     .arguments = "[NAME]",
     .run = command_certs_revoke,
     .offline = true,
     .text = "Add all certificates of a node or client to the revocation list (ca.crl)",
     .options = {"dir"},
     .details = "A NAME that contains / is the path of a single certificate. Without NAME, the command just writes "
                "the list, even if it is empty. Copy the list to the nodes and set it as crl_file in client_tls and "
                "peer_tls.",
     .example = "holdfastctl certs revoke alice"},
    {.group = CERTS,
     .name = "certs list",
     .arguments = "",
     .run = command_certs_list,
     .offline = true,
     .text = "List the CA's certificates and their expiry dates",
     .options = {"dir"},
     .example = "holdfastctl certs list"},

    {.group = USERS,
     .name = "auth enable",
     .arguments = "",
     .run = command_auth_enable,
     .text = "Enable authentication and role-based access control (RBAC)",
     .details = "The root user must exist. It is granted the root role, which has all permissions.",
     .example = "holdfastctl auth enable"},
    {.group = USERS,
     .name = "auth disable",
     .arguments = "",
     .run = command_auth_disable,
     .effect = USAGE_DESTROYS,
     .text = "Disable authentication, keeping users and roles",
     .example = "holdfastctl auth disable --user root"},
    {.group = USERS,
     .name = "auth status",
     .arguments = "",
     .run = command_auth_status,
     .effect = USAGE_READS,
     .text = "Show whether authentication is enabled",
     .example = "holdfastctl auth status"},
    {.group = USERS,
     .name = "user add",
     .arguments = "NAME",
     .run = command_user_add,
     .text = "Add a user",
     .options = {"new-password-file", "new-user-password", "no-password"},
     .details = "Prompts for the password, or reads the first line of standard input if it is not a terminal. Also "
                "accepts NAME:PASSWORD.",
     .example = "holdfastctl user add alice"},
    {.group = USERS,
     .name = "user passwd",
     .arguments = "NAME",
     .run = command_user_passwd,
     .text = "Change a user's password",
     .options = {"new-password-file", "new-user-password"},
     .details = "Prompts for the password, or reads the first line of standard input if it is not a terminal.",
     .example = "holdfastctl user passwd alice --new-password-file alice.password"},
    {.group = USERS,
     .name = "user get",
     .arguments = "NAME",
     .run = command_user_get,
     .effect = USAGE_READS,
     .text = "Show a user's roles",
     .options = {"detail"},
     .example = "holdfastctl user get alice --detail"},
    {.group = USERS,
     .name = "user list",
     .arguments = "",
     .run = command_user_list,
     .effect = USAGE_READS,
     .text = "List all users",
     .example = "holdfastctl user list"},
    {.group = USERS,
     .name = "user grant-role",
     .arguments = "NAME ROLE",
     .run = command_user_grant_role,
     .text = "Grant a role to a user",
     .example = "holdfastctl user grant-role alice editor"},
    {.group = USERS,
     .name = "user revoke-role",
     .arguments = "NAME ROLE",
     .run = command_user_revoke_role,
     .text = "Revoke a role from a user",
     .example = "holdfastctl user revoke-role alice editor"},
    {.group = USERS,
     .name = "user delete",
     .arguments = "NAME",
     .run = command_user_delete,
     .effect = USAGE_DESTROYS,
     .text = "Delete a user",
     .example = "holdfastctl user delete alice"},
    {.group = USERS,
     .name = "role add",
     .arguments = "ROLE",
     .run = command_role_add,
     .text = "Add a role without permissions",
     .example = "holdfastctl role add editor"},
    {.group = USERS,
     .name = "role get",
     .arguments = "ROLE",
     .run = command_role_get,
     .effect = USAGE_READS,
     .text = "Show a role's permissions",
     .example = "holdfastctl role get editor"},
    {.group = USERS,
     .name = "role list",
     .arguments = "",
     .run = command_role_list,
     .effect = USAGE_READS,
     .text = "List all roles",
     .example = "holdfastctl role list"},
    {.group = USERS,
     .name = "role grant-permission",
     .arguments = "ROLE " CLI_PERMISSIONS " KEY [RANGE_END]",
     .run = command_role_grant_permission,
     .text = "Grant a role read or write permission on a key or range",
     .options = {"prefix", "from-key"},
     .example = "holdfastctl role grant-permission editor readwrite config/ --prefix"},
    {.group = USERS,
     .name = "role revoke-permission",
     .arguments = "ROLE KEY [RANGE_END]",
     .run = command_role_revoke_permission,
     .text = "Revoke a permission from a role; specify the range exactly as granted",
     .options = {"prefix", "from-key"},
     .example = "holdfastctl role revoke-permission editor config/ --prefix"},
    {.group = USERS,
     .name = "role delete",
     .arguments = "ROLE",
     .run = command_role_delete,
     .effect = USAGE_DESTROYS,
     .text = "Delete a role and revoke it from all users",
     .example = "holdfastctl role delete editor"},

    {.group = TOOLS,
     .name = "sql",
     .arguments = "[QUERY]",
     .run = command_sql,
     .offline = true,
     .text = "Run SQL queries on the local node's data, whether it is running or stopped",
     .options = {("file=Node configuration file or data directory (default: " CLI_CONFIG_DEFAULT
                  ", or else that of your running holdfastd --dev)"),
                 "csv", "raw", "save"},
     .details = "The views keys, history, leases, members, partitions, users, roles, log and status cover all "
                "replicas on the node; .tables lists their columns. Without QUERY, queries are read interactively or "
                "from standard input.\n\n"
                "Access is read-only and requires read permission on the data directory, which root and the holdfast "
                "group have.",
     .example = "holdfastctl sql \"SELECT key, size FROM keys ORDER BY size DESC LIMIT 10\"\n"
                "holdfastctl sql --csv \"SELECT * FROM leases\"\n"
                "holdfastctl sql --save node.db"},
    {.group = TOOLS,
     .name = "bench",
     .arguments = "put|get|txn|swap|grant|keep-alive|watch",
     .run = command_bench,
     .text = "Benchmark a cluster's throughput and latency",
     .options = {"connections", "streams", "requests", "duration", "warm-up", "rate", "key-count", "first-key",
                 "value-size", "seed", "operations", "watchers", "prefix=watch: all watchers see all puts", "hold",
                 "serializable", "ttl=grant, keep-alive: TTL of the leases (default 10s)",
                 "file=Write each request's time and latency to FILE"},
     .details = "The benchmark writes to the target cluster.",
     .example = "holdfastctl bench put\n"
                "holdfastctl bench get --connections 100 --duration 10s --warm-up 1s\n"
                "holdfastctl bench put --rate 2000 --duration 10s --streams 100"},
};

/* ---- etcdctl's spellings --------------------------------------------------------------------------------- */

#define OTHER_JSON   "use -o json, but note that its fields differ from etcdctl's and that text is not base64-encoded"
#define OTHER_FORMAT "use -o simple, -o json or -o table"
#define FROM_CONFIG  "snapshot restore takes the data directory and members from the node configuration; use --file"
#define NO_DISCOVERY "list the nodes with --endpoints"
#define NO_SUCH_NEED "holdfastctl has no equivalent; omit it"

/* Commands and options that both programs spell alike need no row. docs/holdfastctl.md has a summary. */
static const struct usage_alias aliases[] = {
    {"compaction", .means = {"compact"}},
    {"move-leader", .means = {"cluster", "move-leader"}},
    {"endpoint status", .means = {"status"}},
    {"endpoint hashkv", .means = {"hash"}},
    /* Not an alias, because status succeeds while the endpoint is unhealthy, as long as the cluster has a leader. */
    {"endpoint health", .advice = "use status or doctor for the cluster, or HTTP GET /readyz for one node"},
    {"endpoint", .advice = "use status, doctor or hash"},
    {"alarm", .advice = "use doctor to list problems; holdfast's alarms clear themselves"},
    {"check perf", .advice = "use bench to measure throughput and latency"},
    {"check datascale", .advice = "use bench put to write keys, and du to show their size"},
    {"make-mirror", .advice = "holdfastctl cannot mirror continuously; use export and import to copy a prefix once"},
    {"migrate", .advice = "holdfast has no v2 store; use snapshot restore for etcd's v3 data"},
    {"downgrade", .advice = "holdfast has no downgrade command; see upgrading.md in the manual for rollback"},
    {"completion", .advice = "completions for bash, zsh and fish are installed with holdfast"},

    /* A script that parses etcdctl's JSON would silently misread holdfastctl's, so that format is no alias. */
    {"-w=simple", .means = {"--output", "simple"}},
    {"-w=table", .means = {"--output", "table"}},
    {"-w=json", .advice = OTHER_JSON},
    {"-w=", .advice = OTHER_FORMAT},
    {"--write-out=simple", .means = {"--output", "simple"}},
    {"--write-out=table", .means = {"--output", "table"}},
    {"--write-out=json", .advice = OTHER_JSON},
    {"--write-out=", .advice = OTHER_FORMAT},
    {"--command-timeout=", .means = {"--timeout"}},
    {"--dial-timeout=", .advice = "use --timeout, which covers both the connection and the request"},
    {"--keepalive-time=", .advice = NO_SUCH_NEED},
    {"--keepalive-timeout=", .advice = NO_SUCH_NEED},
    {"--max-request-bytes=", .advice = NO_SUCH_NEED},
    {"--max-recv-bytes=", .advice = NO_SUCH_NEED},
    {"--auth-jwt-token=", .advice = "log in with --user and --password-file, or with a client certificate"},
    {"--debug", .advice = NO_SUCH_NEED},
    {"-d=", .advice = NO_DISCOVERY},
    {"--discovery-srv=", .advice = NO_DISCOVERY},
    {"--discovery-srv-name=", .advice = NO_DISCOVERY},
    {"--insecure-discovery", .advice = NO_DISCOVERY},
    {"--insecure-transport", .advice = "use https:// or http:// in --endpoints"},
    {"--insecure-skip-tls-verify", .advice = "certificates are always verified; use --cacert and --server-name"},
    {"--hex", .after = "get|put|del|txn|watch", .advice = "use -o json, which prints binary data as base64"},

    {"--print-value-only", .means = {"--value-only"}},
    {"--consistency=", .after = "member", .advice = "member list always reads the node's local state; omit it"},
    {"--consistency=s", .means = {"--serializable"}},
    {"--consistency=l", .means = {NULL}},
    {"--consistency=", .advice = "expected l, or s for --serializable"},
    {"--cluster", .after = "endpoint", .means = {NULL}},
    {"--cluster", .after = "defrag", .means = {NULL}},
    {"--stream", .after = "get", .advice = NO_SUCH_NEED},
    {"--range", .after = "del", .means = {NULL}},
    {"-l", .after = "elect", .means = {"--listen"}},
    {"--interactive=false", .after = "user", .means = {NULL}},
    {"--interactive", .after = "user", .advice = "omit it; the password is prompted for on a terminal"},
    {"--interactive", .after = "watch", .advice = "run one watch command per key or range"},
    {"-i", .after = "watch", .advice = "run one watch command per key or range"},
    {"--data-dir=", .after = "snapshot", .advice = FROM_CONFIG},
    {"--wal-dir=", .after = "snapshot", .advice = FROM_CONFIG},
    {"--name=", .after = "snapshot", .advice = FROM_CONFIG},
    {"--initial-cluster=", .after = "snapshot", .advice = FROM_CONFIG},
    {"--initial-cluster-token=", .after = "snapshot", .advice = FROM_CONFIG},
    {"--initial-advertise-peer-urls=", .after = "snapshot", .advice = FROM_CONFIG},
    {"--mark-compacted", .after = "snapshot", .advice = "omit it; --bump-revision implies it"},
    {"--skip-hash-check", .after = "snapshot", .advice = "omit it; a file without a hash is accepted"},
};

/* Using these would redirect the scripts of everyone who has them set for an etcd cluster. */
static const struct usage_ignored_variable ignored_variables[] = {
    {"ETCDCTL_ENDPOINTS", "endpoints", .unless = "config|node-config"},
    {"ETCDCTL_DISCOVERY_SRV", "endpoints", .unless = "config|node-config"},
    {"ETCDCTL_CACERT", "cacert", .unless = "config|node-config"},
    {"ETCDCTL_CERT", "cert", .unless = "config|node-config"},
    {"ETCDCTL_KEY", "key", .unless = "config|node-config"},
    {"ETCDCTL_USER", "user", .unless = NULL},
    {"ETCDCTL_PASSWORD", "password", .unless = "user|password-file"},
};

/* ---- the program ----------------------------------------------------------------------------------------- */

static const struct usage_exit exits[] = {
    {CLI_OK, "success"},
    {CLI_FAILED, "failure: the server rejected the request, members disagree, or a watch's revision was compacted"},
    {CLI_NOT_FOUND, "key or lease not found; for txn, a comparison failed and the failure branch ran"},
    {CLI_UNKNOWN, "a write's outcome is unknown: read before retrying"},
    {CLI_UNREACHABLE, "no endpoint responded"},
    {CLI_LOST, "a lock, leadership or lease was lost while it was held"},
    {CLI_USAGE, "invalid command line or txn input; nothing was sent"},
    {0},
};

static const struct usage_term environment[] = {
    {"HOLDFASTCTL_ENDPOINTS", "Default for --endpoints"},
    {"HOLDFASTCTL_CACERT", "Default for --cacert"},
    {"HOLDFASTCTL_CERT", "Default for --cert"},
    {"HOLDFASTCTL_KEY", "Default for --key"},
    {"HOLDFASTCTL_SERVER_NAME", "Default for --server-name"},
    {"HOLDFASTCTL_CONFIG", "Default for --config"},
    {"HOLDFASTCTL_NODE_CONFIG", "Default for --node-config"},
    {"HOLDFASTCTL_USER", "Default for --user"},
    {"HOLDFASTCTL_PASSWORD_FILE", "Default for --password-file"},
    {"HOLDFASTCTL_PASSWORD", "Default for --password"},
    {0},
};

const struct usage_program cli_program = {
    .name = "holdfastctl",
    .section = "1",
    .title = "read, write and watch a holdfast cluster",
    .text = "Read, write and watch a holdfast cluster (or any etcd v3 server), and manage its members.",
    .description =
        "Endpoints are tried in order. A read is retried on the next endpoint after any failure. A write is retried "
        "only if it definitely was not applied; otherwise the exit code reports an unknown outcome. Long-running "
        "commands (watch, lease keep-alive, lock, elect) fail over to another endpoint when the connection "
        "breaks.\n\n"
        "Without --config or --node-config, holdfastctl reads ~/.config/holdfast/" CLI_USER_CONFIG ", unless you "
        "specify an endpoint that this file does not list. Its settings are endpoints, cacert, cert, key and "
        "server_name. If there is no such file and no endpoint is given, holdfastctl connects to the node configured "
        "in " CLI_CONFIG_DEFAULT ".\n\n"
        "With -o json, each response or event is one line of JSON. Keys and values that are not valid UTF-8 appear "
        "as key_base64 and value_base64.\n\n"
        "etcdctl's commands and options are accepted where they mean the same; otherwise the error names the "
        "equivalent. ETCDCTL_* variables are not used, and cause a warning if they select a cluster or identity.\n\n"
        "A command that changes anything is rejected if it is unclear which cluster you mean: ETCDCTL_ENDPOINTS "
        "selects other endpoints and the command line does not choose, the endpoints belong to different clusters, or "
        "--file is the configuration of another cluster.",
    .commands = commands,
    .command_count = ARRAY_COUNT(commands),
    .options = options,
    .option_count = ARRAY_COUNT(options),
    .sets = sets,
    .set_count = ARRAY_COUNT(sets),
    .aliases = aliases,
    .alias_count = ARRAY_COUNT(aliases),
    .ignored_variables = ignored_variables,
    .ignored_variable_count = ARRAY_COUNT(ignored_variables),
    .harmless = "serializable|max-staleness|force|physical|detail|prev-kv|keys-only|value-only|order|sort-by|"
                "progress-notify|from-now|exec",
    .exits = exits,
    .environment = environment,
    .also = "holdfastd(8), holdfast.conf(5), sqlite3(1)",
};
