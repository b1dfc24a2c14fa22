/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resolv_conf.h: the system's resolver configuration, from /etc/resolv.conf, LOCALDOMAIN and RES_OPTIONS.
 *
 * c-ares can read it too, but misreads files that glibc accepts (docs/decisions/0051). So glibc's res_ninit supplies
 * the servers and options. Only the search list is read here, because res_ninit exposes at most six of its domains.
 */
#ifndef HOLDFAST_NET_RESOLV_CONF_H
#define HOLDFAST_NET_RESOLV_CONF_H

#include "socket.h"

#define RESOLV_CONF_SERVERS_MAX 3  /* the limit of glibc */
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
