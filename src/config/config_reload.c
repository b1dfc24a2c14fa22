/* SPDX-License-Identifier: Apache-2.0 */
/* config_reload.c: compares the configuration of a running node with its file, by the column `change` of
 * config_table.h. */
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

/* Adds the key to a list with commas. */
static void note_key(char *list, size_t size, const struct config_key *key)
{
    char name[CONFIG_KEY_NAME_SIZE];
    size_t used = strlen(list);
    (void)snprintf(list + used, size - used, "%s%s", used > 0 ? ", " : "",
                   config_is_list(key->group) ? key->group : config_key_name(key, name, sizeof(name)));
}

static void note_restart(struct config *c, const struct config_key *key)
{
    note_key(c->restart_keys, sizeof(c->restart_keys), key);
}

/* A list counts as one key, for which its first row stands. */
static bool repeats_list(size_t row)
{
    return row > 0 && config_is_list(config_keys[row].group) &&
           strcmp(config_keys[row].group, config_keys[row - 1].group) == 0;
}

static bool is_members(const struct config_key *key)
{
    return strcmp(key->group, CONFIG_MEMBERS) == 0;
}

/* Whether `after` lists a member that `before` does not. with_peers: at that peer address. */
static bool adds_member(const struct config *before, const struct config *after, bool with_peers)
{
    for (size_t i = 0; i < after->member_count; i++) {
        size_t at = config_member_find(before, after->members[i].name);
        if (at == SIZE_MAX || (with_peers && strcmp(before->members[at].peer, after->members[i].peer) != 0)) {
            return true;
        }
    }
    return false;
}

/* Whether a change of `members` needs a restart. A node reads its own entry only at its start. It also keeps the list
 * of names from its start. That list matters in two cases: the node admits only declared members, or the new file has
 * no other way to find the cluster. */
static bool members_need_restart(const struct config *running, const struct config *file)
{
    const struct config_member *was = &running->members[running->node_index], *is = &file->members[file->node_index];
    bool own_differs = strcmp(was->peer, is->peer) != 0 || strcmp(was->client, is->client) != 0 ||
                       strcmp(was->zone, is->zone) != 0 || was->leader_priority != is->leader_priority;
    bool names_count = running->admit_declared || (config_finds_others(running) && !config_finds_others(file));
    return own_differs || (names_count && (adds_member(running, file, false) || adds_member(file, running, false)));
}

static bool stored_value_differs(const struct config_key *key, const struct config *before, const struct config *after)
{
    if (is_members(key)) { /* the other keys of an entry are those that its node announces */
        return !after->unlisted && (adds_member(before, after, true) || adds_member(after, before, true));
    }
    bool is_removal = !config_is_list(key->group) && key->offset == offsetof(struct config, remove_after_s);
    bool is_heal = !config_is_list(key->group) && key->offset == offsetof(struct config, heal_after_s);
    return differs(key, before, after) || (is_removal && before->remove_after_given != after->remove_after_given) ||
           (is_heal && before->heal_after_given != after->heal_after_given);
}

bool config_stored_changes(const struct config *before, const struct config *after, char out[CONFIG_STORED_KEYS_SIZE])
{
    out[0] = '\0';
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (key->change == CONFIG_CLUSTER && !repeats_list(i) && stored_value_differs(key, before, after)) {
            note_key(out, CONFIG_STORED_KEYS_SIZE, key);
        }
    }
    return out[0] != '\0';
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
    out->backup = file->backup; /* for the service, except for the two settings of the node's first start */
    memcpy(out->backup.restore_from, running->backup.restore_from, sizeof(out->backup.restore_from));
    memcpy(out->backup.restore_at, running->backup.restore_at, sizeof(out->backup.restore_at));
    out->auth.metrics_given = file->auth.metrics_given;
    out->restart_keys[0] = '\0';
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        bool waits = is_members(key) ? members_need_restart(running, file)
                                     : key->change == CONFIG_RESTART && differs(key, running, file);
        if (waits && !repeats_list(i)) {
            note_restart(out, key);
        }
    }
    /*
     * An empty node that lists only itself and has `join` waits for a cluster. Its new file may list all members in
     * place of `join`. With the old list and without `join`, it would create a cluster alone. So a change that removes
     * the last way to join takes effect only at the restart, too.
     */
    char stored[CONFIG_STORED_KEYS_SIZE];
    bool keeps_joining =
        (out->restart_keys[0] != '\0' || config_stored_changes(running, file, stored)) && !config_finds_others(file);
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
        problem_set(problem, "%s. The node keeps the old value of the first setting until it restarts", why.text);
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
