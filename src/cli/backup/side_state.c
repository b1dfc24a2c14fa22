/* SPDX-License-Identifier: Apache-2.0 */
/* side_state.c: see side_state.h. */
#include "side_state.h"

#include "shared_lease.h"

#include <stdlib.h>

static int compare_records(const void *left, const void *right)
{
    const struct record *a = left, *b = right;
    if (a->kind != b->kind) {
        return a->kind == RECORD_LEASE ? -1 : 1;
    }
    return a->kind == RECORD_ROW ? view_compare(a->name, b->name)
                                 : (a->numbers[0] > b->numbers[0]) - (a->numbers[0] < b->numbers[0]);
}

void side_state_set(struct side_state *s, Holdfast__V1__GetBackupStateResponse *response)
{
    size_t count = 0, leases = MIN(response->n_lease_ids, response->n_lease_ttls_s);
    struct record *records = mem_alloc((leases + response->n_rows) * sizeof(*records));
    for (size_t i = 0; i < leases; i++) {
        records[count++] = (struct record){
            .kind = RECORD_LEASE, .numbers = {response->lease_ids[i], MAX(response->lease_ttls_s[i], INT64_C(1))}};
    }
    for (size_t i = 0; i < response->n_rows; i++) {
        const Holdfast__V1__SystemRow *row = response->rows[i];
        records[count++] = (struct record){.kind = RECORD_ROW,
                                           .name = view_of(row->name.data, row->name.len),
                                           .value = view_of(row->value.data, row->value.len)};
    }
    qsort(records, count, sizeof(*records), compare_records);
    s->digest = response->digest;
    s->records.size = 0;
    for (size_t i = 0; i < count; i++) {
        record_append(&s->records, &records[i]);
    }
    mem_free(records);
}

/* Which of two records comes first. NULL: that state has no further record, so the other one does. */
static int order_of(const struct record *old, const struct record *new)
{
    if (old == NULL || new == NULL) {
        return old != NULL ? -1 : 1;
    }
    return compare_records(old, new);
}

void side_state_difference(const struct side_state *from, const struct side_state *to, struct buffer *out)
{
    struct reader old_records = {.data = from->records.data, .size = from->records.size};
    struct reader new_records = {.data = to->records.data, .size = to->records.size};
    struct record old = {0}, new = {0};
    bool has_old = record_next(&old_records, &old), has_new = record_next(&new_records, &new);
    if (from->digest == 0) {
        record_append(out, &(struct record){.kind = RECORD_FORGET});
    }
    while (has_old || has_new) {
        int order = order_of(has_old ? &old : NULL, has_new ? &new : NULL);
        if (order < 0) {
            old.kind = old.kind == RECORD_ROW ? RECORD_ROW_GONE : RECORD_LEASE;
            old.numbers[1] = 0;
            record_append(out, &old);
        } else if (order > 0 || old.numbers[1] != new.numbers[1] || !view_equal(old.value, new.value)) {
            record_append(out, &new);
        }
        has_old = order <= 0 ? record_next(&old_records, &old) : has_old;
        has_new = order >= 0 ? record_next(&new_records, &new) : has_new;
    }
    ASSERT(!old_records.failed && !new_records.failed); /* side_state_set has written them */
}

void side_state_shared_leases(const struct side_state *s, struct buffer *out)
{
    struct reader records = {.data = s->records.data, .size = s->records.size};
    struct record r;
    while (record_next(&records, &r) && r.kind == RECORD_LEASE) {
        if (shared_lease_has_id(r.numbers[0])) {
            record_append(out, &r);
        }
    }
}

void side_state_free(struct side_state *s)
{
    buffer_free(&s->records);
    s->digest = 0;
}
