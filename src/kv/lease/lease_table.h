/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_table.h: all leases in memory, found by id and queued by deadline, each with its keys. A key belongs to one
 * lease at most, so one hash of keys serves all leases.
 *
 * In: the grants, renewals, revokes and writes that lease.c applies, and the leases that kv.db held at start. Out:
 * leases by id, leases that are due, the keys of a lease in order, and which leases changed since the last sealing, for
 * kv.db.
 *
 * The queue is lazy. A renewal only changes the lease's deadline, which never falls. Its place in the queue still
 * belongs to an earlier deadline, and is corrected when that time has come. So a renewal costs one look-up, and a lease
 * moves in the queue once per TTL, however often it is renewed.
 *
 * Invariants
 *  1. A lease is either in the queue or *taken*: returned as due, and not yet ended or renewed. Whether a lease is
 *     taken concerns only this node and changes nothing that clients or other nodes can see.
 *  2. The queue's time for a lease is never later than its end (lease_table_end_us).
 *  3. A key is in the hash exactly if it is in the tree of the one lease that it refers to.
 *  4. `changed` contains every lease whose row in kv.db may differ from the table.
 */
#ifndef HOLDFAST_KV_LEASE_TABLE_H
#define HOLDFAST_KV_LEASE_TABLE_H

#include "base/deadlines.h"
#include "base/hash_table.h"
#include "key_spans.h"
#include "shared_lease.h"

struct lease_key {
    struct hash_link link;
    struct lease *lease;
    struct lease_key *left, *right; /* the keys of a lease are a treap: ordered by key, and a heap by `hash` */
    uint32_t hash;
    uint32_t size;
    uint8_t bytes[];
};

/* One lease. Other files only read it and change it through the functions below. */
struct lease {
    struct hash_link link;
    int64_t id;
    int64_t ttl_s;
    uint64_t deadline_us;   /* cluster time */
    uint64_t granted_us;    /* cluster time, for operators */
    struct lease_key *keys; /* the root */
    size_t key_count;
    struct deadline due; /* in lease_table.queue or lease_table.taken */
    uint64_t key_bytes;  /* the size of all its keys */
    uint32_t holds;      /* lease_table_hold */
    bool taken;
    bool changed; /* the lease is in lease_table.changed */
};

struct lease_table {
    struct hash_table leases, keys;
    struct deadlines queue;
    struct deadlines taken; /* only a set: all times are 0 */
    int64_t *changed;       /* ids; some may be gone, some may appear twice */
    size_t changed_count, changed_capacity;
    uint64_t changes_digest; /* of the leases that the present entry has marked (kv/digest.h) */
    uint64_t grants_digest;  /* of the ids and TTLs of all leases, in any order */
    uint64_t takeover_us;    /* see lease.h; 0: none; LEASE_TAKEOVER_UNKNOWN: the term has no stamp yet */
    bool has_shared;         /* the group's feature level knows shared leases */
};

#define LEASE_TAKEOVER_UNKNOWN UINT64_MAX
#define LEASE_GRACE_MAX_US     UINT64_C(30000000)
#define LEASES_MAX             ((size_t)1 << 24) /* the state machine refuses more (lease.c) */

void lease_table_init(struct lease_table *t);
void lease_table_free(struct lease_table *t);

/* NULL: no such lease. Borrowed until the lease is removed. */
struct lease *lease_table_find(const struct lease_table *t, int64_t id);
/* Adds a lease. No lease has this id, and there are fewer than LEASES_MAX. The new lease is not marked as changed. */
struct lease *lease_table_add(struct lease_table *t, int64_t id, int64_t ttl_s, uint64_t deadline_us,
                              uint64_t granted_us);
/* Sets a later or equal deadline. A taken lease returns to the queue. */
void lease_table_renew(struct lease_table *t, struct lease *lease, uint64_t deadline_us);
/* Whether the id is that of a shared lease (shared_lease.h), which need not exist. */
bool lease_table_is_shared(const struct lease_table *t, int64_t id);
/* The grace (lease.h) lasts until this cluster time, which is not after the deadline. */
uint64_t lease_table_grace_until_us(const struct lease *lease);
/* The deadline, or the later one that the lease has if it was renewed within its grace, at renewed_us at the latest. */
uint64_t lease_table_deadline_us(const struct lease_table *t, const struct lease *lease, uint64_t renewed_us);
/* From this cluster time on the lease may expire. */
uint64_t lease_table_end_us(const struct lease_table *t, const struct lease *lease);
/* Removes the lease and detaches its keys. */
void lease_table_remove(struct lease_table *t, struct lease **lease);
/* Lets the lease and its keys outlive lease_table_remove, which must follow, so that the holder can detach the keys in
 * slices. The table no longer finds the lease by its id. The last lease_table_let_go frees it. */
struct lease *lease_table_hold(struct lease *lease);
void lease_table_let_go(struct lease_table *t, struct lease **lease);
/* Marks the lease's row in kv.db as outdated. */
void lease_table_mark(struct lease_table *t, struct lease *lease);

/* Attaches the key to this lease and detaches it from any other; NULL: only detaches it. The key is copied. */
void lease_table_attach(struct lease_table *t, struct lease *lease, struct view key);
/* The lease that the key is attached to; NULL: none. */
struct lease *lease_table_of_key(const struct lease_table *t, struct view key);
/* The key_count keys of a lease, in key order. The caller frees the array with mem_free. The views are borrowed until
 * the lease's keys change. */
struct view *lease_table_keys(const struct lease *lease);
/* The first key of the lease that is not before `from`; empty: there is none. Borrowed as above. */
struct view lease_table_key_from(const struct lease *lease, struct view from);
/* The first key of the lease that is in none of the spans; empty: there is none. Borrowed as above. It takes one search
 * for each span that has keys of the lease. */
struct view lease_table_key_outside(const struct lease *lease, const struct key_spans *spans);
/* As lease_table_key_outside, for a key of any lease. */
struct view lease_table_any_key_outside(const struct lease_table *t, const struct key_spans *spans);

/*
 * Takes leases out of the queue whose end is at or before time_us. It takes none while the takeover is unknown.
 *
 * looks_max  entries of the queue looked at. A lease with a later deadline than its place says is only moved
 * out        room for count_max; the leases are borrowed as from lease_table_find
 *
 * Returns how many leases it took. If looks_max was used up, the next call may find more.
 */
size_t lease_table_take_due(struct lease_table *t, uint64_t time_us, size_t looks_max, struct lease **out,
                            size_t count_max);
/* Returns all taken leases to the queue, because the proposals to end them may have been lost. */
void lease_table_untake(struct lease_table *t);

/* One line of a list of leases. The list stays valid when leases are removed. */
struct lease_line {
    uint64_t deadline_us;
    int64_t id;
};

/* All leases, lease_table.leases.count of them, as a heap for lease_lines_pop. The caller frees the array. */
struct lease_line *lease_table_lines(const struct lease_table *t);
/* Removes and returns the first by deadline, then id. Only while *count > 0. */
struct lease_line lease_lines_pop(struct lease_line *lines, size_t *count);

/* Asserts the invariants; walks everything. */
void lease_table_check(const struct lease_table *t);

#endif
