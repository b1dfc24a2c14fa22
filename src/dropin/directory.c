/* SPDX-License-Identifier: Apache-2.0 */
/*
 * directory.c: holdfast-etcd's work in the data directory. It refuses etcd's data, or writes the configuration there.
 *
 * The commands for the move put etcd's files into the folder DROPIN_KEPT of the data directory, which may be a mount
 * point. While that folder exists, an empty node creates no cluster. So a forgotten or failed restore cannot end in an
 * empty store that serves. Conversely, a plain file in the place of etcd's folder `member` keeps etcd from starting.
 */
#include "dropin/dropin_internal.h"

#include "config/config_internal.h"
#include "data_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SHELL_PLAIN "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-.,:/="

const char *directory_path(struct dropin *d, const char *name)
{
    return dropin_format(d, "%s/%s", settings_get(d, "data-dir")->value, name);
}

static bool has(struct dropin *d, const char *name)
{
    return access(directory_path(d, name), F_OK) == 0;
}

static bool has_separate_wal(struct dropin *d)
{
    const struct setting *s = settings_get(d, "wal-dir");
    glob_t found = {0};
    bool has_files =
        s->given && glob(dropin_format(d, "%s/*.wal", dropin_escape(d, s->value, "\\*?[")), 0, NULL, &found) == 0;
    globfree(&found);
    return has_files;
}

/* ---- the commands for the move -------------------------------------------------------------------------- */

static const char *shell_word(struct dropin *d, const char *text)
{
    if (text[strspn(text, SHELL_PLAIN)] == '\0') {
        return text;
    }
    if (strcmp(dropin_escape(d, text, ""), text) != 0) {
        return dropin_format(d, "$'%s'", dropin_escape(d, text, "'\\"));
    }
    struct texts parts = {0};
    for (char *rest = dropin_format(d, "%s", text); rest != NULL;) {
        texts_add(&parts, strsep(&rest, "'"));
    }
    const char *word = dropin_format(d, "'%s'", texts_join(d, &parts, "'\\''"));
    mem_free(parts.items);
    return word;
}

/* The operator's shell has neither the variables nor the directory of the service. So the command has all settings in
 * it. */
static const char *restore_command(struct dropin *d)
{
    struct texts words = {0};
    texts_add(&words, "env -i PATH=\"$PATH\"");
    for (size_t i = 0; i < config_key_count; i++) {
        if (d->own[i].given) {
            texts_add(&words, shell_word(d, dropin_format(d, "%s=%s", d->own[i].source, d->own[i].value)));
        }
    }
    texts_add(&words, "holdfastctl config from-etcd --");
    for (size_t i = 0; i < flag_count; i++) {
        const struct setting *s = &d->settings[i];
        if (s->flag->use != FLAG_IGNORED && !setting_is_default(s)) {
            const char *value = s->flag->type == FLAG_BOOL && s->value[0] == '\0' ? "false" : s->value;
            texts_add(&words, dropin_format(d, "--%s=%s", s->flag->name, shell_word(d, value)));
        }
    }
    texts_add(&words, "| holdfastctl snapshot restore -f /dev/stdin");
    texts_add(&words, shell_word(d, directory_path(d, DROPIN_KEPT)));
    const char *command = texts_join(d, &words, " ");
    mem_free(words.items);
    return command;
}

static void print_move(struct dropin *d)
{
    const char *kept = shell_word(d, directory_path(d, DROPIN_KEPT)),
               *member = shell_word(d, directory_path(d, "member")), *link = "";
    if (has_separate_wal(d) && !has(d, "member/wal")) { /* the restore looks there for writes that the database lacks */
        link = dropin_format(d, " && ln -s %s %s/member/wal",
                             shell_word(d, dropin_absolute(d, settings_get(d, "wal-dir")->value)), kept);
    }
    fprintf(stderr,
            "To migrate the data, stop the clients, then stop etcd on ALL members. --initial-cluster must list all "
            "members on each of them.\n"
            "If you had to change it, run this again to get the right commands. On each member, move etcd's files "
            "aside:\n"
            "    mkdir -p %s && mv -T %s %s/member && touch %s%s\n",
            kept, member, kept, member, link);
    if (d->other_peers.count > 0) {
        fprintf(stderr,
                "On each member, check the revision. If one is higher than that of %s, convert a copy of that "
                "member's files instead:\n"
                "    holdfastctl snapshot status %s\n",
                d->first_name, kept);
    }
    if (d->is_first) {
        fprintf(stderr, "On this member, convert the files:\n    %s\n", restore_command(d));
    } else {
        fprintf(stderr, "On %s, convert the files with the command that it prints.\n", d->first_name);
    }
    fprintf(stderr,
            "Then start all members. They replicate the data from %s.\n"
            "Until holdfast has accepted writes, you can roll back to etcd with: rm %s && mv %s/member %s\n",
            d->first_name, member, kept, member);
}

/* Refuses a start that would hide etcd's data behind an empty store. */
static void check_origin(struct dropin *d)
{
    const struct setting *directory = settings_get(d, "data-dir"), *state = settings_get(d, "initial-cluster-state");
    bool alone = d->other_peers.count == 0 && !settings_get(d, "discovery-srv")->given;
    bool has_etcd = has(d, "member/snap") || has(d, "member/wal"), empty = !has(d, "raft.db");
    struct problem problem = {""};
    if (has_etcd && !empty) {
        dropin_refuse(d, directory->source,
                      "%s has data of both etcd (the member directory) and holdfast; move the outdated data away. "
                      "Everything outside member belongs to holdfast",
                      directory->value);
    } else if (has_etcd) {
        dropin_refuse(d, directory->source, "%s has the data of etcd, which holdfast cannot open. Nothing was changed",
                      directory->value);
        print_move(d);
    } else if (!empty) {
        return;
    } else if (data_dir_check_origin(directory->value, &problem) != OK) {
        dropin_refuse(d, directory->source, "%s", problem.text);
    } else if (has(d, DROPIN_KEPT) && alone) {
        dropin_refuse(d, directory->source,
                      "the data in %s is not converted yet. If another member has converted its data, list all "
                      "members in --initial-cluster. Otherwise run:",
                      directory_path(d, DROPIN_KEPT));
        fprintf(stderr, "    %s\n", restore_command(d));
    } else if (has(d, DROPIN_KEPT)) {
        dropin_say(d, directory_path(d, DROPIN_KEPT), "this node waits for the member that has converted etcd's data");
    } else if (has_separate_wal(d)) {
        dropin_refuse(d, settings_get(d, "wal-dir")->source,
                      "has a log of etcd, but %s has no data; expected etcd's --data-dir, or no --wal-dir for "
                      "an empty node. Nothing was changed",
                      directory->value);
    } else if (alone && !setting_is_default(state)) {
        dropin_refuse(d, state->source, "is existing, but %s has no data; expected other members in --initial-cluster",
                      directory->value);
    }
}

/* ---- the configuration ---------------------------------------------------------------------------------- */

/* holdfastd would find these mistakes too, but would not name etcd's flag. */
static void check_files(struct dropin *d)
{
    for (size_t i = 0; i < flag_count; i++) {
        const struct setting *s = &d->settings[i];
        if (s->given && !s->is_unused && s->flag->use == FLAG_GUARD && s->flag->type == FLAG_PATH &&
            access(s->value, R_OK) != 0) {
            dropin_refuse(d, s->source, "%s cannot be read: %s", s->value, strerror(errno));
        }
    }
}

/* Creates the folders above the data directory, as etcd does. data_dir_take reports a failure later. */
static void make_parents(struct dropin *d, const char *directory)
{
    for (const char *at = directory; (at = strchr(at + 1, '/')) != NULL && at[1] != '\0';) {
        (void)mkdir(dropin_format(d, "%.*s", (int)(at - directory), directory), S_IRWXU);
    }
}

static bool file_equals(const char *path, const char *text)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    while (*text != '\0' && fgetc(file) == (unsigned char)*text) {
        text++;
    }
    bool equal = *text == '\0' && fgetc(file) == EOF;
    (void)fclose(file);
    return equal;
}

/* An unchanged file is not written, so a node also restarts on a full disk. Each start repairs a file that a crash has
 * cut off. */
void directory_write(struct dropin *d, const char *path, const char *text)
{
    if (file_equals(path, text)) {
        return;
    }
    (void)unlink(path);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR | S_IRGRP);
    if (fd < 0 || dprintf(fd, "%s", text) < 0 || fsync(fd) != 0) {
        dropin_refuse(d, settings_get(d, "data-dir")->source, "%s cannot be written: %s", path, strerror(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

enum exit_code dropin_install(struct dropin *d, const char **path)
{
    const struct setting *directory = settings_get(d, "data-dir");
    struct problem problem = {""};
    check_origin(d);
    if (d->failed) {
        return EXIT_CODE_DATA_FORMAT;
    }
    /* This holds even if raft.db exists, because a node that still waits for a cluster has one. */
    if (has(d, DROPIN_KEPT)) {
        translate_join(d);
    }
    check_files(d);
    const char *text = dropin_format(d, "# holdfast-etcd replaces this file at each start.\n%s", output_config(d));
    if (d->failed) {
        return EXIT_CODE_CONFIG;
    }
    make_parents(d, directory->value);
    enum err taken =
        data_dir_take(directory->value, true, &problem); /* protects the file of a running node, until exec */
    if (taken != OK) {
        dropin_refuse(d, directory->source, "%s", problem.text);
        return taken == ERR_BUSY_FILE ? EXIT_CODE_IN_USE : EXIT_CODE_FAILURE;
    }
    *path = directory_path(d, DROPIN_CONFIG_NAME);
    directory_write(d, *path, text);
    (void)rmdir(directory_path(d, "member")); /* an etcd that has failed at its first start leaves it empty */
    directory_write(d, directory_path(d, "member"),
                    "This directory has data of holdfast. This file keeps etcd from serving an empty store here.\n");
    auto_tls_make(d);
    if (d->failed) {
        return EXIT_CODE_FAILURE;
    }
    if (!setting_is_default(settings_get(d, "force-new-cluster")) && has(d, "raft.db")) {
        new_cluster_force(d, *path);
    }
    return d->failed ? EXIT_CODE_DATA_FORMAT : EXIT_CODE_OK;
}
