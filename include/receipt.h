/* SPDX-License-Identifier: Apache-2.0 */
/*
 * receipt.h: how a write asks for a *receipt*. That is a group's record of the write and its answer. A write that finds
 * its receipt is not carried out again, and gets the recorded answer. src/kv/receipts.h keeps the receipts, and
 * docs/decisions/0210-expiring-keys-and-receipts.md has the reasons.
 */
#ifndef HOLDFAST_RECEIPT_H
#define HOLDFAST_RECEIPT_H

#include "base.h"

#define RECEIPT_KEEP_S     300 /* a receipt stays at least this long */
#define RECEIPT_NAME_BYTES 32

struct receipt_name {
    uint64_t request[2];  /* a hash of the key and of the client's Idempotency-Key; all 0: no receipt is wanted */
    uint64_t user;        /* a hash of the user's name; 0: authentication is off */
    uint64_t fingerprint; /* a hash of the rest of the request. Its repetition must have the same */
};

static inline bool receipt_is_wanted(const struct receipt_name *name)
{
    return (name->request[0] | name->request[1]) != 0;
}

/* Appends RECEIPT_NAME_BYTES. */
static inline void receipt_name_encode(const struct receipt_name *name, struct buffer *out)
{
    buffer_u64(out, name->request[0]);
    buffer_u64(out, name->request[1]);
    buffer_u64(out, name->user);
    buffer_u64(out, name->fingerprint);
}

static inline struct receipt_name receipt_name_decode(struct reader *in)
{
    struct receipt_name name;
    name.request[0] = reader_u64(in);
    name.request[1] = reader_u64(in);
    name.user = reader_u64(in);
    name.fingerprint = reader_u64(in);
    return name;
}

#endif
