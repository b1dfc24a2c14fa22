/* SPDX-License-Identifier: Apache-2.0 */
/* auth_parts.h: what the files behind include/auth.h share. */
#ifndef HOLDFAST_AUTH_PARTS_H
#define HOLDFAST_AUTH_PARTS_H

#include "auth.h"

/* Each item counts this many bytes for the limits, in addition to its keys. That is about the memory that it needs.
 * sizeof is not used, because all nodes must count the same. */
#define NAMED_BYTES ((size_t)384) /* a user or role */
#define ITEM_BYTES  ((size_t)64)  /* a permission, or a role of a user */

/* auth_state.c. A name that is added is valid and new, and one that is removed exists. */
struct auth_user *auth_user_add(struct auth *auth, const char *name);
void auth_user_remove(struct auth *auth, const char *name);
void auth_user_grant(struct auth *auth, struct auth_user *user, const char *role);
void auth_user_revoke(struct auth *auth, struct auth_user *user, const char *role);
struct auth_role *auth_role_add(struct auth *auth, const char *name);
void auth_role_remove(struct auth *auth, const char *name);
/* Replaces a permission for exactly these keys, and returns it. */
struct auth_permission *auth_role_grant(struct auth *auth, struct auth_role *role, enum auth_access access,
                                        struct view key, struct view range_end);
void auth_role_revoke(struct auth *auth, struct auth_role *role, struct auth_permission *permission);
void auth_signer_add(struct auth *auth, const uint8_t key[AUTH_SIGNER_BYTES]);

/* auth_rows.c. Each writes a row as it is in the state, or removes it. writer may be NULL. */
void auth_rows_write_head(const struct auth *auth, const struct auth_writer *writer);
void auth_rows_write_signers(const struct auth *auth, const struct auth_writer *writer);
void auth_rows_write_user(const struct auth *auth, const char *name, const struct auth_writer *writer);
void auth_rows_write_role(const struct auth *auth, const char *name, const struct auth_writer *writer);
/* Writes or removes the row of a permission that has one of its own. */
void auth_rows_write_permission(const char *role, const struct auth_permission *p, bool removed,
                                const struct auth_writer *writer);

/* etcd's range_end for "up to the last key". */
static inline bool auth_is_open_end(struct view range_end)
{
    return range_end.size == 1 && range_end.data[0] == 0;
}

#endif
