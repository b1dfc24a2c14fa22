/* SPDX-License-Identifier: Apache-2.0 */
/* client_methods.c: finds the call_ops that src/api/method_table.h names for a method. */
#include "client_methods.h"

#define ADDRESS_OF_OPS(name, path, streaming, rule, json_path, ops, request, response) &(ops),

const struct call_ops *ops_of_method(enum method_kind kind)
{
    static const struct call_ops *const table[METHOD_COUNT] = {METHOD_TABLE(ADDRESS_OF_OPS)};
    ASSERT((size_t)kind < METHOD_COUNT);
    return table[kind];
}
