// SPDX-License-Identifier: Apache-2.0
// Rates and mean durations from the counters of the nodes, and their recent past for the graphs.

import {liveFeeds, onStatus} from "./cluster.js";

/** @typedef {import("./cluster.js").Feed} Feed */
/** @typedef {import("./cluster.js").Status} Status */
/** @typedef {import("./cluster.js").Timed} Timed */

export const PAST_MS = 120000;
const SAMPLE_MS = 900;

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
 * In µs; NaN if nothing happened.
 * @param {Feed[]} feeds
 * @param {Timed} name
 * @param {number} back
 */
function mean(feeds, name, back = 1) {
    return sum(feeds.map(feed => growth(feed, status => status[name]?.sum_us, back))) /
        sum(feeds.map(feed => growth(feed, status => status[name]?.count, back)));
}

/**
 * The mean of the recent writes to the log. On an idle node: of all since its start.
 * @param {Feed} feed
 */
export function diskDelay(feed) {
    const {syncs} = feed.recent[0];
    return mean([feed], "syncs", Infinity) || Number(syncs?.sum_us) / Number(syncs?.count);
}

/**
 * Figures of the whole cluster, the oldest first.
 * @type {Record<string, number>[]}
 */
export let samples = [];

onStatus(() => {
    const at = performance.now();
    const feeds = liveFeeds().filter(feed => feed.recent.length > 1);
    if (feeds.length === 0 || at - (samples.at(-1)?.at ?? -Infinity) < SAMPLE_MS) {
        return;
    }
    samples = [...samples.filter(sample => at - sample.at <= PAST_MS), {
        at,
        reads: sum(feeds.map(feed => perSecond(feed, status => status.reads))),
        writes: sum(feeds.map(feed => perSecond(feed, status => status.writes?.count))),
        read: mean(feeds, "ranges"),
        write: mean(feeds, "writes"),
        disk: mean(feeds, "stage_disk"),
        commit: mean(feeds, "stage_commit"),
        apply: mean(feeds, "stage_apply"),
    }];
});
