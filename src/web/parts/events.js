// SPDX-License-Identifier: Apache-2.0
// The table of events, for the whole cluster and for one node.

import {h} from "../lib/dom.js";
import {moment} from "../lib/format.js";
import {badge, row, table} from "./widgets.js";

/** @param {import("../data/events.js").Event[]} events */
export function eventsTable(events) {
    return table("Events", ["Event", "Kind", "Reported by", ">Time"], events.map(({ms, level, kind, text, details, nodes}) => ({
        key: `${ms} ${text} ${details}`,
        cells: [
            [row(h("span", {}, text), level !== "notice" && badge(level, level === "warning" ? "warn" : "bad")),
                h("small.mono.quiet", {}, details)],
            kind, nodes.join(", "), h("time", {datetime: new Date(ms).toISOString()}, moment(ms)),
        ],
    })));
}
