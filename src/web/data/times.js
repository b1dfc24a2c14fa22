// SPDX-License-Identifier: Apache-2.0
// The times of revisions (GetTimes in src/api/proto/holdfast.proto), in milliseconds since 1970.

import {moment} from "../lib/format.js";
import {pause} from "../lib/time.js";
import {read} from "./api.js";

const MARK_WAIT_MS = 1000; // a new revision gets its time within about a second
const MARK_DELAY_MS = 2000; // or a little later on a busy leader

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
 * The newest revision that may be from before a time, although it got its own time later.
 * @param {number} ms
 * @param {number} revision  from revisionAt
 * @returns {Promise<number>} Infinity: all later ones, which have no time yet
 */
export async function latestRevisionAt(ms, revision) {
    const {marks: [own, next] = [], now_ms: nowMs} = await read("cluster/times", {after_revision: revision - 1, limit: 2});
    if (Number(own?.time_ms) === ms || Number(next?.time_ms ?? nowMs) - ms > MARK_DELAY_MS) {
        return revision;
    }
    return Number(next?.revision ?? Infinity);
}

/**
 * The revision that the cluster had at a time. Throws if a jump of the cluster's clock has made that time doubtful.
 * @param {number} ms
 * @returns {Promise<number>} 0: the time is before the kept history
 */
export async function revisionAt(ms) {
    const {marks, nearest} = await read("cluster/times", {at_ms: ms});
    if (nearest) {
        const [first, second] = [nearest[0], nearest[1]].map(mark => `revision ${mark.revision} of ${moment(Number(mark.time_ms))}`);
        throw new Error(`The revision of ${moment(ms)} is not known, because the cluster's clock has jumped. ` +
            `Nearest: ${first === second ? first : `${first} and ${second}`}. Enter a revision instead.`);
    }
    return Number(marks?.[0].revision ?? 0);
}
