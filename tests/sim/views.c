/* SPDX-License-Identifier: Apache-2.0 */
/* views.c: see views.h. */
#include "views.h"

#include "base.h"

#include <sqlite3.h>
#include <string.h>

#define VIEWS_ONE_IN 13 /* seeds */

static int authorize(void *context, int action, const char *name, const char *column, const char *file,
                     const char *within)
{
    UNUSED(context);
    UNUSED(column);
    UNUSED(file);
    UNUSED(within);
    return action == SQLITE_CREATE_VIEW && strcmp(name, "history") != 0 ? SQLITE_IGNORE : SQLITE_OK;
}

static int opened(sqlite3 *connection, char **error, const sqlite3_api_routines *routines)
{
    UNUSED(error);
    UNUSED(routines);
    bool is_table = strstr(sqlite3_db_filename(connection, "main"), "/kv-") != NULL;
    return is_table ? sqlite3_set_authorizer(connection, authorize, NULL) : SQLITE_OK;
}

void views_draw(uint64_t seed)
{
    sqlite3_reset_auto_extension();
    if (seed % VIEWS_ONE_IN != 0) {
        int rc = sqlite3_auto_extension((void (*)(void))opened);
        ASSERT(rc == SQLITE_OK);
    }
}
