// SPDX-License-Identifier: Apache-2.0
// Makes the keys with a prefix what they were at a revision, by the rules of `holdfastctl undo`.

import {prefixEnd} from "../lib/bytes.js";
import {within} from "../lib/time.js";
import {Code, hasCode, read, write} from "./api.js";
import {bounds, contestOf, guardedWrite, pairOf, watch} from "./store.js";
import {latestRevisionAt, revisionAt} from "./times.js";

/** @typedef {import("./store.js").Pair} Pair */
/** @typedef {{key: string, wanted?: Pair, seen?: Pair}} Step  without `wanted` the key is deleted; without `seen` it is created */
/** @typedef {{steps: Step[], leftAlone: Step[], uncertain: Step[], seenRevision: number}} Plan */
/** @typedef {{revision: number, key: string, count: number}} Deletion  key: the first one that the revision has deleted */

export const LEASE_TTL_S = 10; // the history does not have the time to live of a lease that has ended
const PAGE_KEYS = 200;
const KEYS_MAX = 20000;
const BYTES_MAX = 32 << 20;
const BATCH_KEYS = 64;
const BATCH_BYTES = 512 << 10;
const NEARBY_MS = 5 * 60000; // before and after the time
const DELETIONS_MAX = 3;

/** The page cannot do this undo, but holdfastctl may. */
export class NeedsCommand extends Error {}

/**
 * @param {string} prefix
 * @param {number} revision  0: now
 */
async function readAll(prefix, revision) {
    /** @type {Map<string, Pair>} */
    const pairs = new Map();
    const range = {from: prefix, to: prefixEnd(prefix)};
    for (let more = true, bytes = 0; more;) {
        const page = await read("kv/range", {...bounds(range), revision, limit: PAGE_KEYS}).catch(error => {
            const compacted = hasCode(error, Code.OUT_OF_RANGE) && error.message.includes("compacted");
            throw compacted ? new NeedsCommand(`Revision ${revision} is compacted.`) : error;
        });
        revision ||= Number(page.header.revision);
        more = Boolean(page.more);
        for (const pair of (page.kvs ?? []).map(pairOf)) {
            pairs.set(pair.key, pair);
            bytes += pair.key.length + pair.value.length;
            range.from = `${pair.key}\0`;
        }
        if (Number(page.count) > KEYS_MAX || bytes > BYTES_MAX) {
            throw new NeedsCommand("This folder is too large for the console.");
        }
    }
    return {pairs, revision};
}

/**
 * @param {Map<string, Pair>} wanted
 * @param {Map<string, Pair>} seen
 * @returns {Step[]}
 */
function differences(wanted, seen) {
    return [...new Set([...wanted.keys(), ...seen.keys()])].sort()
        .map(key => ({key, wanted: wanted.get(key), seen: seen.get(key)}))
        .filter(step => !isSame(step.wanted, step.seen));
}

/**
 * A running client owns a key that has a lease. The former holder of a lock would not know that its key is back, and not release it.
 * @param {Step} step
 */
const belongsToClient = ({key, wanted, seen}) => Boolean(seen?.lease) || contestOf(key, wanted?.lease).length > 0;

/**
 * `uncertain` has the changes that the plan reverts although they may have come before the time.
 * @param {string} prefix
 * @param {number} revision
 * @param {number} ms  the time from which the revision was found; 0: none
 * @returns {Promise<Plan>}
 */
export async function planUndo(prefix, revision, ms) {
    const then = await readAll(prefix, revision);
    const now = await readAll(prefix, 0);
    const latest = ms ? Math.min(await latestRevisionAt(ms, revision), now.revision) : revision;
    const steps = differences(then.pairs, now.pairs);
    return {
        steps: steps.filter(step => !belongsToClient(step)),
        leftAlone: steps.filter(belongsToClient),
        uncertain: latest > revision ? differences(then.pairs, (await readAll(prefix, latest)).pairs) : [],
        seenRevision: now.revision,
    };
}

/**
 * Report the largest deletes within a few minutes of a time, again with each one that is found, until the signal ends.
 * @param {{prefix: string, ms: number, seenRevision: number}} query
 * @param {AbortSignal} signal
 * @param {(largest: Deletion[]) => void} report
 */
export async function findDeletions({prefix, ms, seenRevision}, signal, report) {
    const before = await revisionAt(ms - NEARBY_MS).catch(() => 0);
    const last = ms + NEARBY_MS < Date.now() ? await revisionAt(ms + NEARBY_MS).catch(() => seenRevision) : seenRevision;
    const search = within(signal);
    /** @type {Deletion[]} */
    let found = [];
    await watch({ranges: [{from: prefix, to: prefixEnd(prefix)}], revision: before + 1, filters: ["NOPUT"]}, search.signal, changes => {
        for (const {key, revision} of changes) {
            if (revision > last) {
                search.abort();
                break;
            }
            if (found.at(-1)?.revision !== revision) {
                found.push({revision, key, count: 0});
            }
            found[found.length - 1].count++;
        }
        found = found.sort((a, b) => b.count - a.count).slice(0, DELETIONS_MAX); // a watch never splits a revision
        report(found);
    });
}

/**
 * @param {Pair | undefined} a
 * @param {Pair | undefined} b
 */
const isSame = (a, b) => a?.value === b?.value && a?.lease === b?.lease;

/** @param {Step[]} steps */
function firstBatch(steps) {
    let bytes = 0;
    return steps.slice(0, BATCH_KEYS).filter(({key, wanted}, i) => {
        bytes += key.length + (wanted?.value.length ?? 0);
        return i === 0 || bytes <= BATCH_BYTES;
    });
}

/**
 * Write each key unless it has changed since the plan. After a failure the same plan may be applied again.
 * @param {Plan} plan
 * @param {(done: number) => void} report  gets the number of steps so far
 * @returns {Promise<string[]>} the keys that stay as other clients have changed them
 */
export async function applyUndo({steps}, report) {
    const kept = [];
    for (let done = 0; done < steps.length;) {
        const batch = firstBatch(steps.slice(done, done + BATCH_KEYS));
        for (const lease of new Set(batch.map(step => step.wanted?.lease).filter(Boolean))) {
            if (Number((await read("lease/timetolive", {ID: lease})).TTL) < 0) {
                await write("lease/grant", {ID: lease, TTL: LEASE_TTL_S});
            }
        }
        const success = batch.map(({key, wanted, seen}) => ({request_txn: guardedWrite(key, seen, wanted?.value ?? null, wanted?.lease)}));
        const {responses} = await write("kv/txn", {success});
        for (const [i, {key, wanted}] of batch.entries()) {
            const {succeeded, responses: [{response_range: range}]} = responses[i].response_txn;
            if (!succeeded && !isSame(wanted, range.kvs && pairOf(range.kvs[0]))) {
                kept.push(key);
            }
        }
        done += batch.length;
        report(done);
    }
    return kept;
}
