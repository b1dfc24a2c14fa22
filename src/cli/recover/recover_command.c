/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover_command.c: `recover` in a running cluster. A node makes the plan, and the cluster carries it out
 * (node/multi/multi_force.c). This command adds what only the operator's machine can do: it checks from a second place
 * that the unreachable members are gone, and loads partitions from the backup archive.
 */
#include "recover_archive.h"
#include "recover_offline.h"
#include "recover_print.h"

#include "cli/commands.h"
#include "net/blocking.h"
#include "net/grpc.h"
#include "text.h"

#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

#define DIAL_PATIENCE_MS  2000 /* the kernel repeats a lost SYN after a second */
#define PROXY_PATIENCE_MS 500
#define POLL_MS           200
/* A recovery that is refused for so long has met a further failure. Until then a node may only be restarting. */
#define REFUSED_MS_MAX 20000

struct recovery {
    const struct cli_arguments *arguments;
    struct cli_session session;
    Holdfast__V1__RecoverRequest request;
    uint64_t removable[MEMBERS_MAX];
    struct archive_source *archive; /* NULL: none is needed */
    struct recover_view view;
};

static enum cli_exit ask(struct recovery *r, Holdfast__V1__RecoverResponse **out)
{
    const struct cli_policy policy = {
        .repeat = REPEAT_IF_UNAVAILABLE, .waits_for_leader = r->request.force, .expected_refusal = "unknown method"};
    cli_free(*out);
    *out = NULL;
    r->session.waits_for = r->request.force ? "the recovery" : "the plan";
    enum cli_exit code = cli_call(&r->session, METHOD_RECOVER, &r->request.base, policy, out);
    r->session.waits_for = NULL;
    if (code == CLI_FAILED && r->session.answer.status == GRPC_UNIMPLEMENTED) {
        fprintf(stderr, "holdfastctl: %s cannot recover online; upgrade the surviving nodes to this release first\n",
                cli_session_endpoint(&r->session));
    } else if (code == CLI_FAILED && r->session.answer.status == GRPC_PERMISSION_DENIED) {
        fprintf(stderr, "  recover needs the root role: use --user root, or --cert with such a user's certificate\n");
    } else if (code == CLI_UNREACHABLE && !r->request.force) {
        recover_advise_offline();
    }
    return code;
}

static bool needs_archive(const Holdfast__V1__RecoverResponse *plan)
{
    for (size_t i = 0; i < plan->n_groups; i++) {
        if (plan->groups[i]->source == HOLDFAST__V1__RECOVERED_GROUP__SOURCE__BACKUP) {
            return true;
        }
    }
    return false;
}

/* ---- the plan ---------------------------------------------------------------------------------------- */

/* A proxy without a backend accepts a connection and closes it. A node waits for the caller's first message. */
static bool is_listening(const char *address, char answer[RECOVER_ANSWER_MAX])
{
    const char *why = "the connection is closed at once";
    int fd = blocking_dial(address, DIAL_PATIENCE_MS, &why);
    bool listens = fd >= 0 && poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, PROXY_PATIENCE_MS) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    (void)snprintf(answer, RECOVER_ANSWER_MAX, "%s%s",
                   listens ? "still accepts connections" : "unreachable: ", listens ? "" : why);
    return listens;
}

/* A member that is only cut off from the survivors, or frozen, could go on serving as a second store. */
static void check_unreachable(struct recovery *r)
{
    struct recover_view *v = &r->view;
    for (size_t i = 0; i < v->plan->n_unreachable && i < MEMBERS_MAX; i++) {
        const Holdfast__V1__UnreachableMember *m = v->plan->unreachable[i];
        r->removable[r->request.n_remove++] = m->id;
        if (m->replaced) {
            text_copy(v->answers[i], sizeof(v->answers[i]), "runs without its data, and will join again");
        } else if (is_listening(m->peer, v->answers[i]) && v->plan->removes) {
            problem_set(&v->refusal,
                        "%s still accepts connections, so a recovery could split the cluster. If it has just started, "
                        "rerun the command. Otherwise repair its network, or stop it",
                        m->name);
        }
    }
}

static enum cli_exit make_plan(struct recovery *r)
{
    struct recover_view *v = &r->view;
    struct problem problem = {""};
    enum err error = OK;
    enum cli_exit code = ask(r, &v->plan);
    if (code == CLI_OK && needs_archive(v->plan)) {
        error = recover_archive_open(&r->session, v->plan, &r->archive, &r->request.backup_revision, &problem);
        code = error == OK ? ask(r, &v->plan) : code;
    }
    if (code != CLI_OK) {
        return code;
    }
    if (error == OK && r->archive != NULL && v->plan->refusal[0] == '\0') {
        error = recover_archive_check(r->archive, v->plan, &problem);
    }
    if (error != OK && r->request.backup_revision != 0) {
        problem_set(&v->refusal, "the archive cannot be used: %s", problem.text);
    } else if (error != OK) {
        problem_set(&v->refusal, "%s%sthe archive cannot be used: %s", v->plan->refusal,
                    v->plan->refusal[0] != '\0' ? ". Here, " : "", problem.text);
    } else {
        problem_set(&v->refusal, "%s", v->plan->refusal);
    }
    check_unreachable(r);
    return CLI_OK;
}

/* ---- the recovery ------------------------------------------------------------------------------------ */

/* Repeats the request until the cluster has finished. So it also starts the recovery again after a crash. */
static enum cli_exit follow(struct recovery *r, Holdfast__V1__RecoverResponse **now)
{
    uint64_t accepted_ms = grpc_channel_clock_ms();
    r->request.force = true;
    for (bool is_first = true;; is_first = false) {
        enum cli_exit code = ask(r, now);
        if (code != CLI_OK) {
            fprintf(stderr, "holdfastctl: the recovery may be unfinished; rerun the command\n");
            return code;
        }
        if ((*now)->refusal[0] == '\0') {
            accepted_ms = grpc_channel_clock_ms();
        } else if ((is_first && !(*now)->running) || grpc_channel_clock_ms() - accepted_ms > REFUSED_MS_MAX) {
            fprintf(stderr, "holdfastctl: %s\n", (*now)->refusal);
            return CLI_FAILED;
        }
        if (!(*now)->needed && (*now)->refusal[0] == '\0') {
            return CLI_OK;
        }
        (void)poll(NULL, 0, POLL_MS);
    }
}

/* The revision to which the group has gone back since the plan; 0: it has not. */
static int64_t cut_since_plan(const Holdfast__V1__RecoverResponse *plan, const Holdfast__V1__RecoveredGroup *now)
{
    for (size_t i = 0; i < plan->n_groups; i++) {
        if (plan->groups[i]->group == now->group) {
            return plan->groups[i]->last_cut != now->last_cut ? now->last_cut : 0;
        }
    }
    return now->last_cut;
}

static void print_done(const struct recovery *r, const Holdfast__V1__RecoverResponse *now, struct listing *l)
{
    if (l->json) {
        listing_array(l, "went_back");
    }
    for (size_t i = 0; i < now->n_groups; i++) {
        int64_t cut = cut_since_plan(r->view.plan, now->groups[i]);
        if (cut != 0 && l->json) {
            listing_object(l, NULL);
            listing_text(l, "partition", NULL, now->groups[i]->partition);
            listing_value(l, "revision", NULL, "%" PRId64, cut);
            listing_close(l);
        } else if (cut != 0) {
            printf("went back      %s, to revision %" PRId64 "\n", recover_group_text(now->groups[i]).text, cut);
        }
    }
    if (l->json) {
        listing_close(l);
        return;
    }
    printf("done           all keys are served again\n"
           "next           Start the lost nodes with empty data directories. The cluster restores its replicas on\n"
           "               the nodes that it has; holdfastctl doctor shows what is missing\n");
}

static enum cli_exit force(struct recovery *r, struct listing *l)
{
    Holdfast__V1__RecoverResponse *now = NULL;
    struct problem problem = {""};
    (void)fflush(stdout);
    enum cli_exit code = follow(r, &now);
    if (code == CLI_OK && r->archive != NULL && archive_source_load(r->archive, r->arguments, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n  rerun the command to resume loading the archive\n", problem.text);
        code = CLI_FAILED;
    }
    if (code == CLI_OK) {
        print_done(r, now, l);
    }
    cli_free(now);
    return code;
}

static enum cli_exit conclude(struct recovery *r, struct listing *l)
{
    const struct recover_view *v = &r->view;
    if (v->refusal.text[0] != '\0') {
        (void)fflush(stdout);
        fprintf(stderr, "holdfastctl: %s. Nothing was changed\n", v->refusal.text);
        return CLI_FAILED;
    }
    if (!v->plan->needed && !needs_archive(v->plan)) {
        if (!l->json) {
            printf("nothing to do  every group has quorum%s\n",
                   v->plan->n_unreachable > 0 ? "; start the members that are down, or replace them" : "");
        }
        return r->arguments->force ? CLI_FAILED : CLI_OK;
    }
    if (r->arguments->force) {
        return force(r, l);
    }
    if (!l->json) {
        printf("next           Nothing was changed. If these members are only down, start them instead. If their\n"
               "               data is lost for good, rerun with --force\n");
    }
    return CLI_OK;
}

int command_recover(const struct cli_arguments *arguments)
{
    if (arguments->plan == arguments->force) {
        return cli_misuse(arguments, "expected either --plan or --force");
    }
    struct recovery *r = mem_zalloc(sizeof(*r));
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    r->arguments = r->session.arguments = arguments;
    holdfast__v1__recover_request__init(&r->request);
    r->request.remove = r->removable;
    enum cli_exit code = make_plan(r);
    if (code == CLI_OK && l.json) {
        recover_list(&r->view, &r->session, &l);
        code = conclude(r, &l);
        listing_flag(&l, "done", NULL, code == CLI_OK && arguments->force);
        listing_end(&l);
    } else if (code == CLI_OK) {
        recover_print(&r->view, &r->session);
        code = conclude(r, &l);
    }
    archive_source_close(&r->archive);
    cli_free(r->view.plan);
    cli_session_close(&r->session);
    mem_free(r);
    return code;
}
