# SPDX-License-Identifier: Apache-2.0
"""A running node whose machine gets another address serves clients and other nodes there, although it listens on one address only."""
import pathlib
import socket
import unittest

from harness import clones, cluster as e2e, machines, netns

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
            pathlib.Path(machine.config_path).write_text('cluster = "prod"; insecure = true; ' + text.replace("OWN", machine.name))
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
        self.start_in_a_pool()
        self.move(self.a, "10.77.2.11")
        self.serves(self.a)
        e2e.wait_until(lambda: "peer=10.77.2.11:2380 client=10.77.2.11:2379" in self.b.must("holdfastctl", "member", "list"),
                       "the members know the new address", every_s=0.2)

    def start_in_a_pool(self):
        self.network.pool = ["a", "b", "c"]
        self.network.names_follow()
        self.start(f'discovery_dns = "{netns.POOL}"; expect = 3; raft = {{ election_timeout_ms = 500; heartbeat_ms = 50; }};')

    def test_a_copy_in_discovery_does_not_make_up_a_quorum(self):
        """c may be a clone. With its vote, a would acknowledge a write that b and the real c never hear of."""
        self.start_in_a_pool()
        for machine in self.site:
            machine.terminate()
        self.network.pool = ["a", "c"]
        self.move(self.c, "10.77.2.13")
        self.a.start()
        self.c.start()
        clones.see_waiting(self.c, [self.a])
        self.assertNotEqual(self.a.run("holdfastctl", "put", "k", "v")[0], 0)
        self.assertNotIn("member has moved", self.a.log_text())
        self.network.pool = ["a", "b", "c"]
        self.network.names_follow()
        self.b.start()
        self.serves(self.c)

    def test_a_copy_waits_while_discovery_names_the_old_address(self):
        self.start_in_a_pool()
        self.c.kill9()
        self.network.hosts["old"] = self.network.hosts["c"]
        self.network.pool.append("old")
        self.move(self.c, "10.77.2.13")
        self.c.start()
        clones.see_waiting(self.c, [self.a, self.b])
        for machine in (self.a, self.b):
            machine.wait_log("remote=10.77.2.13:2380")  # discovery has found it
        self.assertNotEqual(self.c.run("holdfastctl", "put", "k", "v")[0], 0)
        self.network.pool.remove("old")
        self.network.names_follow()
        self.serves(self.c)

    def test_a_node_that_only_joins_waits_for_member_update(self):
        for machine in self.site:
            finds = "bootstrap = true;" if machine is self.a else 'join = "a:2380, b:2380, c:2380";'
            pathlib.Path(machine.config_path).write_text('cluster = "prod"; insecure = true; ' + finds)
        self.site.start()
        self.c.kill9()
        self.move(self.c, "10.77.2.13")
        self.c.start()
        clones.see_waiting(self.c, [self.a, self.b])
        e2e.wait_until(lambda: self.a.must("holdfastctl", "member", "update", "c", "--peer-urls=http://10.77.2.13:2380"), "the update")
        self.serves(self.c)


if __name__ == "__main__":
    e2e.main()
