# SPDX-License-Identifier: Apache-2.0
"""
Reloading the configuration. Each key that src/config/config_table.h marks with RELOAD has a test of its effect here, which names
the key with @shows. Such a test fails if the node goes on with the value from its start.
"""
import base64
import json
import os
import pathlib
import re
import signal
import socket
import unittest
import unittest.mock

from harness import cluster as e2e, groups, machines, netns, rpc, secured, users, watching, web

SHOWN = set()
PARTITIONS = groups.listed(["b"])  # the keys of these tests are in p1, which is a data group
BROWSER = {"User-Agent": "Mozilla/5.0", "Sec-Fetch-Site": "same-origin"}


def shows(key):
    SHOWN.add(key)
    return lambda test: test


def setting(key, value):
    group, _, name = key.rpartition(".")
    text = f"{name} = {json.dumps(value)};"
    return f"{group} = {{ {text} }};" if group else text


def reload(node):
    code, _, err = e2e.run([e2e.HOLDFASTD, "--reload", str(node.pid)])
    return code, err


class Base(unittest.TestCase):
    always = ""

    def make(self, count=1, **more):
        self.cluster = e2e.Cluster(count, extra=self.always, **more)
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        self.node = self.cluster["n1"]
        return self.cluster

    def start(self, text="", count=1):
        for node in self.make(count):
            node.write_config(extra=text)
        self.cluster.start()
        e2e.wait_until(lambda: self.node.client.put("k", "0"), "the node takes a write")
        return self.node.client

    def change(self, key, value, **more):
        self.reload(setting(key, value), **more)

    def reload(self, text, node=None, **more):
        node = node or self.node
        node.write_config(extra=text, **more)
        self.assertEqual(reload(node), (0, "holdfastd: the configuration is reloaded\n"))

    def refused(self, words, call, *arguments, **more):
        e2e.wait_until(lambda: words in (users.refusal(call, *arguments, **more) or ""), f"a call is refused with {words!r}")

    def status(self, status, path, method="GET", **headers):
        e2e.wait_until(lambda: web.ask(self.node.client_address, method, path, "", headers).status == status, f"{path} answers {status}")

    def stream(self):
        stream = watching.Stream(self.node.client)
        self.addCleanup(stream.close)
        return stream

    def too_large_for_a_watcher(self, prefix):
        for key in "12":
            self.node.client.put(prefix + key, b"x" * 700000)
        stream = self.stream()
        stream.prefix(prefix, prev_kv=True)
        self.node.client.delete(prefix, rpc.prefix_end(prefix.encode()))
        return stream.take().canceled


class Table(unittest.TestCase):
    def test_each_key_that_is_marked_has_a_test(self):
        table = pathlib.Path(e2e.ROOT, "src/config/config_table.h").read_text()
        marked = {f"{group}.{key}".lstrip(".") for group, key in re.findall(r'X\("(\w*)",[\s\\]+"(\w+)",[\s\\]+RELOAD\b', table)}
        self.assertEqual(marked, SHOWN)


class OfGroups(Base):
    """Keys that the actors of each group use, or with partitions the multi actor."""

    def compacts(self, key):
        client = self.start(setting("compaction.keep_s", 0))
        first, *_ = [client.put("k", str(i)).header.revision for i in range(4)]
        client.range("k", revision=first)
        self.change(key, 1)
        self.refused("compacted", client.range, "k", revision=first)

    @shows("compaction.keep_s")
    def test_compaction_by_age(self):
        self.compacts("compaction.keep_s")

    @shows("compaction.keep_revisions")
    def test_compaction_by_number(self):
        self.compacts("compaction.keep_revisions")

    def scanned_at(self):
        text = e2e.http_get(self.node.client_address, "/metrics")[1]
        return float(re.search(r"^holdfast_scan_completed_timestamp_seconds (\S+)", text, re.M)[1])

    @shows("store.scan_bytes_per_second")
    def test_scan_rate(self):
        self.start(setting("store.scan_bytes_per_second", 0))
        self.assertEqual(self.scanned_at(), 0)
        self.change("store.scan_bytes_per_second", 1)
        self.change("store.scan_bytes_per_second", 10 ** 9)
        e2e.wait_until(self.scanned_at, "each replica is scanned")

    @shows("store.scan_interval_s")
    def test_scan_interval(self):
        self.start()
        first = e2e.wait_until(self.scanned_at, "each replica is scanned")
        self.change("store.scan_interval_s", 1)
        e2e.wait_until(lambda: self.scanned_at() > first + 1, "each replica is scanned again")

    @shows("client.watchers_max")
    def test_watchers(self):
        self.start(setting("client.watchers_max", 1))
        stream = self.stream()
        self.assertEqual([stream.create(key).canceled for key in "kl"], [False, True])
        self.change("client.watchers_max", 2)
        e2e.wait_until(lambda: not stream.create("l").canceled, "a second watcher is created")

    @shows("watch.progress_interval_ms")
    def test_progress_of_a_watcher_from_before(self):
        self.start()
        stream = self.stream()
        created = stream.create("k", progress_notify=True)
        self.change("watch.progress_interval_ms", 100)
        progress = stream.take()
        self.assertEqual((progress.watch_id, progress.canceled, len(progress.events)), (created.watch_id, False, 0))

    @shows("watch.response_bytes_max")
    def test_response_to_a_watcher(self):
        self.start()
        self.assertFalse(self.too_large_for_a_watcher("k/"))
        self.change("watch.response_bytes_max", 1 << 20)
        e2e.wait_until(lambda: self.too_large_for_a_watcher("k/"), "the watcher is cancelled")


class OfDataGroups(OfGroups):
    always = PARTITIONS

    def test_a_group_that_begins_later(self):
        self.start()
        self.change("watch.response_bytes_max", 1 << 20)
        groups.at_rest(self.node, groups.change(self.node, action="SPLIT", name="new", at=b"x"))
        self.assertTrue(self.too_large_for_a_watcher("y/"))

    @shows("kv.split_bytes")
    def test_split(self):
        client = self.start()
        for i in range(20):
            client.put(f"k/{i}", b"x" * 50000)
        self.change("kv.split_bytes", 700000)
        e2e.wait_until(lambda: len(groups.partitions(self.node)) > 2, "the partition is split")

    @shows("raft.snapshot_bytes_per_second")
    def test_rate_of_a_snapshot_under_way(self):
        one, two = self.make(2, raft="snapshot_bytes_per_second = 1;")
        one.write_config([one])
        one.start()
        for i in range(3):
            e2e.wait_until(lambda: one.client.put(f"k/{i}", os.urandom(1000000)), "the node takes a write")
        self.cluster.extra = ""
        two.write_config([two], join=[one])
        two.start()
        two.wait_log("receiving a snapshot")
        self.assertNotIn("snapshot installed", two.log_text())
        self.cluster.extra, self.cluster.raft = self.always, ""
        self.reload("", members=[one])
        two.wait_log("snapshot installed")
        groups.at_rest(one)


class OfClients(Base):
    @shows("client.request_bytes_max")
    def test_request_size(self):
        client = self.start(setting("client.request_bytes_max", 1024))
        self.refused("too large", client.put, "k", b"x" * 2000)
        self.change("client.request_bytes_max", 3000000)
        e2e.wait_until(lambda: client.put("k", b"x" * 2900000), "a large value is taken")

    @shows("client.txn_ops_max")
    def test_operations_of_a_transaction(self):
        client = self.start()
        txn = ("/etcdserverpb.KV/Txn", client.rpc.TxnRequest(success=[{"request_range": {"key": b"k"}}] * 2), client.rpc.TxnResponse)
        client.call(*txn)
        self.change("client.txn_ops_max", 1)
        self.refused("too many operations", client.call, *txn)

    @shows("client.idle_timeout_s")
    def test_idle_connection_from_before(self):
        self.start(setting("client.idle_timeout_s", 0))
        with socket.create_connection(("127.0.0.1", self.node.client_port), e2e.LIMIT_S) as connection:
            self.assertEqual(secured.get(connection, "/version")[0], 200)
            self.change("client.idle_timeout_s", 1)
            self.assertEqual(connection.recv(1), b"")

    @shows("client.request_timeout_ms")
    def test_request_timeout(self):
        self.start(setting("client.request_timeout_ms", 600000), count=2)
        self.node = self.cluster.leader()
        self.change("client.request_timeout_ms", 1)
        self.cluster.followers()[0].pause()
        self.refused("request timed out", self.node.client.put, "k", "v")

    @shows("web.hosts")
    def test_hosts(self):
        self.start()
        self.status(421, "/kv/k", Host="lb.example", **BROWSER)
        self.change("web.hosts", "lb.example")
        self.status(200, "/kv/k", Host="lb.example", **BROWSER)

    @shows("web.origins")
    def test_origins(self):
        self.start()
        self.status(403, "/kv/k", Origin="https://app.example")
        self.change("web.origins", "https://app.example")
        self.status(200, "/kv/k", Origin="https://app.example")

    @shows("web.console")
    def test_console(self):
        self.start()
        self.status(200, "/ui/")
        self.change("web.console", False)
        self.status(404, "/ui/")

    @shows("web.console_read_only")
    def test_read_only_console(self):
        self.start()
        console = {"Origin": f"http://{self.node.client_address}", **BROWSER}
        self.status(200, "/kv/k", "PUT", **console)
        self.change("web.console_read_only", True)
        self.status(403, "/kv/k", "PUT", **console)


class OfUsers(Base):
    def root(self):
        root = users.User(self.node.client_address).enable()
        self.addCleanup(root.close)
        return root

    @shows("auth.metrics")
    def test_metrics(self):
        self.start()
        self.root()
        self.status(401, "/metrics")
        self.change("auth.metrics", False)
        self.status(200, "/metrics")

    @shows("auth.status")
    def test_status(self):
        client = self.start()
        self.root()
        self.refused(users.NO_USER, client.status)
        self.change("auth.status", False)
        e2e.wait_until(client.status, "Status needs no user")

    @shows("auth.token_ttl_s")
    def test_life_of_a_token(self):
        self.make()
        secret = pathlib.Path(self.cluster.directory, "secret")
        secret.write_text("s" * 32)
        secret.chmod(0o600)
        text = f'auth = {{ token = "HS256"; jwt_key = "{secret}"; token_ttl_s = %d; }};'
        self.node.write_config(extra=text % 300)
        self.cluster.start()
        root = self.root()

        def expires():
            return json.loads(base64.urlsafe_b64decode(root.log_in("root").token.split(".")[1] + "=="))["exp"]
        before = expires()
        self.reload(text % 1000000)
        e2e.wait_until(lambda: expires() > before + 900000, "a new token lives longer")

    @shows("auth.audit_log")
    def test_audit_log_goes_on_moves_and_goes_off(self):
        self.start()
        first, second = (pathlib.Path(self.cluster.directory, name) for name in ("first", "second"))
        for path, key in ((first, "one"), (second, "two"), ("", "three"), (first, "four")):
            self.change("auth.audit_log", str(path))
            web.ask(self.node.client_address, "PUT", f"/kv/{key}", "v")  # a new connection comes after the reload
            e2e.wait_until(lambda: not path or key in path.read_text(), "the line is written")
        self.assertEqual(self.node.terminate(), 0)
        self.assertEqual([[json.loads(line)["key"] for line in path.read_text().splitlines()] for path in (first, second)],
                         [["one", "four"], ["two"]])

    def test_lines_that_wait_for_a_full_pipe_go_to_the_new_audit_log(self):
        self.make()
        pipe, file = (pathlib.Path(self.cluster.directory, name) for name in ("pipe", "file"))
        os.mkfifo(pipe)
        with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
            e2e.set_pipe_small(reader.fileno())
            self.node.write_config(extra=setting("auth.audit_log", str(pipe)))
            self.cluster.start()
            keys = [f"k{i}" + "x" * 500 for i in range(20)]
            for key in keys:
                self.node.client.put(key, "v")
            self.change("auth.audit_log", str(file))
            self.assertEqual(self.node.terminate(), 0)
            self.assertEqual([json.loads(line)["key"] for line in (reader.read() + file.read_bytes()).splitlines()], keys)

    def test_only_root_sees_the_configuration(self):
        cluster = secured.Cluster(1).start()
        self.addCleanup(cluster.close)
        for words in ("user add root --no-password", "user add ann --no-password", "auth enable"):
            self.assertEqual(cluster.ctl(*words.split())[0], 0)
        self.assertEqual(reload(cluster["n1"])[0], 0)
        self.assertIn('node = "n1";', cluster.ctl("config", "show")[1])
        code, out, err = cluster.ctl("config", "show", files=cluster.client_files("ann"))
        self.assertEqual((code, out, "permission denied" in err), (1, "", True), err)


class OfTheNode(Base):
    @shows("log.level")
    def test_log_level(self):
        def disturb():
            with socket.create_connection(("127.0.0.1", self.node.peer_port), e2e.LIMIT_S) as connection:
                connection.sendall(b"no hello, but text\n" * 4)
                connection.recv(1)
        self.start(setting("log.level", "warning"))
        disturb()
        self.change("log.level", "notice")
        self.node.wait_log('configuration changed key=log.level from="warning" to="notice"')
        self.assertNotIn("without a valid hello", self.node.log_text())
        e2e.wait_until(lambda: disturb() or "without a valid hello" in self.node.log_text(), "the listener logs a notice")

    def waiting_node(self):
        """n1 is a cluster, and n2 tries to join by n3, which does not run."""
        one, two, three = self.make(3)
        one.write_config([one])
        two.write_config([two], join=[three])
        one.start()
        two.start()
        two.wait_log("waiting for a member of the cluster")
        return one, two

    @shows("join")
    def test_join(self):
        one, two = self.waiting_node()
        self.reload("", two, members=[two], join=[one])
        two.wait_healthy()
        self.assertEqual(len(one.client.members().members), 2)

    def test_an_empty_node_keeps_its_last_address_to_join_by_until_its_new_members_count(self):
        _, two = self.waiting_node()
        two.write_config()
        self.assertEqual(reload(two)[0], 0)
        two.wait_log('some keys need a restart keys="members, join"')
        self.assertEqual(two.terminate(), 0)
        self.assertNotIn("creating the cluster", two.log_text())

    @shows("discovery_srv")
    @shows("discovery_dns")
    @unittest.skipIf(netns.why_not(), netns.why_not())
    def test_discovery_begins_or_takes_another_name(self):
        site = machines.Site(["a", "b", "c"], services=["a"])
        self.addCleanup(site.close)

        def write(machine, text):
            pathlib.Path(machine.config_path).write_text(f'cluster = "x"; insecure = true; members = ("{machine.name}"); {text}')
        for machine, text in zip(site, ("", 'join = "a:1";', 'discovery_srv = "_none._tcp.hf.test";')):
            write(machine, text)
            machine.start()
        for machine, text in zip(site.machines[1:], ('discovery_srv = "_holdfast._tcp.hf.test";', 'discovery_dns = "a.hf.test";')):
            machine.wait_log("waiting for a member of the cluster")
            write(machine, text)
            self.assertEqual(reload(machine)[0], 0)
        site.wait_healthy()
        self.assertEqual(len(site["a"].client.members().members), 3)
        site.stop()


class AllOrNone(Base):
    def show(self, *words):
        return secured.must(e2e.HOLDFASTCTL, "-e", self.node.client_address, "config", "show", *words)

    def test_a_file_that_is_refused_changes_no_key(self):
        self.start("kv = { overlay_bytes_max = 2000000; flush_bytes_max = 65536; };")
        before = self.show()
        for text, words in (("colour = 1;", 'unknown key "colour"'), (setting("auth.audit_log", "none/x"), '"none/x" cannot be written'),
                            (setting("client.request_bytes_max", 3000000), "kv.overlay_bytes_max is 2000000, below"),
                            (None, "cannot be read")):
            with self.subTest(text):
                self.node.write_config(extra=f"{setting('web.console', False)} {setting('log.level', 'error')} {text}")
                if text is None:
                    os.remove(self.node.config_path)
                self.assertEqual(reload(self.node)[0], e2e.EXIT_CONFIG)
                self.node.wait_log(words)
                self.assertEqual(self.show(), before)

    def test_keys_that_need_a_restart_are_named_and_keep_their_values(self):
        self.start()
        self.node.write_config(extra="client = { threads = 3; txn_ops_max = 7; };")
        code, err = reload(self.node)
        self.assertEqual((code, "some settings need a restart" in err), (0, True), err)
        self.node.wait_log('some keys need a restart keys="client.threads"')
        self.node.wait_log("configuration changed key=client.txn_ops_max from=128 to=7")
        self.assertRegex(self.show(), r"(?s)^# .* need a restart: client.threads\n.* threads = 2;.* txn_ops_max = 7;")
        self.assertEqual(json.loads(self.show("-o", "json"))["restart_keys"], "client.threads")
        self.reload("")
        self.assertNotIn("restart", self.show())

    def test_keys_that_the_cluster_stores_are_shown_with_its_values(self):
        self.start()
        self.node.write_config(extra=f'{PARTITIONS} membership = {{ voters = 3; heal_after_s = 5; remove_after_s = 0; }};')
        path = pathlib.Path(self.node.config_path)
        listed = path.read_text()
        path.write_text(listed.replace("members = (", 'members = ({ name = "n9"; peer = "127.0.0.1:9"; client = "127.0.0.1:8"; },'))
        code, err = reload(self.node)
        self.assertEqual((code, "cluster apply" in err, "restart" in err), (0, True, False), err)
        self.node.wait_log('keys="members, partitions, membership.voters, membership.heal_after_s, membership.remove_after_s"')
        self.assertNotIn("need a restart", self.node.log_text())
        for restarts in False, True:
            if restarts:
                self.node.terminate()
                self.node.start()
                self.node.wait_healthy()
            e2e.wait_until(lambda: self.show().count("`holdfastctl cluster apply` changes it") == 5, "each difference is named")
            values = "".join(line for line in self.show().splitlines() if not line.startswith("#"))
            self.assertRegex(values, r'partitions = \(\);.* voters = "auto"; +heal_after_s = 60; +remove_after_s = 3600;')
            self.assertNotIn("n9", values)
        path.write_text(listed.replace("voters = 3;", "voters = 1;"))
        secured.must(e2e.HOLDFASTCTL, "-e", self.node.client_address, "cluster", "apply", "-f", str(path))
        self.assertEqual(reload(self.node)[0], 0)
        e2e.wait_until(lambda: "cluster apply" not in self.show(), "no difference is left")
        self.assertRegex(self.show(), r"(?s)partitions = \(\n +{.* voters = 1;\s+heal_after_s = 5;\s+remove_after_s = 0;")

    def test_systemd_hears_of_the_beginning_and_the_end_also_after_a_mistake(self):
        self.make()
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(f"{self.cluster.directory}/notify")
            systemd.settimeout(e2e.LIMIT_S)
            with unittest.mock.patch.dict(os.environ, NOTIFY_SOCKET=systemd.getsockname()):
                self.node.start()
            notes = (note for note in iter(lambda: systemd.recv(4096).decode(), None) if not note.startswith("STATUS="))
            self.assertEqual(next(notes), "READY=1")
            for text in ("", "mistake"):
                self.node.write_config(extra=text)
                self.node.signal(signal.SIGHUP)
                self.assertRegex(next(notes), r"^RELOADING=1\nMONOTONIC_USEC=\d+$")
                self.assertEqual(next(notes), "READY=1")


if __name__ == "__main__":
    e2e.main()
