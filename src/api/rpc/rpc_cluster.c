/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_cluster.c: see rpc_cluster.h. The structs of protobuf-c have char * fields, which it only reads when it packs a
 * message. So texts are first copied into arrays.
 */
#include "rpc_cluster.h"

#include "api/catch_ups.h"
#include "holdfast.pb-c.h"
#include "proto.h"
#include "rpc_answer.h"
#include "rpc_backup.h"
#include "rpc_damage.h"

#include <stdio.h>
#include <string.h>

/* ---- requests ------------------------------------------------------------------------------------------- */

enum err rpc_get_cluster_decode(struct view in, bool *linearizable)
{
    enum { GET_CLUSTER_LINEARIZABLE = 1 };
    bool found = false;
    struct proto_reader r = proto_reader_of(in);
    while (proto_next(&r)) {
        if (r.field == GET_CLUSTER_LINEARIZABLE) {
            found = proto_number(&r) != 0;
        }
    }
    if (r.failed) {
        return ERR_MALFORMED;
    }
    *linearizable = found;
    return OK;
}

enum err rpc_set_wish_decode(struct view in, struct member_request *out)
{
    enum {
        SET_VOTERS = 1,
        VOTERS,
        SET_HEAL_AFTER_S,
        HEAL_AFTER_S,
        SET_PAUSED,
        PAUSED,
        SET_REMOVE_AFTER_S,
        REMOVE_AFTER_S
    };
    struct member_request request = {.action = MEMBER_POLICY};
    uint64_t voters = 0;
    struct proto_reader r = proto_reader_of(in);
    while (proto_next(&r)) {
        uint64_t number = r.field >= SET_VOTERS && r.field <= REMOVE_AFTER_S ? proto_number(&r) : 0;
        switch (r.field) {
        case SET_VOTERS:
            request.set_voters = number != 0;
            break;
        case VOTERS:
            voters = number;
            break;
        case SET_HEAL_AFTER_S:
            request.set_heal_after_s = number != 0;
            break;
        case HEAL_AFTER_S:
            request.policy.heal_after_s = (uint32_t)number;
            break;
        case SET_PAUSED:
            request.set_paused = number != 0;
            break;
        case PAUSED:
            request.policy.paused = number != 0;
            break;
        case SET_REMOVE_AFTER_S:
            request.set_remove_after_s = number != 0;
            break;
        case REMOVE_AFTER_S:
            request.policy.remove_after_s = (uint32_t)MIN(number, UINT32_MAX);
            break;
        default: /* a field number, not an enum of holdfast */
            break;
        }
    }
    if (r.failed) {
        return ERR_MALFORMED;
    }
    if (request.set_voters && voters != POLICY_VOTERS_AUTO && (voters > POLICY_VOTERS_MAX || voters % 2 == 0)) {
        return ERR_INVALID;
    }
    request.policy.voters = (uint32_t)voters;
    *out = request;
    return OK;
}

/* Decode a member's id or name, and the flag with the number `flag_field`. */
static enum err decode_named(struct view in, struct member_request *out, uint32_t flag_field, bool *flag)
{
    enum { NAMED_ID = 1, NAMED_NAME };
    struct view name = {0};
    struct proto_reader r = proto_reader_of(in);
    while (proto_next(&r)) {
        if (r.field == NAMED_ID) {
            out->id = proto_number(&r);
        } else if (r.field == NAMED_NAME) {
            name = proto_bytes(&r);
        } else if (flag != NULL && r.field == flag_field) {
            *flag = proto_number(&r) != 0;
        }
    }
    if (r.failed) {
        return ERR_MALFORMED;
    }
    if (name.size > MEMBER_NAME_MAX || (out->id == 0 && name.size == 0) ||
        (name.size > 0 && memchr(name.data, 0, name.size) != NULL)) {
        return ERR_INVALID;
    }
    if (name.size > 0) {
        memcpy(out->name, name.data, name.size);
    }
    return OK;
}

enum err rpc_replace_decode(struct view in, struct member_request *out)
{
    struct member_request request = {.action = MEMBER_REPLACE};
    enum err error = decode_named(in, &request, 0, NULL);
    if (error == OK) {
        *out = request;
    }
    return error;
}

enum err rpc_drain_decode(struct view in, struct member_request *out)
{
    enum { DRAIN_UNDO = 3 };
    struct member_request request = {.action = MEMBER_DRAIN};
    enum err error = decode_named(in, &request, DRAIN_UNDO, &request.undo);
    if (error == OK) {
        *out = request;
    }
    return error;
}

/* ---- responses ------------------------------------------------------------------------------------------- */

enum { LIST_MAX = MEMBERS_MAX + DECLARED_MAX };

struct member_list {
    size_t count;
    struct {
        char name[MEMBER_NAME_MAX + 1], zone[MEMBER_NAME_MAX + 1];
        char peer[MEMBER_ADDRESS_MAX + 1], client[MEMBER_ADDRESS_MAX + 1];
        char version[RELEASE_TEXT_MAX + 1];
        char sickness[SICKNESS_TEXT_MAX];
    } texts[LIST_MAX];
    Holdfast__V1__Aside asides[LIST_MAX];
    Holdfast__V1__Member members[LIST_MAX];
    Holdfast__V1__Member *sorted[LIST_MAX];
};

static Holdfast__V1__Role role_of(const struct member *m)
{
    if (m->voter_incoming) {
        return m->voter_outgoing ? HOLDFAST__V1__ROLE__ROLE_VOTER : HOLDFAST__V1__ROLE__ROLE_JOINING;
    }
    return m->voter_outgoing ? HOLDFAST__V1__ROLE__ROLE_LEAVING : HOLDFAST__V1__ROLE__ROLE_STANDBY;
}

static Holdfast__V1__Member *list_add(struct member_list *list, uint64_t id, const char *name, const char *peer,
                                      const char *client)
{
    size_t i = list->count++;
    Holdfast__V1__Member *m = &list->members[i];
    (void)snprintf(list->texts[i].name, sizeof list->texts[i].name, "%s", name);
    (void)snprintf(list->texts[i].peer, sizeof list->texts[i].peer, "%s", peer);
    (void)snprintf(list->texts[i].client, sizeof list->texts[i].client, "%s", client);
    holdfast__v1__member__init(m);
    m->id = id;
    m->name = list->texts[i].name;
    m->peer = list->texts[i].peer;
    m->client = list->texts[i].client;
    size_t place = i;
    while (place > 0 && strcmp(list->sorted[place - 1]->name, name) > 0) {
        list->sorted[place] = list->sorted[place - 1];
        place--;
    }
    list->sorted[place] = m;
    return m;
}

static void add_seen(Holdfast__V1__Member *m, const struct cluster_facts *facts)
{
    for (size_t i = 0; i < facts->report->member_count; i++) {
        const struct pilot_member *seen = &facts->report->members[i].seen;
        if (seen->id == m->id) {
            uint64_t match_index = facts->report->members[i].match_index;
            m->alive = seen->alive;
            m->silent_ms = seen->silent_us / 1000;
            m->caught_up = seen->caught_up;
            m->match_index = match_index;
            m->lag_entries = facts->last_log_index > match_index ? facts->last_log_index - match_index : 0;
        }
    }
}

static void add_version(struct member_list *list, Holdfast__V1__Member *m, const struct upgrade_report *upgrade)
{
    size_t at = (size_t)(m - list->members);
    for (size_t i = 0; i < upgrade->member_count; i++) {
        if (upgrade->members[i].id == m->id) {
            memcpy(list->texts[at].version, upgrade->members[i].release, sizeof list->texts[at].version);
            m->version = list->texts[at].version;
        }
    }
}

static void add_aside(struct member_list *list, Holdfast__V1__Member *m, const struct cluster_facts *facts)
{
    _Static_assert(SICKNESS_KINDS == HOLDFAST__V1__ASIDE__REASON__ALONE + 1, "the two enums have the same numbers");
    const struct member_aside *found = sickness_report_find(facts->sickness, m->id);
    if (found == NULL) {
        return;
    }
    size_t at = (size_t)(m - list->members);
    sickness_text(&found->sickness, facts->configuration, list->texts[at].sickness);
    m->aside = &list->asides[at];
    holdfast__v1__aside__init(m->aside);
    m->aside->reason = (Holdfast__V1__Aside__Reason)found->sickness.kind;
    m->aside->text = list->texts[at].sickness;
    m->aside->sends_away = found->sends_away;
    m->aside->other_id = found->sickness.other;
}

static struct member_list *list_of(const struct cluster_facts *facts)
{
    const struct configuration *c = facts->configuration;
    struct member_list *list = mem_alloc(sizeof(*list));
    list->count = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct member *from = &c->members[i];
        Holdfast__V1__Member *m = list_add(list, from->id, from->name, from->peer, from->client);
        m->role = role_of(from);
        m->leader = from->id == facts->leader_id;
        m->added_as = from->added_as;
        m->draining = from->draining;
        m->zone = memcpy(list->texts[i].zone, from->zone, sizeof(from->zone));
        m->leader_priority = (uint32_t)(from->preference + LEADER_PRIORITY_DEFAULT);
        add_version(list, m, facts->upgrade);
        add_aside(list, m, facts);
        if (facts->report->leads) {
            add_seen(m, facts);
        }
    }
    for (size_t i = 0; i < c->declared_count; i++) {
        Holdfast__V1__Member *m = list_add(list, c->declared[i].id, "", c->declared[i].peer, "");
        m->role = HOLDFAST__V1__ROLE__ROLE_DECLARED;
    }
    return list;
}

static Holdfast__V1__Wish wish_of(const struct membership_policy *policy)
{
    Holdfast__V1__Wish out = HOLDFAST__V1__WISH__INIT;
    out.voters = policy->voters;
    out.heal_after_s = policy->heal_after_s;
    out.paused = policy->paused;
    out.remove_after_s = policy->remove_after_s;
    return out;
}

static Holdfast__V1__Autopilot__Action action_of(enum pilot_action action)
{
    switch (action) {
    case PILOT_REST:
        break;
    case PILOT_WAIT:
        return HOLDFAST__V1__AUTOPILOT__ACTION__WAIT;
    case PILOT_CHANGE:
        return HOLDFAST__V1__AUTOPILOT__ACTION__CHANGE;
    }
    return HOLDFAST__V1__AUTOPILOT__ACTION__REST;
}

struct certificate_list {
    struct certificate_facts facts;
    Holdfast__V1__Certificate items[CERTIFICATES_MAX], *pointers[CERTIFICATES_MAX];
};

static void add_certificates(struct certificate_list *list, Holdfast__V1__GetClusterResponse *response)
{
    for (size_t i = 0; i < list->facts.count; i++) {
        Holdfast__V1__Certificate *item = list->pointers[i] = &list->items[i];
        holdfast__v1__certificate__init(item);
        item->name = list->facts.items[i].name;
        item->expires_s = list->facts.items[i].expires_s;
        item->remaining_s = list->facts.items[i].remaining_s;
    }
    response->n_certificates = list->facts.count;
    response->certificates = list->pointers;
    response->certificate_files_invalid = list->facts.files_invalid;
}

struct outlook_lists {
    struct outlook outlook;
    struct balance_plan plan;
    Holdfast__V1__Zone zones[MEMBERS_MAX], *pointers[MEMBERS_MAX];
    char *moves[BALANCE_MOVES_MAX];
};

static void add_outlook(struct outlook_lists *lists, Holdfast__V1__GetClusterResponse *response,
                        Holdfast__V1__Autopilot *autopilot)
{
    for (size_t i = 0; i < lists->outlook.zone_count; i++) {
        Holdfast__V1__Zone *zone = lists->pointers[i] = &lists->zones[i];
        holdfast__v1__zone__init(zone);
        zone->name = lists->outlook.zones[i].name;
        zone->needed_by = lists->outlook.zones[i].needed_by;
    }
    response->n_zones = lists->outlook.zone_count;
    response->zones = lists->pointers;
    for (size_t i = 0; i < lists->plan.count; i++) {
        lists->moves[i] = lists->plan.moves[i];
    }
    autopilot->n_moves = lists->plan.count;
    autopilot->moves = lists->moves;
    autopilot->more_moves = lists->plan.more;
}

uint8_t *rpc_get_cluster_encode(const struct response_header *header, const struct cluster_facts *facts,
                                size_t prefix_size, size_t *size)
{
    char cluster[MEMBER_NAME_MAX + 1];
    char version[] = HOLDFAST_VERSION;
    char in_use[RELEASE_TEXT_MAX + 1], possible[RELEASE_TEXT_MAX + 1];
    char waits_for[UPGRADE_REASON_MAX];
    Holdfast__V1__Upgrade upgrade;
    char leader[MEMBER_ADDRESS_MAX + 1] = "";
    char reason[PILOT_REASON_MAX] = "";
    char last_change[PILOT_REASON_MAX] = "";
    (void)snprintf(cluster, sizeof cluster, "%s", facts->cluster);
    int at = configuration_find(facts->configuration, facts->leader_id);
    if (at >= 0) {
        (void)snprintf(leader, sizeof leader, "%s", facts->configuration->members[at].client);
    }
    struct member_list *list = list_of(facts);
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__Wish wish = wish_of(&facts->configuration->policy);
    Holdfast__V1__Autopilot autopilot;
    Holdfast__V1__GetClusterResponse response;
    holdfast__v1__autopilot__init(&autopilot);
    holdfast__v1__get_cluster_response__init(&response);
    response.header = &head;
    response.cluster = cluster;
    response.version = version;
    (void)snprintf(in_use, sizeof in_use, "%s", feature_level_release(facts->upgrade->feature_level));
    (void)snprintf(possible, sizeof possible, "%s", feature_level_release(facts->upgrade->possible_level));
    (void)snprintf(waits_for, sizeof waits_for, "%s", facts->upgrade->waits_for);
    holdfast__v1__upgrade__init(&upgrade);
    upgrade.feature_level = facts->upgrade->feature_level;
    upgrade.release = in_use;
    upgrade.possible_release = possible;
    upgrade.raises_in_s = facts->upgrade->raises_in_us / 1000000;
    upgrade.waits_for = waits_for;
    response.upgrade = &upgrade;
    struct certificate_list certificates = {.facts = facts->certificates};
    add_certificates(&certificates, &response);
    struct outlook_lists lists = {.outlook = facts->outlook, .plan = facts->plan};
    add_outlook(&lists, &response, &autopilot);
    response.n_members = list->count;
    response.members = list->sorted;
    response.wish = &wish;
    response.leader_id = facts->leader_id;
    response.leader_client = leader;
    char outage[sizeof(facts->outage)], damage[sizeof(facts->damage)];
    struct rpc_alarms alarms;
    response.outage = memcpy(outage, facts->outage, sizeof(outage));
    response.awaits_replicas = facts->awaits_replicas;
    response.damage = memcpy(damage, facts->damage, sizeof(damage));
    response.alarms = rpc_alarms_of(&facts->alarms, &alarms);
    response.n_alarms = facts->alarms.count;
    struct rpc_backup backup;
    response.backup = rpc_backup_of(&facts->backup, &facts->backup_ages, &backup);
    struct catch_ups catch_ups = {0};
    for (size_t i = 0; i < facts->catch_up_count; i++) {
        catch_ups_add(&catch_ups, &facts->catch_ups[i], facts->configuration);
    }
    response.catch_ups = catch_ups.items;
    response.n_catch_ups = catch_ups.count;
    response.partitioned = facts->partitioned;
    response.from_leader = facts->report->leads;
    response.configuration_index = facts->configuration_index;
    response.change_pending = facts->change_pending;
    if (facts->report->leads) {
        (void)snprintf(reason, sizeof reason, "%s", facts->report->reason);
        (void)snprintf(last_change, sizeof last_change, "%s", facts->report->last_change);
        autopilot.action = action_of(facts->report->action);
        autopilot.reason = reason;
        autopilot.last_change = last_change;
        autopilot.last_change_ago_ms = facts->report->last_change_ago_us / 1000;
        response.autopilot = &autopilot;
        response.voters_wanted = facts->report->voters_wanted;
    }
    uint8_t *out = rpc_pack(&response.base, prefix_size, size);
    catch_ups_free(&catch_ups);
    mem_free(list);
    return out;
}

uint8_t *rpc_set_wish_encode(const struct response_header *header, const struct membership_policy *policy,
                             size_t prefix_size, size_t *size)
{
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__Wish now = wish_of(policy);
    Holdfast__V1__SetWishResponse response = HOLDFAST__V1__SET_WISH_RESPONSE__INIT;
    response.header = &head;
    response.wish = &now;
    return rpc_pack(&response.base, prefix_size, size);
}

/* Appends the names of the keys that differ to *keys, with a zero at the end, and a comment for each to *text. */
static void list_differences(const struct config *config, const struct stored_values *stored, struct buffer *keys,
                             struct buffer *text)
{
    struct stored_difference differences[STORED_KEYS_MAX];
    size_t count = stored_keys_compare(config, stored, differences);
    for (size_t i = 0; i < count; i++) {
        const char *const words[] = {"# The cluster stores ", differences[i].key,
                                     ", and `holdfastctl cluster apply` changes it: ", differences[i].text, ".\n"};
        for (size_t k = 0; k < ARRAY_COUNT(words); k++) {
            buffer_append(text, words[k], strlen(words[k]));
        }
        buffer_append(keys, ", ", i > 0 ? 2 : 0);
        buffer_append(keys, differences[i].key, strlen(differences[i].key));
    }
    buffer_u8(keys, 0);
}

uint8_t *rpc_get_config_encode(const struct response_header *header, const struct config *config,
                               const struct stored_values *stored, size_t *size)
{
    struct buffer text = {0}, apply_keys = {0};
    struct config *in_use = mem_alloc(sizeof(*in_use));
    list_differences(config, stored, &apply_keys, &text);
    stored_keys_in_use(config, stored, in_use);
    config_print(in_use, &text);
    mem_free(in_use);
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__GetConfigResponse response;
    holdfast__v1__get_config_response__init(&response);
    response.header = &head;
    response.text = (ProtobufCBinaryData){.len = text.size, .data = text.data};
    response.restart_keys = mem_strdup(config->restart_keys);
    response.apply_keys = (char *)apply_keys.data;
    uint8_t *out = rpc_pack(&response.base, 0, size);
    mem_free(response.restart_keys);
    buffer_free(&apply_keys);
    buffer_free(&text);
    return out;
}

uint8_t *rpc_replace_encode(const struct response_header *header, const struct cluster_facts *facts, size_t prefix_size,
                            size_t *size)
{
    struct member_list *list = list_of(facts);
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__ReplaceResponse response = HOLDFAST__V1__REPLACE_RESPONSE__INIT;
    response.header = &head;
    response.n_members = list->count;
    response.members = list->sorted;
    uint8_t *out = rpc_pack(&response.base, prefix_size, size);
    mem_free(list);
    return out;
}
