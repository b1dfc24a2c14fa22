// SPDX-License-Identifier: Apache-2.0
// Keys: listing, history, compare-and-set and watching. Keys and values are Bytes (lib/bytes.js).

import {END, prefixEnd} from "../lib/bytes.js";
import {pause, within} from "../lib/time.js";
import {Code, connection, hasCode, read, stream, write} from "./api.js";
import {readable} from "./session.js";

/** @typedef {import("./session.js").Range} Range */
/** @typedef {{key: string, value: string, created: number, revision: number, version: number, lease?: string}} Pair  version 0: deleted */
/** @typedef {{name: string, count: number, pair?: Pair}} Entry  a folder has no pair */

export const PAGE_ENTRIES = 50;
const RETRY_MS = 500;
const DENIED_RETRY_MS = 30000;

/**
 * @param {Record<string, string | undefined>} kv
 * @returns {Pair}
 */
export function pairOf(kv) {
    return {
        key: atob(kv.key ?? ""), value: atob(kv.value ?? ""), lease: kv.lease,
        created: Number(kv.create_revision ?? 0), revision: Number(kv.mod_revision), version: Number(kv.version ?? 0),
    };
}

/**
 * @param {string} key
 * @param {string | undefined} lease
 * @returns {string[]} the name of the key's lock or election, or nothing
 */
export const contestOf = (key, lease) =>
    lease && key.endsWith(`/${BigInt(lease).toString(16)}`) ? [key.slice(0, key.lastIndexOf("/"))] : [];

/**
 * The fields of a request for a range.
 * @param {Range} range
 */
export function bounds({from, to}) {
    return {key: btoa(from || "\0"), range_end: from && to === `${from}\0` ? undefined : btoa(to === END ? "\0" : to)};
}

/**
 * @param {string} key
 * @param {number} revision  0: now
 * @param {AbortSignal} [signal]
 */
export async function get(key, revision, signal) {
    const answer = await read("kv/range", {key: btoa(key), revision}, signal);
    return {pair: answer.kvs ? pairOf(answer.kvs[0]) : undefined, revision: revision || Number(answer.header.revision)};
}

/**
 * One page of the keys and folders with a prefix, all at one revision. It jumps over the keys in a folder and only asks for their
 * number, so the size of a folder does not matter.
 * @param {{prefix: string, separator: string, from: string, revision: number}} query  from: where the page begins
 * @param {AbortSignal} signal
 */
export async function list({prefix, separator, from, revision}, signal) {
    /**
     * @param {Range} range
     * @param {object} options
     */
    async function ask(range, options) {
        const answer = await read("kv/range", {...bounds(range), revision, ...options}, signal);
        revision ||= Number(answer.header.revision);
        return {pairs: /** @type {Pair[]} */ ((answer.kvs ?? []).map(pairOf)), count: Number(answer.count ?? 0)};
    }

    let total = 0;
    for (const range of readable(prefix, prefixEnd(prefix))) {
        total += (await ask(range, {count_only: true})).count;
    }
    /** @type {Entry[]} */
    const entries = [];
    for (const range of readable(from > prefix ? from : prefix, prefixEnd(prefix))) {
        let unseen = 0; // keys of the range after the last answer; those that the next answer does not count are in the last folder
        while (entries.length <= PAGE_ENTRIES) {
            const {pairs, count} = range.from < range.to ? await ask(range, {keys_only: true, limit: PAGE_ENTRIES + 1}) :
                {pairs: [], count: 0};
            if (unseen) {
                entries[entries.length - 1].count += unseen - count;
            }
            for (const pair of pairs) {
                const cut = separator ? pair.key.indexOf(separator, prefix.length) : -1;
                const name = cut < 0 ? pair.key : pair.key.slice(0, cut + separator.length);
                const last = entries.at(-1);
                if (last?.name === name) {
                    last.count++;
                } else {
                    entries.push({name, count: 1, pair: cut < 0 ? pair : undefined});
                }
                range.from = cut < 0 ? `${name}\0` : prefixEnd(name);
            }
            unseen = count - pairs.length;
            if (unseen === 0) {
                break;
            }
        }
    }
    return {entries: entries.slice(0, PAGE_ENTRIES), next: entries.at(PAGE_ENTRIES)?.name, total, revision};
}

/**
 * The changes of a key up to a revision, the newest first. The store names only the change before an existing version, so the
 * history goes on across a deletion only if `deletions` has it.
 * @param {{key: string, revision: number, limit: number, deletions: number[], known: Pair[]}} query  known: an earlier result
 * @param {AbortSignal} signal
 * @returns {Promise<{changes: Pair[], end: "limit" | "created" | "compacted"}>}
 */
export async function history({key, revision, limit, deletions, known}, signal) {
    /** @type {Pair[]} */
    const changes = [];
    while (changes.length < limit) {
        const later = changes.at(-1);
        let pair = known.find(old => old.version && old.created === later?.created && old.version === later.version - 1);
        try {
            pair ??= later?.version === 1 ? undefined : (await get(key, revision, signal)).pair;
        } catch (error) {
            if (!hasCode(error, Code.OUT_OF_RANGE)) {
                throw error;
            }
            return {changes, end: "compacted"};
        }
        pair ??= {key, value: "", created: 0, version: 0, revision: Math.max(0, ...deletions.filter(at => at <= revision))};
        if (pair.revision === 0) {
            return {changes, end: "created"};
        }
        changes.push(pair);
        revision = pair.revision - 1;
    }
    return {changes, end: "limit"};
}

/**
 * A transaction that writes or deletes a key if it is as seen, and else reads it.
 * @param {string} key
 * @param {Pair | undefined} seen  undefined: the key must not exist
 * @param {string | null} value  null: delete
 * @param {string | undefined} lease
 */
export function guardedWrite(key, seen, value, lease) {
    const named = {key: btoa(key)};
    return {
        compare: [{...named, target: "MOD", result: "EQUAL", mod_revision: seen?.revision ?? 0}],
        success: [value === null ? {request_delete_range: named} : {request_put: {...named, value: btoa(value), lease}}],
        failure: [{request_range: named}],
    };
}

/**
 * Write or delete a key, unless it has changed. The key keeps its lease.
 * @param {string} key
 * @param {Pair | undefined} seen  undefined: the key must not exist
 * @param {string | null} value  null: delete
 * @returns {Promise<{done: boolean, revision: number, found?: Pair}>} found: the key as it is, if nothing was done
 */
export async function compareAndSet(key, seen, value) {
    const answer = await write("kv/txn", guardedWrite(key, seen, value, seen?.lease));
    const found = answer.responses[0].response_range?.kvs?.[0];
    return {done: Boolean(answer.succeeded), revision: Number(answer.header.revision), found: found && pairOf(found)};
}

/**
 * Write the value from before a deletion again, without a lease.
 * @param {string} key
 * @param {number} revision  of the deletion
 * @returns {Promise<Pair>} the key as it was before the deletion
 */
export async function undoDelete(key, revision) {
    const {pair} = await get(key, revision - 1);
    if (contestOf(key, pair?.lease).length > 0) {
        throw new Error("This key was a lock or an election, and nobody would release it. Nothing was changed.");
    }
    if (!pair || !(await compareAndSet(key, undefined, pair.value)).done) {
        throw new Error("The key exists again. Nothing was changed.");
    }
    return pair;
}

/**
 * Report each change once, until the signal ends. After a failure the watch continues where it was, at any node.
 * @param {{ranges: Range[], revision: number, filters?: string[]}} query  revision: the first one to report
 * @param {AbortSignal} signal
 * @param {(changes: Pair[]) => void} report  gets no changes if some cannot be reported: they are compacted, or a right is gone
 */
export async function watch({ranges, revision, filters}, signal, report) {
    const requests = ranges.map((range, i) => ({create_request: {...bounds(range), watch_id: i + 1, start_revision: revision, filters}}));
    while (!signal.aborted && requests.length) {
        let retryMs = RETRY_MS;
        const attempt = within(signal, connection.period.signal);
        document.addEventListener("visibilitychange", () => attempt.abort(), {signal: attempt.signal});
        try {
            for await (const answer of document.hidden ? [] : stream(connection.origin, "watch", requests, attempt.signal)) {
                const request = requests[answer.watch_id - 1]?.create_request;
                if (answer.compact_revision) {
                    request.start_revision = Number(answer.compact_revision);
                }
                if (answer.canceled) {
                    retryMs = answer.cancel_reason?.includes("permission denied") ? DENIED_RETRY_MS : RETRY_MS;
                    report([]);
                    break;
                }
                if (answer.events && !attempt.signal.aborted) {
                    const changes = answer.events.map((/** @type {{kv: {}}} */ event) => pairOf(event.kv));
                    request.start_revision = changes.at(-1).revision + 1;
                    report(changes);
                }
            }
        } catch {
            // The status bar shows an outage.
        }
        attempt.abort();
        await pause(retryMs, signal);
    }
}
