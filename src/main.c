/* SPDX-License-Identifier: Apache-2.0 */
/*
 * main.c: holdfastd. It reads the configuration, locks the data directory, opens the databases and the listening
 * sockets, creates and starts the actors, and waits for signals. At SIGHUP it reloads the configuration. At SIGTERM it
 * stops them in the order of the work: first the listener, then the clients, last the databases.
 *
 * Only this file of the node calls random_id and handles signals. A second SIGTERM or SIGINT ends the
 * process at once; all acknowledged writes are on disk.
 */
#include "actor/limits.h"
#include "api/metrics_history.h"
#include "config.h"
#include "config_dev.h"
#include "net/peer_wire.h"
#include "net/socket.h"
#include "net/tls.h"
#include "net/tls_sessions.h"
#include "auth/sessions.h"
#include "node/client/connection/client_connection.h"
#include "node/client/rpc/client_lease.h"
#include "node/consensus/raft_renewals.h"
#include "node/groups/batcher_actor.h"
#include "node/groups/groups_actor.h"
#include "node/relay/relay_actor.h"
#include "api/rpc/rpc_kv.h"
#include "node/process/archive_check.h"
#include "node/process/dev.h"
#include "node/process/exposure.h"
#include "node/process/first_restore.h"
#include "node/process/health_check.h"
#include "node/node.h"
#include "node/pool_share.h"
#include "node/peer/own_address.h"
#include "node/process/reload.h"
#include "node/service/audit_actor.h"
#include "node/service/notify.h"
#include "node/service/password_actor.h"
#include "node/multi/multi_actor.h"
#include "api/web/web_policy.h"
#include "data_dir.h"
#include "former_members.h"
#include "recover.h"
#include "store/sqlite/io_hooks.h"
#include "usage/holdfastd.h"
#include "node/fetch/fetch_actor.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define ROOM_RETRY_S          1
#define WALL_CLOCK_S          10   /* a step of the system's clock reaches the actors after this time */
#define RELOAD_TRIES          60   /* --reload asks this often, and waits a second for each answer */
#define RELOAD_QUESTION       (-1) /* --reload sends this value with its SIGHUP; the answer has an enum reload_result */
#define LISTEN_RETRY_S        1
#define START_TIMEOUT_US      (600 * UINT64_C(1000000)) /* TimeoutStartSec of the unit */
#define DATABASES_DESCRIPTORS 40 /* nine connections at most, their -wal and -shm, the mark, the lock */
#define GROUP_DESCRIPTORS     15 /* of each data group: six connections with their -wal, two -shm, and fetch's */

/* ---- limits ------------------------------------------------------------------------------------------ */

/* Raise the limit of open files to `needed`. Beyond the hard limit only root can do that. Returns the new limit. */
static uint64_t allow_descriptors(uint64_t needed)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return needed;
    }
    const struct rlimit more = {.rlim_cur = needed, .rlim_max = needed};
    if (limit.rlim_max < needed && setrlimit(RLIMIT_NOFILE, &more) == 0) {
        return needed;
    }
    const struct rlimit most = {.rlim_cur = limit.rlim_max, .rlim_max = limit.rlim_max};
    return setrlimit(RLIMIT_NOFILE, &most) == 0 ? most.rlim_cur : limit.rlim_cur;
}

/* Limit the number of clients by the number of files that the process may open, so that other nodes and the databases
 * have descriptors too. Returns how many are left for data groups. */
static uint64_t apply_limits(struct config *config, struct limits *limits)
{
    const struct limits_fixed fixed = {
        .logger_lines = LOGGER_LINES_MAX + LOGGER_EVENTS_MAX,
        .tally_bytes = TALLY_BYTES,
        .history_bytes = HISTORY_BYTES_MAX,
        .logger_line_bytes = LOG_LINE_MAX,
        .peer_unsent_bytes = PEER_UNSENT_BYTES_MAX + config->raft.window_bytes,
        .peer_slots = MEMBERS_MAX, /* only those in use have descriptors */
        .peer_frame_bytes = PEER_FRAME_BYTES_MAX,
        .connection_bytes = CONNECTION_BYTES + (config->client_tls.mode != TLS_OFF ? TLS_CONNECTION_BYTES : 0),
        .waiting_output_bytes = mem_cut(CONNECTIONS_WAITING_BYTES, config->memory.cut_permille),
        .databases_descriptors = DATABASES_DESCRIPTORS,
        .replica_descriptors = GROUP_DESCRIPTORS,
        .shared_threads = GROUP_ROLES + 7, /* and groups, relay, multi, fetch, password, audit and certificates */
        .watch_changes_bytes = WATCH_CHANGES_BYTES_MAX,
        .keepalive_bytes = KEEPALIVES_WAITING_MAX * KEEPALIVE_WAITING_BYTES,
        .renewal_bytes = RENEWALS_MAX * sizeof(struct renewal),
        .tls_session_bytes = config->client_tls.mode != TLS_OFF ? TLS_SESSIONS_MAX * TLS_SESSION_BYTES : 0,
        .access_bytes = (uint64_t)config->client_threads * SESSIONS_MAX * sizeof(struct client_session) +
                        PASSWORD_JOBS_MAX * sizeof(struct password_job) + AUDIT_BYTES_MAX,
    };
    limits_compute(config, &fixed, limits);
    uint64_t allowed = allow_descriptors(limits->descriptors + (uint64_t)(GROUPS_MAX - 1) * GROUP_DESCRIPTORS);
    limits_log(limits, allowed);
    config->client_connections_max = (uint32_t)limits_connections(limits, allowed);
    return allowed > limits->descriptors ? allowed - limits->descriptors : 0;
}

/* The replicas beside that of group 0 that the node had when it ended. */
static size_t count_replicas(const char *data_dir)
{
    size_t count = 0;
    DIR *folder = opendir(data_dir);
    if (folder == NULL) {
        return 0;
    }
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        count += strncmp(entry->d_name, "group-", strlen("group-")) == 0 && strcmp(entry->d_name, "group-0") != 0;
    }
    (void)closedir(folder);
    return count;
}

/* ---- actors ------------------------------------------------------------------------------------------ */

struct daemon {
    struct config config;
    struct node_stores stores;
    struct space *space;
    struct certificates certificates; /* until the actors have their copies */
    struct node_actors actors;
    struct group_links groups; /* of this node; the groups actor adds to it */
    struct retired retired;
    struct limits limits;
    uint64_t spare_descriptors;
    uint32_t connections_max; /* as in the file */
    struct token_keys token_keys;
    struct credits *connections, *requests, *streams, *bytes;
    struct machine_memory memory;
    struct listener_sockets sockets;
    uint64_t boot_id;
    int64_t jump_revision; /* set by raise_revision */
    bool accept_damaged_log, as_etcd, starts_again;
    const char *config_path;
    struct archive_check archive;
    struct peer_hello hello;
    struct configuration configuration;
};

static void create_clients(struct daemon *d)
{
    /* The relay and multi actors take the last two places in the list of client actors. */
    d->actors.client_count = MIN(d->config.client_threads, CLIENTS_MAX - 2);
    for (size_t i = 0; i < d->actors.client_count; i++) {
        struct client_actor_settings settings = {
            .client_index = i,
            .records_history = i == 0,
            .seed = random_id(),
            .config = d->config,
            .connections = d->connections,
            .requests = d->requests,
            .streams = d->streams,
            .bytes = d->bytes,
            .token_keys = d->token_keys,
            .certificates = d->certificates,
            .actors = &d->actors,
        };
        settings.state.cluster_id = d->hello.cluster_id;
        settings.state.member_id = d->hello.member_id;
        settings.state.port = PORT_PROBES; /* until raft sends the real state */
        d->actors.clients[i] = client_actor_create(&settings);
    }
    d->actors.checking_count = d->actors.client_count;
    d->actors.fetch = fetch_actor_create();
    d->actors.password = password_actor_create(&d->token_keys, d->config.auth.bcrypt_cost);

    const struct relay_actor_settings relay = {.client_index = d->actors.client_count++,
                                               .config = &d->config,
                                               .hello = d->hello,
                                               .pair_bytes = rpc_range_pair_size,
                                               .actors = &d->actors};
    d->actors.relay = d->actors.clients[relay.client_index] = relay_actor_create(&relay);
    size_t last = d->actors.client_count++;
    d->actors.multi = d->actors.clients[last] = multi_actor_create(last, &d->config, d->jump_revision, &d->actors);
}

/* Create a peer actor for each listed member, and spare ones for nodes that join later. */
static void create_peers(struct daemon *d)
{
    size_t listed = 0;
    for (size_t i = 0; i < d->config.member_count + PEER_SLOTS_MAX; i++) {
        if (i == d->config.node_index) {
            continue;
        }
        if (d->actors.peer_slot_count == PEER_SLOTS_MAX) {
            break;
        }
        size_t peer_index = d->actors.peer_slot_count++;
        struct peer_actor_settings settings = {
            .peer_index = peer_index,
            .hello = d->hello,
            .configuration = i < d->config.member_count ? &d->configuration : NULL,
            .starts = d->stores.starts,
            .heartbeat_ms = d->config.raft.heartbeat_ms,
            .election_timeout_ms = d->config.raft.election_timeout_ms,
            .window_bytes = d->config.raft.window_bytes,
            .tls_mode = d->config.peer_tls.mode,
            .rules = peer_certificate_rules_of(&d->config.peer_tls),
            .seed = random_id(),
            .actors = &d->actors,
        };
        if (i < d->config.member_count) {
            memcpy(settings.name, d->config.members[i].name, sizeof(settings.name));
            int stored = configuration_find_name(&d->configuration, settings.name); /* the file may be outdated */
            memcpy(settings.address, stored >= 0 ? d->configuration.members[stored].peer : d->config.members[i].peer,
                   sizeof(settings.address));
            memcpy(d->actors.peer_names[peer_index], settings.name, sizeof(settings.name));
            listed++;
        }
        d->actors.peers[peer_index] = peer_actor_create(&settings);
    }
    d->actors.peer_count = listed;
}

/* With partitions the node runs more groups than one. Their actors share five threads. */
static void create_threads(struct daemon *d)
{
    static const char *const names[GROUP_ROLES] = {[GROUP_RAFT] = "raft",
                                                   [GROUP_APPLY] = "apply-groups",
                                                   [GROUP_WATCH] = "watch-groups",
                                                   [GROUP_FLUSH] = "flush-groups",
                                                   [GROUP_SNAPSHOT] = "copy-groups"};
    for (size_t i = 0; i < GROUP_ROLES; i++) {
        d->actors.threads[i] = actor_thread_create(names[i]);
    }
}

static void create_groups(struct daemon *d)
{
    group_links_init(&d->groups, &d->actors);
    struct file_budget files = {.connections = d->connections,
                                .connections_max = d->config.client_connections_max,
                                .spare = d->spare_descriptors,
                                .per_replica = GROUP_DESCRIPTORS};
    (void)file_budget_grow(&files, count_replicas(d->config.data_dir)); /* before clients connect */
    const struct groups_actor_settings settings = {.config = &d->config,
                                                   .files = files,
                                                   .limits = d->limits,
                                                   .seed = random_id(),
                                                   .hello = d->hello,
                                                   .actors = &d->actors,
                                                   .running = &d->groups,
                                                   .retired = &d->retired,
                                                   .accept_damaged_log = d->accept_damaged_log};
    d->actors.batcher = batcher_actor_create(&d->config, d->hello.member_id, &d->actors);
    d->actors.groups = groups_actor_create(&settings);
}

static void build(struct daemon *d)
{
    d->boot_id = random_id();
    node_hello(&d->config, &d->stores, d->boot_id, &d->hello);
    d->configuration = *node_configuration(&d->stores);
    d->connections = credits_create(d->config.client_connections_max);
    d->requests = credits_create(pool_with_reserve(d->config.client_requests_in_flight_max));
    d->streams = credits_create(pool_with_reserve(d->config.client_streams_max));
    d->bytes = credits_create(d->config.client_bytes_in_flight_max);

    d->actors.answer_bytes = d->bytes;
    if (d->memory.bytes != 0) {
        d->actors.spare = (struct spare_memory){.credits = credits_create(d->memory.bytes),
                                                .for_connections = credits_create(d->memory.bytes),
                                                .connections = d->connections,
                                                .reserve_bytes = d->memory.bytes / 100 * SPARE_RESERVE_PERCENT};
    }
    for (size_t i = 0; i < ARRAY_COUNT(d->actors.scan_turns); i++) {
        d->actors.scan_turns[i] = credits_create(1);
    }
    create_threads(d);
    node_create_core(&d->config, &d->stores, random_id(), d->boot_id, &d->actors);
    create_peers(d);
    create_clients(d);
    create_groups(d);
    d->actors.supervisor = supervisor_actor_create(notify_watchdog_us(), d->as_etcd, &d->actors);
    d->actors.space = space_actor_create(&d->space, &d->memory, &d->actors);
    struct discovery_actor_settings discovery = {.config = &d->config, .actors = &d->actors};
    d->actors.discovery = discovery_actor_create(&discovery);
    struct listener_actor_settings listener = {
        .sockets = d->sockets,
        .tls_mode = d->config.peer_tls.mode,
        .rules = peer_certificate_rules_of(&d->config.peer_tls),
        .tls = d->certificates.ports[TLS_PEER_PORT],
        .hello = d->hello,
        .configuration = d->configuration,
        .connections = d->connections,
        .actors = &d->actors,
    };
    d->actors.listener = listener_actor_create(&listener);
    if (d->config.client_tls.mode != TLS_OFF || d->config.peer_tls.mode != TLS_OFF ||
        d->config.auth.root_password_file[0] != '\0' || d->token_keys.can_be_reread) {
        d->actors.certificates = certificates_actor_create(&d->config, &d->certificates, &d->token_keys, &d->actors);
    }
    certificates_free(&d->certificates);
}

/* Handlers read no clock, so the time of day comes to them as a message. */
static void tell_wall_clock(const struct node_actors *a)
{
    uint64_t offset_us = (uint64_t)wall_clock_us() - stopwatch_us();
    for (size_t i = 0; i < a->checking_count; i++) {
        struct client_wall_clock *m = MSG_NEW(struct client_wall_clock, CLIENT_WALL_CLOCK, NULL);
        m->offset_us = offset_us;
        ACTOR_SEND(a->clients[i], m);
    }
}

static void start(struct daemon *d)
{
    struct node_actors *a = &d->actors;
    /* These four actors get no message while the cluster has no partitions, so they start only with their first one. */
    actor_start_on_demand(a->groups);
    actor_start_on_demand(a->batcher);
    actor_start_on_demand(a->relay);
    actor_start_on_demand(a->multi);
    actor_start_on_demand(a->fetch);
    actor_start(a->timer);
    actor_start(a->flush);
    actor_start(a->snapshot);
    actor_start(a->watch);
    actor_start(a->apply);
    actor_start(a->log);
    if (a->certificates != NULL) {
        actor_start(a->certificates);
    }
    for (size_t i = 0; i < a->peer_count; i++) {
        actor_start(a->peers[i]);
    }
    actor_start(a->supervisor);
    actor_start(a->space);
    (config_discovers(&d->config) ? actor_start : actor_start_on_demand)(a->discovery);
    actor_start(a->raft);
    actor_start(a->password);
    (d->config.auth.audit_log[0] != '\0' ? actor_start : actor_start_on_demand)(a->audit->actor);
    tell_wall_clock(a);
    for (size_t i = 0; i < a->checking_count; i++) {
        actor_start(a->clients[i]);
    }
    actor_start(a->listener);
}

static void stop_and_join(struct actor *a)
{
    actor_stop(a);
    actor_join(a);
}

/* Stop the actors of this role in all groups. They stop at the same time: leaders of many groups hand over at once. */
static void stop_role(struct daemon *d, enum group_role role)
{
    for (size_t i = 0; i < d->groups.count; i++) {
        actor_stop(group_actor_of(&d->groups.items[i], role));
    }
    for (size_t i = 0; i < d->groups.count; i++) {
        actor_join(group_actor_of(&d->groups.items[i], role));
    }
}

/* Stop each actor after those that send it work. */
static void stop(struct daemon *d)
{
    struct node_actors *a = &d->actors;
    size_t clients = a->client_count - 2; /* the relay and multi actors stop later, because the others use them */
    stop_and_join(a->listener);
    if (a->certificates != NULL) {
        stop_and_join(a->certificates);
    }
    for (size_t i = 0; i < clients; i++) {
        actor_stop(a->clients[i]);
    }
    for (size_t i = 0; i < clients; i++) {
        actor_join(a->clients[i]);
    }
    if (a->multi != NULL) {
        stop_and_join(a->multi);
        stop_and_join(a->relay);
    }
    if (a->groups != NULL) {
        stop_and_join(a->groups);
    }
    stop_role(d, GROUP_RAFT);
    stop_and_join(a->batcher);
    stop_and_join(a->discovery);
    for (size_t i = 0; i < a->peer_slot_count; i++) {
        actor_stop(a->peers[i]);
    }
    for (size_t i = 0; i < a->peer_slot_count; i++) {
        actor_join(a->peers[i]);
    }
    stop_and_join(a->log);
    stop_role(d, GROUP_APPLY);
    stop_and_join(a->fetch);
    stop_role(d, GROUP_SNAPSHOT);
    stop_role(d, GROUP_WATCH);
    stop_role(d, GROUP_FLUSH);
    stop_and_join(a->password);
    stop_and_join(a->audit->actor);
    stop_and_join(a->space);
    stop_and_join(a->supervisor);
    stop_and_join(a->timer);
}

static void destroy(struct daemon *d)
{
    struct node_actors *a = &d->actors;
    retired_destroy(&d->retired);
    actor_destroy(a->batcher);
    actor_destroy(a->listener);
    if (a->certificates != NULL) {
        actor_destroy(a->certificates);
    }
    for (size_t i = 0; i < a->client_count; i++) {
        actor_destroy(a->clients[i]);
    }
    for (size_t i = 0; i < d->groups.count; i++) {
        actor_destroy(d->groups.items[i].raft);
    }
    actor_destroy(a->discovery);
    for (size_t i = 0; i < a->peer_slot_count; i++) {
        actor_destroy(a->peers[i]);
    }
    actor_destroy(a->log);
    actor_destroy(a->fetch);
    for (size_t i = 0; i < d->groups.count; i++) {
        for (enum group_role role = GROUP_APPLY; role < GROUP_ROLES; role++) {
            actor_destroy(group_actor_of(&d->groups.items[i], role));
        }
    }
    if (a->groups != NULL) {
        actor_destroy(a->groups);
    }
    actor_destroy(a->password);
    actor_destroy(a->audit->actor);
    actor_destroy(a->space);
    actor_destroy(a->supervisor);
    actor_destroy(a->timer);
    for (size_t i = 0; i < GROUP_ROLES; i++) {
        actor_thread_destroy(a->threads[i]);
    }
    group_links_free(&d->groups);
    credits_destroy(d->connections);
    credits_destroy(d->requests);
    credits_destroy(d->streams);
    credits_destroy(d->bytes);
    credits_destroy(a->spare.credits);
    credits_destroy(a->spare.for_connections);
    for (size_t i = 0; i < ARRAY_COUNT(a->scan_turns); i++) {
        credits_destroy(a->scan_turns[i]);
    }
}

/* ---- signals ----------------------------------------------------------------------------------------- */

static void leave_at_once(int number)
{
    UNUSED(number);
    static const char text[] = "holdfastd: second signal, leaving at once\n";
    ssize_t ignored = write(STDERR_FILENO, text, sizeof(text) - 1);
    UNUSED(ignored);
    _exit(EXIT_CODE_FAILURE);
}

/* Adds the signals that must not end the node. Other programs may send them after they have replaced a certificate or a
 * log. */
static void add_harmless_signals(sigset_t *set)
{
    sigaddset(set, SIGHUP);
    sigaddset(set, SIGUSR1);
    sigaddset(set, SIGUSR2);
}

static void block_signals(sigset_t *stopping)
{
    sigemptyset(stopping);
    sigaddset(stopping, SIGTERM);
    sigaddset(stopping, SIGINT);
    (void)sigprocmask(SIG_BLOCK, stopping, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
}

/* Tells systemd that a reload has begun. It then waits for READY=1. */
static void announce_reloading(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    notify_send("RELOADING=1\nMONOTONIC_USEC=%" PRIu64, (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000);
}

/* The node has started itself again. For systemd it still runs, so the watchdog would end a long start. */
static void announce_new_start(void)
{
    announce_reloading();
    notify_send("STATUS=Starting again\nEXTEND_TIMEOUT_USEC=%" PRIu64, START_TIMEOUT_US);
}

/* Reloads the configuration. It sends READY=1 even if the file is refused, because systemd waits for that. */
static void reload(struct daemon *d, const siginfo_t *signal)
{
    announce_reloading();
    enum reload_result result = reload_node(d->config_path, &d->config, d->connections_max, &d->actors);
    notify_send("READY=1");
    if (signal->si_code == SI_QUEUE && signal->si_value.sival_int == RELOAD_QUESTION) {
        (void)sigqueue(signal->si_pid, SIGHUP, (union sigval){.sival_int = (int)result});
    }
}

/* --reload: unlike kill, it waits for the outcome. It asks again, because the kernel drops a SIGHUP while another one
 * is pending. */
static enum exit_code ask_to_reload(pid_t pid)
{
    static const char *const texts[] = {
        [RELOAD_DONE] = "the configuration is reloaded",
        [RELOAD_NEEDS_RESTART] = "the configuration is reloaded, but some settings need a restart; the log and "
                                 "holdfastctl config show list them",
        [RELOAD_REFUSED] = "the configuration is refused, and no setting has changed; the log says why",
        [RELOAD_NEEDS_APPLY] = "the configuration is reloaded, but the cluster stores some of the changed settings; "
                               "if it has other values, holdfastctl cluster apply changes them; the log lists them",
        [RELOAD_NEEDS_BOTH] = "the configuration is reloaded, but some settings need a restart, and others need "
                              "holdfastctl cluster apply; the log lists them",
    };
    sigset_t answers;
    sigemptyset(&answers);
    sigaddset(&answers, SIGHUP);
    for (int i = 0; i < RELOAD_TRIES; i++) {
        siginfo_t answer;
        if (sigqueue(pid, SIGHUP, (union sigval){.sival_int = RELOAD_QUESTION}) != 0) {
            fprintf(stderr, "holdfastd: process %d: %s\n", pid, strerror(errno));
            return EXIT_CODE_FAILURE;
        }
        if (sigtimedwait(&answers, &answer, &(struct timespec){.tv_sec = 1}) > 0 && answer.si_code == SI_QUEUE &&
            (size_t)answer.si_value.sival_int < ARRAY_COUNT(texts)) {
            fprintf(stderr, "holdfastd: %s\n", texts[answer.si_value.sival_int]);
            return answer.si_value.sival_int == RELOAD_REFUSED ? EXIT_CODE_CONFIG : EXIT_CODE_OK;
        }
    }
    fprintf(stderr, "holdfastd: process %d has not answered; see its log\n", pid);
    return EXIT_CODE_FAILURE;
}

static int wait_for_signal(struct daemon *d, const sigset_t *stopping)
{
    int number = 0;
    siginfo_t info;
    struct timespec interval = {.tv_sec = d->archive.is_open ? ARCHIVE_CHECK_EVERY_S : WALL_CLOCK_S};
    sigset_t awaited = *stopping;
    add_harmless_signals(&awaited);
    while ((number = sigtimedwait(&awaited, &info, &interval)) < 0 || sigismember(stopping, number) != 1) {
        if (number == SIGHUP) {
            reload(d, &info);
        } else if (number > 0) {
            log_event(LOG_NOTICE, "signal ignored",
                      "signal=SIG%s next=\"new certificates and a rotated audit log need "
                      "no signal; SIGHUP reloads the configuration\"",
                      number == SIGUSR1 ? "USR1" : "USR2");
        }
        tell_wall_clock(&d->actors);
        own_address_check(&d->config, d->config_path);
        if (d->archive.is_open && archive_check_continue(&d->archive, &d->config)) {
            reload_tell(d->actors.raft, RAFT_RELOAD, &d->config);
        }
        if (!d->archive.is_open) {
            interval.tv_sec = WALL_CLOCK_S;
        }
    }
    struct sigaction second = {.sa_handler = leave_at_once};
    sigemptyset(&second.sa_mask);
    (void)sigaction(SIGTERM, &second, NULL);
    (void)sigaction(SIGINT, &second, NULL);
    (void)sigprocmask(SIG_UNBLOCK, stopping, NULL);
    return number;
}

/* ---- run --------------------------------------------------------------------------------------------- */

/* Is this node the only member? Then no other node has a copy of its data. */
static bool is_alone(const struct daemon *d)
{
    const struct configuration *members = &d->stores.recovered.configuration;
    const struct config *config = &d->config;
    if (members->count > 0) {
        return members->count == 1;
    }
    bool knew_others = d->stores.meta.damaged && d->stores.starts.items[0].member_id != 0;
    return !knew_others && config->member_count == 1 && !config_finds_others(config);
}

/* Only another member can replace a damaged kv.db. */
static enum exit_code judge_table(const struct daemon *d)
{
    if (!d->stores.meta.damaged || !is_alone(d)) {
        return EXIT_CODE_OK;
    }
    fprintf(
        stderr,
        "holdfastd: %s/group-0/kv.db is damaged (%s), and this cluster has no other member that has a copy. Nothing "
        "was deleted. Check the disk. Then restore a backup with holdfastctl snapshot restore; without one, create "
        "one from the intact keys first: holdfastctl snapshot salvage FILE -f %s. If you have put back an intact "
        "file, remove kv-%" PRIu64 ".db-damaged next to it\n",
        d->config.data_dir, d->stores.damage.reason, d->config_path, d->stores.meta.generation);
    return EXIT_CODE_DATA_FORMAT;
}

/* As recover_jump. The stores are closed meanwhile. */
static enum exit_code raise_revision(struct daemon *d, bool lost_writes)
{
    struct problem problem = {""};
    node_stores_close(&d->stores);
    enum err error =
        recover_jump(&d->config, lost_writes, wall_clock_us() / 1000, random_id(), &d->jump_revision, &problem);
    enum exit_code code = node_exit_code(error);
    if (code == EXIT_CODE_OK) {
        code = node_stores_open(&d->config, random_id(), d->accept_damaged_log, &d->stores, &problem);
    }
    if (code != EXIT_CODE_OK) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
    } else if (d->jump_revision != 0) {
        log_event(LOG_NOTICE, "revision raised",
                  "revision=%" PRId64 " reason=\"clients may have seen later writes, so they must resync\"",
                  d->jump_revision);
    }
    return code;
}

/*
 * A damaged node gets what it has lost from the other members, and does not vote until then. The only member of a
 * cluster continues with the keys that it has. But if acknowledged writes are missing, the operator must decide that.
 */
static enum exit_code judge_damage(struct daemon *d)
{
    struct log_recovered *found = &d->stores.recovered;
    const char *what = found->damaged ? found->damage_text : "found at an earlier start";
    if (!found->may_not_vote) {
        return node_is_dormant(&d->stores) ? raise_revision(d, false) : EXIT_CODE_OK;
    }
    if (!is_alone(d)) {
        log_event(LOG_ERROR, "log damaged",
                  "what=\"%s\" next=\"no action needed: the node does not vote until it has recovered the lost entries "
                  "from its peers\"",
                  what);
        return EXIT_CODE_OK;
    }
    if (found->lost_entries && !d->accept_damaged_log) {
        fprintf(
            stderr,
            "holdfastd: acknowledged writes are missing in %s (%s), and this cluster has no other member that could "
            "give them back. Check the disk and recover the lost files, or restore a backup with holdfastctl "
            "snapshot restore; or accept the data loss: holdfastd -c %s --accept-damaged-log\n",
            d->config.data_dir, what, d->config_path);
        return EXIT_CODE_DATA_FORMAT;
    }
    log_event(found->lost_entries ? LOG_ERROR : LOG_WARNING, "log damaged", "what=\"%s\" decision=\"%s\"", what,
              found->lost_entries ? "accepted by --accept-damaged-log"
                                  : "goes on: the only member, and no acknowledged write is known to be missing");
    found->may_not_vote = false;
    return found->configuration.count > 0 ? raise_revision(d, true) : EXIT_CODE_OK;
}

/*
 * Listen on an address, which may be a name. If the name servers do not answer, try again: after a power cut they may
 * start later than this node. A name that does not exist and an address in use are errors. EXIT_CODE_OK with *fd -1: a
 * signal came.
 */
static enum exit_code listen_on(const char *address, const sigset_t *stopping, int *fd)
{
    struct problem problem = {""};
    bool logged = false;
    for (;;) { /* until it works, cannot work, or is ended by a signal */
        enum err error = socket_listen(address, fd, &problem);
        if (error == OK) {
            return EXIT_CODE_OK;
        }
        if (error != ERR_NOT_FOUND) {
            fprintf(stderr, "holdfastd: %s\n", problem.text);
            return EXIT_CODE_FAILURE;
        }
        if (!logged) {
            logged = true;
            log_event(LOG_WARNING, "waiting for name servers",
                      "address=%s reason=\"%s\" next=\"retrying every second\"", address, problem.text);
            notify_send("STATUS=Waiting for name servers to resolve %s", address);
        }
        const struct timespec pause = {.tv_sec = LISTEN_RETRY_S};
        *fd = -1;
        if (sigtimedwait(stopping, NULL, &pause) > 0) {
            return EXIT_CODE_OK;
        }
    }
}

/* Listen on all addresses, or on none. EXIT_CODE_OK without sockets: a signal came. */
static enum exit_code listen_on_all(const struct config *c, const sigset_t *stopping, struct listener_sockets *out)
{
    const char *lists[] = {
        [LISTEN_CLIENTS] = c->listen_client, [LISTEN_METRICS] = c->listen_metrics, [LISTEN_PEERS] = c->listen_peer};
    for (size_t use = 0; use < ARRAY_COUNT(lists); use++) {
        for (struct listen_address address; config_listen_next(&lists[use], &address);) {
            int fd = -1;
            enum exit_code code = listen_on(address.text, stopping, &fd);
            if (fd < 0) {
                while (out->count > 0) {
                    socket_unlisten(out->items[--out->count].fd);
                }
                return code;
            }
            struct listener_socket *item = &out->items[out->count++];
            *item = (struct listener_socket){.fd = fd, .use = (enum listener_use)use};
            item->plain = use == LISTEN_METRICS ? !address.https : address.plain;
            item->stays = use != LISTEN_METRICS && exposure_needs_loopback(c, use == LISTEN_PEERS, &address);
            memcpy(item->address, address.text, sizeof(item->address));
        }
    }
    return EXIT_CODE_OK;
}

/*
 * Open the databases. On a full disk the reserve file is given up for that. If there is still no room, other programs
 * use the disk: wait until there is. EXIT_CODE_OK without databases: a signal came.
 */
static enum exit_code open_stores(struct daemon *d, const sigset_t *stopping, struct problem *problem)
{
    bool logged = false;
    d->space = space_open(d->config.data_dir, d->config.store.reserve_bytes, d->config.store.low_space_bytes);
    for (;;) {
        struct disk_usage facts = {0};
        if (space_look(d->space, true, &facts) == OK && facts.low && !logged) {
            log_event(LOG_WARNING, "disk is short of space", "free_bytes=%" PRIu64 " reserve_bytes=%" PRIu64,
                      facts.free_bytes, facts.reserve_bytes);
        }
        enum exit_code code = node_stores_open(&d->config, random_id(), d->accept_damaged_log, &d->stores, problem);
        if (code != EXIT_CODE_DISK_FULL) {
            return code;
        }
        if (!logged) {
            logged = true;
            log_event(LOG_ERROR, "waiting for disk space", "data_dir=%s reason=\"%s\" next=\"retrying every second\"",
                      d->config.data_dir, problem->text);
            notify_send("STATUS=Waiting for disk space in %s", d->config.data_dir);
        }
        const struct timespec pause = {.tv_sec = ROOM_RETRY_S};
        if (sigtimedwait(stopping, NULL, &pause) > 0) {
            return EXIT_CODE_OK;
        }
    }
}

/* Whether the node may run with the files that it has opened. False: it ends with *code, which is 0 if a signal
 * came. */
static bool may_start(struct daemon *d, const sigset_t *stopping, enum exit_code *code)
{
    *code = judge_table(d);
    if (*code != EXIT_CODE_OK) {
        return false;
    }
    *code = judge_damage(d);
    if (*code != EXIT_CODE_OK) {
        return false;
    }
    if (d->stores.recovered.configuration.count == 1) {
        former_members_load(&d->config);
    }
    if (d->stores.identity.cluster_id != 0) {
        return true;
    }
    struct problem problem = {""};
    enum err error = archive_check_begin(&d->archive, &d->config, d->config_path, stopping, &problem);
    if (error == ERR_NO_CLUSTER) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
        *code = EXIT_CODE_DATA_FORMAT;
    }
    return error == OK;
}

static enum exit_code open_everything(struct daemon *d, const sigset_t *stopping)
{
    struct problem problem = {""};
    if (data_dir_check_origin(d->config.data_dir, &problem) != OK) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
        return EXIT_CODE_DATA_FORMAT;
    }
    enum err restored = first_restore_run(&d->config, d->config_path, d->starts_again, stopping, &problem);
    if (restored == ERR_STOPPED) {
        return EXIT_CODE_OK;
    }
    if (restored != OK) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
        return EXIT_CODE_FAILURE;
    }
    enum err taken = data_dir_take(d->config.data_dir, true, &problem);
    if (taken != OK) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
        return taken == ERR_BUSY_FILE ? EXIT_CODE_IN_USE : EXIT_CODE_FAILURE;
    }
    d->actors.audit = audit_actor_create();
    if (d->config.auth.audit_log[0] != '\0' &&
        audit_open(d->actors.audit, d->config.auth.audit_log, d->config_path, &problem) != OK) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
        return EXIT_CODE_CONFIG;
    }
    enum exit_code code = open_stores(d, stopping, &problem);
    if (code != EXIT_CODE_OK) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
        return code;
    }
    if (d->stores.log == NULL) {
        return EXIT_CODE_OK;
    }
    if (!may_start(d, stopping, &code)) {
        node_stores_close(&d->stores);
        return code;
    }
    code = listen_on_all(&d->config, stopping, &d->sockets);
    if (d->sockets.count == 0) {
        node_stores_close(&d->stores);
    }
    return code;
}

static enum exit_code run(struct daemon *d)
{
    sigset_t stopping;
    block_signals(&stopping);
    enum exit_code code = open_everything(d, &stopping);
    if (code != EXIT_CODE_OK || d->sockets.count == 0) {
        archive_check_end(&d->archive);
        return code;
    }
    d->actors.logger = logger_actor_create();
    actor_start(d->actors.logger);
    logger_install(d->actors.logger);
    log_event(LOG_NOTICE, "starting",
              "version=" HOLDFAST_VERSION " cluster=%s node=%s member_id=%016" PRIx64 " boot=%" PRIu64
              " client=%s peer=%s",
              d->config.cluster, d->config.node, d->stores.identity.member_id, d->stores.identity.boot_number,
              d->config.listen_client, d->config.listen_peer);
    exposure_warn(&d->config, EXPOSURE_START);
    config_warn_memory(&d->config, 1);
    d->connections_max = d->config.client_connections_max;
    d->spare_descriptors = apply_limits(&d->config, &d->limits);
    build(d);
    start(d);
    notify_send("READY=1");
    if (notify_watchdog_us() > 0) {
        notify_send("WATCHDOG=1"); /* ends the time that announce_new_start has asked for */
    }

    int number = wait_for_signal(d, &stopping);
    notify_send("STOPPING=1");
    log_event(LOG_NOTICE, "stopping", "signal=%s", strsignal(number));
    archive_check_end(&d->archive);
    stop(d);
    log_event(LOG_NOTICE, "stopped", "node=%s", d->config.node);
    logger_uninstall();
    stop_and_join(d->actors.logger);
    actor_destroy(d->actors.logger);
    destroy(d);
    return EXIT_CODE_OK;
}

static void print_config(const struct config *config)
{
    struct buffer text = {0};
    config_print(config, &text);
    (void)fwrite(text.data, 1, text.size, stdout);
    buffer_free(&text);
}

/* A mounted secret of Kubernetes can be read by all users. So that is an error only with `strict`, as for a TLS key. */
static enum err load_token_keys(struct daemon *d, bool strict, struct problem *problem)
{
    const char *path = d->config.auth.jwt_key;
    enum err error = token_keys_load(d->config.auth.token, path, &d->token_keys, problem);
    if (error != OK || !d->token_keys.is_exposed) {
        return error;
    }
    if (strict) {
        problem_set(problem, "auth.jwt_key '%s': all users have access to the file; run chmod o= on it", path);
        return ERR_CONFIG;
    }
    certificates_warn_of_token_keys(&d->token_keys, path);
    return OK;
}

/* Only validates the file. The certificates actor reads it again, and watches it. */
static enum err check_root_password(const struct config *config, struct problem *problem)
{
    struct password_file file;
    const char *path = config->auth.root_password_file;
    return path[0] != '\0' ? password_file_read(path, &file, problem) : OK;
}

/* --check-config, after the configuration and the files that it names were read. */
static enum exit_code finish_check(const struct config *config, const char *path)
{
    struct problem problem = {""};
    if (data_dir_check_origin(config->data_dir, &problem) != OK || audit_check_path(config, &problem) != OK) {
        fprintf(stderr, "holdfastd: %s: %s\n", path, problem.text);
        return EXIT_CODE_CONFIG;
    }
    exposure_warn(config, EXPOSURE_CHECK);
    config_warn_memory(config, 1);
    if (config->unlisted) {
        printf("%s: ok: node %s at %s of cluster %s\n", path, config->node, config->members[0].peer, config->cluster);
    } else {
        printf("%s: ok: node %s of %zu members of cluster %s\n", path, config->node, config->member_count,
               config->cluster);
    }
    return EXIT_CODE_OK;
}

static void say_how_to_start(void)
{
    fprintf(stderr, "holdfastd: there is no configuration: %s does not exist. To start:\n", daemon_default_config);
    if (dev_in_container()) {
        fprintf(stderr,
                "  docker run -p 127.0.0.1:2379:2379 IMAGE --dev\n"
                "      try one node; its data is not kept\n"
                "  docker run -v /PATH/holdfast.conf:%s:ro -v VOLUME:" CONFIG_DATA_DIR " IMAGE\n"
                "      run a node with your configuration file\n",
                daemon_default_config);
        return;
    }
    fprintf(stderr, "  holdfastd --dev                try one node on this machine; its data is not kept\n"
                    "  holdfastctl config new --help  write the configuration of a new cluster\n"
                    "  holdfastd -c FILE              run a node with another configuration file\n"
                    "See holdfastd(8) and holdfast.conf(5) for details.\n");
}

int main(int argc, char **argv)
{
    struct daemon_arguments arguments = {0};
    struct usage_line line;
    sigset_t harmless;
    sigemptyset(&harmless);
    add_harmless_signals(&harmless);
    (void)sigprocmask(SIG_BLOCK, &harmless, NULL); /* until wait_for_signal takes them */
    bool starts_again = actor_set_program(argv);
    if (starts_again) {
        announce_new_start();
    }
    int code = usage_parse(&daemon_program, argc, argv, &arguments, &line);
    if (code == USAGE_GO_ON && arguments.dev) {
        code = dev_run(argc, argv, &arguments.config_path);
    }
    if (code != USAGE_GO_ON) {
        return code;
    }
    if (arguments.reload_pid != 0) {
        return (int)ask_to_reload((pid_t)arguments.reload_pid);
    }
    const char *config_path = arguments.check_path != NULL ? arguments.check_path : arguments.config_path;
    bool starts_by_default = config_path == daemon_default_config && !arguments.check_health && !arguments.print_config;
    if (starts_by_default && access(config_path, F_OK) != 0 && errno == ENOENT) {
        say_how_to_start();
        return EXIT_CODE_CONFIG;
    }
    static struct daemon daemon; /* too large for the stack */
    struct problem problem = {""};
    char found_path[PATH_MAX];
    if (arguments.check_health && config_path == daemon_default_config) {
        if (config_dev_or_default(daemon_default_config, found_path, &problem) != OK) {
            fprintf(stderr, "holdfastd: %s\n", problem.text);
            return EXIT_CODE_CONFIG;
        }
        config_path = found_path;
    }
    enum err error = config_load(config_path, &daemon.config, &problem);
    if (error != OK) {
        fprintf(stderr, "holdfastd: %s\n", problem.text);
        /* At boot the addresses and the name servers may come later than this node. systemd then starts it again. */
        return error == ERR_NOT_FOUND && arguments.check_path == NULL ? EXIT_CODE_FAILURE : EXIT_CODE_CONFIG;
    }
    machine_memory_find("", &daemon.memory);
    config_fit_memory(&daemon.config, daemon.memory.bytes);
    if (arguments.check_health) {
        bool alive = health_check(&daemon.config, "/livez", &problem);
        fprintf(alive ? stdout : stderr, "holdfastd: %s\n", problem.text);
        return alive ? EXIT_CODE_OK : EXIT_CODE_FAILURE;
    }
    /* Otherwise all threads share one lock for each allocation. It must come before SQLite's first use. */
    (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    bool checks = arguments.check_path != NULL;
    if ((checks || !arguments.print_config) && !exposure_allows_start(&daemon.config, config_path)) {
        return EXIT_CODE_CONFIG;
    }
    if (load_token_keys(&daemon, checks, &problem) != OK) {
        fprintf(stderr, "holdfastd: %s: %s\n", config_path, problem.text);
        return EXIT_CODE_CONFIG;
    }
    if ((checks || !arguments.print_config) &&
        (check_root_password(&daemon.config, &problem) != OK ||
         certificates_load(&daemon.config, checks, &daemon.certificates, &problem) != OK)) {
        fprintf(stderr, "holdfastd: %s: %s\n", config_path, problem.text);
        return EXIT_CODE_CONFIG;
    }
    if (arguments.check_path != NULL) {
        return (int)finish_check(&daemon.config, config_path);
    }
    if (arguments.print_config) {
        print_config(&daemon.config);
        return EXIT_CODE_OK;
    }
    actor_share_log_level(daemon.config.log_level);
    /* The operator has accepted the damage that was there at the first start, and no later one. */
    daemon.accept_damaged_log = arguments.accept_damaged_log && !starts_again;
    daemon.config.strict_reconfig = arguments.strict_reconfig;
    /* These are throwaway nodes, which test suites start by the hundred. */
    daemon.config.founds_at_once =
        arguments.dev || (arguments.as_etcd && web_is_loopback(daemon.config.members[daemon.config.node_index].peer));
    daemon.as_etcd = arguments.as_etcd;
    daemon.starts_again = starts_again;
    daemon.config_path = arguments.config_path;
    mem_keep_freed(daemon.config.memory.cut_permille);
    writeback_install();
    read_hook_install();
    return (int)run(&daemon);
}
