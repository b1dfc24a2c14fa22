/* SPDX-License-Identifier: Apache-2.0 */
/* failure.c: see failure.h. */
#include "failure.h"

#include "net/grpc.h"

#include <string.h>

enum cli_exit cli_refused(const char *endpoint, int status, const char *text)
{
    fprintf(stderr, "holdfastctl: %s: %s%s\n", endpoint, text,
            status == GRPC_UNIMPLEMENTED ? "\n  this server does not implement that RPC yet" : "");
    if (strstr(text, "user name is empty") != NULL) {
        fprintf(stderr,
                "  authentication is enabled: pass --user NAME, or --cert with the user name as its common name\n");
    }
    return CLI_FAILED;
}

enum cli_exit cli_unreachable(const char *problem)
{
    fprintf(stderr, "holdfastctl: no endpoint answered; the last one said: %s\n", problem);
    if (strstr(problem, " TLS: ") == NULL) { /* else a server is there, and the problem says what to do */
        fprintf(stderr, "  is holdfastd running there? specify other endpoints with --endpoints host:port,host:port\n");
    }
    return CLI_UNREACHABLE;
}

enum cli_exit cli_unreadable(void)
{
    fprintf(stderr, "holdfastctl: the server's answer cannot be read; is it an etcd v3 server?\n");
    return CLI_FAILED;
}
