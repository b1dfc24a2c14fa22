// SPDX-License-Identifier: Apache-2.0
// The difference between two texts, by lines.

/** @typedef {{kind: "same" | "removed" | "added" | "skipped", text: string}} Line */

const CELLS_MAX = 4e6; // a larger change is shown as one removal and one addition
const CONTEXT = 2;

/**
 * @param {Line["kind"]} kind
 * @param {string[]} texts
 * @returns {Line[]}
 */
const marked = (kind, texts) => texts.map(text => ({kind, text}));

/**
 * Keeps a longest common subsequence.
 * @param {string[]} a
 * @param {string[]} b
 */
function align(a, b) {
    /** @type {Line[]} */
    const lines = [];
    let i = 0;
    let k = 0;
    if (a.length * b.length <= CELLS_MAX) {
        const width = b.length + 1;
        const common = new Uint16Array((a.length + 1) * width); // of the rest of a and the rest of b
        for (let row = a.length - 1; row >= 0; row--) {
            for (let column = b.length - 1; column >= 0; column--) {
                const at = row * width + column;
                common[at] = a[row] === b[column] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
            }
        }
        while (i < a.length && k < b.length) {
            if (a[i] === b[k]) {
                lines.push({kind: "same", text: a[i++]});
                k++;
            } else if (common[(i + 1) * width + k] >= common[i * width + k + 1]) {
                lines.push({kind: "removed", text: a[i++]});
            } else {
                lines.push({kind: "added", text: b[k++]});
            }
        }
    }
    return lines.concat(marked("removed", a.slice(i)), marked("added", b.slice(k)));
}

/**
 * The changed lines, with some unchanged lines around them.
 * @param {string} before
 * @param {string} after
 */
export function diff(before, after) {
    const [a, b] = [before, after].map(text => text ? text.split("\n") : []);
    const shorter = Math.min(a.length, b.length);
    let head = 0;
    let tail = 0;
    while (head < shorter && a[head] === b[head]) {
        head++;
    }
    while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) {
        tail++;
    }
    const all = marked("same", a.slice(0, head))
        .concat(align(a.slice(head, a.length - tail), b.slice(head, b.length - tail)), marked("same", a.slice(a.length - tail)));
    /** @type {Line[]} */
    const shown = [];
    all.forEach((line, i) => {
        if (all.slice(Math.max(0, i - CONTEXT), i + CONTEXT + 1).some(near => near.kind !== "same")) {
            shown.push(line);
        } else if (shown.at(-1)?.kind !== "skipped") {
            shown.push({kind: "skipped", text: "…"});
        }
    });
    return shown;
}
