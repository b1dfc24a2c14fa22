// SPDX-License-Identifier: Apache-2.0
// Pages, search and filters of a long list. All of them are in the address of the view.

import {h, input} from "../lib/dom.js";
import {number} from "../lib/format.js";
import {address, field, form} from "./widgets.js";

const PAGE_ROWS = 50;

/**
 * The address of the present view with other parameters.
 * @param {URLSearchParams} parameters
 * @param {Record<string, string | number | undefined>} changes
 */
const changed = (parameters, changes) => address(/\w+/.exec(location.hash)?.[0] ?? "", {...Object.fromEntries(parameters), ...changes});

/**
 * @param {URLSearchParams} parameters
 * @param {string} name  of the parameter that has the number of rows on earlier pages
 */
export function paging(parameters, name = "skip") {
    const wanted = Math.max(0, Math.floor(Number(parameters.get(name))) || 0);
    const skipOf = (/** @type {number} */ total) => wanted < total ? wanted : 0;
    const link = (/** @type {string} */ text, /** @type {number} */ skip) =>
        h("a.button", {href: changed(parameters, {[name]: skip > 0 ? skip : undefined})}, text);
    return {
        /** @type {<T>(all: T[]) => T[]} */
        cut: all => all.slice(skipOf(all.length)).slice(0, PAGE_ROWS),
        /** @param {number} total */
        links(total) {
            const skip = skipOf(total);
            const end = Math.min(total, skip + PAGE_ROWS);
            return end - skip < total && h("div.row.end", {}, h("span.quiet", {}, `${number(skip + 1)}–${number(end)} of ${number(total)}`),
                skip > 0 && link("Previous page", skip - PAGE_ROWS), end < total && link("Next page", end));
        },
    };
}

/**
 * The field for the parameter `find`.
 * @param {string} label
 * @param {URLSearchParams} parameters
 */
export function finder(label, parameters) {
    return form("form.fields.search", () => location.assign(changed(parameters, {find: input("find").value || undefined, skip: undefined})),
        field(label, "input.mono", {id: "find", type: "search", value: parameters.get("find") ?? ""}), h("button.button", {}, "Find"));
}

/**
 * Does one of these texts contain the parameter `find`?
 * @param {URLSearchParams} parameters
 * @param {string[]} texts
 */
export const isFound = (parameters, ...texts) => texts.some(text => text.includes(parameters.get("find") ?? ""));

/**
 * Links that set a parameter.
 * @param {string} label
 * @param {URLSearchParams} parameters
 * @param {string} name
 * @param {string[][]} options  value and text; the first one is the default
 */
export function filter(label, parameters, name, options) {
    const [chosen] = options.find(([value]) => value === parameters.get(name)) ?? options[0];
    const render = () => h("nav.choice", {"aria-label": label}, options.map(([value, text]) =>
        h("a", {href: changed(parameters, {[name]: value, skip: undefined}), "aria-current": String(value === chosen)}, text)));
    return {chosen, render};
}
