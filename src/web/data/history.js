// SPDX-License-Identifier: Apache-2.0
// The nodes' history of metrics (GetHistory in src/api/proto/holdfast.proto), on one time axis.

import {hexId} from "../lib/format.js";
import {greatest, members, nameOf} from "./cluster.js";
import {loader} from "./loader.js";
import {ask, startedMembers} from "./nodes.js";

/**
 * @typedef {"measured_ms" | "reads" | "writes" | "errors" | "cpu_us" | "elections" | "read_p50_us" | "read_p99_us" | "write_p50_us"
 *     | "write_p99_us" | "fsync_p99_us" | "stage_disk_us" | "stage_commit_us" | "stage_apply_us" | "memory_bytes" | "store_bytes"
 *     | "compaction_backlog"} Figure
 * @typedef {{age_steps?: number, leader_id?: string, degraded_id?: string, degraded_reason?: string}
 *     & Partial<Record<Figure, string>>} Point
 * @typedef {{kind: "election" | "degraded", first: number, last: number, text: string, count: number}} Mark
 *     covers the steps from first to last; count: the most elections that one node saw in a step
 * @typedef {{startMs: number, stepMs: number, steps: number, marks: Mark[], replies: import("./nodes.js").Reply[],
 *     nodes: {name: string, place: number, points: (Point | undefined)[]}[]}} History
 *     step 0 is the oldest, and begins at startMs; place: among the members
 */

/** In seconds. */
export const RANGES = {"5 min": 300, "1 h": 3600, "6 h": 21600, "24 h": 86400};
/** @typedef {keyof typeof RANGES} Range */

const SAMPLE_MS = 5000;
const MINUTE_S = 60;
/** @type {Record<string, string>} */
const REASONS = {DISK_SLOW: "slow disk", DISK_FULL: "full disk", LINK_SLOW: "bad link", CUT_OFF: "cut off from a member",
    ALONE: "cut off from the quorum"};

/** @param {string} id */
function nameOfId(id) {
    const member = members().find(one => one.id === id);
    return member ? nameOf(member) : `former member ${hexId(id)}`;
}

/**
 * What a node recorded in one step. An election in a partition has no name, because its leader is not recorded.
 * @param {Point} point
 */
function happenings({leader_id: leader, elections, degraded_id: degraded, degraded_reason: reason = ""}) {
    /** @type {Pick<Mark, "kind" | "text" | "count">[]} */
    const found = [];
    if (elections) {
        const text = leader ? `${nameOfId(leader)} elected leader` : "election in a partition";
        found.push({kind: "election", text, count: Number(elections)});
    }
    if (degraded) {
        found.push({kind: "degraded", text: `${nameOfId(degraded)} degraded: ${REASONS[reason] ?? reason}`, count: 1});
    }
    return found;
}

/**
 * Nodes sample at different moments, so they may report one election in two adjacent steps. Such reports become one mark, and so do
 * all steps of a degraded period.
 * @param {History["nodes"]} nodes
 * @param {number} steps
 */
function marksOf(nodes, steps) {
    /** @type {Mark[]} */
    const marks = [];
    /** @type {Map<string, Mark>} */
    const latest = new Map();
    for (let step = 0; step < steps; step++) {
        for (const {kind, text, count} of nodes.flatMap(node => node.points[step] ?? []).flatMap(happenings)) {
            const same = latest.get(text);
            if (same && step - (kind === "election" ? same.first : same.last) <= 1) {
                same.last = step;
                same.count = Math.max(same.count, count);
                continue;
            }
            const mark = {kind, text, count, first: step, last: step};
            marks.push(mark);
            latest.set(text, mark);
        }
    }
    return marks;
}

/** @param {Mark} mark */
export const labelOf = ({text, count}) => count > 1 ? `${text} (${count} elections)` : text;

/**
 * Times are those of the browser's clock, so a node with a wrong clock does not shift its graph.
 * @param {import("./nodes.js").Reply[]} replies
 * @returns {History}
 */
function merge(replies) {
    const answered = replies.filter(reply => reply.answer);
    const {step_s: stepS = 0, step_count: steps = 0} = answered[0]?.answer ?? {};
    const nodes = answered.map(({member, answer}) => {
        /** @type {(Point | undefined)[]} */
        const points = Array.from({length: steps});
        for (const point of answer.points ?? []) {
            points[steps - 1 - (point.age_steps ?? 0)] = point;
        }
        return {name: nameOf(member), place: Math.max(0, members().findIndex(one => one.id === member.id)), points};
    });
    return {startMs: Date.now() - 1000 * stepS * steps, stepMs: 1000 * stepS, steps, nodes, marks: marksOf(nodes, steps), replies};
}

/**
 * @param {number} seconds
 * @param {AbortSignal} signal
 * @param {string} [name]  of the only member to ask
 */
async function readHistory(seconds, signal, name) {
    const asked = (await startedMembers(signal)).filter(member => !name || nameOf(member) === name);
    // A cluster that is younger than the range fills the graphs with what it has.
    const uptimeS = MINUTE_S * Math.max(1, Math.ceil(greatest("uptime_ms") / 1000 / MINUTE_S));
    return merge(await Promise.all(asked.map(member => ask(member, "history", {seconds: Math.min(seconds, uptimeS)}, signal))));
}

/**
 * The user's choice; it stays when the view changes.
 * @type {Range}
 */
let range = "1 h";

/**
 * @param {AbortSignal} signal
 * @param {() => void} draw
 * @param {string} [name]  of the only member to ask
 */
export function historyLoader(signal, draw, name) {
    const loaded = loader(signal, draw, () => readHistory(RANGES[range], signal, name), SAMPLE_MS, {needsRights: false});
    return {
        loaded,
        range: () => range,
        choose(/** @type {Range} */ wanted) {
            range = wanted;
            loaded.reload();
            draw();
        },
    };
}
