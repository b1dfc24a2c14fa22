/* SPDX-License-Identifier: Apache-2.0 */
/*
 * db.h: one SQLite connection as raft.db and kv.db use it. It opens or creates a file with the project's pragmas,
 * prepares statements, maps SQLite's errors, notices writes by other programs, and runs checkpoints between
 * transactions.
 *
 * Pragmas and their reasons:
 *   journal_mode=WAL          readers and the writer do not wait for each other
 *   synchronous=FULL          a commit is on the disk when it returns (traps 21 and 59)
 *   wal_autocheckpoint=0      the owner decides when checkpoints run (docs/decisions/0013)
 *   locking_mode=NORMAL       an operator can read the file while it is in use (trap 24)
 *   auto_vacuum=INCREMENTAL   free pages are given back in slices, without a long pause
 *   secure_delete=OFF         zeroing freed pages would cost every put (docs/decisions/0022)
 *   page_size=4096
 *
 * Invariants
 *  1. A write transaction starts with BEGIN IMMEDIATE, so that another program's write lock shows before anything is
 *     written.
 *  2. The handle goes on only after ERR_BUSY_FILE and ERR_DISK_FULL. On a full disk the write was not accepted, so the
 *     transaction is rolled back and leaves no trace. No sync has failed then: a sync that fails for want of room is an
 *     error like any other (docs/decisions/0021).
 *  3. After any other error `failed` is set, and the handle can only be closed. Closing then does not run a checkpoint,
 *     because that would retry a failed fsync (trap 20).
 *  4. The connection that writes is the one that runs checkpoints, and only between its transactions (the WAL-reset
 *     race of SQLite before 3.51.3).
 */
#ifndef HOLDFAST_STORE_DB_H
#define HOLDFAST_STORE_DB_H

#include "base.h"
#include "cold_reads.h"
#include "file_format.h"
#include "store.h"

#include <sqlite3.h>

#define DB_WAL_SCARCE_BYTES (8 << 20) /* db_shorten_wal truncates a longer WAL file */
#define DB_WAL_SHRINK_BYTES (2 << 20) /* the WAL file shrinks by so much at each checkpoint */
#define DB_SLICE_PER_COMMIT 3         /* a slice of a checkpoint also copies so many times the last commit */
#define DB_WAL_RETRY_FRAMES 256       /* frames between two attempts while a reader pins the WAL */
#ifndef HOLDFAST_SMALL_BOUNDS
#define DB_VACUUM_FREE_MIN   2048 /* when idle, give free pages back from this number on ... */
#define DB_VACUUM_FREE_KEPT  1024 /* ... and keep this many for the next writes */
#define DB_VACUUM_SCARCE_MIN 64   /* replaces DB_VACUUM_FREE_MIN while the disk is short of space */
#define DB_VACUUM_PAGES_MAX  256  /* in one slice */
#else                             /* the simulator: small files */
#define DB_VACUUM_FREE_MIN   16
#define DB_VACUUM_FREE_KEPT  8
#define DB_VACUUM_SCARCE_MIN 2
#define DB_VACUUM_PAGES_MAX  4
#endif
_Static_assert(DB_VACUUM_FREE_KEPT < DB_VACUUM_FREE_MIN, "giving pages back makes progress");
#define DB_APPLICATION_RAFT  0x68666c67 /* "hflg" */
#define DB_APPLICATION_KV    0x68666b76 /* "hfkv" */
#define DB_FORMATTED_SQL_MAX 1024
#define DB_STATEMENTS_MAX    72

struct db;

struct db_settings {
    const char *path; /* absolute, as vfs_path returns it */
    const char *name; /* "raft.db": for messages to operators */
    int application_id;
    int format;                                 /* newest PRAGMA user_version this program understands */
    const char *schema;                         /* creates an empty file's tables; NULL for a read-only connection */
    enum err (*complete_schema)(struct db *db); /* runs in the transaction of `schema`; may be NULL */
    int schema_format;                          /* the format of `schema`; db_raise_format goes further */
    int first_format;                           /* an older file is refused */
    /* upgrades[n] brings a file from the format first_format + n to the next one. NULL for a read-only connection. */
    const char *const *upgrades;
    int cache_kib;
    int busy_timeout_ms;  /* how long to wait for another program's write lock */
    uint64_t idle_bytes;  /* run a checkpoint when idle and the WAL is longer than this */
    uint64_t limit_bytes; /* run a checkpoint in any case when it is longer than this */
    int keep_bytes;       /* a WAL file that grew longer is truncated when it restarts */
    uint64_t warn_bytes;  /* log a reader that pins the WAL once it is this long */
    bool urgent;          /* clients wait for commits and checkpoints (writeback.h, and the zeros of write_gather.h) */

    struct sweep *image; /* set by frozen_file.h: SQLite opens the file as immutable, and sees these pages instead */
};

/*
 * Invariants of the WAL's state
 *  a. wal_frames is the number of frames in the WAL after the newest commit on this connection.
 *  b. wal_copied: the database file holds all of the WAL, and nothing was committed since. The next transaction then
 *     restarts the WAL, unless a reader pins it.
 */
struct db {
    sqlite3 *handle;
    struct db_settings settings; /* `path` points to a copy that this struct owns; the other pointers are borrowed */
    char *path;
    bool failed;
    bool write_failed;    /* it failed in a write or sync: what the page cache shows may not be on the disk */
    bool damage_failed;   /* it failed because the file is damaged */
    bool full_logged;     /* a full disk was logged; cleared when the failed operation succeeds */
    bool checkpoint_full; /* the operation that failed was a checkpoint */
    bool giving_back;     /* free pages are being given back until DB_VACUUM_FREE_KEPT are left */
    bool keeps_wal;       /* closing leaves the -wal and -shm (db_keep_wal) */
    bool is_new;          /* it had no data when it was opened, so a newer format is not logged as an upgrade */
    bool in_transaction;
    bool unsynced;                /* transactions are committed without a sync (db_set_sync) */
    char damage[DAMAGE_TEXT_MAX]; /* why ERR_CORRUPT was returned last; it outlasts db_close */
    uint32_t data_version;        /* what PRAGMA data_version says while no other program has written */
    uint32_t cache_version;       /* SQLITE_FCNTL_DATA_VERSION at the start of the open transaction */
    int format, format_before;    /* format_before: at the start of the open transaction */

    sqlite3_stmt *statements[DB_STATEMENTS_MAX]; /* all prepared statements, to finalize them */
    size_t statement_count;
    sqlite3_stmt *begin, *commit, *rollback, *version, *page_count, *free_count;

    struct cold_reads cold;
    struct vfs_shim *shim; /* NULL unless db_open has opened the handle */
    uint64_t commit_pages; /* written by the newest commit */
    uint64_t wal_frames;
    uint64_t wal_frames_before; /* at the last checkpoint */
    /* The frames that the last checkpoint found, and how many of them are copied. -1: another one was running. */
    int checkpoint_frames, checkpoint_copied;
    bool wal_copied;
    uint64_t postponed_bytes;     /* set by the owner: db_maintain runs no checkpoint until the WAL is longer */
    uint64_t postponed_bytes_max; /* since the last checkpoint began */
    uint64_t slice_pages;         /* set by the owner: db_maintain copies about so many pages at once; 0: all */
    bool wal_stays;               /* set by the owner: the WAL file does not shrink */
    uint64_t wal_extra_bytes;     /* the WAL file keeps so many bytes beyond settings.keep_bytes */
    uint64_t wal_inode, file_inode;
    bool pin_reported;
    uint64_t pinned_since_us;
    struct db_figures figures;
};

/*
 * Opens the file for writing, or only for reading when settings->schema is NULL. Creates its tables if it is empty
 * (*created).
 *
 * problem  out on error: one sentence for the operator
 *
 * ERR_NEWER_FORMAT, ERR_CORRUPT (also for a file that is not holdfast's), ERR_IO, ERR_BUSY_FILE, ERR_DISK_FULL.
 * ERR_INVALID: the file is intact, but has another page size, reserved bytes or another text encoding.
 */
MUST_USE enum err db_open(struct db *db, const struct db_settings *settings, bool *created, struct problem *problem);
/*
 * Makes db_close leave an empty -wal, and the -shm. Without them, sqlite3 fails for a user who may not write into the
 * folder.
 */
void db_keep_wal(struct db *db);
/* Closes; harmless on a zeroed struct. */
void db_close(struct db *db);
/* Sets the limit of the cache, and frees the unchanged pages beyond it. ERR_IO, ERR_CORRUPT. */
MUST_USE enum err db_set_cache(struct db *db, uint64_t kib);
/* The memory that cached pages take, changed ones included. */
uint64_t db_cache_bytes(struct db *db);
/* Moves the pages that the open transaction has changed from memory to the WAL. It commits nothing. No statement may be
 * running. ERR_DISK_FULL, ERR_IO: the transaction must be rolled back. */
MUST_USE enum err db_spill(struct db *db);
/* Frees cached pages. */
void db_release_idle(struct db *db);

/* Opens a file without its WAL and without locks, for reading. Returns a result code of SQLite. Close *out also after
 * an error. */
int db_open_immutable(const char *path, sqlite3 **out);
/* A parameter for db_open_read_only: SQLite takes no locks, but it does read the WAL. */
#define DB_WITHOUT_LOCKS "vfs=unix-none"
/* Opens a file for reading, with a parameter of SQLite's URIs such as "immutable=1". The result is as above. */
int db_open_read_only(const char *path, const char *parameter, sqlite3 **out);
/* path + suffix, such as "-wal"; free with mem_free. */
char *db_path_with(const char *path, const char *suffix);
/* Removes a database that no process has open, with its -wal, -shm and -journal. A missing file is no error. ERR_IO. */
MUST_USE enum err db_files_remove(const char *path);

/*
 * Maps an SQLite result code to an error. ERR_BUSY_FILE, ERR_COLD and ERR_DISK_FULL leave the handle usable, and any
 * other error marks it as failed. The first two are not logged, and damage is only noted as by db_damaged.
 */
MUST_USE enum err db_error(struct db *db, int rc, const char *what);
/* The error for each further call on a failed handle: ERR_CORRUPT if damage made it fail, otherwise ERR_IO. So damage
 * is reported even if a call without a result, such as db_figures, has found it. */
MUST_USE enum err db_failure(const struct db *db);
/* Notes what is wrong with the file, and returns ERR_CORRUPT. The text must not have keys or values. */
MUST_USE enum err db_damaged(struct db *db, const char *format, ...) PRINTF_LIKE(2, 3);
/* Replaces the characters that must not be in a quoted value of a log line. */
void db_make_printable(char *text);
/* Prepares a statement that lives as long as the connection. */
MUST_USE enum err db_prepare(struct db *db, const char *sql, sqlite3_stmt **out);
/* Calls db_prepare, unless *statement is prepared already. */
MUST_USE enum err db_prepare_once(struct db *db, const char *sql, sqlite3_stmt **statement);
/* Like db_prepare_once, with names of tables or columns put in by `format`. Values are bound, never formatted. */
MUST_USE enum err db_prepare_formatted(struct db *db, sqlite3_stmt **statement, const char *format, ...)
    PRINTF_LIKE(3, 4);
MUST_USE enum err db_execute(struct db *db, const char *sql);
/* Runs a statement once and returns its one number. Errors are those of db_step; ERR_CORRUPT if there is no row. */
MUST_USE enum err db_number(struct db *db, const char *sql, int64_t *out);
/* Steps a statement that returns no row, and resets it. */
MUST_USE enum err db_run(struct db *db, sqlite3_stmt *statement);
/* Steps; *row tells whether there is a row. The caller resets the statement with db_done. */
MUST_USE enum err db_step(struct db *db, sqlite3_stmt *statement, bool *row);
void db_done(sqlite3_stmt *statement);
/* Runs a SELECT up to its first row or its first uncached page, whose read it starts. Errors are those of db_step. */
MUST_USE enum err db_prefetch(struct db *db, sqlite3_stmt *statement);

/* Binds without a copy: the value must stay valid until the statement is reset. An empty view is an empty blob, not
 * NULL. */
void db_bind_blob(sqlite3_stmt *statement, int at, struct view value);
void db_bind_u64(sqlite3_stmt *statement, int at, uint64_t value);
void db_bind_i64(sqlite3_stmt *statement, int at, int64_t value);
/* Binds a copy of the text. */
void db_bind_text(sqlite3_stmt *statement, int at, const char *value);
static inline uint64_t db_column_u64(sqlite3_stmt *statement, int at)
{
    return (uint64_t)sqlite3_column_int64(statement, at);
}
/* Orders row ids and other uint64_t for qsort and bsearch. */
static inline int db_compare_u64(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a, second = *(const uint64_t *)b;
    return (first > second) - (first < second);
}
/* Borrowed until the statement is stepped or reset. */
struct view db_column_view(sqlite3_stmt *statement, int at);

/* BEGIN IMMEDIATE. ERR_BUSY_FILE (nothing begun), ERR_FOREIGN_WRITE, ERR_IO. */
MUST_USE enum err db_begin(struct db *db);
MUST_USE enum err db_commit(struct db *db);
/* Commits if `error`, the result of the transaction's work, is OK. Otherwise it rolls back and returns that error. */
MUST_USE enum err db_end(struct db *db, enum err error);
/* Upgrades the file to a later format, as part of the current transaction. Does nothing if the file has that format. */
MUST_USE enum err db_raise_format(struct db *db, int format);
/* Removes what an operator's ANALYZE has left: statistics of a small table turn searches into scans when it grows. Call
 * it before other connections open the file. On a full disk they stay. Errors are those of db_begin and db_commit. */
MUST_USE enum err db_drop_statistics(struct db *db);
/* Sets whether the next commits are synced; after opening they are. A commit without a sync becomes durable with the
 * next synced one; a crash before that may lose it, but only as a whole. Call it only between transactions. */
MUST_USE enum err db_set_sync(struct db *db, bool synced);
/* Rolls the open transaction back. Does nothing if there is none. */
void db_rollback(struct db *db);

/* Call between transactions: runs at most one checkpoint, or one slice of it (checkpoint.c). */
MUST_USE enum err db_maintain(struct db *db, bool idle);
/* Call before a transaction. If the WAL is past its limit, this completes a checkpoint as far as readers allow.
 * *pinned: a reader keeps the transaction from restarting the WAL. Errors are those of db_maintain. */
MUST_USE enum err db_prepare_restart(struct db *db, bool *pinned);
/*
 * Call between transactions: gives a slice of the file's free pages back to the file system, if there are enough.
 *
 * scarce  the disk is short of space: give back even a few pages, and keep none for later
 * *more   there is more to give back: call again soon
 *
 * ERR_BUSY_FILE, ERR_DISK_FULL: nothing was done, try again later.
 */
MUST_USE enum err db_give_back(struct db *db, bool scarce, bool *more);
/* Removes up to DB_VACUUM_PAGES_MAX free pages, in a transaction of its own. */
MUST_USE enum err db_vacuum_slice(struct db *db);
/* Runs a checkpoint now. The WAL file keeps its size, so the next commit can use that room. */
MUST_USE enum err db_checkpoint(struct db *db);
/* Copies the whole WAL into the database and truncates it, durably. If a connection reads, it copies as much as
 * possible. */
MUST_USE enum err db_checkpoint_all(struct db *db);
/* Calls db_checkpoint_all if the WAL file is longer than DB_WAL_SCARCE_BYTES. */
MUST_USE enum err db_shorten_wal(struct db *db);
/* Checks that the names of the database and its WAL still refer to the open files. ERR_CORRUPT if not (trap 57). */
MUST_USE enum err db_check_names(struct db *db);
/* Remembers the files that the names refer to now, for db_check_names. */
MUST_USE enum err db_remember_names(struct db *db);
/* db_commit calls this after each commit. */
void db_count_commit(struct db *db, uint64_t took_us);
/* ERR_CORRUPT: a byte of the header forbids writing. SQLite itself would not notice that before the first write. */
MUST_USE enum err db_check_header(struct db *db);
/* Lets SQLite check the structure of one table with its indexes, or of the whole file (NULL). ERR_CORRUPT, ERR_IO. */
MUST_USE enum err db_check_structure(struct db *db, const char *table);
void db_figures(struct db *db, struct db_figures *out);

struct db_page_write {
    uint32_t page;       /* counts from 1 */
    uint32_t page_count; /* of the database after the commit; 0 unless this is its last page */
};
typedef enum err db_page_write_fn(void *context, struct db_page_write write);
/* on_write sees each page before it goes to the WAL, and an error fails the commit. NULL: none. Call it between
 * transactions. */
void db_follow_writes(struct db *db, db_page_write_fn *on_write, void *context);

/* ---- the files of a connection as bytes, through SQLite's own descriptors (trap 57) ---- */

enum db_file { DB_FILE_MAIN, DB_FILE_WAL };

/* ERR_NOT_FOUND: the connection has no such file open. ERR_IO. */
MUST_USE enum err db_file_size(struct db *db, enum db_file which, uint64_t *out);
/* The file must be open. ERR_TRUNCATED: it ends earlier, and the rest of `out` is zero. ERR_CORRUPT: the
 * disk cannot read a sector. ERR_IO. */
MUST_USE enum err db_file_read(struct db *db, enum db_file which, uint64_t offset, void *out, size_t size);
/* Replaces these bytes of the main file in the kernel's cache by what the disk has. Only after db_open. */
void db_file_reload(struct db *db, uint64_t offset, uint64_t size);
/* Whether the main file alone is known to have all commits. */
bool db_wal_is_empty(struct db *db);

#endif
