# SPDX-License-Identifier: Apache-2.0
"""
Five nodes and four partitions. Partitions are split, moved and merged under load, and a node is killed as soon as each step
shows. The change completes, and nothing that was acknowledged is lost or happens twice. tests/bench/partitions.py measures the pauses.
"""
import unittest

import cluster as e2e
import groups

FOUR = '''partitions = ( { name = "a"; to = "b"; }, { name = "b"; from = "b"; to = "c"; voters = 3; nodes = ("n1", "n2", "n3"); },
                         { name = "c"; from = "c"; to = "d"; voters = 3; }, { name = "d"; from = "d"; } );'''


class Kills(unittest.TestCase):
    def change(self, victim_leads, has_step, **fields):
        """The leader of the partition `victim_leads` dies when has_step(answer, first version) holds."""
        leaders = {p.name: p.leader for p in groups.at_rest(self.cluster["n1"], self.version).partitions}
        victim = self.cluster[leaders[victim_leads]]
        witness = next(node for node in self.cluster if node is not victim)
        groups.at_rest(witness, self.version)
        version = groups.change(witness, **fields)
        e2e.wait_until(lambda: has_step(groups.ask(witness), version), "the step shows", every_s=0.005)
        victim.kill9()
        for writer in self.writers:
            writer.wait_for_more()
        victim.start()
        victim.wait_healthy()
        self.version = groups.at_rest(victim, version).version
        return groups.partitions(victim)

    def test_split_move_and_merge(self):
        self.cluster = e2e.Cluster(5, heartbeat_ms=100, extra=FOUR)
        self.addCleanup(self.cluster.close)
        nodes = list(self.cluster.start())
        self.version = 1
        self.writers = [groups.Writer(nodes, i, prefixes, 0.05)
                        for i, prefixes in enumerate((["b/1/"], ["b/2/"], ["a/", "b/2/"], ["b/1/", "b/2/"], ["c/", "d/"]))]
        for writer in self.writers:
            writer.start()
            self.addCleanup(writer.end)
            writer.wait_for_more()
        moves = (lambda p: "n5" in p.replicas, lambda p: "n5" in p.voting, lambda p: "n1" not in p.voting and p.voting)
        for step, moved in enumerate(moves):
            def in_phase(answer, version, step=step):  # copying, switching and cleaning are versions of the map
                return answer.version >= version + step

            def in_move(answer, _version, moved=moved):
                return any(p.name == "new" and moved(p) for p in answer.partitions)

            # The leader of partition a drives splits and merges.
            after = self.change("ab"[step % 2], in_phase, action="SPLIT", name="new", at=b"b/2/")
            self.assertEqual(list(after), ["a", "b", "new", "c", "d"])
            after = self.change("new", in_move, action="MOVE", name="new", nodes=["n3", "n4", "n5"], voters=3)
            self.assertEqual(list(after["new"].nodes), ["n3", "n4", "n5"])
            after = self.change(("new", "a", "b")[step], in_phase, action="MERGE", name="new", other="b")
            self.assertEqual(list(after), ["a", "b", "c", "d"])
        for writer in self.writers:
            writer.end()
        for node in nodes:
            stored = e2e.wait_until(lambda node=node: {kv.key: kv for kv in node.client.range("a", "e").kvs}, "all keys can be read")
            for writer in self.writers:
                writer.check(stored)
        e2e.say(f"{sum(len(w.acknowledged) for w in self.writers)} of {sum(w.tried for w in self.writers)} writes acknowledged; "
                f"longest pauses {[round(w.longest_s, 2) for w in self.writers]} s")
        self.cluster.check_logs()
        self.cluster.stop()


if __name__ == "__main__":
    e2e.main()
