/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_web_policy.c: which host names and which web pages are allowed: attacks, and everyday requests.
 */
#include "base.h"
#include "suite.h"

#include "api/web/web_policy.h"

static const struct config config = {
    .listen_client = "listen-host:2379",
    .listen_peer = "0.0.0.0:2380",
    .member_count = 2,
    .members = {{.name = "n1", .peer = "peer1.example:2380", .client = "Client1.example:2379"},
                {.name = "n2", .peer = "10.0.0.2:2380", .client = "[fd00::2]:2379"}},
    .web_hosts = "lb.example.org, *.svc.cluster.local",
    .web_origins = "https://admin.example http://localhost:3000,null HTTPS://ports.example:443 http://[fd00::2]:80",
};

static bool host(const char *text)
{
    return web_host_allowed(&config, view_of_text(text));
}

static bool origin(const char *text)
{
    return web_origin_allowed(&config, view_of_text(text));
}

static void our_names_are_known(void)
{
    static const char *const good[] = {
        "",        "localhost",      "LOCALHOST:2379",     "127.0.0.1:2379",         "[::1]:2379",
        "1.2.3.4", "[fd00::2]:1",    "listen-host",        "client1.EXAMPLE:2379",   "peer1.example",
        "n1:2379", "lb.example.org", "lb.example.org.:80", "etcd.svc.cluster.local", "[fe80::1%eth0]:1"};
    for (size_t i = 0; i < ARRAY_COUNT(good); i++) {
        CU_ASSERT_TRUE(host(good[i]));
        if (!host(good[i])) {
            (void)fprintf(stderr, "%s\n", good[i]);
        }
    }
}

/* DNS rebinding: an attacker's name that resolves to this node. */
static void foreign_names_are_not(void)
{
    static const char *const bad[] = {"evil.example",
                                      "evil.example:2379",
                                      "localhost.evil.example",
                                      "127.0.0.1.evil.example",
                                      "xlb.example.org",
                                      ".svc.cluster.local",
                                      "svc.cluster.local",
                                      ":2379",
                                      "evilsvc.cluster.local",
                                      "n3",
                                      "[evil]:1",
                                      "lb.example.org.evil"};
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        CU_ASSERT_FALSE(host(bad[i]));
    }
    struct config all = config;
    memcpy(all.web_hosts, "*", 2);
    CU_ASSERT_TRUE(web_host_allowed(&all, view_of_text("evil.example")));
}

static void pages_are_told_apart(void)
{
    CU_ASSERT_TRUE(origin(""));
    CU_ASSERT_TRUE(origin("https://admin.example"));
    CU_ASSERT_TRUE(origin("http://localhost:3000"));
    CU_ASSERT_TRUE(origin("null"));
    /* the default port of a scheme may be given or omitted, on both sides */
    CU_ASSERT_TRUE(origin("https://ports.example"));
    CU_ASSERT_TRUE(origin("https://ports.example:443"));
    CU_ASSERT_TRUE(origin("https://admin.example:443"));
    CU_ASSERT_TRUE(origin("http://[fd00::2]"));
    static const char *const bad[] = {"http://admin.example",       "https://admin.example:444",
                                      "http://ports.example:443",   "https://admin.example:80",
                                      "https://admin.example.evil", "http://localhost:2379",
                                      "http://localhost",           "https://evil.example"};
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        CU_ASSERT_FALSE(origin(bad[i]));
    }
    struct config none = config;
    none.web_origins[0] = 0;
    CU_ASSERT_FALSE(web_origin_allowed(&none, view_of_text("null")));
    struct config all = config;
    memcpy(all.web_origins, "*", 2);
    CU_ASSERT_TRUE(web_origin_allowed(&all, view_of_text("https://evil.example")));
}

static void the_console_is_told_from_other_pages(void)
{
    static const struct configuration members = {
        .count = 4,
        .members = {
            {.client = "late.example:2379"}, {.client = "[fd00::2]:443"}, {.client = "127.0.0.1:7"}, {.client = ""}}};
    static const struct {
        const char *origin, *host;
        bool secure, console;
    } cases[] = {
        {"http://10.1.1.1:2379", "10.1.1.1:2379", false, true},
        {"https://lb.example.org", "lb.example.org", false, true}, /* a proxy has ended TLS */
        {"http://late.example:2379", "n1:2379", false, true},
        {"https://[fd00::2]", "n1:2379", true, true},
        {"http://localhost:7", "127.0.0.1:8", false, true},
        {"http://localhost:7", "n1:2379", false, false}, /* a page of the browser's own machine */
        {"http://late.example:2379", "n1:2379", true, false},
        {"http://10.1.1.1:8080", "10.1.1.1:2379", false, false},
        {"http://late.example", "n1:2379", false, false},
        {"http://late.example.evil:2379", "n1:2379", false, false},
        {"http://rebound.example:2379", "rebound.example:2379", false, false},
        {"http://", "", false, false},
        {"null", "n1", false, false},
        {"", "", false, false},
    };
    struct config on = config;
    on.web_console = true;
    (void)snprintf(on.web_hosts, sizeof on.web_hosts, "* lb.example.org");
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct view page = view_of_text(cases[i].origin);
        struct view target = view_of_text(cases[i].host);
        CU_ASSERT_EQUAL(web_origin_is_console(&on, &members, page, target, cases[i].secure), cases[i].console);
        CU_ASSERT_FALSE(web_origin_is_console(&config, &members, page, target, cases[i].secure));
    }
}

static void loopback_is_known(void)
{
    CU_ASSERT_TRUE(web_is_loopback("127.0.0.1:1"));
    CU_ASSERT_TRUE(web_is_loopback("127.9.9.9:1"));
    CU_ASSERT_TRUE(web_is_loopback("localhost:1"));
    CU_ASSERT_TRUE(web_is_loopback("[::1]:1"));
    CU_ASSERT_FALSE(web_is_loopback("0.0.0.0:1"));
    CU_ASSERT_FALSE(web_is_loopback("[::]:1"));
    CU_ASSERT_FALSE(web_is_loopback("127.evil:1"));
    CU_ASSERT_FALSE(web_is_loopback("host:1"));
}

SUITE("api web policy", TEST(our_names_are_known), TEST(foreign_names_are_not), TEST(pages_are_told_apart),
      TEST(the_console_is_told_from_other_pages), TEST(loopback_is_known))
