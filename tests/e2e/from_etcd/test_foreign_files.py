# SPDX-License-Identifier: Apache-2.0
"""Hand-made files of etcd and kine: rare states, contents beyond holdfast's limits, and damage."""
import contextlib
import hashlib
import os
import pathlib
import shutil
import sqlite3
import struct

from harness import cluster as e2e, moving, users
from harness.bolt import File, database, delete, field, lease, message, put, revision


class ForeignTest(moving.MoveTest):
    def file(self, content):
        pathlib.Path(self.path("db")).write_bytes(content)
        return self.path("db")

    def refused(self, *cases):
        node = self.cluster()["n1"]
        for text, content in cases:
            with self.subTest(text):
                self.assertIn(text, self.snapshot("restore", self.file(content), "-f", node.config_path, code=1))
                self.assertFalse(os.path.exists(node.group_dir))


class Etcd(ForeignTest):
    def test_an_unfinished_compaction_and_a_deletion_at_its_revision(self):
        rows = (put(3, b"a", b"superseded", 2, 2) | delete(5, b"b") | put(6, b"a", b"kept", 2, 3) | delete(8, b"c") | put(9, b"b")
                | put(10, moving.LAST))
        file = self.file(database(512, key=rows, meta={b"finishedCompactRev": revision(2), b"scheduledCompactRev": revision(8)}))
        seen = moving.everything(self.client(self.holdfast(file).client_address))
        self.assertEqual((seen["watch 7"], seen["read 8"]), ([8], [(b"a", b"kept", 2, 6, 3, 0)]))
        self.assertEqual([(kind, pair[0]) for kind, pair, _ in seen["watch 8"]], [(1, b"c"), (0, b"b"), (0, moving.LAST)])
        self.snapshot("export", "--etcd", self.path("out"), "--from", file)
        self.assertNotIn(b"superseded", pathlib.Path(self.path("out")).read_bytes())
        self.same(moving.everything(self.client(self.etcd(self.path("out")).address)), seen)

    def test_old_reads_of_a_hot_key_can_jump(self):
        rows = {key: value for i in range(1, 9) for key, value in put(i, b"hot", created=1, version=i).items()}
        node = self.cluster()["n1"]
        self.snapshot("restore", self.file(database(key=rows)), "-f", node.config_path)
        with contextlib.closing(sqlite3.connect(os.path.join(node.group_dir, "kv.db"))) as db:
            self.assertEqual([row[0] for row in db.execute("SELECT jump_change >> 20 FROM history")], [0, 1, 0, 3, 4, 3, 0, 7])

    def test_negative_and_missing_leases_and_the_largest_value(self):
        rows = put(2, b"a", lease=-5) | put(3, b"b", lease=7) | put(4, b"c", bytes((3 << 20) - 1))
        file = self.file(database(key=rows, lease=lease(-5, 3600) | lease(5, 7200)))
        self.assertIn("leases that no longer exist (1)", self.snapshot("status", file))
        ours = self.client(self.holdfast(file).client_address)
        seen = moving.present(ours)
        self.assertEqual([seen[f"lease {n}"] for n in (-5, 5, 7)], [(3600, [b"a"]), (7200, []), (9000000000, [b"b"])])
        exported = self.export(ours)
        self.same(moving.present(self.client(self.holdfast(exported).client_address)), seen)
        self.same({"keys": moving.pairs(self.client(self.etcd(exported).address))}, {"keys": seen["keys"]})

    def test_odd_permissions_and_alarms(self):
        role = b"".join(field(2, message(*p)) for p in ((0, b"a", b"b"), (1, b"a", b"b"), (2, b"z", b"a")))
        file = self.file(database(authRoles={b"r": role, b"holdfast-backup": b""}, auth={b"authRevision": struct.pack(">Q", 77)},
                                  alarm={message(1, 2): b""}))
        self.assertRegex(self.snapshot("status", file), '(?s)alarm CORRUPT.*may read all keys.*the role "r" is left out')
        ours = self.client(self.holdfast(file).client_address)
        self.assertEqual((moving.present(ours)["role r"], ours.auth("AuthStatus").authRevision), ([(b"a", b"b", users.READWRITE)], 77))

    def test_limits(self):
        self.refused(('the key "\\x1b[2J" of revision 2', database(key=put(2, b"\x1b[2J", bytes(3 << 20)))),
                     ("the revision 8796093022208", database(key=put(1 << 43, b"a"))),
                     ("the revision 8796093022209", database(meta={b"finishedCompactRev": revision((1 << 43) + 1)})),
                     ("more than 1048576 keys", database(key=put(2, b"a", sub=1 << 20))),
                     ("the lease 0000000000000001", database(lease=lease(1, 1 << 40))),
                     ("at most 255 bytes", database(authUsers={b"u" * 256: b""})),
                     ('the role "\\xff"', database(authRoles={b"\xff": b""})),
                     ("a cost of at most 15", database(authUsers={b"u": message(b"u", b"$2a$16$" + b"a" * 53)})),
                     ('"u": role name not found', database(authUsers={b"u": field(3, b"gone")})),
                     ("too many users, roles or permissions", database(authRoles={b"r": field(2, message(0, bytes(1 << 20)))})),
                     ("root user does not exist", database(auth={b"authEnabled": b"\1"})),
                     ('the format of etcd "3.8.0"', database(meta={b"storageVersion": b"3.8.0"})),
                     ('it has the bucket "other"', database(other={b"a": b""})), ("it is empty", database()))

    def test_status_accepts_a_sound_snapshot_beyond_the_limits(self):
        content = database(key=put(1 << 43, b"a"))
        self.assertRegex(self.snapshot("status", self.file(content + hashlib.sha256(content).digest())), "right\n.*warning.*cannot hold")

    def test_damage(self):
        good = database(key=put(2, b"a") | put(3, b"b"))

        def changed(at, number):
            return good[:at] + struct.pack("<H", number) + good[at + 2 :]

        def tree(make):
            file = File()
            return file.finish(key=make(file))

        leaf = 3 * 4096
        self.refused(("SHA-256", good + bytes(32)), ("cut off", good[:-4096]), ("cut off", good[:-100]), ("cut off", good[:20]),
                     ("page 1 fails its checksum", changed(4096 + 32, 9)), ("impossible size", database(256, key={}, meta={})),
                     ("wrong number", changed(leaf, 9)), ("neither a branch nor a leaf", changed(leaf + 8, 16)),
                     ("too many elements", changed(leaf + 10, 999)), ("page 4 is used twice", changed(leaf + 12, 1)),
                     ("bucket within a bucket", changed(leaf + 16, 1)), ("wrong place", changed(leaf + 28, 9999)),
                     ("wrong place", changed(leaf + 36, 16)),
                     ("page 3 is used twice", tree(lambda f: f.branch({b"a": 3}))),
                     ("outside of the data", tree(lambda f: f.branch({b"a": 1 << 63}))),
                     ("too deep", tree(lambda f: min(f.branch({b"a": page}) for page in range(4, 44)))),
                     ("out of order", tree(lambda f: f.tree([put(3, b"a"), put(2, b"a")]))),
                     ("out of order", tree(lambda f: f.branch({revision(3): f.leaf(put(2, b"a"))}))),
                     ("is impossible", database(key=put(2, b"a") | delete(2, b"a"))), ("is impossible", database(key=put(2, b""))),
                     ("is impossible", database(key=put(2, b"a", created=3))),
                     ("revision 3 is impossible", database(key=delete(2, b"a") | delete(3, b"a"))),
                     ("revision 3 is impossible", database(key=delete(2, b"a") | put(3, b"a", version=2))),
                     ('bucket "key" cannot be read', database(key={revision(2): b"\x0a\x7f"})),
                     ('bucket "auth" cannot be read', database(auth={b"authEnabled": b"\3"})))


class Kine(ForeignTest):
    """tests/etcd_files/test_kine.py has the real kine."""

    def setUp(self):
        super().setUp()
        self.db = self.enterContext(contextlib.closing(sqlite3.connect(self.path("state.db"))))
        self.db.executescript("""
            PRAGMA journal_mode=WAL;
            CREATE TABLE kine(id INTEGER PRIMARY KEY, name INTEGER, created, deleted, create_revision, prev_revision, lease, value);
            INSERT INTO kine VALUES (1, 'compact_rev_key', 1, 0, 0, 3, 0, ''), (2, '/a', 1, 0, 0, 1, 0, 'one'),
                (3, 'compact_rev_key_apiserver', 1, 0, 0, 0, 0, '7'), (4, '/a', 0, 0, 2, 2, 3600, x'00ff'),
                (5, 'compact_rev_key_apiserver', 0, 0, 3, 3, 0, CAST('8|4' AS BLOB)), (6, 'gap-6', 1, 0, 0, 0, 0, NULL),
                (7, 'gap-6', 0, 1, 6, 6, 0, 'old'), (8, 'gap-8', 0, 1, 0, 0, 0, NULL);""")

    def test_rows_in_the_write_ahead_log(self):
        self.assertIn("is running on it", self.snapshot("status", self.path("state.db"), code=1))
        os.mkdir(self.path("copy"))
        copies = [pathlib.Path(shutil.copy(self.path(name), self.path("copy"))) for name in ("state.db", "state.db-wal")]
        before = {path: path.read_bytes() for path in copies}
        ours = self.client(self.holdfast(str(copies[0])).client_address)
        self.assertEqual({path: path.read_bytes() for path in copies[0].parent.iterdir()}, before)
        self.assertEqual(moving.present(ours), {"keys": [(b"/a", b"\0\xff", 2, 4, 2, 3600), (b"compact_rev_key", b"4", 3, 5, 8, 0)],
                                                "lease 3600": (3600, [b"/a"])})
        self.assertEqual(moving.pairs(ours, 3), [(b"/a", b"one", 2, 2, 1, 0), (b"compact_rev_key", b"0", 3, 3, 7, 0)])
        self.assertIn("compacted", users.refusal(moving.pairs, ours, 2))
        answer = ours.range("gap-6", revision=6)
        self.assertEqual((answer.count, answer.header.revision), (1, 8))

    def test_a_damaged_log_loses_no_writes_silently(self):
        self.db.executescript("".join(f"INSERT INTO kine VALUES ({i}, '/{i}', 1, 0, 0, 0, 0, '');" for i in range(9, 19)))
        wal = bytearray(pathlib.Path(self.path("state.db-wal")).read_bytes())
        wal[-20000] ^= 1
        pathlib.Path(self.path("db-wal")).write_bytes(wal)
        self.refused(("later transactions are lost", pathlib.Path(self.path("state.db")).read_bytes()))
        e2e.run(["sqlite3", self.path("db"), "VACUUM"])
        self.snapshot("status", self.path("db"))

    def test_the_log_of_an_empty_file_stays(self):
        wal = shutil.copy(self.path("state.db-wal"), self.path("db-wal"))
        self.refused(("it is empty", b""))
        self.assertTrue(os.path.exists(wal))

    def test_damage(self):
        def after(script):
            self.db.executescript(script + "; PRAGMA wal_checkpoint")
            return pathlib.Path(self.path("state.db")).read_bytes()

        self.refused(("it is damaged", after("")[:4096]), ("it is damaged", after("")[:4096] + bytes(4096)),
                     ("at revision 2 is impossible", after("UPDATE kine SET name = NULL WHERE id = 2")),
                     ("no such column: lease", after("ALTER TABLE kine DROP COLUMN lease")),
                     ("generated column", after("ALTER TABLE kine ADD COLUMN lease AS (0)")),
                     ("another program", after("DROP TABLE kine; CREATE VIEW kine AS SELECT 1")))


if __name__ == "__main__":
    e2e.main()
