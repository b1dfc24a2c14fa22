/* SPDX-License-Identifier: Apache-2.0 */
/* doctor.c: matches the answers with the members, runs the checks, and collects their findings. See doctor.h. */
#include "doctor_internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* A member that answers counts as down only if the leader has not heard it for this long. A new leader needs a moment
 * until it has heard all members. */
#define CUT_OFF_MS 3000

/* ---- the members ----------------------------------------------------------------------------------- */

/* The facts that the member has told. NULL: it has not answered, or another node has answered at its address. */
static const Holdfast__V1__ExamineResponse *facts_of(const Holdfast__V1__Examination *e)
{
    const Holdfast__V1__ExamineResponse *f = e->facts;
    return f != NULL && f->cluster != NULL && f->header != NULL && f->header->member_id == e->member_id ? f : NULL;
}

static size_t listed_count(const Holdfast__V1__GetClusterResponse *cluster)
{
    return MIN(cluster->n_members, (size_t)DOCTOR_MEMBERS_MAX);
}

/* How well a member is informed: the leader ranks highest, and then a member that knows the leader. */
static int rank_of(const Holdfast__V1__ExamineResponse *f)
{
    if (f->cluster->from_leader) {
        return 2;
    }
    return f->cluster->leader_id != 0 ? 1 : 0;
}

static bool knows_more(const Holdfast__V1__ExamineResponse *a, const Holdfast__V1__ExamineResponse *b)
{
    return rank_of(a) != rank_of(b) ? rank_of(a) > rank_of(b) : a->header->raft_term > b->header->raft_term;
}

static bool is_down(const struct doctor *d, const struct doctor_member *m)
{
    bool connected = m->seen->version[0] != '\0';
    if (d->cluster->from_leader) {
        return !m->seen->alive && (m->facts == NULL || m->seen->silent_ms >= CUT_OFF_MS);
    }
    return m->facts == NULL && !connected;
}

static const Holdfast__V1__Aside *aside_in(const Holdfast__V1__GetClusterResponse *cluster, uint64_t id)
{
    for (size_t i = 0; i < listed_count(cluster); i++) {
        if (cluster->members[i]->id == id) {
            return cluster->members[i]->aside;
        }
    }
    return NULL;
}

/* The member's own word counts. Without it, that of any member that has heard it does. */
static const Holdfast__V1__Aside *aside_of(const struct doctor *d, const struct doctor_member *m)
{
    if (m->facts != NULL) {
        return aside_in(m->facts->cluster, m->seen->id);
    }
    const Holdfast__V1__Aside *found = m->seen->aside;
    for (const struct doctor_member *other = d->members; found == NULL && other < d->members + d->count; other++) {
        found = other->facts != NULL ? aside_in(other->facts->cluster, m->seen->id) : NULL;
    }
    return found;
}

/* Chooses the best informed answer as d->view, and fills d->members from its list. Returns the number of members that
 * have told their facts. */
static size_t find_members(struct doctor *d, Holdfast__V1__Examination *const *asked, size_t count)
{
    size_t examined = 0;
    for (size_t i = 0; i < count; i++) {
        const Holdfast__V1__ExamineResponse *f = facts_of(asked[i]);
        if (f != NULL && (d->view == NULL || knows_more(f, d->view))) {
            d->view = f;
            d->cluster = f->cluster;
        }
    }
    for (size_t i = 0; d->cluster != NULL && i < listed_count(d->cluster); i++) {
        const Holdfast__V1__Member *seen = d->cluster->members[i];
        if (seen->role == HOLDFAST__V1__ROLE__ROLE_DECLARED || strlen(seen->name) > MEMBER_NAME_MAX) {
            continue;
        }
        struct doctor_member *m = &d->members[d->count];
        *m = (struct doctor_member){.name = seen->name, .seen = seen};
        for (size_t k = 0; k < count; k++) {
            if (asked[k]->member_id == seen->id) {
                m->asked = asked[k];
            }
        }
        bool repeated = false;
        for (const struct doctor_member *before = d->members; before < d->members + d->count; before++) {
            repeated = repeated || before->seen->id == seen->id;
        }
        if (!repeated) {
            m->facts = m->asked != NULL ? facts_of(m->asked) : NULL;
            m->down = is_down(d, m);
            examined += m->facts != NULL;
            d->count++;
        }
    }
    for (struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        m->aside = aside_of(d, m);
        if (m->facts != NULL) {
            catch_ups_merge(&d->catch_ups, m->facts->cluster);
        }
    }
    return examined;
}

/* ---- the findings ---------------------------------------------------------------------------------- */

static size_t place_of(const struct doctor *d, const char *name)
{
    size_t at = 0;
    while (at < d->finding_count && strcmp(d->findings[at].name, name) != 0) {
        at++;
    }
    return at;
}

bool doctor_has(const struct doctor *d, const char *name)
{
    return place_of(d, name) < d->finding_count;
}

bool doctor_names(const struct doctor *d, const char *name, const struct doctor_member *member)
{
    size_t at = place_of(d, name);
    for (size_t i = 0; at < d->finding_count && i < d->findings[at].member_count; i++) {
        if (d->findings[at].members[i] == member) {
            return true;
        }
    }
    return false;
}

static void add_member(struct doctor_finding *f, const struct doctor_member *member, bool as_first)
{
    size_t at = 0;
    while (at < f->member_count && f->members[at] != member) {
        at++;
    }
    f->member_count = MAX(at + 1, f->member_count);
    f->members[at] = member;
    if (as_first) {
        f->members[at] = f->members[0];
        f->members[0] = member;
    }
}

void doctor_report(struct doctor *d, const char *name, Holdfast__V1__Finding__Severity severity,
                   const struct doctor_member *member, const char *advice, const char *format, ...)
{
    size_t at = place_of(d, name);
    ASSERT(at < DOCTOR_FINDINGS_MAX);
    struct doctor_finding *f = &d->findings[at];
    bool is_worst = at == d->finding_count || severity > f->severity;
    d->finding_count = MAX(at + 1, d->finding_count);
    if (member != NULL) {
        add_member(f, member, is_worst);
    }
    if (is_worst) {
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(f->text, sizeof(f->text), format, arguments);
        va_end(arguments);
        f->name = name;
        f->severity = severity;
        f->advice = advice;
    }
}

static Holdfast__V1__Finding *message_of(const struct doctor_finding *f)
{
    struct phrase others = {0};
    char text[sizeof(f->text) + sizeof(others.text)];
    if (f->member_count > 1) {
        phrase_add(&others, " This also affects %s.", phrase_of_members(f->members + 1, f->member_count - 1).text);
    }
    (void)snprintf(text, sizeof(text), "%s%s", f->text, others.text);
    Holdfast__V1__Finding *out = mem_alloc(sizeof(*out));
    holdfast__v1__finding__init(out);
    out->severity = f->severity;
    out->name = mem_strdup(f->name);
    out->node = phrase_escape(view_of_text(f->member_count == 1 ? f->members[0]->name : ""));
    out->text = phrase_escape(view_of_text(text));
    out->advice = mem_strdup(f->advice);
    return out;
}

/* Reports that no member has told its facts. A refusal is preferred to the error of a member that is down, because it
 * says more. Refusals are recognised by etcd's texts. */
static void report_no_facts(struct doctor *d, Holdfast__V1__Examination *const *asked, size_t count)
{
    const char *error = count > 0 ? asked[0]->error : "";
    const char *advice = "Check that the endpoints are nodes of holdfast, and read their logs.";
    for (size_t i = 0; i < count; i++) {
        bool wrong = strstr(asked[i]->error, "authentication failed") != NULL;
        if (wrong || strstr(asked[i]->error, "user name is empty") != NULL ||
            strstr(asked[i]->error, "permission denied") != NULL) {
            error = asked[i]->error;
            advice = wrong ? "Check the user name and password." : "Authenticate as a cluster user.";
        }
    }
    doctor_report(d, "not_checked", WARNING, NULL, advice, "No member could be examined%s%s.",
                  error[0] != '\0' ? ": " : "", error);
}

/* The answers may come from two clusters, if a member was restored or recovered and the others do not yield. */
static void compare_cluster_ids(struct doctor *d, Holdfast__V1__Examination *const *asked, size_t count)
{
    uint64_t own_id = d->view->header->cluster_id;
    for (size_t i = 0; i < count; i++) {
        const Holdfast__V1__ExamineResponse *f = asked[i]->facts;
        if (f != NULL && f->header != NULL && f->header->cluster_id != own_id) {
            doctor_report_rival(d, "The node at a member's address", f->header->cluster_id, own_id);
        }
    }
}

void doctor_diagnose(const Holdfast__V1__DiagnoseRequest *request, struct diagnosis *out)
{
    struct doctor *d = mem_zalloc(sizeof(*d));
    size_t count = MIN(request->n_members, (size_t)DOCTOR_MEMBERS_MAX);
    *out = (struct diagnosis){.examined = find_members(d, request->members, count)};
    if (out->examined > 0) {
        (void)snprintf(out->cluster, sizeof(out->cluster), "%s", d->cluster->cluster);
        compare_cluster_ids(d, request->members, count);
        doctor_check_nodes(d);
        doctor_check_clients(d);
        doctor_check_cluster(d);
        doctor_check_backups(d);
        doctor_check_data(d);
        doctor_check_security(d);
    } else {
        report_no_facts(d, request->members, count);
    }
    for (int severity = CRITICAL; severity >= NOTE; severity--) {
        for (size_t i = 0; i < d->finding_count; i++) {
            if ((int)d->findings[i].severity == severity) {
                out->findings[out->count++] = message_of(&d->findings[i]);
            }
        }
    }
    catch_ups_free(&d->catch_ups);
    mem_free(d);
}

void doctor_diagnose_outage(const char *waiting, struct diagnosis *out)
{
    struct doctor_finding f = {.name = "no_leader", .severity = CRITICAL, .advice = NO_LEADER_ADVICE};
    (void)snprintf(f.text, sizeof(f.text),
                   "The voters are unreachable or have no leader. %s is running, but needs a leader to check "
                   "permissions.",
                   waiting);
    *out = (struct diagnosis){.count = 1, .findings = {message_of(&f)}};
}

void doctor_add_second_cluster(const char *const endpoints[2], const uint64_t cluster_ids[2], struct diagnosis *out)
{
    struct doctor_finding f = {
        .name = "second_cluster",
        .severity = CRITICAL,
        .advice = "Correct the endpoints, unless both are meant to be one cluster. " SECOND_CLUSTER_ADVICE};
    for (size_t i = 0; i < out->count; i++) {
        if (strcmp(out->findings[i]->name, f.name) == 0) {
            return;
        }
    }
    (void)snprintf(f.text, sizeof(f.text),
                   "The endpoints belong to different clusters: %s has the cluster ID %016" PRIx64
                   ", and %s has %016" PRIx64 ".",
                   endpoints[0], cluster_ids[0], endpoints[1], cluster_ids[1]);
    ASSERT(out->count < DOCTOR_FINDINGS_MAX);
    for (size_t i = out->count++; i > 0; i--) {
        out->findings[i] = out->findings[i - 1];
    }
    out->findings[0] = message_of(&f);
}

void doctor_free(struct diagnosis *diagnosis)
{
    while (diagnosis->count > 0) {
        Holdfast__V1__Finding *f = diagnosis->findings[--diagnosis->count];
        mem_free(f->name);
        mem_free(f->node);
        mem_free(f->text);
        mem_free(f->advice);
        mem_free(f);
    }
}
