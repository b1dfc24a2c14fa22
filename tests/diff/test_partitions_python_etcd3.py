# SPDX-License-Identifier: Apache-2.0
"""The tests of python3-etcd3 on four partitions. Each bound lies between the keys that one test uses together."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

import test_python_etcd3 as plain  # noqa: E402
from layout import partitions  # noqa: E402


class PythonEtcd3(plain.PythonEtcd3):
    extra = partitions([b"lease1/b", b"txn2/b", b"watch3/b"])


if __name__ == "__main__":
    plain.e2e.main()
