// SPDX-License-Identifier: Apache-2.0
// Collects the facts of all members, and lets one node judge them. The rules are those of `holdfastctl doctor`, in src/api/doctor.

import {within} from "../lib/time.js";
import {call} from "./api.js";
import {ask, liveOrigin, startedMembers} from "./nodes.js";
import {isRoot} from "./session.js";

/** @typedef {{severity?: "WARNING" | "CRITICAL", name: string, node?: string, text: string, advice?: string}} Finding */

const LOAD = {seconds: 60, limit: 8};
const READ_MS = 2000;

/**
 * Why a linearizable read fails at the member; undefined if it succeeds.
 * @param {import("./cluster.js").Member} member
 * @param {AbortSignal} signal
 */
async function tryRead(member, signal) {
    const attempt = within(signal);
    const timer = setTimeout(() => attempt.abort(), READ_MS);
    try {
        const {problem} = await ask(member, "examine", {linearizable: true}, attempt.signal);
        return problem && attempt.signal.aborted ? "the read timed out" : problem;
    } finally {
        clearTimeout(timer);
        attempt.abort();
    }
}

/**
 * @param {import("./cluster.js").Member} member
 * @param {AbortSignal} signal
 */
async function examine(member, signal) {
    const askedMs = Date.now();
    const {answer: facts, problem: error} = await ask(member, "examine", {}, signal);
    const answeredMs = Date.now();
    const load = facts && isRoot() ? (await ask(member, "load", LOAD, signal)).answer : undefined;
    const readError = facts?.cluster.leader_id ? await tryRead(member, signal) : undefined;
    return {member_id: member.id, error, facts, load, asked_ms: askedMs, answered_ms: answeredMs, read_error: readError};
}

/**
 * @param {AbortSignal} signal
 * @returns {Promise<Finding[]>} the most severe first
 */
export async function loadFindings(signal) {
    const members = await Promise.all((await startedMembers(signal)).map(member => examine(member, signal)));
    return (await call(liveOrigin(), "cluster/diagnose", {members}, signal)).findings ?? [];
}
