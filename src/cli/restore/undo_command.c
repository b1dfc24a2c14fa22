/* SPDX-License-Identifier: Apache-2.0 */
/*
 * undo_command.c: undo PREFIX makes the keys below a prefix what they were at a time or revision. It chooses the
 * source: the cluster's history if that still has the revision, and else the archive. restore_keys.h does the rest.
 */
#include "restore_keys.h"
#include "undo_nearby.h"
#include "cli/backup/archive_config.h"
#include "cli/backup/extract.h"
#include "cli/commands.h"
#include "cli/connection/failure.h"
#include "cli/keys/key_range.h"
#include "cli/keys/past.h"
#include "cli/output/wall_time.h"
#include "holdfast.pb-c.h"
#include "text.h"

#include <unistd.h>

struct undo {
    const struct cli_arguments *arguments;
    struct past past;
    uint64_t cluster_id;            /* of the running cluster */
    uint64_t source_id;             /* of the cluster whose keys it takes */
    int64_t source_ms;              /* when that cluster had them; 0: unknown */
    char name[MEMBER_NAME_MAX + 1]; /* of the running cluster; "": unknown */
    int64_t present_revision;       /* before the first write */
    struct restore_job job;
    struct listing listing;
};

/* The name of the cluster and the time of the revision are only printed. So a node that refuses these calls does not
 * stop the undo. */
static void find_name_and_time(struct cli_session *session, struct undo *u)
{
    Holdfast__V1__GetTimesRequest request = HOLDFAST__V1__GET_TIMES_REQUEST__INIT;
    Holdfast__V1__GetTimesResponse *times = NULL;
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    if (cli_call(session, METHOD_GET_CLUSTER, NULL, CLI_ONCE_QUIETLY, &cluster) == CLI_OK) {
        text_copy(u->name, sizeof(u->name), archive_folder_of(cluster->cluster, 0).label);
    }
    request.after_revision = u->past.revision - 1;
    request.limit = 1;
    u->source_ms = u->past.time_ms;
    if (u->source_ms == 0 && cli_call(session, METHOD_GET_TIMES, &request.base, CLI_ONCE_QUIETLY, &times) == CLI_OK &&
        times->n_marks > 0 && times->oldest != NULL && times->oldest->revision <= u->past.revision) {
        u->source_ms = times->marks[0]->time_ms;
    }
    cli_free(cluster);
    cli_free(times);
}

/* Ask the cluster for its id and its present revision. */
static enum cli_exit find_present(struct cli_session *session, struct view first, struct view end, struct undo *u)
{
    const struct cli_policy patiently = {
        .repeat = REPEAT_IF_UNAVAILABLE, .waits_for_leader = true, .waits_for_room = true};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *present = NULL;
    request.key = cli_binary(first);
    request.range_end = cli_binary(end);
    request.count_only = true;
    enum cli_exit code = cli_call(session, METHOD_RANGE, &request.base, patiently, &present);
    if (code != CLI_OK) {
        return code;
    }
    if (present->header == NULL) {
        cli_free(present);
        return cli_unreadable();
    }
    u->cluster_id = u->source_id = present->header->cluster_id;
    u->present_revision = present->header->revision;
    cli_free(present);
    find_name_and_time(session, u);
    return CLI_OK;
}

/*
 * Ask the cluster for the past and the present revision. All reads are of the prefix, so the user needs no other
 * rights.
 * only_archive: --cluster-id names the cluster whose past is wanted, so the running cluster's history and times are not
 * used.
 */
static enum cli_exit find_revisions(struct undo *u, bool only_archive)
{
    struct cli_session session = {.arguments = u->arguments, .waits_for = "the count of the keys"};
    struct view first = u->job.prefix;
    struct bytes end = {0};
    (void)cli_key_end(&first, NULL, true, false, &end);
    enum cli_exit code = only_archive ? past_parse(u->arguments, wall_time_now_ms(), &u->past)
                                      : past_find(&session, first, bytes_view(&end), &u->past);
    if (code == CLI_OK) {
        code = find_present(&session, first, bytes_view(&end), u);
    }
    bytes_free(&end);
    cli_session_close(&session);
    return code;
}

static void print_nearby(struct undo *u)
{
    if (u->past.time_ms != 0 && u->past.kept) {
        undo_nearby_print(u->arguments, u->job.prefix, &u->past, u->present_revision, &u->listing);
    } else if (u->past.time_ms != 0 && !u->listing.json) {
        printf("uncertain      times are recorded only once a second, so writes from the last second before that time "
               "may be reverted too; a later --rev keeps them\n");
    }
}

/*
 * Print the source, and the revision with which a second undo reverts this one. This comes before the first write, so
 * that the operator has that revision even after an interruption.
 */
static void print_start(struct undo *u)
{
    struct listing *l = &u->listing;
    const char *source = u->past.kept ? "history" : "archive";
    if (l->json) {
        listing_object(l, NULL);
        past_list(l, &u->past);
        listing_text(l, "source", NULL, source);
        listing_id(l, "source_cluster_id", NULL, u->source_id);
        listing_value(l, "back_revision", NULL, "%" PRId64, u->present_revision);
        print_nearby(u);
        listing_array(l, u->arguments->plan ? "changes" : "kept_keys");
        return;
    }
    printf("undo           to revision %" PRId64, u->past.revision);
    if (u->source_ms != 0) {
        printf(" as of %s", wall_time_text(u->source_ms).text);
    }
    printf(", from the %s of the cluster ", source);
    if (u->source_id == u->cluster_id && u->name[0] != '\0') {
        printf("\"%s\" ", u->name);
    }
    printf("with the id %016" PRIx64 "\n", u->source_id);
    print_nearby(u);
    if (!u->arguments->plan) {
        printf("rollback       to reverse this undo, run undo with --rev %" PRId64 "\n", u->present_revision);
    }
    (void)fflush(stdout);
}

struct source_options {
    char text[64];
};

/*
 * The options with which a later undo takes the same source. --rev alone would mean a revision of the running cluster,
 * so another cluster's id is added.
 */
static struct source_options source_options_of(const struct undo *u)
{
    struct source_options out;
    int size = snprintf(out.text, sizeof(out.text), "--rev %" PRId64, u->past.revision);
    if (u->source_id != u->cluster_id) {
        (void)snprintf(out.text + size, sizeof(out.text) - (size_t)size, " --cluster-id %016" PRIx64, u->source_id);
    }
    return out;
}

static void print_outcome(struct undo *u)
{
    const struct restore_job *job = &u->job;
    char ttl[64] = "their original TTL";
    listing_close(&u->listing); /* the keys */
    restore_job_print(job, &u->listing);
    if (u->listing.json) {
        listing_value(&u->listing, "leases_granted", NULL, "%" PRIu64, job->granted);
        return;
    }
    if (u->past.kept) {
        (void)snprintf(ttl, sizeof(ttl), "a TTL of %" PRIu32 " s (--ttl)", u->arguments->ttl_s);
    }
    if (u->arguments->plan && job->leased > 0) {
        printf("leases         %s had a lease; expired or revoked leases will be recreated with %s\n",
               KEYS_TEXT(job->leased), ttl);
    } else if (job->granted > 0) {
        printf("leases         recreated %s with %s; the keys expire unless a client renews the lease\n",
               listing_counted(job->granted, "lease").text, ttl);
    }
    if (u->arguments->plan) {
        printf("next           nothing was changed. To apply this plan, run undo with %s --seen-rev %" PRId64
               " instead of --plan. Keys that clients change in the meantime are skipped\n",
               source_options_of(u).text, job->seen_revision);
    } else {
        restore_job_print_done(job);
    }
}

static enum cli_exit run(struct undo *u)
{
    struct restore_job *job = &u->job;
    ASSERT(u->past.kept == (job->backup == NULL)); /* the source is either the history or the archive */
    job->history_revision = u->past.revision;
    job->seen_revision = u->arguments->seen_revision != 0 ? u->arguments->seen_revision : u->present_revision;
    print_start(u);
    enum cli_exit code = restore_job_run(job);
    if (job->finished) {
        print_outcome(u);
    }
    if (u->listing.json) {
        listing_end(&u->listing);
    }
    if (!job->finished && job->written > 0) {
        fprintf(stderr,
                "holdfastctl: the undo stopped after %s; to write the rest, run undo with %s --seen-rev %" PRId64 "\n",
                KEYS_TEXT(job->written), source_options_of(u).text, job->seen_revision);
    } else if (job->finished && job->kept > 0) {
        fprintf(stderr,
                "holdfastctl: the undo is incomplete: clients changed %s meanwhile, listed as kept. To revert those "
                "changes too, stop the writers and run undo with %s\n",
                KEYS_TEXT(job->kept), source_options_of(u).text);
        code = CLI_FAILED;
    }
    return code;
}

/* Extract the keys below the prefix from the archive of the cluster with this id. */
static enum err extract_keys(const struct undo *u, uint64_t cluster_id, struct extracted *out, struct problem *problem)
{
    if (u->arguments->file == NULL && access(CLI_CONFIG_DEFAULT, F_OK) != 0) {
        problem_set(problem,
                    "an archive may have these keys; expected -f with the configuration of a node that has backup.to");
        return ERR_NOT_FOUND;
    }
    const struct restore_request request = {
        .revision = u->past.revision, .time_ms = u->past.time_ms, .now_ms = wall_time_now_ms()};
    struct config *config = mem_zalloc(sizeof(*config));
    enum archive_machine machine = ANYWHERE;
    enum err error = archive_config_load(u->arguments, &machine, config, problem);
    if (error == OK) {
        error = extract_prefix(&config->backup, cluster_id, request, u->job.prefix, out, problem);
    }
    config_free(config);
    mem_free(config);
    return error;
}

static enum cli_exit run_from_archive(struct undo *u, uint64_t cluster_id)
{
    struct extracted extracted = {0};
    struct problem problem = {""};
    if (extract_keys(u, cluster_id, &extracted, &problem) != OK) {
        if (cluster_id == u->cluster_id) {
            past_print_missing(&u->past);
        }
        fprintf(stderr, "%s%s\n", cluster_id == u->cluster_id ? "  " : "holdfastctl: ", problem.text);
        return CLI_FAILED;
    }
    if (extracted.cluster_id != cluster_id) {
        fprintf(stderr, "holdfastctl: the keys come from an earlier cluster of this name, with the id %016" PRIx64 "\n",
                extracted.cluster_id);
    }
    u->past.revision = extracted.point.revision;
    u->source_id = extracted.cluster_id;
    u->source_ms = u->past.time_ms != 0 ? u->past.time_ms : stamp_time_ms(extracted.point.stamp);
    u->job.backup = extracted.backup;
    u->job.path = extracted.folder;
    enum cli_exit code = run(u);
    extracted_free(&extracted);
    return code;
}

int command_undo(const struct cli_arguments *arguments)
{
    struct undo u = {.arguments = arguments, .listing.json = arguments->output == OUTPUT_JSON};
    u.job = (struct restore_job){.arguments = arguments,
                                 .prefix = view_of_text(arguments->words[1]),
                                 .deletes = true,
                                 .compares_leases = true,
                                 .keys = &u.listing};
    if (arguments->at == NULL && arguments->revision == 0) {
        return cli_misuse(arguments, "expected --at TIME or --rev REVISION");
    }
    uint64_t chosen_id = 0;
    struct problem problem;
    if (archive_config_cluster_id(arguments, &chosen_id, &problem) != OK) {
        return cli_misuse(arguments, problem.text);
    }
    cli_warn_of_open_prefix(u.job.prefix, CLI_SELECTS_LONGER_NAMES);
    enum cli_exit code = find_revisions(&u, chosen_id != 0);
    if (code != CLI_OK) {
        return code;
    }
    if (chosen_id == 0 && arguments->seen_revision != 0 && arguments->seen_revision < u.past.revision) {
        return cli_misuse(arguments,
                          "--seen-rev is before the revision to return to; expected the one that --plan prints");
    }
    return (int)(u.past.kept ? run(&u) : run_from_archive(&u, chosen_id != 0 ? chosen_id : u.cluster_id));
}
