# SPDX-License-Identifier: Apache-2.0
"""The commands of holdfastctl that write several files write all or none, and report only what they have written."""
import itertools
import pathlib
import shutil
import unittest

from harness import cluster as e2e

NEW = "config new --cluster prod --nodes a,b --tls"
COMMANDS = (NEW + " other/place", "config bundle prod", "certs create -f prod/holdfast.conf --dir other/certs",
            "certs client web --dir prod/certs", "certs renew --dir prod/certs --days 9000", "certs revoke root --dir prod/certs")
CLAIMS = "(?m)^(created|replaced|renewed|revoked|wrote|export|ssh|client_tls) "


class AllOrNone(unittest.TestCase):
    def setUp(self):
        cluster = e2e.Cluster(0)
        self.addCleanup(cluster.close)
        self.folder = pathlib.Path(cluster.directory)
        self.assertEqual(self.ctl(NEW)[0], 0)

    def ctl(self, line, *before):
        code, out, err = e2e.run(["env", "-C", self.folder, "ASAN_OPTIONS=detect_leaks=0", *before, e2e.HOLDFASTCTL, *line.split()])
        return code, out + err

    def files(self):
        return {path: (path.stat().st_mode, path.is_file() and path.read_bytes()) for path in self.folder.rglob("*")}

    def changes_nothing(self, line, *before):
        """Returns the output, or None if the command has succeeded."""
        files = self.files()
        code, text = self.ctl(line, *before)
        if code == 0:
            return None
        self.assertEqual((code, [path for path, _ in self.files().items() ^ files.items()]), (1, []), text)
        self.assertNotRegex(text, CLAIMS)
        return text

    def test_a_bundle_stays_if_a_file_for_any_bundle_is_missing_or_wrong(self):
        other_key = (self.folder / "prod/certs/nodes/a/node.key").read_bytes()
        with open(self.folder / "prod/holdfast.conf", "a", encoding="ascii") as config:
            config.write("# a change for all bundles\n")
        for name in ("nodes/b/ca.crl", "nodes/b/node.crt", "nodes/b/node.key", "nodes/b/ca.crt", "clients/root/client.key"):
            path = self.folder / "prod/certs" / name
            good = path.read_bytes()
            for content in (None, b"", other_key):
                with self.subTest(name=name, content=content):
                    path.unlink() if content is None else path.write_bytes(content)
                    self.assertIn(name, self.changes_nothing("config bundle prod"))
            path.write_bytes(good.rstrip())
        self.assertEqual(self.ctl("config bundle prod"),
                         (0, "replaced prod/node-a.sh\nreplaced prod/node-b.sh\nreplaced prod/operator.sh\n"))
        self.assertNotIn("-----END\n", (self.folder / "prod/node-b.sh").read_text())

    def test_a_bundle_stays_if_its_node_would_not_start(self):
        nodes = self.folder / "prod/certs/nodes"
        self.assertEqual(self.ctl(NEW + " other")[0], 0)
        shutil.copy(self.folder / "other/certs/ca.crt", nodes / "b")
        self.assertIn("nodes/b/node.crt", self.changes_nothing("config bundle prod"))
        for name in ("ca.crt", "node.crt", "node.key"):
            shutil.copy(nodes / "a" / name, nodes / "b")
        self.assertIn("does not name this node", self.changes_nothing("config bundle prod"))

    def test_a_mistake_at_a_later_certificate(self):
        self.assertIn("could act as", self.changes_nothing(NEW + " other --hosts a"))
        self.assertIn("could act as", self.changes_nothing("certs create -f prod/holdfast.conf --dir other --hosts a"))
        (self.folder / "prod/certs/clients/root/client.crt").write_text("damaged")
        self.assertIn("client.crt", self.changes_nothing("certs renew --dir prod/certs"))
        (self.folder / "prod/certs/nodes/b/ca.crl").unlink()
        (self.folder / "prod/certs/nodes/b/ca.crl").mkdir()
        self.assertIn("ca.crl: Is a directory", self.changes_nothing("certs revoke a --dir prod/certs"))

    @unittest.skipUnless(shutil.which("strace"), "strace is not installed")
    def test_each_failure_of_the_disk(self):
        for line, calls in itertools.product(COMMANDS, ("fsync", "/^rename")):
            with self.subTest(line=line, calls=calls):
                for number in itertools.count(1):
                    text = self.changes_nothing(line, "strace", "-o", "/dev/null", "-e", f"inject={calls}:error=ENOSPC:when={number}")
                    if text is None:
                        break
                    self.assertIn("No space left", text)
                self.assertGreater(number, 3)
            for made in ("other", "prod/certs/clients/web"):
                shutil.rmtree(self.folder / made, ignore_errors=True)
        self.assertEqual({path.suffix for path in self.files()}, {"", ".conf", ".sh", ".crt", ".key", ".crl"})

    @unittest.skipUnless(shutil.which("strace"), "strace is not installed")
    def test_a_signal_waits_until_all_files_are_in_place(self):
        self.ctl(NEW + " other", "strace", "-o", "/dev/null", "-e", "inject=fsync:signal=SIGINT:when=2")
        names = [{path.relative_to(self.folder / top) for path in (self.folder / top).rglob("*")} for top in ("prod", "other")]
        self.assertEqual(*names)


if __name__ == "__main__":
    e2e.main()
