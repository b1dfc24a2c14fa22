/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_table.h: every key of the configuration file, once. The parser, the checks, --print-config and the tests of
 * the manual (etc/holdfast.conf) use this table. config.h has the fields.
 *
 * X(group, key, change, type, owner, field, unit, least, most, fallback, text)
 *
 *   group     "" for a key at the top of the file; "members" and "partitions" for a key of each element in that list
 *   change    RELOAD: a running node takes a new value at a reload. RESTART: only at its next start.
 *             SERVICE: the backup service takes it at its next start, and the node needs no restart.
 *             CLUSTER: it counts when the cluster is created. Afterwards the cluster stores it, and `holdfastctl
 *             cluster apply` changes it. But a node announces its own entry of `members`, and takes that at its next
 *             start
 *   type      an enum config_type of config_internal.h
 *   owner     the struct that contains the field
 *   least, most   of the number, or of the text's length in bytes
 *   fallback  the value of a number that is not given. A text with 0 must be given, unless `least` is 0: then it is
 *             empty. Any other text gets its default in config_node.c. It has DERIVED here, or if it is an address, the
 *             port that a host alone stands for
 *   text      a description, for error messages and operators
 *
 * Keep keys of one group together; the printed form has this order.
 */
#ifndef HOLDFAST_CONFIG_TABLE_H
#define HOLDFAST_CONFIG_TABLE_H

#define DERIVED 1

#define KIB UINT64_C(1024)
#define MIB (UINT64_C(1024) * KIB)
#define GIB (UINT64_C(1024) * MIB)

/* The id of a request names its client thread, and has room for this many. test_config.c asserts that this equals
 * CLIENTS_MAX. */
#define CONFIG_CLIENT_THREADS_MAX 64

/* One append carries up to append_bytes_max bytes, and then at most one more entry. Both, with their headers, must fit
 * into a frame between nodes (8 MiB). */
#define CONFIG_APPEND_BYTES_MAX  (4 * MIB)
#define CONFIG_REQUEST_BYTES_MAX (3 * MIB)

#define CONFIG_TABLE(X)                                                                                                \
    X("", "cluster", RESTART, CONFIG_NAME, struct config, cluster, "", 1, MEMBER_NAME_MAX, 0,                          \
      "name of the cluster, the same on all nodes")                                                                    \
    X("", "node", RESTART, CONFIG_NAME, struct config, node, "", 1, MEMBER_NAME_MAX, DERIVED,                          \
      "name of this node, one of the members")                                                                         \
    X("", "data_dir", RESTART, CONFIG_PATH, struct config, data_dir, "", 1, PATH_TEXT_MAX, DERIVED,                    \
      "directory for this node's databases")                                                                           \
    X("", "listen_client", RESTART, CONFIG_LISTEN, struct config, listen_client, "host:port", 3, CONFIG_WORDS_MAX,     \
      CONFIG_CLIENT_PORT, "addresses to listen on for clients")                                                        \
    X("", "listen_peer", RESTART, CONFIG_LISTEN, struct config, listen_peer, "host:port", 3, CONFIG_WORDS_MAX,         \
      CONFIG_PEER_PORT, "addresses to listen on for peers")                                                            \
    X("", "listen_metrics", RESTART, CONFIG_LISTEN, struct config, listen_metrics, "host:port", 0, CONFIG_WORDS_MAX,   \
      0, "addresses for health, version and metrics; empty: none")                                                     \
    X("", "insecure", RESTART, CONFIG_FLAG, struct config, insecure, "", 0, 1, 0,                                      \
      "true: other machines may use the client and peer ports without credentials")                                    \
                                                                                                                       \
    X("", "bootstrap", RESTART, CONFIG_FLAG, struct config, bootstrap, "", 0, 1, 0,                                    \
      "true: an empty node creates the cluster alone, and others join it")                                             \
    X("", "join", RELOAD, CONFIG_WORDS, struct config, join_words, "", 0, CONFIG_WORDS_MAX, 0,                         \
      "peer addresses (host:port) of members of a cluster to join")                                                    \
    X("", "discovery_srv", RELOAD, CONFIG_WORDS, struct config, discovery_srv, "", 0, CONFIG_WORDS_MAX, 0,             \
      "name of DNS SRV records that stand for members of a cluster to join")                                           \
    X("", "discovery_dns", RELOAD, CONFIG_WORDS, struct config, discovery_dns, "", 0, CONFIG_WORDS_MAX, 0,             \
      "DNS name whose addresses are those of members of a cluster to join")                                            \
    X("", "expect", RESTART, CONFIG_U32, struct config, expect, "nodes", 0, MEMBERS_MAX, 0,                            \
      "empty nodes that DNS must name before they create the cluster; 0: they only join")                              \
                                                                                                                       \
    X("members", "name", CLUSTER, CONFIG_NAME, struct config_member, name, "", 1, MEMBER_NAME_MAX, DERIVED,            \
      "the member's name")                                                                                             \
    X("members", "peer", CLUSTER, CONFIG_ADDRESS, struct config_member, peer, "host:port", 3, MEMBER_ADDRESS_MAX,      \
      CONFIG_PEER_PORT, "address that peers use to reach the member")                                                  \
    X("members", "client", CLUSTER, CONFIG_ADDRESS, struct config_member, client, "host:port", 3, MEMBER_ADDRESS_MAX,  \
      CONFIG_CLIENT_PORT, "address that clients use to reach the member")                                              \
    X("members", "zone", CLUSTER, CONFIG_NAME, struct config_member, zone, "", 0, MEMBER_NAME_MAX, 0,                  \
      "failure domain of the member, such as an availability zone")                                                    \
    X("members", "leader_priority", CLUSTER, CONFIG_U32, struct config_member, leader_priority, "", 0,                 \
      LEADER_PRIORITY_MAX, LEADER_PRIORITY_DEFAULT,                                                                    \
      "leader preference, highest first; with 0, the member leads only if no other can")                               \
                                                                                                                       \
    X("partitions", "name", CLUSTER, CONFIG_NAME, struct config_partition, name, "", 1, PARTITION_NAME_MAX, 0,         \
      "the partition's name")                                                                                          \
    X("partitions", "from", CLUSTER, CONFIG_BOUND, struct config_partition, from, "", 0, PARTITION_BOUND_MAX, 0,       \
      "first key of the partition; \"\" for the start of the keyspace")                                                \
    X("partitions", "to", CLUSTER, CONFIG_BOUND, struct config_partition, to, "", 0, PARTITION_BOUND_MAX, 0,           \
      "end of the partition (exclusive); \"\" for the end of the keyspace")                                            \
    X("partitions", "from_hex", CLUSTER, CONFIG_HEX, struct config_partition, from_hex, "", 0,                         \
      2 * PARTITION_BOUND_MAX, 0, "`from` in hexadecimal, for binary keys")                                            \
    X("partitions", "to_hex", CLUSTER, CONFIG_HEX, struct config_partition, to_hex, "", 0, 2 * PARTITION_BOUND_MAX, 0, \
      "`to` in hexadecimal")                                                                                           \
    X("partitions", "replicas", CLUSTER, CONFIG_VOTERS, struct config_partition, replicas, "", 0, POLICY_VOTERS_MAX,   \
      CONFIG_VOTERS_LISTED, "number of automatically placed replicas: 1, 3, 5 or 7; replaces voters and nodes")        \
    X("partitions", "voters", CLUSTER, CONFIG_VOTERS, struct config_partition, voters, "", 0, POLICY_VOTERS_MAX,       \
      CONFIG_VOTERS_LISTED, "number of voters in its Raft group: 1, 3, 5 or 7; \"\" for the cluster's voter count")    \
    X("partitions", "nodes", CLUSTER, CONFIG_NODES, struct config_partition, nodes, "", 0, PARTITION_NODES_MAX, 0,     \
      "names of the members to place it on; empty for any member")                                                     \
                                                                                                                       \
    X("membership", "voters", CLUSTER, CONFIG_VOTERS, struct config, voters, "", 0, POLICY_VOTERS_MAX,                 \
      CONFIG_VOTERS_LISTED,                                                                                            \
      "members that should vote: 1, 3, 5 or 7, or \"auto\"; of a cluster that this node creates")                      \
    X("membership", "heal_after_s", CLUSTER, CONFIG_U32, struct config, heal_after_s, "s", 0, 10000000,                \
      POLICY_HEAL_AFTER_S, "silence after which a voter is replaced by a standby; 0: never")                           \
    X("membership", "remove_after_s", CLUSTER, CONFIG_U32, struct config, remove_after_s, "s", 0, 10000000,            \
      POLICY_REMOVE_AFTER_S,                                                                                           \
      "silence after which a member that votes nowhere is removed; 0: only if the list is full")                       \
    X("membership", "finish_upgrade_after_s", RESTART, CONFIG_U32, struct config, finish_upgrade_after_s, "s", 0,      \
      10000000, 3600, "time for which members can go back to the version before once all are upgraded")                \
    X("membership", "admit", RESTART, CONFIG_WORDS, struct config, admit, "", 0, CONFIG_ADMIT_MAX, 0,                  \
      "admission policy: any node with the cluster's name, or only declared ones")                                     \
                                                                                                                       \
    X("client_tls", "mode", RESTART, CONFIG_WORDS, struct config, client_tls.mode_word, "", 0, CONFIG_MODE_MAX, 0,     \
      "TLS with clients: off, accept or require; empty: require if there is a certificate")                            \
    X("client_tls", "cert_file", RESTART, CONFIG_PATH, struct config, client_tls.cert_file, "", 0, PATH_TEXT_MAX, 0,   \
      "PEM file with the certificate that clients see")                                                                \
    X("client_tls", "key_file", RESTART, CONFIG_PATH, struct config, client_tls.key_file, "", 0, PATH_TEXT_MAX, 0,     \
      "PEM file with the key of that certificate")                                                                     \
    X("client_tls", "ca_file", RESTART, CONFIG_PATH, struct config, client_tls.ca_file, "", 0, PATH_TEXT_MAX, 0,       \
      "PEM file with the CAs that sign the certificates of clients")                                                   \
    X("client_tls", "crl_file", RESTART, CONFIG_PATH, struct config, client_tls.crl_file, "", 0, PATH_TEXT_MAX, 0,     \
      "revocation list (CRL) file for client certificates")                                                            \
    X("client_tls", "client_certificates", RESTART, CONFIG_WORDS, struct config, client_tls.client_certificates_word,  \
      "", 0, CONFIG_MODE_MAX, 0,                                                                                       \
      "certificates of clients: off, accept or require; empty: require if there is a ca_file")                         \
    X("client_tls", "name_is_user", RESTART, CONFIG_FLAG, struct config, client_tls.name_is_user, "", 0, 1, 1,         \
      "true: the common name of a client's certificate is its user")                                                   \
    X("client_tls", "allowed_names", RESTART, CONFIG_WORDS, struct config, client_tls.allowed_names, "", 0,            \
      CONFIG_WORDS_MAX, 0, "hosts and CN=names, of which a client's certificate must have one; empty: any")            \
    X("client_tls", "min_version", RESTART, CONFIG_WORDS, struct config, client_tls.min_version, "", 0,                \
      CONFIG_MODE_MAX, 0, "oldest version of TLS that clients may use: 1.2 or 1.3; empty: 1.2")                        \
    X("client_tls", "ciphers", RESTART, CONFIG_WORDS, struct config, client_tls.ciphers, "", 0, CONFIG_WORDS_MAX, 0,   \
      "TLS 1.2 cipher suites that clients may use; empty: all supported ones")                                         \
                                                                                                                       \
    X("peer_tls", "mode", RESTART, CONFIG_WORDS, struct config, peer_tls.mode_word, "", 0, CONFIG_MODE_MAX, 0,         \
      "TLS with other nodes: off, accept or require; empty: require if there is a certificate")                        \
    X("peer_tls", "cert_file", RESTART, CONFIG_PATH, struct config, peer_tls.cert_file, "", 0, PATH_TEXT_MAX, 0,       \
      "PEM file with the certificate that other nodes see")                                                            \
    X("peer_tls", "key_file", RESTART, CONFIG_PATH, struct config, peer_tls.key_file, "", 0, PATH_TEXT_MAX, 0,         \
      "PEM file with the key of that certificate")                                                                     \
    X("peer_tls", "ca_file", RESTART, CONFIG_PATH, struct config, peer_tls.ca_file, "", 0, PATH_TEXT_MAX, 0,           \
      "PEM file with the CAs that sign the certificates of other nodes")                                               \
    X("peer_tls", "crl_file", RESTART, CONFIG_PATH, struct config, peer_tls.crl_file, "", 0, PATH_TEXT_MAX, 0,         \
      "revocation list (CRL) file for peer certificates")                                                              \
    X("peer_tls", "shared_name", RESTART, CONFIG_NAME, struct config, peer_tls.shared_name, "", 0, MEMBER_ADDRESS_MAX, \
      0, "name in a certificate that any node may use; empty: a certificate must name its node")                       \
    X("peer_tls", "by_host", RESTART, CONFIG_FLAG, struct config, peer_tls.by_host, "", 0, 1, 0,                       \
      "true: a certificate may name the host of a member's peer address instead of the member")                        \
    X("peer_tls", "allowed_names", RESTART, CONFIG_WORDS, struct config, peer_tls.allowed_names, "", 0,                \
      CONFIG_WORDS_MAX, 0, "hosts and CN=names, of which a node's certificate must have one; empty: any")              \
    X("peer_tls", "verify", RESTART, CONFIG_FLAG, struct config, peer_tls.verify, "", 0, 1, 1,                         \
      "false: nodes encrypt, but do not check each other's certificates")                                              \
                                                                                                                       \
    X("raft", "election_timeout_ms", RESTART, CONFIG_U32, struct config, raft.election_timeout_ms, "ms", 50, 60000,    \
      1000, "silence of the leader after which a follower starts an election")                                         \
    X("raft", "heartbeat_ms", RESTART, CONFIG_U32, struct config, raft.heartbeat_ms, "ms", 5, 10000, 100,              \
      "interval of the leader's heartbeats")                                                                           \
    X("raft", "idle_heartbeat_ms", RESTART, CONFIG_U32, struct config, raft.idle_heartbeat_ms, "ms", 0, 12000, 0,      \
      "interval of heartbeats in an idle cluster; 0: twice heartbeat_ms, at most a fifth of the election timeout")     \
    X("raft", "pace_ms", RESTART, CONFIG_U32, struct config, raft.pace_ms, "ms", 0, 100, 4,                            \
      "how long a busy leader may gather messages to a member; 0: it sends each at once")                              \
    X("raft", "window_bytes", RESTART, CONFIG_U64, struct config, raft.window_bytes, "bytes", 64 * KIB, GIB, 4 * MIB,  \
      "entries in flight to one follower")                                                                             \
    X("raft", "append_bytes_max", RESTART, CONFIG_U64, struct config, raft.append_bytes_max, "bytes", 4 * KIB,         \
      CONFIG_APPEND_BYTES_MAX, 1 * MIB, "entries in one message to a follower")                                        \
    X("raft", "cache_bytes_max", RESTART, CONFIG_U64, struct config, raft.cache_bytes_max, "bytes", 0, 16 * GIB,       \
      8 * MIB, "applied entries kept in memory for followers that lag a little")                                       \
    X("raft", "uncommitted_bytes_max", RESTART, CONFIG_U64, struct config, raft.uncommitted_bytes_max, "bytes",        \
      1 * MIB, 16 * GIB, 64 * MIB,                                                                                     \
      "entries not yet committed; beyond it writes are "                                                               \
      "refused")                                                                                                       \
    X("raft", "apply_bytes_max", RESTART, CONFIG_U64, struct config, raft.apply_bytes_max, "bytes", 64 * KIB,          \
      16 * GIB, 16 * MIB, "committed entries that wait to be applied")                                                 \
    X("raft", "disk_stall_ms", RESTART, CONFIG_U32, struct config, raft.disk_stall_ms, "ms", 0, 600000, 1500,          \
      "age of an unfinished disk write at which a leader gives way; 0: never")                                         \
    X("raft", "log_keep_bytes", RESTART, CONFIG_U64, struct config, raft.log_keep_bytes, "bytes", 1 * MIB, 1024 * GIB, \
      256 * MIB, "entries kept in raft.db for members that lack them; then they get a snapshot")                       \
    X("raft", "snapshot_bytes_per_second", RELOAD, CONFIG_U64, struct config, raft.snapshot_bytes_per_second, "bytes", \
      0, 1024 * GIB, 0, "how fast snapshots are sent to members; 0: no limit")                                         \
    X("raft", "read_lag_max_entries", RESTART, CONFIG_U64, struct config, raft.read_lag_max_entries, "entries", 1,     \
      INT64_C(1) << 40, 20000,                                                                                         \
      "how far this node may be behind to answer a linearizable read; beyond it reads are "                            \
      "refused")                                                                                                       \
    X("raft", "leader_lease", RESTART, CONFIG_FLAG, struct config, raft.leader_lease, "", 0, 1, 0,                     \
      "true: a leader answers reads by its lease, without asking; relies on the clocks")                               \
                                                                                                                       \
    X("kv", "flush_changes_max", RESTART, CONFIG_U32, struct config, kv.flush_changes_max, "changes", 0, 1000000, 0,   \
      "changes written to kv.db in one transaction; 0: 20000, and up to 60000 while they share pages")                 \
    X("kv", "flush_interval_ms", RESTART, CONFIG_U32, struct config, kv.flush_interval_ms, "ms", 0, 60000, 0,          \
      "age at which changes are written to kv.db at the latest; 0: 500, and up to 3000 under load")                    \
    X("kv", "flush_bytes_max", RESTART, CONFIG_U64, struct config, kv.flush_bytes_max, "bytes", 64 * KIB, 1 * GIB,     \
      16 * MIB, "bytes written to kv.db in one transaction")                                                           \
    X("kv", "overlay_bytes_max", RESTART, CONFIG_U64, struct config, kv.overlay_bytes_max, "bytes", 1 * MIB, 64 * GIB, \
      64 * MIB, "changes held in memory until kv.db has them")                                                         \
    X("kv", "cache_bytes_max", RESTART, CONFIG_U64, struct config, kv.cache_bytes_max, "bytes", 0, 64 * GIB, 32 * MIB, \
      "newest rows kept in memory for reads of single keys")                                                           \
    X("kv", "key_cache_bytes_max", RESTART, CONFIG_U64, struct config, kv.key_cache_bytes_max, "bytes", 0, 64 * GIB,   \
      32 * MIB, "keys kept in memory without their values, so that requests need not search kv.db")                    \
    X("kv", "read_hold_s", RESTART, CONFIG_U32, struct config, kv.read_hold_s, "s", 1, 86400, 300,                     \
      "how long compaction waits for clients that are reading a large answer")                                         \
    X("kv", "split_bytes", RELOAD, CONFIG_U64, struct config, kv.split_bytes, "bytes", 0, INT64_C(1) << 50, 0,         \
      "size of a partition's kv.db above which it is split in two; 0: never")                                          \
                                                                                                                       \
    X("store", "reserve_bytes", RESTART, CONFIG_U64, struct config, store.reserve_bytes, "bytes", 0, 1024 * GIB,       \
      32 * MIB, "space reserved for a full disk by a file in data_dir; 0: none")                                       \
    X("store", "low_space_bytes", RESTART, CONFIG_U64, struct config, store.low_space_bytes, "bytes", 0, 1024 * GIB,   \
      128 * MIB, "free space below which a node counts as full and steps aside; 0: never")                             \
    X("store", "scan_bytes_per_second", RELOAD, CONFIG_U64, struct config, store.scan_bytes_per_second, "bytes", 0,    \
      1024 * GIB, 4 * MIB,                                                                                             \
      "rate at which the node reads its kv.db files to find damage; 0: only for holdfastctl check")                    \
    X("store", "scan_interval_s", RELOAD, CONFIG_U64, struct config, store.scan_interval_s, "s", 1, 31536000, 3600,    \
      "pause between two scans of a file")                                                                             \
    X("store", "repairs_per_day", RESTART, CONFIG_U32, struct config, store.repairs_per_day, "repairs", 0, 100000, 3,  \
      "how often in a day a damaged kv.db of one group is replaced by a copy; 0: never")                               \
                                                                                                                       \
    X("compaction", "keep_s", RELOAD, CONFIG_U64, struct config, compaction.keep_s, "s", 0, 315360000, 3600,           \
      "age at which history is compacted by itself; 0: never by age")                                                  \
    X("compaction", "keep_revisions", RELOAD, CONFIG_U64, struct config, compaction.keep_revisions, "revisions", 0,    \
      INT64_C(1) << 40, 0, "newest revisions that are kept, older ones are compacted; 0: never by number")             \
                                                                                                                       \
    X("client", "threads", RESTART, CONFIG_U32, struct config, client_threads, "threads", 1,                           \
      CONFIG_CLIENT_THREADS_MAX, 2, "threads that serve clients")                                                      \
    X("client", "connections_max", RESTART, CONFIG_U32, struct config, client_connections_max, "connections", 1,       \
      1000000, 32768, "connections of clients at a time")                                                              \
    X("client", "requests_in_flight_max", RESTART, CONFIG_U32, struct config, client_requests_in_flight_max,           \
      "requests", 1, 10000000, 65536, "requests of all clients under way; beyond it they are refused as too many")     \
    X("client", "streams_max", RESTART, CONFIG_U32, struct config, client_streams_max, "streams", 1, 10000000, 65536,  \
      "long-lived calls (watches, keepalives, waiting locks) of all clients at a time")                                \
    X("client", "streams_per_connection_max", RESTART, CONFIG_U32, struct config, client_streams_per_connection_max,   \
      "streams", 1, 10000000, 16384, "requests of all kinds that one connection may have under way")                   \
    X("client", "bytes_in_flight_max", RESTART, CONFIG_U64, struct config, client_bytes_in_flight_max, "bytes",        \
      1 * MIB, 64 * GIB, 256 * MIB, "bytes of all requests and answers under way")                                     \
    X("client", "request_bytes_max", RELOAD, CONFIG_U32, struct config, request_bytes_max, "bytes", 1024,              \
      CONFIG_REQUEST_BYTES_MAX, 1572864, "size of one request in the log")                                             \
    X("client", "header_bytes_max", RESTART, CONFIG_U32, struct config, client_header_bytes_max, "bytes", 1024,        \
      1 * MIB, 32768, "header of one request over HTTP/2")                                                             \
    X("client", "idle_timeout_s", RELOAD, CONFIG_U32, struct config, client_idle_timeout_s, "s", 0, 10000000, 7200,    \
      "silence after which a connection without requests is closed; 0: never")                                         \
    X("client", "txn_ops_max", RELOAD, CONFIG_U32, struct config, client_txn_ops_max, "operations", 1, 10000, 128,     \
      "comparisons, or operations of one branch, in one transaction")                                                  \
    X("client", "watchers_max", RELOAD, CONFIG_U32, struct config, watchers_max, "watchers", 1, 10000000, 100000,      \
      "watchers of all streams; beyond it new ones are refused")                                                       \
    X("client", "request_timeout_ms", RELOAD, CONFIG_U32, struct config, request_timeout_ms, "ms", 0, 600000, 0,       \
      "time after which a request is answered as timed out; 0: 5000 and two "                                          \
      "election timeouts")                                                                                             \
                                                                                                                       \
    X("web", "hosts", RELOAD, CONFIG_WORDS, struct config, web_hosts, "", 0, CONFIG_WORDS_MAX, 0,                      \
      "additional host names that browsers use to reach this node")                                                    \
    X("web", "hosts_only", RESTART, CONFIG_FLAG, struct config, web_hosts_only, "", 0, 1, 0,                           \
      "true: every HTTP request without TLS must name one of web.hosts")                                               \
    X("web", "origins", RELOAD, CONFIG_WORDS, struct config, web_origins, "", 0, CONFIG_WORDS_MAX, 0,                  \
      "origins (scheme and host) allowed to make cross-origin requests")                                               \
    X("web", "console", RELOAD, CONFIG_FLAG, struct config, web_console, "", 0, 1, 1,                                  \
      "true: the node serves the web console at /ui")                                                                  \
    X("web", "console_read_only", RELOAD, CONFIG_FLAG, struct config, web_console_read_only, "", 0, 1, 0,              \
      "true: the node refuses changes that come from the web console")                                                 \
                                                                                                                       \
    X("auth", "required", RESTART, CONFIG_FLAG, struct config, auth.required, "", 0, 1, 0,                             \
      "true: keeps authentication enabled, with certificate users for root and this node")                             \
    X("auth", "root_password_file", RESTART, CONFIG_PATH, struct config, auth.root_password_file, "", 0,               \
      PATH_TEXT_MAX, 0, "file with root's password, watched for changes; keeps authentication enabled")                \
    X("auth", "token", RESTART, CONFIG_WORDS, struct config, auth.token, "", 0, CONFIG_TOKEN_KIND_MAX, 0,              \
      "token type: simple, RS256, ES256 or HS256, or these with 384 or 512")                                           \
    X("auth", "jwt_key", RESTART, CONFIG_PATH, struct config, auth.jwt_key, "", 0, PATH_TEXT_MAX, 0,                   \
      "key or secret of JSON Web Tokens, the same on all nodes; a public key only checks them")                        \
    X("auth", "token_ttl_s", RELOAD, CONFIG_U32, struct config, auth.token_ttl_s, "s", 1, 31536000, 300,               \
      "life of a token; of a simple token, after its last use")                                                        \
    X("auth", "bcrypt_cost", RESTART, CONFIG_U32, struct config, auth.bcrypt_cost, "", CONFIG_BCRYPT_COST_MIN,         \
      CONFIG_BCRYPT_COST_MAX, 10, "work to hash a new password; each step doubles it")                                 \
    X("auth", "metrics", RELOAD, CONFIG_FLAG, struct config, auth.metrics, "", 0, 1, 1,                                \
      "true: /metrics on the client port needs a user while authentication is on")                                     \
    X("auth", "status", RELOAD, CONFIG_FLAG, struct config, auth.status, "", 0, 1, 1,                                  \
      "true: Status, MemberList and alarms need a user while authentication is on")                                    \
    X("auth", "audit_log", RELOAD, CONFIG_PATH, struct config, auth.audit_log, "", 0, PATH_TEXT_MAX, 0,                \
      "audit log file, which records every change and every rejected request")                                         \
                                                                                                                       \
    X("watch", "progress_interval_ms", RELOAD, CONFIG_U32, struct config, watch.progress_interval_ms, "ms", 100,       \
      86400000, 600000, "interval of progress notifications for quiet watchers")                                       \
    X("watch", "ring_bytes_max", RESTART, CONFIG_U64, struct config, watch.ring_bytes_max, "bytes", 64 * KIB,          \
      16 * GIB, 16 * MIB, "newest changes kept in memory for watchers; older ones are read from kv.db")                \
    X("watch", "stream_bytes_max", RESTART, CONFIG_U64, struct config, watch.stream_bytes_max, "bytes", 64 * KIB,      \
      1 * GIB, 1 * MIB, "events not yet sent to one stream; beyond it the stream lags and is served from history")     \
    X("watch", "bytes_max", RESTART, CONFIG_U64, struct config, watch.bytes_max, "bytes", 1 * MIB, 64 * GIB,           \
      128 * MIB, "events not yet sent to all streams")                                                                 \
    X("watch", "response_bytes_max", RELOAD, CONFIG_U64, struct config, watch.response_bytes_max, "bytes", 1 * MIB,    \
      1 * GIB, 64 * MIB, "events of one revision for one watcher; a watcher of more is cancelled")                     \
                                                                                                                       \
    X("backup", "to", SERVICE, CONFIG_PATH, struct config, backup.to, "", 0, PATH_TEXT_MAX, 0,                         \
      "archive location: a directory, or s3://BUCKET/PATH")                                                            \
    X("backup", "s3_endpoint", SERVICE, CONFIG_WORDS, struct config, backup.s3_endpoint, "", 0, MEMBER_ADDRESS_MAX, 0, \
      "URL of the S3 server; empty: Amazon")                                                                           \
    X("backup", "s3_bucket_in_host", SERVICE, CONFIG_FLAG, struct config, backup.s3_bucket_in_host, "", 0, 1, 0,       \
      "true: the bucket's name goes before the host of s3_endpoint")                                                   \
    X("backup", "s3_region", SERVICE, CONFIG_NAME, struct config, backup.s3_region, "", 0, MEMBER_NAME_MAX, 0,         \
      "region of the bucket; empty: us-east-1")                                                                        \
    X("backup", "s3_credentials_file", SERVICE, CONFIG_PATH, struct config, backup.s3_credentials_file, "", 0,         \
      PATH_TEXT_MAX, 0, "S3 credentials file, in AWS format")                                                          \
    X("backup", "s3_ca_file", SERVICE, CONFIG_PATH, struct config, backup.s3_ca_file, "", 0, PATH_TEXT_MAX, 0,         \
      "CAs that sign the certificate of the S3 server")                                                                \
    X("backup", "s3_server_side_encryption", SERVICE, CONFIG_WORDS, struct config, backup.s3_server_side_encryption,   \
      "", 0, MEMBER_NAME_MAX, 0, "how the S3 server encrypts the files; empty: as the bucket says")                    \
    X("backup", "s3_kms_key_id", SERVICE, CONFIG_WORDS, struct config, backup.s3_kms_key_id, "", 0,                    \
      CONFIG_KMS_KEY_MAX, 0, "key for that encryption; empty: the server's default")                                   \
    X("backup", "encrypt_to", SERVICE, CONFIG_WORDS, struct config, backup.encrypt_to, "", 0, CONFIG_WORDS_MAX, 0,     \
      "age public keys to encrypt the archive to")                                                                     \
    X("backup", "identity_file", SERVICE, CONFIG_PATH, struct config, backup.identity_file, "", 0, PATH_TEXT_MAX, 0,   \
      "age private key file, for restore and verification")                                                            \
    X("backup", "user", SERVICE, CONFIG_PATH, struct config, backup.user, "", 0, CONFIG_USER_MAX, 0,                   \
      "user that the backup service authenticates as")                                                                 \
    X("backup", "password_file", SERVICE, CONFIG_PATH, struct config, backup.password_file, "", 0, PATH_TEXT_MAX, 0,   \
      "file with the password of that user")                                                                           \
    X("backup", "cert_file", SERVICE, CONFIG_PATH, struct config, backup.cert_file, "", 0, PATH_TEXT_MAX, 0,           \
      "client certificate of the backup service")                                                                      \
    X("backup", "key_file", SERVICE, CONFIG_PATH, struct config, backup.key_file, "", 0, PATH_TEXT_MAX, 0,             \
      "private key of that certificate")                                                                               \
    X("backup", "full_every_s", SERVICE, CONFIG_U32, struct config, backup.full_every_s, "s", 1, 31536000, 3600,       \
      "time between two full copies")                                                                                  \
    X("backup", "verify_every_s", SERVICE, CONFIG_U32, struct config, backup.verify_every_s, "s", 0, 31536000, 86400,  \
      "time between two trial restores; 0: never")                                                                     \
    X("backup", "keep_hourly", SERVICE, CONFIG_U32, struct config, backup.keep_hourly, "copies", 0, 100000, 24,        \
      "hours of which a full copy is kept")                                                                            \
    X("backup", "keep_daily", SERVICE, CONFIG_U32, struct config, backup.keep_daily, "copies", 0, 100000, 7,           \
      "days of which a full copy is kept")                                                                             \
    X("backup", "keep_weekly", SERVICE, CONFIG_U32, struct config, backup.keep_weekly, "copies", 0, 100000, 4,         \
      "weeks of which a full copy is kept")                                                                            \
    X("backup", "bytes_per_second", SERVICE, CONFIG_U64, struct config, backup.bytes_per_second, "bytes", 0, 64 * GIB, \
      32 * MIB, "pace of full copies and trial restores; 0: no limit")                                                 \
    X("backup", "restore_from", RESTART, CONFIG_PATH, struct config, backup.restore_from, "", 0, PATH_TEXT_MAX, 0,     \
      "archive that a new cluster is restored from; empty: it starts without data")                                    \
    X("backup", "restore_at", RESTART, CONFIG_WORDS, struct config, backup.restore_at, "", 0, CONFIG_TIME_MAX, 0,      \
      "point in time for restore_from; empty: the latest")                                                             \
                                                                                                                       \
    X("log", "level", RELOAD, CONFIG_LEVEL, struct config, log_level, "", LOG_ERROR, LOG_DEBUG, LOG_INFO,              \
      "least important lines that are logged: error, warning, notice, info or debug")

#endif
