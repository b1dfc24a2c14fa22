// SPDX-License-Identifier: Apache-2.0
// #/key?key=&revision=: the value of a key and its history.

import {greatest, onStatus} from "../data/cluster.js";
import {isShared, loadLease, secondsLeft} from "../data/leases.js";
import {loader} from "../data/loader.js";
import {mayWrite} from "../data/session.js";
import {compareAndSet, get, history, watch} from "../data/store.js";
import {timeOf} from "../data/times.js";
import {showKey, toArray} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {duration, hexId, moment, number, size} from "../lib/format.js";
import {changeBadge, undoButton} from "../parts/changes.js";
import {asArgument, commandButton, inPath} from "../parts/commands.js";
import {confirmAction} from "../parts/dialog.js";
import {openEditor} from "../parts/editor.js";
import {addressFrom, breadcrumbs, checkPlace, pastNote, placeOf} from "../parts/place.js";
import {formsOf, showDifference, showValue} from "../parts/value.js";
import {address, button, card, choice, empty, facts, heading, problem, row} from "../parts/widgets.js";

/** @typedef {import("../data/store.js").Pair} Pair */
/** @typedef {import("../parts/place.js").Place} Place */

const HISTORY_STEP = 10;
const DELETIONS_MAX = 1000;

/** @param {Place} place */
function commandsOf({key, revision}) {
    const oldest = greatest("compact_revision") || 1;
    return [
        {title: "Value", path: `/kv/${inPath(key)}${revision ? `?rev=${revision}` : ""}`,
            words: ["get", ...revision ? [`--rev=${revision}`] : [], ...asArgument(key)]},
        {title: "History and changes", path: `/watch/${inPath(key)}?rev=${oldest}`,
            words: ["watch", `--rev=${oldest}`, ...asArgument(key)]},
    ];
}

/** @param {Pair} pair */
function download({key, value}) {
    const href = URL.createObjectURL(new Blob([toArray(value)], {type: "application/octet-stream"}));
    h("a", {href, download: showKey(key).split("/").pop() || "value"}).dispatchEvent(new MouseEvent("click"));
    URL.revokeObjectURL(href);
}

/**
 * @param {string} key
 * @param {Pair | undefined} seen
 * @param {string | null} value
 */
async function change(key, seen, value) {
    if (!(await compareAndSet(key, seen, value)).done) {
        throw new Error("Another client has changed this key, so nothing was done. Cancel to see the change.");
    }
    return `${value === null ? "Deleted" : "Restored"} ${showKey(key)}.`;
}

/** @param {Pair} pair */
function askToDelete(pair) {
    const text = "You can undo this until the history is compacted.";
    confirmAction({title: `Delete ${showKey(pair.key)}?`, text, verb: "Delete", danger: true}, () => change(pair.key, pair, null));
}

/**
 * @param {Pair} old
 * @param {Pair | undefined} present
 */
function restoreButton(old, present) {
    const label = `Restore revision ${old.revision}`;
    const text = () => h("div", {}, showDifference(present?.value ?? "", old.value),
        isShared(old.lease) && !present?.lease && h("p.note", {}, "This revision had a TTL. The restored key does not expire."));
    const ask = () => confirmAction({title: `${label}?`, text: text(), verb: "Restore"}, () => change(old.key, present, old.value));
    return button("Restore", ask, {kind: "small.last", label});
}

/** @type {import("../main.js").View} */
export function key({parameters, signal, draw}) {
    const place = placeOf(parameters);
    const ranges = [{from: place.key, to: `${place.key}\0`}];
    const writable = () => !place.revision && mayWrite(place.key);
    /** @type {number[]} */
    let deletions = [];
    /** @type {Pair[]} */
    let known = [];
    /**
     * Large values take time to compare.
     * @type {WeakMap<Pair, Node>}
     */
    const differences = new WeakMap();
    /**
     * The times of revisions; NaN: unknown, or not known yet.
     * @type {Map<number, number>}
     */
    const times = new Map();
    let limit = HISTORY_STEP;
    let chosenForm = "";
    let watching = false;
    let searching = false;

    /** @param {Pair[]} changes */
    function take(changes) {
        const found = changes.filter(one => !one.version && one.revision <= (place.revision || Infinity)).map(one => one.revision);
        deletions = deletions.concat(found).sort((a, b) => b - a).slice(0, DELETIONS_MAX);
        loaded.reload();
    }

    // The node reads its whole history for this, so it happens only for a missing key, or on request.
    function searchDeletions() {
        searching = true;
        watch({ranges, revision: greatest("compact_revision") || 1, filters: ["NOPUT"]}, signal, take);
        draw();
    }

    /** @param {number} revision */
    async function learnTime(revision) {
        times.set(revision, NaN);
        times.set(revision, await timeOf(revision, signal).catch(() => NaN));
        draw();
    }

    /** @param {number} revision */
    function showTime(revision) {
        const ms = times.get(revision);
        return ms ? h("time.quiet", {datetime: new Date(ms).toISOString()}, moment(ms)) : null;
    }

    const loaded = loader(signal, draw, async () => {
        checkPlace(place);
        const {pair, revision} = await get(place.key, place.revision, signal);
        if (!watching) {
            watching = true;
            watch({ranges: place.revision ? [] : ranges, revision: revision + 1}, signal, take);
            if (!pair) {
                searchDeletions();
            }
        }
        const past = await history({key: place.key, revision, limit: limit + 1, deletions, known}, signal);
        known = past.changes;
        known.filter(one => !times.has(one.revision)).forEach(one => learnTime(one.revision));
        const [expiry] = pair?.lease && isShared(pair.lease) && !place.revision ? await loadLease(pair.lease, signal) : [];
        return {pair, expiry, ...past};
    });
    onStatus(() => loaded.value?.expiry && draw(), signal);

    /** @param {Pair} pair */
    function valueCard(pair) {
        const expiry = loaded.value?.expiry;
        const forms = formsOf(pair.value);
        const form = forms.includes(chosenForm) ? chosenForm : forms[0];
        const choose = (/** @type {string} */ name) => {
            chosenForm = name;
            draw();
        };
        return card("value", "Value", [choice("Show as", forms, form, choose), button("Download", () => download(pair), {kind: "small"})],
            showValue(pair.value, form),
            facts("facts", {
                "Size": size(pair.value.length),
                "Version": number(pair.version),
                "Created": `revision ${pair.created}`,
                "Changed": `revision ${pair.revision}`,
                "Lease": pair.lease ? h("a.mono", {href: address("leases", {find: hexId(pair.lease)})}, hexId(pair.lease)) : "none",
                ...expiry && {"Time left": duration(secondsLeft(expiry))},
            }));
    }

    /**
     * @param {Pair} pair
     * @param {Pair | undefined} before
     */
    function difference(pair, before) {
        if (pair.version > 1 && !before) {
            return null;
        }
        const node = differences.get(pair) ?? showDifference(before?.value ?? "", pair.value);
        differences.set(pair, node);
        return node.cloneNode(true);
    }

    /** @param {NonNullable<typeof loaded.value>} past */
    function historyCard({pair, changes, end}) {
        const more = () => {
            limit += HISTORY_STEP;
            loaded.reload();
        };
        return card("history", "History", null,
            h("ol.changes", {}, (end === "limit" ? changes.slice(0, -1) : changes).map((one, i) => h("li", {"data-key": one.revision},
                row(changeBadge(one),
                    h("a", {href: addressFrom(place, {key: one.key, revision: one.revision})}, `revision ${one.revision}`),
                    showTime(one.revision),
                    i > 0 && one.version > 0 && writable() && restoreButton(one, pair)),
                one.version > 0 && difference(one, changes[i + 1])))),
            row(end === "limit" ? button("Show older changes", more, {kind: "small"}) :
                end === "compacted" ? h("p.quiet", {}, "Older changes are compacted.") :
                    searching ? h("p.quiet", {}, "No earlier deletion was found.") :
                        button("Look for earlier deletions", searchDeletions, {kind: "small"})));
    }

    return () => {
        const {pair, changes: [last, before] = []} = loaded.value ?? {pair: undefined};
        const edit = () => openEditor(place.key, pair, saved => location.assign(addressFrom(place, {key: saved})));
        return [
            heading(h("span.mono", {}, showKey(place.key) || "No key"), commandButton(() => commandsOf(place)),
                loaded.value && writable() &&
                    [pair && button("Delete", () => askToDelete(pair)), button(pair ? "Edit" : "Create", edit, {kind: "primary"})]),
            breadcrumbs(place),
            pastNote(place),
            problem(loaded.problem),
            loaded.value && h("div.columns", {},
                pair ? valueCard(pair) : card("value", "Value", before && writable() && undoButton(last),
                    empty(last ? `This key was deleted at revision ${last.revision}.` : "This key does not exist.")),
                historyCard(loaded.value)),
        ];
    };
}
