/* SPDX-License-Identifier: Apache-2.0 */
/* pem.c: see pem.h. */
#include "pem.h"

#include "text.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define BEGIN      "-----BEGIN "
#define END        "-----END "
#define DASHES     "-----"
#define BYTE_ORDER "\xef\xbb\xbf"
#define LINE_CHARS 64
#define LABEL_MAX  64

/* The position of a text, or v.size. */
static size_t find(struct view v, const char *text)
{
    const uint8_t *at = v.size > 0 ? memmem(v.data, v.size, text, strlen(text)) : NULL;
    return at != NULL ? (size_t)(at - v.data) : v.size;
}

static bool has(struct view v, const char *text)
{
    return find(v, text) < v.size;
}

static bool begins(struct view v, const char *start, size_t size)
{
    return v.size >= size && memcmp(v.data, start, size) == 0;
}

static struct view after(struct view v, size_t count)
{
    return count < v.size ? view_of(v.data + count, v.size - count) : view_of("", 0);
}

static bool is_base64(uint8_t byte)
{
    return (byte < 0x80 && isalnum(byte)) || byte == '+' || byte == '/' || byte == '=';
}

static bool is_binary(uint8_t byte)
{
    return byte < '\t'; /* every DER object has such tags, and UTF-16 has zeros */
}

/* Name the form of a file that is not text. NULL: it is text. */
static const char *name_binary(struct view file)
{
    static const char utf16[] = "B\0E\0G\0I\0N";
    size_t at = 0;
    while (at < file.size && !is_binary(file.data[at])) {
        at++;
    }
    if (at == file.size) {
        return NULL;
    }
    if (memmem(file.data, file.size, utf16, sizeof(utf16) - 1) != NULL) {
        return "has text in UTF-16; save it as UTF-8";
    }
    if (begins(file, "\xfe\xed\xfe\xed", 4) || begins(file, "\xce\xce\xce\xce", 4)) {
        return "is a Java key store; expected PEM";
    }
    /* A SEQUENCE, whose first item tells the form. */
    size_t length_bytes = file.size > 1 && file.data[1] > 0x80 ? file.data[1] - 0x80u : 0;
    struct view first = file.data[0] == 0x30 ? after(file, 2 + length_bytes) : view_of("", 0);
    if (begins(first, "\x02\x01\x03", 3)) {
        return "is PKCS#12; convert it to PEM with: openssl pkcs12 -nodes -in FILE";
    }
    if (begins(first, "\x06", 1)) {
        return "is PKCS#7; convert it to PEM with: openssl pkcs7 -inform DER -print_certs -in FILE";
    }
    if (first.size > 0) {
        return "is DER; convert it to PEM with: openssl x509 (or pkey) -inform DER -in FILE";
    }
    return "has binary data, such as DER; expected only PEM";
}

/* Check one line outside of the blocks. */
static const char *check_comment(struct view line)
{
    size_t run = 0;
    while (run < line.size && is_base64(line.data[run])) {
        run++;
    }
    char stray[TEXT_STRAY_MAX];
    if (has(line, "LS0tLS1CRUdJTi")) { /* BEGIN in base64 */
        return "has PEM that is still in base64, as in a Kubernetes Secret; decode it with: base64 -d";
    }
    if (has(line, "BEGIN ") && text_find_stray(line, stray)) {
        return "has typographic characters in a BEGIN line; expected " BEGIN;
    }
    if (has(line, END) || has(line, "-BEGIN") || (run >= LINE_CHARS && begins(line, "MI", 2))) {
        return "has base64 without a complete BEGIN line; expected " BEGIN "before it";
    }
    return NULL;
}

static struct view skip_blanks(struct view v)
{
    while (v.size > 0 && (isspace(v.data[0]) || begins(v, BYTE_ORDER, strlen(BYTE_ORDER)))) {
        v = after(v, isspace(v.data[0]) ? 1 : strlen(BYTE_ORDER));
    }
    return v;
}

static void put(struct bytes *out, const void *data, size_t size)
{
    memcpy(out->data + out->size, data, size);
    out->size += size;
}

static const char *put_body(struct view body, struct bytes *out)
{
    size_t count = 0;
    if (has(body, "Proc-Type:")) {
        return "has an encrypted key; expected PEM without a passphrase";
    }
    if (has(body, "\\n")) {
        return "has \\n instead of newlines, as in JSON; expected real newlines";
    }
    for (size_t i = 0; i < body.size; i++) {
        if (is_base64(body.data[i])) {
            put(out, "\n", count++ % LINE_CHARS == 0 ? 1 : 0);
            put(out, &body.data[i], 1);
        } else if (!isspace(body.data[i])) {
            return "has a block with characters that are not base64";
        }
    }
    put(out, "\n", 1);
    return NULL;
}

/* Copy the block that *rest begins with, and advance. */
static const char *take_block(struct view *rest, struct bytes *out)
{
    char end[sizeof(END) + LABEL_MAX + sizeof(DASHES)];
    struct view label = after(*rest, strlen(BEGIN));
    struct view body = after(label, find(label, DASHES) + strlen(DASHES));
    label.size = MIN(find(label, DASHES), LABEL_MAX);
    (void)snprintf(end, sizeof(end), END "%.*s" DASHES, (int)label.size, (const char *)label.data);
    size_t size = find(body, DASHES);
    if (!begins(after(body, size), end, strlen(end))) {
        return "has a block without its END line; it may be cut off";
    }
    if (has(label, "PKCS7") || has(label, "CMS")) {
        return "has PKCS#7; extract the certificates with: openssl pkcs7 -print_certs -in FILE";
    }
    put(out, rest->data, (size_t)(body.data - rest->data));
    const char *problem = put_body(view_of(body.data, size), out);
    put(out, end, strlen(end));
    put(out, "\n", 1);
    *rest = after(body, size + strlen(end));
    return problem;
}

const char *pem_tidy(struct view file, struct bytes *out)
{
    *out = (struct bytes){.data = mem_alloc(2 * file.size + 1)}; /* it never grows, so no copy of a key stays behind */
    const char *problem = name_binary(file);
    struct view rest = skip_blanks(file);
    for (; problem == NULL && rest.size > 0; rest = skip_blanks(rest)) {
        struct view line = view_of(rest.data, find(rest, "\n"));
        line.size = find(line, "\r");
        if (begins(line, BEGIN, strlen(BEGIN))) {
            problem = take_block(&rest, out);
        } else if (line.data[0] == '#') {
            struct view last = has(line, BEGIN) && has(rest, END) ? after(rest, find(rest, END)) : rest;
            rest = after(last, last.data == rest.data ? line.size : find(last, "\n"));
        } else if (has(line, BEGIN)) {
            problem =
                "has other text before " BEGIN "in the same line; expected only whitespace, or # to comment out the "
                "block";
        } else {
            problem = check_comment(line);
            rest = after(rest, line.size);
        }
    }
    return problem;
}

void pem_free(struct bytes *pem)
{
    if (pem->size > 0) {
        explicit_bzero(pem->data, pem->size);
    }
    bytes_free(pem);
}

bool pem_has(struct view pem, const char *label_end)
{
    char text[LABEL_MAX + sizeof(DASHES)];
    (void)snprintf(text, sizeof(text), "%s" DASHES, label_end);
    return has(pem, text);
}
