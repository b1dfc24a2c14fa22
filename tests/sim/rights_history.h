/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rights_history.h: a model of users and their rights at each revision, and the calls that are judged by it. Apart from the
 * decoder of a change it shares no code with src/auth.
 *
 * Rules
 *  1. A write takes effect only if its user has the right at its place in the log.
 *  2. A refused write never takes effect, and an acknowledged one has. The model of the store gets only writes that take
 *     effect, and checkers.h compares every node with it.
 *  3. A write or a linearizable read is allowed or refused by rights that were in force while it ran.
 *  4. A read or an event shows a revision only to a user who had the right at that revision or later.
 *  5. When its node learns that a watcher has lost its right, the watcher gets no further event, and ends. No other watcher
 *     is cancelled for its rights.
 */
#ifndef HOLDFAST_SIM_RIGHTS_HISTORY_H
#define HOLDFAST_SIM_RIGHTS_HISTORY_H

#include "checkers.h"

#define RIGHTS_USERS 3 /* user 0 is root. Each other user has a role of the same name */
#define RIGHTS_KEYS  2

extern const char *const rights_names[RIGHTS_USERS];

struct rights_user {
    bool exists, role_exists, has_role, has_root;
    uint64_t login_revision_min;
    unsigned access[RIGHTS_KEYS]; /* of its role */
};

struct rights {
    bool enabled;
    uint64_t restricted_revision;
    int64_t store_revision; /* when they came into force */
    struct rights_user users[RIGHTS_USERS];
};

enum rights_kind { RIGHTS_LOGIN, RIGHTS_CHANGE, RIGHTS_PUT, RIGHTS_READ, RIGHTS_LOCAL_READ, RIGHTS_WATCH };

struct rights_call {
    enum rights_kind kind;
    uint32_t user, key;
    uint64_t login_revision; /* of its token; 0: it has none */
    uint64_t first_revision; /* of the rights when it began */
    bool refused, took_effect;
    bool must_end; /* rule 5 */
};

struct rights_figures {
    uint64_t changes, allowed, refused, refused_in_log, watchers_ended;
};

/* A call is named by its place in `calls`. */
struct rights_history {
    struct checks *checks;
    struct rights *states; /* states[r - 1] has revision r */
    size_t revision, state_capacity;
    struct rights_call *calls;
    size_t count, capacity;
    struct map by_request; /* (origin, request_id) -> call; filled by the clients */
    struct rights_figures figures;
};

/* From now on the model of `checks` asks this history about each entry. */
void rights_history_start(struct rights_history *h, struct checks *checks);
void rights_history_free(struct rights_history *h);

size_t rights_history_ask(struct rights_history *h, const struct rights_call *call);
/* The call has succeeded, or was refused for its rights. */
void rights_history_answer(struct rights_history *h, size_t call, bool allowed);
/* The client sees its key as of this revision of the store. */
void rights_history_shown(struct rights_history *h, size_t call, int64_t store_revision);
/* The watcher is open, and its node has this revision of the rights. */
void rights_history_watching(struct rights_history *h, size_t call, uint64_t revision);
void rights_history_cancelled(struct rights_history *h, size_t call);

#endif
