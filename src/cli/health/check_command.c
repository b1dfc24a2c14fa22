/* SPDX-License-Identifier: Apache-2.0 */
/*
 * check_command.c: asks every member to scan its replicas and to compare them with the others, and follows the
 * progress.
 *
 * A member that finds damage starts again, and forgets the request. It does not answer until group 0 is repaired. So
 * the command waits while the other members report a repair, and then asks again.
 */
#include "cli/commands.h"
#include "cli/connection/each_member.h"
#include "cli/connection/grpc_channel.h"
#include "cli/health/check_files.h"
#include "cli/options.h"
#include "cli/output/listing.h"
#include "damage.h"
#include "holdfast.pb-c.h"
#include "net/grpc.h"
#include "cli/output/progress.h"

#include <string.h>
#include <time.h>

#define LOOK_MS    200
#define SILENT_MS  30000 /* wait so long for a member that has answered before */
#define STARTS_MAX 5     /* for each member. A compaction, a split or a repair can spoil a comparison */

static const struct usage_option option_rows[] = {
    OPTION_TEXT(check_options, replace_group, "replace", USAGE_TEXT, "GROUP", NULL,
                "With -f: mark this group's kv.db as corrupt, so that the node fetches a new copy at startup"),
};
const struct usage_set check_options = OPTION_SET(check_options, option_rows);

enum outcome { UNDER_WAY, SOUND, REPAIRED, NOT_CHECKED, DAMAGED };

struct checked_member {
    struct asked_member *member;
    Holdfast__V1__CheckResponse *answer; /* the last one; NULL: none yet */
    uint64_t answered_ms, first_repairs;
    bool wants_start;
    unsigned starts;
    struct alarm alarm; /* as the members have told it in the last round */
    enum outcome outcome;
    char remark[512];
};

struct check {
    const struct cli_arguments *arguments;
    uint64_t begun_ms;
    struct each_member all;
    struct checked_member members[MEMBERS_MAX];
};

/* ---- judging --------------------------------------------------------------------------------------- */

static enum outcome remark(struct checked_member *m, enum outcome outcome, uint32_t group, const char *text,
                           const char *reason)
{
    if (outcome == UNDER_WAY || outcome > m->outcome) {
        (void)snprintf(m->remark, sizeof(m->remark), "the replica of group %" PRIu32 " %s%s%s%s", group, text,
                       reason[0] != '\0' ? " (" : "", reason, reason[0] != '\0' ? ")" : "");
    }
    return outcome;
}

static enum outcome judge_replica(const struct check *c, struct checked_member *m, const Holdfast__V1__ReplicaCheck *r)
{
    enum condition condition = (enum condition)r->condition;
    if (condition != CONDITION_SOUND) {
        return remark(m, condition == CONDITION_REPAIRING ? UNDER_WAY : DAMAGED, r->group, condition_text(condition),
                      condition == CONDITION_DISPUTED ? "" : r->reason);
    }
    if (r->busy || r->members_other >= MAX(r->members_equal, 1U)) {
        /* If no fewer members differ than agree, a repair or a dispute will follow. */
        return UNDER_WAY;
    }
    if (r->scan_failed) {
        return remark(m, NOT_CHECKED, r->group, "cannot be read: see the node's log", "");
    }
    bool scanned = r->scanned_ago_ms != 0 && r->scanned_ago_ms <= m->answered_ms - c->begun_ms + 1;
    if (scanned && (r->members == 1 || r->members_equal > 1)) {
        return SOUND;
    }
    m->wants_start = m->starts < STARTS_MAX;
    return m->wants_start ? UNDER_WAY
                          : remark(m, NOT_CHECKED, r->group, "could not be compared with another member's", "");
}

static uint64_t repairs_of(const Holdfast__V1__CheckResponse *answer)
{
    uint64_t repairs = 0;
    for (size_t i = 0; i < answer->n_replicas; i++) {
        repairs += answer->replicas[i]->repairs;
    }
    return repairs;
}

static void judge_answer(const struct check *c, struct checked_member *m)
{
    bool under_way = false, busy = false;
    m->outcome = repairs_of(m->answer) > m->first_repairs ? REPAIRED : SOUND;
    (void)snprintf(m->remark, sizeof(m->remark), "%s",
                   m->outcome == REPAIRED ? "had a damaged replica; its log says why. Check its disk" : "");
    for (size_t i = 0; i < m->answer->n_replicas; i++) {
        enum outcome outcome = judge_replica(c, m, m->answer->replicas[i]);
        under_way = under_way || outcome == UNDER_WAY;
        busy = busy || m->answer->replicas[i]->busy;
        m->outcome = MAX(outcome, m->outcome);
    }
    m->wants_start = m->wants_start && !busy;
    m->outcome = under_way ? UNDER_WAY : m->outcome;
}

static void judge_silence(struct checked_member *m, uint64_t now_ms)
{
    enum condition condition = (enum condition)m->alarm.condition;
    bool refuses = m->member->status != GRPC_UNAVAILABLE;
    m->outcome = UNDER_WAY;
    if (condition_lacks_table(condition) && !refuses) {
        m->outcome = remark(m, condition == CONDITION_STUCK ? DAMAGED : UNDER_WAY, m->alarm.group,
                            condition_text(condition), "");
        m->answered_ms = now_ms;
        return;
    }
    const char *why = m->starts > 0 && !refuses ? "has stopped answering; its log says whether it has found damage"
                                                : m->member->problem;
    (void)snprintf(m->remark, sizeof(m->remark), "%s", why);
    m->outcome = !refuses && m->answered_ms != 0 && now_ms - m->answered_ms < SILENT_MS ? UNDER_WAY : NOT_CHECKED;
}

/* ---- asking ---------------------------------------------------------------------------------------- */

static void take_answer(struct check *c, struct checked_member *m, Holdfast__V1__CheckResponse *answer, uint64_t now_ms)
{
    bool is_first = m->answer == NULL;
    cli_free(m->answer);
    m->answer = answer;
    m->answered_ms = now_ms;
    m->starts += m->wants_start;
    m->wants_start = is_first;
    if (is_first) {
        /* The first request starts no scan, because a node that finds damage may restart before it has answered. */
        m->first_repairs = repairs_of(answer);
        m->outcome = UNDER_WAY;
    } else {
        judge_answer(c, m);
    }
    for (size_t i = 0; i < answer->n_alarms; i++) {
        for (struct checked_member *other = c->members; other < c->members + c->all.count; other++) {
            if (other->member->id == answer->alarms[i]->member_id) {
                other->alarm =
                    (struct alarm){.condition = answer->alarms[i]->condition, .group = answer->alarms[i]->group};
            }
        }
    }
}

/* False: all members have an outcome. */
static bool ask_all(struct check *c)
{
    Holdfast__V1__CheckRequest start = HOLDFAST__V1__CHECK_REQUEST__INIT;
    bool silent[MEMBERS_MAX] = {0}, under_way = false;
    start.start = true;
    for (size_t i = 0; i < c->all.count; i++) {
        struct checked_member *m = &c->members[i];
        m->alarm = (struct alarm){0};
        m->member->request = m->wants_start ? &start.base : NULL;
    }
    (void)each_member_ask(&c->all, METHOD_CHECK, NULL);
    uint64_t now_ms = grpc_channel_clock_ms();
    for (size_t i = 0; i < c->all.count; i++) {
        Holdfast__V1__CheckResponse *answer = c->all.members[i].response;
        c->all.members[i].response = NULL;
        silent[i] = answer == NULL;
        if (answer != NULL) {
            take_answer(c, &c->members[i], answer, now_ms);
        }
    }
    for (size_t i = 0; i < c->all.count; i++) {
        if (silent[i]) {
            judge_silence(&c->members[i], now_ms);
        }
        under_way = under_way || c->members[i].outcome == UNDER_WAY;
    }
    return under_way;
}

/* ---- printing -------------------------------------------------------------------------------------- */

static void print_progress(const struct check *c)
{
    for (const struct checked_member *m = c->members; m < c->members + c->all.count; m++) {
        uint64_t permille = 0;
        size_t count = m->answer != NULL ? m->answer->n_replicas : 0;
        for (size_t i = 0; i < count; i++) {
            permille += m->answer->replicas[i]->scan_permille;
        }
        if (m->outcome == UNDER_WAY && m->remark[0] != '\0') {
            fprintf(stderr, "holdfastctl: %s: %s\n", m->member->name, m->remark);
        } else if (m->outcome == UNDER_WAY && count > 0) {
            fprintf(stderr, "holdfastctl: %s: %" PRIu64 " %% scanned%s\n", m->member->name, permille / count / 10,
                    permille == 1000 * count ? ", and compares its keys" : "");
        }
    }
}

static void print_outcomes(const struct check *c)
{
    static const char *const names[] = {[UNDER_WAY] = "",
                                        [SOUND] = "sound",
                                        [REPAIRED] = "repaired",
                                        [NOT_CHECKED] = "not checked",
                                        [DAMAGED] = "damaged"};
    struct listing l = {.json = c->arguments->output == OUTPUT_JSON};
    listing_array(&l, NULL);
    for (const struct checked_member *m = c->members; m < c->members + c->all.count; m++) {
        size_t count = m->answer != NULL ? m->answer->n_replicas : 0;
        bool has_checksums = true;
        for (size_t i = 0; i < count; i++) {
            has_checksums = has_checksums && m->answer->replicas[i]->has_checksums;
        }
        listing_row(&l);
        listing_text(&l, "name", "MEMBER", m->member->name);
        listing_text(&l, "result", "RESULT", names[m->outcome]);
        listing_known(&l, count > 0, count > 0);
        listing_value(&l, "replicas", "REPLICAS", "%zu", count);
        listing_known(&l, true, true);
        listing_text(&l, "remark", "REMARK",
                     m->outcome == SOUND && !has_checksums ? "some rows have no checksums yet" : m->remark);
        listing_close(&l);
    }
    listing_end(&l);
}

int command_check(const struct cli_arguments *arguments)
{
    struct each_member all;
    if (arguments->file != NULL) {
        return check_files(arguments);
    }
    if (CLI_OPTIONS(arguments, check_options)->replace_group != NULL) {
        return cli_misuse(arguments, "--replace works on the files of a stopped node, so it needs -f FILE");
    }
    enum cli_exit code = each_member_open(arguments, &all);
    if (code != CLI_OK) {
        return code;
    }
    struct check *c = mem_zalloc(sizeof(*c));
    c->arguments = arguments;
    c->begun_ms = grpc_channel_clock_ms();
    c->all = all;
    for (size_t i = 0; i < all.count; i++) {
        c->members[i].member = &all.members[i];
    }
    for (uint64_t told_ms = c->begun_ms; ask_all(c);) {
        (void)nanosleep(&(struct timespec){.tv_nsec = LOOK_MS * 1000000L}, NULL);
        if (progress_is_due(&told_ms)) {
            print_progress(c);
        }
    }
    print_outcomes(c);
    for (size_t i = 0; i < c->all.count; i++) {
        code = c->members[i].outcome > REPAIRED ? CLI_FAILED : code;
        cli_free(c->members[i].answer);
    }
    code = c->all.count == 0 ? CLI_FAILED : code;
    each_member_close(&c->all);
    mem_free(c);
    return code;
}
