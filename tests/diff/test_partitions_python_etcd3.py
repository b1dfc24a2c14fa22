# SPDX-License-Identifier: Apache-2.0
"""The tests of python3-etcd3 on four partitions. Each bound lies between the keys that one test uses together."""

import test_python_etcd3 as plain
from layout import partitions


class PythonEtcd3(plain.PythonEtcd3):
    extra = partitions([b"lease1/b", b"txn2/b", b"watch3/b"])


if __name__ == "__main__":
    plain.e2e.main()
