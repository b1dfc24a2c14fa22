/* SPDX-License-Identifier: Apache-2.0 */
/* flags.h: the flags of etcd 3.4 to 3.7, and what holdfast does with each. */
#ifndef HOLDFAST_DROPIN_FLAGS_H
#define HOLDFAST_DROPIN_FLAGS_H

#include "base.h"

enum flag_use {
    FLAG_USED,    /* `text` names the keys that it sets */
    FLAG_GUARD,   /* as FLAG_USED, and it restricts access */
    FLAG_IGNORED, /* holdfast does not need it; `text` is NULL, or says what differs */
    FLAG_REFUSED, /* unless it has its default; `text` says why */
};

/* The values of ignored flags are not read, so they are texts or booleans. */
enum flag_type { FLAG_TEXT, FLAG_BOOL, FLAG_PATH, FLAG_NUMBER, FLAG_DURATION };

struct flag {
    const char *name;
    enum flag_type type;
    enum flag_use use;
    const char *fallback; /* etcd's default; NULL: empty or false, or it does not matter */
    const char *text;
};

extern const struct flag flag_table[];
extern const size_t flag_count;

/* The name has no dashes before it. It may begin with "experimental-", as many flags did at first. NULL: etcd has no
 * such flag. */
const struct flag *flag_find(const char *name);

#endif
