# SPDX-License-Identifier: Apache-2.0
"""Members with holdfast 0.4 apply what auth.root_password_file proposes, and accept the hash that it stores."""
import sys

from harness import cluster as e2e, released

sys.path.append(f"{e2e.ROOT}/tests/e2e/auth")
import test_root_password as managed  # noqa: E402


class Upgrade(managed.Base):
    def test_one_new_follower_sets_and_rotates_the_password(self):
        cluster = self.begin(e2e.Cluster(3))
        for node in cluster:
            node.program = str(released.programs(released.V0_4) / "holdfastd")
        new, old = cluster.start().followers()
        new.program = e2e.HOLDFASTD
        managed.configure(new, "s3cret-1")
        managed.restart(new)
        self.assert_protected(old, "s3cret-1")
        managed.mount(new, "s3cret-2")
        self.root(old, "s3cret-2").auth("UserChangePassword", name="root", password="other")
        managed.restart(old)
        for node in cluster:
            self.assert_protected(node, "s3cret-2")


if __name__ == "__main__":
    e2e.main()
