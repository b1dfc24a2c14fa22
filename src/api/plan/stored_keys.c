/* SPDX-License-Identifier: Apache-2.0 */
/* stored_keys.c: see stored_keys.h. */
#include "stored_keys.h"

#include "partition_plan.h"
#include "text.h"

#include <stdio.h>
#include <string.h>

#define TEXT_SIZE PARTITION_DIFFERENCE_MAX

/* Each of the following functions returns whether its key differs, and then fills `text`. */

static bool members_differ(const struct config *file, const struct configuration *cluster, char *text)
{
    for (size_t i = 0; !file->unlisted && i < file->member_count; i++) {
        const struct config_member *listed = &file->members[i];
        int at = configuration_find_name(cluster, listed->name);
        if (at < 0 && configuration_find_declared_peer(cluster, listed->peer) < 0) {
            (void)snprintf(text, TEXT_SIZE, "the file lists %s, which is not a member", listed->name);
            return true;
        }
        if (at >= 0 && strcmp(cluster->members[at].peer, listed->peer) != 0) {
            (void)snprintf(text, TEXT_SIZE, "%s has the peer address %.180s in the file, and %.180s in the cluster",
                           listed->name, listed->peer, cluster->members[at].peer);
            return true;
        }
    }
    for (size_t i = 0; config_lists_all_members(file) && i < cluster->count; i++) {
        if (config_member_find(file, cluster->members[i].name) == SIZE_MAX) {
            (void)snprintf(text, TEXT_SIZE, "the file does not list the member %s, so applying it removes that member",
                           cluster->members[i].name);
            return true;
        }
    }
    return false;
}

static bool partitions_differ(const struct config *file, const struct partition_map *map, char *text)
{
    if (file->partitions == NULL || map == NULL) {
        return false;
    }
    if (map->version == 0) {
        (void)snprintf(text, TEXT_SIZE, "the file has partitions, and the cluster has none");
        return true;
    }
    struct partition_map wanted;
    partition_plan_wanted(file, map, &wanted);
    bool differs = partition_map_difference(&wanted, map, text);
    partition_map_free(&wanted);
    return differs;
}

static bool numbers_differ(uint32_t in_file, uint32_t in_cluster, char *text)
{
    (void)snprintf(text, TEXT_SIZE, "the file has %" PRIu32 ", and the cluster has %" PRIu32, in_file, in_cluster);
    return in_file != in_cluster;
}

static bool voters_differ(uint32_t in_file, uint32_t in_cluster, char *text)
{
    static const char *const words[POLICY_VOTERS_MAX + 1] = {"auto", "1", "2", "3", "4", "5", "6", "7"};
    _Static_assert(POLICY_VOTERS_AUTO == 0, "its place among the words");
    if (in_file == CONFIG_VOTERS_LISTED || in_file == in_cluster) {
        return false;
    }
    (void)snprintf(text, TEXT_SIZE, "the file has %s, and the cluster has %s", words[MIN(in_file, POLICY_VOTERS_MAX)],
                   words[MIN(in_cluster, POLICY_VOTERS_MAX)]);
    return true;
}

/* The text of out[*count] is filled already. */
static void keep(const char *key, struct stored_difference *out, size_t *count)
{
    ASSERT(*count < STORED_KEYS_MAX);
    text_copy(out[*count].key, sizeof(out->key), key);
    ++*count;
}

size_t stored_keys_compare(const struct config *running, const struct stored_values *stored,
                           struct stored_difference out[STORED_KEYS_MAX])
{
    const struct config *file = config_declared(running);
    const struct membership_policy *policy = &stored->members->policy;
    size_t count = 0;
    if (stored->members->count == 0) {
        return 0;
    }
    if (members_differ(file, stored->members, out[count].text)) {
        keep("members", out, &count);
    }
    if (partitions_differ(file, stored->map, out[count].text)) {
        keep("partitions", out, &count);
    }
    if (voters_differ(file->voters, policy->voters, out[count].text)) {
        keep("membership.voters", out, &count);
    }
    if (file->heal_after_given && numbers_differ(file->heal_after_s, policy->heal_after_s, out[count].text)) {
        keep("membership.heal_after_s", out, &count);
    }
    if (file->remove_after_given && numbers_differ(file->remove_after_s, policy->remove_after_s, out[count].text)) {
        keep("membership.remove_after_s", out, &count);
    }
    return count;
}

static void take_members(const struct configuration *cluster, struct config *out)
{
    out->member_count = 0;
    for (const struct member *m = cluster->members; m < cluster->members + cluster->count; m++) {
        if (&cluster->members[configuration_find_name(cluster, m->name)] != m) {
            continue; /* another member of this name replaces it */
        }
        struct config_member *listed = &out->members[out->member_count++];
        text_copy(listed->name, sizeof(listed->name), m->name);
        text_copy(listed->peer, sizeof(listed->peer), m->peer);
        text_copy(listed->client, sizeof(listed->client), m->client);
        text_copy(listed->zone, sizeof(listed->zone), m->zone);
        listed->leader_priority = (uint32_t)(LEADER_PRIORITY_DEFAULT + m->preference);
    }
}

void stored_keys_in_use(const struct config *running, const struct stored_values *stored, struct config *out)
{
    const struct configuration *cluster = stored->members;
    char unused[TEXT_SIZE];
    *out = *running;
    if (cluster->count == 0) {
        return;
    }
    if (members_differ(running, cluster, unused)) {
        take_members(cluster, out);
    }
    if (stored->map != NULL) {
        out->partitions = stored->map->version != 0 ? stored->map : NULL;
    }
    /* If the file does not set the number of voters, it stays unset. Such a file never differs from the cluster. */
    out->voters =
        config_declared(running)->voters != CONFIG_VOTERS_LISTED ? cluster->policy.voters : CONFIG_VOTERS_LISTED;
    out->heal_after_s = cluster->policy.heal_after_s;
    out->remove_after_s = cluster->policy.remove_after_s;
}
