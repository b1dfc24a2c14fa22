/* SPDX-License-Identifier: Apache-2.0 */
/* config_reload.c: compares the configuration of a running node with its file, by the column `change` of config_table.h. */
#include "config_internal.h"

#include <stdio.h>
#include <string.h>

static bool differs(const struct config_key *key, const struct config *a, const struct config *b)
{
    struct buffer left = {0}, right = {0};
    config_print_value(key, a, &left);
    config_print_value(key, b, &right);
    bool same = view_equal(view_of(left.data, left.size), view_of(right.data, right.size));
    buffer_free(&left);
    buffer_free(&right);
    return !same;
}

static void note_restart(struct config *c, const struct config_key *key)
{
    char name[CONFIG_KEY_NAME_SIZE];
    size_t used = strlen(c->restart_keys);
    (void)snprintf(c->restart_keys + used, sizeof(c->restart_keys) - used, "%s%s", used > 0 ? ", " : "",
                   config_is_list(key->group) ? key->group : config_key_name(key, name, sizeof(name)));
}

static bool says_where_to_join(const struct config_key *key)
{
    return key->offset == offsetof(struct config, join_words) ||
           key->offset == offsetof(struct config, discovery_srv) ||
           key->offset == offsetof(struct config, discovery_dns);
}

enum err config_reload(const char *path, const struct config *running, const struct config *file, struct config *out,
                       struct problem *problem)
{
    *out = *running;
    out->backup = file->backup;
    out->restart_keys[0] = '\0';
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        bool repeats_list = i > 0 && config_is_list(key->group) && strcmp(key->group, config_keys[i - 1].group) == 0;
        if (key->change == CONFIG_RESTART && !repeats_list && differs(key, running, file)) {
            note_restart(out, key);
        }
    }
    /*
     * An empty node that lists only itself and has `join` waits for a cluster. Its new file may list all members in place of `join`.
     * With the old list and without `join`, it would create a cluster alone. So the last address to join by waits for the restart, too.
     */
    bool keeps_joining = out->restart_keys[0] != '\0' && !config_finds_others(file);
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (key->change != CONFIG_RELOAD || !differs(key, running, file)) {
            continue;
        }
        if (keeps_joining && says_where_to_join(key)) {
            note_restart(out, key);
        } else {
            memcpy((uint8_t *)out + key->offset, (const uint8_t *)file + key->offset, key->size);
        }
    }
    if (!keeps_joining) {
        out->join_count = file->join_count;
        memcpy(out->join, file->join, sizeof(out->join));
    }
    struct problem why;
    unsigned *no_lines = mem_zalloc(config_key_count * sizeof(*no_lines));
    enum err error = config_check_sizes(out, &(struct config_lines){.keys = no_lines},
                                        &(struct config_problem){.path = path, .problem = &why});
    mem_free(no_lines);
    if (error != OK) {
        problem_set(problem, "%s. The node has the old value of the first key until it restarts", why.text);
    }
    return error;
}

size_t config_log_changes(const struct config *before, const struct config *after)
{
    size_t count = 0;
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (key->change == CONFIG_RELOAD && differs(key, before, after)) {
            char name[CONFIG_KEY_NAME_SIZE];
            struct buffer from = {0}, to = {0};
            config_print_value(key, before, &from);
            config_print_value(key, after, &to);
            log_event(LOG_NOTICE, "configuration changed", "key=%s from=%.*s to=%.*s",
                      config_key_name(key, name, sizeof(name)), (int)from.size, (const char *)from.data, (int)to.size,
                      (const char *)to.data);
            buffer_free(&from);
            buffer_free(&to);
            count++;
        }
    }
    return count;
}
