/* SPDX-License-Identifier: Apache-2.0 */
/* sickness_text.c: a sickness in words, for the log, doctor and /readyz; see sickness.h. */
#include "sickness.h"

#include <stdio.h>

#define FIGURE_TEXT_MAX 64
#define MIB             (UINT64_C(1) << 20)

const char *sickness_name(enum sickness_kind kind)
{
    switch (kind) {
    case SICK_NOT:
        break;
    case SICK_DISK_SLOW:
        return "disk_slow";
    case SICK_DISK_FULL:
        return "disk_full";
    case SICK_LINK:
        return "link_slow";
    case SICK_CUT_OFF:
        return "cut_off";
    case SICK_ALONE:
        return "alone";
    }
    return "none";
}

/* "0.4 ms", "301 ms", or with delayed round trips "1.1 ms with 19 % delayed". */
static void time_text(uint64_t us, uint32_t delayed_permille, char out[FIGURE_TEXT_MAX])
{
    int decimals = us < 10000 ? 1 : 0;
    if (delayed_permille < 10) {
        (void)snprintf(out, FIGURE_TEXT_MAX, "%.*f ms", decimals, (double)us / 1000);
        return;
    }
    (void)snprintf(out, FIGURE_TEXT_MAX, "%.*f ms with %" PRIu32 " %% delayed", decimals, (double)us / 1000,
                   delayed_permille / 10);
}

static const char *other_name(const struct sickness *s, const struct configuration *members)
{
    if (s->other == 0) {
        return "a majority";
    }
    int at = configuration_find(members, s->other);
    return at >= 0 ? members->members[at].name : "a former member";
}

void sickness_text(const struct sickness *s, const struct configuration *members, char out[SICKNESS_TEXT_MAX])
{
    char own[FIGURE_TEXT_MAX], usual[FIGURE_TEXT_MAX];
    time_text(s->own, s->own_delayed_permille, own);
    time_text(s->usual, s->usual_delayed_permille, usual);
    switch (s->kind) {
    case SICK_NOT:
        (void)snprintf(out, SICKNESS_TEXT_MAX, "it is healthy");
        return;
    case SICK_DISK_SLOW:
        (void)snprintf(out, SICKNESS_TEXT_MAX, "its disk takes %s per write, compared with %s on the other members",
                       own, usual);
        return;
    case SICK_DISK_FULL:
        (void)snprintf(out, SICKNESS_TEXT_MAX,
                       "its disk is full: %" PRIu64 " MiB are free, compared with %" PRIu64 " MiB on the other members",
                       s->own / MIB, s->usual / MIB);
        return;
    case SICK_LINK:
        (void)snprintf(out, SICKNESS_TEXT_MAX, "its round trips to %s take %s, compared with %s for the other members",
                       other_name(s, members), own, usual);
        return;
    case SICK_CUT_OFF:
        (void)snprintf(out, SICKNESS_TEXT_MAX, "it cannot reach %s, although other members can",
                       other_name(s, members));
        return;
    case SICK_ALONE:
        (void)snprintf(out, SICKNESS_TEXT_MAX, "it cannot reach a quorum of the voters; they may be down");
        return;
    }
}
