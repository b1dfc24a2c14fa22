/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_schema.h: the SQL that creates kv-<generation>.db, and the path of that file. docs/schema.sql shows the result,
 * with the meaning of each column. Operators read these tables and views (docs/inspect.md), so any change to them is a
 * new format (store/migrate/formats.h).
 *
 * `history` is a view of history_rows and history_tails (kv_tails.h). Code reads the view, and writes to the table that
 * kv_history_table names. `meta` is written in the same transaction as the data (trap 18).
 */
#ifndef HOLDFAST_STORE_KV_SCHEMA_H
#define HOLDFAST_STORE_KV_SCHEMA_H

#include "base.h"
#include "store/sqlite/db.h"
#include "kv_table.h"
#include "store/log/log_schema.h"
#include "stamp.h"

/* Absolute path of the group's table in data_dir; free with mem_free. ERR_IO. */
MUST_USE enum err kv_path(const char *data_dir, uint32_t group, uint64_t generation, char **out);
/* Path of the file that describes the source of a partly received table. While it exists, the file at kv_path is
 * incomplete. */
MUST_USE enum err kv_part_path(const char *data_dir, uint32_t group, uint64_t generation, char **out);
/* Path of a file of a snapshot's slot, with one of these suffixes. */
#define KV_SLOT_PAGES  ".pages"
#define KV_SLOT_MERGED ".db"
MUST_USE enum err kv_slot_path(const char *data_dir, uint32_t group, uint32_t slot, const char *suffix, char **out);

/* Opens the table at `path` for reading. Waits a moment if another process recovers the WAL. name: of the file, for
 * messages. Errors and problem are those of db_open. */
MUST_USE enum err kv_connect(struct db *db, const char *path, const char *name, int cache_kib, struct problem *problem);

/* The table with the rows of `history`. has_tails: the file has format 5 or later. */
static inline const char *kv_history_table(bool has_tails)
{
    return has_tails ? "history_rows" : "history";
}

_Static_assert(CHANGE_SUB_BITS == 20, "the views kv_readable and history_readable contain this number");
_Static_assert(STAMP_ERA_MS == INT64_C(10000000000000), "KV_MARK_MS contains this number");

/* One clause of SQL per line. */
/* clang-format off */

#define KV_LEASE_INDEX "CREATE INDEX current_lease ON current(lease) WHERE lease <> 0;"

/* The SQL function `checksum` in these texts exists only after kv_rows_add_function. */
#define KV_HISTORY_CHECKSUM \
    "checksum(change, key, create_revision, version, lease, deleted, previous_change, jump_change, value)"
#define KV_CURRENT_CHECKSUM "checksum(key, change, create_revision, version, lease, depth, deleted)"
#define KV_WITH_CHECKSUM(cells) cells ", checksum(" cells ")"

/* For a file whose tables leases, system and meta were changed by plain SQL. Their rows must be known to be sound. */
#define KV_RENEW_CHECKSUMS                                                                                  \
    "UPDATE leases SET checksum = checksum(lease_id, ttl_s, deadline_us, granted_us) WHERE checksum IS NULL;" \
    "UPDATE system SET checksum = checksum(name, value) WHERE checksum IS NULL;"                            \
    "UPDATE meta SET lease_count = (SELECT count(*) FROM leases), system_count = (SELECT count(*) FROM system);" \
    "UPDATE meta SET checksum = checksum(one, applied_index, applied_term, revision, compact_revision, cluster_id," \
    " cluster_time_us, compact_progress, digest, lease_count, system_count, lacks_checksums, members_checksum);"

/* ---- tables ---- */

/* The checksum of a row of history covers the whole value, with its tail. */
#define KV_HISTORY_TAILS \
    "CREATE TABLE history_tails(change INTEGER PRIMARY KEY, tail BLOB NOT NULL);" \
    "CREATE VIEW history AS" \
    " SELECT change, key, create_revision, version, lease, deleted, previous_change, jump_change," \
    " CASE WHEN has_tail THEN CAST(value || (SELECT tail FROM history_tails WHERE change = h.change) AS BLOB)" \
    " ELSE value END AS value," \
    " checksum" \
    " FROM history_rows h;"

#define KV_FIRST_ROWS \
    "INSERT INTO meta(one, applied_index, applied_term, revision, compact_revision, cluster_id)" \
    " VALUES(1, 0, 0, 1, 0, 0);" \
    "INSERT INTO wish(one, voters, heal_after_s, paused) VALUES(1, 0, 60, 0);"

#define KV_TABLES \
    "CREATE TABLE meta(" \
    " one INTEGER PRIMARY KEY CHECK(one = 1)," \
    " applied_index INTEGER NOT NULL," \
    " applied_term INTEGER NOT NULL," \
    " revision INTEGER NOT NULL," \
    " compact_revision INTEGER NOT NULL," \
    " cluster_id INTEGER NOT NULL," \
    " cluster_time_us INTEGER NOT NULL DEFAULT 0," \
    " compact_progress INTEGER NOT NULL DEFAULT 0," \
    " digest INTEGER NOT NULL DEFAULT 0," \
    " lease_count INTEGER NOT NULL DEFAULT 0," \
    " system_count INTEGER NOT NULL DEFAULT 0," \
    " lacks_checksums INTEGER NOT NULL DEFAULT 0," \
    " members_checksum INTEGER NOT NULL DEFAULT 0," \
    " checksum INTEGER);" \
    \
    "CREATE TABLE members(" \
    " position INTEGER PRIMARY KEY," \
    " member_id INTEGER NOT NULL UNIQUE," \
    " name TEXT NOT NULL," \
    " peer TEXT NOT NULL," \
    " client TEXT NOT NULL," \
    " voter_incoming INTEGER NOT NULL," \
    " voter_outgoing INTEGER NOT NULL," \
    " leaving INTEGER NOT NULL DEFAULT 0," \
    " added_as INTEGER NOT NULL DEFAULT 0," \
    " draining INTEGER NOT NULL DEFAULT 0," \
    " zone TEXT NOT NULL DEFAULT ''," \
    " leader_priority INTEGER NOT NULL DEFAULT 1," \
    " joined_as INTEGER NOT NULL DEFAULT 0);" \
    \
    "CREATE TABLE wish(" \
    " one INTEGER PRIMARY KEY CHECK(one = 1)," \
    " voters INTEGER NOT NULL," \
    " heal_after_s INTEGER NOT NULL," \
    " paused INTEGER NOT NULL," \
    " remove_after_s INTEGER NOT NULL DEFAULT 0);" \
    \
    "CREATE TABLE current(" \
    " key BLOB PRIMARY KEY," \
    " change INTEGER NOT NULL," \
    " create_revision INTEGER NOT NULL," \
    " version INTEGER NOT NULL," \
    " lease INTEGER NOT NULL," \
    " depth INTEGER NOT NULL," \
    " deleted INTEGER NOT NULL," \
    " checksum INTEGER) WITHOUT ROWID;" \
    \
    "CREATE TABLE history_rows(" \
    " change INTEGER PRIMARY KEY," \
    " key BLOB NOT NULL," \
    " create_revision INTEGER NOT NULL," \
    " version INTEGER NOT NULL," \
    " lease INTEGER NOT NULL," \
    " deleted INTEGER NOT NULL," \
    " previous_change INTEGER NOT NULL," \
    " jump_change INTEGER NOT NULL," \
    " value BLOB NOT NULL," \
    " checksum INTEGER," \
    " has_tail INTEGER DEFAULT 0);" \
    \
    "CREATE TABLE leases(" \
    " lease_id INTEGER PRIMARY KEY," \
    " ttl_s INTEGER NOT NULL," \
    " deadline_us INTEGER NOT NULL," \
    " granted_us INTEGER NOT NULL," \
    " checksum INTEGER);" \
    \
    "CREATE TABLE system(" \
    " name BLOB PRIMARY KEY," \
    " value BLOB NOT NULL," \
    " checksum INTEGER) WITHOUT ROWID;" \
    \
    "CREATE TABLE partitions(" \
    " position INTEGER PRIMARY KEY," \
    " name TEXT NOT NULL," \
    " group_id INTEGER NOT NULL," \
    " first_key BLOB NOT NULL," \
    " end_key BLOB NOT NULL," \
    " voters INTEGER NOT NULL," \
    " nodes TEXT NOT NULL," \
    " replicas INTEGER NOT NULL DEFAULT 0);" \
    \
    "CREATE TABLE removed_members(" \
    " position INTEGER PRIMARY KEY," \
    " member_id INTEGER NOT NULL UNIQUE);" \
    \
    "CREATE TABLE declared_members(" \
    " position INTEGER PRIMARY KEY," \
    " member_id INTEGER NOT NULL UNIQUE," \
    " peer TEXT NOT NULL," \
    " learner INTEGER NOT NULL);" \
    \
    KV_HISTORY_TAILS KV_LEASE_INDEX KV_FIRST_ROWS

/* ---- views ---- */

/* A time mark says when the cluster had a revision (src/kv/times.h). There are many, so system_readable leaves them
 * out. */
#define KV_IS_MARK "name > CAST('time/' AS BLOB) AND name < CAST('time0' AS BLOB)"
#define KV_MARK_MS "CAST(value AS INTEGER) % 10000000000000" /* stamp_time_ms */
#define KV_TIME_TEXT "strftime('%Y-%m-%d %H:%M:%S', " KV_MARK_MS " / 1000, 'unixepoch')"
#define KV_TIME_OF(revision) \
    "SELECT " KV_TIME_TEXT " FROM system" \
    " WHERE name >= CAST(printf('time/%013d', " revision ") AS BLOB) AND name < CAST('time0' AS BLOB)" \
    " AND " revision " > (SELECT revision FROM times_readable LIMIT 1)" \
    " ORDER BY name LIMIT 1"

/*
 * These expressions read the system rows that say which keys the group serves (src/kv/group/ranges.h). During a split
 * or merge a file also has rows of other keys.
 */
#define KV_HAS_ROW(name) "EXISTS(SELECT 1 FROM system WHERE name = CAST(" name " AS BLOB))"
#define KV_IS_RANGE      "name >= CAST('range/' AS BLOB) AND name < CAST('range0' AS BLOB)"
#define KV_SERVES(key) \
    "(NOT " KV_HAS_ROW("'ranges'") " OR EXISTS(SELECT 1 FROM system s WHERE " KV_IS_RANGE \
    " AND " key " >= substr(name, 7) AND (s.value = x'' OR " key " < s.value)))"
#define KV_NOTE ", CASE WHEN " KV_HAS_ROW("'ranges'") " THEN 'one group only; see holdfastctl sql' END AS note"

/* These show only the keys that the group serves. Only group 0 knows the times of a lease, and its row lease/ID says
 * that other groups may have keys (src/kv/group/group_lease.h). The column `note` warns that the file has only a part
 * of the keys. `status` has that column too, because a group without keys has no row in kv_readable. */
#define KV_VIEWS_OF_KEYS \
    "CREATE VIEW kv_readable AS" \
    " SELECT " SQL_PRINTABLE("c.key") " AS key," \
    " " SQL_PRINTABLE("h.value") " AS value," \
    " c.create_revision," \
    " c.change >> 20 AS mod_revision," \
    " c.version," \
    " printf('%016x', c.lease) AS lease_hex" KV_NOTE \
    " FROM current c" \
    " JOIN history h ON h.change = c.change" \
    " WHERE c.deleted = 0 AND " KV_SERVES("c.key") \
    " ORDER BY c.key;" \
    \
    "CREATE VIEW history_readable AS" \
    " SELECT change >> 20 AS revision," \
    " change & 1048575 AS sub," \
    " " SQL_PRINTABLE("key") " AS key," \
    " CASE deleted WHEN 0 THEN 'put' ELSE 'delete' END AS event," \
    " " SQL_PRINTABLE("value") " AS value," \
    " create_revision," \
    " version," \
    " printf('%016x', lease) AS lease_hex," \
    " change," \
    " previous_change" KV_NOTE \
    " FROM history WHERE " KV_SERVES("history.key") \
    " ORDER BY change;" \
    \
    "CREATE VIEW status AS" \
    " SELECT printf('%016x', cluster_id) AS cluster_id_hex," \
    " applied_index," \
    " applied_term," \
    " revision," \
    " compact_revision," \
    " (SELECT count(*) FROM members) AS member_count" KV_NOTE \
    " FROM meta;" \
    \
    "CREATE VIEW leases_readable AS" \
    " SELECT printf('%016x', lease_id) AS lease_hex," \
    " CASE WHEN has_times THEN ttl_s END AS ttl_s," \
    " CASE WHEN has_times THEN max(0, deadline_us - cluster_time_us) / 1000000 END AS left_s," \
    " CASE WHEN NOT " KV_HAS_ROW("printf('lease/%llu', lease_id)") " THEN (SELECT count(*) FROM current c" \
    "  WHERE c.lease = lease_id AND c.lease <> 0 AND " KV_SERVES("c.key") ") END AS key_count" \
    KV_NOTE \
    " FROM leases, meta, (SELECT " KV_HAS_ROW("'map'") " OR NOT " KV_HAS_ROW("'ranges'") " AS has_times)" \
    " WHERE has_times OR key_count > 0" \
    " ORDER BY deadline_us;" \
    \
    "CREATE VIEW times_readable AS" \
    " SELECT CAST(substr(name, 6) AS INTEGER) AS revision," \
    " " KV_TIME_TEXT " AS time_utc," \
    " " KV_MARK_MS " AS time_ms" \
    " FROM system WHERE " KV_IS_MARK " ORDER BY name;" \
    \
    "CREATE VIEW history_times AS" \
    " SELECT (" KV_TIME_OF("h.revision") ") AS time_utc, h.*" \
    " FROM history_readable h;"

#define KV_OF_USER(field) "(SELECT j.value FROM json_each(CAST(system.value AS TEXT)) j WHERE j.key = '" field "')"

/* A permission is {"access":3,"key":KEY,"range_end":END}, so its access is at 11, and KEY begins at 19. Inside of KEY,
 * each quote has a backslash before it. So the first match is the end of KEY. */
#define KV_AFTER_KEY "instr(p.value, ',\"range_end\":')"

/* These also work with trusted_schema=OFF, where SQLite 3.40 allows no JSON function but json_each in a view. A
 * permission of a large role has a row of its own (auth_rows.c), and a role without permissions gives one row. */
#define KV_VIEWS_OF_USERS \
    "CREATE VIEW users_readable AS" \
    " SELECT " SQL_PRINTABLE("substr(name, 11)") " AS name," \
    " " KV_OF_USER("roles") " AS roles," \
    " " KV_OF_USER("hash") " <> '' AS has_password" \
    " FROM system" \
    " WHERE substr(system.name, 1, 10) = CAST('auth/user/' AS BLOB);" \
    \
    "CREATE VIEW roles_readable AS" \
    " SELECT " SQL_PRINTABLE("s.role") " AS name," \
    " CASE substr(p.value, 11, 1) WHEN '1' THEN 'read' WHEN '2' THEN 'write' WHEN '3' THEN 'readwrite' END AS access," \
    " coalesce(substr(p.value, 19, " KV_AFTER_KEY " - 19), 'null') AS key," \
    " coalesce(rtrim(substr(p.value, " KV_AFTER_KEY " + length(',\"range_end\":')), '}'), 'null') AS range_end" \
    " FROM (SELECT substr(name, 11) AS role, value FROM system" \
    "  WHERE substr(name, 1, 10) = CAST('auth/role/' AS BLOB)" \
    "  UNION ALL SELECT substr(name, 11, length(name) - 75), value FROM system" \
    "  WHERE substr(name, 1, 10) = CAST('auth/rule/' AS BLOB)) s" \
    " LEFT JOIN json_each(CAST(s.value AS TEXT)) p;"

#define KV_VIEWS_OF_THE_CLUSTER \
    "CREATE VIEW members_readable AS" \
    " SELECT name," \
    " printf('%016x', member_id) AS member_id_hex," \
    " peer," \
    " client," \
    " CASE" \
    " WHEN leaving THEN 'leaving'" \
    " WHEN voter_incoming AND voter_outgoing THEN 'voter'" \
    " WHEN voter_incoming THEN 'becoming a voter'" \
    " WHEN voter_outgoing THEN 'becoming a learner'" \
    " ELSE 'learner' END AS role" \
    " FROM members" \
    " ORDER BY position;" \
    \
    "CREATE VIEW partitions_readable AS" \
    " SELECT name, group_id, " SQL_PRINTABLE("first_key") " AS first_key," \
    " " SQL_PRINTABLE("end_key") " AS end_key," \
    " CASE voters WHEN 0 THEN 'as the cluster' ELSE voters END AS voters," \
    " CASE nodes WHEN '' THEN 'any' ELSE nodes END AS nodes" \
    " FROM partitions" \
    " ORDER BY position;" \
    \
    "CREATE VIEW ranges_readable AS" \
    " SELECT " SQL_PRINTABLE("substr(name, 7)") " AS first_key," \
    " " SQL_PRINTABLE("value") " AS end_key" \
    " FROM system" \
    " WHERE name >= CAST('range/' AS BLOB)" \
    " AND name < CAST('range0' AS BLOB)" \
    " ORDER BY name;" \
    \
    "CREATE VIEW system_readable AS" \
    " SELECT " SQL_PRINTABLE("name") " AS name," \
    " " SQL_PRINTABLE("value") " AS value" \
    " FROM system" \
    " WHERE substr(name, 1, 10) <> CAST('auth/user/' AS BLOB)" \
    " AND NOT (" KV_IS_MARK ") AND substr(name, 1, 7) <> CAST('receipt' AS BLOB)" \
    " ORDER BY 1;"

#define KV_VIEWS KV_VIEWS_OF_KEYS KV_VIEWS_OF_USERS KV_VIEWS_OF_THE_CLUSTER

/* clang-format on */

#endif
