// SPDX-License-Identifier: Apache-2.0
// Keeps what a view has read up to date.

import {message} from "../lib/format.js";
import {pause} from "../lib/time.js";
import {Code, hasCode} from "./api.js";
import {onStatus} from "./cluster.js";
import {isRoot, loadRights} from "./session.js";

const REST_MS = 250;
const REST_MS_MAX = 5000;
const REST_FACTOR = 4; // a view rests this much longer than it has read
const RETRY_MS = 2000;
const DENIALS_MAX = 3; // then the view stops asking, because each refusal is a line in the audit log

/**
 * Read now, after each `reload`, and after a failure. Many calls of `reload` make few reads.
 * @template T
 * @param {AbortSignal} signal
 * @param {() => void} draw  is called after each read
 * @param {() => Promise<T>} load
 * @param {number} everyMs  also read again so often, while the tab is visible
 * @param {{needsRights?: boolean}} options  needsRights: first read what the user may do, which requires a leader
 */
export function loader(signal, draw, load, everyMs = Infinity, {needsRights = true} = {}) {
    let wanted = false;
    let running = false;
    let denials = 0;
    let began = 0;
    let rightsKnown = false;
    const state = {value: /** @type {T | undefined} */ (undefined), problem: "", reload};

    async function once() {
        try {
            await (rightsKnown || !needsRights || loadRights(signal));
            rightsKnown = true;
            state.value = await load();
            state.problem = "";
            denials = 0;
        } catch (error) {
            state.problem = message(error);
            denials += hasCode(error, Code.DENIED) ? 1 : 0;
            if (hasCode(error, Code.DENIED, Code.OUT_OF_RANGE)) {
                state.value = undefined;
                rightsKnown = false;
            }
        }
    }

    async function reload() {
        wanted = true;
        while (wanted && !running && !signal.aborted) {
            began = performance.now();
            [wanted, running] = [false, true];
            await once();
            draw();
            await pause(state.problem ? RETRY_MS : Math.min(REST_MS_MAX, REST_MS + REST_FACTOR * (performance.now() - began)), signal);
            running = false;
        }
    }

    onStatus(() => (state.problem ? denials < DENIALS_MAX : !running && performance.now() - began > everyMs) && reload(), signal);
    reload();
    return state;
}

/**
 * A loader for calls that need the role root. For another user it makes none of them, and its value is null.
 * @template T
 * @param {AbortSignal} signal
 * @param {() => void} draw
 * @param {() => Promise<T>} load
 * @param {number} [everyMs]
 */
export const rootLoader = (signal, draw, load, everyMs) => loader(signal, draw, async () => isRoot() ? load() : null, everyMs);
