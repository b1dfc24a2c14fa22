# SPDX-License-Identifier: Apache-2.0
"""
slow_disk.py: a simulated cloud disk with latency. Needs root, loop devices and FUSE.

A process sees ext4 and the kernel's page cache. Below them is a loop device with direct I/O to a file that slow_disk.c serves.
Several disks can start from the same image, and then need space and host memory only for what they write.
"""
from __future__ import annotations

import contextlib
import ctypes
import mmap
import os
import pathlib
import random
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import drive
from bench import e2e

from harness import disks

MIB = 1 << 20
SERVER = os.path.join(e2e.ROOT, "build", "slow_disk")
MOUNT_OPTIONS = "loop,nobarrier,noinit_itable"  # a cloud disk has no cache to flush
INODES = 8192
REQUEST_KIB_MOST = 256  # as in Amazon's EBS
PROBE_S, PROBE_BYTES, PROBE_DEPTH = 1, 4096, 16
CAP_EXCESS_MOST, DEVIATION_MOST = 1.02, 0.1
OVERHEAD_MOST_MS = 0.15  # more than this comes from a busy machine


class Speed(NamedTuple):
    """The caps apply to reads and writes separately. 0 is no limit."""

    latency_ms: float
    iops: float
    mib_per_second: float


CLOUD, UNLIMITED = Speed(0.7, 3000, 125), Speed(0, 0, 0)


class Control(ctypes.Structure):
    """`struct control` of slow_disk.c."""

    _fields_ = [(name, ctypes.c_uint64) for name in
                ("latency_ns", "operations_per_s", "bytes_per_s", "reads", "bytes_read", "writes", "bytes_written")]


def run(*words: str) -> None:
    problem = disks.problem_of(*words)
    drive.expect(not problem, f"{words[0]}: {problem}")


class ImageDisk(disks.Disk):
    def mount(self) -> str:
        return disks.problem_of("mount", "-o", MOUNT_OPTIONS, self.image, self.place)


@contextlib.contextmanager
def new_image(image: pathlib.Path, size: int) -> Iterator[pathlib.Path]:
    """Gives the root of an empty file system. If the block succeeds, the sparse file `image` holds that file system."""
    with tempfile.TemporaryDirectory(prefix="holdfast-image-", dir=image.parent) as directory, \
            contextlib.closing(ImageDisk(os.path.join(directory, "disk"), journal=True, size=size, inodes=INODES)) as disk:
        yield pathlib.Path(disk.place)
        run("sync", "--file-system", disk.place)
        run("fstrim", disk.place)
        run("umount", disk.place)
        os.rename(disk.image, image)


class SlowDisk:
    """
    A copy of `image`, mounted at `place`. It has no limits until `limit` is called. A process may dirty only `dirty_bytes` of its
    page cache, because version 1 of the control groups does not scale that limit to a group's memory.

    The guard of disks.py unmounts the disk however the benchmark ends. That releases the loop device, which ends the server.
    The server ignores the terminal's signals and outlives the benchmark, since unmounting needs it.
    """

    def __init__(self, stack: contextlib.ExitStack, image: pathlib.Path, dirty_bytes: int) -> None:
        directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-disk-"))
        self.place, file = directory / "disk", directory / "file"
        self.server: subprocess.Popen[bytes] | None = None
        self.guard = subprocess.Popen(["sh", "-c", disks.GUARD, "guard", self.place, directory], stdin=subprocess.PIPE, bufsize=0,
                                      start_new_session=True)
        stack.callback(self._close)
        self._at_end(f"umount --lazy '{file}' 2>/dev/null")
        self.place.mkdir()
        file.touch()
        with tempfile.TemporaryFile() as overlay, open(os.memfd_create("control"), "r+b") as control:
            control.truncate(ctypes.sizeof(Control))
            self.control = Control.from_buffer(mmap.mmap(control.fileno(), 0))
            passed = overlay.fileno(), control.fileno()
            self.server = subprocess.Popen([SERVER, file, image, *(f"/dev/fd/{number}" for number in passed)], pass_fds=passed,
                                           stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True)
        with self.server.stdout as output:
            drive.expect(bool(output.readline()), "the simulated disk did not start; it needs /dev/fuse")
        run("mount", "-t", "ext4", "-o", MOUNT_OPTIONS + ",discard", str(file), str(self.place))
        number = self.place.stat().st_dev
        device = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
        run("losetup", "--direct-io=on", f"/dev/{device.name}")  # otherwise the device has one request in flight
        self._set(device / "queue/read_ahead_kb", disks.CappedDisk.READ_AHEAD_KIB)
        self._set(device / "queue/max_sectors_kb", REQUEST_KIB_MOST)
        self._set(device / "bdi/strict_limit", 1)
        self._at_end(f"echo {int((device / 'bdi/max_ratio').read_text())} >{device}/bdi/max_ratio")
        (device / "bdi/max_bytes").write_text(str(dirty_bytes))  # the kernel stores it as that ratio

    def _at_end(self, command: str) -> None:
        self.guard.stdin.write(command.encode() + b"\n")

    def _set(self, setting: pathlib.Path, value: int) -> None:
        """A loop device keeps its settings for its next user, so the guard restores them."""
        self._at_end(f"echo {int(setting.read_text())} >{setting}")
        setting.write_text(str(value))

    def _close(self) -> None:
        if self.server is not None:
            self.limit(UNLIMITED)
        self.guard.stdin.close()
        self.guard.wait(e2e.LIMIT_S)
        if self.server is not None:
            self.server.wait(e2e.LIMIT_S)

    def limit(self, speed: Speed) -> None:
        self.control.latency_ns = round(speed.latency_ms * 1e6)
        self.control.operations_per_s = round(speed.iops)
        self.control.bytes_per_s = round(speed.mib_per_second * MIB)

    def evict(self) -> None:
        """Drops all files from the page cache."""
        run("sync", "--file-system", str(self.place))
        for path in filter(pathlib.Path.is_file, self.place.rglob("*")):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def probe(path: pathlib.Path, size: int, depth: int) -> tuple[float, float]:
    """Random reads that bypass the page cache. Returns their median latency in ms, and their number per second."""
    def read_for_a_while(_: int) -> list[float]:
        took, buffer = [], mmap.mmap(-1, size)  # direct I/O needs aligned memory
        while (sent := time.monotonic()) < began + PROBE_S:
            os.preadv(file.fileno(), [buffer], random.randrange(blocks) * size)
            took.append(time.monotonic() - sent)
        return took

    blocks = path.stat().st_size // size
    with open(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as file, ThreadPoolExecutor(depth) as pool:
        began = time.monotonic()
        latencies = [each for took in pool.map(read_for_a_while, range(depth)) for each in took]
        return statistics.median(latencies) * 1000, len(latencies) / (time.monotonic() - began)


def measure(path: pathlib.Path) -> Speed:
    """The read latency at queue depth 1 and the caps of the disk that holds this large file."""
    return Speed(probe(path, PROBE_BYTES, 1)[0], probe(path, PROBE_BYTES, PROBE_DEPTH)[1], probe(path, MIB, 2)[1])


def calibrated(disk: SlowDisk, path: pathlib.Path, speed: Speed) -> Speed:
    """The limits with which a process sees this speed: the loop device, FUSE and their wakeups add to the server's latency."""
    disk.limit(speed)
    overhead_ms = probe(path, PROBE_BYTES, 1)[0] - speed.latency_ms
    return speed._replace(latency_ms=speed.latency_ms - min(overhead_ms, OVERHEAD_MOST_MS))


def exceeds_caps(measured: Speed, speed: Speed) -> bool:
    return any(got > cap * CAP_EXCESS_MOST for got, cap in zip(measured[1:], speed[1:]))


def is_close(measured: Speed, speed: Speed) -> bool:
    return all(abs(got / wanted - 1) <= DEVIATION_MOST for got, wanted in zip(measured, speed))
