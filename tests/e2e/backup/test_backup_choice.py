# SPDX-License-Identifier: Apache-2.0
"""Which cluster and which time a restore takes: two clusters of one name, descent, wrong clocks, and drills."""
import contextlib
import json
import os
import re
import sqlite3
import subprocess
import time
import unittest

from harness import archive, cluster as e2e, groups, odd_machine, revision_times, users

MONTH_S = 30 * 86400


def cluster_id(node):
    return f"{node.client.status().header.cluster_id:016x}"


class Choice(unittest.TestCase):
    def begin(self, *words, **more):
        c = archive.Archived(*words, **more)
        self.addCleanup(c.close)
        return c

    def beside(self, first):
        """Another cluster with the same name and archive. It is not started."""
        return self.begin(1, f'to = "{first.archive}";')

    def put(self, c, value, key="owner"):
        revision = e2e.wait_until(lambda: c["n1"].client.put(key, value), "a put").header.revision
        c.wait_archived(revision)
        return revision

    def lose(self, c):
        c.stop_services()
        c["n1"].kill9()
        c["n1"].wipe()

    def owner(self, c):
        return e2e.wait_until(lambda: c["n1"].client.range("owner"), "a read").kvs[0].value

    def wait_warning(self, c, about):
        doctor = [e2e.HOLDFASTCTL, "-e", c.endpoints, "doctor"]
        e2e.wait_until(lambda: about in e2e.run(doctor)[1], "doctor names the other cluster", 120, 0.5)

    def test_two_clusters_of_one_name(self):
        prod = self.begin(1)
        staging = self.beside(prod).start()
        self.put(prod.start_all(), "production")
        good = self.put(prod, "1", "other")
        staging.start_service(staging["n1"])
        for _ in range(2):
            self.put(staging, "staging")
        ids = cluster_id(prod["n1"]), cluster_id(staging["n1"])
        self.wait_warning(staging, ids[0])

        last = prod["n1"].client.delete("owner").header.revision
        prod.wait_archived(last)
        undo = [e2e.HOLDFASTCTL, "-e", prod.endpoints, "undo", "owner", "--rev", str(good), "-f", prod["n1"].config_path]
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "-e", prod.endpoints, "compact", str(last)])[0], 0)
        self.assertIn(f"undo with --rev {good} --cluster-id {ids[1]} --seen-rev", e2e.run([*undo, "--cluster-id", ids[1], "--plan"])[1])
        self.assertEqual((e2e.run([*undo, "--cluster-id", ids[1]])[0], self.owner(prod)), (0, b"staging"))
        code, out, err = e2e.run(undo)
        self.assertEqual((code, self.owner(prod)), (0, b"production"), err)
        self.assertRegex(out, f'^undo +to revision {good} as of .*, from the archive of the cluster "test" with the id {ids[0]}\n')

        self.put(prod, "2", "other")
        self.lose(prod)
        code, _, err = prod.backup("restore")
        self.assertEqual((code, [f"--cluster-id {each}" in err for each in ids]), (1, [True, True]), err)
        self.assertIn("several clusters", prod.backup("list")[2])
        code, out, err = prod.backup("restore", "--cluster-id", ids[0])
        self.assertRegex(out, f'^restores +cluster "test" \\(ID {ids[0]}\\) as of .*, revision \\d+\n', err)
        self.assertEqual(self.owner(prod.start()), b"production")

    def test_a_successor_wins_over_an_archive_from_the_future(self):
        c = self.begin(1)
        machine = odd_machine.Machine(c["n1"])
        machine.add(wall_s=MONTH_S)
        first = self.put(c.start_all(), "first")
        self.lose(c)
        machine.add(wall_s=-MONTH_S)
        c.restored(c["n1"])
        self.put(c.start_all(), "second")
        self.lose(c)
        c.restored(c["n1"], "--rev", str(first))  # the third cluster replaces the second, with the data of the first
        self.assertEqual(self.owner(c.start_all()), b"first")
        self.put(c, "third")
        self.assertEqual(c.report().problem, "")
        self.lose(c)
        c.restored(c["n1"])
        self.assertEqual(self.owner(c.start()), b"third")
        self.assertEqual(len(json.loads(c.backup("list", "-o", "json")[1])["origins"]), 2)

    def test_a_copy_with_the_same_name_does_not_replace_an_idle_cluster(self):
        prod = self.begin(1)
        self.put(prod.start_all(), "production")
        end_ms = prod.report().archived_ms
        copy = self.beside(prod)
        copy.restored(copy["n1"])
        self.put(copy.start_all(), "copy")
        prod.stop_services()  # a service looks at the archive when it starts, and then now and then
        prod.start_service(prod["n1"])
        self.wait_warning(prod, cluster_id(copy["n1"]))
        e2e.wait_until(lambda: prod.report().archived_ms > end_ms, "production gives a sign of life")
        code, _, err = prod.backup("restore", node=prod.empty_node())
        self.assertEqual((code, "several clusters" in err), (1, True), err)

    def test_data_of_another_store_is_not_taken_for_a_restore(self):
        """Its revisions begin a billion above those of production, as after a restore by holdfast 0.3."""
        prod = self.begin(1)
        self.put(prod.start_all(), "production")
        self.lose(prod)
        other, path = self.beside(prod), os.path.join(prod.directory, "kine.db")
        with contextlib.closing(sqlite3.connect(path)) as db, db:
            db.execute("CREATE TABLE kine(id INTEGER PRIMARY KEY, name, created, deleted, create_revision, prev_revision, lease, "
                       "value, old_value)")
            db.execute("INSERT INTO kine VALUES(9, 'owner', 1, 0, 0, 0, 0, x'00', NULL)")
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", path, "-f", other["n1"].config_path, "--bump-revision", str(10**9)])
        self.assertEqual(code, 0, err)
        self.put(other.start_all(), "other")
        code, _, err = prod.backup("restore")
        self.assertEqual((code, "several clusters" in err, "restored from" in err), (1, True, False), err)

    def test_times_follow_the_corrected_clock(self):
        c = self.begin(1)
        machine, node = odd_machine.Machine(c["n1"]), c["n1"]

        def jump(seconds):
            machine.add(wall_s=seconds)
            shown_s = time.time() + machine.values["wall_s"]
            e2e.wait_until(lambda: abs(revision_times.times(node.client).now_ms / 1000 - shown_s) < 3600, "the jump")

        def next_second():
            second = int(time.time()) + 2
            e2e.wait_until(lambda: time.time() > second + 1, "that second is over")
            return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))

        before = self.put(c.start_all(), "before")
        jump(MONTH_S)
        self.put(c, "while the clock is wrong")
        doubtful = next_second()
        jump(-MONTH_S)
        after = self.put(c, "after")
        good = next_second()
        self.put(c, "mistake")
        empty = c.empty_node()
        self.assertEqual(c.restored(empty, "--plan", "--at", good)["backup_revision"], after)
        code, _, err = c.backup("restore", "--at", doubtful, node=empty)
        self.assertEqual((code, f"revision {before} of" in err, f"revision {after} of" in err), (1, True, True), err)
        self.assertIn("the clock has jumped", c.backup("list")[1])
        self.assertEqual(c.backup("verify")[0], 0)

    def test_a_drill_needs_no_log_in_and_leaves_the_archive_alone(self):
        c = self.begin(1, 'user = "root"; password_file = "PASSWORD";', groups.listed(["m"]))
        secret, folder = os.path.join(c.directory, "password"), os.path.join(c.directory, "drill")
        with open(secret, "w") as file:
            file.write(users.password("root"))
        c.extra = c.extra.replace("PASSWORD", secret)
        c["n1"].write_config()
        with users.User(c.start()["n1"].client_address) as root:
            root.enable().put("owner", "production")
        c.start_service(c["n1"])
        c["n1"].wait_log("restore verified")
        c.stop_services()
        files = c.files()
        self.assertEqual((c.backup("restore", "--drill", folder, "--plan")[0], os.path.exists(folder)), (0, False))
        self.assertEqual((c.backup("restore", "--drill", folder, "--rev", "999")[0], os.path.exists(folder)), (1, False))
        self.assertIn("letters, digits", c.backup("restore", "--drill", folder + '"; x')[2])
        code, out, err = c.backup("restore", "--drill", folder)
        self.assertEqual((code, os.stat(folder).st_mode & 0o777), (0, 0o700), err)
        self.assertIn("expected a new or empty directory", c.backup("restore", "--drill", folder)[2])

        config, socket = f"{folder}/holdfast.conf", f"unix://{folder}/kv.sock"
        self.assertIn(f"holdfastd -c {config}\n", out)
        self.assertIn(f"holdfastctl -e {socket} get", out)
        node = e2e.start_process([e2e.HOLDFASTD, "-c", config], stderr=subprocess.DEVNULL)
        self.addCleanup(node.wait)
        self.addCleanup(node.terminate)
        e2e.wait_until(lambda: e2e.run([e2e.HOLDFASTCTL, "-e", socket, "get", "owner"])[1] == "owner\nproduction\n", "the drill serves")
        self.assertIn("root", e2e.run([e2e.HOLDFASTCTL, "-e", socket, "user", "list"])[1])
        stranger = self.begin(1, name="drill")["n1"]
        with open(config) as file, open(stranger.config_path, "w") as own:
            port = re.search(r"127.0.0.1:\d+", file.read())[0]
            own.write(f'cluster = "drill"; node = "n1"; data_dir = "{stranger.data_dir}"; join = "{port}"; '
                      f'listen_client = "{stranger.client_address}"; listen_peer = "127.0.0.1:{e2e.free_port()}";')
        stranger.start()
        stranger.wait_log("peer_tls")
        self.assertNotIn("n1", e2e.run([e2e.HOLDFASTCTL, "-e", socket, "member", "list"])[1])
        self.assertIn("names no archive", e2e.run([e2e.HOLDFASTCTL, "backup", "run", "-f", config])[2])
        self.assertEqual(c.files(), files)


if __name__ == "__main__":
    e2e.main()
