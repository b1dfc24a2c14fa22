/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_doctor.c: see rpc_doctor.h. */
#include "rpc_doctor.h"

#include "api/doctor/doctor.h"
#include "text.h"

#include <string.h>

#define PINNED_BYTES_MIN   (64 << 20)
#define UNPACK_EXTRA_BYTES ((size_t)16 << 20) /* a request has the state of every member and partition */

static uint64_t ago_s(const struct node_metrics *m, uint64_t at_us)
{
    return (MAX(m->now_us, at_us) - at_us) / 1000000;
}

/* For how long a reader has kept SQLite's write-ahead log from being reset. A node learns only from later writes that
 * the reader has left. So a small log does not count: on an idle node it could look pinned for ever. */
static uint64_t pinned_s(const struct db_figures *db)
{
    return db->wal_bytes > PINNED_BYTES_MIN ? db->pinned_us / 1000000 : 0;
}

static void add_checks(const struct node_metrics *m, Holdfast__V1__ExamineResponse *out)
{
    for (size_t i = 0; i < m->check_count; i++) {
        const struct replica_check *c = &m->checks[i];
        out->recent_repairs += c->repaired_us != 0 && ago_s(m, c->repaired_us) < DAY_S;
        out->unscanned_s = MAX(ago_s(m, MAX(c->scanned_us, c->started_us)), out->unscanned_s);
        if (c->members > 1) {
            out->uncompared_s = MAX(ago_s(m, MAX(c->compared_us, c->started_us)), out->uncompared_s);
        }
    }
}

/* *out points into *service. */
static void add_backup_service(struct backup_service *service, Holdfast__V1__ExamineResponse *out)
{
    out->backup_configured = service->configured;
    out->backup_full_every_s = service->full_every_s;
    out->backup_verify_every_s = service->verify_every_s;
    out->backup_lacks_key = service->lacks_key;
    out->backup_service_problem = service->problem;
    out->backup_service_silent_s = service->silent_s;
}

/* Room for the field `differences`. */
struct differences {
    struct stored_difference found[STORED_KEYS_MAX];
    Holdfast__V1__Difference items[STORED_KEYS_MAX], *list[STORED_KEYS_MAX];
};

static void add_differences(const struct config *config, const struct stored_values *stored, struct differences *room,
                            Holdfast__V1__ExamineResponse *out)
{
    out->differences = room->list;
    out->n_differences = stored_keys_compare(config, stored, room->found);
    for (size_t i = 0; i < out->n_differences; i++) {
        Holdfast__V1__Difference *item = room->list[i] = &room->items[i];
        holdfast__v1__difference__init(item);
        item->key = room->found[i].key;
        item->text = room->found[i].text;
    }
}

/* Room for the field `expiring_clients`. */
struct client_certificates {
    struct expiring_clients found;
    Holdfast__V1__ClientCertificate items[EXPIRING_CLIENTS_MAX], *list[EXPIRING_CLIENTS_MAX];
};

static void add_expiring_clients(const struct node_metrics *m, struct client_certificates *room,
                                 Holdfast__V1__ExamineResponse *out)
{
    room->found = m->tls.expiring_clients;
    out->expiring_clients = room->list;
    out->n_expiring_clients = room->found.count;
    out->more_expiring_clients = room->found.more;
    for (size_t i = 0; i < room->found.count; i++) {
        struct expiring_client *client = &room->found.items[i];
        Holdfast__V1__ClientCertificate *item = room->list[i] = &room->items[i];
        holdfast__v1__client_certificate__init(item);
        item->name = (ProtobufCBinaryData){.len = strlen(client->name), .data = (uint8_t *)client->name};
        item->remaining_s = client->remaining_s;
    }
}

/* Room for the field `clones`. */
struct clones {
    char names[MEMBERS_MAX][MEMBER_NAME_MAX + 1], hosts[MEMBERS_MAX][PEER_HOST_MAX + 1];
    Holdfast__V1__Clone items[MEMBERS_MAX], *list[MEMBERS_MAX];
};

static void add_clones(const struct node_metrics *m, struct clones *room, Holdfast__V1__ExamineResponse *out)
{
    out->clones = room->list;
    for (size_t i = 0; i < m->peer_count; i++) {
        if (m->peers[i].clone_host[0] != '\0') {
            Holdfast__V1__Clone *item = room->list[out->n_clones++] = &room->items[i];
            holdfast__v1__clone__init(item);
            item->name = memcpy(room->names[i], m->peers[i].name, sizeof(room->names[i]));
            item->host = memcpy(room->hosts[i], m->peers[i].clone_host, sizeof(room->hosts[i]));
            item->ago_s = m->peers[i].clone_ago_s;
            item->may_have_moved = m->peers[i].clone_may_have_moved;
        }
    }
}

/* Overwrites texts in the rooms that *out points to. */
static void hide_details(Holdfast__V1__ExamineResponse *out)
{
    backup_problem_hide(out->backup_service_problem);
    for (size_t i = 0; i < out->n_expiring_clients; i++) {
        ProtobufCBinaryData *name = &out->expiring_clients[i]->name;
        name->len = strlen(EXPIRING_CLIENT_HIDDEN);
        memcpy(name->data, EXPIRING_CLIENT_HIDDEN, sizeof(EXPIRING_CLIENT_HIDDEN));
    }
    for (size_t i = 0; i < out->n_differences; i++) {
        if (strcmp(out->differences[i]->key, "partitions") == 0) {
            text_copy(out->differences[i]->text, PARTITION_DIFFERENCE_MAX, "details are hidden from this user");
        }
    }
}

uint8_t *rpc_examine_encode(struct view cluster, const struct node_metrics *metrics,
                            const struct process_metrics *process, const struct config *config,
                            const struct stored_values *stored, const struct auth *auth, bool sees_all, size_t *size)
{
    struct config_setting shared[CONFIG_SHARED_MAX];
    Holdfast__V1__Setting settings[CONFIG_SHARED_MAX], *list[CONFIG_SHARED_MAX];
    char at_risk[sizeof(metrics->outlook.first_at_risk)], restart_keys[sizeof(config->restart_keys)];
    Holdfast__V1__ExamineResponse out;
    holdfast__v1__examine_response__init(&out);
    out.cluster = holdfast__v1__get_cluster_response__unpack(NULL, cluster.size, cluster.data);
    ASSERT(out.cluster != NULL);
    out.header = out.cluster->header;
    out.now_ms = (int64_t)((metrics->now_us + metrics->wall_offset_us) / 1000);
    out.groups_at_risk = (uint32_t)metrics->outlook.at_risk_count;
    out.first_at_risk = memcpy(at_risk, metrics->outlook.first_at_risk, sizeof(at_risk));
    out.recent_leader_changes = metrics->recent_leader_changes;
    out.free_bytes = metrics->space.free_bytes;
    out.wanted_bytes = metrics_wanted_bytes(metrics);
    out.low_space = metrics->space.low;
    out.lacks_inodes = space_lacks_inodes(&metrics->space);
    out.at_connection_limit = metrics->clients.at_connection_limit;
    out.writes_refused = metrics->raft.cluster_low_space;
    out.permissions_not_enforced = auth != NULL && !auth->enabled && auth->users.count + auth->roles.count > 0;
    out.clients_open = config->exposure.clients && auth != NULL && !auth->enabled;
    out.peers_open = config->exposure.peers;
    out.disk_hangs = metrics->disk_hangs;
    out.recent_syncs = metrics->recent_syncs;
    out.recent_slow_syncs = metrics->recent_slow_syncs;
    out.wal_pinned_s = MAX(pinned_s(&metrics->log_db), pinned_s(&metrics->kv_db));
    out.compaction_backlog = metrics->compaction_backlog;
    out.compaction_backlog_s = metrics->compaction_backlog_us / 1000000;
    out.open_files = (uint64_t)MAX(process->open_fds, 0);
    out.open_files_max = (uint64_t)MAX(process->max_fds, 0);
    out.restart_keys = memcpy(restart_keys, config->restart_keys, sizeof(restart_keys));
    add_checks(metrics, &out);
    struct backup_service service = metrics->backup_service;
    add_backup_service(&service, &out);
    struct client_certificates certificates;
    add_expiring_clients(metrics, &certificates, &out);
    struct clones clones;
    add_clones(metrics, &clones, &out);
    char rival_node[sizeof(metrics->rival_node)];
    out.rival_node = memcpy(rival_node, metrics->rival_node, sizeof(rival_node));
    out.rival_cluster_id = metrics->rival_cluster_id;
    struct differences differences;
    add_differences(config, stored, &differences, &out);
    out.settings = list;
    out.n_settings = config_shared(config, shared);
    for (size_t i = 0; i < out.n_settings; i++) {
        list[i] = &settings[i];
        holdfast__v1__setting__init(list[i]);
        list[i]->key = shared[i].key;
        list[i]->value = shared[i].value;
    }
    if (!sees_all) {
        hide_details(&out);
    }
    uint8_t *message = rpc_pack(&out.base, 0, size);
    holdfast__v1__get_cluster_response__free_unpacked(out.cluster, NULL);
    return message;
}

enum err rpc_diagnose(struct view in, const struct response_header *header, uint8_t **out, size_t *size)
{
    enum err error = OK;
    Holdfast__V1__DiagnoseRequest *request =
        rpc_unpack(&holdfast__v1__diagnose_request__descriptor, in, UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    error = request->n_members > DOCTOR_MEMBERS_MAX ? ERR_TOO_LARGE : OK;
    if (error == OK) {
        struct diagnosis diagnosis;
        Holdfast__V1__Header head = rpc_holdfast_header(header);
        Holdfast__V1__DiagnoseResponse response = HOLDFAST__V1__DIAGNOSE_RESPONSE__INIT;
        doctor_diagnose(request, &diagnosis);
        response.header = &head;
        response.findings = diagnosis.findings;
        response.n_findings = diagnosis.count;
        *out = rpc_pack(&response.base, 0, size);
        doctor_free(&diagnosis);
    }
    rpc_unpacked_free(request);
    return error;
}
