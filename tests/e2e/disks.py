# SPDX-License-Identifier: Apache-2.0
"""
disks.py: a file system of a test's own, which can fill up, hang or lose its power. Needs root.

A frozen file system holds its writers where no signal ends them. So a guard process thaws and unmounts it when the test ends,
however it ends.

The test mounts in a namespace of its own. Otherwise a namespace that another test makes would keep the file system mounted.
"""
from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import shutil
import struct
import subprocess
import unittest

import cluster as e2e

PROGRAMS = ("mkfs.ext4", "fsfreeze", "mount", "umount", "setsid")
EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2

GUARD = """
trap '' INT TERM HUP
cat >/dev/null
fsfreeze -u "$1" 2>/dev/null
umount -l "$1" 2>/dev/null
rm -rf "$1" "$2"
"""

CLONE_NEWNS = 0x20000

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


class Disk:
    """A file system in a sparse file, mounted at `place`. Only one with a journal is whole after a power cut."""

    def __init__(self, place: str, journal: bool = False) -> None:
        self.place, self.image, self.frozen = place, place + ".img", False
        with open(self.image, "wb") as file:
            file.truncate(384 << 20)
        os.mkdir(place)
        self.guard = subprocess.Popen(["setsid", "sh", "-c", GUARD, "guard", place, self.image], stdin=subprocess.PIPE,
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        # With "-m 0" no blocks are kept for root, so a full disk is also full for nodes that run as root.
        problem = problem_of("mkfs.ext4", "-q", "-m", "0", "-O", "has_journal" if journal else "^has_journal", self.image) or self.mount()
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
