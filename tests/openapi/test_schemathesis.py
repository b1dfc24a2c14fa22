# SPDX-License-Identifier: Apache-2.0
"""
schemathesis compares three nodes with the OpenAPI file that they serve. `make test-openapi` runs this file with a Python that has
schemathesis. SEED=N chooses other requests, and EXAMPLES=N more of them.
"""
import os
import pathlib
import sys
import unittest

import schemathesis
import schemathesis.specs.openapi.checks

from harness import cluster as e2e
import hooks
from harness import isolation, web

HERE = pathlib.Path(__file__).resolve().parent
SCHEMATHESIS = str(pathlib.Path(sys.executable).with_name("schemathesis"))
SEED, EXAMPLES = os.environ.get("SEED") or "1", os.environ.get("EXAMPLES") or "100"
PASSWORD = "a password"
ANSWER_CHECKS = [hooks.headers_are_described, *schemathesis.checks.CHECKS.get_by_names(
    ["status_code_conformance", "content_type_conformance", "response_headers_conformance", "response_schema_conformance"])]


@isolation.required
class Nodes(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(3)
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        self.address = self.cluster.start()["n1"].client_address
        self.file = f"http://{self.address}/openapi.json"
        while web.ask(self.address, "PUT", "/kv/shop/greeting", "1").json["revision"] < hooks.LAST_REVISION:
            pass
        self.gateway("kv/compaction", revision=hooks.FIRST_REVISION, physical=True)

    def gateway(self, path, **message):
        answer = web.post(self.address, f"/v3/{path}", message)
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def enable_users(self):
        """The user web may read and write below shop/."""
        for user, role in (("root", "root"), ("web", "shop")):
            self.gateway("auth/user/add", name=user, password=PASSWORD)
            self.gateway("auth/role/add", name=role)
            self.gateway("auth/user/grant", user=user, role=role)
        self.gateway("auth/role/grant", name="shop", perm={"permType": "READWRITE", "key": web.b64("shop/"), "range_end": web.b64("shop0")})
        self.gateway("auth/enable")


class Generated(Nodes):
    def run_schemathesis(self, *options):
        code, out, err = e2e.run(["env", "-C", self.cluster.directory, f"PYTHONPATH={HERE}", "no_proxy=*", SCHEMATHESIS, "--no-color",
                                  "--config-file", str(HERE / "schemathesis.toml"), "run", self.file, "--seed", SEED,
                                  "--max-examples", EXAMPLES, "--suppress-health-check", "too_slow", *options],
                                 timeout_s=20 * e2e.LIMIT_S)
        print(out, err)
        self.assertEqual(code, 0, "schemathesis has found something (above)")

    def test_without_users(self):
        self.run_schemathesis()

    def test_with_users(self):
        self.enable_users()
        token = self.gateway("auth/authenticate", name="root", password=PASSWORD)["token"]
        with self.subTest("root, with a token"):
            self.run_schemathesis("--header", f"Authorization: Bearer {token}")
        with self.subTest("a user with few rights, with a password"):
            self.run_schemathesis("--phases", "examples,coverage", "--auth", f"web:{PASSWORD}")
        with self.subTest("no user"):
            self.run_schemathesis("--phases", "examples,coverage")


class Chosen(Nodes):
    """Answers that need a certain state of the store, which generated requests seldom meet."""

    def setUp(self):
        super().setUp()
        self.api = schemathesis.openapi.from_dict(web.ask(self.address, "GET", "/openapi.json").json)

    def expect(self, status, method, key, query=None, headers=None, body=None):
        """The answer has this status, and is as the file says."""
        with_body = {} if body is None else {"body": body, "media_type": "application/octet-stream"}
        case = self.api["/kv/{key}"][method].Case(path_parameters={"key": key}, query=query, headers=headers, **with_body)
        # Case.call would let the hooks change the request.
        answer = case.operation.schema.transport.send(case, base_url=f"http://{self.address}")
        self.assertEqual(answer.status_code, status, answer.content)
        case.validate_response(answer, checks=ANSWER_CHECKS)
        return answer

    def test_conditions(self):
        tag, = self.expect(200, "PUT", "a", {"ttl": 600}, body=b"1").headers["etag"]
        self.assertIn("x-holdfast-ttl", self.expect(200, "GET", "a").headers)
        self.expect(304, "GET", "a", headers={"If-None-Match": tag})
        self.expect(412, "GET", "a", headers={"If-Match": '"1"'})
        self.expect(412, "PUT", "a", headers={"If-None-Match": "*"}, body=b"2")
        self.expect(412, "POST", "a", {"add": 1}, {"If-None-Match": "*"})
        self.expect(200, "DELETE", "a", headers={"If-Match": tag})

    def test_counters_and_repetitions(self):
        for _ in range(2):
            self.expect(200, "POST", "count", {"add": 5, "ttl": 600}, {"Idempotency-Key": "once"})
        self.expect(422, "POST", "count", {"add": 6}, {"Idempotency-Key": "once"})
        self.expect(409, "POST", "count", {"add": 2**63 - 1})

    def test_lists_and_changes(self):
        lease = self.gateway("lease/grant", TTL=600)["ID"]
        for key in ("list-a", "list-b:1", "list-c%FF:1", "list-d%FF", "list-e"):
            self.assertEqual(web.ask(self.address, "PUT", f"/kv/{key}?lease={lease}", b"\xff").status, 200)
        self.expect(200, "DELETE", "list-e")
        self.assertIn("link", self.expect(200, "GET", "list-", {"prefix": "", "limit": 1}).headers)
        entries = self.expect(200, "GET", "list-", {"prefix": "", "separator": ":"}).json()
        self.assertEqual([next(iter(entry)) for entry in entries], ["key", "folder", "folder_base64", "key_base64"])
        self.expect(200, "GET", "list-", {"prefix": "", "wait": hooks.LAST_REVISION})
        self.expect(200, "GET", "list-a", {"wait": hooks.LAST_REVISION})
        self.expect(404, "GET", "list-e", {"wait": hooks.LAST_REVISION + 5})

    def test_refusals(self):
        self.expect(403, "GET", "a", headers={"Origin": "http://other.example"})
        self.expect(414, "GET", "a" * 20000)
        self.expect(415, "GET", "a", headers={"Content-Type": "application/grpc"})
        self.expect(421, "GET", "a", headers={"Host": "other.example", "Accept-Language": "en"})
        for node in ("n2", "n3"):
            self.cluster[node].kill9()
        self.expect(503, "PUT", "a", body=b"1")


if __name__ == "__main__":
    e2e.main()
