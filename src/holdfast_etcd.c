/* SPDX-License-Identifier: Apache-2.0 */
/* holdfast_etcd.c: holdfast-etcd, which stands in for the program etcd. It writes a configuration (src/dropin), and
 * becomes holdfastd. */
#include "api/version.h"
#include "dropin/dropin.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define DAEMON "holdfastd"

/* Runs the daemon beside this program, or else the one in PATH: installers copy `etcd` to other places. The process
 * keeps `name`, by which scripts find and stop it. Returns only if it fails. */
static void become_daemon(char *name, const char *config_path, bool strict)
{
    char own[PATH_MAX] = "", beside[PATH_MAX + sizeof(DAEMON)], path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s", config_path);
    char strict_option[] = "--strict-reconfig-check";
    char *const words[] = {name, (char[]){"-c"}, path, (char[]){"--as-etcd"}, strict ? strict_option : NULL, NULL};
    const char *slash = readlink("/proc/self/exe", own, sizeof(own) - 1) > 0 ? strrchr(own, '/') : NULL;
    if (slash != NULL) {
        (void)snprintf(beside, sizeof(beside), "%.*s/" DAEMON, (int)(slash - own), own);
        (void)execv(beside, words);
    }
    (void)execvp(DAEMON, words);
    fprintf(stderr, "holdfast-etcd: " DAEMON ": %s; expected it next to this binary, or in PATH\n", strerror(errno));
}

static enum exit_code start(struct dropin *d, char *name)
{
    const char *config = NULL, *path = NULL;
    if (!dropin_read_rest(d, NULL) || !dropin_translate(d, &config)) {
        return EXIT_CODE_CONFIG;
    }
    enum exit_code code = dropin_install(d, &path);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    dropin_report(d, false);
    become_daemon(name, path, dropin_is_strict(d));
    return EXIT_CODE_FAILURE;
}

int main(int argc, char **argv)
{
    sigset_t reload;
    sigemptyset(&reload);
    sigaddset(&reload, SIGHUP);
    (void)sigprocmask(SIG_BLOCK, &reload, NULL); /* an early one waits for holdfastd */

    struct dropin *d = dropin_create(dropin_program.name);
    enum dropin_request request = DROPIN_START;
    enum exit_code code = EXIT_CODE_OK;
    if (!dropin_read_flags(d, argv + (argc > 0), &request)) {
        code = EXIT_CODE_USAGE;
    } else if (request == DROPIN_HELP) {
        usage_print_program(&dropin_program, stdout);
        dropin_print_flags(stdout);
    } else if (request == DROPIN_VERSION) { /* installers read the first line */
        printf("etcd Version: " API_VERSION_SERVER "\n");
        usage_print_version("holdfast Version:", stdout);
    } else {
        code = start(d, argc > 0 ? argv[0] : (char[]){DAEMON});
    }
    dropin_free(d);
    return (int)code;
}
