/* SPDX-License-Identifier: Apache-2.0 */
/* troubles.h: the problems of a backup service. Each kind stays until that work succeeds. The cluster shows the most
 * important one. */
#ifndef HOLDFAST_CLI_TROUBLES_H
#define HOLDFAST_CLI_TROUBLES_H

#include "base.h"

#define TROUBLE_TEXT_MAX 500

/* In the order in which they matter. */
enum trouble {
    TROUBLE_CHANGES,
    TROUBLE_COPY,
    TROUBLE_VERIFY,
    TROUBLE_SURVEY,
    TROUBLE_PRUNE,
    TROUBLE_RIVAL,
    TROUBLE_CLUSTER, /* only the kinds before this one go into the report of the active service */
    TROUBLE_ACCESS,
    TROUBLE_KINDS,
};

/* Zero-initialised: there are none. */
struct troubles {
    struct problem of[TROUBLE_KINDS]; /* "": the last attempt has worked */
};

/* Takes the result of an attempt. It logs a problem when that begins, changes or ends. */
void troubles_note(struct troubles *t, enum trouble kind, enum err error, const struct problem *problem);
bool troubles_have(const struct troubles *t, enum trouble kind);
/* Forgets the troubles from `first` up to before `end`. */
void troubles_forget(struct troubles *t, enum trouble first, enum trouble end);

struct trouble_text {
    char text[TROUBLE_TEXT_MAX + 1];
};
/* The first of the troubles from `first` up to before `end`, in printable ASCII. "": there is none. */
struct trouble_text troubles_text(const struct troubles *t, enum trouble first, enum trouble end);

#endif
