/* SPDX-License-Identifier: Apache-2.0 */
/* resolv_conf.c: see resolv_conf.h. */
#include "resolv_conf.h"

#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEPARATORS       " \t\r\n,"
#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
#define LABEL_MAX        63 /* RFC 1035 §2.3.4 */

_Static_assert(RESOLV_CONF_SERVERS_MAX == MAXNS, "each of glibc's servers has a place");

/* A query to the unspecified address is answered from loopback, and c-ares drops responses from other senders. */
static void add_v4(struct resolv_conf *conf, struct sockaddr_in server)
{
    if (server.sin_addr.s_addr == htonl(INADDR_ANY)) {
        server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    }
    conf->servers[conf->server_count++] = (struct socket_address){.v4 = server, .size = sizeof(server)};
}

static void add_v6(struct resolv_conf *conf, struct sockaddr_in6 server)
{
    if (IN6_IS_ADDR_UNSPECIFIED(&server.sin6_addr)) {
        server.sin6_addr = in6addr_loopback;
    }
    if (!IN6_IS_ADDR_LINKLOCAL(&server.sin6_addr)) {
        server.sin6_scope_id = 0;
    } else if (server.sin6_scope_id == 0) {
        return; /* unreachable without an interface */
    }
    conf->servers[conf->server_count++] = (struct socket_address){.v6 = server, .size = sizeof(server)};
}

static void ask_glibc(struct resolv_conf *conf)
{
    struct __res_state state = {0};
    if (res_ninit(&state) != 0) {
        return;
    }
    for (int i = 0; i < state.nscount; i++) {
        if (state.nsaddr_list[i].sin_family == AF_INET) {
            add_v4(conf, state.nsaddr_list[i]);
        } else {
            add_v6(conf, *state._u._ext.nsaddrs[i]);
        }
    }
    conf->ndots = state.ndots;
    conf->tcp_only = (state.options & RES_USEVC) != 0;
    res_nclose(&state);
}

/* c-ares aborts the whole lookup when it reaches a malformed search domain. */
static bool is_domain(struct view name)
{
    for (size_t at = 0; at < name.size; at++) {
        size_t size = strspn((const char *)name.data + at, LABEL_CHARACTERS);
        at += size;
        if (size == 0 || size > LABEL_MAX || (at < name.size && name.data[at] != '.')) {
            return false;
        }
    }
    return name.size <= RESOLV_CONF_DOMAIN_MAX;
}

/* Replaces the search list, unless the text has no words. */
static void set_domains(struct resolv_conf *conf, const char *text, size_t limit)
{
    ASSERT(limit <= RESOLV_CONF_DOMAINS_MAX);
    for (size_t count = 0; count < limit;) {
        text += strspn(text, SEPARATORS);
        size_t size = strcspn(text, SEPARATORS "#;"), dot = text[0] == '.';
        if (size == 0) {
            return;
        }
        if (is_domain(view_of(text + dot, size - dot))) {
            (void)snprintf(conf->domains[count++], sizeof(conf->domains[0]), "%.*s", (int)(size - dot), text + dot);
        }
        conf->domain_count = count;
        text += size;
    }
}

static void read_search_list(struct resolv_conf *conf)
{
    FILE *file = fopen(_PATH_RESCONF, "re");
    if (file == NULL) {
        return;
    }
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, file) > 0) {
        struct view keyword = view_of(line, strcspn(line, SEPARATORS));
        if (view_equal(keyword, view_of_text("search"))) {
            set_domains(conf, line + keyword.size, RESOLV_CONF_DOMAINS_MAX);
        } else if (view_equal(keyword, view_of_text("domain"))) {
            set_domains(conf, line + keyword.size, 1);
        }
    }
    free(line);
    (void)fclose(file);
}

void resolv_conf_read(struct resolv_conf *out)
{
    *out = (struct resolv_conf){.ndots = 1};
    ask_glibc(out);
    if (out->server_count == 0) {
        add_v4(out, (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(NAMESERVER_PORT)});
    }
    const char *domains = getenv("LOCALDOMAIN");
    if (domains != NULL) {
        set_domains(out, domains[0] != '\0' ? domains : ".", RESOLV_CONF_DOMAINS_MAX);
    } else {
        read_search_list(out);
    }
}
