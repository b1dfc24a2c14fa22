# SPDX-License-Identifier: Apache-2.0
"""One client floods a node with lists and puts over 1,000 connections. Another one keeps its lease, and none of its calls is refused."""
import collections
import concurrent.futures
import json
import re
import statistics
import subprocess
import sys
import threading
import time

import cluster as e2e
import flood
import groups
import web
from rpc import grpc
from test_fairness import OTHER_ADDRESS, Shared

TTL_S = 12  # about two request timeouts. On a busy machine a call may take one, which must not end the lease


class Flood(Shared):
    """The nodes have their default limits."""

    def survive(self, source, calls, value_bytes):
        for first in range(0, 4000, 100):
            self.greedy.ask("KV", "Txn", success=[{"request_put": {"key": b"flood/list/%d" % i, "value": bytes(200)}}
                                                  for i in range(first, first + 100)])
        lease = self.polite.ask("Lease", "LeaseGrant", TTL=TTL_S).ID
        self.polite.put("polite/lock", "held", lease=lease)
        words = (self.node.client_port, source, self.greedy.token, 1000, calls, value_bytes)
        flooder = self.enterContext(e2e.start_process([sys.executable, flood.__file__, *map(str, words)], stdin=subprocess.PIPE))
        self.seconds, end, renewals = collections.defaultdict(list), None, []
        self.timed_out = set()
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            over = threading.Event()

            def keep_alive():  # as etcd's clients do, it does not wait for the last answer
                while not over.wait(TTL_S / 5):
                    renewals.append(pool.submit(self.renew, lease))

            pool.submit(keep_alive)
            try:
                while end is None or time.monotonic() < end:
                    revision = self.timed("put", self.polite.put, "polite/key", "v").header.revision
                    key, lock = self.timed("list", self.polite.prefix, "polite/").kvs
                    if self.polite.put in self.timed_out:  # that put may be applied after a later one
                        revision = max(revision, key.mod_revision)
                    self.assertEqual((key.mod_revision, lock.value), (revision, b"held"))
                    self.assertIsNone(flooder.poll())
                    if end is None and self.refused() > 0:
                        end = time.monotonic() + 2 * TTL_S
                        self.seconds.clear()
                self.see_the_flood(source)
            finally:
                over.set()
        self.assertEqual({renewal.result() for renewal in renewals}, {(TTL_S, TTL_S)})
        for what, seconds in self.seconds.items():
            e2e.say(f"{what}: {len(seconds)} calls, median {statistics.median(seconds):.2f} s, longest {max(seconds):.2f} s")

    def patiently(self, call, *words):
        """On a busy machine a call may time out. That is no refusal, so it gets a second try."""
        try:
            return call(*words)
        except (grpc.RpcError, AssertionError) as error:
            if "request timed out" not in str(error):
                raise
        e2e.say(f"{call.__name__} has timed out once")
        self.timed_out.add(call)
        return call(*words)

    def timed(self, what, call, *words):
        began = time.monotonic()
        result = self.patiently(call, *words)
        self.seconds[what].append(time.monotonic() - began)
        return result

    def renew(self, lease):
        [ttl] = self.timed("keepalive", self.polite.renew, lease)
        return ttl, self.patiently(self.renew_by_json, lease)

    def renew_by_json(self, lease):
        """As Patroni does it: with a new request through the JSON gateway."""
        answer = web.post(self.address, "/v3/lease/keepalive", {"ID": lease}, {"Authorization": self.polite.token})
        self.assertIn("result", answer.json)
        return int(answer.json["result"]["TTL"])

    def see_the_flood(self, source):
        self.assertIn("n3", self.timed("status", self.ok, "status"))
        words = ("top", "--last", "5m", "-o", "json")
        top = json.loads(self.ok(*words))
        if top["missing"]:  # on a busy machine the flooded node may answer too late
            e2e.say(f"top has lacked {top['missing']} once")
            top = json.loads(self.ok(*words))
        rates = top["rates"]
        by = "user" if self.login else "address"
        self.assertEqual([row["name"] for row in rates if row["by"] == by and row["refused"] > 0], ["flood" if self.login else source])

    def refused(self):
        lines = e2e.http_get(self.address, "/metrics", e2e.LIMIT_S)[1].splitlines()
        return sum(float(line.split()[-1]) for line in lines if re.match("grpc_server_handled_total.*ResourceExhausted", line))

    def test_a_user_takes_all_requests(self):
        self.start(3)
        self.survive("127.0.0.1", calls=70, value_bytes=100)

    def test_an_address_takes_all_bytes_with_partitions(self):
        self.start(3, groups.listed(["flood/list/2"]), with_users=False)
        self.survive(OTHER_ADDRESS, calls=40, value_bytes=16000)


if __name__ == "__main__":
    e2e.main()
