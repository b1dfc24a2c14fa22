/* SPDX-License-Identifier: Apache-2.0 */
/* revision_client.c: see revision_client.h. */
#include "revision_client.h"

void revision_client_lead(struct revision_client *a, uint64_t term, int64_t revision)
{
    ASSERT(term > a->term);
    revision_client_stop(a);
    a->term = term;
    a->revision = revision;
}

void revision_client_stop(struct revision_client *a)
{
    a->term = 0;
    a->open = false;
    a->writes = 0;
    a->reads = 0;
}

uint64_t revision_client_write(struct revision_client *a, uint32_t revisions)
{
    ASSERT(a->term > 0);
    a->writes += revisions;
    return ++a->ticket;
}

uint64_t revision_client_read(struct revision_client *a)
{
    ASSERT(a->term > 0);
    a->reads++;
    return ++a->ticket;
}

bool revision_client_ask(struct revision_client *a, struct sequence_question *out)
{
    if (a->open || (a->writes == 0 && a->reads == 0)) {
        return false;
    }
    a->open = true;
    a->number++;
    a->asked = a->ticket;
    a->asked_writes = a->writes;
    a->asked_reads = a->reads;
    return revision_client_repeat(a, out);
}

bool revision_client_repeat(const struct revision_client *a, struct sequence_question *out)
{
    *out = (struct sequence_question){
        .term = a->term, .number = a->number, .writes = a->asked_writes, .reads = a->asked_reads > 0};
    return a->open;
}

bool revision_client_answer(struct revision_client *a, const struct sequence_answer *answer, struct revision_grant *out)
{
    if (!a->open || answer->number != a->number || answer->term != a->term) {
        return false;
    }
    a->open = false;
    if (answer->revision < a->revision) {
        return false; /* ask again */
    }
    a->writes -= a->asked_writes;
    a->reads -= a->asked_reads;
    a->revision = answer->revision + a->asked_writes;
    *out = (struct revision_grant){.through = a->asked, .revision = answer->revision};
    return true;
}
