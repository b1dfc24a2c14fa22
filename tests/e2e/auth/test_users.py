# SPDX-License-Identifier: Apache-2.0
"""Rights are checked on every way to the keys, on every node, with and without partitions."""
import base64
import hmac
import os
import signal
import sys
import unittest

from harness import cluster as e2e, rpc, secured, inspecting, watching, web
from harness.users import BAD_TOKEN, DENIED, NO_USER, READ, WRITE, User, basic, password, refusal

LOG_KEEP = 1 << 20
FAST = "auth = { bcrypt_cost = 4; };\n"
HASH_OF_HUGO = b"$2a$04$holdfastholdfastholdfuJrbyMcCboyrZTJ7sh2y/2GwHjVoy2I6"
# It runs in a process of its own, because the library has its own copy of etcd's messages.
ETCD3 = """
import sys, etcd3, grpc
client = etcd3.client(*sys.argv[1:4], user="pia", password="secret", timeout=60)
events, cancel = client.watch_prefix("pia/")
client.put("pia/k", "v", lease=client.lease(600))
print(client.get("pia/k")[0], next(events).value)
cancel()
try:
    client.get("other")
except grpc.RpcError as error:
    print(error.details())
"""


class Rights(e2e.ClusterTest):
    extra = FAST

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.root = User(cls.cluster.leader().client_address).enable()
        cls.node = cls.cluster.followers()[0]
        cls.address = cls.node.client_address

    def user(self, name):
        """It logs in at one node, and calls another."""
        self.root.add(name)
        return self.enterContext(User(self.address, self.root.auth("Authenticate", name=name, password=password(name)).token))

    def test_management_needs_root(self):
        ann = self.user("ann")
        self.assertEqual(ann.auth("UserGet", name="ann").roles, ["ann"])
        self.assertEqual(ann.auth("RoleGet", role="ann").perm[0].key, b"ann/")
        for service, method, fields in [("Auth", "UserGet", {"name": "root"}), ("Auth", "RoleGet", {"role": "root"}),
                                        ("Auth", "UserList", {}), ("Auth", "UserGrantRole", {"user": "ann", "role": "root"}),
                                        ("Cluster", "MemberRemove", {"ID": 5}), ("Maintenance", "Snapshot", {})]:
            self.assertEqual(refusal(ann.ask, service, method, **fields), DENIED, method)

    def test_every_part_of_a_transaction_counts(self):
        tom = self.user("tom")
        self.root.grant("tom", "drop/", WRITE)
        own, other = {"request_put": {"key": b"tom/k"}}, {"request_delete_range": {"key": b"tom/", "range_end": b"tom1"}}
        for more in [{"compare": [{"key": b"drop/k"}]}, {"failure": [other]}, {"failure": [{"request_txn": {"success": [other]}}]},
                     {"failure": [{"request_txn": {"compare": [{"key": b"k"}]}}]},
                     {"failure": [{"request_put": {"key": b"drop/k", "prev_kv": True}}]}]:
            self.assertEqual(refusal(tom.ask, "KV", "Txn", success=[own], **more), DENIED, more)
        self.assertEqual(tom.prefix("tom/").count, 0)
        self.assertTrue(tom.ask("KV", "Txn", success=[own, {"request_put": {"key": b"drop/k"}}]).succeeded)

    def test_trap_39_a_change_counts_at_once_on_a_node_that_is_behind(self):
        """Trap P39. The requests wait in the node's socket while it misses the change."""
        zoe = self.user("zoe")
        for turn in range(10):
            zoe.status()
            self.node.pause()
            try:
                (self.root.grant if turn % 2 else self.root.revoke)("zoe", "zoe/")
                calls = [zoe.begin("/etcdserverpb.KV/Put", zoe.rpc.PutRequest(key=b"zoe/k"), zoe.rpc.PutResponse),
                         zoe.begin("/etcdserverpb.KV/Range", zoe.rpc.RangeRequest(key=b"zoe/k"), zoe.rpc.RangeResponse)]
            finally:
                self.node.resume()
            self.assertEqual([refusal(call.result) for call in calls], 2 * [None if turn % 2 else DENIED])
        self.assertEqual(self.root.range("zoe/k").kvs[0].version, 5)

    def test_grants_that_are_under_way_do_not_bring_the_role_root_back(self):
        eve = self.user("eve")
        grant = eve.rpc.AuthUserGrantRoleRequest(user="eve", role="root")
        revoke = eve.rpc.AuthUserRevokeRoleRequest(name="eve", role="root")
        for _ in range(5):
            self.root.auth("UserGrantRole", user="eve", role="root")
            eve.status()
            self.node.pause()
            try:
                calls = [eve.begin("/etcdserverpb.Auth/UserRevokeRole", revoke, eve.rpc.AuthUserRevokeRoleResponse)]
                calls += [eve.begin("/etcdserverpb.Auth/UserGrantRole", grant, eve.rpc.AuthUserGrantRoleResponse) for _ in range(5)]
            finally:
                self.node.resume()
            self.assertLessEqual({refusal(call.result) for call in calls}, {None, DENIED})
            self.assertEqual(self.root.auth("UserGet", name="eve").roles, ["eve"])

    def test_a_hash_instead_of_a_password(self):
        self.root.auth("UserAdd", name="hugo", hashedPassword=base64.b64encode(HASH_OF_HUGO))
        self.assertEqual(self.enterContext(User(self.address)).log_in("hugo").auth("UserGet", name="hugo").roles, [])
        self.assertIn("invalid user ID or password", refusal(self.root.auth, "Authenticate", name="hugo", password=HASH_OF_HUGO))
        self.assertIn("not a bcrypt hash in base64", refusal(self.root.auth, "UserChangePassword", name="hugo", hashedPassword="x"))

    def test_no_user_gets_the_empty_password(self):
        self.root.add("emil")
        self.assertIn("the password is empty", refusal(self.root.auth, "UserChangePassword", name="emil"))
        self.root.auth("UserAdd", name="emma")
        self.assertIn("invalid user ID or password", refusal(self.root.auth, "Authenticate", name="emma"))
        self.assertIn("invalid user ID or password", refusal(self.root.auth, "Authenticate", name="emil"))

    def test_a_role_has_a_limit(self):
        self.root.add("max")
        self.assertIn("a role is limited to 1 MiB", refusal(self.root.grant, "max", "k" * 600_000))

    def test_a_lease_does_not_reach_the_keys_of_others(self):
        lea, leo = self.user("lea"), self.user("leo")
        lease = lea.ask("Lease", "LeaseGrant", TTL=600).ID
        lea.put("lea/k", "v", lease=lease)
        self.assertEqual(refusal(leo.put, "leo/k", "v", lease=lease), DENIED)
        self.assertEqual(refusal(leo.ask, "Lease", "LeaseRevoke", ID=lease), DENIED)
        self.assertEqual(refusal(leo.ask, "Lease", "LeaseTimeToLive", ID=lease, keys=True), DENIED)
        self.assertEqual((refusal(leo.renew, lease), refusal(leo.ask, "Lease", "LeaseLeases")), (DENIED, DENIED))
        own = leo.ask("Lease", "LeaseGrant", TTL=600).ID
        self.assertEqual((lea.renew(lease, lease), refusal(leo.renew, own, own, lease)), ([600, 600], DENIED))
        self.root.auth("RoleGrantPermission", name="leo", perm={"permType": READ, "key": b"a", "range_end": b"zz"})
        self.assertIn(lease, [found.ID for found in leo.ask("Lease", "LeaseLeases").leases])
        self.assertEqual(refusal(leo.renew, lease), DENIED)
        self.assertEqual(lea.ask("Lease", "LeaseTimeToLive", ID=lease, keys=True).keys, [b"lea/k"])
        lea.ask("Lease", "LeaseRevoke", ID=lease)
        self.assertEqual(lea.range("lea/k").count, 0)

    def test_a_revocation_never_deletes_a_key_that_has_just_come(self):
        """The node checks the revocation while the put is under way."""
        rex = self.user("rex")
        for _ in range(10):
            lease = rex.ask("Lease", "LeaseGrant", TTL=600).ID
            rex.put("rex/k", "v", lease=lease)
            self.node.pause()
            try:
                revoke = rex.begin("/etcdserverpb.Lease/LeaseRevoke", rex.rpc.LeaseRevokeRequest(ID=lease), rex.rpc.LeaseRevokeResponse)
                token, rex.token = rex.token, self.root.token
                put = rex.begin("/etcdserverpb.KV/Put", rex.rpc.PutRequest(key=b"root/k", lease=lease), rex.rpc.PutResponse)
                rex.token = token
            finally:
                self.node.resume()
            self.assertIn((refusal(put.result), refusal(revoke.result)), [(None, DENIED), ("etcdserver: requested lease not found", None)])
            self.root.delete("root/k")

    def test_a_hash_makes_no_token(self):
        self.root.auth("UserAdd", name="hash", hashedPassword=base64.b64encode(HASH_OF_HUGO))
        real = self.root.auth("Authenticate", name="hash", password=password("hugo")).token.split(".")
        later = str(int(real[3]) + 1)
        for parts, expected in ((real[1:], None), (real[1:4], BAD_TOKEN), ([*real[1:3], later, *real[4:]], BAD_TOKEN)):
            rest = ".".join(parts)
            with User(self.address, hmac.new(HASH_OF_HUGO, rest.encode(), "sha256").hexdigest()[:32].upper() + "." + rest) as user:
                self.assertEqual(refusal(user.auth, "UserGet", name="hash"), expected)

    def test_a_waiter_that_loses_its_right_leaves_the_queue(self):
        kim, lock = self.user("kim"), rpc.proto("lock")
        request = ("/v3lockpb.Lock/Lock", lock.LockRequest(name=b"kim/lock"), lock.LockResponse)
        held = self.root.call(*request)
        waiting = kim.begin(*request)
        e2e.wait_until(lambda: self.root.prefix("kim/lock/").count == 2, "the second key in the queue")
        self.root.revoke("kim", "kim/")
        self.root.delete(held.key)
        self.assertEqual(refusal(waiting.result), DENIED)
        e2e.wait_until(lambda: self.root.prefix("kim/lock/").count == 0, "an empty queue")

    def test_a_revoked_right_ends_only_its_watchers(self):
        wes = self.user("wes")
        self.root.grant("wes", "news/", READ)
        stream = watching.Stream(wes, wes.metadata)
        for key in ("news/k", "other", "wes/k"):
            stream.send_create(key)
        news, other, own = stream.take(), stream.take(), stream.take()
        self.assertEqual([r.canceled for r in (news, other, own)], [False, True, False])
        self.assertIn(DENIED, other.cancel_reason)
        election = rpc.proto("election")
        observer = wes.channel.unary_stream("/v3electionpb.Election/Observe")(
            election.LeaderRequest(name=b"news").SerializeToString(), metadata=wes.metadata, timeout=60)
        events = self.enterContext(web.Stream(self.address, "GET", "/watch/news/k", headers=basic("wes")))
        self.assertEqual(events.status, 200)
        self.root.put("news/leader", "v")
        next(observer)

        self.root.revoke("wes", "news/")
        ended = stream.take()
        self.assertEqual((ended.watch_id, ended.canceled, ended.cancel_reason), (news.watch_id, True, other.cancel_reason))
        self.assertEqual(refusal(next, observer), DENIED)
        self.assertIn(DENIED, next(line for line in (events.line() for _ in range(20)) if line.startswith("data:")))
        self.root.put("news/k", "hidden")
        self.root.put("wes/k", "shown")
        self.assertEqual(stream.take_events(1)[0].kv.value, b"shown")

        self.root.auth("UserChangePassword", name="wes", password="another")
        self.assertIsNone(stream.responses.get(timeout=e2e.LIMIT_S))
        self.assertEqual(stream.error.code(), rpc.grpc.StatusCode.UNAVAILABLE)
        self.assertEqual(refusal(wes.range, "wes/k"), BAD_TOKEN)
        self.assertEqual(web.ask(self.address, "GET", "/kv/wes/k", headers=basic("wes")).status, 401)

    def test_plain_http_and_the_gateway(self):
        bearer = {"Authorization": "Bearer " + self.user("hal").token}
        for headers, method, path, status in [
                (basic("hal"), "PUT", "/kv/hal/k", 200), (bearer, "GET", "/kv/hal/k", 200), (bearer, "GET", "/kv/k", 403),
                (bearer, "DELETE", "/kv/k", 403), (bearer, "GET", "/watch/k", 403), (bearer, "GET", "/kv/k?wait", 403),
                (basic("hal", "wrong"), "GET", "/kv/hal/k", 401), (basic("unknown"), "GET", "/kv/hal/k", 401),
                ({"Authorization": "Basic ???"}, "GET", "/kv/hal/k", 401), ({"Authorization": "Bearer x"}, "GET", "/kv/hal/k", 401),
                ({}, "GET", "/kv/hal/k", 401), ({}, "GET", "/metrics", 401), (basic("hal"), "GET", "/metrics", 200),
                ({}, "GET", "/health", 200), ({}, "GET", "/readyz", 200)]:
            self.assertEqual(web.ask(self.address, method, path, headers=headers).status, status, (headers, path))
        token = web.post(self.address, "/v3/auth/authenticate", {"name": "hal", "password": password("hal")}).json["token"]
        self.assertEqual(web.post(self.address, "/v3/kv/range", {"key": web.b64("hal/k")}, {"Authorization": token}).json["count"], "1")
        self.assertEqual(web.post(self.address, "/v3/auth/user/list", {}, basic("root")).status, 200)
        self.assertEqual(web.post(self.address, "/v3/auth/user/list", {}, basic("hal")).status, 403)


class RightsWithPartitions(Rights):
    extra = FAST + 'partitions = ({ name = "low"; to = "e"; }, { name = "high"; from = "e"; });'


class WithoutAReplica(e2e.ClusterTest):
    extra = FAST + 'partitions = ({ name = "low"; to = "e"; }, { name = "high"; from = "e"; voters = 1; nodes = ("n1"); });'

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.root = User(cls.cluster["n1"].client_address).enable()
        cls.address = cls.cluster["n3"].client_address

    user = Rights.user
    test_leases = Rights.test_a_lease_does_not_reach_the_keys_of_others

    def test_renewals_go_on_while_a_partition_is_dead(self):
        with User(self.cluster["n2"].client_address) as root, User(self.cluster["n3"].client_address) as ned:
            root.log_in("root").add("ned")
            lease = ned.log_in("ned").ask("Lease", "LeaseGrant", TTL=600).ID
            ned.put("ned/k", "v", lease=lease)
            self.cluster["n1"].kill9()
            e2e.wait_until(lambda: root.range("a"), "group 0 has a leader")
            self.assertEqual(ned.renew(*[lease] * 200), [600] * 200)
        self.cluster["n1"].start()
        self.cluster.wait_healthy()


class Clients(unittest.TestCase):
    def test_python_etcd3_with_a_user(self):
        """Its gRPC library sends a token only over TLS."""
        cluster = secured.Cluster(1, extra=FAST)
        self.addCleanup(cluster.close)
        cluster.configure(cluster["n1"], client="accept", client_certificates="off")
        root = self.enterContext(User(cluster.start().endpoints)).enable()
        root.add("pia")
        root.auth("UserChangePassword", name="pia", password="secret")
        code, out, err = e2e.run([sys.executable, "-c", ETCD3, *cluster.endpoints.split(":"), cluster.root.ca])
        self.assertEqual((code, out.splitlines()), (0, ["b'v' b'v'", DENIED]), err)


class OpenStatus(unittest.TestCase):
    def test_an_explicit_setting_protects_listen_metrics_too(self):
        address = f"127.0.0.1:{e2e.free_port()}"
        cluster = e2e.Cluster(1, extra=f'listen_metrics = "{address}";')
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        for words in ("user add root:secret", "auth enable"):
            self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "-e", node.client_address, *words.split()])[0], 0)
        for setting, status in (("", 200), ("auth = { metrics = true; };", 401), ("", 200)):
            node.write_config(extra=setting)
            node.signal(signal.SIGHUP)
            e2e.wait_until(lambda: web.ask(address, "GET", "/metrics").status == status, f"{setting!r} gives {status}")

    def test_the_settings_open_status_members_alarms_and_metrics(self):
        cluster = e2e.Cluster(1, extra="auth = { bcrypt_cost = 4; status = false; metrics = false; };")
        self.addCleanup(cluster.close)
        root = self.enterContext(User(cluster.start().endpoints)).enable()
        stranger = self.enterContext(User(cluster.endpoints))
        for call in (("Maintenance", "Status"), ("Maintenance", "Alarm"), ("Cluster", "MemberList")):
            self.assertIsNone(refusal(stranger.ask, *call), call)
        self.assertEqual([refusal(user.ask, "Maintenance", "Alarm", action="DEACTIVATE") for user in (stranger, root)], [NO_USER, None])
        self.assertEqual(web.ask(cluster.endpoints, "GET", "/metrics").status, 200)


class Lifetime(unittest.TestCase):
    def test_a_watch_from_before_authentication_ends(self):
        cluster = e2e.Cluster(1, extra=FAST)
        self.addCleanup(cluster.close)
        stream = watching.Stream(cluster.start()["n1"].client)
        stream.create("k")
        self.enterContext(User(cluster.endpoints)).enable().put("k", "hidden")
        self.assertIsNone(stream.responses.get(timeout=e2e.LIMIT_S))
        self.assertEqual(stream.error.code(), rpc.grpc.StatusCode.UNAVAILABLE)

    def test_a_watch_ends_when_authentication_goes_off_and_on(self):
        cluster = e2e.Cluster(1, extra=FAST)
        self.addCleanup(cluster.close)
        root = self.enterContext(User(cluster.start().endpoints)).enable()
        stream = watching.Stream(root, root.metadata)
        stream.create("k")
        root.auth("AuthDisable")
        root.auth("AuthEnable")
        self.assertIsNone(stream.responses.get(timeout=e2e.LIMIT_S))
        self.assertEqual(stream.error.code(), rpc.grpc.StatusCode.UNAVAILABLE)

    def test_a_node_gets_the_users_by_a_snapshot(self):
        cluster = e2e.Cluster(3, extra=FAST, raft=f"log_keep_bytes = {LOG_KEEP};")
        self.addCleanup(cluster.close)
        away = cluster.start().followers()[0]
        away.kill9()
        root = self.enterContext(User(cluster.leader().client_address)).enable()
        root.add("ann")
        for _ in range(80):
            root.put("ann/k", "v" * 100_000)
        e2e.wait_until(lambda: all(inspecting.log_rows(node)[1] < 4 * LOG_KEEP for node in cluster.running()),
                       "the logs to be trimmed")
        away.start()
        away.wait_log("snapshot installed")
        away.wait_healthy()
        ann = self.enterContext(User(away.client_address))
        self.assertEqual(refusal(ann.range, "ann/k", serializable=True), NO_USER)
        self.assertEqual((ann.log_in("ann").range("ann/k").count, refusal(ann.range, "k")), (1, DENIED))

    def test_a_node_that_cannot_read_the_users_serves_no_call(self):
        """Without a leader it applies no entry, which would show the damage too."""
        cluster = e2e.Cluster(3, extra=FAST)
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        self.enterContext(User(node.client_address)).enable()
        for each in cluster:
            each.terminate()
        damage = "UPDATE system SET value = '{' WHERE CAST(name AS TEXT) = 'auth'; SELECT changes()"
        self.assertEqual(e2e.run(["sqlite3", os.path.join(node.group_dir, "kv.db"), damage])[1], "1\n")
        node.start()
        node.wait_log("replica waits for a copy")
        with rpc.Client(node.client_address) as stranger:
            self.assertIsNotNone(refusal(stranger.range, "k", serializable=True))

    def test_all_views_work_without_a_trusted_schema(self):
        """SQLite 3.40 then refuses most JSON functions in a view. A key may look like the JSON around it."""
        cluster = e2e.Cluster(1, extra=FAST)
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        root = self.enterContext(User(node.client_address))
        root.add("ann")
        root.auth("UserAdd", name="bob", options={"no_password": True})
        root.auth("RoleAdd", name="empty")
        root.auth("RoleGrantPermission", name="ann", perm={"key": 'ü,"range_end":"}\n'.encode()})
        root.auth("RoleGrantPermission", name="ann", perm={"permType": 1, "key": b"\xff\0", "range_end": b"\0"})
        node.terminate()

        def rows(path, query):
            code, out, err = e2e.run(["sqlite3", "-readonly", path, "PRAGMA trusted_schema=OFF; " + query])
            self.assertEqual(code, 0, f"{query}: {err}")
            return out.splitlines()

        table = os.path.join(node.group_dir, "kv.db")
        for path in (table, os.path.join(node.data_dir, "raft.db")):
            for view in rows(path, "SELECT name FROM sqlite_master WHERE type = 'view'"):
                rows(path, f"SELECT count(*) FROM (SELECT DISTINCT * FROM {view})")
        self.assertEqual(rows(table, "SELECT * FROM users_readable"), ['ann|["ann"]|1', "bob|[]|0"])
        self.assertCountEqual(rows(table, "SELECT * FROM roles_readable"),
                              ['ann|readwrite|"ann/"|"ann0"', r'ann|read|"ü,\"range_end\":\"}\n"|""', "ann|write|[255,0]|[0]",
                               "empty||null|null"])

    def test_users_survive_a_crash_and_a_restore_and_views_show_no_hash(self):
        cluster = e2e.Cluster(1, extra=FAST)
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        root = self.enterContext(User(node.client_address)).enable()
        root.add("ann")
        root.put("ann/k", "v")
        for number in range(40):  # the later ones have rows of their own
            root.grant("ann", f"t/{number}/")
        node.kill9()
        cluster.start()
        self.assertEqual(refusal(node.client.range, "ann/k"), NO_USER)
        backup = os.path.join(cluster.directory, "backup.db")
        with User(node.client_address, root.token) as again, open(backup, "wb") as file:
            for chunk in again.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", metadata=again.metadata):
                file.write(root.rpc.SnapshotResponse.FromString(chunk).blob)
        node.terminate()
        shown = e2e.run(["sqlite3", os.path.join(node.group_dir, "kv.db"),
                         "SELECT * FROM users_readable; SELECT * FROM roles_readable; SELECT * FROM system_readable"])[1]
        shown += e2e.run(["sqlite3", os.path.join(node.data_dir, "raft.db"), "SELECT op, key FROM log_readable"])[1]
        for line in ('ann|["ann"]|1', 'ann|readwrite|"ann/"|"ann0"', 'ann|readwrite|"t/39/"|"t/390"', "auth|", "put|ann/k"):
            self.assertIn(line, shown.splitlines())
        self.assertNotRegex(shown + node.log_text(), r"\$2b\$|secret of|" + root.token)

        node.wipe()
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", backup, "-f", node.config_path])
        self.assertEqual(code, 0, err)
        cluster.start()
        ann = self.enterContext(User(node.client_address)).log_in("ann")
        self.assertEqual((ann.range("ann/k").count, ann.range("t/39/k").count, refusal(ann.range, "k")), (1, 0, DENIED))


if __name__ == "__main__":
    e2e.main()
