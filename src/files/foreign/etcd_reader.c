/* SPDX-License-Identifier: Apache-2.0 */
/* etcd_reader.c: see etcd_file.h. A function returns ERR_MALFORMED for a row that it cannot read, and take_pair names
 * that row. */
#include "etcd_file.h"

#include "api/rpc/rpc_kv_fields.h"
#include "bolt.h"
#include "etcd_fields.h"
#include "etcd_users.h"
#include "fields.h"

#include <byteswap.h>

#define ALARM_CORRUPT     2
#define AUTH_REVISION_MAX (UINT64_C(1) << 62)

const char *const etcd_bucket_names[ETCD_BUCKETS] = {"alarm", "auth",  "authRoles", "authUsers",       "cluster",
                                                     "key",   "lease", "members",   "members_removed", "meta"};

struct reading {
    struct backup_sink *sink;
    struct problem *problem;
    struct etcd_users users;
    uint64_t applied_index;
    bool has_rows;
};

static bool is(struct view name, const char *text)
{
    return view_equal(name, view_of_text(text));
}

static bool read_number(struct view bytes, uint64_t *out)
{
    struct reader in = {.data = bytes.data, .size = bytes.size};
    *out = bswap_64(reader_u64(&in));
    return bytes.size == sizeof(*out);
}

static bool read_revision(struct view bytes, struct backup_change *out)
{
    struct reader in = {.data = bytes.data, .size = bytes.size};
    out->pair.mod_revision = (int64_t)bswap_64(reader_u64(&in));
    bool separated = reader_u8(&in) == '_';
    out->sub = (int64_t)bswap_64(reader_u64(&in));
    out->deleted = in.size == 1 && in.data[0] == 't';
    return separated && !in.failed && (in.size == 0 || out->deleted) && out->pair.mod_revision >= 0 && out->sub >= 0;
}

static enum err take_change(struct reading *r, struct view key, struct view value)
{
    struct backup_change c = {0};
    struct fields f;
    if (!read_revision(key, &c) || !fields_read(value, "bnnnbn", &f)) {
        return ERR_MALFORMED;
    }
    r->sink->revision = c.pair.mod_revision;
    if (value.size == 0) {
        return OK;
    }
    c.pair.key = f.bytes[KEY_VALUE_KEY];
    if (!c.deleted) {
        if (f.numbers[KEY_VALUE_MOD_REVISION] != c.pair.mod_revision || f.numbers[KEY_VALUE_VERSION] < 1) {
            return ERR_MALFORMED;
        }
        c.pair.create_revision = f.numbers[KEY_VALUE_CREATE_REVISION];
        c.pair.version = f.numbers[KEY_VALUE_VERSION];
        c.pair.value = f.bytes[KEY_VALUE_VALUE];
        c.pair.lease = f.numbers[KEY_VALUE_LEASE];
    }
    return r->sink->change(r->sink, &c);
}

static enum err take_lease(struct reading *r, struct view key, struct view value)
{
    uint64_t id = 0;
    struct fields f;
    if (!read_number(key, &id) || !fields_read(value, "nn", &f) || id == 0 || (int64_t)id != f.numbers[ETCD_LEASE_ID]) {
        return ERR_MALFORMED;
    }
    return r->sink->lease(r->sink, f.numbers[ETCD_LEASE_ID], MAX(f.numbers[ETCD_LEASE_TTL], INT64_C(1)));
}

static enum err take_meta(struct reading *r, struct view key, struct view value)
{
    /* A compaction that is only scheduled may have removed some rows. The restored node removes the others. */
    if (is(key, "scheduledCompactRev") || is(key, "finishedCompactRev")) {
        struct backup_change c = {0};
        bool good = read_revision(value, &c);
        r->sink->compact_revision = MAX(r->sink->compact_revision, c.pair.mod_revision);
        return good ? OK : ERR_MALFORMED;
    }
    if (is(key, "storageVersion") && value.size > 0 && !is(value, "3.5.0") && !is(value, "3.6.0") &&
        !is(value, "3.7.0")) {
        problem_set(r->problem, "it has the format of etcd %s; expected 3.4 to 3.7", fields_show(value).text);
        return ERR_INVALID;
    }
    return !is(key, "consistent_index") || read_number(value, &r->applied_index) ? OK : ERR_MALFORMED;
}

/* Reads a row of the bucket `auth`. An unknown row is an error, because damage must not turn authentication off. */
static enum err take_auth(struct etcd_users *u, struct view key, struct view value)
{
    if (is(key, "authEnabled") && value.size == 1 && value.data[0] <= 1) {
        u->enabled = value.data[0] == 1;
        return OK;
    }
    if (is(key, "authRevision") && read_number(value, &u->revision) && u->revision <= AUTH_REVISION_MAX) {
        u->revision = MAX(u->revision, (uint64_t)AUTH_FIRST_REVISION);
        return OK;
    }
    return ERR_MALFORMED;
}

static enum err take_alarm(struct reading *r, struct view key)
{
    struct fields f;
    if (!fields_read(key, "nn", &f)) {
        return ERR_MALFORMED;
    }
    if (f.numbers[ETCD_ALARM_TYPE] == ALARM_CORRUPT) {
        r->sink->warn(r->sink,
                      "etcd has the alarm CORRUPT, so its members differ; make sure that this file is from a healthy "
                      "member");
    }
    return OK;
}

static enum err take_row(struct reading *r, struct view bucket, struct view key, struct view value)
{
    unsigned place = 0;
    while (place < ETCD_BUCKETS && !is(bucket, etcd_bucket_names[place])) {
        place++;
    }
    switch ((enum etcd_bucket)place) {
    case ETCD_ALARM:
        return take_alarm(r, key);
    case ETCD_AUTH:
        return take_auth(&r->users, key, value);
    case ETCD_ROLES:
        return etcd_users_add_role(&r->users, key, value);
    case ETCD_USERS:
        return etcd_users_add_user(&r->users, key, value);
    case ETCD_KEY:
        return take_change(r, key, value);
    case ETCD_LEASE:
        return take_lease(r, key, value);
    case ETCD_META:
        return take_meta(r, key, value);
    case ETCD_MEMBERS:
        r->sink->members++;
        return OK;
    case ETCD_CLUSTER:
    case ETCD_REMOVED:
        return OK;
    case ETCD_BUCKETS:
        break;
    }
    problem_set(r->problem, "it is no database of etcd 3.4 to 3.7: it has the bucket %s", fields_show(bucket).text);
    return ERR_INVALID;
}

static enum err take_pair(void *context, struct view bucket, struct view key, struct view value)
{
    struct reading *r = context;
    enum err error = take_row(r, bucket, key, value);
    r->has_rows = true;
    if (error != ERR_MALFORMED) {
        return error;
    }
    problem_set(r->problem, "it is damaged: the row %s of the bucket %s cannot be read", fields_show(key).text,
                fields_show(bucket).text);
    return ERR_CORRUPT;
}

enum err etcd_read(int fd, uint64_t size, struct backup_sink *sink, uint64_t *applied_index, struct auth *auth,
                   struct problem *problem)
{
    struct reading r = {.sink = sink,
                        .problem = problem,
                        .users = {.sink = sink, .problem = problem, .auth = auth, .revision = AUTH_FIRST_REVISION}};
    enum err error = bolt_read(fd, size, take_pair, &r, problem);
    *applied_index = r.applied_index;
    if (error != OK) {
        return error;
    }
    if (!r.has_rows) {
        problem_set(problem, "it is no database of etcd: it is empty");
        return ERR_INVALID;
    }
    return etcd_users_finish(&r.users);
}
