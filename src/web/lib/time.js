// SPDX-License-Identifier: Apache-2.0
// Waiting, ending a wait, and times that a user types.

/** @type {Record<string, number>} */
const UNITS_S = {second: 1, minute: 60, hour: 3600, day: 86400, week: 604800};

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

/**
 * @param {string} text
 * @param {number} nowMs
 * @returns {number} NaN: it is no time
 */
function readTime(text, nowMs) {
    const ago = /^(\d{1,9}) *(second|minute|hour|day|week)s? ago$/.exec(text);
    const typed = /^(?:(\d{4}-\d\d-\d\d)[ T]|(yesterday) )?(\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?) ?(UTC|Z|[+-]\d\d:\d\d)?$/.exec(text);
    if (!typed) {
        return ago ? nowMs - Number(ago[1]) * UNITS_S[ago[2]] * 1000 : NaN;
    }
    const [, date, yesterday, hour, rest, zone = ""] = typed;
    const on = (/** @type {string} */ day) => Date.parse(`${day}T${hour.padStart(2, "0")}${rest}${zone.replace("UTC", "Z")}`);
    const dayOf = (/** @type {number} */ ms) => new Date(ms).toISOString().slice(0, 10);
    if (date) {
        return Date.parse(date) && dayOf(Date.parse(date)) === date ? on(date) : NaN; // Date.parse accepts 30 February
    }
    const localNowMs = nowMs - new Date(nowMs).getTimezoneOffset() * 60000;
    const times = (yesterday ? [-1] : [1, 0, -1, -2]).map(days => on(dayOf(localNowMs + days * UNITS_S.day * 1000)));
    return times.find(ms => ms <= nowMs) ?? times[0];
}

/**
 * A time in the past, such as "14:05", "yesterday 14:05:30", "2026-12-28 14:05 UTC" or "10 minutes ago". Without a zone it is local.
 * @param {string} text
 * @param {number} nowMs
 * @throws {Error}
 */
export function parseTime(text, nowMs) {
    const ms = readTime(text, nowMs);
    if (!(ms > 0)) {
        throw new Error(`"${text}" is not a time. Expected a revision, or a time like 14:05, 2026-12-28 14:05:30 or 10 minutes ago.`);
    }
    if (ms > nowMs) {
        throw new Error(`"${text}" is in the future.`);
    }
    return ms;
}
