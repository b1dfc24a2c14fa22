/* SPDX-License-Identifier: Apache-2.0 */
/* backup_status.h: the state of backups, as `status` and `cluster status` print it. Nothing is printed if `backup` is
 * NULL. */
#ifndef HOLDFAST_CLI_BACKUP_STATUS_H
#define HOLDFAST_CLI_BACKUP_STATUS_H

#include "cli/output/listing.h"
#include "holdfast.pb-c.h"

/* One line, and another if the service has reported a problem. */
void backup_status_print(const Holdfast__V1__Backup *backup);
/* The object "backup"; only in JSON. */
void backup_status_list(struct listing *l, const Holdfast__V1__Backup *backup);

#endif
