// SPDX-License-Identifier: Apache-2.0
// The log-in. It covers the page, so that an unsaved value survives the end of a token.

import {logIn, logOut, user} from "../data/session.js";
import {h, input} from "../lib/dom.js";
import {message} from "../lib/format.js";
import {openDialog} from "../parts/dialog.js";
import {field, form, problem} from "../parts/widgets.js";

/**
 * Resolves when a user has logged in, or authentication has been turned off.
 * @param {Promise<boolean>} [ended]  after a log-out: has the cluster invalidated the token?
 * @returns {Promise<void>}
 */
export function askForLogin(ended) {
    let note = ended ? "Logging out." : "";
    let failure = "";
    let done = false;

    /** @param {{draw: () => void, close: () => void}} dialog */
    async function submit({draw, close}) {
        try {
            await logIn(input("user").value, input("password").value);
            failure = "";
        } catch (error) {
            failure = message(error).includes("authentication failed") ? "Incorrect user name or password." : message(error);
        }
        if (failure.includes("authentication is not enabled")) {
            logOut();
            failure = "";
        }
        done = !failure;
        input("password").value = "";
        input("password").focus();
        (done ? close : draw)();
    }

    const element = openDialog("Log in to holdfast", dialog => [form("form.stack", () => submit(dialog),
        note && h("p.quiet", {id: "logged-out", role: "status"}, note),
        user() && h("p.quiet", {}, "Your session has expired."),
        field("User", "input", {id: "user", value: user(), autocomplete: "username", required: true}),
        field("Password", "input", {id: "password", type: "password", autocomplete: "current-password"}),
        problem(failure),
        h("button.button.primary", {}, "Log in"))]);
    element.classList.add("login");
    ended?.then(confirmed => {
        note = confirmed ? "You are logged out." :
            "This tab has forgotten your token, but the cluster did not confirm the logout. The token may be valid until it expires.";
        element.querySelector("#logged-out")?.replaceChildren(note);
    });
    return new Promise(resolve => {
        element.onclose = () => done ? resolve(element.remove()) : element.showModal();
    });
}
