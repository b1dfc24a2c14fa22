/* SPDX-License-Identifier: Apache-2.0 */
/* config_members.c: the lists of members and of partitions in a configuration file, compared between nodes. */
#include "config_internal.h"

#include <stdlib.h>
#include <string.h>

static int compare_names(const void *left, const void *right)
{
    const char *const *a = left;
    const char *const *b = right;
    return strcmp(*a, *b);
}

size_t config_member_find(const struct config *c, const char *name)
{
    for (size_t i = 0; i < c->member_count; i++) {
        if (strcmp(c->members[i].name, name) == 0) {
            return i;
        }
    }
    return SIZE_MAX;
}

bool config_discovers(const struct config *c)
{
    return c->discovery_srv[0] != '\0' || c->discovery_dns[0] != '\0';
}

bool config_finds_others(const struct config *c)
{
    return c->join_count > 0 || config_discovers(c);
}

bool config_lists_all_members(const struct config *c)
{
    return c->member_count > 1;
}

void config_member_names(const struct config *c, const char **names)
{
    for (size_t i = 0; i < c->member_count; i++) {
        names[i] = c->members[i].name;
    }
    qsort(names, c->member_count, sizeof(names[0]), compare_names);
}

uint64_t config_members_digest(const struct config *c)
{
    const char *names[MEMBERS_MAX] = {NULL};
    config_member_names(c, names);
    struct buffer text = {0};
    for (size_t i = 0; c->expect == 0 && i < c->member_count; i++) {
        buffer_view(&text, view_of_text(names[i]));
    }
    if (c->expect != 0) {
        buffer_u32(&text, c->expect);
    }
    if (c->partitions != NULL) {
        partition_map_encode(c->partitions, &text);
    }
    uint64_t digest = checksum64(view_of(text.data, text.size));
    buffer_free(&text);
    return digest;
}
