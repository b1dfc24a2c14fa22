# SPDX-License-Identifier: Apache-2.0
"""
machines.py: the hosts of netns.py, each with a host name, an /etc, a /var/lib and a home of its own. So programs find their
default files, and the bundles of `holdfastctl config new` run unchanged. All share one /srv. `systemctl` only leaves a note, which
obey_systemctl carries out.
"""
from __future__ import annotations

import os
import pathlib
import shlex
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from typing import IO, Any

from harness import cluster as e2e, netns

ENTER = ('hostname "$1" && mount --bind "$2/etc" /etc && mount --bind "$2/lib" /var/lib && mount --bind "$2/../srv" /srv && '
         'shift 2 && exec "$@"')
# `ssh` runs its command on another machine, and then waits while the test does the work of systemd.
SHELL = r"""
set -e -o pipefail
exec 9<&0
ssh() { machine=${1#root@}; shift; "on_$machine" "$*"; printf '\nAFTER %s\n' "$machine"; read -r <&9; }
holdfastctl() { command holdfastctl --timeout 50s "$@"; }
"""


class Machine(netns.HostNode):
    def __init__(self, cluster: e2e.Cluster, name: str, network: netns.Network, address: str) -> None:
        super().__init__(cluster, name)
        self.network = network
        self.host_name = name
        self.environment: list[str] = []  # NAME=VALUE
        self.backup_service: subprocess.Popen[Any] | None = None
        self.root = pathlib.Path(cluster.directory, name)
        self.config_path = str(self.root / "etc/holdfast/holdfast.conf")
        self.data_dir = str(self.root / "lib/holdfast")
        network.add_host(name, address)
        for folder in ("etc/holdfast", "lib", "home", "bin", "../srv"):
            (self.root / folder).mkdir(parents=True, exist_ok=True)
        shutil.copy("/etc/ld.so.cache", self.root / "etc")
        for path, text in (("etc/passwd", "root:x:0:0::/:\nholdfast:x:0:0::/:\n"), ("etc/group", "root:x:0:\n"),
                           ("etc/hosts", "127.0.0.1 localhost\n"), ("etc/nsswitch.conf", "hosts: files dns\n"),
                           ("etc/resolv.conf", f"nameserver {netns.SERVER}\n"),
                           ("bin/systemctl", f'#!/bin/sh\necho "$*" >>{self.root}/systemctl\n')):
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
        notes = self.root / "systemctl"
        for note in notes.read_text().splitlines() if notes.exists() else ():
            if note == "restart holdfastd" and self.alive():
                assert self.terminate() == 0
            if note in ("start holdfastd", "restart holdfastd"):
                self.start()
            elif note == "stop holdfastd":
                e2e.wait_until(self.listening, "the node is ready")  # systemd has waited for that at the start
                assert self.terminate() == 0
            elif note == "enable --now holdfast-backup":
                with open(self.log_path, "ab") as log:
                    self.backup_service = e2e.start_process(self.inside("holdfastctl", "backup", "run"), stdout=log, stderr=log)
            else:
                assert note == "enable holdfastd", note
        notes.unlink(missing_ok=True)

    def listening(self) -> bool:
        return self.run("bash", "-c", "exec 3<>/dev/tcp/" + self.client_address.replace(":", "/"))[0] == 0

    def close(self) -> None:
        if self.backup_service is not None:
            self.backup_service.kill()
            self.backup_service.wait()
        super().close()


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

    def add(self, name: str, kind: type[Machine] = Machine) -> Machine:
        self.machines.append(kind(self, name, self.network, f"10.77.1.{len(self.machines) + 1}"))
        self.nodes[name] = self.machines[-1]
        return self.machines[-1]

    def run_at_desk(self, lines: Iterable[str]) -> str:
        """Runs commands of the manual in one shell, and returns their output."""
        text = SHELL + "".join(f'on_{m.name}() {{ {shlex.join(m.inside("sh", "-c"))} "$1"; }}\n' for m in self.machines)
        out = ""
        with e2e.start_process(self.desk.inside("bash", "-c", text + "\n".join(lines)), text=True, stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as shell:
            for line in shell.stdout:
                out += line
                if line.startswith("AFTER "):
                    next(m for m in self.machines if m.name == line.split()[1]).obey_systemctl()
                    print(file=shell.stdin, flush=True)
        assert shell.returncode == 0, out
        return out

    def close(self) -> None:
        if not self.closed:
            super().close()
            self.network.close()
