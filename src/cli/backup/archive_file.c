/* SPDX-License-Identifier: Apache-2.0 */
/* archive_file.c: see archive_file.h. */
#include "archive_file.h"

#include "cli/backup/storage/age.h"
#include "text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#define MAGIC              "holdfast archive"
#define FORMAT             1
#define COMPRESSION_LEVEL  1
#define CONTENTS_BYTES_MAX ((uint64_t)2 << 30) /* one revision may delete a million long keys */
#define ID_DIGITS          16
#define DIGITS             "0123456789abcdef"
#define NUMBER             "%013" PRId64

/* ---- names --------------------------------------------------------------------------------------- */

struct archive_folder archive_folder_of(const char *cluster, uint64_t cluster_id)
{
    struct archive_folder folder = {.cluster_id = cluster_id};
    for (size_t i = 0; i < ARCHIVE_LABEL_MAX && cluster[i] != '\0'; i++) {
        bool fits = text_is_name((const char[]){cluster[i], '\0'}) && (i > 0 || cluster[i] != '.');
        folder.label[i] = fits ? cluster[i] : '_';
    }
    return folder;
}

struct archive_name archive_folder_name(const struct archive_folder *folder)
{
    struct archive_name name;
    (void)snprintf(name.text, sizeof(name.text), "%s-%016" PRIx64 "/", folder->label, folder->cluster_id);
    return name;
}

#define APPEND(name, ...) \
    (void)snprintf((name).text + strlen((name).text), sizeof((name).text) - strlen((name).text), __VA_ARGS__)

static struct archive_name name_start(const struct archive_file *f)
{
    struct archive_name name = archive_folder_name(&f->folder);
    APPEND(name, "%s/" NUMBER "-" NUMBER "-", f->begun_ms != 0 ? "full" : "changes", f->from.revision, f->from.stamp);
    if (f->begun_ms != 0) {
        APPEND(name, NUMBER "/%06" PRIu32 "-", f->begun_ms, f->part);
    }
    return name;
}

struct archive_name archive_file_pattern(const struct archive_file *f)
{
    struct archive_name name = name_start(f);
    APPEND(name, "*");
    return name;
}

struct archive_name archive_file_name(const struct archive_file *f)
{
    struct archive_name name = name_start(f);
    if (f->begun_ms == 0) {
        APPEND(name, NUMBER "-" NUMBER "-", f->until.revision, f->until.stamp);
    }
    char digest[2 * SHA256_BYTES + 1] = "";
    for (size_t i = 0; i < SHA256_BYTES; i++) { /* printf would take most of the time of a list */
        digest[2 * i] = DIGITS[f->sha256[i] >> 4];
        digest[2 * i + 1] = DIGITS[f->sha256[i] & 15];
    }
    APPEND(name, "%s%s.zst%s", digest, f->last ? ".last" : "", f->encrypted ? ".age" : "");
    return name;
}

/* Reads a number and the character after it. */
static int64_t take_number(const char **at)
{
    char *end = NULL;
    int64_t number = strtoll(*at, &end, 10);
    *at = end + (*end != '\0');
    return MAX(number, INT64_C(0));
}

/* Reads the cluster's folder. Returns the rest of the name after the folder below that one, or NULL. */
static const char *take_folder(const char *name, struct archive_folder *out)
{
    const char *at = strchr(name, '/');
    size_t size = at != NULL ? (size_t)(at - name) : 0;
    if (size <= ID_DIGITS || size > ID_DIGITS + 1 + ARCHIVE_LABEL_MAX || strchr(at + 1, '/') == NULL) {
        return NULL;
    }
    *out = (struct archive_folder){.cluster_id = strtoull(at - ID_DIGITS, NULL, 16)};
    memcpy(out->label, name, size - ID_DIGITS - 1);
    if (!text_is_name(out->label) || out->label[0] == '.') {
        return NULL;
    }
    return strchr(at + 1, '/') + 1;
}

struct archive_name archive_origin_name(const struct archive_folder *folder, const struct archive_origin *origin)
{
    struct archive_name name = archive_folder_name(folder);
    APPEND(name, "origin/%016" PRIx64 "-" NUMBER "-" NUMBER, origin->cluster_id, origin->revision, origin->end_stamp);
    return name;
}

bool archive_origin_parse(const char *name, struct archive_folder *folder, struct archive_origin *out)
{
    const char *at = take_folder(name, folder);
    if (at == NULL || strlen(at) <= ID_DIGITS) {
        return false;
    }
    out->cluster_id = strtoull(at, NULL, 16);
    at += ID_DIGITS + 1;
    out->revision = take_number(&at);
    out->end_stamp = take_number(&at);
    return strcmp(archive_origin_name(folder, out).text, name) == 0;
}

/* Parsing is lenient. The name is accepted only if archive_file_name makes the same name from the parsed fields. */
bool archive_file_parse(const char *name, struct archive_file *out)
{
    struct archive_file f = {0};
    const char *at = take_folder(name, &f.folder);
    if (at == NULL) {
        return false;
    }
    bool full = strchr(name, '/')[1] == 'f';
    f.from.revision = take_number(&at);
    f.from.stamp = take_number(&at);
    f.until = f.from;
    if (full) {
        f.begun_ms = take_number(&at);
        f.part = (uint32_t)take_number(&at);
    } else {
        f.until.revision = take_number(&at);
        f.until.stamp = take_number(&at);
    }
    for (size_t i = 0; i < SHA256_BYTES && at[0] != '\0' && at[1] != '\0'; i++, at += 2) {
        /* A name with other characters here fails the comparison below. */
        f.sha256[i] = (uint8_t)(text_hex_digit((uint8_t)at[0]) * 16 + text_hex_digit((uint8_t)at[1]));
    }
    f.last = full && strstr(at, ".last") != NULL;
    f.encrypted = strstr(at, ".age") != NULL;
    bool forward = full || (f.until.stamp > f.from.stamp && f.until.revision >= f.from.revision);
    bool possible = f.from.stamp > 0 && f.until.stamp <= STAMP_MAX && f.until.revision <= STAMP_MAX;
    if (!forward || !possible || strcmp(archive_file_name(&f).text, name) != 0) {
        return false;
    }
    *out = f;
    return true;
}

/* ---- records ------------------------------------------------------------------------------------- */

static const struct {
    size_t numbers;
    bool name, value;
} shapes[RECORD_KINDS_END] = {
    [RECORD_MARK] = {2, false, false},   [RECORD_PUT] = {4, true, true}, [RECORD_DELETE] = {1, true, false},
    [RECORD_LEASE] = {2, false, false},  [RECORD_ROW] = {0, true, true}, [RECORD_ROW_GONE] = {0, true, false},
    [RECORD_FORGET] = {0, false, false},
};

void record_append(struct buffer *out, const struct record *r)
{
    buffer_u8(out, (uint8_t)r->kind);
    for (size_t i = 0; i < shapes[r->kind].numbers; i++) {
        buffer_u64(out, (uint64_t)r->numbers[i]);
    }
    if (shapes[r->kind].name) {
        buffer_view(out, r->name);
    }
    if (shapes[r->kind].value) {
        buffer_view(out, r->value);
    }
}

bool record_next(struct reader *in, struct record *out)
{
    if (in->size == 0 || in->failed) {
        return false;
    }
    uint8_t kind = reader_u8(in);
    if (kind == 0 || kind >= RECORD_KINDS_END) {
        in->failed = true;
        return false;
    }
    *out = (struct record){.kind = (enum record_kind)kind};
    for (size_t i = 0; i < shapes[kind].numbers; i++) {
        out->numbers[i] = (int64_t)reader_u64(in);
    }
    out->name = shapes[kind].name ? reader_view(in) : out->name;
    out->value = shapes[kind].value ? reader_view(in) : out->value;
    return !in->failed;
}

/* ---- whole files --------------------------------------------------------------------------------- */

static void append_header(struct buffer *out, const struct archive_file *f)
{
    const int64_t facts[] = {f->from.revision, f->from.stamp, f->until.revision, f->until.stamp, f->begun_ms,
                             f->part,          f->last};
    buffer_view(out, view_of_text(MAGIC));
    buffer_u32(out, FORMAT);
    buffer_u64(out, f->folder.cluster_id);
    for (size_t i = 0; i < ARRAY_COUNT(facts); i++) {
        buffer_u64(out, (uint64_t)facts[i]);
    }
}

static struct view all_of(const struct buffer *b)
{
    return view_of(b->data, b->size);
}

static void digest(const struct buffer *bytes, uint8_t out[SHA256_BYTES])
{
    struct sha256 sum;
    sha256_start(&sum);
    sha256_add(&sum, all_of(bytes));
    sha256_finish(&sum, out);
}

enum err archive_file_write(struct bucket *bucket, const struct config_backup *settings, struct archive_file *f,
                            struct view records, struct problem *problem)
{
    struct buffer plain = {0}, packed = {0};
    ASSERT(f->from.stamp > 0 && f->from.revision <= f->until.revision);
    ASSERT(f->begun_ms != 0 ? point_equal(f->from, f->until) : f->from.stamp < f->until.stamp);
    append_header(&plain, f);
    buffer_append(&plain, records.data, records.size);
    size_t room = ZSTD_compressBound(plain.size);
    uint8_t *to = buffer_extend(&packed, room);
    packed.size = ZSTD_compress(to, room, plain.data, plain.size, COMPRESSION_LEVEL);
    ASSERT(!ZSTD_isError(packed.size)); /* it fails only without memory */
    f->encrypted = settings->encrypt_to[0] != '\0';
    enum err error = f->encrypted ? age_encrypt(settings->encrypt_to, all_of(&packed), &plain, problem) : OK;
    if (error == OK) {
        const struct buffer *stored = f->encrypted ? &plain : &packed;
        digest(stored, f->sha256);
        error = bucket_put(bucket, archive_file_name(f).text, all_of(stored), problem);
    }
    buffer_free(&plain);
    buffer_free(&packed);
    return error;
}

static enum err refuse(const struct archive_file *f, const char *why, struct problem *problem)
{
    problem_set(problem, "%s %s", archive_file_name(f).text, why);
    return ERR_CORRUPT;
}

enum err archive_file_fetch(struct bucket *bucket, const struct archive_file *f, struct buffer *bytes,
                            struct problem *problem)
{
    uint8_t sha256[SHA256_BYTES];
    enum err error = bucket_get(bucket, archive_file_name(f).text, bytes, problem);
    if (error == ERR_NOT_FOUND || error == ERR_TOO_LARGE) {
        return refuse(f, error == ERR_NOT_FOUND ? "is missing" : "is damaged: it is too large", problem);
    }
    if (error != OK) {
        return error;
    }
    digest(bytes, sha256);
    return memcmp(sha256, f->sha256, SHA256_BYTES) == 0
               ? OK
               : refuse(f, "is damaged, cut off or replaced: it does not have the SHA-256 of its name", problem);
}

bool archive_file_is_gone(struct bucket *bucket, const struct archive_file *f)
{
    struct buffer bytes = {0};
    struct problem problem;
    enum err error = bucket_get(bucket, archive_file_name(f).text, &bytes, &problem);
    buffer_free(&bytes);
    return error == ERR_NOT_FOUND;
}

static void replace(struct buffer *old, struct buffer *new)
{
    buffer_free(old);
    *old = *new;
}

static enum err decrypt(const struct config_backup *settings, const struct archive_file *f, struct buffer *bytes,
                        struct problem *problem)
{
    struct buffer plain = {0};
    struct problem why = {"pass the private key with --identity-file, or set backup.identity_file"};
    enum err error = settings->identity_file[0] == '\0'
                         ? ERR_CONFIG
                         : age_decrypt(settings->identity_file, all_of(bytes), &plain, &why);
    if (error != OK) {
        problem_set(problem, "%s cannot be decrypted: %s", archive_file_name(f).text, why.text);
    }
    replace(bytes, &plain);
    return error;
}

static bool decompress(struct buffer *bytes)
{
    struct buffer plain = {0};
    uint64_t size = ZSTD_getFrameContentSize(bytes->data, bytes->size); /* it reports an error as a huge size */
    bool good = size > 0 && size <= CONTENTS_BYTES_MAX &&
                ZSTD_decompress(buffer_extend(&plain, size), size, bytes->data, bytes->size) == size;
    replace(bytes, &plain);
    return good;
}

enum err archive_file_open(const struct config_backup *settings, const struct archive_file *f, struct buffer *bytes,
                           struct reader *records, struct problem *problem)
{
    enum err error = f->encrypted ? decrypt(settings, f, bytes, problem) : OK;
    if (error != OK) {
        return error;
    }
    bool unpacked = decompress(bytes);
    struct reader in = {.data = bytes->data, .size = unpacked ? bytes->size : 0};
    if (!view_equal(reader_view(&in), view_of_text(MAGIC))) {
        return refuse(f, "is foreign: holdfast has not written it", problem);
    }
    if (reader_u32(&in) > FORMAT) {
        (void)refuse(f, "was written by a newer holdfast; use that version", problem);
        return ERR_NEWER_FORMAT;
    }
    if (reader_u64(&in) != f->folder.cluster_id) {
        return refuse(f, "is foreign: it belongs to another cluster", problem);
    }
    struct buffer header = {0};
    append_header(&header, f);
    if (view_shared(all_of(&header), all_of(bytes)) == header.size) {
        *records = (struct reader){.data = bytes->data + header.size, .size = bytes->size - header.size};
    } else {
        error = refuse(f, "is foreign: it was written under another name", problem);
    }
    buffer_free(&header);
    return error;
}
