/* SPDX-License-Identifier: Apache-2.0 */
/*
 * main.c: holdfastctl, the command line client. Runs one command of the table in commands.c. Most commands use etcd's
 * v3 API and work with any server that has it.
 *
 * Each other folder holds the commands of its name, except connection/ and output/, which all commands use. Read
 * connection/session.h first, and then keys/kv_commands.c as an example of a command.
 */
#include "cli/commands.h"
#include "cli/connection/credentials.h"
#include "cli/connection/intent.h"
#include "cli/recover/recover_offline.h"

static int run(struct cli_arguments *arguments)
{
    struct cli_pin pin = {0};
    cli_arguments_take_passwords(arguments);
    bool recovers = arguments->usage->run == command_recover;
    if (recovers && recover_is_offline(arguments)) {
        return recover_offline(arguments);
    }
    int code = arguments->usage->offline ? CLI_OK : credentials_load(arguments);
    if (code == CLI_OK) {
        code = intent_check(arguments, &pin);
    }
    if (recovers && code == CLI_UNREACHABLE) {
        recover_advise_offline();
    }
    if (code == CLI_OK) {
        code = arguments->usage->run(arguments);
    }
    arguments->pin = NULL;
    credentials_free(&arguments->credentials);
    return code;
}

int main(int argc, char **argv)
{
    struct cli_arguments *arguments = mem_zalloc(sizeof(*arguments));
    int code = cli_arguments_parse(argc, argv, arguments);
    if (code == USAGE_GO_ON) {
        code = run(arguments);
    }
    if (fflush(stdout) != 0 && code == CLI_OK) {
        code = CLI_FAILED;
    }
    cli_arguments_free(arguments);
    mem_free(arguments);
    return code;
}
