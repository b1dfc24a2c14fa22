# SPDX-License-Identifier: Apache-2.0
"""
machines.py: the hosts of netns.py, each with a host name, an /etc, a /var/lib and a home of its own. So programs find their
default files, and the bundles of `holdfastctl config new` run unchanged. `systemctl` only leaves a note that the node should start.
"""
from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from typing import IO

import cluster as e2e
import netns

ENTER = 'hostname "$1" && mount --bind "$2/etc" /etc && mount --bind "$2/lib" /var/lib && shift 2 && exec "$@"'


class Machine(netns.HostNode):
    def __init__(self, cluster: e2e.Cluster, name: str, network: netns.Network, address: str) -> None:
        super().__init__(cluster, name)
        self.network = network
        self.host_name = name
        self.environment: list[str] = []  # NAME=VALUE
        self.root = pathlib.Path(cluster.directory, name)
        self.config_path = str(self.root / "etc/holdfast/holdfast.conf")
        self.data_dir = str(self.root / "lib/holdfast")
        network.add_host(name, address)
        for folder in ("etc/holdfast", "lib", "home", "bin"):
            (self.root / folder).mkdir(parents=True)
        shutil.copy("/etc/ld.so.cache", self.root / "etc")
        for path, text in (("etc/passwd", "root:x:0:0::/:\nholdfast:x:0:0::/:\n"), ("etc/group", "root:x:0:\n"),
                           ("etc/hosts", "127.0.0.1 localhost\n"), ("etc/nsswitch.conf", "hosts: files dns\n"),
                           ("etc/resolv.conf", f"nameserver {netns.SERVER}\n"),
                           ("bin/systemctl", f'#!/bin/sh\n[ "$1" != restart ] || touch {self.root}/restart\n')):
            (self.root / path).write_text(text, encoding="ascii")
        (self.root / "bin/systemctl").chmod(0o755)

    def name_itself_as_debian_does(self) -> None:
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {self.name}\n", encoding="ascii")

    def inside(self, *words: str) -> list[str]:
        """The command line that runs a program on this machine."""
        return ["nsenter", f"--net=/run/netns/{self.network.namespace(self.name)}", "unshare", "--uts", "--mount",
                "sh", "-c", ENTER, "sh", self.host_name, str(self.root),
                "env", "-u", "XDG_CONFIG_HOME", "-C", self.cluster.directory, f"HOME={self.root}/home", "no_proxy=*",
                f"PATH={self.root}/bin:{e2e.BIN}:{os.environ['PATH']}", *self.environment, *words]

    def run(self, *words: str, input_text: str | None = None) -> tuple[int, str, str]:
        return e2e.run(self.inside(*words), input_text)

    def must(self, *words: str, input_text: str | None = None) -> str:
        code, out, err = self.run(*words, input_text=input_text)
        assert code == 0, f"{self.name}: {' '.join(words)}: exit code {code}: {out}{err}"
        return out

    def start(self, stderr: int | IO[bytes] | None = None, args: Iterable[str] = ()) -> None:
        with open(self.log_path, "ab") as log:
            self.process = e2e.start_process(self.inside("holdfastd", *args), stdin=subprocess.DEVNULL, stdout=log, stderr=stderr or log)

    def obey_systemctl(self) -> None:
        if (self.root / "restart").exists():
            (self.root / "restart").unlink()
            self.start()


class Site(e2e.Cluster):
    """Machines for nodes, and `desk` for the operator."""

    def __init__(self, names: Sequence[str], services: Iterable[str] = ()) -> None:
        super().__init__(0)
        self.network = netns.Network(services)
        self.machines: list[Machine] = []
        for name in names:
            self.add(name)
        self.desk = Machine(self, "desk", self.network, "10.77.2.1")
        self.network.names_start()
        e2e.wait_until(lambda: self.desk.must("getent", "hosts", "desk"), "the name server answers")

    def add(self, name: str) -> Machine:
        self.machines.append(Machine(self, name, self.network, f"10.77.1.{len(self.machines) + 1}"))
        self.nodes[name] = self.machines[-1]
        return self.machines[-1]

    def close(self) -> None:
        if not self.closed:
            super().close()
            self.network.close()
