/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rival.h: a *rival* is another cluster with this cluster's name, at the address of one of its members. Restores and
 * recoveries create rivals. The handshake finds them, and src/node/cluster/rivals.h decides which side may serve.
 */
#ifndef HOLDFAST_RIVAL_H
#define HOLDFAST_RIVAL_H

#include "base.h"

#define RIVAL_TEXT_MAX 767 /* of an explanation for the operator */

struct rival {
    uint64_t cluster_id; /* 0: there is no rival */
    bool dormant;        /* it was restored or recovered, and has never served */
    bool is_sole_voter;  /* the node that has answered commits writes without any other */
    bool knows_caller;   /* this node's name is among its members, or in its configuration file */
    bool is_successor;   /* it was restored or recovered from the cluster that it is a rival of */
};

#endif
