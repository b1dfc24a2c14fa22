/* SPDX-License-Identifier: Apache-2.0 */
/* exposure.h: warns of settings that leave a port more open than the operator probably thinks. */
#ifndef HOLDFAST_NODE_EXPOSURE_H
#define HOLDFAST_NODE_EXPOSURE_H

#include "config.h"

enum exposure_moment {
    EXPOSURE_CHECK,    /* --check-config, which reads in the data directory whether authentication is on */
    EXPOSURE_START,    /* at the start: the warnings that do not depend on authentication */
    EXPOSURE_AUTH_OFF, /* the node has learned that authentication is off, at its start or later */
    EXPOSURE_AUTH_ON,
};

/* Log the warnings of this moment. */
void exposure_warn(const struct config *config, enum exposure_moment moment);

#endif
