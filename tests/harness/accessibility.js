// SPDX-License-Identifier: Apache-2.0
// The part of accessibility.py that runs in the page.

const CONTROLS = "a[href], button, input, select, textarea, summary, [tabindex]";
const TEXT_CONTRAST = 4.5; // WCAG 2.1, 1.4.3
const EDGE_CONTRAST = 3; // 1.4.11

/** @param {string} selector */
function visible(selector) {
    const scope = [...document.querySelectorAll("dialog:modal")].at(-1) ?? document.body;
    const all = /** @type {HTMLElement[]} */ ([...scope.querySelectorAll(selector)]);
    return all.filter(element => Reflect.get(element, "checkVisibility").call(element, {visibilityProperty: true}));
}

/** @param {Element} element */
const describe = element => `<${element.localName}> "${(element.id || element.textContent)?.trim().slice(0, 40)}"`;

/**
 * The relative luminance of colours that are painted over each other.
 * @param {string[]} colours
 * @param {CanvasRenderingContext2D} canvas
 */
function luminance(colours, canvas) {
    for (const colour of ["white", ...colours]) {
        canvas.fillStyle = colour;
        canvas.fillRect(0, 0, 1, 1);
    }
    const [red, green, blue] = [...canvas.getImageData(0, 0, 1, 1).data].map(byte => byte / 255)
        .map(part => part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4);
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

/**
 * @param {Element | null} element
 * @returns {string[]} the lowest first
 */
function backgrounds(element) {
    return element ? [...backgrounds(element.parentElement), getComputedStyle(element).backgroundColor] : [];
}

export function contrastProblems() {
    const canvas = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d", {willReadFrequently: true}));
    return visible(":not(:disabled)").flatMap(element => {
        const style = getComputedStyle(element);
        const isField = element.matches("input:not([type=file], [type=checkbox], [type=radio]), select, textarea");
        const hasText = isField || [...element.childNodes].some(node => node instanceof Text && node.data.trim());
        const checks = [
            {applies: hasText, what: "text", colour: element instanceof SVGElement ? style.fill : style.color, least: TEXT_CONTRAST},
            {applies: isField, what: "border", colour: style.borderBottomColor, least: EDGE_CONTRAST},
        ];
        return checks.filter(check => check.applies).flatMap(({what, colour, least}) => {
            const below = backgrounds(element);
            const pair = [luminance(below, canvas) + 0.05, luminance([...below, colour], canvas) + 0.05];
            const ratio = Math.max(...pair) / Math.min(...pair);
            return ratio < least ? [`contrast: the ${what} of ${describe(element)} has ${ratio.toFixed(1)}, needs ${least}`] : [];
        });
    });
}

/**
 * Does an element around this text hide a part of it, without an ellipsis or a way to scroll?
 * @param {HTMLElement} element
 */
function isCutOff(element) {
    const range = document.createRange();
    range.selectNodeContents(element);
    const text = range.getBoundingClientRect();
    for (let /** @type {HTMLElement | null} */ box = element; box; box = box.parentElement) {
        const style = getComputedStyle(box);
        if (style.overflowX !== "visible") {
            const width = box instanceof SVGSVGElement ? box.width.baseVal.value : box.offsetWidth;
            return style.overflowX === "hidden" && style.textOverflow !== "ellipsis" && style.clipPath === "none" &&
                text.right > box.getBoundingClientRect().left + width + 1;
        }
    }
    return false;
}

export function structureProblems() {
    const page = document.documentElement;
    const ids = [...document.querySelectorAll("[id]")].map(element => element.id);
    const levels = visible("h1, h2, h3, h4, h5, h6").map(element => Number(element.localName[1]));
    return [
        !page.lang && "structure: the page has no language",
        !document.title && "structure: the page has no title",
        page.scrollWidth > page.clientWidth && "structure: the page scrolls sideways",
        levels.some((level, i) => level > levels[i - 1] + 1) && "structure: the headings skip a level",
        ...ids.map((id, i) => ids.indexOf(id) < i && `structure: the id ${id} is used twice`),
        ...visible(":not(:empty, :has(*))").map(element => isCutOff(element) && `structure: ${describe(element)} is cut off`),
        ...visible("tbody tr > *, dd").map(cell => cell.scrollWidth > cell.clientWidth + 1 && `structure: ${describe(cell)} overflows`),
        ...visible("*").map(element => element.onclick && element.tabIndex < 0 && `focus: ${describe(element)} takes only clicks`),
    ].filter(Boolean);
}

/**
 * Focus the first control, and check where each press of Tab leads. Problems go to window.focusProblems.
 * @returns {number} how often to press Tab
 */
export function watchFocus() {
    const controls = () => visible(CONTROLS).filter(element => element.tabIndex >= 0 && !element.matches(":disabled"));
    /** @type {string[]} */
    const problems = [];
    let left = controls().length - 1;
    let [before] = controls();
    Reflect.set(window, "focusProblems", problems);
    before?.focus();
    addEventListener("keyup", function check() {
        if (left-- <= 0) {
            removeEventListener("keyup", check);
            return;
        }
        const now = /** @type {HTMLElement} */ (document.activeElement);
        const all = controls();
        const [from, to] = [before, now].map(element => element.getClientRects()[0]);
        const style = getComputedStyle(now);
        if (now !== all[all.indexOf(before) + 1] || (to.bottom <= from.top && to.left <= from.left)) {
            problems.push(`focus: Tab leads from ${describe(before)} to ${describe(now)}, against the order of reading`);
        } else if (style.outlineStyle === "none" && style.boxShadow === "none") {
            problems.push(`focus: ${describe(now)} does not show the focus`);
        }
        before = now;
    });
    return left;
}
