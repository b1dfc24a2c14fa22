/* SPDX-License-Identifier: Apache-2.0 */
/* side.h: one of the two stores of `compare`, with a connection and credentials of its own. All errors are printed. */
#ifndef HOLDFAST_CLI_SIDE_H
#define HOLDFAST_CLI_SIDE_H

#include "cli/connection/session.h"

#define SIDES 2

struct side {
    size_t number; /* 0 is A, 1 is B */
    struct cli_arguments arguments;
    struct cli_session session;
    char *user; /* from USER@, or NULL */

    /* from side_greet */
    uint64_t cluster_id;
    int64_t revision;
    bool is_kine;
};

/* Fill the zeroed sides from the command line, and read their files and passwords. Call side_end for each, also after
 * an error. */
enum cli_exit side_begin_both(struct side sides[SIDES], const struct cli_arguments *arguments);
void side_end(struct side *side);

/* Ask the store what it is, and for the revision at which it will be read. */
MUST_USE bool side_greet(struct side *side);
/* Whether two greeted sides are the same cluster. */
bool side_is_one_cluster(struct side sides[SIDES]);

#endif
