// SPDX-License-Identifier: Apache-2.0
// The partitions, as a bar of the key space and as a table.

import {read} from "../data/api.js";
import {feedOf, liveFeeds, onStatus} from "../data/cluster.js";
import {perSecond, sum} from "../data/figures.js";
import {loader} from "../data/loader.js";
import {showKey} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {rate, size} from "../lib/format.js";
import {address, badge, card, problem, row, table} from "./widgets.js";

/**
 * @typedef {{name?: string, from?: string, to?: string, group?: number, leader?: string, leader_id?: string,
 *     progress?: string, outage?: string, size_bytes?: string, writes_per_second?: string}} Partition
 */

const COLOURS = 3;
const RELOAD_MS = 900;
const EQUAL_SHARE = 0.3; // of the bar is shared equally, so that a small partition stays visible

/**
 * The figures come from the group's leader, or else from any replica. If the page reaches none, the map has them.
 * @param {Partition} partition
 */
function describe(partition) {
    const group = (/** @type {import("../data/cluster.js").Status} */ status) => status.groups?.find(g => g.group === partition.group);
    const feed = [feedOf(partition.leader_id), ...liveFeeds()].find(one => one && group(one.recent[0]));
    return {
        ...partition,
        name: partition.name ?? "all keys",
        from: showKey(atob(partition.from ?? "")),
        to: showKey(atob(partition.to ?? "")),
        bytes: feed ? Number(group(feed.recent[0])?.used_bytes ?? 0) : Number(partition.size_bytes),
        writes: feed ? perSecond(feed, status => group(status)?.writes) :
            Number(partition.size_bytes && (partition.writes_per_second ?? 0)),
    };
}

/** @param {ReturnType<typeof describe>[]} parts */
function bar(parts) {
    const total = sum(parts.map(part => part.bytes || 1));
    const widths = parts.map(part => 100 * (EQUAL_SHARE / parts.length + (1 - EQUAL_SHARE) * (part.bytes || 1) / total));
    return h("svg.bar", {role: "img", "aria-label": "The key space. A wider partition has more data. The table has the figures."},
        parts.map((part, i) => h(`svg.series-${i % COLOURS}`, {x: `${sum(widths.slice(0, i))}%`, width: `${widths[i]}%`},
            h("rect", {width: "100%", height: "100%", rx: 8}),
            h("text.name", {x: 12, y: 25}, part.name),
            h("text", {x: 12, y: 44}, `${size(part.bytes)} · ${rate(part.writes)} · ${part.leader ?? "no leader"}`))));
}

/** @param {import("../main.js").Page} page */
export function partitionsCard({signal, draw}) {
    const map = loader(signal, draw, async () => /** @type {Partition[]} */ ((await read("cluster/partitions", {}, signal)).partitions));
    let asked = performance.now();
    onStatus(() => {
        if (performance.now() - asked > RELOAD_MS) {
            asked = performance.now();
            map.reload();
        }
    }, signal);
    return () => {
        const parts = (map.value ?? []).map(describe);
        return card("partitions", "Partitions", null, problem(map.problem), bar(parts),
            table("Partitions", ["Partition", "From", "Up to", ">Size", ">Writes", ">Leader"], parts.map((part, i) => ({
                key: part.name,
                cells: [
                    row(h(`a.swatch.series-${i % COLOURS}`, {href: address("keys", {from: part.from || undefined})}, part.name),
                        part.outage && badge(part.outage, "bad"), part.progress && badge(part.progress, "accent")),
                    part.from ? h("code", {}, part.from) : h("span.quiet", {}, "the start"),
                    part.to ? h("code", {}, part.to) : h("span.quiet", {}, "the end"),
                    size(part.bytes), rate(part.writes), part.leader ?? badge("none", "bad"),
                ],
            }))));
    };
}
