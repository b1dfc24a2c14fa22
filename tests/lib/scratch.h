/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.h: a temporary directory for a test, and commands of the shell in it. */
#ifndef HOLDFAST_SCRATCH_H
#define HOLDFAST_SCRATCH_H

#include "base.h"
#include "suite.h"

#include <stdarg.h>
#include <stdlib.h>

static char scratch[256];

/* True if the command succeeds. */
static inline PRINTF_LIKE(1, 2) bool shell(const char *format, ...)
{
    char command[2048];
    int used = snprintf(command, sizeof(command), "cd %s && ", scratch);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(command + used, sizeof(command) - (size_t)used, format, arguments);
    va_end(arguments);
    return system(command) == 0;
}

static inline void scratch_make(void)
{
    const char *parent = getenv("TMPDIR");
    snprintf(scratch, sizeof(scratch), "%s/holdfast-test-XXXXXX", parent != NULL ? parent : "/tmp");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(scratch));
}

static inline void scratch_remove(void)
{
    CU_ASSERT_TRUE(shell("rm -r %s", scratch));
}

#endif
