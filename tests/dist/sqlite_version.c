/* SPDX-License-Identifier: Apache-2.0 */
/* sqlite_version.c: aborts a program of `make test-release` unless it runs on the release's SQLite. */
#include "sqlite3.h" /* dist.mk makes this the release's header */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

_Static_assert(SQLITE_VERSION_NUMBER >= 3051003, "this is not the header of a release's SQLite");

__attribute__((constructor)) static void check_sqlite_version(void)
{
    if (strcmp(sqlite3_sourceid(), SQLITE_SOURCE_ID) != 0) {
        fprintf(stderr, "this test runs on SQLite %s, but the release has " SQLITE_VERSION "\n", sqlite3_libversion());
        abort();
    }
}
