/* SPDX-License-Identifier: Apache-2.0 */
/* raft_mark.c: see raft_mark.h. All integers are little-endian. A checksum ends the used part of a sector. */
#include "raft_mark.h"

#include "store/sqlite/vfs_file.h"

#include <string.h>

#define MARK_MAGIC UINT64_C(0x6b72616d74666c68) /* "hlftmark" */
/* magic, member, group, the five numbers of the slot, checksum. For may_not_vote, the inverted checksum follows. */
#define MARK_SLOT_WORDS     9
#define MARK_FIRST_GROUP    2  /* sector of the first group's first slot */
#define MARK_HEAD_WORDS     3  /* magic, format, checksum */
#define MARK_NOTE_WORDS     3  /* magic, note, checksum */
#define MARK_SEAL_AT        8  /* the word of sector 1 where the seal begins */
#define MARK_SEAL_WORDS     6  /* magic, the four fields of the seal, checksum */
#define MARK_OUTDATED_AT    16 /* the word of sector 1 where the outdated addresses begin */
#define MARK_OUTDATED_WORDS 4  /* magic, digest, entries, checksum */
#define MARK_START_AT       8  /* the word of sector 0 where the newest start begins */
#define MARK_START_WORDS    4  /* magic, member, boot number, checksum */
#define MARK_MEMBERS_AT     12
#define MARK_MEMBER_WORDS   3 /* member, boot number, boot id */
#define MARK_SECTOR_MEMBERS 16
#define MARK_MEMBERS_WORDS  (2 + MARK_SECTOR_MEMBERS * MARK_MEMBER_WORDS) /* magic, members, checksum */

struct raft_mark {
    struct vfs_file *file;
    bool dirty;
    uint8_t note_and_seal[RAFT_MARK_SECTOR_BYTES]; /* sector 1, so that writing one of them needs no read */
    uint8_t next_slots[RAFT_MARK_GROUPS_MAX / 8];  /* a bit for each group: the slot to overwrite next */
};

_Static_assert((MARK_SLOT_WORDS + 1) * 8 <= RAFT_MARK_SECTOR_BYTES, "a slot is one sector");
_Static_assert(MARK_NOTE_WORDS <= MARK_SEAL_AT, "note and seal lie side by side");
_Static_assert(MARK_SEAL_AT + MARK_SEAL_WORDS <= MARK_OUTDATED_AT, "so do seal and outdated addresses");
_Static_assert(MARK_HEAD_WORDS <= MARK_START_AT, "head and start lie side by side");
_Static_assert(MARK_START_AT + MARK_START_WORDS <= MARK_MEMBERS_AT, "so do start and members");
_Static_assert((MARK_MEMBERS_AT + MARK_MEMBERS_WORDS) * 8 <= RAFT_MARK_SECTOR_BYTES, "all of it is one sector");
_Static_assert(MEMBERS_MAX % MARK_SECTOR_MEMBERS == 0, "the members fill whole sectors");

static void word_put(uint8_t *sector, size_t at, uint64_t value)
{
    for (size_t i = 0; i < 8; i++) {
        sector[at * 8 + i] = (uint8_t)(value >> (8 * i));
    }
}

static uint64_t word_get(const uint8_t *sector, size_t at)
{
    uint64_t value = 0;
    for (size_t i = 8; i > 0; i--) {
        value = value << 8 | sector[at * 8 + i - 1];
    }
    return value;
}

/* Ends a sector of `words` words; the last word becomes the checksum of the others. */
static void sector_seal(uint8_t *sector, size_t words)
{
    word_put(sector, words - 1, checksum64(view_of(sector, (words - 1) * 8)));
}

static bool sector_valid(const uint8_t *sector, size_t words)
{
    return word_get(sector, 0) == MARK_MAGIC &&
           word_get(sector, words - 1) == checksum64(view_of(sector, (words - 1) * 8));
}

static bool sector_blank(const uint8_t *sector)
{
    for (size_t i = 0; i < RAFT_MARK_SECTOR_BYTES; i++) {
        if (sector[i] != 0) {
            return false;
        }
    }
    return true;
}

/* A sector beyond the end of the file, or truncated by it, reads as blank. */
static enum err sector_read(struct raft_mark *mark, uint64_t number, uint8_t *sector)
{
    memset(sector, 0, RAFT_MARK_SECTOR_BYTES);
    uint64_t size = 0;
    enum err error = vfs_file_size(mark->file, &size);
    if (error != OK || size < (number + 1) * RAFT_MARK_SECTOR_BYTES) {
        return error;
    }
    return vfs_file_read(mark->file, number * RAFT_MARK_SECTOR_BYTES, sector, RAFT_MARK_SECTOR_BYTES);
}

static enum err sector_write(struct raft_mark *mark, uint64_t number, const uint8_t *sector)
{
    mark->dirty = true;
    return vfs_file_write(mark->file, number * RAFT_MARK_SECTOR_BYTES, sector, RAFT_MARK_SECTOR_BYTES);
}

/* Writes the note before the head, because the head makes the file a valid mark. */
static enum err mark_begin(struct raft_mark *mark, bool missed)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES] = {0};
    enum err error = missed ? raft_mark_write_note(mark, RAFT_MARK_WAS_MISSING) : OK;
    if (error != OK) {
        return error;
    }
    error = raft_mark_reserve(mark, 0);
    if (error != OK) {
        return error;
    }
    word_put(sector, 0, MARK_MAGIC);
    word_put(sector, 1, RAFT_MARK_FORMAT);
    sector_seal(sector, MARK_HEAD_WORDS);
    error = sector_write(mark, 0, sector);
    return error == OK ? raft_mark_sync(mark) : error;
}

static enum err open_file(struct raft_mark *mark, const char *path, bool expected)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    enum err error = vfs_file_open_write(path, &mark->file);
    if (error != OK) {
        return error;
    }
    error = sector_read(mark, 1, mark->note_and_seal);
    if (error != OK) {
        return error;
    }
    error = sector_read(mark, 0, sector);
    if (error != OK) {
        return error;
    }
    if (sector_valid(sector, MARK_HEAD_WORDS)) {
        return word_get(sector, 1) > RAFT_MARK_FORMAT ? ERR_NEWER_FORMAT : OK;
    }
    /* The file is new, or its head is spoiled. The slots have checksums of their own. */
    return mark_begin(mark, expected && sector_blank(sector));
}

enum err raft_mark_open(const char *path, bool expected, struct raft_mark **out)
{
    struct raft_mark *mark = mem_zalloc(sizeof(*mark));
    enum err error = open_file(mark, path, expected);
    if (error != OK) {
        raft_mark_close(&mark);
        return error;
    }
    *out = mark;
    return OK;
}

void raft_mark_close(struct raft_mark **mark)
{
    struct raft_mark *m = *mark;
    *mark = NULL;
    if (m != NULL) {
        vfs_file_close(&m->file);
        mem_free(m);
    }
}

static unsigned next_slot(const struct raft_mark *mark, uint32_t group)
{
    return (unsigned)mark->next_slots[group / 8] >> group % 8 & 1U;
}

static void set_next_slot(struct raft_mark *mark, uint32_t group, unsigned slot)
{
    mark->next_slots[group / 8] ^= (uint8_t)((next_slot(mark, group) ^ slot) << group % 8);
}

enum err raft_mark_load(struct raft_mark *mark, uint64_t member_id, uint32_t group, enum raft_mark_state *state,
                        struct raft_mark_slot *out)
{
    ASSERT(group < RAFT_MARK_GROUPS_MAX);
    bool found = false;
    bool spoiled = false;
    struct raft_mark_slot newest = {0};
    for (uint8_t i = 0; i < 2; i++) {
        uint8_t sector[RAFT_MARK_SECTOR_BYTES];
        enum err error = sector_read(mark, MARK_FIRST_GROUP + 2 * (uint64_t)group + i, sector);
        if (error != OK) {
            return error;
        }
        if (!sector_valid(sector, MARK_SLOT_WORDS)) {
            spoiled = spoiled || !sector_blank(sector);
            continue;
        }
        if (word_get(sector, 1) != member_id || word_get(sector, 2) != group) {
            continue;
        }
        if (!found || word_get(sector, 3) > newest.persist_sequence) {
            newest = (struct raft_mark_slot){
                .persist_sequence = word_get(sector, 3),
                .current_term = word_get(sector, 4),
                .voted_for = word_get(sector, 5),
                .last_log_index = word_get(sector, 6),
                .last_log_term = word_get(sector, 7),
                .may_not_vote = word_get(sector, MARK_SLOT_WORDS) == ~word_get(sector, MARK_SLOT_WORDS - 1),
            };
            set_next_slot(mark, group, i ^ 1U);
        }
        found = true;
    }
    if (!found) {
        *state = spoiled ? RAFT_MARK_SPOILED : RAFT_MARK_NONE;
        return OK;
    }
    *state = RAFT_MARK_FOUND;
    *out = newest;
    return OK;
}

enum err raft_mark_reserve(struct raft_mark *mark, uint32_t group)
{
    enum err error = OK;
    for (uint64_t i = 0; error == OK && i < 2; i++) {
        uint8_t sector[RAFT_MARK_SECTOR_BYTES];
        uint64_t number = MARK_FIRST_GROUP + 2 * (uint64_t)group + i;
        error = sector_read(mark, number, sector);
        if (error == OK && sector_blank(sector)) {
            error = sector_write(mark, number, sector);
        }
    }
    return error;
}

enum err raft_mark_store(struct raft_mark *mark, uint64_t member_id, uint32_t group, const struct raft_mark_slot *slot)
{
    ASSERT(group < RAFT_MARK_GROUPS_MAX);
    uint8_t sector[RAFT_MARK_SECTOR_BYTES] = {0};
    word_put(sector, 0, MARK_MAGIC);
    word_put(sector, 1, member_id);
    word_put(sector, 2, group);
    word_put(sector, 3, slot->persist_sequence);
    word_put(sector, 4, slot->current_term);
    word_put(sector, 5, slot->voted_for);
    word_put(sector, 6, slot->last_log_index);
    word_put(sector, 7, slot->last_log_term);
    sector_seal(sector, MARK_SLOT_WORDS);
    word_put(sector, MARK_SLOT_WORDS, slot->may_not_vote ? ~word_get(sector, MARK_SLOT_WORDS - 1) : 0);
    enum err error = sector_write(mark, MARK_FIRST_GROUP + 2 * (uint64_t)group + next_slot(mark, group), sector);
    if (error == OK) {
        set_next_slot(mark, group, next_slot(mark, group) ^ 1U);
    }
    return error;
}

enum err raft_mark_sync(struct raft_mark *mark)
{
    if (!mark->dirty) {
        return OK;
    }
    enum err error = vfs_file_sync(mark->file);
    if (error == OK) {
        mark->dirty = false;
    }
    return error;
}

enum err raft_mark_read_note(struct raft_mark *mark, enum raft_mark_note *note)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    enum err error = sector_read(mark, 1, sector);
    if (error != OK) {
        return error;
    }
    if (!sector_valid(sector, MARK_NOTE_WORDS)) {
        /* A spoiled note counts as written: a crash interrupted writing or clearing it. */
        *note = sector_blank(sector) ? RAFT_MARK_NO_NOTE : RAFT_MARK_WRITE_FAILED;
        return OK;
    }
    uint64_t found = word_get(sector, 1);
    *note = found <= RAFT_MARK_DAMAGE_SEEN ? (enum raft_mark_note)found : RAFT_MARK_WRITE_FAILED;
    return OK;
}

static enum err write_note_and_seal(struct raft_mark *mark, const uint8_t *sector)
{
    enum err error = sector_write(mark, 1, sector);
    if (error != OK) {
        return error;
    }
    memcpy(mark->note_and_seal, sector, RAFT_MARK_SECTOR_BYTES);
    return raft_mark_sync(mark);
}

enum err raft_mark_write_note(struct raft_mark *mark, enum raft_mark_note note)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    memcpy(sector, mark->note_and_seal, sizeof(sector));
    word_put(sector, 0, MARK_MAGIC);
    word_put(sector, 1, (uint64_t)note);
    sector_seal(sector, MARK_NOTE_WORDS);
    return write_note_and_seal(mark, sector);
}

static struct raft_mark_seal seal_in(const uint8_t *sector)
{
    const uint8_t *at = sector + MARK_SEAL_AT * 8;
    if (!sector_valid(at, MARK_SEAL_WORDS)) {
        return (struct raft_mark_seal){0};
    }
    return (struct raft_mark_seal){.member_id = word_get(at, 1),
                                   .cluster_id = word_get(at, 2),
                                   .names = word_get(at, 3),
                                   .newest_format = word_get(at, 4)};
}

enum err raft_mark_read_seal(const char *data_dir, struct raft_mark_seal *out)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    struct raft_mark mark = {0};
    char *path = NULL;
    *out = (struct raft_mark_seal){0};
    enum err error = vfs_path(data_dir, "raft.mark", &path);
    if (error != OK) {
        goto out;
    }
    error = vfs_file_open_read(path, &mark.file);
    if (error != OK) {
        goto out;
    }
    error = sector_read(&mark, 1, sector);
    if (error != OK) {
        goto out;
    }
    *out = seal_in(sector);
out:
    vfs_file_close(&mark.file);
    mem_free(path);
    return error == ERR_NOT_FOUND ? OK : error;
}

enum err raft_mark_write_seal(struct raft_mark *mark, const struct raft_mark_seal *seal)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    memcpy(sector, mark->note_and_seal, sizeof(sector));
    const struct raft_mark_seal before = seal_in(sector);
    if (memcmp(&before, seal, sizeof(before)) == 0) {
        return OK;
    }
    uint8_t *at = sector + MARK_SEAL_AT * 8;
    word_put(at, 0, MARK_MAGIC);
    word_put(at, 1, seal->member_id);
    word_put(at, 2, seal->cluster_id);
    word_put(at, 3, seal->names);
    word_put(at, 4, seal->newest_format);
    sector_seal(at, MARK_SEAL_WORDS);
    return write_note_and_seal(mark, sector);
}

enum err raft_mark_read_start(struct raft_mark *mark, struct raft_mark_start *out)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    *out = (struct raft_mark_start){0};
    enum err error = sector_read(mark, 0, sector);
    const uint8_t *start = sector + MARK_START_AT * 8;
    if (error == OK && sector_valid(start, MARK_START_WORDS)) {
        out->member_id = word_get(start, 1);
        out->boot_number = word_get(start, 2);
    }
    return error;
}

enum err raft_mark_write_start(struct raft_mark *mark, const struct raft_mark_start *start)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    enum err error = sector_read(mark, 0, sector);
    if (error != OK) {
        return error;
    }
    uint8_t *at = sector + MARK_START_AT * 8;
    word_put(at, 0, MARK_MAGIC);
    word_put(at, 1, start->member_id);
    word_put(at, 2, start->boot_number);
    sector_seal(at, MARK_START_WORDS);
    return sector_write(mark, 0, sector);
}

/* The sector that has the starts of the members from the index `first` on. */
static uint64_t members_sector(size_t first)
{
    return first == 0 ? 0 : MARK_FIRST_GROUP + 2 * (uint64_t)RAFT_MARK_GROUPS_MAX + first / MARK_SECTOR_MEMBERS - 1;
}

static struct outdated_addresses outdated_in(const uint8_t *sector)
{
    const uint8_t *at = sector + MARK_OUTDATED_AT * 8;
    if (!sector_valid(at, MARK_OUTDATED_WORDS)) {
        return (struct outdated_addresses){0};
    }
    return (struct outdated_addresses){.list_digest = word_get(at, 1), .entries = word_get(at, 2)};
}

static enum err write_outdated(struct raft_mark *mark, const struct outdated_addresses *outdated)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    memcpy(sector, mark->note_and_seal, sizeof(sector));
    const struct outdated_addresses before = outdated_in(sector);
    if (memcmp(&before, outdated, sizeof(before)) == 0) {
        return OK;
    }
    uint8_t *at = sector + MARK_OUTDATED_AT * 8;
    word_put(at, 0, MARK_MAGIC);
    word_put(at, 1, outdated->list_digest);
    word_put(at, 2, outdated->entries);
    sector_seal(at, MARK_OUTDATED_WORDS);
    return write_note_and_seal(mark, sector);
}

enum err raft_mark_read_members(struct raft_mark *mark, struct member_starts *out)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    const uint8_t *members = sector + MARK_MEMBERS_AT * 8;
    enum err error = OK;
    *out = (struct member_starts){.outdated = outdated_in(mark->note_and_seal)};
    for (size_t first = 0; error == OK && first < MEMBERS_MAX; first += MARK_SECTOR_MEMBERS) {
        error = sector_read(mark, members_sector(first), sector);
        bool valid = error == OK && sector_valid(members, MARK_MEMBERS_WORDS);
        for (size_t i = 0; valid && i < MARK_SECTOR_MEMBERS; i++) {
            size_t at = 1 + i * MARK_MEMBER_WORDS;
            out->items[first + i] = (struct member_start){.member_id = word_get(members, at),
                                                          .boot_number = word_get(members, at + 1),
                                                          .boot_id = word_get(members, at + 2)};
        }
    }
    return error;
}

static enum err write_members(struct raft_mark *mark, uint64_t number, const struct member_start *starts)
{
    uint8_t sector[RAFT_MARK_SECTOR_BYTES];
    uint8_t *members = sector + MARK_MEMBERS_AT * 8;
    bool any = number == 0;
    enum err error = sector_read(mark, number, sector);
    if (error != OK) {
        return error;
    }
    word_put(members, 0, MARK_MAGIC);
    for (size_t i = 0; i < MARK_SECTOR_MEMBERS; i++) {
        size_t at = 1 + i * MARK_MEMBER_WORDS;
        word_put(members, at, starts[i].member_id);
        word_put(members, at + 1, starts[i].boot_number);
        word_put(members, at + 2, starts[i].boot_id);
        any = any || starts[i].member_id != 0;
    }
    sector_seal(members, MARK_MEMBERS_WORDS);
    return any ? sector_write(mark, number, sector) : OK;
}

enum err raft_mark_write_members(struct raft_mark *mark, const struct member_starts *starts)
{
    enum err error = write_outdated(mark, &starts->outdated);
    for (size_t first = 0; error == OK && first < MEMBERS_MAX; first += MARK_SECTOR_MEMBERS) {
        error = write_members(mark, members_sector(first), &starts->items[first]);
    }
    return error;
}
