/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_check.c: checks relations between keys of the configuration, after each key was checked alone. The files of
 * other nodes cannot be checked here. The handshake between nodes finds differences.
 */
#include "config_internal.h"

#include "text.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

/* Five heartbeats, so that one lost packet or one late thread does not start an election. */
#define HEARTBEATS_PER_ELECTION_TIMEOUT 5

/* etcd's rule: time for a disk, and for an election that fails once. */
#define REQUEST_TIMEOUT_BASE_MS 5000

/* The line of the key. If the file does not have the group, line 0, which stands for the whole file. */
unsigned config_line_of(const struct config_lines *lines, const char *group, const char *key)
{
    for (size_t i = 0; i < config_key_count; i++) {
        if (strcmp(config_keys[i].group, group) == 0 && strcmp(config_keys[i].key, key) == 0) {
            return lines->keys[i];
        }
    }
    assert_failed("ASSERT", "the key is in the table", __FILE__, __LINE__);
}

bool address_is_unspecified(const char *address)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port;
    return address_split(address, host, sizeof(host), &port) == OK &&
           (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0);
}

/* The member's client address; "" if it is only the default for another node. That node announces its real one. */
static const char *known_client(const struct config *c, const struct config_member *m)
{
    char host[MEMBER_ADDRESS_MAX + 1], usual[MEMBER_ADDRESS_MAX + 1];
    uint16_t port;
    bool is_other = c->node[0] != '\0' && strcmp(m->name, c->node) != 0;
    bool is_default = address_split(m->peer, host, sizeof(host), &port) == OK &&
                      address_join(usual, host, CONFIG_CLIENT_PORT) && strcmp(usual, m->client) == 0;
    return is_other && is_default ? "" : m->client;
}

static enum err check_member(const struct config *c, size_t at, const struct config_lines *lines,
                             const struct config_problem *problem)
{
    const struct config_member *m = &c->members[at];
    unsigned line = lines->member[at];
    if (address_is_unspecified(m->peer) || address_is_unspecified(m->client)) {
        return config_refuse(problem, line,
                             "member \"%s\" has an address for all interfaces; expected one that others can connect "
                             "to",
                             m->name);
    }
    if (strcmp(m->peer, known_client(c, m)) == 0) {
        return config_refuse(problem, line, "member \"%s\" has peer and client address \"%s\"; expected two ports",
                             m->name, m->peer);
    }
    for (size_t i = 0; i < at; i++) {
        const struct config_member *other = &c->members[i];
        if (strcmp(m->name, other->name) == 0) {
            return config_refuse(problem, line, "member name \"%s\" is there twice; expected each name once", m->name);
        }
        const char *own[] = {m->peer, known_client(c, m)};
        for (size_t k = 0; k < ARRAY_COUNT(own) && own[k][0] != '\0'; k++) {
            if (strcmp(own[k], other->peer) == 0 || strcmp(own[k], known_client(c, other)) == 0) {
                return config_refuse(problem, line,
                                     "address \"%s\" of member \"%s\" is that of member \"%s\" too; "
                                     "expected each address once",
                                     own[k], m->name, other->name);
            }
        }
    }
    return OK;
}

static enum err check_members(struct config *c, const struct config_lines *lines, const struct config_problem *problem)
{
    for (size_t i = 0; i < c->member_count; i++) {
        enum err error = check_member(c, i, lines, problem);
        if (error != OK) {
            return error;
        }
    }
    c->node_index = c->node[0] != '\0' && c->member_count > 0 ? config_member_find(c, c->node) : 0;
    if (c->node_index == SIZE_MAX) {
        return config_refuse(problem, config_line_of(lines, "", "node"),
                             "node \"%s\" is not among the members; expected the name of one", c->node);
    }
    return OK;
}

/* Parses the words of `join` as addresses. */
static enum err check_join(struct config *c, const struct config_lines *lines, const struct config_problem *problem)
{
    unsigned line = config_line_of(lines, "", "join");
    const char *at = c->join_words;
    c->join_count = 0;
    for (;;) {
        char host[MEMBER_ADDRESS_MAX + 1];
        uint16_t port;
        at += strspn(at, " ,");
        size_t size = strcspn(at, " ,");
        if (size == 0) {
            break;
        }
        if (c->join_count == CONFIG_JOIN_MAX) {
            return config_refuse(problem, line, "join has more than %d addresses; expected no more than that",
                                 CONFIG_JOIN_MAX);
        }
        char *address = c->join[c->join_count];
        if (size <= MEMBER_ADDRESS_MAX) {
            memcpy(address, at, size);
            address[size] = '\0';
        }
        if (size > MEMBER_ADDRESS_MAX || address_split(address, host, sizeof(host), &port) != OK ||
            address_is_unspecified(address)) {
            return config_refuse(problem, line,
                                 "join address \"%.*s\" cannot be dialled; expected host:port or [IPv6]:port",
                                 (int)size, at);
        }
        c->join_count++;
        at += size;
    }
    if (c->bootstrap && c->join_count > 0) {
        return config_refuse(problem, line,
                             "bootstrap and join are both given; expected one: create a cluster, or join one");
    }
    return OK;
}

static enum err check_admit(struct config *c, const struct config_lines *lines, const struct config_problem *problem)
{
    c->admit_declared = strcmp(c->admit, "declared") == 0;
    if (c->admit[0] != '\0' && !c->admit_declared && strcmp(c->admit, "any") != 0) {
        return config_refuse(problem, config_line_of(lines, "membership", "admit"),
                             "membership.admit is \"%s\"; expected \"any\" or \"declared\"", c->admit);
    }
    return OK;
}

/* The form in which browsers name an origin: scheme://host:port and nothing after it. */
static bool is_origin(const char *word, size_t size)
{
    static const char between[] = "://";
    if ((size == 1 && word[0] == '*') || (size == 4 && memcmp(word, "null", 4) == 0)) {
        return true;
    }
    const char *host = memmem(word, size, between, strlen(between));
    if (host == NULL || host == word) {
        return false;
    }
    host += strlen(between);
    size_t left = size - (size_t)(host - word);
    return left > 0 && memchr(host, '/', left) == NULL;
}

/* Refuses words that no browser can send. Such a word would lock out all browsers without a visible reason. */
static enum err check_web(const struct config *c, const struct config_lines *lines,
                          const struct config_problem *problem)
{
    const struct {
        const char *key, *words, *expected;
    } lists[] = {
        {"hosts", c->web_hosts, "a host name, \"*.domain\" or \"*\""},
        {"origins", c->web_origins, "scheme://host:port without a path, or \"*\""},
    };
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        const char *at = lists[i].words;
        while (*(at += strspn(at, " ,")) != '\0') {
            size_t size = strcspn(at, " ,");
            bool good = i == 0 ? memchr(at, '/', size) == NULL : is_origin(at, size);
            if (!good) {
                return config_refuse(problem, config_line_of(lines, "web", lists[i].key),
                                     "web.%s has \"%.*s\"; expected %s", lists[i].key, (int)size, at,
                                     lists[i].expected);
            }
            at += size;
        }
    }
    return OK;
}

/* The name of SRV records has the form _service._proto.domain (RFC 2782). */
static enum err check_discovery(const struct config *c, const struct config_lines *lines,
                                const struct config_problem *problem)
{
    bool services = c->discovery_srv[0] != '\0';
    const char *key = services ? "discovery_srv" : "discovery_dns",
               *name = services ? c->discovery_srv : c->discovery_dns;
    unsigned line = config_line_of(lines, "", key);
    char with_port[CONFIG_WORDS_MAX + 8];
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port;
    if (name[0] == '\0') {
        return OK;
    }
    (void)snprintf(with_port, sizeof(with_port), "%s:1", name);
    bool is_host = address_split(with_port, host, sizeof(host), &port) == OK;
    if (services && (name[0] != '_' || strstr(name, "._") == NULL || !is_host)) {
        return config_refuse(problem, line,
                             "discovery_srv \"%s\" is not an SRV record name; expected _holdfast._tcp.DOMAIN", name);
    }
    if (!services && (!is_host || name[0] == '_' || name[0] == '[' || name[strspn(name, "0123456789.")] == '\0')) {
        return config_refuse(problem, line,
                             "discovery_dns \"%s\" is not a host name; expected one such as kv.example.org, without a "
                             "port",
                             name);
    }
    if (services && c->discovery_dns[0] != '\0') {
        return config_refuse(problem, line, "discovery_dns and discovery_srv are both given; expected one of them");
    }
    if (c->bootstrap) {
        return config_refuse(problem, line,
                             "bootstrap and %s are both given; expected one: create a cluster, or join one", key);
    }
    return OK;
}

static enum err check_expect(const struct config *c, const struct config_lines *lines,
                             const struct config_problem *problem)
{
    unsigned line = config_line_of(lines, "", "expect");
    if (c->expect == 0) {
        return OK;
    }
    if (c->expect < CONFIG_EXPECT_MIN) {
        return config_refuse(problem, line,
                             "expect is %" PRIu32 "; expected %d at least, or a list of members for a smaller cluster",
                             c->expect, CONFIG_EXPECT_MIN);
    }
    if (!config_discovers(c)) {
        return config_refuse(problem, line,
                             "expect counts the nodes that DNS names; expected discovery_dns or discovery_srv");
    }
    if (c->member_count > 1 || c->join_count > 0) {
        return config_refuse(problem, line, "expect and %s are both given; expected one way to find the other nodes",
                             c->join_count > 0 ? "join" : "a list of other members");
    }
    return OK;
}

#define LOWER_CASE_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define NAME_CHARACTERS       LOWER_CASE_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._-"

/* S3 servers differ in how they sign other characters, and clients remove "." and ".." from a path. */
static bool is_bucket_and_path(const char *text)
{
    size_t bucket = strcspn(text, "/");
    return bucket > 0 && bucket <= CONFIG_S3_BUCKET_MAX && text[strspn(text, NAME_CHARACTERS "/")] == '\0' &&
           text[0] != '.' && strstr(text, "/.") == NULL && strstr(text, "//") == NULL;
}

const char *config_archive_mistake(const char *location)
{
    const char *in_s3 = text_after(location, CONFIG_S3_SCHEME);
    if (in_s3 != NULL && !is_bucket_and_path(in_s3)) {
        return "is malformed; expected s3://BUCKET/PATH with names of letters, digits, '.', '_' and '-' "
               "that do not begin with '.'";
    }
    if (in_s3 == NULL && location[0] != '\0' && location[0] != '/') {
        return "is not a valid archive location; expected an absolute path or s3://BUCKET/PATH";
    }
    return NULL;
}

static bool is_endpoint(const char *text)
{
    const char *address = text_after(text, "https://");
    if (address == NULL) {
        address = text_after(text, "http://");
    }
    if (address == NULL) {
        return false;
    }
    size_t host = strspn(address, NAME_CHARACTERS ":[]");
    const char *rest = address + host;
    return host > 0 && (rest[0] == '\0' || strcmp(rest, "/") == 0);
}

/* Checks only the form. src/cli/backup/storage/age.c checks the checksum. */
static bool are_age_recipients(const char *at)
{
    const size_t recipient_size = 62;
    while (*(at += strspn(at, " ,")) != '\0') {
        if (strncmp(at, "age1", 4) != 0 || strspn(at, LOWER_CASE_AND_DIGITS) != recipient_size) {
            return false;
        }
        at += recipient_size;
    }
    return true;
}

/* The messages do not repeat the values, because a wrong one may be a secret. */
static enum err check_backup(const struct config_backup *b, const struct config_lines *lines,
                             const struct config_problem *problem)
{
    const char *to_mistake = config_archive_mistake(b->to), *from_mistake = config_archive_mistake(b->restore_from);
    const char *encryption = b->s3_server_side_encryption;
    bool kms = strcmp(encryption, "aws:kms") == 0 || strcmp(encryption, "aws:kms:dsse") == 0;
    const struct {
        bool wrong;
        const char *key, *text;
    } checks[] = {
        {to_mistake != NULL, "to", to_mistake},
        {from_mistake != NULL, "restore_from", from_mistake},
        {b->restore_at[0] != '\0' && b->restore_from[0] == '\0', "restore_at",
         "is not used; expected backup.restore_from"},
        {b->s3_endpoint[0] != '\0' && !is_endpoint(b->s3_endpoint), "s3_endpoint",
         "is malformed; expected https://HOST or http://HOST with an optional port, and without user or path"},
        {encryption[0] != '\0' && strcmp(encryption, "AES256") != 0 && !kms, "s3_server_side_encryption",
         "is unknown; expected \"AES256\", \"aws:kms\" or \"aws:kms:dsse\""},
        {b->s3_kms_key_id[0] != '\0' && !kms, "s3_kms_key_id",
         "is not used; expected backup.s3_server_side_encryption = \"aws:kms\""},
        {b->s3_kms_key_id[strspn(b->s3_kms_key_id, NAME_CHARACTERS ":/")] != '\0', "s3_kms_key_id",
         "is malformed; expected the id, alias or ARN of a key"},
        {!are_age_recipients(b->encrypt_to), "encrypt_to",
         "is malformed; expected public keys (age1...), as age-keygen -y prints them"},
        {b->user[0] != '\0' && b->password_file[0] == '\0', "user", "has no password; expected backup.password_file"},
        {b->user[0] == '\0' && b->password_file[0] != '\0', "password_file", "has no user; expected backup.user"},
        {b->cert_file[0] != '\0' && b->key_file[0] == '\0', "cert_file", "has no key; expected backup.key_file"},
        {b->cert_file[0] == '\0' && b->key_file[0] != '\0', "key_file",
         "has no certificate; expected backup.cert_file"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++) {
        if (checks[i].wrong) {
            return config_refuse(problem, config_line_of(lines, "backup", checks[i].key), "backup.%s %s", checks[i].key,
                                 checks[i].text);
        }
    }
    return OK;
}

/* A rule between two keys: `value` must not be below `least`. */
struct order {
    const char *group, *key;
    uint64_t value;
    const char *least_group, *least_key;
    uint64_t least;
    const char *why;
};

enum err config_check_sizes(const struct config *c, const struct config_lines *lines,
                            const struct config_problem *problem)
{
    const struct order orders[] = {
        {"raft", "window_bytes", c->raft.window_bytes, "raft", "append_bytes_max", c->raft.append_bytes_max,
         "one message must fit into the window"},
        {"raft", "uncommitted_bytes_max", c->raft.uncommitted_bytes_max, "client", "request_bytes_max",
         c->request_bytes_max, "one request must fit"},
        {"raft", "apply_bytes_max", c->raft.apply_bytes_max, "client", "request_bytes_max", c->request_bytes_max,
         "one request must fit"},
        {"client", "bytes_in_flight_max", c->client_bytes_in_flight_max, "client", "request_bytes_max",
         c->request_bytes_max, "one request must fit"},
        {"kv", "overlay_bytes_max", c->kv.overlay_bytes_max, "kv", "flush_bytes_max", c->kv.flush_bytes_max,
         "a batch stays in the overlay until it is written"},
        {"kv", "overlay_bytes_max", c->kv.overlay_bytes_max, "client", "request_bytes_max", c->request_bytes_max,
         "one request must fit"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(orders); i++) {
        const struct order *o = &orders[i];
        if (o->value < o->least) {
            unsigned line = config_line_of(lines, o->group, o->key);
            if (line == 0) { /* the file does not have this key, so the other one exceeds its default */
                line = config_line_of(lines, o->least_group, o->least_key);
            }
            return config_refuse(problem, line, "%s.%s is %" PRIu64 ", below %s.%s; expected %" PRIu64 " at least: %s",
                                 o->group, o->key, o->value, o->least_group, o->least_key, o->least, o->why);
        }
    }
    return OK;
}

static uint32_t heartbeat_max_ms(const struct config *c)
{
    return c->raft.election_timeout_ms / HEARTBEATS_PER_ELECTION_TIMEOUT;
}

uint32_t config_idle_heartbeat_ms(const struct config *c)
{
    uint32_t most_ms = heartbeat_max_ms(c);
    uint32_t automatic_ms = MIN(2 * c->raft.heartbeat_ms, most_ms);
    return c->raft.idle_heartbeat_ms != 0 ? c->raft.idle_heartbeat_ms : automatic_ms;
}

static enum err check_heartbeats(const struct config *c, const struct config_lines *lines,
                                 const struct config_problem *problem)
{
    if (c->raft.election_timeout_ms < HEARTBEATS_PER_ELECTION_TIMEOUT * c->raft.heartbeat_ms) {
        unsigned line = config_line_of(lines, "raft", "election_timeout_ms");
        if (line == 0) {
            line = config_line_of(lines, "raft", "heartbeat_ms");
        }
        return config_refuse(problem, line,
                             "raft.election_timeout_ms is %" PRIu32 " with a heartbeat of %" PRIu32
                             " ms; expected %d heartbeats at least",
                             c->raft.election_timeout_ms, c->raft.heartbeat_ms, HEARTBEATS_PER_ELECTION_TIMEOUT);
    }
    uint32_t idle_ms = config_idle_heartbeat_ms(c);
    uint32_t most_ms = heartbeat_max_ms(c);
    if (idle_ms < c->raft.heartbeat_ms || idle_ms > most_ms) {
        return config_refuse(problem, config_line_of(lines, "raft", "idle_heartbeat_ms"),
                             "raft.idle_heartbeat_ms is %" PRIu32 "; expected 0, or from heartbeat_ms (%" PRIu32
                             ") to a fifth of election_timeout_ms (%" PRIu32 ")",
                             idle_ms, c->raft.heartbeat_ms, most_ms);
    }
    return OK;
}

enum err config_check_listen(const struct config *c, const struct config_lines *lines,
                             const struct config_problem *problem)
{
    const char *const keys[] = {"listen_client", "listen_peer", "listen_metrics"};
    const char *lists[] = {c->listen_client, c->listen_peer, c->listen_metrics};
    struct {
        struct listen_address address;
        const char *key;
    } seen[ARRAY_COUNT(keys) * CONFIG_LISTEN_MAX + 1];
    for (size_t i = 0, count = 0; i < ARRAY_COUNT(keys); i++) {
        for (; config_listen_next(&lists[i], &seen[count].address); count++) {
            seen[count].key = keys[i];
            for (size_t k = 0; k < count; k++) {
                if (strcmp(seen[k].address.text, seen[count].address.text) == 0) {
                    return config_refuse(problem, config_line_of(lines, "", keys[i]),
                                         "%s has \"%s\", which %s has already; expected another port", keys[i],
                                         seen[k].address.text, seen[k].key);
                }
            }
        }
    }
    return OK;
}

enum err config_check(struct config *c, const struct config_lines *lines, const struct config_problem *problem)
{
    /* The first check that fails describes its problem, and the later ones do not run. */
    if (check_members(c, lines, problem) != OK || check_join(c, lines, problem) != OK ||
        check_discovery(c, lines, problem) != OK || check_expect(c, lines, problem) != OK ||
        check_heartbeats(c, lines, problem) != OK || check_admit(c, lines, problem) != OK ||
        config_check_tls(c, lines, problem) != OK || check_web(c, lines, problem) != OK ||
        check_backup(&c->backup, lines, problem) != OK || config_check_sizes(c, lines, problem) != OK) {
        return ERR_CONFIG;
    }
    if (c->request_timeout_ms == 0) {
        c->request_timeout_ms = REQUEST_TIMEOUT_BASE_MS + 2 * c->raft.election_timeout_ms;
    }
    return OK;
}
