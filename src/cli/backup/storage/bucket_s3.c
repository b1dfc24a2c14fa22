/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bucket_s3.c: an archive in a bucket of S3. It makes the requests, repeats them, and reads the XML of the answers.
 *
 * It uses only PUT, GET, DELETE and ListObjectsV2, which all servers have. Each of them can be repeated without harm.
 * A file counts as missing, and a list as complete, only if the server says so in the words of S3. A proxy's page does
 * not.
 */
#include "bucket_kind.h"
#include "s3_process.h"
#include "s3_sign.h"

#include <ctype.h>
#include <expat.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define RETRY_US       UINT64_C(30000000) /* a third or later try begins only within this time */
#define PAUSE_FIRST_US UINT64_C(100000)
#define PAUSE_MAX_US   UINT64_C(3000000)
#define XML_TEXT_SIZE  3072
#define CHECK_NAME     ".check"

/* ---- answers in XML ---------------------------------------------------------------------------------- */

/* An error, or a page of a list. */
struct document {
    char code[64], message[256], truncated[8], next_token[XML_TEXT_SIZE];

    /* For a list. The names begin after the first path_size bytes of the keys. */
    const char *prefix;
    size_t path_size;
    bucket_file_fn *each;
    void *context;

    char key[XML_TEXT_SIZE], size[24]; /* of the present object */
    char text[XML_TEXT_SIZE];          /* of the present element */
};

static void begin_element(void *context, const char *name, const char **attributes)
{
    UNUSED(name);
    UNUSED(attributes);
    ((struct document *)context)->text[0] = '\0';
}

/* Collects the text of an element. It may go to the log, so unprintable characters become "?". */
static void add_text(void *context, const char *text, int size)
{
    struct document *d = context;
    size_t used = strlen(d->text);
    for (int i = 0; i < size && used + 1 < sizeof(d->text); i++) {
        d->text[used++] = isprint((unsigned char)text[i]) ? text[i] : '?';
    }
    d->text[used] = '\0';
}

static void end_element(void *context, const char *name)
{
    struct document *d = context;
    const struct {
        const char *name;
        char *text;
        size_t size;
    } fields[] = {
        {"Code", d->code, sizeof(d->code)},
        {"Message", d->message, sizeof(d->message)},
        {"IsTruncated", d->truncated, sizeof(d->truncated)},
        {"NextContinuationToken", d->next_token, sizeof(d->next_token)},
        {"Key", d->key, sizeof(d->key)},
        {"Size", d->size, sizeof(d->size)},
    };
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) {
        if (strcmp(name, fields[i].name) == 0) {
            (void)snprintf(fields[i].text, fields[i].size, "%s", d->text);
        }
    }
    if (strcmp(name, "Contents") == 0 && d->each != NULL) {
        if (strncmp(d->key, d->prefix, strlen(d->prefix)) == 0 && bucket_is_name(d->key + d->path_size)) {
            d->each(d->context, d->key + d->path_size, strtoull(d->size, NULL, 10));
        }
        d->key[0] = d->size[0] = '\0';
    }
}

static bool parse(const struct buffer *body, struct document *d)
{
    XML_Parser parser = XML_ParserCreate(NULL);
    ASSERT(parser != NULL);
    XML_SetUserData(parser, d);
    XML_SetElementHandler(parser, begin_element, end_element);
    XML_SetCharacterDataHandler(parser, add_text);
    bool sound = XML_Parse(parser, (const char *)body->data, (int)body->size, true) == XML_STATUS_OK;
    XML_ParserFree(parser);
    return sound;
}

static bool is_one_of(const char *code, const char *const *codes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(code, codes[i]) == 0) {
            return true;
        }
    }
    return false;
}

/*
 * The error for an answer that is no success.
 *
 * ERR_CLOSED             another try may work
 * ERR_PERMISSION_DENIED  the keys came from a command, and the server does not know them. The command may have new ones
 * ERR_CORRUPT            the server has refused the digest that s3_check made wrong on purpose
 */
static enum err judge_refusal(const struct s3_request *request, long status, const struct buffer *body,
                              struct problem *why)
{
    /*
     * After these codes another try may work. ExpiredToken is one of them, because another program may renew the token.
     */
    static const char *const passing[] = {"RequestTimeout", "ExpiredToken", "OperationAborted",
                                          "IncompleteBody", "BadDigest",    "XAmzContentSHA256Mismatch"};
    static const char *const of_keys[] = {"ExpiredToken",   "InvalidAccessKeyId",    "InvalidToken",
                                          "InvalidTokenId", "SignatureDoesNotMatch", "TokenRefreshRequired"};
    struct document d = {0};
    (void)parse(body, &d);
    problem_set(why, "%s answers %ld%s%s%s%s%s", request->host, status, d.code[0] != '\0' ? " " : "", d.code,
                d.message[0] != '\0' ? ": " : "", d.message,
                status / 100 == 3 ? " (redirects are not followed; check backup.s3_region and backup.s3_endpoint)"
                                  : "");
    if (request->wrong_digest && status == 400 &&
        (strcmp(d.code, "BadDigest") == 0 || strcmp(d.code, "InvalidDigest") == 0)) {
        return ERR_CORRUPT;
    }
    if (status == 404 && strcmp(d.code, "NoSuchKey") == 0) {
        return ERR_NOT_FOUND;
    }
    if (status == 507) {
        return ERR_DISK_FULL;
    }
    if (is_one_of(d.code, of_keys, ARRAY_COUNT(of_keys)) && s3_process_forget()) {
        return ERR_PERMISSION_DENIED;
    }
    bool passes = (status >= 500 && status != 501) || status == 408 || status == 429 ||
                  is_one_of(d.code, passing, ARRAY_COUNT(passing));
    return passes ? ERR_CLOSED : ERR_IO;
}

/* ---- requests ---------------------------------------------------------------------------------------- */

/* The key of a file or folder: the path of the place and the name. */
static void make_key(const struct bucket *b, const char *name, char *out, size_t size)
{
    const char *path = b->settings->to + strlen(CONFIG_S3_SCHEME);
    path += strcspn(path, "/");
    path += path[0] == '/';
    (void)snprintf(out, size, "%s%s%s", path, path[0] == '\0' || path[strlen(path) - 1] == '/' ? "" : "/", name);
}

/* name: NULL for a request about the bucket. */
static void make_request(const struct bucket *b, const char *method, const char *name, struct s3_request *out)
{
    const struct config_backup *s = b->settings;
    const char *start = s->to + strlen(CONFIG_S3_SCHEME);
    char bucket[CONFIG_S3_BUCKET_MAX + 1], server[MEMBER_ADDRESS_MAX + 1];
    bool in_host = s->s3_bucket_in_host;
    (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)strcspn(start, "/"), start);
    *out = (struct s3_request){.method = method, .tls = strncmp(s->s3_endpoint, "http:", strlen("http:")) != 0};
    if (s->s3_endpoint[0] != '\0') {
        const char *host = s->s3_endpoint + strlen(out->tls ? "https://" : "http://");
        (void)snprintf(server, sizeof(server), "%.*s", (int)strcspn(host, "/"), host);
    } else {
        (void)snprintf(server, sizeof(server), "s3.%s.amazonaws.com",
                       s->s3_region[0] != '\0' ? s->s3_region : S3_DEFAULT_REGION);
        in_host = strchr(bucket, '.') == NULL; /* Amazon's certificate does not cover a name with a dot */
    }
    (void)snprintf(out->host, sizeof(out->host), "%s%s%s", in_host ? bucket : "", in_host ? "." : "", server);
    size_t used = (size_t)snprintf(out->path, sizeof(out->path), "/%s%s", in_host ? "" : bucket,
                                   in_host || name == NULL ? "" : "/");
    if (name != NULL) {
        make_key(b, name, out->path + used, sizeof(out->path) - used);
    }
}

/* Add parameters in the order of their names. */
static void add_parameter(struct s3_request *request, const char *name, const char *value)
{
    _Static_assert(S3_QUERY_SIZE > 3 * XML_TEXT_SIZE + 64 + 2 * (PATH_TEXT_MAX + BUCKET_NAME_MAX),
                   "a token and a prefix, in which only each second byte is a slash, fit");
    char *at = request->query + strlen(request->query);
    at += sprintf(at, "%s%s=", at > request->query ? "&" : "", name);
    for (; *value != '\0'; value++) {
        unsigned char byte = (unsigned char)*value;
        at += isalnum(byte) || strchr("-_.~", byte) != NULL ? sprintf(at, "%c", byte) : sprintf(at, "%%%02X", byte);
    }
}

static enum err try_once(struct bucket *b, const struct s3_request *request, struct buffer *body, struct problem *why)
{
    struct buffer headers = {0};
    long status = 0;
    enum err error = s3_sign(b->settings, request, &headers, why) == OK ? OK : ERR_IO;
    if (error == OK) {
        error = s3_http_send(&b->connection, request, view_of(headers.data, headers.size), b->settings->s3_ca_file,
                             &status, body, why);
    }
    buffer_free(&headers);
    return error != OK || status == 200 || status == 204 ? error : judge_refusal(request, status, body, why);
}

/* ERR_NOT_FOUND, ERR_TOO_LARGE, ERR_DISK_FULL, ERR_CORRUPT, ERR_IO. */
static enum err perform(struct bucket *b, const struct s3_request *request, struct buffer *body, struct problem *why)
{
    uint64_t until_us = stopwatch_us() + RETRY_US, pause_us = PAUSE_FIRST_US;
    for (unsigned tries = 1;; tries++) {
        enum err error = try_once(b, request, body, why);
        if (error == ERR_PERMISSION_DENIED) {
            error = try_once(b, request, body, why);
        }
        if (error != ERR_CLOSED) {
            return error == ERR_PERMISSION_DENIED ? ERR_IO : error;
        }
        if (tries > 1 && stopwatch_us() + pause_us > until_us) {
            const struct problem last = *why;
            problem_set(why, "%s (tried %u times)", last.text, tries);
            return ERR_IO;
        }
        uint64_t us = pause_us / 2 + random_id() % (pause_us / 2);
        (void)nanosleep(&(struct timespec){.tv_sec = (time_t)(us / 1000000), .tv_nsec = (long)(us % 1000000 * 1000)},
                        NULL);
        pause_us = MIN(2 * pause_us, PAUSE_MAX_US);
    }
}

static enum err change(struct bucket *b, const char *method, const char *name, struct view content, struct problem *why)
{
    struct s3_request request;
    struct buffer body = {0};
    make_request(b, method, name, &request);
    request.content = content;
    enum err error = perform(b, &request, &body, why);
    buffer_free(&body);
    return error;
}

static enum err s3_put(struct bucket *b, const char *name, struct view content, struct problem *why)
{
    enum err error = change(b, "PUT", name, content, why);
    return error == OK || error == ERR_DISK_FULL ? error : ERR_IO;
}

static enum err s3_remove(struct bucket *b, const char *name, struct problem *why)
{
    enum err error = change(b, "DELETE", name, view_of("", 0), why);
    return error == OK || error == ERR_NOT_FOUND ? OK : ERR_IO;
}

/*
 * Sends a PUT with a wrong digest. A server checks the signature and the right to write first, and the digest last. So
 * a complaint about the digest shows that a true PUT would work. No object is stored, which a lock or versions would
 * keep.
 */
static enum err s3_check(struct bucket *b, const char *folder, struct problem *why)
{
    char name[BUCKET_NAME_MAX + sizeof(CHECK_NAME)];
    (void)snprintf(name, sizeof(name), "%s" CHECK_NAME, folder);
    struct s3_request request;
    struct buffer body = {0};
    make_request(b, "PUT", name, &request);
    request.content = view_of_text("check");
    request.wrong_digest = true;
    enum err error = perform(b, &request, &body, why);
    buffer_free(&body);
    if (error == OK) {
        /* This server ignores digests. If the file cannot be removed, lists leave it out. */
        (void)s3_remove(b, name, why);
    }
    if (error == OK || error == ERR_CORRUPT) {
        return OK;
    }
    return error == ERR_DISK_FULL ? error : ERR_IO;
}

static enum err s3_get(struct bucket *b, const char *name, struct buffer *out, struct problem *why)
{
    struct s3_request request;
    make_request(b, "GET", name, &request);
    enum err error = perform(b, &request, out, why);
    return error == ERR_DISK_FULL ? ERR_IO : error;
}

static enum err s3_list(struct bucket *b, const char *folder, bucket_file_fn *each, void *context, struct problem *why)
{
    char prefix[PATH_TEXT_MAX + BUCKET_NAME_MAX + 2], token[XML_TEXT_SIZE] = "";
    struct buffer body = {0};
    enum err error = OK;
    make_key(b, folder, prefix, sizeof(prefix));
    for (bool more = true; more && error == OK;) {
        struct document page = {
            .prefix = prefix, .path_size = strlen(prefix) - strlen(folder), .each = each, .context = context};
        struct s3_request request;
        make_request(b, "GET", NULL, &request);
        if (token[0] != '\0') {
            add_parameter(&request, "continuation-token", token);
        }
        add_parameter(&request, "list-type", "2");
        add_parameter(&request, "prefix", prefix);
        error = perform(b, &request, &body, why) == OK ? OK : ERR_IO;
        bool parsed = error == OK && parse(&body, &page);
        more = strcmp(page.truncated, "false") != 0;
        if (error == OK && (!parsed || (more && (page.next_token[0] == '\0' || strcmp(page.next_token, token) == 0)))) {
            problem_set(why, "%s does not answer with a list of S3; check backup.s3_endpoint", request.host);
            error = ERR_IO;
        }
        memcpy(token, page.next_token, sizeof(token));
    }
    buffer_free(&body);
    return error;
}

const struct bucket_kind bucket_s3 = {
    .put = s3_put, .get = s3_get, .remove = s3_remove, .check = s3_check, .list = s3_list};
