# SPDX-License-Identifier: Apache-2.0
"""etcdctl's commands for users and roles against three nodes of holdfast and against etcd, compared as in test_etcdctl_same.py."""
import os
import shlex

from harness import cluster as e2e
from harness.clients import shows
from test_etcdctl_same import SAME, Comparison


class Auth(Comparison):
    extra = "auth = { bcrypt_cost = 4; };"

    def script(self, text):
        """One command in each line. "!" marks a command that must fail."""
        for line in text.strip().splitlines():
            code, _, err = self.both(*shlex.split(line.lstrip(" !")))
            with self.subTest(line):
                self.assertEqual(code != 0, line.strip().startswith("!"), err)

    @shows("etcdctl 3.4", "role add, get, list, delete, grant-permission, revoke-permission", SAME)
    def test_roles(self):
        self.script("""
            role add dev
            ! role add dev
            ! role add ''
            role grant-permission dev readwrite dev/ --prefix
            role grant-permission dev write log
            role grant-permission dev read a c
            role grant-permission dev read x --from-key
            role grant-permission dev read '' --prefix
            role grant-permission dev read log
            ! role grant-permission absent read a
            role get dev
            role get dev -w json
            ! role revoke-permission dev a
            role revoke-permission dev a c
            role revoke-permission dev dev/ --prefix
            role revoke-permission dev x --from-key
            role get dev -w fields
            role list
            role delete dev
            ! role delete dev
            ! role get dev""")

    @shows("etcdctl 3.4", "user add, get, list, delete, passwd, grant-role, revoke-role", SAME)
    def test_users(self):
        self.script("""
            user add bob:secret
            ! user add bob:other
            user add cy --new-user-password 'with:colon'
            user add machine --no-password
            role add ops
            role add audit
            role grant-permission ops write ops/ --prefix
            user grant-role bob ops
            user grant-role bob audit
            user grant-role bob ops
            ! user grant-role bob absent
            ! user grant-role absent ops
            user get bob --detail
            user get bob -w json
            user revoke-role bob ops
            ! user revoke-role bob ops
            role delete audit
            user get bob
            user list
            user delete bob
            ! user delete bob
            ! user get bob""")
        for name, code in (("cy", 0), ("absent", 1)):
            self.assertEqual(self.both("user", "passwd", name, "--interactive=false", input_text="new\n")[0], code)

    @shows("etcdctl 3.4", "auth enable, auth disable, `--user`, `--password`", SAME)
    def test_with_authentication(self):
        self.script("""
            ! auth enable
            user add root:top
            user add ann:secret
            role add app
            role grant-permission app readwrite app/ --prefix
            user grant-role ann app
            --user ann:secret put before 1
            auth enable
            ! get app/a
            ! --user ann:wrong get app/a
            ! --user absent:secret get app/a
            --user ann:secret put app/a 1
            --user ann --password secret get app/ --prefix
            ! --user ann:secret get app --prefix
            ! --user ann:secret del before
            --user ann:secret user get ann --detail
            --user ann:secret lock app/lock true
            ! --user ann:secret user list
            ! --user ann:secret auth disable
            ! --user root:top user delete root
            ! --user root:top user revoke-role root root
            ! --user root:top role delete root""")
        watching = self.start("--user", "ann:secret", "watch", "app/a", "--rev", "1")
        self.same_lines(watching, 3)
        self.same_end(watching)
        self.both("--user", "root:top", "user", "passwd", "ann", "--interactive=false", input_text="new\n")
        self.script("""
            ! --user ann:secret get app/a
            --user ann:new get app/a
            --user root:top user revoke-role ann app
            ! --user ann:new get app/a
            --user root:top auth disable
            get '' --prefix""")


if __name__ == "__main__":
    os.environ["ETCD_BCRYPT_COST"] = "4"
    e2e.main()
