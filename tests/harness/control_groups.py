# SPDX-License-Identifier: Apache-2.0
"""control_groups.py: simulates a small machine by limiting a process's CPU time, memory or disk reads. Needs root."""
from __future__ import annotations

import contextlib
import os
import pathlib
import tempfile

ROOT = pathlib.Path("/sys/fs/cgroup")
PERIOD_US = 20000


def disk_of_temporary_files() -> str:
    device = os.stat(tempfile.gettempdir()).st_dev
    block = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve()
    if not block.exists():
        raise OSError("TMPDIR must be on a block device")
    return ((block.parent if (block / "partition").exists() else block) / "dev").read_text().strip()


class Limits:
    """The control groups of one machine, which are removed with the stack. A limit of 0 is none. OSError: they cannot be created."""

    def __init__(self, stack: contextlib.ExitStack, cpu_percent: int = 0, memory_mib: int = 0, read_iops: int = 0) -> None:
        version_1, version_2 = {}, {}
        if cpu_percent:
            quota_us = PERIOD_US * cpu_percent // 100
            version_1["cpu"] = {"cpu.cfs_period_us": str(PERIOD_US), "cpu.cfs_quota_us": str(quota_us)}
            version_2["cpu.max"] = f"{quota_us} {PERIOD_US}"
        if memory_mib:
            version_1["memory"] = {"memory.limit_in_bytes": f"{memory_mib}M"}
            version_2["memory.max"] = f"{memory_mib}M"
        if read_iops:
            version_1["blkio"] = {"blkio.throttle.read_iops_device": f"{disk_of_temporary_files()} {read_iops}"}
            version_2["io.max"] = f"{disk_of_temporary_files()} riops={read_iops}"
        if (ROOT / "cgroup.controllers").exists():
            parents = {ROOT: version_2}  # in version 2, a group with processes cannot limit its children
        else:
            lines = (line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
            own = {name: path for _, names, path in lines for name in names.split(",")}
            parents = {ROOT / f"{name}{own.get(name, '')}": files for name, files in version_1.items()}
        self.groups: list[pathlib.Path] = []
        for parent, files in parents.items():
            self.groups.append(pathlib.Path(tempfile.mkdtemp(prefix="holdfast-", dir=parent)))
            stack.callback(self.groups[-1].rmdir)
            for name, value in files.items():
                (self.groups[-1] / name).write_text(value)

    @property
    def words(self) -> list[str]:
        """Put them before a command that is to start under the limits."""
        return ["sh", "-c", "".join(f"echo $$ >'{group}/cgroup.procs' && " for group in self.groups) + 'exec "$@"', "sh"]

    def add(self, pid: int) -> None:
        for group in self.groups:
            (group / "cgroup.procs").write_text(str(pid))
