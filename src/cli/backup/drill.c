/* SPDX-License-Identifier: Apache-2.0 */
/* drill.c: see drill.h. */
#include "drill.h"

#include "net/certs_issue.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define CONFIG_NAME "/holdfast.conf"
#define PEER_NAME   "/peer.pem"
#define PEER_DAYS   365
#define SOCKET_NAME "/kv.sock"
#define FOLDER_MAX  (sizeof(((struct sockaddr_un *)NULL)->sun_path) - sizeof(SOCKET_NAME))
/* These characters need no quotes in a shell, in a configuration or in a list of addresses. */
#define FOLDER_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./+"

struct path {
    char text[PATH_MAX + sizeof(CONFIG_NAME)];
};

static struct path path_of(const struct drill *d, const char *name)
{
    struct path path;
    (void)snprintf(path.text, sizeof(path.text), "%s%s", d->folder, name);
    return path;
}

static bool is_empty(const char *folder)
{
    DIR *list = opendir(folder);
    size_t names = 0;
    while (list != NULL && readdir(list) != NULL) {
        names++;
    }
    return list != NULL && closedir(list) == 0 && names <= 2;
}

static enum err make_folder(const char *folder, struct drill *d, struct problem *problem)
{
    d->made_folder = mkdir(folder, 0700) == 0;
    if (!d->made_folder && errno == EEXIST && !is_empty(folder)) {
        problem_set(problem, "--drill %s exists; expected a new or empty directory", folder);
        return ERR_INVALID;
    }
    if ((!d->made_folder && errno != EEXIST) || chmod(folder, 0700) != 0 || realpath(folder, d->folder) == NULL) {
        problem_set(problem, "--drill %s cannot be made: %s", folder, strerror(errno));
        d->folder[0] = '\0';
        return ERR_IO;
    }
    if (strlen(d->folder) > FOLDER_MAX || d->folder[strspn(d->folder, FOLDER_CHARACTERS)] != '\0') {
        problem_set(
            problem,
            "--drill needs a path of at most %zu letters, digits and \"-_./+\" for its socket, such as /var/tmp/drill",
            FOLDER_MAX);
        return ERR_INVALID;
    }
    return OK;
}

/* A port on loopback that is free now. 0: there is none. */
static unsigned free_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return 0;
    }
    bool found =
        bind(fd, (struct sockaddr *)&address, size) == 0 && getsockname(fd, (struct sockaddr *)&address, &size) == 0;
    (void)close(fd);
    return found ? ntohs(address.sin_port) : 0;
}

/* NULL: errno says why. */
static FILE *create(const struct drill *d, const char *name)
{
    int fd = open(path_of(d, name).text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 ? fdopen(fd, "w") : NULL;
}

/* file: may be NULL. */
static enum err finish(const struct drill *d, const char *name, FILE *file, struct problem *problem)
{
    if (file == NULL || fclose(file) != 0) {
        problem_set(problem, "%s: %s", path_of(d, name).text, strerror(errno));
        return ERR_IO;
    }
    return OK;
}

/*
 * Every user of this machine can connect to the node's peer port. So that port demands a certificate from a new CA,
 * whose key is thrown away.
 */
static enum err write_certificate(const struct drill *d, struct problem *problem)
{
    struct certs_pair ca = certs_issue(CERTS_CA, "drill CA", NULL, PEER_DAYS, NULL);
    struct certs_pair node = certs_issue(CERTS_NODE, "drill", NULL, PEER_DAYS, &ca);
    FILE *file = create(d, PEER_NAME);
    if (file != NULL) { /* an error shows when the file is closed */
        (void)PEM_write_X509(file, node.certificate);
        (void)PEM_write_X509(file, ca.certificate);
        (void)PEM_write_PrivateKey(file, node.key, NULL, NULL, 0, NULL, NULL);
    }
    enum err error = finish(d, PEER_NAME, file, problem);
    certs_pair_free(&node);
    certs_pair_free(&ca);
    return error;
}

static enum err write_config(const struct drill *d, struct problem *problem)
{
    unsigned port = free_port();
    if (port == 0) {
        problem_set(problem, "no port of 127.0.0.1 is free: %s", strerror(errno));
        return ERR_IO;
    }
    const struct path peer = path_of(d, PEER_NAME);
    FILE *file = create(d, CONFIG_NAME);
    if (file != NULL) {
        fprintf(file,
                "# A restore that is only tried. Do not add the group `backup`, or members of the real cluster.\n"
                "cluster = \"drill\";\nnode = \"drill\";\ndata_dir = \"%s/data\";\n"
                "members = ({ name = \"drill\"; peer = \"127.0.0.1:%u\"; });\n"
                "listen_client = \"unix://%s" SOCKET_NAME "\";\nlisten_peer = \"127.0.0.1:%u\";\n"
                "peer_tls = { mode = \"require\"; cert_file = \"%s\"; key_file = \"%s\"; ca_file = \"%s\"; };\n",
                d->folder, port, d->folder, port, peer.text, peer.text, peer.text);
    }
    return finish(d, CONFIG_NAME, file, problem);
}

enum err drill_begin(const char *folder, struct drill *out, struct problem *problem)
{
    enum err error = make_folder(folder, out, problem);
    if (error != OK) {
        return error;
    }
    error = write_certificate(out, problem);
    if (error != OK) {
        return error;
    }
    error = write_config(out, problem);
    if (error != OK) {
        return error;
    }
    return config_load(path_of(out, CONFIG_NAME).text, &out->config, problem);
}

void drill_print_next(const struct drill *d)
{
    printf("next           holdfastd -c %s\n"
           "               holdfastctl -e unix://%s" SOCKET_NAME " get --prefix '' --keys-only\n"
           "               This copy needs no log-in, and only you can open its folder. Remove the folder afterwards\n",
           path_of(d, CONFIG_NAME).text, d->folder);
}

void drill_end(struct drill *d, bool restored)
{
    if (!restored && d->folder[0] != '\0') {
        (void)unlink(path_of(d, CONFIG_NAME).text);
        (void)unlink(path_of(d, PEER_NAME).text);
        (void)rmdir(d->config.data_dir);
        if (d->made_folder) {
            (void)rmdir(d->folder);
        }
    }
    config_free(&d->config);
}
