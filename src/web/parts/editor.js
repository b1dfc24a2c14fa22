// SPDX-License-Identifier: Apache-2.0
// The form that creates or changes a key. It saves with compare-and-set, and shows a change that came between.

import {isShared} from "../data/leases.js";
import {compareAndSet} from "../data/store.js";
import {fromArray, fromHex, fromText, parseKey, showKey, toHex, toText} from "../lib/bytes.js";
import {h, input} from "../lib/dom.js";
import {message, size} from "../lib/format.js";
import {notify, openDialog} from "./dialog.js";
import {showDifference} from "./value.js";
import {button, choice, field, form, problem} from "./widgets.js";

/** @typedef {import("../data/store.js").Pair} Pair */

const FILE_BYTES_MAX = 3 * 1024 * 1024; // the greatest client.request_bytes_max

/**
 * A text area would change carriage returns.
 * @param {string} value
 */
const editableText = value => value.includes("\r") ? null : toText(value);

/**
 * @param {Pair | undefined} seen
 * @param {Pair | undefined} found
 */
function conflictNote(seen, found) {
    const hadTtl = isShared(seen?.lease);
    const what = !found ? hadTtl ? "This key has expired or was deleted." : "Another client has deleted this key." :
        seen ? `Another client has changed this key at revision ${found.revision}:` : "This key already exists:";
    return h("div.note", {role: "alert"}, h("p", {}, h("strong", {}, "Not saved. "), what),
        found && showDifference(seen?.value ?? "", found.value),
        hadTtl && !found?.lease && h("p", {}, "If you overwrite that change, the key does not expire."));
}

/**
 * @param {string} name  the key, or the beginning of a new key
 * @param {Pair | undefined} seen  undefined: create a key
 * @param {(key: string) => void} saved
 */
export function openEditor(name, seen, saved) {
    let mode = "Text";
    let failure = "";
    let busy = false;
    let untouched = "";
    /**
     * The change that the user has been shown.
     * @type {{key: string, found?: Pair} | undefined}
     */
    let conflict;
    let draw = () => {};
    const typed = () => (mode === "Hex" ? fromHex : fromText)(input("edit-value").value);

    /**
     * @param {string} value
     * @param {string} wanted  a mode
     */
    function fill(value, wanted) {
        const text = wanted === "Text" ? editableText(value) : null;
        mode = text === null ? "Hex" : "Text";
        input("edit-value").value = text ?? value.replace(/.{1,16}/gs, bytes => `${toHex(bytes).trim()}\n`);
    }

    /** @param {() => unknown} action */
    async function attempt(action) {
        if (busy) {
            return;
        }
        [busy, failure] = [true, ""];
        try {
            await action();
        } catch (error) {
            failure = message(error);
        }
        busy = false;
        draw();
    }

    /** @param {boolean} overwrite  the change that was shown */
    async function save(overwrite) {
        const key = seen ? name : parseKey(input("edit-key").value);
        const result = await compareAndSet(key, overwrite && conflict?.key === key ? conflict.found : seen, typed());
        if (result.done) {
            element.close();
            notify(`Saved ${showKey(key)} at revision ${result.revision}.`);
            saved(key);
        } else {
            conflict = {key, found: result.found};
        }
    }

    async function loadFile() {
        const file = input("edit-file").files?.[0];
        if (file && file.size > FILE_BYTES_MAX) {
            throw new Error(`${file.name} is ${size(file.size)}. No node accepts more than ${size(FILE_BYTES_MAX)}.`);
        }
        if (file) {
            fill(fromArray(new Uint8Array(await file.arrayBuffer())), "Text");
        }
    }

    /** @param {string} wanted */
    function changeMode(wanted) {
        fill(typed(), wanted);
        failure = mode === wanted ? "" : "A text field would change these bytes. Edit them as hex, or load a file.";
    }

    const element = openDialog(seen ? `Edit ${showKey(name)}` : "New key", dialog => {
        draw = dialog.draw;
        return [form("form.stack", () => attempt(() => save(false)),
            !seen && field("Key", "input.mono", {id: "edit-key", value: showKey(name), required: true}),
            field("Value", "textarea.mono", {id: "edit-value", rows: 10}),
            h("div.fields", {}, choice("Edit as", ["Text", "Hex"], mode, wanted => attempt(() => changeMode(wanted))),
                field("Or load a file", "input", {id: "edit-file", type: "file", onchange: () => attempt(loadFile)})),
            conflict && conflictNote(seen, conflict.found),
            problem(failure),
            h("div.row.end", {}, button("Cancel", dialog.close),
                conflict && button("Overwrite that change", () => attempt(() => save(true)), {kind: "danger"}),
                h("button.button.primary", {id: "edit-save"}, "Save")))];
    });
    element.classList.add("wide");
    element.addEventListener("cancel", event => {
        if (input("edit-value").value !== untouched) {
            event.preventDefault();
            untouched = input("edit-value").value;
            failure = "The value is not saved. Press Escape again to discard it.";
            draw();
        }
    });
    fill(seen?.value ?? "", "Text");
    untouched = input("edit-value").value;
    if (!seen) {
        input("edit-key").selectionStart = showKey(name).length;
    }
    draw();
}
