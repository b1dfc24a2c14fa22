/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resolve.c: resolves names with c-ares. c-ares runs callbacks inside its own functions, and a channel must not be
 * destroyed in a callback. So callbacks only store the result, and `settle` closes the channel after c-ares has
 * returned.
 */
#include "resolve.h"

#include "resolv_conf.h"

#define CARES_NO_DEPRECATED /* Debian 12 lacks the interface for records that c-ares 1.28 prefers */
#include <ares.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <unistd.h>

#define US_PER_S          1000000
#define DNS_CLASS_IN      1        /* RFC 1035 §3.2.4 */
#define DNS_TYPE_SRV      33       /* RFC 2782 */
#define EDNS_ANSWER_BYTES 1232     /* RFC 6891; such a datagram needs no fragments on any path */
#define SCOPE_IDS_VERSION 0x011800 /* c-ares 1.24 added link-local name servers */

struct resolver {
    struct resolve_settings settings;
    ares_channel channel; /* NULL: no lookup */
    char host[RESOLVE_HOST_MAX + 1];
    uint16_t port;
    bool asked_alone; /* ask_alone was called for this lookup */
    bool answered;
    bool services_wanted; /* the lookup is for SRV records, not for addresses */
    struct resolve_answer answer;
    struct resolve_services *services; /* NULL before the first such lookup */
    /* Descriptors that the hook watches. They are all taken back at the end, even those that c-ares does not report. */
    size_t socket_count;
    int sockets[RESOLVE_SOCKETS_MAX];
    /* The channel's link-local name servers, if c-ares is too old to store their scope ids. */
    size_t scoped_count;
    struct sockaddr_in6 scoped[RESOLV_CONF_SERVERS_MAX];
};

_Static_assert(2 * RESOLV_CONF_SERVERS_MAX <= RESOLVE_SOCKETS_MAX, "each server may need a UDP and a TCP socket");

static void fail(struct resolver *r, int status)
{
    r->answered = true;
    r->answer.error = ERR_ADDRESS;
    r->answer.reason = ares_strerror(status);
    r->answer.count = 0;
    if (r->services != NULL) {
        r->services->error = ERR_ADDRESS;
        r->services->reason = r->answer.reason;
        r->services->count = 0;
    }
}

static void on_socket(void *context, ares_socket_t fd, int readable, int writable)
{
    struct resolver *r = context;
    size_t at = 0;
    while (at < r->socket_count && r->sockets[at] != fd) {
        at++;
    }
    bool known = at < r->socket_count;
    if (!readable && !writable) {
        if (known) {
            r->sockets[at] = r->sockets[--r->socket_count];
            r->settings.watch(r->settings.context, fd, false, false, false);
        }
        return;
    }
    if (!known) {
        if (r->socket_count == RESOLVE_SOCKETS_MAX) {
            return; /* the answer of that server is missed, and c-ares tries the next one after its timeout */
        }
        r->sockets[r->socket_count++] = fd;
    }
    r->settings.watch(r->settings.context, fd, !known, readable != 0, writable != 0);
}

static bool take_address(int family, const struct sockaddr *address, size_t size, uint16_t port,
                         struct socket_address *out)
{
    memset(out, 0, sizeof(*out));
    if (family == AF_INET && size == sizeof(out->v4)) {
        memcpy(&out->v4, address, sizeof(out->v4));
        out->v4.sin_port = htons(port);
        out->size = sizeof(out->v4);
        return true;
    }
    if (family == AF_INET6 && size == sizeof(out->v6)) {
        memcpy(&out->v6, address, sizeof(out->v6));
        out->v6.sin6_port = htons(port);
        out->size = sizeof(out->v6);
        return true;
    }
    return false;
}

/* False: the answer has no address. */
static bool take_addresses(struct resolver *r, const struct ares_addrinfo *found)
{
    r->answer.count = 0;
    for (const struct ares_addrinfo_node *node = found->nodes; node != NULL && r->answer.count < RESOLVE_ADDRESSES_MAX;
         node = node->ai_next) {
        if (take_address(node->ai_family, node->ai_addr, (size_t)node->ai_addrlen, r->port,
                         &r->answer.addresses[r->answer.count])) {
            r->answer.count++;
        }
    }
    r->answered = r->answer.count > 0;
    r->answer.error = OK;
    r->answer.reason = NULL;
    return r->answered;
}

static void on_answer(void *context, int status, int timeouts, struct ares_addrinfo *found)
{
    struct resolver *r = context;
    UNUSED(timeouts);
    /* after an answer or resolve_cancel this callback only ends the query */
    if (r->answered || status == ARES_EDESTRUCTION || status == ARES_ECANCELLED) {
        goto out;
    }
    if (status != ARES_SUCCESS) {
        fail(r, status);
    } else if (!take_addresses(r, found)) {
        fail(r, ARES_ENODATA);
    }
out:
    if (found != NULL) {
        ares_freeaddrinfo(found);
    }
}

/* An answer for one address family. If neither family has an address, on_answer reports that. */
static void on_answer_alone(void *context, int status, int timeouts, struct ares_addrinfo *found)
{
    struct resolver *r = context;
    UNUSED(timeouts);
    if (!r->answered && status == ARES_SUCCESS) {
        (void)take_addresses(r, found);
    }
    if (found != NULL) {
        ares_freeaddrinfo(found);
    }
}

/*
 * Some name servers never answer queries for IPv6 addresses. c-ares then withholds the IPv4 addresses until it has
 * asked every server several times. So when a lookup takes too long, each family is queried on its own, and the first
 * answer counts.
 */
static void ask_alone(struct resolver *r)
{
    static const int families[] = {AF_INET, AF_INET6};
    r->asked_alone = true;
    for (size_t i = 0; i < ARRAY_COUNT(families) && !r->answered; i++) {
        struct ares_addrinfo_hints hints = {.ai_family = families[i], .ai_socktype = SOCK_STREAM};
        ares_getaddrinfo(r->channel, r->host, NULL, &hints, on_answer_alone, r);
    }
}

static int compare_services(const struct resolve_service *a, const struct resolve_service *b)
{
    if (a->priority != b->priority) {
        return a->priority < b->priority ? -1 : 1;
    }
    if (a->weight != b->weight) {
        return a->weight > b->weight ? -1 : 1;
    }
    int names = strcmp(a->host, b->host);
    return names != 0 ? names : (int)a->port - (int)b->port;
}

/* Inserts a target into the sorted list, unless it is there already. A full list loses its last target. So the order in
 * the answer makes no difference. */
static void add_service(struct resolve_services *services, const char *host, uint16_t port, uint16_t priority,
                        uint16_t weight)
{
    /* The root, ".", means that the service does not exist. Port 0 cannot be dialled. */
    size_t host_size = strlen(host), at = 0;
    if (host_size == 0 || strcmp(host, ".") == 0 || host_size > RESOLVE_HOST_MAX || port == 0) {
        return;
    }
    struct resolve_service service = {.port = port, .priority = priority, .weight = weight};
    memcpy(service.host, host, host_size);
    while (at < services->count && compare_services(&services->items[at], &service) < 0) {
        at++;
    }
    if (at == RESOLVE_SERVICES_MAX || (at < services->count && compare_services(&services->items[at], &service) == 0)) {
        return;
    }
    services->count = MIN(services->count + 1, RESOLVE_SERVICES_MAX);
    memmove(&services->items[at + 1], &services->items[at], (services->count - at - 1) * sizeof(service));
    services->items[at] = service;
}

static void finish_services(struct resolver *r, int status)
{
    struct resolve_services *services = r->services;
    if (status == ARES_EDESTRUCTION || status == ARES_ECANCELLED) {
        return;
    }
    if (services->count == 0) {
        fail(r, status != ARES_SUCCESS ? status : ARES_ENODATA);
        return;
    }
    r->answered = true;
    services->error = OK;
    services->reason = NULL;
}

static void on_hosts(void *context, int status, int timeouts, struct ares_addrinfo *found)
{
    struct resolver *r = context;
    UNUSED(timeouts);
    for (const struct ares_addrinfo_node *node = found != NULL ? found->nodes : NULL; node != NULL;
         node = node->ai_next) {
        char host[NI_MAXHOST];
        if (getnameinfo(node->ai_addr, node->ai_addrlen, host, sizeof(host), NULL, 0, NI_NUMERICHOST) == 0) {
            add_service(r->services, host, r->port, 0, 0);
        }
    }
    if (found != NULL) {
        ares_freeaddrinfo(found);
    }
    finish_services(r, status);
}

static void on_services(void *context, int status, int timeouts, unsigned char *bytes, int size)
{
    struct resolver *r = context;
    struct ares_srv_reply *found = NULL;
    UNUSED(timeouts);
    if (status == ARES_SUCCESS) {
        status = ares_parse_srv_reply(bytes, size, &found);
    }
    for (const struct ares_srv_reply *item = found; item != NULL; item = item->next) {
        add_service(r->services, item->host, item->port, item->priority, item->weight);
    }
    if (found != NULL) {
        ares_free_data(found);
    }
    finish_services(r, status);
}

static void close_channel(struct resolver *r)
{
    if (r->channel != NULL) {
        ares_channel channel = r->channel;
        r->channel = NULL;
        ares_destroy(channel); /* returns its sockets through on_socket */
    }
    while (r->socket_count > 0) {
        r->settings.watch(r->settings.context, r->sockets[--r->socket_count], false, false, false);
    }
}

/* An IP address as text, perhaps with a zone. c-ares 1.18 queries a name server even for IPv4 addresses when both
 * families are wanted. libc with AI_NUMERICHOST never does. */
static bool take_literal(struct resolver *r, const char *host)
{
    struct addrinfo *found = NULL;
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    if (getaddrinfo(host, NULL, &hints, &found) != 0) {
        return false;
    }
    r->answer = (struct resolve_answer){.error = OK};
    r->answered = take_address(found->ai_family, found->ai_addr, found->ai_addrlen, r->port, &r->answer.addresses[0]);
    r->answer.count = 1;
    freeaddrinfo(found);
    return r->answered;
}

/* Call it after every call of c-ares: closes the channel of a finished lookup. */
static void settle(struct resolver *r)
{
    if (r->answered) {
        close_channel(r);
    }
}

struct resolver *resolve_create(const struct resolve_settings *settings)
{
    ASSERT(settings->watch != NULL);
    struct resolver *r = mem_zalloc(sizeof(*r));
    r->settings = *settings;
    return r;
}

void resolve_destroy(struct resolver **r)
{
    if (*r != NULL) {
        resolve_cancel(*r);
        mem_free((*r)->services);
        mem_free(*r);
        *r = NULL;
    }
}

/* Restores the scope id of a link-local name server. As in c-ares 1.34, the first entry for an address wins. */
static int scoped_connect(ares_socket_t fd, const struct sockaddr *address, ares_socklen_t size, void *context)
{
    struct resolver *r = context;
    struct socket_address to;
    ASSERT(r->scoped_count > 0 && size <= sizeof(to.v6));
    memcpy(&to.v6, address, size);
    for (size_t i = 0; address->sa_family == AF_INET6 && i < r->scoped_count; i++) {
        const struct sockaddr_in6 *server = &r->scoped[i];
        if (IN6_ARE_ADDR_EQUAL(&server->sin6_addr, &to.v6.sin6_addr)) {
            to.v6.sin6_scope_id = server->sin6_scope_id;
            break;
        }
    }
    return connect(fd, &to.any, size);
}

/* c-ares can only replace its socket functions as a set, so the next four just make the system call. */
static ares_socket_t plain_socket(int family, int type, int protocol, void *context)
{
    UNUSED(context);
    return socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
}

static int plain_close(ares_socket_t fd, void *context)
{
    UNUSED(context);
    return close(fd);
}

static ares_ssize_t plain_receive(ares_socket_t fd, void *data, size_t size, int flags, struct sockaddr *from,
                                  ares_socklen_t *from_size, void *context)
{
    UNUSED(context);
    return recvfrom(fd, data, size, flags, from, from_size);
}

static ares_ssize_t plain_send(ares_socket_t fd, const struct iovec *parts, int count, void *context)
{
    UNUSED(context);
    return writev(fd, parts, count);
}

/* Returns a c-ares status. The version is checked at run time, since the shared library may have been upgraded. */
static int set_servers(struct resolver *r, const struct resolv_conf *conf)
{
    static const struct ares_socket_functions functions = {plain_socket, plain_close, scoped_connect, plain_receive,
                                                           plain_send};
    char list[RESOLV_CONF_SERVERS_MAX * (SOCKET_ADDRESS_TEXT_MAX + sizeof(",%4294967295"))];
    size_t size = 0;
    int version = 0;
    (void)ares_version(&version);
    ASSERT(conf->server_count > 0);
    r->scoped_count = 0;
    for (size_t i = 0; i < conf->server_count; i++) {
        const struct socket_address *server = &conf->servers[i];
        char text[SOCKET_ADDRESS_TEXT_MAX + 1];
        socket_address_text(server, text, sizeof(text));
        size += (size_t)snprintf(list + size, sizeof(list) - size, "%s%s", i > 0 ? "," : "", text);
        bool has_scope = server->any.sa_family == AF_INET6 && server->v6.sin6_scope_id != 0;
        if (has_scope && version >= SCOPE_IDS_VERSION) {
            size += (size_t)snprintf(list + size, sizeof(list) - size, "%%%u", server->v6.sin6_scope_id);
        } else if (has_scope) {
            r->scoped[r->scoped_count++] = server->v6;
            ares_set_socket_functions(r->channel, &functions, r);
        }
        ASSERT(size < sizeof(list));
    }
    return ares_set_servers_ports_csv(r->channel, list);
}

/* False: there is no channel, and the answer says why. */
static bool open_channel(struct resolver *r)
{
    struct resolv_conf conf;
    resolv_conf_read(&conf);
    char *domains[RESOLV_CONF_DOMAINS_MAX];
    for (size_t i = 0; i < conf.domain_count; i++) {
        domains[i] = conf.domains[i];
    }
    char hosts_then_dns[] = "fb", no_file[] = "/dev/null"; /* c-ares takes pointers that are not const */
    struct ares_options options = {
        /* Without EDNS, Consul names only three machines. */
        .flags = ARES_FLAG_EDNS | (conf.tcp_only ? ARES_FLAG_USEVC : 0),
        .ednspsz = EDNS_ANSWER_BYTES,
        .timeout = (int)r->settings.timeout_ms,
        .tries = (int)r->settings.tries,
        .ndots = conf.ndots,
        .domains = domains,
        .ndomains = (int)conf.domain_count,
        .lookups = hosts_then_dns,
        .resolvconf_path = no_file,
        .sock_state_cb = on_socket,
        .sock_state_cb_data = r,
    };
    int given = ARES_OPT_FLAGS | ARES_OPT_EDNSPSZ | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_NDOTS |
                ARES_OPT_LOOKUPS | ARES_OPT_RESOLVCONF | ARES_OPT_SOCK_STATE_CB;
    if (conf.domain_count > 0) {
        given |= ARES_OPT_DOMAINS; /* otherwise c-ares searches the host name's domain, like glibc */
    }
    int status = ares_init_options(&r->channel, &options, given);
    if (status != ARES_SUCCESS) {
        r->channel = NULL;
        fail(r, status);
        return false;
    }
    const char *servers = r->settings.servers;
    status = servers != NULL ? ares_set_servers_ports_csv(r->channel, servers) : set_servers(r, &conf);
    if (status != ARES_SUCCESS) {
        fail(r, status);
        settle(r);
        return false;
    }
    return true;
}

void resolve_start(struct resolver *r, const char *host, uint16_t port)
{
    ASSERT(r->channel == NULL);
    r->answered = false;
    r->services_wanted = false;
    r->port = port;
    r->asked_alone = strlen(host) > RESOLVE_HOST_MAX; /* no name server knows such a long name */
    if (!r->asked_alone) {
        memcpy(r->host, host, strlen(host) + 1);
    }
    if (take_literal(r, host) || !open_channel(r)) {
        return;
    }
    struct ares_addrinfo_hints hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    ares_getaddrinfo(r->channel, host, NULL, &hints, on_answer, r);
    settle(r);
}

static bool begin_services(struct resolver *r)
{
    ASSERT(r->channel == NULL);
    r->answered = false;
    r->services_wanted = true;
    if (r->services == NULL) {
        r->services = mem_alloc(sizeof(*r->services));
    }
    r->services->count = 0;
    return open_channel(r);
}

void resolve_start_services(struct resolver *r, const char *name)
{
    if (begin_services(r)) {
        ares_search(r->channel, name, DNS_CLASS_IN, DNS_TYPE_SRV, on_services, r);
        settle(r);
    }
}

void resolve_start_hosts(struct resolver *r, const char *name, int family, uint16_t port)
{
    const struct ares_addrinfo_hints hints = {
        .ai_flags = ARES_AI_NOSORT, .ai_family = family, .ai_socktype = SOCK_STREAM};
    r->port = port;
    if (begin_services(r)) {
        ares_getaddrinfo(r->channel, name, NULL, &hints, on_hosts, r);
        settle(r);
    }
}

void resolve_cancel(struct resolver *r)
{
    close_channel(r);
    r->answered = false;
}

void resolve_ready(struct resolver *r, int fd, bool readable, bool writable)
{
    if (r->channel == NULL) {
        return;
    }
    ares_process_fd(r->channel, readable ? fd : ARES_SOCKET_BAD, writable ? fd : ARES_SOCKET_BAD);
    settle(r);
}

void resolve_tick(struct resolver *r)
{
    if (r->channel == NULL) {
        return;
    }
    ares_process_fd(r->channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
    if (!r->answered && !r->services_wanted && !r->asked_alone) {
        ask_alone(r);
    }
    settle(r);
}

uint64_t resolve_wait_us(struct resolver *r)
{
    if (r->channel == NULL) {
        return UINT64_MAX;
    }
    struct timeval wait = {0};
    if (ares_timeout(r->channel, NULL, &wait) == NULL) {
        return UINT64_MAX;
    }
    return (uint64_t)wait.tv_sec * US_PER_S + (uint64_t)wait.tv_usec;
}

bool resolve_take(struct resolver *r, struct resolve_answer *out)
{
    if (!r->answered || r->services_wanted) {
        return false;
    }
    *out = r->answer;
    r->answered = false;
    return true;
}

bool resolve_take_services(struct resolver *r, struct resolve_services *out)
{
    if (!r->answered || !r->services_wanted) {
        return false;
    }
    *out = *r->services;
    r->answered = false;
    return true;
}
