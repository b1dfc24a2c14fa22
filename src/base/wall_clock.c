/* SPDX-License-Identifier: Apache-2.0 */
/* wall_clock.c: the time of day. */
#include "base.h"

#include <time.h>

int64_t wall_clock_us(void)
{
    struct timespec now;
    int failed = clock_gettime(CLOCK_REALTIME, &now);
    ASSERT(failed == 0);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}
