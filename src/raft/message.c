/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message.c: encodes and decodes a raft_message. The frame around it (length, group, checksum) belongs to the peer
 * protocol.
 *
 * Format: u8 format, u8 type, u8 flags, u64 from, u64 to, u64 term, then the u64 fields of the type in the order of
 * `fields`, a chunk or a u8 refusal where the type has one, then the entries if the flag says so. One table says which
 * type has which field, so encoding and decoding cannot differ.
 *
 * Format 2 has the u64 rights_index after `term`. It is used only if that field is not 0.
 * Format 3 has a further u64 after it, which struct raft_message names by the type. It too is used only if that
 * field is not 0.
 *
 * Invariants
 *  1. A field that the type does not have is not sent, and is 0 after decoding.
 *  2. Nothing may follow the last field. A longer input is malformed.
 */
#include "raft_internal.h"

/* terms rise by one for each election, so no cluster reaches this; greater terms could overflow */
#define TERM_MAX (UINT64_MAX / 2)

enum { FORMAT_PLAIN = 1, FORMAT_RIGHTS = 2, MESSAGE_FORMAT = 3 };

enum {
    FLAG_GRANTED = 1,
    FLAG_TRANSFER = 2,
    FLAG_VOTING_SUSPENDED = 4,
    FLAG_ENTRIES = 8,
    FLAG_REMOVED = 16,
    FLAG_DONE = 32,
    FLAG_LOW_SPACE = 64,
    FLAGS_ALL =
        FLAG_GRANTED | FLAG_TRANSFER | FLAG_VOTING_SUSPENDED | FLAG_ENTRIES | FLAG_REMOVED | FLAG_DONE | FLAG_LOW_SPACE
};

/* One bit for each message type. */
#define TYPE(type)         (1U << (unsigned)(type))
#define TYPES_OF_SNAPSHOTS (TYPE(RAFT_INSTALL_SNAPSHOT) | TYPE(RAFT_INSTALL_SNAPSHOT_REPLY))
#define TYPES_WITH_CHUNK                                                                                        \
    (TYPE(RAFT_INSTALL_SNAPSHOT) | TYPE(RAFT_BATCH) | TYPE(RAFT_RELAY) | TYPE(RAFT_CHECK) | TYPE(RAFT_LEASES) | \
     TYPE(RAFT_CLOCK) | TYPE(RAFT_PING))
#define TYPES_OF_LEASES (TYPE(RAFT_LEASES) | TYPE(RAFT_LEASES_REPLY))
#define TYPES_OF_REVISIONS \
    (TYPE(RAFT_SEQUENCE) | TYPE(RAFT_SEQUENCE_REPLY) | TYPE(RAFT_READ_REVISION) | TYPE(RAFT_READ_REVISION_REPLY))

static const struct {
    size_t offset;
    unsigned types;
} fields[] = {
    {offsetof(struct raft_message, last_log_index),
     TYPE(RAFT_REQUEST_PRE_VOTE) | TYPE(RAFT_REQUEST_VOTE) | TYPE(RAFT_TIMEOUT_NOW)},
    {offsetof(struct raft_message, last_log_term), TYPE(RAFT_REQUEST_PRE_VOTE) | TYPE(RAFT_REQUEST_VOTE)},
    {offsetof(struct raft_message, prev_log_index), TYPE(RAFT_APPEND_ENTRIES)},
    {offsetof(struct raft_message, prev_log_term), TYPE(RAFT_APPEND_ENTRIES)},
    {offsetof(struct raft_message, leader_commit), TYPE(RAFT_APPEND_ENTRIES)},
    {offsetof(struct raft_message, trim_index), TYPE(RAFT_APPEND_ENTRIES)},
    {offsetof(struct raft_message, cluster_time_us), TYPE(RAFT_APPEND_ENTRIES) | TYPE(RAFT_LEASES_REPLY)},
    {offsetof(struct raft_message, sent_us), TYPE(RAFT_APPEND_ENTRIES) | TYPE(RAFT_APPEND_REPLY)},
    {offsetof(struct raft_message, read_round), TYPE(RAFT_APPEND_ENTRIES) | TYPE(RAFT_APPEND_REPLY)},
    {offsetof(struct raft_message, match_index), TYPE(RAFT_APPEND_REPLY)},
    {offsetof(struct raft_message, conflict_index), TYPE(RAFT_APPEND_REPLY)},
    {offsetof(struct raft_message, conflict_term), TYPE(RAFT_APPEND_REPLY)},
    {offsetof(struct raft_message, kv_durable_index), TYPE(RAFT_APPEND_REPLY)},
    {offsetof(struct raft_message, vote_promise_us), TYPE(RAFT_APPEND_REPLY)},
    {offsetof(struct raft_message, disk_age_us), TYPE(RAFT_APPEND_ENTRIES) | TYPE(RAFT_APPEND_REPLY)},
    {offsetof(struct raft_message, read_id),
     TYPE(RAFT_READ_INDEX) | TYPE(RAFT_READ_INDEX_REPLY) | TYPES_OF_REVISIONS | TYPE(RAFT_RELAY) | TYPES_OF_LEASES},
    {offsetof(struct raft_message, read_index),
     TYPE(RAFT_READ_INDEX_REPLY) | TYPE(RAFT_READ_REVISION_REPLY) | TYPE(RAFT_LEASES_REPLY)},
    {offsetof(struct raft_message, group), TYPE(RAFT_SEQUENCE) | TYPE(RAFT_SEQUENCE_REPLY)},
    {offsetof(struct raft_message, group_term), TYPE(RAFT_SEQUENCE) | TYPE(RAFT_SEQUENCE_REPLY)},
    {offsetof(struct raft_message, writes), TYPE(RAFT_SEQUENCE)},
    {offsetof(struct raft_message, revision), TYPE(RAFT_SEQUENCE_REPLY) | TYPE(RAFT_READ_REVISION_REPLY)},
    {offsetof(struct raft_message, last_included_index), TYPES_OF_SNAPSHOTS},
    {offsetof(struct raft_message, last_included_term), TYPES_OF_SNAPSHOTS},
    {offsetof(struct raft_message, offset), TYPES_OF_SNAPSHOTS | TYPE(RAFT_RELAY)},
    {offsetof(struct raft_message, total_bytes), TYPE(RAFT_INSTALL_SNAPSHOT) | TYPE(RAFT_RELAY) | TYPE(RAFT_PING)},
    {offsetof(struct raft_message, chunk_checksum), TYPE(RAFT_INSTALL_SNAPSHOT)},
};

#define TYPES_KNOWN                                                                                              \
    (TYPE(RAFT_REQUEST_PRE_VOTE) | TYPE(RAFT_PRE_VOTE_REPLY) | TYPE(RAFT_REQUEST_VOTE) | TYPE(RAFT_VOTE_REPLY) | \
     TYPE(RAFT_APPEND_ENTRIES) | TYPE(RAFT_APPEND_REPLY) | TYPE(RAFT_READ_INDEX) | TYPE(RAFT_READ_INDEX_REPLY) | \
     TYPE(RAFT_TIMEOUT_NOW) | TYPES_OF_SNAPSHOTS | TYPE(RAFT_FORWARD) | TYPE(RAFT_FORWARD_REFUSED) |             \
     TYPE(RAFT_MEMBERS) | TYPE(RAFT_MEMBERS_REPLY) | TYPES_OF_REVISIONS | TYPES_WITH_CHUNK | TYPES_OF_LEASES)
#define TYPES_WITH_ENTRIES                                                                              \
    (TYPE(RAFT_APPEND_ENTRIES) | TYPE(RAFT_FORWARD) | TYPE(RAFT_FORWARD_REFUSED) | TYPE(RAFT_MEMBERS) | \
     TYPE(RAFT_MEMBERS_REPLY))

/* Errors have their own numbers in the protocol. An unknown number comes from a newer version and means: ask again. */
static const enum err refusals[] = {
    [1] = ERR_NOT_LEADER, [2] = ERR_OVERLOAD, [3] = ERR_LEADER_CHANGED, [4] = ERR_NOT_AGREED, [5] = ERR_RIGHTS_CHANGED};
#define REFUSAL_OTHER 3

static uint8_t refusal_code(enum err error)
{
    for (size_t code = 1; code < ARRAY_COUNT(refusals); code++) {
        if (refusals[code] == error) {
            return (uint8_t)code;
        }
    }
    return REFUSAL_OTHER;
}

static enum err refusal_of(uint8_t code)
{
    return refusals[code >= 1 && code < ARRAY_COUNT(refusals) ? code : REFUSAL_OTHER];
}

void raft_message_free(struct raft_message *m)
{
    entries_free(&m->entries);
    bytes_free(&m->chunk);
}

/* The oldest format that has all fields of the message. */
static uint8_t format_of(const struct raft_message *m)
{
    if (m->offered_index != 0) {
        return MESSAGE_FORMAT;
    }
    return m->rights_index != 0 ? FORMAT_RIGHTS : FORMAT_PLAIN;
}

void raft_message_encode(const struct raft_message *m, struct buffer *out)
{
    ASSERT(m->entries == NULL || (TYPE(m->type) & TYPES_WITH_ENTRIES) != 0);
    unsigned flags = (m->granted ? FLAG_GRANTED : 0U) | (m->flag_transfer ? FLAG_TRANSFER : 0U) |
                     (m->voting_suspended ? FLAG_VOTING_SUSPENDED : 0U) | (m->flag_removed ? FLAG_REMOVED : 0U) |
                     (m->done ? FLAG_DONE : 0U) | (m->flag_low_space ? FLAG_LOW_SPACE : 0U) |
                     (m->entries != NULL ? FLAG_ENTRIES : 0U);
    uint8_t format = format_of(m);
    buffer_u8(out, format);
    buffer_u8(out, (uint8_t)m->type);
    buffer_u8(out, (uint8_t)flags);
    buffer_u64(out, m->from);
    buffer_u64(out, m->to);
    buffer_u64(out, m->term);
    if (format >= FORMAT_RIGHTS) {
        buffer_u64(out, m->rights_index);
    }
    if (format == MESSAGE_FORMAT) {
        buffer_u64(out, m->offered_index);
    }
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) {
        if ((fields[i].types & TYPE(m->type)) != 0) {
            uint64_t value = 0;
            memcpy(&value, (const uint8_t *)m + fields[i].offset, sizeof(value));
            buffer_u64(out, value);
        }
    }
    if ((TYPE(m->type) & TYPES_WITH_CHUNK) != 0) {
        ASSERT(m->chunk.size <= SNAPSHOT_CHUNK_BYTES_MAX);
        buffer_view(out, bytes_view(&m->chunk));
    }
    if (m->type == RAFT_FORWARD_REFUSED) {
        buffer_u8(out, refusal_code(m->refusal));
    }
    if (m->entries != NULL) {
        entries_encode(m->entries, out);
    }
}

enum err raft_message_decode(struct view in, struct raft_message *out)
{
    struct reader reader = {.data = in.data, .size = in.size};
    uint8_t format = reader_u8(&reader);
    uint8_t type = reader_u8(&reader);
    uint8_t flags = reader_u8(&reader);
    struct raft_message m = {0};
    m.from = reader_u64(&reader);
    m.to = reader_u64(&reader);
    m.term = reader_u64(&reader);
    m.rights_index = format >= FORMAT_RIGHTS ? reader_u64(&reader) : 0;
    m.offered_index = format == MESSAGE_FORMAT ? reader_u64(&reader) : 0;
    if (format > MESSAGE_FORMAT) {
        return ERR_NEWER_FORMAT;
    }
    if (reader.failed) {
        return ERR_TRUNCATED;
    }
    if (m.term > TERM_MAX || format != format_of(&m)) {
        return ERR_MALFORMED;
    }
    if (type > RAFT_PING || (TYPE(type) & TYPES_KNOWN) == 0) {
        return ERR_MALFORMED;
    }
    if ((flags & ~(unsigned)FLAGS_ALL) != 0) {
        return ERR_MALFORMED;
    }
    m.type = (enum raft_message_type)type;
    m.granted = (flags & FLAG_GRANTED) != 0;
    m.flag_transfer = (flags & FLAG_TRANSFER) != 0;
    m.voting_suspended = (flags & FLAG_VOTING_SUSPENDED) != 0;
    m.flag_removed = (flags & FLAG_REMOVED) != 0;
    m.done = (flags & FLAG_DONE) != 0;
    m.flag_low_space = (flags & FLAG_LOW_SPACE) != 0;
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) {
        if ((fields[i].types & TYPE(type)) != 0) {
            uint64_t value = reader_u64(&reader);
            memcpy((uint8_t *)&m + fields[i].offset, &value, sizeof(value));
        }
    }
    if (type == RAFT_FORWARD_REFUSED) {
        m.refusal = refusal_of(reader_u8(&reader));
    }
    struct view chunk = {0};
    if ((TYPE(type) & TYPES_WITH_CHUNK) != 0) {
        chunk = reader_view(&reader);
    }
    if (reader.failed) {
        return ERR_TRUNCATED;
    }
    if (chunk.size > SNAPSHOT_CHUNK_BYTES_MAX) {
        return ERR_TOO_LARGE;
    }
    if ((flags & FLAG_ENTRIES) != 0) {
        if ((TYPE(type) & TYPES_WITH_ENTRIES) == 0) {
            return ERR_MALFORMED;
        }
        enum err error = entries_decode(&reader, &m.entries);
        if (error != OK) {
            return error;
        }
    }
    if (reader.size != 0) {
        raft_message_free(&m);
        return ERR_MALFORMED;
    }
    if (chunk.size > 0) {
        m.chunk = bytes_copy(chunk);
    }
    *out = m;
    return OK;
}
