/* SPDX-License-Identifier: Apache-2.0 */
/* exposure.c: see exposure.h. */
#include "exposure.h"

#include "api/web/web_policy.h"
#include "inspect.h"

/* Can other machines reach an address of the list? only_plain: count only addresses that never use TLS. */
static bool is_public(const char *list, bool only_plain)
{
    for (struct listen_address address; config_listen_next(&list, &address);) {
        if ((address.plain || !only_plain) && address_socket_path(address.text) == NULL &&
            !web_is_loopback(address.text)) {
            return true;
        }
    }
    return false;
}

static void warn_of_ports(const struct config *c)
{
    if (is_public(c->listen_client, c->client_tls.mode == TLS_REQUIRE)) {
        log_event(LOG_WARNING, "clients are served without encryption beyond this machine",
                  "client=%s next=\"unless the network is trusted, set client_tls.mode to require and remove any "
                  "http:// address\"",
                  c->listen_client);
    }
    if (c->peer_tls.mode != TLS_OFF && !c->peer_tls.verify) {
        log_event(LOG_WARNING,
                  "peers encrypt, but do not check who the other side is: every program that reaches the peer port, or "
                  "is in between, can act as a member and read all data",
                  "peer=%s next=\"issue the nodes certificates from one CA, or restrict the port to members with a "
                  "firewall\"",
                  c->listen_peer);
    } else if (c->peer_tls.mode == TLS_ACCEPT) {
        log_event(LOG_WARNING, "nodes without a certificate are accepted",
                  "peer=%s next=\"set peer_tls.mode to require once no member is set to off\"", c->listen_peer);
    }
}

/* Does the configuration show that users are meant to be on? */
static bool expects_users(const struct config *c)
{
    return c->auth.metrics || c->auth.jwt_key[0] != '\0' || c->auth.audit_log[0] != '\0' ||
           c->auth.root_password_file[0] != '\0';
}

void exposure_warn(const struct config *config, enum exposure_moment moment)
{
    const struct config_tls *client = &config->client_tls;
    bool checks = moment == EXPOSURE_CHECK;
    bool first = checks || moment == EXPOSURE_START;
    if (first) {
        warn_of_ports(config);
    }
    bool known_at_start = client->mode != TLS_OFF || is_public(config->listen_peer, false);
    bool matters = known_at_start ? first : moment == EXPOSURE_AUTH_ON || (checks && expects_users(config));
    if (config->peer_tls.mode == TLS_OFF && matters) {
        log_event(LOG_WARNING,
                  "the peer port is plain: every program that reaches it can join and read all data, without a user",
                  "peer=%s next=\"set up peer_tls, or restrict the port to members with a firewall\"",
                  config->listen_peer);
    }
    bool optional = client->mode == TLS_ACCEPT ||
                    (client->mode == TLS_REQUIRE &&
                     (client->client_certificates != TLS_REQUIRE || is_public(config->listen_client, true)));
    bool may_serve_anyone = optional && config->auth.root_password_file[0] == '\0';
    if (may_serve_anyone && (checks ? !inspect_auth_may_be_on(config->data_dir) : moment == EXPOSURE_AUTH_OFF)) {
        log_event(LOG_WARNING, "clients without a certificate can read and write all keys while authentication is off",
                  "client=%s next=\"run holdfastctl auth enable, or require client certificates and point probes at "
                  "listen_metrics\"",
                  config->listen_client);
    }
}
