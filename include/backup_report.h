/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_report.h: what a cluster knows about its backup service. The service is a client, and runs on several
 * machines. Each one proposes COMMAND_BACKUP again and again. Group 0 accepts the command from one service at a time,
 * and keeps its last report.
 */
#ifndef HOLDFAST_BACKUP_REPORT_H
#define HOLDFAST_BACKUP_REPORT_H

#include "base.h"
#include "membership.h"

/* Stands for the id of a service. A command with this id brings only the result of a verification. */
#define BACKUP_NO_SERVICE  0
#define BACKUP_NODE_MAX    255
#define BACKUP_PROBLEM_MAX 2047
/* After the active service has not called for this much cluster time, another one may become active. */
#define BACKUP_SILENCE_US UINT64_C(10000000)

/* A problem whose text begins like this is only a warning: the service still does all its work. Do not reword
 * it: doctor matches this text in reports from other versions. */
#define BACKUP_PROBLEM_SHARED "another cluster shares the archive"

/* holdfast.proto explains the fields. */
struct backup_report {
    char node[BACKUP_NODE_MAX + 1];
    int64_t archived_revision;
    int64_t archived_ms; /* a stamp (stamp.h). The API has its time and its era in two fields */
    uint64_t archived_digest;
    int64_t hold_revision, full_copy_ms, verified_ms;
    char problem[BACKUP_PROBLEM_MAX + 1];
};

/* A call of a service. */
struct backup_call {
    int64_t time_ms; /* since 1970, by the cluster's clock */
    bool has_report;
    struct backup_report report;
};

/* The time of an event by two clocks. The cluster's clock may be wrong, and cluster time stands still without a
 * leader. */
struct backup_moment {
    int64_t ms;  /* since 1970; 0: there is no such event */
    uint64_t us; /* cluster time; 0: not known */
};

/* Zero-initialised: no service has ever called. */
struct backup_status {
    uint64_t service_id;         /* of the active service; BACKUP_NO_SERVICE: it has resigned */
    uint64_t called_us;          /* cluster time of its last call */
    int64_t unarchived_since_ms; /* the stamp of the first revision after report.archived_revision; 0: there is none */
    struct backup_call last;     /* its report may be from an earlier call */

    /* The rest exists only from FEATURE_LEVEL_0_4 on. */
    bool form_0_4;
    bool verification_failed;
    uint64_t unarchived_since_us, verified_us; /* the cluster times of unarchived_since_ms and report.verified_ms */
    struct backup_moment began;                /* the first report */
    struct backup_moment uncopied;             /* the first report of a change that no full copy has */
    uint64_t jumped_us; /* the cluster's clock has jumped after the events up to this cluster time; 0: it has not */
};

/* Stands for a cluster's id if the data came from etcd or kine. So the archive need not guess an origin. */
#define BACKUP_FOREIGN_ORIGIN UINT64_MAX

/* The cluster whose data a restore or a recovery has given to another one. See the message Origin of holdfast.proto. */
struct backup_origin {
    /* The cluster that got the data. A restore by holdfast 0.3 copies the row to a cluster with another id. */
    uint64_t heir_id;
    uint64_t cluster_id; /* 0: there is no origin */
    int64_t revision, archive_end;
};

/* The facts about the cluster that each answer to QUERY_BACKUP_STATE has. */
struct backup_cluster {
    uint32_t feature_level;
    struct backup_origin origin;
};

/* These append. The policy is that of KV_SAVED_POLICY_ROW (system_rows.h). */
void backup_policy_encode(const struct membership_policy *policy, struct buffer *out);
void backup_origin_encode(const struct backup_origin *origin, struct buffer *out);
void backup_cluster_encode(const struct backup_cluster *cluster, struct buffer *out);
void backup_call_encode(const struct backup_call *call, struct buffer *out);
void backup_status_encode(const struct backup_status *status, struct buffer *out);
/* ERR_MALFORMED; then *out has no meaning. */
MUST_USE enum err backup_policy_decode(struct view in, struct membership_policy *out);
MUST_USE enum err backup_origin_decode(struct view in, struct backup_origin *out);
MUST_USE enum err backup_cluster_decode(struct view in, struct backup_cluster *out);
MUST_USE enum err backup_call_decode(struct view in, struct backup_call *out);
MUST_USE enum err backup_status_decode(struct view in, struct backup_status *out);

/* Whether no service is active at this cluster time. */
bool backup_is_vacant(const struct backup_status *status, uint64_t cluster_time_us);

/* The message Backup of holdfast.proto explains the fields. */
struct backup_ages {
    bool vacant, verification_failed;
    uint64_t silent_ms, unarchived_ms, verified_ago_ms, uncopied_ms, unverified_ms;
};
/* now_ms: by the cluster's clock. The status learns of a jump of that clock only with the next time mark. So a node
 * that has seen a later jump passes a copy of the status in which it has raised jumped_us. */
struct backup_ages backup_ages_of(const struct backup_status *status, uint64_t cluster_time_us, int64_t now_ms);

/* The facts that a node reports about the active service. */
struct backup_view {
    struct backup_call last;
    struct backup_ages ages;
};

/* The service beside one node, and its settings. ExamineResponse of holdfast.proto explains the fields. */
struct backup_service {
    bool configured, lacks_key;
    uint32_t full_every_s, verify_every_s;
    uint64_t silent_s;
    char problem[BACKUP_PROBLEM_MAX + 1];
};

/* Replaces the text of a problem, which may name the archive's location or keys, with one that any user may read. */
void backup_problem_hide(char problem[BACKUP_PROBLEM_MAX + 1]);

/* Beyond these ages, a full copy or a verification is overdue. */
uint64_t backup_uncopied_limit_s(uint32_t full_every_s);
uint64_t backup_unverified_limit_s(uint32_t verify_every_s, bool lacks_key);

#endif
