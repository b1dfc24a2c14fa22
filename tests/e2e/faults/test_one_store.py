# SPDX-License-Identifier: Apache-2.0
"""
Restores and recoveries that do not follow the manual. One member list never has two stores that serve, no revision is used
twice, and a restore brings back the membership policy. test_careless.py tries such actions in random order.
"""
import contextlib
import json
import os
import shutil
import unittest

from harness import archive, clones, cluster as e2e, ctl, groups, secured, web

YIELDS = "not serving beside a second cluster"


def offline(node, *words):
    return e2e.run([e2e.HOLDFASTCTL, *words, "-f", node.config_path])


def serves(node):
    with contextlib.suppress(OSError):
        return web.ask(node.client_address, "GET", "/kv/k?serializable=true").status in (200, 404)
    return False


def health(node):
    return json.loads(e2e.http_get(node.client_address, "/health")[1])["reason"]


def first_of_watch(node, start_revision):
    """The response that follows the creation of a watch, which begins as soon as the node listens."""
    request = json.dumps({"create_request": {"key": web.b64("k"), "start_revision": start_revision}})
    with e2e.wait_until(lambda: web.Stream(node.client_address, "POST", "/v3/watch", request), "the node listens") as stream:
        assert stream.json()["result"]["created"]
        node.wait_healthy()
        node.client.put("k", "for the watcher")
        return stream.json()["result"]


class Base(unittest.TestCase):
    def begin(self, cluster):
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        self.cluster = cluster.start()
        return list(cluster)

    def must(self, result):
        self.assertEqual(result[0], 0, result)
        return result[1]

    def ctl(self, node, *words):
        return e2e.run([e2e.HOLDFASTCTL, "-e", node.client_address, *words])

    def save(self, node, name="backup.db"):
        path = os.path.join(self.cluster.directory, name)
        self.must(self.ctl(node, "snapshot", "save", path))
        return path

    def lose(self, *nodes):
        for node in nodes:
            node.kill9()
            node.wipe()

    def restore(self, node, path, *words):
        self.lose(node)
        self.must(offline(node, "snapshot", "restore", path, *words))
        node.start()

    def rejoin(self, *nodes):
        self.lose(*nodes)
        for node in nodes:
            node.start()
        self.cluster.wait_healthy()


class Grown(Base):
    """n1 began alone, and its file still says so. The others joined it."""

    def setUp(self):
        self.cluster = e2e.Cluster(3, election_timeout_ms=1000, heartbeat_ms=100)
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        self.one, self.two, self.three = self.cluster
        for node in self.cluster:
            node.write_config([node], join=[] if node is self.one else [self.one])
        self.one.start()
        self.one.wait_healthy()
        self.one.client.put("k", "old")

    def grow(self):
        for node in self.two, self.three:
            node.start()
            node.wait_healthy()
        self.must(self.ctl(self.one, "cluster", "scale", "3"))
        e2e.wait_until(lambda: "; 3 voters now\n" in self.ctl(self.two, "cluster", "status")[1], "three members vote")

    def check_one_store(self):
        for node in self.cluster:
            answer = e2e.wait_until(lambda node=node: node.client.range("k"), f"{node.name} serves")
            self.assertEqual([kv.value for kv in answer.kvs], [b"old"], node.name)
            self.assertNotIn(YIELDS, node.log_text())

    def test_the_first_node_is_wiped(self):
        self.grow()
        self.rejoin(self.one)
        self.check_one_store()

    def test_the_first_node_gets_a_new_peer_address_before_others_join(self):
        self.one.terminate()
        self.one.peer_port = e2e.free_port()
        for node in self.cluster:
            node.write_config([node], join=[] if node is self.one else [self.one])
        self.one.start()
        e2e.wait_until(lambda: self.one.peer_address in self.ctl(self.one, "member", "list")[1], "the address is stored")
        self.grow()
        self.check_one_store()

    def test_the_file_of_the_first_node_removes_nobody(self):
        self.grow()
        code, out, err = self.ctl(self.one, "cluster", "apply", "-f", self.one.config_path)
        self.assertEqual(code, 0, out + err)
        self.assertIn("removes no member", err)
        self.assertIn("; 3 voters now", self.must(self.ctl(self.one, "cluster", "status")))

    def test_another_node_is_restored(self):
        self.grow()
        path = self.save(self.two)
        self.lose(self.one, self.three)
        self.restore(self.two, path)
        self.two.wait_log("checking for another cluster")
        self.one.start()
        self.three.start()
        self.check_one_store()


class OneStore(Base):
    def test_restore_on_every_node(self):
        one, two, three = nodes = self.begin(e2e.Cluster(3))
        one.client.put("k", "v")
        path = self.save(one)
        self.lose(*nodes)
        for node in nodes:
            self.must(offline(node, "snapshot", "restore", path))
        for node in nodes:
            node.start()
        e2e.wait_until(lambda: sum(YIELDS in node.log_text() for node in nodes) >= 2, "two nodes yield")
        self.assertLessEqual(sum(serves(node) for node in nodes), 1)
        for node in nodes:
            if YIELDS in node.log_text():
                e2e.wait_until(lambda node=node: "Only one node may be restored" in health(node), "/health says why")
        self.assertNotEqual(e2e.run([e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, "doctor"])[0], 0)
        self.rejoin(two, three)  # as the message says
        self.assertEqual([node.client.range("k").kvs[0].value for node in nodes], [b"v"] * 3)

    def test_restore_beside_the_running_cluster(self):
        """The restored node may also list only itself, and learn of the others when they call."""
        one, two, three = self.begin(e2e.Cluster(3))
        path = self.save(one)
        for members in (None, [one]):
            one.write_config(members)
            self.restore(one, path)
            e2e.wait_until(lambda: "belongs to another cluster of the same name" in health(one), "n1 yields")
            self.assertFalse(serves(one))
            e2e.wait_until(lambda: two.client.put("k", "v"), "the others serve")
        self.assertNotIn(YIELDS, two.log_text() + three.log_text())

    def test_a_mistaken_restore_waits_while_the_others_are_down(self):
        one, two, three = self.begin(e2e.Cluster(3))
        self.restore(one, self.save(one))
        one.wait_log(YIELDS)
        e2e.wait_until(lambda: two.client.put("k", "new"), "the others serve")
        for node in (two, three):
            node.terminate()
        # A restored node that has met nobody serves within this time, which the test needs no clock for.
        other = e2e.Cluster(1, election_timeout_ms=2 * self.cluster.election_timeout_ms)
        self.addCleanup(other.close)
        self.must(offline(other["n1"], "snapshot", "restore", os.path.join(self.cluster.directory, "backup.db")))
        other.start()
        self.assertFalse(serves(one))
        for node in (two, three):
            node.start()
        two.wait_healthy()
        self.assertEqual(two.client.range("k").kvs[0].value, b"new")

    def test_old_members_are_wiped_one_at_a_time(self):
        """n2 takes the ID of the old cluster from n3, and n3 may take it back from n2."""
        one, two, three = self.begin(e2e.Cluster(3))
        one.client.put("k", "v")
        self.restore(one, self.save(one))
        one.wait_log(YIELDS)
        three.pause()
        self.lose(two)
        two.start()
        three.resume()
        e2e.wait_until(lambda: "joining the cluster" in two.log_text().rpartition("---- start")[2], "n2 takes the old ID")
        self.rejoin(three)
        self.assertEqual([node.client.range("k").kvs[0].value for node in (one, two, three)], [b"v"] * 3)

    def test_two_survivors_that_only_know_a_lost_seed(self):
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        self.cluster = cluster
        one, two, three = cluster
        for node in cluster:
            node.write_config([node], bootstrap=node is one, join=() if node is one else [one])
        cluster.start()
        e2e.wait_until(lambda: sum(not m.isLearner for m in one.client.members().members) == 3, "all members vote")
        one.client.put("k", "v")
        cluster.wait_equal_revision()
        path = self.save(one)
        for node in cluster:
            node.terminate()
        self.must(offline(two, "recover", "--force"))
        two.start()
        two.wait_healthy()
        self.restore(three, path)
        three.wait_log(YIELDS)
        self.assertEqual([serves(two), serves(three)], [True, False])

    def test_a_frozen_member_is_not_gone(self):
        one, two, three = self.begin(e2e.Cluster(3))
        path = self.save(one)
        two.pause()
        three.kill9()
        one.terminate()
        code, _, said = offline(one, "recover", "--force")
        self.assertEqual(code, 1)
        self.assertIn("n2 is still running", said)
        self.restore(one, path)
        one.wait_log("waiting for a member that does not respond")
        self.assertFalse(serves(one))
        two.kill9()
        one.wait_healthy()

    def test_recover_beside_running_members(self):
        for make in (e2e.Cluster, secured.Cluster):
            one, two, three = self.begin(make(3))
            one.client.put("k", "v")
            one.terminate()
            self.assertRegex(self.must(offline(one, "recover", "--plan")), r"removed +n2 \(voter\) at \S+: still running")
            code, _, said = offline(one, "recover", "--force")
            self.assertEqual(code, 1)
            self.assertIn("n2, n3 are still running", said)
            one.start()  # nothing was changed
            self.cluster.wait_healthy()
            one.terminate()
            self.lose(two, three)
            two.start()
            e2e.wait_until(lambda: two.log_text().rpartition("---- start")[2].count("waiting for the other"), "n2 waits")
            self.assertRegex(self.must(offline(one, "recover", "--force")), r"n2 .*: runs without data\n.*n3 .*: unreachable")
            one.start()
            self.cluster.wait_healthy()
            self.cluster.close()

    def test_the_old_majority_returns(self):
        one, two, three = self.begin(e2e.Cluster(3))
        self.cluster.wait_equal_revision()
        for node in (two, three, one):
            node.kill9()
        self.must(offline(one, "recover", "--force"))
        one.start()
        one.wait_healthy()
        one.client.put("k", "new")
        for node in (two, three):
            node.start()
            e2e.wait_until(lambda node=node: "has replaced this one" in health(node), f"{node.name} yields")
        self.assertEqual([serves(node) for node in (one, two, three)], [True, False, False])
        self.lose(two)  # one at a time: the old cluster, which still runs on n3, must not take n2 back
        one.pause()
        two.start()
        two.wait_log("waiting for a cluster that serves")
        one.resume()
        two.wait_healthy()
        self.rejoin(three)
        self.assertEqual(three.client.range("k").kvs[0].value, b"new")

    def test_two_restores_have_served(self):
        one, two, three = nodes = self.begin(e2e.Cluster(3))
        path = self.save(one)
        for node in nodes:
            node.kill9()
        for node in (one, two):
            self.restore(node, path)
            node.wait_healthy()
            node.client.put("k", node.name)
            node.kill9()
        for node in (one, two):
            node.start()
        for node in (one, two):
            e2e.wait_until(lambda node=node: "Decide which cluster's data to keep" in health(node), f"{node.name} yields")
            self.assertFalse(serves(node))
        self.rejoin(one, three)
        self.assertEqual(one.client.range("k").kvs[0].value, b"n2")

    def test_a_clone_of_the_only_voter(self):
        self.begin(e2e.Cluster(3))
        self.must(self.ctl(self.cluster["n1"], "cluster", "scale", "1"))
        e2e.wait_until(lambda: sum(m.isLearner for m in self.cluster["n1"].client.members().members) == 2, "one member votes")
        voter = self.cluster.leader()
        clone = clones.clone_of(self, voter)
        for original_runs in (True, False):
            if not original_runs:
                voter.kill9()
            clone.start()
            e2e.wait_until(lambda: "may be a clone" in health(clone), "the clone does not serve")
            self.assertFalse(serves(clone))
            clone.kill9()
        self.assertNotIn("ready to serve", clone.log_text())
        voter.start()
        self.cluster.wait_healthy()

    def test_a_machine_that_has_left_is_reused(self):
        """The others still list it, and are down while it creates its own cluster."""
        *others, left = self.begin(e2e.Cluster(3))
        self.must(self.ctl(others[0], "cluster", "leave", left.name))
        for node in others:
            node.terminate()
        self.lose(left)
        left.write_config([left])
        left.start()
        left.wait_healthy()
        for node in others:
            node.start()
        for node in others:
            node.wait_log("belongs to another cluster")
            e2e.wait_until(lambda node=node: node.client.put("k", "v"), f"{node.name} serves")
            self.assertNotIn(YIELDS, node.log_text())
        self.assertEqual(left.client.range("k").count, 0)

    def test_a_second_cluster_with_its_own_name_or_members(self):
        one, two, three = self.begin(e2e.Cluster(3))
        one.client.put("k", "v")
        path = self.save(one)
        staging = e2e.Cluster(1)
        self.addCleanup(staging.close)
        self.must(offline(staging["n1"], "snapshot", "restore", path))
        staging.start()
        three.write_config(cluster_name="drill")
        self.restore(three, path)
        self.cluster.wait_healthy()
        self.assertEqual([node.client.range("k").kvs[0].value for node in (staging["n1"], two, three)], [b"v"] * 3)
        code, out, _ = e2e.run([e2e.HOLDFASTCTL, "-e", f"{one.client_address},{staging.endpoints}", "doctor"])
        self.assertEqual(code, 2)
        self.assertIn("second_cluster", out)


class Revisions(Base):
    def check_after(self, node, seen):
        """A client has seen this revision before. Returns the newest revision that clients have seen afterwards."""
        node.wait_healthy()
        self.assertIn("compact_revision", first_of_watch(node, seen + 1))
        self.assertEqual(web.ask(node.client_address, "PUT", "/kv/k", "stale", {"If-Match": f'"{seen}"'}).status, 412)
        self.assertGreater(node.client.range("k").kvs[0].mod_revision, seen)
        return max(node.client.put("k", str(i)).header.revision for i in range(20))

    def test_recover(self):
        one, two, three = self.begin(e2e.Cluster(3))
        one.client.put("k", "old")
        one.kill9()  # its table lacks the end of its log
        seen = max(e2e.wait_until(lambda: two.client.put("k", "lost"), "a put").header.revision for _ in range(20))
        self.lose(two, three)
        self.must(offline(one, "recover", "--force"))
        one.start()
        self.check_after(one, seen)

    def test_restores_in_any_order(self):
        for extra in ("", groups.listed(["h", "p"])):
            one, = self.begin(e2e.Cluster(1, extra=extra))
            first = self.save(one)
            seen = one.client.put("k", "lost").header.revision
            self.restore(one, first)
            seen = self.check_after(one, seen)
            second = self.save(one, "second.db")
            for path, words in ((first, ()), (second, ()), (first, ()), *[(second, ("--bump-revision", "100000000000"))] * 2):
                self.restore(one, path, *words)
                seen = self.check_after(one, seen)
            self.cluster.close()

    def test_the_later_restore_serves_first(self):
        for extra in ("", groups.listed(["h", "p"])):
            one, two, three = nodes = self.begin(e2e.Cluster(3, extra=extra))
            path = self.save(one)
            self.lose(*nodes)
            for node in (one, two):
                self.must(offline(node, "snapshot", "restore", path))
            two.start()
            if extra:  # restored partitions reject writes until they have a second replica, or need none
                e2e.wait_until(lambda two=two: ctl.ctl(two.client_address, "cluster", "scale", "1")[0] == 0, "one voter is enough")
            two.wait_healthy()
            one.start()
            one.wait_log(YIELDS)
            seen = two.client.put("k", "while n1 waits").header.revision
            three.start()
            self.rejoin(two)
            self.check_after(one, seen)
            self.cluster.close()

    def test_a_snapshot_after_the_archive_of_a_restored_cluster(self):
        one, = self.begin(archive.Archived(1))
        path = self.save(one)
        self.restore(one, path)
        seen = self.check_after(one, 1)
        self.cluster.start_service(one)
        self.cluster.wait_archived(seen)
        self.cluster.stop_services()
        for words in (("backup", "restore"), ("snapshot", "restore", path)):
            self.lose(one)
            self.must(offline(one, *words))
            one.start()
            seen = self.check_after(one, seen)

    def test_accepted_loss_of_the_log(self):
        for extra in ("", groups.listed(["h", "p"])):
            one, = self.begin(e2e.Cluster(1, extra=extra))
            one.client.put("k", "old")
            one.terminate()
            older = shutil.copytree(one.data_dir, one.data_dir + ".older", symlinks=True, ignore=shutil.ignore_patterns("reserve"))
            one.start()
            one.wait_healthy()
            seen = max(one.client.put("k", "lost").header.revision for _ in range(20))
            one.terminate()
            shutil.copy(os.path.join(one.data_dir, "raft.mark"), older)
            one.wipe()
            os.rename(older, one.data_dir)
            one.start(args=["--accept-damaged-log"])
            self.assertIn("compact_revision", first_of_watch(one, seen + 1))  # before the node has applied the jump
            self.check_after(one, seen)
            self.cluster.close()

    def test_a_watcher_from_an_abandoned_restore(self):
        """The operator drops the restored cluster, and goes on with the old one."""
        for extra in ("", groups.listed(["h", "p"])):
            one, = self.begin(e2e.Cluster(1, extra=extra))
            other = e2e.Node(self.cluster, "other")
            other.write_config([other])
            plan = json.loads(self.must(offline(other, "snapshot", "restore", self.save(one), "--plan", "-o", "json")))
            self.assertIn("compact_revision", first_of_watch(one, plan["revision"] + 1))
            self.cluster.close()


class Policy(Base):
    def policy(self, node):
        status = json.loads(self.must(self.ctl(node, "cluster", "status", "-o", "json")))
        return status["wish"], sum(member["role"] == "voter" for member in status["members"])

    def test_snapshot_and_archive(self):
        one, *others = self.begin(archive.Archived(4))
        for words in (("scale", "1"), ("remove-after", "30m")):
            self.must(self.ctl(one, "cluster", *words))
        before = e2e.wait_until(lambda: self.policy(one)[1] == 1 and self.policy(one), "one member votes")
        self.cluster.start_service(one)
        self.cluster.wait_archived(one.client.put("k", "v").header.revision)
        self.cluster.stop_services()
        self.must(self.ctl(one, "cluster", "pause"))
        path = self.save(one)
        for words in (("snapshot", "restore", path), ("backup", "restore")):
            self.lose(one, *others)
            self.assertIn("the membership policy comes from the backup", self.must(offline(one, *words)))
            self.cluster.start()
            self.assertEqual(self.policy(one), before)

    def test_an_even_number_of_voters(self):
        one, *others = self.begin(e2e.Cluster(4))
        path = self.save(one)
        self.lose(one, *others)
        self.assertRegex(self.must(offline(one, "snapshot", "restore", path)), "voters +3 ")


if __name__ == "__main__":
    e2e.main()
