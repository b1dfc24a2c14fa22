/* SPDX-License-Identifier: Apache-2.0 */
/*
 * doctor_internal.h: what the checks of doctor.h share. A new finding needs a call of doctor_report, a row in
 * docs/monitoring.md, and a condition in tests/harness/conditions.py. An alert of the same name in
 * etc/monitoring/alerts.yml should have the same limits.
 */
#ifndef HOLDFAST_API_DOCTOR_INTERNAL_H
#define HOLDFAST_API_DOCTOR_INTERNAL_H

#include "api/catch_ups.h"
#include "doctor.h"

#define NOTE     HOLDFAST__V1__FINDING__SEVERITY__NOTE
#define WARNING  HOLDFAST__V1__FINDING__SEVERITY__WARNING
#define CRITICAL HOLDFAST__V1__FINDING__SEVERITY__CRITICAL

#define ASIDE_DISK_SLOW HOLDFAST__V1__ASIDE__REASON__DISK_SLOW
#define ASIDE_DISK_FULL HOLDFAST__V1__ASIDE__REASON__DISK_FULL

#define DISK_SLOW_ADVICE "Move the node to a faster or dedicated disk."
#define DISK_FULL_ADVICE \
    "Free or add disk space. `holdfastctl du` shows usage by prefix, and `holdfastctl compact` removes history."
#define SECOND_CLUSTER_ADVICE                                                                                      \
    "Decide which cluster's data to keep. Stop the nodes of the other one, move their data directories aside and " \
    "start them, so that they join."
#define RECOVER_COMMANDS \
    "`holdfastctl recover --plan`, then `holdfastctl recover --force`, against the running members."
#define NO_LEADER_ADVICE                                                                                        \
    "Restore quorum: start a majority of the voters and check connectivity between them. If they are running, " \
    "check their logs. If their data is lost, run " RECOVER_COMMANDS

struct doctor_member {
    const char *name;
    const Holdfast__V1__Member *seen;           /* its entry in doctor.cluster */
    const Holdfast__V1__Examination *asked;     /* NULL: the client has not asked it */
    const Holdfast__V1__ExamineResponse *facts; /* NULL: none. Otherwise facts->cluster is set */
    bool down;                                  /* the cluster does not hear it */
    const Holdfast__V1__Aside *aside;           /* NULL: it is not known to have stepped aside */
};

struct doctor_finding {
    const char *name;
    Holdfast__V1__Finding__Severity severity;
    const char *advice;
    char text[1024];
    size_t member_count;
    const struct doctor_member *members[DOCTOR_MEMBERS_MAX]; /* the text is about the first one */
};

struct doctor {
    const Holdfast__V1__ExamineResponse *view;       /* of the leader, or else of the best informed member */
    const Holdfast__V1__GetClusterResponse *cluster; /* view->cluster */
    struct catch_ups catch_ups;                      /* merged from all members */
    size_t count, finding_count;
    struct doctor_member members[DOCTOR_MEMBERS_MAX];
    struct doctor_finding findings[DOCTOR_FINDINGS_MAX];
};

/*
 * Adds a finding. If there is one of this name, it adds only the member, and replaces the texts if the new
 * finding is more severe.
 *
 * name, advice  static
 * member        NULL: the finding is about the cluster
 */
void doctor_report(struct doctor *d, const char *name, Holdfast__V1__Finding__Severity severity,
                   const struct doctor_member *member, const char *advice, const char *format, ...) PRINTF_LIKE(6, 7);
/* Reports that this node, which is a name or an address, belongs to another cluster. */
void doctor_report_rival(struct doctor *d, const char *node, uint64_t cluster_id, uint64_t own_cluster_id);
/* Whether there is a finding of this name. A check uses it to leave out findings that only follow from an earlier
 * one. */
bool doctor_has(const struct doctor *d, const char *name);
/* Whether the finding of this name concerns the member. */
bool doctor_names(const struct doctor *d, const char *name, const struct doctor_member *member);

static inline bool doctor_votes(const Holdfast__V1__Member *m)
{
    return m->role != HOLDFAST__V1__ROLE__ROLE_STANDBY;
}

static inline bool doctor_is_aside_for(const struct doctor_member *m, Holdfast__V1__Aside__Reason reason)
{
    return m->aside != NULL && m->aside->reason == reason;
}

/* The checks, in the order in which they run. */
void doctor_check_nodes(struct doctor *d);
void doctor_check_clients(struct doctor *d);
void doctor_check_cluster(struct doctor *d);
void doctor_check_backups(struct doctor *d);
void doctor_check_data(struct doctor *d);
void doctor_check_security(struct doctor *d);

/* ---- phrase.c: parts of sentences. Those that are too long are cut. --------------------------- */

struct phrase {
    char text[640];
};

void phrase_add(struct phrase *p, const char *format, ...) PRINTF_LIKE(2, 3);
struct phrase phrase_of_seconds(uint64_t seconds);
struct phrase phrase_of_bytes(double bytes);
/* "n1, n2 and n3" */
struct phrase phrase_of_members(const struct doctor_member *const *members, size_t count);
/* "n3 has stepped aside, because ...", with a full stop. `who`: its name, or "It". */
struct phrase phrase_of_aside(const char *who, const Holdfast__V1__Aside *aside);
/* A copy with \xNN for control characters and for bytes that are not UTF-8. Free it with mem_free. */
char *phrase_escape(struct view bytes);

#endif
