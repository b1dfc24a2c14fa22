# SPDX-License-Identifier: Apache-2.0
"""The tests of test_locks.py on four partitions."""
from harness import cluster as e2e, kv_calls

import test_locks


class LocksInPartitions(test_locks.Locks):
    extra = kv_calls.FOUR


if __name__ == "__main__":
    e2e.main()
