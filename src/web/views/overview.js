// SPDX-License-Identifier: Apache-2.0
// #/overview: findings, nodes, graphs, partitions and the autopilot.

import {read} from "../data/api.js";
import {cluster, feedOf, greatest, liveFeeds, members, nameOf, onStatus} from "../data/cluster.js";
import {cpuCores, diskDelay, storeBytes, sum} from "../data/figures.js";
import {loader} from "../data/loader.js";
import {describe, partitionsLoader} from "../data/partitions.js";
import {h} from "../lib/dom.js";
import {age, delay, number, percent, size} from "../lib/format.js";
import {commandButton} from "../parts/commands.js";
import {liveFindings} from "../parts/findings.js";
import {liveGraphs} from "../parts/graphs.js";
import {partitionsBar, partitionsTable} from "../parts/partitions.js";
import {autopilotCard, catchUpCard, healthOf, progressOf, roleBadges} from "../parts/status.js";
import {address, badge, card, empty, facts, heading, nodeLink, table, whenLoaded} from "../parts/widgets.js";

const COMMANDS = [
    {title: "Findings", words: ["doctor"], etcdctl: null},
    {title: "Nodes", path: "/v3/maintenance/status", body: {}, words: ["status"],
        etcdctl: ["endpoint", "status", "--cluster", "-w", "table"]},
    {title: "History of a node", path: "/v3/cluster/history", body: {seconds: 3600}},
    {title: "Autopilot", path: "/v3/cluster", body: {}, words: ["cluster", "status"], etcdctl: null},
    {title: "Partitions", path: "/v3/cluster/partitions", body: {}, words: ["partition", "list"], etcdctl: null},
];
const NODE_COLUMNS =
    ["Node", "Role", "State", ">Term", ">Log index", ">Lag", ">CPU", ">Memory", ">Disk latency", ">Free space", ">Uptime", ">Version"];
const PARTITIONS_SHOWN = 10;
const COUNT_KEYS_MS = 5000;

/** @param {import("../data/cluster.js").Member} member */
function nodeRow(member) {
    const feed = feedOf(member.id);
    const status = feed?.recent[0];
    return {
        key: member.id,
        cells: [
            nodeLink(nameOf(member)), roleBadges(member), badge(...healthOf(member)),
            number(status?.cluster.header.raft_term ?? NaN), ...progressOf(member),
            percent(feed ? cpuCores(feed) : NaN), size(Number(status?.memory_bytes)),
            delay(feed ? diskDelay(feed) : NaN), size(Number(status?.free_bytes)),
            status?.uptime_ms ? age(status.uptime_ms) : "–", status?.cluster.version ?? member.version ?? "–",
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
    const countKeys = async () => Number((await read("cluster/keys", {}, signal)).keys ?? 0);
    const keys = loader(signal, draw, countKeys, COUNT_KEYS_MS, {needsRights: false});
    const graphs = liveGraphs(signal, draw);
    onStatus(draw, signal);
    return () => [heading("Overview", commandButton(() => COMMANDS)), !cluster ? empty("Connecting…") : [
        findings.render(),
        facts("tiles", {
            "Cluster": findings.verdict(),
            "Keys": number(keys.problem ? NaN : keys.value ?? NaN),
            "Store size": size(storeBytes(map.value ?? [])),
            "Revision": ifKnown(greatest("revision")),
            "Client connections": ifKnown(total("connections")),
            "Watchers": ifKnown(total("watchers")),
        }),
        card("nodes", "Nodes", null, table("Nodes", NODE_COLUMNS, members().map(nodeRow))),
        catchUpCard(),
        graphs(),
        card("partitions", "Partitions", null, whenLoaded(map, partitionsSummary)),
        autopilotCard(),
    ]];
}
