/* SPDX-License-Identifier: Apache-2.0 */
/* load.c: see load.h. load_sender.c sends the steps. */
#include "load.h"

#include "cli/backup/scratch.h"
#include "cli/connection/credentials.h"
#include "cli/output/listing.h"
#include "files/backup/sorter.h"
#include "load_sender.h"
#include "transfer.h"

#include "api/rpc/rpc_partitions.h"

#include <endian.h>
#include <string.h>
#include <unistd.h>

#define ORDER_SORT_BYTES  ((size_t)8 << 20)
#define WINDOW_SORT_BYTES ((size_t)48 << 20)
#define WINDOW_BYTES_MIN  (UINT64_C(24) << 20) /* with the sorter's overhead, it stays in memory */
/* A larger row travels alone. A node accepts 512 KiB beyond client.request_bytes_max, so both kinds fit. */
#define STEP_BYTES_MAX ((size_t)480 << 10)

/* The position of a row in step 2. The numbers are big-endian, so that it sorts as bytes. */
struct turn {
    uint64_t round, partition, change;
};

struct entry {
    uint64_t place, bytes;
};

struct load {
    const struct load_source *source;
    struct problem *problem;
    struct load_sender *sender;
    struct partition_map map;
    struct sorter *order; /* struct entry by struct turn */
    uint64_t all_bytes;
    struct cut {
        uint64_t round, bytes; /* of the partition's newest step */
    } cuts[PARTITIONS_MAX];
};

uint64_t load_row_bytes(size_t key_bytes, size_t value_bytes)
{
    return 2 * key_bytes + value_bytes + TRANSFER_ROW_BYTES;
}

size_t load_partition_of(const struct load *load, struct view key)
{
    return partition_map_find(&load->map, key);
}

enum err load_add(struct load *load, size_t partition, uint64_t change, size_t bytes, uint64_t place)
{
    ASSERT(partition < load->map.count);
    ASSERT(change_revision(change) <= load->source->revision);
    if (!load_sender_needs(load->sender, partition, change)) {
        return OK;
    }
    struct cut *cut = &load->cuts[partition];
    const struct entry entry = {.place = place, .bytes = bytes + TRANSFER_ROW_BYTES};
    if (cut->bytes > 0 && cut->bytes + entry.bytes > STEP_BYTES_MAX) {
        *cut = (struct cut){.round = cut->round + 1};
    }
    cut->bytes += entry.bytes;
    load->all_bytes += entry.bytes;
    const struct turn turn = {htobe64(cut->round), htobe64(partition), htobe64(change)};
    return sorter_add(load->order, view_of(&turn, sizeof(turn)), view_of(&entry, sizeof(entry)));
}

/* ---- windows ------------------------------------------------------------------------------------- */

static struct sorter *sorter_with(size_t memory_bytes)
{
    return sorter_create(&(struct sorter_settings){.folder = scratch_parent(), .memory_bytes = memory_bytes});
}

/* Copies an item that a sorter has returned. False: its temporary file is corrupt. */
static bool unpack(struct view item, void *out, size_t size)
{
    if (item.size == size) {
        memcpy(out, item.data, size);
    }
    return item.size == size;
}

/* Fills `places` with the turns of the next window. ERR_NOT_FOUND: it is the last one. */
static enum err choose_window(struct load *l, struct sorter *places)
{
    struct view turn, item;
    struct entry entry;
    enum err error = OK;
    for (uint64_t bytes = 0; error == OK && bytes < MAX(l->source->window_bytes, WINDOW_BYTES_MIN);
         bytes += entry.bytes) {
        error = sorter_next(l->order, &turn, &item);
        if (error != OK || !unpack(item, &entry, sizeof(entry))) {
            return error != OK ? error : ERR_IO;
        }
        const uint64_t place = htobe64(entry.place);
        error = sorter_add(places, view_of(&place, sizeof(place)), turn);
    }
    return error;
}

static enum err read_window(struct load *l, struct sorter *places, struct sorter *rows)
{
    struct buffer encoded = {0};
    struct view key, item;
    enum err error = OK;
    while (error == OK && (error = sorter_next(places, &key, &item)) == OK) {
        struct key_value pair;
        struct turn turn;
        uint64_t place = 0;
        bool is_whole = unpack(key, &place, sizeof(place)) && unpack(item, &turn, sizeof(turn));
        error = is_whole ? l->source->read(l->source->context, be64toh(place), &pair, l->problem) : ERR_IO;
        if (error != OK) {
            ASSERT(error != ERR_NOT_FOUND);
            break;
        }
        const struct kv_history row = {.change = be64toh(turn.change),
                                       .key = pair.key,
                                       .value = pair.value,
                                       .create_revision = pair.create_revision,
                                       .version = pair.version,
                                       .lease = pair.lease};
        ASSERT(change_revision(row.change) == pair.mod_revision);
        encoded.size = 0;
        transfer_row_encode(&row, &encoded);
        error = sorter_add(rows, item, view_of(encoded.data, encoded.size));
    }
    buffer_free(&encoded);
    return error == ERR_NOT_FOUND ? OK : error;
}

static enum err send_window(struct load *l, struct sorter *rows)
{
    struct view key, row;
    struct turn turn;
    enum err error = OK;
    while (error == OK && (error = sorter_next(rows, &key, &row)) == OK) {
        error = unpack(key, &turn, sizeof(turn)) ? load_sender_add(l->sender, be64toh(turn.partition),
                                                                   be64toh(turn.round), be64toh(turn.change), row)
                                                 : ERR_IO;
    }
    return error == ERR_NOT_FOUND ? OK : error;
}

static enum err send_all(struct load *l)
{
    enum err error = OK;
    for (bool is_last = false; error == OK && !is_last;) {
        struct sorter *places = sorter_with(ORDER_SORT_BYTES), *rows = sorter_with(WINDOW_SORT_BYTES);
        error = choose_window(l, places);
        is_last = error == ERR_NOT_FOUND;
        if (error == OK || is_last) {
            error = read_window(l, places, rows);
        }
        if (error == OK) {
            error = send_window(l, rows);
        }
        sorter_free(&places);
        sorter_free(&rows);
    }
    return error;
}

/* ---- the whole ----------------------------------------------------------------------------------- */

static enum err run(struct load *l)
{
    enum err error = load_sender_begin(l->sender, &l->map);
    if (error != OK) {
        return error;
    }
    error = l->source->list(l->source->context, l, l->problem);
    if (error != OK) {
        return error;
    }
    load_sender_expect(l->sender, l->all_bytes);
    error = send_all(l);
    return error == OK ? load_sender_end(l->sender) : error;
}

enum err load_run(const struct cli_arguments *arguments, const struct load_source *source, struct problem *problem)
{
    struct load *l = mem_zalloc(sizeof(*l));
    l->source = source;
    l->problem = problem;
    l->sender = load_sender_create(arguments, source->revision, problem);
    l->order = sorter_with(ORDER_SORT_BYTES);
    problem->text[0] = '\0';
    enum err error = run(l);
    if (error != OK && problem->text[0] == '\0') {
        problem_set(problem, "a temporary file in %s cannot be used: %s; set TMPDIR to another directory",
                    scratch_parent(), err_text(error));
    }
    load_sender_free(&l->sender);
    sorter_free(&l->order);
    partition_map_free(&l->map);
    mem_free(l);
    return error;
}

/* ---- what the cluster awaits --------------------------------------------------------------------- */

static const struct cli_policy quietly = {.repeat = REPEAT_IF_UNAVAILABLE, .quiet = true};

enum err load_awaited(const struct cli_arguments *arguments, struct awaited *out, struct problem *problem)
{
    struct cli_session session = {.arguments = arguments};
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    enum err error = OK;
    *out = (struct awaited){0};
    if (cli_call(&session, METHOD_GET_PARTITIONS, NULL, quietly, &response) != CLI_OK) {
        error = cli_session_error(&session, problem);
    } else if ((error = rpc_partitions_map(response, &out->map)) != OK) {
        problem_set(problem, "the partitions cannot be listed: %s; a restore needs the root role", err_text(error));
    } else if (response->header != NULL) {
        out->cluster_id = response->header->cluster_id;
    }
    for (size_t i = 0; i < out->map.count && out->revision == 0; i++) {
        out->revision = out->map.items[i].awaited_revision;
    }
    cli_free(response);
    cli_session_close(&session);
    return error;
}

static enum err ask_origin(const struct cli_arguments *arguments, struct backup_origin *out, struct problem *problem)
{
    struct cli_session session = {.arguments = arguments};
    Holdfast__V1__GetBackupStateResponse *state = NULL;
    struct cli_policy policy = quietly;
    enum err error = OK;
    policy.waits_for_leader = true;
    if (cli_call(&session, METHOD_GET_BACKUP_STATE, NULL, policy, &state) != CLI_OK) {
        error = cli_session_error(&session, problem);
    } else if (state->origin != NULL) {
        *out = (struct backup_origin){.cluster_id = state->origin->cluster_id,
                                      .revision = state->origin->revision,
                                      .archive_end = state->origin->archive_end};
    }
    cli_free(state);
    cli_session_close(&session);
    return error;
}

bool load_awaits_restore(const struct cli_arguments *arguments, const struct config *config,
                         struct cli_arguments *to_node, struct awaited *out)
{
    struct problem problem = {""};
    *out = (struct awaited){0};
    *to_node = *arguments;
    to_node->node_config = arguments->file != NULL ? arguments->file : CLI_CONFIG_DEFAULT;
    to_node->credentials = NULL;
    if (arguments->credentials != NULL) { /* a prompt or a pipe gives the password only once */
        to_node->password = credentials_password(arguments->credentials);
    }
    const char *root_file = config->auth.root_password_file;
    if (to_node->user == NULL && to_node->cert_file == NULL && access(root_file, R_OK) == 0) {
        to_node->user = "root";
        to_node->password_file = root_file;
    }
    if (credentials_load(to_node) != CLI_OK) {
        return false;
    }
    enum err error = load_awaited(to_node, out, &problem);
    if (error == OK && out->revision != 0) {
        error = ask_origin(to_node, &out->origin, &problem);
    }
    if (error != OK) {
        fprintf(stderr, "holdfastctl: cannot tell whether the running node awaits this backup: %s\n", problem.text);
    } else if (out->revision == 0) {
        fprintf(stderr, "holdfastctl: the running cluster awaits no backup, so there is nothing left to load\n");
    }
    return error == OK && out->revision != 0;
}

void load_print(const struct cli_arguments *arguments, const struct awaited *awaited, const char *name, bool is_done)
{
    size_t count = 0;
    for (size_t i = 0; i < awaited->map.count; i++) {
        count += awaited->map.items[i].awaited_revision != 0;
    }
    if (arguments->output == OUTPUT_JSON && (is_done || arguments->plan)) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_id(&l, "cluster_id", NULL, awaited->cluster_id);
        listing_value(&l, "backup_revision", NULL, "%" PRId64, awaited->revision);
        listing_value(&l, "loaded_partitions", NULL, "%zu", count);
        listing_flag(&l, "done", NULL, is_done);
        listing_end(&l);
    } else if (is_done) {
        printf("done           all partitions serve their keys\n");
    } else if (arguments->output != OUTPUT_JSON) {
        printf("loads          %zu of %zu partitions of the running cluster %016" PRIx64 " from %s, revision %" PRId64
               "\n",
               count, awaited->map.count, awaited->cluster_id, name, awaited->revision);
        if (arguments->plan) {
            printf("next           Nothing was changed. Rerun without --plan to load them\n");
        }
        (void)fflush(stdout);
    }
}
