// SPDX-License-Identifier: Apache-2.0
// Dialogs, and the notice at the bottom of the window.

import {byId, h, update} from "../lib/dom.js";
import {message} from "../lib/format.js";
import {button, form, problem} from "./widgets.js";

/** @typedef {import("../lib/dom.js").Children} Children */

const NOTICE_MS = 8000;
let noticeTimer = 0;

/**
 * Tell the user, also through a screen reader.
 * @param {string} text
 */
export function notify(text) {
    byId("notice").replaceChildren(h("p", {}, text));
    clearTimeout(noticeTimer);
    noticeTimer = setTimeout(() => byId("notice").replaceChildren(), NOTICE_MS);
}

/**
 * Open a modal dialog. Its first control gets the focus, and Escape closes it.
 * @param {string} title
 * @param {(dialog: {draw: () => void, close: () => void}) => Children[]} render
 */
export function openDialog(title, render) {
    const element = /** @type {HTMLDialogElement} */ (h("dialog", {"aria-label": title}));
    const dialog = {draw: () => update(element, h("h2", {}, title), ...render(dialog)), close: () => element.close()};
    element.onclose = () => {
        element.remove();
        if (document.activeElement === document.body) { // the button that opened the dialog is gone
            document.querySelector("h1")?.focus({preventScroll: true});
        }
    };
    dialog.draw();
    document.body.append(element);
    element.showModal();
    return element;
}

/**
 * Ask before an action. If the action fails, the dialog stays and shows why.
 * @param {{title: string, text: Children, verb: string, danger?: boolean, fields?: (draw: () => void) => Children}} question
 * @param {() => Promise<string>} act  returns the notice
 */
export function confirmAction({title, text, verb, danger, fields}, act) {
    let busy = false;
    let failure = "";
    const element = openDialog(title, ({draw, close}) => {
        async function run() {
            [busy, failure] = [true, ""];
            draw();
            try {
                const notice = await act();
                close();
                notify(notice);
            } catch (error) {
                [busy, failure] = [false, message(error)];
                draw();
                if (!element.open) {
                    notify(failure);
                }
            }
        }
        return [form("form.stack", () => busy || run(), h("div", {id: "question"}, text), fields?.(draw), problem(failure),
            h("div.row.end", {}, button(busy ? "Close" : "Cancel", close),
                h(`button.button.${danger ? "danger" : "primary"}`, {}, busy ? "Working…" : verb)))];
    });
    element.setAttribute("aria-describedby", "question");
}
