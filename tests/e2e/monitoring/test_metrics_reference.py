# SPDX-License-Identifier: Apache-2.0
"""docs/metrics.md has one correct row per metric. test_progress.py and test_backup_calls.py check those of their features."""
import pathlib
import re
import unittest

from harness import cluster as e2e, groups, metrics_reference as reference, secured


class Reference(unittest.TestCase):
    def test_the_page_has_the_names_of_the_source(self):
        source = pathlib.Path(e2e.ROOT, "src/api/metrics.c").read_text()
        self.assertEqual(set(reference.rows()), set(re.findall(r'"((?:holdfast|etcd|grpc_server|process|os_fd)_\w+)"', source)))

    def test_types_and_labels_with_tls_and_partitions(self):
        cluster = secured.Cluster(3, extra=groups.listed(["m"]))
        self.addCleanup(cluster.close)
        node = cluster.start().leader()

        def complete():
            text = e2e.http_get(node.client_address, "/metrics", e2e.LIMIT_S, cluster.root.context())[1]
            return "holdfast_group_term" in text and "holdfast_partitions_held" in text and "holdfast_tls_files_invalid" in text and text
        reference.checked(e2e.wait_until(complete, "the partition has started"))


if __name__ == "__main__":
    e2e.main()
