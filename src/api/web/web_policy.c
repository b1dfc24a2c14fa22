/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_policy.c: see web_policy.h.
 */
#include "web_policy.h"

#include "text.h"
#include "web_target.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

#define HOST_MAX 255

/* The host without port, brackets and a dot at the end. */
static struct view bare_host(struct view host)
{
    if (host.size > 0 && host.data[0] == '[') {
        const uint8_t *end = memchr(host.data, ']', host.size);
        return end != NULL ? view_of(host.data + 1, (size_t)(end - host.data) - 1) : host;
    }
    const uint8_t *colon = host.size > 0 ? memrchr(host.data, ':', host.size) : NULL;
    if (colon != NULL) {
        host.size = (size_t)(colon - host.data);
    }
    if (host.size > 1 && host.data[host.size - 1] == '.') {
        host.size--;
    }
    return host;
}

static bool is_address(struct view host)
{
    char text[HOST_MAX + 1];
    struct in6_addr parsed;
    if (host.size > HOST_MAX) {
        return false;
    }
    memcpy(text, host.data, host.size);
    text[host.size] = 0;
    char *zone = strchr(text, '%');
    if (zone != NULL) {
        *zone = 0;
    }
    return inet_pton(AF_INET, text, &parsed) == 1 || inet_pton(AF_INET6, text, &parsed) == 1;
}

static bool same_name(struct view a, struct view b)
{
    return a.size == b.size && strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

static bool is_host_of(struct view host, const char *address)
{
    return same_name(bare_host(view_of_text(address)), host);
}

static bool is_listened_on(struct view host, const char *list)
{
    for (struct listen_address address; config_listen_next(&list, &address);) {
        if (address_socket_path(address.text) == NULL && is_host_of(host, address.text)) {
            return true;
        }
    }
    return false;
}

/* Does the host match a word of web.hosts: a name, "*.domain" or "*"? */
static bool is_of_word(struct view host, struct view word, bool star_counts)
{
    if (word.size == 1 && word.data[0] == '*') {
        return star_counts;
    }
    if (word.size > 2 && word.data[0] == '*' && word.data[1] == '.') {
        struct view end = view_of(word.data + 1, word.size - 1);
        return host.size > end.size &&
               strncasecmp((const char *)host.data + host.size - end.size, (const char *)end.data, end.size) == 0;
    }
    return same_name(bare_host(word), host);
}

static bool is_listed(const struct config *config, struct view name, bool star_counts)
{
    const char *list = config->web_hosts;
    struct view word;
    while (text_next_word(&list, &word)) {
        if (is_of_word(name, word, star_counts)) {
            return true;
        }
    }
    return false;
}

static bool is_known_host(const struct config *config, struct view host, bool star_counts)
{
    struct view name = bare_host(host);
    if (name.size == 0) {
        return false;
    }
    if (text_equal_ignoring_case(name, "localhost") || is_address(name) ||
        is_listened_on(name, config->listen_client) || is_listened_on(name, config->listen_peer) ||
        text_equal_ignoring_case(name, config->discovery_dns) ||
        text_equal_ignoring_case(name, config->peer_tls.shared_name)) {
        return true;
    }
    for (size_t i = 0; i < config->member_count; i++) {
        const struct config_member *m = &config->members[i];
        if (is_host_of(name, m->client) || is_host_of(name, m->peer) || text_equal_ignoring_case(name, m->name)) {
            return true;
        }
    }
    return is_listed(config, name, star_counts);
}

bool web_host_listed(const struct config *config, struct view host)
{
    return host.size > 0 && is_listed(config, bare_host(host), true);
}

bool web_host_allowed(const struct config *config, struct view host)
{
    return host.size == 0 || is_known_host(config, host, true);
}

static bool begins_with(struct view v, const char *begin)
{
    size_t size = strlen(begin);
    return v.size > size && strncasecmp((const char *)v.data, begin, size) == 0;
}

/* The origin as a browser writes it: without the default port of its scheme (RFC 6454 §6.1). */
static struct view usual_form(struct view origin)
{
    if (begins_with(origin, "https://") && text_ends_with(origin, ":443")) {
        origin.size -= strlen(":443");
    } else if (begins_with(origin, "http://") && text_ends_with(origin, ":80")) {
        origin.size -= strlen(":80");
    }
    return origin;
}

bool web_origin_is_listed(const struct config *config, struct view origin)
{
    const char *list = config->web_origins;
    struct view word;
    while (text_next_word(&list, &word)) {
        if (same_name(usual_form(word), usual_form(origin))) {
            return true;
        }
    }
    return false;
}

bool web_origin_allowed(const struct config *config, struct view origin)
{
    return origin.size == 0 || web_origin_is_listed(config, origin) || web_origin_is_listed(config, view_of_text("*"));
}

/* The port of host[:port], or `usual` if there is none. */
static struct view port_of(struct view address, const char *usual)
{
    const uint8_t *colon = address.size > 0 ? memrchr(address.data, ':', address.size) : NULL;
    if (colon == NULL || address.data[address.size - 1] == ']') {
        return view_of_text(usual);
    }
    return view_of(colon + 1, address.size - (size_t)(colon - address.data) - 1);
}

static bool is_loopback_host(struct view host)
{
    return text_equal_ignoring_case(host, "localhost") || text_equal_ignoring_case(host, "::1") ||
           (host.size > 4 && memcmp(host.data, "127.", 4) == 0 && is_address(host));
}

/* An operator types "localhost" for a member at 127.0.0.1, and the reverse. */
static bool is_localhost(struct view host)
{
    return text_equal_ignoring_case(host, "localhost") || text_equal_ignoring_case(host, "127.0.0.1");
}

static bool same_address(struct view a, struct view b, const char *usual_port)
{
    return view_equal(port_of(a, usual_port), port_of(b, usual_port)) &&
           (same_name(bare_host(a), bare_host(b)) || (is_localhost(bare_host(a)) && is_localhost(bare_host(b))));
}

bool web_origin_is_console(const struct config *config, const struct configuration *members, struct view origin,
                           struct view host, bool secure)
{
    bool https = web_path_take(&origin, "https://");
    if (!config->web_console || (!https && (secure || !web_path_take(&origin, "http://"))) ||
        bare_host(origin).size == 0) {
        return false;
    }
    const char *usual_port = https ? "443" : "80";
    if (same_address(origin, host, usual_port) && is_known_host(config, host, false)) {
        return true;
    }
    /* A page from localhost comes from the browser's own machine. It can be the console of a member only if this node
     * runs on that machine, too. */
    if (is_localhost(bare_host(origin)) && !is_loopback_host(bare_host(host))) {
        return false;
    }
    for (size_t i = 0; i < members->count; i++) {
        if (same_address(origin, view_of_text(members->members[i].client), usual_port)) {
            return true;
        }
    }
    return false;
}

bool web_is_loopback(const char *address)
{
    return is_loopback_host(bare_host(view_of_text(address)));
}
