/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command.h: the commands that clients send to the replicated store, as stored in the log, and the results of commands
 * and queries.
 *
 * The encoding is flat and versioned, and all numbers are little-endian:
 *
 *   byte 0         format
 *   byte 1         operation
 *   bytes 2-3      flags
 *   bytes 4-7      size of the key
 *   bytes 8-11     size of the second field
 *   bytes 12-19    a number (lease, revision or lease id)
 *   then           the key, then the second field
 *
 * The positions are fixed so that the views of raft.db can show operation and first key with the standard sqlite3
 * program, which cannot decode protobuf.
 *
 *   op                    format  number    key            second field
 *   PUT                   1       lease     the key        value
 *   DELETE_RANGE          1       0         first key      range_end
 *   TXN                   2       0         first key (1)  body, txn_body.h (6)
 *   COMPACT               2       revision  empty          empty
 *   LEASE_GRANT           2       lease id  empty          stamp u64, ttl_s i64 (7)
 *   LEASE_REVOKE          2       lease id  empty          empty (4)
 *   LEASE_KEEPALIVE       2       0         empty          stamp u64, lease ids i64 each, at least one
 *   LEASE_EXPIRE          2       lease id  empty          stamp u64, deadline_us u64
 *   CLOCK                 2       0         empty          stamp u64
 *   AT                    4       revision  empty          an encoded command (2)
 *   MAP                   4       version   empty          the new partition map
 *   BOUND                 4       revision  empty          empty
 *   LEADER                4       group     empty          term u64
 *   PREPARE               4       0         empty          two_phase.h (3)
 *   DECIDE                4       0         empty          two_phase.h (3)
 *   FINISH                4       0         empty          two_phase.h (3)
 *   RESOLVE               4       commit id empty          empty (3)
 *   TRANSFER              4       transfer  empty          transfer.h (3)
 *   LEASE_JOIN            4       lease id  empty          group u32 (3)
 *   LEASE_COUNT           4       lease id  empty          revision of JOIN u64 (3)
 *   DONE                  4       commit id empty          empty (3)
 *   TIME                  5       revision  empty          time_ms i64 (5)
 *   BACKUP                5       service   empty          stamp u64, a backup_call (backup_report.h)
 *   RECOVERY              7       recovery  empty          recovery.h
 *   AUTH                  4       0         empty          a change of users or roles, auth.h (4)
 *   CHECKED               4       revision  empty          an encoded command (2)
 *   (1) the first key anywhere in the transaction; only for operators who read raft.db
 *   (2) of any operation but AT and CHECKED, with its own stamp
 *   (3) for work of several groups; always inside AT
 *   (4) with COMMAND_FORM_0_3 the format is 5, and a revocation has the keys that it may delete (key_spans.h).
 *       With COMMAND_FORM_0_4 the format of AUTH is 6
 *   (5) with COMMAND_FORM_0_4 the format is 6, the flags may tell of a jump of the clock, and the leader's cluster time
 *   u64 comes first
 *   (6) with COMMAND_FORM_0_4 the format is 6, the name of a receipt comes first (receipt.h), and a put may have
 *       COMMAND_ADD. PREPARE, DECIDE and TRANSFER have this flag and format if they carry receipts
 *   (7) with COMMAND_FORM_0_4 the format is 6, and the state machine chooses a shared lease (shared_lease.h). The
 *       number is the group of the key that needs it
 *
 * In a cluster with partitions, several Raft groups share one order of revisions. There, AT contains each command that
 * may change keys, and says which revision its changes have. A command without AT has the revision after the store's
 * own. The group's leader writes the revision into the encoded command when it appends the entry. Until then
 * the number is the proposer's checked_index, as in struct query.
 *
 * Each operation has its own format number. A node that is too old for an operation then refuses it as written by a
 * newer version, instead of applying something else than the other nodes. The stamp is the leader's cluster time when
 * it appends the command, and 0 until then. It is always at COMMAND_STAMP_AT, so that the leader can write it without
 * decoding.
 */
#ifndef HOLDFAST_COMMAND_H
#define HOLDFAST_COMMAND_H

#include "base.h"
#include "receipt.h"
#include "txn_body.h"

#define COMMAND_FORMAT       7 /* the newest known format */
#define COMMAND_FORMAT_0_1   2 /* the newest format of holdfast 0.1 */
#define COMMAND_HEADER_BYTES 20
#define COMMAND_NUMBER_AT    12
#define COMMAND_STAMP_AT     COMMAND_HEADER_BYTES
#define COMMAND_STAMP_BYTES  8

enum command_op {
    COMMAND_PUT = 1,
    COMMAND_DELETE_RANGE = 2,
    COMMAND_TXN = 3,
    COMMAND_COMPACT = 4,
    COMMAND_LEASE_GRANT = 5,
    COMMAND_LEASE_REVOKE = 6,
    COMMAND_LEASE_KEEPALIVE = 7,
    COMMAND_LEASE_EXPIRE = 8,
    COMMAND_CLOCK = 9,
    COMMAND_AT = 10,     /* carries out another command at a revision from the sequencer */
    COMMAND_MAP = 11,    /* replaces the partition map of this version */
    COMMAND_BOUND = 12,  /* the sequencer may give out revisions up to this one */
    COMMAND_LEADER = 13, /* the group has a leader in this term, which may ask the sequencer */
    /* two-phase commit: two_phase.h */
    COMMAND_PREPARE = 14,
    COMMAND_DECIDE = 15,
    COMMAND_FINISH = 16,
    COMMAND_RESOLVE = 17,
    COMMAND_TRANSFER = 18, /* a step of a split or merge: transfer.h */
    COMMAND_LEASE_JOIN = 19,
    COMMAND_LEASE_COUNT = 20,
    COMMAND_DONE = 21,
    COMMAND_TIME = 22,     /* the cluster had this revision at this time of day */
    COMMAND_BACKUP = 23,   /* a backup service becomes or stays the active one */
    COMMAND_RECOVERY = 24, /* a step of a recovery from quorum loss: recovery.h */
    /* users and roles: auth.h */
    COMMAND_AUTH = 40,
    COMMAND_CHECKED = 41, /* carries out another command that this revision of the users and roles allowed */
};

/* How the other parts treat an operation. The table `shapes` in command.c has the rules of each. */
enum command_rule {
    OP_RULE_REVISION = 1, /* with partitions it needs a revision from the sequencer, so it must be inside AT */
    OP_RULE_RIGHTS = 2,   /* only clients send it. While authentication is on, it must be inside CHECKED or AT */
    OP_RULE_REFUSED = 4,  /* a prepared group refuses it with ERR_PREPARED (two_phase.h) */
    OP_RULE_BLOCKED = 8,  /* after a PREPARE, the leader keeps it back until the FINISH (raft_revisions.c) */
    OP_RULE_KEY = 16,     /* a group refuses it unless the group serves its key ... */
    OP_RULE_RANGE = 32,   /* ... or all keys from its key to its range_end */
    /* It comes often and its client needs no present revision, so a client actor does not put it into AT. */
    OP_RULE_NO_AT = 64,
};

enum command_flag {
    COMMAND_PREV_KV = 1,      /* put, delete: the answer contains the previous key-value pairs */
    COMMAND_IGNORE_VALUE = 2, /* put: keep the old value (the key must exist) */
    COMMAND_IGNORE_LEASE = 4, /* put: keep the old lease (the key must exist) */
    COMMAND_PHYSICAL = 8,     /* compact: answer when the rows are gone from this node's file */
    COMMAND_GROWS = 16,       /* prepare, decide: the transaction may make the store larger (command_grows) */
    COMMAND_WIDE = 32,      /* revoke, expire, decide, inside AT: a lease has more keys than one revision can number */
    COMMAND_FORM_0_3 = 64,  /* revoke, auth: the second field has the form of holdfast 0.3, and the format is 5 */
    COMMAND_RESIGN = 128,   /* backup: another service may take over at once */
    COMMAND_FORM_0_4 = 256, /* the command has the form of holdfast 0.4, and the format is 6 */
    /* time, with COMMAND_FORM_0_4: the cluster's clock has jumped since the mark before */
    COMMAND_JUMPED_FORWARD = 512,
    COMMAND_JUMPED_BACK = 1024,
    COMMAND_ADD = 2048, /* put in a txn: add the value to the key's (kv/write/counter.h) */
};

/* A command with COMMAND_WIDE takes this many revisions, of which its AT names the last. No other write or read gets
 * one of them. */
#define COMMAND_WIDE_REVISIONS 1024

/* Members that an operation does not use are ignored. */
struct command {
    enum command_op op;
    uint16_t flags;
    union { /* one place in the encoding, with a name for each operation */
        int64_t number;
        int64_t lease;       /* put: 0 = none */
        int64_t revision;    /* compact, at (0: not given yet), bound, time */
        int64_t lease_id;    /* grant (never 0: the node that took the request has drawn it), revoke, expire */
        int64_t version;     /* map: of the one that it replaces; 0: there is none */
        int64_t group;       /* leader, grant of a shared lease */
        uint64_t service_id; /* backup */
    };
    struct view key; /* put, delete range, txn */
    union {          /* the second field, if it consists of bytes */
        struct view second;
        struct view value;     /* put */
        struct view range_end; /* delete range; as in etcd: empty = one key, one 0x00 byte = to the end */
        struct view body;      /* txn */
        struct view ids;       /* keepalive: 8 bytes each, command_id_at */
        struct view inner;     /* at: an encoded command */
        struct view map;       /* map */
        struct view within;    /* revoke with COMMAND_FORM_0_3 */
        struct view call;      /* backup */
    };
    uint64_t cluster_time_us; /* grant, keepalive, expire, clock, backup, time: the stamp; 0: not stamped yet */
    int64_t ttl_s;            /* grant */
    /* expire: the deadline that the proposer saw; a renewal changes it, and the expiry has no effect */
    uint64_t deadline_us;
    uint64_t term;               /* leader */
    int64_t time_ms;             /* time: since 1970 */
    struct receipt_name receipt; /* txn with COMMAND_FORM_0_4 */
};

/* Size of the encoding in bytes. */
size_t command_size(const struct command *c);
/* Encodes into out[command_size(c)]. */
void command_encode(const struct command *c, uint8_t *out);
/* As command_encode, into new memory that the caller owns. */
struct bytes command_bytes(const struct command *c);
/* Decodes; views point into the input. The body of a txn and the inner command of AT are not decoded. ERR_NEWER_FORMAT,
 * ERR_TRUNCATED, ERR_MALFORMED. */
MUST_USE enum err command_decode(struct view in, struct command *out);
/*
 * The feature level that a node needs to read an encoded command (feature.h). Formats 1 and 2 belong to holdfast 0.1.
 * An operation that a later release adds has the format COMMAND_FORMAT_0_1 + the release's feature level. AT needs what
 * its inner command needs, too.
 */
unsigned command_feature_level(struct view in);
/* Operation and key size of an encoded command, for the plain columns of the log table; 0,0 if it cannot be read. For
 * AT, those of the inner command. */
void command_peek(struct view in, uint8_t *op, uint32_t *key_size);
/* Writes the stamp into an encoded command that has room for one, also inside AT; other commands stay unchanged. Only
 * the leader calls it, for a new entry that was neither sent nor stored yet. */
void command_stamp(uint8_t *encoded, size_t size, uint64_t cluster_time_us);
/* The inner command of an encoded AT or CHECKED; otherwise the command itself. */
struct view command_innermost(struct view in);
/* Whether the rule holds for the operation. `op` may be any byte; an unknown operation has no rule. */
bool command_has_rule(unsigned op, enum command_rule rule);
/* An encoded command inside AT, for a proposal. */
struct bytes command_at(struct view inner, uint64_t checked_index);
/* The checked_index of a proposal that has no revision yet; 0 if it is no AT. */
uint64_t command_checked_index(struct view in);
/* Whether the leader must give a revision to this encoded command: it is AT. */
bool command_takes_revision(struct view in);
/* How many revisions the encoded command takes: 0, 1 or COMMAND_WIDE_REVISIONS. A compaction changes no key, so it
 * takes none. Its AT names the next revision, which the next write still gets. */
uint32_t command_revision_count(struct view in);
/* Writes the revision into such a command; other commands stay unchanged. For the leader, as command_stamp. */
void command_set_revision(uint8_t *encoded, size_t size, int64_t revision);

/* Whether the command may make the store larger: a put, a txn with a put in any branch, or a new lease. A txn or AT
 * whose contents cannot be read counts too. */
bool command_grows(const struct command *c);

/* The lease ids of a keepalive. To build them, append each with buffer_u64. */
static inline size_t command_id_count(const struct command *c)
{
    return c->ids.size / sizeof(uint64_t);
}
int64_t command_id_at(const struct command *c, size_t at); /* at < command_id_count */

/* ---- answers ------------------------------------------------------------------------------------ */

struct key_value {
    struct view key;
    struct view value;
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version;
    int64_t lease;
};

struct result;

/* The answer to one operation of a transaction. */
struct result_response {
    enum txn_op_kind kind;
    struct result *result; /* owned. revision is that of the inner header; 0 for a nested txn, which has none */
};

/* One lease in an answer. */
struct lease_info {
    union {
        int64_t id;
        int64_t group; /* in a list of the groups that may have keys of a lease (kv/group/group_lease.h) */
    };
    /* grant, keepalive: the current ttl; 0: keepalive of a lease that does not exist. time-to-live: whole seconds left;
     * -1: no such lease. */
    int64_t ttl_s;
    int64_t granted_ttl_s; /* time-to-live */
};

/*
 * The state machine's answer to a command or a query. The holder owns it with everything it points to. The chunks back
 * the views in kvs, which are valid until result_free. A new field needs a line in relay_wire.c.
 */
struct result {
    enum err error;
    int64_t revision;         /* of the store when it answered */
    int64_t compact_revision; /* for ERR_COMPACTED; 0 otherwise */
    uint64_t map_version;     /* the partition map with which the group's keys have changed last; 0: no partitions */
    union {
        int64_t physical_revision; /* compact: answer once kv.db has no rows below this revision; 0: at once */
        int64_t hold_revision;     /* QUERY_REVISION: as in the report of the backup service */
    };
    uint64_t applied_index; /* QUERY_REVISION of a replica on this node */
    union {
        int64_t count;           /* range: keys in the range; delete: keys deleted */
        int64_t own_revision;    /* QUERY_REVISION: of the group's last change; `revision` may be a later watermark */
        uint64_t digest;         /* QUERY_BACKUP_STATE */
        uint64_t down_group;     /* ERR_PARTITION_DOWN from the multi actor: the group that is unavailable */
        uint64_t newest_receipt; /* steps of a transfer: the number of the group's newest receipt; 0: it has none */
    };
    bool more;    /* of a range. A part of a txn over several groups: its responses were dropped */
    bool partial; /* range in parts (kv.h): another part follows */
    union {
        int64_t earlier_revision; /* QUERY_REVISION: kv_revision_ago of the query's lookback_ms */
        uint64_t whole_bytes;     /* range in parts: the size of all pairs, as the reader measures them */
    };
    uint64_t pair_bytes;   /* ... and of the largest one */
    uint64_t whole_pairs;  /* ... and how many there are; only if there is another part */
    bool succeeded;        /* txn: all compares held. backup: the service is the active one. Also QUERY_LEASE_RENEW */
    size_t response_count; /* txn: one for each operation of the branch that ran */
    struct result_response *responses;
    size_t lease_count, lease_capacity; /* in the order of the request */
    struct lease_info *leases;
    /*
     * query: the pairs; put with prev_kv: 0 or 1; delete with prev_kv: all deleted; time-to-live: the keys of the lease
     */
    size_t kv_count;
    size_t kv_capacity;
    struct key_value *kvs;
    struct result_chunk *chunks; /* the bytes of the views; a chunk never moves */
    size_t bytes;                /* payload bytes held, including those of responses, for memory limits */
    size_t inner_kv_count;       /* txn: the pairs of all responses, nested ones too */
    /* Of a write: the most that result_memory may become. Beyond it, pairs are left out and `error` is
     * ERR_ANSWER_DROPPED. 0: only the size of a gRPC message limits it. It does not travel between nodes. */
    size_t room;
    struct result *next; /* used only by result.c */
};

struct result *result_create(void);
/* Appends a copy of *kv (without the value if keys_only). */
void result_add(struct result *r, const struct key_value *kv, bool keys_only);
/* The answer to a command or query between nodes, such as a decision of two_phase.h. It travels as the value of the
 * only pair. */
void result_set_message(struct result *r, struct view message);
/* Borrowed from the result, which may be NULL. Empty: it has none. */
struct view result_message(const struct result *r);
void result_add_lease(struct result *r, const struct lease_info *lease);
void result_free(struct result **r);

/* The memory that the pairs take, also those of responses. */
static inline size_t result_memory(const struct result *r)
{
    return r->bytes + (r->kv_count + r->inner_kv_count) * sizeof(r->kvs[0]);
}

#endif
