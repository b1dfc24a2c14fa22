# SPDX-License-Identifier: Apache-2.0
"""holdfastctl's commands for users and roles, the ways to give a password, new log-ins, and certificates as users."""
import json
import os
import pathlib
import pty
import re
import select
import termios
import unittest

from harness import clients, cluster as e2e, etcd, secured
from harness.secured import must

SETTINGS = "auth = { bcrypt_cost = 4; }; client = { request_timeout_ms = 60000; };\n"
COMMANDS = """
user add root:top
user add ann --new-user-password secret
user add web --no-password
role add r
role grant-permission r read a
role grant-permission r write b d
role grant-permission r readwrite p/ --prefix
role grant-permission r read x --from-key
role get r
role revoke-permission r b d
role revoke-permission r p/ --prefix
role get r
role list
user grant-role ann r
user get ann
user get ann --detail
user list
auth enable
--user ann:secret get x --prefix
--user root:top user revoke-role ann r
--user root --password top role delete r
--user root:top user delete web
--user root:top auth disable
user list
"""


class AsEtcdctl(unittest.TestCase):
    def transcript(self, program, address):
        return [must(*program, "--endpoints", address, *line.split()) for line in COMMANDS.strip().splitlines()]

    def node(self):
        cluster = e2e.Cluster(1, extra=SETTINGS)
        self.addCleanup(cluster.close)
        return cluster.start().endpoints

    def test_same_output(self):
        reference = etcd.Etcd()
        self.addCleanup(reference.close)
        etcdctl = ["etcdctl", "--dial-timeout=50s", "--command-timeout=50s"]
        expected = self.transcript(etcdctl, reference.address)
        expected = [re.sub("Permission of .* is revoked from role r", "Role r updated", text) for text in expected]
        self.assertEqual(self.transcript([e2e.HOLDFASTCTL, "--timeout=50s"], self.node()), expected)

    def test_role_commands_warn_while_authentication_is_off(self):
        address = self.node()
        for line in COMMANDS.strip().splitlines():
            code, _, err = e2e.run([e2e.HOLDFASTCTL, "--timeout=50s", "-e", address, *line.split()])
            warns = line.startswith(("role ", "user grant-role ", "user get "))  # with authentication, lines begin with --user
            self.assertEqual((code, "permissions are not enforced" in err), (0, warns), f"{line}: {err}")

    def test_warnings_without_tls(self):
        _, _, err = e2e.run([e2e.HOLDFASTCTL, "--timeout=50s", "-e", "http://" + self.node(), "--cacert", "unused",
                             "user", "add", "root", "--no-password"])
        self.assertRegex(err, "(?s)is not encrypted.*locks you out")


class Enabled(unittest.TestCase):
    """root has a certificate. ann has a password, and may use the keys below a/."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = secured.Cluster(1, extra=SETTINGS)
        cls.node = cls.cluster["n1"]
        cls.cluster.configure(cls.node, client_certificates="accept")
        cls.cluster.start()
        cls.anonymous = [e2e.HOLDFASTCTL, "--timeout=50s", "-e", cls.cluster.endpoints, "--cacert", cls.cluster.ca.cert]
        cls.root = cls.anonymous + cls.cluster.root.options
        for line in ("user add root --no-password", "user add ann:se:cret", "role add a", "user grant-role ann a",
                     "role grant-permission a readwrite a/ --prefix", "auth enable"):
            must(*cls.root, *line.split())

    @classmethod
    def tearDownClass(cls):
        assert "se:cret" not in cls.node.log_text()
        cls.cluster.check_logs()
        cls.cluster.stop()

    def running(self, *words):
        process = clients.Running([*self.anonymous, *words])
        self.addCleanup(process.close)
        return process

    def end_tokens(self):
        must(*self.root, "user", "passwd", "ann", "--new-user-password", "se:cret")

    def test_ways_to_give_a_password(self):
        file = pathlib.Path(self.cluster.directory, "password")
        file.write_bytes(b"\xef\xbb\xbfse:cret\r\nmore\n")
        for words, variables in ((["--user", "ann:se:cret"], {"PASSWORD": "wrong"}),
                                 (["--user", "ann", "--password-file", str(file)], {"PASSWORD": "wrong"}),
                                 ([], {"USER": "ann:se:cret"}), ([], {"USER": "ann", "PASSWORD": "se:cret"}),
                                 ([], {"USER": "ann", "PASSWORD_FILE": str(file)})):
            env = os.environ | {"HOLDFASTCTL_" + name: value for name, value in variables.items()}
            self.assertEqual(e2e.run([*self.anonymous, *words, "put", "a/1", "x"], env=env)[::2], (0, ""))
        e2e.run([*self.anonymous, "--user", "ann", "--password-file", "-", "put", "a/1"], "se:cret\nthe value")
        self.assertEqual(must(*self.root, "get", "a/1", "--value-only"), "the value\n")

    def test_refusals(self):
        for words, code, said in (("put a/1 x", 1, "pass --user NAME"), ("--user ann:wrong put a/1 x", 1, "authentication failed"),
                                  ("--user ann:wrong watch a/1", 1, "authentication failed"),
                                  ("--user ann:wrong lock a/lock", 1, "authentication failed"),
                                  ("--user ann:se:cret watch b", 1, "permission denied"),
                                  ("--user ann:se:cret lock b", 1, "permission denied"),
                                  ("--user ann get a/1", 64, "the password is missing"), ("--password x get a/1", 64, "no user"),
                                  ("--user ann --password-file /dev/null get a/1", 64, "expected a password"),
                                  ("user add bob:", 64, "the password is empty"), ("--cert x get a/1", 64, "must be used together")):
            found, _, err = e2e.run(["setsid", "-w", *self.anonymous, *words.split()], "")
            self.assertEqual(found, code, f"{words}: {err}")
            self.assertIn(said, err)

    def test_any_name_is_taken_and_printed_as_text(self):
        must(*self.root, "user", "add", "system:node:n1", "--no-password")
        must(*self.root, "user", "add", "system:b", "--new-user-password", "p")
        self.assertIn("User: system:b\n", must(*self.anonymous, "--user", "system:b", "--password", "p", "user", "get", "system:b"))
        odd, shown = "x\nroot\x1b[2J\x9bö", r"x\x0aroot\x1b[2J\xc2\x9bö"
        for words in (("user", "add", odd, "--no-password"), ("role", "add", odd), ("user", "grant-role", odd, odd),
                      ("role", "grant-permission", odd, "read", odd), ("user", "list"), ("role", "list"), ("user", "get", odd),
                      ("user", "get", odd, "--detail")):
            out = must(*self.root, *words)
            self.assertIn(shown, out)
            self.assertNotIn("\x1b", out)
        self.assertIn("system:node:n1", must(*self.root, "user", "list").splitlines())

    def test_a_user_without_a_password_can_get_one(self):
        must(*self.root, "user", "add", "late", "--no-password")
        must(*self.root, "user", "passwd", "late", "--new-user-password", "first")
        self.assertIn("User: late\n", must(*self.anonymous, "--user", "late:first", "user", "get", "late"))

    def test_status_needs_a_user(self):
        code, out, err = e2e.run([*self.anonymous, "status"])
        self.assertEqual((code, out), (1, ""))
        self.assertIn("--user", err)
        self.assertIn("leader", must(*self.root, "status"))

    def test_the_terminal_asks_without_echo(self):
        for typed, code in (([b"typed\n", b"other\n"], 64), ([b"ty\x03"], 64), ([b"typed\n", b"typed\n"], 0)):
            ours, theirs = pty.openpty()
            self.addCleanup(os.close, ours)
            self.addCleanup(os.close, theirs)
            process = e2e.start_process(["setsid", "-wc", *self.root, "user", "add", "typist"], stdin=theirs, stdout=theirs, stderr=theirs)
            shown = b""
            for count, line in enumerate(typed):
                while shown.count(b"of typist: ") <= count:
                    self.assertTrue(select.select([ours], [], [], e2e.LIMIT_S)[0], shown)
                    shown += os.read(ours, 1000)
                self.assertFalse(termios.tcgetattr(ours)[3] & termios.ECHO)
                os.write(ours, line)
            self.assertEqual(process.wait(e2e.LIMIT_S), code)
            self.assertTrue(termios.tcgetattr(ours)[3] & termios.ECHO)
        must(*self.anonymous, "--user", "typist:typed", "user", "get", "typist")

    def test_a_watch_logs_in_again_and_shows_no_password(self):
        must(*self.root, "put", "a/watched", "first")
        watch = self.running("--user", "ann:se:cret", "--password=se:cret", "watch", "a/watched", "--rev", "1")
        e2e.wait_until(lambda: "first" in watch.out, "the watch runs")
        self.assertNotIn(b"cret", pathlib.Path(f"/proc/{watch.process.pid}/cmdline").read_bytes())
        for value in ("second", "third"):
            self.end_tokens()
            must(*self.root, "put", "a/watched", value)
            e2e.wait_until(lambda: value in watch.out or watch.process.poll(), "the watch goes on")
        self.assertEqual(re.findall("first|second|third", watch.out), ["first", "second", "third"], watch.err)

    def test_a_lock_is_released_with_a_new_token(self):
        lock = self.running("--user", "ann:se:cret", "lock", "a/held", "--ttl", "1000")
        lock.wait_lines(1)
        self.end_tokens()
        self.assertEqual(lock.end(), 0, lock.err)
        self.assertEqual(must(*self.root, "get", "a/held", "--prefix"), "")

    def test_certificates_without_a_user(self):
        for subject, said in (("/CN=stranger", "permission denied"), ("/O=no name", "user name is empty"),
                              ("/CN=root\n", "user name is empty"), ("/CN=root/CN=ann", "permission denied")):
            code, _, err = self.cluster.ctl("put", "b", "x", files=self.cluster.openssl(subject, self.cluster.ca))
            self.assertEqual(code, 1)
            self.assertIn(said, err)
        self.assertIn("permission denied", self.cluster.ctl("--user", "ann:se:cret", "put", "b", "x")[2])

    def test_a_resumed_session_keeps_its_user(self):
        context, session = self.cluster.client_files("ann").context(), None
        for resumed in (False, True):
            with secured.connect(self.node.client_address, context, session) as connection:
                self.assertEqual([secured.get(connection, path)[0] for path in ("/kv/a/none", "/kv/b")], [404, 403])
                self.assertEqual(connection.session_reused, resumed)
                session = connection.session

    def test_new_passwords_from_standard_input(self):
        self.assertEqual(e2e.run([*self.root, "user", "add", "bob"], "one\n")[0], 0)
        must(*self.anonymous, "--user", "bob:one", "user", "get", "bob")
        e2e.run(["etcdctl", "--dial-timeout=50s", "--command-timeout=50s", "--endpoints", "https://" + self.cluster.endpoints,
                 *self.cluster.root.options, "user", "passwd", "bob", "--interactive=false"], "two\n")
        must(*self.anonymous, "--user", "bob:two", "user", "get", "bob")

    def test_json(self):
        def ask(line):
            return json.loads(must(*self.root, "-o", "json", *line.split()))

        role = {"name": "a", "permissions": [{"type": "readwrite", "key": "a/", "range_end": "a0"}]}
        self.assertEqual(ask("role get a"), role)
        self.assertEqual(ask("user get ann --detail"), {"name": "ann", "roles": [role]})
        self.assertEqual(ask("user get root --detail"), {"name": "root", "roles": [{"name": "root"}]})
        self.assertIn({"name": "ann"}, ask("user list"))
        self.assertTrue(ask("auth status")["enabled"])


if __name__ == "__main__":
    e2e.main()
