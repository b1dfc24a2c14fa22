// SPDX-License-Identifier: Apache-2.0
// The table of the round trips between all members. Each row has what one member has measured.

import {feedOf, members, nameOf} from "../data/cluster.js";
import {h} from "../lib/dom.js";
import {number} from "../lib/format.js";
import {asideOf} from "./status.js";
import {badge, card, quiet, table} from "./widgets.js";

/** @typedef {import("../data/cluster.js").Member} Member */

const DELAYED_PERMILLE_MIN = 10; // a smaller share is not shown

/**
 * Has the member stepped aside because its link to the other one is slow?
 * @param {Member} member
 * @param {Member} other
 */
function blames(member, other) {
    const aside = asideOf(member);
    return aside?.reason === "LINK_SLOW" && (aside.other_id ?? other.id) === other.id;
}

/**
 * @param {Member} from
 * @param {Member} to
 */
function cell(from, to) {
    const link = feedOf(from.id)?.recent[0].links?.find(one => one.member_id === to.id);
    if (from === to) {
        return "";
    }
    if (link?.silent) {
        return badge("silent", "bad");
    }
    if (!link?.round_trip_us) {
        return "–";
    }
    const ms = link.round_trip_us / 1000, delayed = link.delayed_permille ?? 0;
    const text = ms < 10 ? Math.max(ms, 0.1).toFixed(1) : number(ms);
    return [blames(from, to) || blames(to, from) ? badge(text, "warn") : text,
        delayed >= DELAYED_PERMILLE_MIN && h("small.quiet", {}, `${number(delayed / 10)} % delayed`)];
}

/** Nothing for a single member. */
export function roundTripsCard() {
    const all = members().filter(member => member.role !== "ROLE_DECLARED");
    const rows = all.map(from => ({key: from.id, cells: [nameOf(from), ...all.map(to => cell(from, to))]}));
    return all.length > 1 && card("round-trips", "Round trips", quiet("recent minimum, in ms"),
        h("div.scrolls", {tabindex: 0, role: "group", "aria-label": "Table of round trips"},
            table("Round trips", ["From", ...all.map(to => `>${nameOf(to)}`)], rows)));
}
