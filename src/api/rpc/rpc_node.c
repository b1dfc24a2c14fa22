/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_node.c: see rpc_node.h.
 */
#include "rpc_node.h"

#include "health.pb-c.h"
#include "proto.h"
#include "rpc_answer.h"
#include "api/version.h"

#include <stdio.h>

/* ---- requests ------------------------------------------------------------------------------------- */

/* Decoded in place: protobuf-c would allocate forty times the size of each unknown field. */
enum err rpc_status_decode(struct view in)
{
    struct proto_reader r = proto_reader_of(in);
    while (proto_next(&r)) {}
    return r.failed ? ERR_MALFORMED : OK;
}

enum err rpc_health_decode(struct view in, bool *known)
{
    enum { HEALTH_SERVICE = 1 };
    struct proto_reader r = proto_reader_of(in);
    struct view service = {0};
    while (proto_next(&r)) {
        if (r.field == HEALTH_SERVICE) {
            service = proto_bytes(&r);
        }
    }
    if (r.failed) {
        return ERR_MALFORMED;
    }
    *known = service.size == 0;
    return OK;
}

/* ---- responses ------------------------------------------------------------------------------------ */

uint8_t *rpc_status_encode(const struct response_header *header, const struct status_facts *facts, size_t prefix_size,
                           size_t *size)
{
    /* protobuf-c has char * fields, but only reads them */
    char server[] = API_VERSION_SERVER;
    char storage[] = API_VERSION_STORAGE;
    char no_leader[] = "etcdserver: no leader";
    char no_space[] = "etcdserver: mvcc: database space exceeded";
    char disk_hangs[] = "holdfast: the disk of this member hangs";
    char corrupt[MEMBERS_MAX][sizeof("memberID:18446744073709551615 alarm:CORRUPT ")];
    char *errors[3 + MEMBERS_MAX];

    Etcdserverpb__ResponseHeader head = rpc_header(header);
    Etcdserverpb__DowngradeInfo downgrade;
    Etcdserverpb__StatusResponse response;
    etcdserverpb__downgrade_info__init(&downgrade);
    etcdserverpb__status_response__init(&response);
    response.header = &head;
    response.version = server;
    response.dbsize = (int64_t)facts->db_file_bytes;
    response.leader = facts->leader;
    response.raftindex = facts->commit_index;
    response.raftterm = facts->term;
    response.raftappliedindex = facts->applied_index;
    response.errors = errors;
    if (facts->leader == 0) {
        errors[response.n_errors++] = no_leader;
    }
    if (facts->low_space) {
        errors[response.n_errors++] = no_space;
    }
    if (facts->disk_hangs) {
        errors[response.n_errors++] = disk_hangs;
    }
    for (size_t i = 0; facts->alarms != NULL && i < facts->alarms->count; i++) {
        (void)snprintf(corrupt[i], sizeof(corrupt[i]), "memberID:%" PRIu64 " alarm:CORRUPT ",
                       facts->alarms->items[i].member);
        errors[response.n_errors++] = corrupt[i];
    }
    response.dbsizeinuse = (int64_t)facts->db_used_bytes;
    response.islearner = facts->is_learner;
    response.storageversion = storage;
    response.dbsizequota = API_QUOTA_BYTES;
    response.downgradeinfo = &downgrade;
    return rpc_pack(&response.base, prefix_size, size);
}

void rpc_health_write(enum health health, uint8_t out[RPC_HEALTH_BYTES])
{
    ASSERT(health != HEALTH_UNKNOWN); /* zero would not be written */
    out[0] = 1 << 3;
    out[1] = (uint8_t)health;
}
