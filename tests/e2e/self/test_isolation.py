# SPDX-License-Identifier: Apache-2.0
"""
Tests reach neither the network nor the files of an installed holdfast (isolation.py).

This test is isolated itself. So it can play the machine: it has a server, and files in /etc/holdfast and /var/lib/holdfast.
"""
import os
import pathlib
import shutil
import socket
import sys
import tempfile
import unittest

from harness import cluster as e2e, isolation

FOLDERS = ("/etc/holdfast", "/var/lib/holdfast")
OTHER_ID = 4321
AS_OTHER_USER = ["setpriv", f"--reuid={OTHER_ID}", f"--regid={OTHER_ID}", "--clear-groups"]
# It stands for a test that runs the manual's commands.
PROBE = """
import os, pathlib, socket, subprocess, unittest
import isolation

class Probe(unittest.TestCase):
    def test(self):
        self.assertEqual(os.geteuid(), {user})
        self.assertEqual(pathlib.Path("/proc/net/route").read_text().splitlines()[1:], [])
        self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", {port}))
        self.assertFalse(os.path.exists("/run/service"))
        with socket.create_server(("127.0.0.1", {port})) as own:
            socket.create_connection(own.getsockname()).close()
        for folder in {folders}:
            subprocess.run(f"mkdir {{folder}} && echo changed >{{folder}}/file", shell=True, check=True)
        pathlib.Path("/run/closed").touch(0)
        self.assertEqual(os.access("/run/closed", os.R_OK), {user} == 0)

if "BY_HAND" in os.environ:
    Probe = isolation.required(Probe)
unittest.main(verbosity=2)
"""


@isolation.required
class Isolation(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-isolation-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.folder.chmod(0o755)
        (self.folder / "harness").mkdir()
        shutil.copy(isolation.__file__, self.folder / "harness")  # another user may be unable to read the source tree
        shutil.copy(pathlib.Path(e2e.ROOT, "tests", "run"), self.folder)
        self.server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        pathlib.Path("/run/service").touch()
        os.rename(isolation.MARK, "/run/mark")
        self.addCleanup(os.rename, "/run/mark", isolation.MARK)

    def probe(self, user, by_hand, before=()):
        path = self.folder / "harness" / "probe.py"
        path.write_text(PROBE.format(user=user, port=self.server.getsockname()[1], folders=FOLDERS))
        words = ["BY_HAND=1", sys.executable, path] if by_hand else ["./run", f"probe={sys.executable} {path}"]
        code, out, err = e2e.run([*before, "env", "-C", self.folder, *words])
        self.assertEqual(code, 0, out + err)
        return out + err

    def check(self, user, before=()):
        for by_hand in (False, True):
            self.assertRegex(self.probe(user, by_hand, before), r"(?m)^(OK|1 passed, 0 failed, 0 skipped)$")
            self.assertFalse(any(map(os.path.exists, FOLDERS)))
        for folder in FOLDERS:
            os.mkdir(folder)
            self.addCleanup(shutil.rmtree, folder)
            pathlib.Path(folder, "file").write_text("the machine's")
        for by_hand in (False, True):
            self.assertRegex(self.probe(user, by_hand, before), r"(?m)^(OK|1 passed, 0 failed, 0 skipped)$")
            self.assertEqual([pathlib.Path(folder, "file").read_text() for folder in FOLDERS], ["the machine's"] * 2)

    def test_this_user(self):
        self.check(os.geteuid())

    @unittest.skipUnless(os.geteuid() == 0, "only root can become another user")
    def test_an_ordinary_user(self):
        if reason := e2e.run([*AS_OTHER_USER, "env", "-C", self.folder, sys.executable, "harness/isolation.py"])[1]:
            self.skipTest(reason)
        self.check(OTHER_ID, AS_OTHER_USER)

    @unittest.skipUnless(os.geteuid() == 0, "only root can give up a right")
    def test_a_machine_without_namespaces(self):
        """Other tests still run there. Those with commands of the manual do not."""
        without = ["setpriv", "--bounding-set", "-sys_admin"]
        self.assertIn("skipped 'this machine allows no namespaces", self.probe(0, True, without))
        code, out, _ = e2e.run([*without, self.folder / "run", "true"])
        self.assertEqual(code, 0, out)
        self.assertIn("this machine allows no namespaces", out)


if __name__ == "__main__":
    e2e.main()
