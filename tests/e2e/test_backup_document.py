# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/backups.md, on machines with TLS, users and partitions. service/machines.sh runs some of them under systemd."""
import json
import os
import shutil
import time
import unittest

import cluster as e2e
import document
import isolation
import machines
import netns

PAGE = os.path.join(e2e.ROOT, "docs", "backups.md")


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class Document(unittest.TestCase):
    def section(self, heading):
        blocks = document.shell_blocks(PAGE, heading)
        self.done += blocks
        return self.site.run_at_desk(line.replace("14:05", self.good_time) for _, lines in blocks for line in lines)

    def ctl(self, *words):
        return e2e.wait_until(lambda: self.site.desk.must("holdfastctl", *words), " ".join(words), every_s=0.2)

    def put_and_archive(self, key, value):
        revision = int(json.loads(self.ctl("put", key, value, "-o", "json"))["revision"])
        e2e.wait_until(lambda: json.loads(self.ctl("cluster", "status", "-o", "json")).get("backup", {}).get("archived_revision", 0)
                       >= revision, "the put is archived", 120, 0.5)
        self.assertGreater(revision, self.revision)
        self.revision = revision

    def lose(self, *names):
        for machine in map(self.site.__getitem__, names):
            machine.close()
            shutil.rmtree(machine.data_dir)
            shutil.rmtree(machine.root / "etc/holdfast")

    def assert_whole(self, *values):
        for machine in self.site:
            self.assertEqual(self.ctl("-e", f"{machine.name}:2379", "get", "shop/", "--prefix", "--value-only").split(), list(values))
        e2e.wait_until(lambda: "; 3 vote;" in self.ctl("cluster", "status"), "three members vote", every_s=0.2)
        self.assertIn("shop/m", self.ctl("partition", "list"))
        self.assertIn("permission denied", self.site["host2"].run("holdfastctl", "put", "shop/a", "x")[2])

    def test_four_ways_back(self):
        self.site = machines.Site(["host1", "host2", "host3"])
        self.addCleanup(self.site.close)
        self.done, self.good_time, self.revision = [], "", 0
        self.site.run_at_desk(document.shell_blocks(os.path.join(e2e.ROOT, "docs", "security.md"))[0][1])
        self.ctl("put", "shop/a", "apple")
        self.ctl("partition", "split", "shop/m")
        self.section("Turn it on")
        self.put_and_archive("shop/z", "zinc")
        out = self.section("See that it works")
        self.assertRegex(out, "(?s)full copies 1.*it has the cluster's hash.*backups: active on host")
        self.assertIn("cluster's hash", self.ctl("backup", "verify", "-f", "prod/holdfast.conf"))

        def has_a_time():
            self.good_time = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            return "zinc" in self.site.desk.must("holdfastctl", "get", "shop/z", "--at", self.good_time)

        e2e.wait_until(has_a_time, "the last put has its time", every_s=0.2)
        self.ctl("del", "shop/", "--prefix")
        self.assertIn("2 keys to create", self.section("A wrong delete"))
        self.assert_whole("apple", "zinc")

        self.section("A lost disk")
        self.assert_whole("apple", "zinc")

        self.put_and_archive("shop/b", "bread")
        self.lose("host2", "host3")
        self.section("A lost majority")
        self.assert_whole("apple", "bread", "zinc")
        self.assertIn("from the archive", self.ctl("undo", "shop/", "--at", self.good_time, "-f", "prod/holdfast.conf"))
        self.assert_whole("apple", "zinc")

        self.put_and_archive("shop/c", "cheese")
        self.lose("host1", "host2", "host3")
        self.section("A lost data centre")
        self.assert_whole("apple", "zinc")
        self.put_and_archive("shop/d", "dates")
        self.assertEqual(self.done, document.shell_blocks(PAGE))
        self.site.check_logs()


if __name__ == "__main__":
    e2e.main()
