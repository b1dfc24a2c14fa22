// SPDX-License-Identifier: Apache-2.0
// Keeps the table of links current. Stored text reaches the page only through textContent.

/** @typedef {{name: string, url: string, note: string, recent: number, total: number}} Link */

const RETRY_MS = 200;
const RETRY_MAX_MS = 3000;
const FAILURES_HIDDEN = 2; // the loss of one backend is no reason for a warning

/** @type {(selector: string, parent?: ParentNode) => HTMLElement} */
const find = (selector, parent = document) => /** @type {HTMLElement} */ (parent.querySelector(selector));
const table = find("#rows");
const search = /** @type {HTMLInputElement} */ (find("#search"));
const template = /** @type {HTMLTemplateElement} */ (find("#row"));

/** @type {EventSource | undefined} */
let stream;
let failures = 0;
let retry = 0;

/** @param {string} name */
function addRow(name) {
    const row = find("tr", document.importNode(template.content, true));
    row.id = `link-${name}`;
    find(".name", row).textContent = `go/${name}`;
    find(".name", row).setAttribute("href", `/${name}`);
    find(".details", row).setAttribute("href", `/-/links/${name}`);
    find(".details", row).setAttribute("aria-label", `Details of go/${name}`);
    return table.appendChild(row);
}

/** @param {{found: number, rows: Link[]}} view */
function show({ found, rows }) {
    const most = Math.max(1, ...rows.map((link) => link.recent));
    const aiming = table.matches(":hover, :focus-within"); // rows keep their places while the user aims at one
    const gone = new Set(Array.from(table.children));
    rows.forEach((link, place) => {
        const row = document.getElementById(`link-${link.name}`) ?? addRow(link.name);
        gone.delete(row);
        find(".note", row).textContent = link.note;
        find(".url", row).textContent = link.url;
        find(".recent", row).textContent = String(link.recent);
        find(".total", row).textContent = String(link.total);
        find(".bar", row).style.width = `${(100 * link.recent) / most}%`;
        if (!aiming && table.children[place] !== row) {
            table.insertBefore(row, table.children[place] ?? null);
        }
    });
    gone.forEach((row) => row.remove());
    const summary = `${found > rows.length ? `The first ${rows.length} of ` : ""}${found || "No"} link${found === 1 ? "" : "s"}`;
    if (find("#found").textContent !== summary) {
        find("#found").textContent = summary; // a screen reader announces each assignment
    }
}

function connect() {
    clearTimeout(retry);
    stream?.close();
    if (document.hidden) {
        return; // a browser has six connections for each host, and hidden tabs must not use them up
    }
    stream = new EventSource(`/-/events?q=${encodeURIComponent(search.value)}`);
    stream.onmessage = (event) => {
        failures = 0;
        find("#offline").hidden = true;
        show(JSON.parse(event.data));
    };
    stream.onerror = () => {
        stream?.close();
        failures += 1;
        find("#offline").hidden = failures <= FAILURES_HIDDEN;
        retry = window.setTimeout(connect, Math.min(failures * RETRY_MS, RETRY_MAX_MS));
    };
}

search.addEventListener("input", connect);
document.addEventListener("visibilitychange", connect);
connect();
