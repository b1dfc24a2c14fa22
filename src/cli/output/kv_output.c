/* SPDX-License-Identifier: Apache-2.0 */
/* kv_output.c: see kv_output.h. */
#include "kv_output.h"

#include "base/go_quote.h"

#include <unistd.h>

void print_bytes(struct view v)
{
    if (v.size > 0) { /* data may be NULL */
        (void)fwrite(v.data, 1, v.size, stdout);
    }
}

void print_data(struct view v, enum escape_lines lines)
{
    static int is_terminal = -1;
    is_terminal = is_terminal < 0 ? isatty(STDOUT_FILENO) : is_terminal;
    if (is_terminal) {
        escape_print(stdout, v, lines);
    } else {
        print_bytes(v);
    }
}

void table_bytes(struct table *t, struct view v)
{
    if (!go_quote_is_needed(v)) {
        table_cell(t, "%.*s", (int)v.size, (const char *)v.data);
    } else {
        table_cell(t, "(%zu octets)", v.size); /* scripts may know the word: lint-allow */
    }
}

void print_kvs_lines(Mvccpb__KeyValue *const *kvs, size_t count, bool keys, bool values)
{
    for (size_t i = 0; i < count; i++) {
        if (keys) {
            print_data(cli_view(&kvs[i]->key), ESCAPE_ONE_LINE);
            putchar('\n');
        }
        if (values) {
            print_data(cli_view(&kvs[i]->value), ESCAPE_KEEP_LINES);
            putchar('\n');
        }
    }
}

void print_kvs(const struct cli_arguments *arguments, Mvccpb__KeyValue *const *kvs, size_t count, const int64_t *left_s)
{
    if (arguments->output != OUTPUT_TABLE) {
        print_kvs_lines(kvs, count, !arguments->value_only, !arguments->keys_only);
        return;
    }
    static const char *const titles[] = {"KEY", "VALUE", "CREATED", "MODIFIED", "VERSION", "TTL"};
    struct table t;
    table_start(&t, ARRAY_COUNT(titles) - (left_s == NULL ? 1 : 0), titles);
    for (size_t i = 0; i < count; i++) {
        table_bytes(&t, cli_view(&kvs[i]->key));
        table_bytes(&t, cli_view(&kvs[i]->value));
        table_cell(&t, "%" PRId64, kvs[i]->create_revision);
        table_cell(&t, "%" PRId64, kvs[i]->mod_revision);
        table_cell(&t, "%" PRId64, kvs[i]->version);
        if (left_s != NULL && left_s[i] >= 0) {
            table_cell(&t, "%" PRId64 " s", left_s[i]);
        } else if (left_s != NULL) {
            table_cell(&t, "-");
        }
    }
    table_print(&t, stdout);
}

void listing_kv_fields(struct listing *l, const Mvccpb__KeyValue *kv)
{
    listing_bytes(l, "key", cli_view(&kv->key));
    listing_bytes(l, "value", cli_view(&kv->value));
    listing_value(l, "create_revision", NULL, "%" PRId64, kv->create_revision);
    listing_value(l, "mod_revision", NULL, "%" PRId64, kv->mod_revision);
    listing_value(l, "version", NULL, "%" PRId64, kv->version);
    listing_value(l, "lease", NULL, "%" PRId64, kv->lease);
}

void listing_kv(struct listing *l, const char *name, const Mvccpb__KeyValue *kv)
{
    listing_object(l, name);
    listing_kv_fields(l, kv);
    listing_close(l);
}

static void list_kvs(struct listing *l, const char *name, Mvccpb__KeyValue *const *kvs, size_t count)
{
    listing_array(l, name);
    for (size_t i = 0; i < count; i++) {
        listing_kv(l, NULL, kvs[i]);
    }
    listing_close(l);
}

void listing_range(struct listing *l, const char *name, const Etcdserverpb__RangeResponse *response)
{
    listing_object(l, name);
    listing_value(l, "revision", NULL, "%" PRId64, cli_revision_of(response->header));
    listing_value(l, "count", NULL, "%" PRId64, response->count);
    listing_flag(l, "more", NULL, response->more);
    list_kvs(l, "kvs", response->kvs, response->n_kvs);
    listing_close(l);
}

void listing_put(struct listing *l, const char *name, const Etcdserverpb__PutResponse *response)
{
    listing_object(l, name);
    listing_value(l, "revision", NULL, "%" PRId64, cli_revision_of(response->header));
    list_kvs(l, "previous", &response->prev_kv, response->prev_kv != NULL ? 1 : 0);
    listing_close(l);
}

void listing_delete(struct listing *l, const char *name, const Etcdserverpb__DeleteRangeResponse *response)
{
    listing_object(l, name);
    listing_value(l, "revision", NULL, "%" PRId64, cli_revision_of(response->header));
    listing_value(l, "deleted", NULL, "%" PRId64, response->deleted);
    list_kvs(l, "previous", response->prev_kvs, response->n_prev_kvs);
    listing_close(l);
}
