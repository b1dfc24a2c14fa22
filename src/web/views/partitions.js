// SPDX-License-Identifier: Apache-2.0
// #/partitions?find=&skip=: all partitions, the actions on them, and the progress of changes.

import {write} from "../data/api.js";
import {members, onStatus} from "../data/cluster.js";
import {liveOrigin} from "../data/nodes.js";
import {describe, partitionsLoader} from "../data/partitions.js";
import {isRoot, mayManage} from "../data/session.js";
import {END, parseKey, showKey} from "../lib/bytes.js";
import {h, input} from "../lib/dom.js";
import {count} from "../lib/format.js";
import {commandButton} from "../parts/commands.js";
import {confirmAction} from "../parts/dialog.js";
import {finder, isFound, paging} from "../parts/paging.js";
import {partitionsBar, partitionsTable} from "../parts/partitions.js";
import {action, button, card, checkbox, field, heading, row, select, whenLoaded} from "../parts/widgets.js";

/** @typedef {import("../data/partitions.js").Partition} Partition */

const COMMANDS = [{title: "Partitions", path: "/v3/cluster/partitions", body: {}, words: ["partition", "list"], etcdctl: null}];
const COUNTS = [["1"], ["3"], ["5"], ["7"]];
const CHANGES_SHOWN = 10;

/**
 * @param {object} request
 * @param {string} notice
 */
const change = (request, notice) => write("cluster/partitions/change", request, liveOrigin()).then(() => notice);

/** @param {Partition} part */
const firstChangeWarning = part => part.name ? "" : " The cluster becomes partitioned, so its revisions will have gaps.";

/** @param {Partition} part */
function split(part) {
    const text = `Keys from this one onward move to a new partition, and stay available while being copied.${firstChangeWarning(part)}`;
    const fields = () => [field("First key of the new partition", "input.mono", {id: "at", required: true}),
        field("Name of the new partition", "input", {id: "name", placeholder: "automatic"})];
    confirmAction({title: `Split ${part.title}?`, text, verb: "Split", fields}, () => {
        const at = parseKey(input("at").value);
        if (at <= part.from || at >= part.to) { // the node would split the partition that has this key
            const bounds = [part.from && `after ${showKey(part.from)}`, part.to !== END && `before ${showKey(part.to)}`];
            throw new Error(`${showKey(at)} is not inside ${part.title}; expected a key ${bounds.filter(Boolean).join(" and ")}`);
        }
        return change({action: "SPLIT", at: btoa(at), name: input("name").value}, "The split has started.");
    });
}

/**
 * @param {Partition} part
 * @param {Partition[]} all
 */
function merge({name, index}, all) {
    const fields = () => select("Into", {id: "other"}, [all[index - 1], all[index + 1]].filter(Boolean).map(other => [other.title]));
    confirmAction({title: `Merge ${name}?`, text: `Its keys move to an adjacent partition, and ${name} is removed.`, verb: "Merge", fields},
        () => change({action: "MERGE", name, other: input("other").value}, "The merge has started."));
}

/** @param {Partition} part */
function move(part) {
    const names = members().flatMap(member => member.name ?? []);
    const text = `A member keeps its vote until its replacement has caught up.${firstChangeWarning(part)}`;
    let place = part.automatic ? "automatic" : part.nodes ? "named" : "all";
    const fields = (/** @type {() => void} */ draw) => [
        select("Replicas on", {id: "place", onchange() {
            place = input("place").value;
            draw();
        }}, [["automatic", "members that the cluster chooses"], ["named", "these members"], ["all", "all members"]], place),
        place === "named" && row(names.map((name, i) => checkbox(name, {id: `node-${i}`, checked: part.nodes?.includes(name)}))),
        place === "automatic" ? select("Replicas", {id: "replicas"}, COUNTS, String(part.voters ?? 3)) :
            select("Voters", {id: "voters"}, [["0", "same as the cluster"], ...COUNTS], String(part.voters)),
    ];
    confirmAction({title: `Move ${part.title}?`, text, verb: "Move", fields}, () => {
        const nodes = names.filter((_, i) => place === "named" && input(`node-${i}`).checked);
        if (place === "named" && nodes.length === 0) {
            throw new Error("Choose at least one member.");
        }
        const target = place === "automatic" ? {replicas: Number(input("replicas").value)} : {nodes, voters: Number(input("voters").value)};
        return change({action: "MOVE", name: part.name ?? "main", ...target}, "The move has started.");
    });
}

/** @param {Partition} part */
function rename({name}) {
    const fields = () => field("New name", "input", {id: "other", value: name, required: true});
    confirmAction({title: `Rename ${name}?`, text: "Its keys and replicas stay where they are.", verb: "Rename", fields},
        () => change({action: "RENAME", name, other: input("other").value}, `Renamed ${name}.`));
}

function cancel() {
    const text = "The keys stay in their partition and the copies are discarded. You can abort until copying finishes.";
    confirmAction({title: "Abort the split or merge?", text, verb: "Abort", danger: true},
        () => change({action: "CANCEL"}, "The change was canceled."));
}

/** @param {Partition[]} all */
function progressCard(all) {
    const changing = all.filter(part => part.progress);
    return changing.length > 0 && card("progress", "In progress",
        mayManage() && all.some(part => part.transferring) && button("Cancel split or merge", cancel, {kind: "small"}),
        h("ul", {}, changing.slice(0, CHANGES_SHOWN).map(part => h("li", {}, h("strong", {}, part.title), `: ${part.progress}`)),
            changing.length > CHANGES_SHOWN && h("li.quiet", {}, `and ${changing.length - CHANGES_SHOWN} more`)));
}

/** @param {Partition} part */
function voters({voting = [], replicas = [], automatic}) {
    const others = replicas.filter(name => !voting.includes(name)).sort();
    return [[...voting].sort().join(", ") || "–", others.length > 0 && h("small.quiet", {}, `also on ${others.join(", ")}`),
        automatic && h("small.quiet", {}, "chosen by the cluster")];
}

/**
 * Group 0 cannot end, so its partition can only be the target of a merge.
 * @param {Partition} part
 * @param {Partition[]} all
 */
function actions(part, all) {
    return h("div.actions", {}, Boolean(part.group) && all.length > 1 && action("Merge", part.title, () => merge(part, all)),
        action("Split", part.title, () => split(part)), action("Move", part.title, () => move(part)),
        part.name && action("Rename", part.title, () => rename(part)));
}

/** @param {import("../data/partitions.js").Partition} part */
const isHidden = part => Boolean(part.from_hidden || part.to_hidden);

/** @type {import("../main.js").View} */
export function partitions({parameters, signal, draw}) {
    const map = partitionsLoader(signal, draw);
    const pages = paging(parameters);
    const key = parseKey(parameters.get("find") ?? "");
    onStatus(draw, signal);
    return () => [heading("Partitions", commandButton(() => COMMANDS)), finder("Name or key", parameters), whenLoaded(map, listed => {
        const all = listed.map(describe);
        const found = all.filter(part => isFound(parameters, part.title) || (!isHidden(part) && part.from <= key && key < part.to));
        return [
            !isRoot() && h("p.quiet", {}, "Partition changes require the root role.",
                all.some(isHidden) && " Bounds that you may not read are hidden."),
            progressCard(all),
            card("partitions", count(all.length, "partition"), null, partitionsBar(all),
                partitionsTable(pages.cut(found), {"Voters": voters, ...mayManage() && {">Actions": part => actions(part, all)}}),
                pages.links(found.length)),
        ];
    })];
}
