# SPDX-License-Identifier: Apache-2.0
"""Counters, and writes with an Idempotency-Key, also while nodes are killed and partitions change."""
import http.client
import json
import random
import threading
import time
import unittest

from harness import cluster as e2e, ctl, groups, users, web

SPREAD = groups.listed(["b", "m"]).replace(" }", " replicas = 1; }")
MOST = 2**63 - 1


def once(name):
    return {"Idempotency-Key": name}


def essence(answer):
    return answer.status, answer.body, {k: v for k, v in answer.headers.items() if k not in ("date", "x-holdfast-ttl")}


class Writes(e2e.ClusterTest):
    def ask(self, method, path, body=None, headers=None, at="n1"):
        return web.ask(self.cluster[at].client_address, method, "/kv/" + path, body, headers)

    def thrice(self, method, path, body=None, headers=None, between=lambda: None):
        """Sends one request to each node, and returns the answer, which must be the same."""
        headers = {**once(f"{random.getrandbits(64):x}"), **(headers or {})}
        first = self.ask(method, path, body, headers)
        between()
        for name in ("n2", "n3"):
            self.assertEqual(essence(self.ask(method, path, body, headers, at=name)), essence(first))
        return first


class Counters(Writes):
    def test_a_counter_is_decimal_text(self):
        self.assertEqual([self.ask("POST", f"c/n?add={n}", at=f"n{i + 1}").json for i, n in enumerate((1, 41, -50))], [1, 42, -8])
        answer = self.ask("POST", "c/n?add=0")
        self.assertEqual((answer.text, answer.headers["x-holdfast-version"]), ("-8\n", "4"))
        stored = self.cluster["n2"].client.range("c/n").kvs[0]
        self.assertEqual((stored.value, f'"{stored.mod_revision}"'), (b"-8", answer.headers["etag"]))
        for line in ("7\n", "7\r\n"):
            self.ask("PUT", "c/n", line)
            self.assertEqual(self.ask("POST", "c/n?add=1").json, 8)

    def test_other_text_and_overflows_are_refused(self):
        for value, number in (("", 1), ("ten", 1), ("1.0", 1), (" 1", 1), ("1\n2", 1), (str(MOST + 1), -1),
                              (str(MOST), 1), ("-1", -MOST - 1)):
            self.ask("PUT", "c/bad", value)
            answer = self.ask("POST", f"c/bad?add={number}", at="n2")
            self.assertEqual((answer.status, self.ask("GET", "c/bad").text), (409, value), answer)
        for target in ("c/bad", "c/bad?add", "c/bad?add=x", f"c/bad?add={MOST + 1}", "c/bad?add=1&prefix", "c/bad?add=1&lease=7", "?add=1"):
            self.assertEqual(self.ask("POST", target).status, 400, target)
        self.assertEqual(self.ask("POST", "c/bad?add=1", iter([b"5"])).status, 400)  # in chunks
        self.assertEqual([self.ask(method, "c/bad?add=1", "5").status for method in ("PUT", "POST")], [400, 400])

    def test_with_a_ttl_it_counts_in_a_fixed_window(self):
        first = self.ask("POST", "c/rate?add=1&ttl=1000")
        later = [self.ask("POST", "c/rate?add=1" + more, at="n3") for more in ("&ttl=100000", "")]
        self.assertEqual([a.json for a in [first, *later]], [1, 2, 3])
        self.assertEqual({a.headers["x-holdfast-lease"] for a in later}, {first.headers["x-holdfast-lease"]})
        self.assertLessEqual(int(later[1].headers["x-holdfast-ttl"]), 1010)
        sent = time.monotonic()
        self.assertEqual(self.ask("POST", "c/window?add=1&ttl=1").json, 1)
        e2e.wait_until(lambda: self.ask("POST", "c/window?add=1&ttl=1").json == 1, "the next window begins")
        self.assertGreaterEqual(time.monotonic() - sent, 1)

    def test_conditions(self):
        tag = self.ask("POST", "c/if?add=5", None, {"If-None-Match": "*"}).headers["etag"]
        self.assertEqual(self.ask("POST", "c/if?add=5", None, {"If-Match": tag}).json, 10)
        self.assertEqual(self.ask("POST", "c/if?add=5", None, {"If-Match": tag}).status, 412)

    def test_holdfastctl(self):
        def run(*words):
            return ctl.ctl(self.cluster.endpoints, "add", *words)
        self.assertEqual([run("c/ctl", *more)[1] for more in ([], ["9"], ["--", "-11"])], ["1\n", "10\n", "-1\n"])
        self.assertEqual(run("c/ctl", "--", str(-MOST))[1], f"{-MOST - 1}\n")
        code, _, problem = run("c/ctl", "--", "-1")
        self.assertEqual((code, "64 bits" in problem), (ctl.REFUSED, True))
        self.assertEqual(run("c/ctl", "one")[0], ctl.USAGE)
        self.assertGreater(json.loads(run("c/ctl2", "--ttl", "1h", "-o", "json")[1])["ttl_s"], 3000)
        self.assertRegex(run("c/ctl2", "-o", "table")[1], r"(?s)VALUE.*REVISION.*TTL.*\| 2 ")

    def test_each_kind_of_write_is_carried_out_once(self):
        def change():
            self.ask("PUT", "c/once", "100")
        self.assertEqual(self.thrice("POST", "c/once?add=1&ttl=1000", between=change).json, 1)
        self.assertEqual(self.thrice("PUT", "c/once?ttl=1000", "first", between=change).status, 200)
        self.assertEqual(self.thrice("DELETE", "c/once", between=change).json["deleted"], 1)
        self.assertEqual(self.ask("GET", "c/once").text, "100")
        self.assertEqual(self.thrice("PUT", "c/new", "v", {"If-None-Match": "*"}).status, 200)

    def test_a_refusal_is_repeated_too(self):
        self.assertEqual(self.thrice("DELETE", "c/late", between=lambda: self.ask("PUT", "c/late", "text")).status, 404)
        self.assertEqual(self.thrice("POST", "c/late?add=1", between=lambda: self.ask("PUT", "c/late", "7")).status, 409)
        self.assertEqual(self.thrice("PUT", "c/late", "v", {"If-None-Match": "*"}, lambda: self.ask("DELETE", "c/late")).status, 412)
        self.assertEqual(self.ask("GET", "c/late").status, 404)

    def test_a_missing_lease_stays_the_answer(self):
        def grant(lease):
            request = json.dumps({"ID": lease, "TTL": 1000})
            self.assertEqual(web.ask(self.cluster["n2"].client_address, "POST", "/v3/lease/grant", request).status, 200)
        for lease, key, headers in ((71, "a/owner", None), (72, "c/owner", None), (73, "x/owner", {"If-None-Match": "*"})):
            target = f"{key}?lease={lease}"
            plain = self.ask("PUT", target, "ann", headers)
            answer = self.thrice("PUT", target, "ann", headers, lambda: grant(lease))
            self.assertEqual((answer.status, answer.text), (404, plain.text))
            self.assertEqual(self.ask("GET", key).status, 404)
            self.assertEqual(self.thrice("PUT", target, "ann", headers).status, 200)

    def test_an_empty_delete_has_one_revision(self):
        self.ask("DELETE", "?prefix")
        self.assertEqual(self.thrice("DELETE", "?prefix").json["deleted"], 0)
        for key in ("a/1", "c/1", "x/1"):  # with partitions, all but one of them stay empty
            self.ask("PUT", key, "v")
            self.assertEqual(self.thrice("DELETE", "?prefix").json["deleted"], 1)

    def test_a_prefix_is_deleted_once(self):
        def fill():
            for key in ("a/1", "a/2", "c/1", "x/1", "x/2", "%00"):
                self.ask("PUT", key, "v")
        self.ask("DELETE", "?prefix")
        fill()
        self.assertEqual(self.thrice("DELETE", "?prefix", between=fill).json["deleted"], 6)
        self.assertEqual(self.thrice("DELETE", "x/?prefix", between=fill).json["deleted"], 2)
        self.assertEqual(len(self.ask("GET", "?prefix").json), 6)

    def test_another_request_with_the_same_name_is_refused(self):
        self.assertEqual(self.ask("PUT", "c/same", "1", once("same")).status, 200)
        for method, path, body in (("PUT", "c/same", "2"), ("PUT", "c/same?ttl=5", "1"),
                                   ("DELETE", "c/same", None), ("POST", "c/same?add=1", None)):
            self.assertEqual(self.ask(method, path, body, once("same"), at="n2").status, 422, (method, path))
        self.assertEqual(self.ask("PUT", "c/other", "2", once("same")).status, 200)
        for name in ("", "x" * 256, "\xe4"):
            self.assertEqual(self.ask("PUT", "c/same", "3", once(name)).status, 400)
        self.assertEqual(self.ask("GET", "c/same").text, "1")


class CountersOverHttp2(web.OverHttp2, Counters):
    pass


class CountersInPartitions(Counters):
    extra = SPREAD

    def test_receipts_follow_a_split_and_a_merge(self):
        def change(**fields):
            groups.at_rest(self.cluster["n1"], groups.change(self.cluster["n1"], **fields))
        self.assertEqual(self.thrice("POST", "z/n?add=1", between=lambda: change(action="SPLIT", name="new", at=b"z")).json, 1)
        self.assertEqual(self.thrice("POST", "z/n?add=1", between=lambda: change(action="MERGE", name="new", other="p2")).json, 2)
        self.assertEqual(self.ask("GET", "z/n").text, "2")


class Users(Writes):
    def test_rights_and_receipts_are_those_of_the_user(self):
        root = users.User(self.cluster["n1"].client_address)
        self.addCleanup(root.close)
        for name in ("ann", "bob", "eve"):
            root.add(name)
        root.grant("bob", "ann/")
        root.grant("eve", "ann/", users.WRITE)
        root.enable()

        def add(name, at):
            return self.ask("POST", "ann/n?add=1", None, {**once("1"), **users.basic(name)}, at)
        self.assertEqual([add(name, at).json for at in ("n1", "n2") for name in ("ann", "bob")], [1, 2, 1, 2])
        self.assertEqual(add("eve", "n3").status, 403)  # the answer would show the value
        self.assertEqual(self.thrice("PUT", "ann/w", "v", users.basic("eve")).status, 200)
        self.assertEqual(self.ask("PUT", "ann/w?lease=7", "v", {**once("2"), **users.basic("eve")}).status, 404)
        self.assertEqual(self.ask("PUT", "ann/w", "v", {**once("2"), **users.basic("eve")}).status, 422)  # it has left a receipt
        root.revoke("bob", "ann/")
        e2e.wait_until(lambda: add("bob", "n1").status == 403, "a repetition needs the right, too")


class Sender(threading.Thread):
    """Adds 1 and puts a key with a TTL, again and again. It sends each request to some node until one answers."""

    TTL_S = 2

    def __init__(self, cluster, number):
        super().__init__(daemon=True)
        self.addresses = [node.client_address for node in cluster]
        self.number = number
        self.sums = []
        self.early = []
        self.ends = threading.Event()
        self.start()

    def until_answered(self, method, path, headers=None):
        def attempt():
            try:
                answer = web.ask(random.choice(self.addresses), method, "/kv/" + path, "v" if method == "PUT" else None, headers)
            except (OSError, http.client.HTTPException):
                return None
            return answer if answer.status < 429 else None
        return e2e.wait_until(attempt, f"{method} {path} is answered", 4 * e2e.LIMIT_S)

    def run(self):
        living = []
        while not self.ends.is_set():
            name = f"{self.number}-{len(self.sums)}"
            self.sums.append(self.until_answered("POST", "x/sum?add=1", once(name)).json)
            if len(self.sums) % 4 == 0:
                living.append((f"x/{name}", time.monotonic()))
                self.until_answered("PUT", f"x/{name}?ttl={self.TTL_S}")
            if living and time.monotonic() > living[0][1] + self.TTL_S - 0.2:
                key, sent = living.pop(0)
                if self.until_answered("GET", key).status == 404 and time.monotonic() < sent + self.TTL_S:
                    self.early.append(key)


class Kills(unittest.TestCase):
    def storm(self, extra, changes=()):
        cluster = e2e.Cluster(3, extra=extra)
        self.addCleanup(cluster.close)
        cluster.start()
        senders = [Sender(cluster, number) for number in range(6)]

        def progress():
            before = [len(s.sums) for s in senders]
            e2e.wait_until(lambda: all(len(s.sums) > count + 20 for s, count in zip(senders, before)), "all senders go on", 4 * e2e.LIMIT_S)

        for turn in range(6):
            progress()
            if turn < len(changes):
                groups.change(cluster["n1"], **changes[turn])
            victims = list(cluster) if turn == 4 else [cluster.leader() if turn % 2 == 0 else random.choice(list(cluster))]
            for node in victims:
                node.kill9()
            if len(victims) == 1:
                progress()
            for node in victims:
                node.start()
            cluster.wait_healthy()
        for sender in senders:
            sender.ends.set()
        for sender in senders:
            sender.join()
        sums = sorted(n for sender in senders for n in sender.sums)
        self.assertEqual(sums, list(range(1, len(sums) + 1)))
        self.assertEqual(senders[0].until_answered("GET", "x/sum").json, len(sums))
        self.assertEqual([senders[0].until_answered("POST", "x/sum?add=1", once(f"0-{i}")).json for i in range(50)], senders[0].sums[:50])
        self.assertEqual([key for sender in senders for key in sender.early], [])
        e2e.wait_until(lambda: len(senders[0].until_answered("GET", "x/?prefix").json) == 1, "all keys with a TTL expire")
        code, out, problem = ctl.ctl(cluster.endpoints, "check")
        self.assertEqual(code, 0, out + problem)

    def test_a_counter_equals_the_number_of_distinct_requests(self):
        self.storm("")

    def test_also_while_its_partition_is_split_and_merged(self):
        self.storm(groups.listed(["m"]),
                   [{"action": "SPLIT", "name": "new", "at": b"x"}, {"action": "MERGE", "name": "new", "other": "p1"}])


if __name__ == "__main__":
    e2e.main()
