# SPDX-License-Identifier: Apache-2.0
"""
The commands of docs/security.md, on the operator's machine of machines.py.
service/machines.sh runs the first block with the real programs. tests/apps/test_prometheus_tls.py lets Prometheus scrape.
"""
import json
import pathlib
import shutil
import unittest

from harness import cluster as e2e, document, isolation, netns, secured
from harness.security_page import PAGE, Page

SHOP = "--cacert /etc/shop/tls/ca.crt --cert /etc/shop/tls/client.crt --key /etc/shop/tls/client.key".split()


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class Document(Page):
    def shop_reads(self, node):
        return "".join(self.app.run("holdfastctl", "-e", f"https://{node.name}:2379", *SHOP, "get", "shop/greeting", "--value-only")[1:])

    def all_may_read(self):
        for node in self.site:
            e2e.wait_until(lambda: self.shop_reads(node) == "hello\n", f"the application reads at {node.name}", every_s=0.2)
        e2e.wait_until(lambda: self.site.desk.must("holdfastctl", "put", "k", "v"), "the operator writes")

    def is_refused(self, files, reason):
        for node in self.site:
            e2e.wait_until(lambda: reason in node.run("holdfastctl", *files.options, "get", "shop/greeting")[2], reason, every_s=0.2)

    def keep(self, user):
        """A copy of the user's present files."""
        folder = shutil.copytree(self.prod / "certs/clients" / user, self.prod / f"kept-{len(self.done)}")
        return secured.Files(str(folder), "client")

    def in_browser(self, path):
        profile = self.site.desk.root / "profile"
        (profile / "Default").mkdir(parents=True, exist_ok=True)
        choice = {"auto_select_certificate": {"https://host1:2379,*": {"setting": {"filters": [{}]}}}}
        (profile / "Default/Preferences").write_text(json.dumps({"profile": {"content_settings": {"exceptions": choice}}}))
        return secured.must("env", f"HOME={self.site.desk.root}/home", "chromium", "--headless=new", "--no-sandbox", "--no-proxy-server",
                            f"--user-data-dir={profile}", f"--host-resolver-rules=MAP host1 {self.site.network.hosts['host1']}",
                            "--dump-dom", f"https://host1:2379{path}")

    def assert_bundles_are_current(self):
        for node in self.site:
            for file in (node.root / "etc/holdfast/tls").glob("*[a-z]"):
                self.assertIn(file.read_text(), (self.prod / f"node-{node.name}.sh").read_text(), file)

    def test_from_nothing_to_a_new_ca(self):
        self.follow("Prometheus")
        self.assertIn("etcd_server_has_leader 1", self.monitor.must(
            "curl", "-fsS", *(word.replace("shop/tls", "prometheus/holdfast") for word in SHOP), "https://host2:2379/metrics"))

        self.follow("Browser access")
        self.assertRegex(self.in_browser("/ui"), "<title>.*holdfast")

        self.site.add("host4")
        self.site.network.names_follow()
        self.follow("Adding a node with TLS")
        e2e.wait_until(lambda: "host4" in self.site.desk.must("holdfastctl", "member", "list"), "host4 is a member", every_s=0.2)

        first = self.keep("web")
        self.follow("Certificate rotation")
        given = (self.app.root / "etc/shop/tls/client.crt").read_text()
        self.assertNotEqual(given, pathlib.Path(first.cert).read_text())
        self.all_may_read()
        self.assert_bundles_are_current()
        for node in self.site:
            node.wait_log("new certificate files are in use port=peer")

        self.follow("Revoking a certificate")
        self.is_refused(first, "revoked")
        self.assert_bundles_are_current()
        # A node that takes a new list of revoked certificates ends the handshakes under way, also those of other clients.
        host1 = self.site["host1"]
        e2e.wait_until(lambda: host1.run("holdfastctl", "get", "shop/greeting", "--value-only")[1] == "hello\n", "the node may read")
        self.site.run_at_desk([*self.functions, "holdfastctl certs renew web", "copy_certificates"])

        old_root = self.keep("root")
        self.follow("CA rotation", self.all_may_read)
        shutil.copy(self.prod / "certs/ca.crt", old_root.ca)
        self.is_refused(old_root, "CA")
        self.assert_bundles_are_current()
        for node in self.site:
            self.assertEqual(node.run("holdfastd", "--check-config", "/etc/holdfast/holdfast.conf")[::2], (0, ""))
            self.assertNotIn("tls=no", node.log_text())
        self.assertEqual(self.done, document.shell_blocks(PAGE))
        self.site.check_logs()


if __name__ == "__main__":
    e2e.main()
