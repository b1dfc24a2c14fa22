# SPDX-License-Identifier: Apache-2.0
"""`make demo-web`: both printed addresses work, visitors click, and Ctrl-C leaves no process and no file."""
import os
import re
import signal
import subprocess
import tempfile
import unittest

from deployment import Visitor, e2e


class Demo(unittest.TestCase):
    def test_from_start_to_ctrl_c(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        demo = self.enterContext(e2e.start_process([os.path.join(e2e.ROOT, "tests", "examples", "demo_web.py")], stdout=subprocess.PIPE,
                                                   text=True, env={**os.environ, "TMPDIR": directory}, process_group=0))
        self.addCleanup(demo.kill)
        said = ""
        for line in demo.stdout:
            said += line
            if "Ctrl-C" in line:
                break
        application, console = re.findall(r"http://([\d.:]+)/", said)
        e2e.wait_until(lambda: any(row["total"] for row in Visitor(application).board().values()), "visitors click", 5 * e2e.LIMIT_S, 0.5)
        self.assertEqual(e2e.http_get(console, "/ui")[0], 200)

        os.killpg(demo.pid, signal.SIGINT)  # as a terminal does
        self.assertEqual(demo.wait(e2e.LIMIT_S), 0)
        self.assertRaises(ProcessLookupError, os.killpg, demo.pid, 0)
        self.assertEqual(os.listdir(directory), [])


if __name__ == "__main__":
    e2e.main()
