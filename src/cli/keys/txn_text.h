/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_text.h: a transaction as text, in etcdctl's format: comparisons, a blank line, the operations if all of them
 * hold, a blank line, the operations otherwise, a blank line.
 *
 *   mod("config/a") > "0"
 *   value("config/b") = "blue"
 *
 *   put config/a "two words" --prev-kv
 *   get config/ --prefix
 *
 *   del config/c
 *
 *
 * A comparison is TARGET("KEY") OP "VALUE" or, for every key of a range, TARGET("KEY", "RANGE_END") OP
 * "VALUE"; TARGET is version (ver), create (c), mod (m), value (val) or lease; OP is = != < >. A lease is
 * hexadecimal, as everywhere; other numbers are decimal. An operation is put, get or del with words and
 * the options of those commands. A word is bare, 'literal', or "quoted" with \n \t \r \a \b \f \v \\ \"
 * \' \ooo \xHH (bytes) and \uXXXX \UXXXXXXXX (UTF-8).
 *
 * The parser takes lines and makes a request. txn_command.c reads files and terminals.
 *
 * Invariants
 *  1. A refused line does not change the request.
 *  2. Text that ends before the third blank line is refused, because operations may be missing.
 */
#ifndef HOLDFAST_CLI_TXN_TEXT_H
#define HOLDFAST_CLI_TXN_TEXT_H

#include "rpc.pb-c.h"

#include "base.h"
#include "cli/connection/message.h"

#define TXN_LINE_BYTES_MAX (16 * 1024 * 1024)
#define TXN_WORDS_MAX      32
#define TXN_ENTRIES_MAX    65536 /* in each part; a server's limit is far lower */

enum txn_part { TXN_COMPARES, TXN_SUCCESS, TXN_FAILURE, TXN_COMPLETE };

struct txn_text {
    enum txn_part part; /* the part of the next line */
    Etcdserverpb__TxnRequest *request;
    size_t compare_capacity, success_capacity, failure_capacity;
};

void txn_text_start(struct txn_text *t);
void txn_text_free(struct txn_text *t);
/*
 * Parse one line, without its newline.
 *
 * problem  on error: one sentence
 *
 * ERR_MALFORMED, ERR_TOO_LARGE.
 */
MUST_USE enum err txn_text_line(struct txn_text *t, struct view line, struct problem *problem);

#endif
