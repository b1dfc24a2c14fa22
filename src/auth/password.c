/* SPDX-License-Identifier: Apache-2.0 */
/* password.c: see password.h. */
#include "password.h"

#include "config.h"
#include "text.h"

#include <crypt.h>
#include <endian.h>
#include <openssl/crypto.h>
#include <string.h>

#define DIGITS   "0123456789"
#define ALPHABET "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" DIGITS
#define SALT_AT  7 /* after "$2b$10$" */

/* A stamp is the start of the salt's 22 characters: the version, then the checksum. */
#define CHARACTER_BITS 6
#define VERSION_SIZE   8
#define CHECKSUM_SIZE  5
#define STAMP_SIZE     (VERSION_SIZE + CHECKSUM_SIZE)
_Static_assert(PASSWORD_VERSION_MAX >> (VERSION_SIZE * CHARACTER_BITS) == 0, "every version fits");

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

static void write_number(uint64_t number, char *out, size_t size)
{
    for (size_t i = size; i > 0; i--) {
        out[i - 1] = ALPHABET[number % (1U << CHARACTER_BITS)];
        number >>= CHARACTER_BITS;
    }
}

static void write_stamp(uint64_t cluster_id, uint64_t version, char out[STAMP_SIZE])
{
    const uint64_t fields[] = {htole64(cluster_id), htole64(version)};
    write_number(version, out, VERSION_SIZE);
    write_number(checksum64(view_of(fields, sizeof(fields))), out + VERSION_SIZE, CHECKSUM_SIZE);
}

void password_hash_stamped(const char *password, unsigned cost, uint64_t cluster_id, uint64_t version,
                           char out[AUTH_HASH_SIZE + 1])
{
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    ASSERT(version >= 1 && version <= PASSWORD_VERSION_MAX);
    bool made = crypt_gensalt_rn("$2b$", cost, NULL, 0, setting, sizeof(setting)) != NULL;
    ASSERT(made);
    write_stamp(cluster_id, version, setting + SALT_AT);
    made = hash_with(password, setting, out);
    ASSERT(made && password_version(out, cluster_id) == version);
}

uint64_t password_version(const char *hash, uint64_t cluster_id)
{
    static const char alphabet[] = ALPHABET;
    char stamp[STAMP_SIZE];
    uint64_t version = 0;
    if (!password_is_hash(hash)) {
        return 0;
    }
    for (size_t i = 0; i < VERSION_SIZE; i++) {
        version = version << CHARACTER_BITS | (uint64_t)(strchr(alphabet, hash[SALT_AT + i]) - alphabet);
    }
    write_stamp(cluster_id, version, stamp);
    return memcmp(stamp, hash + SALT_AT, STAMP_SIZE) == 0 ? version : 0;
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
