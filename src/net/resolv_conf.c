/* SPDX-License-Identifier: Apache-2.0 */
/* resolv_conf.c: parses the system's resolver configuration. */
#include "resolv_conf.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEPARATORS       " \t\r\n,"
#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
#define LABEL_MAX        63 /* RFC 1035 §2.3.4 */
#define NDOTS_MAX        15
#define WORD_SIZE        (RESOLV_CONF_DOMAIN_MAX + 1)

/* Copies the next word and advances *text. Overlong words are skipped. Returns false at the end or at a comment. */
static bool next_word(const char **text, char word[WORD_SIZE])
{
    size_t size;
    do {
        *text += strspn(*text, SEPARATORS);
        size = strcspn(*text, SEPARATORS "#;");
        *text += size;
    } while (size >= WORD_SIZE);
    memcpy(word, *text - size, size);
    word[size] = '\0';
    return size > 0;
}

static void add_server(struct resolv_conf *conf, const char *text)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_DGRAM};
    struct addrinfo *found = NULL;
    if (conf->server_count == RESOLV_CONF_SERVERS_MAX || getaddrinfo(text, "53", &hints, &found) != 0) {
        return;
    }
    struct socket_address server = {.size = found->ai_addrlen};
    ASSERT(server.size <= sizeof(server.v6));
    memcpy(&server.v6, found->ai_addr, server.size);
    freeaddrinfo(found);

    /* A query to the unspecified address is answered from loopback, and c-ares drops responses from other senders. */
    if (server.any.sa_family == AF_INET) {
        if (server.v4.sin_addr.s_addr == htonl(INADDR_ANY)) {
            server.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        }
    } else if (!IN6_IS_ADDR_LINKLOCAL(&server.v6.sin6_addr)) {
        server.v6.sin6_scope_id = 0;
        if (IN6_IS_ADDR_UNSPECIFIED(&server.v6.sin6_addr)) {
            server.v6.sin6_addr = in6addr_loopback;
        }
    } else if (server.v6.sin6_scope_id == 0) {
        return; /* unreachable without an interface */
    }
    conf->servers[conf->server_count++] = server;
}

/* glibc ignores a zone that does not apply, as in 2001:db8::1%eth0, whereas getaddrinfo rejects it. */
static void add_servers(struct resolv_conf *conf, const char *text)
{
    char word[WORD_SIZE];
    while (next_word(&text, word)) {
        size_t before = conf->server_count;
        add_server(conf, word);
        if (conf->server_count == before) {
            word[strcspn(word, "%")] = '\0';
            add_server(conf, word);
        }
    }
}

/* c-ares aborts the whole lookup when it reaches a malformed search domain. */
static bool is_domain(const char *text)
{
    while (*text != '\0') {
        size_t size = strspn(text, LABEL_CHARACTERS);
        if (size == 0 || size > LABEL_MAX) {
            return false;
        }
        text += text[size] == '.' ? size + 1 : size;
    }
    return true;
}

static void set_domains(struct resolv_conf *conf, const char *text, size_t limit)
{
    ASSERT(limit <= RESOLV_CONF_DOMAINS_MAX);
    char word[WORD_SIZE];
    size_t count = 0;
    while (count < limit && next_word(&text, word)) {
        const char *domain = word[0] == '.' ? word + 1 : word;
        if (is_domain(domain)) {
            memcpy(conf->domains[count++], domain, strlen(domain) + 1);
        }
        conf->domain_count = count; /* inside the loop, because a line without words keeps the previous list */
    }
}

static void set_options(struct resolv_conf *conf, const char *text)
{
    static const char prefix[] = "ndots:";
    char word[WORD_SIZE];
    while (next_word(&text, word)) {
        if (strncmp(word, prefix, strlen(prefix)) == 0) {
            unsigned long ndots = strtoul(word + strlen(prefix), NULL, 10);
            conf->ndots = (int)MIN(ndots, NDOTS_MAX);
        } else if (strcmp(word, "use-vc") == 0) {
            conf->tcp_only = true;
        }
    }
}

static void parse_line(struct resolv_conf *conf, const char *line)
{
    char keyword[WORD_SIZE];
    if (strspn(line, SEPARATORS) > 0 || !next_word(&line, keyword)) {
        return; /* a keyword must start its line */
    }
    if (strcmp(keyword, "nameserver") == 0) {
        add_servers(conf, line);
    } else if (strcmp(keyword, "search") == 0) {
        set_domains(conf, line, RESOLV_CONF_DOMAINS_MAX);
    } else if (strcmp(keyword, "domain") == 0) {
        set_domains(conf, line, 1);
    } else if (strcmp(keyword, "options") == 0) {
        set_options(conf, line);
    }
}

void resolv_conf_read(struct resolv_conf *out)
{
    *out = (struct resolv_conf){.ndots = 1};
    FILE *file = fopen("/etc/resolv.conf", "re");
    if (file != NULL) {
        char *line = NULL;
        size_t capacity = 0;
        while (getline(&line, &capacity, file) > 0) {
            parse_line(out, line);
        }
        free(line);
        (void)fclose(file);
    }
    const char *domains = getenv("LOCALDOMAIN"), *options = getenv("RES_OPTIONS");
    if (domains != NULL) {
        set_domains(out, domains[0] != '\0' ? domains : ".", RESOLV_CONF_DOMAINS_MAX);
    }
    if (options != NULL) {
        set_options(out, options);
    }
    if (out->server_count == 0) {
        out->servers[out->server_count++] = (struct socket_address){
            .v4 = {.sin_family = AF_INET, .sin_port = htons(53), .sin_addr = {htonl(INADDR_LOOPBACK)}},
            .size = sizeof(struct sockaddr_in)};
    }
}
