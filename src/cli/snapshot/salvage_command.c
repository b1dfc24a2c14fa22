/* SPDX-License-Identifier: Apache-2.0 */
/* salvage_command.c: snapshot salvage FILE writes a backup from the data directory of a stopped node (salvage.h). */
#include "cli/commands.h"
#include "cli/output/listing.h"

#include "base/sha256.h"
#include "data_dir.h"
#include "salvage.h"
#include "store/host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#define COPY_BYTES 65536
#define FILE_MODE  0600 /* it contains all keys and values */

static const char *keys_text(const struct salvage_range *range, char out[PARTITION_RANGE_TEXT_MAX])
{
    return partition_range_text(bytes_view(&range->from), bytes_view(&range->to), out);
}

/* Whether this node has every range of keys. It prints the missing ranges on stderr. */
static bool is_complete(const struct salvage *s)
{
    char keys[PARTITION_RANGE_TEXT_MAX];
    bool complete = true;
    for (const struct salvage_range *r = s->ranges; r < s->ranges + s->count; r++) {
        if (r->missing) {
            fprintf(stderr, "holdfastctl: %s/group-%" PRIu32 " does not have %s\n", s->data_dir, r->group,
                    keys_text(r, keys));
            complete = false;
        }
    }
    return complete;
}

/* Whether the salvage has met no damage. It prints on stderr what is lost. */
static bool is_sound(const struct salvage *s)
{
    char keys[PARTITION_RANGE_TEXT_MAX];
    for (const struct salvage_range *r = s->gaps; r < s->gaps + s->gap_count; r++) {
        fprintf(stderr, "holdfastctl: %s/group-%" PRIu32 " is damaged, and has lost keys within %s\n", s->data_dir,
                r->group, keys_text(r, keys));
    }
    if (s->lacks_users) {
        fprintf(stderr,
                "holdfastctl: %s/group-0 is damaged where it has its users. The backup has no users, roles or "
                "partitions, so "
                "authentication is off after the restore\n",
                s->data_dir);
    }
    if (s->lacks_leases) {
        fprintf(stderr, "holdfastctl: %s/group-0 is damaged, and has lost leases\n", s->data_dir);
    }
    return s->gap_count == 0 && !s->lacks_users && !s->lacks_leases;
}

/* What the backup will have, as far as it is known before the keys are read. */
static void print_plan(const struct salvage *s, FILE *out)
{
    char keys[PARTITION_RANGE_TEXT_MAX];
    for (const struct salvage_range *r = s->ranges; r < s->ranges + s->count; r++) {
        if (!r->missing) {
            fprintf(out, "group %" PRIu32 " has %s up to revision %" PRId64 "%s%s\n", r->group, keys_text(r, keys),
                    r->revision, r->goes_back ? "; its later changes are left out" : "",
                    r->lacks_tail ? "; the end of its log in raft.db cannot be used" : "");
        }
    }
    if (s->cut != 0) {
        fprintf(out,
                "A group lacks its part of a transaction, so the groups concerned go back to revision %" PRId64
                ". Another survivor may have newer group-N directories.\n",
                s->cut);
    }
    if (s->may_be_torn && s->count > 1) {
        fprintf(out, "The last transactions over several partitions may be incomplete, because a group's files are "
                     "corrupt or from before holdfast 0.6.\n");
    }
    (void)fflush(out);
}

static void print_saved(const struct salvage *s, const char *path)
{
    if (s->gap_count > 0) {
        printf("Damaged keys are left out, and %" PRIu64 " are saved. Keep a copy of %s.\n", s->key_count, s->data_dir);
    }
    printf("Writes that this node has not received are missing.\nSnapshot saved at %s\n", path);
}

static void print_json(const struct salvage *s)
{
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_array(&l, "ranges");
    for (const struct salvage_range *r = s->ranges; r < s->ranges + s->count; r++) {
        listing_object(&l, NULL);
        listing_bytes(&l, "from", bytes_view(&r->from));
        listing_bytes(&l, "to", bytes_view(&r->to));
        listing_value(&l, "group", NULL, "%" PRIu32, r->group);
        listing_flag(&l, "missing", NULL, r->missing);
        listing_value(&l, "revision", NULL, "%" PRId64, r->revision);
        listing_flag(&l, "goes_back", NULL, r->goes_back);
        listing_close(&l);
    }
    listing_end(&l);
}

/* The digest follows the database, as with snapshot save. False: errno says why. */
static bool write_copy(struct kv_merged *copy, FILE *file)
{
    const struct kv_snapshot_facts facts = *kv_merged_facts(copy);
    struct sha256 sum;
    uint8_t bytes[COPY_BYTES];
    bool good = true;
    sha256_start(&sum);
    for (uint64_t at = 0; good && at < facts.bytes; at += COPY_BYTES) {
        size_t size = facts.bytes - at < COPY_BYTES ? (size_t)(facts.bytes - at) : COPY_BYTES;
        good = kv_merged_read(copy, at, bytes, size) == OK && fwrite(bytes, size, 1, file) == 1;
        sha256_add(&sum, view_of(bytes, good ? size : 0));
    }
    sha256_finish(&sum, bytes);
    return good && fwrite(bytes, SHA256_BYTES, 1, file) == 1 && fflush(file) == 0 && fsync(fileno(file)) == 0;
}

static void warn_of_leases(const struct kv_merged *copy)
{
    const struct kv_snapshot_facts facts = *kv_merged_facts(copy);
    if (facts.unknown_leases > 0) {
        fprintf(stderr,
                "holdfastctl: group-0 lacks %" PRIu64 " of the leases that keys have; these keys will expire a "
                "second after the restore. Another survivor may have a newer group-0\n",
                facts.unknown_leases);
    }
}

/* An existing file stays, because it may be the last good backup. */
static bool save(struct salvage *s, const char *path, bool force, struct problem *problem)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
    if (fd < 0) {
        problem_set(problem, "%s cannot be created: %s", path, strerror(errno));
        return false;
    }
    FILE *file = fdopen(fd, "w");
    ASSERT(file != NULL); /* fails only without memory */
    struct kv_merged *copy = NULL;
    char *folder = mem_strdup(path);
    bool good = salvage_copy(s, &copy, problem) == OK;
    if (good && !is_sound(s) && (!force || s->key_count == 0)) {
        problem_set(problem, "nothing saved; restore a backup or use another node%s",
                    s->key_count > 0 ? ", or save the rest with --force" : ", because no key can be read");
        good = false;
    }
    if (good && (!write_copy(copy, file) || host_folder_sync(dirname(folder)) != OK)) {
        problem_set(problem, "%s cannot be written: %s", path, strerror(errno));
        good = false;
    }
    (void)fclose(file);
    if (good) {
        warn_of_leases(copy);
    } else {
        (void)unlink(path);
    }
    mem_free(folder);
    kv_merged_close(&copy);
    enum err removed = kv_snapshot_remove(s->data_dir, 0, 0);
    UNUSED(removed); /* a node removes it at its start, too */
    return good;
}

int command_snapshot_salvage(const struct cli_arguments *arguments)
{
    const char *path = arguments->words[2];
    if (path[0] == '\0') {
        return cli_misuse(arguments, "FILE is empty");
    }
    if (strcmp(path, "-") == 0) {
        return cli_misuse(arguments, "cannot write to standard output; expected the name of a new file");
    }
    struct config *config = mem_zalloc(sizeof(*config));
    struct salvage s = {0};
    log_set_level(LOG_WARNING); /* notices would be about the new file, and would only confuse */
    struct problem problem = {""};
    bool good = config_load(arguments->file != NULL ? arguments->file : CLI_CONFIG_DEFAULT, config, &problem) == OK &&
                data_dir_take(config->data_dir, false, &problem) == OK &&
                salvage_look(config->data_dir, &s, &problem) == OK;
    bool is_json = arguments->output == OUTPUT_JSON;
    if (good && !is_complete(&s) && !arguments->force) {
        problem_set(
            &problem,
            "nothing saved; copy these directories from another stopped node, or leave their keys out with --force");
        good = false;
    }
    if (good && (!is_json || s.cut != 0)) {
        print_plan(&s, is_json ? stderr : stdout);
    }
    good = good && (arguments->plan || save(&s, path, arguments->force, &problem));
    if (!good) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    } else if (is_json) {
        print_json(&s);
    } else if (!arguments->plan) {
        print_saved(&s, path);
    }
    salvage_free(&s);
    config_free(config);
    mem_free(config);
    return good ? CLI_OK : CLI_FAILED;
}
