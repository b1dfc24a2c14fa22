/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_backup.c: see rpc_backup.h. */
#include "rpc_backup.h"

#include "stamp.h"
#include "text.h"

#include <string.h>

/* ---- requests ------------------------------------------------------------------------------------- */

enum err rpc_get_times_decode(struct view in, struct query *out)
{
    enum err error = OK;
    Holdfast__V1__GetTimesRequest *request =
        rpc_unpack(&holdfast__v1__get_times_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    *out = (struct query){
        .kind = QUERY_TIMES,
        .revision = request->after_revision,
        .limit = request->limit == 0 || request->limit > RPC_TIME_MARKS_MAX ? RPC_TIME_MARKS_MAX : request->limit,
        .at_ms = request->at_ms,
        .serializable = request->serializable,
    };
    rpc_unpacked_free(request);
    return OK;
}

enum err rpc_get_backup_state_decode(struct view in, struct query *out)
{
    enum err error = OK;
    Holdfast__V1__GetBackupStateRequest *request =
        rpc_unpack(&holdfast__v1__get_backup_state_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    *out = (struct query){.kind = QUERY_BACKUP_STATE, .known_digest = request->known_digest};
    rpc_unpacked_free(request);
    return OK;
}

enum err rpc_export_keys_decode(struct view in, int64_t *revision, uint64_t *bytes_per_second)
{
    enum err error = OK;
    Holdfast__V1__ExportKeysRequest *request =
        rpc_unpack(&holdfast__v1__export_keys_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    *revision = request->revision;
    *bytes_per_second = request->bytes_per_second;
    rpc_unpacked_free(request);
    return *revision > 0 ? OK : ERR_INVALID;
}

enum err rpc_exported_keys_decode(struct view in, struct result *pairs)
{
    Etcdserverpb__RangeStreamResponse *response = etcdserverpb__range_stream_response__unpack(NULL, in.size, in.data);
    if (response == NULL) {
        return ERR_MALFORMED;
    }
    for (size_t i = 0; response->range_response != NULL && i < response->range_response->n_kvs; i++) {
        const Mvccpb__KeyValue *kv = response->range_response->kvs[i];
        const struct key_value pair = {.key = view_of(kv->key.data, kv->key.len),
                                       .value = view_of(kv->value.data, kv->value.len),
                                       .create_revision = kv->create_revision,
                                       .mod_revision = kv->mod_revision,
                                       .version = kv->version,
                                       .lease = kv->lease};
        result_add(pairs, &pair, false);
    }
    etcdserverpb__range_stream_response__free_unpacked(response, NULL);
    return OK;
}

static bool copy_text(const char *text, char *out, size_t size_max)
{
    struct view view = view_of_text(text);
    if (view.size > size_max || !utf8_valid(view)) {
        return false;
    }
    memcpy(out, text, view.size + 1);
    return true;
}

static bool copy_report(const Holdfast__V1__BackupReport *in, struct backup_report *out)
{
    if (in->archived_ms < 0 || in->archived_ms >= STAMP_ERA_MS || in->archived_era < 0 ||
        in->archived_era >= stamp_era(STAMP_MAX)) {
        return false;
    }
    out->archived_revision = in->archived_revision;
    out->archived_ms = stamp_join(in->archived_era, in->archived_ms);
    out->archived_digest = in->archived_digest;
    out->hold_revision = in->hold_revision;
    out->full_copy_ms = in->full_copy_ms;
    out->verified_ms = in->verified_ms;
    return in->archived_revision >= 0 && in->hold_revision >= 0 && in->full_copy_ms >= 0 && in->verified_ms >= 0 &&
           copy_text(in->node, out->node, BACKUP_NODE_MAX) && copy_text(in->problem, out->problem, BACKUP_PROBLEM_MAX);
}

enum err rpc_report_backup_decode(struct view in, struct report_request *out)
{
    enum err error = OK;
    Holdfast__V1__ReportBackupRequest *request =
        rpc_unpack(&holdfast__v1__report_backup_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    *out = (struct report_request){.service_id = request->verification ? BACKUP_NO_SERVICE : request->service_id,
                                   .cluster_id = request->cluster_id,
                                   .resign = request->resign,
                                   .idle = request->idle,
                                   .call.has_report = request->report != NULL};
    bool has_caller = request->verification || request->service_id != BACKUP_NO_SERVICE;
    bool valid =
        has_caller != request->idle && (request->report == NULL || copy_report(request->report, &out->call.report));
    rpc_unpacked_free(request);
    return valid ? OK : ERR_INVALID;
}

/* ---- responses ------------------------------------------------------------------------------------ */

uint8_t *rpc_get_times_encode(const struct response_header *header, const struct result *result, int64_t now_ms,
                              size_t *size)
{
    struct view message = result_message(result);
    struct reader in = {.data = message.data, .size = message.size};
    size_t count = message.size / (2 * sizeof(int64_t) + sizeof(uint8_t));
    Holdfast__V1__TimeMark *marks = mem_alloc((count + 1) * sizeof(*marks));
    Holdfast__V1__TimeMark **list = mem_alloc((count + 1) * sizeof(Holdfast__V1__TimeMark *));
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__GetTimesResponse response;
    holdfast__v1__get_times_response__init(&response);
    for (size_t i = 0; i < count; i++) {
        holdfast__v1__time_mark__init(list[i] = &marks[i]);
        marks[i].revision = (int64_t)reader_u64(&in);
        marks[i].time_ms = (int64_t)reader_u64(&in);
        marks[i].jump = reader_u8(&in);
    }
    response.header = &head;
    response.oldest = count > 0 ? list[0] : NULL;
    if (count > 0 && result->succeeded) {
        response.marks = list + 1;
        response.n_marks = count - 1;
    } else if (count > 0) {
        response.nearest = list + 1;
        response.n_nearest = count - 1;
    }
    response.more = result->more;
    response.now_ms = now_ms;
    uint8_t *out = rpc_pack(&response.base, 0, size);
    mem_free(list);
    mem_free(marks);
    return out;
}

/* The structs of protobuf-c have no pointers to constant bytes. So the bytes are first copied to *room. */
static ProtobufCBinaryData binary_of(struct view bytes, uint8_t **room)
{
    ProtobufCBinaryData out = {.len = bytes.size, .data = *room};
    (void)view_put(room, bytes);
    return out;
}

uint8_t *rpc_get_backup_state_encode(const struct response_header *header, const struct result *result, int64_t now_ms,
                                     size_t *size)
{
    struct backup_cluster cluster;
    enum err error = backup_cluster_decode(result_message(result), &cluster);
    ASSERT(error == OK); /* group 0 of this node has answered */
    Holdfast__V1__Origin origin = HOLDFAST__V1__ORIGIN__INIT;
    Holdfast__V1__SystemRow *rows = mem_alloc(result->kv_count * sizeof(*rows));
    uint8_t *bytes = mem_alloc(result->bytes + 1);
    uint8_t *room = bytes;
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__GetBackupStateResponse response;
    holdfast__v1__get_backup_state_response__init(&response);
    response.header = &head;
    response.revision = result->revision;
    response.now_ms = now_ms;
    response.digest = result->digest;
    response.feature_level = cluster.feature_level;
    origin.cluster_id = cluster.origin.cluster_id;
    origin.revision = cluster.origin.revision;
    origin.archive_end = cluster.origin.archive_end;
    response.origin = origin.cluster_id != 0 ? &origin : NULL;
    response.n_rows = result->kv_count - 1; /* the first pair is the message */
    response.rows = mem_alloc(result->kv_count * sizeof(Holdfast__V1__SystemRow *));
    for (size_t i = 0; i < response.n_rows; i++) {
        holdfast__v1__system_row__init(response.rows[i] = &rows[i]);
        rows[i].name = binary_of(result->kvs[i + 1].key, &room);
        rows[i].value = binary_of(result->kvs[i + 1].value, &room);
    }
    response.n_lease_ids = response.n_lease_ttls_s = result->lease_count;
    response.lease_ids = mem_alloc((2 * result->lease_count + 1) * sizeof(int64_t));
    response.lease_ttls_s = response.lease_ids + result->lease_count;
    for (size_t i = 0; i < result->lease_count; i++) {
        response.lease_ids[i] = result->leases[i].id;
        response.lease_ttls_s[i] = result->leases[i].granted_ttl_s;
    }
    uint8_t *out = rpc_pack(&response.base, 0, size);
    mem_free(response.lease_ids);
    mem_free(response.rows);
    mem_free(bytes);
    mem_free(rows);
    return out;
}

static Holdfast__V1__BackupReport *report_of(const struct backup_report *report, struct rpc_backup *room)
{
    Holdfast__V1__BackupReport *out = &room->report;
    room->texts = *report;
    holdfast__v1__backup_report__init(out);
    out->node = room->texts.node;
    out->archived_revision = report->archived_revision;
    out->archived_ms = stamp_time_ms(report->archived_ms);
    out->archived_era = stamp_era(report->archived_ms);
    out->archived_digest = report->archived_digest;
    out->hold_revision = report->hold_revision;
    out->full_copy_ms = report->full_copy_ms;
    out->verified_ms = report->verified_ms;
    out->problem = room->texts.problem;
    return out;
}

uint8_t *rpc_report_backup_encode(const struct response_header *header, const struct result *result, size_t *size)
{
    struct backup_status status;
    struct rpc_backup room;
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__ReportBackupResponse response = HOLDFAST__V1__REPORT_BACKUP_RESPONSE__INIT;
    response.header = &head;
    response.active = result->succeeded;
    if (backup_status_decode(result_message(result), &status) == OK && status.last.has_report) {
        response.report = report_of(&status.last.report, &room);
    }
    return rpc_pack(&response.base, 0, size);
}

Holdfast__V1__Backup *rpc_backup_of(const struct backup_call *last, const struct backup_ages *ages,
                                    struct rpc_backup *room)
{
    Holdfast__V1__Backup *out = &room->backup;
    if (!last->has_report) {
        return NULL;
    }
    holdfast__v1__backup__init(out);
    out->report = report_of(&last->report, room);
    out->vacant = ages->vacant;
    out->silent_ms = ages->silent_ms;
    out->unarchived_ms = ages->unarchived_ms;
    out->verified_ago_ms = ages->verified_ago_ms;
    out->uncopied_ms = ages->uncopied_ms;
    out->unverified_ms = ages->unverified_ms;
    out->verification_failed = ages->verification_failed;
    return out;
}
