// SPDX-License-Identifier: Apache-2.0
// Calls that tell only about one member. They take the way of the member's feed (cluster.js): usually through the node of the page.

import {message} from "../lib/format.js";
import {within} from "../lib/time.js";
import {call, Code, connection, hasCode, write} from "./api.js";
import {cluster, failureOf, feedOf, liveLinks, members, nameOf, onStatus, ownStatus} from "./cluster.js";
import {originOf} from "./page.js";

/** @typedef {import("./cluster.js").Member} Member */
/** @typedef {{member: Member, answer?: any, problem?: string}} Reply */

/** The path of each request of MemberRequest, for a node that forwards nothing. */
const PATHS = {
    examine: "cluster/examine", load: "cluster/load", clients: "cluster/clients", events: "cluster/events", config: "cluster/config",
    check: "cluster/check", history: "cluster/history", close_client: "cluster/clients/close",
    move_leader: "maintenance/transfer-leadership",
};
/** @typedef {keyof typeof PATHS} Method */

/**
 * @param {string | undefined} version
 * @param {number} minor  of the release 0.minor
 */
const isBefore = (version, minor) => Number(/^0\.(\d+)\./.exec(version ?? "")?.[1]) < minor;

/** A node that has the calls of the newest version, if possible the one that gets the page's other calls. */
export function newOrigin() {
    const links = liveLinks().filter(link => !isBefore(ownStatus(link)?.cluster.version, 3));
    return (links.find(link => link.forwards) ?? links[0] ?? connection).origin;
}

/**
 * Resolves when the condition holds, or when the signal ends.
 * @param {() => unknown} holds
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
export function untilStatus(holds, signal) {
    const waiting = within(signal);
    return new Promise(resolve => {
        const look = () => holds() && waiting.abort();
        waiting.signal.addEventListener("abort", () => resolve());
        onStatus(look, waiting.signal);
        return waiting.signal.aborted ? resolve() : look();
    });
}

/**
 * The members that have a node. It waits for the first status.
 * @param {AbortSignal} signal
 */
export async function startedMembers(signal) {
    await untilStatus(() => cluster, signal);
    return members().filter(member => member.role !== "ROLE_DECLARED");
}

/**
 * How to call a method at a member.
 * @param {Member} member
 * @param {Method} method
 * @param {object} request
 */
export function routeTo(member, method, request) {
    const link = feedOf(member.id)?.link;
    if (!link?.forwards) {
        return {origin: link?.origin ?? originOf(member.client ?? ""), path: PATHS[method], body: request};
    }
    const path = method === "close_client" || method === "move_leader" ? "cluster/member/tell" : "cluster/member/ask";
    return {origin: link.origin, path, body: {member_id: member.id, [method]: request}};
}

/**
 * A call that changes something at one member.
 * @param {Member} member
 * @param {Method} method
 * @param {object} request
 */
export async function tell(member, method, request) {
    if (!feedOf(member.id)) {
        throw new Error(`This page has no connection to ${nameOf(member)}.`);
    }
    const {origin, path, body} = routeTo(member, method, request);
    await write(path, body, origin);
}

/**
 * A member that hangs must not delay the answers of the others. So the call ends when the member's feed fails.
 * @param {Member} member
 * @param {Method} method
 * @param {object} request
 * @param {AbortSignal} signal
 * @returns {Promise<Reply>}
 * @throws {Error} only if the user lacks the right
 */
export async function ask(member, method, request, signal) {
    const minor = method === "history" ? 5 : 3; // the first release with the method
    const isOld = (/** @type {string | undefined} */ version) => isBefore(version, minor);
    const isGone = () => !members().some(one => one.id === member.id);
    await untilStatus(() => isOld(member.version) || feedOf(member.id) || failureOf(member) || isGone(), signal);
    const feed = feedOf(member.id), version = feed?.recent[0].cluster.version ?? member.version;
    if (isOld(version) || !feed) {
        const problem = isOld(version) ? `it runs holdfast ${version}, but this requires 0.${minor}` : failureOf(member)?.problem;
        return {member, problem: problem ?? "it is no longer a member"};
    }
    const waiting = within(signal);
    onStatus(() => failureOf(member) && waiting.abort(), waiting.signal);
    try {
        const {origin, path, body} = routeTo(member, method, request);
        const whole = await call(origin, path, body, waiting.signal);
        const answer = path === PATHS[method] ? whole : whole[method];
        return answer.header?.member_id === member.id ? {member, answer} : {member, problem: "another node answers at its address"};
    } catch (error) {
        if (hasCode(error, Code.DENIED)) {
            throw error;
        }
        return {member, problem: failureOf(member)?.problem ?? message(error)};
    } finally {
        waiting.abort();
    }
}

/**
 * @param {Method} method
 * @param {object} request
 * @param {AbortSignal} signal
 * @param {string | null} [name]  ask only this member
 */
export async function askAll(method, request, signal, name) {
    const asked = (await startedMembers(signal)).filter(member => !name || nameOf(member) === name);
    return Promise.all(asked.map(member => ask(member, method, request, signal)));
}
