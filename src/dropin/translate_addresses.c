/* SPDX-License-Identifier: Apache-2.0 */
/* translate_addresses.c: etcd's names and URLs become the listen addresses, the members, and the rules for
 * membership. */
#include "dropin/dropin_internal.h"

#include "config.h"

#include <string.h>

#define NAME_KEPT_MAX (MEMBER_NAME_MAX - 9) /* leaves room for a dash and a checksum */

struct url {
    bool tls, is_socket;
    const char *address; /* host:port, or the whole URL of a Unix socket */
    const char *host;    /* as in `address`, so IPv6 has brackets; "" for a socket */
    uint16_t port;       /* may be 0 */
};

/* etcd takes any text as a name or token. The checksum keeps different texts apart. Stored names depend on this
 * rule. */
static const char *name_for(struct dropin *d, const char *text)
{
    if (text_is_name(text) && strlen(text) <= MEMBER_NAME_MAX) {
        return text;
    }
    char *name = dropin_format(d, "%.*s-%08" PRIx32, NAME_KEPT_MAX, text, checksum32(view_of_text(text)));
    for (char *at = name; *at != '\0'; at++) {
        if (!text_is_name((char[]){*at, '\0'})) {
            *at = '_';
        }
    }
    return name;
}

static const char *translate_name(struct dropin *d, const char *flag)
{
    struct setting *s = settings_get(d, flag);
    const char *name = name_for(d, s->value);
    if (name != s->value) {
        s->warning = dropin_format(d, "becomes %s, because a name has up to %d letters, digits, '.', '_' and '-'", name,
                                   MEMBER_NAME_MAX);
    }
    output_text(d, s->flag->text, s, name);
    return name;
}

/* ---- URLs ----------------------------------------------------------------------------------------------- */

/* Sets the host and the port from the address. False: it is malformed. */
static bool split_address(struct dropin *d, struct url *url)
{
    const char *colon = strrchr(url->address, ':');
    if (colon == NULL) {
        return false;
    }
    url->host = dropin_format(d, "%.*s", (int)(colon - url->address), url->address);
    char host[MEMBER_ADDRESS_MAX + 1];
    if (strcmp(colon, ":0") == 0) { /* address_split refuses that port, so it checks only the host */
        return address_split(dropin_format(d, "%s:1", url->host), host, sizeof(host), &(uint16_t){0}) == OK;
    }
    return address_split(url->address, host, sizeof(host), &url->port) == OK;
}

static struct url read_url(struct dropin *d, const struct setting *s, const char *text)
{
    int size = (int)strcspn(text, ":");
    int scheme = usage_choice(dropin_lower(d, dropin_format(d, "%.*s", size, text)), "http|https|unix|unixs");
    struct url url = {.tls = scheme % 2 == 1, .is_socket = scheme >= 2, .address = text, .host = ""};
    const char *rest = text_after(text + size, "://");
    if (rest != NULL && !url.is_socket) {
        url.address = rest[0] == ':' ? dropin_format(d, "0.0.0.0%s", rest) : rest;
    }
    if (scheme < 0 || rest == NULL || (!url.is_socket && !split_address(d, &url))) {
        dropin_refuse(d, s->source,
                      "\"%s\" is malformed; expected http://HOST:PORT or https://HOST:PORT, with a port up "
                      "to 65535 and no path",
                      text);
    }
    if (strpbrk(text, BLANKS) != NULL) { /* it would separate two addresses in listen_client */
        dropin_refuse(d, s->source, "\"%s\" has a space; expected a path without one", text);
    }
    return url;
}

/* Takes the next URL of the setting from *rest. False at the end, and after a mistake. */
static bool next_url(struct dropin *d, const struct setting *s, const char **rest, struct url *out)
{
    bool first = *rest == s->value;
    const char *text = dropin_next(d, rest, ",");
    if (text == NULL && !(first && s->given)) {
        return false;
    }
    *out = read_url(d, s, text != NULL ? text : s->value);
    return !d->failed;
}

static bool has_tls(struct dropin *d, const struct setting *s)
{
    struct url url;
    for (const char *rest = s->value; next_url(d, s, &rest, &url);) {
        if (url.tls) {
            return true;
        }
    }
    return false;
}

/* etcd lets a member advertise 0.0.0.0. A program that dials it reaches its own machine. */
static const char *dialled(struct dropin *d, const char *address)
{
    return address_is_unspecified(address) ? dropin_format(d, "127.0.0.1%s", strrchr(address, ':')) : address;
}

/* The address at which others reach this member. Port 0 stands for the port that the listener gets. */
static const char *own_dialled(struct dropin *d, const struct setting *s, const struct url *url, enum port port)
{
    struct port_facts *facts = &d->ports[port];
    uint16_t number = url->port != 0 ? url->port : facts->free_port;
    if (number == 0) {
        dropin_refuse(d, s->source, "has port 0, but the member listens on no such port; expected its port");
    }
    texts_add(&facts->hosts, url->host);
    return dialled(d, dropin_format(d, "%s:%u", url->host, number));
}

static void check_peer_url(struct dropin *d, const struct setting *s, const struct url *url)
{
    if (url->is_socket) {
        dropin_refuse(d, s->source, "peers cannot use a Unix socket; expected HOST:PORT");
    } else if (s->given && url->tls != d->ports[PEER_PORT].tls) {
        dropin_refuse(d, s->source, "has %s, and --listen-peer-urls has %s; expected one scheme for all peers",
                      url->tls ? "https" : "http", url->tls ? "http" : "https");
    }
}

/* ---- listeners ------------------------------------------------------------------------------------------ */

/* The address on which Go would listen for this URL. */
static const char *listened(struct dropin *d, struct setting *s, const struct url *url, enum port port)
{
    if (url->is_socket) {
        return url->address;
    }
    struct port_facts *facts = &d->ports[port];
    uint16_t number = url->port;
    if (number == 0) {
        number = free_port_reserve(d, s);
        facts->free_port = facts->free_port != 0 ? facts->free_port : number;
        s->warning = dropin_format(d, "port 0 is %u for this start", number);
    }
    texts_add(&facts->hosts, url->host);
    const char *host = strcmp(url->host, "localhost") == 0 ? "127.0.0.1" : url->host;
    /* If the list has an address of IPv6 with this port, "::" would collide with it. */
    bool has_own_ipv6 = strstr(s->value, dropin_format(d, "]:%u", number)) != NULL && strstr(s->value, "[::]") == NULL;
    if (address_is_unspecified(dropin_format(d, "%s:%u", host, number)) && !has_own_ipv6) {
        host = strcmp(address_all_interfaces(), "::") == 0 ? "[::]" : "0.0.0.0";
    }
    return dropin_format(d, "%s:%u", host, number);
}

static void add_listeners(struct dropin *d, struct setting *s, enum port port, struct texts *out)
{
    struct url url;
    for (const char *rest = s->value; next_url(d, s, &rest, &url);) {
        const char *address = listened(d, s, &url, port);
        if (port == PEER_PORT) {
            check_peer_url(d, s, &url);
        } else if (port == METRICS_PORT && url.is_socket) {
            dropin_refuse(d, s->source, "metrics cannot use a Unix socket; expected HOST:PORT");
        } else if (port == METRICS_PORT && url.tls) {
            address = dropin_format(d, "https://%s", address);
        } else if (port == CLIENT_PORT && translate_has_client_tls(d) && !url.tls) {
            if (!url.is_socket) {
                address = dropin_format(d, "http://%s", address);
            }
            s->warning = dropin_format(d, "clients need no certificate at %s, as with etcd", address);
        }
        if (!texts_have(out, address)) {
            texts_add(out, address);
        }
    }
}

/* etcd serves both plain text and TLS at an address that is listed with both schemes. holdfast has that mode only for
 * all its addresses with TLS together. */
static void join_schemes(struct dropin *d, const struct setting *s, struct texts *addresses)
{
    struct texts kept = {0};
    const char *only_tls = NULL;
    for (size_t i = 0; i < addresses->count; i++) {
        const char *address = addresses->items[i], *bare = text_after(address, "http://");
        if (bare != NULL && texts_have(addresses, bare)) {
            d->accepts_both = true;
            continue;
        }
        if (!address_is_plain(address) && !texts_have(addresses, dropin_format(d, "http://%s", address))) {
            only_tls = address;
        }
        texts_add(&kept, address);
    }
    if (d->accepts_both && only_tls != NULL) {
        dropin_refuse(d, s->source,
                      "has an address with both http and https, but %s only with TLS; expected a port for each scheme",
                      only_tls);
    }
    mem_free(addresses->items);
    *addresses = kept;
}

static void translate_listeners(struct dropin *d, const char *flag, const char *key, enum port port)
{
    struct setting *s = settings_get(d, flag);
    struct texts addresses = {0};
    add_listeners(d, s, port, &addresses);
    if (port == CLIENT_PORT) {
        struct setting *http = settings_get(d, "listen-client-http-urls");
        add_listeners(d, http, port, &addresses);
        http->outcome = "in listen_client; all its addresses serve both gRPC and HTTP";
        join_schemes(d, s, &addresses);
    }
    if (addresses.count > 0) {
        output_text(d, key, s, texts_join(d, &addresses, ", "));
    }
    mem_free(addresses.items);
}

/* ---- members -------------------------------------------------------------------------------------------- */

/* A member has one client address, and its scheme follows client_tls. NULL: the setting has no such URL. */
static const char *client_address_in(struct dropin *d, const struct setting *s)
{
    const char *address = NULL;
    struct url url;
    for (const char *rest = s->value; next_url(d, s, &rest, &url);) {
        if (address == NULL && !url.is_socket && url.tls == d->ports[CLIENT_PORT].tls) {
            address = own_dialled(d, s, &url, CLIENT_PORT);
        }
    }
    return address;
}

static const char *own_client_address(struct dropin *d)
{
    struct setting *s = settings_get(d, "advertise-client-urls");
    const char *address = client_address_in(d, s);
    bool differs = s->given && (address == NULL || strchr(s->value, ',') != NULL);
    if (address == NULL) {
        address = client_address_in(d, settings_get(d, "listen-client-urls"));
    }
    if (address == NULL) {
        address = "localhost:2379";
    }
    s->outcome = dropin_format(d, "client = \"%s\" in members", address);
    if (differs) {
        s->warning = dropin_format(d, "the member advertises only %s://%s",
                                   d->ports[CLIENT_PORT].tls ? "https" : "http", address);
    }
    return address;
}

struct member_list {
    struct setting *from;
    struct texts names, entries;
};

static void add_member(struct dropin *d, struct member_list *list, const char *name, const struct url *url)
{
    check_peer_url(d, list->from, url);
    if (texts_have(&list->names, name)) {
        list->from->warning = "only the first peer URL of a member is used";
        return;
    }
    if (d->failed) {
        return;
    }
    const char *peer = dialled(d, url->address), *client = "";
    if (strcmp(name, d->node) == 0) {
        peer = own_dialled(d, list->from, url, PEER_PORT);
        client = dropin_format(d, " client = %s;", output_quote(d, own_client_address(d)));
        d->peer_is_local = text_after(peer, "localhost:") != NULL || text_after(peer, "127.0.0.1:") != NULL;
    } else if (url->port == 0) {
        dropin_refuse(d, list->from->source, "has port 0 for %s; expected the port on which that member listens", name);
    } else {
        texts_add(&d->other_peers, peer);
    }
    if (d->first_name == NULL || strcmp(name, d->first_name) < 0) {
        d->first_name = name;
    }
    texts_add(&list->names, name);
    texts_add(&list->entries, dropin_format(d, "{ name = \"%s\"; peer = %s;%s }", name, output_quote(d, peer), client));
}

static void translate_members(struct dropin *d)
{
    struct setting *cluster = settings_get(d, "initial-cluster"), *own = settings_get(d, "initial-advertise-peer-urls");
    /* etcd replaces its default list even if the operator has written it down. */
    bool listed = cluster->given && strcmp(cluster->value, "default=http://localhost:2380") != 0;
    struct member_list list = {.from = listed ? cluster : own};
    struct url url;
    for (const char *rest = own->value; next_url(d, own, &rest, &url);) {
        if (listed) {
            check_peer_url(d, own, &url);
            own->outcome = dropin_format(d, "the member's address in %s takes precedence", cluster->source);
        } else {
            add_member(d, &list, d->node, &url);
        }
    }
    const char *rest = listed ? cluster->value : "";
    for (char *entry; !d->failed && (entry = dropin_next(d, &rest, ",")) != NULL;) {
        char *equals = strchr(entry, '=');
        if (equals == NULL) {
            dropin_refuse(d, cluster->source, "\"%s\" is malformed; expected NAME=URL", entry);
        } else if (equals != entry) { /* `member add` prints no name for other members that have not started yet */
            *equals = '\0';
            url = read_url(d, cluster, equals + 1);
            add_member(d, &list, name_for(d, entry), &url);
        }
    }
    if (!texts_have(&list.names, d->node)) {
        const struct setting *name = settings_get(d, "name");
        dropin_refuse(d, cluster->source, "has no member \"%s\"; expected the value of %s among the names", name->value,
                      name->source);
    }
    output_set(d, "members.name", list.from, dropin_format(d, "(\n    %s\n)", texts_join(d, &list.entries, ",\n    ")));
    d->is_first = d->first_name != NULL && strcmp(d->first_name, d->node) == 0;
    list.from->outcome = dropin_format(d, "members %s", texts_join(d, &list.names, ", "));
    mem_free(list.names.items);
    mem_free(list.entries.items);
}

void translate_join(struct dropin *d)
{
    struct texts first = d->other_peers;
    first.count = MIN(first.count, (size_t)CONFIG_JOIN_MAX);
    if (first.count > 0) {
        output_text(d, "join", settings_get(d, "initial-cluster-state"), texts_join(d, &first, ", "));
    }
}

static void translate_discovery(struct dropin *d, bool joins)
{
    struct setting *domain = settings_get(d, "discovery-srv"), *suffix = settings_get(d, "discovery-srv-name");
    if (domain->given && !joins) {
        dropin_refuse(
            d, domain->source,
            "serves only to join; expected --initial-cluster-state=existing, or --initial-cluster for a new cluster");
    } else if (domain->given) {
        output_text(d, "discovery_srv", domain,
                    dropin_format(d, "_etcd-server%s%s%s._tcp.%s", d->ports[PEER_PORT].tls ? "-ssl" : "",
                                  suffix->given ? "-" : "", suffix->value, domain->value));
        suffix->outcome = "in discovery_srv";
    }
}

/* In etcd only the operator changes members. `member add` and `member promote` raise a fixed number of voters. */
static void translate_membership(struct dropin *d)
{
    const struct setting *state = settings_get(d, "initial-cluster-state");
    bool joins = strcmp(state->value, "existing") == 0;
    if (joins) {
        translate_join(d);
    } else if (!setting_is_default(state)) {
        dropin_refuse(d, state->source, "\"%s\" is not a state; expected new or existing", state->value);
    }
    translate_discovery(d, joins);
    struct setting *force = settings_get(d, "force-new-cluster");
    if (!setting_is_default(force)) {
        force->outcome = "has no equivalent setting; with holdfastd, run holdfastctl recover --force once";
        force->warning = "every start with this flag removes all other members; remove it before adding any";
    }
    if (joins || d->other_peers.count == 0) { /* here the default would be "auto", which promotes learners */
        size_t odd = d->other_peers.count / 2 * 2 + 1;
        output_number(d, "membership.voters", NULL, MIN(odd, (size_t)POLICY_VOTERS_MAX));
    }
    /* The first member of a cluster that has grown still lists only itself. After a lost disk it must wait for a call
     * of the others. */
    if (!joins && d->other_peers.count == 0 && !d->peer_is_local) {
        output_set(d, "bootstrap", NULL, "true");
    }
    output_number(d, "membership.heal_after_s", NULL, POLICY_HEAL_NEVER);
    output_number(d, "membership.remove_after_s", NULL, POLICY_REMOVE_IF_FULL);
    output_text(d, "membership.admit", NULL, "declared");
}

void translate_addresses(struct dropin *d)
{
    d->ports[CLIENT_PORT].tls =
        has_tls(d, settings_get(d, "listen-client-urls")) || has_tls(d, settings_get(d, "listen-client-http-urls"));
    d->ports[PEER_PORT].tls = has_tls(d, settings_get(d, "listen-peer-urls"));
    d->ports[METRICS_PORT].tls = has_tls(d, settings_get(d, "listen-metrics-urls"));
    translate_listeners(d, "listen-client-urls", "listen_client", CLIENT_PORT);
    translate_listeners(d, "listen-peer-urls", "listen_peer", PEER_PORT);
    translate_listeners(d, "listen-metrics-urls", "listen_metrics", METRICS_PORT);
    (void)translate_name(d, "initial-cluster-token");
    d->node = translate_name(d, "name");
    translate_members(d);
    translate_membership(d);
}
