/* SPDX-License-Identifier: Apache-2.0 */
/*
 * formats.c: see formats.h.
 *
 * The steps before format 6 leave the views of kv.db alone, because only operators read them, and a cluster passes
 * those formats at once. Tables are renamed with legacy_alter_table. Otherwise SQLite would check all views, including
 * an operator's own, and point them to the new name.
 */
#include "formats.h"

#include "store/kv/kv_schema.h"

/* clang-format off */

#define KV_FORMAT_2 \
    "CREATE TABLE meta(one INTEGER PRIMARY KEY CHECK(one = 1), applied_index INTEGER NOT NULL," \
    " applied_term INTEGER NOT NULL, revision INTEGER NOT NULL, compact_revision INTEGER NOT NULL," \
    " cluster_id INTEGER NOT NULL, cluster_time_us INTEGER NOT NULL DEFAULT 0," \
    " compact_progress INTEGER NOT NULL DEFAULT 0);" \
    "CREATE TABLE members(position INTEGER PRIMARY KEY, member_id INTEGER NOT NULL UNIQUE, name TEXT NOT NULL," \
    " peer TEXT NOT NULL, client TEXT NOT NULL, voter_incoming INTEGER NOT NULL, voter_outgoing INTEGER NOT NULL," \
    " leaving INTEGER NOT NULL DEFAULT 0, added_as INTEGER NOT NULL DEFAULT 0);" \
    "CREATE TABLE wish(one INTEGER PRIMARY KEY CHECK(one = 1), voters INTEGER NOT NULL," \
    " heal_after_s INTEGER NOT NULL, paused INTEGER NOT NULL);" \
    "CREATE TABLE current(key BLOB PRIMARY KEY, change INTEGER NOT NULL, create_revision INTEGER NOT NULL," \
    " version INTEGER NOT NULL, lease INTEGER NOT NULL, depth INTEGER NOT NULL," \
    " deleted INTEGER NOT NULL) WITHOUT ROWID;" \
    "CREATE TABLE history(change INTEGER PRIMARY KEY, key BLOB NOT NULL, create_revision INTEGER NOT NULL," \
    " version INTEGER NOT NULL, lease INTEGER NOT NULL, deleted INTEGER NOT NULL, previous_change INTEGER NOT NULL," \
    " jump_change INTEGER NOT NULL, value BLOB NOT NULL);" \
    "CREATE TABLE leases(lease_id INTEGER PRIMARY KEY, ttl_s INTEGER NOT NULL, deadline_us INTEGER NOT NULL," \
    " granted_us INTEGER NOT NULL);" \
    KV_LEASE_INDEX KV_FIRST_ROWS

#define KV_TO_3 "ALTER TABLE members ADD COLUMN draining INTEGER NOT NULL DEFAULT 0;"

#define KV_TO_4 \
    "CREATE TABLE system(name BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;" \
    "CREATE TABLE partitions(position INTEGER PRIMARY KEY, name TEXT NOT NULL, group_id INTEGER NOT NULL," \
    " first_key BLOB NOT NULL, end_key BLOB NOT NULL, voters INTEGER NOT NULL, nodes TEXT NOT NULL);"

#define KV_TO_5 \
    "ALTER TABLE members ADD COLUMN zone TEXT NOT NULL DEFAULT '';" \
    "ALTER TABLE members ADD COLUMN leader_priority INTEGER NOT NULL DEFAULT 1;" \
    "ALTER TABLE members ADD COLUMN joined_as INTEGER NOT NULL DEFAULT 0;" \
    "ALTER TABLE wish ADD COLUMN remove_after_s INTEGER NOT NULL DEFAULT 0;" \
    "ALTER TABLE partitions ADD COLUMN replicas INTEGER NOT NULL DEFAULT 0;" \
    "ALTER TABLE history ADD COLUMN checksum INTEGER;" \
    "PRAGMA legacy_alter_table=ON; ALTER TABLE history RENAME TO history_rows;" \
    "ALTER TABLE history_rows ADD COLUMN has_tail INTEGER DEFAULT 0;" \
    KV_HISTORY_TAILS \
    "ALTER TABLE current ADD COLUMN checksum INTEGER;" \
    "ALTER TABLE leases ADD COLUMN checksum INTEGER;" \
    "ALTER TABLE system ADD COLUMN checksum INTEGER;" \
    "ALTER TABLE meta ADD COLUMN digest INTEGER NOT NULL DEFAULT 0;" \
    "ALTER TABLE meta ADD COLUMN lease_count INTEGER NOT NULL DEFAULT 0;" \
    "ALTER TABLE meta ADD COLUMN system_count INTEGER NOT NULL DEFAULT 0;" \
    "ALTER TABLE meta ADD COLUMN lacks_checksums INTEGER NOT NULL DEFAULT 0;" \
    "ALTER TABLE meta ADD COLUMN members_checksum INTEGER NOT NULL DEFAULT 0;" \
    "ALTER TABLE meta ADD COLUMN checksum INTEGER;" \
    "UPDATE meta SET lacks_checksums = EXISTS(SELECT 1 FROM history) OR EXISTS(SELECT 1 FROM current);" \
    KV_RENEW_CHECKSUMS

#define KV_DROP_VIEWS \
    "DROP VIEW IF EXISTS status;DROP VIEW IF EXISTS kv_readable;" \
    "DROP VIEW IF EXISTS history_readable;DROP VIEW IF EXISTS history_times;" \
    "DROP VIEW IF EXISTS times_readable;DROP VIEW IF EXISTS leases_readable;" \
    "DROP VIEW IF EXISTS users_readable;DROP VIEW IF EXISTS roles_readable;" \
    "DROP VIEW IF EXISTS members_readable;DROP VIEW IF EXISTS partitions_readable;" \
    "DROP VIEW IF EXISTS ranges_readable;DROP VIEW IF EXISTS system_readable;"

#define KV_DROP_CHANGED_TABLES \
    "DROP VIEW history; DROP TABLE history_rows; DROP TABLE history_tails; DROP TABLE current; DROP TABLE leases;" \
    "DROP TABLE system; DROP TABLE partitions; DROP TABLE members; DROP TABLE wish; DROP TABLE meta;"

#define LOG_TO_5 \
    "PRAGMA legacy_alter_table=ON; ALTER TABLE log RENAME TO log_rows;" \
    "DROP VIEW IF EXISTS status; DROP VIEW IF EXISTS log_readable;" \
    LOG_QUEUE LOG_VIEWS

#define LOG_TO_7 "DROP VIEW IF EXISTS log_readable;" LOG_READABLE

/* clang-format on */

#pragma GCC diagnostic ignored "-Woverlength-strings" /* gcc and clang have no limit of 4095 characters */
const char *const formats_kv_upgrades[] = {KV_TO_3, (KV_TO_4), (KV_TO_5), (KV_DROP_VIEWS KV_VIEWS), ""};
const char *const formats_log_upgrades[] = {"", "", (LOG_TO_5), "", (LOG_TO_7)};
_Static_assert(ARRAY_COUNT(formats_kv_upgrades) == KV_DB_FORMAT - DB_FORMAT_0_1, "there is a step to every format");
_Static_assert(ARRAY_COUNT(formats_log_upgrades) == LOG_DB_FORMAT - DB_FORMAT_0_1, "there is a step to every format");

enum err formats_kv_rewind(struct db *db)
{
    ASSERT(db->in_transaction && db->format >= DB_FORMAT_OF_NEW_FILES);
    _Static_assert(DB_FORMAT_0_1 == 2, "the SQL contains this number");
    enum err error = db_execute(db, KV_DROP_VIEWS KV_DROP_CHANGED_TABLES KV_FORMAT_2 "PRAGMA user_version=2;");
    if (error == OK) {
        db->format = DB_FORMAT_0_1;
    }
    return error;
}
