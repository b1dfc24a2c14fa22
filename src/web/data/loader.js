// SPDX-License-Identifier: Apache-2.0
// Keeps what a view has read up to date.

import {message} from "../lib/format.js";
import {pause} from "../lib/time.js";
import {Code, hasCode} from "./api.js";
import {onStatus} from "./cluster.js";
import {loadRights} from "./session.js";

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
 */
export function loader(signal, draw, load) {
    let wanted = false;
    let running = false;
    let denials = 0;
    let rightsKnown = false;
    const state = {value: /** @type {T | undefined} */ (undefined), problem: "", reload};

    async function once() {
        try {
            await (rightsKnown || loadRights(signal));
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
            const began = performance.now();
            [wanted, running] = [false, true];
            await once();
            draw();
            await pause(state.problem ? RETRY_MS : Math.min(REST_MS_MAX, REST_MS + REST_FACTOR * (performance.now() - began)), signal);
            running = false;
        }
    }

    onStatus(() => state.problem && denials < DENIALS_MAX && reload(), signal);
    reload();
    return state;
}
