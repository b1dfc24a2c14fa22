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

/* The one cluster that a command may change. All copies of its arguments share it. */
struct cli_pin {
    uint64_t cluster_id;                   /* 0: no endpoint has told it yet */
    char endpoint[MEMBER_ADDRESS_MAX + 1]; /* that has told it */
};

/* A copy borrows all that the original owns. In all fields, NULL or 0 means that the option is not given and has no
 * default. */
struct cli_arguments {
    /* The command. */
    const struct usage_command *usage; /* the command's row in the table of commands.c */
    size_t word_count;                 /* counts the words of its name and its arguments */
    const char *words[USAGE_WORDS_MAX];
    char *const *command; /* the words after "--" of watch and lock, ended by NULL; NULL if there are none */
    void *set_values[USAGE_SETS_MAX]; /* the options of single commands: see options.h */
    enum output_format output;

    /* The cluster. */
    size_t endpoint_count;
    char endpoints[ENDPOINTS_MAX][MEMBER_ADDRESS_MAX + 1];
    enum endpoint_scheme schemes[ENDPOINTS_MAX];
    bool endpoints_given;     /* by an option or a variable; else the configuration of a node may name one */
    bool endpoints_inherited; /* from HOLDFASTCTL_ENDPOINTS */
    bool cluster_typed;       /* the command line has --endpoints, --config or --node-config */
    uint32_t timeout_ms;
    struct cli_pin *pin;             /* from intent_check; NULL: the command may talk to any cluster */
    struct credentials *credentials; /* for all connections to this cluster; NULL before credentials_load */

    /* What credentials_load reads. */
    const char *ca_file, *cert_file, *key_file;
    const char *server_name; /* the name that the certificates of nodes must have; NULL: the dialled host */
    const char *node_config, *user_config;
    const char *user;  /* the name ends at a colon ... */
    bool user_is_name; /* ... unless this is set */
    const char *password_option, *password_file;
    char *password; /* from cli_arguments_take_passwords */

    /* The password that `user add` and `user passwd` set. */
    const char *new_password_option, *new_password_file;
    char *new_password; /* from cli_arguments_take_passwords */
    bool no_password;

    /* Options that several commands share. The row of a command in commands.c says what they mean for it. */
    bool prefix, from_key, keys_only, value_only, serializable, previous, once, plan, force;
    size_t prefix_at; /* the number of words before --prefix */
    int64_t revision, seen_revision, limit;
    const char *at; /* for wall_time_parse */
    const char *file;
    uint32_t ttl_s, wait_ms;
    bool has_ttl; /* --ttl was given. Otherwise ttl_s has the default for leases */
};

/* USAGE_GO_ON, or the code to exit with: help or a mistake has been printed. out: zeroed; free it after any result. */
int cli_arguments_parse(int argc, char **argv, struct cli_arguments *out);
/* Free the options of the sets, and the passwords. */
void cli_arguments_free(struct cli_arguments *a);
/* Whether the value of an option is from the command line, and not from this variable. */
bool cli_is_typed(const char *value, const char *variable);
/* For CLI_OPTIONS in options.h. */
const void *cli_arguments_of_set(const struct cli_arguments *a, const struct usage_set *set);
/* Move passwords out of the command line, into `password` and `new_password`. */
void cli_arguments_take_passwords(struct cli_arguments *a);
/* Print what is wrong with the command line. Return CLI_USAGE. */
int cli_misuse(const struct cli_arguments *arguments, const char *problem);
/* Reads --ttl into a struct cli_arguments, as a usage_take_fn. */
bool cli_take_ttl(const char *value, void *values, char *problem);
/* A lease id: 64 bits in hexadecimal. */
bool cli_parse_lease(const char *text, int64_t *out);
/* The value of --endpoints: a usage_take_fn. */
bool cli_take_endpoints(const char *value, void *values, char *problem);

#endif
