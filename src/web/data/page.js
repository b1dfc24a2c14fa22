// SPDX-License-Identifier: Apache-2.0
// What the node has written into this page.

const [mode, ...addresses] = document.documentElement.dataset.settings?.split(" ") ?? [];

/** web.console_read_only of the node that served the page. */
export const readOnly = mode === "read-only";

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
export const firstOrigins = [...new Set([location.origin, ...addresses.map(originOf).filter(Boolean)])];
