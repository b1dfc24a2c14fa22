/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fuzz_etcd_file.c: any bytes as a database of etcd, or as a file of its log. Changes must come in order and have no more bytes than the
 * file. A node must be able to load the rows of users, and no message may have a control character.
 */
#include "auth.h"
#include "files/foreign/bolt.h"
#include "files/foreign/etcd_file.h"
#include "files/foreign/etcd_log.h"

#include <endian.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define CORPUS_PAGE_BYTES 512

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The database for a log has the key "k", and the leases with odd ids. */
static enum err first_key(void *context, struct view from, struct key_value *out)
{
    UNUSED(context);
    *out = (struct key_value){.key = view_of_text("k"), .create_revision = 2, .mod_revision = 2, .version = 1};
    return view_compare(from, out->key) <= 0 ? OK : ERR_NOT_FOUND;
}

static enum err lease_ttl(void *context, int64_t id, int64_t *ttl_s)
{
    UNUSED(context);
    *ttl_s = 1;
    return id % 2 != 0 ? OK : ERR_NOT_FOUND;
}

struct checker {
    struct backup_sink sink;
    int64_t revision;
    size_t bytes_left;
};

static enum err take_change(struct backup_sink *sink, const struct backup_change *change)
{
    struct checker *c = CONTAINER_OF(sink, struct checker, sink);
    struct buffer copy = {0};
    buffer_append(&copy, change->pair.key.data, change->pair.key.size);
    buffer_append(&copy, change->pair.value.data, change->pair.value.size);
    ASSERT(change->pair.mod_revision >= c->revision);
    ASSERT(copy.size <= c->bytes_left);
    c->revision = change->pair.mod_revision;
    c->bytes_left -= copy.size;
    buffer_free(&copy);
    return OK;
}

static enum err take_lease(struct backup_sink *sink, int64_t id, int64_t ttl_s)
{
    UNUSED(sink);
    ASSERT(id != 0);
    ASSERT(ttl_s > 0);
    return OK;
}

static enum err take_row(struct backup_sink *sink, struct view name, struct view value)
{
    const struct view rule = view_of_text(AUTH_ROW_PREFIX "/rule/"); /* such a row cannot be loaded without its role */
    struct auth *auth = auth_create();
    UNUSED(sink);
    ASSERT(view_shared(name, rule) == rule.size || auth_rows_load(auth, name, value) == OK);
    auth_free(&auth);
    return OK;
}

static void check_text(struct backup_sink *sink, const char *text)
{
    UNUSED(sink);
    ASSERT(text[0] != '\0');
    for (; *text != '\0'; text++) {
        ASSERT((unsigned char)*text >= ' ');
    }
}

/* The fuzzer cannot guess the checksums of the first two pages. */
static void mend_checksums(int fd, struct view file)
{
    for (size_t page = 0; page < 2 && (page + 1) * CORPUS_PAGE_BYTES <= file.size; page++) {
        size_t at = page * CORPUS_PAGE_BYTES + BOLT_HEADER_BYTES;
        uint64_t sum = htole64(bolt_checksum(file.data + at));
        ASSERT(pwrite(fd, &sum, sizeof(sum), (off_t)(at + BOLT_META_BYTES)) == sizeof(sum));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct checker c = {.sink = {.change = take_change, .lease = take_lease, .row = take_row, .warn = check_text},
                        .bytes_left = size};
    struct auth *auth = auth_create();
    struct etcd_log log = {.state = {.auth = auth, .first_key = first_key, .lease_ttl = lease_ttl}, .applied_index = 3};
    struct problem problem = {""};
    int fd = memfd_create("input", 0);
    ASSERT(write(fd, data, size) == (ssize_t)size);
    if (bolt_begins(view_of(data, size))) {
        mend_checksums(fd, view_of(data, size));
        if (etcd_read(fd, size, &c.sink, &log.applied_index, auth, &problem) != OK) {
            check_text(NULL, problem.text);
        }
    } else {
        auth->enabled = size % 2 != 0;
        ASSERT(etcd_log_read_file(fd, &log) != ERR_IO);
        ASSERT(log.missing_index == 0 || log.missing_index > log.applied_index);
    }
    auth_free(&auth);
    (void)close(fd);
    return 0;
}
