/* SPDX-License-Identifier: Apache-2.0 */
/* users.c: see users.h. */
#include "users.h"

#include "state.h"

static void write_row(void *context, struct view name, struct view value)
{
    if (value.size > 0) {
        system_put(context, name, value);
    } else {
        system_remove(context, name);
    }
}

enum err users_apply(struct kv *kv, struct view change)
{
    const struct auth_writer writer = {.write = write_row, .context = kv};
    struct auth_change decoded;
    enum err refusal = auth_change_decode(change, &decoded);
    if (refusal != OK) {
        return refusal;
    }
    /* Also with partitions. Otherwise a user could keep the role root by always having a grant of it under way. */
    if (kv->auth->enabled && decoded.checked_revision < kv->auth->restricted_revision) {
        return ERR_RIGHTS_CHANGED;
    }
    return auth_change_fits(kv->auth, &decoded) ? auth_change_apply(kv->auth, &decoded, &writer) : ERR_AUTH_FULL;
}

enum err users_jump(struct kv *kv, uint64_t now_ms)
{
    return auth_rows_jump(kv->auth, now_ms, &(struct auth_writer){.write = write_row, .context = kv}) ? OK
                                                                                                      : ERR_CORRUPT;
}

enum err users_refusal(const struct kv *kv, enum command_op op, uint64_t checked_revision)
{
    /* With partitions, the node has caught up before its check: the other groups do not know the users. */
    if (!kv->auth->enabled || checked_revision >= kv->auth->restricted_revision || kv->at) {
        return OK;
    }
    return command_has_rule(op, OP_RULE_RIGHTS) ? ERR_RIGHTS_CHANGED : OK;
}

enum err users_load(struct kv *kv)
{
    struct view name = {0};
    struct view value;
    enum err error = OK;
    while (error == OK && kv_system_next(kv, view_of_text(AUTH_ROW_PREFIX), &name, &value)) {
        error = auth_rows_load(kv->auth, name, value);
    }
    return error;
}

enum err kv_load_error(const struct kv *kv)
{
    return kv->load_error;
}

const struct auth *kv_auth(const struct kv *kv)
{
    return kv->auth;
}
