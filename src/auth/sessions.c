/* SPDX-License-Identifier: Apache-2.0 */
/* sessions.c: see sessions.h. */
#include "sessions.h"

#include <string.h>

#define EVICTION_LOOKS 32 /* when the table is full, the session that expires first among this many is removed */

struct session {
    uint8_t digest[SESSION_DIGEST_BYTES];
    struct auth_login login;
};

static uint64_t id_of(const uint8_t digest[SESSION_DIGEST_BYTES])
{
    uint64_t id = 0;
    memcpy(&id, digest, sizeof(id));
    return id != 0 ? id : 1;
}

const struct auth_login *sessions_find(const struct sessions *s, const uint8_t digest[SESSION_DIGEST_BYTES])
{
    const struct session *session = id_map_find(&s->table, id_of(digest));
    return session != NULL && memcmp(session->digest, digest, SESSION_DIGEST_BYTES) == 0 ? &session->login : NULL;
}

static void evict(struct sessions *s, uint64_t first_slot)
{
    const struct session *earliest = NULL;
    for (uint64_t at = first_slot, looks = 0; looks < EVICTION_LOOKS; at++) {
        const struct id_map_slot *slot = &s->table.slots[at % s->table.capacity];
        if (slot->id != 0) {
            const struct session *session = slot->value;
            if (looks == 0 || session->login.expires_s < earliest->login.expires_s) {
                earliest = session;
            }
            looks++;
        }
    }
    mem_free(id_map_take(&s->table, id_of(earliest->digest)));
}

void sessions_put(struct sessions *s, const uint8_t digest[SESSION_DIGEST_BYTES], const struct auth_login *login)
{
    uint64_t id = id_of(digest);
    struct session *session = id_map_find(&s->table, id);
    if (session == NULL) {
        if (s->table.count == SESSIONS_MAX) {
            evict(s, id);
        }
        session = mem_alloc(sizeof(*session));
        id_map_add(&s->table, id, session);
    }
    memcpy(session->digest, digest, SESSION_DIGEST_BYTES);
    session->login = *login;
}

void sessions_free(struct sessions *s)
{
    for (size_t i = 0; i < s->table.capacity; i++) {
        if (s->table.slots[i].id != 0) {
            mem_free(s->table.slots[i].value);
        }
    }
    id_map_free(&s->table);
}
