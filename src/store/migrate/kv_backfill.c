/* SPDX-License-Identifier: Apache-2.0 */
/* kv_backfill.c: see kv_backfill.h. */
#include "kv_backfill.h"

#include "store/kv/kv_schema.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define BACKFILL_BYTES ((size_t)128 << 10) /* of rows in one slice, unless one row is larger */
#else                                      /* the simulator: many slices */
#define BACKFILL_BYTES ((size_t)1 << 10)
#endif
#define BACKFILL_ROW_BYTES 96 /* a row counts as so many bytes plus its key and value */

/* The rows of one slice. */
struct slice {
    bool lacks;  /* one of them has no checksum */
    bool at_end; /* of the table */
    uint64_t last_change;
};

/*
 * Reads and checks the rows of one slice before they get checksums, because a new checksum would hide damage that can
 * still be seen. Afterwards c->last_key is the slice's last key.
 */
static enum err look(struct kv_backfill *b, struct kv_cursor *c, struct slice *out)
{
    const union kv_cell key = {.bytes = view_of(b->from_key.data, b->from_key.size)};
    enum err error = kv_cursor_seek(c, b->in_current ? key : (union kv_cell){b->from_change});
    for (size_t bytes = 0; error == OK && bytes < BACKFILL_BYTES && (error = kv_cursor_next(c)) == OK;) {
        if (b->in_current) {
            bytes += BACKFILL_ROW_BYTES + kv_cursor_current(c).key.size;
        } else {
            const struct kv_history row = kv_cursor_history(c);
            bytes += BACKFILL_ROW_BYTES + row.key.size + row.value.size;
            out->last_change = row.change;
        }
        out->lacks = out->lacks || !c->has_checksum;
    }
    kv_cursor_end(c);
    out->at_end = error == ERR_NOT_FOUND;
    return out->at_end ? OK : error;
}

static enum err update(struct kv_backfill *b, const struct kv_cursor *c, const struct slice *slice)
{
    static const char *const texts[] = {"UPDATE history_rows SET checksum = " KV_HISTORY_CHECKSUM
                                        " WHERE change BETWEEN ?1 AND ?2 AND checksum IS NULL",
                                        "UPDATE current SET checksum = " KV_CURRENT_CHECKSUM
                                        " WHERE key BETWEEN ?1 AND ?2 AND checksum IS NULL"};
    enum err error = db_prepare_once(c->db, texts[b->in_current], &b->updates[b->in_current]);
    if (error != OK) {
        return error;
    }
    sqlite3_stmt *s = b->updates[b->in_current];
    if (b->in_current) {
        db_bind_blob(s, 1, view_of(b->from_key.data, b->from_key.size));
        db_bind_blob(s, 2, view_of(c->last_key.data, c->last_key.size));
    } else {
        db_bind_u64(s, 1, b->from_change);
        db_bind_u64(s, 2, slice->last_change);
    }
    return db_run(c->db, s);
}

static enum err work(void *context)
{
    struct kv_backfill *b = context;
    struct kv_cursor *c = &b->rows[b->in_current];
    struct slice slice = {0};
    c->db = b->meta->writes.db;
    c->table = b->in_current ? TABLE_CURRENT : TABLE_HISTORY;
    enum err error = look(b, c, &slice);
    if (error == OK && slice.lacks) {
        error = update(b, c, &slice);
    }
    if (error != OK) {
        return error;
    }
    if (slice.at_end && b->in_current) {
        b->meta->state.lacks_checksums = false;
        return kv_meta_write(b->meta);
    }
    if (b->in_current) {
        buffer_key_after(&b->from_key, view_of(c->last_key.data, c->last_key.size));
    }
    b->from_change = slice.last_change + 1;
    b->in_current = b->in_current || slice.at_end;
    return OK;
}

enum err kv_backfill_slice(struct kv_backfill *b)
{
    struct bytes from_key = bytes_copy(view_of(b->from_key.data, b->from_key.size));
    uint64_t from_change = b->from_change;
    bool in_current = b->in_current;
    enum err error = kv_meta_transaction(b->meta, false, work, b);
    if (error != OK) { /* the commit may have failed after `work` has moved on */
        b->in_current = in_current;
        b->from_change = from_change;
        b->from_key.size = 0;
        buffer_append(&b->from_key, from_key.data, from_key.size);
    }
    bytes_free(&from_key);
    return error;
}

void kv_backfill_free(struct kv_backfill *b)
{
    buffer_free(&b->from_key);
    kv_cursor_free(&b->rows[0]);
    kv_cursor_free(&b->rows[1]);
}
