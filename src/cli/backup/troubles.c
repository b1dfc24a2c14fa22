/* SPDX-License-Identifier: Apache-2.0 */
/* troubles.c: see troubles.h. */
#include "troubles.h"

#include "backup_report.h"
#include "text.h"

#include <stdio.h>
#include <string.h>

static const char *const names[TROUBLE_KINDS] = {
    [TROUBLE_CHANGES] = "changes are not archived",
    [TROUBLE_COPY] = "the full backup has failed",
    [TROUBLE_VERIFY] = "the verification has failed",
    [TROUBLE_SURVEY] = "the archive cannot be listed",
    [TROUBLE_RIVAL] = BACKUP_PROBLEM_SHARED,
    [TROUBLE_PRUNE] = "old backups are not removed",
    [TROUBLE_CLUSTER] = "the service cannot use its node",
    [TROUBLE_ACCESS] = "the service cannot use the archive",
};

bool troubles_have(const struct troubles *t, enum trouble kind)
{
    return t->of[kind].text[0] != '\0';
}

void troubles_note(struct troubles *t, enum trouble kind, enum err error, const struct problem *problem)
{
    struct problem *last = &t->of[kind];
    if (error == OK && troubles_have(t, kind)) {
        log_event(LOG_NOTICE, "a problem is over", "was=\"%s\"", names[kind]);
        last->text[0] = '\0';
    }
    if (error == OK) {
        return;
    }
    const char *reason = problem->text[0] != '\0' ? problem->text : err_text(error);
    if (strcmp(last->text, reason) != 0) {
        log_event(LOG_WARNING, names[kind], "reason=\"%s\"", reason);
        problem_set(last, "%s", reason);
    }
}

void troubles_forget(struct troubles *t, enum trouble first, enum trouble end)
{
    for (size_t kind = first; kind < end; kind++) {
        t->of[kind].text[0] = '\0';
    }
}

struct trouble_text troubles_text(const struct troubles *t, enum trouble first, enum trouble end)
{
    struct trouble_text out = {""};
    for (size_t kind = first; kind < end && out.text[0] == '\0'; kind++) {
        if (troubles_have(t, (enum trouble)kind)) {
            (void)snprintf(out.text, sizeof(out.text), "%s: %.450s", names[kind], t->of[kind].text);
        }
    }
    text_make_printable(out.text); /* the cut may have split a character */
    return out;
}
