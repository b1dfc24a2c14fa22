/* SPDX-License-Identifier: Apache-2.0 */
/* s3_credentials.c: see s3_credentials.h. */
#include "s3_credentials.h"

#include "s3_process.h"
#include "secret_file.h"
#include "text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* The variables of the environment. The keys of the file are the same in lower case. */
static const char *const names[S3_CREDENTIAL_COUNT] = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY",
                                                       "AWS_SESSION_TOKEN"};

bool s3_credentials_set(struct s3_credentials *c, enum s3_credential which, struct view text)
{
    if (text.size >= S3_CREDENTIAL_SIZE) {
        return false;
    }
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] <= ' ' || text.data[i] > '~') {
            return false;
        }
        c->values[which][i] = (char)text.data[i];
    }
    c->values[which][text.size] = '\0';
    return true;
}

static bool are_complete(const struct s3_credentials *c)
{
    return c->values[S3_KEY_ID][0] != '\0' && c->values[S3_SECRET][0] != '\0';
}

/* A comment may follow a value. */
static struct view first_word(struct view text)
{
    size_t size = 0;
    while (size < text.size && !isspace(text.data[size])) {
        size++;
    }
    return view_of(text.data, size);
}

static enum err from_environment(struct s3_credentials *out, struct problem *why)
{
    for (enum s3_credential i = 0; i < S3_CREDENTIAL_COUNT; i++) {
        const char *value = getenv(names[i]);
        if (value != NULL && !s3_credentials_set(out, i, first_word(view_of_text(value)))) {
            problem_set(why, "%s is malformed; expected ASCII characters", names[i]);
            return ERR_CONFIG;
        }
    }
    if (!are_complete(out)) {
        problem_set(why, "there are no credentials; set backup.s3_credentials_file or --s3-credentials-file, or "
                         "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
        return ERR_CONFIG;
    }
    return OK;
}

/* ---- the file ---------------------------------------------------------------------------------------- */

/* ~/.aws/config may call the section [profile default]. */
static bool begins_default(struct view line)
{
    const uint8_t *end = memchr(line.data, ']', line.size);
    if (end == NULL) {
        return false;
    }
    const struct view name = secret_file_trim(view_of(line.data + 1, (size_t)(end - line.data) - 1));
    return view_equal(name, view_of_text("default")) || view_equal(name, view_of_text("profile default"));
}

static enum err refuse_line(const struct secret_file *file, struct view line, struct problem *why)
{
    char stray[TEXT_STRAY_MAX];
    problem_set(why, "%s:%u: %s", file->name, file->line,
                text_find_stray(line, stray) ? stray : "the line is malformed; expected NAME = VALUE in ASCII");
    return ERR_CONFIG;
}

/* Takes a line NAME = VALUE. It ignores other names, and lines of other forms. */
static enum err take_setting(const struct secret_file *file, struct view line, struct s3_credentials *out,
                             struct view *command, struct problem *why)
{
    const uint8_t *equals = memchr(line.data, '=', line.size);
    if (equals == NULL) {
        return OK;
    }
    size_t before = (size_t)(equals - line.data);
    const struct view name = secret_file_trim(view_of(line.data, before));
    const struct view value = secret_file_trim(view_of(equals + 1, line.size - before - 1));
    char stray[TEXT_STRAY_MAX];
    if (text_find_stray(name, stray)) {
        return refuse_line(file, name, why);
    }
    if (text_equal_ignoring_case(name, "credential_process")) {
        *command = value;
    }
    for (enum s3_credential i = 0; i < S3_CREDENTIAL_COUNT; i++) {
        if (text_equal_ignoring_case(name, names[i]) && !s3_credentials_set(out, i, first_word(value))) {
            return refuse_line(file, value, why);
        }
    }
    return OK;
}

/* Reads the section [default], and the lines before the first section. They must have keys or a command, which points
 * into the file. */
static enum err read_default(struct secret_file *file, struct s3_credentials *out, struct view *command,
                             struct problem *why)
{
    struct view line;
    *command = view_of("", 0);
    bool counts = true;
    while (secret_file_next(file, &line)) {
        /* An invisible character may hide the beginning of a section, whose keys must not count for the one before. */
        if (line.data[0] == '\0' || line.data[0] > '~') {
            return refuse_line(file, line, why);
        }
        if (line.data[0] == '[') {
            counts = begins_default(line);
        } else if (counts && take_setting(file, line, out, command, why) != OK) {
            return ERR_CONFIG;
        }
    }
    if (!are_complete(out) && command->size == 0) {
        problem_set(why,
                    "%s has no credentials; expected aws_access_key_id and aws_secret_access_key, or "
                    "credential_process, in [default]",
                    file->name);
        return ERR_CONFIG;
    }
    return OK;
}

/* As with AWS, keys take precedence over a command. */
static enum err from_file(struct secret_file *file, struct s3_credentials *out, struct problem *why)
{
    struct view command;
    enum err error = read_default(file, out, &command, why);
    if (error != OK || are_complete(out)) {
        return error;
    }
    struct problem failure;
    if (s3_process_ask(command, out, &failure) != OK) {
        problem_set(why, "the credential_process of %s %s", file->name, failure.text);
        return ERR_CONFIG;
    }
    return OK;
}

enum err s3_credentials_find(const char *path, struct s3_credentials *out, struct problem *why)
{
    memset(out, 0, sizeof(*out));
    if (path[0] == '\0') {
        return from_environment(out, why);
    }
    struct secret_file file;
    struct problem unread;
    if (secret_file_open(path, &file, &unread) != OK) {
        problem_set(why, "%s (backup.s3_credentials_file or --s3-credentials-file names this file)", unread.text);
        return ERR_CONFIG;
    }
    enum err error = from_file(&file, out, why);
    secret_file_close(&file);
    ASSERT(error != OK || are_complete(out));
    return error;
}

static void print_default(const struct s3_credentials *found, struct view command, struct buffer *out)
{
    buffer_printf(out, "[default]\n");
    if (!are_complete(found)) {
        buffer_printf(out, "credential_process = %.*s\n", (int)command.size, (const char *)command.data);
        return;
    }
    for (enum s3_credential i = 0; i < S3_CREDENTIAL_COUNT && found->values[i][0] != '\0'; i++) {
        for (const char *at = names[i]; *at != '\0'; at++) {
            buffer_u8(out, (uint8_t)tolower(*at));
        }
        buffer_append(out, " = ", strlen(" = "));
        buffer_append(out, found->values[i], strlen(found->values[i]));
        buffer_u8(out, '\n');
    }
}

enum err s3_credentials_extract(const char *path, struct buffer *out, struct problem *why)
{
    struct secret_file file;
    if (secret_file_open(path, &file, why) != OK) {
        return ERR_CONFIG;
    }
    struct s3_credentials found = {0};
    struct view command;
    enum err error = read_default(&file, &found, &command, why);
    if (error == OK) {
        print_default(&found, command, out);
    }
    explicit_bzero(&found, sizeof(found));
    secret_file_close(&file);
    return error;
}
