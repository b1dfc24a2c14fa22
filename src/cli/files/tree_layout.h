/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tree_layout.h: which file of a directory tree has which key. It does no I/O.
 *
 * The path of a key is the key without the prefix, so each "/" begins a folder. Each name is valid on Linux, macOS and
 * Windows, and in git:
 *  - A byte is written as %XX if it is no printable ASCII, or one of % \ : * ? " < > |. So is a dot at either end of a
 *    name, a blank at its end, a tilde before a digit, and the first letter of a device of Windows, such as "nul".
 *  - Percent signs at the end of a name mean nothing. A name gets one if it is empty, and one more while the folder has
 *    the same name in any case. Folders choose their names before files.
 *  - A key whose path would be longer than TREE_PATH_MAX has no file. It is a line of TREE_LONG_KEYS.
 */
#ifndef HOLDFAST_CLI_TREE_LAYOUT_H
#define HOLDFAST_CLI_TREE_LAYOUT_H

#include "base/hash_table.h"
#include "cli/restore/pair_list.h"

#define TREE_PATH_MAX   200                /* Windows allows 259 characters, with the directory */
#define TREE_LONG_KEYS  "%long-keys.jsonl" /* no key has this path */
#define TREE_INCOMPLETE "%incomplete"      /* nor this one; the file exists while an export changes the tree */

/* A file or a folder. */
struct tree_entry {
    struct hash_link link;
    struct view name; /* the part of the key that it stands for; that of a folder ends with "/" */
    bool is_folder;
    char path[];
};

/* No two paths are the same in any case. */
struct tree_layout {
    struct hash_table entries;
    const char **paths; /* for each pair of the list; NULL: it is in TREE_LONG_KEYS */
    size_t long_count;  /* of those */
};

/* The list is borrowed. Its keys must be sorted and distinct. */
void tree_layout_init(struct tree_layout *layout, const struct pair_list *list);
/* The entry with exactly this path, or NULL. */
const struct tree_entry *tree_layout_find(const struct tree_layout *layout, const char *path);
void tree_layout_free(struct tree_layout *layout);

/* Append the key of a path, without the prefix. False: the path has a % that is neither %XX nor ends a name. */
MUST_USE bool tree_layout_key_of(const char *path, struct buffer *out);

#endif
