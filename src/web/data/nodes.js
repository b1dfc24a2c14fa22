// SPDX-License-Identifier: Apache-2.0
// Calls that tell only about one member. They take the way of the member's feed (cluster.js): usually through the node of the page.

import {message} from "../lib/format.js";
import {within} from "../lib/time.js";
import {call, Code, connection, hasCode, write} from "./api.js";
import {cluster, failureOf, feedOf, liveLinks, members, nameOf, onStatus} from "./cluster.js";

/** @typedef {import("./cluster.js").Member} Member */
/** @typedef {{member: Member, answer?: any, problem?: string}} Reply */

/**
 * @typedef {"examine" | "load" | "clients" | "events" | "config" | "check" | "history" | "close_client" | "move_leader"} Method
 *     a request of MemberRequest
 */

/** A node that responds, if possible the one that gets the page's other calls. */
export const liveOrigin = () => (liveLinks()[0] ?? connection).origin;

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
    const origin = feedOf(member.id)?.link.origin ?? liveOrigin();
    const path = method === "close_client" || method === "move_leader" ? "cluster/member/tell" : "cluster/member/ask";
    return {origin, path, body: {member_id: member.id, [method]: request}};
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
    const isGone = () => !members().some(one => one.id === member.id);
    await untilStatus(() => feedOf(member.id) || failureOf(member) || isGone(), signal);
    if (!feedOf(member.id)) {
        return {member, problem: failureOf(member)?.problem ?? "it is no longer a member"};
    }
    const waiting = within(signal);
    onStatus(() => failureOf(member) && waiting.abort(), waiting.signal);
    try {
        const {origin, path, body} = routeTo(member, method, request);
        const answer = (await call(origin, path, body, waiting.signal))[method];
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
