// SPDX-License-Identifier: Apache-2.0
// Waiting, and ending a wait.

/**
 * Resolves after a time, or when the signal ends.
 * @param {number} ms
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
export function pause(ms, signal) {
    return new Promise(resolve => {
        const done = () => {
            clearTimeout(timer);
            signal.removeEventListener("abort", done);
            resolve();
        };
        const timer = setTimeout(done, signal.aborted ? 0 : ms);
        signal.addEventListener("abort", done);
    });
}

/**
 * A controller that also ends with each of these signals. Abort it after use.
 * @param {(AbortSignal | undefined)[]} signals
 */
export function within(...signals) {
    const controller = new AbortController();
    for (const signal of signals) {
        if (signal?.aborted) {
            controller.abort();
        }
        signal?.addEventListener("abort", () => controller.abort(), {signal: controller.signal});
    }
    return controller;
}
