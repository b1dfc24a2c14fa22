# SPDX-License-Identifier: Apache-2.0
"""cold_cluster.py: the stores and machines of cold.py. Each node has a memory limit, and a simulated disk with a copy of the store."""
from __future__ import annotations

import contextlib
import os
import pathlib
import re
import shutil
import sqlite3
from collections.abc import Iterator
from typing import NamedTuple

import bench
import drive
import growth
import replace
import slow_disk
from bench import e2e
from slow_disk import CLOUD, MIB, UNLIMITED

from harness import control_groups

STORE = "store.db"  # in the root of an image
IMAGE_RATIO, IMAGE_SPARE_BYTES = 6, 4 << 30  # an image is sparse, and has space for the temporary files of a restore
FILE_RATIO = 1.5  # an upper bound for the size of kv.db over that of its values
DIRTY_SHARE = 0.2  # of a machine's memory; the default of vm.dirty_ratio


class Case(NamedTuple):
    title: str
    keys: int
    value_bytes: int
    memory_mib: int = 1024
    nodes: int = 3


def image_of(case: Case, directory: pathlib.Path, reserve_bytes: int) -> pathlib.Path:
    """A disk image with the case's store. It is filled only if the directory does not have it yet."""
    image = directory / f"{case.keys}x{case.value_bytes}.img"
    if not image.exists():
        needed = case.keys * case.value_bytes * FILE_RATIO + reserve_bytes
        drive.expect(shutil.disk_usage(directory).free > needed, f"{directory} needs {needed / 1e9:.0f} GB of free space")
        replace.say(f"filling {image}")
        with slow_disk.new_image(image, case.keys * case.value_bytes * IMAGE_RATIO + IMAGE_SPARE_BYTES) as root:
            try:
                os.rename(replace.Template(case.keys, case.value_bytes, str(root / "template")).file, root / STORE)
            finally:
                e2e.close_all()
            shutil.rmtree(root / "template")
    return image


class Machine:
    def __init__(self, stack: contextlib.ExitStack, image: pathlib.Path, memory_mib: int) -> None:
        self.memory_mib = memory_mib
        self.limits = control_groups.Limits(stack, memory_mib=memory_mib)
        self.disk = slow_disk.SlowDisk(stack, image, round(memory_mib * MIB * DIRTY_SHARE))
        self.store = self.disk.place / STORE

    @property
    def words(self) -> list[str]:
        """Put them before a command that is to run on this machine."""
        return [*self.limits.words, "env", f"TMPDIR={self.disk.place}"]

    def used_share(self) -> float:
        """Of the memory, by processes and the page cache."""
        group, = self.limits.groups
        usage = next(file for file in (group / "memory.current", group / "memory.usage_in_bytes") if file.exists())
        return int(usage.read_text()) / MIB / self.memory_mib

    def host(self, node: e2e.Node) -> None:
        """From now on, the node starts on this machine. The caller rewrites its configuration."""
        node.data_dir, node.launcher = str(self.disk.place / "data"), self.words


def anonymous_mib(pid: int) -> float:
    """Of a process and its children; 0 if it has exited."""
    with contextlib.suppress(OSError):
        found = re.search(r"^RssAnon:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text(), re.M)
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        return int(found[1]) / 1024 + sum(anonymous_mib(int(child)) for child in children) if found else 0
    return 0


def database_of(node: e2e.Node) -> pathlib.Path:
    return pathlib.Path(node.data_dir, bench.Holdfast.database).resolve()


class ColdCluster(bench.Holdfast):
    """
    The nodes of a case, stopped and with an empty page cache.

    Sending the store to each node would take minutes. So the cluster forms with one key at the store's last revision,
    and each node then adopts the store on its own disk.
    """

    def __init__(self, stack: contextlib.ExitStack, case: Case, image: pathlib.Path, settings: str) -> None:
        self.case, self.image, self.node_count, self.settings = case, image, case.nodes, settings
        self.machines = [Machine(stack, image, case.memory_mib) for _ in range(case.nodes)]
        self.file_bytes = self.machines[0].store.stat().st_size
        with contextlib.closing(sqlite3.connect(self.machines[0].store)) as db:
            revision, = db.execute("SELECT revision FROM meta").fetchone()
        stack.callback(e2e.close_all)
        with growth.etcd_file("-keys=1", f"-skip-revisions={revision - 2}") as seed:
            super().__init__(seed)
        self.nodes = list(self.cluster)
        for node in self.nodes:
            drive.expect(node.terminate() == 0, f"{node.name} did not exit cleanly")
        for node, machine in zip(self.nodes, self.machines):
            formed = node.data_dir
            machine.host(node)
            node.write_config()
            shutil.move(formed, node.data_dir)
            growth.adopt_keys(str(database_of(node)), str(machine.store))
            machine.disk.evict()
        self.speed = slow_disk.calibrated(self.machines[0].disk, database_of(self.nodes[0]), CLOUD)
        self.limit_disks(self.speed)

    def limit_disks(self, speed: slow_disk.Speed) -> None:
        for machine in self.machines:
            machine.disk.limit(speed)

    def start_all(self) -> None:
        for index in range(len(self.nodes)):
            self.start_node(index)
        self.cluster.wait_healthy(bench.START_S)

    def leader(self) -> tuple[e2e.Node, Machine]:
        node = self.cluster.leader()
        return node, self.machines[self.nodes.index(node)]

    @contextlib.contextmanager
    def fast_disks(self) -> Iterator[None]:
        """Lifts the limits of the disks, for work that is not timed."""
        self.limit_disks(UNLIMITED)
        try:
            yield
        finally:
            self.limit_disks(self.speed)
