#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""holdfast-etcd in the place of etcd: the ways in which installers start it, its life as holdfastd, and etcd's data directory."""
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import types

from harness import cluster as e2e, damage, etcd, netns
from harness.secured import must
from harness.dropin import Case, STAND_IN, etcdctl, flags, start

EXIT_DATA = 65
READY = "ready to serve client requests"


def members(node):
    return {m["ID"]: m for m in json.loads(etcdctl(node, "member", "list", "-w", "json"))["members"]}


def voters(node):
    return sum(not m.get("isLearner") for m in members(node).values())


def add(at, node, *more, scheme="http"):
    """The id of the new member. As with etcd, the members must have been connected for some seconds."""
    words = ["member", "add", node.name, f"--peer-urls={scheme}://{node.peer_address}", "-w", "json", *more]
    return json.loads(e2e.wait_until(lambda: etcdctl(at, *words), "the member is added", every_s=0.3))["member"]["ID"]


def contents(folder):
    return {path: path.stat().st_mtime_ns for path in (pathlib.Path(folder), *pathlib.Path(folder).rglob("*"))}


class Installers(Case):
    def start_as_kubeadm(self, node, listed, *more):
        server, peer = (self.certificate(f"{node.name}-{use}", node.name, f"DNS:{node.name}") for use in ("server", "peer"))
        node.tls, probes = server, f"127.0.0.1:{e2e.free_port()}"
        start(node, [*flags(node, listed, "https"),
                     f"--listen-client-urls=https://127.0.0.2:{node.client_port},https://{node.client_address}",
                     f"--listen-metrics-urls=http://{probes}", "--snapshot-count=10000", "--feature-gates=InitialCorruptCheck=true",
                     f"--cert-file={server.cert}", f"--key-file={server.key}", f"--trusted-ca-file={server.ca}", "--client-cert-auth=true",
                     f"--peer-cert-file={peer.cert}", f"--peer-key-file={peer.key}", f"--peer-trusted-ca-file={peer.ca}",
                     "--peer-client-cert-auth=true", "--watch-progress-notify-interval=5s", *more])
        node.wait_healthy()
        for path in ("/livez", "/health?exclude=NOSPACE&serializable=true", "/health?serializable=false"):
            self.assertEqual(e2e.http_get(probes, path)[0], 200, path)
        return probes

    def test_the_first_member_of_a_grown_cluster_returns_after_a_lost_disk(self):
        first, *_ = nodes = self.nodes(3)

        def begin(node, listed, *more):
            start(node, [word.replace(first.peer_address, f"127.0.0.2:{first.peer_port}") for word in (*flags(node, listed), *more)])
            node.wait_healthy()

        begin(first, [first])
        for count, node in enumerate(nodes[1:], 2):
            add(first, node)
            begin(node, nodes[:count], "--initial-cluster-state=existing")
        e2e.wait_until(lambda: voters(first) == 3, "all members vote")
        self.serves()
        first.kill9()
        first.wipe()
        begin(first, [first])
        self.assertIn("a value to find", etcdctl(first, "get", "key"))

    def test_a_host_whitelist_holds_for_all_http_clients(self):
        node, = self.nodes(1)
        start(node, [*flags(node, [node]), "--host-whitelist=127.0.0.1,a.test"])
        self.serves()
        for host, path, code in (("a.test", "kv/key", "200"), ("b.test", "kv/key", "421"), ("localhost", "metrics", "421"),
                                 ("b.test", "livez", "200")):
            self.assertEqual(must("curl", "-so/dev/null", "--noproxy", "*", "-w%{http_code}", f"-HHost:{host}",
                                  f"http://{node.client_address}/{path}"), code)

    def test_kubeadm_init_and_join(self):
        first, *_ = nodes = self.nodes(3)
        probes = self.start_as_kubeadm(first, [first], "--experimental-initial-corrupt-check=true")
        self.assertEqual(e2e.http_get(probes, "/readyz")[0], 200)
        for count, node in enumerate(nodes[1:], 2):
            member_id = add(first, node, "--learner", scheme="https")
            probes = self.start_as_kubeadm(node, nodes[:count], "--initial-cluster-state=existing")
            self.assertEqual(members(first)[member_id]["name"], node.name)
            self.assertEqual(voters(first), count - 1)
            status = must(e2e.HOLDFASTCTL, "-e", first.client_address, *first.tls.options, "cluster", "status")
            self.assertIn(f"voters: {count - 1} wanted;", status, "the autopilot has no reason to promote it")
            e2e.wait_until(lambda: etcdctl(first, "member", "promote", f"{member_id:x}"), "the learner is promoted")
            e2e.wait_until(lambda: e2e.http_get(probes, "/readyz")[0] == 200, "it is ready")
        self.assertEqual(voters(first), 3)
        self.assertNotEqual(e2e.run(["curl", "--noproxy", "*", "--cacert", first.tls.ca, f"https://{first.client_address}/version"])[0], 0)
        self.assertEqual(first.terminate(), 0)
        self.serves()

    def test_kubespray(self):
        """Its certificates name all hosts and no member. It restarts the members with the state `existing`."""
        nodes = self.nodes(3)
        for node in nodes:
            node.tls = self.certificate(node.name, f"etcd-member-host-{node.name}", ",".join(f"DNS:host-{n.name}" for n in nodes))
        for state in ("new", "existing"):
            for node in nodes:
                settings = dict(flag[2:].split("=", 1) for flag in flags(node, nodes, "https"))
                settings["listen-client-urls"] += f",https://127.0.0.2:{node.client_port}"
                settings |= {"initial-cluster-state": state, "initial-cluster-token": "k8s_etcd", "metrics": "basic", "proxy": "off",
                             "election-timeout": "5000", "heartbeat-interval": "250", "auto-compaction-retention": "8", "enable-v2": "true",
                             "snapshot-count": "100000", "quota-backend-bytes": "2147483648", "max-request-bytes": "1572864",
                             "log-level": "info", "max-snapshots": "5", "max-wals": "5", "experimental-initial-corrupt-check": "True"}
                for port in ("", "peer-"):
                    settings |= {port + "cert-file": node.tls.cert, port + "key-file": node.tls.key, port + "trusted-ca-file": node.tls.ca,
                                 port + "client-cert-auth": "True"}
                if node.alive():
                    self.assertEqual(node.terminate(), 0)
                start(node, [], **{"ETCD_" + name.upper().replace("-", "_"): value for name, value in settings.items()})
            self.serves()
        self.assertEqual({m["name"]: m["clientURLs"] for m in members(nodes[0]).values()},
                         {n.name: [f"https://{n.client_address}"] for n in nodes})

    def node_on_default_ports(self):
        if reason := netns.why_not():
            self.skipTest(reason)
        self.addCleanup(netns.Network().close)
        node, = self.nodes(1)
        node.client_port = netns.CLIENT_PORT
        return node

    def test_debians_unit(self):
        """Type=notify accepts READY only from the process that systemd has started."""
        node = self.node_on_default_ports()
        link = f"{self.cluster.directory}/etcd"
        os.symlink(STAND_IN, link)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(f"{self.cluster.directory}/notify")
            systemd.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
            systemd.settimeout(e2e.LIMIT_S)
            start(node, [], link, DAEMON_ARGS="", ETCD_NAME="host.example.org", ETCD_DATA_DIR=f"{node.data_dir}/etcd/default",
                  NOTIFY_SOCKET=systemd.getsockname())
            text = b""
            while b"READY=1" not in text:
                text, sender, _, _ = systemd.recvmsg(4096, 64)
            self.assertEqual(memoryview(sender[0][2]).cast("i")[0], node.pid)
        self.serves()

    def test_milvus_compose_file(self):
        node = self.node_on_default_ports()
        start(node, ["-advertise-client-urls=http://etcd:2379", "-listen-client-urls", "http://0.0.0.0:2379", "--data-dir", node.data_dir],
              ETCD_AUTO_COMPACTION_MODE="revision", ETCD_AUTO_COMPACTION_RETENTION="1000", ETCD_QUOTA_BACKEND_BYTES="4294967296",
              ETCD_SNAPSHOT_COUNT="50000")
        self.serves()
        must("etcdctl", "endpoint", "health", "--endpoints", f"{netns.SERVER}:2379")
        self.assertEqual([line for line in node.log_text().splitlines() if line.startswith("holdfast-etcd")],
                         ["holdfast-etcd: ignored: ETCD_QUOTA_BACKEND_BYTES, ETCD_SNAPSHOT_COUNT"])

    def test_kubernetes_integration_tests_ask_for_any_port(self):
        node, = self.nodes(1)
        for _ in range(2):
            start(node, [f"--data-dir={node.data_dir}", "--listen-peer-urls=http://127.0.0.1:0", "--listen-client-urls=http://localhost:0",
                         "--advertise-client-urls=http://127.0.0.1:0"])
            node.wait_log(READY)
            node.client_port = int(re.search(r"--listen-client-urls: port 0 is (\d+)", node.log_text())[1])
            e2e.wait_until(lambda: [m["clientURLs"] for m in members(node).values()] == [[f"http://{node.client_address}"]], "it is listed")
            self.assertEqual(node.terminate(), 0)

    def test_the_address_of_all_interfaces_includes_ipv6(self):
        node = self.node_on_default_ports()
        start(node, ["--listen-client-urls=http://0.0.0.0:2379", f"--data-dir={node.data_dir}"])
        self.serves()
        if "::1" not in must("ip", "-6", "address"):
            self.skipTest("no IPv6")
        self.assertIn("true", must("curl", "-gs", "--noproxy", "*", "http://[::1]:2379/health"))


class Members(Case):
    def begin(self, *more):
        nodes = self.nodes(3)
        for node in nodes:
            start(node, [*flags(node, nodes), *more])
        self.serves()
        return nodes

    def id_of(self, node):
        return next(f"{number:x}" for number, m in members(self.cluster.running()[0]).items() if m["name"] == node.name)

    def test_a_node_is_ready_when_it_says_so(self):
        first, second = nodes = self.nodes(2)
        start(first, flags(first, nodes))
        first.wait_log("waiting for the other members")
        self.assertNotIn(READY, first.log_text())
        start(second, flags(second, nodes))
        for node in nodes:
            node.wait_log(READY)
            self.assertEqual(e2e.http_get(node.client_address, "/kv/none")[0], 404)
        self.assertEqual(first.log_text().count(READY), 1)

    def test_a_removed_member_ends_and_scripts_can_tell(self):
        """Bitnami's scripts find the process by its name, and read in its log whether it is still a member."""
        first, _, removed = nodes = self.begin("--strict-reconfig-check=false")
        first.wait_log("established TCP streaming connection with remote peer")
        self.assertEqual(pathlib.Path(f"/proc/{first.pid}/comm").read_text(), "holdfast-etcd\n")
        self.assertTrue(pathlib.Path(f"/proc/{first.pid}/cmdline").read_text().startswith(STAND_IN))
        etcdctl(first, "member", "remove", self.id_of(removed))
        self.assertEqual(removed.wait(), 0)
        start(removed, flags(removed, nodes))
        self.assertEqual(removed.wait(), 0)
        self.assertIn("the member has been permanently removed from the cluster", removed.log_text())
        self.assertNotIn("established TCP", removed.log_text())
        self.serves()

    def test_with_a_member_down_only_that_one_can_be_removed(self):
        first, second, down = nodes = self.begin()
        down_id = self.id_of(down)
        placeholder = add(first, types.SimpleNamespace(name="n4", peer_address="127.0.0.1:1"), "--learner")  # works while all are up
        etcdctl(first, "member", "remove", f"{placeholder:x}")
        down.kill9()
        self.serves()
        for words in (["add", "n4", "--peer-urls=http://127.0.0.1:1"], ["remove", self.id_of(second)]):
            with self.assertRaisesRegex(AssertionError, "etcdserver: unhealthy cluster"):
                etcdctl(first, "member", *words)
        self.assertEqual(second.terminate(), 0)
        start(second, [*flags(second, nodes), "--strict-reconfig-check=false"])
        self.serves()
        etcdctl(second, "member", "add", "n4", "--learner", "--peer-urls=http://127.0.0.1:1")
        e2e.wait_until(lambda: etcdctl(first, "member", "remove", down_id), "the member is removed")

    def test_a_learner_can_be_promoted_when_it_is_ready(self):
        first, second = nodes = self.nodes(2)
        patient = "--election-timeout=10000"
        start(first, [*flags(first, [first]), patient])
        first.wait_log(READY)
        learner = add(first, second, "--learner")
        start(second, [*flags(second, nodes), "--initial-cluster-state=existing", patient])
        second.wait_log(READY)
        etcdctl(first, "member", "promote", f"{learner:x}")
        self.assertEqual(voters(first), 2)

    def test_the_runbook_for_a_lost_majority(self):
        survivor, second, third = nodes = self.begin("--force-new-cluster")  # it means nothing to an empty node
        for node in nodes:
            node.kill9()
        for changes in (True, False):
            start(survivor, [*flags(survivor, nodes), "--force-new-cluster"])
            survivor.wait_log(READY)
            self.assertEqual("is now the only member of a new cluster" in survivor.log_text(), changes)
            self.assertEqual((len(members(survivor)), etcdctl(survivor, "get", "key")), (1, "key\na value to find\n"))
            self.assertEqual(survivor.terminate(), 0)
        start(survivor, flags(survivor, nodes))
        start(third, flags(third, nodes))
        third.wait_log("refused by peer")
        third.kill9()
        for count, node in enumerate((second, third), 2):
            node.wipe()
            add(survivor, node)
            start(node, [*flags(node, nodes[:count]), "--initial-cluster-state=existing"])
            node.wait_log(READY)
        e2e.wait_until(lambda: voters(survivor) == 3, "all members vote")
        self.assertEqual(etcdctl(third, "get", "key"), "key\na value to find\n")


class Running(Case):
    def test_the_node_restarts_itself_after_damage_and_reloads(self):
        node, *_ = nodes = self.nodes(3)
        for each in nodes:
            start(each, flags(each, nodes))
        self.serves()
        damage.flip(damage.stop(node), b"a value to find")
        start(node, flags(node, nodes))
        node.wait_log("starts_again=true")
        e2e.wait_until(lambda: "a value to find" in etcdctl(node, "get", "key"), "the node has a sound copy")
        node.signal(signal.SIGHUP)
        node.wait_log("configuration reloaded")
        self.serves()

    def test_only_an_announced_member_joins(self):
        first, second = nodes = self.nodes(2)
        start(first, flags(first, [first]))
        start(second, [*flags(second, nodes), "--initial-cluster-state=existing"])
        first.wait_log("not admitted")
        self.assertEqual(len(members(first)), 1)
        add(first, second)
        self.serves()

    def test_a_second_start_leaves_the_configuration_alone(self):
        node, = self.nodes(1)
        start(node, flags(node, [node]))
        node.wait_healthy()
        self.assertEqual(e2e.run([STAND_IN, *flags(node, [node]), "--debug"])[0], e2e.EXIT_IN_USE)
        self.assertNotIn("debug", pathlib.Path(node.data_dir, "from-etcd.conf").read_text())

    def test_a_refused_start_names_the_flag_and_creates_nothing(self):
        node, = self.nodes(1)
        pathlib.Path(self.cluster.directory, "0-0.wal").touch()
        for expected, *more in ((e2e.EXIT_USAGE, "--nmae=a"), (EXIT_DATA, "--initial-cluster-state=existing"),
                                (EXIT_DATA, f"--wal-dir={self.cluster.directory}"),
                                (e2e.EXIT_CONFIG, "--cert-file=none", "--key-file=none",
                                 f"--listen-client-urls=https://{node.client_address}")):
            code, _, said = e2e.run([STAND_IN, *flags(node, [node]), *more])
            self.assertEqual((code, said.split(": ")[1]), (expected, more[0].split("=")[0]))
            self.assertFalse(os.path.exists(node.data_dir))


class EtcdsData(Case):
    def refused(self, node, words):
        """The commands that the refusal prints."""
        before = contents(node.data_dir)
        start(node, words)
        self.assertEqual(node.wait(), EXIT_DATA)
        self.assertEqual(contents(node.data_dir), before)
        return [line for line in node.log_text().splitlines() if line.startswith("    ")]

    def paste(self, command):
        must("env", f"PATH={e2e.BIN}:{os.environ['PATH']}", "ETCD_NAME=other", "sh", "-c", command)

    def run_etcd(self, words):
        for node in words:
            start(node, words[node], etcd.ETCD)
        self.serves()
        for node in words:
            node.terminate()

    def test_one_member_with_odd_names_and_a_wal_dir(self):
        node, = self.nodes(1)
        node.data_dir += " it's $(odd)"
        words = [*flags(node, [node]), "--wal-dir=wal", "--initial-cluster-token=a b;c", "--strict-reconfig-check=false"]
        self.run_etcd({node: words})
        os.mkdir(f"{node.data_dir}/fixtures")
        self.paste(self.refused(node, words)[0])
        self.paste(node.log_text().split("roll back to etcd with: ")[1])
        self.run_etcd({node: words})
        aside, restore = self.refused(node, words)
        self.paste(aside)
        self.assertTrue(os.listdir(f"{node.data_dir}/etcd-before-move/member/wal"))
        self.assertEqual(self.refused(node, words), [restore])
        self.paste(restore)
        start(node, words)
        node.wait_healthy()
        self.assertIn("a value to find", etcdctl(node, "get", "key"))
        self.assertEqual(node.terminate(), 0)

        shutil.rmtree(f"{self.cluster.directory}/wal")
        start(node, words, etcd.ETCD)
        self.assertNotEqual(node.wait(), 0, "etcd must not serve an empty store beside holdfast's data")

    def test_three_members(self):
        nodes = self.nodes(3)
        self.run_etcd({node: flags(node, nodes) for node in nodes})
        for node in reversed(nodes):
            aside, status, *restore = self.refused(node, flags(node, nodes))
            self.assertEqual(len(restore), node is nodes[0])
            self.paste(aside)
            self.paste(status)
        for node in nodes * 2:  # the operator forgets the restore, and restarts the members
            node.close()
            start(node, flags(node, nodes))
            node.wait_log("notice starting")
            self.assertIn("join = ", pathlib.Path(node.data_dir, "from-etcd.conf").read_text())
        self.assertEqual([node.terminate() for node in nodes], [0] * 3)
        with self.assertRaisesRegex(AssertionError, "only on n1"):
            self.paste(f"cd {nodes[1].data_dir} && holdfastctl snapshot restore etcd-before-move -f from-etcd.conf")
        alone = must(e2e.HOLDFASTCTL, "config", "from-etcd", "--", *flags(nodes[0], nodes[:1]))
        plan = [e2e.HOLDFASTCTL, "snapshot", "restore", f"{nodes[0].data_dir}/etcd-before-move", "--plan", "-f", "/dev/stdin"]
        self.assertIn("etcd had 3 members, but only 1 will vote", e2e.run(plan, alone)[2])
        self.paste(*restore)
        for node in nodes:
            start(node, flags(node, nodes))
        self.cluster.wait_healthy()
        for node in nodes:
            self.assertIn("a value to find", etcdctl(node, "get", "key"))
        e2e.wait_until(lambda: voters(nodes[0]) == 3, "all members vote")


if __name__ == "__main__":
    e2e.main()
