/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nodes.c: a cluster as the backup service sees it. The keys are a model. The marks, the election of the service and its report are
 * the real code of src/kv, in a state machine that has nothing else. It replaces the sessions of holdfastctl.
 */
#include "world.h"

#include "api/doctor/doctor.h"
#include "api/rpc/rpc_backup.h"
#include "cli/restore/restore_batch.h"
#include "feature.h"
#include "kv/state.h"
#include "net/grpc.h"
#include "stamp.h"

#include <string.h>

#define MARKS_IN_ANSWER 50 /* so that the service needs several pages */

/* ---- the system rows of src/kv. Only that of the report is read again ------------------------------- */

static struct model *model_of(const struct kv *kv)
{
    size_t i = world.cluster_count - 1;
    while (world.clusters[i]->kv != kv) {
        i--;
    }
    return world.clusters[i];
}

void system_put(struct kv *kv, struct view name, struct view value)
{
    if (view_equal(name, view_of_text(KV_BACKUP_ROW))) {
        model_of(kv)->report_row.size = 0;
        buffer_append(&model_of(kv)->report_row, value.data, value.size);
    }
}

void system_put_number(struct kv *kv, struct view name, uint64_t number)
{
    UNUSED(kv);
    UNUSED(name);
    UNUSED(number);
}

void system_remove(struct kv *kv, struct view name)
{
    system_put(kv, name, view_of(NULL, 0));
}

bool kv_system_get(const struct kv *kv, struct view name, struct view *value)
{
    *value = view_of(model_of(kv)->report_row.data, model_of(kv)->report_row.size);
    return view_equal(name, view_of_text(KV_BACKUP_ROW)) && value->size > 0;
}

/* ---- the model ------------------------------------------------------------------------------------- */

int64_t model_revision(const struct model *c)
{
    return c->first_revision + (int64_t)c->revision_count - 1;
}

const struct revision *model_at(const struct model *c, int64_t revision)
{
    return revision >= c->first_revision && revision <= model_revision(c) ? &c->history[revision - c->first_revision]
                                                                          : NULL;
}

/* That of the median clock. */
int64_t model_clock_error_ms(const struct model *c)
{
    int64_t a = c->machines[0].clock_error_ms, b = c->machines[1].clock_error_ms;
    return c->machine_count == 1 ? a : MAX(MIN(a, b), MIN(MAX(a, b), c->machines[2].clock_error_ms));
}

static int64_t clock_ms(const struct model *c)
{
    return world.now_ms + model_clock_error_ms(c);
}

void model_tick(struct model *c, int64_t passed_ms)
{
    if (!c->up) {
        return;
    }
    c->cluster_time_us += (uint64_t)passed_ms * 1000;
    if (kv_marked_revision(c->kv) == model_revision(c) || world.now_ms < c->marked_ms + SECOND_MS) {
        return;
    }
    /* The mark was due a second after the last one, or with the write. */
    c->marked_ms =
        MAX(MAX(c->marked_ms + SECOND_MS, world.now_ms - passed_ms), model_at(c, model_revision(c))->made_ms);
    int64_t error_ms = model_clock_error_ms(c), jump_ms = error_ms - c->marked_error_ms;
    struct command mark = {.op = COMMAND_TIME, .revision = model_revision(c), .time_ms = c->marked_ms + error_ms};
    if (model_is_upgraded(c)) {
        mark.flags = COMMAND_FORM_0_4;
        mark.flags |= jump_ms > STAMP_TOLERANCE_MS ? COMMAND_JUMPED_FORWARD : 0;
        mark.flags |= jump_ms < -STAMP_TOLERANCE_MS ? COMMAND_JUMPED_BACK : 0;
        mark.cluster_time_us = c->cluster_time_us;
    }
    c->marked_error_ms = error_ms;
    enum err refusal = times_apply(c->kv, &mark);
    ASSERT(refusal == OK);
    backups_note_mark(c->kv);
}

void model_leap(struct model *c, int64_t passed_ms)
{
    struct backup_status *status = &c->kv->backups.status;
    if (c->up) {
        c->cluster_time_us += (uint64_t)passed_ms * 1000;
        status->called_us += (uint64_t)passed_ms * 1000;
        status->last.time_ms += passed_ms;
    }
}

static struct revision *add_revision(struct model *c, struct contents contents)
{
    ARRAY_RESERVE(c->history, c->revision_capacity, c->revision_count + 1);
    c->history[c->revision_count] = (struct revision){.contents = contents, .made_ms = world.now_ms};
    c->kv->revision = c->first_revision + (int64_t)c->revision_count;
    return &c->history[c->revision_count++];
}

struct revision *model_write(struct model *c, size_t keys, uint32_t value_bytes)
{
    ASSERT(c->up && keys <= KEYS && value_bytes >= sizeof(uint64_t));
    struct revision *r = add_revision(c, c->history[c->revision_count - 1].contents);
    size_t first = (size_t)pick(0, KEYS - 1);
    for (size_t i = 0; i < keys; i++) {
        size_t key = (first + i) % KEYS;
        r->contents.keys[key].value = r->contents.keys[key].value != 0 && one_in(5) ? 0 : ++world.next_value;
        r->contents.keys[key].mod_revision = model_revision(c);
        r->contents.keys[key].bytes = value_bytes;
    }
    model_tick(c, 0);
    return r;
}

void model_change_users(struct model *c)
{
    ARRAY_RESERVE(c->users_ms, c->users_capacity, c->users_count + 1);
    c->users_ms[c->users_count++] = world.now_ms;
}

void model_compact(struct model *c, int64_t revision)
{
    c->kv->compact_revision = MAX(c->kv->compact_revision, revision);
    times_trim(c->kv);
    c->unmarked_until_ms = model_is_upgraded(c) ? c->unmarked_until_ms : world.now_ms + SECOND_MS;
}

/* As when there are more than TIME_MARKS_MAX. */
void model_forget_marks(struct model *c)
{
    c->kv->times.first += c->kv->times.count - 1;
    c->kv->times.count = 1;
}

void model_upgrade(struct model *c)
{
    c->kv->feature_level = FEATURE_LEVEL_0_4;
}

bool model_is_upgraded(const struct model *c)
{
    return c->kv->feature_level >= FEATURE_LEVEL_0_4;
}

struct model *model_create(size_t machine_count, unsigned feature_level, int64_t revision,
                           const struct contents *contents)
{
    ASSERT(world.cluster_count < CLUSTERS_MAX);
    struct model *c = world.clusters[world.cluster_count++] = mem_zalloc(sizeof(*c));
    c->id = random_id();
    c->born_ms = c->up_since_ms = world.now_ms;
    c->up = true;
    c->kv = mem_zalloc(sizeof(*c->kv));
    c->kv->feature_level = feature_level;
    c->kv->compact_revision = c->first_revision = revision;
    (void)add_revision(c, *contents);
    model_change_users(c);
    c->machine_count = machine_count;
    for (size_t i = 0; i < machine_count; i++) {
        struct machine *m = &c->machines[i];
        m->cluster = c;
        m->config.backup = world.settings;
        (void)snprintf(m->config.cluster, sizeof(m->config.cluster), "prod");
        (void)snprintf(m->config.node, sizeof(m->config.node), "c%zun%zu", world.cluster_count, i + 1);
    }
    model_tick(c, 0);
    say("cluster %zu has the id %016" PRIx64 " and revision %" PRId64, world.cluster_count, c->id, revision);
    return c;
}

uint32_t contents_hash(const struct contents *contents)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < KEYS; i++) {
        if (contents->keys[i].value != 0) {
            hash += contents->keys[i].value * 31 + (uint64_t)contents->keys[i].mod_revision + i;
            hash = random_next(&hash);
        }
    }
    return (uint32_t)hash;
}

const struct backup_report *model_report(const struct model *c)
{
    return &kv_backup_status(c->kv)->last.report;
}

struct backup_ages model_ages(const struct model *c)
{
    return backup_ages_of(kv_backup_status(c->kv), c->cluster_time_us, clock_ms(c));
}

bool model_warns(const struct model *c, bool saw_jumps)
{
    struct rpc_backup room;
    struct diagnosis diagnosis;
    struct backup_status status = *kv_backup_status(c->kv);
    status.jumped_us = MAX(status.jumped_us, saw_jumps ? c->jumped_us : 0); /* as duty_backups_view does */
    const struct backup_ages ages = backup_ages_of(&status, c->cluster_time_us, clock_ms(c));
    Holdfast__V1__Header header = rpc_holdfast_header(&(struct response_header){.cluster_id = c->id, .member_id = 1});
    Holdfast__V1__Member member, *members = &member;
    Holdfast__V1__GetClusterResponse cluster;
    Holdfast__V1__ExamineResponse facts;
    Holdfast__V1__Examination examination, *examinations = &examination;
    Holdfast__V1__DiagnoseRequest request = HOLDFAST__V1__DIAGNOSE_REQUEST__INIT;
    holdfast__v1__member__init(&member);
    holdfast__v1__get_cluster_response__init(&cluster);
    holdfast__v1__examine_response__init(&facts);
    holdfast__v1__examination__init(&examination);
    member.id = cluster.leader_id = examination.member_id = header.member_id;
    member.alive = cluster.from_leader = facts.backup_configured = true;
    cluster.header = facts.header = &header;
    cluster.members = &members;
    cluster.n_members = request.n_members = 1;
    cluster.backup = rpc_backup_of(&kv_backup_status(c->kv)->last, &ages, &room);
    facts.cluster = &cluster;
    facts.backup_full_every_s = world.settings.full_every_s;
    facts.backup_verify_every_s = world.settings.verify_every_s;
    examination.facts = &facts;
    request.members = &examinations;
    doctor_diagnose(&request, &diagnosis);
    bool warns = false;
    for (size_t i = 0; i < diagnosis.count; i++) {
        const Holdfast__V1__Finding *f = diagnosis.findings[i];
        if (strncmp(f->name, "backup_", strlen("backup_")) == 0 &&
            f->severity != HOLDFAST__V1__FINDING__SEVERITY__NOTE) {
            say("doctor: %s", f->text);
            warns = true;
        }
    }
    doctor_free(&diagnosis);
    return warns;
}

/* ---- calls ----------------------------------------------------------------------------------------- */

static void take_encoded(uint8_t *message, size_t size, struct buffer *out)
{
    buffer_append(out, message, size);
    mem_free(message);
}

static Holdfast__V1__Header header_of(const struct model *c)
{
    return rpc_holdfast_header(&(struct response_header){.cluster_id = c->id});
}

static void get_cluster(const struct model *c, struct buffer *out)
{
    static char name[] = "prod";
    struct rpc_backup room;
    const struct backup_ages ages = model_ages(c);
    Holdfast__V1__Header header = header_of(c);
    Holdfast__V1__GetClusterResponse response;
    holdfast__v1__get_cluster_response__init(&response);
    response.header = &header;
    response.cluster = name;
    response.backup = rpc_backup_of(&kv_backup_status(c->kv)->last, &ages, &room);
    cli_pack(&response.base, out);
}

static void get_times(const struct model *c, struct view request, struct buffer *out)
{
    struct query query;
    struct result *result = result_create();
    size_t size = 0;
    enum err error = rpc_get_times_decode(request, &query);
    ASSERT(error == OK);
    query.limit = MIN(query.limit, (int64_t)MARKS_IN_ANSWER);
    query.now_ms = clock_ms(c);
    times_read(c->kv, &query, result);
    uint8_t *message = rpc_get_times_encode(&(struct response_header){.cluster_id = c->id}, result, clock_ms(c), &size);
    take_encoded(message, size, out);
    result_free(&result);
}

static void get_state(const struct model *c, const Holdfast__V1__GetBackupStateRequest *request, struct buffer *out)
{
    static uint8_t name[] = "auth/user/anna";
    size_t users = c->users_count;
    Holdfast__V1__Header header = header_of(c);
    Holdfast__V1__Origin origin = HOLDFAST__V1__ORIGIN__INIT;
    Holdfast__V1__SystemRow row = HOLDFAST__V1__SYSTEM_ROW__INIT, *rows = &row;
    Holdfast__V1__GetBackupStateResponse response = HOLDFAST__V1__GET_BACKUP_STATE_RESPONSE__INIT;
    response.header = &header;
    response.revision = model_revision(c);
    response.now_ms = clock_ms(c);
    response.digest = 2 * users + 1;
    response.feature_level = c->kv->feature_level;
    origin.cluster_id = c->origin.cluster_id;
    origin.revision = c->origin.revision;
    origin.archive_end = c->origin.archive_end;
    response.origin = origin.cluster_id != 0 ? &origin : NULL;
    row.name = (ProtobufCBinaryData){sizeof(name) - 1, name};
    row.value = (ProtobufCBinaryData){sizeof(users), (uint8_t *)&users};
    response.rows = &rows;
    response.n_rows = response.digest != request->known_digest;
    cli_pack(&response.base, out);
}

static void report_backup(struct model *c, const Holdfast__V1__ReportBackupRequest *asked, struct view message,
                          struct buffer *out)
{
    if (asked->idle) {
        process_machine()->says_broken = asked->report->problem[0] != '\0';
        return;
    }
    struct report_request request;
    struct buffer call = {0};
    struct result *result = result_create();
    size_t size = 0;
    enum err error = rpc_report_backup_decode(message, &request);
    ASSERT(error == OK && (model_is_upgraded(c) || stamp_era(request.call.report.archived_ms) == 0));
    request.call.time_ms = clock_ms(c);
    if (asked->verification && request.call.report.verified_ms != 0) {
        request.call.report.verified_ms = clock_ms(c);
        c->verified_ms = world.now_ms;
    } else if (asked->verification && !c->lost_files) {
        fail("a verification has failed, though no file is lost");
    }
    backup_call_encode(&request.call, &call);
    const struct command command = {.op = COMMAND_BACKUP,
                                    .flags = request.resign ? COMMAND_RESIGN : 0,
                                    .service_id = request.service_id,
                                    .cluster_time_us = c->cluster_time_us,
                                    .call = view_of(call.data, call.size)};
    error = backups_apply(c->kv, &command, result);
    ASSERT(error == OK);
    uint8_t *answer = rpc_report_backup_encode(&(struct response_header){.cluster_id = c->id}, result, &size);
    take_encoded(answer, size, out);
    result_free(&result);
    buffer_free(&call);
}

/* A range that only counts, or a hash. ERR_COMPACTED, ERR_FUTURE_REVISION. */
static enum err read_revision(const struct model *c, enum method_kind method, int64_t revision, struct buffer *out)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__RangeResponse range = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    Etcdserverpb__HashKVResponse hash = ETCDSERVERPB__HASH_KVRESPONSE__INIT;
    revision = revision != 0 ? revision : model_revision(c);
    if (revision < c->kv->compact_revision || revision > model_revision(c)) {
        return revision < c->kv->compact_revision ? ERR_COMPACTED : ERR_FUTURE_REVISION;
    }
    header.cluster_id = c->id;
    header.revision = model_revision(c);
    range.header = hash.header = &header;
    hash.hash = contents_hash(&model_at(c, revision)->contents);
    cli_pack(method == METHOD_RANGE ? &range.base : &hash.base, out);
    return OK;
}

static enum err serve(struct model *c, enum method_kind method, const ProtobufCMessage *request, struct buffer *out)
{
    struct buffer packed = {0};
    enum err error = OK;
    if (method == METHOD_GET_CLUSTER) {
        get_cluster(c, out);
    } else if (method == METHOD_GET_BACKUP_STATE) {
        get_state(c, (const Holdfast__V1__GetBackupStateRequest *)request, out);
    } else if (method == METHOD_GET_TIMES) {
        cli_pack(request, &packed);
        get_times(c, view_of(packed.data, packed.size), out);
    } else if (method == METHOD_REPORT_BACKUP) {
        cli_pack(request, &packed);
        report_backup(c, (const Holdfast__V1__ReportBackupRequest *)request, view_of(packed.data, packed.size), out);
    } else if (method == METHOD_HASH_KV) {
        error = read_revision(c, method, ((const Etcdserverpb__HashKVRequest *)request)->revision, out);
    } else {
        ASSERT(method == METHOD_RANGE);
        error = read_revision(c, method, ((const Etcdserverpb__RangeRequest *)request)->revision, out);
    }
    buffer_free(&packed);
    return error;
}

/* It replaces the function of session.c. A machine has one endpoint, so no policy could choose another. */
enum cli_exit cli_call(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                       struct cli_policy policy, void *response)
{
    UNUSED(policy);
    const struct machine *m = process_machine();
    struct model *c = m != NULL ? m->cluster : world.production;
    struct buffer out = {0};
    enum err error = c->up ? serve(c, method, request, &out) : ERR_CLOSED;
    process_sleep(m != NULL ? m->answer_ms : 0);
    error = c->up ? error : ERR_CLOSED;
    session->answer = (struct cli_answer){.status = error == OK ? GRPC_OK : GRPC_OUT_OF_RANGE};
    session->result = error == OK ? CLI_OK : CLI_FAILED;
    if (error != OK) {
        (void)snprintf(session->answer.message, sizeof(session->answer.message), "%s", err_text(error));
        (void)snprintf(session->problem, sizeof(session->problem), "%s", err_text(error));
    } else if (response != NULL) {
        void *unpacked = cli_unpack(method, view_of(out.data, out.size));
        memcpy(response, &unpacked, sizeof(unpacked));
    }
    buffer_free(&out);
    return session->result;
}

void cli_session_close(struct cli_session *session)
{
    UNUSED(session);
}
