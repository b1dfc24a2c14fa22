// SPDX-License-Identifier: Apache-2.0
// The user who is logged in, and the keys that the user's roles allow. The nodes enforce the rights; the page only hides what would fail.

import {END} from "../lib/bytes.js";
import {call, Code, connection, hasCode, read} from "./api.js";
import {pathPrefix, readOnly} from "./page.js";

/** @typedef {{from: string, to: string}} Range  keys from `from` on and before `to` */
/** @typedef {{permType?: "WRITE" | "READWRITE", key?: string, range_end?: string}} Permission */

const EVERYTHING = {root: true, readable: [{from: "", to: END}], writable: [{from: "", to: END}]};
/** @type {typeof EVERYTHING} */
const NOTHING = {root: false, readable: [], writable: []};

/**
 * Work that goes on in other views and in a hidden tab, until the user logs out.
 * @type {Set<AbortController>}
 */
export const tasks = new Set();

// Clusters behind one proxy share the origin, and with it the storage.
const TOKEN_ITEM = `${pathPrefix}/token`;
const USER_ITEM = `${pathPrefix}/user`;

// The token lasts as long as the tab. The password is not kept.
connection.token = sessionStorage.getItem(TOKEN_ITEM) ?? "";
let certified = "";
export const user = () => sessionStorage.getItem(USER_ITEM) ?? certified;
let rights = connection.token ? NOTHING : EVERYTHING;

/** @param {Permission} permission */
export function rangeOf(permission) {
    const [from, end] = [permission.key, permission.range_end].map(text => atob(text ?? ""));
    return {from: from === "\0" ? "" : from, to: end === "\0" ? END : end || `${from}\0`};
}

/**
 * Sorted ranges that do not touch.
 * @param {Permission[]} permissions
 */
function merge(permissions) {
    /** @type {Range[]} */
    const merged = [];
    for (const range of permissions.map(rangeOf).sort((a, b) => a.from < b.from ? -1 : 1)) {
        const last = merged.at(-1);
        if (!last || range.from > last.to) {
            merged.push(range);
        } else if (range.to > last.to) {
            last.to = range.to;
        }
    }
    return merged;
}

/**
 * Read the user's roles again.
 * @param {AbortSignal} signal
 */
export async function loadRights(signal) {
    if (!user()) {
        return;
    }
    if (!(await read("auth/status", {}, signal)).enabled) {
        logOut();
        return;
    }
    /** @type {{roles?: string[]}} */
    const {roles = []} = await read("auth/user/get", {name: user()}, signal);
    if (roles.includes("root")) {
        rights = EVERYTHING;
        return;
    }
    /** @type {Permission[]} */
    const all = (await Promise.all(roles.map(role => read("auth/role/get", {role}, signal)))).flatMap(role => role.perm ?? []);
    rights = {root: false, readable: merge(all.filter(p => p.permType !== "WRITE")), writable: merge(all.filter(p => p.permType))};
}

/**
 * @param {string} name
 * @param {string} password
 */
export async function logIn(name, password) {
    connection.token = (await read("auth/authenticate", {name, password})).token;
    if (name !== user()) {
        rights = NOTHING;
    }
    sessionStorage.setItem(TOKEN_ITEM, connection.token);
    sessionStorage.setItem(USER_ITEM, name);
}

/**
 * A node knows the user without a token, by the browser's client certificate.
 * @param {string} name
 */
export function logInByCertificate(name) {
    certified = name;
    rights = NOTHING;
}

/**
 * Have the cluster invalidate the token. It resolves to false if the token may still be valid.
 * @returns {Promise<boolean>}
 */
export const endToken = () => call(connection.origin, "auth/logout", {}).then(() => true, error => hasCode(error, Code.UNAUTHENTICATED));

/** Forget the user in this tab. */
export function logOut() {
    certified = "";
    tasks.forEach(task => task.abort());
    sessionStorage.removeItem(TOKEN_ITEM);
    sessionStorage.removeItem(USER_ITEM);
    connection.token = "";
    rights = EVERYTHING;
}

/**
 * The parts of a range that the user may read.
 * @param {string} from
 * @param {string} to
 */
export function readable(from, to) {
    return rights.readable.map(range => ({from: range.from > from ? range.from : from, to: range.to < to ? range.to : to}))
        .filter(range => range.from < range.to);
}

/**
 * May the user change this key, or any key of this range?
 * @param {string} from
 * @param {string} to
 */
export const mayWrite = (from, to = `${from}\0`) => !readOnly && rights.writable.some(range => range.from < to && from < range.to);

export const isRoot = () => rights.root;

/** May the user change members, partitions and users? */
export const mayManage = () => !readOnly && rights.root;
