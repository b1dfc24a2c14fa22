// SPDX-License-Identifier: Apache-2.0
// Calls that holdfast has had since 0.3. Most of them tell only about the node that is asked.

import {message} from "../lib/format.js";
import {within} from "../lib/time.js";
import {call, Code, connection, hasCode} from "./api.js";
import {cluster, failedFeedOf, feedOf, liveFeeds, members, nameOf, onStatus} from "./cluster.js";
import {originOf} from "./reach.js";

/** @typedef {import("./cluster.js").Member} Member */
/** @typedef {{member: Member, answer?: any, problem?: string}} Reply */

/** @param {string | undefined} version */
const isOld = version => /^0\.[12]\./.test(version ?? "");

/** @param {Member} member */
export const originOfMember = member => feedOf(member.id)?.origin ?? originOf(member.client ?? "");

/** A node that has these calls, if possible the one that gets the page's other calls. */
export function newOrigin() {
    const origins = liveFeeds().filter(feed => !isOld(feed.recent[0].cluster.version)).map(feed => feed.origin);
    return origins.includes(connection.origin) ? connection.origin : origins[0] ?? connection.origin;
}

/**
 * The members that have a node. It waits for the first status.
 * @param {AbortSignal} signal
 */
export async function startedMembers(signal) {
    const waiting = within(signal);
    await (cluster ?? new Promise(resolve => onStatus(() => cluster && resolve(cluster), waiting.signal)));
    waiting.abort();
    return members().filter(member => member.role !== "ROLE_DECLARED");
}

/**
 * Why a call would fail, as the node's status has shown. A node that hangs must not delay the answers of the others.
 * @param {Member} member
 */
function obstacleOf(member) {
    const failed = feedOf(member.id) ? undefined : failedFeedOf(member);
    return failed?.silent || failed?.refusesToken ? failed.problem : "";
}

/**
 * @param {Member} member
 * @param {string} path
 * @param {object} request
 * @param {AbortSignal} signal
 * @returns {Promise<Reply>}
 * @throws {Error} only if the user lacks the right
 */
export async function ask(member, path, request, signal) {
    const version = feedOf(member.id)?.recent[0].cluster.version ?? member.version;
    const problem = isOld(version) ? `it runs holdfast ${version}, and this needs 0.3` :
        originOfMember(member) ? obstacleOf(member) : "it has no client address";
    if (problem) {
        return {member, problem};
    }
    const waiting = within(signal);
    onStatus(() => obstacleOf(member) && waiting.abort(), waiting.signal);
    try {
        const answer = await call(originOfMember(member), path, request, waiting.signal);
        return answer.header?.member_id === member.id ? {member, answer} : {member, problem: "another node answers at its address"};
    } catch (error) {
        if (hasCode(error, Code.DENIED)) {
            throw error;
        }
        return {member, problem: message(error)};
    } finally {
        waiting.abort();
    }
}

/**
 * @param {string} path
 * @param {object} request
 * @param {AbortSignal} signal
 * @param {string | null} [name]  ask only this member
 */
export async function askAll(path, request, signal, name) {
    const asked = (await startedMembers(signal)).filter(member => !name || nameOf(member) === name);
    return Promise.all(asked.map(member => ask(member, path, request, signal)));
}
