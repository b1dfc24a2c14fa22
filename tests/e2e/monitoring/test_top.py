# SPDX-License-Identifier: Apache-2.0
"""Which clients cause load: holdfastctl top and clients, the line of a slow request, and the events of a node."""
import contextlib
import http.client
import json
import os
import pty
import re
import socket
import time
import unittest

from harness import cluster as e2e, groups, inspecting, watching, web
from harness.ctl import ctl
from harness.users import User, basic, password

ROOT = ("--user", "root:" + password("root"))
SECRET = "a-secret-value"
ODD_KEY = b'odd\x1b[2J\n"\xff'


class Shared(unittest.TestCase):
    def start(self, count, *users, extra="", **more):
        self.cluster = e2e.Cluster(count, extra="auth = { bcrypt_cost = 4; };" + extra, **more)
        self.addCleanup(self.cluster.close)
        self.node = self.cluster.start()["n1"]
        self.address = self.node.client_address
        self.root = self.enterContext(User(self.address))
        for name in users:
            self.root.add(name)
        self.root.enable()

    def user(self, name, node="n1"):
        return self.enterContext(User(self.cluster[node].client_address)).log_in(name)

    def run_ctl(self, *words, code=0):
        done = ctl(self.address, *ROOT, *words)
        self.assertEqual(done[0], code, done)
        return done[1] if code == 0 else done[2]

    def ask(self, path, node=None, **request):
        answer = web.post((node or self.node).client_address, "/holdfast/v1/cluster/" + path, request, basic("root"))
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def counted(self, table, name, figure):
        """The sum over all nodes."""
        return sum(int(row.get(figure, 0)) for node in self.cluster for row in self.ask("load", node, seconds=300).get(table, [])
                   if row.get("name") == web.b64(name))


class Top(Shared):
    def test_two_busy_clients_among_100_quiet_ones(self):
        quiet = [f"quiet{i}" for i in range(100)]
        self.start(3, "lister", "writer", *quiet,
                   extra='partitions = ({ name = "a"; to = "lister/big/2"; }, { name = "b"; from = "lister/big/2"; nodes = ["n1"]; });')
        lister, writer = self.user("lister", "n2"), self.user("writer", "n3")  # these nodes have no replica of b
        for first in range(0, 3000, 100):
            self.root.ask("KV", "Txn", success=[{"request_put": {"key": b"lister/big/%d" % i, "value": bytes(300)}}
                                                for i in range(first, first + 100)])
        for i, name in enumerate(quiet):
            client = http.client.HTTPConnection(self.cluster[f"n{i % 3 + 1}"].client_address, source_address=(f"127.0.1.{i + 1}", 0))
            self.addCleanup(client.close)
            client.request("PUT", f"/kv/{name}/k", SECRET, basic(name))
            self.assertLess(client.getresponse().status, 300)
            for _ in range(3):
                writer.put("writer/hot", SECRET * 1000)
            if i % 10 == 0:
                lister.prefix("lister/big/")
        rates = json.loads(self.run_ctl("top", "--last", "5m", "--limit", "2", "-o", "json"))["rates"]
        names = {by: [row["name"] for row in rates if row["by"] == by] for by in ("user", "address", "prefix", "put key")}
        self.assertEqual(names["user"], ["lister", "writer"])
        self.assertEqual(names["prefix"], ["lister/big/", "writer/"])
        self.assertEqual((names["address"][0], names["put key"][0]), ("127.0.0.1", "writer/hot"))
        self.assertNotIn(SECRET, self.run_ctl("top", "--last", "5m"))
        # A request counts once, although other nodes have served it, and large answers came in parts.
        self.assertEqual([self.counted("users", "lister", figure) for figure in ("calls", "rows")], [10, 30000])
        self.assertEqual([self.counted("users", "writer", figure) for figure in ("calls", "rows")], [300, 300])

        folders = inspecting.folders_by_du(self.cluster["n2"], "--limit", "200", *ROOT)
        e2e.wait_until(lambda: folders == inspecting.folders_by_sql(self.node), "du agrees with sql")

        self.cluster["n3"].terminate()
        code, out, err = ctl(self.address, *ROOT, "top", "-o", "json")
        self.assertEqual((code, json.loads(out)["missing"]), (0, ["n3"]))
        self.assertIn("the clients of n3 are missing", err)

    def test_events_transactions_and_passwords_count(self):
        self.start(1, "app", "curl")
        app = self.user("app")
        stream = watching.Stream(app, app.metadata)
        stream.prefix("app/")
        for _ in range(20):
            self.root.ask("KV", "Txn", compare=[{"key": b"lock", "version": 0}], success=[{"request_put": {"key": b"app/k"}}],
                          failure=[{"request_put": {"key": b"never"}}])
        stream.take_events(20)
        self.assertEqual(web.ask(self.address, "GET", "/kv/curl/k", headers=basic("curl")).status, 404)
        self.assertEqual([self.counted("users", "app", "events"), self.counted("prefixes", "app/", "events")], [20, 20])
        self.assertEqual([self.counted("keys", key, "calls") for key in ("app/k", "lock", "never")], [20, 0, 0])
        self.assertEqual(self.counted("users", "curl", "calls"), 1)
        rows = self.counted("addresses", "127.0.0.1", "rows")
        self.assertEqual(web.ask(self.address, "GET", "/metrics", headers=basic("curl")).status, 200)
        self.assertEqual(self.counted("addresses", "127.0.0.1", "rows"), rows, "a scrape does not look like a list of all keys")

    def test_a_sample_gives_about_the_right_number(self):
        self.start(1)
        self.run_ctl("bench", "put", "--requests", "40000", "--key-count", "1", "--streams", "20")
        self.assertAlmostEqual(int(self.ask("load", seconds=300)["keys"][0]["calls"]), 40000, delta=6000)

    def test_names_stay_text_on_a_live_terminal(self):
        self.start(1)
        self.root.put(ODD_KEY, "v")
        self.root.put("long" * 100, "v")
        ours, theirs = pty.openpty()
        with e2e.start_process([e2e.HOLDFASTCTL, "-e", self.address, *ROOT, "top", "--last", "5m"], stdout=theirs) as top:
            os.close(theirs)
            shown = b""
            while shown.count(b"\x1b[H\x1b[2J") < 2:
                shown += os.read(ours, 65536)
            top.terminate()
        os.close(ours)
        self.assertIn(rb'"odd\x1b[2J\n\"\xff"', shown)
        self.assertLess(len(shown.splitlines()[1]), 60, "the figures leave room for names")
        self.assertIn(b"longlo...\r\n", shown)

    def test_only_root_may_ask(self):
        self.start(1, "app")
        for words in (["top"], ["clients"], ["clients", "close", "n1/1"]):
            code, out, err = ctl(self.address, "--user", "app:" + password("app"), *words)
            self.assertEqual((code, out), (1, ""))
            self.assertIn("permission denied", err)
        self.assertEqual(web.post(self.address, "/holdfast/v1/cluster/events", {}, basic("app")).status, 403)
        self.assertIn("--last", self.run_ctl("top", "--last", "6m", code=64))


class Clients(Shared):
    def of(self, user):
        return [client for client in json.loads(self.run_ctl("clients", "-o", "json"))["clients"] if client["user"] == user]

    def test_list_and_close(self):
        self.start(3, "app", "deaf", extra=groups.listed(["app/m"]))
        app = self.user("app", "n2")
        stream = watching.Stream(app, app.metadata)
        ids = [stream.prefix("app/").watch_id for _ in range(3)]
        stream.cancel(ids[0])
        self.assertTrue(stream.take().canceled)
        self.assertEqual([(c["connection"][:3], c["watchers"], c["open_calls"]) for c in self.of("app")], [("n2/", 2, 1)])

        for i in range(12):
            self.root.put(f"deaf/{i}", bytes(1 << 20))
        deaf = self.enterContext(socket.create_connection(("127.0.0.1", self.node.client_port), e2e.LIMIT_S))
        login = basic("deaf")["Authorization"]
        deaf.sendall(f"GET /kv/deaf/?prefix HTTP/1.1\r\nHost: localhost\r\nAuthorization: {login}\r\n\r\n".encode())
        [found] = e2e.wait_until(lambda: [c for c in self.of("deaf") if c["unsent_bytes"] > 0], "an answer waits")
        self.assertEqual(found["address"], "%s:%d" % deaf.getsockname())
        self.assertRegex(self.run_ctl("clients", "--limit", "1"), r"\n[23] of \d+ connections")  # n3 may have none
        self.assertEqual(self.run_ctl("clients", "close", found["connection"]), f"closed {found['connection']}\n")
        while deaf.recv(1 << 20):
            pass
        self.assertEqual((len(self.of("deaf")), len(self.of("app"))), (0, 1))
        self.assertIn("no connection with that id", self.run_ctl("clients", "close", found["connection"], code=1))
        self.assertIn("no member 'n9'", self.run_ctl("clients", "close", "n9/1", code=1))
        for words in (["close"], ["close", "17"], ["close", "n1/-1"], ["close", "n1/1x"], ["n1/1"]):
            self.assertIn("close", self.run_ctl("clients", *words, code=64))

        event = [event for event in self.ask("events")["events"] if event["event"] == "client closed by an operator"][0]
        self.assertEqual((event["level"], web.unb64(event["details"]).decode()), ("notice", "remote=" + found["address"]))
        self.assertAlmostEqual(int(event["time_ms"]) / 1000, time.time(), delta=600)


class Events(Shared):
    def test_frequent_events_do_not_push_out_rare_ones(self):
        self.start(1)
        for _ in range(11):
            with contextlib.ExitStack() as stack:
                for _ in range(100):
                    stack.enter_context(socket.create_connection(("127.0.0.1", self.node.client_port), e2e.LIMIT_S))
                for client in self.ask("clients")["clients"]:
                    if "protocol" not in client:
                        self.ask("clients/close", id=client["id"])
        events = [event["event"] for event in self.ask("events")["events"]]
        self.assertEqual((len(events), events[0], events[-1]), (1024, "starting", "client closed by an operator"))


class Slow(Shared):
    def test_the_line_names_the_client_and_the_stage(self):
        """No majority answers, so the puts wait for their commit until the request timeout."""
        self.start(3, extra="client = { threads = 1; request_timeout_ms = 1000; };", election_timeout_ms=3000)
        leader = self.cluster.leader()
        root = self.user("root", leader.name)
        followers = self.cluster.followers()
        for node in followers:
            node.pause()
            self.addCleanup(node.resume)
        put = root.rpc.PutRequest(key=ODD_KEY, value=SECRET.encode())
        for call in [root.begin("/etcdserverpb.KV/Put", put, root.rpc.PutResponse) for _ in range(50)]:
            self.assertIsNotNone(call.exception())
        leader.wait_log("slow request")
        [line] = re.findall("slow request .*", leader.log_text())
        self.assertRegex(line, r'method=Put user="root" remote=127.0.0.1:\d+ ' + re.escape(r'key="odd\x1b[2J\n\"\xff" result="etcdserver'))
        ms = {name: int(value) for name, value in re.findall(r"(\w+)_ms=(\d+)", line)}
        self.assertEqual(max(("client", "access", "turn", "store"), key=ms.get), "store")
        self.assertEqual(max(("commit", "disk", "apply"), key=ms.get), "commit")
        self.assertNotIn(SECRET, line)


if __name__ == "__main__":
    e2e.main()
