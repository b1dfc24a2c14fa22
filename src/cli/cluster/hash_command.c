/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hash_command.c: asks every member for the hash of its keys and history at the same revision and prints whether
 * all agree. Without --rev it uses the highest revision that all members have reached.
 *
 * Members of holdfast 0.1 hash their history too. So different hashes mean nothing if the members have compacted up to
 * different revisions.
 */
#include "cli/connection/ask.h"
#include "cli/output/listing.h"

#include <string.h>

#define ROUNDS_MAX 3 /* a compaction between two requests makes another round necessary */

struct member_hash {
    const char *name;
    char address[MEMBER_ADDRESS_MAX + 1];
    bool answered;
    char problem[512];
    int64_t revision; /* the member's revision when it answered */
    uint32_t hash;
    int64_t compact_revision;
};

static void read_answer(const struct cli_question *q, struct member_hash *of)
{
    Etcdserverpb__HashKVResponse *response = cli_ask_response(q);
    of->answered = response != NULL;
    if (response == NULL) {
        (void)snprintf(of->problem, sizeof(of->problem), "%s",
                       q->answered && q->answer.status == 0 ? "its answer cannot be read" : q->problem);
        return;
    }
    of->revision = cli_revision_of(response->header);
    of->hash = response->hash;
    of->compact_revision = response->compact_revision;
    cli_free(response);
}

/* Ask all members at the same time. revision 0: the newest. */
static void ask_all(const struct cli_arguments *arguments, struct member_hash *all, size_t count, int64_t revision)
{
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    struct cli_question *questions = mem_zalloc(count * sizeof(*questions));
    struct cli_asking asking;
    request.revision = revision;
    for (size_t i = 0; i < count; i++) {
        questions[i] =
            (struct cli_question){.address = all[i].address, .method = METHOD_HASH_KV, .request = &request.base};
    }
    cli_ask_start(&asking, questions, count, arguments->timeout_ms);
    asking.patient = true;
    for (uint64_t waited_ms = CLI_PROGRESS_MS; !cli_ask_wait(&asking, CLI_PROGRESS_MS, ASK_ALL);
         waited_ms += CLI_PROGRESS_MS) {
        fprintf(stderr, "holdfastctl: waiting for the hash of");
        for (size_t i = 0; i < count; i++) {
            if (!questions[i].done) {
                fprintf(stderr, " %s,", all[i].name);
            }
        }
        fprintf(stderr, " %" PRIu64 " s so far\n", waited_ms / 1000);
    }
    for (size_t i = 0; i < count; i++) {
        read_answer(&questions[i], &all[i]);
    }
    cli_ask_end(&asking);
    mem_free(questions);
}

struct verdict {
    size_t answered;
    bool comparable, agree;
};

static struct verdict judge(const struct member_hash *all, size_t count)
{
    struct verdict v = {.comparable = true, .agree = true};
    const struct member_hash *first = NULL;
    for (size_t i = 0; i < count; i++) {
        if (!all[i].answered) {
            continue;
        }
        v.answered++;
        if (first == NULL) {
            first = &all[i];
        } else {
            v.comparable = v.comparable && all[i].compact_revision == first->compact_revision;
            v.agree = v.agree && all[i].hash == first->hash;
        }
    }
    v.comparable = v.comparable || v.agree;
    return v;
}

static void print_members(struct listing *l, const struct member_hash *all, size_t count)
{
    listing_array(l, "members");
    for (size_t i = 0; i < count; i++) {
        const struct member_hash *m = &all[i];
        listing_row(l);
        listing_text(l, "name", "MEMBER", m->name);
        listing_text(l, "client", "CLIENT ADDRESS", m->address);
        if (!m->answered) {
            listing_text(l, "problem", NULL, m->problem);
        }
        listing_known(l, m->answered, m->answered);
        listing_value(l, "hash", NULL, "%" PRIu32, m->hash);
        listing_value(l, NULL, "HASH", "%08" PRIx32, m->hash);
        listing_value(l, "compact_revision", NULL, "%" PRId64, m->compact_revision);
        listing_value(l, NULL, "COMPACTED", "%" PRId64, MAX(m->compact_revision, 0));
        listing_close(l);
    }
    listing_end(l);
}

static void print_hashes(const struct cli_arguments *arguments, const struct member_hash *all, size_t count,
                         int64_t revision, const struct verdict *v)
{
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    if (l.json) {
        bool judged = v->comparable && v->answered > 0;
        listing_object(&l, NULL);
        listing_value(&l, "revision", NULL, "%" PRId64, revision);
        listing_value(&l, "agree", NULL, "%s", !judged ? "null" : v->agree ? "true" : "false");
        print_members(&l, all, count);
        return;
    }
    print_members(&l, all, count);
    for (size_t i = 0; i < count; i++) {
        if (!all[i].answered) {
            printf("%s: %s\n", all[i].name, all[i].problem);
        }
    }
    if (v->answered == 0) {
        return;
    }
    if (!v->comparable) {
        printf("not comparable: the members have compacted up to different revisions\n");
    } else {
        printf("%zu of %zu members %s at revision %" PRId64 "\n", v->answered, count,
               v->agree ? "agree" : "asked: THEY DIFFER", revision);
    }
}

/* The highest revision that all answering members have reached. */
static int64_t common_revision(const struct cli_arguments *arguments, struct member_hash *all, size_t count)
{
    int64_t revision = INT64_MAX;
    ask_all(arguments, all, count, 0);
    for (size_t i = 0; i < count; i++) {
        if (all[i].answered && all[i].revision < revision) {
            revision = all[i].revision;
        }
    }
    return revision == INT64_MAX ? 0 : revision;
}

int command_hash(const struct cli_arguments *arguments)
{
    Etcdserverpb__MemberListResponse *members = NULL;
    enum cli_exit code = cli_fetch_members(arguments, &members);
    if (code != CLI_OK) {
        return code;
    }
    size_t count = members->n_members;
    struct member_hash *all = mem_zalloc(count * sizeof(*all));
    for (size_t i = 0; i < count; i++) {
        all[i].name = members->members[i]->name;
        cli_member_address(members->members[i], all[i].address, sizeof(all[i].address));
    }
    struct verdict v = {0};
    int64_t revision = 0;
    for (int round = 0; round < ROUNDS_MAX && !(v.answered == count && v.comparable); round++) {
        revision = arguments->revision > 0 ? arguments->revision : common_revision(arguments, all, count);
        ask_all(arguments, all, count, revision);
        v = judge(all, count);
    }
    print_hashes(arguments, all, count, revision, &v);
    mem_free(all);
    cli_free(members);
    return count > 0 && v.answered == count && v.comparable && v.agree ? CLI_OK : CLI_FAILED;
}
