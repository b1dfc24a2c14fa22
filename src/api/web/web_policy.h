/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_policy.h: which web pages may use the client port. A browser lets any page send simple requests to any address (a
 * form, an image, fetch without a preflight), and names the page in `Origin`. An attacker can also make a name of his
 * own resolve to this node's address (DNS rebinding), which `Host` reveals. So:
 *
 *   Origin  present, but neither in web.origins nor the console of this cluster: every request is refused.
 *   Host    not a name of this cluster: requests of browsers are refused. Allowed are loopback names, every IP address
 *           (rebinding needs a name), the hosts of all members and listeners, and web.hosts.
 *
 * Other programs send no Origin and may use any name that leads to this node.
 */
#ifndef HOLDFAST_API_WEB_POLICY_H
#define HOLDFAST_API_WEB_POLICY_H

#include "base.h"
#include "config.h"
#include "membership.h"

/* host: the field Host or :authority, with its port; empty: absent, which never happens with a browser. */
bool web_host_allowed(const struct config *config, struct view host);
/* Does web.hosts itself have the host? */
bool web_host_listed(const struct config *config, struct view host);

/* origin: the field Origin; empty: absent. */
bool web_origin_allowed(const struct config *config, struct view origin);
/* web.origins names this page itself; "*" is not enough. */
bool web_origin_is_listed(const struct config *config, struct view origin);

/*
 * Is the origin the web console of this cluster? That is a page from the address that the request goes to, or from the
 * client address of a member. Always false if the console is turned off.
 *
 *   host    as for web_host_allowed. Here "*" in web.hosts does not count: it would let every page write, by DNS
 *           rebinding.
 *   secure  the request came over TLS. Then a page that came without TLS does not count.
 */
bool web_origin_is_console(const struct config *config, const struct configuration *members, struct view origin,
                           struct view host, bool secure);

/* Is it a loopback address, which only programs on this machine can reach? */
bool web_is_loopback(const char *address);

#endif
