/* SPDX-License-Identifier: Apache-2.0 */
/* key_sizes.c: see key_sizes.h. */
#include "key_sizes.h"

#include "partition.h"
#include "transfer.h"

#include <stdlib.h>

struct query key_sizes_question(const struct key_sizes *s, struct view key, uint64_t used_bytes_min,
                                struct buffer *body)
{
    const struct transfer_step step = {
        .kind = TRANSFER_READ_SIZES, .id = used_bytes_min, .after = s->after, .through = s->bytes};
    transfer_step_encode(&step, body);
    return (struct query){
        .kind = QUERY_TRANSFER, .serializable = true, .key = key, .body = view_of(body->data, body->size)};
}

bool key_sizes_take(struct key_sizes *s, const struct result *answer)
{
    struct transfer_step step;
    if (answer->kv_count == 0 || transfer_step_decode(answer->kvs[answer->kv_count - 1].value, &step) != OK) {
        return false;
    }
    s->after = step.after;
    s->bytes = step.through;
    if (s->samples == NULL) {
        s->samples = result_create();
    }
    for (size_t i = 0; i + 1 < answer->kv_count; i++) {
        result_add(s->samples, &answer->kvs[i], true);
    }
    return !step.last;
}

uint64_t key_sizes_between(const struct key_sizes *s, struct view from, struct view to)
{
    uint64_t bytes = 0;
    for (size_t i = 0; s->samples != NULL && i < s->samples->kv_count; i++) {
        const struct key_value *sample = &s->samples->kvs[i];
        bytes += partition_bounds_cover(from, to, sample->key, view_of(NULL, 0)) ? (uint64_t)sample->version : 0;
    }
    return bytes;
}

static int compare_keys(const void *a, const void *b)
{
    return view_compare(((const struct key_value *)a)->key, ((const struct key_value *)b)->key);
}

/* The shortest prefix of `next` that is greater than `previous`. Empty: the two are equal. */
static struct view separator(struct view previous, struct view next)
{
    size_t common = 0;
    while (common < previous.size && common < next.size && previous.data[common] == next.data[common]) {
        common++;
    }
    return view_of(next.data, common < next.size ? common + 1 : 0);
}

struct view key_sizes_middle(struct key_sizes *s)
{
    const struct view none = view_of(NULL, 0);
    uint64_t all = key_sizes_between(s, none, none), before = 0, best = 0;
    struct view middle = none;
    if (all == 0) {
        return none;
    }
    struct key_value *samples = s->samples->kvs;
    qsort(samples, s->samples->kv_count, sizeof(*samples), compare_keys);
    for (size_t i = 1; i < s->samples->kv_count; i++) {
        before += (uint64_t)samples[i - 1].version;
        uint64_t smaller = MIN(before, all - before);
        struct view bound = separator(samples[i - 1].key, samples[i].key);
        bool size_decides = smaller >= all / 4 && best >= all / 4 && middle.size > 0 && bound.size != middle.size;
        if (bound.size > 0 && (size_decides ? bound.size < middle.size : smaller > best)) {
            best = smaller;
            middle = bound;
        }
    }
    return best < all / 8 ? none : middle;
}

void key_sizes_free(struct key_sizes *s)
{
    result_free(&s->samples);
    *s = (struct key_sizes){0};
}
