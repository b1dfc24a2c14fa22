/* SPDX-License-Identifier: Apache-2.0 */
/* doctor_nodes.c: checks the machines: disks, open files, certificates, clocks and settings. */
#include "doctor_internal.h"

#include "api/plan/stored_keys.h"
#include "config.h"
#include "node_metrics.h"

#include <stdlib.h>
#include <string.h>

#define SLOW_SYNCS_MIN         10
#define PINNED_S               60
#define COMPACTION_BACKLOG_S   900
#define CLOCK_MS               2000
#define CERTIFICATE_CRITICAL_S (2 * DAY_S)

#define OPEN_FILES_ADVICE \
    "Raise LimitNOFILE= in the systemd unit, or look for a connection leak with `holdfastctl clients`."

static void report_full(struct doctor *d, const struct doctor_member *m)
{
    struct phrase p = {0};
    if (doctor_is_aside_for(m, ASIDE_DISK_FULL)) {
        p = phrase_of_aside(m->name, m->aside);
    } else {
        phrase_add(&p, "The disk of %s is full: %s are free.", m->name,
                   phrase_of_bytes((double)m->facts->free_bytes).text);
    }
    bool refused = d->view->writes_refused;
    doctor_report(d, "disk_full", refused ? CRITICAL : WARNING, m, DISK_FULL_ADVICE, "%s %s", p.text,
                  refused ? "The cluster rejects writes that need space."
                          : "Writes continue as long as a quorum of voters has free space.");
}

static void report_slow(struct doctor *d, const struct doctor_member *m)
{
    struct phrase p = {0};
    if (doctor_is_aside_for(m, ASIDE_DISK_SLOW)) {
        p = phrase_of_aside(m->name, m->aside);
    } else {
        phrase_add(&p, "The disk of %s is slow: %" PRIu64 " of its last %" PRIu64 " fsyncs took over %d ms.", m->name,
                   m->facts->recent_slow_syncs, m->facts->recent_syncs, METRICS_SLOW_SYNC_US / 1000);
    }
    doctor_report(d, "disk_slow", WARNING, m, DISK_SLOW_ADVICE, "%s", p.text);
}

static void check_space(struct doctor *d, const struct doctor_member *m)
{
    const Holdfast__V1__ExamineResponse *f = m->facts;
    if (f->lacks_inodes) {
        doctor_report(d, "disk_out_of_inodes", WARNING, m,
                      "Delete unrelated files from the data directory's file system. `df -i` shows inode usage.",
                      "The disk of %s is out of inodes, so snapshots, repairs and restarts can fail.", m->name);
    }
    if (f->low_space) {
        report_full(d, m);
    } else if (f->free_bytes != 0 && f->free_bytes < f->wanted_bytes) {
        doctor_report(d, "disk_nearly_full", WARNING, m, DISK_FULL_ADVICE,
                      "The disk of %s has only %s free. A snapshot or repair needs %s.", m->name,
                      phrase_of_bytes((double)f->free_bytes).text, phrase_of_bytes((double)f->wanted_bytes).text);
    }
}

static void check_files(struct doctor *d, const struct doctor_member *m)
{
    const Holdfast__V1__ExamineResponse *f = m->facts;
    if (f->disk_hangs && !f->low_space) {
        doctor_report(d, "disk_hangs", CRITICAL, m, "Check the disk, its controller and the hypervisor.",
                      "The disk of %s is stalled: a write has not completed.%s", m->name,
                      m->aside != NULL ? " The member is degraded (aside)." : "");
    } else if (f->recent_slow_syncs >= SLOW_SYNCS_MIN && f->recent_slow_syncs > f->recent_syncs / 2) {
        report_slow(d, m);
    }
    if (f->wal_pinned_s > PINNED_S) {
        doctor_report(d, "wal_pinned", WARNING, m,
                      "Stop the process that is reading the node's database files, such as sqlite3.",
                      "A read transaction has been open at %s for %s, so a write-ahead log keeps growing.", m->name,
                      phrase_of_seconds(f->wal_pinned_s).text);
    }
    if (f->compaction_backlog_s > COMPACTION_BACKLOG_S) {
        doctor_report(d, "compaction_behind", WARNING, m,
                      "This resolves itself after a very large compaction. Otherwise check the disk, "
                      "and look for a slow reader with `holdfastctl clients`.",
                      "Compaction at %s has been pending for %s, with a backlog of %" PRId64 " revisions.", m->name,
                      phrase_of_seconds(f->compaction_backlog_s).text, f->compaction_backlog);
    }
    if (f->open_files < f->open_files_max && f->open_files > f->open_files_max / 5 * 4) {
        doctor_report(d, "many_open_files", WARNING, m, OPEN_FILES_ADVICE,
                      "%s uses %" PRIu64 " of its %" PRIu64 " file descriptors.", m->name, f->open_files,
                      f->open_files_max);
    }
}

/* A member that refuses connections is still examined, because the others forward the request to it. */
static void check_connections(struct doctor *d, const struct doctor_member *m)
{
    const Holdfast__V1__ExamineResponse *f = m->facts;
    if (f->open_files_max != 0 && f->open_files >= f->open_files_max) {
        doctor_report(d, "connections_refused", WARNING, m, OPEN_FILES_ADVICE,
                      "%s rejects new connections because it is out of file descriptors: its limit is %" PRIu64 ".",
                      m->name, f->open_files_max);
    } else if (f->at_connection_limit) {
        doctor_report(d, "connections_refused", WARNING, m,
                      "Raise client.connections_max and LimitNOFILE= in the systemd unit, or look for a connection "
                      "leak with `holdfastctl clients`.",
                      "%s rejects new connections because it has reached client.connections_max, or as many as its "
                      "file descriptors allow.",
                      m->name);
    }
}

static void check_certificates(struct doctor *d, const struct doctor_member *m)
{
    const Holdfast__V1__GetClusterResponse *own = m->facts->cluster;
    struct phrase expiring = {0};
    bool urgent = false;
    for (size_t i = 0; i < own->n_certificates && i < CERTIFICATES_MAX; i++) {
        const Holdfast__V1__Certificate *c = own->certificates[i];
        bool valid = c->remaining_s > 0;
        urgent = urgent || c->remaining_s < CERTIFICATE_CRITICAL_S;
        if (c->remaining_s < CERTIFICATE_WARNING_S) {
            phrase_add(
                &expiring, " The %s for the %s port of %s %s%s.", strstr(c->name, "_ca") != NULL ? "CA" : "certificate",
                strstr(c->name, "peer") != NULL ? "peer" : "client", m->name, valid ? "expires in " : "has expired",
                valid ? phrase_of_seconds((uint64_t)c->remaining_s).text : "");
        }
    }
    if (expiring.text[0] != '\0') {
        doctor_report(
            d, "certificate_expires", urgent ? CRITICAL : WARNING, m,
            "Rotate the certificates, for example with `holdfastctl certs renew`, and copy them to the nodes. No "
            "restart is needed.",
            "%s", expiring.text + 1);
    }
    if (own->certificate_files_invalid) {
        doctor_report(d, "certificate_files_invalid", WARNING, m, "Fix the TLS files. The node's log has the error.",
                      "%s cannot use its changed TLS files, so its next start may fail.", m->name);
    }
}

/* ---- clocks ---------------------------------------------------------------------------------------- */

static int compare_numbers(const void *left, const void *right)
{
    double a = *(const double *)left, b = *(const double *)right;
    return (a > b) - (a < b);
}

static double median(const double *values, size_t count)
{
    double sorted[DOCTOR_MEMBERS_MAX + 1];
    memcpy(sorted, values, count * sizeof(*values));
    qsort(sorted, count, sizeof(*values), compare_numbers);
    return sorted[count / 2];
}

/*
 * A member reads its clock at some time between question and answer. So its lead over the client's clock lies between a
 * least and a greatest value, and a slow answer proves nothing. Members are compared with their median. The client's
 * clock only breaks a tie.
 */
static void check_clocks(struct doctor *d)
{
    static const char advice[] =
        "Synchronize the clocks with NTP. Tokens, certificates and point-in-time recovery depend on them.";
    const struct doctor_member *timed[DOCTOR_MEMBERS_MAX];
    double least_ms[DOCTOR_MEMBERS_MAX + 1] = {0}, most_ms[DOCTOR_MEMBERS_MAX + 1] = {0};
    size_t count = 0;
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->facts != NULL && m->facts->now_ms > 0 && m->asked->asked_ms > 0 &&
            m->asked->answered_ms >= m->asked->asked_ms) {
            least_ms[count] = (double)(m->facts->now_ms - m->asked->answered_ms);
            most_ms[count] = (double)(m->facts->now_ms - m->asked->asked_ms);
            timed[count++] = m;
        }
    }
    size_t odd_count = count | 1; /* the additional place has 0, for the client */
    double usual_least_ms = median(least_ms, odd_count), usual_most_ms = median(most_ms, odd_count);
    for (size_t i = 0; i < count; i++) {
        double ahead_ms = least_ms[i] - usual_most_ms, apart_ms = MAX(usual_least_ms - most_ms[i], ahead_ms);
        if (apart_ms > CLOCK_MS) {
            doctor_report(d, "clock_differs", WARNING, timed[i], advice, "The clock of %s is %s %s the others.",
                          timed[i]->name, phrase_of_seconds((uint64_t)((apart_ms + 500) / 1000)).text,
                          ahead_ms > 0 ? "ahead of" : "behind");
        }
    }
    double client_ms = MAX(usual_least_ms, -usual_most_ms);
    if (client_ms > CLOCK_MS) {
        doctor_report(d, "clock_differs", NOTE, NULL, advice, "The clock of this machine is %s %s the cluster.",
                      phrase_of_seconds((uint64_t)((client_ms + 500) / 1000)).text,
                      usual_least_ms > 0 ? "behind" : "ahead of");
    }
}

/* ---- settings -------------------------------------------------------------------------------------- */

/* The member's value of a configuration key. NULL: the member has not told it. */
static const char *setting_of(const struct doctor_member *m, const char *key)
{
    for (size_t i = 0; m->facts != NULL && i < m->facts->n_settings && i < CONFIG_SHARED_MAX; i++) {
        if (strcmp(m->facts->settings[i]->key, key) == 0) {
            return m->facts->settings[i]->value;
        }
    }
    return NULL;
}

/* Appends a sentence if the key has several values. */
static void compare_setting(const struct doctor *d, const char *key, struct phrase *out)
{
    const char *values[DOCTOR_MEMBERS_MAX] = {0};
    struct phrase list = {0};
    size_t value_count = 0;
    for (size_t i = 0; i < d->count; i++) {
        values[i] = setting_of(&d->members[i], key);
    }
    for (size_t i = 0; i < d->count; i++) {
        const struct doctor_member *same[DOCTOR_MEMBERS_MAX];
        const char *value = values[i];
        size_t count = 0;
        for (size_t k = i; value != NULL && k < d->count; k++) {
            if (values[k] != NULL && strncmp(values[k], value, CONFIG_SETTING_SIZE) == 0) {
                same[count++] = &d->members[k];
                values[k] = NULL;
            }
        }
        if (count > 0) {
            phrase_add(&list, "%s%.*s at %s", value_count++ > 0 ? "; " : "", CONFIG_SETTING_SIZE, value,
                       phrase_of_members(same, count).text);
        }
    }
    if (value_count > 1) {
        phrase_add(out, " %s is %s.", key, list.text);
    }
}

static bool has_setting(const struct doctor_member *m, const char *key, const char *value)
{
    const char *actual = setting_of(m, key);
    return actual != NULL && strcmp(actual, value) == 0;
}

/* A port that is open to other machines is a warning. On loopback, or at a node before 0.6, which does not say where it
 * listens, an unprotected peer port is a note. */
void doctor_check_security(struct doctor *d)
{
    if (d->view->permissions_not_enforced) {
        doctor_report(
            d, "permissions_not_enforced", WARNING, NULL,
            "Add the root user if it is missing and run `holdfastctl auth enable`, or delete all users and roles.",
            "Users or roles exist, but authentication is off, so permissions are not enforced: "
            "every client can read and write all keys.");
    }
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->facts != NULL && m->facts->clients_open) {
            doctor_report(d, "clients_open", WARNING, m,
                          "Enable authentication or require client certificates, then remove the insecure setting.",
                          "Anyone who can reach the client port of %s can read and delete all keys, download a "
                          "snapshot and change the members.",
                          m->name);
        }
        if (m->facts != NULL && m->facts->peers_open) {
            doctor_report(d, "peers_open", WARNING, m,
                          "Configure peer_tls with mode require and a ca_file, then remove the insecure setting.",
                          "Anyone who can reach the peer port of %s can act as a member and read all data.", m->name);
        } else if (has_setting(m, "peer_tls.mode", "off") || has_setting(m, "peer_tls.mode", "accept")) {
            doctor_report(d, "peers_plaintext", NOTE, m,
                          "Configure peer_tls with mode require, or firewall the port so that only members can reach "
                          "it.",
                          "%s accepts plaintext peers, so anyone who can reach its peer port can act as a member.",
                          m->name);
        } else if (has_setting(m, "peer_tls.verify", "false")) {
            doctor_report(d, "peers_unverified", NOTE, m,
                          "Set peer_tls.ca_file and peer_tls.verify, or firewall the port so that only members can "
                          "reach it.",
                          "%s accepts peers with unverified certificates, so anyone who can reach its peer port can "
                          "act as a member.",
                          m->name);
        }
    }
}

static void check_settings(struct doctor *d)
{
    struct phrase differences = {0};
    for (size_t i = 0; i < d->view->n_settings && i < CONFIG_SHARED_MAX; i++) {
        compare_setting(d, d->view->settings[i]->key, &differences);
    }
    if (differences.text[0] != '\0') {
        doctor_report(d, "settings_differ", WARNING, NULL,
                      "Use the same values on all nodes, then reload or restart them.",
                      "Settings differ between nodes.%s", differences.text);
    }
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->facts != NULL && m->facts->restart_keys[0] != '\0') {
            doctor_report(d, "restart_needed", NOTE, m, "Do a rolling restart, one node at a time.",
                          "%s needs a restart for its changed settings: %s.", m->name, m->facts->restart_keys);
        }
    }
}

static void check_stored_keys(struct doctor *d, const struct doctor_member *m)
{
    struct phrase differences = {0};
    for (size_t i = 0; i < m->facts->n_differences && i < STORED_KEYS_MAX; i++) {
        phrase_add(&differences, " %s: %s.", m->facts->differences[i]->key, m->facts->differences[i]->text);
    }
    if (differences.text[0] != '\0') {
        doctor_report(d, "file_not_applied", NOTE, m,
                      "If the cluster is right, fix the file and reload. If the file is right, review `holdfastctl "
                      "cluster plan -f FILE`, then run `holdfastctl cluster apply -f FILE`.",
                      "The configuration file of %s differs from what the cluster stores.%s", m->name,
                      differences.text);
    }
}

void doctor_check_nodes(struct doctor *d)
{
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->facts != NULL) {
            check_space(d, m);
            check_files(d, m);
            check_connections(d, m);
            check_certificates(d, m);
            check_stored_keys(d, m);
        }
    }
    if (d->view->writes_refused) { /* this text stays only if no member with a full disk has answered */
        doctor_report(d, "disk_full", CRITICAL, NULL, "Free disk space on the members that were not examined.",
                      "Too few voters have free disk space. The cluster rejects writes that need space.");
    }
    check_clocks(d);
    check_settings(d);
}
