/* SPDX-License-Identifier: Apache-2.0 */
/* recover_print.h: prints the plan of an online recovery, as text or as JSON. */
#ifndef HOLDFAST_CLI_RECOVER_PRINT_H
#define HOLDFAST_CLI_RECOVER_PRINT_H

#include "cli/connection/session.h"
#include "cli/output/listing.h"
#include "holdfast.pb-c.h"

#define RECOVER_ANSWER_MAX 128

/* The cluster's plan, and what this machine has found out. */
struct recover_view {
    Holdfast__V1__RecoverResponse *plan;
    char answers[MEMBERS_MAX][RECOVER_ANSWER_MAX]; /* what the peer port of each unreachable member does */
    struct problem refusal;                        /* "": the recovery is possible */
};

/* session: for the times of revisions. */
void recover_print(const struct recover_view *v, struct cli_session *session);
/* Opens a JSON object with the same facts. */
void recover_list(const struct recover_view *v, struct cli_session *session, struct listing *l);

/* The name of the group for operators: its partition, or "group 0". */
struct group_text {
    char text[MEMBER_NAME_MAX + 16];
};
struct group_text recover_group_text(const Holdfast__V1__RecoveredGroup *g);

#endif
