/* SPDX-License-Identifier: Apache-2.0 */
/* translate_tls.c: the settings of TLS. Each restriction holds in the result, or is refused. A setting that protects
 * less than it seems to gets a warning. */
#include "dropin/dropin_internal.h"

#include "config.h"

#include <openssl/ssl.h>
#include <string.h>

/* Go has these names for the suites of TLS 1.3, which no list restricts, and two shorter names for suites of 1.2. */
#define CIPHERS_1_3   "TLS_AES_128_GCM_SHA256|TLS_AES_256_GCM_SHA384|TLS_CHACHA20_POLY1305_SHA256"
#define CIPHERS_SHORT "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305|TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"

/* The names of the flags of one port. */
struct port_flags {
    enum port port;
    const char *urls, *cert, *key, *ca, *auto_tls;
    /* These say which certificates may connect. */
    const char *cert_auth, *crl, *allowed_cn, *allowed_hostname;
};

static const struct port_flags client_flags = {
    .port = CLIENT_PORT,
    .urls = "listen-client-urls",
    .cert = "cert-file",
    .key = "key-file",
    .ca = "trusted-ca-file",
    .auto_tls = "auto-tls",
    .cert_auth = "client-cert-auth",
    .crl = "client-crl-file",
    .allowed_cn = "client-cert-allowed-cn",
    .allowed_hostname = "client-cert-allowed-hostname",
};
static const struct port_flags peer_flags = {
    .port = PEER_PORT,
    .urls = "listen-peer-urls",
    .cert = "peer-cert-file",
    .key = "peer-key-file",
    .ca = "peer-trusted-ca-file",
    .auto_tls = "peer-auto-tls",
    .cert_auth = "peer-client-cert-auth",
    .crl = "peer-crl-file",
    .allowed_cn = "peer-cert-allowed-cn",
    .allowed_hostname = "peer-cert-allowed-hostname",
};

bool translate_has_client_tls(const struct dropin *d)
{
    return d->ports[CLIENT_PORT].tls || d->ports[METRICS_PORT].tls;
}

static bool is_set(struct dropin *d, const char *flag)
{
    return !setting_is_default(settings_get(d, flag));
}

/* Refuses the first flag if it is set without the second one. */
static void require(struct dropin *d, const char *flag, const char *needed, const char *why)
{
    if (is_set(d, flag) && !is_set(d, needed)) {
        dropin_refuse(d, settings_get(d, flag)->source, "%s; expected --%s", why, needed);
    }
}

/* Installers name the files even if they leave TLS off, so that only gets a warning. */
static void check_plain_port(struct dropin *d, const struct port_flags *flags)
{
    const char *urls = settings_get(d, flags->urls)->source;
    const char *const restrictions[] = {flags->cert_auth, flags->crl, flags->allowed_cn, flags->allowed_hostname};
    for (size_t i = 0; i < ARRAY_COUNT(restrictions); i++) {
        if (is_set(d, restrictions[i])) {
            dropin_refuse(d, settings_get(d, restrictions[i])->source,
                          "would have no effect, because %s has no https; change the URLs, or remove this setting",
                          urls);
        }
    }
    const char *const unused[] = {flags->cert, flags->key, flags->ca, flags->auto_tls};
    for (size_t i = 0; i < ARRAY_COUNT(unused); i++) {
        struct setting *s = settings_get(d, unused[i]);
        if (!setting_is_default(s)) {
            s->is_unused = true;
            s->warning = dropin_format(d, "is not used, because %s has no https; that port has no protection", urls);
        }
    }
}

/* `urls` is the flag that asks for TLS. As in etcd, files take precedence over automatic TLS. */
static void translate_certificate(struct dropin *d, const struct port_flags *flags, const char *urls)
{
    struct setting *cert = settings_get(d, flags->cert), *key = settings_get(d, flags->key),
                   *automatic = settings_get(d, flags->auto_tls);
    if (!setting_is_default(automatic) && !cert->given && !key->given) {
        d->ports[flags->port].makes_keys = true;
        (void)auto_tls_days(d);
        output_text(d, cert->flag->text, automatic, auto_tls_path(d, flags->port, "cert.pem"));
        output_text(d, key->flag->text, automatic, auto_tls_path(d, flags->port, "key.pem"));
        automatic->warning = "holdfast-etcd generates a self-signed certificate, which encrypts but does not "
                             "authenticate: a man in the middle can read and modify all traffic";
        return;
    }
    require(d, urls, flags->cert, "TLS needs a certificate");
    require(d, flags->cert, flags->key, "has no key");
    output_text(d, cert->flag->text, cert, cert->value);
    output_text(d, key->flag->text, key, key->value);
}

/* `prefix` stands before each name in the key. */
static void translate_allowed_names(struct dropin *d, const char *flag, const char *prefix)
{
    struct setting *s = settings_get(d, flag);
    struct texts names = {0};
    const char *rest = s->value;
    for (const char *name; (name = dropin_next(d, &rest, ",")) != NULL;) {
        if (prefix[0] == '\0' && strchr(name, '=') != NULL) { /* the key would take it for a common name */
            dropin_refuse(d, s->source, "\"%s\" is malformed; expected a host name or an IP address", name);
        }
        texts_add(&names, dropin_format(d, "%s%s", prefix, name));
    }
    if (names.count > 0) {
        output_text(d, s->flag->text, s, texts_join(d, &names, ", "));
    } else if (s->given) {
        dropin_refuse(d, s->source, "has no name; expected comma-separated names");
    }
    mem_free(names.items);
}

static void translate_trust(struct dropin *d, const struct port_flags *flags)
{
    require(d, flags->cert_auth, flags->ca, "needs a CA");
    require(d, flags->crl, flags->ca, "needs a CA");
    require(d, flags->allowed_cn, flags->ca, "needs a CA");
    require(d, flags->allowed_hostname, flags->ca, "needs a CA");
    const char *const files[] = {flags->ca, flags->crl};
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        struct setting *s = settings_get(d, files[i]);
        if (s->given) {
            output_text(d, s->flag->text, s, s->value);
        }
    }
    if (is_set(d, flags->allowed_cn) && is_set(d, flags->allowed_hostname)) { /* etcd refuses that, too */
        dropin_refuse(d, settings_get(d, flags->allowed_cn)->source, "%s is set, too; expected only one of them",
                      settings_get(d, flags->allowed_hostname)->source);
    }
    translate_allowed_names(d, flags->allowed_cn, CONFIG_COMMON_NAME);
    translate_allowed_names(d, flags->allowed_hostname, "");
}

static void translate_clients(struct dropin *d)
{
    const char *urls = is_set(d, "listen-client-http-urls") ? "listen-client-http-urls" : client_flags.urls;
    translate_certificate(d, &client_flags, d->ports[CLIENT_PORT].tls ? urls : "listen-metrics-urls");
    translate_trust(d, &client_flags);
    /* With a CA etcd always demands certificates. --client-cert-auth only makes their common names users. */
    if (is_set(d, client_flags.ca)) {
        struct setting *s = settings_get(d, client_flags.cert_auth);
        output_set(d, s->flag->text, s, setting_is_default(s) ? "false" : "true");
    }
    if (d->accepts_both) {
        output_text(d, "client_tls.mode", settings_get(d, client_flags.urls), "accept");
    }
}

/* etcd can dial its peers with a second certificate. */
static void require_same_file(struct dropin *d, const char *second, const char *first)
{
    const struct setting *s = settings_get(d, second);
    if (s->given && strcmp(s->value, settings_get(d, first)->value) != 0) {
        dropin_refuse(
            d, s->source,
            "is refused: holdfast has one certificate for peers; expected the file of --%s, and a certificate "
            "for both serverAuth and clientAuth",
            first);
    }
}

static void translate_peers(struct dropin *d)
{
    translate_certificate(d, &peer_flags, peer_flags.urls);
    translate_trust(d, &peer_flags);
    require_same_file(d, "peer-client-cert-file", peer_flags.cert);
    require_same_file(d, "peer-client-key-file", peer_flags.key);
    struct setting *ca = settings_get(d, peer_flags.ca);
    if (!ca->given) {
        output_set(d, "peer_tls.verify", ca, "false");
        ca->warning = "is not set, so peers do not check each other: anyone who can reach the peer port can act as a "
                      "member";
    } else if (d->ports[PEER_PORT].makes_keys) {
        dropin_refuse(d, ca->source, "has not signed a certificate from --%s; expected --%s", peer_flags.auto_tls,
                      peer_flags.cert);
    } else {
        output_set(d, "peer_tls.by_host", NULL, "true");
    }
}

/* Whether the flag names TLS 1.3. */
static bool is_1_3(struct dropin *d, const struct setting *s)
{
    int place = usage_choice(s->value, "TLS1.2|TLS1.3");
    if (place < 0) {
        dropin_refuse(d, s->source, "\"%s\" is not a version; expected TLS1.2 or TLS1.3", s->value);
    }
    return place == 1;
}

/* Peers always use TLS 1.3. */
static void translate_versions(struct dropin *d)
{
    struct setting *least = settings_get(d, "tls-min-version"), *most = settings_get(d, "tls-max-version");
    if (is_1_3(d, least) && translate_has_client_tls(d)) {
        output_text(d, least->flag->text, least, "1.3");
    }
    if (!is_1_3(d, most) && (translate_has_client_tls(d) || d->ports[PEER_PORT].tls)) {
        dropin_refuse(d, most->source, "is refused: holdfast always offers TLS 1.3");
    }
}

/* Go also knows suites with RC4 and 3DES, which OpenSSL may be built without. */
static bool is_cipher_suite(const char *name)
{
    return strcmp(OPENSSL_cipher_name(name), "(NONE)") != 0 || strstr(name, "_WITH_RC4_") != NULL ||
           strstr(name, "_WITH_3DES_") != NULL;
}

/* As in Go, the list restricts only TLS 1.2. holdfast offers those of its suites that the list has. */
static void translate_ciphers(struct dropin *d)
{
    struct setting *s = settings_get(d, "cipher-suites");
    struct texts offered = {0}, lacking = {0};
    const char *rest = s->value;
    for (const char *name; (name = dropin_next(d, &rest, ",")) != NULL;) {
        if (usage_choice(name, CIPHERS_SHORT) >= 0) {
            name = dropin_format(d, "%s_SHA256", name);
        }
        if (!is_cipher_suite(name)) {
            dropin_refuse(d, s->source, "\"%s\" is not a cipher suite; expected names such as %.*s", name,
                          (int)strcspn(CONFIG_CIPHERS, ","), CONFIG_CIPHERS);
        }
        struct texts *list = text_has_word(CONFIG_CIPHERS, view_of_text(name)) ? &offered : &lacking;
        if (usage_choice(name, CIPHERS_1_3) < 0 && !texts_have(list, name)) {
            texts_add(list, name);
        }
    }
    if (offered.count > 0) {
        output_text(d, s->flag->text, s, texts_join(d, &offered, ", "));
    } else if (s->value[strspn(s->value, "," BLANKS)] != '\0' && !is_set(d, "tls-min-version")) {
        output_text(d, "client_tls.min_version", s, "1.3");
        s->warning = "has no TLS 1.2 cipher suite that holdfast supports, so clients need TLS 1.3";
    }
    if (lacking.count > 0 && offered.count > 0) {
        s->warning = dropin_format(d, "holdfast does not offer %s", texts_join(d, &lacking, ", "));
    }
    mem_free(offered.items);
    mem_free(lacking.items);
}

void translate_tls(struct dropin *d)
{
    if (translate_has_client_tls(d)) {
        translate_clients(d);
        translate_ciphers(d);
    } else {
        check_plain_port(d, &client_flags);
    }
    if (d->ports[PEER_PORT].tls) {
        translate_peers(d);
    } else {
        check_plain_port(d, &peer_flags);
    }
    translate_versions(d);
}
