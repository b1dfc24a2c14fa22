# SPDX-License-Identifier: Apache-2.0
"""The cluster of the eight commands in docs/security.md: stock sqlite3 reads it, and one command gives it partitions while it runs."""
import json
import os
import unittest

from harness import acknowledged, cluster as e2e, document, isolation, machines, netns, rpc, secured


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class Recommended(unittest.TestCase):
    def follow(self, page, heading, block=0):
        self.site.run_at_desk(document.shell_blocks(os.path.join(e2e.ROOT, "docs", page), heading)[block][1])

    def check_output(self, page, command):
        """The pages show a settled cluster, so this waits for one."""
        path = os.path.join(e2e.ROOT, "docs", page)
        e2e.wait_until(lambda: document.check_output(path, command, self.ctl(*command.split())), f"{page} shows {command}", every_s=0.2)

    def ctl(self, *words):
        return e2e.wait_until(lambda: self.site.desk.must("holdfastctl", *words), " ".join(words), every_s=0.2)

    def query(self, machine, file, statement):
        return machine.must("sqlite3", "-readonly", f"/var/lib/holdfast/{file}", statement).splitlines()

    def read_with_sqlite3(self):
        for machine in self.site:
            e2e.wait_until(lambda: self.query(machine, "group-0/kv.db", "SELECT key, value FROM kv_readable") == ["colour|blue"],
                           "kv.db has the key", every_s=0.2)
            self.assertEqual(self.query(machine, "group-0/kv.db", "SELECT key, value FROM history_readable ORDER BY change"),
                             ["colour|red", "colour|blue"])
            log = self.query(machine, "raft.db", "SELECT * FROM log_readable WHERE group_id = 0 ORDER BY idx DESC LIMIT 20")
            self.assertEqual(len([line for line in log if "colour" in line]), 2, log)

        def files_show_the_election():
            status = self.connect(self.site["host1"].client_address).status()
            rows = [self.query(machine, "raft.db", "SELECT current_term, voted_for_hex FROM status") for machine in self.site]
            assert rows.count([f"{status.raftTerm}|{status.leader:016x}"]) >= 2, (rows, status)
            return True

        e2e.wait_until(files_show_the_election, "a majority has the leader's term, and has voted for it", every_s=0.2)

    def connect(self, address):
        root = secured.Files(f"{self.site.directory}/prod/certs/clients/root", "client")
        client = rpc.Client(address, e2e.LIMIT_S, root.credentials(), "localhost")
        client.wait_for_ready = True
        self.addCleanup(client.close)
        return client

    def test_from_five_commands_to_sqlite3_and_on_to_partitions(self):
        self.site = machines.Site(["host1", "host2", "host3"])
        self.addCleanup(self.site.close)
        self.follow("security.md", "Creating a secure cluster")
        first = json.loads(self.ctl("put", "colour", "red", "-o", "json"))["revision"]
        self.ctl("put", "colour", "blue")
        self.read_with_sqlite3()
        self.check_output("operations.md", "status")
        self.check_output("members.md", "cluster status")

        writer = acknowledged.Writer(list(self.site), 0, ["a/"], connect=self.connect)
        writer.start()
        self.addCleanup(writer.end)
        writer.wait_for_more()
        self.follow("partitions.md", "When to partition")
        writer.wait_for_more()
        writer.end()
        writer.check(self.connect(self.site["host2"].client_address))
        for machine in self.site:
            e2e.wait_until(lambda: "colour" in self.query(machine, "group-1/kv.db", "SELECT key FROM kv_readable"), "group 1 has the keys")
        self.assertEqual(self.ctl("get", "colour", "--rev", str(first), "--value-only"), "red\n")
        self.follow("partitions.md", "When to partition", block=1)
        self.check_output("partitions.md", "partition list")
        self.site.check_logs()


if __name__ == "__main__":
    e2e.main()
