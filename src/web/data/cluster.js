// SPDX-License-Identifier: Apache-2.0
// The live state of the cluster. A *link* is a stream from one node, which has the status of each member every second (WatchMembers in
// src/api/proto/holdfast.proto). A *feed* is what a link says about one member.
//
// Usually the page has one link, to the node that served it. It links to another member at that member's own address only while the node
// cannot speak for it: they are not connected, or the node has failed or has no leader.

import {message} from "../lib/format.js";
import {pause, within} from "../lib/time.js";
import {call, Code, connection, hasCode, stream, useNode} from "./api.js";
import {firstOrigins, homeOrigin, mayConnect, originOf} from "./page.js";

/**
 * @typedef {{id: string, name?: string, peer: string, client?: string, role: string, leader?: boolean, alive?: boolean,
 *     silent_ms?: string, match_index?: string, lag_entries?: string, caught_up?: boolean, version?: string, draining?: boolean,
 *     zone?: string, aside?: {reason?: string, text?: string, sends_away?: boolean, other_id?: string}}} Member
 * @typedef {{header: {cluster_id?: string, member_id: string, raft_term?: string}, cluster: string, members?: Member[],
 *     wish?: {voters?: number, heal_after_s?: number, remove_after_s?: number, paused?: boolean},
 *     leader_id?: string, from_leader?: boolean, zones?: {name: string, needed_by?: string}[],
 *     autopilot?: {action?: "WAIT" | "CHANGE", reason?: string, last_change?: string, last_change_ago_ms?: string},
 *     change_pending?: boolean, voters_wanted?: number, version: string, outage?: string, damage?: string,
 *     alarms?: {member_id: string, condition: "CONDITION_REPAIRING" | "CONDITION_DISPUTED" | "CONDITION_STUCK"}[],
 *     backup?: {vacant?: boolean, unarchived_ms?: string, verified_ago_ms?: string,
 *         report?: Partial<Record<"node" | "archived_ms" | "archived_revision" | "full_copy_ms" | "verified_ms" | "problem", string>>},
 *     certificates?: {name: string, expires_s?: string, remaining_s?: string}[], certificate_files_invalid?: boolean,
 *     upgrade?: {release?: string, waits_for?: string}, catch_ups?: CatchUp[]}} Cluster
 * @typedef {{group?: number, member_id: string, member: string, phase: string, attempt?: number, stalled?: boolean, throttles?: boolean}
 *     & Partial<Record<"sender_id" | "sender" | "done_bytes" | "total_bytes" | "bytes_per_second" | "left_s" | "cause", string>>} CatchUp
 * @typedef {"writes" | "syncs"} Timed
 * @typedef {"clock_ms" | "applied_index" | "revision" | "compact_revision" | "free_bytes" | "connections" | "watchers" | "leases"
 *     | "reads" | "uptime_ms" | "cpu_us" | "memory_bytes"} Counted
 * @typedef {{cluster: Cluster, user?: string, low_space?: boolean, writes_refused?: boolean, disk_hangs?: boolean,
 *     links?: {member_id: string, round_trip_us?: number, delayed_permille?: number, silent?: boolean}[],
 *     groups?: {group?: number, writes?: string, used_bytes?: string}[]}
 *     & Partial<Record<Counted, string>> & Partial<Record<Timed, {count?: string, sum_us?: string}>>} Status
 * @typedef {{origin: string, stop: AbortController, feeds: Map<string, Feed>, id?: string, problem?: string,
 *     refusesToken?: boolean}} Link  `id` is that of the node
 * @typedef {{id: string, link: Link, recent: Status[], problem?: string}} Feed
 *     `recent` has the newest status first, and is empty while there is a problem
 */

const SILENCE_MS = 5000;
const RETRY_MS = 1000;
const GATHER_MS = 250; // messages of several nodes make one event
const REFUSED_RETRY_MS = 10000;
const TOKEN_USE_EVERY = 30; // messages; a simple token expires at a node where it is not used
const RECENT_MAX = 10;

/** @type {Map<string, Link>} */
const links = new Map();
const events = new EventTarget();
let gathering = 0;

/**
 * The leader's view if possible. It stays when no node answers.
 * @type {Cluster | undefined}
 */
export let cluster;

export const members = () => cluster?.members ?? [];
/**
 * The status of the link's own node.
 * @param {Link | undefined} link
 */
export const ownStatus = link => link?.feeds.get(link.id ?? "")?.recent[0];
/** The link of the node that gets calls comes first. */
export const liveLinks = () =>
    [...links.values()].filter(ownStatus).sort((a, b) => Number(b.origin === connection.origin) - Number(a.origin === connection.origin));
/** One for each member that answers. */
export function liveFeeds() {
    const all = liveLinks().flatMap(link => [...link.feeds.values()]).filter(feed => feed.recent.length > 0);
    return all.filter(feed => all.find(first => first.id === feed.id) === feed);
}
/** @param {string | undefined} id */
export const feedOf = id => liveLinks().map(link => link.feeds.get(id ?? "")).find(feed => feed?.recent.length);
/** @param {Member} member */
export const nameOf = member => member.name || member.peer;
/** @param {Member} member */
export const votes = member => member.role === "ROLE_VOTER" || member.role === "ROLE_JOINING";
/** The member that gets this page's calls. */
export const currentMember = () => members().find(member => member.id === links.get(connection.origin)?.id);
/** The user for whom that member takes this page. */
export const caller = () => ownStatus(links.get(connection.origin))?.user;
/** Has the page's own address left the cluster? */
export function isHomeRemoved() {
    const home = links.get(homeOrigin);
    return Boolean(home?.problem && home.id && !members().some(m => m.id === home.id || originOf(m.client ?? "") === home.origin));
}
/** Why no node answers; empty if one does, or may still. */
export const outage = () => [...links.values()].every(link => link.problem) ? links.get(homeOrigin)?.problem ?? "" : "";
/**
 * Why a member has no live feed; undefined if it has one, or is about to get one.
 * @param {Member} member
 * @returns {{problem?: string, refusesToken?: boolean} | undefined}
 */
export function failureOf(member) {
    const current = links.get(connection.origin), direct = links.get(originOf(member.client ?? ""));
    const forwarded = current?.feeds.get(member.id);
    if (feedOf(member.id) || !current) {
        return undefined;
    }
    const link = direct ?? current;
    return link.problem ? link : forwarded;
}
/**
 * The greatest value that a node reports.
 * @param {Counted} name
 */
export const greatest = name => Math.max(0, ...liveFeeds().map(feed => Number(feed.recent[0][name] ?? 0)));

/** The replicas that catch up. A node knows only those of its own groups, and the sender's report is the newest. */
export function catchUps() {
    /** @type {Map<string, CatchUp>} */
    const all = new Map();
    for (const feed of liveFeeds()) {
        for (const one of feed.recent[0].cluster.catch_ups ?? []) {
            const key = `${one.member_id}/${one.group}`;
            const known = all.get(key) ?? one;
            const throttles = known.throttles || one.throttles; // a sender that no longer leads does not know it
            all.set(key, {...one.sender_id === feed.id ? one : known, throttles});
        }
    }
    return [...all.values()];
}

/**
 * Call the listener after news from the nodes, until the signal ends.
 * @param {() => void} listener
 * @param {AbortSignal} [signal]
 */
export const onStatus = (listener, signal) => events.addEventListener("status", listener, {signal});

/**
 * @param {Link} link
 * @returns {Promise<string>} why the stream has ended
 */
async function listen(link) {
    const attempt = within(link.stop.signal);
    let timer = setTimeout(() => attempt.abort(), SILENCE_MS);
    let count = 0;
    link.refusesToken = false;
    // A browser has six HTTP/1.1 connections to a node for all its windows, and six more for requests without credentials.
    const credentials = location.protocol === "http:" && !link.problem ? "omit" : "include";
    try {
        /** @type {AsyncGenerator<{member_id: string, status?: Status, error?: string}>} */
        const reports = stream(link.origin, "cluster/member/watch", [{}], attempt.signal, credentials);
        for await (const {member_id: id, status, error} of reports) {
            if (link.feeds.size === 0) { // the first message is about the node itself
                if (link.origin !== homeOrigin && cluster && status?.cluster.header.cluster_id !== cluster.header.cluster_id) {
                    return "the node belongs to another cluster";
                }
                [link.id, link.problem] = [id, undefined];
            }
            const recent = status ? [status, ...link.feeds.get(id)?.recent ?? []].slice(0, RECENT_MAX) : [];
            link.feeds.set(id, {id, link, recent, problem: error?.replace(/^holdfast: the member/, "it")});
            takeNews(recent.length === 1);
            if (id !== link.id) {
                continue;
            }
            clearTimeout(timer);
            timer = setTimeout(() => attempt.abort(), SILENCE_MS);
            for (const known of link.feeds.keys()) {
                if (known !== id && !status?.cluster.members?.some(member => member.id === known)) {
                    link.feeds.delete(known);
                }
            }
            if (connection.token && ++count % TOKEN_USE_EVERY === 0) {
                call(link.origin, "cluster", {}, attempt.signal).catch(() => {});
            }
        }
        return "the node has closed the connection";
    } catch (error) {
        link.refusesToken = hasCode(error, Code.UNAUTHENTICATED);
        return message(error);
    } finally {
        clearTimeout(timer);
        attempt.abort();
    }
}

/** @param {string} origin */
async function addLink(origin) {
    /** @type {Link} */
    const link = {origin, stop: new AbortController(), feeds: new Map()};
    links.set(origin, link);
    for (;;) {
        const problem = await listen(link);
        if (link.stop.signal.aborted) {
            return;
        }
        link.problem = problem;
        link.feeds.clear();
        takeNews(false);
        await pause(link.refusesToken ? REFUSED_RETRY_MS : RETRY_MS, link.stop.signal);
        if (link.stop.signal.aborted) {
            return;
        }
    }
}

/** @param {string[]} origins */
function keepLinks(origins) {
    for (const link of links.values()) {
        if (!origins.includes(link.origin)) {
            link.stop.abort();
            links.delete(link.origin);
        }
    }
    origins.forEach(origin => links.has(origin) || addLink(origin));
}

const reachable = () => members().filter(member => mayConnect(member.client ?? ""));

/** The addresses of the members for which the node that gets calls cannot speak. */
function directOrigins() {
    const home = links.get(homeOrigin), current = links.get(connection.origin);
    const speaksForAll = current && ownStatus(current)?.cluster.leader_id;
    return reachable()
        .filter(member => !speaksForAll || current.feeds.get(member.id)?.problem)
        .filter(member => home?.problem || member.id !== home?.id)
        .map(member => originOf(member.client ?? ""));
}

/**
 * A later term counts most, then being the leader, then knowing one.
 * @param {Feed} feed
 */
function rank({recent: [{cluster: view}]}) {
    return Number(view.header.raft_term ?? 0) * 4 + (view.from_leader ? 2 : 0) + (view.leader_id ? 1 : 0);
}

/** @param {boolean} urgent */
function takeNews(urgent) {
    cluster = liveFeeds().sort((a, b) => rank(b) - rank(a))[0]?.recent[0].cluster ?? cluster;
    const led = liveLinks().filter(link => ownStatus(link)?.cluster.leader_id);
    const usable = (led.length ? led : liveLinks()).map(link => link.origin);
    if (usable.length && !usable.includes(connection.origin)) {
        useNode(usable[0]);
    }
    keepLinks(cluster ? [homeOrigin, connection.origin, ...directOrigins()] : firstOrigins);
    connection.others = [...usable, ...links.keys(), ...firstOrigins, ...reachable().map(member => originOf(member.client ?? ""))];
    if (outage() && [...links.values()].some(link => link.refusesToken)) {
        connection.onLoginNeeded();
    }
    if (urgent || !gathering) {
        clearTimeout(gathering);
        gathering = setTimeout(() => {
            gathering = 0;
            events.dispatchEvent(new Event("status"));
        }, urgent ? 0 : GATHER_MS);
    }
}

/**
 * Start or stop listening to the nodes.
 * @param {boolean} on
 */
export function setListening(on) {
    if (on !== links.size > 0) {
        keepLinks(on ? [homeOrigin] : []);
    }
}
