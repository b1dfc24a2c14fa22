# SPDX-License-Identifier: Apache-2.0
"""Nobody gets in unless the operator said so: the rule at startup, auth.required, admission of peers, and the manual's first cluster."""
import json
import os
import pathlib
import re
import shutil
import unittest

from harness import cluster as e2e, document, exposures, groups, isolation, machines, netns, s3_server, secured, users

INSTALL = os.path.join(e2e.ROOT, "docs", "install.md")
REQUIRED = "auth = { required = true; };"
NOT_ADMITTED = "authentication is on, and peers are not verified"
ENABLE = ("user add root:secret", "auth enable")


def append(node, text):
    with open(node.config_path, "a", encoding="utf-8") as file:
        print(text, file=file)


def check_config(node, *environment):
    code, _, err = e2e.run(["env", *environment, e2e.HOLDFASTD, "--check-config", node.config_path])
    return code, err


def ctl(node, words):
    code, out, err = e2e.run([e2e.HOLDFASTCTL, "--timeout", "50s", "-e", node.client_address, *words.split()])
    return code, out + err


class Base(unittest.TestCase):
    def begin(self, cluster):
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        return cluster

    def must(self, node, *commands):
        for words in commands:
            code, said = ctl(node, words)
            self.assertEqual(code, 0, said)
        return said


@isolation.required
class Startup(Base):
    def test_each_open_port_is_named_with_both_ways_on(self):
        cluster = self.begin(secured.Cluster(1))
        node = cluster["n1"]
        for text, ports in exposures.cases(cluster):
            with self.subTest(text):
                pathlib.Path(node.config_path).write_text(text)
                code, err = check_config(node)
                self.assertEqual((code, [port for port in (exposures.CLIENTS, exposures.PEERS) if port in err]),
                                 (e2e.EXIT_CONFIG if ports else 0, ports), err)
                for way in ("holdfastctl config new --cluster c", "insecure = true;", "HOLDFAST_INSECURE=1"):
                    self.assertEqual(way in err, bool(ports), err)
                self.assertEqual(check_config(node, "HOLDFAST_INSECURE=1")[0], 0)
                append(node, "insecure = true;")
                self.assertEqual(check_config(node)[0], 0)

    def test_a_refused_node_creates_nothing_and_an_insecure_one_says_what_is_open(self):
        node = self.begin(e2e.Cluster(1))["n1"]
        exposures.listen_everywhere(node)
        for value in ("", "0", "false", "yes", "1 # open"):
            node.launcher = ["env", f"HOLDFAST_INSECURE={value}"]
            node.start()
            self.assertEqual((node.wait(), os.path.exists(node.data_dir)), (e2e.EXIT_CONFIG, False), value)
        self.assertEqual(node.log_text().count("HOLDFAST_INSECURE is malformed"), 2)
        node.launcher = ["env", "HOLDFAST_INSECURE=1"]
        node.start()
        node.wait_healthy()
        node.wait_log("clients without a certificate can read and write all keys")
        node.wait_log("every program that reaches it can act as a member")
        self.must(node, *ENABLE, "--user root:secret auth disable")

    def test_a_node_that_relies_on_auth_enable_never_serves_without_it(self):
        cluster = self.begin(e2e.Cluster(3)).start()
        public, local = cluster["n1"], cluster["n2"]
        self.must(local, "put k s3cret", *ENABLE)
        e2e.wait_until(lambda: e2e.http_get(public.client_address, "/kv/k")[0] == 401, "n1 has enabled authentication")
        self.assertEqual(public.terminate(), 0)
        exposures.listen_everywhere(public, peers=False)
        for repairs in (False, True):
            if repairs:  # then its files cannot tell whether authentication is on
                self.assertEqual(public.terminate(), 0)
                shutil.rmtree(public.group_dir)
            public.start()
            public.wait_healthy()
            self.assertEqual(e2e.http_get(public.client_address, "/kv/k")[0], 401)
        self.assertIn("only authentication protects", ctl(public, "--user root:secret auth disable")[1])

        self.must(local, "--user root:secret auth disable")
        e2e.wait_until(lambda: "authentication is off" in e2e.http_get(public.client_address, "/readyz")[1], "n1 says why it is not ready")
        self.assertRaises(ConnectionError, e2e.http_get, public.client_address, "/kv/k")
        public.wait_log("serving no clients while authentication is off")
        self.must(local, "auth enable")
        public.wait_healthy()
        self.must(local, "--user root:secret auth disable")
        e2e.wait_until(lambda: not public.healthy(), "n1 has closed its port again")
        self.assertEqual(public.terminate(), 0)
        public.start()
        self.assertEqual(public.wait(), e2e.EXIT_CONFIG)

    @unittest.skipIf(netns.why_not(), netns.why_not())
    def test_an_unprotected_port_does_not_follow_its_name_away_from_loopback(self):
        site = self.begin(machines.Site(["a"]))
        machine = site["a"]
        machine.name_itself_as_debian_does()
        pathlib.Path(machine.config_path).write_text('cluster = "prod"; members = ("a"); listen_metrics = "a:2381";')
        machine.start()
        e2e.wait_until(lambda: machine.must("holdfastctl", "put", "k", "v"), "the node serves on loopback")
        (machine.root / "etc/hosts").write_text(f"{site.network.hosts['a']} a\n")
        e2e.wait_until(lambda: site.desk.must("curl", "-fs", "http://a:2381/health"), "listen_metrics has followed the name", every_s=0.2)
        self.assertEqual(sorted(re.findall(r"(\S+):23(?:79|80) ", machine.must("ss", "-Hltn"))), ["127.0.1.1"] * 2)


class Required(Base):
    def test_permissions_hold_from_the_first_request(self):
        cluster = self.begin(secured.Cluster(3, extra=groups.listed(["m"]) + REQUIRED))
        nobody = cluster.client_files("nobody").context()
        for node in cluster:
            node.start()
        for node in cluster:
            def is_answered():
                status = e2e.http_get(node.client_address, "/kv/?prefix", tls=nobody)[0]
                self.assertIn(status, (403, 503))
                return status == 403
            e2e.wait_until(is_answered, f"{node.name} rejects a certificate without a user", every_s=0.001)
        for node in cluster:
            e2e.wait_until(lambda: cluster.ctl("put", "z", "v", files=cluster.files(node))[0] == 0, f"the user {node.name} may write")
        self.assertEqual(cluster.ctl("user", "list")[1].split(), ["n1", "n2", "n3", "root"])
        self.assertIn("auth.required keeps authentication enabled", cluster.ctl("auth", "disable")[2])

        for words in ("user delete n1", "user delete n2", "user revoke-role n2 root"):
            self.assertIn("would give this node's user the root role again", cluster.ctl(*words.split())[2])
        for words in ("role add less", "user grant-role n1 less", "user revoke-role n1 root", "member remove n3", "user delete n3"):
            self.assertEqual(cluster.ctl(*words.split())[0], 0, words)
        self.assertEqual(cluster["n1"].terminate(), 0)
        cluster["n1"].start()
        cluster["n1"].wait_healthy()
        self.assertIn("permission denied", cluster.ctl("put", "z", "v", files=cluster.files(cluster["n1"]))[2])

    def test_a_certificate_that_only_the_client_port_uses_gets_no_user(self):
        cluster = self.begin(secured.Cluster(1, extra=REQUIRED))
        cluster.configure(cluster["n1"], client_files=cluster.openssl("/CN=web", cluster.ca))
        cluster.start()
        self.assertEqual(cluster.ctl("user", "list")[1].split(), ["root"])

    def test_root_cannot_be_locked_out(self):
        code, err = check_config(self.begin(e2e.Cluster(1, extra=REQUIRED))["n1"])
        self.assertEqual((code, "auth.required would lock out root" in err), (e2e.EXIT_CONFIG, True), err)

    def test_a_client_and_a_node_cannot_get_the_same_name(self):
        cluster = self.begin(secured.Cluster(1))
        cluster.certs("client", "n2")
        cluster.nodes["n2"] = e2e.Node(cluster, "n2")
        cluster["n1"].write_config()
        for words in (("client", "n1"), ("create", "-f", cluster["n1"].config_path)):
            code, _, err = e2e.run([e2e.HOLDFASTCTL, "certs", *words, "--dir", cluster.certs_dir])
            self.assertEqual((code, "choose another name" in err), (1, True), err)


class Admission(Base):
    def peers(self, node):
        return {member["peer"] for member in json.loads(self.must(node, "--user root:secret cluster status -o json"))["members"]}

    def test_an_unverified_peer_needs_an_announced_address(self):
        cluster = self.begin(e2e.Cluster(3, extra=groups.listed(["m"]) + 'membership = { admit = "any"; };')).start()
        leader, (follower, gone) = cluster.leader(), cluster.followers()
        self.must(leader, "put a s3cret", "put z s3cret", *ENABLE)
        members = self.peers(leader)
        cluster.extra = ""
        for name, seed in (("n4", leader), ("n5", follower), (gone.name, leader)):
            if name == gone.name:  # a listed name is no announcement
                gone.kill9()
            outsider = e2e.Node(cluster, name)
            self.addCleanup(outsider.close)
            outsider.data_dir, outsider.config_path = outsider.data_dir + "2", outsider.config_path + "2"
            outsider.write_config([outsider], join=[seed])
            outsider.start()
            e2e.wait_until(lambda: any(f"peer={name} " in line and NOT_ADMITTED in line for line in seed.log_text().splitlines()),
                           f"{seed.name} does not admit {name}")
            self.assertEqual(self.peers(leader), members)
            self.assertEqual(e2e.run(["grep", "-rl", "s3cret", outsider.data_dir])[1], "")
            if name == "n4":
                self.must(leader, f"--user root:secret member add n4 --learner --peer-urls=http://{outsider.peer_address}")
                outsider.wait_healthy()
                members.add(outsider.peer_address)

    def test_a_wiped_member_returns_at_its_address(self):
        cluster = self.begin(e2e.Cluster(3)).start()
        node = cluster.followers()[0]
        self.must(node, "put k v", *ENABLE)
        node.kill9()
        node.wipe()
        node.start()
        node.wait_healthy()
        self.assertEqual(users.refusal(users.User(node.client_address).range, "k"), users.NO_USER)

    @unittest.skipIf(netns.why_not(), netns.why_not())
    def test_dns_announces_a_machine(self):
        site = self.begin(machines.Site("abcd"))
        for machine in site:
            pathlib.Path(machine.config_path).write_text(f'cluster = "prod"; discovery_dns = "{netns.POOL}"; expect = 3; insecure = true;')
        *founders, late = site
        site.network.pool = ["a", "b", "c"]
        site.network.names_follow()
        for machine in founders:
            machine.start()
        site.wait_healthy()
        self.must(founders[0], *ENABLE)
        late.start()
        e2e.wait_until(lambda: any(NOT_ADMITTED in machine.log_text() for machine in founders), "d is not admitted")
        self.assertEqual(len(self.peers(founders[0])), 3)
        site.network.pool.append("d")
        site.network.names_follow()
        late.wait_healthy()

    @unittest.skipIf(netns.why_not(), netns.why_not())
    def test_an_srv_record_announces_a_host_and_not_a_name(self):
        site = self.begin(machines.Site("abc", services="ab"))
        first, second, outsider = site
        for machine, name, finds in ((first, "a", "discovery_srv = \"_holdfast._tcp.hf.test\";"), (second, "b", 'join = "a:2380";'),
                                     (outsider, "b", 'join = "a:2380";')):
            member = f'node = "{name}"; members = ({{ name = "{name}"; peer = "{machine.name}"; }});'
            pathlib.Path(machine.config_path).write_text(f'cluster = "prod"; insecure = true; {member}')
            if machine is first:  # it creates the cluster, which it would not with discovery
                first.start()
                first.wait_healthy()
                self.must(first, *ENABLE)
                self.assertEqual(first.terminate(), 0)
            append(machine, finds)
        first.start()
        first.wait_log("discovered")
        outsider.start()
        first.wait_log(NOT_ADMITTED)
        self.assertEqual((outsider.terminate(), self.peers(first)), (0, {"a:2380"}))
        second.start()
        second.wait_healthy()


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class Manual(Base):
    def test_five_commands_and_a_fourth_machine_gets_nothing(self):
        site = self.begin(machines.Site(["host1", "host2", "host3", "outsider"]))
        outsider = site.nodes.pop("outsider")
        self.addCleanup(outsider.close)
        credentials = document.listings(os.path.join(e2e.ROOT, "docs", "backups.md"), "ini")[0]
        server = s3_server.start_for(site, credentials)
        self.addCleanup(server.kill)
        pathlib.Path(site.directory, "s3.ini").write_text(credentials + "[other]\naws_secret_access_key = unrelated\n", newline="\r\n")
        (_, lines), = document.shell_blocks(INSTALL, "Bootstrapping a cluster")
        self.assertEqual(len([line for line in lines if not line.endswith("\\")]), 5)
        self.assertIn("\n".join(lines), pathlib.Path(e2e.ROOT, "README.md").read_text())
        site.run_at_desk(lines)

        revision = int(json.loads(site.desk.must("holdfastctl", "put", "db/password", "s3cret", "-o", "json"))["revision"])
        e2e.wait_until(lambda: json.loads(site.desk.must("holdfastctl", "cluster", "status", "-o", "json"))
                       .get("backup", {}).get("archived_revision", 0) >= revision, "the put is archived", 120, 0.5)
        site.desk.must("holdfastctl", "backup", "verify", "-f", "prod/holdfast.conf", "--s3-credentials-file", "prod/s3")
        self.assertNotIn("_open", site.desk.run("holdfastctl", "doctor", "-o", "json")[1])
        self.assertEqual(e2e.run(["grep", "-rl", "unrelated", f"{site.directory}/prod"])[1], "")
        for path in (site["host1"].root / "etc/holdfast/s3-credentials", pathlib.Path(site.directory, "prod/s3")):
            self.assertEqual(path.stat().st_mode & 0o777, 0o600)

        for machine in site:
            for url in (f"{scheme}://{machine.name}:{port}/{path}" for scheme in ("http", "https") for port in (2379, 2380)
                        for path in ("kv/db/password", "metrics")):
                code, out, _ = outsider.run("curl", "-fsk", url)
                self.assertEqual((code != 0, out), (True, ""), url)
        outsider.must("holdfastctl", "config", "new", "--cluster", "prod", "--nodes", "outsider", "own")
        own_ca = secured.Files(f"{site.directory}/own/certs/nodes/outsider", "node")
        for more, refusal in (("insecure = true;", "requires TLS"), (own_ca.group("peer_tls", "require") + "insecure = true;", "CA")):
            pathlib.Path(outsider.config_path).write_text(f'cluster = "prod"; join = "host1:2380"; {more}')
            outsider.start()
            outsider.wait_log(refusal)
            self.assertEqual(outsider.terminate(), 0)
        cluster_id = re.search(r"cluster_id=(\w+)", site["host1"].log_text())[1]
        self.assertNotRegex(outsider.log_text(), f"host2|host3|{cluster_id}", "the peer port tells only the node's own name")
        self.assertNotIn("outsider", site.desk.must("holdfastctl", "member", "list"))
        self.assertEqual(e2e.run(["grep", "-rl", "s3cret", outsider.data_dir])[1], "")

        site.desk.must("holdfastctl", "certs", "client", "nobody", "--dir", "prod/certs")
        nobody = secured.Files(f"{site.directory}/prod/certs/clients/nobody", "client")
        for words in ("get db/password", "put k v", "snapshot save copy.db", "member add x --learner --peer-urls=https://outsider:2380"):
            self.assertIn("permission denied", outsider.run("holdfastctl", "-e", "https://host1:2379", *nobody.options, *words.split())[2])


if __name__ == "__main__":
    e2e.main()
