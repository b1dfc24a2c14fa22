// SPDX-License-Identifier: Apache-2.0
// The state of a member and of the autopilot, for the views that share them.

import {catchUps, cluster, failureOf, feedOf, liveFeeds, members, nameOf, outage, votes} from "../data/cluster.js";
import {h} from "../lib/dom.js";
import {age, duration, number, size} from "../lib/format.js";
import {badge, card, facts, nodeLink, row, share, table} from "./widgets.js";

/** @typedef {import("../data/cluster.js").Member} Member */

/** @type {Record<string, string>} */
const ROLES = {
    ROLE_VOTER: "voter", ROLE_STANDBY: "standby", ROLE_JOINING: "becoming a voter", ROLE_LEAVING: "becoming a standby",
    ROLE_DECLARED: "declared",
};
export const CONDITIONS = {CONDITION_REPAIRING: "repairing corruption", CONDITION_DISPUTED: "differs from others",
    CONDITION_STUCK: "corrupt"};

/** @param {Member} member */
export function roleBadges(member) {
    return row(member.leader ? badge("leader", "accent") : badge(ROLES[member.role] ?? "unknown"),
        member.draining && badge("drained", "warn"));
}

/**
 * Set if the member has stepped aside. Its own word counts. Without it, that of any member that has heard it does.
 * @param {Member} member
 */
export function asideOf(member) {
    const own = feedOf(member.id);
    const views = (own ? [own] : liveFeeds()).map(feed => feed.recent[0].cluster);
    return views.map(view => view.members?.find(one => one.id === member.id)?.aside).find(Boolean);
}

/**
 * Says why these members have stepped aside, if any has.
 * @param {Member[]} list
 */
export function asideNote(list) {
    const lines = list.flatMap(member => {
        const aside = asideOf(member);
        const away = aside?.sends_away ? " and shedding clients" : "";
        return aside ? [`${nameOf(member)} is degraded (aside)${away} because ${aside.text}.`] : [];
    });
    return lines.length > 0 && h("ul.note", {}, lines.map(line => h("li", {}, line)));
}

/**
 * @param {Member} member
 * @returns {[string, "" | "good" | "warn" | "bad"]}
 */
export function healthOf(member) {
    const status = feedOf(member.id)?.recent[0];
    if (member.role === "ROLE_DECLARED") {
        return ["not started", "warn"];
    }
    if (cluster?.from_leader && !member.alive && !outage() && !asideOf(member)) {
        return [`unreachable for ${age(member.silent_ms)}`, "bad"];
    }
    const alarm = cluster?.alarms?.find(one => one.member_id === member.id);
    if (alarm) {
        return [CONDITIONS[alarm.condition], "bad"];
    }
    if (status?.disk_hangs) {
        return ["disk stalled", "bad"];
    }
    if (status?.low_space) {
        return ["disk full", status.writes_refused ? "bad" : "warn"];
    }
    if (catchUps().some(one => one.member_id === member.id)) {
        return ["catching up", "warn"];
    }
    if (asideOf(member) && cluster?.leader_id) {
        return ["degraded", "warn"];
    }
    if (!status) {
        const failed = failureOf(member);
        return failed ? [failed.refusesToken ? "log in again to see it" : "unreachable from this page", "warn"] : ["connecting", ""];
    }
    return status.cluster.leader_id ? ["up", "good"] : ["has no leader", "warn"];
}

/**
 * The log index and the lag of a member. Both come from one message of the leader, because the nodes report at different moments.
 * A leader that has never heard the member knows neither.
 * @param {Member} member
 */
export const progressOf = member =>
    [member.match_index, member.lag_entries].map(value => number(member.match_index && !outage() ? value ?? 0 : NaN));

/** @param {import("../data/cluster.js").CatchUp} one */
function catchUpRow(one) {
    const {group = 0, attempt = 0} = one;
    const [done, total, rate, left] = [one.done_bytes, one.total_bytes, one.bytes_per_second, one.left_s].map(value => Number(value ?? 0));
    const phase = row(badge(one.phase, "accent"), one.stalled && badge("stalled", "bad"),
        attempt > 1 && badge(`attempt ${attempt}`, "warn"), one.throttles && badge("writes throttled", "warn"));
    return {
        key: `${one.member_id}/${group}`,
        cells: [nodeLink(one.member), String(group), one.sender ?? "–", phase, share(done, total),
            total ? `${size(done)} of ${size(total)}` : "–", `${size(rate)}/s`, left < 0 ? "–" : duration(left)],
    };
}

/** Nothing unless a replica catches up. */
export function catchUpCard() {
    const all = catchUps();
    const failures = new Set(all.filter(one => one.cause).map(one => `A transfer to ${one.member} failed: ${one.cause}.`));
    return all.length > 0 && card("catch-up", "Catching up", null,
        table("Replicas catching up", ["Node", "Group", "From", "Phase", ">Progress", ">Bytes", ">Throughput", ">Time left"],
            all.map(catchUpRow)),
        failures.size > 0 && h("ul.note", {}, [...failures].map(line => h("li", {}, line))));
}

/**
 * Names the nodes whose answers are missing.
 * @param {import("../data/nodes.js").Reply[]} replies
 */
export function missingNote(replies) {
    const lines = replies.filter(reply => reply.problem).map(({member, problem}) => `No data from ${nameOf(member)}: ${problem}.`);
    return lines.length > 0 && h("ul.note", {}, lines.map(line => h("li", {}, line)));
}

/** @param {import("../lib/dom.js").Children[]} controls */
export function autopilotCard(...controls) {
    const {wish: policy = {}, autopilot = {}, from_leader: known = false} = cluster ?? {};
    const state = policy.paused ? badge("paused", "warn") :
        !known ? badge("unknown") :
            cluster?.change_pending || autopilot.action === "CHANGE" ? badge("changing the voters", "accent") :
                autopilot.action === "WAIT" ? badge("waiting", "warn") : badge("idle", "good");
    const ago = age(autopilot.last_change_ago_ms);
    return card("autopilot", "Autopilot", state, facts("facts", {
        "Voters": `${members().filter(votes).length} now, target ${policy.voters ?? `auto (${cluster?.voters_wanted})`}`,
        "Replaces a failed voter": policy.heal_after_s ? `after ${duration(policy.heal_after_s)}` : "never",
        "Removes a failed standby": policy.remove_after_s ? `after ${duration(policy.remove_after_s)}` : "only to free a slot",
        ...cluster?.zones && {"Survives the loss of": cluster.zones.map(z => `${z.name}: ${z.needed_by ? "no" : "yes"}`).join(", ")},
        "Last decision": known ? autopilot.reason || "nothing to change" : "known only to the leader",
        "Last change": autopilot.last_change ? `${autopilot.last_change}, ${ago} ago` : known ? "none by this leader" : "–",
    }), ...controls);
}
