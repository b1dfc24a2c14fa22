/* SPDX-License-Identifier: Apache-2.0 */
/* feature.c: see feature.h. */
#include "feature.h"

const char *feature_level_release(unsigned level)
{
    static const char *const releases[] = {
        [FEATURE_LEVEL_0_1] = "0.1", [FEATURE_LEVEL_0_2] = "0.2", [FEATURE_LEVEL_PARTITIONS] = "0.2",
        [FEATURE_LEVEL_0_3] = "0.3", [FEATURE_LEVEL_0_4] = "0.4", [FEATURE_LEVEL_0_6] = "0.6",
    };
    return level < ARRAY_COUNT(releases) ? releases[level] : "a newer one";
}
