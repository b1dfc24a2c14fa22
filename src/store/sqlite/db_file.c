/* SPDX-License-Identifier: Apache-2.0 */
/* db_file.c: see db.h. Reads the files of a connection as bytes. */
#include "db.h"

#include "vfs_shim.h"

#include <limits.h>

/* NULL: it is not open. */
static sqlite3_file *file_of(struct db *db, enum db_file which)
{
    sqlite3_file *file = NULL;
    int request = which == DB_FILE_WAL ? SQLITE_FCNTL_JOURNAL_POINTER : SQLITE_FCNTL_FILE_POINTER;
    int rc = sqlite3_file_control(db->handle, "main", request, &file);
    return rc == SQLITE_OK && file != NULL && file->pMethods != NULL ? file : NULL;
}

enum err db_file_size(struct db *db, enum db_file which, uint64_t *out)
{
    sqlite3_file *file = file_of(db, which);
    sqlite3_int64 size = 0;
    if (file == NULL) {
        return ERR_NOT_FOUND;
    }
    int rc = file->pMethods->xFileSize(file, &size);
    *out = (uint64_t)size;
    return rc == SQLITE_OK ? OK : ERR_IO;
}

enum err db_file_read(struct db *db, enum db_file which, uint64_t offset, void *out, size_t size)
{
    sqlite3_file *file = file_of(db, which);
    ASSERT(file != NULL && size <= INT_MAX);
    switch (file->pMethods->xRead(file, out, (int)size, (sqlite3_int64)offset)) {
    case SQLITE_OK:
        return OK;
    case SQLITE_IOERR_SHORT_READ:
        return ERR_TRUNCATED;
    case SQLITE_IOERR_CORRUPTFS:
        return ERR_CORRUPT;
    default:
        return ERR_IO;
    }
}

void db_file_reload(struct db *db, uint64_t offset, uint64_t size)
{
    struct page_cache cache = page_cache_of(db->shim->database);
    page_cache_drop(&cache, offset, size);
    page_cache_fetch(&cache, offset, size); /* otherwise the next read would also fetch the bytes that follow */
}

bool db_wal_is_empty(struct db *db)
{
    uint64_t bytes = 0;
    enum err error = db_file_size(db, DB_FILE_WAL, &bytes);
    return error == ERR_NOT_FOUND || (error == OK && bytes <= WAL_HEADER_BYTES);
}

enum err db_check_header(struct db *db)
{
    uint8_t header[FILE_HEADER_BYTES];
    if (db_file_read(db, DB_FILE_MAIN, 0, header, sizeof(header)) == OK && file_header_read(header).is_read_only) {
        return db_damaged(db, "its header says that SQLite must not write it");
    }
    return OK;
}
