# SPDX-License-Identifier: Apache-2.0
"""A node whose kv.db is damaged gives no wrong answer, says so, and repairs itself or tells the operator what to do."""
import hashlib
import json
import os
import re
import shutil
import time
import unittest

from harness import cluster as e2e, ctl, damage, groups, secured, watching
from harness.users import User

EXIT_DATA_FORMAT = 65
VALUE = b"the value that was written"
NO_SCANS = "store = { scan_bytes_per_second = 0; };"
NO_REPAIRS = "store = { repairs_per_day = 0; };"


def fill(client, prefix="", count=300):
    puts = [{"request_put": {"key": f"{prefix}key/{i:04}".encode(), "value": b"x" * 100}} for i in range(count)]
    for first in range(0, count, 100):
        client.call("/etcdserverpb.KV/Txn", client.rpc.TxnRequest(success=puts[first:first + 100]), client.rpc.TxnResponse)
    client.put(prefix + "k", VALUE)


def value_at(node, key="k"):
    """The first answer that the node gives."""
    def ask():
        node.drop_client()
        return node.client.range(key)
    return [kv.value for kv in e2e.wait_until(ask, f"{node.name} answers").kvs]


def first_event(node, revision):
    node.drop_client()
    stream = watching.Stream(node.client)
    stream.send_create("k", start_revision=revision)
    return next((event for response in iter(stream.responses.get, None) for event in response.events), None)


def bytes_read(node):
    return int(re.search(rb"\nread_bytes: (\d+)", damage.read(f"/proc/{node.pid}/io"))[1])


class Case(unittest.TestCase):
    def start(self, count=3, extra=""):
        cluster = e2e.Cluster(count, extra=extra)
        self.addCleanup(cluster.close)
        cluster.start()
        for node in cluster:
            damage.wait_metric(node, "replicas_without_checksums", 0)
        fill(cluster["n1"].client)
        cluster.wait_equal_revision()
        return cluster

    def ctl(self, cluster, *words, code=0):
        ended, out, err = ctl.ctl(cluster.endpoints, *words)
        self.assertEqual(ended, code, out + err)
        return out + err

    def offline(self, node, *words, code=0):
        ended, out, err = e2e.run([e2e.HOLDFASTCTL, *words, "-f", node.config_path])
        self.assertEqual(ended, code, out + err)
        return out + err

    def results(self, cluster, code=0):
        ended, out, err = ctl.ctl(cluster.endpoints, "check", "-o", "json")
        self.assertEqual(ended, code, out + err)
        return {row["name"]: row["result"] for row in json.loads(out)}


class Repairs(Case):
    def test_a_flipped_bit_reaches_no_read_transaction_or_watcher(self):
        cluster = self.start(extra=NO_SCANS)
        revision = cluster["n1"].client.range("k").kvs[0].mod_revision
        one, two, three = cluster
        for node in cluster:
            damage.flip(damage.stop(node), VALUE)
            node.start()
            node.wait_healthy()
            if node is one:
                self.assertEqual(value_at(node), [VALUE])
            elif node is two:
                compare = {"key": b"k", "target": "VALUE", "value": VALUE}
                request = one.client.rpc.TxnRequest(compare=[compare], success=[{"request_put": {"key": b"equal"}}])
                e2e.wait_until(lambda: one.client.call("/etcdserverpb.KV/Txn", request, one.client.rpc.TxnResponse), "a transaction")
                self.assertEqual(value_at(node, "equal"), [b""])
            else:
                self.assertEqual(e2e.wait_until(lambda: first_event(three, revision), "an event").kv.value, VALUE)
            damage.wait_metric(node, "repairs_total", 1)
            node.wait_healthy()
            self.assertEqual(node.log_text().count(damage.FOUND), 1)
            self.assertNotIn(VALUE, damage.read(f"{node.group_dir}/damaged.db"))
        self.assertEqual(self.results(cluster), {"n1": "sound", "n2": "sound", "n3": "sound"})
        cluster.check_logs()

    def test_the_scan_finds_a_zeroed_page_and_a_hidden_key_of_the_leader(self):
        cluster = self.start(extra="store = { scan_interval_s = 1; };")
        for count, harm in enumerate((damage.zero, damage.hide), 1):
            for node in cluster:
                damage.stop(node)
            cluster.start()
            leader = cluster.leader()
            before = damage.metric(leader, "repairs_total")
            path = damage.table_of(leader)
            harm(path, "current")
            damage.wait_metric(leader, "repairs_total", before + 1)
            self.assertEqual(value_at(leader), [VALUE])
            self.assertEqual(leader.client.prefix("key/").count, 300)
            self.assertEqual(sum(node.log_text().count(damage.FOUND) for node in cluster), count)
        damage.wait_scanned(leader)
        self.assertAlmostEqual(damage.metric(leader, "scan_completed_timestamp_seconds"), time.time(), delta=e2e.LIMIT_S)
        e2e.wait_until(lambda: damage.metric(leader, "comparison_completed_timestamp_seconds") > 0, "the members have compared")

    def test_a_large_table_is_scanned_as_an_image(self):
        cluster = self.start(extra=NO_SCANS)
        for i in range(20):
            cluster["n1"].client.put(f"large/{i}", bytes(2**20))
        cluster.wait_equal_revision()
        node = cluster["n2"]
        damage.stop(node)
        node.start()
        node.wait_healthy()
        self.assertEqual(self.results(cluster), {"n1": "sound", "n2": "sound", "n3": "sound"})
        self.assertNotIn("row by row", node.log_text())
        side_file = f"{node.data_dir}/group-0/snapshot-5.pages"
        e2e.wait_until(lambda: not os.path.exists(side_file), "the image is removed")

        damage.hide(damage.stop(node), "current")
        node.start()
        node.wait_healthy()
        ctl.ctl(cluster["n1"].client_address, "check")
        damage.wait_metric(node, "repairs_total", 1)
        self.assertIn("row by row", node.log_text())
        self.assertEqual(value_at(node), [VALUE])

    def test_a_clean_exit_removes_the_image_of_a_scrub(self):
        cluster = self.start(1, "store = { scan_bytes_per_second = 1000; };")
        node = cluster["n1"]
        for i in range(20):
            node.client.put(f"large/{i}", bytes(2**20))
        damage.stop(node)
        node.start()
        side_file = f"{node.data_dir}/group-0/snapshot-5.pages"
        e2e.wait_until(lambda: os.path.exists(side_file), "the scrub has frozen an image")
        damage.stop(node)
        self.assertFalse(os.path.exists(side_file))

    def test_a_damaged_header_and_a_file_that_is_cut_short(self):
        cluster = self.start(extra=NO_SCANS)
        node = cluster["n2"]
        damage.write(damage.stop(node), 18, b"\x0a")
        self.assertIn("must not write it", self.offline(node, "check", code=1))
        node.start()
        damage.wait_metric(node, "repairs_total", 1)
        self.assertEqual(node.log_text().count(damage.FOUND), 1)
        node.wait_healthy()
        os.truncate(damage.table_of(node), 0)
        e2e.wait_until(lambda: cluster["n1"].client.put("later", "v") and damage.metric(node, "repairs_total") == 2, "a second repair")

        damage.write(damage.stop(node), 60, b"\x08")
        node.start()
        self.assertEqual(node.wait(), EXIT_DATA_FORMAT)
        self.offline(node, "check", "--replace", "0")
        node.start()
        self.assertEqual(value_at(node, "later"), [b"v"])

    def test_copies_that_fail_are_not_repeated_at_once(self):
        cluster = self.start(extra=NO_SCANS)
        node = cluster["n2"]
        damage.flip(damage.stop(node), VALUE)
        node.start()
        node.wait_healthy()
        in_the_way = f"{node.group_dir}/kv-1.db-part"
        os.symlink("/nonexistent/file", in_the_way)
        self.assertEqual(self.results(cluster, code=1)["n2"], "damaged")
        self.assertIn("copies from other members have failed", node.log_text())
        os.remove(in_the_way)
        self.assertEqual(value_at(node), [VALUE])

    def test_check_finds_damage_now(self):
        cluster = self.start(extra=NO_SCANS)
        node = cluster["n2"]
        damage.zero(damage.stop(node), "history")
        self.assertRegex(self.offline(node, "check", code=1), r"(?s)raft.db\W+sound.*group-0/kv.db\W+damaged")
        node.start()
        node.wait_healthy()
        self.assertIn("is used by process", self.offline(node, "check", code=1))
        self.assertEqual(self.results(cluster), {"n1": "sound", "n2": "repaired", "n3": "sound"})
        damage.stop(node)
        self.assertEqual(self.results(cluster, code=1), {"n1": "sound", "n2": "not checked", "n3": "sound"})
        self.assertRegex(self.offline(node, "check"), r"group-0/kv.db\W+sound")
        self.assertIn("has no kv.db", self.offline(node, "check", "--replace", "7", code=1))
        self.offline(node, "check", "--replace", "0")
        node.start()
        damage.wait_metric(node, "repairs_total", 2)

    def test_a_scan_reads_from_the_disk_and_not_from_the_cache(self):
        cluster = self.start(1, NO_SCANS)
        (node,) = cluster
        if not os.path.exists("/proc/self/io") or e2e.run(["stat", "-f", "-c", "%T", node.data_dir])[1] == "tmpfs\n":
            self.skipTest("reads from a disk cannot be counted here")
        size = len(damage.read(damage.stop(node)))  # now the cache has the file
        cluster.start()
        before = bytes_read(node)
        self.assertEqual(self.results(cluster), {"n1": "sound"})
        self.assertGreaterEqual(bytes_read(node) - before, size // 2)

    def test_a_replica_that_may_not_be_repaired_is_reported_everywhere(self):
        cluster = self.start(extra=NO_REPAIRS)
        one, two, _ = cluster
        path = damage.stop(two)
        damage.flip(path, VALUE)
        two.start()
        two.wait_log("store.repairs_per_day is 0")
        content = damage.read(path)  # until the node found the corruption, it could write to the file
        damage.wait_metric(two, "replicas_damaged", 1)
        status, text = damage.get(two, "/readyz?verbose")
        self.assertEqual(status, 503)
        self.assertIn("[-]data_corruption failed: alarm activated: CORRUPT", text)
        self.assertIn("ALARM CORRUPT", damage.get(two, "/health")[1])
        self.assertEqual(damage.get(two, "/livez")[0], 200)
        self.assertEqual(ctl.ctl(two.client_address, "--timeout", "1s", "get", "k", "--serializable")[:2], (ctl.UNREACHABLE, ""))
        e2e.wait_until(lambda: "alarm:CORRUPT" in ctl.etcdctl(one.client_address, "alarm", "list")[1], "etcdctl lists the alarm")
        self.assertEqual(damage.get(one, "/readyz")[0], 200)
        for words in (("cluster", "status"), ("status",)):
            self.assertIn("the replica of group 0 at n2 is damaged, and cannot be repaired", self.ctl(cluster, *words, code=1))
        self.assertEqual(self.results(cluster, code=1), {"n1": "sound", "n2": "damaged", "n3": "sound"})
        one.client.put("later", "v")
        self.assertEqual(damage.read(path), content)

        self.assertEqual(two.terminate(), 0)
        cluster.extra = ""
        two.write_config()
        two.start()
        self.assertEqual(value_at(two, "later"), [b"v"])
        e2e.wait_until(lambda: ctl.etcdctl(one.client_address, "alarm", "list")[:2] == (0, ""), "the alarm has ended")
        self.ctl(cluster, "cluster", "status")

    def test_the_only_member_deletes_nothing_and_its_sound_keys_can_be_saved(self):
        cluster = self.start(1)
        (node,), backup = cluster, f"{cluster.directory}/salvaged.db"
        path = damage.stop(node)
        damage.flip(path, VALUE)
        pages = damage.pages_of(path)
        for page in (pages["current"][1], pages["meta"][0], pages["members"][0]):
            damage.write(path, (page - 1) * damage.PAGE, bytes(damage.PAGE))
        content = damage.read(path)
        for _ in range(2):
            node.start()
            self.assertEqual(node.wait(), EXIT_DATA_FORMAT)
        self.assertIn("holdfastctl snapshot salvage FILE", node.log_text())
        self.assertEqual(damage.read(path), content)
        self.assertIn("has lost keys", self.offline(node, "snapshot", "salvage", backup, code=1))
        self.offline(node, "snapshot", "salvage", backup, "--force")
        node.wipe()
        self.offline(node, "snapshot", "restore", backup)
        cluster.start()
        saved = [kv.key for kv in node.client.prefix("k").kvs]
        self.assertGreater(len(saved), 100)
        self.assertEqual(saved, [f"key/{i:04}".encode() for i in range(300 - len(saved), 300)])


class Backups(Case):
    def test_damage_gets_into_no_backup_and_out_of_none(self):
        cluster = self.start(extra=NO_SCANS)
        node, backup = cluster["n2"], f"{cluster.directory}/backup.db"
        damage.flip(damage.stop(node), VALUE)
        node.start()
        node.wait_healthy()
        self.assertNotEqual(ctl.etcdctl(node.client_address, "snapshot", "save", backup)[0], 0)
        self.assertFalse(os.path.exists(backup))
        damage.wait_metric(node, "repairs_total", 1)
        node.wait_healthy()
        self.assertEqual(ctl.ctl(node.client_address, "snapshot", "save", backup)[0], 0)
        self.assertTrue(json.loads(self.ctl(cluster, "snapshot", "status", backup, "-o", "json"))["checksums"])

        damage.flip(backup, VALUE)
        size = os.path.getsize(backup) - 32
        damage.write(backup, size, hashlib.sha256(damage.read(backup, 0, size)).digest())
        self.assertIn("fails its checksum", self.ctl(cluster, "snapshot", "status", backup, code=1))
        damage.stop(node)
        shutil.rmtree(node.data_dir)
        self.assertIn("fails its checksum", self.offline(node, "snapshot", "restore", backup, code=1))


class Partitions(Case):
    def test_with_tls_and_users_other_replicas_serve_the_clients_of_the_node(self):
        """n4 has no replica of the partition."""
        listed = 'partitions = ( { name = "a"; to = "b"; }, { name = "b"; from = "b"; voters = 3; nodes = ("n1", "n2", "n3"); } );'
        cluster = secured.Cluster(4, extra=listed + NO_REPAIRS)
        self.addCleanup(cluster.close)
        cluster.start()
        one, two, _, four = cluster
        group = groups.at_rest(one).partitions[1].group
        with User(one.client_address, credentials=cluster.root.credentials()) as root:
            root.add("ann")
            root.enable()
            fill(root, "b/")
        self.assertEqual(cluster.ctl("check", files=cluster.client_files("ann"))[0], 1)
        self.assertEqual(cluster.ctl("check")[1].count("sound"), 4)
        e2e.wait_until(lambda: "no checksums" not in cluster.ctl("check")[1], "all rows have checksums")

        damage.flip(damage.stop(two, group), VALUE)
        two.start()
        two.wait_log("replica cannot be repaired")
        for node in (two, four):
            self.assertEqual(value_at(node, "b/k"), [VALUE])
            e2e.wait_until(lambda node=node: node.client.put("b/" + node.name, "v"), f"{node.name} writes")
        said = f"the replica of group {group} at n2 is damaged"
        asked = [e2e.HOLDFASTCTL, "-e", four.client_address, *cluster.root.options, "cluster", "status"]
        e2e.wait_until(lambda: said in e2e.run(asked)[1], "n4 knows of the damage")

        two.drop_client()
        self.assertEqual(two.terminate(), 0)
        cluster.extra = listed
        cluster.configure(two)
        two.start()
        damage.wait_metric(two, "repairs_total", 1)
        e2e.wait_until(lambda: all(p.here for p in groups.ask(two).partitions), "n2 uses its own replica again")
        self.assertEqual(value_at(two, "b/n4"), [b"v"])
        code, out, err = cluster.ctl("check")
        self.assertEqual((code, out.count("sound")), (0, 4), out + err)
        cluster.check_logs()

    def test_a_hidden_row_is_missing_in_no_split_and_no_backup(self):
        cluster = self.start(extra=NO_SCANS)
        backup = f"{cluster.directory}/backup.db"
        for node in cluster:
            damage.stop(node)
        leader = cluster.start().leader()
        damage.hide(damage.table_of(leader), "history")
        groups.change(leader, action="SPLIT", name="new", at=b"k")
        other = next(node for node in cluster if node is not leader)
        e2e.wait_until(lambda: len(groups.at_rest(other, 4).partitions) == 2, "the split is over")
        self.assertEqual(e2e.wait_until(lambda: other.client.prefix("key/"), "a list").count, 300)
        cluster.wait_healthy()
        leader.drop_client()
        e2e.wait_until(lambda: all(p.here for p in groups.ask(leader).partitions), "the node has both replicas")

        damage.wait_metric(leader, "replicas_without_checksums", 0)
        damage.hide(damage.stop(leader, 1), "current")
        leader.start()
        e2e.wait_until(lambda: all(p.here for p in groups.ask(leader).partitions), "the node uses its own replicas")
        e2e.wait_until(lambda: ctl.ctl(leader.client_address, "snapshot", "save", backup)[0] == 0, "a backup is made")
        self.assertIn(" 301 keys", self.ctl(cluster, "snapshot", "status", backup))

    def test_a_standby_that_has_just_joined_repairs_the_only_voter(self):
        cluster = e2e.Cluster(2)
        self.addCleanup(cluster.close)
        one, two = cluster.start_bootstrapped()
        cluster.wait_healthy()
        damage.wait_metric(two, "replicas_without_checksums", 0)
        fill(one.client)
        cluster.wait_equal_revision()
        damage.zero(damage.stop(one), "members")
        one.start()
        self.assertEqual(value_at(one), [VALUE])
        self.assertEqual(damage.metric(one, "repairs_total"), 1)


if __name__ == "__main__":
    e2e.main()
