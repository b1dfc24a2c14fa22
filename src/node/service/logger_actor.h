/* SPDX-License-Identifier: Apache-2.0 */
/*
 * logger_actor.h: the logger writes log lines to stderr, so that no other actor waits when the reader of stderr is
 * slow. It also keeps the newest notices, warnings and errors: the events that the console lists.
 *
 * In    from all threads: LOGGER_LINE, through log_event
 *       from client: LOGGER_SURVEY
 * Out   stderr
 *       to client: CLIENT_SURVEY
 */
#ifndef HOLDFAST_LOGGER_ACTOR_H
#define HOLDFAST_LOGGER_ACTOR_H

#include "actor.h"

#define LOGGER_LINES_MAX  4096 /* not yet written; further lines are dropped, and the log says how many */
#define LOGGER_EVENTS_MAX 1024

struct actor *logger_actor_create(void);
/* Send all log lines to the logger from now on. */
void logger_install(struct actor *logger);
/* Write log lines directly again, for the last lines of the process. */
void logger_uninstall(void);

#endif
