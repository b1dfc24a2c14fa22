// SPDX-License-Identifier: Apache-2.0
// #/top?seconds=: the busiest users, addresses, prefixes and keys of the cluster.

import {rootLoader} from "../data/loader.js";
import {askAll, liveOrigin} from "../data/nodes.js";
import {showKey} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {rate, size} from "../lib/format.js";
import {commandButton} from "../parts/commands.js";
import {filter} from "../parts/paging.js";
import {missingNote} from "../parts/status.js";
import {address, card, facts, heading, quiet, share, table, whenLoaded} from "../parts/widgets.js";

/** @typedef {import("../data/nodes.js").Reply} Reply */
/** @typedef {{name: string, cut: boolean, rates: Record<string, number>}} Load */

const RELOAD_MS = 1900;
const ROWS_SHOWN = 10;
const SPANS = [["10", "10 seconds"], ["60", "1 minute"], ["300", "5 minutes"]];
const FIGURES = {calls: "Requests", bytes_in: "In", bytes_out: "Out", rows: "Rows", events: "Events", refused: "Rejected"};
const LISTS = [
    {id: "users", title: "Users", column: "User", view: "clients", parameter: "find", figures: FIGURES},
    {id: "addresses", title: "Addresses", column: "Address", view: "clients", parameter: "find", figures: FIGURES},
    {id: "prefixes", title: "Prefixes", column: "Prefix", view: "keys", parameter: "prefix", figures: FIGURES},
    {id: "keys", title: "Written keys", column: "Key", view: "key", parameter: "key", figures: {calls: "Puts", bytes_in: "In"}},
];

/**
 * Add up one list of all nodes by name. Each node has counted for another time, so the sums are of rates.
 * @param {Reply[]} replies
 * @param {string} list
 * @returns {Load[]} the busiest first
 */
function addUp(replies, list) {
    const loads = new Map();
    for (const {answer = {}} of replies) {
        const seconds = Math.max(1, Number(answer.span_ms ?? 0) / 1000);
        for (const {name = "", name_is_cut: cut = false, ...counts} of [answer[list] ?? []].flat()) {
            const load = loads.get(name + cut) ?? {name: showKey(atob(name)), cut, rates: {}};
            for (const figure of [...Object.keys(FIGURES), "weight"]) {
                load.rates[figure] = (load.rates[figure] ?? 0) + Number(counts[figure] ?? 0) / seconds;
            }
            loads.set(name + cut, load);
        }
    }
    return [...loads.values()].sort((a, b) => b.rates.weight - a.rates.weight);
}

/**
 * @param {Load} load
 * @param {string} figure
 */
const rateOf = ({rates}, figure) => figure.startsWith("bytes") ? `${size(rates[figure])}/s` : rate(rates[figure]);

/**
 * @param {typeof LISTS[0]} list
 * @param {Load} load
 */
function nameLink({view, parameter}, {name, cut}) {
    const href = cut && view === "key" ? address("keys", {prefix: name}) : address(view, {[parameter]: name});
    return name ? [h("a.mono", {href}, name), cut && "…"] : quiet("none");
}

/** @param {Reply[]} replies */
function cards(replies) {
    const [total] = addUp(replies, "total");
    return [missingNote(replies), total && [
        facts("tiles", Object.fromEntries(Object.entries(FIGURES).map(([figure, title]) => [title, rateOf(total, figure)]))),
        ...LISTS.map(list => {
            const loads = addUp(replies, list.id).slice(0, ROWS_SHOWN);
            const columns = [list.column, ...Object.values(list.figures).map(title => `>${title}`), ">Share of load"];
            return loads.length > 0 && card(`top-${list.id}`, list.title, null, table(list.title, columns, loads.map(load => ({
                key: load.name + load.cut,
                cells: [nameLink(list, load), ...Object.keys(list.figures).map(figure => rateOf(load, figure)),
                    share(load.rates.weight, total.rates.weight)],
            }))));
        }),
    ]];
}

/** @type {import("../main.js").View} */
export function top({parameters, signal, draw}) {
    const span = filter("Time", parameters, "seconds", SPANS);
    const body = {seconds: Number(span.chosen)};
    const loaded = rootLoader(signal, draw, () => askAll("load", body, signal), RELOAD_MS);
    const commands = () => [{title: "Load (curl: one node only)", path: "/v3/cluster/load", body,
        words: ["top", `--last=${span.chosen}s`], etcdctl: null, origin: liveOrigin()}];
    return () => [heading("Top", span.render(), commandButton(commands)), whenLoaded(loaded, cards)];
}
