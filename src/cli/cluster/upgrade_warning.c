/* SPDX-License-Identifier: Apache-2.0 */
/* upgrade_warning.c: see upgrade_warning.h. */
#include "upgrade_warning.h"

#include "cli/connection/ask.h"
#include "feature.h"
#include "holdfast.pb-c.h"

#include <string.h>

#define PATIENCE_MS 2000 /* without an answer in this time, there is no warning */

/* The first answer of any endpoint, for cli_free; or NULL. */
static Holdfast__V1__GetClusterResponse *ask_any(const struct cli_arguments *arguments)
{
    struct cli_question *questions = mem_zalloc(arguments->endpoint_count * sizeof(*questions));
    struct cli_asking asking;
    for (size_t i = 0; i < arguments->endpoint_count; i++) {
        questions[i] = (struct cli_question){.address = arguments->endpoints[i], .method = METHOD_GET_CLUSTER};
    }
    cli_ask_start(&asking, questions, arguments->endpoint_count, arguments->credentials, arguments->timeout_ms);
    (void)cli_ask_wait(&asking, PATIENCE_MS, ASK_ANY);
    Holdfast__V1__GetClusterResponse *cluster = cli_ask_response(cli_ask_found(&asking));
    cli_ask_end(&asking);
    mem_free(questions);
    return cluster;
}

static bool raises_version(const Holdfast__V1__GetClusterResponse *c, unsigned level)
{
    if (c->upgrade == NULL || c->upgrade->feature_level >= level ||
        strcmp(c->upgrade->release, feature_level_release(level)) == 0) {
        return false;
    }
    for (size_t i = 0; i < c->n_members; i++) {
        if (strncmp(c->members[i]->version, c->upgrade->release, strlen(c->upgrade->release)) == 0) {
            return false; /* while a member has the old release, the cluster refuses the request instead */
        }
    }
    return true;
}

void cli_warn_of_upgrade_if(const struct cli_arguments *arguments, unsigned level, const char *condition)
{
    Holdfast__V1__GetClusterResponse *cluster = ask_any(arguments);
    if (cluster != NULL && raises_version(cluster, level)) {
        fprintf(stderr,
                "holdfastctl: %sthis command needs cluster version %s; afterwards no member can be downgraded to "
                "holdfast %s\n",
                condition, feature_level_release(level), cluster->upgrade->release);
    }
    cli_free(cluster);
}

void cli_warn_of_upgrade(const struct cli_arguments *arguments, unsigned level)
{
    cli_warn_of_upgrade_if(arguments, level, "");
}
