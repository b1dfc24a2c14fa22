/* SPDX-License-Identifier: Apache-2.0 */
/* translate_security.c: the settings of TLS, tokens and browsers. Each restriction holds in the result, or is
 * refused. */
#include "dropin/dropin_internal.h"

#include <string.h>

#define PUBLIC_METHODS "RS256|RS384|RS512|ES256|ES384|ES512"

/* The names of the flags of one port. */
struct port_flags {
    const char *urls, *cert, *key, *ca, *crl, *cert_auth, *auto_tls;
};

static const struct port_flags client_flags = {"listen-client-urls", "cert-file",        "key-file", "trusted-ca-file",
                                               "client-crl-file",    "client-cert-auth", "auto-tls"};
static const struct port_flags peer_flags = {"listen-peer-urls",     "peer-cert-file", "peer-key-file",
                                             "peer-trusted-ca-file", "peer-crl-file",  "peer-client-cert-auth",
                                             "peer-auto-tls"};

static void check_plain_port(struct dropin *d, const struct port_flags *port)
{
    const char *const restrictions[] = {port->cert_auth, port->ca, port->crl, port->cert, port->key};
    for (size_t i = 0; i < ARRAY_COUNT(restrictions); i++) {
        const struct setting *s = settings_get(d, restrictions[i]);
        if (!setting_is_default(s)) {
            dropin_refuse(d, s->source,
                          "would have no effect, because %s has no https; change the URLs, or remove this setting",
                          settings_get(d, port->urls)->source);
        }
    }
}

/* Refuses the first flag if it is set without the second one. */
static void require(struct dropin *d, const char *flag, const char *needed, const char *why)
{
    const struct setting *s = settings_get(d, flag);
    if (!setting_is_default(s) && !settings_get(d, needed)->given) {
        dropin_refuse(d, s->source, "%s; expected --%s", why, needed);
    }
}

static void translate_tls_port(struct dropin *d, const struct port_flags *port)
{
    require(d, port->auto_tls, port->cert, "a node makes no certificates, but holdfastctl certs create does");
    require(d, port->urls, port->cert, "TLS needs a certificate");
    require(d, port->cert, port->key, "has no key");
    require(d, port->cert_auth, port->ca, "needs a CA");
    require(d, port->crl, port->ca, "needs a CA");
    const char *const files[] = {port->cert, port->key, port->ca, port->crl};
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        struct setting *s = settings_get(d, files[i]);
        if (s->given) {
            output_text(d, s->flag->text, s, s->value);
        }
    }
}

static void translate_ports(struct dropin *d)
{
    (d->client_tls ? translate_tls_port : check_plain_port)(d, &client_flags);
    (d->peer_tls ? translate_tls_port : check_plain_port)(d, &peer_flags);
    if (d->client_tls) {
        require(d, "listen-client-http-urls", client_flags.cert, "TLS needs a certificate");
    }
    /* With a CA etcd always demands certificates. --client-cert-auth only makes their common names users. */
    if (settings_get(d, client_flags.ca)->given) {
        struct setting *s = settings_get(d, client_flags.cert_auth);
        output_set(d, s->flag->text, s, setting_is_default(s) ? "false" : "true");
    }
    if (d->peer_tls) {
        require(d, peer_flags.urls, peer_flags.ca, "peers with TLS always check each other's certificates");
        output_set(d, "peer_tls.by_host", NULL, "true");
    }
}

/* src/net/tls_context.c offers TLS 1.2 and 1.3 to clients, and 1.3 to peers. */
static void check_version(struct dropin *d, const char *flag, bool matters, const char *offered)
{
    const struct setting *s = settings_get(d, flag);
    if (usage_choice(s->value, "TLS1.2|TLS1.3") < 0) {
        dropin_refuse(d, s->source, "\"%s\" is no version; expected TLS1.2 or TLS1.3", s->value);
    } else if (matters && !setting_is_default(s)) {
        dropin_refuse(d, s->source, "is refused: holdfast always offers %s", offered);
    }
}

/* In Go such a list does not restrict TLS 1.3, so it matters only for clients. */
static void check_ciphers(struct dropin *d)
{
    static const char *const offered[] = {
        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
        "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",  "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", /* also with _SHA256 */
    };
    const struct setting *s = settings_get(d, "cipher-suites");
    struct texts missing = {0};
    for (size_t i = 0; s->given && d->client_tls && i < ARRAY_COUNT(offered); i++) {
        if (strstr(s->value, offered[i]) == NULL) {
            texts_add(&missing, offered[i]);
        }
    }
    if (missing.count > 0) {
        dropin_refuse(d, s->source, "is refused: holdfast also offers %s; expected a list with them",
                      texts_join(d, &missing, ","));
    }
    mem_free(missing.items);
}

/* "simple", or "jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m" */
static void translate_token(struct dropin *d)
{
    enum { METHOD, PRIVATE_KEY, PUBLIC_KEY, TTL };
    const char *options[] = {[METHOD] = "", [PRIVATE_KEY] = "", [PUBLIC_KEY] = "", [TTL] = "5m"};
    struct setting *s = settings_get(d, "auth-token");
    const char *rest = text_after(s->value, "jwt,");
    if (setting_is_default(s)) {
        return;
    }
    bool good = rest != NULL;
    for (char *value; good && (value = dropin_next(d, &rest, ",")) != NULL;) {
        int place = usage_choice(strsep(&value, "="), "sign-method|priv-key|pub-key|ttl");
        good = place >= 0 && value != NULL;
        if (good) {
            options[place] = value;
        }
    }
    const char *key = options[options[PRIVATE_KEY][0] != '\0' ? PRIVATE_KEY : PUBLIC_KEY];
    /* A public key must never become the secret of HS256. */
    const char *methods = options[PRIVATE_KEY][0] != '\0' ? PUBLIC_METHODS "|HS256|HS384|HS512" : PUBLIC_METHODS;
    if (!good || key[0] == '\0' || usage_choice(options[METHOD], methods) < 0) {
        dropin_refuse(
            d, s->source,
            "expected simple, or jwt,sign-method=RS256|ES256|HS256,priv-key=FILE with an optional ttl=TIME; "
            "for RS256 and ES256, pub-key=FILE is enough to check tokens. The methods also exist with 384 and 512");
    }
    output_text(d, "auth.token", s, options[METHOD]);
    output_text(d, "auth.jwt_key", s, dropin_absolute(d, key));
    output_number(d, "auth.token_ttl_s", s, translate_duration_ms(d, s, options[TTL]) / 1000);
}

/* Without these flags holdfast's defaults stay, which are stricter than etcd's. */
static void translate_browsers(struct dropin *d)
{
    struct setting *origins = settings_get(d, "cors"), *hosts = settings_get(d, "host-whitelist");
    if (origins->given) {
        output_text(d, origins->flag->text, origins, origins->value);
    }
    if (hosts->given) {
        output_text(d, "web.hosts", hosts, hosts->value);
        output_set(d, "web.hosts_only", hosts, "true");
    }
}

void translate_security(struct dropin *d)
{
    translate_ports(d);
    check_version(d, "tls-min-version", d->client_tls, "TLS 1.2 to clients");
    check_version(d, "tls-max-version", d->client_tls || d->peer_tls, "TLS 1.3");
    check_ciphers(d);
    translate_token(d);
    translate_browsers(d);
    output_set(d, "auth.status", NULL, "true");
}
