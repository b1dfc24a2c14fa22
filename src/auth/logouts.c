/* SPDX-License-Identifier: Apache-2.0 */
/* logouts.c: see logouts.h. */
#include "logouts.h"

#include "text.h"

#include <endian.h>
#include <string.h>

struct auth_change logouts_change(const struct auth_user *user, uint64_t token_id, uint8_t room[sizeof(uint64_t)])
{
    ASSERT(token_id != 0);
    uint64_t stored = htole64(token_id);
    memcpy(room, &stored, sizeof(stored));
    struct auth_change change = {.kind = AUTH_USER_PASSWORD, .key = view_of(room, sizeof(stored))};
    text_copy(change.user, sizeof(change.user), user->name);
    text_copy(change.hash, sizeof(change.hash), user->hash);
    return change;
}

void logouts_note(struct logouts *l, const struct auth *auth, const struct auth_change *change)
{
    bool names_token = change->kind == AUTH_USER_PASSWORD && change->key.size == sizeof(uint64_t);
    const struct auth_user *user = names_token ? auth_user(auth, change->user) : NULL;
    if (user != NULL && strcmp(user->hash, change->hash) == 0) {
        struct reader key = {.data = change->key.data, .size = change->key.size};
        l->ring[l->count++ % LOGOUTS_MAX] = (struct logout){
            .before = user->password_revision, .after = auth->revision + 1, .token_id = reader_u64(&key)};
    }
}

/* Follows the user's log-outs back from the newest one. A new password is not among them, so it ends the chain. */
bool logouts_spare(const struct logouts *l, const struct auth_user *user, uint64_t revision, uint64_t token_id)
{
    uint64_t counts_from = user->password_revision;
    for (uint64_t age = 1; revision < counts_from && age <= MIN(l->count, (uint64_t)LOGOUTS_MAX); age++) {
        const struct logout *one = &l->ring[(l->count - age) % LOGOUTS_MAX];
        if (one->after == counts_from && token_id != 0 && one->token_id != token_id) {
            counts_from = one->before;
        }
    }
    return revision >= counts_from;
}
