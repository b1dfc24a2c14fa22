// SPDX-License-Identifier: Apache-2.0
// Calls of the JSON gateway (docs/http.md), and the choice of the node that gets them.
// In its answers, 64-bit numbers are strings, and zeros are left out.

import {within} from "../lib/time.js";
import {firstOrigins, homeOrigin} from "./page.js";

/** Codes of gRPC, and one for a node that does not answer. */
export const Code = {NO_ANSWER: -1, UNKNOWN: 2, INVALID: 3, NOT_FOUND: 5, DENIED: 7, OUT_OF_RANGE: 11, UNAVAILABLE: 14,
    UNAUTHENTICATED: 16};

const CALL_MS = 30000;
const PROXY_FAILURES = [502, 503, 504];
const NEEDS_LOGIN = /user name is empty|invalid auth token|revision of auth store is old/;

export class ApiError extends Error {
    /**
     * @param {number} code
     * @param {string} text
     */
    constructor(code, text) {
        super(text);
        this.code = code;
    }
}

/**
 * @param {unknown} error
 * @param {number[]} codes
 */
export const hasCode = (error, ...codes) => error instanceof ApiError && codes.includes(error.code);

export const connection = {
    /** The node that gets calls. */
    origin: homeOrigin,
    /** The nodes to try if it fails. */
    others: firstOrigins,
    /** Ends when `origin` changes. */
    period: new AbortController(),
    token: "",
    /** No request is sent meanwhile, because each refusal is a line in the audit log. */
    awaitsLogin: false,
    onLoginNeeded: () => {},
};

/**
 * Continue with another node. Reads and watches that are under way start again there.
 * @param {string} origin
 */
export function useNode(origin) {
    if (origin !== connection.origin) {
        connection.origin = origin;
        connection.period.abort();
        connection.period = new AbortController();
    }
}

/**
 * @param {string} text  the body of a refusal, or the last line of a stream
 * @param {boolean} current  the request had the present token, and went to the node that gets calls
 */
function refusal(text, current) {
    const body = text.startsWith("{") ? JSON.parse(text) : {message: text.trim()};
    const {code = Code.UNKNOWN, message} = body.message ? body : body.error;
    if (!NEEDS_LOGIN.test(message)) {
        return new ApiError(code, message);
    }
    if (current) {
        connection.onLoginNeeded();
    }
    return new ApiError(Code.UNAUTHENTICATED, message);
}

/**
 * A node's errors are JSON or plain text. A proxy answers with a page of its own, also if no node has answered it.
 * @param {Response} response
 * @param {() => boolean} isCurrent  see `refusal`
 */
async function failureOf(response, isCurrent) {
    const type = response.headers.get("content-type") ?? "";
    if (PROXY_FAILURES.includes(response.status) && !type.includes("json")) {
        return new ApiError(Code.NO_ANSWER, `no node behind ${new URL(response.url).host} is responding`);
    }
    const text = type.includes("html") ? "" : await response.text();
    return refusal(text || `HTTP status ${response.status}`, isCurrent());
}

/**
 * Call a method at one node, and yield each object of its answer.
 * @param {string} origin
 * @param {string} path  after /v3/
 * @param {object[]} requests
 * @param {AbortSignal} signal
 * @param {RequestCredentials} credentials
 * @returns {AsyncGenerator<any>}
 * @throws {ApiError}
 */
export async function* stream(origin, path, requests, signal, credentials = "include") {
    if (connection.awaitsLogin && path !== "auth/authenticate") {
        throw new ApiError(Code.UNAUTHENTICATED, "Waiting for login.");
    }
    const request = within(signal);
    const token = path === "auth/authenticate" ? "" : connection.token;
    const isCurrent = () => token === connection.token && origin === connection.origin;
    try {
        const response = await fetch(`${origin}/v3/${path}`, {
            method: "POST",
            headers: token ? {authorization: `Bearer ${token}`} : {},
            body: requests.map(one => JSON.stringify(one)).join("\n"),
            credentials,
            signal: request.signal,
        });
        if (!response.ok || !response.body) {
            throw await failureOf(response, isCurrent);
        }
        const reader = response.body.getReader();
        const decoder = new TextDecoder();
        let rest = "";
        for (let done = false; !done;) {
            const piece = await reader.read();
            done = piece.done;
            const lines = (done ? "\n" : decoder.decode(piece.value, {stream: true})).split("\n");
            lines[0] = rest + lines[0];
            rest = lines.pop() ?? "";
            for (const line of lines.filter(one => one.trim())) {
                const answer = JSON.parse(line);
                if (answer.error) {
                    throw refusal(line, isCurrent());
                }
                yield answer.result ?? answer;
            }
        }
    } catch (error) {
        throw error instanceof ApiError ? error : new ApiError(Code.NO_ANSWER, `${new URL(origin).host} is not responding`);
    } finally {
        request.abort();
    }
}

/**
 * Call a method with one answer at one node.
 * @param {string} origin
 * @param {string} path
 * @param {object} request
 * @param {(AbortSignal | undefined)[]} signals
 * @returns {Promise<any>}
 */
export async function call(origin, path, request, ...signals) {
    const limit = within(...signals);
    const timer = setTimeout(() => limit.abort(), CALL_MS);
    try {
        let answer = {};
        for await (const object of stream(origin, path, [request], limit.signal)) {
            answer = object;
        }
        return answer;
    } finally {
        clearTimeout(timer);
        limit.abort();
    }
}

/**
 * A call that changes nothing. If a node fails, the next one is asked.
 * @param {string} path
 * @param {object} request
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
export async function read(path, request = {}, signal) {
    const tried = new Set();
    for (let origin = connection.origin; ;) {
        try {
            return await call(origin, path, request, signal, connection.period.signal);
        } catch (error) {
            tried.add(origin);
            const next = [connection.origin, ...connection.others].find(other => !tried.has(other));
            if (!next || signal?.aborted || !hasCode(error, Code.NO_ANSWER, Code.UNAVAILABLE)) {
                throw error;
            }
            origin = next;
        }
    }
}

/**
 * A call that changes something. It is sent once, because a call without an answer may have taken effect.
 * @param {string} path
 * @param {object} request
 * @param {string} origin
 * @returns {Promise<any>}
 */
export async function write(path, request, origin = connection.origin) {
    try {
        return await call(origin, path, request);
    } catch (error) {
        if (error instanceof ApiError && (error.code === Code.NO_ANSWER || error.message.includes("timed out"))) {
            error.message += ". The change may still have been made.";
        }
        throw error;
    }
}
