// SPDX-License-Identifier: Apache-2.0
// Sends a request to any member.
//
// The content security policy lets the page connect only to the members that the cluster had when the page was loaded. A worker
// has the policy of its own script. So requests to a later member go through a new worker, and the page needs no reload.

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

/** This page's origin, and those in its policy. */
export const firstOrigins = [...new Set([location.origin, ...addresses.map(originOf).filter(Boolean)])];

const RELAY = "relay.js";
const trusted = Reflect.get(window, "trustedTypes")?.createPolicy("relay", {createScriptURL: () => RELAY});

/**
 * Workers that have reached their member.
 * @type {Map<string, Worker>}
 */
const relays = new Map();

/**
 * Like fetch.
 * @param {string} origin
 * @param {string} path
 * @param {RequestInit} init
 * @param {AbortSignal} signal  must be aborted after use
 * @returns {Promise<Response>}
 */
export function reach(origin, path, init, signal) {
    if (firstOrigins.includes(origin)) {
        return fetch(origin + path, {...init, signal});
    }
    return new Promise((resolve, reject) => {
        signal.throwIfAborted();
        const worker = relays.get(origin) ?? new Worker(trusted?.createScriptURL("") ?? RELAY);
        const {port1: port, port2} = new MessageChannel();
        /** @type {ReadableStreamDefaultController} */
        let body;
        const stream = new ReadableStream({start: controller => void (body = controller)});
        const end = () => {
            const error = new Error(`${origin} does not answer`);
            reject(error);
            body.error(error);
            port.postMessage("abort");
            port.onmessage = null;
            port.close();
            if (relays.get(origin) !== worker) { // its policy may be older than the member, too
                worker.terminate();
            }
        };
        signal.addEventListener("abort", end);
        worker.onerror = end;
        port.onmessage = ({data}) => {
            if (typeof data === "number") {
                relays.set(origin, relays.get(origin) ?? worker);
                resolve(new Response(stream, {status: data}));
            } else if (data === "end") {
                body.close();
            } else if (data === "failed") {
                end();
            } else {
                body.enqueue(data);
            }
        };
        worker.postMessage({url: origin + path, init}, [port2]);
    });
}
