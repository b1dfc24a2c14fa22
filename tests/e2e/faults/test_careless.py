# SPDX-License-Identifier: Apache-2.0
"""
A careless operator restores, recovers, wipes, clones and restarts nodes in random order, while clients write and watch.

 1. Two nodes that run at the same time never take turns acknowledging writes for different clusters.
 2. A revision never has two meanings. Each new cluster begins above all revisions that clients have seen, and a watcher
    that resumes at a newer cluster is told to resync.
 3. A cluster never loses a write that it has acknowledged, whichever clones have run.

A seed chooses the actions, but not their timing. Every fourth cluster has partitions. CARELESS_SEEDS=1-200 runs others.
"""
import collections
import contextlib
import http.client
import json
import os
import random
import threading
import time
import unittest

from harness import clones, cluster as e2e, groups, web

ACTIONS = 9
# The operator acts again when clients have done this much at each running node. A failed write counts for one.
ROUND_PROGRESS, ACK_PROGRESS = 100, 10
PAUSE_S, PATIENCE_S = 0.025, 0.5
FAILURES = (OSError, http.client.HTTPException)
EVERYTHING = {"key": web.b64("\0"), "range_end": web.b64("\0")}

Ack = collections.namedtuple("Ack", "began ended process cluster revision key")


def call(node, path, message, timeout_s=PATIENCE_S):
    """The response, or None if the node does not serve."""
    with contextlib.suppress(*FAILURES):
        answer = web.ask(node.client_address, "POST", path, json.dumps(message), timeout_s=timeout_s)
        return answer.json if answer.status == 200 else None
    return None


class Writer(threading.Thread):
    """Writes new keys at one node."""

    def __init__(self, node, acks):
        super().__init__(daemon=True)
        self.node, self.acks = node, acks
        self.progress = 0
        self.stopping = threading.Event()

    def run(self):
        count = 0
        while not self.stopping.wait(PAUSE_S):
            count += 1
            key, process, began = f"{'amz'[count % 3]}/{self.node.name}/{count}", self.node.process, time.monotonic()
            done = call(self.node, "/v3/kv/put", {"key": web.b64(key)})
            if done:
                header = done["header"]
                self.acks.append(Ack(began, time.monotonic(), process, header["cluster_id"], int(header["revision"]), key))
            self.progress += ACK_PROGRESS if done else max(round((time.monotonic() - began) / PAUSE_S), 1)


class Watcher(threading.Thread):
    """Resumes at the next node whenever its stream ends or is idle, and starts over only when it is told to."""

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes = nodes
        self.events = []  # (revision, key)
        self.crossings = []  # (from cluster, to cluster): it has received events of both, and no error in between
        self.cluster, self.revision = None, 0
        self.stopping = threading.Event()

    def follow(self, node):
        request = {"create_request": dict(EVERYTHING, start_revision=self.revision + 1 if self.revision else 0)}
        with contextlib.closing(web.connect(node.client_address, PATIENCE_S, None)) as connection:
            connection.request("POST", "/v3/watch", json.dumps(request))
            for line in connection.getresponse():
                result = json.loads(line).get("result", {}) if line.endswith(b"\n") else {}
                if "compact_revision" in result:
                    self.cluster, self.revision = None, 0
                if not result or "canceled" in result or self.stopping.is_set():
                    return
                for event in result.get("events", []):
                    if self.cluster not in (None, result["header"]["cluster_id"]):
                        self.crossings.append((self.cluster, result["header"]["cluster_id"]))
                    self.cluster, self.revision = result["header"]["cluster_id"], int(event["kv"]["mod_revision"])
                    self.events.append((self.revision, web.unb64(event["kv"]["key"]).decode()))

    def run(self):
        turn = 0
        while not self.stopping.wait(PAUSE_S):
            turn += 1
            with contextlib.suppress(*FAILURES):
                self.follow(self.nodes[turn % len(self.nodes)])


class Operator:
    """Each action is one that the commands accept or refuse. None of them follows the manual."""

    def __init__(self, test, cluster, seed):
        self.test, self.cluster = test, cluster
        self.nodes = list(cluster)
        self.random = random.Random(seed)
        self.snapshots = []
        self.clone = None
        self.created = {}  # by cluster ID: when the command that created it began
        self.diary = []

    def command(self, node, *words):
        began = time.monotonic()
        code, out, err = e2e.run([e2e.HOLDFASTCTL, *words, "-f", node.config_path, "-o", "json"])
        self.test.assertIn(code, (0, 1), err)
        self.diary.append(f"  {words[0]} on {node.name}: {err.strip() or 'done'}")
        if code == 0:
            facts = json.loads(out)
            self.created[str(int(facts.get("new_cluster_id", facts["cluster_id"]), 16))] = began

    def stop(self, *nodes):
        for node in nodes:
            if self.random.random() < 0.5:
                node.kill9()
            else:
                node.terminate()

    def start(self, *nodes):
        for node in self.random.sample(nodes, len(nodes)):
            if not node.alive():
                node.start()

    def empty(self, *nodes):
        self.stop(*nodes)
        for node in nodes:
            if os.path.exists(node.data_dir):
                node.wipe()

    def restore_at(self, *nodes):
        snapshot = self.random.choice(self.snapshots)
        self.empty(*nodes)
        for node in nodes:
            self.command(node, "snapshot", "restore", snapshot)
        self.start(*nodes)

    def has_data(self, node):
        query = ["sqlite3", "-readonly", os.path.join(node.group_dir, "kv.db"), "SELECT count(*) > 0 FROM members"]
        return e2e.run(query)[1].strip() == "1"

    # ---- the actions. Each gets all nodes in a random order.

    def save(self, one, *_):
        path = os.path.join(self.cluster.directory, f"{len(self.snapshots)}.db")
        if e2e.run([e2e.HOLDFASTCTL, "-e", one.client_address, "--timeout", "2s", "snapshot", "save", path])[0] == 0:
            self.snapshots.append(path)

    def restart_one(self, one, *_):
        self.stop(one)
        self.start(one)

    def stop_one(self, one, *_):
        self.stop(one)

    def start_all(self, *nodes):
        self.start(*nodes)

    def wipe_one(self, one, *others):
        if any(self.has_data(node) for node in others):  # three empty nodes would begin a new store at revision 1
            self.empty(one)
            self.start(one)

    def restore_one(self, one, *_):
        self.restore_at(one)

    def restore_every_node(self, *nodes):
        self.restore_at(*nodes)

    def restore_while_others_are_off(self, one, *others):
        self.stop(*others)
        self.restore_at(one)

    def restore_and_wipe_others(self, one, *others):
        self.empty(*others)
        self.restore_at(one)
        self.start(*others)

    def recover_one(self, one, *_):
        self.stop(one)
        self.command(one, "recover", "--force")
        self.start(one)

    def recover_while_others_are_off(self, one, *others):
        self.stop(*others)
        self.recover_one(one)

    def boot_clone_in_place_of_two(self, one, two, three):
        """The clone could complete a quorum with the third node, whose writes the other two would not have."""
        self.stop_clone()
        if one.alive():
            self.clone = clones.clone_of(self.test, one)
            self.stop(one, two)
            self.clone.start()
            self.start(three)

    def swap_running_and_stopped(self, *nodes):
        stopped = [node for node in nodes if not node.alive()]
        if stopped:
            self.stop_clone()
            self.stop(*self.cluster.running())
            self.start(*stopped)

    def stop_clone(self):
        if self.clone is not None:
            self.clone.kill9()
            self.clone.wipe()
            self.clone = None

    def act(self):
        action = self.random.choice([
            self.save, self.save, self.restart_one, self.stop_one, self.start_all, self.start_all, self.start_all, self.wipe_one,
            self.restore_one, self.restore_every_node, self.restore_while_others_are_off, self.restore_and_wipe_others,
            self.recover_one, self.recover_while_others_are_off, self.boot_clone_in_place_of_two, self.swap_running_and_stopped,
            self.swap_running_and_stopped])
        nodes = self.random.sample(self.nodes, len(self.nodes))
        self.diary.append(f"{action.__name__}({', '.join(node.name for node in nodes)})")
        action(*nodes)


class Careless(unittest.TestCase):
    def check_one_store(self, acks):
        by_process = collections.defaultdict(list)
        for ack in acks:
            by_process[ack.process, ack.cluster].append(ack)
        for (_, cluster), own in by_process.items():
            for other in acks:
                between = own[0].ended < other.began and other.ended < own[-1].began
                if between and other.cluster != cluster:
                    # A node may pause for another cluster, but not once that has served after it again.
                    turns = by_process[other.process, other.cluster]
                    again = [ack for ack in own if other.ended < ack.began and ack.ended < turns[-1].began]
                    self.assertFalse(again, f"rule 1: two clusters serve side by side: {other} and {again[:1]}")

    def check_revisions(self, acks, watcher, created):
        meanings = {}
        for revision, key in [(ack.revision, ack.key) for ack in acks] + list(watcher.events):
            self.assertEqual(meanings.setdefault(revision, key), key, f"rule 2: revision {revision} has two meanings")
        for cluster, moment in created.items():
            before = max(ack.revision for ack in acks if ack.ended < moment)
            after = min((ack.revision for ack in acks if ack.cluster == cluster), default=before + 1)
            self.assertGreater(after, before, "rule 2: a new cluster goes back in revisions")
        self.assertEqual(watcher.crossings, [], "rule 2: a watcher has changed clusters without an error")

    def check_nothing_lost(self, acks, node):
        answer = call(node, "/v3/kv/range", dict(EVERYTHING, keys_only=True))
        if answer:
            stored = {web.unb64(kv["key"]).decode() for kv in answer.get("kvs", [])}
            lost = [ack for ack in acks if ack.cluster == answer["header"]["cluster_id"] and ack.key not in stored]
            self.assertEqual(lost, [], f"rule 3: {node.name} lacks acknowledged writes")

    def play(self, cluster, operator):
        acks = []
        writers, watcher = [Writer(node, acks) for node in cluster], Watcher(list(cluster))

        def let_clients_work():
            goals = {writer: writer.progress + ROUND_PROGRESS for writer in writers if writer.node.alive()}
            e2e.wait_until(lambda: all(writer.progress >= goal for writer, goal in goals.items()), "clients have worked")
            for node in cluster.running():
                self.check_nothing_lost(list(acks), node)
            self.check_one_store(list(acks))
            self.check_revisions(list(acks), watcher, operator.created)
            cluster.check_logs()

        cluster.start()
        try:
            for client in (*writers, watcher):
                client.start()
            e2e.wait_until(lambda: acks and watcher.events, "clients work")
            e2e.wait_until(lambda: operator.save(cluster["n1"]) or operator.snapshots, "there is a snapshot")
            for _ in range(ACTIONS):
                let_clients_work()
                operator.act()
            let_clients_work()
            # In the end the operator reads the manual. The watcher must not be left waiting.
            operator.stop_clone()
            operator.restore_and_wipe_others(*cluster)
            cluster.wait_healthy()
            last = list(operator.created)[-1]
            e2e.wait_until(lambda: watcher.cluster == last, "the watcher follows the last cluster")
            let_clients_work()
        finally:
            for client in (*writers, watcher):
                client.stopping.set()
                client.join()

    def test_seeds(self):
        first, _, last = os.environ.get("CARELESS_SEEDS", "1-4").partition("-")
        for seed in range(int(first), int(last or first) + 1):
            cluster = e2e.Cluster(3, extra=groups.listed(["h", "p"]) if seed % 4 == 0 else "")
            operator = Operator(self, cluster, seed)
            self.addCleanup(cluster.close)
            try:
                self.play(cluster, operator)
            except Exception as failure:
                raise AssertionError(f"seed {seed}, after:\n" + "\n".join(operator.diary)) from failure
            cluster.close()


if __name__ == "__main__":
    e2e.main()
