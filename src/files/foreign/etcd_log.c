/* SPDX-License-Identifier: Apache-2.0 */
/*
 * etcd_log.c: see etcd_log.h. A file is a series of frames, and then zeros. A frame is a little-endian u64 with the
 * size in its lower 56 bits, a record, and padding to a multiple of 8 bytes. A record is a protobuf message. Its data
 * is another message: an entry, a snapshot, or one that does not matter here. An entry replaces the entries from its
 * index on.
 */
#include "etcd_log.h"

#include "fields.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RECORD_BYTES_MAX (UINT64_C(64) << 20)
#define SIZE_MASK        ((UINT64_C(1) << 56) - 1)

/* The field numbers of the messages, and the values of their types. */
enum { RECORD_TYPE = 1, RECORD_CRC, RECORD_DATA };
enum { ETCD_ENTRY_TYPE = 1, ETCD_ENTRY_TERM, ETCD_ENTRY_INDEX, ETCD_ENTRY_REQUEST };
enum { SNAPSHOT_INDEX = 1 };
enum { RECORD_IS_ENTRY = 2, RECORD_IS_SNAPSHOT = 5 };
enum { ETCD_ENTRY_IS_NORMAL = 0 };

static void note_write(struct etcd_log *log, uint64_t index)
{
    if (index > log->applied_index && log->missing_index == 0) {
        log->missing_index = index;
    }
}

static void take_request(struct etcd_log *log, uint64_t index, struct view request)
{
    int64_t lease = 0;
    enum etcd_effect effect = etcd_request_effect(&log->state, request, &lease);
    size_t at = 0;
    while (at < log->grant_count && log->grants[at] != lease) {
        at++;
    }
    bool granted = at < log->grant_count;
    if (effect == ETCD_MAY_WRITE || (effect == ETCD_NEEDS_LEASE && granted) || at == ETCD_LOG_GRANTS_MAX) {
        note_write(log, index);
    } else if (effect == ETCD_GRANTS && !granted) {
        log->grants[log->grant_count++] = lease;
    } else if (effect == ETCD_REVOKES && granted) {
        log->grants[at] = log->grants[--log->grant_count];
        log->revoke_index = index;
    }
}

static void take_entry(struct etcd_log *log, uint64_t index, struct view request)
{
    if (index <= log->applied_index + 1) { /* this entry replaces all unapplied entries read so far */
        log->missing_index = log->revoke_index = log->grant_count = 0;
    } else if (index <= log->revoke_index) { /* it replaces a revocation, so that lease may exist after all */
        log->missing_index = log->applied_index + 1;
    } else if (index <= log->missing_index) {
        log->missing_index = 0;
    }
    if (index > log->applied_index && log->missing_index == 0) {
        take_request(log, index, request);
    }
}

static bool take_record(struct etcd_log *log, struct view bytes)
{
    struct fields record, f;
    if (!fields_read(bytes, "nnb", &record)) {
        return false;
    }
    if (record.numbers[RECORD_TYPE] == RECORD_IS_SNAPSHOT) {
        /* The leader may have sent a database that is not in place yet. */
        if (!fields_read(record.bytes[RECORD_DATA], "n", &f)) {
            return false;
        }
        note_write(log, (uint64_t)f.numbers[SNAPSHOT_INDEX]);
    } else if (record.numbers[RECORD_TYPE] == RECORD_IS_ENTRY) {
        if (!fields_read(record.bytes[RECORD_DATA], "nnnb", &f)) {
            return false;
        }
        bool has_request = f.numbers[ETCD_ENTRY_TYPE] == ETCD_ENTRY_IS_NORMAL;
        take_entry(log, (uint64_t)f.numbers[ETCD_ENTRY_INDEX],
                   has_request ? f.bytes[ETCD_ENTRY_REQUEST] : (struct view){0});
    }
    return true;
}

enum err etcd_log_read_file(int fd, struct etcd_log *log)
{
    struct buffer record = {0};
    uint64_t head = 0;
    ssize_t count = 0;
    bool good = true;
    for (off_t at = 0; good && (count = pread(fd, &head, sizeof(head), at)) > 0 && head != 0;) {
        uint64_t size = le64toh(head) & SIZE_MASK;
        at += (off_t)sizeof(head);
        record.size = 0;
        good = size > 0 && size <= RECORD_BYTES_MAX &&
               pread(fd, buffer_extend(&record, size), size, at) == (ssize_t)size &&
               take_record(log, view_of(record.data, record.size));
        at += (off_t)((size + 7) / 8 * 8);
    }
    buffer_free(&record);
    if (count < 0) {
        return ERR_IO;
    }
    return good ? OK : ERR_CORRUPT;
}

static int is_log_file(const struct dirent *entry)
{
    return fnmatch("*.wal", entry->d_name, FNM_PERIOD) == 0;
}

static enum err read_named(const char *folder, const char *name, struct etcd_log *log)
{
    char path[PATH_MAX + NAME_MAX + 1];
    (void)snprintf(path, sizeof(path), "%s/%s", folder, name);
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return ERR_IO;
    }
    enum err error = etcd_log_read_file(fd, log);
    (void)close(fd);
    return error;
}

enum err etcd_log_read(const char *folder, struct etcd_log *log)
{
    struct dirent **files = NULL;
    int count = scandir(folder, &files, is_log_file, alphasort);
    if (count < 0) {
        return errno == ENOENT ? ERR_NOT_FOUND : ERR_IO;
    }
    enum err error = count > 0 ? OK : ERR_NOT_FOUND;
    for (int i = 0; i < count; i++) {
        if (error == OK) {
            error = read_named(folder, files[i]->d_name, log);
        }
        free(files[i]);
    }
    free(files);
    if (log->grant_count > 0) {
        log->missing_index = log->applied_index + 1;
    }
    return error;
}
