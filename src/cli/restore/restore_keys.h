/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_keys.h: makes the keys below a prefix of a running cluster what they are in a source. The source is a backup,
 * an older revision of the cluster itself, or a list of pairs. `snapshot restore --prefix`, `undo` and `import` use it.
 * restore_keys.c has the promises.
 */
#ifndef HOLDFAST_CLI_RESTORE_KEYS_H
#define HOLDFAST_CLI_RESTORE_KEYS_H

#include "pair_list.h"
#include "cli/arguments.h"
#include "cli/connection/pager.h"
#include "cli/output/listing.h"

#include "restore.h"

enum restore_kind { RESTORE_CREATE, RESTORE_REPLACE, RESTORE_DELETE, RESTORE_KINDS };

/* All pointers are borrowed. */
struct restore_job {
    const struct cli_arguments *arguments; /* the job uses `output`, `plan` and `ttl_s` */
    struct view prefix;
    const struct pair_list *list; /* the source, sorted; or NULL ... */
    struct backup *backup;        /* ... then this is the source; or NULL ... */
    int64_t history_revision;     /* ... then it is the cluster's history at this revision */
    const char *path;             /* of the backup, for errors */
    int64_t seen_revision; /* the revision of the cluster that is compared; 0: the newest, which is then stored here */
    bool deletes;          /* also delete the keys that the source does not have */
    bool compares_leases;  /* else a key with the same value and another lease counts as the same */
    /* Is called between the comparison and the first write, also for a plan. Any result but CLI_OK ends the job, and
     * has been explained on stderr. May be NULL. */
    enum cli_exit (*approve)(const struct restore_job *job);
    /* The keys that a plan would write, or that a run has kept, go into the open array of this listing. If it is no
     * JSON, they are printed as lines. NULL: they are not printed. */
    struct listing *keys;

    /* Results; also after a failure. */
    uint64_t counts[RESTORE_KINDS];
    uint64_t same, only_here;
    uint64_t cluster_id; /* of the running cluster */
    uint64_t in_source;  /* keys of the source */
    uint64_t spared;     /* keys that differ, but are left alone because they belong to a lease */
    uint64_t unproven;   /* keys to delete that lie outside the spans of the list */
    struct quoted_key first_unproven;
    uint64_t leased;  /* keys to write that have a lease */
    uint64_t granted; /* leases that had ended and were granted again */
    uint64_t written, kept;
    uint64_t skipped; /* keys that the cluster has refused */
    bool is_atomic;   /* the differences are one transaction, which writes none if a key is kept */
    bool finished;    /* each difference is listed, written, kept or skipped, or that transaction has failed */
};

/*
 * Compare, and write unless it is a plan. Long work is reported on stderr. Any result but CLI_OK has been explained
 * there. A job that has skipped keys is finished, but returns CLI_FAILED.
 */
enum cli_exit restore_job_run(struct restore_job *job);

/* Start to read a range as a job does: in linear time, and with restore_read_page. revision 0: the newest. */
void restore_start_pager(struct pager *p, struct cli_session *session, struct view first, struct view end,
                         int64_t revision);

/* Print the counts: as fields of the open object if the listing is JSON, and else as the line "compared". */
void restore_job_print(const struct restore_job *job, struct listing *l);

/* The number of keys as text: "1 key", "2 keys". */
#define KEYS_TEXT(count) (listing_counted(count, "key").text)

/* Print the line "done" of a job that is no plan. */
void restore_job_print_done(const struct restore_job *job);

/* `snapshot restore --prefix` as one job, with its output. exact: also delete the keys that the backup does not
 * have. */
enum cli_exit restore_keys(const struct cli_arguments *arguments, const char *path, struct view prefix, bool exact);

#endif
