/* SPDX-License-Identifier: Apache-2.0 */
/* recover_print.c: see recover_print.h. */
#include "recover_print.h"

#include "cli/output/wall_time.h"
#include "partition.h"

#include <inttypes.h>

#define QUORUM   HOLDFAST__V1__RECOVERED_GROUP__SOURCE__QUORUM
#define SURVIVOR HOLDFAST__V1__RECOVERED_GROUP__SOURCE__SURVIVOR

struct group_text recover_group_text(const Holdfast__V1__RecoveredGroup *g)
{
    struct group_text out;
    (void)snprintf(out.text, sizeof(out.text), "%s%s", g->partition[0] != '\0' ? "partition " : "group 0",
                   g->partition);
    return out;
}

/* A time by which the cluster had reached the revision, or had almost; 0: none is known. */
static int64_t time_of(const Holdfast__V1__RecoverResponse *plan, struct cli_session *session, int64_t revision)
{
    Holdfast__V1__GetTimesRequest request = HOLDFAST__V1__GET_TIMES_REQUEST__INIT;
    Holdfast__V1__GetTimesResponse *times = NULL;
    int64_t time_ms = 0;
    if (revision >= plan->marked_revision) {
        return plan->marked_ms;
    }
    request.after_revision = revision - 1;
    request.limit = 1;
    request.serializable = true;
    if (cli_call(session, METHOD_GET_TIMES, &request.base, CLI_ONCE_QUIETLY, &times) == CLI_OK && times->n_marks > 0) {
        bool is_older_than_marks = times->oldest != NULL && times->oldest->revision > revision;
        time_ms = is_older_than_marks ? 0 : times->marks[0]->time_ms;
    }
    cli_free(times);
    return time_ms;
}

/* ---- as text ----------------------------------------------------------------------------------------- */

static void print_revision(const Holdfast__V1__RecoverResponse *plan, struct cli_session *session, int64_t revision)
{
    int64_t time_ms = time_of(plan, session, revision);
    printf("revision %" PRId64, revision);
    if (time_ms != 0) {
        printf(" (%s)", wall_time_text(time_ms).text);
    }
}

static void print_group_name(const Holdfast__V1__RecoverResponse *plan, const Holdfast__V1__RecoveredGroup *g)
{
    char range[PARTITION_RANGE_TEXT_MAX];
    if (g->partition[0] != '\0') {
        printf("%s (%s)", recover_group_text(g).text,
               partition_range_text(view_of(g->from.data, g->from.len), view_of(g->to.data, g->to.len), range));
    } else {
        printf("%s", plan->n_groups == 1 ? "the cluster" : "group 0");
    }
}

static void print_lost(const Holdfast__V1__RecoverResponse *plan, struct cli_session *session,
                       const Holdfast__V1__RecoveredGroup *g)
{
    printf("recovers       ");
    print_group_name(plan, g);
    if (g->source == SURVIVOR) {
        printf(" from its replica on %s\n", g->survivor);
    } else {
        printf(" from the backup archive, because no replica has its keys\n");
    }
    if ((g->partition[0] != '\0' || plan->n_groups == 1) && g->revision != 0) {
        printf("  may be lost  its writes after ");
        print_revision(plan, session, g->revision);
        printf(", if there were any\n");
    }
    for (size_t i = 0; i < g->n_pinned; i++) {
        printf("%s%s", i == 0 ? "  pinned to    " : ", ", g->pinned[i]);
    }
    if (g->n_pinned > 0) {
        printf(", so it gets %s only from an empty node of that name, or after partition move\n",
               g->n_pinned == 1 ? "this replica" : "each of these replicas");
    }
    if (g->group == GROUP_DEFAULT && g->source == SURVIVOR) {
        printf("  may be lost  the last changes of users, roles and leases\n");
    }
}

static void print_cut(const Holdfast__V1__RecoverResponse *plan, struct cli_session *session)
{
    for (size_t i = 0; i < plan->n_groups; i++) {
        if (plan->groups[i]->goes_back) {
            printf("goes back      ");
            print_group_name(plan, plan->groups[i]);
            printf("\n");
        }
    }
    printf("  will be lost their writes after ");
    print_revision(plan, session, plan->cut);
    printf(", the last consistent one:\n"
           "               a later transaction would be half applied. Any partition that shares a transaction with\n"
           "               them before the recovery goes back, too\n");
}

static void print_effects(const Holdfast__V1__RecoverResponse *plan)
{
    size_t kept = 0;
    for (size_t i = 0; i < plan->n_groups; i++) {
        const Holdfast__V1__RecoveredGroup *g = plan->groups[i];
        kept += g->partition[0] != '\0' && g->source == QUORUM && !g->goes_back ? 1 : 0;
    }
    if (kept > 0) {
        printf("keeps          all writes of %s\n", listing_counted(kept, "other partition").text);
    }
    if (plan->cancels_transfer) {
        printf("cancels        the split or merge that is in progress\n");
    }
    if (plan->n_groups > 0 && plan->groups[0]->source == SURVIVOR) {
        printf("revision       jumps past all that the lost members may have used\n");
    }
    printf("history        of the recovered keys is compacted, so their watchers resync; no revision is reused\n");
}

void recover_print(const struct recover_view *v, struct cli_session *session)
{
    const Holdfast__V1__RecoverResponse *plan = v->plan;
    printf("cluster        ID %016" PRIx64 "%s\n", plan->header->cluster_id,
           plan->running ? "; a recovery is in progress" : "");
    for (size_t i = 0; i < plan->n_unreachable; i++) {
        printf("%-14s %s at %s: %s\n", plan->removes ? "removes" : "down", plan->unreachable[i]->name,
               plan->unreachable[i]->peer, v->answers[i]);
    }
    for (size_t i = 0; i < plan->n_groups; i++) {
        if (plan->groups[i]->source != QUORUM) {
            print_lost(plan, session, plan->groups[i]);
        }
    }
    if (plan->cut != 0) {
        print_cut(plan, session);
    }
    if (plan->needed && v->refusal.text[0] == '\0') {
        print_effects(plan);
    }
}

/* ---- as JSON ----------------------------------------------------------------------------------------- */

static void list_revision(const Holdfast__V1__RecoverResponse *plan, struct cli_session *session, struct listing *l,
                          int64_t revision)
{
    int64_t time_ms = time_of(plan, session, revision);
    listing_value(l, "revision", NULL, "%" PRId64, revision);
    if (time_ms != 0) {
        listing_value(l, "time_ms", NULL, "%" PRId64, time_ms);
    }
}

static void list_group(const Holdfast__V1__RecoverResponse *plan, struct cli_session *session, struct listing *l,
                       const Holdfast__V1__RecoveredGroup *g)
{
    listing_object(l, NULL);
    listing_value(l, "group", NULL, "%" PRIu32, g->group);
    if (g->partition[0] != '\0') {
        listing_text(l, "partition", NULL, g->partition);
        listing_bytes(l, "from", view_of(g->from.data, g->from.len));
        listing_bytes(l, "to", view_of(g->to.data, g->to.len));
    }
    listing_text(l, "source", NULL, g->source == QUORUM ? "quorum" : g->source == SURVIVOR ? "survivor" : "backup");
    if (g->source == SURVIVOR) {
        listing_text(l, "survivor", NULL, g->survivor);
    }
    if (g->source != QUORUM) {
        list_revision(plan, session, l, g->revision);
    }
    listing_flag(l, "goes_back", NULL, g->goes_back && plan->cut != 0);
    listing_close(l);
}

void recover_list(const struct recover_view *v, struct cli_session *session, struct listing *l)
{
    const Holdfast__V1__RecoverResponse *plan = v->plan;
    listing_object(l, NULL);
    listing_id(l, "cluster_id", NULL, plan->header->cluster_id);
    listing_flag(l, "needed", NULL, plan->needed);
    listing_flag(l, "running", NULL, plan->running);
    if (v->refusal.text[0] != '\0') {
        listing_text(l, "refusal", NULL, v->refusal.text);
    }
    listing_flag(l, "cancels_transfer", NULL, plan->cancels_transfer);
    listing_array(l, "unreachable");
    for (size_t i = 0; i < plan->n_unreachable; i++) {
        listing_object(l, NULL);
        listing_text(l, "name", NULL, plan->unreachable[i]->name);
        listing_id(l, "id", NULL, plan->unreachable[i]->id);
        listing_text(l, "peer", NULL, plan->unreachable[i]->peer);
        listing_flag(l, "removed", NULL, plan->removes);
        listing_close(l);
    }
    listing_close(l);
    listing_array(l, "groups");
    for (size_t i = 0; i < plan->n_groups; i++) {
        list_group(plan, session, l, plan->groups[i]);
    }
    listing_close(l);
    if (plan->cut != 0) {
        listing_object(l, "cut");
        list_revision(plan, session, l, plan->cut);
        listing_close(l);
    }
}
