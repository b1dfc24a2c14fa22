/* SPDX-License-Identifier: Apache-2.0 */
/* revision_client.c: see revision_client.h. */
#include "revision_client.h"

void revision_client_lead(struct revision_client *client, uint64_t term, int64_t revision)
{
    ASSERT(term > client->term);
    revision_client_stop(client);
    client->term = term;
    client->revision = revision;
}

void revision_client_stop(struct revision_client *client)
{
    client->term = 0;
    client->open = false;
    client->writes = 0;
    client->reads = 0;
}

uint64_t revision_client_write(struct revision_client *client, uint32_t revisions)
{
    ASSERT(client->term > 0);
    client->writes += revisions;
    return ++client->ticket;
}

uint64_t revision_client_read(struct revision_client *client)
{
    ASSERT(client->term > 0);
    client->reads++;
    return ++client->ticket;
}

bool revision_client_ask(struct revision_client *client, struct sequence_question *out)
{
    if (client->open || (client->writes == 0 && client->reads == 0)) {
        return false;
    }
    client->open = true;
    client->number++;
    client->asked = client->ticket;
    client->asked_writes = client->writes;
    client->asked_reads = client->reads;
    return revision_client_repeat(client, out);
}

bool revision_client_repeat(const struct revision_client *client, struct sequence_question *out)
{
    *out = (struct sequence_question){.term = client->term, .number = client->number, .writes = client->asked_writes};
    return client->open;
}

bool revision_client_answer(struct revision_client *client, const struct sequence_answer *answer,
                            struct revision_grant *out)
{
    if (!client->open || answer->number != client->number || answer->term != client->term) {
        return false;
    }
    client->open = false;
    if (answer->revision < client->revision) {
        return false; /* ask again */
    }
    client->writes -= client->asked_writes;
    client->reads -= client->asked_reads;
    client->revision = answer->revision + client->asked_writes;
    *out = (struct revision_grant){.through = client->asked,
                                   .revision = answer->revision,
                                   .others_revision =
                                       answer->others_revision != 0 ? answer->others_revision : answer->revision};
    return true;
}
