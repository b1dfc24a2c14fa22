/* SPDX-License-Identifier: Apache-2.0 */
/* partition_request.c: see partition_request.h. */
#include "partition_request.h"

#include <stdio.h>
#include <string.h>

const struct partition *partition_map_named(const struct partition_map *m, const char *name)
{
    for (size_t i = 0; i < m->count; i++) {
        if (strcmp(m->items[i].name, name) == 0) {
            return &m->items[i];
        }
    }
    return NULL;
}

static enum err refuse(char *problem, const char *name, const char *text)
{
    (void)snprintf(problem, PARTITION_PROBLEM_MAX, "partition \"%s\" %s", name, text);
    return ERR_INVALID;
}

static enum err split(const struct partition_request *r, struct partition_map *m, char *problem)
{
    struct view at = view_of(r->at, r->at_size);
    struct partition fresh = r->partition;
    if (!r->place) {
        partition_place_as(&fresh, &m->items[partition_map_find(m, at)]);
    }
    return partition_map_split(m, at, r->lower, &fresh, problem);
}

static enum err move_or_rename(const struct partition_request *r, struct partition_map *m, struct partition *p,
                               char *problem)
{
    const struct partition before = *p;
    size_t at = 0;
    if (r->action == PARTITION_RENAME && m->transfer.phase != TRANSFER_NONE) {
        return refuse(problem, p->name, "cannot be renamed during a split or merge; expected one change at a time");
    }
    if (r->action == PARTITION_RENAME) {
        memcpy(p->name, r->other, sizeof(p->name));
    } else if (p->group == GROUP_DEFAULT && !partition_fits_group_0(&r->partition)) {
        return partition_map_leave_group_0(m, &r->partition, problem);
    } else if (r->partition.automatic) { /* it stays on its nodes until the cluster chooses others */
        p->automatic = true;
        p->voters = r->partition.voters;
    } else {
        partition_place_as(p, &r->partition);
    }
    if (partition_map_check(m, &at, problem) != OK) {
        *p = before;
        return ERR_INVALID;
    }
    m->version++;
    return OK;
}

enum err partition_request_apply(const struct partition_request *r, struct partition_map *m, char *problem)
{
    if (r->action == PARTITION_SPLIT) {
        return split(r, m, problem);
    }
    if (r->action == PARTITION_CANCEL) {
        return partition_map_cancel(m, problem);
    }
    const struct partition *p = partition_map_named(m, r->partition.name), *other = partition_map_named(m, r->other);
    if (p == NULL || (r->action == PARTITION_MERGE && other == NULL)) {
        return refuse(problem, p == NULL ? r->partition.name : r->other,
                      "does not exist; expected a name from 'holdfastctl partition list'");
    }
    return r->action == PARTITION_MERGE ? partition_map_merge(m, p->group, other->group, problem)
                                        : move_or_rename(r, m, &m->items[p - m->items], problem);
}
