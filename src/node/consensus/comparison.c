/* SPDX-License-Identifier: Apache-2.0 */
/* comparison.c: see comparison.h. */
#include "comparison.h"

#define JURY_VOTERS_MIN 3

bool hash_round_is_later(struct hash_round a, struct hash_round b)
{
    return a.number != b.number ? a.number > b.number : a.revision > b.revision;
}

/* ---- encoding -------------------------------------------------------------------------------------- */

void check_report_encode(const struct check_report *report, struct buffer *out)
{
    buffer_u8(out, (uint8_t)report->condition);
    buffer_u8(out, report->wants_answer);
    buffer_u8(out, report->hashed);
    buffer_u8(out, (uint8_t)report->alarm.condition);
    buffer_u32(out, report->alarm.group);
    buffer_u64(out, report->copy_wanted);
    buffer_u64(out, report->copy_ended);
    buffer_u64(out, report->round.number);
    buffer_u64(out, (uint64_t)report->round.revision);
    buffer_u64(out, report->hash);
    buffer_u64(out, report->bounds);
    buffer_u64(out, report->digests.index);
    for (size_t p = 0; p < DIGEST_LEVELS; p++) {
        buffer_u64(out, report->digests.at[p]);
    }
    if (report->laggards.size > 0) {
        buffer_view(out, report->laggards);
    }
}

enum err check_report_decode(struct view in, uint64_t member, struct check_report *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    struct check_report report = {.member = member, .alarm.member = member};
    uint8_t condition = reader_u8(&r);
    report.wants_answer = reader_u8(&r) != 0;
    report.hashed = reader_u8(&r) != 0;
    report.alarm.condition = reader_u8(&r);
    report.alarm.group = reader_u32(&r);
    report.copy_wanted = reader_u64(&r);
    report.copy_ended = reader_u64(&r);
    report.round.number = reader_u64(&r);
    report.round.revision = (int64_t)reader_u64(&r);
    report.hash = reader_u64(&r);
    report.bounds = reader_u64(&r);
    report.digests.index = reader_u64(&r);
    for (size_t p = 0; p < DIGEST_LEVELS; p++) {
        report.digests.at[p] = reader_u64(&r);
    }
    struct reader optional = r;
    report.laggards = reader_view(&optional);
    if (r.failed || condition > CONDITION_STUCK || report.alarm.condition > CONDITION_STUCK ||
        (report.round.number != 0 && report.round.revision < 1)) {
        return ERR_MALFORMED;
    }
    report.condition = (enum condition)condition;
    *out = report;
    return OK;
}

/* ---- judging --------------------------------------------------------------------------------------- */

/* The answers of all members to one question; 0: the member has none. The first one is that of the judged report. */
struct poll {
    size_t count, majority;
    bool in_jury[MEMBERS_MAX + 1];
    const struct check_report *reports[MEMBERS_MAX + 1];
    uint64_t answers[MEMBERS_MAX + 1];
};

static void poll_add(struct poll *poll, const struct check_report *report, const struct configuration *members)
{
    int at = configuration_find(members, report->member);
    bool voters_only = configuration_voter_count(members) >= JURY_VOTERS_MIN;
    poll->reports[poll->count] = report;
    poll->in_jury[poll->count++] = at >= 0 && (!voters_only || members->members[at].voter_incoming);
    poll->majority = MAX((voters_only ? configuration_voter_count(members) : members->count) / 2 + 1, (size_t)2);
}

static bool has_majority(const struct poll *poll, uint64_t answer)
{
    size_t votes = 0;
    for (size_t i = 0; i < poll->count; i++) {
        votes += poll->in_jury[i] && poll->answers[i] == answer;
    }
    return votes >= poll->majority;
}

/* Counts the members with the first answer, and those with another one. True: another answer has a majority. */
static bool count_answers(const struct poll *poll, uint32_t *equal, uint32_t *other)
{
    bool outvoted = false;
    *equal = *other = 0;
    for (size_t i = 0; poll->answers[0] != 0 && i < poll->count; i++) {
        bool differs = poll->answers[i] != 0 && poll->answers[i] != poll->answers[0];
        *equal += poll->answers[i] == poll->answers[0];
        *other += differs;
        outvoted = outvoted || (differs && has_majority(poll, poll->answers[i]));
    }
    return outvoted;
}

static void judge_digests(struct poll *poll, struct judgement *v)
{
    for (unsigned p = 0; p < DIGEST_LEVELS; p++) { /* the indexes fall */
        uint64_t index = poll->reports[0]->digests.index >> p << p;
        uint32_t equal = 0, other = 0;
        for (size_t i = 0; i < poll->count; i++) {
            poll->answers[i] = digests_at(&poll->reports[i]->digests, index);
        }
        v->wrong = count_answers(poll, &equal, &other) || v->wrong;
        if (other > 0) {
            v->differs_index = index;
        }
        if (equal > 0 && has_majority(poll, poll->answers[0])) {
            v->confirmed_index = MAX(index, v->confirmed_index);
        }
    }
    v->disputed = v->differs_index > v->confirmed_index;
}

static void judge_hashes(struct poll *poll, struct judgement *v)
{
    const struct check_report *own = poll->reports[0];
    for (size_t i = 0; i < poll->count; i++) {
        const struct check_report *r = poll->reports[i];
        bool comparable = r->hashed && r->round.revision == own->round.revision && r->bounds == own->bounds;
        poll->answers[i] = comparable ? r->hash : 0;
    }
    v->by_hash = count_answers(poll, &v->hashes_equal, &v->hashes_other) && !v->wrong;
    v->wrong = v->wrong || v->by_hash;
    v->hashes_confirmed = v->hashes_equal > 0 && has_majority(poll, poll->answers[0]);
    v->disputed = v->disputed || (v->hashes_other > 0 && !v->hashes_confirmed);
}

struct judgement comparison_judge(const struct check_report *own, const struct check_report *others, size_t count,
                                  const struct configuration *members)
{
    struct poll poll = {0};
    struct judgement v = {0};
    ASSERT(count <= MEMBERS_MAX);
    poll_add(&poll, own, members);
    for (size_t i = 0; i < count; i++) {
        if (others[i].member != own->member) {
            poll_add(&poll, &others[i], members);
        }
    }
    judge_digests(&poll, &v);
    judge_hashes(&poll, &v);
    return v;
}
