// SPDX-License-Identifier: Apache-2.0
// Shows a value as text, JSON, hex or image, and the difference between two values.

import {showKey, toHex, toText} from "../lib/bytes.js";
import {diff} from "../lib/diff.js";
import {h} from "../lib/dom.js";
import {number, size} from "../lib/format.js";
import {empty} from "./widgets.js";

const SHOWN_CHARACTERS_MAX = 200000;
const DIFFERENCE_LINES_MAX = 200;
const LINE_CHARACTERS_MAX = 2000;
const INDENT_MAX = 32;
// SVG is missing on purpose: it is a document, and is shown as text.
const IMAGES = {png: /^\x89PNG\r\n/, jpeg: /^\xff\xd8\xff/, gif: /^GIF8[79]a/, webp: /^RIFF.{4}WEBP/s};

/** @param {string} value */
const imageType = value => Object.entries(IMAGES).find(([, magic]) => magic.test(value))?.[0];

/**
 * A JSON object or array with indentation. It works on the text, because JSON.parse rounds large numbers.
 * @param {string} value
 * @returns {string | null} null: something else
 */
function toJson(value) {
    const text = /^\s*[[{]/.test(value) && toText(value) || "";
    try {
        JSON.parse(text);
    } catch {
        return null;
    }
    let depth = 0;
    const newLine = (/** @type {number} */ step) => `\n${"  ".repeat(Math.min(INDENT_MAX, depth += step))}`;
    return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, token => {
        switch (token) {
        case "{": case "[": return token + newLine(1);
        case "}": case "]": return newLine(-1) + token;
        case ",": return token + newLine(0);
        case ":": return ": ";
        default: return token.trim();
        }
    });
}

/** @param {string} value */
function toDump(value) {
    return value.replace(/.{1,16}/gs, (bytes, at) =>
        `${at ? "\n" : ""}${at.toString(16).padStart(6, "0")} ${toHex(bytes).padEnd(48)}  ${bytes.replace(/[^ -~]/g, ".")}`);
}

/**
 * The forms in which a value can be shown, the best one first.
 * @param {string} value
 */
export function formsOf(value) {
    const special = imageType(value) ? ["Image"] : toJson(value) ? ["JSON"] : [];
    return special.concat(toText(value) === null ? ["Hex", "Text"] : ["Text", "Hex"]);
}

/**
 * @param {string} value
 * @param {string} form  one of formsOf
 */
export function showValue(value, form) {
    if (value === "") {
        return empty("The value is empty.");
    }
    if (form === "Image") {
        return h("img.value", {src: `data:image/${imageType(value)};base64,${btoa(value)}`, alt: `Stored image of ${size(value.length)}`});
    }
    const start = value.slice(0, SHOWN_CHARACTERS_MAX + 1);
    const text = form === "Hex" ? toDump(start) : (form === "JSON" ? toJson(value) : toText(value)) ?? showKey(start);
    return [
        h(`pre.value.${form.toLowerCase()}`, {tabindex: 0, role: "group", "aria-label": `Value as ${form}`},
            text.slice(0, SHOWN_CHARACTERS_MAX)),
        text.length > SHOWN_CHARACTERS_MAX && h("p.quiet", {}, "This preview is truncated. Download the value to see all of it."),
    ];
}

/**
 * The beginning of a value, in one line.
 * @param {string} value
 */
export function preview(value) {
    const start = value.length > 80 ? value.slice(0, 80).replace(/[\xc2-\xf4][\x80-\xbf]*$/, "") : value;
    return toText(start)?.concat(start === value ? "" : "…") ?? `${size(value.length)} of binary data`;
}

/**
 * @param {string} before
 * @param {string} after
 */
export function showDifference(before, after) {
    for (const convert of [toJson, toText, toDump]) {
        const [a, b] = [before, after].map(value => value && convert(value));
        if (a === null || b === null || a === b) {
            continue;
        }
        const lines = diff(a, b);
        const tags = {same: "span", skipped: "span.quiet", removed: "del", added: "ins"};
        return h("pre.difference", {}, lines.slice(0, DIFFERENCE_LINES_MAX).map(({kind, text}) =>
            h(tags[kind], {}, text.slice(0, LINE_CHARACTERS_MAX), text.length > LINE_CHARACTERS_MAX && "…")),
        lines.length > DIFFERENCE_LINES_MAX && h("span.quiet", {}, `… and ${number(lines.length - DIFFERENCE_LINES_MAX)} more lines`));
    }
    return h("p.quiet", {}, after ? "The value is unchanged." : "The value is empty.");
}
