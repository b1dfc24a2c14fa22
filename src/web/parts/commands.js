// SPDX-License-Identifier: Apache-2.0
// "Copy as command": what a view shows, as command lines for curl, etcdctl and holdfastctl.

import {connection} from "../data/api.js";
import {members} from "../data/cluster.js";
import {routeTo} from "../data/nodes.js";
import {homeOrigin, homeServesGrpc} from "../data/page.js";
import {user} from "../data/session.js";
import {fromText, showKey, toHex} from "../lib/bytes.js";
import {byId, h} from "../lib/dom.js";
import {openDialog} from "./dialog.js";
import {button, choice} from "./widgets.js";

/**
 * @typedef {{title: string, path?: string, body?: object, words?: string[], etcdctl?: string[] | null, origin?: string}} Command
 *     path: for curl; words: arguments of holdfastctl, as Bytes; etcdctl: its arguments if they differ, or null if it has no such command;
 *     origin: of the node to ask, if it matters
 */

let chosenTool = "curl";

/**
 * One word for bash or zsh. A stored key must never become a command.
 * @param {string} bytes
 */
function quote(bytes) {
    if (/^[\w/.:,@+-][\w/.:,@+=-]*$/.test(bytes)) {
        return bytes;
    }
    const shown = showKey(bytes);
    return /['\\]/.test(shown) ? `$'${shown.replace(/['!]/g, sign => toHex(sign, "\\x"))}'` : `'${shown}'`;
}

/**
 * A key in a path. curl would remove the segments "." and "..".
 * @param {string} key
 */
export const inPath = key => key.replace(/[^\w/.~-]/g, byte => toHex(byte, "%"))
    .replace(/[^/]+/g, segment => /^\.\.?$/.test(segment) ? toHex(segment, "%") : segment);

/**
 * A key as the last argument.
 * @param {string} key
 */
export const asArgument = key => key.startsWith("-") ? ["--", key] : [key];

/**
 * Where holdfastctl and etcdctl reach the cluster. They bypass a proxy that cannot forward gRPC.
 * @param {string} origin
 */
const endpointsOf = origin => origin !== homeOrigin || homeServesGrpc ? origin : members().flatMap(member => member.client ?? []).join();

/**
 * With --user and no password, each tool asks for the password.
 * @param {Command} command
 * @param {string} tool
 * @returns {string} empty: impossible
 */
function lineOf({path = "", body, words, etcdctl = words, origin = connection.origin}, tool) {
    const login = connection.token ? ["--user", fromText(user())] : [];
    const own = tool === "etcdctl" ? etcdctl : words;
    if (tool === "curl" && !path) {
        return "";
    }
    if (tool === "curl") {
        const asIs = /%2e/i.test(path) ? ["--path-as-is"] : []; // newer versions of curl also remove encoded dots
        const data = body ? ["-d", fromText(JSON.stringify(body))] : [];
        return ["curl", "-sSN", ...asIs, ...login, origin + path, ...data].map(quote).join(" ");
    }
    return own && !own.join().includes("\0") ? [tool, `--endpoints=${endpointsOf(origin)}`, ...login, ...own].map(quote).join(" ") : "";
}

/**
 * A command line of holdfastctl.
 * @param {string[]} words
 */
export const controlLine = words => lineOf({title: "", words}, "holdfastctl");

/**
 * @param {HTMLElement} element
 * @returns {Promise<boolean>}
 */
async function copy(element) {
    getSelection()?.selectAllChildren(element);
    try {
        await navigator.clipboard.writeText(element.textContent ?? "");
        return true;
    } catch {
        return document.execCommand("copy"); // a page without TLS has no navigator.clipboard
    }
}

/** @param {Command[]} commands */
function show(commands) {
    let result = "";
    openDialog("Copy as command", ({draw, close}) => [
        choice("Tool", ["curl", "etcdctl", "holdfastctl"], chosenTool, name => {
            [chosenTool, result] = [name, ""];
            draw();
        }),
        commands.map((command, i) => h("div.command", {}, h("h3", {}, command.title), lineOf(command, chosenTool) ? [
            h("pre", {id: `command-${i}`}, lineOf(command, chosenTool)),
            button("Copy", async () => {
                result = await copy(byId(`command-${i}`)) ? `Copied: ${command.title}` : "The command is selected. Press Ctrl+C.";
                draw();
            }, {label: `Copy: ${command.title}`}),
        ] : h("p.quiet", {}, `${chosenTool} has no equivalent command. Use ${command.path ? "curl" : "holdfastctl"}.`))),
        h("div.row.end", {}, h("span.quiet", {role: "status"}, result), button("Close", close)),
    ]);
}

/** @param {() => Command[]} commands */
export const commandButton = commands => button("Copy as command", () => show(commands()));

/**
 * The part of a command that asks one member in the way in which this page does.
 * @param {import("../data/cluster.js").Member} member
 * @param {import("../data/nodes.js").Method} method
 */
export function curlTo(member, method) {
    const {origin, path, body} = routeTo(member, method, {});
    return {origin, path: `/v3/${path}`, body, etcdctl: null};
}
