// SPDX-License-Identifier: Apache-2.0
// Adds up the answers of cluster/sizes.

import {call} from "./api.js";
import {liveOrigin, startedMembers} from "./nodes.js";

/** @typedef {{keys: number, live_bytes: number, history_rows: number, history_bytes: number}} Sum */
/** @typedef {Sum & {name: string, folder: boolean}} Size */

const SIZES_MAX = 50;
const ZERO = {keys: 0, live_bytes: 0, history_rows: 0, history_bytes: 0};

/** @param {Sum} sum */
export const bytesOf = sum => sum.live_bytes + sum.history_bytes;

/**
 * @param {Sum} sum
 * @param {Partial<Record<keyof Sum, string | number>>} more
 */
function add(sum, more) {
    for (const figure of /** @type {(keyof Sum)[]} */ (Object.keys(ZERO))) {
        sum[figure] += Number(more[figure] ?? 0);
    }
}

/**
 * The largest folders and keys below a prefix, and the sums of the others and of all.
 * @param {{prefix: string, separator: string}} place
 * @param {AbortSignal} signal
 * @param {(total: Sum) => void} onProgress
 */
export async function loadSizes({prefix, separator}, signal, onProgress) {
    const result = {largest: /** @type {Size[]} */ ([]), others: {...ZERO}, otherCount: 0, total: {...ZERO}};
    /** @type {Size[]} */
    const open = []; // the next answer may add to the last one
    let resume = "";
    await startedMembers(signal);
    do {
        const answer = await call(liveOrigin(), "cluster/sizes", {prefix: btoa(prefix), separator: btoa(separator), resume}, signal);
        for (const size of answer.sizes ?? []) {
            if (open.at(-1)?.name !== atob(size.name)) {
                open.push({...ZERO, name: atob(size.name), folder: Boolean(size.folder)});
            }
            add(open[open.length - 1], size);
            add(result.total, size);
        }
        resume = answer.resume;
        result.largest = result.largest.concat(open.splice(0, open.length - (resume ? 1 : 0))).sort((a, b) => bytesOf(b) - bytesOf(a));
        for (const size of result.largest.splice(SIZES_MAX)) {
            add(result.others, size);
            result.otherCount++;
        }
        onProgress(result.total);
    } while (resume);
    return result;
}
