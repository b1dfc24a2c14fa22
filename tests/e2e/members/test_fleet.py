# SPDX-License-Identifier: Apache-2.0
"""
An autoscaling group in network namespaces, with a real name server and the one bundle of `config new --dns`. No operator acts.
HOLDFAST_LONG=1 replaces 100 machines, so that dead ones fill the list of members.
"""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
import unittest

from harness import acknowledged, cluster as e2e, machines, netns, rpc, secured

LONG = bool(os.environ.get("HOLDFAST_LONG"))
ZONES = ("east", "west", "north")
QUICK = f"""partitions = ({{ name = "a"; to = "b"; replicas = 3; }}, {{ name = "b"; from = "b"; to = "c"; replicas = 3; }},
              {{ name = "c"; from = "c"; replicas = 3; }});
raft = {{ election_timeout_ms = 500; heartbeat_ms = 50; }};
membership = {{ heal_after_s = 2; {"" if LONG else "remove_after_s = 4;"} }};"""


@unittest.skipIf(netns.why_not(), netns.why_not())
class Group(unittest.TestCase):
    def setUp(self):
        self.site = machines.Site([])
        self.addCleanup(self.site.close)
        self.network, self.desk = self.site.network, self.site.desk
        self.desk.must("holdfastctl", "config", "new", "--cluster", "prod", "--dns", netns.POOL, "--partitions")
        path = pathlib.Path(self.site.directory, "prod/holdfast.conf")
        path.write_text(re.sub("(?m)^partitions = .*$", QUICK, path.read_text()))
        self.desk.must("holdfastctl", "config", "bundle", "prod")
        self.bundle = path.with_name("node.sh").read_text()
        self.root = secured.Files(f"{self.site.directory}/prod/certs/clients/root", "client")
        self.context = self.root.context()
        self.context.check_hostname = False
        self.writers = []

    def install(self, zone=""):
        machine = self.site.add(f"vm{len(self.site.machines) + 1}")
        machine.zone = zone
        machine.environment = [f"HOLDFAST_ZONE={zone}"]
        machine.must("sh", input_text=self.bundle)
        return machine

    def launch(self, zone):
        machine = self.install(zone)
        machine.obey_systemctl()
        self.publish()
        return machine

    def publish(self):
        self.network.pool = list(self.site.nodes)
        self.network.names_follow()
        for writer in self.writers:
            writer.route.addresses = [machine.client_address for machine in self.site]

    def destroy(self, machine):
        machine.kill9()
        self.site.check_logs()
        del self.site.nodes[machine.name]
        self.publish()
        self.network.remove_host(machine.name)
        shutil.rmtree(machine.root)

    def get(self, machine, path):
        return e2e.http_get(machine.client_address, path, tls=self.context)[:2]

    def settle(self, machine):
        def settled():
            status, text = self.get(machine, "/readyz/settled")
            assert status == 200, text
            return True
        e2e.wait_until(settled, f"{machine.name} says that the cluster has settled", every_s=0.1)

    def connect(self, address):
        return rpc.Client(address, 3, self.root.credentials(), netns.POOL)

    def status(self):
        return json.loads(self.desk.must("holdfastctl", "-o", "json", "cluster", "status"))

    def start_six_under_load(self):
        for machine in [self.launch(zone) for zone in 2 * ZONES]:
            self.settle(machine)
        self.desk.must("sh", "prod/operator.sh")
        self.writers = [acknowledged.Writer(self.site, i, prefixes, connect=self.connect)
                        for i, prefixes in enumerate((["a/"], ["b/"], ["c/"], ["a/", "c/"]))]
        for writer in self.writers:
            writer.start()
            self.addCleanup(writer.end)

    def check_writes(self):
        for writer in self.writers:
            writer.wait_for_more()
            writer.end()
        with self.connect(next(iter(self.site)).client_address) as client:
            client.timeout_s = e2e.LIMIT_S
            for writer in self.writers:
                writer.check(client)
        self.site.check_logs()
        e2e.say(f"    {sum(len(w.acknowledged) for w in self.writers)} writes were acknowledged, and none is lost; "
                f"longest pause {max(w.longest_gap_s() for w in self.writers):.1f} s")

    def test_machines_are_replaced_under_load(self):
        self.start_six_under_load()
        count, began = 100 if LONG else 6, time.monotonic()
        for i in range(count):
            oldest = next(iter(self.site))
            fresh = self.launch(oldest.zone)
            self.settle(fresh)
            if i % 5 == 1:  # only some have a termination hook
                oldest.must("holdfastctl", "cluster", "leave")
            self.destroy(oldest)
            self.settle(fresh)
        e2e.say(f"    {count} machines were replaced in {time.monotonic() - began:.0f} s")
        self.check_writes()
        e2e.wait_until(lambda: len(self.status()["members"]) in ((63, 64) if LONG else (6,)), "the dead have gone")

    def test_each_zone_is_cut_off_in_turn(self):
        self.start_six_under_load()
        for zone in ZONES:
            watcher = next(machine for machine in self.site if machine.zone != zone)

            def survived():
                return dict(re.findall(r'(?m)^holdfast_zone_loss_survived{zone="(\w+)"} (\d)', self.get(watcher, "/metrics")[1]))
            e2e.wait_until(lambda: survived() == dict.fromkeys(ZONES, "1"), "the loss of each zone is survived", every_s=0.1)
            for plugged in (False, True):
                for machine in self.site:
                    if machine.zone == zone:
                        self.network.plug(machine.name, plugged)
                if not plugged:
                    e2e.wait_until(lambda: "0" in survived().values(), "the metric tells that no other zone may fail", every_s=0.1)
                    self.settle(watcher)  # the other two zones have all votes now
                for writer in self.writers:
                    writer.wait_for_more()
        e2e.wait_until(lambda: [z["loss_survived"] for z in self.status()["zones"]] == [True] * 3, "the votes have spread again")
        self.check_writes()

    def test_machines_restart_at_new_addresses(self):
        fleet = [self.launch(zone) for zone in ZONES]
        for machine in fleet:
            self.settle(machine)
        self.desk.must("sh", "prod/operator.sh")
        console = ("-H", f"Origin: https://{netns.POOL}:2379", *self.root.options)
        self.desk.must("curl", "-fsS", *console, "-d", "{}", f"https://{netns.POOL}:2379/v3/maintenance/status")
        for turn, moving in enumerate(([fleet[0]], [fleet[1]], fleet)):
            for machine in moving:
                machine.kill9()
            for machine in moving:
                self.network.move(machine.name, f"10.77.{3 + turn}.{machine.name[2:]}")
                machine.start()
            self.publish()
            for machine in fleet:
                self.settle(machine)
            peers = [f"{self.network.hosts[machine.name]}:{netns.PEER_PORT}" for machine in fleet]
            e2e.wait_until(lambda: [member["peer"] for member in self.status()["members"]] == peers, "the addresses are stored")

    def answer(self, machine, named):
        """The machine has a name server of its own, which names these machines."""
        path = machine.root / "names"
        path.write_text("".join(f"{self.network.hosts[other.name]} {netns.POOL}\n" for other in named))
        if machine.name in self.servers:
            self.servers[machine.name].send_signal(signal.SIGHUP)
            return
        (machine.root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        server = e2e.start_process(["nsenter", f"--net=/run/netns/{self.network.namespace(machine.name)}",
                                    *netns.name_server(str(path), "127.0.0.1")], stderr=subprocess.DEVNULL)
        self.servers[machine.name] = server
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)

    def differing_answers(self, count):
        self.servers = {}
        fleet = [self.install() for _ in range(count)]
        for i, machine in enumerate(fleet):  # each sees itself and the next two, but the first sees one less
            self.answer(machine, (fleet + fleet)[i:i + (3 if i > 0 else 2)])
            machine.obey_systemctl()
        for machine in fleet[1:]:
            machine.wait_log("all nodes that DNS names must be empty, be connected, and have the same answer")
        fleet[0].wait_log("DNS names fewer nodes than expect says")
        self.assertEqual([m.name for m in fleet if "creating the cluster" in m.log_text()], [])
        for machine in fleet:  # two sets that overlap in one machine, which has the answer of the first
            self.answer(machine, fleet[:3] if machine in fleet[:3] else (fleet + fleet)[2:max(count, 5)])
        for machine in fleet:
            self.settle(machine)
        self.assertEqual([m.name for m in fleet if "creating the cluster" in m.log_text()], ["vm1"])
        ids = set()
        for machine in fleet:
            with self.connect(machine.client_address) as client:
                ids.add(client.put("k", "v").header.cluster_id)
        self.assertEqual(len(ids), 1)

    def test_three_with_differing_answers(self):
        self.differing_answers(3)

    def test_four_with_differing_answers(self):
        self.differing_answers(4)

    def test_seven_with_differing_answers(self):
        self.differing_answers(7)


if __name__ == "__main__":
    e2e.main()
