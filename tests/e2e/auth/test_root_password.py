# SPDX-License-Identifier: Apache-2.0
"""auth.root_password_file on real nodes. Each node has its own copy of the file, which is updated as a kubelet does."""
import itertools
import os
import pathlib
import signal
import time
import unittest

from harness import archive, cluster as e2e, groups, secured, users

SETTING = 'auth = { bcrypt_cost = 4; root_password_file = "SECRET"; };'
SET, MATCHES, NEWER = "root password set from file", "root password matches file", "root password comes from a newer file"
INVALID = "root password file is invalid"
WAITS = "authentication is required, and is not enabled yet"
_numbers = itertools.count()


def secret(node):
    return pathlib.Path(node.cluster.directory, node.name + ".secret", "password")


def mount(node, text, mode=0o440, modified_s=None):
    """Swaps the link ..data to a new directory. The file is newer than all before it, unless modified_s is given."""
    number = next(_numbers)
    volume = secret(node).parent
    file = volume / f"..{number}" / "password"
    file.parent.mkdir(parents=True)
    file.write_text(text)
    file.chmod(mode)
    os.utime(file, (0, 1_700_000_000 + number if modified_s is None else modified_s))
    (volume / "..new").symlink_to(file.parent.name)
    (volume / "..new").rename(volume / "..data")
    if not secret(node).is_symlink():
        secret(node).symlink_to("..data/password")


def configure(node, text, **more):
    mount(node, text)
    node.write_config(extra=SETTING, **more)
    path = pathlib.Path(node.config_path)
    path.write_text(path.read_text().replace("SECRET", str(secret(node))))


def ready(node):
    e2e.wait_until(lambda: e2e.http_get(node.client_address, "/readyz")[0] == 200, f"{node.name} is ready")


def restart(node):
    assert node.terminate() == 0
    node.start()
    ready(node)


def logged(node, text, count):
    e2e.wait_until(lambda: node.log_text().count(text) >= count, f"{node.name} has logged {text!r} {count} times")


class Base(unittest.TestCase):
    def begin(self, cluster):
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        self.addCleanup(lambda: [self.assertNotIn("s3cret", node.log_text()) for node in cluster])
        return cluster

    def managed(self, cluster):
        for node in self.begin(cluster):
            configure(node, "s3cret-1\n")
        cluster.start()
        for node in cluster:
            e2e.wait_until(lambda: SET in node.log_text() or MATCHES in node.log_text(), f"{node.name} has used its file")
        return cluster

    def anonymous(self, node):
        client = users.User(node.client_address)
        self.addCleanup(client.close)
        return client

    def root(self, node, password):
        """Waits until the password works at this node."""
        client = self.anonymous(node)
        client.token = e2e.wait_until(lambda: client.auth("Authenticate", name="root", password=password).token,
                                      f"root logs in at {node.name}")
        return client

    def assert_protected(self, node, password):
        self.assertEqual(list(self.root(node, password).auth("UserGet", name="root").roles), ["root"])
        self.assertEqual(users.refusal(self.anonymous(node).range, "a"), users.NO_USER)


class Enabling(Base):
    def test_a_new_cluster_and_a_node_that_joins(self):
        for extra in ("", groups.listed(["m"])):
            with self.subTest(extra=extra):
                c = self.managed(e2e.Cluster(3, extra=extra))
                for node in c:
                    self.assert_protected(node, "s3cret-1")
                root = self.root(c["n1"], "s3cret-1")
                self.assertEqual(root.auth("AuthStatus").authRevision, 4)  # one user, one grant, one enable
                new = c.nodes["n4"] = e2e.Node(c, "n4")
                c.extra = ""
                configure(new, "s3cret-1", members=[new], join=[c["n1"]])
                secured.must(e2e.HOLDFASTCTL, "-e", c["n1"].client_address, "--user", "root:s3cret-1", "member", "add", "n4",
                             "--learner", f"--peer-urls=http://{new.peer_address}")
                new.start()
                new.wait_log(MATCHES)
                self.assert_protected(new, "s3cret-1")
                root.put("z", "the token is still valid")
                mount(new, "s3cret-2")
                self.root(c["n1"], "s3cret-2").put("z", "1")
                c.close()

    def test_a_rolling_restart_that_begins_with_a_follower(self):
        c = self.begin(e2e.Cluster(3)).start()
        c["n1"].client.put("a", "1")
        root = None
        for node in [*c.followers(), c.leader()]:
            configure(node, "s3cret-1")
            restart(node)
            self.assert_protected(node, "s3cret-1")
            root = root or self.root(node, "s3cret-1")
        node.wait_log(MATCHES)
        self.assertEqual(root.range("a").kvs[0].value, b"1")

    def restore(self, source, *login):
        """Returns a running node that was restored from `source`, and whose file is older than any in that cluster."""
        backup = os.path.join(source.cluster.directory, "backup")
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "-e", source.client_address, *login, "snapshot", "save", backup])
        self.assertEqual(code, 0, err)
        node = self.begin(e2e.Cluster(1))["n1"]
        configure(node, "")
        mount(node, "s3cret-2", modified_s=1)
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", backup, "-f", node.config_path])
        self.assertEqual(code, 0, err)
        node.start()
        return node

    def test_a_restore_with_another_password(self):
        node = self.restore(self.managed(e2e.Cluster(1))["n1"], "--user", "root:s3cret-1")
        self.assert_protected(node, "s3cret-2")
        node.wait_log("a client or a restore had set a different password")

    def test_a_restore_whose_root_has_no_password_and_no_role(self):
        source = self.begin(e2e.Cluster(1)).start()["n1"]
        self.anonymous(source).auth("UserAdd", name="root", options={"no_password": True})
        node = self.restore(source)
        self.assert_protected(node, "s3cret-2")
        node.wait_log("root had no password")

    def test_only_probes_are_answered_while_authentication_is_off(self):
        c = self.begin(e2e.Cluster(3)).start()
        n1, n2, _ = c
        n1.client.put("a", "1")
        for node in c:
            node.terminate()
        configure(n1, "s3cret-1")
        n1.start()  # without quorum it cannot enable authentication
        e2e.wait_until(lambda: WAITS in e2e.http_get(n1.client_address, "/readyz")[1], "/readyz names the reason")
        self.assertEqual([e2e.http_get(n1.client_address, path)[0] for path in ("/readyz", "/health", "/livez")], [503, 503, 200])
        self.assertRaises(OSError, e2e.http_get, n1.client_address, "/kv/a?serializable=true")
        with self.assertRaises(users.grpc.RpcError) as refused:
            n1.client.range("a", serializable=True)
        self.assertEqual(refused.exception.code(), users.grpc.StatusCode.UNAVAILABLE)
        n2.start()
        ready(n1)
        self.assertEqual(self.root(n1, "s3cret-1").range("a").kvs[0].value, b"1")

    def test_changes_by_clients_are_rejected_or_undone(self):
        c = self.begin(e2e.Cluster(3))
        n1, n2, plain = c
        for node in (n1, n2):
            configure(node, "s3cret-1")
        c.start()
        root = self.root(n1, "s3cret-1")
        self.assertIn("change that file instead", users.refusal(root.auth, "UserChangePassword", name="root", password="x"))
        self.assertIn("remove that setting", users.refusal(root.auth, "AuthDisable"))
        root.add("ann")
        root.auth("UserChangePassword", name="ann", password="x")

        revision = root.auth("AuthStatus").authRevision
        self.root(plain, "s3cret-1").auth("UserChangePassword", name="root", password="x")
        e2e.wait_until(lambda: "a client or a restore had set" in n1.log_text() + n2.log_text(), "a node says why")
        self.assertEqual(self.root(plain, "s3cret-1").auth("AuthStatus").authRevision, revision + 2)

        self.root(plain, "s3cret-1").auth("AuthDisable")
        for node in c:
            self.assert_protected(node, "s3cret-1")


class Rotation(Base):
    def test_nodes_with_different_files_do_not_fight(self):
        c = self.managed(e2e.Cluster(3))
        first, *stale = c
        old = self.root(first, "s3cret-1")
        mount(first, "s3cret-2\r\nsecond line", 0o644)
        root = self.root(first, "s3cret-2")
        self.assertEqual(users.refusal(old.range, "a"), users.BAD_TOKEN)
        revision = root.auth("AuthStatus").authRevision
        for node in stale:
            node.wait_log(NEWER)
        for node in stale:
            restart(node)
            logged(node, NEWER, 2)
        c.root_password = "s3cret-2"
        for node in c:
            member = node.status().header.member_id
            e2e.wait_until(lambda: self.root(c.leader(), "s3cret-2").ask("Maintenance", "MoveLeader", targetID=member),
                           f"{node.name} leads")
        for node in c:
            count = node.log_text().count(MATCHES)
            if node is first:
                restart(node)
            else:
                mount(node, "s3cret-2")
            logged(node, MATCHES, count + 1)
        e2e.wait_until(lambda: root.put("a", "the token is still valid"), "a put")
        self.assertEqual(root.auth("AuthStatus").authRevision, revision)

    def test_a_change_counts_whatever_its_time_and_also_while_the_cluster_is_down(self):
        node = self.managed(e2e.Cluster(1))["n1"]
        mount(node, "s3cret-2", modified_s=1)
        self.root(node, "s3cret-2")
        mount(node, "s3cret-1", modified_s=1)
        self.root(node, "s3cret-1")
        node.kill9()
        mount(node, "s3cret-3", modified_s=time.time())
        node.start()
        self.root(node, "s3cret-3")


class BadFiles(Base):
    def test_at_startup(self):
        node = self.begin(e2e.Cluster(1))["n1"]
        configure(node, "")
        for text, why in (("", "empty"), ("\ns3cret", "empty"), ("s3cret" * 13, "at most 72 bytes"), (None, "No such file")):
            if text is None:
                secret(node).unlink()
            else:
                mount(node, text)
            for option in ("-c", "--check-config"):
                code, out, err = e2e.run([e2e.HOLDFASTD, option, node.config_path])
                self.assertEqual(code, e2e.EXIT_CONFIG, err)
                self.assertRegex(err, f"auth.root_password_file {secret(node)}: .*{why}")
                self.assertNotIn("s3cret", out + err)
        for mode in (0o440, 0o644):
            mount(node, "s3cret", mode)
            self.assertEqual(e2e.run([e2e.HOLDFASTD, "--check-config", node.config_path])[0], 0)

    def test_later_the_old_password_stays(self):
        node = self.managed(e2e.Cluster(1))["n1"]
        root = self.root(node, "s3cret-1")
        for count, spoil in enumerate((secret(node).unlink, lambda: mount(node, ""), lambda: mount(node, "s3cret" * 13)), 1):
            spoil()
            logged(node, INVALID, count)
            self.root(node, "s3cret-1")
            matches = node.log_text().count(MATCHES)
            mount(node, "s3cret-1")
            logged(node, MATCHES, matches + 1)
            self.assertEqual(node.log_text().count(INVALID), count)
        root.put("a", "the token is still valid")
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", node.client_address, "--user", "root", "--password-file",
                                  str(secret(node)), "config", "show"])
        self.assertEqual((code, str(secret(node)) in out, "s3cret" in out), (0, True, False), err)


class Backups(Base):
    def test_the_service_follows_the_file_and_outlasts_a_disagreement(self):
        c = self.managed(archive.Archived(3, 'user = "root"; password_file = "SECRET";'))
        stale, first, _ = c

        def archived(password, by):
            root = self.root(first, password)
            revision = root.put("a", password).header.revision
            e2e.wait_until(lambda: c.report(root).archived_revision >= revision and c.report(root).node == by.name,
                           f"{by.name} has archived revision {revision}", 120, 0.1)

        c.start_service(stale)
        archived("s3cret-1", stale)
        c.start_service(first)
        mount(first, "s3cret-2")
        archived("s3cret-2", first)  # the active service is locked out, so the other one takes over
        stale.wait_log("authentication failed")

        matches = stale.log_text().count(MATCHES)
        mount(stale, "s3cret-2")
        logged(stale, MATCHES, matches + 1)  # if the node noticed its file only after the next change, it would undo that
        c.services[first.name].send_signal(signal.SIGTERM)
        self.assertEqual(c.services.pop(first.name).wait(e2e.LIMIT_S), 0)
        archived("s3cret-2", stale)

        failures = stale.log_text().count("authentication failed")
        mount(first, "s3cret-3")  # now no service can log in until its file follows
        self.root(first, "s3cret-3").put("b", "written meanwhile")
        logged(stale, "authentication failed", failures + 1)
        mount(stale, "s3cret-3")
        archived("s3cret-3", stale)
        code, _, err = c.backup("verify", node=stale)
        self.assertEqual(code, 0, err)
        c.stop_services()


if __name__ == "__main__":
    e2e.main()
