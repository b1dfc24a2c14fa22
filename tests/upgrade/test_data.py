# SPDX-License-Identifier: Apache-2.0
"""
Data directories that released versions wrote (make_data.py, data/) open with today's version: clients are
answered the same at every revision. Every row of 0.1.0 is still there after a stop, and the backups and archives of later
versions can be restored.
"""
from __future__ import annotations

import json
import pathlib
import tarfile
import unittest

import contents
from harness import released
import stored

from harness import cluster as e2e
from harness.users import DENIED, NO_USER, User, refusal

DATA = pathlib.Path(__file__).resolve().parent / "data"


class KeptData(unittest.TestCase):
    maxDiff = 4000

    def open(self, name: str, count: int, extra: str = "") -> tuple[e2e.Cluster, dict[str, object]]:
        cluster = e2e.Cluster(count, name="kept", extra=extra)
        self.addCleanup(cluster.close)
        with tarfile.open(DATA / f"{name}.tar.xz") as archive:
            archive.extractall(cluster.directory)
        expected = json.loads((pathlib.Path(cluster.directory) / "expected.json").read_text(encoding="utf-8"))
        cluster.start()
        return cluster, expected

    def check(self, cluster: e2e.Cluster, expected: dict[str, object]) -> None:
        for node in cluster:
            with self.subTest(node=node.name):
                answers = stored.answers(node.client, expected["compacted"])
                for what, told in expected["answers"].items():
                    self.assertEqual(answers[what], told, what)
        for node in cluster:
            self.assertEqual(node.terminate(), 0)
        for node in cluster:
            with self.subTest(node=node.name):
                kept = expected["rows"][node.name]
                self.assertGreater(len(kept["history"]), 40)
                rows = stored.rows(pathlib.Path(node.data_dir), kept)
                for table in kept:
                    self.assertEqual(rows[table], kept[table], table)

    def test_one_node_that_was_killed(self) -> None:
        self.check(*self.open("one", 1))

    def test_three_nodes(self) -> None:
        self.check(*self.open("three", 3))

    def check_answers(self, node: e2e.Node, expected: dict[str, object], restored: bool, history: bool = True) -> None:
        with User(node.client_address) as root, User(node.client_address) as ann:
            if expected["rights"]["users"]:
                self.assertEqual(refusal(root.range, "last"), NO_USER)
                root.log_in("root")
                self.assertEqual((refusal(ann.log_in("ann").range, "ann/k"), refusal(ann.range, "last")), (None, DENIED))
            self.assertEqual(stored.rights(root), expected["rights"])
            last = max(map(int, expected["answers"]["revisions"]))  # with partitions, a start skips many revisions
            answers = stored.answers(root, expected["compacted"] if history else last + 1, last)
            self.assertEqual(answers["revisions"], expected["answers"]["revisions"] if history else {})
            self.assertEqual(stored.keys(root), expected["answers"]["revisions"][str(last)])
            self.assertEqual(answers["leases"], expected["answers"]["leases"])
            self.assertEqual(answers["members"] == expected["answers"]["members"], not restored)
            for folder, responses in expected.get("receipts", {}).items():
                for key in (f"a/{folder}/session", f"z/{folder}/limit"):
                    ttl_s = int(contents.ask(node.client_address, root, "GET", "/kv/" + key).headers["x-holdfast-ttl"])
                    self.assertAlmostEqual(ttl_s, contents.A_YEAR_S, delta=contents.A_YEAR_S / 50)
                if restored:  # a backup need not have receipts
                    self.assertEqual(contents.ask(node.client_address, root, "POST", f"/kv/a/{folder}/counter?add=1").json, 42)
                else:
                    self.assertEqual(contents.write_with_receipts(node.client_address, root, folder), responses)
                    self.assertEqual(stored.keys(root), expected["answers"]["revisions"][str(last)])

    def restore(self, node: e2e.Node, *command: str) -> None:
        node.terminate()
        node.wipe()
        code, _, err = e2e.run([e2e.HOLDFASTCTL, *command, "-f", node.config_path])
        self.assertEqual(code, 0, err)
        node.start()
        node.wait_healthy()

    def check_with_backup(self, name: str, extra: str, has_archive: bool = False) -> None:
        """The first start reaches the formats of 0.5. The second one finishes the upgrade."""
        cluster, expected = self.open(name, 1, extra)
        node = cluster["n1"]
        self.check_answers(node, expected, False)
        node.terminate()
        node.write_config(extra="membership = { finish_upgrade_after_s = 0; }; auth = { metrics = false; };")
        cluster.start()
        level = f"\nholdfast_feature_level {released.todays_level()[0]}\n"
        e2e.wait_until(lambda: level in e2e.http_get(node.client_address, "/metrics")[1], "the newest feature level")
        self.check_answers(node, expected, False)
        self.restore(node, "snapshot", "restore", f"{cluster.directory}/backup.db")
        self.check_answers(node, expected, True, history=False)
        self.restore(node, "snapshot", "restore", f"{cluster.directory}/backup.db", "--bump-revision", "0")
        self.check_answers(node, expected, True, history=not extra)  # a backup of partitions has none
        if has_archive:
            node.write_config(extra=f'backup = {{ to = "{cluster.directory}/archive"; }};')
            self.restore(node, "backup", "restore")
            self.check_answers(node, expected, True, history=False)
        cluster.check_logs()

    def test_a_salvage_of_files_that_today_s_version_has_never_opened(self) -> None:
        for name in ("0.2-partitions", "0.5-one", "0.5-partitions"):
            cluster = e2e.Cluster(1, name="kept")
            self.addCleanup(cluster.close)
            with self.subTest(name), tarfile.open(DATA / f"{name}.tar.xz") as archive:
                archive.extractall(cluster.directory)
                node, backup = cluster["n1"], f"{cluster.directory}/salvaged.db"
                node.write_config()
                code, out, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "salvage", backup, "-f", node.config_path])
                self.assertEqual((code, "may be incomplete" in out, "cannot be used" in out), (0, "part" in name, False), out + err)
                node.wipe()
                self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", backup, "-f", node.config_path])[0], 0)
                cluster.start()
                expected = json.loads((pathlib.Path(cluster.directory) / "expected.json").read_text(encoding="utf-8"))
                self.check_answers(node, expected, True, history=False)

    def test_one_group_of_0_2(self) -> None:
        self.check_with_backup("0.2-one", "")

    def test_partitions_and_users_of_0_2(self) -> None:
        self.check_with_backup("0.2-partitions", contents.PARTITIONS)

    def test_one_group_of_0_3(self) -> None:
        self.check_with_backup("0.3-one", "", has_archive=True)

    def test_partitions_and_users_of_0_3(self) -> None:
        self.check_with_backup("0.3-partitions", contents.PARTITIONS, has_archive=True)

    def test_one_group_of_0_4(self) -> None:
        self.check_with_backup("0.4-one", "", has_archive=True)

    def test_partitions_and_users_of_0_4(self) -> None:
        self.check_with_backup("0.4-partitions", contents.PARTITIONS, has_archive=True)

    def test_one_group_of_0_5(self) -> None:
        self.check_with_backup("0.5-one", "", has_archive=True)

    def test_partitions_and_users_of_0_5(self) -> None:
        self.check_with_backup("0.5-partitions", contents.PARTITIONS, has_archive=True)


if __name__ == "__main__":
    e2e.main()
