# SPDX-License-Identifier: Apache-2.0
"""Text from clients stays text in what holdfastctl prints: it steers no terminal, adds no line, and is no formula in a spreadsheet."""
import csv
import io
import json
import os
import pty
import re
import subprocess

from harness import cluster as e2e, inspecting, backup_calls

ODD = "\x1b[2J\x9b2J\x7f\u202e\rX"
KEYS = ["app/\x9b2J", "app/\u202eb", "app/" + ODD + "\nforged"]
STEERING = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]|^forged", re.M)
FORMULAS = ["=1+1", "+1", "-1", "@a", "\t=1", "\r\n=1", "  =1", "\uff1d1"]
LONG = "ä" * 30000


class Text(e2e.ClusterTest):
    count = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.cluster["n1"]
        cls.lease = cls.piped("lease", "grant", "3600").split()[1]
        for number, text in enumerate(FORMULAS):
            cls.node.client.put(f"cell/{number}", text)
        cls.node.client.put("long", LONG)
        for key in KEYS:
            cls.revision = str(json.loads(cls.piped("put", key, ODD, "--lease", cls.lease, "-o", "json"))["revision"])
        cls.piped("user", "add", ODD, "--no-password")
        cls.piped("role", "add", ODD)
        e2e.wait_until(lambda: inspecting.rows(cls.node, "SELECT name FROM roles"), "kv.db has all changes")

    @classmethod
    def command(cls, words):
        place = ["-f", cls.node.config_path] if words[0] == "sql" else ["-e", cls.node.client_address, "--timeout=50s"]
        return [e2e.HOLDFASTCTL, *words, *place]

    @classmethod
    def printed(cls, words, ours, theirs):
        process = e2e.start_process(cls.command(words), stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs)
        os.close(theirs)
        text = b""
        try:
            while piece := os.read(ours, 65536):
                text += piece
        except OSError:  # a terminal ends so
            pass
        os.close(ours)
        assert process.wait(e2e.LIMIT_S) == 0, text
        return text.decode()

    @classmethod
    def piped(cls, *words):
        return cls.printed(words, *os.pipe())

    def on_terminal(self, *words):
        return self.printed(words, *pty.openpty()).replace("\r\n", "\n")

    def assert_text(self, printed):
        self.assertIn("2J", printed)
        self.assertNotRegex(printed, STEERING)

    def test_keys_and_values_are_exact_for_programs_and_escaped_for_terminals(self):
        self.assertEqual(self.piped("get", KEYS[2]), f"{KEYS[2]}\n{ODD}\n")
        self.assert_text(self.on_terminal("get", "app/", "--prefix"))
        self.assert_text(self.on_terminal("put", KEYS[0], ODD, "--prev-kv", "--ignore-lease"))
        self.assertEqual(self.on_terminal("get", "cell/4", "--value-only"), "\t=1\n")

    def test_reports(self):
        for words in (("lease", "timetolive", self.lease, "--keys"), ("du", "app/"), ("user", "list"), ("role", "list", "-o", "json"),
                      ("get", "app/", "--prefix", "-o", "json"), ("sql", "SELECT * FROM keys"),
                      ("sql", "-o", "json", "SELECT * FROM keys"),
                      ("sql", "--csv", "SELECT * FROM keys WHERE key GLOB 'app/*'")):
            with self.subTest(words):
                self.assert_text(self.piped(*words))
        self.assertNotRegex(self.piped("get", "app/", "--prefix", "-o", "table"), STEERING)
        listed = json.loads(self.piped("get", "app/", "--prefix", "-o", "json"))["kvs"]
        self.assertEqual({kv["key"]: kv["value"] for kv in listed}, dict.fromkeys(KEYS, ODD))

    def test_the_report_of_a_backup_service(self):
        backup_calls.report(self.node.client, node="\x1b[2J", problem=KEYS[2])
        self.assert_text(self.piped("cluster", "status"))

    def test_plans(self):
        backup = f"{self.cluster.directory}/backup"
        self.piped("snapshot", "save", backup)
        for key in KEYS:
            self.node.client.put("new/" + key, "v")
        self.assert_text(self.piped("undo", "new/", "--rev", self.revision, "--plan"))
        self.assert_text(self.piped("snapshot", "restore", backup, "--prefix", "new/", "--exact", "--plan"))

    def test_csv_has_no_formula_unless_it_is_raw(self):
        def cells(*options):
            query = "SELECT value AS '=title', -1 FROM keys WHERE key GLOB 'cell/*' ORDER BY key"
            return list(csv.reader(io.StringIO(self.piped("sql", "--csv", *options, query), newline="")))

        self.assertEqual(cells(), [["'=title", "'-1"], *(["'" + text, "-1"] for text in FORMULAS)])
        self.assertEqual(cells("--raw"), [["=title", "-1"], *([text, "-1"] for text in FORMULAS)])
        self.assertEqual(self.piped("sql", "--csv", "SELECT 'a;=1' AS v, 'a;b' AS w"), 'v,w\n"a;=1",a;b\n')

    def test_only_the_table_cuts_a_long_value(self):
        query = "SELECT 'a' || value AS v FROM keys WHERE key = 'long'"
        self.assertIn(f"| a{'ä' * 149}... (60001 bytes) |", self.piped("sql", query))
        self.assertEqual(self.piped("sql", "--csv", query), f"v\na{LONG}\n")
        self.assertIn("ä... |", self.piped("get", "long", "-o", "table"))


if __name__ == "__main__":
    e2e.main()
