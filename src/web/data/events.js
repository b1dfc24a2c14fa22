// SPDX-License-Identifier: Apache-2.0
// Makes one list of the cluster's events from the log lines of its nodes.

import {showKey} from "../lib/bytes.js";
import {hexId} from "../lib/format.js";
import {members, nameOf} from "./cluster.js";

/** @typedef {{time_ms: string, level: string, event: string, details?: string}} Line */
/** @typedef {{ms: number, level: string, kind: string, text: string, details: string, nodes: string[]}} Event */

const JOIN_MS = 10000; // the same line of two nodes is one event if their times are so close
const ROLE = /^(leader|follower|candidate|pre_candidate)$/;
const UNNAMED = "another node is the leader";
/** Figures in which the reports of one event differ. */
const OWN_FIGURES = /(^| )(last_log_index|commit_index|after_ms)=\d+/g;

/** Lines that a sound cluster writes often, or that accompany another line. A browser's spare connections cause failed handshakes. */
const ROUTINE = ["sum of all limits", "fewer clients can connect", "connected to peer", "connection from peer closed",
    "TLS handshake with a client failed", "database file upgraded", "all rows have checksums", "leadership handed over", "stopped$"];

/** The first pattern that matches the text of a line gives its kind. */
export const KINDS = Object.entries({
    routine: new RegExp(`^(${ROUTINE.join("|")})`),
    partitions: /partition|split|another group|group changes|replica ends/,
    elections: /leader|follower|candidate|majority/,
    repairs: /damage|repair|differ|snapshot|for a copy|checksums|broken|missing|lost writes/,
    disks: /disk|space|stalled|continues|apply waits|\.db|database|write-ahead/,
    settings: /configuration|certificate|encryption|restart|changed keys|is plain/,
    members: /member|peer|autopilot|admitted|node refused|cluster|join|starting|stopping/,
    other: /^/,
});

/** @param {Event} event */
export const isImportant = event => event.kind !== "routine";

/**
 * The log has the ids of members and the numbers of groups in some places where a reader wants names.
 * @param {string} encoded
 * @param {import("./partitions.js").Listed[]} partitions
 */
function detailsOf(encoded, partitions) {
    return atob(encoded).split("\\").map(showKey).join("\\") // the log has its own escapes
        .replace(OWN_FIGURES, "")
        .replace(/\b(leader|member|to)=([0-9a-f]{16})\b/g, (_, key, id) => `${key}=${members().find(m => hexId(m.id) === id)?.name ?? id}`)
        .replace(/\b(?:group|source|target)=(\d+)/g, (pair, group) => {
            const name = partitions.find(part => (part.group ?? 0) === Number(group))?.name;
            return name ? `${pair} (${name})` : pair;
        }).trim();
}

/**
 * Each node logs its own role in an election. These lines get words that are the same for all nodes.
 * @param {string} event
 * @param {string} details
 * @returns {{key: string, text: string, details: string, ends?: string}}
 *     key: is equal for the reports of one event; ends: the key of the time without a leader that this election ends
 */
function wordsOf(event, details) {
    const [, group, term, leader] = (ROLE.test(event) && /^(.*)(term=\d+) leader=(\S+)/.exec(details)) || [];
    if (!leader) {
        return {key: `${event} ${details}`, text: event, details};
    }
    return leader === "none" ? {key: `no leader ${group}`, text: "no leader", details: group} :
        {key: group + term, text: leader === "unknown" ? UNNAMED : `${leader} is the leader`, details: group + term,
            ends: `no leader ${group}`};
}

/**
 * @param {import("./nodes.js").Reply[]} replies  to cluster/events
 * @param {import("./partitions.js").Listed[]} partitions
 * @returns {Event[]} the newest first
 */
export function mergeEvents(replies, partitions = []) {
    const lines = replies.flatMap(({member, answer}) =>
        /** @type {Line[]} */ (answer?.events ?? []).map(line => ({...line, ms: Number(line.time_ms), node: nameOf(member)})));
    /** @type {Map<string | undefined, Event>} */
    const latest = new Map();
    /** @type {Set<Event>} */
    const events = new Set();
    for (const {ms, level, node, ...line} of lines.sort((a, b) => a.ms - b.ms)) {
        const {key, text, details, ends} = wordsOf(line.event, detailsOf(line.details ?? "", partitions));
        const same = latest.get(key), gap = latest.get(ends);
        if (gap && ms - gap.ms < JOIN_MS) { // a short time without a leader is part of the election
            events.delete(gap);
        }
        latest.delete(ends);
        // A term has one leader, however late a node hears of it. Another line that one node repeats is a new event.
        if (same && (ends || ms - same.ms < JOIN_MS) && (ROLE.test(line.event) || !same.nodes.includes(node))) {
            same.nodes = [...new Set([...same.nodes, node])].sort();
            same.text = text === UNNAMED ? same.text : text;
            continue;
        }
        const event = {ms, level, text, details, kind: KINDS.find(([, pattern]) => pattern.test(line.event))?.[0] ?? "", nodes: [node]};
        events.add(event);
        latest.set(key, event);
    }
    return [...events].reverse();
}
