/* SPDX-License-Identifier: Apache-2.0 */
/* dev.c: see dev.h. */
#include "dev.h"

#include "actor.h"
#include "config_dev.h"
#include "health_check.h"
#include "net/socket.h"
#include "usage/holdfastd.h"

#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define HOST             "127.0.0.1"
#define CLAIM_NAME       "\0holdfastd-dev"
#define ASK_EVERY_NS     10000000
#define OPEN_FOLDERS_MAX 8

struct dev {
    char directory[PATH_MAX];
    char config_path[PATH_MAX + sizeof(CONFIG_DEV_FILE)];
    struct config config;
};

bool dev_in_container(void)
{
    const char *value = getenv("HOLDFAST_CONTAINER");
    return value != NULL && strcmp(value, "1") == 0;
}

/* ---- ports ------------------------------------------------------------------------------------------- */

/* As socket_reserve_port, on loopback. In a container the port must be free on all interfaces. */
static uint16_t reserve_port(uint16_t port)
{
    in_addr_t host = dev_in_container() ? INADDR_ANY : INADDR_LOOPBACK;
    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(host)};
    return socket_reserve_port((struct socket_address){.v4 = address, .size = sizeof(address)});
}

/*
 * Two processes can reserve the same port until one of them listens. But only one can have an abstract name, so that
 * decides which of them tries the usual port. The socket stays open.
 */
static bool claim_usual_port(void)
{
    const struct sockaddr_un name = {.sun_family = AF_UNIX, .sun_path = CLAIM_NAME};
    const socklen_t size = offsetof(struct sockaddr_un, sun_path) + sizeof(CLAIM_NAME) - 1;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && bind(fd, (const struct sockaddr *)&name, size) == 0;
}

/* ---- the directory ----------------------------------------------------------------------------------- */

static bool make_directory(struct dev *d)
{
    if (!config_dev_make(d->directory)) {
        fprintf(stderr, "holdfastd: cannot make a directory in %s: %s; set TMPDIR to another directory\n",
                config_dev_parent(), errno_text(errno));
        return false;
    }
    (void)snprintf(d->config_path, sizeof(d->config_path), "%s" CONFIG_DEV_FILE, d->directory);
    return true;
}

static int remove_entry(const char *path, const struct stat *facts, int kind, struct FTW *place)
{
    UNUSED(facts);
    UNUSED(kind);
    UNUSED(place);
    return remove(path);
}

static bool remove_directory(const struct dev *d)
{
    if (nftw(d->directory, remove_entry, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT) {
        fprintf(stderr, "holdfastd: cannot remove %s: %s\n", d->directory, errno_text(errno));
        return false;
    }
    return true;
}

/* False: errno says why. */
static bool write_config(const struct dev *d, uint16_t client_port, uint16_t peer_port)
{
    FILE *file = fopen(d->config_path, "wxe");
    if (file == NULL) {
        return false;
    }
    fputs("cluster = \"dev\";\nnode = \"dev\";\ndata_dir = \"", file);
    for (const char *at = d->directory; *at != '\0'; at++) {
        if (*at == '"' || *at == '\\') {
            fputc('\\', file);
        }
        fputc(*at, file);
    }
    fputs("\";\n", file);
    fprintf(file, "members = ( { name = \"dev\"; client = \"" HOST ":%u\"; peer = \"" HOST ":%u\"; } );\n", client_port,
            peer_port);
    if (dev_in_container()) { /* a published port does not lead to the container's loopback */
        char address[MEMBER_ADDRESS_MAX + 1];
        (void)address_join(address, address_all_interfaces(), client_port);
        fprintf(file, "listen_client = \"%s\";\ninsecure = true;\n", address);
    }
    fputs("log = { level = \"warning\"; };\n", file);
    /* A temporary directory is often small, or in memory. */
    fputs("store = { reserve_bytes = 0; low_space_bytes = 0; };\n", file);
    return fclose(file) == 0;
}

/* Write the configuration file, and load it. */
static enum err configure(struct dev *d, struct problem *problem)
{
    uint16_t client_port = claim_usual_port() ? reserve_port(CONFIG_CLIENT_PORT) : 0;
    if (client_port == 0) {
        client_port = reserve_port(0);
    }
    uint16_t peer_port = client_port != 0 ? reserve_port(0) : 0;
    if (peer_port == 0) {
        problem_set(problem, "cannot get a port on " HOST ": %s", errno_text(errno));
        return ERR_ADDRESS;
    }
    if (!write_config(d, client_port, peer_port)) {
        problem_set(problem, "cannot write %s: %s", d->config_path, errno_text(errno));
        return ERR_IO;
    }
    /* These variables are meant for a real node on this machine. `node` in the file overrides HOLDFAST_NODE. */
    (void)unsetenv(CONFIG_ZONE_VARIABLE);
    (void)unsetenv(CONFIG_PRIORITY_VARIABLE);
    return config_load(d->config_path, &d->config, problem);
}

/* ---- the parent -------------------------------------------------------------------------------------- */

/*
 * holdfastctl always gets the address, because its own files may name a real cluster. It also gets the folder by which
 * the user has called this program, since that folder may not be in PATH.
 */
static void print_welcome(const struct dev *d, const char *program)
{
    const char *address = d->config.members[0].client;
    const char *slash = strrchr(program, '/');
    bool needs_quotes = strpbrk(program, " \t\n\"'`\\$&|;<>()[]{}*?!#") != NULL;
    int folder_size = slash != NULL && !needs_quotes ? (int)(slash + 1 - program) : 0;
    bool in_container = dev_in_container();
    if (in_container) {
        const char *port = strrchr(address, ':') + 1;
        printf("holdfast is ready on port %s of this container, for anyone who can reach it.\n", port);
        printf("The addresses below assume that it is published with -p %s:%s.\n", address, port);
    } else {
        printf("holdfast is ready at %s, for this machine only.\n", address);
    }
    printf("The console is at http://%s/ui\n\n", address);
    printf("Try in another terminal:\n");
    printf("  curl -X PUT -d hello http://%s/kv/greeting\n", address);
    printf("  curl -w '\\n' http://%s/kv/greeting\n", address);
    printf("  %.*sholdfastctl -e %s get greeting%s\n\n", folder_size, program, address,
           in_container ? "    # in the container" : "");
    printf("The data is in %s%s\n", in_container ? "the container's " : "", d->directory);
    printf("Ctrl-C stops the node and removes that directory.\n");
    (void)fflush(stdout);
}

static int exit_code_of(int status)
{
    if (WIFSIGNALED(status)) {
        fprintf(stderr, "holdfastd: the node has ended by a signal: %s\n", strsignal(WTERMSIG(status)));
        return EXIT_CODE_FAILURE;
    }
    return WEXITSTATUS(status);
}

/* Wait until the node ends or a signal comes. Returns the exit code, and the node has then ended. */
static int watch_node(const struct dev *d, pid_t node, const sigset_t *awaited, const char *program)
{
    ASSERT(node > 0);
    const struct timespec pause = {.tv_nsec = ASK_EVERY_NS};
    bool is_ready = false;
    for (;;) {
        int number = sigtimedwait(awaited, NULL, is_ready ? NULL : &pause);
        if (number > 0 && number != SIGCHLD) {
            /* An orderly stop would only take care of the data, which is removed next. */
            (void)kill(node, SIGKILL);
            (void)waitpid(node, NULL, 0);
            return EXIT_CODE_OK;
        }
        int status = 0;
        if (waitpid(node, &status, WNOHANG) == node) {
            return exit_code_of(status);
        }
        struct problem said;
        if (!is_ready && health_check(&d->config, "/readyz", &said)) {
            is_ready = true;
            print_welcome(d, program);
        }
    }
}

/* Block the signals that the parent waits for. Under nohup, SIGHUP is not one of them. */
static void block_signals(sigset_t *awaited)
{
    sigemptyset(awaited);
    sigaddset(awaited, SIGINT);
    sigaddset(awaited, SIGTERM);
    sigaddset(awaited, SIGQUIT);
    sigaddset(awaited, SIGCHLD);
    struct sigaction hangup;
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) {
        sigaddset(awaited, SIGHUP);
    }
    (void)sigprocmask(SIG_BLOCK, awaited, NULL);
    (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, the kernel would not send it */
    (void)signal(SIGPIPE, SIG_IGN);
}

/* ---- the child --------------------------------------------------------------------------------------- */

static void become_node(struct dev *d, pid_t parent, char *program)
{
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) {
        _exit(EXIT_CODE_FAILURE);
    }
    /* If the node starts itself again, it must use this file, and not make another directory. */
    static char option[] = "-c";
    static char *words[4];
    words[0] = program;
    words[1] = option;
    words[2] = d->config_path;
    (void)actor_set_program(words);
}

/* Returns as dev_run, but leaves the directory. */
static int run_in_directory(struct dev *d, const sigset_t *awaited, char *program)
{
    struct problem problem = {""};
    if (configure(d, &problem) != OK) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
        return EXIT_CODE_FAILURE;
    }
    pid_t parent = getpid();
    pid_t node = fork();
    if (node < 0) {
        fprintf(stderr, "holdfastd: cannot start a process: %s\n", errno_text(errno));
        return EXIT_CODE_FAILURE;
    }
    if (node == 0) {
        become_node(d, parent, program);
        return USAGE_GO_ON;
    }
    return watch_node(d, node, awaited, program);
}

int dev_run(int argc, char **argv, const char **config_path)
{
    if (argc != 2) {
        usage_mistake(&daemon_program, NULL, "--dev generates its own configuration and takes no other option");
        return EXIT_CODE_USAGE;
    }
    static struct dev dev; /* the child needs its path for as long as it runs */
    sigset_t awaited;
    block_signals(&awaited);
    if (!make_directory(&dev)) {
        return EXIT_CODE_FAILURE;
    }
    int code = run_in_directory(&dev, &awaited, argv[0]);
    if (code == USAGE_GO_ON) {
        *config_path = dev.config_path;
        return code;
    }
    return remove_directory(&dev) ? code : EXIT_CODE_FAILURE;
}
