# SPDX-License-Identifier: Apache-2.0
"""
Three nodes of the released holdfast 0.5.0, with partitions and users, are upgraded one after the other. A client that has
logged in before writes, renews its lease and watches at every node all the while. It never logs in again, and misses no event.
"""
from __future__ import annotations

import itertools
import threading
import unittest

import contents
from harness import acknowledged, cluster as e2e, released, rpc, secured, watching, web
from harness.rpc import grpc
from harness.users import DENIED, User, basic, password, refusal

PREFIXES = ("ann/a", "ann/z")  # in two partitions
WRITES_PER_STEP = 6  # of each writer
PAUSE_S = 0.01
TRANSIENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED)


class Rotation(acknowledged.Route):
    def __init__(self, client: Client) -> None:
        super().__init__(None)
        self.users, self.failed = itertools.cycle(client.users), client.note

    def client(self) -> User:
        return next(self.users)


class Renewing(acknowledged.Writer):
    """Overwrites one key with a lease, and renews the lease after each put."""

    def __init__(self, client: Client, prefix: str, lease: int) -> None:
        super().__init__(Rotation(client), 0, prefix, len(PREFIXES) * PAUSE_S, keys=1)
        self.lease = lease

    def send(self, user: User, write: acknowledged.Write):
        put = user.channel.unary_unary("/etcdserverpb.KV/Put", response_deserializer=user.rpc.PutResponse.FromString)
        request = user.rpc.PutRequest(key=write.keys[0], value=write.value, lease=self.lease)
        response = put(request.SerializeToString(), timeout=5, metadata=user.metadata)
        # One request and one answer. Read as a stream, a call to a stopping node can hang in gRPC 1.51 beyond its timeout.
        renew = user.channel.unary_unary("/etcdserverpb.Lease/LeaseKeepAlive")
        try:
            renew(user.rpc.LeaseKeepAliveRequest(ID=self.lease).SerializeToString(), timeout=5, metadata=user.metadata)
        except grpc.RpcError as error:
            self.route.failed(error)
        return response


class Client:
    """Uses one token at all nodes. A watcher whose stream ends resumes after its last event."""

    def __init__(self, cluster: e2e.Cluster, token: str, lease: int, revision: int) -> None:
        self.users = [User(node.client_address, token) for node in cluster]
        self.stop = threading.Event()
        self.problems: list[str] = []
        self.seen: list[list[tuple[int, bytes, int]]] = [[] for _ in self.users]
        self.streams: dict[int, watching.Stream] = {}
        for user in self.users:
            user.channel.subscribe(lambda state: None, try_to_connect=True)  # so that it dials a restarted node
        self.writers = [Renewing(self, prefix, lease) for prefix in PREFIXES]
        self.threads = [threading.Thread(target=self.watch, args=(at, revision), daemon=True) for at in range(len(self.users))]
        for thread in self.writers + self.threads:
            thread.start()

    def note(self, error: grpc.RpcError | None) -> None:
        if error is not None and error.code() not in TRANSIENT:
            self.problems.append(f"{error.code()}: {error.details()}")

    def watch(self, at: int, revision: int) -> None:
        user, seen = self.users[at], self.seen[at]
        while not self.stop.wait(PAUSE_S):
            stream = self.streams[at] = watching.Stream(user, user.metadata)
            stream.send_create("ann/", rpc.prefix_end(b"ann/"), start_revision=(seen[-1][0] if seen else revision) + 1)
            for response in iter(stream.responses.get, None):
                if response.canceled:
                    self.problems.append(f"a watcher was cancelled: {response.cancel_reason}")
                seen += [(event.kv.mod_revision, event.kv.key, event.kv.version) for event in response.events]
            stream.half_close()
            self.note(stream.error)

    def goes_on(self, what: str) -> None:
        """More writes succeed, and every watcher gets them."""
        goals = {writer: len(writer.acknowledged) + WRITES_PER_STEP for writer in self.writers}
        e2e.wait_until(lambda: self.problems or all(len(w.acknowledged) >= goal for w, goal in goals.items()), f"writes go on: {what}")
        newest = max(writer.revision() for writer in self.writers)
        e2e.wait_until(lambda: self.problems or all(s and s[-1][0] >= newest for s in self.seen), f"watchers go on: {what}")
        assert not self.problems, f"{what}: {self.problems[:3]}"

    def end(self) -> None:
        self.stop.set()
        for writer in self.writers:
            writer.end()

        def all_ended() -> bool:
            for stream in list(self.streams.values()):  # a watcher may just have opened another one
                stream.close()
            return not any(thread.is_alive() for thread in self.threads)
        e2e.wait_until(all_ended, "the clients end")
        for user in self.users:
            user.close()


class From0_5(unittest.TestCase):
    def setUp(self) -> None:
        self.old = str(released.programs(released.V0_5) / "holdfastd")
        self.cluster = e2e.Cluster(3, extra="auth = { bcrypt_cost = 4; token_ttl_s = 3600; };\n" + contents.PARTITIONS)
        self.addCleanup(self.cluster.close)
        for node in self.cluster:
            node.program = self.old
        self.cluster.start()
        self.root = self.enterContext(User(self.cluster["n1"].client_address)).enable()
        self.root.add("ann")
        self.root.add("bob")

    def exchange(self, node: e2e.Node, program: str) -> None:
        self.assertEqual(node.terminate(), 0)
        node.program = program
        node.start()
        node.wait_healthy()

    def level(self, node: e2e.Node) -> int:
        lines = web.ask(node.client_address, "GET", "/metrics", headers=basic("root")).text.splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith("holdfast_feature_level "))

    def log_ins_count_everywhere(self) -> None:
        for first in self.cluster:
            token = self.enterContext(User(first.client_address)).log_in("bob").token
            for node in self.cluster:
                with User(node.client_address, token) as bob:
                    lease = bob.ask("Lease", "LeaseGrant", TTL=600).ID
                    bob.put("bob/k", "v", lease=lease)
                    bob.ask("Lease", "LeaseRevoke", ID=lease)
                    self.assertEqual((bob.range("bob/k").count, refusal(bob.range, "ann/a")), (0, DENIED))

    def split(self, node: e2e.Node, key: str) -> None:
        """All founders of the new group must begin it alike, or `check` finds that they differ."""
        for words in ["partition", "split", key], ["check"]:
            secured.must(e2e.HOLDFASTCTL, "-e", node.client_address, "--user", f"root:{password('root')}", "--timeout", "50s", *words)

    def upgrade(self, client: Client) -> None:
        n1, n2, n3 = self.cluster
        client.goes_on("three nodes of the old version")
        for node, program in ((n1, e2e.HOLDFASTD), (n2, e2e.HOLDFASTD), (n1, self.old)):
            self.exchange(node, program)
            client.goes_on(f"{node.name} runs {program}")
            self.log_ins_count_everywhere()
        self.split(n2, "ann/b")
        self.assertEqual(self.level(n2), 4)
        for node in (n1, n3, n2):
            node.write_config(extra="membership = { finish_upgrade_after_s = 0; };")
            self.exchange(node, e2e.HOLDFASTD)
            client.goes_on(f"{node.name} is upgraded")
        e2e.wait_until(lambda: all(self.level(node) == 5 for node in self.cluster), "feature level 5")
        self.log_ins_count_everywhere()
        self.exchange(n1, e2e.HOLDFASTD)  # it forgets the tokens that it has seen
        self.split(n1, "ann/x")
        client.goes_on("feature level 5")

    def test_a_client_goes_on_with_its_token(self) -> None:
        ann = self.enterContext(User(self.cluster["n2"].client_address)).log_in("ann")
        granted = ann.ask("Lease", "LeaseGrant", TTL=3600)
        client = Client(self.cluster, ann.token, granted.ID, ann.range("ann/").header.revision)
        try:
            self.upgrade(client)
            written = {write.header.revision for writer in client.writers for write in writer.acknowledged}
            client.goes_on("at the end")
        finally:
            client.end()
        for writer in client.writers:
            writer.check(ann)
        for seen in client.seen:
            self.assertLessEqual(written, {revision for revision, _, _ in seen})
            self.assertEqual(seen, sorted(set(seen)))
            for writer in client.writers:
                versions = [version for _, key, version in seen if key in writer.writes]
                self.assertEqual(versions, list(range(1, len(versions) + 1)))
        self.cluster.check_logs()


if __name__ == "__main__":
    e2e.main()
