/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_web_console.c: what the node writes into the console's page and policy, and the size of the console.
 */
#include "membership.h"
#include "suite.h"

#include "api/web/web_console.h"

#include <string.h>

static void only_harmless_addresses_reach_the_page(void)
{
    static const struct configuration members = {
        .count = 6,
        .members = {{.client = "a.example:1"},
                    {.client = "[fd00::2]:2"},
                    {.client = ""},
                    {.client = "\"><script>:3"},
                    {.client = "b; script-src *:4"},
                    {.client = "c:5\r\nx: y"}},
    };
    const struct web_console_request request = {.members = &members, .read_only = true};
    struct buffer policy = {0};
    struct buffer body = {0};
    CU_ASSERT_EQUAL(web_console_answer(&request, &policy, &body).status, 200);
    buffer_u8(&policy, 0);
    buffer_u8(&body, 0);
    CU_ASSERT_STRING_EQUAL(strstr((const char *)policy.data, "connect-src"), "connect-src 'self' a.example:1 *:2");
    CU_ASSERT_PTR_NOT_NULL(strstr((const char *)body.data, "=\"read-only a.example:1 [fd00::2]:2\">"));
    buffer_free(&policy);
    buffer_free(&body);
}

static void the_console_is_smaller_than_150_kb(void)
{
    size_t bytes = 0;
    for (size_t i = 0; i < web_file_count; i++) {
        bytes += web_files[i].gzip.size;
    }
    CU_ASSERT_TRUE(bytes > 0 && bytes < 150000);
}

SUITE("api web console", TEST(only_harmless_addresses_reach_the_page), TEST(the_console_is_smaller_than_150_kb))
