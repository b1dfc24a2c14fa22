# SPDX-License-Identifier: Apache-2.0
"""`holdfastctl sql` on the files of released versions."""
import json
import pathlib
import tarfile
import unittest

from harness import cluster as e2e, inspecting


class Released(unittest.TestCase):
    def test_sql_reads_their_files(self):
        for name in ("three", "0.2-one", "0.2-partitions", "0.3-one", "0.3-partitions", "0.4-one", "0.4-partitions"):
            with self.subTest(name):
                cluster = e2e.Cluster(1)
                self.addCleanup(cluster.close)
                with tarfile.open(pathlib.Path(__file__).parent / "data" / f"{name}.tar.xz") as archive:
                    archive.extractall(cluster.directory)
                expected = json.loads(pathlib.Path(cluster.directory, "expected.json").read_text(encoding="utf-8"))["answers"]
                node, copy = cluster["n1"], f"{cluster.directory}/copy.db"
                before = inspecting.files(node)
                revision = json.loads(inspecting.sql(node, "--save", copy, "-o", "json"))["revision"]
                self.assertEqual(inspecting.plain(copy, "SELECT count(*) FROM keys"), [(len(expected["revisions"][str(revision)]),)])
                self.assertEqual(inspecting.rows(node, "SELECT op FROM log WHERE op GLOB 'operation*'"), [])
                self.assertEqual(inspecting.files(node), before)


if __name__ == "__main__":
    e2e.main()
