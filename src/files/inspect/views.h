/* SPDX-License-Identifier: Apache-2.0 */
/* views.h: the views of `holdfastctl sql`. A *source* is one SELECT that runs in several files, and appears as one
 * table. */
#ifndef HOLDFAST_FILES_VIEWS_H
#define HOLDFAST_FILES_VIEWS_H

#include "base.h"

#define SOURCE_COLUMNS_MAX 16

enum source_scope {
    SCOPE_SPANS,   /* each span: a range of keys in one kv.db. The first column is the key */
    SCOPE_GROUPS,  /* each kv.db */
    SCOPE_GROUP_0, /* the kv.db of group 0 */
    SCOPE_LOG,     /* raft.db */
};

struct source_column {
    const char *name, *type;
    const char *value; /* an expression. A blob appears as text if it is text */
    /* Conditions that save work, for rows whose column is equal to, at least or at most the parameter `?`. They may let
     * more rows pass. NULL: there is none. */
    const char *equal, *least, *most;
    bool is_bound; /* a bound of a range of keys. It has the type of a key, so that both can be compared */
};

/* The SQL may use :group, :partition and :last_change (later changes are not shown). */
struct source {
    const char *name;
    enum source_scope scope;
    int feature_level; /* files of a lower feature level give no rows */
    const char *rows;  /* FROM and WHERE */
    /* An expression for a number that no other row has in any file, which SQLite needs for OR. NULL: all scans have the
     * same rows, so the place of a row in the scan serves as that number. */
    const char *row_id;
    struct source_column columns[SOURCE_COLUMNS_MAX + 1]; /* the last has no name */
};

extern const struct source views_sources[]; /* the last has no name */
/*
 * The SQL that creates the views that join sources. Sources whose names begin with '_' exist only for these views. It
 * needs the SQL function node_has(first_key, end_key).
 */
extern const char views_joined[];

#endif
