/* SPDX-License-Identifier: Apache-2.0 */
/* views.c: see views.h. Operators use these names (docs/inspect.md), so they must stay. The SQL must work in all
 * formats. */
#include "views.h"

#include "feature.h"
#include "store/log/log_schema.h"

/* One column or clause per line. */
/* clang-format off */

#define COLUMN(type_, name_, value_) .name = (name_), .type = (type_), .value = (value_)
#define NUMBER(name, value) COLUMN("INTEGER", name, value)
#define TEXT(name, value)   COLUMN("TEXT", name, value)
#define SAME_NUMBER(name)   NUMBER(name, name)
#define SAME_TEXT(name)     TEXT(name, name)

/* The table `chain` has the versions of a key from the change `newest` on, back to the first one at or before
 * `oldest`. */
#define CHAIN(newest, oldest) \
    "WITH RECURSIVE chain(link) AS (SELECT " newest " UNION ALL SELECT previous_change FROM history, chain" \
    " WHERE change = link AND link > " oldest " AND previous_change < link)"

const struct source views_sources[] = {
    {.name = "keys",
     .scope = SCOPE_SPANS,
     .rows = "current c CROSS JOIN history h ON h.change = CASE WHEN c.change <= :last_change THEN c.change"
             " ELSE (" CHAIN("c.change", ":last_change") " SELECT min(link) FROM chain) END"
             " WHERE NOT h.deleted",
     .row_id = "h.change",
     .columns = {
         {TEXT("key", "c.key")},
         {TEXT("value", "h.value")},
         {NUMBER("size", "length(c.key) + length(h.value)")},
         {NUMBER("create_revision", "h.create_revision")},
         {NUMBER("mod_revision", "h.change >> 20")},
         {NUMBER("version", "h.version")},
         {TEXT("lease_hex", "CASE WHEN h.lease <> 0 THEN printf('%016x', h.lease) END"),
          .equal = "c.lease <> 0 AND c.lease = id_of(?)"},
         {TEXT("partition", ":partition"), .equal = ":partition = ?"},
         {NUMBER("group_id", ":group"), .equal = ":group = ?"}}},

    {.name = "history",
     .scope = SCOPE_SPANS,
     .rows = "history h WHERE +h.change <= :last_change",
     .row_id = "h.change",
     .columns = {
         {TEXT("key", "h.key"),
          .equal = "h.change IN (" CHAIN("(SELECT change FROM current WHERE key = CAST(? AS BLOB))", "0")
                   " SELECT link FROM chain)"},
         {NUMBER("revision", "h.change >> 20"),
          .equal = "h.change >= ? * 1048576 AND h.change < (? + 1) * 1048576",
          .least = "h.change >= ? * 1048576",
          .most = "h.change < (? + 1) * 1048576"},
         {NUMBER("sub", "h.change & 1048575")},
         {TEXT("time_utc", "time_of(h.change >> 20)")},
         {TEXT("event", "CASE h.deleted WHEN 0 THEN 'put' ELSE 'delete' END")},
         {TEXT("value", "h.value")},
         {NUMBER("size", "length(h.key) + length(h.value)")},
         {NUMBER("live", "NOT h.deleted AND (h.change IS (SELECT change FROM current WHERE key = h.key)"
                         " OR h.change IN (SELECT previous_change FROM history WHERE change > :last_change))")},
         {NUMBER("create_revision", "h.create_revision")},
         {NUMBER("version", "h.version")},
         {TEXT("lease_hex", "CASE WHEN h.lease <> 0 THEN printf('%016x', h.lease) END")},
         {TEXT("partition", ":partition"), .equal = ":partition = ?"},
         {NUMBER("group_id", ":group"), .equal = ":group = ?"}}},

    {.name = "members",
     .scope = SCOPE_GROUP_0,
     .rows = "members_readable WHERE true",
     .columns = {
         {SAME_TEXT("name")},
         {SAME_TEXT("member_id_hex")},
         {SAME_TEXT("peer")},
         {SAME_TEXT("client")},
         {SAME_TEXT("role")}}},

    {.name = "users",
     .scope = SCOPE_GROUP_0,
     .feature_level = FEATURE_LEVEL_PARTITIONS,
     .rows = "users_readable WHERE true",
     .columns = {{SAME_TEXT("name")}, {SAME_TEXT("roles")}, {SAME_NUMBER("has_password")}}},

    {.name = "roles",
     .scope = SCOPE_GROUP_0,
     .feature_level = FEATURE_LEVEL_PARTITIONS,
     .rows = "roles_readable WHERE true",
     .columns = {
         {SAME_TEXT("name")},
         {SAME_TEXT("access")},
         {TEXT("key", "key_of(key)"), .is_bound = true},
         {TEXT("range_end", "key_of(range_end)"), .is_bound = true}}},

    {.name = "log",
     .scope = SCOPE_LOG,
     .rows = "log WHERE true",
     .row_id = "id",
     .columns = {
         {SAME_NUMBER("group_id"), .equal = "id >= ? << 48 AND id < (? + 1) << 48"},
         {SAME_NUMBER("idx")},
         {SAME_NUMBER("term")},
         {TEXT("type", LOG_TYPE_NAME)},
         {TEXT("op", LOG_OP_NAME)},
         {TEXT("key", "CASE WHEN type <> 1 THEN '' ELSE substr(data, " LOG_KEY_AT ", key_size) END")},
         {NUMBER("size", "length(data)")},
         {TEXT("origin_hex", "printf('%016x', origin)")},
         {TEXT("request_hex", "printf('%016x', request_id)")}}},

    {.name = "_leases",
     .scope = SCOPE_GROUP_0,
     .rows = "leases, meta WHERE true",
     .columns = {
         {TEXT("lease_hex", "printf('%016x', lease_id)")},
         {SAME_NUMBER("ttl_s")},
         {NUMBER("left_s", "max(0, deadline_us - cluster_time_us) / 1000000")}}},

    {.name = "_leased_keys",
     .scope = SCOPE_SPANS,
     .rows = "current INDEXED BY current_lease WHERE lease <> 0",
     .columns = {{SAME_TEXT("key")}, {TEXT("lease_hex", "printf('%016x', lease)")}}},

    {.name = "_partitions",
     .scope = SCOPE_GROUP_0,
     .feature_level = FEATURE_LEVEL_PARTITIONS,
     .rows = "partitions WHERE true",
     .columns = {
         {SAME_TEXT("name")},
         {SAME_NUMBER("group_id")},
         {SAME_TEXT("first_key"), .is_bound = true},
         {SAME_TEXT("end_key"), .is_bound = true},
         {NUMBER("voters", "nullif(voters, 0)")},
         {TEXT("nodes", "nullif(nodes, '')")}}},

    {.name = "_tables",
     .scope = SCOPE_GROUPS,
     .rows = "meta WHERE true",
     .columns = {
         {NUMBER("group_id", ":group")},
         {TEXT("partition", ":partition")},
         {SAME_NUMBER("applied_index")},
         {SAME_NUMBER("revision")},
         {SAME_NUMBER("compact_revision")},
         {NUMBER("file_bytes", "(SELECT page_count * page_size FROM pragma_page_count, pragma_page_size)")}}},

    {.name = "_raft",
     .scope = SCOPE_LOG,
     .rows = "status WHERE true",
     .columns = {
         {SAME_NUMBER("group_id")},
         {SAME_TEXT("cluster")},
         {TEXT("node", "name")},
         {SAME_TEXT("leader_id_hex")},
         {SAME_NUMBER("current_term")},
         {SAME_NUMBER("first_index")},
         {SAME_NUMBER("last_log_index")},
         {SAME_NUMBER("commit_index")},
         {SAME_TEXT("may_vote")}}},

    {.name = NULL},
};

/* SQLite makes an index for a join with materialized rows, but not with a virtual table. */
const char views_joined[] =
    "CREATE VIEW leases AS WITH all_rows AS MATERIALIZED ("
    " SELECT lease_hex, max(ttl_s) AS ttl_s, max(left_s) AS left_s, count(*) - 1 AS key_count"
    " FROM (SELECT * FROM _leases UNION ALL SELECT lease_hex, NULL, NULL FROM _leased_keys)"
    " GROUP BY lease_hex HAVING count(ttl_s) > 0)"
    " SELECT * FROM all_rows;"

    "CREATE VIEW partitions AS WITH all_rows AS MATERIALIZED ("
    " SELECT *, node_has(first_key, end_key) AS here FROM _partitions"
    " UNION ALL SELECT NULL, 0, '', '', NULL, NULL, 1" /* without partitions, as in `partition list` */
    " FROM _tables WHERE group_id = 0 AND node_has('', '') AND NOT EXISTS(SELECT 1 FROM _partitions))"
    " SELECT * FROM all_rows;"

    "CREATE VIEW status AS WITH t AS MATERIALIZED (SELECT * FROM _tables)"
    " SELECT cluster, node, group_id, t.partition,"
    " (SELECT name FROM members WHERE member_id_hex = leader_id_hex) AS leader,"
    " current_term, may_vote, first_index, last_log_index,"
    " max(commit_index, coalesce(applied_index, 0)) AS commit_index,"
    " applied_index, revision, compact_revision, file_bytes"
    " FROM _raft LEFT JOIN t USING(group_id)"
    /* a group that has left this node still has a row with its term, which is not shown */
    " WHERE group_id = 0 OR last_log_index > 0 OR applied_index IS NOT NULL;";

/* clang-format on */
