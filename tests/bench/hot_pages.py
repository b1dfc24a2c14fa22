# SPDX-License-Identifier: Apache-2.0
"""
hot_pages.py: keeps the cached pages of a file in use, and tells how many of them the kernel has evicted since.

Some virtual machines drop pages that were unused for 20 s, so a hot set that is only read before and after a long job is
always lost. Gets during the job would take much CPU time, and would reload the evicted pages, which hides the eviction and
slows the job. So this reads the pages directly, and only while they are cached. They stay charged to their control group.
"""
from __future__ import annotations

import ctypes
import mmap
import os
import pathlib
import time

PAGE_BYTES = mmap.PAGESIZE
MAP_NORESERVE = 0x4000  # the file may be larger than RAM
CYCLE_S = 5  # each page is read once in this time

libc = ctypes.CDLL(None, use_errno=True)


class HotPages:
    """The pages of the file that are cached now."""

    def __init__(self, path: pathlib.Path) -> None:
        self.file = path.open("rb", buffering=0)
        os.posix_fadvise(self.file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        self.mapping = mmap.mmap(self.file.fileno(), 0, flags=mmap.MAP_PRIVATE | MAP_NORESERVE)  # only for mincore; it is never accessed
        self.address = ctypes.addressof(ctypes.c_char.from_buffer(self.mapping))
        self.pages = [page for page, state in enumerate(self._states(0, len(self.mapping) // PAGE_BYTES)) if state & 1]
        self._read(self.pages)
        self._read(self.pages)  # the kernel protects a page from its second use on
        self.next, self.touched_at = 0, time.monotonic()

    def _states(self, first: int, count: int) -> bytes:
        states = ctypes.create_string_buffer(count)
        if libc.mincore(ctypes.c_void_p(self.address + first * PAGE_BYTES), ctypes.c_size_t(count * PAGE_BYTES), states) != 0:
            raise OSError(ctypes.get_errno(), "mincore")
        return states.raw

    def _cached(self, pages: list[int]) -> list[int]:
        states = self._states(pages[0], pages[-1] - pages[0] + 1) if pages else b""
        return [page for page in pages if states[page - pages[0]] & 1]

    def _read(self, pages: list[int]) -> None:
        for page in self._cached(pages):
            os.pread(self.file.fileno(), 1, page * PAGE_BYTES)

    def touch(self) -> None:
        """Reads the pages whose turn has come since the last call."""
        now = time.monotonic()
        due = self.pages[self.next:self.next + round(len(self.pages) * (now - self.touched_at) / CYCLE_S)]
        self._read(due)
        self.next, self.touched_at = (self.next + len(due)) % max(1, len(self.pages)), now

    def cached_share(self) -> float:
        return len(self._cached(self.pages)) / max(1, len(self.pages))

    def close(self) -> None:
        self.mapping.close()
        self.file.close()
