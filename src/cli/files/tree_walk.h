/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tree_walk.h: visits what is in a directory tree, in the order of the names. It follows no symbolic link, and does not
 * enter a folder whose name begins with a dot.
 */
#ifndef HOLDFAST_CLI_TREE_WALK_H
#define HOLDFAST_CLI_TREE_WALK_H

#include "base.h"

enum tree_kind {
    TREE_FILE,
    TREE_FOLDER, /* it is visited after its contents */
    TREE_HIDDEN, /* anything whose name begins with a dot */
    TREE_OTHER,  /* a symbolic link, a device, a pipe or a socket */
};

/* Valid during the visit. */
struct tree_item {
    enum tree_kind kind;
    int folder;        /* the open folder that has it */
    const char *name;  /* in that folder */
    const char *path;  /* in the tree */
    const char *shown; /* with the directory of the tree, for messages */
};

/* An error ends the walk. The function may delete the item. */
typedef enum err tree_visit_fn(void *context, const struct tree_item *item, struct problem *problem);

/* root: the open directory, borrowed. directory: its name. Returns the error of a visit, or ERR_IO. */
MUST_USE enum err tree_walk(int root, const char *directory, tree_visit_fn *visit, void *context,
                            struct problem *problem);

/* Replace `out` by all that a file has. False: errno says why, EFBIG if the file has more than bytes_max. */
MUST_USE bool tree_read_all(int file, size_t bytes_max, struct buffer *out);
/* The same, but it appends to `out`. After EFBIG, `out` has all that was read, and a further call can continue. */
MUST_USE bool tree_read_on(int file, size_t bytes_max, struct buffer *out);
/* As tree_read_all, for a name in a folder. It follows no symbolic link, and does not wait for a pipe. */
MUST_USE bool tree_read_file(int folder, const char *name, size_t bytes_max, struct buffer *out);
/* Set the problem to the path and the text of errno, and return ERR_IO. */
enum err tree_problem(struct problem *problem, const char *shown);

#endif
