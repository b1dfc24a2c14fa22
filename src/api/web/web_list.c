/* SPDX-License-Identifier: Apache-2.0 */
/* web_list.c: see web_list.h. */
#include "web_list.h"

#include "api/json/json_text.h"
#include "web_target.h"

#include <string.h>

static struct view view_in(const struct buffer *b)
{
    return view_of(b->data, b->size);
}

void rest_page_free(struct rest_page *page)
{
    buffer_free(&page->last);
    buffer_free(&page->text);
}

void rest_page_set_last(struct rest_page *page, struct view name)
{
    page->last.size = 0;
    buffer_append(&page->last, name.data, name.size);
}

/* ---- levels ----------------------------------------------------------------------------------------- */

/* The folder that has this key of the prefix, with its separator. Empty: the key is on the level itself. */
static struct view folder_of(const struct rest_request *r, struct view key)
{
    ASSERT(key.size >= r->prefix_size);
    const uint8_t *found = r->separator.size == 0 ? NULL
                                                  : memmem(key.data + r->prefix_size, key.size - r->prefix_size,
                                                           r->separator.data, r->separator.size);
    return view_of(key.data, found == NULL ? 0 : (size_t)(found - key.data) + r->separator.size);
}

/* As a range_end, one zero byte stands for the end of all keys. */
static bool is_open_end(struct view end)
{
    return end.size == 1 && end.data[0] == 0;
}

bool rest_page_next_key(const struct rest_request *r, const struct rest_page *page, struct buffer *from)
{
    from->size = 0;
    if (page->last.size == 0) {
        buffer_append(from, r->key.data, r->key.size);
        return true;
    }
    struct view folder = folder_of(r, view_in(&page->last));
    if (folder.size == 0) {
        buffer_append(from, page->last.data, page->last.size);
        buffer_u8(from, 0);
        return true;
    }
    buffer_prefix_end(from, folder);
    struct view end = view_in(&r->range_end);
    return !is_open_end(view_in(from)) && (is_open_end(end) || view_compare(view_in(from), end) < 0);
}

void rest_level_take(const struct rest_request *r, const struct result *result, struct rest_page *page)
{
    ASSERT(r->separator.size > 0);
    for (size_t i = 0; i < result->kv_count; i++) {
        const struct key_value *pair = &result->kvs[i];
        struct view folder = folder_of(r, pair->key);
        if (folder.size > 0 && view_shared(folder, view_in(&page->last)) == folder.size) {
            continue; /* the last entry is this folder, or `after` is a key in it */
        }
        if ((r->limit > 0 && page->entries == r->limit) || page->text.size >= REST_LEVEL_BYTES_MAX) {
            page->more = true;
            return;
        }
        json_write_raw(&page->text, page->entries++ == 0 ? "[\n" : ",\n");
        if (folder.size > 0) {
            rest_write_folder(folder, &page->text);
        } else {
            rest_write_kv(pair, r->keys_only, &page->text);
        }
        rest_page_set_last(page, folder.size > 0 ? folder : pair->key);
    }
}

void rest_level_end(struct rest_page *page)
{
    json_write_raw(&page->text, page->entries == 0 ? "[\n]\n" : "\n]\n");
}

/* ---- links ------------------------------------------------------------------------------------------ */

static void add_number(struct buffer *out, const char *before, int64_t number)
{
    if (number != 0) {
        json_write_raw(out, before);
        json_write_i64(out, number);
    }
}

void rest_page_link(const struct rest_request *r, const struct rest_page *page, int64_t revision, bool relative,
                    struct buffer *out)
{
    struct view prefix = view_of(r->key.data, r->prefix_size);
    size_t begin = out->size;
    ASSERT(page->last.size > 0);
    if (page->last.size > REST_LINK_MAX) {
        return;
    }
    /* Clients remove the segments "." and ".." from a path. With encoded slashes the prefix is one segment. */
    bool has_dots = prefix.size > 0 && (prefix.data[0] == '.' || memmem(prefix.data, prefix.size, "/.", 2) != NULL);
    json_write_raw(out, "</kv/");
    web_percent_encode(prefix, !has_dots, out);
    size_t omitted = relative ? out->size - begin - strlen("<") : 0; /* the next request still has the path */
    out->size -= omitted;
    json_write_raw(out, r->keys_only ? "?prefix&keys" : "?prefix");
    json_write_raw(out, r->serializable ? "&serializable" : "");
    add_number(out, "&max_staleness_ms=", r->max_staleness_ms);
    if (r->separator.size > 0) {
        json_write_raw(out, "&separator=");
        web_percent_encode(view_in(&r->separator), true, out);
    }
    add_number(out, "&limit=", r->limit);
    add_number(out, "&rev=", revision);
    json_write_raw(out, "&after=");
    web_percent_encode(view_in(&page->last), true, out);
    json_write_raw(out, ">; rel=\"next\"");
    if (out->size - begin + omitted > REST_LINK_MAX) {
        out->size = begin;
    }
}
