/* SPDX-License-Identifier: Apache-2.0 */
/* past.h: finds the revision that --at or --rev means, and whether the cluster's history still has it. */
#ifndef HOLDFAST_CLI_PAST_H
#define HOLDFAST_CLI_PAST_H

#include "cli/connection/session.h"
#include "cli/output/listing.h"

struct past {
    int64_t time_ms;   /* of --at; 0: --rev was given */
    int64_t revision;  /* 0: the cluster does not know which revision it had at that time */
    int64_t oldest_ms; /* with --at, if not `kept`: the oldest time that can be read; 0: no revision has a time */
    /* With --at: the revisions after `revision` up to this one may also be from before that time, because times are
     * recorded only once a second. INT64_MAX: all later ones, which have no time yet. 0: none. */
    int64_t uncertain_revision;
    bool kept; /* the keys can be read at that revision */
};

/* Reads --at or --rev without asking the cluster. Any result but CLI_OK has been explained on stderr. */
enum cli_exit past_parse(const struct cli_arguments *arguments, int64_t now_ms, struct past *out);

/*
 * The command line must have --at or --rev. Any result but CLI_OK has been explained on stderr. A time near a jump of
 * the cluster's clock gives CLI_FAILED.
 *
 * key, end  the keys that the command will read; the user needs no rights on others
 */
enum cli_exit past_find(struct cli_session *session, struct view key, struct view end, struct past *out);

/* Print to stderr that the history does not go back so far, and how far it goes. */
void past_print_missing(const struct past *past);

/* The fields at_revision and, with --at, at_ms and at. */
void past_list(struct listing *l, const struct past *past);

#endif
