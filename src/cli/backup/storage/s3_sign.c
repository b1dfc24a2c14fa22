/* SPDX-License-Identifier: Apache-2.0 */
/* s3_sign.c: see s3_sign.h. libcurl can sign too, but its versions differ in how they do it. */
#include "s3_sign.h"

#include "base/sha256.h"
#include "s3_credentials.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define HEX_SIZE       (2 * SHA256_BYTES + 1)
#define MD5_OF_NOTHING "1B2M2Y8AsgTpgAmY7PhCfg=="

static void to_hex(const uint8_t *digest, char out[HEX_SIZE])
{
    for (size_t i = 0; i < SHA256_BYTES; i++) {
        (void)snprintf(out + 2 * i, 3, "%02x", digest[i]);
    }
}

static void hash_to_hex(struct view bytes, char out[HEX_SIZE])
{
    struct sha256 hash;
    uint8_t digest[SHA256_BYTES];
    sha256_start(&hash);
    sha256_add(&hash, bytes);
    sha256_finish(&hash, digest);
    to_hex(digest, out);
}

/* Each text is signed with the result for the text before it. */
static void sign_chain(const char *secret, const char *const *texts, size_t count, char out[HEX_SIZE])
{
    char key[S3_CREDENTIAL_SIZE + 4];
    int size = snprintf(key, sizeof(key), "AWS4%s", secret);
    for (size_t i = 0; i < count; i++) {
        uint8_t next[SHA256_BYTES];
        const uint8_t *done = HMAC(EVP_sha256(), key, size, (const uint8_t *)texts[i], strlen(texts[i]), next, NULL);
        ASSERT(done != NULL);
        memcpy(key, next, sizeof(next));
        size = SHA256_BYTES;
    }
    to_hex((const uint8_t *)key, out);
    OPENSSL_cleanse(key, sizeof(key));
}

/* A bucket with Object Lock needs Content-MD5, and some servers check only this digest. OpenSSL lacks MD5 in FIPS
 * mode. */
static void md5_to_base64(struct view content, char *out)
{
    uint8_t digest[16];
    if (EVP_Digest(content.data, content.size, digest, NULL, EVP_md5(), NULL) == 1) {
        (void)EVP_EncodeBlock((uint8_t *)out, digest, sizeof(digest));
    }
}

enum err s3_sign(const struct config_backup *settings, const struct s3_request *request, struct buffer *headers,
                 struct problem *why)
{
    struct s3_credentials credentials;
    if (s3_credentials_find(settings->s3_credentials_file, &credentials, why) != OK) {
        return ERR_CONFIG;
    }
    const char *region = settings->s3_region[0] != '\0' ? settings->s3_region : S3_DEFAULT_REGION;
    char moment[32], day[16], scope[128], md5[32] = "", payload[HEX_SIZE], digest[HEX_SIZE], signature[HEX_SIZE],
                                          summary[512];
    struct tm utc;
    time_t now = time(NULL);
    (void)strftime(moment, sizeof(moment), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
    (void)strftime(day, sizeof(day), "%Y%m%d", &utc);
    (void)snprintf(scope, sizeof(scope), "%s/%s/s3/aws4_request", day, region);
    hash_to_hex(request->content, payload);
    bool is_put = strcmp(request->method, "PUT") == 0;
    if (request->wrong_digest) {
        (void)snprintf(md5, sizeof(md5), "%s", MD5_OF_NOTHING);
    } else if (is_put) {
        md5_to_base64(request->content, md5);
    }

    /* sorted by name, as the signature needs them */
    const char *const fields[][2] = {
        {"content-md5", md5},
        {"host", request->host},
        {"x-amz-content-sha256", payload},
        {"x-amz-date", moment},
        {"x-amz-security-token", credentials.values[S3_TOKEN]},
        {"x-amz-server-side-encryption", is_put ? settings->s3_server_side_encryption : ""},
        {"x-amz-server-side-encryption-aws-kms-key-id", is_put ? settings->s3_kms_key_id : ""}};
    struct buffer canonical = {0}, names = {0};
    buffer_printf(&canonical, "%s\n%s\n%s\n", request->method, request->path, request->query);
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) {
        if (fields[i][1][0] != '\0') {
            buffer_printf(headers, "%s: %s\n", fields[i][0], fields[i][1]);
            buffer_printf(&canonical, "%s:%s\n", fields[i][0], fields[i][1]);
            buffer_printf(&names, "%s%s", names.size > 0 ? ";" : "", fields[i][0]);
        }
    }
    buffer_u8(&names, 0);
    buffer_printf(&canonical, "\n%s\n%s", (const char *)names.data, payload);
    hash_to_hex(view_of(canonical.data, canonical.size), digest);
    (void)snprintf(summary, sizeof(summary), "AWS4-HMAC-SHA256\n%s\n%s\n%s", moment, scope, digest);
    const char *const chain[] = {day, region, "s3", "aws4_request", summary};
    sign_chain(credentials.values[S3_SECRET], chain, ARRAY_COUNT(chain), signature);
    buffer_printf(headers, "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s\n",
                  credentials.values[S3_KEY_ID], scope, (const char *)names.data, signature);
    buffer_free(&canonical);
    buffer_free(&names);
    OPENSSL_cleanse(&credentials, sizeof(credentials));
    return OK;
}
