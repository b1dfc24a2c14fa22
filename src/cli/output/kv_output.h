/* SPDX-License-Identifier: Apache-2.0 */
/* kv_output.h: prints keys, values and the answers to operations, in each output format. */
#ifndef HOLDFAST_CLI_KV_OUTPUT_H
#define HOLDFAST_CLI_KV_OUTPUT_H

#include "cli/arguments.h"
#include "cli/connection/message.h"
#include "cli/output/escape.h"
#include "cli/output/listing.h"

void print_bytes(struct view v); /* unchanged, to stdout */
/* A key or a value as the result of a command: unchanged for a program, and with escapes for a terminal. */
void print_data(struct view v, enum escape_lines lines);
/* As lines or as a table, by --output, --keys-only and --value-only. */
/* left_s: for a column of the table, the seconds that each key has left, or -1. NULL: no key expires. */
void print_kvs(const struct cli_arguments *arguments, Mvccpb__KeyValue *const *kvs, size_t count,
               const int64_t *left_s);
void print_kvs_lines(Mvccpb__KeyValue *const *kvs, size_t count, bool keys, bool values);
/* A cell with the text, or with the number of bytes if it is not printable. */
void table_bytes(struct table *t, struct view v);

/* Key-value pairs and answers of the KV service as JSON objects. name: as for listing_object. */
void listing_kv(struct listing *l, const char *name, const Mvccpb__KeyValue *kv);
void listing_kv_fields(struct listing *l, const Mvccpb__KeyValue *kv); /* in an object that is open */
void listing_range(struct listing *l, const char *name, const Etcdserverpb__RangeResponse *response);
void listing_put(struct listing *l, const char *name, const Etcdserverpb__PutResponse *response);
void listing_delete(struct listing *l, const char *name, const Etcdserverpb__DeleteRangeResponse *response);

#endif
