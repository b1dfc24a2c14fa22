/* SPDX-License-Identifier: Apache-2.0 */
/*
 * s3_http.c: see s3_http.h. It loads libcurl at the first request. libcurl needs about 30 other libraries, and linking
 * it would double the start time of every holdfastctl command. A release has a small libcurl linked in, whose build
 * defines CURL_STATICLIB.
 */
#include "s3_http.h"

#include "net/system_cas.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

#define LIBRARY                "libcurl.so.4"
#define CONNECT_TIMEOUT_S      10L
#define STALL_S                15L /* a request fails if it is slower than the following rate for this time */
#define STALL_BYTES_PER_SECOND 1024L

#define CURL_FUNCTIONS(X) \
    X(easy_init)          \
    X(easy_reset)         \
    X(easy_setopt) X(easy_perform) X(easy_getinfo) X(easy_strerror) X(easy_cleanup) X(slist_append) X(slist_free_all)

static struct {
#define FIELD(name) __typeof__(curl_##name) *name;
    CURL_FUNCTIONS(FIELD)
#undef FIELD
} curl;

#ifdef CURL_STATICLIB
static bool find_functions(void)
{
#define LINK(name) curl.name = curl_##name;
    CURL_FUNCTIONS(LINK)
#undef LINK
    return true;
}
#else
static bool find(void *library, const char *name, void *function)
{
    void *address = dlsym(library, name);
    memcpy(function, &address, sizeof(address)); /* ISO C has no cast to a pointer to a function */
    return address != NULL;
}

static bool find_functions(void)
{
    void *library = dlopen(LIBRARY, RTLD_NOW);
#define FIND(name) &&find(library, "curl_" #name, &curl.name)
    return library != NULL CURL_FUNCTIONS(FIND);
#undef FIND
}
#endif

static enum err open_connection(void **connection, struct problem *why)
{
    if (!find_functions()) {
        problem_set(why, "S3 needs libcurl; install the package libcurl4 (%s)", dlerror());
        return ERR_IO;
    }
    *connection = curl.easy_init();
    if (*connection == NULL) {
        problem_set(why, "S3 needs libcurl, which does not start");
        return ERR_IO;
    }
    return OK;
}

void s3_http_close(void *connection)
{
    if (connection != NULL) {
        curl.easy_cleanup(connection);
    }
}

static size_t receive(char *data, size_t size, size_t count, void *context)
{
    struct buffer *body = context;
    if (body->size + size * count > BUCKET_FILE_BYTES_MAX) {
        return 0;
    }
    buffer_append(body, data, size * count);
    return size * count;
}

static struct curl_slist *list_headers(struct view headers)
{
    struct curl_slist *list = curl.slist_append(NULL, "Content-Type:"); /* else libcurl calls the content a form */
    struct buffer text = {0};
    buffer_append(&text, headers.data, headers.size);
    buffer_u8(&text, 0);
    char *rest = NULL;
    for (char *line = strtok_r((char *)text.data, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        list = curl.slist_append(list, line);
        ASSERT(list != NULL);
    }
    buffer_free(&text);
    return list;
}

enum err s3_http_send(void **connection, const struct s3_request *request, struct view headers, const char *ca_file,
                      long *status, struct buffer *body, struct problem *why)
{
    if (*connection == NULL && open_connection(connection, why) != OK) {
        return ERR_IO;
    }
    CURL *c = *connection;
    char url[sizeof(*request) + 16], reason[CURL_ERROR_SIZE] = "";
    (void)snprintf(url, sizeof(url), "%s://%s%s%s%s", request->tls ? "https" : "http", request->host, request->path,
                   request->query[0] != '\0' ? "?" : "", request->query);
    struct curl_slist *list = list_headers(headers);
    body->size = 0;
    (void)curl.easy_setopt(c, CURLOPT_URL, url);
    (void)curl.easy_setopt(c, CURLOPT_CUSTOMREQUEST, request->method);
    (void)curl.easy_setopt(c, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl.easy_setopt(c, CURLOPT_HTTPHEADER, list);
    (void)curl.easy_setopt(c, CURLOPT_USERAGENT, "holdfast/" HOLDFAST_VERSION);
    (void)curl.easy_setopt(c, CURLOPT_CONNECTTIMEOUT, CONNECT_TIMEOUT_S);
    (void)curl.easy_setopt(c, CURLOPT_LOW_SPEED_TIME, STALL_S);
    (void)curl.easy_setopt(c, CURLOPT_LOW_SPEED_LIMIT, STALL_BYTES_PER_SECOND);
    (void)curl.easy_setopt(c, CURLOPT_WRITEFUNCTION, receive);
    (void)curl.easy_setopt(c, CURLOPT_WRITEDATA, body);
    (void)curl.easy_setopt(c, CURLOPT_ERRORBUFFER, reason);
    if (strcmp(request->method, "PUT") == 0) {
        (void)curl.easy_setopt(c, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->content.size);
        (void)curl.easy_setopt(c, CURLOPT_POSTFIELDS,
                               request->content.size > 0 ? (const char *)request->content.data : "");
    }
    const char *system_cas = system_cas_file();
    if (ca_file[0] != '\0') {
        (void)curl.easy_setopt(c, CURLOPT_CAINFO, ca_file);
        (void)curl.easy_setopt(c, CURLOPT_CAPATH, (const char *)NULL);
    } else if (system_cas != NULL) {
        (void)curl.easy_setopt(c, CURLOPT_CAINFO, system_cas);
    }
    CURLcode code = curl.easy_perform(c);
    (void)curl.easy_getinfo(c, CURLINFO_RESPONSE_CODE, status);
    curl.easy_reset(c); /* it forgets the pointers, and keeps the connection */
    curl.slist_free_all(list);
    if (code == CURLE_OK) {
        return OK;
    }
    bool distrusts = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    problem_set(why, "%s: %s%s", request->host, reason[0] != '\0' ? reason : curl.easy_strerror(code),
                distrusts ? "; check backup.s3_ca_file or --s3-ca-file" : "");
    if (code == CURLE_WRITE_ERROR) {
        return ERR_TOO_LARGE;
    }
    return distrusts || code == CURLE_URL_MALFORMAT ? ERR_IO : ERR_CLOSED;
}
