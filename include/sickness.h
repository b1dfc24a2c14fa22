/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sickness.h: the rule by which a node that is much worse off than the others *steps aside*. Pure functions, as those
 * of pilot.h. docs/decisions/0190-sick-nodes.md has the reasons.
 *
 * Each node measures its disk and its links, and tells all members these *vitals* (node/cluster/duty_sickness.c). Each
 * node judges only itself, because a node that is cut off cannot be told anything.
 *
 * A node that has stepped aside hands over what it leads, and loses its vote to a standby (pilot.h, placement.h). If it
 * cannot serve well, it also *sends clients away*: it moves clients that know other nodes.
 *
 * Rules
 *  1. A figure counts only if it is several times that of a majority of the voters. So nothing changes if all are slow.
 *  2. Delays that the load of a node or of a link explains do not count.
 *  3. A node steps aside only if a majority of the voters works without it, and only a minority of the members does.
 *     The exception is a node that hears no majority, because it cannot know whether the others have one.
 *  4. A sickness must last for a while before the node steps aside, and must be over for longer before it returns. That
 *     time doubles with each relapse. A node that has returned is not asked to lead for a minute.
 *  5. Raft does not know of this rule. A node that has stepped aside still votes, replicates and answers.
 */
#ifndef HOLDFAST_SICKNESS_H
#define HOLDFAST_SICKNESS_H

#include "base.h"
#include "membership.h"

#define SICKNESS_TEXT_MAX (2 * MEMBER_NAME_MAX + 160)

/* If too many nodes are sick, those with the higher numbers step aside. The numbers travel between nodes. */
enum sickness_kind {
    SICK_NOT = 0,
    SICK_DISK_SLOW = 1, /* also a disk that hangs */
    SICK_DISK_FULL = 2,
    SICK_LINK = 3,    /* the link is slow, or loses packets */
    SICK_CUT_OFF = 4, /* from a member that the others reach */
    SICK_ALONE = 5,   /* the node hears no majority and no leader */
};
#define SICKNESS_KINDS (SICK_ALONE + 1)

/* A word for labels and logs, such as "disk_slow". */
const char *sickness_name(enum sickness_kind kind);

#define LINK_FIGURES_SPAN_US UINT64_C(8000000)

/* The figures of a link, as one end has measured them during the last LINK_FIGURES_SPAN_US. */
struct link_figures {
    uint64_t id;               /* of the member at the other end */
    uint32_t round_trip_us;    /* the shortest; 0: not known */
    uint32_t delayed_permille; /* of the round trips took as much longer as a lost packet costs */
    uint32_t excused_us;       /* so much of a round trip may be due to load */
    bool silent;               /* the other end does not answer */
};

/* What is wrong with a node, with its figure beside that of the others. */
struct sickness {
    enum sickness_kind kind;
    uint64_t other; /* SICK_LINK, SICK_CUT_OFF: the member at the other end; 0: a majority */
    /* SICK_DISK_SLOW: microseconds of a write. SICK_DISK_FULL: free bytes. SICK_LINK: microseconds of a round trip. */
    uint64_t own, usual;
    uint32_t own_delayed_permille, usual_delayed_permille; /* SICK_LINK */
};

/* One sentence without a full stop: "its disk takes 301 ms for a write, the others 1.2 ms". `members` has the names. */
void sickness_text(const struct sickness *s, const struct configuration *members, char out[SICKNESS_TEXT_MAX]);

/* The numbers travel between nodes. */
enum standing {
    STANDING_SOUND = 0,
    STANDING_RETURNED = 1,   /* it serves again and may vote, but is not asked to lead yet */
    STANDING_ASIDE = 2,      /* it has stepped aside, and still serves its clients well */
    STANDING_SENDS_AWAY = 3, /* it has stepped aside, and sends clients away */
};

static inline bool standing_is_aside(enum standing standing)
{
    return standing >= STANDING_ASIDE;
}

/* The figures and the state that a node tells all members. */
struct vitals {
    uint64_t id;
    uint64_t leader;        /* of group 0, as this node knows it; 0: none */
    uint64_t led_for_us;    /* for how long it has known a leader without a break */
    uint64_t disk_write_us; /* the fastest write of the last seconds; 0: not known */
    uint64_t disk_wait_us;  /* the age of the oldest write that is not durable, or the last write if that took longer */
    uint64_t free_bytes;
    bool disk_full, disk_hangs;
    enum standing standing;
    bool is_sick;             /* `sickness` is present now. Otherwise it is the reason for the standing */
    struct sickness sickness; /* SICK_NOT only if the node is neither sick nor has stepped aside */
    size_t link_count;
    struct link_figures links[MEMBERS_MAX];
};

/* The cluster as one node sees it. All is borrowed. The arrays are in the order of the configuration. */
struct sickness_view {
    const struct configuration *configuration;
    size_t own;                               /* the place of this node */
    const struct vitals *vitals[MEMBERS_MAX]; /* NULL: there are no recent ones. Never NULL for this node */
    bool partitioned;                         /* so this node may need any member, and not only the leader */
    bool is_leaderless;                       /* this node has known no leader for an election timeout */
    bool bears_slow_disk;                     /* the operator has set raft.disk_stall_ms to 0 */
    uint64_t late_us;                         /* how late this node's timers have recently been */
    bool is_behind; /* this node cannot apply entries as fast as they are committed, or soon cannot */
};

/* Rule 1, for the times of two writes. */
bool sickness_disk_is_much_slower(uint64_t write_us, uint64_t usual_us);
/* Returns what is wrong with this node now (rules 1 and 2). */
struct sickness sickness_find(const struct sickness_view *view);
/* Whether the member at this place seems dead: no node reaches it, and another node than this one says so. */
bool sickness_member_is_gone(const struct sickness_view *view, size_t at);

/*
 * The standing of this node, and what it remembers for rule 4. Zero-initialised is a sound node.
 *
 * Invariants
 *  1. sickness.kind is SICK_NOT exactly if the node is neither sick nor has stepped aside.
 *  2. wait_us is 0 exactly if the standing is STANDING_SOUND.
 */
struct sickness_state {
    enum standing standing;
    bool has_had_leader; /* since its start, at a time when it had not stepped aside */
    bool is_sick;
    struct sickness sickness;         /* the last one that was found */
    uint64_t sick_since_us, found_us; /* when the present or last sickness was first and last found */
    uint64_t harmed_us;               /* when the sickness last kept the node from serving well */
    uint64_t returned_us;             /* STANDING_RETURNED: since when */
    uint64_t wait_us;                 /* for how long the node must be sound before it returns */
};

/* Judges this node again. Call it a few times a second. */
void sickness_step(struct sickness_state *state, const struct sickness_view *view, uint64_t now_us);
void sickness_state_check(const struct sickness_state *state);

/* The members whose standing is not STANDING_SOUND. Unused items are zero, and there is no padding, for memcmp. */
struct standings {
    uint64_t nearest; /* standings_nearest, while this node has stepped aside; 0: none */
    size_t count;
    struct member_standing {
        uint64_t id;
        uint64_t aside_since_us; /* by this node's clock, if it has stepped aside */
        uint64_t standing;       /* enum standing */
    } items[MEMBERS_MAX];
};

/* A member that is not in the list gets STANDING_SOUND. */
struct member_standing standings_find(const struct standings *standings, uint64_t id);

/* The sound member to which the node has a clearly shorter round trip than to those before it, or else the first sound
 * one; 0: none. A bad link delays each connection differently, and a member with a backlog cannot take over. */
uint64_t standings_nearest(const struct standings *standings, const struct vitals *own);

/* The sickness of all members as a node knows it, for operators. Silent members are missing. */
struct sickness_report {
    uint64_t disk_write_us; /* of this node; 0: not known */
    size_t link_count;
    struct link_figures links[MEMBERS_MAX]; /* of this node */
    size_t aside_count;
    struct member_aside {
        uint64_t id;
        bool sends_away;
        struct sickness sickness;
    } aside[MEMBERS_MAX]; /* the members that have stepped aside, this node included */
};

/* NULL: the member has not stepped aside. */
static inline const struct member_aside *sickness_report_find(const struct sickness_report *report, uint64_t id)
{
    for (size_t i = 0; i < report->aside_count; i++) {
        if (report->aside[i].id == id) {
            return &report->aside[i];
        }
    }
    return NULL;
}

#endif
