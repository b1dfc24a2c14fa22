/* SPDX-License-Identifier: Apache-2.0 */
/*
 * doctor.h: turns the answers of the members into findings. It is a pure function, which holdfastctl calls directly and
 * the console through Diagnose. Each kind of finding appears at most once, and names the members that it concerns.
 *
 * The input may come from any client. Any field may be missing, and only the beginnings of long lists are read. The
 * texts of the findings are UTF-8 without control characters.
 */
#ifndef HOLDFAST_API_DOCTOR_H
#define HOLDFAST_API_DOCTOR_H

#include "holdfast.pb-c.h"
#include "membership.h"

#define DOCTOR_MEMBERS_MAX  (MEMBERS_MAX + DECLARED_MAX)
#define DOCTOR_FINDINGS_MAX 48
#define DOCTOR_LOAD_S       60 /* the seconds of load to ask for with GetLoad */
#define DOCTOR_LOAD_ROWS    8

struct diagnosis {
    char cluster[MEMBER_NAME_MAX + 1]; /* its name; "": no member has told it */
    size_t examined;                   /* members whose facts could be used */
    size_t count;
    Holdfast__V1__Finding *findings[DOCTOR_FINDINGS_MAX]; /* the most severe first */
};

/* request: borrowed. Free the result with doctor_free. */
void doctor_diagnose(const Holdfast__V1__DiagnoseRequest *request, struct diagnosis *out);
/* In place of doctor_diagnose, if no member gives facts, and the node at the endpoint `waiting` knows no leader. */
void doctor_diagnose_outage(const char *waiting, struct diagnosis *out);
/* Adds the finding that two endpoints answer for different clusters, unless a member has already reported a rival. */
void doctor_add_second_cluster(const char *const endpoints[2], const uint64_t cluster_ids[2], struct diagnosis *out);
void doctor_free(struct diagnosis *diagnosis);

#endif
