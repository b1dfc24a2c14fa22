# SPDX-License-Identifier: Apache-2.0
"""
What a node with authentication tells a caller without credentials, and the user acme, who may use only acme/.

Every method of method_table.h and every HTTP route needs a row here. Whatever these callers must not learn contains
MARKER, and no response, header or error may have it. docs/users.md has the resulting table.
"""
import base64
import functools
import glob
import json
import os
import re
import unittest

from google.protobuf import json_format

from harness import cluster as e2e, ctl, groups, rpc, secured, web
from harness.users import DENIED, NO_USER, User, basic, password, refusal

MARKER = b"SECRET"
SPELLINGS = [MARKER, MARKER.hex().encode(), MARKER.hex().upper().encode(),
             *(base64.b64encode(b"x" * shift + MARKER)[4 if shift else 0:8] for shift in range(3))]
PARTITIONS = ('partitions = ( { name = "first"; to = "acme/m"; }, { name = "own"; from = "acme/m"; to = "other/SECRET-1"; },'
              '{ name = "lost"; from = "other/SECRET-1"; to = "x/SECRET-2"; nodes = ("n3"); },'
              '{ name = "last"; from = "x/SECRET-2"; } );')
LEASE = 77  # has a key of the other tenant
UNAVAILABLE_S = 2  # for calls that may wait for the lost partition; any result of theirs is right

# Who gets more than a rejection for the request in the row. Requests for keys name those of the other tenant.
ANYONE, USER, NEITHER = "anyone", "any user", "neither of the two"
KEY = {"key": b"other/k"}
RANGE = {"key": b"other/", "range_end": b"other0"}
ELECTION = {"name": b"other/e"}
LEADER = {"leader": {**ELECTION, "key": b"other/e/1", "rev": 1, "lease": LEASE}}
METHODS = {
    "AUTHENTICATE": (ANYONE, [{"name": "acme", "password": "wrong"}]),
    "AUTH_STATUS": (ANYONE, [{}]),
    "HEALTH_CHECK": (ANYONE, [{}]),
    "HEALTH_WATCH": (ANYONE, [{}]),
    **{name: (USER, [{}]) for name in ("STATUS", "MEMBER_LIST", "ALARM", "GET_CLUSTER", "WATCH_STATUS", "WATCH_MEMBERS", "GET_HISTORY",
                                       "COUNT_KEYS", "GET_PARTITIONS", "EXAMINE", "DIAGNOSE", "GET_TIMES", "LOG_OUT")},
    "ASK_MEMBER": (USER, [{"examine": {}}, {"cluster": {}}, {"partitions": {}}, {"status": {}}, {"history": {}}]),
    "LEASE_GRANT": (USER, [{"TTL": 600}]),
    "LEASE_TIME_TO_LIVE": (USER, [{"ID": LEASE}]),
    "AUTH_USER_GET": (USER, [{"name": "acme"}]),
    "AUTH_ROLE_GET": (USER, [{"role": "acme"}]),
    "GET_SIZES": (USER, [{"prefix": b"acme/"}]),
    **{name: (NEITHER, [RANGE]) for name in ("RANGE", "RANGE_STREAM", "DELETE_RANGE")},
    **{name: (NEITHER, [KEY]) for name in ("PUT", "ADD", "UNLOCK")},
    **{name: (NEITHER, [{**ELECTION, "lease": LEASE}]) for name in ("LOCK", "CAMPAIGN")},
    **{name: (NEITHER, [ELECTION]) for name in ("LEADER", "OBSERVE")},
    **{name: (NEITHER, [LEADER]) for name in ("PROCLAIM", "RESIGN")},
    **{name: (NEITHER, [{"ID": LEASE}]) for name in ("LEASE_REVOKE", "LEASE_KEEPALIVE")},
    "TXN": (NEITHER, [{"compare": [KEY]}, {"success": [{"request_range": RANGE}]}]),
    "WATCH": (NEITHER, [{"create_request": {**RANGE, "start_revision": 1}}]),
    "SHARE_LEASE": (NEITHER, [{**KEY, "ttl_s": 60}]),
    "PLAN": (NEITHER, [{"text": b'partitions = ( { name = "all"; } );'}]),
    **{name: (NEITHER, [{}]) for name in (
        "COMPACT", "LEASE_LEASES", "MEMBER_ADD", "MEMBER_REMOVE", "MEMBER_UPDATE", "MEMBER_PROMOTE", "DEFRAGMENT", "HASH", "HASH_KV",
        "SNAPSHOT", "MOVE_LEADER", "DOWNGRADE", "AUTH_ENABLE", "AUTH_DISABLE", "AUTH_USER_ADD", "AUTH_USER_LIST", "AUTH_USER_DELETE",
        "AUTH_USER_CHANGE_PASSWORD", "AUTH_USER_GRANT_ROLE", "AUTH_USER_REVOKE_ROLE", "AUTH_ROLE_ADD", "AUTH_ROLE_LIST",
        "AUTH_ROLE_DELETE", "AUTH_ROLE_GRANT_PERMISSION", "AUTH_ROLE_REVOKE_PERMISSION", "GET_LOAD", "GET_CLIENTS", "CLOSE_CLIENT",
        "GET_EVENTS", "SET_WISH", "REPLACE", "DRAIN", "CHANGE_PARTITIONS", "CHECK", "TELL_MEMBER", "GET_CONFIG", "GET_BACKUP_STATE",
        "EXPORT_KEYS", "LOAD_PARTITION", "REPORT_BACKUP", "RECOVER")},
}
# Other requests to methods that any user may call. A name that exists is rejected like one that does not.
REJECTED = {
    "ALARM": [{"action": "DEACTIVATE", "alarm": "NOSPACE"}, {"action": "ACTIVATE", "alarm": "NOSPACE"}],
    "ASK_MEMBER": [{name: {}} for name in ("load", "clients", "events", "config", "check")],
    "LEASE_TIME_TO_LIVE": [{"ID": LEASE, "keys": True}],
    "AUTH_USER_GET": [{"name": "root"}, {"name": "nobody"}],
    "AUTH_ROLE_GET": [{"role": "root"}, {"role": "nothing"}],
    "GET_SIZES": [{}, {"prefix": b"other/"}],
}

# By the text with which the source matches the path: who may ask on the client port, whether listen_metrics has it, and requests.
GATEWAY = ("/v3/", "/v3beta/", "/v3alpha/", "/holdfast/v1/")
ROUTES = {
    "/health": (ANYONE, True, ["GET /health", "GET /health?serializable=true", "OPTIONS /health"]),
    "/livez": (ANYONE, True, ["GET /livez?verbose", "GET /livez/serializable_read"]),
    "/readyz": (ANYONE, True, ["GET /readyz?verbose", "GET /readyz/settled?verbose", "GET /readyz/not_degraded?verbose"]),
    "/version": (ANYONE, True, ["GET /version"]),
    "/metrics": (USER, True, ["GET /metrics"]),
    "/": (ANYONE, False, ["GET /", "GET /openapi.json"]),
    "/ui": (ANYONE, False, ["GET /ui"]),
    "/ui/": (ANYONE, False, ["GET /ui/", "GET /ui/main.js"]),
    "/kv/": (NEITHER, False, ["GET /kv/other/k", "HEAD /kv/other/k", "GET /kv/?prefix", "GET /kv/other/k?wait=1", "PUT /kv/other/k",
                              "PUT /kv/other/k?ttl=60", "POST /kv/other/k?add=1", "DELETE /kv/other/?prefix"]),
    "/watch/": (NEITHER, False, ["GET /watch/other/?prefix"]),
    **{prefix: (NEITHER, False, [f"POST {prefix}auth/user/list"]) for prefix in GATEWAY},
}


def source(pattern):
    texts = []
    for path in glob.glob(os.path.join(e2e.ROOT, "src", pattern)):
        with open(path, encoding="utf-8") as file:
            texts.append(file.read())
    return "".join(texts)


@functools.cache
def method_table():
    """By name: the gRPC path, the path in the JSON gateway or "", and the class of the request."""
    types = {(module.DESCRIPTOR.package + name).replace(".", "").lower(): getattr(module, name)
             for module in map(rpc.proto, ("rpc", "election", "lock", "health", "holdfast"))
             for name in module.DESCRIPTOR.message_types_by_name}
    text = source("api/method_table.h").replace("\\\n", "")
    rows = re.findall(r'X\(([A-Z_]+),\s*"([^"]+)",\s*\w+,\s*\w+,\s*(?:NULL|"([^"]+)"),\s*\w+,\s*(\w+)', text)
    assert len(rows) == len(re.findall(r"\bX\([A-Z]", text))
    return {name: (path, json_path, types[request.replace("_", "")]) for name, path, json_path, request in rows}


class Tables(unittest.TestCase):
    def test_every_method_has_a_row(self):
        self.assertEqual(set(method_table()), set(METHODS))

    def test_every_route_has_a_row(self):
        matched = re.findall(r'(?:view_of_text\(|web_path_take\(&?\w+, )"(/[^"]*)"', source("node/client/http/*.c") + source("api/web/*.c"))
        self.assertEqual(set(matched), set(ROUTES))
        asked = [request.split()[1] for _, _, requests in ROUTES.values() for request in requests]
        for path in json.loads(source("web/openapi.json"))["paths"]:
            self.assertTrue(path.startswith(GATEWAY) or any(one.startswith(path.split("{")[0]) for one in asked), path)


class Disclosure(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(3, extra=PARTITIONS + "auth = { bcrypt_cost = 4; };")
        self.addCleanup(self.cluster.close)
        self.node, self.metrics = self.cluster["n1"], f"127.0.0.1:{e2e.free_port()}"
        self.address = self.node.client_address
        self.node.write_config(extra=f'listen_metrics = "{self.metrics}";')
        self.cluster.start()
        groups.at_rest(self.node, groups.change(self.node, action="SPLIT", at=b"y/SECRET-3"))  # now the files differ from the map
        self.members = [node.client.status().header.member_id for node in self.cluster]
        self.root = self.enterContext(User(self.address)).enable()
        self.root.add("acme")
        self.root.add("SECRET-user")
        self.root.auth("UserAdd", name="certified", options={"no_password": True})
        self.root.grant("SECRET-user", "other/")
        other = self.enterContext(User(self.address)).log_in("SECRET-user")
        other.ask("Lease", "LeaseGrant", ID=LEASE, TTL=3600)
        for key in ("other/k", "other/e/SECRET", "other/SECRET-1/SECRET"):
            other.put(key, "SECRET value", lease=LEASE if key.startswith("other/e") else 0)
        for fields in ({"service_id": 1}, {"idle": True}):
            self.call("REPORT_BACKUP", {**fields, "report": {"node": "n1", "problem": "s3://SECRET-bucket is full"}}, self.root.token)

    def token(self, name):
        return self.root.auth("Authenticate", name=name, password=password(name)).token if name else ""

    def call(self, name, fields, token, limit_s=e2e.LIMIT_S):
        """All that comes back over gRPC, up to the first message."""
        path, _, request = method_table()[name]
        answers = self.root.channel.unary_stream(path)(request(**fields).SerializeToString(), timeout=limit_s,
                                                       metadata=[("token", token)] if token else [])
        try:
            return next(answers) + repr(answers.initial_metadata()).encode()
        except rpc.grpc.RpcError as error:
            return repr((error.details(), error.trailing_metadata())).encode()
        finally:
            answers.cancel()

    def fetch(self, address, request, token, body=None, limit_s=e2e.LIMIT_S):
        """The status, and all that comes back over HTTP; of a stream, up to its first line."""
        headers = {"grpc-timeout": f"{int(limit_s)}S", **({"authorization": token} if token else {})}
        with web.Stream(address, *request.split(), body, headers) as stream:
            text = stream.answer.read() if stream.answer.length is not None else stream.answer.readline()
            return stream.status, repr(stream.answer.getheaders()).encode() + text

    def check_secrets(self, seen, user):
        for spelling in SPELLINGS:
            self.assertNotIn(spelling, seen)
        for node in [] if user else self.cluster:
            self.assertNotIn(node.client_address.encode(), seen)
            self.assertNotIn(node.peer_address.encode(), seen)

    def check_method(self, name, fields, user, allowed, limit_s):
        _, json_path, request = method_table()[name]
        answers = [self.call(name, fields, self.token(user), limit_s)]
        if json_path:
            body = json_format.MessageToJson(request(**fields), preserving_proto_field_name=True, indent=None)
            answers.append(self.fetch(self.address, f"POST /v3/{json_path}", self.token(user), body, limit_s)[1])
        for seen in answers:
            self.check_secrets(seen, user)
            self.assertEqual(DENIED.encode() in seen or NO_USER.encode() in seen, not allowed, seen)

    def check_methods(self, user, lost):
        rows = [(name, who, one) for name, (who, requests) in METHODS.items() for one in requests]
        rows += [(name, NEITHER, one) for name, requests in REJECTED.items() for one in requests]
        for name, who, fields in rows:
            allowed = who == ANYONE or (who == USER and bool(user))
            if lost and user and name.startswith("LEASE_") and not allowed:
                continue  # the check itself reads all partitions
            for more in [{"member_id": member} for member in self.members[:2]] if name == "ASK_MEMBER" else [{}]:
                with self.subTest(name, user=user, lost=lost, fields=fields):
                    self.check_method(name, {**fields, **more}, user, allowed, UNAVAILABLE_S if lost and allowed else e2e.LIMIT_S)

    def check_routes(self, user, lost):
        for who, on_metrics_port, requests in ROUTES.values():
            for request in requests:
                with self.subTest(request, user=user, lost=lost):
                    status, seen = self.fetch(self.address, request, self.token(user))
                    self.check_secrets(seen, user)
                    rejected = status in (401, 403) or NO_USER.encode() in seen  # the gateway says that with 400, like etcd's
                    self.assertEqual(rejected, who == NEITHER or (who == USER and not user), seen)
                    status, seen = self.fetch(self.metrics, request, self.token(user))
                    self.check_secrets(seen, "")
                    self.assertNotIn(b"acme", seen)
                    self.assertIn(status, (200, 503) if on_metrics_port else (404,))

    def command(self, user, *words):
        return "".join(ctl.ctl(self.address, "--user", f"{user}:{password(user)}", *words)[1:])

    def check_all(self, lost):
        for user in ("", "acme"):
            self.check_methods(user, lost)
            self.check_routes(user, lost)
        for words in (["partition", "list"], ["cluster", "status"], ["status"], ["doctor"]):
            for form in ([], ["-o", "json"]):
                self.check_secrets(self.command("acme", *words, *form).encode(), "acme")

    def test_neither_caller_learns_a_secret(self):
        examined = self.call("EXAMINE", {}, self.root.token)
        self.assertEqual(examined.count(b"s3://SECRET-bucket"), 2, "root is told, so the markers are in place")
        self.assertIn(b"x/SECRET-2", examined)
        self.check_all(lost=False)

        self.cluster["n3"].kill9()
        e2e.wait_until(lambda: b"partition lost has no leader" in self.fetch(self.metrics, "GET /health", "")[1], "/health names it")
        e2e.wait_until(lambda: self.root.put("acme/a", "1") and self.root.put("acme/z", "1"), "the other partitions have leaders")
        self.assertIn('partition lost (the keys from "other/SECRET-1" to "x/SECRET-2") has no', self.command("root", "cluster", "status"))
        self.assertIn("partition lost has no leader", self.command("acme", "cluster", "status"))
        self.check_all(lost=True)

    def test_a_user_sees_the_bounds_that_it_may_read(self):
        self.assertRegex(self.command("acme", "partition", "list"), r'first[ |]+-[ |]+"acme/m" .*\n. own[ |]+"acme/m"[ |]+\(hidden\) ')
        listed = json.loads(self.command("acme", "partition", "list", "-o", "json"))["partitions"]
        self.assertEqual([(one["from"], one["to"]) for one in listed[1:3]], [("acme/m", None), (None, None)])
        self.assertIn("may not read the bounds", self.command("acme", "partition", "split", "acme/z"))
        self.assertIn("other/SECRET-1", self.command("SECRET-user", "partition", "list"))

        self.root.call("/holdfast.v1.Cluster/ChangePartitions", rpc.proto("holdfast").ChangePartitionsRequest(
            action="SPLIT", at=b"z/SECRET-4"), rpc.proto("holdfast").ChangePartitionsResponse)
        acme = self.token("acme")

        def is_done():
            seen = self.call("GET_PARTITIONS", {}, acme)
            self.check_secrets(seen, "acme")
            return b" go to " not in seen

        e2e.wait_until(is_done, "the split ends")

    def test_a_login_does_not_tell_which_users_exist(self):
        refusals = {refusal(self.root.auth, "Authenticate", name=name, password="wrong") for name in ("acme", "certified", "nobody")}
        self.assertEqual(len(refusals), 1, refusals)


class Certificates(unittest.TestCase):
    def test_the_names_of_expiring_clients_are_those_of_users(self):
        cluster, metrics = secured.Cluster(1, extra="auth = { bcrypt_cost = 4; };"), f"127.0.0.1:{e2e.free_port()}"
        self.addCleanup(cluster.close)
        cluster.extra += f'listen_metrics = "{metrics}";'
        cluster.configure(cluster["n1"], client="accept", client_certificates="accept")
        address = cluster.start().endpoints
        self.enterContext(User(address)).enable().add("acme")
        for name in ("SECRET-1", "SECRET-2"):
            context = cluster.openssl(f"/CN={name}", cluster.ca, days=3).context()
            secured.get(self.enterContext(secured.connect(address, context)), "/version")

        def names(where, user):
            return sorted(re.findall(r'\{client="(.*)"\}', web.ask(where, "GET", "/metrics", headers=basic(user)).text))

        e2e.wait_until(lambda: names(address, "root") == ["SECRET-1", "SECRET-2"], "root sees both")
        self.assertEqual([names(address, "acme"), names(metrics, "root")], [["(hidden)"]] * 2)
        for user, name in (("root", "SECRET-1"), ("acme", "(hidden)")):
            facts = web.post(address, "/v3/cluster/examine", {}, basic(user)).json
            self.assertEqual(min(web.unb64(one["name"]) for one in facts["expiring_clients"]), name.encode())


if __name__ == "__main__":
    e2e.main()
