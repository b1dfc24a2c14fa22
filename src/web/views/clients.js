// SPDX-License-Identifier: Apache-2.0
// #/clients?node=&find=&skip=: the connections at the client ports.

import {sum} from "../data/figures.js";
import {rootLoader} from "../data/loader.js";
import {askAll, liveOrigin} from "../data/nodes.js";
import {count, number} from "../lib/format.js";
import {clientsOf, clientsTable} from "../parts/clients.js";
import {commandButton} from "../parts/commands.js";
import {finder, isFound, paging} from "../parts/paging.js";
import {missingNote} from "../parts/status.js";
import {card, empty, heading, quiet, whenLoaded} from "../parts/widgets.js";

const RELOAD_MS = 2000;
const LISTED_MAX = 500; // of each node; a search takes as many as a node gives

const commands = () => [{title: "Connections (curl: one node only)", path: "/v3/cluster/clients", body: {}, words: ["clients"],
    etcdctl: null, origin: liveOrigin()}];

/** @type {import("../main.js").View} */
export function clients({parameters, signal, draw}) {
    const node = parameters.get("node");
    const limit = parameters.get("find") ? 0 : LISTED_MAX;
    const loaded = rootLoader(signal, draw, () => askAll("clients", {limit}, signal, node), RELOAD_MS);
    const pages = paging(parameters);
    return () => [heading(node ? `Clients of ${node}` : "Clients", commandButton(commands)), whenLoaded(loaded, replies => {
        const found = clientsOf(replies).filter(client => isFound(parameters, client.address, client.user));
        const total = sum(replies.map(reply => Number(reply.answer?.count ?? 0)));
        const title = `${found.length < total ? `${number(found.length)} of ` : ""}${count(total, "connection")}`;
        return [finder("Address or user", parameters), missingNote(replies), found.length === 0 ? empty("No matching connections.") :
            card("clients", title, quiet("sorted by traffic"), clientsTable(pages.cut(found)), pages.links(found.length))];
    })];
}
