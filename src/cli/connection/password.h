/* SPDX-License-Identifier: Apache-2.0 */
/* password.h: gets passwords from the command line, a file or the terminal. Every result is freed with
 * password_free. */
#ifndef HOLDFAST_CLI_PASSWORD_H
#define HOLDFAST_CLI_PASSWORD_H

#include "base.h"

/* Copy a password that is part of the command line, and erase it there, so that the process list does not show it. */
char *password_take(const char *argument);
/* The first line of a file; "-": of standard input. NULL: an error has been printed. */
char *password_from_file(const char *path);
/* Ask at the terminal, without echo. NULL: there is no terminal, or no answer. */
char *password_ask(const char *question, const char *user);
void password_free(char **password);

#endif
