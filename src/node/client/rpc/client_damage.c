/* SPDX-License-Identifier: Apache-2.0 */
/* client_damage.c: tells clients about damaged replicas (damage.h): in words, as etcd's Alarm, and as Check of
 * holdfast.v1.Cluster. */
#include "client_methods.h"

#include "api/rpc/rpc_admin.h"
#include "api/rpc/rpc_damage.h"

#include <stdio.h>

/* ---- in words ------------------------------------------------------------------------------------- */

const struct alarm *client_own_alarm(const struct client_actor *a)
{
    const struct alarm *first = &a->state.alarms.items[0];
    return a->state.alarms.count > 0 && first->member == a->state.member_id ? first : NULL;
}

void client_damage_text(const struct client_actor *a, char out[ALARMS_TEXT_MAX])
{
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < a->state.alarms.count; i++) {
        const struct alarm *alarm = &a->state.alarms.items[i];
        int at = configuration_find(&a->state.configuration, alarm->member);
        if (used + MEMBER_NAME_MAX + 2 * DAMAGE_TEXT_MAX >= ALARMS_TEXT_MAX) {
            (void)snprintf(out + used, ALARMS_TEXT_MAX - used, "; and %zu more", a->state.alarms.count - i);
            return;
        }
        used += (size_t)snprintf(out + used, ALARMS_TEXT_MAX - used, "%sthe replica of group %" PRIu32 " at %s %s",
                                 used > 0 ? "; " : "", alarm->group,
                                 at >= 0 ? a->state.configuration.members[at].name : "this node",
                                 condition_text((enum condition)alarm->condition));
    }
}

/* ---- Alarm ---------------------------------------------------------------------------------------- */

static void alarm_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct rpc_error error;
    call->state = mem_zalloc(sizeof(bool));
    if (rpc_alarm_decode(message, call->state, &error)) {
        call_status(a, call); /* for the revision in the header */
    } else {
        call_fail(a, call, error);
    }
}

static void alarm_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    const bool *lists = call->state;
    struct response_header header = call_header(a, status->revision);
    size_t size = 0;
    uint8_t *message = rpc_alarm_encode(&header, *lists ? &a->state.alarms : &(struct alarms){0}, &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_alarm_ops = {.message = alarm_message, .status = alarm_status, .closed = call_free_state};

/* ---- Check ---------------------------------------------------------------------------------------- */

static void check_message(struct client_actor *a, struct client_call *call, struct view message)
{
    bool start = false;
    enum err error = rpc_check_decode(message, &start);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_checks(a, call, start);
}

static void check_metrics(struct client_actor *a, struct client_call *call, const struct node_metrics *metrics)
{
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    uint8_t *message = rpc_check_encode(&header, metrics, &a->state.alarms, a->now_us, &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_check_ops = {.message = check_message, .metrics = check_metrics};
