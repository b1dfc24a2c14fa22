/* SPDX-License-Identifier: Apache-2.0 */
/*
 * long_run.h: a search over seeds, crash points or interleavings has a short and a long form. `make test` runs the short
 * one. `make test-long` sets HOLDFAST_LONG=1, and runs each test file that includes this header.
 */
#ifndef HOLDFAST_LONG_RUN_H
#define HOLDFAST_LONG_RUN_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

static inline bool is_long_run(void)
{
    return getenv("HOLDFAST_LONG") != NULL;
}

static inline uint64_t short_or_long(uint64_t in_short_run, uint64_t in_long_run)
{
    return is_long_run() ? in_long_run : in_short_run;
}

#endif
