/* SPDX-License-Identifier: Apache-2.0 */
/* workload.h: the client whose requests are counted. */
#ifndef HOLDFAST_BENCH_WORKLOAD_H
#define HOLDFAST_BENCH_WORKLOAD_H

/*
 * The node has nothing to do. Takes its answers and sends the next requests. Ends the process after the last phase.
 * With WORKLOAD_PARTITIONS in the environment, the phases are those for a node with two partitions.
 */
void workload_step(int listening_fd);

/* Prints "REQUESTS NAME". callgrind writes its counts whenever this function is entered. */
void workload_phase_ended(void);

#endif
