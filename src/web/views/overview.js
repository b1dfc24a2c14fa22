// SPDX-License-Identifier: Apache-2.0
// #/overview: findings, nodes, graphs, partitions and the autopilot.

import {cluster, feedOf, greatest, liveFeeds, members, nameOf, onStatus} from "../data/cluster.js";
import {diskDelay, sum} from "../data/figures.js";
import {describe, partitionsLoader} from "../data/partitions.js";
import {h} from "../lib/dom.js";
import {delay, number, rate, size} from "../lib/format.js";
import {chart} from "../parts/chart.js";
import {commandButton} from "../parts/commands.js";
import {liveFindings} from "../parts/findings.js";
import {partitionsBar, partitionsTable} from "../parts/partitions.js";
import {autopilotCard, catchUpCard, healthOf, progressOf, roleBadges} from "../parts/status.js";
import {address, badge, card, empty, facts, heading, nodeLink, table, whenLoaded} from "../parts/widgets.js";

const COMMANDS = [
    {title: "Findings", words: ["doctor"], etcdctl: null},
    {title: "Nodes", path: "/v3/maintenance/status", body: {}, words: ["status"],
        etcdctl: ["endpoint", "status", "--cluster", "-w", "table"]},
    {title: "Autopilot", path: "/v3/cluster", body: {}, words: ["cluster", "status"], etcdctl: null},
    {title: "Partitions", path: "/v3/cluster/partitions", body: {}, words: ["partition", "list"], etcdctl: null},
];
const PARTITIONS_SHOWN = 10;

/** @param {import("../data/cluster.js").Member} member */
function nodeRow(member) {
    const feed = feedOf(member.id);
    const status = feed?.recent[0];
    return {
        key: member.id,
        cells: [
            nodeLink(nameOf(member)), roleBadges(member), badge(...healthOf(member)),
            number(status?.cluster.header.raft_term ?? NaN), ...progressOf(member),
            delay(feed ? diskDelay(feed) : NaN), size(Number(status?.free_bytes)), status?.cluster.version ?? member.version ?? "–",
        ],
    };
}

/**
 * The table has the partitions that are down, and then the largest ones.
 * @param {import("../data/partitions.js").Listed[]} listed
 */
function partitionsSummary(listed) {
    const all = listed.map(describe);
    const shown = [...all].sort((a, b) => Number(!a.outage) - Number(!b.outage) || b.bytes - a.bytes).slice(0, PARTITIONS_SHOWN);
    return [partitionsBar(all), partitionsTable(all.filter(part => shown.includes(part))),
        all.length > shown.length && h("p", {}, h("a", {href: address("partitions")}, `All ${all.length} partitions`))];
}

/** @param {import("../data/cluster.js").Counted} name */
const total = name => sum(liveFeeds().map(feed => Number(feed.recent[0][name] ?? 0)));

/** @param {number} value */
const ifKnown = value => number(liveFeeds().length ? value : NaN);

/** @type {import("../main.js").View} */
export function overview({signal, draw}) {
    const findings = liveFindings(signal, draw);
    const map = partitionsLoader(signal, draw);
    onStatus(draw, signal);
    return () => [heading("Overview", commandButton(() => COMMANDS)), !cluster ? empty("Connecting…") : [
        findings.render(),
        facts("tiles", {
            "Cluster": findings.verdict(),
            "Revision": ifKnown(greatest("revision")),
            "Client connections": ifKnown(total("connections")),
            "Watchers": ifKnown(total("watchers")),
        }),
        card("nodes", "Nodes", null, table("Nodes",
            ["Node", "Role", "State", ">Term", ">Log index", ">Lag", ">Disk latency", ">Free space", ">Version"],
                members().map(nodeRow))),
        catchUpCard(),
        h("div.charts", {},
            chart("requests", "Requests", ["writes", "reads"], rate),
            chart("latency", "Mean latency", ["write", "read"], delay),
            chart("stages", "Put latency by stage", ["commit", "disk", "apply"], delay)),
        card("partitions", "Partitions", null, whenLoaded(map, partitionsSummary)),
        autopilotCard(),
    ]];
}
