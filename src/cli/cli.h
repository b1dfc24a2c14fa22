/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cli.h: the parts of holdfastctl: the parsed command line (arguments), a session over one or several endpoints with
 * fail-over, the commands, and the printing of answers.
 *
 * Fail-over rule: a read is sent to the next endpoint after any transport failure or UNAVAILABLE. A write is sent again
 * only if it certainly had no effect (there was no connection, or the server said so). Otherwise holdfastctl stops and
 * reports that the outcome is unknown.
 */
#ifndef HOLDFAST_CLI_H
#define HOLDFAST_CLI_H

#include "base.h"
#include "config.h"
#include "cli/connection/grpc_channel.h"
#include "cli/output/escape.h"
#include "rpc.pb-c.h"
#include "usage/usage.h"

#include "api/method.h"

#include <stdio.h>

#define ENDPOINTS_MAX     16
#define TABLE_COLUMNS_MAX 16
#define TIMEOUT_MS_MAX    (3600 * 1000)
#define CLI_PROGRESS_MS   5000 /* long work is reported so often */

#define CLI_CONFIG_DEFAULT "/etc/holdfast/holdfast.conf"
#define CLI_USER_CONFIG    "holdfastctl.conf"     /* in ~/.config/holdfast */
#define CLI_PERMISSIONS    "read|write|readwrite" /* in the order of authpb.Permission.Type */
#define CLI_SORT_ORDERS    "none|ascend|descend"
#define CLI_SORT_TARGETS   "key|version|create|modify|value"

/* Exit codes of holdfastctl. `exits` in commands.c says what each means. */
enum cli_exit {
    CLI_NOT_ENDED = -1, /* never returned; it makes the enum signed on every compiler, as the int that main() returns */
    CLI_OK = 0,
    CLI_FAILED = 1,
    CLI_NOT_FOUND = 2,
    CLI_UNKNOWN = 3,
    CLI_UNREACHABLE = 4,
    CLI_LOST = 5,
    CLI_USAGE = 64,
};

enum output_format { OUTPUT_SIMPLE, OUTPUT_JSON, OUTPUT_TABLE };

enum endpoint_scheme { SCHEME_NONE, SCHEME_HTTP, SCHEME_HTTPS };

struct cli_arguments {
    size_t endpoint_count;
    char endpoints[ENDPOINTS_MAX][MEMBER_ADDRESS_MAX + 1];
    enum endpoint_scheme schemes[ENDPOINTS_MAX];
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

/* ---- session ----------------------------------------------------------------------------------------- */

struct cli_answer {
    int status; /* grpc-status; 0 = OK */
    char message[GRPC_ANSWER_TEXT_MAX + 1];
    struct bytes body;
};

struct cli_session {
    const struct cli_arguments *arguments;
    struct grpc_channel *channel; /* to endpoint `at`, or NULL */
    size_t at;
    uint32_t max_staleness_ms; /* for sessions with only reads; 0: linearizable */
    /* The command itself checks the outcome of an unanswered write, so no error is printed for CLI_UNKNOWN. */
    bool settles_unknown;
    /* The command itself explains a refusal whose text contains this, so it is not printed. NULL: none. */
    const char *expected_refusal;
    /* Not NULL: a call may take TIMEOUT_MS_MAX while the node answers pings, and lines of progress name this. */
    const char *waits_for;

    /* Results of the last call. They stay after cli_session_close. */
    struct cli_answer answer; /* without its body; all zero if no endpoint answered */
    size_t received_bytes;    /* size of that body */
    char problem[512];        /* why the last endpoint did not answer */
};

void cli_session_close(struct cli_session *session);

/* Which half of the fail-over rule applies. A write that is safe to repeat may be sent as CLI_READ. */
enum cli_effect { CLI_READ, CLI_WRITE };

/*
 * Call a method with fail-over as above, and unpack its answer. Each try may take arguments->timeout_ms. Any result but
 * CLI_OK has been explained on stderr, with a next step.
 *
 * request   borrowed; NULL for an empty one
 * response  the address of a pointer to the response type in the method's row, or NULL to ignore the answer. After
 *           CLI_OK the caller frees the message with cli_free
 */
enum cli_exit cli_call(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                       enum cli_effect effect, void *response);
/* The same for a write whose request is already packed. */
enum cli_exit cli_write_packed(struct cli_session *session, enum method_kind method, struct view request,
                               void *response);
/* The same as cli_call, in a session of its own. */
enum cli_exit cli_call_once(const struct cli_arguments *arguments, enum method_kind method,
                            const ProtobufCMessage *request, enum cli_effect effect, void *response);
/* Call the session's present endpoint once, and print nothing. response: as for cli_call. ERR_CLOSED: `problem` says why it failed. */
MUST_USE enum err cli_call_silently(struct cli_session *session, enum method_kind method,
                                    const ProtobufCMessage *request, void *response, struct problem *problem);
/* Try one address once and print nothing. Without an answer the status is UNAVAILABLE. The caller frees the body. */
struct cli_answer cli_call_quietly(const char *address, enum method_kind method, const ProtobufCMessage *request,
                                   uint32_t timeout_ms);

/* Before a request that needs this feature level: say on stderr if it ends the way back from an upgrade. */
void cli_warn_of_upgrade(const struct cli_arguments *arguments, unsigned level);
/* The same for a request that may need it. condition: the beginning of the sentence, as "if ..., ". */
void cli_warn_of_upgrade_if(const struct cli_arguments *arguments, unsigned level, const char *condition);

/* ---- commands: enum cli_exit, or (lock) the exit code of the user's command ------------------------ */

int command_put(const struct cli_arguments *arguments);
int command_get(const struct cli_arguments *arguments);
int command_del(const struct cli_arguments *arguments);
int command_du(const struct cli_arguments *arguments);
int command_sql(const struct cli_arguments *arguments); /* offline */
int command_txn(const struct cli_arguments *arguments);
int command_watch(const struct cli_arguments *arguments);
int command_lease_grant(const struct cli_arguments *arguments);
int command_lease_keep_alive(const struct cli_arguments *arguments);
int command_lease_time_to_live(const struct cli_arguments *arguments);
int command_lease_revoke(const struct cli_arguments *arguments);
int command_lease_list(const struct cli_arguments *arguments);
int command_lock(const struct cli_arguments *arguments);
int command_elect(const struct cli_arguments *arguments);
int command_elect_listen(const struct cli_arguments *arguments); /* elect --listen */
int command_status(const struct cli_arguments *arguments);
int command_top(const struct cli_arguments *arguments);
int command_clients(const struct cli_arguments *arguments);
int command_member_list(const struct cli_arguments *arguments);
int command_cluster_status(const struct cli_arguments *arguments);
int command_cluster_scale(const struct cli_arguments *arguments);
int command_cluster_replace(const struct cli_arguments *arguments);
int command_cluster_drain(const struct cli_arguments *arguments);
int command_cluster_undrain(const struct cli_arguments *arguments);
int command_cluster_leave(const struct cli_arguments *arguments);
int command_cluster_remove_after(const struct cli_arguments *arguments);
int command_cluster_plan(const struct cli_arguments *arguments);
int command_cluster_apply(const struct cli_arguments *arguments);
int command_cluster_pause(const struct cli_arguments *arguments);
int command_cluster_resume(const struct cli_arguments *arguments);
int command_partition_list(const struct cli_arguments *arguments);
int command_partition_leaders(const struct cli_arguments *arguments);
int command_partition_plan(const struct cli_arguments *arguments);
int command_partition_apply(const struct cli_arguments *arguments);
int command_partition_split(const struct cli_arguments *arguments);
int command_partition_merge(const struct cli_arguments *arguments);
int command_partition_move(const struct cli_arguments *arguments);
int command_partition_cancel(const struct cli_arguments *arguments);
int command_recover(const struct cli_arguments *arguments); /* offline */
int command_snapshot_salvage(const struct cli_arguments *arguments);
int command_snapshot_save(const struct cli_arguments *arguments);
int command_snapshot_export(const struct cli_arguments *arguments);
int command_snapshot_status(const struct cli_arguments *arguments);  /* offline */
int command_snapshot_restore(const struct cli_arguments *arguments); /* offline, except with --prefix */
int command_undo(const struct cli_arguments *arguments);
int command_backup_run(const struct cli_arguments *arguments); /* these four call credentials_begin themselves */
int command_backup_list(const struct cli_arguments *arguments);
int command_backup_verify(const struct cli_arguments *arguments);
int command_backup_restore(const struct cli_arguments *arguments);
int command_compact(const struct cli_arguments *arguments);
int command_hash(const struct cli_arguments *arguments);
int command_compare(const struct cli_arguments *arguments); /* calls credentials_begin itself */
int command_doctor(const struct cli_arguments *arguments);
int command_check(const struct cli_arguments *arguments);
int command_check_files(const struct cli_arguments *arguments); /* offline: check with -f */
int command_config_new(const struct cli_arguments *arguments);  /* offline */
int command_config_bundle(const struct cli_arguments *arguments);
int command_config_from_etcd(const struct cli_arguments *arguments);
int command_config_show(const struct cli_arguments *arguments);
int command_certs_create(const struct cli_arguments *arguments); /* offline */
int command_certs_client(const struct cli_arguments *arguments); /* offline */
int command_certs_renew(const struct cli_arguments *arguments);  /* offline */
int command_certs_revoke(const struct cli_arguments *arguments); /* offline */
int command_certs_list(const struct cli_arguments *arguments);   /* offline */
int command_auth_enable(const struct cli_arguments *arguments);
int command_auth_disable(const struct cli_arguments *arguments);
int command_auth_status(const struct cli_arguments *arguments);
int command_user_add(const struct cli_arguments *arguments);
int command_user_delete(const struct cli_arguments *arguments);
int command_user_get(const struct cli_arguments *arguments);
int command_user_list(const struct cli_arguments *arguments);
int command_user_passwd(const struct cli_arguments *arguments);
int command_user_grant_role(const struct cli_arguments *arguments);
int command_user_revoke_role(const struct cli_arguments *arguments);
int command_role_add(const struct cli_arguments *arguments);
int command_role_delete(const struct cli_arguments *arguments);
int command_role_get(const struct cli_arguments *arguments);
int command_role_list(const struct cli_arguments *arguments);
int command_role_grant_permission(const struct cli_arguments *arguments);
int command_role_revoke_permission(const struct cli_arguments *arguments);
int command_bench(const struct cli_arguments *arguments);

/* The members, sorted by name, from the first endpoint that answers. Free them with cli_free. */
enum cli_exit cli_fetch_members(const struct cli_arguments *arguments, Etcdserverpb__MemberListResponse **out);
/* For `auth enable`: warn if the members talk to each other without TLS. */
void cli_warn_of_plain_peers(const struct cli_arguments *arguments);
/* A member's client address as "host:port", or "" if it has announced none. out_size bytes. */
void cli_member_address(const Etcdserverpb__Member *member, char *out, size_t out_size);

/* ---- the command line ------------------------------------------------------------------------------ */

extern const struct usage_program cli_program; /* commands.c */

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

/* ---- requests and answers -------------------------------------------------------------------------- */

/* Append all of standard input. False if it cannot be read or is too large for any request. */
bool cli_read_input(struct buffer *out);
ProtobufCBinaryData cli_binary(struct view v);
struct view cli_view(const ProtobufCBinaryData *b);
int64_t cli_revision_of(const Etcdserverpb__ResponseHeader *header);
/* Append the message's bytes. `data` is not NULL afterwards, even if the message is empty. */
void cli_pack(const ProtobufCMessage *message, struct buffer *out);
/* Unpack an answer as the response type in the method's row. NULL: it cannot be read. */
void *cli_unpack(enum method_kind method, struct view body);
/* Free an unpacked message. NULL is allowed. */
void cli_free(void *message);
/* Print an endpoint's error (its GRPC_... status and text), with an explanation if there is one. Return CLI_FAILED. */
enum cli_exit cli_refused(const char *endpoint, int status, const char *text);
/* Print that no endpoint answered, and the last endpoint's error. Return CLI_UNREACHABLE. */
enum cli_exit cli_unreachable(const char *problem);
/* Print that the answer cannot be read. Return CLI_FAILED. */
enum cli_exit cli_unreadable(void);

#define RANGE_PAGE_KEYS 100 /* limit of the first page */

/*
 * Read a range page by page at one revision: prepare the request for the next page.
 *
 * request   of this page; its size in bytes determines the limit of the next page
 * key       first key of the next page; the request points into it
 * received  bytes of this answer
 *
 * Return false if this was the last page.
 */
bool cli_range_go_on(Etcdserverpb__RangeRequest *request, struct buffer *key, const Etcdserverpb__RangeResponse *page,
                     size_t received);

/*
 * Key and range end as etcd knows them: KEY [RANGE_END], or --prefix, or --from-key. The end of a
 * prefix is the prefix with its last byte below 0xff raised and the rest cut. *key may be replaced
 * by a static one; the caller frees `end`. Return NULL, or why the options contradict each other.
 */
const char *cli_key_end(struct view *key, const struct view *range_end, bool prefix, bool from_key, struct bytes *end);
/* The same for words[1] and words[2]. Errors are printed. */
enum cli_exit cli_key_range(const struct cli_arguments *arguments, struct view *key, struct bytes *end);

/* ---- output -------------------------------------------------------------------------------------------- */

/* A table with a header row; cells are printed left-aligned in columns as wide as needed. */
struct table {
    size_t columns;
    const char *titles[TABLE_COLUMNS_MAX]; /* borrowed */
    size_t widths[TABLE_COLUMNS_MAX];
    char **cells; /* row by row */
    size_t cell_count, capacity, printed_count;
    bool titles_printed;
};
void table_start(struct table *t, size_t columns, const char *const *titles);
void table_column(struct table *t, const char *title); /* add a column, before the first row is complete */
void table_cell(struct table *t, const char *format, ...) PRINTF_LIKE(2, 3);
void table_print(struct table *t, FILE *out); /* also frees it */
/* Print the rows so far; more may follow. A column has the width of its widest cell, or of table_widen if that is more. */
void table_print_part(struct table *t, FILE *out);
void table_widen(struct table *t, size_t column, size_t width);
void table_print_rule(const size_t *widths, size_t columns, FILE *out); /* the line above and below the rows */

void table_bytes(struct table *t, struct view v); /* text, or the number of bytes if it is not printable */

void print_bytes(struct view v); /* unchanged, to stdout */
/* A key or a value as the result of a command: unchanged for a program, and with escapes for a terminal. */
void print_data(struct view v, enum escape_lines lines);
void print_kvs(const struct cli_arguments *arguments, Mvccpb__KeyValue *const *kvs, size_t count);
void print_kvs_lines(Mvccpb__KeyValue *const *kvs, size_t count, bool keys, bool values);

/* The columns that the text takes in a terminal. */
size_t text_width(struct view text);
void print_json_text(FILE *out, const char *name, struct view v); /* "name":"..." or "name_base64":"..." */

#endif
