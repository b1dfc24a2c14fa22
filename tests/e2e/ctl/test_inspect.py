# SPDX-License-Identifier: Apache-2.0
"""
docs/inspect.md as a person would follow it: each command printed there is run, as it stands there, in the
data directory of each node of a running cluster that is being written to. Commands end without an error,
the nodes do not notice, and the answers agree with what the API says.
"""
import os
import re
import subprocess

from harness import acknowledged, cluster as e2e, isolation

DOCUMENT = os.path.join(e2e.ROOT, "docs", "inspect.md")
SCHEMA = os.path.join(e2e.ROOT, "docs", "schema.sql")
PARTITION_VIEWS = {"partitions_readable", "ranges_readable", "system_readable"}


def commands():
    """The document's commands for the single files. test_sql.py runs the others."""
    with open(DOCUMENT, encoding="utf-8") as file:
        blocks = re.findall(r"^```\w*\n(.*?)^```$", file.read(), re.MULTILINE | re.DOTALL)
    return [line for block in blocks for line in block.splitlines() if line.startswith("sqlite3 -readonly ")]


def needs_partitions(command):
    return any(view in command for view in PARTITION_VIEWS)


def shell(node, command):
    done = subprocess.run(["bash", "-c", command], cwd=node.data_dir, capture_output=True, text=True,
                          errors="replace", timeout=e2e.LIMIT_S, check=False)
    if done.returncode != 0 or done.stderr:
        raise AssertionError(f"{node.name}: {command}\n{done.returncode}: {done.stderr}{done.stdout}")
    return done.stdout


def sqlite(node, file, sql):
    return shell(node, f"sqlite3 -readonly {file} \"{sql}\"").strip()


def documented_tables():
    with open(SCHEMA, encoding="utf-8") as file:
        found = re.findall(r"^CREATE TABLE (\w+)\($(.*?)^\)", file.read(), re.MULTILINE | re.DOTALL)
    return {table: set(re.findall(r"^ +(\w+)", columns, re.MULTILINE)) for table, columns in found}


def tables(node):
    there = {}
    for file in ("raft.db", "group-0/kv.db"):
        for table in sqlite(node, file, "select name from sqlite_schema where type = 'table' and name not like 'sqlite_%'").split():
            there[table] = set(sqlite(node, file, f"select name from pragma_table_xinfo('{table}')").split())
    return there


@isolation.required
class Inspect(e2e.ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        client = cls.cluster["n1"].client
        for i in range(5):
            client.put("app/colour", f"shade {i}")
        client.delete("app/colour")
        client.put("app/colour", "green")
        client.put("app/size", "7")
        lease = 0x499602d2  # the document asks for its keys
        client.call("/etcdserverpb.Lease/LeaseGrant", client.rpc.LeaseGrantRequest(ID=lease, TTL=3600),
                    client.rpc.LeaseGrantResponse)
        client.put("leased", "1", lease=lease)
        client.put(b"app/\xff\x00binary", b"\x00\x01\x02")
        cls.writer = acknowledged.Writer([cls.cluster["n2"]], 0, "load/", 0.001, keys=100, value_bytes=200)
        cls.writer.start()

    @classmethod
    def tearDownClass(cls):
        cls.writer.end()
        cls.writer.check(*(node.client for node in cls.cluster))
        for node in cls.cluster:
            for bad in ("written by another process", "stalled", "fatal"):
                assert bad not in node.log_text(), f"log of {node.name} has {bad!r}"
        super().tearDownClass()

    def in_the_table(self):
        """kv.db is written behind; wait until it has a key of the writer, which follows all writes of setUpClass."""
        for node in self.cluster:
            e2e.wait_until(lambda n=node: sqlite(n, "group-0/kv.db", "select count(*) from kv_readable "
                                                 "where key like 'load/%'") != "0", "kv.db has the keys")

    def test_every_command_of_the_document(self):
        self.in_the_table()
        found = [command for command in commands() if not needs_partitions(command)]
        self.assertGreaterEqual(len(found), 8, "the document has commands")
        for node in self.cluster:
            for command in found:
                with self.subTest(command=command, node=node.name):
                    out = shell(node, command)
                    if "INTO" not in command and ".backup" not in command:
                        self.assertNotEqual(out.strip(), "", "it shows something")
                    self.writer.wait_for_more(1)
            copy = os.path.join(node.data_dir, "kv-copy.db")
            if os.path.exists(copy):
                self.assertEqual(shell(node, "sqlite3 kv-copy.db 'PRAGMA integrity_check'").strip(), "ok")
                os.unlink(copy)
        for node in self.cluster:
            node.wait_healthy()

    def test_answers_agree_with_the_api(self):
        self.in_the_table()
        leader = self.cluster.leader()
        for node in self.cluster:
            status = node.client.status()
            name, term, member, cluster_id, boots, votes = sqlite(
                node, "raft.db", "select name, current_term, member_id_hex, cluster_id_hex, boot_number, may_vote "
                "from status").split("|")
            self.assertEqual((name, int(term), int(member, 16), int(cluster_id, 16), int(boots), votes),
                             (node.name, status.raftTerm, status.header.member_id, status.header.cluster_id, 1, "yes"))
            history = sqlite(node, "group-0/kv.db", "select event, value, version from history_readable "
                             "where key = 'app/colour' order by revision").splitlines()
            self.assertEqual(history, [f"put|shade {i}|{i + 1}" for i in range(5)] + ["delete||0", "put|green|1"])
            kv = node.client.range("app/colour").kvs[0]
            self.assertEqual(sqlite(node, "group-0/kv.db", "select value, create_revision, mod_revision, version "
                                    "from kv_readable where key = 'app/colour'"),
                             f"green|{kv.create_revision}|{kv.mod_revision}|1")
            members = sqlite(node, "group-0/kv.db", "select name, peer, client from members_readable order by name")
            self.assertEqual(members.splitlines(),
                             [f"{n.name}|{n.peer_address}|{n.client_address}" for n in self.cluster])

        # The leader and the commit index are those of the last write to the log.
        def agrees(node):
            said = sqlite(node, "raft.db", "select leader_id_hex, is_leader, commit_index from status").split("|")
            self.assertEqual(int(said[0], 16), leader.client.status().header.member_id)
            self.assertEqual(said[1], "1" if node is leader else "0")
            return int(said[2]) > 0

        for node in self.cluster:
            e2e.wait_until(lambda n=node: agrees(n), f"raft.db of {node.name} names leader and commit index")

    def test_schema_is_as_documented(self):
        """Each table and column of docs/schema.sql is there, and no other."""
        self.maxDiff = None
        self.in_the_table()  # the first batch brings kv.db to the newest format
        self.assertEqual(tables(self.cluster["n1"]), documented_tables())


@isolation.required
class WithPartitions(e2e.ClusterTest):
    count = 1
    extra = 'partitions = ( { name = "users"; to = "m/"; }, { name = "rest"; from = "m/"; } );'

    def test_commands_and_schema(self):
        self.maxDiff = None
        node = self.cluster["n1"]
        found = [command for command in commands() if needs_partitions(command)]
        self.assertGreaterEqual(len(found), len(PARTITION_VIEWS))
        for command in found:
            e2e.wait_until(lambda c=command: shell(node, c).strip(), f"it shows something: {command}")
        self.assertEqual(tables(node), documented_tables())


if __name__ == "__main__":
    e2e.main()
