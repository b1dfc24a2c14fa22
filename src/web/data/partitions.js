// SPDX-License-Identifier: Apache-2.0
// The map of partitions, with their live figures.

import {END} from "../lib/bytes.js";
import {read} from "./api.js";
import {feedOf, liveFeeds} from "./cluster.js";
import {perSecond} from "./figures.js";
import {loader} from "./loader.js";

/**
 * @typedef {{name?: string, from?: string, to?: string, from_hidden?: boolean, to_hidden?: boolean,
 *     group?: number, leader?: string, leader_id?: string, voters?: number,
 *     nodes?: string[], automatic?: boolean, voting?: string[], replicas?: string[], transferring?: boolean,
 *     progress?: string, outage?: string, size_bytes?: string, writes_per_second?: string}} Listed  as the API has it
 * @typedef {ReturnType<typeof describe>} Partition
 */

const RELOAD_MS = 900;

/**
 * The figures come from the group's leader, or else from any replica. If the page reaches none, the map has them.
 * @param {Listed} partition
 * @param {number} index
 */
export function describe(partition, index) {
    const group = (/** @type {import("./cluster.js").Status} */ status) => status.groups?.find(g => g.group === partition.group);
    const feed = [feedOf(partition.leader_id), ...liveFeeds()].find(one => one && group(one.recent[0]));
    return {
        ...partition,
        index,
        title: partition.name ?? "all keys",
        from: atob(partition.from ?? ""),
        to: atob(partition.to ?? "") || END,
        bytes: feed ? Number(group(feed.recent[0])?.used_bytes ?? 0) : Number(partition.size_bytes),
        writes: feed ? perSecond(feed, status => group(status)?.writes) :
            Number(partition.size_bytes && (partition.writes_per_second ?? 0)),
    };
}

/**
 * @param {AbortSignal} signal
 * @param {() => void} draw
 * @param {number} everyMs
 */
export const partitionsLoader = (signal, draw, everyMs = RELOAD_MS) =>
    loader(signal, draw, async () => /** @type {Listed[]} */ ((await read("cluster/partitions", {}, signal)).partitions), everyMs);
