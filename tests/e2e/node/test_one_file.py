# SPDX-License-Identifier: Apache-2.0
"""One configuration file for all machines: how a node finds itself, where it listens, `config new`, and the files of holdfastctl."""
import os
import pathlib
import re
import socket
import unittest

from harness import cluster as e2e, machines, netns

# uutils' install, the default on Ubuntu 26.04, cannot replace a file from a pipe.
UUTILS_INSTALL = '#!/bin/sh\nfor word; do [ ! -p "$word" ] || exit 1; done\nexec /usr/bin/install "$@"\n'
LEAST = 'cluster = "prod"; members = ("a", "b", "c"); insecure = true;\n'


@unittest.skipIf(netns.why_not(), netns.why_not())
class OnMachines(unittest.TestCase):
    def setUp(self):
        self.site = machines.Site(["a", "b", "c"])
        self.addCleanup(self.site.close)
        self.a, self.b, self.c = self.site
        self.desk = self.site.desk

    def write(self, text):
        for machine in self.site:
            pathlib.Path(machine.config_path).write_text(text)

    def add_public_address(self, machine):
        """A second address, which no name has."""
        address = self.site.network.hosts[machine.name].replace("10.77.1.", "10.77.9.")
        machine.must("ip", "addr", "add", address + "/16", "dev", "eth0")
        return address

    def bundle(self, name):
        return pathlib.Path(self.site.directory, "prod", name).read_text()

    def install(self, *options):
        self.desk.must("holdfastctl", "config", "new", "--cluster", "prod", "--nodes", "a,b,c", *options)
        for machine in self.site:
            machine.must("sh", input_text=self.bundle(f"node-{machine.name}.sh"))
            machine.obey_systemctl()
        self.desk.must("sh", "prod/operator.sh")
        self.assertEqual({pathlib.Path(machine.config_path).read_text() for machine in self.site}, {self.bundle("holdfast.conf")})
        e2e.wait_until(lambda: self.desk.must("holdfastctl", "put", "k", "v"), "the cluster takes a write")

    def read_everywhere(self):
        for machine in self.site:
            e2e.wait_until(lambda: machine.must("holdfastctl", "get", "k", "--value-only") == "v\n", f"{machine.name} reads by itself")
            machine.must("holdfastd", "--check-health")

    def test_three_settings_are_a_whole_file_and_plain_ports_stay_off_other_addresses(self):
        self.write(LEAST + 'partitions = ({ name = "x"; to = "g"; }, { name = "y"; from = "g"; });')
        self.b.host_name = "other"  # so only its address tells
        self.c.name_itself_as_debian_does()
        public = [self.add_public_address(machine) for machine in self.site]
        self.site.start()
        e2e.wait_until(lambda: self.a.must("holdfastctl", "put", "k", "v"), "the cluster takes a write")
        self.read_everywhere()
        self.c.must("holdfastctl", "-e", "c:2379", "get", "k")
        for machine, address in zip(self.site, public):
            self.assertTrue(os.path.exists(machine.data_dir + "/raft.db"))
            self.assertIn("clients are served without encryption", machine.log_text())
            for port in (2379, 2380):
                self.assertRaises(ConnectionRefusedError, socket.create_connection, (address, port), e2e.LIMIT_S)
        self.site.stop()

    def test_bundles_without_tls(self):
        self.install("--insecure")
        self.read_everywhere()

    def test_bundles_with_tls(self):
        self.c.name_itself_as_debian_does()
        pathlib.Path(self.a.config_path).write_text("# edited\n")
        (self.a.root / "bin/install").write_text(UUTILS_INSTALL)
        (self.a.root / "bin/install").chmod(0o755)
        self.install()
        self.assertEqual([key.stat().st_mode & 0o777 for key in self.a.root.glob("etc/holdfast/*/*.key")], [0o600])
        self.read_everywhere()
        socket.create_connection((self.add_public_address(self.a), 2379), e2e.LIMIT_S).close()
        self.assertEqual(pathlib.Path(self.a.config_path + ".~1~").read_text(), "# edited\n")
        secret = self.bundle("certs/ca.key")
        for name in ("node-a.sh", "operator.sh"):
            self.assertEqual((secret in self.bundle(name), self.bundle(name).count("BEGIN PRIVATE KEY")), (False, 1))
            self.assertEqual(os.stat(f"{self.site.directory}/prod/{name}").st_mode & 0o077, 0)

        with self.subTest("a bundle leaves a node with data, and the file of a user, as they are"):
            for machine, name in ((self.a, "node-b.sh"), (self.desk, "operator.sh")):
                code, _, err = machine.run("sh", input_text=self.bundle(name))
                self.assertEqual((code, "nothing was changed" in err), (1, True), err)

        with self.subTest("the user's certificate goes only to the endpoints of the file, unless the file is named"):
            self.desk.must("holdfastctl", "-e", "b:2379", "get", "k")
            self.assertIn("requires TLS", self.desk.run("holdfastctl", "-e", "localhost:1,10.77.1.2:2379", "get", "k")[2])
            self.desk.must("sh", "prod/operator.sh", "elsewhere")
            self.b.must("holdfastctl", "--config", "elsewhere/holdfastctl.conf", "-e", "localhost:2379", "get", "k")

        with self.subTest("variables take precedence"):
            self.assertIn("none.crt", self.desk.run("env", "HOLDFASTCTL_CACERT=none.crt", "holdfastctl", "get", "k")[2])
            self.assertEqual(self.desk.run("env", "HOLDFASTCTL_ENDPOINTS=localhost:1", "holdfastctl", "get", "k")[0], 4)

    def test_a_bundle_on_the_wrong_machine_or_cut_off_starts_nothing(self):
        self.desk.must("holdfastctl", "config", "new", "--cluster", "prod", "--nodes", "a,b,c")
        self.assertNotEqual(self.a.run("sh", input_text=self.bundle("node-a.sh")[:1500])[0], 0)
        self.assertFalse(os.path.exists(self.a.config_path))
        self.assertEqual(self.a.run("sh", input_text=self.bundle("node-b.sh"))[0], e2e.EXIT_CONFIG)
        self.a.obey_systemctl()
        self.assertFalse(self.a.alive())

    def found(self, host_name, members, *environment):
        """The name that machine a takes, or its complaint."""
        self.write(f'cluster = "prod"; members = ({members});')
        self.a.host_name = host_name
        code, out, err = self.a.run("env", *environment, "holdfastd", "--print-config")
        return re.search('^node = "(.*)";', out, re.M)[1] if code == 0 else err

    def test_how_a_node_finds_itself(self):
        for host_name, members, name in (
                ("x.hf.test", '"x", "b"', "x"), ("X", '"x.hf.test", "b"', "x.hf.test"), ("x", '"x.hf.test", "x"', "x"),
                ("x", '{ name = "n1"; peer = "x.hf.test"; }, "b"', "n1"), ("b.other.test", '"a.hf.test", "b.hf.test"', "a.hf.test"),
                ("10", '"10.77.1.2", "10.77.1.1"', "10.77.1.1"), ("x", '"gone.hf.test", "a"', "a")):
            with self.subTest(host_name=host_name, members=members):
                self.assertEqual(self.found(host_name, members), name)
        self.assertEqual(self.found("a", '"a", "b"', "HOLDFAST_NODE=b"), "b")
        self.assertIn('HOLDFAST_NODE "z" is not among the members', self.found("a", '"a", "b"', "HOLDFAST_NODE=z"))
        self.assertRegex(self.found("x", '"b", "a", "10.77.1.1"'),
                         r":1: several members \(a, 10.77.1.1\) have an address.*node = .*HOLDFAST_NODE")
        self.assertRegex(self.found("x", '"x.hf.test", "x.b.hf.test"'), r"several members \(x.hf.test, x.b.hf.test\) have the name")
        self.assertRegex(self.found("x", '"b", "c"'), r'no member \(b, c\) has this machine\'s name "x".*node = .*HOLDFAST_NODE')

    def test_systemd_may_try_again_while_the_name_server_is_down(self):
        self.write(LEAST)
        self.a.host_name = "other"
        self.b.name_itself_as_debian_does()
        self.site.network.names_stop()
        for machine, text in ((self.a, "no member"), (self.b, "expected listen_client")):
            code, _, err = machine.run("holdfastd")
            self.assertEqual((code, text in err), (e2e.EXIT_FAILURE, True), err)


class Mistakes(unittest.TestCase):
    def setUp(self):
        cluster = e2e.Cluster(0)
        self.addCleanup(cluster.close)
        self.folder = pathlib.Path(cluster.directory)

    def ctl(self, *words):
        code, _, err = e2e.run(["env", "-C", str(self.folder), e2e.HOLDFASTCTL, *words])
        return code, err

    def test_the_printed_steps_are_those_of_the_manual(self):
        command = "config new --cluster prod --nodes host1,host2,host3"
        steps = e2e.run(["env", "-C", str(self.folder), e2e.HOLDFASTCTL, *command.split()])[1]
        self.assertTrue(steps.endswith("sh prod/operator.sh\n"), steps)
        self.assertIn(steps[steps.index("ssh "):], pathlib.Path(e2e.ROOT, "docs/security.md").read_text())

    def test_config_new_writes_nothing_after_a_mistake(self):
        for words, text in (("--nodes a", "expected --cluster NAME"), ("--cluster a/b --nodes a", "--cluster: expected"),
                            ("--cluster p --nodes a:1", "--nodes: expected"), ("--cluster p --nodes a,a", "is there twice"),
                            ("--cluster p --nodes ,", "members has 0"), ("--cluster p --nodes a --hosts a:1", "is not a host"),
                            ("--cluster p --nodes a --insecure --hosts lb", "creates no certificates"),
                            ("--cluster p --nodes a --insecure --tls", "creates no certificates"),
                            ("--cluster p --nodes a --backup-to s3://b", "expected --s3-credentials-file"),
                            ("--cluster p --nodes a --backup-to /b --s3-region r", "expected --backup-to s3://"),
                            ("--cluster p --nodes a --backup-to b", "expected an absolute path"),
                            ("--cluster p --nodes a --encrypt-to age1", "and --backup-to"),
                            ("--cluster p --nodes a --backup-to /b --encrypt-to AGE-SECRET", "expected public keys")):
            with self.subTest(words):
                code, err = self.ctl("config", "new", *words.split())
                self.assertEqual((code, text in err, list(self.folder.iterdir())), (e2e.EXIT_USAGE, True, []), err)

    def test_config_new_writes_partitions_only_on_request(self):
        for name, machines_by in (("listed", ("--nodes", "a,b,c")), ("named", ("--dns", "kv.hf.test"))):
            self.ctl("config", "new", "--cluster", "p", *machines_by, name)
            self.ctl("config", "new", "--cluster", "p", *machines_by, name + "-divided", "--partitions")
            simple, divided = ((self.folder / folder / "holdfast.conf").read_text() for folder in (name, name + "-divided"))
            self.assertNotIn("partition", simple)
            self.assertEqual([line for line in divided.splitlines() if line not in simple.splitlines()][1:],
                             ["kv = { split_bytes = 1073741824; };", 'partitions = ({ name = "main"; replicas = 3; });'])

    def test_config_new_keeps_a_path_as_text(self):
        self.assertEqual(self.ctl("config", "new", "--cluster", "p", "--nodes", "a", "--backup-to", '/a"; x = "\\')[0], 0)
        self.assertIn('to = "/a\\x22; x = \\x22\\x5c";', (self.folder / "p/node-a.sh").read_text())

    def test_config_new_leaves_a_directory_that_exists(self):
        (self.folder / "p").mkdir()
        code, err = self.ctl("config", "new", "--cluster", "p", "--nodes", "a")
        self.assertEqual((code, "File exists" in err, list((self.folder / "p").iterdir())), (1, True, []), err)

    def test_mistakes_in_the_file_of_a_user_are_named(self):
        for text, words in (('\nendpoint = "";', 'my.conf:2: unknown key "endpoint"'), ("cert = 1;", "my.conf:1: cert is not a string"),
                            ('endpoints = "a";', 'my.conf: endpoints has "a"'), ("", "my.conf: endpoints names no address")):
            (self.folder / "my.conf").write_text(text)
            code, err = self.ctl("--config", "my.conf", "status")
            self.assertEqual((code, words in err), (e2e.EXIT_USAGE, True), err)


if __name__ == "__main__":
    e2e.main()
