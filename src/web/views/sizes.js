// SPDX-License-Identifier: Apache-2.0
// #/sizes?prefix=&separator=: keys, live bytes and history by folder. A count reads every row, so it is repeated only on request.

import {loader} from "../data/loader.js";
import {liveOrigin} from "../data/nodes.js";
import {readable} from "../data/session.js";
import {bytesOf, loadSizes} from "../data/sizes.js";
import {prefixEnd, showKey} from "../lib/bytes.js";
import {h, input} from "../lib/dom.js";
import {count, number, size} from "../lib/format.js";
import {asArgument, commandButton} from "../parts/commands.js";
import {addressFrom, breadcrumbs, foldersOf, placeOf} from "../parts/place.js";
import {card, empty, facts, field, form, heading, quiet, row, share, table, whenLoaded} from "../parts/widgets.js";

/** @typedef {import("../parts/place.js").Place} Place */
/** @typedef {import("../data/sizes.js").Sum} Sum */

/** @param {Sum} sum */
const figuresOf = sum => ({"Keys": number(sum.keys), "Live": size(sum.live_bytes),
    "History rows": number(sum.history_rows), "History": size(sum.history_bytes)});

/** @param {Place} place */
function commandsOf({prefix, separator}) {
    return [{
        title: "Sizes (curl: the first part)", path: "/v3/cluster/sizes", body: {prefix: btoa(prefix), separator: btoa(separator)},
        words: ["du", ...separator === "/" ? [] : [`--separator=${separator}`], ...prefix ? asArgument(prefix) : []],
        etcdctl: null, origin: liveOrigin(),
    }];
}

/**
 * @param {Place} place
 * @param {Awaited<ReturnType<typeof loadSizes>>} counted
 */
function listing(place, {largest, others, otherCount, total}) {
    const cells = (/** @type {Sum} */ sum) => [...Object.values(figuresOf(sum)), share(bytesOf(sum), bytesOf(total))];
    const rows = largest.map(one => {
        const href = addressFrom(place, one.folder ? {prefix: one.name} : {key: one.name}, "sizes");
        const shown = showKey(one.name.slice(foldersOf(place).join("").length) || one.name);
        return {key: one.name, cells: [h(`a.entry.mono.${one.folder ? "folder" : ""}`, {href}, shown), ...cells(one)]};
    });
    return rows.length === 0 ? [empty("No keys and no history.")] : [
        facts("tiles", figuresOf(total)),
        card("sizes", "The largest folders and keys", h("a", {href: addressFrom(place, {prefix: place.prefix})}, "Browse these keys"),
            table("Sizes", ["Name", ...Object.keys(figuresOf(total)).map(title => `>${title}`), ">Share of bytes"],
                otherCount ? [...rows, {key: "", cells: [quiet(`${number(otherCount)} more`), ...cells(others)]}] : rows)),
    ];
}

/** @param {Place} place */
function deniedNote(place) {
    const allowed = readable(place.prefix, prefixEnd(place.prefix)).filter(({from, to}) => to === prefixEnd(from));
    return [h("p.quiet", {}, "Counting requires read permission on the entire prefix.", allowed.length > 0 && " You may count these:"),
        row(allowed.map(({from}) => h("a.button.mono", {href: addressFrom(place, {prefix: from}, "sizes")}, showKey(from))))];
}

/** @type {import("../main.js").View} */
export function sizes({parameters, signal, draw}) {
    const place = placeOf(parameters);
    place.separator = place.separator || "/";
    let progress = "";
    const loaded = loader(signal, draw, async () => {
        const [range] = readable(place.prefix, prefixEnd(place.prefix));
        return range?.from !== place.prefix || range.to !== prefixEnd(place.prefix) ? null : loadSizes(place, signal, total => {
            progress = `${count(total.keys + total.history_rows, "row")} so far`;
            draw();
        }).finally(() => void (progress = ""));
    });

    function submit() {
        const typed = placeOf(new URLSearchParams(["prefix", "separator"].map(id => [id, input(id).value])));
        if (typed.prefix === place.prefix && typed.separator === place.separator) {
            loaded.reload();
        } else {
            location.assign(addressFrom(typed, typed, "sizes"));
        }
    }

    return () => [
        heading("Sizes", progress && quiet(progress), commandButton(() => commandsOf(place))),
        form("form.fields.search", submit,
            field("Prefix", "input.mono", {id: "prefix", type: "search", value: showKey(place.prefix)}),
            field("Separator", "input.mono", {id: "separator", value: showKey(place.separator), required: true}),
            h("button.button", {}, "Count")),
        place.prefix && breadcrumbs(place, "sizes"),
        loaded.value === null ? deniedNote(place) : whenLoaded(loaded, counted => listing(place, counted)),
    ];
}
