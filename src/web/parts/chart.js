// SPDX-License-Identifier: Apache-2.0
// One graph over the steps of a history. Its lines differ by color and by dashes, and its legend has their values as text: those at the
// cursor, or else the latest. The cursor follows the pointer and the arrow keys.

import {labelOf} from "../data/history.js";
import {h} from "../lib/dom.js";
import {clock} from "../lib/format.js";
import {card} from "./widgets.js";

/** @typedef {import("../data/history.js").History} History */
/** @typedef {{name: string, series: number, values: number[]}} Line  series: its style; values: one for each step, NaN if unknown */
/** @typedef {{id: string, title: string, note?: string, lines: Line[], format: (value: number) => string, base?: number}} Graph */
/** @typedef {{step: number | undefined, move: (step: number | undefined) => void}} Cursor */

export const SERIES_COUNT = 7; // as in style.css

const WIDTH = 360;
const HEIGHT = 80;
const RECENT_STEPS = 2; // the newest step may not have its sample yet

/**
 * The next number that begins with 1, 2 or 5, in the unit in which it is shown.
 * @param {number} value
 * @param {number} base  of the units, such as 1024 for bytes
 */
function roundUp(value, base) {
    const unit = base ** Math.floor(Math.log(value) / Math.log(base));
    const power = unit * 10 ** Math.floor(Math.log10(value / unit));
    const rounded = power * ([1, 2, 5].find(factor => factor * power >= value) ?? 10);
    return rounded >= 1000 * unit ? base * unit : rounded;
}

/** @param {Line[]} lines */
export const peakOf = lines => Math.max(0, ...lines.flatMap(line => line.values).filter(Number.isFinite));

/**
 * When the steps began and ended.
 * @param {History} history
 * @param {number} first
 * @param {number} last
 */
export const periodOf = ({startMs, stepMs}, first, last) => `${clock(startMs + first * stepMs)} – ${clock(startMs + (last + 1) * stepMs)}`;

/**
 * The handlers that move the cursor.
 * @param {number} steps
 * @param {Cursor} cursor
 */
function handlersOf(steps, cursor) {
    const moveTo = (/** @type {number} */ step) => cursor.move(Math.max(0, Math.min(steps - 1, step)));
    const point = (/** @type {Event} */ event) => {
        const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
        moveTo(Math.floor(steps * (/** @type {PointerEvent} */ (event).clientX - box.left) / box.width));
    };
    return {
        onpointermove: point,
        onclick: point, // a finger does not hover
        onpointerleave: () => cursor.move(undefined),
        onblur: () => cursor.move(undefined),
        onkeydown: (/** @type {Event} */ event) => {
            const now = cursor.step ?? steps;
            const step = {ArrowLeft: now - 1, ArrowRight: now + 1, Home: 0, End: steps}[/** @type {KeyboardEvent} */ (event).key];
            if (step !== undefined) {
                event.preventDefault();
                moveTo(step);
            }
        },
    };
}

/**
 * @param {History} history
 * @param {Graph} graph
 * @param {Cursor} cursor
 */
export function chart(history, {id, title, note, lines, format, base = 1000}, cursor) {
    const {steps, marks} = history, {step} = cursor;
    const peak = peakOf(lines);
    const top = peak > 0 ? roundUp(peak, base) : 1;
    const xOf = (/** @type {number} */ at) => (WIDTH * at / steps).toFixed(1);
    const upright = (/** @type {number} */ at) => `M${xOf(at + 0.5)} 0V${HEIGHT}`;
    const pathOf = (/** @type {Line} */ {values}) => values.map((value, i) => Number.isNaN(value) ? "" :
        `${Number.isFinite(values[i - 1]) ? "L" : "M"}${xOf(i + 0.5)} ${(HEIGHT * (1 - value / top)).toFixed(1)}h0`).join("");
    const valueOf = (/** @type {Line} */ {values}) =>
        step !== undefined ? values[step] : values.slice(-RECENT_STEPS).filter(Number.isFinite).at(-1) ?? NaN;
    const pointedAt = marks.filter(mark => step !== undefined && mark.first <= step && step <= mark.last);
    return card(id, title, note && h("small.quiet", {}, note),
        h("p.scale", {}, h("span", {}, peak > 0 ? format(top) : "none"),
            h("span.happened", {}, pointedAt.map(labelOf).join(", "))),
        h("svg.chart", {viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", tabindex: 0,
            "aria-label": `${title}: at most ${format(peak)}`, ...handlersOf(steps, cursor)},
        marks.map(({kind, first, last}) =>
            kind === "degraded" && h("rect.degraded", {x: xOf(first), width: xOf(last + 1 - first), height: HEIGHT})),
        h("path.grid", {d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}`}),
        marks.map(({kind, first}) => kind === "election" && h("path.election", {d: upright(first)})), // above the opaque bands
        lines.map(line => h(`path.series-${line.series}`, {d: pathOf(line)})),
        step !== undefined && h("path.cursor", {d: upright(step)})),
        h("p.axis", {}, step !== undefined ? h("strong", {}, periodOf(history, step, step)) :
            [h("span", {}, clock(history.startMs)), h("span", {}, "now")]),
        h("dl.legend", {}, lines.map(line =>
            h("div", {}, h(`dt.series-${line.series}`, {}, line.name), h("dd", {}, format(valueOf(line)))))));
}
