/* SPDX-License-Identifier: Apache-2.0 */
/* party.c: see party.h. */
#include "party.h"

static uint64_t hash_of(const struct hash_link *item)
{
    return ((const struct party *)item)->hash;
}

struct party *party_take(struct parties *all, enum load_list list, struct view name)
{
    uint64_t hash = checksum64(name);
    for (struct hash_link *link = hash_table_chain(&all->table, hash); link != NULL; link = link->next) {
        struct party *party = (struct party *)link;
        if (party->list == list && view_equal(view_of_text(party->name), name)) {
            return party_keep(party);
        }
    }
    struct party *party = mem_zalloc(sizeof(*party) + name.size + 1);
    uint8_t *to = (uint8_t *)party->name;
    (void)view_put(&to, name);
    party->hash = hash;
    party->list = list;
    turns_init_party(party->lanes);
    hash_table_add(&all->table, &party->link, hash_of);
    return party_keep(party);
}

void party_free(struct parties *all, struct party *party)
{
    ASSERT(party->connections + party->watchers + party->calls[0] + party->calls[1] + party->bytes == 0);
    tally_take_party(&all->tally, party);
    hash_table_remove(&all->table, &party->link, hash_of);
    mem_free(party);
}
