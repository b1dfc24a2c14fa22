/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listen_command.c: elect --listen NAME: prints the present leader, every later one, and each new value that a
 * leader proclaims. After a broken connection it repeats nothing, and it misses leaders that came and went meanwhile,
 * because the service reports only the present leader.
 */
#include "cli/commands.h"
#include "cli/connection/failure.h"
#include "cli/connection/loop.h"
#include "cli/output/kv_output.h"
#include "cli/output/listing.h"

#include "election.pb-c.h"
#include "net/grpc.h"

#include <string.h>

struct listen {
    const struct cli_arguments *arguments;
    struct cli_loop loop;
    struct grpc_call *call;
    int64_t last_revision; /* mod revision of the last printed value */
};

static void on_message(void *context, struct view message)
{
    struct listen *listen = context;
    V3electionpb__LeaderResponse *response = cli_unpack(METHOD_OBSERVE, message);
    if (response == NULL) {
        cli_loop_break(&listen->loop, "its answer cannot be read; is it an etcd v3 server?");
        return;
    }
    cli_loop_good(&listen->loop);
    const Mvccpb__KeyValue *kv = response->kv;
    if (kv != NULL && kv->mod_revision > listen->last_revision) {
        listen->last_revision = kv->mod_revision;
        if (listen->arguments->output == OUTPUT_JSON) {
            struct listing l = {.json = true};
            listing_kv(&l, NULL, kv);
            listing_end(&l);
        } else {
            print_kvs_lines(&response->kv, 1, true, true);
        }
        if (fflush(stdout) != 0) {
            cli_loop_stop(&listen->loop, CLI_FAILED);
        }
    }
    cli_free(response);
}

static void on_done(void *context, const struct grpc_answer *answer)
{
    struct listen *listen = context;
    listen->call = NULL;
    if (answer->transport || answer->status == GRPC_OK || answer->status == GRPC_UNAVAILABLE ||
        answer->status == GRPC_CANCELED) {
        cli_loop_break(&listen->loop, answer->message[0] != '\0' ? answer->message : "ended the stream");
        return;
    }
    cli_loop_stop(&listen->loop, cli_refused(cli_loop_endpoint(&listen->loop), answer->status, answer->message));
}

static void on_up(void *context)
{
    struct listen *listen = context;
    V3electionpb__LeaderRequest request = V3ELECTIONPB__LEADER_REQUEST__INIT;
    request.name = cli_binary(view_of_text(listen->arguments->words[1]));
    struct grpc_stream_settings settings = {.method = METHOD_OBSERVE,
                                            .has_leader = true,
                                            .request = &request.base,
                                            .message = on_message,
                                            .done = on_done,
                                            .context = listen};
    listen->call = grpc_channel_stream(listen->loop.channel, &settings);
}

static void on_down(void *context)
{
    struct listen *listen = context;
    listen->call = NULL;
}

static void on_signal(void *context, int number, bool from_terminal)
{
    struct listen *listen = context;
    UNUSED(number);
    UNUSED(from_terminal);
    cli_loop_stop(&listen->loop, CLI_OK);
}

int command_elect_listen(const struct cli_arguments *arguments)
{
    if (arguments->wait_ms > 0) {
        return cli_misuse(arguments, "--wait cannot be combined with --listen");
    }
    if (arguments->word_count != 2 || arguments->words[1][0] == '\0') {
        return cli_misuse(arguments, "expected NAME alone with --listen");
    }
    static const struct cli_loop_user loop_user = {.up = on_up, .down = on_down, .signal = on_signal};
    struct listen listen = {.arguments = arguments};
    cli_loop_start(&listen.loop, arguments, &loop_user, &listen);
    enum cli_exit code = cli_loop_run(&listen.loop);
    cli_loop_end(&listen.loop);
    return code;
}
