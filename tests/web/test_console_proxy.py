#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The console in a browser behind the manual's nginx and HAProxy, and under a host name that the node does not know."""
import pathlib
import shlex

from harness.browser import Browser
from console import ConsoleTest

from harness import cluster as e2e, proxies, users

STATES = "tbody td[data-title=State]"
ALIAS = "alias.example"


class NamedHosts(ConsoleTest):
    """In this browser two names lead to loopback, and the proxy's self-signed certificate is accepted."""

    @classmethod
    def setUpClass(cls):
        rules = f"MAP {proxies.NAME} 127.0.0.1, MAP {ALIAS} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.*"
        cls.browser = cls.enterClassContext(Browser([f"--host-resolver-rules={rules}", "--ignore-certificate-errors"]))

    def setUp(self):
        self.addCleanup(self.browser.get, "about:blank")

    def cluster_with_users(self, count, name="test"):
        cluster = self.new_cluster(count, name=name, election_timeout_ms=2000, heartbeat_ms=200,
                                   extra=proxies.NODE_SETTINGS + "auth = { bcrypt_cost = 4; token_ttl_s = 3600; };").start()
        root = users.User(self.node.client_address)
        root.enable()
        root.close()
        self.headers = users.basic("root")
        return cluster

    def new_proxy(self, kind):
        proxy = proxies.Proxy(kind)
        self.addCleanup(proxy.close)
        return proxy

    def log_in(self):
        self.browser.fill("User", "root")
        self.browser.fill("Password", users.password("root") + "\n")

    def command(self, tool):
        self.browser.execute_script("arguments[0].click()", self.browser.named(tool))
        self.browser.wait_text(tool, "#command-0")
        return shlex.split(self.browser.texts("#command-0")[0])

    def use_console(self, kind, prefix):
        b = self.browser
        cluster = self.cluster_with_users(3)
        proxy = self.new_proxy(kind)
        proxy.start(proxy.from_manual(cluster, prefix))
        b.get(proxy.origin + prefix)
        self.log_in()
        self.assertEqual(b.current_url, f"{proxy.origin}{prefix}/ui/")
        self.wait_lines(STATES, ["up"] * 3)
        b.press("Keys")
        b.wait_text("There are no keys.")
        self.put("before", "first")
        self.wait_lines("#changes a", ["before"])

        self.go("key", key="before")
        b.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=proxy.directory)
        b.press("Download")
        e2e.wait_until(lambda: [path.read_text() for path in pathlib.Path(proxy.directory).glob("before*")] == ["first"], "it is saved")
        b.press("Copy as command")
        self.assertEqual(self.command("curl")[-1], f"{proxy.origin}{prefix}/kv/before")
        _, endpoints, *_ = self.command("holdfastctl")
        self.assertCountEqual(endpoints.removeprefix("--endpoints=").split(","), [node.client_address for node in cluster])
        b.press("Close")

        # The nodes do not speak TLS, so the page can continue only through the proxy.
        b.execute_script("await Promise.all(['keys', 'key'].map(view => import(new URL(`views/${view}.js`, location.href))))")
        home = cluster[b.texts("#connection")[0].split()[-1]]
        home.kill9()
        self.node = cluster.leader()
        self.put("before", "second")
        b.wait_text("second", "pre.value")
        e2e.wait_until(lambda: b.texts("#connection")[0] in [f"connected to {node.name}" for node in cluster.running()], "it reconnects")
        b.press("Edit")
        b.fill("Value", "edited")
        self.submit("Save")
        self.assertEqual(self.stored("before"), b"edited")

    def test_nginx_under_a_prefix(self):
        self.use_console("nginx", "/store")

    def test_nginx_at_the_root(self):
        self.use_console("nginx", "")

    def test_haproxy_under_a_prefix(self):
        self.use_console("haproxy", "/store")

    def test_haproxy_at_the_root(self):
        self.use_console("haproxy", "")

    def test_two_clusters_on_one_origin_have_separate_logins(self):
        b = self.browser
        clusters = {name: self.cluster_with_users(1, name) for name in ("red", "blue")}
        proxy = self.new_proxy("nginx")
        places = "".join(f"location /ui/{name}/ {{ proxy_pass http://{cluster.endpoints}/; }}\n" for name, cluster in clusters.items())
        proxy.start(f"server {{ listen {proxy.address}; proxy_set_header Host $http_host;\n{places} }}")
        for name in clusters:
            b.get(f"http://{proxy.address}/ui/{name}/")
            self.assertNotIn("expired", self.browser.named("User").find_element("xpath", "ancestor::dialog").text)
            self.log_in()
            self.wait_lines("#cluster", [name])
        b.press("Log out")
        b.get(f"http://{proxy.address}/ui/red/")
        self.wait_lines("#cluster, dialog", ["red"])

        clusters["red"]["n1"].kill9()
        b.wait_text(f"no node behind {proxy.address} is responding", "#outage")

    def test_a_page_under_an_unknown_name_cannot_pose_as_a_runtime(self):
        """That is DNS rebinding. Over plain HTTP the browser sends no Sec-Fetch-*, and the page hides what it can."""
        b = self.browser
        self.new_cluster(1).start()
        self.put("secret", "value")
        b.get(f"http://{ALIAS}:{self.node.client_port}/kv/secret")
        b.wait_text("421 browsers may not use this host name")
        for agent in "node", "Deno/2.9.6", "Mozilla/5.0 PowerShell/7.4.6":
            b.devtools("Emulation.setUserAgentOverride", userAgent=agent)  # as a page can in Firefox
            self.addCleanup(b.devtools, "Emulation.setUserAgentOverride", userAgent="")
            for more in {}, {"Accept-Language": ""}, {"Range": "bytes=0-"}:
                headers = {"Accept-Language": "*", "Sec-Fetch-Mode": "cors", "Accept-Encoding": "gzip,br", **more}
                status = b.execute_script(
                    "return (await fetch('/kv/secret', {headers: arguments[0], referrerPolicy: 'no-referrer'})).status", headers)
                self.assertEqual(status, 421, (agent, headers))


if __name__ == "__main__":
    e2e.main()
