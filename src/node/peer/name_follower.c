/* SPDX-License-Identifier: Apache-2.0 */
/* name_follower.c: see name_follower.h. */
#include "name_follower.h"

#include "config.h"
#include "own_address.h"
#include "resolver_events.h"

#define LOOK_EVERY_US UINT64_C(5000000)
#define LOOK_AGAIN_US UINT64_C(1000000) /* while the port's address is gone */
#define LOOK_TRY_MS   1000
#define LOOK_TRIES    2

struct name_follower {
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port;
    struct resolver *resolver;
    bool looking;
    uint64_t deadline_us; /* of the resolver while `looking`; else of the next lookup */
    bool confirmed;       /* an answer has had the port's address */
    bool warned;          /* the loss of the address was logged */
};

struct name_follower *name_follower_create(const char *address)
{
    struct socket_address literal;
    struct name_follower *f = mem_zalloc(sizeof(*f));
    if (address_socket_path(address) != NULL || own_address_parse(address, &literal) ||
        address_split(address, f->host, sizeof(f->host), &f->port) != OK || f->host[0] == '\0') {
        mem_free(f);
        return NULL;
    }
    f->resolver = resolve_create(&(struct resolve_settings){
        .watch = resolver_events_watch, .context = f, .timeout_ms = LOOK_TRY_MS, .tries = LOOK_TRIES});
    return f;
}

void name_follower_destroy(struct name_follower **f)
{
    if (*f != NULL) {
        resolve_destroy(&(*f)->resolver);
        mem_free(*f);
        *f = NULL;
    }
}

void name_follower_ready(struct name_follower *f, int fd, uint32_t events)
{
    resolver_events_ready(f->resolver, fd, events);
}

/* Whether the port's address was in an earlier answer for the name, and is missing in this one. An answer may have only
 * one family of addresses, and then says nothing about the other family. */
static bool has_left_answer(struct name_follower *f, const struct resolve_answer *answer,
                            const struct socket_address *bound)
{
    bool has_family = false;
    for (size_t i = 0; i < answer->count; i++) {
        if (socket_address_equal(&answer->addresses[i], bound)) {
            f->confirmed = true;
            return false;
        }
        has_family = has_family || answer->addresses[i].any.sa_family == bound->any.sa_family;
    }
    return f->confirmed && has_family;
}

/* -1: the answer has no address of this machine on which the port is free. */
static int listen_anew(struct name_follower *f, const struct resolve_answer *answer)
{
    for (size_t i = 0; i < answer->count; i++) {
        char text[SOCKET_ADDRESS_TEXT_MAX + 1];
        struct problem problem = {""};
        int fd = -1;
        socket_address_text(&answer->addresses[i], text, sizeof(text));
        if (own_address_exists(&answer->addresses[i]) && socket_listen(text, &fd, &problem) == OK) {
            log_event(LOG_NOTICE, "listening on the new address of a name", "name=%s address=%s", f->host, text);
            f->confirmed = true;
            return fd;
        }
    }
    return -1;
}

static int take_answer(struct name_follower *f, const struct resolve_answer *answer, int listening_fd, uint64_t now_us)
{
    struct socket_address bound = {.size = sizeof(bound.v6)};
    int result = getsockname(listening_fd, &bound.any, &bound.size);
    ASSERT(result == 0);
    bool gone = !own_address_exists(&bound);
    int fd = has_left_answer(f, answer, &bound) || gone ? listen_anew(f, answer) : -1;
    bool unreachable = gone && fd < 0;
    if (unreachable && !f->warned) {
        log_event(LOG_WARNING, "a port listens on an address that this machine has lost",
                  "name=%s port=%u next=\"point the name at a local address on which that port is free\"", f->host,
                  f->port);
    }
    f->warned = unreachable;
    f->deadline_us = now_us + (unreachable ? LOOK_AGAIN_US : LOOK_EVERY_US);
    return fd;
}

int name_follower_step(struct name_follower *f, int listening_fd, uint64_t now_us)
{
    if (now_us >= f->deadline_us && f->looking) {
        resolve_tick(f->resolver);
    } else if (now_us >= f->deadline_us) {
        f->looking = true;
        resolve_start(f->resolver, f->host, f->port);
    }
    struct resolve_answer answer;
    if (resolve_take(f->resolver, &answer)) {
        f->looking = false;
        return take_answer(f, &answer, listening_fd, now_us);
    }
    if (f->looking) {
        uint64_t wait_us = resolve_wait_us(f->resolver);
        f->deadline_us = now_us + MIN(wait_us, LOOK_EVERY_US);
    }
    return -1;
}

uint64_t name_follower_deadline_us(const struct name_follower *f)
{
    return f->deadline_us;
}
