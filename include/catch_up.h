/* SPDX-License-Identifier: Apache-2.0 */
/* catch_up.h: the progress of a replica that is far behind its group, as nodes report it to each other and to
 * operators. */
#ifndef HOLDFAST_CATCH_UP_H
#define HOLDFAST_CATCH_UP_H

#include "base.h"

/* Nodes send each other the numbers of both enums. */
enum catch_up_phase {
    CATCH_UP_WAITING,   /* it needs a snapshot, and the transfer has not started or will be retried */
    CATCH_UP_SNAPSHOT,  /* it receives kv.db */
    CATCH_UP_VERIFYING, /* the sender holds the last chunk back until it has checked all rows */
    CATCH_UP_LOG,       /* it receives the log entries that it lacks */
};

/* Why an attempt failed. */
enum catch_up_cause {
    CATCH_UP_NO_CAUSE,
    CATCH_UP_REJECTED, /* by a receiver that gives no reason */
    CATCH_UP_RECEIVER_FULL,
    CATCH_UP_RECEIVER_IO,
    CATCH_UP_CHECKSUM,
    CATCH_UP_STALLED,
    CATCH_UP_SENDER_FULL,
    CATCH_UP_SENDER_IO,
    CATCH_UP_SENDER_CORRUPT,
    CATCH_UP_SENDER_LOST,
    CATCH_UP_LOG_TRIMMED,
};

#define CATCH_UP_UNKNOWN_S UINT32_MAX

struct catch_up {
    uint32_t group;
    uint64_t member, sender;
    enum catch_up_phase phase;
    uint64_t done_bytes, total_bytes; /* of this phase; the total of CATCH_UP_LOG grows while clients write */
    uint64_t bytes_per_second;        /* of the last few seconds */
    uint32_t left_s;                  /* until this phase ends, or CATCH_UP_UNKNOWN_S */
    uint32_t attempt;                 /* 1 for the first snapshot; 0: it has needed none */
    enum catch_up_cause cause;        /* of the last attempt that failed */
    bool stalled;                     /* it has made no progress for a few election timeouts */
    bool throttles;                   /* the leader slows writes down for it */
};

/* One word for logs, JSON and metric labels. */
static inline const char *catch_up_phase_text(enum catch_up_phase phase)
{
    static const char *const texts[] = {[CATCH_UP_WAITING] = "waiting",
                                        [CATCH_UP_SNAPSHOT] = "snapshot",
                                        [CATCH_UP_VERIFYING] = "verifying",
                                        [CATCH_UP_LOG] = "log"};
    return (size_t)phase < ARRAY_COUNT(texts) ? texts[phase] : "unknown";
}

static inline const char *catch_up_cause_text(enum catch_up_cause cause)
{
    static const char *const texts[] = {[CATCH_UP_NO_CAUSE] = "",
                                        [CATCH_UP_REJECTED] = "the receiver rejected the snapshot; see its log",
                                        [CATCH_UP_RECEIVER_FULL] = "the receiver is out of disk space or inodes",
                                        [CATCH_UP_RECEIVER_IO] = "the receiver cannot write the file; see its log",
                                        [CATCH_UP_CHECKSUM] = "the received file failed its checksum",
                                        [CATCH_UP_STALLED] = "the receiver stopped responding",
                                        [CATCH_UP_SENDER_FULL] = "the sender is out of disk space or inodes",
                                        [CATCH_UP_SENDER_IO] = "the sender cannot read its kv.db; see its log",
                                        [CATCH_UP_SENDER_CORRUPT] = "the sender's kv.db is corrupt",
                                        [CATCH_UP_SENDER_LOST] = "the sender stopped or became unreachable",
                                        [CATCH_UP_LOG_TRIMMED] =
                                            "the log was trimmed before the receiver had caught up"};
    return (size_t)cause < ARRAY_COUNT(texts) ? texts[cause] : "see the sender's log";
}

#endif
