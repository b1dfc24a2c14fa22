-- The tables and views of raft.db and kv.db, in the newest format. Backups use the kv.db schema.
-- docs/inspect.md explains how to query them. Columns ending in _us are microseconds of cluster time. Flags are 0 or 1.
-- This file is generated from src/store/schema_comments.txt and the files that holdfast creates. Do not edit it.


-- ==== raft.db, format 7 (PRAGMA user_version) ====
-- The Raft log of all groups of a node, their terms and votes, and the identity of the node.

-- One row per Raft group with a replica on this node.
CREATE TABLE groups(
    group_id INTEGER PRIMARY KEY,                    -- the group number
    kv_generation INTEGER NOT NULL                   -- N of the file kv-N.db that belongs to this log
);

-- The Raft state of each group. The row remains after the replica is removed.
CREATE TABLE hard_state(
    group_id INTEGER PRIMARY KEY,                    -- the group number
    current_term INTEGER NOT NULL,                   -- the newest term that the node has seen
    voted_for INTEGER NOT NULL,                      -- the member it voted for in that term; 0: none
    persist_seq INTEGER NOT NULL,                    -- write sequence number, also stored in raft.mark
    may_not_vote INTEGER NOT NULL,                   -- 0: it may vote; 1: it has lost entries; 2: it had other corruption
    trimmed_index INTEGER NOT NULL,                  -- the log starts after this entry
    trimmed_term INTEGER NOT NULL,                   -- the term of that entry
    last_log_index INTEGER NOT NULL,                 -- the log ends with this entry
    last_log_term INTEGER NOT NULL,                  -- the term of that entry
    leader INTEGER NOT NULL,                         -- the leader's id when the row was written; 0: unknown
    commit_index INTEGER NOT NULL                    -- the commit index when the row was written
);

-- The newer entries of all groups, as one queue of bytes (docs/decisions/0015-log-in-blocks.md).
-- An entry is a text header followed by its data, and may continue in the next block.
CREATE TABLE log_blocks(
    slot INTEGER PRIMARY KEY,                        -- the row, reused once its block is trimmed
    number INTEGER NOT NULL,                         -- the position of the block in the queue
    next_slot INTEGER NOT NULL,                      -- the slot of the next block, if an entry continues there
    first_at INTEGER NOT NULL,                       -- the offset of the first header; 4032: there is none
    checksum INTEGER NOT NULL,                       -- covers the other columns except slot
    data BLOB NOT NULL                               -- 4032 bytes of the queue
);

-- The older entries of the log. The view `log` has all entries.
-- Byte layout of a command's data (little-endian):
--   0      format
--   1      operation: enum command_op in include/command.h. 10 and 41 contain another command
--   2-3    flags
--   4-7    size of the key
--   8-11   size of the second field
--   12-19  a number: lease, revision or lease id
--   20-    the key, then the second field: the value, the range end, or the body of a transaction. For leases
--          it is the cluster time, and then the time to live, the deadline, or the ids that are kept alive
CREATE TABLE log_rows(
    id INTEGER PRIMARY KEY,                          -- group_id << 48 | idx
    group_id INTEGER AS (id >> 48) VIRTUAL,          -- the group number
    idx INTEGER AS (id & 281474976710655) VIRTUAL,   -- the index of the entry in the log of its group
    term INTEGER NOT NULL,                           -- the term in which a leader created it
    type INTEGER NOT NULL,                           -- 0: noop; 1: command; 2: configuration
    origin INTEGER NOT NULL,                         -- the member whose request it carries
    request_id INTEGER NOT NULL,                     -- that member's number for the request
    op INTEGER NOT NULL,                             -- the operation of the command, or of the one inside it
    key_size INTEGER NOT NULL,                       -- the size of that command's key
    crc INTEGER NOT NULL,                            -- a checksum of all columns except op and key_size
    data BLOB NOT NULL                               -- the command or the configuration
);

-- Where the queue in log_blocks begins, in one row.
CREATE TABLE log_start(
    position INTEGER NOT NULL,                       -- the number of a block * 4032 + an offset in it
    inverted INTEGER NOT NULL                        -- ~position, to detect corruption
);

-- The identity of this node, in one row.
CREATE TABLE node(
    one INTEGER PRIMARY KEY CHECK(one = 1),          -- always 1
    cluster TEXT NOT NULL,                           -- the cluster name
    name TEXT NOT NULL,                              -- the node name
    member_id INTEGER NOT NULL,                      -- its member ID
    cluster_id INTEGER NOT NULL,                     -- 0 until the node joins a cluster
    boot_number INTEGER NOT NULL                     -- number of times the node has started
);

-- All entries, from log_rows and log_blocks. Every query is a full scan.
-- VIEW log: id, group_id, idx, term, type, origin, request_id, op, key_size, crc, data

-- The entries with names for their types and operations. Queries for recent entries are fast.
-- VIEW log_readable: group_id, idx, term, type, op, key, size, origin_hex, request_hex

-- The identity of the node and the Raft state of each group.
-- VIEW status: group_id, cluster, name, member_id_hex, cluster_id_hex, boot_number, current_term, voted_for_hex,
--     leader_id_hex, is_leader, first_index, last_log_index, last_log_term, commit_index, persist_seq, may_vote,
--     kv_generation


-- ==== kv.db, format 7 (PRAGMA user_version) ====
-- The keys of one Raft group with their history, and its leases, members and system rows.
-- A change is one integer: the revision is change >> 20, and the order within it change & 1048575.
-- A `checksum` column covers the preceding columns, so a row edited by hand is treated as corrupt.

-- The newest state of each key. A deleted key stays until a compaction removes it.
CREATE TABLE current(
    key BLOB PRIMARY KEY,                            -- the key
    change INTEGER NOT NULL,                         -- its newest row in `history`, which has the value
    create_revision INTEGER NOT NULL,                -- the revision that created the key; 0 if it is deleted
    version INTEGER NOT NULL,                        -- the number of puts since then; 0 if it is deleted
    lease INTEGER NOT NULL,                          -- the id of its lease; 0: none
    depth INTEGER NOT NULL,                          -- counts its changes; a large deletion restarts the count
    deleted INTEGER NOT NULL,                        -- its newest change is a deletion
    checksum INTEGER                                 -- of this row
) WITHOUT ROWID;

-- Index of keys by lease.
CREATE INDEX current_lease ON current(lease) WHERE lease <> 0;

-- Future members, which are known only by their peer address (`member add`).
CREATE TABLE declared_members(
    position INTEGER PRIMARY KEY,                    -- the position in the list, from 1
    member_id INTEGER NOT NULL UNIQUE,               -- the id that `member add` has returned
    peer TEXT NOT NULL,                              -- its peer address
    learner INTEGER NOT NULL                         -- it was added as a learner
);

-- Each change of a key since the last compaction, and the state before. Read the view `history`.
CREATE TABLE history_rows(
    change INTEGER PRIMARY KEY,                      -- the revision, and the order within it
    key BLOB NOT NULL,                               -- the key
    create_revision INTEGER NOT NULL,                -- the revision that created the key; 0 in a deletion
    version INTEGER NOT NULL,                        -- the number of puts since then; 0 in a deletion
    lease INTEGER NOT NULL,                          -- the id of its lease; 0: none
    deleted INTEGER NOT NULL,                        -- this change is a deletion
    previous_change INTEGER NOT NULL,                -- the key's change before this one; 0: none
    jump_change INTEGER NOT NULL,                    -- an older change of the key, to speed up historical reads; 0: none
    value BLOB NOT NULL,                             -- the value, possibly without its tail
    checksum INTEGER,                                -- of this row, with the whole value
    has_tail INTEGER DEFAULT 0                       -- history_tails has the end of the value
);

-- The tails of values that were split to fill pages (docs/decisions/0016-tails-of-values.md).
CREATE TABLE history_tails(
    change INTEGER PRIMARY KEY,                      -- the row in history_rows
    tail BLOB NOT NULL                               -- the last bytes of its value
);

-- The leases. The keys of a lease have its id in current.lease. Only group 0 has authoritative times.
CREATE TABLE leases(
    lease_id INTEGER PRIMARY KEY,                    -- the id of the lease
    ttl_s INTEGER NOT NULL,                          -- how long it lasts without a keepalive
    deadline_us INTEGER NOT NULL,                    -- when it expires
    granted_us INTEGER NOT NULL,                     -- when it was granted
    checksum INTEGER                                 -- of this row
);

-- The members of the group, as of meta.applied_index.
CREATE TABLE members(
    position INTEGER PRIMARY KEY,                    -- the position in the list, from 1
    member_id INTEGER NOT NULL UNIQUE,               -- the id of the member
    name TEXT NOT NULL,                              -- the name of its node
    peer TEXT NOT NULL,                              -- its peer address
    client TEXT NOT NULL,                            -- its client address
    voter_incoming INTEGER NOT NULL,                 -- it votes in the new configuration
    voter_outgoing INTEGER NOT NULL,                 -- it votes in the old one; differs only during a change
    leaving INTEGER NOT NULL DEFAULT 0,              -- it is being removed
    added_as INTEGER NOT NULL DEFAULT 0,             -- the id under which it was declared; 0: none
    draining INTEGER NOT NULL DEFAULT 0,             -- an operator has drained it
    zone TEXT NOT NULL DEFAULT '',                   -- its zone; empty: none
    leader_priority INTEGER NOT NULL DEFAULT 1,      -- the leader priority from its configuration
    joined_as INTEGER NOT NULL DEFAULT 0             -- its node's id before it took the declared one; 0: none
);

-- File metadata, in one row. It is written in the same transaction as the data.
CREATE TABLE meta(
    one INTEGER PRIMARY KEY CHECK(one = 1),          -- always 1
    applied_index INTEGER NOT NULL,                  -- the last log entry applied to this file
    applied_term INTEGER NOT NULL,                   -- the term of that entry
    revision INTEGER NOT NULL,                       -- the newest revision; 1 in an empty store
    compact_revision INTEGER NOT NULL,               -- older revisions cannot be read; 0: never compacted
    cluster_id INTEGER NOT NULL,                     -- 0: the file belongs to no cluster yet
    cluster_time_us INTEGER NOT NULL DEFAULT 0,      -- the latest timestamp of an applied entry
    compact_progress INTEGER NOT NULL DEFAULT 0,     -- compaction has removed rows up to this change
    digest INTEGER NOT NULL DEFAULT 0,               -- a digest of all changes, which members compare
    lease_count INTEGER NOT NULL DEFAULT 0,          -- the number of rows in `leases`
    system_count INTEGER NOT NULL DEFAULT 0,         -- the number of rows in `system`
    lacks_checksums INTEGER NOT NULL DEFAULT 0,      -- rows from before format 5 may have no checksum yet
    members_checksum INTEGER NOT NULL DEFAULT 0,     -- covers the three membership tables, and `wish`
    checksum INTEGER                                 -- of this row
);

-- The partition map, for operators. Only group 0 has rows. holdfast reads the system row `map`.
CREATE TABLE partitions(
    position INTEGER PRIMARY KEY,                    -- the position in key order, from 0
    name TEXT NOT NULL,                              -- the name of the partition
    group_id INTEGER NOT NULL,                       -- the Raft group that has its keys
    first_key BLOB NOT NULL,                         -- start of the range (inclusive)
    end_key BLOB NOT NULL,                           -- end of the range (exclusive); empty: unbounded
    voters INTEGER NOT NULL,                         -- how many of its replicas vote; 0: as in the cluster
    nodes TEXT NOT NULL,                             -- the nodes that may have its replicas; empty: any
    replicas INTEGER NOT NULL DEFAULT 0              -- replica count for automatic placement; 0: not automatic
);

-- Removed members, which cannot rejoin.
CREATE TABLE removed_members(
    position INTEGER PRIMARY KEY,                    -- the position in the list, from 1
    member_id INTEGER NOT NULL UNIQUE                -- the id of the former member
);

-- Group state other than keys: users and roles, partitions, revision timestamps, and idempotency receipts.
CREATE TABLE system(
    name BLOB PRIMARY KEY,                           -- one of the names in include/system_rows.h
    value BLOB NOT NULL,                             -- depends on the name
    checksum INTEGER                                 -- of this row
) WITHOUT ROWID;

-- The membership policy, in one row.
CREATE TABLE wish(
    one INTEGER PRIMARY KEY CHECK(one = 1),          -- always 1
    voters INTEGER NOT NULL,                         -- target voter count; 0: automatic
    heal_after_s INTEGER NOT NULL,                   -- downtime before a voter is replaced; 0: never
    paused INTEGER NOT NULL,                         -- the autopilot is paused
    remove_after_s INTEGER NOT NULL DEFAULT 0        -- downtime before a learner is removed; 0: only to free a slot
);

-- The rows of history_rows with their whole values.
-- VIEW history: change, key, create_revision, version, lease, deleted, previous_change, jump_change, value, checksum

-- The changes of the keys that the group serves.
-- VIEW history_readable: revision, sub, key, event, value, create_revision, version, lease_hex, change,
--     previous_change, note

-- The rows of history_readable with their times. Only group 0 knows these.
-- VIEW history_times: time_utc, revision, sub, key, event, value, create_revision, version, lease_hex, change,
--     previous_change, note

-- The current keys that the group serves, with their values.
-- VIEW kv_readable: key, value, create_revision, mod_revision, version, lease_hex, note

-- The leases, with their remaining TTL.
-- VIEW leases_readable: lease_hex, ttl_s, left_s, key_count, note

-- The members with their roles.
-- VIEW members_readable: name, member_id_hex, peer, client, role

-- The partitions.
-- VIEW partitions_readable: name, group_id, first_key, end_key, voters, nodes

-- The range of keys that the group serves. It has no row in a cluster without partitions.
-- VIEW ranges_readable: first_key, end_key

-- The permissions of each role.
-- VIEW roles_readable: name, access, key, range_end

-- The position of the file in the log, and its revisions.
-- VIEW status: cluster_id_hex, applied_index, applied_term, revision, compact_revision, member_count, note

-- The system rows, without users, times and receipts.
-- VIEW system_readable: name, value

-- Revision timestamps (docs/decisions/0160-times-of-revisions.md).
-- VIEW times_readable: revision, time_utc, time_ms

-- The users with their roles, without password hashes.
-- VIEW users_readable: name, roles, has_password
