// SPDX-License-Identifier: Apache-2.0
// Makes one list of the cluster's events from the log lines of its nodes.

import {showKey} from "../lib/bytes.js";
import {nameOf} from "./cluster.js";

/** @typedef {{time_ms: string, level: string, event: string, details?: string}} Line */
/** @typedef {{ms: number, level: string, kind: string, text: string, details: string, nodes: string[]}} Event */

const JOIN_MS = 10000; // the same line of two nodes is one event if their times are so close
const ROLE = /^(leader|follower|candidate|pre_candidate)$/;
/** Figures in which the reports of one event differ. */
const OWN_FIGURES = /(^| )(last_log_index|commit_index|after_ms)=\d+/g;

/** The first pattern that matches the text of a line gives its kind. */
export const KINDS = Object.entries({
    partitions: /partition|split|another group|group changes|replica ends/,
    elections: /leader|follower|candidate|majority/,
    repairs: /damage|repair|differ|snapshot|for a copy|checksums|broken|missing|lost writes/,
    disks: /disk|space|stalled|continues|apply waits|\.db|database|write-ahead/,
    settings: /configuration|certificate|encryption|restart|is plain|limits/,
    members: /member|peer|autopilot|admitted|node refused|cluster|join|starting|stopping/,
    other: /^/,
});

/**
 * Each node logs its own role in an election. These lines get a text that is the same for all nodes.
 * @param {Line} line
 */
function wordsOf({event, details: encoded = ""}) {
    const details = atob(encoded).split("\\").map(showKey).join("\\").replace(OWN_FIGURES, "").trim(); // the log has its own escapes
    if (!ROLE.test(event)) {
        return {text: event, details};
    }
    const [pair = "", leader = "none"] = / leader=(\S+)/.exec(details) ?? [];
    return leader === "none" ? {text: "no leader", details: details.replace(/ ?term=.*/, "")} :
        {text: `${leader === "unknown" ? "another node" : leader} is the leader`, details: details.replace(pair, "")};
}

/**
 * @param {import("./nodes.js").Reply[]} replies  to cluster/events
 * @returns {Event[]} the newest first
 */
export function mergeEvents(replies) {
    const lines = replies.flatMap(({member, answer}) =>
        /** @type {Line[]} */ (answer?.events ?? []).map(line => ({...line, ms: Number(line.time_ms), node: nameOf(member)})));
    /** @type {Map<string, Event>} */
    const latest = new Map();
    const events = [];
    for (const line of lines.sort((a, b) => a.ms - b.ms)) {
        const {ms, level, node} = line;
        const {text, details} = wordsOf(line);
        const same = latest.get(`${text} ${details}`);
        const elected = text.endsWith(" is the leader"); // a term has one leader, however late a node hears of it
        if (same && (elected || ms - same.ms < JOIN_MS) && (ROLE.test(line.event) || !same.nodes.includes(node))) {
            same.nodes = [...new Set([...same.nodes, node])].sort();
            continue;
        }
        const event = {ms, level, text, details, kind: KINDS.find(([, pattern]) => pattern.test(line.event))?.[0] ?? "", nodes: [node]};
        latest.set(`${text} ${details}`, event);
        events.push(event);
        if (elected) { // the next loss of this group's leader is a new event
            latest.delete(`no leader ${details.replace(/ ?term=.*/, "")}`);
        }
    }
    return events.reverse();
}
