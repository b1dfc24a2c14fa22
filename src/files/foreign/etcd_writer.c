/* SPDX-License-Identifier: Apache-2.0 */
/* etcd_writer.c: see etcd_file.h. The file has only what etcd 3.4 knows. Later versions add their own rows when they
 * restore it. */
#include "etcd_file.h"

#include "api/rpc/proto.h"
#include "api/rpc/rpc_kv_fields.h"
#include "auth.h"
#include "base/sha256.h"
#include "bolt.h"
#include "etcd_fields.h"

#include <byteswap.h>

#define PIECE_BYTES ((size_t)1 << 20)

struct stream {
    struct etcd_output *output; /* NULL: the bytes are dropped */
    struct buffer piece;
    struct sha256 sum;
    enum err error;
};

struct writing {
    struct backup_sink sink;
    struct stream *stream;
    struct bolt_writer bolt;
    struct bolt_tree trees[ETCD_BUCKETS];
    struct buffer key, value; /* of the next row */
    struct auth *auth;
    int64_t last_revision, next_sub;
};

static void flush(struct stream *s, bool last)
{
    sha256_add(&s->sum, view_of(s->piece.data, s->piece.size));
    if (last) {
        sha256_finish(&s->sum, buffer_extend(&s->piece, SHA256_BYTES));
    }
    if (s->error == OK && !s->output->write(s->output->context, view_of(s->piece.data, s->piece.size))) {
        s->error = ERR_IO;
    }
    s->piece.size = 0;
}

static void write_bytes(void *context, struct view bytes)
{
    struct stream *s = context;
    if (s->output == NULL) {
        return;
    }
    buffer_append(&s->piece, bytes.data, bytes.size);
    if (s->piece.size >= PIECE_BYTES) {
        flush(s, false);
    }
}

/* ---- rows ------------------------------------------------------------------------------------------ */

static void put_number(struct buffer *b, unsigned field, int64_t number)
{
    if (number != 0) {
        (void)proto_uint_put(buffer_extend(b, proto_uint_size((uint64_t)number)), field, (uint64_t)number);
    }
}

static void put_bytes(struct buffer *b, unsigned field, struct view bytes)
{
    if (bytes.size > 0) {
        (void)proto_bytes_put(buffer_extend(b, proto_bytes_size(bytes)), field, bytes);
    }
}

/* Frees the inner message. */
static void put_message(struct buffer *b, unsigned field, struct buffer *inner)
{
    proto_append(b, field, view_of(inner->data, inner->size));
    buffer_free(inner);
}

static void put_revision(struct buffer *b, int64_t revision, int64_t sub)
{
    buffer_u64(b, bswap_64((uint64_t)revision));
    buffer_u8(b, '_');
    buffer_u64(b, bswap_64((uint64_t)sub));
}

/* The row's key is w->key, and then the text. */
static void add_row(struct writing *w, enum etcd_bucket bucket, const char *text)
{
    buffer_append(&w->key, text, strlen(text));
    bolt_add(&w->bolt, &w->trees[bucket], view_of(w->key.data, w->key.size), view_of(w->value.data, w->value.size));
    w->key.size = w->value.size = 0;
}

static enum err take_change(struct backup_sink *sink, const struct backup_change *c)
{
    struct writing *w = CONTAINER_OF(sink, struct writing, sink);
    w->next_sub = c->pair.mod_revision == w->last_revision ? w->next_sub : 0; /* etcd counts from 0 */
    w->last_revision = c->pair.mod_revision;
    put_revision(&w->key, c->pair.mod_revision, w->next_sub++);
    const struct key_value only_key = {.key = c->pair.key};
    const struct key_value pair = c->deleted ? only_key : c->pair;
    (void)rpc_key_value_fields_put(buffer_extend(&w->value, rpc_key_value_size(&pair)), &pair);
    add_row(w, ETCD_KEY, c->deleted ? "t" : "");
    return w->stream->error;
}

static enum err take_lease(struct backup_sink *sink, int64_t id, int64_t ttl_s)
{
    struct writing *w = CONTAINER_OF(sink, struct writing, sink);
    buffer_u64(&w->key, bswap_64((uint64_t)id));
    put_number(&w->value, ETCD_LEASE_ID, id);
    put_number(&w->value, ETCD_LEASE_TTL, ttl_s);
    add_row(w, ETCD_LEASE, "");
    return w->stream->error;
}

static enum err take_row(struct backup_sink *sink, struct view name, struct view value)
{
    return auth_rows_load(CONTAINER_OF(sink, struct writing, sink)->auth, name, value);
}

static void add_role(struct writing *w, const struct auth_role *role)
{
    put_bytes(&w->value, ETCD_ROLE_NAME, view_of_text(role->name));
    for (size_t i = 0; i < role->count; i++) {
        struct buffer permission = {0};
        put_number(&permission, ETCD_PERMISSION_TYPE, (int64_t)role->permissions[i].access - 1);
        put_bytes(&permission, ETCD_PERMISSION_KEY, bytes_view(&role->permissions[i].key));
        put_bytes(&permission, ETCD_PERMISSION_RANGE_END, bytes_view(&role->permissions[i].range_end));
        put_message(&w->value, ETCD_ROLE_PERMISSION, &permission);
    }
    add_row(w, ETCD_ROLES, role->name);
}

static void add_user(struct writing *w, const struct auth_user *user)
{
    struct buffer options = {0};
    put_bytes(&w->value, ETCD_USER_NAME, view_of_text(user->name));
    put_bytes(&w->value, ETCD_USER_HASH, view_of_text(user->hash));
    for (size_t i = 0; i < user->roles.count; i++) {
        put_bytes(&w->value, ETCD_USER_ROLE, view_of_text(user->roles.items[i]));
    }
    put_number(&options, ETCD_OPTIONS_NO_PASSWORD, user->hash[0] == '\0');
    put_message(&w->value, ETCD_USER_OPTIONS, &options);
    add_row(w, ETCD_USERS, user->name);
}

static void add_auth(struct writing *w)
{
    buffer_u8(&w->value, w->auth->enabled);
    add_row(w, ETCD_AUTH, "authEnabled");
    buffer_u64(&w->value, bswap_64(w->auth->revision));
    add_row(w, ETCD_AUTH, "authRevision");
    for (size_t i = 0; i < w->auth->roles.count; i++) {
        add_role(w, w->auth->roles.items[i]);
    }
    for (size_t i = 0; i < w->auth->users.count; i++) {
        add_user(w, w->auth->users.items[i]);
    }
}

static void add_revisions(struct writing *w, int64_t revision, int64_t compact_revision)
{
    /*
     * etcdutl takes the revision from the last row. If that row is older, add a deletion of the empty key at
     * `revision`. No client can see it.
     */
    if (revision > w->last_revision) {
        put_revision(&w->key, revision, 0);
        add_row(w, ETCD_KEY, "t");
    }
    if (compact_revision > 0) {
        put_revision(&w->value, compact_revision, 0);
        add_row(w, ETCD_META, "finishedCompactRev");
        put_revision(&w->value, compact_revision, 0);
        add_row(w, ETCD_META, "scheduledCompactRev");
    }
}

/* ---- the whole ------------------------------------------------------------------------------------- */

/* *pages is the number of pages for bolt_begin. Afterwards it is the number that was written. */
static enum err write_database(struct backup *backup, struct stream *stream, uint64_t *pages,
                               struct etcd_output *output, struct problem *problem)
{
    struct writing w = {.sink = {.change = take_change, .lease = take_lease, .row = take_row},
                        .stream = stream,
                        .bolt = {.write = write_bytes, .context = stream},
                        .auth = auth_create(),
                        .last_revision = 1};
    bolt_begin(&w.bolt, *pages);
    stream->error = backup_contents(backup, &w.sink, problem);
    output->revision = MAX(w.sink.revision, w.sink.compact_revision);
    output->compact_revision = w.sink.compact_revision;
    add_revisions(&w, output->revision, output->compact_revision);
    add_auth(&w);
    bolt_end(&w.bolt, w.trees, etcd_bucket_names, ETCD_BUCKETS);
    *pages = w.bolt.pages;
    auth_free(&w.auth);
    buffer_free(&w.key);
    buffer_free(&w.value);
    return stream->error;
}

enum err etcd_write(struct backup *backup, struct etcd_output *output, struct problem *problem)
{
    struct stream stream = {0};
    uint64_t counted = 0;
    if (write_database(backup, &stream, &counted, output, problem) != OK) {
        return stream.error;
    }
    uint64_t written = counted;
    stream.output = output;
    sha256_start(&stream.sum);
    if (write_database(backup, &stream, &written, output, problem) == OK && written != counted) {
        problem_set(problem, "the backup changed while it was read");
        stream.error = ERR_CORRUPT;
    }
    flush(&stream, true);
    buffer_free(&stream.piece);
    return stream.error;
}
