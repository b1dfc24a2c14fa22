# SPDX-License-Identifier: Apache-2.0
"""Clocks that are wrong for a while: the times of revisions, `--at`, and the ages of backups."""
import time
import unittest

from harness import cluster as e2e, ctl, groups, odd_machine, backup_calls as backups, revision_times

DAY_S = 86400
LIMIT_MS = 600_000  # much less than the errors of the clocks, and more than a test takes


class Base(unittest.TestCase):
    def prepare(self, count, **more):
        self.cluster = e2e.Cluster(count, **more)
        self.addCleanup(self.cluster.close)
        self.machines = {node: odd_machine.Machine(node) for node in self.cluster}
        self.node = self.cluster["n1"]

    def error_days(self, time_ms):
        return round((time_ms / 1000 - time.time()) / DAY_S)

    def jump(self, days):
        """All clocks show the true time plus so many days."""
        for machine in self.machines.values():
            machine.add(wall_s=days * DAY_S - machine.values["wall_s"])
        for node in self.cluster.running():
            e2e.wait_until(lambda: self.error_days(revision_times.times(node.client).now_ms) == days, f"{node.name} has that time")

    def restart(self, days):
        self.assertEqual(self.node.terminate(), 0)
        self.jump(days)
        self.cluster.start()

    def put(self, value):
        return revision_times.marked_put(self.node.client, "k", value)

    def at(self, time_ms, *words):
        text = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time_ms // 1000)) + f".{time_ms % 1000:03}Z"
        e2e.wait_until(lambda: time.time() * 1000 > time_ms, "that time has come")
        return ctl.ctl(self.node.client_address, *words, "--at", text)


class Times(Base):
    def test_one_wrong_clock_changes_nothing(self):
        """It is that of the leader, and then that of a follower that restarts while the third member is down (trap 69)."""
        self.prepare(3, extra=groups.listed(["m"]))
        self.cluster.start()
        wrong = self.cluster.leader()
        self.machines[wrong].add(wall_s=30 * DAY_S)
        e2e.wait_until(lambda: "clock_differs" in ctl.ctl(wrong.client_address, "doctor", "-o", "json")[1], "the node has read its clock")
        self.put("first")
        third = next(node for node in self.cluster if node not in (wrong, self.node))
        third.kill9()
        wrong.kill9()
        wrong.start()
        self.put("second")
        for node in self.cluster.running():
            times = e2e.wait_until(lambda: revision_times.times(node.client), "an answer")
            self.assertEqual({(self.error_days(mark.time_ms), mark.jump) for mark in times.marks}, {(0, 0)})
            self.assertEqual(self.error_days(times.now_ms), 0)

    def check_return(self, change_clock, days, jumps):
        self.prepare(1)
        self.cluster.start()
        self.put("older")
        before = self.put("old")
        change_clock(days)
        self.put("wrong")
        change_clock(0)
        after = self.put("new")
        self.put("mistake")
        marks = revision_times.times(self.node.client, after_revision=before[0]).marks
        self.assertEqual([(self.error_days(mark.time_ms), mark.jump) for mark in marks], [(days, jumps[0]), (0, jumps[1]), (0, 0)])

        for words in (["get", "k"], ["undo", "k"]):
            code, _, err = self.at(after[1] - 1, *words)
            self.assertEqual(code, 1, err)
            self.assertRegex(err, rf"clock has jumped\n  revision \d+ has the time .*\n  revision {after[0]} has the time")
        self.assertEqual(self.node.client.range("k").kvs[0].value, b"mistake")
        self.assertEqual(self.at(after[1], "undo", "k")[0], 0)
        self.assertEqual(self.node.client.range("k").kvs[0].value, b"new")

        self.assertEqual(self.node.terminate(), 0)
        text = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(after[1] // 1000))
        self.assertIn((after[0], text, after[1]), revision_times.rows(self.node, "SELECT * FROM times_readable"))
        self.assertIn((text,), revision_times.rows(self.node, "SELECT time_utc FROM history_times WHERE value = 'new'"))
        sql = f"SELECT time_utc FROM history WHERE revision = {after[0]}"
        self.assertIn(text, e2e.run([e2e.HOLDFASTCTL, "sql", "-f", self.node.config_path, sql])[1])

    def test_the_clock_was_ahead(self):
        self.check_return(self.jump, 30, (1, 2))

    def test_the_clock_was_behind(self):
        self.check_return(self.jump, -30, (2, 1))

    def test_the_clock_was_ahead_between_two_restarts(self):
        self.check_return(self.restart, 30, (0, 2))


class Ages(Base):
    """A service reports and verifies, and dies. One more change follows."""

    def events(self):
        revision, _ = self.put("archived")
        backups.report(self.node.client, archived_revision=revision)
        backups.call(self.node.client, "ReportBackup", verification=True, report={"verified_ms": 1})
        self.put("lost")

    def check_ages(self):
        def ages():
            backup = backups.backup_of(self.node)
            return [backup.silent_ms, backup.unarchived_ms, backup.verified_ago_ms]
        first = ages()
        e2e.wait_until(lambda: all(now >= then + 1000 for now, then in zip(ages(), first)), "the ages grow")
        self.assertLess(max(ages()), LIMIT_MS)
        figures = backups.metrics(self.node)
        for name in ("silent_seconds", "unarchived_seconds", "verified_age_seconds"):
            self.assertTrue(1 <= figures[name] < LIMIT_MS / 1000, figures)

    def test_the_clock_jumps_after_the_events(self):
        self.prepare(1)
        self.cluster.start()
        self.events()
        for days in (30, -30):
            self.jump(days)
            self.check_ages()

    def test_the_clock_was_behind_at_the_events(self):
        self.prepare(1)
        self.cluster.start()
        self.jump(-30)
        self.events()
        self.jump(0)
        self.put("a mark records the jump")
        self.restart(0)
        self.check_ages()

    def test_the_clock_was_ahead_until_a_restart(self):
        self.prepare(1)
        self.jump(30)
        self.cluster.start()
        self.events()
        self.restart(0)
        self.check_ages()


if __name__ == "__main__":
    e2e.main()
