# SPDX-License-Identifier: Apache-2.0
"""A running node whose machine gets another address serves clients and other nodes there, although it listens on one address only."""
import pathlib
import socket
import unittest

import cluster as e2e
import machines
import netns

METRICS_PORT = 2381


def accepts(address, port):
    try:
        socket.create_connection((address, port), 1).close()
        return True
    except OSError:
        return False


@unittest.skipIf(netns.why_not(), netns.why_not())
class NewAddress(unittest.TestCase):
    def setUp(self):
        self.site = machines.Site(["a", "b", "c"])
        self.addCleanup(self.site.close)
        self.network = self.site.network
        self.a, self.b, self.c = self.site

    def start(self, text):
        for machine in self.site:
            pathlib.Path(machine.config_path).write_text('cluster = "prod"; ' + text.replace("OWN", machine.name))
        self.site.start()

    def move(self, machine, address):
        self.network.move(machine.name, address)
        self.network.names_follow()

    def serves(self, machine):
        e2e.wait_until(lambda: self.site.desk.must("holdfastctl", "-e", f"{machine.name}:2379", "--timeout=2s", "put", "k", "v"),
                       f"{machine.name} serves at its name", every_s=0.2)
        e2e.wait_until(lambda: accepts(self.network.hosts[machine.name], netns.PEER_PORT), "the peer port has moved")

    def starts(self, machine):
        return machine.log_text().count(" starting ")

    def test_ports_follow_their_name(self):
        self.start(f'members = ("a", "b", "c"); listen_metrics = "OWN:{METRICS_PORT}";')
        self.network.move("a", "10.77.2.11")
        self.a.wait_log("an address that this machine has lost")
        # b keeps its old address too, and only its name moves.
        before, self.network.hosts["b"] = self.network.hosts["b"], "10.77.2.12"
        self.b.must("ip", "addr", "add", "10.77.2.12/16", "dev", "eth0")
        self.move(self.c, "10.77.2.13")
        for machine in self.site:
            self.serves(machine)
            e2e.wait_until(lambda: accepts(self.network.hosts[machine.name], METRICS_PORT), "the metrics port has moved")
            self.assertEqual(self.starts(machine), 1)
        self.assertFalse(accepts(before, netns.CLIENT_PORT))
        self.site.check_logs()
        self.site.stop()

    def test_a_node_whose_name_means_loopback_on_its_machine(self):
        self.a.name_itself_as_debian_does()
        self.start('members = ("a", "b", "c");')
        self.move(self.a, "10.77.2.11")
        self.serves(self.a)
        self.assertEqual([self.starts(machine) for machine in self.site], [2, 1, 1])

    def test_a_node_without_members(self):
        self.network.pool = ["a", "b", "c"]
        self.network.names_follow()
        self.start(f'discovery_dns = "{netns.POOL}"; expect = 3; raft = {{ election_timeout_ms = 500; heartbeat_ms = 50; }};')
        self.move(self.a, "10.77.2.11")
        self.serves(self.a)
        e2e.wait_until(lambda: "peer=10.77.2.11:2380 client=10.77.2.11:2379" in self.b.must("holdfastctl", "member", "list"),
                       "the members know the new address", every_s=0.2)


if __name__ == "__main__":
    e2e.main()
