# SPDX-License-Identifier: Apache-2.0
"""
client_table.py: the table of clients in tests/diff/README.md, made of what the tests say they show
(clients.py). `make diff-docs` writes it.
"""
from __future__ import annotations

import importlib
import os
import runpy
import sys

from harness import clients, cluster as e2e, document

PAGE = os.path.join(e2e.ROOT, "tests", "diff", "README.md")
BEGIN, END = "<!-- made by make diff-docs: clients -->\n", "<!-- made by make diff-docs: end of clients -->\n"

TESTS = ("test_etcdctl", "test_etcdctl_same", "test_etcdctl_auth", "test_python_etcd3")
OTHER_TESTS = ("http/test_curl.py", "members/test_members.py", "tls/test_tls.py")


def page_with_table() -> tuple[str, str]:
    """The page as it is, and as it should be."""
    for name in TESTS:
        importlib.import_module(name)
    for path in OTHER_TESTS:
        runpy.run_path(f"{e2e.ROOT}/tests/e2e/{path}")
    with open(PAGE, encoding="utf-8") as file:
        page = file.read()
    return page, document.with_section(page, BEGIN, END, clients.as_text())


if __name__ == "__main__":
    was, wanted = page_with_table()
    if "--check" in sys.argv:
        sys.exit("tests/diff/README.md is not what make diff-docs writes" if was != wanted else 0)
    if was != wanted:
        with open(PAGE, "w", encoding="utf-8") as page_file:
            page_file.write(wanted)
