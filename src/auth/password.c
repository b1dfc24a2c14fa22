/* SPDX-License-Identifier: Apache-2.0 */
/* password.c: see password.h. */
#include "password.h"

#include "config.h"
#include "text.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <string.h>

#define DIGITS   "0123456789"
#define ALPHABET "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" DIGITS
#define SALT_AT  7 /* after "$2b$10$" */

bool password_copy(struct view password, char out[PASSWORD_MAX + 1])
{
    if (password.size > 0) {
        if (password.size > PASSWORD_MAX || memchr(password.data, 0, password.size) != NULL) {
            return false;
        }
        memcpy(out, password.data, password.size);
    }
    out[password.size] = '\0';
    return true;
}

static bool hash_with(const char *password, const char *setting, char out[AUTH_HASH_SIZE + 1])
{
    struct crypt_data *work = mem_zalloc(sizeof(*work));
    const char *hash = crypt_rn(password, setting, work, sizeof(*work));
    bool made = hash != NULL && strlen(hash) == AUTH_HASH_SIZE;
    if (made) {
        text_copy(out, AUTH_HASH_SIZE + 1, hash);
    }
    mem_free(work);
    return made;
}

void password_hash(const char *password, unsigned cost, char out[AUTH_HASH_SIZE + 1])
{
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    bool made =
        crypt_gensalt_rn("$2b$", cost, NULL, 0, setting, sizeof(setting)) != NULL && hash_with(password, setting, out);
    ASSERT(made);
}

bool password_matches(const char *password, const char *hash)
{
    char again[AUTH_HASH_SIZE + 1];
    return password_is_hash(hash) && hash_with(password, hash, again) &&
           CRYPTO_memcmp(again, hash, AUTH_HASH_SIZE) == 0;
}

bool password_is_hash(const char *text)
{
    if (strlen(text) != AUTH_HASH_SIZE || strncmp(text, "$2", 2) != 0 || strchr("aby", text[2]) == NULL ||
        text[3] != '$' || strspn(text + 4, DIGITS) != 2 || text[6] != '$' ||
        strspn(text + SALT_AT, ALPHABET) != AUTH_HASH_SIZE - SALT_AT) {
        return false;
    }
    int cost = (text[4] - '0') * 10 + (text[5] - '0');
    return cost >= CONFIG_BCRYPT_COST_MIN && cost <= CONFIG_BCRYPT_COST_MAX;
}
