/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_release.c: see bundle_release.h. */
#include "bundle_release.h"

#include "api/json/base64.h"
#include "cli/files/tree_walk.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>
#define ZLIB_CONST
#include <zlib.h>

#define TAR_BYTES_MAX     (100 * 1024 * 1024)
#define CHUNK_BYTES       65536
#define TAR_NAME_BYTES    100 /* a tar file begins with the name of its first entry */
#define GZIP_ONLY         (16 + MAX_WBITS)
#define BASE64_LINE_BYTES 3072

static const struct {
    const char *name;    /* in the names of a release */
    const char *machine; /* what uname -m prints */
} architectures[] = {{"amd64", "x86_64"}, {"arm64", "aarch64"}};
_Static_assert(ARRAY_COUNT(architectures) == BUNDLE_ARCHITECTURES, "one tar file for each");

static bool fail(const char *path, const char *why)
{
    fprintf(stderr, "holdfastctl: %s: %s\n", path, why);
    return false;
}

static bool read_file(const char *path, struct buffer *out)
{
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return fail(path, strerror(errno));
    }
    bool good = tree_read_all(file, TAR_BYTES_MAX, out) || fail(path, strerror(errno));
    (void)close(file);
    return good;
}

/* Unpack all of it, so that gzip's checksum is compared. False: it is not whole. `top` gets the first name in it. */
static bool unpack(const struct buffer *packed, char top[TAR_NAME_BYTES + 1])
{
    z_stream stream = {.next_in = packed->data, .avail_in = (uInt)packed->size};
    int code = inflateInit2(&stream, GZIP_ONLY);
    ASSERT(code == Z_OK);
    stream.next_out = (uint8_t *)top;
    stream.avail_out = TAR_NAME_BYTES;
    uint8_t chunk[CHUNK_BYTES];
    while ((code = inflate(&stream, Z_NO_FLUSH)) == Z_OK) {
        stream.next_out = chunk;
        stream.avail_out = sizeof(chunk);
    }
    (void)inflateEnd(&stream);
    return code == Z_STREAM_END;
}

/* Read and check a tar file. Its top folder names the architecture, because the file itself may have been renamed. */
static bool read_tar(const char *path, struct buffer *out, size_t *architecture)
{
    if (!read_file(path, out)) {
        return false;
    }
    char top[TAR_NAME_BYTES + 1] = "";
    bool is_whole = unpack(out, top);
    for (*architecture = 0; *architecture < BUNDLE_ARCHITECTURES; ++*architecture) {
        char pattern[TAR_NAME_BYTES];
        (void)snprintf(pattern, sizeof(pattern), "holdfast-*-linux-%s/", architectures[*architecture].name);
        if (fnmatch(pattern, top, FNM_PATHNAME) == 0) {
            return is_whole || fail(path, "the file is damaged or cut off; compare it with SHA256SUMS");
        }
    }
    return fail(path, "expected a release tarball: holdfast-VERSION-linux-amd64.tar.gz, or its arm64 equivalent");
}

static void kept_path(const char *directory, size_t architecture, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/release-%s.tar.gz", directory, architectures[architecture].name);
}

static bool read_given(const char *directory, const char *given, struct file_set *files, struct bundle_release *out)
{
    struct buffer tar = {0};
    size_t architecture = 0;
    if (!read_tar(given, &tar, &architecture)) {
        buffer_free(&tar);
        return false;
    }
    char path[PATH_MAX];
    kept_path(directory, architecture, path);
    file_set_add_reported(files, path, view_of(tar.data, tar.size), 0644);
    out->tars[architecture] = tar;
    return true;
}

bool bundle_release_read(const char *directory, const char *given, struct file_set *files, struct bundle_release *out)
{
    *out = (struct bundle_release){0};
    if (given != NULL && !read_given(directory, given, files, out)) {
        return false;
    }
    for (size_t i = 0; i < BUNDLE_ARCHITECTURES; i++) {
        char path[PATH_MAX];
        kept_path(directory, i, path);
        if (out->tars[i].size > 0 || access(path, F_OK) != 0) {
            continue;
        }
        size_t architecture = 0;
        if (!read_tar(path, &out->tars[i], &architecture)) {
            return false;
        }
        if (architecture != i) {
            return fail(path, "the file is for another architecture than its name says");
        }
    }
    return true;
}

static void print_base64(const struct buffer *tar, FILE *out)
{
    struct buffer line = {0};
    for (size_t at = 0; at < tar->size; at += BASE64_LINE_BYTES) {
        line.size = 0;
        base64_write(&line, view_of(tar->data + at, MIN(tar->size - at, BASE64_LINE_BYTES)));
        fprintf(out, "%.*s\n", (int)line.size, (const char *)line.data);
    }
    buffer_free(&line);
}

static bool is_empty(const struct bundle_release *release)
{
    for (size_t i = 0; i < BUNDLE_ARCHITECTURES; i++) {
        if (release->tars[i].size > 0) {
            return false;
        }
    }
    return true;
}

void bundle_release_print(const struct bundle_release *release, FILE *out)
{
    if (is_empty(release)) {
        return;
    }
    fprintf(out, "release=$(mktemp -d)\ntrap 'rm -rf \"$release\"' EXIT\n"
                 "unpack() { base64 -d | tar -xz -C \"$release\" || refuse 'the release cannot be unpacked'; }\n"
                 "case $(uname -m) in\n");
    for (size_t i = 0; i < BUNDLE_ARCHITECTURES; i++) {
        if (release->tars[i].size > 0) {
            fprintf(out, "%s) unpack <<'END'\n", architectures[i].machine);
            print_base64(&release->tars[i], out);
            fprintf(out, "END\n;;\n");
        }
    }
    fprintf(out, "*) refuse \"this bundle has no release for $(uname -m); see holdfastctl config bundle --help\" ;;\n"
                 "esac\nsh \"$release\"/*/install\n");
}

void bundle_release_free(struct bundle_release *release)
{
    for (size_t i = 0; i < BUNDLE_ARCHITECTURES; i++) {
        buffer_free(&release->tars[i]);
    }
}
