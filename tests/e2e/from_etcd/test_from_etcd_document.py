# SPDX-License-Identifier: Apache-2.0
"""The move and the way back of docs/from-etcd.md, run as they are written there, with Debian's etcd."""
import os
import shutil
import unittest

from harness import cluster as e2e, ctl, document, etcd, isolation
from harness.users import User

PAGE = os.path.join(e2e.ROOT, "docs", "from-etcd.md")
START = "systemctl start holdfastd"


@isolation.required
class Page(unittest.TestCase):
    def follow(self, blocks):
        printed = ""
        for hosts, lines in blocks:
            text = "\n".join(line for line in lines if line != START)
            for theirs, ours in self.names.items():
                text = text.replace(theirs, ours)
            self.assertNotRegex(text, r":23(79|80)\b", "each address of the page becomes one of this test")
            code, out, err = e2e.run(["env", "-C", self.cluster.directory, f"PATH={e2e.BIN}:{os.environ['PATH']}", "bash", "-ec", text])
            self.assertEqual(code, 0, text + out + err)
            printed += out
            for node in [self.cluster["n" + host[-1]] for host in hosts if START in lines]:
                node.start()
                node.wait_healthy()
        return printed

    def test_to_holdfast_and_back(self):
        old, self.cluster = etcd.Etcd(), e2e.Cluster(3)
        self.addCleanup(old.close)
        self.addCleanup(self.cluster.close)
        first, peer = self.cluster["n1"], f"127.0.0.1:{e2e.free_port()}"
        self.names = {"etcd1:2379": old.address, "etcd1:2380": peer,
                      **{f"host{i}:2379": node.client_address for i, node in enumerate(self.cluster, 1)},
                      "/etc/holdfast/holdfast.conf": first.config_path, "/var/lib/etcd": self.cluster.directory,
                      "etcdutl": shutil.which("etcdutl") or "etcdctl"}
        with User(old.address) as client:
            client.put("before", "v", lease=client.ask("Lease", "LeaseGrant", TTL=3600).ID)
            client.add("app")
        self.assertIn("B: revision 2, 1 key, 1 lease, 1 user, 1 role", self.follow(document.shell_blocks(PAGE, "Migration steps")))
        old.close()
        self.cluster["n3"].client.put("after", "v")

        *restore, compare = document.shell_blocks(PAGE, "Rollback to etcd")
        self.follow(restore)
        back = ctl.Running([etcd.ETCD, "--name=etcd1", f"--data-dir={self.cluster.directory}/back", f"--listen-peer-urls=http://{peer}",
                            f"--listen-client-urls=http://{old.address}", f"--advertise-client-urls=http://{old.address}"])
        self.addCleanup(back.close)
        e2e.wait_until(lambda: e2e.http_get(old.address, "/health")[0] == 200, "etcd is healthy")
        self.assertIn("B: revision 3, 2 keys, 1 lease, 1 user, 1 role", self.follow([compare]))


if __name__ == "__main__":
    e2e.main()
