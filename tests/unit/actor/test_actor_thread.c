/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_actor_thread.c: actors that share a thread take turns, cost little, and come and go. test_actor.c has the
 * promises that hold for every actor, and checks them on a shared thread, too.
 */
#include "suite.h"

#include "actor.h"

#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#define ACTORS 320 /* 64 Raft groups with five actors each */

/* A member does `act` for each message, and when its deadline passes. Only actors of one thread use the fields, and the
 * test before the start and after the join. */
struct member {
    struct actor *actor;
    void (*act)(struct member *m, uint64_t now_us);
    struct member *others; /* what `act` needs */
    uint64_t handled, since_flush, flushes, expired;
    uint64_t deadline_us, delay_us;
    bool expired_early;
    int fd;
};

static void send_to(struct actor *to)
{
    struct msg *m = msg_new(sizeof(*m), 1, NULL);
    actor_send_base(to, &m);
}

static void member_handle(void *self, struct msg *message, uint64_t now_us)
{
    struct member *m = self;
    msg_free_base(&message);
    m->handled++;
    m->since_flush++;
    if (m->act != NULL) {
        m->act(m, now_us);
    }
}

static char batches[64]; /* for each full batch, the first letter of the actor's name */

static void member_flush(void *self, uint64_t now_us)
{
    UNUSED(now_us);
    struct member *m = self;
    if (m->since_flush == ACTOR_BATCH_MAX) {
        struct actor_figures figures;
        actor_figures(m->actor, &figures);
        batches[strlen(batches)] = figures.name[0];
    }
    m->since_flush = 0;
    m->flushes++;
}

static void member_expired(void *self, uint64_t now_us)
{
    struct member *m = self;
    m->expired++;
    m->expired_early = m->expired_early || now_us < m->deadline_us;
    m->act(m, now_us);
}

static void member_ready(void *self, int fd, void *tag, uint32_t events, uint64_t now_us)
{
    UNUSED(tag);
    UNUSED(now_us);
    struct member *m = self;
    CU_ASSERT_TRUE(fd == m->fd && (events & EPOLLIN) != 0);
    actor_stopped(m->actor); /* without actor_unwatch */
}

static void member_stop(void *self, uint64_t now_us)
{
    UNUSED(now_us);
    actor_stopped(((struct member *)self)->actor);
}

static const struct actor_ops member_ops = {
    .handle = member_handle,
    .flush = member_flush,
    .expired = member_expired,
    .ready = member_ready,
    .stop = member_stop,
};

static void member_create(struct member *m, struct actor_thread *thread, const char *name)
{
    *m = (struct member){.actor = actor_create_on(thread, &member_ops, m, name)};
}

static void join_and_destroy(struct member *m)
{
    actor_join(m->actor);
    actor_destroy(m->actor);
}

static void stop_all(struct member *members, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        actor_stop(members[i].actor);
    }
    for (size_t i = 0; i < count; i++) {
        join_and_destroy(&members[i]);
    }
}

/* ---- turns --------------------------------------------------------------------------------------- */

static void start_three(struct member *m, uint64_t now_us)
{
    UNUSED(now_us);
    for (size_t i = 0; i < 3; i++) {
        actor_start(m->others[i].actor);
    }
}

/* A busy actor handles one batch, and then it is the next one's turn. One actor starts the busy ones, so that they begin
 * in the same round. */
static void busy_actors_take_turns(void)
{
    static const char *const names[] = {"a", "b", "c"};
    struct actor_thread *thread = actor_thread_create("test");
    struct member busy[3];
    struct member starter;
    memset(batches, 0, sizeof(batches));
    for (size_t i = 0; i < ARRAY_COUNT(busy); i++) {
        member_create(&busy[i], thread, names[i]);
        for (int k = 0; k < 3 * ACTOR_BATCH_MAX; k++) {
            send_to(busy[i].actor);
        }
        actor_stop(busy[i].actor);
    }
    member_create(&starter, thread, "starter");
    starter.act = start_three;
    starter.others = busy;
    actor_start(starter.actor);
    send_to(starter.actor);
    stop_all(&starter, 1);
    stop_all(busy, ARRAY_COUNT(busy));
    actor_thread_destroy(thread);
    CU_ASSERT_STRING_EQUAL(batches, "abcabcabc");
}

/* ---- cost ---------------------------------------------------------------------------------------- */

static size_t open_descriptors(void)
{
    size_t count = 0;
    for (int fd = 0; fd < 1024; fd++) {
        char path[64];
        snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
        count += access(path, F_OK) == 0;
    }
    return count;
}

/* How often a thread was woken by a system call: its eventfd counts them. */
static uint64_t wake_ups(void)
{
    uint64_t count = 0;
    for (int fd = 0; fd < 64; fd++) {
        char path[64], line[128];
        snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", fd);
        FILE *file = fopen(path, "re");
        while (file != NULL && fgets(line, sizeof(line), file) != NULL) {
            if (strncmp(line, "eventfd-count:", 14) == 0) {
                count += strtoull(line + 14, NULL, 16);
            }
        }
        if (file != NULL) {
            fclose(file);
        }
    }
    return count;
}

#define HOPS 10000

static void pass_on(struct member *m, uint64_t now_us)
{
    UNUSED(now_us);
    send_to(m->others[0].actor); /* the last one is freed with its receiver, which has stopped */
    if (m->handled == HOPS) {
        actor_stopped(m->actor);
    }
}

/* 320 actors need the descriptors of one thread. Two of them exchange messages without a system call for each, and the
 * others are not called. */
static void idle_actors_and_messages_are_cheap(void)
{
    static struct member members[ACTORS];
    size_t descriptors = open_descriptors();
    struct actor_thread *thread = actor_thread_create("test");
    for (size_t i = 0; i < ACTORS; i++) {
        member_create(&members[i], thread, "member");
        actor_start(members[i].actor);
    }
    CU_ASSERT_EQUAL(open_descriptors(), descriptors + 3);
    members[0].act = pass_on;
    members[0].others = &members[1];
    members[1].act = pass_on;
    members[1].others = &members[0];
    uint64_t before = wake_ups();
    send_to(members[0].actor);
    actor_join(members[0].actor);
    actor_join(members[1].actor);
    CU_ASSERT_TRUE(wake_ups() <= before + ACTORS); /* by the starts, and by the first message */
    stop_all(members, ACTORS);
    for (size_t i = 2; i < ACTORS; i++) {
        CU_ASSERT_EQUAL(members[i].flushes, 1); /* after `stop` */
    }
    actor_thread_destroy(thread);
    CU_ASSERT_EQUAL(open_descriptors(), descriptors);
}

/* ---- deadlines and descriptors ------------------------------------------------------------------- */

/* At first far away, then soon; after that the actor ends. */
static void expire_twice(struct member *m, uint64_t now_us)
{
    if (m->expired == 2) {
        actor_stopped(m->actor);
        return;
    }
    m->deadline_us = now_us + m->delay_us;
    actor_set_deadline(m->actor, m->deadline_us);
    if (m->handled == 1 && m->expired == 0) {
        m->delay_us /= 2;
        send_to(m->actor); /* moves it */
    }
}

static void each_actor_has_its_deadline(void)
{
    static struct member members[ACTORS];
    struct actor_thread *thread = actor_thread_create("test");
    for (size_t i = 0; i < ACTORS; i++) {
        member_create(&members[i], thread, "member");
        members[i].act = expire_twice;
        members[i].delay_us = i * 7919 % ACTORS * 20; /* in no order */
        actor_start(members[i].actor);
        send_to(members[i].actor);
    }
    for (size_t i = 0; i < ACTORS; i++) {
        join_and_destroy(&members[i]);
        CU_ASSERT_EQUAL(members[i].expired, 2);
        CU_ASSERT_FALSE(members[i].expired_early);
    }
    actor_thread_destroy(thread);
}

static void watch(struct member *m, uint64_t now_us)
{
    UNUSED(now_us);
    actor_watch(m->actor, m->fd, EPOLLIN, m);
}

/* The thread goes on after an actor has stopped, so its descriptors are no longer watched. The next actor can watch the
 * same one. */
static void stopped_actors_watch_nothing(void)
{
    int fds[2];
    CU_ASSERT_EQUAL_FATAL(pipe(fds), 0);
    CU_ASSERT_EQUAL(write(fds[1], "x", 1), 1);
    struct actor_thread *thread = actor_thread_create("test");
    for (int i = 0; i < 3; i++) {
        struct member m;
        member_create(&m, thread, "member");
        m.act = watch;
        m.fd = fds[0];
        actor_start(m.actor);
        send_to(m.actor);
        join_and_destroy(&m);
    }
    actor_thread_destroy(thread);
    close(fds[0]);
    close(fds[1]);
}

/* ---- coming and going ---------------------------------------------------------------------------- */

#define CHILDREN 100

static void say_goodbye(struct member *m, uint64_t now_us)
{
    UNUSED(now_us);
    send_to(m->others[0].actor);
    actor_stopped(m->actor);
}

static struct actor_thread *family_thread;

static void replace_child(struct member *m, uint64_t now_us)
{
    UNUSED(now_us);
    struct member *child = &m->others[0];
    if (m->handled > 1) {
        join_and_destroy(child);
    }
    if (m->handled > CHILDREN) {
        actor_stopped(m->actor);
        return;
    }
    member_create(child, family_thread, "child");
    child->act = say_goodbye;
    child->others = m;
    actor_start(child->actor);
    send_to(child->actor);
}

/* An actor makes others on its own thread, and frees each one after its last message. */
static void an_actor_replaces_another(void)
{
    struct member parent, child;
    family_thread = actor_thread_create("test");
    member_create(&parent, family_thread, "parent");
    parent.act = replace_child;
    parent.others = &child;
    actor_start(parent.actor);
    send_to(parent.actor);
    join_and_destroy(&parent);
    actor_thread_destroy(family_thread);
    CU_ASSERT_EQUAL(parent.handled, CHILDREN + 1);
}

#define RECEIVERS 70 /* more than one round remembers */
#define EXCHANGES 50

static void answer_sender(struct member *m, uint64_t now_us)
{
    UNUSED(now_us);
    if (m->handled == EXCHANGES) {
        actor_stopped(m->actor);
    } else {
        send_to(m->others->actor);
    }
}

/* When all receivers have answered, each gets the next message. The last ones are sent by an actor that stops. */
static void send_to_all(void *self, uint64_t now_us)
{
    UNUSED(now_us);
    struct member *m = self;
    if (m->handled != 1 + m->flushes * RECEIVERS) {
        return;
    }
    for (size_t i = 0; i < RECEIVERS; i++) {
        send_to(m->others[i].actor);
    }
    if (++m->flushes == EXCHANGES) {
        actor_stopped(m->actor);
    }
}

static void handle_and_send(void *self, struct msg *message, uint64_t now_us)
{
    member_handle(self, message, now_us);
    send_to_all(self, now_us);
}

/* An actor with wakes_late wakes all receivers, whether it sends from a handler or from its flush, on either kind of thread. */
static void late_wake_ups_arrive(void)
{
    static const struct actor_ops senders[] = {
        {.handle = handle_and_send, .stop = member_stop, .wakes_late = true},
        {.handle = member_handle, .flush = send_to_all, .stop = member_stop, .wakes_late = true},
    };
    for (size_t k = 0; k < 2 * ARRAY_COUNT(senders); k++) {
        struct actor_thread *thread = actor_thread_create("shared");
        struct member receivers[RECEIVERS];
        struct member sender = {.others = receivers};
        struct actor_thread *other = actor_thread_create("other");
        const struct actor_ops *ops = &senders[k / 2];
        sender.actor =
            k % 2 == 0 ? actor_create(ops, &sender, "sender") : actor_create_on(thread, ops, &sender, "sender");
        for (size_t i = 0; i < RECEIVERS; i++) {
            struct member *m = &receivers[i];
            *m = (struct member){.act = answer_sender, .others = &sender};
            m->actor = i % 8 != 7 ? actor_create_on(i < 2 ? thread : other, &member_ops, m, "r")
                                  : actor_create(&member_ops, m, "r");
            actor_start(m->actor);
        }
        send_to(sender.actor);
        actor_start(sender.actor);
        actor_join(sender.actor);
        for (size_t i = 0; i < RECEIVERS; i++) {
            join_and_destroy(&receivers[i]);
            CU_ASSERT_EQUAL(receivers[i].handled, EXCHANGES);
        }
        actor_destroy(sender.actor);
        actor_thread_destroy(other);
        actor_thread_destroy(thread);
    }
}

static void send_once_and_stay_busy(struct member *m, uint64_t now_us)
{
    UNUSED(now_us);
    if (m->handled == 1) {
        send_to(m->others->actor);
    }
    send_to(m->actor);
}

static void stop_other(struct member *m, uint64_t now_us)
{
    UNUSED(now_us);
    actor_stop(m->others->actor);
}

static void a_thread_that_never_rests_wakes_its_receivers(void)
{
    static const struct actor_ops ops = {.handle = member_handle, .stop = member_stop, .wakes_late = true};
    struct actor_thread *thread = actor_thread_create("busy");
    struct member busy = {.act = send_once_and_stay_busy}, receiver = {.act = stop_other, .others = &busy};
    busy.others = &receiver;
    busy.actor = actor_create_on(thread, &ops, &busy, "busy");
    receiver.actor = actor_create(&member_ops, &receiver, "receiver");
    actor_start_on_demand(receiver.actor);
    send_to(busy.actor);
    actor_start(busy.actor);
    actor_join(busy.actor);
    stop_all(&receiver, 1);
    CU_ASSERT_EQUAL(receiver.handled, 1);
    actor_destroy(busy.actor);
    actor_thread_destroy(thread);
}

SUITE("actor thread", TEST(late_wake_ups_arrive), TEST(a_thread_that_never_rests_wakes_its_receivers),
      TEST(busy_actors_take_turns), TEST(idle_actors_and_messages_are_cheap), TEST(each_actor_has_its_deadline),
      TEST(stopped_actors_watch_nothing), TEST(an_actor_replaces_another))
