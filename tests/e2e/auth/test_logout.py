# SPDX-License-Identifier: Apache-2.0
"""Tokens that must end before they expire: after a logout, and when a restore or a recovery has lost their user."""
import glob
import os
import shutil
import time
import unittest

import jwt

from harness import cluster as e2e, ctl, web
from harness.users import BAD_TOKEN, NO_USER, User, basic, password, refusal

SECRET = "s" * 32
OLD_TOKEN = "etcdserver: revision of auth store is old"


class Simple(unittest.TestCase):
    def start(self, count):
        self.cluster = e2e.Cluster(count)
        self.addCleanup(self.cluster.close)
        for node in self.cluster:
            node.write_config(extra=f"auth = {{ bcrypt_cost = 4; {self.settings()} }};")
        self.node = self.cluster.start()["n1"]
        self.root = self.enterContext(User(self.node.client_address)).enable()

    def stop(self):
        for node in self.cluster.running():
            node.terminate()

    def settings(self):
        return ""

    def token(self, name="ann"):
        return self.root.auth("Authenticate", name=name, password=password(name)).token

    def two_tokens(self):
        """Logins within one second give the same token."""
        first = self.token()
        return first, e2e.wait_until(lambda: (second := self.token()) != first and second, "another token", every_s=0.2)

    def works(self, token, node=None, key="ann/k"):
        with User((node or self.node).client_address, token) as user:
            error = refusal(user.range, key)
        self.assertIn(error, (None, BAD_TOKEN, OLD_TOKEN))
        return error is None

    def log_out(self, headers):
        return web.post(self.node.client_address, "/v3/auth/logout", {}, headers).json.get("message")

    def spellings(self, token):
        return [token]

    def test_a_logout_ends_one_token_on_all_nodes_for_good(self):
        self.start(3)
        self.root.add("ann")
        ended, other = self.two_tokens()
        watches = [self.enterContext(web.Stream(self.cluster["n2"].client_address, "POST", "/v3/watch",
                                                f'{{"create_request":{{"key":"{web.b64("ann/k")}"}}}}', {"Authorization": token}))
                   for token in (ended, other)]
        for watch in watches:
            self.assertTrue(watch.json()["result"]["created"])
        self.assertIsNone(self.log_out({"Authorization": ended}))
        self.assertIn(self.log_out({"Authorization": ended}), (BAD_TOKEN, OLD_TOKEN))
        self.assertIsNone(self.log_out({"Authorization": self.token()}))
        for node in self.cluster:
            self.assertTrue(self.works(other, node) and self.works(self.root.token, node))
            self.assertFalse(any(self.works(token, node) for token in self.spellings(ended)))
        self.root.put("ann/k", "v")
        self.assertIn("error", watches[0].json())
        self.assertIn("events", watches[1].json()["result"])

        self.stop()
        for node in self.cluster.start():
            self.assertFalse(self.works(ended, node))
            self.assertTrue(self.works(self.token(), node))

    def test_a_new_password_ends_the_tokens_that_a_logout_has_spared(self):
        self.start(1)
        self.root.add("ann")
        first, second = self.two_tokens()
        self.assertEqual([self.log_out(headers) for headers in (basic("ann"), {}, {"Authorization": first})],
                         ["holdfast: only a token can be logged out", NO_USER, None])
        self.root.auth("UserChangePassword", name="ann", password=password("ann"))
        self.assertIsNone(self.log_out({"Authorization": self.token()}))
        self.assertFalse(self.works(second))

    def must(self, *words):
        code, out, err = ctl.ctl(self.node.client_address, *words)
        self.assertEqual(code, 0, out + err)

    def lost_tokens(self):
        return [self.token()]

    def check_new_user(self, tokens, args=()):
        self.node.start(args=args)
        self.node.wait_healthy()
        self.root.log_in("root").add("ann")
        self.assertTrue(self.works(self.token()))
        self.assertEqual([self.works(token) for token in tokens], [False] * len(tokens))

    def test_a_new_user_does_not_inherit_the_token_of_one_that_a_restore_lost(self):
        """The second restore, of the same file, loses the user that was added after the first one."""
        self.start(1)
        backup = os.path.join(self.cluster.directory, "backup.db")
        self.must("--user", "root:" + password("root"), "snapshot", "save", backup)
        self.root.add("ann")
        for more in ([], ["--bump-revision", "0"]):
            tokens = self.lost_tokens()
            self.stop()
            self.node.wipe()
            self.must("snapshot", "restore", backup, "-f", self.node.config_path, *more)
            self.check_new_user(tokens)

    def remove(self, pattern):
        for path in glob.glob(os.path.join(self.node.data_dir, pattern)):
            os.remove(path)

    def test_a_new_user_does_not_inherit_the_token_of_one_that_a_recovery_lost(self):
        """n1 has to apply its whole log again, in which writes follow a revoked permission. The others then join it."""
        self.start(3)
        self.root.add("bob")
        self.root.revoke("bob", "bob/")
        self.root.put("kept", "v")
        self.node.terminate()
        self.remove("group-0/kv*")
        self.node = self.cluster["n2"]
        self.root = self.enterContext(User(self.node.client_address))
        e2e.wait_until(lambda: self.root.log_in("root").put("k", "v"), "the others have a leader")
        self.root.add("ann")
        tokens = self.lost_tokens()
        self.stop()
        self.node = self.cluster["n1"]
        self.root = self.enterContext(User(self.node.client_address))
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "recover", "-f", self.node.config_path, "--force"])
        self.assertEqual(code, 0, out + err)
        self.check_new_user(tokens)
        for name in ("n2", "n3"):
            self.cluster[name].wipe()
            self.cluster[name].start()
        self.cluster.wait_healthy()
        for node in self.cluster:
            with User(node.client_address) as root:
                self.assertEqual(len(root.log_in("root").range("kept").kvs), 1)
                self.assertEqual(root.auth("AuthStatus").authRevision, self.root.auth("AuthStatus").authRevision)
            self.assertFalse(any(self.works(token, node) for token in tokens))
        self.must("--user", "root:" + password("root"), "check")

    def test_nor_of_one_that_a_sole_member_lost_with_its_log(self):
        self.start(1)
        self.stop()
        older = shutil.copytree(self.node.group_dir, os.path.join(self.cluster.directory, "older"), symlinks=True)
        self.cluster.start()
        self.root.log_in("root").add("ann")
        tokens = self.lost_tokens()
        self.stop()
        self.remove("raft.db*")
        shutil.rmtree(self.node.group_dir)
        os.rename(older, self.node.group_dir)
        self.check_new_user(tokens, ["--accept-damaged-log"])

    def test_nor_of_one_that_a_salvage_lost(self):
        self.start(1)
        self.stop()
        backup = os.path.join(self.cluster.directory, "backup.db")
        self.must("snapshot", "salvage", backup, "-f", self.node.config_path, "--force")
        self.cluster.start()
        self.root.log_in("root").add("ann")
        tokens = self.lost_tokens()
        self.stop()
        self.node.wipe()
        self.must("snapshot", "restore", backup, "-f", self.node.config_path)
        self.check_new_user(tokens)


class Jwt(Simple):
    def settings(self):
        path = os.path.join(self.cluster.directory, "secret")
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
            file.write(SECRET)
        return f'token = "HS256"; jwt_key = "{path}";'

    def spellings(self, token):
        return [token, jwt.encode(jwt.decode(token, SECRET, algorithms=["HS256"]), SECRET, "HS256", headers={"kid": "another"})]

    def lost_tokens(self):
        """One of the node, and one of an external issuer."""
        claims = {"username": "ann", "revision": self.root.auth("AuthStatus").authRevision, "exp": int(time.time()) + 3600}
        tokens = [self.token(), jwt.encode(claims, SECRET, "HS256")]
        self.assertTrue(all(self.works(token) for token in tokens))
        return tokens


if __name__ == "__main__":
    e2e.main()
