/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_guard.h: the points in the life of a call at which its user is checked. This folder calls these functions, and
 * access/ implements them. A check may itself need reads, which it makes with an internal call. So access/ uses this
 * folder, and this folder knows nothing else of access/.
 */
#ifndef HOLDFAST_CLIENT_CALL_GUARD_H
#define HOLDFAST_CLIENT_CALL_GUARD_H

#include "call_transport.h"

#define AUDIT_UNKNOWN "unknown" /* the audited result of a change whose call ended before the reply */

/* ---- admission ------------------------------------------------------------------------------- */

/* A call was admitted. */
void access_begin(struct client_actor *a, struct client_call *call, const struct call_request *request);
/* Whether authentication is on, and the call's user cannot be proven without waiting. */
bool access_is_stranger(struct client_actor *a, struct client_call *call);
/* The name of the call's user, after a successful check while authentication is on. */
const char *access_user_name(const struct client_call *call);

/* ---- messages -------------------------------------------------------------------------------- */

/* Passes the message to the ops if the user may call the method, now or later. May free the call. */
void access_dispatch(struct client_actor *a, struct client_call *call, struct view message);
/* The call is no longer paused. May free it. */
void access_resume(struct client_actor *a, struct client_call *call);
/* True: messages are held, and call_half_close is called again after them. */
bool access_holds_half_close(struct client_call *call);

/* ---- steps ----------------------------------------------------------------------------------- */

/* Checks the current read or write. True: *error is OK, the refusal, or why the check failed. False: the check waits,
 * and calls call_send_again later. */
MUST_USE bool access_check_step(struct client_actor *a, struct client_call *call, enum err *error);
/* Checks the keys that only the answer to an allowed query names: those of a lease. */
MUST_USE enum err access_check_answer(struct client_actor *a, struct client_call *call, const struct query *query,
                                      const struct result *result);
/* Call it when call->step.command has just been allowed. A command that changes users or roles gets the revision of the
 * users and roles that allowed it. A command that revokes a lease gets the keys that its user may delete. */
void access_stamp(const struct client_actor *a, struct client_call *call);
/* How far this actor had applied group 0 when it allowed the step just now. It becomes the step's checked_index, as in
 * struct query. It is 0 if the group need not check it. */
uint64_t access_checked_index(const struct client_actor *a, const struct client_call *call);
/* The disk has begun to hang. Checks that wait for the node to catch up are made again, because some need not wait
 * now. */
void access_disk_hangs(struct client_actor *a);
/* Writes the audit line of the current step, which is a write. ERR_TIMEOUT: its outcome is unknown. */
void access_audit_write(struct client_actor *a, struct client_call *call, enum err error);

/* ---- the end --------------------------------------------------------------------------------- */

/* A check that waits is given up. */
void access_forget(struct client_actor *a, struct client_call *call);
/* The call ends with this result, for the audit log. */
void access_ended(struct client_actor *a, struct client_call *call, const char *result);
void access_free(struct client_call *call);

#endif
