// SPDX-License-Identifier: Apache-2.0
// Numbers as text. NaN means unknown.

const UNKNOWN = "–";

/** @param {number | string} value */
export const number = value => Number.isNaN(Number(value)) ? UNKNOWN : String(Math.round(Number(value))).replace(/\B(?=(\d{3})+$)/g, ",");

/** @param {number} value */
const short = value => value < 10 ? String(Number(value.toFixed(1))) : number(value);

/**
 * @param {number} value
 * @param {string} noun
 */
export const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? "" : "s"}`;

/** @param {number} perSecond */
export const rate = perSecond => Number.isNaN(perSecond) ? UNKNOWN : perSecond > 0 && perSecond < 0.05 ? "<0.1/s" : `${short(perSecond)}/s`;

/** @param {number} fraction */
export const percent = fraction => Number.isNaN(fraction) ? UNKNOWN : `${short(100 * fraction)} %`;

/** @param {number} bytes */
export function size(bytes) {
    const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
    return Number.isNaN(bytes) ? UNKNOWN : `${short(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** @param {number} us */
export function delay(us) {
    if (Number.isNaN(us)) {
        return UNKNOWN;
    }
    return us < 1e3 ? `${number(us)} µs` : us < 1e6 ? `${short(us / 1e3)} ms` : `${short(us / 1e6)} s`;
}

/** @param {number} seconds */
export function duration(seconds) {
    const s = Math.max(0, Math.round(seconds));
    const [large, largeS, small, smallS] = s < 3600 ? ["min", 60, "s", 1] : s < 86400 ? ["h", 3600, "min", 60] : ["d", 86400, "h", 3600];
    const rest = Math.floor(s % largeS / smallS);
    return s < 60 ? `${s} s` : `${number(Math.floor(s / largeS))} ${large}${rest ? ` ${rest} ${small}` : ""}`;
}

/** A duration as the API has it. */
export const age = (ms = "0") => duration(Number(ms) / 1000);

/**
 * Local time with its offset, in a form that `holdfastctl --at` accepts.
 * @param {number} ms  since 1970
 */
export function moment(ms) {
    const eastMinutes = -new Date(ms).getTimezoneOffset();
    const digits = (/** @type {number} */ value) => new Date(value).toISOString().replace("T", " ");
    const zone = eastMinutes ? (eastMinutes < 0 ? "-" : "+") + digits(Math.abs(eastMinutes) * 60000).slice(11, 16) : "UTC";
    return `${digits(ms + eastMinutes * 60000).slice(0, 19)} ${zone}`;
}

/**
 * The local time of day, with the weekday unless it is today.
 * @param {number} ms  since 1970
 */
export function clock(ms) {
    const [day, time] = moment(ms).split(" ");
    return day === moment(Date.now()).split(" ")[0] ? time : `${new Date(ms).toLocaleDateString("en", {weekday: "short"})} ${time}`;
}

/**
 * The id of a lease or member, as the command lines write it.
 * @param {string} decimal
 */
export const hexId = decimal => BigInt.asUintN(64, BigInt(decimal)).toString(16).padStart(16, "0");

/** @param {unknown} error */
export const message = error => error instanceof Error ? error.message : String(error);
