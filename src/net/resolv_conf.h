/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resolv_conf.h: parses /etc/resolv.conf and its overrides LOCALDOMAIN and RES_OPTIONS, following resolv.conf(5).
 *
 * c-ares has a parser of its own, but version 1.18 misreads files that glibc accepts, such as those with "search ." or
 * a link-local name server. glibc's res_ninit is no substitute, because it exposes only six search domains.
 */
#ifndef HOLDFAST_NET_RESOLV_CONF_H
#define HOLDFAST_NET_RESOLV_CONF_H

#include "socket.h"

#define RESOLV_CONF_SERVERS_MAX 8  /* glibc uses three */
#define RESOLV_CONF_DOMAINS_MAX 32 /* the limit of Kubernetes */
#define RESOLV_CONF_DOMAIN_MAX  253

struct resolv_conf {
    size_t server_count;                                    /* at least 1 */
    struct socket_address servers[RESOLV_CONF_SERVERS_MAX]; /* exactly the link-local IPv6 addresses have a scope id */
    size_t domain_count;
    char domains[RESOLV_CONF_DOMAINS_MAX][RESOLV_CONF_DOMAIN_MAX + 1]; /* the search list; "" is the root domain */
    int ndots;
    bool tcp_only; /* options use-vc */
};

/* Never fails: invalid and surplus entries are skipped, and an unreadable file counts as empty. */
void resolv_conf_read(struct resolv_conf *out);

#endif
