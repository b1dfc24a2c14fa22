// SPDX-License-Identifier: Apache-2.0
// #/members: the members, their round trips and the autopilot, with their actions. Each action asks for confirmation.

import {write} from "../data/api.js";
import {cluster, members as allMembers, nameOf, onStatus, votes} from "../data/cluster.js";
import {loader} from "../data/loader.js";
import {tell} from "../data/nodes.js";
import {isRoot, mayManage} from "../data/session.js";
import {h, input} from "../lib/dom.js";
import {count, hexId} from "../lib/format.js";
import {commandButton} from "../parts/commands.js";
import {confirmAction} from "../parts/dialog.js";
import {plannerCard} from "../parts/planner.js";
import {roundTripsCard} from "../parts/round_trips.js";
import {asideNote, asideOf, autopilotCard, catchUpCard, healthOf, roleBadges} from "../parts/status.js";
import {action, badge, button, card, empty, form, heading, nodeLink, problem, select, table} from "../parts/widgets.js";

/** @typedef {import("../data/cluster.js").Member} Member */

const COMMANDS = [
    {title: "Members", path: "/v3/cluster/member/list", body: {}, words: ["member", "list"]},
    {title: "Autopilot", path: "/v3/cluster", body: {}, words: ["cluster", "status"], etcdctl: null},
];

/** @param {Member} member */
function moveLeader({id, name}) {
    const text = "Writes pause briefly during the leadership transfer.";
    confirmAction({title: `Make ${name} the leader?`, text, verb: "Move leader"}, async () => {
        const leader = allMembers().find(member => member.id === cluster?.leader_id);
        if (!leader) {
            throw new Error("Leadership cannot be transferred because the cluster has no leader.");
        }
        await tell(leader, "move_leader", {targetID: id});
        return `${name} is the leader.`;
    });
}

/** @param {Member} member */
function drain({id, name, draining}) {
    const verb = draining ? "Undrain" : "Drain";
    const text = draining ? `${name} may vote and lead again.` :
        `${name} gives up leadership, and any available standby takes over its vote. It still serves clients.`;
    confirmAction({title: `${verb} ${name}?`, text, verb},
        () => write("cluster/drain", {id, undo: draining}).then(() => `${name} is ${draining ? "no longer" : "being"} drained.`));
}

/** @param {Member} member */
function remove(member) {
    const text = `${votes(member) ? "Any available standby takes over its vote. " : ""}Rejoining requires an empty data directory.`;
    const send = () => member.role === "ROLE_STANDBY" || member.role === "ROLE_DECLARED" ?
        write("cluster/member/remove", {ID: member.id}) : write("cluster/replace", {id: member.id});
    confirmAction({title: `Remove ${nameOf(member)}?`, text, verb: "Remove", danger: true},
        () => send().then(() => `Removed ${nameOf(member)}.`));
}

function scale() {
    const voters = Number(input("voters").value);
    const target = voters ? count(voters, "voter") : "an automatic number of voters";
    const text = [
        voters === 0 ? "The cluster uses five voters if it has enough members, otherwise three or one." :
            voters === 1 ? "The cluster becomes unavailable if its only voter fails." :
                `${count((voters - 1) / 2, "voter")} of ${voters} may fail.`,
        voters > allMembers().length && ` The cluster has only ${count(allMembers().length, "member")}, so fewer vote until more join.`,
        cluster?.wish?.paused && " Nothing changes while the autopilot is paused.",
    ];
    confirmAction({title: `Scale to ${target}?`, text, verb: "Scale", danger: voters === 1},
        () => write("cluster/wish", {set_voters: true, voters}).then(() => `The target is ${target}.`));
}

/** @param {boolean} paused */
function setPaused(paused) {
    const verb = paused ? "Pause" : "Resume";
    const text = paused ? "Failed voters are not replaced until you resume." : "The autopilot may change the voters immediately.";
    confirmAction({title: `${verb} the autopilot?`, text, verb},
        () => write("cluster/wish", {set_paused: true, paused}).then(() => `The autopilot ${paused ? "is paused" : "is running"}.`));
}

/** @param {Member} member */
function memberRow(member) {
    const name = nameOf(member);
    const actions = h("div.row.end", {},
        member.role === "ROLE_VOTER" && !member.leader && !member.draining && !asideOf(member) &&
            action("Make leader", name, () => moveLeader(member)),
        member.role !== "ROLE_DECLARED" && action(member.draining ? "Undrain" : "Drain", name, () => drain(member)),
        action("Remove", name, () => remove(member)));
    return {
        key: member.id,
        cells: [[nodeLink(name), h("small.mono.quiet", {}, hexId(member.id))], roleBadges(member), badge(...healthOf(member)),
            h("code", {}, member.client ?? "–"), h("code", {}, member.peer), ...mayManage() ? [actions] : []],
    };
}

function autopilotControls() {
    const {voters = 0, paused = false} = cluster?.wish ?? {};
    return form("form.fields", scale,
        select("Voters", {id: "voters"}, [["0", "auto"], ["1"], ["3"], ["5"], ["7"]], String(voters)),
        h("button.button", {}, "Scale"),
        button(paused ? "Resume autopilot" : "Pause autopilot", () => setPaused(!paused), {kind: "last"}));
}

/** @type {import("../main.js").View} */
export function members({signal, draw}) {
    const root = loader(signal, draw, async () => isRoot());
    onStatus(draw, signal);
    return () => [heading("Members", commandButton(() => COMMANDS)), problem(root.problem), !cluster ? empty("Connecting…") : [
        root.value === false && h("p.quiet", {}, "Membership changes require the root role."),
        card("members", count(allMembers().length, "member"), null, table("Members",
            ["Member", "Role", "State", "Client address", "Peer address", ...mayManage() ? [">Actions"] : []],
                allMembers().map(memberRow)), asideNote(allMembers())),
        catchUpCard(),
        roundTripsCard(),
        autopilotCard(cluster.upgrade?.waits_for &&
            h("p.quiet", {}, `The cluster uses version ${cluster.upgrade.release}: ${cluster.upgrade.waits_for}`),
        mayManage() && autopilotControls()),
        plannerCard(draw),
    ]];
}
