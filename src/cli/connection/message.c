/* SPDX-License-Identifier: Apache-2.0 */
/* request.c: functions that the commands share for making requests and reading answers. */
#include "cli/cli.h"

#include "net/grpc.h"

#include <string.h>
#include <unistd.h>

#define INPUT_READ_BYTES (64 * 1024)
#define INPUT_BYTES_MAX  (64 * 1024 * 1024) /* the server's limit is far lower, and its error names it */

bool cli_read_input(struct buffer *out)
{
    ssize_t count = 0;
    do {
        count = read(STDIN_FILENO, buffer_extend(out, INPUT_READ_BYTES), INPUT_READ_BYTES);
        out->size -= INPUT_READ_BYTES - (count > 0 ? (size_t)count : 0);
    } while (count > 0 && out->size <= INPUT_BYTES_MAX);
    return count == 0;
}

ProtobufCBinaryData cli_binary(struct view v)
{
    union {
        const uint8_t *borrowed;
        uint8_t *bytes; /* protobuf-c only reads it, but its type lacks const */
    } data = {.borrowed = v.data};
    return (ProtobufCBinaryData){.len = v.size, .data = data.bytes};
}

struct view cli_view(const ProtobufCBinaryData *b)
{
    return view_of(b->data, b->len);
}

int64_t cli_revision_of(const Etcdserverpb__ResponseHeader *header)
{
    return header == NULL ? 0 : header->revision;
}

enum cli_exit cli_refused(const char *endpoint, int status, const char *text)
{
    fprintf(stderr, "holdfastctl: %s: %s%s\n", endpoint, text,
            status == GRPC_UNIMPLEMENTED ? "\n  this server does not have that call yet" : "");
    if (strstr(text, "user name is empty") != NULL) {
        fprintf(stderr,
                "  authentication is enabled: give --user NAME, or --cert with a user's name as its common name\n");
    }
    return CLI_FAILED;
}

enum cli_exit cli_unreachable(const char *problem)
{
    fprintf(stderr, "holdfastctl: no endpoint answered; the last one said: %s\n", problem);
    if (strstr(problem, " TLS: ") == NULL) { /* else a server is there, and the problem says what to do */
        fprintf(stderr, "  is holdfastd running there? name others with --endpoints host:port,host:port\n");
    }
    return CLI_UNREACHABLE;
}

enum cli_exit cli_unreadable(void)
{
    fprintf(stderr, "holdfastctl: the server's answer cannot be read; is it an etcd v3 server?\n");
    return CLI_FAILED;
}

void cli_pack(const ProtobufCMessage *message, struct buffer *out)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    /* Reserve room even for an empty message, so that `data` is not NULL: NULL would mean that there is no message. */
    (void)protobuf_c_message_pack(message, buffer_extend(out, size + 1));
    out->size--;
}

void *cli_unpack(enum method_kind method, struct view body)
{
    return protobuf_c_message_unpack(method_of_kind(method)->response, NULL, body.size, body.data);
}

void cli_free(void *message)
{
    if (message != NULL) {
        protobuf_c_message_free_unpacked(message, NULL);
    }
}

#define PAGE_BYTES_WANTED ((size_t)1 << 20) /* target size of a page: the next one has twice or half as many keys */

bool cli_range_go_on(Etcdserverpb__RangeRequest *request, struct buffer *key, const Etcdserverpb__RangeResponse *page,
                     size_t received)
{
    if (!page->more || page->n_kvs == 0) {
        return false;
    }
    struct view last = cli_view(&page->kvs[page->n_kvs - 1]->key);
    key->size = 0;
    buffer_append(key, last.data, last.size);
    buffer_u8(key, 0); /* the next possible key */
    request->key = cli_binary(view_of(key->data, key->size));
    if (request->revision == 0) {
        request->revision = cli_revision_of(page->header);
    }
    if (received < PAGE_BYTES_WANTED / 2) {
        request->limit *= 2;
    } else if (received > PAGE_BYTES_WANTED * 2 && request->limit > 1) {
        request->limit /= 2;
    }
    return true;
}

const char *cli_key_end(struct view *key, const struct view *range_end, bool prefix, bool from_key, struct bytes *end)
{
    static const uint8_t zero[] = {0};
    if (range_end != NULL && (prefix || from_key)) {
        return "RANGE_END goes with neither --prefix nor --from-key";
    }
    if (prefix && from_key) {
        return "--prefix and --from-key exclude each other";
    }
    if (range_end != NULL) {
        *end = bytes_copy(*range_end);
    } else if (from_key || (prefix && key->size == 0)) {
        *end = bytes_copy(view_of(zero, 1));
        if (key->size == 0) {
            *key = view_of(zero, 1);
        }
    } else if (prefix) {
        *end = bytes_copy(*key);
        while (end->size > 0 && end->data[end->size - 1] == 0xff) {
            end->size--;
        }
        if (end->size == 0) {
            bytes_free(end);
            *end = bytes_copy(view_of(zero, 1));
        } else {
            end->data[end->size - 1]++;
        }
    }
    return NULL;
}

enum cli_exit cli_key_range(const struct cli_arguments *arguments, struct view *key, struct bytes *end)
{
    *key = view_of_text(arguments->words[1]);
    struct view range_end = {0};
    if (arguments->word_count > 2) {
        range_end = view_of_text(arguments->words[2]);
    }
    const char *problem =
        cli_key_end(key, arguments->word_count > 2 ? &range_end : NULL, arguments->prefix, arguments->from_key, end);
    if (problem != NULL) {
        fprintf(stderr, "holdfastctl: %s\n", problem);
        return CLI_USAGE;
    }
    return CLI_OK;
}
