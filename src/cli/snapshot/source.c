/* SPDX-License-Identifier: Apache-2.0 */
/* source.c: see source.h. */
#include "source.h"

#include "base/sha256.h"
#include "cli/backup/scratch.h"
#include "cli/output/progress.h"
#include "files/foreign/bolt.h"
#include "files/foreign/etcd_file.h"
#include "files/foreign/etcd_log.h"
#include "import.h"
#include "kine.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BYTES   ((size_t)1 << 20)
#define SECTOR_BYTES 512 /* the size of a database is a multiple of it */

/* ---- etcd ------------------------------------------------------------------------------------------ */

static enum err check_digest(int fd, struct source *s, struct problem *problem)
{
    uint8_t computed[SHA256_BYTES];
    uint8_t *piece = mem_alloc(READ_BYTES);
    struct sha256 sum;
    ssize_t count = 0;
    sha256_start(&sum);
    for (uint64_t at = 0; (count = pread(fd, piece, MIN(s->bytes - at, READ_BYTES), (off_t)at)) > 0;
         at += (uint64_t)count) {
        sha256_add(&sum, view_of(piece, (size_t)count));
    }
    sha256_finish(&sum, computed);
    s->digest_right =
        pread(fd, piece, SHA256_BYTES, (off_t)s->bytes) == SHA256_BYTES && memcmp(piece, computed, SHA256_BYTES) == 0;
    mem_free(piece);
    if (!s->digest_right) {
        problem_set(problem, "%s",
                    count < 0 ? "it cannot be read to its end"
                              : "it is damaged or cut off: its SHA-256 is not the one at its end");
    }
    return s->digest_right ? OK : ERR_CHECKSUM;
}

static enum err first_key(void *backup, struct view from, struct key_value *out)
{
    return backup_first_key(backup, from, out);
}

static enum err lease_ttl(void *backup, int64_t id, int64_t *ttl_s)
{
    return backup_lease_ttl(backup, id, ttl_s);
}

/* The log is member/wal, beside member/snap/db. */
static enum err read_log(const struct source *s, struct etcd_log *log)
{
    char snap[PATH_MAX], wal[PATH_MAX + sizeof("/../wal")];
    memcpy(snap, s->path, sizeof(snap));
    (void)snprintf(wal, sizeof(wal), "%s/../wal", dirname(snap));
    return etcd_log_read(wal, log);
}

static enum err check_log(struct source *s, struct etcd_log *log, bool force, struct problem *problem)
{
    struct problem doubt;
    enum err error = read_log(s, log);
    if (log->missing_index != 0) {
        problem_set(&doubt,
                    "the database has etcd's log up to entry %" PRIu64 ", and may lack the writes from entry %" PRIu64
                    " on",
                    log->applied_index, log->missing_index);
    } else if (error != OK) {
        problem_set(&doubt,
                    "etcd's log (member/wal) %s; if etcd was killed or still ran, the database lacks the last writes",
                    error == ERR_NOT_FOUND ? "is not beside the database" : "cannot be read");
    } else {
        s->checked = "a database of etcd: its structure, and that the log of this member has no later writes";
        return OK;
    }
    if (force || error == ERR_NOT_FOUND) {
        fprintf(stderr, "holdfastctl: warning: %s\n", doubt.text);
        return OK;
    }
    problem_set(problem,
                "%s. Start etcd again, and use a snapshot from holdfastctl snapshot save. --force uses the database as "
                "is. That is safe after a clean shutdown of a healthy etcd 3.4, which does not record all entries "
                "that it has applied",
                doubt.text);
    return ERR_TOO_FAR_BEHIND;
}

static enum err open_etcd(int fd, bool force, struct source *s, struct problem *problem)
{
    struct import im;
    struct etcd_log log = {0};
    /* This lock also keeps etcd from starting while the file is read. */
    if (flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        problem_set(problem, "etcd is running on it; stop etcd, or use a snapshot from holdfastctl snapshot save");
        return ERR_BUSY_FILE;
    }
    s->has_digest = s->bytes % SECTOR_BYTES != 0;
    s->bytes -= s->has_digest ? MIN(s->bytes, (uint64_t)SHA256_BYTES) : 0;
    s->checked =
        s->has_digest ? "a snapshot of etcd: its SHA-256 and its structure" : "a database of etcd: only its structure";
    enum err error = s->has_digest ? check_digest(fd, s, problem) : OK;
    if (error != OK) {
        return error;
    }
    struct auth *auth = auth_create();
    error = import_begin(&im, problem);
    if (error == OK) {
        error = etcd_read(fd, s->bytes, &im.sink, &log.applied_index, auth, problem);
    }
    error = import_end(&im, error, &s->backup);
    s->members = im.sink.members;
    log.state = (struct etcd_state){.auth = auth, .first_key = first_key, .lease_ttl = lease_ttl, .context = s->backup};
    if (error == OK && !s->has_digest) {
        error = check_log(s, &log, force, problem);
    }
    if (error != OK) {
        backup_close(&s->backup);
    }
    auth_free(&auth);
    return error;
}

/* ---- kine ------------------------------------------------------------------------------------------ */

static enum err open_kine(int fd, const char *real_path, struct source *s, struct problem *problem)
{
    struct import im;
    char wal[PATH_MAX + sizeof("-wal")];
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK) {
        problem_set(problem, "kine or another program is running on it; stop that first");
        return ERR_BUSY_FILE;
    }
    (void)snprintf(wal, sizeof(wal), "%s-wal", real_path);
    s->checked = access(wal, F_OK) == 0
                     ? "a database of kine, with its -wal file: its structure"
                     : "a database of kine: its structure. If kine left a -wal file, this copy lacks the last writes";
    enum err error = import_begin(&im, problem);
    if (error == OK) {
        error = kine_read(real_path, &im.sink, problem);
    }
    return import_end(&im, error, &s->backup);
}

/* ---- the whole ------------------------------------------------------------------------------------- */

static void find_file(const char *path, char out[PATH_MAX])
{
    static const char *const below[] = {"/member/snap/db", "/snap/db", ""};
    for (size_t i = 0; i < ARRAY_COUNT(below); i++) {
        (void)snprintf(out, PATH_MAX, "%s%s", path, below[i]);
        if (access(out, F_OK) == 0) {
            return;
        }
    }
}

/* Leaves the kind as it is if the file is not from etcd or kine. */
static enum err open_foreign(int fd, bool force, struct source *s, struct problem *problem)
{
    char real_path[PATH_MAX];
    uint8_t start[BOLT_HEADER_BYTES + BOLT_META_BYTES] = {0};
    struct stat facts;
    if (fstat(fd, &facts) != 0 || pread(fd, start, sizeof(start), 0) < 0 || realpath(s->path, real_path) == NULL) {
        problem_set(problem, "cannot be read: %s",
                    errno == EISDIR ? "it is a directory without etcd's member/snap/db" : strerror(errno));
        return ERR_IO;
    }
    s->bytes = (uint64_t)facts.st_size;
    if (bolt_begins(view_of(start, sizeof(start)))) {
        s->kind = SOURCE_ETCD;
        return open_etcd(fd, force, s, problem);
    }
    if (s->bytes >= SECTOR_BYTES && kine_is_file(real_path)) { /* SQLite would remove the -wal of an empty file */
        s->kind = SOURCE_KINE;
        return open_kine(fd, real_path, s, problem);
    }
    return OK;
}

/* The checks read the file several times, so their total is unknown. */
static enum err open_backup(const char *path, struct source *s, struct problem *problem)
{
    struct progress checking = {.what = "checking the backup", .only_live = true};
    progress_follow_sqlite(&checking);
    enum err error = backup_open(path, &s->backup, problem);
    progress_follow_sqlite(NULL);
    return error;
}

enum err source_open(const char *path, bool force, struct source *out, struct problem *problem)
{
    struct problem inner = {""};
    *out = (struct source){.kind = SOURCE_HOLDFAST};
    find_file(path, out->path);
    int fd = open(out->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        problem_set(problem, "%s cannot be opened: %s", out->path, strerror(errno));
        return ERR_IO;
    }
    (void)progress_live_begin();
    enum err error = open_foreign(fd, force, out, &inner);
    (void)close(fd);
    if (error != OK) {
        problem_set(problem, "%s: %s", out->path, inner.text);
    } else if (out->kind == SOURCE_HOLDFAST) {
        error = open_backup(path, out, problem);
    }
    progress_live_end();
    return error;
}

void source_close(struct source *s)
{
    backup_close(&s->backup);
    scratch_remove();
}
