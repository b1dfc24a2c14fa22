/* SPDX-License-Identifier: Apache-2.0 */
/* cluster_status.c: `cluster status`. The commands that change the cluster print the same afterwards. */
#include "backup_status.h"
#include "catch_up_status.h"
#include "cluster_manage.h"

#include "api/plan/cluster_plan.h"
#include "base/amount.h"
#include "cli/commands.h"
#include "cli/connection/ask.h"
#include "cli/partition/partition_commands.h"
#include "feature.h"

#include <string.h>

#define ROLE_TEXT_MAX     80
#define MEMBER_TIMEOUT_MS 1000U

static void print_autopilot(const Holdfast__V1__GetClusterResponse *c)
{
    static const char *const actions[] = {"has nothing to change", "is waiting", "is changing the voters"};
    const Holdfast__V1__Autopilot *pilot = c->autopilot;
    const char *paused = c->wish->paused ? " (paused)" : "";
    if (pilot == NULL || !c->from_leader) {
        printf("autopilot status is unknown%s: no leader responds\n", paused);
        return;
    }
    unsigned action = (unsigned)pilot->action;
    const char *doing = action < ARRAY_COUNT(actions) ? actions[action] : "is busy";
    printf("autopilot %s%s%s%s\n", action == 0 && pilot->n_moves > 0 ? "has replicas to move; see cluster plan" : doing,
           paused, pilot->reason[0] != '\0' ? ": " : "", pilot->reason);
    if (pilot->n_moves > 0) {
        printf("next replica move: %s\n", pilot->moves[0]);
    }
    if (pilot->last_change[0] != '\0') {
        printf("last change %s ago: %s\n", amount_of_ms(pilot->last_change_ago_ms).text, pilot->last_change);
    }
}

static void print_policy(const Holdfast__V1__GetClusterResponse *c)
{
    const Holdfast__V1__Wish *policy = c->wish;
    if (policy == NULL) {
        return;
    }
    if (policy->voters == 0) {
        printf("voters: auto (%u wanted)", c->voters_wanted);
    } else {
        printf("voters: %u wanted", policy->voters);
    }
    size_t voters = cluster_plan_voters(c);
    printf("; %zu voter%s now%s\n", voters, voters == 1 ? "" : "s",
           c->change_pending ? "; a membership change is in progress" : "");
    if (policy->heal_after_s == 0) {
        printf("an unreachable voter is never replaced\n");
    } else {
        printf("an unreachable voter is replaced after %u s\n", policy->heal_after_s);
    }
    if (policy->remove_after_s != 0) {
        printf("an unreachable non-voting member is removed after %u s\n", policy->remove_after_s);
    } else {
        printf("an unreachable member is removed only when the member list is full and a new node joins\n");
    }
    print_autopilot(c);
}

static void print_upgrade(const Holdfast__V1__GetClusterResponse *c)
{
    const Holdfast__V1__Upgrade *upgrade = c->upgrade;
    if (upgrade == NULL) {
        return;
    }
    printf("cluster version %s", upgrade->release);
    bool is_pending = strcmp(upgrade->release, upgrade->possible_release) != 0;
    if (is_pending && c->wish != NULL && c->wish->paused) {
        printf("; the upgrade to %s is not final, so rollback is still possible", upgrade->possible_release);
    } else if (is_pending) {
        printf("; the upgrade to %s becomes final in %s, or when a request needs a new feature; rollback is possible "
               "until then",
               upgrade->possible_release, amount_of_ms(upgrade->raises_in_s * 1000).text);
    }
    if (upgrade->waits_for[0] != '\0') {
        printf("; %s", upgrade->waits_for);
    }
    printf("\n");
}

static void print_asides(const Holdfast__V1__GetClusterResponse *c)
{
    for (size_t i = 0; i < c->n_members; i++) {
        const Holdfast__V1__Member *m = c->members[i];
        if (m->aside != NULL) {
            printf("%s is degraded (aside)%s, because %s\n", m->name,
                   m->aside->sends_away ? " and sheds its clients" : "", m->aside->text);
        }
    }
}

static void print_zones(const Holdfast__V1__GetClusterResponse *c)
{
    for (size_t i = 0; i < c->n_zones; i++) {
        const Holdfast__V1__Zone *zone = c->zones[i];
        if (zone->needed_by[0] == '\0') {
            printf("the cluster survives the loss of zone %s\n", zone->name);
        } else {
            printf("the cluster does NOT survive the loss of zone %s: %s would lose quorum\n", zone->name,
                   zone->needed_by);
        }
    }
    if (c->n_zones > 0 && c->n_zones < 3) {
        printf("to survive the loss of any zone, a cluster needs members in three zones\n");
    }
}

static void list_zones(struct listing *l, const Holdfast__V1__GetClusterResponse *c)
{
    listing_array(l, "zones");
    for (size_t i = 0; i < c->n_zones; i++) {
        listing_row(l);
        listing_text(l, "name", NULL, c->zones[i]->name);
        listing_flag(l, "loss_survived", NULL, c->zones[i]->needed_by[0] == '\0');
        listing_text(l, "needed_by", NULL, c->zones[i]->needed_by);
        listing_close(l);
    }
    listing_close(l);
}

/* The members, as a table or as a JSON array. */
static void list_members(struct listing *l, const Holdfast__V1__GetClusterResponse *c,
                         const struct catch_ups *catch_ups)
{
    listing_array(l, "members");
    for (size_t i = 0; i < c->n_members; i++) {
        const Holdfast__V1__Member *m = c->members[i];
        bool has_connected = m->role != HOLDFAST__V1__ROLE__ROLE_DECLARED;
        uint32_t priority = has_connected ? m->leader_priority : LEADER_PRIORITY_DEFAULT;
        char role[ROLE_TEXT_MAX];
        int size = snprintf(role, sizeof(role), "%s%s%s%s", cluster_role_text(m->role), m->leader ? ", leader" : "",
                            m->draining ? ", draining" : "", m->aside != NULL ? ", aside" : "");
        if (priority != LEADER_PRIORITY_DEFAULT) {
            (void)snprintf(role + size, sizeof(role) - (size_t)size, ", priority %" PRIu32, priority);
        }
        listing_row(l);
        listing_text(l, "name", "MEMBER", m->name);
        listing_id(l, "id", "ID", m->id);
        listing_text(l, NULL, "ROLE", role);
        listing_text(l, "role", NULL, cluster_role_name(m->role));
        listing_flag(l, "leader", NULL, m->leader);
        listing_flag(l, "draining", NULL, m->draining);
        listing_text(l, "aside", NULL, m->aside != NULL ? m->aside->text : "");
        listing_text(l, "zone", c->n_zones > 0 ? "ZONE" : NULL, m->zone);
        listing_value(l, "leader_priority", NULL, "%" PRIu32, priority);
        /* only the leader knows the progress of members */
        listing_known(l, c->from_leader, c->from_leader && has_connected);
        listing_flag(l, "alive", "ALIVE", m->alive);
        listing_value(l, "silent_ms", NULL, "%" PRIu64, m->silent_ms);
        listing_value(l, "lag", "LAG", "%" PRIu64, m->lag_entries);
        listing_flag(l, "caught_up", NULL, m->caught_up);
        listing_known(l, true, true);
        listing_text(l, "peer", "PEER ADDRESS", m->peer);
        listing_text(l, "client", NULL, m->client);
        listing_known(l, m->version[0] != '\0', true);
        listing_text(l, "version", "VERSION", m->version);
        listing_known(l, true, true);
        catch_up_status_list(l, catch_ups, m->id);
        listing_close(l);
    }
    listing_close(l);
}

static enum cli_exit print_json(struct cli_session *session, const Holdfast__V1__GetClusterResponse *c,
                                const struct catch_ups *catch_ups)
{
    enum cli_exit code = CLI_OK;
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    list_members(&l, c, catch_ups);
    list_zones(&l, c);
    listing_flag(&l, "from_leader", NULL, c->from_leader);
    listing_flag(&l, "change_pending", NULL, c->change_pending);
    listing_value(&l, "voters_wanted", NULL, "%" PRIu32, c->voters_wanted);
    if (c->wish != NULL) {
        listing_object(&l, "wish");
        listing_value(&l, "voters", NULL, "%" PRIu32, c->wish->voters);
        listing_value(&l, "heal_after_s", NULL, "%" PRIu32, c->wish->heal_after_s);
        listing_value(&l, "remove_after_s", NULL, "%" PRIu32, c->wish->remove_after_s);
        listing_flag(&l, "paused", NULL, c->wish->paused);
        listing_close(&l);
    }
    if (c->upgrade != NULL) {
        listing_object(&l, "upgrade");
        listing_value(&l, "feature_level", NULL, "%" PRIu32, c->upgrade->feature_level);
        listing_text(&l, "release", NULL, c->upgrade->release);
        listing_text(&l, "possible_release", NULL, c->upgrade->possible_release);
        listing_value(&l, "raises_in_s", NULL, "%" PRIu64, c->upgrade->raises_in_s);
        listing_text(&l, "waits_for", NULL, c->upgrade->waits_for);
        listing_close(&l);
    }
    if (c->autopilot != NULL && c->from_leader) {
        listing_object(&l, "autopilot");
        listing_text(&l, "reason", NULL, c->autopilot->reason);
        listing_text(&l, "last_change", NULL, c->autopilot->last_change);
        listing_close(&l);
    }
    backup_status_list(&l, c->backup);
    listing_text(&l, "damage", NULL, c->damage);
    listing_text(&l, "outage", NULL, c->outage);
    code = partitions_list_groups(session, &l);
    listing_end(&l);
    return code;
}

/* The leader may have no replica of some partitions, so the members that it hears are asked too. */
static void collect_catch_ups(const struct cli_session *session, const Holdfast__V1__GetClusterResponse *c,
                              struct catch_ups *out)
{
    catch_ups_merge(out, c);
    if (!c->partitioned) {
        return;
    }
    struct cli_question *questions = mem_zalloc(c->n_members * sizeof(*questions));
    size_t count = 0;
    for (size_t i = 0; i < c->n_members; i++) {
        const Holdfast__V1__Member *m = c->members[i];
        if (m->alive && !m->leader) {
            questions[count++] = (struct cli_question){.address = m->client,
                                                       .entry = cli_session_endpoint(session),
                                                       .member_id = m->id,
                                                       .method = METHOD_GET_CLUSTER};
        }
    }
    struct cli_asking asking;
    cli_ask_start(&asking, questions, count, session->arguments->credentials,
                  MIN(session->arguments->timeout_ms, MEMBER_TIMEOUT_MS));
    (void)cli_ask_wait(&asking, UINT32_MAX, ASK_ALL);
    for (size_t i = 0; i < count; i++) {
        Holdfast__V1__GetClusterResponse *response = cli_ask_response(&questions[i]);
        if (response != NULL) {
            catch_ups_merge(out, response);
            cli_free(response);
        }
    }
    cli_ask_end(&asking);
    mem_free(questions);
}

enum cli_exit cluster_print(struct cli_session *session, bool fails_on_outage)
{
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    enum cli_exit code = cluster_fetch(session, &cluster);
    if (code != CLI_OK) {
        return code;
    }
    struct catch_ups catch_ups = {0};
    collect_catch_ups(session, cluster, &catch_ups);
    if (session->arguments->output == OUTPUT_JSON) {
        code = print_json(session, cluster, &catch_ups);
    } else {
        struct listing members = {.json = false}, groups = {.json = false};
        list_members(&members, cluster, &catch_ups);
        listing_end(&members);
        print_asides(cluster);
        catch_up_status_print(&catch_ups);
        print_policy(cluster);
        print_zones(cluster);
        print_upgrade(cluster);
        backup_status_print(cluster->backup);
        code = partitions_list_groups(session, &groups);
        listing_end(&groups);
        printf("%s%s", cluster->outage, cluster->outage[0] != '\0' ? "\n" : "");
        printf("%s%s", cluster->damage, cluster->damage[0] != '\0' ? "\n" : "");
    }
    bool troubled = cluster->outage[0] != '\0' || cluster->damage[0] != '\0';
    code = cluster->leader_id != 0 && (!fails_on_outage || !troubled) ? code : CLI_FAILED;
    catch_ups_free(&catch_ups);
    cli_free(cluster);
    return code;
}

int command_cluster_status(const struct cli_arguments *arguments)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cluster_print(&session, true);
    cli_session_close(&session);
    return code;
}
