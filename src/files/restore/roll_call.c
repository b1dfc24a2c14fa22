/* SPDX-License-Identifier: Apache-2.0 */
/* roll_call.c: see roll_call.h. */
#include "roll_call.h"

#include "net/blocking.h"
#include "net/peer_wire.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_MS 4000 /* the kernel sends a lost SYN again after one and after three seconds */

enum err roll_call_begin(const struct config *config, const struct node_identity *own, uint64_t boot_id,
                         struct roll_call *out, struct problem *problem)
{
    const struct config_tls *tls = &config->peer_tls;
    struct peer_greeting greeting = {.version_min = PEER_VERSION_MIN,
                                     .version_max = PEER_VERSION_MAX,
                                     .hello = {.member_id = own->member_id,
                                               .boot_id = boot_id,
                                               .boot_number = own->boot_number,
                                               .feature_level = FEATURE_LEVEL_NEWEST}};
    memcpy(greeting.hello.cluster, config->cluster, sizeof(greeting.hello.cluster));
    memcpy(greeting.hello.name, config->node, sizeof(greeting.hello.name));
    memcpy(greeting.hello.peer, config->members[config->node_index].peer, sizeof(greeting.hello.peer));
    *out = (struct roll_call){.mode = tls->mode};
    peer_greeting_encode(PEER_FRAME_HELLO, &greeting, &out->hello);
    if (tls->mode == TLS_OFF) {
        return OK;
    }
    struct tls_files files = {.paths = {tls->cert_file, tls->key_file, tls->ca_file, tls->crl_file}};
    enum err error = tls_files_read(&files, problem);
    if (error == OK) {
        error = tls_context_create(&files, TLS_FOR_PEERS, tls, &out->context, problem);
    }
    tls_files_free(&files);
    return error;
}

void roll_call_end(struct roll_call *call)
{
    tls_context_free(&call->context);
    buffer_free(&call->hello);
}

static void conclude(struct recover_asked *asked, bool runs, const char *text)
{
    asked->runs = runs;
    (void)snprintf(asked->answer, sizeof(asked->answer), "%s", text);
}

static void judge_frame(const struct peer_frame *frame, struct recover_asked *asked)
{
    struct peer_greeting greeting;
    struct peer_refusal refusal = {.error = ERR_PROTOCOL};
    bool welcomes = frame->type == PEER_FRAME_WELCOME && peer_greeting_decode(frame->body, &greeting) == OK;
    bool refuses = frame->type == PEER_FRAME_REFUSED && peer_refusal_decode(frame->body, &refusal) == OK;
    if ((welcomes && greeting.hello.empty) || (refuses && refusal.error == ERR_NO_CLUSTER)) {
        conclude(asked, false, "runs without data");
    } else if (refuses && refusal.error == ERR_CLUSTER_MISMATCH) {
        conclude(asked, false, "a cluster with another name has its address");
    } else {
        conclude(asked, true, "still running");
    }
}

static enum err read_frame(const struct roll_call *call, struct tls *tls, int fd, struct peer_decoder *decoder,
                           struct peer_frame *frame)
{
    struct view request = view_of(call->hello.data, call->hello.size);
    enum err error = OK;
    for (bool have = false; error == OK && !have;) { /* the decoder limits the size of the frame */
        size_t came = 0;
        error = blocking_exchange(tls, fd, &request, PATIENCE_MS, peer_decoder_room(decoder, TLS_READ_BYTES), &came);
        peer_decoder_fed(decoder, TLS_READ_BYTES, came);
        if (error == OK) {
            error = peer_decoder_next(decoder, frame, &have);
        }
    }
    return error;
}

/* False: a process has accepted the connection, but does not speak this protocol. */
static bool ask_once(const struct roll_call *call, bool with_tls, struct recover_asked *asked)
{
    const char *why = NULL;
    int fd = blocking_dial(asked->address, PATIENCE_MS, &why);
    if (fd < 0) {
        asked->runs = false;
        (void)snprintf(asked->answer, sizeof(asked->answer), "unreachable: %s", why);
        return true;
    }
    struct tls *tls = with_tls ? tls_connect(&call->context, NULL) : NULL;
    struct peer_decoder decoder = {0};
    struct peer_frame frame;
    peer_decoder_init(&decoder, PEER_HELLO_FRAME_BYTES_MAX);
    enum err error = read_frame(call, tls, fd, &decoder, &frame);
    bool understood = error == OK || error == ERR_TIMEOUT || (with_tls && tls_was_answered(tls));
    if (error == OK) {
        judge_frame(&frame, asked);
    } else if (error == ERR_TIMEOUT) {
        conclude(asked, true, "accepts connections but does not respond, so it may be frozen");
    } else if (understood) {
        conclude(asked, true, "still running, although the TLS handshake fails");
    } else {
        conclude(asked, false, "another program has its address");
    }
    peer_decoder_free(&decoder);
    tls_free(&tls);
    (void)close(fd);
    return understood;
}

/* A node without TLS closes a connection that begins with TLS. The HELLO has no secret, so it is then sent again. */
void roll_call_ask(const struct roll_call *call, struct recover_asked *asked)
{
    if (call->mode == TLS_OFF || !ask_once(call, true, asked)) {
        (void)ask_once(call, false, asked);
    }
}
