# SPDX-License-Identifier: Apache-2.0
"""The backup service, restore, verification and undo, with an archive in a directory."""
import hashlib
import json
import os
import struct
import tempfile
import time
import unittest

from harness import archive, cluster as e2e, groups, users


class Backups(unittest.TestCase):
    def begin(self, *words, **more):
        self.cluster = archive.Archived(*words, **more)
        self.addCleanup(self.cluster.close)
        self.cluster.start_all().wait_archived()
        self.client = users.User(self.cluster["n1"].client_address)
        self.addCleanup(self.client.close)
        return self.cluster

    def put(self, key, value, **more):
        revision = self.client.put(key, value, **more).header.revision
        self.cluster.wait_archived(revision)
        return revision

    def start(self, node):
        self.addCleanup(node.close)
        node.start()
        node.wait_healthy()
        client = users.User(node.client_address)
        self.addCleanup(client.close)
        return client

    def test_a_lost_cluster_returns_with_partitions_users_and_leases(self):
        c = self.begin(3, extra=groups.listed(["m"]))
        self.client.add("anna")
        lease = self.client.ask("Lease", "LeaseGrant", TTL=3600).ID
        self.client.put(b"a\xff", b"\0", lease=lease)
        self.put("z", "kept")
        wanted, good_s = archive.dump(self.client), int(time.time()) + 2
        e2e.wait_until(lambda: time.time() > good_s + 1, "the second to restore is over")
        self.client.delete(b"\0", b"\0")
        last = self.put("later", "1")
        code, out, err = c.backup("verify")
        self.assertEqual((code, "cluster's hash" in out), (0, True), err)
        c.stop_services()
        for node in c:
            node.kill9()
            node.wipe()
        self.assertEqual(c.backup("verify")[0], 4)
        c["n2"].start()
        c["n2"].wait_log("holdfastctl backup restore")
        c.restored(c["n1"], "--at", time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(good_s)))
        c["n1"].start()
        c["n3"].start()
        c.wait_healthy()
        self.assertEqual(e2e.wait_until(lambda: archive.dump(c["n2"].client), "the keys are back"), wanted)
        self.assertGreater(c["n3"].client.put("new", "1").header.revision, last)
        self.assertEqual(sorted(groups.partitions(c["n1"])), ["p0", "p1"])
        with users.User(c["n1"].client_address) as client:
            self.assertEqual(list(client.auth("UserGet", name="anna").roles), ["anna"])
            self.assertEqual(client.ask("Lease", "LeaseTimeToLive", ID=lease).grantedTTL, 3600)
        c.check_logs()

    def test_a_restore_moves_or_copies_its_temporary_file(self):
        """/dev/shm is another file system than the data directory's."""
        c = self.begin(1)
        self.put("k", "v")
        wanted = archive.dump(self.client)
        c.stop_services()
        for parent in (c.directory, "/dev/shm"):
            with self.subTest(parent), tempfile.TemporaryDirectory(dir=parent) as temporary:
                c.environment["TMPDIR"], node = temporary, c.empty_node()
                self.addCleanup(node.close)
                node.data_dir = f"{c.directory}/restored-{os.path.basename(temporary)}"
                node.write_config([node])
                c.restored(node)
                self.assertEqual(os.listdir(temporary), [])
                self.assertEqual(os.stat(f"{node.data_dir}/group-0/kv-0.db").st_mode & 0o777, 0o640)
                self.assertEqual(archive.dump(self.start(node)), wanted)

    def test_a_restored_table_inherits_group_and_acl_from_its_directory(self):
        def access(path):
            return os.stat(path).st_gid, os.stat(path).st_mode, {name: os.getxattr(path, name) for name in os.listxattr(path)}

        def share_by_group(path):
            os.chown(path, -1, 4321 if os.geteuid() == 0 else max([os.getegid(), *os.getgroups()]))
            os.chmod(path, 0o2750)

        def share_by_acl(path):
            entries = ((1, 7, 0), (2, 5, 4321), (4, 5, 0), (16, 5, 0), (32, 0, 0))  # owner, one more user, group, mask, others
            os.setxattr(path, "system.posix_acl_default", struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *e) for e in entries))

        c = self.begin(1)
        self.put("k", "v")
        c.stop_services()
        for share in (share_by_group, share_by_acl):
            with self.subTest(share.__name__):
                node = c.empty_node()
                node.data_dir = f"{c.directory}/{share.__name__}"
                node.write_config([node])
                os.mkdir(node.data_dir)
                share(node.data_dir)
                c.restored(node)
                self.assertEqual(access(f"{node.data_dir}/group-0/kv-0.db"), access(f"{node.data_dir}/raft.db"))

    def test_each_file_is_removed_cut_damaged_and_replaced(self):
        c = self.begin(1)
        revisions = [1] + [self.put(f"key{i}", "value") for i in range(3)]
        c.stop_services()
        node, files = c.empty_node(), c.files()
        self.assertEqual(len(files), 4)
        for path, good in zip(files, revisions[:3] + [0]):  # the changes, then the full copy
            whole = path.read_bytes()
            self.assertIn(hashlib.sha256(whole).hexdigest(), path.name)
            foreign = files[files.index(path) - 1].read_bytes()
            for content in (None, whole[:-1], whole[:9] + bytes([whole[9] ^ 1]) + whole[10:], foreign):
                with self.subTest(file=path.name, content=content):
                    path.unlink()
                    if content is not None:
                        path.write_bytes(content)
                    named = path.name if content is not None else path.name[:28] + "*" if good else "the full copy before"
                    answers = [c.backup("verify"), c.backup("restore", node=node)
                               if content is not None or path != files[2] else c.backup("verify")]
                    path.write_bytes(whole)
                    for code, _, err in answers:
                        self.assertEqual(code, 1, err)
                        self.assertIn(named, err)
                        self.assertIn(f"last good point is revision {good} " if good else "no good point", err)
                    self.assertFalse(os.path.exists(node.data_dir))
        self.assertEqual(c.restored(node)["keys"], 3)

    def test_compaction_makes_a_hole_and_undo_takes_the_archive(self):
        c = self.begin(1)
        good = self.put("app/a", "1")
        c.stop_services()
        self.client.delete("app/a")
        self.client.put("x", "1")
        last = self.client.put("x", "2").header.revision
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "-e", c.endpoints, "compact", str(last), "--physical"])[0], 0)
        c.start_service(c["n1"])
        c.wait_archived(last)
        listed = json.loads(c.backup("list", "-o", "json")[1])
        self.assertEqual([(s["from"]["revision"], s["until"]["revision"]) for s in listed["restorable"]], [(1, good), (last, last)])
        self.assertEqual([hole["after"]["revision"] for hole in listed["holes"]], [good])
        code, _, err = c.backup("restore", "--rev", str(good + 1), node=c.empty_node())
        self.assertEqual((code, f"(--rev {good})" in err), (1, True), err)
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "-e", c.endpoints, "undo", "app/", "--rev", str(good), "-f", c["n1"].config_path])
        self.assertEqual(code, 0, err)
        self.assertEqual(self.client.range("app/a").kvs[0].value, b"1")

    def test_an_idle_cluster_uploads_nothing_and_old_copies_go(self):
        c = self.begin(1, "full_every_s = 1; verify_every_s = 1; keep_hourly = 0; keep_daily = 0; keep_weekly = 0;")
        revision = self.put("a", "1")
        e2e.wait_until(lambda: [int(f.parent.name[:13]) for f in c.files() if f.parent.name != "changes"] == [revision]
                       and len(c.files()) == 1, "only the newest full copy is left")
        files = c.files()
        for _ in range(2):
            verified_ms = c.report().verified_ms
            e2e.wait_until(lambda: c.report().verified_ms > verified_ms, "another restore is verified")
        self.assertEqual(c.files(), files)

    def test_encrypted_and_with_only_the_right_to_back_up(self):
        c = self.cluster = archive.Archived(1)
        self.addCleanup(c.close)
        key, secret = os.path.join(c.directory, "key"), os.path.join(c.directory, "password")
        e2e.run(["age-keygen", "-o", key])
        with open(secret, "w") as file:
            file.write(users.password("holdfast-backup"))
        c.extra = c.extra[:-2] + (f'encrypt_to = "{e2e.run(["age-keygen", "-y", key])[1].strip()}"; '
                                  f'user = "holdfast-backup"; password_file = "{secret}"; }};')
        c["n1"].write_config()
        c.start()
        with users.User(c["n1"].client_address) as root:
            root.add("holdfast-backup")
            root.enable().put("secret", "text")
        c.start_service(c["n1"])
        c["n1"].wait_log("files checked, but not restored")
        self.assertIn("backup.identity_file", c.backup("restore", node=c.empty_node())[2])
        self.assertIn(b"secret", os.popen(f"age -d -i {key} {c.files()[-1]} | zstd -d").buffer.read())
        c.extra = c.extra[:-2] + f'identity_file = "{key}"; }};'
        c["n1"].write_config()
        code, _, err = c.backup("verify")
        self.assertEqual(code, 0, err)
        node = c.empty_node()
        c.restored(node)
        client = self.start(node)
        self.assertIsNotNone(users.refusal(client.range, "secret"))
        self.assertEqual(client.log_in("root").range("secret").kvs[0].value, b"text")


if __name__ == "__main__":
    e2e.main()
