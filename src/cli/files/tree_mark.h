/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tree_mark.h: the file TREE_MARK at the root of an exported directory tree. It allows `export` to overwrite the tree.
 * It also says which prefix the tree stands for, because the paths do not: each of its lines is a declaration
 * {"complete":PREFIX} (pair_json.h).
 */
#ifndef HOLDFAST_CLI_TREE_MARK_H
#define HOLDFAST_CLI_TREE_MARK_H

#include "base.h"

#define TREE_MARK ".holdfast-export"

enum tree_mark {
    TREE_MARK_MISSING,
    TREE_MARK_NO_PREFIX, /* it is empty, unreadable, or from holdfast 0.5 */
    TREE_MARK_OTHER_PREFIX,
    TREE_MARK_SAME_PREFIX,
};

/*
 * Compare the mark of an open directory with a prefix.
 *
 * below  the part of the key that a subdirectory stands for, or empty. It is appended to the prefixes of the mark
 */
enum tree_mark tree_mark_compare(int folder, struct view below, struct view prefix);
/* Append the content of a mark for this prefix. */
void tree_mark_text(struct view prefix, struct buffer *out);

#endif
