# SPDX-License-Identifier: Apache-2.0
"""The file of a real kine, written with the requests of Kubernetes, gives the same answers in holdfast. KINE names the program."""
import os
import random
import signal
import subprocess

from harness import cluster as e2e, moving, users


def write_history(client, chance, revisions):
    for _ in range(100):
        key = b"/registry/%d" % chance.randrange(12)
        known = revisions.pop(key, 0)
        deletes = known and chance.randrange(4) == 0
        put = {"key": key, "value": chance.randbytes(chance.choice([1, 100, 9000])), "lease": chance.choice([0, 0, 3600, 7200])}
        answer = client.ask("KV", "Txn", compare=[{"key": key, "target": "MOD", "mod_revision": known}],
                            success=[{"request_delete_range": {"key": key}} if deletes else {"request_put": put}],
                            failure=[{"request_range": {"key": key}}] if known else [])
        assert answer.succeeded
        revisions[key] = 0 if deletes else answer.header.revision
    return answer.header.revision


def mark_compaction(client, version):
    key = b"compact_rev_key"
    return client.ask("KV", "Txn", compare=[{"key": key, "target": "VERSION", "version": version}],
                      success=[{"request_put": {"key": key, "value": b"50"}}], failure=[{"request_range": {"key": key}}])


def reads(client, last):
    """kine has no versions."""
    def read(revision):
        return [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.lease) for kv in client.prefix("/", revision=revision).kvs]

    return {f"read {revision}": users.refusal(read, revision) or read(revision) for revision in range(last + 1)}


class Kine(moving.MoveTest):
    def move(self, ending):
        address, file = f"127.0.0.1:{e2e.free_port()}", self.path("db/state.db")
        process = e2e.start_process([os.environ["KINE"], "--listen-address", address, "--metrics-bind-address", "0",
                                     "--compact-interval", "0", "--compact-min-retain", "0"], cwd=self.directory, stderr=subprocess.DEVNULL)
        self.addCleanup(process.kill)
        old, chance, revisions = self.client(address), random.Random(int(ending)), {}
        moving.compact(old, write_history(old, chance, revisions) - 20)
        self.assertTrue(mark_compaction(old, 0).succeeded and mark_compaction(old, 1).succeeded)
        last = write_history(old, chance, revisions)
        wanted = reads(old, last)
        self.assertIn("compacted", wanted["read 10"])
        self.assertIn("is running on it", self.snapshot("status", file, code=1))
        old.close()
        process.send_signal(ending)
        process.wait(e2e.LIMIT_S)

        self.assertEqual(self.status(file)["revision"], last)
        ours = self.client(self.holdfast(file).client_address)
        self.same(reads(ours, last), wanted)
        self.assertTrue(mark_compaction(ours, 2).succeeded)
        write_history(ours, chance, revisions)
        ours.put(moving.LAST, "")
        self.same(moving.everything(self.client(self.etcd(self.export(ours)).address)), moving.everything(ours))

    def test_stopped(self):
        self.move(signal.SIGTERM)

    def test_killed(self):
        self.move(signal.SIGKILL)


if __name__ == "__main__":
    e2e.main()
