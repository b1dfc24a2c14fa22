/* SPDX-License-Identifier: Apache-2.0 */
/*
 * status_command.c: `holdfastctl status` asks all members at the same time and prints a line for each. Members that
 * take longer than STATUS_PATIENCE_MS are printed below the others after they have answered or failed.
 */
#include "cli/cluster/backup_status.h"
#include "cli/cluster/catch_up_status.h"
#include "cli/commands.h"
#include "cli/connection/ask.h"
#include "certificate_facts.h"
#include "feature.h"
#include "holdfast.pb-c.h"
#include "cli/connection/members.h"
#include "cli/output/listing.h"
#include "damage.h"
#include "margin.h"
#include "net/grpc.h"
#include "partition.h"

#include <string.h>

#define STATUS_PATIENCE_MS 1000

struct member_status {
    const Etcdserverpb__Member *member;
    char address[MEMBER_ADDRESS_MAX + 1]; /* its client address, or "" if it has announced none */
    struct cli_question *status_question, *version_question;
    Etcdserverpb__StatusResponse *status; /* NULL: it did not answer */
    char problem[512];                    /* why it did not answer */
    char version[64];                     /* of the program on that member; "" if unknown */
    char cluster[MEMBER_NAME_MAX + 1];    /* its name; "" if unknown */
    struct certificate_fact certificate;  /* the one that expires first; expires_s 0: it has none */
    bool certificate_files_invalid;
    bool listed;
    char outage[PARTITION_OUTAGES_TEXT_MAX]; /* the partitions that it knows to be down */
    char damage[ALARMS_TEXT_MAX];
    bool may_have_partitions;
    const char *how_to_promote;   /* static; what makes standbys vote, by the membership policy. NULL: unknown */
    Holdfast__V1__Backup *backup; /* owned; NULL: it knows of none */
};

struct status {
    const struct cli_arguments *arguments;
    Etcdserverpb__MemberListResponse *members;
    const char *entry;         /* the endpoint through which they are asked */
    struct member_status *all; /* in the order of the members */
    struct cli_question *questions;
    struct catch_ups catch_ups;
    uint64_t committed;      /* the highest commit index of all members */
    bool shows_certificates; /* the table has that column */
};

/* ---- what the answers say ---------------------------------------------------------------------------------- */

static const char *how_to_promote(const Holdfast__V1__Wish *policy)
{
    if (policy == NULL) {
        return NULL;
    }
    if (policy->voters != 0 && policy->voters < 3) {
        return "; 'holdfastctl cluster scale auto' lets more members vote";
    }
    return policy->paused ? "; 'holdfastctl cluster resume' lets more members vote"
                          : "; wait for the autopilot to promote the standbys";
}

static const char *name_of(const Etcdserverpb__MemberListResponse *members, uint64_t id)
{
    for (size_t i = 0; i < members->n_members; i++) {
        if (members->members[i]->id == id) {
            return members->members[i]->name;
        }
    }
    return id == 0 ? "none" : "unknown";
}

static const char *role_of(const struct member_status *of)
{
    if (of->status == NULL) {
        return "unreachable";
    }
    if (of->status->islearner) {
        return "learner";
    }
    return of->status->leader == of->member->id ? "leader" : "follower";
}

/* The number of committed entries that the member has not applied. */
static uint64_t lag_of(const struct status *s, const Etcdserverpb__StatusResponse *status)
{
    uint64_t applied = status->raftappliedindex;
    return s->committed > applied ? s->committed - applied : 0;
}

static bool is_known(const struct member_status *of)
{
    return of->status_question->done && of->version_question->done;
}

/* Read the answer to GetCluster. etcd does not have that call, so its version comes from the status. */
static void read_version(struct status *s, struct member_status *of)
{
    const struct cli_question *q = of->version_question;
    if (!q->answered || (q->answer.status != GRPC_OK && q->answer.status != GRPC_UNIMPLEMENTED)) {
        (void)snprintf(of->problem, sizeof(of->problem), "version, certificates and partitions are unknown: %.400s",
                       q->problem);
        return;
    }
    if (q->answer.status != GRPC_OK) {
        (void)snprintf(of->version, sizeof(of->version), "etcd %s", of->status->version);
        return;
    }
    Holdfast__V1__GetClusterResponse *cluster = cli_ask_response(q);
    if (cluster != NULL) {
        (void)snprintf(of->version, sizeof(of->version), "%s", cluster->version);
        (void)snprintf(of->cluster, sizeof(of->cluster), "%s", cluster->cluster);
        (void)snprintf(of->outage, sizeof(of->outage), "%s", cluster->outage);
        (void)snprintf(of->damage, sizeof(of->damage), "%s", cluster->damage);
        of->may_have_partitions = true; /* etcd has no such method */
        of->how_to_promote = how_to_promote(cluster->wish);
        of->certificate_files_invalid = cluster->certificate_files_invalid;
        for (size_t i = 0; i < cluster->n_certificates; i++) {
            const Holdfast__V1__Certificate *c = cluster->certificates[i];
            if (i == 0 || c->expires_s < of->certificate.expires_s) {
                of->certificate = (struct certificate_fact){.expires_s = c->expires_s, .remaining_s = c->remaining_s};
                (void)snprintf(of->certificate.name, sizeof(of->certificate.name), "%s", c->name);
            }
        }
        catch_ups_merge(&s->catch_ups, cluster);
        of->backup = cluster->backup;
        cluster->backup = NULL;
        cli_free(cluster);
    }
}

static void read_answers(struct status *s)
{
    for (size_t i = 0; i < s->members->n_members; i++) {
        struct member_status *of = &s->all[i];
        const struct cli_question *q = of->status_question;
        if (of->status != NULL || !is_known(of)) {
            continue;
        }
        if (!q->answered || q->answer.status != 0) {
            (void)snprintf(of->problem, sizeof(of->problem), "%s", q->problem);
            continue;
        }
        of->status = cli_ask_response(q);
        if (of->status == NULL) {
            (void)snprintf(of->problem, sizeof(of->problem), "%s: the answer cannot be read", of->address);
            continue;
        }
        read_version(s, of);
        s->committed = MAX(of->status->raftindex, s->committed);
    }
}

/* The leader, or else a member that knows one. NULL: there is none. */
static const struct member_status *best_informed(const struct status *s)
{
    const struct member_status *best = NULL;
    for (size_t i = 0; i < s->members->n_members; i++) {
        const struct member_status *of = &s->all[i];
        if (of->status != NULL && of->status->leader != 0 && (best == NULL || of->status->leader == of->member->id)) {
            best = of;
        }
    }
    return best;
}

/* ---- how many failures the cluster survives ------------------------------------------------------------------ */

/* The group that survives the fewest failures. */
struct weakest {
    struct margin margin;
    char partition[PARTITION_NAME_MAX + 1]; /* "": these are the voters of the cluster */
};

/* A member without a leader may be cut off from the others, even if it responds to this command. */
static bool works(const struct member_status *of)
{
    return of->status != NULL && of->status->leader != 0;
}

static bool works_by_name(const struct status *s, const char *name)
{
    for (size_t i = 0; i < s->members->n_members; i++) {
        if (strcmp(s->all[i].member->name, name) == 0) {
            return works(&s->all[i]);
        }
    }
    return false;
}

static struct cli_question question_for(const struct status *s, const struct member_status *of, enum method_kind method)
{
    return (struct cli_question){
        .address = of->address, .entry = s->entry, .member_id = of->member->id, .method = method};
}

/* Replaces *weakest if a partition survives fewer failures. */
static void look_at_partitions(const struct status *s, const struct member_status *informed, struct weakest *weakest)
{
    struct cli_question q = question_for(s, informed, METHOD_GET_PARTITIONS);
    struct cli_asking asking;
    cli_ask_start(&asking, &q, 1, s->arguments->credentials, s->arguments->timeout_ms);
    (void)cli_ask_wait(&asking, UINT32_MAX, ASK_ALL);
    Holdfast__V1__GetPartitionsResponse *response = cli_ask_response(&q);
    cli_ask_end(&asking);
    if (response == NULL) {
        return;
    }
    for (size_t i = 0; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        struct margin margin = {0};
        for (size_t k = 0; k < p->n_voting; k++) {
            margin_add_voter(&margin, works_by_name(s, p->voting[k]));
        }
        if (margin.voters > 0 && margin_failures(margin) < margin_failures(weakest->margin)) {
            weakest->margin = margin;
            (void)snprintf(weakest->partition, sizeof(weakest->partition), "%s", p->name);
        }
    }
    cli_free(response);
}

/* In JSON only a warning is printed, to stderr. */
static void print_margin(const struct status *s, const struct member_status *informed, bool json)
{
    struct weakest w = {0};
    size_t spare_count = 0; /* a learner that does not respond may be catching up, and cannot vote yet */
    for (size_t i = 0; i < s->members->n_members; i++) {
        if (!s->all[i].member->islearner) {
            margin_add_voter(&w.margin, works(&s->all[i]));
        } else if (s->all[i].status != NULL) {
            spare_count++;
        }
    }
    bool could_vote = w.margin.voters < 3 && w.margin.voters + spare_count >= 3 && s->catch_ups.count == 0;
    const char *advice = could_vote && informed->how_to_promote != NULL ? informed->how_to_promote : "";
    if (informed->may_have_partitions) {
        look_at_partitions(s, informed, &w);
    }
    int failures = margin_failures(w.margin);
    if (!margin_survives_a_failure(w.margin)) {
        fprintf(json ? stderr : stdout, "warning: %s%s survives no failure: %zu of %zu voters are up%s\n",
                w.partition[0] != '\0' ? "partition " : "the cluster", w.partition, w.margin.working, w.margin.voters,
                advice);
    } else if (!json) {
        printf("the cluster survives %d failure%s\n", failures, failures > 1 ? "s" : "");
    }
}

/* ---- output ------------------------------------------------------------------------------------------------ */

/* The fields of a member, for the table and for JSON. */
static void add_row(struct listing *l, const struct status *s, const struct member_status *of)
{
    Etcdserverpb__StatusResponse unknown;
    etcdserverpb__status_response__init(&unknown);
    bool answered = of->status != NULL;
    const Etcdserverpb__StatusResponse *a = answered ? of->status : &unknown;
    listing_row(l);
    listing_text(l, "name", "MEMBER", of->member->name);
    listing_id(l, "id", NULL, of->member->id);
    listing_text(l, "client", "CLIENT ADDRESS", of->address);
    listing_text(l, "role", "ROLE", role_of(of));
    if (!answered) {
        listing_text(l, "problem", NULL, of->problem);
    }
    listing_known(l, answered, answered);
    listing_text(l, "leader", "LEADER", name_of(s->members, a->leader));
    listing_value(l, "term", "TERM", "%" PRIu64, a->raftterm);
    listing_value(l, "commit_index", NULL, "%" PRIu64, a->raftindex);
    listing_value(l, "applied_index", "APPLIED", "%" PRIu64, a->raftappliedindex);
    listing_value(l, "lag", "LAG", "%" PRIu64, lag_of(s, a));
    listing_value(l, "revision", "REVISION", "%" PRId64, cli_revision_of(a->header));
    listing_value(l, "db_bytes", NULL, "%" PRId64, a->dbsize);
    listing_value(l, NULL, "DB SIZE", "%.1f MiB", (double)a->dbsize / (1024.0 * 1024.0));
    listing_text(l, "version", NULL, a->version);
    listing_text(l, "program_version", "VERSION", of->version);
    listing_known(l, of->certificate.expires_s != 0, of->certificate.expires_s != 0);
    listing_value(l, "certificate_remaining_s", NULL, "%" PRId64, of->certificate.remaining_s);
    if (s->shows_certificates) {
        listing_value(l, NULL, "CERTIFICATE", "%" PRId64 " days", of->certificate.remaining_s / DAY_S);
    }
    listing_known(l, true, true);
    backup_status_list(l, of->backup);
    listing_text(l, "cluster", NULL, of->cluster);
    catch_up_status_list(l, &s->catch_ups, of->member->id);
    listing_close(l);
}

static void add_known_rows(struct listing *l, struct status *s)
{
    for (size_t i = 0; l->row_count == 0 && i < s->members->n_members; i++) {
        s->shows_certificates = s->shows_certificates || s->all[i].certificate.expires_s != 0;
    }
    for (size_t i = 0; i < s->members->n_members; i++) {
        if (!s->all[i].listed && is_known(&s->all[i])) {
            s->all[i].listed = true;
            add_row(l, s, &s->all[i]);
        }
    }
}

static void name_missing(const struct status *s)
{
    const char *between = "waiting for ";
    fprintf(stderr, "holdfastctl: ");
    for (size_t i = 0; i < s->members->n_members; i++) {
        if (!s->all[i].listed) {
            fprintf(stderr, "%s%s", between, s->all[i].member->name);
            between = ", ";
        }
    }
    fprintf(stderr, "\n");
}

/* The name is printed below the table, so that the rows of the table keep their line numbers. */
static void print_cluster_name(const struct status *s)
{
    for (size_t i = 0; i < s->members->n_members; i++) {
        if (s->all[i].cluster[0] != '\0') {
            printf("cluster: %s\n", s->all[i].cluster);
            return;
        }
    }
}

static void print_problems(const struct status *s)
{
    for (size_t i = 0; i < s->members->n_members; i++) {
        const struct member_status *of = &s->all[i];
        if (of->problem[0] != '\0') {
            printf("%s: %s\n", of->member->name, of->problem);
        }
        if (of->certificate.expires_s != 0 && of->certificate.remaining_s <= CERTIFICATE_WARNING_S) {
            printf("%s: its %s certificate %s; renew it\n", of->member->name, of->certificate.name,
                   of->certificate.remaining_s > 0 ? "expires soon" : "has expired");
        }
        if (of->certificate_files_invalid) {
            printf("%s: its new certificate files are invalid; its log says why\n", of->member->name);
        }
        for (size_t k = 0; of->status != NULL && k < of->status->n_errors; k++) {
            printf("%s: %s\n", of->member->name, of->status->errors[k]);
        }
    }
}

/* Members that answer late are printed below the others. */
static void print_table(struct status *s, struct cli_asking *asking)
{
    struct listing l = {.json = false};
    if (!cli_ask_wait(asking, STATUS_PATIENCE_MS, ASK_ALL)) {
        for (size_t i = 0; i < s->members->n_members; i++) { /* make room for the rows that follow */
            table_widen(&l.table, 0, strlen(s->all[i].member->name));
            table_widen(&l.table, 1, strlen(s->all[i].address));
            table_widen(&l.table, 2, strlen("unreachable"));
        }
        read_answers(s);
        add_known_rows(&l, s);
        table_print_part(&l.table, stdout);
        name_missing(s);
        (void)cli_ask_wait(asking, UINT32_MAX, ASK_ALL);
    }
    read_answers(s);
    add_known_rows(&l, s);
    listing_end(&l);
    print_cluster_name(s);
    print_problems(s);
    catch_up_status_print(&s->catch_ups);
}

static void print_json(struct status *s, struct cli_asking *asking)
{
    struct listing l = {.json = true};
    (void)cli_ask_wait(asking, UINT32_MAX, ASK_ALL);
    read_answers(s);
    listing_array(&l, NULL);
    add_known_rows(&l, s);
    listing_end(&l);
}

/* ---- the command ------------------------------------------------------------------------------------------- */

static void prepare(struct status *s)
{
    size_t count = s->members->n_members;
    s->all = mem_zalloc(count * sizeof(*s->all));
    s->questions = mem_zalloc(2 * count * sizeof(*s->questions));
    for (size_t i = 0; i < count; i++) {
        struct member_status *of = &s->all[i];
        of->member = s->members->members[i];
        cli_member_address(of->member, of->address, sizeof(of->address));
        of->status_question = &s->questions[i];
        of->version_question = &s->questions[count + i];
        *of->status_question = question_for(s, of, METHOD_STATUS);
        *of->version_question = question_for(s, of, METHOD_GET_CLUSTER);
    }
}

static void release(struct status *s)
{
    for (size_t i = 0; i < s->members->n_members; i++) {
        cli_free(s->all[i].status);
        cli_free(s->all[i].backup);
    }
    catch_ups_free(&s->catch_ups);
    mem_free(s->all);
    mem_free(s->questions);
}

int command_status(const struct cli_arguments *arguments)
{
    struct status s = {.arguments = arguments};
    enum cli_exit code = cli_fetch_members(arguments, &s.members, &s.entry);
    if (code != CLI_OK) {
        return code;
    }
    if (s.members->n_members == 0) {
        fprintf(stderr,
                "holdfastctl: this node belongs to no cluster yet; it waits for all listed members to answer\n");
        code = CLI_FAILED;
    } else {
        struct cli_asking asking;
        prepare(&s);
        cli_ask_start(&asking, s.questions, 2 * s.members->n_members, arguments->credentials, arguments->timeout_ms);
        if (arguments->output == OUTPUT_JSON) {
            print_json(&s, &asking);
        } else {
            print_table(&s, &asking);
        }
        cli_ask_end(&asking);
        const struct member_status *informed = best_informed(&s);
        code = informed != NULL && informed->outage[0] == '\0' ? CLI_OK : CLI_FAILED;
        if (code == CLI_OK) {
            print_margin(&s, informed, arguments->output == OUTPUT_JSON);
        } else if (informed != NULL) {
            fprintf(arguments->output == OUTPUT_JSON ? stderr : stdout, "%s\n", informed->outage);
        }
        if (informed != NULL && arguments->output != OUTPUT_JSON) {
            backup_status_print(informed->backup);
        }
        if (informed != NULL && informed->damage[0] != '\0') {
            fprintf(arguments->output == OUTPUT_JSON ? stderr : stdout, "%s\n", informed->damage);
            code = CLI_FAILED;
        }
        release(&s);
    }
    cli_free(s.members);
    return code;
}
