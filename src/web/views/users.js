// SPDX-License-Identifier: Apache-2.0
// #/users?find=&skip=&roles=: users and roles, with their actions. A user without the role root sees only the own ones.

import {read, write} from "../data/api.js";
import {loader} from "../data/loader.js";
import {isRoot, mayManage, rangeOf, user} from "../data/session.js";
import {END, fromText, parseKey, prefixEnd, showKey, showName} from "../lib/bytes.js";
import {h, input} from "../lib/dom.js";
import {count, message} from "../lib/format.js";
import {asArgument, commandButton} from "../parts/commands.js";
import {confirmAction} from "../parts/dialog.js";
import {finder, isFound, paging} from "../parts/paging.js";
import {action, button, card, checkbox, empty, field, heading, quiet, select, table, whenLoaded} from "../parts/widgets.js";

/** @typedef {import("../data/session.js").Permission} Permission */
/** @typedef {{name: string, roles?: string[]}} User */
/** @typedef {{name: string, perm?: Permission[]}} Role */
/** @typedef {(path: string, request: object, notice: string) => Promise<string>} Change  a call below auth/ */

const RELOAD_MS = 10000;
const RIGHTS = {READ: "read", WRITE: "write", READWRITE: "read and write"};
const BUILT_IN = new Map([["root", "has all permissions"], ["holdfast-backup", "may read all keys and make backups"]]);

const passwordFields = () => [["Password", "new-password"], ["Confirm password", "repeated"]].map(([label, id]) =>
    field(label, "input", {id, type: "password", autocomplete: "new-password", required: true}));

function typedPassword() {
    if (input("new-password").value !== input("repeated").value) {
        throw new Error("The passwords do not match.");
    }
    return input("new-password").value;
}

/** @param {Change} change */
function addUser(change) {
    let certified = false;
    const fields = (/** @type {() => void} */ draw) => [
        field("Name", "input", {id: "name", required: true}),
        checkbox("Logs in only with a client certificate", {id: "certified", onchange() {
            certified = input("certified").checked;
            draw();
        }}),
        ...certified ? [] : passwordFields(),
    ];
    confirmAction({title: "Add a user?", text: "A new user has no roles.", verb: "Add", fields}, () => change("user/add",
        {name: input("name").value, ...certified ? {options: {no_password: true}} : {password: typedPassword()}}, "Added the user."));
}

/** @param {Change} change */
function addRole(change) {
    const fields = () => field("Name", "input", {id: "name", required: true});
    confirmAction({title: "Add a role?", text: "Afterwards, give it permissions and grant it to users.", verb: "Add", fields},
        () => change("role/add", {name: input("name").value}, "Added the role."));
}

/**
 * @param {string} name  of the role
 * @param {Change} change
 */
function grantPermission(name, change) {
    let extent = "Prefix";
    const fields = (/** @type {() => void} */ draw) => [
        select("Permission", {id: "right"}, Object.entries(RIGHTS)),
        select("For", {id: "extent", onchange() {
            extent = input("extent").value;
            draw();
        }}, [["Prefix", "keys with a prefix"], ["Key", "one key"], ["First key", "a range of keys"], ["", "all keys"]]),
        extent && field(extent, "input.mono", {id: "from", required: true}),
        extent === "First key" && field("First key after the range", "input.mono", {id: "to", placeholder: "no end"}),
    ];
    const text = "This takes effect immediately for all users with this role.";
    confirmAction({title: `Grant a permission to ${showName(name)}?`, text, verb: "Grant", fields}, () => {
        const from = extent && parseKey(input("from").value);
        const to = extent === "Key" ? "" : extent === "First key" ? parseKey(input("to").value) || END : prefixEnd(from);
        const perm = {permType: input("right").value, key: btoa(from || "\0"), range_end: btoa(to === END ? "\0" : to)};
        return change("role/grant", {name, perm}, "Granted the permission.");
    });
}

/** @param {Permission} permission */
function permissionText(permission) {
    const {from, to} = rangeOf(permission);
    const keys = !permission.range_end ? `the key ${showKey(from || "\0")}` :
        to === END ? from ? `from ${showKey(from)} on` : "all keys" :
            to === prefixEnd(from) ? `the prefix ${showKey(from)}` : `from ${showKey(from) || "the start"} up to ${showKey(to)}`;
    return `${RIGHTS[permission.permType ?? "READ"]}: ${keys}`;
}

/**
 * A role of a user, or a permission of a role.
 * @param {string} text
 * @param {string} owner
 * @param {() => Promise<string>} revoke
 */
function granted(text, owner, revoke) {
    const label = `Revoke "${text}" from ${owner}`;
    const question = {title: `${label}?`, text: "Requests and watches that depend on it fail immediately.", verb: "Revoke", danger: true};
    return h("li", {"data-key": text}, h("span", {}, text), mayManage() && button("×", () => confirmAction(question, revoke), {label}));
}

/** @param {Node[]} items */
const chips = items => items.length ? h("ul.chips", {}, items) : quiet("none");

/**
 * @param {User} one
 * @param {string[]} allRoles
 * @param {Change} change
 */
function userRow({name, roles = []}, allRoles, change) {
    const shown = showName(name);
    const others = [...allRoles.filter(role => role !== "root"), "root"].filter(role => !roles.includes(role));
    const text = name === user() ? "This is your own user. You will be logged out." : "This user is logged out everywhere.";
    const grant = () => confirmAction({title: `Grant a role to ${shown}?`, text: "This takes effect immediately.", verb: "Grant",
        fields: () => select("Role", {id: "role"}, others.map(role => [role, showName(role)]))},
    () => change("user/grant", {user: name, role: input("role").value}, "Granted the role."));
    const password = () => confirmAction({title: `Change the password of ${shown}?`, text, verb: "Change", fields: passwordFields},
        () => change("user/changepw", {name, password: typedPassword()}, "Changed the password."));
    const remove = () => confirmAction({title: `Delete the user ${shown}?`, text, verb: "Delete", danger: true},
        () => change("user/delete", {name}, `Deleted ${shown}.`));
    const actions = h("div.actions", {}, others.length > 0 && action("Grant role", shown, grant), action("Password", shown, password),
        action("Delete", `user ${shown}`, remove));
    const items = roles.map(role => granted(showName(role), shown, () => change("user/revoke", {name, role}, "Revoked the role.")));
    return {key: name, cells: [shown, chips(items), ...mayManage() ? [actions] : []]};
}

/**
 * @param {Role} one
 * @param {Change} change
 */
function roleRow({name, perm = []}, change) {
    const shown = showName(name);
    const remove = () => confirmAction({title: `Delete the role ${shown}?`, text: "It is revoked from all users.", verb: "Delete",
        danger: true},
        () => change("role/delete", {role: name}, `Deleted ${shown}.`));
    const actions = h("div.actions", {}, name !== "root" && action("Grant permission", shown, () => grantPermission(name, change)),
        action("Delete", `role ${shown}`, remove));
    const items = (name === "root" ? [] : perm).map(one => granted(permissionText(one), shown,
        () => change("role/revoke", {role: name, key: one.key, range_end: one.range_end}, "Revoked the permission.")));
    const builtIn = BUILT_IN.has(name) ? [h("li", {}, BUILT_IN.get(name))] : [];
    return {key: name, cells: [shown, chips([...builtIn, ...items]), ...mayManage() ? [actions] : []]};
}

function commands() {
    return isRoot() ? [
        {title: "Users", path: "/v3/auth/user/list", body: {}, words: ["user", "list"]},
        {title: "Roles", path: "/v3/auth/role/list", body: {}, words: ["role", "list"]},
    ] : [{title: "Your roles", path: "/v3/auth/user/get", body: {name: user()}, words: ["user", "get", ...asArgument(fromText(user()))]}];
}

/**
 * Another client may delete a user or role after it was listed.
 * @param {unknown} error
 */
const unlessDeleted = error => message(error).includes("not found") ? {} : Promise.reject(error);

/** @type {import("../main.js").View} */
export function users({parameters, signal, draw}) {
    const [userPages, rolePages] = [paging(parameters), paging(parameters, "roles")];
    const get = (/** @type {string} */ path, request = {}) => read(`auth/${path}`, request, signal).catch(unlessDeleted);
    const found = (/** @type {string[]} */ names = []) => names.filter(name => isFound(parameters, showName(name)));
    const loaded = loader(signal, draw, async () => {
        const {enabled} = await get("status");
        const {roles: allRoles = []} = await (isRoot() ? get("role/list") : get("user/get", {name: user()}));
        const [userNames, roleNames] = [found(isRoot() ? (await get("user/list")).users : [user()]), found(allRoles)];
        return {
            enabled, allRoles, userCount: userNames.length, roleCount: roleNames.length,
            shownUsers: await Promise.all(userPages.cut(userNames).map(async name => ({name, ...await get("user/get", {name})}))),
            shownRoles: await Promise.all(rolePages.cut(roleNames).map(async name => ({name, ...await get("role/get", {role: name})}))),
        };
    }, RELOAD_MS);
    /** @type {Change} */
    const change = (path, request, notice) => write(`auth/${path}`, request).then(() => notice).finally(() => void loaded.reload());
    const columns = (/** @type {string[]} */ titles) => mayManage() ? [...titles, ">Actions"] : titles;

    return () => [
        heading("Users and roles", commandButton(commands),
            mayManage() && [button("Add role", () => addRole(change)), button("Add user", () => addUser(change), {kind: "primary"})]),
        finder("User or role", parameters),
        whenLoaded(loaded, ({enabled, allRoles, userCount, roleCount, shownUsers, shownRoles}) => [
            !enabled && h("p.note", {}, "Authentication is off, so every client has full access. ",
                "To enable it, grant the root role to a user named root, and run ", h("code", {}, "holdfastctl auth enable"), "."),
            !isRoot() && h("p.quiet", {}, "Other users, and all changes, require the root role."),
            userCount + roleCount === 0 && empty("No users or roles."),
            userCount > 0 && card("users", count(userCount, "user"), null,
                table("Users", columns(["User", "Roles"]), shownUsers.map(one => userRow(one, allRoles, change))),
                userPages.links(userCount)),
            roleCount > 0 && card("roles", count(roleCount, "role"), null,
                table("Roles", columns(["Role", "Permissions"]), shownRoles.map(one => roleRow(one, change))), rolePages.links(roleCount)),
        ]),
    ];
}
