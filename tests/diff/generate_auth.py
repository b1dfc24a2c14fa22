# SPDX-License-Identifier: Apache-2.0
"""
generate_auth.py: the operations of generate.py by several users, among random changes of users, roles and permissions.

An operation names a user, and each side sends the token of that user's last log-in. That token may have ended since, by a
new password, a deletion, or AuthDisable. Only root always logs in again at once, because the run itself needs its token.
"""
from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from generate import Generator
from ops import METHODS, Op

if TYPE_CHECKING:
    from sides import Answer

USERS = ["ann", "bob", "a/b", "zoë"]
ROLES = ["dev", "ops", "ops/2", "prüfer"]
PASSWORDS = ["secret", "other", "pass wörd:"]
# These calls can end a watch in holdfast, and never in etcd: see the known difference "auth-watch".
END_WATCHES = ("AuthEnable", "AuthDisable", "UserDelete", "UserChangePassword", "UserRevokeRole", "RoleDelete",
               "RoleGrantPermission", "RoleRevokePermission")


class AuthGenerator(Generator):
    def __init__(self, seed: int, families: Iterable[str], gaps: bool = False) -> None:
        super().__init__(seed, families, gaps)
        self.enabled = False
        self.passwords: dict[str, str] = {}
        self.logged_in: set[str] = set()
        self.granted: list[tuple[str, bytes, bytes]] = []  # role, key, range_end
        self.ends: defaultdict[tuple[str, bytes], set[bytes]] = defaultdict(set)  # all that a role ever had for a key
        self.planned: deque[Op] = deque()
        self.table += [(45, self.user_call), (45, self.role_call), (25, self.log_in), (20, self.switch)]
        if "watch" in self.families:
            self.table += [(30, self.watch_open), (30, self.watch_create)]
        self.weights = [weight for weight, _ in self.table]
        self.planned += [self.call("AuthEnable"), self.call("UserAdd", name="root", password="secret"), self.call("AuthEnable"),
                         self.call("UserGrantRole", user="root", role="root")]
        for user, role in zip(USERS, ROLES):
            self.planned += [self.call("UserAdd", name=user, password="secret"), self.call("RoleAdd", name=role),
                             self.call("UserGrantRole", user=user, role=role), *(self.permit(role) for _ in range(2))]

    def next(self) -> Op:
        if not self.planned:
            op = self.drawn()
            if op.kind in END_WATCHES:
                self.planned += [Op("watch.close", 0, detail={"slot": slot, "check": True}) for slot in sorted(self.streams)]
            if op.kind == "watch.create":  # to catch up with history, watches.py needs the right to read all keys
                op.request.create_request.start_revision, op.detail["lives"] = 0, True
            if self.enabled and op.kind != "Authenticate":
                op.user = "root" if "body" in op.detail else self.caller(80 if op.kind.startswith(("Auth", "User", "Role")) else 15)
            if op.kind == "RoleGrantPermission" and len(self.ends[op.request.name, op.request.perm.key]) > 1:  # see "auth-again"
                perm = op.request.perm
                self.planned.append(self.call("RoleRevokePermission", role=op.request.name, key=perm.key, range_end=perm.range_end))
                self.planned[-1].user = op.user
            self.planned.append(op)
        return self.planned.popleft()

    def learn(self, op: Op, answer: Answer | None) -> None:
        super().learn(op, answer)
        if answer is None or answer.code not in (0, 200):
            return
        request = op.request
        if op.kind in ("UserAdd", "UserChangePassword"):
            self.passwords[request.name] = request.password
        if op.kind in ("UserDelete", "UserChangePassword"):
            self.logged_in.discard(request.name)
        elif op.kind == "Authenticate":
            self.logged_in.add(request.name)
        elif op.kind == "RoleGrantPermission":
            self.granted = [*self.granted[-30:], (request.name, request.perm.key, request.perm.range_end)]
            self.ends[request.name, request.perm.key].add(request.perm.range_end)
        elif op.kind == "AuthDisable":
            self.enabled, self.logged_in = False, set()
        elif op.kind == "AuthEnable":
            self.enabled = True
        if op.kind in ("AuthEnable", "UserChangePassword") and self.enabled and "root" not in self.logged_in:
            self.planned.appendleft(self.call("Authenticate", name="root", password=self.passwords["root"]))

    def span(self) -> tuple[bytes, bytes]:
        """No range without keys: see the known difference "auth-empty"."""
        key, range_end = super().span()
        return (key, b"") if b"\0" != range_end <= key else (key, range_end)

    def ops(self, count: int, depth: int, keys: set[bytes]) -> list[Any]:
        """Likewise for a deletion in a transaction, which may have got another first key."""
        made = super().ops(count, depth, keys)
        for deletion in (op.request_delete_range for op in made):
            if b"\0" < deletion.range_end <= deletion.key:
                deletion.range_end = b""
        return made

    def caller(self, root_percent: int) -> str | None:
        if self.chance(root_percent):
            return "root"
        if self.chance(10):
            return self.draw.choice([None, None, "stranger", *USERS])
        return self.draw.choice(sorted(self.logged_in - {"root"}) or ["root"])

    def call(self, kind: str, **fields: Any) -> Op:
        return Op(kind, self.node(), METHODS[kind].request(**fields))

    def name(self, usual: list[str]) -> str:
        return self.draw.choice(["", "root"] if self.chance(8) else usual)

    def switch(self) -> Op | None:
        if self.enabled:
            return self.call(self.draw.choice(("AuthEnable", "AuthDisable"))) if self.chance(12) else None
        return self.draw.choice((self.call("AuthEnable"), self.call("AuthEnable"), self.call("AuthEnable"), self.call("AuthDisable"),
                                 self.call("UserAdd", name="root", password="secret"),
                                 self.call("UserGrantRole", user="root", role="root")))

    def log_in(self) -> Op:
        name = self.name(USERS)
        password = self.draw.choice([*PASSWORDS, ""]) if self.chance(20) else self.passwords.get(name, "")
        return self.call("Authenticate", name=name, password=password)

    def user_call(self) -> Op:
        name, role, password = self.name(USERS), self.name(ROLES), self.draw.choice(PASSWORDS)
        changed = USERS[0] if name == USERS[-1] else name  # the last one may have no password: see "auth-first-password"
        return self.draw.choices((
            self.call("UserAdd", name=name, password=password), self.call("UserAdd", name=USERS[-1], options={"no_password": True}),
            self.call("UserDelete", name=name), self.call("UserChangePassword", name=changed, password=password),
            self.call("UserGrantRole", user=name, role=role), self.call("UserRevokeRole", name=name, role=role),
            self.call("UserGet", name=name), self.call("UserList")), (20, 3, 5, 5, 25, 14, 22, 6))[0]

    def permit(self, role: str) -> Op:
        key, range_end = super().span()
        key = key or (b"\0" if range_end else b"")  # etcd sorts an empty first key after all others
        if self.granted and self.chance(30):  # the same range again, or one that continues it
            _, before, end = self.draw.choice(self.granted)
            key, range_end = (end, range_end) if end and self.chance(60) else (before, end)
        return self.call("RoleGrantPermission", name=role, perm={"permType": self.draw.randrange(3), "key": key, "range_end": range_end})

    def role_call(self) -> Op:
        role = self.name(ROLES)
        owner, key, range_end = self.draw.choice(self.granted) if self.granted and self.chance(85) else (role, *self.span())
        return self.draw.choices((
            self.call("RoleAdd", name=role), self.call("RoleDelete", role=role), self.permit(role),
            self.call("RoleRevokePermission", role=owner, key=key, range_end=range_end),
            self.call("RoleGet", role=role), self.call("RoleList")), (14, 3, 40, 15, 23, 5))[0]
