// SPDX-License-Identifier: Apache-2.0
// #/leases?find=&skip=: locks, elections and leases, with holders and remaining time.

import {write} from "../data/api.js";
import {greatest, onStatus} from "../data/cluster.js";
import {isShared, loadLeases, secondsLeft} from "../data/leases.js";
import {loader} from "../data/loader.js";
import {readOnly} from "../data/page.js";
import {mayWrite} from "../data/session.js";
import {showKey} from "../lib/bytes.js";
import {h} from "../lib/dom.js";
import {count, duration, hexId, number} from "../lib/format.js";
import {asArgument, commandButton, inPath} from "../parts/commands.js";
import {confirmAction} from "../parts/dialog.js";
import {finder, paging} from "../parts/paging.js";
import {preview} from "../parts/value.js";
import {address, button, card, empty, heading, keyLink, problem, row, table} from "../parts/widgets.js";

/** @typedef {import("../data/leases.js").Lease} Lease */
/** @typedef {import("../data/leases.js").Contest} Contest */

const KEYS_SHOWN = 3;
const KEYS_SHOWN_ALONE = 200; // if the page has one lease
const RELOAD_MS = 3000; // a renewal makes no event

/** @param {Lease | undefined} lease */
function remaining(lease) {
    if (!lease) {
        return "–";
    }
    const seconds = secondsLeft(lease);
    return row(h("progress", {max: lease.granted, value: seconds, "aria-hidden": "true"}),
        h("span", {}, duration(seconds), h("span.quiet", {}, ` of ${duration(lease.granted)}`)));
}

/**
 * @param {Node[]} items
 * @param {number} total
 */
function some(items, total) {
    return total === 0 ? h("span.quiet", {}, "none") : h("ul", {}, items.map(item => h("li", {}, item)),
        total > items.length && h("li.quiet", {}, `and ${number(total - items.length)} more`));
}

/**
 * @param {string} id
 * @param {string} text
 */
const leaseLink = (id, text = hexId(id)) => h("a.mono", {href: address("leases", {find: hexId(id)})}, text);

/** @param {Contest} contest */
function contestRow({name, queue, length, lease}) {
    const [holder, ...waiting] = queue.map(pair =>
        pair.lease ? leaseLink(pair.lease, preview(pair.value) || undefined) : keyLink(pair.key));
    const link = h("a.mono", {href: address("keys", {prefix: showKey(`${name}/`)})}, showKey(name) || "/");
    return {key: name, cells: [link, holder, remaining(lease), some(waiting, length - 1)]};
}

/**
 * @param {Lease} lease
 * @param {() => void} done
 */
function revokeButton({id, keys, hasTooMany}, done) {
    const label = `Revoke lease ${hexId(id)}`;
    const its = hasTooMany ? "very many keys" : count(keys.length, "key");
    const text = `This deletes its ${its}. Its client loses its locks and elections, and may not notice immediately.`;
    const ask = () => confirmAction({title: `${label}?`, text, verb: "Revoke", danger: true}, async () => {
        await write("lease/revoke", {ID: id});
        done();
        return `Revoked lease ${hexId(id)}.`;
    });
    return !readOnly && !isShared(id) && keys.every(key => mayWrite(key)) && button("Revoke", ask, {kind: "small", label});
}

/**
 * @param {Lease[]} shown
 * @param {Contest[]} contests
 */
function commandsOf(shown, contests) {
    return [
        {title: "All leases", path: "/v3/lease/leases", body: {}, words: ["lease", "list"]},
        ...shown.slice(0, 1).map(({id}) => ({title: `Lease ${hexId(id)}`, path: "/v3/lease/timetolive", body: {ID: id, keys: true},
            words: ["lease", "timetolive", "--keys", hexId(id)]})),
        ...contests.slice(0, 1).map(({name}) => ({title: `The queue of ${showKey(name)}`, path: `/kv/${inPath(name)}/?prefix`,
            words: ["get", "--prefix", "--sort-by=create", ...asArgument(`${name}/`)]})),
    ];
}

/** @type {import("../main.js").View} */
export function leases({parameters, signal, draw}) {
    const pages = paging(parameters);
    let seen = {at: 0, leases: 0};
    const loaded = loader(signal, draw, () => {
        seen = {at: performance.now(), leases: greatest("leases")};
        return loadLeases(parameters.get("find") ?? "", pages.cut, signal);
    });
    onStatus(() => {
        if (greatest("leases") !== seen.leases || performance.now() - seen.at > RELOAD_MS) {
            loaded.reload();
        }
        draw();
    }, signal);

    /** @param {NonNullable<typeof loaded.value>} value */
    function cards({total, leases: shown, contests, complete}) {
        const locks = contests.filter(contest => !contest.queue[0].value);
        const elections = contests.filter(contest => contest.queue[0].value);
        const keysMax = shown.length === 1 ? KEYS_SHOWN_ALONE : KEYS_SHOWN;
        const rows = shown.map(lease => ({key: lease.id, cells: [leaseLink(lease.id),
            isShared(lease.id) ? h("span.quiet", {}, "shared by keys with a TTL; cannot be revoked") :
            lease.hasTooMany ? h("span.quiet", {}, "too many to list") :
                some(lease.keys.slice(0, keysMax).map(keyLink), lease.keys.length),
            remaining(lease), revokeButton(lease, loaded.reload)]}));
        return [
            !complete && h("p.note", {}, "Only locks and elections for the leases on this page are shown. Search by name to find others."),
            locks.length > 0 &&
                card("locks", "Locks", null, table("Locks", ["Lock", "Holder", "Remaining", "Waiting"], locks.map(contestRow))),
            elections.length > 0 && card("elections", "Elections", null,
                table("Elections", ["Election", "Leader", "Remaining", "Candidates"], elections.map(contestRow))),
            total === 0 ? empty("No leases, locks or elections.") :
                card("leases", "Leases", h("span.quiet", {}, `${rows.length} of ${number(total)}`),
                    table("Leases", ["Lease", "Keys", "Remaining", ">Actions"], rows), pages.links(total)),
        ];
    }

    return () => [
        heading("Leases, locks and elections", commandButton(() => commandsOf(loaded.value?.leases ?? [], loaded.value?.contests ?? []))),
        finder("Lease, name or key prefix", parameters),
        problem(loaded.problem),
        loaded.value ? cards(loaded.value) : !loaded.problem && empty("Loading…"),
    ];
}
