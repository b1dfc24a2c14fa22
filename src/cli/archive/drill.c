/* SPDX-License-Identifier: Apache-2.0 */
/* drill.c: see drill.h. */
#include "drill.h"

#include <dirent.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define CONFIG_NAME "/holdfast.conf"
#define SOCKET_NAME "/kv.sock"
#define FOLDER_MAX  (sizeof(((struct sockaddr_un *)NULL)->sun_path) - sizeof(SOCKET_NAME))
/* These need no quotes in a shell, in a configuration or in a list of addresses. */
#define FOLDER_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./+"

struct config_path {
    char text[PATH_MAX + sizeof(CONFIG_NAME)];
};

static struct config_path config_path_of(const struct drill *d)
{
    struct config_path path;
    (void)snprintf(path.text, sizeof(path.text), "%s" CONFIG_NAME, d->folder);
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
        problem_set(problem, "--drill %s exists; expected a new or empty folder", folder);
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

static enum err write_config(const struct drill *d, struct problem *problem)
{
    unsigned port = free_port();
    FILE *file = port != 0 ? fopen(config_path_of(d).text, "wxe") : NULL;
    if (file == NULL) {
        problem_set(problem, "%s: %s", port != 0 ? config_path_of(d).text : "no port of 127.0.0.1 is free",
                    strerror(errno));
        return ERR_IO;
    }
    fprintf(file,
            "# A restore that is only tried. Do not add the group `backup`, or members of the real cluster.\n"
            "cluster = \"drill\";\nnode = \"drill\";\ndata_dir = \"%s/data\";\n"
            "members = ({ name = \"drill\"; peer = \"127.0.0.1:%u\"; });\n"
            "listen_client = \"unix://%s" SOCKET_NAME "\";\n",
            d->folder, port, d->folder);
    if (fclose(file) != 0) {
        problem_set(problem, "%s: %s", config_path_of(d).text, strerror(errno));
        return ERR_IO;
    }
    return OK;
}

enum err drill_begin(const char *folder, struct drill *out, struct problem *problem)
{
    enum err error = make_folder(folder, out, problem);
    if (error != OK) {
        return error;
    }
    error = write_config(out, problem);
    if (error != OK) {
        return error;
    }
    return config_load(config_path_of(out).text, &out->config, problem);
}

void drill_print_next(const struct drill *d)
{
    printf("next           holdfastd -c %s\n"
           "               holdfastctl -e unix://%s" SOCKET_NAME " get --prefix '' --keys-only\n"
           "               This copy needs no log-in, and only you can open its folder. Remove the folder afterwards\n",
           config_path_of(d).text, d->folder);
}

void drill_end(struct drill *d, bool restored)
{
    if (!restored && d->folder[0] != '\0') {
        (void)unlink(config_path_of(d).text);
        (void)rmdir(d->config.data_dir);
        if (d->made_folder) {
            (void)rmdir(d->folder);
        }
    }
    config_free(&d->config);
}
