/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_schema.h: the tables of raft.db, and the keys of their rows. Operators read these tables and views
 * (docs/inspect.md), so any change to them is a new format.
 *
 * One raft.db serves all groups of a node, so that one sync is enough for all of them (docs/decisions/0012). The id of an
 * entry is one integer, made of group and index. The columns group_id and idx show both parts to operators.
 *
 * hard_state has ONE row per group: term, vote, the number of the newest persist, and where the log starts and ends. It
 * is written in the same transaction as the entries (trap 1).
 *
 * crc covers group, index, term, type, origin, request_id and data (log_record.c). op and key_size repeat parts of
 * data for the views.
 *
 * Format 2: log_readable names the operations that came with transactions, leases and compaction.
 * Formats 3 and 4: the tables of format 2, with entries that need feature levels 1 and 2 (feature.h).
 * Format 5: new entries are records in log_blocks (log_entries.h). The table `log` is called log_rows, and a view `log` shows both.
 */
#ifndef HOLDFAST_STORE_LOG_SCHEMA_H
#define HOLDFAST_STORE_LOG_SCHEMA_H

#include "base.h"

#define LOG_INDEX_BITS 48
#define LOG_INDEX_MAX  ((UINT64_C(1) << LOG_INDEX_BITS) - 1)
_Static_assert(LOG_INDEX_BITS == 48, "the columns group_id and idx of the log contain this number");

#define LOG_FORMAT_BLOCKS    5
#define LOG_BLOCK_BYTES      4032 /* with its other columns, a block fits into a page of 4096 bytes */
#define LOG_HEADER_BYTES_MAX 192  /* of a record */
_Static_assert(LOG_BLOCK_BYTES == 4032 && LOG_HEADER_BYTES_MAX == 192, "the view `log` contains these numbers");

/* The key of an entry's row. */
static inline uint64_t log_row_id(uint32_t group, uint64_t index)
{
    return (uint64_t)group << LOG_INDEX_BITS | index;
}

static inline uint32_t log_row_group(uint64_t id)
{
    return (uint32_t)(id >> LOG_INDEX_BITS);
}

static inline uint64_t log_row_index(uint64_t id)
{
    return id & LOG_INDEX_MAX;
}

/* One clause of SQL per line. */
/* clang-format off */

/* An SQL expression that shows bytes as text if they are printable, else as x'hex'. */
#define SQL_PRINTABLE(bytes)                                                                                         \
    "CASE WHEN instr(" bytes ", x'00') = 0"                                                                          \
    " AND CAST(" bytes " AS TEXT) NOT GLOB"                                                                          \
    " '*[^ -~' || char(9, 10, 13) || char(160) || '-' || char(65532) || char(65536) || '-' || char(1114111) || ']*'" \
    " THEN CAST(" bytes " AS TEXT)"                                                                                  \
    " ELSE 'x''' || hex(" bytes ") || '''' END"

#define LOG_TYPE_NAME \
    " CASE type" \
    "  WHEN 0 THEN 'noop'" \
    "  WHEN 1 THEN 'command'" \
    "  WHEN 2 THEN 'configuration'" \
    "  ELSE 'type ' || type END"

/* names: of operations beyond the first nine. */
#define LOG_OP_NAME(names) \
    " CASE WHEN type <> 1 THEN '' ELSE CASE op" \
    "  WHEN 1 THEN 'put'" \
    "  WHEN 2 THEN 'delete_range'" \
    "  WHEN 3 THEN 'txn'" \
    "  WHEN 4 THEN 'compact'" \
    "  WHEN 5 THEN 'lease_grant'" \
    "  WHEN 6 THEN 'lease_revoke'" \
    "  WHEN 7 THEN 'lease_keepalive'" \
    "  WHEN 8 THEN 'lease_expire'" \
    "  WHEN 9 THEN 'clock'" \
    names "  ELSE 'operation ' || op END END"

#define LOG_NAMES_0_2 \
    "  WHEN 40 THEN 'auth'" \
    "  WHEN 11 THEN 'map'" \
    "  WHEN 12 THEN 'bound'" \
    "  WHEN 13 THEN 'leader'"

#define LOG_NAMES_0_3 \
    "  WHEN 10 THEN 'at'" \
    "  WHEN 14 THEN 'prepare'" \
    "  WHEN 15 THEN 'decide'" \
    "  WHEN 16 THEN 'finish'" \
    "  WHEN 17 THEN 'resolve'" \
    "  WHEN 18 THEN 'transfer'" \
    "  WHEN 19 THEN 'lease_join'" \
    "  WHEN 20 THEN 'lease_count'" \
    "  WHEN 21 THEN 'done'" \
    "  WHEN 22 THEN 'time'" \
    "  WHEN 23 THEN 'backup'" \
    "  WHEN 41 THEN 'checked'"

/* An entry with operation 10 or 41 contains another command after its header of 20 bytes; op and key_size are those of that command. */
#define LOG_KEY_AT "CASE substr(data, 2, 1) WHEN x'0a' THEN 41 WHEN x'29' THEN 41 ELSE 21 END"

/* key_at: where the key of a command begins. */
#define LOG_READABLE(key_at, names) \
    "CREATE VIEW log_readable AS" \
    " SELECT group_id," \
    " idx," \
    " term," \
    LOG_TYPE_NAME " AS type," \
    LOG_OP_NAME(names) " AS op," \
    " CASE WHEN type <> 1 THEN '' ELSE " SQL_PRINTABLE("substr(data, " key_at ", key_size)") " END AS key," \
    " length(data) AS size," \
    " printf('%016x', origin) AS origin_hex," \
    " printf('%016x', request_id) AS request_hex" \
    " FROM log;"

/* no_vote: further cases of may_not_vote. */
#define LOG_STATUS(no_vote) \
    "CREATE VIEW status AS" \
    " SELECT h.group_id," \
    " n.cluster," \
    " n.name," \
    " printf('%016x', n.member_id) AS member_id_hex," \
    " printf('%016x', n.cluster_id) AS cluster_id_hex," \
    " n.boot_number," \
    " h.current_term," \
    " printf('%016x', h.voted_for) AS voted_for_hex," \
    " printf('%016x', h.leader) AS leader_id_hex," \
    " h.leader = n.member_id AS is_leader," \
    " h.trimmed_index + 1 AS first_index," \
    " h.last_log_index," \
    " h.last_log_term," \
    " h.commit_index," \
    " h.persist_seq," \
    " CASE h.may_not_vote WHEN 0 THEN 'yes'" no_vote " ELSE 'no: damaged, not yet caught up' END AS may_vote," \
    " g.kv_generation" \
    " FROM hard_state h" \
    " CROSS JOIN node n" \
    " LEFT JOIN groups g USING(group_id);"

#define LOG_READABLE_VIEW LOG_READABLE("21", "")

/* From format 1 to 2. */
#define LOG_UPGRADE_1          \
    "DROP VIEW log_readable; " \
    LOG_READABLE_VIEW

/* From format 2 to 3, with feature level 1: the tables stay as they are. */
#define LOG_UPGRADE_2 ""

/* From format 3 to 4, with feature level 2. */
#define LOG_UPGRADE_3 "DROP VIEW log_readable; " LOG_READABLE(LOG_KEY_AT, LOG_NAMES_0_2)

/* inverted is ~position, and shows damage. */
#define LOG_START_ROW "INSERT INTO log_start VALUES(0, ~0);"
#define LOG_BLOCKS \
    "CREATE TABLE log_blocks(" \
    " slot INTEGER PRIMARY KEY," \
    " number INTEGER NOT NULL," \
    " next_slot INTEGER NOT NULL," \
    " first_at INTEGER NOT NULL," \
    " checksum INTEGER NOT NULL," \
    " data BLOB NOT NULL);" \
    "CREATE TABLE log_start(position INTEGER NOT NULL, inverted INTEGER NOT NULL);" \
    LOG_START_ROW

/* The header at this place of the block b, as text; empty if there is none. Field n of the header in the column `header`. */
#define LOG_HEADER_AT(at) "CAST(substr(b.data, " at " + 1, instr(substr(b.data, " at " + 1, 192), x'5d')) AS TEXT)"
#define LOG_FIELD(n) "json_extract(substr(header, 2), '$[" #n "]')"
#define LOG_NEXT_AT "at + length(header) + " LOG_FIELD(8)

/* `records` goes from header to header in each block. `parts` follows the data of one record through its blocks. */
#define LOG_VIEW \
    "CREATE VIEW log AS" \
    " WITH RECURSIVE records(slot, number, at, header) AS (" \
    "  SELECT slot, number, first_at, " LOG_HEADER_AT("first_at") \
    "  FROM log_blocks b WHERE number >= (SELECT position / 4032 FROM log_start) AND first_at < 4032" \
    "  UNION ALL SELECT slot, b.number, " LOG_NEXT_AT ", " LOG_HEADER_AT(LOG_NEXT_AT) \
    "  FROM records JOIN log_blocks b USING(slot)" \
    "  WHERE CASE WHEN json_valid(substr(header, 2)) THEN " LOG_FIELD(8) " >= 0 END)," \
    " entries(id, term, type, origin, request_id, op, key_size, crc, size, slot, at) AS (" \
    "  SELECT id, term, type, origin, request_id, op, key_size, crc, NULL, NULL, NULL FROM log_rows" \
    "  UNION ALL SELECT " LOG_FIELD(0) ", " LOG_FIELD(1) ", " LOG_FIELD(2) ", " LOG_FIELD(3) ", " LOG_FIELD(4) "," \
    "  " LOG_FIELD(5) ", " LOG_FIELD(6) ", " LOG_FIELD(7) ", " LOG_FIELD(8) ", slot, at + length(header)" \
    "  FROM records" \
    "  WHERE CASE WHEN header GLOB '+*' AND json_valid(substr(header, 2)) AND number * 4032 + at >= (SELECT position FROM log_start)" \
    "  THEN " LOG_FIELD(0) " & 281474976710655 > (SELECT trimmed_index FROM hard_state WHERE group_id = " LOG_FIELD(0) " >> 48) END" \
    "  ORDER BY 1 LIMIT -1)" \
    " SELECT CAST(id AS INTEGER) AS id, CAST(id >> 48 AS INTEGER) AS group_id, CAST(id & 281474976710655 AS INTEGER) AS idx," \
    " term, type, origin, request_id, op, key_size, crc," \
    " CASE WHEN slot IS NULL THEN (SELECT data FROM log_rows WHERE id = e.id)" \
    " WHEN at + size <= 4032 THEN (SELECT substr(data, e.at + 1, e.size) FROM log_blocks WHERE slot = e.slot)" \
    " ELSE (WITH RECURSIVE parts(slot, at, rest) AS (SELECT e.slot, e.at, e.size" \
    "  UNION ALL SELECT next_slot, 0, at + rest - 4032 FROM parts JOIN log_blocks USING(slot) WHERE at + rest > 4032)" \
    "  SELECT CAST(group_concat(substr(data, at + 1, rest), '') AS BLOB) FROM parts CROSS JOIN log_blocks USING(slot))" \
    " END AS data" \
    " FROM entries e;"

/* From format 4 to 5, with feature level 3: blocks, every operation has a name, and a former replica is not called damaged.
 * Without legacy_alter_table, SQLite would check the views that an operator has added, and point them to log_rows. */
#define LOG_UPGRADE_4 \
    "PRAGMA legacy_alter_table=ON; ALTER TABLE log RENAME TO log_rows;" \
    LOG_BLOCKS \
    LOG_VIEW \
    "DROP VIEW IF EXISTS status; " \
    LOG_STATUS(" WHEN h.group_id <> 0 AND h.last_log_index = 0 THEN 'no: this node has no log of the group'") \
    "DROP VIEW IF EXISTS log_readable; " LOG_READABLE(LOG_KEY_AT, LOG_NAMES_0_2 LOG_NAMES_0_3)

/* From format 5 to 6, with feature level 4: the tables stay as they are. */
#define LOG_UPGRADE_5 ""

#define LOG_SCHEMA                                                                                  \
    "CREATE TABLE node("                                                                            \
    " one INTEGER PRIMARY KEY CHECK(one = 1),"                                                      \
    " cluster TEXT NOT NULL,"                                                                       \
    " name TEXT NOT NULL,"                                                                          \
    " member_id INTEGER NOT NULL,"                                                                  \
    " cluster_id INTEGER NOT NULL,"                                                                 \
    " boot_number INTEGER NOT NULL);"                                                               \
                                                                                                    \
    "CREATE TABLE groups("                                                                          \
    " group_id INTEGER PRIMARY KEY,"                                                                \
    " kv_generation INTEGER NOT NULL);"                                                             \
                                                                                                    \
    "CREATE TABLE hard_state("                                                                      \
    " group_id INTEGER PRIMARY KEY,"                                                                \
    " current_term INTEGER NOT NULL,"                                                               \
    " voted_for INTEGER NOT NULL,"                                                                  \
    " persist_seq INTEGER NOT NULL,"                                                                \
    " may_not_vote INTEGER NOT NULL,"                                                               \
    " trimmed_index INTEGER NOT NULL,"                                                              \
    " trimmed_term INTEGER NOT NULL,"                                                               \
    " last_log_index INTEGER NOT NULL,"                                                             \
    " last_log_term INTEGER NOT NULL,"                                                              \
    " leader INTEGER NOT NULL,"                                                                     \
    " commit_index INTEGER NOT NULL);"                                                              \
                                                                                                    \
    "CREATE TABLE log("                                                                             \
    " id INTEGER PRIMARY KEY,"                                                                      \
    " group_id INTEGER AS (id >> 48) VIRTUAL,"                                                      \
    " idx INTEGER AS (id & 281474976710655) VIRTUAL,"                                               \
    " term INTEGER NOT NULL,"                                                                       \
    " type INTEGER NOT NULL,"                                                                       \
    " origin INTEGER NOT NULL,"                                                                     \
    " request_id INTEGER NOT NULL,"                                                                 \
    " op INTEGER NOT NULL,"                                                                         \
    " key_size INTEGER NOT NULL,"                                                                   \
    " crc INTEGER NOT NULL,"                                                                        \
    " data BLOB NOT NULL);"                                                                         \
                                                                                                    \
    LOG_READABLE_VIEW                                                                               \
                                                                                                    \
    LOG_STATUS("")

/* clang-format on */

#endif
