/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover_archive.c: see recover_archive.h.
 *
 * A lost partition's ledger is gone with it. So only the archive can tell whether a survivor lacks its half of a
 * transaction with that partition, or has merely been idle.
 */
#include "recover_archive.h"

#include "cli/backup/archiver.h"
#include "cli/output/wall_time.h"
#include "partition.h"

#include <poll.h>
#include <string.h>

/* By then the backup service has uploaded the last changes that it got before the failure. */
#define SETTLE_MS (2 * ARCHIVER_FILE_EVERY_MS + 1000)

struct comparison {
    const Holdfast__V1__RecoverResponse *plan;
    struct compared {
        int64_t first_missed; /* the lowest revision of a record that the survivor lacks; 0: it has all */
        int64_t records;
    } groups[PARTITIONS_MAX + 1];
};

static bool is_surviving_partition(const Holdfast__V1__RecoveredGroup *g)
{
    return g->source == HOLDFAST__V1__RECOVERED_GROUP__SOURCE__SURVIVOR && g->partition[0] != '\0';
}

static enum err compare(void *context, const struct record *record, uint64_t place)
{
    struct comparison *c = context;
    UNUSED(place);
    if (record == NULL) {
        memset(c->groups, 0, sizeof(c->groups));
        return OK;
    }
    for (size_t i = 0; i < c->plan->n_groups; i++) {
        const Holdfast__V1__RecoveredGroup *g = c->plan->groups[i];
        struct compared *found = &c->groups[i];
        int64_t revision = record->numbers[0];
        if (!is_surviving_partition(g) ||
            !partition_bounds_cover(view_of(g->from.data, g->from.len), view_of(g->to.data, g->to.len), record->name,
                                    view_of(NULL, 0))) {
            continue;
        }
        found->records++;
        if (revision > g->revision && (found->first_missed == 0 || revision < found->first_missed)) {
            found->first_missed = revision;
        }
    }
    return OK;
}

static bool has_key_count(struct cli_session *session, const Holdfast__V1__RecoveredGroup *g, int64_t count)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response = NULL;
    const ProtobufCBinaryData no_bound = cli_binary(view_of("", 1));
    request.key = g->from.len > 0 ? g->from : no_bound;
    request.range_end = g->to.len > 0 ? g->to : no_bound;
    request.serializable = request.count_only = true;
    bool has = cli_call(session, METHOD_RANGE, &request.base, CLI_ONCE_QUIETLY, &response) == CLI_OK &&
               response->count == count;
    cli_free(response);
    return has;
}

/* Up to which revision the survivor has all changes of the archive. full_revision: of the full copy that was read. */
static int64_t complete_until(struct cli_session *session, const Holdfast__V1__RecoveredGroup *g,
                              const struct compared *found, int64_t full_revision)
{
    if (g->revision >= full_revision) {
        return found->first_missed != 0 ? found->first_missed - 1 : INT64_MAX;
    }
    /* A full copy shows no overwritten puts or deletions. After a missed deletion, the survivor has more keys. */
    return found->first_missed == 0 && has_key_count(session, g, found->records) ? INT64_MAX : g->revision;
}

enum err recover_archive_open(struct cli_session *session, const Holdfast__V1__RecoverResponse *plan,
                              struct archive_source **archive, int64_t *revision, struct problem *problem)
{
    struct point newest = {0};
    enum err error = archive_source_open(session->arguments, plan->header->cluster_id, archive, &newest, problem);
    int64_t wait_ms = MIN(stamp_time_ms(newest.stamp) + SETTLE_MS - wall_time_now_ms(), SETTLE_MS);
    if (error == OK && plan->removes && wait_ms > 0) {
        fprintf(stderr, "waiting a few seconds for the last upload of the backup service\n");
        (void)poll(NULL, 0, (int)wait_ms);
        archive_source_close(archive);
        error = archive_source_open(session->arguments, plan->header->cluster_id, archive, &newest, problem);
    }
    *revision = newest.revision;
    if (error != OK || !plan->removes) {
        return error;
    }
    struct comparison c = {.plan = plan};
    int64_t full_revision = 0;
    if (plan->n_groups > ARRAY_COUNT(c.groups)) {
        problem_set(problem, "the plan has too many partitions");
        return ERR_MALFORMED;
    }
    error = archive_source_scan(*archive, compare, &c, revision, &full_revision, problem);
    for (size_t i = 0; error == OK && i < plan->n_groups; i++) {
        if (is_surviving_partition(plan->groups[i])) {
            int64_t until = complete_until(session, plan->groups[i], &c.groups[i], full_revision);
            *revision = MIN(until, *revision);
        }
    }
    return error;
}

enum err recover_archive_check(const struct archive_source *archive, const Holdfast__V1__RecoverResponse *plan,
                               struct problem *problem)
{
    for (size_t i = 0; i < plan->n_groups; i++) {
        const Holdfast__V1__RecoveredGroup *g = plan->groups[i];
        int64_t revision = g->goes_back ? plan->cut : g->revision;
        if (g->source == HOLDFAST__V1__RECOVERED_GROUP__SOURCE__BACKUP && !archive_source_has(archive, revision)) {
            problem_set(problem,
                        "it lacks revision %" PRId64 ", at which partition %s agrees with the survivors; bring back a "
                        "better replica, or restore the whole cluster",
                        revision, g->partition);
            return ERR_NOT_FOUND;
        }
    }
    return OK;
}
