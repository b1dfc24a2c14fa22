// SPDX-License-Identifier: Apache-2.0
// #/node?name=&skip=: one node, with its figures, history, replicas, certificates, events, clients and settings.

import {cluster, feedOf, members, nameOf, onStatus} from "../data/cluster.js";
import {isImportant, mergeEvents} from "../data/events.js";
import {diskDelay, perSecond, sum} from "../data/figures.js";
import {rootLoader} from "../data/loader.js";
import {askAll, tell} from "../data/nodes.js";
import {originOf} from "../data/page.js";
import {partitionsLoader} from "../data/partitions.js";
import {mayManage} from "../data/session.js";
import {showKey, toText} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {age, count, delay, duration, hexId, moment, number, rate, size} from "../lib/format.js";
import {clientsOf, clientsTable} from "../parts/clients.js";
import {commandButton, curlTo} from "../parts/commands.js";
import {confirmAction} from "../parts/dialog.js";
import {eventsTable} from "../parts/events.js";
import {liveGraphs} from "../parts/graphs.js";
import {paging} from "../parts/paging.js";
import {asideNote, CONDITIONS, healthOf, missingNote, progressOf, roleBadges} from "../parts/status.js";
import {address, badge, button, card, empty, facts, heading, problem, quiet, row, table} from "../parts/widgets.js";

/** @typedef {import("../data/cluster.js").Member} Member */
/** @typedef {import("../data/cluster.js").Feed} Feed */
/**
 * @typedef {{group?: number, condition?: keyof typeof CONDITIONS, reason?: string, repairs?: string, busy?: boolean,
 *     scan_permille?: number, scanned_ago_ms?: string, scan_failed?: boolean, members?: number, members_equal?: number}} Check
 */

const RELOAD_MS = 2000;
const ROWS_SHOWN = 8; // of events and clients

/** @param {Member} member */
function commandsOf(member) {
    const common = {origin: originOf(member.client ?? ""), body: {}, etcdctl: null};
    return [
        {...common, title: "State", path: "/v3/maintenance/status", words: ["status"], etcdctl: ["endpoint", "status", "-w", "table"]},
        {title: "Check results", ...curlTo(member, "check")},
        {...common, title: "Settings", path: "/v3/cluster/config", words: ["config", "show"]},
    ];
}

/** @param {Member} member */
function memberCard(member) {
    const status = feedOf(member.id)?.recent[0];
    return card("member", "Member", [roleBadges(member), badge(...healthOf(member))], asideNote([member]), facts("facts.broad", {
        "ID": h("code", {}, hexId(member.id)),
        "Client address": h("code", {}, member.client ?? "–"),
        "Peer address": h("code", {}, member.peer),
        "Zone": member.zone ?? "none",
        "Version": status?.cluster.version ?? member.version ?? "–",
        "Lag": progressOf(member)[1],
        ...status && {
            "Term": number(status.cluster.header.raft_term ?? 0),
            "Applied index": number(status.applied_index ?? 0),
            "Revision": number(status.revision ?? 0),
            "Watchers": number(status.watchers ?? 0),
        },
    }));
}

/** @param {Feed} feed */
function tiles(feed) {
    const [{groups = [], free_bytes: free, connections = 0}] = feed.recent;
    return facts("tiles", {
        "Writes": rate(perSecond(feed, status => status.writes?.count)),
        "Reads": rate(perSecond(feed, status => status.reads)),
        "Client connections": number(connections),
        "Disk latency": delay(diskDelay(feed)),
        "Data": size(sum(groups.map(group => Number(group.used_bytes ?? 0)))),
        "Free space": size(Number(free)),
    });
}

/** @param {Check} check */
function checkCells({condition, reason, busy, scan_permille: permille = 0, scanned_ago_ms: agoMs, ...check}) {
    const state = condition ? badge(CONDITIONS[condition], "bad") : check.scan_failed ? badge("cannot be read", "bad") :
        busy ? badge("being checked", "accent") : badge("intact", "good");
    return [
        [state, reason && h("small.quiet", {}, condition ? reason : `last corruption: ${reason}`)],
        [agoMs ? `${age(agoMs)} ago` : "not yet", permille < 1000 && h("small.quiet", {}, `now at ${Math.floor(permille / 10)} %`)],
        check.members_equal ? `${check.members_equal} of ${check.members}` : "–",
        number(check.repairs ?? 0),
    ];
}

/** @param {Member} member */
function startCheck(member) {
    const text = "The node scrubs all its data, compares it with the other replicas, and repairs any corruption.";
    confirmAction({title: `Check the replicas of ${nameOf(member)}?`, text, verb: "Check"},
        () => tell(member, "check", {start: true}).then(() => "The check has started."));
}

/**
 * Damaged replicas come first.
 * @param {Member} member
 * @param {import("../data/partitions.js").Listed[]} partitions
 * @param {Check[] | undefined} checks
 * @param {ReturnType<typeof paging>} pages
 */
function replicasCard(member, partitions, checks, pages) {
    const groups = feedOf(member.id)?.recent[0].groups ?? [];
    /** @type {Check[]} */
    const all = [...checks ?? groups];
    all.sort((a, b) => Number(!a.condition) - Number(!b.condition) || (a.group ?? 0) - (b.group ?? 0));
    const rows = pages.cut(all).map(replica => {
        const part = partitions.find(one => one.group === replica.group);
        const role = !replica.group ? roleBadges(member) : !part?.voting ? "–" :
            part.leader_id === member.id ? badge("leader", "accent") : badge(part.voting.includes(nameOf(member)) ? "voter" : "standby");
        const key = `group ${replica.group ?? 0}`;
        return {key, cells: [part?.name ? row(part.name, quiet(key)) : key, role, ...checks ? checkCells(replica) : [],
            size(Number(groups.find(one => one.group === replica.group)?.used_bytes))]};
    });
    return rows.length > 0 && card("replicas", count(all.length, "replica"),
        checks && mayManage() && button("Check now", () => startCheck(member), {kind: "small"}),
        table("Replicas", ["Replica", "Role",
            ...checks ? ["Condition", "Last scrub", ">Matching replicas", ">Repairs"] : [], ">Size"], rows),
        pages.links(all.length));
}

/** @param {import("../data/cluster.js").Cluster} view  of the node */
function certificatesCard({certificates, certificate_files_invalid: invalid}) {
    return certificates && card("certificates", "Certificates", invalid && badge("the new files are invalid", "bad"),
        table("Certificates", ["Certificate", "Expires", ">Remaining"], certificates.map(({name, expires_s: at, remaining_s: left}) => ({
            key: name, cells: [name, moment(1000 * Number(at ?? 0)), Number(left) > 0 ? duration(Number(left)) : badge("expired", "bad")],
        }))));
}

/** @param {{text?: string, restart_keys?: string, apply_keys?: string}} config */
function settingsCard({text = "", restart_keys: waiting, apply_keys: stored}) {
    return card("settings", "Settings", null, waiting && h("p.note", {}, `These changed settings require a restart: ${waiting}`),
        stored && h("p.note", {}, `The file differs from the cluster's stored settings. Plan and apply it to update them: ${stored}`),
        h("pre.value", {tabindex: 0}, toText(atob(text)) ?? atob(text).split("\n").map(showKey).join("\n")));
}

/** @type {import("../main.js").View} */
export function node({parameters, signal, draw}) {
    const name = parameters.get("name") ?? "";
    const map = partitionsLoader(signal, draw, RELOAD_MS);
    const details = rootLoader(signal, draw, async () => (await Promise.all([
        askAll("check", {}, signal, name), askAll("config", {}, signal, name), askAll("events", {}, signal, name),
        askAll("clients", {limit: ROWS_SHOWN}, signal, name),
    ])).flat(), RELOAD_MS);
    const graphs = liveGraphs(signal, draw, name);
    const linkToAll = (/** @type {string} */ view) => h("a", {href: address(view, {node: name})}, `All ${view}`);
    onStatus(draw, signal);
    return () => {
        const member = members().find(one => nameOf(one) === name);
        if (!member) {
            return [heading(`Node ${name}`), empty(cluster ? "The cluster has no member with this name." : "Connecting…")];
        }
        const feed = feedOf(member.id);
        const replies = details.value ?? [];
        const [check, config, events, clients] = replies;
        return [
            heading(`Node ${name}`, member.client && commandButton(() => commandsOf(member))),
            problem(details.problem), missingNote(replies.filter(reply => reply.problem).slice(0, 1)),
            feed && tiles(feed), memberCard(member), feed && graphs(),
            replicasCard(member, map.value ?? [], check?.answer?.replicas, paging(parameters)),
            feed && certificatesCard(feed.recent[0].cluster),
            details.value === null && h("p.quiet", {}, "Checks, events, clients and settings require the root role."),
            events?.answer?.events &&
                card("events", "Recent events", linkToAll("events"),
                    eventsTable(mergeEvents([events], map.value).filter(isImportant).slice(0, ROWS_SHOWN))),
            clients?.answer?.clients && card("clients", "Busiest clients", linkToAll("clients"), clientsTable(clientsOf([clients]))),
            config?.answer && settingsCard(config.answer),
        ];
    };
}
