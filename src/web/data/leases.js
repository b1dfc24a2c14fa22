// SPDX-License-Identifier: Apache-2.0
// Leases, and the locks and elections that they take part in.
//
// The store has no list of locks. A client that holds or waits for NAME has the key NAME/LEASE, with its lease in hex without
// leading zeros. The oldest of these keys is the holder. The keys of an election have values.

import {parseKey, prefixEnd} from "../lib/bytes.js";
import {hexId} from "../lib/format.js";
import {Code, hasCode, read} from "./api.js";
import {readable} from "./session.js";
import {bounds, contestOf, pairOf} from "./store.js";

/**
 * @typedef {{id: string, granted: number, endsAt: number, keys: string[], hasTooMany: boolean}} Lease  granted: seconds;
 * endsAt: as performance.now(); hasTooMany: its keys do not fit in a response
 */
/** @typedef {{name: string, queue: import("./store.js").Pair[], length: number, lease?: Lease}} Contest  a lock or an election */

const CONTESTS_MAX = 100;
const QUEUE_MAX = 6;
const KEYS_SEARCHED_MAX = 1000;
const SHARED_MARK = "54544c00"; // SHARED_LEASE_MARK of include/shared_lease.h

/**
 * Keys with a TTL that end at nearly the same time share a lease. No client can renew or revoke it.
 * @param {string | undefined} id
 */
export const isShared = id => id !== undefined && hexId(id).startsWith(SHARED_MARK);

/** @param {Lease} lease */
export const secondsLeft = lease => Math.max(0, Math.round((lease.endsAt - performance.now()) / 1000));

/**
 * @param {unknown} error
 * @returns {{}} an empty answer, if the user's roles do not allow the request
 */
function unlessDenied(error) {
    if (!hasCode(error, Code.DENIED)) {
        throw error;
    }
    return {};
}

/**
 * A shared lease comes without its keys, because it can have very many, and of all users.
 * @param {string} id
 * @param {AbortSignal} signal
 * @returns {Promise<Lease[]>} nothing if it has ended, or is not the user's to see
 */
export async function loadLease(id, signal) {
    let hasTooMany = false;
    const {TTL = 0, grantedTTL, keys = []} = await read("lease/timetolive", {ID: id, keys: !isShared(id)}, signal).catch(error => {
        hasTooMany = hasCode(error, Code.INVALID);
        return hasTooMany ? read("lease/timetolive", {ID: id}, signal) : unlessDenied(error);
    });
    const endsAt = performance.now() + 1000 * TTL;
    return grantedTTL ? [{id, granted: Number(grantedTTL), endsAt, keys: keys.map(atob).sort(), hasTooMany}] : [];
}

/**
 * @param {string} name
 * @param {Lease[]} leases
 * @param {AbortSignal} signal
 * @returns {Promise<Contest[]>}
 */
async function loadContest(name, leases, signal) {
    const request = {...bounds({from: `${name}/`, to: `${name}0`}), sort_target: "CREATE", sort_order: "ASCEND", limit: QUEUE_MAX};
    const {kvs, count} = await read("kv/range", request, signal).catch(unlessDenied);
    const id = kvs?.[0].lease;
    const lease = id && (leases.find(one => one.id === id) ?? (await loadLease(id, signal))[0]);
    return kvs ? [{name, queue: kvs.map(pairOf), length: Number(count), lease}] : [];
}

/**
 * The leases of the first keys with a prefix.
 * @param {string} prefix
 * @param {AbortSignal} signal
 * @returns {Promise<string[]>}
 */
async function leasesBelow(prefix, signal) {
    const answers = await Promise.all(readable(prefix, prefixEnd(prefix)).map(range =>
        read("kv/range", {...bounds(range), keys_only: true, limit: KEYS_SEARCHED_MAX}, signal).catch(unlessDenied)));
    return answers.flatMap(answer => answer.kvs ?? []).flatMap(kv => kv.lease ?? []);
}

/**
 * @param {string} find  a lease in hex, or a prefix of keys; empty: all leases
 * @param {(ids: string[]) => string[]} onPage  chooses those to load
 * @param {AbortSignal} signal
 */
export async function loadLeases(find, onPage, signal) {
    /** @type {{header?: object, leases?: {ID: string}[]}} */
    const all = find ? {} : await read("lease/leases", {}, signal).catch(unlessDenied);
    const found = all.header ? (all.leases ?? []).map(lease => lease.ID) : await leasesBelow(parseKey(find), signal);
    const named = /^[0-9a-f]{1,16}$/i.test(find) ? await loadLease(String(BigInt.asIntN(64, BigInt(`0x${find}`))), signal) : [];
    const ids = [...new Set([...found, ...named.map(lease => lease.id)])].sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
    const leases = (await Promise.all(onPage(ids).map(id => loadLease(id, signal)))).flat();
    const names = [...new Set(leases.flatMap(lease => lease.keys.flatMap(key => contestOf(key, lease.id))))].sort();
    const contests = (await Promise.all(names.slice(0, CONTESTS_MAX).map(name => loadContest(name, leases, signal)))).flat();
    return {total: ids.length, leases, contests, complete: onPage(ids).length === ids.length && names.length <= CONTESTS_MAX};
}
