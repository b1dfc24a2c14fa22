/* SPDX-License-Identifier: Apache-2.0 */
/* whole_counters.c: clients add to two counters, and repeat their requests at any node. Rule 15 of whole.h. */
#include "whole.h"

#include "holdfast.pb-c.h"

#include <inttypes.h>

#define ADDEND         10000001 /* so that each sum has as many bytes as the values of other keys */
#define KEY_WITH_TTL   (WHOLE_KEYS - 2)
#define REPEATED_OPS   100                              /* a client repeats one of so many last requests */
#define LIVES_LEAST_US (WHOLE_TTL_S * UINT64_C(800000)) /* clocks may run fast */

void whole_use_counters(struct cluster *c)
{
    c->whole->weights[WHOLE_ADD] = 20;
    c->whole->written_keys = KEY_WITH_TTL;
}

void whole_draw_addition(struct whole *w, struct whole_op *op)
{
    size_t back = whole_draw_below(w, 2 * REPEATED_OPS);
    const struct whole_op *earlier = back < MIN(w->op_count, REPEATED_OPS) ? &w->ops[w->op_count - 1 - back] : NULL;
    bool repeats = earlier != NULL && earlier->kind == WHOLE_ADD;
    op->first = op->last = repeats ? earlier->first : KEY_WITH_TTL + whole_draw_below(w, 2);
    op->named = repeats ? earlier->named : (int64_t)w->op_count;
    op->lease = 0;
}

void whole_add(struct whole_slot *slot, const struct whole_op *op)
{
    Holdfast__V1__AddRequest request = HOLDFAST__V1__ADD_REQUEST__INIT;
    char key[8];
    int64_t name = op->named;
    request.key = (ProtobufCBinaryData){model_key_text(op->first, key, sizeof(key)), (uint8_t *)key};
    request.number = ADDEND;
    request.ttl_s = op->first == KEY_WITH_TTL ? WHOLE_TTL_S : 0;
    request.idempotency_key = (ProtobufCBinaryData){sizeof(name), (uint8_t *)&name};
    whole_call(slot, METHOD_ADD, &request.base);
}

void whole_added(struct whole_op *op, struct view answer)
{
    Holdfast__V1__AddResponse *response = holdfast__v1__add_response__unpack(NULL, answer.size, answer.data);
    ASSERT(response != NULL);
    op->revision = response->revision;
    op->count = response->number;
    holdfast__v1__add_response__free_unpacked(response, NULL);
}

/* The first row of the key from this place on; NULL: none. */
static const struct whole_row *next_row(const struct whole *w, const struct whole_row *from, uint32_t key,
                                        int64_t revision)
{
    for (const struct whole_row *row = from; row < w->rows + w->row_count; row++) {
        if (row->key == key && change_revision(row->change) >= revision) {
            return row;
        }
    }
    return NULL;
}

static void judge_addition(struct cluster *c, const struct whole_op *op)
{
    const struct whole *w = c->whole;
    const struct whole_row *row = next_row(w, w->rows, op->first, op->revision);
    if (row == NULL || change_revision(row->change) != op->revision || row->version * ADDEND != op->count) {
        cluster_fail(c, "rule 15 of whole.h: the sum %" PRId64 " is not that of revision %" PRId64, op->count,
                     op->revision);
        return;
    }
    for (const struct whole_op *other = w->ops; other < op; other++) {
        bool answered = other->kind == WHOLE_ADD && other->error == OK;
        if (answered && (other->named == op->named) != (other->revision == op->revision)) {
            cluster_fail(c,
                         "rule 15 of whole.h: a request is not carried out exactly once, at %" PRId64 " and %" PRId64,
                         other->revision, op->revision);
        }
    }
    const struct whole_row *end = row;
    while (row->version == 1 && end != NULL && end->value != 0) {
        end = next_row(w, end + 1, op->first, 0);
    }
    if (row->version == 1 && end != NULL && end->seen_us < w->ops[op->named].asked_us + LIVES_LEAST_US) {
        cluster_fail(c, "rule 15 of whole.h: the counter of revision %" PRId64 " expires early", op->revision);
    }
}

void whole_judge_counters(struct cluster *c)
{
    const struct whole *w = c->whole;
    size_t repetitions = 0;
    for (const struct whole_op *op = w->ops; op < w->ops + w->op_count; op++) {
        if (op->kind == WHOLE_ADD && op->error == OK) {
            judge_addition(c, op);
            repetitions += op != &w->ops[op->named] ? 1 : 0;
        }
    }
    if (repetitions == 0) {
        cluster_fail(c, "rule 15 of whole.h: no repetition has got an answer");
    }
}
