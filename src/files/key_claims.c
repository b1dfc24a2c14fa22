/* SPDX-License-Identifier: Apache-2.0 */
/* key_claims.c: see key_claims.h. */
#include "key_claims.h"

bool key_is_before_end(struct view key, struct view end)
{
    return end.size == 0 || view_compare(key, end) < 0;
}

static bool has_key(const struct key_claim *c, struct view key)
{
    return c->kind != KEY_CLAIM_NONE && view_compare(c->from, key) <= 0 && key_is_before_end(key, c->to);
}

static bool beats(const struct key_claim *c, const struct key_claim *other)
{
    if (c->kind != other->kind) {
        return c->kind == KEY_CLAIM_SERVED;
    }
    return c->kind == KEY_CLAIM_SERVED && c->map_version > other->map_version;
}

const struct key_claim *key_claims_decide(const struct key_claim *claims, size_t count, struct view key,
                                          struct view *end)
{
    const struct key_claim *winner = NULL;
    for (size_t i = 0; i < count; i++) {
        if (has_key(&claims[i], key) && (winner == NULL || beats(&claims[i], winner))) {
            winner = &claims[i];
            *end = winner->to;
        }
    }
    /* *end stops where another claim begins. A MOVING claim does not count if the winner serves the key. */
    bool is_served = winner != NULL && winner->kind == KEY_CLAIM_SERVED;
    for (size_t i = 0; i < count; i++) {
        const struct key_claim *c = &claims[i];
        bool competes = c->kind == KEY_CLAIM_SERVED || (c->kind == KEY_CLAIM_MOVING && !is_served);
        if (competes && view_compare(key, c->from) < 0 && key_is_before_end(c->from, *end)) {
            *end = c->from;
        }
    }
    ASSERT(key_is_before_end(key, *end)); /* so a walk over all keys makes progress */
    return winner;
}
