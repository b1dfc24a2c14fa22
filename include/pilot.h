/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pilot.h: the autopilot decides which members vote, from what the leader observes and what the operator set. It is a
 * pure function, so the simulator runs it unchanged. The raft actor of the leader calls it about once a second and
 * carries out the decision as one change of the configuration.
 *
 * It changes voting rights only. Operators and admission decide which nodes are members.
 *
 * Rules
 *  1. At most one change at a time. No change while another one is under way or not committed, or within `settle_us`
 *     after the last one.
 *  2. No change unless a strict majority of the present voters is alive, this node among them (trap 43).
 *  3. After the change a strict majority of the voters is alive and caught up. A silent voter is replaced by a standby
 *     that already has the log; it is never removed alone. So silence never shrinks a quorum (but see rule 9).
 *  4. A standby may become a voter when it has been alive without a break for `stable_us`, is caught up (Thesis
 *     §4.2.1), and its disk and log are sound.
 *  5. The number of voters is odd wherever the members allow it. It changes from 3 to 5 and from 5 to 3 in one joint
 *     step (trap 40).
 *  6. The voters spread over the zones. A vote goes to the zone with the fewest voters, and leaves the one with the
 *     most.
 *  7. A member that has stepped aside (sickness.h) hands over the lead. It gives its vote only to a sound standby. It
 *     gets a vote only if no sound standby can take that. A member that has just returned counts as sound here, because
 *     the cluster may need its zone. It comes last among the standbys of equal zones.
 *  8. The same view gives the same decision. Ties are broken by name.
 *  9. A voter has *departed* if it is due for replacement and the discovery name in DNS omits it, as after a scale-in.
 *     With PILOT_VOTERS_AUTO it no longer counts as long-lived, so five voters shrink to three, but never to fewer.
 */
#ifndef HOLDFAST_PILOT_H
#define HOLDFAST_PILOT_H

#include "base.h"
#include "membership.h"
#include "sickness.h"

#define PILOT_REASON_MAX  192
#define PILOT_VOTERS_AUTO 0 /* 1, 3 or 5, by the number of long-lived members */

/* The settings of the operator. Replicated. */
struct pilot_policy {
    uint32_t voters;        /* 1, 3, 5, 7, or PILOT_VOTERS_AUTO */
    uint64_t heal_after_us; /* silence after which a voter is replaced; UINT64_MAX: never */
    bool paused;            /* another program changes members now (`cluster apply`) */
};

/* One member as the leader sees it. */
struct pilot_member {
    uint64_t id;
    bool alive;         /* heard within an election timeout; the leader itself always */
    uint64_t silent_us; /* time since it was last heard; 0: alive */
    uint64_t steady_us; /* for how long it has been alive without a break, as far as this leader knows */
    bool caught_up;     /* voters: receive entries as they come; standbys: by rounds (Thesis §4.2.1) */
    bool unfit;         /* its log or table is damaged, or its disk hangs */
    bool draining;      /* the operator wants it neither to vote nor to lead */
    bool not_in_dns;    /* it is disconnected, and the discovery name omits it */
    bool is_nearest;    /* to a leader that has stepped aside (standings_nearest) */
    enum standing standing;
    uint64_t aside_us; /* for how long it has stepped aside; 0: it has not */
};

struct pilot_view {
    const struct configuration *configuration; /* in force; borrowed */
    /* the configuration is committed and not joint, and no change is pending */
    bool settled;
    uint64_t leader_id; /* this node */
    uint64_t settle_us, stable_us;
    uint64_t since_change_us; /* since the last change was committed, or since this node leads if that is shorter */
    size_t member_count;
    struct pilot_member members[MEMBERS_MAX]; /* one for each member of the configuration, in any order */
};

enum pilot_action {
    PILOT_REST,   /* nothing to do */
    PILOT_WAIT,   /* a change is needed and not possible yet; the reason says why */
    PILOT_CHANGE, /* change the voters to those of `target` */
};

struct pilot_decision {
    enum pilot_action action;
    struct configuration target;   /* PILOT_CHANGE: voter_incoming marks the voters */
    char reason[PILOT_REASON_MAX]; /* for the operator: "replace n2 (silent for 40 s) by n4" */
};

/* The leader's report about the members and its autopilot. */
struct cluster_report {
    bool leads; /* if false, the rest is unknown */
    enum pilot_action action;
    char reason[PILOT_REASON_MAX];
    char last_change[PILOT_REASON_MAX]; /* "": none since this node leads */
    uint64_t last_change_ago_us;
    uint32_t voters_wanted;
    size_t member_count;
    struct {
        struct pilot_member seen;
        uint64_t match_index;
    } members[MEMBERS_MAX];
};

/* The policy of the configuration, in the units of the autopilot. */
struct pilot_policy pilot_policy_of(const struct configuration *configuration);

/* Decide. view and policy are borrowed. */
void pilot_decide(const struct pilot_view *view, const struct pilot_policy *policy, struct pilot_decision *out);

/* The view of the member with this id; NULL: there is none. Borrowed. */
const struct pilot_member *pilot_seen(const struct pilot_view *view, uint64_t id);

/* Whether the member could vote at once: it is alive, has the log, and its disk and log are sound. seen may be NULL. */
bool pilot_is_sound(const struct pilot_member *seen);
/* Whether the member has stepped aside for long enough to lose its vote. heal_after_us is that of the policy. */
bool pilot_is_long_aside(const struct pilot_member *seen, uint64_t heal_after_us);
/* Whether a leader with the preference `own` should hand over to this voter because of their leader priorities. */
bool pilot_prefers(const struct pilot_view *view, const struct member *voter, int own);
/* Whether `voter` is a better successor than `best`, which may be NULL: by standing, then by leader priority, and then
 * by distance. */
bool pilot_is_better_successor(const struct pilot_view *view, const struct member *voter, const struct member *best);
/* The voter to which the leader should hand over, because it is draining, has stepped aside or has a lower priority.
 * 0: it goes on leading. */
uint64_t pilot_successor(const struct pilot_view *view);

/* How many members should vote. PILOT_VOTERS_AUTO: 5 if there are at least five long-lived members, 3 if there are at
 * least three, else 1. Otherwise the greatest odd number that neither the setting nor the members exceed. */
uint32_t pilot_voters_wanted(const struct pilot_policy *policy, size_t long_lived_count);

#endif
