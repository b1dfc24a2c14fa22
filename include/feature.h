/* SPDX-License-Identifier: Apache-2.0 */
/*
 * feature.h: the features that a version of holdfast understands, as one number, and the features that a cluster may
 * use.
 *
 * While a cluster is upgraded node by node, different versions run side by side. A node of an older version cannot
 * apply a log entry, read a message or open a file that a newer version has added. So every such addition has a feature
 * level:
 *
 *   1. Each node announces the newest level that it understands when it connects (struct peer_hello).
 *   2. A cluster starts at the level that all its first members understand. Once every member has announced a higher
 *      level, the leader writes it into the configuration (membership.h), an entry of the log. It does so after an hour
 *      (membership.finish_upgrade_after_s), or as soon as a request needs the level. A request that needs more than
 *      every member has announced is refused (ERR_NOT_AGREED).
 *   3. The level never falls. Once the entry is in a node's log, that node refuses connections to nodes that understand
 *      less, and older versions refuse its files. Until then every node can go back to the older version.
 *   4. A node connects only to the previous release and later ones, so all its peers understand FEATURE_LEVEL_OLDEST.
 *      Stored data may have a lower level. A leader of this release raises it at once, so commands are proposed without
 *      asking for it. A leader of the previous release refuses them while it cannot raise it (docs/upgrading.md).
 *
 * How to add an operation, a message or a table: docs/changing.md, "Backward compatibility and feature levels".
 */
#ifndef HOLDFAST_FEATURE_H
#define HOLDFAST_FEATURE_H

#include "base.h"
#include "membership.h"

/* One level for each release that added something that the release before cannot read. */
enum feature_level {
    FEATURE_LEVEL_0_1 = 0,
    FEATURE_LEVEL_0_2 = 1,
    FEATURE_LEVEL_PARTITIONS = 2, /* also of 0.2: system rows, and with them partitions (partition.h) */
    FEATURE_LEVEL_0_3 = 3,
    FEATURE_LEVEL_0_4 = 4, /* also of 0.5 */
    FEATURE_LEVEL_0_6 = 5,
};
/* A node announces this level. */
#define FEATURE_LEVEL_NEWEST FEATURE_LEVEL_0_6
/* The previous release, which is the oldest one that may be a peer, and its level. */
#define RELEASE_OLDEST       "0.5"
#define FEATURE_LEVEL_OLDEST FEATURE_LEVEL_0_4

#define RELEASE_TEXT_MAX 31 /* of a version such as "0.2.0", as a node announces it */

/* The first release that understands the level, for operators: "0.2". For a level that this table does not have: "a
 * newer one". */
const char *feature_level_release(unsigned level);

#define UPGRADE_REASON_MAX 192

/* The progress of an upgrade, for operators. */
struct upgrade_report {
    unsigned feature_level;  /* in use */
    unsigned possible_level; /* from the leader: every member understands this level */
    /* from the leader: the cluster uses the possible level after this time at the latest */
    uint64_t raises_in_us;
    char waits_for[UPGRADE_REASON_MAX]; /* from the leader: what delays a higher level, and what to do; "": nothing */
    size_t member_count;                /* members whose version this node knows */
    struct {
        uint64_t id;
        char release[RELEASE_TEXT_MAX + 1];
    } members[MEMBERS_MAX];
};

#endif
