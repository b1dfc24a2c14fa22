# SPDX-License-Identifier: Apache-2.0
"""Times of revisions never end the way back to 0.2. The first report of a backup service does, once all members are upgraded."""
import pathlib
import time

from harness import cluster as e2e, growing, released, backup_calls, revision_times, users


class Upgrade(growing.GrowingTest):
    def run_with(self, program, node):
        self.assertEqual(node.terminate(), 0)
        node.program = program
        node.start()
        self.cluster.wait_healthy()

    def test_times_begin_with_the_first_report(self):
        old = str(released.programs(released.V0_2) / "holdfastd")
        self.begin("", old)
        n1, _, n3 = self.cluster
        for node in self.cluster:
            self.run_with(e2e.HOLDFASTD, node)
        self.ctl("put", "a", "v")
        time.sleep(1.5)  # a mark would come in this time
        self.assertIn("0.3", users.refusal(revision_times.times, n1.client))
        self.run_with(old, n3)
        self.wait("the report is refused", lambda: "older version" in users.refusal(backup_calls.report, n1.client))
        archive, config = pathlib.Path(self.cluster.directory, "archive"), pathlib.Path(self.cluster.directory, "service.conf")
        archive.mkdir()
        config.write_text(pathlib.Path(n3.config_path).read_text() + f'backup = {{ to = "{archive}"; }};')
        with open(n3.log_path, "ab") as log:
            service = e2e.start_process([e2e.HOLDFASTCTL, "backup", "run", "-f", str(config)], stderr=log)
        self.addCleanup(service.wait)
        self.addCleanup(service.terminate)
        n3.wait_log("the service cannot use its node")
        self.run_with(e2e.HOLDFASTD, n3)
        n3.wait_log("restore verified")
        revision, _ = revision_times.marked_put(n3.client, "b")
        self.wait("the view has the mark", lambda: (revision,) in revision_times.rows(n3, "SELECT revision FROM times_readable"))


if __name__ == "__main__":
    e2e.main()
