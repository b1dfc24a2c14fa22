/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config.h: the typed configuration. Each actor gets a copy of the parts it needs.
 *
 * src/config/config_table.h lists each key once with its name, type, unit, limits, default and text. The parser,
 * --print-config and the checks use that table. The fields below and the manual in etc/holdfast.conf are written by
 * hand; tests compare them with the table.
 */
#ifndef HOLDFAST_CONFIG_H
#define HOLDFAST_CONFIG_H

#include "base.h"
#include "membership.h"

struct partition_map;

#define PATH_TEXT_MAX    1023
#define CONFIG_WORDS_MAX 1023
#define CONFIG_TIME_MAX  63
#define CONFIG_JOIN_MAX  8
#define CONFIG_ADMIT_MAX 15

#define CONFIG_LISTEN_MAX      8 /* addresses in each of listen_client, listen_peer and listen_metrics */
#define CONFIG_SOCKET_PATH_MAX 107

#define CONFIG_CLIENT_PORT 2379
#define CONFIG_PEER_PORT   2380
#define CONFIG_DATA_DIR    "/var/lib/holdfast"

/* Variables of the environment. Each counts if the file leaves its key at the default. */
#define CONFIG_NODE_VARIABLE     "HOLDFAST_NODE"
#define CONFIG_HOST_VARIABLE     "HOLDFAST_HOST"
#define CONFIG_ZONE_VARIABLE     "HOLDFAST_ZONE"
#define CONFIG_PRIORITY_VARIABLE "HOLDFAST_LEADER_PRIORITY"
#define CONFIG_INSECURE_VARIABLE "HOLDFAST_INSECURE"

#define CONFIG_EXPECT_MIN 3 /* two single machines that see only themselves would create two clusters */

/* A value of config.voters besides POLICY_VOTERS_AUTO and a number: the number of members that create the cluster
 * together. It is "auto" if a single node creates the cluster. */
#define CONFIG_VOTERS_LISTED UINT32_MAX

#define CONFIG_TOKEN_KIND_MAX  15
#define CONFIG_BCRYPT_COST_MIN 4
#define CONFIG_BCRYPT_COST_MAX 15 /* about two seconds; more would outlast a request */

struct config_member {
    char name[MEMBER_NAME_MAX + 1];
    char peer[MEMBER_ADDRESS_MAX + 1];
    char client[MEMBER_ADDRESS_MAX + 1];
    char zone[MEMBER_NAME_MAX + 1]; /* "": none */
    uint32_t leader_priority;
};

#define CONFIG_MODE_MAX 15

/* Whether a port uses TLS, or whether its clients need a certificate. */
enum tls_mode { TLS_OFF, TLS_ACCEPT, TLS_REQUIRE };

struct config_tls {
    char mode_word[CONFIG_MODE_MAX + 1];                                                        /* as in the file ... */
    enum tls_mode mode;                                                                         /* ... and parsed */
    char cert_file[PATH_TEXT_MAX + 1], key_file[PATH_TEXT_MAX + 1], ca_file[PATH_TEXT_MAX + 1]; /* "": not given */
    char crl_file[PATH_TEXT_MAX + 1];
    /* Only peer_tls: a certificate with this name may be that of any node; "": none. */
    char shared_name[MEMBER_ADDRESS_MAX + 1];
    char client_certificates_word[CONFIG_MODE_MAX + 1]; /* only client_tls */
    enum tls_mode client_certificates;
    bool name_is_user; /* only client_tls: the common name of a certificate is a user */
    bool by_host;      /* only peer_tls: a certificate may name the host of a member's peer address */
    bool verify;       /* only peer_tls; false: the other side needs no certificate, and may show any */
    /* Hosts, and common names after CONFIG_COMMON_NAME, with commas between them. "": any certificate of the CAs. */
    char allowed_names[CONFIG_WORDS_MAX + 1];
    char min_version[CONFIG_MODE_MAX + 1]; /* only client_tls: "1.3", or else TLS 1.2 is offered too */
    char ciphers[CONFIG_WORDS_MAX + 1];    /* only client_tls: words of CONFIG_CIPHERS; "": all of them */
};

#define CONFIG_COMMON_NAME "CN="
/* The cipher suites of TLS 1.2, the preferred one first. All have forward secrecy and authenticated encryption, as
 * HTTP/2 demands (RFC 9113 §9.2.2). */
#define CONFIG_CIPHERS                                                                 \
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, " \
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, " \
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"

/* Copies the next entry of allowed_names, without the blanks around it. *list advances. False: there is none. */
bool config_allowed_name_next(const char **list, char out[CONFIG_WORDS_MAX + 1]);

#define CONFIG_S3_SCHEME     "s3://"
#define CONFIG_S3_BUCKET_MAX 63
#define CONFIG_KMS_KEY_MAX   511
#define CONFIG_USER_MAX      255

/* The archive, for `holdfastctl backup`. A text that is "" is not set. */
struct config_backup {
    char to[PATH_TEXT_MAX + 1];               /* an absolute directory, or s3://BUCKET with an optional /PATH */
    char s3_endpoint[MEMBER_ADDRESS_MAX + 1]; /* http:// or https://, a host, an optional port */
    bool s3_bucket_in_host;
    char s3_region[MEMBER_NAME_MAX + 1];
    char s3_credentials_file[PATH_TEXT_MAX + 1], s3_ca_file[PATH_TEXT_MAX + 1];
    char s3_server_side_encryption[MEMBER_NAME_MAX + 1], s3_kms_key_id[CONFIG_KMS_KEY_MAX + 1];
    char encrypt_to[CONFIG_WORDS_MAX + 1];
    char identity_file[PATH_TEXT_MAX + 1];
    char user[CONFIG_USER_MAX + 1], password_file[PATH_TEXT_MAX + 1];
    char cert_file[PATH_TEXT_MAX + 1], key_file[PATH_TEXT_MAX + 1];
    uint32_t full_every_s;
    uint32_t verify_every_s; /* 0: never */
    uint32_t keep_hourly, keep_daily, keep_weekly;
    uint64_t bytes_per_second;            /* 0: no limit */
    char restore_from[PATH_TEXT_MAX + 1]; /* like `to`; "": a new cluster starts empty (node/process/first_restore.h) */
    char restore_at[CONFIG_TIME_MAX + 1]; /* as for holdfastctl's --at; "": the latest point */
};

/* NULL if the text may be backup.to. Otherwise what is wrong with it, as the end of a sentence. */
const char *config_archive_mistake(const char *location);

/* What other machines can do at a node's listeners. Loopback addresses and Unix sockets do not count. */
struct config_exposure {
    bool clients;   /* connect without a client certificate, so that only authentication protects the keys */
    bool plaintext; /* connect as clients without TLS */
    bool peers;     /* connect as peers without a verified certificate */
};

struct config {
    char cluster[MEMBER_NAME_MAX + 1];
    char node[MEMBER_NAME_MAX + 1];
    char data_dir[PATH_TEXT_MAX + 1];
    /* Lists for config_listen_next. listen_metrics may be empty. */
    char listen_client[CONFIG_WORDS_MAX + 1], listen_peer[CONFIG_WORDS_MAX + 1], listen_metrics[CONFIG_WORDS_MAX + 1];
    size_t member_count;
    struct config_member members[MEMBERS_MAX]; /* in the file's order */
    size_t node_index;                         /* this process in `members` */
    /*
     * The first map of a cluster that this node creates. NULL: the cluster is not partitioned. Copies of the struct
     * share the map, and it never changes. config_free frees it.
     */
    const struct partition_map *partitions;

    bool bootstrap; /* an empty node creates a cluster alone */
    /* Not a key: an archive may have backups, so the node creates no cluster (node/process/archive_check.h). */
    bool joins_only;
    bool unlisted;   /* not a key: the file has no `members`, and the only entry is made from the machine */
    bool host_given; /* not a key: that entry has the host of CONFIG_HOST_VARIABLE */
    char join_words[CONFIG_WORDS_MAX + 1];    /* addresses of members, as in the file ... */
    size_t join_count;                        /* ... and as a count */
    char discovery_srv[CONFIG_WORDS_MAX + 1]; /* name of SRV records whose targets are used like `join`; "": none */
    char discovery_dns[CONFIG_WORDS_MAX + 1]; /* name of A or AAAA records that are used like `join`; "": none */
    /* The number of empty nodes that DNS must name to create a cluster; 0: never. */
    uint32_t expect;
    char join[CONFIG_JOIN_MAX][MEMBER_ADDRESS_MAX + 1];

    /* target number of voters for a cluster that this node creates; CONFIG_VOTERS_* */
    uint32_t voters;
    uint32_t heal_after_s;   /* for such a cluster: the time until a silent voter is replaced; POLICY_HEAL_NEVER */
    uint32_t remove_after_s; /* for such a cluster: the time until a silent member is removed; POLICY_REMOVE_IF_FULL */
    /* all members must have run a new version this long before the cluster uses its features */
    uint32_t finish_upgrade_after_s;
    char admit[CONFIG_ADMIT_MAX + 1]; /* "any" or "declared" ... */
    bool admit_declared;              /* ... parsed: only members that are listed or were added may join */
    bool strict_reconfig;             /* not a key: holdfastd --strict-reconfig-check (node/cluster/duty_strict.c) */
    bool founds_at_once;              /* not a key: listed alone, it does not wait for a call (bootstrap.h) */
    bool heal_after_given;            /* not a key: the file has heal_after_s */
    bool remove_after_given;          /* not a key: the file has remove_after_s */

    struct config_tls client_tls, peer_tls;
    bool insecure;
    /* Not a key: zero until holdfastd has called config_exposure. */
    struct config_exposure exposure;

    enum log_level log_level;

    bool web_console, web_console_read_only;
    bool web_hosts_only;
    char web_hosts[CONFIG_WORDS_MAX + 1];   /* words separated by blanks or commas */
    char web_origins[CONFIG_WORDS_MAX + 1]; /* words separated by blanks or commas */

    uint32_t client_threads;
    uint32_t client_connections_max;
    uint32_t client_requests_in_flight_max; /* over all client threads, like the following limits */
    uint32_t client_streams_max;
    uint64_t client_bytes_in_flight_max;
    uint32_t request_bytes_max; /* etcd's max-request-bytes: the size of the encoded log entry */
    uint32_t client_streams_per_connection_max;
    uint32_t client_header_bytes_max;
    uint32_t client_idle_timeout_s; /* 0: never */
    uint32_t client_txn_ops_max;    /* etcd's max-txn-ops */
    uint32_t watchers_max;          /* over all streams of the node */
    uint32_t request_timeout_ms;    /* 0: 5 s + 2 * election_timeout_ms, as etcd */

    struct {
        uint32_t election_timeout_ms;
        uint32_t heartbeat_ms, idle_heartbeat_ms, pace_ms;
        uint64_t window_bytes;
        uint64_t append_bytes_max;
        uint64_t cache_bytes_max;
        uint64_t uncommitted_bytes_max;
        uint64_t apply_bytes_max;
        uint32_t disk_stall_ms;
        uint64_t log_keep_bytes;
        uint64_t snapshot_bytes_per_second;
        uint64_t read_lag_max_entries;
        bool leader_lease;
    } raft;

    struct {
        uint32_t flush_changes_max;
        uint32_t flush_interval_ms;
        uint64_t flush_bytes_max;
        uint64_t overlay_bytes_max;
        uint64_t cache_bytes_max;
        uint64_t key_cache_bytes_max;
        uint32_t read_hold_s;
        uint64_t split_bytes;
    } kv;

    struct {
        uint64_t reserve_bytes;
        uint64_t low_space_bytes;
        uint64_t scan_bytes_per_second, scan_interval_s;
        uint32_t repairs_per_day;
    } store;

    struct {
        uint64_t keep_s;
        uint64_t keep_revisions;
    } compaction;

    struct {
        char token[CONFIG_TOKEN_KIND_MAX + 1];
        char jwt_key[PATH_TEXT_MAX + 1];
        char root_password_file[PATH_TEXT_MAX + 1];
        bool required;
        uint32_t token_ttl_s;
        uint32_t bcrypt_cost;
        bool metrics;
        bool metrics_given; /* not a key: the file has `metrics`, which then applies to listen_metrics too */
        bool status;
        char audit_log[PATH_TEXT_MAX + 1];
    } auth;

    struct {
        uint32_t progress_interval_ms;
        uint64_t ring_bytes_max;
        uint64_t stream_bytes_max;
        uint64_t bytes_max; /* over all streams */
        uint64_t response_bytes_max;
    } watch;

    struct config_backup backup;

    /* Not settings: see config_fit_memory. */
    struct {
        uint64_t bytes;        /* that the process may use; 0: unknown */
        uint32_t given;        /* a bit for each memory limit that the file sets */
        uint32_t cut_permille; /* for mem_cut of a replica's caches that have no setting */
    } memory;

    /* Not a key of the file: the keys whose values at the last reload were not taken, with commas between them. */
    char restart_keys[2 * (CONFIG_WORDS_MAX + 1)];
    /*
     * Not a key of the file: the file at the last reload that found other values for keys that the cluster stores.
     * NULL: there was no such reload. Like the map, it is shared and never changes. Its own `reloaded` is the one
     * before, which an actor may still use.
     */
    const struct config *reloaded;
};

/*
 * Reads a libconfig file for the node on this machine. If the file leaves out `node` or a listen address, this may wait
 * for name servers.
 *
 * path     borrowed
 * out      filled completely, or untouched
 * problem  on error: "FILE:LINE: what is wrong; what is expected"
 *
 * ERR_CONFIG for any error in the file's content, ERR_IO if it cannot be read. ERR_NOT_FOUND: this machine is none of
 * the members, or has no address for them. That may change when the network or a name server comes up.
 */
MUST_USE enum err config_load(const char *path, struct config *out, struct problem *problem);
/*
 * As config_load, for a file that declares a cluster, on any machine: the keys of a single node get no defaults. The
 * file may have only `partitions`; then all other members of *out are 0. member_count is also 0 if the nodes find each
 * other without a list.
 */
MUST_USE enum err config_load_declared(const char *path, struct config *out, struct problem *problem);
/* As config_load_declared, for the text of such a file. `name` stands for the file in a problem. */
MUST_USE enum err config_parse_declared(const char *name, struct view text, struct config *out,
                                        struct problem *problem);

/* The file of a user of holdfastctl. Its keys are the options with these names. "": not given. */
struct config_client {
    char endpoints[8 * (CONFIG_WORDS_MAX + 1)];
    char cacert[PATH_TEXT_MAX + 1], cert[PATH_TEXT_MAX + 1], key[PATH_TEXT_MAX + 1];
    char server_name[MEMBER_ADDRESS_MAX + 1];
};
/* ERR_CONFIG or ERR_IO, with a problem as from config_load. */
MUST_USE enum err config_load_client(const char *path, struct config_client *out, struct problem *problem);

/*
 * Makes the configuration with which a node goes on after a reload: that of `running`, with the keys of `file` that the
 * table marks with RELOAD or SERVICE. Sets out->restart_keys. *out shares the map of partitions with `running`.
 *
 * path  of the file, for the problem
 *
 * ERR_CONFIG: a new value does not fit one that stays. *out must not be used then.
 */
MUST_USE enum err config_reload(const char *path, const struct config *running, const struct config *file,
                                struct config *out, struct problem *problem);
/* Returns the configuration that has the newest values from the node's file for the keys that the cluster stores. After
 * a reload, these may differ from the values in *c. */
static inline const struct config *config_declared(const struct config *c)
{
    return c->reloaded != NULL ? c->reloaded : c;
}

#define CONFIG_STORED_KEYS_SIZE 128
/* Names the keys that the cluster stores, and that differ between two files of a node, with commas between them. False:
 * none does. */
bool config_stored_changes(const struct config *before, const struct config *after, char out[CONFIG_STORED_KEYS_SIZE]);
/* Logs each key that a reload has changed. Returns their number. */
size_t config_log_changes(const struct config *before, const struct config *after);

/* Frees what a loaded configuration owns, but not `reloaded`. No copy of it may be used afterwards. */
void config_free(struct config *c);

/* Prints the effective configuration in the file's own syntax, every key with its value. config_load reads the same
 * configuration from it. */
void config_print(const struct config *c, struct buffer *out);

#define CONFIG_SHARED_MAX   32
#define CONFIG_SETTING_SIZE 64

struct config_setting {
    char key[CONFIG_SETTING_SIZE], value[CONFIG_SETTING_SIZE];
};
/* Fills in the keys that should have the same value on all nodes, and returns their number. They have no secrets. */
size_t config_shared(const struct config *c, struct config_setting out[CONFIG_SHARED_MAX]);

/* Whether the node asks DNS for other nodes. */
bool config_discovers(const struct config *c);
/* Whether the node asks DNS for other nodes, or has addresses to join by. */
bool config_finds_others(const struct config *c);
/* Whether `members` stands for the whole cluster. A node that joins, or was joined, may list only itself. */
bool config_lists_all_members(const struct config *c);

/* The place of the member with this name; SIZE_MAX: there is none. */
size_t config_member_find(const struct config *c, const char *name);
/* Fills names[member_count] with the names of the members, sorted. */
void config_member_names(const struct config *c, const char **names);
/* A checksum of the names of the members in any order, or else of `expect`, and of the partitions if there are any.
 * Nodes that create a cluster together must have the same one. */
uint64_t config_members_digest(const struct config *c);

/* raft.idle_heartbeat_ms, or what 0 stands for. */
uint32_t config_idle_heartbeat_ms(const struct config *c);

/* Split "host:port" or "[v6]:port". ERR_ADDRESS. host of host_size bytes, port in host order. */
MUST_USE enum err address_split(const char *text, char *host, size_t host_size, uint16_t *port);
/* Writes "host:port" or "[v6]:port". False: it is too long. */
bool address_join(char out[MEMBER_ADDRESS_MAX + 1], const char *host, uint16_t port);
/* The host for all interfaces of this machine: "::" if its kernel has IPv6, which accepts IPv4 too, else "0.0.0.0". */
const char *address_all_interfaces(void);
/* Whether the address stands for all interfaces. Only a listener can use it. */
bool address_is_unspecified(const char *address);
/* The PATH of "unix://PATH" or "unixs://PATH". NULL: the address has another form, or no socket can have that path. */
const char *address_socket_path(const char *address);
/* Whether the address begins with "http://" or "unix://". */
bool address_is_plain(const char *address);

struct listen_address {
    char text[MEMBER_ADDRESS_MAX + 1]; /* host:port, or a Unix socket with its scheme */
    bool plain;                        /* it speaks plain text, also with client_tls */
    bool https;                        /* only in listen_metrics: it speaks TLS, by the rules of client_tls */
};

/* The next address of listen_client, listen_peer or listen_metrics. *list advances. False: there is none. */
bool config_listen_next(const char **list, struct listen_address *out);
/* The first address of such a list that has a port. Its text is "" if there is none. */
struct listen_address config_listen_first(const char *list);

/* Whether every peer must present a verified certificate. */
static inline bool config_verifies_peers(const struct config *c)
{
    return c->peer_tls.mode == TLS_REQUIRE && c->peer_tls.verify;
}

/* Whether every client must present a verified certificate, except at addresses that never use TLS. */
static inline bool config_verifies_clients(const struct config *c)
{
    return c->client_tls.mode == TLS_REQUIRE && c->client_tls.client_certificates == TLS_REQUIRE;
}

/* Likewise for one address of listen_client. */
static inline bool config_verifies_clients_at(const struct config *c, const struct listen_address *address)
{
    return config_verifies_clients(c) && !address->plain;
}

/* Whether the node enables authentication itself, and serves no client before that. */
static inline bool config_enables_auth(const struct config *c)
{
    return c->auth.required || c->auth.root_password_file[0] != '\0';
}

/* Judges the listeners of a configuration from config_load. It may wait for name servers. A name counts as loopback if
 * it resolves to nothing else. */
struct config_exposure config_exposure(const struct config *c);

/* Derives the memory limits that the file does not set, for a node with one replica. bytes 0: the memory is unknown. */
void config_fit_memory(struct config *c, uint64_t bytes);
/* Divides the memory for replicas among this many. It may be called again with another number. */
void config_fit_replicas(struct config *c, size_t replicas);
/* The part of watch.bytes_max that one replica's events may take. All of it if the file sets it. */
uint64_t config_replica_watch_bytes(const struct config *c);
/* Logs a warning if the limits that the file sets cannot fit that memory. */
void config_warn_memory(const struct config *c, size_t replicas);

#endif
