// SPDX-License-Identifier: Apache-2.0
// The findings at the head of the overview, and the verdict that follows from them.

import {cluster, liveFeeds, members, onStatus, outage} from "../data/cluster.js";
import {loadFindings} from "../data/findings.js";
import {loader} from "../data/loader.js";
import {h} from "../lib/dom.js";
import {address, badge, problem} from "./widgets.js";

const RELOAD_MS = 5000;
const SEVERITIES = /** @type {const} */ ({
    NOTE: {tone: "", verdict: "Healthy"}, WARNING: {tone: "warn", verdict: "Warning"}, CRITICAL: {tone: "bad", verdict: "Critical"},
});

/** @param {import("../data/findings.js").Finding} finding */
function item({severity, name, node, text, advice = ""}) {
    return h("li", {"data-key": name}, badge(severity?.toLowerCase() ?? "note", SEVERITIES[severity ?? "NOTE"].tone),
        h("p", {}, h(severity ? "strong" : "span", {}, text), " ",
            h("span.quiet", {}, advice.split("`").map((piece, i) => i % 2 ? h("code", {}, piece) : piece)),
            node && [" ", h("a", {href: address("node", {name: node})}, `Show ${node}`)]));
}

/** The members are examined at once when this text changes. */
const news = () => [cluster?.leader_id, cluster?.outage, cluster?.damage, liveFeeds().length, members().map(one => one.alive)].join();

/**
 * @param {AbortSignal} signal
 * @param {() => void} draw
 */
export function liveFindings(signal, draw) {
    let seen = "";
    const loaded = loader(signal, draw, () => {
        seen = news();
        return loadFindings(signal);
    }, RELOAD_MS);
    const current = () => loaded.problem || outage() ? undefined : loaded.value;
    onStatus(() => news() !== seen && loaded.reload(), signal);
    return {
        verdict() {
            const {tone, verdict} = SEVERITIES[current()?.[0]?.severity ?? "NOTE"];
            return h(`span.verdict.${current() ? tone || "good" : ""}`, {role: "status"}, current() ? verdict : "Unknown");
        },
        render: () => current()?.length ? h("ul.card", {id: "findings", "aria-label": "Findings"}, current()?.map(item)) :
            !outage() && problem(loaded.problem && `The cluster could not be examined: ${loaded.problem}`),
    };
}
