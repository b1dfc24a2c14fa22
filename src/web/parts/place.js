// SPDX-License-Identifier: Apache-2.0
// A place in the store, as the address of a view names it: a separator and a revision, with a prefix or a key.

import {parseKey, showKey} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {address} from "./widgets.js";

/** @param {URLSearchParams} parameters */
export function placeOf(parameters) {
    const bytes = (/** @type {string} */ name, absent = "") => parseKey(parameters.get(name) ?? absent);
    const revisionText = parameters.get("revision") ?? "";
    return {
        prefix: bytes("prefix"), key: bytes("key"), from: bytes("from"), separator: bytes("separator", "/"),
        /** 0: now. NaN: see checkPlace. */
        revision: /^\d{0,15}$/.test(revisionText) ? Number(revisionText) : NaN,
        revisionText,
    };
}

/** @typedef {ReturnType<typeof placeOf>} Place */

/**
 * @param {Place} place
 * @throws {Error}
 */
export function checkPlace(place) {
    if (Number.isNaN(place.revision)) {
        throw new Error(`The revision is "${place.revisionText}"; expected a whole number.`);
    }
}

/**
 * The address of a key or a list, with the separator and revision of a place.
 * @param {Place} place
 * @param {Partial<Place>} target
 * @param {string} list  the view for a prefix
 */
export function addressFrom(place, {key, prefix, from, revision = place.revision}, list = "keys") {
    const shown = (/** @type {string | undefined} */ bytes) => bytes ? showKey(bytes) : undefined;
    return address(key ? "key" : list, {
        key: shown(key), prefix: shown(prefix), from: shown(from), revision: revision || undefined,
        separator: place.separator === "/" ? undefined : showKey(place.separator),
    });
}

/**
 * The names of the folders above a key or prefix, each with its separator.
 * @param {Place} place
 */
export function foldersOf({key, prefix, separator}) {
    return separator ? (key || prefix).split(separator).slice(0, -1).map(name => name + separator) : [];
}

/**
 * @param {Place} place
 * @param {string} [list]  as for addressFrom
 */
export function breadcrumbs(place, list) {
    return h("nav.crumbs", {"aria-label": "Folders"}, h("a", {href: addressFrom(place, {}, list)}, "All keys"),
        foldersOf(place).map((name, i, all) =>
            h("a.mono", {href: addressFrom(place, {prefix: all.slice(0, i + 1).join("")}, list)}, showKey(name))));
}

/** @param {Place} place */
export function pastNote(place) {
    return place.revision > 0 && h("p.note", {}, `This is the store as of revision ${place.revision}. `,
        h("a", {href: addressFrom(place, {...place, revision: 0})}, "Back to now"));
}
