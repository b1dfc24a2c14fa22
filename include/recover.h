/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover.h: turns one member's data directory into a cluster of that member alone, after a quorum was lost for good.
 * It works offline: the caller has locked the data directory (data_dir_take), and no daemon uses it.
 *
 * The new cluster keeps the whole log of this node, including entries that were never acknowledged. Acknowledged writes
 * after its last entry are lost, if only the other members had them. One disk alone cannot tell whether there were any,
 * so the revision always jumps (revision_jump.h).
 *
 * The new cluster has a new id, so a former member that comes back with its old disk is refused, and the two clusters
 * never mix. The ids of the former members and of the old cluster are in the list of removed ones. The new
 * configuration and the jump are log entries with a term above all terms that this node knows. So tables, followers and
 * readers learn them like any other. The node has not voted in that term, so it starts dormant (rival.h).
 *
 * The log is not cut at the known commit index, because that index lags and acknowledged writes would be lost. Recovery
 * is a command of holdfastctl and no flag of the daemon, because a flag would stay in a unit file and apply again at
 * the next start. Only holdfast-etcd has such a flag, because etcd's runbooks need it.
 *
 * Invariants
 *  1. recover_look changes nothing that a normal start would not change. (It counts as a start, and it records a
 *     damaged log as damaged.)
 *  2. recover_force is one transaction of raft.db, and its mark. After a crash there is the old state or the new one.
 *  3. recover_force changes nothing while a member that it would give up still runs.
 */
#ifndef HOLDFAST_RECOVER_H
#define HOLDFAST_RECOVER_H

#include "config.h"
#include "data_dir.h"
#include "log_db.h"
#include "revision_jump.h"

struct recover;

/* A node that the recovery gives up: another member, or an address from the configuration file. */
struct recover_asked {
    char name[MEMBER_NAME_MAX + 1]; /* "": an address of `join` */
    char address[MEMBER_ADDRESS_MAX + 1];
    bool runs;        /* it has data, or has not shown that it has none */
    char answer[128]; /* for the operator */
};

#define RECOVER_ASKED_MAX (2 * MEMBERS_MAX + CONFIG_JOIN_MAX)

struct recover_found {
    struct node_identity identity;
    struct kv_meta kv;
    uint64_t current_term;
    uint64_t first_index, last_index, last_term; /* first_index > last_index: the log is empty */
    uint64_t committed_index;                    /* entries up to here are committed; later ones may be */
    bool damaged;                                /* the disk lost acknowledged data ... */
    char damage_text[DAMAGE_TEXT_MAX];           /* ... "" if an earlier start found the damage */
    struct configuration configuration;          /* the newest one in the log */
    size_t own_index;                            /* index of this node in the configuration */
    int64_t new_revision;                        /* with which the recovered cluster begins */
    size_t asked_count;                          /* 0 before recover_ask */
    struct recover_asked asked[RECOVER_ASKED_MAX];
};

/*
 * Reads the data directory.
 *
 * cluster, node  names from the configuration file
 * now_ms, seed   this machine's clock and a random ID, as for revision_jump
 *
 * ERR_NO_CLUSTER: this node has not joined one. ERR_NOT_FOUND: it is no longer a member. ERR_UNIMPLEMENTED: the cluster
 * has several partitions. Other errors are those of log_db_open and kv_writer_open.
 */
MUST_USE enum err recover_look(const char *data_dir, const char *cluster, const char *node, uint32_t group,
                               int64_t now_ms, uint64_t seed, struct recover **out, struct problem *problem);
const struct recover_found *recover_found(const struct recover *r);
/* Whether this node is the only member already. */
bool recover_is_alone(const struct recover *r);

/* Asks the nodes that the recovery would give up whether they run, which may take some seconds for each. A
 * deliberate second cluster (former_members.h) asks only those that it lists. config: borrowed until recover_close.
 * ERR_IO, ERR_CONFIG: the files of peer_tls are unusable. */
MUST_USE enum err recover_ask(struct recover *r, const struct config *config, struct problem *problem);
/* After recover_ask. ERR_UNHEALTHY: some of those nodes still run, and `problem` says what to do. */
MUST_USE enum err recover_check_gone(const struct recover *r, struct problem *problem);

/*
 * Makes the new cluster. Call recover_ask first.
 *
 * own         the new addresses of this node; name and id stay those of the data directory
 * cluster_id  new, random, never 0
 * out         the new configuration
 *
 * As recover_check_gone; ERR_IO, ERR_DISK_FULL, ERR_BUSY_FILE (another program has locked raft.db).
 */
MUST_USE enum err recover_force(struct recover *r, const struct config_member *own, uint64_t cluster_id,
                                struct configuration *out, struct problem *problem);

/*
 * Raises the revision of a cluster's only member before it starts. The cluster keeps its id, and may have partitions.
 *
 * lost_writes  the log is damaged, and the node goes on with what it has. Otherwise the cluster is dormant. Another
 *              restore may have served since this one jumped, so the jump is repeated with the present time
 * revision     out: the new one; 0: it stays, as after a migration from etcd
 *
 * If the node accepts JWTs, it also raises the revision of the users, which empties the log (auth_jump.h). Only an
 * external issuer's tokens need that. It is done here, because the next start repeats it after a crash.
 *
 * now_ms and seed are as for recover_look. Errors are those of recover_look and recover_force.
 */
MUST_USE enum err recover_jump(const struct config *config, bool lost_writes, int64_t now_ms, uint64_t seed,
                               int64_t *revision, struct problem *problem);

void recover_close(struct recover **r); /* NULL is fine */

#endif
