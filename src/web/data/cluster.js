// SPDX-License-Identifier: Apache-2.0
// The live state of the cluster. Each node sends its status every second (WatchStatus in src/api/proto/holdfast.proto).

import {message} from "../lib/format.js";
import {pause, within} from "../lib/time.js";
import {call, Code, connection, hasCode, stream, useNode} from "./api.js";
import {firstOrigins, originOf} from "./reach.js";

/**
 * @typedef {{id: string, name?: string, peer: string, client?: string, role: string, leader?: boolean, alive?: boolean,
 *     silent_ms?: string, match_index?: string, lag_entries?: string, caught_up?: boolean, version?: string, draining?: boolean,
 *     zone?: string}} Member
 * @typedef {{header: {cluster_id?: string, member_id: string, raft_term?: string}, cluster: string, members?: Member[],
 *     wish?: {voters?: number, heal_after_s?: number, remove_after_s?: number, paused?: boolean},
 *     leader_id?: string, from_leader?: boolean, zones?: {name: string, needed_by?: string}[],
 *     autopilot?: {action?: "WAIT" | "CHANGE", reason?: string, last_change?: string, last_change_ago_ms?: string},
 *     change_pending?: boolean, voters_wanted?: number, version: string, outage?: string, damage?: string,
 *     alarms?: {member_id: string, condition: "CONDITION_REPAIRING" | "CONDITION_DISPUTED" | "CONDITION_STUCK"}[],
 *     backup?: {vacant?: boolean, unarchived_ms?: string, verified_ago_ms?: string,
 *         report?: Partial<Record<"node" | "archived_ms" | "archived_revision" | "full_copy_ms" | "verified_ms" | "problem", string>>},
 *     certificates?: {name: string, expires_s?: string, remaining_s?: string}[], certificate_files_invalid?: boolean,
 *     upgrade?: {release?: string, waits_for?: string}}} Cluster
 * @typedef {"writes" | "ranges" | "syncs" | "stage_disk" | "stage_commit" | "stage_apply"} Timed
 * @typedef {"clock_ms" | "applied_index" | "revision" | "compact_revision" | "free_bytes" | "connections" | "watchers" | "leases"
 *     | "reads"} Counted
 * @typedef {{cluster: Cluster, user?: string, low_space?: boolean, disk_hangs?: boolean,
 *     groups?: {group?: number, writes?: string, used_bytes?: string}[]}
 *     & Partial<Record<Counted, string>> & Partial<Record<Timed, {count?: string, sum_us?: string}>>} Status
 * @typedef {{origin: string, stop: AbortController, recent: Status[], id?: string, problem?: string, silent?: boolean,
 *     refusesToken?: boolean}} Feed  `recent` has the newest status first, and is empty while the node does not answer
 */

const SILENCE_MS = 5000;
const RETRY_MS = 1000;
const GATHER_MS = 250; // messages of several nodes make one event
const REFUSED_RETRY_MS = 10000;
const TOKEN_USE_EVERY = 30; // messages; a simple token expires at a node where it is not used
const RECENT_MAX = 10;

/** @type {Map<string, Feed>} */
const feeds = new Map();
const events = new EventTarget();
let gathering = 0;

/**
 * The leader's view if possible. It stays when no node answers.
 * @type {Cluster | undefined}
 */
export let cluster;

export const members = () => cluster?.members ?? [];
export const liveFeeds = () => [...feeds.values()].filter(feed => feed.recent.length > 0);
/** @param {string | undefined} id */
export const feedOf = id => liveFeeds().find(feed => feed.id === id);
/** @param {Member} member */
export const nameOf = member => member.name || member.peer;
/** @param {Member} member */
export const votes = member => member.role === "ROLE_VOTER" || member.role === "ROLE_JOINING";
/** The member that gets this page's calls. */
export const currentMember = () => members().find(member => member.id === feeds.get(connection.origin)?.id);
/** The user for whom that member takes this page. */
export const caller = () => feeds.get(connection.origin)?.recent[0]?.user;
/** Has the page's own address left the cluster? */
export function isHomeRemoved() {
    const home = feeds.get(location.origin);
    return Boolean(home?.problem && home.id && !members().some(m => m.id === home.id || originOf(m.client ?? "") === home.origin));
}
/** Why no node answers; empty if one does, or may still. */
export const outage = () => [...feeds.values()].every(feed => feed.problem) ? feeds.get(location.origin)?.problem ?? "" : "";
/**
 * The feed of a member, if it has failed.
 * @param {Member} member
 */
export const failedFeedOf = member =>
    [...feeds.values()].find(feed => feed.problem && (feed.id === member.id || feed.origin === originOf(member.client ?? "")));
/**
 * The greatest value that a node reports.
 * @param {Counted} name
 */
export const greatest = name => Math.max(0, ...liveFeeds().map(feed => Number(feed.recent[0][name] ?? 0)));

/**
 * Call the listener after news from the nodes, until the signal ends.
 * @param {() => void} listener
 * @param {AbortSignal} [signal]
 */
export const onStatus = (listener, signal) => events.addEventListener("status", listener, {signal});

/** @param {Feed} feed */
async function listen(feed) {
    // A browser has six HTTP/1.1 connections to a node for all its windows, and six more for requests without credentials.
    const credentials = location.protocol === "http:" && !feed.problem ? "omit" : "include";
    const attempt = within(feed.stop.signal);
    let timer = setTimeout(() => attempt.abort(), SILENCE_MS);
    let count = 0;
    feed.refusesToken = false;
    try {
        for await (const status of stream(feed.origin, "cluster/status", [{}], attempt.signal, credentials)) {
            clearTimeout(timer);
            timer = setTimeout(() => attempt.abort(), SILENCE_MS);
            if (feed.origin !== location.origin && cluster && status.cluster.header.cluster_id !== cluster.header.cluster_id) {
                return "the node belongs to another cluster";
            }
            feed.recent = [status, ...feed.recent].slice(0, RECENT_MAX);
            feed.id = status.cluster.header.member_id;
            feed.problem = undefined;
            takeNews(feed.recent.length === 1);
            if (connection.token && ++count % TOKEN_USE_EVERY === 0) {
                call(feed.origin, "cluster", {}, attempt.signal).catch(() => {});
            }
        }
        return "the node has closed the connection";
    } catch (error) {
        feed.refusesToken = hasCode(error, Code.UNAUTHENTICATED);
        feed.silent = hasCode(error, Code.NO_ANSWER);
        return message(error);
    } finally {
        clearTimeout(timer);
        attempt.abort();
    }
}

/** @param {string} origin */
async function addFeed(origin) {
    /** @type {Feed} */
    const feed = {origin, stop: new AbortController(), recent: []};
    feeds.set(origin, feed);
    for (;;) {
        const problem = await listen(feed);
        if (feed.stop.signal.aborted) {
            return;
        }
        feed.problem = problem;
        feed.recent = [];
        takeNews(false);
        await pause(feed.refusesToken ? REFUSED_RETRY_MS : RETRY_MS, feed.stop.signal);
    }
}

/** @param {string[]} origins */
function keepFeeds(origins) {
    for (const feed of feeds.values()) {
        if (!origins.includes(feed.origin)) {
            feed.stop.abort();
            feeds.delete(feed.origin);
        }
    }
    origins.forEach(origin => feeds.has(origin) || addFeed(origin));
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
    const home = feeds.get(location.origin);
    const others = members().filter(member => home?.problem || member.id !== home?.id).map(member => originOf(member.client ?? ""));
    keepFeeds(cluster ? [location.origin, ...others.filter(Boolean)] : firstOrigins);

    const led = liveFeeds().filter(feed => feed.recent[0].cluster.leader_id);
    const usable = (led.length ? led : liveFeeds()).map(feed => feed.origin);
    connection.others = [...usable, ...feeds.keys()];
    if (usable.length && !usable.includes(connection.origin)) {
        useNode(usable[0]);
    }
    if (outage() && [...feeds.values()].some(feed => feed.refusesToken)) {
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
    if (on !== feeds.size > 0) {
        keepFeeds(on ? [location.origin] : []);
    }
}
