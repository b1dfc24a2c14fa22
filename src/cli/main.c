/* SPDX-License-Identifier: Apache-2.0 */
/*
 * main.c: holdfastctl, the command line client. Runs one command of the table in commands.c. Most commands use etcd's v3 API
 * and work with any server that has it.
 */
#include "cli/connection/credentials.h"
#include "cli/connection/password.h"

int main(int argc, char **argv)
{
    struct cli_arguments *arguments = mem_zalloc(sizeof(*arguments));
    int code = cli_arguments_parse(argc, argv, arguments);
    if (code == USAGE_GO_ON) {
        cli_arguments_take_passwords(arguments);
        code = arguments->usage->offline ? CLI_OK : credentials_begin(arguments);
        code = code == CLI_OK ? arguments->usage->run(arguments) : code;
        credentials_end();
        password_free(&arguments->password);
        password_free(&arguments->new_password);
    }
    if (fflush(stdout) != 0 && code == CLI_OK) {
        code = CLI_FAILED;
    }
    mem_free(arguments);
    return code;
}
