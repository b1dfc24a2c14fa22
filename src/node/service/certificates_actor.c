/* SPDX-License-Identifier: Apache-2.0 */
/*
 * certificates_actor.c: see certificates_actor.h. It compares the contents of the files. So it also notices a changed
 * symbolic link, a replaced directory, and a file on a network file system.
 */
#include "certificates_actor.h"

#include "net/x509.h"

#include <stdlib.h>
#include <string.h>

#define US_PER_S        UINT64_C(1000000)
#define LOOK_US         US_PER_S
#define WARN_AGAIN_US   ((uint64_t)DAY_S * US_PER_S)
#define CALENDAR_JUMP_S 5 /* a greater change of the machine's clock is passed on */
#define SUBSCRIBERS_MAX (CLIENTS_MAX + PEER_SLOTS_MAX + 1)
/* Certificate and key are replaced one after the other. So files count as invalid only after so many equal looks. */
#define INVALID_LOOKS 2

static const char *const port_names[TLS_PORTS] = {"client", "peer"};

/* ---- loading ------------------------------------------------------------------------------------ */

static const struct config_tls *settings_of(const struct config *config, enum tls_port port)
{
    return port == TLS_CLIENT_PORT ? &config->client_tls : &config->peer_tls;
}

static enum err read_files(const struct config *config, enum tls_port port, struct tls_files *out,
                           struct problem *problem)
{
    const struct config_tls *tls = settings_of(config, port);
    *out = (struct tls_files){.paths = {tls->cert_file, tls->key_file, tls->ca_file, tls->crl_file}};
    return tls_files_read(out, problem);
}

static enum err create_context(const struct config *config, enum tls_port port, const struct tls_files *files,
                               struct tls_context *out, struct problem *problem)
{
    return tls_context_create(files, port == TLS_CLIENT_PORT ? TLS_FOR_CLIENT_PORT : TLS_FOR_PEERS,
                              settings_of(config, port), out, problem);
}

/* Log what does not keep the files from being used. */
static void warn_of_flaws(const struct config *config, const struct tls_files *files, const struct tls_context *context)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t number = 0;
    const char *shared = config->peer_tls.shared_name;
    if (files->key_is_public) {
        log_event(LOG_WARNING, "all users of this machine have access to a key", "file=%s next=\"chmod o-rw\"",
                  files->paths[TLS_KEY_FILE]);
    }
    if (context->has_expired_extra) {
        log_event(LOG_WARNING, "certificate file has an expired CA",
                  "file=%s next=\"remove or renew it; clients that need it will reject the node\"",
                  files->paths[TLS_CERT_FILE]);
    }
    if (context->is_revoked) {
        log_event(LOG_WARNING, "certificate is revoked", "file=%s next=\"holdfastctl certs renew %s\"",
                  files->paths[TLS_CERT_FILE], config->node);
    }
    if (context->has_foreign_list) {
        log_event(LOG_WARNING, "revocation list is from a CA that is not in ca_file",
                  "file=%s next=\"check that it is the list of an intermediate CA in use\"",
                  files->paths[TLS_CRL_FILE]);
    }
    if (context->use == TLS_FOR_CLIENT_PORT &&
        address_split(config->members[config->node_index].client, host, sizeof(host), &number) == OK &&
        !tls_context_has_host(context, host) && (shared[0] == '\0' || !tls_context_has_host(context, shared))) {
        log_event(LOG_WARNING, "certificate does not name the node's client address",
                  "file=%s host=%s next=\"add the host, or clients that connect to it will reject the node\"",
                  files->paths[TLS_CERT_FILE], host);
    }
}

static enum err load_first(const struct config *config, enum tls_port port, const struct tls_files *files, bool strict,
                           struct tls_context *out, struct problem *problem)
{
    enum err error = create_context(config, port, files, out, problem);
    if (error != OK) {
        return error;
    }
    if (tls_context_check(out, files, config, problem) != OK) {
        if (strict) {
            return ERR_CONFIG;
        }
        /* The clock may not be set yet, and the other port may work. Better files need no restart. */
        log_event(LOG_ERROR, "certificate will be refused", "port=%s reason=\"%s\" next=\"replace the files\"",
                  port_names[port], problem->text);
    }
    if (strict && files->key_is_public) {
        problem_set(problem, "%s: all users of this machine have access to this key; expected mode 600 or 640",
                    files->paths[TLS_KEY_FILE]);
        return ERR_CONFIG;
    }
    warn_of_flaws(config, files, out);
    return OK;
}

enum err certificates_load(const struct config *config, bool strict, struct certificates *out, struct problem *problem)
{
    enum err error = OK;
    *out = (struct certificates){.calendar_s = x509_seconds(NULL) - (int64_t)(stopwatch_us() / US_PER_S)};
    for (enum tls_port port = 0; error == OK && port < TLS_PORTS; port++) {
        if (settings_of(config, port)->mode == TLS_OFF) {
            continue;
        }
        struct problem why = {""};
        struct tls_files files;
        error = read_files(config, port, &files, &why);
        if (error == OK) {
            out->checksums[port] = tls_files_checksum(&files);
            error = load_first(config, port, &files, strict, &out->ports[port], &why);
        }
        if (error != OK) {
            problem_set(problem, "%s_tls: %s", port_names[port], why.text);
        }
        tls_files_free(&files);
    }
    return error;
}

void certificates_copy(struct certificates *to, const struct certificates *from)
{
    for (size_t i = 0; i < TLS_PORTS; i++) {
        tls_context_copy(&to->ports[i], &from->ports[i]);
    }
    *to = *from;
}

void certificates_free(struct certificates *certificates)
{
    for (size_t i = 0; i < TLS_PORTS; i++) {
        tls_context_free(&certificates->ports[i]);
    }
}

void certificates_describe(const struct certificates *certificates, uint64_t now_us, struct certificate_facts *out)
{
    const struct tls_context *client = &certificates->ports[TLS_CLIENT_PORT],
                             *peer = &certificates->ports[TLS_PEER_PORT];
    const struct certificate_fact all[CERTIFICATES_MAX] = {{.name = "client", .expires_s = client->expires_s},
                                                           {.name = "client_ca", .expires_s = client->ca_expires_s},
                                                           {.name = "peer", .expires_s = peer->expires_s},
                                                           {.name = "peer_ca", .expires_s = peer->ca_expires_s}};
    *out = (struct certificate_facts){.files_invalid = certificates->files_invalid};
    for (size_t i = 0; i < CERTIFICATES_MAX; i++) {
        if (all[i].expires_s != 0) {
            struct certificate_fact *fact = &out->items[out->count++];
            *fact = all[i];
            fact->remaining_s = fact->expires_s - certificates->calendar_s - (int64_t)(now_us / US_PER_S);
        }
    }
}

void certificates_warn_of_token_keys(const struct token_keys *keys, const char *path)
{
    if (keys->is_exposed) {
        log_event(LOG_WARNING, "all users of this machine have access to a key",
                  "file=%s consequence=\"they can make tokens for any user\" next=\"chmod o-rw\"", path);
    }
}

void certificates_subscribe(const struct node_actors *actors, uint32_t kind)
{
    if (actors->certificates != NULL) {
        struct certificates_subscribe *m = MSG_NEW(struct certificates_subscribe, CERTIFICATES_SUBSCRIBE, NULL);
        m->kind = kind;
        ACTOR_SEND(actors->certificates, m);
    }
}

/* ---- the actor ---------------------------------------------------------------------------------- */

struct subscriber {
    struct actor *actor;
    uint32_t kind;
};

struct invalid_files {
    uint64_t checksum; /* of the files and their problem */
    uint64_t looks;    /* how many looks have found the same; 0: the files are in use */
};

struct warning {
    int64_t expires_s;
    uint64_t again_us;
};

struct certificates_actor {
    struct config config;
    struct certificates current;
    struct invalid_files invalid[TLS_PORTS];
    struct warning warned[CERTIFICATES_MAX];
    size_t subscriber_count;
    struct subscriber subscribers[SUBSCRIBERS_MAX];
    const struct node_actors *links;
    struct token_keys token_keys;
    struct invalid_files invalid_token_keys;
    struct password_file root_password; /* as last sent to client actor 0 */
    uint64_t root_password_failures;    /* consecutive failures to read it */
};

static void release_changed(struct msg *m)
{
    certificates_free(&((struct certificates_changed *)m)->certificates);
}

static void tell(const struct certificates_actor *a, const struct subscriber *to)
{
    struct certificates_changed *m = MSG_NEW(struct certificates_changed, to->kind, release_changed);
    certificates_copy(&m->certificates, &a->current);
    ACTOR_SEND(to->actor, m);
}

static enum err replace(struct certificates_actor *a, enum tls_port port, const struct tls_files *files,
                        struct problem *problem)
{
    struct tls_context context = {0};
    enum err error = create_context(&a->config, port, files, &context, problem);
    if (error != OK) {
        goto out;
    }
    error = tls_context_check(&context, files, &a->config, problem);
    if (error != OK) {
        goto out;
    }
    warn_of_flaws(&a->config, files, &context);
    tls_context_copy(&a->current.ports[port], &context);
    a->current.checksums[port] = tls_files_checksum(files);
out:
    tls_context_free(&context);
    return error;
}

/* True: it is time to log the problem. */
static bool count_invalid(struct invalid_files *invalid, uint64_t checksum, const struct problem *problem)
{
    checksum ^= checksum64(view_of_text(problem->text));
    invalid->looks = checksum == invalid->checksum ? invalid->looks + 1 : 1;
    invalid->checksum = checksum;
    return invalid->looks == INVALID_LOOKS;
}

/* True: the port has a new context. Invalid files are tried at every look, because they may become valid with time. */
static bool look(struct certificates_actor *a, enum tls_port port)
{
    struct problem problem = {""};
    struct tls_files files;
    struct invalid_files *invalid = &a->invalid[port];
    enum err error = read_files(&a->config, port, &files, &problem);
    uint64_t checksum = tls_files_checksum(&files);
    bool changed = checksum != a->current.checksums[port];
    if (error == OK && changed) {
        error = replace(a, port, &files, &problem);
    }
    tls_files_free(&files);
    if (error == OK) {
        invalid->looks = 0;
        return changed;
    }
    if (count_invalid(invalid, checksum, &problem)) {
        log_event(LOG_ERROR, "new certificate files are invalid; the old certificate stays in use",
                  "port=%s reason=\"%s\" next=\"correct the files before the node restarts\"", port_names[port],
                  problem.text);
    }
    return false;
}

static void look_at_root_password(struct certificates_actor *a)
{
    struct problem problem = {""};
    struct password_file file = {0};
    if (password_file_read(a->config.auth.root_password_file, &file, &problem) != OK) {
        if (++a->root_password_failures == INVALID_LOOKS) {
            log_event(LOG_ERROR, "root password file is invalid; the old password stays in use",
                      "reason=\"%s\" next=\"correct the file before the node restarts\"", problem.text);
        }
        return;
    }
    a->root_password_failures = 0;
    if (file.modified_ms != a->root_password.modified_ms || strcmp(file.password, a->root_password.password) != 0) {
        struct client_root_password *m = MSG_NEW(struct client_root_password, CLIENT_ROOT_PASSWORD, NULL);
        m->file = a->root_password = file;
        ACTOR_SEND(a->links->clients[0], m);
    }
}

static void tell_token_keys(const struct certificates_actor *a, struct actor *to, uint32_t kind)
{
    struct token_keys_changed *m = MSG_NEW(struct token_keys_changed, kind, NULL);
    m->keys = a->token_keys;
    ACTOR_SEND(to, m);
}

static void look_at_token_keys(struct certificates_actor *a)
{
    struct problem problem = {""};
    const char *path = a->config.auth.jwt_key;
    uint64_t before = a->token_keys.file_checksum;
    if (token_keys_load(a->config.auth.token, path, &a->token_keys, &problem) != OK) {
        if (count_invalid(&a->invalid_token_keys, 0, &problem)) {
            log_event(LOG_ERROR, "new JWT key file is invalid; the old keys stay in use",
                      "reason=\"%s\" next=\"correct the file before the node restarts\"", problem.text);
        }
        return;
    }
    a->invalid_token_keys.looks = 0;
    if (a->token_keys.file_checksum == before) {
        return;
    }
    /* The client actors come first, so that they know the key of each token that the password actor makes. */
    for (size_t i = 0; i < a->links->checking_count; i++) {
        tell_token_keys(a, a->links->clients[i], CLIENT_TOKEN_KEYS);
    }
    tell_token_keys(a, a->links->password, PASSWORD_TOKEN_KEYS);
    certificates_warn_of_token_keys(&a->token_keys, path);
    log_event(LOG_NOTICE, "new JWT keys are in use", "file=%s keys=%zu", path, a->token_keys.count);
}

/* Once a day, and when a certificate expires. */
static void warn_of_expiry(struct certificates_actor *a, uint64_t now_us)
{
    struct certificate_facts facts;
    certificates_describe(&a->current, now_us, &facts);
    for (size_t i = 0; i < facts.count; i++) {
        const struct certificate_fact *fact = &facts.items[i];
        struct warning *warned = &a->warned[i];
        if (fact->remaining_s > CERTIFICATE_WARNING_S ||
            (warned->expires_s == fact->expires_s && now_us < warned->again_us)) {
            continue;
        }
        char date[X509_DATE_SIZE];
        bool over = fact->remaining_s <= 0;
        warned->expires_s = fact->expires_s;
        warned->again_us =
            now_us + (!over && fact->remaining_s < DAY_S ? (uint64_t)fact->remaining_s * US_PER_S : WARN_AGAIN_US);
        log_event(over ? LOG_ERROR : LOG_WARNING, over ? "certificate has expired" : "certificate expires soon",
                  "certificate=%s expires=\"%s\" next=\"replace the files; no restart is needed\"", fact->name,
                  x509_date(fact->expires_s, date));
    }
}

static void expired(void *self, uint64_t now_us)
{
    struct certificates_actor *a = self;
    int64_t calendar_s = x509_seconds(NULL) - (int64_t)(now_us / US_PER_S);
    bool news = llabs(calendar_s - a->current.calendar_s) > CALENDAR_JUMP_S;
    bool invalid = false;
    bool replaced[TLS_PORTS];
    for (enum tls_port port = 0; port < TLS_PORTS; port++) {
        replaced[port] = a->current.ports[port].ssl != NULL && look(a, port);
        news = news || replaced[port];
        invalid = invalid || a->invalid[port].looks >= INVALID_LOOKS;
    }
    if (news || invalid != a->current.files_invalid) {
        a->current.calendar_s = calendar_s;
        a->current.files_invalid = invalid;
        for (size_t i = 0; i < a->subscriber_count; i++) {
            tell(a, &a->subscribers[i]);
        }
    }
    for (enum tls_port port = 0; port < TLS_PORTS; port++) {
        char date[X509_DATE_SIZE];
        if (replaced[port]) {
            log_event(LOG_NOTICE, "new certificate files are in use", "port=%s expires=\"%s\"", port_names[port],
                      x509_date(a->current.ports[port].expires_s, date));
        }
    }
    warn_of_expiry(a, now_us);
    if (a->config.auth.root_password_file[0] != '\0') {
        look_at_root_password(a);
    }
    if (a->token_keys.can_be_reread) {
        look_at_token_keys(a);
    }
    actor_set_deadline(actor_self(), now_us + LOOK_US);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct certificates_actor *a = self;
    UNUSED(now_us);
    switch ((enum certificates_kind)m->kind) {
    case CERTIFICATES_SUBSCRIBE:
        ASSERT(a->subscriber_count < SUBSCRIBERS_MAX);
        a->subscribers[a->subscriber_count] = (struct subscriber){m->from, ((struct certificates_subscribe *)m)->kind};
        tell(a, &a->subscribers[a->subscriber_count++]);
        break;
    }
    msg_free_base(&m);
}

static void destroy(void *self)
{
    struct certificates_actor *a = self;
    certificates_free(&a->current);
    mem_free(a);
}

struct actor *certificates_actor_create(const struct config *config, const struct certificates *first,
                                        const struct token_keys *token_keys, const struct node_actors *actors)
{
    static const struct actor_ops ops = {
        .started = expired, .handle = handle, .expired = expired, .stop = actor_stop_at_once, .destroy = destroy};
    struct certificates_actor *a = mem_zalloc(sizeof(*a));
    a->config = *config;
    a->links = actors;
    a->token_keys = *token_keys;
    certificates_copy(&a->current, first);
    return actor_create(&ops, a, "certificates");
}
