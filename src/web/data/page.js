// SPDX-License-Identifier: Apache-2.0
// Where this page came from, and what the node has written into it.

const settings = document.documentElement.dataset.settings?.split(" ") ?? [];
const addresses = settings.filter(word => word.includes(":") && !word.startsWith("*"));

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

/** This page's origin, and those of the members when the page was loaded, unless the member list needs a login. */
export const firstOrigins = [...new Set([homeOrigin, ...addresses.map(originOf).filter(Boolean)])];

/**
 * Does the content security policy allow this member? If the node has hidden the members, the policy names only their ports.
 * @param {string} address  host:port
 */
export const mayConnect = address => firstOrigins.includes(originOf(address)) || settings.includes(`*:${address.split(":").at(-1)}`);
