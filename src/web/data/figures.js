// SPDX-License-Identifier: Apache-2.0
// Rates and mean durations from the counters of the nodes.

import {liveFeeds} from "./cluster.js";

/** @typedef {import("./cluster.js").Feed} Feed */
/** @typedef {import("./cluster.js").Status} Status */

/** @param {number[]} values */
export const sum = values => values.reduce((a, b) => a + b, 0);

/**
 * @param {Feed} feed
 * @param {(status: Status) => string | undefined} counter
 * @param {number} back  number of messages
 */
function growth({recent}, counter, back = 1) {
    return Math.max(0, Number(counter(recent[0]) ?? 0) - Number(counter(recent[Math.min(back, recent.length - 1)]) ?? 0));
}

/**
 * NaN until the node has sent two messages.
 * @param {Feed} feed
 * @param {(status: Status) => string | undefined} counter
 */
export const perSecond = (feed, counter) => 1000 * growth(feed, counter) / growth(feed, status => status.clock_ms);

/**
 * The mean of the recent writes to the log, in µs. On an idle node: of all since its start.
 * @param {Feed} feed
 */
export function diskDelay(feed) {
    const {syncs} = feed.recent[0];
    const recent = growth(feed, status => status.syncs?.sum_us, Infinity) / growth(feed, status => status.syncs?.count, Infinity);
    return recent || Number(syncs?.sum_us) / Number(syncs?.count);
}

/**
 * The cores that the node has recently used. NaN for a version before 0.5.
 * @param {Feed} feed
 */
export function cpuCores(feed) {
    const usPerMs = growth(feed, status => status.cpu_us, Infinity) / growth(feed, status => status.clock_ms, Infinity);
    return feed.recent[0].cpu_us ? usPerMs / 1000 : NaN;
}

/**
 * The size of one copy of all data: that of each group's largest replica. NaN if no replica of a partition responds.
 * @param {{group?: number}[]} partitions
 */
export function storeBytes(partitions) {
    /** @type {Map<number | undefined, number>} */
    const sizes = new Map();
    for (const {group, used_bytes: bytes = 0} of liveFeeds().flatMap(feed => feed.recent[0].groups ?? [])) {
        sizes.set(group, Math.max(sizes.get(group) ?? 0, Number(bytes)));
    }
    return sizes.size > 0 && partitions.every(({group}) => sizes.has(group)) ? sum([...sizes.values()]) : NaN;
}
