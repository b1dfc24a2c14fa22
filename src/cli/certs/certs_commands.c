/* SPDX-License-Identifier: Apache-2.0 */
/*
 * certs_commands.c: `holdfastctl certs`: a private CA in a directory (certs_files.h). Reports go to standard
 * error. Standard output has only lines for the configuration file or the shell. A command writes all its files or none
 * (file_set.h).
 */
#include "certs_commands.h"

#include "base/go_quote.h"
#include "certificate_facts.h"
#include "certs_files.h"
#include "certs_revoked.h"
#include "cli/commands.h"
#include "cli/options.h"
#include "cli/output/escape.h"
#include "cli/output/listing.h"

#include <stdlib.h>
#include <string.h>

#define CA_DAYS 3650 /* a new CA is valid this much longer than the certificates it signs */

static const struct usage_option option_rows[] = {
    OPTION_TEXT(certs_options, directory, "dir", USAGE_FILE, "DIR", "certs",
                "Directory that holds the CA and its certificates"),
    OPTION_COUNT(certs_options, days, "days", "N", 1, 36500, "365", "Validity period of new certificates"),
    OPTION_TEXT(certs_options, hosts, "hosts", USAGE_TEXT, "HOST,...", NULL,
                "Additional host names and IP addresses (SANs), such as a load balancer's"),
    OPTION_TEXT(certs_options, install_dir, "install-dir", USAGE_TEXT, "DIR", "/etc/holdfast/tls",
                "Certificate directory on the nodes, as used in the printed settings"),
    OPTION_CHOICE(certs_options, mode, "mode", "require|accept",
                  "TLS mode in the printed settings; start with accept on a running cluster"),
};
const struct usage_set certs_options = OPTION_SET(certs_options, option_rows);

struct authority {
    const struct certs_options *options;
    const char *only; /* `certs renew` renews only the certificate with this name; NULL: all */
    struct file_set files;
    struct certs_place place;
    struct certs_pair pair;
    X509_CRL *revoked; /* NULL: there is no list yet */
    size_t renewed;
};

static int64_t expires_s(const X509 *certificate)
{
    return x509_seconds(X509_get0_notAfter(certificate));
}

static void report(struct authority *ca, const char *what, const struct certs_place *place, const X509 *certificate)
{
    char date[X509_DATE_SIZE];
    file_set_report(&ca->files, "%s %s, valid until %s", what, place->certificate,
                    x509_date(expires_s(certificate), date));
}

static bool check_name(const char *name)
{
    bool good = name[0] != '\0' && name[0] != '.' && strlen(name) <= CERTS_NAME_MAX && strchr(name, '/') == NULL &&
                !go_quote_is_needed(view_of_text(name));
    if (!good) {
        fprintf(stderr,
                "holdfastctl: \"%s\" cannot name a certificate; expected 1 to %d bytes of text without \"/\" and "
                "without \".\" at the start\n",
                escape_line(name).text, CERTS_NAME_MAX);
    }
    return good;
}

/* ---- the CA ---------------------------------------------------------------------------------------------- */

static bool write_ca(struct authority *ca, const char *what)
{
    bool good = certs_write(&ca->files, &ca->place, &ca->pair, NULL);
    if (good) {
        report(ca, what, &ca->place, ca->pair.certificate);
    }
    return good;
}

/* cluster: create a CA for it if there is none; NULL: there must be one. */
static bool open_ca(struct authority *ca, const char *cluster, bool with_key)
{
    const char *directory = ca->options->directory;
    if (strlen(directory) > PATH_TEXT_MAX) {
        fprintf(stderr, "holdfastctl: --dir is too long; expected %d bytes at most\n", PATH_TEXT_MAX);
        return false;
    }
    certs_locate(directory, CERTS_CA, "", &ca->place);
    if (file_set_exists(&ca->files, ca->place.certificate) || file_set_exists(&ca->files, ca->place.key)) {
        bool good = certs_read(&ca->files, &ca->place, with_key, &ca->pair);
        if (good && X509_check_ca(ca->pair.certificate) == 0) {
            fprintf(stderr, "holdfastctl: %s is not the certificate of a CA\n", ca->place.certificate);
            return false;
        }
        return good && certs_read_list(&ca->files, ca->place.folder, &ca->revoked);
    }
    if (cluster == NULL) {
        fprintf(stderr,
                "holdfastctl: there is no CA in %s; specify its directory with --dir, or run: holdfastctl certs "
                "create -f FILE\n",
                directory);
        return false;
    }
    char name[CERTS_NAME_MAX + 1]; /* the number tells two CAs of one cluster apart */
    (void)snprintf(name, sizeof(name), "holdfast CA %.40s %08" PRIx32, cluster, (uint32_t)random_id());
    ca->pair = certs_issue(CERTS_CA, name, NULL, ca->options->days + CA_DAYS, NULL);
    return write_ca(ca, "created");
}

/*
 * Makes sure that the CA is valid for `days` from now, because a certificate is of no use after its CA expires. A
 * self-signed CA is extended. False: another CA has signed it, and it expires too early.
 */
static bool outlast(struct authority *ca, uint32_t days)
{
    if (expires_s(ca->pair.certificate) >= x509_seconds(NULL) + days * DAY_S) {
        return true;
    }
    if (X509_self_signed(ca->pair.certificate, 0) != 1) {
        fprintf(stderr, "holdfastctl: %s expires within %" PRIu32 " days; renew it with its issuer, or lower --days\n",
                ca->place.certificate, days);
        return false;
    }
    certs_extend_ca(&ca->pair, days + CA_DAYS);
    file_set_report(&ca->files,
                    "the CA would expire first and is extended; distribute its new ca.crt to all nodes and clients");
    return write_ca(ca, "renewed");
}

/* A node's name is a user with the role root (auth.required), so no client may get a certificate with that name. */
static bool is_name_free(const struct authority *ca, const struct certs_place *place)
{
    struct certs_place other;
    certs_locate(ca->options->directory, place->kind == CERTS_NODE ? CERTS_CLIENT : CERTS_NODE, place->name, &other);
    if (file_set_exists(&ca->files, place->certificate) || !file_set_exists(&ca->files, other.certificate)) {
        return true;
    }
    fprintf(stderr,
            "holdfastctl: %s exists, and a client with a node's name would have that node's permissions; choose "
            "another name\n",
            other.certificate);
    return false;
}

/* Issue a certificate. old: the one that it replaces, or NULL. */
static bool issue(struct authority *ca, const struct certs_place *place, GENERAL_NAMES *hosts, X509 *old)
{
    if (!check_name(place->name) || !is_name_free(ca, place) || !outlast(ca, ca->options->days)) {
        return false;
    }
    if (old != NULL) {
        certs_keep_replaced(&ca->files, ca->place.folder, old);
    }
    const char *what = file_set_exists(&ca->files, place->certificate) ? "renewed" : "created";
    struct certs_pair made = certs_issue(place->kind, place->name, hosts, ca->options->days, &ca->pair);
    bool good = certs_write(&ca->files, place, &made, ca->place.certificate);
    if (place->kind == CERTS_NODE && ca->revoked != NULL) {
        certs_write_list(&ca->files, place->folder, ca->revoked);
    }
    if (good) {
        report(ca, what, place, made.certificate);
    }
    certs_pair_free(&made);
    return good;
}

/* Whether an existing certificate can stay: it has its key, this CA has signed it, and it is neither expired nor
 * revoked. */
static bool is_current(const struct authority *ca, const struct certs_place *place, X509 *certificate)
{
    return certificate != NULL && file_set_exists(&ca->files, place->key) &&
           X509_verify(certificate, ca->pair.key) == 1 && expires_s(certificate) > x509_seconds(NULL) &&
           !certs_revoked_has(ca->revoked, certificate);
}

static int finish(struct authority *ca, bool good)
{
    certs_pair_free(&ca->pair);
    X509_CRL_free(ca->revoked);
    file_set_free(&ca->files);
    return good ? CLI_OK : CLI_FAILED;
}

/* ---- create ---------------------------------------------------------------------------------------------- */

static GENERAL_NAMES *hosts_of(const X509 *certificate)
{
    return certificate != NULL ? X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL) : NULL;
}

/* Add the hosts of a comma-separated list, which may be NULL. */
static bool add_hosts(GENERAL_NAMES *hosts, const char *list)
{
    bool good = true;
    char *copy = mem_strdup(list != NULL ? list : ""), *rest = NULL;
    for (char *host = strtok_r(copy, ", ", &rest); good && host != NULL; host = strtok_r(NULL, ", ", &rest)) {
        size_t size = strcspn(host, "%"); /* without the zone of an IPv6 address, and without the last dot of a name */
        host[size > 1 && host[size - 1] == '.' ? size - 1 : size] = '\0';
        good = certs_add_host(hosts, host);
        if (!good) {
            fprintf(stderr, "holdfastctl: \"%s\" is not a host; expected names and IP addresses without ports\n", host);
        }
    }
    mem_free(copy);
    return good;
}

static bool add_address(GENERAL_NAMES *hosts, const char *address)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    return address_split(address, host, sizeof(host), &port) == OK && add_hosts(hosts, host);
}

/*
 * Whether `hosts` is free of the names of other members. The peer port accepts a DNS name in a certificate as a
 * member's name, so such a certificate would let this member act as the other one.
 */
static bool names_no_other(const struct config *config, const struct config_member *member, const GENERAL_NAMES *hosts)
{
    for (const struct config_member *other = config->members; other < config->members + config->member_count; other++) {
        if (other != member && x509_hosts_name_node(hosts, other->name)) {
            fprintf(stderr,
                    "holdfastctl: with the host \"%s\" in its certificate, %s could act as that member; "
                    "expected a longer name or an IP address\n",
                    other->name, member->name);
            return false;
        }
    }
    return true;
}

static bool create_node(struct authority *ca, const struct config *config, const struct config_member *member)
{
    struct certs_place place;
    struct certs_pair old = {0};
    certs_locate(ca->options->directory, CERTS_NODE, member->name, &place);
    bool good = !file_set_exists(&ca->files, place.certificate) || certs_read(&ca->files, &place, false, &old);
    GENERAL_NAMES *hosts = hosts_of(old.certificate);
    if (hosts == NULL) {
        hosts = GENERAL_NAMES_new();
    }
    int before = sk_GENERAL_NAME_num(hosts);
    good = good && add_address(hosts, member->client) && add_address(hosts, member->peer) &&
           add_hosts(hosts, ca->options->hosts) && add_hosts(hosts, "localhost,127.0.0.1,::1") &&
           names_no_other(config, member, hosts);
    if (good && sk_GENERAL_NAME_num(hosts) == before && is_current(ca, &place, old.certificate)) {
        report(ca, "kept", &place, old.certificate);
    } else if (good) {
        good = issue(ca, &place, hosts, old.certificate);
    }
    GENERAL_NAMES_free(hosts);
    certs_pair_free(&old);
    return good;
}

static bool create_nodes(struct authority *ca, const struct config *config)
{
    struct config_member any = {.name = CERTS_SHARED};
    const char *shared_name = config->peer_tls.shared_name;
    if (shared_name[0] == '\0' && config->member_count == 0) {
        fprintf(stderr, "holdfastctl: the configuration names no node; expected members, or peer_tls.shared_name\n");
        return false;
    }
    bool good = shared_name[0] == '\0' || (certs_check_hosts(shared_name) && address_join(any.peer, shared_name, 1) &&
                                           address_join(any.client, shared_name, 1) && create_node(ca, config, &any));
    for (size_t i = 0; good && i < config->member_count; i++) {
        good = create_node(ca, config, &config->members[i]);
    }
    return good;
}

void certs_print_groups(const struct certs_options *options, bool with_list, const char *shared_name, FILE *out)
{
    const char *at = options->install_dir;
    for (int peers = 0; peers <= 1; peers++) {
        fprintf(out, "\n%s = {\n    mode = \"%s\";\n", peers ? "peer_tls" : "client_tls",
                options->mode == 0 ? "require" : "accept");
        fprintf(out,
                "    cert_file = \"%s/node.crt\";\n    key_file = \"%s/node.key\";\n    ca_file = \"%s/ca.crt\";\n", at,
                at, at);
        if (with_list) {
            fprintf(out, "    crl_file = \"%s/ca.crl\";\n", at);
        }
        if (peers && shared_name[0] != '\0') {
            fprintf(out, "    shared_name = \"%s\";\n", shared_name);
        }
        fprintf(out, "%s};\n",
                peers ? "" : "    client_certificates = \"require\"; # \"accept\": clients may come without one\n");
    }
}

bool certs_check_hosts(const char *list)
{
    GENERAL_NAMES *trial = GENERAL_NAMES_new();
    bool good = add_hosts(trial, list);
    GENERAL_NAMES_free(trial);
    return good;
}

bool certs_create_all(struct file_set *set, const struct certs_options *options, const struct config *config,
                      const char *user)
{
    struct authority ca = {.options = options, .files = *set};
    struct certs_place place;
    certs_locate(options->directory, CERTS_CLIENT, user, &place);
    bool good = open_ca(&ca, config->cluster, true);
    if (good) {
        ca.revoked = certs_revoked_create(&ca.pair);
        certs_revoked_sign(ca.revoked, &ca.pair);
        certs_write_list(&ca.files, ca.place.folder, ca.revoked);
        good = create_nodes(&ca, config) && issue(&ca, &place, NULL, NULL);
    }
    *set = ca.files;
    ca.files = (struct file_set){0};
    return finish(&ca, good) == CLI_OK;
}

int command_certs_create(const struct cli_arguments *arguments)
{
    struct problem problem = {""};
    struct config config;
    struct authority ca = {.options = CLI_OPTIONS(arguments, certs_options)};
    const char *path = arguments->file != NULL ? arguments->file : CLI_CONFIG_DEFAULT;
    if (!certs_check_hosts(ca.options->hosts)) {
        return CLI_USAGE;
    }
    if (strpbrk(ca.options->install_dir, "\"\\\n") != NULL) {
        return cli_misuse(arguments, "--install-dir: expected a path without quotes, backslashes or newlines");
    }
    if (config_load_declared(path, &config, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        return CLI_FAILED;
    }
    if (config.cluster[0] == '\0') {
        fprintf(stderr, "holdfastctl: %s has only partitions; expected cluster and members\n", path);
    }
    bool good = config.cluster[0] != '\0' && open_ca(&ca, config.cluster, true) && create_nodes(&ca, &config) &&
                file_set_write(&ca.files);
    if (good) {
        fprintf(stderr,
                "Keep %s secret; no node needs it. Copy the files in %s/nodes/NAME to %s on each machine,\n"
                "readable by the user that runs holdfastd. Add the same lines to every configuration file.\n",
                ca.place.key, ca.options->directory, ca.options->install_dir);
        certs_print_groups(ca.options, false, config.peer_tls.shared_name, stdout);
    }
    config_free(&config);
    return finish(&ca, good);
}

/* ---- client ---------------------------------------------------------------------------------------------- */

static void print_export(const char *variable, const char *path)
{
    char *whole = realpath(path, NULL);
    printf("export HOLDFASTCTL_%s='", variable);
    for (const char *at = whole != NULL ? whole : path; *at != '\0'; at++) {
        if (*at == '\'') {
            printf("'\\'");
        }
        putchar(*at);
    }
    printf("'\n");
    free(whole);
}

int command_certs_client(const struct cli_arguments *arguments)
{
    struct authority ca = {.options = CLI_OPTIONS(arguments, certs_options)};
    struct certs_place place;
    struct certs_pair old = {0};
    if (!check_name(arguments->words[2])) {
        return CLI_USAGE;
    }
    certs_locate(ca.options->directory, CERTS_CLIENT, arguments->words[2], &place);
    bool good = open_ca(&ca, NULL, true) &&
                (!file_set_exists(&ca.files, place.certificate) || certs_read(&ca.files, &place, false, &old));
    if (good && is_current(&ca, &place, old.certificate)) {
        report(&ca, "kept", &place, old.certificate);
    } else if (good) {
        good = issue(&ca, &place, NULL, old.certificate);
    }
    good = good && file_set_write(&ca.files);
    if (good) {
        print_export("CACERT", place.ca);
        print_export("CERT", place.certificate);
        print_export("KEY", place.key);
    }
    certs_pair_free(&old);
    return finish(&ca, good);
}

/* ---- renew, revoke, list --------------------------------------------------------------------------------- */

static bool renew(void *context, const struct certs_place *place)
{
    struct authority *ca = context;
    struct certs_pair old = {0};
    if (ca->only != NULL && strcmp(ca->only, place->name) != 0) {
        return true;
    }
    bool good = certs_read(&ca->files, place, false, &old);
    GENERAL_NAMES *hosts = hosts_of(old.certificate);
    if (good && ca->only == NULL && certs_revoked_has(ca->revoked, old.certificate)) {
        file_set_report(&ca->files, "left out %s, which is revoked", place->certificate);
    } else {
        good = good && issue(ca, place, hosts, old.certificate);
    }
    ca->renewed++;
    GENERAL_NAMES_free(hosts);
    certs_pair_free(&old);
    return good;
}

int command_certs_renew(const struct cli_arguments *arguments)
{
    struct authority ca = {.options = CLI_OPTIONS(arguments, certs_options),
                           .only = arguments->word_count > 2 ? arguments->words[2] : NULL};
    bool good = open_ca(&ca, NULL, true) && certs_visit(ca.options->directory, renew, &ca);
    if (good && ca.renewed == 0) {
        fprintf(stderr, "holdfastctl: %s has no such node or client; see: holdfastctl certs list\n",
                ca.options->directory);
        good = false;
    }
    return finish(&ca, good && file_set_write(&ca.files));
}

struct search {
    const struct file_set *files;
    const char *name;
    STACK_OF(X509) * found;
};

static bool collect(void *context, const struct certs_place *place)
{
    struct search *search = context;
    struct certs_pair pair = {0};
    return strcmp(place->name, search->name) != 0 ||
           (certs_read(search->files, place, false, &pair) && sk_X509_push(search->found, pair.certificate) > 0);
}

/* Revoke all certificates of this CA for a name, or the first one in a file. */
static bool revoke_all(struct authority *ca, const char *word)
{
    bool is_file = strchr(word, '/') != NULL;
    struct search search = {
        .files = &ca->files, .name = word, .found = is_file ? certs_read_all(&ca->files, word) : sk_X509_new_null()};
    bool good = is_file ? search.found != NULL
                        : certs_visit(ca->place.folder, collect, &search) &&
                              certs_read_replaced(&ca->files, ca->place.folder, search.found);
    size_t count = 0;
    for (int i = 0; good && i < (is_file ? 1 : sk_X509_num(search.found)); i++) {
        char date[X509_DATE_SIZE];
        X509 *certificate = sk_X509_value(search.found, i);
        char *name = x509_common_name(certificate);
        if ((is_file || (name != NULL && strcmp(name, word) == 0)) && X509_verify(certificate, ca->pair.key) == 1 &&
            X509_cmp(certificate, ca->pair.certificate) != 0) {
            if (!certs_revoked_has(ca->revoked, certificate)) {
                certs_revoked_add(ca->revoked, certificate);
            }
            file_set_report(&ca->files, "revoked the certificate of %s that ends on %s",
                            escape_line(name != NULL ? name : word).text, x509_date(expires_s(certificate), date));
            count++;
        }
        mem_free(name);
    }
    if (good && count == 0) {
        fprintf(stderr,
                "holdfastctl: the CA in %s has signed no certificate \"%s\"; expected a name from certs list, or a "
                "path with a /\n",
                ca->place.folder, word);
    }
    x509_free_all(search.found);
    return good && count > 0;
}

static bool hand_out_list(void *context, const struct certs_place *place)
{
    struct authority *ca = context;
    if (place->kind == CERTS_NODE) {
        certs_write_list(&ca->files, place->folder, ca->revoked);
    }
    return true;
}

int command_certs_revoke(const struct cli_arguments *arguments)
{
    struct authority ca = {.options = CLI_OPTIONS(arguments, certs_options)};
    if (!open_ca(&ca, NULL, true)) {
        return finish(&ca, false);
    }
    if (ca.revoked != NULL && X509_CRL_verify(ca.revoked, ca.pair.key) != 1) {
        fprintf(stderr, "holdfastctl: %s/ca.crl is the list of another CA; move it away\n", ca.place.folder);
        return finish(&ca, false);
    }
    ca.revoked = ca.revoked != NULL ? ca.revoked : certs_revoked_create(&ca.pair);
    if (arguments->word_count > 2 && !revoke_all(&ca, arguments->words[2])) {
        return finish(&ca, false);
    }
    certs_revoked_sign(ca.revoked, &ca.pair);
    certs_write_list(&ca.files, ca.place.folder, ca.revoked);
    bool good = certs_visit(ca.place.folder, hand_out_list, &ca) && file_set_write(&ca.files);
    if (good) {
        fprintf(stderr,
                "wrote %s/ca.crl, and a copy for each node. It takes effect on a node once you copy it there\n"
                "and set it as crl_file in client_tls and peer_tls.\n",
                ca.place.folder);
    }
    return finish(&ca, good);
}

struct overview {
    struct listing listing;
    const struct authority *ca;
};

static bool list(void *context, const struct certs_place *place)
{
    struct overview *overview = context;
    struct listing *l = &overview->listing;
    struct certs_pair pair = {0};
    char date[X509_DATE_SIZE];
    bool good = certs_read(&overview->ca->files, place, false, &pair);
    if (good) {
        char *name = x509_common_name(pair.certificate);
        listing_row(l);
        listing_text(l, "kind", "KIND", certs_kind_word(place->kind));
        listing_text(l, "name", "NAME", name != NULL ? name : "");
        listing_text(l, "expires", "EXPIRES", x509_date(expires_s(pair.certificate), date));
        listing_value(l, "days", "DAYS", "%" PRId64, (expires_s(pair.certificate) - x509_seconds(NULL)) / DAY_S);
        listing_flag(l, "revoked", "REVOKED", certs_revoked_has(overview->ca->revoked, pair.certificate));
        listing_text(l, "file", "FILE", place->certificate);
        listing_close(l);
        mem_free(name);
    }
    certs_pair_free(&pair);
    return good;
}

int command_certs_list(const struct cli_arguments *arguments)
{
    struct authority ca = {.options = CLI_OPTIONS(arguments, certs_options)};
    if (!open_ca(&ca, NULL, false)) {
        return finish(&ca, false);
    }
    struct overview all = {.listing = {.json = arguments->output == OUTPUT_JSON}, .ca = &ca};
    listing_array(&all.listing, NULL);
    bool good = list(&all, &ca.place) && certs_visit(ca.options->directory, list, &all);
    listing_end(&all.listing);
    return finish(&ca, good);
}
