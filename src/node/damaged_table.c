/* SPDX-License-Identifier: Apache-2.0 */
/* damaged_table.c: see damaged_table.h. */
#include "damaged_table.h"

#include "actor.h"
#include "store.h"

#include <stdio.h>

void table_is_damaged(uint32_t group, enum err marked, const char *reason)
{
    char detail[DAMAGE_TEXT_MAX + 96];
    if (marked == OK) {
        (void)snprintf(detail, sizeof(detail), "group %" PRIu32 ": %s", group, reason);
        actor_start_again(LOG_ERROR, "kv.db is damaged", detail);
    }
    (void)snprintf(detail, sizeof(detail), "group %" PRIu32 ": %s; this cannot be noted on the disk: %s", group, reason,
                   err_text(marked));
    actor_fatal(EXIT_CODE_DISK, "kv.db failed", detail);
}

void table_has_failed(enum err error, const char *what)
{
    char detail[200];
    (void)snprintf(detail, sizeof(detail), "action=%s error=\"%s\"", what, err_text(error));
    if (error == ERR_NEWER_FORMAT) {
        actor_fatal(EXIT_CODE_DATA_FORMAT, "the log holds an entry of a newer version", detail);
    }
    actor_fatal(error == ERR_FOREIGN_WRITE ? EXIT_CODE_DATA_FORMAT : EXIT_CODE_DISK, "kv.db failed", detail);
}
