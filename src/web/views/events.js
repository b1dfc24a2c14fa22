// SPDX-License-Identifier: Apache-2.0
// #/events?kind=&node=&find=&skip=: what has happened in the cluster, from the logs of its nodes.

import {nameOf} from "../data/cluster.js";
import {KINDS, isImportant, mergeEvents} from "../data/events.js";
import {rootLoader} from "../data/loader.js";
import {askAll} from "../data/nodes.js";
import {partitionsLoader} from "../data/partitions.js";
import {count} from "../lib/format.js";
import {commandButton, curlTo} from "../parts/commands.js";
import {eventsTable} from "../parts/events.js";
import {filter, finder, isFound, paging} from "../parts/paging.js";
import {missingNote} from "../parts/status.js";
import {card, empty, heading, quiet, whenLoaded} from "../parts/widgets.js";

const RELOAD_MS = 2000;
const NAMES_RELOAD_MS = 10000;

/** @type {import("../main.js").View} */
export function events({parameters, signal, draw}) {
    const node = parameters.get("node");
    const loaded = rootLoader(signal, draw, () => askAll("events", {}, signal, node), RELOAD_MS);
    const map = partitionsLoader(signal, draw, NAMES_RELOAD_MS);
    const kinds = filter("Kind", parameters, "kind",
        ["important", "all", "warnings", ...KINDS.map(([kind]) => kind)].map(kind => [kind, kind]));
    const pages = paging(parameters);
    const commands = () => (loaded.value ?? []).map(({member}) => ({title: `Events of ${nameOf(member)}`, ...curlTo(member, "events")}));
    return () => [heading(node ? `Events of ${node}` : "Events", loaded.value && commandButton(commands)), whenLoaded(loaded, replies => {
        const found = mergeEvents(replies, map.value).filter(event => isFound(parameters, event.text, event.details) &&
            ["all", event.kind, isImportant(event) && "important", event.level !== "notice" && "warnings"].includes(kinds.chosen));
        return [finder("Text", parameters), kinds.render(), missingNote(replies), found.length === 0 ? empty("No matching events.") :
            card("events", count(found.length, "event"), quiet("Nodes keep recent events in memory until they restart."),
                eventsTable(pages.cut(found)), pages.links(found.length))];
    })];
}
