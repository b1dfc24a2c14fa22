/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fuzz_partitions.c: maps of partitions, as they come from the log and from other nodes. Any bytes are refused or read,
 * and what was read is written the same again. In such a map each key and each range finds the partitions that a simple
 * search finds. libFuzzer: the first two bytes are the sizes of a key and of the end of a range, which follow.
 */
#include "partition.h"
#include "map_equal.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool touches(const struct partition *p, struct view key, struct view range_end)
{
    if (partition_has(p, key)) {
        return true;
    }
    bool after_key = view_compare(bytes_view(&p->from), key) > 0;
    bool to_the_end = range_end.size == 1 && range_end.data[0] == 0;
    return after_key && (to_the_end || view_compare(bytes_view(&p->from), range_end) < 0);
}

static void check_keys(const struct partition_map *m, struct view key, struct view range_end)
{
    size_t first, last, owners = 0;
    partition_map_span(m, key, range_end, &first, &last);
    ASSERT(first == partition_map_find(m, key));
    for (size_t i = 0; i < m->count; i++) {
        owners += partition_has(&m->items[i], key);
        ASSERT(touches(&m->items[i], key, range_end) == (i >= first && i <= last));
    }
    ASSERT(owners == 1);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct partition_map m, copy;
    struct buffer again = {0};
    size_t key_size = size > 0 ? data[0] % 8 : 0, end_size = size > 1 ? data[1] % 8 : 0;
    if (size < 2 + key_size + end_size) {
        return 0;
    }
    struct view key = view_of(data + 2, key_size);
    struct view range_end = view_of(data + 2 + key_size, end_size);
    struct view encoded = view_of(range_end.data + end_size, size - 2 - key_size - end_size);
    if (partition_map_decode(encoded, &m) != OK) {
        return 0;
    }
    partition_map_encode(&m, &again);
    ASSERT(view_equal(encoded, view_of(again.data, again.size)));
    partition_map_copy(&m, &copy);
    ASSERT(partition_map_equal(&m, &copy));
    check_keys(&m, key, range_end);
    partition_map_free(&copy);
    partition_map_free(&m);
    buffer_free(&again);
    return 0;
}
