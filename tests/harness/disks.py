# SPDX-License-Identifier: Apache-2.0
"""
disks.py: a file system of a test's own, which can fill up, hang, lose its power or have a cap. Needs root.

A frozen file system holds its writers where no signal ends them. So a guard process thaws and unmounts it when the test ends,
however it ends. Before that, the guard runs the commands that it got as input.

The test mounts in a namespace of its own. Otherwise a namespace that another test makes would keep the file system mounted.
"""
from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import pathlib
import shutil
import struct
import subprocess
import tempfile
import unittest
from typing import NamedTuple

from harness import cluster as e2e

PROGRAMS = ("mkfs.ext4", "fsfreeze", "mount", "umount", "setsid")
EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2

GUARD = """
trap '' INT TERM HUP
sh -c "$(cat)"
fsfreeze -u "$1" 2>/dev/null
umount -l "$1" 2>/dev/null
rm -rf "$1" "$2"
"""

CLONE_NEWNS = 0x20000
SECTOR_BYTES = 512
CONTROL_GROUPS = pathlib.Path("/sys/fs/cgroup")

if ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0:  # before any thread starts, so that all share it
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


def problem_of(*words: str) -> str:
    """Runs the command. Empty if it succeeds."""
    code, _, err = e2e.run(words)
    return "" if code == 0 else err.strip() or f"exit code {code}"


def fill(place: str, leave: int) -> None:
    """Takes all but so many bytes of the file system, piece by piece: a node writes at the same time."""
    assert os.path.ismount(place)
    piece = 1 << 20
    with open(os.path.join(place, "filler"), "ab") as file:
        while (room := shutil.disk_usage(place).free - leave) > 0:
            try:
                os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, min(room, piece))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
                piece = max(piece // 2, 4096)


def empty(place: str) -> None:
    os.remove(os.path.join(place, "filler"))


def use_up_inodes(place: str) -> None:
    assert os.path.ismount(place)
    os.mkdir(os.path.join(place, "fillers"))
    for i in range(os.statvfs(place).f_favail):
        pathlib.Path(place, "fillers", str(i)).touch()


def free_inodes(place: str) -> None:
    shutil.rmtree(os.path.join(place, "fillers"))


class Disk:
    """A file system in a sparse file, mounted at `place`. Only one with a journal is whole after a power cut."""

    def __init__(self, place: str, journal: bool = False, size: int = 384 << 20, image: str = "", inodes: int = 0) -> None:
        self.place, self.image, self.frozen = place, image or place + ".img", False
        with open(self.image, "wb") as file:
            file.truncate(size)
        os.mkdir(place)
        self.guard = subprocess.Popen(["setsid", "sh", "-c", GUARD, "guard", place, self.image], stdin=subprocess.PIPE,
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        # With "-m 0" no blocks are kept for root, so a full disk is also full for nodes that run as root.
        options = ["-m", "0", "-O", "has_journal" if journal else "^has_journal", *(["-N", str(inodes)] if inodes else [])]
        problem = problem_of("mkfs.ext4", "-q", *options, self.image) or self.mount()
        if problem:
            self.close()
            raise unittest.SkipTest(f"no file system can be mounted from a file here: {problem.splitlines()[0]}")
        shutil.rmtree(os.path.join(place, "lost+found"), ignore_errors=True)

    def mount(self) -> str:
        return problem_of("mount", "-o", "loop", self.image, self.place)

    def freeze(self) -> None:
        problem = problem_of("fsfreeze", "-f", self.place)
        if problem:
            raise unittest.SkipTest(f"no file system can be frozen here: {problem}")
        self.frozen = True

    def thaw(self) -> None:
        if self.frozen:
            problem_of("fsfreeze", "-u", self.place)
            self.frozen = False

    def cut_power(self) -> None:
        """All that was not synced is lost, and each further write fails."""
        folder = os.open(self.place, os.O_RDONLY)
        try:
            fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
        finally:
            os.close(folder)

    def restore_power(self) -> None:
        """No process may have a file open."""
        problem = problem_of("umount", self.place) or self.mount()
        assert not problem, problem

    def close(self) -> None:
        self.thaw()
        assert self.guard.stdin is not None
        self.guard.stdin.close()
        self.guard.wait(e2e.LIMIT_S)


class Traffic(NamedTuple):
    """What a device has read and written."""

    operations: int
    bytes: int


class CappedDisk(Disk):
    """
    A disk as clouds rent it out: it has a journal and no cache to flush, and `cap` limits its operations and bytes a second.
    It lies in memory, so the real disk has no effect. A program that uses it must be started with `words` before its name.

    The kernel's block I/O controller applies the cap to each tenth of a second, and to reads and writes separately.
    Version 1 of the control groups charges writeback and the journal to the root group, so the rules for the device are set there.
    Version 2 has no rules for the root group. There the program gets a group, and the journal has no cap.
    """

    SIZE = 16 << 30
    READ_AHEAD_KIB = 128  # the kernel's default for a disk; a loop device may have much more

    def __init__(self, place: str) -> None:
        descriptor, image = tempfile.mkstemp(prefix="holdfast-disk-", dir="/dev/shm")
        os.close(descriptor)
        super().__init__(place, journal=True, size=self.SIZE, image=image)
        number = os.stat(place).st_dev
        self.device = f"{os.major(number)}:{os.minor(number)}"
        self.is_version_1 = (CONTROL_GROUPS / "blkio").exists()
        self.group = CONTROL_GROUPS / ("blkio" if self.is_version_1 else os.path.basename(image))
        self.words: list[str] = []
        for file, rule in self._rules(0, 0).items():
            self._at_end(f"echo {rule} >{file}")
        read_ahead = pathlib.Path(f"/sys/dev/block/{self.device}/queue/read_ahead_kb")
        self._at_end(f"echo {int(read_ahead.read_text(encoding='ascii'))} >{read_ahead}")
        read_ahead.write_text(str(self.READ_AHEAD_KIB), encoding="ascii")
        if not self.is_version_1:
            self._at_end(f"rmdir {self.group}")
            self.group.mkdir()
            self.words = ["sh", "-c", f'echo $$ >{self.group}/cgroup.procs && exec "$@"', "sh"]

    def mount(self) -> str:
        return problem_of("mount", "-o", "loop,nobarrier,noinit_itable", self.image, self.place)

    def _at_end(self, command: str) -> None:
        self.guard.stdin.write(command.encode() + b"\n")
        self.guard.stdin.flush()

    def _rules(self, operations: int, size: int) -> dict[pathlib.Path, str]:
        if self.is_version_1:
            return {self.group / f"blkio.throttle.{way}_{unit}_device": f"{self.device} {most}"
                    for way in ("read", "write") for unit, most in (("iops", operations), ("bps", size))}
        limits = (f"{way}{unit}={most or 'max'}" for way in "rw" for unit, most in (("iops", operations), ("bps", size)))
        return {self.group / "io.max": " ".join([self.device, *limits])}

    def cap(self, operations: int, size: int) -> None:
        """Both are for a second. 0 is no limit."""
        for file, rule in self._rules(operations, size).items():
            file.write_text(rule, encoding="ascii")

    def traffic(self) -> tuple[Traffic, Traffic]:
        """Reads and writes so far, by the counters of the device. The cap counts operations before the kernel merges them."""
        counts = [int(word) for word in pathlib.Path(f"/sys/dev/block/{self.device}/stat").read_text(encoding="ascii").split()]
        reads, merged_reads, sectors_read, _, writes, merged_writes, sectors_written, *_ = counts
        return Traffic(reads + merged_reads, sectors_read * SECTOR_BYTES), Traffic(writes + merged_writes, sectors_written * SECTOR_BYTES)


def mount_tmpfs(place: str, size: int) -> None:
    os.mkdir(place)
    done = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "holdfast-test", place],
                          capture_output=True, text=True, timeout=e2e.LIMIT_S, check=False)
    if done.returncode != 0:
        os.rmdir(place)
        raise unittest.SkipTest(f"no tmpfs can be mounted: {done.stderr.strip()}")
