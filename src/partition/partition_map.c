/* SPDX-License-Identifier: Apache-2.0 */
/*
 * partition_map.c: see partition.h.
 *
 * The encoding: format u8, version u64, next_group u32, count u16, then for each partition: name, to, group u32, voters
 * u32, nodes (u16 and names), founders (u16 and u64 each). `from` is not stored, because it is the end of the partition
 * before. So a decoded map cannot have gaps or overlaps. Each partition ends with its origin u8 and its first bounds.
 * The transfer follows: phase u8, and unless that is 0: id u64, source u32, target u32, from, to, rows u64, bytes u64,
 * u8 whether there is a spare partition, and that partition. In format 2 each partition ends with u8 whether it is
 * automatic. In format 3 its first level u8, awaited revision u64, awaited bytes u64, u8 whether it awaits a replica
 * and the replaced group u32 follow, and the map ends with its recovery id u64.
 */
#include "partition.h"
#include "feature.h"
#include "text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void partition_copy(const struct partition *from, struct partition *to)
{
    *to = *from;
    to->from = bytes_copy(bytes_view(&from->from));
    to->to = bytes_copy(bytes_view(&from->to));
    to->first_from = bytes_copy(bytes_view(&from->first_from));
    to->first_to = bytes_copy(bytes_view(&from->first_to));
}

void partition_free(struct partition *p)
{
    bytes_free(&p->from);
    bytes_free(&p->to);
    bytes_free(&p->first_from);
    bytes_free(&p->first_to);
}

void partition_map_add(struct partition_map *m, const struct partition *p)
{
    ARRAY_RESERVE(m->items, m->capacity, m->count + 1);
    partition_copy(p, &m->items[m->count++]);
    m->may_await_replica = m->may_await_replica || p->awaits_replica;
}

void partition_map_copy(const struct partition_map *from, struct partition_map *to)
{
    *to = (struct partition_map){
        .version = from->version, .next_group = from->next_group, .recovery_id = from->recovery_id};
    for (size_t i = 0; i < from->count; i++) {
        partition_map_add(to, &from->items[i]);
    }
    if (from->transfer.phase != TRANSFER_NONE) {
        to->transfer = from->transfer;
        to->transfer.from = bytes_copy(bytes_view(&from->transfer.from));
        to->transfer.to = bytes_copy(bytes_view(&from->transfer.to));
        partition_copy(&from->transfer.spare, &to->transfer.spare);
    }
}

void partition_map_move(struct partition_map *from, struct partition_map *to)
{
    partition_map_free(to);
    *to = *from;
    *from = (struct partition_map){0};
}

void partition_map_free(struct partition_map *m)
{
    for (size_t i = 0; i < m->count; i++) {
        partition_free(&m->items[i]);
    }
    bytes_free(&m->transfer.from);
    bytes_free(&m->transfer.to);
    partition_free(&m->transfer.spare);
    mem_free(m->items);
    *m = (struct partition_map){.count = 0};
}

/* ---- keys --------------------------------------------------------------------------------------- */

size_t partition_map_find(const struct partition_map *m, struct view key)
{
    ASSERT(m->count > 0);
    size_t low = 0, high = m->count; /* items[low] begins at or before the key, items[high] after it */
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (view_compare(bytes_view(&m->items[middle].from), key) <= 0) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

void partition_map_span(const struct partition_map *m, struct view key, struct view range_end, size_t *first,
                        size_t *last)
{
    *first = *last = partition_map_find(m, key);
    if (range_end.size == 1 && range_end.data[0] == 0) {
        *last = m->count - 1;
    } else if (view_compare(range_end, key) > 0) {
        size_t at = partition_map_find(m, range_end);
        /* range_end is not part of the range */
        *last = view_equal(bytes_view(&m->items[at].from), range_end) ? at - 1 : at;
    }
}

const struct partition *partition_map_of_group(const struct partition_map *m, uint32_t group)
{
    for (size_t i = 0; i < m->count; i++) {
        if (m->items[i].group == group) {
            return &m->items[i];
        }
    }
    return NULL;
}

/* Stands for group 0 while it has no partition. No partition can have this name. */
static const struct partition keyless = {.name = "group 0", .origin = PARTITION_BEGAN_EMPTY};

size_t partition_map_group_count(const struct partition_map *m)
{
    bool has_keyless = m->count > 0 && partition_map_of_group(m, GROUP_DEFAULT) == NULL;
    return m->count + (m->transfer.has_spare ? 1 : 0) + (has_keyless ? 1 : 0);
}

const struct partition *partition_map_group_at(const struct partition_map *m, size_t at)
{
    if (at < m->count) {
        return &m->items[at];
    }
    ASSERT(at < partition_map_group_count(m));
    return at == m->count && m->transfer.has_spare ? &m->transfer.spare : &keyless;
}

const struct partition *partition_map_running(const struct partition_map *m, uint32_t group)
{
    bool spare = m->transfer.has_spare && m->transfer.spare.group == group;
    const struct partition *p = spare ? &m->transfer.spare : partition_map_of_group(m, group);
    return p == NULL && group == GROUP_DEFAULT && m->count > 0 ? &keyless : p;
}

bool partition_map_has_ended(const struct partition_map *m, uint32_t group)
{
    return group != 0 && group < m->next_group && partition_map_running(m, group) == NULL;
}

bool partition_bounds_cover(struct view from, struct view to, struct view key, struct view range_end)
{
    bool to_the_end = range_end.size == 1 && range_end.data[0] == 0;
    return view_compare(from, key) <= 0 &&
           (to.size == 0 || (view_compare(key, to) < 0 && !to_the_end && view_compare(range_end, to) <= 0));
}

bool partition_has(const struct partition *p, struct view key)
{
    return view_compare(bytes_view(&p->from), key) <= 0 &&
           (p->to.size == 0 || view_compare(key, bytes_view(&p->to)) < 0);
}

/* ---- voters and nodes --------------------------------------------------------------------------- */

bool partition_fits_group_0(const struct partition *p)
{
    return p->voters == 0 && p->node_count == 0;
}

bool partition_map_has_automatic(const struct partition_map *m)
{
    bool any = m->transfer.has_spare && m->transfer.spare.automatic;
    for (size_t i = 0; i < m->count; i++) {
        any = any || m->items[i].automatic;
    }
    return any;
}

void partition_place_as(struct partition *p, const struct partition *model)
{
    p->voters = model->voters;
    p->automatic = model->automatic;
    p->node_count = model->node_count;
    memcpy(p->nodes, model->nodes, sizeof(p->nodes));
}

bool partition_placed_alike(const struct partition *a, const struct partition *b)
{
    bool alike = a->voters == b->voters && a->automatic == b->automatic;
    for (size_t i = 0; alike && !a->automatic && i < a->node_count; i++) {
        alike = false;
        for (size_t k = 0; k < b->node_count; k++) {
            alike = alike || strcmp(a->nodes[i], b->nodes[k]) == 0;
        }
    }
    return alike && (a->automatic || a->node_count == b->node_count);
}

/* ---- checks ------------------------------------------------------------------------------------- */

static enum err refuse(char *problem, const char *format, ...) PRINTF_LIKE(2, 3);

static enum err refuse(char *problem, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(problem, PARTITION_PROBLEM_MAX, format, arguments);
    va_end(arguments);
    return ERR_INVALID;
}

static enum err check_nodes(const struct partition *p, char *problem)
{
    for (size_t i = 0; i < p->node_count; i++) {
        for (size_t k = 0; k < i; k++) {
            if (strcmp(p->nodes[i], p->nodes[k]) == 0) {
                return refuse(problem, "partition \"%s\" has node \"%s\" twice; expected each node once", p->name,
                              p->nodes[i]);
            }
        }
    }
    if ((p->voters != 0 || p->automatic) && (p->voters % 2 == 0 || p->voters > POLICY_VOTERS_MAX)) {
        return refuse(problem, "partition \"%s\" has %" PRIu32 " %s; expected 1, 3, 5 or 7", p->name, p->voters,
                      p->automatic ? "replicas" : "voters");
    }
    if (!p->automatic && p->node_count > 0 && p->voters > p->node_count) {
        return refuse(problem, "partition \"%s\" has %" PRIu32 " voters on %zu nodes; expected at least as many nodes",
                      p->name, p->voters, p->node_count);
    }
    return OK;
}

/* Checks partition `at` alone, and its name and group against those before it. */
static enum err check_partition(const struct partition_map *m, size_t at, char *problem)
{
    const struct partition *p = &m->items[at];
    char from[PARTITION_BOUND_TEXT_MAX], to[PARTITION_BOUND_TEXT_MAX];
    if (p->name[0] == '\0' || !text_is_name(p->name)) {
        return refuse(problem, "partition name \"%s\" is malformed; expected letters, digits, '.', '_' and '-' only",
                      p->name);
    }
    for (size_t i = 0; i < at; i++) {
        if (strcmp(m->items[i].name, p->name) == 0) {
            return refuse(problem, "partition name \"%s\" is there twice; expected each name once", p->name);
        }
        if (m->items[i].group == p->group) {
            return refuse(problem, "partitions \"%s\" and \"%s\" have group %" PRIu32 "; expected each group once",
                          m->items[i].name, p->name, p->group);
        }
    }
    if (p->group >= m->next_group) {
        return refuse(problem, "partition \"%s\" has group %" PRIu32 "; expected one below %" PRIu32, p->name, p->group,
                      m->next_group);
    }
    if (p->from.size > PARTITION_BOUND_MAX || p->to.size > PARTITION_BOUND_MAX) {
        return refuse(problem, "partition \"%s\" has a bound of %zu bytes; expected %d at most", p->name,
                      MAX(p->from.size, p->to.size), PARTITION_BOUND_MAX);
    }
    if (p->to.size > 0 && view_compare(bytes_view(&p->from), bytes_view(&p->to)) >= 0) {
        return refuse(problem, "partition \"%s\" begins at %s and ends at %s; expected an end after the beginning",
                      p->name, partition_bound_text(bytes_view(&p->from), from),
                      partition_bound_text(bytes_view(&p->to), to));
    }
    return check_nodes(p, problem);
}

/* Checks that the partition begins where the one before it ends. */
static enum err check_border(const struct partition *before, const struct partition *p, char *problem)
{
    char from[PARTITION_BOUND_TEXT_MAX], to[PARTITION_BOUND_TEXT_MAX];
    if (before->to.size > 0 && view_equal(bytes_view(&before->to), bytes_view(&p->from))) {
        return OK;
    }
    if (before->to.size > 0 && view_compare(bytes_view(&before->to), bytes_view(&p->from)) < 0) {
        return refuse(problem, "no partition has the keys from %s to %s, between \"%s\" and \"%s\"; expected no gap",
                      partition_bound_text(bytes_view(&before->to), from),
                      partition_bound_text(bytes_view(&p->from), to), before->name, p->name);
    }
    const struct bytes *end = &before->to;
    if (end->size == 0 || (p->to.size > 0 && view_compare(bytes_view(&p->to), bytes_view(end)) < 0)) {
        end = &p->to;
    }
    bool bounded = end->size > 0;
    return refuse(problem, "partitions \"%s\" and \"%s\" both have the keys from %s %s%s; expected each key in one",
                  before->name, p->name,
                  p->from.size > 0 ? partition_bound_text(bytes_view(&p->from), from) : "the beginning",
                  bounded ? "to " : "on", bounded ? partition_bound_text(bytes_view(end), to) : "");
}

static enum err check_transfer(const struct partition_map *m, char *problem)
{
    const struct partition_transfer *t = &m->transfer;
    if (t->phase == TRANSFER_NONE) {
        return OK;
    }
    if (partition_map_running(m, t->source) == NULL || partition_map_running(m, t->target) == NULL) {
        return refuse(problem, "keys go from group %" PRIu32 " to group %" PRIu32 "; expected both in the map",
                      t->source, t->target);
    }
    for (size_t i = 0; t->has_spare && t->spare.group == t->target && i < m->count; i++) {
        bool succeeds = m->items[i].group == GROUP_DEFAULT && partition_map_leaves_group_0(m);
        if (!succeeds && strcmp(m->items[i].name, t->spare.name) == 0) {
            return refuse(problem, "partition name \"%s\" is there twice; expected each name once", t->spare.name);
        }
    }
    return OK;
}

enum err partition_map_check(const struct partition_map *m, size_t *at, char *problem)
{
    char bound[PARTITION_BOUND_TEXT_MAX];
    *at = 0;
    size_t most =
        m->count > 0 && partition_map_of_group(m, GROUP_DEFAULT) == NULL ? PARTITIONS_MAX - 1 : PARTITIONS_MAX;
    if (m->count == 0 || m->count > most) {
        return refuse(problem, "the map has %zu partitions; expected 1 to %zu", m->count, most);
    }
    for (size_t i = 0; i < m->count; i++) {
        *at = i;
        enum err error = check_partition(m, i, problem);
        if (error != OK) {
            return error;
        }
    }
    *at = 0;
    const struct partition *first = &m->items[0], *last = &m->items[m->count - 1];
    if (first->from.size > 0) {
        return refuse(problem, "no partition has the keys before %s; expected \"%s\" to begin with the first key",
                      partition_bound_text(bytes_view(&first->from), bound), first->name);
    }
    for (size_t i = 1; i < m->count; i++) {
        *at = i;
        enum err error = check_border(&m->items[i - 1], &m->items[i], problem);
        if (error != OK) {
            return error;
        }
    }
    *at = m->count - 1;
    if (last->to.size > 0) {
        return refuse(problem, "no partition has the keys from %s on; expected \"%s\" to end with the last key",
                      partition_bound_text(bytes_view(&last->to), bound), last->name);
    }
    return check_transfer(m, problem);
}

/* ---- encoding ----------------------------------------------------------------------------------- */

enum { FORMAT_0_2 = 1, FORMAT_0_3, FORMAT_0_6 };
_Static_assert(FORMAT_0_6 == PARTITION_MAP_FORMAT, "format_of knows the newest format");

/* A map has only one encoding, so its first byte says which members can read it. */
static uint8_t format_of(const struct partition_map *m)
{
    bool is_newest = m->recovery_id != 0 || (m->transfer.has_spare && m->transfer.spare.first_level != 0);
    for (size_t i = 0; i < m->count; i++) {
        const struct partition *p = &m->items[i];
        is_newest = is_newest || p->first_level != 0 || p->awaited_revision != 0 || p->awaits_replica;
    }
    if (is_newest) {
        return FORMAT_0_6;
    }
    bool is_plain = partition_map_of_group(m, GROUP_DEFAULT) != NULL && !partition_map_leaves_group_0(m) &&
                    !partition_map_has_automatic(m);
    return is_plain ? FORMAT_0_2 : FORMAT_0_3;
}

static void write_partition(const struct partition *p, uint8_t format, struct buffer *out)
{
    buffer_view(out, view_of_text(p->name));
    buffer_view(out, bytes_view(&p->to));
    buffer_u32(out, p->group);
    buffer_u32(out, p->voters);
    buffer_u16(out, (uint16_t)p->node_count);
    for (size_t k = 0; k < p->node_count; k++) {
        buffer_view(out, view_of_text(p->nodes[k]));
    }
    buffer_u16(out, (uint16_t)p->founder_count);
    for (size_t k = 0; k < p->founder_count; k++) {
        buffer_u64(out, p->founders[k]);
    }
    buffer_u8(out, (uint8_t)p->origin);
    buffer_view(out, bytes_view(&p->first_from));
    buffer_view(out, bytes_view(&p->first_to));
    if (format > FORMAT_0_2) {
        buffer_u8(out, p->automatic ? 1 : 0);
    }
    if (format >= FORMAT_0_6) {
        buffer_u8(out, p->first_level);
        buffer_u64(out, (uint64_t)p->awaited_revision);
        buffer_u64(out, p->awaited_bytes);
        buffer_u8(out, p->awaits_replica ? 1 : 0);
        buffer_u32(out, p->replaced_group);
    }
}

static void write_transfer(const struct partition_transfer *t, uint8_t format, struct buffer *out)
{
    buffer_u8(out, (uint8_t)t->phase);
    if (t->phase == TRANSFER_NONE) {
        return;
    }
    buffer_u64(out, t->id);
    buffer_u32(out, t->source);
    buffer_u32(out, t->target);
    buffer_view(out, bytes_view(&t->from));
    buffer_view(out, bytes_view(&t->to));
    buffer_u64(out, t->copied_rows);
    buffer_u64(out, t->copied_bytes);
    buffer_u8(out, t->has_spare ? 1 : 0);
    if (t->has_spare) {
        write_partition(&t->spare, format, out);
    }
}

void partition_map_encode(const struct partition_map *m, struct buffer *out)
{
    size_t at;
    char problem[PARTITION_PROBLEM_MAX];
    ASSERT(partition_map_check(m, &at, problem) == OK);
    uint8_t format = format_of(m);
    buffer_u8(out, format);
    buffer_u64(out, m->version);
    buffer_u32(out, m->next_group);
    buffer_u16(out, (uint16_t)m->count);
    for (size_t i = 0; i < m->count; i++) {
        write_partition(&m->items[i], format, out);
    }
    write_transfer(&m->transfer, format, out);
    if (format >= FORMAT_0_6) {
        buffer_u64(out, m->recovery_id);
    }
}

static uint8_t read_choice(struct reader *in, uint8_t last)
{
    uint8_t choice = reader_u8(in);
    in->failed = in->failed || choice > last;
    return in->failed ? 0 : choice;
}

/* out has size + 1 bytes */
static void read_name(struct reader *in, char *out, size_t size)
{
    struct view text = reader_view(in);
    in->failed = in->failed || text.size > size || (text.size > 0 && memchr(text.data, '\0', text.size) != NULL);
    if (!in->failed && text.size > 0) {
        memcpy(out, text.data, text.size);
    }
}

/* Everything but `from`. *out begins as zeros; the caller frees its bounds, also after a failure. */
static void read_partition(struct reader *in, uint8_t format, struct partition *out)
{
    read_name(in, out->name, PARTITION_NAME_MAX);
    out->to = bytes_copy(reader_view(in));
    out->group = reader_u32(in);
    out->voters = reader_u32(in);
    out->node_count = reader_u16(in);
    in->failed = in->failed || out->node_count > PARTITION_NODES_MAX;
    for (size_t k = 0; k < out->node_count && !in->failed; k++) {
        read_name(in, out->nodes[k], MEMBER_NAME_MAX);
    }
    out->founder_count = reader_u16(in);
    in->failed = in->failed || out->founder_count > PARTITION_NODES_MAX;
    for (size_t k = 0; k < out->founder_count && !in->failed; k++) {
        out->founders[k] = reader_u64(in);
    }
    out->origin = (enum partition_origin)read_choice(in, PARTITION_BEGAN_OTHERWISE);
    out->first_from = bytes_copy(reader_view(in));
    out->first_to = bytes_copy(reader_view(in));
    out->automatic = format > FORMAT_0_2 && read_choice(in, 1) == 1;
    out->first_level = format >= FORMAT_0_6 ? read_choice(in, FEATURE_LEVEL_NEWEST) : 0;
    out->awaited_revision = format >= FORMAT_0_6 ? (int64_t)reader_u64(in) : 0;
    out->awaited_bytes = format >= FORMAT_0_6 ? reader_u64(in) : 0;
    out->awaits_replica = format >= FORMAT_0_6 && read_choice(in, 1) == 1;
    out->replaced_group = format >= FORMAT_0_6 ? reader_u32(in) : 0;
}

static void read_transfer(struct reader *in, uint8_t format, struct partition_transfer *out)
{
    out->phase = (enum transfer_phase)read_choice(in, TRANSFER_CANCELLING);
    if (out->phase == TRANSFER_NONE) {
        return;
    }
    out->id = reader_u64(in);
    out->source = reader_u32(in);
    out->target = reader_u32(in);
    out->from = bytes_copy(reader_view(in));
    out->to = bytes_copy(reader_view(in));
    out->copied_rows = reader_u64(in);
    out->copied_bytes = reader_u64(in);
    out->has_spare = read_choice(in, 1) == 1;
    if (out->has_spare) {
        read_partition(in, format, &out->spare);
    }
}

enum err partition_map_decode(struct view encoded, struct partition_map *out)
{
    struct reader in = {.data = encoded.data, .size = encoded.size};
    uint8_t format = reader_u8(&in);
    if (!in.failed && (format == 0 || format > PARTITION_MAP_FORMAT)) {
        return format > PARTITION_MAP_FORMAT ? ERR_NEWER_FORMAT : ERR_MALFORMED;
    }
    struct partition_map m = {.count = 0};
    m.version = reader_u64(&in);
    m.next_group = reader_u32(&in);
    size_t count = reader_u16(&in), at;
    for (size_t i = 0; i < count && i < PARTITIONS_MAX && !in.failed; i++) {
        struct partition p = {.group = 0};
        read_partition(&in, format, &p);
        if (i > 0) {
            p.from = bytes_copy(bytes_view(&m.items[i - 1].to));
        }
        partition_map_add(&m, &p);
        partition_free(&p);
    }
    read_transfer(&in, format, &m.transfer);
    m.recovery_id = format >= FORMAT_0_6 ? reader_u64(&in) : 0;
    char problem[PARTITION_PROBLEM_MAX];
    enum err error = in.failed ? ERR_TRUNCATED : OK;
    if (error == OK &&
        (in.size > 0 || m.count != count || partition_map_check(&m, &at, problem) != OK || format != format_of(&m))) {
        error = ERR_MALFORMED;
    }
    if (error != OK) {
        partition_map_free(&m);
        return error;
    }
    *out = m;
    return OK;
}
