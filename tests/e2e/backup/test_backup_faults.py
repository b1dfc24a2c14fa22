# SPDX-License-Identifier: Apache-2.0
"""Random writes with leases, users and splits, while the service, the leader and the S3 server are killed. 100 revisions are restored."""
import random
import shutil
import tempfile
import unittest

import grpc

from harness import archive, cluster as e2e, groups, s3_server, users

REVISIONS = 100


class Faults(unittest.TestCase):
    def write(self, count):
        with users.User(self.random.choice(self.cluster.running()).client_address, timeout_s=10) as client:
            for _ in range(count):
                key, choice = self.random.choice("ahqx") + str(self.random.randrange(30)), self.random.random()
                try:
                    if choice < 0.05:
                        client.auth("RoleAdd", name=f"role{self.random.getrandbits(32)}")
                    elif choice < 0.15:
                        self.leases.append(client.ask("Lease", "LeaseGrant", TTL=3600).ID)
                        self.revisions.append(client.put(key, "leased", lease=self.leases[-1]).header.revision)
                    elif choice < 0.2 and self.leases:
                        client.ask("Lease", "LeaseRevoke", ID=self.leases.pop(0))
                    elif choice < 0.25:
                        self.revisions.append(client.delete(key, "z").header.revision)
                    else:
                        self.revisions.append(client.put(key, self.random.randbytes(200)).header.revision)
                except grpc.RpcError:
                    pass  # a leader is missing

    def hash_at(self, node, revision):
        with users.User(node.client_address) as client:
            return e2e.wait_until(lambda: client.ask("Maintenance", "HashKV", revision=revision), "a hash").hash

    def test_restores_equal_the_cluster(self):
        seed = random.getrandbits(32)
        e2e.say(f"seed {seed}")
        self.random, self.leases, self.revisions = random.Random(seed), [], []
        folder = tempfile.mkdtemp(prefix="holdfast-s3-")
        self.addCleanup(shutil.rmtree, folder)
        s3 = s3_server.S3Server(folder).start()
        self.addCleanup(s3.kill)
        c = self.cluster = archive.Archived(3, s3.settings() + " full_every_s = 8;", groups.listed(["m"]))
        self.addCleanup(c.close)
        c.start_all().wait_archived()
        for bound in (b"h", b"x"):
            self.write(40)
            active = c[c.report().node]
            c.services[active.name].kill()
            c.services[active.name].wait()
            c.start_service(active)
            self.write(40)
            groups.change(c["n1"], action="SPLIT", at=bound)
            self.write(40)
            leader = c.leader()
            leader.kill9()
            self.write(20)
            leader.start()
            c.wait_healthy()
            s3.kill()
            self.write(40)
            s3.start()
            c.wait_archived(max(self.revisions))
        last = e2e.wait_until(lambda: c["n1"].client.put("a", "last"), "a put").header.revision
        c.wait_archived(last)
        code, _, err = c.backup("verify")
        self.assertEqual(code, 0, err)
        c.stop_services()
        node = c.empty_node()
        self.addCleanup(node.close)
        for revision in self.random.sample(sorted({r for r in self.revisions if r <= last}), REVISIONS):
            restored = c.restored(node, "--rev", str(revision), "--plan")
            self.assertEqual((restored["backup_revision"], restored["hash"]), (revision, self.hash_at(c["n1"], revision)))
        c.restored(node)
        node.start()
        node.wait_healthy()
        self.assertEqual(e2e.wait_until(lambda: archive.dump(node.client), "the keys"), archive.dump(c["n1"].client))
        self.assertEqual(len(groups.partitions(node)), 4)
        with users.User(node.client_address) as new, users.User(c["n1"].client_address) as old:
            self.assertEqual(new.auth("RoleList").roles, old.auth("RoleList").roles)
            self.assertEqual(*[sorted(x.ID for x in client.ask("Lease", "LeaseLeases").leases) for client in (new, old)])
        c.check_logs()


if __name__ == "__main__":
    e2e.main()
