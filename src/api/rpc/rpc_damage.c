/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_damage.c: see rpc_damage.h. */
#include "rpc_damage.h"

#include <string.h>

_Static_assert((int)HOLDFAST__V1__CONDITION__CONDITION_STUCK == (int)CONDITION_STUCK, "both enums have one order");

enum err rpc_check_decode(struct view in, bool *start)
{
    enum err error = OK;
    Holdfast__V1__CheckRequest *request =
        rpc_unpack(&holdfast__v1__check_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    *start = request->start;
    rpc_unpacked_free(request);
    return OK;
}

Holdfast__V1__Alarm **rpc_alarms_of(const struct alarms *alarms, struct rpc_alarms *room)
{
    for (size_t i = 0; i < alarms->count; i++) {
        Holdfast__V1__Alarm *out = room->list[i] = &room->items[i];
        holdfast__v1__alarm__init(out);
        out->member_id = alarms->items[i].member;
        out->condition = (Holdfast__V1__Condition)alarms->items[i].condition;
        out->group = alarms->items[i].group;
    }
    return room->list;
}

struct replica_room {
    Holdfast__V1__ReplicaCheck message;
    char reason[DAMAGE_TEXT_MAX];
};

static Holdfast__V1__ReplicaCheck *replica_of(const struct replica_check *c, uint64_t now_us, struct replica_room *room)
{
    Holdfast__V1__ReplicaCheck *out = &room->message;
    holdfast__v1__replica_check__init(out);
    out->group = c->group;
    out->condition = (Holdfast__V1__Condition)c->condition;
    out->reason = memcpy(room->reason, c->reason, sizeof(room->reason));
    out->repairs = c->repairs;
    out->busy = c->scan_is_asked || c->hash_is_asked;
    out->scan_permille = c->scan_permille;
    out->scanned_ago_ms = c->scanned_us != 0 ? (MAX(now_us, c->scanned_us) - c->scanned_us) / 1000 + 1 : 0;
    out->scan_failed = c->scan_failed;
    out->has_checksums = c->has_checksums;
    out->members = c->members;
    out->members_equal = c->hashes_equal;
    out->members_other = c->hashes_other;
    return out;
}

uint8_t *rpc_check_encode(const struct response_header *header, const struct node_metrics *metrics,
                          const struct alarms *alarms, uint64_t now_us, size_t *size)
{
    struct replica_room *rooms = mem_alloc((metrics->check_count + 1) * sizeof(*rooms));
    Holdfast__V1__ReplicaCheck *replicas[METRICS_GROUPS_MAX];
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__CheckResponse response = HOLDFAST__V1__CHECK_RESPONSE__INIT;
    struct rpc_alarms room;
    response.header = &head;
    response.replicas = replicas;
    response.n_replicas = MIN(metrics->check_count, ARRAY_COUNT(replicas));
    for (size_t i = 0; i < response.n_replicas; i++) {
        replicas[i] = replica_of(&metrics->checks[i], now_us, &rooms[i]);
    }
    response.alarms = rpc_alarms_of(alarms, &room);
    response.n_alarms = alarms->count;
    uint8_t *message = rpc_pack(&response.base, 0, size);
    mem_free(rooms);
    return message;
}

uint8_t *rpc_alarm_encode(const struct response_header *header, const struct alarms *alarms, size_t *size)
{
    Etcdserverpb__AlarmMember items[MEMBERS_MAX], *list[MEMBERS_MAX];
    Etcdserverpb__ResponseHeader head = rpc_header(header);
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    for (size_t i = 0; i < alarms->count; i++) {
        list[i] = &items[i];
        etcdserverpb__alarm_member__init(list[i]);
        list[i]->memberid = alarms->items[i].member;
        list[i]->alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    }
    response.header = &head;
    response.alarms = list;
    response.n_alarms = alarms->count;
    return rpc_pack(&response.base, 0, size);
}
