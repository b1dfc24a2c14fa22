// SPDX-License-Identifier: Apache-2.0
// Plan and apply. A plan that is being applied goes on while the user looks at other views.

import {cluster} from "../data/cluster.js";
import {declaration, makePlan, takeStep} from "../data/plan.js";
import {mayManage, tasks} from "../data/session.js";
import {h, input} from "../lib/dom.js";
import {count, message} from "../lib/format.js";
import {confirmAction, notify} from "./dialog.js";
import {badge, button, card, field, problem, row} from "./widgets.js";

/** @typedef {import("../data/plan.js").Step} Step */

/**
 * As the user has changed it.
 * @type {string | undefined}
 */
let text;
/**
 * `done` counts steps.
 * @type {{text: string, steps: Step[], done: number, run?: AbortController} | undefined}
 */
let plan;
let failure = "";

const isApplying = () => Boolean(plan?.run && !plan.run.signal.aborted);
const stopApplying = () => plan?.run?.abort();

/** @param {() => void} draw */
async function planAgain(draw) {
    const given = input("declaration").value;
    const outcome = await makePlan(given).catch(message);
    if (given === (text ?? given) && !isApplying()) { // the user may have gone on meanwhile
        [plan, failure] = typeof outcome === "string" ? [undefined, outcome] : [{text: given, steps: outcome, done: 0}, ""];
        draw();
    }
}

/**
 * @param {NonNullable<typeof plan>} chosen
 * @param {() => void} draw
 */
async function apply(chosen, draw) {
    const run = chosen.run = new AbortController();
    tasks.add(run);
    addEventListener("beforeunload", event => event.preventDefault(), {signal: run.signal});
    try {
        for (const step of chosen.steps) {
            draw();
            await takeStep(step, run.signal);
            run.signal.throwIfAborted();
            chosen.done++;
        }
        notify("The plan is applied. The autopilot chooses the voters.");
    } catch (error) {
        failure = `Step ${chosen.done + 1}: ${run.signal.aborted ? "stopped" : message(error)}. Plan again to continue.`;
        notify(failure);
    }
    run.abort();
    tasks.delete(run);
    draw();
}

/**
 * @param {NonNullable<typeof plan>} chosen
 * @param {() => void} draw
 */
function askToApply(chosen, draw) {
    const list = h("ol.steps", {}, chosen.steps.map(step => h("li", {}, step.text)));
    confirmAction({title: `Apply ${count(chosen.steps.length, "step")}?`, text: list, verb: "Apply", danger: true}, async () => {
        if (JSON.stringify(await makePlan(chosen.text)) !== JSON.stringify(chosen.steps)) {
            throw new Error("The cluster has changed since this plan was made. Plan again.");
        }
        apply(chosen, draw);
        return "Applying the plan. Keep this page open.";
    });
}

/** @param {() => void} draw */
export function plannerCard(draw) {
    const shown = plan;
    const edited = () => {
        [text, plan, failure] = [input("declaration").value, undefined, ""];
        draw();
    };
    return card("plan", "Plan and apply", null,
        h("p.quiet", {}, "Edit the members below, or paste a configuration file, which may include partitions. ",
            "You can review the plan before applying it."),
        field("Declared cluster", "textarea.mono", {id: "declaration", rows: 9, wrap: "off", readonly: isApplying(), oninput: edited},
            text ?? (cluster && declaration(cluster))),
        problem(failure),
        h("div", {role: "status"}, shown && (shown.steps.length === 0 ? "Nothing to do: the cluster is as declared." :
            h("ol.steps", {}, shown.steps.map((step, i) => h("li", {}, step.text, " ",
                i < shown.done ? badge("done", "good") : i === shown.done && isApplying() && badge("in progress", "accent")))))),
        row(isApplying() ? button("Stop", stopApplying) : button("Plan", () => planAgain(draw)),
            shown && !shown.run && shown.steps.length > 0 && mayManage() &&
                button("Apply", () => askToApply(shown, draw), {kind: "primary"})));
}
