# SPDX-License-Identifier: Apache-2.0
"""Keys with a TTL: ?ttl and `put --ttl`. A slow machine can only make a key late, so the tests look for early ones."""
import json
import os
import pathlib
import time
import unittest

from harness import archive, cluster as e2e, ctl, groups, rpc, users, web

# Each partition has one replica, so two of the three nodes have none.
SPREAD = groups.listed(["b", "m"]).replace(" }", " replicas = 1; }")


def put(node, key, ttl_s, value="v", headers=None):
    answer = web.ask(node.client_address, "PUT", f"/kv/{key}?ttl={ttl_s}", value, headers)
    assert answer.status == 200, answer
    return answer


def get(node, key, headers=None):
    return web.ask(node.client_address, "GET", "/kv/" + key, None, headers)


def wait_gone(node, key):
    """Returns a time at which the key was gone."""
    e2e.wait_until(lambda: get(node, key).status == 404, f"{key} expires")
    return time.monotonic()


class Expiry(e2e.ClusterTest):
    def test_a_key_ends_after_its_ttl_and_watchers_see_it(self):
        with web.Stream(self.cluster["n1"].client_address, "GET", "/watch/c/ends") as events:
            sent = time.monotonic()
            put(self.cluster["n2"], "c/ends", 2)
            self.assertGreaterEqual(wait_gone(self.cluster["n3"], "c/ends") - sent, 2)
            kinds = []
            while len(kinds) < 2:
                line = events.line()
                kinds += [line.strip()] if line.startswith("event:") else []
        self.assertEqual(kinds, ["event: put", "event: delete"])

    def test_a_read_shows_the_time_left_within_one_percent(self):
        for node, ttl_s in zip(self.cluster, (100, 3600, 315360000)):
            sent = time.monotonic()
            revision = put(node, "c/left", ttl_s).json["revision"]
            for query in ("", "?serializable", "?max_staleness_ms=1"):
                answer = e2e.wait_until(lambda: [a for a in [get(node, "c/left" + query)] if a.headers.get("etag") == f'"{revision}"'
                                                 and a.headers["x-holdfast-ttl"] != "0"], "this node has the key and its lease")[0]
                self.assertGreaterEqual(int(answer.headers["x-holdfast-ttl"]), ttl_s - (time.monotonic() - sent) - 1)
            self.assertLessEqual(int(get(node, "c/left").headers["x-holdfast-ttl"]), ttl_s * 1.01)
            self.assertNotIn("x-holdfast-ttl", get(node, f"c/left?rev={revision}").headers)

    def test_the_time_in_the_header_outlasts_the_lease(self):
        """etcd's TimeToLive rounds down. The header is above what that has said later, or waiting for it would not be enough."""
        for node in self.cluster:
            for answer in web.ask(node.client_address, "POST", "/kv/c/wait?add=1&ttl=1000"), get(node, "c/wait"):
                lease = web.post(node.client_address, "/v3/lease/timetolive", {"ID": answer.headers["x-holdfast-lease"]})
                self.assertGreater(int(answer.headers["x-holdfast-ttl"]), int(lease.json["TTL"]))

    def test_another_put_sets_the_time_again_or_takes_it_away(self):
        node = self.cluster["n1"]
        for key in ("x/longer", "x/permanent", "x/witness"):
            put(node, key, 1)
        put(node, "x/longer", 1000)
        web.ask(node.client_address, "PUT", "/kv/x/permanent", "v")
        wait_gone(node, "x/witness")
        self.assertGreater(int(get(node, "x/longer").headers["x-holdfast-ttl"]), 500)
        permanent = get(node, "x/permanent")
        self.assertEqual((permanent.status, permanent.headers.get("x-holdfast-ttl")), (200, None))

    def test_keys_share_few_leases(self):
        for i in range(300):
            put(self.cluster[f"n{i % 3 + 1}"], f"c/many/{i}", 10_000_000)  # one step is 9.5 hours
        pairs = get(self.cluster["n1"], "c/many/?prefix").json
        self.assertEqual(len(pairs), 300)
        self.assertLessEqual(len({pair["lease"] for pair in pairs}), 2)

    def test_the_lease_cannot_be_renewed_or_revoked(self):
        node = self.cluster["n2"]
        put(node, "c/held", 1000)
        lease = int(get(node, "c/held").headers["x-holdfast-lease"])
        client = users.User(node.client_address)
        self.addCleanup(client.close)
        self.assertEqual(client.renew(lease), [0])
        self.assertIn("cannot be revoked", users.refusal(client.ask, "Lease", "LeaseRevoke", ID=lease))
        self.assertEqual(get(node, "c/held").status, 200)

    def test_conditions_and_bad_requests(self):
        node = self.cluster["n3"]
        put(node, "c/lock", 1000, headers={"If-None-Match": "*"})
        self.assertEqual(web.ask(node.client_address, "PUT", "/kv/c/lock?ttl=1", "w", {"If-None-Match": "*"}).status, 412)
        for query in ("ttl=0", "ttl=-1", "ttl=", "ttl", "ttl=1.5", "ttl=30s", "ttl=315360001", "ttl=5&lease=7", "ttl=5&ttl=5"):
            answer = web.ask(node.client_address, "PUT", "/kv/c/lock?" + query, "w")
            self.assertEqual((answer.status, "ttl" in answer.text), (400, True), query)
        self.assertEqual(get(node, "c/lock").text, "v")

    def test_holdfastctl(self):
        def run(*words):
            return ctl.ctl(self.cluster.endpoints, *words)
        self.assertEqual(run("put", "--ttl", "1h", "c/ctl", "one")[:2], (0, "OK\n"))
        code, out, err = run("get", "c/ctl")
        self.assertEqual((code, out), (0, "c/ctl\none\n"))
        self.assertRegex(err, r"expires in 3\d\d\d s")
        self.assertEqual(run("put", "c/ctl", "--ttl", "48h", "--ignore-value", "--prev-kv")[:2], (0, "OK\nc/ctl\none\n"))
        self.assertGreater(json.loads(run("get", "c/ctl", "--prefix", "-o", "json")[1])["kvs"][0]["ttl_s"], 170000)
        pairs = run("get", "c/ctl", "-o", "json")[1]
        self.assertEqual(ctl.ctl(self.cluster.endpoints, "import", "c/", "-", "--plan", input_text=pairs)[0], 0)
        self.assertRegex(run("get", "c/ctl", "-o", "table")[1], r"(?s)TTL.* 17\d{4} s")
        for words in (["--ttl", "1500ms"], ["--ttl", "0"], ["--ttl", "soon"], ["--ttl", "5", "--lease", "7"]):
            self.assertEqual(run("put", "c/ctl", "two", *words)[0], ctl.USAGE, words)
        self.assertIn("ten years", run("put", "c/ctl", "two", "--ttl", "90000h")[2])


class ExpiryInPartitions(Expiry):
    extra = SPREAD

    def test_keys_expire_after_they_have_moved(self):
        node = self.cluster["n1"]
        sent = time.monotonic()
        put(node, "z/moves", 4)
        groups.at_rest(node, groups.change(node, action="SPLIT", name="new", at=b"z"))
        self.assertGreaterEqual(wait_gone(node, "z/moves") - sent, 4)


class Users(e2e.ClusterTest):
    def test_users_share_a_lease_but_not_their_keys(self):
        node = self.cluster["n1"]
        root = users.User(node.client_address)
        self.addCleanup(root.close)
        root.add("ann")
        root.add("bob")
        root.enable()

        def both_leases():
            for name in ("ann", "bob"):
                put(node, name + "/k", 10_000_000, headers=users.basic(name))
            leases = {get(node, name + "/k", users.basic(name)).headers["x-holdfast-lease"] for name in ("ann", "bob")}
            return len(leases) == 1 and int(leases.pop())
        lease = e2e.wait_until(both_leases, "both keys end in the same step")
        self.assertGreater(int(get(node, "ann/k", users.basic("ann")).headers["x-holdfast-ttl"]), 9_000_000)
        bob = users.User(node.client_address).log_in("bob")
        self.addCleanup(bob.close)
        self.assertTrue(users.refusal(bob.ask, "Lease", "LeaseRevoke", ID=lease))
        self.assertTrue(users.refusal(bob.renew, lease))
        self.assertTrue(users.refusal(bob.ask, "Lease", "LeaseTimeToLive", ID=lease, keys=True))
        self.assertEqual(web.ask(node.client_address, "PUT", "/kv/ann/k?ttl=1", "w", users.basic("bob")).status, 403)
        self.assertEqual(web.ask(node.client_address, "PUT", "/kv/ann/k?ttl=1", "w").status, 401)
        self.assertEqual(get(node, "ann/k", users.basic("ann")).text, "v")


class Backups(unittest.TestCase):
    def test_a_restored_key_still_expires_and_undo_brings_one_back(self):
        first, second = e2e.Cluster(1), e2e.Cluster(1)
        self.addCleanup(first.close)
        self.addCleanup(second.close)
        node = first.start()["n1"]
        put(node, "long", 10_000)
        revision = put(node, "short", 1).json["revision"]
        wait_gone(node, "short")
        code, _, problem = ctl.ctl(first.endpoints, "undo", "short", "--rev", str(revision), "--ttl", "1h")
        self.assertEqual(code, 0, problem)
        self.assertGreater(int(get(node, "short").headers["x-holdfast-ttl"]), 3000)

        path = os.path.join(first.directory, "backup.db")
        self.assertEqual(ctl.ctl(first.endpoints, "snapshot", "save", path)[0], 0)
        code, _, problem = ctl.ctl(second.endpoints, "snapshot", "restore", path, "-f", second["n1"].config_path)
        self.assertEqual(code, 0, problem)
        restored = second.start()["n1"]
        self.assertGreater(int(get(restored, "long").headers["x-holdfast-ttl"]), 9_000)
        put(restored, "new", 10_000)  # its id is probably that of the restored lease, which has another deadline now
        self.assertLessEqual(int(get(restored, "new").headers["x-holdfast-ttl"]), 10_100)
        self.assertEqual(len(restored.client.range(b"\0", range_end=rpc.prefix_end(b"")).kvs), 3)

    def test_a_key_from_the_archive_keeps_its_ttl_although_the_service_was_behind(self):
        cluster = archive.Archived(1)
        self.addCleanup(cluster.close)
        node = cluster.start_all()["n1"]
        cluster.wait_archived(node.client.put("first", "v").header.revision)
        e2e.wait_until(lambda: cluster.backup("restore", "--plan", node=cluster.empty_node())[0] == 0, "there is a full copy")
        cluster.stop_services()
        revision = put(node, "session", 3600).json["revision"]
        for i in range(80):  # several files of the archive
            last = node.client.put("large", bytes([i]) * 1_000_000).header.revision
        cluster.start_service(node)
        cluster.wait_archived(last)
        cluster.stop_services()

        restored = cluster.empty_node()
        self.addCleanup(restored.close)
        cluster.restored(restored, "--rev", str(revision))
        restored.start()
        restored.wait_healthy()
        headers = get(restored, "session").headers
        self.assertGreater(int(headers["x-holdfast-ttl"]), 3000)
        with users.User(restored.client_address) as client:
            self.assertIn("cannot be revoked", users.refusal(client.ask, "Lease", "LeaseRevoke", ID=int(headers["x-holdfast-lease"])))


class Audit(unittest.TestCase):
    def test_a_put_with_a_ttl_has_one_line(self):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        node, path = cluster["n1"], pathlib.Path(cluster.directory, "audit.log")
        node.write_config(extra=f'auth = {{ audit_log = "{path}"; }};')
        cluster.start()
        put(node, "session", 100)
        lines = e2e.wait_until(lambda: "session" in path.read_text() and path.read_text().splitlines(), "the line is written")
        self.assertEqual([(line["method"], line.get("key")) for line in map(json.loads, lines)], [("PUT", "session")])


if __name__ == "__main__":
    e2e.main()
