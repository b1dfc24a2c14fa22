# SPDX-License-Identifier: Apache-2.0
"""
Five nodes and four partitions. Partitions are split, moved and merged under load, and a node is killed in each step. The change
completes, and nothing that was acknowledged is lost or happens twice.

A kill counts only if its step shows before and after it. Otherwise the test repeats that change. Copying and switching are over
in milliseconds, so the test holds them: both wait for the source's kv.db, which it locks.
"""
import contextlib
import sqlite3
import unittest

from harness import acknowledged, cluster as e2e, groups, rpc

ROUNDS_MAX = 20


def in_phase(phase):
    return lambda partitions: any(f": {phase}," in p.progress for p in partitions.values())


STEPS = {"copying": in_phase("copying"), "switching": in_phase("switching"), "cleaning": in_phase("cleaning"), **groups.MOVE_STEPS}


class Kills(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(5, heartbeat_ms=100, extra=groups.FOUR)
        self.addCleanup(self.cluster.close)
        self.version = 1
        self.cluster.start()
        # Within the keys that groups.SPLIT separates, and across partitions
        self.writers = [acknowledged.Writer(self.cluster, i, prefixes, 0.05)
                        for i, prefixes in enumerate((["b/1/"], ["b/2/"], ["a/", "b/2/"], ["b/1/", "b/2/"], ["c/", "d/"]))]
        for writer in self.writers:
            writer.start()
            self.addCleanup(writer.end)
            writer.wait_for_more()

    def rest(self):
        for node in self.cluster:
            answer = groups.at_rest(node, self.version)
            self.version = answer.version
        return {p.name: p for p in answer.partitions}

    @contextlib.contextmanager
    def held(self, step, source):
        """Rows are copied only when kv.db has the newest compaction, and the last ones only when it has the switch."""
        with contextlib.ExitStack() as stack:
            for name in source.nodes if step in ("copying", "switching") else ():
                path = f"{self.cluster[name].data_dir}/group-{source.group}/kv.db"
                db = sqlite3.connect(f"file:{path}?mode=rw", uri=True, timeout=e2e.LIMIT_S, isolation_level=None)
                stack.enter_context(contextlib.closing(db)).execute("BEGIN IMMEDIATE")
            if step == "copying":
                client, messages = self.cluster["n3"].client, rpc.proto("rpc")
                e2e.wait_until(lambda: client.call("/etcdserverpb.KV/Compact", messages.CompactionRequest(
                    revision=client.put("b/2/x", "v").header.revision), messages.CompactionResponse), "all groups compact")
            yield

    def change(self, kills, fields, cancel=False):
        """Tries the first of the kills, each a step and the partition whose leader dies in it. Removes it if it has hit."""
        before = self.rest()
        if not kills:
            self.version = groups.change(self.cluster["n3"], **fields)
            return self.rest()
        step, role = kills[0]
        victim = self.cluster[before[role].leader]
        witness = self.cluster["n2" if victim.name == "n3" else "n3"]

        def look():
            answer = groups.ask(witness)
            assert answer.version >= self.version
            if STEPS[step]({p.name: p for p in answer.partitions}):
                return "shows"
            return None if any(p.progress for p in answer.partitions) else "over"

        with self.held(step, before.get("new", before["b"])):
            self.version = groups.change(witness, **fields)
            if e2e.wait_until(look, f"the step {step} shows", every_s=0.01) == "shows":
                victim.kill9()
                if e2e.wait_until(look, "the change shows after the kill") == "shows":
                    e2e.say(f"{fields['action']}, {step}: killed the leader of {role}")
                    kills.pop(0)
            if cancel:
                e2e.wait_until(lambda: look() == "over" or groups.request(witness, action="CANCEL"), "the change is cancelled")
        for writer in self.writers:
            writer.wait_for_more()
        if not victim.alive():
            victim.start()
            victim.wait_healthy()
        return self.rest()

    def test_split_move_and_merge(self):
        """The leader of partition a drives splits and merges."""
        splits = [("copying", "b"), ("switching", "a"), ("cleaning", "b")]
        moves = [(step, "new") for step in groups.MOVE_STEPS]
        merges = [("copying", "b"), ("switching", "new"), ("cleaning", "a")]
        self.assertEqual(list(self.change([("copying", "a")], groups.SPLIT, cancel=True)), ["a", "b", "c", "d"])
        for _ in range(ROUNDS_MAX):
            if splits or moves or merges:
                self.assertEqual(list(self.change(splits, groups.SPLIT)), ["a", "b", "new", "c", "d"])
                self.assertEqual(sorted(self.change(moves, groups.MOVE)["new"].voting), ["n3", "n4", "n5"])
                self.assertEqual(list(self.change(merges, groups.MERGE)), ["a", "b", "c", "d"])
        self.assertEqual(splits + moves + merges, [], "steps without a kill")
        for writer in self.writers:
            writer.end()
        for node in self.cluster:
            for writer in self.writers:
                writer.check(node.client)
        self.cluster.check_logs()
        self.cluster.stop()


if __name__ == "__main__":
    e2e.main()
