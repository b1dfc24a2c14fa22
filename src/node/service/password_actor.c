/* SPDX-License-Identifier: Apache-2.0 */
/*
 * password_actor.c: see password_actor.h.
 *
 * etcd's clients log in again for each new stream, and all at once after a restart. So the actor remembers digests of
 * the passwords that were right. Those need no bcrypt. They still wait for their turn: an answer out of turn would tell
 * a client that guesses passwords which one is right, without the cost of bcrypt. The actor also remembers wrong
 * passwords, because clients with an old one repeat it.
 *
 * Addresses take turns, and so do the names that one address logs in with. So wrong passwords delay other log-ins
 * little.
 */
#include "password_actor.h"

#include "auth/password.h"
#include "base/sha256.h"
#include "node/message.h"

#include <string.h>

#define REMEMBERED_MAX 4096 /* right passwords; beyond that, a new one replaces a random one */
#define WRONG_MAX      1024
#define LANES          4096 /* for each level; addresses or names with the same checksum share a lane */

enum level { BY_ADDRESS, BY_NAME, LEVELS };

/* The jobs of one address, or of one name at one address. */
struct lane {
    uint64_t turn; /* the number of the turn in which it was served last */
    size_t waiting;
};

struct waiting_job {
    struct password_job *job;
    struct lane *lanes[LEVELS];
};

struct password_actor {
    struct token_keys keys;
    unsigned cost;
    struct waiting_job jobs[PASSWORD_JOBS_MAX + 1]; /* oldest first */
    size_t count;
    struct lane lanes[LEVELS][LANES];
    uint64_t turns;
    size_t arrived; /* jobs that have come since the last flush */
    size_t remembered_count;
    uint64_t owners[REMEMBERED_MAX]; /* the checksum of each remembered password's bcrypt hash */
    uint8_t remembered[REMEMBERED_MAX][SHA256_BYTES];
    uint8_t wrong[WRONG_MAX][SHA256_BYTES];
};

static void digest_of(const struct password_job *job, uint8_t digest[SHA256_BYTES])
{
    struct sha256 s;
    sha256_start(&s);
    sha256_add(&s, view_of(job->login.user, strlen(job->login.user) + 1));
    sha256_add(&s, view_of(job->hash, strlen(job->hash) + 1));
    sha256_add(&s, view_of_text(job->password));
    sha256_finish(&s, digest);
}

static void answer(const struct password_actor *a, struct password_job *job, enum err error)
{
    job->error = error;
    if (error == OK && job->want_token && a->keys.only_checks) {
        job->error = ERR_NO_SIGNING_KEY;
    } else if (error == OK && job->want_token) {
        job->login.key_id = a->keys.signing_id;
        job->token = token_make(&a->keys, &job->login, job->hash);
    }
    job->base.kind = CLIENT_PASSWORD;
    ACTOR_SEND(job->base.from, job);
}

/* Where the owner's password is remembered, or would be. */
static size_t place_of(const struct password_actor *a, uint64_t owner)
{
    size_t place = 0;
    while (place < a->remembered_count && a->owners[place] != owner) {
        place++;
    }
    return place < REMEMBERED_MAX ? place : (owner + a->turns) % REMEMBERED_MAX;
}

static enum err work(struct password_actor *a, struct password_job *job)
{
    uint8_t digest[SHA256_BYTES];
    if (job->base.kind == PASSWORD_HASH && job->version != 0) {
        password_hash_stamped(job->password, a->cost, job->cluster_id, job->version, job->hash);
        return OK;
    }
    if (job->base.kind == PASSWORD_HASH) {
        password_hash(job->password, a->cost, job->hash);
        return OK;
    }
    digest_of(job, digest);
    uint64_t owner = checksum64(view_of_text(job->hash));
    size_t place = place_of(a, owner);
    uint8_t *right = a->remembered[place];
    uint8_t *wrong = a->wrong[checksum64(view_of(digest, sizeof(digest))) % WRONG_MAX];
    if (memcmp(right, digest, sizeof(digest)) == 0) {
        return OK;
    }
    if (memcmp(wrong, digest, sizeof(digest)) == 0) {
        return ERR_LOGIN_FAILED;
    }
    bool matches = password_matches(job->password, job->hash);
    if (job->hash[0] == '\0') {
        password_hash(job->password, a->cost, job->hash); /* an unknown user takes as long as a wrong password */
    }
    if (matches) {
        a->owners[place] = owner;
        a->remembered_count = MAX(a->remembered_count, place + 1);
    }
    memcpy(matches ? right : wrong, digest, sizeof(digest));
    return matches ? OK : ERR_LOGIN_FAILED;
}

/* ---- turns ---------------------------------------------------------------------------------------- */

static struct password_job *take(struct password_actor *a, size_t at)
{
    struct password_job *job = a->jobs[at].job;
    for (size_t level = 0; level < LEVELS; level++) {
        a->jobs[at].lanes[level]->waiting--;
    }
    a->count--;
    memmove(&a->jobs[at], &a->jobs[at + 1], (a->count - at) * sizeof(a->jobs[0]));
    return job;
}

static bool is_less_crowded(const struct waiting_job *x, const struct waiting_job *y)
{
    enum level level = x->lanes[BY_ADDRESS] != y->lanes[BY_ADDRESS] ? BY_ADDRESS : BY_NAME;
    return x->lanes[level]->waiting < y->lanes[level]->waiting;
}

static bool has_earlier_turn(const struct waiting_job *x, const struct waiting_job *y)
{
    enum level level = x->lanes[BY_ADDRESS] != y->lanes[BY_ADDRESS] ? BY_ADDRESS : BY_NAME;
    return x->lanes[level]->turn < y->lanes[level]->turn;
}

/* Returns the job to refuse when too many wait: the newest one of the address, and then of the name, with the most
 * jobs. */
static size_t surplus_job(const struct password_actor *a)
{
    size_t found = 0;
    for (size_t i = 1; i < a->count; i++) {
        if (!is_less_crowded(&a->jobs[i], &a->jobs[found])) {
            found = i;
        }
    }
    return found;
}

static void serve_one(struct password_actor *a, uint64_t now_us)
{
    size_t next = 0;
    for (size_t i = 0; i < a->count; i++) {
        if (now_us >= a->jobs[i].job->deadline_us) {
            answer(a, take(a, i), ERR_OVERLOAD);
            return;
        }
        if (has_earlier_turn(&a->jobs[i], &a->jobs[next])) {
            next = i;
        }
    }
    a->jobs[next].lanes[BY_ADDRESS]->turn = a->jobs[next].lanes[BY_NAME]->turn = ++a->turns;
    struct password_job *job = take(a, next);
    answer(a, job, work(a, job));
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct password_actor *a = self;
    if (m->kind == PASSWORD_TOKEN_KEYS) {
        a->keys = ((const struct token_keys_changed *)m)->keys;
        msg_free_base(&m);
        return;
    }
    struct password_job *job = (struct password_job *)m;
    struct lane *address = &a->lanes[BY_ADDRESS][job->origin % LANES];
    struct lane *name = &a->lanes[BY_NAME][(job->origin ^ checksum64(view_of_text(job->login.user))) % LANES];
    UNUSED(now_us);
    a->arrived++;
    address->waiting++;
    name->waiting++;
    a->jobs[a->count++] = (struct waiting_job){.job = job, .lanes = {[BY_ADDRESS] = address, [BY_NAME] = name}};
    if (a->count > PASSWORD_JOBS_MAX) {
        answer(a, take(a, surplus_job(a)), ERR_OVERLOAD);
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
        serve_one(a, now_us);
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

static void destroy(void *self)
{
    struct password_actor *a = self;
    for (size_t i = 0; i < a->count; i++) {
        MSG_FREE(a->jobs[i].job);
    }
    mem_free(a);
}

struct actor *password_actor_create(const struct token_keys *keys, unsigned bcrypt_cost)
{
    static const struct actor_ops ops = {
        .handle = handle, .flush = flush, .expired = expired, .stop = actor_stop_at_once, .destroy = destroy};
    struct password_actor *a = mem_zalloc(sizeof(*a));
    a->keys = *keys;
    a->cost = bcrypt_cost;
    return actor_create(&ops, a, "password");
}
