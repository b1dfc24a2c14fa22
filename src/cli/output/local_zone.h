/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local_zone.h: checks that the C library can load the local time zone. If it cannot, it silently uses UTC, so a local
 * time would be off by hours. That is common in containers, which often have TZ but no zone files.
 */
#ifndef HOLDFAST_CLI_LOCAL_ZONE_H
#define HOLDFAST_CLI_LOCAL_ZONE_H

#include "base.h"

/*
 * True if TZ is a name of UTC, a zone with a readable file, or a POSIX rule such as "CET-1CEST,M3.5.0,M10.5.0/3".
 * Without TZ, /etc/localtime must be a zone file or absent, which means UTC. Otherwise `problem` names the zone.
 */
MUST_USE bool local_zone_is_known(struct problem *problem);

#endif
