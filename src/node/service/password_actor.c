/* SPDX-License-Identifier: Apache-2.0 */
/*
 * password_actor.c: see password_actor.h.
 *
 * etcd's clients log in again for each new stream, and all at once after a restart. So the actor remembers digests of the
 * passwords that were right. Those need no bcrypt. They still wait for their turn: an answer out of turn would tell a
 * client that guesses passwords which one is right, without the cost of bcrypt.
 */
#include "password_actor.h"

#include "auth/password.h"
#include "base/sha256.h"
#include "message.h"

#include <string.h>

#define REMEMBERED_MAX 1024

struct password_actor {
    struct token_keys keys;
    unsigned cost;
    struct password_job **jobs;
    size_t first, count, capacity;
    size_t arrived; /* in this round */
    uint8_t remembered[REMEMBERED_MAX][SHA256_BYTES];
};

/* The digest of the job's hash and password. Returns the place that has it if they belong together. */
static uint8_t *place_of(struct password_actor *a, const struct password_job *job, uint8_t digest[SHA256_BYTES])
{
    struct sha256 s;
    sha256_start(&s);
    sha256_add(&s, view_of(job->hash, sizeof(job->hash)));
    sha256_add(&s, view_of_text(job->password));
    sha256_finish(&s, digest);
    return a->remembered[checksum64(view_of_text(job->hash)) % REMEMBERED_MAX];
}

static bool is_remembered(struct password_actor *a, const struct password_job *job)
{
    uint8_t digest[SHA256_BYTES];
    return job->base.kind == PASSWORD_CHECK && memcmp(place_of(a, job, digest), digest, sizeof(digest)) == 0;
}

static void answer(const struct password_actor *a, struct password_job *job, enum err error)
{
    job->error = error;
    if (error == OK && job->want_token) {
        job->token = token_make(&a->keys, &job->login, job->hash);
    }
    job->base.kind = CLIENT_PASSWORD;
    ACTOR_SEND(job->base.from, job);
}

static enum err work(struct password_actor *a, struct password_job *job)
{
    uint8_t digest[SHA256_BYTES];
    if (job->base.kind == PASSWORD_HASH || job->hash[0] == '\0') {
        password_hash(job->password, a->cost, job->hash); /* an unknown user takes as long as a wrong password */
        return job->base.kind == PASSWORD_HASH ? OK : ERR_LOGIN_FAILED;
    }
    if (!is_remembered(a, job) && !password_matches(job->password, job->hash)) {
        return ERR_LOGIN_FAILED;
    }
    memcpy(place_of(a, job, digest), digest, sizeof(digest));
    return OK;
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct password_actor *a = self;
    struct password_job *job = (struct password_job *)m;
    UNUSED(now_us);
    a->arrived++;
    if (a->count == PASSWORD_JOBS_MAX) {
        answer(a, job, ERR_OVERLOAD);
    } else {
        QUEUE_RESERVE(a->jobs, a->first, a->count, a->capacity);
        a->jobs[a->first + a->count++] = job;
    }
}

/* One job in each round, so that the actor knows the time and sees its inbox between two of them. */
static void flush(void *self, uint64_t now_us)
{
    struct password_actor *a = self;
    if (a->count == 0) {
        return;
    }
    if (a->arrived < ACTOR_BATCH_MAX) { /* otherwise empty the inbox first, so that it cannot grow without limit */
        struct password_job *job = a->jobs[a->first++];
        a->count--;
        answer(a, job, now_us < job->deadline_us ? work(a, job) : ERR_OVERLOAD);
    }
    a->arrived = 0;
    actor_set_deadline(actor_self(), now_us);
}

/* The runner calls flush next. */
static void expired(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
}

static void stop(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct password_actor *a = self;
    for (size_t i = 0; i < a->count; i++) {
        MSG_FREE(a->jobs[a->first + i]);
    }
    mem_free(a->jobs);
    mem_free(a);
}

struct actor *password_actor_create(const struct token_keys *keys, unsigned bcrypt_cost)
{
    static const struct actor_ops ops = {
        .handle = handle, .flush = flush, .expired = expired, .stop = stop, .destroy = destroy};
    struct password_actor *a = mem_zalloc(sizeof(*a));
    a->keys = *keys;
    a->cost = bcrypt_cost;
    return actor_create(&ops, a, "password");
}
