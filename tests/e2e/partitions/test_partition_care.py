# SPDX-License-Identifier: Apache-2.0
"""An operator of a cluster with partitions: a partition that is down, disks without room, backups, and plans for a whole file."""
import glob
import json
import os
import subprocess
import unittest

from harness import disks  # before gRPC starts threads
from harness import cluster as e2e, ctl, groups, watching
from harness.kv_calls import ALL, FOUR, call, grant, keys_of, puts, refusal

MIB = 1 << 20
# The key that health checks once read is in "lost".
LOST = ('partitions = ( { name = "a"; to = "g"; }, { name = "lost"; from = "g"; to = "t"; nodes = ("n3"); },'
        '{ name = "t"; from = "t"; nodes = ("n1"); } );')


def get(node, path):
    return e2e.http_get(node.client_address, path, timeout_s=30)[:2]


class Care(unittest.TestCase):
    def make(self, count, extra=""):
        cluster = e2e.Cluster(count, extra=extra)
        self.addCleanup(cluster.close)
        return cluster

    def command(self, node, *words, code=0):
        ended, out, err = ctl.ctl(node.client_address, *words)
        self.assertEqual(ended, code, out + err)
        return out + err

    def file(self, cluster, text):
        path = os.path.join(cluster.directory, "plan.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def test_a_partition_without_a_leader_shows_everywhere(self):
        one, two, three = cluster = self.make(3, LOST).start()
        groups.at_rest(one)
        self.assertIn("warning: partition lost survives no failure", self.command(one, "status"))
        three.kill9()
        e2e.wait_until(lambda: one.client.put("a", "1"), "group 0 has a leader")
        self.assertRegex(self.command(one, "partition", "merge", "lost", "a", code=1), "partition lost .*nothing was changed")
        for node in (one, two):
            node.wait_log("partition has no leader partition=lost")
            e2e.wait_until(lambda node=node: "\nholdfast_partitions_without_leader 1\n" in get(node, "/metrics")[1], "it is counted")
            status, body = get(node, "/health")
            self.assertEqual((status, json.loads(body)["reason"]), (503, "partition lost has no leader"))
            for path in ("/health?exclude=partitions", "/health?serializable=true", "/readyz", "/livez"):
                self.assertEqual(get(node, path)[0], 200, path)
        self.assertIn("lost: has no leader", self.command(two, "partition", "list", code=1))
        for words in (["status"], ["cluster", "status"], ["partition", "split", "m"], ["partition", "merge", "t", "lost"],
                      ["partition", "move", "lost", "--to", "n1"], ["cluster", "replace", "n3"]):
            self.assertIn('partition lost (the keys from "g" to "t") has no leader', self.command(two, *words, code=1))
        self.assertIn("partition lost has no leader", self.command(two, "snapshot", "save", "/dev/null", code=1))
        self.command(one, "partition", "split", "b")
        three.start()
        cluster.wait_healthy()
        one.wait_log("partition serves again partition=lost")
        cluster.stop()

    def test_a_split_or_move_that_does_not_fit_is_refused(self):
        """Only n2 has a small disk, and n1 is asked."""
        one, two = cluster = self.make(2, 'partitions = ( { name = "a"; to = "x"; }, { name = "x"; from = "x"; nodes = ("n1"); } );'
                                       f"store = {{ reserve_bytes = 0; low_space_bytes = {32 * MIB}; }};")
        disks.mount_tmpfs(two.data_dir, 64 * MIB)
        self.addCleanup(subprocess.run, ["umount", "-l", two.data_dir], check=False)
        cluster.start()
        for i in range(40):
            e2e.wait_until(lambda i=i: one.client.put(f"x/{i:02}", "v" * MIB), "a large key is written")
        e2e.wait_until(lambda: groups.partitions(one)["x"].size_bytes > 40 * MIB, "kv.db has the keys")
        # Free space is reported periodically. Until n1 has n2's report, a split starts and is then canceled.
        e2e.wait_until(lambda: "needs about" in self.command(one, "partition", "split", "x/05", "--to", "n2", code=1),
                       "n1 knows the free space of n2")
        for words in (["split", "x/05", "--to", "n2"], ["move", "x", "--to", "n2"], ["merge", "x", "a"]):
            self.assertRegex(self.command(one, "partition", *words, code=1), r"needs about \d+\.\d MiB on n2")
        self.command(one, "partition", "split", "x/38", "--to", "n2")
        one.client.put("a", "1")
        cluster.stop()

    def test_a_split_is_given_up_when_a_disk_fills(self):
        """The split waits for n3, which is down."""
        one, two, three = cluster = self.make(3, FOUR + f"store = {{ reserve_bytes = 0; low_space_bytes = {32 * MIB}; }};")
        disks.mount_tmpfs(two.data_dir, 64 * MIB)
        self.addCleanup(subprocess.run, ["umount", "-l", two.data_dir], check=False)
        groups.at_rest(cluster.start()["n1"])
        self.assertEqual(three.terminate(), 0)
        e2e.wait_until(lambda: groups.request(one, action="SPLIT", at=b"c", nodes=["n3"]), "the split begins")
        with open(os.path.join(two.data_dir, "filler"), "wb") as file:
            os.posix_fallocate(file.fileno(), 0, 36 * MIB)
        e2e.wait_until(lambda: "split or merge is given up" in one.log_text() + two.log_text(), "the leader gives up")
        e2e.wait_until(lambda: [p.transferring for p in groups.ask(one).partitions] == [False] * 4, "the map is as before")
        cluster.stop()

    def test_a_move_waits_when_a_disk_has_filled_since_its_start(self):
        """Two moves wait for n2. The operator takes one back, and makes room for the other."""
        one, two, _ = cluster = self.make(3, 'partitions = ( { name = "a"; to = "x"; }, { name = "y"; from = "y"; nodes = ("n1"); },'
                                          '{ name = "x"; from = "x"; to = "y"; nodes = ("n1"); } );'
                                          f"store = {{ reserve_bytes = 0; low_space_bytes = {32 * MIB}; }};")
        disks.mount_tmpfs(two.data_dir, 64 * MIB)
        self.addCleanup(subprocess.run, ["umount", "-l", two.data_dir], check=False)
        cluster.start()
        for key in (f"{name}/{i:02}" for name in "xy" for i in range(12)):
            e2e.wait_until(lambda key=key: one.client.put(key, "v" * MIB), "a large key is written")
        self.assertEqual(two.terminate(), 0)
        for name in "xy":
            e2e.wait_until(lambda name=name: groups.request(one, action="MOVE", name=name, nodes=["n2"]), "the move begins")
        filler = os.path.join(two.data_dir, "filler")
        with open(filler, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, 24 * MIB)
        two.start()
        for group in (1, 2):
            two.wait_log(f"a new replica waits for disk space group={group}")
        one.client.put("a", "1")
        self.assertNotIn("disk is short of space", two.log_text())
        copies = f"{one.data_dir}/group-{groups.partitions(one)['y'].group}/snapshot-*"
        one.wait_log("the receiver is out of disk space")
        groups.request(one, action="MOVE", name="y", nodes=["n1"])
        e2e.wait_until(lambda: not glob.glob(copies), "the leader has removed its copy")
        os.remove(filler)
        groups.at_rest(one)
        self.assertEqual(two.client.range("x/11").kvs[0].value, b"v" * MIB)
        cluster.stop()

    def test_a_partition_splits_by_bytes_and_not_for_one_key(self):
        (one,) = cluster = self.make(1, 'partitions = ( { name = "all"; } ); kv = { split_bytes = 1000000; };').start()
        for first in range(0, 500, 125):
            call(one.client, "KV/Txn", success=puts([b"k%03d" % i for i in range(first, first + 125)]))
        for _ in range(2):
            call(one.client, "KV/Txn", success=puts([b"k400"], b"x" * 1400000))
        one.wait_log("large partition is not split")
        self.assertEqual(list(groups.partitions(one)), ["all"])
        cluster.stop()

    def test_a_compaction_uses_no_revision(self):
        (one,) = cluster = self.make(1, FOUR).start()
        revision = [one.client.put(key, "1").header.revision for key in "ahz"][-1]
        self.assertEqual(call(one.client, "KV/Compact", "Compaction", revision=revision).header.revision, revision)
        self.assertIn("future", refusal(call, one.client, "KV/Compact", "Compaction", revision=revision + 1))
        self.assertEqual(one.client.range(*ALL).header.revision, revision)
        self.assertEqual(one.client.put("h", "2").header.revision, revision + 1)
        cluster.stop()

    def test_a_backup_has_its_revision_and_its_partitions(self):
        one, two, three = cluster = self.make(3, LOST).start()
        backup = os.path.join(cluster.directory, "backup.db")
        groups.at_rest(one, groups.change(one, action="SPLIT", at=b"c", name="c"))
        lease = grant(one.client, ID=-7)
        call(one.client, "KV/Txn", success=puts([b"a", b"d", b"h", b"u"], lease=lease) + puts([b"gone", b"z"]))
        deleted = one.client.delete("gone").header.revision
        before = list(one.client.range(*ALL).kvs)
        self.command(one, "snapshot", "save", backup)
        revision = json.loads(self.command(one, "snapshot", "status", backup, "-o", "json"))["revision"]
        self.assertTrue(deleted <= revision <= one.client.range("a").header.revision)
        for node in cluster:
            node.kill9()
            node.wipe()
        self.assertIn("partitions     4", self.command(one, "snapshot", "restore", backup, "-f", one.config_path,
                                                       "--bump-revision", "0"))
        cluster.start()
        self.assertEqual([(p.name, p.to, list(p.voting)) for p in groups.at_rest(two).partitions][2:],
                         [("lost", b"t", ["n3"]), ("t", b"", ["n1"])])
        self.assertEqual(list(three.client.range(*ALL, revision=revision).kvs), before)
        stream = watching.Stream(two.client)
        self.addCleanup(stream.close)
        stream.create(b"gone", start_revision=1)
        self.assertEqual([event.kv.mod_revision for event in stream.take_events(2)], [before[0].mod_revision, deleted])
        stream.create(*ALL, start_revision=revision + 1, prev_kv=True)
        self.assertEqual(keys_of(two.client, lease), [b"a", b"d", b"h", b"u"])
        call(two.client, "Lease/LeaseRevoke", ID=lease)
        self.assertEqual(sorted(event.prev_kv.key for event in stream.take_events(4)), [b"a", b"d", b"h", b"u"])
        cluster.stop()

    def test_one_plan_for_the_whole_file(self):
        (one,) = cluster = self.make(1).start()
        one.client.put("a", "1")
        with open(one.config_path, encoding="utf-8") as file:
            whole = self.file(cluster, file.read() + groups.listed(["m"]) + "membership = { heal_after_s = 7; };")
        self.assertRegex(self.command(one, "cluster", "plan", "-f", whole), r"(?s)^1\. replace unreachable .*\n2\. .*p[01]")
        self.command(one, "cluster", "apply", "-f", whole)
        self.assertEqual(list(groups.partitions(one)), ["p0", "p1"])
        self.assertIn("as declared", self.command(one, "cluster", "plan", "-f", whole))
        for kind in ("partition", "cluster"):
            self.assertIn("as declared", self.command(one, kind, "plan", "-f", self.file(cluster, groups.listed(["m"]))))
            self.assertIn("p2", self.command(one, kind, "plan", "-f", self.file(cluster, groups.listed(["m", "t"]))))
            self.assertIn('"n3" of partition "lost" is unknown', self.command(one, kind, "plan", "-f", self.file(cluster, LOST), code=1))
        cluster.stop()

    def test_members_that_are_listed_later_vote(self):
        one, _, _ = cluster = self.make(3)
        one.write_config([one])
        one.start()
        one.wait_healthy()
        self.assertIn("warning: the cluster survives no failure: 1 of 1 voters are up", self.command(one, "status"))
        self.assertEqual(one.terminate(), 0)
        one.write_config()
        cluster.start()
        e2e.wait_until(lambda: "the cluster survives 1 failure" in ctl.ctl(one.client_address, "status")[1], "three members vote")
        cluster.stop()

    def test_status_says_what_makes_standbys_vote(self):
        """A standby is promoted after five election timeouts, which is longer than this test may take."""
        one, two, three = cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        one.write_config([one], extra='membership = { voters = "auto"; };')
        one.start()
        one.wait_healthy()
        one.terminate()
        cluster.election_timeout_ms = 60000  # not before, because it would also delay the creation of the cluster
        one.write_config([one], extra='membership = { voters = "auto"; };')
        one.start()
        for node in two, three:
            node.write_config([node], join=[one])
            node.start()

        def wait_for_advice(text):
            e2e.wait_until(lambda: text in ctl.ctl(one.client_address, "status")[1], f"status says: {text}", every_s=0.1)

        wait_for_advice("1 of 1 voters are up; wait for the autopilot")
        self.command(one, "cluster", "pause")
        wait_for_advice("'holdfastctl cluster resume' lets")
        self.command(one, "cluster", "scale", "1")
        self.assertIn("voters: 1 wanted; 1 voter now\n", self.command(one, "cluster", "status"))
        wait_for_advice("'holdfastctl cluster scale auto' lets")


if __name__ == "__main__":
    e2e.main()
