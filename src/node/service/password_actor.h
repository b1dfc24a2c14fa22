/* SPDX-License-Identifier: Apache-2.0 */
/*
 * password_actor.h: hashes and checks passwords, and signs tokens. bcrypt is slow on purpose, so it has a thread of its
 * own, where it delays only other log-ins.
 *
 * In    from client: PASSWORD_HASH, PASSWORD_CHECK
 *       from certificates: PASSWORD_TOKEN_KEYS
 * Out   to client: CLIENT_PASSWORD, once for each job
 */
#ifndef HOLDFAST_PASSWORD_ACTOR_H
#define HOLDFAST_PASSWORD_ACTOR_H

#include "actor.h"
#include "auth/token.h"

#define PASSWORD_JOBS_MAX 1024 /* if more wait, the address with most of them gets ERR_OVERLOAD */

/* The keys are copied. */
struct actor *password_actor_create(const struct token_keys *keys, unsigned bcrypt_cost);

#endif
