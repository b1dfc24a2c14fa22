/* SPDX-License-Identifier: Apache-2.0 */
/* Keys with a TTL share few leases, which end neither early nor late, and which no client can renew or revoke. */
#include "fixture.h"
#include "kv/lease/lease.h"
#include "kv/lease/lease_sharing.h"

#define SECOND_US UINT64_C(1000000)

static void start(struct fixture *f)
{
    fixture_start(f);
    fixture_agree_on(f, FEATURE_LEVEL_0_4);
}

static int64_t granted(struct fixture *f, int64_t ttl_s, uint64_t time_us)
{
    const struct command c = {
        .op = COMMAND_LEASE_GRANT, .flags = COMMAND_FORM_0_4, .ttl_s = ttl_s, .cluster_time_us = time_us};
    struct result *result = fixture_apply(f, &c);
    CU_ASSERT_EQUAL_FATAL(result->lease_count, 1);
    int64_t id = result->leases[0].id;
    result_free(&result);
    return id;
}

/* 0: none. */
static int64_t found(struct fixture *f, int64_t ttl_s, uint64_t stamp_us)
{
    const struct query q = {.kind = QUERY_LEASE_SHARED, .ttl_s = ttl_s, .renewed_us = stamp_us};
    struct result *result = fixture_query(f, &q);
    int64_t id = result->lease_count > 0 ? result->leases[0].id : 0;
    result_free(&result);
    return id;
}

static uint64_t end_us(const struct fixture *f, int64_t id)
{
    const struct lease *lease = lease_table_find(&f->kv->leases, id);
    CU_ASSERT_PTR_NOT_NULL_FATAL(lease);
    return lease_table_end_us(&f->kv->leases, lease);
}

static void a_deadline_is_never_early_and_leaves_time_for_the_expiry(void)
{
    struct lease_table empty;
    lease_table_init(&empty);
    for (int64_t ttl_s = 1; ttl_s <= SHARED_LEASE_TTL_MAX_S; ttl_s += ttl_s / 7 + 1) {
        uint64_t ttl_us = (uint64_t)ttl_s * SECOND_US;
        uint64_t late_max_us = MAX(SECOND_US, ttl_us / 100) * 55 / 100;
        uint64_t leases = 0;
        int64_t last = 0;
        for (uint64_t now_us = 1; now_us < ttl_us; now_us += ttl_us / 2000) {
            struct lease_share share = lease_sharing_choose(&empty, now_us, ttl_s, 3);
            CU_ASSERT_TRUE_FATAL(share.deadline_us >= now_us + ttl_us);
            CU_ASSERT_TRUE_FATAL(share.deadline_us <= now_us + ttl_us + late_max_us);
            CU_ASSERT_TRUE_FATAL(shared_lease_has_id(share.id));
            leases += share.id != last ? 1 : 0;
            last = share.id;
        }
        CU_ASSERT_TRUE(leases <= 401);
    }
    CU_ASSERT_NOT_EQUAL(lease_sharing_choose(&empty, 1, 5, 1).id, lease_sharing_choose(&empty, 1, 5, 2).id);
    lease_table_free(&empty);
}

static void a_read_finds_the_lease_of_its_own_stamp(void)
{
    struct fixture f;
    start(&f);
    CU_ASSERT_EQUAL(found(&f, 30, SECOND_US), 0);
    int64_t id = granted(&f, 30, SECOND_US);
    CU_ASSERT_EQUAL(granted(&f, 30, SECOND_US + 1), id);
    CU_ASSERT_EQUAL(kv_lease_count(f.kv), 1);
    uint64_t last_us = end_us(&f, id) - 30 * SECOND_US;
    CU_ASSERT_EQUAL(found(&f, 30, last_us), id);
    CU_ASSERT_EQUAL(found(&f, 30, last_us + 1), 0); /* the log has no such stamp, but the key would be early */
    CU_ASSERT_EQUAL(found(&f, 30, 0), 0);           /* the leader gave no stamp */
    CU_ASSERT_EQUAL(found(&f, 0, last_us), 0);
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_LEASE_GRANT, .flags = COMMAND_FORM_0_4}),
                    ERR_INVALID);
    fixture_end(&f);
}

/* A restore leaves such a lease, and a client may grant one. */
static void a_lease_with_the_id_but_another_deadline_is_not_used(void)
{
    struct fixture f;
    start(&f);
    const struct lease_share wanted = lease_sharing_choose(&f.kv->leases, SECOND_US, 30, 0);
    const struct command other = {.op = COMMAND_LEASE_GRANT, .lease_id = wanted.id, .ttl_s = 2};
    CU_ASSERT_EQUAL(fixture_error(&f, &other), OK);
    CU_ASSERT_EQUAL(found(&f, 30, SECOND_US), 0);
    int64_t id = granted(&f, 30, SECOND_US);
    CU_ASSERT_EQUAL(end_us(&f, id), wanted.deadline_us);
    CU_ASSERT_EQUAL(found(&f, 30, SECOND_US), id);
    fixture_end(&f);
}

static void a_client_that_takes_all_ids_stops_no_put(void)
{
    struct fixture f;
    start(&f);
    struct lease_share wanted = lease_sharing_choose(&f.kv->leases, SECOND_US, 30, 0);
    for (; wanted.id != 0; wanted = lease_sharing_choose(&f.kv->leases, SECOND_US, 30, 0)) {
        const struct command other = {.op = COMMAND_LEASE_GRANT, .lease_id = wanted.id, .ttl_s = 1000};
        CU_ASSERT_EQUAL_FATAL(fixture_error(&f, &other), OK);
    }
    CU_ASSERT_EQUAL(end_us(&f, granted(&f, 30, SECOND_US)), wanted.deadline_us);
    fixture_end(&f);
}

static void only_its_expiry_ends_or_moves_it(void)
{
    struct fixture f;
    struct buffer ids = {0};
    start(&f);
    int64_t id = granted(&f, 30, SECOND_US);
    uint64_t deadline_us = end_us(&f, id);
    fixture_flush(&f);
    fixture_close(&f);
    fixture_open(&f);
    f.term++; /* a new leader gives other leases a grace */
    buffer_u64(&ids, (uint64_t)id);
    const struct command renew = {
        .op = COMMAND_LEASE_KEEPALIVE, .ids = view_of(ids.data, ids.size), .cluster_time_us = 9 * SECOND_US};
    struct result *result = fixture_apply(&f, &renew);
    CU_ASSERT_EQUAL(result->leases[0].ttl_s, 0);
    result_free(&result);
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = id}), ERR_LEASE_SHARED);
    CU_ASSERT_EQUAL(end_us(&f, id), deadline_us);
    const struct command expire = {
        .op = COMMAND_LEASE_EXPIRE, .lease_id = id, .deadline_us = deadline_us, .cluster_time_us = deadline_us};
    CU_ASSERT_EQUAL(fixture_error(&f, &expire), OK);
    CU_ASSERT_EQUAL(kv_lease_count(f.kv), 0);
    buffer_free(&ids);
    fixture_end(&f);
}

/* Entries of holdfast 0.3 keep their meaning on replay. */
static void below_its_feature_level_the_id_means_nothing(void)
{
    struct fixture f;
    const int64_t id = (int64_t)(SHARED_LEASE_TAG << 32 | 7);
    fixture_start(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_0_3);
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_LEASE_GRANT, .lease_id = id, .ttl_s = 9}), OK);
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = id}), OK);
    fixture_end(&f);
}

SUITE("kv: shared leases", TEST(a_deadline_is_never_early_and_leaves_time_for_the_expiry),
      TEST(a_read_finds_the_lease_of_its_own_stamp), TEST(a_lease_with_the_id_but_another_deadline_is_not_used),
      TEST(a_client_that_takes_all_ids_stops_no_put), TEST(only_its_expiry_ends_or_moves_it),
      TEST(below_its_feature_level_the_id_means_nothing))
