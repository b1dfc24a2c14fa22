/* SPDX-License-Identifier: Apache-2.0 */
/*
 * checksum.c: XXH3, to detect torn writes and flipped bits on disk and in the network. It is not cryptographic, so it
 * does not protect against deliberate changes. The values are part of formats (raft.db rows, raft.mark, peer frames),
 * so the function must never change.
 */
#include "base.h"

#include <xxhash.h>
#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h> /* the same sums, with the widest vectors that the processor has */
#endif

uint64_t checksum64(struct view data)
{
    return XXH3_64bits(data.data, data.size);
}

uint32_t checksum32(struct view data)
{
    return (uint32_t)checksum64(data);
}
