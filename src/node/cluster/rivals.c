/* SPDX-License-Identifier: Apache-2.0 */
/* rivals.c: see rivals.h. */
#include "rivals.h"

#include "text.h"

#include <stdio.h>
#include <string.h>

/* r->count: the node is unknown. */
static size_t find(const struct rivals *r, const char *node)
{
    size_t at = 0;
    while (at < r->count && strcmp(r->items[at].node, node) != 0) {
        at++;
    }
    return at;
}

static void drop(struct rivals *r, size_t at)
{
    ASSERT(at < r->count);
    r->count--;
    memmove(&r->items[at], &r->items[at + 1], (r->count - at) * sizeof(r->items[0]));
}

void rivals_note(struct rivals *r, const char *node, struct rival rival, bool dormant, uint64_t until_us)
{
    ASSERT(rival.cluster_id != 0);
    size_t at = find(r, node);
    if (at == RIVALS_MAX) {
        return;
    }
    r->count = MAX(at + 1, r->count);
    bool has_newer_writes = !rival.dormant && (dormant || rival.is_successor);
    r->items[at] = (struct met_rival){.rival = rival, .until_us = has_newer_writes ? UINT64_MAX : until_us};
    text_copy(r->items[at].node, sizeof(r->items[at].node), node);
}

void rivals_forget(struct rivals *r, const char *node)
{
    size_t at = find(r, node);
    if (at < r->count) {
        drop(r, at);
    }
}

uint64_t rivals_expire(struct rivals *r, uint64_t now_us)
{
    uint64_t next_us = UINT64_MAX;
    for (size_t i = r->count; i > 0; i--) {
        if (r->items[i - 1].until_us <= now_us) {
            drop(r, i - 1);
        } else {
            next_us = MIN(r->items[i - 1].until_us, next_us);
        }
    }
    return next_us;
}

/* Rule 4. A sole member has no list to go by, because a restore has just emptied it. */
static bool is_harmless(const struct met_rival *met, const struct configuration *members)
{
    bool is_separate =
        !met->rival.knows_caller && members->count > 1 && configuration_find_name(members, met->node) < 0;
    return is_separate || configuration_was_removed(members, met->rival.cluster_id);
}

struct rivals_verdict rivals_judge(const struct rivals *r, const struct rivals_own *own)
{
    ASSERT(own->connected_count > 0);
    if (own->may_be_clone) {
        return (struct rivals_verdict){YIELD_AS_CLONE, NULL};
    }
    const struct met_rival *equal = NULL; /* a rival that rules 1 to 4 leave open */
    size_t equal_count = 0;
    bool has_sole_voter = false;
    for (const struct met_rival *met = r->items; met < r->items + r->count; met++) {
        if (own->dormant) {
            return (struct rivals_verdict){YIELD_AS_DORMANT, met};
        }
        if (met->rival.is_successor && !met->rival.dormant) {
            return (struct rivals_verdict){YIELD_TO_SUCCESSOR, met};
        }
        if (!met->rival.dormant && !is_harmless(met, own->configuration)) {
            equal = equal != NULL ? equal : met;
            equal_count++;
            has_sole_voter = has_sole_voter || met->rival.is_sole_voter;
        }
    }
    bool prevails = 2 * own->connected_count > own->listed_count && own->connected_count > equal_count;
    if (equal == NULL || (prevails && !has_sole_voter)) {
        return (struct rivals_verdict){YIELD_NOT, NULL};
    }
    return (struct rivals_verdict){YIELD_AS_EQUAL, equal};
}

void rivals_reason(struct rivals_verdict verdict, char out[RIVAL_TEXT_MAX + 1])
{
    ASSERT(verdict.yield != YIELD_NOT);
    if (verdict.yield == YIELD_AS_CLONE) {
        text_copy(out, RIVAL_TEXT_MAX + 1, "this node may be a clone, because it does not answer at its peer address");
        return;
    }
    const char *what = "belongs to another cluster of the same name";
    if (verdict.yield == YIELD_TO_SUCCESSOR) {
        what = "belongs to a cluster that has replaced this one after a restore or recovery";
    }
    (void)snprintf(out, RIVAL_TEXT_MAX + 1, "%s %s (ID %016" PRIx64 ")", verdict.to->node, what,
                   verdict.to->rival.cluster_id);
}

const char *rivals_advice(enum yield yield)
{
    ASSERT(yield != YIELD_NOT);
    if (yield == YIELD_AS_CLONE) {
        return "If it is one, stop it. If the member has moved, update DNS, or put its new address into members on "
               "every node and restart them";
    }
    if (yield == YIELD_AS_DORMANT) {
        return "Only one node may be restored or recovered. To keep the other nodes' data, stop this node, empty its "
               "data directory and start it. To use this node's data, do that on all others instead, and restart this "
               "node if any of them stays down. A second cluster needs its own name or members";
    }
    if (yield == YIELD_TO_SUCCESSOR) {
        return "Stop this node, move its data directory aside and start it, so that it joins the new cluster. If the "
               "restore or recovery was a mistake, do that on the nodes of the new cluster instead, or stop them and "
               "restart this node";
    }
    return "Decide which cluster's data to keep. Stop the nodes of the other one, move their data directories aside "
           "and start them, so that they join";
}
