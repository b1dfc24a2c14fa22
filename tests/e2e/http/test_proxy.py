# SPDX-License-Identifier: Apache-2.0
"""The HTTP API behind the manual's nginx and HAProxy, with TLS and users, and behind an nginx that has nothing but proxy_pass."""
import contextlib
import http.client
import json
import re
import select
import socket
import socketserver
import threading
from urllib.parse import quote, urljoin, urlsplit

from harness import cluster as e2e, proxies, users, web
from harness.web import b64

BROWSER = {"Accept": "text/html", "Accept-Language": "en"}
# As written in a path, and the key that it names.
ODD_KEYS = {"a/b": b"a/b", "a//b": b"a//b", "a/../b": b"a/../b", "a/./b": b"a/./b", "c%2Fd": b"c/d", "c%252Fd": b"c%2Fd",
            "%2e%2e/x": b"../x", "../../y": b"../../y", "q%3Fr%23s%20t+u;v": b"q?r#s t+u;v", "%FF%0A": b"\xff\n", "store/": b"store/"}


class Behind:
    """What works behind every proxy."""

    prefix = "/store"
    tls = None
    headers = {}

    def ask(self, method, path, body=None, headers=None):
        return web.ask(self.proxy.address, method, self.prefix + path, body, {**self.headers, **(headers or {})}, tls=self.tls)

    def stream(self, method, path, request=None):
        body = None if request is None else json.dumps(request)
        return self.enterContext(web.Stream(self.proxy.address, method, self.prefix + path, body, self.headers, tls=self.tls))

    def put(self, key, value="v"):
        answer = self.ask("PUT", "/kv/" + key, value)
        self.assertEqual(answer.status, 200, (key, answer))
        return answer.json["revision"]

    def follow(self, path, reference):
        """The path that a client requests next, without the prefix."""
        target = urlsplit(urljoin(f"//{self.proxy.address}{self.prefix}{path}", reference))
        self.assertEqual(target.netloc, self.proxy.address)
        self.assertTrue(target.path.startswith(self.prefix + "/"), reference)
        return target.path.removeprefix(self.prefix) + ("?" + target.query if target.query else "")

    def pages(self, path):
        keys = []
        while path:
            answer = self.ask("GET", path)
            self.assertEqual(answer.status, 200, answer)
            keys += [pair["key"].encode() if "key" in pair else web.unb64(pair["key_base64"]) for pair in answer.json]
            path = "link" in answer.headers and self.follow(path, re.fullmatch(r'<(.*)>; rel="next"', answer.headers["link"])[1])
        return keys

    def test_streams_deliver_each_message_while_they_stay_open(self):
        events = self.stream("GET", "/watch/live")
        watch = self.stream("POST", "/v3/watch", {"create_request": {"key": b64("live")}})
        self.assertTrue(watch.json()["result"]["created"])
        for value in "one", "two":
            self.put("live", value)
            self.assertIn(value, next(line for line in iter(events.line, "") if line.startswith("data:")))
            self.assertEqual(watch.json()["result"]["events"][0]["kv"]["value"], b64(value))
        self.assertIn("status", self.stream("POST", "/v3/cluster/member/watch", {}).json()["result"])
        lease = self.ask("POST", "/v3/lease/grant", '{"TTL": 1000}').json["ID"]
        self.assertEqual(self.stream("POST", "/v3/lease/keepalive", {"ID": lease}).json()["result"]["TTL"], "1000")

    def test_a_long_poll_gets_the_change(self):
        revision = self.put("job", "old")
        waiting = web.connect(self.proxy.address, e2e.LIMIT_S, self.tls)
        self.addCleanup(waiting.close)
        waiting.request("GET", f"{self.prefix}/kv/job?wait={revision}", headers=self.headers)
        self.put("job", "new")
        self.assertEqual(waiting.getresponse().read(), b"new")

    def test_links_and_redirects_stay_under_the_prefix(self):
        keys = [f"pages/{i}" for i in range(5)]
        for key in keys:
            self.put(key)
        self.assertEqual(self.pages("/kv/pages/?prefix&limit=2"), [key.encode() for key in keys])
        for path in "/", "/ui":
            self.assertEqual(self.follow(path, self.ask("GET", path, None, BROWSER).headers["location"]), "/ui/")
        self.assertIn("<html", self.ask("GET", "/ui/", None, BROWSER).text)
        self.assertEqual(self.ask("GET", "/").status, 404)
        self.assertEqual(self.follow("/openapi.json", self.ask("GET", "/openapi.json").json["servers"][0]["url"]), "/")


class PlainNginx(Behind, e2e.ClusterTest):
    count = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.proxy = proxies.Proxy("nginx")
        cls.addClassCleanup(cls.proxy.close)
        cls.proxy.start(f"server {{ listen {cls.proxy.address}; proxy_http_version 1.0;"  # the default before nginx 1.29.7
                        f" location /store/ {{ proxy_pass http://{cls.cluster['n1'].client_address}/; }} }}")

    def test_idle_streams_keep_the_proxy_from_closing_them(self):
        request = {"create_request": {"key": b64("idle")}}
        direct = self.enterContext(web.Stream(self.cluster["n1"].client_address, "POST", "/v3/watch", json.dumps(request)))
        direct.json()
        watch, events = self.stream("POST", "/v3/watch", request), self.stream("GET", "/watch/idle")
        watch.json()
        self.assertEqual(watch.answer.read(1), b" ")
        self.assertIn(": still here\n", iter(events.line, ""))
        self.put("idle")
        self.assertIn("events", watch.json()["result"])
        self.assertRegex(direct.line(), r'^\{"result"')


class Manual(Behind):
    extra = proxies.NODE_SETTINGS + "auth = { bcrypt_cost = 4; };"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = users.User(cls.cluster["n1"].client_address)
        root.enable()
        root.close()
        cls.proxy = proxies.Proxy(cls.kind)
        cls.addClassCleanup(cls.proxy.close)
        cls.proxy.start(cls.proxy.from_manual(cls.cluster, cls.prefix))
        cls.tls = cls.proxy.context
        cls.headers = {"Host": f"{proxies.NAME}:{cls.proxy.port}", **users.basic("root")}

    def test_keys_arrive_unchanged(self):
        for path in ODD_KEYS:
            self.put("odd/" + path, path)
        self.assertEqual(self.pages("/kv/odd/?prefix&limit=1"), sorted(b"odd/" + key for key in ODD_KEYS.values()))
        self.assertEqual([self.ask("GET", "/kv/odd/" + path).text for path in ODD_KEYS], list(ODD_KEYS))
        self.put("/registry//1")
        self.put("/registry//2")
        self.assertEqual(self.pages("/kv//registry//?prefix&limit=1"), [b"/registry//1", b"/registry//2"])

    def test_the_longest_keys_and_large_values_pass(self):
        keys = [b"long/" + bytes([byte]) * 2000 for byte in (0xfe, 0xff)]
        value = b"x" * 1_500_000
        self.put(quote(keys[0]), value)
        self.assertEqual(self.ask("POST", "/v3/kv/put", json.dumps({"key": b64(keys[1]), "value": b64(value)})).status, 200)
        self.assertEqual(self.pages("/kv/long/?prefix&limit=1"), keys)
        self.assertEqual(self.ask("GET", "/kv/" + quote(keys[1])).body, value)

    def test_users_and_origins_are_checked(self):
        self.assertEqual(self.ask("GET", "/kv/a", None, users.basic("root", "wrong")).status, 401)
        for origin, status in (self.proxy.origin, 200), (self.proxy.origin.replace("https", "http"), 403), ("https://evil.example", 403):
            self.assertEqual(self.ask("PUT", "/kv/a", "v", {"Origin": origin, "X-Forwarded-Proto": "http"}).status, status, origin)
        self.assertEqual(self.ask("GET", "/kv/a", None, {**BROWSER, "Host": "evil.example"}).status, 421)


class Nginx(Manual, e2e.ClusterTest):
    kind = "nginx"


class NginxAtTheRoot(Nginx):
    prefix = ""


class Haproxy(Manual, e2e.ClusterTest):
    kind = "haproxy"


class HaproxyAtTheRoot(Haproxy):
    prefix = ""


class Link(socketserver.ThreadingTCPServer):
    """The network between a proxy and a node. It breaks a connection instead of delivering the response to a request for a path
    with "lost" in it. `requests` gets the first bytes of each such request."""

    daemon_threads = True

    def __init__(self, node, requests):
        super().__init__(("127.0.0.1", 0), None)
        self.node, self.requests = node, requests
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def finish_request(self, front, _):
        host, port = self.node.client_address.rsplit(":", 1)
        breaks = False
        with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as back:
            while True:
                source = select.select([front, back], [], [])[0][0]
                data = source.recv(65536)
                if not data or (breaks and source is back):
                    return
                if re.match(rb"[A-Z]+ /\S*lost", data):
                    breaks = True
                    self.requests.append(data[:40])
                (back if source is front else front).sendall(data)

    def close(self):
        self.shutdown()
        self.server_close()


class NginxFailures(e2e.ClusterTest):
    """The manual's configuration sends a write at most once, but still avoids nodes that are down."""

    kind, count, extra = "nginx", 1, proxies.NODE_SETTINGS
    nodes_down = 2

    def setUp(self):
        self.requests = []
        self.link = Link(self.cluster["n1"], self.requests)
        self.addCleanup(self.link.close)

    def start_proxy(self, addresses):
        self.proxy = proxies.Proxy(self.kind)
        self.addCleanup(self.proxy.close)
        # Without health checks, HAProxy does not know beforehand which nodes are down.
        self.proxy.start(re.sub(r"(?m) check$", "", self.proxy.from_manual(self.cluster, "/store", addresses)))

    def ask(self, method, path, body=None, headers=None):
        return web.ask(self.proxy.address, method, "/store" + path, body, headers, tls=self.proxy.context)

    def test_a_write_is_not_resent_when_its_response_is_lost(self):
        writes = [("PUT", "/kv/lost", "v"), ("PUT", "/kv/lost", "v" * 1_000_000), ("DELETE", "/kv/lost", None),
                  ("DELETE", "/kv/lost?prefix", None), ("POST", "/kv/lost?add=1", None),
                  ("POST", "/v3/kv/put?lost", json.dumps({"key": b64("lost")}))]
        for write in writes:
            for reuses_connection in False, True:
                self.start_proxy([self.link.address] * 3)
                if reuses_connection:
                    self.assertEqual(self.ask("PUT", "/kv/warm", "v").status, 200)
                self.requests.clear()
                with contextlib.suppress(http.client.RemoteDisconnected):
                    self.assertIn(self.ask(*write).status, (502, 503), write[:2])
                self.assertEqual(len(self.requests), 1, self.requests)

    def test_a_write_goes_to_the_node_that_is_up(self):
        for position in range(3):
            for method, body in ("PUT", "v" * 1_000_000), ("DELETE", None):
                is_down = [(position + i) % 3 < self.nodes_down for i in range(3)]
                self.start_proxy([f"127.0.0.1:{e2e.free_port()}" if down else self.link.address for down in is_down])
                self.assertEqual(self.ask(method, "/kv/up", body).status, 200, (position, method))
                self.assertEqual([kv.value.decode() for kv in self.cluster["n1"].client.range("up").kvs], [body] if body else [])

    def test_a_write_fails_when_no_node_is_up(self):
        self.start_proxy([f"127.0.0.1:{e2e.free_port()}" for _ in range(3)])
        self.assertIn(self.ask("PUT", "/kv/down", "v").status, (500, 503))

    def test_the_client_can_retry_with_its_idempotency_key(self):
        self.start_proxy([self.link.address] * 3)
        responses = [self.ask("PUT", "/kv/again", "v", {"Idempotency-Key": "a", "If-None-Match": "*"}) for _ in range(2)]
        self.assertEqual([(r.status, r.text) for r in responses], [(200, responses[0].text)] * 2)


class HaproxyFailures(NginxFailures):
    kind = "haproxy"
    nodes_down = 1  # for more, it needs its health checks


if __name__ == "__main__":
    e2e.main()
