/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_schema.h: the SQL that creates raft.db, and the keys of its rows. docs/schema.sql shows the result,
 * with the meaning of each column.
 *
 * Operators read these tables and views (docs/inspect.md), so any change to a table is a new format. A start compares
 * both with these texts, byte for byte. It replaces a view that differs, and takes a table that differs for damage
 * (log_verify.h). store/migrate/formats.h has the older formats.
 *
 * One raft.db serves all groups of a node, so that one sync is enough for all of them (docs/decisions/0012). The row of
 * a group in hard_state is written in the same transaction as its entries (trap 1).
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
_Static_assert(LOG_BLOCK_BYTES == 4032 && LOG_HEADER_BYTES_MAX == 192, "the views contain these numbers");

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

#define LOG_OP_NAME \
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
    "  WHEN 40 THEN 'auth'" \
    "  WHEN 11 THEN 'map'" \
    "  WHEN 12 THEN 'bound'" \
    "  WHEN 13 THEN 'leader'" \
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
    "  WHEN 24 THEN 'recovery'" \
    "  WHEN 41 THEN 'checked'" \
    "  ELSE 'operation ' || op END END"

/* An entry with operation 10 or 41 contains another command after its header of 20 bytes; op and key_size are those of
 * that command. */
#define LOG_KEY_AT "CASE substr(data, 2, 1) WHEN x'0a' THEN 41 WHEN x'29' THEN 41 ELSE 21 END"

/* The columns of log_readable after group_id and idx. */
#define LOG_READABLE_COLUMNS(size) \
    " term," \
    LOG_TYPE_NAME " AS type," \
    LOG_OP_NAME " AS op," \
    " CASE WHEN type <> 1 THEN '' ELSE " SQL_PRINTABLE("substr(data, " LOG_KEY_AT ", key_size)") " END AS key," \
    " " size " AS size," \
    " printf('%016x', origin) AS origin_hex," \
    " printf('%016x', request_id) AS request_hex"

#define LOG_STATUS \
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
    " CASE h.may_not_vote WHEN 0 THEN 'yes'" \
    " WHEN h.group_id <> 0 AND h.last_log_index = 0 THEN 'no: this node has no log of the group'" \
    " ELSE 'no: damaged, not yet caught up' END AS may_vote," \
    " g.kv_generation" \
    " FROM hard_state h" \
    " CROSS JOIN node n" \
    " LEFT JOIN groups g USING(group_id);"

/* The column `inverted` is ~position, so that damage shows. */
#define LOG_START_ROW "INSERT INTO log_start VALUES(0, ~0);"
#define LOG_TABLE_BLOCKS \
    "CREATE TABLE log_blocks(" \
    " slot INTEGER PRIMARY KEY," \
    " number INTEGER NOT NULL," \
    " next_slot INTEGER NOT NULL," \
    " first_at INTEGER NOT NULL," \
    " checksum INTEGER NOT NULL," \
    " data BLOB NOT NULL);"
#define LOG_TABLE_START "CREATE TABLE log_start(position INTEGER NOT NULL, inverted INTEGER NOT NULL);"

/* The header at this place of the block b, as text; empty if there is none. */
#define LOG_HEADER_AT(at) "CAST(substr(b.data, " at " + 1, instr(substr(b.data, " at " + 1, 192), x'5d')) AS TEXT)"

/* LOG_FROM_n is the column `header` from its nth number on, and LOG_FIELD(n) is that number. JSON functions would be
 * shorter, but with trusted_schema=OFF a view cannot use them. */
#define LOG_SKIP(text) "substr(ltrim(" text ", '-0123456789'), 2)"
#define LOG_FROM_0 "substr(header, 3)"
#define LOG_FROM_1 LOG_SKIP(LOG_FROM_0)
#define LOG_FROM_2 LOG_SKIP(LOG_FROM_1)
#define LOG_FROM_3 LOG_SKIP(LOG_FROM_2)
#define LOG_FROM_4 LOG_SKIP(LOG_FROM_3)
#define LOG_FROM_5 LOG_SKIP(LOG_FROM_4)
#define LOG_FROM_6 LOG_SKIP(LOG_FROM_5)
#define LOG_FROM_7 LOG_SKIP(LOG_FROM_6)
#define LOG_FROM_8 "substr(header, length(rtrim(header, ']0123456789')) + 1)"
#define LOG_FIELD(n) "CAST(" LOG_FROM_##n " AS INTEGER)"
#define LOG_NEXT_AT "at + length(header) + " LOG_FIELD(8)

/* The table `headers` goes from header to header in each block that meets the condition, and begins with the newest
 * block. count -1: all headers. */
#define LOG_HEADERS(count, condition) \
    "headers(slot, number, at, header) AS (" \
    "  SELECT slot, number, first_at, " LOG_HEADER_AT("first_at") \
    "  FROM log_blocks b WHERE number >= (SELECT position / 4032 FROM log_start) AND first_at < 4032" condition \
    "  UNION ALL SELECT slot, b.number, " LOG_NEXT_AT ", " LOG_HEADER_AT(LOG_NEXT_AT) \
    "  FROM headers JOIN log_blocks b USING(slot) WHERE header <> ''" \
    "  ORDER BY 2 DESC LIMIT " #count ")"

/* Whether a row of `headers` is an entry of the log, by invariant 1 of log_entries.h. */
#define LOG_IS_ENTRY \
    "header GLOB '+*' AND number * 4032 + at >= (SELECT position FROM log_start)" \
    " AND " LOG_FIELD(0) " & 281474976710655" \
    " > (SELECT trimmed_index FROM hard_state WHERE group_id = " LOG_FIELD(0) " >> 48)"

/* The data of the record e, which has the columns slot, at and size. `parts` follows it through its blocks. */
#define LOG_DATA \
    "CASE WHEN at + size <= 4032 THEN (SELECT substr(data, e.at + 1, e.size) FROM log_blocks WHERE slot = e.slot)" \
    " ELSE (WITH RECURSIVE parts(slot, at, rest) AS (SELECT e.slot, e.at, e.size" \
    "  UNION ALL SELECT next_slot, 0, at + rest - 4032 FROM parts JOIN log_blocks USING(slot) WHERE at + rest > 4032)" \
    "  SELECT CAST(group_concat(substr(data, at + 1, rest), '') AS BLOB)" \
    " FROM parts CROSS JOIN log_blocks USING(slot)) END"

#define LOG_OF_ROW_OR(name, of_record) \
    " CASE WHEN slot IS NULL THEN (SELECT " name " FROM log_rows WHERE id = e.id) ELSE " of_record " END AS " name

/* Here and below, a LIMIT of -1 keeps SQLite from repeating the expressions of a subquery wherever its columns are
 * used. */
#define LOG_VIEW \
    "CREATE VIEW log AS WITH RECURSIVE " LOG_HEADERS(-1, "") "," \
    " entries(id, header, size, slot, at) AS (" \
    "  SELECT " LOG_FIELD(0) ", header, " LOG_FIELD(8) ", slot, at + length(header) FROM headers WHERE " LOG_IS_ENTRY \
    "  UNION ALL SELECT id, NULL, NULL, NULL, NULL FROM log_rows" \
    "  ORDER BY 1 LIMIT -1)" \
    " SELECT CAST(id AS INTEGER) AS id, CAST(id >> 48 AS INTEGER) AS group_id," \
    " CAST(id & 281474976710655 AS INTEGER) AS idx," \
    LOG_OF_ROW_OR("term", LOG_FIELD(1)) "," \
    LOG_OF_ROW_OR("type", LOG_FIELD(2)) "," \
    LOG_OF_ROW_OR("origin", LOG_FIELD(3)) "," \
    LOG_OF_ROW_OR("request_id", LOG_FIELD(4)) "," \
    LOG_OF_ROW_OR("op", LOG_FIELD(5)) "," \
    LOG_OF_ROW_OR("key_size", LOG_FIELD(6)) "," \
    LOG_OF_ROW_OR("crc", LOG_FIELD(7)) "," \
    LOG_OF_ROW_OR("data", LOG_DATA) \
    " FROM entries e;"

/* A condition: the block seems to have a header of another group than the one with the longest log. It compares digits:
 * above group 0, the ids of a group begin with the same digits for a long time. A wrong guess only costs time. */
#define LOG_HAS_QUIET_GROUP \
    " AND instr(replace(data, (SELECT '+[' || substr((group_id << 48) + last_log_index, 1, 7) FROM hard_state" \
    "  ORDER BY last_log_index - trimmed_index DESC LIMIT 1), ''), '+[')"

/* A condition: the entry is among the last 200 of its group. */
#define LOG_ENDS_GROUP \
    " AND " LOG_FIELD(0) " & 281474976710655" \
    " > (SELECT last_log_index - 200 FROM hard_state WHERE group_id = " LOG_FIELD(0) " >> 48)"

/* The entries among the newest `count` headers, as log_readable shows them. Their data is read only up to the end of
 * the key. of_block, of_entry: further conditions. */
#define LOG_PART(count, of_block, of_entry) \
    "(WITH RECURSIVE " LOG_HEADERS(count, of_block) "," \
    " places AS (SELECT header, min(" LOG_FIELD(8) ", 40 + " LOG_FIELD(6) ") AS size, slot, at + length(header) AS at" \
    "  FROM headers WHERE " LOG_IS_ENTRY of_entry " LIMIT -1 OFFSET 0)," \
    " entries(id, term, type, origin, request_id, op, key_size, size, data) AS (" \
    "  SELECT " LOG_FIELD(0) ", " LOG_FIELD(1) ", " LOG_FIELD(2) ", " LOG_FIELD(3) ", " LOG_FIELD(4) "," \
    "  " LOG_FIELD(5) ", " LOG_FIELD(6) ", " LOG_FIELD(8) ", " LOG_DATA " FROM places e LIMIT -1 OFFSET 0)" \
    " SELECT id," LOG_READABLE_COLUMNS("size") " FROM entries LIMIT -1 OFFSET 0)"

#define LOG_LOOK_UP(name) \
    " coalesce((SELECT " name " FROM newest WHERE id = n.id), (SELECT " name " FROM in_rows WHERE id = n.id)," \
    " (SELECT " name " FROM newer WHERE id = n.id), (SELECT " name " FROM quiet WHERE id = n.id)," \
    " (SELECT " name " FROM in_blocks WHERE id = n.id)) AS " name

/*
 * No table has an index of the entries, so ORDER BY idx DESC LIMIT 20 has to see each of them. This view makes that
 * cheap:
 *
 *   1. It counts the numbers down from hard_state, without reading a block.
 *   2. SQLite computes the other columns only for a row that is among the best so far. Here these are the first 20.
 *   3. Each column is looked up in parts of the log that cost more and more. SQLite makes a part when it is first
 *      needed.
 */
#define LOG_READABLE \
    "CREATE VIEW log_readable AS WITH RECURSIVE" \
    " newest AS " LOG_PART(200, "", "") "," \
    " in_rows AS (SELECT id," LOG_READABLE_COLUMNS("length(data)") \
    " FROM log_rows LIMIT -1 OFFSET 0)," \
    " newer AS " LOG_PART(2000, "", "") "," \
    " quiet AS " LOG_PART(-1, LOG_HAS_QUIET_GROUP, LOG_ENDS_GROUP) "," \
    " in_blocks AS " LOG_PART(-1, "", "") "," \
    " steps(step) AS (SELECT 0 UNION ALL SELECT step + 1 FROM steps WHERE step < 255)," \
    " spans(group_id, high, low) AS (SELECT group_id, last_log_index, trimmed_index FROM hard_state" \
    "  UNION ALL SELECT group_id, high - 256, low FROM spans WHERE high - 256 > low)," \
    " numbers AS (SELECT group_id, CAST(high - step AS INTEGER) AS idx, (group_id << 48) + high - step AS id" \
    "  FROM spans CROSS JOIN steps WHERE high - step > low)" \
    " SELECT group_id, idx," \
    LOG_LOOK_UP("term") "," \
    LOG_LOOK_UP("type") "," \
    LOG_LOOK_UP("op") "," \
    LOG_LOOK_UP("key") "," \
    LOG_LOOK_UP("size") "," \
    LOG_LOOK_UP("origin_hex") "," \
    LOG_LOOK_UP("request_hex") \
    " FROM numbers n ORDER BY id;"

#define LOG_TABLE_NODE \
    "CREATE TABLE node(" \
    " one INTEGER PRIMARY KEY CHECK(one = 1)," \
    " cluster TEXT NOT NULL," \
    " name TEXT NOT NULL," \
    " member_id INTEGER NOT NULL," \
    " cluster_id INTEGER NOT NULL," \
    " boot_number INTEGER NOT NULL);"

#define LOG_TABLE_GROUPS \
    "CREATE TABLE groups(" \
    " group_id INTEGER PRIMARY KEY," \
    " kv_generation INTEGER NOT NULL);"

#define LOG_TABLE_HARD_STATE \
    "CREATE TABLE hard_state(" \
    " group_id INTEGER PRIMARY KEY," \
    " current_term INTEGER NOT NULL," \
    " voted_for INTEGER NOT NULL," \
    " persist_seq INTEGER NOT NULL," \
    " may_not_vote INTEGER NOT NULL," \
    " trimmed_index INTEGER NOT NULL," \
    " trimmed_term INTEGER NOT NULL," \
    " last_log_index INTEGER NOT NULL," \
    " last_log_term INTEGER NOT NULL," \
    " leader INTEGER NOT NULL," \
    " commit_index INTEGER NOT NULL);"

#define LOG_TABLE_ROWS(name) \
    "CREATE TABLE " name "(" \
    " id INTEGER PRIMARY KEY," \
    " group_id INTEGER AS (id >> 48) VIRTUAL," \
    " idx INTEGER AS (id & 281474976710655) VIRTUAL," \
    " term INTEGER NOT NULL," \
    " type INTEGER NOT NULL," \
    " origin INTEGER NOT NULL," \
    " request_id INTEGER NOT NULL," \
    " op INTEGER NOT NULL," \
    " key_size INTEGER NOT NULL," \
    " crc INTEGER NOT NULL," \
    " data BLOB NOT NULL);"

#define LOG_QUEUE LOG_TABLE_BLOCKS LOG_TABLE_START LOG_START_ROW
#define LOG_VIEWS LOG_VIEW LOG_STATUS LOG_READABLE

/* The quotes are those that ALTER TABLE has written into upgraded files. */
#define LOG_TABLE_LOG_ROWS LOG_TABLE_ROWS("\"log_rows\"")

#define LOG_SCHEMA LOG_TABLE_NODE LOG_TABLE_GROUPS LOG_TABLE_HARD_STATE LOG_TABLE_LOG_ROWS LOG_QUEUE LOG_VIEWS

/* clang-format on */

#endif
