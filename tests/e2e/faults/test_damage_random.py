# SPDX-License-Identifier: Apache-2.0
"""
Bits, sectors and pages of kv.db are damaged at random, while clients write, read and watch at all nodes. No answer is wrong.

Three nodes have two partitions. Each damage hits a random page of a random table or index: half of them while the node runs, and half
after kill -9. The clients then go on for a while, and `holdfastctl check` finds what they have not met.

DAMAGES and SEED in the environment choose another run. The last line counts the outcomes.
"""
import collections
import datetime
import os
import random
import threading
import unittest

from harness import cluster as e2e, ctl, damage, groups, rpc, watching

import grpc

DAMAGES = int(os.environ.get("DAMAGES", "8"))
SEED = int(os.environ.get("SEED", "1"))
KEYS = [f"{'az'[i % 2]}/{i:04}".encode() for i in range(2000)]
ANSWERS_AFTER_A_DAMAGE = 300
ALL = (b"\0", b"\0")


def value_of(key, version):
    return random.Random(b"%s %d" % (key, version)).randbytes(6000 if key.endswith(b"00") else 100)


class Clients:
    """A value follows from its key and version, so each pair in an answer can be checked."""

    def __init__(self, cluster, lease):
        self.addresses = [node.client_address for node in cluster]
        self.lease = lease
        self.versions = dict.fromkeys(KEYS, 1)  # the newest that were acknowledged
        self.answers = self.events = 0
        self.wrong = []
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(i,), daemon=True) for i in range(len(self.addresses))]
        for thread in self.threads:
            thread.start()

    def expect(self, holds, what):
        if not holds:
            self.wrong.append(what)

    def check(self, kv):
        self.expect(kv.key in self.versions and kv.value == value_of(kv.key, kv.version), f"a wrong pair for {kv.key}")

    def read(self, client, draw):
        first = draw.choice(KEYS)
        end = first + b"\0" if draw.random() < 0.7 else first[:-2] + b":"
        floors = {key: self.versions[key] for key in KEYS if first <= key < end}
        answer = client.range(first, end)
        self.expect([kv.key for kv in answer.kvs] == list(floors) and answer.count == len(floors), f"wrong keys from {first}")
        for kv in answer.kvs:
            self.check(kv)
            self.expect(kv.version >= floors.get(kv.key, 0), f"an old version of {kv.key}")

    def write(self, client, draw):
        key = draw.choice(KEYS[:200])
        version = self.versions[key]
        put = {"key": key, "value": value_of(key, version + 1), "lease": self.lease if version % 2 else 0}
        request = client.rpc.TxnRequest(compare=[{"key": key, "target": "VALUE", "value": value_of(key, version)}],
                                        success=[{"request_put": put}], failure=[{"request_range": {"key": key}}])
        answer = client.call("/etcdserverpb.KV/Txn", request, client.rpc.TxnResponse)
        now = version + 1 if answer.succeeded else answer.responses[0].response_range.kvs[0].version
        self.expect(now > version, f"a wrong branch for {key}")
        self.versions[key] = max(self.versions[key], now)

    def watch(self, client, draw):
        """Reads the history of a key from its first revision."""
        key = draw.choice(KEYS[:200])
        newest = self.versions[key]
        stream = watching.Stream(client)
        stream.send_create(key, start_revision=1)
        seen = 0
        while seen < newest and (response := stream.responses.get(timeout=e2e.LIMIT_S)) is not None and not response.canceled:
            for event in response.events:
                seen += 1
                self.events += 1
                self.check(event.kv)
                self.expect(event.kv.version == seen, f"a wrong event of {key}")
        stream.close()

    def work(self, number):
        draw = random.Random(SEED + number)
        while not self.ended.wait(0.01):
            try:
                with rpc.Client(self.addresses[number]) as client:
                    while not self.ended.is_set():
                        draw.choices((self.read, self.write, self.watch), (70, 29, 1))[0](client, draw)
                        self.answers += 1
            except grpc.RpcError:
                pass
            except Exception as problem:  # a thread that has ended would check nothing
                self.wrong.append(repr(problem))

    def go_on(self):
        goal = self.answers + ANSWERS_AFTER_A_DAMAGE
        e2e.wait_until(lambda: self.wrong or self.answers >= goal, "the clients get answers")
        assert not self.wrong, self.wrong[:5]

    def end(self):
        self.ended.set()
        for thread in self.threads:
            thread.join(e2e.LIMIT_S)


def harm(path, draw, pages):
    tree = draw.choice(sorted(pages) + ["history", "current"] * 4)
    start = (draw.choice(pages[tree]) - 1) * damage.PAGE
    size = draw.choice((1, 1, 512, damage.PAGE))
    at = start + draw.randrange(damage.PAGE) // size * size
    before = damage.read(path, at, size)
    if len(before) == size:  # else the page is only in the WAL
        flipped = bytes([before[0] ^ 1 << draw.randrange(8)])
        damage.write(path, at, flipped if size == 1 else draw.choice((bytes(size), draw.randbytes(size))))
    return len(before) == size


class Random(unittest.TestCase):
    def fill(self, client):
        lease = client.call("/etcdserverpb.Lease/LeaseGrant", client.rpc.LeaseGrantRequest(TTL=86400), client.rpc.LeaseGrantResponse)
        for first in range(0, len(KEYS), 100):
            puts = [{"request_put": {"key": key, "value": value_of(key, 1)}} for key in KEYS[first:first + 100]]
            client.call("/etcdserverpb.KV/Txn", client.rpc.TxnRequest(success=puts), client.rpc.TxnResponse)
        return lease.ID

    def one_damage(self, cluster, clients, draw):
        """The outcome; None: no page was damaged."""
        node, group, killed = cluster[f"n{draw.randint(1, 3)}"], draw.randrange(2), draw.random() < 0.5
        seen, path = len(node.log_text()), damage.table_of(node, group)
        pages = damage.pages_of(path)
        if killed:
            node.kill9()
        harmed = harm(path, draw, pages)
        if killed:
            node.start()
        clients.go_on()
        e2e.wait_until(lambda: node.healthy() and ctl.ctl(cluster.endpoints, "check")[0] == 0, "all replicas are sound")
        lines = node.log_text()[seen:].splitlines()
        found = next((line for line in lines if damage.FOUND in line), None)
        self.assertEqual(sum("replica repaired" in line for line in lines), found is not None)
        if found is None:
            return "harmless" if harmed else None
        self.repairs_s.append(seconds_of(next(line for line in lines if "replica repaired" in line)) - seconds_of(found))
        if "starts_again" not in found:
            return "refused at the start"
        return "found by a scan" if " copy" in found else "refused to a request"

    def test_no_answer_is_wrong(self):
        cluster = e2e.Cluster(3, extra=groups.listed(["m"]) + "store = { repairs_per_day = 1000; };")
        self.addCleanup(cluster.close)
        groups.at_rest(cluster.start()["n1"])
        clients = Clients(cluster, self.fill(cluster["n1"].client))
        self.addCleanup(clients.end)
        for node in cluster:
            e2e.wait_until(lambda node=node: all(p.here for p in groups.ask(node).partitions), f"{node.name} has all replicas")
            damage.wait_metric(node, "replicas_without_checksums", 0)
        draw, outcomes, self.repairs_s = random.Random(SEED), collections.Counter(), []
        while outcomes.total() < DAMAGES:
            outcomes.update(filter(None, [self.one_damage(cluster, clients, draw)]))
        clients.go_on()
        clients.end()
        for node in cluster:
            node.drop_client()
            stored = node.client.range(*ALL).kvs
            self.assertEqual([kv.key for kv in stored], sorted(KEYS))
            self.assertEqual([kv.key for kv in stored if kv.version < clients.versions[kv.key]], [], "acknowledged and lost")
        cluster.check_logs()
        e2e.say(f"{dict(outcomes)}; repaired {len(self.repairs_s)}, the longest in {max(self.repairs_s, default=0):.2f} s; "
                f"{clients.answers} answers, {clients.events} events")


def seconds_of(line):
    return datetime.datetime.fromisoformat(line.split()[0]).timestamp()


if __name__ == "__main__":
    e2e.main()
