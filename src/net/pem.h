/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pem.h: brings a PEM file (RFC 7468) into the strict form that OpenSSL reads. OpenSSL skips all else in silence, which
 * can hide a CA. Here blocks may be indented, joined without a line end, or folded in any way. Text between them is a
 * comment, and "#" before a block turns it off. Keys and certificates in other forms are refused by name.
 */
#ifndef HOLDFAST_NET_PEM_H
#define HOLDFAST_NET_PEM_H

#include "base.h"

/*
 * out  gets the blocks; pem_free frees it, also after an error
 *
 * Returns NULL, or what is wrong, as words that follow the name of the file: "is empty".
 */
const char *pem_tidy(struct view file, struct bytes *out);
/* Overwrite the bytes, which may be a key, and free them. */
void pem_free(struct bytes *pem);
/* Does the result of pem_tidy have a block whose label ends like this? */
bool pem_has(struct view pem, const char *label_end);

#endif
