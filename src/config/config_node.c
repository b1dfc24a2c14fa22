/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_node.c: fills in the keys that differ from node to node, so that one file serves all machines. Read
 * config_node_complete first. This is the only file of the folder that looks at the machine: at its environment, its
 * host name and its addresses. It does so only for keys that the file leaves out. Looking up a name may block.
 *
 * The default listen address of a port depends on what protects it:
 *  - A port that requires certificates listens on all interfaces.
 *  - Any other port listens only on the address of the member. So a public interface of the machine stays closed.
 *
 * Debian's /etc/hosts gives the machine's own name the address 127.0.1.1, which other machines cannot reach. The node
 * then listens on the address from which it reaches the other nodes. Clients on this machine get the loopback address,
 * too.
 *
 * The default data_dir does not contain the node's name. A machine that takes another name by mistake then finds the
 * wrong identity there, and does not start. With a directory for each name it would start empty.
 */
#include "config_internal.h"
#include "text.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define HOST_SIZE (MEMBER_ADDRESS_MAX + 1)
#define DECIDE                                 \
    "expected node = \"NAME\"; in this file, " \
    "or the name in the environment variable " CONFIG_NODE_VARIABLE

/* Changes the code of a refusal to ERR_NOT_FOUND. That tells the caller that the same file may work later, when the
 * network or a name server has come up. */
static enum err refuse_for_now(enum err refusal)
{
    ASSERT(refusal == ERR_CONFIG);
    return ERR_NOT_FOUND;
}

/* ---- addresses ---------------------------------------------------------------------------------------- */

/* Returns the port. `address` has been checked. */
static uint16_t host_of(const char *address, char host[HOST_SIZE])
{
    uint16_t port = 0;
    enum err error = address_split(address, host, HOST_SIZE, &port);
    ASSERT(error == OK);
    return port;
}

bool address_join(char out[MEMBER_ADDRESS_MAX + 1], const char *host, uint16_t port)
{
    bool v6 = strchr(host, ':') != NULL;
    int size = snprintf(out, MEMBER_ADDRESS_MAX + 1, v6 ? "[%s]:%u" : "%s:%u", host, port);
    return size <= MEMBER_ADDRESS_MAX;
}

bool address_complete(char address[MEMBER_ADDRESS_MAX + 1], uint16_t port)
{
    char host[HOST_SIZE], with_port[MEMBER_ADDRESS_MAX + 1];
    uint16_t found = 0;
    if (address_split(address, host, sizeof(host), &found) == OK) {
        return true;
    }
    bool is_number = address[strspn(address, "0123456789")] == '\0';
    if (is_number || snprintf(with_port, sizeof(with_port), "%s:%u", address, port) > MEMBER_ADDRESS_MAX ||
        address_split(with_port, host, sizeof(host), &found) != OK) {
        return false;
    }
    text_copy(address, MEMBER_ADDRESS_MAX + 1, with_port);
    return true;
}

static bool is_ip_address(const char *host)
{
    struct in_addr v4;
    return strchr(host, ':') != NULL || inet_pton(AF_INET, host, &v4) == 1;
}

/* NULL: the host is unknown, or no name server has answered. Free the list with freeaddrinfo. */
static struct addrinfo *look_up(const char *address)
{
    char host[HOST_SIZE], service[8];
    (void)snprintf(service, sizeof(service), "%u", host_of(address, host));
    const struct addrinfo hints = {.ai_flags = AI_NUMERICSERV, .ai_socktype = SOCK_DGRAM};
    struct addrinfo *found = NULL;
    return getaddrinfo(host, service, &hints, &found) == 0 ? found : NULL;
}

/* The bytes of an IP address; empty for any other kind. */
static struct view ip_of(const struct sockaddr *address)
{
    const uint8_t *bytes = (const uint8_t *)address;
    if (address != NULL && address->sa_family == AF_INET) {
        return view_of(bytes + offsetof(struct sockaddr_in, sin_addr), sizeof(struct in_addr));
    }
    if (address != NULL && address->sa_family == AF_INET6) {
        return view_of(bytes + offsetof(struct sockaddr_in6, sin6_addr), sizeof(struct in6_addr));
    }
    return view_of(NULL, 0);
}

static bool is_loopback(const struct sockaddr *address)
{
    struct view ip = ip_of(address);
    return ip.size == sizeof(struct in_addr) ? ip.data[0] == IN_LOOPBACKNET
                                             : view_equal(ip, view_of(&in6addr_loopback, sizeof(in6addr_loopback)));
}

/* ---- which member this machine is ----------------------------------------------------------------------- */

enum match { MATCH_NONE, MATCH_ADDRESS, MATCH_SHORT_NAME, MATCH_NAME };

/* "a" is a short form of "a.example.org". But "a.example.org" and "a.example.com" are two machines. */
static enum match match_name(const char *name, const char *host_name)
{
    size_t size = strcspn(name, ".");
    if (strcasecmp(name, host_name) == 0) {
        return MATCH_NAME;
    }
    bool same = size == strcspn(host_name, ".") && strncasecmp(name, host_name, size) == 0;
    return same && (name[size] == '\0' || host_name[size] == '\0') && !is_ip_address(name) ? MATCH_SHORT_NAME
                                                                                           : MATCH_NONE;
}

static enum match match_address(const struct config_member *member, const struct ifaddrs *interfaces)
{
    bool local = false;
    struct addrinfo *found = look_up(member->peer);
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        local = local || is_loopback(at->ai_addr);
        for (const struct ifaddrs *own = interfaces; own != NULL; own = own->ifa_next) {
            local = local || view_equal(ip_of(own->ifa_addr), ip_of(at->ai_addr));
        }
    }
    if (found != NULL) {
        freeaddrinfo(found);
    }
    return local ? MATCH_ADDRESS : MATCH_NONE;
}

/* Fills matches[member_count], and returns the best of them. Names are looked up only if none is that of the
 * machine. */
static enum match match_members(const struct config *c, const char *host_name, enum match *matches)
{
    enum match best = MATCH_NONE;
    for (size_t i = 0; i < c->member_count; i++) {
        char host[HOST_SIZE];
        (void)host_of(c->members[i].peer, host);
        enum match by_name = match_name(c->members[i].name, host_name), by_host = match_name(host, host_name);
        matches[i] = MAX(by_name, by_host);
        best = MAX(matches[i], best);
    }
    struct ifaddrs *interfaces = NULL;
    if (best != MATCH_NONE || getifaddrs(&interfaces) != 0) {
        return best;
    }
    for (size_t i = 0; i < c->member_count; i++) {
        matches[i] = match_address(&c->members[i], interfaces);
        best = MAX(matches[i], best);
    }
    freeifaddrs(interfaces);
    return best;
}

/* Sets c->node to the one member that is this machine. */
static enum err find_on_machine(struct config *c, unsigned line, const struct config_problem *at)
{
    char host_name[HOST_SIZE] = "";
    (void)gethostname(host_name, sizeof(host_name) - 1);
    enum match matches[MEMBERS_MAX];
    enum match best = match_members(c, host_name, matches);
    struct buffer names = {0};
    size_t count = 0;
    for (size_t i = 0; i < c->member_count; i++) {
        if (matches[i] == best) { /* all members, if none matches */
            buffer_append(&names, ", ", count++ > 0 ? 2 : 0);
            buffer_append(&names, c->members[i].name, strlen(c->members[i].name));
            text_copy(c->node, sizeof(c->node), c->members[i].name);
        }
    }
    int size = (int)MIN(names.size, sizeof(at->problem->text) / 2);
    enum err error = OK;
    if (best == MATCH_NONE) {
        error =
            config_refuse(at, line, "no member (%.*s) has this machine's name \"%s\" or one of its addresses; " DECIDE,
                          size, (const char *)names.data, host_name);
    } else if (count > 1) {
        error = config_refuse(at, line, "several members (%.*s) have %s of this machine, \"%s\"; " DECIDE, size,
                              (const char *)names.data, best == MATCH_ADDRESS ? "an address" : "the name", host_name);
    }
    buffer_free(&names);
    return best == MATCH_NONE ? refuse_for_now(error) : error;
}

/* Sets c->node and c->node_index, for a file without `node`. */
static enum err find_member(struct config *c, unsigned line, const struct config_problem *at)
{
    const char *name = getenv(CONFIG_NODE_VARIABLE);
    if (name == NULL || name[0] == '\0') {
        enum err error = find_on_machine(c, line, at);
        if (error != OK) {
            return error;
        }
        name = c->node;
    }
    c->node_index = config_member_find(c, name);
    if (c->node_index == SIZE_MAX) {
        return config_refuse(at, line,
                             CONFIG_NODE_VARIABLE " \"%s\" is not among the members; expected the name of one", name);
    }
    memcpy(c->node, c->members[c->node_index].name, sizeof(c->node));
    return OK;
}

/* ---- where it listens ------------------------------------------------------------------------------------- */

const char *address_all_interfaces(void)
{
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return "0.0.0.0";
    }
    (void)close(fd);
    return "::";
}

/* Is it a name that means a loopback address on this machine, and probably another address on the others? */
static bool is_loopback_only_here(const char *address)
{
    char host[HOST_SIZE];
    (void)host_of(address, host);
    struct addrinfo *found = is_ip_address(host) || strcasecmp(host, "localhost") == 0 ? NULL : look_up(address);
    if (found == NULL) {
        return false;
    }
    bool loopback = is_loopback(found->ai_addr);
    freeaddrinfo(found);
    return loopback;
}

enum route { ROUTE_LOOPBACK, ROUTE_UNKNOWN, ROUTE_FOUND };

/* ROUTE_FOUND: `host` is this machine's address on the way to the other one. Connecting a UDP socket sends nothing. */
static enum route route_to(const char *address, char host[HOST_SIZE])
{
    struct addrinfo *found = look_up(address);
    if (found == NULL) {
        return ROUTE_UNKNOWN;
    }
    struct sockaddr_storage own;
    socklen_t size = sizeof(own);
    enum route route = is_loopback(found->ai_addr) ? ROUTE_LOOPBACK : ROUTE_UNKNOWN;
    int fd = route == ROUTE_UNKNOWN ? socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    if (fd >= 0) {
        if (connect(fd, found->ai_addr, found->ai_addrlen) == 0 &&
            getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
            getnameinfo((struct sockaddr *)&own, size, host, HOST_SIZE, NULL, 0, NI_NUMERICHOST) == 0) {
            route = ROUTE_FOUND;
        }
        (void)close(fd);
    }
    freeaddrinfo(found);
    return route;
}

/* As route_to, for the first other node that has a route. ROUTE_LOOPBACK: the whole cluster is on this machine. */
static enum route route_to_others(const struct config *c, char host[HOST_SIZE])
{
    bool others_unknown = c->member_count == 1 && (c->bootstrap || config_discovers(c));
    enum route best = others_unknown ? ROUTE_UNKNOWN : ROUTE_LOOPBACK;
    for (size_t i = 0; best != ROUTE_FOUND && i < c->member_count + c->join_count; i++) {
        if (i != c->node_index) {
            enum route route = route_to(i < c->member_count ? c->members[i].peer : c->join[i - c->member_count], host);
            best = MAX(route, best);
        }
    }
    return best;
}

/* Sets listen_peer or listen_client, unless the file has it. */
static enum err choose_listen(struct config *c, bool peers, unsigned line, const struct config_problem *at)
{
    char *listen = peers ? c->listen_peer : c->listen_client;
    if (listen[0] != '\0') {
        return OK;
    }
    const char *address = peers ? c->members[c->node_index].peer : c->members[c->node_index].client;
    char host[HOST_SIZE];
    uint16_t port = host_of(address, host);
    if (peers ? config_verifies_peers(c) : config_verifies_clients(c)) {
        (void)address_join(listen, address_all_interfaces(), port);
        return OK;
    }
    enum route route = is_loopback_only_here(address) ? route_to_others(c, host) : ROUTE_LOOPBACK;
    if (route == ROUTE_UNKNOWN) {
        return refuse_for_now(
            config_refuse(at, line,
                          "\"%s\" is a loopback address on this machine, and no route to another node is known; "
                          "expected %s, or the machine's real address for that name in /etc/hosts",
                          address, peers ? "listen_peer" : "listen_client"));
    }
    bool fits = address_join(listen, host, port);
    ASSERT(fits); /* the host is that of the address, or an IP address */
    if (route == ROUTE_FOUND && !peers) {
        size_t used = strlen(listen);
        listen[used++] = ',';
        text_copy(listen + used, sizeof(c->listen_client) - used, address);
    }
    return OK;
}

/* Whether only this machine can connect to a listener at this address. */
static bool is_local_listener(const char *address)
{
    if (address_socket_path(address) != NULL) {
        return true;
    }
    struct addrinfo *found = look_up(address);
    if (found == NULL) {
        return false;
    }
    bool local = true;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        local = local && is_loopback(at->ai_addr);
    }
    freeaddrinfo(found);
    return local;
}

struct config_exposure config_exposure(const struct config *c)
{
    struct config_exposure found = {0};
    struct listen_address address;
    for (const char *list = c->listen_client; config_listen_next(&list, &address);) {
        if (!config_verifies_clients_at(c, &address) && !is_local_listener(address.text)) {
            found.clients = true;
            found.plaintext = found.plaintext || address.plain || c->client_tls.mode != TLS_REQUIRE;
        }
    }
    for (const char *list = c->listen_peer; config_listen_next(&list, &address);) {
        found.peers = found.peers || (!config_verifies_peers(c) && !is_local_listener(address.text));
    }
    return found;
}

/* ---- a node that no list names ------------------------------------------------------------------------------ */

/* The first address of the family that other machines may reach. Returns how many there are. */
static size_t find_addresses(int family, char host[HOST_SIZE])
{
    struct ifaddrs *interfaces = NULL;
    size_t count = 0;
    if (getifaddrs(&interfaces) != 0) {
        return 0;
    }
    for (const struct ifaddrs *at = interfaces; at != NULL; at = at->ifa_next) {
        struct view ip = ip_of(at->ifa_addr);
        if (ip.size == 0 || at->ifa_addr->sa_family != family || (at->ifa_flags & IFF_UP) == 0 ||
            is_loopback(at->ifa_addr)) {
            continue;
        }
        bool link_local = family == AF_INET ? ip.data[0] == 169 && ip.data[1] == 254 : ip.data[0] == 0xfe;
        if (!link_local && count++ == 0) {
            (void)inet_ntop(family, ip.data, host, HOST_SIZE);
        }
    }
    freeifaddrs(interfaces);
    return count;
}

/* Finds this machine's address. If it has several, it takes the one on the way to the other nodes, if that is known.
 * False: the machine has none. */
static bool find_own_host(const struct config *c, char host[HOST_SIZE])
{
    char other[MEMBER_ADDRESS_MAX + 1], routed[HOST_SIZE];
    size_t count = find_addresses(AF_INET, host);
    if (count == 0) {
        count = find_addresses(AF_INET6, host);
    }
    bool named = c->discovery_dns[0] != '\0' && address_join(other, c->discovery_dns, CONFIG_PEER_PORT);
    if (count > 1 && (named || c->join_count > 0) && route_to(named ? other : c->join[0], routed) == ROUTE_FOUND) {
        memcpy(host, routed, HOST_SIZE);
    }
    return count > 0;
}

/* Sets the address that others dial, from the first one on which the node listens. given_host replaces its host, unless
 * it is NULL. False: the machine has no address yet, or given_host is too long. */
static bool advertise(const struct config *c, const char *list, const char *given_host, uint16_t port,
                      char out[MEMBER_ADDRESS_MAX + 1])
{
    const struct listen_address first = config_listen_first(list), peer = config_listen_first(c->listen_peer);
    const char *listen = first.text;
    char host[HOST_SIZE];
    if (listen[0] != '\0') {
        port = host_of(listen, host);
    }
    if (given_host != NULL) {
        return address_join(out, given_host, port);
    }
    const char *bound = listen[0] != '\0' && !address_is_unspecified(listen) ? listen : peer.text;
    bool any = bound[0] == '\0' || address_is_unspecified(bound);
    if (!any) {
        (void)host_of(bound, host);
    }
    return (!any || find_own_host(c, host)) && address_join(out, host, port);
}

/* Whether other machines could dial this host. */
static bool is_reachable_host(const char *host)
{
    char address[MEMBER_ADDRESS_MAX + 1], parsed[HOST_SIZE];
    uint16_t port = 0;
    struct in6_addr v6;
    return (strchr(host, ':') == NULL || inet_pton(AF_INET6, host, &v6) == 1) &&
           address_join(address, host, UINT16_MAX) && address_split(address, parsed, sizeof(parsed), &port) == OK &&
           !address_is_unspecified(address);
}

/* Makes this machine the only entry of `members`. */
static enum err make_member(struct config *c, const struct config_problem *at)
{
    struct config_member *own = &c->members[0];
    char host_name[HOST_SIZE] = "";
    const char *name = c->node[0] != '\0' ? c->node : getenv(CONFIG_NODE_VARIABLE);
    if (name == NULL || name[0] == '\0') {
        (void)gethostname(host_name, sizeof(host_name) - 1);
        host_name[strcspn(host_name, ".")] = '\0';
        name = host_name;
    }
    bool unnamed = name == host_name && strcasecmp(name, "localhost") == 0;
    if (name[0] == '\0' || strlen(name) > MEMBER_NAME_MAX || !text_is_name(name) || unnamed) {
        enum err error = config_refuse(at, 0, "\"%s\" cannot be the name of this node; " DECIDE, name);
        return unnamed ? refuse_for_now(error) : error;
    }
    text_copy(own->name, sizeof(own->name), name);
    memcpy(c->node, own->name, sizeof(c->node));
    own->leader_priority = LEADER_PRIORITY_DEFAULT;
    const char *host = getenv(CONFIG_HOST_VARIABLE);
    host = host != NULL && host[0] != '\0' ? host : NULL;
    if (host != NULL && !is_reachable_host(host)) {
        return config_refuse(
            at, 0, CONFIG_HOST_VARIABLE " \"%s\" is malformed; expected a hostname or IP address, without a port",
            host);
    }
    if (!advertise(c, c->listen_peer, host, CONFIG_PEER_PORT, own->peer) ||
        !advertise(c, c->listen_client, host, CONFIG_CLIENT_PORT, own->client)) {
        return refuse_for_now(
            config_refuse(at, 0, "this machine has no address that others can reach; expected one, or listen_peer"));
    }
    c->member_count = 1;
    c->unlisted = true;
    c->host_given = host != NULL;
    return OK;
}

/* Sets the zone and the leader priority from the environment, unless the file has them. */
static enum err read_environment(struct config_member *own, const struct config_problem *at)
{
    const char *zone = getenv(CONFIG_ZONE_VARIABLE), *priority = getenv(CONFIG_PRIORITY_VARIABLE);
    if (zone != NULL && own->zone[0] == '\0') {
        if (strlen(zone) > MEMBER_NAME_MAX || !text_is_name(zone)) {
            return config_refuse(
                at, 0, CONFIG_ZONE_VARIABLE " \"%s\" is malformed; expected up to %d letters, digits, '.', '_' and '-'",
                zone, MEMBER_NAME_MAX);
        }
        text_copy(own->zone, sizeof(own->zone), zone);
    }
    if (priority != NULL && priority[0] != '\0' && own->leader_priority == LEADER_PRIORITY_DEFAULT) {
        unsigned long value = strtoul(priority, NULL, 10);
        if (priority[strspn(priority, "0123456789")] != '\0' || value > LEADER_PRIORITY_MAX) {
            return config_refuse(at, 0, CONFIG_PRIORITY_VARIABLE " \"%s\" is malformed; expected 0 to %d", priority,
                                 LEADER_PRIORITY_MAX);
        }
        own->leader_priority = (uint32_t)value;
    }
    return OK;
}

/* Sets `insecure` from the environment, unless the file has set it already. */
static enum err read_insecure(struct config *c, const struct config_problem *at)
{
    const char *value = getenv(CONFIG_INSECURE_VARIABLE);
    if (value == NULL || value[0] == '\0' || c->insecure) {
        return OK;
    }
    c->insecure = strcmp(value, "1") == 0 || strcmp(value, "true") == 0;
    if (!c->insecure && strcmp(value, "0") != 0 && strcmp(value, "false") != 0) {
        return config_refuse(at, 0, CONFIG_INSECURE_VARIABLE " is malformed; expected 1 or 0, and nothing after it");
    }
    return OK;
}

/* ---- entrances ---------------------------------------------------------------------------------------------- */

enum err config_member_complete(struct config_member *member, unsigned line, const struct config_problem *at)
{
    char host[HOST_SIZE];
    const char *given = member->peer[0] != '\0' ? member->peer : member->client;
    if (given[0] != '\0') {
        (void)host_of(given, host);
    } else {
        text_copy(host, sizeof(host), member->name);
    }
    if (member->name[0] == '\0') {
        if (host[0] == '\0' || strlen(host) > MEMBER_NAME_MAX || !text_is_name(host)) {
            return config_refuse(
                at, line, "members.name is missing, and the host \"%s\" cannot serve; expected the member's name",
                host);
        }
        text_copy(member->name, sizeof(member->name), host);
    }
    if ((member->peer[0] == '\0' && !address_join(member->peer, host, CONFIG_PEER_PORT)) ||
        (member->client[0] == '\0' && !address_join(member->client, host, CONFIG_CLIENT_PORT))) {
        return config_refuse(at, line, "the host of member \"%s\" is too long; expected peer and client", member->name);
    }
    return OK;
}

enum err config_node_complete(struct config *c, const struct config_lines *lines, const struct config_problem *at)
{
    enum err error = read_insecure(c, at);
    if (error != OK) {
        return error;
    }
    if (c->member_count == 0) {
        error = make_member(c, at);
    } else if (c->node[0] == '\0') {
        error = find_member(c, lines->members, at);
    }
    if (error != OK) {
        return error;
    }
    error = read_environment(&c->members[c->node_index], at);
    if (c->data_dir[0] == '\0') {
        text_copy(c->data_dir, sizeof(c->data_dir), CONFIG_DATA_DIR);
    }
    if (error != OK) {
        return error;
    }
    error = choose_listen(c, false, lines->member[c->node_index], at);
    if (error != OK) {
        return error;
    }
    return choose_listen(c, true, lines->member[c->node_index], at);
}
