// SPDX-License-Identifier: Apache-2.0
// Reads the syntax of holdfast's configuration files (libconfig), except @include.

const TOKEN = /#.*|\/\/.*|\/\*[^]*?\*\/|"(?:[^"\\]|\\.)*"|[\w.+*-]+|\S/g;

/**
 * @param {string} text
 * @returns {Record<string, any>} groups are objects, lists are arrays
 * @throws {Error} with the line
 */
export function parseConfig(text) {
    const tokens = [...text.matchAll(TOKEN)].filter(([token]) => !/^(#|\/[/*])/.test(token));
    let at = 0;
    const peek = () => tokens[at]?.[0] ?? "";
    const take = (/** @type {RegExp} */ pattern) => pattern.test(peek()) ? tokens[at++][0] : "";

    /**
     * @param {string} expected
     * @returns {never}
     */
    function fail(expected) {
        const line = text.slice(0, tokens[at]?.index).split("\n").length;
        throw new Error(`Line ${line}: expected ${expected}, found ${peek() || "the end"}`);
    }

    /** @param {string} close */
    function group(close) {
        const settings = Object.create(null);
        while (peek() !== close) {
            if (peek() in settings) {
                fail("each setting once");
            }
            const name = take(/^[a-z]/i) || fail("the name of a setting");
            settings[name] = take(/^[=:]/) ? value() : fail("=");
            take(/^[;,]/);
        }
        at++;
        return settings;
    }

    /** @param {string} close */
    function list(close) {
        const items = [];
        while (peek() !== close) {
            items.push(value());
            if (!take(/^,/) && peek() !== close) {
                fail(`a comma or ${close}`);
            }
        }
        at++;
        return items;
    }

    /** @returns {unknown} */
    function value() {
        const open = take(/^[{([]/);
        if (open) {
            return open === "{" ? group("}") : list(open === "(" ? ")" : "]");
        }
        const parts = [];
        while (/^"./s.test(peek())) {
            parts.push(take(/^/).slice(1, -1).replace(/\\(["\\])/g, "$1"));
        }
        if (parts.length) {
            return parts.join("");
        }
        const word = (take(/^(true|false|([+-]?[\d.]+|0x[\da-f]+)L*)$/i) || fail("a value")).toLowerCase();
        return /^[tf]/.test(word) ? word === "true" : Number(word.replace(/l+$/, ""));
    }

    return group("");
}
