/* SPDX-License-Identifier: Apache-2.0 */
/* reload.c: see reload.h. */
#include "reload.h"

#include "node/groups/group_links.h"
#include "node/service/audit_actor.h"

#include <string.h>

static void tell_all(const struct node_actors *actors, const struct config *config)
{
    const struct group_actors first = group_actors_of(actors);
    for (size_t i = 0; i < actors->checking_count; i++) {
        reload_tell(actors->clients[i], CLIENT_RELOAD, config);
    }
    reload_tell(actors->multi, CLIENT_RELOAD, config);
    reload_tell(actors->supervisor, SUPERVISOR_RELOAD, config);
    reload_tell_group(&first, config);
    reload_tell(actors->groups, GROUPS_RELOAD, config); /* last, because it tells group 0 its share of the memory */
}

/* Reads the file into *next, and lets the audit actor change its file. After an error nothing has changed. stored_keys
 * gets the names of the keys that the cluster stores, as far as they have changed since the last reload. */
static enum err prepare(const char *path, const struct config *running, uint32_t connections_max,
                        const struct audit *audit, struct config *next, char stored_keys[CONFIG_STORED_KEYS_SIZE],
                        struct problem *problem)
{
    struct config file;
    enum err error = config_load(path, &file, problem);
    if (error != OK) {
        return error;
    }
    config_fit_memory(&file, running->memory.bytes);
    if (file.client_connections_max == connections_max) {
        file.client_connections_max = running->client_connections_max;
    }
    error = config_reload(path, running, &file, next, problem);
    const char *log = next->auth.audit_log;
    if (error == OK && log[0] != '\0' && strcmp(log, running->auth.audit_log) != 0) {
        error = audit_open(audit, log, path, problem);
    }
    if (error == OK && config_stored_changes(config_declared(running), &file, stored_keys)) {
        file.reloaded = running->reloaded;
        next->reloaded = mem_dup(&file, sizeof(file)); /* it stays until the process ends */
    } else {
        config_free(&file);
    }
    return error;
}

/* These keys belong to the backup service, but the node shows them to `doctor`. */
static bool backups_differ(const struct config_backup *a, const struct config_backup *b)
{
    return strcmp(a->to, b->to) != 0 || strcmp(a->user, b->user) != 0 || strcmp(a->encrypt_to, b->encrypt_to) != 0 ||
           strcmp(a->identity_file, b->identity_file) != 0 || a->full_every_s != b->full_every_s ||
           a->verify_every_s != b->verify_every_s;
}

enum reload_result reload_node(const char *path, struct config *running, uint32_t connections_max,
                               const struct node_actors *actors)
{
    struct problem problem = {""};
    struct config next;
    char stored_keys[CONFIG_STORED_KEYS_SIZE] = "";
    if (prepare(path, running, connections_max, actors->audit, &next, stored_keys, &problem) != OK) {
        log_event(LOG_ERROR, "configuration not reloaded",
                  "reason=\"%s\" next=\"correct the file and reload; no setting has changed\"", problem.text);
        return RELOAD_REFUSED;
    }
    actor_set_log_level(MAX(running->log_level, next.log_level)); /* the lines below show if either level has them */
    size_t changes = config_log_changes(running, &next);
    bool needs_apply = stored_keys[0] != '\0';
    if (changes > 0 || needs_apply || strcmp(running->restart_keys, next.restart_keys) != 0 ||
        backups_differ(&running->backup, &next.backup) || running->auth.metrics_given != next.auth.metrics_given) {
        tell_all(actors, &next);
    }
    *running = next;
    bool waits = next.restart_keys[0] != '\0';
    if (waits) {
        log_event(LOG_WARNING, "some keys need a restart", "keys=\"%s\" next=\"restart the nodes one at a time\"",
                  next.restart_keys);
    }
    if (needs_apply) {
        log_event(LOG_WARNING, "the cluster stores some changed keys",
                  "keys=\"%s\" reason=\"only a node that has no cluster yet takes them from its file, at its start\" "
                  "next=\"run holdfastctl cluster apply -f FILE once; holdfastctl doctor shows what still differs\"",
                  stored_keys);
    }
    log_event(LOG_NOTICE, "configuration reloaded", "file=\"%s\" changes=%zu", path, changes);
    actor_set_log_level(next.log_level);
    if (needs_apply) {
        return waits ? RELOAD_NEEDS_BOTH : RELOAD_NEEDS_APPLY;
    }
    return waits ? RELOAD_NEEDS_RESTART : RELOAD_DONE;
}
