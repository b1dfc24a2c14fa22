/* SPDX-License-Identifier: Apache-2.0 */
/* version.c: what --version prints. */
#include "usage/usage.h"

#include <openssl/crypto.h>
#include <sqlite3.h>

/* The Makefile links another definition into the programs. Tests keep this one, so a commit does not relink them. */
__attribute__((weak)) const char *usage_commit = "unknown";

void usage_print_version(const char *name, FILE *out)
{
    fprintf(out, "%s " HOLDFAST_VERSION " (commit %s, SQLite %s, OpenSSL %s)\n", name, usage_commit,
            sqlite3_libversion(), OpenSSL_version(OPENSSL_VERSION_STRING));
}
