// SPDX-License-Identifier: Apache-2.0
// The dialog that undoes a folder: first a plan, then the writes.

import {revisionAt} from "../data/times.js";
import {applyUndo, findDeletions, LEASE_TTL_S, NeedsCommand, planUndo} from "../data/undo.js";
import {showKey} from "../lib/bytes.js";
import {h, input} from "../lib/dom.js";
import {count, message, moment, number} from "../lib/format.js";
import {parseTime} from "../lib/time.js";
import {asArgument, controlLine} from "./commands.js";
import {notify, openDialog} from "./dialog.js";
import {badge, button, field, form, problem, table} from "./widgets.js";

const ROWS_MAX = 200;
const NAMES_MAX = 20;

/**
 * @param {string} label
 * @param {{key: string, action: string}[]} rows
 */
function keyTable(label, rows) {
    return rows.length > 0 && [
        table(label, ["Key", "Action"],
            rows.slice(0, ROWS_MAX).map(({key, action}) => ({key, cells: [h("span.mono", {}, showKey(key)), badge(action)]}))),
        rows.length > ROWS_MAX && h("p.quiet", {}, `… and ${count(rows.length - ROWS_MAX, "more key")}.`),
    ];
}

/** @param {import("../data/undo.js").Step[]} steps */
function showUncertain(steps) {
    const name = (/** @type {import("../data/undo.js").Step} */ {key, seen}) =>
        `${showKey(key)} (${seen ? `revision ${seen.revision}` : "deleted"})`;
    const more = steps.length > NAMES_MAX ? ` and ${count(steps.length - NAMES_MAX, "more key")}` : "";
    return steps.length > 0 && h("p.note", {}, "Times are recorded only once a second, so these changes may have come before that time: " +
        `${steps.slice(0, NAMES_MAX).map(name).join(", ")}${more}. The plan reverts them. To keep one, enter its revision instead.`);
}

/**
 * @param {import("../data/undo.js").Deletion[]} deletions
 * @param {number} target  the revision to return to
 */
function showDeletions(deletions, target) {
    return deletions.map(({revision, key, count: keys}) => h("p.quiet", {},
        `Revision ${revision} deleted ${showKey(key)}${keys > 1 ? ` and ${count(keys - 1, "more key")}` : ""}, which this plan ` +
        `${revision > target ? "reverts" : "does not revert"}. Revision ${revision - 1} is the state just before it.`));
}

/**
 * @param {import("../data/undo.js").Plan} plan
 * @param {{text: string, revision: number}} target
 * @param {import("../data/undo.js").Deletion[]} deletions
 */
function showPlan({steps, leftAlone, uncertain}, target, deletions) {
    return [
        h("p", {role: "status"}, `${count(steps.length, "key")} to write for ${target.text}.`),
        showUncertain(uncertain),
        ...showDeletions(deletions, target.revision),
        leftAlone.length > 0 && h("p.note", {}, `Undo leaves ${count(leftAlone.length, "key")} of locks or live leases alone.`),
        steps.some(step => step.wanted?.lease) &&
            h("p.note", {}, `Expired or revoked leases are recreated for ${LEASE_TTL_S} s. Their keys expire unless a client renews them.`),
        ...keyTable("Plan", steps.map(({key, wanted, seen}) => ({key, action: !seen ? "create" : wanted ? "change" : "delete"}))) || [],
        ...keyTable("Keys of leases", leftAlone.map(({key}) => ({key, action: "leave"}))) || [],
    ];
}

/** @param {import("./place.js").Place} place */
export function openUndo({prefix, revisionText}) {
    /**
     * @type {{plan?: import("../data/undo.js").Plan, target?: string, revision?: number,
     *     deletions?: import("../data/undo.js").Deletion[], kept?: string[], failure?: string, command?: string}}
     */
    let state = {};
    let busy = "";
    let search = new AbortController(); // for the deletes near the time of the plan

    function forgetPlan() {
        search.abort();
        search = new AbortController();
        state = {};
    }

    /** @param {() => void} draw */
    async function makePlan(draw) {
        const text = input("undo-to").value.trim();
        const ms = /^[1-9]\d{0,14}$/.test(text) ? 0 : parseTime(text, Date.now());
        const revision = ms ? await revisionAt(ms) : Number(text);
        try {
            if (!revision) {
                throw new NeedsCommand(`${moment(ms)} is before the retained history.`);
            }
            const plan = await planUndo(prefix, revision, ms);
            state = {plan, revision, target: `revision ${revision}${ms ? `, as of ${moment(ms)}` : ""}`};
            if (ms) {
                findDeletions({prefix, ms, seenRevision: plan.seenRevision}, search.signal, largest => {
                    state.deletions = largest;
                    draw();
                });
            }
        } catch (error) {
            if (error instanceof NeedsCommand) {
                const when = revision ? `--rev=${revision}` : `--at=${new Date(ms).toISOString()}`;
                state.command = controlLine(["undo", when, "--plan", ...asArgument(prefix)]);
            }
            throw error;
        }
    }

    /**
     * @param {import("../data/undo.js").Plan} plan
     * @param {() => void} draw
     */
    async function apply(plan, draw) {
        state.kept = await applyUndo(plan, done => {
            busy = `${number(done)} of ${count(plan.steps.length, "key")}…`;
            draw();
        });
        notify(`Wrote ${number(plan.steps.length - state.kept.length)} of ${count(plan.steps.length, "key")}.`);
    }

    const element = openDialog(prefix ? `Undo ${showKey(prefix)}` : "Undo all keys", ({draw, close}) => {
        /** @param {() => Promise<void>} work */
        async function run(work) {
            [busy, state.failure] = ["Working…", ""];
            draw();
            await work().catch(error => {
                state.failure = message(error);
                if (!element.open) {
                    notify(state.failure);
                }
            });
            busy = "";
            draw();
        }
        const forget = () => {
            forgetPlan();
            draw();
        };
        const submit = () => {
            forgetPlan();
            run(() => makePlan(draw));
        };
        const {plan, target = "", revision = 0, deletions = [], kept, failure = "", command} = state;
        const exception = plan?.leftAlone.length ? ", except for those of locks or live leases" : "";
        return [
            form("form.fields", () => busy || submit(),
                field("Time or revision", "input.mono",
                    {id: "undo-to", value: revisionText, placeholder: "14:05", readonly: Boolean(busy), oninput: forget}),
                h("button.button", {type: "submit"}, "Plan")),
            problem(failure),
            command && [h("p", {}, "On a node, this command can also restore keys from the backup archive:"), h("pre", {}, command)],
            ...plan && !kept ? showPlan(plan, {text: target, revision}, deletions) : [],
            plan && plan.steps.length > 0 && h("p", {}, `To revert this, undo to revision ${plan.seenRevision}.`),
            kept && (kept.length ? problem(`Other clients changed ${count(kept.length, "key")} since the plan. Their changes were kept.`) :
                h("p", {role: "status"}, `The keys match ${target}${exception}.`)),
            kept && keyTable("Skipped keys", kept.map(key => ({key, action: "kept"}))),
            h("div.row.end", {}, h("span.quiet", {role: "status"}, busy), button("Close", close),
                plan && !kept && plan.steps.length > 0 &&
                    button(`Undo ${count(plan.steps.length, "key")}`, () => busy || run(() => apply(plan, draw)), {kind: "danger"})),
        ];
    });
    element.addEventListener("close", () => search.abort());
}
