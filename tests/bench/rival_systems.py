# SPDX-License-Identifier: Apache-2.0
"""rival_systems.py: three nodes of Oxia or ZooKeeper. Both fsync each write, as they do by default."""
from __future__ import annotations

import atexit
import contextlib
import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Sequence

import bench

e2e = bench.e2e
ZOOKEEPER_JAR = "/usr/share/java/zookeeper.jar"


def free_address() -> str:
    return f"127.0.0.1:{e2e.free_port()}"


class Rival(bench.System):
    def __init__(self) -> None:
        self.directory = tempfile.mkdtemp(prefix=f"holdfast-bench-{self.name}-")
        atexit.register(shutil.rmtree, self.directory, ignore_errors=True)
        self.processes: list[subprocess.Popen[bytes]] = []
        self.pids = []

    def start(self, name: str, words: Sequence[str], files: dict[str, str]) -> None:
        """Runs a process in a directory of its own, which has these files."""
        folder = pathlib.Path(self.directory, name)
        folder.mkdir()
        for file, text in files.items():
            (folder / file).write_text(text, encoding="utf-8")
        with open(f"{folder}.log", "ab") as log:
            self.processes.append(e2e.start_process(words, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT))
        self.pids.append(self.processes[-1].pid)

    def wait_until_ready(self) -> None:
        def is_ready() -> bool:
            if any(process.poll() is not None for process in self.processes):
                raise e2e.NodeEnded(f"a node of {self.name} has ended")
            with contextlib.suppress(OSError):
                return self.is_ready()
            return False

        e2e.wait_until(is_ready, f"{self.name} is ready", every_s=0.2)

    def is_ready(self) -> bool:
        raise NotImplementedError

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)


class Oxia(Rival):
    """Three servers and a coordinator. The client finds the leaders of the shards through any server."""

    name, protocol = "Oxia", "oxia"
    program = "oxia"
    shards = 1

    def __init__(self) -> None:
        super().__init__()
        servers = [(free_address(), free_address()) for _ in range(3)]
        for i, (public, internal) in enumerate(servers):
            self.start(f"n{i + 1}", [self.program, "server", "-p", public, "-i", internal, "-m", free_address(), "-l", "warn"], {})
        listed = ", ".join(f"{{public: '{public}', internal: '{internal}'}}" for public, internal in servers)
        cluster = f"namespaces: [{{name: default, initialShardCount: {self.shards}, replicationFactor: 3}}]\nservers: [{listed}]\n"
        self.start("coordinator", [self.program, "coordinator", "--cconfig", "cluster.yaml", "-p", free_address(), "-i", free_address(),
                                   "-m", free_address(), "-l", "warn"], {"cluster.yaml": cluster})
        self.addresses = [servers[0][0]]
        self.wait_until_ready()

    def is_ready(self) -> bool:
        return e2e.run([self.program, "client", "-a", self.addresses[0], "put", "ready", "yes"])[0] == 0

    @classmethod
    def use(cls, program: str) -> str:
        """Returns its version."""
        cls.program = shutil.which(program)
        found = re.search(r"oxia version v?(\S+)", e2e.run([cls.program, "--version"])[1]) if cls.program else None
        if found is None:
            raise SystemExit(f"bench: {program} is not Oxia with a version; name its binary with OXIA=PROGRAM")
        return found[1]


class ZooKeeper(Rival):
    """The heap holds all data with room to spare, and is far below the machine's memory."""

    name, protocol = "ZooKeeper", "zookeeper"

    def __init__(self) -> None:
        super().__init__()
        self.addresses = [free_address() for _ in range(3)]
        servers = "".join(f"server.{i + 1}={free_address()}:{e2e.free_port()};{client}\n" for i, client in enumerate(self.addresses))
        settings = "tickTime=2000\ninitLimit=10\nsyncLimit=5\nadmin.enableServer=false\n" + servers
        for i in range(3):
            self.start(f"n{i + 1}", ["java", "-Xmx2g", "-cp", ZOOKEEPER_JAR, "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                                     "./zoo.cfg"], {"myid": f"{i + 1}\n", "zoo.cfg": f"dataDir={self.directory}/n{i + 1}\n{settings}"})
        self.wait_until_ready()

    def is_ready(self) -> bool:
        def status(address: str) -> bytes:
            host, port = address.split(":")
            with socket.create_connection((host, int(port)), e2e.LIMIT_S) as connection:
                connection.sendall(b"srvr")
                return connection.makefile("rb").read()

        return all(b"Mode: " in status(address) for address in self.addresses)

    @staticmethod
    def version() -> str:
        if not os.path.exists(ZOOKEEPER_JAR) or not shutil.which("java"):
            raise SystemExit("bench: ZooKeeper is missing; install Debian's libzookeeper-java and default-jre-headless")
        return re.search(r"\d+\.\d+\.\d+", e2e.run(["java", "-cp", ZOOKEEPER_JAR, "org.apache.zookeeper.Version"])[1])[0]
