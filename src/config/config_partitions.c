/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_partitions.c: makes the first map of partitions (partition.h) from the list in the configuration. The elements
 * may be in any order. partition_map_check finds gaps and overlaps.
 */
#include "config_internal.h"

#include "text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Only one of the two forms is not empty. */
static struct bytes bound_of(const char *text, const char *hex)
{
    if (hex[0] == '\0') {
        return bytes_copy(view_of_text(text));
    }
    struct bytes bound = {.data = mem_alloc(strlen(hex) / 2), .size = strlen(hex) / 2};
    for (size_t i = 0; i < bound.size; i++) {
        bound.data[i] = (uint8_t)(text_hex_digit((uint8_t)hex[2 * i]) * 16 + text_hex_digit((uint8_t)hex[2 * i + 1]));
    }
    return bound;
}

static enum err check_listed(const struct config *c, const struct config_partition *p, const struct config_problem *at)
{
    const struct {
        const char *key, *text, *hex;
    } bounds[] = {{"from", p->from, p->from_hex}, {"to", p->to, p->to_hex}};
    for (size_t i = 0; i < ARRAY_COUNT(bounds); i++) {
        if (bounds[i].text[0] != '\0' && bounds[i].hex[0] != '\0') {
            return config_refuse(at, p->line, "partition \"%s\" has both %s and %s_hex; expected one of them", p->name,
                                 bounds[i].key, bounds[i].key);
        }
    }
    if (p->replicas == POLICY_VOTERS_AUTO) {
        return config_refuse(at, p->line, "partition \"%s\" has replicas = \"auto\"; expected 1, 3, 5 or 7", p->name);
    }
    if (p->replicas != CONFIG_VOTERS_LISTED && (p->voters != CONFIG_VOTERS_LISTED || p->nodes[0][0] != '\0')) {
        return config_refuse(at, p->line, "partition \"%s\" has both replicas and %s; expected one of them", p->name,
                             p->voters != CONFIG_VOTERS_LISTED ? "voters" : "nodes");
    }
    bool lists_all = c->member_count > (config_finds_others(c) ? 1 : 0);
    for (size_t i = 0; i < PARTITION_NODES_MAX && p->nodes[i][0] != '\0'; i++) {
        if (lists_all && config_member_find(c, p->nodes[i]) == SIZE_MAX) {
            return config_refuse(at, p->line,
                                 "node \"%s\" of partition \"%s\" is unknown; expected the name of a member",
                                 p->nodes[i], p->name);
        }
    }
    return OK;
}

/* A partition of the map, and the line that it comes from. */
struct placed {
    struct partition partition;
    unsigned line;
};

static struct placed place(const struct config_partition *listed)
{
    struct placed out = {.line = listed->line};
    struct partition *p = &out.partition;
    memcpy(p->name, listed->name, sizeof(p->name));
    p->from = bound_of(listed->from, listed->from_hex);
    p->to = bound_of(listed->to, listed->to_hex);
    p->automatic = listed->replicas != CONFIG_VOTERS_LISTED;
    if (p->automatic) {
        p->voters = listed->replicas;
    } else if (listed->voters != CONFIG_VOTERS_LISTED) {
        p->voters = listed->voters;
    }
    memcpy(p->nodes, listed->nodes, sizeof(p->nodes));
    while (p->node_count < PARTITION_NODES_MAX && p->nodes[p->node_count][0] != '\0') {
        p->node_count++;
    }
    return out;
}

static int compare_placed(const void *left, const void *right)
{
    const struct placed *a = left, *b = right;
    int order = view_compare(bytes_view(&a->partition.from), bytes_view(&b->partition.from));
    return order != 0 ? order : (a->line > b->line) - (a->line < b->line);
}

/*
 * Group 0 has the voters of the cluster, so it gets the first partition that asks for no others. The other groups
 * follow in the order of the keys. Returns the next free number.
 */
static uint32_t number_groups(struct placed *items, size_t count)
{
    bool found = false;
    uint32_t next = 1;
    for (size_t i = 0; i < count; i++) {
        struct partition *p = &items[i].partition;
        bool takes = !found && partition_fits_group_0(p);
        p->group = takes ? 0 : next++;
        found = found || takes;
    }
    return next;
}

static enum err make(struct placed *items, size_t count, struct partition_map *out, const struct config_problem *at)
{
    qsort(items, count, sizeof(items[0]), compare_placed);
    *out = (struct partition_map){.next_group = number_groups(items, count)};
    for (size_t i = 0; i < count; i++) {
        partition_map_add(out, &items[i].partition);
    }
    size_t wrong = 0;
    char problem[PARTITION_PROBLEM_MAX];
    if (partition_map_check(out, &wrong, problem) != OK) {
        return config_refuse(at, items[wrong].line, "%s", problem);
    }
    return OK;
}

enum err config_partitions_make(struct config *c, const struct config_partition *listed, size_t count,
                                const struct config_problem *at)
{
    for (size_t i = 0; i < count; i++) {
        enum err error = check_listed(c, &listed[i], at);
        if (error != OK) {
            return error;
        }
    }
    struct placed *items = mem_alloc(count * sizeof(items[0]));
    for (size_t i = 0; i < count; i++) {
        items[i] = place(&listed[i]);
    }
    struct partition_map *map = mem_alloc(sizeof(*map));
    enum err error = make(items, count, map, at);
    for (size_t i = 0; i < count; i++) {
        bytes_free(&items[i].partition.from);
        bytes_free(&items[i].partition.to);
    }
    mem_free(items);
    if (error != OK) {
        partition_map_free(map);
        mem_free(map);
        return error;
    }
    c->partitions = map;
    return OK;
}
