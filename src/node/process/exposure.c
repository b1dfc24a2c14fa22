/* SPDX-License-Identifier: Apache-2.0 */
/* exposure.c: see exposure.h. */
#include "exposure.h"

#include "inspect.h"

#include <stdio.h>

static void print_refusal(const struct config *c, const char *path, bool clients_open)
{
    fprintf(stderr, "holdfastd: %s: other machines could use this node without credentials, so it does not start.\n",
            path);
    if (clients_open) {
        fprintf(stderr,
                "  Clients at %s could read and delete all keys. They need a certificate (client_tls with "
                "client_certificates \"require\") or a login (auth.root_password_file or auth.required).\n",
                c->listen_client);
    }
    if (c->exposure.peers) {
        fprintf(stderr,
                "  Peers at %s could copy all data without a login. They need verified certificates (peer_tls with "
                "mode \"require\").\n",
                c->listen_peer);
    }
    fprintf(stderr,
            "To create a secure cluster, run: holdfastctl config new --cluster %s %s\n"
            "To run an open cluster, set insecure = true; in the file, or " CONFIG_INSECURE_VARIABLE "=1 in the "
            "environment. Only the variable allows a rollback to 0.5.0. The systemd units read it from "
            "/etc/holdfast/environment, but a shell does not.\n",
            c->cluster, config_discovers(c) ? "--dns NAME" : "--nodes HOST,HOST,HOST");
}

/* Whether nobody could authenticate as the root user that auth.required creates. */
static bool locks_out_root(const struct config *c)
{
    const struct config_tls *tls = &c->client_tls;
    bool has_certificate_users = tls->mode != TLS_OFF && tls->client_certificates != TLS_OFF && tls->name_is_user;
    return c->auth.required && !has_certificate_users && c->auth.root_password_file[0] == '\0';
}

bool exposure_allows_start(struct config *config, const char *path)
{
    if (locks_out_root(config)) {
        fprintf(stderr,
                "holdfastd: %s: auth.required would lock out root; expected client certificates that name users "
                "(client_tls.ca_file), or auth.root_password_file\n",
                path);
        return false;
    }
    config->exposure = config_exposure(config);
    if (config->insecure) {
        return true;
    }
    bool clients_open =
        config->exposure.clients && !config_enables_auth(config) && !inspect_auth_may_be_on(config->data_dir);
    if (clients_open || config->exposure.peers) {
        print_refusal(config, path, clients_open);
        return false;
    }
    return true;
}

bool exposure_needs_loopback(const struct config *config, bool peers, const struct listen_address *address)
{
    if (peers) {
        return !config->exposure.peers && !config_verifies_peers(config);
    }
    return !config->exposure.clients && !config_verifies_clients_at(config, address);
}

static void warn_of_ports(const struct config *c)
{
    if (c->exposure.plaintext) {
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
        log_event(LOG_WARNING, "nodes without a certificate are accepted, and can read all data",
                  "peer=%s next=\"set peer_tls.mode to require once no member is set to off\"", c->listen_peer);
    }
}

/* Does the configuration show that users are meant to be on? */
static bool expects_users(const struct config *c)
{
    return c->auth.jwt_key[0] != '\0' || c->auth.audit_log[0] != '\0' || config_enables_auth(c);
}

static void warn_of_clients(const struct config *c, enum exposure_moment moment)
{
    bool awaits_auth = c->exposure.clients && !c->insecure;
    bool is_open = c->exposure.clients || (c->client_tls.mode != TLS_OFF && !config_verifies_clients(c));
    if (!is_open || config_enables_auth(c)) {
        return;
    }
    /* A node that awaits authentication passes the check only if its files say that it may be on. */
    if (moment == EXPOSURE_CHECK && (awaits_auth || inspect_auth_may_be_on(c->data_dir))) {
        return;
    }
    if (awaits_auth) {
        log_event(LOG_WARNING, "serving no clients while authentication is off",
                  "client=%s next=\"if the cluster has disabled it, restart this node with auth.root_password_file, "
                  "with required client certificates, or with insecure = true\"",
                  c->listen_client);
    } else {
        log_event(LOG_WARNING, "clients without a certificate can read and write all keys while authentication is off",
                  "client=%s next=\"run holdfastctl auth enable, or require client certificates and point probes at "
                  "listen_metrics\"",
                  c->listen_client);
    }
}

void exposure_warn(const struct config *config, enum exposure_moment moment)
{
    bool checks = moment == EXPOSURE_CHECK;
    bool first = checks || moment == EXPOSURE_START;
    if (first) {
        warn_of_ports(config);
    }
    bool known_at_start = config->client_tls.mode != TLS_OFF || config->exposure.peers;
    bool matters = known_at_start ? first : moment == EXPOSURE_AUTH_ON || (checks && expects_users(config));
    if (config->peer_tls.mode == TLS_OFF && matters) {
        log_event(LOG_WARNING,
                  "the peer port is plain: every program that reaches it can act as a member and read all data, "
                  "without a user",
                  "peer=%s next=\"set up peer_tls, or restrict the port to members with a firewall\"",
                  config->listen_peer);
    }
    if (checks || moment == EXPOSURE_AUTH_OFF) {
        warn_of_clients(config, moment);
    }
}
