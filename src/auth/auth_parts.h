/* SPDX-License-Identifier: Apache-2.0 */
/* auth_parts.h: what the files behind include/auth.h share. */
#ifndef HOLDFAST_AUTH_PARTS_H
#define HOLDFAST_AUTH_PARTS_H

#include "auth.h"

/* auth_state.c. A name that is added is valid and new, and one that is removed exists. */
struct auth_user *auth_user_add(struct auth *auth, const char *name);
void auth_user_remove(struct auth *auth, const char *name);
void auth_user_grant(struct auth_user *user, const char *role);
void auth_user_revoke(struct auth_user *user, const char *role);
struct auth_role *auth_role_add(struct auth *auth, const char *name);
void auth_role_remove(struct auth *auth, const char *name);
/* The enum auth_access of the permission for exactly these keys; 0: there is none. */
unsigned auth_role_access(const struct auth_role *role, struct view key, struct view range_end);
/* Replaces a permission for exactly these keys. */
void auth_role_grant(struct auth_role *role, enum auth_access access, struct view key, struct view range_end);
/* False: the role has no permission for exactly these keys. */
bool auth_role_revoke(struct auth_role *role, struct view key, struct view range_end);
void auth_signer_add(struct auth *auth, const uint8_t key[AUTH_SIGNER_BYTES]);

/* auth_rows.c. Each writes a row as it is in the state, or removes it. writer may be NULL. */
void auth_rows_write_head(const struct auth *auth, const struct auth_writer *writer);
void auth_rows_write_signers(const struct auth *auth, const struct auth_writer *writer);
void auth_rows_write_user(const struct auth *auth, const char *name, const struct auth_writer *writer);
void auth_rows_write_role(const struct auth *auth, const char *name, const struct auth_writer *writer);

/* etcd's range_end for "up to the last key". */
static inline bool auth_is_open_end(struct view range_end)
{
    return range_end.size == 1 && range_end.data[0] == 0;
}

#endif
