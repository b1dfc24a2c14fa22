# SPDX-License-Identifier: Apache-2.0
"""Nodes with default settings in control groups of 256 MiB: what fits is served, and no flood gets a node killed."""
import contextlib
import json
import pathlib
import re
import resource
import struct
import subprocess
import unittest

from harness import cluster as e2e, control_groups, groups, rpc, secured
from harness.flood import (DATA, END_HEADERS, END_STREAM, FIRST_WINDOW, HEADERS, PREFACE, SETTINGS, WINDOW_MAX, WINDOW_UPDATE, h2_frame,
                           h2_header)

MEMORY_MIB, MIB = 256, 1 << 20
KEYS = 64
RANGE = {"key": b"bench/", "range_end": b"bench0"}
PARTITIONS = groups.listed([f"bench/{KEYS * i // 8:010d}" for i in range(1, 8)])


def requests(path, message, count, flags):
    """A connection's first bytes, with wide-open windows."""
    body = struct.pack(">BI", 0, message.ByteSize()) + message.SerializeToString()
    return b"".join([PREFACE, h2_frame(SETTINGS, 0, 0, struct.pack(">HI", 4, WINDOW_MAX)),
                     h2_frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_MAX - FIRST_WINDOW)),
                     *(h2_frame(HEADERS, END_HEADERS, stream, h2_header(path)) + h2_frame(DATA, flags, stream, body)
                       for stream in range(1, 2 * count, 2))])


class Small(unittest.TestCase):
    def prepare(self, count, extra=""):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        stack = self.enterContext(contextlib.ExitStack())
        try:
            machines = [control_groups.Limits(stack, memory_mib=MEMORY_MIB) for _ in range(count)]
        except OSError as why:
            self.skipTest(f"no control group can be created here: {why}")
        self.cluster = secured.Cluster(count, election_timeout_ms=1000, heartbeat_ms=100, extra=extra)
        self.addCleanup(self.cluster.close)
        for node, machine in zip(self.cluster, machines):
            node.launcher = machine.words
        self.node, self.context = self.cluster["n1"], self.cluster.root.context()

    def connect(self, stack, count, first_bytes=b""):
        """The connections never read. The node may close them."""
        for _ in range(count):
            with contextlib.suppress(OSError):
                stack.enter_context(secured.connect(self.node.client_address, self.context)).sendall(first_bytes)

    def puts(self, value_bytes, keys, streams, *more, endpoints=None):
        words = ["-e", endpoints or self.cluster.endpoints, *self.cluster.root.options, "-o", "json", "--timeout", "50s", "bench", "put",
                 "--value-size", value_bytes, "--key-count", keys, "--connections", 6, "--streams", streams, *more]
        return e2e.start_process([e2e.HOLDFASTCTL, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def check_alive(self, after):
        self.assertEqual([node.name for node in self.cluster if not node.alive()], [], f"killed by {after}")
        peaks = [int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{node.pid}/status").read_text())[1]) >> 10 for node in self.cluster]
        e2e.say(f"peak MiB after {after}: {peaks}")
        return peaks

    def survive(self):
        types = rpc.proto("rpc")
        watches = b"/etcdserverpb.Watch/Watch", types.WatchRequest(create_request=RANGE)
        lists = b"/etcdserverpb.KV/Range", types.RangeRequest(**RANGE)
        with contextlib.ExitStack() as stack:
            self.assertEqual(json.loads(self.puts(MIB, KEYS, 4, "--requests", 2 * KEYS).communicate()[0])["failed"], 0)
            for _ in range(1000):
                connection = stack.enter_context(secured.connect(self.node.client_address, self.context))
                self.assertEqual(secured.get(connection, "/version")[0], 200)
            self.check_alive("a workload that fits")
            loads = [self.puts(MIB, KEYS, 100, "--duration", "12s"), self.puts(100, 10**6, 1000, "--duration", "12s", "--first-key", KEYS)]
            self.connect(stack, 50, requests(*watches, 40, 0))
            self.connect(stack, 50, requests(*lists, 20, END_STREAM))
            self.connect(stack, 4000, requests(*watches, 1, 0))
            for load in loads:
                load.communicate()
            self.check_alive("all floods at once")
            self.connect(stack, 3000, requests(*watches, 1, 0))
            self.puts(MIB, KEYS, 100, "--duration", "4s").communicate()
            self.check_alive("puts to thousands of slow watchers")
        e2e.wait_until(lambda: self.node.client.put("after", bytes(MIB)), "the node accepts large puts again")
        self.assertIn("memory is low", self.node.log_text())
        self.cluster.check_logs()

    def test_floods(self):
        self.prepare(3)
        self.cluster.start()
        self.survive()

    def test_floods_with_partitions(self):
        self.prepare(3, PARTITIONS)
        self.cluster.start()
        self.survive()

    def test_connections_leave_room_for_idle_replicas(self):
        """The node cannot reject writes that come through other nodes."""
        self.prepare(3, PARTITIONS)
        self.cluster.start()
        for node in self.cluster:
            groups.at_rest(node)
        watch = requests(b"/etcdserverpb.Watch/Watch", rpc.proto("rpc").WatchRequest(create_request=RANGE), 1, 0)
        others = ",".join(node.client_address for node in self.cluster if node is not self.node)
        with contextlib.ExitStack() as stack:
            self.connect(stack, 4000, watch)
            self.node.wait_log("connections are refused")
            self.assertEqual(json.loads(self.puts(MIB, KEYS, 4, "--requests", 4 * KEYS, endpoints=others).communicate()[0])["failed"], 0)
            self.assertLess(self.check_alive("puts beside all the connections that fit")[0], MEMORY_MIB * 0.9)

    def test_settings_win_and_get_a_warning(self):
        self.prepare(1, f"kv = {{ cache_bytes_max = {1024 * MIB}; }};")
        words = [*self.node.launcher, e2e.HOLDFASTD]
        printed = secured.must(*words, "-c", self.node.config_path, "--print-config")
        self.assertIn(f" cache_bytes_max = {1024 * MIB}", printed)
        self.assertIn(f" bytes_in_flight_max = {MEMORY_MIB * MIB // 2}", printed)
        warning = 'settings do not fit in memory settings="kv.cache_bytes_max"'
        self.assertIn(warning, e2e.run([*words, "--check-config", self.node.config_path])[2])
        self.cluster.start()
        self.node.wait_log(warning)
        secured.must(e2e.HOLDFASTD, "--reload", str(self.node.pid))
        self.node.wait_log("configuration reloaded")
        self.assertNotIn("need a restart", self.node.log_text())


if __name__ == "__main__":
    e2e.main()
