# SPDX-License-Identifier: Apache-2.0
"""holdfastctl compare: between etcd and holdfast, with credentials for each side, and with servers that count its work or fail."""
import bisect
import json
import pathlib
import random
import unittest

from harness import cluster as e2e, ctl, etcd, rpc, secured
from harness.users import READ, User, password

SAME, DIFFERENT, TROUBLE = 0, 1, 2


class Compare(unittest.TestCase):
    def compare(self, code, *words, **more):
        got, out, self.err = e2e.run([e2e.HOLDFASTCTL, "--timeout", "50s", "compare", *words], **more)
        self.assertEqual(got, code, out + self.err)
        return out.splitlines()

    def report(self, code, *words):
        line, = self.compare(code, *words, "-o", "json")
        return json.loads(line)

    def holdfast(self, count=1, extra=""):
        cluster = e2e.Cluster(count, extra="auth = { bcrypt_cost = 4; };" + extra)
        self.addCleanup(cluster.close)
        return [self.enterContext(User(node.client_address)) for node in cluster.start()]


class EtcdAndHoldfast(Compare):
    def setUp(self):
        server = etcd.Etcd()
        self.addCleanup(server.close)
        self.both = self.a, self.b = self.enterContext(User(server.address)), *self.holdfast()
        self.sides = self.a.address, self.b.address

    def test_same_stores(self):
        self.assertEqual(self.compare(SAME, *self.sides)[-1], "no differences")
        keys = [b"\0", b"\xff" * 3] + [start + b"%d" % i for start in (b"\0", b"/a/", b"\xff\xff") for i in range(1500)]
        for store in self.both:
            store.ask("Lease", "LeaseGrant", ID=-7, TTL=3600)
            for at in range(0, len(keys), 128):
                store.ask("KV", "Txn", success=[{"request_put": {"key": key, "lease": -7}} for key in keys[at:at + 128]])
            store.enable()
        self.assertEqual(self.compare(SAME, *self.sides, "--user", "root", "--password-file", "-", input_text=password("root")), [
            "A: revision 37, 4502 keys, 1 lease, 1 user, 1 role", "B: revision 37, 4502 keys, 1 lease, 1 user, 1 role",
            "not compared: passwords (no store shows them)", "no differences in what was compared"])

    def test_the_endpoints_of_a_side_must_be_one_cluster(self):
        other, = self.holdfast()
        self.compare(TROUBLE, self.a.address, f"{self.b.address},{other.address}")
        self.assertIn(f"{other.address} belongs to another cluster", self.err)
        self.compare(SAME, self.a.address, f"{self.b.address},127.0.0.1:{e2e.free_port()}")
        self.assertIn("does not tell to which cluster", self.err)

    def test_each_difference_is_named_without_values(self):
        for store, value, ttl in (self.a, "secret 1", 3600), (self.b, "secret 2", 7200):
            store.put("value", value)
            store.ask("Lease", "LeaseGrant", ID=26, TTL=ttl)
            store.add("app")
        self.a.put(b"\x1b[2J\n\xff", "secret")
        self.a.put("k", "secret")
        self.a.put("k", "secret", lease=26)
        self.b.put("k", "secret")
        self.b.put("z", "secret")
        self.b.grant("app", "app/", READ)
        self.a.enable()
        words = "root@" + self.a.address, self.b.address, "--password", password("root")
        self.assertEqual(self.compare(DIFFERENT, *words)[:-4], [
            "store: revision 5 in A, 4 in B", r'key "\x1b[2J\n\xff": only in A', "key k: create_revision 4 in A, 3 in B",
            "key k: mod_revision 5 in A, 3 in B", "key k: version 2 in A, 1 in B",
            "key k: lease 000000000000001a in A, 0000000000000000 in B", "key value: value differs, 8 bytes in A, 8 in B",
            "key z: only in B", "lease 000000000000001a: granted for 3600 s only in A",
            "lease 000000000000001a: granted for 7200 s only in B", "user root: only in A", 'user root: role "root" only in A',
            'role app: write "app/" to "app0" only in A', "role root: only in A", "authentication: enabled only in A"])
        self.assertEqual(self.compare(DIFFERENT, *words, "--limit", "1")[1], "and 14 more; raise --limit to see them")
        self.assertEqual(self.report(DIFFERENT, *words, "--limit", "2"), {
            "differences": [{"kind": "store", "name": "", "field": "revision", "a": 5, "b": 4},
                            {"kind": "key", "name_base64": "G1sySgr/", "detail": "", "only_in": "A"}],
            "difference_count": 15, "a": {"revision": 5, "keys": 3, "leases": 1, "users": 2, "roles": 2},
            "b": {"revision": 4, "keys": 3, "leases": 1, "users": 1, "roles": 1},
            "not_compared": [{"what": "passwords", "why": "no store shows them"}], "result": "different"})

    def test_missing_rights_are_trouble(self):
        for store in self.both:
            store.add("app")
            store.auth("RoleGrantPermission", name="app", perm={"key": b"\0", "range_end": b"\0"})
            store.enable()
        self.assertIn("not compared: everything (A could not be read)", self.compare(TROUBLE, *self.sides))
        lines = self.compare(TROUBLE, "root@" + self.a.address, "app@" + self.b.address, "--password-file", "-",
                             input_text=f"{password('root')}\n{password('app')}\n")
        self.assertIn("not compared: users (B could not be read)", lines)
        self.assertEqual(lines[-1], "the comparison is incomplete")
        self.assertIn(self.b.address + ": etcdserver: permission denied", self.err)


class Sides(Compare):
    def test_each_side_has_its_own_tls_files(self):
        a, b = secured.Cluster(1), secured.Cluster(1)
        for cluster in a, b:
            self.addCleanup(cluster.close)
            cluster.start()
        file = pathlib.Path(b.directory, "b@site.conf")
        file.write_text(f'endpoints = "https://{b.endpoints}"; cacert = "{b.root.ca}"; cert = "{b.root.cert}"; key = "{b.root.key}";')
        self.compare(TROUBLE, a.endpoints, b.endpoints, *a.root.options)
        self.compare(SAME, a.endpoints, str(file), *a.root.options)
        self.compare(SAME, "http://" + self.holdfast()[0].address, a.endpoints, *a.root.options)
        self.assertEqual(self.err, "")

    def test_each_node_of_a_partitioned_cluster(self):
        nodes = self.holdfast(2, 'partitions = ({ name = "a"; to = "m"; }, { name = "m"; from = "m"; nodes = ["n1"]; });')
        empty, = self.holdfast()
        for node in nodes:
            for key in "a", "z":
                revision = node.put(key + node.address, "v").header.revision
            report = self.report(DIFFERENT, f"127.0.0.1:{e2e.free_port()},{node.address}", empty.address)
            self.assertGreaterEqual(report["a"]["revision"], revision)
            self.assertEqual(report["a"]["keys"], node.range("\0", "\0").count)
        self.assertIn("A and B are one cluster", self.compare(TROUBLE, nodes[0].address, nodes[1].address)[-2])

    def test_a_proxy_and_its_store_are_one_cluster(self):
        store, = self.holdfast()
        address = f"127.0.0.1:{e2e.free_port()}"
        proxy = ctl.Running([etcd.ETCD, "grpc-proxy", "start", "--endpoints", store.address, "--listen-addr", address,
                             "--advertise-client-url", address])
        self.addCleanup(proxy.close)
        self.enterContext(User(address)).put("k", "v")
        self.assertIn("A and B are one cluster", self.compare(TROUBLE, address, store.address)[-2])

    def test_wrong_sides_are_named(self):
        down = f"127.0.0.1:{e2e.free_port()}"
        for side, text in [("", "B names no address"), ("127.0.0.1:port", "B has"), ("no-such.conf", "no-such.conf"),
                           ("root:hush@" + down, "--password-file"), ("@" + down, "before @")]:
            self.assertEqual(self.compare(ctl.USAGE, down, side), [])
            self.assertIn(text, self.err)
            self.assertNotIn("hush", self.err)
        self.assertEqual(self.report(TROUBLE, down, down)["result"], "trouble")


class Listed(ctl.Fake):
    """A server with these keys, which keeps its answers. It has the same cluster id as all others, as etcd has with default flags."""

    def __init__(self, keys, kine=False, spoil=lambda page, context: None, **fields):
        self.keys, self.kine, self.spoil, self.fields = sorted(keys), kine, spoil, fields
        self.pages, self.revisions = [], set()
        methods = {"KV/Range": self.range, "Cluster/MemberList": self.members, "Lease/LeaseLeases": self.empty}
        methods |= {} if kine else {"Auth/" + name: self.empty for name in ("UserList", "RoleList", "AuthStatus")}
        super().__init__({"/etcdserverpb." + name: method for name, method in methods.items()})

    def empty(self, _, context):
        if self.kine:
            context.abort(rpc.grpc.StatusCode.UNKNOWN, "lease leases is not supported")
        yield b""

    def members(self, *_):
        yield rpc.proto("rpc").MemberListResponse(members=[{"ID": 1, "clientURLs": [self.address]}]).SerializeToString()

    def range(self, requests, context):
        request = rpc.proto("rpc").RangeRequest.FromString(next(requests))
        first = bisect.bisect_left(self.keys, request.key)
        end = len(self.keys) if request.range_end == b"\0" else bisect.bisect_left(self.keys, request.range_end)
        keys = self.keys[first:end] if not self.kine or request.range_end == b"0" else []
        page = rpc.proto("rpc").RangeResponse(
            header={"cluster_id": 0 if self.kine else 1, "revision": 9 + len(self.pages)}, count=len(keys),
            more=len(keys) > request.limit, kvs=[{"key": key, **self.fields} for key in keys[:request.limit]])
        if not request.count_only:
            if self.pages:
                self.spoil(page, context)
            self.pages.append(page)
            self.revisions.add(request.revision)
        yield page.SerializeToString()


class Pages(Compare):
    def server(self, *words, **more):
        rpc.proto("rpc")
        server = Listed(*words, **more)
        self.addCleanup(server.close)
        return server

    def test_all_keys_are_read_at_one_revision_and_counted_a_few_times(self):
        """Pages that all end at the last key would count each of these keys more than 100 times."""
        draw = random.Random(1)
        for make in (lambda i: b"/registry/pods/team-%d/web-server-%d" % (i % 7, i), lambda _: draw.randbytes(8),
                     lambda _: bytes(draw.choices(b"\0\1\xfe\xff", k=draw.randint(1, 40)))):
            a = self.server({make(i) for i in range(30000)})
            self.compare(DIFFERENT, a.address, self.server([]).address)
            self.assertTrue([kv.key for page in a.pages for kv in page.kvs] == a.keys)
            self.assertEqual(a.revisions, {9})
            self.assertLess(sum(page.count for page in a.pages), 15 * len(a.keys))
            self.assertLess(len(a.pages), len(a.keys) / 20)

    def test_large_values_come_in_small_pages(self):
        a, b = (self.server([b"%d" % i for i in range(30)], value=b"v" * 2**20) for _ in "ab")
        self.compare(SAME, a.address, b.address)
        self.assertLess(max(page.ByteSize() for page in a.pages), 6 * 2**20)

    def test_two_sides_that_fail_alike_are_not_the_same(self):
        for text, spoil in [("compacted", lambda _, context: context.abort(rpc.grpc.StatusCode.OUT_OF_RANGE, "compacted")),
                            ("fewer keys", lambda page, _: page.ClearField("more")), ("order", lambda page, _: page.ClearField("kvs")),
                            ("order", lambda page, _: page.kvs.reverse()),
                            ("another cluster", lambda page, _: page.header.ClearField("cluster_id"))]:
            report = self.report(TROUBLE, *(self.server([b"%d" % i for i in range(50)], spoil=spoil).address for _ in "ab"))
            self.assertEqual((report["differences"], report["not_compared"]), ([], [{"what": "keys", "why": "A could not be read"}]))
            self.assertIn(text, self.err)

    def test_kine_lists_one_folder_and_has_no_versions_or_leases(self):
        keys = [b"/registry/%d" % i for i in range(2000)]
        a, b = self.server(keys, kine=True, lease=3600), self.server([*keys, b"compact_rev_key"], version=2, lease=5)
        self.assertEqual(self.compare(SAME, a.address, b.address)[1:], [
            "B: revision 9, 2000 keys", "not compared: keys that do not begin with / (kine does not list them)",
            "not compared: versions, leases, users, roles, authentication (kine has none)", "no differences in what was compared"])
        self.compare(DIFFERENT, self.server(keys).address, self.server(keys, kine=True, lease=3600).address)


if __name__ == "__main__":
    e2e.main()
