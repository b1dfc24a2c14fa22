// SPDX-License-Identifier: Apache-2.0
// A small graph of the last two minutes. Its lines differ by colour and by dashes, and its legend has the present values as text.

import {PAST_MS, samples} from "../data/figures.js";
import {h} from "../lib/dom.js";
import {card} from "./widgets.js";

const WIDTH = 300;
const HEIGHT = 80;
const GAP_MS = 5000; // a line is broken where it has no sample for so long
const SHORTEST_MS = 20000;

/**
 * The next number that begins with 1, 2 or 5.
 * @param {number} value
 */
function roundUp(value) {
    const power = 10 ** Math.floor(Math.log10(value));
    return power * ([1, 2, 5].find(factor => factor * power >= value) ?? 10);
}

/**
 * @param {string} id
 * @param {string} title
 * @param {string[]} names  of figures in a sample
 * @param {(value: number) => string} format
 */
export function chart(id, title, names, format) {
    const now = performance.now();
    const end = samples.at(-1)?.at ?? now;
    const span = Math.min(PAST_MS, Math.max(1, Math.ceil((end - (samples[0]?.at ?? end)) / SHORTEST_MS)) * SHORTEST_MS);
    const lines = names.map(name => samples.map(sample => ({at: sample.at, value: sample[name]})).filter(p => Number.isFinite(p.value)));
    const peak = Math.max(0, ...lines.flat().map(point => point.value));
    const top = roundUp(Math.max(1, peak));
    const paths = lines.map(points => points.map(({at, value}, i) => `${i > 0 && at - points[i - 1].at < GAP_MS ? "L" : "M"}` +
        `${(WIDTH * (1 - (end - at) / span)).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}h0`).join(""));
    return card(id, title, null,
        h("p.scale", {}, h("span", {}, peak ? format(top) : "no activity"), h("span", {}, `last ${span / 1000} s`)),
        h("svg.chart", {viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img",
            "aria-label": `${title}: at most ${format(peak)} in the last ${span / 1000} seconds`},
        h("path.grid", {d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}`}),
        paths.map((d, i) => h(`path.series-${i}`, {d}))),
        h("dl.legend", {}, names.map((name, i) => h("div", {}, h(`dt.series-${i}`, {}, name),
            h("dd", {}, format(lines[i].filter(point => now - point.at < GAP_MS).at(-1)?.value ?? NaN))))));
}
