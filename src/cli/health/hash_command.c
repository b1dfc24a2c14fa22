/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hash_command.c: asks every member for the hash of its keys and history at the same revision and prints whether
 * all agree. Without --rev it uses the highest revision that all members have reached.
 *
 * Members of etcd hash their history too. So different hashes mean nothing if the members have compacted up to
 * different revisions.
 */
#include "cli/commands.h"
#include "cli/connection/each_member.h"
#include "cli/output/listing.h"

#define ROUNDS_MAX 3 /* a compaction between two requests makes another round necessary */

/* revision 0: the newest. */
static void ask_all(struct each_member *all, int64_t revision)
{
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    request.revision = revision;
    (void)each_member_ask(all, METHOD_HASH_KV, &request.base);
}

struct verdict {
    size_t answered;
    bool comparable, agree;
};

static struct verdict judge(const struct asked_member *all, size_t count)
{
    struct verdict v = {.comparable = true, .agree = true};
    const Etcdserverpb__HashKVResponse *first = NULL;
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__HashKVResponse *answer = all[i].response;
        if (answer == NULL) {
            continue;
        }
        v.answered++;
        if (first == NULL) {
            first = answer;
        } else {
            v.comparable = v.comparable && answer->compact_revision == first->compact_revision;
            v.agree = v.agree && answer->hash == first->hash;
        }
    }
    v.comparable = v.comparable || v.agree;
    return v;
}

static void print_members(struct listing *l, const struct asked_member *all, size_t count)
{
    static const Etcdserverpb__HashKVResponse none = ETCDSERVERPB__HASH_KVRESPONSE__INIT;
    listing_array(l, "members");
    for (size_t i = 0; i < count; i++) {
        const struct asked_member *m = &all[i];
        const Etcdserverpb__HashKVResponse *answer = m->response != NULL ? m->response : &none;
        listing_row(l);
        listing_text(l, "name", "MEMBER", m->name);
        listing_text(l, "client", "CLIENT ADDRESS", m->address);
        if (m->response == NULL) {
            listing_text(l, "problem", NULL, m->problem);
        }
        listing_known(l, m->response != NULL, m->response != NULL);
        listing_value(l, "hash", NULL, "%" PRIu32, answer->hash);
        listing_value(l, NULL, "HASH", "%08" PRIx32, answer->hash);
        listing_value(l, "compact_revision", NULL, "%" PRId64, answer->compact_revision);
        listing_value(l, NULL, "COMPACTED", "%" PRId64, MAX(answer->compact_revision, 0));
        listing_close(l);
    }
    listing_end(l);
}

static void print_hashes(const struct cli_arguments *arguments, const struct asked_member *all, size_t count,
                         int64_t revision, const struct verdict *v)
{
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    if (l.json) {
        bool judged = v->comparable && v->answered > 0;
        listing_object(&l, NULL);
        listing_value(&l, "revision", NULL, "%" PRId64, revision);
        if (judged) {
            listing_flag(&l, "agree", NULL, v->agree);
        } else {
            listing_value(&l, "agree", NULL, "null");
        }
        print_members(&l, all, count);
        return;
    }
    print_members(&l, all, count);
    for (size_t i = 0; i < count; i++) {
        if (all[i].response == NULL) {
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
static int64_t common_revision(struct each_member *all)
{
    int64_t revision = INT64_MAX;
    ask_all(all, 0);
    for (size_t i = 0; i < all->count; i++) {
        const Etcdserverpb__HashKVResponse *answer = all->members[i].response;
        revision = answer != NULL ? MIN(cli_revision_of(answer->header), revision) : revision;
    }
    return revision == INT64_MAX ? 0 : revision;
}

int command_hash(const struct cli_arguments *arguments)
{
    struct each_member all;
    enum cli_exit code = each_member_open(arguments, &all);
    if (code != CLI_OK) {
        return code;
    }
    all.waits_for = "the hash";
    size_t count = all.count;
    struct verdict v = {0};
    int64_t revision = 0;
    for (int round = 0; round < ROUNDS_MAX && !(v.answered == count && v.comparable); round++) {
        revision = arguments->revision > 0 ? arguments->revision : common_revision(&all);
        ask_all(&all, revision);
        v = judge(all.members, count);
    }
    print_hashes(arguments, all.members, count, revision, &v);
    each_member_close(&all);
    return count > 0 && v.answered == count && v.comparable && v.agree ? CLI_OK : CLI_FAILED;
}
