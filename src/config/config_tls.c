/* SPDX-License-Identifier: Apache-2.0 */
/* config_tls.c: checks the groups client_tls and peer_tls, and parses their words. It reads none of their files. */
#include "config_internal.h"

#include "text.h"

#include <stdio.h>
#include <string.h>

bool config_allowed_name_next(const char **list, char out[CONFIG_WORDS_MAX + 1])
{
    const char *name = *list + strspn(*list, ", ");
    size_t size = strcspn(name, ",");
    ASSERT(size <= CONFIG_WORDS_MAX);
    *list = name + size;
    while (size > 0 && name[size - 1] == ' ') {
        size--;
    }
    memcpy(out, name, size);
    out[size] = '\0';
    return size > 0;
}

/* False: the word is no mode. An empty word means "require" if the file that the mode needs is given. */
static bool parse_mode(const char *word, bool has_file, enum tls_mode *out)
{
    static const char *const words[] = {[TLS_OFF] = "off", [TLS_ACCEPT] = "accept", [TLS_REQUIRE] = "require"};
    *out = has_file ? TLS_REQUIRE : TLS_OFF;
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) {
        if (strcmp(word, words[i]) == 0) {
            *out = (enum tls_mode)i;
            return true;
        }
    }
    return word[0] == '\0';
}

static enum err check_allowed_names(const char *list, const char *group, const struct config_lines *lines,
                                    const struct config_problem *problem)
{
    const char *rest = list;
    char name[CONFIG_WORDS_MAX + 1] = "";
    bool good = list[0] == '\0';
    while (config_allowed_name_next(&rest, name)) {
        const char *common_name = text_after(name, CONFIG_COMMON_NAME);
        good = common_name != NULL ? common_name[0] != '\0' : strpbrk(name, " =") == NULL;
        if (!good) {
            break;
        }
    }
    if (good) {
        return OK;
    }
    return config_refuse(problem, config_line_of(lines, group, "allowed_names"),
                         "%s.allowed_names has \"%s\"; expected hosts and " CONFIG_COMMON_NAME "NAME, separated by "
                         "commas",
                         group, name);
}

static bool checks_certificates(const struct config_tls *tls, bool peers)
{
    return peers ? tls->verify : tls->client_certificates != TLS_OFF;
}

/* A key that restricts certificates must not stand on a port that checks none. */
static enum err check_restrictions(const struct config_tls *tls, bool peers, const struct config_lines *lines,
                                   const struct config_problem *problem)
{
    const char *group = peers ? "peer_tls" : "client_tls";
    const char *key = NULL;
    if (tls->crl_file[0] != '\0') {
        key = "crl_file";
    } else if (tls->allowed_names[0] != '\0') {
        key = "allowed_names";
    } else if (peers && tls->ca_file[0] != '\0') {
        key = "ca_file";
    }
    if (key != NULL && tls->mode != TLS_OFF && !checks_certificates(tls, peers)) {
        return config_refuse(problem, config_line_of(lines, group, key), "%s.%s has no effect, because %s", group, key,
                             peers ? "peer_tls.verify is false; expected only one of them"
                                   : "clients are not asked for certificates; "
                                     "expected a ca_file, and client_certificates");
    }
    if (tls->allowed_names[0] != '\0' && tls->mode == TLS_OFF && tls->mode_word[0] == '\0') {
        return config_refuse(problem, config_line_of(lines, group, "allowed_names"),
                             "%s.allowed_names has no effect without TLS; expected cert_file, key_file and ca_file",
                             group);
    }
    return check_allowed_names(tls->allowed_names, group, lines, problem);
}

static enum err check_port(struct config_tls *tls, bool peers, const struct config_lines *lines,
                           const struct config_problem *problem)
{
    static const char expected[] = "expected \"off\", \"accept\" or \"require\"";
    const char *group = peers ? "peer_tls" : "client_tls";
    if (!parse_mode(tls->client_certificates_word, tls->ca_file[0] != '\0', &tls->client_certificates)) {
        return config_refuse(problem, config_line_of(lines, group, "client_certificates"),
                             "%s.client_certificates is \"%s\"; %s", group, tls->client_certificates_word, expected);
    }
    bool wanted = tls->cert_file[0] != '\0' || tls->key_file[0] != '\0' || tls->client_certificates != TLS_OFF;
    if (!parse_mode(tls->mode_word, wanted, &tls->mode)) {
        return config_refuse(problem, config_line_of(lines, group, "mode"), "%s.mode is \"%s\"; %s", group,
                             tls->mode_word, expected);
    }
    if (check_restrictions(tls, peers, lines, problem) != OK) {
        return ERR_CONFIG;
    }
    const char *missing = NULL;
    if (tls->cert_file[0] == '\0') {
        missing = "cert_file";
    } else if (tls->key_file[0] == '\0') {
        missing = "key_file";
    } else if (tls->ca_file[0] == '\0' && checks_certificates(tls, peers)) {
        missing = "ca_file";
    }
    if (tls->mode == TLS_OFF || missing == NULL) {
        return OK;
    }
    unsigned line = 0;
    for (size_t i = 0; line == 0 && i < config_key_count; i++) {
        line = strcmp(config_keys[i].group, group) == 0 ? lines->keys[i] : 0;
    }
    return config_refuse(problem, line,
                         "%s.%s is missing; expected a PEM file, such as one from holdfastctl certs create", group,
                         missing);
}

static enum err check_protocols(const struct config_tls *tls, const struct config_lines *lines,
                                const struct config_problem *problem)
{
    if (tls->min_version[0] != '\0' && strcmp(tls->min_version, "1.2") != 0 && strcmp(tls->min_version, "1.3") != 0) {
        return config_refuse(problem, config_line_of(lines, "client_tls", "min_version"),
                             "client_tls.min_version is \"%s\"; expected \"1.2\" or \"1.3\"", tls->min_version);
    }
    const char *rest = tls->ciphers;
    struct view cipher = view_of_text(tls->ciphers);
    bool good = tls->ciphers[0] == '\0';
    while (text_next_word(&rest, &cipher)) {
        good = text_has_word(CONFIG_CIPHERS, cipher);
        if (!good) {
            break;
        }
    }
    if (good) {
        return OK;
    }
    return config_refuse(problem, config_line_of(lines, "client_tls", "ciphers"),
                         "client_tls.ciphers has \"%.*s\"; expected TLS_ECDHE_ECDSA_WITH_ or TLS_ECDHE_RSA_WITH_, and "
                         "then AES_128_GCM_SHA256, AES_256_GCM_SHA384 or CHACHA20_POLY1305_SHA256",
                         (int)cipher.size, (const char *)cipher.data);
}

static enum err check_metrics(const struct config *c, const struct config_lines *lines,
                              const struct config_problem *problem)
{
    const char *rest = c->listen_metrics;
    for (struct listen_address address; config_listen_next(&rest, &address);) {
        if (address.https && c->client_tls.mode == TLS_OFF) {
            return config_refuse(problem, config_line_of(lines, "", "listen_metrics"),
                                 "listen_metrics has https://%s, but client_tls is off; expected its certificate",
                                 address.text);
        }
    }
    return OK;
}

enum err config_check_tls(struct config *c, const struct config_lines *lines, const struct config_problem *problem)
{
    if (check_port(&c->client_tls, false, lines, problem) != OK ||
        check_port(&c->peer_tls, true, lines, problem) != OK || check_protocols(&c->client_tls, lines, problem) != OK) {
        return ERR_CONFIG;
    }
    return check_metrics(c, lines, problem);
}
