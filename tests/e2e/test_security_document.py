# SPDX-License-Identifier: Apache-2.0
"""
The commands of docs/security.md, in one shell on the operator's machine of machines.py.
service/machines.sh runs the first block with the real programs.
"""
import os
import unittest

import cluster as e2e
import document
import isolation
import machines
import netns
import secured


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class Document(unittest.TestCase):
    def test_from_nothing_to_tls_with_users(self):
        site = machines.Site(["host1", "host2", "host3"])
        self.addCleanup(site.close)
        out = site.run_at_desk(line for _, lines in document.shell_blocks(os.path.join(e2e.ROOT, "docs", "security.md")) for line in lines)
        self.assertEqual((out.count("hello"), out.count("permission denied")), (2, 1), out)
        web = secured.Files(f"{site.directory}/prod/certs/clients/web", "client")
        for node in site:
            node.wait_log("new certificate files are in use port=peer")
            self.assertNotIn("tls=no", node.log_text())
            e2e.wait_until(lambda: "revoked" in node.run("holdfastctl", *web.options, "get", "shop/greeting")[2], "web is refused")
            # A node that takes a new list of revoked certificates ends the handshakes under way, also those of other clients.
            e2e.wait_until(lambda: node.run("holdfastctl", "get", "shop/greeting", "--value-only")[1] == "hello\n", "the node may read")
        site.check_logs()


if __name__ == "__main__":
    e2e.main()
