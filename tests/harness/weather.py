# SPDX-License-Identifier: Apache-2.0
"""
weather.py: nodes whose links have delay, loss and cuts, and whose syncs are slow. disks.py adds a disk that is full.

Each node has a network namespace of its own, and so has this process. weather_wire.c is the only connection between
them. The namespaces have no names, and end with this process. It needs root and /dev/net/tun; see `why_not`.

On a calm day a packet takes 0.5 ms in each direction, and a sync takes 1 ms.
"""
from __future__ import annotations

import atexit
import ctypes
import fcntl
import functools
import itertools
import os
import pathlib
import shlex
import shutil
import struct
import subprocess
import tempfile
from collections.abc import Iterable, Sequence
from typing import Any

from harness import cluster as e2e, secured

CALM_DELAY_MS, CALM_SYNC_MS = 0.5, 1
BLOCKED_MS = 10**9  # a sync that does not end
NODES_MAX = 5
CLIENTS = 0  # the host of this process and of the clients that it starts; the nodes have the hosts from 1
HOSTS = range(NODES_MAX + 1)
PARTITION = 'partitions = ( { name = "main"; replicas = 3; } );'  # as `holdfastctl config new` writes it
STEPS_ASIDE, RETURNS = "node steps aside", "node returns"  # in the log

CLONE_NEWNET = 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
RULE = struct.Struct("II")  # `struct rule` of weather_wire.c


def why_not() -> str:
    """Why this machine cannot run such nodes; empty if it can."""
    if os.geteuid() != 0 or not os.path.exists("/dev/net/tun"):
        return "links with delay need root and /dev/net/tun"
    code, _, err = e2e.run(["unshare", "--net", "ip", "tuntap", "add", "mode", "tun"])
    return f"this machine lets us make no tun device in a namespace: {err.strip()}" if code != 0 else ""


@functools.cache
def compiled(name: str) -> str:
    folder = tempfile.mkdtemp(prefix="holdfast-weather-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    subprocess.run(["cc", "-O2", "-o", f"{folder}/{name}", pathlib.Path(__file__).with_name(name + ".c")], check=True)
    return f"{folder}/{name}"


def address_of(host: int) -> str:
    return f"10.78.0.{host + 1}"


class Syncs:
    """The time that the syncs of one program take. The program must be started with `words` before its name."""

    def __init__(self, path: str | pathlib.Path, real: bool = False) -> None:
        """real: after that time the sync also goes to the disk."""
        self.path = pathlib.Path(path)
        self.path.touch()
        self.words = [compiled("weather_syncs"), *(["--real"] if real else []), str(path)]
        self.take(CALM_SYNC_MS)

    def take(self, ms: int) -> None:
        with open(self.path, "r+b") as file:
            file.write(struct.pack("q", ms))


class Wire:
    """The network between all hosts. It moves the calling thread to the host CLIENTS."""

    def __init__(self) -> None:
        self.rules = os.memfd_create("rules")
        self.calm()
        self.namespaces: dict[int, int] = {}
        devices = {host: self._enter_new_host(host) for host in reversed(HOSTS)}
        passed = [self.rules, *(devices[host] for host in HOSTS)]
        self.process = e2e.start_process([compiled("weather_wire"), *map(str, passed)], pass_fds=passed)

    def _enter_new_host(self, host: int) -> int:
        """Returns the descriptor of its tun device."""
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "unshare")
        self.namespaces[host] = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wire", IFF_TUN | IFF_NO_PI))
        commands = f"link set lo up\naddr add {address_of(host)}/24 dev wire\nlink set wire up\n"
        subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
        return device

    def inside(self, host: int) -> list[str]:
        """The words before a command that is to run on this host."""
        return ["nsenter", f"--net=/proc/{os.getpid()}/fd/{self.namespaces[host]}"]

    def one_way(self, sender: int, receiver: int, delay_ms: float = CALM_DELAY_MS, loss_percent: int = 0) -> None:
        os.pwrite(self.rules, RULE.pack(round(delay_ms * 1000), loss_percent), (sender * len(HOSTS) + receiver) * RULE.size)

    def calm(self) -> None:
        for sender, receiver in itertools.product(HOSTS, HOSTS):
            self.one_way(sender, receiver)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


@functools.cache
def wire() -> Wire:
    """All clusters of a process use one network, because gRPC's threads stay in the namespace in which they began."""
    return Wire()


class Node(e2e.Node):
    def __init__(self, cluster: e2e.Cluster, host: int) -> None:
        super().__init__(cluster, f"n{host}")
        self.host = host
        self.syncs = Syncs(f"{cluster.directory}/{self.name}.syncs")
        self.program = f"{cluster.directory}/{self.name}.sh"
        self.will_run([e2e.HOLDFASTD, "-c", self.config_path])

    def will_run(self, words: Sequence[str]) -> None:
        """Sets the whole command line for the next start."""
        script = pathlib.Path(self.program)
        command = shlex.join([*wire().inside(self.host), *self.syncs.words, *words])
        script.write_text(f"#!/bin/sh\nexport HOLDFAST_INSECURE=1\nexec {command}\n", encoding="utf-8")
        script.chmod(0o755)

    @property
    def client_address(self) -> str:
        return f"{address_of(self.host)}:{self.client_port}"

    @property
    def peer_address(self) -> str:
        return f"{address_of(self.host)}:{self.peer_port}"

    def links(self, others: Iterable[Node] | None = None, delay_ms: float = CALM_DELAY_MS, loss_percent: int = 0) -> None:
        """Sets both directions of the links to these nodes. The default is all nodes and the clients."""
        for host in HOSTS if others is None else [other.host for other in others]:
            wire().one_way(self.host, host, delay_ms, loss_percent)
            wire().one_way(host, self.host, delay_ms, loss_percent)

    def cut(self, others: Iterable[Node]) -> None:
        self.links(others, loss_percent=100)


class Cluster(e2e.Cluster):
    """Nodes with the default timeouts, on a calm day; configured, not started. Only one such cluster may run at a time."""

    def __init__(self, count: int = 3, extra: str = "") -> None:
        assert count <= NODES_MAX
        wire().calm()
        super().__init__(0, election_timeout_ms=1000, heartbeat_ms=100, extra=extra)
        self.nodes: dict[str, Any] = {f"n{host}": Node(self, host) for host in range(1, count + 1)}
        for node in self:
            node.write_config()


class SecuredCluster(secured.Cluster, Cluster):
    """Its nodes require TLS on both ports."""
