# SPDX-License-Identifier: Apache-2.0
"""
An API server knows only the store on its own node, as under kubeadm. That node leads, and then its disk becomes slow.

The test prints the latencies. Its checks do not depend on speed: in the last phase no sync ends, so a request that waits for one fails.
"""
import contextlib
import http.client
import json
import os
import time
import unittest

from harness import cluster as e2e, isolation, rpc, secured, weather
from control_plane import ControlPlane

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
OBJECTS = 200  # in each phase


@isolation.required
class SlowDisk(unittest.TestCase):
    def setUp(self):
        self.plane = ControlPlane()
        self.addCleanup(self.plane.close)
        self.first = self.plane.hosts[0]
        self.syncs = [weather.Syncs(host.root / "syncs") for host in self.plane.hosts]
        for host, syncs in zip(self.plane.hosts, self.syncs):
            host.store_command = [*syncs.words, "holdfast-etcd"]
        self.plane.start()
        self.stores = [self.enterContext(rpc.Client(
            host.local("127.0.0.1:2379"), credentials=secured.Files(f"{host.etc}/pki/etcd", "healthcheck-client").credentials()))
            for host in self.plane.hosts]
        self.port = e2e.free_port()
        proxy = self.enterContext(e2e.start_process(self.plane.kubectl("proxy", f"--port={self.port}")))
        self.addCleanup(proxy.kill)
        e2e.wait_until(lambda: e2e.http_get(f"127.0.0.1:{self.port}", "/api/v1/namespaces/default")[0] == 200, "the namespace exists")

    def connect(self):
        return self.enterContext(contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=e2e.LIMIT_S)))

    def first_leads(self):
        status = self.stores[0].status()
        return status.leader == status.header.member_id

    def give_first_the_lead(self):
        types = rpc.proto("rpc")
        request = types.MoveLeaderRequest(targetID=self.stores[0].status().header.member_id)
        leader, = (store for store in self.stores if (status := store.status()).leader == status.header.member_id)
        leader.call("/etcdserverpb.Maintenance/MoveLeader", request, types.MoveLeaderResponse)
        e2e.wait_until(self.first_leads, "cp1 leads")

    def phase(self, name, events):
        """Creates objects one after another. Each must be the next event of the watch, and a read must find it."""
        connection, took = self.connect(), {"create": [], "event": [], "get": []}

        def call(method, path, body=None):
            connection.request(method, CONFIG_MAPS + path, body and json.dumps(body), {"Content-Type": "application/json"})
            answer = json.load(connection.getresponse())
            self.assertEqual(answer["kind"], "ConfigMap", answer)
            return answer

        for number in range(OBJECTS):
            began = time.monotonic()
            created = call("POST", "", {"metadata": {"name": f"{name}-{number}", "labels": {"test": "disk"}}, "data": {"k": "v" * 1024}})
            took["create"].append(time.monotonic() - began)
            self.assertEqual(json.loads(events.readline()), {"type": "ADDED", "object": created})
            took["event"].append(time.monotonic() - began)
            began = time.monotonic()
            self.assertEqual(call("GET", f"/{name}-{number}"), created)
            took["get"].append(time.monotonic() - began)
        for kind, seconds in took.items():
            shown = (f"p{percent} {sorted(seconds)[OBJECTS * percent // 100] * 1000:.1f} ms" for percent in (50, 90, 99))
            e2e.say(f"{name}, {kind}: {', '.join(shown)}")

    def test_the_api_server_keeps_its_latency_and_its_watch(self):
        self.give_first_the_lead()
        watch = self.connect()
        watch.request("GET", CONFIG_MAPS + "?watch=true&labelSelector=test%3Ddisk")
        events = watch.getresponse()
        self.phase("calm", events)

        self.syncs[0].take(300)
        self.phase("onset", events)
        e2e.wait_until(lambda: not self.first_leads(), "cp1 gives up the lead")
        self.phase("slow", events)

        self.syncs[0].take(weather.BLOCKED_MS)
        self.phase("blocked", events)


if __name__ == "__main__":
    os.environ.update(PATH=os.pathsep.join([e2e.BIN, os.environ["PROGRAMS"], os.environ["PATH"]]), no_proxy="*")
    e2e.main()
