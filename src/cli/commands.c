/* SPDX-License-Identifier: Apache-2.0 */
/*
 * commands.c: the table of holdfastctl's commands and options, one row each. The parser, --help, the manual page and the
 * completions use it; usage/usage.h explains the columns. To add a command, write its function and its row, and show its example
 * in docs/holdfastctl.md, which the tests compare with this table.
 */
#include "cli.h"

#include "api/rpc/rpc_survey.h"
#include "usage/usage.h"

#include <string.h>

/* ---- options --------------------------------------------------------------------------------------------- */

/* The offset of a field in struct cli_arguments. A field of another type does not compile. */
#define FIELD(type, field) \
    (offsetof(struct cli_arguments, field) + 0 * sizeof(_Generic(((struct cli_arguments *)0)->field, type : 0)))

#define FLAG(name_, field_, text_)                                                          \
    {                                                                                       \
        .name = (name_), .kind = USAGE_FLAG, .offset = FIELD(bool, field_), .text = (text_) \
    }
#define NUMBER(name_, field_, value_, text_)                                                                        \
    {                                                                                                               \
        .name = (name_), .kind = USAGE_NUMBER, .offset = FIELD(int64_t, field_), .value = (value_), .text = (text_) \
    }
#define TIME(name_, field_, text_)                                                                               \
    {                                                                                                            \
        .name = (name_), .kind = USAGE_TIME, .offset = FIELD(uint32_t, field_), .value = "TIME", .text = (text_) \
    }
/* most_ 0: the field's maximum */
#define COUNT(name_, field_, value_, least_, most_, fallback_, text_)                                                  \
    {                                                                                                                  \
        .name = (name_), .kind = USAGE_COUNT, .offset = FIELD(uint32_t, field_), .value = (value_), .least = (least_), \
        .most = (most_), .fallback = (fallback_), .text = (text_)                                                      \
    }
#define CHOICE(name_, field_, value_, text_)                                                                    \
    {                                                                                                           \
        .name = (name_), .kind = USAGE_CHOICE, .offset = FIELD(int, field_), .value = (value_), .text = (text_) \
    }
#define TEXT(name_, kind_, field_, value_, fallback_, text_)                                        \
    {                                                                                               \
        .name = (name_), .kind = (kind_), .offset = FIELD(const char *, field_), .value = (value_), \
        .fallback = (fallback_), .text = (text_)                                                    \
    }
#define CREDENTIAL(name_, kind_, field_, value_, environment_, text_)                                \
    {                                                                                                \
        .name = (name_), .kind = (kind_), .everywhere = true, .offset = FIELD(const char *, field_), \
        .value = (value_), .environment = (environment_), .text = (text_)                            \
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
     .text = "Nodes to ask, tried in this order; https:// before an address means TLS"},
    {.name = "output",
     .letter = 'o',
     .kind = USAGE_CHOICE,
     .everywhere = true,
     .offset = FIELD(enum output_format, output),
     .value = "simple|json|table",
     .fallback = "simple",
     .text = "How answers are printed"},
    {.name = "timeout",
     .kind = USAGE_TIME,
     .everywhere = true,
     .offset = FIELD(uint32_t, timeout_ms),
     .value = "TIME",
     .most = TIMEOUT_MS_MAX,
     .fallback = "10s",
     .text = "For each try: 500ms, 5s, 2m"},
    CREDENTIAL("cacert", USAGE_FILE, ca_file, "FILE", "HOLDFASTCTL_CACERT",
               "Use TLS, and trust these CAs instead of the system's"),
    CREDENTIAL("cert", USAGE_FILE, cert_file, "FILE", "HOLDFASTCTL_CERT", "Use TLS, and show this client certificate"),
    CREDENTIAL("key", USAGE_FILE, key_file, "FILE", "HOLDFASTCTL_KEY", "The key of --cert"),
    CREDENTIAL("server-name", USAGE_TEXT, server_name, "NAME", "HOLDFASTCTL_SERVER_NAME",
               "Expect this name in the certificates of nodes, instead of the host that is dialled"),
    CREDENTIAL("config", USAGE_FILE, user_config, "FILE", "HOLDFASTCTL_CONFIG",
               "Take endpoints and TLS files that are not given from this file of the user"),
    CREDENTIAL("node-config", USAGE_FILE, node_config, "FILE", "HOLDFASTCTL_NODE_CONFIG",
               "Take endpoint and TLS files that are not given from this configuration of a node"),
    CREDENTIAL("user", USAGE_TEXT, user, "NAME", "HOLDFASTCTL_USER", "Log in as this user; NAME:PASSWORD works too"),
    CREDENTIAL("password-file", USAGE_FILE, password_file, "FILE", "HOLDFASTCTL_PASSWORD_FILE",
               "Its first line is the password of --user; - is standard input"),
    CREDENTIAL("password", USAGE_TEXT, password_option, "TEXT", "HOLDFASTCTL_PASSWORD",
               "The password of --user; without one the terminal asks"),

    /* keys */
    {.name = "prefix",
     .kind = USAGE_FLAG,
     .offset = FIELD(bool, prefix),
     .place = FIELD(size_t, prefix_at),
     .text = "All keys that begin with KEY"},
    FLAG("from-key", from_key, "All keys from KEY on"),
    NUMBER("rev", revision, "REVISION", "As of this revision of the store"),
    TEXT("at", USAGE_TEXT, at, "TIME", NULL,
         "As of this time: 14:05, 'yesterday 14:05:30', '2026-12-28 14:05 UTC', '10 minutes ago'"),
    NUMBER("limit", limit, "N", "At most N keys"),
    FLAG("keys-only", keys_only, "Without values"),
    FLAG("count-only", count_only, "Only how many keys there are"),
    FLAG("value-only", value_only, "Print values without their keys"),
    FLAG("serializable", serializable, "Answer from the asked node's own state: may be stale, needs no leader"),
    TIME("max-staleness", max_staleness_ms,
         "Answer from the asked node's own state if it is certainly not older than this"),
    CHOICE("order", sort_order, CLI_SORT_ORDERS, "Order of the result"),
    CHOICE("sort-by", sort_target, CLI_SORT_TARGETS, "What the order goes by"),
    NUMBER("min-mod-rev", min_mod_revision, "REVISION", "Only keys changed at it or later"),
    NUMBER("max-mod-rev", max_mod_revision, "REVISION", "Only keys changed at it or earlier"),
    NUMBER("min-create-rev", min_create_revision, "REVISION", "Only keys created at it or later"),
    NUMBER("max-create-rev", max_create_revision, "REVISION", "Only keys created at it or earlier"),
    FLAG("prev-kv", previous, "Also print what was there before"),
    {.name = "lease",
     .kind = USAGE_OTHER,
     .value = "ID",
     .take = cli_take_lease,
     .text = "Attach the key to this lease (hexadecimal); 0: to none"},
    FLAG("ignore-value", ignore_value, "Keep the key's value"),
    FLAG("ignore-lease", ignore_lease, "Keep the key's lease"),
    FLAG("physical", physical, "Wait until the history is gone from the disk"),
    TEXT("separator", USAGE_TEXT, separator, "TEXT", "/", "What ends the name of a folder"),

    /* top */
    {.name = "last",
     .kind = USAGE_TIME,
     .offset = FIELD(uint32_t, top_last_ms),
     .value = "TIME",
     .most = SURVEY_SECONDS_MAX * 1000,
     .fallback = "5s",
     .text = "Take the mean of this time, at most 5m"},

    /* txn */
    FLAG("json", json_request, "Read a TxnRequest as etcd's JSON (keys and values in base64)"),
    {.name = "interactive",
     .letter = 'i',
     .kind = USAGE_FLAG,
     .offset = FIELD(bool, interactive),
     .text = "Ask for each part"},

    /* watch */
    FLAG("from-now", from_now, "Only what happens from now on (the default without --rev)"),
    FLAG("progress-notify", progress_notify, "Also print the revision that a quiet watch has reached"),
    FLAG("no-put", no_put, "Without puts"),
    FLAG("no-delete", no_delete, "Without deletes"),
    FLAG("exec", exec, "Run COMMAND for every event, as -- COMMAND alone does"),

    /* leases, locks, elections */
    FLAG("keys", lease_keys, "Also print the keys attached"),
    FLAG("once", once, "Renew once and end"),
    COUNT("ttl", ttl_s, "SECONDS", 1, 1000000000, "10", "Time after which a dead holder loses the lock or election"),
    TIME("wait", wait_ms, "Give up after this time"),
    FLAG("listen", listen, "Print the leader and each later one, without being a candidate"),

    /* partitions */
    {.name = "name",
     .kind = USAGE_TEXT,
     .offset = FIELD(const char *, partition_name),
     .value = "NAME",
     .text = "Name of the new partition"},
    {.name = "to",
     .kind = USAGE_TEXT,
     .offset = FIELD(const char *, partition_nodes),
     .value = "NAME,...",
     .text = "Members that have the partition, or any"},
    {.name = "voters",
     .kind = USAGE_TEXT,
     .offset = FIELD(const char *, partition_voters),
     .value = "N",
     .text = "How many of them vote: 1, 3, 5, 7, or cluster for as many as in the cluster"},
    COUNT("replicas", partition_replicas, "N", 1, POLICY_VOTERS_MAX, NULL,
          "Let the cluster choose so many members for the partition: 1, 3, 5 or 7"),
    FLAG("hex", partition_hex, "AT is in hexadecimal digits"),
    FLAG("lower", partition_lower, "The new partition gets the keys before AT"),

    /* files */
    {.name = "file",
     .letter = 'f',
     .kind = USAGE_FILE,
     .offset = FIELD(const char *, file),
     .value = "FILE",
     .text = "Configuration of a node"},
    FLAG("plan", plan, "Print what a new cluster of only this node would contain; change nothing"),
    TEXT("cluster-id", USAGE_TEXT, cluster_id, "ID", NULL,
         "Use the backups of this cluster, if the archive has several or it has another name"),
    TEXT("identity-file", USAGE_FILE, identity_file, "FILE", NULL,
         "The private key of an encrypted archive, instead of backup.identity_file; - is standard input"),
    TEXT("s3-credentials-file", USAGE_FILE, s3_credentials_file, "FILE", NULL,
         "The credentials for S3, instead of backup.s3_credentials_file; - is standard input"),
    TEXT("s3-ca-file", USAGE_FILE, s3_ca_file, "FILE", NULL, "The CAs of the S3 server, instead of backup.s3_ca_file"),
    TEXT("drill", USAGE_FILE, drill_dir, "DIR", NULL,
         "Restore into DIR, as a single node that can run beside the cluster and never writes to the archive"),
    FLAG("force", force, "Make this node a cluster of its own"),
    TEXT("replace", USAGE_TEXT, replace_group, "GROUP", NULL,
         "With -f: treat the kv.db of this group as damaged, so that the node fetches a copy at its start"),
    FLAG("offline", offline, "Ask no node: print what a new cluster would have"),
    NUMBER("bump-revision", bump_revision, "N",
           "Add N to the revision and mark all before as compacted, so that watchers and caches notice"),
    TEXT("etcd", USAGE_FILE, etcd_file, "FILE", NULL, "Write a snapshot of etcd into this file"),
    TEXT("from", USAGE_FILE, from_file, "BACKUP", NULL, "Convert this backup, and ask no node"),
    FLAG("exact", exact, "With --prefix: also delete the keys that FILE does not have"),
    NUMBER("seen-rev", seen_revision, "REVISION",
           "Leave alone what clients changed after this revision, which --plan prints"),

    /* sql */
    FLAG("csv", csv, "Print comma-separated values, with a line of titles"),
    FLAG("raw", raw, "With --csv: leave text as it is, also if a spreadsheet would run it as a formula"),
    TEXT("save", USAGE_FILE, save_file, "FILE", NULL,
         "Write all views into a new SQLite file, with the keys of one revision"),

    /* config */
    TEXT("cluster", USAGE_TEXT, cluster_name, "NAME", NULL, "Name of the cluster"),
    TEXT("nodes", USAGE_TEXT, cluster_nodes, "HOST,...", NULL, "Host names or IPv4 addresses of the machines"),
    TEXT("dns", USAGE_TEXT, cluster_dns, "NAME", NULL,
         "Instead of --nodes: a DNS name that has the addresses of all machines"),
    COUNT("expect", cluster_expect, "N", CONFIG_EXPECT_MIN, MEMBERS_MAX, "3",
          "With --dns: the machines that create the cluster"),
    FLAG("tls", tls, "Also make a private CA, and certificates for the machines and for the user root"),
    FLAG("partitions", partitions, "Keep each key on three machines, in partitions that split as they grow"),

    /* certs */
    TEXT("dir", USAGE_FILE, certs_dir, "DIR", "certs", "Directory of the CA and its certificates"),
    COUNT("days", days, "N", 1, 36500, "365", "How long new certificates are valid"),
    TEXT("hosts", USAGE_TEXT, hosts, "HOST,...", NULL,
         "More names and IP addresses that clients dial, such as a load balancer's"),
    TEXT("install-dir", USAGE_TEXT, install_dir, "DIR", "/etc/holdfast/tls",
         "Where the printed lines expect a node's files"),
    CHOICE("mode", certs_mode, "require|accept",
           "The mode in the printed lines; accept is the first step for a running cluster"),

    /* users */
    TEXT("new-password-file", USAGE_FILE, new_password_file, "FILE", NULL, "Its first line is the new password"),
    TEXT("new-user-password", USAGE_TEXT, new_password_option, "TEXT", NULL, "The new password"),
    FLAG("no-password", no_password, "The user is known only by a client certificate"),
    FLAG("detail", detail, "Also print the permissions of each role"),

    /* bench */
    COUNT("connections", bench_connections, "N", 1, 1000, "10", "Connections"),
    COUNT("streams", bench_streams, "N", 1, 0, "10", "Calls under way on each connection"),
    {.name = "requests",
     .kind = USAGE_NUMBER,
     .offset = FIELD(uint64_t, bench_requests),
     .value = "N",
     .least = 1,
     .most = 1000000000,
     .fallback = "100000",
     .text = "Calls in all"},
    COUNT("key-count", bench_keys, "N", 1, 0, "100000", "Random keys to draw from"),
    COUNT("first-key", bench_first_key, "N", 0, 0, "0", "put, get, txn: the keys begin with bench/N, in ten digits"),
    COUNT("value-size", bench_value_bytes, "BYTES", 0, 0, "256", "Size of a value"),
    {.name = "seed",
     .kind = USAGE_NUMBER,
     .offset = FIELD(uint64_t, bench_seed),
     .value = "N",
     .fallback = "1",
     .text = "Seed of the random keys"},
    COUNT("rate", bench_rate, "N", 0, 0, NULL,
          "Calls a second at fixed times, from which latency counts; without it, each call follows the one before"),
    TIME("duration", bench_duration_ms, "How long the load lasts, instead of --requests"),
    TIME("warm-up", bench_warm_up_ms, "Load before anything is counted"),
    COUNT("operations", bench_operations, "N", 0, 0, "10", "txn: puts in one transaction"),
    COUNT("watchers", bench_watchers, "N", 0, 0, "10000",
          "watch: watchers, each on one of the --key-count keys, or with --prefix on all"),
    FLAG("hold", bench_hold, "watch: wait for a line on standard input before the first put"),
};

/* ---- commands -------------------------------------------------------------------------------------------- */

#define KEYS    "Keys"
#define HOLDS   "Leases, locks, elections"
#define CLUSTER "Cluster"
#define STORE   "Snapshots and history"
#define CERTS   "Configuration and certificates"
#define USERS   "Users and roles"
#define TOOLS   "Tools"

static const struct usage_command commands[] = {
    {.group = KEYS,
     .name = "put",
     .arguments = "KEY [VALUE]",
     .run = command_put,
     .text = "Write a key",
     .options = {"lease", "prev-kv", "ignore-value", "ignore-lease"},
     .details = "Without VALUE the value is read from standard input, byte by byte as it is.",
     .example = "holdfastctl put config/a hello\n"
                "holdfastctl put config/a --prev-kv <file\n"
                "holdfastctl put config/a --ignore-value --lease 0    # keep the value, drop the lease"},
    {.group = KEYS,
     .name = "get",
     .arguments = "KEY [RANGE_END]",
     .run = command_get,
     .text = "Read a key or a range of keys",
     .options = {"prefix", "from-key", "rev", "at", "limit", "order", "sort-by", "keys-only", "count-only",
                 "value-only", "serializable", "max-staleness", "min-mod-rev", "max-mod-rev", "min-create-rev",
                 "max-create-rev"},
     .details = "RANGE_END is the first key that is not read. The exit code is 2 if a single key does not exist.\n\n"
                "With --at the revision and the time zone that were used go to standard error, or into the JSON.",
     .example = "holdfastctl get config/a\n"
                "holdfastctl get config/ --prefix --sort-by modify --order descend --limit 10\n"
                "holdfastctl get config/a --rev 17\n"
                "holdfastctl get config/a --at '10 minutes ago'"},
    {.group = KEYS,
     .name = "del",
     .arguments = "KEY [RANGE_END]",
     .run = command_del,
     .text = "Delete a key or a range of keys, and print how many",
     .options = {"prefix", "from-key", "prev-kv"},
     .example = "holdfastctl del config/ --prefix --prev-kv"},
    {.group = KEYS,
     .name = "du",
     .arguments = "[PREFIX]",
     .run = command_du,
     .text = "Print keys, live bytes and bytes of history by folder",
     .options = {"limit=Print the N largest folders and keys instead of 50", "separator"},
     .details =
         "The bytes are those of keys and values, in one replica. History is older versions and deletions, which "
         "compaction removes. The user must have the right to read all keys with PREFIX.",
     .example = "holdfastctl du\n"
                "holdfastctl du config/ --limit 10"},
    {.group = KEYS,
     .name = "txn",
     .arguments = "",
     .run = command_txn,
     .text = "Compare, then write: a transaction from standard input",
     .options = {"json", "interactive"},
     .details =
         "The input has three parts, each ended by an empty line: comparisons, operations if all of them hold, "
         "operations if not. A comparison is TARGET(\"KEY\") OP \"VALUE\", or TARGET(\"KEY\", \"RANGE_END\") for "
         "every key of a range. TARGET is version, create, mod, value or lease; OP is =, !=, < or >. An operation "
         "is put, get or del with its options.\n\n"
         "The exit code is 2 if the comparisons did not hold. Nothing is sent unless the whole input makes sense.",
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
     .text = "Print changes as they happen, or run COMMAND for each",
     .options = {"prefix", "from-key", "rev=From this revision on: history first, then live", "from-now", "prev-kv",
                 "progress-notify", "no-put", "no-delete", "exec", "value-only"},
     .details =
         "Every event is reported once and in order, also when the watch moves to another endpoint.\n\n"
         "COMMAND gets the value as its standard input, and in its environment HOLDFAST_WATCH_EVENT_TYPE (PUT or "
         "DELETE), HOLDFAST_WATCH_KEY, _VALUE, _PREVIOUS, _REVISION, _CREATE_REVISION and _VERSION.",
     .example = "holdfastctl watch config/ --prefix\n"
                "holdfastctl watch config/ --prefix --rev 17 -o json\n"
                "holdfastctl watch config/ --prefix -- ./reload.sh"},

    {.group = HOLDS,
     .name = "lease grant",
     .arguments = "TTL [ID]",
     .run = command_lease_grant,
     .text = "Create a lease of TTL seconds",
     .details = "A key that is attached to a lease (put --lease) is deleted when the lease ends. Ids are hexadecimal.",
     .example = "holdfastctl lease grant 60"},
    {.group = HOLDS,
     .name = "lease keep-alive",
     .arguments = "ID",
     .run = command_lease_keep_alive,
     .text = "Renew a lease until a signal comes",
     .options = {"once"},
     .example = "holdfastctl lease keep-alive 694d7b0a"},
    {.group = HOLDS,
     .name = "lease timetolive",
     .arguments = "ID",
     .run = command_lease_time_to_live,
     .text = "Print how long a lease still lasts",
     .options = {"keys"},
     .example = "holdfastctl lease timetolive 694d7b0a --keys"},
    {.group = HOLDS,
     .name = "lease revoke",
     .arguments = "ID",
     .run = command_lease_revoke,
     .text = "End a lease and delete its keys",
     .example = "holdfastctl lease revoke 694d7b0a"},
    {.group = HOLDS,
     .name = "lease list",
     .arguments = "",
     .run = command_lease_list,
     .text = "Print the ids of all leases",
     .example = "holdfastctl lease list"},
    {.group = HOLDS,
     .name = "lock",
     .arguments = "NAME [-- COMMAND...]",
     .run = command_lock,
     .text = "Take a lock, and hold it while COMMAND runs or until a signal comes",
     .options = {"ttl", "wait"},
     .details =
         "The exit code is COMMAND's (128 + N if signal N ended it), or 5 if the lock was lost. COMMAND finds "
         "HOLDFAST_LOCK_KEY, HOLDFAST_LOCK_REVISION and HOLDFAST_LOCK_LEASE in its environment. The revision is a "
         "fencing token: a write that compares the key's create revision with it fails once the lock is lost.",
     .example = "holdfastctl lock jobs/nightly -- ./nightly.sh\n"
                "holdfastctl lock jobs/nightly --wait 5s"},
    {.group = HOLDS,
     .name = "elect",
     .arguments = "NAME [VALUE]",
     .run = command_elect,
     .text = "Be a candidate with VALUE; lead until a signal comes",
     .options = {"listen", "ttl", "wait"},
     .details = "The exit code is 5 if the leadership was lost.",
     .example = "holdfastctl elect service/leader host1:8080\n"
                "holdfastctl elect --listen service/leader"},

    {.group = CLUSTER,
     .name = "status",
     .arguments = "",
     .run = command_status,
     .text = "Ask every member: role, term, lag, revision, size, version",
     .details = "Members are asked side by side; those that take longer than a second are printed last. LAG counts the "
                "entries that a member has not applied yet. The exit code is 1 if no member knows a leader.",
     .example = "holdfastctl status"},
    {.group = CLUSTER,
     .name = "top",
     .arguments = "",
     .run = command_top,
     .text = "Show the busiest users, addresses, prefixes and keys",
     .options = {"last", "limit=Show N of each kind instead of 5", "once=Print once, also on a terminal"},
     .details =
         "On a terminal the table is renewed until Ctrl-C. All figures are per second, for the whole cluster. It needs the role root.",
     .example = "holdfastctl top\n"
                "holdfastctl top --once --last 5m --limit 20"},
    {.group = CLUSTER,
     .name = "clients",
     .arguments = "[close] [NODE/ID]",
     .run = command_clients,
     .text = "Print the connections of clients at all nodes, or close one",
     .options = {"limit=Print the N connections with the most bytes at each node"},
     .details = "Most clients connect again at once. It needs the role root.",
     .example = "holdfastctl clients --limit 10\n"
                "holdfastctl clients close n1/17"},
    {.group = CLUSTER,
     .name = "member list",
     .arguments = "",
     .run = command_member_list,
     .text = "Print the members and their addresses",
     .example = "holdfastctl member list -o table"},
    {.group = CLUSTER,
     .name = "cluster status",
     .arguments = "",
     .run = command_cluster_status,
     .text = "Print who votes, how many should, and what the autopilot does",
     .details = "A cluster with partitions also has a row for each Raft group, as the asked node sees it.",
     .example = "holdfastctl cluster status"},
    {.group = CLUSTER,
     .name = "cluster scale",
     .arguments = "1|3|5|7|auto",
     .run = command_cluster_scale,
     .text = "Set how many members vote from now on",
     .example = "holdfastctl cluster scale 5"},
    {.group = CLUSTER,
     .name = "cluster replace",
     .arguments = "NAME",
     .run = command_cluster_replace,
     .text = "Remove a member for good; a standby gets its vote",
     .details = "The member's old disk is refused afterwards.",
     .example = "holdfastctl cluster replace n2"},
    {.group = CLUSTER,
     .name = "cluster drain",
     .arguments = "NAME",
     .run = command_cluster_drain,
     .text = "Let a member neither vote nor lead, before work on its machine",
     .details = "A standby gets its vote if there is one. The member goes on serving clients.",
     .example = "holdfastctl cluster drain n2"},
    {.group = CLUSTER,
     .name = "cluster undrain",
     .arguments = "NAME",
     .run = command_cluster_undrain,
     .text = "Let a member vote and lead again",
     .example = "holdfastctl cluster undrain n2"},
    {.group = CLUSTER,
     .name = "cluster leave",
     .arguments = "[NAME]",
     .run = command_cluster_leave,
     .text = "Drain a member, wait until others have its votes and replicas, and remove it",
     .options = {"wait=Stop waiting after this time; the member stays drained"},
     .details =
         "Without NAME it is the node of this machine. Run it before a machine ends for good, not before a restart.",
     .example = "holdfastctl cluster leave n2"},
    {.group = CLUSTER,
     .name = "cluster remove-after",
     .arguments = "TIME",
     .run = command_cluster_remove_after,
     .text = "Set after how much silence a member without a vote is removed",
     .details = "With the TIME never, such a member goes only when a new node finds no free place.",
     .example = "holdfastctl cluster remove-after 30m"},
    {.group = CLUSTER,
     .name = "cluster plan",
     .arguments = "",
     .run = command_cluster_plan,
     .text = "Print the next moves of replicas, or the steps that make the cluster as a file declares it",
     .options = {"file=Configuration of a node that lists the members and partitions"},
     .example = "holdfastctl cluster plan\n"
                "holdfastctl cluster plan -f cluster.conf"},
    {.group = CLUSTER,
     .name = "cluster apply",
     .arguments = "--file=FILE",
     .run = command_cluster_apply,
     .text = "Carry out the steps for FILE, and print each",
     .options = {"file=Configuration of a node that lists the members and partitions"},
     .details = "Ctrl-C stops between two steps; the same command continues with the remaining steps.",
     .example = "holdfastctl cluster apply -f cluster.conf"},
    {.group = CLUSTER,
     .name = "cluster pause",
     .arguments = "",
     .run = command_cluster_pause,
     .text = "Stop the autopilot: it changes no members and moves no replicas until cluster resume",
     .example = "holdfastctl cluster pause"},
    {.group = CLUSTER,
     .name = "cluster resume",
     .arguments = "",
     .run = command_cluster_resume,
     .text = "Let the autopilot go on",
     .example = "holdfastctl cluster resume"},
    {.group = CLUSTER,
     .name = "partition list",
     .arguments = "",
     .run = command_partition_list,
     .text = "Print which Raft group serves which keys, and its leader",
     .details =
         "A leader is \"?\" if the asked node reaches no replica of the group. Changes under way follow the table.",
     .example = "holdfastctl partition list"},
    {.group = CLUSTER,
     .name = "partition leaders",
     .arguments = "",
     .run = command_partition_leaders,
     .text = "Print which member leads which partitions",
     .details = "The exit code is 1 if a partition has no leader.",
     .example = "holdfastctl partition leaders"},
    {.group = CLUSTER,
     .name = "partition plan",
     .arguments = "--file=FILE",
     .run = command_partition_plan,
     .text = "Print what would change for the partitions that FILE declares",
     .options = {"file=Configuration of a node that lists the partitions", "offline"},
     .example = "holdfastctl partition plan -f plan.conf\n"
                "holdfastctl partition plan -f plan.conf --offline"},
    {.group = CLUSTER,
     .name = "partition apply",
     .arguments = "--file=FILE",
     .run = command_partition_apply,
     .text = "Split, merge and move until the partitions are as FILE declares",
     .options = {"file=Configuration of a node that lists the partitions", "wait=Stop waiting after this time"},
     .details = "If the command is interrupted, the cluster finishes the present step. Run it again for the others.",
     .example = "holdfastctl partition apply -f plan.conf"},
    {.group = CLUSTER,
     .name = "partition split",
     .arguments = "AT",
     .run = command_partition_split,
     .text = "Give the keys of a partition from AT on to a new one",
     .options = {"name", "replicas", "to", "voters", "lower", "hex", "wait=Stop waiting after this time"},
     .details = "Without --replicas, --to and --voters the new partition is placed as the old one.",
     .example = "holdfastctl partition split t/ --name tasks"},
    {.group = CLUSTER,
     .name = "partition move",
     .arguments = "NAME",
     .run = command_partition_move,
     .text = "Change which members have a partition, and how many of them vote",
     .options = {"replicas", "to", "voters", "wait=Stop waiting after this time"},
     .details = "The keys of group 0 are copied to a new group, as in a split.",
     .example = "holdfastctl partition move tasks --replicas 3\n"
                "holdfastctl partition move tasks --to n1,n2,n3"},
    {.group = CLUSTER,
     .name = "partition merge",
     .arguments = "NAME INTO",
     .run = command_partition_merge,
     .text = "Give all keys of a partition to its neighbour INTO",
     .options = {"wait=Stop waiting after this time"},
     .details = "The keys of NAME are copied, so name the smaller partition first.",
     .example = "holdfastctl partition merge tasks rest"},
    {.group = CLUSTER,
     .name = "partition cancel",
     .arguments = "",
     .run = command_partition_cancel,
     .text = "Give up a split or merge that is still copying keys",
     .options = {"wait=Stop waiting after this time"},
     .details = "To give up a move, move the partition back.",
     .example = "holdfastctl partition cancel"},
    {.group = CLUSTER,
     .name = "recover",
     .arguments = "--plan|--force",
     .run = command_recover,
     .offline = true,
     .text = "Offline: make a survivor a cluster of its own when a majority is lost for good",
     .options = {"plan", "force", "file=Configuration of this node (default: " CLI_CONFIG_DEFAULT ")"},
     .example = "holdfastctl recover --plan\n"
                "holdfastctl recover --force -f /etc/holdfast/holdfast.conf"},

    {.group = STORE,
     .name = "snapshot save",
     .arguments = "FILE",
     .run = command_snapshot_save,
     .text = "Copy the store of one member into FILE while it runs",
     .details =
         "FILE is replaced when the copy is complete and its SHA-256 is right. sqlite3 opens it. "
         "Standard output (-), a pipe or a device gets the bytes as they come; trust them only after exit code 0.",
     .example = "holdfastctl snapshot save backup.db"},
    {.group = STORE,
     .name = "snapshot export",
     .arguments = "",
     .run = command_snapshot_export,
     .text = "With --etcd FILE: write a snapshot that etcd can restore",
     .options = {"etcd", "from", "force=Take the database of etcd even if its log may have later writes"},
     .details =
         "It has keys, history, leases, users and roles. A backup of a cluster with partitions has no history. FILE is written as by snapshot save.",
     .example = "holdfastctl snapshot export --etcd etcd.db\n"
                "holdfastctl snapshot export --etcd etcd.db --from backup.db"},
    {.group = STORE,
     .name = "snapshot salvage",
     .arguments = "FILE",
     .run = command_snapshot_salvage,
     .offline = true,
     .text = "Offline: make a backup from the files of a stopped node",
     .options = {"force=Leave out the keys that this node does not have, or that are damaged",
                 "file=Configuration of this node (default: " CLI_CONFIG_DEFAULT ")"},
     .details =
         "For a majority that is lost for good, or a damaged file without a copy. The last writes may be missing, also parts of a transaction.",
     .example = "holdfastctl snapshot salvage salvaged.db -f /etc/holdfast/holdfast.conf"},
    {.group = STORE,
     .name = "snapshot status",
     .arguments = "FILE",
     .run = command_snapshot_status,
     .offline = true,
     .text = "Check a snapshot of holdfast, etcd or kine, and print its revision and how many keys it has",
     .options = {"force=Take the database of etcd even if its log may have later writes"},
     .example = "holdfastctl snapshot status backup.db"},
    {.group = STORE,
     .name = "snapshot restore",
     .arguments = "FILE [PREFIX]",
     .run = command_snapshot_restore,
     .text = "Offline: make a new cluster from a snapshot; with --prefix PREFIX: write keys into the running cluster",
     .options = {"plan=Check FILE and print what would change; change nothing",
                 "file=Configuration of the node that gets the data", "bump-revision",
                 "prefix=Restore only the keys that begin with PREFIX, into the running cluster",
                 "rev=With --prefix: leave alone what clients changed after this revision", "exact",
                 "force=Take the database of etcd even if its log may have later writes"},
     .details =
         "FILE may also be a snapshot of etcd, the data directory of a stopped etcd, or the SQLite file of kine.\n\n"
         "Without --prefix the data directory that the configuration (" CLI_CONFIG_DEFAULT
         ", or --file) names must be empty. The node becomes the only member of a new "
         "cluster. The other nodes join it when they start with empty data directories, and receive the data.\n\n"
         "With --prefix a key that a client changes meanwhile stays as the client left it.",
     .example = "holdfastctl snapshot restore backup.db -f /etc/holdfast/holdfast.conf --bump-revision 100000000000\n"
                "holdfastctl snapshot restore backup.db --prefix config/ --plan\n"
                "holdfastctl snapshot restore backup.db --prefix config/"},
    {.group = STORE,
     .name = "undo",
     .arguments = "PREFIX",
     .run = command_undo,
     .text = "Make the keys that begin with PREFIX what they were at a time or revision",
     .options = {"at", "rev", "plan=Print what would change; change nothing", "seen-rev",
                 "ttl=Time to live of an ended lease that is granted again, unless the keys come from the archive",
                 ("file=Configuration that names the archive (default: " CLI_CONFIG_DEFAULT ")"), "cluster-id",
                 "identity-file", "s3-credentials-file", "s3-ca-file"},
     .details =
         "It creates, changes and deletes keys by ordinary writes. The old keys come from the cluster's history, or from the "
         "archive if that is compacted. The PREFIX '' means all keys.\n\n"
         "A key that a client changes meanwhile stays as the client left it. It is named, and the exit code is 1.",
     .example = "holdfastctl undo config/ --at 14:05 --plan\n"
                "holdfastctl undo config/ --at '10 minutes ago'\n"
                "holdfastctl undo config/ --rev 17"},
    {.group = STORE,
     .name = "backup run",
     .arguments = "",
     .run = command_backup_run,
     .offline = true,
     .text = "The backup service: archive full copies and all changes to the configuration's backup.to",
     .options = {"file"},
     .details = "Run it beside every node, as the unit holdfast-backup does. One of the services is active at a time.",
     .example = "holdfastctl backup run -f /etc/holdfast/holdfast.conf"},
    {.group = STORE,
     .name = "backup list",
     .arguments = "",
     .run = command_backup_list,
     .offline = true,
     .text = "Offline: print which times the archive can restore, and its holes",
     .options = {"file", "cluster-id", "identity-file", "s3-credentials-file", "s3-ca-file"},
     .details = "The exit code is 2 if the archive has no backup of the cluster.",
     .example = "holdfastctl backup list"},
    {.group = STORE,
     .name = "backup verify",
     .arguments = "",
     .run = command_backup_verify,
     .offline = true,
     .text = "Restore the archive's newest point into a temporary file, and compare its hash with the cluster's",
     .options = {"file", "identity-file", "s3-credentials-file", "s3-ca-file"},
     .details = "It needs room in TMPDIR or /var/tmp: twice the size of the keys and values of the store.",
     .example = "holdfastctl backup verify"},
    {.group = STORE,
     .name = "backup restore",
     .arguments = "",
     .run = command_backup_restore,
     .offline = true,
     .text = "Offline: make a new cluster from the archive, as of its end or of any second",
     .options = {"file=Configuration of the node that gets the data", "at", "rev", "cluster-id",
                 "plan=Restore into a temporary file and print what it has; change nothing", "drill", "identity-file",
                 "s3-credentials-file", "s3-ca-file"},
     .details =
         "The data directory must be empty. The node becomes the only member of a new cluster with the partitions, "
         "users and leases of the old one. Its revisions are greater than all that the old one had. The other "
         "nodes join it when they start with empty data directories.\n\n"
         "With --drill it runs on any machine that can read the archive. It restores into DIR/data, writes "
         "DIR/holdfast.conf, and prints how to start and query that node. The node has another cluster name and no "
         "archive. Clients reach it through a socket in DIR, without a log-in.",
     .example = "holdfastctl backup restore -f /etc/holdfast/holdfast.conf --at '14:05'"},
    {.group = STORE,
     .name = "compact",
     .arguments = "REVISION",
     .run = command_compact,
     .text = "Forget the history before REVISION",
     .options = {"physical"},
     .example = "holdfastctl compact 100 --physical"},
    {.group = STORE,
     .name = "hash",
     .arguments = "",
     .run = command_hash,
     .text = "Compare all members' data at one revision",
     .options = {"rev=At this revision instead of the newest that all have"},
     .details = "The exit code is 1 if the members differ.",
     .example = "holdfastctl hash"},
    {.group = STORE,
     .name = "compare",
     .arguments = "A B",
     .run = command_compare,
     .offline = true,
     .text = "Print the differences between two stores: holdfast, etcd or kine",
     .options = {"limit=Print the first N differences instead of 100"},
     .details =
         "It compares revisions, keys, leases, users and roles, and prints no values. The exit code is 0 without "
         "differences, 1 with differences, and 2 if something could not be read.\n\n"
         "A and B are endpoints, or files as for --config, which bring their own TLS files. USER@ before a side "
         "names its user. With --password-file -, each side then reads one line.",
     .example = "holdfastctl compare etcd1:2379 host1:2379"},
    {.group = STORE,
     .name = "doctor",
     .arguments = "",
     .run = command_doctor,
     .text = "Say what is wrong or risky in the cluster, and what to do",
     .details = "The exit code is that of a monitoring plugin: 0 healthy, 1 warning, 2 critical, 3 unknown.",
     .example = "holdfastctl doctor"},
    {.group = STORE,
     .name = "check",
     .arguments = "",
     .run = command_check,
     .text = "Scan all members' files for damage now, and compare their keys",
     .options = {"file=Offline: check the data directory of the stopped node with this configuration", "replace"},
     .details =
         "Members repair what is found. The exit code is 1 if damage remains, or if a member could not be checked.",
     .example = "holdfastctl check\n"
                "holdfastctl check -f /etc/holdfast/holdfast.conf"},

    {.group = CERTS,
     .name = "config new",
     .arguments = "[DIR]",
     .run = command_config_new,
     .offline = true,
     .text = "Write the configuration of a new cluster, and a bundle for each machine and for the operator",
     .options = {"cluster", "nodes", "dns", "expect", "tls", "partitions", "days", "hosts"},
     .details =
         "DIR must not exist; its default is the name of the cluster. A bundle is a shell script that has all its files in it. "
         "node-NAME.sh installs them in /etc/holdfast and starts holdfastd. operator.sh installs them in ~/.config/holdfast. "
         "With --dns there is one node.sh for all machines, which also serves as user data of cloud-init. "
         "Without --partitions the cluster has one Raft group, and every machine has all keys.",
     .example = "holdfastctl config new --cluster prod --nodes host1,host2,host3 --tls"},
    {.group = CERTS,
     .name = "config bundle",
     .arguments = "DIR",
     .run = command_config_bundle,
     .offline = true,
     .text = "Write the bundles of config new again, from DIR/holdfast.conf and the present certificates",
     .example = "holdfastctl config bundle prod"},
    {.group = CERTS,
     .name = "config from-etcd",
     .arguments = "[FILE] [-- FLAG...]",
     .run = command_config_from_etcd,
     .offline = true,
     .text = "Print a configuration for etcd's flags, ETCD_* variables or YAML file",
     .details =
         "FILE has variables, as /etc/default/etcd does. They take precedence over those of the environment. Standard error says "
         "what became of each setting. holdfast-etcd(8) starts a node from the same settings.",
     .example = "holdfastctl config from-etcd /etc/default/etcd\n"
                "holdfastctl config from-etcd -- --name n1 --data-dir /var/lib/holdfast\n"
                "holdfastctl config from-etcd -- --config-file etcd.yml"},
    {.group = CERTS,
     .name = "config show",
     .arguments = "",
     .run = command_config_show,
     .text = "Print the configuration that a running node uses",
     .details =
         "It asks the first endpoint that answers. A comment at the top names the keys that have needed a restart since the last reload.",
     .example = "holdfastctl config show -e host1:2379"},
    {.group = CERTS,
     .name = "certs create",
     .arguments = "",
     .run = command_certs_create,
     .offline = true,
     .text = "Make a private CA and certificates for all members, and print the lines for the configuration",
     .options = {("file=Configuration that lists the members (default: " CLI_CONFIG_DEFAULT ")"), "dir", "days",
                 "hosts", "install-dir", "mode"},
     .details = "A CA in the directory is used again. A valid certificate is replaced only if it lacks a host.",
     .example = "holdfastctl certs create -f holdfast.conf --hosts kv.example.org"},
    {.group = CERTS,
     .name = "certs client",
     .arguments = "NAME",
     .run = command_certs_client,
     .offline = true,
     .text = "Make a certificate for the user NAME, and print the environment variables for it",
     .options = {"dir", "days"},
     .example = "holdfastctl certs client alice --days 90"},
    {.group = CERTS,
     .name = "certs renew",
     .arguments = "[NAME]",
     .run = command_certs_renew,
     .offline = true,
     .text = "Make new keys and certificates for all nodes and clients, or for one",
     .options = {"dir", "days"},
     .details =
         "Names and hosts stay. Nodes use copied files without a restart. The old certificates remain valid until they expire.",
     .example = "holdfastctl certs renew"},
    {.group = CERTS,
     .name = "certs revoke",
     .arguments = "[NAME]",
     .run = command_certs_revoke,
     .offline = true,
     .text = "Put all certificates of a node or client on the revocation list ca.crl",
     .options = {"dir"},
     .details =
         "A NAME with a / is the file of one certificate. Without NAME the list is only written, also if it is empty. "
         "Copy it to the nodes, as the crl_file of client_tls and peer_tls.",
     .example = "holdfastctl certs revoke alice"},
    {.group = CERTS,
     .name = "certs list",
     .arguments = "",
     .run = command_certs_list,
     .offline = true,
     .text = "Print all certificates of the CA, and when they expire",
     .options = {"dir"},
     .example = "holdfastctl certs list"},

    {.group = USERS,
     .name = "auth enable",
     .arguments = "",
     .run = command_auth_enable,
     .text = "Check the rights of every call from now on",
     .details = "The user root must exist. It gets the role root, which allows everything.",
     .example = "holdfastctl auth enable"},
    {.group = USERS,
     .name = "auth disable",
     .arguments = "",
     .run = command_auth_disable,
     .text = "Allow every call again; users and roles stay",
     .example = "holdfastctl auth disable --user root"},
    {.group = USERS,
     .name = "auth status",
     .arguments = "",
     .run = command_auth_status,
     .text = "Print whether authentication is enabled",
     .example = "holdfastctl auth status"},
    {.group = USERS,
     .name = "user add",
     .arguments = "NAME",
     .run = command_user_add,
     .text = "Add a user",
     .options = {"new-password-file", "new-user-password", "no-password"},
     .details =
         "The password comes from the terminal, or from the first line of standard input if that is no terminal. NAME:PASSWORD works too.",
     .example = "holdfastctl user add alice"},
    {.group = USERS,
     .name = "user passwd",
     .arguments = "NAME",
     .run = command_user_passwd,
     .text = "Change the password of a user",
     .options = {"new-password-file", "new-user-password"},
     .details =
         "The password comes from the terminal, or from the first line of standard input if that is no terminal.",
     .example = "holdfastctl user passwd alice --new-password-file alice.password"},
    {.group = USERS,
     .name = "user get",
     .arguments = "NAME",
     .run = command_user_get,
     .text = "Print the roles of a user",
     .options = {"detail"},
     .example = "holdfastctl user get alice --detail"},
    {.group = USERS,
     .name = "user list",
     .arguments = "",
     .run = command_user_list,
     .text = "Print all users",
     .example = "holdfastctl user list"},
    {.group = USERS,
     .name = "user grant-role",
     .arguments = "NAME ROLE",
     .run = command_user_grant_role,
     .text = "Give a role to a user",
     .example = "holdfastctl user grant-role alice editor"},
    {.group = USERS,
     .name = "user revoke-role",
     .arguments = "NAME ROLE",
     .run = command_user_revoke_role,
     .text = "Take a role from a user",
     .example = "holdfastctl user revoke-role alice editor"},
    {.group = USERS,
     .name = "user delete",
     .arguments = "NAME",
     .run = command_user_delete,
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
     .text = "Print the permissions of a role",
     .example = "holdfastctl role get editor"},
    {.group = USERS,
     .name = "role list",
     .arguments = "",
     .run = command_role_list,
     .text = "Print all roles",
     .example = "holdfastctl role list"},
    {.group = USERS,
     .name = "role grant-permission",
     .arguments = "ROLE " CLI_PERMISSIONS " KEY [RANGE_END]",
     .run = command_role_grant_permission,
     .text = "Let a role read or write a key or a range of keys",
     .options = {"prefix", "from-key"},
     .example = "holdfastctl role grant-permission editor readwrite config/ --prefix"},
    {.group = USERS,
     .name = "role revoke-permission",
     .arguments = "ROLE KEY [RANGE_END]",
     .run = command_role_revoke_permission,
     .text = "Take a permission from a role; name the range as it was granted",
     .options = {"prefix", "from-key"},
     .example = "holdfastctl role revoke-permission editor config/ --prefix"},
    {.group = USERS,
     .name = "role delete",
     .arguments = "ROLE",
     .run = command_role_delete,
     .text = "Delete a role, and take it from all users",
     .example = "holdfastctl role delete editor"},

    {.group = TOOLS,
     .name = "sql",
     .arguments = "[QUERY]",
     .run = command_sql,
     .offline = true,
     .text = "Query the files of the node on this machine, running or stopped",
     .options = {"file=Configuration or data directory of the node, instead of /etc/holdfast/holdfast.conf", "csv",
                 "raw", "save"},
     .details = "The views keys, history, leases, members, partitions, users, roles, log and status cover all replicas "
                "of the node. The query .tables lists their columns. Without QUERY, queries come from the terminal or "
                "from standard input.\n\n"
                "It only reads, and needs the right to read the data directory: root has it, and the group holdfast.",
     .example = "holdfastctl sql \"SELECT key, size FROM keys ORDER BY size DESC LIMIT 10\"\n"
                "holdfastctl sql --csv \"SELECT * FROM leases\"\n"
                "holdfastctl sql --save node.db"},
    {.group = TOOLS,
     .name = "bench",
     .arguments = "put|get|txn|swap|grant|keep-alive|watch",
     .run = command_bench,
     .text = "Put load on a cluster and print rates and latencies",
     .options = {"connections", "streams", "requests", "duration", "warm-up", "rate", "key-count", "first-key",
                 "value-size", "seed", "operations", "watchers", "prefix=watch: all watchers see all puts", "hold",
                 "serializable", "ttl=grant, keep-alive: TTL of the leases",
                 "file=Write the time and latency of each call there"},
     .details = "It writes to the store that it is pointed at.",
     .example = "holdfastctl bench put\n"
                "holdfastctl bench get --connections 100 --duration 10s --warm-up 1s\n"
                "holdfastctl bench put --rate 2000 --duration 10s --streams 100"},
};

static const struct usage_exit exits[] = {
    {CLI_OK, "done"},
    {CLI_FAILED, "refused or failed: the server said no, members disagree, a watch was compacted away"},
    {CLI_NOT_FOUND, "no such key or lease; of a txn: its comparisons did not hold, and the other branch ran"},
    {CLI_UNKNOWN, "a write's outcome is unknown: read before writing again"},
    {CLI_UNREACHABLE, "no endpoint answered"},
    {CLI_LOST, "a lock, leadership or lease was lost while it was held"},
    {CLI_USAGE, "the command line or the text of a txn makes no sense; nothing was sent"},
    {0},
};

static const struct usage_term environment[] = {
    {"HOLDFASTCTL_ENDPOINTS", "Nodes to ask when --endpoints is not given"},
    {"HOLDFASTCTL_CACERT", "Used when --cacert is not given"},
    {"HOLDFASTCTL_CERT", "Used when --cert is not given"},
    {"HOLDFASTCTL_KEY", "Used when --key is not given"},
    {"HOLDFASTCTL_SERVER_NAME", "Used when --server-name is not given"},
    {"HOLDFASTCTL_CONFIG", "Used when --config is not given"},
    {"HOLDFASTCTL_NODE_CONFIG", "Used when --node-config is not given"},
    {"HOLDFASTCTL_USER", "Used when --user is not given"},
    {"HOLDFASTCTL_PASSWORD_FILE", "Used when --password-file is not given"},
    {"HOLDFASTCTL_PASSWORD", "Used when --password is not given"},
    {0},
};

const struct usage_program cli_program = {
    .name = "holdfastctl",
    .section = "1",
    .title = "read, write and watch a holdfast cluster",
    .text = "Read, write and watch a holdfast cluster (or any etcd v3 server), and look after its members.",
    .description =
        "Endpoints are tried in their order. A read goes on to the next one after any failure. A write goes on only if "
        "it was certainly not carried out; otherwise its outcome is unknown, and the exit code says so. Commands that "
        "stay (watch, lease keep-alive, lock, elect) go on at another endpoint when a connection breaks.\n\n"
        "Without --config and --node-config, ~/.config/holdfast/" CLI_USER_CONFIG
        " counts as --config, unless an endpoint is "
        "given that it does not list. Its keys are endpoints, cacert, cert, key and server_name. Without that file and without endpoints, "
        "holdfastctl asks the node of " CLI_CONFIG_DEFAULT ".\n\n"
        "With -o json each answer or event is one JSON value in a line. Keys and values that are not UTF-8 are called "
        "key_base64 and value_base64.",
    .commands = commands,
    .command_count = ARRAY_COUNT(commands),
    .options = options,
    .option_count = ARRAY_COUNT(options),
    .harmless = "serializable|max-staleness|force|physical|detail|prev-kv|keys-only|value-only|order|sort-by|"
                "progress-notify|from-now|exec",
    .exits = exits,
    .environment = environment,
    .also = "holdfastd(8), holdfast.conf(5), sqlite3(1)",
};
