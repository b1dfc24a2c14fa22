/* SPDX-License-Identifier: Apache-2.0 */
/*
 * world.h: the simulation of an archive. docs/simulator.md describes it.
 *
 * It runs the real backup service, the real commands `backup list`, `backup restore` and `undo`, and the marks and the election of
 * src/kv. These files replace what lies below them:
 *
 *   processes.c  processes, jobs, clocks and sleep, in virtual time
 *   nodes.c      the calls of a cluster, whose whole history it keeps
 *   streams.c    its watch, and its range over all keys
 *   storage.c    the bucket, in memory
 *   images.c     the SQLite file into which an archive is extracted
 *
 * operator.c runs the commands, promises.c watches the service, and scenario.c makes the writes and the faults.
 */
#ifndef HOLDFAST_SIM_ARCHIVE_WORLD_H
#define HOLDFAST_SIM_ARCHIVE_WORLD_H

#include "backup_report.h"
#include "config.h"
#include "holdfast.pb-c.h"

#include <signal.h>
#include <stdio.h>

#define SECOND_MS INT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS   (60 * MINUTE_MS)
#define DAY_MS    (24 * HOUR_MS)

#define KEYS         12
#define MACHINES_MAX 3
#define CLUSTERS_MAX 64
#define ERRORS_MAX   256 /* of the clock of one cluster */

/* The contents of a store. A key with the value 0 does not exist. Each value is written once in the whole world. */
struct contents {
    struct {
        uint64_t value;
        int64_t mod_revision;
        uint32_t bytes;
    } keys[KEYS];
};

struct revision {
    struct contents contents;
    int64_t made_ms;
    bool too_large;    /* for a watch */
    int64_t gather_ms; /* a watch needs so long for it */
};

/* What is wrong with the way to the storage. All 0: nothing. */
struct storage_faults {
    bool fails, hangs, loses_answers;
    int64_t call_ms, list_ms;
};

struct machine {
    struct model *cluster;
    struct config config;
    int64_t clock_error_ms;
    int64_t answer_ms; /* its node answers calls so late */
    struct storage_faults storage;
    struct process *service; /* NULL: it does not run */
    volatile sig_atomic_t stopping;
    bool says_broken; /* its service has told the node that it could not take over */
};

/* A cluster, with its whole history. */
struct model {
    uint64_t id;
    struct model *replaced; /* NULL: it began empty */
    struct backup_origin origin;
    int64_t born_ms, up_since_ms;
    bool up;
    struct machine machines[MACHINES_MAX];
    size_t machine_count;

    struct kv *kv; /* only its marks and its report are used */
    struct buffer report_row;
    uint64_t cluster_time_us;
    uint64_t jumped_us;                 /* the cluster time of the last jump of its clock */
    int64_t marked_ms, marked_error_ms; /* when the last mark was made, and the error of the clock then */
    struct revision *history;
    size_t revision_count, revision_capacity;
    int64_t first_revision;
    int64_t *users_ms; /* when each version of its users was made */
    size_t users_count, users_capacity;

    /* For the checks. */
    bool clock_was_wrong;   /* or marks were lost. Then a time may be refused */
    bool lost_a_jump;       /* in a hole of the archive. A time of that error may then give an earlier state */
    bool stays_doubtful;    /* after a jump during a restart, or two errors in a day, later times may be refused too */
    int64_t wrong_since_ms; /* of the first error of its clock whose end is not archived yet; 0: there is none */
    int64_t right_since_ms; /* the end of the last error, or when the archive got that */
    int64_t right_revision; /* the first one after that; 0: the clock is still wrong */
    struct {
        int64_t from_ms, until_ms;
    } shown[ERRORS_MAX]; /* the times that its clock has shown or skipped while it was wrong */
    size_t error_count;
    int64_t stored_first_ms;   /* when its first file since world.rival_since_ms was stored */
    int64_t stored_ms;         /* when the last one was stored; 0: the archive has none */
    int64_t changes_stored_ms; /* likewise for a file of changes */
    int64_t copy_stored_ms;    /* likewise for the last part of a full copy */
    int64_t copied_revision;   /* of that copy */
    int64_t verified_ms;
    int64_t unmarked_until_ms; /* before the upgrade, a compaction may remove marks that the archive lacks */
    bool lost_files;
};

struct world {
    uint64_t seed, random;
    bool verbose;
    int64_t now_ms;   /* the true time */
    int64_t leapt_ms; /* the end of the last leap */
    struct config_backup settings;
    struct storage_faults storage; /* of all machines */
    int64_t lock_ms;               /* younger files cannot be removed */
    struct model *clusters[CLUSTERS_MAX];
    size_t cluster_count;
    struct model *production;
    struct model *rival; /* has the same name and files in the archive, and production has not replaced it for good */
    int64_t rival_since_ms;
    int64_t calm_since_ms;    /* no fault since then; INT64_MAX: there is one */
    int64_t working_since_ms; /* a service has run with storage that is at worst slow; INT64_MAX: none does */
    uint64_t next_value, restores, refusals, faults;
};

extern struct world world;

/* ---- sim.c ----------------------------------------------------------------------------------------- */

/* A number from `least` to `most`. */
int64_t pick(int64_t least, int64_t most);
bool one_in(int64_t count);
void say(const char *format, ...) PRINTF_LIKE(1, 2); /* only with -v */
NO_RETURN void fail(const char *format, ...) PRINTF_LIKE(1, 2);

/* ---- processes.c ----------------------------------------------------------------------------------- */

/* The machine of the running process. NULL: the operator's, on which nothing takes time or fails. */
struct machine *process_machine(void);
/* A place for images.c in the running process. */
void **process_image(void);
void process_sleep(int64_t ms);
/* Runs all processes for some time. */
void processes_run(int64_t ms);
/* Lets time pass while all processes stand still. */
void processes_leap(int64_t ms);
size_t processes_job_count(void);
void service_start(struct machine *m);
void service_kill(struct machine *m);

/* ---- nodes.c --------------------------------------------------------------------------------------- */

struct model *model_create(size_t machine_count, unsigned feature_level, int64_t revision,
                           const struct contents *contents);
int64_t model_revision(const struct model *c);
/* NULL: it never had that revision. */
const struct revision *model_at(const struct model *c, int64_t revision);
int64_t model_clock_error_ms(const struct model *c);
/* One revision that puts or deletes so many keys; with partitions that may be none. */
struct revision *model_write(struct model *c, size_t keys, uint32_t value_bytes);
void model_change_users(struct model *c);
void model_compact(struct model *c, int64_t revision);
void model_forget_marks(struct model *c);
void model_upgrade(struct model *c);
bool model_is_upgraded(const struct model *c);
/* Time has passed. The leader makes a mark if one is due. */
void model_tick(struct model *c, int64_t passed_ms);
/* Time has passed in which the active service has gone on reporting. */
void model_leap(struct model *c, int64_t passed_ms);
const struct backup_report *model_report(const struct model *c);
struct backup_ages model_ages(const struct model *c);
/* Whether `doctor` has a warning about backups. saw_jumps: its node has seen the jumps of the clock, also those that no mark has. */
bool model_warns(const struct model *c, bool saw_jumps);
uint32_t contents_hash(const struct contents *contents);

/* ---- storage.c ------------------------------------------------------------------------------------- */

void storage_remove_cluster(const struct model *c);
/* Removes a file of the cluster, or flips a bit in it. */
void storage_lose_file(struct model *c, bool only_damage);
/* When its oldest file of changes was stored. INT64_MAX: it has none. */
int64_t storage_oldest_changes_ms(const struct model *c);
size_t storage_copy_count(const struct model *c);

/* ---- images.c -------------------------------------------------------------------------------------- */

struct image {
    uint64_t cluster_id;
    int64_t revision;
    struct contents contents;
    size_t users; /* their version */
};

struct backup;
const struct image *image_of(const struct backup *b);

/* ---- operator.c ------------------------------------------------------------------------------------ */

/* Runs some commands that change nothing, and checks what they give. */
void operator_try(void);
/* Restores production, which is down, as a new cluster. NULL: the restore has refused. */
struct model *operator_restore(bool at_earlier_time);

/* ---- promises.c ------------------------------------------------------------------------------------ */

/* Call it about once a second. */
void promises_check(void);
/* The storage has a new full copy of production. */
void promises_note_copy(void);
/* All changes of production since this time must still be there. */
int64_t promises_kept_since_ms(void);

/* ---- scenario.c ------------------------------------------------------------------------------------ */

/* faults: a list of their names with commas, or NULL for all. */
void scenario_run(int64_t days, const char *faults);
bool scenario_knows(const char *faults);

#endif
