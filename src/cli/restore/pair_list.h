/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pair_list.h: keys with their values in memory, as a source for restore_keys.h. Each pair knows the file and line that
 * it comes from, so that a mistake can be named at any later step.
 */
#ifndef HOLDFAST_CLI_PAIR_LIST_H
#define HOLDFAST_CLI_PAIR_LIST_H

#include "base.h"

#define PAIR_BYTES_MAX ((size_t)16 << 20) /* of a key and its value; far more than a node accepts */
#define PAIR_SPANS_MAX 1024               /* further ones are dropped, so they prove nothing */

struct pair_origin {
    const char *file; /* from pair_list_keep_name; NULL: the pair comes from the cluster */
    size_t line;      /* 0: the whole file */
};

struct pair {
    struct bytes key; /* owned; the value follows it in the same block */
    struct view value;
    struct pair_origin origin;
};

/* Keys for which the source is known to be complete: those with the prefix `first`, or from `first` through `last`. */
struct pair_span {
    bool is_prefix;
    struct bytes first, last; /* owned */
};

/* The caller sets `prefix`, and all other fields start as zero. Each key begins with the prefix, and is not empty. */
struct pair_list {
    struct view prefix; /* borrowed */
    struct pair *pairs;
    size_t count, capacity;
    char **names;
    size_t name_count, name_capacity;
    struct pair_span *spans; /* outside of them, a key may be missing only because the source is incomplete */
    size_t span_count, span_capacity;
    bool is_tree; /* the source is a directory */

    /* These count the parts of the files that the list leaves out. */
    uint64_t leased;     /* pairs that are left out because they have a lease */
    uint64_t flagged;    /* pairs of Consul whose flags are not 0 */
    uint64_t namespaced; /* pairs of Consul Enterprise outside the default namespace or partition */

    /* Reasons to doubt a file (pair_json.h). Their `file` is NULL if there is none. */
    struct pair_origin truncated;     /* the first line of an export whose last line is missing */
    struct pair_origin may_be_base64; /* values that were read as text, but may be those of Consul */
};

/* A copy of the name of a file, valid as long as the list. */
const char *pair_list_keep_name(struct pair_list *list, const char *name);
/* Copy a pair into the list. ERR_INVALID: the key is empty or outside the prefix, or the pair is too large. */
MUST_USE enum err pair_list_add(struct pair_list *list, struct view key, struct view value, struct pair_origin origin,
                                struct problem *problem);
/* Sort the pairs by key. ERR_INVALID: two pairs have the same key. */
MUST_USE enum err pair_list_sort(struct pair_list *list, struct problem *problem);
/* Record that the source is complete for a prefix, or from one key through another. The arguments are copied. */
void pair_list_cover_prefix(struct pair_list *list, struct view prefix);
void pair_list_cover_keys(struct pair_list *list, struct view first, struct view last);
/* Whether the key lies in one of the spans. */
bool pair_list_covers(const struct pair_list *list, struct view key);
void pair_list_free(struct pair_list *list);

/* Set the problem to "FILE:LINE: " and the text, and return ERR_INVALID. Control characters become escapes. */
enum err pair_mistake(struct problem *problem, struct pair_origin origin, const char *format, ...) PRINTF_LIKE(3, 4);

/* A key in quotes, for an argument of printf. The end of a long key is cut off. */
struct quoted_key {
    char text[512];
};
struct quoted_key pair_quote(struct view key);

#endif
