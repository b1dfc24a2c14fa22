/* SPDX-License-Identifier: Apache-2.0 */
/* arguments.h: the parsed command line of holdfastctl. */
#ifndef HOLDFAST_CLI_ARGUMENTS_H
#define HOLDFAST_CLI_ARGUMENTS_H

#include "config.h"
#include "cli/cli.h"
#include "usage/usage.h"

#define ENDPOINTS_MAX  16
#define TIMEOUT_MS_MAX (3600 * 1000)

/* The words of --order and --sort-by, in the order of the enums of etcd's RangeRequest. */
#define CLI_SORT_ORDERS  "none|ascend|descend"
#define CLI_SORT_TARGETS "key|version|create|modify|value"

enum output_format { OUTPUT_SIMPLE, OUTPUT_JSON, OUTPUT_TABLE };

enum endpoint_scheme { SCHEME_NONE, SCHEME_HTTP, SCHEME_HTTPS };

struct credentials;

struct cli_arguments {
    size_t endpoint_count;
    char endpoints[ENDPOINTS_MAX][MEMBER_ADDRESS_MAX + 1];
    enum endpoint_scheme schemes[ENDPOINTS_MAX];
    struct credentials *credentials; /* for all connections to this cluster; NULL before credentials_load */
    enum output_format output;
    uint32_t timeout_ms;
    size_t word_count; /* the command's name and its arguments */
    const char *words[USAGE_WORDS_MAX];
    char *const *command;              /* the COMMAND of watch and lock, ended by NULL; NULL if there is none */
    const struct usage_command *usage; /* the command's row */

    bool prefix, from_key, keys_only, count_only, serializable, previous, ignore_value, ignore_lease;
    bool value_only;
    uint32_t max_staleness_ms; /* 0: linearizable */
    int64_t revision, limit, lease;
    const char *at; /* for wall_time_parse; NULL: not given */
    int sort_order, sort_target;
    int64_t min_mod_revision, max_mod_revision, min_create_revision, max_create_revision;
    bool physical;                        /* compact */
    bool json_request, interactive;       /* txn */
    bool from_now, progress_notify, exec; /* watch */
    bool no_put, no_delete;               /* watch */
    bool once, lease_keys;                /* lease */
    bool listen;                          /* elect */
    bool csv, raw;                        /* sql */
    bool plan, force;                     /* recover */
    bool offline;                         /* partition plan */
    const char *file;                     /* recover, cluster plan and apply, partition plan; NULL: the default;
                                             bench: output for the times of calls */
    uint32_t top_last_ms;
    uint32_t ttl_s, wait_ms; /* lock, elect; wait_ms 0: without limit */

    /* TLS and users; NULL: not given */
    const char *ca_file, *cert_file, *key_file;
    const char *node_config, *user_config;
    const char *user; /* the name ends at a colon */
    const char *password_option, *password_file, *new_password_option, *new_password_file;
    char *password, *new_password; /* from cli_arguments_take_passwords */
    bool no_password, detail;
    bool tls, partitions; /* config new */
    bool endpoints_given; /* by an option or a variable; else the configuration of a node may name one */
    bool user_is_name;    /* `user` has no password after a colon */

    /* certs */
    const char *certs_dir, *install_dir, *hosts;
    const char *server_name; /* that the certificates of nodes must have; NULL: the host that was dialled */
    const char *cluster_dns;
    uint32_t cluster_expect;
    uint32_t days;
    int certs_mode; /* the place in "require|accept" */

    /* config new */
    const char *cluster_name, *cluster_nodes;

    /* partition split and move; NULL: not given */
    const char *partition_name, *partition_nodes, *partition_voters;
    uint32_t partition_replicas; /* 0: not given */
    bool partition_hex, partition_lower;

    /* backup, undo; NULL: not given */
    const char *cluster_id, *drill_dir;
    const char *identity_file, *s3_credentials_file, *s3_ca_file;

    const char *replace_group; /* check; NULL: not given */

    const char *separator; /* du */
    const char *save_file; /* sql; NULL: not given */

    const char *etcd_file, *from_file; /* snapshot export; NULL: not given */

    /* snapshot restore, undo */
    size_t prefix_at; /* words before --prefix */
    bool exact;
    int64_t bump_revision;
    int64_t seen_revision; /* undo */

    /* bench */
    uint32_t bench_connections, bench_streams, bench_keys, bench_first_key, bench_value_bytes;
    uint32_t bench_rate;                          /* calls a second of an open loop; 0: a closed loop */
    uint32_t bench_duration_ms, bench_warm_up_ms; /* duration 0: the run ends after bench_requests */
    uint32_t bench_operations, bench_watchers;
    bool bench_hold;
    uint64_t bench_requests, bench_seed;
};

/* USAGE_GO_ON, or the code to exit with: help or a mistake has been printed. */
int cli_arguments_parse(int argc, char **argv, struct cli_arguments *out);
/* Move passwords out of the command line, into `password` and `new_password`. The caller frees them. */
void cli_arguments_take_passwords(struct cli_arguments *a);
/* Print what is wrong with the command line. Return CLI_USAGE. */
int cli_misuse(const struct cli_arguments *arguments, const char *problem);
/* A lease id: 64 bits in hexadecimal. */
bool cli_parse_lease(const char *text, int64_t *out);
/* Values of --endpoints and --lease: usage_take_fn. */
bool cli_take_endpoints(const char *value, void *values, char *problem);
bool cli_take_lease(const char *value, void *values, char *problem);

#endif
