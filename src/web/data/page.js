// SPDX-License-Identifier: Apache-2.0
// Where this page came from, and what the node has written into it.

const settings = document.documentElement.dataset.settings?.split(" ") ?? [];
const addresses = settings.filter(word => word.includes(":"));

/** web.console_read_only of the node that served the page. */
export const readOnly = settings.includes("read-only");

/** The path under which a proxy serves the node, such as "/store". Usually empty. */
export const pathPrefix = new URL("..", location.href).pathname.slice(0, -1);

/** The URL of the node that served the page. Wherever the console speaks of that node's origin, it includes the path prefix. */
export const homeOrigin = location.origin + pathPrefix;

/** Can holdfastctl and etcdctl use that URL? */
export const homeServesGrpc = !pathPrefix && !settings.includes("http-only");

/**
 * @param {string} address  host:port
 * @returns {string} empty: not an address
 */
export function originOf(address) {
    try {
        return new URL(`${location.protocol}//${address}`).origin;
    } catch {
        return "";
    }
}

/** The content security policy allows these: this page's origin, and the members that the cluster had when the page was loaded. */
export const firstOrigins = [...new Set([homeOrigin, ...addresses.map(originOf).filter(Boolean)])];
