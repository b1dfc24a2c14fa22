/* SPDX-License-Identifier: Apache-2.0 */
/* descriptors.h: keeps open files from a child process. glibc has functions for that only since version 2.34. */
#ifndef HOLDFAST_DESCRIPTORS_H
#define HOLDFAST_DESCRIPTORS_H

#define DESCRIPTORS_TRIED_MAX 65536 /* without /proc, only the numbers below this one are found */

/* Call `visit` for each open descriptor from `first` on. It may close that descriptor. */
void descriptors_visit(int first, void (*visit)(int fd, void *context), void *context);
/* Close all descriptors from `first` on. */
void descriptors_close_from(int first);

#endif
