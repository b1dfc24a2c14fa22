# SPDX-License-Identifier: Apache-2.0
"""
The examples of docs/holdfastctl.md, run by a shell as they are written there. The test first creates the keys, revisions, leases
and files that they name. tests/unit/cli/test_commands.c checks the syntax of all examples, also of those that
need several nodes or make load.
"""
import os
import pathlib
import re
import signal
import unittest

from harness import cluster as e2e, ctl, document, isolation

PAGE = os.path.join(e2e.ROOT, "docs", "holdfastctl.md")
OPERATIONS = os.path.join(e2e.ROOT, "docs", "operations.md")
LEASE = "694d7b0a"
# A line, with its here-document if it has one.
EXAMPLE = re.compile(r"^holdfastctl (?:[^\n]*<<.*?^END'?$|[^\n]*)", re.S | re.M)


def examples(heading):
    text = pathlib.Path(PAGE).read_text(encoding="utf-8")
    section = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    found = EXAMPLE.findall("".join(block for _, block in document.fenced(section)))
    assert found, f"no examples in {heading!r}"
    return [example.partition("  #")[0].strip() for example in found]


@isolation.required
class Examples(unittest.TestCase):
    def setUp(self):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        self.node = cluster.start()["n1"]
        self.folder = pathlib.Path(cluster.directory)
        self.environment = dict(os.environ, PATH=f"{e2e.BIN}:{os.environ['PATH']}", HOLDFASTCTL_ENDPOINTS=self.node.client_address)
        for name in ("file", "reload.sh", "nightly.sh"):
            (self.folder / name).write_text("#!/bin/sh\necho it runs\n", encoding="utf-8")
            (self.folder / name).chmod(0o755)
        for revision in range(2, 101):
            self.node.client.put("config/a" if revision == 17 else "config/b", "first")
        self.finish(f"holdfastctl lease grant 3600 {LEASE}")

    def begin(self, example):
        running = ctl.Running(["env", "-C", str(self.folder), "bash", "-c", "exec " + example], env=self.environment)
        self.addCleanup(running.close)
        return running

    def finish(self, example):
        running = self.begin(example)
        self.assertEqual(running.wait(), ctl.OK, f"{example}\n{''.join(running.err)}")
        return "\n".join(running.rest())

    def interrupt(self, example):
        """For a command that runs until a signal. A key changes until the command has printed a line."""
        running = self.begin(example)
        e2e.wait_until(lambda: self.node.client.put("config/b", "changed") and not running.out.empty(), f"it prints: {example}")
        self.assertTrue(running.line(), example)
        running.signal(signal.SIGINT)
        self.assertEqual(running.wait(), ctl.OK, f"{example}\n{''.join(running.err)}")

    def value(self, key):
        return self.node.client.range(key).kvs[0].value

    def test_keys(self):
        printed = [self.finish(example) for example in examples("Keys")]
        self.assertIn("config/a\nfirst", printed)
        self.assertEqual(self.node.client.prefix("config/").count, 0)

    def test_export_and_import(self):
        for example in examples("export and import"):
            self.finish(example)
        self.assertEqual((self.folder / "config" / "a").read_bytes(), b"first")
        self.assertRegex((self.folder / "config.jsonl").read_text(encoding="utf-8"), '{"key":"config/a","value":"first"[ \t]+}\n')

    def test_a_prefix_in_git(self):
        export, plan, apply = (line for _, (line,) in document.shell_blocks(OPERATIONS, "Keeping a prefix in git"))
        self.finish(export)
        file = self.folder / "config.jsonl"
        file.write_text(file.read_text().replace("first", "edited", 1).replace("config/b", "config/c"))
        document.check_output(OPERATIONS, "import --plan", self.finish(plan))
        self.finish(apply)
        self.assertEqual({kv.key: kv.value for kv in self.node.client.prefix("config/").kvs},
                         {b"config/a": b"edited", b"config/c": b"first"})

    def test_txn(self):
        for example in examples("txn"):
            self.finish(example)
        self.assertEqual(self.value("config/a"), b"two words\n")

    def test_watch(self):
        for example in examples("watch"):
            self.interrupt(example)

    def test_lease(self):
        for example in examples("lease"):
            (self.interrupt if "keep-alive" in example else self.finish)(example)
        self.assertNotIn(LEASE, self.finish("holdfastctl lease list"))

    def test_lock(self):
        for example in examples("lock"):
            (self.finish if " -- " in example else self.interrupt)(example)
        self.assertEqual(self.value("report/latest"), b"done")

    def test_elect(self):
        campaign, listen = examples("elect")
        key = self.begin(campaign).line()
        self.assertEqual(self.begin(listen).lines(2), [key, "host1:8080"])

    def test_snapshots(self):
        for example in examples("Members, hashes, snapshots"):
            self.finish(example)
        self.node.client.put("config/a", "after the backup")
        restores = examples("snapshot restore")
        plan, _ = [self.finish(example) for example in restores if "--prefix" in example]
        document.check_output(PAGE, "snapshot restore --prefix --plan", plan)
        self.assertEqual(self.value("config/a"), b"first")
        self.assertEqual(self.node.terminate(), 0)
        self.node.wipe()
        for example in restores:
            if "--prefix" not in example:
                self.finish(example.replace("/etc/holdfast/holdfast.conf", self.node.config_path))
        self.node.start()
        self.node.wait_healthy()
        self.assertEqual(self.value("config/a"), b"first")
        self.assertGreater(self.node.client.range("config/a").header.revision, 1000000000)


if __name__ == "__main__":
    e2e.main()
