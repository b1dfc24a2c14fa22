/* SPDX-License-Identifier: Apache-2.0 */
/* check_files.c: check -f CONFIG scans the files of a stopped node (kv_check.h). With --replace it marks one table as
 * damaged. */
#include "cli/commands.h"
#include "cli/connection/grpc_channel.h"
#include "cli/health/check_files.h"
#include "cli/options.h"
#include "cli/output/listing.h"

#include "kv_check.h"
#include "kv_table.h"
#include "log_db.h"
#include "data_dir.h"
#include "cli/output/progress.h"
#include "store/sqlite/io_hooks.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FOLDER_PREFIX "group-"

struct findings {
    struct listing listing;
    size_t damaged_tables;
    bool failed;
};

static bool group_of(const char *text, uint32_t *out)
{
    char *end = NULL;
    unsigned long long number = strtoull(text, &end, 10);
    *out = (uint32_t)number;
    return text[0] >= '0' && text[0] <= '9' && *end == '\0' && number <= UINT32_MAX;
}

static int is_group_folder(const struct dirent *entry)
{
    uint32_t group = 0;
    return strncmp(entry->d_name, FOLDER_PREFIX, strlen(FOLDER_PREFIX)) == 0 &&
           group_of(entry->d_name + strlen(FOLDER_PREFIX), &group);
}

static const char *result_text(enum err error)
{
    if (error == OK) {
        return "sound";
    }
    return error == ERR_CORRUPT ? "damaged" : "unreadable";
}

static void add_finding(struct findings *f, const char *file, enum err error, const char *remark)
{
    listing_row(&f->listing);
    listing_text(&f->listing, "file", "FILE", file);
    listing_text(&f->listing, "result", "RESULT", result_text(error));
    listing_text(&f->listing, "remark", "REMARK", remark);
    listing_close(&f->listing);
    f->failed = f->failed || error != OK;
}

static enum err scan_table(struct kv_scrub *scan, const char *file, struct problem *remark)
{
    enum err error = OK;
    uint64_t bytes = 0, told_ms = grpc_channel_clock_ms();
    for (bool done = false; error == OK && !done;) {
        error = kv_scrub_step(scan, &bytes, &done);
        if (progress_is_due(&told_ms)) {
            fprintf(stderr, "holdfastctl: %s: %" PRIu32 " %% so far\n", file, kv_scrub_permille(scan) / 10);
        }
    }
    if (error != OK) {
        problem_set(remark, "%s",
                    error == ERR_CORRUPT || error == ERR_INVALID ? kv_scrub_damage(scan) : err_text(error));
    } else if (!kv_scrub_had_checksums(scan)) {
        problem_set(remark, "rows from before holdfast 0.3 have no checksums");
    }
    return error;
}

/* ERR_NOT_FOUND: the group has none. */
static enum err find_table(const char *data_dir, uint32_t group, uint64_t *generation)
{
    char path[PATH_TEXT_MAX + 64];
    enum err error = kv_generation_find(data_dir, group, 0, generation);
    (void)snprintf(path, sizeof(path), "%s/" FOLDER_PREFIX "%" PRIu32 "/kv-%" PRIu64 ".db", data_dir, group,
                   *generation);
    return error == OK && access(path, F_OK) != 0 && errno == ENOENT ? ERR_NOT_FOUND : error;
}

static void check_table(const char *data_dir, uint32_t group, struct findings *f)
{
    char file[sizeof(FOLDER_PREFIX "4294967295/kv.db")];
    struct problem remark = {""};
    struct kv_damage damage = {0};
    uint64_t generation = 0;
    (void)snprintf(file, sizeof(file), FOLDER_PREFIX "%" PRIu32 "/kv.db", group);
    enum err error = find_table(data_dir, group, &generation);
    if (error == OK) {
        error = kv_damage_read(data_dir, group, generation, 0, &damage);
    }
    if (error == ERR_NOT_FOUND) {
        problem_set(&remark,
                    "it is missing; at its start the node makes it again, from the log or from another member");
    } else if (error != OK) {
        problem_set(&remark, "%s", err_text(error));
    } else if (damage.marked) {
        problem_set(&remark, "%s", damage.reason);
        error = ERR_CORRUPT;
    } else {
        struct kv_scrub *scan = kv_scrub_create(data_dir, group, generation, KV_STRUCTURE_STOPPED);
        error = scan_table(scan, file, &remark);
        kv_scrub_close(&scan);
    }
    f->damaged_tables += error == ERR_CORRUPT;
    add_finding(f, file, error, remark.text);
}

static bool check_all(const char *data_dir, bool json, struct problem *problem)
{
    struct findings f = {.listing.json = json};
    struct problem remark = {""};
    struct dirent **folders = NULL;
    int count = scandir(data_dir, &folders, is_group_folder, versionsort);
    if (count <= 0) {
        problem_set(problem, "%s %s", data_dir, count < 0 ? strerror(errno) : "has no data of holdfast");
        free(folders);
        return false;
    }
    read_hook_install();
    listing_array(&f.listing, NULL);
    add_finding(&f, "raft.db", log_db_check(data_dir, &remark), remark.text);
    for (int i = 0; i < count; i++) {
        uint32_t group = 0;
        (void)group_of(folders[i]->d_name + strlen(FOLDER_PREFIX), &group);
        check_table(data_dir, group, &f);
        free(folders[i]);
    }
    free(folders);
    listing_end(&f.listing);
    if (f.damaged_tables > 0) {
        problem_set(problem,
                    "start the node: it replaces a corrupt kv.db with a copy from another member. If there is none, "
                    "restore a backup, or save the intact keys with holdfastctl snapshot salvage");
    }
    return !f.failed;
}

static bool replace(const char *data_dir, uint32_t group, struct problem *problem)
{
    struct configuration *members = mem_zalloc(sizeof(*members));
    uint64_t generation = 0;
    enum err error = find_table(data_dir, group, &generation);
    if (error == OK) {
        kv_damage_members(data_dir, group, generation, members);
    }
    size_t count = members->count;
    mem_free(members);
    if (error != OK || count == 1) {
        problem_set(problem, "%s/" FOLDER_PREFIX "%" PRIu32 " %s, so nothing was changed", data_dir, group,
                    error != OK ? "has no kv.db" : "is the only replica of its group");
        return false;
    }
    error = kv_damage_mark(data_dir, group, generation, "an operator has asked for a copy");
    if (error != OK) {
        problem_set(problem, "%s/" FOLDER_PREFIX "%" PRIu32 " cannot be written: %s", data_dir, group, err_text(error));
        return false;
    }
    printf("At its start the node fetches a copy of group %" PRIu32 ", and keeps this one as damaged.db\n", group);
    return true;
}

int check_files(const struct cli_arguments *arguments)
{
    const struct check_options *options = CLI_OPTIONS(arguments, check_options);
    uint32_t group = 0;
    if (options->replace_group != NULL && !group_of(options->replace_group, &group)) {
        return cli_misuse(arguments, "--replace expects a group number, such as 0");
    }
    struct config *config = mem_zalloc(sizeof(*config));
    struct problem problem = {""};
    bool good =
        config_load(arguments->file, config, &problem) == OK && data_dir_take(config->data_dir, false, &problem) == OK;
    if (good) {
        good = options->replace_group != NULL ? replace(config->data_dir, group, &problem)
                                              : check_all(config->data_dir, arguments->output == OUTPUT_JSON, &problem);
    }
    if (problem.text[0] != '\0') {
        (void)fflush(stdout);
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    }
    config_free(config);
    mem_free(config);
    return good ? CLI_OK : CLI_FAILED;
}
