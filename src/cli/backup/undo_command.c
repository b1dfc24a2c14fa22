/* SPDX-License-Identifier: Apache-2.0 */
/*
 * undo_command.c: undo PREFIX makes the keys below a prefix what they were at a time or revision. It chooses the source: the
 * cluster's history if that still has the revision, and else the archive. restore_keys.h does the rest.
 */
#include "restore_batch.h"
#include "restore_keys.h"
#include "cli/archive/archive_config.h"
#include "cli/archive/extract.h"
#include "cli/keys/past.h"
#include "cli/output/wall_time.h"

#include <unistd.h>

struct undo {
    const struct cli_arguments *arguments;
    struct past past;
    uint64_t cluster_id;
    int64_t present_revision; /* before the first write */
    struct restore_job job;
    struct listing listing;
};

/* Ask the cluster for the past and the present revision. All reads are of the prefix, so the user needs no other rights. */
static enum cli_exit find_revisions(struct undo *u)
{
    struct cli_session session = {.arguments = u->arguments};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *present = NULL;
    struct view first = u->job.prefix;
    struct bytes end = {0};
    (void)cli_key_end(&first, NULL, true, false, &end);
    request.key = cli_binary(first);
    request.range_end = cli_binary(bytes_view(&end));
    request.count_only = true;
    enum cli_exit code = past_find(&session, first, bytes_view(&end), &u->past);
    code = code == CLI_OK ? restore_call(&session, METHOD_RANGE, &request.base, &present) : code;
    if (code == CLI_OK && present->header == NULL) {
        code = cli_unreadable();
    } else if (code == CLI_OK) {
        u->cluster_id = present->header->cluster_id;
        u->present_revision = present->header->revision;
    }
    cli_free(present);
    bytes_free(&end);
    cli_session_close(&session);
    return code;
}

/* It comes before the first write, so that the operator knows the way back also after an interruption. */
static void print_start(struct undo *u)
{
    struct listing *l = &u->listing;
    const char *source = u->past.kept ? "history" : "archive";
    if (l->json) {
        listing_object(l, NULL);
        past_list(l, &u->past);
        listing_text(l, "source", NULL, source);
        listing_value(l, "back_revision", NULL, "%" PRId64, u->present_revision);
        listing_array(l, u->arguments->plan ? "changes" : "kept_keys");
        return;
    }
    printf("undo           to revision %" PRId64 "%s%s, from the %s\n", u->past.revision,
           u->past.time_ms != 0 ? " as of " : "", u->past.time_ms != 0 ? wall_time_text(u->past.time_ms).text : "",
           source);
    if (!u->arguments->plan) {
        printf("way back       a second undo with --rev %" PRId64 " returns to the present keys\n",
               u->present_revision);
    }
    (void)fflush(stdout);
}

static void print_outcome(struct undo *u)
{
    const struct restore_job *job = &u->job;
    char ttl[64] = "their whole time to live";
    listing_close(&u->listing); /* the keys */
    restore_job_print(job, &u->listing);
    if (u->listing.json) {
        listing_value(&u->listing, "leases_granted", NULL, "%" PRIu64, job->granted);
        return;
    }
    if (u->past.kept) {
        (void)snprintf(ttl, sizeof(ttl), "%" PRIu32 " s (--ttl)", u->arguments->ttl_s);
    }
    if (u->arguments->plan && job->leased > 0) {
        printf("leases         %" PRIu64 " of these keys had a lease; leases that have ended return for %s\n",
               job->leased, ttl);
    } else if (job->granted > 0) {
        printf("leases         %" PRIu64
               " had ended and return for %s; their keys go with them unless a client renews them\n",
               job->granted, ttl);
    }
    if (u->arguments->plan) {
        printf("next           nothing was changed; undo with --rev %" PRId64 " --seen-rev %" PRId64
               " does this, and leaves alone what clients change from now on\n",
               u->past.revision, job->seen_revision);
    } else {
        printf("done           %" PRIu64 " keys are written, %" PRIu64 " were changed by clients meanwhile\n",
               job->written, job->kept);
    }
}

static enum cli_exit run(struct undo *u)
{
    struct restore_job *job = &u->job;
    job->history_revision = u->past.revision;
    job->seen_revision = u->arguments->seen_revision != 0 ? u->arguments->seen_revision : u->present_revision;
    print_start(u);
    enum cli_exit code = restore_job_run(job);
    if (code == CLI_OK) {
        print_outcome(u);
    }
    if (u->listing.json) {
        listing_end(&u->listing);
    }
    if (code != CLI_OK && job->written > 0) {
        fprintf(stderr,
                "holdfastctl: %" PRIu64 " keys were written before that; undo with --rev %" PRId64
                " --seen-rev %" PRId64 " writes the others\n",
                job->written, u->past.revision, job->seen_revision);
    } else if (code == CLI_OK && job->kept > 0) {
        fprintf(stderr,
                "holdfastctl: %" PRIu64 " keys stay as clients have changed them; undo with only --rev %" PRId64
                " overwrites them too\n",
                job->kept, u->past.revision);
        code = CLI_FAILED;
    }
    return code;
}

static enum cli_exit run_from_archive(struct undo *u)
{
    const char *path = u->arguments->file != NULL ? u->arguments->file : CLI_CONFIG_DEFAULT;
    struct config *config = mem_zalloc(sizeof(*config));
    struct extracted extracted = {0};
    struct problem problem = {
        "an archive may have these keys; expected -f with the configuration of a node that has backup.to"};
    enum cli_exit code = CLI_FAILED;
    enum archive_machine machine = ANYWHERE;
    enum err error = u->arguments->file != NULL || access(path, F_OK) == 0
                         ? archive_config_load(u->arguments, &machine, config, &problem)
                         : ERR_NOT_FOUND;
    if (error == OK) {
        error = extract_prefix(config, u->cluster_id,
                               (struct target){.revision = u->past.revision, .time_ms = u->past.time_ms}, u->job.prefix,
                               &extracted, &problem);
    }
    if (error == OK) {
        if (extracted.cluster_id != u->cluster_id) {
            fprintf(stderr,
                    "holdfastctl: the keys come from an earlier cluster of this name, with the id %016" PRIx64 "\n",
                    extracted.cluster_id);
        }
        u->past.revision = extracted.revision;
        u->job.backup = extracted.backup;
        u->job.path = extracted.folder;
        code = run(u);
    } else {
        past_print_missing(&u->past);
        fprintf(stderr, "  %s\n", problem.text);
    }
    extracted_free(&extracted);
    config_free(config);
    mem_free(config);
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
    enum cli_exit code = find_revisions(&u);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->seen_revision != 0 && arguments->seen_revision < u.past.revision) {
        return cli_misuse(arguments,
                          "--seen-rev is before the revision to return to; expected the one that --plan prints");
    }
    return (int)(u.past.kept ? run(&u) : run_from_archive(&u));
}
