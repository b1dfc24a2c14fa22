/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_health.c: the state of the node, for operators, load balancers and monitoring: /version, /health, /livez,
 * /readyz, /metrics. A check that needs a read is a call, and the read is its step.
 */
#include "client_web.h"

#include "node/client/access/access.h"
#include "node/client/rpc/client_methods.h"
#include "node/client/metrics/process_metrics.h"

#include "api/web/web_routes.h"
#include "text.h"

#include <stdio.h>
#include <string.h>

/* The key that health checks read. Its value does not matter. */
#define HEALTH_KEY "health"

/* A node that joins can read a moment before its port serves (enum client_port). It is not healthy or ready until
 * then. */
static const char *not_serving_reason(const struct client_actor *a)
{
    if (a->state.yields[0] != '\0') {
        return a->state.yields;
    }
    if (a->member_port == PORT_SERVES && access_awaits_auth(a)) {
        return config_enables_auth(&a->config) ? "authentication is required, and is not enabled yet"
                                               : "authentication is off, and this node is not set to be insecure";
    }
    return "this node does not accept clients yet";
}

#define HEALTH_REASON_MAX PARTITION_OUTAGES_TEXT_MAX
_Static_assert(HEALTH_REASON_MAX + 64 <= WEB_HEALTH_BODY_MAX, "the reason fits into the answer");

#define METRICS_COUNT_US UINT64_C(1000000) /* for counting the keys; Prometheus waits ten seconds by default */

/* Sends the read of a health check. With partitions, HEALTH_KEY may be in a group that is down while this node serves
 * all others. So the read then asks group 0 for its revision instead. */
static void ask(struct client_actor *a, struct client_call *call, bool serializable)
{
    const struct query key = {.key = view_of_text(HEALTH_KEY), .count_only = true, .serializable = serializable};
    const struct query revision = {.kind = QUERY_REVISION, .serializable = serializable};
    call_query(a, call, a->routes.partitioned ? &revision : &key);
}

/* ---- /health -------------------------------------------------------------------------------------- */

/* Write the answer and count it. reason: NULL if the node is healthy. */
static void health_say(struct client_actor *a, const char *reason, char room[WEB_HEALTH_BODY_MAX],
                       struct web_answer *answer)
{
    *(reason == NULL ? &a->metrics.healthy : &a->metrics.unhealthy) += 1;
    web_health(reason, room, answer);
}

static void health_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    UNUSED(result);
    char room[WEB_HEALTH_BODY_MAX];
    struct web_answer answer;
    health_say(a, NULL, room, &answer);
    call_end(a, call);
    web_answer_call(a, call, &answer);
}

static void health_error(struct client_actor *a, struct rpc_error error, char room[WEB_HEALTH_BODY_MAX],
                         struct web_answer *answer)
{
    char reason[WEB_HEALTH_BODY_MAX / 2];
    (void)snprintf(reason, sizeof reason, "RANGE ERROR:%s", error.text);
    health_say(a, reason, room, answer);
}

static void health_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    char room[WEB_HEALTH_BODY_MAX];
    struct web_answer answer;
    health_error(a, error, room, &answer);
    web_answer_call(a, call, &answer);
}

/* Names the partitions that cannot write, as a reason for /health. Anyone may ask, so it has no bounds. False: this
 * node knows none. */
static bool outage_reason(const struct client_actor *a, char reason[HEALTH_REASON_MAX])
{
    client_outages_text(a, false, reason);
    return reason[0] != '\0';
}

/* Fails a check of all partitions. If an outage has become known while the read waited, the answer names it instead of
 * the error. */
static void health_of_all_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    char reason[HEALTH_REASON_MAX], room[WEB_HEALTH_BODY_MAX];
    struct web_answer answer;
    if (!outage_reason(a, reason)) {
        health_fail(a, call, error);
        return;
    }
    health_say(a, reason, room, &answer);
    web_answer_call(a, call, &answer);
}

/* The state of a check of all partitions. It keeps its own version of the map, because call->step.map_version rises
 * when the same read is sent again. */
struct health_probe {
    uint64_t map_version; /* of the map whose partitions the read names */
};

/* Reads a key of each partition. While keys switch to another group, a read of the partitions would not reach that
 * group, so the check waits for the next map. */
static void ask_all_partitions(struct client_actor *a, struct client_call *call)
{
    struct health_probe *probe = call->state;
    if (!a->routes.partitioned) {
        ask(a, call, false);
    } else if (routes_await_map(&a->routes) || a->routes.map->transfer.phase == TRANSFER_SWITCHING) {
        call_wait_for_map(a, call);
    } else {
        probe->map_version = a->routes.map->version;
        client_probe_partitions(a, call, 0, a->routes.map->count - 1);
    }
}

/* A node that catches up may have read by an old map, which lacks some partitions. Then it reads again by the new
 * one. */
static void all_have_replied(struct client_actor *a, struct client_call *call, const struct result *result)
{
    const struct health_probe *probe = call->state;
    if (a->routes.map->version > probe->map_version) {
        ask_all_partitions(a, call);
    } else if (result->map_version > probe->map_version) {
        call_wait_for_map(a, call);
    } else {
        health_reply(a, call, result);
    }
}

static const struct call_ops health_ops = {.open = true, .reply = health_reply};
static const struct call_ops health_of_all_ops = {
    .open = true, .reply = all_have_replied, .new_map = ask_all_partitions, .closed = call_free_state};
static const struct call_transport health_transport = {.fail = health_fail};
static const struct call_transport health_of_all_transport = {.fail = health_of_all_fail};

/* Does the query have name=value? */
static bool query_says(struct view query, const char *wanted, const char *as)
{
    struct view name;
    struct view value;
    bool has_value;
    while (web_query_next(&query, &name, &value, &has_value)) {
        if (view_equal(name, view_of_text(wanted)) && view_equal(value, view_of_text(as))) {
            return true;
        }
    }
    return false;
}

/* Returns why the node is unhealthy, if that is known without a read. NULL: a read must decide. */
static const char *known_reason(const struct client_actor *a, struct view query, bool all, char room[HEALTH_REASON_MAX])
{
    if (a->state.yields[0] != '\0') {
        return a->state.yields;
    }
    if (client_own_alarm(a) != NULL && !query_says(query, "exclude", "CORRUPT")) {
        return "ALARM CORRUPT";
    }
    bool is_full = a->state.low_space || (all && a->state.stuck.full_count > 0);
    if (is_full && !query_says(query, "exclude", "NOSPACE")) {
        return "ALARM NOSPACE";
    }
    if (a->state.leader_id == 0) {
        return "RAFT NO LEADER";
    }
    if (all && a->state.stuck.disks_hang) {
        return "the disks of a majority of the voters hang";
    }
    if (all && outage_reason(a, room)) {
        return room;
    }
    if (all && a->routes.map->may_await_replica) {
        return "the restored data is not replicated yet, so writes are rejected";
    }
    return a->state.port == PORT_PROBES ? not_serving_reason(a) : NULL;
}

static void start_health(struct client_actor *a, const struct web_request *request)
{
    bool serializable = query_says(request->target.query, "serializable", "true");
    bool all = !serializable && !query_says(request->target.query, "exclude", "partitions");
    const struct call_request what = {.transport = all ? &health_of_all_transport : &health_transport,
                                      .ops = all ? &health_of_all_ops : &health_ops,
                                      .timeout_us = UINT64_MAX};
    char reason[HEALTH_REASON_MAX], room[WEB_HEALTH_BODY_MAX];
    struct web_answer answer;
    struct rpc_error error;
    const char *known = a->stopping || serializable ? NULL : known_reason(a, request->target.query, all, reason);
    if (known != NULL) {
        health_say(a, known, room, &answer);
        web_answer_request(request, &answer);
        return;
    }
    struct client_call *call = web_admit(a, request, &what, NULL, &error);
    if (call == NULL) {
        health_error(a, error, room, &answer);
        web_answer_request(request, &answer);
    } else if (all) {
        call->state = mem_zalloc(sizeof(struct health_probe));
        ask_all_partitions(a, call);
    } else {
        ask(a, call, serializable);
    }
}

/* ---- /livez and /readyz --------------------------------------------------------------------------- */

struct checks_carrier {
    struct web_carrier base;
    struct web_checks checks;
    size_t at; /* the current check, or the next one */
};

static void checks_answer(struct client_actor *a, struct client_call *call)
{
    struct checks_carrier *carrier = call->carrier;
    struct buffer room = {0};
    struct web_answer answer = web_checks_answer(&carrier->checks, &room);
    call_end(a, call);
    web_answer_call(a, call, &answer);
    buffer_free(&room);
}

static void note_sickness(const struct client_actor *a, struct checks_carrier *carrier, enum web_check check)
{
    char text[SICKNESS_TEXT_MAX];
    sickness_text(&a->state.sends_away, &a->state.configuration, text);
    (void)snprintf(carrier->checks.failure[check], sizeof carrier->checks.failure[0],
                   "this node is degraded (aside): %s", text);
}

/* A linearizable read would only time out. Any other degraded node is ready if the read succeeds: supervisors restart a
 * node that is not ready, and that does not cure a slow link or a full disk. */
static bool is_cut_off(const struct client_actor *a)
{
    return a->state.sends_away.kind >= SICK_CUT_OFF && a->state.leader_id == 0;
}

/* Make a check that needs no read, and note a failure. */
static void check_here(const struct client_actor *a, struct checks_carrier *carrier, enum web_check check)
{
    if (check == WEB_CHECK_NON_LEARNER && a->state.configuration.count > 0 &&
        !configuration_is_voter(&a->state.configuration, a->state.member_id)) {
        (void)snprintf(
            carrier->checks.failure[check], sizeof carrier->checks.failure[0],
            "this node is a standby (learner)%s; to check only whether it can serve, use /readyz?exclude=non_learner",
            routes_have_map(&a->routes) ? " in group 0, but may vote in other partitions" : "");
    }
    if (check == WEB_CHECK_NOT_DEGRADED && a->state.sends_away.kind != SICK_NOT) {
        note_sickness(a, carrier, check);
    }
    const struct alarm *alarm = client_own_alarm(a);
    if (check == WEB_CHECK_DATA_CORRUPTION && alarm != NULL) {
        (void)snprintf(carrier->checks.failure[check], sizeof carrier->checks.failure[0],
                       "alarm activated: CORRUPT: the replica of group %" PRIu32 " %s", alarm->group,
                       condition_text((enum condition)alarm->condition));
    }
}

static bool check_reads(enum web_check check)
{
    return check == WEB_CHECK_SERIALIZABLE_READ || check == WEB_CHECK_LINEARIZABLE_READ;
}

static bool check_needs_status(enum web_check check)
{
    return check == WEB_CHECK_SETTLED || check == WEB_CHECK_CAUGHT_UP;
}

/* Make the checks from `at` on, until one needs a read or all are done. */
static void checks_go_on(struct client_actor *a, struct client_call *call)
{
    struct checks_carrier *carrier = call->carrier;
    for (; carrier->at < WEB_CHECK_COUNT; carrier->at++) {
        enum web_check check = (enum web_check)carrier->at;
        if (!carrier->checks.wanted[check]) {
            continue;
        }
        if (check == WEB_CHECK_LINEARIZABLE_READ && a->state.port == PORT_PROBES) {
            (void)snprintf(carrier->checks.failure[check], sizeof carrier->checks.failure[0], "%.*s",
                           (int)sizeof carrier->checks.failure[0] - 1, not_serving_reason(a));
        } else if (check == WEB_CHECK_LINEARIZABLE_READ && is_cut_off(a)) {
            note_sickness(a, carrier, check);
        } else if (check_needs_status(check)) {
            call_status(a, call);
            return;
        } else if (check_reads(check)) {
            ask(a, call, check == WEB_CHECK_SERIALIZABLE_READ);
            return;
        }
        check_here(a, carrier, check);
    }
    checks_answer(a, call);
}

static void checks_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    UNUSED(result);
    struct checks_carrier *carrier = call->carrier;
    carrier->at++;
    checks_go_on(a, call);
}

/* Why no further member should be taken away now; "": one may. */
static const char *unsettled_reason(const struct client_actor *a, const struct node_status *status)
{
    if (a->state.alarms.count > 0) {
        return "a replica of a member is damaged";
    }
    for (size_t i = 0; i < status->sickness.aside_count; i++) {
        const struct member_aside *aside = &status->sickness.aside[i];
        if (aside->sickness.kind == SICK_DISK_FULL && configuration_is_voter(&status->configuration, aside->id)) {
            return "the disk of a voter is full";
        }
    }
    return status->outlook.unsettled;
}

/*
 * Why the cluster cannot count on this node yet; "": it can.
 *
 * After a start, every replica must catch up and take the vote that its group lacks. From then on only replicas that
 * vote matter. Otherwise moving partitions or adding voters could make all nodes unready at once, although they serve.
 */
static const char *behind_reason(struct client_actor *a, const struct web_checks *checks, const struct outlook *outlook)
{
    if (outlook->lagging[0] != '\0' || a->has_joined) {
        return outlook->lagging;
    }
    /* Without the read, the outlook may stem from old members and an old map. It omits partitions that are down. */
    bool has_read =
        checks->wanted[WEB_CHECK_LINEARIZABLE_READ] && checks->failure[WEB_CHECK_LINEARIZABLE_READ][0] == '\0';
    a->has_joined = has_read && a->state.outages.count == 0 && outlook->joining[0] == '\0';
    return outlook->joining;
}

static void checks_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    struct checks_carrier *carrier = call->carrier;
    ASSERT(check_needs_status((enum web_check)carrier->at));
    const char *reason = carrier->at == WEB_CHECK_SETTLED ? unsettled_reason(a, status)
                                                          : behind_reason(a, &carrier->checks, &status->outlook);
    text_copy(carrier->checks.failure[carrier->at], sizeof carrier->checks.failure[0], reason);
    checks_reply(a, call, NULL);
}

static void checks_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    struct checks_carrier *carrier = call->carrier;
    (void)snprintf(carrier->checks.failure[carrier->at], sizeof carrier->checks.failure[0], "%s",
                   rpc_error_of(error).text);
    carrier->at++;
    checks_go_on(a, call);
}

/* The time is up, or the node stops. The current read and those that have not started count as failed. Checks without a
 * read are still made. */
static void checks_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    struct checks_carrier *carrier = call->carrier;
    struct buffer room = {0};
    for (; carrier->at < WEB_CHECK_COUNT; carrier->at++) {
        enum web_check check = (enum web_check)carrier->at;
        if (check_reads(check) || (check_needs_status(check) && carrier->checks.wanted[check])) {
            (void)snprintf(carrier->checks.failure[check], sizeof carrier->checks.failure[0], "%s", error.text);
        } else {
            check_here(a, carrier, check);
        }
    }
    struct web_answer answer = web_checks_answer(&carrier->checks, &room);
    web_answer_call(a, call, &answer);
    buffer_free(&room);
}

static void checks_release(struct client_call *call)
{
    mem_free(call->carrier);
}

static const struct call_ops checks_ops = {
    .open = true, .reply = checks_reply, .status = checks_status, .refused = checks_refused};
static const struct call_transport checks_transport = {.fail = checks_fail, .release = checks_release};

static void start_checks(struct client_actor *a, const struct web_request *request, const struct web_checks *checks)
{
    const struct call_request what = {.transport = &checks_transport, .ops = &checks_ops, .timeout_us = UINT64_MAX};
    struct checks_carrier *carrier = mem_zalloc(sizeof *carrier);
    struct rpc_error error;
    carrier->checks = *checks;
    struct client_call *call = web_admit(a, request, &what, &carrier->base, &error);
    if (call == NULL) {
        mem_free(carrier);
        char text[160];
        (void)snprintf(text, sizeof text, "[-]%s\n", error.text);
        struct web_answer answer = web_text(503, text);
        web_answer_request(request, &answer);
        return;
    }
    checks_go_on(a, call);
}

/* ---- /metrics ------------------------------------------------------------------------------------- */

struct metrics_carrier {
    struct web_carrier base;
    bool counted;
    uint64_t keys;
};

/* Counting the keys is a read like that of a client. If the node cannot answer it soon, for example while it installs a
 * snapshot, /metrics omits the number. */
static void count_keys(struct client_actor *a, struct client_call *call)
{
    bool is_protected = a->config.auth.metrics && (a->config.auth.metrics_given || !call->connection->metrics_port);
    bool needs_user = is_protected && access_is_enforced(a);
    if (needs_user && !access_require(a, call, &(struct need){.kind = NEED_USER}, count_keys)) {
        return;
    }
    call_set_timer(a, call, a->now_us + METRICS_COUNT_US);
    client_count_keys(a, call);
}

static void metrics_counted(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct metrics_carrier *carrier = call->carrier;
    /* A damaged node that answers only probes lacks its table of keys, so its count would be wrong. */
    carrier->counted = a->state.port != PORT_PROBES || client_own_alarm(a) == NULL;
    carrier->keys = (uint64_t)result->count;
    call_set_timer(a, call, UINT64_MAX);
    call_metrics(a, call);
}

static void metrics_not_counted(struct client_actor *a, struct client_call *call, enum err error)
{
    UNUSED(error);
    call_set_timer(a, call, UINT64_MAX);
    call_metrics(a, call);
}

static void metrics_too_slow(struct client_actor *a, struct client_call *call)
{
    call_forget_step(a, call);
    call_metrics(a, call);
}

static void metrics_release(struct client_call *call)
{
    mem_free(call->carrier);
}

static void metrics_collected(struct client_actor *a, struct client_call *call, const struct node_metrics *metrics)
{
    const struct metrics_carrier *carrier = call->carrier;
    struct process_metrics process;
    struct buffer text = {0};
    process_metrics_read(&process);
    struct metrics_keys keys = {.known = carrier->counted, .count = carrier->keys};
    keys.hides_clients = call->connection->metrics_port ? a->auth->enabled : !access_may_see_all(a, call);
    client_count_partitions(a, &keys);
    metrics_write(metrics, &keys, &process, a->state.member_id, &text);
    if (!call_charge(a, call, text.size)) {
        buffer_free(&text);
        call_fail_with(a, call, ERR_OVERLOAD);
        return;
    }
    struct web_answer answer = {.status = 200, .content_type = METRICS_TYPE, .body = view_of(text.data, text.size)};
    call_end(a, call);
    web_answer_call(a, call, &answer);
    buffer_free(&text);
}

static void metrics_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    char line[160];
    (void)snprintf(line, sizeof line, "%s\n", error.text);
    struct web_answer answer = web_text(web_status_of_error(error), line);
    web_answer_call(a, call, &answer);
}

static const struct call_ops metrics_ops = {
    .reply = metrics_counted, .refused = metrics_not_counted, .timer = metrics_too_slow, .metrics = metrics_collected};
static const struct call_transport metrics_transport = {.fail = metrics_fail, .release = metrics_release};

static void start_metrics(struct client_actor *a, const struct web_request *request)
{
    const struct call_request what = {.transport = &metrics_transport, .ops = &metrics_ops, .timeout_us = UINT64_MAX};
    struct rpc_error error;
    struct metrics_carrier *carrier = mem_zalloc(sizeof *carrier);
    struct client_call *call = web_admit(a, request, &what, &carrier->base, &error);
    if (call == NULL) {
        mem_free(carrier);
        struct web_answer answer = web_text(web_status_of_error(error), error.text);
        web_answer_request(request, &answer);
        return;
    }
    count_keys(a, call);
}

/* ---- requests -------------------------------------------------------------------------------------- */

bool handle_health_request(struct client_actor *a, const struct web_request *request)
{
    struct view path = request->target.path;
    bool is_version = view_equal(path, view_of_text("/version"));
    bool is_health = view_equal(path, view_of_text("/health"));
    bool is_metrics = view_equal(path, view_of_text("/metrics"));
    struct web_checks checks = {0};
    if (!is_version && !is_health && !is_metrics && !web_checks_parse(path, request->target.query, &checks)) {
        return false;
    }
    if (!web_method_is(request, "GET") && !web_method_is(request, "HEAD")) {
        struct web_answer answer = web_not_allowed("GET");
        web_answer_request(request, &answer);
    } else if (is_version) {
        struct web_answer answer = web_version();
        web_answer_request(request, &answer);
    } else if (is_health) {
        start_health(a, request);
    } else if (is_metrics) {
        start_metrics(a, request);
    } else {
        start_checks(a, request, &checks);
    }
    return true;
}
