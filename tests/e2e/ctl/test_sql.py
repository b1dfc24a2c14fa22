# SPDX-License-Identifier: Apache-2.0
"""`holdfastctl sql`, its part of docs/inspect.md, and the views of the single files in a cluster with partitions."""
import contextlib
import csv
import io
import json
import os
import pathlib
import pty
import re
import select
import shutil
import sqlite3
import subprocess
import unittest

from harness import acknowledged, cluster as e2e, groups, isolation, users
from harness.inspecting import command, files, plain, rows, sql

DOCUMENT = pathlib.Path(e2e.ROOT, "docs", "inspect.md").read_text(encoding="utf-8")
LEASE, LEASE_HEX = -2, "fffffffffffffffe"
AWKWARD = 'a "b",\n\x1b[2J'
OTHER_ID = 54321  # of a user and a group that have no other files


def wait_for_keys(node, count):
    e2e.wait_until(lambda: rows(node, "SELECT count(*) FROM keys") == [(count,)], f"the files have {count} keys")


def wait_for_format(node, group):
    """A new group takes the cluster's feature level a moment after its start."""
    e2e.wait_until(lambda: plain(f"{node.data_dir}/group-{group}/kv.db", "PRAGMA user_version") >= [(5,)], "the group has format 5")


def open_files(pid, node):
    return [path for path in pathlib.Path(f"/proc/{pid}/fd").iterdir() if node.data_dir in os.path.realpath(path)]


def change_file(path, script):
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.executescript(script)


@isolation.required
class Running(e2e.ClusterTest):
    count = 1
    extra = groups.listed(["app/d", "m"])

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.cluster["n1"]
        with users.User(cls.node.client_address) as client:
            client.add("ann")
            client.ask("Lease", "LeaseGrant", ID=LEASE, TTL=3600)
            client.put("app/colour", "red")
            client.delete("app/colour")
            for key, value in (("app/colour", "green"), ("App/x", ""), ("text", AWKWARD), (b"z\xff", b"\0\1")):
                client.put(key, value)
            for key in ("app/lock", "m"):
                client.put(key, "held", lease=LEASE)
            e2e.wait_until(lambda: client.put("hot", "v") and rows(cls.node, "SELECT 1 FROM history WHERE time_utc"), "a change has a time")
            client.put("last", "v")
        wait_for_keys(cls.node, 8)

    def test_the_ten_questions(self):
        questions = DOCUMENT.partition("\n## Views")[0].split("\n### ")[1:]
        answers = ("green", "app/", "app/colour", "delete", "put", "app/lock", "n1", "app/d", "lease_join|clock|time", "readwrite")
        for question, answer in zip(questions, answers, strict=True):
            queries = re.findall(r'^holdfastctl sql "(.*)"$', question, re.M)
            found = [rows(self.node, query) for query in queries]
            self.assertTrue(all(found), question)
            self.assertRegex(str(found), answer, question)

    def test_the_views_are_as_documented(self):
        section = DOCUMENT.partition("\n## Views")[2].partition("\n## ")[0]
        self.assertEqual(rows(self.node, ".tables"), sorted(re.findall(r"^\| `(\w+)` \| (.*) \|$", section, re.M)))

    def test_keys_and_leases_agree_with_the_api(self):
        self.assertEqual(rows(self.node, "SELECT lower(hex(key)), lower(hex(value)), create_revision, mod_revision, version FROM keys"),
                         [(kv.key.hex(), kv.value.hex(), kv.create_revision, kv.mod_revision, kv.version)
                          for kv in self.node.client.range(b"\0", b"\0").kvs])
        self.assertEqual(rows(self.node, "SELECT lease_hex, ttl_s, left_s BETWEEN 1 AND 3600, key_count FROM leases"),
                         [(LEASE_HEX, 3600, 1, 2)])

    def test_indexes_change_no_answer(self):
        """Plain tables in the saved file give the expected answers."""
        copy = f"{self.cluster.directory}/it's a copy?.db"
        sql(self.node, "--save", copy)
        self.assertEqual(os.stat(copy).st_mode & 0o777, 0o600)
        revision = self.node.client.range("m").kvs[0].mod_revision
        of_keys = ["key = 'm'", "key > 'm'", "key <= 'm'", "key < ''", "key = NULL", "key > 5", "key GLOB 'app/*'", "key LIKE 'app/%'",
                   "key = 'M' COLLATE NOCASE", "key IN ('m', 'app/colour', 'no')", "key > 'n' AND key < 'b'", "key < x'ff'",
                   f"key = 'm' OR key = 'text' OR lease_hex = '{LEASE_HEX}'", "lease_hex IS NULL", "partition = 'p1'"]
        of_history = [f"revision {op} {n}" for op in ("=", "<=", ">") for n in (revision, revision + 0.5, f"'{revision}'", 2**63 - 1, -1)]
        queries = [f"SELECT hex(key), version FROM {view} WHERE {where} ORDER BY 1, 2"
                   for view, conditions in (("keys", of_keys), ("history", of_keys + of_history + ["live"])) for where in conditions]
        queries += ["SELECT hex(key), revision FROM keys JOIN history USING(key) ORDER BY 2",
                    "SELECT count(*) FROM log WHERE group_id = 2 AND op = 'put'", "SELECT key_count FROM leases"]
        with contextlib.closing(sqlite3.connect(copy)) as db:
            for query in queries:
                self.assertEqual(rows(self.node, query), db.execute(query).fetchall(), query)
            self.assertEqual(db.execute("SELECT max(key) FROM keys").fetchall(), [(b"z\xff",)])

    def test_roles_can_be_compared_with_keys(self):
        with users.User(self.node.client_address) as client:
            for role in ("web", "without"):
                client.auth("RoleAdd", name=role)
            client.grant("web", "app/")
            for key, end in ((b"z\xfe", b"z\xff\xff"), (AWKWARD.encode(), b""), (b"[1]", b"\0")):
                client.auth("RoleGrantPermission", name="web", perm={"key": key, "range_end": end})
        e2e.wait_until(lambda: len(rows(self.node, "SELECT 1 FROM roles WHERE name = 'web'")) == 4, "the file has the permissions")
        self.assertEqual(rows(self.node, "SELECT key, range_end FROM roles WHERE name > 'w' ORDER BY key LIMIT 4"),
                         [(None, None), ("[1]", "\0"), (AWKWARD, ""), ("app/", "app0")])
        self.assertEqual(rows(self.node, "SELECT k.key FROM roles r JOIN keys k ON k.key >= r.key AND k.key < r.range_end ORDER BY 1"),
                         [("app/colour",), ("app/lock",), ("ev8=",)])

    def test_options_that_do_not_fit_are_explained(self):
        for words, expected, text in ((["--save", "-"], 64, "standard output"),
                                      (["-f", f"{self.node.data_dir}/raft.db", "SELECT 1"], 1, "is a single SQLite file"),
                                      (["-e", self.node.client_address, "SELECT 1"], 0, "asks no endpoint")):
            code, _, err = e2e.run(["env", "-C", self.cluster.directory, *command(self.node, *words)])
            self.assertEqual(code, expected, err)
            self.assertIn(text, err)

    def test_formats(self):
        query = "SELECT key, value, lease_hex AS l, version AS v FROM keys WHERE key >= 'text'"
        self.assertEqual(json.loads(sql(self.node, "-o", "json", query)),
                         [{"key": "text", "value": AWKWARD, "l": None, "v": 1},
                          {"key_base64": "ev8=", "value_base64": "AAE=", "l": None, "v": 1}])
        self.assertEqual(list(csv.reader(io.StringIO(sql(self.node, "--csv", "--raw", query)))),
                         [["key", "value", "l", "v"], ["text", AWKWARD, "", "1"], ["x'7AFF'", "x'0001'", "", "1"]])
        self.assertEqual(sql(self.node, query).splitlines()[3:5],
                         [r'| text    | "a \"b\",\n\x1b[2J" |   | 1 |', r"""| "z\xff" | x'0001'             |   | 1 |"""])
        self.assertEqual(rows(self.node, "SELECT 1e999 AS '\"', 0.5, ''"), [("Inf", 0.5, "")])

    def test_mistakes_and_writes_are_refused(self):
        new = f"{self.cluster.directory}/new.db"
        for words, text in ((["SELEC 1"], '"SELEC": syntax error'), (["SELECT * FROM kv"], ".tables"), (["DELETE FROM keys"], "may not"),
                            (["DROP TABLE keys"], "only queries"), ([f"ATTACH '{new}' AS a"], "only queries"), ([".mode x"], "cannot do"),
                            ([f"VACUUM INTO '{new}'"], "only queries"), (["--save", f"{self.node.data_dir}/raft.db"], "File exists"),
                            (["-f", new, "SELECT 1"], "use -f to"), (["-f", self.cluster.directory, "--save", new], "raft.db cannot")):
            code, out, err = e2e.run(command(self.node, *words))
            self.assertEqual((code, out, os.path.exists(new)), (1, "", False), words)
            self.assertIn(text, err)

    def test_a_variable_names_the_node(self):
        environment = dict(os.environ, HOLDFASTCTL_NODE_CONFIG=self.node.config_path)
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "sql", "--csv", "SELECT name FROM members"], env=environment), (0, "name\nn1\n", ""))

    def test_a_script_stops_at_its_first_error(self):
        code, out, err = e2e.run(command(self.node), "-- note\n.mode csv\nSELECT ';'\n AS a; SELECT 2 AS b;\nwrong;\nSELECT 3;")
        self.assertEqual((code, out), (1, "a\n;\nb\n2\n"))
        self.assertIn("line 5", err)

    def dialogue(self):
        terminal, other_end = pty.openpty()
        self.addCleanup(os.close, terminal)
        process = e2e.start_process(["setsid", "--ctty", *command(self.node)], stdin=other_end, stdout=other_end, stderr=other_end)
        self.addCleanup(process.kill)
        os.close(other_end)

        def say(line, expected):
            os.write(terminal, line.encode())
            seen = b""
            while not re.search(expected.encode(), seen, re.S):
                self.assertTrue(select.select([terminal], [], [], e2e.LIMIT_S)[0], seen)
                seen += os.read(terminal, 4096)

        say("", "sql> ")
        return process, say

    def test_ways_out_of_a_dialogue(self):
        for *before, last in (["exit"], [" quit; "], ["SELECT 1 AS", "exit", ".quit"], ["SELECT 'open", ".exit"]):
            process, say = self.dialogue()
            for line in before:
                say(line + "\n", r"\.\.\.> ")
            say(last + "\n", "")
            self.assertEqual(process.wait(e2e.LIMIT_S), 0)

    def test_a_dialogue_has_no_file_open_at_its_prompt(self):
        process, say = self.dialogue()
        say("wrong;\n", "syntax error.*sql> ")
        say("SELECT value\n", r"\.\.\.> ")
        say("FROM keys;\n", "green.*sql> ")
        self.assertEqual(open_files(process.pid, self.node), [])
        say("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n;\n", ";")
        e2e.wait_until(lambda: open_files(process.pid, self.node), "the query runs")
        say("\x03", "interrupted.*sql> ")
        say("half", "half")
        e2e.wait_until(lambda: ") S " in pathlib.Path(f"/proc/{process.pid}/stat").read_text(), "it waits for a key")
        say("\x03", "sql> ")
        say(".quit\n", "")
        self.assertEqual(process.wait(e2e.LIMIT_S), 0)

    def test_no_file_is_open_while_a_pager_waits(self):
        with e2e.start_process(command(self.node, "--csv", "SELECT key, zeroblob(1000000) FROM keys"), stdout=subprocess.PIPE) as process:
            process.stdout.read(1)
            self.assertEqual(open_files(process.pid, self.node), [])
            self.assertGreater(len(process.stdout.read()), 16000000)

    def test_a_single_file_shows_only_what_it_knows(self):
        wait_for_format(self.node, 2)
        first, last = (f"{self.node.data_dir}/group-{group}/kv.db" for group in (0, 2))
        query = "SELECT lease_hex, ttl_s, left_s <= 3600, key_count FROM leases_readable"
        self.assertEqual(plain(first, query), [(LEASE_HEX, 3600, 1, None)])
        self.assertEqual(plain(last, query), [(LEASE_HEX, None, None, 1)])
        for view in ("kv_readable", "history_readable", "history_times", "leases_readable"):
            self.assertEqual(plain(last, f"SELECT DISTINCT note FROM {view}"), [("one group only; see holdfastctl sql",)])


class OwnNode(unittest.TestCase):
    def start(self, bounds=("m",)):
        cluster = e2e.Cluster(1, extra=groups.listed(bounds) if bounds else "")
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        node.client.put("a", "1")
        node.client.put("z", "2")
        wait_for_keys(node, 2)
        return node

    def stopped(self):
        node = self.start()
        wait_for_format(node, 1)
        self.assertEqual(node.terminate(), 0)
        return node

    def test_without_partitions_one_row_has_all_keys(self):
        query = "SELECT name, first_key, end_key, here, file_bytes > 0 FROM partitions LEFT JOIN status USING(group_id)"
        self.assertEqual(rows(self.start([]), query), [(None, "", "", 1, 1)])

    def test_a_file_without_keys_has_the_note_and_counts_none(self):
        node = self.start(["0"])
        wait_for_format(node, 0)
        self.assertEqual(plain(f"{node.data_dir}/group-0/kv.db", "SELECT note, (SELECT count(*) FROM kv_readable) FROM status"),
                         [("one group only; see holdfastctl sql", 0)])

    def test_reading_changes_no_file(self):
        node = self.start()
        for stop, removed in ((node.kill9, "none"), (node.kill9, "*-shm"), (node.terminate, "none"), (node.terminate, "*.db-???")):
            stop()
            for path in pathlib.Path(node.data_dir).rglob(removed):
                path.unlink()
            before = files(node)
            self.assertEqual(rows(node, "SELECT key FROM keys"), [("a",), ("z",)])
            self.assertEqual(files(node), before)
            node.start()
            node.wait_healthy()

    @unittest.skipUnless(os.geteuid() == 0, "only root can become another user")
    def test_a_member_of_the_group_reads_a_running_and_a_stopped_node(self):
        node = self.start()
        os.chmod(node.cluster.directory, 0o755)
        program = shutil.copy(e2e.HOLDFASTCTL, node.cluster.directory)

        def run(group, *words):
            return e2e.run(["setpriv", f"--reuid={OTHER_ID}", f"--regid={group}", "--clear-groups", *words])

        query = (program, "sql", "-f", node.data_dir, "--csv", "SELECT key FROM keys")
        for stop in (node.kill9, node.terminate):
            self.assertEqual(run(os.getegid(), *query), (0, "key\na\nz\n", ""))
            stop()
            self.assertEqual(run(os.getegid(), *query), (0, "key\na\nz\n", ""))
            for file, text, out in (("group-1/kv.db", "SELECT key FROM kv_readable", "z\n"), ("raft.db", "SELECT name FROM node", "n1\n")):
                self.assertEqual(run(os.getegid(), "sqlite3", "-readonly", f"{node.data_dir}/{file}", text)[:2], (0, out))
            node.start()
            e2e.wait_until(lambda: node.client.range("z"), "the node serves")
        self.assertIn("member of the holdfast group", run(OTHER_ID, *query)[2])

    def test_a_replica_that_has_moved_away_is_not_called_damaged(self):
        cluster = e2e.Cluster(2, extra=groups.listed(["m"]))
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        node.client.put("z", "v")
        wait_for_keys(node, 1)
        groups.change(node, action="MOVE", name="p1", nodes=["n2"], voters=1)
        e2e.wait_until(lambda: rows(node, "SELECT group_id FROM status") == [(0,)], "the replica is gone")
        self.assertEqual(plain(f"{node.data_dir}/raft.db", "SELECT may_vote FROM status ORDER BY group_id"),
                         [("yes",), ("no: this node has no log of the group",)])

    def test_every_operation_has_its_name(self):
        """A new operation needs a line in src/store/log/log_schema.h."""
        header = pathlib.Path(e2e.ROOT, "include", "command.h").read_text(encoding="utf-8")
        body = header.partition("enum command_op {")[2].partition("};")[0]
        operations = [(int(number), name.lower()) for name, number in re.findall(r"^ +COMMAND_(\w+)[ =]*(\d*)", body, re.M)]
        self.assertIn((19, "lease_join"), operations)
        node = self.stopped()
        log = f"{node.data_dir}/raft.db"
        change_file(log, "DELETE FROM log_rows; DELETE FROM log_blocks")
        change_file(log, "".join(f"INSERT INTO log_rows VALUES({op}, 1, 1, 0, 0, {op}, 0, 0, x'');" for op, _ in operations))
        change_file(log, "UPDATE hard_state SET trimmed_index = 0, last_log_index = 99")
        self.assertEqual(plain(log, "SELECT idx, op FROM log_readable WHERE op IS NOT NULL"), sorted(operations))
        self.assertEqual(rows(node, "SELECT idx, op FROM log"), sorted(operations))

    def test_rows_in_two_files_are_shown_once(self):
        """As in a merge: group 0 first has the rows of group 1, and then serves them before group 1 has written its file."""
        node = self.stopped()
        target = f"{node.data_dir}/group-0/kv.db"
        change_file(target, f"ATTACH '{node.data_dir}/group-1/kv.db' AS source; INSERT INTO current SELECT * FROM source.current;"
                            "INSERT INTO history_rows SELECT *, 0 FROM source.history")
        self.assertEqual(plain(target, "SELECT key FROM kv_readable UNION SELECT key FROM history_readable"), [("a",)])
        self.assertEqual(rows(node, "SELECT key, group_id FROM history"), [("a", 0), ("z", 1)])
        change_file(target, "UPDATE system SET value = x'' WHERE name = CAST('range/' AS BLOB);"
                            "UPDATE system SET value = CAST('9' AS BLOB) WHERE name = CAST('ranges' AS BLOB)")
        self.assertEqual(rows(node, "SELECT key, group_id FROM history"), [("a", 0), ("z", 0)])

    def test_files_that_cannot_be_used_are_named(self):
        node = self.stopped()
        table = f"{node.data_dir}/group-1/kv-0.db"
        change_file(table, "PRAGMA user_version = 99")
        code, _, err = e2e.run(command(node, "SELECT key FROM keys"))
        self.assertEqual((code, err), (1, f"holdfastctl: {table} cannot be read: written by a newer version of holdfast\n"))
        pathlib.Path(table + "-damaged").write_text("a bad page\n", encoding="utf-8")
        code, out, err = e2e.run(command(node, "--csv", "SELECT key FROM keys"))
        self.assertEqual((code, out), (0, "key\na\n"))
        self.assertIn("is left out, because it is damaged", err)

    def test_a_saved_file_has_one_revision_although_a_table_is_behind(self):
        node = self.stopped()
        folder, older = f"{node.data_dir}/group-1", f"{node.cluster.directory}/older"
        shutil.copytree(folder, older, symlinks=True)
        node.start()
        node.wait_healthy()
        node.client.put("a", "saved")
        node.client.delete("a", "zz")
        node.client.put("b", "later")
        self.assertEqual(node.terminate(), 0)
        shutil.rmtree(folder)
        os.rename(older, folder)
        self.assertEqual(rows(node, "SELECT key FROM keys"), [("b",), ("z",)])
        copy = f"{node.cluster.directory}/copy.db"
        sql(node, "--save", copy)
        self.assertEqual(plain(copy, "SELECT key, value FROM keys"), [("a", "saved"), ("z", "2")])
        self.assertEqual(plain(copy, "SELECT value, live FROM history"), [("1", 0), ("saved", 1), ("2", 1)])

    def test_saved_files_agree_with_the_api_under_load(self):
        node = self.start(["g", "m"])
        writers = [acknowledged.Writer([node], i, prefixes, 0.005) for i, prefixes in enumerate((["a/", "h/", "z/"], ["h/"]))]
        self.enterContext(acknowledged.writing(node, *writers))
        copy, revisions = f"{node.cluster.directory}/copy.db", set()
        while len(revisions) < 6:
            writers[0].wait_for_more()
            revision = json.loads(sql(node, "--save", copy, "-o", "json"))["revision"]
            self.assertEqual(plain(copy, "SELECT key FROM keys ORDER BY key"),
                             [(kv.key.decode(),) for kv in node.client.range(b"\0", b"\0", revision=revision).kvs])
            revisions.add(revision)
            os.unlink(copy)

    def test_more_files_than_sqlite_attaches_or_the_shell_allows(self):
        bounds = [f"k{i:03}" for i in range(511 if os.environ.get("HOLDFAST_LONG") else 23)]
        node = self.start(bounds)
        for key in bounds:
            node.client.put(key, "v")
        wait_for_keys(node, len(bounds) + 2)
        self.assertEqual(e2e.run(["prlimit", "--nofile=32:", *command(node, "--csv", "SELECT count(DISTINCT partition) AS n FROM keys")]),
                         (0, f"n\n{len(bounds) + 1}\n", ""))


if __name__ == "__main__":
    e2e.main()
