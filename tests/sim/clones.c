/* SPDX-License-Identifier: Apache-2.0 */
/* clones.c: see clones.h. */
#include "clones.h"

#include "cluster.h"

#define DIAL_EVERY_US     200000
#define DRAW_EVERY_US_MAX 4000000

static void wrong_verdict(void *context, const char *text)
{
    cluster_fail(context, "%s", text);
}

static void call_dial(void *context, uint64_t argument)
{
    struct cluster *c = context;
    for (size_t node = 0; node < c->node_count; node++) {
        for (size_t to = 0; to < c->node_count && c->clones.of[node].runs; to++) {
            net_clone_dial(c->net, &c->clones.of[node], to);
        }
    }
    runner_at(c->runner, runner_now_us(c->runner) + DIAL_EVERY_US, call_dial, c, argument);
}

void clones_enable(struct cluster *c)
{
    net_judge_callers(c->net, wrong_verdict, c);
    call_dial(c, 0);
}

bool clone_take(struct cluster *c, size_t node)
{
    struct peer_hello hello;
    if (!net_hello_of(c->net, node, &hello) || hello.cluster_id == 0) {
        return false;
    }
    c->clones.of[node] = (struct net_clone){.number = ++c->clones.count, .hello = hello};
    return true;
}

void clone_start(struct cluster *c, size_t node, bool resumes)
{
    struct net_clone *clone = &c->clones.of[node];
    ASSERT(clone->number != 0);
    if (!resumes) {
        net_clone_reboot(c->net, clone);
    }
    clone->runs = true;
    log_event(LOG_INFO, "clone starts", "of=n%zu resumes=%d boot=%" PRIu64, node + 1, resumes,
              clone->hello.boot_number);
}

/* A copy is taken, starts, and then reboots or is deleted. */
static void advance(struct cluster *c, size_t node)
{
    struct net_clone *clone = &c->clones.of[node];
    bool heads = random_below(&c->clones.random, 2) == 0;
    if (clone->number == 0) {
        (void)clone_take(c, node);
    } else if (!clone->runs) {
        clone_start(c, node, heads);
    } else if (heads) {
        clone_start(c, node, false);
    } else {
        *clone = (struct net_clone){0};
    }
}

static void call_draw(void *context, uint64_t argument)
{
    struct cluster *c = context;
    if (!c->clones.draws) {
        return;
    }
    bool all = random_below(&c->clones.random, 3) == 0;
    size_t one = (size_t)random_below(&c->clones.random, c->node_count);
    for (size_t node = 0; node < c->node_count; node++) {
        if (all || node == one) {
            advance(c, node);
        }
    }
    runner_at(c->runner, runner_now_us(c->runner) + random_below(&c->clones.random, DRAW_EVERY_US_MAX), call_draw, c,
              argument);
}

/* A separate random state, so that the other seeds draw the same as without clones. */
void clones_draw(struct cluster *c)
{
    c->clones.random = c->seed ^ UINT64_C(0x636c6f6e6573);
    c->clones.draws = random_below(&c->clones.random, 4) == 0;
    if (c->clones.draws) {
        clones_enable(c);
        call_draw(c, 0);
    }
}

void clones_end(struct cluster *c)
{
    c->clones.draws = false;
    for (size_t node = 0; node < c->node_count; node++) {
        c->clones.of[node].runs = false;
    }
}
