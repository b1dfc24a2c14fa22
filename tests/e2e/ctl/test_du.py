# SPDX-License-Identifier: Apache-2.0
"""`holdfastctl du` and GetSizes, and that they agree with `holdfastctl sql`."""
import unittest

from harness import cluster as e2e, ctl, groups, inspecting, rpc, users

KEY_BYTES = len("bench/0000000000")


def get_sizes(client, **fields):
    messages = rpc.proto("holdfast")
    return client.call("/holdfast.v1.Cluster/GetSizes", messages.GetSizesRequest(**fields), messages.GetSizesResponse)


class Sizes(unittest.TestCase):
    def start(self, count=1, extra=""):
        cluster = e2e.Cluster(count, extra=extra)
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        return cluster.start()

    def ctl(self, node, words):
        code, out, err = ctl.ctl(node.client_address, *words.split())
        self.assertEqual(code, 0, err)
        return out

    def agree(self, asked, read):
        e2e.wait_until(lambda: inspecting.folders_by_du(asked) == inspecting.folders_by_sql(read), "du agrees with sql")

    def test_a_node_without_the_replica_agrees_with_sql_on_another(self):
        n1, n2 = self.start(2, 'partitions = ({ name = "all"; to = "b/2"; }, { name = "far"; from = "b/2"; nodes = ["n2"]; voters = 1; });')
        for key in ("a", "b/1", "b/1", "b/2", "b/x/y", "gone/1"):
            n1.client.put(key, "12345")
        n1.client.delete("gone/1")
        self.assertEqual(inspecting.folders_by_du(n1), [("a", 1, 6, 0, 0), ("b/", 3, 26, 1, 8), ("gone/", 0, 0, 2, 17)])
        self.assertEqual(inspecting.folders_by_du(n1, "b/"), [("b/1", 1, 8, 1, 8), ("b/2", 1, 8, 0, 0), ("b/x/", 1, 10, 0, 0)])
        self.assertEqual(inspecting.folders_by_du(n1, "g", "--separator", "ne"), [("gone", 0, 0, 2, 17)])
        self.agree(n1, n2)
        self.ctl(n2, f"compact {n1.client.put('z', '').header.revision} --physical")
        e2e.wait_until(lambda: inspecting.du(n1)["total"]["history_rows"] == 0, "the history is gone")
        self.agree(n1, n2)
        e2e.wait_until(lambda: inspecting.rows(n1, "SELECT name, here FROM partitions") == [("all", 1), ("far", 0)], "n1 has the map")
        self.assertIn("no replica of 1 of 2 partitions, so their keys are missing: far",
                      e2e.run(inspecting.command(n1, "SELECT * FROM keys"))[2])
        self.assertEqual(e2e.run(inspecting.command(n1, "SELECT * FROM members, users"))[2], "")
        copy = f"{n1.cluster.directory}/copy.db"
        inspecting.sql(n1, "--save", copy)
        self.assertIn("missing: far", inspecting.plain(copy, "SELECT notes FROM saved")[0][0])

    def test_a_partition_that_is_down_is_named(self):
        n1, n2, n3 = self.start(3, 'partitions = ({ name = "near"; to = "m"; nodes = ["n1"]; voters = 1; },'
                                   '{ name = "far"; from = "m"; nodes = ["n3"]; voters = 1; });')
        for key in ("a", "z"):
            n1.client.put(key, "v")
        e2e.wait_until(lambda: [p.replicas for p in groups.ask(n1).partitions] == [["n1"], ["n3"]], "each partition has one replica")
        n3.kill9()
        e2e.wait_until(lambda: n1.client.range("a"), "the other partition serves")
        code, out, err = ctl.ctl(n1.client_address, "du")
        self.assertEqual((code, out), (1, ""))
        self.assertRegex(err, "partition far .* has no leader")
        self.assertEqual(inspecting.folders_by_du(n1, "a"), [("a", 1, 2, 0, 0)])
        n2.kill9()
        e2e.wait_until(lambda: "all partitions need) has no leader" in ctl.ctl(n1.client_address, "du", "a")[2], "du names group 0")

    def test_tables_align_all_scripts_and_escape_direction_marks(self):
        (node,) = self.start()
        for key in ("日本語/", "Zoë", "Zoe\u0308", "a\u202eb"):
            node.client.put(key, "v")
        self.agree(node, node)
        for table in (self.ctl(node, "du"), inspecting.sql(node, "SELECT key FROM keys")):
            for cell in (r'| "a\u202eb" |', "| 日本語/    |", "| Zoë        |", "| Zoe\u0308        |"):
                self.assertIn(cell, table)

    def test_many_keys_in_one_folder_and_their_deletion(self):
        (node,) = self.start()
        self.ctl(node, "bench put --requests 12000 --key-count 1000000 --value-size 4")
        node.client.put("bench/0000500000+", "v" * 1000)
        count = node.client.prefix("bench/", count_only=True).count
        self.assertLess(len(get_sizes(node.client, prefix=b"bench/").sizes), count / 2)
        answer = inspecting.du(node, "bench/", "--limit", "3")
        self.assertEqual((answer["sizes"][0]["name"], answer["others"]["keys"], answer["total"]["keys"]),
                         ("bench/0000500000+", count - 3, count))
        node.client.delete("bench/", "bench0")
        total = inspecting.du(node)["total"]
        self.assertEqual((total["keys"], total["history_rows"]), (0, 12001 + count))
        self.agree(node, node)

    def test_no_row_counts_twice_during_a_split_or_merge(self):
        (node,) = self.start(1, groups.listed(["b"]))
        self.ctl(node, "bench put --requests 20000 --key-count 4 --value-size 4")
        expected = [("bench/", 4, 4 * (KEY_BYTES + 4), 19996, 19996 * (KEY_BYTES + 4))]
        self.agree(node, node)
        for change in ({"action": "SPLIT", "name": "new", "at": b"bench/0000000001"}, {"action": "MERGE", "name": "new", "other": "p1"}):
            answers = [get_sizes(node.client, prefix=b"bench/")]  # it ends within the history of a key that moves
            version = groups.change(node, **change)
            busy = True
            while busy:
                state = groups.ask(node)
                busy = state.version < version or any(p.progress for p in state.partitions)
                self.assertEqual(inspecting.folders_by_du(node), expected)
                _, out, err = e2e.run(inspecting.command(node, "--csv", "SELECT count(*) AS n FROM history"))
                self.assertTrue(out == "n\n20000\n" or "are missing" in err, out + err)
            while answers[-1].resume:
                answers.append(get_sizes(node.client, prefix=b"bench/", resume=answers[-1].resume))
            self.assertEqual(sum(size.keys + size.history_rows for answer in answers for size in answer.sizes), 20000)
            self.agree(node, node)

    def test_rights_and_bad_input(self):
        (node,) = self.start()
        with users.User(node.client_address) as root, users.User(node.client_address) as ann:
            secret = root.put("secret", "v").header.revision
            root.put(b"ann/\x1b[2J", "hidden")
            root.put(b"\xff\xff", "v")
            self.assertIn(r'"ann/\x1b[2J"', self.ctl(node, "du ann/"))
            root.add("ann")
            root.enable()
            self.assertEqual(users.refusal(get_sizes, ann, prefix=b"ann/"), users.NO_USER)
            ann.log_in("ann")
            self.assertEqual([size.live_bytes for size in get_sizes(ann, prefix=b"ann/").sizes], [14])
            for prefix in (b"", b"ann", b"secret"):
                self.assertEqual(users.refusal(get_sizes, ann, prefix=prefix), users.DENIED)
            self.assertEqual([size.name for size in get_sizes(root, prefix=b"\xff").sizes], [b"\xff\xff"])
            self.assertIn("resume must be", users.refusal(get_sizes, root, resume=b"x"))
            for change in (secret << 20, 2**64 - 1):
                self.assertFalse(get_sizes(ann, prefix=b"ann/", resume=change.to_bytes(8, "little") + b"\x1b[2J").sizes)


if __name__ == "__main__":
    e2e.main()
