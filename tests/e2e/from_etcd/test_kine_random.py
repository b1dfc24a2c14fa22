# SPDX-License-Identifier: Apache-2.0
"""Files of kine with random cells and bytes: a restore refuses each with a reason, or makes a sound store. SEEDS=N tries more."""
import collections
import contextlib
import os
import pathlib
import random
import shutil
import sqlite3
import unittest

from harness import cluster as e2e

COLUMNS = ["id", "name", "created", "deleted", "create_revision", "prev_revision", "lease", "value"]
CELLS = [None, -2**63, -1, 0, 1, 2, 7, 2**43, 2**63 - 1, 1.5, "", "/0", "gap-7", "compact_rev_key", "compact_rev_key_apiserver", b"\0\x1b|"]


def make(path, chance):
    path.unlink(missing_ok=True)
    with contextlib.closing(sqlite3.connect(path)) as db, db:
        db.executescript(f"PRAGMA page_size=512; PRAGMA synchronous=OFF; CREATE TABLE kine({', '.join(COLUMNS)})")
        rows = [[1, "compact_rev_key", 1, 0, 0, 4, 0, ""]]
        rows += [[i, f"/{i % 4}", i < 6, i > 9, 2 + (i - 2) % 4, max(i - 4, 0), 60 * (i % 2), "v"] for i in range(2, 12)]
        for _ in range(chance.randrange(4)):
            chance.choice(rows)[chance.randrange(len(COLUMNS))] = chance.choice(CELLS)
        db.executemany("INSERT INTO kine VALUES (?, ?, ?, ?, ?, ?, ?, ?)", rows)
    content = bytearray(path.read_bytes())
    for _ in range(chance.choice([0, 0, 2])):
        content[chance.randrange(len(content))] = chance.randrange(256)
    path.write_bytes(content)


class RandomKine(unittest.TestCase):
    def test_refused_or_sound(self):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        node, path, codes = cluster["n1"], pathlib.Path(cluster.directory, "state.db"), collections.Counter()
        for seed in range(int(os.environ.get("SEEDS", 100))):
            with self.subTest(seed=seed):
                make(path, random.Random(seed))
                shutil.rmtree(node.data_dir, ignore_errors=True)
                code, _, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", str(path), "-f", node.config_path])
                codes[code] += 1
                if code == 0:
                    code, out, err = e2e.run([e2e.HOLDFASTCTL, "check", "-f", node.config_path])
                    self.assertEqual(code, 0, out + err)
                else:
                    self.assertEqual((code, str(path) in err, "\x1b" in err), (1, True, False), err)
        self.assertEqual(set(codes), {0, 1})


if __name__ == "__main__":
    e2e.main()
