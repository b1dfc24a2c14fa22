# SPDX-License-Identifier: Apache-2.0
"""etcdctl's spellings and variables in holdfastctl: what is an alias, what is rejected with advice, and what gets a warning."""
import json
import os
import pathlib
import re
import unittest

from harness import cluster as e2e, ctl

SAME = {
    "get a -w table": "get a -o table",
    "get a -wtable": "get a -o table",
    "-w=table get a": "get a -o table",
    "--write-out table get a": "get a -o table",
    "get a -o json --write-out=simple": "get a",
    "member list --write-out=table": "member list -o table",
    "get --print-value-only a": "get a --value-only",
    "get --print-value-only=true a": "get a --value-only",
    "get --print-value-only=false a": "get a",
    "get a --keys-only=true": "get a --keys-only",
    "get a --keys-only --keys-only=false": "get a",
    "del missing missing2 --range": "del missing missing2",
    "get --consistency s a": "get a --serializable",
    "get a --consistency=l": "get a",
    "--command-timeout 50s get a": "get a",
    "endpoint hashkv --cluster --rev 2": "hash --rev 2",
    "-- endpoint hashkv": "hash",
    "version": "--version",
    "defrag --cluster": "defrag",
    "help compaction": "help compact",
    "move-leader --help": "help cluster move-leader",
}
REJECTED = {
    "del a -w json": "-w=json: use -o json, but note that its fields differ",
    "del a --write-out json": "use -o json",
    "del a -w fields": "-w: use -o simple, -o json or -o table",
    "del a --dial-timeout 5s": "use --timeout",
    "get a --stream": "--stream: holdfastctl has no equivalent",
    "get a --auth-jwt-token x": "log in with --user",
    "del a --hex": "use -o json",
    "del a --insecure-skip-tls-verify=true": "use --cacert",
    "del a --command-timeout": "--command-timeout: a value is missing",
    "del a --command-timeout=soon": "is not a time",
    "del a --prefix=yes": "--prefix takes no value",
    "del a --print-value-only=0": "--print-value-only: takes no value",
    "get a --consistency=x": "expected l, or s",
    "member list --consistency=l": "local state",
    "endpoint health --cluster": "use status or doctor",
    "endpoint": "use status, doctor or hash",
    "help alarm": "use doctor",
    "alarm disarm": "use doctor",
    "check perf --load=s": "use bench",
    "make-mirror other:2379": "export and import",
    "snapshot restore a.db --name n1 --data-dir d": "use --file",
    "snapshot restore a.db --bump-revision 9 --mark-compacted": "--bump-revision implies it",
    "watch -i": "one watch command per key",
    "lock a echo": "write -- where the usage line has it",
    "move-leader 1 2 3 4 5 6 7": "one argument too many",
}


class Base(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = e2e.Cluster(1, extra="auth = { bcrypt_cost = 4; }; client = { request_timeout_ms = 60000; };\n")
        cls.addClassCleanup(cls.cluster.close)
        cls.node = cls.cluster.start()["n1"]
        cls.node.client.put("a", "1")

    def run_ctl(self, line, **more):
        return ctl.ctl(self.node.client_address, "--timeout=50s", *line.split(), **more)

    def ok(self, line, **more):
        code, out, err = self.run_ctl(line, **more)
        self.assertEqual(code, ctl.OK, f"{line}: {err}")
        return out


class Spellings(Base):
    def test_an_alias_prints_the_same(self):
        for alias, own in SAME.items():
            self.assertEqual(self.ok(alias), self.ok(own), alias)

    def test_commands(self):
        self.assertRegex(self.ok("endpoint status --cluster -w table"), r"\| n1 .*\| leader ")
        self.ok("compaction 2 --physical")
        self.assertIn("compacted", self.run_ctl("get a --rev 1")[2])
        self.ok("user add ann --interactive=false", input_text="secret\n")
        self.assertEqual(self.ok("user list"), "ann\n")

    def test_elect_listens(self):
        running = [ctl.Running([e2e.HOLDFASTCTL, "-e", self.node.client_address, "--timeout=50s", "elect", *words])
                   for words in (("e", "first", "--ttl=600"), ("-l", "e"))]
        for one in running:
            self.addCleanup(one.close)
        self.assertEqual(running[1].lines(2)[1], "first")

    def test_a_different_meaning_is_rejected_with_advice(self):
        for line, advice in REJECTED.items():
            code, out, err = self.run_ctl(line)
            self.assertEqual((code, out), (ctl.USAGE, ""), line)
            self.assertIn(advice, err, line)
            self.assertNotRegex(err, "did you mean|is a key or a value", line)
        self.assertEqual(self.ok("get a"), "a\n1\n")

    def test_keys_and_values_are_not_translated(self):
        self.ok("put compaction -- -wtable")
        self.assertEqual(self.ok("get compaction"), "compaction\n-wtable\n")
        self.assertEqual(self.ok("lock l --ttl=600 -- echo -w json").splitlines()[-1], "-w json")
        for value in "-weird", "-d":
            self.assertIn("write -- before it", self.run_ctl(f"put b {value}")[2])

    def test_abbreviations_of_own_options_stay_valid(self):
        for line in "get a --pref", "get a --endpoint " + self.node.client_address:
            self.ok(line)

    def test_completion_continues_after_an_alias_but_offers_none(self):
        def offered(*words):
            return [line.split("\t")[0] for line in e2e.run([e2e.HOLDFASTCTL, "__complete", *words])[1].splitlines()]

        self.assertEqual(offered("compaction", "--ph"), ["--physical"])
        self.assertEqual(offered("-w", "table", "member", "a"), ["add"])
        self.assertEqual(offered("--command-timeout", ""), [])
        self.assertEqual(offered("compac"), ["compact"])
        self.assertEqual(offered("get", "--w"), [])


class Variables(Base):
    def warnings(self, *words, **variables):
        """The variables that a successful command warns about. The user's configuration names the node."""
        self.config.parent.mkdir(exist_ok=True)
        self.config.write_text(f'endpoints = "{self.node.client_address}";\n', encoding="utf-8")
        environment = {name: value for name, value in os.environ.items() if "CTL_" not in name}
        code, self.out, self.err = e2e.run([e2e.HOLDFASTCTL, "--timeout=50s", *words],
                                           env=dict(environment, XDG_CONFIG_HOME=self.cluster.directory, **variables))
        self.assertEqual(code, ctl.OK, self.err)
        return re.findall(r"warning: ETCDCTL_(\w+) is ignored; use HOLDFASTCTL_", self.err)

    @property
    def config(self):
        return pathlib.Path(self.cluster.directory, "holdfast", "holdfastctl.conf")

    def test_they_change_nothing_and_their_values_stay_secret(self):
        names = ["ENDPOINTS", "DISCOVERY_SRV", "CACERT", "CERT", "KEY", "USER", "PASSWORD"]
        self.assertEqual(self.warnings("get", "a", "-o", "json", **{f"ETCDCTL_{name}": "s3cret" for name in names}), names)
        self.assertEqual(json.loads(self.out)["kvs"][0]["value"], "1")
        self.assertNotIn("s3cret", self.err)

    def test_a_variable_from_the_profile_does_not_silence_the_warning(self):
        other = f"127.0.0.1:{e2e.free_port()}"
        for own in {"HOLDFASTCTL_ENDPOINTS": self.node.client_address}, {"HOLDFASTCTL_CONFIG": str(self.config)}:
            self.assertEqual(self.warnings("get", "a", ETCDCTL_ENDPOINTS=other, **own), ["ENDPOINTS"])

    def test_no_warning_if_the_choice_is_clear(self):
        address, other = self.node.client_address, f"127.0.0.1:{e2e.free_port()}"
        for words in (("get", "a", "-e", address), ("get", "a", "--config", str(self.config)), ("--help",),
                      ("get", "a", "--node-config", self.node.config_path), ("sql", "-f", self.node.config_path, "SELECT 1")):
            self.assertEqual(self.warnings(*words, ETCDCTL_ENDPOINTS=other), [], words)
        self.assertEqual(self.warnings("get", "a", ETCDCTL_ENDPOINTS=address, HOLDFASTCTL_ENDPOINTS=address), [])
        self.assertEqual(self.warnings("get", "a", ETCDCTL_ENDPOINTS="", ETCDCTL_API="3"), [])
        self.assertEqual(self.warnings("get", "a", "--user=ann:x", ETCDCTL_USER="bob", ETCDCTL_PASSWORD="y"), [])


if __name__ == "__main__":
    e2e.main()
