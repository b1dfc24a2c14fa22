# SPDX-License-Identifier: Apache-2.0
"""
The commands of docs/backups.md and docs/recovery.md, on machines with TLS, users and partitions, with S3 and encryption.
service/machines.sh runs them on booted machines with the packages, and service/nfs.sh runs those for NFS.
"""
import json
import os
import pathlib
import shlex
import shutil
import time
import unittest

from harness import cluster as e2e, document, isolation, machines, netns, s3_server, secured

PAGE = os.path.join(e2e.ROOT, "docs", "backups.md")
RECOVERY = os.path.join(e2e.ROOT, "docs", "recovery.md")
ARCHIVE = ("-f", "prod/holdfast.conf", "--s3-credentials-file", "prod/s3", "--identity-file", "prod/backup.key")


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class Document(unittest.TestCase):
    def section(self, heading, page=PAGE, restore="backup restore"):
        """Runs the section's blocks, and returns the output of each."""
        blocks = document.shell_blocks(page, heading)
        self.done += blocks
        return [self.site.run_at_desk(line.replace("14:05", self.good_time).replace("backup restore", restore) for line in lines)
                for _, lines in blocks]

    def on_host(self, host, heading):
        (_, lines), = document.shell_blocks(RECOVERY, heading)
        self.site.run_at_desk(f"ssh root@{host} {shlex.quote(line)}" for line in lines)

    def ctl(self, *words):
        return e2e.wait_until(lambda: self.site.desk.must("holdfastctl", *words), " ".join(words), every_s=0.2)

    def put_and_archive(self, key, value):
        put = e2e.wait_until(lambda: self.ctl("put", key, value, "-o", "json"), "the cluster accepts writes", every_s=0.2)
        revision = int(json.loads(put)["revision"])
        e2e.wait_until(lambda: json.loads(self.ctl("cluster", "status", "-o", "json")).get("backup", {}).get("archived_revision", 0)
                       >= revision, "the put is archived", 120, 0.5)
        self.assertGreater(revision, self.revision)
        self.revision = revision

    def start_s3(self):
        credentials = document.listings(PAGE, "ini")[0]
        pathlib.Path(self.site.directory, "prod/s3").write_text(credentials)
        server = s3_server.start_for(self.site, credentials)
        self.addCleanup(server.kill)
        return server

    def verify_as_cron_does(self):
        crontab = self.site.desk.root / "bin/crontab"
        crontab.write_text('#!/bin/sh\n[ "$1" = - ] && cat >"$0.table"\n')
        crontab.chmod(0o755)
        self.section("Daily verification")
        when, command = crontab.with_suffix(".table").read_text().split(" ", 1)
        self.assertEqual(when, "@daily")
        self.site.desk.must("env", "-C", "/", "sh", "-c", command.replace("/usr/local/bin", e2e.BIN))

    def lose(self, *names):
        for machine in map(self.site.__getitem__, names):
            machine.close()
            shutil.rmtree(machine.data_dir)
            shutil.rmtree(machine.root / "etc/holdfast")

    def assert_whole(self, *values):
        for machine in self.site:
            self.assertEqual(self.ctl("-e", f"{machine.name}:2379", "get", "shop/", "--prefix", "--value-only").split(), list(values))
        e2e.wait_until(lambda: "; 3 voters now" in self.ctl("cluster", "status"), "three members vote", every_s=0.2)
        self.assertIn("shop/m", self.ctl("partition", "list"))
        self.assertIn("permission denied", self.site.desk.run("holdfastctl", *self.reader.options, "put", "shop/a", "x")[2])
        self.site.desk.must("holdfastctl", *self.reader.options, "get", "shop/a")

    def test_four_ways_back(self):
        self.site = machines.Site(["host1", "host2", "host3"])
        self.addCleanup(self.site.close)
        self.done, self.good_time, self.revision = [], "", 0
        self.site.run_at_desk(document.shell_blocks(os.path.join(e2e.ROOT, "docs", "security.md"))[0][1])
        for words in ("certs client reader --dir prod/certs", "role add reader", "role grant-permission reader read shop/ --prefix",
                      "user add reader --no-password", "user grant-role reader reader"):
            self.ctl(*words.split())
        self.reader = secured.Files(f"{self.site.directory}/prod/certs/clients/reader", "client")
        self.ctl("put", "shop/a", "apple")
        self.ctl("partition", "split", "shop/m")
        server = self.start_s3()
        self.section("Enabling continuous backup")
        self.put_and_archive("shop/z", "zinc")
        listed, verified = self.section("Listing and verifying backups")
        document.check_output(PAGE, "backup list", listed)
        self.assertRegex(verified, "(?s)it has the cluster's hash.*backups: active on host")
        self.verify_as_cron_does()
        self.assertRegex(self.section("Restore drill")[0], "shop/a\napple\nshop/z\nzinc")
        self.assertEqual(len(list((server.directory / "backups/prod").iterdir())), 1)

        def has_a_time():
            self.good_time = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            return "zinc" in self.site.desk.must("holdfastctl", "get", "shop/z", "--at", self.good_time)

        e2e.wait_until(has_a_time, "the last put has its time", every_s=0.2)
        self.ctl("del", "shop/", "--prefix")
        document.check_output(RECOVERY, "undo --plan", self.section("Undoing an accidental delete", RECOVERY)[1])
        self.assert_whole("apple", "zinc")

        self.on_host("host2", "Wiping a node")
        self.on_host("host2", "Replacing a failed node")
        self.assert_whole("apple", "zinc")

        self.put_and_archive("shop/b", "bread")
        self.lose("host2", "host3")
        self.on_host("host1", "Wiping a node")
        _, plan, _ = self.section("Point-in-time recovery from the archive", RECOVERY)
        document.check_output(RECOVERY, "backup restore --plan", plan.removesuffix("\nAFTER host1\n"))
        self.assert_whole("apple", "bread", "zinc")
        self.assertIn("from the archive", self.ctl("undo", "shop/", "--at", self.good_time, *ARCHIVE))
        self.assert_whole("apple", "zinc")

        self.put_and_archive("shop/c", "cheese")
        self.lose("host1", "host2", "host3")
        self.section("Point-in-time recovery from the archive", RECOVERY, f"backup restore --at {self.good_time}")
        self.assert_whole("apple", "zinc")
        self.put_and_archive("shop/d", "dates")
        for page in (PAGE, RECOVERY):
            self.assertEqual([block for block in document.shell_blocks(page) if not block[0] and block not in self.done], [])
        self.assertEqual({path.suffix for path in server.directory.glob("backups/**/*.zst*")}, {".age"})
        self.assertEqual(e2e.run(["grep", "-rl", "AGE-SECRET-KEY", *(str(machine.root) for machine in self.site)])[1], "")
        self.site.check_logs()


if __name__ == "__main__":
    e2e.main()
