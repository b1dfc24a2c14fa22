// SPDX-License-Identifier: Apache-2.0
// The table of client connections, for the whole cluster and for one node.

import {nameOf} from "../data/cluster.js";
import {tell} from "../data/nodes.js";
import {mayManage} from "../data/session.js";
import {showKey} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {age, number, size} from "../lib/format.js";
import {controlLine} from "./commands.js";
import {confirmAction} from "./dialog.js";
import {action, quiet, table} from "./widgets.js";

/**
 * @typedef {"user" | "protocol" | "age_ms" | "idle_ms" | "calls" | "watchers" | "bytes_in" | "bytes_out" | "unsent_bytes"} Field
 * @typedef {{id: string, address: string, tls?: boolean} & Partial<Record<Field, string>>} Listed  as the API has it
 * @typedef {ReturnType<typeof clientsOf>[0]} Client
 */

/**
 * Those with the most bytes first.
 * @param {import("../data/nodes.js").Reply[]} replies  to cluster/clients
 */
export function clientsOf(replies) {
    return replies.flatMap(({member, answer}) => /** @type {Listed[]} */ (answer?.clients ?? []).map(client => ({
        ...client, member, name: `${nameOf(member)}/${client.id}`, user: showKey(atob(client.user ?? "")),
        bytes: Number(client.bytes_in ?? 0) + Number(client.bytes_out ?? 0),
    }))).sort((a, b) => b.bytes - a.bytes);
}

/** @param {Client} client */
function close({id, member, name, address, user}) {
    const text = "This cancels its requests and watches, but not its leases. Most clients reconnect immediately.";
    const fields = () => h("pre", {}, controlLine(["clients", "close", name]));
    confirmAction({title: `Close the connection ${user && `of ${user} `}from ${address}?`, text, verb: "Disconnect", danger: true, fields},
        () => tell(member, "close_client", {id}).then(() => `Closed the connection from ${address}.`));
}

/** @param {Client[]} clients */
export function clientsTable(clients) {
    const columns = ["Address", "User", ">Age", ">Idle", ">Requests", ">Watchers", ">In", ">Out", ">Unsent"];
    return table("Clients", mayManage() ? [...columns, ">Actions"] : columns, clients.map(client => ({
        key: client.name,
        cells: [
            [client.address, h("small.quiet", {}, [client.name, client.protocol, client.tls && "TLS"].filter(Boolean).join(" · "))],
            client.user ? h("code", {}, client.user) : quiet("none"),
            age(client.age_ms), age(client.idle_ms), number(client.calls ?? 0), number(client.watchers ?? 0),
            ...[client.bytes_in, client.bytes_out, client.unsent_bytes].map(bytes => size(Number(bytes ?? 0))),
            ...mayManage() ? [action("Close", client.address, () => close(client))] : [],
        ],
    })));
}
