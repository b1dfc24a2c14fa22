# SPDX-License-Identifier: Apache-2.0
"""
conditions.py: causes each condition that `holdfastctl doctor` or an alert reports, on real nodes, and ends it again.
test_doctor.py runs these tests with doctor, and tests/apps/test_prometheus.py with Prometheus too.

`see` waits for exactly the named findings, so it also shows that one cause gives one finding. Each test ends with none.
"""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import sqlite3
import unittest
from collections.abc import Callable, Iterable
from typing import Any

from harness import disks  # before gRPC starts threads

from harness import archive, clones, cluster as e2e, damage, exposures, groups, isolation, odd_machine, released, rpc, secured
from harness import threads, users

MIB, DAY_S = 1 << 20, 86400
SLOW_SYNC_MS = 500  # far more than a node attributes to a busy CPU
SHORT_LOG = f"log_keep_bytes = {MIB}; cache_bytes_max = 0;"
SLOW_SNAPSHOTS = "snapshot_bytes_per_second = 1000;"
CODES = {"NOTE": 0, "WARNING": 1, "CRITICAL": 2}


def caused() -> set[str]:
    """The findings that these tests wait for."""
    return set(re.findall(r'self\.see\("(\w+)"', pathlib.Path(__file__).read_text(encoding="utf-8")))


def alerts() -> dict[str, str]:
    """The name of each alert, with that of its finding: HoldfastNoLeader has no_leader."""
    names = re.findall(r"- alert: (\w+)", pathlib.Path(e2e.ROOT, "etc/monitoring/alerts.yml").read_text(encoding="utf-8"))
    return {name: "_".join(re.findall("[A-Z][a-z]*", name)[1:]).lower() for name in names}


def edit(node: e2e.Node, old: str, new: str) -> None:
    path = pathlib.Path(node.config_path)
    text = path.read_text(encoding="utf-8")
    assert old in text, text
    path.write_text(text.replace(old, new), encoding="utf-8")


def hide_client_addresses(cluster: e2e.Cluster) -> None:
    """The members announce addresses at which no client reaches them, as behind a load balancer or a tunnel."""
    announced = {member: f"127.0.0.1:{e2e.free_port()}" for member in cluster}
    for node in cluster:
        for member, address in announced.items():
            edit(node, f' client = "{member.client_address}"', f' client = "{address}"')


def reload(node: e2e.Node, extra: str = "") -> None:
    node.write_config(extra=extra)
    node.signal(signal.SIGHUP)


def restart(node: e2e.Node) -> None:
    assert node.terminate() == 0
    node.start()


def put(node: e2e.Node, key: bytes = b"k", value: bytes = b"v") -> None:
    e2e.wait_until(lambda: node.client.put(key, value, timeout_s=2), f"{node.name} takes a put")


def write_until_trimmed(nodes: list[e2e.Node], index: int, group: int = 0, prefix: bytes = b"") -> None:
    """Writes a few large values until the logs start after the index. The cluster must have SHORT_LOG."""
    def trimmed() -> bool:
        for _ in range(8):
            put(nodes[0], prefix + os.urandom(8), bytes(MIB // 2))
        for node in nodes:
            with contextlib.closing(sqlite3.connect(f"file:{node.data_dir}/raft.db?mode=ro", uri=True)) as db:
                assert db.execute("SELECT min(idx) FROM log WHERE group_id = ?", [group]).fetchone()[0] > index
        return True
    e2e.wait_until(trimmed, "the logs are trimmed", every_s=0.5)


def leave_behind(node: e2e.Node) -> None:
    """Stops the node, and writes until it needs a snapshot."""
    assert node.terminate() == 0
    others = node.cluster.running()
    put(others[0])
    write_until_trimmed(others, others[0].client.status().raftIndex + 1)


def lift_snapshot_limit(cluster: e2e.Cluster) -> None:
    for node in cluster:
        edit(node, SLOW_SNAPSHOTS, "")
        node.signal(signal.SIGHUP)


def report_backup(at: e2e.Node | users.User, **fields: Any) -> None:
    messages = rpc.proto("holdfast")
    client = at.client if isinstance(at, e2e.Node) else at
    client.call("/holdfast.v1.Cluster/ReportBackup", messages.ReportBackupRequest(**fields), messages.ReportBackupResponse)


class Examined(unittest.TestCase):
    cluster: e2e.Cluster

    def setUp(self) -> None:
        self.ignored = {"no_backups", "peers_plaintext"}
        self.options: list[str] = []

    def prepare(self, cluster: e2e.Cluster) -> e2e.Cluster:
        self.cluster = cluster
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        self.machines = {node: odd_machine.Machine(node) for node in cluster}
        return cluster

    def begin(self, count: int = 3, **more: Any) -> e2e.Cluster:
        self.prepare(e2e.Cluster(count, **more)).start()
        self.see()
        return self.cluster

    def let_pass(self, seconds: int) -> None:
        for machine in self.machines.values():
            machine.add(steady_s=seconds)

    def stay_down(self, seconds: int) -> None:
        """Stops all nodes, and starts them so much later."""
        for node, machine in self.machines.items():
            node.kill9()
            machine.add(wall_s=seconds)
        self.cluster.start()

    def run_ctl(self, *words: str) -> tuple[int, str, str]:
        return e2e.run([e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, *self.options, *words])

    def ctl(self, *words: str) -> None:
        code, out, err = self.run_ctl(*words)
        self.assertEqual(code, 0, out + err)

    def findings(self) -> dict[str, Any]:
        code, out, err = self.run_ctl("doctor", "-o", "json")
        found = json.loads(out)["findings"]
        self.assertEqual(code, max((CODES[f["severity"]] for f in found), default=0), out + err)
        return {f["name"]: f for f in found if f["name"] not in self.ignored}

    def check_alerts(self, names: set[str], node: e2e.Node | None) -> None:
        """A subclass with a Prometheus fails unless exactly the alerts of these findings fire."""

    def see(self, name: str = "", text: str = "", node: e2e.Node | None = None, severity: str = "WARNING",
            more_alerts: Iterable[str] = (), meanwhile: Callable[[], object] = lambda: None) -> None:
        """Waits until this is the only finding, or without a name until there is none. text: a pattern."""
        names = {name} - {""}

        def look() -> bool:
            meanwhile()
            found = self.findings()
            assert set(found) == names, found
            for finding in found.values():
                self.assertRegex(finding["text"], text)
                self.assertEqual((finding["node"], finding["severity"]), (node.name if node else "", severity))
            self.check_alerts(names | set(more_alerts), node)
            return True
        e2e.wait_until(look, f"the only finding is {name or 'none'}", every_s=0.1)


class Conditions(Examined):
    def tearDown(self) -> None:
        if hasattr(self, "cluster") and self.cluster.running() and not self.cluster.failed:
            self.see()

    # ---- members ----

    def test_members_hang_and_die(self) -> None:
        _, n2, n3 = self.begin(extra=groups.listed("bcdefgh"))
        n3.pause()
        self.see("member_down", "n3 is down. One more failure can stop the cluster", n3)
        n3.kill9()
        n2.kill9()
        self.see("no_leader", "n2 and n3 do not answer", severity="CRITICAL")
        n2.start()
        n3.start()

    def test_a_member_answers_only_its_peers(self) -> None:
        follower = self.begin().followers()[0]
        with threads.stalled(follower, "client"):
            self.see("member_unreachable", f"{follower.name} is connected to the cluster", follower)

    def test_a_member_does_not_serve_for_an_unknown_cause(self) -> None:
        """Another program has locked its kv.db, so it applies no more once its overlay is full."""
        follower = self.begin(extra=f"kv = {{ overlay_bytes_max = {8 * MIB}; flush_bytes_max = {MIB}; }};").followers()[0]
        leader = self.cluster.leader()
        table, = pathlib.Path(follower.data_dir).glob("group-0/kv-*.db")
        with contextlib.closing(sqlite3.connect(table, timeout=e2e.LIMIT_S)) as db:
            db.execute("BEGIN IMMEDIATE")
            for _ in range(40):
                put(leader, os.urandom(8), bytes(MIB // 2))
            self.see("member_not_serving", f"{follower.name} does not serve linearizable reads", follower)

    def test_partitions_with_one_voter(self) -> None:
        _, _, n3 = self.begin(extra=groups.listed("bc"))
        self.ignored.add("file_not_applied")
        for name in ("p1", "p2"):
            self.ctl("partition", "move", name, "--to", "n3", "--voters", "1")
        self.see("node_loss_not_survived", "partition p1 and 1 more")
        self.assertRegex(self.findings()["node_loss_not_survived"]["advice"], "^Give each partition")
        n3.kill9()
        self.see("partition_down", "partition p1 .* More partitions are down. n3 does not", severity="CRITICAL",
                 more_alerts=["member_down"])
        n3.start()
        self.cluster.wait_healthy()
        for name in ("p1", "p2"):
            self.ctl("partition", "move", name, "--to", "n1,n2,n3", "--voters", "3")

    def test_two_voters_share_a_zone(self) -> None:
        _, n2, _ = self.prepare(e2e.Cluster(3))
        for node in self.cluster:
            for member, zone in zip(self.cluster, "aac"):
                edit(node, f'name = "{member.name}";', f'name = "{member.name}"; zone = "{zone}";')
        self.cluster.start()
        self.see("zone_loss_not_survived", "^The loss of zone a would stop the cluster.$")
        edit(n2, '"n2"; zone = "a"', '"n2"; zone = "b"')
        restart(n2)

    def test_the_leader_changes_often(self) -> None:
        self.begin()
        messages = rpc.proto("rpc")

        def hand_over() -> None:
            request = messages.MoveLeaderRequest(targetID=self.cluster.followers()[0].client.status().header.member_id)
            self.cluster.leader().client.call("/etcdserverpb.Maintenance/MoveLeader", request, messages.MoveLeaderResponse)
        self.see("leader_changes_often", r"changed \d+ times", meanwhile=hand_over)
        self.let_pass(900)

    def test_a_member_is_cloned(self) -> None:
        _, n2, _ = self.begin()
        clone = clones.clone_of(self, n2)
        clone.start()
        self.see("member_cloned", "A clone of n2 connects from 127.0.0.1", n2)
        clone.kill9()
        self.see("member_cloned", "rejected it (?![01] s)", n2)  # its last connection has been judged
        self.let_pass(60)
        self.see("member_cloned", "A clone of n2", n2, "NOTE")
        self.let_pass(600)

    def test_a_member_is_restored_beside_the_cluster(self) -> None:
        _, _, n3 = self.begin()
        self.ignored.add("member_down")
        path = os.path.join(self.cluster.directory, "backup.db")
        self.ctl("snapshot", "save", path)
        n3.kill9()
        os.rename(n3.data_dir, n3.data_dir + ".aside")
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", path, "-f", n3.config_path])[0], 0)
        n3.start()
        self.see("second_cluster", "n3 belongs to another cluster", severity="CRITICAL", more_alerts=["member_down"])
        n3.kill9()
        n3.wipe()
        os.rename(n3.data_dir + ".aside", n3.data_dir)
        n3.start()
        self.ignored.remove("member_down")

    def test_maintenance(self) -> None:
        n1, *_ = self.begin(4, extra="membership = { voters = 3; };")
        self.ctl("cluster", "pause")
        self.see("autopilot_paused", "paused", severity="NOTE")
        self.ctl("cluster", "resume")
        self.ctl("cluster", "drain", "n1")
        self.see("member_drained", "n1 is drained", n1, "NOTE")
        self.ctl("cluster", "undrain", "n1")

    def test_a_member_waits_for_a_slow_snapshot(self) -> None:
        n1, n2, n3 = self.begin(raft=f"log_keep_bytes = {MIB}; cache_bytes_max = 0; snapshot_bytes_per_second = 1000;")
        self.assertEqual(n3.terminate(), 0)

        def trimmed() -> bool:
            secured.must(e2e.HOLDFASTCTL, "-e", n1.client_address, "bench", "put", "--requests", "1000", "--value-size", "2000")
            for node in (n1, n2):
                with contextlib.closing(sqlite3.connect(f"file:{node.data_dir}/raft.db?mode=ro", uri=True)) as db:
                    self.assertGreater(db.execute("SELECT min(idx) FROM log").fetchone()[0], 100)
            return True
        e2e.wait_until(trimmed, "the logs lack what n3 needs", every_s=0.5)
        n3.start()
        self.see("member_behind", r"n3 is catching up from n\d: phase snapshot, .* of .* MiB", n3)
        for node in (n1, n2):
            edit(node, "snapshot_bytes_per_second = 1000;", "")
            node.signal(signal.SIGHUP)

    def test_a_member_runs_the_previous_release(self) -> None:
        old = str(released.programs(released.V0_5) / "holdfastd")
        n1, n2, n3 = self.prepare(e2e.Cluster(3))
        new = {node: node.program for node in self.cluster}
        n1.program = n2.program = n3.program = old
        self.cluster.start()
        for node in self.cluster:
            if node is n3:
                self.see("upgrade_unfinished", "n3 runs holdfast 0.5.0", n3)
            node.program = new[node]
            restart(node)
            node.wait_healthy()
        self.see("upgrade_unfinished", "version is still 0.4", severity="NOTE")
        for node in self.cluster:
            node.write_config(extra="membership = { finish_upgrade_after_s = 0; };")
            restart(node)
            node.wait_healthy()

    # ---- machines ----

    @unittest.skipUnless(os.geteuid() == 0, "mounting a file system needs root")
    def test_a_disk_fills_and_hangs(self) -> None:
        n1, _, n3 = self.prepare(e2e.Cluster(3, extra=f"store = {{ reserve_bytes = {MIB}; low_space_bytes = {16 * MIB}; }};"))
        disk = disks.Disk(n3.data_dir)
        self.addCleanup(disk.close)
        self.cluster.start()
        self.see()
        disks.fill(n3.data_dir, leave=40 * MIB)
        self.see("disk_nearly_full", r"has only \d+ MiB free", n3)
        disks.fill(n3.data_dir, leave=8 * MIB)
        self.see("disk_full", r"n3 is degraded \(aside\) because its disk is full.* Writes continue", n3)
        disks.empty(n3.data_dir)
        self.see()
        disk.freeze()
        put(n1)
        self.see("disk_hangs", "n3 is stalled", n3, "CRITICAL")
        disk.thaw()

    @unittest.skipUnless(os.geteuid() == 0, "mounting a file system needs root")
    def test_a_disk_runs_out_of_inodes(self) -> None:
        _, _, n3 = self.prepare(e2e.Cluster(3, raft=SHORT_LOG, extra=f"store = {{ reserve_bytes = {MIB}; low_space_bytes = {MIB}; }};"))
        self.addCleanup(disks.Disk(n3.data_dir, inodes=128).close)
        self.cluster.start()
        self.see()
        disks.use_up_inodes(n3.data_dir)
        self.see("disk_out_of_inodes", "The disk of n3 is out of inodes", n3)
        n3.wait_log("disk is out of inodes")
        self.ignored.add("disk_out_of_inodes")
        leave_behind(n3)
        n3.start()
        self.see("catch_up_failing", "n3 is catching up.* last failure: the receiver is out of disk space or inodes", n3)
        self.assertRegex(self.run_ctl("status")[1], "\nwarning: n3 is catching up.* last failure")
        self.ignored.remove("disk_out_of_inodes")
        disks.free_inodes(n3.data_dir)
        n3.wait_log("disk has inodes again")

    def test_a_disk_is_slow(self) -> None:
        n1, n2, _ = self.begin()
        self.machines[n2].add(sync_ms=150)
        self.see("disk_slow", r"n2 is degraded \(aside\) because its disk takes \d+ ms", n2, meanwhile=lambda: put(n1))
        self.machines[n2].add(sync_ms=-150)
        self.let_pass(60)

    def test_a_member_stays_aside_after_its_disk_was_slow(self) -> None:
        """
        On a busy machine no constant fsync time is both long enough to step aside and too short for disk_slow. So the disk is
        very slow until n2 steps aside, and then fast.
        """
        n1, n2, _ = self.begin(election_timeout_ms=2000)

        def is_aside() -> bool:
            put(n1)
            status = self.run_ctl("cluster", "status")[1]
            return bool(re.search(r" n2 .*, aside .*\n(.*\n)+n2 is degraded \(aside\).*, because its disk", status))

        def keep_aside() -> None:
            if not is_aside():
                self.machines[n2].add(sync_ms=SLOW_SYNC_MS)
                e2e.wait_until(is_aside, "n2 steps aside", every_s=0.1)
                self.machines[n2].add(sync_ms=-SLOW_SYNC_MS)
            for _ in range(10):  # most recent fsyncs must be fast ones
                put(n1)
        self.see("member_aside", r"n2 is degraded \(aside\) because its disk takes \d+ ms", n2, meanwhile=keep_aside)

    def test_the_only_disk_is_full(self) -> None:
        (node,) = self.prepare(e2e.Cluster(1, extra=f"store = {{ low_space_bytes = {1 << 40}; }};"))
        self.ignored.add("node_loss_not_survived")
        node.start()
        self.see("disk_full", "The disk of n1 is full.* rejects writes", node, "CRITICAL")
        node.kill9()

    def test_a_reader_pins_a_file(self) -> None:
        n1, _, _ = self.begin()
        with contextlib.closing(sqlite3.connect(f"file:{damage.table_of(n1)}?mode=ro", uri=True)) as db:
            db.execute("BEGIN")
            db.execute("SELECT count(*) FROM history").fetchall()
            put(n1)
            e2e.wait_until(lambda: damage.metric(n1, 'wal_pinned_seconds{file="kv.db"}') > 0, "a checkpoint has failed")
            self.let_pass(61)
            self.see()  # the log is small
            for i in range(70):
                put(n1, b"%d" % i, bytes(MIB))
            self.see("wal_pinned", "open at n1", n1)
        self.see(meanwhile=lambda: put(n1, os.urandom(8), bytes(MIB)))

    def test_compaction_cannot_finish(self) -> None:
        n1, n2, _ = self.begin()
        with contextlib.closing(sqlite3.connect(damage.table_of(n1), isolation_level=None, timeout=60)) as db:
            db.execute("BEGIN IMMEDIATE")
            put(n2)
            self.ctl("compact", str(n2.client.status().header.revision))
            e2e.wait_until(lambda: damage.metric(n1, "compaction_backlog_revisions") > 0, "n1 has a backlog")
            self.let_pass(901)
            self.see("compaction_behind", "Compaction at n1 has been pending", n1)

    def test_a_client_opens_many_connections(self) -> None:
        n1, _, _ = self.begin()
        resource.prlimit(n1.pid, resource.RLIMIT_NOFILE, (400, 400))
        with contextlib.ExitStack() as connections:
            for _ in range(350 - len(os.listdir(f"/proc/{n1.pid}/fd"))):
                secured.get(connections.enter_context(socket.create_connection(("127.0.0.1", n1.client_port))), "/version")
            self.see("many_open_files", "of its 400 file descriptors", n1)

    def test_a_member_is_out_of_file_descriptors(self) -> None:
        _, _, n3 = self.begin()
        self.ignored.add("many_open_files")  # that alert fires only if Prometheus keeps its connection
        limits = resource.prlimit(n3.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(n3.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        self.see("connections_refused", "n3 .* is out of file descriptors", n3)
        resource.prlimit(n3.pid, resource.RLIMIT_NOFILE, limits)

    def test_a_member_reaches_its_connection_limit(self) -> None:
        _, _, n3 = self.begin(extra="client = { connections_max = 32; };")
        with contextlib.ExitStack() as connections:
            def connect() -> None:
                with contextlib.suppress(OSError):
                    for _ in range(32):
                        connections.enter_context(socket.create_connection(("127.0.0.1", n3.client_port)))
            self.see("connections_refused", "n3 .* has reached client.connections_max", n3, meanwhile=connect)

    def test_a_clock_is_wrong(self) -> None:
        n1, n2, n3 = self.begin()
        self.machines[n2].add(wall_s=-630)
        self.see("clock_differs", "n2 is 10 minutes behind the others", n2)
        for node in (n1, n3):
            self.machines[node].add(wall_s=-630)
        self.see("clock_differs", "this machine is 10 minutes ahead of the cluster", severity="NOTE")
        for machine in self.machines.values():
            machine.add(wall_s=630)

    def test_certificates(self) -> None:
        cluster = secured.Cluster(3)
        n1, _, _ = self.prepare(cluster)
        files = cluster.openssl("/CN=n1", cluster.ca)
        for node in cluster:
            cluster.configure(node, client="accept", client_certificates="accept", client_files=files if node is n1 else None)
        self.options = cluster.root.options
        cluster.start()
        self.see()
        cluster.openssl("/CN=n1", cluster.ca, days=10).copy_to(files)
        self.see("certificate_expires", "^The certificate for the client port of n1 expires in (9|10) days.$", n1)
        cluster.openssl("/CN=n1", cluster.ca, days=1).copy_to(files)
        self.see("certificate_expires", "expires in 2[34] hours", n1, "CRITICAL")
        cluster.files(n1).copy_to(files)
        self.see()
        shutil.copy(cluster.root.key, files.key)
        self.see("certificate_files_invalid", "next start may fail", n1)
        cluster.files(n1).copy_to(files)

    def test_certificates_of_clients(self) -> None:
        cluster = secured.Cluster(3)
        _, n2, _ = self.prepare(cluster)
        for node in cluster:
            cluster.configure(node, client="accept", client_certificates="accept")
        self.options = cluster.root.options
        cluster.start()
        with contextlib.ExitStack() as connections:
            def connect(name: str, days: int) -> None:
                context = cluster.openssl(f"/CN={name}", cluster.ca, days=days).context()
                secured.get(connections.enter_context(secured.connect(n2.client_address, context)), "/version")
            connect("sound", 20)
            self.see()
            connect('a"&b\\\\', 3)
            self.see("client_certificate_expires", r'^The certificate of the client "a"&b\\" at n2 expires in [23] days.$')
            name = r'holdfast_tls_client_certificate_remaining_seconds{client="a\"&b\\"}'
            self.assertLessEqual(cluster.metric(n2, name), 3 * DAY_S)
            for i in range(17):
                connect(f"app{i}", 10)
            connect("first", 1)
            self.see("client_certificate_expires", '^The certificate of the client "first" .* This also affects over 11 more.$')

    def test_peers_are_not_authenticated(self) -> None:
        cluster = secured.Cluster(1)
        (node,) = self.prepare(cluster)
        self.ignored = {"no_backups", "node_loss_not_survived"}
        self.options = cluster.root.options
        files = cluster.files(node)
        certificate = f'cert_file = "{files.cert}"; key_file = "{files.key}";'

        def start_with(peer_tls: str) -> None:
            node.close()
            cluster.configure(node, client="accept", client_certificates="accept")
            path = pathlib.Path(node.config_path)
            path.write_text(re.sub(r"peer_tls = \{.*?\}", f"peer_tls = {{ {peer_tls} }}", path.read_text(), flags=re.S))
            cluster.start()
        for peer_tls in "", f'{certificate} ca_file = "{files.ca}"; mode = "accept";':
            start_with(peer_tls)
            self.see("peers_plaintext", "n1 accepts plaintext peers", node, "NOTE")
        start_with(f"{certificate} verify = false;")
        self.see("peers_unverified", "n1 accepts peers with unverified certificates", node, "NOTE")
        start_with(f'{certificate} ca_file = "{files.ca}";')

    def test_settings(self) -> None:
        _, n2, _ = self.begin()
        reload(n2, "compaction = { keep_s = 60; };")
        self.see("settings_differ", r"nodes\. compaction.keep_s is 3600 at n1 and n3; 60 at n2\.$")
        reload(n2, 'client = { threads = 1; }; auth = { token = "simple"; }; peer_tls = { mode = "off"; };')
        self.see("restart_needed", "client.threads", n2, "NOTE")
        restart(n2)  # a key of the machine is no difference, and neither is a default that is spelled out

    def test_keys_that_the_cluster_stores(self) -> None:
        n1, n2, n3 = self.begin()
        extra = "membership = { remove_after_s = 0; heal_after_s = 90; };"
        reload(n2, extra)
        n2.wait_log('keys="membership.heal_after_s, membership.remove_after_s"')
        text = "heal_after_s: the file has 90, and the cluster has 60. membership.remove_after_s: the file has 0, and the cluster has 3600"
        self.see("file_not_applied", text, n2, "NOTE")
        restart(n2)
        n2.wait_healthy()
        self.see("file_not_applied", text, n2, "NOTE")
        self.ctl("cluster", "apply", "-f", n2.config_path)
        for node in n1, n3:  # an omitted key is no difference
            reload(node, "membership = { heal_after_s = 60; };")
        self.see("file_not_applied", "n1 differs .* the file has 60, and the cluster has 90. This also affects n3.$", severity="NOTE")
        for node in self.cluster:
            reload(node, extra)

    # ---- data ----

    def test_backups(self) -> None:
        cluster = archive.Archived(3, "verify_every_s = 0;")
        n1, _, _ = self.prepare(cluster)
        cluster.environment.update(self.machines[n1].environment)
        self.ignored = {"clock_differs", "peers_plaintext"}
        settings, cluster.extra = cluster.extra, ""
        for node in cluster:
            node.write_config()
        cluster.start()
        self.see("no_backups", "no backup service", severity="NOTE")
        n1.write_config(extra=settings)
        n1.signal(signal.SIGHUP)
        self.see("backup_stopped", "has ever run")
        cluster.start_service(n1)
        cluster.wait_archived()
        self.see()
        away = cluster.archive.rename(cluster.archive.with_name("away"))
        put(n1)
        self.see("backup_failing", "on n1 has a problem")
        away.rename(cluster.archive)
        self.see()
        cluster.stop_services()
        self.stay_down(600)
        self.see("backup_stopped", "for 1[01] minutes. The last one ran on n1")
        cluster.start_service(n1)
        self.see()
        cluster.stop_services()
        self.stay_down(3 * DAY_S)
        self.see("backup_stopped", "for 3 days")
        n1.write_config()
        n1.signal(signal.SIGHUP)
        self.ignored.add("no_backups")

    def test_backups_are_overdue(self) -> None:
        """The test plays a service that archives all changes, and does nothing else."""
        recipient = re.findall(r"age1\w+", e2e.run(["age-keygen"])[1])[0]
        n1, = self.prepare(archive.Archived(1, f'encrypt_to = "{recipient}";'))
        self.ignored = {"clock_differs", "node_loss_not_survived", "peers_plaintext"}
        self.cluster.start()
        archived = {"archived_revision": 100, "archived_ms": 1, "full_copy_ms": 1}

        def serve() -> None:
            report_backup(n1, service_id=1, report={"node": "n1", **archived})
        self.see(meanwhile=serve)
        self.stay_down(3 * 3600)
        self.see(meanwhile=serve)  # nothing has changed since the full copy
        archived.update(archived_revision=101, archived_ms=2)
        self.see(meanwhile=serve)
        self.stay_down(3 * 3600)
        self.see("backup_overdue", "last 3 hours are not in any full backup", meanwhile=serve)
        archived.update(full_copy_ms=2)
        self.see(meanwhile=serve)

        self.stay_down(2 * DAY_S)
        self.see("backup_unverified", "in the last 2 days", meanwhile=serve)
        self.assertIn("--identity-file FILE", self.findings()["backup_unverified"]["advice"])
        report_backup(n1, verification=True, report={"verified_ms": 1})
        self.see(meanwhile=serve)
        report_backup(n1, verification=True, report={"verified_ms": 0})
        self.see("backup_unverified", "restore of the archive failed", meanwhile=serve)
        report_backup(n1, verification=True, report={"verified_ms": 1})

    def test_idle_backup_services(self) -> None:
        auth = "auth = { bcrypt_cost = 4; metrics = false; };"
        n1, n2, n3 = self.prepare(archive.Archived(3, 'user = "saver"; password_file = "/none";', extra=auth))
        self.ignored = {"leader_changes_often", "peers_plaintext"}
        self.cluster.start()
        roots = {node: self.enterContext(users.User(node.client_address)) for node in self.cluster}

        def serve() -> None:
            report_backup(roots[n1], service_id=1, report={"node": "n1", "archived_revision": 100, "full_copy_ms": 1})
        report_backup(n2, idle=True, report={"problem": "no such bucket"})
        self.see("backup_idle_failing", "^The backup service on n2 cannot take over: no such bucket.$", n2, meanwhile=serve)
        report_backup(n2, idle=True)
        self.see(meanwhile=serve)
        report_backup(n1, idle=True, report={"problem": "it has become the active one since"})
        self.see(meanwhile=serve)

        report_backup(n2, idle=True, report={"problem": "it is stopped after this call"})
        self.see("backup_idle_failing", "stopped after this call", n2, meanwhile=serve)  # the node answers before it notes the time
        self.let_pass(310)
        self.see("backup_idle_missing", "has not heard from a backup service for 5 minutes", severity="NOTE", meanwhile=serve)
        for node in (n2, n3):
            report_backup(node, idle=True)

        roots[n1].enable()
        self.options = ["--user", "root:" + users.password("root")]
        roots[n3].log_in("root")
        self.assertEqual(users.refusal(report_backup, n3, idle=True), users.NO_USER)
        self.see("backup_idle_failing", "on n3 .* the role holdfast-backup", n3, meanwhile=serve)
        self.assertIsNotNone(users.refusal(roots[n3].log_in, "saver"))
        self.see("backup_idle_failing", "on n3 .* the log-in of backup.user", n3, meanwhile=serve)
        report_backup(roots[n3], idle=True)

    def test_a_replica_is_damaged_and_repaired(self) -> None:
        _, n2, _ = self.begin()
        put(n2, value=b"a value that gets damaged")
        damage.flip(damage.stop(n2), b"a value that gets damaged")
        n2.write_config(extra="store = { repairs_per_day = 0; };")
        n2.start()
        self.see("replica_damaged", "group 0 at n2 is damaged, and cannot be repaired", n2, "CRITICAL")
        n2.write_config()
        restart(n2)
        self.see("replica_repaired", "n2 replaced a corrupt", n2)
        self.let_pass(DAY_S)

    def test_scans_are_off(self) -> None:
        n1, _, _ = self.begin()
        damage.wait_scanned(n1)
        reload(n1, "store = { scan_bytes_per_second = 0; };")
        n1.wait_log("configuration changed")
        self.let_pass(8 * DAY_S)
        self.see("damage_not_checked", "not been scrubbed for 8 days", n1)
        self.ctl("check")

    def test_a_key_is_rewritten_through_all_nodes(self) -> None:
        for node in self.begin():
            for _ in range(10):  # no node alone reaches the limit
                put(node, b"hot\x1b[2J\xff\0", bytes(MIB))
        self.see("history_grows_fast", re.escape(r'"hot\x1b[2J\xff\x00" grows by'))
        self.let_pass(400)

    @isolation.required
    def test_ports_are_open_to_other_machines(self) -> None:
        n1, _, _ = self.begin(extra="insecure = true; auth = { bcrypt_cost = 4; metrics = false; };")
        exposures.listen_everywhere(n1, peers=False)
        restart(n1)
        self.see("clients_open", "can read and delete all keys", n1)
        for words in ("user add root:secret", "auth enable"):
            self.ctl(*words.split())
        self.options = ["--user", "root:secret"]
        exposures.listen_everywhere(n1)
        restart(n1)
        self.see("peers_open", "can act as a member", n1)
        n1.write_config()
        restart(n1)

    def test_a_user_without_rights(self) -> None:
        self.begin(extra="auth = { bcrypt_cost = 4; metrics = false; };")
        for name in ("root", "monitor"):
            self.ctl("user", "add", name, "--new-user-password", "secret")
        self.see("permissions_not_enforced", "authentication is off")
        self.ctl("auth", "enable")
        self.assertEqual(self.run_ctl("doctor")[0], 3)
        self.options = ["--user", "monitor:secret"]
        self.see("not_checked", "fast-growing key history", severity="NOTE")
        self.options = ["--user", "root:secret"]

    def test_a_healthy_cluster_under_load_raises_nothing(self) -> None:
        self.begin(extra=groups.listed(["bench/0000030000", "bench/0000060000"]), election_timeout_ms=3000, heartbeat_ms=100)
        self.options = ["--timeout", "50s"]
        load = e2e.start_process([e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, "bench", "put", "--duration", "12s", "--rate", "2000"])
        self.addCleanup(load.wait)
        self.addCleanup(load.kill)
        while True:
            self.assertEqual(self.findings(), {})
            self.check_alerts(set(), None)
            if load.poll() is not None:
                break
        self.assertEqual(load.returncode, 0)
