// SPDX-License-Identifier: Apache-2.0
// The times of revisions (GetTimes in src/api/proto/holdfast.proto), in milliseconds since 1970.

import {pause} from "../lib/time.js";
import {read} from "./api.js";

const MARK_WAIT_MS = 1000; // a new revision gets its time within about a second

/**
 * When a revision was made.
 * @param {number} revision
 * @param {AbortSignal} signal
 * @returns {Promise<number>} NaN: the cluster does not know it
 */
export async function timeOf(revision, signal) {
    while (!signal.aborted) {
        const {marks, oldest} = await read("cluster/times", {after_revision: revision - 1, limit: 1}, signal);
        if (marks) {
            return Number(oldest.revision) < revision ? Number(marks[0].time_ms) : NaN;
        }
        await pause(MARK_WAIT_MS, signal);
    }
    return NaN;
}

/**
 * The revision that the cluster had at a time.
 * @param {number} ms
 * @returns {Promise<number>} 0: the time is before the kept history
 */
export async function revisionAt(ms) {
    return Number((await read("cluster/times", {at_ms: ms})).marks?.[0].revision ?? 0);
}
