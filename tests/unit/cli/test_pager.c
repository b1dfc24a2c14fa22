/* SPDX-License-Identifier: Apache-2.0 */
/* Shows that the pager gives each key once, in order and at one revision, and that windows save the server work. */
#include "suite.h"

#include "cli/connection/pager.h"

#define KEYS      10000
#define KEY_BYTES (sizeof("k00000") - 1)
#define REVISION  17

/* A store with the keys k00000, k00001, ..., whose revision grows with each request. */
static struct {
    char keys[KEYS][KEY_BYTES + 1];
    size_t value_bytes; /* that each key is taken to have */
    int64_t requests, counted_keys, greatest_limit;
    int64_t failing_request; /* 0: none */
} store;

static void fill_store(size_t value_bytes)
{
    memset(&store, 0, sizeof(store));
    store.value_bytes = value_bytes;
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(store.keys[i], sizeof(store.keys[i]), "k%05u", i);
    }
}

static enum cli_exit read_store(struct pager *p, Etcdserverpb__RangeResponse **out)
{
    static Mvccpb__KeyValue pairs[KEYS], *kvs[KEYS];
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__RangeResponse page = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    CU_ASSERT_EQUAL(p->request.revision, store.requests == 0 ? 0 : REVISION);
    header.revision = REVISION + store.requests++;
    if (store.requests == store.failing_request) {
        return CLI_UNREACHABLE;
    }
    for (size_t i = 0; i < KEYS; i++) {
        struct view key = view_of(store.keys[i], KEY_BYTES);
        bool in_range = view_compare(key, cli_view(&p->request.key)) >= 0 &&
                        pager_is_before_end(key, cli_view(&p->request.range_end));
        if (in_range && page.count++ < p->request.limit) {
            mvccpb__key_value__init(&pairs[i]);
            pairs[i].key = cli_binary(key);
            kvs[page.n_kvs++] = &pairs[i];
        }
    }
    page.header = &header;
    page.kvs = kvs;
    page.more = page.count > p->request.limit;
    store.counted_keys += page.count;
    store.greatest_limit = MAX(store.greatest_limit, p->request.limit);

    struct buffer packed = {0};
    cli_pack(&page.base, &packed);
    *out = cli_unpack(METHOD_RANGE, view_of(packed.data, packed.size));
    p->session->received_bytes = packed.size + page.n_kvs * store.value_bytes;
    buffer_free(&packed);
    return CLI_OK;
}

/* Returns the number of keys, which must be the first ones of the store. */
static size_t read_all(struct pager_settings settings, enum cli_exit expected)
{
    struct cli_session session = {0};
    struct pager pager;
    const Mvccpb__KeyValue *kv = NULL;
    enum cli_exit code = CLI_OK;
    size_t count = 0;
    settings.first_page_keys = 4;
    settings.page_bytes = 1 << 20;
    settings.read = read_store;
    pager_start(&pager, &session, view_of_text("k"), view_of_text("l"), &settings);
    while ((code = pager_next_key(&pager, &kv)) == CLI_OK && kv != NULL && count < KEYS) {
        CU_ASSERT_TRUE(view_equal(cli_view(&kv->key), view_of(store.keys[count++], KEY_BYTES)));
    }
    CU_ASSERT_EQUAL(code, expected);
    CU_ASSERT_PTR_NULL(kv);
    pager_end(&pager);
    return count;
}

static void pages_grow_until_they_have_their_size(void)
{
    fill_store(0);
    CU_ASSERT_EQUAL(read_all((struct pager_settings){0}, CLI_OK), KEYS);
    CU_ASSERT_EQUAL(store.requests, 12); /* 4 + 8 + ... + 8192 keys */
    fill_store(4096);
    CU_ASSERT_EQUAL(read_all((struct pager_settings){0}, CLI_OK), KEYS);
    CU_ASSERT_EQUAL(store.greatest_limit, 256);
}

static void limit_of_all_keys_ends_the_range(void)
{
    fill_store(0);
    CU_ASSERT_EQUAL(read_all((struct pager_settings){.keys_max = 13}, CLI_OK), 13);
    CU_ASSERT_EQUAL(store.requests, 3);
}

static void windows_let_the_server_count_fewer_keys(void)
{
    fill_store(0);
    CU_ASSERT_EQUAL(read_all((struct pager_settings){.page_keys_max = 32}, CLI_OK), KEYS);
    int64_t without_windows = store.counted_keys;
    fill_store(0);
    CU_ASSERT_EQUAL(read_all((struct pager_settings){.page_keys_max = 32, .in_windows = true}, CLI_OK), KEYS);
    CU_ASSERT_EQUAL(store.greatest_limit, 32);
    CU_ASSERT_TRUE(store.counted_keys < without_windows / 5);
}

static void error_ends_the_range(void)
{
    fill_store(0);
    store.failing_request = 2;
    CU_ASSERT_EQUAL(read_all((struct pager_settings){0}, CLI_UNREACHABLE), 4);
}

SUITE("pager", TEST(pages_grow_until_they_have_their_size), TEST(limit_of_all_keys_ends_the_range),
      TEST(windows_let_the_server_count_fewer_keys), TEST(error_ends_the_range))
