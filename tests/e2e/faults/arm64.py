# SPDX-License-Identifier: Apache-2.0
"""The arm64 programs of a release under qemu: the crashes of test_crash.py, alone and beside amd64. ARM64_BIN has the programs."""
import os

from harness import cluster as e2e
import test_crash


def use(node: e2e.Node, architecture: str) -> None:
    node.program = os.path.join(os.environ["ARM64_BIN"], "holdfastd") if architecture == "arm64" else e2e.HOLDFASTD
    node.launcher = ["qemu-aarch64"] if architecture == "arm64" else []


class Arm64(test_crash.Crash):
    architectures = ("arm64", "arm64", "arm64")

    def setUp(self) -> None:
        self.cluster = e2e.Cluster(3)
        for node, architecture in zip(self.cluster, self.architectures):
            use(node, architecture)
        self.cluster.start()


class Mixed(Arm64):
    """At each restart a node changes its architecture. So each reads the files of the other."""

    architectures = ("arm64", "arm64", "amd64")

    def restart(self, *nodes: e2e.Node) -> None:
        for node in nodes:
            use(node, "amd64" if node.launcher else "arm64")
        super().restart(*nodes)


if __name__ == "__main__":
    e2e.main()
