// SPDX-License-Identifier: Apache-2.0
// The live changes below a prefix.

import {mayWrite, readable} from "../data/session.js";
import {undoDelete, watch} from "../data/store.js";
import {prefixEnd, showKey} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {message} from "../lib/format.js";
import {within} from "../lib/time.js";
import {notify} from "./dialog.js";
import {preview} from "./value.js";
import {badge, button, card, empty, keyLink, row} from "./widgets.js";

/** @typedef {import("../data/store.js").Pair} Pair */

const SHOWN_MAX = 30;
// A console must not become the busiest client of a node.
const BYTES_PER_SECOND_MAX = 4e6;
const CHANGE_BYTES = 2000; // what a change counts besides its value

/** @param {Pair} change */
export function changeBadge({version}) {
    return version === 0 ? badge("deleted", "bad") : version === 1 ? badge("created", "good") : badge("changed");
}

/** @param {Pair} deletion */
export function undoButton({key, revision}) {
    const restored = (/** @type {Pair} */ old) => `Restored ${showKey(key)}.${old.lease ? " It no longer expires." : ""}`;
    const undo = () => undoDelete(key, revision).then(restored, message).then(notify);
    return mayWrite(key) && button("Undo delete", undo, {kind: "small", label: `Undo delete of ${showKey(key)}`});
}

/**
 * @param {string} prefix
 * @param {AbortSignal} signal
 * @param {() => void} changed
 */
export function liveChanges(prefix, signal, changed) {
    /** @type {Pair[]} */
    let shown = [];
    /** @type {AbortController | undefined} */
    let watching;
    let watched = "";
    let paused = false;
    let note = "";
    let second = {number: 0, bytes: 0};

    /**
     * @param {boolean} on
     * @param {string} reason
     */
    function setPaused(on, reason = "") {
        watching?.abort();
        [paused, note, watched] = [on, reason, ""];
        changed();
    }

    /** @param {Pair[]} changes */
    function take(changes) {
        const number = Math.floor(performance.now() / 1000);
        const bytes = changes.reduce((sum, change) => sum + CHANGE_BYTES + change.value.length, 0);
        second = {number, bytes: bytes + (second.number === number ? second.bytes : 0)};
        shown = [...changes.slice(-SHOWN_MAX).reverse(), ...shown].slice(0, SHOWN_MAX);
        note = changes.length ? note : "Some changes may be missing here.";
        if (second.bytes > BYTES_PER_SECOND_MAX) {
            setPaused(true, "Paused: these keys change too fast to follow. Choose a longer prefix.");
        }
        changed();
    }

    /**
     * @param {Pair} change
     * @param {number} i
     */
    function item(change, i) {
        const newest = shown.findIndex(other => other.key === change.key) === i;
        return h("li", {"data-key": `${change.revision} ${change.key}`},
            row(changeBadge(change), keyLink(change.key), h("span.quiet.last", {}, String(change.revision))),
            change.version ? h("p.preview.mono.quiet", {}, preview(change.value)) : newest && undoButton(change));
    }

    return {
        isPaused: () => paused,
        /**
         * Follow the changes after this revision, unless that is under way.
         * @param {number} revision
         */
        follow(revision) {
            const ranges = readable(prefix, prefixEnd(prefix));
            if (!paused && watched !== JSON.stringify(ranges)) {
                watching?.abort();
                watching = within(signal);
                watched = JSON.stringify(ranges);
                watch({ranges, revision: revision + 1}, watching.signal, take);
            }
        },
        render: () => card("changes", "Live changes", button(paused ? "Follow" : "Pause", () => setPaused(!paused), {kind: "small"}),
            note && h("p.note", {}, note),
            shown.length ? h("ol.changes", {}, shown.map(item)) : empty(paused ? "Paused." : "Changes appear here as they happen.")),
    };
}
