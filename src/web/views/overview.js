// SPDX-License-Identifier: Apache-2.0
// #/overview: nodes, graphs, partitions, the autopilot and backups.

import {cluster, feedOf, greatest, liveFeeds, members, nameOf, onStatus, outage} from "../data/cluster.js";
import {diskDelay, sum} from "../data/figures.js";
import {h} from "../lib/dom.js";
import {delay, duration, moment, number, rate, size} from "../lib/format.js";
import {chart} from "../parts/chart.js";
import {commandButton} from "../parts/commands.js";
import {partitionsCard} from "../parts/partitions.js";
import {autopilotCard, healthOf, roleBadges} from "../parts/status.js";
import {badge, card, empty, facts, heading, table} from "../parts/widgets.js";

const COMMANDS = [
    {title: "Nodes", path: "/v3/maintenance/status", body: {}, words: ["status"],
        etcdctl: ["endpoint", "status", "--cluster", "-w", "table"]},
    {title: "Autopilot", path: "/v3/cluster", body: {}, words: ["cluster", "status"], etcdctl: null},
    {title: "Partitions", path: "/v3/cluster/partitions", body: {}, words: ["partition", "list"], etcdctl: null},
];

function verdict() {
    const tones = members().map(member => healthOf(member)[1]);
    const [text, tone] = outage() ? ["Unknown", "warn"] : !cluster?.leader_id ? ["No leader", "bad"] :
        cluster.outage ? ["Partly down", "bad"] : tones.includes("bad") ? ["Degraded", "warn"] :
            tones.every(one => one === "good") ? ["Healthy", "good"] : ["Has a leader", ""];
    return h(`span.verdict.${tone}`, {role: "status"}, text);
}

/** @param {import("../data/cluster.js").Member} member */
function nodeRow(member) {
    const feed = feedOf(member.id);
    const status = feed?.recent[0];
    return {
        key: member.id,
        cells: [
            nameOf(member), roleBadges(member), badge(...healthOf(member)),
            number(status?.cluster.header.raft_term ?? NaN), number(status?.applied_index ?? NaN),
            number(cluster?.from_leader && !outage() ? member.lag_entries ?? 0 : NaN),
            delay(feed ? diskDelay(feed) : NaN), size(Number(status?.free_bytes)), status?.cluster.version ?? member.version ?? "–",
        ],
    };
}

function backupsCard() {
    const {report, vacant, unarchived_ms: unarchivedMs, verified_ago_ms: verifiedAgoMs} = cluster?.backup ?? {};
    if (!report) {
        return card("backups", "Backups", badge("off"), empty("No backup service has run in this cluster."));
    }
    const age = (ms = "0") => duration(Number(ms) / 1000);
    const state = vacant ? badge("no service is active", "bad") : report.problem ? badge("failing", "bad") : badge("active", "good");
    return card("backups", "Backups", state, facts("facts", {
        [vacant ? "Last active on" : "Active on"]: report.node ?? "–",
        "Not archived": !report.archived_ms ? "everything" : unarchivedMs ? `changes up to ${age(unarchivedMs)} old` : "nothing",
        "Last full copy": report.full_copy_ms ? moment(Number(report.full_copy_ms)) : "none",
        "Last verified restore": report.verified_ms ? `${age(verifiedAgoMs)} ago` : "none",
    }), report.problem && h("p.note", {}, report.problem));
}

/** @param {import("../data/cluster.js").Counted} name */
const total = name => sum(liveFeeds().map(feed => Number(feed.recent[0][name] ?? 0)));

/** @param {number} value */
const ifKnown = value => number(liveFeeds().length ? value : NaN);

/** @type {import("../main.js").View} */
export function overview(page) {
    const partitions = partitionsCard(page);
    onStatus(page.draw, page.signal);
    return () => [heading("Overview", commandButton(() => COMMANDS)), !cluster ? empty("Connecting…") : [
        facts("tiles", {
            "Cluster": verdict(),
            "Revision": ifKnown(greatest("revision")),
            "Client connections": ifKnown(total("connections")),
            "Watchers": ifKnown(total("watchers")),
        }),
        card("nodes", "Nodes", null, table("Nodes",
            ["Node", "Role", "State", ">Term", ">Applied index", ">Lag", ">Disk delay", ">Free space", ">Version"],
                members().map(nodeRow))),
        h("div.charts", {},
            chart("requests", "Requests", ["writes", "reads"], rate),
            chart("latency", "Mean latency", ["write", "read"], delay),
            chart("stages", "Stages of a put", ["commit", "disk", "apply"], delay)),
        partitions(),
        autopilotCard(),
        backupsCard(),
    ]];
}
