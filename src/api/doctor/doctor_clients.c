/* SPDX-License-Identifier: Apache-2.0 */
/* doctor_clients.c: names the connected clients whose certificates expire soon. A client may be connected to several
 * members. */
#include "doctor_internal.h"

#include "certificate_facts.h"

#include <stdlib.h>
#include <string.h>

#define CLIENTS_SHOWN    5
#define NAME_SHOWN_BYTES 64

struct expiring {
    struct view name;
    int64_t remaining_s;
    const struct doctor_member *at; /* the member that has seen the client's certificate that expires first */
};

/* Adds the clients of one member to those of the others. Returns the new count. */
static size_t add_clients(struct expiring *all, size_t count, const struct doctor_member *m)
{
    for (size_t i = 0; i < m->facts->n_expiring_clients && i < EXPIRING_CLIENTS_MAX; i++) {
        const Holdfast__V1__ClientCertificate *c = m->facts->expiring_clients[i];
        const struct expiring client = {
            .name = view_of(c->name.data, c->name.len), .remaining_s = c->remaining_s, .at = m};
        size_t at = 0;
        while (at < count && !view_equal(all[at].name, client.name)) {
            at++;
        }
        if (at == count || client.remaining_s < all[at].remaining_s) {
            all[at] = client;
        }
        count = MAX(at + 1, count);
    }
    return count;
}

static int by_remaining_time(const void *left, const void *right)
{
    const struct expiring *a = left, *b = right;
    if (a->remaining_s != b->remaining_s) {
        return a->remaining_s > b->remaining_s ? 1 : -1;
    }
    return view_compare(a->name, b->name);
}

static void describe(const struct expiring *client, struct phrase *out)
{
    char *name = phrase_escape(view_of(client->name.data, MIN(client->name.size, (size_t)NAME_SHOWN_BYTES)));
    if (name[0] != '\0') {
        phrase_add(out, " The certificate of the client \"%s\"", name);
    } else {
        phrase_add(out, " The certificate of a client without a name");
    }
    if (client->remaining_s > 0) {
        phrase_add(out, " at %s expires in %s.", client->at->name,
                   phrase_of_seconds((uint64_t)client->remaining_s).text);
    } else {
        phrase_add(out, " at %s has expired.", client->at->name);
    }
    mem_free(name);
}

/* This finding is never critical. Some clients get a new certificate every day, and the cluster works on without one
 * client. */
void doctor_check_clients(struct doctor *d)
{
    struct expiring *all = mem_zalloc(sizeof(*all) * DOCTOR_MEMBERS_MAX * EXPIRING_CLIENTS_MAX);
    size_t count = 0;
    bool more = false;
    for (const struct doctor_member *m = d->members; m < d->members + d->count; m++) {
        if (m->facts != NULL) {
            count = add_clients(all, count, m);
            more = more || m->facts->more_expiring_clients;
        }
    }
    qsort(all, count, sizeof(*all), by_remaining_time);
    struct phrase text = {0}, others = {0};
    size_t shown = 0;
    for (; shown < count && shown < CLIENTS_SHOWN; shown++) {
        struct phrase sentence = {0};
        describe(&all[shown], &sentence);
        if (strlen(text.text) + strlen(sentence.text) >= sizeof(text.text)) {
            break;
        }
        phrase_add(&text, "%s", sentence.text);
    }
    if (shown < count) {
        phrase_add(&others, " This also affects %s%zu more.", more ? "over " : "", count - shown);
    }
    if (shown > 0) {
        doctor_report(d, "client_certificate_expires", WARNING, NULL,
                      "Issue new certificates, for example with `holdfastctl certs client`, and reconnect the clients.",
                      "%s%s", text.text + 1, others.text);
    }
    mem_free(all);
}
