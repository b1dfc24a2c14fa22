/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Tests the promises of config.h. The sample in etc/ can be read, and the printed form gives the same configuration.
 * Every key of the table is in the sample. Every kind of mistake is refused with file, line and what was expected.
 */
#include "suite.h"
#include "map_equal.h"

#include "config.h"
#include "node/message.h"
#include "config/config_internal.h"
#include "config/config_table.h"
#include "net/peer_wire.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

_Static_assert(CONFIG_CLIENT_THREADS_MAX == CLIENTS_MAX, "a request's number names its client");
_Static_assert(CONFIG_APPEND_BYTES_MAX + CONFIG_REQUEST_BYTES_MAX + 1024 <= PEER_FRAME_BYTES_MAX,
               "a frame holds the largest append and one more entry");

#define SAMPLE_PATH "etc/holdfast.conf"

#define HEAD                                      \
    "cluster = \"demo\";\n"               /* 1 */ \
    "node = \"b\";\n"                     /* 2 */ \
    "data_dir = \"data/b\";\n"            /* 3 */ \
    "listen_client = \"0.0.0.0:2379\";\n" /* 4 */ \
    "listen_peer = \"[::]:2380\";\n"      /* 5 */
#define MEMBERS                                                                       \
    "members = (\n"                                                           /* 6 */ \
    " { name = \"a\"; peer = \"host-a:2380\"; client = \"host-a:2379\"; },\n" /* 7 */ \
    " { name = \"b\"; peer = \"[::1]:2380\"; client = \"10.0.0.2:2379\"; }\n" /* 8 */ \
    ");\n"                                                                    /* 9 */

static char path[] = "/tmp/holdfast-test-config-XXXXXX";
static struct problem problem = {""};

/* Loads `text` as a file. */
static enum err load(const char *text, struct config *out)
{
    snprintf(path, sizeof(path), "/tmp/holdfast-test-config-XXXXXX");
    int fd = mkstemp(path);
    CU_ASSERT_TRUE_FATAL(fd >= 0);
    CU_ASSERT_EQUAL(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
    problem.text[0] = '\0';
    enum err error = config_load(path, out, &problem);
    unlink(path);
    return error;
}

/* Whether the text is refused at that line, with these words in the message. */
static bool refused(const char *text, unsigned line, const char *words)
{
    struct config untouched, c;
    memset(&untouched, 0x5a, sizeof(untouched));
    memcpy(&c, &untouched, sizeof(c));
    enum err error = load(text, &c);
    char place[128];
    snprintf(place, sizeof(place), "%s:%u: ", path, line);
    bool good = error == ERR_CONFIG && strncmp(problem.text, place, strlen(place)) == 0 &&
                strstr(problem.text, words) != NULL && strstr(problem.text, "; expected ") != NULL &&
                memcmp(&c, &untouched, sizeof(c)) == 0;
    if (!good) {
        fprintf(stderr, "\n  error %d line %u words \"%s\": %s\n", (int)error, line, words, problem.text);
    }
    return good;
}

static void least_file_gets_the_defaults(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS, &c), OK);
    CU_ASSERT_STRING_EQUAL(c.cluster, "demo");
    CU_ASSERT_STRING_EQUAL(c.node, "b");
    CU_ASSERT_STRING_EQUAL(c.data_dir, "data/b");
    CU_ASSERT_STRING_EQUAL(c.listen_client, "0.0.0.0:2379");
    CU_ASSERT_STRING_EQUAL(c.listen_peer, "[::]:2380");
    CU_ASSERT_EQUAL(c.member_count, 2);
    CU_ASSERT_EQUAL(c.node_index, 1);
    CU_ASSERT_STRING_EQUAL(c.members[0].name, "a");
    CU_ASSERT_STRING_EQUAL(c.members[0].peer, "host-a:2380");
    CU_ASSERT_STRING_EQUAL(c.members[0].client, "host-a:2379");
    CU_ASSERT_STRING_EQUAL(c.members[1].peer, "[::1]:2380");
    CU_ASSERT_EQUAL(c.log_level, LOG_INFO);
    CU_ASSERT_EQUAL(c.raft.election_timeout_ms, 1000);
    CU_ASSERT_EQUAL(c.raft.heartbeat_ms, 100);
    CU_ASSERT_EQUAL(c.raft.window_bytes, 4 << 20);
    CU_ASSERT_EQUAL(c.raft.append_bytes_max, 1 << 20);
    CU_ASSERT_EQUAL(c.raft.cache_bytes_max, 8 << 20);
    CU_ASSERT_EQUAL(c.raft.uncommitted_bytes_max, 64 << 20);
    CU_ASSERT_EQUAL(c.raft.apply_bytes_max, 16 << 20);
    CU_ASSERT_EQUAL(c.raft.disk_stall_ms, 1500);
    CU_ASSERT_EQUAL(c.kv.flush_changes_max, 0);
    CU_ASSERT_EQUAL(c.kv.key_cache_bytes_max, 32 << 20);
    CU_ASSERT_EQUAL(c.kv.flush_interval_ms, 0);
    CU_ASSERT_EQUAL(c.kv.flush_bytes_max, 16 << 20);
    CU_ASSERT_EQUAL(c.kv.overlay_bytes_max, 64 << 20);
    CU_ASSERT_EQUAL(c.kv.cache_bytes_max, 32 << 20);
    CU_ASSERT_EQUAL(c.store.reserve_bytes, 32 << 20);
    CU_ASSERT_EQUAL(c.store.low_space_bytes, 128 << 20);
    CU_ASSERT_EQUAL(c.compaction.keep_s, 3600);
    CU_ASSERT_EQUAL(c.compaction.keep_revisions, 0);
    CU_ASSERT_EQUAL(c.client_threads, 2);
    CU_ASSERT_EQUAL(c.client_connections_max, 32768);
    CU_ASSERT_EQUAL(c.client_requests_in_flight_max, 65536);
    CU_ASSERT_EQUAL(c.client_streams_max, 65536);
    CU_ASSERT_EQUAL(c.client_txn_ops_max, 128);
    CU_ASSERT_EQUAL(c.client_streams_per_connection_max, 16384);
    CU_ASSERT_EQUAL(c.client_header_bytes_max, 32768);
    CU_ASSERT_EQUAL(c.client_idle_timeout_s, 7200);
    CU_ASSERT_EQUAL(c.client_bytes_in_flight_max, 256 << 20);
    CU_ASSERT_EQUAL(c.request_bytes_max, 1572864);
    CU_ASSERT_EQUAL(c.request_timeout_ms, 5000 + 2 * 1000);
    CU_ASSERT_STRING_EQUAL(c.web_hosts, "");
    CU_ASSERT_STRING_EQUAL(c.web_origins, "");
}

static void members_may_leave_out_keys(void)
{
    static const struct config_member expected[] = {{"a", "a:2380", "a:2379", "", 1},
                                                    {"b", "[::1]:2380", "[::1]:2379", "", 1},
                                                    {"c.org", "c.org:7", "c.org:2379", "", 1},
                                                    {"d", "h:2380", "h:2379", "", 1}};
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD "members = (\"a\", { name = \"b\"; peer = \"[::1]\"; }, { peer = \"c.org:7\"; },"
                                    "{ name = \"d\"; client = \"h\"; });",
                               &c),
                          OK);
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++) {
        CU_ASSERT_STRING_EQUAL(c.members[i].name, expected[i].name);
        CU_ASSERT_STRING_EQUAL(c.members[i].peer, expected[i].peer);
        CU_ASSERT_STRING_EQUAL(c.members[i].client, expected[i].client);
    }
    CU_ASSERT_EQUAL(load(HEAD "members = [\"a\", \"b\"];", &c), OK);
    CU_ASSERT_TRUE(refused(HEAD "members = (\"b\", \"a:2380\");", 6, "members.name \"a:2380\" is malformed"));
}

/* 192.0.2.1 is reserved for documents, so no machine has it. tests/e2e/node/test_one_file.py tries host names. */
static void only_ports_that_need_a_certificate_listen_everywhere(void)
{
#define TWO       "cluster = \"x\"; members = (\"192.0.2.1\", { name = \"own\"; peer = \"127.0.0.2:7\"; });"
#define OWN_FILES "cert_file = \"c\"; key_file = \"k\";"
#define FILES     OWN_FILES " ca_file = \"a\";"
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(TWO "node = \"own\"; client_tls = { " FILES " client_certificates = \"accept\"; };"
                                   "peer_tls = { " FILES " mode = \"accept\"; };",
                               &c),
                          OK);
    CU_ASSERT_STRING_EQUAL(c.data_dir, "/var/lib/holdfast");
    CU_ASSERT_STRING_EQUAL(c.listen_client, "127.0.0.2:2379");
    CU_ASSERT_STRING_EQUAL(c.listen_peer, "127.0.0.2:7");
    CU_ASSERT_EQUAL_FATAL(load(TWO "node = \"own\"; peer_tls = { " FILES " };", &c), OK);
    CU_ASSERT_STRING_EQUAL(c.listen_client, "127.0.0.2:2379");
    CU_ASSERT_TRUE(strcmp(c.listen_peer, "[::]:7") == 0 || strcmp(c.listen_peer, "0.0.0.0:7") == 0);
    CU_ASSERT_EQUAL_FATAL(load(TWO "node = \"own\"; peer_tls = { " OWN_FILES " verify = false; };", &c), OK);
    CU_ASSERT_STRING_EQUAL(c.listen_peer, "127.0.0.2:7");
}

static void a_restriction_of_tls_holds_or_is_refused(void)
{
    static const char *const cases[][2] = {
        {"client_tls = { " OWN_FILES " allowed_names = \"a\"; };", "client_tls.allowed_names has no effect"},
        {"peer_tls = { allowed_names = \"a\"; };", "peer_tls.allowed_names has no effect without TLS"},
        {"peer_tls = { " FILES " verify = false; };", "peer_tls.ca_file has no effect"},
        {"peer_tls = { " OWN_FILES " verify = false; crl_file = \"l\"; };", "peer_tls.crl_file has no effect"},
        {"peer_tls = { " OWN_FILES " };", "peer_tls.ca_file is missing"},
        {"peer_tls = { " FILES " allowed_names = \"a b\"; };", "has \"a b\"; expected hosts"},
        {"peer_tls = { " FILES " allowed_names = \"a, cn=b\"; };", "has \"cn=b\""},
        {"peer_tls = { " FILES " allowed_names = \"CN=\"; };", "has \"CN=\""},
        {"peer_tls = { " FILES " allowed_names = \" , \"; };", "peer_tls.allowed_names has"},
        {"client_tls = { " FILES " min_version = \"TLS1.3\"; };", "expected \"1.2\" or \"1.3\""},
        {"client_tls = { " FILES " ciphers = \"AES128-SHA\"; };", "client_tls.ciphers has \"AES128-SHA\""},
        {"client_tls = { " FILES " ciphers = \",\"; };", "client_tls.ciphers has"},
        {"listen_metrics = \"https://a:1\";", "but client_tls is off"},
    };
    char text[1024];
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        (void)snprintf(text, sizeof(text), HEAD MEMBERS "%s", cases[i][0]);
        CU_ASSERT_TRUE(refused(text, 10, cases[i][1]));
    }
}

static void the_environment_does_not_override_the_file(void)
{
    struct config c;
    setenv(CONFIG_NODE_VARIABLE, "192.0.2.1", 1);
    CU_ASSERT_TRUE(load(TWO, &c) == OK && c.node_index == 0);
    CU_ASSERT_TRUE(load(TWO "node = \"own\";", &c) == OK && c.node_index == 1);
    unsetenv(CONFIG_NODE_VARIABLE);
    CU_ASSERT_TRUE(load(TWO, &c) == OK && c.node_index == 1);
}

static void defaults_lie_in_their_own_range(void)
{
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (key->type == CONFIG_U32 || key->type == CONFIG_U64 || key->type == CONFIG_LEVEL) {
            CU_ASSERT_TRUE(key->least <= key->fallback);
            CU_ASSERT_TRUE(key->fallback <= key->most);
        }
        if (key->type == CONFIG_U32) {
            CU_ASSERT_TRUE(key->most <= UINT32_MAX);
            CU_ASSERT_EQUAL(key->size, sizeof(uint32_t));
        } else if (key->type == CONFIG_U64) {
            CU_ASSERT_TRUE(key->most <= INT64_MAX);
            CU_ASSERT_EQUAL(key->size, sizeof(uint64_t));
        } else if (key->type == CONFIG_FLAG) {
            CU_ASSERT_EQUAL(key->size, sizeof(bool));
        } else if (key->type == CONFIG_VOTERS) {
            CU_ASSERT_EQUAL(key->size, sizeof(uint32_t));
        } else if (key->type == CONFIG_NODES) {
            CU_ASSERT_EQUAL(key->size, key->most * (MEMBER_NAME_MAX + 1));
        } else if (key->type != CONFIG_LEVEL) {
            CU_ASSERT_EQUAL(key->size, key->most + 1);
        }
    }
}

static void every_number_is_read_into_its_own_field(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS
                               "raft = { election_timeout_ms = 2001; heartbeat_ms = 101; window_bytes = 5000001;\n"
                               "  append_bytes_max = 1000002; cache_bytes_max = 3; uncommitted_bytes_max = 70000004;\n"
                               "  apply_bytes_max = 20000005; disk_stall_ms = 1777; };\n"
                               "kv = { flush_changes_max = 6; flush_interval_ms = 17; flush_bytes_max = 1000008;\n"
                               "  overlay_bytes_max = 20000009; cache_bytes_max = 10; key_cache_bytes_max = 18; };\n"
                               "store = { reserve_bytes = 79; low_space_bytes = 80; };\n"
                               "compaction = { keep_s = 77; keep_revisions = 78; };\n"
                               "client = { threads = 11; connections_max = 12; requests_in_flight_max = 13;\n"
                               "  streams_max = 18; txn_ops_max = 19; streams_per_connection_max = 20;\n"
                               "  header_bytes_max = 2100; idle_timeout_s = 22;\n"
                               "  bytes_in_flight_max = 20000014; request_bytes_max = 1515; request_timeout_ms = 16;\n"
                               "}; log = { level = \"debug\"; };\n",
                               &c),
                          OK);
    CU_ASSERT_EQUAL(c.raft.election_timeout_ms, 2001);
    CU_ASSERT_EQUAL(c.raft.heartbeat_ms, 101);
    CU_ASSERT_EQUAL(c.raft.window_bytes, 5000001);
    CU_ASSERT_EQUAL(c.raft.append_bytes_max, 1000002);
    CU_ASSERT_EQUAL(c.raft.cache_bytes_max, 3);
    CU_ASSERT_EQUAL(c.raft.uncommitted_bytes_max, 70000004);
    CU_ASSERT_EQUAL(c.raft.apply_bytes_max, 20000005);
    CU_ASSERT_EQUAL(c.raft.disk_stall_ms, 1777);
    CU_ASSERT_EQUAL(c.kv.flush_changes_max, 6);
    CU_ASSERT_EQUAL(c.kv.flush_interval_ms, 17);
    CU_ASSERT_EQUAL(c.kv.flush_bytes_max, 1000008);
    CU_ASSERT_EQUAL(c.kv.overlay_bytes_max, 20000009);
    CU_ASSERT_EQUAL(c.kv.cache_bytes_max, 10);
    CU_ASSERT_EQUAL(c.kv.key_cache_bytes_max, 18);
    CU_ASSERT_EQUAL(c.store.reserve_bytes, 79);
    CU_ASSERT_EQUAL(c.store.low_space_bytes, 80);
    CU_ASSERT_EQUAL(c.compaction.keep_s, 77);
    CU_ASSERT_EQUAL(c.compaction.keep_revisions, 78);
    CU_ASSERT_EQUAL(c.client_threads, 11);
    CU_ASSERT_EQUAL(c.client_connections_max, 12);
    CU_ASSERT_EQUAL(c.client_requests_in_flight_max, 13);
    CU_ASSERT_EQUAL(c.client_streams_max, 18);
    CU_ASSERT_EQUAL(c.client_txn_ops_max, 19);
    CU_ASSERT_EQUAL(c.client_streams_per_connection_max, 20);
    CU_ASSERT_EQUAL(c.client_header_bytes_max, 2100);
    CU_ASSERT_EQUAL(c.client_idle_timeout_s, 22);
    CU_ASSERT_EQUAL(c.client_bytes_in_flight_max, 20000014);
    CU_ASSERT_EQUAL(c.request_bytes_max, 1515);
    CU_ASSERT_EQUAL(c.request_timeout_ms, 16);
    CU_ASSERT_EQUAL(c.log_level, LOG_DEBUG);
}

/* libconfig 1.5 turns 5000000000 into 705032704 unless it ends in L; here both forms work. */
static void large_numbers_need_no_suffix(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "kv = { overlay_bytes_max = 5000000000; };", &c), OK);
    CU_ASSERT_EQUAL(c.kv.overlay_bytes_max, UINT64_C(5000000000));
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "kv = { overlay_bytes_max = 5000000000L; };", &c), OK);
    CU_ASSERT_EQUAL(c.kv.overlay_bytes_max, UINT64_C(5000000000));
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "kv = { overlay_bytes_max = 0x200000000; };", &c), OK);
    CU_ASSERT_EQUAL(c.kv.overlay_bytes_max, UINT64_C(0x200000000));
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "kv = { overlay_bytes_max = 0x8000000L; };", &c), OK);
    CU_ASSERT_EQUAL(c.kv.overlay_bytes_max, UINT64_C(0x8000000));
}

/* Digits in names, comments and texts stay unchanged. */
static void comments_and_texts_keep_their_digits(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load("# 99999999999999999999 @include \"x\"\n"
                               "// 5000000000\n/* 7 \" */ node = \"n1-2\"; cluster=\"0123456789\";\n"
                               "data_dir = \"/a b/\\\"q\\\"/\\\\/99999999999999999999\";\n"
                               "listen_client=\"h1:1\"; listen_peer=\"h1:2\";\n"
                               "members = ({name=\"n1-2\";peer=\"h1:2\";client=\"h1:1\";});",
                               &c),
                          OK);
    CU_ASSERT_STRING_EQUAL(c.data_dir, "/a b/\"q\"/\\/99999999999999999999");
    CU_ASSERT_STRING_EQUAL(c.cluster, "0123456789");
}

/* ---- printed form and sample -------------------------------------------------------------------- */

static void check_prints_back(const struct config *c)
{
    struct buffer text = {0};
    config_print(c, &text);
    buffer_u8(&text, 0);
    struct config again;
    memset(&again, 0x5a, sizeof(again));
    enum err error = load((const char *)text.data, &again);
    CU_ASSERT_EQUAL(error, OK);
    if (error == OK) {
        again.remove_after_given = c->remove_after_given; /* the printed form has every key */
        again.heal_after_given = c->heal_after_given;
        again.auth.metrics_given = c->auth.metrics_given;
        again.memory.given = c->memory.given;
        CU_ASSERT_EQUAL(memcmp(c, &again, sizeof(again)), 0);
    } else {
        fprintf(stderr, "\n%s\n%s\n", problem.text, (const char *)text.data);
    }
    buffer_free(&text);
}

/* A list of words may be left out, empty, or full. */
static void words_are_read(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "web = { hosts = \"a.b, *.c\"; origins = \"\"; };", &c), OK);
    CU_ASSERT_STRING_EQUAL(c.web_hosts, "a.b, *.c");
    CU_ASSERT_STRING_EQUAL(c.web_origins, "");
    check_prints_back(&c);
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "web = { hosts = \"a\\nb\"; };", 10, "web.hosts"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "web = { origins = 7; };", 10, "web.origins is not a string"));
}

static void discovery_srv_is_the_name_of_a_service(void)
{
    static const char *const bad[] = {"example.org", "_holdfast.example.org", "_a._tcp.x _b._tcp.y",
                                      "_holdfast._tcp.example.org:1", "_holdfast._tcp.\\u00e9"};
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "discovery_srv = \"_holdfast._tcp.example.org\";", &c), OK);
    CU_ASSERT_STRING_EQUAL(c.discovery_srv, "_holdfast._tcp.example.org");
    check_prints_back(&c);
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        char text[1024];
        snprintf(text, sizeof(text), HEAD MEMBERS "discovery_srv = \"%s\";", bad[i]);
        CU_ASSERT_TRUE(refused(text, 10, "is not an SRV record name"));
    }
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "discovery_srv = \"_a._b.c\"; bootstrap = true;", 10,
                           "bootstrap and discovery_srv are both given"));
}

static void printed_form_parses_back_equal(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS, &c), OK);
    check_prints_back(&c);
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "kv = { overlay_bytes_max = 6000000000L; };"
                                            "log = { level = \"warning\"; };"
                                            "client = { request_timeout_ms = 12345; };",
                               &c),
                          OK);
    CU_ASSERT_EQUAL(c.request_timeout_ms, 12345);
    snprintf(c.data_dir, sizeof(c.data_dir), "%s", "/a \"b\"\\c # /* d");
    check_prints_back(&c);
}

#define UNLISTED "cluster = \"demo\";\nnode = \"b\";\nlisten_peer = \"10.0.0.2:7\";\n"

static void a_node_without_a_list_is_its_only_entry(void)
{
    struct config c, other;
    CU_ASSERT_EQUAL_FATAL(
        load(UNLISTED "discovery_dns = \"kv.example.org\"; expect = 3; listen_client = \"0.0.0.0:8\";", &c), OK);
    CU_ASSERT_EQUAL(c.member_count, 1);
    CU_ASSERT_STRING_EQUAL(c.members[0].name, "b");
    CU_ASSERT_STRING_EQUAL(c.members[0].peer, "10.0.0.2:7");
    CU_ASSERT_STRING_EQUAL(c.members[0].client, "10.0.0.2:8");
    check_prints_back(&c);
    other = c;
    strcpy(other.members[0].name, "c");
    CU_ASSERT_EQUAL(config_members_digest(&c), config_members_digest(&other));
    other.expect = 5;
    CU_ASSERT_NOT_EQUAL(config_members_digest(&c), config_members_digest(&other));
}

static void ways_to_find_others_must_fit_together(void)
{
    static const char *const cases[][2] = {
        {"expect = 3; bootstrap = true;", "expected discovery_dns or discovery_srv"},
        {"expect = 2; discovery_dns = \"kv\";", "expected 3 at least"},
        {"expect = 65; discovery_dns = \"kv\";", "out of range"},
        {"expect = 3; discovery_dns = \"kv\"; join = \"a:1\";", "expect and join"},
        {"expect = 3; discovery_dns = \"kv\"; members = (\"a\", \"b\");", "expect and a list"},
        {"discovery_dns = \"kv:2380\";", "is not a host name"},
        {"discovery_dns = \"10.0.0.1\";", "is not a host name"},
        {"discovery_dns = \"a, b\";", "is not a host name"},
        {"discovery_dns = \"_holdfast._tcp.kv\";", "is not a host name"},
        {"discovery_dns = \"kv\"; discovery_srv = \"_a._b.c\";", "are both given"},
        {"discovery_dns = \"kv\"; bootstrap = true;", "bootstrap and discovery_dns"},
        {"members = ({ name = \"b\"; leader_priority = 101; });", "out of range"},
        {"members = ({ name = \"b\"; zone = \"a b\"; });", "members.zone \"a b\" is malformed"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char text[256];
        snprintf(text, sizeof(text), UNLISTED "%s", cases[i][0]);
        CU_ASSERT_TRUE(refused(text, 4, cases[i][1]));
    }
}

static void the_environment_counts_where_the_file_is_silent(void)
{
    struct config c;
    setenv(CONFIG_ZONE_VARIABLE, "west", 1);
    setenv(CONFIG_PRIORITY_VARIABLE, "0", 1);
    CU_ASSERT_EQUAL_FATAL(load(HEAD "members = (\"a\", \"b\");", &c), OK);
    CU_ASSERT_STRING_EQUAL(c.members[0].zone, "");
    CU_ASSERT_EQUAL(c.members[0].leader_priority, 1);
    CU_ASSERT_STRING_EQUAL(c.members[1].zone, "west");
    CU_ASSERT_EQUAL(c.members[1].leader_priority, 0);
    CU_ASSERT_EQUAL_FATAL(load(HEAD "members = ({ name = \"b\"; zone = \"east\"; leader_priority = 5; });", &c), OK);
    CU_ASSERT_STRING_EQUAL(c.members[0].zone, "east");
    CU_ASSERT_EQUAL(c.members[0].leader_priority, 5);
    setenv(CONFIG_PRIORITY_VARIABLE, "-1", 1);
    CU_ASSERT_TRUE(refused(HEAD MEMBERS, 1, CONFIG_PRIORITY_VARIABLE " \"-1\" is malformed"));
    setenv(CONFIG_ZONE_VARIABLE, "a\"b", 1);
    CU_ASSERT_TRUE(refused(HEAD MEMBERS, 1, CONFIG_ZONE_VARIABLE));
    unsetenv(CONFIG_ZONE_VARIABLE);
    unsetenv(CONFIG_PRIORITY_VARIABLE);
}

static void an_unlisted_node_advertises_the_host_of_the_environment(void)
{
    static const char file[] = UNLISTED "join = \"a:2380\"; listen_client = \"0.0.0.0:4001\";";
    struct config c;
    setenv(CONFIG_HOST_VARIABLE, "kv-1.kv.example", 1);
    CU_ASSERT_EQUAL_FATAL(load(file, &c), OK);
    CU_ASSERT_STRING_EQUAL(c.members[0].peer, "kv-1.kv.example:7");
    CU_ASSERT_STRING_EQUAL(c.members[0].client, "kv-1.kv.example:4001");
    CU_ASSERT_EQUAL_FATAL(load(HEAD "members = (\"a\", \"b\");", &c), OK);
    CU_ASSERT_STRING_EQUAL(c.members[1].peer, "b:2380");
    setenv(CONFIG_HOST_VARIABLE, "2001:db8::1", 1);
    CU_ASSERT_EQUAL_FATAL(load(file, &c), OK);
    CU_ASSERT_STRING_EQUAL(c.members[0].peer, "[2001:db8::1]:7");
    static const char *const malformed[] = {"kv:2380", "0.0.0.0", "::", "$(POD).kv", "a b", "http://kv"};
    for (size_t i = 0; i < ARRAY_COUNT(malformed); i++) {
        setenv(CONFIG_HOST_VARIABLE, malformed[i], 1);
        CU_ASSERT_TRUE(refused(file, 1, CONFIG_HOST_VARIABLE));
    }
    unsetenv(CONFIG_HOST_VARIABLE);
}

static void with_replicas_group_0_has_no_keys(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "partitions = ({ name = \"x\"; replicas = 3; });", &c), OK);
    CU_ASSERT_TRUE(c.partitions->items[0].automatic);
    CU_ASSERT_EQUAL(c.partitions->items[0].voters, 3);
    CU_ASSERT_EQUAL(c.partitions->items[0].group, 1);
    CU_ASSERT_EQUAL(c.partitions->next_group, 2);
    config_free(&c);
}

static void printed_form_has_every_key(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "partitions = ({ name = \"x\"; to_hex = \"00\"; replicas = 3; },\n"
                                            "{ name = \"y\"; from_hex = \"00\"; to = \"m\"; },\n"
                                            "{ name = \"z\"; from = \"m\"; voters = 1; nodes = (\"b\"); });",
                               &c),
                          OK);
    struct buffer text = {0};
    config_print(&c, &text);
    config_free(&c);
    buffer_u8(&text, 0);
    for (size_t i = 0; i < config_key_count; i++) {
        char words[64];
        snprintf(words, sizeof(words), "%s = ", config_keys[i].key);
        CU_ASSERT_PTR_NOT_NULL(strstr((const char *)text.data, words));
    }
    buffer_free(&text);
}

static void sample_parses_and_names_every_key(void)
{
    struct config c, plain;
    enum err error = config_load(SAMPLE_PATH, &c, &problem);
    CU_ASSERT_EQUAL(error, OK);
    if (error != OK) {
        fprintf(stderr, "\n%s\n", problem.text);
        return;
    }
    check_prints_back(&c);
    /* Its values are the defaults. */
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS, &plain), OK);
    CU_ASSERT_EQUAL(memcmp(&c.raft, &plain.raft, sizeof(c.raft)), 0);
    CU_ASSERT_EQUAL(memcmp(&c.kv, &plain.kv, sizeof(c.kv)), 0);
    CU_ASSERT_EQUAL(c.log_level, plain.log_level);
    CU_ASSERT_EQUAL(c.client_threads, plain.client_threads);
    CU_ASSERT_EQUAL(c.client_connections_max, plain.client_connections_max);
    CU_ASSERT_EQUAL(c.client_requests_in_flight_max, plain.client_requests_in_flight_max);
    CU_ASSERT_EQUAL(c.client_bytes_in_flight_max, plain.client_bytes_in_flight_max);
    CU_ASSERT_EQUAL(c.request_bytes_max, plain.request_bytes_max);
    CU_ASSERT_EQUAL(c.request_timeout_ms, plain.request_timeout_ms);

    FILE *file = fopen(SAMPLE_PATH, "re");
    CU_ASSERT_PTR_NOT_NULL_FATAL(file);
    static char text[64 * 1024];
    size_t size = fread(text, 1, sizeof(text) - 1, file);
    text[size] = '\0';
    fclose(file);
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        char words[64];
        /* its group has no comment sign, and the key is set in it; partitions are only in an example */
        bool example = strcmp(key->group, CONFIG_PARTITIONS) == 0;
        snprintf(words, sizeof(words), "%s%s = ", example ? "" : "\n", key->group);
        const char *group = key->group[0] != '\0' ? strstr(text, words) : text;
        CU_ASSERT_PTR_NOT_NULL_FATAL(group);
        snprintf(words, sizeof(words), "%s = ", key->key);
        if (strstr(group, words) == NULL) {
            fprintf(stderr, "\n  the sample lacks %s.%s\n", key->group, key->key);
            CU_FAIL("every key is in the sample");
        }
    }
}

/* ---- refusals ----------------------------------------------------------------------------------- */

static void unreadable_file_is_an_io_error(void)
{
    struct config c;
    CU_ASSERT_EQUAL(config_load("/nonexistent/x.conf", &c, &problem), ERR_IO);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "/nonexistent/x.conf:1: cannot be read: No such file"));
    CU_ASSERT_EQUAL(config_load("/tmp", &c, &problem), ERR_IO);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "/tmp:1: cannot be read: Is a directory"));
}

static void problem_is_cut_to_its_room(void)
{
    char long_path[sizeof(problem.text) + 100] = "/nonexistent/";
    struct config c;
    memset(long_path + strlen(long_path), 'x', sizeof(problem.text));
    CU_ASSERT_EQUAL(config_load(long_path, &c, &problem), ERR_IO);
    CU_ASSERT_EQUAL(strlen(problem.text), sizeof(problem.text) - 1);
}

static void the_policy_is_read_and_printed(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS, &c), OK);
    CU_ASSERT_EQUAL(c.voters, CONFIG_VOTERS_LISTED);
    CU_ASSERT_EQUAL(c.heal_after_s, POLICY_HEAL_AFTER_S);
    CU_ASSERT_FALSE(c.admit_declared);
    CU_ASSERT_EQUAL_FATAL(
        load(HEAD MEMBERS "membership = { voters = 5; heal_after_s = 0; admit = \"declared\"; };", &c), OK);
    CU_ASSERT_EQUAL(c.voters, 5);
    CU_ASSERT_EQUAL(c.heal_after_s, POLICY_HEAL_NEVER);
    CU_ASSERT_TRUE(c.admit_declared);
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "membership = { voters = \"auto\"; };", &c), OK);
    CU_ASSERT_EQUAL(c.voters, POLICY_VOTERS_AUTO);
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "membership = { voters = 4; };", 10, "membership.voters"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "membership = { voters = 9; };", 10, "membership.voters"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "membership = { voters = \"all\"; };", 10, "membership.voters"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "membership = { admit = \"few\"; };", 10, "membership.admit"));
}

/* A word that no browser sends would lock out all browsers without a visible reason. */
static void names_for_browsers_are_checked(void)
{
    struct config c;
    CU_ASSERT_EQUAL(load(HEAD MEMBERS "web = { hosts = \"lb.example *.example.org, [::1]:99\"; origins = "
                                      "\"https://a.example http://b:3000, null chrome-extension://x\"; };",
                         &c),
                    OK);
    CU_ASSERT_EQUAL(load(HEAD MEMBERS "web = { hosts = \"*\"; origins = \"*\"; };", &c), OK);
    CU_ASSERT_TRUE(
        refused(HEAD MEMBERS "web = { origins = \"https://a b.example\"; };", 10, "web.origins has \"b.example\""));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "web = { origins = \"https://a/\"; };", 10, "web.origins"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "web = { origins = \"://a\"; };", 10, "web.origins"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "web = { origins = \"http://\"; };", 10, "web.origins"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "web = { hosts = \"http://lb.example\"; };", 10, "web.hosts has"));
}

static void the_archive_is_checked(void)
{
    static const char *const cases[][2] = {
        {"to = \"backup\";", "backup.to is not a valid archive location"},
        {"to = \"https://bucket\";", "backup.to is not a valid archive location"},
        {"to = \"s3://\";", "backup.to is malformed"},
        {"to = \"s3://bucket/a:b\";", "backup.to is malformed"},
        {"to = \"s3://bucket/../b\";", "backup.to is malformed"},
        {"s3_endpoint = \"s3.example\";", "backup.s3_endpoint is malformed"},
        {"s3_endpoint = \"https://a:b@s3.example\";", "backup.s3_endpoint is malformed"},
        {"s3_endpoint = \"https://s3.example/bucket\";", "backup.s3_endpoint is malformed"},
        {"encrypt_to = \"AGE-SECRET-KEY-1QQQ\";", "backup.encrypt_to is malformed"},
        {"s3_server_side_encryption = \"aes\";", "backup.s3_server_side_encryption is unknown"},
        {"s3_server_side_encryption = \"AES256\"; s3_kms_key_id = \"k\";", "backup.s3_kms_key_id is not used"},
        {"s3_server_side_encryption = \"aws:kms\"; s3_kms_key_id = \"a b\";", "backup.s3_kms_key_id is malformed"},
        {"user = \"backup\";", "expected backup.password_file"},
        {"password_file = \"/p\";", "expected backup.user"},
        {"cert_file = \"/c\";", "expected backup.key_file"},
        {"key_file = \"/k\";", "expected backup.cert_file"},
        {"full_every_s = 0;", "backup.full_every_s is 0"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char text[1024];
        snprintf(text, sizeof(text), HEAD MEMBERS "backup = { %s };", cases[i][0]);
        CU_ASSERT_TRUE(refused(text, 10, cases[i][1]));
        CU_ASSERT_PTR_NULL(strstr(problem.text, "SECRET"));
    }
}

static void keys_of_the_backup_service_need_no_restart_of_the_node(void)
{
    struct config running, file, after;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS, &running), OK);
    CU_ASSERT_EQUAL_FATAL(
        load(HEAD MEMBERS "backup = { to = \"s3://b/p/\"; s3_endpoint = \"http://[::1]:9000/\"; };", &file), OK);
    CU_ASSERT_EQUAL(config_reload(path, &running, &file, &after, &problem), OK);
    CU_ASSERT_STRING_EQUAL(after.restart_keys, "");
    CU_ASSERT_STRING_EQUAL(after.backup.to, "s3://b/p/");
}

static void syntax_is_refused(void)
{
    CU_ASSERT_TRUE(refused("a = 1;\nb = = 2;\n", 2, "syntax error"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "node = \"b\";\n", 10, "duplicate setting"));
    CU_ASSERT_TRUE(refused("a = 1;\nb = \"open;\n\n", 2, "text is not closed"));
    CU_ASSERT_TRUE(refused("a = 1;\n\n/* open\n", 3, "comment is not closed"));
    CU_ASSERT_TRUE(refused(HEAD "@include \"more.conf\"\n", 6, "@include"));
    CU_ASSERT_TRUE(refused("a = 99999999999999999999;\n", 1, "too large"));
    CU_ASSERT_TRUE(refused("\na = 0xffffffffffffffffff;\n", 2, "too large"));
}

/* Byte-order mark, line ends of other systems, no last line end, a comma after the last member. */
static void files_of_other_editors_are_read(void)
{
    static const char members[] = "members = (\n { name = \"b\"; peer = \"h:1\"; client = \"h:2\"; }, # the last\n);";
    static const char *const line_ends[] = {"\n", "\r\n", "\r"};
    struct config expected;
    CU_ASSERT_EQUAL_FATAL(load(HEAD "members = ({ name = \"b\"; peer = \"h:1\"; client = \"h:2\"; });", &expected), OK);
    for (size_t i = 0; i < ARRAY_COUNT(line_ends); i++) {
        char text[2048] = "\xef\xbb\xbf";
        size_t used = strlen(text);
        struct config c;
        for (const char *from = HEAD, *next = members; from != NULL; from = next, next = NULL) {
            for (; *from != '\0'; from++) {
                used += (size_t)snprintf(text + used, sizeof(text) - used, "%.*s", *from == '\n' ? 2 : 1,
                                         *from == '\n' ? line_ends[i] : from);
            }
        }
        CU_ASSERT_EQUAL(load(text, &c), OK);
        CU_ASSERT_EQUAL(memcmp(&c, &expected, sizeof(c)), 0);
    }
}

static void characters_that_only_look_right_are_named(void)
{
    CU_ASSERT_TRUE(refused("# m\u00fcde\ncluster\u00a0= \"demo\";\n", 2, "is a no-break space; expected a space"));
    CU_ASSERT_TRUE(refused("cluster = \u201cdemo\u201d;\n", 1, "is a typographic quote; expected \""));
    struct config c;
    CU_ASSERT_EQUAL(load("\xff\xfe"
                         "c",
                         &c),
                    ERR_CONFIG);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, ":1: saved as UTF-16; save it as UTF-8"));
}

static void zero_byte_is_refused(void)
{
    static const char text[] = "cluster = \"x\";\n\0node = \"y\";\n";
    snprintf(path, sizeof(path), "/tmp/holdfast-test-config-XXXXXX");
    int fd = mkstemp(path);
    CU_ASSERT_TRUE_FATAL(fd >= 0);
    CU_ASSERT_EQUAL(write(fd, text, sizeof(text) - 1), (ssize_t)sizeof(text) - 1);
    struct config c;
    CU_ASSERT_EQUAL(config_load(path, &c, &problem), ERR_CONFIG);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, ":2: zero byte"));
    CU_ASSERT_EQUAL(ftruncate(fd, 2 * 1024 * 1024), 0);
    CU_ASSERT_EQUAL(config_load(path, &c, &problem), ERR_CONFIG);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "file is too large"));
    close(fd);
    unlink(path);
}

static void unknown_keys_are_refused_at_every_depth(void)
{
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "colour = 1;\n", 10, "unknown key \"colour\""));
    CU_ASSERT_TRUE(
        refused(HEAD MEMBERS "raft = {\n election_timeout = 1000;\n};\n", 11, "unknown key \"raft.election_timeout\""));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "kv = { raft = { }; };\n", 10, "unknown key \"kv.raft\""));
    CU_ASSERT_TRUE(refused(HEAD "members = (\n { name = \"b\"; peer = \"h:1\"; client = \"h:2\";\n"
                                "   weight = 2; }\n);\n",
                           8, "unknown key \"members.weight\""));
    /* and the message names what is there instead */
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "expected one of name, peer, client"));
    CU_ASSERT_TRUE(refused("clusters = 1;\n", 1, "log"));
}

static void missing_keys_are_refused(void)
{
    CU_ASSERT_TRUE(refused("", 1, "cluster is missing"));
    CU_ASSERT_TRUE(refused(HEAD, 1, "members is missing"));
    CU_ASSERT_TRUE(refused(HEAD "members = (\n { }\n);\n", 7, "members.name is missing"));
    CU_ASSERT_TRUE(refused(HEAD "members = (\n { peer = \"[::1]:1\"; }\n);\n", 7, "members.name is missing"));
}

static void wrong_types_are_refused(void)
{
    CU_ASSERT_TRUE(refused("cluster = 5;\n", 1, "cluster is not a string"));
    CU_ASSERT_TRUE(refused(HEAD "members = 3;\n", 6, "members is not a list"));
    CU_ASSERT_TRUE(refused(HEAD "members = {\n};\n", 6, "members is not a list"));
    CU_ASSERT_TRUE(refused(HEAD "members = (\n 1,\n \"b\" );\n", 7, "members.name is not a string"));
    CU_ASSERT_TRUE(refused(HEAD "members = ( );\n", 6, "members has 0"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "\nraft = 5;\n", 11, "raft is not a group"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = { heartbeat_ms = \"100\"; };\n", 10, "not a whole number"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = { heartbeat_ms = 1.5; };\n", 10, "not a whole number"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = { heartbeat_ms = 1e3; };\n", 10, "not a whole number"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = { heartbeat_ms = true; };\n", 10, "not a whole number"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = { heartbeat_ms = { }; };\n", 10, "not a whole number"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "log = { level = 3; };\n", 10, "log.level is not a level"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "log = { level = \"loud\"; };\n", 10, "\"warning\""));
}

/* Each number, one below and one above the limits of the table. At the limits themselves, this check does not refuse
 * it. */
#define ONE_NUMBER HEAD MEMBERS "%s = {\n\n %s = %lld;\n};\n"
static void numbers_out_of_range_are_refused(void)
{
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if ((key->type != CONFIG_U32 && key->type != CONFIG_U64) || key->group[0] == '\0' ||
            config_is_list(key->group)) {
            continue;
        }
        char text[2048], words[128];
        snprintf(words, sizeof(words), "%s.%s is ", key->group, key->key);
        snprintf(text, sizeof(text), ONE_NUMBER, key->group, key->key, (long long)key->least - 1);
        CU_ASSERT_TRUE(refused(text, 12, words));
        CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "out of range"));
        snprintf(text, sizeof(text), ONE_NUMBER, key->group, key->key, (long long)key->most + 1);
        CU_ASSERT_TRUE(refused(text, 12, words));
        CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "out of range"));

        struct config c;
        const uint64_t ends[] = {key->least, key->most};
        for (size_t k = 0; k < ARRAY_COUNT(ends); k++) {
            snprintf(text, sizeof(text), ONE_NUMBER, key->group, key->key, (long long)ends[k]);
            if (load(text, &c) != OK) {
                CU_ASSERT_PTR_NULL(strstr(problem.text, "out of range"));
            }
        }
    }
}

static void bad_names_are_refused(void)
{
    CU_ASSERT_TRUE(refused("cluster = \"\";\n", 1, "cluster is empty"));
    CU_ASSERT_TRUE(refused("cluster = \"a b\";\n", 1, "letters, digits"));
    CU_ASSERT_TRUE(refused("cluster = \"a/b\";\n", 1, "letters, digits"));
    CU_ASSERT_TRUE(refused("\ncluster = \"\xc3\xa4\";\n", 2, "letters, digits"));
    CU_ASSERT_TRUE(refused("cluster = \"0123456789012345678901234567890123456789012345678901234567890"
                           "123\";\n",
                           1, "has 64 bytes"));
    CU_ASSERT_TRUE(refused("cluster = \"x\"; node = \"n\";\ndata_dir = \"\";\n", 2, "data_dir is empty"));
    CU_ASSERT_TRUE(refused("cluster = \"x\"; node = \"n\";\ndata_dir = \"a\\nb\";\n", 2, "without control characters"));
}

static void bad_addresses_are_refused(void)
{
    static const char *const bad[] = {
        "",        "2379",      "host:",       ":2379",   "host:0",           "host:65536",
        "host:-1", "host:http", "::1:2379",    "::1",     "[::1]:",           "[host]:2379",
        "[:2379",  "a%b:2379",  "h/x:2379",    " , ",     "host: 2379",       "host:123456",
        "a:1,b:",  "unix://",   "https://a:1", "http://", "a,b,c,d,e,f,g,h,i"};
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        char text[512];
        snprintf(text, sizeof(text), "cluster = \"x\"; node = \"n\"; data_dir = \"d\";\n\nlisten_client = \"%s\";\n",
                 bad[i]);
        CU_ASSERT_TRUE(refused(text, 3, "listen_client"));
    }
}

static void listen_keys_take_lists(void)
{
    struct config c;
    CU_ASSERT_EQUAL_FATAL(load(UNLISTED "bootstrap = true; listen_client = \"unix:///s, http://h [::1]:5\";", &c), OK);
    CU_ASSERT_STRING_EQUAL(c.listen_client, "unix:///s,http://h:2379,[::1]:5");
    CU_ASSERT_STRING_EQUAL(c.members[0].client, "h:2379");
    CU_ASSERT_TRUE(refused(UNLISTED "bootstrap = true; listen_client = \"h, http://h\";", 4, "has already"));
    CU_ASSERT_TRUE(
        refused(UNLISTED "bootstrap = true; listen_metrics = \"h:1, 10.0.0.2:7\";", 4, "listen_peer has already"));
    CU_ASSERT_TRUE(refused(UNLISTED "bootstrap = true; listen_metrics = \"unix:///s\";", 4, "is malformed"));
    char text[512];
    snprintf(text, sizeof(text), UNLISTED "listen_client = \"unix://%0*d\";", CONFIG_SOCKET_PATH_MAX + 1, 0);
    CU_ASSERT_TRUE(refused(text, 4, "107 bytes"));
}

static void relations_are_refused(void)
{
    CU_ASSERT_TRUE(refused("cluster = \"x\";\nnode = \"c\";\ndata_dir = \"d\";\nlisten_client = "
                           "\"h:1\";\nlisten_peer = \"h:2\";\n" MEMBERS,
                           2, "not among the members"));
    CU_ASSERT_TRUE(refused("cluster = \"x\";\nnode = \"b\";\ndata_dir = \"d\";\nlisten_client = "
                           "\"h:1\";\nlisten_peer = \"h:1\";\n" MEMBERS,
                           5, "listen_peer"));
    CU_ASSERT_TRUE(refused(HEAD "members = (\n { name = \"b\"; peer = \"h:1\"; client = \"h:2\"; },\n"
                                " { name = \"b\"; peer = \"h:3\"; client = \"h:4\"; } );\n",
                           8, "is there twice"));
    CU_ASSERT_TRUE(refused(HEAD "members = (\n { name = \"b\"; peer = \"h:1\"; client = \"h:2\"; },\n"
                                " { name = \"c\"; peer = \"h:1\"; client = \"h:4\"; } );\n",
                           8, "address \"h:1\""));
    CU_ASSERT_TRUE(refused(HEAD "members = (\n { name = \"b\"; peer = \"h:1\"; client = \"h:2\"; },\n"
                                " { name = \"c\"; peer = \"h:2\"; client = \"h:4\"; } );\n",
                           8, "address \"h:2\""));
    CU_ASSERT_TRUE(
        refused(HEAD "members = (\n { name = \"b\"; peer = \"h:1\"; client = \"h:1\"; });\n", 7, "expected two ports"));
    CU_ASSERT_TRUE(refused(HEAD "members = (\n { name = \"b\"; peer = \"0.0.0.0:1\"; client = \"h:1\"; });\n", 7,
                           "all interfaces"));
    CU_ASSERT_TRUE(
        refused(HEAD "members = (\n { name = \"b\"; peer = \"h:1\"; client = \"[::]:1\"; });\n", 7, "all interfaces"));
    CU_ASSERT_TRUE(
        refused(HEAD MEMBERS "raft = {\n election_timeout_ms = 499; };\n", 11, "raft.election_timeout_ms is 499"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = {\n\n heartbeat_ms = 201; };\n", 12, "heartbeat of 201 ms"));
    struct config c;
    CU_ASSERT_EQUAL(load(HEAD MEMBERS "raft = { election_timeout_ms = 500; };\n", &c), OK);
    CU_ASSERT_EQUAL(config_idle_heartbeat_ms(&c), 100);
    CU_ASSERT_EQUAL(load(HEAD MEMBERS "raft = { election_timeout_ms = 5000; };\n", &c), OK);
    CU_ASSERT_EQUAL(config_idle_heartbeat_ms(&c), 200);
    CU_ASSERT_EQUAL(load(HEAD MEMBERS "raft = { idle_heartbeat_ms = 100; };\n", &c), OK);
    CU_ASSERT_EQUAL(config_idle_heartbeat_ms(&c), 100);
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = {\n idle_heartbeat_ms = 99; };\n", 11, "heartbeat_ms (100)"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = {\n idle_heartbeat_ms = 201; };\n", 11, "election_timeout_ms (200)"));
}

static void sizes_that_contradict_are_refused(void)
{
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = {\n window_bytes = 1000000; };\n", 11,
                           "raft.window_bytes is 1000000, below raft.append_bytes_max"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "client = {\n request_bytes_max = 3000000; };\n"
                                        "raft = { uncommitted_bytes_max = 2999999; };\n",
                           12, "raft.uncommitted_bytes_max"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "raft = { apply_bytes_max = 1572863; };\n", 10, "raft.apply_bytes_max"));
    CU_ASSERT_TRUE(
        refused(HEAD MEMBERS "client = { bytes_in_flight_max = 1048576; };\n", 10, "client.bytes_in_flight_max"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "kv = { overlay_bytes_max = 16777215; };\n", 10,
                           "kv.overlay_bytes_max is 16777215, below kv.flush_bytes_max"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "kv = { flush_bytes_max = 67108865; };\n", 10, "below kv.flush_bytes_max"));
    CU_ASSERT_TRUE(refused(HEAD MEMBERS "kv = { flush_bytes_max = 65536;\n"
                                        "overlay_bytes_max = 1048576; };\n",
                           11, "below client.request_bytes_max"));
}

static void too_many_members_are_refused(void)
{
    struct buffer text = {0};
    struct config c;
    for (int count = MEMBERS_MAX; count <= MEMBERS_MAX + 1; count++) {
        text.size = 0;
        buffer_append(&text, HEAD, strlen(HEAD));
        buffer_append(&text, "members = (\n", 12);
        for (int i = 0; i < count; i++) {
            char member[128];
            int length =
                snprintf(member, sizeof(member), "%s{ name = \"%c%.0d\"; peer = \"h:%d\"; client = \"h:%d\"; }\n",
                         i > 0 ? "," : "", 'a' + i % 2, i / 2, 1000 + i, 2000 + i);
            buffer_append(&text, member, (size_t)length);
        }
        buffer_append(&text, ");\n", 4);
        if (count <= MEMBERS_MAX) {
            CU_ASSERT_EQUAL(load((const char *)text.data, &c), OK);
            CU_ASSERT_EQUAL(c.member_count, MEMBERS_MAX);
        } else {
            CU_ASSERT_TRUE(refused((const char *)text.data, 6, "members has 65"));
        }
    }
    buffer_free(&text);
}

/* ---- partitions --------------------------------------------------------------------------------- */

#define THREE_PARTITIONS                                                                                        \
    HEAD MEMBERS "partitions = (\n"                                                                    /* 10 */ \
                 " { name = \"rest\"; from_hex = \"6eFF00\"; },\n"                                     /* 11 */ \
                 " { name = \"users\"; to = \"m/\"; voters = 1; nodes = (\"b\", \"a\"); },\n"          /* 12 */ \
                 " { name = \"metrics\"; from = \"m/\"; to_hex = \"6eff00\"; voters = \"auto\"; }\n);" /* 13 */

static void partitions_are_read_in_any_order(void)
{
    struct config c, again;
    struct buffer text = {0};
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "partitions = ( );", &c), OK);
    CU_ASSERT_PTR_NULL(c.partitions);
    CU_ASSERT_EQUAL_FATAL(load(THREE_PARTITIONS, &c), OK);
    const struct partition_map *m = c.partitions;
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->count, 3);
    CU_ASSERT_EQUAL(m->next_group, 3);
    CU_ASSERT_STRING_EQUAL(m->items[0].name, "users");
    CU_ASSERT_EQUAL(m->items[0].voters, 1);
    CU_ASSERT_EQUAL(m->items[0].node_count, 2);
    CU_ASSERT_STRING_EQUAL(m->items[0].nodes[1], "a");
    CU_ASSERT_STRING_EQUAL(m->items[1].name, "metrics");
    CU_ASSERT_EQUAL(m->items[1].voters, 0);
    CU_ASSERT_TRUE(view_equal(bytes_view(&m->items[2].from), view_of("n\xff\0", 3)));
    /* group 0 serves the first partition that asks for no voters of its own */
    CU_ASSERT_EQUAL(m->items[0].group, 1);
    CU_ASSERT_EQUAL(m->items[1].group, 0);
    CU_ASSERT_EQUAL(m->items[2].group, 2);

    config_print(&c, &text);
    buffer_u8(&text, 0);
    CU_ASSERT_EQUAL_FATAL(load((const char *)text.data, &again), OK);
    CU_ASSERT_TRUE(partition_map_equal(c.partitions, again.partitions));
    buffer_free(&text);
    config_free(&again);
    config_free(&c);
    CU_ASSERT_PTR_NULL(c.partitions);
}

static void partitions_with_mistakes_are_refused(void)
{
#define PARTITIONS(text) HEAD MEMBERS "partitions = (\n{ name = \"x\"; to = \"m\"; },\n" text ");"
    static const struct {
        const char *text;
        unsigned line;
        const char *words;
    } cases[] = {
        {HEAD MEMBERS "partitions = 3;", 10, "partitions is not a list"},
        {HEAD MEMBERS "partitions = (\"x\");", 10, "a partition is not a group"},
        {PARTITIONS("{ from = \"m\"; }"), 12, "partitions.name is missing"},
        {PARTITIONS("{ name = \"y\"; form = \"m\"; }"), 12, "unknown key \"partitions.form\""},
        {PARTITIONS("{ name = \"y\"; from = 7; }"), 12, "partitions.from is not a string"},
        {PARTITIONS("{ name = \"y\"; from_hex = \"6\"; }"), 12, "expected two hexadecimal digits for each byte"},
        {PARTITIONS("{ name = \"y\"; from_hex = \"m/\"; }"), 12, "expected two hexadecimal digits for each byte"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; from_hex = \"6d\"; }"), 12,
         "partition \"y\" has both from and from_hex"},
        {PARTITIONS("{ name = \"y\"; from = \"n\"; }"), 12,
         "no partition has the keys from \"m\" to \"n\", between \"x\" and \"y\""},
        {PARTITIONS("{ name = \"y\"; from = \"k\"; }"), 12,
         "partitions \"x\" and \"y\" both have the keys from \"k\" to \"m\""},
        {PARTITIONS("{ name = \"y\"; }"), 12,
         "partitions \"x\" and \"y\" both have the keys from the beginning to \"m\""},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; to = \"z\"; }"), 12, "no partition has the keys from \"z\" on"},
        {PARTITIONS("{ name = \"x\"; from = \"m\"; }"), 12, "partition name \"x\" is there twice"},
        {PARTITIONS("{ name = \"a b\"; from = \"m\"; }"), 12, "partitions.name \"a b\" is malformed"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; voters = 4; }"), 12, "partitions.voters is not a number of voters"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; nodes = \"a\"; }"), 12, "partitions.nodes is not a list"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; nodes = (\"a\", 3); }"), 12, "partitions.nodes has \"\""},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; nodes = (\"a\", \"c\"); }"), 12,
         "node \"c\" of partition \"y\" is unknown"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; nodes = (\"a\", \"a\"); }"), 12,
         "partition \"y\" has node \"a\" twice"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; voters = 3; nodes = (\"a\", \"b\"); }"), 12,
         "partition \"y\" has 3 voters on 2 nodes"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; replicas = 2; }"), 12,
         "partitions.replicas is not a number of voters"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; replicas = \"auto\"; }"), 12, "has replicas = \"auto\""},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; replicas = 3; voters = 3; }"), 12, "has both replicas and voters"},
        {PARTITIONS("{ name = \"y\"; from = \"m\"; replicas = 1; nodes = (\"a\"); }"), 12,
         "has both replicas and nodes"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        CU_ASSERT_TRUE(refused(cases[i].text, cases[i].line, cases[i].words));
    }
#undef PARTITIONS
}

/* ---- addresses ---------------------------------------------------------------------------------- */

static void bounds_that_would_become_other_keys_are_refused(void)
{
    CU_ASSERT_TRUE(refused("partitions = ( { to = \"ab\\x00c\"; } );", 1, "zero byte \\x00; expected from_hex"));
    CU_ASSERT_TRUE(refused("\ndata_dir = \"a\\X00\";", 2, "zero byte"));
    CU_ASSERT_TRUE(refused("partitions = ( { from = \"a\" \"m\xfcller\"; } );", 1, "byte 0xfc is not UTF-8"));
    CU_ASSERT_TRUE(refused("partitions = ( { to = \"m\\u00fc\"; } );", 1, "unknown escape"));
    CU_ASSERT_TRUE(refused("partitions = ( { to = \"a\\0\"; } );", 1, "unknown escape"));
    CU_ASSERT_TRUE(refused("partitions = ( { to = \"a\r\nb\"; } );", 1, "next line"));
    /* These texts pass, and only the rest of the file is missing. */
    CU_ASSERT_TRUE(refused("partitions = ( { to = \"m\xc3\xbc\\xfc\\\\x00\"; } ); data_dir = \"\xfc\"; # \xfc", 1,
                           "cluster is missing"));
}

static void addresses_are_taken_apart(void)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    CU_ASSERT_EQUAL(address_split("host.example:2379", host, sizeof(host), &port), OK);
    CU_ASSERT_STRING_EQUAL(host, "host.example");
    CU_ASSERT_EQUAL(port, 2379);
    CU_ASSERT_EQUAL(address_split("[fe80::1%eth0]:65535", host, sizeof(host), &port), OK);
    CU_ASSERT_STRING_EQUAL(host, "fe80::1%eth0");
    CU_ASSERT_EQUAL(port, 65535);
    CU_ASSERT_EQUAL(address_split("10.0.0.1:1", host, sizeof(host), &port), OK);
    CU_ASSERT_STRING_EQUAL(host, "10.0.0.1");
    /* unchanged on failure, also when only the room is too small */
    CU_ASSERT_EQUAL(address_split("::1:80", host, sizeof(host), &port), ERR_ADDRESS);
    CU_ASSERT_EQUAL(address_split("10.0.0.1:80", host, 8, &port), ERR_ADDRESS);
    CU_ASSERT_EQUAL(address_split("10.0.0.1:80", host, 9, &port), OK);
    CU_ASSERT_EQUAL(address_split("[fe80::1%]:80", host, sizeof(host), &port), ERR_ADDRESS);
    CU_ASSERT_STRING_EQUAL(host, "10.0.0.1");
    CU_ASSERT_EQUAL(port, 80);
}

static void defaults_follow_the_memory_and_settings_win(void)
{
    struct config full, c;
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "kv = { cache_bytes_max = 99999999; };", &full), OK);
    memcpy(&c, &full, sizeof(c));
    config_fit_memory(&c, UINT64_C(8) << 30);
    c.memory.bytes = 0;
    CU_ASSERT_EQUAL(memcmp(&c, &full, sizeof(c)), 0);
    config_fit_memory(&c, UINT64_C(1) << 30);
    CU_ASSERT_EQUAL(c.kv.overlay_bytes_max, full.kv.overlay_bytes_max);
    config_fit_replicas(&c, 3);
    CU_ASSERT_DOUBLE_EQUAL(c.kv.overlay_bytes_max, (double)full.kv.overlay_bytes_max / 4, 1000);
    config_fit_memory(&c, 256 << 20);
    CU_ASSERT_EQUAL(c.raft.uncommitted_bytes_max, 16 << 20);
    CU_ASSERT_EQUAL(c.raft.window_bytes, 1 << 20);
    CU_ASSERT_EQUAL(c.kv.cache_bytes_max, 99999999);
    CU_ASSERT_EQUAL(config_replica_watch_bytes(&c), 16 << 20);
    config_fit_replicas(&c, 8);
    CU_ASSERT(8 * config_replica_watch_bytes(&c) < 20 << 20);
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "watch = { bytes_max = 99999999; };", &full), OK);
    config_fit_memory(&full, 256 << 20);
    config_fit_replicas(&full, 8);
    CU_ASSERT_EQUAL(config_replica_watch_bytes(&full), 99999999);
    CU_ASSERT_EQUAL_FATAL(load(HEAD MEMBERS "kv = { flush_bytes_max = 16777216; };", &full), OK);
    config_fit_memory(&full, 256 << 20);
    CU_ASSERT_EQUAL(full.kv.overlay_bytes_max, 32 << 20);
    config_fit_memory(&c, 1);
    config_fit_replicas(&c, 256);
    memset(&c.memory, 0, sizeof(c.memory));
    check_prints_back(&c); /* even the least values are valid */
}

SUITE("base config", TEST(least_file_gets_the_defaults), TEST(members_may_leave_out_keys),
      TEST(only_ports_that_need_a_certificate_listen_everywhere), TEST(the_environment_does_not_override_the_file),
      TEST(a_restriction_of_tls_holds_or_is_refused), TEST(defaults_lie_in_their_own_range),
      TEST(every_number_is_read_into_its_own_field), TEST(large_numbers_need_no_suffix),
      TEST(comments_and_texts_keep_their_digits), TEST(printed_form_parses_back_equal),
      TEST(printed_form_has_every_key), TEST(sample_parses_and_names_every_key), TEST(unreadable_file_is_an_io_error),
      TEST(problem_is_cut_to_its_room), TEST(the_policy_is_read_and_printed), TEST(names_for_browsers_are_checked),
      TEST(syntax_is_refused), TEST(files_of_other_editors_are_read), TEST(characters_that_only_look_right_are_named),
      TEST(zero_byte_is_refused), TEST(unknown_keys_are_refused_at_every_depth), TEST(missing_keys_are_refused),
      TEST(wrong_types_are_refused), TEST(numbers_out_of_range_are_refused), TEST(bad_names_are_refused),
      TEST(bad_addresses_are_refused), TEST(listen_keys_take_lists), TEST(relations_are_refused),
      TEST(sizes_that_contradict_are_refused), TEST(too_many_members_are_refused),
      TEST(bounds_that_would_become_other_keys_are_refused), TEST(addresses_are_taken_apart), TEST(words_are_read),
      TEST(discovery_srv_is_the_name_of_a_service), TEST(a_node_without_a_list_is_its_only_entry),
      TEST(ways_to_find_others_must_fit_together), TEST(the_environment_counts_where_the_file_is_silent),
      TEST(an_unlisted_node_advertises_the_host_of_the_environment), TEST(with_replicas_group_0_has_no_keys),
      TEST(partitions_are_read_in_any_order), TEST(partitions_with_mistakes_are_refused), TEST(the_archive_is_checked),
      TEST(keys_of_the_backup_service_need_no_restart_of_the_node), TEST(defaults_follow_the_memory_and_settings_win))
