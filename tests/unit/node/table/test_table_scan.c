/* SPDX-License-Identifier: Apache-2.0 */
/* A paced scan finishes under any load. */
#include "../../kv/fixture.h"
#include "../witness.h"
#include "node/table/table_scan.h"

#define SECOND_US        UINT64_C(1000000)
#define BYTES_PER_SECOND 200 /* less than one row, and so slow that the machine's speed does not matter */
#define KEYS_PER_SECOND  2
#define KEYS_MAX         100000

static void a_scan_overtakes_appended_keys(void)
{
    struct fixture f;
    struct witness raft;
    char key[256];
    fixture_start(&f);
    witness_start(&raft, "raft");
    const struct node_actors links = {.raft = raft.actor};
    struct table_scan scan = {.links = &links, .bytes_per_second = BYTES_PER_SECOND};
    uint64_t keys = 0;
    uint64_t now_us = 0;
    do {
        for (; keys <= now_us * KEYS_PER_SECOND / SECOND_US; keys++) {
            (void)snprintf(key, sizeof(key), "queue/%0100" PRIu64, keys);
            fixture_put(&f, key, "");
        }
        fixture_flush(&f);
        now_us = table_scan_work(&scan, f.directory, 0, now_us);
    } while (scan.scan != NULL && keys < KEYS_MAX);
    CU_ASSERT_PTR_NULL_FATAL(scan.scan);
    for (bool is_over = false; !is_over;) {
        struct raft_scanned *m = (struct raft_scanned *)witness_take(&raft);
        CU_ASSERT_EQUAL(m->error, OK);
        is_over = m->permille == 1000;
        MSG_FREE(m);
    }
    CU_ASSERT_EQUAL(witness_end(&raft), 0);
    fixture_end(&f);
}

SUITE("table scan", TEST(a_scan_overtakes_appended_keys))
