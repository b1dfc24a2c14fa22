/* SPDX-License-Identifier: Apache-2.0 */
/* each_member.c: see each_member.h. */
#include "each_member.h"

#include "cli/connection/ask.h"
#include "cli/connection/members.h"
#include "net/grpc.h"

enum cli_exit each_member_open(const struct cli_arguments *arguments, struct each_member *out)
{
    *out = (struct each_member){.credentials = arguments->credentials, .timeout_ms = arguments->timeout_ms};
    enum cli_exit code = cli_fetch_members(arguments, &out->list, &out->entry);
    if (code != CLI_OK) {
        return code;
    }
    out->members = mem_zalloc(MEMBERS_MAX * sizeof(*out->members));
    for (size_t i = 0; i < out->list->n_members && out->count < MEMBERS_MAX; i++) {
        const Etcdserverpb__Member *listed = out->list->members[i];
        struct asked_member *m = &out->members[out->count];
        *m = (struct asked_member){.id = listed->id, .name = listed->name};
        cli_member_address(listed, m->address, sizeof(m->address));
        out->count += m->address[0] != '\0';
    }
    return CLI_OK;
}

static void take_answer(struct asked_member *m, const struct cli_question *q, uint64_t begun_ms)
{
    cli_free(m->response);
    m->response = cli_ask_response(q);
    m->status = q->answered ? q->answer.status : GRPC_UNAVAILABLE;
    m->took_ms = q->answered ? q->answered_ms - begun_ms : 0;
    (void)snprintf(m->problem, sizeof(m->problem), "%s",
                   m->response == NULL && m->status == GRPC_OK ? "its answer cannot be read" : q->problem);
}

size_t each_member_ask(struct each_member *all, enum method_kind method, const ProtobufCMessage *request)
{
    struct cli_question *questions = mem_zalloc(all->count * sizeof(*questions));
    struct asked_member *asked[MEMBERS_MAX];
    struct cli_asking asking;
    size_t count = 0, responses = 0;
    for (struct asked_member *m = all->members; m < all->members + all->count; m++) {
        if (!m->skipped) {
            asked[count] = m;
            questions[count++] = (struct cli_question){.address = m->address,
                                                       .entry = all->entry,
                                                       .member_id = m->id,
                                                       .method = method,
                                                       .request = m->request != NULL ? m->request : request};
        }
    }
    uint64_t begun_ms = grpc_channel_clock_ms();
    cli_ask_start(&asking, questions, count, all->credentials, all->timeout_ms);
    asking.patient = all->waits_for != NULL;
    while (!cli_ask_wait(&asking, asking.patient ? CLI_PROGRESS_MS : UINT32_MAX, ASK_ALL)) {
        fprintf(stderr, "holdfastctl: waiting for %s of", all->waits_for);
        for (size_t i = 0; i < count; i++) {
            if (!questions[i].done) {
                fprintf(stderr, " %s,", asked[i]->name);
            }
        }
        fprintf(stderr, " %" PRIu64 " s so far\n", (grpc_channel_clock_ms() - begun_ms) / 1000);
    }
    for (size_t i = 0; i < count; i++) {
        take_answer(asked[i], &questions[i], begun_ms);
        responses += asked[i]->response != NULL;
    }
    cli_ask_end(&asking);
    mem_free(questions);
    return responses;
}

void each_member_close(struct each_member *all)
{
    for (size_t i = 0; i < all->count; i++) {
        cli_free(all->members[i].response);
    }
    mem_free(all->members);
    cli_free(all->list);
}
