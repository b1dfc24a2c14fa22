/* SPDX-License-Identifier: Apache-2.0 */
/* watch_loop.c: see watch_loop.h. */
#include "watch_loop.h"

#include "cli/connection/failure.h"
#include "cli/output/escape.h"
#include "net/grpc.h"

static void print_compacted(int64_t next_revision, int64_t compact_revision)
{
    fprintf(stderr,
            "holdfastctl: the history before revision %" PRId64 " has been compacted: the events of %" PRId64
            " to %" PRId64 " are no longer available\n"
            "  read the keys again and resume with --rev set to that response's revision + 1, or replay the "
            "remaining history with --rev %" PRId64 "\n",
            compact_revision, next_revision, compact_revision - 1, compact_revision);
}

static bool continues_after_status(struct cli_loop *loop, int status, const char *text)
{
    if (status != GRPC_OK && status != GRPC_UNAVAILABLE && status != GRPC_CANCELED) {
        (void)cli_refused(cli_loop_endpoint(loop), status, text);
        return false;
    }
    cli_loop_break(loop, status == GRPC_OK ? "ended the watch" : text);
    return true;
}

bool watch_loop_continues(struct cli_loop *loop, const struct watch_client *w, const struct watch_end *end)
{
    switch (end->kind) {
    case WATCH_END_BROKEN:
        cli_loop_break(loop, "reset the watch"); /* if the whole connection broke, the loop prints that instead */
        return true;
    case WATCH_END_STATUS:
        return continues_after_status(loop, end->status, end->text);
    case WATCH_END_UNREADABLE:
        cli_loop_break(loop, "its answer cannot be read; is it an etcd v3 server?");
        return true;
    case WATCH_END_BAD_EVENT:
        cli_loop_break(loop, end->text);
        return true;
    case WATCH_END_COMPACTED:
        cli_loop_good(loop);
        print_compacted(w->next_revision, end->compact_revision);
        return false;
    case WATCH_END_CANCELED:
        cli_loop_good(loop);
        fprintf(stderr, "holdfastctl: the watch was cancelled by %s: %s\n", cli_loop_endpoint(loop),
                end->text[0] != '\0' ? escape_line(end->text).text : "no reason given");
        return false;
    case WATCH_END_OTHER_CLUSTER:
        ASSERT(false); /* these commands set no cluster_id */
    }
    return false;
}
