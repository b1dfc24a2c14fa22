/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web.h: answers to plain HTTP that need no access to the store: /version, /health, /livez, /readyz, and errors. Pure
 * functions. The caller carries out the reads that a health check needs.
 */
#ifndef HOLDFAST_API_WEB_H
#define HOLDFAST_API_WEB_H

#include "base.h"

#define WEB_HEALTH_BODY_MAX 2048
#define WEB_HEADERS_MAX     16
#define WEB_PLAIN           "text/plain; charset=utf-8"
#define WEB_JSON            "application/json"
#define WEB_BINARY          "application/octet-stream"

struct web_header {
    const char *name;  /* static, lower case */
    struct view value; /* must stay valid as long as the body */
};

struct web_answer {
    int status;
    bool is_final;            /* a retry would fail too, whatever the status suggests */
    const char *content_type; /* static; NULL: none */
    size_t header_count;
    struct web_header headers[WEB_HEADERS_MAX];
    struct view body; /* static, or in the caller's buffer */
};

void web_add_header(struct web_answer *answer, const char *name, struct view value);

/* An answer of plain text. `text` is borrowed. */
struct web_answer web_text(int status, const char *text);
struct web_answer web_version(void);
struct web_answer web_not_found(void);
/* allow: the methods that the path supports, static. */
struct web_answer web_not_allowed(const char *allow);

/* The answer of /health. reason: why the node is unhealthy, without quotes; NULL: it is healthy. body: holds
 * the answer's body. */
void web_health(const char *reason, char body[WEB_HEALTH_BODY_MAX], struct web_answer *answer);

/* ---- /livez and /readyz ------------------------------------------------------------------------------ */

enum web_check {
    WEB_CHECK_DATA_CORRUPTION,
    WEB_CHECK_SERIALIZABLE_READ,
    WEB_CHECK_LINEARIZABLE_READ,
    WEB_CHECK_NON_LEARNER,
    WEB_CHECK_SETTLED,      /* only if the request names it, and then after WEB_CHECK_LINEARIZABLE_READ */
    WEB_CHECK_NOT_DEGRADED, /* likewise */
    WEB_CHECK_CAUGHT_UP,    /* likewise */
    WEB_CHECK_COUNT
};

struct web_checks {
    bool verbose;
    bool wanted[WEB_CHECK_COUNT];
    char failure[WEB_CHECK_COUNT][384]; /* empty: the check passed */
};

/*
 * Find out which checks a request asks for.
 *
 *   path, query  as sent: "/livez", "/readyz/non_learner", "verbose&exclude=linearizable_read"
 *
 * False: the path is not one of a health check.
 */
bool web_checks_parse(struct view path, struct view query, struct web_checks *out);
/* The answer after all checks were made. `body` holds its body. */
struct web_answer web_checks_answer(const struct web_checks *checks, struct buffer *body);

#endif
