/* SPDX-License-Identifier: Apache-2.0 */
/* damage.h: what a node tells operators about damaged replicas, and about the checks that look for them. */
#ifndef HOLDFAST_DAMAGE_H
#define HOLDFAST_DAMAGE_H

#include "store.h"

/* The conditions of a replica, from good to bad. Nodes send each other these numbers. */
enum condition {
    CONDITION_SOUND,
    CONDITION_REPAIRING, /* its kv.db is damaged, and it fetches a copy */
    CONDITION_DISPUTED,  /* it differs from another member, and no majority says which one is right. It still serves */
    CONDITION_STUCK,     /* its kv.db is damaged, and no member has a copy, or the limit of repairs is reached */
};

static inline bool condition_lacks_table(enum condition condition)
{
    return condition == CONDITION_REPAIRING || condition == CONDITION_STUCK;
}

/* Returns the words that complete a sentence whose subject is a replica. */
static inline const char *condition_text(enum condition condition)
{
    static const char *const texts[] = {
        [CONDITION_SOUND] = "is sound",
        [CONDITION_REPAIRING] = "is damaged, and is being repaired",
        [CONDITION_DISPUTED] = "differs from another member's, and no majority decides: see the node's log",
        [CONDITION_STUCK] = "is damaged, and cannot be repaired: see the node's log"};
    return (size_t)condition < ARRAY_COUNT(texts) ? texts[condition] : "is not sound";
}

#define ALARMS_TEXT_MAX 1024

/* The worst replica of one member. The struct has no padding, so that memcmp can compare two alarms. */
struct alarm {
    uint64_t member;
    uint32_t condition; /* enum condition */
    uint32_t group;
};

/* The members with a replica that is not sound, as far as this node has heard. This node comes first. */
struct alarms {
    size_t count;
    struct alarm items[MEMBERS_MAX];
};

/* The checks of one replica. Times are of the node's steady clock; 0: never since its start. */
struct replica_check {
    uint32_t group;
    enum condition condition;
    char reason[DAMAGE_TEXT_MAX]; /* why it is damaged, or was the last time */
    uint64_t repairs;             /* since the replica exists */
    uint64_t started_us, repaired_us;

    bool scan_is_asked;     /* an operator waits for a scan */
    bool scan_failed;       /* the last scan could not read the file */
    bool has_checksums;     /* all rows have a checksum */
    uint32_t scan_permille; /* the progress of the present scan; 1000: no scan is under way */
    uint64_t scanned_us;    /* when the last complete scan ended */

    uint32_t members;     /* the number of the group's members, including this one */
    uint64_t compared_us; /* when a majority last had the same digest */
    bool hash_is_asked;   /* the comparison of all keys waits for a member */
    /* How many members have the same keys as this one, including itself, and how many have other keys. */
    uint32_t hashes_equal, hashes_other;
};

#endif
