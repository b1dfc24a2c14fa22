# SPDX-License-Identifier: Apache-2.0
"""
holdfastctl compact, hash and snapshot, and the reading options that came with them.
"""
import fcntl
import gzip
import hashlib
import json
import os
import pathlib
import shutil
import signal
import sqlite3
import stat
import subprocess
import tempfile
import threading

from harness import cluster as e2e, rpc
from harness.ctl import OK, REFUSED, SERVER, UNREACHABLE, USAGE, CtlTest, on_terminal


class Maintenance(CtlTest):
    def setUp(self):
        self.directory = tempfile.mkdtemp(prefix="holdfast-ctl-")
        self.addCleanup(shutil.rmtree, self.directory)
        self.file = os.path.join(self.directory, "backup.db")

    def test_compact(self):
        self.ok("put", "c", "1")
        old = self.revision()
        self.ok("put", "c", "2")
        self.assertEqual(self.ok("compact", str(old + 1)), f"compacted revision {old + 1}\n")
        self.fails(REFUSED, "compacted", "get", "c", "--rev", str(old))
        self.fails(REFUSED, "compacted", "compact", str(old))
        self.fails(REFUSED, "future revision", "compact", str(old + 1000))
        self.ok("put", "c", "3")
        self.assertEqual(self.ok("compact", str(old + 2), "--physical", "-o", "json"), f'{{"compacted":{old + 2}}}\n')
        for words in ((), ("x",), ("1", "2")):
            self.fails(USAGE, "usage", "compact", *words)

    def test_filters(self):
        self.ok("del", "g/", "--prefix")
        first = self.revision() + 1
        for key in ("g/1", "g/2", "g/1"):
            self.ok("put", key, "x")
        for option, revision, wanted in (("--min-mod-rev", first + 2, "g/1\n"), ("--max-mod-rev", first + 1, "g/2\n"),
                                         ("--min-create-rev", first + 1, "g/2\n"), ("--max-create-rev", first, "g/1\n")):
            self.assertEqual(self.ok("get", "g/", "--prefix", "--keys-only", option, str(revision)), wanted, option)

    def test_hash(self):
        self.ok("put", "hash", "1")
        revision = self.revision()
        self.ok("put", "hash", "2")
        out = self.ok("hash")
        self.assertIn(f"{len(self.addresses)} of {len(self.addresses)} members agree at revision {revision + 1}", out)
        got = json.loads(self.ok("hash", "-o", "json"))
        self.assertEqual((got["agree"], got["revision"], len(got["members"])), (True, revision + 1, len(self.addresses)))
        earlier = json.loads(self.ok("hash", "-o", "json", "--rev", str(revision)))
        self.assertNotEqual(earlier["members"][0]["hash"], got["members"][0]["hash"])
        code, out, _ = self.run_ctl("hash", "--rev", str(revision + 1000))
        self.assertEqual(code, REFUSED)
        self.assertIn("future revision", out)
        self.fails(USAGE, "usage", "hash", "surplus")
        self.fails(UNREACHABLE, "no endpoint", "hash", endpoints=f"127.0.0.1:{e2e.free_port()}")

    def run_ctl(self, *words, endpoints=None):
        return e2e.run([e2e.HOLDFASTCTL, "--endpoints", endpoints or self.endpoints, *words])

    def test_hashes_that_differ(self):
        """Members as they must never be: one differs, one has compacted elsewhere, one is gone."""
        answers = []

        def serve(address, index):
            def members(_requests, _context):
                yield rpc.proto("rpc").MemberListResponse(members=[
                    {"ID": i + 1, "name": f"m{i}", "clientURLs": ["http://" + a]} for i, a in enumerate(all_addresses)]
                ).SerializeToString()

            def hash_kv(_requests, _context):
                value, compacted = answers[index]
                yield rpc.proto("rpc").HashKVResponse(header={"revision": 7}, hash=value,
                                                      compact_revision=compacted).SerializeToString()

            return {"/etcdserverpb.Cluster/MemberList": members, "/etcdserverpb.Maintenance/HashKV": hash_kv}

        all_addresses = []
        fakes = [self.fake(serve(None, i)) for i in range(2)]
        all_addresses += [fake.address for fake in fakes]
        for answers, code, text, agree in (([(1, 3), (1, 3)], OK, "2 of 2 members agree at revision 7", True),
                                           ([(1, 3), (2, 3)], REFUSED, "THEY DIFFER", False),
                                           ([(1, 3), (1, 4)], OK, "2 of 2 members agree at revision 7", True),
                                           ([(1, 3), (2, 4)], REFUSED, "not comparable", None)):
            got, out, err = self.run_ctl("hash", endpoints=fakes[0].address)
            self.assertEqual(got, code, err)
            self.assertIn(text, out)
            got, out, err = self.run_ctl("hash", "-o", "json", endpoints=fakes[0].address)
            self.assertEqual((got, json.loads(out)["agree"]), (code, agree))
        answers = [(1, 3), (1, 3)]
        all_addresses.append(f"127.0.0.1:{e2e.free_port()}")
        got, out, _ = self.run_ctl("hash", endpoints=fakes[0].address)
        self.assertEqual(got, REFUSED)
        self.assertIn("2 of 3 members agree", out)

    # ---- snapshots

    def test_save(self):
        self.ok("put", "snap", "x" * 100000)
        self.assertEqual(self.ok("snapshot", "save", self.file), f"Snapshot saved at {self.file}\n")
        self.assertEqual(os.listdir(self.directory), ["backup.db"])
        self.assertEqual(stat.S_IMODE(os.stat(self.file).st_mode), 0o600)
        with open(self.file, "rb") as file:
            content = file.read()
        self.assertEqual(content[-32:], hashlib.sha256(content[:-32]).digest())
        status = json.loads(self.ok("snapshot", "status", self.file, "-o", "json"))
        self.assertEqual((status["bytes"], status["sha256"]), (len(content) - 32, "right"))
        self.assertIn(SERVER, status["kind"])
        self.assertIn("SHA-256 right", self.ok("snapshot", "status", self.file))
        if SERVER == "holdfast":
            self.assertGreater(status["keys"], 0)
            self.assertEqual(sqlite3.connect(self.file).execute("PRAGMA integrity_check").fetchall(), [("ok",)])
        self.ok("put", "snap", input_text="y" * 200000)
        self.ok("snapshot", "save", self.file, "-o", "json")  # replaces the old one
        for at in (0, len(content) // 2, len(content) - 1):
            bad = bytearray(content)
            bad[at] ^= 1
            with open(self.file, "wb") as file:
                file.write(bad)
            code, out, err = self.run_ctl("snapshot", "status", self.file)
            self.assertEqual(code, REFUSED)
            self.assertIn("SHA-256 wrong", out)
            self.assertIn("damaged", err)

    def test_compaction_that_takes_long(self):
        """The rows of a large store go after the call has timed out. The compaction stands, and the tool finds that out."""
        asked = []

        def compact(requests, context):
            asked.append(rpc.proto("rpc").CompactionRequest.FromString(next(requests)).physical)
            if asked[-1]:
                context.abort(rpc.grpc.StatusCode.UNAVAILABLE, "etcdserver: request timed out")
            context.abort(rpc.grpc.StatusCode.OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted")
            yield b""

        server = self.fake({"/etcdserverpb.KV/Compact": compact})
        code, out, err = self.run_ctl("compact", "5", "--physical", endpoints=server.address)
        self.assertEqual((code, out, asked), (OK, "compacted revision 5\n", [True, False]), err)
        self.assertIn("continues in the background", err)

    def snapshots(self, blobs, status=None):

        def serve(_requests, context):
            for blob in blobs:
                yield rpc.proto("rpc").SnapshotResponse(blob=blob).SerializeToString()
            if status is not None:
                context.abort(getattr(rpc.grpc.StatusCode, status), "told so")

        return self.fake({"/etcdserverpb.Maintenance/Snapshot": serve}).address

    def test_pieces(self):
        """The digest is found however the stream is cut into pieces; a stream that is an SQLite file opens."""
        source = os.path.join(self.directory, "source")
        with sqlite3.connect(source) as database:
            database.execute("CREATE TABLE t(x)")
            database.execute("INSERT INTO t VALUES (42)")
        database.close()
        with open(source, "rb") as file:
            content = file.read()
        whole = content + hashlib.sha256(content).digest()
        for cuts in ([], [len(content)], [1, 2, 3, len(content) + 1], [len(whole) - 1], list(range(len(content) - 40, len(whole), 7))):
            edges = [0, *cuts, len(whole)]
            self.ok("snapshot", "save", self.file, endpoints=self.snapshots([whole[a:b] for a, b in zip(edges, edges[1:])]))
            with open(self.file, "rb") as file:
                self.assertEqual(file.read(), whole, cuts)
        self.assertIn("holdfast (SQLite)", self.ok("snapshot", "status", self.file))
        database = sqlite3.connect(self.file)
        self.assertEqual(database.execute("SELECT x FROM t").fetchall(), [(42,)])
        self.assertEqual(database.execute("PRAGMA integrity_check").fetchall(), [("ok",)])
        database.close()

    def test_bad_streams(self):
        """FILE stays as it was, and nothing else is left."""
        with open(self.file, "w", encoding="ascii") as file:
            file.write("old")
        good = b"x" * 5000
        digest = hashlib.sha256(good).digest()
        for blobs, status, code, text in (([good, digest[:-1] + b"?"], None, REFUSED, "damaged"), ([good], None, REFUSED, "damaged"),
                                          ([good[1:], digest], None, REFUSED, "damaged"), ([], None, REFUSED, "damaged"),
                                          ([digest[:10]], None, REFUSED, "damaged"),
                                          ([good, digest], "INTERNAL", REFUSED, "told so"),
                                          ([good], "UNAVAILABLE", UNREACHABLE, "told so")):
            self.fails(code, text, "snapshot", "save", self.file, endpoints=self.snapshots(blobs, status))
            self.assertEqual(os.listdir(self.directory), ["backup.db"])
        with open(self.file, encoding="ascii") as file:
            self.assertEqual(file.read(), "old")
        # an endpoint that breaks off is not the end: the next one is asked from the start
        self.ok("snapshot", "save", self.file, endpoints=f"{self.snapshots([good], 'UNAVAILABLE')},"
                                                         f"{self.snapshots([good, digest])}")
        self.assertIn("SHA-256 right", self.ok("snapshot", "status", self.file))

    def test_files(self):
        self.fails(REFUSED, "cannot be created", "snapshot", "save", os.path.join(self.directory, "no", "such"))
        self.fails(REFUSED, "cannot be opened", "snapshot", "status", self.file)
        self.fails(REFUSED, "cannot be read", "snapshot", "status", self.directory)
        os.mkdir(self.file)
        self.fails(REFUSED, "is a directory", "snapshot", "save", self.file)
        self.assertEqual(os.listdir(self.directory), ["backup.db"])
        os.rmdir(self.file)
        with open(self.file + ".part", "w", encoding="ascii") as part:
            fcntl.flock(part, fcntl.LOCK_EX)
            self.fails(REFUSED, "is another one being saved", "snapshot", "save", self.file)
        os.unlink(self.file + ".part")
        for words in ((), ("save",), ("status",), ("restore",), ("bring back", "x"), ("save", "a", "b"), ("save", "")):
            self.fails(USAGE, "usage", "snapshot", *words)
        self.fails(UNREACHABLE, "no endpoint", "snapshot", "save", self.file, endpoints=f"127.0.0.1:{e2e.free_port()}")
        self.fails(REFUSED, "does not implement that RPC", "snapshot", "save", self.file, endpoints=self.fake({}).address)
        self.assertEqual(os.listdir(self.directory), [])

    def test_a_part_without_a_holder_is_replaced(self):
        part = pathlib.Path(self.file + ".part")
        part.write_text("of a killed run", encoding="ascii")
        part.chmod(0o666)
        self.ok("snapshot", "save", self.file)
        self.assertEqual((os.listdir(self.directory), stat.S_IMODE(os.stat(self.file).st_mode)), (["backup.db"], 0o600))

    def test_streams_and_links_are_written_through(self):
        whole = b"data" + hashlib.sha256(b"data").digest()
        source, broken = self.snapshots([whole]), self.snapshots([b"da"], "UNAVAILABLE")
        pipe, link = os.path.join(self.directory, "pipe"), os.path.join(self.directory, "link")

        def save(target, endpoints=source):
            done = subprocess.run([e2e.HOLDFASTCTL, "-e", endpoints, "snapshot", "save", target], capture_output=True,
                                  cwd=self.directory, timeout=e2e.LIMIT_S, check=False)
            return done.returncode, done.stdout

        os.symlink("/proc/self/fd/1", link)
        self.assertEqual([save("-"), save(link), save("-", f"{broken},{source}")], [(OK, whole), (OK, whole), (REFUSED, b"da")])
        os.mkfifo(pipe)
        with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
            self.assertEqual((save(pipe)[0], reader.read()), (OK, whole))
        self.fails(REFUSED, "cannot be read from a pipe", "snapshot", "status", pipe)
        os.unlink(link)
        os.symlink("backup.db", link)
        self.fails(REFUSED, "is a link that cannot be followed", "snapshot", "save", link)
        pathlib.Path(self.file).touch()
        self.assertEqual((save(link)[0], os.path.islink(link), pathlib.Path(self.file).read_bytes()), (OK, True, whole))
        self.assertEqual(sorted(os.listdir(self.directory)), ["backup.db", "link", "pipe"])

    def test_a_compressed_backup_is_named(self):
        pathlib.Path(self.file).write_bytes(gzip.compress(b"SQLite format 3"))
        self.fails(REFUSED, "is compressed with gzip", "snapshot", "status", self.file)
        self.fails(REFUSED, "is compressed with gzip", "snapshot", "restore", self.file, "--prefix", "a")

    def test_no_option_is_ignored(self):
        for words in (("snapshot", "save", self.file, "--rev", "2"), ("snapshot", "save", self.file, "--prefix"),
                      ("del", "a", "--ttl", "5"), ("del", "a", "--plan"), ("del", "a", "--count-only"),
                      ("del", "a", "-i")):
            self.fails(USAGE, "does not use --", *words)
        self.assertEqual(os.listdir(self.directory), [])

    def test_long_work_outlasts_the_timeout(self):
        """The server answers only after both commands have said that they wait, which is later than their --timeout."""
        messages = rpc.proto("rpc")
        done = threading.Event()
        self.addCleanup(done.set)

        def late(answer):
            def serve(_requests, _context):
                done.wait()
                yield answer.SerializeToString()
            return serve

        def members(_requests, _context):
            yield messages.MemberListResponse(members=[{"ID": 1, "name": "m1", "clientURLs": [server.address]}]).SerializeToString()

        server = self.fake({"/etcdserverpb.Maintenance/Snapshot": late(messages.SnapshotResponse(blob=hashlib.sha256().digest())),
                            "/etcdserverpb.Maintenance/HashKV": late(messages.HashKVResponse(hash=1)),
                            "/etcdserverpb.Cluster/MemberList": members})
        commands = [self.begin("--timeout", "4s", *words, endpoints=server.address)
                    for words in (("snapshot", "save", self.file), ("hash",))]
        commands[0].wait_err("to copy its store")
        commands[1].wait_err("waiting for the hash of m1")
        done.set()
        self.assertEqual([command.wait() for command in commands], [OK, OK])

    def test_keepalives_outlast_the_timeout(self):
        """The stream goes on only after the first progress line, which is later than --timeout."""
        response = rpc.proto("rpc").SnapshotResponse
        done = threading.Event()
        self.addCleanup(done.set)

        def serve(_requests, _context):
            yield response(blob=b"data", remaining_bytes=1 << 20).SerializeToString()
            while not done.wait(0.05):
                yield b""
            yield response(blob=hashlib.sha256(b"data").digest()).SerializeToString()

        server = self.fake({"/etcdserverpb.Maintenance/Snapshot": serve})
        save = self.begin("--timeout", "4s", "snapshot", "save", self.file, endpoints=server.address)
        save.wait_err("has sent 0 of 1 MiB")
        done.set()
        self.assertEqual(save.wait(), OK)

    def test_a_stream_fails_near_its_end(self):
        code, text = on_terminal("-e", self.snapshots([b"data", b""], "DATA_LOSS"), "snapshot", "save", self.file)
        self.assertRegex(text, r"^saving the snapshot: 4 B[^\n]*\r\x1b\[Kholdfastctl: .*told so")
        self.assertEqual((code, os.listdir(self.directory)), (REFUSED, []))

    def test_silent_and_interrupted(self):
        way = self.proxy()
        way.freeze()
        self.fails(UNREACHABLE, "accepts connections but does not answer", "--timeout", "300ms", "snapshot", "save",
                   self.file, endpoints=way.address)
        stalled = threading.Event()

        def serve(_requests, _context):
            yield rpc.proto("rpc").SnapshotResponse(blob=b"x").SerializeToString()
            stalled.wait()

        half = self.fake({"/etcdserverpb.Maintenance/Snapshot": serve})
        self.addCleanup(stalled.set)
        self.fails(UNREACHABLE, "no more data arrived in time", "--timeout", "300ms", "snapshot", "save", self.file,
                   endpoints=half.address)
        save = self.begin("snapshot", "save", self.file, endpoints=way.address)
        e2e.wait_until(lambda: os.path.exists(self.file + ".part"), "it has begun")
        save.signal(signal.SIGINT)
        self.assertEqual(save.wait(), REFUSED)
        self.assertEqual(os.listdir(self.directory), [])


if __name__ == "__main__":
    e2e.main()
