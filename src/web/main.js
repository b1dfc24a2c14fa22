// SPDX-License-Identifier: Apache-2.0
// The console starts here. This file shows the view that the address names, and the status bar. README.md has a map of the files.

import {connection} from "./data/api.js";
import {caller, cluster, currentMember, isHomeRemoved, members, onStatus, outage, setListening} from "./data/cluster.js";
import {originOf, readOnly} from "./data/page.js";
import {endToken, logInByCertificate, logOut, tasks, user} from "./data/session.js";
import {showName} from "./lib/bytes.js";
import {byId, h, update} from "./lib/dom.js";
import {badge, button, empty, heading} from "./parts/widgets.js";
import {askForLogin} from "./views/login.js";
import {overview} from "./views/overview.js";

/**
 * @typedef {{parameters: URLSearchParams, signal: AbortSignal, draw: () => void}} Page  the signal ends when the user leaves the view
 * @typedef {(page: Page) => () => import("./lib/dom.js").Children[]} View
 *     starts what it needs, and returns a function that describes its content; that is called again after each `draw`
 */

const VIEWS = new Map(Object.entries({
    overview: async () => overview,
    keys: async () => (await import("./views/keys.js")).keys,
    key: async () => (await import("./views/key.js")).key,
    leases: async () => (await import("./views/leases.js")).leases,
    members: async () => (await import("./views/members.js")).members,
    sizes: async () => (await import("./views/sizes.js")).sizes,
    top: async () => (await import("./views/top.js")).top,
    clients: async () => (await import("./views/clients.js")).clients,
    events: async () => (await import("./views/events.js")).events,
    node: async () => (await import("./views/node.js")).node,
    partitions: async () => (await import("./views/partitions.js")).partitions,
    backups: async () => (await import("./views/backups.js")).backups,
    users: async () => (await import("./views/users.js")).users,
}));
const PARENTS = new Map([["", "overview"], ["key", "keys"], ["node", "members"]]); // of views that have no link of their own
const DRAW_MS = 50; // the least time between two drawings

/** @type {View} */
const notFound = () => () => [heading("No such view"), empty(h("a", {href: "#/overview"}, "Go to the overview"))];

/** @type {View} */
const notLoaded = () => () => [heading("This view did not load"), empty("Reload the page.", linksToMembers())];

let view = new AbortController();

async function showView() {
    const [, name, query] = /^#?\/?([^?]*)(.*)$/.exec(location.hash) ?? [];
    const main = byId("view");
    view.abort();
    const {signal} = view = new AbortController();
    document.querySelectorAll("dialog").forEach(dialog => dialog.classList.contains("login") || dialog.close());
    main.replaceChildren();
    const open = await VIEWS.get(name || "overview")?.().catch(() => notLoaded) ?? notFound;
    if (signal.aborted) {
        return;
    }
    let timer = 0;
    let drawnAt = -Infinity;

    function drawNow() {
        if (signal.aborted) {
            return;
        }
        const focused = document.activeElement;
        update(main, ...render());
        if (!focused?.isConnected) {
            main.querySelector("h1")?.focus({preventScroll: true});
        }
    }

    function draw() {
        timer = timer || setTimeout(() => {
            [timer, drawnAt] = [0, cluster ? performance.now() : -Infinity];
            drawNow();
        }, Math.max(0, drawnAt + DRAW_MS - performance.now()));
    }

    const render = open({parameters: new URLSearchParams(query), signal, draw});
    drawNow();
    for (const link of byId("views").querySelectorAll("a")) {
        link.setAttribute("aria-current", link.hash === `#/${PARENTS.get(name) ?? name}` ? "page" : "false");
    }
    showStatus();
}

function linksToMembers() {
    return members().flatMap(({name, client}) =>
        client ? [" ", h("a", {href: `${originOf(client)}/ui/${location.hash}`}, `Open at ${name}`)] : []);
}

function outageNote() {
    if (isHomeRemoved()) {
        return h("p.problem", {}, "The node that served this page is no longer a member, so the others reject the page.", linksToMembers());
    }
    if (outage()) {
        return h("p.problem", {}, `No connection: ${outage()}. This view may be out of date. Reconnecting.`,
            members().length > 1 && " If its node is no longer a member, the others reject it.", linksToMembers());
    }
    if (cluster?.leader_id && cluster.outage) {
        return h("p.problem.finding", {}, `Some keys cannot be read or written: ${cluster.outage}.`);
    }
    if (cluster?.damage) {
        return h("p.problem.finding", {}, `Corruption detected: ${cluster.damage}.`);
    }
    return cluster && !cluster.leader_id && h("p.note.finding", {}, "The cluster has no leader. Requests wait until one is elected.");
}

function showStatus() {
    const node = currentMember()?.name;
    document.title = [document.querySelector("h1")?.textContent, cluster?.cluster, "holdfast"].filter(Boolean).join(" · ");
    update(byId("cluster"), cluster?.cluster);
    update(byId("connection"), outage() ? badge("offline", "bad") : node ? badge(`connected to ${node}`, "good") : badge("connecting"));
    update(byId("account"), readOnly && badge("read-only", "warn"),
        user() && [h("span", {}, showName(user())), connection.token && button("Log out", leave, {kind: "small"})]);
    update(byId("outage"), outageNote());
    setListening(!connection.awaitsLogin && (!document.hidden || tasks.size > 0)); // a hidden tab costs the nodes nothing
}

// The page forgets the token at once, because the cluster may take long to answer.
function leave() {
    const ended = endToken();
    logOut();
    view.abort();
    byId("view").replaceChildren();
    needLogin(ended);
}

/** @param {Promise<boolean>} [ended]  see `askForLogin` */
async function needLogin(ended) {
    if (connection.awaitsLogin) {
        return;
    }
    const before = user();
    connection.awaitsLogin = true;
    showStatus();
    await askForLogin(ended);
    connection.awaitsLogin = false;
    (before && before === user() && document.querySelector("dialog") ? showStatus : showView)();
}

connection.onLoginNeeded = needLogin;
onStatus(() => {
    const name = caller();
    if (name && !user()) {
        logInByCertificate(name);
        showView();
    }
    showStatus();
});
document.addEventListener("visibilitychange", showStatus);
byId("skip").onclick = () => document.querySelector("h1")?.focus();
addEventListener("hashchange", async () => {
    await showView();
    scrollTo(0, 0);
    document.querySelector("h1")?.focus();
});
// The other views load right after the first one, because the node that has their files may be gone later.
const starting = new AbortController();
onStatus(() => {
    starting.abort();
    setTimeout(() => VIEWS.forEach(load => load().catch(() => {})), DRAW_MS);
}, starting.signal);
setListening(true);
showView();
