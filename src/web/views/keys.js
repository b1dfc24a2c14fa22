// SPDX-License-Identifier: Apache-2.0
// #/keys?prefix=&separator=&revision=&from=: one page of keys and folders, and their live changes.

import {greatest, onStatus} from "../data/cluster.js";
import {loader} from "../data/loader.js";
import {isRoot, mayWrite, readable} from "../data/session.js";
import {bounds, list} from "../data/store.js";
import {END, prefixEnd, showKey} from "../lib/bytes.js";
import {h, input} from "../lib/dom.js";
import {count, number} from "../lib/format.js";
import {pause, within} from "../lib/time.js";
import {liveChanges} from "../parts/changes.js";
import {asArgument, commandButton, inPath} from "../parts/commands.js";
import {openEditor} from "../parts/editor.js";
import {addressFrom, breadcrumbs, checkPlace, foldersOf, pastNote, placeOf} from "../parts/place.js";
import {openUndo} from "../parts/undo.js";
import {badge, button, card, empty, field, form, heading, problem, row, table} from "../parts/widgets.js";

/** @typedef {import("../parts/place.js").Place} Place */

const TYPING_MS = 150;
const COMMAND_KEYS_MAX = 1000;

/**
 * @param {Place} place
 * @returns {import("../parts/commands.js").Command[]}
 */
function commandsOf({prefix, from, revision}) {
    const get = ["get", "--keys-only", `--limit=${COMMAND_KEYS_MAX}`, ...revision ? [`--rev=${revision}`] : []];
    const lists = readable(from > prefix ? from : prefix, prefixEnd(prefix)).map(range => range.to === prefixEnd(range.from) ? {
        title: `Keys that begin with "${showKey(range.from)}"`,
        path: `/kv/${inPath(range.from)}?prefix&keys&limit=${COMMAND_KEYS_MAX}${revision ? `&rev=${revision}` : ""}`,
        words: [...get, "--prefix", ...asArgument(range.from)],
    } : {
        title: `Keys from "${showKey(range.from)}" on`,
        path: "/v3/kv/range",
        body: {...bounds(range), keys_only: true, limit: COMMAND_KEYS_MAX, revision},
        words: range.to === END ? [...get, "--from-key", ...asArgument(range.from)] :
            [...get, "--", range.from, ...bounds(range).range_end ? [range.to] : []],
    });
    return [...lists,
        {title: "Live changes", path: `/watch/${inPath(prefix)}?prefix`, words: ["watch", "--prefix", ...asArgument(prefix)]}];
}

/**
 * @param {Place} place
 * @param {import("../data/store.js").Entry} entry
 */
function entryRow(place, {name, count: keys, pair}) {
    const shown = showKey(name.slice(foldersOf(place).join("").length) || name);
    const link = h(`a.entry.mono.${pair ? "" : "folder"}`, {href: addressFrom(place, pair ? {key: name} : {prefix: name})}, shown);
    return {
        key: name,
        cells: pair ? [row(link, pair.lease && badge("lease")), number(pair.version), String(pair.revision)] :
            [row(link, h("span.quiet", {}, count(keys, "key"))), "", ""],
    };
}

/**
 * @param {Place} place
 * @param {Awaited<ReturnType<typeof list>>} listed
 */
function listing(place, {entries, next}) {
    const {prefix, from} = place;
    return [
        entries.length ? table("Keys", ["Name", ">Version", ">Revision"], entries.map(entry => entryRow(place, entry))) :
            empty(from ? "There are no more keys." : prefix ? `No key begins with ${showKey(prefix)}` : "There are no keys."),
        (from || next) && row(from && h("a.button", {href: addressFrom(place, {prefix})}, "First page"),
            next && h("a.button.last", {href: addressFrom(place, {prefix, from: next})}, "Next page")),
        !isRoot() && h("p.quiet", {}, "Only keys that you have permission to read are shown."),
    ];
}

/**
 * Keep one place up to date.
 * @param {Place} place
 * @param {import("../main.js").Page} page
 * @param {number} delayMs
 */
function browse(place, {signal: viewSignal, draw}, delayMs) {
    const stop = within(viewSignal);
    const {signal} = stop;
    const typed = pause(delayMs, signal);
    const changes = liveChanges(place.prefix, signal, () => {
        listed.reload();
        draw();
    });
    const listed = loader(signal, draw, async () => {
        await typed;
        checkPlace(place);
        const result = await list(place, signal);
        if (!place.revision) {
            changes.follow(result.revision);
        }
        return result;
    });
    onStatus(() => changes.isPaused() && greatest("revision") > (listed.value?.revision ?? 0) && listed.reload(), signal);
    return {place, stop, changes, listed};
}

/** @type {import("../main.js").View} */
export function keys(page) {
    const first = placeOf(page.parameters);
    let wanted = browse(first, page, 0);
    let shown = wanted; // the earlier list stays while the user types

    function search() {
        const place = placeOf(new URLSearchParams(["prefix", "separator", "revision"].map(id => [id, input(id).value])));
        history.replaceState(null, "", addressFrom(place, place));
        wanted.stop.abort();
        wanted = browse(place, page, TYPING_MS);
    }

    return () => {
        shown = wanted.listed.value || wanted.listed.problem ? wanted : shown;
        const {place, changes, listed: {value, problem: failure}} = shown;
        const create = () => openEditor(place.prefix, undefined, key => location.assign(addressFrom(place, {key})));
        const writable = mayWrite(place.prefix, prefixEnd(place.prefix));
        return [
            heading("Keys", commandButton(() => commandsOf(place)), writable && button("Undo folder", () => openUndo(place)),
                writable && !place.revision && button("New key", create, {kind: "primary"})),
            form("form.fields.search", search,
                field("Prefix", "input.mono", {id: "prefix", type: "search", value: showKey(first.prefix), oninput: search}),
                field("Separator", "input.mono", {id: "separator", value: showKey(first.separator), placeholder: "none", oninput: search}),
                field("As of revision", "input.mono",
                    {id: "revision", inputmode: "numeric", value: first.revisionText, placeholder: "now", oninput: search})),
            value && pastNote(place),
            h("div.columns", {},
                card("list", value ? count(value.total, "key") : "Keys", value && h("span.quiet", {}, `revision ${value.revision}`),
                    breadcrumbs(place), problem(failure), value ? listing(place, value) : !failure && empty("Loading…")),
                place.revision === 0 && changes.render()),
        ];
    };
}
