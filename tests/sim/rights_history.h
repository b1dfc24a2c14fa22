/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rights_history.h: a model of users and their rights at each revision, and the rules for calls. It learns of a change when
 * the first node applies it. Apart from the decoder of a change it shares no code with src/auth.
 *
 * Rules
 *  1. A write or a linearizable read is allowed or refused by rights that were in force while it ran. So is a renewal,
 *     except that a node without partitions allows it by its own rights (docs/users.md).
 *  2. A node allows no call by older rights than those in its log. So a node that joins knows the rights of that time.
 *  3. A node relays no call by older rights than those at its start.
 *  4. With one group, a read or an event shows a revision only to a user who had the right at that revision or later.
 *  5. When its node learns that a watcher has lost its right, the watcher gets no further event, and ends. No other watcher
 *     is cancelled for its rights.
 */
#ifndef HOLDFAST_SIM_RIGHTS_HISTORY_H
#define HOLDFAST_SIM_RIGHTS_HISTORY_H

#include "auth.h"
#include "checkers.h"

#define RIGHTS_USERS 3 /* user 0 is root. Each other user has a role of the same name */
#define RIGHTS_AREAS 2 /* a permission covers one area: so many keys, which follow each other: */
#define AREA_KEYS    6

extern const char *const rights_names[RIGHTS_USERS];

struct rights_user {
    bool exists, role_exists, has_role, has_root;
    uint64_t login_revision_min;
    unsigned access[RIGHTS_AREAS]; /* of its role */
};

struct rights {
    bool enabled;
    uint64_t index, term;   /* of the entry that has made them */
    int64_t store_revision; /* of group 0 at that entry */
    struct rights_user users[RIGHTS_USERS];
};

/* The rights that a call needs. */
struct rights_call {
    uint32_t user;
    uint64_t login_revision;       /* of its token; 0: it has none */
    bool token_is_local;           /* other nodes may not know the key of its token */
    bool needs_root;               /* otherwise: */
    unsigned access[RIGHTS_AREAS]; /* enum auth_access; 0: none */
};

struct rights_history {
    struct checks *checks;
    struct rights *states; /* states[r - 1] has revision r */
    size_t revision, state_capacity;
    uint64_t allowed, refused, watchers_ended;
};

void rights_history_start(struct rights_history *h, struct checks *checks);
void rights_history_free(struct rights_history *h);
/* A node of group 0 has applied this encoded change just now. */
void rights_history_applied(struct rights_history *h, const struct kv *kv, struct view change);
const struct rights *rights_now(const struct rights_history *h);
/* The newest revision whose entry is in this log. */
uint64_t rights_in_log(const struct rights_history *h, const struct checks_log *log);

/* The call needs this access to the keys from `first` to `last`, too. */
void rights_need(struct rights_call *call, uint32_t first, uint32_t last, enum auth_access access);
bool rights_allow(const struct rights_history *h, uint64_t revision, const struct rights_call *call);
/* Fails with this rule, unless rights from the revision `since` on give the call this answer. */
void rights_expect(struct rights_history *h, const struct rights_call *call, uint64_t since, bool allowed, int rule);
/* Rule 4 */
void rights_shown(struct rights_history *h, const struct rights_call *call, int64_t store_revision);

#endif
