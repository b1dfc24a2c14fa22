# SPDX-License-Identifier: Apache-2.0
"""Operators see the progress of members that catch up, of `snapshot save`, and of restores."""
import json
import shutil

from harness import conditions

from harness import archive, cluster as e2e, ctl, groups, metrics_reference, web


class Terminal(conditions.Examined):
    def test_save_and_restores_show_progress_only_on_a_terminal(self):
        cluster = self.prepare(archive.Archived(1)).start_all()
        conditions.put(cluster["n1"])
        cluster.wait_archived(2)
        file, node = str(cluster.archive.with_name("saved.db")), cluster.empty_node()
        writing = r"writing the data directory: .* of .* %\)"
        for words, pattern in [(["-e", cluster.endpoints, "snapshot", "save", file], r"saving the snapshot: .* of .* %\)"),
                               (["snapshot", "restore", file, "-f", node.config_path], "checking the backup: .*" + writing),
                               (["backup", "restore", "-f", node.config_path], "reading the archive: .* files.*" + writing)]:
            code, text = ctl.on_terminal(*words, env=cluster.environment)
            self.assertEqual(code, 0, text)
            self.assertRegex(text, pattern + r".*\r\x1b\[K$")
            shutil.rmtree(node.data_dir, ignore_errors=True)
            code, _, err = e2e.run([e2e.HOLDFASTCTL, *words], env=cluster.environment)
            self.assertEqual(code, 0, err)
            self.assertNotRegex(err, "\x1b|%|checking the backup")
            shutil.rmtree(node.data_dir, ignore_errors=True)


class CatchUp(conditions.Examined):
    """The snapshot is too slow to finish until the test lifts the limit."""

    def printed(self, at, *words):
        return ctl.ctl(at.client_address, *words)[1]

    def check_commands(self, at, receiver, group):
        def shown():
            where = f" in group {group}" if group else ""
            for words in ["status"], ["cluster", "status"], ["doctor"]:
                self.assertRegex(self.printed(at, *words), rf"{receiver.name} is catching up{where} from n\d: phase snapshot, .* of .* MiB")
            for members in (json.loads(self.printed(at, "status", "-o", "json")),
                            json.loads(self.printed(at, "cluster", "status", "-o", "json"))["members"]):
                found = [(m["name"], c["group"], c["phase"], c["attempt"], c["done_bytes"] < c["total_bytes"])
                         for m in members for c in m.get("catch_up", [])]
                self.assertEqual(found, [(receiver.name, group, "snapshot", 1, True)])
            return True
        e2e.wait_until(shown, f"{at.name} shows the progress", every_s=0.2)

    def check_metrics(self, at, receiver, group):
        sample = f'holdfast_catch_up_info{{group="{group}",member="{receiver.name}",phase="snapshot",cause=""}} 1'
        e2e.wait_until(lambda: sample in metrics_reference.checked(e2e.http_get(at.client_address, "/metrics")[1]),
                       f"{at.name} exports the progress", every_s=0.2)

    def finish(self):
        conditions.lift_snapshot_limit(self.cluster)
        self.see()
        e2e.wait_until(lambda: "catch_up" not in self.run_ctl("status", "-o", "json")[1], "the progress is gone")

    def test_a_voter_returns(self):
        _, _, n3 = self.begin(raft=conditions.SHORT_LOG + conditions.SLOW_SNAPSHOTS)
        conditions.leave_behind(n3)
        n3.start()
        for node in self.cluster:
            self.check_commands(node, n3, 0)
            self.check_metrics(node, n3, 0)
        self.finish()

    def test_an_empty_node_joins(self):
        n1, _, n3 = self.begin(raft=conditions.SHORT_LOG + conditions.SLOW_SNAPSHOTS)
        conditions.leave_behind(n3)
        n3.wipe()
        n3.start()
        self.check_commands(n1, n3, 0)
        self.check_metrics(n3, n3, 0)
        member_id = next(m["id"] for m in web.post(n1.client_address, "/v3/cluster", {}).json["members"] if m["name"] == "n3")
        answer = web.post(n1.client_address, "/v3/cluster/member/ask", {"member_id": member_id, "status": {}})
        self.assertIn("serves no clients now", answer.text)  # not a timeout
        self.finish()

    def test_a_partition_moves_between_two_followers(self):
        """The leader of the cluster has no replica of it."""
        self.begin(raft=conditions.SHORT_LOG + conditions.SLOW_SNAPSHOTS, extra=groups.listed("m"))
        self.ignored |= {"file_not_applied", "node_loss_not_survived"}
        leader, (sender, receiver) = self.cluster.leader(), self.cluster.followers()
        self.ctl("partition", "move", "p1", "--to", sender.name, "--voters", "1")
        group = groups.partitions(leader)["p1"].group
        conditions.write_until_trimmed([sender], 10, group, b"z")
        move = ctl.Running([e2e.HOLDFASTCTL, "-e", leader.client_address, "partition", "move", "p1", "--to", receiver.name])
        self.addCleanup(move.close)
        for node in leader, receiver:
            self.check_commands(node, receiver, group)
        for node in sender, receiver:
            self.check_metrics(node, receiver, group)
        self.finish()


if __name__ == "__main__":
    e2e.main()
