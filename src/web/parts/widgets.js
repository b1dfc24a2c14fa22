// SPDX-License-Identifier: Apache-2.0
// The small parts that all views are made of.

import {showKey} from "../lib/bytes.js";
import {h} from "../lib/dom.js";

/** @typedef {import("../lib/dom.js").Children} Children */
/** @typedef {import("../lib/dom.js").Attributes} Attributes */

/**
 * The address of a view.
 * @param {string} view
 * @param {Record<string, string | number | undefined>} parameters
 */
export function address(view, parameters = {}) {
    const given = Object.entries(parameters).filter(([, value]) => value !== undefined).map(([name, value]) => [name, String(value)]);
    const query = String(new URLSearchParams(given)).replaceAll("%2F", "/");
    return `#/${view}${query && "?"}${query}`;
}

/** @param {string} key */
export const keyLink = key => h("a.mono", {href: address("key", {key: showKey(key)})}, showKey(key));

/** @param {string} name */
export const nodeLink = name => h("a", {href: address("node", {name})}, name);

/** @param {string} text */
export const quiet = text => h("span.quiet", {}, text);

/**
 * @param {number} part
 * @param {number} whole
 */
export function share(part, whole) {
    const value = Math.min(1, part / whole || 0);
    return h("span.share", {}, h("progress", {value, "aria-hidden": "true"}), h("span", {}, `${Math.round(100 * value)} %`));
}

/**
 * @param {string} text
 * @param {() => unknown} onclick
 * @param {{kind?: string, label?: string}} options  label: for screen readers
 */
export function button(text, onclick, {kind = "", label} = {}) {
    return h(`button.button.${kind}`, {type: "button", onclick: () => void onclick(), "aria-label": label, "data-key": label}, text);
}

/**
 * A button in a row of a table.
 * @param {string} text
 * @param {string} subject  of the row
 * @param {() => unknown} onclick
 */
export const action = (text, subject, onclick) => button(text, onclick, {kind: "small", label: `${text}: ${subject}`});

/**
 * @param {string} text
 * @param {"" | "good" | "warn" | "bad" | "accent"} tone
 */
export const badge = (text, tone = "") => h(`span.badge.${tone}`, {}, text);

/**
 * Nothing if the text is empty.
 * @param {string} text
 */
export const problem = text => text && h("p.problem", {role: "alert"}, text);

/** @param {Children[]} children */
export const empty = (...children) => h("p.empty", {}, ...children);

/** @param {Children[]} children */
export const row = (...children) => h("div.row", {}, ...children);

/**
 * The value of a loader, or why it has none.
 * @template T
 * @param {{value: T | null | undefined, problem: string}} loaded
 * @param {(value: T) => Children[]} render
 */
export function whenLoaded({value, problem: failure}, render) {
    const content = value ? render(value) : [value === null ? empty("This view requires the root role.") : !failure && empty("Loading…")];
    return [problem(failure), ...content.flat()];
}

/**
 * The top of a view.
 * @param {Children} title
 * @param {Children[]} actions
 */
export const heading = (title, ...actions) => h("div.heading", {}, h("h1", {tabindex: -1}, title), row(...actions));

/**
 * @param {string} id
 * @param {string} title
 * @param {Children} aside
 * @param {Children[]} children
 */
export function card(id, title, aside, ...children) {
    return h("section.card", {id, "aria-label": title}, h("div.heading", {}, h("h2", {}, title), row(aside)), ...children);
}

/**
 * @param {string} name  as for h
 * @param {() => unknown} submit
 * @param {Children[]} children
 */
export function form(name, submit, ...children) {
    const onsubmit = (/** @type {Event} */ event) => {
        event.preventDefault();
        submit();
    };
    return h(name, {onsubmit}, ...children);
}

/**
 * @param {string} label
 * @param {string} name  as for h
 * @param {Attributes & {id: string}} attributes
 * @param {Children[]} children
 */
export function field(label, name, attributes, ...children) {
    return h("div.field", {"data-key": attributes.id}, h("label", {for: attributes.id}, label),
        h(name, {autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...attributes}, ...children));
}

/**
 * @param {string} label
 * @param {Attributes & {id: string}} attributes
 * @param {string[][]} options  value and text
 * @param {string} [first]  the value at the start
 */
export function select(label, attributes, options, first) {
    return field(label, "select", attributes,
        options.map(([value, text = value]) => h("option", {value, selected: value === first}, text)));
}

/**
 * @param {string} label
 * @param {Attributes & {id: string}} attributes
 */
export const checkbox = (label, attributes) => h("label.check", {}, h("input", {type: "checkbox", ...attributes}), label);

/**
 * Buttons of which one is pressed.
 * @param {string} label
 * @param {string[]} names
 * @param {string} chosen
 * @param {(name: string) => void} choose
 */
export function choice(label, names, chosen, choose) {
    return h("div.choice", {role: "group", "aria-label": label}, names.map(name =>
        h("button", {type: "button", "data-key": name, "aria-pressed": String(name === chosen), onclick: () => choose(name)}, name)));
}

/**
 * @param {string} kind  a class
 * @param {Record<string, Children>} items
 */
export function facts(kind, items) {
    return h(`dl.${kind}`, {}, Object.entries(items).map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))));
}

/**
 * A table. On a narrow screen each row becomes a block.
 * @param {string} label
 * @param {string[]} columns  a title that begins with > is aligned to the right
 * @param {{key: string, cells: Children[]}[]} rows  the first cell names its row
 */
export function table(label, columns, rows) {
    const titles = columns.map(title => title.replace(">", ""));
    const sides = columns.map(title => title.startsWith(">") ? "right" : "");
    return h("table", {"aria-label": label},
        h("thead", {}, h("tr", {}, titles.map((title, i) => h(`th.${sides[i]}`, {scope: "col"}, title)))),
        h("tbody", {}, rows.map(({key, cells}) => h("tr", {"data-key": key}, cells.map((cell, i) =>
            i === 0 ? h("th", {scope: "row"}, cell) : h(`td.${sides[i]}`, {"data-title": titles[i]}, cell))))));
}
