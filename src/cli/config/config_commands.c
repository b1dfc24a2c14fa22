/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_commands.c: `holdfastctl config`. `config new` fills a new directory:
 *
 *   holdfast.conf   the same for all machines
 *   node-NAME.sh    the bundle of a machine: it installs that file and the node's certificate, and starts the node
 *   node.sh         instead, if DNS names the machines: one bundle and one certificate for all of them
 *   operator.sh     the bundle of the operator: it installs the file of holdfastctl and the certificate of root, and
 *                   waits for the cluster
 *   certs/          the CA, as `holdfastctl certs` keeps it. Its key is in no bundle
 *   s3              with --s3-credentials-file: its default profile, which the bundles of the machines install
 *   release-*       with --release: the tar files that the bundles of the machines install first (bundle_release.h)
 *
 * `config bundle` writes the bundles again. They follow from the other files alone. Both commands write all their files
 * or none.
 *
 * A bundle is a shell script that has its files in it. So one command both copies and runs it: ssh HOST sh <BUNDLE. Its
 * work is in a function that the last line calls, so a bundle that was cut off on its way does nothing.
 */
#include "bundle_release.h"
#include "cli/backup/archive_config.h"
#include "cli/backup/storage/s3_credentials.h"
#include "cli/certs/certs_commands.h"
#include "cli/certs/certs_files.h"
#include "cli/commands.h"
#include "cli/connection/session.h"
#include "cli/options.h"
#include "cli/output/kv_output.h"
#include "dropin/dropin.h"
#include "holdfast.pb-c.h"
#include "net/tls_context.h"
#include "text.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define OPERATOR    "root"
#define ENVIRONMENT "/etc/holdfast/environment" /* holdfastd.service reads it */
#define TLS_FOLDER  "/etc/holdfast/tls"
#define S3_NAME     "s3"
#define S3_PATH     "/etc/holdfast/s3-credentials" /* bundles have S3_NAME only if the configuration names this path */
#define WAIT_TRIES  "20"                           /* of the operator's bundle, while the nodes create the cluster */

struct config_options {
    const char *cluster, *nodes, *dns, *release; /* NULL: not given */
    const char *backup_to, *s3_endpoint, *s3_region, *encrypt_to;
    uint32_t expect;
    bool tls, insecure, partitions;
};

static const struct usage_option option_rows[] = {
    OPTION_TEXT(config_options, cluster, "cluster", USAGE_TEXT, "NAME", NULL, "Cluster name"),
    OPTION_TEXT(config_options, nodes, "nodes", USAGE_TEXT, "HOST,...", NULL,
                "Host names or IPv4 addresses of the machines"),
    OPTION_TEXT(config_options, dns, "dns", USAGE_TEXT, "NAME", NULL,
                "Instead of --nodes: a DNS name that resolves to all machines"),
    OPTION_COUNT(config_options, expect, "expect", "N", CONFIG_EXPECT_MIN, MEMBERS_MAX, "3",
                 "With --dns: number of machines that bootstrap the cluster"),
    OPTION_FLAG(config_options, tls, "tls", "Use mutual TLS and authentication, which is the default"),
    OPTION_FLAG(config_options, insecure, "insecure",
                "Use neither, so that anyone who can reach the machines can read and write all data"),
    OPTION_TEXT(config_options, backup_to, "backup-to", USAGE_TEXT, "LOCATION", NULL,
                "Back up continuously to s3://BUCKET/PATH, or to a directory that all machines share"),
    OPTION_TEXT(config_options, s3_endpoint, "s3-endpoint", USAGE_TEXT, "URL", NULL,
                "With --backup-to: the S3 server, unless it is AWS"),
    OPTION_TEXT(config_options, s3_region, "s3-region", USAGE_TEXT, "NAME", NULL,
                "With --backup-to: the bucket's region"),
    OPTION_TEXT(config_options, encrypt_to, "encrypt-to", USAGE_TEXT, "KEY,...", NULL,
                "With --backup-to: age public keys to encrypt the archive to"),
    OPTION_FLAG(config_options, partitions, "partitions",
                "Shard the keys into partitions that have three replicas and split as they grow"),
    OPTION_TEXT(config_options, release, "release", USAGE_FILE, "FILE", NULL,
                "Embed this release tarball in the node bundles, which then install it"),
};
const struct usage_set config_options = OPTION_SET(config_options, option_rows);

struct setup {
    struct certs_options certs; /* of `config new`, with certs_dir as their directory */
    const char *directory;
    char certs_dir[PATH_TEXT_MAX + 1];
    char *text; /* of holdfast.conf; from malloc */
    size_t text_size;
    struct config config;
    struct file_set files;
    const char *release_path; /* of --release, or NULL */
    const char *s3_path;      /* of --s3-credentials-file, or NULL */
    struct bundle_release release;
    struct buffer s3; /* the credentials that the bundles install; empty: none */
    char *bundle;     /* the one that is being made; from malloc */
    size_t bundle_size;
};

static bool has_tls(const struct setup *s)
{
    return s->config.peer_tls.mode != TLS_OFF;
}

/* ---- files ----------------------------------------------------------------------------------------------- */

static void add_file(struct setup *s, const char *name, struct view content, mode_t mode)
{
    char path[CERTS_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/%s", s->directory, name);
    file_set_add_reported(&s->files, path, content, mode);
}

static void setup_free(struct setup *s)
{
    file_set_free(&s->files);
    bundle_release_free(&s->release);
    buffer_free(&s->s3);
    config_free(&s->config);
    free(s->text);
    mem_free(s);
}

/* ---- holdfast.conf --------------------------------------------------------------------------------------- */

/* False: a word of --nodes is no name. */
static bool print_members(const char *nodes, FILE *out)
{
    bool good = true;
    char *copy = mem_strdup(nodes), *rest = NULL;
    const char *before = "";
    fprintf(out, "members = (");
    for (const char *name = strtok_r(copy, ", ", &rest); good && name != NULL; name = strtok_r(NULL, ", ", &rest)) {
        good = text_is_name(name) && isalnum((unsigned char)name[0]);
        fprintf(out, "%s\"%s\"", before, name);
        before = ", ";
    }
    mem_free(copy);
    fprintf(out, ");\n");
    return good;
}

/* Prints a setting of a group, unless `value` is NULL. */
static void print_text(const char *key, const char *value, FILE *out)
{
    if (value == NULL) {
        return;
    }
    fprintf(out, "    %s = \"", key);
    for (const unsigned char *at = (const unsigned char *)value; *at != '\0'; at++) {
        fprintf(out, *at < ' ' || *at == '"' || *at == '\\' ? "\\x%02x" : "%c", *at);
    }
    fprintf(out, "\";\n");
}

static void print_backup(const struct setup *s, const struct config_options *options, FILE *out)
{
    fprintf(out, "\nbackup = {\n");
    print_text("to", options->backup_to, out);
    print_text("s3_endpoint", options->s3_endpoint, out);
    print_text("s3_region", options->s3_region, out);
    print_text("s3_credentials_file", s->s3_path != NULL ? S3_PATH : NULL, out);
    print_text("encrypt_to", options->encrypt_to, out);
    fprintf(out, "};\n");
}

/* Print holdfast.conf. False: a word of --nodes is no name. */
static bool print_config(const struct setup *s, const struct cli_arguments *a, FILE *out)
{
    const struct config_options *options = CLI_OPTIONS(a, config_options);
    fprintf(out, "# The same file serves all machines. holdfast.conf(5) explains every key.\ncluster = \"%s\";\n",
            options->cluster);
    if (options->dns != NULL) {
        fprintf(out, "discovery_dns = \"%s\";\nexpect = %" PRIu32 ";\n", options->dns, options->expect);
    } else if (!print_members(options->nodes, out)) {
        return false;
    }
    if (options->partitions) {
        fprintf(out, "\n# Three machines have each key. More machines help when the keys are divided: at 1 GiB, or by "
                     "holdfastctl partition split.\n"
                     "kv = { split_bytes = 1073741824; };\n"
                     "partitions = ({ name = \"main\"; replicas = 3; });\n");
    }
    if (options->insecure) {
        fprintf(out, "\n# Anyone who can reach the machines can read and write all data.\ninsecure = true;\n");
    } else {
        certs_print_groups(CLI_OPTIONS(a, certs_options), true, options->dns != NULL ? options->dns : "", out);
        fprintf(out, "\n# Permissions are enforced from the first request.\nauth = { required = true; };\n");
    }
    if (options->backup_to != NULL) {
        print_backup(s, options, out);
    }
    return true;
}

/* Returns NULL, or what is wrong with the options for backups. The configuration's own checks cover their values. */
static const char *check_backup_options(const struct setup *s, const struct config_options *options)
{
    bool to_s3 = options->backup_to != NULL && text_after(options->backup_to, CONFIG_S3_SCHEME) != NULL;
    if (options->backup_to != NULL && options->backup_to[0] == '\0') {
        return "--backup-to is empty; expected s3://BUCKET/PATH or an absolute path";
    }
    if (options->encrypt_to != NULL && (options->backup_to == NULL || options->encrypt_to[0] == '\0')) {
        return "--encrypt-to: expected age public keys, and --backup-to";
    }
    if (!to_s3 && (options->s3_endpoint != NULL || options->s3_region != NULL || s->s3_path != NULL)) {
        return "the --s3 options describe a bucket; expected --backup-to s3://BUCKET/PATH";
    }
    if (to_s3 && s->s3_path == NULL) {
        return "the machines need credentials for the bucket; expected --s3-credentials-file FILE";
    }
    return NULL;
}

/* Makes the text, and reads it as a node will. Returns NULL, or what is wrong with the command line. */
static const char *plan(struct setup *s, const struct cli_arguments *a, struct problem *problem)
{
    const struct config_options *options = CLI_OPTIONS(a, config_options);
    if (options->cluster == NULL || (options->nodes == NULL) == (options->dns == NULL)) {
        return "expected --cluster NAME, and either --nodes HOST,HOST,HOST or --dns NAME";
    }
    if (options->dns != NULL && (!text_is_name(options->dns) || !isalnum((unsigned char)options->dns[0]))) {
        return "--dns: expected a host name without a port";
    }
    if (options->dns == NULL && options->expect != CONFIG_EXPECT_MIN) {
        return "--expect counts the machines that DNS names; expected --dns";
    }
    if (!text_is_name(options->cluster)) {
        return "--cluster: expected letters, digits, '.', '_' and '-' only";
    }
    if (options->insecure && (options->tls || s->certs.hosts != NULL)) {
        return "--insecure creates no certificates; expected neither --tls nor --hosts";
    }
    const char *mistake = check_backup_options(s, options);
    if (mistake != NULL) {
        return mistake;
    }
    s->directory = a->word_count > 2 ? a->words[2] : options->cluster;
    if (snprintf(s->certs_dir, sizeof(s->certs_dir), "%s/certs", s->directory) > PATH_TEXT_MAX) {
        return "DIR is too long";
    }
    s->certs.directory = s->certs_dir;
    FILE *text = open_memstream(&s->text, &s->text_size);
    ASSERT(text != NULL);
    bool named = print_config(s, a, text);
    (void)fclose(text);
    if (!named) {
        return "--nodes: expected comma-separated host names or IPv4 addresses without ports";
    }
    return config_parse_declared("holdfast.conf", view_of(s->text, s->text_size), &s->config, problem) == OK
               ? NULL
               : problem->text;
}

/* ---- bundles --------------------------------------------------------------------------------------------- */

/*
 * Begins a bundle with its shell functions. `put MODE FILE` writes its input to a file, and keeps an existing file
 * under a name that ends in ~. It uses cat because uutils' install cannot replace a file from a pipe.
 *
 * bash reads a script from a pipe one byte at a time, which takes many seconds for a release. So it lets cat read the
 * rest. Other shells read ahead, so cat would get only a part.
 */
static FILE *begin_bundle(struct setup *s, const char *usage)
{
    FILE *out = open_memstream(&s->bundle, &s->bundle_size);
    ASSERT(out != NULL);
    fprintf(out,
            "#!/bin/sh\n# Made by holdfastctl config new, for the cluster %s.%s\n# Usage: %s\nset -eu\n"
            "case ${BASH_VERSION:+$-} in *s*) eval \"$(cat)\"; exit ;; esac\n"
            "put() { install --backup=numbered -m \"$1\" /dev/null \"$2\" && cat >\"$2\"; }\n"
            "refuse() { echo \"nothing was changed: $*\" >&2; exit 1; }\nmain() {\n",
            s->config.cluster, has_tls(s) || s->s3.size > 0 ? " It contains secrets." : "", usage);
    return out;
}

static void end_bundle(struct setup *s, const char *name, FILE *out)
{
    int closed = fclose(out);
    ASSERT(closed == 0);
    add_file(s, name, view_of(s->bundle, s->bundle_size), 0600);
    explicit_bzero(s->bundle, s->bundle_size);
    free(s->bundle);
}

/* Checks a member's certificate against the CA and the member's name, as that node will at its start. */
static enum err check_as_member(const struct setup *s, size_t member, const struct tls_context *context,
                                const struct tls_files *files, struct problem *problem)
{
    struct config *of_member = mem_dup(&s->config, sizeof(*of_member));
    of_member->node_index = member;
    enum err error = tls_context_check(context, files, of_member, problem);
    mem_free(of_member);
    return error;
}

/*
 * Whether the node or the user could work with these files. A bundle with an empty file or the wrong key must not
 * replace a good one.
 */
static bool are_usable(const struct setup *s, enum certs_kind kind, const char *name, const struct tls_files *files)
{
    struct problem problem = {""};
    struct tls_context context = {0};
    size_t member = config_member_find(&s->config, name);
    bool is_peer = kind == CERTS_NODE && member != SIZE_MAX && s->config.peer_tls.mode != TLS_OFF;
    enum err error = tls_context_create(files, is_peer ? TLS_FOR_PEERS : TLS_FOR_CALLING,
                                        is_peer ? &s->config.peer_tls : NULL, &context, &problem);
    if (error == OK && is_peer) {
        error = check_as_member(s, member, &context, files, &problem);
    }
    if (error != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    }
    tls_context_free(&context);
    return error == OK;
}

/* Lets the bundle write the files of a node or a user into the folder $to. */
static bool embed_certificates(const struct setup *s, enum certs_kind kind, const char *name, FILE *out)
{
    struct certs_place place;
    char list[CERTS_PATH_SIZE];
    certs_locate(s->certs_dir, kind, name, &place);
    (void)snprintf(list, sizeof(list), "%s/ca.crl", place.folder);
    if (!file_set_exists(&s->files, place.certificate)) {
        fprintf(stderr, "holdfastctl: %s is missing; see: holdfastctl certs %s --help\n", place.certificate,
                kind == CERTS_NODE ? "create" : "client");
        return false;
    }
    bool has_list = file_set_exists(&s->files, list);
    if (kind == CERTS_NODE && !has_list &&
        (s->config.peer_tls.crl_file[0] != '\0' || s->config.client_tls.crl_file[0] != '\0')) {
        fprintf(stderr, "holdfastctl: %s is missing; write it with: holdfastctl certs revoke --dir %s\n", list,
                s->certs_dir);
        return false;
    }
    struct tls_files files = {.paths = {place.certificate, place.key, place.ca, has_list ? list : NULL}};
    bool good = file_set_read(&s->files, &files) && are_usable(s, kind, name, &files);
    for (size_t i = 0; good && i < ARRAY_COUNT(files.paths) && files.paths[i] != NULL; i++) {
        struct view text = bytes_view(&files.contents[i]);
        ASSERT(text.size > 0);
        fprintf(out, "put %s \"$to%s\" <<'END'\n%.*s%sEND\n", i == TLS_KEY_FILE ? "600" : "644",
                strrchr(files.paths[i], '/'), (int)text.size, (const char *)text.data,
                text.data[text.size - 1] == '\n' ? "" : "\n");
    }
    tls_files_free(&files);
    return good;
}

/* node: NULL for any machine. */
static bool add_node_bundle(struct setup *s, const char *node)
{
    char name[MEMBER_NAME_MAX + 16], usage[3 * sizeof(name)];
    (void)snprintf(name, sizeof(name), "node%s%s.sh", node != NULL ? "-" : "", node != NULL ? node : "");
    (void)snprintf(usage, sizeof(usage), "ssh root@%s sh <%s%s", node != NULL ? node : "HOST", name,
                   node != NULL ? "" : ", or as user data of cloud-init");
    FILE *out = begin_bundle(s, usage);
    fprintf(out, "PATH=$PATH:/usr/local/bin\n" /* where the tar file installs; sudo and cloud-init may leave it out */
                 "[ \"$(id -u)\" = 0 ] || refuse 'run this as root'\n"
                 "[ ! -e " CONFIG_DATA_DIR "/raft.db ] || refuse '" CONFIG_DATA_DIR " has the data of a node'\n");
    bundle_release_print(&s->release, out);
    fprintf(out,
            "command -v holdfastd >/dev/null && id holdfast >/dev/null || refuse 'install holdfast first'\n"
            "install -d /etc/holdfast\nput 644 " CLI_CONFIG_DEFAULT " <<'END'\n%sEND\n",
            s->text);
    bool good = true;
    if (has_tls(s)) {
        fprintf(out, "to=" TLS_FOLDER "\ninstall -d \"$to\"\n");
        good = embed_certificates(s, CERTS_NODE, node != NULL ? node : CERTS_SHARED, out);
        fprintf(out, "chown -R holdfast: \"$to\"\n");
    }
    if (s->s3.size > 0) {
        fprintf(out, "put 600 " S3_PATH " <<'END'\n%.*sEND\nchown holdfast: " S3_PATH "\n", (int)s->s3.size,
                (const char *)s->s3.data);
    }
    fprintf(out, "zone=$(cloud-init query --format '{{ v1.availability_zone or \"\" }}' 2>/dev/null | tr -cd "
                 "'A-Za-z0-9._-') || true\n"
                 "[ -z \"$zone\" ] || echo \"" CONFIG_ZONE_VARIABLE "=$zone\" | put 644 " ENVIRONMENT "\n");
    fprintf(out,
            "holdfastd --check-config " CLI_CONFIG_DEFAULT
            "\nsystemctl enable holdfastd\nsystemctl restart holdfastd\n%s}\nmain\n",
            s->config.backup.to[0] != '\0' ? "systemctl enable --now holdfast-backup\n" : "");
    end_bundle(s, name, out);
    return good;
}

static bool add_operator_bundle(struct setup *s)
{
    FILE *out = begin_bundle(s, "sh operator.sh [DIR]");
    fprintf(out, "to=${1:-${XDG_CONFIG_HOME:-$HOME/.config}/holdfast}\n"
                 "[ ! -e \"$to/" CLI_USER_CONFIG "\" ] ||\n"
                 "    refuse \"$to/" CLI_USER_CONFIG
                 " exists; run sh operator.sh DIR, and set HOLDFASTCTL_CONFIG=DIR/" CLI_USER_CONFIG "\"\n"
                 "mkdir -p \"$to\"\n");
    bool good = !has_tls(s) || embed_certificates(s, CERTS_CLIENT, OPERATOR, out);
    fprintf(out, "put 644 \"$to/" CLI_USER_CONFIG "\" <<'END'\nendpoints = \"");
    const char *name = s->config.discovery_dns[0] != '\0' ? s->config.discovery_dns : s->config.peer_tls.shared_name;
    const char *dns = s->config.member_count == 0 && name[0] != '\0' ? name : NULL;
    if (dns != NULL) {
        fprintf(out, "%s%s:%d", has_tls(s) ? "https://" : "", dns, CONFIG_CLIENT_PORT);
    }
    if (dns != NULL && has_tls(s)) {
        fprintf(out, "\";\nserver_name = \"%s", s->config.peer_tls.shared_name);
    }
    for (size_t i = 0; i < MIN(s->config.member_count, ENDPOINTS_MAX); i++) {
        fprintf(out, "%s%s%s", i > 0 ? "," : "", has_tls(s) ? "https://" : "", s->config.members[i].client);
    }
    fprintf(out,
            "\";\n%sEND\necho \"wrote $to/" CLI_USER_CONFIG "; waiting for the cluster\"\n"
            "ask() { holdfastctl --config \"$to/" CLI_USER_CONFIG
            "\" --timeout 2s get / --prefix --count-only >/dev/null; }\n"
            "for try in $(seq " WAIT_TRIES "); do ask 2>/dev/null && return; sleep 1; done\nask\n}\nmain \"$@\"\n",
            has_tls(s) ? "cacert = \"ca.crt\";\ncert = \"client.crt\";\nkey = \"client.key\";\n" : "");
    end_bundle(s, "operator.sh", out);
    return good;
}

/* ---- commands -------------------------------------------------------------------------------------------- */

/* Reads the credentials for the bundles, from the option's file or else from the directory's copy. */
static bool read_s3_credentials(struct setup *s)
{
    char kept_path[CERTS_PATH_SIZE];
    struct problem problem = {""};
    if (strcmp(s->config.backup.s3_credentials_file, S3_PATH) != 0) {
        return true;
    }
    (void)snprintf(kept_path, sizeof(kept_path), "%s/" S3_NAME, s->directory);
    if (s3_credentials_extract(s->s3_path != NULL ? s->s3_path : kept_path, &s->s3, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        return false;
    }
    if (s->s3_path != NULL) {
        add_file(s, S3_NAME, view_of(s->s3.data, s->s3.size), 0600);
    }
    return true;
}

static bool add_bundles(struct setup *s)
{
    if (!read_s3_credentials(s) || !bundle_release_read(s->directory, s->release_path, &s->files, &s->release)) {
        return false;
    }
    bool good = s->config.member_count > 0 || add_node_bundle(s, NULL);
    for (size_t i = 0; good && i < s->config.member_count; i++) {
        good = add_node_bundle(s, s->config.members[i].name);
    }
    return good && add_operator_bundle(s);
}

static enum cli_exit write_directory(struct setup *s)
{
    struct stat facts;
    if (lstat(s->directory, &facts) == 0 || s->directory[0] == '\0') {
        fprintf(stderr, "holdfastctl: %s: %s; expected the name of a new directory as DIR\n", s->directory,
                strerror(s->directory[0] != '\0' ? EEXIST : ENOENT));
        return CLI_FAILED;
    }
    add_file(s, "holdfast.conf", view_of(s->text, s->text_size), 0644);
    bool good = !has_tls(s) || certs_create_all(&s->files, &s->certs, &s->config, OPERATOR);
    if (!good || !add_bundles(s) || !file_set_write(&s->files)) {
        return CLI_FAILED;
    }
    if (has_tls(s)) {
        fprintf(stderr, "Keep %s/ca.key secret; no node needs it. Next:\n", s->certs_dir);
    } else {
        fprintf(stderr, "With --insecure, anyone who can reach the machines can read and write all data. Next:\n");
    }
    for (size_t i = 0; i < s->config.member_count; i++) {
        const char *node = s->config.members[i].name;
        printf("ssh root@%s sh <%s/node-%s.sh\n", node, s->directory, node);
    }
    if (s->config.member_count == 0) {
        printf("ssh root@HOST sh <%s/node.sh   # on each machine, or as its user data\n", s->directory);
    }
    printf("sh %s/operator.sh\n", s->directory);
    return CLI_OK;
}

int command_config_new(const struct cli_arguments *arguments)
{
    struct setup *s = mem_zalloc(sizeof(*s));
    struct problem problem = {""};
    s->certs = *CLI_OPTIONS(arguments, certs_options);
    s->release_path = CLI_OPTIONS(arguments, config_options)->release;
    s->s3_path = CLI_OPTIONS(arguments, archive_options)->s3_credentials_file;
    const char *mistake = plan(s, arguments, &problem);
    int code = mistake != NULL ? cli_misuse(arguments, mistake) : CLI_USAGE;
    if (mistake == NULL && certs_check_hosts(s->certs.hosts)) {
        code = write_directory(s);
    }
    setup_free(s);
    return code;
}

/* Reads holdfast.conf. The bundles get it as a here-document, so it has to end with a line end, and must not end that
 * document. */
static bool read_directory(struct setup *s, struct problem *problem)
{
    char path[CERTS_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/holdfast.conf", s->directory);
    if (config_load_declared(path, &s->config, problem) != OK) {
        return false;
    }
    FILE *file = fopen(path, "re");
    ssize_t size = file != NULL ? getdelim(&s->text, &s->text_size, '\0', file) : -1;
    if (file != NULL) {
        (void)fclose(file);
    }
    if (size <= 0 || s->text[size - 1] != '\n' || strstr(s->text, "\nEND\n") != NULL) {
        problem_set(problem, "%s: expected a trailing newline, and no line that is only END", path);
    } else if (s->config.cluster[0] == '\0' || s->config.node[0] != '\0') {
        problem_set(problem, "%s is not a file for all machines; expected cluster, and no node", path);
    } else if (has_tls(s) && strcmp(s->config.peer_tls.cert_file, TLS_FOLDER "/node.crt") != 0) {
        problem_set(problem, "%s: peer_tls.cert_file is not where a bundle puts it; expected " TLS_FOLDER "/node.crt",
                    path);
    }
    return problem->text[0] == '\0';
}

int command_config_bundle(const struct cli_arguments *arguments)
{
    struct setup *s = mem_zalloc(sizeof(*s));
    struct problem problem = {""};
    s->directory = arguments->words[2];
    s->release_path = CLI_OPTIONS(arguments, config_options)->release;
    if (snprintf(s->certs_dir, sizeof(s->certs_dir), "%s/certs", s->directory) > PATH_TEXT_MAX) {
        problem_set(&problem, "DIR is too long");
    }
    bool good = problem.text[0] == '\0' && read_directory(s, &problem);
    if (!good) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    }
    good = good && add_bundles(s) && file_set_write(&s->files);
    setup_free(s);
    return good ? CLI_OK : CLI_FAILED;
}

int command_config_show(const struct cli_arguments *arguments)
{
    Holdfast__V1__GetConfigResponse *answer = NULL;
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, METHOD_GET_CONFIG, NULL, CLI_READ, &answer);
    cli_session_close(&session);
    if (code == CLI_OK && arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_bytes(&l, "text", cli_view(&answer->text));
        listing_text(&l, "restart_keys", NULL, answer->restart_keys);
        listing_text(&l, "apply_keys", NULL, answer->apply_keys);
        listing_end(&l);
    } else if (code == CLI_OK) {
        print_bytes(cli_view(&answer->text));
    }
    cli_free(answer);
    return code;
}

int command_config_from_etcd(const struct cli_arguments *arguments)
{
    char *const none[] = {NULL};
    char *const *flags = arguments->command != NULL ? arguments->command : none;
    flags += flags[0] != NULL && strcmp(basename(flags[0]), "etcd") == 0; /* a whole command line was pasted */
    struct dropin *d = dropin_create("holdfastctl");
    enum dropin_request request = DROPIN_START;
    const char *config = NULL;
    int code = CLI_OK;
    if (!dropin_read_flags(d, flags, &request)) {
        code = CLI_USAGE;
    } else if (request != DROPIN_START) {
        dropin_print_flags(stdout);
    } else if (dropin_read_rest(d, arguments->word_count > 2 ? arguments->words[2] : NULL) &&
               dropin_translate(d, &config)) {
        dropin_report(d, true);
        fputs(config, stdout);
    } else {
        code = CLI_FAILED;
    }
    dropin_free(d);
    return code;
}
