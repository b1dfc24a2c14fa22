/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_schema.h: the tables of raft.db, and the keys of their rows. Operators read these tables and views
 * (docs/inspect.md), so any change to them is a new format.
 *
 * One raft.db serves all groups of a node, so that one sync is enough for all of them (docs/decisions/0012). A row's
 * key is one integer, made of group and index. Appends then go to the right-hand end of a rowid b-tree, which is
 * SQLite's cheapest insert. The columns group_id and idx show both parts to operators.
 *
 * hard_state has ONE row per group: term, vote, the number of the newest persist, and where the log starts and ends. It
 * is written in the same transaction as the entries (trap 1).
 *
 * crc covers group, index, term, type, origin, request_id and data (log_row_checksum). op and key_size repeat parts of
 * data for the views.
 *
 * Format 2: log_readable names the operations that came with transactions, leases and compaction.
 * Format 3: the tables of format 2, with entries that need feature level 1 (feature.h).
 */
#ifndef HOLDFAST_STORE_LOG_SCHEMA_H
#define HOLDFAST_STORE_LOG_SCHEMA_H

#include "base.h"

#define LOG_INDEX_BITS 48
#define LOG_INDEX_MAX  ((UINT64_C(1) << LOG_INDEX_BITS) - 1)
_Static_assert(LOG_INDEX_BITS == 48, "the columns group_id and idx of the log contain this number");

/* The key of an entry's row. */
static inline uint64_t log_row_id(uint32_t group, uint64_t index)
{
    return (uint64_t)group << LOG_INDEX_BITS | index;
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

/* From format 4 to 5, with feature level 3: every operation has a name, and a former replica is not called damaged. */
#define LOG_UPGRADE_4 \
    "DROP VIEW IF EXISTS status; " \
    LOG_STATUS(" WHEN h.group_id <> 0 AND h.last_log_index = 0 THEN 'no: this node has no log of the group'") \
    "DROP VIEW IF EXISTS log_readable; " LOG_READABLE(LOG_KEY_AT, LOG_NAMES_0_2 LOG_NAMES_0_3)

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
