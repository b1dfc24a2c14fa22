// SPDX-License-Identifier: Apache-2.0
// The steps from the present members to those of a configuration file. They are the steps of `holdfastctl cluster plan`
// (src/cli/cluster/cluster_plan.c), and a test compares the two.

import {parseConfig} from "../lib/config.js";
import {within} from "../lib/time.js";
import {write} from "./api.js";
import {cluster as present, nameOf, onStatus, votes} from "./cluster.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */
/** @typedef {{name: string, peer: string}} Listed */
/** @typedef {{text: string, call?: [string, object], until?: (cluster: Cluster) => unknown}} Step */

const HEAL_AFTER_S = 60;

/**
 * The present members as a configuration.
 * @param {Cluster} cluster
 */
export function declaration({cluster, members = [], wish}) {
    const rows = members.map((m, i) => `  { name = "${m.name || `new${i + 1}`}"; peer = "${m.peer}"; client = "${m.client ?? ""}"; }`);
    return `cluster = "${cluster}";\nmembers = (\n${rows.join(",\n")}\n);\n` +
        `membership = { voters = ${wish?.voters ?? '"auto"'}; heal_after_s = ${wish?.heal_after_s ?? 0}; };\n`;
}

/**
 * @param {unknown} holds
 * @param {string} problem
 */
function expect(holds, problem) {
    if (!holds) {
        throw new Error(problem);
    }
}

/**
 * Fill in name and peer address as a node does.
 * @param {string | {name?: string, peer?: string, client?: string}} entry  of `members`
 * @returns {Listed}
 */
function complete(entry) {
    const {name, peer, client} = typeof entry === "string" ? {name: entry, peer: undefined, client: undefined} : entry;
    const host = String(peer ?? client ?? name ?? "").replace(/:\d+$/, "");
    return {name: name ?? host, peer: /:\d+$/.test(peer ?? "") ? String(peer) : `${host}:2380`};
}

/**
 * @param {string} text
 * @param {string} name  of the cluster
 * @returns {{listed: Listed[], voters?: number, heal: number, removeAfter?: number}}
 */
function readDeclaration(text, name) {
    const file = parseConfig(text);
    const {cluster, members, membership = {}} = file;
    const {voters = "", heal_after_s: heal = HEAL_AFTER_S, remove_after_s: removeAfter} = membership;
    expect(cluster === name, `The file declares cluster "${cluster ?? ""}"; this is "${name}".`);
    const findsOthers = members === undefined && (file.discovery_dns || file.discovery_srv || file.join || file.bootstrap);
    expect(findsOthers || Array.isArray(members) && members.length, "members must be a list with at least one member.");
    /** @type {Listed[]} */
    const listed = (members ?? []).map(complete);
    listed.forEach((member, i) => {
        expect(typeof member.name === "string" && member.name, `Member ${i + 1} has no name.`);
        expect(/^[^\s/]+:\d+$/.test(member.peer), `Member ${member.name} needs peer = "host:port".`);
        expect(listed.findIndex(other => other.name === member.name || other.peer === member.peer) === i,
            `Member ${i + 1} (${member.name}) has the name or the peer address of an earlier one.`);
    });
    expect(["", "auto", 1, 3, 5, 7].includes(voters), `membership.voters is ${voters}; expected 1, 3, 5, 7 or "auto".`);
    expect(Number.isInteger(heal) && heal >= 0, `membership.heal_after_s is ${heal}; expected a number of seconds.`);
    expect(removeAfter === undefined || Number.isInteger(removeAfter) && removeAfter >= 0,
        `membership.remove_after_s is ${removeAfter}; expected a number of seconds.`);
    return {listed, voters: voters === "" ? undefined : voters === "auto" ? 0 : voters, heal, removeAfter};
}

/**
 * @param {Listed[]} listed
 * @param {Cluster} cluster
 */
function arrivals(listed, {members = []}) {
    const joined = members.filter(m => m.role !== "ROLE_DECLARED");
    const voterGoes = joined.some(m => votes(m) && !listed.some(({name}) => name === m.name));
    /** @type {Step[][]} */
    const [first, then] = [[], []];
    for (const {name, peer} of listed) {
        const member = joined.find(m => m.name === name);
        const peerURLs = [`http://${peer}`];
        const until = (/** @type {Cluster} */ now) => now.members?.some(m => m.name === name && m.caught_up);
        if (!member) {
            if (!members.some(m => m.role === "ROLE_DECLARED" && m.peer === peer)) {
                first.push({text: `add ${name} at ${peer} as a standby`, call: ["cluster/member/add", {peerURLs, isLearner: true}]});
            }
            then.push({until,
                text: `wait until ${name} has joined and has the log (start holdfastd there with join = "${joined[0].peer}")`});
        } else if (member.role === "ROLE_STANDBY" && member.alive && !member.caught_up && voterGoes) {
            then.push({until, text: `wait until ${name} has the log`});
        } else if (member.peer !== peer) {
            then.push({
                text: `change the peer address of ${name} from ${member.peer} to ${peer}`,
                call: ["cluster/member/update", {ID: member.id, peerURLs}],
            });
        }
    }
    return [...first, ...then];
}

/**
 * @param {import("./cluster.js").Member} member
 * @returns {Step & {call: [string, object]}}
 */
export function removal(member) {
    if (member.role === "ROLE_STANDBY" || member.role === "ROLE_DECLARED") {
        const role = member.role === "ROLE_STANDBY" ? "standby" : "declared, not come yet";
        return {text: `remove ${nameOf(member)} (${role})`, call: ["cluster/member/remove", {ID: member.id}]};
    }
    return {text: `remove ${member.name}; a standby gets its vote if there is one`, call: ["cluster/replace", {id: member.id}]};
}

/**
 * @param {string} text  a configuration
 * @param {Cluster} cluster
 * @returns {Step[]}
 * @throws {Error} if the text is wrong
 */
export function makePlan(text, cluster) {
    const {voters: votersNow = 0, heal_after_s: healNow = 0, remove_after_s: removeNow = 0, paused} = cluster.wish ?? {};
    const {listed, voters = votersNow, heal, removeAfter = removeNow} = readDeclaration(text, cluster.cluster);
    const departures = (listed.length ? cluster.members ?? [] : [])
        .filter(m => !listed.some(({name, peer}) => m.role === "ROLE_DECLARED" ? peer === m.peer : name === m.name)).map(removal);
    /** @type {Step[]} */
    const policy = voters === votersNow && heal === healNow ? [] : [{
        text: `voters from ${votersNow || "auto"} to ${voters || "auto"}, ` +
            `replaced after a silence of ${heal} s (now ${healNow} s; 0: never)`,
        call: ["cluster/wish", {set_voters: true, voters, set_heal_after_s: true, heal_after_s: heal}],
    }];
    /** @type {Step[]} */
    const expiry = removeAfter === removeNow ? [] : [{
        text: `remove members after a silence of ${removeAfter} s (now ${removeNow} s; 0: only to free a place)`,
        call: ["cluster/wish", {set_remove_after_s: true, remove_after_s: removeAfter}],
    }];
    /** @type {Step[]} */
    const resume = paused ? [{text: "let the autopilot go on", call: ["cluster/wish", {set_paused: true}]}] : [];
    return arrivals(listed, cluster).concat(...voters > votersNow ? [policy, departures] : [departures, policy], expiry, resume);
}

/**
 * Carry out a step. A wait ends early with the signal.
 * @param {Step} step
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
export function takeStep({call, until}, signal) {
    return call ? write(...call) : new Promise(resolve => {
        const wait = within(signal);
        wait.signal.addEventListener("abort", () => resolve());
        onStatus(() => present && until?.(present) && wait.abort(), wait.signal);
    });
}
