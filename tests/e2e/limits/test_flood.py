# SPDX-License-Identifier: Apache-2.0
"""One client floods a node with lists and puts over 1,000 connections. Another one keeps its lease, and none of its calls is refused."""
import collections
import concurrent.futures
import json
import re
import statistics
import subprocess
import threading
import time

from harness import cluster as e2e, flood, groups, pace, web
from harness.rpc import grpc
from harness.tenants import OTHER_ADDRESS, Shared

TTL_S = 5
RENEW_EVERY_S = 1


class Late(Exception):
    """A request has timed out, or the lease has expired."""


class Flood(Shared):
    """The nodes have their default limits."""

    def survive(self, source, calls, value_bytes):
        """A rejected request or a wrong response always fails the test. A late one does unless the machine has stalled."""
        with pace.Pace() as machine:
            try:
                self.run_flood(source, calls, value_bytes)
            except Late as late:
                # The exact delay is unknown, so stalls must account for at least one renewal interval.
                machine.check(self, TTL_S + RENEW_EVERY_S, TTL_S, str(late))

    def run_flood(self, source, calls, value_bytes):
        for first in range(0, 4000, 100):
            self.greedy.ask("KV", "Txn", success=[{"request_put": {"key": b"flood/list/%d" % i, "value": bytes(200)}}
                                                  for i in range(first, first + 100)])
        lease = self.polite.ask("Lease", "LeaseGrant", TTL=TTL_S).ID
        self.polite.put("polite/lock", "held", lease=lease)
        words = (self.node.client_port, source, self.greedy.token, 1000, calls, value_bytes)
        flooder = self.enterContext(e2e.start_process(e2e.python("-m", flood.__name__, *words), stdin=subprocess.PIPE))
        self.seconds, end, renewals = collections.defaultdict(list), None, []
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            over = threading.Event()

            def keep_alive():  # as etcd's clients do, it does not wait for the last answer
                while not over.wait(RENEW_EVERY_S):
                    renewals.append(pool.submit(self.renew, lease))

            keeper = pool.submit(keep_alive)
            try:
                while end is None or time.monotonic() < end:
                    revision = self.timed("put", self.polite.put, "polite/key", "v").header.revision
                    key, *locks = self.timed("list", self.polite.prefix, "polite/").kvs
                    self.assertEqual(key.mod_revision, revision)
                    if not locks:
                        raise Late("the lock has expired")
                    self.assertEqual([lock.value for lock in locks], [b"held"])
                    self.assertIsNone(flooder.poll())
                    if end is None and self.refused() > 0:
                        end = time.monotonic() + 2 * TTL_S
                        self.seconds.clear()
                self.see_the_flood(source)
            finally:
                over.set()
                keeper.result()
                self.assertEqual([error for renewal in renewals if (error := renewal.exception()) and not isinstance(error, Late)], [])
        self.assertEqual({renewal.result() for renewal in renewals}, {(TTL_S, TTL_S)})
        for what, seconds in self.seconds.items():
            e2e.say(f"{what}: {len(seconds)} calls, median {statistics.median(seconds):.2f} s, longest {max(seconds):.2f} s")

    def timed(self, what, call, *words):
        began = time.monotonic()
        try:
            result = call(*words)
        except (grpc.RpcError, AssertionError) as error:
            if "request timed out" in str(error):
                raise Late(f"a {what} has timed out") from error
            raise
        self.seconds[what].append(time.monotonic() - began)
        return result

    def renew(self, lease):
        [ttl] = self.timed("keepalive", self.polite.renew, lease)
        ttls = ttl, self.timed("keepalive by JSON", self.renew_by_json, lease)
        if 0 in ttls:
            raise Late("the lease has expired")
        return ttls

    def renew_by_json(self, lease):
        """As Patroni does it: with a new request through the JSON gateway."""
        answer = web.post(self.address, "/v3/lease/keepalive", {"ID": lease}, {"Authorization": self.polite.token})
        self.assertIn("result", answer.json)
        return int(answer.json["result"].get("TTL", 0))

    def see_the_flood(self, source):
        self.assertIn("n3", self.timed("status", self.ok, "status"))
        top = json.loads(self.ok("top", "--last", "5m", "-o", "json"))
        if top["missing"]:
            raise Late(f"top lacks {top['missing']}")
        rates = top["rates"]
        by = "user" if self.login else "address"
        self.assertEqual([row["name"] for row in rates if row["by"] == by and row["refused"] > 0], ["flood" if self.login else source])

    def refused(self):
        answer = web.ask(self.address, "GET", "/metrics", headers={"Authorization": self.polite.token})
        self.assertEqual(answer.status, 200, answer.text)
        lines = answer.text.splitlines()
        return sum(float(line.split()[-1]) for line in lines if re.match("grpc_server_handled_total.*ResourceExhausted", line))

    def test_a_user_takes_all_requests(self):
        self.start(3)
        self.survive("127.0.0.1", calls=70, value_bytes=100)

    def test_an_address_takes_all_bytes_with_partitions(self):
        self.start(3, groups.listed(["flood/list/2"]), with_users=False)
        self.survive(OTHER_ADDRESS, calls=40, value_bytes=16000)


if __name__ == "__main__":
    e2e.main()
