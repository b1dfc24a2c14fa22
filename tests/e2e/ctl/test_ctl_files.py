# SPDX-License-Identifier: Apache-2.0
"""holdfastctl export and import. tests/unit/cli has the forms of JSON and the names of files."""
import base64
import functools
import json
import os
import pathlib
import re
import signal
import unittest

import grpc

from harness import cluster as e2e, ctl, groups, secured, web

ODD_NAMES = [b"", b"..", b"../../outside", b"/absolute", b"a", b"a/", b"a//b", b"a/b", b"A/b", b"a/B", b"\0", b"\xff\n", b".git/config",
             b".holdfast-export", b"%long-keys.jsonl", b"%2E", b"nul.txt", b"c:\\x", "größe".encode(), b"n" * 300, b"d/" * 3000]


def lines(pairs):
    return "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in pairs.items())


COMPLETE = '{"complete":"p/"}\n'


def contents(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


class Base(unittest.TestCase):
    count = 1
    limits = ""
    extra = ""

    def setUp(self):
        self.cluster = e2e.Cluster(self.count, election_timeout_ms=2000 if self.count > 1 else 500,
                                   extra=f"client = {{ request_timeout_ms = 60000; {self.limits} }};\n{self.extra}")
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        self.node = list(self.cluster.start())[-1]
        self.client = self.node.client
        self.folder = pathlib.Path(self.cluster.directory, "files")
        self.folder.mkdir()
        self.tree = self.folder / "tree"

    def run_ctl(self, *words, code=ctl.OK, text=None, address=None):
        got, out, err = ctl.ctl(address or self.node.client_address, "--timeout=50s", *map(str, words), input_text=text)
        self.assertEqual(got, code, f"{words}: {out} {err}")
        return out, err

    def load(self, pairs, *words, **more):
        return json.loads(self.run_ctl("import", "p/", "-", "-o", "json", *words, text=lines(pairs) + COMPLETE * ("--prune" in words),
                                       **more)[0])

    def state(self, prefix="p/"):
        return {kv.key: kv.value for kv in self.client.prefix(prefix).kvs}

    def revision(self):
        return self.client.range("none").header.revision

    def version(self):
        """Something that every write changes."""
        return self.revision()

    def refused(self, text, *words, code=ctl.REFUSED, input_text=None):
        before = self.version()
        self.assertIn(text, self.run_ctl(*words, code=code, text=input_text)[1])
        self.assertEqual(self.version(), before)

    def relay(self, method, action):
        """The address of a server that passes calls on to the node, and runs the action before each call of this method."""
        def pass_on(name, requests, context):
            if name == method:
                action()
            try:
                yield from self.client.channel.stream_stream(f"/etcdserverpb.KV/{name}")(requests)
            except grpc.RpcError as error:
                context.abort(error.code(), error.details())

        fake = ctl.Fake({f"/etcdserverpb.KV/{name}": functools.partial(pass_on, name) for name in ("Range", "Txn", "Put")})
        self.addCleanup(fake.close)
        return fake.address


class Lines(Base):
    def test_export_has_only_keys_and_values(self):
        for key, value in ("p/b", "<ü>\n"), ("p/a", ""), (b"p/\xff", b"\xfe"), ("p0", "outside"):
            self.client.put(key, value)
        checksum = " \t\t \t \t  \t\t\t\t\t\t\t"  # of the prefix; users keep exports, so it must not change
        expected = ('{"key":"p/a","value":""' + checksum + '\t  \t \t }\n{"key":"p/b","value":"<ü>\\n"}\n'
                    '{"key_base64":"cC//","value_base64":"/g=="\t \t}\n')
        for output in "simple", "json", "table":
            self.assertEqual(self.run_ctl("export", "p/", "-o", output), (expected, ""))
        self.assertEqual(self.run_ctl("export", "")[0].count("\n"), 4)
        self.refused("use > to redirect", "export", "p/", self.folder / "p.jsonl", code=ctl.USAGE)
        self.refused("needs a DIRECTORY", "export", "p/", "--prune", code=ctl.USAGE)
        code, _, err = e2e.run(["sh", "-c", '"$0" -e "$1" export p/ >/dev/full', e2e.HOLDFASTCTL, self.node.client_address])
        self.assertEqual((code, "No space left" in err), (ctl.REFUSED, True))

    def test_export_is_of_one_revision(self):
        pairs = {f"p/{i:05}": "old" for i in range(6000)}
        self.assertFalse(self.load(pairs)["one_transaction"])
        pages = []
        address = self.relay("Range", lambda: pages.append(self.client.put("p/05999", f"page {len(pages)}")))
        exported = [json.loads(line) for line in self.run_ctl("export", "p/", address=address)[0].splitlines()]
        self.assertGreater(len(pages), 1)
        self.assertTrue(exported == [{"key": key, "value": value} for key, value in {**pairs, "p/05999": "page 0"}.items()])

    def test_a_truncated_export_prunes_nothing(self):
        self.load({"p/a": "1", "p/b": "2", "p/c": "3"})
        first, second, last = self.run_ctl("export", "p/")[0].splitlines(keepends=True)
        for text in first[:first.index("}") + 1], first, first + second, first + second.rstrip(), (first + second).replace("\n", "\r\n"):
            self.refused("input:1: the export that begins here is truncated", "import", "p/", "-", "--prune", input_text=text)
        self.assertRegex(self.run_ctl("import", "p/", "-", text=first)[1], "warning: .* is truncated")
        for edited in last + second + first, first + last + lines({"p/d": "4"}), first + second + COMPLETE:
            self.assertEqual(self.run_ctl("import", "p/", "-", "--prune", text=edited)[1], "")
        self.assertEqual(list(self.state()), [b"p/a", b"p/b"])

    def test_the_output_of_a_failed_export_is_no_valid_json(self):
        self.load({f"p/{i}": "v" for i in range(300)})
        address = self.relay("Range", lambda: self.run_ctl("compact", self.client.put("other", "").header.revision))
        text = self.run_ctl("export", "p/", address=address, code=ctl.REFUSED)[0]
        self.refused("the export failed here", "import", "p/", "-", input_text=text)
        self.assertEqual(json.loads(text.splitlines()[0])["key"], "p/0")
        self.assertRaises(ValueError, json.loads, text.splitlines()[-1])

    def test_nothing_is_silently_misread(self):
        of_etcd = {"key": web.b64("p/a"), "value": web.b64("1"), "mod_revision": 2}
        for content, text in [([{"key": "p/a", "value": web.b64("5432")}, {"key": "p/", "value": ""}], "all values look like base64"),
                              ([{"key": "p/a", "value": web.b64("abc")}], "all values look like base64"),
                              ([{"key": "p/a", "flags": 0, "value": "eu-west1"}], '"value" is not base64'),
                              ([{"key": "p/a", "flags": 0, "value": "yes"}], '"value" is not base64'),
                              *((form, "all keys and values look like base64") for form in (of_etcd, [of_etcd], {"kvs": [of_etcd]})),
                              ({"header": {}, "prev_kvs": [of_etcd]}, 'unknown field "prev_kvs"'),
                              ({"header": {}, "count": 3}, "without --count-only"),
                              ({"key": "p/a", "value": "1", "ttl_s": 5}, 'cannot set "ttl_s"'),
                              ({"key": "p/a", "value": "1", "lease": True}, "not the id of a lease")]:
            with self.subTest(content):
                self.refused(text, "import", "", "-", input_text=json.dumps(content))
        for content, warning in [([{"key": "p/a", "value": "true"}], "if they are base64"),
                                 ([{"key": "p/b", "value": "MQ=="}, {"key": "p/c", "value": "a b", "lease": "0000"}], "^$"),
                                 ({"key": "p/d", "value": "MQ=="}, "^$"),
                                 ({"header": {}, "kvs": [{"key": web.b64("p/e"), "value_base64": "MQ=="}]}, "^$")]:
            self.assertRegex(self.run_ctl("import", "p/", "-", text=json.dumps(content))[1], warning)
        self.assertEqual(list(self.state().values()), [b"true", b"MQ==", b"a b", b"MQ==", b"1"])

    def test_a_value_that_looks_like_base64_can_be_read_both_ways(self):
        pair = {"key": "p/secret", "value": "q83vEjRWeJA="}
        for advice in 'To decode them, add "flags":0', "To store them as they are, write JSON Lines":
            self.refused(advice, "import", "p/", "-", input_text=json.dumps([pair]))
        self.client.put(pair["key"], pair["value"])
        for text in (json.dumps(pair), self.run_ctl("export", "p/")[0], self.run_ctl("get", "p/", "--prefix", "-o", "json")[0],
                     json.dumps(web.ask(self.node.client_address, "GET", "/kv/p/?prefix").json)):
            self.run_ctl("import", "p/", "-", text=json.dumps([{**pair, "flags": 0}]))
            self.assertEqual(self.state(), {b"p/secret": bytes.fromhex("abcdef1234567890")})
            self.assertEqual(self.run_ctl("import", "p/", "-", text=text)[1], "")
            self.assertEqual(self.state(), {b"p/secret": b"q83vEjRWeJA="})

    def test_plan_import_and_prune(self):
        self.load({"p/same": "1", "p/changed": "old", "p/gone": "1"})
        self.client.put("p0", "outside")
        before = self.revision()
        wanted = {"p/same": "1", "p/new": "1", "p/changed": "new"}
        for output in "simple", "table":
            out = self.run_ctl("import", "p/", "-", "--plan", "--prune", "-o", output, text=lines(wanted) + COMPLETE)[0]
            self.assertRegex(out, rf"^change +p/changed\ndelete +p/gone\ncreate +p/new\n(?s:.*)one transaction.*--seen-rev {before} ")
        self.assertEqual([one["action"] for one in self.load(wanted, "--plan")["changes"]], ["change", "create"])
        self.assertEqual(self.revision(), before)
        done = self.load(wanted)
        self.assertEqual((done["written"], done["only_in_cluster"], done["one_transaction"]), (2, 1, True))
        self.assertEqual([kv.mod_revision - before for kv in self.client.prefix("p/").kvs], [1, -1, 1, -1])
        self.assertEqual((self.load(wanted)["written"], self.revision()), (0, before + 1))
        self.load(wanted, "--prune")
        self.assertEqual(list(self.state("p")), [b"p/changed", b"p/new", b"p/same", b"p0"])

    def test_prune_needs_a_clear_scope(self):
        self.client.put("p/a", "1")
        for prefix in "", "p":
            self.refused("ends with a separator", "import", prefix, "-", "--prune", code=ctl.USAGE, input_text=lines({"p/b": ""}))
        self.refused("it has no keys", "import", "p/", "-", "--prune", input_text="\n")

    def test_a_small_change_is_all_or_none(self):
        self.load({"p/changed": "old", "p/deleted": "old", "p/pruned": "old"})
        wanted = {"p/changed": "new", "p/deleted": "new", **{f"p/{i}": "new" for i in range(125)}}
        for key, action in [("p/changed", self.client.put), ("p/pruned", self.client.put), ("p/deleted", None)]:
            address = self.relay("Txn", functools.partial(action, key, "theirs") if action else functools.partial(self.client.delete, key))
            done = self.load(wanted, "--prune", code=ctl.REFUSED, address=address)
            self.assertEqual(([one["key"] for one in done["kept_keys"]], done["written"]), ([key], 0))
        seen = self.load(wanted, "--plan")["revision"]
        self.client.put("p/7", "theirs")
        self.refused("so nothing was written", "import", "p/", "-", "--seen-rev", seen, input_text=lines(wanted))
        self.assertEqual(self.state(), dict.fromkeys([b"p/7", b"p/changed", b"p/pruned"], b"theirs"))
        self.assertEqual((self.load(wanted, "--prune")["written"], self.revision()), (128, seen + 2))

    def test_a_large_change_leaves_out_what_clients_change(self):
        seen = self.revision()
        self.client.put("p/7", "theirs")
        done = self.load({f"p/{i}": "new" for i in range(129)}, "--seen-rev", seen, code=ctl.REFUSED)
        self.assertEqual((done["written"], done["kept"], self.state()[b"p/7"]), (128, 1, b"theirs"))

    def test_a_lost_answer_is_not_taken_for_a_conflict(self):
        def lose_answer(requests, context):
            yield from ()
            list(self.client.channel.stream_stream("/etcdserverpb.KV/Txn")(requests))
            context.abort(grpc.StatusCode.UNAVAILABLE, "the answer is lost")

        read = self.client.channel.stream_stream("/etcdserverpb.KV/Range")
        fake = ctl.Fake({"/etcdserverpb.KV/Txn": lose_answer, "/etcdserverpb.KV/Range": lambda requests, _: read(requests)})
        self.addCleanup(fake.close)
        self.load({"p/a": "1"}, code=ctl.UNKNOWN, address=fake.address)
        self.assertEqual(self.load({"p/a": "1"})["same"], 1)

    def test_keys_with_a_lease(self):
        self.run_ctl("lease", "grant", "3600", "7")
        for key in "p/lock", "p/same", "p/changed":
            self.client.put(key, "1", lease=7)
        self.assertEqual(self.run_ctl("export", "p/"), ("", "holdfastctl: skipping 3 keys with a lease or TTL\n"))
        self.load({"p/same": "1", "p/changed": "2"}, "--prune")
        self.assertEqual({kv.key: kv.lease for kv in self.client.prefix("p/").kvs}, {b"p/changed": 0, b"p/lock": 7, b"p/same": 7})

    def test_output_of_other_programs(self):
        before = {b"p/empty": b"", b"p/text": b"abcd", b"p/\xff": b"\0\xff"}
        for key, value in before.items():
            self.client.put(key, value)
        self.run_ctl("lease", "grant", "3600", "7")
        self.client.put("p/lock", "1", lease=7)
        etcdctl = functools.partial(ctl.etcdctl, self.node.client_address, "get", "p/", "--prefix", "-w", "json")
        for option, text in ("--limit=2", "a limit has cut"), ("--keys-only", "no key has a value"):
            self.refused(text, "import", "p/", "-", input_text=etcdctl(option)[1])
        texts = [etcdctl()[1], self.run_ctl("get", "p/", "--prefix", "-o", "json")[0],
                 e2e.http_get(self.node.client_address, "/kv/p/?prefix")[1],
                 json.dumps(web.post(self.node.client_address, "/v3/kv/range", {"key": web.b64("p/"), "range_end": web.b64("p0")}).json)]
        file = self.folder / "saved.json"
        for text in texts:
            for saved in text.encode(), json.dumps(json.loads(text), indent=2).replace("\n", "\r\n").encode("utf-16"):
                self.client.delete("p/", "p0")
                file.write_bytes(saved)
                self.assertIn("skipping 1 key with a lease", self.run_ctl("import", "p/", file)[1])
                self.assertEqual(self.state(), before)
        consul = json.dumps([{"key": "c/a", "flags": 42, "value": base64.b64encode(b"\xff").decode()}], indent="\t")
        self.assertIn("dropping the Consul flags of 1 key", self.run_ctl("import", "c/", "-", text=consul)[1])
        self.assertEqual(self.state("c/"), {b"c/a": b"\xff"})

    def test_consul_enterprise(self):
        def export(*pairs):
            return json.dumps([{"key": key, "flags": 0, "value": "MQ==", "namespace": namespace, "partition": "default"}
                               for key, namespace in pairs])

        self.refused("share one key space", "import", "p/", "-", input_text=export(("p/a", "default"), ("p/a", "team")))
        self.assertEqual(self.run_ctl("import", "p/", "-", text=export(("p/a", "default")))[1], "")
        self.assertIn("namespace or partition of 1 key", self.run_ctl("import", "p/", "-", text=export(("p/b", "team")))[1])
        self.assertEqual(self.state(), {b"p/a": b"1", b"p/b": b"1"})

    def test_a_wrong_file_is_rejected_by_its_start(self):
        """The input never ends, so an import that reads on runs into its size limit."""
        script = 'yes "$1" | "$0" -e "$2" import p/ -'
        for line, cause in (("a,b", 'found "a"'), ('{"level":"info"}', 'unknown field "level"'), ('{"items":[', "more than 1024"),
                            ('{"key":"q","value":""}', "does not begin with the prefix")):
            code, _, err = e2e.run(["sh", "-c", script, e2e.HOLDFASTCTL, line, self.node.client_address])
            self.assertEqual(code, ctl.REFUSED, err)
            self.assertRegex(err, f"standard input:1: .*{cause}")

    def test_a_huge_file_is_rejected_unread(self):
        file = self.folder / "huge"
        for start, cause in (("SQLite format 3", ":1: this is an SQLite database"),
                             (lines({"p/a": "v" * (2 << 20)}), ": it is larger than 4 GiB")):
            file.write_text(start, encoding="utf-8")
            os.truncate(file, 5 << 30)
            self.refused(f"{file}{cause}", "import", "p/", file)

    def test_a_prefix_without_a_separator_gets_a_warning(self):
        self.tree.mkdir()
        (self.tree / "LICENSE").write_text("1")
        snapshot = self.folder / "backup.db"
        self.run_ctl("snapshot", "save", snapshot)
        for prefix, warns in ("app", True), ("app/", False), ("app:", False), ("", False):
            for words in (("import", prefix, self.tree), ("export", prefix), ("undo", prefix, "--rev=1", "--plan"),
                          ("snapshot", "restore", snapshot, "--prefix", prefix, "--plan")):
                self.assertEqual("does not end with a separator" in self.run_ctl(*words)[1], warns, words)
        self.assertEqual(self.state("appL"), {b"appLICENSE": b"1"})
        self.assertEqual(self.run_ctl("import", "app", "-", text=lines({"app/a": "1"}))[1], "", "the file has whole keys")

    def test_nothing_is_written_after_a_mistake(self):
        file = self.folder / "p.jsonl"
        self.refused("p.jsonl: No such file", "import", "p/", file)
        large = [(lines({"p/z": "v" * size}), 'the key "p/z" and its value are too large') for size in (1572864, 5 << 20, 17 << 20)]
        for last, text in [('{"key":"p/0","value":""}', f'the key "p/0" is also in {file}:1'),
                           ('{"key":"q","value":""}', 'the key "q" does not begin'), ('{"key":"p/z","val', "premature end"), *large]:
            file.write_text(lines({f"p/{i}": "" for i in range(2000)}) + last, encoding="utf-8")
            self.refused(f"{file}:2001: {text}", "import", "p/", file)


class Prune(Base):
    """--prune deletes a key only where the input proves that it is complete."""

    def setUp(self):
        super().setUp()
        self.load({f"p/{folder}/{i}": "some text" for folder in "abc" for i in range(4)})

    def output(self, *words):
        return self.run_ctl(*words)[0]

    def get(self, *words):
        return self.output("get", *words, "-o", "json")

    def etcdctl(self, *words):
        return ctl.etcdctl(self.node.client_address, "get", *words, "-w", "json")[1]

    def gateway(self, key, end, **more):
        return json.dumps(web.post(self.node.client_address, "/v3/kv/range", {"key": web.b64(key), "range_end": web.b64(end), **more}).json)

    def test_an_incomplete_input_deletes_nothing(self):
        for key in "o/1", "o/2":
            self.client.put(key, "some text")
        self.client.put("p/a/0", "later")
        newest = str(self.client.put("p/c/3", "later").header.revision - 1)
        export = self.output("export", "p/").splitlines(keepends=True)
        pairs = [json.loads(line) for line in export]
        answer = json.loads(self.get("p/", "--prefix"))
        first_page = web.ask(self.node.client_address, "GET", "/kv/p/?prefix&limit=8")
        next_path = first_page.headers["link"].split("<")[1].split(">")[0]
        inputs = {
            "first page": json.dumps(first_page.json),
            "last page": json.dumps(web.ask(self.node.client_address, "GET", next_path).json),
            "get with a filter": self.get("p/", "--prefix", "--min-mod-rev", newest),
            "get of a narrower prefix": self.get("p/a/", "--prefix"),
            "get of a range": self.get("p/a/", "p/c/"),
            "get of a key": self.get("p/a/0"),
            "two gets with a gap": self.get("p/a/", "--prefix") + self.get("p/c/", "--prefix"),
            "get through jq": json.dumps({**answer, "kvs": answer["kvs"][::11]}),
            "etcdctl of a narrower prefix": self.etcdctl("p/b/", "--prefix"),
            "last page of etcdctl": self.etcdctl("p/b/", "--from-key"),
            "gateway with a filter": self.gateway("p/", "p0", min_mod_revision=newest),
            "export of a narrower prefix": self.output("export", "p/a/"),
            "export of an open prefix": self.output("export", "p/a"),
            "export of one key": self.output("export", "p/a/0"),
            "narrower export of 0.5": '{"key":"p/a/0","value":"" \t }\n{"key":"p/a/3","value":""\t \t}\n',
            "export with renamed keys": self.output("export", "o/").replace('"o/', '"p/o/'),
            "export through jq": "".join(json.dumps(pair) + "\n" for pair in pairs[::11]),
            "export through tail": "".join(export[3:]),
            "export through grep": "".join(export[4:8]),
            "Consul": json.dumps([{"key": "p/a/0", "flags": 0, "value": "MQ=="}]),
            "declaration of a narrower prefix": lines({"p/a/0": ""}) + '{"complete":"p/a/"}',
        }
        for name, text in inputs.items():
            with self.subTest(name):
                for more in (), ("--plan",), ("--seen-rev", self.revision()):
                    self.refused("nothing proves that the input has all keys", "import", "p/", "-", "--prune", *more, input_text=text)
        self.refused("must follow the last pair", "import", "p/", "-", "--prune", input_text=COMPLETE + export[1])
        self.refused("it has no keys", "import", "p/", "-", "--prune", input_text=COMPLETE)

    def test_a_complete_input_prunes(self):
        before = self.state()
        export = self.output("export", "p/")
        page = e2e.http_get(self.node.client_address, "/kv/p/?prefix")[1]
        advice = self.run_ctl("import", "p/", "-", "--prune", text=lines({"p/z": ""}), code=ctl.REFUSED)[1].split(": ")[-1]
        for extra, text in [("p/z", export), ("p/z", self.output("export", "")), ("p/z", self.get("p/", "--prefix")),
                            ("p/z", re.sub("[ \t]+}", " \t }", export, count=1)),  # as 0.5 wrote it
                            ("p/z", page + advice), ("p/b/9", self.etcdctl("p/", "--prefix")), ("p/b/9", self.gateway("p/", "p0")),
                            ("p/c/9", "".join(self.output("export", f"p/{folder}/") for folder in "abc"))]:
            self.client.put(extra, "")
            self.run_ctl("import", "p/", "-", "--prune", text=text)
            self.assertEqual(self.state(), before)
        self.client.delete("p/a/1", "p0")
        one_key = self.output("export", "p/")
        self.client.put("p/z", "")
        self.run_ctl("import", "p/", "-", "--prune", text=one_key)
        self.assertEqual(list(self.state()), [b"p/a/0"])

    def test_a_directory_must_be_the_export_of_the_prefix(self):
        before = self.state()
        narrow, mine = self.folder / "narrow", self.folder / "mine"
        self.output("export", "p/", self.tree)
        self.output("export", "p/a/", narrow)
        mine.mkdir()
        (mine / "notes").write_text("mine")
        for prefix, directory in ("p/", narrow), ("p/", self.tree / "a"), ("p/", mine), ("p/a/", self.tree):
            self.refused("nothing proves", "import", prefix, directory, "--prune")
        files = contents(self.tree)
        self.refused("the export of another prefix", "export", "p/a/", self.tree, "--prune")
        self.assertEqual(contents(self.tree), files)
        for prefix, directory in ("p/", self.tree), ("p/a/", self.tree / "a"), ("p/a/", narrow):
            self.client.put("p/a/9", "")
            self.output("import", prefix, directory, "--prune")
            self.assertEqual(self.state(), before)
        (mine / ".holdfast-export").write_text(COMPLETE)
        self.output("import", "p/", mine, "--prune")
        self.assertEqual(self.state(), {b"p/notes": b"mine"})


class LowLimits(Base):
    limits = "request_bytes_max = 2000; txn_ops_max = 2;"

    def test_too_many_operations(self):
        out, err = self.run_ctl("import", "p/", "-", text=lines(dict.fromkeys(["p/a", "p/b", "p/c"], "1")))
        self.assertEqual(("one transaction" in out, "written in parts" in err, len(self.state())), (False, True, 3))

    def test_what_a_put_can_write_is_imported(self):
        size = next(size for size in range(2000, 1900, -1) if ctl.ctl(self.node.client_address, "put", "q/b", "v" * size)[0] == ctl.OK)
        self.refused("input:2: the key", "import", "p/", "-", input_text=lines({"p/a": "", "p/b": "v" * (size + 1)}))
        self.load({"p/a": "", "p/b": "v" * size})
        self.assertEqual(self.state(), {b"p/a": b"", b"p/b": b"v" * size})


class LittleMemory(Base):
    limits = "request_bytes_max = 1048576; bytes_in_flight_max = 1048576;"

    def test_a_value_that_the_node_cannot_send_is_not_exported_as_empty(self):
        self.client.put("p/a", "v" * 500_000)
        self.refused('the value of "p/a" is too large', "export", "p/", self.tree)
        self.assertFalse(self.tree.exists())


class Tree(Base):
    def export(self, *words, **more):
        return json.loads(self.run_ctl("export", "p/", self.tree, "-o", "json", *words, **more)[0])

    def test_any_key_stays_inside_and_comes_back(self):
        for number, name in enumerate(ODD_NAMES):
            self.client.put(b"p/" + name, b"\xef\xbb\xbf\r\n\0\xff" * number)
        before = self.state()
        self.assertEqual(self.export()["keys"], len(ODD_NAMES))
        self.assertEqual((os.listdir(self.folder), os.path.exists(f"{self.cluster.directory}/outside")), (["tree"], False))
        paths = [str(path).lower() for path in self.tree.rglob("*")]
        self.assertEqual(len(paths), len(set(paths)))
        self.assertEqual(self.export()["files"], [])
        self.assertEqual(self.run_ctl("import", "q/", self.tree)[1], "")
        self.assertEqual({b"p" + key[1:]: value for key, value in self.state("q/").items()}, before)

    def test_what_an_export_creates_is_private(self):
        self.load({"p/folder/a": "1", "p/" + "n" * 300: "1"})
        self.addCleanup(os.umask, os.umask(0))
        self.export()
        self.assertEqual({(path.is_dir(), path.stat().st_mode & 0o777) for path in (self.tree, *self.tree.rglob("*"))},
                         {(True, 0o700), (False, 0o600)})

    def test_a_second_export(self):
        (self.tree / ".git").mkdir(parents=True)
        (self.tree / ".git" / "HEAD").write_text("main")
        self.load({"p/same": "1", "p/secret": "old", "p/file": "1", "p/folder/a": "1", "p/" + "n" * 300: "1"})
        self.export()
        (self.tree / "secret").chmod(0o640)
        (self.tree / "notes").write_text("mine")
        before, same = contents(self.tree), (self.tree / "same").stat().st_ino
        self.load({"p/same": "1", "p/secret": "new", "p/file/a": "2", "p/folder": "2"}, "--prune")
        strangers = ["%long-keys.jsonl", "file", "folder/a", "notes"]
        self.assertEqual([one["key"] for one in self.export(code=ctl.REFUSED)["files"]], strangers)
        self.refused("has no keys", "export", "mistyped/", self.tree, "--prune")
        self.assertEqual(contents(self.tree), before)
        out = self.run_ctl("export", "p/", self.tree, "--prune")[0]
        named = [line.split() for line in out.splitlines()[:-1]]
        self.assertEqual(named, [["delete", name] for name in strangers] + [["change", "secret"]])
        self.assertEqual(contents(self.tree), {".git/HEAD": b"main", ".holdfast-export": before[".holdfast-export"], "same": b"1",
                                               "secret": b"new", "file/a": b"2", "folder": b"2"})
        self.assertEqual(((self.tree / "secret").stat().st_mode & 0o777, (self.tree / "same").stat().st_ino), (0o640, same))

    def test_the_tree_of_a_killed_export_is_rejected(self):
        """The kernel kills the export with SIGXFSZ when it writes the large value."""
        self.load({"p/in/a": "1", "p/in/b": "v" * 5000, "p/in/c": "3"})
        words = ["prlimit", "--fsize=1000", "--core=0", e2e.HOLDFASTCTL, "-e", self.node.client_address, "export", "p/", self.tree]
        self.assertEqual(e2e.run(words)[0], -signal.SIGXFSZ)
        for prefix, directory in ("p/", self.tree), ("p/in/", self.tree / "in"), ("q/", self.folder):
            self.refused("was interrupted", "import", prefix, directory, "--prune")
        self.export()
        self.assertIn("nothing was written", self.run_ctl("import", "p/", self.tree, "--prune")[0])

    def test_a_foreign_directory_is_left_alone(self):
        self.load({"p/Makefile": "theirs"})
        self.tree.mkdir()
        (self.tree / "Makefile").write_text("mine")
        self.refused("no export has made it", "export", "p/", self.tree, "--prune")
        self.refused("Not a directory", "export", "p/", self.tree / "Makefile")
        self.assertEqual(contents(self.tree), {"Makefile": b"mine"})

    def test_links_are_not_followed(self):
        outside = self.folder / "outside"
        outside.mkdir()
        (outside / "a").write_text("mine")
        self.tree.mkdir()
        (self.tree / ".holdfast-export").touch()
        os.link(outside / "a", self.tree / "hard")
        for name, target in ("folder", outside), ("file", outside / "a"), (".holdfast-part", outside / "a"):
            (self.tree / name).symlink_to(target)
        self.refused("tree/file: it is a symbolic link", "import", "p/", self.tree)
        self.load({"p/folder/a": "new", "p/file": "new", "p/hard": "new"})
        self.export(code=ctl.REFUSED)
        self.export("--prune")
        self.assertEqual(contents(outside), {"a": b"mine"})
        self.assertEqual(contents(self.tree), {".holdfast-export": COMPLETE.encode(), "folder/a": b"new", "file": b"new", "hard": b"new"})

    def test_a_tree_that_an_operator_wrote(self):
        (self.tree / ".git").mkdir(parents=True)
        for name in ".git/HEAD", ".gitattributes", ".env", "user:ü":
            (self.tree / name).write_text("1\n")
        err = self.run_ctl("import", "p/", f"{self.tree}/")[1]
        self.assertRegex(err, r"^holdfastctl: \S*/tree/.env is left out[^\n]*\n$")
        self.assertEqual(self.state(), {"p/user:ü".encode(): b"1\n"})
        for name, size, text in [("user%3aü", 0, "is also in"), ("5%off", 0, "5%off: expected two hexadecimal digits"),
                                 ("large", 2 << 20, 'large: the key "p/large" and its value are too large'),
                                 ("huge", 17 << 20, "huge: File too large"), ("%long-keys.jsonl", 1, "%long-keys.jsonl:1: found")]:
            (self.tree / name).write_bytes(b"v" * size)
            self.refused(text, "import", "p/", self.tree)
            (self.tree / name).unlink()
        os.mkfifo(self.tree / "pipe")
        self.refused("pipe: it is a symbolic link or a special file", "import", "p/", self.tree)


class Partitions(Base):
    count = 3
    extra = 'partitions = ( { name = "near"; to = "p/5"; }, { name = "far"; from = "p/5"; nodes = ("n1"); } );\n'

    def version(self):
        """A transaction across partitions uses up revisions even if it fails, and the last one only after its response."""
        return {kv.key: kv.mod_revision for kv in self.client.range(b"\0", b"\0", keys_only=True).kvs}

    def test_at_a_node_without_a_replica(self):
        for node in self.cluster:
            groups.at_rest(node)
        pairs = {f"p/{i}": "old" for i in range(5000)}
        self.load(pairs)
        seen = self.revision()
        pairs.update({"p/1": "new", "p/9": "v" * 1000})
        self.client.put("p/9", "theirs")
        self.assertEqual(self.load(pairs, "--seen-rev", seen, code=ctl.REFUSED)["written"], 0)
        self.refused("are too large", "import", "p/", "-", input_text=lines({"p/1": "new", "p/9": "v" * 1572864}))
        self.assertTrue(self.load(pairs)["one_transaction"])
        self.assertEqual(self.client.range("p/1").kvs[0].mod_revision, self.client.range("p/9").kvs[0].mod_revision)
        self.assertTrue({pair["key"]: pair["value"] for pair in map(json.loads, self.run_ctl("export", "p/")[0].splitlines())} == pairs)


class Users(unittest.TestCase):
    def test_rights_on_the_prefix_are_enough(self):
        cluster = secured.Cluster(1, extra="auth = { bcrypt_cost = 4; };\n")
        self.addCleanup(cluster.close)
        cluster.start()
        ann = cluster.client_files("ann")
        file, tree = pathlib.Path(cluster.directory, "p.jsonl"), pathlib.Path(cluster.directory, "tree")

        def run(line, files=None, code=ctl.OK):
            got, out, err = cluster.ctl(*line.split(), files=files)
            self.assertEqual(got, code, f"{line}: {err}")
            return out + err

        for line in ["user add root --no-password", "user add ann --no-password", "role add r", "user grant-role ann r",
                     "role grant-permission r readwrite p/ --prefix", "role grant-permission r read q/ --prefix", "auth enable"]:
            run(line)
        file.write_text(lines({f"p/{i}": "v" * (1000 if i == 7 else 1) for i in range(5000)}), encoding="utf-8")
        run(f"import p/ {file}", ann)
        self.assertEqual(run("export p/", ann).count("\n"), 5000)
        file.write_text(lines({"p/a": "1"}) + COMPLETE, encoding="utf-8")
        run(f"import p/ {file} --prune", ann)
        run(f"export p/ {tree}", ann)
        self.assertIn("q/a", run(f"import q/ {tree} --plan", ann))
        for line in f"import q/ {tree}", "export r/":
            self.assertIn("permission denied", run(line, ann, ctl.REFUSED))
        self.assertEqual(run("get p --from-key"), "p/a\n1\n")


if __name__ == "__main__":
    e2e.main()
