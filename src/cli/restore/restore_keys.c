/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_keys.c: writes the keys of a source into a running cluster, in two passes. See restore_keys.h. The command
 * snapshot restore FILE --prefix PREFIX is at the end.
 *
 *   1. look    The keys below the prefix, as they are at one revision of the cluster, are compared with those of the
 *              source. Both come in key order. Differences go to a temporary file, with the mod revision seen. Values
 *              from the history go there too, so that a compaction cannot stop the second pass.
 *   2. write   The differences are written in batches (restore_batch.h).
 *
 * A job promises:
 *   - A key that a client creates, changes or deletes after that revision stays as the client left it.
 *     restore_batch.h says how that works for a key that is too large for a transaction.
 *   - A key that is as in the source is not written.
 *   - No key with a lease is deleted, because a running client owns it: a lock, a session or a registration.
 *   - A lease that has ended is granted again under its id. So a key that should end with its owner does not stay
 *     forever. A backup has the lease's time to live. The history does not, so --ttl gives it.
 *   - A key that the cluster refuses is named and skipped, and the job fails after it has written the others.
 *   - Clients may see some batches and not yet the others. A job that is interrupted can be started again.
 *
 * If the source is a backup or the history, it also promises:
 *   - No key with a lease is changed.
 *   - The key of a lock or an election is never written again. Its former holder would not know, and not release it.
 *
 * If the source is a list, it also promises:
 *   - Few differences are one transaction, which writes all or none. Only a node with low limits refuses that.
 *   - Nothing is written if a pair is too large for the node.
 */
#include "restore_keys.h"

#include "restore_batch.h"
#include "cli/connection/failure.h"
#include "cli/keys/key_range.h"
#include "cli/restore/restore_node.h"
#include "cli/output/progress.h"
#include "text.h"

#include <string.h>

#define FIRST_PAGE_KEYS 100
#define PAGE_BYTES      ((int64_t)1 << 20)
#define PAGE_KEYS_MAX   512

struct restoring {
    struct restore_job *job;
    struct cli_session session;
    struct pager present;       /* the keys below the prefix, at the revision of the cluster that is compared */
    struct pager history;       /* those at job->history_revision, if the source is the history */
    size_t listed;              /* how many pairs of job->list are read */
    const struct pair *largest; /* of those that differ, or NULL */
    size_t difference_bytes;    /* as a batch counts them */
    FILE *differences;
    struct restore_batch batch;
    uint64_t reported_ms;
};

static enum cli_exit backup_problem(const struct restoring *r, enum err error)
{
    fprintf(stderr, "holdfastctl: %s cannot be read: %s\n", r->job->path, err_text(error));
    return CLI_FAILED;
}

static uint64_t count_differences(const struct restore_job *job)
{
    return job->counts[RESTORE_CREATE] + job->counts[RESTORE_REPLACE] + job->counts[RESTORE_DELETE];
}

/* ---- 1. look: the cluster and the source ------------------------------------------------------------ */

static enum cli_exit read_page(struct pager *p, Etcdserverpb__RangeResponse **out)
{
    enum cli_exit code = restore_read_page(p->session, &p->request, out);
    if (code != CLI_OK) {
        return code;
    }
    return (*out)->header != NULL ? CLI_OK : cli_unreadable();
}

void restore_start_pager(struct pager *p, struct cli_session *session, struct view first, struct view end,
                         int64_t revision)
{
    const struct pager_settings settings = {.first_page_keys = FIRST_PAGE_KEYS,
                                            .page_bytes = PAGE_BYTES,
                                            .page_keys_max = PAGE_KEYS_MAX,
                                            .in_windows = true,
                                            .read = read_page};
    pager_start(p, session, first, end, &settings);
    p->request.revision = revision;
}

/*
 * --plan prints a revision that is not older than the backup. An operator who gives an older --rev probably expects a
 * restore to that point in time, which this command cannot do. header: of the cluster's first page.
 */
static enum cli_exit check_seen_revision(const struct restore_job *job, const Etcdserverpb__ResponseHeader *header)
{
    if (job->backup == NULL || job->seen_revision == 0) {
        return CLI_OK;
    }
    const struct backup_facts *backup = backup_facts(job->backup);
    if (header->cluster_id != backup->cluster_id || job->seen_revision >= MIN(backup->revision, header->revision)) {
        return CLI_OK;
    }
    fprintf(stderr,
            "holdfastctl: --rev %" PRId64
            " is older than the backup, and a restore always writes the keys as of the backup's "
            "revision %" PRId64 "; expected the revision that --plan prints. Nothing was written\n",
            job->seen_revision, backup->revision);
    return CLI_USAGE;
}

static enum cli_exit start_source(struct restoring *r)
{
    enum err error = r->job->backup != NULL ? backup_scan_start(r->job->backup, r->job->prefix) : OK;
    return error == OK ? CLI_OK : backup_problem(r, error);
}

/* The next key of the source, valid until the next call. *found is false after the last. */
static enum cli_exit next_there(struct restoring *r, struct backup_key *out, bool *found)
{
    if (r->job->list != NULL) {
        *found = r->listed < r->job->list->count;
        if (*found) {
            const struct pair *pair = &r->job->list->pairs[r->listed++];
            *out = (struct backup_key){.key = bytes_view(&pair->key), .value = pair->value};
        }
        return CLI_OK;
    }
    if (r->job->backup != NULL) {
        enum err error = backup_scan_next(r->job->backup, out);
        *found = error == OK;
        return error == OK || error == ERR_NOT_FOUND ? CLI_OK : backup_problem(r, error);
    }
    const Mvccpb__KeyValue *kv = NULL;
    enum cli_exit code = pager_next_key(&r->history, &kv);
    *found = kv != NULL;
    if (kv != NULL) {
        *out = (struct backup_key){.key = cli_view(&kv->key), .value = cli_view(&kv->value), .lease = kv->lease};
    }
    return code;
}

/* ---- 1. look: differences -------------------------------------------------------------------------- */

/* A difference in the temporary file, followed by the key and the value. A value of a backup is left out. */
struct difference {
    uint32_t kind;
    uint32_t key_size, value_size, seen_bytes;
    int64_t seen_revision, lease;
};

static enum cli_exit file_problem(void)
{
    fprintf(stderr,
            "holdfastctl: the temporary file with the differences cannot be written or read; check the free space in "
            "/tmp\n");
    return CLI_FAILED;
}

static bool save(struct restoring *r, struct view bytes)
{
    return bytes.size == 0 || fwrite(bytes.data, bytes.size, 1, r->differences) == 1;
}

static size_t size_of_pair(const struct pair *pair)
{
    return pair != NULL ? pair->key.size + pair->value.size : 0;
}

/* The pair of the list that was read last is a difference. */
static void note_size(struct restoring *r)
{
    const struct pair *pair = &r->job->list->pairs[r->listed - 1];
    if (size_of_pair(pair) > size_of_pair(r->largest)) {
        r->largest = pair;
    }
}

/* seen: the key in the cluster; NULL: it does not exist. */
static enum cli_exit note(struct restoring *r, enum restore_kind kind, const struct backup_key *wanted,
                          const Mvccpb__KeyValue *seen)
{
    static const char *const words[RESTORE_KINDS] = {"create", "change", "delete"};
    ASSERT((kind == RESTORE_CREATE) == (seen == NULL));
    ASSERT(kind != RESTORE_DELETE || r->job->deletes);
    r->job->counts[kind]++;
    r->job->leased += wanted->lease != 0;
    size_t seen_bytes = seen != NULL ? seen->value.len : 0;
    r->difference_bytes += restore_change_bytes(wanted->key.size, wanted->value.size, seen_bytes);
    if (r->job->list != NULL && kind != RESTORE_DELETE) {
        note_size(r);
    }
    if (r->job->list != NULL && kind == RESTORE_DELETE && !pair_list_covers(r->job->list, wanted->key) &&
        r->job->unproven++ == 0) {
        r->job->first_unproven = pair_quote(wanted->key);
    }
    if (r->job->arguments->plan) {
        restore_list_key(r->job->keys, words[kind], wanted->key, "");
        return CLI_OK;
    }
    struct view value = r->job->backup == NULL ? wanted->value : (struct view){0};
    const struct difference d = {.kind = kind,
                                 .key_size = (uint32_t)wanted->key.size,
                                 .value_size = (uint32_t)value.size,
                                 .seen_bytes = (uint32_t)seen_bytes,
                                 .seen_revision = seen != NULL ? seen->mod_revision : 0,
                                 .lease = wanted->lease};
    return save(r, view_of(&d, sizeof(d))) && save(r, wanted->key) && save(r, value) ? CLI_OK : file_problem();
}

/*
 * Compare a key whose old value was too large for the node to send. The key counts as the same only if it was not
 * written after history_revision. Otherwise it is skipped.
 */
static void compare_without_value(struct restoring *r, struct view key, const Mvccpb__KeyValue *here)
{
    if (here != NULL && here->mod_revision <= r->job->history_revision) {
        r->job->same++;
        return;
    }
    r->job->counts[here != NULL ? RESTORE_REPLACE : RESTORE_CREATE]++;
    restore_skip_key(r->job, key, "its old value is too large for the node to send; raise client.bytes_in_flight_max");
}

/* etcd's clients name the key of a lock or an election after its lease: NAME/694d7b0a. */
static bool is_lock_key(const struct backup_key *key)
{
    char suffix[32];
    (void)snprintf(suffix, sizeof(suffix), "/%" PRIx64, (uint64_t)key->lease);
    return key->lease != 0 && text_ends_with(key->key, suffix);
}

/* The JSON of a run has only the count, because its array is that of the conflicts. */
static enum cli_exit spare(struct restore_job *job, struct view key, const char *reason)
{
    job->spared++;
    if (job->arguments->plan || job->arguments->output != OUTPUT_JSON) {
        restore_list_key(job->keys, "leave", key, reason);
    }
    return CLI_OK;
}

/* Compare one key, which the source, the cluster or both have. */
static enum cli_exit compare(struct restoring *r, const struct backup_key *there, const Mvccpb__KeyValue *here)
{
    static const char of_lease[] = ": it belongs to a live lease";
    bool is_leased = here != NULL && here->lease != 0;
    if (there == NULL) {
        ASSERT(here != NULL);
        if (!r->job->deletes || (r->job->list != NULL && is_leased)) {
            r->job->only_here++;
            return CLI_OK;
        }
        if (is_leased) {
            return spare(r->job, cli_view(&here->key), of_lease);
        }
        return note(r, RESTORE_DELETE, &(struct backup_key){.key = cli_view(&here->key)}, here);
    }
    r->job->in_source++;
    if (r->history.request.keys_only) {
        compare_without_value(r, there->key, here);
        return CLI_OK;
    }
    bool same_value = here != NULL && !r->present.request.keys_only && view_equal(there->value, cli_view(&here->value));
    if (same_value && (!r->job->compares_leases || there->lease == here->lease)) {
        r->job->same++;
        return CLI_OK;
    }
    if (is_leased && r->job->list == NULL) {
        return spare(r->job, there->key, of_lease);
    }
    if (is_lock_key(there)) {
        return spare(r->job, there->key, ": it was a lock or an election, which its client must acquire again");
    }
    return note(r, here != NULL ? RESTORE_REPLACE : RESTORE_CREATE, there, here);
}

/* Compare the next keys: < 0 if the source's is first, > 0 if the cluster's is first, 0 if they are equal. */
static int order_of(const struct backup_key *there, const Mvccpb__KeyValue *here)
{
    if (there == NULL || here == NULL) {
        return there != NULL ? -1 : 1;
    }
    return view_compare(there->key, cli_view(&here->key));
}

/* Start to read the source (`there`) and the cluster (`here`), and get the first key of each. */
static enum cli_exit start_look(struct restoring *r, struct backup_key *there, bool *found,
                                const Mvccpb__KeyValue **here)
{
    enum cli_exit code = start_source(r);
    if (code != CLI_OK) {
        return code;
    }
    code = next_there(r, there, found);
    if (code != CLI_OK) {
        return code;
    }
    code = pager_next_key(&r->present, here);
    if (code == CLI_FAILED && cli_session_refused_with(&r->session, ERR_COMPACTED)) {
        fprintf(stderr, "  the plan is older than the cluster's history, or from before a restore; run --plan again\n");
    }
    if (code != CLI_OK) {
        return code;
    }
    r->job->cluster_id = r->present.page->header->cluster_id;
    return check_seen_revision(r->job, r->present.page->header);
}

static enum cli_exit look(struct restoring *r)
{
    struct backup_key there = {0};
    bool found = false;
    const Mvccpb__KeyValue *here = NULL;
    enum cli_exit code = start_look(r, &there, &found, &here);
    for (uint64_t count = 1; code == CLI_OK && (found || here != NULL); count++) {
        int order = order_of(found ? &there : NULL, here);
        code = compare(r, order <= 0 ? &there : NULL, order >= 0 ? here : NULL);
        if (code == CLI_OK && order >= 0) {
            code = pager_next_key(&r->present, &here);
        }
        if (code == CLI_OK && order <= 0) {
            code = next_there(r, &there, &found);
        }
        if (progress_is_due(&r->reported_ms)) {
            fprintf(stderr, "holdfastctl: %" PRIu64 " keys are compared so far\n", count);
        }
    }
    return code;
}

/* ---- 2. write --------------------------------------------------------------------------------------- */

static enum cli_exit write_batch(struct restoring *r)
{
    enum cli_exit code = restore_batch_write(&r->batch);
    if (progress_is_due(&r->reported_ms)) {
        fprintf(stderr, "holdfastctl: %" PRIu64 " of %" PRIu64 " keys are written so far\n", r->job->written,
                count_differences(r->job));
    }
    return code;
}

/* Read the backup again in step with the differences: both are in key order. */
static enum cli_exit find_value(struct restoring *r, struct restore_change *change)
{
    struct backup_key there = {0};
    enum err error = OK;
    do {
        error = backup_scan_next(r->job->backup, &there);
    } while (error == OK && !view_equal(there.key, bytes_view(&change->key)));
    if (error != OK) {
        return backup_problem(r, error);
    }
    change->value = bytes_copy(there.value);
    return CLI_OK;
}

static bool load(struct restoring *r, size_t size, struct bytes *out)
{
    *out = (struct bytes){.data = mem_alloc(size), .size = size};
    return fread(out->data, 1, size, r->differences) == size;
}

static enum cli_exit write_one(struct restoring *r, const struct difference *d)
{
    struct restore_change change = {.deletes = d->kind == RESTORE_DELETE,
                                    .lease = d->lease,
                                    .seen_revision = d->seen_revision,
                                    .seen_bytes = d->seen_bytes};
    enum cli_exit code = load(r, d->key_size, &change.key) ? CLI_OK : file_problem();
    if (code == CLI_OK && r->job->backup == NULL) {
        code = load(r, d->value_size, &change.value) ? CLI_OK : file_problem();
    } else if (code == CLI_OK && !change.deletes) {
        code = find_value(r, &change);
    }
    if (code == CLI_OK && restore_batch_is_full(&r->batch, &change)) {
        code = write_batch(r);
    }
    if (code == CLI_OK) {
        restore_batch_add(&r->batch, &change);
    }
    bytes_free(&change.key);
    bytes_free(&change.value);
    return code;
}

/* Whether the differences are few enough for one transaction. Then they also fit into one batch. */
static bool is_small(const struct restoring *r)
{
    uint64_t count = count_differences(r->job);
    return count > 0 && count <= RESTORE_ATOMIC_KEYS && (count == 1 || r->difference_bytes <= RESTORE_BATCH_BYTES);
}

/* Fail if the node would refuse the largest pair that differs. */
static enum cli_exit check_largest(struct restoring *r)
{
    const struct pair *pair = r->largest;
    bool fits = true;
    enum cli_exit code =
        pair != NULL ? restore_probe_size(&r->session, bytes_view(&pair->key), pair->value, &fits) : CLI_OK;
    if (code != CLI_OK || fits) {
        return code;
    }
    struct problem problem;
    (void)pair_mistake(&problem, pair->origin,
                       "the key %s and its value are too large for client.request_bytes_max: %zu bytes",
                       pair_quote(bytes_view(&pair->key)).text, size_of_pair(pair));
    fprintf(stderr, "holdfastctl: %s\n  nothing was written\n", problem.text);
    return CLI_FAILED;
}

static enum cli_exit write_all(struct restoring *r)
{
    ASSERT(!r->job->arguments->plan);
    struct difference d;
    enum cli_exit code = check_largest(r);
    if (code != CLI_OK) {
        return code;
    }
    code = fseek(r->differences, 0, SEEK_SET) == 0 ? start_source(r) : file_problem();
    while (code == CLI_OK && fread(&d, sizeof(d), 1, r->differences) == 1) {
        code = write_one(r, &d);
    }
    if (code == CLI_OK && ferror(r->differences)) {
        code = file_problem();
    }
    if (code != CLI_OK) {
        return code;
    }
    if (r->job->is_atomic) {
        ASSERT(r->batch.count == count_differences(r->job));
        code = restore_batch_write_atomically(&r->batch);
    }
    if (r->job->is_atomic) { /* still: the node has not refused the size of the transaction */
        return code;
    }
    code = write_batch(r);
    ASSERT(code != CLI_OK || r->job->written + r->job->kept + r->job->skipped == count_differences(r->job));
    return code;
}

/* ---- a job ------------------------------------------------------------------------------------------ */

enum cli_exit restore_job_run(struct restore_job *job)
{
    struct restoring r = {.job = job, .session.arguments = job->arguments, .reported_ms = grpc_channel_clock_ms()};
    struct view first = job->prefix;
    struct bytes end = {0};
    ASSERT(job->list != NULL || job->backup != NULL || job->history_revision > 0);
    r.differences = tmpfile();
    if (r.differences == NULL) {
        return file_problem();
    }
    (void)cli_key_end(&first, NULL, true, false, &end);
    restore_start_pager(&r.present, &r.session, first, bytes_view(&end), job->seen_revision);
    restore_start_pager(&r.history, &r.session, first, bytes_view(&end), job->history_revision);
    restore_batch_init(&r.batch, job, &r.session);
    enum cli_exit code = look(&r);
    job->is_atomic = job->list != NULL && is_small(&r);
    if (code == CLI_OK && job->approve != NULL) {
        (void)fflush(stdout);
        code = job->approve(job);
    }
    if (code == CLI_OK && !job->arguments->plan) {
        code = write_all(&r);
    }
    job->seen_revision = r.present.request.revision;
    job->finished = code == CLI_OK;
    if (job->finished && job->skipped > 0) {
        fprintf(stderr, "holdfastctl: %s could not be written; fix the cause and run the command again\n",
                KEYS_TEXT(job->skipped));
        code = CLI_FAILED;
    }
    pager_end(&r.present);
    pager_end(&r.history);
    bytes_free(&end);
    restore_batch_free(&r.batch);
    cli_session_close(&r.session);
    (void)fclose(r.differences);
    return code;
}

void restore_job_print(const struct restore_job *job, struct listing *l)
{
    if (!l->json) {
        printf("compared       with revision %" PRId64 " of the cluster: %s to create, %" PRIu64 " to change, %" PRIu64
               " to delete, %" PRIu64 " unchanged\n",
               job->seen_revision, KEYS_TEXT(job->counts[RESTORE_CREATE]), job->counts[RESTORE_REPLACE],
               job->counts[RESTORE_DELETE], job->same);
        if (job->spared > 0) {
            printf("left alone     %s of locks or live leases\n", KEYS_TEXT(job->spared));
        }
        return;
    }
    listing_value(l, "revision", NULL, "%" PRId64, job->seen_revision);
    listing_value(l, "create", NULL, "%" PRIu64, job->counts[RESTORE_CREATE]);
    listing_value(l, "change", NULL, "%" PRIu64, job->counts[RESTORE_REPLACE]);
    listing_value(l, "delete", NULL, "%" PRIu64, job->counts[RESTORE_DELETE]);
    listing_value(l, "same", NULL, "%" PRIu64, job->same);
    listing_value(l, "only_in_cluster", NULL, "%" PRIu64, job->only_here);
    listing_value(l, "left_alone", NULL, "%" PRIu64, job->spared);
    listing_value(l, "written", NULL, "%" PRIu64, job->written);
    listing_value(l, "kept", NULL, "%" PRIu64, job->kept);
    listing_value(l, "skipped", NULL, "%" PRIu64, job->skipped);
    listing_flag(l, "done", NULL, !job->arguments->plan);
}

void restore_job_print_done(const struct restore_job *job)
{
    ASSERT(!job->arguments->plan);
    if (job->written == 0) {
        printf("done           nothing was written");
    } else {
        printf("done           wrote %s%s", KEYS_TEXT(job->written), job->is_atomic ? " in one transaction" : "");
    }
    if (job->kept > 0) {
        printf("; clients changed %s meanwhile, and their changes were kept", KEYS_TEXT(job->kept));
    }
    printf("\n");
}

/* ---- snapshot restore --prefix ---------------------------------------------------------------------- */

/* Why the backup may be the wrong file, or the endpoint the wrong cluster. NULL: there is no sign of that. */
static const char *doubt_of(const struct restore_job *job)
{
    if (backup_facts(job->backup)->cluster_id != job->cluster_id) {
        return "is from another cluster";
    }
    return job->in_source == 0 ? "has no keys under this prefix" : NULL;
}

/* A doubtful backup may be meant, but it destroys nothing until the operator has seen a plan. --rev shows that. */
static enum cli_exit approve_backup(const struct restore_job *job)
{
    uint64_t destroyed = job->counts[RESTORE_REPLACE] + job->counts[RESTORE_DELETE];
    if (destroyed == 0 || doubt_of(job) == NULL || job->arguments->plan || job->arguments->revision != 0) {
        return CLI_OK;
    }
    fprintf(stderr,
            "holdfastctl: %s %s, and would overwrite or delete %s\n"
            "  nothing was written. If you mean it, review the changes with --plan, then rerun with the --rev that it "
            "prints\n",
            job->path, doubt_of(job), KEYS_TEXT(destroyed));
    return CLI_FAILED;
}

static void print_outcome(const struct restore_job *job, struct listing *l)
{
    if (l->json && job->arguments->plan) {
        listing_close(l); /* the changes */
    } else {
        listing_object(l, NULL);
    }
    restore_job_print(job, l);
    if (l->json) {
        listing_end(l);
        return;
    }
    if (job->only_here > 0) {
        printf("not deleted    %s missing from the backup; --exact deletes such keys\n", KEYS_TEXT(job->only_here));
    }
    if (!job->arguments->plan) {
        restore_job_print_done(job);
        return;
    }
    if (doubt_of(job) != NULL) {
        printf("warning        the backup %s; the running cluster has the id %016" PRIx64 "\n", doubt_of(job),
               job->cluster_id);
    }
    printf("next           nothing was changed. To apply this plan, rerun with --rev %" PRId64
           " instead of --plan. Keys that clients change in the meantime are skipped\n",
           job->seen_revision);
}

enum cli_exit restore_keys(const struct cli_arguments *arguments, const char *path, struct view prefix, bool exact)
{
    struct problem problem = {""};
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    struct restore_job job = {.arguments = arguments,
                              .prefix = prefix,
                              .path = path,
                              .seen_revision = arguments->revision,
                              .deletes = exact,
                              .approve = approve_backup,
                              .keys = l.json && !arguments->plan ? NULL : &l};
    struct source file;
    if (source_open(path, arguments->force, &file, &problem) != OK) {
        source_close(&file);
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        return CLI_FAILED;
    }
    job.backup = file.backup;
    if (!l.json) {
        restore_print_backup(path, backup_facts(job.backup), &file);
    } else if (arguments->plan) {
        listing_object(&l, NULL);
        listing_array(&l, "changes");
    }
    enum cli_exit code = restore_job_run(&job);
    if (job.finished) {
        print_outcome(&job, &l);
    } else if (job.written > 0) {
        fprintf(stderr, "holdfastctl: the restore stopped after %s; to write the rest, rerun with --rev %" PRId64 "\n",
                KEYS_TEXT(job.written), job.seen_revision);
    }
    source_close(&file);
    return code;
}
