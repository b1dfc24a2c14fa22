# SPDX-License-Identifier: Apache-2.0
"""
docs/tutorial.md, step by step. Python blocks go line by line into an interactive interpreter, as a reader
pastes them. A block must print the "text" block that follows it, or nothing.
"""
import code
import contextlib
import io
import os
import pathlib
import re
import unittest

from deployment import e2e
from harness import isolation


@isolation.required
class Tutorial(unittest.TestCase):
    def test_each_step_prints_what_the_page_says(self):
        page = pathlib.Path(e2e.ROOT, "docs", "tutorial.md").read_text()
        blocks = re.findall(r"^```(sh|python)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", page, re.S | re.M)
        self.assertEqual(sum(4 if printed else 2 for _, _, printed in blocks), page.count("```"), "a block is not tested")
        os.environ["no_proxy"] = "127.0.0.1"

        node = e2e.start_process(["sh", "-ec", blocks[0][1].replace("holdfastd", f"exec {e2e.HOLDFASTD}")])
        self.addCleanup(node.wait)
        self.addCleanup(node.terminate)
        e2e.wait_until(lambda: e2e.http_get("127.0.0.1:2379", "/health")[0] == 200, "the node is healthy")

        python = code.InteractiveConsole()
        python.write = self.fail  # gets the text of an exception
        for language, source, printed in blocks[1:]:
            with contextlib.redirect_stdout(io.StringIO()) as out:
                if language == "sh":
                    print(e2e.run(["sh", "-ec", source])[1], end="")
                else:
                    for line in source.split("\n"):
                        python.push(line)
            self.assertEqual(out.getvalue(), printed, source)


if __name__ == "__main__":
    e2e.main()
