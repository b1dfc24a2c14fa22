# SPDX-License-Identifier: Apache-2.0
"""
The commands of docs/security.md, in one shell on the operator's machine. `ssh` is a function that runs its command on another one
of machines.py, and then lets this test do the work of systemd. service/machines.sh runs the first block with the real programs.
"""
import os
import shlex
import subprocess
import unittest

import cluster as e2e
import document
import machines
import netns
import secured

SHELL = r"""
set -e -o pipefail
exec 9<&0
ssh() { machine=${1#root@}; shift; "on_$machine" "$*"; printf '\nAFTER %s\n' "$machine"; read -r <&9; }
holdfastctl() { command holdfastctl --timeout 50s "$@"; }
"""


@unittest.skipIf(netns.why_not(), netns.why_not())
class Document(unittest.TestCase):
    def test_from_nothing_to_tls_with_users(self):
        site = machines.Site(["host1", "host2", "host3"])
        self.addCleanup(site.close)
        text = SHELL + "".join(f'on_{m.name}() {{ {shlex.join(m.inside("sh", "-c"))} "$1"; }}\n' for m in site)
        text += "\n".join(line for _, lines in document.shell_blocks(os.path.join(e2e.ROOT, "docs", "security.md")) for line in lines)
        out = ""
        with e2e.start_process(site.desk.inside("bash", "-c", text), text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT) as shell:
            for line in shell.stdout:
                out += line
                if line.startswith("AFTER "):
                    site[line.split()[1]].obey_systemctl()
                    print(file=shell.stdin, flush=True)
        self.assertEqual((shell.returncode, out.count("hello"), out.count("permission denied")), (0, 2, 1), out)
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
