/* SPDX-License-Identifier: Apache-2.0 */
/* auth_report.c: see auth_report.h. */
#include "auth_report.h"

#include "apply_reads.h"

void auth_report_all(const struct kv *kv, const struct node_actors *links)
{
    if (kv_load_error(kv) != OK) { /* Without this check, the client actors would get no users and allow every call. */
        apply_fail(kv, links, kv_load_error(kv), "load");
    }
    for (size_t i = 0; links->group == GROUP_DEFAULT && i < links->checking_count; i++) {
        struct client_auth *m = MSG_NEW(struct client_auth, CLIENT_AUTH, release_client_auth);
        m->all = auth_copy(kv_auth(kv));
        ACTOR_SEND(links->clients[i], m);
    }
}

void auth_report_change(const struct kv *kv, const struct entry *e, const struct node_actors *links)
{
    struct command command;
    enum err error = command_decode(command_innermost(e->data), &command);
    ASSERT(error == OK && (command.op == COMMAND_AUTH || command.op == COMMAND_RECOVERY));
    if (command.op == COMMAND_RECOVERY) {
        auth_report_all(kv, links);
        return;
    }
    for (size_t i = 0; i < links->checking_count; i++) {
        struct client_auth *m = MSG_NEW(struct client_auth, CLIENT_AUTH, release_client_auth);
        m->change = bytes_copy(command.second);
        ACTOR_SEND(links->clients[i], m);
    }
}
