/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_rest.h: the REST interface, which treats keys as files and needs no base64. It parses requests to /kv/KEY and
 * /watch/KEY, and writes key-value pairs as JSON. Pure functions.
 *
 *   GET    /kv/KEY           the value's bytes; ETag is the mod_revision
 *   GET    /kv/KEY?prefix    all pairs whose keys have this prefix, as a JSON array, one pair per line
 *   PUT    /kv/KEY           the body becomes the value
 *   POST   /kv/KEY?add=N     adds to a counter
 *   DELETE /kv/KEY           the key, or with ?prefix all keys with this prefix
 *
 * Parameters: prefix, rev=N, limit=N, after=KEY, separator=TEXT, keys, serializable, max_staleness_ms=N,
 * type=text|json, wait[=N], lease=ID, ttl=N, add=N. A parameter that the method does not have is refused, so that a
 * misspelt request does not do something else. web_write.h makes the commands, and web_list.h pages and folders.
 *
 * A pair in JSON: {"key":"a/b","value":"text","create_revision":2,"mod_revision":3,"version":2,"lease":"77"}. A key or
 * value that is not UTF-8 is written as "key_base64" or "value_base64" instead. Revisions are numbers, because no store
 * reaches 2^53. A lease is a string, because its id has 63 random bits.
 */
#ifndef HOLDFAST_API_WEB_REST_H
#define HOLDFAST_API_WEB_REST_H

#include "base.h"
#include "command.h"

#define REST_TAGS_MAX         16 /* in one If-Match or If-None-Match */
#define REST_PROBLEM_MAX      160
#define REST_STALENESS_MAX_MS INT64_C(99999999999)

#define REST_IDEMPOTENCY_KEY_MAX 255

/* Receipts depend on these numbers (web_write.c). */
enum rest_verb { REST_GET = 0, REST_PUT = 1, REST_DELETE = 2, REST_ADD = 3 };

/* If-Match or If-None-Match. A tag that holdfast did not write is stored as revision -1, which no key has. */
struct rest_tags {
    bool given;
    bool any;  /* "*" */
    bool weak; /* at least one was marked as weak */
    size_t count;
    int64_t revisions[REST_TAGS_MAX];
};

struct rest_request {
    enum rest_verb verb; /* HEAD is a GET */
    bool prefix;
    bool keys_only;
    bool serializable;
    int64_t max_staleness_ms; /* 0: linearizable */
    bool wait;
    int64_t wait_revision; /* revision that the client knows; -1: not given */
    int64_t revision;      /* 0: the newest */
    int64_t limit;         /* 0: none */
    int64_t lease;         /* 0: none */
    int64_t ttl_s;         /* 0: none */
    bool adds;
    int64_t addend;
    const char *content_type; /* of a single value */
    struct rest_tags if_match, if_none_match;
    struct buffer key;       /* owned */
    struct buffer range_end; /* owned; empty: a single key */
    size_t prefix_size;      /* so many bytes of `key` are the prefix */
    /* These are owned, and empty if they were not given. */
    struct buffer after; /* begins with the prefix */
    struct buffer separator;
    struct buffer idempotency_key;
};

/*
 * Parse a request to /kv/.
 *
 *   key                      as sent, after "/kv/"
 *   if_match, if_none_match  the values of the fields, joined by commas; empty: not given
 *   out                      filled on success; free it with rest_request_free
 *   problem                  out on failure: what is wrong, one line
 *
 * Returns 0, or the status of the answer: 400 or 405.
 */
int rest_parse(const char *method, struct view key, struct view query, struct view if_match, struct view if_none_match,
               struct rest_request *out, char problem[REST_PROBLEM_MAX]);

/* Take the field Idempotency-Key of a write. Returns 0, or 400 and the problem. */
int rest_parse_idempotency_key(struct view field, struct rest_request *r, char problem[REST_PROBLEM_MAX]);

/* Parse a request to /watch/, which may have only prefix and rev. last_event_id: the field; empty: not given. */
int rest_parse_watch(const char *method, struct view key, struct view query, struct view last_event_id,
                     struct rest_request *out, char problem[REST_PROBLEM_MAX]);

void rest_request_free(struct rest_request *r);

/* Does a pair that was read satisfy the conditions? Returns 0, 304 or 412. NULL: the key does not exist. */
int rest_conditions(const struct rest_request *r, const struct key_value *kv);

/* Append a pair as JSON. */
void rest_write_kv(const struct key_value *kv, bool keys_only, struct buffer *out);
/* Append a folder of a list as JSON. */
void rest_write_folder(struct view name, struct buffer *out);
/* Append a change as JSON: "type":"put" and the pair, or "type":"delete" with key and mod_revision. */
void rest_write_event(const struct key_value *kv, bool deleted, struct buffer *out);
/* Append the pairs of a result as a JSON array. If the result comes in parts, the first part opens the array, and the
 * part that is not `partial` closes it. */
void rest_write_list_part(const struct result *result, bool keys_only, bool first, struct buffer *out);

#endif
