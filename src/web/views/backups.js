// SPDX-License-Identifier: Apache-2.0
// #/backups: what the backup service has reported. No node reads the archive for a client, so the view gives commands for that.

import {cluster, onStatus} from "../data/cluster.js";
import {h} from "../lib/dom.js";
import {age, moment} from "../lib/format.js";
import {commandButton, controlLine} from "../parts/commands.js";
import {address, badge, card, empty, facts, heading} from "../parts/widgets.js";

const COMMANDS = [{title: "Backup status", path: "/v3/cluster", body: {}, words: ["status"], etcdctl: null}];

/**
 * @param {string} text
 * @param {string} line
 */
const step = (text, line) => [h("p", {}, text), h("pre", {}, line)];

function serviceCard() {
    const {report = {}, vacant, unarchived_ms: unarchivedMs, verified_ago_ms: verifiedAgoMs} = cluster?.backup ?? {};
    const state = vacant ? badge("no service is active", "bad") : report.problem ? badge("failing", "bad") : badge("active", "good");
    return card("backups", "Backup service", state, facts("facts.broad", {
        [vacant ? "Last active on" : "Active on"]: report.node ?? "–",
        "Not archived": !report.archived_ms ? "everything" : unarchivedMs ? `changes up to ${age(unarchivedMs)} old` : "nothing",
        "Archived up to": !report.archived_ms ? "–" :
            [moment(Number(report.archived_ms)), h("small.quiet", {}, `revision ${report.archived_revision ?? 0}`)],
        "Last full backup": report.full_copy_ms ? moment(Number(report.full_copy_ms)) : "none",
        "Last verified restore": report.verified_ms ? `${age(verifiedAgoMs)} ago` : "none",
    }), report.problem && h("p.note", {}, report.problem));
}

const setupCard = () => card("backups", "Backup service", badge("off", "warn"),
    step("No backup service has run in this cluster. Configure a shared directory or an S3 bucket on each node:",
        'backup = { to = "/srv/backup/holdfast"; };'),
    step("Then start the service on each node. With authentication, its user needs the holdfast-backup role.",
        "systemctl enable --now holdfast-backup"));

const archiveCard = () => card("archive", "Point-in-time recovery", null,
    step("On a node, list the restorable time ranges:", "holdfastctl backup list"),
    step("Run a test restore into a temporary file:", "holdfastctl backup verify"),
    h("p", {}, "To roll back a bad change, open its folder in ", h("a", {href: address("keys")}, "Keys"), " and choose Undo folder."));

/** @type {import("../main.js").View} */
export function backups({signal, draw}) {
    onStatus(draw, signal);
    return () => [heading("Backups", commandButton(() => COMMANDS)), !cluster ? empty("Connecting…") : [
        ...cluster.backup?.report ? [serviceCard(), archiveCard()] : [setupCard()],
        card("snapshot", "Snapshot", null,
            step("Save the current keys, leases and users to a single file:", controlLine(["snapshot", "save", "backup.db"]))),
    ]];
}
