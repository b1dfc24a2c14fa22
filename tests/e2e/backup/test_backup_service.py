# SPDX-License-Identifier: Apache-2.0
"""The backup service where it meets other features: new nodes, relays, recovery, compaction, and an archive that fails."""
import contextlib
import json
import os
import signal
import subprocess
import tempfile
import time
import unittest

from harness import archive, cluster as e2e, groups, s3_server, backup_calls, kv_calls, revision_times, users


class Service(unittest.TestCase):
    def begin(self, *words, **more):
        self.cluster = archive.Archived(*words, **more)
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        return self.cluster

    def ctl(self, *words):
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, *words])
        self.assertEqual(code, 0, err)
        return out

    def put(self, key="a"):
        revision = e2e.wait_until(lambda: self.cluster["n1"].client.put(key, "1"), "a put").header.revision
        self.cluster.wait_archived(revision)
        return revision

    def wait_verified(self):
        e2e.wait_until(lambda: self.cluster.report().verified_ms, "a restore is verified", 120, 0.1)

    def test_at_a_node_that_joins_and_has_no_replica(self):
        """The keys are not in the order of their revisions, and fill several files and more than the memory of the sort."""
        c = self.begin(1, extra='partitions = ({ name = "a"; to = "k2"; nodes = ("n1"); }, { name = "b"; from = "k2"; nodes = ("n1"); });')
        first = c.start()["n1"]
        for i in range(400):
            first.client.put(f"k{i * 37 % 400}", os.urandom(50000))
        new = c.nodes["n2"] = e2e.Node(c, "n2")
        c.extra = c.extra[c.extra.index("backup ="):]
        new.write_config([new], join=[first])
        c.start_service(new)
        new.start()
        self.wait_verified()
        self.put("a")
        self.put("z")
        self.assertEqual([list(p.replicas) for p in groups.partitions(new).values()], [["n1"], ["n1"]])
        self.assertEqual(c.backup("verify", node=new)[0], 0)
        self.assertNotIn("reads in key order", new.log_text())
        empty = c.empty_node()
        self.assertEqual(c.restored(empty)["keys"], 402)
        self.ctl("check", "-f", empty.config_path)

    def test_a_recovered_cluster_has_no_archive_at_first(self):
        c = self.begin(2).start_all()
        self.wait_verified()
        c.stop_services()
        node, old_id = c["n1"], c["n1"].client.status().header.cluster_id
        c["n2"].kill9()
        node.kill9()
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "recover", "--force", "-f", node.config_path])
        self.assertEqual(code, 0, err)
        for _ in range(2):
            node.start()
            node.wait_healthy()
            self.assertEqual((c.report().archived_ms, c.report().verified_ms), (0, 0))
            self.assertIn("another cluster",
                          users.refusal(backup_calls.call, node.client, "ReportBackup", service_id=1, cluster_id=old_id))
            node.terminate()
        node.start()
        c.start_service(node)
        self.wait_verified()
        self.assertEqual(len(list(c.archive.iterdir())), 2)

    def test_a_service_that_runs_during_a_restore_reports_no_hole(self):
        c = self.begin(1).start_all()
        self.put()
        node = c["n1"]
        node.kill9()
        node.wipe()
        c.restored(node)
        node.start()
        self.put()
        self.assertEqual(len(list(c.archive.iterdir())), 2)
        self.assertNotIn("gets a hole", node.log_text())

    def test_the_status_names_the_partition_that_stops_the_archive(self):
        c = self.begin(3, extra='partitions = ({ name = "a"; to = "k"; }, { name = "far"; from = "k"; nodes = ("n3"); });').start()
        e2e.wait_until(lambda: list(groups.partitions(c["n1"])["far"].replicas) == ["n3"], "only n3 has the partition")
        c.start_service(c["n1"])
        self.put()
        c["n3"].kill9()
        revision = e2e.wait_until(lambda: c["n1"].client.put("a", "2"), "a put").header.revision
        e2e.wait_until(lambda: "no partition can be backed up while partition far" in c.report().problem, "the problem is named")
        c["n3"].start()
        c.wait_archived(revision)

    def test_verify_tries_each_endpoint(self):
        c = self.begin(1).start_all()
        self.put()
        code, _, err = c.backup("verify", "-e", f"127.0.0.1:{e2e.free_port()},{c.endpoints}")
        self.assertEqual(code, 0, err)

    def test_a_failed_verification_brings_a_new_full_copy(self):
        c = self.begin(1).start_all()
        self.wait_verified()
        c.stop_services()
        c.files()[0].write_bytes(b"damaged")
        self.assertEqual(c.backup("verify")[0], 1)
        self.assertEqual(c.report().verified_ms, 0)
        c.start_service(c["n1"])
        self.wait_verified()
        c.stop_services()
        before = c.report()
        self.assertEqual(c.backup("verify")[0], 0)
        self.assertGreater(c.report().verified_ms, before.verified_ms)
        self.assertEqual((c.report().node, c.report().archived_ms), ("n1", before.archived_ms))

    def test_a_service_that_cannot_reach_the_archive_hands_over(self):
        c = self.begin(2).start()
        c.extra = c.extra.replace(str(c.archive), f"{c.directory}/unmounted")
        c["n1"].write_config()
        c.start_service(c["n1"])
        e2e.wait_until(lambda: "unmounted" in c.report().problem, "the cluster knows the problem")
        c.start_service(c["n2"])
        self.put()
        self.assertEqual((c.report().node, c.report().problem), ("n2", ""))

    def test_doctor_names_an_idle_service_that_has_another_archive(self):
        c = self.begin(2).start()
        c.start_service(c["n1"])
        self.put()
        os.mkdir(f"{c.directory}/unmounted")
        c.extra = c.extra.replace(str(c.archive), f"{c.directory}/unmounted")
        c["n2"].write_config()
        c.start_service(c["n2"])
        e2e.wait_until(lambda: "sees no file in" in e2e.run([e2e.HOLDFASTCTL, "-e", c.endpoints, "doctor"])[1], "doctor names it")
        self.assertEqual(os.listdir(f"{c.directory}/unmounted"), [])

    def test_changes_are_archived_while_the_list_hangs(self):
        s3 = s3_server.S3Server(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(s3.start().kill)
        c = self.begin(1, s3.settings() + " verify_every_s = 0;").start_all()
        self.put()
        c.stop_services()
        asked = len(s3.requests())
        s3.inject("stall")
        c.start_service(c["n1"])
        e2e.wait_until(lambda: s3.requests()[asked:], "the service asks for a list")
        self.put()
        self.assertEqual([request.split()[0] for request in s3.requests()[asked:][:2]], ["GET", "PUT"])

    def test_failed_pruning_is_retried_while_the_cluster_is_idle(self):
        s3 = s3_server.S3Server(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(s3.start().kill)
        c = self.begin(1, s3.settings() + " full_every_s = 1; keep_hourly = 0; keep_daily = 0;").start_all()
        self.wait_verified()  # the first full backup and its pruning are over
        lock = s3.directory / ".locked"
        lock.touch()
        self.put()
        e2e.wait_until(lambda: "old backups are not removed" in c.report().problem, "pruning has failed")
        self.assertTrue(list(s3.directory.glob("**/changes/*")))
        lock.unlink()
        e2e.wait_until(lambda: not c.report().problem, "the problem is over")
        self.assertEqual(list(s3.directory.glob("**/changes/*")), [])

    def test_a_revision_that_is_too_large_brings_a_full_copy(self):
        c = self.begin(1, extra="watch = { response_bytes_max = 4194304; };").start_all()
        client = c["n1"].client
        for i in range(6):
            client.put(f"big/{i}" + "k" * 1000000, "1")
        good = self.put()
        client.delete("big/", "big0")
        self.put("b")
        empty = c.empty_node()
        self.assertEqual([c.restored(empty, "--plan", *words)["keys"] for words in (["--rev", str(good)], [])], [7, 2])

    def begin_copy(self, *settings):
        """The first full copy gets ten parts."""
        c = self.begin(1, *settings)
        node = c.start()["n1"]
        for i in range(400):
            node.client.put(f"k{i}", bytes(100000))
        c.start_service(node)
        return c

    @contextlib.contextmanager
    def paused_copy(self, c, attempt=0):
        """Stops the process of a full copy when it has stored a part."""
        service = c.services["n1"].pid
        e2e.wait_until(lambda: len(list(c.archive.glob("*/full/*/000000-*.zst"))) > attempt, "a part", 120, 0.01)
        with open(f"/proc/{service}/task/{service}/children", encoding="ascii") as file:
            children = [int(pid) for pid in file.read().split()]
        with contextlib.ExitStack() as stack:
            for pid in children:
                os.kill(pid, signal.SIGSTOP)
                stack.callback(os.kill, pid, signal.SIGCONT)
            self.assertEqual(list(c.archive.glob("*/full/*/*.last.zst")), [])
            yield

    def test_a_copy_outlasts_compactions(self):
        """The compacted rows are gone before the copy goes on."""
        c = self.begin_copy("bytes_per_second = 8388608; verify_every_s = 0;", "kv = { read_hold_s = 1; };")
        client = c["n1"].client
        keys = archive.dump(client)
        with self.paused_copy(c):
            for value in "12":
                revision = [client.put(f"k{i}", value) for i in range(400)][-1].header.revision
                e2e.wait_until(lambda end=revision: list(c.archive.glob(f"*/changes/*-*-{end:013}-*")), "the changes")
                kv_calls.compact(client, revision)
        c.wait_archived(revision)
        self.assertNotIn("the full backup has failed", c["n1"].log_text())
        empty = c.empty_node()
        c.restored(empty, "--rev", "401")
        empty.start()
        self.addCleanup(empty.kill9)
        self.assertEqual(e2e.wait_until(lambda: archive.dump(empty.client), "the restored keys"), keys)

    def test_a_range_replaces_exports_that_keep_breaking_off(self):
        c = self.begin_copy("bytes_per_second = 8388608;")
        for attempt in range(4):  # the range goes on where it was
            with self.paused_copy(c, attempt):
                c["n1"].kill9()
                self.assertEqual("reads in key order" in c["n1"].log_text(), attempt == 3)
                c["n1"].start()
                c["n1"].wait_healthy()
        self.wait_verified()

    def test_undo_refuses_a_time_after_the_end_of_the_archive(self):
        c = self.begin(1).start_all()
        good = self.put()
        c.stop_services()
        client = c["n1"].client
        at_s = revision_times.marked_put(client, "new")[1] // 1000 + 1
        for _ in range(4):  # the compaction removes the mark of that time
            revision, _ = revision_times.marked_put(client, "other")
        self.ctl("compact", str(revision))
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "-e", c.endpoints, "undo", "new", "-f", c["n1"].config_path,
                                "--at", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at_s))])
        self.assertEqual((code, f"(--rev {good})" in err, client.range("new").count), (1, True, 1), err)

    def test_the_loss_of_the_oldest_copy_is_a_hole(self):
        c = self.begin(1, "full_every_s = 1;").start_all()
        c.wait_archived()
        self.put()
        e2e.wait_until(lambda: len(list(c.archive.glob("*/full/*/*.last.zst"))) == 2, "a second full copy")
        c.stop_services()
        self.assertNotIn("hole", c.backup("list")[1])
        min(c.archive.glob("*/full/*/*.last.zst")).unlink()
        self.assertIn("hole at the beginning: the full copy before", c.backup("list")[1])

    def begin_in_s3(self, settings):
        self.s3 = s3_server.S3Server(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(self.s3.start().kill)
        return self.begin(1, self.s3.settings() + settings)

    def stored(self, pattern):
        return sorted(self.s3.directory.glob("bucket/archive/*/" + pattern))

    def end_stall(self):
        self.s3.kill()
        self.s3.start()

    def interrupted(self, command, requests_before, meanwhile):
        """Runs `backup COMMAND` while no service runs, and calls `meanwhile` after that many of its requests to S3.
        Returns the exit code and the output."""
        first = len(self.s3.requests())
        self.s3.inject(*["none"] * requests_before, "stall")
        process = e2e.start_process([e2e.HOLDFASTCTL, "backup", command, "-f", self.cluster["n1"].config_path], text=True,
                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=self.cluster.environment)
        self.addCleanup(process.kill)
        e2e.wait_until(lambda: self.s3.requests()[first + requests_before:], "the request stalls")
        process.send_signal(signal.SIGSTOP)
        meanwhile()
        self.end_stall()
        process.send_signal(signal.SIGCONT)
        output = process.communicate(timeout=e2e.LIMIT_S)[0]
        return process.returncode, output

    def test_a_new_archive_never_has_a_hole(self):
        """The first full copy waits for the survey, so changes are uploaded before it begins."""
        c = self.begin_in_s3("verify_every_s = 0;").start()
        first = len(self.s3.requests())
        self.s3.inject("stall")
        c.start_service(c["n1"])
        e2e.wait_until(lambda: self.s3.requests()[first:], "the survey stalls")
        c["n1"].client.put("a", "1")
        e2e.wait_until(lambda: self.stored("changes/*"), "changes are uploaded")
        self.end_stall()
        c.wait_archived()
        requests = self.s3.requests()
        until_complete = requests[:next(i for i, request in enumerate(requests) if ".last" in request)]
        self.assertRegex(" ".join(until_complete), r"DELETE \S*/changes/")
        self.assertNotIn("hole", c.backup("list")[1])

    def test_list_sees_no_hole_where_retention_removes_files(self):
        c = self.begin_in_s3("full_every_s = 1; verify_every_s = 0;").start_all()
        c.wait_archived()
        first_copy, = self.stored("full/*/*")
        revision = self.put()
        e2e.wait_until(lambda: self.stored(f"full/{revision:013}-*/*.last.zst"), "a second copy")
        c.stop_services()
        for i in range(s3_server.PAGE_KEYS):  # push the full copies to the second page of the listing
            self.stored("changes")[0].joinpath(f"padding-{i}").touch()

        def remove_oldest():
            for file in (*self.stored("changes/*"), first_copy):
                file.unlink()

        code, output = self.interrupted("list", 1, remove_oldest)
        self.assertEqual((code, "hole" in output), (0, False), output)

    def test_verify_outlasts_retention_but_not_the_loss_of_a_file(self):
        c = self.begin_in_s3("full_every_s = 1; keep_hourly = 0; keep_daily = 0; keep_weekly = 0; verify_every_s = 0;").start_all()
        c.wait_archived()
        c.stop_services()
        copy, = self.stored("full/*/*")

        def replace_copy():
            c.start_service(c["n1"])
            self.put()
            e2e.wait_until(lambda: not copy.exists(), "retention removes the copy")
            c.stop_services()

        code, output = self.interrupted("verify", 1, replace_copy)
        self.assertEqual((code, c.report().verified_ms > 0), (0, True), output)
        copy, = self.stored("full/*/*")
        code, output = self.interrupted("verify", 1, copy.unlink)
        self.assertEqual((code, "is missing" in output, c.report().verified_ms), (1, True, 0), output)

    def test_old_backups_stay_after_a_failed_verification(self):
        """The second copy is corrupt, so the first one stays until the third is verified."""
        c = self.begin(1, "full_every_s = 1; verify_every_s = 0;").start_all()
        c.wait_archived()
        revision = self.put()
        second, = e2e.wait_until(lambda: list(c.archive.glob(f"*/full/{revision:013}-*/*.last.zst")), "a second copy")
        c.stop_services()
        second.write_bytes(b"corrupt")
        c.extra = c.extra.replace("verify_every_s = 0;", "keep_hourly = 0; keep_daily = 0; keep_weekly = 0;")
        c.extra = c.extra.replace("full_every_s = 1;", "")
        c["n1"].write_config()
        start = len(c["n1"].log_text())
        c.start_service(c["n1"])
        e2e.wait_until(lambda: "old backups removed" in c["n1"].log_text()[start:], "retention runs")
        self.assertRegex(c["n1"].log_text()[start:], "(?s)verification has failed.*restore verified.*old backups removed")

    def test_gaps_that_retention_makes_are_no_holes(self):
        c = self.begin(1, "full_every_s = 1; keep_hourly = 0; keep_daily = 0;").start_all()
        c.wait_archived()
        revision = self.put()
        e2e.wait_until(lambda: not list(c.archive.glob("*/changes/*")), "the changes are removed")
        listed = json.loads(c.backup("list", "-o", "json")[1])
        self.assertEqual(([span["until"]["revision"] for span in listed["restorable"]], listed["holes"]), ([1, revision], []))


if __name__ == "__main__":
    e2e.main()
