/* SPDX-License-Identifier: Apache-2.0 */
/*
 * openssl_start.c: only the programs of a release have this file. The machine's openssl.cnf is written for the
 * machine's OpenSSL. It may load modules of another version, or ask for algorithms that the linked OpenSSL lacks. So
 * these programs read a configuration only if OPENSSL_CONF names it.
 */
#include <openssl/crypto.h>
#include <stdlib.h>

__attribute__((constructor)) static void openssl_start(void)
{
    if (getenv("OPENSSL_CONF") == NULL && OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) != 1) {
        abort();
    }
}
