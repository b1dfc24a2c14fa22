/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_body.h: queries, and the tree of a transaction with its compares and both branches. The API builds the tree from
 * etcd's request. The log carries it encoded, as the second field of COMMAND_TXN or the body of a QUERY_TXN. The state
 * machine decodes and runs it; src/kv/write/txn.c has the rules.
 *
 * The encoding is flat and self-delimiting. All numbers are little-endian; a view is a u32 size and its bytes:
 *
 *   body     u32 compares, u32 success ops, u32 failure ops, then these in that order
 *   compare  u8 result, u8 target, i64 number, key, range_end, value
 *   op       u8 kind, then of a
 *     range         u8 flags (1 serializable, 2 keys_only, 4 count_only), u32 sort order, u32 sort target,
 *                   i64 limit, revision, min_mod, max_mod, min_create, max_create, key, range_end
 *     put           u16 flags of command.h, i64 lease, key, value
 *     delete range  u16 flags of command.h, key, range_end
 *     txn           a body
 *
 * Invariants
 *  1. txn_body_decode accepts exactly what txn_body_encode writes: no trailing bytes, no unknown number.
 *  2. Bodies nest at most TXN_DEPTH_MAX deep, and no function recurses over them.
 */
#ifndef HOLDFAST_TXN_BODY_H
#define HOLDFAST_TXN_BODY_H

#include "base.h"

#define TXN_DEPTH_MAX 128 /* including the outermost; etcd's limit on operations allows no more by default */

/* ---- reads ------------------------------------------------------------------------------------- */

enum sort_order { SORT_NONE = 0, SORT_ASCEND = 1, SORT_DESCEND = 2 };
enum sort_target { SORT_KEY = 0, SORT_VERSION = 1, SORT_CREATE = 2, SORT_MOD = 3, SORT_VALUE = 4 };

enum query_kind {
    QUERY_RANGE = 0, /* etcd's RangeRequest */
    QUERY_TXN,       /* a transaction without puts and deletes: `body` */
    QUERY_LEASE_TTL, /* `lease`, with its keys if want_keys. count_only: further leases in the answer name its groups */
    QUERY_LEASES,    /* all leases, ordered by deadline */
    QUERY_REVISION,  /* reads nothing. The answer's revision is at_revision, its count the store's own revision */
    QUERY_TRANSFER,  /* for a split or merge: `body` (transfer.h) */
    /* Only for group 0. These two are refused with ERR_NOT_AGREED below FEATURE_LEVEL_0_3. */
    /* `limit` marks after `revision`, or the one that was the newest at at_ms. The answer's message has the oldest mark
     * that is kept, and then these. Each is a revision i64, a time of day i64 and a clock_jump u8 (stamp.h). Unless the
     * answer has `succeeded`, at_ms is doubtful, and these are the two nearest marks. */
    QUERY_TIMES,
    /* A digest, and a backup_cluster (backup_report.h) as the message. Unless the digest is known_digest, system rows
     * follow as further pairs, and all leases. */
    QUERY_BACKUP_STATE,
    QUERY_SIZES, /* keys and bytes by folder: sizes.h. */
    /* Keepalives, with ids in `body` as in COMMAND_LEASE_KEEPALIVE, and the same answer. Unless that has `succeeded`,
     * the command must be proposed. Only from FEATURE_LEVEL_0_3 on. */
    QUERY_LEASE_RENEW,
    /* The shared lease for a key of `group` that is put now with `ttl_s`. If the answer has no lease, a grant must be
     * proposed. Only from FEATURE_LEVEL_0_4 on. */
    QUERY_LEASE_SHARED,
};

/* One allocation (query_create), moved from client to raft to apply. A new field needs a line in relay_wire.c. */
struct query {
    enum query_kind kind;
    bool serializable;
    struct view key; /* this field and the following ones are those of a range */
    struct view range_end;
    union {
        int64_t limit;
        uint64_t prefix_size; /* sizes */
        /* txn: refuse with ERR_TOO_COSTLY after so many keys, deleted ones too; 0: no limit. Holdfast 0.5 ignores
         * it. */
        uint64_t keys_max;
        /* lease ttl, lease renew: the stamp of a renewal that the log may lack. lease shared: the leader's present
         * stamp. 0: none. The raft actor sets it. */
        uint64_t renewed_us;
    };
    int64_t revision;
    union {
        int64_t min_mod_revision;
        int64_t now_ms; /* times: by the cluster's clock. The raft actor sets it */
    };
    union {
        int64_t max_mod_revision;
        int64_t group; /* lease shared */
        /* txn: refuse with ERR_ANSWER_TOO_LARGE above this much memory; 0: the node's limit. Holdfast 0.5 ignores
         * it. */
        uint64_t answer_bytes_max;
    };
    int64_t min_create_revision, max_create_revision;
    enum sort_order sort_order; /* from the network: may be any number */
    enum sort_target sort_target;
    union {
        bool keys_only;
        /* lease ttl: answer with the seconds after which the keys are gone, not the whole seconds that are left. */
        bool until_gone;
    };
    union {
        bool count_only;
        bool names_groups;     /* lease ttl: after the lease, the answer lists the groups that may have keys of it */
        bool ignores_prepared; /* revision: do not wait for a two-phase commit; the answer is then no watermark */
    };
    union {
        bool want_keys; /* lease ttl */
        /* range, txn: do not wait for a two-phase commit. The read is refused with ERR_PARTITION_DOWN if that commit
         * may change its keys. Holdfast 0.5 ignores it. */
        bool avoids_prepared;
    };
    union {
        int64_t lease;
        int64_t at_ms;         /* times; 0: none */
        int64_t lookback_ms;   /* revision: for result.earlier_revision */
        uint64_t known_digest; /* backup state */
        uint64_t next_change;  /* sizes */
        int64_t ttl_s;         /* lease shared */
    };
    /* txn: encoded. lease ttl with want_keys: empty, or key_spans.h. Then a group answers only with its first key
     * outside of the spans, and the lease 0 stands for all leases. */
    struct view body;
    /* The leader's cluster time when the read was confirmed; the raft actor sets it. 0 (serializable): use the latest
     * time that this node's state machine knows. */
    uint64_t cluster_time_us;
    /*
     * In a cluster with partitions: read as of this revision of the whole cluster, which the answer then has. The group
     * has made all its changes up to it, and perhaps later ones. 0: read the newest state, at the store's own revision.
     */
    int64_t at_revision;
    /* If a compaction has passed at_revision, read at the store's own revision instead, which is later. Otherwise such
     * a read is refused with ERR_COMPACTED. */
    bool may_be_later;
    /* In a cluster with partitions: the user's rights were checked with the log of group 0 up to this index. If they
     * may have changed after it, a linearizable read is refused with ERR_RIGHTS_CHANGED. 0: it is not refused. */
    uint64_t checked_index;
};

/* A copy in one allocation, with views that point into it; free with mem_free. */
struct query *query_create(const struct query *from);
/* Whether the range leaves out pairs by their revisions. */
bool query_has_filter(const struct query *q);

static inline bool query_reads_keys(const struct query *q)
{
    return q->kind == QUERY_RANGE || q->kind == QUERY_TXN;
}

/* Whether the query does not wait while its group is prepared for a two-phase commit. */
static inline bool query_passes_prepared(const struct query *q)
{
    return query_reads_keys(q) ? q->avoids_prepared : q->kind == QUERY_REVISION && q->ignores_prepared;
}

/* Whether the query needs the leader's present stamp, and no revision (node/consensus/raft_renewals.h). */
static inline bool query_needs_stamp(const struct query *q)
{
    return q->kind == QUERY_LEASE_RENEW || q->kind == QUERY_LEASE_SHARED;
}

static inline bool query_passes_filter(const struct query *q, int64_t mod_revision, int64_t create_revision)
{
    return (q->max_mod_revision == 0 || mod_revision <= q->max_mod_revision) &&
           (q->min_mod_revision == 0 || mod_revision >= q->min_mod_revision) &&
           (q->max_create_revision == 0 || create_revision <= q->max_create_revision) &&
           (q->min_create_revision == 0 || create_revision >= q->min_create_revision);
}

/* Whether the answer may be large. If not, it has at most one key. */
static inline bool query_may_be_large(const struct query *q)
{
    if (q->kind == QUERY_RANGE) {
        return q->range_end.size > 0;
    }
    return q->kind == QUERY_LEASE_TTL ? q->want_keys && q->body.size == 0
                                      : q->kind != QUERY_REVISION && !query_needs_stamp(q);
}

/* ---- transactions ------------------------------------------------------------------------------- */

enum txn_compare_result { TXN_EQUAL = 0, TXN_GREATER = 1, TXN_LESS = 2, TXN_NOT_EQUAL = 3 };
enum txn_compare_target {
    TXN_VERSION = 0,
    TXN_CREATE = 1,
    TXN_MOD = 2,
    TXN_VALUE = 3,
    TXN_LEASE = 4,
};

/* The stored value is the left operand: TXN_GREATER means stored > given. */
struct txn_compare {
    enum txn_compare_result result;
    enum txn_compare_target target;
    struct view key, range_end; /* with range_end: the compare must hold for every key in the range */
    int64_t number;             /* all targets but value */
    struct view value;          /* value */
};

enum txn_op_kind {
    TXN_NONE = 0, /* the request contained an empty operation; txn_body_check refuses it, so it is never encoded */
    TXN_RANGE = 1,
    TXN_PUT = 2,
    TXN_DELETE_RANGE = 3,
    TXN_TXN = 4,
};

struct txn_body;

struct txn_op {
    enum txn_op_kind kind;
    struct query range;     /* range: the members of a RangeRequest */
    uint16_t flags;         /* put, delete range: enum command_flag */
    int64_t lease;          /* put */
    struct view key, value; /* put, delete range */
    struct view range_end;  /* delete range */
    struct txn_body *txn;   /* txn */
};

struct txn_body {
    struct txn_compare *compares;
    size_t compare_count;
    struct txn_op *success;
    size_t success_count;
    struct txn_op *failure;
    size_t failure_count;
};

/* Appends the encoding. The tree is borrowed; its depth is at most TXN_DEPTH_MAX. */
void txn_body_encode(const struct txn_body *body, struct buffer *out);

/*
 * Decodes into a tree in one allocation, freed with one mem_free. Views point into the input. ERR_TRUNCATED,
 * ERR_MALFORMED; ERR_TOO_MANY_OPS: nested deeper than TXN_DEPTH_MAX.
 *
 * The compares of the whole tree lie behind each other in the order of the encoding, from the first compare of the root
 * on. So do all operations, from the root's first success operation on.
 */
MUST_USE enum err txn_body_decode(struct view in, struct txn_body **out);
/* How many compares and operations the whole tree has. */
void txn_body_totals(const struct txn_body *body, size_t *compares, size_t *ops);

/* The first key in the order of the encoding; empty if there is none. */
struct view txn_body_first_key(const struct txn_body *body);
/* No branch has a put or a delete range, so it is answered as a query, without a log entry. */
bool txn_body_is_read_only(const struct txn_body *body);
/* Visits all keys and ranges: those of the compares and of both branches, also in nested transactions. Ends as soon as
 * `test` returns true, and returns whether it has. */
typedef bool txn_keys_fn(void *context, struct view key, struct view range_end);
bool txn_body_any_keys(const struct txn_body *body, txn_keys_fn *test, void *context);
/* A branch has a put, so the transaction may need room. */
bool txn_body_puts(const struct txn_body *body);
/* Every operation of every branch is a serializable range, so it is answered without asking the leader. */
bool txn_body_is_serializable(const struct txn_body *body);

/*
 * Checks what etcd checks before it proposes a request, in its order: the number of operations, empty keys and flags
 * that contradict the fields, then duplicate keys (txn_check.c). ops_max may differ between nodes, so the state machine
 * does not repeat these checks.
 *
 * body     borrowed; may nest deeper than TXN_DEPTH_MAX, and its enums may hold any number
 * ops_max  the greatest length of each of a body's three lists. For a nested body, the longest list of its parent is
 *          subtracted
 *
 * ERR_TOO_MANY_OPS (also: nested too deep), ERR_KEY_EMPTY, ERR_VALUE_PROVIDED, ERR_LEASE_PROVIDED, ERR_INVALID_SORT,
 * ERR_KEY_NOT_FOUND (etcd's answer to an empty operation), ERR_DUPLICATE_KEY, ERR_INVALID_COMPARE.
 */
MUST_USE enum err txn_body_check(const struct txn_body *body, size_t ops_max);

#endif
