// SPDX-License-Identifier: Apache-2.0
// Keys and values are any bytes. Here they are strings with one character for each byte, so < compares them as the store does.

/** @typedef {string} Bytes */

/** Greater than every key: the end of a range that has no end. */
export const END = "\u0100";

const UTF8 = new TextDecoder("utf-8", {fatal: true, ignoreBOM: true});

/** @param {Bytes} bytes */
export function toArray(bytes) {
    return new Uint8Array(bytes.length).map((_, i) => bytes.charCodeAt(i));
}

/** @param {Uint8Array} array */
export const fromArray = array => Array.from(array, byte => String.fromCharCode(byte)).join("");

/** @param {string} text */
export const fromText = text => fromArray(new TextEncoder().encode(text));

/**
 * @param {Bytes} bytes
 * @returns {string | null} null: not UTF-8, or with control characters
 */
export function toText(bytes) {
    try {
        const text = UTF8.decode(toArray(bytes));
        return /[^\P{Cc}\t\r\n]/u.test(text) ? null : text;
    } catch {
        return null;
    }
}

/**
 * @param {Bytes} bytes
 * @param {string} before  comes before each byte
 */
export const toHex = (bytes, before = " ") => bytes.replace(/./gs, byte => before + byte.charCodeAt(0).toString(16).padStart(2, "0"));

/** @param {string} text  pairs of digits, with or without blanks */
export function fromHex(text) {
    const wrong = /[^0-9a-f\s]/i.exec(text);
    const digits = text.replace(/\s/g, "");
    if (wrong) {
        throw new Error(`"${wrong[0]}" at position ${wrong.index + 1} is not a hex digit.`);
    }
    if (digits.length % 2) {
        throw new Error("The last byte has only one hex digit.");
    }
    return digits.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16)));
}

/**
 * A key for the eye. Invisible characters and bytes that are not UTF-8 become \xNN, and a backslash is doubled.
 * @param {Bytes} key
 */
export function showKey(key) {
    return key.replaceAll("\\", "\\\\").replace(/[\xc2-\xf4][\x80-\xbf]{1,3}|[^ -~]/g, bytes => {
        const text = toText(bytes);
        return text === null || /[\p{C}\p{Z}]/u.test(text) ? toHex(bytes, "\\x") : text;
    });
}

/**
 * The same for the name of a user or role.
 * @param {string} text
 */
export const showName = text => showKey(fromText(text));

/**
 * The reverse of showKey.
 * @param {string} text
 */
export const parseKey = text => fromText(text).replace(/\\(?:\\|x([0-9a-fA-F]{2}))/g, (_, digits) => digits ? fromHex(digits) : "\\");

/**
 * The first key after all keys with this prefix.
 * @param {Bytes} prefix
 */
export function prefixEnd(prefix) {
    const stem = prefix.replace(/\xff+$/, "");
    return stem ? stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1) : END;
}
