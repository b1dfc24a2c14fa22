/* SPDX-License-Identifier: Apache-2.0 */
/*
 * loop.h: the poll loop of the long-running commands: watch, lease keep-alive, lock, elect. It holds a connection to
 * one endpoint at a time and connects to another when that one breaks or steps aside (dialler.h). It calls functions of
 * its user for signals, timers and the end of a child process.
 *
 * The user makes the gRPC calls: it starts them in `up` and forgets them in `down`.
 *
 * Giving up: until an endpoint has worked (cli_loop_good), the loop tries every endpoint once and then ends with
 * CLI_UNREACHABLE. Afterwards it tries them one after another without end, with growing pauses. It prints each reason
 * once.
 *
 * Invariants
 *  1. The user's functions run from cli_loop_run only, one at a time.
 *  2. `down` follows each `up` exactly once, and no callback of a call begun in between comes after it
 *     (those ended by the break report `transport` just before).
 *  3. A signal that was ignored when the program started (nohup) stays ignored.
 */
#ifndef HOLDFAST_CLI_LOOP_H
#define HOLDFAST_CLI_LOOP_H

#include "cli/arguments.h"
#include "cli/connection/dialler.h"

#include <signal.h>
#include <sys/types.h>

#define LOOP_PROBLEM_MAX 511
#define LOOP_REASONS_MAX 64 /* how many different reasons are printed while no endpoint works */

struct cli_loop_user {
    void (*up)(void *context);
    void (*down)(void *context); /* may be NULL */
    /* A signal came; from_terminal: the terminal sent it to the whole foreground group. */
    void (*signal)(void *context, int number, bool from_terminal);
    void (*child)(void *context, int wait_status); /* the child has ended; may be NULL without children */
    uint64_t (*due_ms)(void *context);             /* when to call `tick`; UINT64_MAX: no time set; NULL: never */
    void (*tick)(void *context, uint64_t now_ms);
};

struct cli_loop {
    const struct cli_arguments *arguments;
    const struct cli_loop_user *user;
    void *context;

    struct grpc_channel *channel; /* connected; NULL: none */
    size_t at;                    /* endpoint of the channel, or the next to try */
    uint64_t now_ms;              /* time of the last wake-up */

    /* private to loop.c */
    struct dialler dialler;
    uint32_t untried;    /* the set of endpoints that may be dialled; all, once one has worked */
    bool is_last_resort; /* the endpoint was chosen although it sends clients away */
    bool has_been_good, paused, stopped, break_asked;
    enum cli_exit code;
    uint32_t failures;                  /* consecutive endpoints that failed */
    uint64_t reasons[LOOP_REASONS_MAX]; /* checksums of the problems that were printed for them */
    size_t reason_count;
    uint64_t dial_at_ms;
    char problem[LOOP_PROBLEM_MAX + 1];
    int signal_fd;
    sigset_t masked, mask_before;
    pid_t child;
};

/* Start to catch signals. arguments, user and context are borrowed until cli_loop_end. */
void cli_loop_start(struct cli_loop *loop, const struct cli_arguments *arguments, const struct cli_loop_user *user,
                    void *context);
/* Run until cli_loop_stop and return its code. For CLI_UNREACHABLE the reason has been printed. */
enum cli_exit cli_loop_run(struct cli_loop *loop);
/* Close the connection and restore the signal handlers. */
void cli_loop_end(struct cli_loop *loop);

/* For the user's functions: */
void cli_loop_stop(struct cli_loop *loop, enum cli_exit code);
/* The endpoint works, so a later break is retried without limit. Prints a message if there was a break before. */
void cli_loop_good(struct cli_loop *loop);
/* This endpoint does not work: close the connection and try the next one. */
void cli_loop_break(struct cli_loop *loop, const char *why);
/* While paused the loop reads nothing, so that flow control stops the server. */
void cli_loop_pause(struct cli_loop *loop, bool paused);
const char *cli_loop_endpoint(const struct cli_loop *loop);

/*
 * Start a child. It gets SIGTERM when this process dies. The loop waits for its end.
 *
 * command      words, the last NULL; the first is looked up in PATH
 * environment  "NAME=value" strings added to ours, the last NULL
 * input_fd     its standard input; -1: that of this process
 *
 * Return false, after an error message, if it could not be started.
 */
bool cli_child_start(struct cli_loop *loop, char *const *command, char *const *environment, int input_fd);
/* Exit code of a child as a shell gives it: its own, or 128 + the signal's number. */
int cli_child_code(int wait_status);

#endif
