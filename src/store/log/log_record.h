/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_record.h: an entry as raft.db stores it: the columns of `log`, in a row or in a record of log_blocks.
 *
 * A record is a header and then the entry's data. The header is text, so that a view can read it: a sign, and a JSON
 * array of signed 64-bit numbers in the order of enum log_field.
 *
 *   +[41,3,1,-4711,17,1,5,305419896,28]
 *
 * The sign becomes LOG_RECORD_ERASED when the end of the log is cut off.
 */
#ifndef HOLDFAST_STORE_LOG_RECORD_H
#define HOLDFAST_STORE_LOG_RECORD_H

#include "log_schema.h"
#include "raft.h"

#define LOG_RECORD_VALID  '+'
#define LOG_RECORD_ERASED '-'

/* The fields of a header. A row of the table has the same columns, with the data in place of its size. */
enum log_field {
    LOG_FIELD_ID,
    LOG_FIELD_TERM,
    LOG_FIELD_TYPE,
    LOG_FIELD_ORIGIN,
    LOG_FIELD_REQUEST_ID,
    LOG_FIELD_OP,
    LOG_FIELD_KEY_SIZE,
    LOG_FIELD_CRC,
    LOG_FIELD_SIZE,
    LOG_FIELD_COUNT
};
_Static_assert(LOG_HEADER_BYTES_MAX >= 2 + LOG_FIELD_COUNT * sizeof("-9223372036854775808"), "any header fits");

struct log_record {
    uint64_t fields[LOG_FIELD_COUNT];
    struct view data; /* borrowed */
    bool erased;
};

struct log_record log_record_of(uint32_t group, const struct entry *e);
/* False: the checksum fails. *out is set in any case, and borrows the data. */
bool log_record_entry(const struct log_record *r, struct entry *out);

/* Returns the header, which lies at the end of `room`. */
struct view log_record_write_header(const struct log_record *r, uint8_t room[LOG_HEADER_BYTES_MAX]);
/* Reads all fields except the data. Returns the size of the header, or 0 if the bytes do not begin with one. */
size_t log_record_read_header(struct view bytes, struct log_record *out);

#endif
