// SPDX-License-Identifier: Apache-2.0
// Builds elements, and updates the page in place. A string always becomes a text node, never HTML.

/** @typedef {Node | string | false | null | undefined} Child */
/** @typedef {Child | Child[]} Children */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => unknown)>} Attributes */

const SVG_TAGS = ["svg", "path", "rect", "title"];
const HANDLERS = ["onclick", "oninput", "onchange", "onsubmit", "onpointermove", "onpointerleave", "onkeydown", "onblur"];

/** @param {Children[]} children */
const nodesOf = children => children.flat().filter(Boolean).map(child => child instanceof Node ? child : new Text(String(child)));

/**
 * An element: h("a.quiet", {href: "#/keys"}, "Keys").
 * @param {string} name  the tag, and classes after dots
 * @param {Attributes} attributes  false and undefined are left out; functions are handlers, see HANDLERS
 * @param {Children[]} children
 */
export function h(name, attributes = {}, ...children) {
    const [tag, ...classes] = name.split(".");
    const element = SVG_TAGS.includes(tag) ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
    element.classList.add(...classes.filter(Boolean));
    for (const [key, value] of Object.entries(attributes)) {
        if (typeof value === "function") {
            Reflect.set(element, key, value);
        } else if (value !== false && value !== undefined) {
            element.setAttribute(key, value === true ? "" : String(value));
        }
    }
    element.append(...nodesOf(children));
    return element;
}

/** @param {Node} node */
const identity = node => node instanceof Element ? `${node.tagName}.${node.classList[0]}#${node.id} ${node.getAttribute("data-key")}` : "";

/**
 * Make these the children of an element. Elements that are there already stay, and with them focus, selection and typed text.
 * An element stays if it has the same tag, first class, id and data-key.
 * @param {Element} parent
 * @param {Children[]} children
 */
export function update(parent, ...children) {
    /** @type {Map<string, ChildNode[]>} */
    const unused = new Map();
    for (const node of parent.childNodes) {
        const same = unused.get(identity(node)) ?? [];
        same.push(node);
        unused.set(identity(node), same);
    }
    const nodes = nodesOf(children).map(wanted => {
        const present = unused.get(identity(wanted))?.shift();
        return present ? assimilate(present, wanted) : wanted;
    });
    [...unused.values()].flat().forEach(node => node.remove());
    let next = parent.firstChild;
    for (const node of nodes) {
        if (node === next || node.contains(document.activeElement)) { // an element that is moved loses the focus
            next = node.nextSibling;
        } else {
            parent.insertBefore(node, next);
        }
    }
}

/**
 * @param {Node} present
 * @param {Node} wanted
 */
function assimilate(present, wanted) {
    if (present instanceof Element && wanted instanceof Element) {
        present.getAttributeNames().filter(name => !wanted.hasAttribute(name)).forEach(name => present.removeAttribute(name));
        for (const {name, value} of wanted.attributes) {
            if (present.getAttribute(name) !== value) {
                present.setAttribute(name, value);
            }
        }
        HANDLERS.forEach(name => Reflect.set(present, name, Reflect.get(wanted, name)));
        update(present, [...wanted.childNodes]);
    } else if (present.nodeValue !== wanted.nodeValue) {
        present.nodeValue = wanted.nodeValue;
    }
    return present;
}

/** @param {string} id  of an element that exists */
export const byId = id => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id  of an input, select or textarea that exists */
export const input = id => /** @type {HTMLInputElement} */ (byId(id));
