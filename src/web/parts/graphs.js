// SPDX-License-Identifier: Apache-2.0
// The graphs of the history, for the cluster or for one node: the choice of range, what each graph shows, and the list of marks.

import {sum} from "../data/figures.js";
import {historyLoader, labelOf, RANGES} from "../data/history.js";
import {h} from "../lib/dom.js";
import {delay, number, percent, rate, size} from "../lib/format.js";
import {chart, peakOf, periodOf, SERIES_COUNT} from "./chart.js";
import {missingNote} from "./status.js";
import {choice, quiet, whenLoaded} from "./widgets.js";

/** @typedef {import("../data/history.js").History} History */
/** @typedef {import("../data/history.js").Point} Point */
/** @typedef {import("../data/history.js").Figure} Figure */
/** @typedef {import("./chart.js").Graph} Graph */
/** @typedef {(point: Point) => number} Measure  NaN: unknown */

const MARKS_LISTED = 12;
const NODES_SHOWN = 5;

/** @type {(figure: Figure) => Measure} */
const amount = figure => point => Number(point[figure] ?? 0);
/** @type {(figure: Figure) => Measure} */
const perSecond = figure => point => 1000 * Number(point[figure] ?? 0) / Number(point.measured_ms);
/** @type {(figure: Figure) => Measure} */
const time = figure => point => Number(point[figure]);

/**
 * One line for each measure, over all nodes.
 * @param {History} history
 * @param {(values: number[]) => number} combine
 * @param {Record<string, Measure>} measures
 */
function combined({nodes, steps}, combine, measures) {
    return Object.entries(measures).map(([name, measure], series) => ({name, series, values: Array.from({length: steps}, (_, step) => {
        const values = nodes.flatMap(node => node.points[step] ?? []).map(measure).filter(Number.isFinite);
        return values.length > 0 ? combine(values) : NaN;
    })}));
}

/**
 * One line for each node, in the same style in all graphs. If there are too many, those with the highest peaks remain.
 * @param {History} history
 * @param {Measure} measure
 */
function byNode({nodes}, measure) {
    const all = nodes.map(({name, place, points}) =>
        ({name, series: place % SERIES_COUNT, values: points.map(point => point ? measure(point) : NaN)}));
    const highest = [...all].sort((a, b) => peakOf([b]) - peakOf([a])).slice(0, NODES_SHOWN);
    const lines = all.filter(line => highest.includes(line));
    lines.forEach((line, i) => { // only in a cluster with more members than styles
        while (lines.slice(0, i).some(other => other.series === line.series)) {
            line.series = (line.series + 1) % SERIES_COUNT;
        }
    });
    return {lines, note: all.length > lines.length ? `top ${lines.length} of ${all.length} nodes` : ""};
}

/**
 * @param {History} history
 * @returns {Graph[][]} those about requests, and those about resources
 */
function graphsOf(history) {
    const total = (/** @type {Record<string, Measure>} */ measures) => ({lines: combined(history, sum, measures), format: rate});
    const note = history.nodes.length > 1 ? "slowest node" : "";
    const slowest = (/** @type {Record<string, Measure>} */ measures) =>
        ({lines: combined(history, values => Math.max(...values), measures), note, format: delay});
    return [[
        {id: "requests", title: "Requests", ...total({writes: perSecond("writes"), reads: perSecond("reads")})},
        {id: "write-latency", title: "Write latency", ...slowest({p50: time("write_p50_us"), p99: time("write_p99_us")})},
        {id: "read-latency", title: "Read latency", ...slowest({p50: time("read_p50_us"), p99: time("read_p99_us")})},
        {id: "errors", title: "Errors", ...total({"failed requests": perSecond("errors")})},
        {id: "stages", title: "Mean write time by stage",
            ...slowest({commit: time("stage_commit_us"), disk: time("stage_disk_us"), apply: time("stage_apply_us")})},
        {id: "fsync", title: "Log fsync, p99", ...byNode(history, time("fsync_p99_us")), format: delay},
    ], [
        {id: "cpu", title: "CPU", ...byNode(history, perSecond("cpu_us")), format: us => percent(us / 1e6)},
        {id: "memory", title: "Memory", ...byNode(history, amount("memory_bytes")), format: size, base: 1024},
        {id: "store", title: "Store size", ...byNode(history, amount("store_bytes")), format: size, base: 1024},
        {id: "backlog", title: "Compaction backlog", ...byNode(history, amount("compaction_backlog")),
            format: revisions => Number.isNaN(revisions) ? number(revisions) : `${number(revisions)} rev`},
    ]];
}

/**
 * The newest first. The graphs show all of them.
 * @param {History} history
 */
function marksList(history) {
    const listed = history.marks.slice(-MARKS_LISTED).reverse();
    const more = history.marks.length - listed.length;
    return listed.length > 0 && h("ul.chips", {id: "marks", "aria-label": "Elections and degraded nodes"},
        listed.map(mark => h(`li.${mark.kind}`, {}, h("span", {}, labelOf(mark), " ", quiet(periodOf(history, mark.first, mark.last))))),
        more > 0 && h("li", {}, `and ${more} earlier`));
}

/**
 * Starts loading, and returns a function that describes the content.
 * @param {AbortSignal} signal
 * @param {() => void} draw
 * @param {string} [name]  of the only node to show
 */
export function liveGraphs(signal, draw, name) {
    const {loaded, range, choose} = historyLoader(signal, draw, name);
    /** @type {import("./chart.js").Cursor} */
    const cursor = {step: undefined, move(step) {
        cursor.step = step;
        draw();
    }};

    /** @param {History} history */
    function content(history) {
        if (history.nodes.length === 0) {
            return [missingNote(history.replies)];
        }
        const [requests, resources] = graphsOf(history).map(graphs => graphs.map(graph => chart(history, graph, cursor)));
        return [missingNote(history.replies), marksList(history), h("div.charts", {}, requests), h("div.charts.small", {}, resources)];
    }

    return () => h("section.stack", {id: "history", "aria-label": "History"},
        h("div.heading", {}, h("h2", {}, "History"),
            choice("Range", Object.keys(RANGES), range(), chosen => choose(/** @type {import("../data/history.js").Range} */ (chosen)))),
        whenLoaded(loaded, content));
}
