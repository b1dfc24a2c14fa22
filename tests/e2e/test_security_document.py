# SPDX-License-Identifier: Apache-2.0
"""
The commands of docs/security.md, in one shell. The three machines are folders and ports of this one: `ssh` is a function that
runs its command here, with the folder of that machine, and `systemctl` asks this test to start the node.
"""
import os
import pathlib
import subprocess
import unittest

import cluster as e2e
import document
import secured

MACHINES = r"""
set -e -o pipefail
exec 9<&0
ask() { printf '\nASK %s\n' "$1"; read -r <&9; }
ssh() { machine=${1#root@}; eval "${2//\/etc\/holdfast/$PWD/$machine}"; }
holdfastd() { ask "adapt $machine"; command holdfastd "$@"; }
systemctl() { ask "start $machine"; }
chown() { test -d "$3"; }
holdfastctl() { command holdfastctl --timeout 50s "$@"; }
"""


class Document(unittest.TestCase):
    def adapt(self, machine):
        """Replace what all real machines may have in common."""
        node, folder = self.machines[machine], pathlib.Path(self.cluster.directory, machine)
        text = (folder / "holdfast.conf").read_text()
        for theirs, ours in (("/etc/holdfast", str(folder)), ("/var/lib/holdfast", node.data_dir),
                             ("0.0.0.0:2379", node.client_address), ("0.0.0.0:2380", node.peer_address)):
            self.assertIn(theirs, text)
            text = text.replace(theirs, ours)
        patient = "client = { request_timeout_ms = 60000; }; raft = { election_timeout_ms = 3000; disk_stall_ms = 0; };"
        (folder / "holdfast.conf").write_text(text + patient)
        node.config_path = str(folder / "holdfast.conf")
        node.tls = secured.Files(str(folder / "tls"), "node")

    def start(self, machine):
        self.machines[machine].start()
        if len(self.cluster.running()) == 3:
            self.cluster.wait_healthy()

    def test_from_nothing_to_tls_with_users(self):
        self.cluster = e2e.Cluster(3)
        self.addCleanup(self.cluster.close)
        self.machines = {node.name.replace("n", "host"): node for node in self.cluster}
        text = "\n".join(line for _, lines in document.shell_blocks(os.path.join(e2e.ROOT, "docs", "security.md")) for line in lines)
        for machine, node in self.machines.items():
            text = text.replace(f"{machine}:2379", node.client_address).replace(f"{machine}:2380", node.peer_address)
        out = ""
        with e2e.start_process(["bash", "-c", MACHINES + text], cwd=self.cluster.directory, text=True, stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                               env=dict(os.environ, PATH=f"{e2e.BIN}:{os.environ['PATH']}", no_proxy="*")) as shell:
            for line in shell.stdout:
                out += line
                if line.startswith("ASK "):
                    _, action, machine = line.split()
                    getattr(self, action)(machine)
                    print(file=shell.stdin, flush=True)
        self.assertEqual((shell.returncode, out.count("hello"), out.count("permission denied")), (0, 2, 1), out)
        for node in self.cluster:
            node.wait_log("new certificate files are in use port=peer")
            self.assertNotIn("tls=no", node.log_text())
        self.cluster.check_logs()


if __name__ == "__main__":
    e2e.main()
