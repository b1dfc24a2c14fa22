/* SPDX-License-Identifier: Apache-2.0 */
/* kv_partitions.c: see kv_partitions.h. */
#include "kv_partitions.h"

#include "partition.h"

#include <string.h>

static enum err write_row(struct db *db, sqlite3_stmt *row, size_t position, const struct partition *p)
{
    struct buffer nodes = {0};
    for (size_t i = 0; i < p->node_count; i++) {
        buffer_append(&nodes, ", ", i > 0 ? 2 : 0);
        buffer_append(&nodes, p->nodes[i], strlen(p->nodes[i]));
    }
    buffer_u8(&nodes, 0);
    db_bind_u64(row, 1, position);
    db_bind_text(row, 2, p->name);
    db_bind_u64(row, 3, p->group);
    db_bind_blob(row, 4, bytes_view(&p->from));
    db_bind_blob(row, 5, bytes_view(&p->to));
    db_bind_u64(row, 6, p->voters);
    db_bind_text(row, 7, (const char *)nodes.data);
    enum err error = db_run(db, row);
    if (error == OK && p->automatic) { /* only format 5 has the column, and only that format has such partitions */
        error = db_execute(db, "UPDATE partitions SET replicas = voters WHERE position = last_insert_rowid()");
    }
    buffer_free(&nodes);
    return error;
}

enum err kv_partitions_write(struct db *db, sqlite3_stmt **row, struct view map)
{
    struct partition_map m;
    if (partition_map_decode(map, &m) != OK) {
        return OK; /* the state machine checks the system row when it loads it */
    }
    enum err error = db_execute(db, "DELETE FROM partitions");
    if (error == OK && *row == NULL) {
        error = db_prepare(db,
                           "INSERT INTO partitions(position, name, group_id, first_key, end_key, voters, nodes) "
                           "VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7)",
                           row);
    }
    for (size_t i = 0; error == OK && i < m.count; i++) {
        error = write_row(db, *row, i, &m.items[i]);
    }
    partition_map_free(&m);
    return error;
}
