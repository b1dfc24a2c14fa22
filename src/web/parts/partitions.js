// SPDX-License-Identifier: Apache-2.0
// The partitions, as a bar of the key space and as a table. The table is the bar's legend: a label would not fit into a narrow part.

import {sum} from "../data/figures.js";
import {END, showKey} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {rate, size} from "../lib/format.js";
import {address, badge, quiet, row, table} from "./widgets.js";

/** @typedef {import("../data/partitions.js").Partition} Partition */

const EQUAL_SHARE = 0.3; // of the bar is shared equally, so that a small partition stays visible
const GOLDEN_ANGLE = 137.508; // steps of this size never return to a hue, and keep neighbours far apart

/** @param {Partition} part */
const colourOf = ({index}) => `hsl(${(185 + index * GOLDEN_ANGLE) % 360} 45% ${[50, 70, 38][Math.floor(index / 5) % 3]}%)`;

/** @param {Partition[]} parts  all of them */
export function partitionsBar(parts) {
    const total = sum(parts.map(part => part.bytes || 1));
    const widths = parts.map(part => 100 * (EQUAL_SHARE / parts.length + (1 - EQUAL_SHARE) * (part.bytes || 1) / total));
    return parts.length > 1 &&
        h("svg.bar", {role: "img", "aria-label": "The keyspace. Wider partitions hold more data; see the table for sizes."},
            parts.map((part, i) => h("rect", {x: `${sum(widths.slice(0, i))}%`, width: `${widths[i]}%`, height: 24, fill: colourOf(part)},
                h("title", {}, `${part.title}: ${size(part.bytes)}`))));
}

/**
 * @param {Partition[]} parts
 * @param {Record<string, (part: Partition) => import("../lib/dom.js").Children>} more  further columns
 */
export function partitionsTable(parts, more = {}) {
    return table("Partitions", ["Partition", "From", "Up to", ">Size", ">Writes", "Leader", ...Object.keys(more)], parts.map(part => ({
        key: part.title,
        cells: [
            row(h("a", {href: address("keys", {from: showKey(part.from) || undefined})},
                h("svg.swatch", {"aria-hidden": "true"}, h("rect", {width: "100%", height: "100%", fill: colourOf(part)})), part.title),
            part.outage && badge(part.outage, "bad"), part.progress && badge("changing", "accent")),
            part.from ? h("code", {}, showKey(part.from)) : quiet(part.from_hidden ? "hidden" : "the start"),
            part.to === END ? quiet(part.to_hidden ? "hidden" : "the end") : h("code", {}, showKey(part.to)),
            size(part.bytes), rate(part.writes), part.leader ?? badge("none", "bad"), ...Object.values(more).map(cell => cell(part)),
        ],
    })));
}
