// SPDX-License-Identifier: Apache-2.0
// The steps from the present cluster to that of a configuration file. A node makes them, with the planners of `holdfastctl cluster plan`
// (src/api/plan).

import {fromText} from "../lib/bytes.js";
import {pause} from "../lib/time.js";
import {call, read, write} from "./api.js";
import {cluster as present} from "./cluster.js";
import {liveOrigin, untilStatus} from "./nodes.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */
/** @typedef {{text: string, wait_for?: string} & Partial<Record<keyof typeof PATHS, any>>} Step  PlanStep of holdfast.proto */

const PATHS = {
    add: "cluster/member/add", update: "cluster/member/update", remove: "cluster/member/remove", replace: "cluster/replace",
    wish: "cluster/wish", partitions: "cluster/partitions/change",
};
const LOOK_EVERY_MS = 300;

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
 * @param {string} text  a configuration
 * @returns {Promise<Step[]>}
 * @throws {Error} if the text is wrong
 */
export async function makePlan(text) {
    return (await call(liveOrigin(), "cluster/plan", {text: btoa(fromText(text)), cluster: present})).steps ?? [];
}

/**
 * Wait until the map has this version and no keys move, as `holdfastctl partition apply` does.
 * @param {string} version
 * @param {string | undefined} moved  the partition that must also be on its members
 * @param {AbortSignal} signal
 */
async function waitForPartitions(version, moved, signal) {
    while (!signal.aborted) {
        /** @type {{version?: string, partitions: import("./partitions.js").Listed[]}} */
        const map = await read("cluster/partitions", {}, signal);
        const busy = map.partitions.some(one => one.progress && (one.transferring || one.name === moved));
        if (!busy && Number(map.version ?? 0) >= Number(version)) {
            return;
        }
        await pause(LOOK_EVERY_MS, signal);
    }
}

/**
 * Carry out a step. A wait ends early with the signal.
 * @param {Step} step
 * @param {AbortSignal} signal
 */
export async function takeStep(step, signal) {
    if (step.wait_for) {
        await untilStatus(() => present?.members?.some(member => member.name === step.wait_for && member.caught_up), signal);
        return;
    }
    if (step.partitions) {
        await waitForPartitions("0", undefined, signal);
        signal.throwIfAborted();
    }
    const [action, request] = Object.entries(step).find(([name]) => name in PATHS) ?? [];
    if (!action) {
        throw new Error("This page does not support that kind of step. Reload it");
    }
    const answer = await write(PATHS[/** @type {keyof typeof PATHS} */ (action)], request);
    if (step.partitions) {
        await waitForPartitions(answer.version, request.action === "MOVE" ? request.name : undefined, signal);
    }
}
