# SPDX-License-Identifier: Apache-2.0
"""tests/diff/test_etcdctl.py on four partitions. Two bounds lie within the keys that its ranges read."""
import sides
from harness import groups
import test_etcdctl as plain
from layout import partitions


class Etcdctl(plain.Etcdctl):
    extra = partitions([b"r/b", b"r/d", b"through-n2/"])

    def setUp(self):
        self.assertEqual(len(groups.at_rest(self.cluster["n1"]).partitions), 4)

    def revision_after(self, answer, before, changes):
        """Revisions have gaps."""
        self.assertGreaterEqual(answer["header"]["revision"], before + changes)
        return answer["header"]["revision"]


if __name__ == "__main__":
    sides.e2e.main()
